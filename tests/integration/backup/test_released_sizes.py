"""The longest keys and names pass through a backup, and through the kvctl of each release.

bool() keeps pytest from computing the difference of two such names."""

import json

import pytest

import backups
import released
import released_build
from kvcluster import KVD, MIB, PATIENCE_S, WITH_REDIS, kv
from kvctl_process import Staying
from redis_content import content, run

pytestmark = pytest.mark.cluster(nodes=1, options=[WITH_REDIS, "--memory-limit=4GiB"])

HASH, LIST, SET, STRING, ZSET = KEYS = [letter * 32768 for letter in "hlstz"]
OLD, NEW = "o" * (8 * MIB), "n" * (8 * MIB)
PATIENTLY = "--timeout", f"{PATIENCE_S}s"


@pytest.fixture(params=released_build.WANTED, ids=released.name_of)
def kvctl(request):
    released_build.build_once(request.param)
    return released_build.kvctl_of(request.param)


@pytest.fixture
def redis(node):
    with node.redis() as redis:
        run(redis, [("FLUSHALL",)])
        node.call(compact=kv.Compact(revision=node.get(b"any").revision))
        run(redis, [("HSET", HASH, OLD, "v"), ("RPUSH", LIST, "first", OLD), ("SADD", SET, OLD),
                    ("SET", STRING, OLD), ("ZADD", ZSET, 1, OLD)])
        yield redis


def test_a_backup_is_restored_and_exported(redis, node, tmp_path):
    run(redis, [("HEXPIRE", HASH, 9000, "FIELDS", 1, OLD), ("SET", "", "empty"),
                ("SELECT", 15), ("SET", STRING, 1)])
    backups.save(node.endpoint(), tmp_path / "backup", *PATIENTLY)
    restored = backups.restore(tmp_path / "restored", tmp_path / "backup")
    restored.options = node.cluster.options
    with restored, restored.leader().redis() as copy:
        for database, n_keys in (15, 1), (0, 6):
            for server in redis, copy:
                server.call("SELECT", database)
            found = content(copy)
            assert len(found) == n_keys and bool(found == content(redis))
        assert 8000 < run(copy, [("HTTL", HASH, "FIELDS", 1, OLD)])[0][0] <= 9001
        assert run(copy, [("ZADD", ZSET, 2, NEW), ("ZRANK", ZSET, NEW)]) == [1, 1]
    lines = backups.run(KVD, "export", tmp_path / "backup")[0].splitlines()
    assert all(any(key in line and OLD in line for line in lines) for key in (HASH, SET, ZSET))


def test_a_range_of_a_release_lists_them(kvctl, redis, node):
    for options in (), ("--desc",), ("--keys-only",), ("--limit", 5):
        output, _ = backups.run(kvctl, "-e", node.endpoint(), "range", *PATIENTLY, *options)
        rows = dict(line.partition("\t")[::2] for line in output.splitlines())
        assert list(rows) == sorted(KEYS, reverse="--desc" in options)
        assert bool(rows[STRING] == OLD) == ("--keys-only" not in options)


def test_a_watch_of_a_release_gets_their_changes(kvctl, redis, node, tmp_path):
    # The second watch reads more than the short history keeps.
    assert node.call(config_set=kv.ConfigSet(name="short-history", value=0)).code == kv.OK
    # The largest event: a short change, then the largest pair that keeps its old element.
    short, long = "s" * (63 << 10), OLD[256 << 10 :]
    changes = [
        (("HSET", HASH, NEW, "v"), {"fields": [{"name": NEW, "value": "v"}]}),
        (("SADD", SET, NEW), {"elements": [{"name": NEW}]}),
        (("SREM", SET, OLD), {"removed": [{"name": OLD}]}),
        (("ZADD", ZSET, 2, NEW), {"members": [{"member": NEW, "score": 2}]}),
        (("LSET", LIST, 1, NEW), {"elements": [{"name": NEW}], "removed": [{"name": ""}]}),
        (("EVAL", "for i = 1, 2 do redis.call('lset', KEYS[1], i - 1, ARGV[i]) end", 1, LIST,
          short, long), {"removed": [{"name": "first"}, {"name": NEW}]}),
        (("SET", STRING, NEW), {"key": STRING}),
        (("DEL", HASH), {"key": HASH, "kind": "delete"}),
    ]
    words = ("watch", "--all", "--prev", "--json", "--count", str(len(changes) + 1),
             "--rev", str(node.put(b"begin").revision))
    with Staying(node.endpoint(), tmp_path, *words, program=kvctl) as present:
        present.wait_lines(1)
        for command, _ in changes:  # in a pipeline all would share the deadline of a write
            run(redis, [command])
        assert present.wait() == 0, present.errors()
    lines = present.lines()
    events = [json.loads(line) for line in lines[1:]]
    for event, (command, expected) in zip(events, changes, strict=True):
        assert all(event[name] == value for name, value in expected.items()), command[0]
    assert bool(events[-2]["kv"]["value"] == NEW) and events[-2]["previous"]["value"] == ""
    past, _ = backups.run(kvctl, "-e", node.endpoint(), *words)
    assert bool(past.splitlines() == lines)
