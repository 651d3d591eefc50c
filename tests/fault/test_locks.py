"""Several processes count under one mutex, reading and then writing, while its holders are stopped for longer than their lease
lives, and nodes die: the fencing token lets no update get lost. KV_FAULT_SEED replays the choice of faults."""

import signal
import threading

import pytest

from faults import FEW_FAULTS, NODE_FAULTS, cause, draw, fault_chance
from kvcluster import Cluster, kv, select_pause, suspend, wait_for_count
from programs import Program, compiled
from reference import read_key

PROCESSES = 4
TTL_MS = 1000
KEY = b"count"
COUNTS_MIN = 20
STOPS_MIN = 4


class Counter(Program):
    def __init__(self, cluster, *arguments):
        super().__init__(compiled("libkv_locked"), cluster.endpoints(), "mutex", KEY.decode(),
                         TTL_MS, *arguments)


def count(cluster):
    cluster.wait_serving()
    return len(numbers(cluster))


def numbers(cluster):
    """All that the key has ever been, from first to last."""
    revision = cluster.leader().get(KEY).revision
    return [int(value) for _revision, _deleted, _key, value in read_key(cluster.leader(), KEY, revision)]


def holder(cluster):
    """The process that has the lock, as far as can be seen now: that of the oldest entry."""
    for node in cluster.nodes.values():
        try:
            client = node.client(timeout_s=0.5)
            reply = client.call(range=kv.Range(range=kv.KeyRange(start=b"mutex/", special=kv.KeyRange.PREFIX)), deadline_ms=500)
            client.close()
        except (OSError, EOFError, AssertionError):
            continue
        if reply.code == kv.OK and reply.range.kvs:
            return int(min(reply.range.kvs, key=lambda entry: entry.create_revision).value)
    return None


def lost_updates(history):
    """Numbers that are not one more than the one before."""
    return [(before, after) for before, after in zip([0, *history], history) if after != before + 1]


def test_no_update_is_lost(tmp_path):
    rng = fault_chance()
    with Cluster(tmp_path) as cluster:
        counters = [Counter(cluster) for _ in range(PROCESSES)]
        stopping, stopped = threading.Event(), []
        lengths_s = [rng.uniform(0.8, 2.0) * TTL_MS / 1000 for _ in range(1000)]

        def stop_processes():
            """Whoever has the lock, one after the other, for about as long as its lease lives."""
            for length_s in lengths_s:
                pid = holder(cluster)
                process = next((counter.process for counter in counters if counter.process.pid == pid), None)
                if process:
                    suspend(process)
                    select_pause(length_s)
                    process.send_signal(signal.SIGCONT)
                    stopped.append(pid)
                if stopping.is_set():
                    return
                select_pause(0.1)

        thread = threading.Thread(target=stop_processes)
        thread.start()
        try:
            for what in draw(rng, NODE_FAULTS, 90, FEW_FAULTS):
                cause(cluster, rng, what)
            wait_for_count(lambda: len(stopped), STOPS_MIN, "holders are stopped")
        finally:
            stopping.set()
            thread.join()
        # The holder was stopped most of the time, so the counts until now vary widely.
        wait_for_count(lambda: count(cluster), COUNTS_MIN + 1, "they count")
        for counter in counters:
            counter.says("counted")
        results = [counter.result() for counter in counters]
        history = numbers(cluster)
        done = sum(result["done"] for result in results)
        assert lost_updates(history) == []
        assert done <= len(history) <= done + sum(result["unknown"] for result in results), (done, len(history))


@pytest.mark.parametrize("mode", ["steps", "unguarded"])
def test_a_holder_that_was_paused(tmp_path, mode):
    """The token refuses what it writes; without it the same run loses an update, which is seen."""
    with Cluster(tmp_path, nodes=1) as cluster, Counter(cluster, mode) as paused:
        paused.says("read")
        suspend(paused.process)
        with Counter(cluster) as other:
            other.says("counted")
            counted = other.result()
        paused.process.send_signal(signal.SIGCONT)
        result = paused.result("go on\n")
        history = numbers(cluster)
        if mode == "steps":
            assert result["refused"] == 1 and lost_updates(history) == [] and len(history) == counted["done"]
        else:
            assert result["done"] == 1 and lost_updates(history) == [(counted["done"], 1)]
