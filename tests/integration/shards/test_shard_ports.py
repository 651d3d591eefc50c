"""The etcd, Memcached and DynamoDB ports of a sharded cluster: home keys, on shard 1."""

import contextlib
import http.client
import time

import pymemcache
import pytest

from aws_clients import boto
from dynamo import Dynamo
from dynamo_cases import set_ttl
from dynamo_streams import Stream, with_stream
from etcdapi import Etcd, grpc, pb
from etcdctl import Etcdctl
from kvcluster import HOST, wait_until
from memcached import memcached_tool
from shard_backups import repair, replace, save
from shards import Shards
from shards_kvctl import ok

pytestmark = pytest.mark.cluster(kind=Shards)
HOME_ONLY = "only home keys, on shard 1"


def port(shard):
    return shard.leader().ports["client"]


def checks(shard):
    """Returns the statuses of DynamoDB's health check, and of etcd's check of readiness."""
    def status(path):
        with contextlib.closing(http.client.HTTPConnection(HOST, port(shard))) as connection:
            connection.request("GET", path)
            return connection.getresponse().status

    return [status("/"), status("/readyz")]


def test_a_load_balancer_finds_only_shard_1(cluster):
    wait_until(lambda: checks(cluster[1]) == [200, 200], "shard 1 is healthy")
    assert Etcdctl([port(cluster[2])]).json("endpoint health")[0]["health"]
    assert checks(cluster[2]) == [503, 503]


@pytest.mark.cluster(kind=Shards, options=["--dynamodb-prefix=elsewhere/"], fresh=True)
def test_dynamodb_outside_of_home_is_unhealthy(cluster):
    wait_until(lambda: checks(cluster[1]) == [503, 200], "only etcd's check is good")
    Dynamo(port(cluster[1])).refuses("ValidationException", "ListTables", HOME_ONLY)


def test_etcd_has_home_keys_with_leases_locks_and_history(cluster):
    etcdctl = Etcdctl([port(cluster[1])])
    lease = etcdctl("lease grant 100").split()[1]
    revision = etcdctl.json(f"put home/a 1 --lease={lease}")["header"]["revision"]
    etcdctl("put home/b 2")
    assert etcdctl("get --prefix home/").split() == ["home/a", "1", "home/b", "2"]
    assert "SUCCESS" in etcdctl("txn", stdin='value("home/a") = "1"\n\nput flags/c 3\n\n\n')
    assert etcdctl("lock home/lock echo mine") == "mine\n"
    etcdctl(f"lease revoke {lease}")
    assert etcdctl("get home/a") == ""
    assert etcdctl(f"get home/a --rev={revision}") == "home/a\n1\n"
    etcdctl(f"compact {revision + 1}")
    assert "compacted" in etcdctl.error(f"get home/a --rev={revision}")


def test_etcd_refuses_other_keys_also_where_their_slot_is(cluster):
    for number, shard in cluster.items():
        etcdctl, key = Etcdctl([port(shard)]), cluster.key_on(number)
        for words in f"put {key} 1", f"get {key}", "del --prefix k", f"lock {key}":
            assert HOME_ONLY in etcdctl.error(words)
        assert HOME_ONLY in etcdctl.run(f"watch {key}").stderr
        assert etcdctl.json("endpoint health")[0]["health"]
    for words in "get home/a", "lease grant 10":
        assert "connect to a node of that shard" in Etcdctl([port(cluster[2])]).error(words)


def test_an_etcd_watch_may_try_again_until_its_shard_is_repaired(tmp_path):
    def watch():
        with Etcd(port(shards[1])) as etcd, etcd.stream("Watch") as stream:
            stream.send(create_request=pb.WatchCreateRequest(key=b"home/a"))
            return stream.receive()

    with Shards(tmp_path) as shards:
        replace(shards, 1, save(shards, tmp_path), "--shard", 1)
        with pytest.raises(grpc.RpcError, match="(?s)UNAVAILABLE.*shard repair"):
            watch()
        assert checks(shards[1]) == [503, 503]
        ok(shards, *repair(shards))
        assert not watch().canceled
        wait_until(lambda: checks(shards[1]) == [200, 200], "the repaired shard is healthy")


def test_memcached(cluster):
    def connect(number):
        address = HOST, port(cluster[number])
        return contextlib.closing(pymemcache.Client(address, default_noreply=False))

    with connect(1) as client:
        assert client.set_many({"a": "1", "b": "2"}) == []
        assert client.flush_all(delay=1000)
        assert client.get_many(["a", "b"]) == {"a": b"1", "b": b"2"}
        assert memcached_tool(f"{HOST}:{port(cluster[1])}", "dump").count(b"add ") == 2
        assert memcached_tool(f"{HOST}:{port(cluster[2])}", "keys") == b""
        assert client.flush_all()
        assert client.get("a") is None
        assert client.stats()[b"get_hits"] == 4
    with connect(2) as client:
        assert client.stats()[b"curr_items"] == 0
        for command in lambda: client.get("a"), lambda: client.set("a", "1"), client.flush_all:
            with pytest.raises(pymemcache.MemcacheServerError, match=HOME_ONLY):
                command()


def test_dynamodb_with_its_keeper(cluster):
    table = Dynamo(port(cluster[1])).create(with_stream())
    set_ttl(table, True)
    table.put(p="a", ends=int(time.time()))
    wait_until(lambda: len(Stream.of(table).records()) == 2, "the expiry is recorded")
    table.call("DeleteTable")


def test_dynamodb_with_its_jobs(cluster):
    def key(name):
        return [{"AttributeName": name, "KeyType": "HASH"}]

    def table(name):
        return {"TableName": "things",
                "AttributeDefinitions": [{"AttributeName": name, "AttributeType": "S"}]}

    def create(client):
        client.create_table(**table("id"), KeySchema=key("id"), BillingMode="PAY_PER_REQUEST")

    client = boto(port(cluster[1]))
    create(client)
    client.transact_write_items(TransactItems=[
        {"Put": {"TableName": "things", "Item": {"id": {"S": name}, "kind": {"S": "k"}}}}
        for name in "abc"])
    index = {"IndexName": "kinds", "KeySchema": key("kind"),
             "Projection": {"ProjectionType": "ALL"}}
    client.update_table(**table("kind"), GlobalSecondaryIndexUpdates=[{"Create": index}])

    def index_status():
        index, = client.describe_table(TableName="things")["Table"]["GlobalSecondaryIndexes"]
        return index["IndexStatus"]

    wait_until(lambda: index_status() == "ACTIVE", "the index is filled")
    assert client.scan(TableName="things", IndexName="kinds")["Count"] == 3
    assert client.list_tables()["TableNames"] == ["things"]
    client.delete_table(TableName="things")
    wait_until(lambda: not client.list_tables()["TableNames"], "the table is gone")

    other = boto(port(cluster[2]))
    for call in lambda: create(other), other.list_tables, lambda: other.scan(TableName="things"):
        with pytest.raises(other.exceptions.ClientError, match=f"ValidationException.*{HOME_ONLY}"):
            call()
