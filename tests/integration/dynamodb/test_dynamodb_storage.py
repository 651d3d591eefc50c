"""The keys that hold a table: index entries, expiry, the largest sizes, and damage."""

import time
from decimal import Decimal

import pytest

from backups import restore, save
from dynamo import VALIDATION, Dynamo, Table, definitions, index, item, new_name, schema
from dynamo_cases import (FULL, ITEM_BYTES_MAX, NOT_FOUND, action, change, delete_table, drop_index,
                          indexed, native, new_index, no_write, refusals, set_ttl, sized, stored,
                          unordered, where)
from kvcluster import kv, wait_until
from resp import Resp

KEY = item(p="a", s=1)
YEAR_S = 365 * 86400


def expiring(table):
    """Returns how many of the table's keys have an expiry."""
    return sum(key.expires_at_ms > 0 for key in stored(table))


def limit_keys(table, count):
    prefix = f"dynamodb/{table.name}/".encode()
    native(table.db, quota_set={"quota": {"prefix": prefix, "keys": count}})


def assert_internal_error(answer):
    assert (answer.status, answer.error) == (500, "InternalServerError"), answer.raw


def test_a_backup_keeps_tables(db, server, tmp_path):
    table = indexed(db)
    set_ttl(table, True)
    table.put(p="a", s=1, g="g", h=1, ends=int(time.time()) + 3600)
    once = {"ClientRequestToken": "t",
            "TransactItems": [action("Update", table, Key=KEY, **change("ADD h :n", n=1))]}
    db.call("TransactWriteItems", **once)
    save(server.endpoint, tmp_path / "backup")
    with restore(tmp_path / "new", tmp_path / "backup") as cluster:
        copy = Table(cluster.leader().connect(Dynamo), table.name)
        copy.db.call("TransactWriteItems", **once)
        assert copy.describe() == table.describe()
        assert copy.items(IndexName="by-g") == table.items()
        copy.call("UpdateItem", Key=KEY, **change("SET l = :l", l="l"))
        assert expiring(copy) == 4  # the item, its two entries and the token


def test_indexes_follow_each_write(db, r):
    table = indexed(db)
    for _ in range(100):
        key = item(p="a", s=r.randrange(4))
        drawn = {"g": r.choice("xy"), "h": r.randrange(2), "l": r.choice("xy"), "v": r.randrange(9)}
        name = r.choice(list(drawn))
        kind, request = r.choice([
            ("Put", {"Item": key | item(**dict(r.sample(list(drawn.items()), 3)))}),
            ("Update", {"Key": key, **change(f"SET {name} = :v", v=drawn[name])}),
            ("Update", {"Key": key, "UpdateExpression": f"REMOVE {name}"}),
            ("Delete", {"Key": key})])
        ways = [(f"{kind}Item", request),
                ("TransactWriteItems", {"TransactItems": [action(kind, table, **request)]}),
                ("BatchWriteItem", {"RequestItems": {table.name: [{f"{kind}Request": request}]}})]
        operation, members = r.choice(ways[:2] if kind == "Update" else ways)
        table.call(operation, **members)
        by_g, by_l = ([one for one in table.items() if set(keys) <= set(one)]
                      for keys in ("gh", "l"))
        assert unordered(table.items(IndexName="by-g")) == unordered(by_g)
        assert unordered(table.items(IndexName="by-l")) == unordered(by_l)
        assert len(stored(table, "x")) == len(by_g + by_l)


@pytest.mark.parametrize("wrong", [1, None, "", "x" * 2049], ids=range(4))
def test_wrong_index_keys(db, wrong):
    table = db.create()
    table.fill([item(p="old", color=wrong), item(p="good", color="red")])
    table.call("UpdateTable", **new_index("by-color", color="S"))
    table.wait_active()
    assert table.items(IndexName="by-color") == [item(p="good", color="red")]
    with no_write(db):
        table.refuses(VALIDATION, "PutItem", "color", Item=item(p="new", color=wrong))
        naming = "secondary index key" if isinstance(wrong, str) else "color"
        table.refuses(VALIDATION, "UpdateItem", naming, Key=item(p="good"),
                      **change("SET color = :v", v=wrong))
    table.call("UpdateItem", Key=item(p="old"), **change("ADD n :n", n=1))
    table.call("DeleteItem", Key=item(p="old"))


def test_half_an_index_key_is_checked(db):
    indexed(db).refuses(VALIDATION, "PutItem", "Index Key h", Item=KEY | item(h="text"))


def test_a_dropped_index_frees_its_name_and_its_attributes(db):
    table = db.create()
    for kind, value in ("S", "text"), ("N", 1):
        table.call("UpdateTable", **new_index("by-g", g=kind))
        table.wait_active()
        table.put(p=kind, g=value)
        assert table.items(IndexName="by-g") == [item(p=kind, g=value)]
        table.call("UpdateTable", **drop_index("by-g"))
        table.wait_active()
        assert table.describe()["AttributeDefinitions"] == definitions(p="S")
        assert "GlobalSecondaryIndexes" not in table.describe() and not stored(table, "x")
        table.refuses(VALIDATION, "Scan", "by-g", IndexName="by-g")


def test_items_expire_with_their_entries(db):
    table = indexed(db)
    set_ttl(table, True)
    table.fill(item(p="a", s=s, l="l", ends=int(time.time()) + 3600) for s in range(3))
    assert expiring(table) == 6
    table.call("UpdateItem", Key=item(p="a", s=0), UpdateExpression="REMOVE ends")
    assert expiring(table) == 4
    table.put(p="a", s=2, l="other", ends=int(time.time()) - 60)
    assert table.get(p="a", s=2) is None
    ends = time.time() + 0.3
    table.call("UpdateItem", Key=KEY, **change("SET ends = :t", t=ends))
    wait_until(lambda: not table.get(p="a", s=1) and not expiring(table), "the item expires")
    assert time.time() > ends - 0.1
    assert table.items(IndexName="by-l") == [item(p="a", s=0, l="l")] and len(stored(table)) == 3


def test_times_that_delete_nothing(db):
    table, now = db.create(p="N"), int(time.time())
    set_ttl(table, True)
    times = [str(now - 9), {now - 9}, None, 0, -now, now - 6 * YEAR_S, now * 1000, 2**63 // 1000,
             2**64 + now - 9, Decimal("9e125"), Decimal("1e-130")]
    table.fill(item(p=p, ends=ends) for p, ends in enumerate(times))
    table.put(p=-1, ends=now - 4 * YEAR_S)
    assert table.get(p=-1) is None and len(table.items()) == len(times)


def test_ttl_applies_to_existing_items(db):
    table, now = indexed(db), int(time.time())
    table.fill(item(p="a", s=s, l="l", ends=now + (3600 if s < 150 else -60)) for s in range(250))
    assert expiring(table) == 0
    set_ttl(table, True)
    assert (len(table.items()), expiring(table)) == (150, 300)
    table.call("UpdateTable", **new_index("by-s", s="N"))
    table.wait_active()
    assert expiring(table) == 450
    set_ttl(table, False)
    assert (len(stored(table)), expiring(table)) == (451, 0)


@refusals(("TimeToLiveSpecification", None), ("Enabled", {"AttributeName": "ends"}),
          *[("AttributeName", {"Enabled": False, "AttributeName": name})
            for name in (None, "", "x" * 256)],
          ("enabled", {"Enabled": True, "AttributeName": "ends"}),
          ("ends", {"Enabled": True, "AttributeName": "other"}))
def test_wrong_ttl_settings(db, naming, wrong):
    table = db.create()
    set_ttl(table, True)
    with no_write(db):
        table.refuses(VALIDATION, "UpdateTimeToLive", naming, TimeToLiveSpecification=wrong)


@pytest.mark.parametrize("damage", [b"", b"\xff{", b"[]", b'{"p":1}', b'{"p":{"N":"x"}}',
                                    b"[" * 9999], ids=range(6))
def test_a_damaged_item(db, damage):
    table = indexed(db)
    table.put(p="a", s=1, l="l")
    native(db, put=kv.Put(key=stored(table, "i")[0].key, value=damage))
    with no_write(db):
        for operation in "GetItem", "UpdateItem", "Scan":
            assert_internal_error(table.ask(operation, Key=KEY))
    table.put(p="b", s=1)
    table.call("UpdateTable", **new_index("by-s", s="N"))
    table.wait_active()
    assert table.items(IndexName="by-s") == [item(p="b", s=1)]
    delete_table(table)


def test_an_item_without_its_key_or_of_another_type(db, kvd):
    table = indexed(db)
    table.put(p="a", s=1)
    key = stored(table, "i")[0].key
    with Resp(kvd) as redis:
        for command in ("SET", key, "{}"), ("RPUSH", key, "x"), ("INCR", key):
            redis.call("DEL", key)
            redis.call(*command)
            assert_internal_error(table.ask("Scan", Limit=1))
            assert_internal_error(table.ask("UpdateItem", Key=KEY, **change("SET l = :l", l="l")))


def test_entries_that_point_elsewhere_are_skipped(db):
    table, other = indexed(db), indexed(db)
    table.fill(item(p="a", s=s, l=str(s)) for s in range(6))
    other.put(p="a", s=0, l="0", secret=1)
    targets = stored(other, "i")[0].key, stored(table, "i")[5].key, b"", b"x" * 9999
    for entry, target in zip(stored(table, "x"), targets):
        native(db, put=kv.Put(key=entry.key, value=target))
    native(db, delete=kv.Delete(keys=[stored(table, "i")[4].key]))
    for limit in None, 1:
        assert table.items(IndexName="by-l", Limit=limit) == [item(p="a", s=5, l="5")]


@pytest.mark.parametrize("damage", [b"", b"{}", b"[1]", b'{"KeySchema":[7]}'])
def test_a_damaged_definition(db, damage):
    table = indexed(db)
    table.put(p="a", s=1)
    key = stored(table, "d")[0].key
    good = native(db, get=kv.Get(key=key)).get.kv.value
    native(db, put=kv.Put(key=key, value=damage))
    with no_write(db):
        for operation in "GetItem", "PutItem", "Scan", "DescribeTable":
            assert_internal_error(table.ask(operation, Key=KEY, Item=KEY))
    native(db, put=kv.Put(key=key, value=good))
    assert table.items() == [KEY]


def test_a_protected_table_stays_until_it_is_deleted(db, kvd):
    table = indexed(db)
    table.put(p="a", s=1, l="x")
    keys, prefix = stored(table), f"dynamodb/{table.name}/".encode()
    native(db, protect={"prefix": prefix})
    with Resp(kvd) as redis:
        assert redis.call("FLUSHALL") == b"+OK\r\n"
    assert stored(table) == keys and len(table.items()) == 1
    delete_table(table)
    assert not stored(table)
    native(db, protect={"prefix": prefix, "remove": True})


def test_flushall_deletes_tables_and_other_keys_are_none(db, kvd):
    table = indexed(db)
    table.put(p="a", s=1)
    with Resp(kvd) as redis:
        assert redis.call("FLUSHALL") == b"+OK\r\n"
    for rest in b"", b"/d", b"plain", b"stray/i", b"\xff\xff\xff/d", b"x" * 300 + b"/d":
        native(db, put=kv.Put(key=b"dynamodb/" + rest, value=b"x"))
    table.refuses(NOT_FOUND, "PutItem", Item=KEY)
    assert db.call("ListTables") == {"TableNames": []}
    db.refuses("ResourceInUseException", "CreateTable", "stray", TableName="stray",
               BillingMode="PAY_PER_REQUEST", KeySchema=schema("p"),
               AttributeDefinitions=definitions(p="S"))
    assert db.create({"TableName": table.name}).items() == []
    native(db, put=kv.Put(key=f"dynamodb/{table.name}/a".encode(), value=b"x"))
    assert db.call("ListTables") == {"TableNames": [table.name]}
    delete_table(table)
    assert not stored(table)


@pytest.mark.cluster(nodes=1, fresh=True)
def test_low_limits_of_replies_and_values(node):
    table = node.connect(Dynamo).create()
    table.fill([sized(300000, "a")])
    for name in "reply-limit", "value-limit":
        assert node.kvctl("config", "set", name, "64KiB").returncode == 0
    with no_write(table.db):
        table.refuses(VALIDATION, "PutItem", "value-limit", Item=sized(300000, "b"))
        table.refuses(VALIDATION, "DeleteItem", "reply-limit", Key=item(p="a"),
                      ReturnValues="ALL_OLD")
    assert table.describe()["ItemCount"] == 1
    delete_table(table)


@pytest.mark.cluster(nodes=1, fresh=True)
def test_a_low_work_limit_among_deleted_items(node):
    table = indexed(node.connect(Dynamo))
    items = [item(p="a", s=s, l=f"{s:03}") for s in range(800)]
    table.fill(items)
    gap = stored(table, "i")[50:550] + stored(table, "x")[50:550]
    native(table.db, delete=kv.Delete(keys=[one.key for one in gap]))
    del items[50:550]
    assert node.kvctl("config", "set", "work-limit", 100).returncode == 0
    table.call("UpdateTable", **new_index("same", p="S", s="N"))
    table.wait_active()
    set_ttl(table, True)
    for name in None, "by-l", "same":
        assert table.items(IndexName=name) == items
        assert table.items("Query", IndexName=name, ScanIndexForward=False,
                           **where("p = :p", p="a")) == items[::-1]
    delete_table(table)
    assert not stored(table)


def test_a_quota_covers_a_table(db):
    table = indexed(db)
    limit_keys(table, 1502)
    table.fill(item(p="b", s=s) for s in range(1500))
    with no_write(db):
        table.refuses(FULL, "PutItem", "quota", Item=KEY | item(l="l"))
    table.put(p="a", s=1)
    delete_table(table)


def test_an_index_beyond_the_quota_can_be_dropped(db):
    table = db.create(p="N")
    limit_keys(table, 750)
    table.fill(item(p=p) for p in range(500))
    table.call("UpdateTable", **new_index("same", p="N"))
    table.refuses(VALIDATION, "Scan", "same", IndexName="same")
    table.refuses("ResourceInUseException", "UpdateTable", **new_index("second", p="N"))
    table.call("UpdateTable", **drop_index("same"))
    table.wait_active()
    assert len(stored(table)) == 501


def test_a_request_runs_the_abandoned_job_that_it_waits_for(db):
    table = db.create(p="N")
    table.put(p=1)
    key = f"dynamodb/{table.name}/d".encode()
    deleting = native(db, get=kv.Get(key=key)).get.kv.value[:-1] + b',"Job":"DROP_TABLE"}'
    native(db, put=kv.Put(key=key, value=deleting))
    assert db.create({"TableName": table.name}).items() == []


@pytest.mark.parametrize("element, element_bytes, empty_bytes", [
    ("x", 1, 0), (b"\xff", 1, 0), ("\1", 1, 0), ("😀", 4, 0), ([""], 1, 3)])
def test_the_largest_item(db, element, element_bytes, empty_bytes):
    table = db.create()
    count, rest = divmod(ITEM_BYTES_MAX - 3 - empty_bytes, element_bytes)
    key = item(p="a" * (1 + rest))
    largest = key | item(v=element * count)
    table.call("PutItem", Item=largest)
    assert table.items() == [largest]
    with no_write(db):
        table.refuses(VALIDATION, "PutItem", "size", Item=largest | item(w=""))
        table.refuses(VALIDATION, "UpdateItem", "size", Key=key, **change("SET w = :w", w=""))


def test_the_largest_batches(db):
    table = db.create()
    items = [sized(ITEM_BYTES_MAX, str(i), b"x" if i < 25 else "x") for i in range(100)]
    table.fill(items)
    settings = {"ProjectionExpression": "p, #v", "ExpressionAttributeNames": {"#v": "v"},
                "ConsistentRead": True}
    left, found = {table.name: {"Keys": [{"p": one["p"]} for one in items], **settings}}, []
    while left:
        assert settings.items() <= left[table.name].items()
        answer = db.call("BatchGetItem", RequestItems=left)
        assert 0 < len(answer["Responses"][table.name]) <= 41
        found += answer["Responses"][table.name]
        left = answer["UnprocessedKeys"]
    assert sorted(found, key=lambda one: int(one["p"]["S"])) == items
    table.call("UpdateTable", **new_index("same", p="S"))
    table.wait_active()
    assert len(stored(table, "x")) == 100
    table.fill(sized(ITEM_BYTES_MAX, str(i), b"y") for i in range(25))
    delete_table(table)


@pytest.mark.parametrize("settings", [{}, {"GlobalSecondaryIndexes": [index("same", "p")]}])
def test_a_batch_replaces_more_json_than_a_reply_holds(db, settings):
    table = db.create(settings)
    for p in "abcdefgh":
        table.call("PutItem", Item=sized(ITEM_BYTES_MAX, p, "\1"))
    table.fill(item(p=p) for p in "abcdefgh")
    assert unordered(table.items()) == unordered(item(p=p) for p in "abcdefgh")


def test_the_largest_transactions(db):
    table = db.create()
    items = [sized(41900, str(i)) for i in range(100)]
    puts = [action("Put", table, Item=one) for one in items]
    gets = [action("Get", table, Key={"p": one["p"]}) for one in items]
    db.call("TransactWriteItems", TransactItems=puts)
    answer = db.call("TransactGetItems", TransactItems=gets)
    assert answer["Responses"] == [{"Item": one} for one in items]
    with no_write(db):
        db.refuses(VALIDATION, "TransactWriteItems", "4MB",
                   TransactItems=[action("Put", table, Item=sized(50000, "0")), *puts[1:]])


def test_a_transaction_on_100_tables(db):
    tables = [db.create() for _ in range(100)]
    db.call("TransactWriteItems", TransactItems=[action("Put", one, Item=KEY) for one in tables])
    answer = db.call("BatchGetItem",
                     RequestItems={one.name: {"Keys": [item(p="a")]} for one in tables})
    assert answer["Responses"] == {one.name: [KEY] for one in tables}


def test_25_indexes_with_the_longest_keys(db):
    names = [f"{i:0255}" for i in range(25)]
    table = db.create({
        "TableName": new_name().ljust(255, "x"),
        "AttributeDefinitions": definitions(p="S", s="S", g="S"),
        "GlobalSecondaryIndexes": [index(name, "p", "g") for name in names[5:]],
        "LocalSecondaryIndexes": [index(name, "p", "g") for name in names[:5]]}, p="S", s="S")
    for g in "gh":
        items = [item(p="p" * 2048, s=f"{i:01024}", g=g * 1024, ends=2**32) for i in range(25)]
        table.fill(items)
    for name in None, names[0], names[-1]:
        found = table.items("Query", IndexName=name, Limit=9, **where("p = :p", p="p" * 2048))
        assert unordered(found) == unordered(items)
    for g in "gh":
        db.call("TransactWriteItems", TransactItems=[
            action("Put", table, Item=item(p="p", s=str(i), g=g, ends=2**32)) for i in range(100)])
    with no_write(db):
        table.refuses(VALIDATION, "PutItem", Item=items[0] | item(g="\0" * 1024))
        table.refuses("LimitExceededException", "UpdateTable", "20", **new_index("more", g="S"))
    set_ttl(table, True)
    assert expiring(table) == 125 * 26
