"""A start that lasts for as long as a test wants, as with a large snapshot."""

import contextlib
import fcntl
import signal
import socket

from kvcluster import HOST, Cluster, kv, wait_until
from ports import free_ports


@contextlib.contextmanager
def saved_cluster(folder, *options, password=None):
    """Yields the only node, which has ended. Its snapshot has the key k, and the user root if there
    is a password. Its ports stay the same in each start."""
    redis_port, http_port = free_ports(2)
    ports = [f"--redis-listen={HOST}:{redis_port}", f"--http-listen={HOST}:{http_port}"]
    with Cluster(folder, 1, [*ports, *options]) as cluster:
        node = cluster.leader()
        assert node.redis().call("SET", "k", "saved") == b"+OK\r\n"
        requests = []
        if password:
            root = kv.UserSet(name="root", password=password.encode(), add_roles=["root"])
            requests = [{"user_set": root}, {"auth_set": kv.AuthSet(mode=kv.AUTH_ON)}]
        for request in [*requests, {"snapshot_now": kv.SnapshotNow()}]:
            reply = node.admin().call(**request)
            assert reply.code == kv.OK, reply
        assert node.terminate() == 0
        yield node


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0


@contextlib.contextmanager
def held_start(node):
    """Starts the node. It cannot open its snapshot within the block, for the test has a lease on
    that file. Linux breaks a lease after 45 s."""
    former = signal.signal(signal.SIGIO, signal.SIG_IGN)
    try:
        with open(max(node.directory.glob("snap/*")), "rb") as snapshot:
            fcntl.fcntl(snapshot, fcntl.F_SETLEASE, fcntl.F_WRLCK)
            node.start(wait=False)
            wait_until(lambda: is_listening(node.ports["http"]), "the node listens")
            yield
    finally:
        signal.signal(signal.SIGIO, former)
