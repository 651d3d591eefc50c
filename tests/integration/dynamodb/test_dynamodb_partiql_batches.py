"""BatchExecuteStatement and ExecuteTransaction, and all statements with dynamodb-strict."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from dynamo import VALIDATION, Dynamo, Table, definitions, index, item
from dynamo_cases import CANCELED, ITEM_BYTES_MAX, native, no_write, repeating, sized
from kvcluster import LONG, kv, wait_until
from partiql import ask, batch, codes, refuses, run, statement, statements, transact

SHOWN = {"ReturnValuesOnConditionCheckFailure": "ALL_OLD"}
CODES = {None: None, VALIDATION: "ValidationError", "ResourceNotFoundException": "ResourceNotFound",
         "ConditionalCheckFailedException": "ConditionalCheckFailed",
         "DuplicateItemException": "DuplicateItem"}
WRITES = [*["INSERT INTO @ VALUE {'p': %d, 'n': 0}", "UPDATE @ SET n = n + 1 WHERE p = %d",
            "DELETE FROM @ WHERE p = %d AND n > 1"] * 5,
          "UPDATE @ SET n = n + 2 WHERE p = %d RETURNING MODIFIED NEW *",
          "DELETE FROM @ WHERE p = %d", "DELETE FROM @ WHERE p = %d RETURNING ALL OLD *",
          "UPDATE @ SET n = absent WHERE p = %d", "DELETE FROM absent WHERE p = %d", "DELETE %d"]
READS = [*["SELECT * FROM @ WHERE p = %d", "SELECT n FROM @ WHERE p = %d AND n > 0"] * 5,
         "SELECT * FROM @ WHERE p = '%d'", "SELECT * FROM absent WHERE p = %d", "SELECT %d"]


@pytest.fixture
def table(db):
    table = db.create(p="N")
    table.fill(item(p=p, n=0) for p in range(3))
    return table


def revision(db):
    return native(db, exists=kv.Exists(keys=[b"any"])).revision


# ---------------------------------------------------------------- batches

def test_a_random_batch_does_what_its_statements_do_alone(db, r):
    together, alone, seen = db.create(p="N"), db.create(p="N"), set()
    for _ in range(2000 if LONG else 60):
        forms = r.choices(r.choice([WRITES, WRITES, READS]), k=r.randint(1, 25))
        texts = [form % r.randrange(20) for form in forms]
        responses = batch(together, *(statement(together, text, **SHOWN) for text in texts))
        for text, response in zip(texts, responses, strict=True):
            answer = ask(alone, text, **SHOWN)
            assert codes([response]) == [CODES[answer.error]], text
            assert [response.get("Item")] == (answer.body.get("Items") or [None])
            assert response.get("Error", {}).get("Item") == answer.body.get("Item")
            assert answer.error or response["TableName"] == together.name
            seen.add(answer.error)
    assert together.items() == alone.items() and seen == set(CODES)


def test_a_batch_without_errors_is_one_commit(db, table):
    before = revision(db)
    assert batch(table, *(f"INSERT INTO @ VALUE {{'p': {p}}}" for p in range(3, 28))) == [
        {"TableName": table.name}] * 25
    assert revision(db) == before + 1 and len(table.items()) == 28


def test_capacity_is_summed_for_each_table(db, table):
    other, read = db.create(p="N"), "SELECT * FROM @ WHERE p = ?"
    for texts, units in [
            ([statement(table, read, 0, ConsistentRead=True), statement(other, read, 0),
              "SELECT * FROM @", statement(table, read, 1)], [1.5, 0.5]),
            (["DELETE FROM @ WHERE p = 0", statement(other, "INSERT INTO @ VALUE {'p': 0}"),
              "DELETE FROM absent WHERE p = 0", "UPDATE @ SET n = 1 WHERE p = 1"], [2, 1])]:
        answer = db.call("BatchExecuteStatement", Statements=statements(table, *texts),
                         ReturnConsumedCapacity="TOTAL")
        assert list(map(bool, codes(answer["Responses"]))) == [False, False, True, False]
        assert answer["ConsumedCapacity"] == [{"TableName": one.name, "CapacityUnits": n}
                                              for one, n in zip([table, other], units)]


def test_a_batch_that_exceeds_one_commit(db):
    table = db.create({"StreamSpecification": {"StreamEnabled": True,
                                               "StreamViewType": "NEW_AND_OLD_IMAGES"}})
    for p in range(25):
        table.call("PutItem", Item=sized(ITEM_BYTES_MAX - 100, str(p)))
    before = revision(db)
    assert not any(codes(batch(table, *(
        f"UPDATE @ SET n = 1 WHERE p = '{p}' AND n IS MISSING" for p in range(25)))))
    assert revision(db) > before + 1
    assert batch(table, *(f"SELECT n FROM @ WHERE p = '{p}'" for p in range(25))) == [
        {"TableName": table.name, "Item": item(n=1)}] * 25


def test_conflicts_and_new_definitions_repeat_no_statement(cluster):
    table = cluster.leader().connect(Dynamo).create(p="N")
    table.fill(item(p=p, n=0) for p in range(4))
    resource, rounds = table.describe()["TableArn"], 300 if LONG else 8

    def add(node):
        own = Table(node.connect(Dynamo), table.name)
        for turn in range(rounds):
            assert codes(batch(own, *(f"UPDATE @ SET n = n + 1 WHERE p = {p}" for p in (
                0, 1, 9, 2, 3)))) == [None, None, "ConditionalCheckFailed", None, None]
            own.call("TagResource", ResourceArn=resource, Tags=[{"Key": "k", "Value": str(turn)}])

    with ThreadPoolExecutor(6) as pool:
        list(pool.map(add, [*cluster.nodes.values()] * 2))
    assert run(table, "SELECT n FROM @") == [item(n=6 * rounds)] * 4


def test_batches_and_tokens_through_the_death_of_the_leader(cluster):
    first, second = cluster.followers()
    table = first.connect(Dynamo).create(p="N")
    table.fill(item(p=p, n=0) for p in range(8))
    token = ask(table, "SELECT p FROM @", Limit=3).body["NextToken"]

    def add(client):
        """Returns the codes of five commits."""
        p, db = client
        answer = db.ask("BatchExecuteStatement", Statements=statements(
            table, f"UPDATE @ SET n = n + 1 WHERE p = {p}") * 5)
        return p, [answer.error] if answer.error else codes(answer.body["Responses"])

    with repeating(add, [(p, first.connect(Dynamo)) for p in range(8)]) as results:
        wait_until(lambda: len(results) > 16, "batches run")
        cluster.leader().kill()
        later = len(results) + 16
        wait_until(lambda: (0, [None] * 5) in results[later:], "batches succeed again")
    for p in range(8):
        own = [found for key, found in results if key == p]
        unacknowledged = int(table.get(p=p)["n"]["N"]) - sum(found.count(None) for found in own)
        assert 0 <= unacknowledged <= sum("InternalServerError" in found for found in own)
    assert run(Table(second.connect(Dynamo), table.name), "SELECT p FROM @",
               NextToken=token) == run(table, "SELECT p FROM @")[3:]


def test_wrong_batches(db, table, unchanged):
    read, write = statements(table, "SELECT * FROM @ WHERE p = 0", "DELETE FROM @ WHERE p = 1")
    for wrong, naming in [(None, "Statements"), ([], "Statements"), ([write] * 26, "25"),
                          ([write, {}], "Statement"), ([write, read], "Read and write")]:
        db.refuses(VALIDATION, "BatchExecuteStatement", naming, Statements=wrong)
    for text in ("SELECT * FROM @ WHERE p IN [0, 1]", "SELECT * FROM @.by_g WHERE p = 0",
                 "EXISTS(SELECT * FROM @ WHERE p = 0)"):
        assert codes(batch(table, text)) == ["ValidationError"]


# ---------------------------------------------------------------- transactions

def test_a_transaction_of_reads(table):
    assert transact(table, "SELECT * FROM @ WHERE p = 0", "SELECT x FROM @ WHERE p = 1",
                    "SELECT * FROM @ WHERE p = 9", ReturnConsumedCapacity="TOTAL").body == {
        "Responses": [{"Item": item(p=0, n=0)}, {"Item": {}}, {}],
        "ConsumedCapacity": [{"TableName": table.name, "CapacityUnits": 6, "ReadCapacityUnits": 6}]}


def test_a_transaction_of_writes_is_applied_once(db, table):
    other = db.create(p="N")
    texts = ["EXISTS(SELECT * FROM @ WHERE p = 0 AND x IS MISSING)", "DELETE FROM @ WHERE p = 1",
             "UPDATE @ SET n = n + 1 WHERE p = 2",
             *(statement(other, "INSERT INTO @ VALUE {'p': ?}", p) for p in range(97))]
    for units in "WriteCapacityUnits", "ReadCapacityUnits":
        body = transact(table, *texts, ClientRequestToken="t", ReturnConsumedCapacity="TOTAL").body
        assert body["Responses"] == []
        assert [one[units] for one in body["ConsumedCapacity"]] == [6, 194]
    assert [table.get(p=p) for p in range(3)] == [item(p=0, n=0), None, item(p=2, n=1)]
    assert len(other.items()) == 97
    texts[-1]["Parameters"] = [{"N": "100"}]
    assert transact(table, *texts,
                    ClientRequestToken="t").error == "IdempotentParameterMismatchException"


def test_a_cancelled_transaction_has_a_reason_for_each_statement(table, unchanged):
    answer = transact(table, "INSERT INTO @ VALUE {'p': 7}", "INSERT INTO @ VALUE {'p': 0}",
                      statement(table, "EXISTS(SELECT * FROM @ WHERE p = 1 AND n > 0)", **SHOWN),
                      "EXISTS(SELECT * FROM @ WHERE p = 8 AND n IS MISSING)",
                      "UPDATE @ SET n = absent WHERE p = 2")
    assert answer.error == CANCELED
    assert [(one["Code"], one.get("Item")) for one in answer.body["CancellationReasons"]] == [
        ("None", None), ("DuplicateItem", None), ("ConditionalCheckFailed", item(p=1, n=0)),
        ("ConditionalCheckFailed", None), ("ValidationError", None)]


def test_wrong_transactions(table, unchanged):
    read, write = "SELECT * FROM @ WHERE p = 0", "DELETE FROM @ WHERE p = 1"
    for texts, naming in [([], "TransactStatements"), ([write] * 101, "100"), ([{}], "Statement"),
                          ([write, read], "reads and writes"), ([write, write], "one item"),
                          ([read, read], "one item"), ([write, "x"], "TransactStatements[1]"),
                          ([write + " RETURNING ALL OLD *"], "RETURNING"),
                          (["SELECT * FROM @"], "by p"), (["EXISTS(SELECT * FROM @)"], "by p"),
                          (["SELECT * FROM @.by_g WHERE p = 0"], "index")]:
        answer = transact(table, *texts)
        assert answer.error == VALIDATION and naming in answer.message, answer.raw
    assert "ClientRequestToken" in transact(table, write, ClientRequestToken="x" * 37).message
    assert transact(table, write,
                    "DELETE FROM absent WHERE p = 1").error == "ResourceNotFoundException"


# ---------------------------------------------------------------- dynamodb-strict

@pytest.mark.cluster(nodes=1, options=["--dynamodb-strict=true"], fresh=True)
def test_a_strict_node_refuses_more(db, node):
    settings = {"AttributeDefinitions": definitions(p="N", g="N"), "GlobalSecondaryIndexes": [
        index("lean", "g", projection="KEYS_ONLY"), index("wide", ["g", "p"])]}
    lax, strict = (one.create(settings, p="N") for one in (db, node.connect(Dynamo)))
    for table in lax, strict:
        table.put(p=0, n=0, status=1, value=2)
        assert run(table, f'SELECT status, "value" FROM @ WHERE p IN {list(range(50))}') == [
            item(status=1, value=2)]
    sums = ",".join(f"a{i}=n+1" for i in range(301))
    for text, naming in {
            "SELECT value FROM @": "token: value", "SELECT m.Zone FROM @": "token: Zone",
            f"SELECT * FROM @ WHERE p IN {list(range(51))}": "50 values",
            "SELECT * FROM @ WHERE p = 0 OR p = 0": "Overlapping",
            "SELECT * FROM @.lean WHERE g = 1 AND n = 1": "attribute n",
            "SELECT * FROM @.wide": "index wide",
            f"UPDATE @ SET {sums} WHERE p = 0": "300"}.items():
        run(lax, text)
        refuses(strict, naming, text)
    run(lax, "SELECT * FROM @.lean", ConsistentRead=True)
    refuses(strict, "Consistent", "SELECT * FROM @.lean", ConsistentRead=True)
    for text in "EXISTS(SELECT * FROM @ WHERE p = 0)", "SELECT * FROM @ WHERE p = 0 AND n = 0":
        assert [transact(table, text).error for table in (lax, strict)] == [None, VALIDATION]
    for head in "SELECT *", "DELETE":
        assert [transact(table, f"{head} FROM @ WHERE p = 'x'").error
                for table in (lax, strict)] == [VALIDATION, CANCELED]
        texts = [f"{head} FROM absent WHERE p = 0", "x", f"{head} FROM @ WHERE p = 0"]
        with no_write(strict.db):
            strict.db.refuses(VALIDATION, "BatchExecuteStatement", "[2] and Statements[5]",
                              Statements=statements(strict, *texts * 2))
        assert codes(batch(lax, *texts * 2)) == codes(batch(strict, *texts)) * 2 == [
            "ResourceNotFound", "ValidationError", None] * 2
