"""DynamoDB's API while users are on: access keys, signatures, grants and limits. botocore signs."""

import datetime
import gzip
import json
import re
import signal
import time
from unittest import mock

import pytest
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.exceptions import ClientError

import dynamo_http2
import partiql
from aws_clients import DUMMY_KEYS, boto, url
from certs import client_context
from dynamo import REGION, Dynamo, Table, item, new_name
from dynamo_cases import change, repeating
from http2 import Http2
from kvcluster import Cluster, Node, kv, wait_for_count, wait_until
from usagecase import PASSWORD, done, grants, log_in, set_quota, set_user, switch_on

DENIED = "AccessDeniedException"
INCOMPLETE = "IncompleteSignatureException"
INVALID = "InvalidSignatureException"
MISSING = "MissingAuthenticationTokenException"
UNRECOGNIZED = "UnrecognizedClientException"
UNSIGNED = {"Authorization": None}


class Signed(Dynamo):
    def __init__(self, port, keys, region=REGION, service="dynamodb", skew_minutes=0):
        super().__init__(port)
        self.auth = SigV4Auth(Credentials(*keys), service, region)
        self.skew = datetime.timedelta(minutes=skew_minutes)

    def encode(self, operation, body, fields=None):
        body = body if isinstance(body, bytes) else json.dumps(body).encode()
        fields = {"X-Amz-Target": f"DynamoDB_20120810.{operation}", **(fields or {})}
        request = AWSRequest("POST", url(self.port), data=body, headers=fields)
        moment = datetime.datetime.now(datetime.timezone.utc) + self.skew
        with mock.patch("botocore.auth.SIGV4_TIMESTAMP", f"{moment:%Y%m%dT%H%M%SZ}"):
            self.auth.add_auth(request)
        return super().encode(operation, body, dict(request.headers))


class AuditedNode(Node):
    @property
    def audit(self):
        return self.cluster.directory / f"audit{self.number}"

    def command(self, *options):
        return super().command(f"--audit-log={self.audit}", *options)


class AuditedCluster(Cluster):
    node_class = AuditedNode


@pytest.fixture(scope="module")
def cluster(tmp_path_factory, ca):
    options = ["--tls=allow", *ca.node().options(), f"--tls-ca={ca.cert}"]
    with AuditedCluster(tmp_path_factory.mktemp("users"), options=options) as cluster:
        leader = cluster.leader()
        switch_on(leader, leader.admin())
        for node in cluster.nodes.values():
            log_in(node, "root").close()  # returns when the node has applied that
        yield cluster


@pytest.fixture
def node(cluster):
    return cluster.followers()[0]


@pytest.fixture
def root(node):
    return node.connect(Signed, keys_of(node, "root"))


def keys_of(node, name):
    result = done(node.call(login=kv.Login(user=name, password=PASSWORD, access_key=True))).login
    return result.access_key_id, result.secret_access_key.decode()


def new_user(node, **fields):
    """Returns the name and the keys."""
    name = new_name()
    set_user(node.admin(), name, **{"password": PASSWORD, "grants": grants(b"dynamodb/"), **fields})
    return name, keys_of(node, name)


def prefix_of(table):
    return f"dynamodb/{table.name}/".encode()


def set_mode(node, mode):
    done(log_in(node, "root").call(auth_set=kv.AuthSet(mode=mode)))
    log_in(node, "root").close()


def answer_to(db, request):
    db.send(request)
    return db.receive()


# ---------------------------------------------------------------- keys


def test_a_key_works_at_every_node_and_in_every_region(cluster, node):
    keys = keys_of(node, "root")
    assert re.fullmatch("[A-Z2-7]{20} [A-Z2-7]{40}", " ".join(keys))
    for each in cluster.nodes.values():
        assert keys_of(each, "root") == keys
        for region in REGION, "local", "r" * 63:
            each.connect(Signed, keys, region).call("ListTables")


def test_only_a_password_gives_a_key_and_only_on_request(node):
    client = node.client()
    asking = kv.Login(user="root", password=PASSWORD, access_key=True)
    token = done(client.call(login=asking)).login.token
    assert client.call(login=kv.Login(token=token, access_key=True)).code == kv.INVALID
    for login in kv.Login(token=token), kv.Login(user="root", password=PASSWORD):
        assert not done(client.call(login=login)).login.secret_access_key


def test_wrong_keys(node):
    key_id, secret = keys_of(node, "root")
    changed = [key_id[:at] + "AB"[key_id[at] == "A"] + key_id[at + 1:] for at in range(len(key_id))]
    for wrong in *changed, key_id[:-1], key_id + "A", key_id.lower(), "dummy":
        node.connect(Signed, (wrong, secret)).refuses(UNRECOGNIZED, "ListTables", "access-key")
    node.connect(Signed, (key_id, new_user(node)[1][1])).refuses(INVALID, "ListTables")


def dated(db, form, skew_minutes=0):
    """Returns a request whose time is in the field Date."""
    moment = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(minutes=skew_minutes)
    fields = {"X-Amz-Target": "DynamoDB_20120810.ListTables", "Date": moment.strftime(form)}
    request = AWSRequest("POST", url(db.port), data=b"{}", headers=fields)
    with (mock.patch("botocore.auth.SIGV4_TIMESTAMP", f"{moment:%Y%m%dT%H%M%SZ}"),
          mock.patch.object(db.auth, "_set_necessary_date_headers")):
        db.auth.add_auth(request)
    return Dynamo.encode(db, "", b"{}", {**request.headers, "X-Amz-Date": None})


def test_a_signature_with_date(root):
    for form in "%a, %d %b %Y %T GMT", "%a, %d %b %Y %T -0000", "%Y%m%dT%H%M%SZ":
        assert answer_to(root, dated(root, form)).status == 200
        assert "Signature expired" in answer_to(root, dated(root, form, -16)).message
        assert answer_to(root, dated(root, form).replace(b"=date;", b"=")).error == INCOMPLETE
    for form in "%a, %d %b %Y %T +0100", "%a, %d %b %y %T GMT", "%a, %d %b", "today" * 99:
        assert answer_to(root, dated(root, form)).error == INCOMPLETE


def test_the_signature_is_of_the_compressed_bytes(root):
    body, fields = gzip.compress(b"{}", mtime=1), {"Content-Encoding": "gzip"}
    request = root.encode("ListTables", body, fields)
    assert answer_to(root, request).status == 200
    assert answer_to(root, request.replace(body, gzip.compress(b"{}", mtime=2))).error == INVALID


def test_the_health_check_needs_no_signature(node):
    db = node.connect(Dynamo)
    assert answer_to(db, b"GET / HTTP/1.1\r\nHost: a\r\n\r\n").status == 200
    assert db.post("DescribeLimits", {}, UNSIGNED).error == MISSING


ENDS = {
    "password": lambda name: {"user_set": kv.UserSet(name=name, password=b"another-password")},
    "logout": lambda name: {"user_set": kv.UserSet(name=name, logout=True)},
    "disable": lambda name: {"user_set": kv.UserSet(name=name, enabled=False)},
    "delete": lambda name: {"user_delete": kv.UserDelete(name=name)},
    "auth on": lambda name: {"auth_set": kv.AuthSet(mode=kv.AUTH_ON)},
}


@pytest.mark.parametrize("way", ENDS)
def test_a_key_ends_also_while_a_body_arrives(cluster, way):
    node = cluster.leader()
    name, keys = new_user(node)
    db = node.connect(Signed, keys)
    db.call("ListTables")
    db.send(db.encode("ListTables", {}, {"Expect": "100-continue"})[:-1])
    assert (db.read_line(), db.read_line()) == ("HTTP/1.1 100 Continue", "")
    done(log_in(node, "root").call(**ENDS[way](name)))
    assert answer_to(db, b"}").error == (INVALID if way == "auth on" else UNRECOGNIZED)
    db.refuses(UNRECOGNIZED, "ListTables")


def test_a_node_that_lags_takes_a_new_key(cluster, node):
    leader = cluster.leader()
    db = node.connect(Signed, DUMMY_KEYS)
    db.refuses(UNRECOGNIZED, "ListTables")
    node.signal(signal.SIGSTOP)
    try:
        _, keys = new_user(leader)
        db.send(node.connect(Signed, keys).encode("ListTables", {}))
    finally:
        node.signal(signal.SIGCONT)
    assert db.receive().error is None


# ---------------------------------------------------------------- signatures


@pytest.mark.parametrize("old, new, error", [
    (b'"first"', b'"other"', INVALID),
    (b"PutItem", b"GetItem", INVALID),
    (b"POST /", b"POST /?a=b", INVALID),
    (b"Host: 127.0.0.1", b"Host: localhost", INVALID),
    (b"X-Note: a", b"X-Note: a\r\nX-Note: a", INVALID),
    (b"us-east-1", b"us-east-2", INVALID),
    (rb"(\d)Z\r", lambda match: b"%dZ\r" % (int(match[1]) ^ 1), INVALID),
    (rb"Z\r", b"\r", INCOMPLETE),
    (b"X-Note: a\r\n", b"", INCOMPLETE),
    (b"host;", b"", INCOMPLETE),
    (b"host;", b"host;host;", INCOMPLETE),
    (b"x-amz-date;", b"", INCOMPLETE),
    (b"x-amz-target;", b"", INCOMPLETE),
    (b"Signature=.", b"Signature=", INCOMPLETE),
    (b"Credential=[^,]*", b"", INCOMPLETE),
    (b"us-east-1", b"r" * 100, INCOMPLETE),
    (b"SHA256", b"SHA1", INCOMPLETE),
    (b"Authorization", b"Other", MISSING),
])
def test_a_changed_request_is_refused_on_a_connection_that_has_logged_in(root, old, new, error):
    table = root.create()
    put = {"TableName": table.name, "Item": item(p="first")}
    request = root.encode("PutItem", put, {"X-Note": "a"})
    answer = answer_to(root, re.sub(old, new, request))
    assert (answer.status, answer.error) == (400, error)
    assert table.items() == []
    assert answer_to(root, request).error is None


def test_fields_are_signed_in_their_canonical_form(root):
    request = root.encode("ListTables", {}, {"X-Note": "a b,c", "X-Empty": ""})
    spread = b"x-NOTE:  a \t b \r\nVia: proxy\r\nX-Note:c"
    assert answer_to(root, request.replace(b"X-Note: a b,c", spread)).error is None
    assert root.post("ListTables", {}, {f"X-{n}": "" for n in range(29)}).error is None
    assert root.post("ListTables", {}, {f"X-{n}": "" for n in range(30)}).error == INCOMPLETE


def test_the_time_and_the_service(node):
    keys = keys_of(node, "root")
    for minutes in -14, 14:
        node.connect(Signed, keys, skew_minutes=minutes).call("ListTables")
    node.connect(Signed, keys, skew_minutes=-16).refuses(INVALID, "ListTables", "Signature expired")
    node.connect(Signed, keys, skew_minutes=16).refuses(INVALID, "ListTables", "not yet current")
    node.connect(Signed, keys, service="s3").refuses(INVALID, "ListTables", "scope")


def test_a_large_request_without_a_login(node):
    db = node.connect(Dynamo)
    head = {"Content-Length": 2**20, "Expect": "100-continue"}
    assert db.post("PutItem", b"", {**head, **UNSIGNED}).error == MISSING
    with pytest.raises(ClientError, match=UNRECOGNIZED):
        node.connect(boto).put_item(TableName="large", Item=item(p="x" * 2**23))


def test_only_a_verified_signature_is_a_login(node):
    def events():
        lines = rf"audit (\w+) user={name} \S+ protocol=dynamodb code=(\w+) \w+=(\w+)"
        return re.findall(lines, node.audit.read_text())

    name, keys = new_user(node, grants=grants(b"other/"))
    db = node.connect(Signed, keys)
    assert answer_to(db, db.encode("ListTables", {}).replace(b"{}", b"[]")).error == INVALID
    for _ in range(2):
        db.refuses(DENIED, "DescribeTable", TableName="secret")
    wait_until(lambda: len(events()) >= 3, "the audit log has the lines")
    assert events()[:2] == [("login", "UNAUTHENTICATED", "access_key"),
                            ("login", "OK", "access_key")]
    assert {code for _, code, _ in events()[2:]} == {"PERMISSION"}


def test_boto3_over_tls(node, root, ca):
    table = root.create()
    client = boto(f"https://{node.endpoint()}", keys_of(node, "root"), verify=str(ca.cert))
    large = item(p="a", v="x" * 400_000)
    client.put_item(TableName=table.name, Item=large)
    assert client.get_item(TableName=table.name, Key=item(p="a"))["Item"] == large


def test_http2_over_tls_with_a_large_first_request(root, ca):
    context = client_context(ca)
    context.set_alpn_protocols(["h2"])
    request = root.encode("ListTables", {"Ignored": ["x" * 2**18] * 12})
    with Http2(root.port, context=context) as connection:
        assert dynamo_http2.post(connection, request[:-1] + b"\n").error == INVALID
        assert dynamo_http2.post(connection, request).error is None
        of_no_user = Dynamo(root.port).encode("ListTables", b"")
        assert dynamo_http2.post(connection, of_no_user).error == UNRECOGNIZED


# ---------------------------------------------------------------- rights and limits


def test_grants_for_tables(node, root):
    own, shown, hidden = root.create(), root.create(), root.create()
    shown.put(p="a")
    rights = grants(prefix_of(own))
    keys = kv.KeyRange(start=prefix_of(shown), special=kv.KeyRange.PREFIX)
    rights.grant.add(range=keys, read=True)
    db = node.connect(Signed, new_user(node, grants=rights)[1])
    own, shown, hidden = (Table(db, table.name) for table in (own, shown, hidden))
    assert db.call("ListTables")["TableNames"] == sorted([own.name, shown.name])
    assert shown.items() == [shown.get(p="a")] == [item(p="a")]
    assert shown.describe()["ItemCount"] == 1
    for table in shown, hidden:
        table.refuses(DENIED, "PutItem", Item=item(p="b"))
        table.refuses(DENIED, "DeleteItem", Key=item(p="a"))
        table.refuses(DENIED, "DeleteTable")
    hidden.refuses(DENIED, "GetItem", Key=item(p="a"))
    hidden.refuses(DENIED, "Scan")
    hidden.refuses(DENIED, "DescribeTable")
    puts = [{"Put": {"TableName": table.name, "Item": item(p="b")}} for table in (own, shown)]
    db.refuses(DENIED, "TransactWriteItems", TransactItems=puts)
    own.put(p="a")
    assert own.items() == [item(p="a")]
    own.call("DeleteTable")


def test_a_cached_definition_shows_nothing_to_another_user(node, root):
    table = root.create(secret="S")
    table.put(secret="a")
    other = node.connect(Signed, new_user(node, grants=grants(b"other/"))[1])
    misfit = {"TableName": table.name, "Item": item(p="a"), "Key": item(p="a")}
    for operation in "PutItem", "GetItem", "DescribeTimeToLive":
        assert answer_to(root, other.encode(operation, misfit)).error == DENIED


def test_grants_and_quotas_hold_for_statements(node, root):
    own, shown, hidden = root.create(), root.create(), root.create(secret="S")
    shown.put(p="a")
    hidden.fill([item(secret="a"), item(secret="b")])
    token = partiql.pages(hidden, "SELECT * FROM @", Limit=1)[0]["NextToken"]
    set_quota(node.admin(), prefix_of(own), bytes=20_000)
    rights = grants(prefix_of(own))
    rights.grant.add(range=kv.KeyRange(start=prefix_of(shown), special=kv.KeyRange.PREFIX),
                     read=True)
    # The same connection has the same thread, which has cached the definitions.
    root.auth = Signed(root.port, new_user(node, grants=rights)[1]).auth
    read, insert = "SELECT * FROM @ WHERE p = 'a'", "INSERT INTO @ VALUE {'p': ?, 'v': ?}"
    partiql.refuses(hidden, "", "SELECT * FROM @", NextToken=token, error=DENIED)
    for text in (read, "SELECT * FROM @ ORDER BY p", "SELECT * FROM @ WHERE secret = 'a'",
                 "SELECT * FROM @.absent", "INSERT INTO @ VALUE {'secret': 'a'}"):
        partiql.refuses(hidden, "", text, error=DENIED)
        assert partiql.codes(partiql.batch(hidden, text)) == ["AccessDenied"]
        assert partiql.transact(hidden, text).error == DENIED
    for head in "UPDATE @ SET n = 1", "DELETE FROM @":
        partiql.refuses(shown, "", f"{head} WHERE p = 'a'", error=DENIED)
    assert partiql.codes(partiql.batch(own, *(
        partiql.statement(table, insert, p, v) for table, p, v in [
            (own, "b", 1), (shown, "b", 1), (own, "c", "x" * 30_000), (own, "d", 1)]))) == [
        None, "AccessDenied", "ItemCollectionSizeLimitExceeded", None]
    assert len(own.items()) == 2 and partiql.run(shown, "SELECT * FROM @") == [item(p="a")]


def test_the_quota_of_a_table(node, root):
    name = new_name()
    set_quota(node.admin(), f"dynamodb/{name}/".encode(), bytes=20_000)
    table = root.create({"TableName": name})
    table.put(p="a")
    table.refuses("ItemCollectionSizeLimitExceededException", "PutItem",
                  Item=item(p="b", v="x" * 30_000))
    assert table.items() == [item(p="a")]


def test_the_rate_of_a_user_delays_its_requests(node, root):
    table = Table(node.connect(Signed, new_user(node, requests_per_s=20)[1]), root.create().name)
    began = time.monotonic()
    for _ in range(30):
        assert table.get(p="a") is None
    assert time.monotonic() - began > 0.4


def test_requests_that_wait_for_a_rate_take_no_cpu_time(node, root):
    keys, name = new_user(node, requests_per_s=10)[1], root.create().name
    tables = [Table(node.connect(Signed, keys), name) for _ in range(10)]
    began, used = time.monotonic(), node.cpu_s()
    with repeating(lambda table: table.get(p="a"), tables) as answers:
        wait_for_count(answers.__len__, 15, "the burst is used up")
    assert node.cpu_s() - used < (time.monotonic() - began) / 4


def test_the_rate_of_a_user_delays_no_other_writer_of_its_item(node, root):
    def add(table):
        table.call("UpdateItem", Key=item(p="a"), **change("ADD n :n", n=1))

    table, keys = root.create(), new_user(node, requests_per_s=10)[1]
    began = time.monotonic()
    with repeating(add, [Table(node.connect(Signed, keys), table.name) for _ in range(6)]) as slow:
        wait_for_count(slow.__len__, 6, "the burst is used up")
        for _ in range(30):
            add(table)
    assert len(slow) < 60, "in turns, the limited user would have six writes for each of root's"
    assert 2 * len(slow) <= 10 * (time.monotonic() - began + 2)
    assert table.get(p="a") == item(p="a", n=len(slow) + 30)


def test_a_request_without_a_signature_is_the_user_default(node, root):
    table = root.create()
    set_user(node.admin(), "default", no_password=True, grants=grants(prefix_of(table)))
    try:
        db = node.connect(Dynamo)
        db.refuses(UNRECOGNIZED, "ListTables")
        assert db.post("ListTables", {}, UNSIGNED).body["TableNames"] == [table.name]
    finally:
        done(node.admin().call(user_delete=kv.UserDelete(name="default")))


def test_a_trial_refuses_nothing_and_reports_the_signer(node, root):
    request = {"TableName": root.create().name, "Key": item(p="a")}
    set_mode(node, kv.AUTH_TRIAL)
    try:
        name, keys = new_user(node, grants=grants(b"other/"))
        assert node.connect(Dynamo).post("GetItem", request, {"Authorization": "x"}).error is None
        for some in DUMMY_KEYS, (keys[0], "wrong"), keys:
            node.connect(Signed, some).call("GetItem", **request)
            report = done(node.admin().call(auth_report=kv.AuthReport()))
            assert (name in str(report)) == (some == keys)
    finally:
        set_mode(node, kv.AUTH_ON)
