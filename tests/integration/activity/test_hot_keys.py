"""The sample of keys: a key with 1 % of the requests is named in time, with its rate."""

import contextlib
import random
import socket
import threading
import time

import pytest
from dynamo import Dynamo, item
from etcdapi import Etcd
from kvcluster import HOST, REPLY, THREADS, WITH_REDIS, kv, select_pause, wait_until
from memcached import Memcached, store
from resp import ask
from usagecase import done

pytestmark = pytest.mark.cluster(nodes=1, fresh=True, options=[WITH_REDIS, THREADS])
HOT = b"user:hot"
ROUND = 100


def hot_keys(node, **fields):
    return done(node.call(activity=kv.Activity(view=kv.Activity.HOT_KEYS, **fields))).activity


def speak_kvd(node):
    client = node.client()

    def send(keys, writes):
        for key in keys:
            client.send_request(**({"put": kv.Put(key=key, value=b"x")} if writes else
                                   {"get": kv.Get(key=key)}))
        assert all(client.receive(REPLY).code in (kv.OK, kv.NOT_FOUND) for _ in keys)

    return send


def speak_redis(node):
    client = node.redis()
    return lambda keys, writes: ask(client, [("SET", key, "x") if writes else ("GET", key)
                                             for key in keys])


def speak_memcached(node):
    client = Memcached(socket.create_connection((HOST, node.ports["client"])))
    return lambda keys, writes: client.talk(
        b"".join(store(key, b"x") if writes else b"get %s\r\n" % key for key in keys))


def speak_etcd(node):
    client = node.connect(Etcd)

    def send(keys, writes):
        calls = [client.begin("Put", key=key, value=b"x") if writes else
                 client.begin("Range", key=key) for key in keys]
        for call in calls:
            call.result()

    return send


def speak_dynamodb(node):
    client = node.connect(Dynamo)
    table = client.create().name

    def send(keys, writes):
        operation, member = ("PutItem", "Item") if writes else ("GetItem", "Key")
        client.send(b"".join(
            client.encode(operation, {"TableName": table, member: item(p=key.decode())})
            for key in keys))
        assert all(client.receive().status == 200 for _ in keys)

    return send


@contextlib.contextmanager
def load(send, writes):
    """Sends rounds in which HOT has a random place among a million other keys. Yields the list of
    the times at which they have ended."""
    ends, stop, chance = [], threading.Event(), random.Random(1)

    def run():
        while not stop.is_set():
            keys = [b"user:%d" % chance.randrange(1_000_000) for _ in range(ROUND)]
            keys[chance.randrange(ROUND)] = HOT
            send(keys, writes)
            ends.append(time.monotonic())

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield ends
    finally:
        stop.set()
        thread.join()


@pytest.mark.parametrize("writes", [False, True], ids=["reads", "writes"])
@pytest.mark.parametrize(
    "speak", [speak_kvd, speak_redis, speak_memcached, speak_etcd, speak_dynamodb])
def test_one_percent_among_a_million(node, speak, writes):
    with load(speak(node), writes) as ends:
        wait_until(lambda: len(ends) >= 10, "the load runs")
        began = time.monotonic()
        first = hot_keys(node)
        assert 0 < first.wait_ms <= 5000, "a sparse sample of so few requests is too small"
        select_pause(first.wait_ms / 1000)
        result = hot_keys(node, limit=3)
        ended = time.monotonic()
    rate = sum(began < end <= ended for end in ends) / (ended - began)
    top = result.keys[0]
    assert HOT in top.key.key, result
    assert (top.writes_per_s if writes else top.reads_per_s) == pytest.approx(rate, rel=0.2)
    assert top.error_per_s <= 0.2 * rate
    assert writes or top.writes_per_s == 0


def test_few_requests_are_counted_exactly(node):
    with node.redis() as client:
        for _ in range(7):
            client.call("GET", "a:b:c")
        client.call("SELECT", 3)
        client.call("SET", "a:b:c", "x")
        client.call("PUBLISH", "a:b:c", "x")
    result = hot_keys(node)
    assert result.wait_ms <= 2000 and result.samples == 9
    shares = {(row.key.key, row.key.is_topic): (row.reads_per_s, row.writes_per_s, row.error_per_s)
              for row in result.keys}
    one = result.requests_per_s / 9
    assert shares == {(b"a:b:c", False): pytest.approx((7 * one, 0, 0)),
                      (b"\xff\xffkvd\0d\3a:b:c", False): pytest.approx((0, one, 0)),
                      (b"a:b:c", True): pytest.approx((0, one, 0))}
    assert {b"a:", b"a:b:", b"\xff\xffkvd\0d\3", b"\xff\xffkvd\0d\3a:"} <= {
        row.key.key for row in result.prefixes}


def test_rare_requests_with_many_bytes_or_much_work_are_all_counted(node):
    """Among so many small ones, a sample of one in 32 would miss them."""
    with node.redis() as client:
        ask(client, [("GET", f"small:{i}") for i in range(5000)])
        client.call("SET", "large", b"x" * 3_000_000)
        client.call("EVAL", "for i = 1, 300000 do end", 1, "busy")
    by_bytes = hot_keys(node, order=kv.Activity.BY_BYTES, limit=1)
    assert by_bytes.keys[0].key.key == b"large" and by_bytes.keys[0].error_per_s == 0
    assert by_bytes.keys[0].bytes_per_s / by_bytes.keys[0].writes_per_s == pytest.approx(3e6, 0.01)
    with node.redis() as client:
        client.call("EVAL", "for i = 1, 3000000 do end", 1, "busy")
    assert hot_keys(node, order=kv.Activity.BY_WORK).keys[0].key.key == b"busy"


def test_a_long_key_is_cut(node):
    for tail in b"a", b"a", b"b":
        node.get(b"k" * 500 + tail)
    (row,) = hot_keys(node).keys
    assert row.key.is_cut and row.key.key == b"k" * len(row.key.key) and len(row.key.key) < 200


def test_the_window_forgets_a_key_that_is_no_longer_used(node):
    def names():
        node.get(b"now")
        return {row.key.key for row in hot_keys(node).keys}

    node.get(b"then")
    assert names() == {b"then", b"now"}
    wait_until(lambda: names() == {b"now"}, "two halves of the window have passed")


def test_guards_and_databases(node):
    """A conditional write of DynamoDB compares the table, reads the item, and writes it."""
    table = node.connect(Dynamo).create()
    table.call("UpdateItem", Key=item(p="counted"), UpdateExpression="ADD n :n",
               ExpressionAttributeValues={":n": {"N": "1"}})
    with node.redis() as client:
        ask(client, [("SELECT", 3), ("EVAL", "return 1", 1, "declared")])
    rows = hot_keys(node, order=kv.Activity.BY_WRITES).keys
    assert any(b"counted" in row.key.key and row.writes_per_s > 0 for row in rows)
    assert any(row.key.key == b"\xff\xffkvd\0d\3declared" for row in rows)


def test_all_keys_of_a_large_command_count(node):
    with node.redis() as client:
        client.call("MGET", *(f"{prefix}:{i}" for prefix in "ab" for i in range(20000)))
    result = hot_keys(node)
    assert {row.key.key: round(row.reads_per_s / result.requests_per_s)
            for row in result.prefixes} == {b"a:": 20000, b"b:": 20000}
