"""How much memory a node takes for its data, and what the data limit counts of it."""

import itertools
import os
import pathlib
import random
import re
import uuid
from concurrent.futures import ThreadPoolExecutor

import pytest

import capped
import datasets
import kvcluster
import troubles
from ended import SANITIZE
from kvcluster import HOST, MIB, STEADY_LEADER, WITH_REDIS, kv, wait_until
from resp import ask, encode
from slow_cluster import SlowCluster

pytestmark = pytest.mark.skipif(bool(SANITIZE), reason="a sanitizer has its own memory")


def own_bytes(node):
    """The resident memory without the pages of files."""
    text = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
    return int(re.search(r"RssAnon:\s+(\d+)", text)[1]) << 10


def configure(node, name, value):
    assert node.call(config_set=kv.ConfigSet(name=name, value=value)).code == kv.OK


def test_idle_nodes_give_back_all_but_their_data(tmp_path):
    options = [WITH_REDIS, STEADY_LEADER, "--net-threads=2"]
    with kvcluster.Cluster(tmp_path, options=options) as cluster:
        configure(cluster.leader(), "history-age", 1000)
        empty = {node: own_bytes(node) for node in cluster.nodes.values()}
        with cluster.followers()[0].redis() as client:
            large = [f"large:{i}" for i in range(12)]
            writes = [("SET", key, os.urandom(1000000)) for key in large]
            writes += [("SET", i, os.urandom(1000)) for i in range(8000)]
            assert set(ask(client, writes)) == {b"+OK\r\n"}
            assert all(len(value) > 1000000 for value in ask(client, [("GET", k) for k in large]))
            assert client.call("MGET", *large).startswith(b"*12\r\n")
            for node in empty:
                assert node.call(snapshot_now=kv.SnapshotNow(), deadline_ms=60000).code == kv.OK
            assert client.call("DEL", *large, *range(0, 8000, 2)) == b":4012\r\n"
            # History keeps the events of its oldest revision.
            assert client.call("SET", "last", "") == b"+OK\r\n"
            for node in empty:
                wait_until(lambda: own_bytes(node) - empty[node] < 4000 * 1100 + 3 * MIB,
                           "the node has shrunk")
            assert client.call("GET", 1) == b"$1000\r\n%b\r\n" % writes[13][2]


@pytest.mark.parametrize("row", datasets.ROWS.values(), ids=datasets.ROWS)
def test_the_data_limit_counts_about_the_packed_memory_of_random_data(tmp_path, row):
    def has_settled_close():
        """On its way down, the memory could pass a count that is too high."""
        metrics = node.metrics()
        ratios.append(metrics["kvd_used_bytes"] / metrics['kvd_memory_bytes{part="data"}'])
        return ratios.count(ratios[-1]) >= 10 and 0.85 < ratios[-1] < 1.15

    ratios = []
    with kvcluster.Cluster(tmp_path, nodes=1, options=[WITH_REDIS]) as cluster:
        node = cluster.nodes[1]
        configure(node, "history-bytes", 0)
        packed = datasets.commands(row, datasets.Random(), row.items // 20)
        assert datasets.send((HOST, node.ports["redis"]), packed) == []
        wait_until(has_settled_close, "the sizes agree")


def test_an_idle_node_compresses_json_also_after_a_restart(tmp_path):
    def is_compressed():
        return node.metrics()['kvd_memory_bytes{part="data"}'] < 0.8 * content_bytes

    chance = random.Random(1)
    fields = [b"name", b"created_at", b"session_token", b"country", b"last_login", b"visits"]
    values = {str(uuid.UUID(int=chance.getrandbits(128))): b"{%b}" % b",".join(
        b'"%b":%d' % (field, chance.getrandbits(chance.randint(1, 40)))
        for field in chance.sample(fields, chance.randint(3, 6))) for _ in range(40000)}
    content_bytes = sum(len(key) + len(value) for key, value in values.items())
    with kvcluster.Cluster(tmp_path, nodes=1, options=[WITH_REDIS]) as cluster:
        node = cluster.nodes[1]
        configure(node, "history-bytes", 0)
        packed = b"".join(encode("SET", *pair) for pair in values.items())
        assert datasets.send((HOST, node.ports["redis"]), packed) == []
        wait_until(is_compressed, "the values are compressed")
        assert node.call(snapshot_now=kv.SnapshotNow(), deadline_ms=60000).code == kv.OK
        node.kill()
        node.start()
        cluster.wait_serving()
        wait_until(is_compressed, "the loaded values are compressed")
        with node.redis() as client:
            keys = chance.sample(list(values), 2000)
            assert ask(client, [("GET", key) for key in keys]) == [
                b"$%d\r\n%b\r\n" % (len(values[key]), values[key]) for key in keys]


def test_a_busy_node_packs_by_its_data_limit(tmp_path):
    """Loose, these keys take twice their weight. The host's memory is no reason to pack."""
    chance = random.Random(1)
    with kvcluster.Cluster(tmp_path, nodes=1, options=[WITH_REDIS]) as cluster:
        node = cluster.nodes[1]
        configure(node, "data-limit", 32 * MIB)
        configure(node, "history-bytes", MIB)
        packed = b"".join(
            encode("MSET", *(chance.randbytes(size) for _ in range(100) for size in (16, 40)))
            for _ in range(4500))
        assert datasets.send((HOST, node.ports["redis"]), packed) == []
        metrics = node.metrics()
        assert metrics['kvd_memory_bytes{part="data"}'] < 1.4 * metrics["kvd_used_bytes"]


def overwrite_beside_snapshots(node, is_done):
    """Fills a cache of 32 MiB, and goes on at full speed while one snapshot follows the other.
    Returns the peak of the store's memory, as a multiple of that size."""
    chance = random.Random(1)
    with node.redis() as client, ThreadPoolExecutor(1) as pool:
        assert client.call("CONFIG", "SET", "maxmemory", "32mb", "maxmemory-policy",
                           "allkeys-lru") == b"+OK\r\n"
        snapshot, shares = None, []
        for turn in itertools.count():
            if is_done(turn - 100):
                break
            if turn >= 100 and (not snapshot or snapshot.done()):
                snapshot = pool.submit(node.call, snapshot_now=kv.SnapshotNow(), deadline_ms=60000)
            writes = [("MSET", *(chance.randbytes(size) for _ in range(500) for size in (16, 40)))
                      for _ in range(10)]
            assert set(ask(client, writes)) == {b"+OK\r\n"}
            if snapshot:
                parts = {part.name: part.bytes for part in node.ask_status().memory}
                shares.append((parts["data"] + parts["pinned"]) / (32 * MIB))
        assert snapshot.result().code == kv.OK
    assert node.metrics()["kvd_evictions_total"] > 0
    return max(shares)


def test_a_full_cache_stays_near_its_maxmemory_beside_snapshots(tmp_path):
    with kvcluster.Cluster(tmp_path, nodes=1, options=[WITH_REDIS]) as cluster:
        assert overwrite_beside_snapshots(cluster.nodes[1], lambda turn: turn == 40) < 1.65


def test_a_slow_snapshot_keeps_no_more_and_says_that_it_delays_writes(tmp_path):
    with SlowCluster(tmp_path, nodes=1, options=[WITH_REDIS]) as cluster:
        node = cluster.nodes[1]

        def is_done(turn):
            if turn == 0:
                node.volume.set(bytes_per_s=15 * MIB)
            assert turn < 300, "no warning"
            return turn > 10 and "snapshot" in troubles.shown(node).get("writes-delayed", "")

        assert overwrite_beside_snapshots(node, is_done) < 1.65
        assert node.delayed_s("snapshot") > 2
        wait_until(lambda: "writes-delayed" not in troubles.shown(node), "the warning ends")


def test_a_cache_gets_over_half_of_a_node_of_512_mib(tmp_path):
    with capped.Cluster(tmp_path, 512 * MIB, nodes=1) as cluster:
        node = cluster.nodes[1]
        with node.redis() as client:
            assert client.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru") == b"+OK\r\n"
            for first in range(0, 3200, 100):
                writes = [("SET", first + i, bytes(100000)) for i in range(100)]
                assert set(ask(client, writes)) == {b"+OK\r\n"}
        assert node.metrics()["kvd_evictions_total"] > 0
        assert node.ask_status().keys * 100000 > 270 * MIB


def write_small_keys(node, number, make_value):
    """Writes 10,000 keys, which the number decides. Returns whether all were taken."""
    names = random.Random(number)
    with node.redis() as client:
        answers = ask(client, [
            ("MSET", *(word for _ in range(500) for word in (names.randbytes(16), make_value(96))))
            for _ in range(20)])
    assert all(answer.startswith((b"+OK", b"-OOM")) for answer in answers), answers
    return set(answers) == {b"+OK\r\n"}


def test_a_capped_node_holds_packed_keys_when_they_are_overwritten_and_restarted(tmp_path):
    """Unpacked, 380,000 of these keys fill the store's share. Only the first values compress."""
    with capped.Cluster(tmp_path, 256 * MIB, nodes=1, options=["--max-data-bytes=1TiB"]) as cluster:
        node = cluster.nodes[1]
        n = next(n for n in range(100) if not write_small_keys(node, n, bytes))
        assert n >= 48
        assert all(write_small_keys(node, number, os.urandom) for number in range(n))
        keys = node.ask_status().keys
        assert node.peak_bytes() <= 256 * MIB
        node.kill()
        node.start()
        cluster.wait_serving()
        assert node.ask_status().keys == keys
