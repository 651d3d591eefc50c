"""The way of docs/guide/etcd.md, "Migration"."""

import subprocess

from etcdapi import Etcd, etcd_server
from etcdctl import ETCDCTL
from kvcluster import HOST, Cluster, wait_until


def pairs(client):
    return [(kv.key, kv.value) for kv in client.Range(key=b"\0", range_end=b"\0").kvs]


def test_make_mirror_copies_keys_and_later_changes(tmp_path):
    with etcd_server(tmp_path) as port, Cluster(tmp_path, nodes=1) as cluster:
        node = cluster.nodes[1]
        with Etcd(port) as old, node.connect(Etcd) as new:
            for key, value in (b"a", b"1"), (b"app/\xff", b"\0"), (b"large", bytes(1400000)):
                old.Put(key=key, value=value)
            mirror = subprocess.Popen(
                [ETCDCTL, "--endpoints", f"{HOST}:{port}", "make-mirror",
                 f"{HOST}:{node.ports['client']}"], stdin=subprocess.DEVNULL)
            try:
                wait_until(lambda: pairs(new) == pairs(old), "the keys are copied")
                old.DeleteRange(key=b"large")
                old.Put(key=b"a", value=b"2")
                wait_until(lambda: pairs(new) == [(b"a", b"2"), (b"app/\xff", b"\0")],
                           "the changes are copied")
            finally:
                mirror.kill()
                mirror.wait()
