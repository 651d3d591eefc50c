"""Requests that touch much cost nobody the lead, and other clients go on meanwhile."""

import contextlib
import json
import subprocess
import threading
import time

from faults import seconds
from kvcluster import KVBENCH, PATIENCE_S, Cluster, kv

MEMBERS = 2000
OPERATIONS = 400
DEADLINE_MS = 60000


def expect(client, **request):
    reply = client.call(deadline_ms=DEADLINE_MS, **request)
    assert reply.code == kv.OK, reply.message
    return reply


def term_of(node):
    with contextlib.closing(node.client()) as client:
        return expect(client, status=kv.Status()).status.term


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
    with Cluster(tmp_path, nodes=3) as cluster:
        leader = cluster.leader()
        with contextlib.closing(leader.client(timeout_s=PATIENCE_S)) as client:
            requests = fill(client)
        term, stop, failed, small = term_of(leader), threading.Event(), [], 0

        def send(request):
            with contextlib.closing(leader.client(timeout_s=PATIENCE_S)) as own:
                while not stop.is_set() and not failed:
                    reply = own.call(deadline_ms=DEADLINE_MS, **request)
                    if reply.code != kv.OK:
                        failed.append(reply.message)

        threads = [threading.Thread(target=send, args=(request,)) for request in requests * 4]
        for thread in threads:
            thread.start()
        end = time.monotonic() + seconds(10, 60)
        with contextlib.closing(leader.client(timeout_s=PATIENCE_S)) as client:
            while time.monotonic() < end and not failed:
                expect(client, put=kv.Put(key=b"small", value=b"%d" % small))
                assert expect(client, get=kv.Get(key=b"small")).get.kv.value == b"%d" % small
                small += 1
        stop.set()
        for thread in threads:
            thread.join()
        assert not failed
        assert small > 0
        assert term_of(leader) == term


def test_a_large_write_takes_many_turns(tmp_path):
    with Cluster(tmp_path, nodes=1) as cluster:
        node = cluster.leader()
        client = node.client(timeout_s=PATIENCE_S)
        expect(client, config_set=kv.ConfigSet(name="work-limit", value=1000000))
        for first in range(0, 300000, 50000):
            members = [b"%d" % i for i in range(first, first + 50000)]
            expect(client, set_add=kv.SetAdd(key=b"a", members=members))
        node.http("/metrics")
        began = time.monotonic()
        expect(client, zset_combine=kv.ZSetCombine(combination=kv.COMBINE_UNION, keys=[b"a"],
                                                   with_sets=True, store=b"b"))
        took = time.monotonic() - began
        page = node.http("/metrics")[1]
        assert 0 < float(page.split("\nkvd_core_turn_cpu_max_seconds ")[1].split()[0]) < took / 2


def test_readers_of_large_values_take_turns(tmp_path):
    with Cluster(tmp_path, nodes=1) as cluster:
        command = [KVBENCH, f"--endpoints={cluster.endpoints()}", "--json",
                   "--keys=1", "--value-size=1MiB"]
        subprocess.check_output([*command, "--count=1", "--connections=1"])
        gets = json.loads(subprocess.check_output([*command, "--op=get", "--connections=32",
                                                   "--seconds=3", "--warmup=0"]))
        # If a few clients got all turns, the median would be far below the mean.
        mean_us = 32e6 / gets["rate"]
        assert gets["failed"] == 0 and gets["p50_us"] > mean_us / 3
