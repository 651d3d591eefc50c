"""Trouble shows in the status, in the log and in the metrics, from its beginning to its end."""

import re

from kvcluster import Cluster, kv, wait_until
from kvctl_process import Staying
from troubles import console_status, logged, shown

LIMIT = 1 << 20
VALUE = b"x" * 10000


def put(client, prefix, numbers, value=VALUE):
    for i in numbers:
        assert client.put(b"%b%d" % (prefix, i), value).code == kv.OK


def delete(client, prefix, numbers):
    for i in numbers:
        assert client.call(delete=kv.Delete(keys=[b"%b%d" % (prefix, i)])).delete.deleted == 1


def test_a_store_warns_from_80_percent_and_when_it_is_full(tmp_path):
    with Cluster(tmp_path, nodes=1, options=[f"--max-data-bytes={LIMIT}B"]) as cluster:
        node, client = cluster.nodes[1], cluster.nodes[1].client()
        # History does not count. All of it fits here: what a cut leaves depends on the timing.
        put(client, b"k", [*range(82), *range(16)])
        assert node.ask_status().used_bytes > 0.9 * LIMIT and shown(node) == {}
        put(client, b"k", range(82, 85))
        wait_until(lambda: logged(node), "the log warns without being asked")
        assert "80 % of its data-limit of 1MiB" in shown(node)["store-nearly-full"]
        delete(client, b"k", range(82, 85))
        assert list(shown(node)) == ["store-nearly-full"]
        put(client, b"k", range(82, 104))
        assert client.put(b"more", VALUE).code == kv.NO_SPACE
        assert list(shown(node)) == ["store-full"]
        for command in "status", "health":
            result = cluster.kvctl(command)
            assert result.returncode == 0 and "warning: the store is full" in result.stderr
            assert result.stdout.count("\n") == 1
        assert "the store is full" in console_status(node)
        everything = kv.KeyRange(special=kv.KeyRange.ALL)
        assert client.call(delete=kv.Delete(ranges=[everything])).code == kv.OK
        assert shown(node) == {}
        assert logged(node) == [
            ("warning", "store-nearly-full"),
            ("warning_ended", "store-nearly-full"),
            ("warning", "store-full"),
            ("warning_ended", "store-full"),
        ]


def test_a_cache_that_evicts_is_no_trouble_but_the_data_beside_it_is(tmp_path):
    with Cluster(tmp_path, nodes=1, options=[f"--max-data-bytes={LIMIT}B"]) as cluster:
        node, client = cluster.nodes[1], cluster.nodes[1].client()
        assert cluster.kvctl("config", "set", "cache-prefix", "c/").returncode == 0
        # Most of its bytes are in a few values, which a sample misses.
        put(client, b"c/large", range(30), VALUE * 5)
        put(client, b"c/small", range(400), b"x")
        status = node.ask_status()
        assert status.evictions > 0 and status.data_bytes > 0.8 * LIMIT and shown(node) == {}
        put(client, b"k", range(85))
        put(client, b"c/small", range(400), b"x")
        assert node.ask_status().cache_keys >= 400
        assert list(shown(node)) == ["store-nearly-full"]


def test_a_write_to_a_full_store_says_at_once_why_it_waits(tmp_path):
    with Cluster(tmp_path, nodes=1) as cluster:
        put(cluster.nodes[1].client(), b"k", range(104))
        lowered = cluster.kvctl("config", "set", "data-limit", "1000000")
        assert lowered.returncode == 0 and "warning: the store is full" in lowered.stderr
        lock = cluster.kvctl("lock", "-t", "1s", "name", "--", "true")
        error = lock.stderr.splitlines()[-1]
        assert lock.returncode == 2 and "store is full" in error and "its turn" not in error
        with Staying(cluster.endpoints(), tmp_path, "put", "-t", "5m", "key", "value") as waiting:
            wait_until(waiting.errors, "kvctl says why it waits")
            assert cluster.kvctl("del", "--prefix", "k1").returncode == 0
            assert waiting.wait() == 0
            (line,) = waiting.errors().splitlines()
            assert line.startswith("kvctl: waiting for space: the store is full")


def set_data_limit(cluster, limit):
    """Returns standard error, without the line that a large limit has moved history-bytes."""
    result = cluster.kvctl("config", "set", "data-limit", str(limit))
    assert result.returncode == 0 and "warning" not in result.stdout
    return re.sub(r"^kvctl config set: this also changed history-bytes .*\n", "", result.stderr)


def test_a_data_limit_above_the_memory_is_a_warning_also_after_a_start(tmp_path):
    with Cluster(tmp_path, nodes=1) as cluster:
        node = cluster.nodes[1]
        assert node.client().put(b"key", b"value").code == kv.OK
        fitting = node.ask_status().data_limit_bytes
        # As from a first leader whose memory is a few percent larger.
        assert (set_data_limit(cluster, fitting * 105 // 100), shown(node)) == ("", {})
        errors = set_data_limit(cluster, fitting * 2)
        text = shown(node)["data-limit-above-memory"]
        assert errors == f"kvctl config set: warning: {text}\n"
        node.terminate()
        node.start()
        begins = ("warning", "data-limit-above-memory")
        wait_until(lambda: logged(node) == [begins, begins], "the start warns")
        # The limit that the warning names ends it.
        advised = re.search(r"holds only (\w+)", text)[1]
        assert (set_data_limit(cluster, advised), shown(node)) == ("", {})
        assert logged(node)[2:] == [("warning_ended", "data-limit-above-memory")]
