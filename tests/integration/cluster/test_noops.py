"""Writes that change nothing skip the log, in each protocol and at each node."""

import contextlib
import signal

import pytest

from dynamo import Dynamo, item
from etcdapi import Etcd, pb
from kvcluster import WITH_REDIS, Cluster, kv, wait_until
from memcached import STORED, Memcached, store
from resp import ask, decode, say
from tls_clients import dial

POLLS = {"LPOP q": b"$-1", "RPOP q 2": b"*-1", "SPOP q": b"$-1", "ZPOPMIN q": b"*0",
         "DEL q r": b":0", "UNLINK q": b":0", "GETDEL q": b"$-1", "RPOPLPUSH q r": b"$-1",
         "LMPOP 2 q r LEFT": b"*-1"}
REFUSALS = {"SET lock you NX PX 9000": b"$-1", "SETNX lock you": b":0", "SET q you XX": b"$-1",
            "SET lock you NX GET": b"$2\r\nme", "SET lock you IFEQ other": b"$-1",
            "MSETNX lock you q you": b":0", "HSETNX hash a 2": b":0", "HDEL hash b": b":0",
            "SADD set a": b":0", "SREM set b": b":0", "SMOVE set other b": b":0",
            "ZADD zset NX 2 a": b":0", "ZREM zset b": b":0", "ZREMRANGEBYSCORE q 0 1": b":0",
            "LPUSHX q a": b":0", "LREM q 0 a": b":0", "EXPIRE q 5": b":0", "PERSIST q": b":0",
            "RENAME q r": b"-ERR no such key"}
UNLOCK = "return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1]) or 0"
LIBRARY = """#!lua name=noops
redis.register_function('poll', function(keys) return redis.call('RPOP', keys[1]) end)"""


@pytest.fixture(params=["alone", "leader", "follower"])
def place(request, tmp_path):
    """The node that clients ask, and a function that checks a no-op there."""
    nodes = 1 if request.param == "alone" else 3
    with Cluster(tmp_path, nodes=nodes, options=[WITH_REDIS]) as cluster:
        leader = cluster.leader()

        def skips_log(call, expected):
            # A session causes entries of its own, and a follower may lack the last write.
            def leaves_index():
                index = leader.ask_status().last_index
                assert call() == expected
                return leader.ask_status().last_index == index

            wait_until(leaves_index, f"the write that answers {expected!r} skips the log")

        yield cluster.followers()[0] if request.param == "follower" else leader, skips_log


def check_redis(node, skips_log):
    with node.redis() as client:
        for line in "SET lock me", "HSET hash a 1", "SADD set a", "ZADD zset 1 a":
            say(client, line)
        for line, answer in {**POLLS, **REFUSALS}.items():
            skips_log(lambda: say(client, line), answer + b"\r\n")
        sha1 = decode(client.call("SCRIPT", "LOAD", UNLOCK))
        client.call("FUNCTION", "LOAD", LIBRARY)
        skips_log(lambda: client.call("EVAL", UNLOCK, 1, "lock", "you"), b":0\r\n")
        skips_log(lambda: client.call("EVALSHA", sha1, 1, "lock", "you"), b":0\r\n")
        skips_log(lambda: say(client, "FCALL poll 1 q"), b"$-1\r\n")
        multi = [["MULTI"], ["GET", "lock"], ["LPOP", "q"], ["EXEC"]]
        skips_log(lambda: ask(client, multi)[-1], b"*2\r\n$2\r\nme\r\n$-1\r\n")

        say(client, "WATCH lock")
        assert node.put(b"lock", b"me").code == kv.OK
        assert ask(client, multi)[-1] == b"*-1\r\n"
        assert client.call("EVALSHA", sha1, 1, "lock", "me") == b":1\r\n"


def check_memcached(node, skips_log):
    with Memcached(dial(node.ports["client"], None)) as client:
        assert client.call(store(b"item", b"1")) == STORED
        for command, answer in {
            store(b"item", b"2", b"add"): b"NOT_STORED",
            store(b"item", b"2", b"cas", more=b" 99999"): b"EXISTS",
            store(b"q", b"2", b"cas", more=b" 99999"): b"NOT_FOUND",
            store(b"q", b"2", b"replace"): b"NOT_STORED",
            store(b"q", b"2", b"append"): b"NOT_STORED",
            b"delete q\r\n": b"NOT_FOUND",
            b"incr q 1\r\n": b"NOT_FOUND",
            b"touch q 5\r\n": b"NOT_FOUND",
            b"md q\r\n": b"NF",
            b"ms item 1 ME\r\n2\r\n": b"NS",
        }.items():
            skips_log(lambda: client.call(command), answer + b"\r\n")


def check_native(node, skips_log):
    take = kv.Txn(compares=[kv.Compare(range=kv.KeyRange(start=b"native"), exists=False)],
                  then=[kv.Request(put=kv.Put(key=b"native", value=b"me"))],
                  otherwise=[kv.Request(get=kv.Get(key=b"native"))])
    with contextlib.closing(node.client()) as client:
        assert client.call(txn=take).txn.succeeded
        skips_log(lambda: client.call(txn=take).txn.replies[0].get.kv.value, b"me")
        skips_log(lambda: client.put(b"native", b"you", if_absent=True).code, kv.EXISTS)
        skips_log(lambda: client.call(list_pop=kv.ListPop(key=b"q")).code, kv.OK)


def check_etcd(node, skips_log):
    take = dict(compare=[pb.Compare(key=b"etcd", target=pb.Compare.CREATE, create_revision=0)],
                success=[pb.RequestOp(request_put=pb.PutRequest(key=b"etcd", value=b"me"))],
                failure=[pb.RequestOp(request_range=pb.RangeRequest(key=b"etcd"))])
    with node.connect(Etcd) as client:
        assert client.Txn(**take).succeeded
        skips_log(lambda: client.Txn(**take).responses[0].response_range.kvs[0].value, b"me")
        skips_log(lambda: client.DeleteRange(key=b"q").deleted, 0)
        skips_log(lambda: client.DeleteRange(key=b"q", range_end=b"r").deleted, 0)


def check_dynamodb(node, skips_log):
    with contextlib.closing(node.connect(Dynamo)) as db:
        table = db.create()
        table.put(p="lock")
        new = {"ConditionExpression": "attribute_not_exists(p)"}
        key = {"Key": item(p="lock")}
        for operation, request in [("PutItem", {"Item": item(p="lock")}), ("DeleteItem", key),
                                   ("UpdateItem", {**key, "UpdateExpression": "REMOVE a"})]:
            skips_log(lambda: table.ask(operation, **request, **new).error,
                      "ConditionalCheckFailedException")
        skips_log(lambda: table.ask("DeleteItem", Key=item(p="absent")).error, None)


def test_each_protocol(place):
    for check in check_native, check_etcd, check_dynamodb, check_memcached, check_redis:
        check(*place)


@pytest.mark.cluster(nodes=1, options=[WITH_REDIS], fresh=True)
def test_redis_workers_of_one_node(node):
    with node.redis() as client:
        assert say(client, "SET other 1") == b"+OK\r\n"
        index = node.ask_status().last_index
        answers = ask(client, [poll.split() for poll in POLLS] * 100)
        assert [answer.strip() for answer in answers] == list(POLLS.values()) * 100
        assert node.ask_status().last_index == index

        pop, push = ["LPOP", "q"], ["RPUSH", "q", "a"]
        for _ in range(20):
            answers = ask(client, [pop, push, pop, pop])
            assert answers == [b"$-1\r\n", b":1\r\n", b"$1\r\na\r\n", b"$-1\r\n"]

        assert ask(client, [push, ["PEXPIRE", "q", 1]]) == [b":1\r\n"] * 2
        wait_until(lambda: say(client, "SPOP q") == b"$-1\r\n", "the list has expired")


@pytest.mark.cluster(fresh=True)
def test_a_leader_needs_a_quorum_but_no_entry(cluster, node):
    pop = kv.ListPop(key=b"q")
    followers = cluster.followers()
    with contextlib.closing(node.client()) as client:
        assert client.put(b"other", b"").code == kv.OK
        index = node.ask_status().last_index
        assert client.call(list_pop=pop).code == kv.OK
        assert node.ask_status().last_index == index

        try:
            for follower in followers:
                follower.signal(signal.SIGSTOP)
            assert client.call(list_pop=pop, deadline_ms=200).code == kv.NO_LEADER
        finally:
            for follower in followers:
                follower.signal(signal.SIGCONT)
