"""Concurrent puts, and the check that a node has each acknowledged one. No key is written twice, so
a later put cannot hide a loss."""

import contextlib
import itertools
import random
import re
import threading
import zlib

from kvcluster import MIB, kv, select_pause, wait_for_count, wait_until

PREFIX = b"durable/"
# Values are parts of these bytes, which do not compress.
NOISE = random.Random(0).randbytes(8 * MIB)
# From a part of a sector to several blocks.
SMALL = (20, 100, 300, 1000, 5000, 10000)
# Pauses of up to a sync let puts arrive during a sync, and not all after it.
PAUSE_S_MAX = 0.002


def value_of(key):
    """A key ends with the size of its value."""
    size = int(key.rpartition(b"/")[2])
    start = zlib.crc32(key) % (len(NOISE) - size)
    return NOISE[start:start + size]


def segments(node):
    """Returns the names of the log's segments."""
    return {path.name for path in (node.directory / "wal").glob("*-*")}


def overlapped_syncs(node):
    return node.metrics()["kvd_wal_overlapped_syncs_total"]


def wait_for_overlap(node):
    wait_until(lambda: overlapped_syncs(node) > 0, "syncs of the log overlap")


def write_modes(node):
    """Returns how the log was written, for each start of the node."""
    return re.findall(r"\bwal writes\b.* mode=(\w+)", node.log.read_text())


class DurableWrites:
    def __init__(self, chance):
        self.chance = chance
        self.numbers = itertools.count()
        self.revisions = {}  # of the acknowledged puts, by key

    def put(self, client, size):
        """Returns whether the put was acknowledged."""
        key = b"%b%09d/%d" % (PREFIX, next(self.numbers), size)
        reply = client.put(key, value_of(key))
        if reply.code == kv.OK:
            self.revisions[key] = reply.revision
        return reply.code == kv.OK

    def write(self, client, sizes, chance, ends):
        with contextlib.closing(client), contextlib.suppress(OSError, EOFError):
            while not ends.is_set():
                self.put(client, chance.choice(sizes))
                select_pause(chance.uniform(0, PAUSE_S_MAX))

    @contextlib.contextmanager
    def load(self, node, sizes=SMALL, writers=8):
        """Writes during the block, or until the node ends."""
        ends = threading.Event()
        threads = [threading.Thread(target=self.write, args=(
            node.client(), sizes, random.Random(self.chance.random()), ends))
            for _ in range(writers)]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            ends.set()
            for thread in threads:
                thread.join()

    def wait_for_more(self, count):
        wait_for_count(lambda: len(self.revisions), len(self.revisions) + count, "puts succeed")

    def check(self, node):
        """A put without an answer may be there too, but no value may be wrong."""
        expected, found = dict(self.revisions), {}
        for item in read_all(node):
            is_right = item.value == value_of(item.key)  # pytest would print megabytes
            assert is_right, f"{item.key} has a wrong value"
            found[item.key] = item.mod_revision
        lost = [key for key, revision in expected.items() if found.get(key) != revision]
        assert not lost, f"{len(lost)} of {len(expected)} puts are lost, first {lost[0]}"


def read_all(node):
    """Yields the keys with their values, by linearizable reads."""
    request = kv.Range(range=kv.KeyRange(start=PREFIX, special=kv.KeyRange.PREFIX))
    with contextlib.closing(node.client()) as client:
        def page():
            reply = client.call(range=request)
            return reply.code == kv.OK and reply.range  # an election can refuse it

        while True:
            result = wait_until(page, f"node {node.number} reads")
            yield from result.kvs
            if not result.more:
                return
            request.cursor = result.cursor
