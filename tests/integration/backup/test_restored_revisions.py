"""A restored cluster begins above all earlier revisions, with at most the 14 digits of Lua."""

import json
import os
import subprocess
import sys
import time
from contextlib import contextmanager
from datetime import datetime, timezone

import pytest

import node_package
import released
import released_build
from backups import restore_in_place, run, save
from kvcluster import KVCTL, PATIENCE_S, kv, wait_until
from kvctl_process import Staying
from wrong_clocks import WrongCluster

pytestmark = pytest.mark.cluster(fresh=True, nodes=1)
LONG = 10**14
HOUR_S = 3600


def write(cluster, value="v"):
    return cluster.nodes[1].put(b"app/host", value.encode()).revision


def backup_to(cluster, path):
    write(cluster)
    save(cluster.endpoints(), path)
    return path


def wait_next_second():
    """A cluster that was restored in this second cannot be restored again in it."""
    second = int(time.time())
    wait_until(lambda: int(time.time()) > second, "the next second")


def restore_above(cluster, backup, *options, **how):
    """Returns the first revision, which exceeds the last of the replaced cluster, and warnings."""
    last = write(cluster)
    error = restore_in_place(cluster, backup, *options, **how)
    first = cluster.nodes[1].get(b"app/host").revision
    assert first > last
    return first, [line for line in error.splitlines() if "warning" in line]


def restore_short(cluster, backup, *options, **how):
    first, warnings = restore_above(cluster, backup, *options, **how)
    assert first < LONG and not warnings
    return first


def import_from_etcd(cluster, revision):
    """Returns the standard error."""
    export = {"header": {"cluster_id": 1, "revision": revision}, "kvs": [{"key": "YQ=="}]}
    words = [KVCTL, "-e", cluster.endpoints(), "import", "-", "--raise-revision"]
    done = subprocess.run(words, input=json.dumps(export), capture_output=True, text=True,
                          timeout=PATIENCE_S, check=True)
    assert write(cluster) > revision
    return done.stderr


def test_each_restore_exceeds_the_one_before_whichever_backup_it_takes(cluster, tmp_path):
    old = backup_to(cluster, tmp_path / "old")
    wait_next_second()
    wait_next_second()
    new = backup_to(cluster, tmp_path / "new")
    for backup in old, new, old, old:
        restore_short(cluster, backup)
    of_restored = backup_to(cluster, tmp_path / "of-restored")
    wait_next_second()
    for backup in of_restored, new, of_restored:
        restore_short(cluster, backup)
    opened = cluster.nodes[1].call(session_open=kv.SessionOpen()).session_open
    assert opened.session_id > 10 * LONG


def test_restores_from_before_and_after_an_import(cluster, tmp_path):
    before = backup_to(cluster, tmp_path / "before")
    assert import_from_etcd(cluster, 10**11) == ""
    after = backup_to(cluster, tmp_path / "after")
    for backup in before, after, before:
        restore_short(cluster, backup)


def test_an_import_that_is_ahead_of_the_clock(cluster, tmp_path):
    """Only the folder tells a restore of the earlier backup about the import."""
    folder = tmp_path / "backups"
    folder.mkdir()
    backup_to(cluster, folder)
    [before] = json.loads(run(KVCTL, "snapshot", "list", folder, "-o", "json")[0])["backups"]
    assert "save a new backup" in import_from_etcd(cluster, 97 * 10**12)
    wait_next_second()
    backup_to(cluster, folder)
    after = max(folder.glob("*.snap"))
    restore_short(cluster, folder, "--to", before["last_revision"])
    assert cluster.nodes[1].get(b"a").code == kv.NOT_FOUND
    restore_short(cluster, after)
    of_restored = backup_to(cluster, tmp_path / "of-restored")
    wait_next_second()
    restore_short(cluster, of_restored)
    restore_short(cluster, after)


@pytest.mark.parametrize("revision, n_warnings", [(LONG - 15 * 10**8, 1), (LONG, 0)])
def test_a_cluster_at_the_limit_gets_long_revisions(cluster, tmp_path, revision, n_warnings):
    import_from_etcd(cluster, revision)
    first, warnings = restore_above(cluster, backup_to(cluster, tmp_path / "backup"))
    assert first > 10 * LONG and len(warnings) == n_warnings


def test_a_backup_that_a_release_can_restore_keeps_its_long_revisions(cluster, tmp_path):
    stored = released.unpack(tmp_path / "stored", released.TWELFTH)
    for backup in stored / "saved", stored / "followed":
        first, [warning] = restore_above(cluster, backup)
        assert first > 10 * LONG and "before machine version 13" in warning


def clock_at(cluster, time_s):
    """Returns the environment of a restore at that time."""
    node = cluster.node_class(cluster, 1)
    node.set_clock(wall_s=int(time_s - time.time()))
    return {**os.environ, "LD_PRELOAD": str(cluster.program), "KV_WRONG_CLOCK": str(node.clock)}


def test_a_clock_that_is_behind_the_backup(tmp_path):
    with WrongCluster(tmp_path, nodes=1) as cluster:
        backup = backup_to(cluster, tmp_path / "backup")
        on_time = restore_short(cluster, backup)
        restore_in_place(cluster, backup, env=clock_at(cluster, time.time() - 2 * HOUR_S))
        of_restored = backup_to(cluster, tmp_path / "of-restored")
        behind = clock_at(cluster, time.time() - HOUR_S)
        first, [warning] = restore_above(cluster, of_restored, env=behind)
        assert on_time < first < LONG and "the clock of this machine says" in warning


def test_a_backup_of_many_years(tmp_path):
    def new_year(year):
        return clock_at(cluster, datetime(year, 1, 1, tzinfo=timezone.utc).timestamp())

    with WrongCluster(tmp_path, nodes=1) as cluster:
        backup = backup_to(cluster, tmp_path / "backup")
        restore_short(cluster, backup, env=new_year(2032))
        first, [warning] = restore_above(cluster, backup, env=new_year(2033))
        assert first > 10 * LONG and "16 digits" in warning


# Each prints the key's value whenever it changes.
PYTHON_WATCHER = """
import kvd, sys
client = kvd.Client(sys.argv[1], timeout=60)
while True:
    try:
        with client.watch("app/host") as watch:
            while True:
                print(client.get("app/host").decode(), flush=True)
                watch.next(60)
    except kvd.Compacted as error:
        assert "cluster answers" not in str(error), error
"""
NODE_WATCHER = """
const client = new (require(process.argv[1]).Client)(process.argv[2], { deadlineMs: 60000 });
const print = async () => console.log(`${await client.get('app/host')}`);
(async () => {
  for (;;) {
    try {
      const watch = await client.watch('app/host');
      await print();
      for await (const _ of watch) await print();
    } catch (error) {
      if (error.code !== 'COMPACTED' || /cluster answers/.test(error.message)) throw error;
    }
  }
})();
"""


@contextmanager
def started(output, *words, **options):
    with open(output, "w") as file, subprocess.Popen(words, stdout=file, **options) as process:
        try:
            yield lambda: output.read_text().split("\n")[:-1]
        finally:
            process.kill()


def test_released_clients_follow_each_restore(cluster, tmp_path):
    """They take a cluster for the successor only if it began at a higher revision."""
    released_build.build_once(released.TWELFTH)
    tree, endpoints = tmp_path / "tree", cluster.endpoints()
    released_build.take_source(released.TWELFTH.commit, tree, "client", "proto", "LICENSE")
    node_package.run(node_package.NPM_INSTALL, tree / "client/node")
    old = backup_to(cluster, tmp_path / "old")
    wait_next_second()
    new = backup_to(cluster, tmp_path / "new")
    service = ["run", "--prefix", "app/", "--debounce", "10ms", "--", "sh", "-c",
               "echo $HOST; exec tail -f /dev/null"]
    with (Staying(endpoints, tmp_path, *service,
                  program=released_build.kvctl_of(released.TWELFTH)) as kvctl,
          started(tmp_path / "python", sys.executable, "-c", PYTHON_WATCHER, endpoints,
                  env={"PYTHONPATH": tree / "client/python"}) as python,
          started(tmp_path / "node", "node", "-e", NODE_WATCHER, tree / "client/node",
                  endpoints) as node):
        def show(value):
            write(cluster, value)
            for lines in kvctl.lines, python, node:
                wait_until(lambda: lines()[-1:] == [value], f"{value} after {lines()}")

        show("original")
        for number, backup in enumerate([old, new, old]):
            restore_short(cluster, backup)
            show(f"restore {number}")
