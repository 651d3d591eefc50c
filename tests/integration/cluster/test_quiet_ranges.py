"""A node with default settings keeps the past of quiet ranges, whichever protocol wrote them. It
keeps that of busy ranges for a watcher that has left, and after a mass deletion."""

import contextlib
import json
import operator
import random
import types
import uuid

import pytest

import busy_cache
from busy_cache import CACHE_KEYS, CHURN_BYTES, let_age, overwrite, wait_for_cut
from console_api import api
from dynamo import Dynamo, item
from kvcluster import STREAM_ITEM, WITH_REDIS, kv, wait_until
from kvctl_process import run
from memcached import Memcached, store
from resp import ask, decode, encode
from tls_clients import dial
from wrong_clocks import WrongCluster

OPTIONS = [WITH_REDIS, "--memory-limit=1GiB"]
VALUES = [b"10", b"20", b"30"]
new_node = pytest.mark.cluster(nodes=1, fresh=True, options=OPTIONS)
new_node_with_clock = pytest.mark.cluster(nodes=1, fresh=True, options=OPTIONS, kind=WrongCluster)
pytestmark = pytest.mark.cluster(nodes=1, options=OPTIONS)


def prefix(start):
    return kv.KeyRange(start=start, special=kv.KeyRange.PREFIX)


def revision_of(node):
    return node.ask_status().revision


def watch(node, start, first, last):
    """Returns the events of a prefix from one revision up to another. Then the watcher leaves."""
    events = []
    with contextlib.closing(node.client()) as client:
        client.send_request(watch=kv.Watch(range=prefix(start), start_revision=first,
                                           credit=1 << 30))
        while True:
            part = client.receive(STREAM_ITEM)
            assert not part.end, part.message
            events += [event.kv for event in part.watch.events if event.kv.mod_revision <= last]
            if part.revision >= last:
                return events


# ---------------------------------------------------------------- quiet ranges

# Each quiet range has one key, whose name ends in "limit".
QUIET = {
    "beside another prefix": b"cfg:",
    "under the first word of sessions": b"app:config:",
    "before a hot counter": b"shop:basket:",
    "after a hot counter": b"shop:order:",
    "among random UUIDs": b"db:config:",
    "of Memcached": b"memcached/site:",
    "of kvctl among sessions": b"app:session:500:",
}
each_quiet_range = pytest.mark.parametrize(
    "start, key", [(start, start + b"limit") for start in QUIET.values()], ids=QUIET)


def write_quiet_key(node, key, value):
    if key.startswith(b"memcached/"):
        with Memcached(dial(node.ports["client"], None)) as memcached:
            assert memcached.talk(store(key.removeprefix(b"memcached/"), value)) == b"STORED\r\n"
    elif key.startswith(b"app:session:"):
        run(node.endpoint(), "put", key.decode(), value.decode())
    else:
        busy_cache.send(node, encode("SET", key, value))
    return node.get(key).get.kv.mod_revision


def churn_all_neighbours(node, table, chance):
    """Each neighbour gets half of CHURN_BYTES."""
    half = CHURN_BYTES // 2
    overwrite(node, total_bytes=half)
    overwrite(node, [b"app:session:%d" % i for i in range(1000)], half)
    busy_cache.send(node, encode("INCR", "shop:hits") * 100000)
    names = [str(uuid.UUID(int=chance.getrandbits(128))) for _ in range(half // 2500)]
    overwrite(node, names, half)
    with Memcached(dial(node.ports["client"], None)) as memcached:
        for i in range(half // 100000):
            table.put(p=f"cart{i % 10}", n=i, text="v" * 100000)
            assert memcached.talk(store(b"page:%d" % (i % 10), bytes(100000))) == b"STORED\r\n"


@pytest.fixture(scope="module")
def past(shared_cluster):
    """Three versions of each quiet key, with churn between and after them. All tests share it,
    because their reads would keep later churn from being cut."""
    node, chance = shared_cluster.leader(), random.Random(1)
    past = types.SimpleNamespace(node=node)
    past.revisions = {start + b"limit": [] for start in QUIET.values()}
    run(node.endpoint(), "protect", "ledger:")
    with contextlib.closing(node.connect(Dynamo)) as db:
        orders, carts = (db.create({"TableName": name}) for name in ("orders", "orders-carts"))
        past.first = revision_of(node) + 1
        overwrite(node, [b"ledger:%d" % i for i in range(10)], value_bytes=100000)
        for value in VALUES:
            for key, revisions in past.revisions.items():
                revisions.append(write_quiet_key(node, key, value))
            orders.put(p="ada", price=int(value))
            past.last = revision_of(node)
            if value != VALUES[0]:
                churn_all_neighbours(node, carts, chance)
    let_age(node)
    wait_for_cut(node, past.last)
    return past


def test_a_first_look_into_a_busy_range_names_the_setting(past):
    for key in CACHE_KEYS[1], b"app:session:1", b"shop:hits", b"memcached/page:1":
        reply = past.node.get(key, at_revision=past.last)
        assert reply.code == kv.COMPACTED and "short-history" in reply.message, key


@each_quiet_range
def test_a_watch_resumes(past, key, start):
    events = watch(past.node, start, past.revisions[key][0], past.last)
    assert [(event.mod_revision, event.value) for event in events] == [
        *zip(past.revisions[key], VALUES)]


@each_quiet_range
def test_each_version_is_read(past, key, start):
    endpoint = past.node.endpoint()
    for revision, value in zip(past.revisions[key], VALUES):
        assert run(endpoint, "get", key.decode(), "--at", revision) == f"{value.decode()}\n"
    versions = json.loads(run(endpoint, "history", key.decode(), "--json"))["versions"]
    assert [version["value"].encode() for version in versions[:3]] == VALUES


@each_quiet_range
def test_a_rollback_restores_the_first_version(past, key, start):
    run(past.node.endpoint(), "rollback", "--prefix", start.decode(), "--to",
        past.revisions[key][0])
    assert past.node.get(key).get.kv.value == VALUES[0]


def test_a_watch_of_a_table_resumes_beside_a_busy_table(past):
    events = watch(past.node, b"dynamodb/orders/", past.first, past.last)
    items = [json.loads(event.value) for event in events if b'"price"' in event.value]
    assert [item["price"]["N"].encode() for item in items] == VALUES


def test_a_protected_prefix_keeps_its_past_though_it_is_busy(past):
    events = watch(past.node, b"ledger:", past.first, past.last)
    assert [event.version for event in events] == [1 + i // 10 for i in range(260)]


@new_node
@pytest.mark.parametrize("writer", ["kvd", "redis"])
def test_no_tenant_loses_its_configuration_to_its_cache(node, writer):
    tenants = [b"tenant:%d:" % i for i in range(1000)]
    caches = [b"%bcache:%d" % (tenant, i) for i in range(5) for tenant in tenants]
    revisions = []
    with contextlib.closing(node.client()) as client:
        for value in VALUES:
            keys = [tenant + b"config:limit" for tenant in tenants]
            if writer == "redis":
                busy_cache.send(node, b"".join(encode("SET", key, value) for key in keys))
            else:
                for key in keys:
                    client.send_request(put=kv.Put(key=key, value=value))
                assert {client.receive().code for _ in keys} == {kv.OK}
            revisions.append(revision_of(node))
            overwrite(node, caches)
        let_age(node)
        wait_for_cut(node, revisions[-1])

        lost = set()
        for revision, value in zip(revisions, VALUES):
            for tenant in tenants:
                client.send_request(
                    range=kv.Range(range=prefix(tenant + b"config:"), at_revision=revision))
            replies = sorted((client.receive() for _ in tenants), key=lambda reply: reply.id)
            lost.update(tenant for tenant, reply in zip(tenants, replies)
                        if [entry.value for entry in reply.range.kvs] != [value])
    assert len(lost) == 0, sorted(lost)[:10]


# ---------------------------------------------------------------- holds


def pass_minutes(node, minutes):
    """Also passes the second for which a cut waits when a range has become busy."""
    began_ms = node.ask_status().cluster_time_ms
    node.set_clock(ahead_s=60 * minutes)
    let_age(node, 0)
    assert node.ask_status().cluster_time_ms >= began_ms + 60000 * minutes
    let_age(node)


def age_history(node):
    """A mass deletion holds the minute before it too. This puts all writes so far before that."""
    pass_minutes(node, 2)
    busy_cache.send(node, encode("DEL", CACHE_KEYS[0]))  # let_age() has written it


def wait_without_watches(node):
    wait_until(lambda: node.ask_status().watches == 0, "the node notices that the watcher has left")


@new_node_with_clock
@pytest.mark.parametrize("bytes_before", [2 * CHURN_BYTES, 0], ids=["busy", "busy later"])
def test_a_watcher_of_a_busy_range_can_return_for_an_hour(node, bytes_before):
    overwrite(node, total_bytes=bytes_before)
    pass_minutes(node, 1)
    left = revision_of(node)
    assert len(watch(node, b"cache:", left, left)) == 1
    wait_without_watches(node)
    for _ in range(2):
        overwrite(node)
        pass_minutes(node, 27)
    last = revision_of(node)
    events = watch(node, b"cache:", left + 1, last)
    assert [event.mod_revision for event in events] == [*range(left + 1, last + 1)]

    wait_without_watches(node)
    overwrite(node)
    pass_minutes(node, 75)
    wait_for_cut(node, last)


@new_node_with_clock
def test_a_watch_of_the_console_leaves_no_long_hold(node):
    overwrite(node)
    left = revision_of(node)
    assert api(node, "watch", prefix=b"cache:", revision=left).json["watch"]["events"]
    wait_without_watches(node)
    overwrite(node)
    pass_minutes(node, 3)
    wait_for_cut(node, left)


# 30 MB in a busy range.
PAGES = [b"page:%d" % i for i in range(1200)]
MASS_DELETIONS = {
    "FLUSHALL": [["FLUSHALL"]],
    "command": [["UNLINK", *PAGES]],
    "script": [["EVAL", "for _, key in ipairs(KEYS) do redis.call('del', key) end", len(PAGES),
                *PAGES]],
    "transaction": [["MULTI"], *(["DEL", key] for key in PAGES), ["EXEC"]],
}


@new_node_with_clock
@pytest.mark.parametrize("commands", MASS_DELETIONS.values(), ids=MASS_DELETIONS)
def test_a_mass_deletion_can_be_rolled_back_for_15_minutes(node, commands):
    values = [b"%25000d" % i for i in range(len(PAGES))]
    overwrite(node, PAGES, value_bytes=25000)
    age_history(node)
    busy_cache.send(node, b"".join(encode("SET", *pair) for pair in zip(PAGES, values)))
    revision = revision_of(node)
    busy_cache.send(node, b"".join(encode(*words) for words in commands))
    assert run(node.endpoint(), "count", "--prefix", "page:") == "0\n"
    overwrite(node)
    pass_minutes(node, 14)
    wait_for_cut(node, len(PAGES))
    run(node.endpoint(), "-t", "60s", "rollback", "--all", "--to", revision)
    with node.redis() as redis:
        restored = [*map(decode, ask(redis, [["GET", key] for key in PAGES]))]
    assert sum(map(operator.eq, restored, values)) == node.ask_status().keys == len(PAGES)

    # The rollback has deleted the cache, which is another mass deletion.
    pass_minutes(node, 17)
    wait_for_cut(node, revision + 1)


def flush_memcached(node):
    """Writes items, and deletes them. Returns the status between, as delete_table() does."""
    busy_cache.send(node, b"".join(encode("SET", f"memcached/{i}", "v" * 30) for i in range(50000)))
    before = node.ask_status()
    with Memcached(dial(node.ports["client"], None)) as memcached:
        assert memcached.talk(b"flush_all\r\n") == b"OK\r\n"
    return before


def delete_table(node):
    with contextlib.closing(node.connect(Dynamo)) as db:
        table = db.create({"TableName": "carts"})
        table.fill([item(p=f"cart{i}", text="v" * 400) for i in range(5000)])
        before = node.ask_status()
        table.call("DeleteTable")
    return before


@new_node_with_clock
@pytest.mark.parametrize("delete", [flush_memcached, delete_table])
def test_a_deletion_in_small_pieces_is_one_mass_deletion(node, delete):
    overwrite(node, total_bytes=2 * CHURN_BYTES)
    pass_minutes(node, 2)
    before = delete(node)
    wait_until(lambda: node.ask_status().keys == len(CACHE_KEYS), "all pieces are deleted")
    overwrite(node, total_bytes=2 * CHURN_BYTES)
    pass_minutes(node, 14)
    wait_for_cut(node, len(CACHE_KEYS))
    run(node.endpoint(), "-t", "60s", "rollback", "--all", "--to", before.revision)
    assert node.ask_status().keys == before.keys


# For each type: the command that adds an element, the one that removes the oldest, and the read.
LIST = (lambda i: ["RPUSH", "jobs", b"%400d" % i], ["LPOP", "jobs"], ["LRANGE", "jobs", 0, -1])
ZSET = (lambda i: ["ZADD", "jobs", i, b"%400d" % i], ["ZPOPMIN", "jobs"], ["ZRANGE", "jobs", 0, -1])
STREAM = (lambda i: ["XADD", "jobs", "*", "f", b"%400d" % i], ["XTRIM", "jobs", "MAXLEN", 5000],
          ["XRANGE", "jobs", "-", "+"])
ELEMENT_DELETIONS = {
    "DEL": (LIST, ["DEL", "jobs"]),
    "SET": (LIST, ["SET", "jobs", "none"]),
    "LTRIM to one": (LIST, ["LTRIM", "jobs", 0, 0]),
    "LTRIM to a fifth": (LIST, ["LTRIM", "jobs", 0, 999]),
    "ZREMRANGEBYRANK": (ZSET, ["ZREMRANGEBYRANK", "jobs", 1, -1]),
    "ZRANGESTORE": (ZSET, ["ZRANGESTORE", "jobs", "jobs", 0, 0]),
    "XTRIM": (STREAM, ["XTRIM", "jobs", "MAXLEN", 0]),
}


@new_node_with_clock
@pytest.mark.parametrize("kind, deletion", ELEMENT_DELETIONS.values(), ids=ELEMENT_DELETIONS)
def test_the_deleted_elements_of_a_busy_key_can_be_rolled_back(node, kind, deletion):
    add, remove, read = kind
    busy_cache.send(node, b"".join(encode(*add(i)) + (encode(*remove) if i >= 5000 else b"")
                                   for i in range(50000)))
    age_history(node)
    revision = revision_of(node)
    with node.redis() as redis:
        before = redis.call(*read)
    busy_cache.send(node, encode(*deletion))
    overwrite(node, total_bytes=2 * CHURN_BYTES)
    pass_minutes(node, 14)
    wait_for_cut(node, revision // 2)
    run(node.endpoint(), "rollback", "jobs", "--to", revision)
    with node.redis() as redis:
        assert len(before) > 2_000_000 and operator.eq(redis.call(*read), before)


@new_node_with_clock
def test_expiry_small_deletions_and_replaced_strings_leave_no_hold(node):
    overwrite(node, PAGES, value_bytes=25000)
    revision = revision_of(node)
    commands = [*3 * [["APPEND", PAGES[0], "v" * 900_000]], ["SET", PAGES[0], "v"],
                ["DEL", *PAGES[:30]], *(["EXPIRE", key, 30] for key in PAGES[30:])]
    busy_cache.send(node, b"".join(encode(*words) for words in commands))
    pass_minutes(node, 1)
    wait_until(lambda: node.ask_status().keys == 1, "the pages expire")
    expired = revision_of(node)
    assert expired > revision + len(commands)
    overwrite(node)
    pass_minutes(node, 1)
    wait_for_cut(node, expired)
