"""Exact expiry, long TTLs and eviction, as a client of Redis sees them at a follower."""

import time
from collections.abc import Iterator

import pytest
import redis

from ended import SANITIZE
from kvcluster import HOST, WITH_REDIS, Cluster, kv, wait_until

pytestmark = pytest.mark.cluster(fresh=True, options=[WITH_REDIS])


def connect(cluster: Cluster, database: int = 0) -> redis.Redis:
    return redis.Redis(HOST, cluster.followers()[0].ports["redis"], database, socket_timeout=60)


@pytest.fixture
def client(cluster: Cluster) -> Iterator[redis.Redis]:
    with connect(cluster) as client:
        wait_until(lambda: client.set("k", 1, ex=2**31 - 1), "the cluster has its settings")
        client.delete("k")
        yield client


def let_pass(seconds: float) -> None:
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        pass


def test_no_read_sees_a_due_key_or_field(client: redis.Redis) -> None:
    reads = ["GET k", "EXISTS k", "KEYS *", "DBSIZE", "EVAL_RO return(redis.call('get','k')) 0"]
    for read in reads * 20:
        client.set("k", "v", px=10)
        let_pass(0.011)
        assert not client.execute_command(*read.split()), read
        client.set("k", "v", px=1)
        let_pass(0.002)
        assert not client.execute_command(*read.split()), read
    for _ in range(50):
        client.hset("h", mapping={"a": 1, "b": 2})
        client.execute_command("HPEXPIRE h 1 FIELDS 1 a")
        let_pass(0.002)
        assert client.hkeys("h") == [b"b"]


def test_remaining_times_are_current(client: redis.Redis) -> None:
    before = time.monotonic()
    client.set("k", 1, px=100_000)
    let_pass(0.2)
    passed_ms = 100_000 - client.pttl("k")
    assert 199 <= passed_ms <= 1000 * (time.monotonic() - before) + 1


@pytest.mark.parametrize(
    "command, answer",
    [
        ("SETNX z 1", 1),
        ("INCR z", 1),
        ("LPUSH z a", 1),
        ("GET z", None),
        ("DBSIZE", 0),
        ("EVAL return(redis.call('incr','z')) 0", 1),
        ("EVAL return(redis.call('dbsize')) 0", 0),
    ],
)
def test_the_last_of_many_due_keys_is_absent(
    client: redis.Redis, command: str, answer: object
) -> None:
    n = 5000 if SANITIZE else 50000  # the script must end within the deadline of a write
    client.eval(f"for i = 1, {n} do redis.call('psetex', i > 1 and i or 'z', 1, 7) end", 0)
    let_pass(0.002)
    assert client.execute_command(*command.split()) == answer
    assert client.dbsize() == (answer or 0)


def test_any_time_that_redis_takes(client: redis.Redis) -> None:
    assert client.set("k", 1, ex=2**31 - 1) and client.ttl("k") > 2**31 - 100
    wait_until(lambda: client.execute_command("EXPIRETIME k") > 3e9, "the epoch is set")
    assert client.pexpireat("k", 2**63 - 1)
    assert client.execute_command("PEXPIRETIME k") > 2**63 - 10_000
    assert client.execute_command("EXPIRETIME k") > 2**63 // 1000 - 10
    assert client.expireat("k", 4_000_000_000)
    assert client.execute_command("EXPIREAT k 4000000000 XX") == 1
    assert client.execute_command("EXPIREAT k 3000000000 GT") == 0


def flood(client: redis.Redis, hot: list[str], ex: int | None = None) -> None:
    """Writes 12 MB, and reads the hot keys meanwhile."""
    for first in range(0, 3000, 30):
        batch = client.pipeline(transaction=False)
        for i in range(first, first + 30):
            batch.set(f"app:{i}", b"v" * 4000, ex=ex)
        batch.execute()
        assert all(client.get(key) for key in hot)


@pytest.mark.parametrize("policy", ["allkeys-lru", "volatile-lfu", "volatile-ttl"])
def test_a_policy_evicts_only_keys_of_redis(
    cluster: Cluster, client: redis.Redis, policy: str
) -> None:
    native = cluster.leader().client().call
    assert client.set("taken", 1)
    for key in [b"taken", *(b"native%d" % i for i in range(100))]:
        native(put=kv.Put(key=key, value=b"v", ttl_ms=500_000))
    assert client.execute_command("CONFIG SET", "maxmemory", "4mb", "maxmemory-policy", policy)
    assert client.config_get("maxmemory-policy") == {"maxmemory-policy": policy}
    with connect(cluster, 1) as cache:
        assert cache.set("endless", 1) and cache.set("hot", 1, ex=9000)
        assert cache.set("cold", 1, ex=9000)
        flood(cache, ["hot"], ex=1000)
        flood(cache, ["hot"], ex=1000)
        assert 700 < cache.dbsize() < 1100
        assert cache.exists("endless") == policy.startswith("volatile")
        assert cache.exists("cold") == (policy == "volatile-ttl")
    assert client.dbsize() == 101
    assert client.config_set("maxmemory-policy", "noeviction")
    with pytest.raises(redis.ResponseError, match="maxmemory|OOM"):
        flood(client, [])


def test_the_cache_prefix_holds_in_each_database(cluster: Cluster, client: redis.Redis) -> None:
    cluster.leader().client().call(config_set=kv.ConfigSet(name="cache-prefix", text=b"app:"))
    assert client.config_set("maxmemory", "4mb")
    with connect(cluster, 15) as cache:
        assert cache.set("kept", 1) and cache.set("app:hot", 1)
        flood(cache, ["app:hot"])
        assert cache.exists("kept") and cache.dbsize() < 1100
