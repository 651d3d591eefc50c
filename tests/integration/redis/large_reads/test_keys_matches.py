"""In a script or a transaction, KEYS is bounded by its matches, not by the keys that it passes."""

import pytest

from kvcluster import WITH_REDIS, kv
from resp import ask, decode, say

pytestmark = pytest.mark.cluster(nodes=1, options=[WITH_REDIS, "--memory-limit=4GiB"])
SWEEP = """
local keys = redis.call('KEYS', ARGV[1])
for i = 1, #keys, 5000 do redis.call('DEL', unpack(keys, i, math.min(i + 4999, #keys))) end
return #keys"""
ONE_BY_ONE = """
local n = 0
for _, key in ipairs(redis.call('KEYS', ARGV[1])) do n = n + redis.call('DEL', key) end
return n"""


def fill(client, prefix, n):
    for first in range(0, n, 10_000):
        keys = [b"%b%012d" % (prefix, i) for i in range(first, first + 10_000)]
        client.call("MSET", *(word for key in keys for word in (key, 1)))


@pytest.fixture
def client(node):
    with node.redis() as client:
        assert say(client, "FLUSHALL") == b"+OK\r\n"
        yield client


@pytest.mark.parametrize("database, script", [(0, SWEEP), (10, ONE_BY_ONE)],
                         ids=["batches", "singly"])
def test_a_script_finds_and_deletes_its_keys(client, database, script):
    client.call("SELECT", database)
    fill(client, b"kept:", 100_000)
    fill(client, b"cache:", 200_000)
    one = [b"cache:000000123456"]
    for command in "EVAL", "EVAL_RO":
        assert decode(client.call(command, "return redis.call('KEYS', '*000000123456')", 0)) == one
    for other in ("GET", "none"), ("DEL", "none"):
        commands = [("MULTI",), ("KEYS", "?ache*123456"), ("KEYS", ""), other, ("EXEC",)]
        assert decode(ask(client, commands)[-1])[:2] == [one, []]
    assert decode(client.call("EVAL", script, 0, "*che:*")) == 200_000
    assert decode(say(client, "DBSIZE")) == 100_000


@pytest.mark.parametrize("database", [0, 10])
def test_a_script_matches_as_the_port_does(client, database):
    ask(client, [("SELECT", database), ("MSET", "", 1, "k", 1, "kvd", 1, b"\xff\xff\xff", 1)])
    for pattern in "", "*", "?", "?*", "*kvd*", "k*", "[^k]*", b"\xff*":
        found = client.call("EVAL", "return redis.call('KEYS', ARGV[1])", 0, pattern)
        assert found == client.call("KEYS", pattern)


def test_a_range_takes_a_glob(node, client):
    client.call("MSET", "a", 1, "ab1", 1, "ab2", 1, "ac3", 1, "ab4", 1)

    def read(text, offset=0, **fields):
        return node.call(range=kv.Range(range=kv.KeyRange(special=kv.KeyRange.ALL),
                                        glob=kv.KeyGlob(text=text, offset=offset), **fields))

    first = read(b"[0-9]", 2, keys_only=True, limit=3).range
    assert ([one.key for one in first.kvs], first.more) == ([b"ab1", b"ab2", b"ab4"], True)
    rest = read(b"*3", keys_only=True, cursor=first.cursor).range
    assert list(rest.kvs) == [kv.KeyValue(key=b"ac3")]
    assert read(b"*").code == read(b"*" * 1025, keys_only=True).code == kv.INVALID
