"""Many clients write one item, on nodes that are 5 ms apart."""

import collections
import contextlib
import itertools
import uuid

import pytest

from dynamo import Dynamo, Table, item
from dynamo_cases import action, change, native, new_index, repeating, stored, where
from kvcluster import (HOST, STEADY_LEADER, Cluster, Node, free_ports, kv, wait_for_count,
                       wait_until)
from relay import DelayingRelay

DELAY_S = 0.005
CONDITION = "ConditionalCheckFailedException"
ADD = {"Key": item(p=0), **change("ADD n :n", n=1)}


class DistantNode(Node):
    def start(self, *options):
        super().start(f"--peer-listen={HOST}:{self.hidden_port}", *options)


class DistantCluster(Cluster):
    node_class = DistantNode


@pytest.fixture(scope="module")
def distant(tmp_path_factory):
    cluster = DistantCluster(tmp_path_factory.mktemp("distant"),
                             options=[STEADY_LEADER, "--net-threads=2"])
    with contextlib.ExitStack() as stack:
        for node, port in zip(cluster.nodes.values(), free_ports(3)):
            node.hidden_port = port
            stack.callback(DelayingRelay(cluster.peer_ports[node.number], port, DELAY_S).close)
        yield stack.enter_context(cluster)


@pytest.fixture
def table(distant):
    distant.heal()
    return distant.leader().connect(Dynamo).create(p="N")


def views(table, nodes, count):
    return [Table(node.connect(Dynamo), table.name)
            for node in itertools.islice(itertools.cycle(nodes), count)]


def number(found):
    return int(found["n"]["N"])


def add(view):
    return number(view.call("UpdateItem", ReturnValues="ALL_NEW", **ADD)["Attributes"])


def log_index(table):
    return native(table.db, status=kv.Status()).status.commit_index


def claims(cluster, table):
    """Returns the claims that are left after each node has sent its earlier commands."""
    for view in views(table, cluster.nodes.values(), 3):
        view.put(p=-view.db.port)
    return [one.key for one in stored(table, "t") if b"/t\xff" in one.key]


def run(step, clients, count):
    with repeating(step, clients) as results:
        wait_for_count(results.__len__, count, "the clients write")
    return results


def test_nodes_get_equal_shares_and_writes_share_entries(distant, table):
    first = log_index(table)
    done = run(lambda view: (add(view), view.db.port), views(table, distant.nodes.values(), 64),
               2500)
    assert sorted(n for n, _ in done) == list(range(1, len(done) + 1))
    shares = collections.Counter(port for _, port in done)
    assert len(shares) == 3 and min(shares.values()) >= len(done) / 5, shares
    assert log_index(table) - first < len(done)
    assert stored(table, "i")[0].version == len(done), "a watch sees each write"
    assert not claims(distant, table)


@pytest.mark.parametrize("rival", [
    add,
    lambda view: view.put(p=0, v=uuid.uuid4().hex),
    lambda view: view.fill([item(p=0, v=uuid.uuid4().hex), item(p=1)]),
    lambda view: view.put(p=0, v=uuid.uuid4().hex * 2000),
], ids=["updates", "puts", "batches", "large puts"])
def test_a_lone_client_of_a_follower_gets_through(distant, table, rival):
    lone, = views(table, distant.followers(), 1)
    with repeating(rival, views(table, [distant.leader()], 6)) as done:
        wait_for_count(done.__len__, 12, "the leader's clients write")
        for p in range(10, 12):
            add(lone)
            lone.call("TransactWriteItems", TransactItems=[
                action("Put", table, Item=item(p=p)),
                action("ConditionCheck", table, Key=item(p=0),
                       ConditionExpression="attribute_exists(p)")])
    assert table.get(p=11)


def test_transactions_that_share_a_counter(distant, table):
    orders = itertools.count(1)

    def order(view):
        view.call("TransactWriteItems", ClientRequestToken=uuid.uuid4().hex, TransactItems=[
            action("Put", table, Item=item(p=next(orders))), action("Update", table, **ADD)])

    done = run(order, views(table, distant.nodes.values(), 64), 400)
    assert number(table.get(p=0)) == len(done) == len(table.items()) - 1
    assert not claims(distant, table)


def test_conditions_and_errors_see_real_versions(distant, table):
    """A stock is sold out exactly. The failed writes between the sales disturb none of them."""
    table.call("UpdateTable", **new_index("by-n", n="N"))
    table.wait_active()
    table.put(p=0, n=200)
    sale = {"Key": item(p=0), "ConditionExpression": "n >= :n", **change("SET n = n - :n", n=1),
            "ReturnValues": "ALL_NEW", "ReturnValuesOnConditionCheckFailure": "ALL_OLD"}

    def buy(view):
        view.refuses("ValidationException", "UpdateItem", Key=item(p=0),
                     **change("SET n = lacking + :n", n=1))
        return view.ask("UpdateItem", **sale)

    answers = run(buy, views(table, distant.nodes.values(), 45), 300)
    assert sorted(number(one.body["Attributes"]) for one in answers
                  if not one.error) == list(range(200))
    assert {(one.error, number(one.body["Item"])) for one in answers
            if one.error} == {(CONDITION, 0)}
    assert table.items("Query", IndexName="by-n", **where("n = :n", n=0)) == [item(p=0, n=0)]
    assert len(stored(table, "x")) == 1


def test_no_answer_rests_on_a_write_that_was_refused(distant, table):
    """The large puts exceed the quota, after the next writes have taken them for the item."""
    table.put(p=0, n=0)
    native(table.db, quota_set=kv.QuotaSet(
        quota=kv.Quota(prefix=f"dynamodb/{table.name}/".encode(), bytes=10000)))

    def write(view):
        view.refuses("ItemCollectionSizeLimitExceededException", "PutItem",
                     Item=item(p=0, n="text", v="x" * 20000))
        view.call("UpdateItem", ConditionExpression="attribute_not_exists(v)", **ADD)
        add(view)

    done = run(write, views(table, [distant.leader()], 8), 24)
    assert table.get(p=0) == item(p=0, n=2 * len(done))


def test_the_claim_of_a_dead_node_expires(distant, table):
    leader, doomed = distant.leader(), distant.followers()[0]

    def write(view):
        try:
            return add(view)
        except ConnectionError:
            assert view.db.port == doomed.ports["client"]
            view.db = leader.connect(Dynamo)
            return add(view)

    with repeating(write, views(table, distant.nodes.values(), 12)) as done:
        wait_until(lambda: len(stored(table, "t")) == 3, "each node has a claim")
        doomed.kill()
        wait_for_count(done.__len__, len(done) + 100, "the others go on")
    assert len(set(done)) == len(done)
