"""A table that asks for recovery and encryption, in a cluster that has nodes of 0.11.0."""

import pytest

import released
import released_build
from dynamo import Dynamo, Table, item

pytestmark = pytest.mark.skipif(released.ELEVENTH not in released_build.WANTED,
                                reason="tests/run --label released builds 0.11.0")


def test_an_old_node_serves_the_table(tmp_path):
    def settings():
        backups = new.call("DescribeContinuousBackups")["ContinuousBackupsDescription"]
        return backups["ContinuousBackupsStatus"], "SSEDescription" in new.describe()

    released_build.build_once(released.ELEVENTH)
    with released_build.MixedCluster(released.ELEVENTH, tmp_path) as cluster:
        cluster.replace(cluster.nodes[1], is_then=False)
        new = cluster.nodes[1].connect(Dynamo).create({"SSESpecification": {"Enabled": True}})
        new.call("UpdateContinuousBackups",
                 PointInTimeRecoverySpecification={"PointInTimeRecoveryEnabled": True})
        old = Table(cluster.nodes[2].connect(Dynamo), new.name)
        old.put(p="a")
        assert old.items() == new.items() == [item(p="a")]
        assert settings() == ("ENABLED", True)
        old.call("UpdateTable", DeletionProtectionEnabled=True)
        assert settings() == ("DISABLED", False)  # the guide says so
