"""The largest forms of data commands, on a node with little memory: each is done, or is refused
with its reason. capped.Cluster checks at its end that the node has stayed within its limit."""

import re

import pytest

import capped
from ended import SANITIZE
from kvcluster import MIB
from resp import encode

pytestmark = pytest.mark.skipif(bool(SANITIZE), reason="a sanitizer has its own memory")

REFUSAL = re.compile(rb"-OOM|data-limit|reply-limit")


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
                assert bool(errors) == (n == most), errors[:3]
                assert [pair for pair in errors if not REFUSAL.search(pair[1])] == []
                assert client.call("FLUSHALL") == client.call("SET", "k", 1) == b"+OK\r\n"
