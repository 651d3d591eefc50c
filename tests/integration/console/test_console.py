"""The console's endpoints and guards. test_console_page.py has the page in a browser."""

import json
import os
import subprocess

import pytest
from console_api import FROM_PAGE, api, begin, get, parts, receive, wire
from kvcluster import HOST, KVCTL, PATIENCE_S, Cluster, basic, kv, wait_until
from namespaces import inside, reason_to_skip, run
from users import ROOT_PASSWORD, add_user, cluster_with_users, ok

ROOT = {"Authorization": basic("root", ROOT_PASSWORD)}
WRITES = ["edit", "delete", "create", "add", "replace", "remove", "kill"]
REQUESTS_MAX = 32
KEY_BYTES_MAX = 32776
WHOLE_BYTES_MAX = 128 << 10

pytestmark = pytest.mark.cluster(options=["--console-edit"])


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
    with cluster_with_users(directory, 1, ["--net-threads=2", "--console-edit"]) as cluster:
        yield cluster.nodes[1]


def new_user(node, name, **fields):
    add_user(node.admin(), name, password=b"password of " + name.encode(), **fields)
    return {"Authorization": basic(name, b"password of " + name.encode())}


# ---------------------------------------------------------------- the page


def test_only_a_browser_is_led_to_the_console(node):
    for accept in "*/*", "text/html, image/gif, */*; q=.2":
        answer = get(node, "/", {"Accept": accept})
        assert answer.code == 404 and "/console/" in answer.text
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
        assert answer.headers["X-Frame-Options"] == "DENY"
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


@pytest.mark.parametrize("published_on, code", [("127.0.0.1", 200), ("0.0.0.0", 403)])
def test_a_port_that_is_published_on_loopback_opens(private_address, tmp_path, published_on, code):
    options = ["--http-listen=:0", f"--http-published-on={published_on}"]
    cases = [{"Host": "localhost:4712"}, {"Host": "site.example"}, {"Host": private_address},
             {"Host": "localhost", "X-Forwarded-For": "192.0.2.1"}]
    with Cluster(tmp_path, 1, options) as cluster:
        node = cluster.nodes[1]
        codes = [get(node, "/console/api/keys", {**FROM_PAGE, **fields}, host=private_address).code
                 for fields in cases]
        assert codes == [code, 403, 403, 403]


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
    ("search", {"pattern": b"*" * 1025}, 400, "pattern is too long"),
    ("search", {"pattern": "*"}, 400, "pattern is not base64url"),
    ("edit", {"key": b"k", "body": b"v"}, 400, "revision is missing"),
    ("delete", {"revision": 1, "body": b""}, 400, "key is missing"),
    ("add", {"key": b"k", "type": "set", "body": parts(b"m")}, 400, "revision is missing"),
    ("create", {"key": b"k", "type": "tree", "body": parts(b"m")}, 400, "names no type"),
    ("replace", {"key": b"k", "revision": 1, "type": "stream", "body": b""}, 400, "names no type"),
    ("create", {"key": b"k", "type": "hash", "body": parts(b"f")}, 400, "2 to 2 parts"),
    ("create", {"key": b"k", "body": parts(b"value")[:-1]}, 400, "1 to 1 parts"),
    ("create", {"key": b"k", "type": "counter", "body": parts(b"1.5")}, 400, "whole number"),
    ("create", {"key": b"k", "type": "zset", "body": parts(b"m", b"nan")}, 400, "score is a"),
    ("create", {"key": b"k", "type": "stream", "body": parts(b"a", b"b", b"c")}, 400, "value"),
    ("probes", {"key": b"k", "body": parts(*[b"c"] * 41)}, 400, "1 to 40 parts"),
    ("sizes", {"body": parts(*[b"k"] * 501)}, 400, "1 to 500 parts"),
    ("list", {"key": b"k", "index": 2**63 - 9}, 400, "no index"),
    ("stream", {"key": b"k", "ms": 2**64}, 400, "below 2^64"),
    ("lease", {"id": "0x1"}, 400, "id is no whole number"),
    ("activity", {"view": "ALL"}, 400, "names no view"),
    ("activity", {"view": "CLIENTS", "index": 9901}, 400, "index is too large"),
    ("kill", {"user": b"ann", "address": b"\0a", "body": b""}, 400, "zero byte"),
    ("kill", {"body": b""}, 400, "kill needs"),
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


def test_a_search_ends_at_a_page_of_matches_or_of_examined_keys(node):
    for start in range(0, 12000, 1000):
        pairs = [kv.StringPair(key=b"s/%05d" % i) for i in range(start, start + 1000)]
        ok(node.call(put_many=kv.PutMany(pairs=pairs)))

    def search(pattern, **more):
        answer = api(node, "search", prefix=b"s/", pattern=pattern, **more).json
        return [pair["key"] for pair in answer["kvs"]], answer["examined"], answer.get("last")

    assert search(b"s/?[01]777") == ([wire(b"s/00777"), wire(b"s/01777")], 10000, wire(b"s/09999"))
    assert search(b"*1777", **{"from": b"09999\0"}) == ([wire(b"s/11777")], 2000, None)
    assert search(b"*9") == ([wire(b"s/%04d9" % i) for i in range(100)], 1000, wire(b"s/00999"))
    assert search(b"*x", limit=10) == ([], 10, wire(b"s/00009"))
    assert search(b"*x", limit=10**9)[1] == 10000


# ---------------------------------------------------------------- writes


def stored(node, key):
    return node.admin().get(key).get.kv


def test_an_edit_changes_only_the_value(node):
    ok(node.call(lease_grant=kv.LeaseGrant(lease_id=77, ttl_ms=3600_000)))
    for life, value in ({"ttl_ms": 3600_000}, os.urandom(WHOLE_BYTES_MAX)), ({"lease_id": 77}, b""):
        ok(node.client().put(b"e/life", b"old", flags=5, **life))
        old = stored(node, b"e/life")
        assert api(node, "edit", body=value, key=old.key, revision=old.mod_revision).code == 200
        new = stored(node, old.key)
        assert (new.value, new.flags, new.expires_at_ms, new.lease_id) == (
            value, 5, old.expires_at_ms, old.lease_id)
        assert api(node, "key", key=old.key).json["range"]["kvs"][0]["value"] == wire(value)


def test_a_concurrent_change_is_never_overwritten(node):
    key = b"e/race"
    shown = ok(node.client().put(key, b"old")).revision
    edits = [begin(node, "edit", body=b"%d" % i, key=key, revision=shown) for i in range(8)]
    codes = [receive(edit).code for edit in edits]
    assert sorted(codes) == [200] + [412] * 7
    assert not api(node, "delete", body=b"", key=key, revision=shown).json["txn"]["succeeded"]
    assert stored(node, key).value == b"%d" % codes.index(200)
    shown = stored(node, key).mod_revision
    assert api(node, "delete", body=b"", key=key, revision=shown).json["txn"]["succeeded"]
    assert api(node, "edit", body=b"back", key=key, revision=shown).code == 412
    assert node.client().get(key).code == kv.NOT_FOUND


def test_a_collection_is_not_written(node):
    shown = ok(node.call(set_add=kv.SetAdd(key=b"e/set", members=[b"m"]))).revision
    assert api(node, "edit", body=b"v", key=b"e/set", revision=shown).code == 409
    assert not api(node, "delete", body=b"", key=b"e/set", revision=shown).json["txn"]["succeeded"]


@pytest.mark.parametrize("kind, first, changes", [
    ("hash", [b"f", b"v"], {"add": [b"g", b"v"], "replace": [b"f", b"w"], "remove": [b"f"]}),
    ("list", [b"e"], {"add": [b"f"], "replace": [b"g"], "remove": [b"mark"]}),
    ("set", [b"m"], {"add": [b"n"], "replace": [b"m", b"o"], "remove": [b"o"]}),
    ("zset", [b"m", b"1"], {"add": [b"n", b"2"], "replace": [b"m", b"3"], "remove": [b"m"]}),
    ("stream", [b"f", b"v"], {"add": [b"g", b"v"], "remove": []}),
    ("counter", [b"-7"], {}),
    ("json", [b"{}"], {}),
    ("string", [b""], {}),
])
def test_each_change_needs_the_revision_that_was_shown(node, kind, first, changes):
    key = b"c/" + kind.encode()

    def succeeds(name, body, **more):
        answer = api(node, name, key=key, type=kind, body=parts(*body), **more)
        return answer.json["txn"]["succeeded"]

    def revision():
        return int(api(node, "key", key=key).json["range"]["kvs"][0]["mod_revision"])

    assert succeeds("create", first)
    created = revision()
    assert not succeeds("create", first, revision=created) and revision() == created
    for name, body in [*changes.items(), ("delete", [])]:
        shown = revision()
        now = ok(node.call(touch=kv.Touch(keys=[key]))).revision
        assert not succeeds(name, body, revision=shown) and revision() == now
        assert succeeds(name, body, revision=now)
    assert keys_of(api(node, "key", key=key)) == []


def test_a_body_that_is_too_large_or_incomplete_writes_nothing(node):
    version = {"key": b"e/half", "revision": ok(node.client().put(b"e/half", b"old")).revision}
    answer = api(node, "edit", body=bytes(WHOLE_BYTES_MAX + 1), **version)
    assert answer.code == 413 and "128 KiB" in answer.json["message"]
    # Each gives its place back.
    for _ in range(REQUESTS_MAX + 1):
        begin(node, "edit", {"Content-Length": "9"}, body=b"half", **version).close()
    wait_until(lambda: api(node, "status").code == 200, "a free place")
    assert api(node, "edit", body=iter([b"in ", b"chunks"]), **version).code == 200
    assert stored(node, b"e/half").value == b"in chunks"


@pytest.mark.parametrize("name", WRITES)
def test_another_site_writes_nothing(node, name):
    shown = ok(node.client().put(b"e/site", b"old")).revision
    path = f"/console/api/{name}?key={wire(b'e/site')}&revision={shown}"
    for method, headers, code in [
        ("POST", {}, 403),
        ("GET", FROM_PAGE, 403),
        ("OPTIONS", {"Origin": "http://site.example"}, 405),
        ("POST", {**FROM_PAGE, "Host": "site.example"}, 403),
        ("POST", {**FROM_PAGE, "Sec-Fetch-Site": "cross-site"}, 403),
        ("POST", {**FROM_PAGE, "Sec-Fetch-Site": "same-site"}, 403),
    ]:
        assert get(node, path, headers, method=method).code == code
    assert stored(node, b"e/site").mod_revision == shown


def test_by_default_not_even_root_writes(tmp_path):
    with cluster_with_users(tmp_path, 1) as cluster:
        node = cluster.nodes[1]
        shown = ok(node.admin().put(b"k", b"old")).revision
        for mode in kv.AUTH_ON, kv.AUTH_OFF:
            ok(node.admin().call(auth_set=kv.AuthSet(mode=mode)))
            for name in WRITES:
                answer = api(node, name, ROOT, body=b"new", key=b"k", revision=shown)
                assert answer.code == 403 and "--console-edit" in answer.text
        assert stored(node, b"k").mod_revision == shown


# ---------------------------------------------------------------- the whole cluster


def reports_at(node):
    nodes = api(node, "members").json["nodes"]
    return {int(it["node_id"]): it["report"] for it in nodes if "report" in it}


def test_one_node_has_the_past_and_the_resources_of_all(tmp_path):
    with Cluster(tmp_path, options=["--memory-limit=2GiB"]) as cluster:
        node, other = cluster.followers()
        other.kill()
        other.start("--http-listen=")
        wait_until(lambda: [it["state"] for it in reports_at(node).values()] == ["serving"] * 3,
                   "three reports")
        client = other.client()
        for _ in range(1000):
            client.get(b"k", serializable=True)
        for _ in range(20):
            ok(client.put(b"k", b"v"))

        def totals():
            steps = api(node, "history").json["steps"]
            return [sum(step[i] for step in steps) for i in (0, 1)]

        wait_until(lambda: totals()[0] >= 1010 and totals()[1] >= 18, "the load of another node")
        # Each step is rounded.
        assert totals()[0] <= sum(it.ask_status().requests for it in cluster.nodes.values()) + 2
        assert totals()[1] <= node.ask_status().revision + 2
        report = reports_at(node)[other.number]
        assert report["memory_limit_bytes"] == other.ask_status().memory_limit_bytes
        assert min(report["resident_bytes"], report["disk_bytes"], report["disk_free_bytes"]) > 0
        assert "backup_age_s" not in api(node, "members").json
        other.kvctl("snapshot", "save", tmp_path / "backup").check_returncode()
        wait_until(lambda: 0 <= api(node, "members").json.get("backup_age_s", -1) < 600, "a backup")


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


def wait_for_audit(node, *parts):
    wait_until(
        lambda: any(
            all(part in line for part in ("protocol=http", *parts))
            for log in (node.log, *node.directory.glob("audit*"))
            for line in log.read_text().splitlines()
        ),
        f"{parts} in the audit log",
    )


def test_a_user_sees_only_permitted_keys(guarded):
    ann = new_user(guarded, "ann")
    for key in b"ann/a", b"secret":
        ok(guarded.admin().put(key, b"1"))
    for path in "/console/", "/console/api/keys":
        assert get(guarded, path, FROM_PAGE).code == 401
    assert api(guarded, "keys", {"Authorization": basic("ann", b"wrong")}).code == 401
    assert keys_of(api(guarded, "keys", ann)) == [wire(b"ann/a")]
    assert keys_of(api(guarded, "key", ROOT, key=b"secret")) == [wire(b"secret")]
    found = api(guarded, "search", ann, pattern=b"*", limit=1).json
    assert [pair["key"] for pair in found["kvs"]] == [wire(b"ann/a")] and "last" not in found
    for name in "key versions hash list set zset stream groups watch prefixes".split():
        answer = api(guarded, name, ann, key=b"secret", prefix=b"secret")
        assert (answer.code, answer.json["code"]) == (403, "PERMISSION")
    for name in "field", "probes", "sizes":
        assert api(guarded, name, ann, key=b"secret", body=parts(b"secret")).code == 403
    for name in "element", "queue":
        assert api(guarded, name, ann, key=b"secret", prefix=b"secret").code == 403
    assert keys_of(api(guarded, "scan", ann)) == [wire(b"ann/a")]
    assert api(guarded, "create", ann, key=b"new", type="set", body=parts(b"m")).code == 403
    wait_for_audit(guarded, "refused user=ann", "command=hash_scan")


def test_a_write_needs_the_right_and_is_audited(guarded):
    admin = guarded.admin()
    reads = kv.GrantChange(grant=[kv.Grant(range=kv.KeyRange(start=b"shared"), read=True)])
    ok(admin.call(role_set=kv.RoleSet(name="watched", audit=True, grants=reads)))
    eve = new_user(guarded, "eve", add_roles=["watched"])
    for name, words in ("edit", "command=put"), ("delete", "operation=delete"):
        own, shared = ({"key": key, "revision": ok(admin.put(key, b"old")).revision, "body": b"new"}
                       for key in (b"eve/a", b"shared"))
        assert api(guarded, name, **own).code == 401
        assert api(guarded, name, eve, **shared).code == 403
        assert api(guarded, name, eve, **own).code == 200
        assert stored(guarded, b"shared").value == b"old"
        assert stored(guarded, b"eve/a").value == (b"new" if name == "edit" else b"")
        wait_for_audit(guarded, "request user=eve", "code=OK", words, 'key="eve/a"')
    wait_for_audit(guarded, "refused user=eve", "command=put", 'key="shared"')


def test_only_an_operator_sees_and_closes_clients(guarded):
    kim = new_user(guarded, "kim")
    client = guarded.user("kim", b"password of kim")
    selection = {"user": b"kim", "protocol": b"kvd"}
    assert api(guarded, "activity", kim, view="CLIENTS").code == 403
    assert api(guarded, "kill", kim, body=b"", **selection).code == 403
    assert api(guarded, "activity", ROOT, view="CLIENTS", kill=1, **selection).code == 200
    ok(client.put(b"kim/a", b"1"))
    assert api(guarded, "kill", ROOT, body=b"", **selection).json["activity"]["selected"] == "1"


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
