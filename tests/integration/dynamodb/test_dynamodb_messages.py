"""Errors that depend on the data have Amazon's text, because programs compare it for equality. The
texts are those of Amazon's reference, and of public tests that run against Amazon."""

import functools

import pytest

import partiql
from dynamo import VALIDATION, Table, item
from dynamo_cases import CANCELED, ITEM_BYTES_MAX, NOT_FOUND, action, change, indexed

KEY = item(p="p", s=1)
INVALID = "One or more parameter values were invalid: "
NOT_VALID = "One or more parameter values are not valid. "
EMPTY = "The AttributeValue for a key attribute cannot contain an empty string value."
UPDATED = "The update expression attempted to update "
MISMATCH = "The provided key element does not match the schema"
OVERFLOW = ("Number overflow. Attempting to store a number with magnitude larger than supported "
            "range")
TOO_DEEP = "Nesting Levels have exceeded supported limits"
LARGE = "x" * ITEM_BYTES_MAX


def nested(depth):
    return functools.reduce(lambda value, _: [value], range(depth), 1)


@pytest.fixture(scope="module")
def table(db):
    table = indexed(db)
    table.put(p="p", s=1, n=9 * 10**125, t="text", d={"e": {}}, half=LARGE[::2])
    return table


@pytest.mark.parametrize("expression, value, text", [
    ("m.a = :v", 1, "The document path provided in the update expression is invalid for update"),
    ("a = absent + :v", 1,
     "The provided expression refers to an attribute that does not exist in the item"),
    ("a = t + :v", 1, "An operand in the update expression has an incorrect data type"),
    ("a = :v", LARGE, "Item size to update has exceeded the maximum allowed size"),
    ("a = :v", LARGE[::2], "Item size to update has exceeded the maximum allowed size"),
    ("d.e.f = :v", nested(30), TOO_DEEP),
    ("n = n + :v", 9 * 10**125, OVERFLOW),
    ("n = n + :v", 1, "Attempting to store more than 38 significant digits in a Number"),
    ("g = :v", 1, INVALID + "Type mismatch for Index Key g Expected: S Actual: N IndexName: by-g"),
    ("a = :v, g = n", 1, UPDATED + "the secondary index key to unsupported type"),
    ("g = :v", "x" * 2049, UPDATED + "the secondary index key beyond allowed size limits"),
    ("g = :v", "",
     f"{NOT_VALID}{UPDATED}a secondary index key to a value that is not supported. {EMPTY}"),
], ids=range(12))
def test_updates(db, table, unchanged, expression, value, text):
    update = {"Key": KEY, **change(f"SET {expression}", v=value)}
    statement = partiql.statement(
        table, f"UPDATE @ SET {expression.replace(':v', '?')} WHERE p = 'p' AND s = 1", value)
    reason = {"Code": "ValidationError", "Message": text}
    assert table.refuses(VALIDATION, "UpdateItem", **update)["message"] == text
    assert db.refuses(VALIDATION, "ExecuteStatement", **statement)["message"] == text
    assert partiql.batch(table, statement)[0]["Error"] == reason
    for operation, request in [
            ("TransactWriteItems", {"TransactItems": [action("Update", table, **update)]}),
            ("ExecuteTransaction", {"TransactStatements": [statement]})]:
        assert db.refuses(CANCELED, operation, **request)["CancellationReasons"] == [reason]


@pytest.mark.parametrize("wrong, text", [
    (item(a=LARGE), "Item size has exceeded the maximum allowed size"),
    (item(a=nested(33)),
     TOO_DEEP + ": Attributes in the item have nested levels beyond supported limit"),
    (item(a=10**126), OVERFLOW),
    ({"a": {"N": "1e-131"}},
     "Number underflow. Attempting to store a number with magnitude smaller than supported range"),
    ({"a": {"N": "NaN"}}, "The parameter cannot be converted to a numeric value: NaN"),
    ({"a": {"SS": []}}, INVALID + "An string set  may not be empty"),
    ({"a": {"NS": []}}, INVALID + "An number set  may not be empty"),
    ({"a": {"BS": []}}, INVALID + "Binary sets should not be empty"),
    (item(p=""), f"{NOT_VALID}{EMPTY} Key: p"),
    (item(p="x" * 2049),
     INVALID + "Size of hashkey has exceeded the maximum size limit of2048 bytes"),
    (item(g=1), INVALID + "Type mismatch for Index Key g Expected: S Actual: N IndexName: by-g"),
    (item(g=""), f"{NOT_VALID}A value specified for a secondary index key is not supported. "
                 f"{EMPTY} IndexName: by-g, IndexKey: g"),
    (item(l="x" * 1025), INVALID + "Size limit exceeded for Index Key l Actual Size: 1025 bytes "
                                   "Max Size: 1024 bytes IndexName: by-l"),
], ids=range(13))
def test_new_items(db, table, unchanged, wrong, text):
    new = item(p="new", s=1) | wrong
    members = ", ".join(f"'{name}': ?" for name in new)
    statement = partiql.statement(table, f"INSERT INTO @ VALUE {{{members}}}",
                                  Parameters=list(new.values()))
    for operation, request in [
            ("PutItem", {"TableName": table.name, "Item": new}),
            ("BatchWriteItem", {"RequestItems": {table.name: [{"PutRequest": {"Item": new}}]}}),
            ("TransactWriteItems", {"TransactItems": [action("Put", table, Item=new)]}),
            ("ExecuteStatement", statement),
            ("ExecuteTransaction", {"TransactStatements": [statement]})]:
        assert db.refuses(VALIDATION, operation, **request)["message"] == text, operation
    assert partiql.batch(table, statement)[0]["Error"]["Message"] == text


def test_keys_and_tables(db, table, unchanged):
    twice = "Provided list of item keys contains duplicates"
    twice_at_once = "Transaction request cannot include multiple operations on one item"
    for operation, request, text in [
            ("GetItem", {"Key": item(p="p")}, MISMATCH),
            ("GetItem", {"Key": KEY | item(a=1)}, MISMATCH),
            ("Scan", {"ExclusiveStartKey": item(p="p")}, "The provided starting key is invalid"),
            ("DeleteItem", {"Key": item(p=1, s=1)}, MISMATCH),
            ("PutItem", {"Item": item(p="p")}, INVALID + "Missing the key s in the item"),
            ("PutItem", {"Item": item(p=1, s=1)},
             INVALID + "Type mismatch for key p expected: S actual: N"),
            ("UpdateItem", {"Key": KEY, **change("SET s = :v", v=2)},
             INVALID + "Cannot update attribute s. This attribute is part of the key")]:
        assert table.refuses(VALIDATION, operation, **request)["message"] == text
    for operation, requests, text in [
            ("BatchWriteItem", [{"PutRequest": {"Item": item(p="p")}}], MISMATCH),
            ("BatchWriteItem", [{"DeleteRequest": {"Key": KEY}}] * 2, twice),
            ("BatchGetItem", {"Keys": [KEY] * 2}, twice)]:
        answer = db.refuses(VALIDATION, operation, RequestItems={table.name: requests})
        assert answer["message"] == text
    for operation, kind in ("TransactGetItems", "Get"), ("TransactWriteItems", "Delete"):
        answer = db.refuses(VALIDATION, operation, TransactItems=[action(kind, table, Key=KEY)] * 2)
        assert answer["message"] == twice_at_once
    absent = Table(db, "absent")
    assert absent.refuses(NOT_FOUND, "Scan")["message"] == "Requested resource not found"
    assert absent.refuses(NOT_FOUND, "DescribeTable")["message"] == (
        "Requested resource not found: Table: absent not found")


def test_a_large_transaction_has_its_whole_size(db):
    table = db.create()
    puts = [action("Put", table, Item=item(p=chr(65 + i), v="x" * 399997)) for i in range(12)]
    assert db.refuses(VALIDATION, "TransactWriteItems", TransactItems=puts)["message"] == (
        "Transaction payload size cannot exceed 4MB. Payload Size: 4800000")
