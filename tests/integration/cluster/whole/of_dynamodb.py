"""The cases of DynamoDB: each operation on items, and each write at each place of a transaction."""

import functools
import re
from collections.abc import Iterator

from dynamo import Dynamo, definitions, index, item, values
from kvcluster import MIB, ROOT

from whole.judge import LOWERED, Answer, Case

NAME = "items"
TABLE = {"TableName": NAME}
COUNT = 60
BIG = "v" * 70_000
ITEMS = [
    *(item(p="k", s=str(i), g="g", v="v" * 1500) for i in range(COUNT)),
    item(p="large", s="0", g="g", v=BIG),
    item(p="victim", s="0"),
]
KEYS = [item(p="k", s=str(i)) for i in range(COUNT)]
LARGE, VICTIM = item(p="large", s="0"), item(p="victim", s="0")
# These read or change the description of a table, or read its stream. They change no item.
OF_TABLES = re.compile(
    r"(Create|Describe|List|Update|Delete)(Table|TimeToLive|Continuous|Limits|Stream|Tags)|"
    r"(Unt|T)agResource|GetShardIterator|GetRecords"
)


def put(**attributes: object) -> tuple[str, dict]:
    return "Put", {"Item": item(**{"p": "new", "s": "0", "g": "g", **attributes})}


def update(text: str, **named: object) -> tuple[str, dict]:
    more = {"ExpressionAttributeValues": values(**named)} if named else {}
    return "Update", {"Key": LARGE, "UpdateExpression": text, **more}


def statement(text: str, *parameters: str) -> dict:
    given = {"Parameters": [{"S": one} for one in parameters]} if parameters else {}
    return {"Statement": text.replace("@", NAME), **given}


def places_of_write(kind: str, fields: dict) -> dict[str, tuple[str, dict]]:
    write, victim = {kind: {**TABLE, **fields}}, {"Delete": {**TABLE, "Key": VICTIM}}
    places = {
        "alone": (f"{kind}Item", {**TABLE, **fields, "ReturnValues": "ALL_OLD"}),
        "first in a transaction": ("TransactWriteItems", {"TransactItems": [write, victim]}),
        "last in a transaction": ("TransactWriteItems", {"TransactItems": [victim, write]}),
    }
    if kind != "Update":
        batch = [{"DeleteRequest": {"Key": VICTIM}}, {f"{kind}Request": fields}]
        places["in a batch"] = "BatchWriteItem", {"RequestItems": {NAME: batch}}
    return places


def places_of_statement(one: dict) -> dict[str, tuple[str, dict]]:
    victim = statement("DELETE FROM @ WHERE p = 'victim' AND s = '0'")
    return {
        "alone": ("ExecuteStatement", one),
        "first in a transaction": ("ExecuteTransaction", {"TransactStatements": [one, victim]}),
        "last in a transaction": ("ExecuteTransaction", {"TransactStatements": [victim, one]}),
        "in a batch": ("BatchExecuteStatement", {"Statements": [one]}),
    }


def transaction(kind: str, fields: list[dict]) -> dict[str, tuple[str, dict]]:
    operation = "TransactGetItems" if kind == "Get" else "TransactWriteItems"
    return {"alone": (operation, {"TransactItems": [{kind: {**TABLE, **one}} for one in fields]})}


def batch(requests: list[dict]) -> dict[str, tuple[str, dict]]:
    return {"in a batch": ("BatchWriteItem", {"RequestItems": {NAME: requests}})}


def of_lowered_limits() -> list[dict[str, tuple[str, dict]]]:
    where = "WHERE p = 'large' AND s = '0'"
    query = {"KeyConditionExpression": "p = :p", "ExpressionAttributeValues": values(p="k")}
    return [
        places_of_write(*put(v=BIG)),
        places_of_write(*put(p="p" * 2048, s="s" * 1024, g="g" * 2048)),
        places_of_write(*put(p="large")),
        places_of_write(*update("SET w = :v", v=BIG)),
        places_of_write(*update("REMOVE v")),
        places_of_write("Delete", {"Key": LARGE}),
        places_of_statement(statement("INSERT INTO @ VALUE {'p': 'new', 's': '0', 'v': ?}", BIG)),
        places_of_statement(statement(f"UPDATE @ SET w = ? {where}", BIG)),
        places_of_statement(statement(f"DELETE FROM @ {where}")),
        {"alone": ("ExecuteStatement", statement(f"DELETE FROM @ {where} RETURNING ALL OLD *"))},
        transaction("Delete", [{"Key": key} for key in KEYS]),
        transaction("Get", [{"Key": key} for key in KEYS]),
        batch([{"DeleteRequest": {"Key": key}} for key in [*KEYS[:24], LARGE]]),
        batch([{"PutRequest": {"Item": {**key, **item(v=BIG[:5000])}}} for key in KEYS[:25]]),
        {"alone": ("GetItem", {**TABLE, "Key": LARGE})},
        {"alone": ("BatchGetItem", {"RequestItems": {NAME: {"Keys": KEYS}}})},
        {"alone": ("Query", {**TABLE, **query})},
        {"alone": ("Scan", TABLE)},
    ]


def of_fixed_limits() -> Iterator[tuple[str, dict[str, tuple[str, dict]]]]:
    deep: list = []
    for _ in range(32):
        deep = [deep]
    yield "item", places_of_write(*put(v="v" * 410_000))
    yield "item", places_of_write(*update("SET w = :v", v="v" * 350_000))
    yield "item", places_of_write(*put(v=deep))
    yield "key", places_of_write(*put(p="p" * 2049))
    yield "key", places_of_write(*update("SET g = :v", v="g" * 2049))
    yield "number", places_of_write(*put(v=10**39 + 1))
    yield "number", places_of_write(*update("SET n = :v + :v", v=9 * 10**125))
    yield "expression", places_of_write(*update("REMOVE v" + " " * 4096))
    delete = "DELETE FROM @ WHERE p = 'large' AND s = '0'"
    yield "statement", places_of_statement(statement(delete + " " * 8192))
    yield "batch", batch([{"DeleteRequest": {"Key": key}} for key in KEYS[:26]])
    yield "transaction", transaction("Put", [put(s=str(i))[1] for i in range(101)])
    yield "transaction", transaction("Put", [put(s=str(i), v=BIG)[1] for i in range(61)])
    expected = {str(i): {"Exists": False} for i in range(65537)}
    yield "parameter", {"alone": ("DeleteItem", {**TABLE, "Key": LARGE, "Expected": expected})}
    yield "request", batch([{"PutRequest": put(v=[None] * (MIB // 2))[1]}])
    indexes = [index(f"by{i}", "g") for i in range(21)]
    table = {"TableName": "other", "BillingMode": "PAY_PER_REQUEST",
             "KeySchema": index("", "p")["KeySchema"], "GlobalSecondaryIndexes": indexes,
             "AttributeDefinitions": definitions(p="S", g="S")}
    yield "indexes", {"alone": ("CreateTable", table)}


def send(db: Dynamo, operation: str, request: dict) -> Answer:
    """Follows the pages, and sends what is unprocessed again, as the SDKs do."""
    answer = db.post(operation, request)
    body = answer.body
    if answer.error:
        return Answer(answer.error, True)
    if last := body.pop("LastEvaluatedKey", None):
        rest = send(db, operation, {**request, "ExclusiveStartKey": last})
        return rest if rest.has_error else Answer(body["Items"] + rest.content, False)
    if operation == "BatchGetItem":
        left = body["UnprocessedKeys"]
        rest = send(db, operation, {"RequestItems": left}) if left else Answer(0, False)
        return Answer(len(body["Responses"][NAME]) + rest.content, rest.has_error)
    # The answer names what the batch has not done.
    body.pop("UnprocessedItems", None)
    return Answer(body.get("Items", body), b'"Error"' in answer.raw)


def cases(db: Dynamo) -> Iterator[Case]:
    def restore() -> None:
        present = table.items(ConsistentRead=True)
        for one in (one for one in present if one["p"]["S"] not in ("k", "large", "victim")):
            table.call("DeleteItem", Key={name: one[name] for name in "ps"})
        table.fill([one for one in ITEMS if one not in present])

    def of(limit: str, places: dict[str, tuple[str, dict]], number: int | None) -> Iterator[Case]:
        for place, (operation, request) in places.items():
            yield Case(f"{operation} {request!r:.120}", limit, place,
                       functools.partial(send, db, operation, request), restore,
                       key=None if number is None else (number, place))

    header = (ROOT / "server/api/dynamodb/operations/task.h").read_text()
    rows = re.findall(r"^ +X\((\w+), \w+\)", header, re.M)
    lowered = of_lowered_limits()
    covered = {operation for places in lowered for operation, _ in places.values()}
    assert covered == {row for row in rows if not OF_TABLES.match(row)}
    table = db.create({**TABLE, "GlobalSecondaryIndexes": [index("by_g", "g")],
                       "AttributeDefinitions": definitions(p="S", s="S", g="S")}, p="S", s="S")
    restore()
    for number, places in enumerate(lowered):
        for limit in LOWERED:
            yield from of(limit, places, number)
    for limit, places in of_fixed_limits():
        yield from of(limit, places, None)
