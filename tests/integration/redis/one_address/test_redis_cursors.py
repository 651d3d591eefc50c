"""Cursors of SCAN and its kin: in commands and in scripts, at any node, and beside writers."""

import hashlib
import itertools
import random
import signal
from contextlib import ExitStack

import pytest

from kvcluster import WITH_REDIS, kv, wait_until
from redis_server import redis_server
from resp import Resp, ask, decode, say

pytestmark = pytest.mark.cluster(options=[WITH_REDIS])
OK = b"+OK\r\n"
NAMES = {b"name%d" % i for i in range(1100)}
WALKS = [("SCAN",), ("HSCAN", "h"), ("SSCAN", "s"), ("ZSCAN", "z")]
# The cursor passes through a number of Lua, which prints 14 digits.
STEP = ("local page = redis.call(unpack(ARGV)) "
        "return {tostring(tonumber(page[1])), page[2]}")
SHA1 = hashlib.sha1(STEP.encode()).hexdigest().encode()
LIBRARY = """#!lua name=walks
redis.register_function{function_name='step', flags={'no-writes'},
                        callback=function(_, words) return redis.call(unpack(words)) end}"""
# As rspamd expires its tokens: the cursor stays in a key.
RESUME = """local page = redis.call('SCAN', tonumber(redis.call('GET', KEYS[1])), 'MATCH', 'name*',
                        'COUNT', 100)
redis.call('SET', KEYS[1], tostring(tonumber(page[1])))
return page"""


@pytest.fixture
def clients(cluster):
    """One for each node, the leader's first."""
    with ExitStack() as stack:
        clients = [stack.enter_context(node.redis())
                   for node in [cluster.leader(), *cluster.followers()]]
        assert say(clients[0], "FLUSHALL") == OK
        assert value(clients[0], "FUNCTION", "LOAD", "REPLACE", LIBRARY) == b"walks"
        assert value(clients[0], "SCRIPT", "LOAD", STEP) == SHA1
        yield clients


def value(client, *words):
    answer = client.call(*words)
    assert not answer.startswith(b"-"), answer
    return decode(answer)


def addition(walk, name):
    return {"SCAN": ("SET", name, 1), "HSCAN": ("HSET", "h", name, 1), "SSCAN": ("SADD", "s", name),
            "ZSCAN": ("ZADD", "z", 1, name)}[walk[0]]


def removal(walk, name):
    return {"SCAN": ("DEL", name), "HSCAN": ("HDEL", "h", name), "SSCAN": ("SREM", "s", name),
            "ZSCAN": ("ZREM", "z", name)}[walk[0]]


def fill(client, walk=WALKS[0], names=NAMES):
    ask(client, [addition(walk, name) for name in names])


def restarts(cursor):
    return int(cursor) >> 41 & 7


def unknown(cursor):
    return int(cursor) ^ 1 << 34


def plain(client, words):
    return value(client, *words)


def logged(client, words):
    return value(client, "EVAL", STEP, 0, *words)


def read_only(client, words):
    return value(client, "EVALSHA_RO", SHA1, 0, *words)


def function(client, words):
    return value(client, "FCALL_RO", "step", 0, *words)


def queued(client, words):
    answers = ask(client, [("MULTI",), words, ("EXEC",)])
    assert answers[:2] == [OK, b"+QUEUED\r\n"]
    return decode(answers[2])[0]


def read_only_beside_a_write(client, words):
    answers = ask(client, [("MULTI",), ("EVALSHA_RO", SHA1, 0, *words), ("INCR", "n"), ("EXEC",)])
    assert answers[:3] == [OK, b"+QUEUED\r\n", b"+QUEUED\r\n"]
    return decode(answers[3])[0]


def pipelined(client, words):
    answers = ask(client, [("INCR", "n"), words, ("ECHO", "end")])
    assert answers[0][:1] == b":" and decode(answers[2]) == b"end"
    return decode(answers[1])


def pipelined_script(client, words):
    return pipelined(client, ("EVALSHA", SHA1, 0, *words))


WAYS = [plain, logged, read_only, function, queued, read_only_beside_a_write, pipelined,
        pipelined_script]


def walk_through(clients, walk, ways, cursor=b"0"):
    found = []
    for client, way in zip(itertools.cycle(clients), itertools.cycle(ways)):
        cursor, page = way(client, (*walk, cursor, "MATCH", "name*", "COUNT", 70))
        found += [name for name in page if name in NAMES]
        if cursor == b"0":
            return sorted(found)


@pytest.mark.parametrize("walk", WALKS)
def test_a_cursor_passes_between_all_commands_and_nodes(clients, walk):
    fill(clients[0], walk)
    for ways in itertools.combinations_with_replacement(WAYS, 2):
        assert walk_through(clients, walk, ways) == sorted(NAMES), ways


def test_a_script_continues_several_cursors_of_other_nodes(clients):
    for walk in WALKS[1:]:
        fill(clients[0], walk)
    cursors = [value(client, *walk, 0)[0] for client, walk in zip(clients, WALKS[1:])]
    script = ("return {redis.call('HSCAN', 'h', ARGV[1])[2], redis.call('SSCAN', 's', ARGV[2])[2], "
              "redis.call('ZSCAN', 'z', ARGV[3])[2]}")
    pages = value(clients[0], "EVAL", script, 0, *cursors)
    assert [page[0] for page in pages] == [sorted(NAMES)[at] for at in (512, 512, 128)]


@pytest.mark.parametrize("place, first", [(b"\0\0\0\0\0\xffname98", b"name980"),
                                          (bytes(6), b"name0"), (b"", b"name0")])
def test_a_client_of_kv_proto_may_attach_any_place(node, clients, place, first):
    fill(clients[0])
    number = (1 << 62 | 1 << 35).to_bytes(8, "little")
    reply = node.call(script=kv.Script(text=b"return redis.call('SCAN', 2^46 + 2^35)[2][1]",
                                       cursors=[b"short", number + place]))
    assert reply.script.values[0].text == first


@pytest.mark.parametrize("way", [plain, logged, read_only])
@pytest.mark.parametrize("cursor", [1234, 3 << 40, 7 << 50 | 5, 2**63 - 1])
def test_a_cursor_of_another_server_begins_again(clients, way, cursor):
    fill(clients[0])
    assert walk_through(clients, WALKS[0], [way], cursor) == sorted(NAMES)


def test_a_cursor_in_a_key_outlasts_a_restart_of_all_nodes(cluster, clients):
    fill(clients[0])
    assert say(clients[0], "SET cursor 1234") == OK
    cursor, found = value(clients[1], "EVAL", RESUME, 1, "cursor")
    for node in cluster.nodes.values():
        node.kill()
    for node in cluster.nodes.values():
        node.start()
    with cluster.leader().redis() as client:
        while cursor != b"0":
            cursor, page = value(client, "EVAL", RESUME, 1, "cursor")
            found += page
    assert found == sorted(NAMES)


@pytest.mark.parametrize("way", [plain, logged, read_only])
def test_a_lost_cursor_begins_again_seven_times(clients, way):
    fill(clients[0])
    cursor, first = way(clients[0], ("SCAN", 0))
    for n in range(1, 8):
        cursor, page = way(clients[n % 3], ("SCAN", unknown(cursor)))
        assert page == first and restarts(cursor) == n
    cursor, page = way(clients[0], ("SCAN", cursor))
    assert page != first and restarts(cursor) == 7 and int(cursor) < 10**14
    for words in [(), ("EVAL", STEP, 0), ("EVALSHA_RO", SHA1, 0)]:
        assert clients[1].call(*words, "SCAN", unknown(cursor)).startswith(b"-ERR invalid cursor")


@pytest.mark.parametrize("fault", [signal.SIGKILL, signal.SIGSTOP])
def test_the_cursors_of_a_dead_member_are_lost(cluster, clients, fault):
    fill(clients[0])
    victim = cluster.followers()[0]
    cursor, first = value(clients[1], "SCAN", 0, "COUNT", 100 + fault)
    victim.kill() if fault == signal.SIGKILL else victim.signal(fault)
    cursor, page = value(clients[0], "SCAN", cursor, "COUNT", 100 + fault)
    assert page == first and restarts(cursor) == 1


@pytest.mark.parametrize("made, used", itertools.product([plain, logged, read_only], repeat=2))
def test_a_cursor_belongs_to_its_user(node, clients, made, used):
    fill(clients[0])
    for user in [kv.UserSet(name="default", no_password=True, add_roles=["root"]),
                 kv.UserSet(name="ada", password=b"pw", add_roles=["root"])]:
        assert node.admin().call(user_set=user).code == kv.OK
    for client in clients:
        wait_until(lambda: say(client, "AUTH ada pw") == OK, "the node knows the users")
        assert say(client, "RESET") == b"+RESET\r\n"
    cursor, first = made(clients[0], ("SCAN", 0))
    assert say(clients[1], "AUTH ada pw") == OK
    assert used(clients[1], ("SCAN", cursor))[1] == first
    assert used(clients[2], ("SCAN", cursor))[1] != first


@pytest.mark.parametrize("way", [plain, logged, read_only])
@pytest.mark.parametrize("walk", WALKS)
def test_a_walk_ends_beside_a_faster_writer(clients, walk, way):
    """The size stays at 1,000 events, and 300 are replaced between two steps."""
    steady = {b"%s%d" % (prefix, i) for prefix in (b"a", b"z") for i in range(300)}
    events = (b"event:%09d" % i for i in itertools.count())
    present = list(itertools.islice(events, 1000))
    fill(clients[0], walk, [*steady, *present])
    cursor, found = b"0", set()
    for step in itertools.count():
        cursor, page = way(clients[step % 3], (*walk, cursor, "COUNT", 10))
        found |= set(page)
        assert len(set(page)) <= 700
        if cursor == b"0":
            break
        assert step < 1600 // 10, "Redis would have ended"
        present += itertools.islice(events, 300)
        ask(clients[0], [addition(walk, name) for name in present[-300:]]
            + [removal(walk, name) for name in present[:300]])
        del present[:300]
    assert steady <= found


@pytest.mark.parametrize("walk", WALKS[1:])
def test_no_page_ends_at_the_demand_of_reactor(clients, walk):
    """There, a race in Redisson's reactive iterators repeats elements."""
    fill(clients[0], walk)
    cursor, page = value(clients[0], *walk, 0, "COUNT", 10)
    found = set(page) & NAMES
    while cursor != b"0":
        assert len(found) % 192 != 256 % 192
        cursor, page = value(clients[0], *walk, cursor, "COUNT", 10)
        found |= set(page) & NAMES


def test_pages_keep_their_size_beside_a_slower_writer(clients):
    fill(clients[0])
    cursor = b"0"
    for step in itertools.count():
        cursor, page = value(clients[0], "SCAN", cursor, "COUNT", 20)
        if cursor == b"0":
            break
        assert len(page) == 20
        fill(clients[0], names=[b"new:%06d:%d" % (step, i) for i in range(9)])
    assert step > len(NAMES) // 20


@pytest.mark.parametrize("way", [plain, logged, read_only])
def test_small_collections_come_in_one_page_as_from_redis(clients, tmp_path, way):
    draw = random.Random(1)
    writes = [*(("ZADD", "z", draw.choice(["-inf", -1, 0, 2, 10]), name) for name in range(128)),
              *(("SADD", "s", name) for name in range(512)),
              *(("HSET", "h", name, name) for name in range(512))]
    with redis_server(tmp_path) as path, Resp(path) as theirs:
        for client in theirs, clients[0]:
            ask(client, writes)
        for options in [("COUNT", 1), ("MATCH", "1*")]:
            words = ("ZSCAN", "z", 0, *options)
            assert way(clients[1], words) == value(theirs, *words)
            for walk in WALKS[1:3]:
                cursor, page = way(clients[1], (*walk, 0, *options))
                assert cursor == b"0"
                assert sorted(page) == sorted(value(theirs, *walk, 0, *options)[1])
