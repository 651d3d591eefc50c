"""kvd recover: two of three nodes are gone for good, and the third has everything."""

import re
import shutil

import pytest

from backups import Restored, run
from joiners import become, kvctl, put
from kvcluster import KVD, Client, Cluster, kv, wait_until


def files(directory):
    return sorted(path for path in directory.rglob("*") if path.is_file())


def recover(directory, *options, code=0):
    return run(KVD, "recover", "--data-dir", directory, *options, code=code)


@pytest.fixture
def survivor(tmp_path):
    """A cluster of which the last node has all that was acknowledged, and has stopped."""
    # kvd recover opens the log with the default size, and deletes a spare segment of another size.
    with Cluster(tmp_path, options=["--wal-segment-size=64MiB"]) as cluster:
        client = cluster.leader().client()
        for number in range(300):
            assert client.put(b"key-%03d" % number, b"%d" % number).code == kv.OK
        # A part is in a snapshot, the rest in the log.
        assert client.call(snapshot_now=kv.SnapshotNow(), deadline_ms=60000).code == kv.OK
        revision = client.put(b"a", b"newest").revision
        client.close()
        node = cluster.followers()[0]
        client = node.client()
        assert client.get(b"a").get.kv.value == b"newest"
        client.close()
        yield cluster, node, revision


def test_a_survivor_becomes_a_cluster(survivor, tmp_path):
    cluster, node, revision = survivor
    for other in cluster.nodes.values():
        other.kill()
    for other in cluster.nodes.values():
        if other is not node:
            shutil.rmtree(other.directory)
    out, _ = recover(node.directory)
    assert re.search(r"the log ends at term \d+, index 30\d\n", out)
    assert out.count("member ") == 3 and "this node" in out
    _, error = recover(node.directory, "--force-new-cluster", code=1)
    assert "nothing was changed" in error
    recover(node.directory, "--force-new-cluster", "--yes-lose", "other", code=1)
    out, _ = recover(node.directory, "--force-new-cluster", "--yes-lose", "test")
    assert "--node-id 4" in out
    (lost,) = node.directory.glob("lost-*")
    assert {path.name for path in lost.iterdir()} == {"meta", "founding", "wal", "snap"}

    alone = Cluster(tmp_path / "alone", nodes=1)
    alone.directory.mkdir()
    new = alone.nodes[1] = Restored(alone, 1)
    new.node_id = 4
    new.directory = node.directory
    with alone:
        client = new.client()
        assert client.get(b"a").get.kv.value == b"newest"
        everything = kv.KeyRange(special=kv.KeyRange.ALL)
        assert client.call(count=kv.Count(range=everything)).count.count == 301
        assert client.get(b"a", at_revision=revision).code == kv.COMPACTED
        assert revision + 10**12 < client.put(b"a", b"recovered").revision < 10**14
        client.close()


def test_a_majority_that_answers_is_not_lost(survivor):
    cluster, node, _ = survivor
    assert node.terminate() == 0
    before = files(node.directory)
    words = ["--force-new-cluster", "--yes-lose", "test"]
    _, error = recover(node.directory, *words, code=2)
    assert "the majority is not lost" in error and "Start this node as usual" in error
    assert files(node.directory) == before
    node.start()
    cluster.wait_serving()
    _, error = recover(node.directory, code=3)
    assert "in use by process" in error


def is_stored_by_all(leader):
    client = Client(leader.client_port)
    last_index = client.call(status=kv.Status()).status.last_index
    listed = client.call(member_list=kv.MemberList()).member_list.members
    client.close()
    return all(member.leader or member.match_index >= last_index for member in listed)


def test_a_node_without_data_is_refused(joiner):
    """The new node has its id, but the leader cannot reach it."""
    voter, standby, nobody = joiner(), joiner(), joiner()
    voter.start()
    put([voter], "a")
    standby.join(voter, f"--peer-address={nobody.peer}")
    wait_until((standby.directory / "meta").exists, "the new node has its id")
    standby.kill()
    _, error = recover(standby.directory, "--force-new-cluster", "--yes-lose", "test", code=2)
    assert "node 2 stopped before it stored any data" in error
    assert not list(standby.directory.glob("lost-*"))


def test_a_standby_becomes_a_cluster(joiner):
    """The only voter is lost. Its successor was a member that joined, and was even removed."""
    voter, standby = joiner(), joiner()
    voter.start()
    put([voter], "a")
    standby.join(voter)
    become(standby, "1 2s")
    wait_until(lambda: is_stored_by_all(voter), "the standby has the log on its disk")
    standby.kill()
    out, _ = recover(standby.directory)
    cluster_id = re.search(r"node 2 of cluster (\d+):", out).group(1)
    words = ["--force-new-cluster", "--yes-lose", cluster_id]
    _, error = recover(standby.directory, *words, code=2)
    assert f"the majority is not lost: there is node 1 at {voter.peer}. Start this node" in error
    standby.join(voter)
    become(standby, "1 2s")
    assert kvctl([voter], "member", "remove", "2") == (0, "OK")
    standby.ends_with(7)
    voter.kill()
    _, error = recover(standby.directory, *words[:2], "test", code=1)
    assert f"the number of the cluster, whose name this node does not know, {cluster_id}" in error
    out, _ = recover(standby.directory, *words)
    assert "Of 1 voters all are taken for lost" in out and "--node-id 3" in out
    (lost,) = standby.directory.glob("lost-*")
    assert {path.name for path in lost.iterdir()} == {"meta", "joining", "removed", "wal", "snap"}
    standby.start("--node-id=3")
    wait_until(lambda: kvctl([standby], "get", "a") == (0, "1"), "it serves")


def test_what_is_no_node(tmp_path):
    _, error = recover(tmp_path / "none", code=2)
    assert "none" in error and not (tmp_path / "none").exists()
    _, error = recover(tmp_path, code=2)
    assert "is no data directory" in error
    run(KVD, "recover", code=1)
    run(KVD, "recover", "--data-dir", tmp_path, "--yes-lose", "test", code=1)
