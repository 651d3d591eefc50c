#!/usr/bin/python3
"""Slow volumes: a file system on a loop device that has a set latency, and that can hang or lose
its power. They slow any program, also one with direct I/O. They need root and /dev/fuse.

As a program, this runs COMMAND with TMPDIR on one such volume. Tests and benchmarks put their data
directories there."""

import argparse
import contextlib
import errno
import fcntl
import functools
import os
import pathlib
import subprocess
import sys
import tempfile
import threading
import time

SOURCE = pathlib.Path(__file__).with_name("slow_file.c")
GIB = 1 << 30
# The time that slow_file may take to mount, and to write the last blocks at its end.
PATIENCE_S = 60
# The ioctl that empties the page cache of a block device.
BLKFLSBUF = 0x1261
MKFS_OPTIONS = {
    # With lazy initialization the kernel would write beside the test. The checksum of the
    # superblock covers two sectors, so a power cut between them would need e2fsck.
    "ext4": ["-E", "lazy_itable_init=0,lazy_journal_init=0", "-O", "^metadata_csum"],
    "xfs": [],
    "btrfs": [],
}


def run(*words):
    return subprocess.run(list(map(str, words)), check=True, stdout=subprocess.PIPE,
                          text=True).stdout.strip()


def reason_to_skip():
    """Returns why this host can make no volume, or None."""
    try:
        for device in "/dev/fuse", "/dev/loop-control":
            os.close(os.open(device, os.O_RDWR))
    except OSError as error:
        return f"slow volumes need root, FUSE and loop devices: {error}"
    return None


@functools.cache
def compiled():
    """Returns a temporary folder with the program slow_file."""
    folder = tempfile.TemporaryDirectory(prefix="kvd-volumes-")
    run("cc", "-O1", SOURCE, "-o", f"{folder.name}/slow_file", "-pthread", "-lfuse3")
    return folder


class Volume:
    """A volume that is mounted at `path` within a `with` block."""

    def __init__(self, path, latency_ms=0, bytes_per_s=0, size_bytes=4 * GIB, file_system="ext4"):
        self.path = pathlib.Path(path)
        self.size_bytes = size_bytes
        self.file_system = file_system
        self.settings = {"latency_ms": latency_ms, "bytes_per_s": bytes_per_s, "hangs": False,
                         "cut_seed": 0}
        self.lock = threading.Lock()

    def __enter__(self):
        image, fuse = self.path.with_suffix(".image"), self.path.with_suffix(".fuse")
        self.path.mkdir(exist_ok=True)
        fuse.mkdir(exist_ok=True)
        with contextlib.ExitStack() as undo:
            with open(image, "wb") as file:
                file.truncate(self.size_bytes)
            undo.callback(image.unlink)
            run(f"mkfs.{self.file_system}", "-q", *MKFS_OPTIONS[self.file_system], image)
            self.process = subprocess.Popen(
                [f"{compiled().name}/slow_file", image, fuse, self.path], text=True,
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True)
            undo.callback(self.process.communicate, timeout=PATIENCE_S)
            self.exchange(0, 0, False, 0)  # answered when the file system is mounted
            self.loop = run("losetup", "--find", "--show", "--direct-io=on", fuse / "device")
            try:
                self.mount()
            finally:
                run("losetup", "--detach", self.loop)  # takes effect after the unmount
            self.set()
            self.undo = undo.pop_all()
        return self

    def __exit__(self, *_):
        self.undo.close()

    def mount(self):
        run("mount", "-t", self.file_system, self.loop, self.path)

    def exchange(self, latency_ms, bytes_per_s, hangs, cut_seed):
        print(round(latency_ms * 1000), int(bytes_per_s), int(hangs), cut_seed,
              file=self.process.stdin, flush=True)
        writes, written_bytes, self.writing = map(int, self.process.stdout.readline().split())
        return writes, written_bytes

    def set(self, **settings):
        """Changes latency_ms, bytes_per_s (0: no limit) or hangs for each later request. Returns
        the number of writes so far, and their bytes."""
        with self.lock:
            self.settings.update(settings)
            return self.exchange(**self.settings)

    @contextlib.contextmanager
    def hanging(self):
        """No read or write of the device ends within the block."""
        self.set(hangs=True)
        try:
            yield time.monotonic()
        finally:
            self.set(hangs=False)

    def writes_in_progress(self):
        self.set()
        return self.writing

    @contextlib.contextmanager
    def frozen(self):
        """The file system begins no write within the block, as during a snapshot of a volume."""
        assert self.path.is_mount()
        run("fsfreeze", "--freeze", self.path)
        try:
            yield
        finally:
            run("fsfreeze", "--unfreeze", self.path)

    def cut_power(self, seed):
        """Each write in progress keeps the sectors that the seed (above 0) chooses. These and all
        later writes fail. Returns the number of writes that were in progress."""
        self.set(cut_seed=seed, hangs=False, latency_ms=0)
        return self.writing

    def restore_power(self):
        """Mounts what a cut has left, with an empty page cache and no latency. No file of the
        volume may be open."""
        with open(self.loop, "rb") as device:  # keeps the loop device
            run("umount", self.path)
            wait_unused(self.loop)
            fcntl.ioctl(device, BLKFLSBUF)
            self.set(cut_seed=0)
            self.mount()


def wait_unused(device):
    """A file system outlives its unmount while another mount namespace has a copy of the mount."""
    end = time.monotonic() + PATIENCE_S
    while True:
        try:
            return os.close(os.open(device, os.O_RDONLY | os.O_EXCL))
        except OSError as error:
            if error.errno != errno.EBUSY or time.monotonic() > end:
                raise
        time.sleep(0.01)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("latency_ms", type=float)
    parser.add_argument("command", nargs=argparse.REMAINDER)
    arguments = parser.parse_args()
    if not arguments.command:
        parser.error("a command is required")
    if reason := reason_to_skip():
        sys.exit(reason)
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o755)
        with Volume(f"{folder}/v", arguments.latency_ms, size_bytes=64 * GIB) as volume:
            volume.path.chmod(0o1777)
            return subprocess.call(arguments.command, env={**os.environ, "TMPDIR": volume.path})


if __name__ == "__main__":
    sys.exit(main())
