"""TLS while the node's clocks jump: certificates expire, and silent connections run out of time."""

import concurrent.futures
import os
import ssl
import threading

import pytest
from certs import DAY, client_context
from kvcluster import kv, wait_until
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
from wrong_clocks import WrongCluster

EXPIRED = "SSLV3_ALERT_CERTIFICATE_EXPIRED"


@pytest.fixture(scope="module")
def shared(tmp_path_factory, ca):
    with serving(
        WrongCluster(tmp_path_factory.mktemp("node"), nodes=1),
        "--tls=allow",
        *ca.node().options(),
        "--tls-ca",
        ca.cert,
        "--tls-crl",
        ca.crl
    ) as node:
        yield node


@pytest.fixture
def node(shared):
    yield shared
    shared.set_clock()


def test_silent_handshakes_end_and_silent_pools_stay(node, ca):
    context = client_context(ca)
    hello = client_hello(context)
    pools = [Redis(node), Redis(node, context), Frames(node), Frames(node, context)]
    silent = []
    for kind in KINDS:
        for said in [hello[:100], hello] + [b""] * (kind is Http):
            silent.append(dial(node.ports[kind.port]))
            silent[-1].sendall(said)
    Redis(node, context).ask()
    Frames(node, context).ask()
    node.set_clock(ahead_s=6)
    for connection in silent:
        read_to_end(connection)
    for pool in pools:
        pool.ask()


@pytest.mark.parametrize("option", ["--tls=require", "--root-password-file={}"])
def test_a_silent_stranger_is_closed(tmp_path, ca, option):
    password = tmp_path / "password"
    password.write_text("secret\n")
    options = ["--tls=allow", *ca.node().options(), option.format(password)]
    with serving(WrongCluster(tmp_path, nodes=1), *options) as node:
        silent = dial(node.ports["client"])
        # This one is accepted later.
        with pytest.raises(Refused):
            Frames(node).ask()
        node.set_clock(ahead_s=6)
        read_to_end(silent)


def test_half_a_record_is_not_waited_for(node, ca):
    client = Redis(node, client_context(ca)).ask()
    before = metrics(node, None)["kvd_received_bytes_total"]
    os.write(client.socket.fileno(), b"\x17\x03\x03\x01\x00half")
    wait_until(
        lambda: metrics(node, None)["kvd_received_bytes_total"] > before, "the bytes are read"
    )
    node.set_clock(ahead_s=31)
    assert "half a command" in client.last_word()


def test_short_lived_certificates_under_load(node, ca):
    """Two writers begin with certificates of ten minutes. One has renewed its own, and goes on."""
    renewed = ca.user("renewing", ends_in=DAY, file="renewed")
    stop = threading.Event()
    counts = {}

    def write(name, leaves):
        """Returns the reasons why its connections ended."""
        reasons = []
        for leaf in leaves:
            client = Frames(node, client_context(ca, leaf)).ask()
            try:
                while not stop.is_set():
                    client.send_request(put=kv.Put(key=name, value=b"v"))
                    assert client.answer().code == kv.OK
                    counts[name, len(reasons)] = counts.get((name, len(reasons)), 0) + 1
            except Refused as refusal:
                reasons.append(str(refusal))
        return reasons

    with concurrent.futures.ThreadPoolExecutor() as pool:
        try:
            renewing = pool.submit(write, b"renewing", [ca.user("renewing", ends_in=600), renewed])
            lazy = pool.submit(write, b"lazy", [ca.user("lazy", ends_in=600)])
            wait_until(lambda: len(counts) == 2, "both write")
            ca.node()
            assert "reloaded" in reload(node)
            node.set_clock(wall_s=601)
            wait_until(lambda: lazy.done() and (b"renewing", 1) in counts, "one writer goes on")
        finally:
            stop.set()
    for (reason,) in lazy.result(), renewing.result():
        assert reason.startswith("UNAUTHENTICATED: the client's certificate expired at 20")


@pytest.mark.parametrize(
    "version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3], ids=["1.2", "1.3"]
)
def test_a_ticket_does_not_outlive_its_certificate(node, ca, version):
    context = client_context(ca, ca.user("brief", ends_in=600), version)
    client = Frames(node, context).ask()
    assert Frames(node, context, client.socket.session).ask().socket.session_reused
    node.set_clock(wall_s=601)
    assert alert_for(Frames, node, context, client.socket.session) == EXPIRED


def test_a_wall_clock_that_jumps_a_year(node, ca):
    context = client_context(ca, ca.user("alice"))
    anonymous = Frames(node, client_context(ca)).ask()
    alice = Redis(node, context).ask()
    node.set_clock(wall_s=365 * DAY)
    assert "certificate expired at" in alice.last_word()
    assert alert_for(Frames, node, context) == EXPIRED
    assert anonymous.put(b"k", b"v").code == kv.OK
    assert metrics(node, None)['kvd_tls_expiry_seconds{for="clients"}'] < -270 * DAY
    assert "renew it, or correct the clock" in reload(node)

    node.set_clock(wall_s=-365 * DAY)
    assert alert_for(Frames, node, context) == "SSLV3_ALERT_BAD_CERTIFICATE"
    node.set_clock()
    Frames(node, context).ask()
    assert "reloaded" in reload(node)
