"""Backups that kvctl saves and kvd restores."""

import re
import shutil
import subprocess

from kvcluster import KVCTL, KVD, PATIENCE_S, Cluster, Node


def run(program, *words, code=0, **options):
    """Standard output and standard error of a program that ends with this code."""
    result = subprocess.run(
        [program, *map(str, words)],
        capture_output=True,
        text=True,
        timeout=2 * PATIENCE_S,
        stdin=subprocess.DEVNULL,
        **options,
    )
    assert result.returncode == code, (words, result)
    return result.stdout, result.stderr


def save(endpoints, path, *options, code=0):
    return run(KVCTL, "-e", endpoints, "snapshot", "save", path, *options, code=code)


def with_cluster_id(commands, cluster_id):
    """Fills in the placeholder of the manual."""
    commands, n = re.subn(r"\bID\b", str(cluster_id), commands)
    assert n > 0
    return commands


class Restored(Node):
    """A node that began with another one's backup: its id is in what restore printed."""

    def command(self, *options):
        words = super().command(*options)
        words[1] = f"--node-id={self.node_id}"
        return [word for word in words if not word.startswith("--members")]


def restore(directory, backup):
    """A cluster of one, not started yet."""
    directory.mkdir()
    cluster = Cluster(directory, nodes=1)
    node = cluster.nodes[1] = Restored(cluster, 1)
    out, _ = run(KVD, "restore", backup, "--data-dir", node.directory)
    node.node_id = int(re.search(r"--node-id (\d+)", out)[1])
    return cluster


def wipe(cluster):
    for node in cluster.nodes.values():
        node.kill()
        shutil.rmtree(node.directory)


def restore_in_place(cluster, backup, *options, **how):
    """Replaces a cluster of one, at its address. Returns the standard error of the restore."""
    wipe(cluster)
    node = cluster.nodes[1] = Restored(cluster, 1)
    out, error = run(KVD, "restore", backup, *options, "--data-dir", node.directory, **how)
    node.node_id = int(re.search(r"--node-id (\d+)", out)[1])
    cluster.heal()
    return error
