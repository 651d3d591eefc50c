"""The guide's way from a snapshot of etcd into kvd."""

import subprocess

import pytest

from etcdapi import Etcd, etcd_server
from etcdctl import ETCDCTL, Etcdctl
from kvcluster import HOST

pytestmark = pytest.mark.cluster(nodes=1)


def test_a_restored_snapshot_is_imported(node, tmp_path, tmp_path_factory):
    snapshot = tmp_path / "snapshot.db"
    with etcd_server(tmp_path_factory.mktemp("old")) as port, Etcd(port) as old:
        old.Put(key=b"leased", value=b"1", lease=old.LeaseGrant(TTL=600).ID)
        Etcdctl([port])(f"snapshot save {snapshot}")
    restore = [ETCDCTL, "snapshot", "restore", snapshot, "--data-dir", tmp_path / "etcd"]
    subprocess.run(restore, check=True)
    with etcd_server(tmp_path) as port:
        node.kvctl("import", "--from-etcd", f"{HOST}:{port}")
    with node.connect(Etcd) as new:
        [found] = new.Range(key=b"leased").kvs
    assert found.value == b"1" and found.lease
