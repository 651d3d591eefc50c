"""The views of clients while a cluster has nodes of a release."""

import json

import pytest

import released_build
from kvcluster import kv, wait_until


@pytest.mark.parametrize("release", released_build.WANTED, ids=lambda release: release.name)
def test_released_nodes_are_named_and_go_on(release, tmp_path):
    released_build.build_once(release)
    with released_build.MixedCluster(release, tmp_path) as cluster:
        new, old = cluster.nodes[1], cluster.nodes[2]
        cluster.replace(new, is_then=False)
        cluster.wait_serving()
        assert cluster.kvctl("leader", "transfer", 1).returncode == 0
        wait_until(lambda: cluster.leader() is new, "this build leads")
        result = new.kvctl("clients", "-o", "json")
        assert result.returncode == 3 and json.loads(result.stdout.splitlines()[0])
        assert result.stderr.count("before 0.13.0") == 2, result.stderr
        result = old.kvctl("slowlog")
        assert result.returncode == 4 and "before 0.13.0" in result.stderr, result.stderr
        # The leader has times for a write of so much work, which its follower must not get.
        members = [b"%d" % i for i in range(5000)]
        assert old.call(set_add=kv.SetAdd(key=b"s", members=members)).code == kv.OK
        assert not any("message_refused" in each.log.read_text() for each in cluster.nodes.values())
