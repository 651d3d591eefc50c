"""`kvd restore` of etcd's files."""

import contextlib
import subprocess

from etcdctl import Etcdctl
from kvcluster import KVD, PATIENCE_S, Cluster, Node


def kvd(*words, code=0):
    done = subprocess.run([KVD, *words], capture_output=True, text=True, timeout=4 * PATIENCE_S)
    assert done.returncode == code, done.stdout + done.stderr
    return done


def save(port, folder, *options):
    """Returns the path of a new snapshot."""
    Etcdctl([port], *options)(f"snapshot save {folder / 'snapshot.db'}")
    return folder / "snapshot.db"


def all_keys(client):
    return list(client.Range(key=b"\0", range_end=b"\0").kvs)


class Alone(Node):
    """Starts as the restore says."""

    def command(self, *options):
        return [word for word in super().command(*options)
                if not str(word).startswith("--members=")]


@contextlib.contextmanager
def restored(source, folder):
    """Yields the running node. Its attribute `restore` is the finished command."""
    cluster = Cluster(folder, nodes=1)
    node = cluster.nodes[1] = Alone(cluster, 1)
    node.restore = kvd("restore", source, "--data-dir", node.directory)
    with cluster:
        yield node


def refusal(source, folder, code):
    """Returns the error of a restore that must leave no directory."""
    error = kvd("restore", source, "--data-dir", folder / "refused", code=code).stderr
    assert not (folder / "refused").exists()
    return error.splitlines()[-1]
