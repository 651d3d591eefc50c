"""What a node does for its clients during a move: it holds requests, and ends streams."""

import contextlib
import itertools
import os
import subprocess

import pytest

from kvcluster import CREDIT, KVD, REQUEST, frame, kv, wait_until
from resp import decode, encode
from shards import Shards, slot_of, slot_set
from users import ok

pytestmark = pytest.mark.cluster(kind=Shards, serving=1)
TAGS = (b"{%d}" % n for n in itertools.count())


@pytest.fixture
def tag():
    """A tag whose slot is on shard 1."""
    return next(TAGS)


@pytest.fixture
def connect():
    with contextlib.ExitStack() as stack:
        yield lambda node: stack.enter_context(contextlib.closing(node.client()))


def held(node):
    return node.metrics()["kvd_shard_held_total"]


def below(prefix, **fields):
    return kv.KeyRange(start=prefix, special=kv.KeyRange.PREFIX, **fields)


def watch(client, keys, **fields):
    client.send_request(watch=kv.Watch(range=keys, credit=1 << 20, **fields))
    ok(client.receive())
    return client


def events(client, count):
    keys = []
    while len(keys) < count:
        keys += [event.kv.key for event in ok(client.receive()).watch.events]
    return keys


def in_one_entry(client, *requests):
    client.socket.sendall(b"".join(frame(REQUEST, kv.Request(id=number, **fields))
                                   for number, fields in enumerate(requests, 1)))
    for _ in requests:
        ok(client.receive())


def assert_moved(answer, tag, shard):
    assert (answer.code, answer.hint.slot, answer.hint.shard) == (kv.MOVED, slot_of(tag), shard)


def fenced(shards, tag):
    move = shards.begin_move([slot_of(tag)], 2)
    move.copy()
    move.fence()
    return move


def takeover(move):
    read = kv.MoveRead(id=move.id, position=move.position)
    piece = move.source.must(move_read=read).move_read
    move.is_taken = True
    return {"move_write": kv.MoveWrite(id=move.id, piece=piece)}


@pytest.mark.cluster(kind=Shards, nodes=2, fresh=True)
def test_requests_wait_for_the_takeover_in_their_order(cluster, connect):
    other = cluster.key_on(2).encode()
    for node in cluster[2].nodes.values():
        key = cluster.key_on(1).encode()
        writer, reader, watcher, bystander = (connect(node) for _ in range(4))
        ok(cluster[1].leader().put(key, b"old"))
        session = ok(writer.call(session_open=kv.SessionOpen(ordered=True))).session_open
        move = fenced(cluster, key)
        last_piece = takeover(move)
        ok(bystander.put(other, b"before"))
        ok(bystander.get(other))
        for sequence, name in enumerate([key, other, key], 1):
            stamp = kv.SessionStamp(session_id=session.session_id, sequence=sequence)
            writer.send_request(put=kv.Put(key=name, value=b"%d" % sequence), session=stamp)
        reader.send_request(get=kv.Get(key=key))
        watcher.send_request(watch=kv.Watch(range=kv.KeyRange(start=key), credit=1000))
        wait_until(lambda: held(node) == 5, "all are held")
        ok(bystander.put(other, b"passes"))
        writer.send_request(**last_piece)

        replies = sorted((ok(writer.receive()) for _ in range(4)), key=lambda one: one.revision)
        assert [reply.id for reply in replies] == [5, 2, 3, 4]
        assert ok(reader.receive()).get.kv.value == b"old"
        assert events(watcher, 2) == [key, key]
        assert held(node) == 5
        move.finish()


def test_a_held_request_gets_moved_before_its_deadline(cluster, tag, connect):
    target = cluster[2].leader()
    move = cluster.begin_move([slot_of(tag)], 2)
    before = held(target)
    client = connect(target)
    client.send_request(put=kv.Put(key=tag), deadline_ms=2000)
    client.send_request(get=kv.Get(key=tag), deadline_ms=2000)
    assert_moved(client.receive(), tag, 1)
    assert_moved(client.receive(), tag, 1)
    assert held(target) == before + 2
    move.cancel()


def test_a_cancelled_move_shows_the_history_of_its_fence(cluster, tag, connect):
    source = cluster[1].leader()
    client = connect(source)
    move = cluster.begin_move([slot_of(tag)], 2)
    ok(client.put(tag + b"stays", b"v"))
    written = ok(client.call(put=kv.Put(key=tag + b"expires", ttl_ms=500))).revision
    move.fence()
    wait_until(lambda: move.source.state().hidden_keys == 1, "the fenced key expires")
    revision = ok(client.put(next(TAGS), b"")).revision
    move.cancel()
    past = ok(client.call(range=kv.Range(range=below(tag), at_revision=revision)))
    assert [pair.key for pair in past.range.kvs] == [tag + b"stays"]
    assert events(watch(client, below(tag), start_revision=written + 1), 1) == [tag + b"expires"]


def test_a_client_may_leave_while_it_is_held(cluster, tag, connect):
    target = cluster[2].leader()
    move = fenced(cluster, tag)
    before = held(target)
    client = connect(target)
    client.send_request(put=kv.Put(key=tag))
    client.send_request(watch=kv.Watch(range=below(tag)))
    wait_until(lambda: held(target) == before + 2, "both are held")
    client.close()
    wait_until(lambda: target.call(status=kv.Status()).status.watches == 0, "the watch has ended")
    move.finish()
    assert target.call(exists=kv.Exists(keys=[tag])).exists.count == 0


def test_a_redis_pipeline_waits_for_the_takeover(cluster, tag):
    target = cluster[2].leader()
    move = fenced(cluster, tag)
    before = held(target)
    with target.redis() as client:
        client.send((encode("INCR", tag) + encode("GET", tag)) * 3)
        wait_until(lambda: held(target) > before, "it is held")
        move.finish()
        assert [decode(client.read()) for _ in range(6)] == [1, b"1", 2, b"2", 3, b"3"]


def test_watches_get_their_last_event_and_end_at_the_fence(cluster, tag, connect):
    source, other = cluster[1].leader(), next(TAGS)
    ranges = [kv.KeyRange(start=tag), below(tag), below(b"", served_slots=True),
              below(b"", slots=slot_set([slot_of(tag)]))]
    ending = [watch(connect(source), keys) for keys in ranges]
    staying = watch(connect(source), below(b"", slots=slot_set([slot_of(other)])))
    idle = connect(source)
    idle.send_request(subscribe=kv.Subscribe(topic=tag, credit=1000))
    ok(idle.receive())
    move = cluster.begin_move([slot_of(tag)], 2)
    in_one_entry(connect(source), {"put": kv.Put(key=tag)},
                 {"move_step": kv.MoveStep(id=move.id, fence=True)}, {"put": kv.Put(key=other)})
    for client in ending:
        assert events(client, 1) == [tag]
    for client in [*ending, idle]:
        assert_moved(client.receive(), tag, 2)
    assert events(staying, 1) == [other]

    live = watch(connect(source), below(b"", served_slots=True))
    move.is_fenced = True
    start = source.get(other).revision + 1
    move.finish()
    wait_until(lambda: cluster[1].state().hidden_keys == 0, "the sweep is done")
    ok(source.put(other))
    late = watch(connect(source), below(b"", served_slots=True), start_revision=start)
    assert [events(client, 1) for client in (staying, live, late)] == [[other]] * 3


def test_watches_of_the_target_outlive_a_takeover_and_see_no_piece(cluster, tag, connect):
    source, target, other = cluster[1].leader(), cluster[2].leader(), next(TAGS)
    cluster.move([slot_of(other)], 2)
    one = watch(connect(target), below(other))
    every = watch(connect(target), below(b"", served_slots=True))
    move = cluster.begin_move([slot_of(tag)], 2)
    ok(source.put(tag + b"early"))
    move.copy()
    in_one_entry(connect(source), *[{"put": kv.Put(key=tag + b"late")}] * 100)
    move.fence()
    in_one_entry(connect(target), {"put": kv.Put(key=other + b"a")}, takeover(move),
                 {"put": kv.Put(key=other + b"b")})
    move.finish()
    ok(target.put(tag))
    assert events(one, 2) == [other + b"a", other + b"b"]
    assert events(every, 3) == [other + b"a", other + b"b", tag]


@pytest.mark.parametrize("served_slots", [False, True])
def test_a_stream_ends_before_its_next_piece(cluster, tag, connect, served_slots):
    client = connect(cluster[1].leader())
    for name in b"a", b"b":
        ok(client.put(tag + name, b"x"))
    client.send_request(
        range=kv.Range(range=below(tag, served_slots=served_slots), stream=True, credit=1))
    assert len(ok(client.receive()).range.kvs) == 1
    move = fenced(cluster, tag)
    client.send(CREDIT, kv.Credit(id=client.last_id, bytes=1000))
    assert_moved(client.receive(), tag, 2)
    move.cancel()


def test_the_fence_reaches_redis_clients(cluster, tag):
    source = cluster[1].leader()
    with source.redis() as tracker, source.redis() as waiter, source.redis() as publisher:
        tracker.call("HELLO", 3)
        assert tracker.call("CLIENT", "TRACKING", "ON") == b"+OK\r\n"
        tracker.call("GET", tag)
        # After its first message an only member publishes without the log.
        assert publisher.call("SPUBLISH", tag, "m") == b":0\r\n"
        waiter.send(encode("BLPOP", tag, 0))
        wait_until(lambda: source.metrics()["kvd_pops_waiting"] == 1, "the pop waits")
        move = fenced(cluster, tag)
        assert tracker.read() == b">2\r\n$10\r\ninvalidate\r\n_\r\n"
        assert waiter.read().startswith(b"-MOVED %d " % slot_of(tag))
        assert publisher.call("SPUBLISH", tag, "m").startswith(b"-MOVED ")
        move.cancel()


def test_a_move_makes_no_keyspace_notification(cluster, tag):
    source, target, other = cluster[1].leader(), cluster[2].leader(), next(TAGS)
    ok(source.put(tag + b"moves"))
    with source.redis() as left, target.redis() as right:
        for client in left, right:
            assert client.call("CONFIG", "SET", "notify-keyspace-events", "EAn") == b"+OK\r\n"
            client.call("PSUBSCRIBE", "__keyevent@0__:*")
        cluster.move([slot_of(tag)], 2)
        wait_until(lambda: cluster[1].state().hidden_keys == 0, "the sweep is done")
        ok(source.put(other))
        ok(target.put(tag))
        assert [decode(client.read())[-1] for client in (left, right)] == [other, tag]


@pytest.mark.cluster(kind=Shards, serving=1, fresh=True)
def test_metrics_and_offline_tools_tell_hidden_keys_from_served_ones(cluster, tmp_path):
    source, target = cluster[1].leader(), cluster[2].leader()
    pairs = [{"key": b"{a}%d" % n} for n in range(2500)]
    ok(source.call(put_many=kv.PutMany(pairs=pairs)))
    ok(source.put(b"{b}"))
    fenced(cluster, b"{a}")
    assert source.get(b"{a}").code == kv.MOVED
    assert source.call(exists=kv.Exists(keys=[b"b", b"c"])).code == kv.SPREAD
    both = {"kvd_shards": 2, "kvd_shard_hidden_keys": 2500, "kvd_shard_move_keys": 2500,
            "kvd_shard_needs_repair": 0, 'kvd_shard_slots{state="leaving"}': 0}
    assert source.metrics().items() >= {
        **both, "kvd_shard": 1, "kvd_shard_keys": 1, "kvd_moved_total": 1, "kvd_spread_total": 1,
        'kvd_shard_slots{state="owned"}': 16383, 'kvd_shard_slots{state="fenced"}': 1}.items()
    assert target.metrics().items() >= {
        **both, "kvd_shard": 2, "kvd_shard_keys": 0, 'kvd_shard_slots{state="incoming"}': 1}.items()
    assert source.metrics()["kvd_shard_controller_age_seconds"] > 0

    # One read of the export now ends among the hidden keys.
    cluster[1].must(config_set=kv.ConfigSet(name="work-limit", value=1000))
    cluster[1].must(snapshot_now=kv.SnapshotNow())
    source.terminate()

    def kvd(*words):
        return subprocess.run([KVD, *words], capture_output=True, text=True)

    export = kvd("export", source.directory)
    assert "{b}" in export.stdout and "{a}" not in export.stdout
    assert "left out 2500 keys of fenced slots" in export.stderr
    snapshot = max((source.directory / "snap").iterdir())
    assert "16383 slots, hides 2500 keys" in kvd("inspect", "snapshot", snapshot, "--load").stdout
    assert kvd("restore", snapshot, "--data-dir", tmp_path / "restored").returncode == 0
    export = kvd("export", tmp_path / "restored")
    assert export.returncode == 2 and "kvctl shard repair" in export.stderr


@pytest.mark.cluster(kind=Shards, serving=1, fresh=True)
def test_a_full_target_refuses_and_a_full_source_is_emptied(cluster):
    def limit(number, value):
        cluster[number].must(config_set=kv.ConfigSet(name="data-limit", value=value))

    for n in range(8):
        ok(cluster[1].leader().put(b"{a}%d" % n, os.urandom(500_000)))
    limit(1, 1 << 20)
    limit(2, 1 << 20)
    assert cluster[1].leader().put(b"{b}").code == kv.NO_SPACE
    move = cluster.begin_move([slot_of("a")], 2)
    with pytest.raises(AssertionError, match="NO_SPACE"):
        move.copy()
    move.cancel()
    limit(2, 0)
    cluster.move([slot_of("a")], 2)
    assert cluster[2].state().self.keys == 8
    wait_until(lambda: cluster[1].leader().put(b"{b}").code == kv.OK, "the source has room")
