"""The console's endpoints and guards. test_packages_console.py has the page in a browser."""

import base64
import contextlib
import http.client
import json
import os
import subprocess
import types

import pytest
from kvcluster import HOST, KVCTL, PATIENCE_S, Cluster, basic, kv, wait_until
from namespaces import inside, reason_to_skip, run
from users import ROOT_PASSWORD, add_user, cluster_with_users, ok

FROM_PAGE = {"Kvd-Console": "1"}
ROOT = {"Authorization": basic("root", ROOT_PASSWORD)}
REQUESTS_MAX = 32
KEY_BYTES_MAX = 32776


def wire(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def send(node, path, headers=(), host=HOST, method="GET"):
    connection = http.client.HTTPConnection(host, node.ports["http"], timeout=PATIENCE_S)
    connection.request(method, path, headers=dict(headers))
    return connection


def receive(connection):
    with contextlib.closing(connection):
        answer = connection.getresponse()
        text = answer.read().decode()
    is_json = answer.headers["Content-Type"] == "application/json"
    return types.SimpleNamespace(
        code=answer.status, headers=answer.headers, text=text, json=is_json and json.loads(text)
    )


def get(node, path, headers=(), **options):
    return receive(send(node, path, headers, **options))


def begin(node, name, headers=(), **parameters):
    query = "&".join(f"{k}={wire(v) if isinstance(v, bytes) else v}" for k, v in parameters.items())
    return send(node, f"/console/api/{name}?{query}", {**FROM_PAGE, **dict(headers)})


def api(node, name, headers=(), **parameters):
    return receive(begin(node, name, headers, **parameters))


def keys_of(answer):
    return [pair["key"] for pair in answer.json["range"]["kvs"]]


def wait_for_watches(node, n):
    wait_until(lambda: node.ask_status().watches == n, f"{n} watches")


@pytest.fixture
def node(cluster):
    return cluster.followers()[0]


@pytest.fixture(scope="module")
def guarded(tmp_path_factory):
    """A node with users on, and with network threads."""
    directory = tmp_path_factory.mktemp("users")
    with cluster_with_users(directory, 1, ["--net-threads=2"]) as cluster:
        yield cluster.nodes[1]


def new_user(node, name, **fields):
    add_user(node.admin(), name, password=b"password of " + name.encode(), **fields)
    return {"Authorization": basic(name, b"password of " + name.encode())}


# ---------------------------------------------------------------- the page


def test_only_a_browser_is_led_to_the_console(node):
    for accept in "*/*", "text/html, image/gif, */*; q=.2":
        assert get(node, "/", {"Accept": accept}).code == 404
    answer = get(node, "/", {"Accept": "text/html,application/xhtml+xml,*/*;q=0.8"})
    assert (answer.code, answer.headers["Location"]) == (302, "/console/")
    assert get(node, "/console").code == 302
    assert get(node, "/console/../status").code == 404
    assert "Content-Security-Policy" not in get(node, "/status").headers


def test_each_answer_has_the_policy(node):
    page = get(node, "/console/")
    assert page.code == 200 and page.text.endswith("</html>\n")
    for answer in page, get(node, "/console/main.js"), api(node, "status"), api(node, "none"):
        policy = answer.headers["Content-Security-Policy"].split("; ")
        assert {"default-src 'none'", "script-src 'self'", "frame-ancestors 'none'"} <= set(policy)
        assert answer.headers["X-Content-Type-Options"] == "nosniff"
        assert answer.headers["Cache-Control"] == "no-store"


# ---------------------------------------------------------------- guards


@pytest.mark.parametrize("host, code", [
    ("localhost:9", 200), ("LOCALHOST", 200), ("127.1.2.3:9", 200), ("[::1]:9", 200),
    ("site.example:9", 403), ("localhost.example", 403), ("127.0.0.1.example", 403),
    ("[::12]", 403), ("10.0.0.1", 403), ("", 403),
])
def test_without_a_login_the_host_must_be_loopback(node, host, code):
    assert api(node, "keys", {"Host": host}).code == code
    assert get(node, "/status", {"Host": host}).code == 200


def test_another_site_reads_nothing(node):
    answer = get(node, "/console/api/keys")
    assert answer.code == 403 and "Kvd-Console" in answer.text
    for method in "OPTIONS", "POST", "PUT", "DELETE":
        answer = get(node, "/console/api/keys", FROM_PAGE, method=method)
        assert answer.code == 405 and "Access-Control-Allow-Origin" not in answer.headers


def test_a_proxy_is_not_loopback(node):
    answer = api(node, "keys", {"X-Forwarded-For": "192.0.2.1"})
    assert answer.code == 403 and "off beyond loopback" in answer.text


@pytest.fixture
def private_address():
    """Puts the test and its processes into a namespace, and returns an address there."""
    if reason := reason_to_skip():
        pytest.skip(reason)
    name = f"kvd{os.getpid()}-console"
    run("ip", "netns", "add", name)
    try:
        run("ip", "-n", name, "link", "set", "lo", "up")
        run("ip", "-n", name, "addr", "add", "10.99.0.1/32", "dev", "lo")
        with inside(name):
            yield "10.99.0.1"
    finally:
        run("ip", "netns", "del", name)


def test_beyond_loopback_only_a_user_gets_the_console(private_address, tmp_path):
    with Cluster(tmp_path, 1, ["--http-listen=:0"]) as cluster:
        node = cluster.nodes[1]
        admin = node.admin()

        def codes(headers=()):
            headers = {"Host": "localhost", **FROM_PAGE, **dict(headers)}
            paths = "/console/", "/console/api/keys"
            return {get(node, path, headers, host=private_address).code for path in paths}

        assert "kvctl auth on" in get(node, "/console/", host=private_address).text
        assert codes() == {403}
        assert get(node, "/status", host=private_address).code == 200
        ok(admin.call(user_set=kv.UserSet(name="root", password=ROOT_PASSWORD, add_roles=["root"])))
        ok(admin.call(auth_set=kv.AuthSet(mode=kv.AUTH_TRIAL)))
        assert codes(ROOT) == {403}
        ok(admin.call(auth_set=kv.AuthSet(mode=kv.AUTH_ON)))
        assert (codes(), codes(ROOT)) == ({401}, {200})
        # The user of clients without a login counts on loopback alone.
        add_user(admin, "default", no_password=True)
        assert (codes(), codes(ROOT)) == ({401}, {200})
        assert api(node, "user").json == {"user": ""}
        assert api(node, "user", ROOT).json == {"user": "root"}
        assert [get(node, "/console/login", login).code for login in ((), ROOT)] == [401, 302]


def test_the_longest_keys_and_members_are_listed_and_watched(tmp_path):
    keys = [(b"%03d" % i).rjust(KEY_BYTES_MAX, b"k") for i in range(120)]
    names = [letter * (8 << 20) for letter in (b"a", b"b", b"c")]
    first = {"start": wire(names[0][:256]), "size": len(names[0])}
    with Cluster(tmp_path, nodes=1, options=["--memory-limit=2GiB"]) as cluster:
        node = cluster.leader()
        client = node.client()
        start = min(ok(client.put(key, b"v")).revision for key in keys)
        pages = [api(node, "keys", prefix=b"k", **{"from": rest}) for rest in (b"", keys[100][1:])]
        assert keys_of(pages[0]) + keys_of(pages[1]) == list(map(wire, keys))
        assert keys_of(api(node, "key", key=keys[7])) == [wire(keys[7])]

        def first_event(prefix):
            return api(node, "watch", prefix=prefix, revision=start).json["watch"]["events"][0]

        assert first_event(keys[7])["kv"]["key"] == wire(keys[7])
        for name in names:
            ok(client.call(set_add=kv.SetAdd(key=b"s", members=[name])))
            ok(client.call(zset_add=kv.ZSetAdd(key=b"z", members=[kv.ZSetMember(member=name)])))
            ok(client.call(hash_set=kv.HashSet(key=b"h", fields=[kv.HashField(name=name)])))
        assert api(node, "set", key=b"s").json["set_members"]["elements"][0] == first
        assert api(node, "zset", key=b"z").json["zset_range"]["members"][0]["member"] == first
        assert api(node, "hash", key=b"h").json["hash_scan"]["fields"][0]["name"] == first
        assert first_event(b"z")["kv"]["key"] == wire(b"z")

        # The page after a key of key-limit begins with one more byte.
        ok(client.call(config_set=kv.ConfigSet(name="key-limit", value=4096)))
        assert keys_of(api(node, "keys", **{"from": b"y" * 4096 + b"\0"})) == [wire(b"z")]


@pytest.mark.parametrize("name, parameters, code, words", [
    ("put", {}, 404, "no such endpoint"),
    ("key", {}, 400, "key is missing"),
    ("hash", {"key": "a%20"}, 400, "key is not base64url"),
    ("key", {"key": b"k" * (KEY_BYTES_MAX + 1)}, 400, "key is too long"),
    ("keys", {"prefix": b"k" * KEY_BYTES_MAX, "from": b"k"}, 400, "from is too long"),
    ("watch", {"revision": -1}, 400, "no revision"),
    ("watch", {"revision": 2**63}, 400, "no revision"),
])
def test_bad_parameters_are_named(node, name, parameters, code, words):
    answer = api(node, name, **parameters)
    assert answer.code == code and words in answer.json["message"]


# ---------------------------------------------------------------- keys


def test_keys_come_in_pages(node):
    client = node.client()
    keys = [b"p\xff%03d" % i for i in range(130)] + [b"p\xff" + b"\xff" * 4094]
    pairs = [kv.StringPair(key=key, value=b"v") for key in (b"p", *keys, b"q")]
    ok(client.call(put_many=kv.PutMany(pairs=pairs)))
    first = api(node, "keys", prefix=b"p\xff")
    rest = api(node, "keys", prefix=b"p\xff", **{"from": b"099\0"})
    assert (first.json["range"]["more"], rest.json["range"]["more"]) == (True, False)
    assert keys_of(first) + keys_of(rest) == [wire(key) for key in keys]
    assert keys_of(api(node, "keys", **{"from": b"q"}))[0] == wire(b"q")
    assert keys_of(api(node, "key", key=keys[-1])) == [wire(keys[-1])]


def test_large_values_and_collections_are_cut(node):
    client = node.client()
    large = os.urandom(1 << 20)
    names = [b"%03d" % i for i in range(150)]
    ok(client.put(b"v/large", large))
    assert api(node, "key", key=b"v/large").json["range"]["kvs"][0]["value"] == {
        "start": wire(large[:16384]), "size": len(large)}
    # The read worker answers for so many bytes.
    fields = [kv.HashField(name=name, value=large[:30000]) for name in names]
    ok(client.call(hash_set=kv.HashSet(key=b"v/hash", fields=fields)))
    fields = api(node, "hash", key=b"v/hash").json["hash_scan"]["fields"]
    assert [it["value"] for it in fields] == [{"start": wire(large[:256]), "size": 30000}] * 100
    ok(client.call(set_add=kv.SetAdd(key=b"v/set", members=names)))
    elements = api(node, "set", key=b"v/set").json["set_members"]["elements"]
    assert elements == [wire(name) for name in names[:100]]
    ok(client.call(list_push=kv.ListPush(key=b"v/list", elements=names)))
    assert len(api(node, "list", key=b"v/list").json["list_range"]["elements"]) == 100
    members = [kv.ZSetMember(member=b"m", score=float("inf"))]
    ok(client.call(zset_add=kv.ZSetAdd(key=b"v/zset", members=members)))
    assert api(node, "zset", key=b"v/zset").json["zset_range"]["members"] == [
        {"member": wire(b"m"), "score": "Infinity"}]
    for name in names[:101]:
        ok(client.call(stream_add=kv.StreamAdd(key=b"v/stream", pairs=[b"f", name])))
    entries = api(node, "stream", key=b"v/stream").json["stream_range"]["entries"]
    assert [it["pairs"][1] for it in entries] == [wire(name) for name in names[100:0:-1]]
    ok(client.call(group_set=kv.GroupSet(key=b"v/stream", group=b"g")))
    assert api(node, "groups", key=b"v/stream").json["stream_info"]["groups"][0]["lag"] == "101"
    assert api(node, "set", key=b"v/list").json["code"] == "WRONG_TYPE"


# ---------------------------------------------------------------- watches


def test_a_poll_goes_on_from_its_revision(node):
    client = node.client()
    wait_for_watches(node, 0)
    revision = int(api(node, "watch", prefix=b"w/").json["watch"]["revision"])
    # The core gets the cancellation before this request.
    assert api(node, "status").json["status"]["watches"] == "0"
    waiting = begin(node, "watch", prefix=b"w/", revision=revision + 1)
    wait_for_watches(node, 1)
    ok(client.put(b"other", b"1"))
    ok(client.put(b"w/a", b"x" * 1000))
    watch = receive(waiting).json["watch"]
    assert [(event["kv"]["key"], event["kv"]["value"]["size"]) for event in watch["events"]] == [
        (wire(b"w/a"), 1000)]
    pairs = [kv.StringPair(key=b"w/%d" % i) for i in range(120)]
    ok(client.call(put_many=kv.PutMany(pairs=pairs)))
    watch = api(node, "watch", prefix=b"w/", revision=int(watch["revision"]) + 1).json["watch"]
    assert (len(watch["events"]), watch["events_omitted"]) == (100, 20)


def test_waiting_consoles_leave_room_for_probes(node):
    wait_for_watches(node, 0)
    revision = node.ask_status().revision + 1
    waiting = [begin(node, "watch", prefix=b"r/", revision=revision) for _ in range(REQUESTS_MAX)]
    wait_for_watches(node, REQUESTS_MAX)
    assert api(node, "status").json["code"] == "BUSY"
    assert [get(node, path).code for path in ("/livez", "/ready", "/metrics")] == [200] * 3
    ok(node.client().put(b"r/a", b"1"))
    # No client has read its answer, and no watch is left.
    wait_for_watches(node, 0)
    assert [receive(connection).code for connection in waiting] == [200] * REQUESTS_MAX
    assert api(node, "status").code == 200


def test_prefixes_are_counted_and_many_are_sampled(node):
    client = node.client()

    def counted(keys):
        wait_for_watches(node, 0)
        waiting = begin(node, "prefixes")
        ok(client.call(put_many=kv.PutMany(pairs=[kv.StringPair(key=key) for key in keys])))
        answer = receive(waiting).json
        # The write may have come before the watch.
        return answer if answer.get("changes") else None

    answer = wait_until(lambda: counted([b"a/1", b"a/2", b"<b>:1"]), "a count")
    assert answer["complete"]
    assert answer["prefixes"] == [{"prefix": "a/", "changes": 2}, {"prefix": "<b>:", "changes": 1}]
    answer = wait_until(lambda: counted([b"m/%01000d" % i for i in range(600)]), "a sample")
    assert not answer["complete"] and answer["prefixes"][0]["prefix"] == "m/"


def test_a_node_stops_while_a_poll_waits(tmp_path):
    with Cluster(tmp_path, 1) as cluster:
        node = cluster.nodes[1]
        waiting = begin(node, "watch", revision=10**6)
        wait_for_watches(node, 1)
        node.process.terminate()
        assert receive(waiting).code == 503
        assert node.process.wait(PATIENCE_S) == 0


# ---------------------------------------------------------------- users


def test_a_user_sees_only_permitted_keys(guarded):
    ann = new_user(guarded, "ann")
    for key in b"ann/a", b"secret":
        ok(guarded.admin().put(key, b"1"))
    for path in "/console/", "/console/api/keys":
        assert get(guarded, path, FROM_PAGE).code == 401
    assert api(guarded, "keys", {"Authorization": basic("ann", b"wrong")}).code == 401
    assert keys_of(api(guarded, "keys", ann)) == [wire(b"ann/a")]
    assert keys_of(api(guarded, "key", ROOT, key=b"secret")) == [wire(b"secret")]
    for name in "key", "hash", "list", "set", "zset", "stream", "groups", "watch", "prefixes":
        answer = api(guarded, name, ann, key=b"secret", prefix=b"secret")
        assert (answer.code, answer.json["code"]) == (403, "PERMISSION")
    wait_until(
        lambda: any(
            "refused user=ann" in line and "protocol=http" in line and "command=hash_scan" in line
            for log in (guarded.log, *guarded.directory.glob("audit*"))
            for line in log.read_text().splitlines()
        ),
        "a line of the audit log",
    )


def test_a_revoked_right_ends_a_poll(guarded):
    waiting = begin(guarded, "watch", new_user(guarded, "bob"), prefix=b"bob/", revision=10**6)
    wait_for_watches(guarded, 1)
    revoke = kv.UserSet(name="bob", grants=kv.GrantChange(clear_keys=True))
    ok(guarded.admin().call(user_set=revoke))
    assert receive(waiting).json["code"] == "PERMISSION"


def test_rates_apply_and_requests_are_counted(guarded):
    slow = new_user(guarded, "slow", requests_per_s=1)
    wait_until(lambda: api(guarded, "keys", slow).json["code"] == "BUSY", "the rate is reached")
    users = ok(guarded.admin().call(usage_report=kv.UsageReport())).usage_report.users
    (usage,) = [user for user in users if user.name == b"slow"]
    assert usage.requests >= 1 and usage.rate_limited == 1


# ---------------------------------------------------------------- kvctl top


def test_top_shows_the_same_lag(cluster):
    """The last test of this cluster: it kills a node."""
    leader = cluster.leader()
    lost = cluster.followers()[0]
    lost.kill()
    for _ in range(5):
        ok(leader.client().put(b"lag", b"1"))

    def lags():
        members = api(leader, "members").json["member_list"]["members"]
        stored = {int(member["node_id"]): int(member["match_index"]) for member in members}
        return {number: stored[leader.number] - index for number, index in stored.items()}

    before = lags()
    words = [KVCTL, "-e", cluster.endpoints(), "top", "--count=1", "--interval=1ms", "--json"]
    nodes = json.loads(subprocess.check_output(words))["nodes"]
    numbers = {f"{HOST}:{port}": number for number, port in cluster.client_ports.items()}
    top = {numbers[node["address"]]: node["lag"] for node in nodes}
    assert 5 <= before[lost.number] <= top[lost.number] <= lags()[lost.number]
    assert top[leader.number] == 0
