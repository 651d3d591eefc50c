"""A large FLUSHALL is gradual: it takes effect at once, and later entries remove the keys."""

import contextlib

import pytest

import datasets
from kvcluster import HOST, WITH_REDIS, kv
from resp import encode

pytestmark = pytest.mark.cluster(options=[WITH_REDIS], fresh=True)

KEYS = 60000
NAMES = [b"k%05d" % i for i in range(KEYS)]
ALL = kv.KeyRange(special=kv.KeyRange.ALL)


def fill(node):
    packed = b"".join(encode("MSET", *(word for name in NAMES[i:i + 1000] for word in (name, 1)))
                      for i in range(0, KEYS, 1000))
    assert datasets.send((HOST, node.ports["redis"]), packed) == []


def test_readers_see_all_keys_or_none(cluster):
    leader, follower = cluster.leader(), cluster.followers()[0]
    fill(leader)
    assert leader.put(b"kept/key").code == kv.OK
    assert leader.call(protect=kv.Protect(prefix=b"kept/")).code == kv.OK
    with leader.redis() as flusher, follower.redis() as reader:
        flusher.send(encode("FLUSHALL"))
        while (n := reader.call("EXISTS", NAMES[0], NAMES[-1])) != b":0\r\n":
            assert n == b":2\r\n"
        assert reader.call("INCR", NAMES[-2]) == b":1\r\n"
        assert reader.call("EXISTS", *NAMES[::10]) == b":0\r\n"
        assert reader.call("DBSIZE") == b":2\r\n"
        assert flusher.read() == b"+OK\r\n"
    assert leader.ask_status().keys == 2


def test_a_watch_gets_each_deletion_and_a_rollback_works(cluster):
    leader = cluster.leader()
    assert leader.call(config_set=kv.ConfigSet(name="short-history", value=0)).code == kv.OK
    fill(leader)
    before = leader.call(count=kv.Count(range=ALL)).revision
    with contextlib.closing(leader.client()) as watcher, leader.redis() as client:
        watcher.send_request(watch=kv.Watch(range=ALL, start_revision=before + 1, credit=1 << 30))
        assert client.call("FLUSHDB") == b"+OK\r\n"
        events = []
        while len(events) < KEYS:
            item = watcher.receive()
            assert item.code == kv.OK
            events += item.watch.events
        assert [(event.kind, event.kv.key) for event in events] == [
            (kv.EVENT_DELETE, name) for name in NAMES]
        assert events[0].kv.mod_revision < events[-1].kv.mod_revision
        done = cluster.kvctl("rollback", "--all", "--to", before)
        assert done.returncode == 0, done.stderr
        assert client.call("DBSIZE") == b":%d\r\n" % KEYS


def test_a_flush_outlives_its_client_and_its_leader(cluster):
    leader = cluster.leader()
    fill(leader)
    assert leader.call(delete=kv.Delete(ranges=[ALL], gradual=True)).delete.in_progress
    leader.kill()
    assert cluster.leader().call(count=kv.Count(range=ALL)).count.count == 0


def test_tracking_clients_get_one_invalidation(cluster):
    leader = cluster.leader()
    fill(leader)
    with leader.redis() as tracker, leader.redis() as client:
        tracker.call("HELLO", 3)
        assert tracker.call("CLIENT", "TRACKING", "ON") == b"+OK\r\n"
        assert tracker.call("GET", NAMES[0]) == b"$1\r\n1\r\n"
        assert client.call("FLUSHALL") == b"+OK\r\n"
        assert tracker.read() == b">2\r\n$10\r\ninvalidate\r\n_\r\n"
        assert tracker.call("DBSIZE") == b":0\r\n"
