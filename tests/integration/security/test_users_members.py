"""Users and the other members: a node that joins, and a peer port without TLS."""

import contextlib

import pytest
from kvcluster import HOST, Client, kv, wait_until
from peer_tls import TlsCluster, tls_options
from ports import free_ports
from users import ROOT_PASSWORD, ok

ROOT = kv.Login(user="root", password=ROOT_PASSWORD)


def switch_users_on(member):
    user = kv.UserSet(name="root", password=ROOT_PASSWORD, add_roles=["root"])
    ok(member.client().call(user_set=user))
    root = member.client(login=ROOT)
    ok(root.call(auth_set=kv.AuthSet(mode=kv.AUTH_ON)))
    return root


def connect(joiner, **options):
    def attempt():
        with contextlib.suppress(ConnectionError):
            return Client(joiner.client_port, **options)

    return wait_until(attempt, "the new member listens")


def test_a_new_member_serves_no_stranger_while_it_catches_up(tmp_path, joiner):
    """Its log begins before `auth on`, so it passes through states with data and without users."""
    with TlsCluster(tmp_path, nodes=1) as cluster:
        first, second = cluster.nodes[1], joiner()
        cluster.put(b"secret", b"value")
        switch_users_on(first)
        tls = tls_options(cluster.ca, cluster.ca.node(file="newcomer"))
        # The leader cannot send its log to this address, so the new member stays at the beginning.
        unreachable = f"--peer-address={HOST}:{free_ports(1)[0]}"
        for _ in "first start", "restart":
            second.join(first, *tls, unreachable)
            stranger = connect(second)
            assert stranger.get(b"secret", serializable=True).code == kv.NO_LEADER
            assert stranger.call(log_read=kv.LogRead()).code == kv.NO_LEADER
            second.kill()

        second.join(first, *tls, f"--peer-address={second.peer}")
        stranger = connect(second)
        wait_until(lambda: stranger.get(b"secret", serializable=True).code == kv.UNAUTHENTICATED,
                   "the new member knows the users")
        assert ok(connect(second, login=ROOT).get(b"secret")).get.kv.value == b"value"


def test_a_node_joins_only_after_it_has_marked_its_directory(tmp_path, joiner):
    """A member without the file users-on would start open, for example after a crash."""
    with TlsCluster(tmp_path, nodes=1) as cluster:
        first, second = cluster.nodes[1], joiner()
        root = switch_users_on(first)
        (second.directory / "users-on.tmp").mkdir(parents=True)
        second.join(first, *tls_options(cluster.ca, cluster.ca.node(file="newcomer")))
        second.ends_with(2)
        second.process = None
        assert "users-on.tmp" in second.log.read_text()
        assert not (second.directory / "meta").exists()
        assert len(ok(root.call(member_list=kv.MemberList())).member_list.members) == 1


@pytest.mark.parametrize("mode", ["off", "allow", "require"])
def test_an_open_peer_port_is_a_warning_while_users_are_on(tmp_path, namespace, mode):
    def warnings(client):
        return " ".join(ok(client.call(status=kv.Status())).status.warnings)

    text = "can claim to be a member"
    cluster = TlsCluster(tmp_path, mode=mode, nodes=1)
    cluster.options = [f"--peer-listen=:{cluster.peer_ports[1]}"]
    with cluster:
        member = cluster.nodes[1]
        assert text not in warnings(member.client()) and not member.has_logged(text)
        assert (text in warnings(switch_users_on(member))) == (mode != "require")
        assert member.log.read_text().count(text) == (mode != "require")
