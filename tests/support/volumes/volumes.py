#!/usr/bin/python3
"""Slow volumes: ext4 on a loop device that has a set latency, and that can hang. They slow any
program, also one with direct I/O. They need root and /dev/fuse.

As a program, this runs COMMAND with TMPDIR on one such volume. Tests and benchmarks put their data
directories there."""

import argparse
import contextlib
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

    def __init__(self, path, latency_ms=0, bytes_per_s=0, size_bytes=4 * GIB):
        self.path = pathlib.Path(path)
        self.size_bytes = size_bytes
        self.settings = {"latency_ms": latency_ms, "bytes_per_s": bytes_per_s, "hangs": False}
        self.lock = threading.Lock()

    def __enter__(self):
        image, fuse = self.path.with_suffix(".image"), self.path.with_suffix(".fuse")
        self.path.mkdir(exist_ok=True)
        fuse.mkdir(exist_ok=True)
        with contextlib.ExitStack() as undo:
            with open(image, "wb") as file:
                file.truncate(self.size_bytes)
            undo.callback(image.unlink)
            # Otherwise the kernel would initialize the file system beside the test.
            run("mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", image)
            self.process = subprocess.Popen(
                [f"{compiled().name}/slow_file", image, fuse, self.path], text=True,
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True)
            undo.callback(self.process.communicate, timeout=PATIENCE_S)
            self.exchange(0, 0, False)  # answered when the file system is mounted
            loop = run("losetup", "--find", "--show", "--direct-io=on", fuse / "device")
            try:
                run("mount", loop, self.path)
            finally:
                run("losetup", "--detach", loop)  # takes effect after the unmount
            self.set()
            self.undo = undo.pop_all()
        return self

    def __exit__(self, *_):
        self.undo.close()

    def exchange(self, latency_ms, bytes_per_s, hangs):
        print(round(latency_ms * 1000), int(bytes_per_s), int(hangs), file=self.process.stdin,
              flush=True)
        writes, written_bytes = map(int, self.process.stdout.readline().split())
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
