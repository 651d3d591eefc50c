"""Three nodes under a memory limit, with all loads at once and a member that falls behind."""

import contextlib
import http.client
import multiprocessing
import os
import random
import signal
import threading
import time

import grpc

import capped
import loads
from kvcluster import HOST, MIB, STEADY_LEADER, kv, select_pause, wait_until

# The loads share the cores with the nodes, which real clients do not.
LOAD_NICENESS = 15
# The nodes work for so much CPU time before a member falls behind, however busy the host is.
FIRST_CPU_S = 5


class Flag:
    """As multiprocessing.Event, but without a lock, which a killed process could keep."""

    def __init__(self, context):
        self.shared = context.RawValue("b")

    def set(self):
        self.shared.value = 1

    def clear(self):
        self.shared.value = 0

    def is_set(self):
        return bool(self.shared.value)

    def wait(self, seconds):
        end = time.monotonic() + seconds
        while not self.is_set() and time.monotonic() < end:
            select_pause(min(0.05, seconds))
        return self.is_set()


def run_load(load, nodes, seed, limit_bytes, stop, rounds, niceness):
    """nodes: the ports of each, and the flag that says that it is stopped."""
    os.nice(niceness)
    it = loads.Round(random.Random(f"{seed} {load.__name__}"), limit_bytes, stop.wait)
    while not stop.is_set() and multiprocessing.parent_process().is_alive():
        ports = it.rng.choice([ports for ports, is_stopped in nodes if not is_stopped.is_set()])
        it.address, it.redis_address = (HOST, ports["client"]), (HOST, ports["redis"])
        try:
            load(it)
            rounds.value += 1
        except (OSError, EOFError, grpc.RpcError, http.client.HTTPException):
            stop.wait(0.1)


class SmallClient(threading.Thread):
    """Writes and reads one small key on one connection. Each request must succeed."""

    def __init__(self, node, stop):
        super().__init__()
        self.node, self.stop = node, stop
        self.client = node.client()
        self.key = b"small/%d" % node.number
        assert self.client.put(self.key, b"0" * 10).code == kv.OK
        self.rounds, self.longest_s, self.failures = 0, 0.0, []

    def run(self):
        while not self.stop.wait(0.05) and len(self.failures) < 10:
            value, began = b"%010d" % self.rounds, time.monotonic()
            try:
                put, got = self.client.put(self.key, value), self.client.get(self.key)
            except (OSError, EOFError) as error:
                self.failures.append(f"node {self.node.number}: {error!r}")
                break
            if put.code != kv.OK or got.get.kv.value != value:
                self.failures.append(f"node {self.node.number}: put {put}, get {got}")
            self.rounds += 1
            self.longest_s = max(self.longest_s, time.monotonic() - began)
        self.client.close()


class Soak:
    def __init__(self, cluster, seed, say):
        self.cluster, self.seed, self.say = cluster, seed, say
        self.leader = cluster.leader()
        self.steady, self.laggard = cluster.followers()
        self.term = self.leader.ask_status().term
        self.context = multiprocessing.get_context("spawn")
        self.stop, self.is_stopped = Flag(self.context), Flag(self.context)
        self.rounds = {load: self.context.RawValue("q") for load in loads.ALL}  # completed
        self.most = {}  # of each metric, on any node

    def look(self):
        for node in self.cluster.nodes.values():
            node.peak_bytes()
            if node is self.laggard and self.is_stopped.is_set():
                continue
            for name, value in node.metrics().items():
                self.most[name] = max(value, self.most.get(name, 0))
        with contextlib.closing(self.leader.client()) as client:
            reply = client.call(status=kv.Status())
        assert reply.code == kv.OK, f"a new client is not served: {reply}"
        assert reply.status.term == self.term, "the term has changed"

    def watch(self, seconds):
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.look()
            self.stop.wait(min(1, max(0, end - time.monotonic())))

    def fall_behind(self):
        """Stops a follower until the leader has two newer snapshots, and so lacks its entries."""
        self.is_stopped.set()
        self.laggard.signal(signal.SIGSTOP)
        taken = self.leader.metrics()["kvd_snapshots_taken_total"]
        with contextlib.closing(self.leader.client()) as client:
            def has_taken_enough():
                client.call(snapshot_now=kv.SnapshotNow(), deadline_ms=2000)
                self.watch(0.5)
                return self.leader.metrics()["kvd_snapshots_taken_total"] >= taken + 3

            wait_until(has_taken_enough, "the leader takes snapshots", 300)
        revision = self.leader.ask_status().revision
        self.laggard.signal(signal.SIGCONT)
        self.is_stopped.clear()

        def has_caught_up():
            self.watch(0.2)
            return self.laggard.ask_status().revision >= revision and self.laggard.serves()

        wait_until(has_caught_up, "the member catches up", 300)

    def run(self, seconds, niceness):
        never = Flag(self.context)
        nodes = [(node.ports, self.is_stopped if node is self.laggard else never)
                 for node in self.cluster.nodes.values()]
        small = [SmallClient(node, self.stop) for node in (self.leader, self.steady)]
        others = [self.context.Process(target=run_load, args=(
            load, nodes, self.seed, self.cluster.limit_bytes, self.stop, rounds, niceness))
            for load, rounds in self.rounds.items()]
        end = time.monotonic() + seconds
        try:
            for client in small + others:
                client.start()
            while sum(node.cpu_s() for node in self.cluster.nodes.values()) < FIRST_CPU_S:
                self.watch(0.5)
                assert all(process.is_alive() for process in others), "a load has failed"
            while True:
                self.watch(min(seconds * 2 / 3, 120, end - time.monotonic()))
                self.fall_behind()
                self.say(self.report(small))
                assert all(process.is_alive() for process in others), "a load has failed"
                assert not any(client.failures for client in small), [c.failures for c in small]
                if time.monotonic() >= end:
                    break
        finally:
            self.stop.set()
            for process in others:
                process.kill()
            for client in small + others:
                client.join()
        assert not any(client.failures for client in small), [c.failures for c in small]
        assert all(client.rounds > 0 for client in small)
        self.look()

    def report(self, small):
        peaks = ", ".join(str(node.peak_bytes() // MIB)
                          for node in self.cluster.nodes.values())
        most = self.most
        rounds = ", ".join(f"{load.__name__} {n.value}" for load, n in self.rounds.items())
        parts = ", ".join(f"{name.split('=')[1][1:-2]} {value / MIB:.0f}"
                          for name, value in most.items() if name.startswith("kvd_memory_bytes"))
        return (f"peak resident memory: {peaks} MiB of {self.cluster.limit_bytes // MIB}; "
                f"longest turn: {most['kvd_core_turn_cpu_max_seconds'] * 1000:.0f} ms of CPU; "
                f"small clients: {sum(client.rounds for client in small)} rounds, the longest "
                f"{max(client.longest_s for client in small) * 1000:.0f} ms; "
                f"evictions: {most['kvd_evictions_total']:.0f}; "
                f"snapshots installed: {most['kvd_snapshots_installed_total']:.0f}\n"
                f"  most MiB: {parts}\n  rounds: {rounds}")


def soak(directory, limit_bytes, seconds, seed, say=print, is_host_shared=False):
    """Raises AssertionError if a node dies or exceeds the limit, if the term changes, or if a
    small client is not served. Returns the highest value of each metric.

    is_host_shared: other programs use the cores, so nice loads would starve."""
    options = [STEADY_LEADER] if is_host_shared else []
    with capped.Cluster(directory, limit_bytes, options=options) as cluster:
        say("each node has a cgroup" if cluster.nodes[1].group else
            "no cgroup can be made: the peak of resident memory is compared with memory-limit")
        run = Soak(cluster, seed, say)
        run.run(seconds, 0 if is_host_shared else LOAD_NICENESS)
        return run.most
