"""The limits of a Redis client follow the node's memory. No command costs the leader its term."""

import os
import time
import uuid

import pytest

from ended import SANITIZE
from kvcluster import WITH_REDIS, Cluster, kv, wait_until
from resp import ask, decode, encode, say

pytestmark = [pytest.mark.cluster(options=[WITH_REDIS, "--memory-limit=4GiB"]),
              pytest.mark.skipif(bool(SANITIZE), reason="the sizes need the usual speed")]
OK = b"+OK\r\n"
SWEEP = """
local cursor, n = '0', 0
repeat
    local page = redis.call('SCAN', cursor, 'MATCH', 'key:*', 'COUNT', 100)
    cursor = page[1]
    for _, key in ipairs(page[2]) do
        if not string.find(key, 'kept', 1, true) then n = n + redis.call('DEL', key) end
    end
until cursor == '0'
return n"""


@pytest.fixture(params=["leader", "follower"])
def client(cluster, request):
    leader = cluster.leader()
    term = leader.ask_status().term
    with (leader if request.param == "leader" else cluster.followers()[0]).redis() as client:
        assert say(client, "FLUSHALL") == OK
        yield client
    assert cluster.leader().ask_status().term == term


def repeat(template, n):
    """Returns n commands. Each has its number, of seven digits, in place of the seven #."""
    before, after = encode(*template).split(b"#######")
    return b"".join(b"%b%07d%b" % (before, i, after) for i in range(n))


def expect(client, answers):
    assert client.file.read(len(answers)) == answers


def test_a_million_commands_are_sent_before_any_answer_is_read(client):
    value = b"v" * 200
    client.call("SET", "key", value)
    client.send(encode("INCR", "n") + encode("GET", "key") * 1_000_000 + encode("INCR", "n"))
    expect(client, b":1\r\n")
    for _ in range(1000):
        expect(client, b"$200\r\n%b\r\n" % value * 1000)
    expect(client, b":2\r\n")


# The larger node waits 30 s. The smaller one is short of memory, and waits 5 s.
@pytest.mark.parametrize("memory", ["512MiB", "1GiB"])
def test_a_pipeline_beyond_the_budget_gets_an_error(tmp_path, memory):
    with Cluster(tmp_path, nodes=1, options=[WITH_REDIS, f"--memory-limit={memory}"]) as cluster:
        with cluster.leader().redis() as client, cluster.leader().redis() as other:
            client.call("SET", "key", b"v" * 1000)
            count = encode("INCR", "n")
            client.send(count + encode("GET", "key") * 4_000_000 + count)
            assert say(other, "GET n") == b"$1\r\n1\r\n"
            answers = list(iter(client.read, b""))
            assert answers[0] == b":1\r\n"
            assert {answer[:5] for answer in answers[1:-1]} == {b"$1000"}
            assert answers[-1].startswith(b"-ERR the server has no memory for the rest of this")
            assert say(other, "GET n") == b"$1\r\n1\r\n"


@pytest.mark.parametrize("verb, name, n", [("SUBSCRIBE", "c:#######", 200_000),
                                           ("PSUBSCRIBE", "c:#######*", 20_000)])
def test_many_subscriptions_on_a_connection(cluster, client, verb, name, n):
    count = "return #redis.call('PUBSUB', 'CHANNELS') + redis.call('PUBSUB', 'NUMPAT')"
    with cluster.leader().redis() as publisher:
        for way_out in verb.replace("SUB", "UNSUB"), "QUIT":
            client.send(repeat((verb, name), n))
            assert [decode(client.read())[2] for _ in range(n)] == list(range(1, n + 1))
            assert decode(publisher.call("EVAL", count, 0)) == n
            ask(publisher, [("PUBLISH", "c:%07d" % i, i) for i in range(0, n, 100)])
            assert [int(decode(client.read())[-1]) for _ in range(0, n, 100)] == [*range(0, n, 100)]
            client.send(encode(way_out))
            for left in reversed(range(0 if way_out == "QUIT" else n)):
                assert client.read().endswith(b":%d\r\n" % left)
            wait_until(lambda: publisher.call("EVAL", count, 0) == b":0\r\n", "all have gone")


def test_reset_ends_many_subscriptions_before_the_next_command(client):
    client.send(repeat(("SUBSCRIBE", "c:#######"), 20_000))
    for _ in range(20_000):
        client.read()
    script = "return redis.call('PUBSUB', 'NUMSUB', 'c:0019999')[2]"
    assert ask(client, [("RESET",), ("PUBLISH", "c:0019999", "x"), ("EVAL", script, 0)]) == [
        b"+RESET\r\n", b":0\r\n", b":0\r\n"]
    assert say(client, "SUBSCRIBE c:0019999").endswith(b":1\r\n")


@pytest.mark.parametrize("verb, name, least, message", [
    ("SUBSCRIBE", "c:#######", 16_384, b"watches and subscriptions"),
    ("PSUBSCRIBE", "#######" + "?" * 200, 1024, b"no memory for more")])
def test_a_small_node_refuses_further_subscriptions(tmp_path, verb, name, least, message):
    with Cluster(tmp_path, nodes=1, options=[WITH_REDIS, "--memory-limit=256MiB"]) as cluster:
        with cluster.leader().redis() as client:
            client.send(repeat((verb, name), 2 * least))
            answers = [client.read() for _ in range(2 * least)]
            assert answers[least - 1].endswith(b":%d\r\n" % least) and message in answers[-1]
            assert decode(say(client, "PING")) == [b"pong", b""]


@pytest.mark.parametrize("command, answer", [(("SET", "key:#######", "a small value of 20 b"), OK),
                                             (("INCR", "key:#######"), b":1\r\n")])
def test_a_transaction_of_half_a_million_commands(client, command, answer):
    n = 500_000
    client.send(encode("MULTI") + repeat(command, n) + encode("EXEC"))
    expect(client, OK + b"+QUEUED\r\n" * n)
    assert client.file.readline() == b"*%d\r\n" % n
    expect(client, answer * n)
    assert say(client, "DBSIZE") == b":%d\r\n" % n


@pytest.mark.parametrize("n", [110_000, 131_072])
@pytest.mark.parametrize("command, answer", [(("SET", "#######", "v"), OK),
                                             (("INCR", "#######"), b":1\r\n")])
def test_a_small_node_answers_the_transaction_that_it_has_done(tmp_path, n, command, answer):
    with Cluster(tmp_path, nodes=1, options=[WITH_REDIS, "--memory-limit=256MiB"]) as cluster:
        with cluster.leader().redis() as client:
            client.send(encode("MULTI") + repeat(command, n) + encode("EXEC"))
            expect(client, OK + b"+QUEUED\r\n" * n)
            assert client.file.readline() == b"*%d\r\n" % n
            expect(client, answer * n)


def test_a_transaction_larger_than_an_entry_reaches_all_nodes(cluster, client):
    """As RQ enqueues 30,000 jobs."""
    ids = [str(uuid.uuid4()) for _ in range(30_000)]
    fields = [word for i in range(20) for word in (f"the name of field {i}", "a value" * 2)]
    commands = [words for each in ids
                for words in [("HSET", f"job:{each}", *fields), ("RPUSH", "queue", each)]]
    assert ask(client, [("MULTI",), *commands, ("EXEC",)])[-1].endswith(b":20\r\n:30000\r\n")
    victim = cluster.followers()[1]
    victim.kill()
    cluster.heal()
    for node in cluster.nodes.values():
        with node.redis() as reader:
            assert say(reader, "DBSIZE") == b":30001\r\n"
            assert reader.call("HLEN", f"job:{ids[-1]}") == b":20\r\n"


def test_a_transaction_that_fits_no_entry_is_done(client):
    commands = [("SET", i, os.urandom(1 << 20)) for i in range(20)]
    assert ask(client, [("MULTI",), *commands, ("EXEC",)])[-1] == b"*20\r\n" + OK * 20
    assert say(client, "DBSIZE") == b":20\r\n"


def test_only_nodes_compress_transactions(node):
    reply = node.call(txn=kv.Txn(compressed=[b"\x00"]))
    assert reply.code == kv.INVALID and "for the nodes alone" in reply.message


def test_a_script_deletes_a_million_keys(client):
    for first in range(0, 1_000_000, 50_000):
        pairs = [word for i in range(first, first + 50_000) for word in (b"key:%d" % i, b"value")]
        assert client.call("MSET", *pairs) == OK
    assert client.call("EVAL", SWEEP, 0) == b":1000000\r\n"
    assert say(client, "DBSIZE") == b":0\r\n"


@pytest.mark.parametrize("member, test, add, n_added", [
    ("string.format('%x', i):upper()", "'SISMEMBER', 'a', m", "'SADD', 'a', m", 200_000),
    ("i % 1000", "'SISMEMBER', 'a', m", "'SADD', 'a', m", 1000),
    ("i", "'GETBIT', 'a', m", "'SETBIT', 'a', m, 1", 200_000),
], ids=["new", "repeated", "bits"])
def test_a_script_tests_and_adds_200000_members(node, member, test, add, n_added):
    script = f"""local n = 0
                 for i = 1, 200000 do
                     local m = {member}
                     if redis.call({test}) == 0 then redis.call({add}) n = n + 1 end
                 end
                 return n"""
    with node.redis() as client:
        assert say(client, "FLUSHALL") == OK
        assert client.call("EVAL", script, 0) == b":%d\r\n" % n_added


@pytest.mark.parametrize("body", ["", "redis.call('INCR', 'a')", "redis.pcall('LLEN', 'a')"])
def test_an_endless_script_ends_by_its_steps(client, body):
    answer = client.call("EVAL", f"redis.call('SET', 'a', 1) while true do {body} end", 0)
    assert b"script-steps" in answer
    assert say(client, "DBSIZE") == b":0\r\n"


def test_a_follower_awaits_a_script_that_runs_beyond_the_deadline(tmp_path):
    """And the write after it, which is committed by then."""
    with Cluster(tmp_path, options=[WITH_REDIS]) as cluster:
        setting = kv.ConfigSet(name="script-steps", value=2_000_000_000)
        assert cluster.leader().call(config_set=setting).code == kv.OK
        with cluster.followers()[0].redis() as client:
            n, seconds = 20_000_000, 0
            while seconds < 5.5 and n < 2_000_000_000:
                began = time.monotonic()
                script = ("EVAL", f"for i = 1, {n} do end return 1", 0)
                assert ask(client, [script, ("SET", "k", n)]) == [b":1\r\n", OK]
                seconds = time.monotonic() - began
                n = int(n * 6.5 / seconds)


def test_calls_save_no_steps_for_a_loop_without_calls(client):
    script = """for i = 1, 200000 do redis.call('SET', i, i) end
                for i = 1, tonumber(ARGV[1]) do end"""
    assert b"script-steps" in client.call("EVAL", script, 0, 21_000_000)
    assert client.call("EVAL", script, 0, 10_000_000) == b"$-1\r\n"
