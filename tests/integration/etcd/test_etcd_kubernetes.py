"""The calls that a Kubernetes API server makes, on a follower of three nodes.

The last test shows one history for etcd's clients and kvctl.
"""

import json
import subprocess

import pytest

from etcdapi import Etcd, prefix_end
from kvcluster import HOST, KVCTL, PATIENCE_S

COMPACTED = (11, "etcdserver: mvcc: required revision has been compacted")


@pytest.fixture
def client(cluster):
    with cluster.followers()[0].connect(Etcd, metadata={"hasleader": "true"}) as connection:
        yield connection


def guarded(client, key, revision, operation):
    """Writes only if the key is unchanged. Otherwise the answer has the key."""
    return client.Txn(
        compare=[{"key": key, "target": "MOD", "mod_revision": revision}],
        success=[operation],
        failure=[{"request_range": {"key": key}}],
    )


def store(client, key, value, revision=0, lease=0):
    return guarded(
        client, key, revision, {"request_put": {"key": key, "value": value, "lease": lease}}
    )


def remove(client, key, revision):
    return guarded(client, key, revision, {"request_delete_range": {"key": key}})


def watch(stream, prefix, revision):
    stream.send(
        create_request={
            "key": prefix,
            "range_end": prefix_end(prefix),
            "start_revision": revision,
            "prev_kv": True,
            "progress_notify": True,
        }
    )
    created = stream.receive()
    assert created.created
    return created


def events_of(stream, count):
    events = []
    while len(events) < count:
        response = stream.receive()
        assert not response.canceled, response
        events += response.events
    return events


def test_the_version_allows_progress_requests(client):
    assert tuple(map(int, client.Status().version.split("."))) >= (3, 5, 13)


def test_writes_are_guarded_by_the_resource_version(client):
    key = b"/registry/secrets/default/large"
    created = store(client, key, b"1")
    assert created.succeeded and not store(client, key, b"again").succeeded
    updated = store(client, key, bytes(1_200_000), created.header.revision)
    assert updated.succeeded
    conflict = remove(client, key, created.header.revision)
    assert not conflict.succeeded
    assert conflict.responses[0].response_range.kvs[0].mod_revision == updated.header.revision
    assert len(client.Range(key=key, limit=1).kvs[0].value) == 1_200_000
    assert (
        remove(client, key, updated.header.revision).responses[0].response_delete_range.deleted == 1
    )
    assert client.Range(key=key, limit=1).count == 0


def test_a_list_has_pages_of_one_revision_and_exact_counts(client):
    prefix = b"/registry/pods/"
    keys = [prefix + b"default/%03d" % number for number in range(95)]
    revision = client.Txn(
        success=[{"request_put": {"key": key, "value": key}} for key in keys]
    ).header.revision
    listed = []
    while len(listed) < len(keys):
        start = listed[-1] + b"\0" if listed else prefix
        page = client.Range(
            key=start, range_end=prefix_end(prefix), limit=20, revision=revision if listed else 0
        )
        assert page.count == len(keys) - len(listed)
        listed += [each.value for each in page.kvs]
        assert page.more == (len(listed) < len(keys)) and page.kvs
        assert remove(client, keys[-len(listed)], revision).succeeded
        assert store(client, listed[-1] + b"-new", b"too late").succeeded
    assert listed == keys
    assert client.Range(key=prefix, range_end=prefix_end(prefix), count_only=True).count == len(
        keys
    )
    pieces = [
        piece.range_response
        for piece in client.RangeStream(key=prefix, range_end=prefix_end(prefix), revision=revision)
    ]
    assert [each.key for piece in pieces for each in piece.kvs] == keys
    assert len(pieces) > 1 and pieces[-1].count == len(keys)


def test_a_watch_continues_a_list_and_reports_progress(client):
    prefix = b"/registry/configmaps/"
    listed = client.Range(key=prefix, range_end=prefix_end(prefix), limit=500).header.revision
    first = store(client, prefix + b"a", b"1").header.revision
    with client.stream("Watch") as stream:
        watch(stream, prefix, listed + 1)
        remove(client, prefix + b"a", store(client, prefix + b"a", b"2", first).header.revision)
        assert [
            (event.type, event.kv.mod_revision - first, event.kv.value, event.prev_kv.value)
            for event in events_of(stream, 3)
        ] == [(0, 0, b"1", b""), (0, 1, b"2", b"1"), (1, 2, b"", b"2")]
        # For a consistent read from its cache, the server waits until the watch has this revision.
        store(client, b"/registry/leases/other", b"1")
        wanted = client.Range(key=prefix, limit=1).header.revision
        stream.send(progress_request={})
        progress = stream.receive()
        assert (progress.watch_id, progress.header.revision, len(progress.events)) == (
            -1,
            wanted,
            0,
        )


def test_an_event_object_expires_with_its_lease(client):
    prefix = b"/registry/events/"
    lease = client.LeaseGrant(TTL=3600).ID
    revision = store(client, prefix + b"a", b"1", lease=lease).header.revision
    with client.stream("Watch") as stream:
        watch(stream, prefix, revision + 1)
        client.LeaseRevoke(ID=lease)
        [event] = events_of(stream, 1)
    assert (event.type, event.prev_kv.value, event.prev_kv.lease) == (1, b"1", lease)


def test_compaction_ends_older_lists_and_watches(client):
    prefix = b"/registry/nodes/"
    old = store(client, prefix + b"a", b"1").header.revision
    revision = store(client, prefix + b"a", b"2", old).header.revision
    # Of several API servers, the first to raise this key's version compacts.
    turn = {
        "compare": [{"key": b"compact_rev_key", "version": 0}],
        "success": [{"request_put": {"key": b"compact_rev_key", "value": b"%d" % revision}}],
        "failure": [{"request_range": {"key": b"compact_rev_key"}}],
    }
    assert client.Txn(**turn).succeeded
    assert client.Txn(**turn).responses[0].response_range.kvs[0].version == 1
    client.Compact(revision=revision)
    assert client.error("Compact", revision=revision) == COMPACTED
    assert (
        client.error("Range", key=prefix, range_end=prefix_end(prefix), limit=1, revision=old)
        == COMPACTED
    )
    with client.stream("Watch") as stream:
        watch(stream, prefix, old)
        lost = stream.receive()
        assert lost.canceled and lost.compact_revision == revision
        watch(stream, prefix, lost.compact_revision)
        assert events_of(stream, 1)[0].kv.value == b"2"


def test_kvctl_and_clients_of_etcd_share_one_history(cluster, client):
    kvctl = [KVCTL, "-e", f"{HOST}:{cluster.leader().ports['client']}"]
    first = client.Put(key=b"shared/etcd", value=b"1").header.revision
    subprocess.run(
        [*kvctl, "put", "shared/kvctl", "2"], check=True, capture_output=True, timeout=PATIENCE_S
    )
    subprocess.run(
        [*kvctl, "incr", "shared/counter"], check=True, capture_output=True, timeout=PATIENCE_S
    )
    client.DeleteRange(key=b"shared/kvctl")
    keys = ["shared/etcd", "shared/kvctl", "shared/counter", "shared/kvctl"]

    with client.stream("Watch") as stream:
        watch(stream, b"shared/", first)
        events = events_of(stream, 4)
    assert [(event.kv.mod_revision, event.kv.key.decode()) for event in events] == list(
        enumerate(keys, first)
    )
    assert [event.kv.value for event in events] == [b"1", b"2", b"1", b""]

    output = subprocess.run(
        [*kvctl, "-o", "json", "watch", "--prefix", "shared/", "--rev", str(first), "--count", "4"],
        check=True,
        capture_output=True,
        timeout=PATIENCE_S,
    ).stdout
    assert [
        (line["revision"], line["key"]) for line in map(json.loads, output.splitlines())
    ] == list(enumerate(keys, first))
