"""Consumers from npm. The commands of the guide read a stream with awscli."""

import collections
import contextlib
import itertools
import json
import os
import subprocess
from pathlib import Path

import pytest

import aws_clients
from dynamo import Dynamo, Table, item
from dynamo_cases import action, change, repeating, unordered
from dynamo_streams import WITHOUT_STREAM, Stream, changes, with_stream
from kvcluster import PATIENCE_S, select_pause, wait_for_count

KILLS = 20 if os.environ.get("KV_LONG") else 2


@contextlib.contextmanager
def consumers(cluster, arn):
    ports = [node.ports["client"] for node in cluster.nodes.values()]
    command = ["node", Path(__file__).with_name("programs") / "replicas.js", arn, *map(str, ports)]
    environment = aws_clients.environment(ports[0]) | {"NODE_PATH": aws_clients.node_modules()}
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout.readline() == "ready\n"
            yield process
        finally:
            process.kill()


@pytest.mark.cluster(fresh=True)
def test_consumers_rebuild_the_table_while_leaders_are_killed(cluster, r):
    table = cluster.leader().connect(Dynamo).create(with_stream(), p="N")
    marks, acknowledged = itertools.count(), []

    def write(view):
        """Each write leaves a mark of its own in one item. Some also delete another item."""
        mark = next(marks)
        key, other = (item(p=p) for p in r.sample(range(20), 2))
        put = {"Item": key | item(mark=mark)}
        update = {"Key": key, **change("SET mark = :mark ADD n :n", mark=mark, n=1)}
        batch = [{"PutRequest": put}, {"DeleteRequest": {"Key": other}}]
        operation, request = r.choice([
            ("PutItem", put), ("UpdateItem", update),
            ("BatchWriteItem", {"RequestItems": {table.name: batch}}),
            ("TransactWriteItems", {"TransactItems": [action("Update", table, **update),
                                                      action("Delete", table, Key=other)]})])
        try:
            answer = view.ask(operation, **request)
        except ConnectionError:
            select_pause(0.05)
            return
        assert answer.status != 400 or answer.error == "ThrottlingException", answer.raw
        if answer.status == 200:
            acknowledged.append(mark)

    writers = [Table(node.connect(Dynamo), table.name) for node in [*cluster.nodes.values()] * 2]
    with consumers(cluster, Stream.of(table).arn) as process:
        with repeating(write, writers):
            for _ in range(KILLS):
                wait_for_count(acknowledged.__len__, len(acknowledged) + 100, "writes go on")
                cluster.leader().kill()
                wait_for_count(acknowledged.__len__, len(acknowledged) + 50, "a new leader writes")
                cluster.heal()
        table = Table(cluster.leader().connect(Dynamo), table.name)
        table.call("UpdateTable", **WITHOUT_STREAM)
        replicas = json.loads(process.communicate(timeout=PATIENCE_S)[0])
    assert [*map(unordered, replicas)] == [unordered(table.items())] * 2
    recorded = collections.Counter(
        int(new["mark"]["N"]) for _, _, new in changes(Stream.of(table).records()) if new)
    assert set(recorded.values()) == {1} and set(acknowledged) <= set(recorded)
