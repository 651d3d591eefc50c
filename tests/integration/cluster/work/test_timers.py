"""No request waits for a timer, unless it waits by definition.

The monotonic clocks of three nodes stand still, so a request that needs a timer is never answered.
Each row of each table of commands is sent in a serial loop, at the leader and at a follower. The
rows take the cases of test_work.py in a small size. Operations that need the result of another
one, or a second client, have further cases."""

import concurrent.futures
import contextlib
import functools
import hashlib
import itertools
import json
import re
import socket

import dynamo
import etcdapi
import gatewayapi
import grpc
import kvd_cases
import memcached_binary
import pytest
import redis_cases
from dynamo_cases import new_index
from dynamo_streams import Streams, with_stream
from google.protobuf import json_format
from kvcluster import HOST, PATIENCE_S, ROOT, STEADY_LEADER, WITH_REDIS, kv, wait_until
from memcached import Memcached
from resp import ask, encode, say
from wrong_clocks import WrongCluster

ROUNDS = 3
ONE = 2  # the length of lists: some cases halve it
FOREVER_S = 4 * PATIENCE_S
STEP_MS_MAX = 250  # of the clocks: well below the election timeout
# The cases that wait by definition.
WAITS = {
    "login": "a wrong password is refused after a second",
}


class Rig:
    """Three nodes whose clocks stand still. Requests go to `node`; `other` is another one."""

    def __init__(self, cluster, role):
        self.cluster = cluster
        leader, follower = cluster.leader(), cluster.followers()[0]
        self.node, self.other = (leader, follower) if role == "leader" else (follower, leader)
        self.leader = leader
        self.port = self.node.ports["client"]
        self.redis = leader.redis()
        self.pool = concurrent.futures.ThreadPoolExecutor(16)
        self.numbers = itertools.count(100)
        self.fill(KEYS)
        self.set_rate(0)

    def close(self):
        self.set_rate(1)
        self.pool.shutdown(wait=False)
        self.redis.__exit__()

    def set_rate(self, rate):
        for node in self.cluster.nodes.values():
            node.set_clock(rate=rate)

    def fill(self, keys):
        lines = [line for key in keys for line in (f"del {key}", *KEYS[key].split("; "))]
        answers = ask(self.redis, [("del", "new"), *(line.split() for line in lines)])
        assert not any(answer.startswith(b"-") for answer in answers), answers

    def waited_ms(self, call, patience_s=PATIENCE_S):
        """Returns how far the clocks had to go on until the call ended, to a factor of two."""
        future = self.pool.submit(call)
        waited_ms = 0
        while concurrent.futures.wait([future], 0.1 if waited_ms else patience_s).not_done:
            assert waited_ms < 1000 * PATIENCE_S, "there is no answer"
            step_ms = min(waited_ms or 1, STEP_MS_MAX)
            for node in self.cluster.nodes.values():
                node.set_clock(ahead_s=step_ms / 1000, rate=0)
            waited_ms += step_ms
        future.result()
        return waited_ms

    def loop(self, name, call, keys=(), rounds=ROUNDS):
        """Restores the keys before each call."""
        for _ in range(1 if name in WAITS else rounds):
            assert not keys or not self.waited_ms(lambda: self.fill(keys))
            if name in WAITS:
                self.waited_ms(call, 0.1)
            else:
                waited_ms = self.waited_ms(call)
                assert waited_ms == 0, f"{name} has waited for a timer of about {waited_ms} ms"


@pytest.fixture(scope="module", params=["leader", "follower"])
def rig(request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("cluster")
    with WrongCluster(folder, options=[WITH_REDIS, STEADY_LEADER]) as cluster:
        with contextlib.closing(Rig(cluster, request.param)) as rig:
            yield rig


@pytest.fixture(autouse=True)
def same_leader(rig):
    yield
    assert rig.cluster.leader() is rig.leader


def rows(path, pattern):
    found = re.findall(pattern, (ROOT / path).read_text(), re.M)
    assert len(found) > 20
    return found


KEYS = {
    "string": "set string 1",
    "zeros": "setbit zeros 100 0",
    "pages": "set pages p",
    "text": "set text abab",
    "json": 'json.set json $ [{"n":1,"s":"","a":[true]},0]',
    "hll": "pfadd hll a",
    "hash": "hset hash m0 0 m1 1",
    "list": "rpush list m0 m1",
    "set": "sadd set m0 m1",
    "wide": "sadd wide m0",
    "zset": "zadd zset 0 m0 1 m1",
    "geo": "geoadd geo 1 2 m0 1.1 2.1 m1",
    "stream": "xadd stream 1-1 f v; xgroup create stream g 0; "
              "xreadgroup group g c streams stream >",
}


def small(value):
    """Returns the fields of a case with short strings and lists."""
    if isinstance(value, dict):
        return {name: small(each) for name, each in value.items()}
    if isinstance(value, list):
        return [small(each) for each in (value if len(value) < 4 else [value[0], value[-1]])]
    if value is kvd_cases.LONG_SCRIPT:
        return b"return 1"
    return value[:100] if isinstance(value, (bytes, str)) else value


def test_a_wait_for_a_timer_is_seen(rig):
    with rig.node.redis() as redis:
        assert rig.waited_ms(lambda: say(redis, "blpop nothing 0.004"), 0.2) >= 4


# ---------------------------------------------------------------- kvd's own protocol


def lead_again(rig):
    transfer = {"node_id": rig.leader.number}
    wait_until(lambda: rig.cluster.leader().call(leader_transfer=transfer).code == kv.OK,
               "the first leader leads again")


def test_commands_of_kvd(rig):
    cases = kvd_cases.kvd(ONE)
    assert {name for name, _ in cases} == set(rows("proto/commands.h", r"^ +X\((\w+),"))

    def send(name, fields):
        with contextlib.closing(rig.node.client(timeout_s=FOREVER_S)) as client:
            client.send_request(**{name: fields})
            client.receive()

    for name, case in cases:
        fields = small(case)
        keys = [key for key in KEYS if repr(key.encode()) in repr(fields)]
        rig.loop(name, functools.partial(send, name, fields), keys)
        if name == "leader_transfer":
            rig.loop(name, functools.partial(lead_again, rig))


def must(client, **fields):
    reply = client.call(**fields)
    assert reply.code == kv.OK, reply
    return reply


def test_leases_logins_and_streams_of_kvd(rig):
    client, other = (node.client(timeout_s=FOREVER_S) for node in (rig.node, rig.other))

    def lease():
        lease_id = next(rig.numbers)
        must(client, lease_grant={"lease_id": lease_id, "ttl_ms": 1000000})
        must(client, put={"key": b"leased", "lease_id": lease_id})
        for _ in range(ROUNDS):
            must(client, lease_keep_alive={"lease_ids": [lease_id]})
        must(client, lease_revoke={"lease_id": lease_id})

    def session():
        session_id = must(client, session_open={}).session_open.session_id
        for _ in range(ROUNDS):
            must(client, session_renew={"session_id": session_id})
        must(client, session_close={"session_id": session_id})

    def login():
        must(other, user_set={"name": "app", "password": b"secret"})
        with contextlib.closing(rig.node.user("app", b"secret", timeout_s=FOREVER_S)) as user:
            assert user.hello.code == kv.OK

    def stream(request, change, writer):
        with contextlib.closing(rig.node.client(timeout_s=FOREVER_S)) as listener:
            listener.send_request(**request)
            assert not listener.receive().end
            for _ in range(ROUNDS):
                must(writer, **change)
                assert not listener.receive().end

    watch = {"watch": {"range": {"start": b"w"}, "credit": 1 << 20}}, {"put": {"key": b"w"}}
    topic = {"subscribe": {"topic": b"t", "credit": 1 << 20}}, {"publish": {"topic": b"t"}}
    with contextlib.closing(client), contextlib.closing(other):
        rig.loop("a lease", lease)
        rig.loop("a session", session)
        rig.loop("a right password", login)
        for name, writer in ("this node", client), ("another node", other):
            rig.loop(f"an event from {name}", functools.partial(stream, *watch, writer))
            rig.loop(f"a message from {name}", functools.partial(stream, *topic, writer))


# ---------------------------------------------------------------- Redis

LIBRARY = b"#!lua name=%b\nredis.register_function{function_name='%b', flags={'no-writes'}, " \
          b"callback=function() return 1 end}"
WORDS = {
    **dict.fromkeys(["BIG", "KEY"], b"word"),
    **dict.fromkeys(["SLOW", "SET", "SETS"], b"[a-m]*"),
    **dict.fromkeys(["SCRIPT", "MATCHER", "LONG_SCRIPT"], kvd_cases.READER),
    "SHA": hashlib.sha1(kvd_cases.READER).hexdigest(),
    "LIBRARY": LIBRARY % (b"other", b"g"),
    "COUNT": 1,
}


def test_commands_of_redis(rig):
    table = rows("proto/redis/table.h", r'^ +X\("([^"]+)"')
    library = "function", "load", "replace", LIBRARY % (b"one", b"f")
    ask(rig.redis, [library])
    dumps = ask(rig.redis, [("dump", "zset"), ("function", "dump")])
    words = {**WORDS, **{name: dump.split(b"\r\n", 1)[1][:-2]
                         for name, dump in zip(("PAYLOAD", "LIBRARIES"), dumps)}}
    sent = set()

    def send(texts):
        with rig.node.redis() as redis:
            redis.send(encode(*(words.get(text, text.lstrip("@")) for text in texts)))
            redis.file.readline()

    for line in redis_cases.CASES:
        texts = re.sub("<(.*?)>", lambda m: m[1].replace(",", " ").replace("#", "1"), line)
        texts = texts.lstrip("!").split()
        sent.add("|".join(texts[:2]) if "|".join(texts[:2]) in table else texts[0])
        rig.loop(line, functools.partial(send, texts), set(re.findall(r"@(\w+)", line)) & set(KEYS))
        if "failover" in line:
            rig.loop(line, functools.partial(lead_again, rig))
    assert sent == set(table)


def test_transactions_and_deliveries_of_redis(rig):
    with rig.node.redis() as redis, rig.node.redis() as near, rig.other.redis() as far:

        def transaction():
            lines = "watch n", "get n", "multi", "incr n", "get n", "exec"
            assert [say(redis, line) for line in lines][-1].startswith(b"*2")

        def wait():
            say(redis, "incr n")
            assert say(redis, "wait 1 0") in (b":1\r\n", b":2\r\n")

        def subscription():
            say(near, "incr n")
            say(redis, "subscribe c")
            say(redis, "unsubscribe c")

        def deliver(begin, listen, change, writer):
            with rig.node.redis() as listener:
                for line in begin:
                    say(listener, line)
                for _ in range(ROUNDS):
                    listen(listener)
                    assert not say(writer, change).startswith(b"-")
                    assert listener.read()[:1] in b"*>"

        def block(line, listener):
            listener.send(encode(*line.split()))
            wait_until(lambda: rig.leader.metrics()["kvd_pops_waiting"] == 1, "it blocks")

        deliveries = {
            "a message": (["subscribe c"], lambda _: None, "publish c m"),
            "an invalidation": (["hello 3", "client tracking on"],
                                lambda listener: say(listener, "get t"), "incr t"),
            "a pop": ([], functools.partial(block, "blpop q 0"), "rpush q e"),
            "an entry": ([], functools.partial(block, "xread block 0 streams x $"), "xadd x * f v"),
        }
        rig.loop("a transaction", transaction)
        rig.loop("WAIT after a write", wait)
        rig.loop("SUBSCRIBE after a write", subscription, rounds=40)
        for what, steps in deliveries.items():
            for name, writer in ("this node", near), ("another node", far):
                rig.loop(f"{what} from {name}", functools.partial(deliver, *steps, writer))


# ---------------------------------------------------------------- etcd


def by_grpc(client, method, request):
    """Returns the first response, or None after a refusal."""
    with contextlib.suppress(grpc.RpcError):
        if method in ("Watch", "LeaseKeepAlive"):
            with client.stream(method) as stream:
                stream.requests.put(request)
                return stream.receive()
        answer = client.call(method, request)
        return next(answer) if method in etcdapi.GIVE_STREAMS else answer


@functools.cache
def gateway_paths():
    """Returns the paths by the names of their methods."""
    text = "".join(path.read_text() for path in ROOT.glob("server/api/etcd/services/*.c"))
    paths = dict(re.findall(r'\.name = "(\w+)",\s+\.path = "([\w/-]+)"', text))
    paths.update(re.findall(r'METHOD\((\w+), \w+, "([\w/]+)"\)', text))
    paths.update({f"Member{verb}": f"cluster/member/{verb.lower()}"
                  for verb in ("Add", "Remove", "Update", "List", "Promote")})
    return paths


def by_gateway(port, method, request):
    body = json_format.MessageToDict(request, preserving_proto_field_name=True)
    with gatewayapi.Gateway(port) as gateway:
        gateway.socket.settimeout(FOREVER_S)
        gateway.send(gatewayapi.request(f"/v3/{gateway_paths()[method]}", body))
        code, fields = gateway.head()
        if fields.get("transfer-encoding") == "chunked":
            answer = gateway.chunk()
        else:
            answer = json.loads(gateway.file.read(int(fields["content-length"])))
    if code == 200:
        response = etcdapi.types_of(method)[1]()
        return json_format.ParseDict(answer.get("result", answer), response, True)


@pytest.mark.parametrize("way", ["grpc", "gateway"])
def test_methods_of_etcd(rig, way):
    cases = kvd_cases.etcd(ONE)
    assert {name for name, _ in cases} == set(etcdapi.PATHS)
    assert set(etcdapi.PATHS) - set(gateway_paths()) == {"RangeStream", "Check", "HealthWatch"}
    with etcdapi.Etcd(rig.port, timeout_s=FOREVER_S) as client:

        def send(method, **fields):
            request = etcdapi.types_of(method)[0](**fields)
            if way == "gateway" and method in gateway_paths():
                return by_gateway(rig.port, method, request)
            return by_grpc(client, method, request)

        def lease():
            lease_id = send("LeaseGrant", TTL=1000).ID
            for _ in range(ROUNDS):
                assert send("LeaseKeepAlive", ID=lease_id).TTL > 0
            assert send("Unlock", key=send("Lock", name=b"lock", lease=lease_id).key)
            leader = send("Campaign", name=b"e", lease=lease_id).leader
            assert send("Proclaim", leader=leader, value=b"v")
            assert send("Leader", name=b"e") and send("Observe", name=b"e")
            assert send("Resign", leader=leader) and send("LeaseRevoke", ID=lease_id)

        def progress():
            with client.stream("Watch") as stream:
                stream.send(create_request={"key": b"w"})
                assert stream.receive().created
                for _ in range(ROUNDS):
                    stream.send(progress_request={})
                    assert not stream.receive().events
                stream.send(cancel_request={})
                assert stream.receive().canceled

        rig.loop("a lease, a lock and an election", lease)
        rig.loop("the progress of a watch", progress)
        for name, fields in cases:
            # These three have run above. Here they would wait for another client.
            if name not in ("Lock", "Campaign", "Observe"):
                rig.loop(name, functools.partial(send, name, **small(fields)))


# ---------------------------------------------------------------- Memcached


def test_commands_of_memcached(rig):
    table = rows("server/api/memcached/commands/read.c", r'^ +\{(?:ROW|STORE)\("(\w+)"')
    cases = [re.sub(rb"1000000(.*\r\n)v+$", rb"1\g<1>1", case) for case in kvd_cases.memcached(ONE)]
    assert {case.split()[0].decode() for case in cases} == set(table)
    key = b"k" * 250

    def send(kind, store, sent):
        with kind(socket.create_connection((HOST, rig.port))) as client:
            client.talk(store)
            with contextlib.suppress(ConnectionError):  # after quit
                client.talk(sent)

    for case in cases:
        store = b"set %b 0 0 1\r\n1\r\n" % key
        rig.loop(case[:20], functools.partial(send, Memcached, store, case + b"\r\n"))
    for op in memcached_binary.Op:
        verb = op.name.rstrip("Q")
        extras = {"SET": 8, "ADD": 8, "REPLACE": 8, "INCR": 20, "DECR": 20, "TOUCH": 4, "GAT": 4,
                  "GATK": 4, "VERBOSITY": 4}.get(verb, 0)
        has_key = verb not in ("QUIT", "FLUSH", "NOOP", "VERSION", "STAT", "VERBOSITY", "SASL_LIST")
        value = b"1" * (extras == 8 or verb.endswith("PEND"))
        sent = memcached_binary.packet(op, key * has_key, value, bytes(extras))
        store = memcached_binary.put(key, b"1")
        rig.loop(op.name, functools.partial(send, memcached_binary.Binary, store, sent))


# ---------------------------------------------------------------- DynamoDB


def use_table(name, call):
    """Calls each operation on a new table."""
    table, key = {"TableName": name}, dynamo.item(p="a")
    one, select = {**table, "Key": key}, {"Statement": f"SELECT * FROM {name} WHERE p = 'a'"}
    change = {"Statement": f"UPDATE {name} SET n = 1 WHERE p = 'a'"}
    made = call("CreateTable", {
        **table, **with_stream(), "BillingMode": "PAY_PER_REQUEST", "KeySchema": dynamo.schema("p"),
        "AttributeDefinitions": dynamo.definitions(p="S")})
    resource = {"ResourceArn": made["TableDescription"]["TableArn"]}
    stream = {"StreamArn": made["TableDescription"]["LatestStreamArn"]}
    for operation, request in {
        "DescribeTable": table,
        "ListTables": {},
        "PutItem": {**table, "Item": key},
        "GetItem": {**one, "ConsistentRead": True},
        "UpdateItem": {**one, "UpdateExpression": "ADD n :n",
                       "ExpressionAttributeValues": dynamo.values(n=1)},
        "Query": {**table, "KeyConditionExpression": "p = :p",
                  "ExpressionAttributeValues": dynamo.values(p="a")},
        "Scan": table,
        "BatchGetItem": {"RequestItems": {name: {"Keys": [key]}}},
        "BatchWriteItem": {"RequestItems": {name: [{"PutRequest": {"Item": key}}]}},
        "TransactGetItems": {"TransactItems": [{"Get": one}]},
        "TransactWriteItems": {"TransactItems": [{"Put": {**table, "Item": key}}],
                               "ClientRequestToken": name},
        "ExecuteStatement": select,
        "BatchExecuteStatement": {"Statements": [change]},
        "ExecuteTransaction": {"TransactStatements": [change]},
        "DeleteItem": one,
        "UpdateTimeToLive": {
            **table, "TimeToLiveSpecification": {"AttributeName": "ends", "Enabled": True}},
        "DescribeTimeToLive": table,
        "TagResource": {**resource, "Tags": [{"Key": "k", "Value": "v"}]},
        "ListTagsOfResource": resource,
        "UntagResource": {**resource, "TagKeys": ["k"]},
        "UpdateContinuousBackups": {
            **table, "PointInTimeRecoverySpecification": {"PointInTimeRecoveryEnabled": False}},
        "DescribeContinuousBackups": table,
        "DescribeLimits": {},
        "ListStreams": table,
    }.items():
        call(operation, request)
    shard = call("DescribeStream", stream)["StreamDescription"]["Shards"][0]["ShardId"]
    start = {**stream, "ShardId": shard, "ShardIteratorType": "TRIM_HORIZON"}
    assert call("GetRecords", call("GetShardIterator", start))["Records"]
    call("UpdateTable", {**table, **new_index("by-g", g="S")})
    call("DeleteTable", table)


def test_operations_of_dynamodb(rig):
    table = rows("server/api/dynamodb/operations/task.h", r"^ +X\((\w+), \w+\)")
    answers = {}

    def call(operation, request):
        caller = Streams(db) if operation in table[table.index("ListStreams"):] else db
        changes_table = re.fullmatch("(Create|Update|Delete)(Table|TimeToLive)", operation)
        rig.loop(operation, lambda: answers.update({operation: caller.call(operation, **request)}),
                 rounds=1 if changes_table else ROUNDS)
        return answers[operation]

    with contextlib.closing(dynamo.Dynamo(rig.port, FOREVER_S)) as db:
        for number in range(ROUNDS):
            use_table(f"table{number}", call)
    assert set(answers) == set(table)
