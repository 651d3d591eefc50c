"""`kvctl shard`, and the commands that go to each shard."""

import concurrent.futures
import signal

import pytest
from kvcluster import kv, run_kvctl, wait_until
from kvctl_process import Staying
from shards import HOMES, SLOTS, Shards, slot_of
from shards_kvctl import KEYS, column, content, fails, fill, objects, ok, turn_users_on

LIBRARY = "#!lua name=one\nredis.register_function('one', function() return 1 end)"


def founded(directory, count):
    return Shards(directory, count, options=["--sharded"], joined=False)


def test_an_existing_cluster_grows_and_shrinks(tmp_path):
    with Shards(tmp_path, 2, joined=False) as shards:
        add = "shard", "add", shards[2].endpoints()
        fill(shards)
        lease = shards[1].must(lease_grant=kv.LeaseGrant(ttl_ms=600000)).lease_grant.lease_id
        ok(shards, "put", "foo", "leased", "--lease", lease)
        assert "shard init" in fails(2, shards, "shard", "list")
        assert "on trial" in ok(shards, "shard", "init", "--home", "a,b/")
        assert "already" in ok(shards, "shard", "init", "--home", "a,b/")
        assert "shard home" in fails(2, shards, "shard", "init", "--home", "locks/")
        ok(shards, "shard", "home", "locks/")
        assert objects(shards, "shard", "list")[0]["home_prefixes"][len(HOMES):] == ["locks/"]

        shards[1].must(exists=kv.Exists(keys=[b"a\x1b", b"b"]))
        report = ok(shards, "shard", "report")
        assert "a\\x1b and b" in report and "leased keys" in report
        assert "shard on" in fails(2, shards, *add)
        ok(shards, "shard", "on")
        ok(shards[2], "put", "left", "over")
        assert "must be empty" in fails(2, shards, *add)
        ok(shards[2], "del", "left")
        assert objects(shards, *add) == [{"shard": 2, "changed": True}]
        assert objects(shards, *add) == [{"shard": 2, "changed": False}]
        assert "shard remove" in fails(2, shards, "shard", "off")

        move, = objects(shards, "shard", "move", slot_of("key0"), "--to", 2)
        assert (move["slots"], move["keys"]) == (1, 1) and move["pause_ms"] > 0
        assert "leased" in fails(2, shards, "shard", "move", slot_of("foo"), "--to", 2)
        assert "would move 12287" in ok(shards, "shard", "rebalance", "--weight=2=3", "--dry-run")
        assert f"{slot_of('foo')} have leased keys" in fails(0, shards, "shard", "rebalance")
        assert ok(shards[2], "shard", "rebalance") == "nothing to move\n"
        assert column(shards, "slots") == [SLOTS // 2] * 2
        assert content(shards[2]) == KEYS
        node, = objects(shards, "--shard=2", "status")[0]["nodes"]
        assert (node["shard"], node["endpoint"]) == (2, shards[2].endpoints())

        assert "is removed" in ok(shards[2], "shard", "remove", 2, "--grace=1ms")
        assert "not listed" in ok(shards[2], "shard", "remove", 2)
        assert "shard 2 is added" in ok(shards, *add)
        shards[2].nodes[1].kill()
        assert "is removed" in ok(shards, "shard", "remove", 2, "--timeout=1s")
        ok(shards, "shard", "off")
        assert content(shards) == KEYS


def test_adds_at_once_and_after_a_kill(tmp_path):
    with founded(tmp_path, 5) as shards:
        for first in 1, 5:
            assert ok(shards[first], "shard", "init") == "shard 1 has all slots\n"
        assert "another sharded cluster" in fails(2, shards, "shard", "add", shards[5].endpoints())

        entry = shards[4].state().self
        entry.number = 3
        sharded_id = shards[1].state().sharded_id
        shards[1].must(shard_set=kv.ShardSet(sharded_id=sharded_id, shard=1, add=entry))
        assert "is not shard 3" in fails(2, shards, "shard", "rebalance")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            numbers = list(pool.map(
                lambda n: objects(shards, "shard", "add", shards[n].endpoints())[0]["shard"],
                (2, 3, 4)))
        assert numbers in ([2, 4, 3], [4, 2, 3])
        ok(shards, "shard", "rebalance")
        assert column(shards, "ranges") == [[[n, n + 4095]] for n in range(0, SLOTS, 4096)]


def test_users_and_settings_are_common(tmp_path):
    with founded(tmp_path, 3) as shards:
        ok(shards, "shard", "init")
        password, other = tmp_path / "password", tmp_path / "other"
        other.write_text("another secret")
        turn_users_on(shards[3], password)
        root = turn_users_on(shards, password)
        ok(shards, *root, "shell", stdin=f"""role add keys
            role grant keys read --prefix key
            user add shop --role keys --new-password-file {other}
            quota set key --keys 500
            protect app/
            cluster upgrade --hold
            config set cache-prefix cache/""")
        ok(shards, *root, "function", "load", LIBRARY)
        for number in 2, 3:
            shard = shards[number]
            ok(shards, *root, "shard", "add", shard.endpoints())
            assert shard.nodes[1].get(b"key").code == kv.UNAUTHENTICATED
            assert "role keys" in ok(shard, "--user=shop", "--password-file", other, "whoami")
            assert shard.must(library_list=kv.LibraryList()).library_list.libraries
            assert ok(shard, *root, "config", "get", "upgrade-hold") == "1\n"
        assert column(shards, "differs", *root) == [[], [], []]

        ok(shards[2], *root, "user", "passwd", "--new-password-file", other)
        password.write_text(other.read_text())
        ok(shards, *root, "pipe", stdin="function flush\nconfig set history-age 1h\n")
        ok(shards, *root, "cluster", "upgrade", "--resume")
        assert ok(shards[3], *root, "config", "get", "upgrade-hold") == "0\n"
        assert column(shards, "differs", *root) == [[], [], []]

        ok(shards, *root, "protect", "flags/")
        assert ok(shards[3], *root, "--shard=3", "protected") == "app/\nflags/\n"

        ok(shards, *root, "--shard=3", "quota", "delete", "key")
        ok(shards, *root, "--shard=3", "protect", "own/")
        shards[2].nodes[1].kill()
        assert "failed on shard 2, and" in fails(3, shards, *root, "user", "delete", "shop")
        assert "shard 2: " in fails(3, shards, *root, "shard", "list")
        shards.heal()
        assert column(shards, "differs", *root) == [[], ["users"], ["quotas", "protection"]]
        ok(shards, *root, "shard", "sync")
        ok(shards, *root, "auth", "off")
        assert column(shards, "differs") == [[], [], []]


def test_open_moves_are_cancelled_or_finished(tmp_path):
    with Shards(tmp_path, serving=1) as shards:
        fill(shards)
        shards.begin_move(range(1000), 2).fence()
        assert "moving 1000 slots from shard 1 to shard 2" in ok(shards, "shard", "list")
        assert "is cancelled" in ok(shards, "shard", "cancel")
        assert ok(shards, "shard", "cancel") == "no move is open\n"
        shards.begin_move(range(1000), 2).fence()
        assert [move["slots"] for move in objects(shards, "shard", "rebalance")] == [1000, 7192]
        assert content(shards) == KEYS
        for words in ("move", 1, "--to=3"), ("rebalance", "--weight=3=1"):
            assert "there is no shard 3" in fails(2, shards, "shard", *words)
        assert "home keys" in fails(0, shards, "shard", "rebalance", "--weight=1=0", "--dry-run")
        assert "above 0" in fails(2, shards, "shard", "rebalance", "--weight=1=0,2=0")
        assert "shard 3" in fails(4, shards, "--shard=3", "status")
        assert "SPREAD" in fails(4, shards, "rename", "key1", "key2")


def test_a_shell_knows_the_shard_that_it_has_added(tmp_path):
    with Shards(tmp_path, joined=False) as shards:
        ok(shards, "shell", stdin=f"""role add early
            shard init
            shard on
            shard add {shards[2].endpoints()}
            role delete early""")
        assert column(shards, "differs") == [[], []]


def test_a_full_target_stops_the_rebalance(tmp_path):
    with Shards(tmp_path, serving=1) as shards:
        fill(shards)
        # The plan passes its check as a cache, which the target does not evict.
        shards.move([0], 2)
        ok(shards, "--shard=1", "config", "set", "cache-prefix", "key")
        ok(shards, "--shard=2", "config", "set", "data-limit", 200)
        said = fails(3, shards, "shard", "rebalance")
        assert "trying" in said and "shard 2 is full: raise its data-limit" in said
        assert column(shards, "move") == [None, None]
        assert content(shards) == KEYS


def test_the_controller_waits_for_the_shards(tmp_path):
    shards = founded(tmp_path, 3)
    seeds = f"{shards[3].endpoints()},{shards.endpoints()}"
    with Staying(seeds, tmp_path, "shard", "controller") as controller, shards:
        ok(shards, "shard", "init")
        ok(shards, "shard", "add", shards[2].endpoints())
        for shard in shards.values():
            shard.nodes[1].kill()
        shards.heal()
        shards.begin_move([7], 2)
        wait_until(lambda: shards[1].state().states[7] == kv.SLOT_AWAY, "the move ends")
        assert controller.end(signal.SIGTERM) == 0 and controller.lines()


@pytest.mark.parametrize("line, message", [
    ("shard move 16384 --to 2", "0 to 16383"),
    ("shard move 1", "--to N"),
    ("shard remove 129", "1 to 128"),
    ("shard remove 1", "home slot"),
    ("shard rebalance --weight 2=0.5", "SHARD=WEIGHT"),
    ("shard init --home a{", '"a{"'),
    ("shard repair 127.0.0.1:0 --give 1-5=1 --give 5=2", "each slot once"),
    ("--shard 0 status", "1 to 128"),
])
def test_wrong_words_need_no_cluster(tmp_path, line, message):
    result = run_kvctl(founded(tmp_path, 1).endpoints(), *line.split())
    assert result.returncode == 1 and message in result.stderr
