"""How much memory a node takes for its data, and what the data limit counts of it."""

import os
import pathlib
import re

import pytest

import kvcluster
from ended import SANITIZE
from kvcluster import MIB, STEADY_LEADER, WITH_REDIS, kv, wait_until
from resp import ask

pytestmark = pytest.mark.skipif(bool(SANITIZE), reason="a sanitizer has its own memory")


def own_bytes(node):
    """The resident memory without the pages of files."""
    text = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
    return int(re.search(r"RssAnon:\s+(\d+)", text)[1]) << 10


def set_history_age(node, ms):
    assert node.call(config_set=kv.ConfigSet(name="history-age", value=ms)).code == kv.OK


def test_idle_nodes_give_back_all_but_their_data(tmp_path):
    options = [WITH_REDIS, STEADY_LEADER, "--net-threads=2"]
    with kvcluster.Cluster(tmp_path, options=options) as cluster:
        set_history_age(cluster.leader(), 1000)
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
