"""A cluster that deploy/up starts from the release build, with a directory and ports of its own."""

import pathlib
import subprocess

from kvcluster import ROOT
from ports import free_base

UP = ROOT / "deploy" / "up"
DOWN = ROOT / "deploy" / "down"
KVCTL = ROOT / "build" / "release" / "client" / "kvctl"
KVD = ROOT / "build" / "release" / "server" / "kvd"


def run(*command):
    """Without a terminal, in a session of its own, as a cron job or a pipeline would."""
    return subprocess.run([str(part) for part in command], stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, start_new_session=True, timeout=280)


class Cluster:
    def __init__(self, directory, nodes, shards=1):
        self.directory = directory
        self.nodes = nodes
        self.port = free_base(shards)
        self.endpoints = ",".join(f"127.0.0.1:{self.port + 10 * i}" for i in range(nodes))

    def up(self, *options):
        return run(UP, "--no-install", "--data", self.directory, "--port", self.port,
                   "--nodes", self.nodes, *options)

    def down(self, *options):
        return run(DOWN, "--data", self.directory, *options)

    def pids(self):
        return [int((self.directory / f"node{i + 1}" / "pid").read_text())
                for i in range(self.nodes)]

    def kvctl(self, *arguments, endpoints=None):
        result = run(KVCTL, "--endpoints", endpoints or self.endpoints, *arguments)
        assert result.returncode == 0, result.stderr
        return result.stdout.strip()


def ended(pid):
    """With all its threads: the last thread closes the sockets."""
    try:
        status = pathlib.Path(f"/proc/{pid}/status").read_text()
        return "State:\tZ" in status and "Threads:\t1\n" in status
    except (FileNotFoundError, ProcessLookupError):
        return True
