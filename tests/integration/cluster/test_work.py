"""No command holds the core or a network thread for long.

Each row of each table of commands is sent with its largest and slowest arguments (work/), and a
row without a case fails. The node runs its network code on the core's loop, so one figure covers
both: the most CPU time between two polls. KV_LONG takes the full sizes."""

import contextlib
import functools
import hashlib
import json
import os
import random
import re
import socket
import struct
import subprocess
import threading
from collections.abc import Callable, Iterable, Iterator

import ended
import etcdapi
import gatewayapi
import grpc
import pytest
import redis_cases
from google.protobuf import json_format
from kvcluster import (HOST, LONG, PATIENCE_S, REQUEST, ROOT, WITH_REDIS, Client, Cluster, Node, kv,
                       wait_until)
from resp import Resp, encode
from work import kvd_cases

pytestmark = pytest.mark.skipif(ended.SANITIZE == "thread", reason="its node has no network thread")

TURN_S_MAX = 0.05 * (20 if ended.SANITIZE else 1)
# Of a collection. The full one fits work-limit.
ELEMENTS = 99000 if LONG else 4000
# Of a request's lists: the most that the machine takes, and the most that a request can have.
LENGTHS = (99000, 1000000) if LONG else (10000,)
# A message of protobuf with more entries is refused before it is decoded.
MESSAGE_LENGTHS = [min(length, 400000) for length in LENGTHS]
# Of a command in one transaction.
REPEATS = 1000 if LONG else 5
# Of a request or a reply. The time of one copy of the full size depends on the host.
MESSAGE_MIB = 16 if LONG else 4
REQUEST_BYTES = (MESSAGE_MIB << 20) - 1000
# BITOP reads this string once for each word of a list, which takes a sanitizer minutes.
PAGED_BITS = 600_000 if ended.SANITIZE else 12_000_000
RUNS_MAX = 5
WORDS_MAX = 1 << 20
OPTIONS = ("--net-threads=0", WITH_REDIS, "--max-data-bytes=1GiB")

SHA = hashlib.sha1(kvd_cases.READER).hexdigest().encode()
FUNCTION = (
    b"#!lua name=one\nredis.register_function{function_name='f', flags={'no-writes'}, "
    b"callback=function(KEYS) %b end}" % kvd_cases.READER
)
WORDS = {
    "BIG": kvd_cases.BIG,
    "KEY": kvd_cases.KEY,
    "SLOW": kvd_cases.SLOW,
    "SET": kvd_cases.SET,
    "SETS": b"[a-z]" * 200 + b"#",
    "SCRIPT": kvd_cases.READER,
    "MATCHER": b"return redis.call('sscan', KEYS[1], 0, 'match', ARGV[1])",
    "LONG_SCRIPT": kvd_cases.LONG_SCRIPT,
    "LIBRARY": kvd_cases.LIBRARY,
    "SHA": SHA,
}
# A case that gets one of these does not reach the work of its command.
MISTAKES = re.compile(rb"^-(WRONGTYPE|NOSCRIPT|NOGROUP|ERR (syntax|unknown|wrong number))", re.M)


def exchange(port: int, sent: bytes) -> bytes:
    """Returns the first answers of a connection, which its last command ends."""
    with socket.create_connection((HOST, port), timeout=4 * PATIENCE_S) as connection:

        def send() -> None:
            with contextlib.suppress(ConnectionError):
                connection.sendall(sent)

        sender = threading.Thread(target=send)
        sender.start()
        answers = b""
        with contextlib.suppress(ConnectionError):
            while piece := connection.recv(1 << 20):
                answers += piece[: (1 << 16) - len(answers)]
        sender.join()
        return answers


def bulk(word: bytes) -> bytes:
    return b"$%d\r\n%b\r\n" % (len(word), word)


@functools.lru_cache(maxsize=8)
def repeat(words: tuple[bytes, ...], times: int) -> bytes:
    if not any(b"#" in word for word in words):
        return b"".join(map(bulk, words)) * times
    numbers = (b"%d" % i for i in range(times))
    return b"".join(bulk(word.replace(b"#", number)) for number in numbers for word in words)


def command(line: str, length: int, words: dict[str, bytes] = WORDS) -> bytes:
    """Returns the bytes for a line in the notation of redis_cases."""

    def word(text: str) -> bytes:
        return words.get(text) or text.lstrip("@").encode()

    texts = line.lstrip("!").split()
    lists = {t: tuple(map(word, t[1:-1].split(","))) for t in texts if t[0] == "<"}
    each = [one for text in texts for one in lists.get(text, ())]
    size = sum(len(bulk(one.replace(b"#", b"123456"))) for one in each)
    times = min(length, REQUEST_BYTES // size, (WORDS_MAX - 10) // len(each)) if each else 0
    pieces = [
        repeat(lists[t], times) if t in lists else bulk(b"%d" % times if t == "COUNT" else word(t))
        for t in texts
    ]
    count = sum(times * len(lists[t]) if t in lists else 1 for t in texts)
    return b"*%d\r\n" % count + b"".join(pieces)


def longest_turn_s(node: Node) -> float:
    """Since the last call."""
    page = node.http("/metrics")[1]
    return float(page.split("\nkvd_core_turn_cpu_max_seconds ")[1].split()[0])


class Rig:
    """A node with large keys of each type. Database 1 has them once more, to mend database 0."""

    FILL = {
        "string": "set string BIG",
        "zeros": f"setbit zeros {PAGED_BITS} 0",
        "pages": "bitop not pages zeros",
        "text": "set text " + "ab" * 1500,
        "json": "json.set json $ [" + '{"n":1,"s":"","a":[true]},' * (ELEMENTS // 5) + "0]",
        "hll": "pfadd hll <#>",
        "hash": "hset hash <m#,#>",
        "list": "rpush list <m#>",
        "set": "sadd set <m#>",
        "zset": "zadd zset <0.1#1234567890123e-300,m#>",
        "geo": "geoadd geo <1.#,2.#,m#>",
    }

    def __init__(self, node: Node) -> None:
        self.node = node
        self.port = node.ports["redis"]
        self.redis = Resp((HOST, self.port), PATIENCE_S)
        self.turns: dict[str, float] = {}
        self.fill()
        if not LONG:
            self.configure("reply-limit", MESSAGE_MIB << 20)
        self.longest_turn_s()

    def do(self, *commands: bytes) -> None:
        self.redis.send(b"".join(commands))
        for _ in commands:
            answer = self.redis.read()
            assert answer[:1] not in (b"-", b""), answer

    def configure(self, name: str, value: int) -> None:
        with contextlib.closing(self.node.client()) as client:
            assert client.call(config_set=kv.ConfigSet(name=name, value=value)).code == kv.OK

    def fill(self) -> None:
        self.do(encode("select", 1), encode("del", *self.FILL, "stream", "wide"))
        for key, line in self.FILL.items():
            self.do(command(line, 4000 if key == "hll" else ELEMENTS))
        self.do(encode("sadd", "wide", *(b"k" * 60000 + b"%d" % i for i in range(16))))
        for first in range(1, ELEMENTS // 4, 500):
            self.do(*(encode("xadd", "stream", f"1-{first + i}", "f", "v") for i in range(500)))
        self.do(encode("xgroup", "create", "stream", "g", 0))
        self.do(encode("xreadgroup", "group", "g", "c", "streams", "stream", ">"))
        self.mend([*self.FILL, "stream", "wide"])
        self.fill_keys()

    def fill_keys(self) -> None:
        self.do(encode("select", 0), command("mset <k#,#>", ELEMENTS - 1000))
        self.do(encode("mset", *(w for i in range(200) for w in (b"k" * 3000 + b"%d" % i, i))))
        self.load_scripts()

    def load_scripts(self) -> None:
        self.do(encode("script", "load", kvd_cases.READER))
        self.do(encode("function", "load", "replace", FUNCTION))

    def mend(self, keys: Iterable[str]) -> bool:
        copies = (encode("copy", key, key, "db", 0, "replace") for key in keys)
        self.do(encode("select", 1), *copies, encode("select", 0), encode("del", "new"))
        return True

    def longest_turn_s(self) -> float:
        return longest_turn_s(self.node)

    def measure(self, name: str, send: Callable[[], object], mend: Callable[[], bool]) -> None:
        """mend: restores the keys, and tells whether there were any.

        A host that pauses this machine adds to its CPU time, but never takes from it. So the
        least of several runs counts."""
        turns: list[float] = []
        while len(turns) < RUNS_MAX and min(turns, default=1e9) > TURN_S_MAX:
            send()
            turns.append(self.longest_turn_s())
            if mend():
                self.longest_turn_s()
        self.turns[name] = max(min(turns), self.turns.get(name, 0))

    def judge(self) -> None:
        turns = sorted(self.turns.items(), key=lambda item: -item[1])
        lines = [f"{seconds * 1000:.1f} ms: {name}" for name, seconds in turns]
        print("the longest turns", *lines[:5], sep="\n")
        too_long = [line for line, (_, seconds) in zip(lines, turns) if seconds > TURN_S_MAX]
        assert not too_long, "\n".join(too_long)


@pytest.fixture(name="rig")
def rig_fixture(tmp_path: os.PathLike[str]) -> Iterator[Rig]:
    with Cluster(tmp_path, nodes=1, options=OPTIONS) as cluster:
        rig = Rig(cluster.leader())
        with rig.redis:
            yield rig


def rows(path: str, pattern: str) -> list[str]:
    found = re.findall(pattern, (ROOT / path).read_text(), re.M)
    assert len(found) > 20
    return found


# ---------------------------------------------------------------- Redis


def row_of(line: str, table: list[str]) -> str:
    words = line.lstrip("!").split()
    return "|".join(words[:2]) if "|".join(words[:2]) in table else words[0]


def send_redis(rig: Rig, line: str, sent: bytes) -> None:
    answers = exchange(rig.port, sent + encode("quit"))
    assert line[0] == "!" or not MISTAKES.search(answers), (line, answers[:200])


def mend_redis(rig: Rig, line: str, writes: bool) -> bool:
    if line.startswith("flush"):
        rig.fill()
    elif line.startswith("swapdb") and rig.redis.call("exists", "k0") == b":0\r\n":
        # At the full sizes, the cases of MSET leave more keys than SWAPDB may copy.
        rig.do(encode("swapdb", 0, 1))
    elif line.startswith(("del <", "unlink <")):
        rig.fill_keys()
    elif line.startswith(("script flush", "function flush")):
        rig.load_scripts()
    return writes and rig.mend(re.findall(r"@(\w+)", line))


def test_commands_of_redis(rig: Rig) -> None:
    table = rows("proto/redis/table.h", r'^ +X\("([^"]+)"')
    assert {row_of(line, table) for line in redis_cases.CASES} == set(table)
    words = {
        **WORDS,
        "PAYLOAD": rig.redis.call("dump", "zset").split(b"\r\n", 1)[1][:-2],
        "LIBRARIES": rig.redis.call("function", "dump").split(b"\r\n", 1)[1][:-2],
    }
    for line in redis_cases.CASES:
        writes = b"+write" in rig.redis.call("command", "info", row_of(line, table))
        mend = functools.partial(mend_redis, rig, line, writes)
        for length in LENGTHS if "<" in line else LENGTHS[:1]:
            sent = command(line, length, words)
            rig.measure(f"{line} ({length})", lambda: send_redis(rig, line, sent), mend)
        if line[0] == "!":
            continue
        # A write makes the core run all of the transaction.
        one = command(line, 10, words)
        times = min(REPEATS, REQUEST_BYTES // len(one))
        many = encode("multi") + one * times + encode("incr", "n") + encode("exec")
        rig.measure(f"{line} in MULTI", lambda: send_redis(rig, "!" + line, many), mend)
    rig.judge()


def test_the_largest_restore_that_is_taken(rig: Rig) -> None:
    """A payload grows when it becomes a request. The largest of the case above is refused."""
    payload = rig.redis.call("dump", "zset").split(b"\r\n", 1)[1][:-2]
    keys = [f"new{i}" for i in range(7)]

    def send() -> None:
        restores = (encode("restore", key, 0, payload, "replace") for key in keys)
        rig.do(encode("multi"), *restores, encode("exec"))

    rig.configure("work-limit", 1000000)
    rig.measure("RESTORE in MULTI", send, lambda: False)
    assert rig.redis.call("zcard", keys[0]) == b":%d\r\n" % ELEMENTS
    rig.judge()


def test_pipelines_and_transactions_of_slow_commands(rig: Rig) -> None:
    """Each of these would take several times the limit without a pause."""
    scripts = (encode("eval", b"local a = %d " % i + b"a = a + 1 " * 400, 0) for i in range(500))
    cases = {
        "COMMAND DOCS": encode("command", "docs") * (500 if LONG else 200),
        "COMMAND": encode("command") * 200,
        "SSCAN": command("sscan wide 0 match SLOW", 0) * 12,
        "EXISTS": command("exists <k#>", 1000) * 500,
        "ZRANGE": encode("zrange", "zset", 0, -1) * (1000 if LONG else 100),
        "LCS": encode("lcs", "text", "text") * 5,
        "PUBLISH": encode("publish", "k" * 20, "m") * 100,
        "scripts": b"".join(scripts),
    }
    with Resp((HOST, rig.port)) as subscriber:
        subscriber.send(command("psubscribe <*kkkkkkkk#>", 1000))
        for _ in range(1000):
            subscriber.read()
        for name, sent in cases.items():
            for how, whole in (
                ("a pipeline", sent + encode("quit")),
                ("MULTI", encode("multi") + sent + encode("exec") + encode("quit")),
                ("a write", encode("multi") + sent + b"incr n\r\nexec\r\nquit\r\n"),
            ):
                rig.measure(f"{name} in {how}", lambda: exchange(rig.port, whole), lambda: False)
    rig.judge()


@pytest.mark.parametrize("size", [1, 10000])
def test_a_transaction_that_pauses_has_its_answers_in_order(rig: Rig, size: int) -> None:
    few = [("command", "docs"), ("zrange", "zset", 0, 999, "withscores"), ("echo", "e" * size)]
    expected = b"".join(rig.redis.call(*words) for words in few) * 30
    tracking = ("client", "tracking", "on")
    sent = [("multi",), *few * 30, tracking, ("incr", "n"), ("exec",), ("incr", "n"), ("ping",)]
    rig.redis.send(b"".join(encode(*words) for words in sent))
    answers = [rig.redis.read() for _ in sent]
    assert answers[-3:] == [b"*92\r\n" + expected + b"+OK\r\n:1\r\n", b":2\r\n", b"+PONG\r\n"]


def test_large_commands_and_responses_that_pause_are_whole(rig: Rig) -> None:
    rig.do(command("rpush new <#>", 50000))
    rig.redis.send(encode("llen", "new") + command("pubsub numsub <c#>", 50000) + encode("ping"))
    counts = b"".join(bulk(b"c%d" % i) + b":0\r\n" for i in range(50000))
    answers = [rig.redis.read() for _ in range(3)]
    assert answers == [b":50000\r\n", b"*100000\r\n" + counts, b"+PONG\r\n"]
    with Resp((HOST, rig.port)) as leaving:
        leaving.send(encode("keys", "*") * 20 + command("zadd new <0.#,m#>", 300000))
    rig.redis.send(command("subscribe <c#>", 16000))
    assert [rig.redis.read() for _ in range(16000)][-1].endswith(b"c15999\r\n:16000\r\n")
    some = {"key": gatewayapi.b64("k"), "range_end": gatewayapi.b64("l")}
    with gatewayapi.Gateway(rig.node.ports["client"]) as gateway:
        for _ in range(2):
            assert len(gateway.call("kv/range", some)["kvs"]) == ELEMENTS - 1000 + 200


def test_long_reads_take_turns_and_end_with_their_client(rig: Rig) -> None:
    def waiting() -> float:
        return rig.node.metrics()["kvd_requests_waiting"]

    def answered() -> float:
        return rig.node.metrics()['kvd_replies_total{code="OK"}']

    # Few enough that a read waits for two others well within its deadline, on a busy host too.
    names = (b"k" * 4000 + b"%d" % i for i in range(3900, 4000))
    rig.do(encode("mset", *(word for name in names for word in (name, 1))))
    keys = command("keys SLOW", 0)
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Resp((HOST, rig.port))) for _ in range(3)]
        # Those that are given up for the first one begin again.
        for client in clients:
            client.send(encode("keys", kvd_cases.SLOW[:-1] + b"3999"))
        for client in clients:
            assert client.read() == encode(b"k" * 4000 + b"3999")
            client.send(keys * 100)
        wait_until(waiting, "the slow reads begin")
        assert rig.redis.call("lrange", "list", 0, 1999).startswith(b"*2000\r\n")
    before = answered()
    wait_until(lambda: not waiting(), "the slow reads end")
    # A closed connection looks half-closed until an answer to it fails. So a few of the 300 run.
    assert answered() - before < 10
    assert rig.redis.call("keys", kvd_cases.SLOW) == b"*0\r\n"


# ---------------------------------------------------------------- the other protocols


def mend_after(rig: Rig, name: str, fields: dict[str, object]) -> bool:
    if name in ("delete", "DeleteRange"):
        rig.fill_keys()
    elif name == "database_swap":
        rig.do(encode("swapdb", 0, 1))
    changed = b"list" if name == "list_pop" else fields.get("key")
    return rig.mend(key for key in (*Rig.FILL, "stream") if key.encode() == changed)


def test_commands_of_kvd(rig: Rig) -> None:
    def send(request: bytes) -> None:
        with contextlib.closing(rig.node.client()) as client:
            client.socket.sendall(struct.pack("<IBBH", len(request), REQUEST, 0, 0) + request)
            client.receive()

    table = rows("proto/commands.h", r"^ +X\((\w+),")
    for length in MESSAGE_LENGTHS:
        cases = kvd_cases.kvd(length)
        assert {name for name, _ in cases} == set(table)
        for name, fields in cases:
            request = kv.Request(id=1, deadline_ms=60000, **{name: fields}).SerializeToString()
            assert len(request) < 16 << 20, name
            rig.measure(
                f"{name} {list(fields)} ({length})",
                functools.partial(send, request),
                functools.partial(mend_after, rig, name, fields),
            )
    rig.judge()


def send_grpc(client: etcdapi.Etcd, method: str, request: object) -> None:
    with contextlib.suppress(grpc.RpcError):
        if method in ("Watch", "LeaseKeepAlive"):
            with client.stream(method) as stream:
                stream.requests.put(request)
                stream.receive()
        elif method in ("Observe", "HealthWatch"):
            next(client.call(method, request))
        elif method in etcdapi.GIVE_STREAMS:
            list(client.call(method, request))
        else:
            client.call(method, request)


def test_methods_of_etcd(rig: Rig) -> None:
    port = rig.node.ports["client"]
    paths = {"Range": "range", "Put": "put", "DeleteRange": "deleterange", "Txn": "txn"}
    with gatewayapi.Gateway(port) as gateway:
        table = re.findall(r'method="(\w+)",grpc_service="([\w.]+)"', gateway.get("/metrics").body)
    with etcdapi.Etcd(port) as client:
        for length in MESSAGE_LENGTHS:
            cases = kvd_cases.etcd(length)
            assert {etcdapi.PATHS[name] for name, _ in cases} == {f"/{s}/{m}" for m, s in table}
            for number, (name, fields) in enumerate(cases):
                request = etcdapi.types_of(name)[0](**fields)
                mend = functools.partial(mend_after, rig, name, fields)
                title = f"{name}, case {number} ({length})"
                rig.measure(title, functools.partial(send_grpc, client, name, request), mend)
                if name in paths:
                    body = json_format.MessageToDict(request, preserving_proto_field_name=True)
                    sent = gatewayapi.request(f"/v3/kv/{paths[name]}", body, connection="close")
                    rig.measure(f"{title} as JSON", functools.partial(exchange, port, sent), mend)
    rig.judge()


def test_the_largest_range_of_etcd(rig: Rig) -> None:
    values = [b"%c" % (65 + i * 7 % 60) * (1 << 20) for i in range(60)]
    for i, value in enumerate(values):
        rig.do(encode("set", f"large{i:02}", value))
    rig.longest_turn_s()
    port, ends = rig.node.ports["client"], {"key": b"large", "range_end": b"largf"}

    def by_grpc(expected: list[bytes], **options: object) -> None:
        with etcdapi.Etcd(port) as client:
            assert [each.value for each in client.Range(**ends, **options).kvs] == expected

    def as_json(version: str, limit: int) -> None:
        body = json.dumps({"limit": limit, **{k: gatewayapi.b64(v) for k, v in ends.items()}})
        url = f"http://{HOST}:{port}/v3/kv/range"
        curl = ["curl", "-qsS", "--noproxy", "*", version, "--data", body, url]
        found = json.loads(subprocess.check_output(curl, timeout=4 * PATIENCE_S))["kvs"]
        assert [each["value"] for each in found] == list(map(gatewayapi.b64, values[:limit]))

    for name, send in {
        "by gRPC": lambda: by_grpc(values),
        "sorted": lambda: by_grpc(sorted(values), sort_target="VALUE", limit=100),
        "as JSON": lambda: as_json("--http1.1", 60),
        "as JSON over HTTP/2": lambda: as_json("--http2-prior-knowledge", 60),
        "one page as JSON": lambda: as_json("--http1.1", MESSAGE_MIB - 1),
    }.items():
        rig.measure(name, send, lambda: False)
    rig.judge()


def test_the_longest_sort_of_etcd(rig: Rig) -> None:
    """With a target and a limit but no order, etcd sorts one key more than the limit."""
    count = 1000000 if LONG else 30000
    draw = random.Random(1)
    pairs = [(b"s%07d" % i, b"%d" % draw.randrange(count)) for i in range(count)]
    for first in range(0, count, 10000):
        rig.do(encode("mset", *(word for pair in pairs[first:first + 10000] for word in pair)))
    rig.longest_turn_s()
    expected = sorted(pairs[:-1], key=lambda pair: pair[::-1])[:-1]

    def send() -> None:
        with etcdapi.Etcd(rig.node.ports["client"]) as client:
            found = client.Range(key=b"s0", range_end=b"s1", sort_target="VALUE", limit=count - 2)
        assert (found.count, found.more) == (count, True)
        assert [(each.key, each.value) for each in found.kvs] == expected

    rig.measure("sorted", send, lambda: False)
    rig.judge()


Pairs = list[tuple[bytes, bytes]]


def ask(node: Node, **fields: object) -> kv.Reply:
    with contextlib.closing(node.client()) as client:
        reply = client.call(deadline_ms=60000, **fields)
    assert reply.code == kv.OK, reply.message
    return reply


def send_mset(node: Node, pairs: Pairs) -> None:
    sent = encode("mset", *(word for pair in pairs for word in pair)) * 4 + encode("quit")
    assert exchange(node.ports["redis"], sent) == b"+OK\r\n" * 5


def as_lz4(body: bytes) -> bytes:
    """One run of literals."""
    more = len(body) - 15
    length = b"\xf0" + b"\xff" * (more // 255) + bytes([more % 255])
    return struct.pack("<I", len(body)) + length + body


def send_put_many(node: Node, pairs: Pairs, lz4: bool = False) -> None:
    """A small request follows each large one at once."""
    many = {"pairs": [{"key": key, "value": value} for key, value in pairs]}
    sent = b""
    for number in (1, 3):
        body = kv.Request(id=number, deadline_ms=60000, put_many=many).SerializeToString()
        small = kv.Request(id=number + 1, put={"key": b"small"}).SerializeToString()
        body = as_lz4(body) if lz4 else body
        sent += struct.pack("<IBBH", len(body), REQUEST, lz4, 0) + body
        sent += struct.pack("<IBBH", len(small), REQUEST, 0, 0) + small
    with contextlib.closing(Client(node.ports["client"], lz4=lz4)) as client:
        client.socket.sendall(sent)
        # A reply this small is not compressed.
        assert [client.receive().code for _ in range(4)] == [kv.OK] * 4


def send_elements(node: Node, pairs: Pairs) -> None:
    """The most that the leader has to decode again."""
    with contextlib.closing(node.client()) as client:
        client.call(list_push={"key": b"new", "elements": [b""] * (6 * LENGTHS[0])})
        client.call(put_many={"pairs": [{"key": b"n%d" % i} for i in range(2 * LENGTHS[0])]})
    for line in ("rpush new <#>", "zadd z <0.#,m#>", "mset <n#,#>"):
        exchange(node.ports["redis"], command(line, LENGTHS[-1]) + encode("quit"))
    send_put_many(node, pairs)


LARGEST_WRITES = {
    "compressible": send_mset,
    "random": send_mset,
    "put_many": send_put_many,
    "lz4": functools.partial(send_put_many, lz4=True),
    "elements": send_elements,
}


@pytest.mark.parametrize("kind", LARGEST_WRITES)
def test_the_largest_entries_on_three_nodes(tmp_path: os.PathLike[str], kind: str) -> None:
    pairs: Pairs = []

    def check_values() -> None:
        for node in cluster.nodes.values():
            assert all(ask(node, get={"key": key}).get.kv.value == value for key, value in pairs)

    def run(entrance: Node) -> list[float]:
        size = 8 if kind == "compressible" else 1000000
        pairs[:] = [
            (b"%d" % i, os.urandom(size) * (1000000 // size)) for i in range(16 if LONG else 5)
        ]
        for node in cluster.nodes.values():
            longest_turn_s(node)
        LARGEST_WRITES[kind](entrance, pairs)
        check_values()
        return [longest_turn_s(node) for node in cluster.nodes.values()]

    with Cluster(tmp_path, options=OPTIONS) as cluster:
        ask(cluster.leader(), config_set={"name": "work-limit", "value": 1000000})
        for entrance in (cluster.leader(), cluster.followers()[0]):
            turns: list[list[float]] = []
            # The least counts, as in Rig.measure().
            while len(turns) < RUNS_MAX and min(map(max, turns), default=1e9) > TURN_S_MAX:
                turns.append(run(entrance))
            print("the longest turns of the nodes", turns)
            assert min(map(max, turns)) <= TURN_S_MAX
        for node in cluster.nodes.values():
            node.kill()
        for node in cluster.nodes.values():
            node.start()
        cluster.wait_serving()
        check_values()


@pytest.mark.skipif(bool(ended.SANITIZE), reason="a sanitizer takes minutes and gigabytes")
def test_the_longest_requests_of_redis(tmp_path: os.PathLike[str]) -> None:
    n = 990_000 if LONG else 250_000
    reads = encode("multi") + b"".join(encode("get", i) for i in range(n)) + encode("exec")
    tracks = encode("hello", 3) + encode("client", "tracking", "on")
    cases = {
        "SETs": encode("multi") + b"".join(encode("set", i, 1) for i in range(n)) + encode("exec"),
        "GETs": reads,
        "tracked GETs": tracks + reads,
        "a tracked MGET": tracks + encode("mget", *range(n)),
        # It exceeds the bytes with which a user may wait.
        "a long SET": encode("set", "long", bytes((512 if LONG else 128) << 20)),
    }

    def send(sent: bytes) -> None:
        assert b"\n-" not in exchange(rig.port, encode("auth", "u", "p") + sent + encode("quit"))

    def errors() -> bytes:
        return rig.redis.call("info", "errorstats")

    options = ("--net-threads=0", WITH_REDIS, "--memory-limit=6GiB")
    with Cluster(tmp_path, nodes=1, options=options) as cluster:
        rig = Rig(cluster.leader())
        with rig.redis:
            # Rights and rates each take a walk through the request.
            assert cluster.kvctl("auth", "trial").returncode == 0
            rig.do(encode("acl", "setuser", "u", "on", ">p", "~*", "+@all"))
            assert cluster.kvctl("quota", "set", "1", "--requests-per-s=10000000").returncode == 0
            before = errors()
            rig.longest_turn_s()
            for name, sent in cases.items():
                rig.measure(name, functools.partial(send, sent), lambda: False)
            assert errors() == before
            rig.judge()


@pytest.mark.parametrize("listen", [("subscribe", "news"), ("monitor",)], ids=lambda w: w[0])
def test_copies_for_many_listeners(rig: Rig, listen: tuple[str, ...]) -> None:
    message = b"m" * (1 << 20)

    def send() -> None:
        with contextlib.ExitStack() as stack:
            listeners = [stack.enter_context(Resp((HOST, rig.port))) for _ in range(250)]
            for listener in listeners:
                listener.call(*listen)
            if listen[0] == "monitor":
                rig.do(*[encode("exists", b"k" * 4000)] * 500)
            else:
                rig.do(*[encode("publish", "news", message)] * 2)
                assert all(listeners[-1].read().endswith(message + b"\r\n") for _ in range(2))
            rig.do(encode("ping"))

    rig.measure(listen[0], send, lambda: False)
    rig.judge()


def test_commands_of_memcached(rig: Rig) -> None:
    table = rows("server/api/memcached/commands/read.c", r'^ +\{(?:ROW|STORE)\("(\w+)"')
    rig.do(command("mset <memcached/#,#>", ELEMENTS))
    for sent in (cases := kvd_cases.memcached(LENGTHS[-1])):
        # The first command tells the port the protocol.
        whole = b"version\r\n" + sent + b"\r\nquit\r\n"
        send = functools.partial(exchange, rig.node.ports["client"], whole)
        rig.measure(f"{sent[:20]!r} ({len(sent)})", send, lambda: False)
    assert {sent.split(maxsplit=1)[0].decode() for sent in cases} == set(table)
    rig.judge()
