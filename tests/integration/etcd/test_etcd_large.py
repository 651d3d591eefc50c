"""Responses of Range that exceed what a node may hold, and the sizes of Redis through etcd."""

import base64
import contextlib
import http.client
import json
import os

import pytest

from ended import SANITIZE
from etcdapi import Etcd, pb
from gatewayapi import Gateway, b64
from http2 import WINDOW_UPDATE, Http2, number_frame, request
from kvcluster import HOST, PATIENCE_S, wait_until

MB, KEYS = 1_000_000, 100
BIG = {"key": b"big/", "range_end": b"big0"}
MEMORY = "4GiB" if SANITIZE else "512MiB"  # a sanitizer has its own memory
pytestmark = pytest.mark.cluster(nodes=1, fresh=True, options=[f"--memory-limit={MEMORY}"])


@pytest.fixture
def client(node):
    with node.connect(Etcd) as connected:
        yield connected


@pytest.fixture
def stored(client):
    pairs = [(b"big/%03d" % number, bytes([number]) * MB) for number in range(KEYS)]
    for key, value in pairs:
        client.Put(key=key, value=value)
    return pairs


def has(response, pairs):
    """Keeps pytest from printing the values."""
    return [(each.key, each.value) for each in response.kvs] == pairs


def range_as_json(node, **fields):
    connection = http.client.HTTPConnection(HOST, node.ports["client"], timeout=PATIENCE_S)
    with contextlib.closing(connection):
        bounds = {name: b64(key) for name, key in BIG.items()}
        connection.request("POST", "/v3/kv/range", json.dumps({**bounds, **fields}))
        return json.load(connection.getresponse())


def begin_unread(reader, **fields):
    stream = reader.begin("Range", request("Range", **BIG, **fields))
    reader.read_until(lambda: reader.streams[stream].body)
    return stream


def delete_and_compact(client):
    client.DeleteRange(**BIG)
    client.Compact(revision=client.Put(key=b"other").header.revision)


def pinned_bytes(node):
    [pinned] = [value for name, value in node.metrics().items() if '"pinned"' in name]
    return pinned


def test_a_range_has_100_mb(node, client, stored):
    assert has(client.Range(**BIG, limit=10000), stored)
    assert has(client.Range(**BIG, sort_order="DESCEND", sort_target="MOD"), stored[::-1])
    answer = range_as_json(node, limit=KEYS - 1)
    assert (answer["more"], answer["count"]) == (True, str(KEYS))
    for each, pair in zip(answer["kvs"], stored[:-1], strict=True):
        assert (base64.b64decode(each["key"]), base64.b64decode(each["value"])) == pair


@pytest.mark.parametrize("is_past", [False, True])
def test_a_slow_reader_outlasts_a_compaction(node, client, stored, is_past):
    revision = client.Put(key=stored[-1][0]).header.revision - 1 if is_past else 0
    with node.connect(Http2, window=1000) as reader:
        stream = begin_unread(reader, revision=revision)
        delete_and_compact(client)
        wait_until(lambda: pinned_bytes(node) >= KEYS * MB, "only the view has the values")
        reader.send(number_frame(WINDOW_UPDATE, stream, 2 * KEYS * MB))
        assert reader.status(stream) == (0, "")
        assert has(*reader.streams[stream].messages(pb.RangeResponse), stored)


def test_readers_take_little_memory_and_none_when_they_have_gone(node, client, stored):
    with contextlib.ExitStack() as stack:
        for _ in range(10):
            begin_unread(stack.enter_context(node.connect(Http2, window=1000)))
        assert has(client.Range(**BIG), stored)
        delete_and_compact(client)
        wait_until(lambda: pinned_bytes(node) >= KEYS * MB, "only the views have the values")
    wait_until(lambda: pinned_bytes(node) < MB, "the views are closed")


def test_the_sizes_of_redis_stop_no_range_or_watch(node, client):
    pairs = [((b"big/%d" % number).ljust(32768), bytes(8 << 20)) for number in range(3)]
    with client.stream("Watch") as watch:
        watch.send(create_request=pb.WatchCreateRequest(**BIG, prev_kv=True))
        assert watch.receive().created
        for key, value in pairs + pairs[:1]:
            node.put(key, value)
            [event] = watch.receive().events
            assert (event.kv.key, len(event.kv.value)) == (key, len(value))
    assert has(client.Range(**BIG), pairs)
    assert has(client.Range(key=pairs[0][0] + b"\0", range_end=b"big0"), pairs[1:])
    assert sum(len(each.range_response.kvs) for each in client.RangeStream(**BIG)) == 3
    assert len(range_as_json(node)["kvs"]) == 3


def test_values_keep_the_limit_of_etcd_until_it_is_set(node, client):
    large = {"key": b"a", "value": bytes(2 * MB)}
    refusal = (3, "etcdserver: request is too large")
    assert client.error("Put", **large) == refusal
    assert client.error("Txn", success=[{"request_put": large}]) == refusal
    node.kvctl("config", "set", "value-limit", "4MiB")
    wait_until(lambda: client.begin("Put", **large).exception() is None, "the new limit")


def test_a_head_of_20_kb_is_answered(node):
    with node.connect(Gateway) as gateway:
        assert gateway.get("/version", cookie="a" * 20_000).code == 200


@pytest.mark.skipif(not os.environ.get("KV_LONG"), reason="it waits 30 s")
def test_a_reader_that_stops_loses_its_call_and_view(node, client, stored):
    with node.connect(Http2, window=1000) as reader:
        stream = begin_unread(reader)
        delete_and_compact(client)
        wait_until(lambda: pinned_bytes(node) >= KEYS * MB, "only the view has the values")
        wait_until(lambda: pinned_bytes(node) < MB, "the view is closed", 30 + PATIENCE_S)
        reader.send(number_frame(WINDOW_UPDATE, stream, KEYS * MB))
        assert reader.status(stream) == (1, "kvd: the client does not read the response")
