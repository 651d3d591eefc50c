"""The record of clients and slow requests, as the request Activity gives it."""

import contextlib
import re
import signal
import socket

import pytest
from dynamo import Dynamo
from etcdapi import Etcd, prefix_end
from kvcluster import (HOST, MIB, STEADY_LEADER, WITH_REDIS, Cluster, kv, select_pause, suspend,
                       wait_until)
from memcached import Memcached, store
from resp import ask, decode, encode
from usagecase import PASSWORD, done, grants, log_in, sample, set_user, switch_on

pytestmark = [pytest.mark.cluster(options=[WITH_REDIS, STEADY_LEADER, "--etcd-metrics=on"]),
              pytest.mark.also_without_threads]
A = kv.Activity
PHASES = "rate_limit_us queue_us disk_us quorum_us apply_us reply_us".split()
SLOW_SCRIPT = "for i = 1, 20000000 do end"


def activity(client, **fields):
    return done(client.call(activity=A(**fields))).activity


def clients(client, **fields):
    return activity(client, view=A.CLIENTS, **fields).clients


def slow(client, **fields):
    rows = activity(client, view=A.SLOW_REQUESTS, **fields).slow_requests
    assert all(row.total_us == sum(getattr(row, phase) for phase in PHASES) for row in rows)
    return rows


@contextlib.contextmanager
def recording_all(node):
    activity(node, slower_than_us=0)
    try:
        yield
    finally:
        activity(node, slower_than_us=10000)


def memcached(node):
    return Memcached(socket.create_connection((HOST, node.ports["client"])))


def test_each_protocol_is_listed_and_recorded_in_its_own_words(cluster):
    node, other = cluster.followers()
    with (node.redis() as redis, memcached(node) as cache, node.connect(Etcd) as etcd,
          contextlib.closing(node.connect(Dynamo)) as dynamo,
          contextlib.closing(node.client()) as own):
        table = dynamo.create()
        redis.call("CLIENT", "SETNAME", "shop")
        with recording_all(node):
            redis.call("HSET", "words/r", "field", "secret-value")
            cache.call(store(b"words/m", b"secret-value"))
            etcd.Range(key=b"words/", range_end=prefix_end(b"words/"))
            table.put(p="words", v="secret-value")
            own.put(b"words/k", b"secret-value")
        listed = {row.protocol: row for row in clients(other, node_id=node.number)}
        redis_id = decode(redis.call("CLIENT", "ID"))
    assert set(listed) >= {"kvd", "redis", "memcached", "etcd", "dynamodb"}
    assert (listed["redis"].name, listed["redis"].id) == (b"shop", redis_id)
    assert listed["kvd"].name == b"test" and b"grpc-python" in listed["etcd"].name
    rows = slow(other, node_id=node.number, limit=1000)
    said = {(row.protocol, row.command): row for row in rows if b"words" in row.key.key}
    assert set(said) == {("redis", "HSET"), ("memcached", "set"), ("etcd", "Range"),
                         ("dynamodb", "PutItem"), ("kvd", "put")}
    assert said["etcd", "Range"].key.is_prefix and said["etcd", "Range"].reply_bytes > 20
    assert (said["redis", "HSET"].name, said["redis", "HSET"].client_id) == (b"shop", redis_id)
    assert all(row.request_bytes > 12 and row.address.startswith(HOST) for row in said.values())
    assert not any(b"secret-value" in row.SerializeToString() for row in rows)
    page = node.http("/metrics")[1]
    for name in "kvd", "redis", "memcached", "etcd", "dynamodb":
        assert sample(page, f'kvd_protocol_requests_total{{protocol="{name}"}}') >= sample(
            page, f'kvd_protocol_request_duration_seconds_count{{protocol="{name}"}}') > 0
    assert sample(page, 'etcd_server_request_duration_seconds_count{success="true",type="Range"}')


@pytest.mark.parametrize("at_leader", [True, False], ids=["leader", "follower"])
def test_a_slow_script_is_the_cause_also_at_a_follower(cluster, at_leader):
    node = cluster.leader() if at_leader else cluster.followers()[0]
    name = f"scripter-{at_leader}"
    with node.redis() as client:
        client.call("CLIENT", "SETNAME", name)
        client.call("SET", "script/k", "opens the session")
        sha1 = decode(client.call("SCRIPT", "LOAD", SLOW_SCRIPT)).decode()
        assert client.call("EVALSHA", sha1, 1, "script/k") == b"$-1\r\n"
        logged = decode(client.call("SLOWLOG", "GET", 1))[0]
    row = slow(node, name=name.encode())[0]
    assert row.is_cause and row.command == f"EVALSHA {sha1[:12]}" and row.key.key == b"script/k"
    assert row.apply_us > row.total_us / 2
    assert logged[3][0] == b"EVALSHA" and logged[2] == pytest.approx(row.total_us, abs=10)


def test_the_wait_for_a_rate_is_a_phase(tmp_path, variant_options):
    with Cluster(tmp_path, nodes=1, options=[WITH_REDIS, *variant_options]) as cluster:
        node = cluster.nodes[1]
        switch_on(node, node.admin())
        set_user(node.admin(), "ada", password=PASSWORD, grants=grants(b"ada/"), requests_per_s=4)
        with node.redis() as client:
            client.call("AUTH", "ada", PASSWORD)
            ask(client, [("GET", "ada/k")] * 8)
        row = max(slow(node.admin(), user=b"ada"), key=lambda row: row.rate_limit_us)
        assert row.rate_limit_us > 100_000 and not row.is_cause
        line = re.search(r" slow_request .* user=\"ada\" .*", node.log.read_text())[0]
        assert 'request="GET"' in line and 'key=""' in line and "ada/k" not in line


def test_the_wait_for_a_quorum_is_a_phase_also_when_it_ends_in_vain(cluster):
    leader, followers = cluster.leader(), cluster.followers()
    for node in followers:
        suspend(node.process)
    try:
        assert leader.put(b"quorum/k", deadline_ms=300).code == kv.DEADLINE
        result = activity(leader, view=A.SLOW_REQUESTS, order=A.BY_AGE)
    finally:
        for node in followers:
            node.signal(signal.SIGCONT)
    row = result.slow_requests[0]
    assert (row.key.key, row.error) == (b"quorum/k", "DEADLINE") and row.quorum_us > 150_000
    assert [bool(each.error) for each in result.nodes] == [
        number != leader.number for number in (1, 2, 3)]


def test_many_requests_that_waited_do_not_displace_their_cause(cluster):
    node = cluster.leader()
    with node.redis() as client:
        client.call("EVAL", SLOW_SCRIPT, 1, "kept/k")
        with recording_all(node):
            ask(client, [("GET", f"waited/{i}") for i in range(5000)])
    rows = slow(node, node_id=node.number, limit=10000)
    assert len(rows) <= 3 * 128 and any(row.key.key == b"kept/k" for row in rows)


def test_keys_are_shown_only_to_who_may_read_them(tmp_path, variant_options):
    with Cluster(tmp_path, nodes=1, options=variant_options) as cluster:
        node = cluster.nodes[1]
        admin = node.admin()
        switch_on(node, admin)
        done(admin.call(role_set=kv.RoleSet(name="ops", operate=True)))
        set_user(admin, "ops", password=PASSWORD, grants=grants(b"mine/"), add_roles=["ops"])
        set_user(admin, "ada", password=PASSWORD, grants=grants(b""))
        ada, long_key = log_in(node, "ada"), b"theirs/" + b"x" * 300
        with recording_all(admin):
            for key in b"mine/k", b"theirs/k", long_key:
                done(ada.put(key, b"x"))
            for start, end in (b"mine/a", b"theirs/"), (long_key + b"a", long_key + b"z"):
                done(ada.call(count=kv.Count(range=kv.KeyRange(start=start, end=end))))
        assert ada.call(activity=A()).code == kv.PERMISSION
        for view in A.SLOW_REQUESTS, A.HOT_KEYS:
            assert b"theirs" in activity(admin, view=view).SerializeToString()
            shown = activity(log_in(node, "ops"), view=view)
            assert b"theirs" not in shown.SerializeToString()
            keys = [row.key for row in (*shown.slow_requests, *shown.keys)]
            assert b"mine/k" in [key.key for key in keys] and any(key.is_hidden for key in keys)


def test_groups_cover_all_nodes_and_a_kill_closes_what_it_selects(cluster):
    connections = [node.redis() for node in cluster.nodes.values() for _ in range(4)]
    for i, client in enumerate(connections):
        client.call("CLIENT", "SETNAME", "doomed" if i % 2 else "spared")
    node = cluster.nodes[1]
    groups = {row.name: row for row in clients(node, group=A.BY_NAME, protocol="redis")}
    assert groups[b"doomed"].connections == 6 and groups[b"doomed"].address == HOST
    assert activity(node, view=A.CLIENTS, name=b"doomed", kill=True, limit=1).selected == 6
    assert all(client.read() == b"" for client in connections[1::2])
    assert all(client.call("PING") == b"+PONG\r\n" for client in connections[::2])


def test_what_a_client_waits_for(cluster):
    node = cluster.leader()
    with node.redis() as popper, node.redis() as deaf, node.redis() as listener:
        for client, name in (popper, "blocked"), (deaf, "unread"), (listener, "events"):
            client.call("CLIENT", "SETNAME", name)
        deaf.call("SET", "waits/large", b"x" * MIB)
        popper.send(encode("BLPOP", "waits/list", 0))
        listener.call("SUBSCRIBE", "waits/channel")
        deaf.send(encode("GET", "waits/large") * 30)

        def waits():
            return {row.name.decode(): row.waits_for for row in clients(node, protocol="redis")}

        wait_until(lambda: all(waits()[name] == name for name in ("blocked", "unread", "events")),
                   "each is shown with its wait")
        first = clients(node)[0]
    assert first.name == b"unread" and first.memory_bytes >= first.unread_bytes >= MIB / 2


@pytest.mark.parametrize("fields, code", [
    ({"limit": 10001}, kv.INVALID), ({"view": 9}, kv.INVALID), ({"group": 9}, kv.INVALID),
    ({"kill": True, "name": b"x"}, kv.INVALID), ({"kill": True, "view": A.CLIENTS}, kv.INVALID),
    ({"log_level": "loud"}, kv.INVALID), ({"name": b"x" * 600}, kv.INVALID),
    ({"node_id": 77}, kv.NOT_FOUND)])
def test_a_bad_request_changes_nothing(cluster, fields, code):
    node = cluster.nodes[1]
    assert node.call(activity=A(slower_than_us=5, **fields)).code == code
    assert {(each.log_level, each.slower_than_us) for each in activity(node).nodes} == {
        ("info", 10000)}


def test_debug_shows_connections_as_text(cluster):
    node, other = cluster.followers()
    activity(other, node_id=node.number, log_level="debug")
    try:
        with socket.create_connection((HOST, node.ports["client"])) as client:
            client.sendall(b'GET /health HTTP/1.1\r\nHost: x\r\nUser-Agent: a" b="\xff\r\n\r\n')
            client.recv(1)
        wait_until(lambda: r'name="a\x22 b=\x22\xff"' in node.log.read_text(), "it is logged")
    finally:
        activity(other, log_level="info")
    assert " client_opened " in node.log.read_text()
    assert " client_opened " not in other.log.read_text()


def test_lines_name_the_request_and_with_log_keys_its_key(tmp_path, variant_options):
    options = [WITH_REDIS, "--log-keys", *variant_options]
    with Cluster(tmp_path, nodes=1, options=options) as cluster, cluster.nodes[1].redis() as client:
        node = cluster.nodes[1]
        client.call("SET", "k", "opens the session")

        def pause_a_script():
            used_s = node.cpu_s()
            client.send(encode("EVAL", SLOW_SCRIPT, 1, b'k"\n') * 5)
            wait_until(lambda: node.cpu_s() > used_s + 0.03, "a script runs")
            suspend(node.process)
            select_pause(0.15)
            node.signal(signal.SIGCONT)
            assert {client.read() for _ in range(5)} == {b"$-1\r\n"}
            return re.search(r" slow_turn .* request=script .*", node.log.read_text())

        turn = wait_until(pause_a_script, "the pause falls into a slice of the script")[0]
        request = re.search(r' slow_request .* request="EVAL" .*', node.log.read_text())[0]
    assert all(r'key="k\x22\x0a"' in line and HOST in line for line in (turn, request))


def test_the_load_of_short_connections_is_summed(cluster):
    node = cluster.nodes[1]

    def connect_often():
        for _ in range(50):
            with node.redis() as client:
                ask(client, [("CLIENT", "SETNAME", "brief"), ("GET", "brief/k")])
        return [row for row in clients(node, name=b"brief") if row.waits_for == "closed"]

    (row,) = wait_until(connect_often, "its connections have a row")
    assert (row.address, row.protocol, row.id) == (HOST, "redis", 0) and row.requests_per_s > 10


def test_the_wait_for_a_client_is_no_work(cluster):
    node = cluster.leader()
    with node.redis() as client:
        client.call("CLIENT", "SETNAME", "late")
        ask(client, [("RPUSH", "late/list", *[b"x" * 10000] * 100)] * 20)
        client.send(encode("LRANGE", "late/list", 0, -1) * 2)
        wait_until(lambda: clients(node, name=b"late")[0].waits_for == "unread", "it is late")
        assert len(client.read()) == len(client.read()) > 20_000_000
        with recording_all(node):
            client.call("KEYS", "*late")
    rows = slow(node, name=b"late", order=A.BY_TIME)
    read = next(row for row in rows if row.command == "LRANGE")
    assert read.queue_reason == "unread" and read.queue_us > read.reply_us
    (keys,) = (row for row in rows if row.command == "KEYS")
    assert (keys.key.key, keys.key.is_prefix, keys.keys) == (b"", True, 1)
