"""TLS on the client, Redis and HTTP ports, with Python's ssl and redis-cli as clients."""

import contextlib
import os
import pathlib
import resource
import shutil
import signal
import socket
import ssl
import struct
import subprocess
import types

import pytest
from certs import CLIENT, DAY, SERVER, Authority, client_context
from cryptography import x509
from kvcluster import HELLO, HELLO_REPLY, KVCTL, KVD, REPLY, Cluster, kv, wait_until
from resp import encode
from tls_clients import (
    KINDS,
    Frames,
    Http,
    Redis,
    Refused,
    alert_for,
    client_hello,
    dial,
    metrics,
    read_to_end,
    reload,
    serving,
)

TLS12, TLS13 = ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3
each_kind = pytest.mark.parametrize("kind", KINDS)
each_version = pytest.mark.parametrize("version", [TLS12, TLS13], ids=["1.2", "1.3"])


@contextlib.contextmanager
def rig_of(directory, *options):
    ca = Authority(directory / "certs")
    files = [*ca.node().options(), "--tls-ca", ca.cert, "--tls-crl", ca.crl]
    with serving(Cluster(directory, nodes=1), *files, *options) as node:
        yield types.SimpleNamespace(
            node=node, ca=ca, context=client_context(ca, ca.user("watcher"))
        )
        assert node.terminate() == 0


@pytest.fixture(scope="module")
def strict(tmp_path_factory):
    """Requires TLS and a certificate; has no network thread."""
    with rig_of(
        tmp_path_factory.mktemp("strict"), "--tls=require", "--tls-client-cert=require",
        "--net-threads=0",
    ) as rig:
        yield rig


@pytest.fixture(scope="module")
def lenient(tmp_path_factory):
    """Allows plain connections, and asks for a certificate; has network threads."""
    with rig_of(tmp_path_factory.mktemp("lenient"), "--tls=allow", "--net-threads=2") as rig:
        yield rig


@pytest.fixture(params=["strict", "lenient"])
def either(request):
    return request.getfixturevalue(request.param)


# ---- who is served


@each_kind
@each_version
def test_a_client_is_served_and_resumes_its_session(strict, kind, version):
    context = client_context(strict.ca, strict.ca.user("alice"), version)
    first = kind(strict.node, context).ask()
    second = kind(strict.node, context, first.socket.session).ask()
    assert (first.socket.session_reused, second.socket.session_reused) == (False, True)


@each_kind
def test_one_port_serves_plain_and_tls(lenient, kind):
    kind(lenient.node).ask()
    kind(lenient.node, client_context(lenient.ca)).ask()


def test_a_hello_that_begins_like_tls_is_plain(lenient):
    hello = kv.Hello(protocol_version=1).SerializeToString()
    size = 0x0316 - len(hello) - 4
    hello += b"\xfa\x07" + bytes([size & 0x7F | 0x80, size >> 7]) + bytes(size)  # an unknown field
    client = Frames(lenient.node)
    client.socket.sendall(struct.pack("<IBBH", len(hello), HELLO, 0, 0) + hello)
    assert len(hello) == 0x0316 and client.receive(HELLO_REPLY).node_id == 1


@pytest.mark.parametrize("kind, code", [(Frames, "PERMISSION:"), (Redis, "-ERR"), (Http, "400:")])
def test_a_plain_client_is_told_to_use_tls(strict, kind, code):
    with pytest.raises(Refused) as refusal:
        kind(strict.node).ask()
    assert str(refusal.value) == f"{code} this port wants TLS (kvctl --tls --ca FILE)"


def test_probes_need_no_tls_and_open_no_other_page(strict):
    client = Http(strict.node)
    assert client.get("/livez") == (200, "alive\n")
    assert client.get("/ready") == (200, "ready\n")
    assert client.get("/metrics")[0] == 400


def test_a_port_without_tls_answers_with_an_alert(tmp_path):
    with serving(Cluster(tmp_path, nodes=1)) as node:
        for kind in KINDS:
            assert (
                alert_for(kind, node, client_context(Authority(tmp_path)))
                == "SSLV3_ALERT_HANDSHAKE_FAILURE"
            )
        assert "the client speaks TLS, and the option tls is off" in node.log.read_text()
        assert "kvd reloading" not in node.log.read_text()
        node.signal(signal.SIGHUP)
        wait_until(lambda: "kvd reloading" in node.log.read_text(), "SIGHUP does not end the node")


BAD = {
    "none": (lambda ca: None, "TLSV13_ALERT_CERTIFICATE_REQUIRED"),
    "expired": (lambda ca: ca.user("bad", ends_in=-60), "SSLV3_ALERT_CERTIFICATE_EXPIRED"),
    "not-yet-valid": (lambda ca: ca.user("bad", begins_in=DAY), "SSLV3_ALERT_BAD_CERTIFICATE"),
    "self-signed": (lambda ca: ca.user("bad", self_signed=True), "TLSV1_ALERT_UNKNOWN_CA"),
    "other-ca": (lambda ca: Authority(ca.directory, "other").user("bad"), "TLSV1_ALERT_UNKNOWN_CA"),
    "for-servers": (
        lambda ca: ca.user("bad", usages=[SERVER]),
        "SSLV3_ALERT_UNSUPPORTED_CERTIFICATE",
    ),
}


@pytest.mark.parametrize("fault", BAD)
def test_a_bad_certificate_gets_its_alert_on_every_port(strict, fault):
    make, alert = BAD[fault]
    context = client_context(strict.ca, make(strict.ca))
    assert [alert_for(kind, strict.node, context) for kind in KINDS] == [alert] * len(KINDS)


def test_a_bad_certificate_is_refused_where_none_is_needed(lenient):
    context = client_context(lenient.ca, lenient.ca.user("late", ends_in=-60))
    assert alert_for(Frames, lenient.node, context) == "SSLV3_ALERT_CERTIFICATE_EXPIRED"
    line = "the client's certificate CN=late expired at 20"
    wait_until(lambda: line in lenient.node.log.read_text(), f"the log has: {line}")


def test_ciphers_without_aead_are_refused(lenient):
    context = client_context(lenient.ca, version=TLS12)
    context.set_ciphers("ECDHE-ECDSA-AES128-SHA256")
    assert alert_for(Frames, lenient.node, context) == "SSLV3_ALERT_HANDSHAKE_FAILURE"


@pytest.mark.parametrize(
    "kind, offered, chosen",
    [
        (Frames, ["kvd/1"], "kvd/1"),
        (Http, ["h2", "http/1.1"], "http/1.1"),
        (Redis, ["other"], None),
    ],
)
def test_alpn(lenient, kind, offered, chosen):
    context = client_context(lenient.ca)
    context.set_alpn_protocols(offered)
    assert kind(lenient.node, context).ask().socket.selected_alpn_protocol() == chosen


@pytest.mark.skipif(
    not shutil.which("redis-cli"), reason="redis-cli is not here (deploy/deps --test)"
)
def test_redis_cli(strict):
    user = strict.ca.user("cli")
    command = [
        "redis-cli",
        "-p",
        str(strict.node.ports["redis"]),
        "--tls",
        "--cacert",
        strict.ca.cert,
        "--cert",
        user.cert,
        "--key",
        user.key,
    ]
    assert (
        subprocess.run(
            command, input="SET cli 1\nINCR cli\n", capture_output=True, text=True
        ).stdout
        == "OK\n2\n"
    )


def test_old_versions_and_clients_over_the_limit_learn_why(tmp_path):
    with rig_of(tmp_path, "--tls=require", "--tls-min-version=1.3", "--max-connections=4") as rig:
        held = [Frames(rig.node, rig.context).ask() for _ in range(4)]
        with pytest.raises(Refused, match="BUSY: too many connections"):
            Frames(rig.node, rig.context).ask()
        old = client_context(rig.ca, version=TLS12)
        assert alert_for(Frames, rig.node, old) == "TLSV1_ALERT_PROTOCOL_VERSION"
        midway = dial(rig.node.ports["client"])
        midway.sendall(client_hello(rig.context))
        assert midway.recv(1) == b"\x16"
        rig.node.process.terminate()
        assert held[0].receive().code == kv.SHUTTING_DOWN
        read_to_end(midway)
        assert rig.node.process.wait() == 0


@pytest.mark.parametrize(
    "options",
    [["--tls=off"], ["--tls=require"], ["--tls=require", "--tls-client-cert=require"]],
    ids=["plain", "tls", "plain-beside-tls"],
)
def test_the_administrator_gets_in_at_max_connections(tmp_path, options):
    ca = Authority(tmp_path / "certs")
    context = None if options == ["--tls=off"] else client_context(ca, ca.user("alice"))
    files = [*ca.node().options(), "--tls-ca", ca.cert] if context else []
    with serving(Cluster(tmp_path, nodes=1), "--max-connections=2", *options, *files) as node:
        held = [Frames(node, context).ask() for _ in range(2)]
        local = [KVCTL, "--local", node.directory, "put", "k", "v"]
        result = subprocess.run(local, capture_output=True, text=True, timeout=60)
        assert result.returncode == 0, result.stderr
        for login in None, kv.Login(user="root", password=b"pw"), kv.Login(admin_key=bytes(32)):
            client = Frames(node, context)
            client.send(HELLO, kv.Hello(protocol_version=1, login=login))
            code = client.receive().code
            assert code == kv.BUSY or (code == kv.UNAUTHENTICATED and login.admin_key)
            read_to_end(client.socket)
        assert held[0].get(b"k").get.kv.value == b"v"


# ---- records


def test_large_values_reach_a_client_that_reads_late(either):
    """The answers overfill the socket, so records wait at the node."""
    value = os.urandom(700_001)
    client = Frames(either.node, either.context).ask()
    assert client.put(b"large", value).code == kv.OK
    for _ in range(24):
        client.send_request(get=kv.Get(key=b"large"))
        client.send_request(get=kv.Get(key=b"absent"))
    redis = Redis(either.node, either.context)
    redis.send((encode("GET", "large") + encode("PING")) * 24)
    for _ in range(24):
        assert (redis.read(), redis.read()) == (b"$700001\r\n" + value + b"\r\n", b"+PONG\r\n")
    assert sum(value in client.receive(REPLY).SerializeToString() for _ in range(48)) == 24


class InMemory:
    """A client whose records the test sends itself."""

    def __init__(self, rig):
        self.socket = dial(rig.node.ports["redis"])
        self.incoming, self.outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = rig.context.wrap_bio(self.incoming, self.outgoing, server_hostname="localhost")
        self.until_done(self.tls.do_handshake)

    def until_done(self, step):
        """Its last records stay in `outgoing`."""
        while True:
            try:
                return step()
            except ssl.SSLWantReadError:
                self.socket.sendall(self.outgoing.read())
                header = self.exactly(5)
                self.incoming.write(header + self.exactly(int.from_bytes(header[3:], "big")))

    def exactly(self, size):
        data = b""
        while len(data) < size:
            piece = self.socket.recv(size - len(data))
            if not piece:
                raise EOFError
            data += piece
        return data

    def read(self):
        return self.until_done(lambda: self.tls.read(65536))


def test_a_command_may_come_with_the_handshake_and_answers_share_a_record(either):
    client = InMemory(either)
    client.tls.write(encode("PING") * 100)
    records, expected = [], b"+PONG\r\n" * 100
    while sum(map(len, records)) < len(expected):
        records.append(client.read())
    # A slow node sends what it has after each KV_NET_SLICE_NS.
    assert b"".join(records) == expected and len(records) <= 20


def test_records_may_come_byte_by_byte(either):
    client = InMemory(either)
    client.tls.write(encode("ECHO", "slow"))
    for byte in client.outgoing.read():
        client.socket.sendall(bytes([byte]))
    assert client.read() == b"$4\r\nslow\r\n"


def test_a_changed_record_ends_the_connection_and_does_nothing(either):
    client = InMemory(either)
    client.tls.write(encode("SET", "changed", "1"))
    records = client.outgoing.read()
    client.socket.sendall(records[:-1] + bytes([records[-1] ^ 1]))
    with pytest.raises(ssl.SSLError, match="BAD_RECORD_MAC"):
        client.read()
    assert Redis(either.node, either.context).call("EXISTS", "changed") == b":0\r\n"


def test_both_sides_close_in_order(either):
    client = Redis(either.node, either.context)
    assert client.call("QUIT") == b"+OK\r\n"
    assert client.socket.recv(1) == b""
    assert Frames(either.node, either.context).ask().socket.unwrap().recv(1) == b""


# ---- reloads


@each_version
def test_tls_revoked(either, version):
    ca, node = either.ca, either.node
    mallory = ca.user("mallory")
    context = client_context(ca, mallory, version)
    # The intermediate CA is known only from the first handshake, which the ticket stands for.
    other = client_context(ca, Authority(ca.directory, "team", parent=ca).user("bob"), version)
    bob = Frames(node, other, Frames(node, other).ask().socket.session).ask()
    assert bob.socket.session_reused
    ca.revoke(mallory)
    connected = [kind(node, context).ask() for kind in KINDS]
    resumed = Frames(node, context, connected[0].socket.session).ask()
    tickets = [client.socket.session for client in connected]

    assert "reloaded" in reload(node)
    why = "the client's certificate CN=mallory is revoked: get a new one from the CA"
    assert [client.last_word().strip() for client in [resumed, *connected]] == [
        f"UNAUTHENTICATED: {why}",
        f"UNAUTHENTICATED: {why}",
        f"-ERR {why}",
        f"403: {why}",
    ]
    for kind, ticket in zip(KINDS, tickets):
        assert alert_for(kind, node, context) == "SSLV3_ALERT_CERTIFICATE_REVOKED"
        assert alert_for(kind, node, context, ticket) == "SSLV3_ALERT_CERTIFICATE_REVOKED"
    bob.ask()


def test_all_connections_of_a_revoked_ca_end(strict):
    """They are more than one job verifies."""
    team = Authority(strict.ca.directory, "lost", parent=strict.ca)
    context = client_context(strict.ca, team.user("carol"))
    clients = [Redis(strict.node, context).ask() for _ in range(70)]
    waiting = Redis(strict.node, context).ask()
    waiting.send(encode("BLPOP", "never", 0))
    wait_until(
        lambda: metrics(strict.node, strict.context)["kvd_pops_waiting"] == 1, "the pop waits"
    )
    strict.ca.revoke(team)
    reload(strict.node)
    assert all("CA certificate CN=lost is revoked" in client.last_word() for client in clients)
    assert waiting.last_word() == ""  # an error would pass for the answer to the pop


def test_a_handshake_that_spans_a_reload_is_verified_by_the_new_files(strict):
    dave = strict.ca.user("dave")
    client = InMemory(
        types.SimpleNamespace(node=strict.node, context=client_context(strict.ca, dave, TLS13))
    )
    strict.ca.revoke(dave)
    reload(strict.node)
    client.tls.write(encode("PING"))
    assert client.read().startswith(b"-ERR the client's certificate CN=dave is revoked")


def served_certificate(rig, session=None):
    client = Frames(rig.node, rig.context, session).ask()
    return int(client.socket.getpeercert()["serialNumber"], 16), client


def test_a_reload_takes_sound_files_alone(strict):
    old, client = served_certificate(strict)
    key = pathlib.Path(strict.ca.directory / "node.key")
    old_key = key.read_bytes()
    renewed = strict.ca.node(ends_in=10 * DAY, begins_in=-DAY)
    new_key = key.read_bytes()
    key.write_bytes(old_key)
    assert "does not match the certificate" in reload(strict.node)
    assert served_certificate(strict)[0] == old
    assert metrics(strict.node, strict.context)['kvd_tls_reload_failed{for="clients"}'] == 1

    key.write_bytes(new_key)
    assert "reloaded" in reload(strict.node)
    assert served_certificate(strict, client.socket.session)[0] == renewed.x509.serial_number
    client.ask()
    now = metrics(strict.node, strict.context)
    assert now['kvd_tls_reload_failed{for="clients"}'] == 0
    assert 9 * DAY < now['kvd_tls_expiry_seconds{for="clients"}'] <= 10 * DAY
    assert now['kvd_tls_lifetime_seconds{for="clients"}'] == pytest.approx(11 * DAY, abs=60)


def status_of(rig):
    return Frames(rig.node, rig.context).ask().call(status=kv.Status()).status


def test_the_status_warns_in_the_last_third_of_a_lifetime(strict):
    for days_left, n_warnings in (29, 1), (31, 0):
        leaf = strict.ca.node(begins_in=(days_left - 90) * DAY, ends_in=days_left * DAY)
        reload(strict.node)
        status = status_of(strict)
        assert status.tls_expires_at_ms == leaf.ends_at * 1000
        assert round(status.tls_lifetime_ms / 1000 / DAY) == 90
        assert [text[:35] for text in status.warnings] == [
            "the certificate for clients expires"
        ] * n_warnings


def test_an_expired_crl_refuses_what_it_lists_and_nothing_else(strict):
    erin = strict.ca.user("erin")
    strict.ca.revoke(erin, ends_in=-60)
    assert "reloaded" in reload(strict.node)
    assert (
        alert_for(Frames, strict.node, client_context(strict.ca, erin))
        == "SSLV3_ALERT_CERTIFICATE_REVOKED"
    )
    assert metrics(strict.node, strict.context)['kvd_tls_crl_expiry_seconds{for="clients"}'] < 0
    (warning,) = status_of(strict).warnings
    assert strict.node.log.read_text().count(f'warning kind=tls-files warning="{warning}"') == 1
    assert warning.startswith("the CRL for clients expired at")
    strict.ca.revoke()
    reload(strict.node)


# As step-ca writes it.
POINT = x509.IssuingDistributionPoint(
    full_name=[x509.UniformResourceIdentifier("https://ca.example/1.0/crl")],
    relative_name=None,
    only_contains_user_certs=True,
    only_contains_ca_certs=False,
    only_some_reasons=None,
    indirect_crl=False,
    only_contains_attribute_certs=False,
)


def test_a_crl_refuses_only_what_it_lists_whatever_its_kind(tmp_path):
    ca, renewed = Authority(tmp_path / "ca"), Authority(tmp_path / "renewed")
    a, b, c, good = (ca.user(name) for name in ("a", "b", "c", "good"))
    # Each CA numbers its certificates itself.
    namesake = renewed.user("namesake", serial=a.x509.serial_number)
    cas, crls = tmp_path / "cas.pem", tmp_path / "crls.pem"
    cas.write_bytes(b"".join(pathlib.Path(each.cert).read_bytes() for each in (ca, renewed)))
    crls.write_bytes(ca.list_of([]))
    base = ca.list_of([a], x509.CRLNumber(1))
    delta = ca.list_of([b], x509.CRLNumber(2), x509.DeltaCRLIndicator(1))
    files = [*ca.node().options(), f"--tls-ca={cas}", f"--tls-crl={crls}"]
    with serving(Cluster(tmp_path, nodes=1), "--tls=require", *files) as node:
        for lists, revoked in [
            (ca.list_of([c], POINT), [c]),
            (base + delta, [a, b]),
            (delta + base + ca.list_of([c], POINT), [a, b, c]),
        ]:
            crls.write_bytes(lists)
            assert "reloaded" in reload(node)
            for leaf in a, b, c, good, namesake:
                context = client_context(ca, leaf)
                if leaf in revoked:
                    assert alert_for(Frames, node, context) == "SSLV3_ALERT_CERTIFICATE_REVOKED"
                else:
                    Frames(node, context).ask().close()


def test_the_earliest_date_of_the_chain_counts(tmp_path):
    ca = Authority(tmp_path, begins_in=-9 * DAY, ends_in=DAY)
    leaf, context = ca.node(ends_in=365 * DAY), client_context(ca)
    options = ["--tls=require", *leaf.options(), "--tls-ca", ca.cert]
    with serving(Cluster(tmp_path, nodes=1), *options) as node:
        rig = types.SimpleNamespace(node=node, context=context)
        status = status_of(rig)
        assert status.tls_expires_at_ms == ca.ends_at * 1000
        assert round(status.tls_lifetime_ms / 1000 / DAY) == 10
        assert 0 < metrics(node, context)['kvd_tls_expiry_seconds{for="clients"}'] <= DAY
        line = "a CA of the certificate for clients expires at"
        assert [text[: len(line)] for text in status.warnings] == [line]
        wait_until(lambda: line in node.log.read_text(), "the log warns")

        # The same CA with new dates, beside the old one.
        longer = Authority(tmp_path / "longer", ends_in=400 * DAY, private_key=ca.private_key)
        pems = [pathlib.Path(each.cert).read_bytes() for each in (ca, longer)]
        for both in pems, pems[::-1]:
            pathlib.Path(ca.cert).write_bytes(b"".join(both))
            assert "reloaded" in reload(node)
            assert status_of(rig).tls_expires_at_ms == leaf.ends_at * 1000


def test_a_reload_refuses_a_certificate_that_is_not_for_a_server(strict):
    strict.ca.node(usages=[CLIENT])
    assert "extended key usage serverAuth" in reload(strict.node)
    Frames(strict.node, strict.context).ask()
    # Clients may trust another CA than the one of their own certificates.
    Authority(strict.ca.directory, "public").node()
    assert "reloaded" in reload(strict.node)
    strict.ca.node()
    assert "reloaded" in reload(strict.node)


def check_config(options):
    files = [f"--tls-{name}={path}" for name, path in options.items()]
    command = [KVD, "--check-config", "--tls=require", *files]
    return subprocess.run(command, capture_output=True, text=True, timeout=60)


PFX = "openssl pkcs12 -export -passout pass: -in {cert} -inkey {key}"


@pytest.mark.parametrize(
    "option, form, command",
    [
        ("cert", "DER", "openssl x509 -outform der -in {cert}"),
        ("key", "DER", "openssl pkey -outform der -in {key}"),
        ("cert", "PFX", PFX),
        ("key", "PFX", PFX),
        ("ca", "P7B", "openssl crl2pkcs7 -nocrl -outform der -certfile {ca}"),
        ("cert", "UTF-16", "iconv -t UTF-16 {cert}"),
        ("key", "UTF-16", "iconv -t UTF-16LE {key}"),
        ("crl", "UTF-16", "iconv -t UTF-16BE {crl}"),
    ],
)
def test_a_file_of_another_form_is_named_with_its_conversion(tmp_path, option, form, command):
    ca = Authority(tmp_path)
    leaf = ca.node()
    files = {"cert": leaf.cert, "key": leaf.key, "ca": ca.cert, "crl": ca.crl}
    subprocess.run(command.format(**files) + " >FILE", shell=True, check=True, cwd=tmp_path)
    refused = check_config({**files, option: tmp_path / "FILE"})
    assert refused.returncode == 1 and f"{tmp_path}/FILE is {form}" in refused.stderr
    advice = refused.stderr.partition("convert it with ")[2]
    # Without a terminal, openssl would ask for the empty password.
    advice = advice.replace("pkcs12", "pkcs12 -passin pass:")
    subprocess.run(advice, shell=True, check=True, cwd=tmp_path)
    assert check_config({**files, option: tmp_path / "NEW"}).returncode == 0


def with_expired_ca(ca):
    ended = Authority(ca.directory, "ended", ends_in=-60)
    return [*ended.node().options(), "--tls-ca", ended.cert]


def without_key(ca):
    return ["--tls-cert", ca.node().cert]


@pytest.mark.parametrize(
    "make, words",
    [
        (
            lambda ca: ["--tls-cert", "/nowhere.crt"],
            "cannot read the certificate file /nowhere.crt",
        ),
        (without_key, "has no private key"),
        (lambda ca: ca.node(ends_in=-60).options(), "expired at"),
        (with_expired_ca, "CA certificate CN=ended expired at"),
        (lambda ca: ca.node(passphrase=b"secret").options(), "is encrypted"),
        (
            lambda ca: [
                *ca.node().options(),
                "--tls-ca",
                ca.cert,
                "--tls-crl",
                Authority(ca.directory, "other").crl,
            ],
            "is signed by no CA of the CA file",
        ),
        (lambda ca: [], "tls needs tls-cert"),
    ],
    ids=["missing", "no-key", "expired", "expired-ca", "encrypted", "crl-of-another", "no-option"],
)
def test_bad_files_stop_the_start_and_the_check(tmp_path, make, words):
    command = [
        KVD,
        f"--data-dir={tmp_path}/data",
        "--client-listen=127.0.0.1:0",
        "--peer-listen=127.0.0.1:0",
        "--http-listen=",
        "--redis-listen=",
        "--tls=require",
        *make(Authority(tmp_path)),
    ]
    for more in [], ["--check-config"]:
        result = subprocess.run(
            command + more, capture_output=True, text=True, stdin=subprocess.DEVNULL, timeout=60
        )
        assert result.returncode == 1 and words in result.stderr, result.stderr
    assert not (tmp_path / "data").exists()


# ---- floods


def test_handshakes_have_the_priority_of_requests(strict):
    """With a lower one, the other processes of a busy host would keep clients from connecting."""
    Frames(strict.node, strict.context).ask()
    tasks = pathlib.Path(f"/proc/{strict.node.process.pid}/task").iterdir()
    crypto = [int(each.name) for each in tasks if (each / "comm").read_text() == "crypto\n"]
    assert {os.getpriority(os.PRIO_PROCESS, each) for each in crypto} == {os.nice(0)}


def test_a_client_that_gives_up_cancels_its_handshake(either):
    """A node that worked for such clients would never catch up with their retries."""
    hello = client_hello(either.context)
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(dial(either.node.ports["client"])) for _ in range(50)]
        either.node.signal(signal.SIGSTOP)
        for connection in connections:
            connection.sendall(hello)
            connection.shutdown(socket.SHUT_WR)
        either.node.signal(signal.SIGCONT)
        # A job may be done before the node reads the end of its connection.
        assert b"" in [connection.recv(1) for connection in connections]
    Frames(either.node, either.context).ask().close()


@pytest.mark.parametrize(
    "ports, n, sizes, max_connections",
    [
        (["client", "redis"], 2000, [0, 100] * 12 + [None], 4096),
        (["http"], 800, [0, 100] * 12 + [None], 4096),
        (["client"], 60, [None], 64),
    ],
    ids=["clients", "http", "all-midway"],
)
def test_tls_silent(tmp_path, ports, n, sizes, max_connections):
    """Connections send so many bytes of a ClientHello, and then nothing. Newer ones take their
    places. fault/test_clock_tls.py tests the time limit."""
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    if most < 8192:
        pytest.skip("too few open files are allowed")
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with rig_of(tmp_path, "--tls=require", f"--max-connections={max_connections}") as rig:
        hello = client_hello(rig.context)
        silent = []
        for i in range(n):
            silent.append(
                socket.create_connection(
                    ("127.0.0.1", rig.node.ports[ports[i % len(ports)]]), timeout=30
                )
            )
            silent[-1].sendall(hello[: sizes[i % len(sizes)]])
        for kind in KINDS:
            kind(rig.node, rig.context).ask().close()
        assert metrics(rig.node, rig.context)["kvd_tls_handshakes"] <= min(
            1024, max_connections // 2
        )
        # The clients above may overtake silent ones that wait at another thread's listener.
        wait_until(
            lambda: "too many connections have not begun or finished a handshake"
            in rig.node.log.read_text(),
            "a silent connection is dropped",
        )
        for connection in silent:
            connection.close()
        wait_until(
            lambda: metrics(rig.node, rig.context)["kvd_connection_buffer_bytes"] == 0,
            "all memory is back",
        )
