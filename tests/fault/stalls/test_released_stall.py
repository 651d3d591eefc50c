"""A leader of this build whose disk hangs, beside followers of a release."""

import pytest

import released_build
from kvcluster import kv, wait_until
from slow_cluster import new_volume


@pytest.mark.parametrize("release", released_build.WANTED, ids=lambda release: release.name)
def test_released_followers_take_over(release, tmp_path):
    released_build.build_once(release)
    cluster = released_build.MixedCluster(release, tmp_path)
    node = cluster.nodes[1]
    with new_volume(tmp_path / "volume") as volume:
        node.directory = volume.path / "data"
        with cluster:
            cluster.replace(node, is_then=False)
            cluster.wait_serving()
            assert cluster.kvctl("leader", "transfer", 1).returncode == 0
            wait_until(lambda: cluster.leader() is node, "this build leads")
            with volume.hanging():
                assert node.put(b"k", b"1").code == kv.OK
                wait_until(lambda: node.ask_status().state == "disk-stalled", "it hands over")
                assert cluster.leader().put(b"k", b"2").code == kv.OK
            cluster.wait_serving()
            assert node.get(b"k").get.kv.value == b"2"
            assert not any("message_refused" in each.log.read_text()
                           for each in cluster.nodes.values())
