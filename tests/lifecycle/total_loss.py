"""All volumes are lost, the nodes begin empty, and the timer goes on making backups."""

import os
import re
import shutil
import subprocess

from backups import with_cluster_id
from kvcluster import KVCTL, KVD, PATIENCE_S, ROOT, wait_until
from ledgers import LOST, SAVED
from steps import begin_again, by_role

PAGE = (ROOT / "docs/operations/backup.md").read_text()
RESTORE = re.search(r"^## Restore a backup$.*?^```sh\n(.*?)^```$", PAGE, re.M | re.S)[1]


def type_in(life, commands, **variables):
    """Runs the commands on a terminal. Returns the exit code, and what the terminal shows."""
    path = f"{os.path.dirname(KVD)}:{os.path.dirname(KVCTL)}:{os.environ['PATH']}"
    done = subprocess.run(["script", "-qec", commands, "/dev/null"], cwd=life.folder, text=True,
                          env=os.environ | variables | {"PATH": path, "SHELL": "/bin/sh"},
                          stdin=subprocess.DEVNULL, capture_output=True, timeout=2 * PATIENCE_S)
    print(done.stdout)
    return done.returncode, done.stdout


def run_timer(life):
    code, shown = type_in(life, str(ROOT / "deploy/kvd-backup"), KVD_BACKUP_DIR="backups",
                          KVD_BACKUP_KEEP="1", KVCTL_ENDPOINTS=life.hosts.endpoints())
    assert code == 0
    return shown


def lose_hosts(life):
    for host in life.hosts:
        host.lose()
    life.mark(LOST)


def begin_empty(life):
    """Starts the nodes with their first options, as a StatefulSet does."""
    for number, host in life.hosts.nodes.items():
        host.membership = [f"--node-id={number}", f"--members={life.hosts.members}"]
        host.start()
    life.hosts.wait_serving()


def lose_all_volumes(life):
    """operations/backup.md#restore-a-backup"""
    backups, restored = life.folder / "backups", life.folder / "restored"
    backups.mkdir()
    value, first = life.values[-1], by_role(life)[0]
    life.mark(SAVED)
    assert "unrelated" not in run_timer(life)
    life.advance()
    lose_hosts(life)

    begin_empty(life)
    for _ in range(2):
        assert "unrelated clusters" in run_timer(life)
    wait_until(lambda: first.metrics()["kvd_unrelated_backup_age_seconds"] < 3600, "the alert")
    lose_hosts(life)

    # The operator pastes the commands unread, and only then looks for the lines with the keys.
    code, shown = type_in(life, RESTORE)
    assert code == 2 and not restored.exists()
    listed = re.findall(r"\.snap: cluster (\d+), (\d+) key", shown)
    assert len(listed) == 2, "--keep 1 leaves one backup of each cluster"
    cluster_id, n_keys = max(listed, key=lambda each: int(each[1]))
    code, shown = type_in(life, with_cluster_id(RESTORE, cluster_id))
    assert code == 0 and f"restored the state of cluster {cluster_id}, {n_keys} keys" in shown
    shutil.move(restored, first.directory)
    shutil.rmtree(backups)
    begin_again(life, first, shown, value)
