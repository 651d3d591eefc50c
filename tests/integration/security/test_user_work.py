"""The limits of a user's work: for one command, and for each second."""

import base64
import socket

import pytest
from dynamo import Dynamo, item
from dynamo_cases import delete_table, new_index, set_ttl
from gatewayapi import Gateway
from kvcluster import HOST, REPLY, WITH_REDIS, Cluster, kv, wait_until
from memcached import Memcached
from resp import ask, encode
from shards import Shards
from shards_kvctl import ok
from usagecase import PASSWORD, done, grants, log_in, set_user, switch_on

OK = b"+OK\r\n"
BOUND = b"more work than the 10000 elements"
ENDLESS = "redis.call('set', 'a:k', 1) while true do redis.pcall('hgetall', 'a:h') end"
# At a rate of 100 elements a second, this leaves a debt of minutes.
COSTLY = kv.Script(text=b"for i = 1, 4000000 do end")


@pytest.fixture(scope="module", name="cluster")
def fixture_cluster(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("work"), options=[WITH_REDIS]) as cluster:
        leader = cluster.leader()
        with leader.redis() as client:
            client.call("HSET", "a:h", *range(400))
            client.call("RPUSH", "a:l", *range(30000))
            client.call("SADD", "a:s", *range(30000))
            client.call("HSET", "a:big", *range(60000))
            client.call("ZADD", "a:z", *[i // 2 for i in range(60000)])
            client.call("MSET", *[word for i in range(30000) for word in (f"a:n:{i}", i)])
        set_user(leader.admin(), "a", password=PASSWORD, grants=grants(b"a:"))
        switch_on(leader, leader.admin())
        yield cluster


@pytest.fixture(name="node", params=["leader", "follower"])
def fixture_node(cluster, request):
    return cluster.leader() if request.param == "leader" else cluster.followers()[0]


def limit(node, work=0, work_per_s=0):
    """Gives the user `a` these limits, and returns a client of it."""
    set_user(node.admin(), "a", work=work, work_per_s=work_per_s)
    return log_in(node, "a")


def redis_of(node):
    client = node.redis()
    assert client.call("AUTH", "a", PASSWORD) == OK
    return client


def revision(node):
    return node.admin().get(b"a:k").revision


# ---------------------------------------------------------------- one command

@pytest.mark.parametrize("commands", [
    [("EVAL", ENDLESS, 0)],
    [("EVAL_RO", "while true do end", 0)],
    [("EVAL", "redis.pcall('lrange', 'a:l', 0, -1) redis.call('del', 'a:l')", 0)],
    [("EVAL", "redis.pcall('hgetall', 'a:big') redis.call('del', 'a:big')", 0)],
    [("EVAL", "return #redis.call('keys', 'a:n:*')", 0)],
    [("SUNION", "a:s", "a:t")], [("SUNIONSTORE", "a:t", "a:s")], [("SORT", "a:l")],
    [("MULTI",), ("SET", "a:k", 1), ("SMEMBERS", "a:s"), ("DEL", "a:s"), ("EXEC",)],
    [("MULTI",), *[("INCR", "a:k")] * 11000, ("EXEC",)],
], ids=lambda commands: " ".join(map(str, commands[-1]))[:40])
def test_a_command_beyond_the_bound_changes_nothing(node, commands):
    limit(node, work=10000)
    before = revision(node)
    with redis_of(node) as client:
        answer = ask(client, commands)[-1]
        assert answer.startswith(b"-") and BOUND in answer, answer[:200]
    assert revision(node) == before


@pytest.mark.parametrize("command, n_items", [
    (("LRANGE", "a:l", 0, -1), 30000), (("HGETALL", "a:big"), 60000), (("HKEYS", "a:big"), 30000),
    (("SMEMBERS", "a:s"), 30000), (("ZRANGE", "a:z", 0, -1), 30000), (("KEYS", "a:n:*"), 30000),
], ids=lambda value: str(value[0]) if isinstance(value, tuple) else "")
def test_a_read_in_pieces_has_the_bound_for_each_piece(cluster, command, n_items):
    limit(cluster.leader(), work=10000)
    with redis_of(cluster.leader()) as client:
        answer = client.call(*command)
        assert answer.startswith(b"*%d\r\n" % n_items), answer[:200]


def test_each_command_of_a_pipeline_has_the_whole_bound(node):
    limit(node, work=10000)
    with redis_of(node) as client:
        answers = ask(client, [("SADD", "a:p", *range(4000)), ("SREM", "a:p", *range(4000))] * 20)
        assert set(answers) == {b":4000\r\n"}
        assert {answer[:4] for answer in ask(client, [("HGETALL", "a:h")] * 40)} == {b"*400"}


def test_a_range_comes_in_smaller_pages(node):
    client, keys, cursor = limit(node, work=10000), 0, b""
    every = kv.KeyRange(start=b"a:n:", special=kv.KeyRange.PREFIX)
    while True:
        page = done(client.call(range=kv.Range(range=every, cursor=cursor))).range
        assert len(page.kvs) <= 10000
        keys, cursor = keys + len(page.kvs), page.cursor
        if not page.more:
            break
    assert keys == 30000
    refusal = client.call(delete=kv.Delete(ranges=[every]))
    assert (refusal.code, refusal.hint.limit, refusal.hint.limit_value) == (
        kv.TOO_LARGE, "user-work", 10000)
    client = limit(node)
    assert len(done(client.call(range=kv.Range(range=every))).range.kvs) == 30000


def test_the_range_of_the_bound(cluster):
    for work in 9999, 16_000_001:
        reply = cluster.leader().admin().call(user_set=kv.UserSet(name="b", work=work))
        assert reply.code == kv.OUT_OF_BOUNDS


def test_kvctl_bounds_clients_without_a_login_and_a_snapshot_keeps_that(tmp_path):
    with Cluster(tmp_path, nodes=1, options=[WITH_REDIS]) as cluster:
        node = cluster.leader()
        assert node.kvctl("user", "add", "default", "--no-password", "--work", "10000",
                          "--work-per-s", "500000").returncode == 0
        assert node.kvctl("snapshot", "take").returncode == node.terminate() == 0
        node.start()
        cluster.wait_serving()
        assert "10000 elements a command, 500000 elements/s" in node.kvctl("user", "list").stdout
        with node.redis() as client:
            assert BOUND in client.call("EVAL", ENDLESS, 0)


def test_shards_agree_on_the_limits_also_when_they_are_lifted(tmp_path):
    with Shards(tmp_path, 2) as shards:
        for work in 20000, 0:
            shards[1].must(user_set=kv.UserSet(name="a", work=work, work_per_s=2 * work))
            ok(shards, "shard", "sync")
            [user] = shards[2].must(user_list=kv.UserList()).user_list.users
            assert (user.limits.work, user.limits.work_per_s) == (work, 2 * work)


@pytest.fixture(name="open_node")
def fixture_open_node(tmp_path):
    """All clients have the lowest bound, and a rate that only limits their waiting requests."""
    with Cluster(tmp_path, nodes=1) as cluster:
        set_user(cluster.leader().admin(), "default", work=10000, work_per_s=10**9)
        yield cluster.leader()


def test_the_jobs_and_scans_of_dynamodb_fit_the_bound(open_node):
    table = open_node.connect(Dynamo).create()
    table.fill(item(p=str(i), g=str(i), ends=2**32) for i in range(12000))
    table.call("UpdateTable", **new_index("by_g", g="S"))
    table.wait_active()
    set_ttl(table, True)
    assert len(table.items()) == len(table.items(IndexName="by_g")) == 12000
    delete_table(table)


def test_etcd_and_memcached_meet_the_bound(open_node):
    everything = dict.fromkeys(["key", "range_end"], base64.b64encode(b"\0").decode())
    address = HOST, open_node.ports["client"]
    with Memcached(socket.create_connection(address)) as cache, open_node.connect(Gateway) as etcd:
        assert not cache.talk(b"".join(b"set %d 0 0 0 noreply\r\n\r\n" % i for i in range(12000)))
        assert len(etcd.call("kv/range", everything)["kvs"]) == 12000
        assert etcd.ask("/v3/kv/deleterange", everything).code >= 400
        assert etcd.call("kv/range", {**everything, "count_only": True})["count"] == "12000"
        assert cache.call(b"flush_all\r\n") == b"OK\r\n"
        assert "kvs" not in etcd.call("kv/range", everything)


# ---------------------------------------------------------------- each second

def wait_for_debt(client):
    """A follower books a write when it applies it, which may be after the answer."""
    wait_until(lambda: client.get(b"a:k").code == kv.BUSY, "the user is in debt")
    refusal = client.get(b"a:k")
    assert (refusal.hint.limit, refusal.hint.limit_value) == ("user-work-per-s", 100)
    return refusal.hint.retry_after_ms


@pytest.mark.parametrize("request_, elements", [
    ({"script": COSTLY}, 20000),
    ({"script_read": COSTLY}, 20000),
    ({"set_members": kv.SetMembers(key=b"a:s")}, 30000),
], ids=["write", "long script", "long read"])
def test_work_leaves_a_debt_until_the_limit_is_lifted(node, request_, elements):
    limit(node)
    client = limit(node, work_per_s=100)
    done(client.call(**request_))
    assert elements * 5 < wait_for_debt(client) < elements * 20
    with redis_of(node) as waiting:
        waiting.send(encode("SET", "a:waited", node.number))
        done(log_in(node, "root").put(b"a:waited", b"by another user"))
        limit(node)
        assert waiting.read() == OK
    assert done(client.get(b"a:waited")).get.kv.value == b"%d" % node.number


def test_a_write_counts_on_all_nodes(cluster):
    limit(cluster.leader())
    done(limit(cluster.leader(), work_per_s=100).call(script=COSTLY))
    for node in cluster.nodes.values():
        wait_for_debt(log_in(node, "a"))


def test_a_pipeline_does_not_pass_before_its_first_debt(node):
    limit(node)
    client = limit(node, work=10000, work_per_s=100)
    for _ in range(200):
        client.send_request(script=COSTLY)
    replies = [client.receive(REPLY) for _ in range(200)]
    assert 1 <= sum(reply.code != kv.BUSY for reply in replies) <= 32


def test_a_pipeline_of_cheap_commands_is_answered(node):
    limit(node, work_per_s=1_000_000)
    with redis_of(node) as client:
        assert set(ask(client, [("EVAL", "return 1", 0), ("LLEN", "a:l")] * 100)) == {
            b":1\r\n", b":30000\r\n"}
