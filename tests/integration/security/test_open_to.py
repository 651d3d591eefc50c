"""open-to, in a network namespace whose loopback device has public and private addresses."""

import contextlib
import os
import subprocess

import pytest
from certs import Authority, client_context
from http2 import Http2
from kvcluster import HELLO, KVCTL, KVD, Cluster, kv
from namespaces import inside, reason_to_skip, run
from tls_clients import KINDS, Frames, Http, Redis, Refused, serving
from users import add_user, ok

OUTSIDE, OUTSIDE6, PRIVATE, LOOPBACK = "192.0.2.1", "2001:db8::1", "10.99.0.1", "127.0.0.1"
EVERYWHERE = ["--client-listen=:4700", "--http-listen=:0", "--redis-listen=:0"]
REFUSAL = "this address is outside of open-to (private): come by TLS and log in"
MARK = "open-to-private"


class ClientPortHttp(Http):
    port = "client"


@pytest.fixture(scope="module")
def addresses():
    """Puts the test and its processes into the namespace. Returns the outside addresses."""
    if reason := reason_to_skip():
        pytest.skip(reason)
    name = f"kvd{os.getpid()}-open-to"
    run("ip", "netns", "add", name)
    try:
        run("ip", "-n", name, "link", "set", "lo", "up")
        for address in OUTSIDE, PRIVATE:
            run("ip", "-n", name, "addr", "add", f"{address}/32", "dev", "lo")
        has_ipv6 = (
            subprocess.run(
                ["ip", "-n", name, "addr", "add", f"{OUTSIDE6}/128", "dev", "lo", "nodad"],
                capture_output=True,
            ).returncode
            == 0
        )
        with inside(name):
            yield [OUTSIDE, OUTSIDE6] if has_ipv6 else [OUTSIDE]
    finally:
        run("ip", "netns", "del", name)


def is_served(node, host):
    """The same on all ports."""

    def ask(kind):
        try:
            kind(node, host=host).ask().close()
        except Refused:
            return False
        return True

    (answer,) = {ask(kind) for kind in KINDS}
    return answer


def served(node):
    return [host for host in (LOOPBACK, PRIVATE, OUTSIDE) if is_served(node, host)]


def test_a_new_node_serves_private_addresses_alone(addresses, tmp_path):
    cluster = Cluster(tmp_path, nodes=1)
    with serving(cluster, *EVERYWHERE) as node:
        assert served(node) == [LOOPBACK, PRIVATE]
        for host in addresses:
            for kind, code in (Frames, "PERMISSION:"), (Redis, "-ERR"), (Http, "403:"):
                with pytest.raises(Refused) as refusal:
                    kind(node, host=host).ask()
                assert str(refusal.value) == f"{code} {REFUSAL}"
            probe = Http(node, host=host)
            assert [probe.get(page)[0] for page in ("/livez", "/ready", "/health")] == [
                200,
                200,
                403,
            ]
            assert ClientPortHttp(node, host=host).get("/livez") == (403, f"{REFUSAL}\n")
            with node.connect(Http2, host=host) as grpc:
                assert grpc.last_word()[1] == REFUSAL
        assert f"from={OUTSIDE}:" in node.log.read_text()
        assert "nothing is encrypted: set tls" in node.log.read_text()
        subprocess.run(
            [KVCTL, "--endpoints=127.0.0.1:4700", "snapshot", "save", tmp_path / "backup"],
            check=True,
        )
    with serving(cluster, *EVERYWHERE) as node:
        assert served(node) == [LOOPBACK, PRIVATE]

    subprocess.run(
        [KVD, "restore", tmp_path / "backup", "--data-dir", tmp_path / "restored"], check=True
    )
    with serving(
        cluster, *EVERYWHERE, "--members=", "--node-id=2", f"--data-dir={tmp_path}/restored"
    ) as node:
        assert served(node) == [LOOPBACK, PRIVATE]


def test_an_older_directory_is_warned_and_not_cut_off(addresses, tmp_path):
    cluster = Cluster(tmp_path, nodes=1)
    warning = "open-to is any, because the data directory is of an older version"
    with serving(cluster, *EVERYWHERE, "--open-to=any") as node:
        assert served(node) == [LOOPBACK, PRIVATE, OUTSIDE]
    (node.directory / MARK).unlink()
    with serving(cluster, *EVERYWHERE) as node:
        assert served(node) == [LOOPBACK, PRIVATE, OUTSIDE]
        assert warning in node.log.read_text()
        warnings = "\n".join(Frames(node).ask().call(status=kv.Status()).status.warnings)
        assert (
            warning in warnings
            and "nothing is encrypted" in warnings
            and "need no login" in warnings
        )
    assert not (node.directory / MARK).exists()
    with serving(cluster, *EVERYWHERE, "--open-to=loopback") as node:
        assert served(node) == [LOOPBACK]
        assert warning not in node.log.read_text()


def test_tls_without_a_login_reads_nothing_from_outside(addresses, tmp_path):
    ca = Authority(tmp_path)
    with serving(
        Cluster(tmp_path, nodes=1),
        *EVERYWHERE,
        "--tls=allow",
        *ca.node(hosts=[OUTSIDE, PRIVATE]).options(),
    ) as node:
        context = client_context(ca)
        assert Redis(node, context, host=PRIVATE).call("SET", "k", "secret") == b"+OK\r\n"
        assert Redis(node, context, host=OUTSIDE).call("GET", "k").startswith(b"-")
        assert Http(node, context, host=OUTSIDE).get("/metrics")[0] in (401, 403)
        for page in "/version", "/metrics":
            assert ClientPortHttp(node, context, host=PRIVATE).get(page)[0] == 200
            assert ClientPortHttp(node, context, host=OUTSIDE).get(page)[0] == 403
        with pytest.raises(Refused):
            Frames(node, context, host=OUTSIDE).ask()


def test_tls_with_a_login_is_served_from_outside(addresses, tmp_path):
    ca = Authority(tmp_path)
    options = ["--tls=allow", *ca.node(hosts=[OUTSIDE]).options()]
    with serving(Cluster(tmp_path, nodes=1), *EVERYWHERE, *options) as node:
        assert "need no login: see kvctl auth" in node.log.read_text()
        assert node.admin_key()["address"] == "127.0.0.1:4700"
        admin = node.admin()
        add_user(admin, "ada", password=b"pw")
        hello = kv.Hello(protocol_version=1, login=kv.Login(user="ada", password=b"pw"))
        plain = Frames(node, host=OUTSIDE)
        secure = Frames(node, client_context(ca), host=OUTSIDE)
        for client in plain, secure:
            client.send(HELLO, hello)
        with pytest.raises(Refused, match="come by TLS and log in"):
            plain.answer()
        assert secure.answer().login.user == "ada"
        ok(secure.put(b"ada/k", b"v"))
        resp = Redis(node, client_context(ca), host=OUTSIDE)
        assert resp.call("INFO").startswith(b"-NOAUTH")
        assert resp.call("AUTH", "ada", "pw") == b"+OK\r\n"
        assert resp.call("GET", "ada/k") == b"$1\r\nv\r\n"
        ok(admin.call(auth_set=kv.AuthSet(mode=kv.AUTH_TRIAL)))  # gives tokens their secret
        with contextlib.closing(node.user("ada", b"pw")) as near:
            token = {"token": near.hello.login.token.decode()}
        with node.connect(Http2, context=client_context(ca), host=OUTSIDE) as grpc:
            assert grpc.call("Range", token, key=b"ada/k") == (0, "")
            assert grpc.call("Range", key=b"ada/k") == (7, REFUSAL)
        ok(admin.call(user_set=kv.UserSet(name="ada", logout=True)))
        assert secure.get(b"ada/k").code == kv.UNAUTHENTICATED
        assert resp.call("INFO").startswith(b"-NOAUTH")
        for client in admin, plain, secure, resp:
            client.close()


def test_acl_command_whose_user_is_deleted_meanwhile_gets_noperm(addresses, tmp_path):
    ca = Authority(tmp_path)
    options = ["--tls=allow", f"--tls-ca={ca.cert}", *ca.node(hosts=[OUTSIDE]).options()]
    with serving(Cluster(tmp_path, nodes=1), *EVERYWHERE, *options) as node:
        with contextlib.closing(node.admin()) as admin:
            add_user(admin, "ada", by_certificate=True)
        resp = Redis(node, client_context(ca, ca.user("ada")), host=OUTSIDE)
        assert resp.call("ACL", "DELUSER", "ada", "bob") == f"-NOPERM {REFUSAL}\r\n".encode()
        assert resp.call("GET", "k").startswith(b"-NOAUTH")
        resp.close()
