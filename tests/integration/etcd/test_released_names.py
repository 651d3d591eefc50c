"""The names of members during an upgrade from 0.12.0, which has none in its log."""

import subprocess

import pytest

import released
import released_build
from etcdctl import Etcdctl
from etcdscript import SCRIPT, found, members_in, wait_for_names
from kvcluster import KVCTL, KVD, wait_until

pytestmark = pytest.mark.skipif(released.TWELFTH not in released_build.WANTED,
                                reason="tests/run --label released builds 0.12.0")


def test_names_reach_the_log_only_after_the_upgrade(tmp_path):
    release = released.TWELFTH
    released_build.build_once(release)
    released_build.take_source(release.commit, tmp_path / "then", "deploy/etcd")
    script_then = tmp_path / "then" / "deploy" / "etcd"
    then = {"KVD_BIN": released_build.kvd_of(release),
            "KVCTL_BIN": released_build.kvctl_of(release)}

    def restart(member, is_then):
        member.stop()
        member.program = script_then if is_then else SCRIPT
        known = members if member is joined else first
        member.start_in(known, "existing", **(then if is_then else {}))
        member.wait_ready()
        Etcdctl([member.port])("put a 1")

    def log():
        command = [KVD, "inspect", "wal", tmp_path / f"{first[0].name}.etcd"]
        return subprocess.run(command, capture_output=True, text=True).stdout

    with members_in(tmp_path, 3, program=script_then) as members:
        *first, joined = members
        names = {member.peer_url: member.name for member in members}
        found(first, **then)
        joined.start_in(members, "existing", **then)
        joined.wait_ready()
        before = [member.names() for member in members]
        assert before[0][joined.peer_url].startswith("node-")

        for member in first:
            restart(member, False)
            assert [each.names() for each in members] == before
        restart(joined, False)
        wait_for_names(members, names)
        assert "name=" not in log()
        restart(first[0], True)
        restart(first[0], False)

        upgrade = [KVCTL, "--endpoints", first[0].url, "cluster", "upgrade"]
        subprocess.run(upgrade, check=True, capture_output=True)
        wait_until(lambda: f"name={joined.name}" in log(), "the log has the name")
        joined.stop()
        restart(first[0], False)
        assert first[0].names() == names
