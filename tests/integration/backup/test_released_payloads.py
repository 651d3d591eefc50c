"""Until its upgrade, a cluster of release 0.10.0 treats newer payloads and imports as before."""

import pytest

import rdb
import released
import released_build
from importer import Importer
from kvcluster import WITH_REDIS, Node
from resp import ask, decode

pytestmark = pytest.mark.skipif(
    released.TENTH not in released_build.WANTED, reason="KV_ALL_RELEASES is not set"
)

VALUES = b"\0\1v", rdb.STREAM_4, rdb.STREAM_5, rdb.KEY_METADATA + b"\0\1v", rdb.ARRAY


def restore_by_script(node, versions):
    script = "return redis.pcall('restore', KEYS[1], 0, ARGV[1], 'replace')"
    payloads = [rdb.payload(value, version) for version in versions for value in VALUES]
    with node.redis() as client:
        return ask(client, [("EVAL", script, 1, "k", payload) for payload in payloads])


def test_scripts_restore_newer_payloads_only_after_the_upgrade(tmp_path):
    versions = 12, 13, 14, 80, 81
    released_build.build_once(released.TENTH)
    with released_build.ClusterThen(released.TENTH, tmp_path, 1, [WITH_REDIS]) as cluster:
        then = cluster.leader()
        expected = restore_by_script(then, versions)
        records = rdb.record(b"s", rdb.STREAM_5), rdb.record(b"k" * 5000, VALUES[0])
        data = rdb.file(*records, rdb.record(b"", VALUES[0]), magic=b"REDIS0014")
        output, _ = Importer(cluster, tmp_path)("--from-rdb", "-", stdin=data, code=4)
        assert output == "3 keys: 1 created, 0 changed, 0 deleted, 2 refused\n"
        assert then.terminate() == 0
        now = cluster.nodes[1] = Node(cluster, 1)
        cluster.heal()
        assert restore_by_script(now, versions) == expected
        assert now.kvctl("cluster", "upgrade").returncode == 0
        assert list(map(decode, restore_by_script(now, [14])[:4])) == [b"OK"] * 4
