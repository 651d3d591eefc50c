"""Keys of slots that a shard does not serve: no client sees them, and each member has them."""

import contextlib
import functools
import os

import pytest
from kvcluster import MIB, kv, wait_until
from resp import decode, say
from shards import Shards, slot_of, slot_set
from users import add_user, ok

pytestmark = pytest.mark.cluster(kind=Shards, fresh=True)

# The tags b and c are on shard 1; a is on shard 2.


def put_keys(shard, prefix, count):
    for first in range(0, count, 2000):
        pairs = [{"key": b"%s%d" % (prefix, n)} for n in range(first, min(count, first + 2000))]
        shard.must(put_many=kv.PutMany(pairs=pairs))


def turn_users_on(shard):
    add_user(shard, "ada", password=b"secret")
    shard.must(user_set=kv.UserSet(name="root", password=b"secret", add_roles=["root"]))
    shard.must(auth_set=kv.AuthSet(mode=kv.AUTH_ON))


def test_counts_and_listings_pass_many_hidden_keys(cluster):
    for prefix in b"ada/", b"bob/":
        put_keys(cluster[1], prefix + b"{b}", 6000)
        put_keys(cluster[1], prefix + b"{c}", 3)
        put_keys(cluster[2], prefix + b"{a}", 3)
    move = cluster.begin_move([slot_of("b")], 2)
    move.copy()
    move.fence()
    for shard, tag in (cluster[1], "c"), (cluster[2], "a"):
        shard.must(config_set=kv.ConfigSet(name="work-limit", value=1000))
        turn_users_on(shard)
        names = [f"ada/{{{tag}}}{n}".encode() for n in range(3)]
        for slots in {"served_slots": True}, {"slots": slot_set([slot_of(tag)])}:
            keys = kv.KeyRange(start=b"ada/", special=kv.KeyRange.PREFIX, **slots)
            assert shard.must(count=kv.Count(range=keys)).count.count == 3
        shard.must(config_set=kv.ConfigSet(name="work-limit", value=100_000))
        for user, n_keys in ("ada", 3), ("root", 6):
            with shard.leader().redis() as client:
                assert say(client, f"auth {user} secret") == b"+OK\r\n"
                assert decode(say(client, "keys ada/*")) == names
                assert len(decode(say(client, "keys *"))) == n_keys
                assert decode(say(client, "dbsize")) == n_keys
                assert slot_of(decode(say(client, "randomkey"))) == slot_of(tag)
                cursor, found = decode(say(client, "scan 0 match ada/*"))
                while cursor != b"0":
                    cursor, page = decode(client.call("scan", cursor, "match", "ada/*"))
                    found += page
                assert found == names
                assert decode(say(client, f"cluster countkeysinslot {slot_of(tag)}")) == n_keys
                assert len(decode(say(client, f"cluster getkeysinslot {slot_of(tag)} 9"))) == n_keys
                assert decode(say(client, f"cluster getkeysinslot {slot_of('b')} 9")) == []


def test_the_map_tells_a_user_nothing_of_the_keys_of_others(cluster):
    put_keys(cluster[1], b"bob/{b}", 5000)
    move = cluster.begin_move([slot_of("b")], 2)
    piece = cluster[1].must(move_read=kv.MoveRead(id=move.id)).move_read
    cluster[2].must(move_write=kv.MoveWrite(id=move.id, piece=piece))
    turn_users_on(cluster[2])
    assert b"bob/" in cluster[2].state().move.position
    with contextlib.closing(cluster[2].leader().user("ada", b"secret")) as ada:
        assert b"bob/" not in ok(ada.call(shard_get=kv.ShardGet())).SerializeToString()
        assert ada.call(shard_get=kv.ShardGet(with_counts=True)).code == kv.PERMISSION
    with cluster[2].leader().redis() as client:
        for line in "cluster slots", "cluster nodes", "get ada/{c}", "subscribe c":
            assert say(client, line).startswith(b"-NOAUTH")
        say(client, "auth ada secret")
        assert len(decode(say(client, "cluster slots"))) == 2
        assert say(client, "get ada/{c}").startswith(b"-MOVED")
        assert say(client, "get bob/{c}").startswith(b"-NOPERM")


def outgrow(shard, filler, segment):
    """Grows the log but not the history. Tells whether a snapshot has replaced the segment."""
    for _ in range(4):
        assert shard.call(put=filler).code == kv.EXISTS
    shard.must(snapshot_now=kv.SnapshotNow())
    return not segment.exists()


@pytest.mark.cluster(kind=Shards, nodes=3, fresh=True)
def test_followers_install_a_snapshot_from_the_middle_of_a_move(cluster):
    late = [shard.followers()[0] for shard in cluster.values()]
    for node in late:
        node.kill()
    fields = [{"name": b"%d" % n} for n in range(5000)]
    cluster[1].must(hash_set=kv.HashSet(key=b"{b}hash", fields=fields))
    cluster[1].must(put=kv.Put(key=b"{b}due", ttl_ms=3_600_000))
    move = cluster.begin_move([slot_of("b")], 2)
    piece = cluster[1].must(move_read=kv.MoveRead(id=move.id)).move_read
    cluster[2].must(move_write=kv.MoveWrite(id=move.id, piece=piece))
    move.position = piece.next_position
    for (number, shard), node in zip(cluster.items(), late):
        filler = kv.Put(key=cluster.key_on(number).encode(), value=os.urandom(MIB), if_absent=True)
        shard.must(put=filler)
        first_segment = min((shard.leader().directory / "wal").iterdir())
        wait_until(functools.partial(outgrow, shard, filler, first_segment), "the log is gone")
        shard.heal()
        assert node.metrics()["kvd_snapshots_installed_total"] >= 1
        shard.must(leader_transfer=kv.LeaderTransfer(node_id=node.number))
    move.finish()
    assert ok(late[1].call(hash_len=kv.HashLen(key=b"{b}hash"))).hash_len.count == 5000
    assert late[0].get(b"{b}due").code == kv.MOVED
    digest = kv.Digest(range=kv.KeyRange(start=b"{b}", special=kv.KeyRange.PREFIX))
    hashes = {ok(node.call(digest=digest)).digest.hash for node in cluster[2].nodes.values()}
    assert len(hashes) == 1 and hashes != {0}
    wait_until(lambda: cluster[1].state().hidden_keys == 0, "the sweep is done")
