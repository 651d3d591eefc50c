"""Single items, batches and transactions: their parameters, answers and errors."""

import pytest

from dynamo import VALIDATION, Table, item, values
from dynamo_cases import (CANCELED, ITEM_BYTES_MAX, NOT_FOUND, SERIALIZATION, action, arn, change,
                          indexed, no_write, refusals, sized, stored, where)

KEY = item(p="a")
FALSE = {"ConditionExpression": "attribute_exists(nothing)"}
TRUE = {"ConditionExpression": "attribute_not_exists(nothing)"}
WRITES = ["PutItem", "UpdateItem", "DeleteItem"]


@pytest.fixture(scope="module")
def table(db):
    return db.create({"TableName": "simple"})


@pytest.fixture(scope="module")
def pairs(db):
    return db.create(pk="S", sk="B")


def put(**attributes):
    return {"PutRequest": {"Item": item(**attributes)}}


def delete(**key):
    return {"DeleteRequest": {"Key": item(**key)}}


def simple(kind, **members):
    return {kind: {"TableName": "simple", "Item" if kind == "Put" else "Key": KEY, **members}}


def requests_for(table, key):
    """Yields each way to name an item: an operation and its request."""
    both = {"TableName": table.name, "Key": key, "Item": key}
    for operation in "GetItem", *WRITES:
        yield operation, both
    yield "BatchGetItem", {"RequestItems": {table.name: {"Keys": [key]}}}
    for write in {"PutRequest": {"Item": key}}, {"DeleteRequest": {"Key": key}}:
        yield "BatchWriteItem", {"RequestItems": {table.name: [write]}}
    yield "TransactGetItems", {"TransactItems": [{"Get": both}]}
    for kind, more in (("Put", {}), ("Update", change("ADD n :n", n=1)), ("ConditionCheck", TRUE),
                       ("Delete", {})):
        yield "TransactWriteItems", {"TransactItems": [{kind: both | more}]}


@pytest.mark.parametrize("condition", [{}, TRUE])
def test_put_get_and_delete(db, condition):
    table = db.create()
    first = item(p="a", s="\0é😀", empty="", b=b"", n=-1.5, no=None, yes=True, l=[[], {}],
                 m={"a.b": 1}, ss={"", "x"}, ns={1, 2}, bs={b"\0"})
    old = {"ReturnValues": "ALL_OLD", **condition}
    assert table.call("PutItem", Item=first, **old) == {}
    assert table.call("GetItem", Key=KEY) == {"Item": first}
    assert table.call("GetItem", Key=KEY, ProjectionExpression="n") == {"Item": item(n=-1.5)}
    assert table.call("GetItem", Key=KEY, ProjectionExpression="nothing") == {"Item": {}}
    assert table.call("PutItem", Item=KEY, **old) == {"Attributes": first}
    assert table.call("PutItem", Item=KEY, ReturnValues="NONE", **condition) == {}
    assert table.call("DeleteItem", Key=KEY, **old) == {"Attributes": KEY}
    assert table.call("DeleteItem", Key=KEY, **old) == table.call("GetItem", Key=KEY) == {}


def test_equal_numbers_are_one_key(db):
    table = db.create(p="N", s="N")
    table.call("PutItem", Item={"p": {"N": "1e3"}, "s": {"N": "-0.0"}})
    assert table.get(p=1000.0, s=0) == item(p=1000, s=0)


@pytest.mark.parametrize("wanted, created, updated", [
    ("NONE", None, None),
    ("ALL_OLD", None, item(p="a", n=1, gone=1, kept=1)),
    ("UPDATED_OLD", None, item(n=1, gone=1)),
    ("ALL_NEW", item(p="a", n=2, fresh=2), item(p="a", n=3, fresh=2, kept=1)),
    ("UPDATED_NEW", item(n=2, fresh=2), item(n=3, fresh=2))])
def test_what_an_update_returns(db, wanted, created, updated):
    table = db.create()
    request = {"Key": KEY, "ReturnValues": wanted,
               **change("SET fresh = :n ADD n :n REMOVE gone", n=2)}
    assert table.call("UpdateItem", **request).get("Attributes") == created
    table.put(p="a", n=1, gone=1, kept=1)
    assert table.call("UpdateItem", **request).get("Attributes") == updated


def test_updates_that_set_nothing(db):
    table = db.create()
    assert table.call("UpdateItem", Key=KEY, ReturnValues="ALL_NEW") == {"Attributes": KEY}
    with no_write(db):
        for wanted in "UPDATED_OLD", "UPDATED_NEW":
            assert table.call("UpdateItem", Key=KEY, ReturnValues=wanted) == {}
            assert table.call("UpdateItem", Key=KEY, ReturnValues=wanted,
                              UpdateExpression="REMOVE x") == {}


@pytest.mark.parametrize("operation", WRITES)
def test_false_conditions(db, table, operation):
    table.put(p="a", n=1)
    with no_write(db):
        for key, wanted, shown in ((KEY, None, None), (KEY, "NONE", None),
                                   (item(p="absent"), "ALL_OLD", None),
                                   (KEY, "ALL_OLD", item(p="a", n=1))):
            body = table.refuses("ConditionalCheckFailedException", operation, Key=key, Item=key,
                                 ReturnValuesOnConditionCheckFailure=wanted, **FALSE)
            assert body.get("Item") == shown


@refusals(("Missing the key pk", item(sk=b"b")), ("Missing the key sk", item(pk="a")),
          ("for key pk", item(pk=1, sk=b"b")), ("for key sk", item(pk="a", sk="b")),
          ("for key pk", item(pk={"a"}, sk=b"b")), ("Key: pk", item(pk="", sk=b"b")),
          ("Key: sk", item(pk="a", sk=b"")), ("hashkey", item(pk="é" * 1024 + "a", sk=b"b")),
          ("range keys", item(pk="a", sk=bytes(1025))), ("Missing the key pk", {}))
def test_wrong_keys(db, pairs, unchanged, naming, wrong):
    """Amazon names a missing or mistyped attribute only in a Put outside of a batch."""
    for operation, request in requests_for(pairs, wrong):
        is_put = operation == "PutItem" or "Put" in request.get("TransactItems", [{}])[-1]
        is_named = is_put or not naming.startswith(("Missing", "for key"))
        db.refuses(VALIDATION, operation, naming if is_named else "not match the schema", **request)


def test_absent_tables_and_keys(db, table, unchanged):
    for error, place, key in (NOT_FOUND, Table(db, "absent"), KEY), (SERIALIZATION, table, "a"):
        for operation, request in requests_for(place, key):
            db.refuses(error, operation, **request)
    table.refuses(VALIDATION, "PutItem", "Item")
    for operation in "GetItem", "UpdateItem", "DeleteItem":
        table.refuses(VALIDATION, operation, "Key")
        table.refuses(VALIDATION, operation, Key=item(p="a", extra=1))


@pytest.mark.parametrize("name", [
    "ReturnValues", "ReturnConsumedCapacity", "ReturnItemCollectionMetrics",
    "ReturnValuesOnConditionCheckFailure"])
def test_wrong_choices(table, unchanged, name):
    for operation in WRITES:
        table.refuses(VALIDATION, operation, name, Key=KEY, Item=KEY, **{name: "none"})
        table.refuses(SERIALIZATION, operation, name, Key=KEY, Item=KEY, **{name: True})
    for operation in "PutItem", "DeleteItem":
        table.refuses(VALIDATION, operation, name, Key=KEY, Item=KEY, **{name: "ALL_NEW"})


def test_members_of_other_operations_are_ignored(table):
    table.call("PutItem", Item=item(p="a", n=1), UpdateExpression="REMOVE n")
    assert table.call("GetItem", Key=KEY, **FALSE) == {"Item": item(p="a", n=1)}
    table.db.call("BatchWriteItem",
                  RequestItems={"simple": [{"DeleteRequest": {"Key": KEY, **FALSE}}]})
    assert table.get(p="a") is None


def test_batches(db):
    one, two, empty = db.create(), db.create(), db.create()
    one.put(p="old")
    assert db.call("BatchWriteItem", RequestItems={
        one.name: [put(p="a", n=1), delete(p="old"), delete(p="absent")],
        arn(two.name): [put(p="a", n=2)]}) == {"UnprocessedItems": {}}
    assert stored(one, "i")[0].mod_revision == stored(two, "i")[0].mod_revision
    assert db.call("BatchGetItem", RequestItems={
        one.name: {"Keys": [item(p="old"), KEY], "ConsistentRead": True},
        empty.name: {"Keys": [KEY]},
        arn(two.name): {"Keys": [KEY], "ProjectionExpression": "#n",
                        "ExpressionAttributeNames": {"#n": "n"}},
    }) == {"Responses": {one.name: [item(p="a", n=1)], arn(two.name): [item(n=2)], empty.name: []},
           "UnprocessedKeys": {}}


@refusals(
    ("RequestItems", None), ("RequestItems", {}), ("simple", {"simple": []}),
    ("PutRequest", {"simple": [put(p="b"), {}]}),
    ("PutRequest", {"simple": [put(p="b") | delete(p="c")]}),
    ("duplicate", {"simple": [put(p="b"), delete(p="b")]}),
    ("duplicate", {"simple": [put(p="b")], arn("simple"): [put(p="b")]}),
    ("25", {"simple": [put(p=str(i)) for i in range(26)]}),
    ("25", {"simple": [put(p=str(i)) for i in range(25)], arn("simple"): [put(p="b")]}),
    ("size", {"simple": [put(p="b"), put(p="c", v="x" * ITEM_BYTES_MAX)]}))
def test_wrong_batches_of_writes(db, table, unchanged, naming, wrong):
    db.refuses(VALIDATION, "BatchWriteItem", naming, RequestItems=wrong)


@refusals(
    ("RequestItems", None), ("RequestItems", {}), ("Keys", {"simple": {}}),
    ("Keys", {"simple": {"Keys": []}}), ("duplicate", {"simple": {"Keys": [KEY, KEY]}}),
    ("100", {"simple": {"Keys": [item(p=str(i)) for i in range(101)]}}),
    ("100",
     {"simple": {"Keys": [item(p=str(i)) for i in range(100)]}, arn("simple"): {"Keys": [KEY]}}),
    ("#n", {"simple": {"Keys": [KEY], "ProjectionExpression": "#n"}}))
def test_wrong_batches_of_reads(db, table, naming, wrong):
    db.refuses(VALIDATION, "BatchGetItem", naming, RequestItems=wrong)


def test_transactions(db):
    tables = [db.create() for _ in range(4)]
    for table in tables:
        table.put(p="a", n=1)
    assert db.call("TransactWriteItems", TransactItems=[
        action("Put", tables[0], Item=KEY, **TRUE), action("Delete", tables[1], Key=KEY, **TRUE),
        action("Update", tables[2], Key=KEY, **change("ADD n :n", n=1), **TRUE),
        action("ConditionCheck", tables[3], Key=KEY, **TRUE),
        action("ConditionCheck", tables[3], Key=item(p="absent"), **TRUE)]) == {}
    assert [key.version for key in stored(tables[3], "i")] == [1]
    gets = [action("Get", table, Key=KEY) for table in tables]
    gets[3]["Get"]["ProjectionExpression"] = "n"
    assert db.call("TransactGetItems", TransactItems=gets) == {
        "Responses": [{"Item": KEY}, {}, {"Item": item(p="a", n=2)}, {"Item": item(n=1)}]}


def test_each_action_has_a_reason(db):
    table = indexed(db)
    table.fill(item(p="a", s=i, v="x" * 1000) for i in range(8))
    old = {"ReturnValuesOnConditionCheckFailure": "ALL_OLD"}
    rows = [("Put", old, "None"),
            ("Delete", FALSE | old, "ConditionalCheckFailed"),
            ("ConditionCheck", FALSE, "ConditionalCheckFailed"),
            ("Update", change("ADD v :n", n=1), "ValidationError"),
            ("Update", change("SET nothing.a = :n", n=1), "ValidationError"),
            ("Update", change("SET w = :w", w="x" * (ITEM_BYTES_MAX - 500)), "ValidationError"),
            ("Update", {"UpdateExpression": "SET l = s"}, "ValidationError"),
            ("Delete", TRUE, "None")]
    actions = [action(kind, table, Key=item(p="a", s=i), Item=item(p="a", s=i), **more)
               for i, (kind, more, _) in enumerate(rows)]
    codes = [row[2] for row in rows]
    with no_write(db):
        # Some libraries read the reasons from the message.
        reasons = db.refuses(CANCELED, "TransactWriteItems", f"[{', '.join(codes)}]",
                             TransactItems=actions, ClientRequestToken="t")["CancellationReasons"]
    assert reasons[1].pop("Item") == table.get(p="a", s=1)
    assert all(reason.pop("Message") for reason in reasons[1:-1])
    assert reasons == [{"Code": code} for code in codes]


def test_the_message_has_100_reasons(db, table, unchanged):
    db.refuses(CANCELED, "TransactWriteItems", f"[{', '.join(['ConditionalCheckFailed'] * 100)}]",
               TransactItems=[simple("Delete", Key=item(p=str(i)), **FALSE) for i in range(100)])


@refusals(
    ("TransactItems", None), ("TransactItems", []), ("Put", [{}]),
    ("Put", [simple("Put") | simple("Delete")]),
    ("100", [simple("Put", Item=item(p=str(i))) for i in range(101)]),
    ("item", [simple("Put"), simple("ConditionCheck", TableName=arn("simple"), **TRUE)]),
    ("ConditionExpression", [simple("ConditionCheck")]), ("UpdateExpression", [simple("Update")]),
    ("TableName", [simple("Put", TableName=None)]),
    (":unused", [simple("Put", ExpressionAttributeValues=values(unused=1), **TRUE)]),
    ("key", [simple("Update", **change("SET p = :p", p="b"))]))
def test_wrong_transactions(db, table, unchanged, naming, wrong):
    db.refuses(VALIDATION, "TransactWriteItems", naming, TransactItems=wrong)


@refusals(("TransactItems", None), ("TransactItems", []), ("Get", [simple("Put")]),
          ("100", [simple("Get", Key=item(p=str(i))) for i in range(101)]),
          ("item", [simple("Get")] * 2))
def test_wrong_transactions_of_reads(db, table, naming, wrong):
    db.refuses(VALIDATION, "TransactGetItems", naming, TransactItems=wrong)


def test_tokens(db):
    table = db.create()

    def request(token="t" * 36, **attributes):
        return {"ClientRequestToken": token, "TransactItems": [action(
            "Put", table, Item=item(**attributes), ConditionExpression="attribute_not_exists(p)")]}

    db.call("TransactWriteItems", **request(p="a", n=1))
    with no_write(db):
        db.call("TransactWriteItems", **request(p="a", n=1))
        db.call("TransactWriteItems", **request(n=1, p="a"))  # Go's maps have a random order
        db.refuses("IdempotentParameterMismatchException", "TransactWriteItems", **request(p="b"))
        db.refuses(CANCELED, "TransactWriteItems", **request("other", p="a", n=1))
        for wrong in "", "t" * 37:
            db.refuses(VALIDATION, "TransactWriteItems", "ClientRequestToken",
                       **request(wrong, p="b"))
    assert [key.expires_at_ms > 0 for key in stored(table, "t")] == [True]
    assert table.items() == [item(p="a", n=1)]


def test_a_transaction_without_a_change_keeps_its_token(db):
    table = db.create()
    request = {"ClientRequestToken": "t", "TransactItems": [action("Delete", table, Key=KEY)]}
    db.call("TransactWriteItems", **request)
    table.put(p="a")
    db.call("TransactWriteItems", **request)
    assert table.items() == [KEY]


@pytest.mark.parametrize("operation, members, units", [
    ("GetItem", {"Key": KEY, "ProjectionExpression": "p"}, 1),
    ("GetItem", {"Key": KEY, "ConsistentRead": True}, 2),
    ("GetItem", {"Key": item(p="absent")}, 0.5),
    ("PutItem", {"Item": KEY}, 5),
    ("PutItem", {"Item": sized(6144, "a")}, 6),
    ("UpdateItem", {"Key": KEY, "UpdateExpression": "REMOVE v"}, 5),
    ("DeleteItem", {"Key": KEY}, 5),
    ("DeleteItem", {"Key": item(p="absent")}, 1),
    ("Query", {"Select": "COUNT", **where("p = :p", p="a")}, 1),
    ("Query", where("p = :p", p="absent"), 0.5),
    ("Scan", {"ConsistentRead": True, "FilterExpression": "attribute_exists(nothing)"}, 3),
    ("BatchGetItem", {"RequestItems": {"simple": {"Keys": [KEY, item(p="b"), item(p="absent")]}}},
     2.5),
    ("BatchWriteItem", {"RequestItems": {"simple": [put(p="a"), delete(p="absent")]}}, 6),
    ("TransactGetItems", {"TransactItems": [simple("Get"), simple("Get", Key=item(p="b"))]}, 8),
    ("TransactWriteItems", {"TransactItems": [simple("Put"), simple("Delete", Key=item(p="b"))]},
     20)])
def test_consumed_capacity(table, operation, members, units):
    table.fill(sized(4097, p) for p in "ab")
    consumed = table.call(operation, ReturnConsumedCapacity="TOTAL", **members)["ConsumedCapacity"]
    if operation.startswith(("Batch", "Transact")):
        [consumed] = consumed
    assert (consumed["TableName"], consumed["CapacityUnits"]) == ("simple", units)
    assert "Table" not in consumed
    assert "ConsumedCapacity" not in table.call(operation, ReturnConsumedCapacity="NONE", **members)


def test_consumed_capacity_in_parts(db):
    table = Table(db, arn(indexed(db).name))
    parts = {"ReturnConsumedCapacity": "INDEXES"}
    assert table.call("PutItem", Item=item(p="a", s=1), **parts)["ConsumedCapacity"] == {
        "TableName": table.name, "CapacityUnits": 1, "Table": {"CapacityUnits": 1}}
    table.put(p="a", s=1, g="g", h=1, l="l")
    for name, kind in ("by-g", "Global"), ("by-l", "Local"):
        assert table.call("Scan", IndexName=name, **parts)["ConsumedCapacity"] == {
            "TableName": table.name, "CapacityUnits": 0.5, "Table": {"CapacityUnits": 0},
            f"{kind}SecondaryIndexes": {name: {"CapacityUnits": 0.5}}}


def test_item_collection_metrics(db, table):
    local, key, size = indexed(db), item(p="a", s=1), {"ReturnItemCollectionMetrics": "SIZE"}
    metrics = {"ItemCollectionKey": KEY, "SizeEstimateRangeGB": [0, 1]}
    for operation in WRITES:
        assert table.call(operation, Key=KEY, Item=KEY, **size) == {}
        assert local.call(operation, Key=key, Item=key, **size)["ItemCollectionMetrics"] == metrics
    for answer in (db.call("BatchWriteItem", RequestItems={local.name: [put(p="a", s=1)]}, **size),
                   db.call("TransactWriteItems", TransactItems=[action("Delete", local, Key=key)],
                           **size)):
        assert answer["ItemCollectionMetrics"] == {local.name: [metrics]}
