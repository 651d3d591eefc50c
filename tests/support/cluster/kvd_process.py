"""One kvd of its own for a test: ephemeral ports, ended with the block."""

import os
import pathlib
import re
import subprocess
import time

import ended

BUILD = pathlib.Path(os.environ.get("KVD_BUILD_DIR", pathlib.Path(__file__).parents[3] / "build" / "dev"))
KVD = os.environ.get("KVD_BIN", str(BUILD / "server" / "kvd"))
# A new node fills two segments with zeros, which is most of the cost of its start. This is the
# smallest size. The nodes of deploy/up, of the image and of test_service.py have the default.
SMALL_SEGMENTS = "--wal-segment-size=20MiB"


class Kvd:
    def __init__(self, folder, *options):
        self.folder = pathlib.Path(folder)
        self.options = options

    def __enter__(self):
        ports = self.folder / "ports"
        with open(self.folder / "log", "w") as log:
            self.process = subprocess.Popen(
                [KVD, "--data-dir", self.folder / "data", "--client-listen", "127.0.0.1:0", "--peer-listen",
                 "127.0.0.1:0", "--http-listen", "127.0.0.1:0", "--ports-file", ports, SMALL_SEGMENTS, *self.options],
                stdout=log, stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL)
        try:
            self.wait_for(lambda: ports.exists() and "client" in ports.read_text())
            text = ports.read_text()
            self.client_port = int(re.search(r"client\W+(\d+)", text).group(1))
            self.http_port = int(re.search(r"http\W+(\d+)", text).group(1))
            redis = re.search(r"redis=(\d+)", text)
            self.redis_port = int(redis.group(1)) if redis else 0
        except BaseException:
            self.process.kill()
            self.process.wait()
            raise
        return self

    def wait_for(self, condition, timeout_s=20):
        deadline = time.monotonic() + timeout_s
        while not condition():
            if self.process.poll() is not None or time.monotonic() > deadline:
                raise AssertionError("kvd did not start:\n" + (self.folder / "log").read_text())
            time.sleep(0.01)

    def __exit__(self, *_):
        ended.end_all([self.process])
        ended.judge(self.process, self.folder / "log")
