"""A node loses its power under load, starts again, and has each acknowledged write. It has no peer
that could hide a loss. KV_POWER_CUTS is the number of cuts in all."""

import collections
import os
import shutil
import time

import pytest

import chance
from durable_writes import SMALL, DurableWrites, segments, wait_for_overlap
from kvcluster import LONG, PATIENCE_S, select_pause, wait_until
from slow_cluster import SlowCluster

CUTS = int(os.environ.get("KV_POWER_CUTS", 200 if LONG else 20))
# A cut at a new segment takes a whole segment of puts, so only a tenth of the cuts are such.
SEGMENT_CUTS = max(CUTS // 10, 1)
LATENCY_MS = 2
STRAGGLER_MS = 40
LARGE = (*SMALL, 30000, 100000, 200000, 300000)
# The rename, the sync of the directory, the record `next` and the first batch take about so long.
SEGMENT_CHANGE_S = 0.012


@pytest.fixture
def node(tmp_path):
    with SlowCluster(tmp_path, nodes=1) as cluster:
        yield cluster.nodes[1]


def start(node, *options):
    node.start(*options)
    wait_until(node.serves, f"the node serves\n{node.last_words()}")


def start_empty(node, *options):
    node.kill()
    shutil.rmtree(node.directory)
    node.log.write_text("")
    start(node, *options)


def cut_and_check(node, writes, sizes, wait_for_moment, *options):
    """Returns the number of device writes that the cut has met."""
    node.volume.set(latency_ms=LATENCY_MS)
    with writes.load(node, sizes):
        wait_for_moment(node, writes)
        met = node.volume.cut_power(seed=writes.chance.randrange(1, 1 << 60))
        node.kill()
    node.volume.restore_power()
    start(node, *options)
    writes.check(node)
    return met


def delay_one_write(volume):
    """Lets later writes end before an earlier one, which equal latencies hardly ever do."""
    begun, _ = volume.set(latency_ms=STRAGGLER_MS)
    end = time.monotonic() + PATIENCE_S
    while volume.set()[0] == begun:  # wait_until would let the next writes begin too
        assert time.monotonic() < end, "the node does not write"
    volume.set(latency_ms=LATENCY_MS)
    select_pause(2 * LATENCY_MS / 1000)


def during_overlap(node, writes):
    wait_for_overlap(node)
    writes.wait_for_more(writes.chance.randrange(1, 40))
    if writes.chance.random() < 0.5:
        delay_one_write(node.volume)
    select_pause(writes.chance.uniform(0, LATENCY_MS / 1000))


def at_a_new_segment(node, writes):
    def has_changed():
        # wait_until alone would look too seldom.
        for _ in range(200):
            if segments(node) - before:
                return True
            select_pause(0.0005)
        return False

    before, count = segments(node), len(writes.revisions)
    while not has_changed():
        wait_until(lambda: len(writes.revisions) > count, "puts succeed")
        count = len(writes.revisions)
    select_pause(writes.chance.uniform(0, SEGMENT_CHANGE_S))


def test_cuts_among_overlapping_writes(node):
    """A directory lives for 15 cuts, which bounds the time of a check. Every fifth one has
    segments of the default size, whose recovery takes longer."""
    r, met = chance.seeded("KV_FAULT_SEED"), collections.Counter()
    for cut in range(CUTS - SEGMENT_CUTS):
        if cut % 15 == 0:
            options = ["--wal-segment-size=64MiB"] if cut % 75 == 15 else []
            start_empty(node, *options)
            writes = DurableWrites(r)
        met[cut_and_check(node, writes, SMALL, during_overlap, *options)] += 1
    print("cuts, by the device writes in progress:", sorted(met.items()))


def test_cuts_at_new_segments(node):
    """A directory lives for five cuts. So they also meet snapshots and recycled segments."""
    r = chance.seeded("KV_FAULT_SEED")
    for cut in range(SEGMENT_CUTS):
        if cut % 5 == 0:
            start_empty(node)
            writes = DurableWrites(r)
        cut_and_check(node, writes, LARGE, at_a_new_segment)


def test_the_check_finds_a_disk_that_forgets(node, tmp_path):
    """The negative control. test_volumes.py shows that a cut loses what is not synced."""
    writes = DurableWrites(chance.seeded("KV_FAULT_SEED"))
    cut_and_check(node, writes, SMALL, during_overlap)
    node.kill()
    shutil.copytree(node.directory, tmp_path / "earlier")
    start(node)
    cut_and_check(node, writes, SMALL, during_overlap)
    node.kill()
    shutil.rmtree(node.directory)
    shutil.copytree(tmp_path / "earlier", node.directory)
    start(node)
    with pytest.raises(AssertionError, match="puts are lost"):
        writes.check(node)
