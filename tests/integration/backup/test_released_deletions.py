"""A large deletion of packed keys kills the nodes of 0.12.0, again at each start. This build
applies the same log under the same limit, and reaches the state that 0.12.0 reaches without one."""

import contextlib
import os
import re
import shutil
import signal

import pytest

import backups
import capped
import packed_keys
import released
import released_build
from ended import SANITIZE
from kvcluster import KVD, MIB, kv, wait_until
from resp import encode

pytestmark = pytest.mark.skipif(bool(SANITIZE), reason="a sanitizer has its own memory")
LIMIT_BYTES = 512 * MIB
KEYS = 600000
IS_LONG = bool(os.environ.get("KV_LONG"))


class Node(capped.Node):
    is_then = True
    is_capped = True

    def command(self, *options):
        words = super().command(*options)
        if self.is_then:
            words[words.index(KVD)] = str(released_build.kvd_of(released.TWELFTH))
        return words if self.is_capped else words[words.index(str(self.group)) + 1:]


class Cluster(capped.Cluster):
    node_class = Node


@contextlib.contextmanager
def deletion_by_range(node):
    with contextlib.closing(node.client()) as client:
        client.send_request(delete=packed_keys.DELETE, deadline_ms=60000)
        yield


@contextlib.contextmanager
def flush(node):
    with node.redis() as client:
        client.send(encode("FLUSHALL"))
        yield


def wait_until_killed(nodes):
    """A node that is left without a quorum may never apply the deletion."""
    wait_until(lambda: sum(not node.is_running() for node in nodes) > len(nodes) // 2,
               "the kernel kills a majority", 120)
    assert all(node.process.poll() in (None, -signal.SIGKILL) for node in nodes)
    for node in nodes:
        node.kill()


def state_of(cluster, backup):
    """Starts the nodes, and returns revision, keys and state hash once the keys are deleted."""
    for node in cluster.nodes.values():
        node.start(wait=False)
    for node in cluster.nodes.values():
        wait_until(lambda: node.ports_file.exists() or not node.is_running(), "it listens", 120)
        node.read_ports()
    for node in cluster.nodes.values():
        wait_until(node.serves, f"node {node.number} serves", 120)
        assert packed_keys.count(node) == 0
    # A node gives up a snapshot that the deletion overtakes, and pauses before the next one.
    leader = cluster.leader()
    wait_until(lambda: leader.call(snapshot_now=kv.SnapshotNow(), deadline_ms=60000).code == kv.OK,
               "a snapshot", 120)
    backups.save(leader.endpoint(), backup)
    output, _ = backups.run(KVD, "inspect", "snapshot", backup, "--load")
    return re.search(r"loaded: (.*)", output)[1]


@pytest.mark.parametrize("delete, n_nodes", [(flush, 1)] + [(deletion_by_range, 3)] * IS_LONG)
def test_a_crash_loop_ends_with_this_build(tmp_path, delete, n_nodes):
    released_build.build_once(released.TWELFTH)
    with Cluster(tmp_path, LIMIT_BYTES, nodes=n_nodes) as cluster:
        nodes = list(cluster.nodes.values())
        if not nodes[0].group:
            pytest.skip("no memory cgroup can be made")
        assert cluster.leader().put(b"zero").code == kv.OK
        packed_keys.load(cluster, KEYS, by_redis=delete is flush, is_released=True)
        with delete(cluster.leader()):
            wait_until_killed(nodes)
        for node in nodes:
            node.start(wait=False)
        wait_until_killed(nodes)

        for node in nodes:
            shutil.copytree(node.directory, f"{node.directory}.crashed")
            node.is_capped = False
        expected = state_of(cluster, tmp_path / "then.backup")

        for node in nodes:
            node.kill()
            shutil.rmtree(node.directory)
            os.rename(f"{node.directory}.crashed", node.directory)
            node.is_capped, node.is_then = True, False
        assert state_of(cluster, tmp_path / "now.backup") == expected
