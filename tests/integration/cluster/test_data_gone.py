"""A data directory that is deleted, moved or replaced under a running node: no write is
acknowledged any more, the other nodes go on, and the node's memory still gives a backup."""

import os
import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from kvcluster import HOST, KVCTL, KVD, Client, Cluster, kv, wait_until
from kvd_process import Kvd
from troubles import console_status, logged, shown

WRITES_MAX = 100_000


def move(directory):
    directory.rename(directory.with_name("moved"))


def replace(directory):
    move(directory)
    ignore = shutil.ignore_patterns("spare*")
    shutil.copytree(directory.with_name("moved"), directory, ignore=ignore)


def delete_log(directory):
    (directory / "wal").rename(directory / "deleted")
    shutil.rmtree(directory / "deleted", ignore_errors=True)


def delete(directory):
    """The node may create a spare segment meanwhile."""
    wait_until(lambda: shutil.rmtree(directory, True) or not directory.exists(), "it is deleted")


def restored(folder, backup, keys):
    """The values of these keys in a cluster that begins with the backup."""
    command = [KVD, "restore", backup, "--data-dir", folder / "data"]
    said = subprocess.run(command, check=True, capture_output=True, text=True).stdout
    with Kvd(folder, "--node-id", re.search(r"--node-id (\d+)", said)[1]) as kvd:
        client = Client(kvd.client_port)
        wait_until(lambda: client.get(b"none").code == kv.NOT_FOUND, "the restored node serves")
        return {key: client.get(key).get.kv.value for key in keys}


def wait_gone(node):
    wait_until(lambda: node.ask_status().state == "data-gone", "the node notices")


@pytest.mark.parametrize("harm", [delete, move, replace, delete_log])
def test_the_next_write_is_not_acknowledged(tmp_path, harm):
    with Cluster(tmp_path, nodes=1) as cluster:
        node, client = cluster.nodes[1], cluster.nodes[1].client()
        assert client.put(b"before", b"1").code == kv.OK
        harm(node.directory)
        reply = client.put(b"after", b"1")
        assert reply.code in (kv.OUTCOME_UNKNOWN, kv.CORRUPT) and "is gone" in reply.message
        assert client.put(b"later", b"1").code == kv.CORRUPT
        health = node.kvctl("health")
        assert health.returncode == 3 and "data directory of node 1 is gone" in health.stdout
        code, page = node.http("/health")
        assert code == 503 and page.startswith("data-gone")
        assert node.http("/livez")[0] == 200
        assert str(node.directory) in shown(node)["data-directory-gone"]
        assert "was deleted, moved or replaced" in console_status(node)
        assert logged(node) == [("warning", "data-directory-gone")]
        assert node.terminate() == 0


def test_an_idle_node_notices_and_its_backup_restores_everything(tmp_path):
    values = {b"k%d" % i: os.urandom(300_000) for i in range(10)}
    backup = tmp_path / "backup.snap"
    with Cluster(tmp_path, nodes=1) as cluster:
        node, client = cluster.nodes[1], cluster.nodes[1].client()
        for key, value in values.items():
            assert client.put(key, value).code == kv.OK
        # Its file goes with the directory.
        assert node.kvctl("snapshot", "take").returncode == 0
        delete(node.directory)
        wait_until(lambda: logged(node), "the log warns without a request")
        saved = node.kvctl("snapshot", "save", backup)
        assert saved.returncode == 0, saved
        assert not node.directory.exists() and node.terminate() == 0
    assert restored(tmp_path, backup, values) == values


def test_the_backup_has_each_write_that_was_acknowledged_during_the_deletion(tmp_path):
    acknowledged = {}

    def write(name):
        client = node.client()
        for i in range(WRITES_MAX):
            if client.put(b"%d/%d" % (name, i), b"value").code != kv.OK:
                return True
            acknowledged[b"%d/%d" % (name, i)] = b"value"
        return False

    with Cluster(tmp_path, nodes=1) as cluster, ThreadPoolExecutor(4) as pool:
        node = cluster.nodes[1]
        refusals = pool.map(write, range(4))
        wait_until(lambda: len(acknowledged) > 100, "writes are acknowledged")
        delete(node.directory)
        assert all(refusals)
        assert node.kvctl("snapshot", "save", tmp_path / "backup.snap").returncode == 0
    assert restored(tmp_path, tmp_path / "backup.snap", acknowledged) == acknowledged


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_the_other_nodes_go_on(tmp_path, role):
    with Cluster(tmp_path) as cluster:
        node = cluster.leader() if role == "leader" else cluster.followers()[0]
        assert node.client().put(b"before", b"1").code == kv.OK
        move(node.directory)
        wait_gone(node)
        everyone = f"{HOST}:{node.ports['client']},{cluster.endpoints()}"
        subprocess.run([KVCTL, "-e", everyone, "put", "-t", "30s", "after", "1"], check=True)
        leader = cluster.leader().client()

        def unreachable():
            members = leader.call(member_list=kv.MemberList()).member_list.members
            return [member.node_id for member in members if not member.reachable]

        wait_until(lambda: unreachable() == [node.number], "the node counts as away")
        # Its state is old, so it gives a backup only to a client that accepts that.
        refused = node.kvctl("snapshot", "save", tmp_path / "new.snap")
        assert refused.returncode != 0 and "--serializable" in refused.stderr
        saved = node.kvctl("snapshot", "save", "--serializable", tmp_path / "old.snap")
        assert saved.returncode == 0, saved
        assert node.terminate() == 0
        node.directory.with_name("moved").rename(node.directory)
        node.start()
        cluster.wait_serving()
        assert node.client().get(b"after").code == kv.OK
