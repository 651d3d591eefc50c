"""Scripts, functions and SORT answer as in redis-server, byte by byte, in both versions of RESP.
Most commands are random (support/redis/redis_scripts.py). KV_SEED=n replays one run."""

import hashlib
import itertools
import random
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

import redis_commands
import redis_scripts
import redis_types
from kvcluster import WITH_REDIS, Cluster, wait_until
from redis_server import version_of
from redis_types import Words, comparable
from resp import Resp, ask, decode, parts

STEPS = 40
# Later versions run them in a script without waiting, as kvd does.
REFUSED_BY_7_0 = {"BLPOP", "BRPOP", "BLMOVE", "BRPOPLPUSH", "BZPOPMIN", "BZPOPMAX"}
Both = tuple[Resp, Resp]


@pytest.fixture(params=[2, 3])
def both(redis: str, kvd: tuple[str, int], request: pytest.FixtureRequest) -> Iterator[Both]:
    """Redis and kvd, with the same keys and without scripts."""
    with Resp(redis) as theirs, Resp(kvd) as ours:
        for side in (theirs, ours):
            ask(side, [["HELLO", request.param], ["FLUSHALL"], ["SCRIPT", "FLUSH"],
                       ["FUNCTION", "FLUSH"], *redis_types.FIXED.values()])
        yield theirs, ours


def ask_in_multi(side: Resp, pipeline: list[Words]) -> list[bytes]:
    answers = ask(side, [["MULTI"], *pipeline, ["EXEC"]])
    return parts(answers[-1])[1] or answers[1:-1]


def is_same(words: Words, theirs: bytes, ours: bytes) -> bool:
    """Of two errors kvd tells the one in the words, redis sometimes that of the key."""
    name = str(words[3]) if words[0] == "EVAL" and words[2] == 0 and words[3:] else ""
    if name == "TTL" and theirs[:1] == ours[:1] == b":":
        # The two servers read their clocks at different moments.
        return abs(int(theirs[1:]) - int(ours[1:])) <= 60
    return comparable([name], theirs) == comparable([name], ours) or \
        (name != "" and theirs.startswith(b"-WRONGTYPE") and ours.startswith(b"-ERR"))


def check(both: Both, pipeline: list[Words], in_multi: bool = False) -> None:
    theirs, ours = ((ask_in_multi if in_multi else ask)(side, pipeline) for side in both)
    differences = [f"{words}:\n redis {a!r}\n kvd   {b!r}"
                   for words, a, b in zip(pipeline, theirs, ours, strict=True)
                   if not is_same(words, a, b)]
    assert not differences, "\n".join(differences)


def test_sort(both: Both, r: random.Random) -> None:
    for database in (0, 3):
        check(both, [["SELECT", database], *redis_scripts.SORTED])
        for step in range(STEPS // 2):
            commands = [redis_scripts.sorts(r) for _ in range(20)]
            check(both, [redis_scripts.wrapped(r, words) if step % 5 == 0 else words
                         for words in commands], in_multi=step % 4 == 0)
    check(both, [["COMMAND", "GETKEYS", *words.split()] for words in (
        "sort a", "sort a by store get store", "sort a store b limit 0 1 store c", "sort_ro a")])


def test_commands_within_scripts(both: Both, r: random.Random) -> None:
    kinds = [*redis_types.ALL, redis_commands.strings, redis_commands.numbers, redis_commands.keys,
             redis_commands.times, redis_commands.decimals]
    # The generators rely on the keys of redis_types.FIXED.
    left_out = {"FLUSHDB", "FLUSHALL"} | (REFUSED_BY_7_0 if version_of(both[0]) < (7, 2) else set())
    for step in range(STEPS):
        commands = [words for _ in range(20) if (words := r.choice(kinds)(r))[0] not in left_out]
        # Plain reads between the scripts make groups of them.
        check(both, [redis_scripts.wrapped(r, words) if r.random() < 0.9 else ["GET", "string:1"]
                     for words in commands], in_multi=step % 4 == 0)
    check(both, [redis_scripts.wrapped(r, [name]) for name in ("DBSIZE", "FLUSHDB", "DBSIZE")])


@pytest.mark.parametrize("version", [2, 3])
def test_values(both: Both, version: int) -> None:
    check(both, [["EVAL", f"redis.setresp({version}) return {value}", 1, "key", "a", ""]
                 for value in redis_scripts.VALUES])


def test_errors(both: Both) -> None:
    check(both, [[command, text.strip(), 1, "key"] for command in ("EVAL", "EVAL_RO")
                 for text in redis_scripts.FAILURES + redis_scripts.SHEBANGS])


def test_stored_scripts(both: Both) -> None:
    text = "return redis.call('incr', KEYS[1])"
    sha1, other = (hashlib.sha1(one.encode()).hexdigest() for one in (text, "return 1"))
    exists: Words = ["SCRIPT", "EXISTS", sha1, other, "x", ""]
    calls: list[Words] = [["EVALSHA", sha1, 1, "n"], ["EVALSHA", sha1.upper(), 1, "n"],
                          ["EVALSHA_RO", sha1, 1, "n"], ["EVALSHA_RO", other, 0], exists]
    wrong = ["EVAL x x", "EVAL x -1", "EVAL x 1", "EVALSHA x x", f"EVALSHA {sha1} 2 a", "SCRIPT x",
             "SCRIPT LOAD +", "SCRIPT FLUSH x", "SCRIPT KILL",
             "COMMAND GETKEYS eval x 0", "COMMAND GETKEYS fcall x 1 a b",
             "COMMAND GETKEYSANDFLAGS eval x 1 a", "COMMAND GETKEYSANDFLAGS eval_ro x 1 a"]
    for in_multi in (False, True):
        check(both, [*calls, ["SCRIPT", "LOAD", text], ["EVAL_RO", "return 1", 0], *calls,
                     ["FLUSHALL"], ["DBSIZE"], ["SCAN", 0], *calls, ["SCRIPT", "FLUSH", "sync"],
                     *calls], in_multi)
    check(both, [list(line.split()) for line in wrong])
    for word in ("no", "x"):
        # Redis refuses it in a pipeline.
        check(both, [["SCRIPT", "DEBUG", word]])


def test_functions(both: Both, r: random.Random) -> None:
    check(both, [["FUNCTION", "LOAD", text] for text in redis_scripts.WRONG_LIBRARIES])
    for step in range(STEPS // 2):
        check(both, [redis_scripts.functions(r) for _ in range(20)])
        check(both, [["FCALL", "add", 1, "n", 1], ["FUNCTION", "DELETE", "a"], ["GET", "n"]], True)


def test_each_restores_the_libraries_of_the_other(both: Both) -> None:
    texts = [redis_scripts.library("a", redis_scripts.ADD, "--" + "compressible " * 99),
             redis_scripts.library("b", redis_scripts.PEEK)]
    listed: list[Words] = [["FUNCTION", "LIST", "WITHCODE", "LIBRARYNAME", name] for name in "abc"]
    check(both, [["FUNCTION", "LOAD", text] for text in texts])
    for payload in [side.call("FUNCTION", "DUMP").split(b"\r\n", 1)[1][:-2] for side in both]:
        restore: Words = ["FUNCTION", "RESTORE", payload]
        check(both, [["FUNCTION", "FLUSH"], restore, *listed, ["FUNCTION", "DELETE", "a"], restore,
                     *listed, ["FUNCTION", "LOAD", redis_scripts.LIBRARIES[4]],
                     [*restore, "REPLACE"], *listed, [*restore, "flush"], *listed,
                     ["FUNCTION", "RESTORE", payload[1:], "FLUSH"], ["FCALL", "add", 1, "n", 2]])


def test_info_counts_what_is_stored(both: Both) -> None:
    def counts(side: Resp) -> list[bytes]:
        return re.findall(rb"number_of_\w+:\d+", side.call("INFO", "memory"))

    library = redis_scripts.library("a", redis_scripts.ADD, redis_scripts.PEEK)
    check(both, [["FUNCTION", "LOAD", library], *[["EVAL", f"return {n}", 0] for n in range(3)]])
    wait_until(lambda: counts(both[1]) == counts(both[0]) != [], "the node's status has them")


def test_categories(redis: str, kvd: tuple[str, int]) -> None:
    with Resp(redis) as theirs, Resp(kvd) as ours:
        for name in "eval eval_ro fcall_ro script|load function|load function|list sort".split():
            rows = [decode(side.call("COMMAND", "INFO", name)) for side in (theirs, ours)]
            assert rows[0][0][6] == rows[1][0][6], name


def load(side: Resp, body: str) -> bytes:
    return side.call("FUNCTION", "LOAD", "REPLACE", "#!lua name=body\n" + body)


def test_an_endless_body_is_stopped(both: Both) -> None:
    assert b"FUNCTION LOAD timeout" in load(both[1], "while true do end")


def test_a_body_keeps_the_globals_that_redis_lacks(kvd: tuple[str, int]) -> None:
    body = ("local r = redis "
            "r.register_function(string.lower('F'), function() return r.call('ping') end)")
    with Resp(kvd) as client:
        assert decode(load(client, body)) == b"body"
        assert client.call("FCALL", "f", 0) == b"+PONG\r\n"
        assert b"user_function:2: own reason" in load(client, body + " error('own reason')")


def test_only_a_body_has_register_function(both: Both) -> None:
    text = "return type(redis.register_function)"
    for side in both:
        load(side, f"redis.register_function('f', function() {text} end)")
        assert ask(side, [["FCALL", "f", 0], ["EVAL", text, 0]]) == [b"$3\r\nnil\r\n"] * 2
    for name in "redis", "server":
        answer = load(both[1], f"local api = {name} api.register_function('f', 1)")
        assert f"argument to {name}.register_function".encode() in answer


def test_a_recursive_result_is_cut(kvd: tuple[str, int]) -> None:
    with Resp(kvd) as client:
        text = "redis.call('set', 'k', 7) local t = {} t[1] = {t} return t"
        answer = client.call("EVAL", text, 0)
        assert answer == b"*1\r\n" * 128 + b"-ERR reached lua stack limit\r\n"
        assert decode(client.call("GET", "k")) == b"7"
        assert b"is stopped" in client.call("EVAL", "local t = {} t[1], t[2] = t, t return t", 0)


def test_allow_oom_has_a_bounded_room_above_the_limit(tmp_path: Path) -> None:
    text = "#!lua flags=%s\nreturn redis.call('set', KEYS[1], ('x'):rep(1000000))"
    with Cluster(tmp_path, nodes=1, options=[WITH_REDIS]) as one, one.leader().redis() as client:
        client.call("CONFIG", "SET", "maxmemory", 1)
        assert client.call("EVAL", text % "", 1, "k").startswith(b"-OOM")
        answers = [client.call("EVAL", text % "allow-oom", 1, i)[:3] for i in range(6)]
        assert answers == [b"+OK"] * 4 + [b"-OO"] * 2
        assert client.call("SET", "k", 1).startswith(b"-OOM")


def counts_of(side: Resp) -> set[bytes]:
    info = re.sub(rb"usec\w*=[\d.]+,", b"", side.call("INFO", "commandstats", "errorstats"))
    return set(re.findall(rb"(?:cmd|error)stat_(?!config|info|monitor)\S+", info))


def monitored(monitor: Resp, client: Resp) -> list[bytes]:
    """Returns the calls of scripts that the monitor has got since the last time."""
    client.call("ECHO", "end")
    lines = itertools.takewhile(lambda line: b'"ECHO" "end"' not in line, iter(monitor.read, b""))
    return [line.split(b" ", 1)[1].strip() for line in lines if b" lua] " in line]


def test_calls_are_monitored_and_counted(redis: str, kvd: tuple[str, int]) -> None:
    def observe(address: str | tuple[str, int]) -> tuple[list[bytes], set[bytes]]:
        with Resp(address) as client, Resp(address) as monitor:
            monitor.call("MONITOR")
            ask(client, [["SELECT", 2], ["CONFIG", "RESETSTAT"]])
            for text in ("redis.call('set', 'k', 'a\\r\\n\\27') redis.call('expire', 'k', 99)",
                         "redis.pcall('lpop', 'k') redis.call('lpop', 'k')",
                         "return redis.pcall('incr', 'k')",
                         "redis.pcall('auth', 'secret') redis.pcall('get') redis.pcall('nosuch')"):
                client.call("EVAL", text, 0)
            return monitored(monitor, client), counts_of(client)

    lines, counts = observe(kvd)
    assert (lines, counts) == observe(redis) and len(lines) == 5


def test_a_long_read_is_counted_once_and_shown_in_part(kvd: tuple[str, int]) -> None:
    with Resp(kvd) as client, Resp(kvd) as monitor:
        sha1 = decode(client.call("SCRIPT", "LOAD", "for i = 1, 50000 do redis.call('get', i) end"))
        monitor.call("MONITOR")
        client.call("CONFIG", "RESETSTAT")
        assert client.call("EVALSHA_RO", sha1, 0) == b"$-1\r\n"
        *lines, last = monitored(monitor, client)
        assert lines == [b'[0 lua] "get" "%d"' % (i + 1) for i in range(len(lines))]
        assert last == b'[0 lua] "(omitted calls)" "%d"' % (50000 - len(lines))
        assert len(lines) > 20000
        assert b"cmdstat_get:calls=50000," in client.call("INFO", "commandstats")
        assert b"usec_get:" not in client.call("INFO", "latencystats")


def test_a_follower_shows_calls_but_not_those_of_a_replay(tmp_path: Path) -> None:
    with Cluster(tmp_path, options=[WITH_REDIS]) as cluster:
        node = cluster.followers()[0]
        for n in b"1", b"2":
            with node.redis() as client, node.redis() as monitor:
                monitor.call("MONITOR")
                client.call("EVAL", "redis.call('incr', 'n')", 0)
                assert decode(client.call("GET", "n")) == n
                assert monitored(monitor, client) == [b'[0 lua] "incr" "n"']
                assert b"cmdstat_incr:calls=1," in client.call("INFO", "commandstats")
            node.terminate()
            node.start()
            cluster.wait_serving()


def test_logged_scripts_count_as_memory_of_connections(tmp_path: Path) -> None:
    def charged() -> float:
        return alone.leader().metrics()['kvd_memory_bytes{part="connections"}']

    with Cluster(tmp_path, nodes=1, options=[WITH_REDIS]) as alone:
        with alone.leader().redis() as client:
            client.call("CONFIG", "SET", "slowlog-log-slower-than", 0, "slowlog-max-len", 9999)
            for _ in range(300):
                client.call("EVALSHA", "none", 0, *["x" * 128] * 29)
            wait_until(lambda: charged() > 250000, "the log is charged")
            client.call("SLOWLOG", "RESET")
        wait_until(lambda: charged() < 150000, "the charge is given back")
