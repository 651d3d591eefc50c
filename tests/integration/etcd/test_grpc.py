"""HTTP/2 and gRPC on the client port: bad input, floods, unread streams, and the user of a call."""

import contextlib
import os
import re
import struct
import subprocess
import types

import ended
import http2 as h2
import pytest
from certs import Authority, client_context
from etcdapi import pb
from http2 import Http2, data, frame, framed, head_block, number_frame, request
from kvcluster import HOST, MIB, PATIENCE_S, Cluster, kv, wait_until
from users import ROOT_PASSWORD, add_user, cluster_with_users, memory_of, ok

OK = 0, ""
PUT_HEAD = head_block("Put")
pytestmark = pytest.mark.cluster(nodes=1, options=["--net-threads=1"])


@pytest.fixture
def other(node):
    """Another client, which is still served after the test. The node then holds little again."""
    with node.connect(Http2) as client:
        yield client
        assert client.call("Put", key=b"other") == OK
    wait_until(lambda: buffered_bytes(node) < MIB, "the buffers are freed")


def metric(node, name):
    return float(re.search(rf"^{name} (\S+)", node.http("/metrics")[1], re.M)[1])


def buffered_bytes(node):
    return metric(node, "kvd_connection_buffer_bytes")


def watch(client, key, **fields):
    return client.begin("Watch", request("Watch", create_request={"key": key, **fields}), flags=0)


def events_of(received):
    return [event for response in received.messages(pb.WatchResponse) for event in response.events]


def send_flood(client, frames):
    """The node may close the connection before it has read all."""
    with contextlib.suppress(ConnectionError):
        client.send(frames)


# ---------------------------------------------------------------- the connection


@pytest.mark.parametrize(
    "frames, code, text",
    [
        (frame(h2.DATA, 0, 0, b"x"), h2.PROTOCOL_ERROR, "stream_id == 0"),
        (frame(h2.HEADERS, h2.END_HEADERS, 2, PUT_HEAD), h2.PROTOCOL_ERROR, "invalid stream_id"),
        (frame(h2.HEADERS, h2.END_HEADERS, 1, b"\xff\xff\x7f"), h2.COMPRESSION_ERROR, ""),
        (
            frame(h2.HEADERS, 0, 1, PUT_HEAD) + frame(h2.PING, payload=bytes(8)),
            h2.PROTOCOL_ERROR,
            "",
        ),
        (frame(h2.PING, payload=bytes(7)), h2.FRAME_SIZE_ERROR, ""),
        (number_frame(h2.WINDOW_UPDATE, 0, 1), h2.FLOW_CONTROL_ERROR, ""),
        (
            struct.pack(">IBI", 0xFFFFFF00, 0, 1),
            h2.FRAME_SIZE_ERROR,
            "has 16777215 bytes, the limit is 16384",
        ),
        (
            frame(h2.HEADERS, 0, 1, PUT_HEAD) + frame(h2.CONTINUATION, 0, 1) * 100,
            h2.ENHANCE_YOUR_CALM,
            "CONTINUATION",
        ),
    ],
    ids=[
        "data on 0",
        "even id",
        "hpack",
        "within a head",
        "ping",
        "window",
        "large frame",
        "continuations",
    ],
)
def test_broken_http2_ends_the_connection_with_a_reason(node, other, frames, code, text):
    with node.connect(Http2) as client:
        client.send(frames)
        found_code, found_text = client.last_word()
    assert found_code == code and text in found_text


def test_a_wrong_preface_ends_the_connection(node, other):
    with node.connect(Http2, greets=False) as client:
        client.send(b"PRI * HTTP/2.0\r\n\r\nXX\r\n\r\n")
        assert client.last_word() == (
            h2.PROTOCOL_ERROR,
            "HTTP/2: Received bad client magic byte string",
        )


def test_the_goaway_of_grpc_go_is_no_error(node, other):
    with node.connect(Http2) as client:
        stream = client.begin("Put", request("Put", key=b"last"))
        client.send(frame(h2.GOAWAY, payload=struct.pack(">II", stream, 0)))
        assert client.status(stream) == OK
        assert client.last_word() is None


@pytest.mark.parametrize(
    "one", [frame(h2.PING, payload=bytes(8)), frame(h2.SETTINGS)], ids=["ping", "settings"]
)
def test_a_flood_of_frames_that_need_answers_is_ended(node, other, one):
    with node.connect(Http2) as client:
        send_flood(client, one * 20000)
        assert other.call("Range", key=b"a") == OK
        code, text = client.last_word()
    assert code == h2.ENHANCE_YOUR_CALM and "Flooding" in text


def test_a_client_may_cancel_many_calls(node, other):
    head, body = head_block("Watch"), request("Watch", create_request={"key": b"cancelled"})
    with node.connect(Http2) as client:
        streams = [client.next_id() for _ in range(5000)]
        client.send(
            b"".join(
                frame(h2.HEADERS, h2.END_HEADERS, stream, head)
                + data(stream, body)
                + number_frame(h2.RST_STREAM, stream, h2.CANCEL)
                for stream in streams
            )
        )
        assert client.call("Put", key=b"cancelled") == OK
        wait_until(lambda: metric(node, "kvd_watches") == 0, "the watches have ended")


def test_an_endless_flood_of_resets_is_ended(node, other):
    with node.connect(Http2) as client:
        stream = client.begin("Watch")
        send_flood(client, number_frame(h2.RST_STREAM, stream, h2.CANCEL) * 1000000)
        assert client.last_word()[0] != 0


def test_too_many_streams_end_the_connection(node, other):
    with node.connect(Http2) as client:
        client.begin_many(16384, "Watch")
        client.sync()
        assert other.call("Range", key=b"a") == OK
        assert MIB < buffered_bytes(node) < 32 * MIB
        client.begin("Watch")
        assert client.last_word() == (
            h2.PROTOCOL_ERROR,
            "request HEADERS: max concurrent streams exceeded",
        )


# ---------------------------------------------------------------- one call


@pytest.mark.parametrize(
    "method, fields, body, code, text",
    [
        ("/etcdserverpb.KV/Püt%", {}, b"", 12, "unknown method Püt% for service etcdserverpb.KV"),
        ("/no.Such/Put", {}, b"", 12, "unknown service no.Such"),
        ("Put", {"grpc-encoding": "gzip"}, framed(b"x", 1), 12, "Decompressor is not installed"),
        ("Put", {}, framed(b"x", 1), 13, "compressed flag set"),
        (
            "Put",
            {},
            struct.pack(">BI", 0, 2**32 - 1),
            8,
            "larger than max (4294967295 vs. 16777216)",
        ),
        ("Put", {}, framed(b"\x0a\x05ab"), 13, "error unmarshalling request"),
        ("Put", {}, request("Put", key=b"half")[:-1], 13, "ends within a message"),
        ("Put", {}, b"\0\0", 13, "ends within a message"),
        ("Put", {}, b"", 13, "got none"),
        ("Range", {}, request("Range", key=b"a") * 2, 13, "got two"),
        ("Put", {"grpc-timeout": "1x"}, b"", 13, "malformed grpc-timeout"),
        ("Put", {"grpc-timeout": "123456789S"}, b"", 13, "malformed grpc-timeout"),
        ("Put", {"grpc-timeout": "0n"}, b"", 4, "context deadline exceeded"),
        ("Put", {"grpc-timeout": "99999999H"}, request("Put", key=b"a"), 0, ""),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_a_bad_call_ends_alone(other, method, fields, body, code, text):
    found_code, found_text = other.status(other.begin(method, body, fields))
    assert found_code == code and text in found_text


@pytest.mark.parametrize(
    "fields, status",
    [
        ({":method": "GET"}, "405"),
        ({":path": None}, "400"),
        ({f"a{number}": "" for number in range(1000)}, "431"),
    ],
    ids=["method", "path", "size"],
)
def test_a_bad_head_gets_a_status_of_http(other, fields, status):
    assert other.end_of(other.begin("Put", b"", fields)).fields[":status"] == status


def test_messages_may_be_cut_anywhere(other):
    body = (
        request("LeaseKeepAlive")
        + request("LeaseKeepAlive", ID=7)
        + request("LeaseKeepAlive", ID=300)
    )
    for size in range(1, 9):
        stream = other.begin("LeaseKeepAlive")
        other.send(
            b"".join(data(stream, body[at : at + size]) for at in range(0, len(body), size))
            + data(stream, b"", h2.END_STREAM)
        )
    for stream in range(1, other.last_id + 1, 2):
        assert other.status(stream) == OK
        assert [each.ID for each in other.streams[stream].messages(pb.LeaseKeepAliveResponse)] == [
            0,
            7,
            300,
        ]


def test_a_stream_ends_at_its_deadline(other):
    assert other.status(other.begin("Watch", fields={"grpc-timeout": "1m"})) == (
        4,
        "context deadline exceeded",
    )


def test_more_calls_than_commands_in_progress_are_all_answered(other):
    streams = other.begin_many(5000, "Put", request("Put", key=b"many"))
    assert {other.status(stream) for stream in streams} == {OK}


def test_half_messages_of_a_connection_are_bounded(node, other):
    half = struct.pack(">BI", 0, 2 * MIB) + bytes(MIB - 5)
    with node.connect(Http2) as client:
        for _ in range(64):
            client.begin("Put", half, flags=0)
            client.sync()
        assert not any(received.is_ended for received in client.streams.values())
        code, text = client.status(client.begin("Put", half, flags=0))
        assert code == 8 and "incomplete messages" in text
        assert client.call("Put", key=b"whole") == OK


# ---------------------------------------------------------------- streams that are not read


def test_an_unread_watch_holds_little_stops_no_other_and_loses_nothing(node, other):
    with node.connect(Http2, window=100) as client:
        unread, read = watch(client, b"unread"), watch(client, b"unread")
        client.send(number_frame(h2.WINDOW_UPDATE, read, 2**30))
        client.read_until(lambda: client.streams[unread].body and client.streams[read].body)
        for number in range(1, 81):
            assert other.call("Put", key=b"unread", value=bytes(100000)) == OK
            client.read_until(lambda: len(client.streams[read].body) > number * 100000)
        assert buffered_bytes(node) < 2 * MIB
        client.send(number_frame(h2.WINDOW_UPDATE, unread, 2**30))
        client.read_until(lambda: len(client.streams[unread].body) > 80 * 100000)
        client.sync()
        assert [event.kv.version for event in events_of(client.streams[unread])] == list(
            range(1, 81)
        )


def test_many_unread_watches_share_one_bound(node, other):
    with node.connect(Http2, window=100) as client:
        streams = client.begin_many(
            1000, "Watch", request("Watch", create_request={"key": b"shared"}), flags=0
        )
        client.read_until(lambda: all(client.streams[stream].body for stream in reversed(streams)))
        for _ in range(40):
            assert other.call("Put", key=b"shared", value=bytes(8000)) == OK
        wait_until(lambda: buffered_bytes(node) > 8 * MIB, "events wait")
        assert buffered_bytes(node) < 64 * MIB
        client.sync()
        assert not any(received.is_ended for received in client.streams.values())


def test_reads_wait_for_a_client_that_takes_no_responses(node, other):
    assert other.call("Put", key=b"large", value=bytes(MIB - 100)) == OK
    with node.connect(Http2, window=0) as client:
        streams = client.begin_many(
            70, "Range", request("Range", key=b"large"), {"grpc-timeout": "60S"}
        )
        wait_until(lambda: buffered_bytes(node) >= 30 * MIB, "responses wait")
        assert other.call("Range", key=b"large") == OK
        assert buffered_bytes(node) < 56 * MIB
        client.send(frame(h2.SETTINGS, payload=struct.pack(">HI", 4, 2 * MIB)))
        for stream in streams:
            assert client.status(stream) == OK
            del client.streams[stream]


def test_a_stream_that_asks_and_never_reads_is_ended(node, other):
    # Each of these watches is refused at once, with a response.
    refused = request("Watch", create_request={"key": b"b", "range_end": b"a"}) * 40000
    with node.connect(Http2, window=0) as client:
        stream = client.begin("Watch")
        for _ in range(8):
            client.send(data(stream, refused))
            client.sync()
        assert buffered_bytes(node) < 2 * MIB
        client.send(number_frame(h2.WINDOW_UPDATE, stream, 2**30))
        code, text = client.status(stream)
    assert code == 8 and "does not read" in text


# ---------------------------------------------------------------- the end of the node


def test_a_node_that_stops_ends_its_streams_with_unavailable(node):
    with node.connect(Http2) as client:
        stream = watch(client, b"a")
        client.read_until(lambda: client.streams[stream].body)
        assert node.terminate() == 0
        assert client.status(stream) == (14, "etcdserver: server stopped")
        assert client.last_word() == (0, "this server is shutting down: use another")
    node.start()
    node.cluster.wait_serving()


def test_the_first_calls_of_a_new_cluster_wait_for_its_version_and_settings(tmp_path):
    patient = {"grpc-timeout": f"{PATIENCE_S:.0f}S"}
    calls = {
        "Range": {"key": b"a", "limit": 1},
        "Put": {"key": b"a", "value": bytes(MIB + 1)},
        "LeaseGrant": {"TTL": 10**8},
    }
    with contextlib.ExitStack() as stack:
        cluster = Cluster(tmp_path, 2)
        stack.push(cluster)
        cluster.nodes[1].start()
        client = stack.enter_context(cluster.nodes[1].connect(Http2))
        create = request("Watch", create_request={"key": b"w"})
        watched = client.begin("Watch", create, patient, flags=0)
        streams = [client.begin(name, request(name, **calls[name]), patient) for name in calls]
        client.sync()
        cluster.nodes[2].start()
        assert [client.status(stream) for stream in streams] == [OK] * len(calls)
        client.read_until(lambda: client.streams[watched].body or client.streams[watched].is_ended)
        (response,) = client.streams[watched].messages(pb.WatchResponse)
        assert response.created and not response.canceled


# ---------------------------------------------------------------- users and TLS

DENIED = 7, "etcdserver: permission denied"
NO_USER = 3, "etcdserver: user name is empty"
BAD_TOKEN = 16, "etcdserver: invalid auth token"


@pytest.fixture(scope="module")
def secure(tmp_path_factory):
    directory = tmp_path_factory.mktemp("grpc-users")
    ca = Authority(directory / "certs")
    with cluster_with_users(
        directory, 1, ["--tls=allow", *ca.node().options(), "--tls-ca", ca.cert]
    ) as cluster:
        node = cluster.leader()
        yield types.SimpleNamespace(node=node, ca=ca, root=node.user("root", ROOT_PASSWORD))


def new_token(secure, name, **fields):
    add_user(secure.root, name, password=b"password of " + name.encode(), **fields)
    with contextlib.closing(secure.node.user(name, b"password of " + name.encode())) as client:
        return {"token": ok(client.hello).login.token.decode()}


def test_each_call_of_a_connection_has_its_own_user(secure):
    ann, bob = new_token(secure, "ann"), new_token(secure, "bob")
    forged = {"token": bob["token"][:32] + ann["token"][32:]}
    bearer = {"authorization": "Bearer " + bob["token"]}
    cases = [
        (ann, b"ann/a", OK),
        ({}, b"ann/a", NO_USER),
        (bob, b"ann/a", DENIED),
        (bob, b"bob/a", OK),
        (ann, b"bob/a", DENIED),
        (forged, b"ann/a", BAD_TOKEN),
        ({"token": "x" * 500}, b"ann/a", BAD_TOKEN),
        (bearer, b"bob/a", OK),
        ({}, b"bob/a", NO_USER),
    ] * 2
    with secure.node.connect(Http2) as client:
        # All calls are open before the first one has its request.
        streams = [client.begin("Put", fields=fields) for fields, _, _ in cases]
        for stream, (_, key, _) in zip(streams, cases):
            client.send(data(stream, request("Put", key=key), h2.END_STREAM))
        assert [client.status(stream) for stream in streams] == [status for _, _, status in cases]
        ok(secure.root.call(user_set=kv.UserSet(name="ann", password=b"another password")))
        assert client.call("Range", ann, key=b"ann/a") == BAD_TOKEN
        assert client.call("Range", bob, key=b"bob/a") == OK


def test_calls_wait_for_the_rate_of_their_user(secure):
    slow = new_token(secure, "slow", requests_per_s=100)
    with secure.node.connect(Http2) as client:
        streams = client.begin_many(130, "Put", request("Put", key=b"slow/a"), slow)
        assert {client.status(stream) for stream in streams} == {OK}
    page = secure.node.http("/metrics", "Bearer " + slow["token"])[1]
    assert re.search(r'^kvd_rate_limited_total\{user="slow"\} [1-9]', page, re.M)


def test_a_stranger_makes_the_node_hold_little(secure):
    head = head_block("Authenticate")
    with secure.node.connect(Http2) as client:
        code, text = client.status(client.begin("Authenticate", struct.pack(">BI", 0, MIB)))
        assert code == 8 and "vs. 65536" in text
        send_flood(
            client,
            b"".join(
                frame(h2.HEADERS, h2.END_HEADERS, client.next_id(), head) for _ in range(3000)
            ),
        )
        assert client.last_word() == (
            h2.ENHANCE_YOUR_CALM,
            "the connection has too many open requests without a login",
        )


def test_a_page_does_not_take_the_login_of_its_connection(secure):
    token = new_token(secure, "proxy")
    page = {":method": "GET", "content-type": None}
    with secure.node.connect(Http2) as client:
        # These calls hold more than a connection without a login may.
        streams = client.begin_many(2000, "Put", fields=token)
        assert client.end_of(client.begin("/metrics", b"", page)).fields[":status"] == "401"
        client.send(data(streams[0], request("Put", key=b"proxy/a"), h2.END_STREAM))
        assert client.status(streams[0]) == OK


def test_a_password_gives_a_token_and_is_not_kept(secure):
    password = os.urandom(16).hex()
    add_user(secure.root, "eve", password=password.encode())
    with secure.node.connect(Http2) as client:
        stream = client.begin(
            "Authenticate", request("Authenticate", name="eve", password=password)
        )
        assert client.status(stream) == OK
        (response,) = client.streams[stream].messages(pb.AuthenticateResponse)
        assert client.call("Put", key=b"eve/a") == NO_USER
        assert client.call("Put", {"token": response.token}, key=b"eve/a") == OK
        if not ended.SANITIZE:  # a sanitizer maps terabytes
            assert not any(password.encode() in part for part in memory_of(secure.node.process))


def test_etcdctl_logs_in_by_its_certificate(secure):
    add_user(secure.root, "cid", by_certificate=True)
    leaf = secure.ca.user("cid")

    def put(key):
        return subprocess.run(
            [
                "etcdctl",
                f"--endpoints=https://{HOST}:{secure.node.ports['client']}",
                f"--cacert={secure.ca.cert}",
                f"--cert={leaf.cert}",
                f"--key={leaf.key}",
                f"--dial-timeout={PATIENCE_S}s",
                f"--command-timeout={PATIENCE_S}s",
                "put",
                key,
                "1",
            ],
            capture_output=True,
            text=True,
        )

    assert put("cid/a").stdout == "OK\n"
    assert DENIED[1] in put("ann/a").stderr
    context = client_context(secure.ca, leaf)
    context.set_alpn_protocols(["h2"])
    with secure.node.connect(Http2, context=context) as client:
        assert client.socket.selected_alpn_protocol() == "h2"
        assert client.call("Put", new_token(secure, "dan"), key=b"cid/a") == DENIED
        assert client.call("Put", key=b"cid/a") == OK
        assert client.call("Put", {"token": "wrong"}, key=b"cid/a") == BAD_TOKEN
