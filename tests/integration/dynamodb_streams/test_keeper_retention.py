"""The keeper deletes records after dynamodb-stream-retention, and a full store before that."""

import os
import time

import pytest

from dynamo import Dynamo, item
from dynamo_cases import delete_table, set_ttl, stored
from dynamo_streams import WITHOUT_STREAM, Stream, changes, number, with_stream
from kvcluster import MIB, WITH_REDIS, Cluster, kv, wait_until
from troubles import shown

SHORT = "--dynamodb-stream-retention=1s"
FULL, TRIMMED = "ItemCollectionSizeLimitExceededException", "TrimmedDataAccessException"


@pytest.fixture
def node(tmp_path):
    with Cluster(tmp_path, nodes=1) as cluster:
        yield cluster.leader()


def restart(table, node, *options):
    table.db.close()
    assert node.terminate() == 0
    node.start(*options)
    node.cluster.wait_serving()


def wait_trimmed(client, stream):
    length = kv.StreamLen(key=stream.records_key.encode())

    def is_empty():
        reply = client.call(stream_len=length)
        return reply.code == kv.OK and reply.stream_len.count == 0

    wait_until(is_empty, "the records are deleted")


def test_only_a_reader_that_has_missed_records_is_refused(node):
    table = node.connect(Dynamo).create(with_stream())
    began = time.time()
    table.fill(item(p=p) for p in "abc")
    stream = Stream.of(table)
    numbers = [number(one) for one in stream.records()]
    behind, current = (stream.iterator("AFTER_SEQUENCE_NUMBER", one) for one in numbers[1:])
    restart(table, node, "--dynamodb-stream-retention=3s")
    wait_trimmed(node, stream)
    assert time.time() - began > 2.5
    restart(table, node)
    table.put(p="d")
    stream.refuses(TRIMMED, "GetRecords", ShardIterator=behind)
    stream.refuses(TRIMMED, "GetShardIterator", **stream.place("AT_SEQUENCE_NUMBER", numbers[2]))
    assert stream.records(current) == stream.records()
    assert changes(stream.records()) == [("INSERT", None, item(p="d"))]


def test_the_first_record_after_a_stop_has_the_present_time(node):
    """The cluster's clock stands still meanwhile. An older id would shorten the retention."""
    table = node.connect(Dynamo).create(with_stream())
    table.db.close()
    node.kill()
    start = time.time() + 2
    wait_until(lambda: time.time() > start, "time passes")
    node.start()
    wait_until(lambda: table.ask("PutItem", Item=item(p="a")).status == 200, "a write succeeds")
    [record] = Stream.of(table).records()
    assert int(number(record)[:-10]) / 1000 > start - 0.5


def test_closed_streams_are_deleted(node):
    db = node.connect(Dynamo)
    disabled, deleted = db.create(with_stream()), db.create(with_stream())
    streams = [Stream.of(disabled), Stream.of(deleted)]
    deleted.put(p="a")
    disabled.call("UpdateTable", **WITHOUT_STREAM)
    disabled.call("UpdateTable", **with_stream())
    delete_table(deleted)
    restart(deleted, node, SHORT)
    for stream in streams:
        wait_until(lambda: stream.ask("DescribeStream", StreamArn=stream.arn).error ==
                   "ResourceNotFoundException", "the stream is deleted")
    assert stored(deleted) == []
    assert Stream.of(disabled).describe()["StreamStatus"] == "ENABLED"


@pytest.mark.parametrize("limit", [("config", "set", "data-limit", "1MiB"),
                                   ("quota", "set", "dynamodb/", "--bytes", "1MiB")])
def test_a_shorter_retention_frees_a_full_store(node, limit):
    table = node.connect(Dynamo).create(with_stream())
    table.fill(item(p=str(i % 25), v=os.urandom(200)) for i in range(5000))
    assert node.kvctl("config", "set", "stream-eviction", "0").returncode == 0
    assert node.kvctl(*limit).returncode == node.kvctl("protect", "dynamodb/").returncode == 0
    table.refuses(FULL, "PutItem", Stream.of(table).records_key, Item=item(p="a"))
    restart(table, node, SHORT)
    wait_until(lambda: table.ask("PutItem", Item=item(p="a")).status == 200, "there is room")
    assert len(table.items()) == 26


def rewrite(table, versions):
    """Each version of the 25 items adds records of 50 KB."""
    for version in versions:
        table.fill(item(p=str(i), n=version, v=os.urandom(750)) for i in range(25))


def test_a_full_store_drops_the_oldest_records(tmp_path):
    with Cluster(tmp_path, options=[WITH_REDIS]) as cluster:
        node = cluster.followers()[0]
        assert node.kvctl("config", "set", "data-limit", "1MiB").returncode == 0
        db = node.connect(Dynamo)
        table, deleted = db.create(with_stream()), db.create(with_stream())
        stream, closed = Stream.of(table), Stream.of(deleted)
        rewrite(table, range(1))
        behind, first = stream.iterator(), number(stream.records()[0])
        rewrite(deleted, range(10))
        delete_table(deleted)
        rewrite(table, range(1, 12))
        assert len(stream.records(behind)) == 12 * 25 and 0 < len(closed.records()) < 10 * 25

        rewrite(table, range(12, 40))
        assert closed.records() == []
        stream.refuses(TRIMMED, "GetRecords", "a full store", ShardIterator=behind)
        stream.refuses(TRIMMED, "GetShardIterator", **stream.place("AT_SEQUENCE_NUMBER", first))
        versions = [int(new["n"]["N"]) for _, _, new in changes(stream.records())]
        assert len(versions) > 400 and versions == sorted(list(range(40)) * 25)[-len(versions):]
        wait_until(lambda: all("has dropped" in shown(one).get("streams-fill-store", "")
                               for one in cluster.nodes.values()), "each node warns")
        assert list(shown(node)) == ["streams-fill-store"]

        with node.redis() as client:
            assert client.call("SET", "a", os.urandom(MIB // 2)) == b"+OK\r\n"
            assert client.call("SET", "b", os.urandom(MIB // 2)).startswith(b"-OOM")


def test_the_keeper_needs_no_user_and_leaves_no_audit_line(node, tmp_path):
    table = node.connect(Dynamo).create(with_stream())
    set_ttl(table, True)
    table.put(p="a", ends=round(time.time() + 2, 3))
    stream, password = Stream.of(table), tmp_path / "password"
    password.touch(0o600)
    password.write_text("a long password for root")
    node.kvctl("user", "add", "root", "--role", "root", "--new-password-file", str(password))
    done = node.kvctl("--user", "root", "--password-file", str(password), "auth", "on")
    assert done.returncode == 0, done
    restart(table, node, SHORT, f"--audit-log={tmp_path / 'audit'}")
    admin = node.admin()
    info = kv.StreamInfo(key=stream.records_key.encode())
    wait_until(lambda: admin.call(stream_info=info).stream_info.entries_added == 2, "the item goes")
    wait_trimmed(admin, stream)
    assert node.terminate() == 0
    lines = (tmp_path / "audit").read_text()
    assert "audit login" in lines and "command=txn" not in lines
