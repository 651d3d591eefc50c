"""Deletions of many packed keys on nodes with little memory. capped.Cluster checks at its end that
each node is alive, and has stayed within its limit."""

import contextlib

import pytest

import capped
import packed_keys
from ended import SANITIZE
from kvcluster import MIB, kv
from resp import ask

pytestmark = pytest.mark.skipif(bool(SANITIZE), reason="a sanitizer has its own memory")

KEYS = 300000
# The tombstone, the event, and the head of the value that leaves its pack. A copy of each record
# would add 330 bytes.
BYTES_PER_KEY = 200


def by_range(node):
    with contextlib.closing(node.client()) as client:
        assert client.call(delete=packed_keys.DELETE, deadline_ms=60000).delete.deleted == KEYS


def in_a_transaction(node):
    with contextlib.closing(node.client()) as client:
        reply = client.call(txn=kv.Txn(then=[kv.Request(delete=packed_keys.DELETE)]),
                            deadline_ms=60000)
        assert reply.txn.replies[0].delete.deleted == KEYS


def by_names(node):
    with node.redis() as client:
        assert client.call("UNLINK", *map(packed_keys.name, range(KEYS))) == b":%d\r\n" % KEYS


def by_flush(node):
    with node.redis() as client:
        assert client.call("FLUSHALL") == b"+OK\r\n"


def in_multi(node):
    with node.redis() as client:
        assert ask(client, [("MULTI",), ("FLUSHDB",), ("EXEC",)])[-1] == b"*1\r\n+OK\r\n"


def by_a_script(node):
    with node.redis() as client:
        assert client.call("EVAL", "return redis.call('flushall')", 0) == b"+OK\r\n"


@pytest.mark.parametrize("delete", [by_range, in_a_transaction, by_names, by_flush, in_multi,
                                    by_a_script])
def test_a_deletion_copies_no_values(tmp_path, delete):
    with capped.Cluster(tmp_path, 512 * MIB, nodes=1) as cluster:
        node = cluster.nodes[1]
        packed_keys.load(cluster, KEYS)
        with packed_keys.rise_of(node) as rise:
            delete(node)
        assert packed_keys.count(node) == 0
        request_bytes = 100 * KEYS if delete is by_names else 0
        assert rise.bytes < BYTES_PER_KEY * KEYS + request_bytes


def test_refusals_copy_no_values(tmp_path):
    with capped.Cluster(tmp_path, 512 * MIB, nodes=1) as cluster:
        node = cluster.nodes[1]
        packed_keys.load(cluster, KEYS)
        with packed_keys.rise_of(node) as rise:
            reply = node.call(delete=kv.Delete(ranges=[packed_keys.RANGE], return_previous=True))
        assert reply.hint.limit == "reply-limit" and rise.bytes < 8 * MIB
        # It writes up to its limit of 64 MiB, and is undone.
        with packed_keys.rise_of(node) as rise, node.redis() as client:
            assert b"would write more" in client.call("SWAPDB", 0, 1)
        assert packed_keys.count(node) == KEYS and rise.bytes < 96 * MIB
