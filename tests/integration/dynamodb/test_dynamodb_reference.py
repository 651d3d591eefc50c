"""Constraints of Amazon's API reference, by parameter, with and without dynamodb-strict."""

from contextlib import closing

import pytest

from dynamo import VALIDATION, Dynamo, Table, definitions, index, item, new_name, schema
from dynamo_cases import arn, change, indexed, new_index, no_write, where

pytestmark = pytest.mark.cluster(nodes=2)

KEY = item(p="a", s=1)
ABSENT = {"ComparisonOperator": "NULL"}


def units(count):
    return {"ProvisionedThroughput": {"ReadCapacityUnits": count, "WriteCapacityUnits": count}}


PROVISIONED = {"BillingMode": "PROVISIONED", **units(1)}


def maxima(**counts):
    return {"OnDemandThroughput": {f"Max{kind}RequestUnits": n for kind, n in counts.items()}}


def tag(key, value=""):
    return {"Tags": [{"Key": key, "Value": value}]}


def including(*counts):
    return {"GlobalSecondaryIndexes": [
        index(f"by-{i}", "p", projection=[f"a{j}" for j in range(count)])
        for i, count in enumerate(counts)]}


def by_p(**members):
    return {"GlobalSecondaryIndexes": [index("by-p", "p") | members]}


def projecting(placeholder, name):
    return {"ProjectionExpression": placeholder, "ExpressionAttributeNames": {placeholder: name}}


def large_values(count):
    named = {f":v{i}": {"S": "x" * 400000} for i in range(count)}
    return {"FilterExpression": f"v IN ({','.join(named)})", "ExpressionAttributeValues": named}


def ttl(name):
    return {"TimeToLiveSpecification": {"Enabled": True, "AttributeName": name}}


# Operations, a part of the message, members that Amazon accepts, and similar ones that it refuses.
ALWAYS = [
    ("CreateTable", "NonKeyAttributes", including(20), including(21)),
    ("CreateTable", "100", including(*[20] * 5), including(*[20] * 5, 1)),
    ("CreateTable", "NonKeyAttributes",
     *(by_p(**index("one", "p", projection=["x" * size])) for size in (255, 256))),
    ("CreateTable", "INCLUDE", by_p(), by_p(Projection={"ProjectionType": "INCLUDE"})),
    ("CreateTable", "IndexName", by_p(IndexName="x" * 255), by_p(IndexName="x" * 256)),
    ("CreateTable", "KeySchema", by_p(), by_p(KeySchema=None)),
    ("CreateTable", "by-p cannot", by_p(**maxima(Read=1)), by_p(**units(1))),
    ("CreateTable", "by-p needs", PROVISIONED | by_p(**units(1)), PROVISIONED | by_p()),
    ("CreateTable", "GlobalSecondaryIndexes", {}, {"GlobalSecondaryIndexes": []}),
    ("CreateTable", "LocalSecondaryIndexes", {}, {"LocalSecondaryIndexes": []}),
    ("CreateTable", "TableName", {"TableName": arn("by-arn")}, {"TableName": arn("x" * 1024)}),
    ("CreateTable", "MaxReadRequestUnits", maxima(Read=1), maxima(Read=-2)),
    ("CreateTable UpdateTable", "ReadUnitsPerSecond",
     *({"WarmThroughput": {"ReadUnitsPerSecond": n}} for n in (12000, 0))),
    ("CreateTable TagResource", "Value", tag("k"), tag("k", None)),
    ("UpdateTable", "ProvisionedThroughput",
     units(2), units(2) | {"BillingMode": "PAY_PER_REQUEST"}),
    ("UpdateTable", "IndexName", units(2), {"GlobalSecondaryIndexUpdates": [{"Delete": {}}]}),
    ("UpdateTimeToLive", "AttributeName", ttl("x" * 255), ttl("x" * 256)),
    *[("UntagResource", "TagKeys", {"TagKeys": ["ä" * 128]}, {"TagKeys": keys})
      for keys in (None, [""], ["x" * 129])],
    ("TransactWriteItems", "ClientRequestToken",
     *({"ClientRequestToken": "ä" * size} for size in (36, 37))),
    ("GetItem Query Scan BatchGetItem BatchWriteItem TransactGetItems TransactWriteItems",
     "ReturnConsumedCapacity", *({"ReturnConsumedCapacity": word} for word in ("TOTAL", "ALL"))),
    ("BatchWriteItem TransactWriteItems", "ReturnItemCollectionMetrics",
     *({"ReturnItemCollectionMetrics": word} for word in ("SIZE", "ALL"))),
    *[("GetItem Query Scan", "AttributesToGet", {"AttributesToGet": ["x" * 65535]},
       {"AttributesToGet": names}) for names in ([], ["x" * 65536], ["a", "a"])],
    ("GetItem", "65535", projecting("#n", "x" * 65535), projecting("#n", "x" * 65536)),
    ("GetItem", "255", projecting("#" + "n" * 254, "a"), projecting("#" + "n" * 255, "a")),
    ("PutItem", "65536", *({"Item": KEY | item(**{"x" * size: 1})} for size in (65535, 65536))),
    ("Query Scan", "IndexName", {"IndexName": "by-l"}, {"IndexName": "by l"})]
ONLY_STRICT = [
    ("CreateTable", "Duplicate", including(2), by_p(**index("one", "p", projection=["a", "a"]))),
    ("CreateTable", "MaxWriteRequestUnits", maxima(Write=1), maxima(Write=0)),
    ("CreateTable UpdateTable", "OnDemandThroughput",
     {"BillingMode": "PAY_PER_REQUEST"} | maxima(Read=1), PROVISIONED | maxima(Read=1)),
    ("CreateTable", "WarmThroughput", {}, {"WarmThroughput": {}}),
    ("UpdateTable", "will not change", units(2), units(1)),
    *[("UpdateTable", naming, new, new | wrong)
      for new in [new_index("by-s", s="N") | {
          "GlobalSecondaryIndexUpdates": [{"Create": index("by-s", "s") | units(1)}]}]
      for naming, wrong in (("at once", units(2)),
                            ("AttributeDefinitions", {"AttributeDefinitions": None}))],
    ("CreateTable TagResource", "aws:", tag("aws"), tag("aws:name")),
    *[("CreateTable TagResource", "letters", tag("Ä z9+-=._:/@", "Ä z9+-=._:/@"), wrong)
      for wrong in (tag("why?"), tag("k", "a,b"), tag("k", "\0"))],
    ("TagResource", "Tags", tag("k"), {"Tags": []}),
    *[(operations, "ConditionalOperator",
       *({"ConditionalOperator": "OR", parameter: dict.fromkeys(names, ABSENT) or None}
         for names in ("ab", few)))
      for operations, parameter, few in (("PutItem UpdateItem DeleteItem", "Expected", "a"),
                                         ("Query", "QueryFilter", "a"),
                                         ("Scan", "ScanFilter", ""))],
    ("Scan", "2 MB", large_values(5), large_values(6)),
    ("PutItem", "Item size",
     *({"Item": KEY | item(l="l", v="x" * size)} for size in (200000, 205000))),
    ("UpdateItem", "Item size", change("SET v = :v", v="x" * 205000),
     change("SET v = :v, l = :l", v="x" * 205000, l="l"))]


@pytest.fixture(scope="module")
def strict(shared_cluster):
    node = shared_cluster.nodes[2]
    assert node.terminate() == 0
    node.start("--dynamodb-strict=true")
    shared_cluster.wait_serving()
    with closing(node.connect(Dynamo)) as db:
        yield db


@pytest.fixture(scope="module")
def db(shared_cluster, strict):
    with closing(shared_cluster.nodes[1].connect(Dynamo)) as db:
        yield db


def usual_request(db, operation):
    """Returns the required members, for a new table. An operation ignores those of the others."""
    if operation == "CreateTable":
        return {"TableName": new_name(), "BillingMode": "PAY_PER_REQUEST", "KeySchema": schema("p"),
                "AttributeDefinitions": definitions(p="S")}
    name = db.create({**PROVISIONED, "AttributeDefinitions": definitions(p="S", s="N", l="S"),
                      "LocalSecondaryIndexes": [index("by-l", "p", "l")]}, p="S", s="N").name
    one = {"TableName": name, "Key": KEY, "Item": KEY}
    return one | {
        "ResourceArn": arn(name), "TransactItems": [{"Get" if "Get" in operation else "Put": one}],
        "RequestItems": {name: {"Keys": [KEY]} if "Get" in operation else [{"PutRequest": one}]},
        "KeyConditions": {"p": {"ComparisonOperator": "EQ", "AttributeValueList": [KEY["p"]]}}}


@pytest.mark.parametrize("operation, naming, right, wrong, is_tolerated", [
    pytest.param(operation, *rest, rows is ONLY_STRICT, id=f"{operation}-{rest[0]}")
    for rows in (ALWAYS, ONLY_STRICT) for operations, *rest in rows
    for operation in operations.split()])
def test_constraints(db, strict, operation, naming, right, wrong, is_tolerated):
    strict.call(operation, **usual_request(db, operation) | right)
    request = usual_request(db, operation) | wrong
    with no_write(db):
        strict.refuses(VALIDATION, operation, naming, **request)
    if is_tolerated:
        db.call(operation, **request)
        Table(strict, request["TableName"]).call("UpdateTable", DeletionProtectionEnabled=True)
    else:
        db.refuses(VALIDATION, operation, naming, **request)


def test_a_batch_names_a_table_once(db, strict):
    name = db.create().name
    twice = {name: {"Keys": [item(p="a")]}, arn(name): {"Keys": [item(p="b")]}}
    strict.refuses(VALIDATION, "BatchGetItem", "twice", RequestItems=twice)
    assert db.call("BatchGetItem", RequestItems=twice)["Responses"] == {name: [], arn(name): []}


def test_a_global_index_returns_only_what_it_projects(db):
    indexed(db, ["v"]).refuses(VALIDATION, "Query", "does not project w", IndexName="by-g",
                               ProjectionExpression="v, w", **where("g = :g", g="g"))


def test_maxima_of_throughput_are_removed(db):
    table = db.create(maxima(Read=5, Write=6) | by_p(**maxima(Read=7)))
    answer = table.call("UpdateTable", **maxima(Read=-1))["TableDescription"]
    assert answer.items() >= maxima(Read=-1, Write=6).items()
    assert table.describe().items() >= maxima(Write=6).items()
    table.call("UpdateTable", **PROVISIONED,
               GlobalSecondaryIndexUpdates=[{"Update": {"IndexName": "by-p", **units(1)}}])
    shown = table.describe()
    assert "OnDemandThroughput" not in shown | shown["GlobalSecondaryIndexes"][0]


def test_the_time_of_the_update_to_pay_per_request(db):
    def since(shown):
        return shown["BillingModeSummary"].get("LastUpdateToPayPerRequestDateTime")

    table = db.create(PROVISIONED)
    assert since(table.describe()) is None
    later = db.create().describe()
    assert since(later) == later["CreationDateTime"]
    table.call("UpdateTable", BillingMode="PAY_PER_REQUEST")
    assert since(table.describe()) >= since(later)
