"""A MULTI that reads a collection and deletes it returns all elements, or changes nothing."""

import signal
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from ended import SANITIZE
from kvcluster import WITH_REDIS, Cluster, suspend, wait_until
from resp import ask, encode, say

pytestmark = pytest.mark.cluster(options=[WITH_REDIS])
OK = b"+OK\r\n"
FILLS = {"list": lambda i, value: ("RPUSH", "c", value),
         "hash": lambda i, value: ("HSET", "c", value, value),
         "string": lambda i, value: ("APPEND", "c", value * 90),  # up to 8 MiB it has no limit
         "set": lambda i, value: ("SADD", "c", value),
         "zset": lambda i, value: ("ZADD", "c", i, value),
         "stream": lambda i, value: ("XADD", "c", "*", "f", value)}
DRAINS = [("list", "LRANGE c 0 -1", "DEL c"), ("list", "LRANGE c 0 -1", "LTRIM c 1 0"),
          ("hash", "HGETALL c", "DEL c"), ("hash", "HKEYS c", "DEL c"),
          ("hash", "HVALS c", "DEL c"),
          ("set", "SMEMBERS c", "DEL c"),
          ("zset", "ZRANGEBYSCORE c -inf +inf", "ZREMRANGEBYSCORE c -inf +inf"),
          ("zset", "ZRANGEBYSCORE c -inf +inf LIMIT 0 99999", "DEL c"),
          ("stream", "XRANGE c - +", "XTRIM c MAXLEN 0"), ("stream", "XREAD STREAMS c 0", "DEL c")]


def fill(client, kind, n):
    assert say(client, "FLUSHALL") == OK
    for first in range(0, n, 1000):
        ask(client, [FILLS[kind](i, b"%07d" % i + b"v" * 993)
                     for i in range(first, min(first + 1000, n))])


def execute(client, *lines):
    return ask(client, [("MULTI",), *(line.split() for line in lines), ("EXEC",)])[-1]


@pytest.fixture
def client(cluster):
    with cluster.followers()[0].redis() as client:
        yield client


@pytest.fixture
def low_reply_limit(cluster):
    before = cluster.kvctl("config", "get", "reply-limit").stdout.split()[-1]
    cluster.kvctl("config", "set", "reply-limit", "64KiB")
    yield
    cluster.kvctl("config", "set", "reply-limit", before)


@pytest.mark.parametrize("kind, read, delete", DRAINS)
def test_a_read_beyond_the_limit_ends_the_transaction(client, low_reply_limit, kind, read, delete):
    fill(client, kind, 100)
    before = say(client, read)
    answer = execute(client, "SET other 1", read, delete)
    assert answer.startswith(b"-ERR ") and b"reply-limit" in answer
    assert (say(client, read), say(client, "EXISTS other")) == (before, b":0\r\n")


@pytest.mark.parametrize("kind, fetch", [
    ("list", "LPOP c 100"), ("list", "LMPOP 1 c LEFT COUNT 100"),
    ("set", "SPOP c 100"), ("zset", "ZPOPMIN c 100"), ("string", "GETEX c EX 100"),
    ("string", "GETDEL c"), ("string", "GETSET c v"), ("string", "SET c v GET"),
    ("list", "EVAL return(redis.call('lrange',KEYS[1],0,-1)) 1 c"),
    ("list", "EVAL_RO return(redis.call('lrange',KEYS[1],0,-1)) 1 c"),
    ("list", "MULTI;LPOP c 100;EXEC")])
@pytest.mark.parametrize("delete", ["DEL c", "SET c v", "EXISTS other;DEL c", "MULTI;DEL c;EXEC"])
def test_a_pipeline_keeps_the_key_of_a_refused_write(client, low_reply_limit, kind, fetch, delete):
    fill(client, kind, 100)
    before = say(client, "DUMP c")
    *_, deleted, other = ask(client, [line.split() for line in
                                      f"{fetch};{delete};SET other 1".split(";")])
    assert b"has met a limit" in deleted and other == OK
    assert say(client, "DUMP c") == before


@pytest.mark.parametrize("copy", ["SUNIONSTORE d c", "ZUNIONSTORE d 1 c", "SORT c ALPHA STORE d"])
def test_a_pipeline_keeps_the_source_of_a_refused_copy(cluster, client, copy):
    fill(client, "set", 2000)
    before = cluster.kvctl("config", "get", "work-limit").stdout.split()[-1]
    cluster.kvctl("config", "set", "work-limit", "1000")
    answers = ask(client, [copy.split(), ("DEL", "c"), ("SCARD", "c")])
    cluster.kvctl("config", "set", "work-limit", before)
    assert b"work-limit" in answers[0] and b"has met a limit" in answers[1]
    assert answers[2] == b":2000\r\n"


def test_a_refused_watch_ends_the_transaction_of_its_pipeline(client):
    watch = ("WATCH", *(b"%04000d" % i for i in range(2200)))
    transaction = [("MULTI",), ("RPUSH", "guarded", 1), ("EXEC",)]
    client.call("DEL", "guarded")
    answers = ask(client, [watch, *transaction])
    assert answers[0].startswith(b"-ERR") and b"its WATCH has met a limit" in answers[-1]
    assert client.call(*watch).startswith(b"-ERR")
    assert ask(client, transaction)[-1] == b"*1\r\n:1\r\n"


def test_a_long_pop_is_answered_before_its_key_is_deleted(client):
    fill(client, "list", 17_001)
    popped, deleted = ask(client, [("LPOP", "c", 17_000), ("DEL", "c")])
    assert (popped[:8], deleted) == (b"*17000\r\n", b":1\r\n")


def test_an_error_that_redis_has_too_leaves_the_other_commands_done(client):
    fill(client, "list", 1)
    answer = execute(client, "INCR c", f"SETRANGE s {512 << 20} x", "DEL c")
    assert answer.startswith(b"*3\r\n-WRONGTYPE")
    assert answer.endswith(b"(proto-max-bulk-len)\r\n:1\r\n")


@pytest.mark.parametrize("kind, read, delete", [DRAINS[i] for i in (0, 1, 2, 6)])
@pytest.mark.parametrize("role", ["leader", "follower"])
def test_a_reply_above_a_frame_arrives(cluster, role, kind, read, delete):
    with (cluster.leader() if role == "leader" else cluster.followers()[0]).redis() as client:
        fill(client, kind, 17_000)
        elements = say(client, read)
        assert execute(client, read, delete).startswith(b"*2\r\n" + elements)
        assert say(client, "EXISTS c") == b":0\r\n"


def test_a_later_write_of_the_pipeline_stays_later(client):
    fill(client, "list", 17_000)
    *_, drained, length = ask(client, [("MULTI",), ("LRANGE", "c", 0, -1), ("DEL", "c"), ("EXEC",),
                                       ("RPUSH", "c", "later")])
    assert (drained[:12], length) in [(b"*2\r\n*17000\r\n", b":1\r\n"),
                                      (b"-ERR operati", b":17001\r\n")]
    assert b"later" not in drained


@pytest.mark.skipif(bool(SANITIZE), reason="a sanitizer has its own memory")
def test_small_nodes_drain_several_lists_at_once(tmp_path):
    element, names = b"v" * 1000, "abcdef"
    options = [WITH_REDIS, "--memory-limit=512MiB"]
    with Cluster(tmp_path, options=options) as cluster, ExitStack() as stack:
        clients = [stack.enter_context(cluster.followers()[0].redis()) for _ in names]
        for name in names:
            assert ask(clients[0], [("RPUSH", name, *[element] * 1000)] * 17)[-1] == b":17000\r\n"
        for name, client in zip(names, clients):
            client.send(encode("MULTI") + encode("LRANGE", name, 0, -1)
                        + encode("DEL", name) + encode("EXEC"))
        with ThreadPoolExecutor(len(names)) as pool:
            answers = pool.map(lambda client: [client.read() for _ in range(4)][-1], clients)
            assert [answer.count(element) or answer for answer in answers] == [17_000] * len(names)


def test_a_drain_outlasts_the_leader_that_has_logged_it(tmp_path):
    """The next leader answers from the session, which keeps the refusal without its limit."""
    def count(node, what):
        return node.metrics()[f"kvd_commands_{what}_total"]

    element = b"v" * 1000
    with Cluster(tmp_path, options=[WITH_REDIS]) as cluster:
        leader, followers = cluster.leader(), cluster.followers()
        with followers[0].redis() as client:
            assert ask(client, [("RPUSH", "l", *[element] * 1000)] * 17)[-1] == b":17000\r\n"
            forwarded, logged = count(followers[0], "forwarded"), count(leader, "proposed")
            suspend(leader.process)
            client.send(encode("MULTI") + encode("LRANGE", "l", 0, -1) + encode("DEL", "l")
                        + encode("EXEC"))
            wait_until(lambda: count(followers[0], "forwarded") > forwarded, "it is forwarded")
            for node in followers:
                suspend(node.process)
            leader.signal(signal.SIGCONT)
            wait_until(lambda: count(leader, "proposed") > logged
                       or not leader.metrics()["kvd_leader"], "the leader has sent its entry")
            leader.kill()
            for node in followers:
                node.signal(signal.SIGCONT)
            answer = [client.read() for _ in range(4)][-1]
    assert answer.count(element) == 17_000, answer[:200]
