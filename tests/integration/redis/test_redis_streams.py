"""Streams answer clients of redis as redis-server does, byte by byte: alone, in pipelines and in
transactions, in both versions of RESP. Commands are random (support/redis/redis_streams.py).
KV_SEED=n replays one run."""

import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from chance import seeded
from kvcluster import WITH_REDIS, wait_until
from kvctl_process import run
from kvd_process import Kvd
from redis_server import version_of
from redis_streams import MAX, Streams, is_same
from redis_types import FIXED, Words
from resp import Resp, ask, decode, encode, parts, say

STEPS = 120
Both = tuple[Resp, Resp]
Address = tuple[str, int]
# With one thread, commands reach the store in the order in which the node has read them.
pytestmark = pytest.mark.cluster(options=["--net-threads=1"])


@pytest.fixture(scope="module")
def redis(redis: str) -> str:
    with Resp(redis) as client:
        # Redis ends a wait at its next tick.
        client.call("CONFIG", "SET", "hz", 500)
    return redis


@pytest.fixture(params=[(2, 0), (3, 5)], ids=["resp2", "resp3-db5"])
def both(redis: str, kvd: Address, request: pytest.FixtureRequest) -> Iterator[Both]:
    protocol, database = request.param
    with Resp(redis) as theirs, Resp(kvd) as ours:
        for side in (theirs, ours):
            ask(side, [["HELLO", protocol], ["SELECT", database], ["FLUSHALL"], FIXED["list"]])
        yield theirs, ours


@pytest.fixture
def boss(kvd: Address) -> Iterator[Resp]:
    with Resp(kvd) as client:
        client.call("FLUSHALL")
        yield client


def start_waiting(worker: Resp, boss: Resp, line: str) -> None:
    """Returns when the command waits in the store."""
    number = say(worker, "CLIENT ID")[1:-2].decode()
    worker.send(encode(*line.split()))
    wait_until(lambda: b" flags=b" in say(boss, f"CLIENT LIST ID {number}"), "the client waits")
    # A write that is sent now comes after it.
    assert say(boss, "SET later 1") == b"+OK\r\n"


# ---------------------------------------------------------------- the same answers


@pytest.mark.parametrize("in_multi", [False, True], ids=["pipelines", "transactions"])
def test_answers_are_those_of_redis(both: Both, in_multi: bool) -> None:
    r = seeded()
    streams, version = Streams(r), version_of(both[0])
    for number in range(STEPS):
        commands = [words for _ in range(r.choice([1, 3, 12])) for words in streams.draw()]
        if in_multi:
            commands = [["MULTI"], *commands, ["EXEC"]]
        theirs, ours = (ask(side, commands) for side in both)
        if in_multi and theirs[-1][:1] == ours[-1][:1] == b"*":
            assert theirs[:-1] == ours[:-1]
            commands, theirs, ours = commands[1:-1], parts(theirs[-1])[1], parts(ours[-1])[1]
        assert len(theirs) == len(ours)
        for words, a, b in zip(commands, theirs, ours):
            assert is_same(words, a, b, version), \
                f"step {number}: {words}:\nredis {a!r}\nkvd   {b!r}\n{commands}"


EDGES = f"""
    XADD e 5-{MAX} a b | XRANGE e (5-{MAX} + | XREVRANGE e (6-0 - | XRANGE e 5 5
    XSETID e 4 | XSETID e 6 ENTRIESADDED 0 | XADD e {MAX}-{MAX} a b | XADD e * a b | XADD e 9 a b
    XREAD STREAMS e {MAX}-{MAX} | XDEL e x | XGROUP CREATE e g 0 | XACK e g x | XCLAIM e g c 0 FORCE
    XGROUP CREATE e h 0 MKSTREAM MKSTREAM MKSTREAM MKSTREAM | XGROUP SETID e g +
    XREADGROUP COUNT 1 NOACK STREAMS e 0 | XREAD COUNT 1 STREAMS | XADD e MAXLEN 5 * | XTRIM e x y
    XTRIM e MAXLEN 0 | EXISTS e | XRANGE e - + COUNT 0 | SCAN 0 TYPE stream COUNT 100 | GET e
    COMMAND GETKEYS XREAD COUNT 2 STREAMS a b 0 0 | XGROUP SETID e g -
    COMMAND GETKEYS XREADGROUP GROUP streams streams NOACK STREAMS a > | COMMAND GETKEYS XLEN a
    COMMAND GETKEYS XGROUP CREATE a g 0 | COMMAND GETKEYS XINFO STREAM a | XGROUP | XINFO x"""


def test_edges_are_those_of_redis(both: Both) -> None:
    for line in filter(str.strip, EDGES.replace("\n", " | ").split(" | ")):
        theirs, ours = (say(side, line) for side in both)
        assert theirs == ours, line


def test_what_redis_7_0_cannot_show(boss: Resp) -> None:
    before_ms = time.time() * 1000
    ids = [decode(say(boss, "XADD s * a b")) for _ in range(3)]
    numbers = [tuple(map(int, one.split(b"-"))) for one in ids]
    assert numbers == sorted(set(numbers)) and abs(numbers[0][0] - before_ms) < 600_000
    assert decode(say(boss, "XREAD STREAMS s +")) == [[b"s", [[ids[2], [b"a", b"b"]]]]]
    assert boss.call("XDEL", "s", ids[2]) == b":1\r\n"
    assert b"smaller than current max_deleted_entry_id" in boss.call("XSETID", "s", ids[1])
    ask(boss, [["XGROUP", "CREATE", "s", "g", 0], ["XGROUP", "CREATECONSUMER", "s", "g", "c"]])
    assert decode(say(boss, "XINFO CONSUMERS s g"))[0][6:] == [b"inactive", -1]
    assert b"destroy" in say(boss, "XGROUP HELP") and b"consumers" in say(boss, "XINFO HELP")


def test_idle_times_decide_claims(boss: Resp) -> None:
    ask(boss, [["XADD", "s", 1, "a", "b"], ["XADD", "s", 2, "a", "b"],
               ["XGROUP", "CREATE", "s", "g", 0]])
    say(boss, "XREADGROUP GROUP g ada STREAMS s >")
    assert decode(say(boss, "XCLAIM s g ada 0 2 IDLE 7200000 JUSTID")) == [b"2-0"]
    [[pending, _, idle_ms, _]] = decode(say(boss, "XPENDING s g IDLE 3600000 - + 9"))
    assert pending == b"2-0" and idle_ms >= 7200000
    assert decode(say(boss, "XAUTOCLAIM s g bob 3600000 - JUSTID")) == [b"0-0", [b"2-0"], []]
    assert decode(say(boss, "XCLAIM s g eve 3600000 1 2")) == []


def test_an_approximate_trim_goes_in_steps(both: Both) -> None:
    adds: list[Words] = [["XADD", "s", i + 1, "a", 1] for i in range(350)]
    trims: list[Words] = [["XTRIM", "s", "MAXLEN", "~", 260], ["XTRIM", "s", "MINID", "~", 150],
                          ["XTRIM", "s", "MAXLEN", "~", 0, "LIMIT", 150], ["XLEN", "s"]]
    theirs, ours = (ask(side, adds + trims)[-4:] for side in both)
    assert theirs == ours == [b":0\r\n", b":100\r\n", b":100\r\n", b":150\r\n"]


def test_a_range_that_is_cut_is_an_error(tmp_path: Path) -> None:
    """In a transaction that writes, an answer has the work limit."""
    with Kvd(tmp_path, WITH_REDIS) as node, \
            Resp(("127.0.0.1", node.redis_port)) as client:
        run(f"127.0.0.1:{node.client_port}", "config", "set", "work-limit", "1000")
        say(client, "XGROUP CREATE s g 0 MKSTREAM")
        for _ in range(11):
            ask(client, [["XADD", "s", "*", "a", "b"]] * 100)
            say(client, "XREADGROUP GROUP g c STREAMS s >")
        for read in ["XRANGE", "s", "-", "+"], ["XPENDING", "s", "g", "-", "+", 2000]:
            answer = ask(client, [["MULTI"], ["SET", "a", 1], read, ["EXEC"]])[-1]
            assert answer.startswith(b"-ERR operation 1: ") and b"work-limit" in answer, answer
            assert say(client, "EXISTS a") == b":0\r\n"


# ---------------------------------------------------------------- reads that wait


@pytest.mark.parametrize("line", [
    "XREAD BLOCK 0 STREAMS a b $ $", "XREAD COUNT 1 BLOCK 60000 STREAMS none b 0 1",
    "XREADGROUP GROUP g c BLOCK 0 STREAMS a b > >"])
@pytest.mark.parametrize("protocol", [2, 3])
def test_a_read_that_waited_answers_as_in_redis(
        redis: str, kvd: Address, line: str, protocol: int) -> None:
    answers = []
    for address in (redis, kvd):
        with Resp(address) as worker, Resp(address) as boss:
            ask(boss, [["FLUSHALL"], ["XADD", "b", 1, "old", 1],
                       *(["XGROUP", "CREATE", key, "g", "$", "MKSTREAM"] for key in "ab")])
            worker.call("HELLO", protocol)
            start_waiting(worker, boss, line)
            worker.send(encode("PING"))
            ask(boss, [["MULTI"], ["XADD", "b", 2, "x", 1], ["XADD", "b", 3, "y", 2], ["EXEC"]])
            answers.append((worker.read(), worker.read(), say(boss, "XPENDING b g")))
    assert answers[0] == answers[1] and b"2-0" in answers[0][0]


def test_an_entry_reaches_each_reader_and_one_consumer(kvd: Address, boss: Resp) -> None:
    say(boss, "XGROUP CREATE s g $ MKSTREAM")
    with Resp(kvd) as one, Resp(kvd) as two, Resp(kvd) as ada, Resp(kvd) as bob:
        for reader in one, two:
            start_waiting(reader, boss, "XREAD BLOCK 0 STREAMS s $")
        start_waiting(ada, boss, "XREADGROUP GROUP g ada BLOCK 0 STREAMS s >")
        start_waiting(bob, boss, "XREADGROUP GROUP g bob BLOCK 0 STREAMS s >")
        say(boss, "XADD s 1 a b")
        say(boss, "XADD s 2 a b")
        firsts = [decode(client.read())[0][1][0][0] for client in (one, two, ada, bob)]
        assert firsts == [b"1-0", b"1-0", b"1-0", b"2-0"]


@pytest.mark.parametrize("end, answer", [
    ("CLIENT UNBLOCK {}", b"*-1"), ("CLIENT UNBLOCK {} ERROR", b"-UNBLOCKED"),
    ("XGROUP DESTROY s g", b"-NOGROUP No such key 's' or consumer group 'g'"),
    ("DEL s", b"-NOGROUP No such key 's'"), ("SET s text", b"-WRONGTYPE")])
def test_a_wait_ends_without_an_entry(kvd: Address, boss: Resp, end: str, answer: bytes) -> None:
    ask(boss, [["XGROUP", "CREATE", key, "g", "$", "MKSTREAM"] for key in ("other", "s")])
    lines = ["XREADGROUP GROUP g c BLOCK 0 STREAMS other s > >", "XREAD BLOCK 0 STREAMS s $"]
    with Resp(kvd) as worker:
        for line in lines if end.startswith("CLIENT") else lines[:1]:
            number = decode(say(worker, "CLIENT ID"))
            start_waiting(worker, boss, line)
            say(boss, end.format(number))
            assert worker.read().startswith(answer)
            assert say(worker, "PING") == b"+PONG\r\n"


def test_a_read_waits_within_a_pipeline(kvd: Address, boss: Resp) -> None:
    """Other writes between reads join a transaction, in which nothing waits."""
    say(boss, "XGROUP CREATE s g $ MKSTREAM")
    with Resp(kvd) as worker:
        read = encode(*"XREADGROUP GROUP g c BLOCK 0 STREAMS s >".split())
        worker.send(encode("XLEN", "s") + read + encode("XLEN", "s"))
        assert worker.read() == b":0\r\n"
        wait_until(lambda: b" flags=b" in say(boss, "CLIENT LIST"), "the client waits")
        say(boss, "XADD s 1 a b")
        assert b"1-0" in worker.read() and worker.read() == b":1\r\n"


def test_nothing_is_delivered_to_a_client_that_has_gone(kvd: Address, boss: Resp) -> None:
    say(boss, "XGROUP CREATE s g $ MKSTREAM")
    with Resp(kvd) as worker:
        start_waiting(worker, boss, "XREADGROUP GROUP g gone BLOCK 0 STREAMS s >")
    wait_until(lambda: b"cmd=xreadgroup" not in say(boss, "CLIENT LIST"), "the client is gone")
    say(boss, "XADD s 1 a b")
    assert b"1-0" in say(boss, "XREADGROUP GROUP g here STREAMS s >")


def test_a_script_does_not_wait(boss: Resp) -> None:
    script = """redis.call('XGROUP', 'CREATE', KEYS[1], 'g', '$', 'MKSTREAM')
        local none = redis.call('XREAD', 'BLOCK', 0, 'STREAMS', KEYS[1], '$')
        redis.call('XADD', KEYS[1], 7, 'a', 'b')
        return {none,
                redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'BLOCK', 0, 'STREAMS', KEYS[1], '>')}"""
    assert decode(boss.call("EVAL", script, 1, "s")) == [None, [[b"s", [[b"7-0", [b"a", b"b"]]]]]]


def test_a_read_that_names_a_stream_twice_waits_at_its_lowest_id(kvd):
    with Resp(kvd) as client, Resp(kvd) as reader:
        reader.send(encode(*"XREAD BLOCK 0 STREAMS twice other twice twice 9-0 $ 5-7 5-1".split()))
        wait_until(lambda: b"blocked_clients:1" in client.call("INFO"), "the read waits")
        ask(client, [["XADD", "twice", at, "f", "v"] for at in ("5-1", "5-2")])
        assert decode(reader.read()) == [[b"twice", [[b"5-2", [b"f", b"v"]]]]]


def test_trims_follow_the_size_of_blocks(kvd, any_redis):
    lines = [
        "CONFIG SET stream-node-max-entries 3", "DEL blocks",
        *(f"XADD blocks {i} f v" for i in range(1, 400)),
        *(f"XTRIM blocks MAXLEN ~ 10 {limit}" for limit in ("LIMIT 2", "LIMIT 8", "", "")),
        "CONFIG GET stream-node-max-entries", "CONFIG SET stream-node-max-entries 100"]
    commands = [line.split() for line in lines]
    with Resp(any_redis) as theirs, Resp(kvd) as ours:
        assert ask(ours, commands)[2:] == ask(theirs, commands)[2:]
