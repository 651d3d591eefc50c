"""kvd answers clients of redis as redis-server does, byte by byte, in both versions of RESP.
Commands are random (support/redis/redis_commands.py). KV_SEED=n replays one run."""

import random
import re
from pathlib import Path

import pytest

import redis_commands
from chance import seeded
from kvcluster import HOST, WITH_REDIS
from kvd_process import Kvd
from redis_server import version_of
from resp import Resp, Value, decode, encode

STEPS = 500


# ---------------------------------------------------------------- the same answers


def is_same(words: redis_commands.Words, theirs: bytes, ours: bytes) -> bool:
    if words[0] == "TTL" and b"-" not in theirs + ours:
        # The two servers read their clocks at different moments.
        return abs(int(theirs[1:]) - int(ours[1:])) <= 2
    if theirs.startswith(b"-ERR unknown command") and len(words) == 1:
        return ours.startswith(theirs[:-2])  # Redis 8.8 says nothing of absent arguments
    return theirs == ours


@pytest.mark.parametrize("protocol", [2, 3])
def test_answers_are_those_of_redis(any_redis: str, tmp_path: Path, protocol: int) -> None:
    r = seeded()
    with Kvd(tmp_path, WITH_REDIS) as node:
        node.wait_serving()
        with Resp(any_redis) as theirs, Resp((HOST, node.redis_port)) as ours:
            theirs.call("FLUSHALL")
            for side in (theirs, ours):
                side.call("HELLO", protocol)
            for number in range(STEPS):
                pipeline = [r.choice(redis_commands.ALL)(r) for _ in range(r.choice([1, 1, 3, 16]))]
                for side in (theirs, ours):
                    side.send(b"".join(encode(*words) for words in pipeline))
                answers = [(words, theirs.read(), ours.read()) for words in pipeline]
                trace = "\n".join(f"{words}: redis {a!r}, kvd {b!r}" for words, a, b in answers)
                assert all(is_same(*a) for a in answers), f"step {number}:\n{trace}"


def rows_of(client: Resp) -> dict[bytes, Value]:
    """Name, arity, flags and positions of keys of each command and part of a command."""
    rows: dict[bytes, Value] = {}

    def add(command: Value) -> None:
        assert isinstance(command, list) and isinstance(command[0], bytes)
        assert isinstance(command[9], list)
        rows[command[0]] = command[:6]
        for part in command[9]:
            add(part)

    commands = decode(client.call("COMMAND"))
    assert isinstance(commands, list)
    for one in commands:
        add(one)
    return rows


# Their flags or their arity are those of redis 7.0.
CHANGED_AFTER_7_0 = set(b"""blmove blpop brpop brpoplpush bzpopmax bzpopmin wait cluster|shards
    cluster|slots command|getkeys command|getkeysandflags""".split())


def test_command_tells_what_redis_tells(redis: str, kvd: tuple[str, int]) -> None:
    # What redis 7.0 does not have: the commands, and WITHSCORE.
    later = {b"client|setinfo", b"client|no-touch", b"zrank", b"zrevrank", b"waitaof",
             b"cluster|myshardid"}
    with Resp(redis) as theirs, Resp(kvd) as ours:
        known, rows = rows_of(theirs), rows_of(ours)
        # A redis that is no sentinel does not have them.
        later |= {name for name in rows if name.startswith((b"sentinel", b"commandlog"))}
        later |= {name for name in rows if re.match(rb"hp?(expire|ttl)|hpersist|json", name)}
        later |= {b"delex", b"delifeq", b"hgetdel", b"hgetex", b"hsetex", b"cl.throttle",
                  b"digest", b"msetex", b"xackdel", b"xdelex", b"client|capa"}
        later.add(b"migrate")  # kvd refuses it, so it has no keys
        assert len(rows) == len(set(rows)) > 100
        if version_of(theirs) >= (7, 2):
            later |= CHANGED_AFTER_7_0
        assert {name: known.get(name) for name in rows if name not in later} == \
            {name: row for name, row in rows.items() if name not in later}


def test_the_flags_of_keys_are_those_of_redis(any_redis: str, kvd: tuple[str, int]) -> None:
    lines = ["set k v get", "set k get", "bitfield k get u8 0", "bitfield k incrby u8 0 1",
             "sort a store b", "georadius a 0 0 1 m store b", "xread streams a b 0 0",
             "xreadgroup group g c streams a >", "delex k", "delex k ifeq v"]
    disputed = "hgetex", "hsetex", "sinterstore"  # among these servers
    with Resp(any_redis) as theirs, Resp(kvd) as ours:
        for name, (_, arity, *_) in rows_of(ours).items():
            words = name.decode().split("|")
            if words[0] not in ("bitfield", "delex", "migrate", *disputed):
                n_words = arity if arity > 0 else 2 - arity
                lines.append(" ".join(words + ["2"] * (n_words - len(words))))
        expected, got = ({line: decode(side.call("COMMAND", "GETKEYSANDFLAGS", *line.split()))
                          for line in lines} for side in (theirs, ours))
    known = [line for line in lines if isinstance(expected[line], list)]
    assert len(known) > 150
    assert {line: got[line] for line in known} == {line: expected[line] for line in known}


@pytest.mark.parametrize("protocol", [2, 3])
def test_lcs_is_that_of_redis(redis: str, kvd: tuple[str, int], protocol: int) -> None:
    r = random.Random(protocol)
    options = ["", "LEN", "IDX", "IDX WITHMATCHLEN", "IDX MINMATCHLEN 3", "IDX MINMATCHLEN -1",
               "LEN IDX", "MINMATCHLEN", "MINMATCHLEN x"]
    commands = [["RPUSH", "lcs:list", "x"], ["LCS", "lcs:list", "lcs:a"], ["INCR", "lcs:n"],
                ["MULTI"], ["LCS", "lcs:n", "lcs:n"], ["DEL", "lcs:n", "lcs:list"], ["EXEC"]]
    for _ in range(300):
        text = "".join(r.choices("abc", k=r.randrange(r.choice([20, 200]))))
        commands += [["SET", r.choice(["lcs:a", "lcs:b"]), text],
                     ["LCS", "lcs:a", "lcs:b", *r.choice(options).split()]]
    with Resp(redis) as theirs, Resp(kvd) as ours:
        for side in (theirs, ours):
            side.call("HELLO", protocol)
        for words in commands:
            assert ours.call(*words) == theirs.call(*words), words
        # The longest strings that Redis takes, and longer ones.
        for sizes in (11584, 11584), (3, 500_000), (500_000, 3), (11585, 11585):
            texts = ["".join(r.choices("abcd", k=size)) for size in sizes]
            for side in (theirs, ours):
                side.call("MSET", "lcs:a", texts[0], "lcs:b", texts[1])
            words = ["LCS", "lcs:a", "lcs:b", "IDX"]
            assert ours.call(*words) == theirs.call(*words), sizes


def test_the_node_is_the_master_of_every_sentinel_and_slot(
        kvd: tuple[str, int]) -> None:
    host, port = kvd[0].encode(), kvd[1]
    with Resp(kvd) as ours:
        assert decode(ours.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "any")) == \
            [host, b"%d" % port]
        masters = decode(ours.call("SENTINEL", "MASTERS"))
        assert isinstance(masters, list) and isinstance(masters[0], list)
        assert masters[0][2:6] == [b"ip", host, b"port", b"%d" % port]
        slots = decode(ours.call("CLUSTER", "SLOTS"))
        assert isinstance(slots, list) and isinstance(slots[0], list)
        assert slots[0][:2] == [0, 16383]
        assert isinstance(slots[0][2], list) and slots[0][2][:2] == [host, port]
        # redis-server tells the slots of keys only when it is in a cluster: these are from its
        # specification.
        assert ours.call("CLUSTER", "KEYSLOT", "123456789") == b":12739\r\n"
        slots = [ours.call("CLUSTER", "KEYSLOT", key) for key in ("a{user}b", "user")]
        assert slots[0] == slots[1]
        assert ours.call("CLUSTER", "KEYSLOT", "{}a") != ours.call("CLUSTER", "KEYSLOT", "")


# ---------------------------------------------------------------- walks


def walk(client: Resp, *options: str | int) -> list[bytes]:
    found: list[bytes] = []
    cursor: bytes = b"0"
    while True:
        answer = decode(client.call("SCAN", cursor, *options))
        assert isinstance(answer, list) and isinstance(answer[0], bytes)
        assert isinstance(answer[1], list)
        found += [key for key in answer[1] if isinstance(key, bytes)]
        cursor = answer[0]
        if cursor == b"0":
            return found
        assert int(cursor) < 2**53


@pytest.mark.parametrize("database", [0, 3])
def test_scan_finds_each_key_once(kvd: tuple[str, int], database: int) -> None:
    with Resp(kvd) as client:
        client.call("SELECT", database)
        client.call("FLUSHDB")
        names = [b"user:%d" % i for i in range(250)] + [b"\xff\xffz", b"\xff", b"\x00"]
        client.send(b"".join(encode("SET", name, 1) for name in names))
        assert {client.read() for _ in names} == {b"+OK\r\n"}
        assert sorted(walk(client)) == sorted(names)
        assert sorted(walk(client, "COUNT", 1000)) == sorted(names)
        assert sorted(walk(client, "MATCH", "user:1?")) == [b"user:%d" % i for i in range(10, 20)]
        assert walk(client, "TYPE", "hash") == []
        assert decode(client.call("KEYS", "*9")) == sorted(n for n in names if n.endswith(b"9"))
        assert client.call("DBSIZE") == b":%d\r\n" % len(names)
        assert client.call("SCAN", "x") == b"-ERR invalid cursor\r\n"
        client.call("FLUSHDB")
        assert client.call("DBSIZE") == b":0\r\n"


# ---------------------------------------------------------------- order


def test_a_pipeline_sees_its_own_writes(kvd: tuple[str, int]) -> None:
    """RE1 and RE2: reads and writes by turns, with what is answered at once between them."""
    with Resp(kvd) as client:
        n = 500
        client.send(b"".join(
            encode("SET", "order", i) + encode("ECHO", i) + encode("GET", "order")
            for i in range(n)))
        for i in range(n):
            size = len(str(i))
            assert client.read() == b"+OK\r\n"
            assert client.read() == client.read() == b"$%d\r\n%d\r\n" % (size, i)


def test_what_came_before_quit_is_answered(kvd: tuple[str, int]) -> None:
    with Resp(kvd) as client:
        client.send(encode("SET", "quit", 1) + encode("GET", "quit"))
        client.send(encode("QUIT") + encode("PING"))
        answers = [client.read() for _ in range(4)]
        assert answers == [b"+OK\r\n", b"$1\r\n1\r\n", b"+OK\r\n", b""]


def test_watch_holds_what_follows(kvd: tuple[str, int]) -> None:
    with Resp(kvd) as one, Resp(kvd) as two:
        one.call("SET", "watched", 1)
        assert one.call("WATCH", "watched") == b"+OK\r\n"
        assert two.call("SET", "watched", 2) == b"+OK\r\n"
        one.send(encode("MULTI") + encode("SET", "watched", 3) + encode("EXEC"))
        assert [one.read() for _ in range(3)] == [b"+OK\r\n", b"+QUEUED\r\n", b"*-1\r\n"]
        assert one.call("GET", "watched") == b"$1\r\n2\r\n"


# ---------------------------------------------------------------- bad input


@pytest.mark.parametrize("data", [
    b"*x\r\n",
    b"*1\r\nGET\r\n",
    b"*1\r\n$-5\r\n",
    b"set a \"b\r\n",
    b"POST / HTTP/1.1\r\nHost: x\r\n\r\n",
    b"PING\r\n*1\r\n$x\r\nPING\r\n",
])
def test_bad_input_ends_as_in_redis(redis: str, kvd: tuple[str, int], data: bytes) -> None:
    answers = []
    for address in (redis, kvd):
        with Resp(address) as client:
            client.send(data)
            answers.append(client.file.read())
    assert answers[0] == answers[1]


def test_half_a_command_disturbs_nobody(kvd: tuple[str, int], tmp_path: Path) -> None:
    with Resp(kvd) as half, Resp(kvd) as other:
        half.send(b"*3\r\n$3\r\nSET\r\n$4\r\nhalf\r\n$1000000\r\n" + b"x" * 1000)
        assert other.call("GET", "half") == b"$-1\r\n"
        half.send(b"x" * 999000 + b"\r\n")
        assert half.read() == b"+OK\r\n"
        assert other.call("STRLEN", "half") == b":1000000\r\n"
