"""`kvctl shard repair --from`: a lost shard gets its present slots from an older backup."""

import signal

import pytest
from kvcluster import LONG, MIB, PATIENCE_S, kv, suspend, wait_until
from kvctl_process import Staying
from resp import ask, decode, say
from shard_backups import kvd, repair, replace, save
from shards import SLOTS, Shards, slot_of
from shards_kvctl import KEYS, column, content, fails, fill, ok, turn_users_on

TAG = "{b}"  # of shard 1 at first
ELEMENTS = 1_000_000 if LONG else 10_000  # a piece has 4,096


@pytest.fixture
def shards(tmp_path):
    with Shards(tmp_path) as shards:
        fill(shards)
        yield shards


def write(shard, commands):
    with shard.leader().redis() as client:
        for first in range(0, len(commands), 100):
            for answer in ask(client, commands[first:first + 100]):
                assert not answer.startswith(b"-"), answer


def overwrite_all_but(shards, lost):
    """Returns what the shards must hold after the repair."""
    owners = shards.owners()
    newer = {key: "newer" for key in KEYS if owners[slot_of(key)] != lost}
    fill(shards, newer)
    return KEYS | newer


@pytest.mark.parametrize("lost, is_restored", [(2, True)] + LONG * [(1, True), (2, False)])
def test_slots_have_moved_both_ways(shards, tmp_path, lost, is_restored):
    ok(shards, "put", "home/key", "value")
    save(shards, tmp_path)
    shards.move(range(12000, SLOTS), 1)
    shards.move(range(0, 8000, 2), 2)
    owners, wanted = shards.owners(), overwrite_all_but(shards, lost)
    replace(shards, lost, *[tmp_path, "--shard", lost] * is_restored)
    assert "add --from" in fails(2, shards, *repair(shards))
    ok(shards, *repair(shards), "--from", tmp_path)
    assert (shards.owners(), content(shards)) == (owners, wanted)
    assert ok(shards, "get", "home/key").strip() == "value"

    ok(shards, "del", "--prefix=key")
    ok(shards, *repair(shards), "--from", tmp_path)
    assert content(shards) == {}


def test_a_later_shard_has_slots_of_two_files_and_of_a_removed_shard(tmp_path):
    with Shards(tmp_path, 3, options=["--sharded"], joined=False) as shards:
        ok(shards, "shard", "init")
        ok(shards, "shard", "add", shards[2].endpoints())
        ok(shards, "shard", "rebalance")
        fill(shards)
        root = turn_users_on(shards, tmp_path / "password")
        saved = save(shards, tmp_path, *root)
        ok(shards, *root, "shard", "add", shards[3].endpoints())
        ok(shards, *root, "shard", "rebalance")
        ok(shards, *root, "shard", "remove", 2, "--grace=1ms")
        shards.pop(2).nodes[1].kill()
        owners = shards.owners()
        assert "--from" in kvd("restore", saved, "--shard=3", "--data-dir", tmp_path / "3").stderr
        replace(shards, 3)
        assert ok(shards, *root, *repair(shards), "--from", saved).count("from the backup") == 2
        assert (shards.owners(), content(shards, *root)) == (owners, KEYS)
        assert column(shards, "differs", *root) == [[], []]


def test_two_lost_shards_share_a_backup_from_the_trial(tmp_path):
    with Shards(tmp_path, 3, joined=False) as shards:
        ok(shards, "shard", "init")
        fill(shards)
        lease = shards[1].must(lease_grant=kv.LeaseGrant(ttl_ms=600000)).lease_grant.lease_id
        for key in KEYS:
            shards[1].must(put=kv.Put(key=f"{key}-leased".encode(), value=b"x", lease_id=lease))
        ok(shards, "snapshot", "save", tmp_path / "file")
        shards[1].must(lease_revoke=kv.LeaseRevoke(lease_id=lease))
        ok(shards, "shard", "on")
        for number in 2, 3:
            ok(shards, "shard", "add", shards[number].endpoints())
        ok(shards, "shard", "rebalance")
        owners = shards.owners()
        for number in 2, 3:
            replace(shards, number)
        ok(shards, *repair(shards), "--from", tmp_path / "file")
        assert (shards.owners(), content(shards)) == (owners, KEYS)


@pytest.mark.parametrize("source, target, is_taken",
                         [(2, 1, True)] + LONG * [(1, 2, False), (1, 2, True)])
def test_a_set_from_the_middle_of_a_move(shards, tmp_path, source, target, is_taken):
    key = shards.key_on(source)
    move = shards.begin_move([slot_of(key)], target)
    move.copy()
    if is_taken:
        move.fence()
        move.copy()
    shards[target if is_taken else source].must(put=kv.Put(key=key.encode(), value=b"newer"))
    save(shards, tmp_path)
    move.finish()
    if target == 1:
        shards.move([slot_of(key)], 2)
    replace(shards, 2)
    ok(shards, *repair(shards), "--from", tmp_path)
    assert content(shards) == KEYS | {key: "newer"}


def test_all_types_with_their_ttls(shards, tmp_path):
    commands = [line.replace("@", TAG).split() for line in (
        "set @text x ex 3600", "incr @counter", "setbit @bits 30000000 1", "pfadd @sketch a b",
        "hset @small a 1 b 2", "hexpire @small 3600 fields 1 a", "xadd @stream 1-1 a 1",
        "xadd @stream 2-1 b 2", "xgroup create @stream g 0",
        "xreadgroup group g c count 1 streams @stream >")]
    reads = [line.replace("@", TAG).split() for line in (
        "get @text", "get @counter", "get @bits", "get @sketch", "hgetall @small",
        "xrange @stream - +", "xpending @stream g", "hlen @hash", "scard @set")]
    for first in range(0, ELEMENTS, 1000):
        names = range(first, first + 1000)
        pairs = [word for name in names for word in (name, name)]
        commands += [["hset", TAG + "hash", *pairs], ["zadd", TAG + "zset", *pairs],
                     ["sadd", TAG + "set", *names], ["rpush", TAG + "list", *names]]
        reads += [["hmget", TAG + "hash", *names], ["zrange", TAG + "zset", first, names[-1]],
                  ["smismember", TAG + "set", *names], ["lrange", TAG + "list", first, names[-1]]]
    write(shards[1], [*commands, ["expire", TAG + "list", 3600]])
    with shards[1].leader().redis() as client:
        wanted = [client.call(*words) for words in reads]
    save(shards, tmp_path)
    write(shards[1], [["del", *(TAG + name for name in ("hash", "zset", "set", "list"))]])
    shards.move([slot_of(TAG)], 2)
    replace(shards, 2, tmp_path, "--shard=2")
    ok(shards, *repair(shards), "--from", tmp_path)
    with shards[2].leader().redis() as client:
        for words, answer in zip(reads, wanted):
            assert client.call(*words) == answer and not answer.startswith(b"-"), words[:3]
        for line in "ttl @text", "ttl @list", "httl @small fields 1 a":
            assert 3000 < int(say(client, line.replace("@", TAG)).split(b":")[1]) <= 3601


@pytest.mark.parametrize("lost, other", [(1, 2)] + LONG * [(2, 1)])
def test_a_killed_repair_shows_no_key_and_runs_again(shards, tmp_path, lost, other):
    tag = "{%s}" % shards.key_on(other, "tag")
    write(shards[other], [["set", f"{tag}{n}", bytes(MIB)] for n in range(8)])
    saved = save(shards, tmp_path)
    write(shards[other], [["del", f"{tag}{n}"] for n in range(8)])
    shards.move([slot_of(tag)], lost)
    owners = shards.owners()
    shards.controller()
    replace(shards, lost, saved, "--shard", lost)
    node, words = shards[lost].nodes[1], [*repair(shards), "--from", saved]

    def stop_within_the_move():
        """kvctl runs only while the shard is stopped, so it sends one piece at most."""
        suspend(node.process)
        kvctl.process.send_signal(signal.SIGCONT)
        shards[other].state()
        suspend(kvctl.process)
        node.signal(signal.SIGCONT)
        return shards[lost].state().self.move_keys

    with Staying(shards.endpoints(), tmp_path, *words) as kvctl:
        wait_until(stop_within_the_move, "a piece has arrived", 4 * PATIENCE_S)
        kvctl.end(signal.SIGKILL)
    assert node.get(f"{tag}0".encode(), deadline_ms=400).code != kv.OK
    with node.redis() as client:
        assert decode(client.call("keys", tag + "*")) == []
        assert "shard repair" in fails(2, shards, "shard", "list")
        assert "add --from" in fails(2, shards, *repair(shards))
        ok(shards, *words)
        assert len(decode(client.call("keys", tag + "*"))) == 8
    assert (shards.owners(), content(shards)) == (owners, KEYS)


def test_a_full_shard_leaves_the_slots_to_another(shards, tmp_path):
    write(shards[1], [["set", f"{TAG}{n}", bytes(MIB)] for n in range(20)])
    save(shards, tmp_path)
    shards.move([slot_of(TAG)], 2)
    replace(shards, 2)
    ok(shards[2], "config", "set", "data-limit", "16MiB")
    words = *repair(shards), "--from", tmp_path
    assert "shard 2 is full" in shards.kvctl(*words).stderr
    assert shards.owners()[slot_of(TAG)] == 0 and not shards[2].state().HasField("move")
    ok(shards, *words, f"--give={slot_of(TAG)}=1")
    assert int(ok(shards, "count", "--prefix", TAG)) == 20 and content(shards) == KEYS


def test_wrong_backups_give_no_slot(shards, tmp_path):
    with Shards(tmp_path / "other", 1) as other:
        ok(other, "snapshot", "save", tmp_path / "foreign")
    saved = save(shards, tmp_path)
    file, words = saved / "shard-2.snap", [*repair(shards), "--from"]
    replace(shards, 2)
    assert "no backup of these shards" in fails(1, shards, *words, tmp_path / "foreign")
    assert "No such file" in fails(6, shards, *words, tmp_path / "absent")
    assert "no shard has the slots 8192-" in fails(2, shards, *words, saved / "shard-1.snap")
    sound = file.read_bytes()
    file.write_bytes(sound[:-40] + bytes([sound[-40] ^ 1]) + sound[-39:])
    assert "shard-2.snap" in fails(6, shards, *words, saved)
    assert shards[2].state().self.keys == 0
    file.write_bytes(sound)
    ok(shards, *words, saved)
    assert content(shards) == KEYS

    replace(shards, 1)
    assert "kvd restore --shard 1" in fails(2, shards, *words, saved)
    assert "without its home keys" in fails(0, shards, *repair(shards), "--give=0-8191=1")
