"""A small client of DynamoDB's API: JSON over one HTTP connection, with no checks and no retries.

    db = node.connect(Dynamo)
    table = db.create(p="S", s="N")
    table.put(p="a", s=1, tags={"x"})
    assert table.get(p="a", s=1) == item(p="a", s=1, tags={"x"})
    table.refuses("ValidationException", "GetItem", Key=item(p="a"))

aws_clients.py has Amazon's clients, and dynalite.
"""

import base64
import decimal
import json
import socket
import uuid
from typing import NamedTuple

from kvcluster import HOST, PATIENCE_S, wait_until

REGION = "us-east-1"
VALIDATION = "ValidationException"
# Well-formed, and of no user.
SIGNATURE = {"X-Amz-Date": "20200101T000000Z",
             "Authorization": f"AWS4-HMAC-SHA256 Credential=dummy/20200101/{REGION}/dynamodb/"
                              "aws4_request, SignedHeaders=host;x-amz-date;x-amz-target, "
                              f"Signature={'0' * 64}"}


def typed(value):
    """Returns a value of Python in DynamoDB's typed JSON."""
    if value is None:
        return {"NULL": True}
    if isinstance(value, bool):
        return {"BOOL": value}
    if isinstance(value, (int, float, decimal.Decimal)):
        return {"N": str(value)}
    if isinstance(value, str):
        return {"S": value}
    if isinstance(value, bytes):
        return {"B": base64.b64encode(value).decode()}
    if isinstance(value, list):
        return {"L": [typed(element) for element in value]}
    if isinstance(value, dict):
        return {"M": item(**value)}
    kinds, elements = zip(*(typed(element).popitem() for element in sorted(value)))
    return {kinds[0] + "S": list(elements)}


def item(**attributes):
    return {name: typed(value) for name, value in attributes.items()}


def values(**named):
    """Returns ExpressionAttributeValues: `v=1` defines `:v`."""
    return {f":{name}": typed(value) for name, value in named.items()}


def schema(*keys):
    """keys: the partition key, and perhaps the sort key. Each is a name, or a list of names."""
    return [{"AttributeName": name, "KeyType": kind} for key, kind in zip(keys, ("HASH", "RANGE"))
            for name in ([key] if isinstance(key, str) else key)]


def definitions(**types):
    return [{"AttributeName": name, "AttributeType": kind} for name, kind in types.items()]


def index(name, *keys, projection="ALL"):
    """projection: its type, or the list of attributes to include."""
    shown = ({"ProjectionType": projection} if isinstance(projection, str) else
             {"ProjectionType": "INCLUDE", "NonKeyAttributes": projection})
    return {"IndexName": name, "KeySchema": schema(*keys), "Projection": shown}


def new_name():
    return "t" + uuid.uuid4().hex[:12]


class Answer(NamedTuple):
    status: int
    fields: dict  # by their names in lower case
    raw: bytes

    @property
    def body(self):
        assert self.raw.startswith(b"{"), self
        return json.loads(self.raw)

    @property
    def error(self):
        """The name of the error's type, or None."""
        return None if self.status == 200 else self.body["__type"].rpartition("#")[2]

    @property
    def message(self):
        return self.body.get("message") or self.body.get("Message", "")


class Caller:
    """The calls that check what `ask` returns."""

    def call(self, operation, **request):
        """Returns the body of the answer, which must be a success."""
        answer = self.ask(operation, **request)
        assert answer.status == 200, (operation, answer.status, answer.raw[:500])
        return answer.body

    def refuses(self, error, operation, naming="", **request):
        """Returns the body of the answer: this error, status 400, and `naming` in the message."""
        answer = self.ask(operation, **request)
        assert (answer.status, answer.error) == (400, error), (operation, answer.raw[:500])
        assert naming in answer.message, (naming, answer.message)
        return answer.body


class Dynamo(Caller):
    """One connection to a port of loopback, for one thread."""

    def __init__(self, port, timeout_s=PATIENCE_S):
        self.port, self.timeout_s = port, timeout_s
        self.socket = self.reader = None

    def encode(self, operation, body, fields=None):
        """Returns an HTTP request. body: bytes or JSON. A field whose value is None is left out."""
        body = body if isinstance(body, bytes) else json.dumps(body, separators=(",", ":")).encode()
        fields = {"Host": f"{HOST}:{self.port}", "X-Amz-Target": f"DynamoDB_20120810.{operation}",
                  "Content-Type": "application/x-amz-json-1.0", "Content-Length": len(body),
                  **SIGNATURE, **(fields or {})}
        head = "".join(f"{name}: {value}\r\n"
                       for name, value in fields.items() if value is not None)
        return f"POST / HTTP/1.1\r\n{head}\r\n".encode() + body

    def send(self, data):
        if not self.socket:
            self.socket = socket.create_connection((HOST, self.port), self.timeout_s)
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.reader = self.socket.makefile("rb")
        self.socket.sendall(data)

    def read_line(self):
        line = self.reader.readline()
        if not line.endswith(b"\n"):
            raise ConnectionError("closed by the server")
        return line.decode().strip()

    def receive(self):
        status = int(self.read_line().split()[1])
        lines = (line.split(":", 1) for line in iter(self.read_line, ""))
        fields = {name.lower(): value.strip() for name, value in lines}
        raw = self.reader.read(int(fields["content-length"]))
        if len(raw) < int(fields["content-length"]):
            raise ConnectionError("closed by the server")
        if fields.get("connection") == "close":
            self.close()
        return Answer(status, fields, raw)

    def post(self, operation, body, fields=None):
        """Returns the Answer. After an OSError the next request connects again."""
        try:
            self.send(self.encode(operation, body, fields))
            return self.receive()
        except OSError:
            self.close()
            raise

    def ask(self, operation, **request):
        return self.post(operation, request)

    def create(self, settings=None, **keys):
        """Returns a new, active Table. keys: the types of the partition key and the sort key, by
        default p="S". settings: further members of CreateTable, or other values for them."""
        keys = keys or {"p": "S"}
        request = {"TableName": new_name(), "BillingMode": "PAY_PER_REQUEST",
                   "KeySchema": schema(*keys), "AttributeDefinitions": definitions(**keys),
                   **(settings or {})}
        self.call("CreateTable", **request)
        table = Table(self, request["TableName"])
        table.wait_active()
        return table

    def close(self):
        if self.socket:
            self.reader.close()
            self.socket.close()
        self.socket = self.reader = None


class Table(Caller):
    """Adds TableName to each request. Its shortcuts take Python's values and return typed JSON."""

    def __init__(self, db, name):
        self.db, self.name = db, name

    def ask(self, operation, **request):
        return self.db.post(operation, {"TableName": self.name, **request})

    def put(self, **attributes):
        self.call("PutItem", Item=item(**attributes))

    def get(self, **key):
        return self.call("GetItem", Key=item(**key), ConsistentRead=True).get("Item")

    def fill(self, items):
        """items: in typed JSON."""
        puts = [{"PutRequest": {"Item": one}} for one in items]
        for first in range(0, len(puts), 25):
            answer = self.db.call("BatchWriteItem",
                                  RequestItems={self.name: puts[first:first + 25]})
            assert answer["UnprocessedItems"] == {}

    def pages(self, operation, **request):
        """Returns all answers to a Query or a Scan."""
        pages = [self.call(operation, **request)]
        while last := pages[-1].get("LastEvaluatedKey"):
            assert last != request.get("ExclusiveStartKey"), "the pages do not advance"
            request["ExclusiveStartKey"] = last
            pages.append(self.call(operation, **request))
        return pages

    def items(self, operation="Scan", **request):
        return [one for page in self.pages(operation, **request) for one in page["Items"]]

    def describe(self):
        return self.call("DescribeTable")["Table"]

    def wait_active(self):
        def is_active():
            table = self.describe()
            states = {one["IndexStatus"] for one in table.get("GlobalSecondaryIndexes", [])}
            return states | {table["TableStatus"]} == {"ACTIVE"}

        wait_until(is_active, f"the table {self.name} and its indexes are active")
