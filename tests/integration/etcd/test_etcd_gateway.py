"""The JSON gateway and the pages of the client port: beside etcd, with bad input, with users."""

import json
import queue
import subprocess

import etcd3gw
import pytest
from certs import Authority
from etcdapi import etcd_server
from gatewayapi import Gateway, b64, request
from kvcluster import HOST, KEPT_BYTES, MIB, PATIENCE_S, Cluster, basic, wait_until
from users import ROOT_PASSWORD, add_user, cluster_with_users, memory_of

A, B, C, Z = map(b64, "abcz")
VERSIONS = ["--http1.1", "--http2-prior-knowledge"]


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    """At its end, the node ends a watch with the code after which clients go to another."""
    with Cluster(tmp_path_factory.mktemp("gateway"), nodes=1) as cluster:
        node = cluster.nodes[1]
        yield node
        with node.connect(Gateway) as idle, node.connect(Gateway) as watcher:
            assert idle.get("/readyz").code == 200 and watcher.watch("end")["created"]
            node.process.terminate()
            assert watcher.chunk()["error"]["grpc_code"] == 14 and watcher.raw_chunk() == b""
            assert watcher.is_closed() and idle.is_closed()
        assert node.process.wait(PATIENCE_S) == 0


@pytest.fixture
def gateway(node):
    with node.connect(Gateway) as connection:
        yield connection


def curl(url, *options, body=None):
    """Returns the status code, the version of HTTP, and the body."""
    command = ["curl", "-qsS", "--noproxy", "*", "-w", "\n%{http_code} %{http_version}", url]
    command += ["--max-time", str(PATIENCE_S), *options]
    output = subprocess.run(command, input=body, stdout=subprocess.PIPE, check=True, text=True)
    text, last = output.stdout.rsplit("\n", 1)
    return int(last.split()[0]), last.split()[1], text


def url_of(node, path, scheme="http"):
    return f"{scheme}://{HOST}:{node.ports['client']}{path}"


# ---- beside etcd

SCRIPT = [
    ("/v3/kv/range", {"key": A}),
    ("/v3/kv/put", {"key": A, "value": B}),
    ("/v3beta/kv/put", {"key": A, "value": b64(b"\xfb\xff"), "prevKv": True, "other": [{}]}),
    ("/v3/kv/put", {"key": B, "value": None, "prev_kv": True}),
    ("/v3/kv/range", {"key": A, "range_end": Z, "sort_order": "DESCEND", "limit": "1"}),
    ("/v3/kv/range", {"key": A, "rangeEnd": Z, "sortOrder": 1, "sortTarget": 3, "keysOnly": True}),
    ("/v3/kv/range", {"key": A, "revision": 2}),
    ("/v3/kv/range", {"key": A, "revision": 99}),
    ("/v3/kv/range", b""),
    ("/v3/kv/txn", {"compare": [{"key": C, "target": "CREATE", "create_revision": 0}],
                    "success": [{"request_put": {"key": C}}, {"requestRange": {"key": C}}]}),
    ("/v3/kv/txn", {"compare": [{"key": C, "target": "VALUE", "result": "GREATER", "value": Z}],
                    "failure": [{"request_txn": {"success": [{"request_range": {"key": B}}]}}]}),
    ("/v3/kv/txn", {"success": [{"request_put": {"key": C}}] * 2}),
    ("/v3/kv/deleterange", {"key": B, "range_end": Z, "prev_kv": True}),
    ("/v3/lease/grant", {"TTL": 600, "ID": "9223372036854775807"}),
    ("/v3/lease/grant", {"TTL": 600, "ID": 9223372036854775807}),
    ("/v3/kv/put", {"key": B, "lease": 7}),
    ("/v3/lease/keepalive", b'{"ID": 9223372036854775807}\n{"ID": 7}'),
    ("/v3/lease/leases", {}),
    ("/v3/kv/lease/timetolive", {"ID": 7}),
    ("/v3/lock/lock", {"name": Z, "lease": 9223372036854775807}),
    ("/v3/lock/unlock", {"key": b64("z/7fffffffffffffff")}),
    ("/v3/election/campaign", {"name": Z, "lease": 9223372036854775807, "value": A}),
    ("/v3/election/leader", {"name": Z}),
    ("/v3/kv/lease/revoke", {"ID": 9223372036854775807}),
    ("/v3/election/leader", {"name": Z}),
    ("/v3/lease/revoke", {"ID": 7}),
    ("/v3/kv/compaction", {"revision": 3}),
    ("/v3/kv/range", {"key": A, "revision": 2}),
    ("/v3/auth/authenticate", {"name": "a", "password": "b"}),
]  # fmt: skip
MALFORMED = [b"{", b"[]", b'{"key":"!"}', b'{"limit":1.5}', b'{"sort_order":"descend"}']


def comparable(value):
    """Keeps the order of the fields, and leaves out what names the cluster."""
    if isinstance(value, dict) and "code" in value:
        # Debian's etcd 3.5 does not repeat the message as "error".
        return value["code"], value["message"], value.get("error", value["message"])
    if isinstance(value, dict):
        own = {"cluster_id", "member_id", "raft_term"}
        return [(name, name in own or comparable(item)) for name, item in value.items()]
    return [comparable(item) for item in value] if isinstance(value, list) else value


def run_script(port):
    with Gateway(port) as gateway:
        for path, body in SCRIPT:
            answer = gateway.ask(path, body)
            code = 400 if answer.code == 412 else answer.code  # etcd 3.4 has 412, and 3.5 has 400
            yield path, body, code, answer.fields["content-type"], comparable(answer.body)
        for body in MALFORMED:
            answer = gateway.ask("/v3/kv/range", body)
            yield body, answer.code, answer.body["code"]
        yield gateway.ask("/v3/kv/nothing").code, gateway.ask("/version").code
        yield gateway.get("/health").body["health"], list(gateway.get("/version").body)[:2]
        yield gateway.metrics()["etcd_mvcc_put_total"]
        yield list(gateway.watch("a", start_revision=3, filters=["NODELETE"]))
        yield comparable(gateway.chunk())


def test_etcd_and_kvd_give_the_same_answers(tmp_path):
    with etcd_server(tmp_path) as port, Cluster(tmp_path, nodes=1) as cluster:
        for ours, theirs in zip(run_script(cluster.client_ports[1]), run_script(port), strict=True):
            assert ours == theirs


# ---- clients


@pytest.mark.parametrize("version", VERSIONS)
def test_curl_as_users_type_it(node, version):
    value = b64(version.ljust(900_000))  # curl waits for 100 Continue
    put = json.dumps({"key": b64("curl"), "value": value})
    assert curl(url_of(node, "/v3/kv/put"), version, "-L", "-d", "@-", body=put)[0] == 200
    _, spoken, text = curl(url_of(node, "/v3/kv/range"), version, "-d", '{"key": "Y3VybA=="}')
    assert json.loads(text)["kvs"][0]["value"] == value and f"--http{spoken}" in version
    text = curl(url_of(node, "/v3/lease/keepalive"), version, "-d", '{"ID":1}{"ID":2}')[2]
    assert [json.loads(line)["result"]["ID"] for line in text.splitlines()] == ["1", "2"]
    health = curl(url_of(node, "/health?serializable=true"), version)[2]
    assert health == '{"health":"true","reason":""}'
    assert "etcd_server_has_leader 1\n" in curl(url_of(node, "/metrics"), version)[2]
    code, _, head = curl(url_of(node, "/v3/watch"), version, "-I")
    assert code == 405 and "allow: post" in head.lower()


def test_etcd3gw(node):
    client = etcd3gw.client(host=HOST, port=node.ports["client"])
    client.session.trust_env = False
    assert client.status()["leader"] == client.members()[0]["ID"]
    lease = client.lease(600)
    assert client.create("gw/a", "1", lease) and not client.create("gw/a", "2")
    assert client.replace("gw/a", "1", "2") and client.put("gw/b", "3", lease)
    assert [value for value, _ in client.get_prefix("gw/", sort_order="descend")] == [b"3", b"2"]
    assert lease.refresh() == 600 and lease.keys() == [b"gw/b"]
    with client.lock("gw") as lock:
        assert lock.is_acquired() and not client.lock("gw").acquire()
    events = queue.Queue()
    watcher = etcd3gw.watch.Watcher(client, "gw/b", events.put)
    assert lease.revoke()
    assert events.get(timeout=PATIENCE_S)["type"] == "DELETE"
    watcher.stop()


# ---- HTTP/1.1


def test_pipelined_requests_run_in_order(gateway):
    gateway.send(
        b"".join(
            request("/v3/kv/put", {"key": b64("p"), "value": b64(str(i))})
            + b"\r\n"
            + request("/v3/kv/nothing", b"skipped")
            + request("/v3/lease/keepalive", b"")
            + request("/v3/kv/range", {"key": b64("p")})
            for i in range(20)
        )
    )
    for i in range(20):
        assert [gateway.answer().code for _ in range(3)] == [200, 404, 200]
        assert gateway.answer().body["kvs"][0]["value"] == b64(str(i))


def test_a_chunked_body_follows_100_continue(gateway):
    fields = {"content_length": None, "transfer_encoding": "chunked", "expect": "100-continue"}
    gateway.send(request("/v3/kv/put", **fields))
    assert gateway.head() == (100, {})
    for byte in b'4\r\n{"ke\r\nA;x\r\ny":"Yw=="}\r\n0\r\n\r\n':
        gateway.send(bytes([byte]))
    assert gateway.answer().code == 200
    assert gateway.call("kv/range", {"key": C})["count"] == "1"


def test_a_stream_of_http_1_0_has_no_chunks(gateway):
    gateway.send(request("/v3/lease/keepalive", {"ID": 1}).replace(b"HTTP/1.1", b"HTTP/1.0"))
    assert gateway.head()[1]["connection"] == "close"
    assert json.loads(gateway.file.read())["result"]["ID"] == "1"


def test_a_watch_gets_the_writes_of_kvd_and_ends_with_its_client(node, gateway):
    canceled = (
        'grpc_server_handled_total{grpc_code="Canceled",grpc_method="Watch",'
        'grpc_service="etcdserverpb.Watch",grpc_type="bidi_stream"}'
    )
    wait_until(lambda: gateway.metrics()["kvd_watches"] == 0, "earlier watches end")
    before = gateway.metrics().get(canceled, 0)
    with node.connect(Gateway) as watcher:
        assert watcher.watch("w")["created"]
        watcher.send(request("/version", method="GET"))
        node.client().put(b"w", b"a")
        assert watcher.chunk()["result"]["events"][0]["kv"]["value"] == A
    wait_until(lambda: gateway.metrics()["kvd_watches"] == 0, "the watch ends")
    assert gateway.metrics()[canceled] == before + 1


def test_a_waiter_that_has_gone_leaves_the_queue_of_a_lock(node, gateway):
    def count_waiters():
        keys = gateway.call("kv/range", {"key": b64("l/"), "range_end": b64("l0")})["kvs"]
        return len(keys) - 1

    lease = gateway.call("lease/grant", {"TTL": 600})["ID"]
    gateway.call("lock/lock", {"name": b64("l"), "lease": lease})
    with node.connect(Gateway) as waiter:
        waiter.send(request("/v3/lock/lock", {"name": b64("l")}) + request("/v3/kv/range"))
        wait_until(count_waiters, "the second client waits")
    wait_until(lambda: count_waiters() == 0, "its key is deleted")


# ---- bad input


@pytest.mark.parametrize("version", VERSIONS)
def test_a_web_page_cannot_write(node, gateway, version):
    put = ["-H", "Origin: null", "-d", json.dumps({"key": b64("origin")})]
    code, _, text = curl(url_of(node, "/v3/kv/put"), version, *put)
    assert code == 403 and "Origin" in json.loads(text)["message"]
    assert "kvs" not in gateway.call("kv/range", {"key": b64("origin")})


BAD_BODIES = {
    "two": ("kv/put", b'{"key":"YmFk"}{"key":"YmFk"}', "byte 14: expected the end"),
    "deep": ("kv/put", b'{"key":"YmFk","a":' + b"[" * MIB, "more than 32 levels"),
    "nested": ("kv/txn", b'{"success":[{"request_txn":' * 10000, "more than 32 levels"),
    "wide": ("kv/txn", b'{"success":[' + b"{}," * 100_000 + b"{}]}", "etcdserver: "),
    "values": ("watch", (b'{"a":[' + b"0," * 99 + b"0]}") * 3000, "more than 262144 values"),
    "value": ("kv/put", {"key": b64("bad"), "value": "AAAA" * MIB}, "request is too large"),
    "second": ("watch", b'{"create_request":{"key":"YmFk"}} {', "but the text ends"),
    "many": ("lease/keepalive", b"{}" * 16385, "at most 16384 objects"),
}


@pytest.mark.parametrize("name", BAD_BODIES)
def test_a_bad_body_gets_an_error_and_the_connection_goes_on(gateway, name):
    path, body, words = BAD_BODIES[name]
    answer = gateway.ask(f"/v3/{path}", body)
    assert (answer.code, answer.body["code"]) == (400, 3) and words in answer.body["message"]
    assert "kvs" not in gateway.call("kv/range", {"key": b64("bad")})


CHUNKED = {"content_length": None, "transfer_encoding": "chunked"}
BAD_REQUESTS = {
    "huge": (request("/v3/kv/put", content_length=1 << 40), 400, "too large"),
    "unwanted": (request("/nothing", content_length=5, expect="100-continue"), 404, "Not Found"),
    "two-ends": (request("/v3/kv/put", transfer_encoding="chunked"), 400, "is unclear"),
    "chunk": (request("/v3/kv/put", b"{}\r\n", **CHUNKED), 400, "SIZE CRLF"),
    "chunk-line": (request("/v3/kv/put", b"0" * 2000, **CHUNKED), 400, "SIZE CRLF"),
    "trailers": (request("/v3/kv/put", b"0\r\n" + b"a:b\r\n" * 12000, **CHUNKED), 400, "CRLF"),
    "no host": (request("/v3/kv/put", host=None), 400, "needs a Host"),
    "two hosts": (request("/v3/kv/put", Host="b"), 400, "two Host"),
    "bare CR": (request("/v3/kv/put", cookie="a\rb"), 400, "CR without LF"),
    "head": (request("/v3/kv/put", cookie="a" * 33000), 431, "more than 32768 bytes"),
}


@pytest.mark.parametrize("name", BAD_REQUESTS)
def test_bad_framing_gets_an_error_and_ends_the_connection(gateway, name):
    data, code, words = BAD_REQUESTS[name]
    gateway.send(data)
    answer = gateway.answer()
    assert answer.code == code and words in str(answer.body)
    assert answer.fields["connection"] == "close" and gateway.is_closed()


def test_half_a_body_is_not_run(node, gateway):
    with node.connect(Gateway) as half:
        half.send(request("/v3/kv/put", {"key": b64("half")}, content_length=MIB))
        half.socket.shutdown(1)
        assert half.is_closed()
    assert "kvs" not in gateway.call("kv/range", {"key": b64("half")})


def test_a_watch_that_is_not_read_holds_little_and_loses_nothing(node, gateway):
    client = node.client()
    with node.connect(Gateway) as watcher:
        assert watcher.watch("slow")["created"]
        revisions = [client.put(b"slow", bytes(MIB // 4)).revision for _ in range(80)]
        page = gateway.metrics()
        assert page["kvd_subscriptions_behind"] == 1
        assert page["kvd_connection_buffer_bytes"] < 8 * MIB
        while revisions:
            for event in watcher.chunk()["result"]["events"]:
                assert int(event["kv"]["mod_revision"]) == revisions.pop(0)


# ---- pages


def test_the_metrics_count_exactly_and_promtool_reads_them(node, gateway):
    names = ["etcd_mvcc_put_total", "etcd_mvcc_delete_total", "etcd_debugging_mvcc_keys_total"]
    before = gateway.metrics()
    for key in "m1", "m2", "m2", "m3":
        gateway.call("kv/put", {"key": b64(key)})
    gateway.call("kv/deleterange", {"key": b64("m1"), "range_end": b64("m3")})
    undone = [{"request_put": {"key": A}}, {"request_put": {"key": B, "lease": 7}}]
    assert gateway.ask("/v3/kv/txn", {"success": undone}).code == 404
    after = gateway.metrics()
    assert [after[name] - before[name] for name in names] == [4, 2, 1]
    version = gateway.get("/version").body["etcdserver"]
    assert after[f'etcd_server_version{{server_version="{version}"}}'] == 1
    assert after['etcd_cluster_version{cluster_version="3.5"}'] == 1
    assert after["etcd_server_leader_changes_seen_total"] == 1
    own = [line.rsplit(" ", 1)[0] for line in node.http("/metrics")[1].splitlines()]
    assert {name for name in own if name[0] != "#"} <= set(after)
    page = gateway.get("/metrics").body
    check = subprocess.run(
        ["promtool", "check", "metrics"], input=page, capture_output=True, text=True
    )
    # Some of etcd's gauges end with _total.
    assert [line for line in check.stderr.splitlines() if '"_total" suffix' not in line] == []


def test_the_pages_of_a_node_without_a_majority(tmp_path):
    node = Cluster(tmp_path, nodes=3).nodes[1]
    node.start()
    try:
        with node.connect(Gateway) as gateway:
            health = gateway.get("/health")
            assert (health.code, health.body["health"]) == (503, "false") and health.body["reason"]
            assert [gateway.get(path).code for path in ("/livez", "/readyz")] == [200, 503]
            assert gateway.metrics()["etcd_server_has_leader"] == 0
            answer = gateway.ask("/v3/kv/range", {"key": A}, grpc_metadata_hasleader="true")
            assert (answer.code, answer.body["message"]) == (503, "etcdserver: no leader")
    finally:
        assert node.terminate() == 0


# ---- users and TLS


@pytest.fixture(scope="module")
def guarded(tmp_path_factory):
    """Has users, a network thread, and TLS for clients that want it."""
    directory = tmp_path_factory.mktemp("guarded")
    ca = Authority(directory / "certs")
    options = [*ca.node().options(), "--tls=allow", "--net-threads=1"]
    with cluster_with_users(directory, 1, options) as cluster:
        node = cluster.nodes[1]
        add_user(node.admin(), "ann", password=b"the password of ann")
        with node.connect(Gateway) as gateway:
            login = {"name": "ann", "password": "the password of ann"}
            node.token = gateway.call("auth/authenticate", login)["token"]
        node.ca = ca
        yield node


def test_a_token_counts_for_one_request(guarded):
    put = {"key": b64("ann/a"), "value": "AAAA" * 100_000}
    with guarded.connect(Gateway) as gateway:
        gateway.call("kv/put", put, authorization=guarded.token)
        gateway.call("kv/put", put, authorization=f"Bearer {guarded.token}")
        assert gateway.ask("/v3/kv/put", {"key": A}, authorization=guarded.token).code == 403
        answer = gateway.ask("/v3/kv/range", {"key": put["key"]})
        assert (answer.code, answer.body["error"]) == (400, "etcdserver: user name is empty")
        answer = gateway.ask("/v3/kv/range", {"key": put["key"]}, authorization="a" * 96)
        assert (answer.code, answer.body["error"]) == (401, "etcdserver: invalid auth token")


def test_only_the_version_and_the_probes_need_no_login(guarded):
    with guarded.connect(Gateway) as gateway:
        for path in "/health", "/metrics":
            for login in guarded.token, f"Bearer {guarded.token}", basic("root", ROOT_PASSWORD):
                assert gateway.get(path, authorization=login).code == 200
                assert gateway.get(path).code == (200 if path == "/health" else 401)
        assert gateway.get("/health").body == {"health": "true", "reason": ""}
        assert gateway.get("/metrics", authorization="Basic !").code == 401
        assert gateway.get("/metrics", authorization=guarded.token).code == 200
        assert gateway.ask("/v3/kv/range", {"key": b64("ann/a")}).code == 400
        assert [gateway.get(path).code for path in ("/version", "/livez", "/readyz")] == [200] * 3


def test_the_reason_of_bad_health_needs_a_login(tmp_path):
    with cluster_with_users(tmp_path, 2) as cluster, cluster.nodes[1].connect(Gateway) as gateway:
        login = {"name": "root", "password": ROOT_PASSWORD.decode()}
        token = gateway.call("auth/authenticate", login)["token"]
        cluster.nodes[2].kill()
        wait_until(lambda: gateway.get("/health").code == 503, "the node lacks a majority")
        assert gateway.get("/health").body == {"health": "false", "reason": "not ready"}
        assert "leader" in gateway.get("/health", authorization=token).body["reason"]
        assert gateway.get("/health?serializable=true").code == 200


def test_a_stranger_cannot_make_the_node_hold_a_body(guarded):
    for path, sent_bytes in ("kv/put", 0), ("auth/authenticate", 100_000):
        with guarded.connect(Gateway) as gateway:
            gateway.send(request(f"/v3/{path}", b" " * sent_bytes, content_length=MIB))
            assert gateway.answer().code == 400 and gateway.is_closed()


def test_tls_and_logins_in_both_versions(guarded):
    trust = ["--cacert", str(guarded.ca.cert), "-H", f"Authorization: {guarded.token}"]
    url = url_of(guarded, "/v3/kv/range", "https")
    assert curl(url, *trust, "-d", json.dumps({"key": b64("ann/b")}))[0] == 200
    assert curl(url_of(guarded, "/metrics"), VERSIONS[1])[0] == 401
    assert curl(url_of(guarded, "/metrics"), VERSIONS[1], "-u", "ann:the password of ann")[0] == 200


@pytest.mark.skipif(KEPT_BYTES > 0, reason="a sanitizer maps terabytes")
def test_no_password_stays_in_memory(guarded):
    with guarded.connect(Gateway) as gateway:
        login = {"name": "root", "password": ROOT_PASSWORD.decode()}
        token = gateway.call("auth/authenticate", login)["token"]
        assert not any(ROOT_PASSWORD in part for part in memory_of(guarded.process))
        gateway.call("auth/user/add", {**login, "name": "bob"}, authorization=token)
        assert not any(ROOT_PASSWORD in part for part in memory_of(guarded.process))
