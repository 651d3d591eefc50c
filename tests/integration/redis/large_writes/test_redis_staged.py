"""Values and transactions that fit no log entry are stored at once or never."""

import os
import random
import threading

import pytest

import capped
from ended import SANITIZE
from kvcluster import WITH_REDIS, Cluster, kv, wait_until
from resp import ask, decode, encode, say

pytestmark = pytest.mark.cluster(options=[WITH_REDIS, "--memory-limit=2GiB"])
OK = b"+OK\r\n"
MB = 1_000_000


def bulk(value):
    return b"$%d\r\n%b\r\n" % (len(value), value)


def has(client, key, value):
    """Compares without a long message, and without a reply of that size."""
    return say(client, f"STRLEN {key}") == b":%d\r\n" % len(value) and all(
        client.call("GETRANGE", key, at, at + 8 * MB - 1) == bulk(value[at:at + 8 * MB])
        for at in range(0, len(value), 8 * MB))


def staged_bytes(node):
    return node.metrics()["kvd_staged_bytes"]


@pytest.fixture(params=["leader", "follower"])
def client(cluster, request):
    node = cluster.leader() if request.param == "leader" else cluster.followers()[0]
    with node.redis() as client:
        assert say(client, "FLUSHALL") == OK
        yield client


@pytest.mark.parametrize("size", [10 * MB, 20 * MB])
def test_a_long_value_reaches_all_nodes(cluster, client, size):
    value = os.urandom(size // 2) + bytes(size // 2)
    answers = ask(client, [("SET", "n", 1), ("SETEX", "k", 1000, value), ("INCR", "n")])
    assert answers == [OK, OK, b":2\r\n"]
    assert 900 < decode(say(client, "TTL k")) <= 1000
    for node in cluster.nodes.values():
        with node.redis() as reader:
            assert has(reader, "k", value)
        wait_until(lambda: staged_bytes(node) == 0, "the pieces are gone")


def test_each_string_command_takes_a_long_value(client):
    value = os.urandom(18 * MB)
    assert client.call("MSET", "a", value, "b", "short") == OK
    assert client.call("SET", "a", value[::-1], "NX") == b"$-1\r\n"
    assert client.call("APPEND", "b", value) == b":%d\r\n" % (len(value) + 5)
    assert client.call("SETRANGE", "c", 3, value) == b":%d\r\n" % (len(value) + 3)
    assert client.call("GETSET", "a", value[::-1]) == bulk(value)
    assert has(client, "b", b"short" + value) and has(client, "c", bytes(3) + value)
    assert client.call("GETDEL", "a") == bulk(value[::-1])
    assert client.call("RPUSH", "list", value).startswith(b"-ERR ")
    assert client.call("ECHO", value).startswith(b"-ERR the command exceeds 16777216 bytes")
    assert b"kvctl import" in client.call("RESTORE", "copy", 0, value)
    assert say(client, "DBSIZE") == b":2\r\n"


def test_a_transaction_that_does_not_compress(client):
    values = [os.urandom(1000) for _ in range(20_000)] + [os.urandom(18 * MB)]
    writes = [("SET", i, value) for i, value in enumerate(values)]
    answers = ask(client, [("MULTI",), *writes, ("EXEC",)])
    assert decode(answers[-1]) == [b"OK"] * len(values)
    sample = [0, 20_000, *random.Random(1).sample(range(20_000), 100)]
    assert all(has(client, i, values[i]) for i in sample)


@pytest.mark.parametrize("commands", [
    [("WATCH", "k" * MB, *range(70_000))],
    [("MULTI",), ("TYPE", "k" * MB), *[("GET", "k")] * 70_000, ("EXEC",)],
    [("MULTI",), ("TYPE", "k" * MB), *[("SET", "k", 1)] * 70_000, ("EXEC",)],
], ids=["watch", "read", "write"])
def test_a_long_transaction_is_validated_before_any_walk(client, commands):
    """The search for due keys copies the bounds of a range into a buffer for the longest key."""
    ask(client, [("SET", f"due{i}", 1, "PX", 1 + i // 20) for i in range(20_000)])
    answer = ask(client, commands)[-1]
    assert answer.startswith(b"-ERR operation 0: ") and b"the limit is" in answer
    assert say(client, "EXISTS k") == b":0\r\n"


def test_watch_decides_at_the_last_entry(cluster, client):
    assert say(client, "WATCH k") == OK
    ask(client, [("MULTI",), ("SET", "k", os.urandom(18 * MB))])
    with cluster.leader().redis() as other:
        assert say(other, "SET k mine") == OK
    assert ask(client, [("EXEC",), ("GET", "k")]) == [b"*-1\r\n", bulk(b"mine")]


def test_only_nodes_stage_and_widen(node):
    assert node.call(stage=kv.Stage(size=1)).code == kv.INVALID
    assert node.call(put=kv.Put(key=b"k"), reply_mib=100).code == kv.INVALID
    assert node.call(put=kv.Put(key=b"k", value=bytes(9 * MB))).code == kv.TOO_LARGE


def test_limits_refuse_a_long_value_before_its_pieces_are_logged(tmp_path):
    value = os.urandom(20 * MB)
    with Cluster(tmp_path, nodes=1, options=[WITH_REDIS, "--memory-limit=2GiB"]) as cluster:
        node = cluster.leader()
        assert cluster.kvctl("quota", "set", "small:", "--bytes", "10MiB").returncode == 0
        assert cluster.kvctl("config", "set", "data-limit", "40MiB").returncode == 0
        with node.redis() as client:
            index = node.ask_status().applied_index
            answer = client.call("SET", "small:k", value)
            assert answer.startswith(b"-OOM \"small:\" may have 10485760 bytes")
            assert client.call("SET", "k", value).startswith(b"-OOM ")
            assert node.ask_status().applied_index < index + 8
            assert (say(client, "DBSIZE"), staged_bytes(node)) == (b":0\r\n", 0)


def test_a_full_cache_evicts_for_a_long_value(tmp_path):
    with Cluster(tmp_path, nodes=1, options=[WITH_REDIS, "--memory-limit=2GiB"]) as cluster:
        with cluster.leader().redis() as client:
            assert say(client, "CONFIG SET maxmemory 64mb maxmemory-policy allkeys-lru") == OK
            ask(client, [("SET", i, os.urandom(100_000)) for i in range(800)])
            for size in 10 * MB, 20 * MB:
                value = os.urandom(size)
                assert client.call("SET", "long", value) == OK and has(client, "long", value)


@pytest.mark.parametrize("victim", ["leader", "own"])
def test_a_node_dies_between_two_pieces(tmp_path, victim):
    """The write survives the leader. With its own node it is lost, and so are its pieces."""
    value = os.urandom(100 * MB)
    with Cluster(tmp_path, options=[WITH_REDIS, "--memory-limit=2GiB"]) as cluster:
        leader, (own, other) = cluster.leader(), cluster.followers()
        with own.redis() as client:
            client.send(encode("APPEND", "k", value))
            wait_until(lambda: staged_bytes(other) > 0, "pieces arrive")
            (leader if victim == "leader" else own).kill()
            if victim == "leader":
                assert client.read() == b":%d\r\n" % len(value)
        wait_until(lambda: staged_bytes(other) == 0, "the pieces are gone")
        with other.redis() as reader:
            is_absent = say(reader, "EXISTS k") == b":0\r\n"
            assert victim == "own" if is_absent else has(reader, "k", value)


@pytest.mark.skipif(bool(SANITIZE), reason="a sanitizer needs more memory")
def test_long_transactions_of_one_follower_run_one_after_the_other(tmp_path):
    n, answers = 131_000, []

    def count(node, name):
        with node.redis() as client:
            client.send(encode("MULTI") + encode("INCR", name) * n)
            assert client.file.read(5 + 9 * n) == OK + b"+QUEUED\r\n" * n
            together.wait()
            answers.append(client.call("EXEC")[-200:].split(b"\r\n")[-2])

    with capped.Cluster(tmp_path, 512 << 20) as cluster:
        follower, together = cluster.followers()[0], threading.Barrier(3)
        with cluster.leader().redis() as client:
            for first in range(0, 250_000, 1000):
                writes = [("SET", first + i, os.urandom(1000)) for i in range(1000)]
                assert set(ask(client, writes)) == {OK}
        threads = [threading.Thread(target=count, args=(follower, name)) for name in "abc"]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        assert answers == [b":%d" % n] * 3
