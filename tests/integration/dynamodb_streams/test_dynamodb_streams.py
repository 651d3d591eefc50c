"""Records, iterators, and the life of a stream, on one node."""

import base64
import contextlib
import datetime
import struct
import time

import pytest

from backups import restore, save
from dynamo import REGION, VALIDATION, Dynamo, Table, item, new_name, schema
from dynamo_cases import (CANCELED, FULL, ITEM_BYTES_MAX, NOT_FOUND, action, arn, change,
                          delete_table, native, new_index, refusals, set_ttl, sized, stored)
from dynamo_streams import WITHOUT_STREAM, Stream, Streams, changes, number, with_stream
from kvcluster import MIB, kv, wait_until

AT, AFTER = "AT_SEQUENCE_NUMBER", "AFTER_SEQUENCE_NUMBER"
LABEL = "2020-01-01T00:00:00.000"
OTHER_SHARD = "shardId-00000000000000000000-00000000"


@pytest.fixture
def db(server):
    with contextlib.closing(Dynamo(server.client_port)) as db:
        yield db


@pytest.fixture
def table(db):
    return db.create(with_stream())


@pytest.fixture
def stream(table):
    return Stream.of(table)


def keys(records):
    return [one["dynamodb"]["Keys"]["p"]["S"] for one in records]


@contextlib.contextmanager
def setting(db, name, value, usual):
    native(db, config_set=kv.ConfigSet(name=name, value=value))
    try:
        yield
    finally:
        native(db, config_set=kv.ConfigSet(name=name, value=usual))


def assert_internal_error(answer, naming):
    assert (answer.status, answer.error) == (500, "InternalServerError"), answer.raw
    assert naming in answer.message


# ---------------------------------------------------------------- records

@pytest.mark.parametrize("view, sizes", [
    ("KEYS_ONLY", [4, 4, 4]), ("NEW_IMAGE", [10, 12, 4]), ("OLD_IMAGE", [4, 10, 12]),
    ("NEW_AND_OLD_IMAGES", [10, 18, 12])])
def test_the_members_of_a_record(db, view, sizes):
    began_s = time.time()
    table = db.create(with_stream(view), p="S", s="B")
    key = item(p="a", s=b"\0")
    states = [None, key | item(v="x"), key | item(v='"é'), None]
    table.call("PutItem", Item=states[1])
    table.call("UpdateItem", Key=key, **change("SET v = :v", v='"é'))
    table.call("DeleteItem", Key=key)
    records = Stream.of(table).records()
    for i, (event, record) in enumerate(zip(["INSERT", "MODIFY", "REMOVE"], records, strict=True)):
        images = {"OldImage": "OLD" in view and states[i],
                  "NewImage": "NEW" in view and states[i + 1]}
        created_s = record["dynamodb"].pop("ApproximateCreationDateTime")
        assert isinstance(created_s, int) and began_s - 5 < created_s < time.time() + 5
        assert len(record.pop("eventID")) == 32
        assert 21 <= len(str(int(record["dynamodb"].pop("SequenceNumber")))) <= 40
        assert record == {
            "eventName": event, "eventVersion": "1.1", "eventSource": "aws:dynamodb",
            "awsRegion": REGION,
            "dynamodb": {"Keys": key, "SizeBytes": sizes[i], "StreamViewType": view,
                         **{name: image for name, image in images.items() if image}}}


def test_only_a_change_has_a_record(db, table, stream):
    add = action("Update", table, Key=item(p="a"), **change("ADD n :n", n=1))
    check = action("ConditionCheck", table, Key=item(p="b"),
                   ConditionExpression="attribute_exists(p)")
    for _ in range(2):
        db.call("TransactWriteItems", ClientRequestToken="once", TransactItems=[add])
    db.refuses(CANCELED, "TransactWriteItems", TransactItems=[add, check])
    table.put(p="a", n=1.0)
    table.fill([item(p="a", n=1)])
    table.call("UpdateItem", Key=item(p="a"), UpdateExpression="REMOVE absent")
    table.call("DeleteItem", Key=item(p="b"))
    table.refuses("ConditionalCheckFailedException", "DeleteItem", Key=item(p="a"),
                  ConditionExpression="attribute_not_exists(p)")
    table.call("UpdateTable", **new_index("by-n", n="N"))
    table.wait_active()
    set_ttl(table, True)
    delete_table(table)
    assert changes(stream.records()) == [("INSERT", None, item(p="a", n=1))]


def test_a_transaction_writes_to_each_stream(db):
    tables = [db.create(with_stream()), db.create(with_stream()), db.create()]
    db.call("TransactWriteItems", TransactItems=[
        action("Put", table, Item=item(p=p)) for p in "ba" for table in tables])
    records = [one for table in tables[:2] for one in Stream.of(table).records()]
    assert keys(records) == list("baba") and len({one["eventID"] for one in records}) == 4
    assert not stored(tables[2], "s")


# ---------------------------------------------------------------- iterators

def test_the_types_of_iterators(table, stream):
    first = stream.shard()["SequenceNumberRange"]["StartingSequenceNumber"]
    of_empty = [stream.iterator(), stream.iterator("LATEST"), stream.iterator(AT, str(int(first))),
                stream.pages()[-1]["NextShardIterator"]]
    table.fill(item(p=p) for p in "abc")
    latest = stream.iterator("LATEST")
    table.put(p="d")
    for iterator in of_empty * 2:
        assert keys(stream.records(iterator)) == list("abcd")
    assert keys(stream.records(latest)) == ["d"]
    records = stream.records()
    for i, record in enumerate(records):
        assert stream.records(stream.iterator(AT, number(record))) == records[i:]
        assert stream.records(stream.iterator(AFTER, number(record))) == records[i + 1:]
    assert [keys(page["Records"]) for page in stream.pages(Limit=3)] == [list("abc"), ["d"], []]


def test_pages(db, table, stream):
    names = [str(i) for i in range(1100)]
    table.fill(item(p=p) for p in names)
    table.call("UpdateTable", **WITHOUT_STREAM)
    assert [len(page["Records"]) for page in stream.pages()] == [1000, 100]
    numbers = [int(number(one)) for one in stream.records()]
    assert numbers == sorted(set(numbers))
    for limit in ("work-limit", 100, 16_000_000), ("reply-limit", 65536, 16320 * 1024):
        with setting(db, *limit):
            assert keys(stream.records()) == names


@pytest.mark.cluster(nodes=1, options=["--dynamodb-stream-retention=1s"], fresh=True)
def test_a_consumer_can_begin_while_records_are_trimmed(node):
    def write_and_trim(p):
        table.put(p=p)
        key = kv.StreamLen(key=stream.records_key.encode())
        wait_until(lambda: node.call(stream_len=key).stream_len.count == 0, "the record is trimmed")

    table = node.connect(Dynamo).create(with_stream())
    stream = Stream.of(table)
    shard, whole = stream.shard(), stream.iterator()
    write_and_trim("a")
    first = shard["SequenceNumberRange"]["StartingSequenceNumber"]
    unused = [stream.iterator(), stream.iterator(AT, first), stream.iterator(AFTER, first)]
    begun = stream.pages()[-1]["NextShardIterator"]
    write_and_trim("b")
    assert [stream.records(one) for one in unused] == [[]] * 3 and stream.shard() == shard
    for iterator in whole, begun:
        stream.refuses("TrimmedDataAccessException", "GetRecords", ShardIterator=iterator)


def test_an_iterator_expires(table, stream):
    def issued(minutes_ago):
        rest = base64.urlsafe_b64decode(stream.iterator() + "==")[8:]
        moment = struct.pack(">Q", int((time.time() - 60 * minutes_ago) * 1000))
        return base64.urlsafe_b64encode(moment + rest).decode().rstrip("=")

    table.put(p="a")
    assert keys(stream.records(issued(14))) == keys(stream.records(issued(-1))) == ["a"]
    stream.refuses("ExpiredIteratorException", "GetRecords", "15 minutes", ShardIterator=issued(16))


# ---------------------------------------------------------------- the life of a stream

def test_descriptions(db):
    table = db.create(with_stream("OLD_IMAGE"), p="S", sort="N")
    stream = Stream.of(table)
    assert table.describe().items() >= {
        **with_stream("OLD_IMAGE"), "LatestStreamLabel": stream.label,
        "LatestStreamArn": f"{arn(table.name)}/stream/{stream.label}"}.items()
    shard = stream.shard()
    created = datetime.datetime.fromisoformat(stream.label + "+00:00")
    assert stream.describe(Limit=1, ExclusiveStartShardId=OTHER_SHARD) == {
        "StreamArn": stream.arn, "StreamLabel": stream.label, "TableName": table.name,
        "StreamStatus": "ENABLED", "StreamViewType": "OLD_IMAGE", "KeySchema": schema("p", "sort"),
        "CreationRequestDateTime": created.timestamp(), "Shards": [shard]}
    assert list(shard["SequenceNumberRange"]) == ["StartingSequenceNumber"]
    children = {"Type": "CHILD_SHARDS", "ShardId": shard["ShardId"]}
    assert stream.describe(ShardFilter=children)["Shards"] == []
    assert stream.describe(ExclusiveStartShardId=shard["ShardId"])["Shards"] == []


def test_a_stream_is_disabled_and_another_enabled(db):
    table = db.create()
    table.call("UpdateTable", **WITHOUT_STREAM)
    table.put(p="a")
    table.call("UpdateTable", **with_stream())
    table.refuses(VALIDATION, "UpdateTable", "already has an enabled", **with_stream("KEYS_ONLY"))
    old = Stream.of(table)
    table.put(p="a", n=1)
    closed = table.call("UpdateTable", **WITHOUT_STREAM)["TableDescription"]
    assert closed["LatestStreamArn"] == old.arn and "StreamSpecification" not in closed
    table.put(p="b")
    table.call("UpdateTable", **with_stream("KEYS_ONLY"), **new_index("by-n", n="N"))
    table.put(p="c")
    assert keys(Stream.of(table).records()) == ["c"]
    [page] = old.pages()
    assert changes(page["Records"]) == [("MODIFY", item(p="a"), item(p="a", n=1))]
    assert old.describe()["StreamStatus"] == "DISABLED"
    assert old.shard()["SequenceNumberRange"]["EndingSequenceNumber"] == number(page["Records"][0])
    assert old.pages(old.iterator("LATEST")) == [{"Records": []}]


def test_a_stream_is_enabling_while_items_change_their_expiry(db):
    """The quota holds the job: it has room only for the keys of the stream and the cursor."""
    table = db.create()
    set_ttl(table, True)
    table.fill(item(p=p, ends=int(time.time()) + 3600) for p in "abcde")
    table.refuses(VALIDATION, "UpdateTable", "at once", **with_stream(), **new_index("by-n", n="N"))
    quota = {"prefix": f"dynamodb/{table.name}/".encode(), "keys": len(stored(table)) + 3}
    native(db, quota_set={"quota": quota})
    table.call("UpdateTable", **with_stream())
    assert table.describe()["TableStatus"] == "UPDATING"
    assert Stream.of(table).describe()["StreamStatus"] == "ENABLING"


def test_streams_outlive_their_tables(db):
    name, streams = new_name(), []
    for count in 1100, 0, 1:
        table = db.create({"TableName": name, **with_stream("KEYS_ONLY")})
        assert table.items() == []
        streams.append(Stream.of(table))
        table.fill(item(p=str(i)) for i in range(count))
        delete_table(table)
    assert name not in db.call("ListTables", ExclusiveStartTableName=name[:-1])["TableNames"]
    assert [len(one.records()) for one in streams] == [1100, 0, 1]
    assert {one.describe()["StreamStatus"] for one in streams} == {"DISABLED"}
    assert Streams(db).call("ListStreams", TableName=name) == {"Streams": [
        {"StreamArn": one.arn, "StreamLabel": one.label, "TableName": name} for one in streams]}
    assert "LatestStreamArn" not in db.create({"TableName": name}).describe()


def test_streams_are_listed_in_pages(db):
    name, api = new_name(), Streams(db)
    tables = [db.create({"TableName": name + end, **with_stream()}) for end in ("", "-1", "0")]
    arns = [Stream.of(table).arn for table in tables]
    for _ in range(101):
        tables[0].call("UpdateTable", **WITHOUT_STREAM)
        opened = tables[0].call("UpdateTable", **with_stream())
        arns.append(opened["TableDescription"]["LatestStreamArn"])
        tables[0].put(p=arns[-1])
    for foreign in "", "/", "/s", "/sm", "/z", f"!/s{LABEL}m":
        native(db, put=kv.Put(key=f"dynamodb/{name}{foreign}".encode()))
    assert len(api.call("ListStreams")["Streams"]) == 100
    pages = [api.call("ListStreams", Limit=7)]
    while last := pages[-1].get("LastEvaluatedStreamArn"):
        pages.append(api.call("ListStreams", Limit=7, ExclusiveStartStreamArn=last))
    found = [one["StreamArn"] for page in pages for one in page["Streams"]]
    assert sorted(one for one in found if name in one) == sorted(arns)
    assert api.call("ListStreams", TableName=db.create().name) == {"Streams": []}


def test_a_consumer_continues_in_a_restored_cluster(server, table, stream, tmp_path):
    table.put(p="saved")
    save(server.endpoint, tmp_path / "backup")
    table.put(p="lost")
    pages = stream.pages()
    with restore(tmp_path / "new", tmp_path / "backup") as cluster:
        copy = Table(cluster.leader().connect(Dynamo), table.name)
        restored = Stream.of(copy)
        assert restored.describe() == stream.describe()
        assert restored.records() == pages[0]["Records"][:1]
        copy.put(p="new")
        assert keys(restored.records(pages[-1]["NextShardIterator"])) == ["new"]


# ---------------------------------------------------------------- refusals

@refusals(("StreamViewType", {"StreamEnabled": True}),
          ("StreamViewType", {"StreamEnabled": True, "StreamViewType": "ALL"}))
def test_a_wrong_specification(db, naming, wrong):
    db.create().refuses(VALIDATION, "UpdateTable", naming, StreamSpecification=wrong)


def test_wrong_requests(table, stream):
    absent = f"{arn(table.name)}/stream/{LABEL}"
    bad_arns = ["short", "x" * 60, arn(table.name), stream.arn + "0",
                f"{table.name}/stream/{LABEL}", f"{arn('a/b')}/stream/{LABEL}"]
    iterator = stream.iterator()
    for operation, right, wrong in [
            ("ListStreams", {},
             {"Limit": [0, 101], "TableName": ["a"], "ExclusiveStartStreamArn": bad_arns}),
            ("DescribeStream", {"StreamArn": stream.arn},
             {"Limit": [0, 101], "StreamArn": [None, *bad_arns],
              "ExclusiveStartShardId": ["s" * 27, "s" * 66]}),
            ("GetShardIterator", stream.place(),
             {"StreamArn": [None, *bad_arns], "ShardId": [None, "short"],
              "ShardIteratorType": [None, "AT_TIMESTAMP", AT, AFTER],
              "SequenceNumber": ["1" * 21]}),
            ("GetShardIterator", stream.place(AT),
             {"SequenceNumber": ["1" * 20, "0" * 41, "9" * 40, "9" * 23, "-" + "1" * 22]}),
            ("GetRecords", {"ShardIterator": iterator},
             {"Limit": [0],
              "ShardIterator": [None, "", "?", "A" * 100, "A" * 2049, iterator[:60]]})]:
        for name, values in wrong.items():
            for value in values:
                stream.refuses(VALIDATION, operation, name, **right | {name: value})
    stream.refuses(VALIDATION, "DescribeStream", "Type", StreamArn=stream.arn,
                   ShardFilter={"Type": "ALL", "ShardId": OTHER_SHARD})
    stream.refuses("LimitExceededException", "GetRecords", ShardIterator=iterator, Limit=1001)
    stream.refuses(NOT_FOUND, "ListStreams", "absent", TableName="absent")
    stream.refuses(NOT_FOUND, "DescribeStream", LABEL, StreamArn=absent)
    stream.refuses(NOT_FOUND, "GetShardIterator", LABEL, **stream.place() | {"StreamArn": absent})
    stream.refuses(NOT_FOUND, "GetShardIterator", OTHER_SHARD,
                   **stream.place() | {"ShardId": OTHER_SHARD})
    table.refuses(VALIDATION, "UpdateTable", "StreamEnabled", StreamSpecification={})


@pytest.mark.cluster(nodes=1, options=["--dynamodb-strict=true"], fresh=True)
def test_strict_refusals(node):
    table = node.connect(Dynamo).create(WITHOUT_STREAM)
    table.refuses(VALIDATION, "UpdateTable", "no stream to disable", **WITHOUT_STREAM)
    table.call("UpdateTable", **with_stream())
    table.refuses(VALIDATION, "UpdateTable", "StreamViewType",
                  StreamSpecification={"StreamEnabled": False, "StreamViewType": "KEYS_ONLY"})


# ---------------------------------------------------------------- damage

@pytest.mark.parametrize("pair", [
    [b"INSERT", b"\xff{"], [b"INSERT", b'{"Keys":{"p":1},"SizeBytes":1}'], [b"INSERT", b"{}"],
    [b"other", b'{"Keys":{"p":{"S":"a"}},"SizeBytes":1}']])
def test_a_foreign_entry_is_named(db, table, stream, pair):
    key = stream.records_key.encode()
    table.put(p="a")
    entry = native(db, stream_add=kv.StreamAdd(key=key, pairs=pair)).stream_add.id
    table.put(p="b")
    table.call("UpdateTable", **WITHOUT_STREAM)
    page = stream.call("GetRecords", ShardIterator=stream.iterator())
    assert_internal_error(stream.ask("GetRecords", ShardIterator=page["NextShardIterator"]),
                          f"{entry.ms}-{entry.sequence} of the key {stream.records_key}")
    native(db, stream_delete=kv.StreamDelete(key=key, ids=[entry]))
    assert keys(page["Records"] + stream.records(page["NextShardIterator"])) == ["a", "b"]


def test_a_destroyed_stream_can_be_replaced(db, table, stream):
    iterator = stream.iterator()
    native(db, put=kv.Put(key=stream.head_key.encode(), value=b"x" * 40))
    assert_internal_error(stream.ask("GetRecords", ShardIterator=iterator), stream.head_key)
    native(db, put=kv.Put(key=stream.records_key.encode()))
    assert_internal_error(table.ask("PutItem", Item=item(p="a")), stream.records_key)
    table.call("UpdateTable", **WITHOUT_STREAM)
    stream.refuses(NOT_FOUND, "GetRecords", ShardIterator=iterator)
    assert not stored(table, "s")
    table.call("UpdateTable", **with_stream())
    table.put(p="a")
    assert keys(Stream.of(table).records()) == ["a"]


# ---------------------------------------------------------------- sizes

def test_a_full_store_lets_a_stream_close(db, table, stream):
    other = db.create(with_stream())
    table.put(p="a")
    with setting(db, "stream-eviction", 0, 1), setting(db, "data-limit", 1, 0):
        table.refuses(FULL, "PutItem", stream.records_key, Item=item(p="b"))
        table.call("UpdateTable", **WITHOUT_STREAM)
        delete_table(other)
        assert keys(stream.records()) == ["a"]


def test_the_largest_records(db, table, stream):
    """A control character has six bytes in JSON."""
    items = [sized(ITEM_BYTES_MAX, "a", filler) for filler in "xy\1\2"]
    table.call("PutItem", Item=items[0])
    with setting(db, "value-limit", MIB // 2, 8 * MIB):
        refusal = table.refuses(VALIDATION, "PutItem", stream.records_key, Item=items[1])
        assert "value-limit" in refusal["message"]
    for one in items[1:]:
        table.call("PutItem", Item=one)
    pages = stream.pages()
    assert [changes(page["Records"]) for page in pages[1:-1]] == [
        [("MODIFY", old, new)] for old, new in zip(items, items[1:])]
    assert pages[3]["Records"][0]["dynamodb"]["SizeBytes"] == 2 * ITEM_BYTES_MAX + 2
    with setting(db, "reply-limit", MIB, 16320 * 1024):
        stream.refuses(VALIDATION, "GetRecords", "reply-limit",
                       ShardIterator=pages[2]["NextShardIterator"])


def test_records_that_exceed_a_txn(db, table, stream):
    before, after = db.create(), db.create()
    items = [sized(ITEM_BYTES_MAX, p, "\1") for p in "abcd"]
    db.refuses(VALIDATION, "TransactWriteItems", "stream records",
               TransactItems=[action("Put", table, Item=one) for one in items])
    small, *large = ({"PutRequest": {"Item": one}} for one in [item(p="a"), *items])
    answer = db.call("BatchWriteItem", ReturnConsumedCapacity="TOTAL",
                     RequestItems={before.name: [small], table.name: large, after.name: [small]})
    assert answer["UnprocessedItems"] == {table.name: large[3:], after.name: [small]}
    assert sum(one["CapacityUnits"] for one in answer["ConsumedCapacity"]) == 1201
    assert [len(stored(one, "i")) for one in (before, table, after)] == [1, 3, 0]
    rest = db.call("BatchWriteItem", RequestItems=answer["UnprocessedItems"])
    assert rest == {"UnprocessedItems": {}} and keys(stream.records()) == list("abcd")
