"""Each command of kv.proto is in all places that CONTRIBUTING.md names under "Adding a command".
The build finds a missing row of proto/commands.h and missing functions of the machine."""

import os
import pathlib
import re
import tarfile

import pytest

ROOT = pathlib.Path(os.environ.get("KVD_SOURCE_DIR", pathlib.Path(__file__).parents[2]))
ROW = re.compile(r"^    X\((\w+), (\w+), (\w+), ", re.M)
# libkv opens and renews sessions by itself; nodes and `kvd restore` write the last five.
OF_LIBKV = {
    "session_open",
    "session_renew",
    "session_close",
    "session_cancel",
    "session_park",
    "cache_use",
    "history_hold",
    "stage",
    "subscribers_set",
    "restored",
}
# Only clients of Redis know databases and JSON paths, and count subscribers.
OF_REDIS = {"database_swap", "subscribers", "json_read", "json_edit"}
# The router, the mover and `kvctl shard` send them: tests/integration/shards has their tests.
OF_SHARDS = {"shard_get", "shard_set", "shard_report", "move_step", "move_read", "move_write"}
OF_SHARDS |= {"link_publish", "link_read", "link_hello", "link_report"}
# kvctl makes more than one request for them.
SETTINGS = {"config_list", "config_get", "config_set"}
# export and import send them: test_python_stream_keys.py has their tests.
OF_FILES = {"stream_dump", "stream_load"}
OTHER_NAMES = {"type": "type_of", "txn": "txn_commit", "lease_info": "lease_info_of"}
# "stream" names watches and subscriptions in libkv, so these have the names of redis.
OTHER_NAMES |= {
    "stream_add": "xadd", "stream_trim": "xtrim", "stream_delete": "xdel", "stream_len": "xlen",
    "stream_range": "xrange", "stream_read": "xread", "stream_set": "xsetid",
    "stream_info": "xinfo", "stream_dump": "xdump", "stream_load": "xload",
    "group_set": "xgroup_create", "group_consumer": "xgroup_delconsumer",
    "group_read": "xreadgroup", "group_ack": "xack", "group_claim": "xclaim",
    "group_pending": "xpending",
}


def read(*patterns):
    return "".join(path.read_text() for pattern in patterns for path in sorted(ROOT.glob(pattern)))


TABLE = ROW.findall((ROOT / "proto" / "commands.h").read_text())
OF_NODES = [(name, tag) for name, tag, effect in TABLE if effect in ("NODE", "SUBSCRIPTION")]
COMMANDS = [
    (name, tag)
    for name, tag, effect in TABLE
    if effect not in ("NODE", "SUBSCRIPTION", "NODE_STREAM")
]
OF_CLIENTS = [(name, tag) for name, tag in COMMANDS if name not in OF_LIBKV | OF_REDIS | OF_SHARDS]


def missing(commands, is_there):
    return [name for name, tag in commands if not is_there(name, tag)]


def test_the_table_is_read():
    assert len(COMMANDS) > 70 and ("hash_get", "HASH_GET") in COMMANDS
    assert ("watch", "WATCH") in OF_NODES


@pytest.fixture(scope="module")
def first_release():
    with tarfile.open(ROOT / "tests" / "fixtures" / "a35bb3f" / "nodes.tar.xz") as archive:
        return archive.extractfile("./kv.proto").read().decode()


def test_a_new_one_waits_for_its_version(first_release):
    """Members of a former release would do nothing where others do something."""
    proto = read("proto/kv.proto")
    new = [(name, tag) for name, tag in COMMANDS if f" {name} = " not in first_release]
    lack = missing(new, lambda name, _: re.search(rf" {name} = \d+; +// since \d", proto))
    assert new and lack == [], "in kv.proto they need a comment: since N"
    known = int(re.search(r"KV_MACHINE_VERSION (\d+)u", read("server/machine/state/state.h"))[1])
    newest = max(int(version) for version in re.findall(r"// since (\d+)", proto))
    assert newest <= known, "raise KV_MACHINE_VERSION"


def test_nodes_answer_theirs():
    sources = read("server/node/**/*.c")
    lack = missing(OF_NODES, lambda _, tag: re.search(rf"KV__REQUEST__COMMAND_{tag}\b", sources))
    assert [name for name in lack if name != "watch"] == [], "nothing in server/node answers them"


def function_of(name):
    return f"kv_{OTHER_NAMES.get(name, name)}("


def test_libkv_has_a_function():
    headers = read("client/include/kv/*.h")
    lack = missing(OF_CLIENTS, lambda name, _: function_of(name) in headers)
    assert lack == [], "declare kv_NAME in client/include/kv"


def test_kvctl_has_a_command():
    sources = read("client/kvctl/**/*.c")
    lack = missing(
        OF_CLIENTS,
        lambda name, tag: re.search(rf"KV__REQUEST__COMMAND_{tag}\b|\bkv_{name}\(", sources),
    )
    assert lack == [], "no command of kvctl asks for them"


def test_the_guide_has_the_commands_of_kvctl():
    guide = read("docs/guide/*.md")
    names = re.findall(r'\{\.name = "([^"]+)",\n', read("client/kvctl/**/*.c"))
    lack = [name for name in names if not re.search(rf"\b{name}\b", guide)]
    assert len(names) > 100 and lack == [], "name them in docs/guide, for types in types.md"


def test_tests_ask_for_each():
    commands = [(name, tag) for name, tag in OF_CLIENTS if name not in SETTINGS]
    words = read("tests/integration/kvctl/test_kvctl_words.py")
    lack = missing(
        commands, lambda name, _: name in OF_FILES or re.search(rf"['\"]{name} ?\{{", words)
    )
    assert lack == [], "add what kvctl makes of its words to test_kvctl_words.py"
    programs = read("tests/unit/**/client_*_test.c")
    lack = missing(commands, lambda name, _: function_of(name) in programs)
    assert lack == [], "add what libkv asks and returns to a test of tests/unit/client_*"
    machine = read(*(f"tests/{top}/**/machine_*.c" for top in ("unit", "property", "support")))
    real = read("tests/integration/*/*.py").replace(words, "")
    lack = missing(
        commands,
        lambda name, tag: re.search(rf"\b(KV__REQUEST__COMMAND_)?{tag}\b", machine)
        or f"{name}=kv." in real,
    )
    assert lack == [], "no test asks the machine for them"
