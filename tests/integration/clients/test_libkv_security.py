"""libkv and kvbench against one node with TLS and users, and against a plain one."""

import json
import socket
import ssl
import subprocess

import pytest

from asker import Asker, Cluster
from certs import Authority, client_context
from kvcluster import HOST, KVBENCH, PATIENCE_S, wait_until
from programs import compiled
from tls_clients import metrics, reload


class Site:
    """A node that requires TLS, and has users on."""

    def __init__(self, program, ca, node):
        self.program, self.ca, self.node = program, ca, node

    def client(self, **options):
        defaults = {"endpoints": self.node.endpoint(), "ca": self.ca.cert}
        given = {name: value for name, value in {**defaults, **options}.items() if value}
        return Asker(self.program, **given)

    def ask(self, *words, **options):
        with self.client(**options) as client:
            return client.ask(*words)

    def admin(self, *words):
        with Asker(self.program, local_dir=self.node.directory) as admin:
            return admin.do(*words)

    def user(self, name):
        """A client of a new user that may use NAME/."""
        self.admin("user", name, "sesame", f"{name}/")
        return self.client(user=name, password="sesame")

    def present(self, **options):
        """Gives the node another certificate."""
        leaf = self.ca.node(1, **options)
        assert "reloaded" in reload(self.node)
        wait_until(lambda: self.node.admin_key()["fingerprint"] == leaf.fingerprint.hex(),
                   "admin.key names it")
        return leaf

    def metric(self, name):
        return metrics(self.node, client_context(self.ca, self.monitor)).get(name, 0)


@pytest.fixture(scope="module")
def program():
    return compiled("libkv_ask")


@pytest.fixture(scope="module")
def site(program, tmp_path_factory):
    directory = tmp_path_factory.mktemp("site")
    ca = Authority(directory / "certs")
    options = ["--tls=require", *ca.node(1).options(), f"--tls-ca={ca.cert}", f"--tls-crl={ca.crl}"]
    with Cluster(directory, nodes=1, options=options) as cluster:
        site = Site(program, ca, cluster.nodes[1])
        site.monitor = ca.user("monitor")
        site.admin("root", "sesame")
        site.admin("user", "monitor", "-", "monitor/")
        site.admin("auth", "on")
        yield site


@pytest.fixture(scope="module")
def plain(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("plain"), nodes=1) as cluster:
        yield cluster.nodes[1]


ROOT_LOGIN = {"user": "root", "password": "sesame"}


def files_of(leaf):
    return {"cert": leaf.cert, "key": leaf.key}


def test_large_values_travel_in_many_records(site):
    assert site.ask("echo", "large", 1000000, **ROOT_LOGIN) == "OK same"


def test_plain_and_tls_do_not_meet(site, plain):
    answer = site.ask("put", "k", ca=None, **ROOT_LOGIN)
    assert answer.startswith(f"PERMISSION {site.node.endpoint()}: refused: this port wants TLS")
    answer = site.ask("put", "k", endpoints=plain.endpoint())
    assert answer.startswith(f"UNSUPPORTED {plain.endpoint()} speaks no TLS")
    assert plain.ask_status().keys == 0


def test_bad_options_are_named(site, tmp_path):
    (tmp_path / "admin.key").write_text("address 127.0.0.1:1\nsecret xy\n")
    for options, text in [({"ca": tmp_path / "absent"}, "absent"),
                          ({"fingerprint": "abc"}, "64 hex digits"),
                          ({"cert": site.monitor.cert, "key": site.ca.user("x").key}, "x.key"),
                          ({"local_dir": tmp_path / "absent"}, "directory of a running node"),
                          ({"local_dir": tmp_path}, "admin.key is malformed")]:
        with site.client(**options) as client:
            assert client.opened.startswith("INVALID ") and text in client.opened


def test_bad_certificates_of_the_node(site, tmp_path):
    def refusal(**options):
        answer = site.ask("whoami", **ROOT_LOGIN, **options)
        assert answer.startswith(f"PERMISSION {site.node.endpoint()}: the server's certificate")
        return answer

    try:
        assert "unknown CA" in refusal(ca=Authority(tmp_path, "other").cert)
        assert "unknown CA" in refusal(ca=None, tls=1)
        leaf = site.present(hosts=["db.example"])
        assert "is for db.example, not for 127.0.0.1" in refusal()
        assert site.ask("whoami", server_name="db.example", **ROOT_LOGIN) == "OK root"
        assert "is revoked" in refusal(server_name="db.example", crl=site.ca.revoke(leaf))
        leaf = site.present(self_signed=True)
        assert "is self-signed" in refusal()
        assert site.ask("whoami", fingerprint=leaf.fingerprint.hex(":"), **ROOT_LOGIN) == "OK root"
        refusal(fingerprint="00" * 32)
    finally:
        site.present()


def test_an_expired_certificate_of_the_node(site):
    """kvd does not load one, so the test is the server."""
    leaf = site.ca.node(1, file="expired", ends_in=-60)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(leaf.cert, leaf.key)
    with socket.create_server((HOST, 0)) as server:
        server.settimeout(PATIENCE_S)
        with site.client(endpoints=f"{HOST}:{server.getsockname()[1]}") as client:
            client.say("put", "k")
            with server.accept()[0] as connection, pytest.raises(ssl.SSLError, match="EXPIRED"):
                context.wrap_socket(connection, server_side=True)
            answer = client.answer()
    assert answer.startswith("PERMISSION ") and "expired at" in answer


def test_bad_certificates_of_the_client(site, tmp_path):
    revoked = site.ca.user("monitor", file="revoked")
    site.ca.revoke(revoked)
    reload(site.node)
    for leaf, text in [(revoked, "refuses our certificate as revoked"),
                       (site.ca.user("monitor", file="own", self_signed=True), "know the CA"),
                       (Authority(tmp_path, "other").user("monitor"), "know the CA")]:
        answer = site.ask("whoami", **files_of(leaf))
        assert answer.startswith("PERMISSION ") and text in answer
    with site.client(**files_of(site.ca.user("monitor", file="old", ends_in=-60))) as client:
        assert client.opened.startswith("INVALID ") and "expired" in client.opened


def test_a_renewed_certificate_is_read_when_the_old_one_ends(site):
    old = site.ca.user("monitor", file="renewed")
    with site.client(**files_of(old)) as client:
        client.do("watch", "monitor/")
        site.ca.user("monitor", file="renewed")
        site.ca.revoke(old)
        reload(site.node)
        wait_until(lambda: site.metric("kvd_tls_connections_ended_total"), "a goodbye")
        site.admin("put", "monitor/after")
        assert client.do("next") == "monitor/after"


def test_a_certificate_without_a_user_is_resumed_and_refused(site):
    resumed = 'kvd_tls_handshakes_total{result="resumed"}'
    before = site.metric(resumed)
    answer = site.ask("put", "k", **files_of(site.ca.user("stranger")))
    assert answer.startswith("UNAUTHENTICATED ") and "log in first" in answer
    assert site.metric(resumed) == before + 1


def test_a_wrong_password(site):
    with site.client(user="root", password="open") as client:
        for _ in range(3):
            assert client.ask("put", "k") == (
                f"UNAUTHENTICATED the login of user root at {site.node.endpoint()} was refused: "
                "wrong name or password")
    assert "log in first" in site.ask("put", "k")


def test_a_logout_breaks_nothing(site):
    with site.user("ann") as client:
        client.do("watch", "ann/")
        site.admin("logout", "ann")
        client.do("put", "ann/1")
        assert client.do("next") == "ann/1"
        site.admin("passwd", "ann", "other")
        assert client.ask("next").startswith("UNAUTHENTICATED ")


def test_a_right_is_taken_away(site):
    with site.user("bob") as client:
        assert client.ask("put", "k").startswith('PERMISSION user bob may not write "k"')
        assert client.ask("lock", "k").startswith("PERMISSION ")
        assert client.ask("flags", "flags/").startswith("PERMISSION ")
        client.do("lock", "bob/lock")
        client.do("watch", "bob/keys/")
        assert client.do("count") == "1"
        site.admin("deny", "bob")
        assert client.ask("next").startswith("PERMISSION ")
        assert client.do("held") == "lost"


def test_a_quota_is_final_and_a_rate_is_waited_for(site):
    with site.user("eve") as client:
        site.admin("quota", "eve/", 1)
        client.do("put", "eve/1")
        assert client.ask("put", "eve/2").startswith("QUOTA ")
        site.admin("rate", "eve", 5)
        limited = 'kvd_rate_limited_total{user="eve"}'
        wait_until(lambda: all(client.do("put", "eve/1") == "" for _ in range(4))
                   and site.metric(limited), "a request was over the rate")


def test_a_local_client_follows_a_restart(site, plain):
    with Asker(site.program, local_dir=plain.directory) as admin:
        assert admin.do("whoami") == "administrator"
        plain.terminate()
        plain.start()
        assert admin.do("whoami") == "administrator"


def test_kvbench(site, tmp_path):
    def bench(*options):
        return subprocess.run([KVBENCH, f"--endpoints={site.node.endpoint()}", "--connections=2",
                               "--count=200", "--pipeline=8", "--value-size=20000", "--keys=10",
                               "--json", *options], capture_output=True, text=True,
                              timeout=PATIENCE_S)

    (tmp_path / "password").write_text("sesame\n")
    result = bench(f"--ca={site.ca.cert}", "--user=root", f"--password-file={tmp_path}/password")
    assert result.returncode == 0, result.stderr
    assert [json.loads(result.stdout)[name] for name in ("operations", "failed")] == [200, 0]
    assert "this port wants TLS" in bench().stderr
    assert "unknown CA" in bench("--tls").stderr
    assert "go together" in bench("--user=root").stderr
