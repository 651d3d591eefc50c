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


def test_a_power_cut_loses_what_is_not_synced(volume):
    with open(volume.path / "file", "wb", buffering=0) as file:
        file.write(b"synced" * 1000)
        os.fsync(file.fileno())
        os.pwrite(file.fileno(), b"cached" * 1000, 0)
        assert (volume.path / "file").read_bytes() == b"cached" * 1000
        with volume.hanging():
            volume.cut_power(seed=1)
        with pytest.raises(OSError):
            os.fsync(file.fileno())
    volume.restore_power()
    assert (volume.path / "file").read_bytes() == b"synced" * 1000


def sectors_after_cut(volume, seed, writes=24, size=8192):
    """Cuts the power during so many writes. Returns whether each sector of each was kept."""
    path, ones = volume.path / "file", mmap.mmap(-1, size)
    ones.write(b"\1" * size)
    file = os.open(path, os.O_CREAT | os.O_RDWR | os.O_DIRECT)
    os.pwrite(file, mmap.mmap(-1, 2 * writes * size), 0)
    os.fsync(file)
    with ThreadPoolExecutor(writes) as pool, volume.hanging():
        # With gaps, so that the kernel merges none.
        pending = [pool.submit(os.pwrite, file, ones, 2 * i * size) for i in range(writes)]
        wait_until(lambda: volume.writes_in_progress() >= writes, "the writes have begun")
        assert volume.cut_power(seed) >= writes
    assert all(isinstance(write.exception(), OSError) for write in pending)
    os.close(file)
    volume.restore_power()
    data = path.read_bytes()
    return [data[2 * i * size:(2 * i + 1) * size:512] for i in range(writes)]


def test_a_power_cut_loses_tears_or_keeps_each_write_in_progress(volume):
    first, again, other = (sectors_after_cut(volume, seed) for seed in (1, 1, 2))
    assert first == again != other
    assert {frozenset(write) for write in first + other} == {
        frozenset(kept) for kept in ([0], [0, 1], [1])}


@pytest.mark.parametrize("fault", ["hanging", "frozen"])
def test_a_killed_test_leaves_no_mount(tmp_path, fault):
    new_volume(tmp_path / "volume")
    program = ("import os, sys, volumes\n"
               f"with volumes.Volume(sys.argv[1]) as volume, volume.{fault}():\n"
               "    os.kill(os.getpid(), 9)")
    child = subprocess.run([sys.executable, "-c", program, tmp_path / "volume"],
                           env={**os.environ, "TMPDIR": str(tmp_path)})
    assert child.returncode == -9
    wait_until(lambda: str(tmp_path) not in open("/proc/self/mountinfo").read(), "the unmount")
