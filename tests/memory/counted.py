"""Counted memory is real memory: the two forms of the test, for the cases of counted_cases.

On a state machine (counted_probe.c), each case runs at one size, on loose and on packed data. On
three nodes of 512 MiB, a write runs at the largest size that is admitted, alone and three at once.
In both forms, resident memory may grow by no more than was counted."""

import concurrent.futures
import contextlib
import dataclasses
import json
import pathlib
import shutil
import socket
import struct
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator

import capped
import counted_cases
import pytest
from counted_cases import CASES, SHAPES, Case, Request, Shape
from ended import SANITIZE
from kvcluster import BUILD, HOST, MIB, PATIENCE_S, REQUEST, kv, wait_until
from resp import encode

SKIP = pytest.mark.skipif(bool(SANITIZE), reason="a sanitizer has its own memory")

SIZE = 10000
# Slabs round sizes up, and the count has fixed costs where the machine has structs.
ROUNDING = 9 / 8
# The first pages of stacks, slabs and arenas.
MACHINE_SLACK_BYTES = 256 << 10
SMALL_REPLY_BYTES = 64 << 10
TURN_MS = 50  # of CPU time

NODE_BYTES = 512 * MIB
# Huge pages that are ready ahead, the log's buffers, and the copies that ref.c allows.
NODE_SLACK_BYTES = 32 * MIB
REQUEST_COPIES = 6  # KV_REQUEST_COPIES
# Each of these is several commands of the log.
IN_PIECES = ("flush", "lease_revoke")
# The search knows the largest size within this factor.
STEP = 0.85
STEPS = 44
# A node has a little less room than the state machine, and may refuse a large request. It gets
# the sizes so many steps below the machine's largest.
NODE_STEPS = (0, 1, 2, 3, 4, 6, 9, 14, 22)


@dataclasses.dataclass
class Figures:
    """Of one request on a state machine, in bytes."""

    code: int
    is_write: bool
    counted: int  # the most that its allowance has counted
    unpacked: int  # the replaced records that history now keeps, and counts
    resident: int  # the most by which memory has grown
    request: int
    decoded: int
    reply: int
    digest: int  # of the reply and the state
    unpaused_ns: int  # of a write: the most CPU time between two places where a node may pause

    def held(self) -> float:
        """A reply lies outside the allowance. It consists of copies if its records are packed."""
        return (self.counted + self.unpacked + self.reply) * ROUNDING

    def in_transit(self) -> int:
        """What a node charges on top. It packs the reply, and a follower gets and renders that."""
        return REQUEST_COPIES * self.request + 2 * self.decoded + 3 * self.reply


class Probe:
    """A state machine with the settings of a new node of 512 MiB."""

    def __init__(self) -> None:
        self.process = subprocess.Popen([BUILD / "tests/kv_counted_probe"],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.configure("data-limit", 288 * MIB)
        self.configure("memory-room", 352 * MIB)

    def __enter__(self) -> "Probe":
        return self

    def __exit__(self, *_: object) -> None:
        self.process.communicate()

    def order(self, letter: str, data: bytes = b"") -> Figures:
        assert self.process.stdin and self.process.stdout
        self.process.stdin.write(letter.encode() + struct.pack("<I", len(data)) + data)
        self.process.stdin.flush()
        return Figures(**json.loads(self.process.stdout.readline()))

    def configure(self, name: str, value: int) -> None:
        request = counted_cases.kvd_request(config_set={"name": name, "value": value})
        assert self.order(*request).code == kv.OK

    def fill(self, keys: Iterable[str], n: int, shape: Shape) -> bool:
        return all(self.order(*sent).code == kv.OK for sent in counted_cases.fill(keys, n, shape))

    @contextlib.contextmanager
    def branch(self) -> Iterator[None]:
        """Takes back what is done within."""
        self.order("(")
        yield
        self.order(")")

    def attempt(self, request: Request) -> Figures:
        with self.branch():
            return self.order(*request)


# ---------------------------------------------------------------- on a state machine


def excess(case: Case, figures: Figures) -> list[str]:
    # Lua's heap for compiling has a bound of its own, and the image is a copy of it.
    compiles = "LONG_SCRIPT" in str(case) or str(case).startswith("script_load")
    most = figures.held() + MACHINE_SLACK_BYTES + 2 * figures.request * compiles
    # A known excess: a long transaction keeps the key of each range beside the copy of its reply.
    most += 160 * SIZE * str(case).startswith("watch <")
    return [f"{case}: {figures}"] if figures.resident > most else []


def check_on_a_machine(cases: list[Case], shape: Shape) -> None:
    """Also demands that packing changes no reply, state or count."""
    faults = []
    with Probe() as probe:
        assert probe.fill(sorted({key for case in cases for key in case.keys()}), SIZE, shape)
        requests = [case.request(SIZE, shape) for case in cases]
        loose = [probe.attempt(request) for request in requests]
        probe.order("p")
        for case, request, before in zip(cases, requests, loose):
            packed = probe.attempt(request)
            faults += [f"loose: {text}" for text in excess(case, before)]
            faults += [f"packed: {text}" for text in excess(case, packed)]
            if (packed.digest, packed.counted) != (before.digest, before.counted):
                faults.append(f"packing changes {case}: {before}, {packed}")
            # A command that cannot answer must not gather all the same.
            if packed.reply > SMALL_REPLY_BYTES:
                with probe.branch():
                    probe.configure("reply-limit", SMALL_REPLY_BYTES)
                    faults += [f"short: {text}" for text in excess(case, probe.order(*request))]
    assert not faults, "\n".join(faults)


def check_pauses(cases: list[Case], n: int, shape: Shape) -> None:
    """A node can end its turn in time within each write, on loose and on packed data."""
    faults = []
    with Probe() as probe:
        probe.configure("data-limit", 8192 * MIB)
        probe.configure("memory-room", 12288 * MIB)
        assert probe.fill(sorted({key for case in cases for key in case.keys()}), n, shape)
        for layout in "loose", "packed":
            for case in cases:
                ms = probe.attempt(case.request(n, shape)).unpaused_ns // 1000000
                faults += [f"{layout}: {case}: {ms} ms without a pause"] * (ms > TURN_MS)
            probe.order("p")
    assert not faults, "\n".join(faults)


# ---------------------------------------------------------------- the search


def run_on_a_machine(case: Case, n: int, shape: Shape, is_packed: bool = False,
                     times: int = 1) -> list[Figures]:
    """Empty: the store does not hold the keys."""
    with Probe() as probe:
        if not probe.fill(case.keys(), n, shape):
            return []
        if is_packed:
            probe.order("p")
        request = case.request(n, shape)
        return [probe.order(*request) for _ in range(times)]


def writes() -> list[Case]:
    if SANITIZE:
        return []
    with Probe() as probe:
        return [case for case in CASES if probe.attempt(case.request(8, SHAPES["short"])).is_write]


def largest_sizes(case: Case, share: float) -> tuple[Shape, list[int]]:
    """Returns the packable shape that takes most memory, and falling sizes from the largest one
    that a state machine admits. The search begins at a share of what the store holds. A case that
    takes little memory for any size gets only SIZE."""
    def demand(shape: Shape) -> int:
        figures = run_on_a_machine(case, SIZE, shape, is_packed=True)[0]
        return max(figures.counted + figures.unpacked, figures.resident) + figures.request

    def is_admitted(n: int) -> bool:
        return [figures.code for figures in run_on_a_machine(case, n, shape)] == [kv.OK]

    demands = {SHAPES[name]: demand(SHAPES[name]) for name in ("names", "values")}
    shape = max(demands, key=demands.__getitem__)
    if demands[shape] < MACHINE_SLACK_BYTES // 2:
        return shape, [SIZE]
    sizes = [int(share * shape.most() * STEP**i) for i in range(STEPS)]
    refused, admitted = -1, STEPS
    while admitted - refused > 1:
        middle = (refused + admitted) // 2
        refused, admitted = (refused, middle) if is_admitted(sizes[middle]) else (middle, admitted)
    if admitted == STEPS:
        return shape, [SIZE]
    return shape, [int(sizes[admitted] * STEP**i) + 1 for i in NODE_STEPS]


# ---------------------------------------------------------------- on nodes


def send(node: capped.Node, request: Request) -> str:
    """Returns the refusal, or ""."""
    letter, data = request
    if letter == "k":
        with contextlib.closing(node.client(timeout_s=4 * PATIENCE_S)) as client:
            try:
                client.socket.sendall(struct.pack("<IBBH", len(data), REQUEST, 0, 0) + data)
                reply = client.receive()
            except (ConnectionError, EOFError) as error:
                return repr(error)
        return f"{reply.code} {reply.message}" if reply.code != kv.OK else ""
    with socket.create_connection((HOST, node.ports["redis"]), 4 * PATIENCE_S) as connection:
        try:
            connection.sendall(data + encode("quit"))
            first = connection.recv(300)
            while connection.recv(MIB):
                pass
        except ConnectionError as error:
            return repr(error)
    return repr(first) if first[:1] in (b"-", b"") else ""


def metrics_of(node: capped.Node) -> dict[str, float]:
    assert node.is_running(), f"node {node.number} has died:\n{node.last_words()}"
    return node.metrics()


def wait_applied(cluster: capped.Cluster,
                 read: Callable[[capped.Node], dict[str, float]] = metrics_of) -> None:
    def applied(node: capped.Node) -> float:
        return read(node)["kvd_raft_applied_index"]

    index = max(map(applied, cluster.nodes.values()))
    wait_until(lambda: min(map(applied, cluster.nodes.values())) >= index, "all have applied")


def wait_packed(cluster: capped.Cluster) -> None:
    """A node packs from one second after its last request on, and is idle two seconds later."""
    busy = [time.monotonic(), 0.0]

    def is_idle() -> bool:
        cpu_s = sum(node.cpu_s() for node in cluster.nodes.values())
        if cpu_s > busy[1] + 0.2:
            busy[:] = time.monotonic(), cpu_s
        return time.monotonic() > busy[0] + 3

    wait_until(is_idle, "the nodes have packed their data", 4 * PATIENCE_S)


def rise(samples: list[dict[str, float]], *parts: str) -> float:
    sums = [sum(sample[part] for part in parts) for sample in samples]
    return max(sums) - sums[0]


def in_mib(sample: dict[str, float]) -> str:
    return " ".join(f"{part}={value / MIB:.0f}" for part, value in sample.items() if value >= MIB)


@dataclasses.dataclass
class Trial:
    case: Case
    request: Request
    # Of the same requests on a state machine. Its history differs from that of the nodes, and so
    # may the later ones that it refuses. So the largest figures count for each request.
    figures: list[Figures]

    def most_bytes(self, times: int, stored_bytes: float) -> float:
        """Commands run one after the other, and the store counts what each of them leaves."""
        are_several = times > 1 or str(self.case).startswith(IN_PIECES)
        return (max(each.held() for each in self.figures)
                + stored_bytes * ROUNDING * are_several
                + max(each.in_transit() for each in self.figures) * times + NODE_SLACK_BYTES)


def check_growth(cluster: capped.Cluster, entrance: capped.Node, trial: Trial,
                 times: int) -> list[str]:
    """Sends the request so many times at once. Returns the refusals."""
    nodes = list(cluster.nodes.values())
    for node in nodes:
        assert node.peak_bytes() <= NODE_BYTES
        pathlib.Path(f"/proc/{node.process.pid}/clear_refs").write_text("5")  # resets the peak
    before = [node.memory_bytes() for node in nodes]
    # Packing, cuts of the history and snapshots go on meanwhile. So what the store counts at the
    # end is less than what a request has left, and the largest count is the one to compare with.
    # A follower applies a write after its answer, and the others pack meanwhile.
    samples: dict[capped.Node, list[dict[str, float]]] = {node: [] for node in nodes}

    def sample(node: capped.Node) -> dict[str, float]:
        metrics = metrics_of(node)
        samples[node].append({name.split('"')[1]: value for name, value in metrics.items()
                              if name.startswith("kvd_memory_bytes{")})
        return metrics

    def sample_all() -> bool:
        return all([sample(node) for node in nodes])

    sample_all()
    with concurrent.futures.ThreadPoolExecutor(times) as pool:
        answers = [pool.submit(send, entrance, trial.request) for _ in range(times)]
        wait_until(lambda: sample_all() and all(answer.done() for answer in answers),
                   "the answers", 4 * PATIENCE_S)
    wait_applied(cluster, sample)
    peaks = [node.peak_bytes() for node in nodes]
    sample_all()
    for node, peak, resident in zip(nodes, peaks, before):
        grown = peak - resident
        most = trial.most_bytes(times, rise(samples[node], "data", "history"))
        most += rise(samples[node], "slack", "pinned")
        report = (f"node {node.number}, {times} at node {entrance.number}: from "
                  f"{resident // MIB} MiB by {grown // MIB}, of at most {most // MIB:.0f}")
        print(report)
        assert grown <= most, "\n".join([report, *dict.fromkeys(map(in_mib, samples[node]))])
    return [answer.result() for answer in answers]


@contextlib.contextmanager
def nodes_in(directory: pathlib.Path) -> Iterator[capped.Cluster]:
    """The data of all cases would fill a disk, so only that of a failure stays."""
    own = pathlib.Path(tempfile.mkdtemp(dir=directory))
    with capped.Cluster(own, NODE_BYTES) as cluster:
        yield cluster
    shutil.rmtree(own)


def run_on_nodes(directory: pathlib.Path, case: Case, n: int, shape: Shape, is_packed: bool,
                 rounds: tuple[int, ...]) -> bool:
    """Returns whether the nodes admit what a state machine does."""
    figures = run_on_a_machine(case, n, shape, is_packed, sum(rounds))
    trial = Trial(case, case.request(n, shape), figures)
    print(f"{case}, {shape}, size {n}: {figures[0]}")
    with nodes_in(directory) as cluster:
        leader, follower = cluster.leader(), cluster.followers()[0]
        term = leader.metrics()["kvd_raft_term"]
        if any(send(leader, sent) for sent in counted_cases.fill(case.keys(), n, shape)):
            return False
        wait_applied(cluster)
        if is_packed:
            wait_packed(cluster)
        refusals: list[str] = []
        for times in rounds:
            refusals += check_growth(cluster, leader if times == 1 else follower, trial, times)
        print(refusals)
        assert [node.metrics()["kvd_raft_term"] for node in cluster.nodes.values()] == [term] * 3
    return figures[0].code != kv.OK or "" in refusals or "for the nodes alone" in refusals[0]


def check_on_nodes(directory: pathlib.Path, case: Case, layouts: Iterable[bool] = (True, False),
                   share: float = 1) -> None:
    """layouts: whether the data is packed."""
    shape, sizes = largest_sizes(case, share)
    for is_packed in layouts:
        # The first request may consume the data, so each layout begins with another round.
        rounds = (1, 3) if is_packed else (3, 1)
        while not run_on_nodes(directory, case, sizes[0], shape, is_packed, rounds):
            del sizes[0]
            assert sizes, "the nodes refuse what a state machine admits"
