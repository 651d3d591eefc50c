"""TLS between real nodes: members that come and move, and what a stranger gets on the peer port."""

import contextlib
import itertools
import os
import pathlib
import re
import resource
import shutil
import signal
import socket
import ssl
import struct

import pytest
from certs import CLIENT, SERVER, Authority, client_context
from checksums import crc32c
from joiners import become
from kvcluster import HOST, PATIENCE_S, ROOT, run_kvctl, wait_until
from peer_tls import TlsCluster, tls_options
from released import Messages

HELLO, HELLO_REPLY, LAST = 3, 4, 1
OTHER_HOST = "127.0.0.9"
pytestmark = pytest.mark.cluster(kind=TlsCluster)


@pytest.fixture(scope="module")
def peer(tmp_path_factory):
    """The messages of peer.proto."""
    copy = shutil.copy(ROOT / "proto/peer.proto", tmp_path_factory.mktemp("proto"))
    return Messages(pathlib.Path(copy))


def say_hello(peer, cluster, context, source=None, **fields):
    """Returns the reply. The hello is of another cluster, so a trusted one changes nothing."""
    body = peer.PeerHello(protocol_version=1, cluster_id=1, **fields).SerializeToString()
    rest = struct.pack("<IBBHI", len(body), HELLO, LAST, 0, 0) + body
    address = (HOST, cluster.peer_ports[1])
    with socket.create_connection(address, PATIENCE_S, source and (source, 0)) as plain:
        with context.wrap_socket(plain, server_hostname=HOST) if context else plain as channel:
            channel.sendall(struct.pack("<I", crc32c(rest)) + rest)
            with channel.makefile("rb") as file:
                _, size, kind = struct.unpack("<IIB7x", file.read(16))
                assert kind == HELLO_REPLY
                return peer.PeerHelloReply.FromString(file.read(size))


def refusal(reply):
    """Returns why a hello was not trusted, or None. Such a reply has nothing but the reason."""
    if reply.node_id != 0:
        return None
    assert {field.name for field, _ in reply.ListFields()} <= {"reason", "join"}
    assert not reply.join.node_id and not reply.join.leader_address
    return reply.reason


MEMBER = dict(node_id=2, to_node_id=1)
MOVED = dict(MEMBER, peer_address=f"{OTHER_HOST}:1", is_address_given=True)
UNKNOWN = dict(node_id=99, to_node_id=1, peer_address=f"{OTHER_HOST}:1")
QUESTION = dict(node_id=2, peer_address=f"{OTHER_HOST}:1")
JOIN = dict(join=dict(nonce=1, name_id=1), peer_address=f"{OTHER_HOST}:1")
WRONG_NAME, WRONG_ID, USER = "does not name the host", "that of another node", "that of a user"

CLAIMS = {
    "member": (MEMBER, [HOST], None, None),
    "member with its id": (MEMBER, [HOST], "node/2", None),
    "member from another host": (MEMBER, [OTHER_HOST], None, WRONG_NAME),
    "member with its id from another host": (MEMBER, [OTHER_HOST], "node/2", WRONG_NAME),
    "member with another id": (MEMBER, [HOST], "node/3", WRONG_ID),
    "member with a malformed id": (MEMBER, [HOST], "node/2x", WRONG_ID),
    "member with the host as common name": (MEMBER, [], None, WRONG_NAME),
    "user as member": (MEMBER, [HOST], "user/root", USER),
    "bulk from another host": (dict(MEMBER, bulk=True), [OTHER_HOST], None, WRONG_NAME),
    "move with its id": (MOVED, [OTHER_HOST], "node/2", None),
    "move with both names": (MOVED, [HOST, OTHER_HOST], None, None),
    "move with the new name alone": (MOVED, [OTHER_HOST], None, WRONG_NAME),
    "move with the old name alone": (MOVED, [HOST], "node/2", WRONG_NAME),
    "newer member": (UNKNOWN, [OTHER_HOST], None, None),
    "newer member at another host": (UNKNOWN, [HOST], None, WRONG_NAME),
    "question": (QUESTION, [OTHER_HOST], None, None),
    "question without a name": (QUESTION, [], None, WRONG_NAME),
    "question of a user": (QUESTION, [OTHER_HOST], "user/root", USER),
    "join": (JOIN, [OTHER_HOST], None, None),
    "join for another host": (JOIN, [HOST], None, WRONG_NAME),
    "join with a member's id": (JOIN, [OTHER_HOST], "node/2", "without --node-id"),
    "join of a user": (JOIN, [OTHER_HOST], "user/root", USER),
}


@pytest.mark.parametrize("claim", CLAIMS)
def test_a_hello_needs_a_certificate_for_its_claim(cluster, peer, claim):
    hello, hosts, uri, expected = CLAIMS[claim]
    leaf = cluster.ca.issue(HOST, hosts, [f"kvd://{uri}"] if uri else [], file="claim")
    reason = refusal(say_hello(peer, cluster, client_context(cluster.ca, leaf), **hello))
    assert reason is None if expected is None else expected in (reason or "trusted")


@pytest.mark.parametrize("hello", [MEMBER, dict(MEMBER, bulk=True), UNKNOWN, QUESTION, JOIN])
def test_a_plain_hello_learns_only_that_tls_is_required(cluster, peer, hello):
    assert "requires TLS" in (refusal(say_hello(peer, cluster, None, **hello)) or "trusted")


def test_the_handshake_refuses_bad_certificates(cluster, peer, tmp_path):
    ca, first = cluster.ca, cluster.nodes[1]
    for context, logged in [
        (client_context(ca), "sent no certificate"),
        (client_context(ca, ca.node(2, file="old", ends_in=-60)), "renew it"),
        (client_context(ca, ca.node(2, file="self", self_signed=True)), "is self-signed"),
        (client_context(ca, Authority(tmp_path, "other").node(2)), "signed by an unknown CA"),
        (client_context(ca, cluster.leaves[2], ssl.TLSVersion.TLSv1_2), "older version of TLS"),
    ]:
        with pytest.raises(OSError):
            say_hello(peer, cluster, context, **MEMBER)
        wait_until(lambda: first.has_logged(logged), logged)


def test_a_revoked_member_is_cut_off_until_it_has_a_new_certificate(cluster):
    revoked = cluster.followers()[0]
    others = [each for each in cluster.nodes.values() if each is not revoked]
    cluster.ca.revoke(cluster.leaves[revoked.number])
    for each in others:
        each.signal(signal.SIGHUP)
    for each, side in itertools.product(others, ("server", "client")):
        line = f"{side}'s certificate CN=node{revoked.number} is revoked"
        wait_until(lambda: each.has_logged(line), line)
    cluster.put(b"secret", b"1")
    wait_until(lambda: revoked.has_logged("refuses our certificate as revoked"), "it is told why")
    assert not revoked.has_value(b"secret", b"1")
    cluster.leaves[revoked.number] = cluster.ca.node(revoked.number)
    revoked.signal(signal.SIGHUP)
    cluster.wait_replicated(revoked)


def reload(member):
    """Returns the line of the log that has the result."""

    def results():
        return re.findall(r"tls (?:reloaded|reload_failed) for=peers .*", member.log.read_text())

    before = len(results())
    member.signal(signal.SIGHUP)
    return wait_until(lambda: results()[before:], "the files are read again")[0]


def test_a_reload_that_would_lock_the_node_out_is_refused(cluster):
    ca, first, second = cluster.ca, cluster.nodes[1], cluster.nodes[2]
    other = Authority(ca.directory, "other")
    for issue, why in [
        (lambda: other.node(1), "signed by an unknown CA"),
        (lambda: ca.node(1, usages=[SERVER]), "extended key usage clientAuth"),
        (lambda: ca.node(1, usages=[CLIENT]), "extended key usage serverAuth"),
        (lambda: ca.node(2, file="node1"), WRONG_ID),
        (lambda: ca.issue("node1", [HOST], ["kvd://user/root"]), USER),
        (lambda: ca.node(1, hosts=[OTHER_HOST]), WRONG_NAME),
    ]:
        issue()
        result = reload(first)
        assert "peers would refuse this node" in result and why in result
    # New connections get the old certificate.
    before = second.log.read_text().count("peer_connected")
    second.kill()
    second.start()
    wait_until(lambda: second.log.read_text().count("peer_connected") >= before + 2, "both connect")

    # A revocation takes effect also at the revoked node.
    ca.revoke(ca.node(1))
    assert "reloaded" in reload(first)
    cluster.leaves[1] = ca.node(1)
    assert "reloaded" in reload(first)
    cluster.wait_replicated(*cluster.nodes.values())


def client_hello(ca):
    outgoing = ssl.MemoryBIO()
    with pytest.raises(ssl.SSLWantReadError):
        client_context(ca).wrap_bio(ssl.MemoryBIO(), outgoing, server_hostname=HOST).do_handshake()
    return outgoing.read()


def test_a_member_returns_among_2000_silent_connections(cluster):
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    leader, returning = cluster.leader(), cluster.followers()[0]
    hello = client_hello(cluster.ca)
    returning.kill()
    with contextlib.ExitStack() as stack:
        for i in range(2000):
            silent = socket.create_connection((HOST, leader.ports["peer"]), PATIENCE_S)
            stack.enter_context(silent)
            with contextlib.suppress(ConnectionError):
                silent.sendall(hello if i % 10 == 0 else hello[:i % 2 * 100])
            if i == 500:
                returning.start()
        cluster.wait_replicated(returning)
        # The unit test of the transport shows that the last ones go after five seconds.
        assert len(os.listdir(f"/proc/{leader.process.pid}/fd")) < 250


def kvctl(port, *words):
    return run_kvctl(f"{HOST}:{port}", *words)


def wait_for_snapshot(joiner):
    words = ("get", "key0", "--serializable", "-o", "json")
    wait_until(lambda: kvctl(joiner.client_port, *words).returncode == 0, "it has the data")
    assert "snapshot_installed" in joiner.log.read_text()


def test_nodes_join_by_snapshot_move_and_are_replaced(tmp_path, joiner):
    with TlsCluster(tmp_path, nodes=1, options=["--snapshot-log-size=1MiB"]) as cluster:
        ca, first = cluster.ca, cluster.nodes[1]
        first.client_port = first.ports["client"]
        value = os.urandom(200_000)
        for i in range(30):
            cluster.put(b"key%d" % i, value)
        for _ in range(2):
            cluster.put(b"mark", os.urandom(8))
            assert kvctl(first.client_port, "snapshot", "take").returncode == 0
        second, third = joiner(), joiner()
        leaf = ca.node(file="newcomer")
        other_ca = Authority(tmp_path / "other", "other")
        for options, text in [
            ([], "this peer port requires TLS"),
            (tls_options(ca, ca.node(hosts=[OTHER_HOST], file="wrong")), WRONG_NAME),
            (tls_options(other_ca, other_ca.node()), "signed by an unknown CA"),
        ]:
            assert text in second.join(first, *options).ends_with(1)
        second.join(first, *tls_options(ca, leaf))
        become(first, "1 2s")
        wait_for_snapshot(second)

        second.kill()
        moved = f"{OTHER_HOST}:{second.peer_port}"
        options = tls_options(ca, ca.node(2, hosts=[OTHER_HOST]))
        second.join(first, *options, f"--peer-listen={moved}")
        wait_until(lambda: moved in kvctl(first.client_port, "member", "list").stdout, "the move")

        second.kill()
        third.join(first, "--replaces=2", *tls_options(ca, leaf, "allow"))
        wait_for_snapshot(third)


def test_only_tls_is_served_outside_of_open_to(tmp_path, peer, namespace):
    with TlsCluster(tmp_path, mode="allow", nodes=1) as cluster:
        context = client_context(cluster.ca, cluster.ca.node(hosts=[OTHER_HOST]))
        for hello in (QUESTION, UNKNOWN, JOIN):
            reason = refusal(say_hello(peer, cluster, None, "192.0.2.1", **hello))
            assert "outside of open-to (private)" in (reason or "trusted")
            assert refusal(say_hello(peer, cluster, context, "192.0.2.1", **hello)) is None
            assert refusal(say_hello(peer, cluster, None, "10.99.0.1", **hello)) is None
