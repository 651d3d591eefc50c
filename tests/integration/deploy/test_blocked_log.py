"""A node serves while its standard error takes nothing, and its last lines arrive afterwards."""

import contextlib
import os
import re
import signal
import socket
import subprocess
import threading

import ended
import pytest
from kvcluster import PATIENCE_S, Cluster, for_any_host, kv, wait_until
from slow_cluster import new_volume

DROPPED = "kvd_log_lines_dropped_total"
LINE = re.compile(r"\d{4}-[\d-]{5}T[\d:.]{12}Z (debug|info|warn|error) \w+ \w+( .*)?")


class Stream:
    """A pipe or a socket. It is full from block() until release()."""

    def __init__(self, kind):
        if kind == "socket":
            self.reading, self.fd = (end.detach() for end in socket.socketpair())
        else:
            self.reading, self.fd = os.pipe()
        self.is_blocking = kind != "nonblocking pipe"
        os.set_blocking(self.fd, self.is_blocking)
        self.received = bytearray()
        self.reader = threading.Thread(target=self.read)

    def read(self):
        while piece := os.read(self.reading, 1 << 16):
            self.received += piece

    def block(self):
        """Fills it with empty lines, before the node starts."""
        os.set_blocking(self.fd, False)
        with contextlib.suppress(BlockingIOError):
            while True:
                os.write(self.fd, b"\n")
        os.set_blocking(self.fd, self.is_blocking)

    def release(self):
        if not self.reader.ident:
            self.reader.start()

    def text(self):
        return self.received.decode()

    def close(self):
        self.release()
        os.close(self.fd)
        self.reader.join()
        os.close(self.reading)


class File:
    """A file on a volume that hangs. Each write waits for the disk."""

    def __init__(self, volume):
        self.volume, self.path = volume, volume.path / "log"
        self.fd = os.open(self.path, os.O_CREAT | os.O_WRONLY | os.O_APPEND | os.O_DSYNC)

    def block(self):
        self.volume.set(hangs=True)

    def release(self):
        self.volume.set(hangs=False)

    def text(self):
        return self.path.read_text()

    def close(self):
        os.close(self.fd)


@pytest.fixture
def sink(request, tmp_path):
    kind = getattr(request, "param", "pipe")
    with contextlib.ExitStack() as stack:
        is_file = kind == "file"
        sink = File(stack.enter_context(new_volume(tmp_path / "disk"))) if is_file else Stream(kind)
        yield stack.enter_context(contextlib.closing(sink))


@pytest.fixture
def node(tmp_path, sink, monkeypatch):
    """It begins with a standard error that is blocked."""
    # AddressSanitizer writes a warning about fibers itself, on the core's thread.
    monkeypatch.setenv("ASAN_OPTIONS", f"log_path={tmp_path}/sanitizer", prepend=":")
    node = Cluster(tmp_path, nodes=1).nodes[1]
    sink.block()
    node.process = subprocess.Popen(for_any_host(node.command()), stdin=subprocess.DEVNULL,
                                    stdout=subprocess.DEVNULL, stderr=sink.fd)
    try:
        wait_until(node.ports_file.exists, "the node listens")
        node.read_ports()
        wait_until(node.serves, "the node serves")
        yield node
    finally:
        sink.release()
        ended.end_all([node.process])


def log_until_lines_are_dropped(node):
    """The core logs each SIGHUP, and answers the read that follows it."""
    with contextlib.closing(node.client()) as client:
        for _ in range(200):
            for _ in range(100):
                node.signal(signal.SIGHUP)
                client.get(b"k")
            assert client.put(b"k", b"v").code == kv.OK
            if node.metrics()[DROPPED] > 0:
                return
    raise AssertionError("the lines that wait have no bound")


@pytest.mark.parametrize("sink", ["pipe", "nonblocking pipe", "socket", "file"], indirect=True)
def test_a_node_serves_and_counts_what_it_drops(node, sink):
    log_until_lines_are_dropped(node)
    sink.release()
    wait_until(lambda: "log_lines_dropped" in sink.text(), "the log names the loss")
    dropped = node.metrics()[DROPPED]
    assert node.terminate() == 0
    wait_until(lambda: sink.text().endswith("kvd stopped exit_code=0\n"), "the last line")
    lines = [line for line in sink.text().splitlines() if line]
    assert [line for line in lines if not LINE.fullmatch(line)] == []
    assert sum(map(int, re.findall(r"log_lines_dropped lines=(\d+)", sink.text()))) == dropped
    assert os.get_blocking(sink.fd) == getattr(sink, "is_blocking", True)


def ports_are_closed(node):
    try:
        return not node.http("/livez")
    except OSError:
        return True


def test_the_last_lines_before_an_exit_arrive_in_order(node, sink):
    log_until_lines_are_dropped(node)
    node.signal(signal.SIGTERM)
    wait_until(lambda: ports_are_closed(node), "the node stops")
    sink.release()
    assert node.process.wait(PATIENCE_S) == 0
    wait_until(lambda: sink.text().endswith("kvd stopped exit_code=0\n"), "the last line")
    events = re.findall(r" kvd (log_lines_dropped|reloading|stopping|stopped) ", sink.text())
    assert list(dict.fromkeys(events)) == ["log_lines_dropped", "reloading", "stopping", "stopped"]


@pytest.mark.parametrize("number", [signal.SIGABRT, signal.SIGSEGV], ids=lambda each: each.name)
def test_the_last_lines_before_a_crash_arrive(node, sink, number):
    node.signal(number)
    sink.release()
    code = node.process.wait(PATIENCE_S)
    assert code == -number or ended.SANITIZE and code != 0
    wait_until(lambda: " kvd serving " in sink.text(), "the lines that waited")


def test_a_node_ends_although_its_log_stays_blocked(node):
    assert node.terminate() == 0


def test_lines_that_cannot_be_written_are_counted(node, sink):
    # The pipe loses its reader.
    with open(os.devnull) as nothing:
        os.dup2(nothing.fileno(), sink.reading)
    wait_until(lambda: node.metrics()[DROPPED] > 0, "the lines are counted")
    assert node.put(b"k").code == kv.OK
