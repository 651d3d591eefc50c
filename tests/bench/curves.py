"""The part "curves" of tests/bench/compare: how rate, latency and CPU time change with the load."""

import bisect
import contextlib
import dataclasses
import json
import resource
import select
import subprocess
import time
from typing import Callable

import rig
from report import chart

OPERATIONS = ("put", "get")
KEYS = 10000
ROUND_TRIPS_MS = (10, 50)
SAMPLE_S = 0.05


def cpu_at(samples, moment):
    """Interpolates between samples of (time, CPU time)."""
    i = min(max(bisect.bisect(samples, (moment,)), 1), len(samples) - 1)
    (early, before), (late, after) = samples[i - 1:i + 1]
    return before + (after - before) * (moment - early) / (late - early)


def run(cluster, options):
    """Returns the figures of kvbench, and the nodes' CPU time while it measured.

    That leaves out the opening and closing of connections and watches.
    """
    def sample():
        return time.monotonic(), sum(rig.cpu_seconds(node.pid) for node in cluster.processes)

    samples = [sample()]
    with subprocess.Popen(cluster.bench_command(*options), stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, text=True) as load:
        while not select.select([load.stdout], [], [], SAMPLE_S)[0]:
            samples.append(sample())
        samples.append(sample())
        report = load.stdout.read()
    figures = json.loads(report) if load.returncode == 0 else None
    if not figures or figures.get("failed") or figures.get("missing"):
        raise SystemExit(f"kvbench {' '.join(options)} has failed: {report}")
    ended, cpu = samples[-1]
    return figures, cpu - cpu_at(samples, ended - figures["seconds"])


@dataclasses.dataclass
class Bench:
    kvd: Callable[[int], rig.Kvd]  # makes a cluster of so many nodes
    span: list[str]  # the options of kvbench that say how long a run takes
    runs: int = 1  # of a point
    quiet_s: float = 0.1  # before a point, which must not pay for the snapshots of the last one

    @contextlib.contextmanager
    def cluster(self, nodes=3, round_trip_ms=0):
        cluster = self.kvd(nodes)
        with contextlib.ExitStack() as stack:
            if round_trip_ms:
                for i, port in enumerate(cluster.peer):
                    stack.callback(delay(cluster, i, port, round_trip_ms / 2000).close)
            yield stack.enter_context(cluster)

    def point(self, cluster, series, x, *options):
        if self.quiet_s:
            cluster.wait_idle(self.quiet_s)
        runs = [run(cluster, [*self.span, *options]) for _ in range(self.runs)]
        figures, cpu = rig.middle(runs, lambda found: found[0]["rate"])
        rate = figures.get("events_rate", figures["rate"])
        done = figures["events"] if "events" in figures else figures["operations"]
        return {"series": series, "x": x, "rate": rate, "p50_us": figures["p50_us"],
                "p99_us": figures["p99_us"], "kvbench_cores": figures["cpu"],
                "cpu_us": round(cpu * 1e6 / max(done, 1), 4)}

    def puts_and_gets(self, cluster, x, *options, keys=KEYS, suffix=""):
        for operation in OPERATIONS:
            yield self.point(cluster, operation + suffix, x, f"--op={operation}", f"--keys={keys}",
                             *options)


def delay(cluster, node, port, seconds):
    """Moves a node to another port, and returns the relay that has its former one."""
    hidden, = rig.free_ports(1)
    command = cluster.commands[node]
    command[command.index(f"--peer-listen={rig.HOST}:{port}")] = \
        f"--peer-listen={rig.HOST}:{hidden}"
    return rig.support("relay").DelayingRelay(port, hidden, seconds)


def fill(cluster, keys=KEYS, value_size=256, depth=64):
    """Puts each key once, so that every get finds a value."""
    run(cluster, ["--sequential", f"--keys={keys}", f"--count={keys}", "--connections=16",
                  f"--pipeline={depth}", f"--value-size={value_size}"])


def clients(bench, xs):
    with bench.cluster() as cluster:
        fill(cluster)
        for x in xs:
            yield from bench.puts_and_gets(cluster, x, f"--connections={x}")


def pipelines(bench, xs):
    with bench.cluster() as cluster:
        fill(cluster)
        for x in xs:
            yield from bench.puts_and_gets(cluster, x, "--connections=16", f"--pipeline={x}")


def values(bench, xs):
    for x in xs:
        with bench.cluster() as cluster:
            fill(cluster, 64, x, 1)
            yield from bench.puts_and_gets(cluster, x, "--connections=16", f"--value-size={x}",
                                           keys=64)


def keys(bench, xs):
    with bench.cluster(1) as cluster:
        for x in xs:
            fill(cluster, x, 16)
            yield from bench.puts_and_gets(cluster, x, "--connections=16", "--pipeline=64",
                                           "--value-size=16", keys=x)


def watchers(bench, xs):
    with bench.cluster() as cluster:
        for x in xs:
            yield bench.point(cluster, "events", x, "--op=watch", f"--watchers={x}",
                              "--connections=100", "--value-size=32", f"--prefix={x}")


def nodes(bench, xs):
    for x in xs:
        with bench.cluster(x) as cluster:
            cluster.configure("voters", str(x))
            fill(cluster)
            yield from bench.puts_and_gets(cluster, x, "--connections=64")


def distance(bench, xs):
    for round_trip_ms in ROUND_TRIPS_MS:
        with bench.cluster(round_trip_ms=round_trip_ms) as cluster:
            fill(cluster, depth=256)
            for x in xs:
                yield from bench.puts_and_gets(cluster, x, f"--connections={x}",
                                               suffix=f", {round_trip_ms} ms")


@dataclasses.dataclass
class Curve:
    measure: Callable
    xs: tuple[int, ...]
    x_title: str
    x_label: Callable[[float], str] = chart.count
    unit: str = "operation"


CURVES = {curve.measure.__name__: curve for curve in [
    Curve(clients, (1, 4, 16, 64, 256, 1000, 4000), "clients"),
    Curve(pipelines, (1, 4, 16, 64, 256), "requests in progress on a connection"),
    Curve(values, (16, 256, 4 << 10, 64 << 10, 1 << 20), "size of a value", chart.size),
    Curve(keys, (10000, 100000, 1000000, 5000000, 20000000), "keys"),
    Curve(watchers, (1, 10, 100, 1000, 10000, 100000), "watchers", unit="event"),
    Curve(nodes, (1, 3, 5, 7), "nodes"),
    Curve(distance, (1, 16, 256, 4000), "clients"),
]}


def measure(bench, name, xs):
    """Returns the points of one curve."""
    # kvbench inherits the limit, and needs a file for each connection.
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    points = []
    for point in CURVES[name].measure(bench, xs):
        print(name, point, flush=True)
        points.append(point)
    return points


def draw(name, points):
    """Returns the chart of one curve as SVG."""
    def lines(figure, dashed=False):
        return [chart.Line(series, [(p["x"], p[figure]) for p in points if p["series"] == series],
                           dashed) for series in dict.fromkeys(p["series"] for p in points)]

    curve = CURVES[name]
    return chart.draw(name, curve.x_title, curve.x_label, [
        chart.Panel(f"{curve.unit}s per second", chart.count, lines("rate")),
        chart.Panel("latency: p50, and p99 dashed", chart.duration,
                    lines("p50_us") + lines("p99_us", dashed=True)),
        chart.Panel(f"CPU time of all nodes per {curve.unit}", chart.duration, lines("cpu_us"))])
