"""One kvd without a list of members, on ephemeral ports, ended with the block."""

import pathlib
import re
import subprocess

import ended
from kvcluster import HOST, KVD, SMALL_SEGMENTS, for_any_host, run_kvctl, wait_until


class Kvd:
    def __init__(self, folder, *options):
        self.folder = pathlib.Path(folder)
        self.options = options

    def __enter__(self):
        file, log = self.folder / "ports", self.folder / "log"
        listen = [f"--{name}-listen={HOST}:0" for name in ("client", "peer", "http")]
        with open(log, "w") as output:
            self.process = subprocess.Popen(
                for_any_host([KVD, "--data-dir", self.folder / "data", *listen,
                              "--ports-file", file, SMALL_SEGMENTS, *self.options]),
                stdout=output, stderr=output, stdin=subprocess.DEVNULL)
        try:
            wait_until(lambda: file.exists() or self.process.poll() is not None, "kvd listens")
            assert self.process.poll() is None, f"kvd did not start:\n{log.read_text()}"
        except BaseException:
            ended.end_all([self.process])
            raise
        ports = {name: int(port) for name, port in re.findall(r"(\w+)=(\d+)", file.read_text())}
        self.client_port, self.http_port = ports["client"], ports["http"]
        self.redis_port = ports.get("redis", 0)
        self.endpoint = f"{HOST}:{self.client_port}"
        return self

    def wait_serving(self):
        wait_until(lambda: run_kvctl(self.endpoint, "count", "--all").returncode == 0, "kvd serves")

    def __exit__(self, *_):
        ended.end_all([self.process])
        ended.judge(self.process, self.folder / "log")
