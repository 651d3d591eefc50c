"""The largest forms of data commands, on a node with little memory: each is done, or is refused
with its reason. capped.Cluster checks at its end that the node has stayed within its limit."""

import contextlib
import re

import pytest

import capped
from ended import SANITIZE
from kvcluster import MIB, kv
from resp import ask, encode

pytestmark = pytest.mark.skipif(bool(SANITIZE), reason="a sanitizer has its own memory")

REFUSAL = re.compile(rb"-OOM|data-limit|reply-limit|read-bytes|free memory|the node can hold")


def with_many(n):
    names = range(1, n + 1)
    pairs = [word for name in names for word in (name, "v")]
    yield [("HSETEX", "h", "EX", 900, "FIELDS", n, *pairs)]
    yield [("HGETEX", "h", "EX", 800, "FIELDS", n, *names)]
    yield [("HGETDEL", "h", "FIELDS", n, *names)]
    yield [("MSETEX", n, *pairs, "EX", 900)]
    yield [("MULTI",), *(("SET", name, "w") for name in names), ("EXEC",)]
    yield [("XADD", "x", name, "f", "v") for name in names]
    for group in "ab":
        yield [("XGROUP", "CREATE", "x", group, 0, "MKSTREAM"),
               *[("XREADGROUP", "GROUP", group, "c", "COUNT", n // 10, "STREAMS", "x", ">")] * 10]
    yield [("XACKDEL", "x", "a", "ACKED", "IDS", n, *names)]
    yield [("XDELEX", "x", "DELREF", "IDS", n, *names)]
    yield [*(("SET", name, "v" * 100) for name in names), ("SWAPDB", 0, 1)]


def with_long(n):
    text = b"m" * (8 * MIB - 1024)
    yield [("MSETEX", 1, "bits", text, "EX", 900)]
    for operation in "ONE", "DIFF", "DIFF1", "ANDOR":
        yield [("BITOP", operation, "result", "bits", "result", "bits")] * n
    yield [("HSETEX", "h", "EX", 900, "FIELDS", 1, "f", text)]
    yield [("HGETEX", "h", "PERSIST", "FIELDS", n, *["f"] * n)]
    yield [("HGETDEL", "h", "FIELDS", n, *["f"] * n)]
    yield [("SADD", "s", text), ("SPOP", "s")]
    yield [("ZADD", "z", 1, text), *(("ZUNIONSTORE", i, 1, "z") for i in range(n))]


def with_holes(n):
    yield [("SETRANGE", "s", n * MIB - 1, "x"), ("GET", "s"), ("DUMP", "s"), ("BITCOUNT", "s")]
    yield [("GETRANGE", "s", 0, size * MIB) for size in (15, 30, 127)]
    yield [("BITOP", "NOT", "full", "s")]
    fields = [word for i in range(100 * n) for word in ("SET", "u1", 8192 * i + 8191, 1)]
    yield [("BITFIELD", "s", *fields)]
    yield [("SETRANGE", i, 8 * MIB - 1, "x") for i in range(n)]
    yield [("MGET", *range(n)), ("RPUSH", "l", *range(n)), ("SORT", "l", "BY", "*", "ALPHA")]


# A write may wait 5 s for its turn, so the pipelines of long values are short.
@pytest.mark.parametrize("batches, fits, most, depth",
                         [(with_many, 2000, 100000, 1000), (with_long, 1, 40, 2),
                          (with_holes, 1, 512, 100)])
def test_done_or_refused(tmp_path, batches, fits, most, depth):
    with capped.Cluster(tmp_path, 384 * MIB, nodes=1) as cluster:
        with cluster.nodes[1].redis() as client:
            for n in fits, most:
                errors = []
                for batch in batches(n):
                    for first in range(0, len(batch), depth):
                        commands = batch[first:first + depth]
                        client.send(b"".join(encode(*words) for words in commands))
                        answers = [(words[0], client.read()[:300]) for words in commands]
                        errors += [pair for pair in answers if pair[1].startswith(b"-")]
                # The longest lists fit while the store has unused room for a write to borrow.
                if (batches, n) != (with_many, most):
                    assert bool(errors) == (n == most), errors[:3]
                assert [pair for pair in errors if not REFUSAL.search(pair[1])] == []
                assert client.call("FLUSHALL") == client.call("SET", "k", 1) == b"+OK\r\n"


def test_copies_of_long_members_stop_at_the_memory(tmp_path):
    """They take twice what data-limit counts, and come faster than the leader can react."""
    with capped.Cluster(tmp_path, 512 * MIB, nodes=1, options=["--max-data-bytes=250MiB"]) as c:
        with c.nodes[1].redis() as client:
            assert client.call("ZADD", "z", 1, b"m" * (4 * MIB)) == b":1\r\n"
        with contextlib.closing(c.nodes[1].client()) as client:
            for i in range(64):
                client.send_request(copy=kv.Copy(key=b"z", to=b"%d" % i), deadline_ms=60000)
            codes = [client.receive().code for _ in range(64)]
        assert 36 <= codes.count(kv.OK) <= 44 and codes[-1] == kv.NO_SPACE


def test_a_read_takes_free_memory_and_a_write_the_unused_room(tmp_path):
    heap = "local s, t = ('x'):rep(1e6), {} for i = 1, 60 do t[i] = s .. i end return #t"
    options = ["--max-data-bytes=205MiB"]
    with capped.Cluster(tmp_path, 384 * MIB, nodes=1, options=options) as cluster:
        with cluster.nodes[1].redis() as client:
            sha1 = client.call("SCRIPT", "LOAD", heap).split()[1]
            read, write = ("EVALSHA_RO", sha1, 0), ("EVALSHA", sha1, 0)
            assert client.call(*read) == client.call(*write) == b":60\r\n"
            assert client.call("SET", "s", bytes(MIB)) == b"+OK\r\n"
            assert ask(client, [("COPY", "s", i) for i in range(210)])[-1].startswith(b"-OOM")
            assert b"command-memory" in client.call(*write)
            assert client.call(*read) == b":60\r\n"
            # The buffers of these replies are free, but still resident.
            for commands in [[("GET", "s")] * 14, [("MGET", *["s"] * 14)]] * 2:
                ask(client, commands)
                assert client.call(*read) == b":60\r\n"
