"""A backup set of 0.11.0 repairs a shard, before and after the upgrade."""

import pytest
import released
import released_build
from backups import run
from shard_backups import repair, replace
from shards import Shard, ShardNode, Shards, slot_of
from shards_kvctl import KEYS, content, fill, ok

pytestmark = pytest.mark.skipif(released.ELEVENTH not in released_build.WANTED,
                                reason="tests/run --label released builds 0.11.0")


class NodeThen(ShardNode):
    is_upgraded = False

    def command(self, *options):
        program, *words = super().command(*options)
        return [program if self.is_upgraded else released_build.kvd_of(released.ELEVENTH), *words]


class ShardThen(Shard):
    node_class = NodeThen


class ShardsThen(Shards):
    shard_class = ShardThen


def test_a_set_of_the_first_release_with_shards(tmp_path):
    def lose_and_repair(*backup):
        replace(shards, 2, *backup)
        ok(shards, *repair(shards), "--from", tmp_path)
        assert content(shards) == KEYS
        with shards[2].leader().redis() as client:
            assert client.call("zrange", "b", 0, -1, "withscores") == members
            assert 3000 < int(client.call("ttl", "b")[1:]) <= 3601

    released_build.build_once(released.ELEVENTH)
    with ShardsThen(tmp_path) as shards:
        fill(shards)
        with shards[1].leader().redis() as client:
            client.call("zadd", "b", *(word for n in range(5000) for word in (n, f"{n:0300}")))
            client.call("expire", "b", 3600)
            members = client.call("zrange", "b", 0, -1, "withscores")
        run(released_build.kvctl_of(released.ELEVENTH), "-e", shards.endpoints(), "snapshot",
            "save", tmp_path)
        shards.move(range(slot_of("b") + 1), 2)
        lose_and_repair()
        for shard in shards.values():
            assert shard.nodes[1].terminate() == 0
            shard.nodes[1].is_upgraded = True
            shard.heal()
            ok(shard, "cluster", "upgrade")
        lose_and_repair(tmp_path, "--shard=2")
