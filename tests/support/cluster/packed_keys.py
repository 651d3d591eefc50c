"""Many small keys that the nodes have packed, and what a command on them costs."""

import contextlib
import pathlib
import random
import types

import datasets
from kvcluster import HOST, kv, wait_until
from resp import encode

PREFIX = b"data/"
RANGE = kv.KeyRange(start=PREFIX, special=kv.KeyRange.PREFIX)
DELETE = kv.Delete(ranges=[RANGE])
VALUE_BYTES = 280
PER_COMMAND = 1000


def name(number):
    return b"%s%07d" % (PREFIX, number)


def batches(n):
    values = random.Random(1)
    for first in range(0, n, PER_COMMAND):
        yield [(name(i), values.randbytes(VALUE_BYTES))
               for i in range(first, min(n, first + PER_COMMAND))]


def load_released(node, n):
    """A release is built without optimization, so on a busy host a write can miss its 5 s."""
    with node.redis() as client:
        for batch in batches(n):
            words = [word for pair in batch for word in pair]
            wait_until(lambda: client.call("MSET", *words) == b"+OK\r\n", "a write is done", 120)


def load(cluster, n, by_redis=True, is_released=False):
    """Writes n keys with random values, and waits until each node has packed them."""
    leader = cluster.leader()
    if by_redis and is_released:
        load_released(leader, n)
    elif by_redis:
        packed = b"".join(encode("MSET", *(word for pair in batch for word in pair))
                          for batch in batches(n))
        errors = datasets.send((HOST, leader.ports["redis"]), packed)
        assert errors == [], set(errors)
    else:
        with contextlib.closing(leader.client()) as client:
            for batch in batches(n):
                pairs = [kv.StringPair(key=key, value=value) for key, value in batch]
                assert client.call(put_many=kv.PutMany(pairs=pairs)).code == kv.OK
    # A loose record has a head of 36 bytes, a place of 16 in its leaf, and an event of 8.
    for node in cluster.nodes.values():
        wait_until(lambda: node.part_bytes("data") + node.part_bytes("history")
                   < n * (VALUE_BYTES + 45), "the keys are packed", 60)


def count(node):
    reply = node.call(count=kv.Count(range=RANGE), deadline_ms=20000)
    assert reply.code == kv.OK, reply
    return reply.count.count


@contextlib.contextmanager
def rise_of(node):
    """Measures by how much the peak of a capped node's memory exceeds its memory at the start."""
    pathlib.Path(f"/proc/{node.process.pid}/clear_refs").write_text("5")
    rise, before = types.SimpleNamespace(), node.memory_bytes()
    yield rise
    rise.bytes = node.peak_bytes() - before
