"""SWAPDB, and what INFO tells of changed and deleted keys."""

import pytest
import redis

from kvcluster import HOST, WITH_REDIS, kv, wait_until
from resp import Resp, ask, decode, encode, say

OK = b"+OK\r\n"
pytestmark = pytest.mark.cluster(nodes=1, fresh=True, options=[WITH_REDIS])


def connect(node, database=0, **options):
    return redis.Redis(HOST, node.ports["redis"], database, **options)


def test_swaps_answer_as_in_redis(node, any_redis, r):
    def draw():
        key, (a, b) = r.choice(["", "k", "l"]), r.choices([0, 0, 1, 1, 15, 15, 16, -1, "x"], k=2)
        return r.choice([
            ["SWAPDB", a, b], ["SELECT", r.choice([0, 1, 15])], ["DBSIZE"], ["GET", key],
            ["SET", key, a, "EXAT", 4 * 10**9], ["EXPIRETIME", key], ["DEL", key],
            ["RPUSH", key, *range(200)], ["LPOP", key, 150],
            ["EVAL", "return redis.call('swapdb', 0, 1)", 0]])

    with Resp(any_redis) as theirs, node.redis() as ours:
        for _ in range(100):
            commands = [draw() for _ in range(8)]
            commands = [["MULTI"], *commands, ["EXEC"]] if r.random() < 0.3 else commands
            assert ask(ours, commands) == ask(theirs, commands), commands


def test_a_swap_reaches_those_that_wait_and_watch(node):
    with node.redis() as client, node.redis() as popper, node.redis() as cacher:
        ask(client, [["SELECT", 1], ["RPUSH", "q", "a", "b"], ["SELECT", 0], ["WATCH", "q"]])
        ask(cacher, [["HELLO", 3], ["CLIENT", "TRACKING", "ON"], ["LLEN", "q"]])
        popper.send(encode("BLPOP", "q", 0))
        wait_until(lambda: b"blocked_clients:1" in client.call("INFO"), "the pop waits")
        assert say(client, "SWAPDB 0 1") == OK
        assert decode(popper.read()) == [b"q", b"a"]
        assert b"invalidate" in cacher.read()
        assert ask(client, [["MULTI"], ["PING"], ["EXEC"]])[-1] == b"*-1\r\n"


def test_a_cache_is_swapped_whole_or_not_at_all(node):
    with connect(node) as live, connect(node, 1) as spare:
        live.mset({i: "old" for i in range(50000)})
        spare.mset({i: "new" for i in range(1, 100001)})
        revision = node.get(b"1").revision
        assert live.swapdb(0, 1) and node.get(b"1").revision == revision + 1
        node.call(config_set=kv.ConfigSet(name="work-limit", value=120000))
        with pytest.raises(redis.ResponseError, match="work-limit"):
            live.swapdb(0, 1)
        assert (live.dbsize(), live.mget(0, 1)) == (100000, [None, b"new"])
        assert (spare.dbsize(), spare.mget(0, 1)) == (50000, [b"old", b"old"])


def test_a_name_must_fit_the_other_database(node):
    for database, name in (1, b"\xff\xffkvd\0d\2k"), (1, b"\xff\xffkvd\1"), (0, b"k" * 32769):
        with connect(node, database) as client:
            client.mset({"a": 1, name: 1})
            with pytest.raises(redis.ResponseError, match="reserved or too long in database"):
                client.swapdb(0, 1)
            assert client.delete("a", name) == 2


def test_changes_count_from_the_last_snapshot(cluster, node):
    def changes():
        with connect(node) as client:
            return client.info()["rdb_changes_since_last_save"]

    with connect(node) as client:
        for key in "ab":
            assert client.save() and changes() == 0
            assert [client.sadd(key, member) for member in "xyy"] == [1, 1, 0] and changes() == 2
    node.kill()
    node.start()
    cluster.wait_serving()
    assert changes() == 2


def test_a_collection_is_freed_when_it_leaves_the_history(node):
    with connect(node) as client:
        client.sadd("s", *range(50000))
        assert client.unlink("s") == 1 and client.info()["lazyfreed_objects"] == 0
        node.call(compact=kv.Compact(revision=node.put(b"k").revision))
        wait_until(lambda: client.info()["lazyfreed_objects"] == 1, "the members are freed")
        assert client.info()["lazyfree_pending_objects"] == 0
        assert client.info()["used_memory"] < 50000
