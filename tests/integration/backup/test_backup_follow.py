"""kvctl snapshot follow, and the state of any moment since."""

import re
import time

import pytest

from backups import Restored, run
from kvcluster import KVD, Cluster, wait_until
from kvctl_process import Staying


def restore(directory, backups, *options):
    """A cluster of one of that moment, not started yet."""
    directory.mkdir()
    cluster = Cluster(directory, nodes=1)
    node = cluster.nodes[1] = Restored(cluster, 1)
    out, _ = run(KVD, "restore", backups, *options, "--data-dir", node.directory)
    node.node_id = int(re.search(r"--node-id (\d+)", out)[1])
    return cluster


def value_in(cluster):
    with cluster:
        reply = cluster.nodes[1].get(b"a")
    return int(reply.get.kv.value)


def exported(backups, revision, folder):
    """The value of the key at that revision, without a node."""
    run(KVD, "restore", backups, "--to", revision, "--data-dir", folder)
    lines = run(KVD, "export", folder)[0]
    return int(re.search(r'"key":"a","value":\{"\$string":"(\d+)"', lines)[1])


@pytest.fixture(scope="module")
def followed(tmp_path_factory):
    """The folder, the revision of each value, and a time at which the value was 50."""
    folder = tmp_path_factory.mktemp("follow")
    backups = folder / "backups"
    backups.mkdir()
    revisions = {}
    with Cluster(folder) as cluster:
        client = cluster.leader().client()
        revisions[0] = client.put(b"a", b"0").revision
        with Staying(cluster.endpoints(), folder, "snapshot", "follow", backups) as follow:
            follow.wait_lines(1)
            (log,) = backups.glob("*.log")
            for value in range(1, 51):
                revisions[value] = client.put(b"a", b"%d" % value).revision
            # Entries are copied in their order.
            client.put(b"b", b"the first half")
            wait_until(lambda: b"the first half" in log.read_bytes(), "the log is copied")
            then = int(time.time()) + 1
            wait_until(lambda: time.time() > then + 1, "another second")
            for value in range(51, 101):
                revisions[value] = client.put(b"a", b"%d" % value).revision
            client.put(b"b", b"the second half")
            wait_until(lambda: b"the second half" in log.read_bytes(), "all is copied")
            assert follow.end() == 130
        client.close()
    return backups, revisions, time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(then))


def test_the_newest(followed, tmp_path):
    assert value_in(restore(tmp_path / "new", followed[0])) == 100


def test_a_time(followed, tmp_path):
    assert value_in(restore(tmp_path / "new", followed[0], "--to", followed[2])) == 50


@pytest.mark.parametrize("value", [0, 1, 37, 99])
def test_a_revision(followed, tmp_path, value):
    backups, revisions, _ = followed
    assert exported(backups, revisions[value], tmp_path / "new") == value


def test_a_cut_end_is_left_out(followed, tmp_path):
    (log,) = followed[0].glob("*.log")
    data = log.read_bytes()
    try:
        log.write_bytes(data[:-5])
        out, error = run(KVD, "restore", followed[0], "--data-dir", tmp_path / "new")
        assert "not whole" in error and "and the log up to index" in out
    finally:
        log.write_bytes(data)


def test_moments_that_are_none(followed, tmp_path):
    words = ["--data-dir", tmp_path / "new"]
    _, error = run(KVD, "restore", followed[0], "--to", "yesterday", *words, code=1)
    assert "2026-12-24T17:15:00Z" in error
    _, error = run(KVD, "restore", followed[0], "--to", "2026-01-01T00:00:00Z", *words, code=2)
    assert "no backup that is as old" in error
    (backup,) = followed[0].glob("*.snap")
    run(KVD, "restore", backup, "--to", "5", *words, code=1)
