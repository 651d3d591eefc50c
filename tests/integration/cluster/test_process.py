"""A node as a process of its system: signals while it starts, and no descriptors left."""

import contextlib
import os
import resource
import signal
import socket
import subprocess
import urllib.error
import urllib.request

import pytest

from kvcluster import HOST, KVCTL, PATIENCE_S, Cluster, free_ports, kv, wait_until
from peer_tls import TlsCluster, TlsNode


@pytest.fixture
def starting(tmp_path):
    """A node whose start waits for its disk: its identity is a pipe, and nothing comes."""
    with Cluster(tmp_path, nodes=1) as cluster:
        assert cluster.nodes[1].terminate() == 0
        node = cluster.nodes[1]
        (node.directory / "meta").unlink()
        os.mkfifo(node.directory / "meta")
        http = free_ports(1)[0]
        node.start(f"--http-listen={HOST}:{http}", wait=False)
        node.ports = {"http": http}
        wait_until(lambda: answers(node, "/livez"), "the http port listens")
        yield node


def answers(node, path):
    try:
        return node.http(path)
    except urllib.error.URLError:
        return None


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_a_signal_ends_a_start(starting, number):
    starting.signal(number)
    assert starting.process.wait(PATIENCE_S) == 0
    assert f"kvd stopped exit_code=0 signal={number.value} while=starting" in starting.last_words()


def test_without_descriptors_clients_that_are_there_go_on(tmp_path):
    with Cluster(tmp_path, nodes=1) as cluster:
        node = cluster.nodes[1]
        client = node.client()
        usual = resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (3, usual[1]))
        endpoint = f"{HOST}:{node.ports['client']}"
        latecomer = subprocess.Popen(
            [KVCTL, "--endpoints", endpoint, "get", "k"], stdout=subprocess.PIPE)
        wait_until(lambda: "net accept_failed" in node.last_words(), "it has no descriptor left")
        assert client.put(b"k", b"v").code == kv.OK
        resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, usual)
        assert latecomer.communicate(timeout=PATIENCE_S)[0] == b"v\n"
        client.close()


class ShortOfFiles(TlsNode):
    def command(self, *options):
        return ["prlimit", "--nofile=256:256", *super().command(*options)]


class ShortCluster(TlsCluster):
    node_class = ShortOfFiles


def test_connections_leave_the_node_its_descriptors(tmp_path):
    """Under a low limit, with every port full: new segments, a snapshot, a reload and a peer."""
    with ShortCluster(tmp_path, nodes=2, options=["--wal-segment-size=20MiB"]) as cluster:
        node, (follower,) = cluster.leader(), cluster.followers()
        with contextlib.ExitStack() as stack:
            writer = stack.enter_context(contextlib.closing(node.client()))
            for port in ["client", "peer", "http"] * 130:
                stack.enter_context(socket.create_connection((HOST, node.ports[port]), PATIENCE_S))
            follower.kill()
            follower.start()
            for i in range(21):
                wait_until(lambda: writer.put(b"k%d" % i, bytes(1_000_000)).code == kv.OK, "a put")
            node.signal(signal.SIGHUP)
            wait_until(lambda: node.has_logged("tls reloaded"), "the TLS files are read")
            assert writer.call(snapshot_now=kv.SnapshotNow()).code == kv.OK
        assert node.has_logged("few_descriptors") and not node.has_logged("Too many open files")
