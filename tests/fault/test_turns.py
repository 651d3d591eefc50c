"""Requests that touch much cost nobody the lead, and other clients go on meanwhile."""

import contextlib
import json
import subprocess
import threading
import time

from ended import SANITIZE
from faults import seconds
from kvcluster import KVBENCH, PATIENCE_S, STEADY_LEADER, Cluster, kv

MEMBERS = 2000
OPERATIONS = 400
GETS = 1500
DEADLINE_MS = 60000
ELECTION_TIMEOUT_S = 0.3  # the default


def expect(client, **request):
    reply = client.call(deadline_ms=DEADLINE_MS, **request)
    assert reply.code == kv.OK, reply.message
    return reply


def fill(client):
    """Returns what is to be sent again and again."""
    for key, first in ((b"a", 0), (b"b", MEMBERS // 2)):
        members = [b"%08d" % i for i in range(first, first + MEMBERS)]
        expect(client, set_add=kv.SetAdd(key=key, members=members))
    for i in range(8):
        expect(client, put=kv.Put(key=b"wide%d" % i, value=bytes(1000000)))
    first = expect(client, counter_set=kv.CounterSet(key=b"n", value=0)).revision
    add = kv.Request(counter_add=kv.CounterAdd(key=b"n", delta=1))
    for _ in range(100):
        expect(client, txn=kv.Txn(then=[add] * OPERATIONS))
    union = {"combination": kv.COMBINE_UNION, "keys": [b"a", b"b"]}
    return [
        {"range": kv.Range(range=kv.KeyRange(start=b"wide", special=kv.KeyRange.PREFIX))},
        {"set_combine": kv.SetCombine(**union)},
        {"set_combine": kv.SetCombine(store=b"c", **union)},
        {"counter_get": kv.CounterGet(key=b"n", at_revision=first)},
        {"txn": kv.Txn(then=[add] * OPERATIONS)},
    ]


def test_large_requests_cost_nobody_the_lead(tmp_path):
    """The CPU time of a turn shows this also on a host that is too busy for the default timeout."""
    with Cluster(tmp_path, options=[STEADY_LEADER]) as cluster:
        leader = cluster.leader()
        with contextlib.closing(leader.client(timeout_s=PATIENCE_S)) as client:
            requests = fill(client)
        term, stop, failed, small = leader.ask_status().term, threading.Event(), [], 0

        answered = [0] * 4 * len(requests)

        def send(number, request):
            with contextlib.closing(leader.client(timeout_s=PATIENCE_S)) as own:
                while not stop.is_set() and not failed:
                    try:
                        expect(own, **request)
                    except (AssertionError, EOFError, OSError) as error:
                        failed.append(error)
                    answered[number] += 1

        threads = [threading.Thread(target=send, args=each, daemon=True)
                   for each in enumerate(requests * 4)]
        for thread in threads:
            thread.start()
        end = time.monotonic() + seconds(0, 60)
        with contextlib.closing(leader.client(timeout_s=PATIENCE_S)) as client:
            while (time.monotonic() < end or min(answered) < 20) and not failed:
                expect(client, put=kv.Put(key=b"small", value=b"%d" % small))
                assert expect(client, get=kv.Get(key=b"small")).get.kv.value == b"%d" % small
                small += 1
        stop.set()
        for thread in threads:
            thread.join()
        assert not failed
        assert small > 0
        assert leader.ask_status().term == term
        for node in cluster.nodes.values():
            assert node.metrics()["kvd_core_turn_cpu_max_seconds"] < ELECTION_TIMEOUT_S


def test_a_large_write_takes_many_turns(tmp_path):
    with Cluster(tmp_path, nodes=1) as cluster:
        node = cluster.leader()
        client = node.client(timeout_s=PATIENCE_S)
        expect(client, config_set=kv.ConfigSet(name="work-limit", value=1000000))
        for first in range(0, 100000 if SANITIZE == "thread" else 300000, 50000):
            members = [b"%d" % i for i in range(first, first + 50000)]
            expect(client, set_add=kv.SetAdd(key=b"a", members=members))
        node.metrics()
        began_s = node.cpu_s()
        expect(client, zset_combine=kv.ZSetCombine(combination=kv.COMBINE_UNION, keys=[b"a"],
                                                   with_sets=True, store=b"b"))
        took_s = node.cpu_s() - began_s
        assert 0 < node.metrics()["kvd_core_turn_cpu_max_seconds"] < took_s / 2


def test_readers_of_large_values_take_turns(tmp_path):
    with Cluster(tmp_path, nodes=1) as cluster:
        command = [KVBENCH, f"--endpoints={cluster.endpoints()}", "--json",
                   "--keys=1", "--value-size=1MiB"]
        subprocess.check_output([*command, "--count=1", "--connections=1"])
        began_s = cluster.nodes[1].cpu_s()
        gets = json.loads(subprocess.check_output([*command, "--op=get", "--connections=32",
                                                   f"--count={GETS}", "--warmup=0"]))
        # If a few clients got all turns, the median would be far below the mean. The time in which
        # the node had no core does not count.
        mean_us = 32e6 * min(1 / gets["rate"], (cluster.nodes[1].cpu_s() - began_s) / GETS)
        assert gets["failed"] == 0 and gets["p50_us"] > mean_us / 3
