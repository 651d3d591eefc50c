"""Streams on three nodes, and with users."""

import itertools

import pytest
from botocore.exceptions import ClientError

from aws_clients import boto
from dynamo import Dynamo, Table, item
from dynamo_streams import WITHOUT_STREAM, Stream, changes, with_stream
from kvcluster import STEADY_LEADER, kv
from usagecase import PASSWORD, done, grants, set_user, switch_on


@pytest.mark.cluster(options=[STEADY_LEADER], fresh=True)
def test_each_node_has_the_record_of_an_acknowledged_write(cluster):
    """Each writer has cached the definition without a stream."""
    dbs = [node.connect(Dynamo) for node in cluster.nodes.values()]
    table = dbs[0].create(p="N")
    for db in dbs:
        Table(db, table.name).put(p=-1)
    table.call("UpdateTable", **with_stream())
    stream = Stream.of(table)
    iterator = stream.iterator()
    for p, (writer, reader) in enumerate(list(itertools.product(dbs, dbs)) * 10):
        Table(writer, table.name).put(p=p)
        page = Stream(reader, stream.arn).call("GetRecords", ShardIterator=iterator)
        assert changes(page["Records"]) == [("INSERT", None, item(p=p))]
        iterator = page["NextShardIterator"]
    table.call("UpdateTable", **WITHOUT_STREAM)
    for p, db in enumerate(dbs):
        Table(db, table.name).put(p=p, late=True)
    assert stream.pages(iterator) == [{"Records": []}]


@pytest.mark.cluster(nodes=1, fresh=True)
def test_a_reader_needs_the_right_to_the_table(node):
    own, other = (node.connect(Dynamo).create(with_stream()) for _ in range(2))
    own.put(p="a")
    own_place, place = (Stream.of(one).place() for one in (own, other))
    del own_place["SequenceNumber"], place["SequenceNumber"]
    foreign_iterator = Stream.of(other).iterator()
    rights = grants(f"dynamodb/{own.name}/".encode())
    for grant in rights.grant:
        grant.write = False
    switch_on(node, node.admin())
    set_user(node.admin(), "reader", password=PASSWORD, grants=rights)
    login = done(node.call(login=kv.Login(user="reader", password=PASSWORD, access_key=True))).login
    reader, impostor = (
        boto(node.ports["client"], (login.access_key_id, secret), service="dynamodbstreams")
        for secret in (login.secret_access_key.decode(), "wrong"))

    assert [one["TableName"] for one in reader.list_streams()["Streams"]] == [own.name]
    assert reader.describe_stream(StreamArn=own_place["StreamArn"])["StreamDescription"]["Shards"]
    iterator = reader.get_shard_iterator(**own_place)["ShardIterator"]
    assert changes(reader.get_records(ShardIterator=iterator)["Records"]) == [
        ("INSERT", None, item(p="a"))]
    with pytest.raises(ClientError, match="InvalidSignatureException"):
        impostor.get_records(ShardIterator=iterator)
    for call, request in [(reader.get_records, {"ShardIterator": foreign_iterator}),
                          (reader.get_shard_iterator, place),
                          (reader.describe_stream, {"StreamArn": place["StreamArn"]}),
                          (reader.list_streams, {"TableName": other.name})]:
        with pytest.raises(ClientError, match="AccessDeniedException"):
            call(**request)
    set_user(node.admin(), "reader", grants=kv.GrantChange(revoke=rights.grant))
    with pytest.raises(ClientError, match="AccessDeniedException"):
        reader.get_records(ShardIterator=iterator)
