"""Real kvd processes on loopback with ephemeral ports, and a client that speaks the protocol with nothing but protobuf."""

import base64
import contextlib
import importlib
import os
import pathlib
import random
import select
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time
import urllib.request

import ended
from ports import free_ports
from resp import Resp

ROOT = pathlib.Path(os.environ.get("KVD_SOURCE_DIR", pathlib.Path(__file__).parents[3]))
BUILD = pathlib.Path(os.environ.get("KVD_BUILD_DIR", ROOT / "build" / "dev"))
KVD = os.environ.get("KVD_BIN", str(BUILD / "server" / "kvd"))
KVCTL = os.environ.get("KVCTL_BIN", str(BUILD / "client" / "kvctl"))
KVBENCH = os.environ.get("KVBENCH_BIN", str(BUILD / "client" / "kvbench"))
LONG = bool(os.environ.get("KV_LONG"))  # tests/run --long
HOST = "127.0.0.1"
MIB = 1 << 20
WITH_REDIS = f"--redis-listen={HOST}:0"
# A new node fills two segments with zeros, which is most of the cost of its start. This is the
# smallest size. The nodes of deploy/up, of the image and of test_service.py have the default.
SMALL_SEGMENTS = "--wal-segment-size=20MiB"
# Most hosts have enough cores for network threads. See for_any_host().
THREADS = "--net-threads=2"
NO_THREADS = "--net-threads=0"
# For a test that needs one leader throughout: a busy host then causes no election.
STEADY_LEADER = "--election-timeout=2s"
# Sanitizers and a busy machine make everything slower; nothing here measures time.
PATIENCE_S = 60 if ended.SANITIZE else 30
# What a node may have beyond its bounds: freed memory that AddressSanitizer keeps back, to find its use (256 MiB).
KEPT_BYTES = (256 << 20) if ended.SANITIZE else 0


def generated(name):
    """Returns the module that protoc makes of proto/NAME.proto."""
    with tempfile.TemporaryDirectory(prefix="kvd-proto-") as directory:
        subprocess.run(["protoc", f"--python_out={directory}", f"--proto_path={ROOT / 'proto'}",
                        f"{name}.proto"], check=True)
        sys.path.insert(0, directory)
        try:
            return importlib.import_module(f"{name}_pb2")
        finally:
            sys.path.remove(directory)


kv = generated("kv")
REQUEST, REPLY, STREAM_ITEM, HELLO, HELLO_REPLY, GOODBYE, CANCEL, CREDIT = range(1, 9)
MESSAGES = {REPLY: kv.Reply, STREAM_ITEM: kv.StreamItem, HELLO_REPLY: kv.HelloReply, GOODBYE: kv.Goodbye}


def wait_until(condition, what, patience_s=PATIENCE_S):
    """Returns the first true result. The pauses grow, so that a long wait costs little CPU time."""
    began = time.monotonic()
    while not (result := condition()):
        waited_s = time.monotonic() - began
        if waited_s > patience_s:
            raise AssertionError(f"not within {patience_s} s: {what}")
        select_pause(min(0.002 + waited_s / 10, 0.05))
    return result


def wait_for_count(count, wanted, what):
    """Waits until a count that rises has reached a value. Only a count that stands still fails."""
    while (reached := count()) < wanted:
        wait_until(lambda: count() > reached, what)
        select_pause(0.01)


def select_pause(seconds):
    select.select([], [], [], seconds)


def is_stopped(process):
    """Tells whether SIGSTOP holds the process."""
    return ") T " in pathlib.Path(f"/proc/{process.pid}/stat").read_text()


def suspend(process):
    """Sends SIGSTOP and waits for its effect. Until one thread is scheduled to take the signal, the
    other threads keep running."""
    process.send_signal(signal.SIGSTOP)
    wait_until(lambda: process.poll() is not None or is_stopped(process), "the process stops")


def for_any_host(command):
    """Returns a node's command, changed so that a test has the same ports and threads on each host.

    A node of this build has no Redis port unless the command names one: deploy/up needs port 4703.
    It gets THREADS, unless the command has that option. The value 0 means
    automatic, so a node with NO_THREADS is pinned to two cores. Released builds, benchmarks and
    recordings keep kvd's default."""
    words = list(map(str, command))
    if KVD not in words or "PYTEST_CURRENT_TEST" not in os.environ:
        return words
    if not any(word.startswith("--redis-listen") for word in words):
        words.append("--redis-listen=")
    chosen = [word for word in words if word.startswith("--net-threads=")]
    if not chosen:
        return [*words, THREADS]
    if chosen[-1] != NO_THREADS:
        return words
    cores = list(os.sched_getaffinity(0))
    random.SystemRandom().shuffle(cores)  # so that tests in parallel use all cores
    return ["taskset", "--cpu-list", ",".join(map(str, cores[:2])), *words]


def basic(name, password):
    """The value of Authorization for a name and a password in bytes."""
    return "Basic " + base64.b64encode(name.encode() + b":" + password).decode()


def run_kvctl(endpoints, *words, stdin="", **options):
    """Returns the CompletedProcess."""
    return subprocess.run([KVCTL, "-e", endpoints, *map(str, words)], input=stdin, text=True,
                          capture_output=True, timeout=2 * PATIENCE_S, **options)


def frame(kind, message):
    body = message.SerializeToString()
    return struct.pack("<IBBH", len(body), kind, 0, 0) + body


class Client:
    """One connection."""

    def __init__(self, port, timeout_s=PATIENCE_S, lz4=False, login=None):
        """login: a kv.Login for the hello, whose reply is `hello`."""
        self.socket = socket.create_connection((HOST, port), timeout=timeout_s)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.last_id = 0
        self.send(HELLO, kv.Hello(protocol_version=1, client_name="test", lz4=lz4, login=login))
        self.hello = self.receive(HELLO_REPLY)

    def send(self, kind, message):
        self.socket.sendall(frame(kind, message))

    def _read(self, size):
        data = bytearray()
        while len(data) < size:
            piece = self.socket.recv(size - len(data))
            if not piece:
                raise EOFError("closed by the server")
            data += piece
        return bytes(data)

    def receive(self, expected=None):
        size, kind, _flags, _zero = struct.unpack("<IBBH", self._read(8))
        message = MESSAGES[kind]()
        message.ParseFromString(self._read(size))
        if expected is not None and kind != expected:
            raise AssertionError(f"frame of kind {kind}: {message}")
        return message

    def send_request(self, **fields):
        self.last_id += 1
        self.send(REQUEST, kv.Request(id=self.last_id, **fields))
        return self.last_id

    def call(self, **fields):
        self.send_request(**fields)
        return self.receive(REPLY)

    def put(self, key, value, deadline_ms=0, **fields):
        return self.call(put=kv.Put(key=key, value=value, **fields), deadline_ms=deadline_ms)

    def get(self, key, serializable=False, deadline_ms=0, **fields):
        return self.call(get=kv.Get(key=key, **fields), serializable=serializable, deadline_ms=deadline_ms)

    def close(self):
        self.socket.close()


class Node:
    def __init__(self, cluster, number):
        self.cluster = cluster
        self.number = number
        self.directory = cluster.directory / f"node{number}"
        self.log = cluster.directory / f"node{number}.log"
        self.ports_file = cluster.directory / f"node{number}.ports"
        self.process = None
        self.said = None  # the log of that process: a test may choose another for the next
        self.ports = {}

    def command(self, *options):
        cluster = self.cluster
        return [KVD, f"--node-id={self.number}", "--cluster=test", f"--members={cluster.members}",
                f"--data-dir={self.directory}", f"--client-listen={HOST}:{cluster.client_ports[self.number]}",
                f"--peer-listen={HOST}:{cluster.peer_ports[self.number]}", f"--http-listen={HOST}:0",
                f"--ports-file={self.ports_file}", SMALL_SEGMENTS, *cluster.options, *options]

    def start(self, *options, wait=True):
        assert not self.is_running()
        if self.process:
            ended.judge(self.process, self.said)
        self.said = self.log
        self.ports_file.unlink(missing_ok=True)
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(for_any_host(self.command(*options)),
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        if wait:
            wait_until(lambda: self.ports_file.exists() or not self.is_running(), f"node {self.number} listens")
            assert self.is_running(), self.last_words()
            self.read_ports()

    def read_ports(self):
        self.ports = dict(item.split("=") for item in self.ports_file.read_text().split())
        self.ports = {name: int(port) for name, port in self.ports.items()}

    def last_words(self):
        return self.log.read_text()[-3000:]

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def is_stopped(self):
        return is_stopped(self.process)

    def signal(self, number):
        if number == signal.SIGSTOP:
            suspend(self.process)
        else:
            self.process.send_signal(number)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def terminate(self):
        """SIGTERM; its exit code."""
        self.process.terminate()
        return self.process.wait(PATIENCE_S)

    def memory_bytes(self):
        """That it has in use (its resident set)."""
        with open(f"/proc/{self.process.pid}/status") as file:
            return next((int(line.split()[1]) << 10 for line in file if line.startswith("VmRSS:")), 0)

    def cpu_s(self):
        """Returns the CPU time of its threads."""
        fields = pathlib.Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2]
        return sum(map(int, fields.split()[11:13])) / os.sysconf("SC_CLK_TCK")

    def metrics(self):
        """Returns the numbers by name, with their labels."""
        lines = self.http("/metrics")[1].splitlines()
        return {line.rpartition(" ")[0]: float(line.rpartition(" ")[2])
                for line in lines if line.startswith("kvd_")}

    def delayed_s(self, reason):
        return self.metrics()[f'kvd_writes_delayed_seconds_total{{reason="{reason}"}}']

    def connect(self, kind, *arguments, **options):
        """A client of this kind."""
        return kind(self.ports["client"], *arguments, **options)

    def client(self, **options):
        return self.connect(Client, **options)

    def call(self, **fields):
        """Returns the reply to one request on a connection of its own."""
        with contextlib.closing(self.client()) as client:
            return client.call(**fields)

    def put(self, key, value=b"x", **fields):
        with contextlib.closing(self.client()) as client:
            return client.put(key, value, **fields)

    def get(self, key, **fields):
        with contextlib.closing(self.client()) as client:
            return client.get(key, **fields)

    def redis(self):
        """Returns a connection to the Redis port."""
        return Resp((HOST, self.ports["redis"]), 2 * PATIENCE_S)

    def endpoint(self):
        return f"{HOST}:{self.cluster.client_ports[self.number]}"

    def kvctl(self, *words):
        return run_kvctl(self.endpoint(), *words)

    def admin_key(self):
        """The lines of admin.key: {"address": ..., "secret": ..., with TLS "fingerprint": ...}."""
        return dict(line.split() for line in (self.directory / "admin.key").read_text().splitlines())

    def admin(self, **options):
        """A client that is logged in as the administrator of this node."""
        return self.client(login=kv.Login(admin_key=bytes.fromhex(self.admin_key()["secret"])), **options)

    def user(self, name, password, **options):
        """A client that has tried to log in: see its hello.code."""
        return self.client(login=kv.Login(user=name, password=password), **options)

    def http(self, path, authorization=None):
        """Status code and body. authorization: the value of that field, such as basic() makes."""
        request = urllib.request.Request(f"http://{HOST}:{self.ports['http']}{path}",
                                         headers={"Authorization": authorization} if authorization else {})
        try:
            with urllib.request.urlopen(request, timeout=PATIENCE_S) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()

    def serves(self):
        try:
            code = self.is_running() and self.http("/health")[0]
            return self.ask_status().state == "serving" if code == 401 else code == 200
        except (OSError, EOFError):
            return False

    def ask_status(self, **options):
        """While users are on, as the administrator."""
        for connect in self.client, self.admin:
            with contextlib.closing(connect(**options)) as client:
                reply = client.call(status=kv.Status())
            if reply.code != kv.UNAUTHENTICATED:
                break
        return reply.status


class Cluster:
    node_class = Node

    def __init__(self, directory, nodes=3, options=()):
        self.directory = pathlib.Path(directory)
        self.options = options
        ports = free_ports(2 * nodes)
        self.client_ports = {i + 1: ports[i] for i in range(nodes)}
        self.peer_ports = {i + 1: ports[nodes + i] for i in range(nodes)}
        self.members = ",".join(f"{i}={HOST}:{port}" for i, port in self.peer_ports.items())
        self.nodes = {i + 1: self.node_class(self, i + 1) for i in range(nodes)}

    def __enter__(self):
        for node in self.nodes.values():
            node.start()
        self.wait_serving()
        return self

    def __exit__(self, *_):
        started = [node for node in self.nodes.values() if node.process]
        ended.end_all([node.process for node in started])
        for node in started:
            ended.judge(node.process, node.said)

    def heal(self):
        """Continues the nodes that are stopped, starts those that have ended, and waits for all."""
        for node in self.nodes.values():
            if node.is_running():
                node.signal(signal.SIGCONT)
            else:
                node.start()
        self.wait_serving()

    def wait_serving(self):
        for node in self.nodes.values():
            if node.is_running():
                wait_until(node.serves, f"node {node.number} serves\n{node.last_words()}")

    def leader(self):
        """The node that leads and serves."""

        def find():
            for node in self.nodes.values():
                if not node.is_running() or node.is_stopped():
                    continue
                try:
                    status = node.ask_status(timeout_s=2)
                except (OSError, EOFError):
                    continue
                if status.role == "leader" and status.state == "serving":
                    return node
            return None

        return wait_until(find, "a leader")

    def followers(self):
        leader = self.leader()
        return [node for node in self.nodes.values() if node is not leader]

    def endpoints(self):
        return ",".join(f"{HOST}:{port}" for port in self.client_ports.values())

    def kvctl(self, *words):
        return run_kvctl(self.endpoints(), *words)
