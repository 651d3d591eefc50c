#!/usr/bin/python3
"""Checks that hold the structure of docs/internals: who may include whom, what the pure parts may
call, how long files and functions may be. Each function returns a list of complaints, one a line.

    layers.py includes|lengths ROOT
    layers.py symbols redis|call|etcd|memcached|dynamodb|machine|raft|node ARCHIVE
"""

import collections
import pathlib
import re
import subprocess
import sys

APIS = [f"server/api/{path.name}" for path in pathlib.Path(__file__).parents[2].glob("server/api/*/")]
BELOW_NODE = ["common", "tls", "proto", "server/machine", "raft"]
BELOW_APIS = [*BELOW_NODE, "server/node", "server/net"]
# Layer -> what it may include besides itself. A path belongs to the longest name that it begins with.
LAYERS = {
    "common": [],
    "tls": ["common"],
    "proto": ["common"],
    "proto/redis": ["common", "proto"],
    "server/machine": ["common", "proto", "proto/redis"],
    "raft": ["common", "tls", "proto"],
    # It reads the formats of snapshots, for kvd and for kvctl.
    "server/backups": ["common", "proto", "server/machine", "raft"],
    "server/config": ["common", "tls", "raft"],
    "server/node": BELOW_NODE,
    "server/offline": [*BELOW_NODE, "server/node", "server/backups", "server/config"],
    "server/net": [*BELOW_NODE, "server/node"],
    "server/link": [*BELOW_APIS, "server/config", "client/lib"],
    **{api: [*BELOW_APIS, "proto/redis", "server/config"] for api in APIS},
    # The program itself: what is in server/ but in no folder of it.
    "server": [*BELOW_APIS, *APIS, "server/config", "server/offline", "server/link"],
    "client/include": [],
    "client/lib": ["common", "tls", "proto"],
    # `shard repair --from` loads backups, and `apply` validates requests.
    "client/kvctl": ["common", "tls", "proto", "proto/redis", "client/lib", "server/backups",
                     "server/offline"],
    "client/kvbench": ["common", "tls", "proto"],
}
# The same within a layer: folder -> the folders beside it that it may include. No folder includes a
# header from above it; what lies above may include every folder. A folder that is not named here is
# a part of what lies above.
ROOMS = {
    "raft": {
        "io": [],
        "wal": ["io"],
        "snapshot": ["io"],
        "transport": ["io"],
    },
    "server/machine": {
        "store": [],
        "types": ["store"],
        "coordination": ["store"],
        "access": ["store"],
        "script": ["store", "access"],
        "state": ["store", "types", "coordination", "access", "script"],
        "commands": ["store", "types", "coordination", "access", "script", "state"],
        "events": ["store", "types", "coordination", "state", "commands"],
        "snapshot": ["store", "types", "coordination", "access", "state"],
    },
    # These serve the commands, which are in the other folders, and call none of them.
    "client/kvctl": {
        "output": [],
        "cli": ["output"],
        "process": ["output", "cli"],
        "formats": ["output", "cli"],
    },
}
# The replica carries opaque bytes: the public API is none of its business.
FORBIDDEN_INCLUDES = {"raft": ["proto/kv.pb-c.h"]}

MAX_FOLDER_FILES = 32
MAX_FILE_LINES = 800
MAX_FUNCTION_LINES = 70

INCLUDE = re.compile(r'^\s*#\s*include\s*"([^"]+)"', re.MULTILINE)
OPENSSL_INCLUDE = re.compile(r"^\s*#\s*include\s*<openssl/", re.MULTILINE)

# What a pure part must not call, and the kind that a complaint names.
IMPURE = {
    "clock": "time clock clock_.* gettimeofday nanosleep sleep usleep alarm timer_.* timerfd_.* ftime "
             "localtime localtime_r gmtime",
    "random": "rand rand_r srand random srandom random_r .*rand48.* getrandom getentropy arc4random.*",
    "file": "open openat creat fopen freopen fdopen fclose fread fwrite fgets fputs fputc putc puts putchar "
            "printf vprintf fprintf vfprintf dprintf read write readv writev pread pwrite preadv pwritev "
            "lseek close fsync fdatasync sync_file_range ftruncate truncate rename renameat unlink "
            "unlinkat remove mkdir mkdirat rmdir opendir readdir scandir stat fstat lstat fstatat statvfs "
            "fstatvfs fallocate posix_fallocate flock lockf fcntl mmap munmap msync ioctl dup dup2 pipe "
            "getenv secure_getenv syslog",
    "socket": "socket socketpair connect bind listen accept accept4 send sendto sendmsg sendmmsg recv "
              "recvfrom recvmsg recvmmsg shutdown setsockopt getsockopt getaddrinfo gethostby.* poll ppoll "
              "select pselect epoll_.* eventfd",
    "thread": "pthread_.* thrd_.* mtx_.* cnd_.* sem_.* fork vfork exec.* posix_spawn.* system signal "
              "sigaction kill raise getpid",
    "libuv": "uv_.* raft_uv_.*",
}
IMPURE = {kind: re.compile("(?:%s)" % "|".join(names.split())) for kind, names in IMPURE.items()}

# Archive members that are adapters to the outside world and may call what they wrap.
ADAPTERS = {
    "redis": None,
    "call": None,
    "etcd": None,
    "memcached": None,
    "dynamodb": None,
    "machine": None,
    "raft": re.compile(r"(acceptor|crypto_pool|tls_keeper|transport|disk_posix|worker|wakeup)"),
    "node": None,
}


def layer_of(path):
    """The layer that a path from the root belongs to, or None."""
    return max((layer for layer in LAYERS if path.startswith(layer + "/")), key=len, default=None)


def room_of(layer, path):
    """The folder of the layer that a path lies in; empty: it lies above them."""
    room = path.removeprefix(layer + "/").rpartition("/")[0]
    return room.split("/")[0] if room.split("/")[0] in ROOMS.get(layer, {}) else ""


def may_enter(layer, path, included):
    """Whether a file may include another one of its layer."""
    room, target = room_of(layer, path), room_of(layer, included)
    return room in ("", target) or target in ROOMS[layer][room]


def sources(root):
    for top in ("common", "tls", "proto", "raft", "server", "client"):
        for path in sorted((root / top).rglob("*.[ch]")):
            yield path, path.relative_to(root).as_posix()


def check_includes(root):
    complaints = []
    for path, name in sources(root):
        layer = layer_of(name)
        if layer is None:
            complaints.append(f"{name}: belongs to no layer")
            continue
        if layer != "tls" and OPENSSL_INCLUDE.search(path.read_text()):
            complaints.append(f"{name}: only tls may include OpenSSL")
        for included in INCLUDE.findall(path.read_text()):
            target = layer_of(included)
            if target is None and not (root / included).exists():
                continue  # beside the file itself
            if target is None or target not in (layer, *LAYERS[layer]):
                complaints.append(f"{name}: {layer} may not include {included}")
            elif target == layer and not may_enter(layer, name, included):
                complaints.append(f"{name}: {room_of(layer, name)}/ may not include {included}")
            if included in FORBIDDEN_INCLUDES.get(layer, []):
                complaints.append(f"{name}: {layer} may not include {included}")
    return complaints


def check_lengths(root):
    """Function ends are found by clang-format's layout: braces in the first column."""
    complaints = []
    for path, name in sources(root):
        lines = path.read_text().splitlines()
        if len(lines) > MAX_FILE_LINES:
            complaints.append(f"{name}: {len(lines)} lines, at most {MAX_FILE_LINES}")
        start = None
        for number, line in enumerate(lines, 1):
            if line == "{":
                start = number
            elif line == "}" and start is not None:
                if number - start - 1 > MAX_FUNCTION_LINES:
                    complaints.append(f"{name}:{start}: a function of {number - start - 1} lines, "
                                      f"at most {MAX_FUNCTION_LINES}")
                start = None
    return complaints


def check_folders(root):
    """Corpora, fixtures and patches are data, and do not count."""
    counts = collections.Counter(
        path.parent.relative_to(root).as_posix()
        for top in ("common", "tls", "proto", "raft", "server", "client", "tests")
        for path in (root / top).rglob("*") if path.is_file())
    data = re.compile(r"tests/(fuzz/corpus|fixtures|break)/|.*/(__pycache__|node_modules)")
    return [f"{folder}: {n} files, at most {MAX_FOLDER_FILES}" for folder, n in counts.items()
            if n > MAX_FOLDER_FILES and not data.match(folder)]


def plain_symbol(symbol):
    """Without version, large-file suffix and the prefix of a checking wrapper."""
    symbol = symbol.split("@")[0]
    symbol = re.sub(r"^__(.*)_chk$", r"\1", symbol)
    symbol = re.sub(r"^__isoc99_", "", symbol)
    return re.sub(r"64(_2)?$", "", symbol)


def undefined_symbols(archive):
    """(member, symbol) of everything that the members of an archive take from elsewhere."""
    output = subprocess.run(["nm", "-u", "-A", str(archive)], check=True, capture_output=True, text=True).stdout
    for line in output.splitlines():
        where, _, symbol = line.rpartition(" ")
        if symbol:
            yield where.split(":")[1], symbol


def check_symbols(part, archive):
    if not pathlib.Path(archive).exists():
        return [f"{part}: {archive} is not there: build first"]
    adapters = ADAPTERS[part]
    complaints = []
    n_symbols = 0
    for member, symbol in undefined_symbols(archive):
        if adapters is not None and adapters.match(member):
            continue
        n_symbols += 1
        for kind, pattern in IMPURE.items():
            if pattern.fullmatch(plain_symbol(symbol)):
                complaints.append(f"{part}: {member} uses {symbol} ({kind})")
    if n_symbols == 0:
        complaints.append(f"{part}: {archive} has no symbols to check")
    return complaints


def main(arguments):
    match arguments:
        case ["includes", root]:
            complaints = check_includes(pathlib.Path(root))
        case ["lengths", root]:
            complaints = check_lengths(pathlib.Path(root))
        case ["symbols", part, archive] if part in ADAPTERS:
            complaints = check_symbols(part, archive)
        case _:
            sys.exit(__doc__)
    for complaint in complaints:
        print(complaint)
    return 1 if complaints else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
