"""What clients, slowlog, hotkeys and log-level ask, and how they print a prepared answer."""

import base64
import contextlib
import subprocess

import pytest

from activity import cells, rows, screen, table
from fakeserver import FakeServer
from kvcluster import HOST, KVCTL, kv, run_kvctl

NODES = [kv.ActivityNode(id=number, log_level="info", slower_than_us=10000) for number in (4, 7)]
NASTY = b'a\tb\n\x1b[2J\x07\xff"\xe2\x80\xae'
ESCAPED = r'a\tb\n\x1b[2J\x07\xff"\xe2\x80\xae'
CLIENT = dict(node_id=7, id=12, protocol="memcached", address="10.20.30.40:51234", name=b"billing",
              user=b"ann", waits_for="reply", connections=1, age_ms=7200000, idle_ms=3,
              requests_per_s=1234.5, received_bytes_per_s=1 << 20, sent_bytes_per_s=1 << 19,
              work_us_per_s=350000, memory_bytes=65536, unread_bytes=5, requests=2, subscriptions=1)
SLOW = dict(node_id=4, unix_ms=1700000000000, age_ms=12300, protocol="etcd", command="Range",
            key=kv.KeyShown(key=b"/pods/", is_prefix=True), keys=1, client_id=9,
            address="10.0.0.7:4000", name=b"report", user=b"ann", request_bytes=20,
            reply_bytes=48 << 20, total_us=2000000, queue_us=1600000, disk_us=100000,
            apply_us=300000, queue_reason="long-work")


@contextlib.contextmanager
def answering(*results):
    """Gives the endpoint and the requests of a server with these answers. The last one repeats."""
    def answer(_):
        result = results[min(len(server.requests), len(results)) - 1]
        return kv.Reply(activity=kv.ActivityResult(**{"nodes": NODES, **result}))

    with FakeServer(answer) as server:
        yield f"{HOST}:{server.port}", server.requests


def clients(**changes):
    return dict(selected=1, clients=[kv.ActiveClient(**CLIENT | changes)])


def slow(**changes):
    return dict(selected=1, slow_requests=[kv.SlowRequest(**SLOW | changes)])


def hot(key=b"cart:1", **more):
    rates = dict(reads_per_s=2000, writes_per_s=500, bytes_per_s=2048, error_per_s=120)
    return dict(keys=[kv.HotKey(key=kv.KeyShown(key=key), **rates)],
                prefixes=[kv.HotKey(key=kv.KeyShown(key=b"cart:", is_prefix=True), **rates)],
                requests_per_s=10000, samples=900) | more


@pytest.mark.parametrize("line, fields", [
    ("clients", dict(view="CLIENTS", limit=20)),
    ("clients --by host --sort memory --limit 3",
     dict(view="CLIENTS", group="BY_HOST", order="BY_MEMORY", limit=3)),
    ("clients --by protocol --sort age",
     dict(view="CLIENTS", group="BY_PROTOCOL", order="BY_AGE", limit=20)),
    ("clients --kill --node 7 --id 12 --protocol redis --of-user ann --address [::1] --name x",
     dict(view="CLIENTS", kill=True, limit=1, node_id=7, client_id=12, protocol="redis",
          user=b"ann", address="[::1]", name=b"x")),
    ("slowlog", dict(view="SLOW_REQUESTS", limit=20, age_ms=600000)),
    ("slowlog --since 1h --sort time",
     dict(view="SLOW_REQUESTS", limit=20, age_ms=3600000, order="BY_TIME")),
    ("slowlog --threshold off", dict(slower_than_us=-1)),
    ("slowlog --threshold 0", dict(slower_than_us=0)),
    ("slowlog --threshold 250us", dict(slower_than_us=250)),
    ("slowlog --threshold 1.5s --node 4", dict(slower_than_us=1500000, node_id=4)),
    ("hotkeys --sort writes", dict(view="HOT_KEYS", limit=10, order="BY_WRITES")),
    ("log-level", {}),
    ("log-level debug", dict(log_level="debug")),
])
def test_the_words_become_a_request(line, fields):
    with answering(dict(selected=1)) as (endpoint, requests):
        rows(endpoint, *line.split())
    assert [request.activity for request in requests] == [kv.Activity(**fields)]


@pytest.mark.parametrize("words, message", [
    ("clients --by color", "--by must be one of user|host|name|protocol"),
    ("clients --sort reads", "--sort must be one of requests|bytes|work|memory|age"),
    ("clients --protocol memcache", "memcached"),
    ("clients --limit 0", "1 to 10000"),
    ("clients --limit 4294967297", "1 to 10000"),
    ("clients --id 5", "add --node"),
    ("clients --node 0", "--node must not be 0"),
    ("clients --kill", "--kill needs"),
    ("clients --kill --node 4", "--kill needs"),
    ("clients --kill --name= --protocol redis", "--name must not be empty"),
    ("clients --kill --node 4 --id 0 --protocol redis", "--id must not be 0"),
    ("clients --kill --name x --limit 1", "closes all"),
    ("slowlog --kill", "has no option --kill"),
    ("slowlog --since yesterday", "--since must be a time"),
    ("slowlog --threshold 10", "such as 500us or 10ms"),
    ("slowlog --threshold us", "such as 500us or 10ms"),
    ("slowlog --threshold 10ms --name x", "give it alone"),
    ("hotkeys --sort-by bytes", "did you mean --sort?"),
    ("range --all --sort key", "did you mean --sort-by?"),
    ("log-level loud", "debug|info|warn|error|off"),
])
def test_wrong_words_send_nothing(words, message):
    with answering({}) as (endpoint, requests):
        result = run_kvctl(endpoint, *words.split())
    assert (result.returncode, result.stdout, requests) == (1, "", [])
    assert message in result.stderr


def test_clients():
    with answering(clients()) as (endpoint, _):
        assert run_kvctl(endpoint, "clients").stdout == "\t".join(
            "0 7 12 memcached 10.20.30.40:51234 billing ann reply 7200000 3 1234.5 1048576 524288 "
            "350000 65536 5 2 1\n".split(" "))
        same = {name: CLIENT[name] for name in CLIENT.keys() - {"node_id", "connections"}}
        assert rows(endpoint, "clients") == [
            same | dict(shard=0, node=7, name="billing", user="ann")]
        assert screen(endpoint, "clients", width=105) == [
            "NODE  ID  PROTO      ADDRESS            NAME     USER  WAITS  AGE  REQ/S  BYTES/S  "
            "MEMORY  WORK",
            "7     12  memcached  10.20.30.40:51234  billing  ann   reply  2h   1234   1.5 MiB  "
            "64 KiB  35%"]
        group, = rows(endpoint, "clients", "--by=host")
        assert (group["connections"], group["host"]) == (1, "10.20.30.40") and "id" not in group
        assert table(screen(endpoint, "clients", "--by=host"))[0]["CONNECTIONS"] == "1"
        assert screen(endpoint, "clients", "-o", "text")[0].startswith("0\t7\t12\t")
        assert run_kvctl(endpoint, "clients", "-o", "table").stdout.startswith("NODE  ID")


def test_slowlog():
    with answering(slow(error="DEADLINE")) as (endpoint, _):
        assert run_kvctl(endpoint, "slowlog").stdout == "\t".join(
            "0 4 1700000000000 12300 etcd Range prefix /pods/  no no 1 9 10.0.0.7:4000 report ann "
            "20 50331648 DEADLINE no 2000000 0 1600000 100000 0 300000 0 long-work\n".split(" "))
        assert table(screen(endpoint, "slowlog")) == [{
            "AGO": "12s", "NODE": "4", "COMMAND": "etcd Range", "KEY": "/pods/*",
            "CLIENT": "ann@10.0.0.7 report", "TOTAL": "2s",
            "WHERE": "queue(long-work) 80%, apply 15%", "IN": "20 B", "OUT": "48 MiB",
            "ERROR": "DEADLINE"}]


@pytest.mark.parametrize("key, keys, kind, shown", [
    (None, 0, "none", "-"),
    (dict(key=b"a"), 3, "key", "a +2"),
    (dict(key=b"long", is_cut=True), 1, "key", "long…"),
    (dict(is_hidden=True), 1, "key", "(hidden)"),
    (dict(key=b"(hidden)"), 1, "key", r"\(hidden)"),
    (dict(key=b"a", end=b"b", is_range=True), 1, "range", "a to b"),
    (dict(key=b"a", is_range=True), 1, "range", "a to the end"),
    (dict(is_prefix=True), 1, "prefix", "(all keys)"),
    (dict(key=b"news", is_topic=True), 1, "topic", "[topic] news"),
    (dict(key=b"\xff\xffkvd\0d\x01cart:1"), 1, "key", "[db 1] cart:1"),
])
def test_keys(key, keys, kind, shown):
    with answering(slow(key=key and kv.KeyShown(**key), keys=keys)) as (endpoint, _):
        assert table(screen(endpoint, "slowlog", width=140))[0]["KEY"] == shown
        row, = rows(endpoint, "slowlog")
    assert row["kind"] == kind
    assert (row["key"] is None) == row["is_hidden"] == (shown == "(hidden)")


@pytest.mark.parametrize("result, note", [
    ({}, "no slow request in the last 10m (threshold 10ms)\n"),
    (dict(older=3), "(threshold 10ms); a longer --since shows 3 older\n"),
    (dict(nodes=[kv.ActivityNode(id=4, slower_than_us=-1)]), "is off on 1 of 1 nodes"),
    (slow() | dict(selected=50), "these are 1 of 50 slow requests"),
])
def test_slowlog_explains_what_it_does_not_show(result, note):
    with answering(result) as (endpoint, _):
        done = run_kvctl(endpoint, "slowlog")
    assert done.returncode == 0 and note in done.stderr and done.stderr.count("\n") == 1


def test_hotkeys():
    with answering(hot()) as (endpoint, _):
        done = run_kvctl(endpoint, "hotkeys")
        assert (done.stderr, done.stdout.split("\n")[1].split("\t")) == (
            "", "prefixes prefix cart:  no no 2000.0 500.0 2048 0 0.2500 120.0".split(" "))
        assert [cells(line) for line in screen(endpoint, "hotkeys")] == [
            ["KEY", "READS/S", "WRITES/S", "ERROR", "SHARE", "BYTES/S", "WORK"],
            ["cart:1", "2000", "500", "±120", "25%", "2.0 KiB", "0%"],
            [""],
            ["PREFIX", "READS/S", "WRITES/S", "ERROR", "SHARE", "BYTES/S", "WORK"],
            ["cart:*", "2000", "500", "±120", "25%", "2.0 KiB", "0%"],
            ["kvctl hotkeys: 10000 requests a second name a key, by a sample of 900"]]


@pytest.mark.parametrize("samples, key", [(5000, "second"), (10, "first")])
def test_hotkeys_waits_once_and_prints_the_larger_sample(samples, key):
    answers = hot(b"first", wait_ms=50), hot(b"second", wait_ms=50, samples=samples)
    with answering(*answers) as (endpoint, requests):
        done = run_kvctl(endpoint, "hotkeys")
        assert (done.stdout.split("\t")[2], done.stderr, len(requests)) == (key, "", 2)
        assert screen(endpoint, "hotkeys")[0] == "kvctl hotkeys: sampling for 50ms"


@pytest.mark.parametrize("command, result, members", [
    ("clients", clients(name=NASTY, user=NASTY), ["name", "user"]),
    ("slowlog", slow(key=kv.KeyShown(key=NASTY, end=NASTY, is_range=True), name=NASTY, user=NASTY,
                     command="\x1b[2J\t"), ["key", "end", "name", "user"]),
    ("hotkeys", hot(NASTY), ["key"]),
])
def test_any_bytes_stay_text(command, result, members):
    with answering(result) as (endpoint, _):
        row = rows(endpoint, command)[0]
        piped = run_kvctl(endpoint, command).stdout.split("\n")[0].split("\t")
        shown = screen(endpoint, command, width=300) + screen(endpoint, command, "--json")
    assert [base64.b64decode(row[f"{name}_base64"]) for name in members] == [NASTY] * len(members)
    assert piped.count(ESCAPED) == len(members) == shown[1].count(ESCAPED)
    assert len(piped) == len(row) - len(members)
    assert all(line.isprintable() for line in shown + piped)


@pytest.mark.parametrize("width", [80, 100, 120])
@pytest.mark.parametrize("command, result, title", [
    ("clients", clients(name=b"n" * 255, user=b"u" * 128), "WAITS"),
    ("slowlog", slow(key=kv.KeyShown(key=b"k" * 300), name=b"n" * 255), "WHERE"),
    ("hotkeys", hot(b"k" * 300), "SHARE"),
])
def test_long_texts_are_cut_to_fit(command, result, title, width):
    with answering(result) as (endpoint, _):
        lines = screen(endpoint, command, width=width)
    assert max(map(len, lines)) <= width and "…" in lines[1] and title in cells(lines[0])


@pytest.mark.parametrize("by_name, by_host, notes", [
    ((b"a\x1b\n", "10.0.0.7"), None, [r'900 of 1000 connections come from "a\x1b\n" at 10.0.0.7']),
    ((b"web", ""), (b"", "10.0.0.7", 300), ['come from "web" at several hosts: see --by name']),
    ((b"", ""), (b"", "10.0.0.7"), ["900 of 1000 connections come from 10.0.0.7: see --by host"]),
    ((b"web", "10.0.0.7", 500), (b"", "10.0.0.7", 500), []),
])
def test_the_source_of_most_connections_is_named(by_name, by_host, notes):
    def group(name, address, connections=900):
        return clients(name=name, address=address, connections=connections) | dict(selected=1000)

    groups = [group(*fields) for fields in (by_name, by_host) if fields]
    with answering(clients() | dict(selected=1000), *groups) as (endpoint, requests):
        rest, *lines = run_kvctl(endpoint, "clients").stderr.splitlines()
    assert "1 of 1000 connections" in rest and len(requests) == 1 + len(groups)
    assert len(lines) == len(notes) and all(note in line for note, line in zip(notes, lines))


def test_an_older_node_gets_a_clear_message():
    with FakeServer(lambda _: kv.Reply(code=kv.UNSUPPORTED, message="unknown")) as server:
        result = run_kvctl(f"{HOST}:{server.port}", "slowlog")
    assert result.returncode == 4 and "a kvd before 0.13.0" in result.stderr
    assert result.stderr.count("\n") == 1


@pytest.mark.parametrize("line, offers", [
    ("kvctl slowlog --sort ", "time work bytes age"),
    ("kvctl clients --by ", "user host name protocol"),
    ("kvctl clients --protocol me", "memcached"),
    ("kvctl log-level ", "debug info warn error off"),
])
def test_completion(line, offers):
    words = [KVCTL, "__complete", "bash", line, line.split(" ")[-1]]
    printed = subprocess.run(words, capture_output=True, text=True, check=True).stdout
    assert printed.split("\n")[:-2] == offers.split()
