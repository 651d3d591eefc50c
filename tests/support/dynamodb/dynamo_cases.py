"""Tables, requests and checks that the tests of DynamoDB's operations share."""

import contextlib
import json
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from dynamo import REGION, definitions, index, item, values
from kvcluster import Client, kv, wait_until

SERIALIZATION = "SerializationException"
NOT_FOUND = "ResourceNotFoundException"
CANCELED = "TransactionCanceledException"
FULL = "ItemCollectionSizeLimitExceededException"
ITEM_BYTES_MAX = 400 * 1024


def refusals(*rows):
    """Runs a test for each row: a word that the message must contain, and the wrong input."""
    return pytest.mark.parametrize("naming, wrong", rows, ids=[row[0] for row in rows])


def arn(name):
    return f"arn:aws:dynamodb:{REGION}:000000000000:table/{name}"


def indexed(db, projection="ALL"):
    """Returns a table with the keys p and s, the index by-g on g and h, and by-l on p and l."""
    return db.create({
        "AttributeDefinitions": definitions(p="S", s="N", g="S", h="N", l="S"),
        "GlobalSecondaryIndexes": [index("by-g", "g", "h", projection=projection)],
        "LocalSecondaryIndexes": [index("by-l", "p", "l", projection=projection)]}, p="S", s="N")


def new_index(name, **keys):
    """Returns the members of an UpdateTable."""
    return {"AttributeDefinitions": definitions(**keys),
            "GlobalSecondaryIndexUpdates": [{"Create": index(name, *keys)}]}


def drop_index(name):
    return {"GlobalSecondaryIndexUpdates": [{"Delete": {"IndexName": name}}]}


def where(condition, **named):
    return {"KeyConditionExpression": condition, "ExpressionAttributeValues": values(**named)}


def change(expression, **named):
    return {"UpdateExpression": expression, "ExpressionAttributeValues": values(**named)}


def action(kind, table, **members):
    """Returns an element of TransactItems."""
    return {kind: {"TableName": table.name, **members}}


def sized(size_bytes, p, filler="x"):
    """Returns an item of this size by Amazon's count."""
    return item(p=p, v=filler * (size_bytes - len(p) - 2))


def unordered(items):
    return sorted(json.dumps(one, sort_keys=True) for one in items)


def set_ttl(table, enabled):
    setting = {"TimeToLiveSpecification": {"AttributeName": "ends", "Enabled": enabled}}
    assert table.call("UpdateTimeToLive", **setting) == setting
    wanted = ({"TimeToLiveStatus": "ENABLED", "AttributeName": "ends"} if enabled else
              {"TimeToLiveStatus": "DISABLED"})
    wait_until(lambda: table.call("DescribeTimeToLive")["TimeToLiveDescription"] == wanted, wanted)


def delete_table(table):
    assert table.call("DeleteTable")["TableDescription"]["TableStatus"] == "DELETING"
    wait_until(lambda: table.ask("DescribeTable").error == NOT_FOUND, "the table is deleted")


def native(db, **request):
    """Returns the reply to a request in kvd's own protocol, which must succeed."""
    with contextlib.closing(Client(db.port)) as client:
        reply = client.call(**request)
    assert reply.code == kv.OK, reply
    return reply


def stored(table, kind=""):
    """Returns the table's keys of a kind, without values: i for items, x for index entries."""
    keys = kv.KeyRange(start=f"dynamodb/{table.name}/{kind}".encode(), special=kv.KeyRange.PREFIX)
    pages = [native(table.db, range=kv.Range(range=keys, keys_only=True)).range]
    while pages[-1].more:
        rest = kv.Range(range=keys, keys_only=True, cursor=pages[-1].cursor)
        pages.append(native(table.db, range=rest).range)
    return [key for page in pages for key in page.kvs]


@contextlib.contextmanager
def no_write(db):
    """Checks that the block changes no key of the store."""
    before = native(db, exists=kv.Exists(keys=[b"any"])).revision
    yield
    assert native(db, exists=kv.Exists(keys=[b"any"])).revision == before > 0


@contextlib.contextmanager
def repeating(step, arguments):
    """Repeats step(argument) in a thread for each argument. Yields the growing list of results."""
    done, results = threading.Event(), []

    def repeat(argument):
        while not done.is_set():
            results.append(step(argument))

    with ThreadPoolExecutor(len(arguments)) as pool:
        threads = pool.map(repeat, arguments)
        try:
            yield results
        finally:
            done.set()
            list(threads)
