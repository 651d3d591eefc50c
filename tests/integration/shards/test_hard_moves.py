"""Moves of busy slots, to a target that was down, and to one with little room."""

import json
import subprocess
import time

import pytest
from hash_writers import FIELDS, HashWriters
from kvcluster import KVBENCH, LONG, STEADY_LEADER, kv, wait_for_count, wait_until
from resp import ask, decode, encode
from shards import SLOTS, Shards, slot_of
from shards_kvctl import column, fails, objects, ok

MB = 1_000_000 if LONG else 50_000
HOUR_MS = 3_600_000


def load(shards, keys, value_size=100):
    subprocess.run([KVBENCH, f"--endpoints={shards.endpoints()}", "--sequential", "--pipeline=64",
                    f"--keys={keys}", f"--count={keys}", f"--value-size={value_size}",
                    "--prefix=key"], check=True, capture_output=True)


@pytest.mark.parametrize("rate, pipeline", [(150, 1), (None, 4)] + bool(LONG) * [(None, 200)])
def test_busy_slots_move(tmp_path, rate, pipeline):
    # Three nodes on one host could not apply the deepest pipelines in time, also without a move.
    nodes = 3 if LONG and pipeline < 200 else 1
    with Shards(tmp_path, nodes=nodes, options=[STEADY_LEADER], serving=1) as shards:
        load(shards, 400_000 if LONG else 40_000)
        with HashWriters(shards[1].nodes.values(), rate, pipeline) as writers:
            wait_for_count(writers.count, 32, "the writers run")
            result = shards.kvctl("shard", "rebalance", "--json")
        print(result.stdout, result.stderr)
        assert result.returncode == 0
        move = json.loads(result.stdout)
        assert move["slots"] == SLOTS // 2 and "max_lag" in move
        assert move["slowed_writers"] == ("slows the writers" in result.stderr)
        with shards[2].leader().redis() as client:
            for key, writes in writers.writes.items():
                assert decode(client.call("HVALS", key)) == [b"%08d" % writes] * FIELDS


def test_each_node_slows_only_writes_to_leaving_slots_and_only_for_a_live_mover(tmp_path):
    with Shards(tmp_path, nodes=2, serving=1) as shards:
        move = shards.begin_move([slot_of("a")], 2)

        def pace():
            move.step(move.source, pace=kv.MovePace(lag=77, write_rate=5))
            return True

        def holds(node, *command):
            before = node.metrics()["kvd_shard_held_total"]
            with node.redis() as client:
                for words in ("GET", "a"), command, command:
                    assert not client.call(*words).startswith(b"-")
            return node.metrics()["kvd_shard_held_total"] > before

        for node in move.source.nodes.values():
            wait_until(lambda: pace() and holds(node, "INCR", "a"), "a write is slowed")
            wait_until(lambda: pace() and holds(node, "EVAL", "redis.call('incr', 'a')", 0),
                       "a script without declared keys is slowed")
            wait_until(lambda: node.delayed_s("move"), "the metric names the reason")
            for command in [("INCR", "b"), ("GET", "a"), ("SPUBLISH", "a", "text"),
                            ("EVAL", "redis.call('incr', KEYS[1])", 1, "b")]:
                assert pace() and not holds(node, *command)
            wait_until(lambda: pace() and node.metrics()["kvd_shard_move_lag"] == 77, "a metric")
        wait_until(lambda: pace() and "slows the writers" in fails(0, shards, "shard", "list"),
                   "the list says so")
        wait_until(lambda: not move.source.state().move.HasField("pace"), "the pace expires")
        for node in sorted(move.source.nodes.values(), key=move.source.followers().count):
            assert not holds(node, "INCR", "a")


def test_a_slowed_pipeline_waits_in_its_input(tmp_path):
    with Shards(tmp_path, serving=1) as shards, shards[1].leader().redis() as client:
        move = shards.begin_move([slot_of("a")], 2)
        move.step(move.source, pace=kv.MovePace(lag=77, write_rate=10))
        ask(client, 3 * [("INCR", "a")])
        client.send(3000 * encode("INCR", "a"))
        assert [decode(client.read()) for _ in range(3000)] == list(range(4, 3004))
        # The pace lasts for 2 s. A pipeline that is held at once would also be released at once.
        assert 0 < shards[1].leader().metrics()["kvd_shard_held_total"] < 500


@pytest.mark.parametrize("is_fenced", [False, True])
def test_ttls_do_not_grow_while_the_target_is_down(tmp_path, is_fenced):
    def acquire(shard):
        limiter = kv.LimiterAcquire(key=b"{a}limiter", rate=1, period_ms=HOUR_MS, burst=1)
        return shard.must(limiter_acquire=limiter).limiter_acquire.retry_after_ms

    def now_ms():
        return time.monotonic() * 1000

    with Shards(tmp_path, serving=1) as shards, shards[1].leader().redis() as source:
        before_set = now_ms()
        source.call("SET", "a", "v", "PX", HOUR_MS)
        source.call("HSETEX", "{a}hash", "PX", HOUR_MS, "FIELDS", 1, "f", "v")
        acquire(shards[1])
        after_set = now_ms()
        move = shards.begin_move([slot_of("a")], 2)
        move.copy()
        if is_fenced:
            move.fence()
        shards[2].nodes[1].kill()
        source.call("SET", "outage", "v", "PX", 20_000 if LONG else 1500)
        wait_until(lambda: source.call("EXISTS", "outage") == b":0\r\n", "the outage ends", 60)
        shards.heal()
        ok(shards, "shard", "move", slot_of("a"), "--to=2")
        with shards[2].leader().redis() as target:
            before_read = now_ms()
            left = [decode(target.call("PTTL", "a")), acquire(shards[2]),
                    *decode(target.call("HPTTL", "{a}hash", "FIELDS", 1, "f"))]
        for each in left:
            assert before_set - now_ms() - 2 <= each - HOUR_MS <= after_set - before_read + 1000


def test_a_shard_gets_functions_and_settings_with_its_first_slots(tmp_path):
    library = "#!lua name=one\nredis.register_function('one', function() return 1 end)"
    with Shards(tmp_path, serving=1) as shards:
        with shards[1].leader().redis() as client:
            client.call("FUNCTION", "LOAD", library)
            client.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
        assert column(shards, "differs") == [[], ["settings", "functions"]]
        ok(shards, "shard", "rebalance")
        with shards[2].leader().redis() as client:
            assert client.call("FCALL", "one", 0) == b":1\r\n"
            assert b"allkeys-lru" in client.call("CONFIG", "GET", "maxmemory-policy")


@pytest.mark.parametrize("value_size", [10, 1000])
def test_a_plan_without_room_is_refused_beforehand(tmp_path, value_size):
    def limit(shard, share):
        ok(shards, f"--shard={shard}", "config", "set", "data-limit", int(held * share))

    def is_refused(*words):
        before = shards[1].state().handovers
        said = fails(3, shards, "shard", *words)
        return "has room for" in said and shards[1].state().handovers == before

    with Shards(tmp_path, serving=1) as shards:
        load(shards, 80 * MB // (value_size + 100), value_size)
        held = shards[1].state(with_counts=True).space.held
        limit(2, 27 / 80)
        assert "warning: the plan" in fails(0, shards, "shard", "rebalance", "--dry-run")
        assert is_refused("rebalance") and is_refused("move", "0-8191", "--to=2")
        limit(2, 0.53)
        assert len(objects(shards, "shard", "rebalance")) == 1
        limit(1, 0.95)
        assert is_refused("remove", 2)
        limit(1, 1.05)
        ok(shards, "shard", "remove", 2, "--grace=1ms")


def test_a_cache_moves_to_a_smaller_shard(tmp_path):
    with Shards(tmp_path, serving=1) as shards:
        load(shards, 80 * MB // 1000, 1000)
        ok(shards, "--shard=2", "config", "set", "data-limit", 27 * MB)
        ok(shards, "config", "set", "cache-prefix", "other")
        assert "has room for" in fails(3, shards, "shard", "rebalance")
        ok(shards, "config", "set", "cache-prefix", "key")
        ok(shards, "shard", "move", "0-8191", "--to=2")
        assert column(shards, "slots") == [SLOTS // 2] * 2
        assert shards[2].must(status=kv.Status()).status.evictions > 0
