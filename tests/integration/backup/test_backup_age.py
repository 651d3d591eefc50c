"""The cluster knows the age of its newest backup: kvctl reports it, and each node exports it."""

import math
import re

import pytest
from kvcluster import PATIENCE_S, kv, run_kvctl, wait_until

AGE = re.compile(r"^kvd_backup_age_seconds (\S+)$", re.MULTILINE)


def ages(cluster):
    """As each node exports them: after a start, once it knows the version of the cluster."""
    return [
        float(wait_until(lambda one=node: AGE.search(one.http("/metrics")[1]), "an age")[1])
        for node in cluster.nodes.values()
    ]


def save(cluster, path, *options):
    result = run_kvctl(cluster.endpoints(), "snapshot", "save", path, *options)
    assert (result.returncode, result.stderr) == (0, "")


@pytest.fixture(scope="module", autouse=True)
def key(shared_cluster):
    assert shared_cluster.leader().put(b"k", b"v").code == kv.OK


def test_a_cluster_without_a_backup_says_so(cluster, tmp_path):
    assert ages(cluster) == [math.inf] * 3
    # What one node knows may be old: it does not count.
    save(cluster, tmp_path / "a.snap", "--serializable")
    assert ages(cluster) == [math.inf] * 3


def test_a_backup_is_known_to_all_nodes_and_after_their_end(cluster, tmp_path):
    save(cluster, tmp_path / "a.snap")
    wait_until(lambda: max(ages(cluster)) < PATIENCE_S, "all nodes know the backup")
    # Another leader, then none that was there before; from a snapshot, too.
    client = cluster.leader().client()
    assert client.call(leader_transfer=kv.LeaderTransfer()).code == kv.OK
    for node in cluster.nodes.values():
        node.kill()
    for node in cluster.nodes.values():
        node.start()
    cluster.wait_serving()
    wait_until(lambda: max(ages(cluster)) < 2 * PATIENCE_S, "all nodes still know the backup")


def test_a_wrong_clock_does_not_silence_the_alert(cluster):
    client = cluster.leader().client()
    in_2100 = 4102444800
    assert client.call(config_set=kv.ConfigSet(name="last-backup", value=in_2100)).code == kv.OK
    wait_until(lambda: min(ages(cluster)) > 1e9, "a backup of the future does not count as new")
