"""An operator who follows kvctl's advice and warnings loses no change."""

from concurrent.futures import ThreadPoolExecutor

from etcdapi import Etcd
from shard_backups import repair, replace, save
from shards import Shards
from shards_kvctl import column, fails, ok

LIBRARY = "#!lua name=one\nredis.register_function('one', function() return 1 end)"


def test_changes_that_shard_1_has_missed(tmp_path):
    old, new = tmp_path / "old", tmp_path / "new"
    old.write_text("old secret")
    new.write_text("new secret")
    (tmp_path / "library").write_text(LIBRARY)
    # The setup, its change, and what a sync from shard 1 would do.
    cases = [
        (f"user add gone --new-password-file {old}", "user delete gone", "users: create gone"),
        (f"user add ann --new-password-file {old}", f"user passwd ann --new-password-file {new}",
         "users: change ann"),
        ("role add staff", "role delete staff", "roles: create staff"),
        ("quota set a/ --keys 9", "quota set b/ --keys 9", "quotas: delete b/"),
        (f"function load @{tmp_path / 'library'}", "function delete one", "functions: create"),
        ("config set history-age 1h", "config set history-age 2h", "settings: change history-age"),
    ]
    with Shards(tmp_path) as shards:
        for setup, _, _ in cases:
            ok(shards, *setup.split())
        shards[1].nodes[1].kill()
        # Each waits for its timeout.
        with ThreadPoolExecutor(len(cases)) as pool:
            for advice in pool.map(lambda case: fails(3, shards[2], *case[1].split()), cases):
                assert "with --shard N. Until then `kvctl shard sync` would undo it" in advice
        shards.heal()
        advice = fails(0, shards, "shard", "list")
        assert "--shard N" in advice and "`kvctl shard sync`" not in advice
        told = fails(0, shards, "shard", "sync", "--dry-run").splitlines()
        assert sorted(told) == sorted(f"shard 2, {undone}" for _, _, undone in cases)
        for _, change, _ in cases:
            ok(shards, "--shard=1", *change.split())
        # Each shard has hashed the new password by itself, with the salt of the former one.
        assert fails(0, shards, "shard", "sync") == ""
        assert column(shards, "differs") == [[], []] and "gone" not in ok(shards[2], "user", "list")


def test_a_restored_shard_1_does_not_spread_its_old_roles(tmp_path):
    with Shards(tmp_path, 3) as shards:
        ok(shards, "role", "add", "gone")
        saved = save(shards, tmp_path)
        ok(shards, "role", "delete", "gone")
        replace(shards, 1, saved, "--shard=1")
        replace(shards, 3)
        advice = fails(0, shards, *repair(shards), "--from", saved)
        assert "shard 1 has the roles of its backup: `kvctl shard sync --from 2`" in advice
        assert fails(0, shards, "shard", "sync", "--from=2") == "shard 1, roles: delete gone\n"
        assert not any("gone" in ok(shard, "role", "list") for shard in shards.values())
        assert "no shard 4" in fails(2, shards, "shard", "sync", "--from=4")


def test_shard_on_warns_of_the_report_of_any_member(tmp_path):
    with Shards(tmp_path, 1, nodes=2, joined=False) as shards:
        ok(shards, "shard", "init")
        assert fails(0, shards, "shard", "on") == ""
        ok(shards, "shard", "off")
        ok(shards, "shard", "init")
        shards[1].nodes[2].connect(Etcd).Put(key=b"/registry/pod", value=b"x")
        result = shards[1].nodes[1].kvctl("shard", "on")
        assert (result.returncode, result.stdout) == (0, "OK\n")
        assert "warning" in result.stderr and "/registry/pod" in result.stderr
