"""The LFU policies, OBJECT FREQ and OBJECT IDLETIME, as real clients see them at a follower."""

import re
import subprocess

import pymemcache
import pytest
import redis

from kvcluster import HOST, WITH_REDIS, wait_until

pytestmark = pytest.mark.cluster(fresh=True, options=[WITH_REDIS])


def connect(node):
    return redis.Redis(HOST, node.ports["redis"], socket_timeout=60)


@pytest.fixture
def client(cluster):
    with connect(cluster.followers()[0]) as client:
        wait_until(lambda: client.set("k", 1, ex=2**31 - 1), "the cluster has its settings")
        client.delete("k")
        yield client


def read(client, key, times):
    batch = client.pipeline(transaction=False)
    for _ in range(times):
        batch.get(key)
    assert all(batch.execute())


def test_redis_cli_finds_the_hot_keys_at_another_node(cluster, client):
    assert client.set("cold:0", 1)
    with pytest.raises(redis.ResponseError, match="An LFU maxmemory policy is not selected"):
        client.object("freq", "cold:0")
    assert client.execute_command("CONFIG SET", "maxmemory-policy", "allkeys-lfu",
                                  "lfu-log-factor", 10, "lfu-decay-time", 1)
    assert client.mset({"hot": 1, "warm": 1, **{f"cold:{i}": 1 for i in range(300)}})
    read(client, "hot", 20000)
    read(client, "warm", 100)
    levels = [client.object("freq", key) for key in ("hot", "warm", "cold:1", "absent")]
    assert levels[0] > levels[1] > 4 and levels[2:] == [1, None]
    with connect(cluster.leader()) as other:
        wait_until(lambda: other.object("freq", "warm") >= levels[1], "the reads are reported")
        assert other.eval("return redis.call('OBJECT', 'FREQ', KEYS[1])", 1, "hot") >= levels[0] - 2
        assert other.object("idletime", "cold:1") == 0
    found = subprocess.run(["redis-cli", "-h", HOST, "-p", str(cluster.leader().ports["redis"]),
                            "--hotkeys"], capture_output=True, text=True, check=True).stdout
    assert re.findall(r'counter: \d+\s+keyname: "?(\w+)', found)[:2] == ["hot", "warm"]


USES = {
    "read": "GET read",
    "locked": "SET locked 2 NX",
    "kept": "PERSIST kept",
    "renewed": "EXPIRE renewed 999 XX",
    "taken": "MSETNX new 1 taken 1",
    "target": "COPY read target",
    "source": "SUNIONSTORE union source",
    "stream": "XREAD BLOCK 1 STREAMS stream $",
}


def test_a_clean_up_finds_the_idle_keys_and_no_others(cluster, client):
    def idle_times(client, keys):
        batch = client.pipeline(transaction=False)
        for key in keys:
            batch.object("idletime", key)
        return dict(zip(keys, batch.execute()))

    # Short names that follow their revisions, and enough keys for a long read.
    short, many = [str(i) for i in range(100, 200)], [f"key:{i}" for i in range(2000)]
    assert client.config_set("maxmemory-policy", "allkeys-lru")
    assert all(client.set(key, 1) for key in short)
    assert client.mset(dict.fromkeys(["idle", *USES.keys() - {"source", "stream"}, *many], 1))
    assert client.xadd("stream", {"a": 1}) and client.sadd("source", "member")
    wait_until(lambda: client.object("idletime", "source") >= 2, "the keys become idle")
    # As in Redis, these are no uses.
    assert client.type("idle") and client.ttl("idle") and client.object("encoding", "idle")
    assert client.get("read") and client.object("idletime", "read") == 0
    for command in USES.values():
        client.execute_command(*command.split())
    assert all(map(client.get, short)) and all(client.mget(many))
    with connect(cluster.leader()) as other:
        def are_used():
            times = idle_times(other, ["idle", *USES, *short, *many])
            return times.pop("idle") >= max(times.values()) + 2

        wait_until(are_used, "the reads are reported")
    # A long read may use any key through its patterns.
    assert client.rpush("list", *range(3000)) and client.sort("list", get="weight:*")
    assert client.object("idletime", "idle") <= 1


def test_items_of_memcached_follow_the_policy(cluster, client):
    assert client.execute_command("CONFIG SET", "maxmemory", "4mb",
                                  "maxmemory-policy", "allkeys-lfu")
    cache = pymemcache.Client((HOST, cluster.leader().ports["client"]), default_noreply=False)
    hot = [f"hot{i}" for i in range(200)]
    assert cache.set_many(dict.fromkeys(hot, b"v" * 4000)) == []
    for _ in range(3):
        assert len(cache.get_many(hot)) == len(hot)
    wait_until(lambda: client.object("freq", "memcached/hot199") == 4, "the reads are reported")
    for first in range(0, 3000, 30):
        assert cache.set_many({f"scan{i}": b"v" * 4000 for i in range(first, first + 30)}) == []
    assert client.dbsize() < 1100 and len(cache.get_many(hot)) == len(hot)
    cache.close()
