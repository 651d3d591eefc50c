"""The operations on tables and tags, and the features that kvd does not have."""

import time
import uuid

import pytest

from dynamo import SIGNATURE, VALIDATION, Table, definitions, index, item, new_name, schema
from dynamo_cases import (NOT_FOUND, SERIALIZATION, arn, delete_table, drop_index, indexed,
                          new_index, no_write, refusals, sized, stored, unordered, where)

PLAIN = {"BillingMode": "PAY_PER_REQUEST", "KeySchema": schema("pk", "sk"),
         "AttributeDefinitions": definitions(pk="S", sk="S")}
ON_A_TABLE = {
    "DescribeTable": {}, "DeleteTable": {}, "UpdateTable": {"BillingMode": "PAY_PER_REQUEST"},
    "GetItem": {"Key": item(p="a")}, "PutItem": {"Item": item(p="a")},
    "UpdateItem": {"Key": item(p="a")}, "DeleteItem": {"Key": item(p="a")},
    "Query": where("p = :p", p="a"), "Scan": {}, "DescribeTimeToLive": {},
    "UpdateTimeToLive": {"TimeToLiveSpecification": {"AttributeName": "a", "Enabled": True}}}


@pytest.fixture(scope="module")
def table(db):
    return indexed(db)


def units(read, write):
    return {"ProvisionedThroughput": {"ReadCapacityUnits": read, "WriteCapacityUnits": write}}


def tags(**named):
    return [{"Key": key, "Value": value} for key, value in named.items()]


def indexes(kind, *listed):
    return {f"{kind}SecondaryIndexes": listed,
            "AttributeDefinitions": definitions(pk="S", sk="S", ik="S")}


def assert_shows(description, expected):
    for name, value in expected.items():
        if isinstance(value, dict):
            assert_shows(description[name], value)
        else:
            assert description[name] == value, name


def test_a_new_table_is_active_and_described(db):
    name = new_name()
    made = db.call("CreateTable", TableName=name, **PLAIN)["TableDescription"]
    assert made == Table(db, name).describe()
    assert_shows(made, {
        "TableName": name, "TableArn": arn(name), "TableStatus": "ACTIVE", "ItemCount": 0,
        "TableSizeBytes": 0, "KeySchema": PLAIN["KeySchema"], **units(0, 0),
        "AttributeDefinitions": PLAIN["AttributeDefinitions"], "DeletionProtectionEnabled": False,
        "BillingModeSummary": {"BillingMode": "PAY_PER_REQUEST"}})
    assert abs(made["CreationDateTime"] - time.time()) < 60
    assert str(uuid.UUID(made["TableId"])) == made["TableId"]
    assert not {"GlobalSecondaryIndexes", "LocalSecondaryIndexes"} & set(made)
    with no_write(db):
        db.refuses("ResourceInUseException", "CreateTable", name, TableName=name, **PLAIN)


def test_items_and_indexes_are_counted(db):
    table = indexed(db, ["v"])
    table.fill({**sized(1000, "a"), **item(s=i), **(item(g="g", h=1) if i < 150 else {})}
               for i in range(300))
    shown = table.describe()
    assert shown["ItemCount"] == 300 and 290000 < shown["TableSizeBytes"] < 330000
    assert_shows(*shown["GlobalSecondaryIndexes"], {
        **index("by-g", "g", "h", projection=["v"]), "IndexStatus": "ACTIVE", "ItemCount": 150,
        "IndexArn": arn(table.name) + "/index/by-g", **units(0, 0)})
    assert_shows(*shown["LocalSecondaryIndexes"], {
        **index("by-l", "p", "l", projection=["v"]), "ItemCount": 0, "IndexSizeBytes": 0,
        "IndexArn": arn(table.name) + "/index/by-l"})


@pytest.mark.parametrize("setting, shown", [
    ({"BillingMode": "PROVISIONED", **units(3, 4)}, units(3, 4)),
    ({"TableClass": "STANDARD_INFREQUENT_ACCESS"},
     {"TableClassSummary": {"TableClass": "STANDARD_INFREQUENT_ACCESS"}}),
    ({"DeletionProtectionEnabled": True}, None),
    ({"OnDemandThroughput": {"MaxReadRequestUnits": 7, "MaxWriteRequestUnits": 8}}, None),
    ({"WarmThroughput": {"ReadUnitsPerSecond": 13000, "WriteUnitsPerSecond": 5000}}, None)])
def test_settings_are_shown(db, setting, shown):
    assert_shows(db.create(setting).describe(), shown or setting)
    table = db.create()
    assert_shows(table.call("UpdateTable", **setting)["TableDescription"], shown or setting)
    assert_shows(table.describe(), shown or setting)


def test_throughput_of_an_index(db):
    table = db.create({"BillingMode": None, **units(1, 1),
                       "GlobalSecondaryIndexes": [{**index("same", "p"), **units(2, 3)}]})
    assert_shows(*table.describe()["GlobalSecondaryIndexes"], units(2, 3))
    table.call("UpdateTable", GlobalSecondaryIndexUpdates=[{"Update": {"IndexName": "same",
                                                                       **units(4, 5)}}])
    assert_shows(*table.describe()["GlobalSecondaryIndexes"], units(4, 5))
    table.call("UpdateTable", BillingMode="PAY_PER_REQUEST")
    assert_shows(table.describe(), units(0, 0))
    assert_shows(*table.describe()["GlobalSecondaryIndexes"], units(0, 0))


def test_members_that_ask_for_nothing_are_ignored(db):
    table = db.create({"StreamSpecification": {"StreamEnabled": False}, "Tags": [], "Unknown": [1],
                       "SSESpecification": {"Enabled": False}, "LocalSecondaryIndexes": None})
    assert set(table.describe()) == set(db.create().describe())


@refusals(
    *[("TableName", {"TableName": name})
      for name in (None, "ab", "x" * 256, "a/b", "abc\0", "äbc")],
    *[("KeySchema", {"KeySchema": keys}) for keys in (
        None, [], schema("pk", "sk")[::-1], schema("pk") + schema("sk"), schema("pk", "sk") * 2)],
    ("pk", {"KeySchema": schema("pk", "pk")}),
    ("other", {"KeySchema": schema("pk", "other")}),
    ("KeyType", {"KeySchema": [{"AttributeName": "pk", "KeyType": "hash"}]}),
    *[("AttributeName",
       {"KeySchema": schema(name), "AttributeDefinitions": definitions(**{name: "S"})})
      for name in ("", "x" * 256)],
    ("AttributeDefinitions", {"AttributeDefinitions": None}),
    ("AttributeType", {"AttributeDefinitions": definitions(pk="S", sk="BOOL")}),
    ("unused", {"AttributeDefinitions": definitions(pk="S", sk="S", unused="S")}),
    ("sk", {"AttributeDefinitions": definitions(pk="S", sk="S") + definitions(sk="N")}),
    ("BillingMode", {"BillingMode": "FREE"}),
    ("ProvisionedThroughput", {"BillingMode": "PROVISIONED"}),
    ("ProvisionedThroughput", units(1, 1)),
    ("ReadCapacityUnits", {"BillingMode": None, **units(0, 1)}),
    ("WriteCapacityUnits", {"BillingMode": None, **units(1, None)}),
    ("TableClass", {"TableClass": "COLD"}),
    ("IndexName", indexes("Global", index("ab", "ik"))),
    ("twice", indexes("Global", *[index("twice", "ik")] * 2)),
    ("twice",
     indexes("Global", index("twice", "ik")) | indexes("Local", index("twice", "pk", "ik"))),
    ("other", indexes("Global", index("one", "ik", "other"))),
    ("Projection", indexes("Global", {**index("one", "ik"), "Projection": None})),
    ("ProjectionType", indexes("Global", index("one", "ik", projection="SOME"))),
    ("NonKeyAttributes", indexes("Global", index("one", "ik", projection=[]))),
    ("NonKeyAttributes", indexes("Global", {**index("one", "ik"), "Projection": {
        "ProjectionType": "ALL", "NonKeyAttributes": ["a"]}})),
    ("20", indexes("Global", *(index(f"by-{i}", "ik") for i in range(21)))),
    ("5", indexes("Local", *(index(f"by-{i}", "pk", "ik") for i in range(6)))),
    ("by-ik", indexes("Local", index("by-ik", "sk", "ik"))),
    ("by-pk", {"LocalSecondaryIndexes": [index("by-pk", "pk")]}),
    ("by-sk", {"LocalSecondaryIndexes": [index("by-sk", "pk", "sk")], "KeySchema": schema("pk")}),
    ("50", {"Tags": tags(**{f"k{i}": "" for i in range(51)})}),
    ("ResourcePolicy", {"ResourcePolicy": "{}"}),
    ("VectorIndexes", {"VectorIndexes": [{"IndexName": "near"}]}),
    ("GlobalTableSourceArn", {"GlobalTableSourceArn": arn("source")}))
def test_wrong_definitions(db, unchanged, naming, wrong):
    db.refuses(VALIDATION, "CreateTable", naming, **{"TableName": new_name(), **PLAIN, **wrong})


@refusals(("TableName", 1), ("KeySchema", {}), ("KeySchema", ["pk"]), ("BillingMode", []),
          ("AttributeDefinitions", "pk"), ("GlobalSecondaryIndexes", [1]), ("Tags", {"a": "b"}),
          ("ProvisionedThroughput", 5), ("DeletionProtectionEnabled", []))
def test_definitions_of_a_wrong_shape(db, unchanged, naming, wrong):
    db.refuses(SERIALIZATION, "CreateTable", naming,
               **{"TableName": new_name(), **PLAIN, naming: wrong})


@refusals(
    ("UpdateTable", {}),
    ("ProvisionedThroughput", {"BillingMode": "PROVISIONED"}),
    ("by-g", new_index("by-g", g="S")),
    ("by-l", new_index("by-l", g="S")),
    ("type", new_index("other", s="S")),
    ("fresh", {**new_index("other", fresh="S"), "AttributeDefinitions": None}),
    ("GlobalSecondaryIndexUpdates", {"GlobalSecondaryIndexUpdates": [{}]}),
    ("ReplicaUpdates", {"ReplicaUpdates": [{"Create": {"RegionName": "eu-west-1"}}]}),
    ("VectorIndexUpdates", {"VectorIndexUpdates": [{"Delete": {"IndexName": "near"}}]}))
def test_wrong_updates(table, unchanged, naming, wrong):
    table.refuses(VALIDATION, "UpdateTable", naming, **wrong)


def test_an_update_changes_one_global_index(table, unchanged):
    for name in "absent", "by-l":
        table.refuses(NOT_FOUND, "UpdateTable", name, **drop_index(name))
    both = new_index("one", a="S")
    both["GlobalSecondaryIndexUpdates"].append({"Delete": {"IndexName": "by-g"}})
    table.refuses("LimitExceededException", "UpdateTable", **both)


@pytest.mark.parametrize("operation", ON_A_TABLE)
def test_names_of_a_table(db, operation):
    request = ON_A_TABLE[operation]
    with no_write(db):
        naming = "not found" if operation.endswith(("Item", "Query", "Scan")) else "absent"
        db.refuses(NOT_FOUND, operation, naming, TableName="absent", **request)
        for name in None, "", "a/d", arn(""), arn("abc/index/by-g"):
            db.refuses(VALIDATION, operation, "TableName", TableName=name, **request)
    db.call(operation, TableName=arn(db.create().name), **request)


def test_an_arn_has_the_region_of_the_signature(db, table):
    fields = {"Authorization": SIGNATURE["Authorization"].replace("us-east", "eu-north")}
    shown = db.post("DescribeTable", {"TableName": table.name}, fields).body["Table"]
    assert shown["TableArn"] == arn(table.name).replace("us-east", "eu-north")


def test_deleting_leaves_no_key_and_spares_the_neighbors(db):
    table = indexed(db)
    neighbors = [db.create({"TableName": table.name + end}) for end in ".0"]
    table.fill(item(p="a", s=i, g="g", h=i, l="l") for i in range(800))
    table.call("UpdateTable", DeletionProtectionEnabled=True)
    with no_write(db):
        table.refuses(VALIDATION, "DeleteTable", "rotect")
    first = table.call("UpdateTable", DeletionProtectionEnabled=False)["TableDescription"]
    delete_table(table)
    assert [len(stored(one)) for one in (table, *neighbors)] == [0, 1, 1]
    assert db.create({"TableName": table.name}, other="N").describe()["TableId"] != first["TableId"]


def test_tables_are_listed_by_name(db):
    # In keys, a slash follows the name. It sorts after `-` and `.`, and before the digits.
    names = ["zzz", "zzz-", "zzz--a", "zzz-a", "zzz-a.b", "zzz.a",
             *(f"zzz{i:03}" for i in range(100))]
    for name in names:
        db.create({"TableName": name}).put(p="a")
    assert len(db.call("ListTables")["TableNames"]) == 100
    for limit in 1, 2, 100:
        found, last = [], "zzy"
        while last and len(found) <= len(names):
            page = db.call("ListTables", Limit=limit, ExclusiveStartTableName=last)
            assert len(page["TableNames"]) <= limit
            found += page["TableNames"]
            last = page.get("LastEvaluatedTableName")
        assert found == names


@refusals(("Limit", 0), ("Limit", 101), ("ExclusiveStartTableName", "a/b"))
def test_wrong_listings(db, naming, wrong):
    db.refuses(VALIDATION, "ListTables", naming, **{naming: wrong})


def test_tags(db):
    resource = {"ResourceArn": arn(db.create({"Tags": tags(a="1", b="2")}).name)}
    longest = {"ä" * 128: "ö" * 256}
    db.call("TagResource", Tags=tags(b="3", B="", **longest), **resource)
    db.call("UntagResource", TagKeys=["a", "absent"], **resource)
    found = db.call("ListTagsOfResource", **resource)
    assert unordered(found.pop("Tags")) == unordered(tags(b="3", B="", **longest)) and not found
    db.call("TagResource", Tags=tags(b="4", **{f"k{i}": "" for i in range(47)}), **resource)
    with no_write(db):
        db.refuses(VALIDATION, "TagResource", "50", Tags=tags(more=""), **resource)


@refusals(("Tags", None), ("Key", tags(**{"": "v"})), ("Key", tags(**{"k" * 129: "v"})),
          ("Value", tags(k="v" * 257)), ("Key", [{"Value": "v"}]))
def test_wrong_tags(db, table, unchanged, naming, wrong):
    db.refuses(VALIDATION, "TagResource", naming, ResourceArn=arn(table.name), Tags=wrong)


@pytest.mark.parametrize("operation", ["TagResource", "UntagResource", "ListTagsOfResource"])
def test_wrong_resources(db, unchanged, operation):
    request = {"Tags": tags(a="b"), "TagKeys": ["a"]}
    db.refuses(NOT_FOUND, operation, "absent", ResourceArn=arn("absent"), **request)
    for wrong in None, "arn:aws:s3:::bucket":
        db.refuses(VALIDATION, operation, "ResourceArn", ResourceArn=wrong, **request)


def test_continuous_backups_are_disabled(db, table):
    assert table.call("DescribeContinuousBackups")["ContinuousBackupsDescription"] == {
        "ContinuousBackupsStatus": "DISABLED",
        "PointInTimeRecoveryDescription": {"PointInTimeRecoveryStatus": "DISABLED"}}
    db.refuses("TableNotFoundException", "DescribeContinuousBackups", "absent", TableName="absent")


def test_unknown_operations(table, unchanged):
    for operation in ("CreateBackup", "RestoreTableToPointInTime", "ExportTableToPointInTime",
                      "ImportTable", "CreateGlobalTable", "DescribeEndpoints", "SearchVectors",
                      "PutResourcePolicy", "getitem"):
        table.refuses("UnknownOperationException", operation, operation)
