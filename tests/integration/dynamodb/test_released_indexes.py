"""Indexes in a cluster that has nodes of 0.11.0, and after its upgrade."""

import json

import pytest

import released
import released_build
from dynamo import VALIDATION, Dynamo, Table, definitions, index, item, schema
from dynamo_cases import drop_index, indexed, stored, where
from kvcluster import wait_until

pytestmark = pytest.mark.skipif(released.ELEVENTH not in released_build.WANTED,
                                reason="tests/run --label released builds 0.11.0")

ITEMS = [item(p="a\0", s=i, g="g\0" * (1 + 60 * (i % 3)), h=-i, l=f"\0{i}") for i in range(9)]
MULTI = index("multi", ["p", "g"], ["h", "l"])
CREATE = {"GlobalSecondaryIndexUpdates": [{"Create": MULTI}]}


def test_keys_of_several_attributes_need_the_upgrade(tmp_path):
    released_build.build_once(released.ELEVENTH)
    with released_build.MixedCluster(released.ELEVENTH, tmp_path) as cluster:
        node = cluster.nodes[1]
        cluster.replace(node, is_then=False)
        old = indexed(cluster.nodes[2].connect(Dynamo))
        new = Table(node.connect(Dynamo), old.name)

        def stored_format():
            return json.loads(node.get(f"dynamodb/{new.name}/d".encode()).get.kv.value)["Format"]

        # Both releases give an item and its entries the same keys.
        for writer, reader in (old, new), (new, old):
            writer.fill(ITEMS)
            found = reader.items("Query", IndexName="by-g", Limit=1,
                                 **where("g = :g AND h < :h", g="g\0", h=0))
            assert found == [ITEMS[6], ITEMS[3]] and reader.items(IndexName="by-l") == ITEMS
            for one in ITEMS:
                reader.call("DeleteItem", Key={name: one[name] for name in "ps"})
            assert stored(new, "i") == stored(new, "x") == []

        new.refuses(VALIDATION, "UpdateTable", "version 12", **CREATE)
        new.refuses(VALIDATION, "CreateTable", "version 12", TableName="other",
                    BillingMode="PAY_PER_REQUEST", KeySchema=schema("p"),
                    AttributeDefinitions=definitions(p="S", g="S", h="N", l="S"),
                    GlobalSecondaryIndexes=[MULTI])
        new.call("UpdateTable", DeletionProtectionEnabled=True)
        old.fill(ITEMS)

        for number in 2, 3:
            cluster.replace(cluster.nodes[number], is_then=False)
        wait_until(lambda: node.kvctl("cluster", "upgrade").returncode == 0, "the upgrade")
        assert stored_format() == 1
        new.call("UpdateTable", **CREATE)
        new.wait_active()
        assert stored_format() == 2
        assert new.items("Query", IndexName="multi",
                         **where("p = :p AND g = :g", p="a\0", g="g\0")) == ITEMS[6::-3]
        new.call("UpdateTable", **drop_index("multi"))
        assert stored_format() == 1
