"""A limit of kvd's own is all or nothing: a request gets the peer's answer, or changes nothing.

Each command of the tables meets each setting that is a limit, at each place where a program can put
it. Each fixed limit has a request that exceeds it (whole/). A command or a row of the manual's
limits without a case fails. No node of 512 MiB may die, and no leader may lose its term.

A plain run sends a seeded share to one node. KV_LONG sends all cases to three nodes, and adds the
limits whose default size takes time."""

import contextlib
import socket
from collections.abc import Callable, Iterator

import capped
import etcdapi
import pytest
from dynamo import Dynamo
from ended import SANITIZE
from kvcluster import HOST, LONG, MIB, kv
from memcached import Memcached, memcached_server
from resp import Resp, ask
from whole import of_dynamodb, of_etcd, of_kvd, of_memcached, of_redis, rows
from whole.judge import CHANNEL, LOWERED, NO_LIMIT, Judge

CAP = (4096 if SANITIZE else 512) * MIB  # a sanitizer's own memory is resident too
SHARE = 1 if LONG else 0.04
# These have all their cases in each run: a read, a pop, a write and a script.
ALWAYS = ("lrange @list 0 -1", "lpop @list 99000", "setex new 1000 BIG", "fcall_ro f 1 @zset")
LIMITS = set(LOWERED) - {NO_LIMIT}
OF_CLUSTER = of_kvd.of_cluster()


@pytest.fixture(name="judge")
def judge_fixture(request, tmp_path) -> Iterator[Judge]:
    """A follower's network threads learn of a setting late, so it gets only the fixed limits."""
    with capped.Cluster(tmp_path, CAP, nodes=3 if LONG else 1) as cluster:
        is_fixed = LONG and "limits_of" in request.node.name
        node = cluster.followers()[0] if is_fixed else cluster.leader()
        with contextlib.closing(Judge(node)) as judge:
            yield judge


@pytest.fixture(name="is_drawn")
def is_drawn_fixture(r) -> Callable[[str], bool]:
    return lambda name: r.random() < SHARE or name in ALWAYS


@pytest.mark.parametrize("page", rows.ROWS)
def test_each_row_of_limits_has_cases(page: str) -> None:
    assert rows.rows_of(page) - set(rows.ROWS[page]) == set(), "add these to whole/rows.py"
    assert rows.rows_of(page) or not rows.ROWS[page], "the page's table is not found"


@pytest.fixture(name="redis_cases")
def redis_cases_fixture(judge: Judge, redis: str) -> Iterator[of_redis.Cases]:
    with judge.node.redis() as ours, Resp(redis, 60) as theirs, Resp(redis) as subscriber:
        # It counts in the answers of PUBLISH, and reads no message.
        theirs.call("config", "set", "client-output-buffer-limit", "pubsub 0 0 0")
        subscriber.call("subscribe", CHANNEL)
        yield of_redis.Cases(ours, theirs)


def test_commands_of_redis(judge: Judge, redis_cases: of_redis.Cases, is_drawn) -> None:
    judge.run(redis_cases.lowered(is_drawn))
    judge.conclude(rows.limits_of("lowered"), LIMITS)


def test_a_full_store_runs_what_a_full_redis_runs(
    judge: Judge, redis_cases: of_redis.Cases
) -> None:
    assert redis_cases.refused_when_full(lambda: judge.lowered("data-limit", -100_000)) == set()


def test_only_those_commands_exceed_the_data_limit_and_only_by_4_mib(judge: Judge) -> None:
    with judge.node.redis() as client:
        ask(client, [("set", "large", b"v" * 8 * MIB), ("set", "a", 1), ("set", "b", 1)])
        with judge.lowered("data-limit", -MIB):
            for transaction in (
                [("eval", "redis.call('expire', 'a', 99) redis.call('set', 'c', 1)", 0)],
                [("multi",), ("expire", "a", 99), ("set", "c", 1), ("exec",)],
            ):
                assert b"OOM" in b"".join(ask(client, transaction))
            assert ask(client, [("ttl", "a"), ("expire", "a", 99)]) == [b":-1\r\n", b":1\r\n"]
        with judge.lowered("data-limit", -5 * MIB):
            assert client.call("expire", "b", 99).startswith(b"-OOM")


def test_fixed_limits_of_redis(judge: Judge, redis_cases: of_redis.Cases) -> None:
    judge.run(redis_cases.fixed(of_redis.fixed_limits()))
    judge.conclude(refused=rows.limits_of("redis"))


def test_a_refused_read_spares_only_its_keys_and_only_in_its_pipeline(judge: Judge) -> None:
    refused = ("sort_ro", "list", *["get", "#"] * 65)
    with judge.node.redis() as client:
        ask(client, [("rpush", "list", 1), ("set", "other", 1)])
        writes = [("rpush", "list", 2), ("del", "other"), ("ltrim", "list", 0, 0), ("flushdb",)]
        answers = ask(client, [refused, *writes, ("llen", "list")])
        assert [answer[:2] for answer in answers] == [b"-E", b":2", b":1", b"-E", b"-E", b":2"]
        assert client.call(*refused).startswith(b"-ERR")
        assert client.call("del", "list") == b":1\r\n"


def test_commands_of_kvd(judge: Judge, is_drawn) -> None:
    with judge.node.redis() as connection:
        keys = of_redis.Server(connection)
        judge.run(of_kvd.lowered(judge, keys, is_drawn))
        judge.run(of_kvd.fixed(judge, keys))
    judge.conclude(refused=rows.limits_of("kvd"))


@pytest.mark.parametrize("limit", [one for one in OF_CLUSTER if LONG or len(OF_CLUSTER[one]) < 99])
def test_limits_of_the_cluster(judge: Judge, limit: str) -> None:
    assert rows.limits_of("cluster") <= set(OF_CLUSTER)
    *admitted, last = OF_CLUSTER[limit]
    for request in admitted:
        judge.ask(**request)
    before = of_kvd.lists_of(judge)
    assert judge.client.call(**last).code in (kv.TOO_LARGE, kv.BUSY, kv.INVALID)
    assert of_kvd.lists_of(judge) == before


@pytest.fixture(name="etcds")
def etcds_fixture(judge: Judge, tmp_path) -> Iterator[tuple[etcdapi.Etcd, etcdapi.Etcd]]:
    """Clients of kvd, and of an etcd whose own limits are out of the way."""
    options = "--max-txn-ops=9000", f"--max-request-bytes={20 * MIB}"
    with etcdapi.etcd_server(tmp_path, *options) as port:
        with judge.node.connect(etcdapi.Etcd) as ours, etcdapi.Etcd(port) as theirs:
            yield ours, theirs


def test_etcd(judge: Judge, etcds) -> None:
    judge.run(of_etcd.fixed(*etcds))  # first: a change of value-limit clears etcd's own limit
    judge.run(of_etcd.lowered(*etcds))
    judge.conclude(refused=rows.limits_of("etcd"))


@pytest.fixture(name="memcacheds")
def memcacheds_fixture(judge: Judge, tmp_path) -> Iterator[tuple[Memcached, Memcached]]:
    """Clients of kvd and of Memcached. Neither evicts an item."""
    judge.ask(config_set={"name": "cache-prefix", "text": b""})
    connection = socket.create_connection((HOST, judge.node.ports["client"]))
    with Memcached(connection) as ours, memcached_server(tmp_path) as theirs:
        yield ours, theirs


def test_memcached(judge: Judge, memcacheds) -> None:
    judge.run(of_memcached.lowered(*memcacheds))
    judge.run(of_memcached.fixed(*memcacheds))
    judge.conclude(rows.limits_of("memcached"), {"reply-limit", "value-limit", "data-limit"})


def test_dynamodb(judge: Judge) -> None:
    with contextlib.closing(judge.node.connect(Dynamo)) as db:
        judge.run(of_dynamodb.cases(db))
    judge.conclude(refused=rows.limits_of("dynamodb") | {"reply-limit", "value-limit"})


if LONG:

    def test_large_limits_of_redis(judge: Judge, redis_cases: of_redis.Cases) -> None:
        judge.run(redis_cases.fixed(of_redis.large_limits()))
        judge.run(redis_cases.long_multis())
        judge.conclude(rows.limits_of("large"))

    def test_large_limits_of_etcd(judge: Judge, etcds) -> None:
        judge.run(of_etcd.large(*etcds))
        judge.conclude(rows.limits_of("large etcd"))

    def test_large_limits_of_memcached(judge: Judge, memcacheds) -> None:
        judge.run(of_memcached.large(*memcacheds))
        judge.conclude(rows.limits_of("large memcached"))
