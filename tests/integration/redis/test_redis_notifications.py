"""Keyspace notifications and client tracking: what random commands cause is compared with
redis-server, and nothing is missed when other nodes write or a leader dies. KV_SEED=n replays."""

from collections.abc import Iterator
from contextlib import ExitStack

import pytest

import redis_commands
import redis_types
from chance import seeded
from kvcluster import HOST, WITH_REDIS, kv, wait_until
from resp import Resp, ask, decode, encode, parts, say

OK = b"+OK\r\n"
pytestmark = pytest.mark.cluster(options=[WITH_REDIS, "--net-threads=2"])


@pytest.fixture
def connect() -> Iterator:
    """Connects to a node or to redis-server, and sends commands that must succeed."""
    with ExitStack() as stack:
        def make(where, *lines):
            address = where if isinstance(where, str) else (HOST, where.ports["redis"])
            client = stack.enter_context(Resp(address))
            for line in lines:
                assert say(client, line)[:1] != b"-", line
            return client
        yield make


# ---------------------------------------------------------------- keyspace notifications


def events(writer, listener):
    """Channel and payload of what the listener has got until now."""
    writer.call("PUBLISH", "__key:end", "")
    heard = []
    while (message := decode(listener.read()))[-2] != b"__key:end":
        heard.append(b" ".join(message[-2:]).decode(errors="replace"))
    return heard


def test_events_are_those_of_redis(redis, cluster, connect):
    r = seeded()
    setup = "FLUSHALL", "CONFIG SET notify-keyspace-events KEAn"
    sides = [(connect(writes, *setup), connect(listens, "PSUBSCRIBE __key*"))
             for writes, listens in ((redis, redis), (cluster.leader(), cluster.followers()[0]))]
    makers = [*redis_commands.ALL[:7], redis_types.hashes, redis_types.lists, redis_types.sets,
              redis_types.zsets, redis_types.zsets, redis_types.pops]
    n_events = 0
    for step in range(40):
        commands = [r.choice(makers)(r) for _ in range(25)]
        # The clock decides whether a condition holds for two equal ttls.
        commands = [words[:3] if "EXPIRE" in str(words[0]).upper() else words for words in commands]
        # Within a transaction no pop waits.
        alone = [words for words in commands[8:] if not str(words[0]).upper().startswith("B")]
        commands = [["MULTI"], *commands[:8], ["EXEC"], *alone]
        # A mark after each command shows where the lists differ.
        marked = [w for words in commands for w in (words, ["PUBLISH", "__key:after", str(words)])]
        heard = []
        for writer, listener in sides:
            writer.send(b"".join(encode(*words) for words in marked))
            for _ in marked:
                writer.read()
            heard.append(events(writer, listener))
        assert heard[1] == heard[0], f"step {step}"
        n_events += len(heard[0]) - len(commands)
    assert n_events > 200


RARE = """
    SET a 1 | MOVE a 3 | SELECT 3 | COPY a b DB 0 | RENAME a c | SELECT 0 | GETEX b EX 100
    GETEX b PERSIST | SETBIT bits 9 1 | BITOP NOT flipped bits | BITOP AND flipped none
    BITFIELD bits INCRBY u8 0 1 | PFADD h x | PFADD h x | PFMERGE h2 h | GEOADD g 13 38 p
    GEOSEARCHSTORE near g FROMLONLAT 13 38 BYRADIUS 1 km | GEORADIUS g 13 38 1 km STORE near
    GEORADIUS g 0 0 1 km STORE near | RPUSH l 2 1 | SORT l STORE sorted | SORT none STORE sorted
    XADD s 1-1 f v | XADD s MAXLEN 1 2-1 f v | XADD s 3-1 f v | XTRIM s MAXLEN 1 | XTRIM s MAXLEN 1
    XGROUP CREATE s g 0 | XGROUP CREATECONSUMER s g c | XREADGROUP GROUP g c STREAMS s >
    XGROUP SETID s g 0 | XREADGROUP GROUP g d STREAMS s > | XCLAIM s g e 0 3-1 | XACK s g 3-1
    XGROUP DELCONSUMER s g c | XGROUP DELCONSUMER s g c | XGROUP DESTROY s g | XGROUP DESTROY s g
    XDEL s 3-1 | XSETID s 9-9 | XGROUP CREATE s2 g 0 MKSTREAM | FLUSHDB | SET a 1 | FLUSHALL
"""


def test_events_of_other_commands_are_those_of_redis(redis, cluster, connect):
    script = "redis.call('rpush', KEYS[1], 1) redis.call('publish', '__key:s', 2) " \
        "redis.pcall('incr', KEYS[1]) redis.call('lpop', KEYS[1])"
    dumper = connect(redis, "FLUSHALL", "SET text x", "RPUSH list x y", "XADD stream 1-1 f v")
    commands = [line.split() for line in RARE.replace("\n", "|").split("|") if line.strip()]
    commands.append(["EVAL", script, 1, "l"])
    for key in ("text", "list", "stream"):
        payload = decode(dumper.call("DUMP", key))
        commands += [["RESTORE", key, 0, payload], ["RESTORE", key, 99999, payload, "REPLACE"]]
    setup = "FLUSHALL", "CONFIG SET notify-keyspace-events EAn"
    sides = [(connect(where, *setup), connect(where, "PSUBSCRIBE __key*"))
             for where in (redis, cluster.leader())]
    heard = [[(words[:3], writer.call(*words)[:1], events(writer, listener)) for words in commands]
             for writer, listener in sides]
    assert not "\n".join(f"redis {a}, kvd {b}" for a, b in zip(*heard) if a != b)


def test_the_setting_has_the_letters_of_redis(redis, cluster, connect):
    theirs, ours = connect(redis), connect(cluster.followers()[0])
    name = "notify-keyspace-events"
    for letters in ("KEA", "Ex", "gnK$", "AKEm", "dtxehszl$g", "Q", ""):
        for words in (["SET", name, letters], ["GET", name]):
            assert ours.call("CONFIG", *words) == theirs.call("CONFIG", *words), letters


def test_all_protocols_notify_and_only_of_what_took_effect(cluster, connect):
    node = cluster.leader()
    writer = connect(node, "FLUSHALL", "CONFIG SET notify-keyspace-events E$gxlh")
    listener = connect(cluster.followers()[0], "PSUBSCRIBE __key*")
    client = node.client()
    put = kv.Request(put=kv.Put(key=b"undone", value=b"x"))
    push = kv.Request(list_push=kv.ListPush(key=b"undone", elements=[b"x"]))
    publish = kv.Request(publish=kv.Publish(topic=b"__key:undone", transient=True))
    failing = kv.Request(txn=kv.Txn(then=[publish, put, push]))
    assert client.call(txn=kv.Txn(then=[failing], each_alone=True)).code == kv.OK
    assert client.call(txn=kv.Txn(then=[publish, put, push])).code == kv.WRONG_TYPE
    assert client.call(txn=kv.Txn(then=[put, push], each_alone=True)).code == kv.OK
    prefix = kv.KeyRange(start=b"un", special=kv.KeyRange.PREFIX)
    assert client.call(delete=kv.Delete(ranges=[prefix])).code == kv.OK
    assert events(writer, listener) == ["__keyevent@0__:set undone", "__keyevent@0__:del undone"]

    def next_events(n):
        return [b" ".join(decode(listener.read())[2:])[len("__keyevent@"):] for _ in range(n)]

    for line in ("SELECT 2", "SET short x PX 1"):
        say(writer, line)
    assert next_events(3) == [b"2__:set short", b"2__:expire short", b"2__:expired short"]
    for line in ("HSET h f v", "HPEXPIRE h 1 FIELDS 1 f"):
        say(writer, line)
    assert next_events(4) == [b"2__:hset h", b"2__:hexpire h", b"2__:hexpired h", b"2__:del h"]


def test_eviction_notifies_and_invalidates(cluster, connect):
    node = cluster.leader()
    writer = connect(node, "FLUSHALL", "CONFIG SET notify-keyspace-events Ee", "HELLO 3",
                     "SET memcached/old 1", "CLIENT TRACKING ON NOLOOP", "GET memcached/old")
    listener = connect(node, "PSUBSCRIBE __key*")
    quota = kv.Quota(prefix=b"memcached/", keys=1)
    assert node.client().call(quota_set=kv.QuotaSet(quota=quota)).code == kv.OK
    pushes = answer_and_pushes(writer, "SET", "memcached/new", 1)[1]
    assert decode(listener.read())[2:] == [b"__keyevent@0__:evicted", b"memcached/old"]
    assert pushes + pushes_of(writer) == [invalid("memcached/old")]


# ---------------------------------------------------------------- client tracking


def invalid(key):
    return b">2\r\n$10\r\ninvalidate\r\n" + encode(key)


def answer_and_pushes(client, *words):
    client.send(encode(*words))
    pushes = []
    while (answer := client.read())[:1] == b">":
        pushes.append(answer)
    return answer, pushes


def pushes_of(client):
    """A read follows all earlier writes, and so their invalidations."""
    return answer_and_pushes(client, "DBSIZE")[1]


def keys_of(pushes):
    return {key for push in pushes for key in parts(parts(push)[1][1])[1] or [None]}


@pytest.mark.parametrize("options", ["", "OPTIN", "OPTOUT", "NOLOOP", "BCAST PREFIX k1 PREFIX k2",
                                     "BCAST NOLOOP"])
def test_invalidations_are_those_of_redis(redis, cluster, connect, options):
    r = seeded()
    first, second = cluster.followers()
    sides = [(connect(writes, "FLUSHALL"),
              connect(reads, "HELLO 3", "DBSIZE", f"CLIENT TRACKING ON {options}"))
             for writes, reads in ((redis, redis), (first, second))]
    n_keys = 0
    for step in range(25):
        a, b, c = (f"k{r.randrange(4)}" for _ in range(3))
        reads = r.choice([[f"GET {a}"], [f"MGET {a} {b}"], [f"TTL {a}", f"EXISTS {b}"],
                          ["MULTI", f"STRLEN {a}", f"TYPE {b}", "EXEC"]])
        if "OPT" in options and r.random() < 0.6:
            reads.insert(0, f"CLIENT CACHING {'YES' if options == 'OPTIN' else 'NO'}")
        write = r.choice([f"INCR {c}", f"MSET {b} {step} {c} 1", f"DEL {b} {c}"] * 4 + ["FLUSHDB"])
        is_own = r.random() < 0.3
        heard = []
        for writer, reader in sides:
            pushes = [p for line in reads for p in answer_and_pushes(reader, *line.split())[1]]
            pushes += answer_and_pushes(reader if is_own else writer, *write.split())[1]
            # Redis sends those of prefixes when its turn ends.
            heard.append(keys_of(pushes + pushes_of(reader) + pushes_of(reader)))
        assert heard[1] == heard[0], f"step {step}: {reads}, {write}"
        n_keys += len(heard[0])
    assert n_keys > 0


@pytest.mark.parametrize("setup, lines", [
    (["CLIENT TRACKING ON NOLOOP"], ["MULTI", "SET own {}", "GET own", "EXEC"]),
    (["CLIENT TRACKING ON NOLOOP", "READONLY"], ["SET own {}", "GET own"]),
    (["CLIENT TRACKING ON BCAST NOLOOP", "READONLY"], ["SET own {}", "GET own"])])
def test_noloop_leaves_no_stale_value(cluster, connect, setup, lines):
    """A follower often has the leader's answer to a write before it applies the write."""
    writer = connect(cluster.leader())
    reader = connect(cluster.followers()[0], "HELLO 3", *setup)

    def is_invalidated():
        words = ["READWRITE"], ["DBSIZE"], *(line.split() for line in setup[1:])
        return any([answer_and_pushes(reader, *each)[1] for each in words])

    for n in range(15):
        for line in lines:
            answer = answer_and_pushes(reader, *line.format(n).split())[0]
        if not is_invalidated():
            assert answer.endswith(b"\r\n%d\r\n" % n)
            say(writer, "SET own other")
            assert is_invalidated()


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_an_own_push_follows_the_reply(cluster, connect, role):
    node = cluster.leader() if role == "leader" else cluster.followers()[0]
    other = connect(node, "FLUSHALL")
    client = connect(node, "HELLO 3", "SUBSCRIBE me", "CLIENT TRACKING ON")
    for n in range(1, 20):
        say(client, "EXISTS a b done")
        assert [say(client, "INCR a"), client.read()] == [b":%d\r\n" % n, invalid("a")]
        answers = ask(client, [["MULTI"], ["INCR", "b"], ["PUBLISH", "me", "hi"], ["EXEC"]])
        assert decode(answers[-1]) == [n, 1]
        assert [decode(client.read())[-1] for _ in range(2)] == [b"hi", [b"b"]]
        client.send(encode("BLMOVE", "jobs", "done", "LEFT", "LEFT", 0))
        wait_until(lambda: b"blocked_clients:1" in say(other, "INFO clients"), "the pop waits")
        say(other, "RPUSH jobs job")
        assert [decode(client.read()), client.read()] == [b"job", invalid("done")]


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_an_own_push_follows_a_reply_that_is_rendered_in_slices(cluster, connect, role):
    node = cluster.leader() if role == "leader" else cluster.followers()[0]
    value = "v" * 100_000
    client = connect(node, "HELLO 3", f"SET a {value}", "CLIENT TRACKING ON")
    for _ in range(20):
        say(client, "EXISTS a")
        assert decode(say(client, f"SET a {value} GET")) == value.encode()
        assert client.read() == invalid("a")


def test_a_foreign_invalidation_precedes_the_reply_to_a_later_write(cluster, connect):
    other = connect(cluster.leader(), "FLUSHALL")
    client = connect(cluster.leader(), "HELLO 3", "CLIENT TRACKING ON")
    for _ in range(100):
        answer_and_pushes(client, "GET", "data")
        other.send(encode("MSET", "data", 1, "ready", 1))
        answer, pushes = answer_and_pushes(client, "DEL", "ready")
        assert other.read() == OK
        assert pushes == [invalid("data")] * decode(answer)
        say(other, "DEL ready")


def test_the_words_of_tracking_are_those_of_redis(redis, cluster, connect):
    lines = """CACHING YES | TRACKING X | TRACKING ON X | TRACKING ON PREFIX a
        TRACKING ON REDIRECT x
        TRACKING ON REDIRECT 999999 | TRACKING ON BCAST OPTIN | TRACKING ON OPTIN OPTOUT
        TRACKING ON BCAST PREFIX a PREFIX ab | TRACKING ON BCAST PREFIX c PREFIX a NOLOOP
        TRACKING ON BCAST PREFIX ca | TRACKING ON BCAST PREFIX b | TRACKING ON | TRACKING OFF
        TRACKING ON OPTIN | CACHING NO | CACHING X | CACHING YES | TRACKING ON OPTOUT | TRACKING OFF
        TRACKING ON BCAST | TRACKING OFF"""
    theirs, ours = connect(redis, "HELLO 3"), connect(cluster.leader(), "HELLO 3")
    for line in lines.replace("\n", "|").split("|"):
        for words in (line, "TRACKINGINFO", "GETREDIR"):
            assert say(ours, f"CLIENT {words}") == say(theirs, f"CLIENT {words}"), line


def test_invalidations_are_redirected(cluster, connect):
    node = cluster.leader()
    writer, target = connect(node), connect(node)
    number = decode(say(target, "CLIENT ID"))
    say(target, "SUBSCRIBE __redis__:invalidate")
    # So many that both threads have some.
    readers = [connect(node, "HELLO 3", f"CLIENT TRACKING ON REDIRECT {number}", f"GET r{i}",
                       "GET z") for i in range(12)]
    writer.call("MSET", *(word for i in range(12) for word in (f"r{i}", 1)))
    assert sorted(decode(target.read()) for _ in readers) == \
        sorted([b"message", b"__redis__:invalidate", [b"r%d" % i]] for i in range(12))
    assert say(target, "QUIT") == OK and target.read() == b""
    say(writer, "SET z 1")
    assert pushes_of(readers[0]) == [b">2\r\n$21\r\ntracking-redir-broken\r\n:%d\r\n" % number]
    assert b"broken_redirect" in say(readers[0], "CLIENT TRACKINGINFO")


def test_expiry_scripts_and_limits_invalidate(cluster, connect):
    writer = connect(cluster.leader(), "FLUSHALL")
    reader = connect(cluster.followers()[0], "HELLO 3", "SELECT 5", "DBSIZE", "CLIENT TRACKING ON",
                     "GET a")
    for line in ("SET a other-database", "SELECT 5"):
        say(writer, line)
    assert pushes_of(reader) == []
    say(writer, "SET short x PX 300")
    if say(reader, "GET short") != b"_\r\n":  # unless the machine was too slow
        assert reader.read() == invalid("short")
    reader.call("EVAL", "return redis.call('get', KEYS[1])", 1, "scripted")
    say(writer, "SET scripted 1")
    assert pushes_of(reader) == [invalid("scripted")]
    for line in ("CLIENT TRACKING OFF", "CLIENT TRACKING ON"):
        say(reader, line)
    reader.call("EXISTS", *(f"many{i}" for i in range(16385)))
    assert pushes_of(reader) == [invalid("many0")]
    reader.send(encode("BLPOP", "queue", 0))
    say(writer, "SET many1 x")
    assert reader.read() == invalid("many1")


def test_a_read_of_too_many_keys_invalidates_all(cluster, connect):
    writer = connect(cluster.leader())
    reader = connect(cluster.followers()[0], "HELLO 3", "CLIENT TRACKING ON", "GET a")
    assert reader.call("EXISTS", *(f"many{i}" for i in range(32769))) == b":0\r\n"
    assert pushes_of(reader) == [b">2\r\n$10\r\ninvalidate\r\n_\r\n"]
    say(reader, "GET b")
    say(writer, "MSET a 1 b 1 many7 1")
    assert pushes_of(reader) == [invalid("b")]


def test_no_change_is_missed_while_the_leader_dies(cluster, connect):
    """Each reader caches what it has read, and reads again only after an invalidation. Its reads go
    to the leader with a write, or are long, so their answers race with the changes."""
    leader, (first, second) = cluster.leader(), cluster.followers()
    writer = connect(first, "FLUSHALL", "CONFIG SET notify-keyspace-events K$")
    listener = connect(second, "SUBSCRIBE __keyspace@0__:n")
    ways = [["GET n"], ["MULTI", "SADD other 1", "GET n", "EXEC"], ["SADD other 1", "GET n"],
            ["MULTI", "LCS other2 other3", "GET n", "EXEC"]]
    readers = [connect(second, "HELLO 3", "DBSIZE", "CLIENT TRACKING ON") for _ in ways]
    cached = [None] * len(ways)
    for n in range(4, 161, 4):
        writer.send(encode("INCR", "n") * 2)
        for i, lines in enumerate(ways):
            if cached[i] is None:
                readers[i].send(b"".join(encode(*line.split()) for line in lines))
        writer.send(encode("INCR", "n") * 2)
        if n == 80:
            leader.kill()
        assert [writer.read() for _ in range(4)][-1] == b":%d\r\n" % n
        for i, reader in enumerate(readers):
            for _ in ways[i] if cached[i] is None else []:
                while (answer := reader.read())[:1] == b">":
                    pass
                cached[i] = answer.split(b"\r\n")[-2]
            if pushes_of(reader):
                cached[i] = None
            assert cached[i] in (None, b"%d" % n), ways[i]
    assert {decode(listener.read())[2] for _ in range(160)} == {b"incrby"}
    assert decode(say(listener, "PING"))[0] == b"pong"


@pytest.mark.parametrize("database", [0, 5])
@pytest.mark.parametrize("size", [0, 32768])
def test_the_shortest_and_longest_keys_are_announced(cluster, connect, database, size):
    key, home, select = b"k" * size, cluster.followers()[0], f"SELECT {database}"
    writer = connect(cluster.leader(), select, "CONFIG SET notify-keyspace-events KEA")
    trackers = [connect(home, "HELLO 3", select, "CLIENT TRACKING on" + mode)
                for mode in ("", "", " BCAST")]
    trackers[0].call("EVAL", "return redis.call('get', KEYS[1])", 1, key)
    for tracker in trackers[1:]:
        tracker.call("GET", key)
    channel = b"__keyspace@%d__:" % database + key
    by_name, by_pattern = connect(home), connect(home, "PSUBSCRIBE __key*")
    by_name.call("SUBSCRIBE", channel)
    assert writer.call("SET", key, 1) == OK
    assert [decode(each.read()) for each in trackers] == [[b"invalidate", [key]]] * 3
    assert decode(by_name.read())[1:] == decode(by_pattern.read())[2:] == [channel, b"set"]
    assert decode(by_pattern.read())[3] == key


def test_a_prefix_gets_the_keys_of_a_write_in_few_messages(cluster, connect):
    keys = [b"%c%d" % (b"ab"[i % 2], i) + b"x" * (30000 if i < 3 else 0) for i in range(1000)]
    trackers = {prefix: connect(cluster.leader(), "HELLO 3", f"CLIENT TRACKING on BCAST{option}",
                                "GET k") for prefix, option in ((b"", ""), (b"a", " PREFIX a"))}
    connect(cluster.leader()).call("MSET", *[word for key in keys for word in (key, 1)])
    for prefix, tracker in trackers.items():
        expected, messages = [key for key in keys if key.startswith(prefix)], []
        while sum(map(len, messages)) < len(expected):
            messages.append(decode(tracker.read())[1])
        assert sum(messages, []) == expected and len(messages) < 20
