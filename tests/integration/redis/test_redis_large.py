"""Clients of redis cannot ask for pages, so they get more than work-limit and reply-limit."""

import pytest
import redis

from kvcluster import HOST, WITH_REDIS
from kvd_process import Kvd

NAMES = [b"%06d" % i for i in range(120000)]
PIECES = [NAMES[i:i + 20000] for i in range(0, len(NAMES), 20000)]
MIB = b"x" * 2**20


@pytest.fixture
def client(tmp_path):
    with Kvd(tmp_path, WITH_REDIS) as node:
        with redis.Redis(HOST, node.redis_port) as connection:
            yield connection


def test_many_elements_come_whole(client):
    for names in PIECES:
        pairs = {name: name for name in names}
        client.mset(pairs)
        client.hset("hash", mapping=pairs)
        client.zadd("zset", pairs)
        client.sadd("set", *names)
        client.rpush("list", *names)
    assert client.keys("[0-9]*") == NAMES
    assert client.hgetall("hash") == dict(zip(NAMES, NAMES))
    assert client.smembers("set") == client.sunion("set", "none") == set(NAMES)
    assert client.zrange("zset", 0, -1) == client.lrange("list", 0, -1) == NAMES
    assert client.pipeline().lrange("list", 0, -1).hkeys("hash").execute() == [NAMES, NAMES]
    assert client.pipeline(transaction=False).hvals("hash").llen("list").delete("hash") \
        .execute() == [NAMES, len(NAMES), 1]


def test_many_bytes_come_whole_up_to_a_limit(client):
    client.set("key", MIB)
    for i in range(20):
        client.hset("hash", i, MIB)
        client.rpush("list", MIB)
    assert client.hvals("hash") == client.lrange("list", 0, -1) == [MIB] * 20
    assert client.mget(["key"] * 200) == [MIB] * 200
    assert client.pipeline().mget(["key"] * 40).execute() == [[MIB] * 40]
    with pytest.raises(redis.ResponseError, match=r"more than 134217728 bytes \(limit read-bytes"):
        client.pipeline().mget(["key"] * 200).execute()
    assert client.ping()
