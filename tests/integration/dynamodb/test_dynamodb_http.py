"""The route of DynamoDB's API: heads, bodies, both versions of HTTP, options and metrics."""

import contextlib
import gzip
import io
import json
import zlib

import pytest
from botocore.exceptions import ClientError

import dynamo_http2
from aws_clients import boto
from dynamo import SIGNATURE, VALIDATION, Dynamo, item
from http2 import Http2
from kvcluster import LONG, Cluster, kv, wait_until

pytestmark = [pytest.mark.cluster(nodes=1), pytest.mark.also_without_threads]
LIMIT = 16 * 2**20
UNKNOWN = "UnknownOperationException"
GZIP = {"Content-Encoding": "gzip"}


@pytest.fixture
def db(node):
    with contextlib.closing(node.connect(Dynamo)) as db:
        yield db


@pytest.fixture(params=["HTTP/1.1", "HTTP/2"])
def post(request, db):
    if request.param == "HTTP/1.1":
        yield db.post
    else:
        with Http2(db.port) as connection:
            yield lambda *arguments: dynamo_http2.post(connection, db.encode(*arguments))


def test_each_answer_has_amazons_fields(db, post):
    table = db.create()
    table.put(p="large", v="x" * 400_000)
    answers = [post("GetItem", {"TableName": table.name, "Key": item(p="large")}),
               post("ListTables", {}), post("GetItem", {}), post("ListTables", b"{"),
               post("Fly", b"")]
    assert answers[0].body == {"Item": item(p="large", v="x" * 400_000)}
    assert [one.error for one in answers] == [
        None, None, VALIDATION, "SerializationException", UNKNOWN]
    assert len({one.fields["x-amzn-requestid"] for one in answers}) == len(answers)
    for one in answers:
        assert one.fields["content-type"] == "application/x-amz-json-1.0"
        assert one.fields["x-amz-crc32"] == str(zlib.crc32(one.raw))


@pytest.mark.parametrize("target, feature", {
    "DynamoDBStreams_20120810.GetItem": "this operation",
    "DynamoDB_20120810.GetRecords": "this operation",
    "DynamoDB_20120810.EnableKinesisStreamingDestination": "Kinesis",
    "DynamoDB_20111205.GetItem": "the API version",
    "DynamoDB_20120810.CreateBackup": "backups",
    "DynamoDB_20120810.RestoreTableToPointInTime": "backups",
    "DynamoDB_20120810.ImportTable": "import and export",
    "DynamoDB_20120810.ListGlobalTables": "global tables",
    "DynamoDB_20120810.DescribeEndpoints": "endpoint discovery",
    "DynamoDB_20120810.getitem": "this operation",
    "DynamoDB_20120810.": "this operation",
    'DynamoDB"\\\x01' + "é" * 200: "this operation",
}.items())
def test_a_missing_feature_is_named(db, target, feature):
    answer = db.post("", {}, {"X-Amz-Target": target})
    assert (answer.status, answer.error) == (400, UNKNOWN)
    assert f"does not support {feature}" in answer.message


def test_other_requests_are_not_served(post):
    assert post("ListTables", {}, {"Origin": "http://localhost"}).status == 403
    assert post("", {}, {"X-Amz-Target": None}).status == 404
    assert post("", {}, {"X-Amz-Target": "Kinesis_20131202.ListStreams"}).status == 404
    other_case = {"X-Amz-Target": None, "x-AMZ-target": "DynamoDB_20120810.ListTables"}
    assert post("", {}, other_case).status == 200


def test_the_region_is_that_of_the_signature(db):
    def region(value):
        answer = db.post("DescribeTable", {"TableName": table.name}, {"Authorization": value})
        return answer.body["Table"]["TableArn"].split(":")[3]

    table = db.create()
    signed = SIGNATURE["Authorization"].replace("us-east-1", "{}").format
    for name in "eu-west-3", "r" * 63:
        assert region(signed(name)) == name
    for other in None, "Bearer x", "AWS4-HMAC-SHA256 ,=,", signed('a"b'), signed("r" * 64):
        assert region(other) == "us-east-1"


def test_the_limit_of_a_body(post):
    body = json.dumps({"Ignored": ["x" * 2**18] * 63}).encode().ljust(LIMIT)
    answer = post("ListTables", body + b" ")
    assert answer.error == VALIDATION and str(LIMIT) in answer.message
    assert "connection" not in answer.fields
    assert post("ListTables", body).status == 200


def test_an_sdk_receives_the_refusal_of_a_large_body(db):
    with pytest.raises(ClientError, match=f"{VALIDATION}.*{LIMIT}") as refusal:
        boto(db.port).put_item(TableName="large", Item=item(p="x" * LIMIT))
    assert refusal.value.response["ResponseMetadata"]["RetryAttempts"] == 0


@pytest.mark.parametrize("fields", [{"Content-Length": LIMIT + 1, "Expect": "100-continue"},
                                    {"Content-Length": 4 * LIMIT + 1}])
def test_a_refusal_that_does_not_wait_for_the_body(db, fields):
    answer = db.post("PutItem", b"", fields)
    assert (answer.error, answer.fields["connection"]) == (VALIDATION, "close")


def test_chunks_and_pipelining(db):
    chunked = {"Content-Length": None, "Transfer-Encoding": "chunked"}
    db.send(db.encode("ListTables", b"1\r\n{\r\n1\r\n}\r\n0\r\n\r\n", chunked) +
            db.encode("Fly", {}) + db.encode("ListTables", {}))
    assert [db.receive().error for _ in range(3)] == [None, UNKNOWN, None]


def gzip_with_name(content, name):
    with gzip.GzipFile(name, "wb", fileobj=(body := io.BytesIO())) as file:
        file.write(content)
    return body.getvalue()


@pytest.mark.parametrize("size", [1, 1000, 130_000])
def test_gzip(db, post, r, size):
    table = db.create()
    for pack in (gzip.compress, lambda text: gzip.compress(text, 0),
                 lambda text: gzip_with_name(text, "n" * 3000),
                 lambda text: b"".join(map(gzip.compress, [text[:9], b"", text[9:-1], text[-1:]])),
                 bytes):  # 0.11.0 ignores the field
        one = item(p="p", noise=r.randbytes(size), text="ab" * size)
        body = pack(json.dumps({"TableName": table.name, "Item": one}).encode())
        assert post("PutItem", body, {"Content-Encoding": "GZip"}).status == 200
        assert table.get(p="p") == one


def test_a_gzip_member_may_end_anywhere_in_a_step(db):
    for size, level in [(n, 0) for n in range(1000, 1040)] + [(n, 9) for n in range(32760, 32780)]:
        body = gzip.compress(b"{".ljust(size), level) + gzip.compress(b"}")
        assert db.post("ListTables", body, GZIP).status == 200, size


def test_broken_gzip_writes_nothing(db):
    table = db.create()
    body = gzip.compress(json.dumps({"TableName": table.name, "Item": item(p="p")}).encode())
    truncated = [body[:size] for size in range(2, len(body))]
    changed = [body[:at] + bytes([body[at] ^ 1]) + body[at + 1:] for at in (2, 30, -8, -1)]
    for wrong in *truncated, *changed, body + b"x", body + b"x" * 100:
        answer = db.post("PutItem", wrong, GZIP)
        assert answer.error == "SerializationException" and "gzip" in answer.message, wrong
    for wrong, fields in (gzip.compress(b""), GZIP), (b"", GZIP), (body, {}):
        assert db.post("PutItem", wrong, fields).error == "SerializationException"
    assert table.items() == []


def test_the_limit_holds_for_the_content_of_gzip(db):
    spaces = gzip.compress(b" " * 2**20)
    body = gzip.compress(json.dumps({"Ignored": ["x" * 2**18] * 63}).encode().ljust(LIMIT))
    assert db.post("ListTables", body, GZIP).status == 200
    for more in gzip.compress(b" "), spaces * 4096:
        answer = db.post("ListTables", body + more, GZIP)
        assert answer.error == VALIDATION and str(LIMIT) in answer.message


def test_empty_blocks_of_gzip_take_a_bounded_time(db):
    plain, four_blocks = gzip.compress(b"{}"), b"\x02\x08\x20\x80\x00"
    assert db.post("ListTables", plain[:10] + four_blocks * 1000 + plain[10:], GZIP).status == 200
    if LONG:
        answer = db.post("ListTables", plain[:10] + four_blocks * 3_000_000 + plain[10:], GZIP)
        assert answer.error == "ThrottlingException" and "gzip" in answer.message


def health(db):
    db.send(b"GET / HTTP/1.1\r\nHost: a:1\r\n\r\n")
    answer = db.receive()
    return answer.status, answer.raw


def test_the_health_check_follows_the_quorum(tmp_path):
    with Cluster(tmp_path, nodes=3) as three:
        db = three.leader().connect(Dynamo)
        wait_until(lambda: health(db) == (200, b"healthy: a:1\n"), "the node is healthy")
        with Http2(db.port) as connection:
            fields = {":method": "GET", ":authority": "a:2", "content-type": "text/plain"}
            assert connection.end_of(connection.begin("/", b"", fields)).body == b"healthy: a:2\n"
        for follower in three.followers():
            follower.kill()
        wait_until(lambda: health(db) == (503, b"unhealthy: a:1\n"), "the node is unhealthy")


def test_metrics(node, db):
    count = 'kvd_dynamodb_request_duration_seconds_count{operation="DeleteTable"}'
    errors = 'kvd_dynamodb_errors_total{type="ResourceNotFoundException"}'
    before = node.metrics()
    db.create().call("DeleteTable")
    db.refuses("ResourceNotFoundException", "DeleteTable", TableName="absent")
    after = node.metrics()
    assert count not in before and after[count] == 2
    assert after[errors] == before[errors] + 1


def test_without_etcd_and_with_another_prefix(tmp_path):
    options = ["--protocols=kvd,dynamodb", "--dynamodb-prefix=t/"]
    with Cluster(tmp_path, nodes=1, options=options) as alone:
        node = alone.leader()
        db = node.connect(Dynamo)
        assert node.call(get=kv.Get(key=f"t/{db.create().name}/d".encode())).get.kv.value
        db.send(b"GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n")
        assert db.receive().status == 404


@pytest.mark.parametrize("other", ["etcd", "memcached"])
def test_an_sdk_learns_that_the_api_is_off(tmp_path, other):
    with Cluster(tmp_path, nodes=1, options=[f"--protocols=kvd,{other}"]) as alone:
        with pytest.raises(ClientError, match="option protocols lacks .*dynamodb"):
            alone.leader().connect(boto).list_tables()
        if other == "etcd":
            assert health(alone.leader().connect(Dynamo))[0] == 404
