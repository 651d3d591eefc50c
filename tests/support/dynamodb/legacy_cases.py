"""Checks that a server answers each legacy parameter as it answers the equivalent expression."""

import itertools

from dynamo import VALIDATION, item, typed
from expression_model import unordered

VALUES = [1, 2, 10, "a", "ab", "b", b"ab", True, None, {1, 2}, {"a"}, ["a", 1]]
KEY_COMPARISONS = [
    ("EQ", "a = :0", ["ab"]), ("LT", "a < :0", ["ab"]), ("LE", "a <= :0", ["ab"]),
    ("GT", "a > :0", ["ab"]), ("GE", "a >= :0", ["ab"]),
    ("BEGINS_WITH", "begins_with(a, :0)", ["a"]), ("BETWEEN", "a BETWEEN :0 AND :1", ["aa", "b"])]
COMPARISONS = KEY_COMPARISONS + [
    ("EQ", "a = :0", [{1, 2}]), ("NE", "a <> :0", [1]), ("GT", "a > :0", [2]),
    ("IN", "a IN (:0, :1)", [1, 10]), ("NULL", "attribute_not_exists(a)", []),
    ("NOT_NULL", "attribute_exists(a)", []), ("CONTAINS", "contains(a, :0)", ["a"]),
    ("CONTAINS", "contains(a, :0)", [1]), ("BEGINS_WITH", "begins_with(a, :0)", [b"a"])]


def compared(name, *operands):
    return {"ComparisonOperator": name, "AttributeValueList": [typed(one) for one in operands]}


def defined(operands):
    values = {f":{i}": typed(one) for i, one in enumerate(operands)}
    return {"ExpressionAttributeValues": values} if values else {}


PARTITION = {"p": compared("EQ", "p")}


def filled(db):
    """Returns a table and its items: one for each of VALUES as `a`, then one without."""
    table = db.create(p="S", s="N")
    items = [item(p="p", s=i, a=value) for i, value in enumerate(VALUES)] + [item(p="p", s=99)]
    table.fill(items)
    return table, items


def passing(table, items, **condition):
    """Returns the items that may be put again under a condition."""
    errors = [table.ask("PutItem", Item=one, **condition).error for one in items]
    assert set(errors) <= {None, "ConditionalCheckFailedException"}
    return [one for one, error in zip(items, errors) if not error]


def check_comparisons(db):
    table, items = filled(db)
    for name, text, operands in COMPARISONS:
        legacy = {"a": compared(name, *operands)}
        found = table.items("Query", KeyConditions=PARTITION, FilterExpression=text,
                            **defined(operands))
        assert 0 < len(found) < len(items), name
        assert table.items(ScanFilter=legacy) == found, name
        assert table.items("Query", KeyConditions=PARTITION, QueryFilter=legacy) == found, name
        assert passing(table, items, Expected=legacy) == found, name
    assert passing(table, items, Expected={"a": {"Exists": False}}) == items[-1:]
    assert passing(table, items, Expected={"a": {"Value": typed(1)}}) == items[:1]
    at_most_2 = {"Value": typed(2), "ComparisonOperator": "LE"}
    assert passing(table, items, Expected={"a": at_most_2}) == items[:2]
    assert table.items(ScanFilter={"a": compared("GT", 1), "s": compared("LT", 2)}) == items[1:2]
    assert table.items(ScanFilter={}) == items


def check_key_conditions(db):
    table = db.create(p="S", a="S")
    table.fill(item(p=p, a=a) for p in "pq" for a in ["a", "ab", "b", "c"])
    for name, text, operands in KEY_COMPARISONS:
        found = table.items("Query", KeyConditions={"a": compared(name, *operands), **PARTITION})
        assert 0 < len(found) < 4, name
        both = f"{text} AND p = :{len(operands)}"
        assert found == table.items("Query", KeyConditionExpression=both,
                                    **defined([*operands, "p"])), name


def check_attribute_updates(db):
    table = db.create()

    def outcome(old, **request):
        table.put(p="p", **old)
        answer = table.ask("UpdateItem", Key=item(p="p"), **request)
        return answer.error, unordered(table.get(p="p"))

    updates = [(None, "SET a = :0", ["x"]), ("PUT", "SET a = :0", [{"b": 1}]),
               ("ADD", "ADD a :0", [-3]), ("ADD", "ADD a :0", [{2, 3}]),
               ("DELETE", "REMOVE a", []), ("DELETE", "DELETE a :0", [{2, 3}]),
               ("ADD", "SET a = list_append(if_not_exists(a, :1), :0)", [[2], []])]
    olds = [{}, {"a": 1}, {"a": {1, 2}}, {"a": {2}}, {"a": [1]}]
    for (action, text, operands), old in itertools.product(updates, olds):
        legacy = {"Action": action, "Value": typed(operands[0]) if operands else None}
        got = outcome(old, AttributeUpdates={"a": legacy})
        assert got == outcome(old, UpdateExpression=text, **defined(operands)), (text, old)
        assert old or got[0] is None, text


def check_attributes_to_get(db):
    table = db.create()
    table.put(p="p", a={"b": 1}, c=3, **{"a.b": 2})
    names, expected = ["c", "a.b", "d"], item(c=3, **{"a.b": 2})
    assert table.items(ProjectionExpression="c, #n, d",
                       ExpressionAttributeNames={"#n": "a.b"}) == [expected]
    assert table.items(AttributesToGet=names) == [expected]
    assert table.items("Query", KeyConditions=PARTITION, AttributesToGet=names) == [expected]
    assert table.call("GetItem", Key=item(p="p"), AttributesToGet=names)["Item"] == expected


def check_refusals(db):
    table, key, one = db.create(), item(p="p"), typed(1)
    for bad in [{}, {"Exists": True}, {"Exists": False, "Value": one},
                {"AttributeValueList": [one]}, {**compared("EQ", 1), "Value": one},
                {**compared("NULL"), "Exists": False}]:
        table.refuses(VALIDATION, "PutItem", Item=key, Expected={"a": bad})
    for bad in [compared("EQ"), compared("NULL", 1), compared("IN"), compared("BETWEEN", 2, 1),
                compared("BETWEEN", 1, "a"), compared("LT", {1}), compared("BEGINS_WITH", 1),
                compared("CONTAINS", {1})]:
        table.refuses(VALIDATION, "Scan", ScanFilter={"a": bad})
    for bad in [{}, {"Action": "ADD", "Value": typed("a")}, {"Action": "DELETE", "Value": one}]:
        table.refuses(VALIDATION, "UpdateItem", Key=key, AttributeUpdates={"a": bad})
    for bad in [[], ["a", "b", "a"]]:
        table.refuses(VALIDATION, "GetItem", Key=key, AttributesToGet=bad)
    for bad in [{}, {"p": compared("NE", "p")}, {"p": compared("LIKE", "p")}]:
        table.refuses(VALIDATION, "Query", KeyConditions=bad)
    for operation, request in [
            ("UpdateItem", dict(Key=key, UpdateExpression="REMOVE a", Expected=PARTITION)),
            ("UpdateItem", dict(Key=key, ConditionExpression="a = b",
                                AttributeUpdates={"a": {"Value": one}})),
            ("Scan", dict(FilterExpression="a = b", ConditionalOperator="OR")),
            ("Scan", dict(FilterExpression="a = b", AttributesToGet=["a"])),
            ("Scan", dict(ProjectionExpression="a", ScanFilter=PARTITION)),
            ("Query", dict(KeyConditionExpression="p = :0", KeyConditions=PARTITION,
                           **defined(["p"])))]:
        table.refuses(VALIDATION, operation, "both expression and non-expression", **request)
    assert table.items() == []


CHECKS = [check_comparisons, check_key_conditions, check_attribute_updates, check_attributes_to_get,
          check_refusals]
