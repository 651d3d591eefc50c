"""Nodes that each have a memory limit: a cgroup of their own where one can be made."""

import contextlib
import os
import pathlib
import re

import kvcluster
from kvcluster import MIB


def make_cgroup(name, limit_bytes):
    """Returns a new child of this process's memory cgroup, or None if none can be made."""
    lines = pathlib.Path("/proc/self/cgroup").read_text().splitlines()
    own = dict(line.split(":", 2)[1:] for line in lines)
    if "memory" in own:
        parent, limits = "/sys/fs/cgroup/memory" + own["memory"], "memory.limit_in_bytes"
    else:
        parent, limits = "/sys/fs/cgroup" + own.get("", "/"), "memory.max"
    group = pathlib.Path(parent, name)
    try:
        group.mkdir()
        (group / limits).write_text(str(limit_bytes))
    except OSError:
        with contextlib.suppress(OSError):
            group.rmdir()
        return None
    for swap, value in ("memory.swappiness", "0"), ("memory.swap.max", "0"):
        with contextlib.suppress(OSError):
            (group / swap).write_text(value)
    return group


class Node(kvcluster.Node):
    group = None

    def command(self, *options):
        limit_bytes = self.cluster.limit_bytes
        name = f"kvd-test-{os.getpid()}-{self.cluster.peer_ports[self.number]}"
        self.group = self.group or make_cgroup(name, limit_bytes)
        # Without the option, members on one host would share the group's limit for their data.
        if not self.group or len(self.cluster.nodes) > 1:
            options = (f"--memory-limit={limit_bytes}B", *options)
        if self.number > 1:  # a cluster has nodes of both kinds, also outside of pytest
            options = (kvcluster.THREADS if self.number == 2 else kvcluster.NO_THREADS, *options)
        words = super().command(f"--redis-listen={kvcluster.HOST}:0", *options)
        if not self.group:
            return words
        return ["sh", "-c", 'echo $$ >"$0/cgroup.procs" && exec "$@"', str(self.group), *words]

    def peak_bytes(self):
        """The most resident memory that the process has had."""
        assert self.is_running(), f"node {self.number} has died:\n{self.last_words()}"
        text = pathlib.Path(f"/proc/{self.process.pid}/status").read_text()
        return int(re.search(r"VmHWM:\s+(\d+)", text).group(1)) << 10

    def part_bytes(self, part):
        return self.metrics()[f'kvd_memory_bytes{{part="{part}"}}']


class Cluster(kvcluster.Cluster):
    """At its end, each node must be alive and must have stayed within the limit."""

    node_class = Node

    def __init__(self, directory, limit_bytes, nodes=3, options=()):
        super().__init__(directory, nodes, options)
        self.limit_bytes = limit_bytes

    def __exit__(self, failure, *rest):
        try:
            if failure is None:
                peaks = [node.peak_bytes() for node in self.nodes.values()]
                assert max(peaks) <= self.limit_bytes, f"peaks: {[p // MIB for p in peaks]} MiB"
        finally:
            super().__exit__(failure, *rest)
            for node in self.nodes.values():
                if node.group:
                    node.group.rmdir()
