"""The steps of docs/operations/sizing.md."""

import pytest

from ended import SANITIZE
from kvcluster import Cluster, kv
from kvctl_process import run

VALUE = b"v" * (1 << 20)


def fill(cluster, first):
    """Returns the number of keys at which the store is full."""
    leader = cluster.leader()
    for number in range(first, 200):
        reply = leader.call(put=kv.Put(key=b"%d" % number, value=VALUE), deadline_ms=30000)
        if reply.code != kv.OK:
            assert reply.code == kv.NO_SPACE, reply
            return number
    raise AssertionError("the store is never full")


@pytest.mark.skipif(bool(SANITIZE), reason="a sanitizer has its own memory")
def test_a_full_cluster_moves_to_larger_hosts(tmp_path):
    with Cluster(tmp_path, options=["--memory-limit=256MiB"]) as cluster:
        count = fill(cluster, 0)
        cluster.options = ["--memory-limit=1GiB"]
        for node in cluster.nodes.values():
            node.terminate()
            node.start()
            cluster.wait_serving()
            run(cluster.endpoints(), "member", "wait")
        count = fill(cluster, count)
        assert 32 < count < 64
        run(cluster.endpoints(), "config", "set", "data-limit", "100MiB")
        assert fill(cluster, count) == 99
