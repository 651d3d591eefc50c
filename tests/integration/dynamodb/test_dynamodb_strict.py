"""The option dynamodb-strict. Each refused request is also sent to a node without the option."""

import re

import pytest

from dynamo import VALIDATION, Dynamo, item, values
from dynamo_cases import (CANCELED, SERIALIZATION, action, change, delete_table, indexed, no_write,
                          refusals, where)
from kvcluster import ROOT, Cluster

KEY = item(p="p", s=1)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("strict"), options=["--dynamodb-strict"]) as cluster:
        yield cluster


@pytest.fixture
def strict(cluster):
    return cluster.leader().connect(Dynamo)


def scan(condition):
    named = {"ExpressionAttributeValues": values(v=1)} if ":v" in condition else {}
    return "Scan", {"FilterExpression": condition, **named}


def update(expression, v=1):
    return "UpdateItem", {"Key": KEY, **change(expression, v=v)}


def sums(count):
    return update("SET " + ",".join(f"a{i}=:v+:v" for i in range(count)))


@refusals(
    ("keyword: status", update("SET status = :v")),
    ("keyword: Count", update("ADD Count :v")),
    ("keyword: name", scan("a[0].name = :v")),
    ("keyword: ZONE", ("GetItem", {"Key": KEY, "ProjectionExpression": "a, ZONE"})),
    ("keyword: ttl", ("DeleteItem", {"Key": KEY,
                                     "ConditionExpression": "attribute_not_exists(ttl)"})),
    ("redundant parentheses", scan("((a = :v))")),
    ("redundant parentheses", scan("a = :v AND ( (attribute_exists(b)) )")),
    ("redundant parentheses", scan("((a)) = :v")),
    ("redundant parentheses", ("Query", where("((p = :p))", p="p"))),
    ("operator count: 301", scan(" OR ".join(["a<b"] * 151))),
    ("operator count: 301", sums(301)),
    ("distinct", scan("a.b[1] = a.b[1]")),
    ("distinct", scan("contains(a, a)")),
    ("list_append", update("SET a = list_append(list_append(:v, :v), :v)", [1])),
    ("list_append", update("SET a = list_append(:v, list_append(:v, :v))", [1])),
    ("by-g without ConsistentRead", ("Scan", {"IndexName": "by-g", "ConsistentRead": True})),
    ("by-g without ConsistentRead", ("Query", {"IndexName": "by-g", "ConsistentRead": True,
                                               **where("g = :g", g="g")})),
    ("SSEType", ("UpdateTable", {"SSESpecification": {"Enabled": True, "SSEType": "AES256"}})),
    ("KMSMasterKeyId", ("UpdateTable", {"SSESpecification": {"KMSMasterKeyId": "k" * 2049}})))
def test_only_a_strict_node_refuses(db, strict, naming, wrong):
    operation, request = wrong
    indexed(db).call(operation, **request)
    table = indexed(strict)
    with no_write(strict):
        table.refuses(VALIDATION, operation, naming, **request)


def test_the_nearest_valid_requests_pass(strict):
    table = indexed(strict)
    for operation, request in [
            scan("(a = :v)"), scan("((a = :v) AND (b = :v))"), scan("(NOT (a = (:v)))"),
            scan("(attribute_exists(a))"), scan("(a IN (:v))"), scan("size(a) = a"),
            scan("a[0] = a[1] OR a.b = a OR :v = :v"), scan("statu = status_ OR tatus = status1"),
            scan("NOT " + " OR ".join(["a<b"] * 150)), sums(300), update("SET a=a0+a0, b=:v"),
            update("SET c = list_append(if_not_exists(c, :v), :v)", [1]),
            ("Scan", {"ProjectionExpression": "#name",
                      "ExpressionAttributeNames": {"#name": "name"}}),
            ("Scan", {"AttributesToGet": ["status"]}),
            ("Scan", {"IndexName": "by-l", "ConsistentRead": True}),
            ("Scan", {"IndexName": "by-g", "ConsistentRead": False})]:
        table.call(operation, **request)


def test_each_reserved_word(strict):
    source = (ROOT / "server/api/dynamodb/documents/strict.c").read_text()
    words = set("".join(re.findall(r'"([A-Z ]+)"', source)).lower().split())
    assert len(words) == 573
    table = strict.create()
    for word in words:
        table.refuses(VALIDATION, "Scan", f"keyword: {word};", ProjectionExpression=word)


def test_a_query_of_one_item_has_one_page(db, strict):
    query = {**where("p = :p", p="p"), "Limit": 1}
    for table, n_pages in (db.create(), 2), (strict.create(), 1):
        table.put(p="p")
        assert len(table.pages("Query", **query)) == n_pages
    table.refuses(VALIDATION, "Query", "ExclusiveStartKey", ExclusiveStartKey=item(p="p"), **query)


def test_a_plain_body_is_no_gzip(strict):
    for body in b"{}", b"":
        assert strict.post("ListTables", body, {"Content-Encoding": "gzip"}).error == SERIALIZATION


@pytest.mark.parametrize("kind, member, wrong", [
    ("Put", "Item", item(p=1, s=1)), ("Put", "Item", item(p="p", s=2, g=1)),
    ("Delete", "Key", item(p="p")), ("Delete", "Key", item(p="p", s=2, a=1)),
    ("Get", "Key", item(p="p", s=[]))])
def test_a_key_that_does_not_match_cancels_a_transaction(db, strict, kind, member, wrong):
    def refusal(at, error):
        table = indexed(at)
        parts = [action(kind, table, **{member: one}) for one in (KEY, wrong, wrong)]
        with no_write(at):
            return at.refuses(error, "TransactGetItems" if kind == "Get" else "TransactWriteItems",
                              TransactItems=parts)

    refusal(db, VALIDATION)
    reasons = refusal(strict, CANCELED)["CancellationReasons"]
    naming = "Type mismatch for" if kind == "Put" else "does not match the schema"
    assert naming in reasons[1].pop("Message")
    assert reasons == [{"Code": "None"}, {"Code": "ValidationError"}, {"Code": "None"}]


def test_an_empty_key_cancels_no_transaction(strict):
    strict.refuses(VALIDATION, "TransactWriteItems", "empty",
                   TransactItems=[action("Put", strict.create(), Item=item(p=""))])


def test_a_stale_schema_cancels_no_transaction(cluster):
    one, other = (node.connect(Dynamo) for node in cluster.followers())
    table = one.create(p="S")
    other.call("Scan", TableName=table.name)
    delete_table(table)
    one.create({"TableName": table.name}, p="N")
    other.call("TransactWriteItems", TransactItems=[action("Put", table, Item=item(p=1))])
    assert table.items() == [item(p=1)]
