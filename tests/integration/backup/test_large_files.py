"""Large files keep a window of requests in progress (common/write_out.h).

The volumes are so slow that a busy host changes little. The tests use the counters of
the block device."""

import collections
import contextlib
import operator
import os
import pathlib
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from kvcluster import KVD, MIB, PATIENCE_S, kv, wait_until
from slow_cluster import SlowCluster, new_volume

LEAST_WINDOW_BYTES = 256 << 10
LATENCY_MS = 100
pytestmark = pytest.mark.cluster(kind=SlowCluster, nodes=1)


@pytest.fixture(scope="module")
def filled(shared_cluster):
    node = shared_cluster.leader()
    for i in range(256):
        assert node.put(b"%d" % i, os.urandom(120 << 10)).code == kv.OK


def run(node, *words):
    done = node.kvctl(*words, "--timeout=1m")
    assert done.returncode == 0, done.stderr


def has_spare(node):
    return (node.directory / "wal" / "spare").exists()


@pytest.fixture
def node(cluster, filled):
    """A node with 30 MiB, and a change since its last snapshot."""
    node = cluster.leader()
    assert node.put(b"change").code == kv.OK
    wait_until(lambda: has_spare(node), "the log has its spare segment")
    return node


Counters = collections.namedtuple("Counters", "writes bytes busy_ms")


def counters(volume):
    device = volume.path.stat().st_dev
    text = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_text()
    fields = list(map(int, text.split()))
    return Counters(fields[4], 512 * (fields[2] + fields[6]), fields[9])


def measure(volume, work, **settings):
    """Returns by how much the work raises the counters."""
    subprocess.run(["sync", "-f", volume.path], check=True)
    before = counters(volume)
    volume.set(**settings)
    try:
        work()
    finally:
        volume.set(latency_ms=0, bytes_per_s=0)
    rise = Counters(*map(operator.sub, counters(volume), before))
    assert rise.bytes > 16 * MIB
    return rise


def expect_large_window(volume, work):
    """Little's law gives the mean of the bytes in progress."""
    rise = measure(volume, work, latency_ms=LATENCY_MS)
    assert rise.bytes * LATENCY_MS / rise.busy_ms > 2 * LEAST_WINDOW_BYTES


def expect_small_requests(volume, work):
    rise = measure(volume, work, latency_ms=1, bytes_per_s=8 * MIB)
    assert rise.bytes / rise.writes < 2 * LEAST_WINDOW_BYTES


@contextlib.contextmanager
def writing(node):
    """Keeps the log busy, with so few writes that the counters hardly show them."""
    done = threading.Event()

    def write():
        while not done.wait(0.3):
            assert node.put(b"busy").code == kv.OK

    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            done.set()
        writer.result()


both_volumes = pytest.mark.parametrize("expect", [expect_large_window, expect_small_requests])


@both_volumes
def test_a_snapshot(node, expect):
    with writing(node):
        expect(node.volume, lambda: run(node, "snapshot", "take"))


@both_volumes
def test_a_backup(node, expect, tmp_path):
    with new_volume(tmp_path / "backups") as volume:
        expect(volume, lambda: run(node, "snapshot", "save", volume.path))


def test_the_reads_of_a_backup(node):
    backup = node.volume.path / "read.snap"
    run(node, "snapshot", "save", backup)
    with open(backup, "rb") as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    expect_large_window(node.volume, lambda: subprocess.run(
        [KVD, "inspect", "snapshot", backup], check=True, timeout=PATIENCE_S))


def test_the_spare_segment(tmp_path):
    def make_spare():
        node.start()
        wait_until(lambda: has_spare(node), "the next spare")

    with SlowCluster(tmp_path, 1) as cluster:
        node = cluster.leader()
        wait_until(lambda: has_spare(node), "the first spare")
        assert node.terminate() == 0
        (node.directory / "wal" / "spare").unlink()
        expect_large_window(node.volume, make_spare)
