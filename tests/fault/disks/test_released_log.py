"""Release 0.12.0 opens a log that this build has written with overlapping writes, and that a power
cut has torn. So a node can go back while the machine version is that of the release."""

import pytest

import chance
import released
import released_build
from durable_writes import DurableWrites, wait_for_overlap
from kvcluster import wait_until
from slow_cluster import new_volume

RELEASE = released.TWELFTH
CUTS = 5


def test_the_release_opens_a_torn_log_of_this_build(tmp_path):
    if RELEASE not in released_build.WANTED:
        pytest.skip(f"release {RELEASE.name} needs KV_ALL_RELEASES=1")
    released_build.build_once(RELEASE)
    writes = DurableWrites(chance.seeded("KV_FAULT_SEED"))
    cluster = released_build.MixedCluster(RELEASE, tmp_path, nodes=1)
    node = cluster.nodes[1]
    with new_volume(tmp_path / "volume") as volume:
        node.directory = volume.path / "data"
        with cluster:
            for _ in range(CUTS):
                with writes.load(node):
                    writes.wait_for_more(10)
                cluster.replace(node, is_then=False)
                assert node.ask_status().active_machine_version == RELEASE.machine_version
                volume.set(latency_ms=2)
                with writes.load(node):
                    wait_for_overlap(node)
                    writes.wait_for_more(100)
                    volume.cut_power(seed=writes.chance.randrange(1, 1 << 60))
                    node.kill()
                volume.restore_power()
                node.is_then = True
                node.start()
                wait_until(node.serves, f"the release serves\n{node.last_words()}")
                writes.check(node)
