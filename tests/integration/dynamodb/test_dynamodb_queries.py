"""Query and Scan, on tables and through indexes."""

import itertools
import operator
from decimal import Decimal

import pytest

from dynamo import VALIDATION, definitions, index, item, typed, values
from dynamo_cases import SERIALIZATION, indexed, refusals, unordered, where

# In ascending order. Keys escape or end with the bytes 00, 01 and FF.
SORT_KEYS = {
    "S": ["\0", "A", "a", "a\0", "a\0\0", "a\0\1", "a\1", "ab", "b", "é", "\uffff", "😀"],
    "B": [b"\0", b"\0\0", b"\0\1", b"\0\xff", b"\1", b"\1\xff", b"\1\xff\0", b"\2", b"\xf8",
          b"\xff", b"\xff\0", b"\xff\xff"],
    "N": [Decimal(text)
          for text in "-9.9e125 -100 -10.01 -10 -1e-130 0 1e-130 0.1 1 1.01 10 9.9e125".split()]}
COMPARISONS = {"=": operator.eq, "<": operator.lt, "<=": operator.le, ">": operator.gt,
               ">=": operator.ge}
ITEMS = [item(p=p, s=s, g="g", h=s % 3, l=str(s % 2), v=s, w=1) for p in "ab" for s in range(40)]
PARTITION = where("p = :p", p="a")


@pytest.fixture(scope="module")
def table(db):
    table = indexed(db, ["v"])
    table.fill(ITEMS)
    return table


@pytest.mark.parametrize("kind", SORT_KEYS)
@pytest.mark.parametrize("through", [None, "same"])
def test_key_conditions_in_both_directions(db, kind, through):
    keys = SORT_KEYS[kind]
    table = db.create({"GlobalSecondaryIndexes": [index("same", "p", "s")]}, p=kind, s=kind)
    table.fill(item(p=p, s=s, n=n) for p in keys for n, s in enumerate(keys))

    def check(condition, holds, **bounds):
        expected = [typed(n) for n, key in enumerate(keys) if holds(key)]
        for step, limit in (1, None), (1, 5), (-1, 5):
            found = table.items("Query", IndexName=through, ScanIndexForward=step > 0, Limit=limit,
                                **where(f"p = :p {condition}", p=keys[-1], **bounds))
            assert [one["n"] for one in found] == expected[::step], (condition, bounds, step)

    check("", lambda key: True)
    for a in keys:
        for sign, compare in COMPARISONS.items():
            check(f"AND s {sign} :a", lambda key: compare(key, a), a=a)
        low, high = sorted([a, keys[4]])
        check("AND s BETWEEN :a AND :b", lambda key: low <= key <= high, a=low, b=high)
        if kind != "N":
            check("AND begins_with(s, :a)", lambda key: key.startswith(a), a=a)


def test_keys_without_a_sort_key(db):
    table = db.create({"AttributeDefinitions": definitions(p="S", g="N"),
                       "GlobalSecondaryIndexes": [index("by-g", "g")]})
    items = [item(p=p, g=1) for p in ("a", "aa", "b")]
    table.fill([*items, item(p="c", g=10)])
    for forward in True, False:
        paging = {"Limit": 1, "ScanIndexForward": forward}
        assert table.items("Query", **PARTITION, **paging) == items[:1]
        found = table.items("Query", IndexName="by-g", **where("g = :g", g=1), **paging)
        assert unordered(found) == unordered(items)


def test_the_limit_counts_before_the_filter(table):
    request = {"Limit": 20, "FilterExpression": "v > :v", **where("p = :p", p="a", v=37)}
    pages = table.pages("Query", ProjectionExpression="v", **request)
    assert pages == [
        {"Items": [], "Count": 0, "ScannedCount": 20, "LastEvaluatedKey": item(p="a", s=19)},
        {"Items": [item(v=38), item(v=39)], "Count": 2, "ScannedCount": 20,
         "LastEvaluatedKey": item(p="a", s=39)},
        {"Items": [], "Count": 0, "ScannedCount": 0}]
    for page in pages:
        del page["Items"]
    assert table.pages("Query", Select="COUNT", **request) == pages


def test_a_start_key_need_not_exist(table):
    request = {"ExclusiveStartKey": item(p="a", s=2.5), "Limit": 2**31 - 1, **PARTITION}
    assert table.items("Query", **request) == ITEMS[3:40]
    assert table.items("Query", ScanIndexForward=False, **request) == ITEMS[2::-1]


@pytest.mark.parametrize("name, condition, keys, count", [
    ("by-g", where("g = :g", g="g"), "psgh", 80), ("by-l", PARTITION, "psl", 40)])
def test_pages_among_equal_index_keys(table, name, condition, keys, count):
    request = {"IndexName": name, "ConsistentRead": True, **condition}
    whole = table.items("Query", **request)
    assert len(set(unordered(whole))) == count
    assert set(table.call("Query", Limit=1, **request)["LastEvaluatedKey"]) == set(keys)
    assert table.items("Query", Limit=7, **request) == whole
    assert table.items("Query", Limit=7, ScanIndexForward=False, **request) == whole[::-1]


@pytest.mark.parametrize("projection, name, members, shown", [
    ("ALL", None, {"Select": "ALL_ATTRIBUTES"}, "psghlvw"),
    ("ALL", None, {"Select": "SPECIFIC_ATTRIBUTES", "ProjectionExpression": "v"}, "v"),
    ("ALL", None, {"ProjectionExpression": "nothing"}, ""),
    ("ALL", "by-g", {"Select": "ALL_ATTRIBUTES"}, "psghlvw"),
    ("KEYS_ONLY", "by-g", {}, "psgh"),
    ("KEYS_ONLY", "by-g", {"FilterExpression": "attribute_not_exists(w)"}, "psgh"),
    (["v", "p", "nothing"], "by-g", {"Select": "ALL_PROJECTED_ATTRIBUTES"}, "psghv"),
    (["v"], "by-l", {}, "pslv"),
    ("KEYS_ONLY", "by-l", {"Select": "ALL_ATTRIBUTES"}, "psghlvw"),
    ("KEYS_ONLY", "by-l", {"ProjectionExpression": "w"}, "w"),
    ("KEYS_ONLY", "by-l", {"FilterExpression": "attribute_exists(w)"}, "psl")])
def test_projections(db, projection, name, members, shown):
    table = indexed(db, projection)
    table.fill(ITEMS[:1])
    expected = [{key: ITEMS[0][key] for key in shown}]
    condition = where("g = :g", g="g") if name == "by-g" else PARTITION
    assert table.items("Query", IndexName=name, **condition, **members) == expected
    assert table.items("Scan", IndexName=name, **members) == expected


def test_a_scan_can_filter_by_keys(table):
    found = table.items(FilterExpression="p = :p", ExpressionAttributeValues=values(p="b"), Limit=9)
    assert found == ITEMS[40:]


@pytest.mark.parametrize("name", [None, "by-g"])
def test_segments_divide_the_items(db, name):
    table = indexed(db)
    items = [item(p=str(i // 2), s=i, g=str(i), h=1) for i in range(300)]
    table.fill(items)
    for total in 1, 2, 7:
        request = {"IndexName": name, "TotalSegments": total, "Limit": 11}
        parts = [table.items(Segment=i, **request) for i in range(total)]
        assert all(parts) and unordered(sum(parts, [])) == unordered(items)
    last = table.call("Scan", Segment=3, **request)["LastEvaluatedKey"]
    for other in 2, 4:
        table.refuses(VALIDATION, "Scan", "ExclusiveStartKey", Segment=other,
                      ExclusiveStartKey=last, **request)
    assert table.items(IndexName=name, Segment=999999, TotalSegments=1000000) == []


def test_a_page_ends_after_one_mib(db):
    """The small items make kvd read many of the large ones at once: more than a reply holds."""
    table = indexed(db)
    table.fill(item(p="a", s=s, g="g", h=s, v="x" * (400000 if s >= 20 else 1)) for s in range(65))
    for operation, name in itertools.product(("Query", "Scan"), (None, "by-g")):
        condition = {} if operation == "Scan" else where("g = :g", g="g") if name else PARTITION
        pages = table.pages(operation, IndexName=name, ProjectionExpression="s", **condition)
        assert [page["Count"] for page in pages[:15]] == [23] + [3] * 14
        assert [one for page in pages for one in page["Items"]] == [item(s=s) for s in range(65)]


@refusals(
    ("Limit", {"Limit": 0}), ("Limit", {"Limit": -1}), ("absent", {"IndexName": "absent"}),
    ("Select", {"Select": "SOME"}), ("Select", {"Select": "SPECIFIC_ATTRIBUTES"}),
    ("ALL_PROJECTED_ATTRIBUTES", {"Select": "ALL_PROJECTED_ATTRIBUTES"}),
    *[("Select", {"Select": select, "ProjectionExpression": "v"})
      for select in ("COUNT", "ALL_ATTRIBUTES")],
    *[("starting key", {"ExclusiveStartKey": key}) for key in (
        {}, item(p="a"), item(p="a", s="1"), item(p="a", s=1, v=1))],
    *[("starting key", {"ExclusiveStartKey": key, "IndexName": "by-l"}) for key in (
        item(p="a", s=1), item(p="a", l="1"), item(p="a", s=1, l=1), item(p="a", s=1, v=1))])
def test_wrong_reads(table, naming, wrong):
    table.refuses(VALIDATION, "Query", naming, **PARTITION, **wrong)
    table.refuses(VALIDATION, "Scan", naming, **wrong)


@refusals(
    ("KeyConditionExpression", {}),
    ("key p", where("p > :p", p="a")), ("element: p", where("l = :p", p="a")),
    ("other", where("p = :p AND other = :p", p="a")), ("type", where("p = :p AND s = :p", p="a")),
    ("type", where("p = :p", p=1)), ("empty", where("p = :p", p="")),
    ("2048", where("p = :p", p="x" * 5000)),
    ("1024", {"IndexName": "by-l", **where("p = :p AND l > :l", p="a", l="\0" * 5000)}),
    ("begins_with", where("p = :p AND begins_with(s, :s)", p="a", s=1)),
    ("BETWEEN", where("p = :p AND s BETWEEN :a AND :b", p="a", a=2, b=1)),
    ("Filter", {"FilterExpression": "attribute_exists(s)", **PARTITION}),
    ("Filter", {"FilterExpression": "attribute_exists(l)", "IndexName": "by-l", **PARTITION}),
    ("by-g", {"Select": "ALL_ATTRIBUTES", "IndexName": "by-g", **where("g = :g", g="g")}),
    ("ExclusiveStartKey", {"ExclusiveStartKey": item(p="b", s=1), **PARTITION}),
    ("ExclusiveStartKey",
     {"ExclusiveStartKey": item(p="a", s=1), **where("p = :p AND s > :s", p="a", s=5)}))
def test_wrong_queries(table, naming, wrong):
    table.refuses(VALIDATION, "Query", naming, **wrong)


@pytest.mark.parametrize("segment, total",
                         [(0, None), (None, 1), (2, 2), (-1, 2), (0, 0), (0, 1000001)])
def test_wrong_segments(table, segment, total):
    table.refuses(VALIDATION, "Scan", "Segment", Segment=segment, TotalSegments=total)


@refusals(("Limit", "1"), ("IndexName", 1), ("ScanIndexForward", []), ("ConsistentRead", 1),
          ("ExclusiveStartKey", "a"), ("Select", {}), ("FilterExpression", 1))
def test_queries_of_a_wrong_shape(table, naming, wrong):
    table.refuses(SERIALIZATION, "Query", naming, **PARTITION, **{naming: wrong})
