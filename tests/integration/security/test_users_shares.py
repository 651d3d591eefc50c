"""Strangers and users with few rights cannot use up what the others need."""

import contextlib
import socket
import struct

import pytest
from kvcluster import HOST, PATIENCE_S, REQUEST, WITH_REDIS, kv, wait_until
from users import ROOT_PASSWORD, add_user, cluster_with_users, ok, who

CONNECTIONS = 32
LIMIT = 16


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    options = [f"--max-connections={CONNECTIONS}", "--net-threads=1", WITH_REDIS]
    with cluster_with_users(tmp_path_factory.mktemp("shares"), 1, options) as cluster:
        yield cluster.nodes[1]


@pytest.mark.parametrize("what", ["session", "lease"])
def test_a_user_leaves_sessions_and_leases_to_the_others(node, what):
    def take(client):
        if what == "session":
            return client.call(session_open=kv.SessionOpen(ttl_ms=3_600_000))
        return client.call(lease_grant=kv.LeaseGrant(ttl_ms=3_600_000))

    def give_back(client, reply):
        if what == "session":
            close = kv.SessionClose(session_id=reply.session_open.session_id)
            return client.call(session_close=close)
        return client.call(lease_revoke=kv.LeaseRevoke(lease_id=reply.lease_grant.lease_id))

    name = f"takes-{what}s"
    admin = node.admin()
    ok(admin.call(config_set=kv.ConfigSet(name=f"{what}-limit", value=LIMIT)))
    ok(admin.call(user_set=kv.UserSet(name=name, password=b"pw")))
    greedy = node.user(name, b"pw")
    replies = [take(greedy) for _ in range(LIMIT)]
    assert [reply.code for reply in replies] == [kv.OK] * 14 + [kv.BUSY] * 2
    assert f"user {name} has 14 {what}s" in replies[-1].message
    ok(give_back(greedy, replies[0]))
    ok(take(greedy))

    add_user(admin, f"needs-{what}s", password=b"pw")
    ok(admin.call(snapshot_now=kv.SnapshotNow()))
    node.kill()
    node.start()
    node.cluster.wait_serving()
    assert take(node.user(name, b"pw")).code == kv.BUSY
    ok(take(node.user(f"needs-{what}s", b"pw")))
    ok(take(node.user("root", ROOT_PASSWORD)))


@pytest.mark.parametrize("port", ["client", "redis"])
def test_connections_without_a_login_make_room(node, port):
    def connect(function, *arguments):
        with contextlib.suppress(AssertionError, EOFError, ConnectionError):
            return function(*arguments)

    def connections():
        return root.call(status=kv.Status()).status.connections

    root = node.user("root", ROOT_PASSWORD)
    if port == "client":
        strangers = [connect(node.client) for _ in range(CONNECTIONS)]
    else:
        address = (HOST, node.ports["redis"])
        strangers = [socket.create_connection(address, PATIENCE_S) for _ in range(CONNECTIONS)]
    wait_until(lambda: connections() >= CONNECTIONS, "the node is full")
    # Not by the admin key, which max-connections does not bind.
    late = wait_until(lambda: connect(node.user, "root", ROOT_PASSWORD), "a user gets a connection")
    assert who(late) == who(root) == "root"
    for each in filter(None, [late, *strangers]):
        each.close()
    wait_until(lambda: connections() < CONNECTIONS // 2, "they are closed")


def test_large_frames_of_strangers_get_little_memory(node):
    size = 15 << 20
    strangers = [node.client() for _ in range(6)]
    assert strangers[0].put(b"k", bytes(1 << 20)).code == kv.UNAUTHENTICATED
    for stranger in strangers:
        with contextlib.suppress(ConnectionError):
            stranger.socket.sendall(struct.pack("<IBBH", size + 1, REQUEST, 0, 0) + bytes(size))
    goodbye = strangers[-1].receive()
    assert goodbye.code == kv.BUSY and "no memory left for large frames" in goodbye.message
    ok(node.user("root", ROOT_PASSWORD).put(b"k", bytes(1 << 20)))
