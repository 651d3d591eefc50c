"""Clients on three nodes at once, while tables change, clients hang up and nodes are killed."""

import itertools
import uuid
from concurrent.futures import ThreadPoolExecutor

import pytest

from dynamo import Dynamo, Table, item, new_name
from dynamo_cases import (NOT_FOUND, action, change, delete_table, drop_index, new_index, repeating,
                          stored, unordered, where)
from kvcluster import STEADY_LEADER, Cluster, wait_for_count, wait_until

pytestmark = pytest.mark.cluster(options=[STEADY_LEADER, "--net-threads=2"])

ADD = {"Key": item(p=0), "ReturnValues": "ALL_NEW", **change("ADD n :n", n=1)}
REPEATED = {(500, "InternalServerError"), (503, "ServiceUnavailable"), (400, "ThrottlingException")}


@pytest.fixture
def table(node):
    return node.connect(Dynamo).create(p="N")


def views(cluster, table, each=1):
    """Returns the table on new connections to each node."""
    return [Table(node.connect(Dynamo), table.name) for node in list(cluster.nodes.values()) * each]


def number(found):
    return int(found["n"]["N"])


def test_a_hot_item_counts_exactly(cluster, table):
    with repeating(lambda view: view.call("UpdateItem", **ADD),
                   views(cluster, table, 8)) as answers:
        wait_for_count(answers.__len__, 200, "the writers count")
    assert sorted(number(one["Attributes"]) for one in answers) == list(range(1, len(answers) + 1))
    assert table.get(p=0) == item(p=0, n=len(answers))


def test_races_have_one_winner(cluster, table):
    racers = views(cluster, table, 3)

    def winners(operation, requests):
        with ThreadPoolExecutor(9) as pool:
            answers = pool.map(lambda view, one: view.ask(operation, **one), racers, requests)
            return sum(answer.status == 200 for answer in answers)

    def skewed(own, keys):
        """Puts one item, if all others are absent."""
        return {"TransactItems": [
            action("Put", table, Item=key) if key == own else
            action("ConditionCheck", table, Key=key, **absent) for key in keys]}

    absent = {"ConditionExpression": "attribute_not_exists(p)"}
    for p in range(10, 100, 10):
        assert winners("PutItem", [{"Item": item(p=p), **absent}] * 9) == 1
        keys = [item(p=p + i) for i in range(1, 10)]
        assert winners("TransactWriteItems", [skewed(own, keys) for own in keys]) == 1
        once = {"ClientRequestToken": str(p), "TransactItems": [action("Update", table, **ADD)]}
        assert winners("TransactWriteItems", [once] * 9) == 9
    assert table.get(p=0) == item(p=0, n=9)


def test_no_node_answers_from_an_old_definition(cluster, table):
    for view in views(cluster, table):
        view.get(p=1)
        table.call("UpdateTable", **new_index("by-g", g="S"))
        table.wait_active()
        assert view.items("Query", IndexName="by-g", **where("g = :g", g="g")) == []
        table.call("UpdateTable", **drop_index("by-g"))
        table.wait_active()
        view.put(p=1, g=1)
        delete_table(table)
        table.db.create({"TableName": table.name}, other="S")
        view.put(other="a")
        delete_table(table)
        view.refuses(NOT_FOUND, "GetItem", Key=item(p=1))
        table.db.create({"TableName": table.name}, p="N")


def test_indexes_are_added_and_dropped_during_writes(cluster, table, r):
    model = {p: item(p=p, g=0) for p in range(1500)}
    table.fill(model.values())
    writers = views(cluster, table, 2)

    def write(i):
        p = r.randrange(i, 1600, len(writers))
        model[p] = r.choice([None, item(p=p), item(p=p, g=r.randrange(9))])
        writers[i].call("PutItem" if model[p] else "DeleteItem", Item=model[p], Key=item(p=p))

    with repeating(write, range(len(writers))) as writes:
        wait_for_count(writes.__len__, 10, "the writers write")
        for update in new_index("first", g="N"), new_index("second", g="N"), drop_index("first"):
            table.call("UpdateTable", **update)
            table.wait_active()
    assert unordered(table.items()) == unordered(filter(None, model.values()))
    expected = [one for one in model.values() if one and "g" in one]
    assert unordered(table.items(IndexName="second")) == unordered(expected)
    assert len(stored(table, "x")) == len(expected)


def test_a_table_is_deleted_during_writes(cluster, table, r):
    table.fill(item(p=p) for p in range(1100))
    with repeating(lambda view: view.ask("PutItem", Item=item(p=r.random())).error,
                   views(cluster, table, 2)) as errors:
        wait_for_count(errors.__len__, 20, "the writers write")
        delete_table(table)
        wait_until(lambda: NOT_FOUND in errors, "a write is refused")
    assert set(errors) == {None, NOT_FOUND} and not stored(table)


def test_a_page_shows_one_moment(cluster, table, r):
    table.call("UpdateTable", **new_index("by-n", n="N"))
    table.fill(item(p=p, n=0) for p in range(100))

    def transfer(view):
        view.call("TransactWriteItems", TransactItems=[
            action("Update", table, Key=item(p=p), **change("ADD n :n", n=n))
            for p, n in zip(r.sample(range(100), 2), (1, -1))])

    readers = itertools.cycle(itertools.product(views(cluster, table), (None, "by-n")))
    with repeating(transfer, views(cluster, table, 2)):
        for view, name in itertools.islice(readers, 60):
            found = view.call("Scan", IndexName=name)["Items"]
            assert (len(found), sum(map(number, found))) == (100, 0)


def test_clients_that_hang_up(cluster, table, r):
    """Some are in the queue of the item then, and one has its turn."""
    request = table.db.encode("UpdateItem", {"TableName": table.name, **ADD})
    for whole in False, True:
        leavers = views(cluster, table, 30)
        for view in leavers:
            view.db.send(request if whole else request[:r.randrange(len(request))])
        for view in r.sample(leavers, len(leavers)):
            view.db.close()
        counts = [number(view.call("UpdateItem", **ADD)["Attributes"])
                  for view in views(cluster, table, 2)]
        assert 12 <= counts[-1] <= 102 if whole else counts == [1, 2, 3, 4, 5, 6]


def test_a_job_outlives_its_client_and_its_node(cluster, table):
    table.fill(item(p=p) for p in range(2000))
    runner = cluster.followers()[0]
    view = Table(runner.connect(Dynamo), table.name)
    view.call("UpdateTable", **new_index("first", p="N"))
    view.db.close()
    wait_until(lambda: not stored(table, "j"), "the job ends without a further call")
    while not stored(table, "j"):  # a job may end before its node does
        cluster.heal()
        name = new_name()
        Table(runner.connect(Dynamo), table.name).call("UpdateTable", **new_index(name, p="N"))
        runner.kill()
        table.put(p=-1)
    shown = table.describe()["GlobalSecondaryIndexes"]
    states = {one["IndexName"]: one["IndexStatus"] for one in shown}
    assert (states["first"], states[name]) == ("ACTIVE", "CREATING")
    table.wait_active()
    assert len(table.items(IndexName=name)) == 2001


def test_a_node_stops_with_a_job_and_waiting_writers(cluster, table):
    table.fill(item(p=p) for p in range(3000))
    node = cluster.followers()[0]
    writers = [node.connect(Dynamo) for _ in range(200)]
    for db in writers:
        db.send(db.encode("UpdateItem", {"TableName": table.name, **ADD}))
    Table(node.connect(Dynamo), table.name).call("UpdateTable", **new_index("same", p="N"))
    assert node.terminate() == 0
    table.wait_active()
    assert len(table.items(IndexName="same")) == 3000


def test_transfers_happen_once_while_leaders_are_killed(tmp_path, r):
    def insist(nodes, operation, **request):
        """Repeats a request on the next node, after the errors that an SDK repeats."""
        def attempt():
            try:
                answer = next(nodes).ask(operation, **request)
            except ConnectionError:
                return None
            return None if (answer.status, answer.error) in REPEATED else answer

        answer = wait_until(attempt, operation)
        assert answer.status == 200, answer.raw
        return answer.body

    def balances(nodes):
        gets = [action("Get", table, Key=item(p=p)) for p in range(10)]
        return [number(one["Item"])
                for one in insist(nodes, "TransactGetItems", TransactItems=gets)["Responses"]]

    def transfer(nodes):
        amount = r.randrange(1, 1000)
        moves = dict(zip(r.sample(range(10), 2), (amount, -amount)))
        request = {"ClientRequestToken": str(uuid.uuid4()), "TransactItems": [
            action("Update", table, Key=item(p=p), **change("ADD n :n", n=n))
            for p, n in moves.items()]}
        for _ in range(r.choice([1, 1, 2])):  # twice: as after a lost answer
            insist(nodes, "TransactWriteItems", **request)
        assert sum(balances(nodes)) == 0
        return moves

    with Cluster(tmp_path) as cluster:
        table = cluster.leader().connect(Dynamo).create(p="N")
        table.fill(item(p=p, n=0) for p in range(10))
        clients = [itertools.cycle(views(cluster, table)) for _ in range(8)]
        with repeating(transfer, clients) as done:
            for _ in range(3):
                wait_for_count(done.__len__, len(done) + 40, "transfers go on")
                cluster.leader().kill()
                wait_for_count(done.__len__, len(done) + 20, "transfers go on with a new leader")
                cluster.heal()
        assert balances(clients[0]) == [sum(moves.get(p, 0) for moves in done) for p in range(10)]
