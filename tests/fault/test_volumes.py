"""The slow volumes of tests/support do what the tests on them assume."""

import mmap
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor, wait

import pytest

from kvcluster import MIB, wait_until
from slow_cluster import new_volume


@pytest.fixture
def volume(tmp_path):
    with new_volume(tmp_path / "volume") as volume:
        yield volume
    assert str(tmp_path) not in open("/proc/self/mountinfo").read()


@pytest.fixture
def write(volume):
    """A function that overwrites a part of a file by direct I/O, and returns its duration."""
    file = os.open(volume.path / "file", os.O_CREAT | os.O_RDWR | os.O_DIRECT)

    def write(size=4096, offset=0):
        began = time.monotonic()
        os.pwrite(file, mmap.mmap(-1, size), offset)
        return time.monotonic() - began

    write(8 * MIB)
    os.fsync(file)
    yield write
    os.close(file)


def test_each_write_takes_the_latency_and_writes_overlap(volume, write):
    writes, _ = volume.set(latency_ms=200)
    began = time.monotonic()
    with ThreadPoolExecutor(16) as pool:
        durations = list(pool.map(lambda i: write(offset=i * 65536), range(16)))
    assert min(durations) >= 0.2
    assert time.monotonic() - began < 16 * 0.2 / 2
    assert volume.set()[0] >= writes + 16


def test_the_rate_is_limited(volume, write):
    volume.set(bytes_per_s=8 * MIB)
    assert write(4 * MIB) >= 0.5


def test_a_write_ends_only_after_the_hang(volume, write):
    with ThreadPoolExecutor(1) as pool:
        with volume.hanging():
            pending = pool.submit(write)
            assert not wait([pending], timeout=0.3).done
        pending.result()


def test_a_killed_test_leaves_no_mount(tmp_path):
    new_volume(tmp_path / "volume")
    program = ("import os, sys, volumes; volumes.Volume(sys.argv[1]).__enter__().set(hangs=True);"
               "os.kill(os.getpid(), 9)")
    child = subprocess.run([sys.executable, "-c", program, tmp_path / "volume"],
                           env={**os.environ, "TMPDIR": str(tmp_path)})
    assert child.returncode == -9
    wait_until(lambda: str(tmp_path) not in open("/proc/self/mountinfo").read(), "the unmount")
