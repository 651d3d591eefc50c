"""Large answers of reads leave in pieces, from one view, at the pace of their reader."""

import contextlib
import os
import re
import socket
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from ended import SANITIZE
from kvcluster import HOST, WITH_REDIS, Cluster, wait_until
from memcached import Memcached, item, store
from resp import Resp, ask, encode, say
from usagecase import PASSWORD, grants, set_user, switch_on

MIB = 1 << 20
OK = b"+OK\r\n"
LIMIT = [] if SANITIZE else ["--memory-limit=512MiB"]
pytestmark = pytest.mark.cluster(nodes=1, options=[WITH_REDIS, *LIMIT])


@pytest.fixture
def client(node):
    with node.redis() as client:
        assert say(client, "FLUSHALL") == OK
        yield client


def bulk(value):
    return b"$%d\r\n%b\r\n" % (len(value), value)


def peak_bytes(node):
    with open(f"/proc/{node.process.pid}/status") as status:
        return 1024 * int(re.search(r"VmHWM:\s+(\d+)", status.read())[1])


@contextlib.contextmanager
def grows_at_most(node, size):
    with open(f"/proc/{node.process.pid}/clear_refs", "w") as file:
        file.write("5")
    before = peak_bytes(node)
    yield
    assert SANITIZE or peak_bytes(node) - before <= size


def begin(node, *words):
    """Returns a connection that has got the first bytes of its answer, and reads no more."""
    client = node.redis()
    client.send(encode(*words))
    assert client.socket.recv(1, socket.MSG_PEEK)
    return client


def read_to_end(client):
    data = bytearray()
    with contextlib.suppress(ConnectionResetError):
        while piece := client.file.read1(MIB):
            data += piece
    return data


# Several pages, and more than one piece.
N = 5000
NAMES = [b"%05d" % i + b"n" * 300 for i in range(N)]
READS = ["LRANGE list 0 -1", "LRANGE list -4097 -2", "LRANGE list 7 1030", "LRANGE list 1 2048",
         "LRANGE list 4000 99999", "ZRANGE zset 0 -1 WITHSCORES", "ZREVRANGE zset 3 -1026",
         "ZRANGEBYSCORE zset (1 +inf LIMIT 5 4100", "ZREVRANGEBYSCORE zset 1000 -inf LIMIT 1 2048",
         "ZRANGEBYLEX same [00100 +", "ZREVRANGEBYLEX same + - LIMIT 9 -1", "XRANGE stream - +",
         "XREVRANGE stream + - COUNT 4096", "XRANGE stream 3 + COUNT 1025",
         "XREVRANGE stream 1500 2", "XREAD STREAMS stream 0", "SORT list ALPHA DESC",
         "LRANGE zset 0 -1", "HGETALL list"]
UNORDERED = ["HGETALL hash", "HKEYS hash", "HVALS hash", "SMEMBERS set", "SUNION set none",
             "KEYS *", "KEYS 0*7n*", "KEYS *04999*"]


@pytest.mark.parametrize("protocol", [2, 3])
def test_collections_come_as_from_redis(client, redis, protocol):
    last = 2 ** 64 - 1
    with Resp(redis) as peer:
        say(peer, "FLUSHALL")
        for each in client, peer:
            each.call("HELLO", protocol)
            ask(each, [("RPUSH", "list", *NAMES), ("SADD", "set", *NAMES),
                       ("HSET", "hash", *(word for name in NAMES for word in (name, name[::-1]))),
                       ("ZADD", "zset", *(word for i in range(N) for word in (i / 4, NAMES[i]))),
                       ("ZADD", "same", *(word for name in NAMES for word in (0, name))),
                       ("MSET", *(word for name in NAMES for word in (name, 1)))])
            # A page ends at each end of the sequence numbers.
            ask(each, [("XADD", "stream", f"{i // 2 + 1}-{i % 2 * last}", "f", name)
                       for i, name in enumerate(NAMES)])
        for line, answer in zip(READS, ask(client, [line.split() for line in READS])):
            assert answer == say(peer, line), line
        for line in UNORDERED:
            assert sorted(say(client, line).split()) == sorted(say(peer, line).split()), line


def test_the_longest_string_needs_no_copy(node, client):
    size = 512 * MIB
    ask(client, [("SETRANGE", "s", size - 3, "end"), ("SETRANGE", "s", 0, "start"),
                 ("SET", "empty", "")])
    with grows_at_most(node, 16 * MIB):
        client.send(encode("GET", "s"))
        assert client.file.read(17) == b"$%d\r\nstart" % size
        zeros = bytes(MIB - 8)
        assert all(client.file.read(len(zeros)) == zeros for _ in range(512))
        assert client.file.read(511 * 8 + 5) == bytes(511 * 8) + b"end\r\n"
    assert say(client, f"GETRANGE s {-20 * MIB} -2") == bulk(bytes(20 * MIB - 3) + b"en")
    value = os.urandom(MIB)
    ask(client, [("APPEND", "t", value)] * 3)
    whole = bulk(3 * value)
    assert say(client, "MGET t empty none t") == b"*4\r\n%b$0\r\n\r\n$-1\r\n%b" % (whole, whole)


def test_the_memory_of_a_read_does_not_grow_with_the_collection(node, client):
    element = b"e" * 300
    ask(client, [("RPUSH", "l", *[element] * 10_000)] * 40)
    with grows_at_most(node, 16 * MIB):
        client.send(encode("LRANGE", "l", 0, -1))
        assert client.file.readline() == b"*400000\r\n"
        part = bulk(element) * 10_000
        assert all(client.file.read(len(part)) == part for _ in range(40))


def test_keys_keeps_only_its_matches(node, client):
    for first in range(0, 400_000, 10_000):
        keys = [b"k:%012d" % i for i in range(first, first + 10_000)]
        client.call("MSET", *(word for key in keys for word in (key, 1)))
    with grows_at_most(node, 16 * MIB):
        assert say(client, "KEYS *000000001234") == b"*1\r\n" + bulk(b"k:000000001234")
        count = int(say(client, "CLUSTER COUNTKEYSINSLOT 7")[1:])
        assert say(client, "CLUSTER GETKEYSINSLOT 7 1000").count(b"k:") == count > 3
        assert say(client, "CLUSTER GETKEYSINSLOT 7 3").count(b"k:") == 3


@pytest.mark.parametrize("n_readers, n_values", [(1, 200), (10, 32)])
def test_memcached_gets_many_large_values(node, client, n_readers, n_values):
    values = {b"k%d" % i: os.urandom(1000) * 1000 for i in range(16)}
    keys = [b"k%d" % (i % 17) for i in range(n_values)]

    def connect():
        return Memcached(socket.create_connection((HOST, node.ports["client"])))

    def get(_):
        with connect() as reader:
            reader.send(b"get " + b" ".join(keys) + b"\r\nmn\r\n")
            assert all(reader.read() == item(key, values[key]) for key in keys)
            assert (reader.read(), reader.read()) == (b"END\r\n", b"MN\r\n")

    with connect() as writer:
        for key, value in values.items():
            assert writer.call(store(key, value)) == b"STORED\r\n"
        assert writer.call(store(b"k16", b"a" * 5000)) == b"STORED\r\n"
        assert writer.call(store(b"k16", b"b" * 5000, b"append")) == b"STORED\r\n"
        values[b"k16"] = b"a" * 5000 + b"b" * 5000
    with grows_at_most(node, 96 * MIB), ThreadPoolExecutor(n_readers) as pool:
        list(pool.map(get, range(n_readers)))


@pytest.mark.also_without_threads
@pytest.mark.parametrize("later", [b"invalidate", b"-ERR Protocol error"])
def test_an_answer_shows_one_moment_and_nothing_comes_between_its_pieces(node, client, later):
    value = os.urandom(MIB)
    ask(client, [("RPUSH", "l", value)] * 40)
    with node.redis() as reader:
        ask(reader, [("HELLO", 3), ("CLIENT", "TRACKING", "ON"), ("GET", "tracked")])
        reader.send(encode("LRANGE", "l", 0, -1))
        assert reader.file.readline() == b"*40\r\n"
        ask(client, [("LSET", "l", -1, "other"), ("DEL", "l")])
        if later == b"invalidate":
            client.call("SET", "tracked", 1)
        else:
            reader.send(b"*1\r\n$x\r\n")
        assert all(reader.read() == bulk(value) for _ in range(40))
        assert later in reader.read()


def test_a_pipeline_is_sent_before_its_first_large_answer_is_read(client):
    value = os.urandom(MIB)
    client.call("SET", "v", value)
    answers = ask(client, [("MGET", *["v"] * 12), *[("SET", "w", value)] * 40,
                           *[("MGET", "v", "w")] * 9])
    assert answers == [b"*12\r\n" + bulk(value) * 12, *[OK] * 40,
                       *[b"*2\r\n" + bulk(value) * 2] * 9]


def test_readers_that_have_stopped_hold_little_and_delay_nobody(node, client):
    client.call("SETRANGE", "s", 400 * MIB, "x")
    client.call("SETRANGE", "t", 20 * MIB, "x")
    with contextlib.ExitStack() as stack, grows_at_most(node, 85 * MIB):
        for _ in range(60):
            stack.enter_context(begin(node, "GET", "s"))
        assert say(client, "GET t") == bulk(bytes(20 * MIB) + b"x")
    wait_until(lambda: node.metrics()['kvd_memory_bytes{part="replies"}'] < MIB,
               "the reads have ended")


@pytest.mark.skipif(bool(SANITIZE), reason="it needs the memory limit")
def test_a_view_that_pins_too_much_ends(node, client):
    """The rest of an answer goes to the connection if it fits. Otherwise the connection ends."""
    def overwrite():
        """Each round has a new small reader. One that takes nothing for 5 s may be closed."""
        value = os.urandom(MIB)
        client.call("SET", "v", value)
        with begin(node, "MGET", *["v"] * 20) as small:
            assert set(ask(client, [("SET", "v", value[::-1])] * 20)) == {OK}
            is_cut = "answer_cut" in node.log.read_text()
            assert small.read() == b"*20\r\n" + bulk(value) * 20
        return is_cut

    client.call("SETRANGE", "s", 400 * MIB, "x")
    with begin(node, "GET", "s") as large:
        wait_until(overwrite, "the large answer is cut")
        head, _, rest = read_to_end(large).partition(b"\r\n")
    assert head == b"$%d" % (400 * MIB + 1) and rest == bytes(len(rest)) and len(rest) < 400 * MIB


def test_a_node_stops_during_an_answer(tmp_path):
    with Cluster(tmp_path, nodes=1, options=[WITH_REDIS]) as cluster:
        with cluster.leader().redis() as client:
            client.call("SETRANGE", "s", 400 * MIB, "x")
        with begin(cluster.leader(), "GET", "s"):
            assert cluster.leader().terminate() == 0


def test_pieces_keep_the_rate_of_their_user(tmp_path):
    """Time is only an upper bound: no more bytes come than the elapsed time allows."""
    rate, value = 2 * MIB, os.urandom(MIB)
    with Cluster(tmp_path, nodes=1, options=[WITH_REDIS]) as cluster:
        node = cluster.leader()
        switch_on(node, node.admin())
        with node.redis() as client:
            for name in "reader", "syncer":
                set_user(node.admin(), name, password=PASSWORD, grants=grants(b""),
                         bytes_per_s=rate)
            for i in range(7):
                node.admin().put(b"k%d" % i, value)
            began = time.monotonic()
            assert client.call("AUTH", "reader", PASSWORD) == OK
            assert client.call("MGET", *["k0"] * 7) == b"*7\r\n" + bulk(value) * 7
            assert 7 * MIB <= rate * (2 + time.monotonic() - began)

            began = time.monotonic()
            assert ask(client, [("AUTH", "syncer", PASSWORD), ("REPLCONF", "capa", "eof"),
                                ("REPLCONF", "rdb-only", 1)]) == [OK] * 3
            client.send(b"SYNC\r\n")
            mark = re.fullmatch(rb"\$EOF:(\w{40})\r\n", client.file.readline())[1]
            data = bytearray()
            while not data.endswith(mark):
                data += client.file.read1(MIB) or pytest.fail("the connection has ended")
            assert 7 * MIB < len(data) <= rate * (2 + time.monotonic() - began)
