"""The sequences of commands that Redisson 4.9 sends, without Java. Most tests run on redis-server,
then on three nodes behind HAProxy. The scripts make the same calls as Redisson's."""

import hashlib
import itertools
from contextlib import ExitStack

import pytest

from kvcluster import HOST, STEADY_LEADER, WITH_REDIS, wait_until
from resp import Resp, ask, decode, parts, say

pytestmark = pytest.mark.cluster(options=[WITH_REDIS, STEADY_LEADER])
OK = b"+OK\r\n"
SIZE = 600
INVALIDATIONS = "__redis__:invalidate"

# RMap.keySet() asks for the names alone, and drops the values itself on an older Redis.
FIELD_NAMES = """
local page = redis.pcall('HSCAN', KEYS[1], ARGV[1], 'COUNT', 10, 'NOVALUES')
if not page.err then return page end
page = redis.call('HSCAN', KEYS[1], ARGV[1], 'COUNT', 10)
local names = {}
for i = 1, #page[2], 2 do names[#names + 1] = page[2][i] end
return {page[1], names}"""
# RSetCache keeps the deadline of each member as its score.
UNEXPIRED = """
local page, names = redis.call('ZSCAN', KEYS[1], ARGV[1], 'COUNT', 10), {}
for i = 1, #page[2], 2 do
    if tonumber(page[2][i + 1]) > 1000 then names[#names + 1] = page[2][i] end
end
return {page[1], names}"""
MEMBERS = "return redis.call('SSCAN', KEYS[1], ARGV[1], 'COUNT', 10)"
# A distributed iterator shares its cursor through a key, and passes it on as a Lua number.
SHARED_PAGE = """
local page = redis.call('SSCAN', KEYS[1], tonumber(redis.call('GET', KEYS[2]) or 0), 'COUNT', 10)
redis.call('SETEX', KEYS[2], 3600, page[1])
return page"""
# RLock is a hash that counts the entries of its holder. A waiter gets the remaining lease.
LOCK = """
if redis.call('EXISTS', KEYS[1]) > redis.call('HEXISTS', KEYS[1], ARGV[1]) then
    return redis.call('PTTL', KEYS[1])
end
redis.call('HINCRBY', KEYS[1], ARGV[1], 1)
redis.call('PEXPIRE', KEYS[1], 600000)"""
UNLOCK = """
local entries = redis.call('HINCRBY', KEYS[1], ARGV[1], -1)
if entries == 0 then
    redis.call('DEL', KEYS[1])
    redis.call('PUBLISH', KEYS[2], 'free')
end
return entries"""


@pytest.fixture(params=[2, 3], ids=["resp2", "resp3"])
def protocol(request):
    return request.param


@pytest.fixture
def connect(port):
    """A function that opens a connection as Redisson does. Each reaches the next node."""

    def connect(protocol=2):
        client = stack.enter_context(Resp((HOST, port)))
        greeting = [["SELECT", 1], ["CLIENT", "SETNAME", "shop"], ["PING"]]
        answers = ask(client, [["HELLO", 3]] * (protocol == 3) + greeting)
        assert answers[-3:] == [OK, OK, b"+PONG\r\n"]
        assert protocol == 2 or b"$5\r\nproto\r\n:3\r\n" in answers[0]
        return client

    with ExitStack() as stack:
        yield connect


@pytest.fixture
def pool(connect, protocol):
    return itertools.cycle([connect(protocol) for _ in range(3)])


@pytest.fixture
def names(request):
    """Each test has its own names, so that no cursor of another test fits them."""
    return {f"{request.node.name} {i}".encode() for i in range(SIZE)}


def evaluate(pool, command, script, *words):
    """Runs a script. EVALSHA loads a missing script. Each step takes the next connection."""
    if not command.startswith("EVALSHA"):
        return next(pool).call(command, script, *words)
    digest = hashlib.sha1(script.encode()).hexdigest()
    answer = next(pool).call(command, digest, *words)
    if answer.startswith(b"-NOSCRIPT"):
        assert decode(next(pool).call("SCRIPT", "LOAD", script)) == digest.encode()
        answer = next(pool).call(command, digest, *words)
    return answer


def walk(page_at):
    """Returns the elements of all pages. The function takes a cursor, and returns an answer."""
    cursor, found = b"0", []
    for _ in range(SIZE):
        answer = page_at(cursor)
        assert answer.startswith(b"*2"), answer
        cursor, page = decode(answer)
        found += page
        if cursor == b"0":
            return found
    raise AssertionError("the walk does not end")


def test_the_handshake_sets_name_database_and_protocol(connect, protocol):
    client = connect(protocol)
    fields = client.call("CLIENT", "INFO").split()
    assert {b"name=shop", b"db=1", b"resp=%d" % protocol} <= set(fields)
    assert say(client, "GET absent") == (b"_\r\n" if protocol == 3 else b"$-1\r\n")


@pytest.mark.parametrize("command", ["EVALSHA_RO", "EVAL"])
@pytest.mark.parametrize("script, fill", [
    (FIELD_NAMES, lambda name: ["HSET", "all", name, "value"]),
    (MEMBERS, lambda name: ["SADD", "all", name]),
    (UNEXPIRED, lambda name: ["ZADD", "all", 2000, name]),
], ids=["map", "set", "set cache"])
def test_scripts_iterate_a_large_collection_through_a_pool(pool, names, command, script, fill):
    ask(next(pool), [fill(name) for name in names])
    found = walk(lambda cursor: evaluate(pool, command, script, 1, "all", cursor))
    assert sorted(found) == sorted(names)


def test_a_distributed_iterator_gives_each_member_to_one_caller(pool, names):
    next(pool).call("SADD", "all", *names)
    found = walk(lambda _: evaluate(pool, "EVALSHA", SHARED_PAGE, 2, "all", "cursor"))
    assert sorted(found) == sorted(names)


def test_an_iterator_removes_the_members_that_it_visits(pool, names):
    def remove_page(cursor):
        answer = next(pool).call("SSCAN", "all", cursor, "COUNT", 10)
        ask(next(pool), [["SREM", "all", name] for name in decode(answer)[1]])
        return answer

    next(pool).call("SADD", "all", *names)
    assert set(walk(remove_page)) == names
    assert say(next(pool), "EXISTS all") == b":0\r\n"


def test_a_leaderboard_is_iterated_by_score(pool):
    players = [b"player%d" % (i * 37 % 100) for i in range(100)]
    ask(next(pool), [["ZADD", "board", score, name] for score, name in enumerate(players)])
    found = walk(lambda cursor: next(pool).call("ZSCAN", "board", cursor, "COUNT", 10))
    assert found[::2] == players


def test_a_waiter_gets_the_lock_after_the_last_unlock(connect):
    pool, waiter = itertools.cycle([connect() for _ in range(3)]), connect()

    def run(script, holder):
        return decode(evaluate(pool, "EVALSHA", script, 2, "lock", "{lock}:channel", holder))

    assert [run(LOCK, "first"), run(LOCK, "first")] == [None, None]
    assert decode(say(waiter, "SUBSCRIBE {lock}:channel"))[2] == 1
    assert 0 < run(LOCK, "second") <= 600000
    assert [run(UNLOCK, "first"), run(UNLOCK, "first")] == [1, 0]
    assert decode(waiter.read()) == [b"message", b"{lock}:channel", b"free"]
    assert run(LOCK, "second") is None


def test_a_lock_is_confirmed_by_two_replicas(node):
    """In Sentinel and cluster mode, Redisson probes both commands before its first lock. It then
    waits for the replicas that INFO counts. A batch names its own number."""

    def lock_and(*wait):
        answers = ask(client, [["EVAL", LOCK, 1, "lock", "holder"], wait])
        assert decode(answers[0]) is None
        return decode(answers[1])

    with node.redis() as client:
        probes = ask(client, [["WAIT", 0, 0], ["WAITAOF", 0, 0, 0]])
        assert [probe[:1] for probe in probes] == [b":", b"*"]
        assert b"connected_slaves:0" in say(client, "INFO ALL").split()
        wait_until(lambda: lock_and("WAIT", 2, 20000) == 2, "both followers are connected")
        assert lock_and("WAITAOF", 1, 2, 20000) == [1, 2]


def test_invalidations_are_redirected_to_the_subscriber(connect, protocol):
    subscriber, reader, writer = (connect(protocol) for _ in range(3))
    if protocol == 2:  # a subscriber of RESP2 cannot ask for its id
        number = decode(say(subscriber, "CLIENT ID"))
    assert parts(subscriber.call("SUBSCRIBE", INVALIDATIONS))[1][2] == b":1\r\n"
    if protocol == 3:
        number = decode(say(subscriber, "CLIENT ID"))
    assert reader.call("CLIENT", "TRACKING", "ON", "REDIRECT", number) == OK

    def invalidated():
        *kind, keys = parts(subscriber.read())[1]
        assert decode(kind[-1]) == (b"invalidate" if protocol == 3 else INVALIDATIONS.encode())
        return keys

    for value in "red", "blue":
        say(reader, "HGET settings color")
        writer.call("HSET", "settings", "color", value)
        assert decode(invalidated()) == [b"settings"]
    assert say(writer, "FLUSHALL") == OK
    assert invalidated() == (b"_\r\n" if protocol == 3 else b"$-1\r\n")
    assert say(reader, "CLIENT TRACKING OFF") == OK
