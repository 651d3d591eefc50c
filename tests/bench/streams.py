"""The part "streams" of tests/bench/compare: watches, topics, leases, expiry, sessions."""

import concurrent.futures
import json
import re
import statistics
import subprocess
import time

import rig

WATCHERS = ["--watchers=1000", "--value-size=32"]
PUTS = ["--connections=16", "--value-size=256"]
# As many puts as a busy service may have; so what is in their way shows in their latency, not in their number.
STEADY = [*PUTS, "--pipeline=16", "--rate=2000"]


class Measured:
    """The rows of one group. lab makes the systems, and stops them."""

    def __init__(self, lab):
        self.options, self.kvd, self.etcd = lab.options, lab.kvd, lab.etcd
        self.runs = {}  # by row: the figures by system of each run, and the arguments of row()

    @staticmethod
    def start(*makes):
        started = [make() for make in makes]
        for system in started:
            system.start()
        return started

    def row(self, what, found, text, key=lambda _: 0):
        """found: figures by system; text: how one is written; key: the figure whose median counts, if the row repeats."""
        self.runs.setdefault(what, ([], text, key))[0].append(found)
        print(what, {name: text(figure) for name, figure in found.items()}, flush=True)

    def result(self):
        rows = []
        for what, (runs, text, key) in self.runs.items():
            middle = {name: rig.middle((run[name] for run in runs), key) for name in runs[0]}
            rows.append({"what": what, "etcd": "-", **{name: text(figure) for name, figure in middle.items()}})
        return rows


class Background:
    """A kvbench that goes on until it is told to end."""

    def __init__(self, system, *options):
        self.process = subprocess.Popen(system.bench_command(*options), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def line(self):
        return json.loads(self.process.stdout.readline())

    def end(self):
        rest = self.process.communicate()[0]
        if self.process.returncode != 0:
            raise SystemExit(f"{self.process.args} failed")
        return json.loads(rest) if rest else None


def milliseconds(figure):
    return f"{figure['p50_us'] / 1000:.1f} / {figure['p99_us'] / 1000:.1f} ms"


def fan_out(measured):
    """One key, 1000 watchers; both systems by turns."""
    systems = measured.start(measured.kvd, measured.etcd)
    span, runs = measured.options.span, measured.options.runs

    def measure(key, *options):
        found = {system.name: [] for system in systems}
        for _ in range(runs):
            for system in systems:
                try:
                    found[system.name].append(system.load("--op=watch", *span, *WATCHERS, *options))
                except SystemExit as error:
                    if system.name == "kvd":
                        raise
                    print(error)  # etcd fails puts on a slow host; it then has no figure in this row
        found = {name: rig.middle(values, lambda run: run[key]) for name, values in found.items()
                 if len(values) == runs}
        if any(figure["missing"] for figure in found.values()):
            raise SystemExit(f"events are missing: {found}")
        return found

    for connections, rate in ((10, 100), (100, 100), (1000, 100), (100, 500)):
        found = measure("p50_us", f"--rate={rate}", "--pipeline=256", f"--connections={connections}")
        measured.row(f"{connections} connections, {rate} puts/s: p50 / p99", found, milliseconds)
    # With 1,000 such puts, the writes to etcd fail.
    for deep in (64, 256):
        found = measure("events_rate", "--connections=100", f"--pipeline={deep}")
        measured.row(f"100 connections, {deep} puts in progress: events", found,
                     lambda figure: f"{figure['events_rate']:,.0f}/s")


def idle(measured):
    """100,000 watchers of single keys that nobody writes."""
    found = {}
    for make in (measured.kvd, measured.etcd):
        system, = measured.start(make)
        puts = ["--op=put", *measured.options.span, *PUTS, "--pipeline=16", "--keys=10000"]
        without, with_watchers = [], []
        # On fresh nodes, which have no freed memory to use again.
        before = [rig.rss_bytes(p.pid) for p in system.processes]
        watch = ["--op=watch-idle", "--watchers=100000", "--connections=100", "--prefix=idle", "--seconds=600"]
        watchers = Background(system, *watch)
        opened = watchers.line()["seconds"]
        bytes_more = max(rig.rss_bytes(p.pid) - b for p, b in zip(system.processes, before))
        watchers.end()
        system.load(*puts)
        for _ in range(measured.options.runs):
            without.append(system.load(*puts)["rate"])
            watchers = Background(system, *watch)
            watchers.line()
            with_watchers.append(system.load(*puts)["rate"])
            watchers.end()
        found[system.name] = {"bytes": bytes_more, "opened_s": opened, "without": without, "with": with_watchers,
                              "ratio": statistics.median(with_watchers) / statistics.median(without)}
        system.stop()
    measured.row("100,000 idle watchers of single keys: memory of their node; opened after", found,
                 lambda f: f"{f['bytes'] / 1e6:.0f} MB; {f['opened_s']:.2f} s")
    measured.row("rate of puts (16 connections, 16 deep) with them, of the rate without", found,
                 lambda f: f"{f['ratio'] * 100:.0f} %")


def catch_up(measured):
    """A watcher from before the first of many events, and others' puts meanwhile."""
    found = {}
    # etcd gives one slow watcher 1000 revisions each 0.1 s.
    for make, events in ((measured.kvd, 1000000), (measured.etcd, 50000)):
        system, = measured.start(make)
        if system.name == "kvd":
            system.configure("history-bytes", str(4 << 30))
        rig.fill(system, events, prefix="behind")
        before = system.load("--op=put", *STEADY, "--seconds=4")
        watcher = Background(system, "--op=watch-catch-up", "--prefix=behind", f"--count={events}", "--seconds=6")
        during = system.load("--op=put", *STEADY, "--seconds=4")
        caught = watcher.end()
        found[system.name] = {**caught, "p99_us": [before["p99_us"], during["p99_us"]]}
        system.stop()
    measured.row("one watcher 1,000,000 events behind (etcd: 50,000) catches up", found,
                 lambda f: f"{f['rate']:,.0f}/s (kvbench: {f['cpu']:.2f} of a core)", lambda f: f["rate"])
    measured.row("2,000 puts/s of others, p99 before; meanwhile", found,
                 lambda f: f"{f['p99_us'][0] / 1000:.1f} ms; {f['p99_us'][1] / 1000:.1f} ms "
                           f"({f['p99_us'][1] / f['p99_us'][0]:.1f}x)", lambda f: f["p99_us"][1])


def leases(measured):
    """100,000 leases of 15 s, each renewed every 5 s."""
    count = 100000
    system, = measured.start(measured.kvd)
    common = [f"--keys={count}", "--sequential", "--ttl-ms=15000"]
    granted = system.load("--op=lease-grant", f"--count={count}", "--connections=16", "--pipeline=64", *common)
    found = {}
    for batch in (4000, 1):
        renew = Background(system, "--op=lease-renew", f"--batch={batch}", f"--rate={count // 5 // batch}",
                           "--connections=20", "--pipeline=1024", "--seconds=8", *common)
        time.sleep(2)
        leader = system.processes[system.leader()]
        began, before = time.monotonic(), rig.cpu_seconds(leader.pid)
        time.sleep(6)
        cores = (rig.cpu_seconds(leader.pid) - before) / (time.monotonic() - began)
        found[batch] = {**renew.end(), "leader_cores": cores, "granted": granted["rate"]}
        alive = system.metric("kvd_leases")
        if found[batch]["failed"] or alive != count or found[batch]["rate"] * batch < 0.95 * count / 5:
            raise SystemExit(f"not all leases were kept alive: {alive} are left, {found}")
    system.stop()
    measured.row("100,000 leases renewed every 5 s, 4,000 by one call: part of a core on the leader", {"kvd": found[4000]},
                 lambda f: f"{f['leader_cores'] * 100:.1f} %; granted {f['granted']:,.0f}/s", lambda f: f["leader_cores"])
    measured.row("the same, a call for each (20,000 calls/s)", {"kvd": found[1]}, lambda f: f"{f['leader_cores'] * 100:.1f} %",
                 lambda f: f["leader_cores"])


def expiry(measured):
    """1,000,000 keys whose times are over within the same second, and puts meanwhile."""
    count, ahead = 1000000, 20
    system, = measured.start(measured.kvd)
    puts = ["--op=put", *STEADY, "--prefix=other"]
    before = system.load(*puts, "--seconds=4")
    began = time.monotonic()
    system.load("--op=put", "--sequential", f"--keys={count}", f"--count={count}", "--connections=16", "--pipeline=64",
                "--prefix=m", f"--expire-in={ahead}")
    if time.monotonic() - began > ahead - 3:
        raise SystemExit("filling took too long")
    time.sleep(ahead - 2 - (time.monotonic() - began))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        load = pool.submit(system.load, *puts, "--seconds=8", "--warmup=0")
        while system.metric("kvd_expiring_keys") > 0:
            time.sleep(0.1)
        took = time.monotonic() - began - ahead
        during = load.result()
    late = system.metric_buckets("kvd_expiry_lateness_seconds")
    system.stop()
    found = {"kvd": {"before_us": before["p99_us"], "p99_us": during["worst_second_p99_us"], "max_us": during["max_us"],
                     "lateness": late, "last_s": took}}
    measured.row("2,000 puts/s while 1,000,000 keys expire in the same second: p99 before; of the worst second", found,
                 lambda f: f"{f['before_us'] / 1000:.1f} ms; {f['p99_us'] / 1000:.1f} ms (longest {f['max_us'] / 1000:.1f} ms)",
                 lambda f: f["p99_us"])
    measured.row("how late those expire, p99; the last is gone after", found,
                 lambda f: f"{at_most(quantile(f['lateness'], 0.99))}; {f['last_s']:.1f} s", lambda f: f["last_s"])


def steady_expiry(measured):
    """Keys whose times are over as fast as they come."""
    system, = measured.start(measured.kvd)
    load = system.load("--op=put", "--sequential", "--keys=1000000", "--ttl-ms=2000", "--rate=20000", "--connections=16",
                       "--pipeline=64", "--seconds=8")
    late = system.metric_buckets("kvd_expiry_lateness_seconds")
    system.stop()
    measured.row("20,000 puts/s with a ttl of 2 s, so that as many keys expire: how late, p99; p99 of the puts",
                 {"kvd": {**load, "lateness": late}},
                 lambda f: f"{at_most(quantile(f['lateness'], 0.99))}; {f['p99_us'] / 1000:.1f} ms", lambda f: f["p99_us"])


def at_most(bound):
    return f"{bound * 1000:.0f} ms or less" if bound != float("inf") else "over 1 s"


def quantile(buckets, part):
    """The upper bound of the bucket that holds it. buckets: (bound, count of all up to it), ascending."""
    total = buckets[-1][1]
    return next(bound for bound, count in buckets if count >= part * total)


def topics(measured):
    system, = measured.start(measured.kvd)
    runs = [system.load("--op=subscribe", "--watchers=100", "--connections=10", "--rate=20000", "--pipeline=1024",
                        "--value-size=64", *measured.options.span) for _ in range(measured.options.runs)]
    system.stop()
    found = rig.middle(runs, lambda run: run["p50_us"])
    if found["missing"]:
        raise SystemExit(f"messages are missing: {found}")
    measured.row("publish 20,000 messages/s to 100 subscribers on 10 connections: delivered, the last receives it (p50 / p99)",
                 {"kvd": found},
                 lambda f: f"{f['rate']:,.0f} messages/s, {f['events_rate'] / 1e6:.2f} M/s, {f['p50_us'] / 1000:.2f} / "
                           f"{f['p99_us'] / 1000:.2f} ms after sending")


def sessions(measured):
    """What exactly-once costs: puts with a stamp and without, by turns."""
    system, = measured.start(measured.kvd)
    for what, options in (("64 clients", ["--connections=64"]), ("16 connections, 64 deep", ["--connections=16", "--pipeline=64"])):
        plain, stamped = [], []
        for _ in range(max(3, measured.options.runs)):
            plain.append(system.load("--op=put", *measured.options.span, *options)["rate"])
            stamped.append(system.load("--op=put", "--session", *measured.options.span, *options)["rate"])
        a, b = statistics.median(plain), statistics.median(stamped)
        measured.row(f"put 256 B, {what}: rate in a session (exactly once), of the plain rate", {"kvd": {"plain": plain, "session": stamped}},
                     lambda f, a=a, b=b: f"{b / a * 100:.0f} %")
    system.stop()


GROUPS = {"fan-out": fan_out, "idle": idle, "catch-up": catch_up, "leases": leases, "expiry": expiry,
          "steady-expiry": steady_expiry, "topics": topics,
          "sessions": sessions}
# Each of their runs needs a new cluster.
REPEATED = (catch_up, leases, expiry, steady_expiry)


def measure(lab):
    """Measures the groups of --rows."""
    rows = []
    for name, group in GROUPS.items():
        if re.search(lab.options.rows, name):
            measured = Measured(lab)
            for _ in range(lab.options.runs if group in REPEATED else 1):
                group(measured)
                lab.stack.close()
            rows += measured.result()
    return {"rows": rows}
