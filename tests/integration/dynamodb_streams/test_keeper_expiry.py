"""TTL on tables with a stream: the keeper deletes due items, and records that."""

import os
import time

import pytest

from dynamo import Dynamo, Table, item
from dynamo_cases import change, indexed, set_ttl, stored, unordered
from dynamo_streams import WITHOUT_STREAM, Stream, changes, with_stream
from kvcluster import STEADY_LEADER, Cluster, wait_for_count, wait_until

pytestmark = pytest.mark.cluster(options=[STEADY_LEADER])

SERVICE = {"Type": "Service", "PrincipalId": "dynamodb.amazonaws.com"}
MANY = 300_000 if os.environ.get("KV_LONG") else 5000
PAST, LATER = int(time.time()) - 60, int(time.time()) + 86400


@pytest.fixture
def alone(tmp_path):
    with Cluster(tmp_path, nodes=1) as cluster:
        yield cluster.leader()


def expiring(node):
    table = node.connect(Dynamo).create(with_stream())
    set_ttl(table, True)
    return table


def wait_for_items(table, count):
    wait_until(lambda: table.describe()["ItemCount"] == count, f"{count} items are left")


def switch(table, specification):
    table.call("UpdateTable", **specification)
    table.wait_active()


def expired(stream):
    return [one["dynamodb"]["OldImage"] for one in stream.records() if "userIdentity" in one]


def test_only_due_items_go_and_their_records_name_the_service(cluster):
    table = expiring(cluster.followers()[0])
    staying = [item(p="later", ends=LATER), item(p="text", ends=str(PAST)), item(p="none"),
               item(p="years ago", ends=PAST - 6 * 365 * 86400), item(p="negative", ends=-1),
               item(p="huge", ends=10 ** 30)]
    table.fill([*staying, item(p="deleted", ends=LATER)])
    stream = Stream.of(table)
    since = stream.iterator("LATEST")
    table.call("DeleteItem", Key=item(p="deleted"))
    table.put(p="due", ends=PAST)
    wait_for_items(table, len(staying))
    assert unordered(table.items()) == unordered(staying)
    records, due = stream.records(since), item(p="due", ends=PAST)
    assert changes(records[1:]) == [("INSERT", None, due), ("REMOVE", due, None)]
    assert [one.get("userIdentity") for one in records] == [None, None, SERVICE]
    assert len(stored(table, "e")) == 1


def test_the_schedule_follows_the_attribute(node):
    table = expiring(node)
    table.fill(item(p=p, ends=LATER) for p in "abc")
    table.call("UpdateItem", Key=item(p="a"), UpdateExpression="REMOVE ends")
    table.call("UpdateItem", Key=item(p="b"), **change("ADD ends :n", n=1))
    assert len(stored(table, "e")) == 2
    soon = round(time.time() + 1.5, 3)
    table.put(p="c", ends=soon)
    wait_for_items(table, 2)
    assert time.time() >= soon and len(stored(table, "e")) == 1


def test_jobs_convert_items_both_ways(node):
    def kinds():
        """Returns the number of keys that the store expires, and of keys in the schedule."""
        return sum(key.expires_at_ms != 0 for key in stored(table)), len(stored(table, "e"))

    table = indexed(node.connect(Dynamo))
    table.fill(item(p="a", s=s, l="x", ends=LATER) for s in range(300))
    set_ttl(table, True)
    assert kinds() == (600, 0)
    switch(table, with_stream())
    assert kinds() == (0, 300)
    set_ttl(table, False)
    assert kinds() == (0, 0)
    table.put(p="b", s=0, l="x", g="y", h=1, ends=PAST)
    set_ttl(table, True)
    wait_for_items(table, 300)
    assert kinds() == (0, 300) and len(stored(table, "x")) == 300
    switch(table, WITHOUT_STREAM)
    assert kinds() == (600, 0)
    assert [one["eventName"] for one in Stream.of(table).records()] == ["INSERT", "REMOVE"]


def test_other_keys_in_the_schedule_delete_nothing_else(node):
    table = expiring(node)
    table.put(p="stays", ends=LATER)
    node.put(b"outside")
    start = f"dynamodb/{table.name}/e".encode() + (1000 * PAST).to_bytes(8, "big")
    for i, value in enumerate([b"", b"outside", b'{"p":{"S":"stays"}}', b'{"p":{"S":"absent"}}']):
        node.put(start + bytes([i]) * 16, value)
    for key in b"-", b"aaa/d", b"aaa/s" + b"x" * 4080, f"{table.name}/a".encode():
        node.put(b"dynamodb/" + key)
    wait_until(lambda: len(stored(table, "e")) == 1, "the other keys are deleted")
    assert table.get(p="stays") and node.kvctl("get", "outside").returncode == 0
    assert expired(Stream.of(table)) == []


@pytest.mark.parametrize("end", ["kill", "terminate"])
def test_mass_expiry_records_each_item_once_when_the_leader_ends(tmp_path, end):
    with Cluster(tmp_path) as cluster:
        leader, follower = cluster.leader(), cluster.followers()[0]
        table = follower.connect(Dynamo).create(with_stream("OLD_IMAGE"))
        items = [item(p=str(i), ends=PAST, v="x" * (300_000 if i < 8 else 1)) for i in range(MANY)]
        table.fill(items)
        # Small steps, so that the end meets one.
        assert leader.kvctl("config", "set", "work-limit", "1000").returncode == 0
        table.call("UpdateTimeToLive",
                   TimeToLiveSpecification={"AttributeName": "ends", "Enabled": True})
        wait_until(lambda: table.describe()["ItemCount"] < MANY, "the keeper has begun")
        assert not getattr(leader, end)()
        table = Table(cluster.leader().connect(Dynamo), table.name)
        wait_for_count(lambda: MANY - table.describe()["ItemCount"], MANY, "items expire")
        assert unordered(expired(Stream.of(table))) == unordered(items)


@pytest.mark.parametrize("limit", [("config", "set", "data-limit", "1MiB"),
                                   ("quota", "set", "dynamodb/", "--bytes", "1")])
def test_items_expire_in_a_full_store(alone, limit):
    db, tables = alone.connect(Dynamo), []
    for i in range(3):
        alone.put(b"ballast%d" % i, os.urandom(500_000))
    soon = round(time.time() + 2, 3)
    # The last table's stream has no record yet.
    for name, p, size in ("aaa", "a", 1), ("bbb", "\1" * 2048, 1), ("ccc", "a", 400_000):
        tables.append(db.create({"TableName": name, **with_stream()}))
        set_ttl(tables[-1], True)
        tables[-1].put(p=p, ends=soon, v="x" * size)
    switch(tables[-1], WITHOUT_STREAM)
    switch(tables[-1], with_stream())
    assert alone.kvctl("config", "set", "stream-eviction", "0").returncode == 0
    assert alone.kvctl(*limit).returncode == 0
    for table in tables:
        wait_for_items(table, 0)
        table.refuses("ItemCollectionSizeLimitExceededException", "PutItem", Item=item(p="a"))
    assert [len(expired(Stream.of(table))) for table in tables[:2]] == [1, 1]


def test_an_item_whose_record_is_too_large_does_not_keep_the_others(alone):
    table = alone.connect(Dynamo).create(with_stream())
    table.fill([item(p="large", ends=PAST - 1, v="x" * 100_000), item(p="small", ends=PAST)])
    assert alone.kvctl("config", "set", "value-limit", "64KiB").returncode == 0
    set_ttl(table, True)
    wait_until(lambda: f'keeper_failed error="table {table.name}: ' in alone.log.read_text(),
               "the log has the failure")
    assert table.get(p="large") and not table.get(p="small")
    assert alone.kvctl("config", "set", "value-limit", "1MiB").returncode == 0
    wait_for_items(table, 0)
