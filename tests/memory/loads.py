"""Clients that try a node's memory. Each function is one round on one node of the cluster. A
refusal or a closed connection ends a round, and is no failure."""

import base64
import contextlib
import http.client
import json
import socket

import kvcluster
from etcdapi import Etcd, prefix_end
from kvcluster import MIB, frame, kv
from memcached import Memcached, store
from resp import Resp, encode

VALUE_BYTES_MAX = 1536 * 1024
TIMEOUT_S = 10
LARGE_KEYS = 12

SCRIPTS = [
    "local s=string.rep('x',1e6) for i=1,500 do redis.call('publish','news',s) end",
    "local s,t=string.rep('x',1e6),{} for i=1,500 do t[i]=s..i end return #t",
    "local t={} for i=1,500 do t[i]=redis.call('get','large:'..i%12) end return t",
    "local s=string.rep('y',1e6) for i=1,300 do redis.call('set','scratch',s) end "
    "redis.call('del','scratch')",
    "return redis.call('incr','counter')",
]


class Native(kvcluster.Client):
    def receive(self, expected=None):
        message = super().receive()
        if isinstance(message, kv.Goodbye):
            raise ConnectionError(message.message)
        return message


class Round:
    """What a round knows: its node, its source of randomness, and the size of the run."""

    def __init__(self, rng, limit_bytes, pause):
        self.address = self.redis_address = None
        self.rng = rng
        self.limit_bytes = limit_bytes
        self.pause = pause  # waits so many seconds, or until the run ends
        self.state = {}  # stays from round to round

    def size(self, most=VALUE_BYTES_MAX):
        """From 10 bytes on, each order of magnitude as often."""
        return most if self.rng.random() < 0.03 else int(10 * (most / 10) ** self.rng.random())

    def value(self, size):
        return self.rng.randbytes(size)

    def redis(self):
        return Resp(self.redis_address, TIMEOUT_S)

    def native(self):
        return contextlib.closing(Native(self.address[1], TIMEOUT_S))


def pipeline(client, commands):
    client.send(b"".join(encode(*words) for words in commands))
    for _ in commands:
        if not client.read():
            return


def cache(it):
    """Writes values of one size until they have replaced much of the cache, then of another."""
    if it.state.get("left", 0) <= 0:
        it.state.update(size=it.size(), left=it.limit_bytes // 2)
    size = it.state["size"]
    n = max(1, min(2000, 2 * MIB // size))
    with Memcached(socket.create_connection(it.address, TIMEOUT_S)) as client:
        client.socket.settimeout(TIMEOUT_S)
        for _ in range(8):
            data = it.value(n * size)
            keys = [b"%x" % it.rng.getrandbits(40) for _ in range(n)]
            client.talk(b"".join(store(key, data[i * size:(i + 1) * size])
                                 for i, key in enumerate(keys)))
            client.talk(b"get " + b" ".join(keys[:100]) + b"\r\n")
            it.state["left"] -= max(n * size, it.limit_bytes // 256)


def collections(it):
    """Fills types whose memory is far above what the data limit counts, and reads them whole."""
    rng = it.rng
    key = rng.randrange(max(1, it.limit_bytes // (128 * MIB)))
    names = [b"%x" % rng.getrandbits(40) for _ in range(1000)]
    with it.redis() as client:
        pipeline(client, [
            ("ZADD", f"zset:{key}", *(word for name in names for word in (rng.random(), name))),
            ("SADD", f"set:{key}", *names),
            ("HSET", f"hash:{key}", *(word for name in names for word in (name, name))),
            ("RPUSH", f"list:{key}", *(it.value(it.size(1000)) for _ in range(200))),
            ("XADD", f"stream:{key}", "MAXLEN", "~", 1000, "*", "f", it.value(it.size(10000))),
            *(("SET", b"ttl:" + name, it.value(it.size(300)), "EX", 60) for name in names),
        ])
        # So seldom that these keys fill the store now and then.
        if rng.random() < 0.007:
            client.call("DEL", *(f"{kind}:{key}" for kind in ("zset", "set", "hash", "list")))
    it.pause(0.1)


def large_answers(it):
    key = it.rng.randrange(max(1, it.limit_bytes // (128 * MIB)))
    with it.redis() as client:
        client.call(*it.rng.choice([
            ("KEYS", "*"),
            ("SMEMBERS", f"set:{key}"),
            ("HGETALL", f"hash:{key}"),
            ("LRANGE", f"list:{key}", 0, -1),
            ("ZRANGE", f"zset:{key}", 0, -1, "WITHSCORES"),
            ("MGET", *(f"large:{i % LARGE_KEYS}" for i in range(it.rng.choice([10, 100, 1000])))),
            ("SRANDMEMBER", f"set:{key}", -3000000),
        ]))
    it.pause(0.5)


def large_values(it):
    """Own protocol: a pipeline of large writes, a transaction, and a range."""
    with it.native() as client:
        puts = [kv.Put(key=b"large:%d" % it.rng.randrange(LARGE_KEYS),
                       value=it.value(it.rng.choice([VALUE_BYTES_MAX, it.size()])))
                for _ in range(it.rng.choice([1, 10, 40]))]
        for put in puts:
            client.send_request(put=put)
        for _ in puts:
            client.receive()
        client.call(txn=kv.Txn(then=[kv.Request(put=put) for put in puts[:10]]))
        client.call(range=kv.Range(range=kv.KeyRange(start=b"large:", special=kv.KeyRange.PREFIX)))
    it.pause(0.5)


def etcd(it):
    """gRPC with a watch that is not read, and the JSON gateway."""
    client = Etcd(it.address[1], timeout_s=TIMEOUT_S)
    with contextlib.closing(client.channel), client.stream("Watch") as watch:
        watch.send(create_request={"key": b"etcd/", "range_end": prefix_end(b"etcd/")})
        for _ in range(20):
            client.Put(key=b"etcd/%d" % it.rng.randrange(20), value=it.value(it.size(MIB)))
        prefix = it.rng.choice([b"etcd/", b"large:", b"memcached/"])
        for call in [client.begin("Range", key=prefix, range_end=prefix_end(prefix))
                     for _ in range(it.rng.choice([1, 4]))]:
            call.exception()
    with contextlib.closing(http.client.HTTPConnection(*it.address, timeout=TIMEOUT_S)) as gateway:
        ends = {"key": prefix, "range_end": prefix_end(prefix)}
        gateway.request("POST", "/v3/kv/range", json.dumps(
            {name: base64.b64encode(end).decode() for name, end in ends.items()}))
        gateway.getresponse().read()
    it.pause(0.5)


def scripts(it):
    with it.redis() as client:
        client.call("EVAL", it.rng.choice(SCRIPTS), 0)
        message = it.value(it.size(100000))
        pipeline(client, [("PUBLISH", "news", message)] * min(500, 4 * MIB // len(message)))
    it.pause(0.5)


def never_read(it):
    """Many connections that each ask for much, or send much, and read nothing."""
    hello = frame(kvcluster.HELLO, kv.Hello(protocol_version=1))
    everything = kv.Watch(range=kv.KeyRange(special=kv.KeyRange.ALL), credit=1 << 40)
    whole = kv.Range(range=everything.range, stream=True, credit=1 << 40)
    words = it.rng.choice([
        lambda: hello + frame(kvcluster.REQUEST, kv.Request(id=1, watch=everything)),
        lambda: hello + frame(kvcluster.REQUEST, kv.Request(id=1, range=whole)),
        lambda: encode("SUBSCRIBE", "news"),
        lambda: b"".join(encode("GET", f"large:{i % LARGE_KEYS}") for i in range(500)),
        lambda: encode("ECHO", b"x" * 10000) * 1000,
        lambda: encode("MULTI") + encode("SET", "queued", b"x" * MIB) * 12,
        lambda: encode("MSET", *[b"x" * MIB] * 14)[:-10],
        lambda: encode("MONITOR"),
    ])()
    with contextlib.ExitStack() as stack:
        for _ in range(it.rng.choice([5, 20, it.limit_bytes // (8 * MIB)])):
            connection = stack.enter_context(socket.socket())
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            connection.settimeout(0.2)
            with contextlib.suppress(OSError):
                connection.connect(it.address if words.startswith(hello) else it.redis_address)
                connection.sendall(words)
        it.pause(it.rng.uniform(1, 8))


def snapshots(it):
    with it.native() as client:
        client.call(snapshot_now=kv.SnapshotNow())
    it.pause(10)


ALL = [cache, collections, large_answers, large_values, etcd, scripts, never_read, snapshots]
