"""Backup sets, `kvd restore --shard` and `kvctl shard repair`."""

import os
import re
import shutil
import subprocess

import pytest
from kvcluster import KVCTL, KVD, ROOT, kv, wait_until
from kvctl_process import Staying
from resp import say
from shard_backups import kvd, options_after, repair, replace, save
from shards import Shards, slot_of
from shards_kvctl import KEYS, column, content, fails, fill, objects, ok, turn_users_on


@pytest.fixture
def shards(tmp_path):
    with Shards(tmp_path) as shards:
        fill(shards)
        yield shards


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "backups").mkdir()
    return tmp_path / "backups"


def keys_of(first, end):
    return {key: value for key, value in KEYS.items() if first <= slot_of(key) < end}


@pytest.mark.parametrize("n_steps, restored, owner", [
    (1, [1, 2], 1), (3, [1, 2], 2), (2, [1], 1), (2, [2], 1)])
def test_a_set_from_the_middle_of_a_move(shards, folder, n_steps, restored, owner):
    move = shards.begin_move(range(4000), 2)
    for step in (move.copy, move.fence, move.copy)[:n_steps]:
        step()
    save(shards, folder)
    for number in restored:
        replace(shards, number, folder, "--shard", number)
    assert "shard repair" in fails(2, shards, "shard", "list")
    assert "shard 2 is missing" in fails(2, shards, *repair(shards)[:-1])
    ok(shards, *repair(shards))
    assert shards.owners()[0] == owner and column(shards, "move") == [None, None]
    assert content(shards) == KEYS


def test_a_copy_of_all_shards_leaves_the_originals_alone(shards, folder):
    saved, original = save(shards, folder), shards[2]
    for number in shards:
        replace(shards, number, saved, "--shard", number, elsewhere=True)
    assert "shard repair" in fails(3, shards, "del", min(keys_of(8192, 16384)), "--timeout=1s")
    assert shards[2].leader().get(b"home/a").hint.shard == 0
    with shards[2].leader().redis() as client:
        assert say(client, "cluster nodes").count(b"master") == 1
    ok(shards, *repair(shards))
    assert content(shards) == KEYS
    fill(shards, dict.fromkeys(KEYS, "copy"))
    assert content(original) == KEYS


def test_an_old_file_after_slots_have_moved(shards, folder):
    saved, former = save(shards, folder), shards[2]
    shards.move(range(12000, 16384), 1)
    shards.move(range(2000), 2)
    newer = dict.fromkeys(keys_of(12000, 16384), "newer")
    fill(shards, newer)
    replace(shards, 2, saved / "shard-2.snap", elsewhere=True)
    assert "shard repair" in fails(2, shards, "shard", "add", shards[2].endpoints())
    assert "former shard 2 still runs" in fails(2, shards, *repair(shards))
    former.nodes[1].kill()
    assert "--give 0-1999=N" in fails(2, shards, *repair(shards))
    assert "shard 1 has slot 2000" in fails(2, shards, *repair(shards), "--give=0-2000=2")
    ok(shards, *repair(shards), "--give=0-9,10-999=1", "--give=1000-1999=2")
    assert not any(shard["changed"] for shard in objects(shards, *repair(shards)))
    assert content(shards) == keys_of(2000, 12000) | newer


def test_the_only_shard_waits_for_repair(tmp_path):
    with Shards(tmp_path, 1) as shards:
        fill(shards)
        lease = shards[1].must(lease_grant=kv.LeaseGrant(ttl_ms=60000)).lease_grant.lease_id
        ok(shards, "snapshot", "save", tmp_path / "file")
        replace(shards, 1, tmp_path / "file")
        assert "warning: this shard was restored" in fails(0, shards, "health")
        with shards[1].leader().redis() as client:
            for line in ("get key1", "set key1 1", "del home/a", "blpop l 0", "scan 0", "keys *",
                         "dbsize", "randomkey", "flushall", "publish c m", "subscribe c",
                         "psubscribe home/*", "watch key1", "cluster countkeysinslot 1",
                         "eval return(redis.call('get','key1')) 0"):
                assert re.match(b"-CLUSTERDOWN .*kvctl shard repair", say(client, line)), line
            assert b"cluster_state:fail" in say(client, "cluster info")
            ok(shards, *repair(shards))
            assert say(client, "dbsize") == b":100\r\n"
        assert content(shards) == KEYS
        info = shards[1].must(lease_info=kv.LeaseInfo(lease_id=lease)).lease_info
        assert 0 < info.remaining_ms <= 60000


@pytest.mark.cluster(kind=Shards, nodes=2, fresh=True)
def test_a_survivor_of_a_fenced_source_is_recovered(cluster):
    shards = cluster
    fill(shards)
    move, node = shards.begin_move(range(4000), 2), shards[1].nodes[1]
    move.copy()
    move.fence()
    node.kill()
    shards[1].nodes.pop(2).kill()
    result = kvd("recover", "--data-dir", node.directory, "--force-new-cluster", "--yes-lose=test")
    assert "kvctl shard repair" in result.stdout, result
    shards[1].options = options_after(result)
    shards.heal()
    assert shards[1].state().needs_repair
    ok(shards, *repair(shards))
    assert shards.owners()[0] == 1 and content(shards) == KEYS


def test_a_target_is_restored_to_each_point_of_a_move(shards, folder):
    def revision():
        return shards[2].must(shard_get=kv.ShardGet()).revision

    def copied():
        return objects(shards, "snapshot", "list", folder)[0]["backups"][-1]["last_revision"]

    with Staying(shards.endpoints(), folder.parent, "--shard=2", "snapshot", "follow",
                 folder) as follow:
        follow.wait_lines(1)
        before = revision()
        while shards[1].leader().put(b"home/a").revision < before + 5:
            pass
        shards.move(range(4000), 2)
        taken = revision()
        later = shards[2].leader().put(shards.key_on(2).encode(), b"later").revision
        wait_until(lambda: copied() == later, "the log is copied")
    own, moved = len(keys_of(8192, 16384)), len(keys_of(0, 4000))
    for moment, state, n_keys in [(before + 2, kv.SLOT_INCOMING, own),
                                  (taken - 1, kv.SLOT_INCOMING, own + moved),
                                  (taken, kv.SLOT_OWNED, own + moved)]:
        replace(shards, 2, folder, "--to", moment)
        assert (shards[2].state().states[0], shards[2].state().hidden_keys) == (state, n_keys)
    ok(shards, *repair(shards))
    assert content(shards) == KEYS


@pytest.mark.parametrize("is_on", [True, False])
def test_a_backup_from_the_time_of_one_shard(tmp_path, folder, is_on):
    with Shards(tmp_path, options=["--sharded"] * is_on, joined=False) as shards:
        ok(shards, "shard", "init")
        fill(shards)
        ok(shards, "snapshot", "save", folder)
        ok(shards, "shard", "on")
        ok(shards, "shard", "add", shards[2].endpoints())
        ok(shards, "shard", "rebalance")
        newer = dict.fromkeys(keys_of(8192, 16384), "newer")
        fill(shards, newer)
        ok(shards, "--shard=2", "snapshot", "save", tmp_path / "second")
        replace(shards, 1, folder)
        assert shards[1].state().needs_repair == is_on
        if not is_on:
            ok(shards, "shard", "on")
        ok(shards, *repair(shards))
        assert content(shards) == KEYS | newer

        replace(shards, 1, folder)
        if not is_on:
            ok(shards, "shard", "on")
        replace(shards, 2, tmp_path / "second")
        assert "--give 8192-16383=N" in fails(2, shards, *repair(shards))
        ok(shards, *repair(shards), "--give=8192-16383=2")
        assert content(shards) == KEYS | newer


def test_a_follower_of_one_shard_says_so(shards, folder, tmp_path):
    with Staying(shards.endpoints(), tmp_path, "snapshot", "follow", folder) as follower:
        wait_until(lambda: "only one shard" in follower.errors(), "it warns")


def test_a_half_copied_slot_is_given_without_its_keys(shards, folder):
    move = shards.begin_move(range(4000), 2)
    move.copy()
    save(shards, folder)
    move.finish()
    replace(shards, 2, folder, "--shard=2")
    ok(shards, *repair(shards), "--give=0-3999=2")
    assert content(shards) == keys_of(4000, 16384)


def test_a_late_repair_takes_no_slot_back(shards):
    state = shards[1].state()
    late = kv.ShardSet(sharded_id=state.sharded_id, shard=1, repair=b"\xff" * 1024,
                       handovers_below=state.handovers + 1)
    shards.move([0], 2)
    assert shards[1].call(shard_set=late).code == kv.CONDITION_FAILED
    assert shards.owners()[0] == 2


def test_shard_2_comes_back_empty(shards):
    replace(shards, 2)
    assert "shard repair" in fails(2, shards, "shard", "add", shards[2].endpoints())
    assert "shard repair" in fails(2, shards, "shard", "remove", 2)
    assert "--give 8192-16383=N" in fails(2, shards, *repair(shards))
    warning = fails(0, shards, *repair(shards), "--give=8192-16383=2")
    assert "8192-16383 begin without their keys" in warning
    assert content(shards) == keys_of(0, 8192)


@pytest.mark.parametrize("was_killed", [False, True])
def test_shard_1_comes_back_empty(shards, tmp_path, was_killed):
    root = turn_users_on(shards, tmp_path / "password") if was_killed else ()
    shards[1].nodes[1].kill()
    replace(shards, 1, elsewhere=True)
    if was_killed:
        state = shards[2].state()
        homes = kv.HomePrefixes(prefixes=state.home_prefixes)
        shards[1].must(shard_set=kv.ShardSet(sharded_id=state.sharded_id, shard=1, join=homes))
    else:
        assert "write N=" in fails(2, shards, *repair(shards))
    ok(shards, *root, "shard", "repair", f"1={shards.endpoints()}", shards[2].endpoints(),
       "--give=0-8191=1")
    assert column(shards[2], "differs", *root) == [[], []]
    ok(shards[2], *root, "put", "home/key", "value")
    assert content(shards, *root) == keys_of(8192, 16384)


def test_a_handover_repeats_the_save(tmp_path, folder):
    with Shards(tmp_path, options=["--snapshot-transfer-rate=1MiB"]) as shards:
        shards[2].must(put=kv.Put(key=shards.key_on(2).encode(), value=os.urandom(2 << 20)))
        move = shards.begin_move([7], 2)
        with Staying(shards.endpoints(), tmp_path, "snapshot", "save", folder) as saving:
            wait_until(lambda: any(folder.glob(".shards-*/.shard-2*")), "shard 2 is being saved")
            move.fence()
            shards[2].must(delete=kv.Delete(keys=[shards.key_on(2).encode()]))
            assert saving.wait() == 0 and "changed their shard" in saving.errors()
        assert len(list(folder.iterdir())) == 1


def test_a_set_without_history(shards, folder):
    secret = os.urandom(32)
    middle = secret[8:24]  # a match of lz4 may take a byte at either end
    for number, shard in shards.items():
        key = shards.key_on(number).encode()
        shard.must(put=kv.Put(key=key, value=secret))
        shard.must(put=kv.Put(key=key, value=KEYS[key.decode()].encode()))
    for options, has_secret in ([], True), (["--no-history"], False):
        saved = save(shards, folder, *options)
        assert [middle in file.read_bytes() for file in saved.glob("*.snap")] == [has_secret] * 2
    for number in shards:
        replace(shards, number, saved, "--shard", number)
    ok(shards, *repair(shards))
    assert content(shards) == KEYS


def test_scheduled_backups_keep_whole_sets(shards, folder):
    _, whole, damaged = (save(shards, folder) for _ in range(3))
    (damaged / "shard-1.snap").unlink()
    shutil.copytree(whole, folder / f".shards-{shards[1].state().sharded_id:016x}.killed")
    environment = {"PATH": f"{os.path.dirname(KVD)}:{os.path.dirname(KVCTL)}:{os.environ['PATH']}",
                   "KVCTL_ENDPOINTS": shards[2].endpoints(), "KVD_BACKUP_DIR": str(folder),
                   "KVD_BACKUP_KEEP": "2"}
    said = subprocess.check_output([ROOT / "deploy/kvd-backup"], env=os.environ | environment)
    assert said.count(b"loaded: ") == 2
    assert sorted(folder.iterdir())[:-1] == [folder / "checked", whole, damaged]
    sets = objects(shards, "snapshot", "list", folder)[0]["sets"]
    assert [one.get("shards") for one in sets] == [[1, 2], None, [1, 2]]
    assert all(int(ok(shard, "config", "get", "last-backup")) for shard in shards.values())

    assert "--shard N" in fails(1, shards, "snapshot", "save", folder / "file")
    ok(shards, "--shard=2", "snapshot", "save", folder / "file")
    assert "shard 2" in kvd("inspect", "snapshot", folder / "file", "--load").stdout
    shards[2].nodes[1].kill()
    assert "shard 2" in fails(3, shards, "snapshot", "save", folder, "--keep=1")
    assert whole.exists()


def test_a_damaged_set_is_refused(shards, folder, tmp_path):
    older = save(shards, folder)
    fill(shards)
    saved = save(shards, folder)
    file, manifest = saved / "shard-2.snap", saved / "manifest"
    into = f"--data-dir={tmp_path / 'restored'}"
    for path, damage, message in [
        (file, None, "shard 2 is missing"),
        (file, (older / file.name).read_bytes(), "shard 2 is of another set"),
        (file, file.read_bytes()[:-9], "file of shard 2 is"),
        (manifest, None, "manifest: No such file"),
        (manifest, re.sub(b"shard 2.*\n", b"", manifest.read_bytes()), "manifest is damaged"),
    ]:
        sound = path.read_bytes()
        path.write_bytes(damage) if damage else path.unlink()
        assert message in fails(2, shards, "snapshot", "list", folder)
        for result in (kvd("restore", folder, "--shard=1", into), kvd("inspect", "snapshot", saved),
                       kvd("restore", saved / "shard-1.snap", into)):
            assert result.returncode == 5 and message in result.stderr
        path.write_bytes(sound)
    assert "--shard N" in kvd("restore", folder, into).stderr
    assert "has no shard 3" in kvd("restore", folder, "--shard=3", into).stderr
    manifest.write_bytes(manifest.read_text().replace("\n", "\r\n").encode("utf-8-sig"))
    assert kvd("restore", saved.rename(tmp_path / "copy"), "--shard=2", into).returncode == 0
