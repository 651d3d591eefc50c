"""A node of 0.11.0 writes no records. So no table gets a stream while such a node is a member."""

import pytest

import released
import released_build
from backups import run
from dynamo import VALIDATION, Dynamo, Table, definitions, item, schema
from dynamo_streams import Stream, changes, with_stream
from kvcluster import KVCTL, Node, wait_until


def renew(node):
    assert node.terminate() == 0
    node.__class__ = Node
    node.cluster.heal()


@pytest.mark.skipif(released.ELEVENTH not in released_build.WANTED, reason="needs KV_ALL_RELEASES")
def test_a_table_gets_its_stream_after_the_upgrade(tmp_path):
    released_build.build_once(released.ELEVENTH)
    with released_build.ClusterThen(released.ELEVENTH, tmp_path) as cluster:
        old = cluster.leader()
        name = old.connect(Dynamo).create().name
        new, other = cluster.followers()
        renew(new)
        renew(other)
        table = Table(new.connect(Dynamo), name)
        table.refuses(VALIDATION, "UpdateTable", "machine version 12", **with_stream())
        table.db.refuses(VALIDATION, "CreateTable", "machine version 12", TableName="other",
                         KeySchema=schema("p"), AttributeDefinitions=definitions(p="S"),
                         BillingMode="PAY_PER_REQUEST", **with_stream())
        table.call("UpdateTable", DeletionProtectionEnabled=True)
        Table(old.connect(Dynamo), name).put(p="a")

        renew(old)
        run(KVCTL, f"--endpoints={cluster.endpoints()}", "cluster", "upgrade")
        wait_until(lambda: new.ask_status().active_machine_version >= 12, "version 12 is active")
        table.call("UpdateTable", **with_stream())
        table.put(p="a", n=1)
        assert changes(Stream.of(table).records()) == [("MODIFY", item(p="a"), item(p="a", n=1))]
