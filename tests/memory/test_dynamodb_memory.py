"""Requests of DynamoDB's API that make a small node hold much. The node must live within its limit,
answer or refuse each of them, and serve a small client meanwhile."""

import contextlib
import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import capped
from dynamo import VALIDATION, Dynamo, Table, index, item
from dynamo_cases import (CANCELED, FULL, ITEM_BYTES_MAX, action, change, delete_table, repeating,
                          sized)
from ended import SANITIZE
from kvcluster import LONG, MIB, select_pause, suspend, wait_until
from test_floods import flood

pytestmark = pytest.mark.skipif(bool(SANITIZE), reason="a sanitizer has its own memory")

THROTTLED = "ThrottlingException"
KEYS = [item(p=str(i)) for i in range(40)]
TINY = {"L": [{"S": ""}] * 100000}

# The operation, its request, and its error on a node with enough memory.
LARGE = {
    "batches of writes": lambda: ("BatchWriteItem", {"RequestItems": {"large": [
        {"PutRequest": {"Item": sized(ITEM_BYTES_MAX, "same")}}] * 25}}, VALIDATION),
    "batches of reads": lambda: ("BatchGetItem", {"RequestItems": {"large": {"Keys": KEYS}}}, None),
    "scans": lambda: ("Scan", {}, None),
    "many values": lambda: ("GetItem", {"Key": KEYS[0], "Unknown": [0] * 990000}, None),
    "reads of tiny elements": lambda: ("GetItem", {
        "Key": item(p="tiny"), "ProjectionExpression": "v"}, None),
    "updates of one item": lambda: ("UpdateItem", {
        "Key": KEYS[0], "ReturnValues": "ALL_NEW", **change("SET v = :v", v="y" * 400000)}, None),
    "copies of an attribute": lambda: ("UpdateItem", {
        "Key": KEYS[0],
        "UpdateExpression": "SET " + ",".join(f"a{i}=v" for i in range(500))}, VALIDATION),
    "statements with many conditions": lambda: ("ExecuteTransaction", {"TransactStatements": [{
        "Statement": f"SELECT * FROM large WHERE p = '{i}'" + " AND p>'!'" * 800}
        for i in range(100, 120)]}, None),
    "statements with many spans": lambda: ("ExecuteStatement", {
        "Statement": "SELECT * FROM large WHERE p = ?" + " AND (p > 'a' OR p > 'b')" * 20,
        "Parameters": [{"S": "x" * 2048}]}, None),
    "batches of statements": lambda: ("BatchExecuteStatement", {"Statements": [
        {"Statement": f"SELECT * FROM large WHERE p = '{i}'"} for i in range(25)]}, None),
    "reasons with items": lambda: ("TransactWriteItems", {"TransactItems": [{"Delete": {
        "TableName": "large", "Key": key, "ConditionExpression": "attribute_not_exists(p)",
        "ReturnValuesOnConditionCheckFailure": "ALL_OLD"}} for key in KEYS[:10]]}, CANCELED),
}


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    folder = tmp_path_factory.mktemp("capped")
    with capped.Cluster(folder, 256 * MIB, 1, ["--net-threads=2"]) as cluster:
        table = cluster.leader().connect(Dynamo).create({"TableName": "large"})
        for key in KEYS:
            table.call("PutItem", Item=sized(ITEM_BYTES_MAX, key["p"]["S"]))
        table.call("PutItem", Item={**item(p="tiny"), "v": TINY})
        yield cluster.leader()


@contextlib.contextmanager
def small_client(node):
    def write(table):
        select_pause(0.01)
        began = time.monotonic()
        table.call("UpdateItem", Key=item(p="small"), **change("ADD n :n", n=1))
        return time.monotonic() - began

    with repeating(write, [Table(node.connect(Dynamo), "large")]) as waits_s:
        yield
        wanted = len(waits_s) + 10
        wait_until(lambda: len(waits_s) >= wanted, "the small client is served")
    assert max(waits_s) < 5
    assert node.peak_bytes() <= node.cluster.limit_bytes


def test_a_write_holds_one_parsed_item_at_a_time(node):
    db, keys = node.connect(Dynamo), KEYS[:25]
    table = db.create({"GlobalSecondaryIndexes": [index("same", "p")]})
    for key in keys:
        table.call("PutItem", Item={**key, "v": {"L": TINY["L"][:20000]}})
    db.call("TransactWriteItems", TransactItems=[
        action("Update", table, Key=key, **change("ADD n :n", n=1)) for key in keys])
    db.call("BatchWriteItem",
            RequestItems={table.name: [{"DeleteRequest": {"Key": key}} for key in keys]})
    assert table.items() == []


@pytest.mark.parametrize("name", LARGE)
def test_many_at_once(node, name):
    operation, request, error = LARGE[name]()
    data = node.connect(Dynamo).encode(operation, {"TableName": "large", **request})

    def ask(_):
        with contextlib.closing(node.connect(Dynamo)) as db, contextlib.suppress(ConnectionError):
            db.send(data)
            if (answer := db.receive()).status != 503:
                return answer.error
        assert len(data) > MIB, "only a large request may lose its connection"
        return THROTTLED

    clients = 200 if LONG else 30
    with small_client(node), ThreadPoolExecutor(clients) as pool:
        assert set(pool.map(ask, range(clients))) <= {THROTTLED, error}
    wait_until(lambda: ask(0) == error, "one such request alone is answered")


@pytest.mark.parametrize("name, missing_bytes, clients", [
    ("batches of reads", 0, 100), ("scans", 0, 300), ("batches of writes", 1, 30)])
def test_clients_that_stand_still(node, name, missing_bytes, clients):
    operation, request, _ = LARGE[name]()
    data = node.connect(Dynamo).encode(operation, {"TableName": "large", **request})
    with contextlib.ExitStack() as stack, small_client(node):
        flood(node, stack, data[:len(data) - missing_bytes], clients, lambda: None)


def test_a_crowd_at_one_item(tmp_path):
    with capped.Cluster(tmp_path, 128 * MIB, 1, ["--net-threads=1"]) as cluster:
        node = cluster.leader()
        table = node.connect(Dynamo).create()
        data = table.db.encode(
            "UpdateItem", {"TableName": table.name, "Key": KEYS[0], **change("ADD n :n", n=1)})
        crowd = [Dynamo(table.db.port) for _ in range(900)]
        for db in crowd:
            db.send(data[:-1])
        suspend(node.process)  # so that all arrive at once
        for db in crowd:
            db.send(data[-1:])
        node.process.send_signal(signal.SIGCONT)
        table.put(p="other")
        errors = [db.receive().error for db in crowd]
        assert set(errors) == {None, THROTTLED}
        assert table.get(p="0") == item(p="0", n=errors.count(None))
        assert node.peak_bytes() <= cluster.limit_bytes // 2


def test_a_full_store(tmp_path):
    with capped.Cluster(tmp_path, 128 * MIB, nodes=1) as cluster:
        db = cluster.leader().connect(Dynamo)
        table, other = db.create(p="N"), db.create()
        count = 0
        for size in 300_000, 5000, 1:
            value = os.urandom(size)
            while not (answer := table.ask("PutItem", Item=item(p=count, v=value))).error:
                count += 1
            assert (answer.status, answer.error) == (400, FULL) and "is full" in answer.message
        assert table.get(p=0) and table.describe()["ItemCount"] == count
        table.call("DeleteItem", Key=item(p=count - 1))
        delete_table(table)
        wait_until(lambda: not other.ask("PutItem", Item=sized(300_000, "a")).error,
                   "there is room again")
