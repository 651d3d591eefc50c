"""The commands, streams, leases and locks of the Python client, against one real node."""

import asyncio
import math
import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta
from decimal import Decimal

import pytest

from kvcluster import HOST, PATIENCE_S, Cluster, kv, wait_until
from ports import free_ports
from pythoncase import kvd

from kvd import kv_pb2 as pb
from kvd import scan

HELD, LOST = kvd.LeaseState.HELD, kvd.LeaseState.LOST


@pytest.fixture(scope="module")
def endpoints(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("cluster"), nodes=1) as cluster:
        yield cluster.endpoints()


@pytest.fixture
def client(endpoints, monkeypatch):
    monkeypatch.setattr(scan, "PAGE_ITEMS", 2)
    with kvd.Client(endpoints, timeout=PATIENCE_S) as client:
        client.delete(kvd.prefix(""))
        yield client


@pytest.fixture
def run(endpoints, client):
    """Runs a coroutine function with an AsyncClient."""

    async def main(function):
        async with kvd.AsyncClient(endpoints, timeout=PATIENCE_S) as other:
            await asyncio.wait_for(function(other), 2 * PATIENCE_S)

    return lambda function: asyncio.run(main(function))


def test_strings(client):
    first = client.put("k", "ä")
    assert client.get(b"k") == "ä".encode() and client.get("absent") is None
    assert client.getset("k", b"ab") == "ä".encode() and client.getset("new", "") is None
    assert client.get("k", revision=first) == "ä".encode() and client.get("new") == b""
    assert (client.append("k", "c"), client.set_range("k", 1, "XYZ")) == (3, 4)
    assert (client.strlen("k"), client.get_range("k", 1, -2)) == (4, b"XY")
    assert client.put_many({"a": "1", "k": "2"}) == 1
    assert client.get_many("a", "absent", "k") == [b"1", None, b"2"]
    assert (client.getdel("a"), client.getdel("a")) == (b"1", None)
    entry = client.entry("k")
    assert (entry.create_revision, entry.type) == (first, kvd.Type.STRING)
    assert client.entry("a") is None
    for error, condition in [
        (kvd.Exists, {"if_absent": True}),
        (kvd.ConditionFailed, {"if_value": ""}),
        (kvd.ConditionFailed, {"if_revision": 0}),
    ]:
        with pytest.raises(error):
            client.put("k", "x", **condition)
    view = client.with_options(serializable=True)
    view.put("k", bytes(1 << 20), if_revision=entry.mod_revision)
    assert view.get("k") == bytes(1 << 20)


def test_keys(client):
    client.put_many({f"p/{i}": "v" for i in range(5)})
    assert (client.count(kvd.prefix("p/")), client.exists("p/0", "p/9")) == (5, 1)
    keys = client.range(kvd.prefix("p/"))
    seen = []
    for entry in keys:
        seen.append(entry.key)
        deleted = client.delete("p/4")
    assert seen == [b"p/%d" % i for i in range(5)] and deleted == 0
    assert client.count(kvd.prefix(""), revision=keys.revision) == 5
    last = client.range(kvd.between("p/0"), descending=True, limit=3, keys_only=True)
    assert [(e.key, e.value) for e in last] == [(b"p/3", b""), (b"p/2", b""), (b"p/1", b"")]
    assert client.delete(kvd.between("p/1", "p/3")) == 2
    client.rename("p/3", "q")
    client.copy("q", "r")
    assert (client.type_of("r"), client.type_of("p/3")) == (kvd.Type.STRING, kvd.Type.NONE)
    assert client.touch("q", "absent") == 1 and client.key_size("q") > 1
    client.restore("r", client.dump("q"), ttl=60)
    assert client.dump("r") == client.dump("q") and client.ttl("r")
    with pytest.raises(ValueError, match="not those of a dump"):
        client.restore("r", b"\xff")
    assert [client.key_random(kvd.prefix(start)) for start in "pz"] == [b"p/0", None]
    assert client.ttl("q") is None and client.expire("q", timedelta(hours=1))
    assert 3000 < client.ttl("q") <= 3601 and not client.expire("q", 10, if_later=True)
    assert client.persist("q") and not client.persist("q")
    client.put("q", "v", until=datetime.now() + timedelta(hours=1))
    client.put("q", "w", keep_expiry=True)
    assert client.ttl("q") > 3000
    revisions = [client.put("history", str(i)) for i in range(3)]
    client.delete("history")
    versions = list(client.key_history("history"))
    assert [v.revision for v in versions[:3]] == revisions and versions[3].entry is None
    assert list(client.key_history("history", descending=True)) == versions[::-1]
    wait_until(lambda: client.revision_at(datetime.now()) > revisions[-1], "a date of the deletion")
    assert client.revision_at(timedelta(days=2)) == 1
    digests = [client.digest(kvd.prefix("history"), revision=at) for at in (*revisions, 0)]
    assert [d.keys for d in digests] == [1, 1, 1, 0] and len({d.hash for d in digests}) == 4


def test_numbers(client):
    assert client.counter_get("n") is None and client.counter_add("n", initial=4) == 5
    with pytest.raises(kvd.OutOfBounds):
        client.counter_add("n", -6, min=0)
    client.counter_set("n", -3)
    assert client.counter_get("n") == -3
    client.decimal_add("d", "0.1")
    assert client.decimal_add("d", 0.2) == Decimal("0.3")
    assert client.decimal_add("h", Decimal("1.5"), field="f") == Decimal("1.5")
    permits = [client.limiter_acquire("l", rate=2, period=3600) for _ in range(3)]
    assert list(map(bool, permits)) == [True, True, False] and 1000 < permits[2].retry_after <= 1801


def test_hashes(client):
    assert client.hash_set("h", {"a": "1", "b": "2", "c": "3"}) == 3
    assert client.hash_add("h", "a", 2) == 3
    assert (client.hash_get("h", "a"), client.hash_get("h", "x")) == (b"3", None)
    assert client.hash_get_many("h", "x", "b") == [None, b"2"]
    whole = {b"a": b"3", b"b": b"2", b"c": b"3"}
    assert client.hash_get_all("h") == dict(client.hash_scan("h")) == whole
    assert dict(client.hash_random("h", 3)) == whole and list(client.hash_names("h")) == [*whole]
    assert client.hash_expire("h", "a", "x", ttl=3600) == [True, False]
    assert client.hash_ttl("h", "a", "b", "x") == {b"a": pytest.approx(3500, abs=101), b"b": None}
    assert client.hash_delete("h", "a", "x") == 1
    assert client.hash_len("h") == 2 and not client.hash_exists("h", "a")
    with pytest.raises(kvd.WrongType):
        client.get("h")


def test_lists(client):
    assert client.list_push("l", "b", "c", "d") == 3 and client.list_push("l", "a", end="left") == 4
    assert client.list_insert("l", "b", "x", after=True) == 5 and client.list_remove("l", "x") == 1
    client.list_set("l", -1, "D")
    assert client.list_range("l") == [b"a", b"b", b"c", b"D"] and client.list_index("l", 1) == b"b"
    assert client.list_move("l", "m", end="right") == b"D" and client.list_trim("l", 0, 1) == 2
    assert client.list_pop_many("no", "l", count=5) == kvd.Popped(b"l", [b"a", b"b"])
    assert (client.list_len("m"), client.list_pop("m"), client.list_pop("m")) == (1, b"D", None)
    assert client.list_move("l", "m") is client.list_pop_many("l") is None
    assert client.list_pop("l", block=0.01) is client.list_move("l", "m", block=0.01) is None
    pytest.raises(kvd.OutOfBounds, client.list_index, "l", 0)


def test_sort(client):
    client.set_add("ids", "10", "9")
    client.put("name:9", "ada")
    assert client.sort("ids", "#", "name:*") == [b"9", b"ada", b"10", None]
    assert client.sort("ids", order="bytes", limit=1) == [b"10"]
    assert client.sort_store("to", "ids", descending=True, offset=1) == client.list_len("to") == 1
    with pytest.raises(kvd.NotANumber):
        client.sort("ids", by="name:*")


def test_scripts(client):
    add = "return {redis.call('incrby', KEYS[1], ARGV[1]), {map={a={ok='OK'}}}, {double=.5}}"
    assert client.script(add, ["n"], [2]) == [2, {b"a": "OK"}, 0.5]
    sha1 = client.script_load("return redis.call('get', KEYS[1])")
    assert client.script_by_sha1(sha1, ["n"], read_only=True) == b"2"
    with pytest.raises(kvd.ScriptError, match="^MY error$"):
        client.script("redis.call('del', 'n') return redis.error_reply('MY error')")
    with pytest.raises(kvd.TooLarge):
        client.script("redis.call('set', 'n', 1) string.rep('x', 2^30)")
    assert client.script_by_sha1(sha1, ["n"]) is None
    assert client.script_exists(sha1) and client.script_flush() and not client.script_exists(sha1)
    library = "#!lua name=shop\nredis.register_function('echo', function(_, args) return args end)"
    assert client.library_load(library) == [b"shop"] and client.function("echo", args=[1]) == [b"1"]
    assert [one.text.decode() for one in client.library_list("s*", with_text=True)] == [library]
    assert client.library_delete("shop") and not client.library_delete("shop")
    assert client.library_flush() == 0


def test_sets(client):
    assert client.set_add("s", "a", "b", "c") == 3 and client.set_add("t", "c", "d") == 2
    assert list(client.set_members("s")) == sorted(client.set_random("s", 3)) == [b"a", b"b", b"c"]
    assert client.set_combine("difference", "s", "t") == [b"a", b"b"]
    assert client.set_combine_store("u", "intersection", "s", "t") == client.set_len("u") == 1
    assert client.set_pop("u") == [b"c"] and client.set_remove("s", "a", "x") == 1
    assert client.set_has("s", "b") and not client.set_has("s", "a")


def test_sorted_sets(client):
    assert client.zset_add("z", {"a": 1, "b": 2, "c": 3}) == 3
    assert client.zset_increment("z", "c", 0.5) == client.zset_score("z", "c") == 3.5
    whole = [(b"a", 1), (b"b", 2), (b"c", 3.5)]
    assert list(client.zset_range("z")) == sorted(client.zset_random("z", 3)) == whole
    assert list(client.zset_range("z", kvd.scores(1, exclude_min=True))) == whole[1:]
    assert list(client.zset_range("z", kvd.ranks(0, 0), descending=True)) == whole[2:]
    assert client.zset_count("z", kvd.between("b")) == 2 and client.zset_rank("z", "b") == 1
    assert client.zset_rank("z", "x") is client.zset_score("z", "x") is None
    assert client.zset_range_store("y", "z", limit=1) == 1
    assert client.zset_combine("intersection", "y", "z", weights=[2, 3]) == [(b"a", 5)]
    assert client.zset_combine_store("x", "union", "y", "z", aggregate="max") == 3
    assert client.zset_pop("no", "z", greatest=True) == kvd.Popped(b"z", whole[2:])
    assert client.zset_remove("z", "a") == client.zset_remove_range("z", kvd.scores(max=2)) == 1
    assert client.zset_pop("z") is client.zset_pop("z", block=0.01) is None


def test_bitmaps_and_hyperloglogs(client):
    assert client.bit_set("b", 9) is False and client.bit_get("b", 9) is True
    assert client.bit_count("b") == 1 and client.bit_find("b", True) == 9
    assert client.bit_find("b", True, 0, 8, in_bits=True) is None
    fields = [kvd.bit_field(0, 8, add=300, overflow=how) for how in ("fail", "saturate")]
    assert client.bits("b", *fields, kvd.bit_field(8, 4, set=0)) == [None, 255, 4]
    assert client.bits_get("b", kvd.bit_field(0, 8, signed=True)) == [-1]
    assert client.bit_combine("not", "c", "b") == 2 and client.get("c") == b"\0\xff"
    assert client.hll_add("h", "a", "b") and client.hll_add("i", "b", "c")
    assert not client.hll_add("h", "a") and client.hll_count("h", "i") == 3
    client.hll_merge("h", "i")
    assert client.hll_count("h") == 3


def test_places(client):
    assert client.geo_add("g", {"a": (0, 0), "b": (0, 1), "c": (2, 0)}) == 3
    _, b = client.geo_get("g", "a", "none", "b")
    assert (b.member, round(b.latitude, 5), round(b.distance)) == (b"b", 1, 111226)
    assert [one.member for one in client.geo_search("g", (0, 0.9), 150e3)] == [b"b", b"a"]
    assert client.geo_search("g", "a", (500e3, 1), limit=1, descending=True)[0].member == b"c"
    assert client.geo_search_store("near", "g", "a", 150e3, distances=True) == 2
    assert client.zset_score("near", "b") == b.distance


def test_transactions(client):
    client.counter_set("n", 5)
    client.hash_set("h", {"f": "v"})
    client.set_add("s", "m")
    client.zset_add("z", {"m": 2})
    n = kvd.when("n")
    true = [n.counter >= 5, n.value != "4", n.version < 2, n.type == kvd.Type.COUNTER, n.exists()]
    true += [kvd.when("h").field("f") == "v", kvd.when("z").score("m") > 1, kvd.when("x").absent()]
    true += [kvd.when("s").has("m"), kvd.when("s").lacks("x"), n.lease_id <= 0]
    txn, inner = kvd.Transaction(*true), kvd.Transaction(n.counter == 5)
    added, unused = txn.then.counter_add("n"), txn.otherwise.get("n")
    within = inner.otherwise.hash_names("h")
    nested = txn.then.commit(inner)
    assert client.commit(txn).revision == client.entry("n").mod_revision
    assert (added.value, within.value, bool(nested.value)) == (6, [b"f"], False)
    with pytest.raises(RuntimeError):
        unused.value
    for each_alone in False, True:
        txn = kvd.Transaction(each_alone=each_alone)
        txn.then.put("done", "1")
        absent, wrong = txn.then.get("x"), txn.then.list_len("h")
        if each_alone:
            assert client.commit(txn) and absent.value is None and client.exists("done")
            pytest.raises(kvd.WrongType, lambda: wrong.value)
        else:
            assert pytest.raises(kvd.NotFound, client.commit, txn).value.hint.operation == 1
            assert not client.exists("done")


def test_the_cluster(client):
    (member,) = client.member_list()
    assert client.status().node_id == member.node_id
    assert client.call(pb.Request(status=pb.Status())).status.role == "leader"
    assert client.call(kv.Request(status=kv.Status())).status.role == "leader"  # its own classes
    before = client.config_get("topic-limit")
    assert client.config_set("topic-limit", before - 1) == before
    assert {entry.name: entry.value for entry in client.config_list()}["topic-limit"] == before - 1
    assert client.cluster_upgrade() == client.status().machine_version
    assert client.snapshot_now().index > 0
    client.leader_transfer(member.node_id)
    pytest.raises(kvd.NotFound, client.member_remove, 9)
    pytest.raises(kvd.NotFound, client.member_promote, 9)
    pytest.raises(kvd.NotFound, client.member_update, 9, f"{HOST}:1")
    pytest.raises(kvd.NotFound, client.upgrade_without, 9)


BAD = {
    "endpoint": (ValueError, lambda c: kvd.AsyncClient("a b")),
    "port": (ValueError, lambda c: kvd.AsyncClient("a:70000")),
    "no endpoints": (ValueError, lambda c: kvd.AsyncClient([])),
    "no password": (ValueError, lambda c: kvd.AsyncClient(user="ada")),
    "tls": (TypeError, lambda c: kvd.AsyncClient(tls=True)),
    "timeout": (ValueError, lambda c: c.with_options(timeout=601)),
    "number as value": (TypeError, lambda c: c.put("k", 1)),
    "ttl 0": (ValueError, lambda c: c.put("k", "v", ttl=0)),
    "ttl nan": (ValueError, lambda c: c.put("k", "v", ttl=math.nan)),
    "two conditions": (ValueError, lambda c: c.put("k", "v", if_absent=True, if_revision=0)),
    "empty key": (kvd.Invalid, lambda c: c.put("", "v")),
    "huge value": (kvd.TooLarge, lambda c: c.put("k", bytes(16 << 20))),
    "key as range": (TypeError, lambda c: c.range("k/")),
    "empty end": (ValueError, lambda c: kvd.between("a", "")),
    "count 0": (ValueError, lambda c: c.set_pop("s", 0)),
    "end": (ValueError, lambda c: c.list_pop("l", end="top")),
    "bool as condition": (TypeError, lambda c: kvd.Transaction(True)),
    "chained condition": (TypeError, lambda c: 1 < kvd.when("n").counter < 3),
    "blocking in a branch": (ValueError, lambda c: kvd.Transaction().then.list_pop("l", block=1)),
    "start and last": (ValueError, lambda c: c.subscribe("t", start_revision=1, last=1)),
    "backward watch": (kvd.Invalid, lambda c: c.watch(kvd.between("b", "a"))),
    "stream by call": (ValueError, lambda c: c.call(pb.Request(watch=pb.Watch()))),
    "lock name": (ValueError, lambda c: c.lock("")),
    "permits": (ValueError, lambda c: c.lock("l", permits=0)),
}


def test_bad_input_is_refused_and_changes_nothing(client):
    before = client.status().revision
    for name, (error, act) in BAD.items():
        assert pytest.raises(error, act, client), name
    assert client.status().revision == before


def test_an_absent_cluster_is_named():
    (port,) = free_ports(1)
    with kvd.Client(f"{HOST}:{port}", timeout=0.05) as client:
        for act in lambda: client.put("k", "v"), lambda: client.watch("k"):
            with pytest.raises(kvd.Unreachable, match=f"{HOST}:{port}"):
                act()
        assert not client.lock("l").acquire(timeout=0.1)


def test_watches(client):
    with client.watch(kvd.prefix("w/"), with_previous=True) as watch:
        assert watch.next(timeout=0) is None
        first = client.put("w/a", "1")
        client.put_many({"w/a": "2", "w/b": "3"})
        assert (next(watch).value, next(watch).previous.value) == (b"1", b"1")
        assert watch.revision <= first
        assert [event.key for event in watch.next_batch().items] == [b"w/b"]
        assert watch.revision == first + 1
        client.hash_set("w/h", {"f": "v"})
        assert next(watch).fields == {b"f": b"v"}
        client.expire("w/h", 0.01)
        assert [next(watch).kind for _ in range(2)] == [kvd.EventKind.PUT, kvd.EventKind.EXPIRE]
    assert list(watch) == []
    with client.watch("quiet", progress=0.1) as watch:
        assert watch.next_batch().items == []
    oldest = client.compact(client.put("w/a", "4"))
    with pytest.raises(kvd.Compacted) as raised:
        next(client.watch("w/a", start_revision=first))
    assert raised.value.hint.oldest_revision == oldest


def test_a_slow_reader_has_a_bounded_queue_and_misses_nothing(client):
    size, count = 100_000, 60
    with client.watch("big", queue_bytes=size) as slow, client.watch("big", keys_only=True) as fast:
        revisions = [client.put("big", bytes(size)) for _ in range(count)]
        assert [next(fast).revision for _ in revisions] == revisions
        assert slow._inner._queue.bytes < size * count / 2
        assert [next(slow).revision for _ in revisions] == revisions


def test_topics(client):
    before = client.config_set("topic-messages", 2)
    revisions = [client.publish("t/a", str(i)) for i in range(3)]
    client.publish("t/b", "b")
    client.publish("t/c", "c")
    assert [info.topic for info in client.topic_list("t/")] == [b"t/a", b"t/b", b"t/c"]
    with client.subscribe("t/*", pattern=True, last=2) as messages:
        assert [next(messages).payload for _ in range(2)] == [b"b", b"c"]
    with client.subscribe("t/a", start_revision=revisions[0]) as messages:
        pytest.raises(kvd.MessagesLost, next, messages)
        assert next(messages) == kvd.Message(b"t/a", b"1", revisions[1])
    client.config_set("topic-messages", before)


def test_leases(client):
    by_hand = [client.lease_grant(60) for _ in range(3)]
    assert set(by_hand) <= set(client.lease_list()) and client.lease_revoke(by_hand[0]) == 0
    pytest.raises(kvd.NotFound, client.lease_keep_alive, by_hand[0])
    with client.lease(60) as lease:
        for key in "abc":
            client.put(key, "v", lease=lease)
        assert list(client.lease_keys(lease)) == [b"a", b"b", b"c"]
        assert lease.wait(timeout=0) is HELD
    assert lease.state is LOST and client.lease_info(lease) is None and not client.exists("a")


def test_a_lease_is_renewed_until_it_ends(client):
    with client.lease(3) as lease, client.lease(3) as revoked:
        client.lease_revoke(revoked)
        granted = lease._inner._kept.certain_until
        wait_until(lambda: lease._inner._kept.certain_until > granted, "a renewal")
        assert revoked.wait(revoked.wait()) is LOST
        assert lease.state is not LOST


def test_locks(client):
    with client.lock("l", shared=True) as first, client.lock("l", shared=True) as second:
        assert first.token < second.token and not client.lock("l").acquire(timeout=0)
        pytest.raises(kvd.LockTimeout, client.lock("l", timeout=0.05).__enter__)
        pytest.raises(RuntimeError, first.acquire)
    with client.lock("l", permits=2), client.lock("l", permits=2):
        assert not client.lock("l", permits=2).acquire(timeout=0)
    assert client.count(kvd.prefix("l/")) == 0
    with pytest.raises(kvd.LockLost), client.lock("l") as lock:
        assert client.commit(kvd.Transaction(lock.guard))
        client.put(lock.key, "without its lease")
        wait_until(lambda: client.entry(lock.key).lease_id, "the entry has its lease again")
        client.delete(lock.key)
        assert lock.wait(timeout=PATIENCE_S) is LOST
        assert not client.commit(kvd.Transaction(lock.guard))
    with pytest.raises(kvd.LockLost), lock:
        client.delete(lock.key)


def test_threads_share_a_client_and_a_lock(client):
    def work(_):
        with client.lock("l"):
            client.counter_set("n", (client.counter_get("n") or 0) + 1)

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(work, range(24)))
    assert client.counter_get("n") == 24


def test_elections(client):
    leaders = client.election("e").observe()
    assert next(leaders) is None
    with client.election("e", "ada") as ada:
        assert next(leaders) == ada.leader() == kvd.Leader(ada.key, b"ada", ada.token)
        ada.proclaim("ada:80")
        assert next(leaders).value == b"ada:80"
    assert next(leaders) is None
    pytest.raises(kvd.LockLost, ada.proclaim, "late")


def test_close_ends_what_waits(client, endpoints):
    other = kvd.Client(endpoints, timeout=PATIENCE_S)
    watch, lease = other.watch("k"), other.lease(60)
    with client.lock("l"), ThreadPoolExecutor(2) as pool:
        waiting = [pool.submit(next, watch), pool.submit(other.lock("l").acquire)]
        wait_until(lambda: client.status().watches >= 2, "both wait")
        wait_until(lambda: client.count(kvd.prefix("l/")) == 2, "the second place")
        sessions = client.status().sessions
        other.close()
        assert [type(future.exception()) for future in waiting] == [kvd.ClientClosed] * 2
    wait_until(lambda: client.status().sessions < sessions, "the session is closed", 10)
    assert lease.state is LOST and not other._worker._thread.is_alive()
    pytest.raises(kvd.ClientClosed, other.get, "k")
    other.close()


def test_an_interrupt_gives_up_the_place_in_a_queue(client):
    def interrupt():
        wait_until(lambda: client.count(kvd.prefix("l/")) == 2, "the second place")
        os.kill(os.getpid(), signal.SIGUSR1)

    before = signal.signal(signal.SIGUSR1, signal.default_int_handler)
    with client.lock("l"):
        with pytest.raises(KeyboardInterrupt):
            threading.Thread(target=interrupt).start()
            client.lock("l", ttl=600).acquire()
        wait_until(lambda: client.count(kvd.prefix("l/")) == 1, "the place is free")
    signal.signal(signal.SIGUSR1, before)


def test_more_tasks_than_the_window_of_a_session(run):
    async def main(client):
        sums = await asyncio.gather(*(client.counter_add("n") for _ in range(2500)))
        assert sorted(sums) == list(range(1, 2501))
        assert [entry.counter for entry in await client.range(kvd.prefix("n")).all()] == [2500]

    run(main)


@pytest.mark.parametrize("order", ["push, cancel", "cancel, push"])
def test_a_cancelled_pop_loses_no_element(run, client, order):
    async def main(other):
        await other.put("session", "is open")
        pop = asyncio.create_task(other.list_pop("jobs", block=math.inf))
        await asyncio.sleep(0)
        await other.put("the pop", "was sent before")
        if order == "push, cancel":
            # This blocks the loop, so the answer to the pop is on its way.
            client.list_push("jobs", "1", "2")
        pop.cancel()
        with pytest.raises(asyncio.CancelledError):
            await pop

    run(main)
    if order == "cancel, push":
        client.list_push("jobs", "1", "2")
    assert client.list_range("jobs") == [b"1", b"2"]


def test_cancellation_at_any_moment_leaves_no_lock_and_loses_no_event(run):
    async def main(client):
        async with client.watch("k") as watch:
            for turns in range(0, 60, 3):
                lock = client.lock("l", ttl=600)
                put = asyncio.create_task(client.put("k", "v"))
                acquire, read = map(asyncio.create_task, (lock.acquire(), watch.next()))
                for _ in range(turns):
                    await asyncio.sleep(0)
                    if turns % 2:
                        await client.status()
                acquire.cancel()
                read.cancel()
                await asyncio.wait([acquire, read])
                await lock.release()
                event = await watch.next() if read.cancelled() else read.result()
                assert event.revision == await put
        async with client.lock("l"):
            pass

    run(main)
