"""Many connections that each make a small node hold much. The node must live within its limit, and
serve a small client meanwhile."""

import contextlib
import json
import re
import resource
import selectors
import socket
import struct
import subprocess
import time

import pytest

import capped
import kvcluster
import writers
from ended import SANITIZE
from gatewayapi import b64
from kvcluster import HOST, LONG, MIB, frame, kv
from memcached_binary import put
from resp import encode

pytestmark = pytest.mark.skipif(bool(SANITIZE), reason="a sanitizer has its own memory")

QUIET_S = 0.5
LARGE = [b"large:%d" % i for i in range(10)]
ALL = kv.KeyRange(special=kv.KeyRange.ALL)


def native(**request):
    return (frame(kvcluster.HELLO, kv.Hello(protocol_version=1)) +
            frame(kvcluster.REQUEST, kv.Request(id=1, **request)))


def post(path, body):
    text = json.dumps(body).encode()
    head = b"POST /v3/%b HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n" % (path, len(text))
    return head + text


def multi(*commands):
    return encode("MULTI") + b"".join(commands) + encode("EXEC")


# Each is sent on 900 connections.
FLOODS = {
    "one value many times": lambda: encode("MGET", *LARGE * 12),
    "pipelined gets": lambda: encode("GET", LARGE[0]) * 1000,
    "local answers": lambda: multi(encode("COMMAND", "DOCS") * 300),
    "answers of writes": lambda: multi(*(encode("GETEX", key, "PERSIST") for key in LARGE)),
    "pops that wait": lambda: encode("BLPOP", *(b"%20d" % i for i in range(9000)), 0),
    "ranges": lambda: native(range=kv.Range(range=ALL)),
    "watches of the past": lambda: native(
        watch=kv.Watch(range=ALL, start_revision=1, credit=1 << 40)),
    "backups": lambda: native(backup=kv.Backup(credit=1 << 40)),
    "log": lambda: native(log_read=kv.LogRead()),
    "ranges as JSON": lambda: post(b"kv/range", {"key": b64("l"), "range_end": b64("m")}),
    "watches as JSON": lambda: post(b"watch", {"create_request": {
        "key": b64("l"), "range_end": b64("m"), "start_revision": 1}}),
    "transactions as JSON": lambda: post(b"kv/txn", {
        "success": [{"request_range": {"key": b64("large:0")}}] * 100}),
    "pipelined gets of memcached": lambda: b"get large\r\n" * 1000,
    "gets of memcached": lambda: b"get" + b" large" * 1000 + b"\r\n",
}
# These take much time, so each is sent on 100 connections, and only with KV_LONG.
SLOW_FLOODS = {
    "local answers of a large transaction": lambda: multi(encode("COMMAND", "DOCS") * 3000),
    "answers of scripts": lambda: encode("EVAL", "return string.rep('x', 1e7)", 0),
    "many words": lambda: encode("DEL", *[b""] * 500000),
    "many members": lambda: encode("SADD", "set", *range(90000)),
    "many scores": lambda: encode("ZADD", "zset", *[1] * 400000),
    "long channels": lambda: encode("SUBSCRIBE", *(b"%60000d" % i for i in range(100))),
    "many channels": lambda: encode("SUBSCRIBE", *range(16000)),
    "common subsequences": lambda: encode("LCS", "text", "text") * 2,
    "long scripts": lambda: encode("EVAL", b"return 1 --" + b"x" * 1000000, 0) * 4,
    "many operations": lambda: native(txn=kv.Txn(then=[kv.Request(get=kv.Get(key=b"a"))] * 300000)),
    "long gets of memcached": lambda: b"get" + b" a" * 6000000 + b"\r\n",
    "binary sets of memcached": lambda: put(b"huge", bytes(8 * MIB)) * 2,
}


def flood(node, stack, words, connections, between):
    """Sends the words on all connections at once, until no socket takes more."""
    selector = stack.enter_context(selectors.DefaultSelector())
    port = node.ports["redis" if words.startswith(b"*") else "client"]
    for _ in range(connections):
        connection = stack.enter_context(socket.socket())
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 65536)
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        connection.connect((HOST, port))
        connection.setblocking(False)
        selector.register(connection, selectors.EVENT_WRITE, memoryview(words))
    end = time.monotonic() + kvcluster.PATIENCE_S
    while selector.get_map() and time.monotonic() < end and (ready := selector.select(QUIET_S)):
        for key, _ in ready:
            try:
                rest = key.data[key.fileobj.send(key.data):]
            except ConnectionError:
                rest = b""
            if rest:
                selector.modify(key.fileobj, key.events, rest)
            else:
                selector.unregister(key.fileobj)
        between()


@pytest.mark.parametrize("name", [*FLOODS, *(SLOW_FLOODS if LONG else ())])
@pytest.mark.parametrize("threads", [0, 3] if LONG else [3])
def test_flood(tmp_path, name, threads):
    cluster = capped.Cluster(tmp_path, 256 * MIB, nodes=1, options=[f"--net-threads={threads}"])
    with cluster, contextlib.ExitStack() as stack:
        node = cluster.nodes[1]
        client = stack.enter_context(node.redis())
        for key in *LARGE, "memcached/large":
            assert client.call("SET", key, b"v" * MIB) == b"+OK\r\n"
        assert client.call("SET", "text", "ab" * 1500) == b"+OK\r\n"

        def is_served():
            assert client.call("SET", "small", "v") == b"+OK\r\n"

        words = {**FLOODS, **SLOW_FLOODS}[name]()
        flood(node, stack, words, 900 if name in FLOODS else 100, is_served)
        for _ in range(200):
            is_served()


def kernel_bytes(port):
    """Returns the memory in the buffers of the server's sockets at the port, as ss shows it."""
    text = subprocess.check_output(["ss", "-Htmn", f"sport = :{port}"], text=True)
    return sum(int(n) for found in re.findall(r"\(r(\d+),.*?,f(\d+),w(\d+)", text) for n in found)


@pytest.mark.parametrize("threads", [0, 3] if LONG else [3])
def test_a_crowd_of_writers_is_served_within_the_share_of_sockets(tmp_path, threads):
    """With Linux's own sizes, the receive buffers take over 128 KiB each."""
    def look():
        held.append((kernel_bytes(node.ports["redis"]), node.part_bytes("sockets")))
        assert client.call("SET", "small", "v") == b"+OK\r\n"

    held = []
    cluster = capped.Cluster(tmp_path, 256 * MIB, nodes=1, options=[f"--net-threads={threads}"])
    with cluster, cluster.nodes[1].redis() as client:
        node = cluster.nodes[1]
        replies = writers.write((HOST, node.ports["redis"]), 900, 1800, kvcluster.PATIENCE_S, look)
        kernel, counted = map(max, zip(*held))
        assert kernel <= 256 * MIB / 8
        assert counted >= kernel / 2
        assert replies[b"+OK"] >= 0.99 * replies.total(), replies
        kvcluster.wait_until(lambda: node.part_bytes("sockets") < MIB, "the count falls")


@pytest.mark.parametrize("reply_bytes", [20000, 60000])
def test_unread_replies_in_sockets_do_not_fill_a_node(tmp_path, reply_bytes):
    """A socket takes the smaller reply whole. It would keep the larger one after a close."""
    resource.setrlimit(resource.RLIMIT_NOFILE, resource.getrlimit(resource.RLIMIT_NOFILE)[1:] * 2)
    with capped.Cluster(tmp_path, 128 * MIB, nodes=1) as cluster, contextlib.ExitStack() as stack:
        node = cluster.nodes[1]
        client = stack.enter_context(node.redis())
        assert client.call("SET", "value", b"v" * reply_bytes) == b"+OK\r\n"
        for _ in range(4000):
            connection = stack.enter_context(socket.socket())
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            connection.connect((HOST, node.ports["redis"]))
            connection.sendall(encode("GET", "value"))
            with contextlib.suppress(ConnectionResetError):
                connection.recv(1, socket.MSG_PEEK)
        assert kernel_bytes(node.ports["redis"]) < 60 * MIB
        assert client.call("STRLEN", "value") == b":%d\r\n" % reply_bytes


def test_unread_pipelines_leave_room_in_the_queue(tmp_path):
    """Reads wait in the node's queue until their client takes the answers before them."""
    with capped.Cluster(tmp_path, 2048 * MIB) as cluster, contextlib.ExitStack() as stack:
        leader = cluster.leader()
        clients = [stack.enter_context(contextlib.closing(node.client()))
                   for node in cluster.nodes.values()]
        assert clients[0].put(b"large", b"v" * (MIB // 8)).code == kv.OK

        def are_served():
            for client in clients:
                assert client.put(b"small", b"v").code == kv.OK
                assert client.get(b"small").get.kv.value == b"v"

        def fill():
            flood(leader, stack, encode("GET", "large") * 1000, 10, are_served)
            return leader.metrics().get('kvd_replies_total{code="BUSY"}', 0) > 10000

        kvcluster.wait_until(fill, "the queue overflows")
        are_served()
