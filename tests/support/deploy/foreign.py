"""A Linux that is not Debian: BusyBox, no library, and a portable archive. nobody uses it.

As a program, this file is the name server of that Linux while a command runs."""

import os
import re
import shutil
import socket
import subprocess
import sys
import threading

FOLDER = "/home/a b/kvd"

ENTER = """
ip link set lo up
mount -t proc proc "$1/proc"
mount --rbind /dev "$1/dev"
exec chroot --userspec=65534:65534 "$1" /bin/env -i PATH=/bin:/home/bin FOLDER="$2" sh -euc "$3"
"""

PROLOGUE = """
until_true() { timeout 120 sh -c "until $1; do sleep 0.1; done" >/dev/null 2>&1; }
trap '[ $? = 0 ] || tail -n 15 *.log' EXIT
cd "$(mktemp -d)"
set -x
"""

# Debian's libraries would resolve no name with the first file, and have no cipher with the second.
FILES = {
    "etc/nsswitch.conf": "hosts: myhostname resolve\n",
    "usr/lib/ssl/openssl.cnf": "openssl_conf = init\n[init]\nalg_section = algorithms\n"
                               "[algorithms]\ndefault_properties = fips=yes\n",
    "etc/hosts": "127.0.0.1 localhost\n127.0.0.1 node1.test\n",
    "etc/resolv.conf": "nameserver 127.0.0.1\n",
}


def libraries_of(program):
    listed = subprocess.run(["ldd", program], capture_output=True, text=True).stdout
    return re.findall(r"/\S+", listed)


def obstacle():
    """Returns why there can be no such root here, or None."""
    if not shutil.which("busybox") or libraries_of(shutil.which("busybox")):
        return "busybox-static is not installed"
    return "chroot needs root" if os.geteuid() != 0 else None


class Foreign:
    def __init__(self, root, archive):
        self.root = root
        self.folder = root / FOLDER[1:]
        root.chmod(0o755)
        for name in ("bin", "dev", "proc", "tmp", "home/bin", self.folder):
            (root / name).mkdir(parents=True)
        for name, text in FILES.items():
            self.place(name).write_text(text)
        shutil.copy(shutil.which("busybox"), root / "bin")
        subprocess.run(["chroot", root, "/bin/busybox", "--install", "-s", "/bin"], check=True)
        shutil.copy(archive, root / "tmp/kvd.tar.gz")
        subprocess.run(["chown", "-R", "65534", "home", "tmp", "etc"], cwd=root, check=True)
        self.run("""tar -xzf /tmp/kvd.tar.gz
                    mv kvd-*/* "$FOLDER"
                    ln -s "$FOLDER"/bin/* /home/bin""")

    def place(self, name):
        path = self.root / name.lstrip("/")
        path.parent.mkdir(parents=True, exist_ok=True)
        return path

    def emulate(self, qemu):
        """Puts qemu before the loader. Its libraries are of no use to another architecture."""
        qemu = shutil.which(qemu)
        shutil.copy(qemu, self.place(qemu))
        for name in libraries_of(qemu):
            # The root has no ld.so.cache, which names the libraries of a newer compiler.
            is_usual = name.startswith(("/lib", "/usr/lib"))
            shutil.copy(name, self.place(name if is_usual else f"/lib/{os.path.basename(name)}"))
        loader, = self.folder.glob("lib/kvd/ld-linux-*")
        loader.rename(loader.with_name("emulated"))
        loader.write_text(f'#!/bin/sh\nexec {qemu} "${{0%/*}}/../emulated" "$@"\n')
        loader.chmod(0o755)

    def run(self, script, stdin=subprocess.DEVNULL):
        """Returns the standard output. The script's network and processes end with it."""
        done = subprocess.run(
            ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", sys.executable,
             __file__, "sh", "-ec", ENTER, "enter", self.root, FOLDER,
             PROLOGUE + script], stdin=stdin, capture_output=True, text=True, timeout=500)
        assert done.returncode == 0, done.stdout[-8000:] + done.stderr[-4000:]
        return done.stdout


def serve_names(server):
    """node2.test and node3.test have the address 127.0.0.1."""
    record = bytes.fromhex("c00c 0001 0001 00000000 0004 7f000001")
    while True:
        query, client = server.recvfrom(512)
        count = len(re.findall(rb"\x05node[23]\x04test\x00\x00\x01", query))
        header = query[:2] + bytes([0x81, 0x80, 0, 1, 0, count, 0, 0, 0, 0])
        server.sendto(header + query[12:] + count * record, client)


if __name__ == "__main__":
    names = socket.socket(type=socket.SOCK_DGRAM)
    names.bind(("", 53))
    threading.Thread(target=serve_names, args=[names], daemon=True).start()
    sys.exit(subprocess.call(sys.argv[1:]))
