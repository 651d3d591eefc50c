"""What the benchmarks share: processes of kvd and of its peers on loopback, and their load.

Redis and Valkey are the newest releases, from conda-forge. etcd and Memcached are Debian 13's:
their packages are unpacked once into build/peers, and run with the libraries of that release.
"""

import getpass
import http.client
import importlib
import json
import os
import pathlib
import platform
import re
import shlex
import shutil
import socket
import subprocess
import sys
import time
from typing import Callable, Iterable, TypeVar

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs" / "benchmarks.md"
PEERS = ROOT / "build" / "peers"
HOST = "127.0.0.1"
Run = TypeVar("Run")


def support(name):
    """Returns a module of tests/support."""
    folders = map(str, ROOT.glob("tests/support/*/"))
    sys.path += [folder for folder in folders if folder not in sys.path]
    return importlib.import_module(name)


def peer_command(program):
    """Returns the words that start etcd, memcached, redis-server or valkey-server."""
    if program.endswith("-server"):
        if not shutil.which("micromamba"):
            raise SystemExit(f"{program} comes from conda-forge: micromamba is missing")
        return [str(support("newest").program(program))]
    path = PEERS / "usr" / "bin" / program
    if not path.exists():
        shutil.rmtree(PEERS, ignore_errors=True)
        PEERS.parent.mkdir(exist_ok=True)
        subprocess.run(["mmdebstrap", "--quiet", "--variant=extract",
                        "--include=etcd-server,memcached", "trixie", PEERS,
                        support("debian").own_mirror()], check=True)
    linker = next(PEERS.glob("usr/lib/*/ld-linux*"))
    return [str(linker), "--library-path", str(linker.parent), str(path)]


def version_of(*command):
    result = subprocess.run(command, capture_output=True, text=True)
    return (result.stdout + result.stderr).splitlines()[0].strip()


def peer_version(name):
    """Returns name and version of etcd, redis, valkey or memcached."""
    program = f"{name}-server" if name in ("redis", "valkey") else name
    text = version_of(*peer_command(program), "--version")
    return name + " " + re.search(r"\d+\.\d+\.\d+", text)[0]


def describe_machine():
    memory_kib = int(re.search(r"MemTotal:\s+(\d+)", pathlib.Path("/proc/meminfo").read_text())[1])
    return f"{os.cpu_count()} cores, {memory_kib / 1048576:.0f} GiB, Linux {platform.release()}"


def describe_origin() -> str:
    commit = version_of("git", "-C", str(ROOT), "rev-parse", "--short", "HEAD")
    return f"on {time.strftime('%Y-%m-%d')}, commit {commit}, {describe_machine()}"


def made_by() -> str:
    """Returns the first line of a report: this program's command, the day, commit and host."""
    command = shlex.join([f"tests/bench/{pathlib.Path(sys.argv[0]).name}", *sys.argv[1:]])
    return f"Made by `{command}` {describe_origin()}"


def middle(runs: Iterable[Run], key: Callable[[Run], float]) -> Run:
    """Returns the run that has the median of a figure."""
    ordered = sorted(runs, key=key)
    return ordered[len(ordered) // 2]


def table(head, rows):
    """Returns a table in Markdown."""
    return "\n".join(f"| {' | '.join(row)} |" for row in (head, ["---"] * len(head), *rows)) + "\n"


def free_ports(count):
    return support("ports").free_ports(count)


def wait_until(condition, what, seconds=60):
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        if condition():
            return
        time.sleep(0.005)
    raise SystemExit(f"not within {seconds} s: {what}")


def accepts(port):
    with socket.socket() as probe:
        probe.settimeout(1)
        return probe.connect_ex((HOST, port)) == 0


def http_get(port, path):
    """Returns the body, or None unless the status is 200."""
    connection = http.client.HTTPConnection(HOST, port, timeout=30)
    try:
        connection.request("GET", path)
        answer = connection.getresponse()
        return answer.read().decode() if answer.status == 200 else None
    except (OSError, http.client.HTTPException):
        return None
    finally:
        connection.close()


def cpu_seconds(pid):
    """Reads the clock that clock_getcpuclockid() names. /proc counts only in steps of 10 ms."""
    return time.clock_gettime(~pid << 3 | 2)


def cpu_us(run):
    """Returns the CPU time of all servers for one operation of a run of System.load()."""
    return sum(run["server_cpu"]) * 1e6 / run["rate"]


def redis_cli(port, *words):
    command = ["redis-cli", "-h", HOST, "-p", str(port), *words]
    return subprocess.run(command, capture_output=True, text=True).stdout


def rss_bytes(pid):
    status = pathlib.Path(f"/proc/{pid}/status").read_text()
    return int(re.search(r"VmRSS:\s+(\d+)", status)[1]) * 1024


def build_program(build, directory, source):
    """Compiles a program of one file that uses libkv."""
    if not (build / "client" / "libkv.so").exists():
        raise SystemExit(f"libkv.so is missing: run cmake --build {build}")
    program = directory / source.stem
    subprocess.run(["cc", "-O2", "-std=c23", "-D_POSIX_C_SOURCE=200809L", source, "-o", program,
                    f"-I{ROOT}/client/include", f"-I{build}/client/include", f"-I{build}",
                    f"-L{build}/client", f"-Wl,-rpath,{build.resolve()}/client", "-lkv", "-luv",
                    "-lpthread"], check=True)
    return program


def fill(system, keys, operation="put", prefix="m", *options):
    return system.load("--sequential", f"--op={operation}", f"--keys={keys}", f"--count={keys}",
                       "--connections=16", "--pipeline=64", f"--prefix={prefix}", *options)


class System:
    """The processes of one system. commands[i] starts node i, and bench is the path of kvbench."""

    def __init__(self, name, directory, bench, target=None):
        self.name = name
        self.target = target or name
        self.directory = directory
        self.bench_binary = bench
        self.processes = []

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.stop()
            raise
        return self

    def __exit__(self, *_):
        self.stop()

    def spawn(self, index):
        with open(self.directory / f"{self.name}{index}.log", "ab") as log:
            return subprocess.Popen(self.commands[index], stdin=subprocess.DEVNULL, stdout=log,
                                    stderr=log)

    def start(self):
        self.processes = [self.spawn(i) for i in range(len(self.commands))]
        wait_until(self.serves, f"{self.name} serves")

    def stop(self):
        for process in self.processes:
            process.kill()
        for process in self.processes:
            process.wait()

    def bench_command(self, *options):
        return [self.bench_binary, "--json", f"--target={self.target}",
                f"--endpoints={self.endpoints()}", *options]

    def load(self, *options):
        """Runs kvbench once. Returns its figures, with the CPU of each server in cores."""
        command = self.bench_command(*options)
        before = [cpu_seconds(process.pid) for process in self.processes]
        began = time.monotonic()
        result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True)
        if result.returncode != 0:
            raise SystemExit(f"kvbench {' '.join(options)} on {self.name}: "
                             f"{result.stderr or result.stdout}")
        elapsed = time.monotonic() - began
        cores = [round((cpu_seconds(process.pid) - seconds) / elapsed, 3)
                 for process, seconds in zip(self.processes, before)]
        return {**json.loads(result.stdout), "server_cpu": cores}


class Kvd(System):
    def __init__(self, directory, bench, binary, nodes=3):
        super().__init__("kvd", directory, bench)
        ports = free_ports(3 * nodes)
        self.client, self.peer, self.http = (ports[i * nodes:(i + 1) * nodes] for i in range(3))
        members = ",".join(f"{i + 1}={HOST}:{port}" for i, port in enumerate(self.peer))
        self.commands = [[binary, f"--node-id={i + 1}", "--cluster=bench", f"--members={members}",
                          f"--data-dir={directory / f'kvd-data{i}'}",
                          f"--client-listen={HOST}:{self.client[i]}",
                          f"--peer-listen={HOST}:{self.peer[i]}",
                          f"--http-listen={HOST}:{self.http[i]}"] for i in range(nodes)]

    def endpoints(self):
        return ",".join(f"{HOST}:{port}" for port in self.client)

    def health(self, index):
        return http_get(self.http[index], "/health") is not None

    def serves(self):
        return all(self.health(i) for i in range(len(self.client)))

    def leader(self):
        for i, port in enumerate(self.http):
            if '"role":"leader"' in (http_get(port, "/status") or ""):
                return i
        raise SystemExit("kvd has no leader")

    def wait_idle(self, quiet_seconds=2):
        """Waits until the snapshots that follow a load are written."""
        def used():
            return sum(cpu_seconds(process.pid) for process in self.processes)

        def is_idle():
            before = used()
            time.sleep(quiet_seconds)
            return used() - before < 0.05 * quiet_seconds

        wait_until(is_idle, "the nodes are idle", 300)

    def configure(self, setting, value):
        kvctl = pathlib.Path(self.bench_binary).with_name("kvctl")
        subprocess.run([kvctl, f"--endpoints={self.endpoints()}", "config", "set", setting, value],
                       check=True, stdout=subprocess.DEVNULL)

    def metrics(self):
        """Returns the text of the leader's metrics."""
        return http_get(self.http[self.leader()], "/metrics")

    def metric(self, name):
        return float(re.search(rf"^{name} (\S+)", self.metrics(), flags=re.M)[1])

    def metric_buckets(self, name):
        """Returns a histogram as (bound, count of all up to it), ascending."""
        found = re.findall(rf'^{name}_bucket{{le="([^"]+)"}} (\d+)', self.metrics(), flags=re.M)
        return sorted((float(bound), int(count)) for bound, count in found)


class KvdAsMemcached(Kvd):
    """Its load speaks Memcached's text protocol to the leader."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.target = "memcached"

    def endpoints(self):
        return f"{HOST}:{self.client[self.leader()]}"


class Memcached(System):
    """One server with a thread for each core but one, and four at most."""

    def __init__(self, directory, bench):
        super().__init__("memcached", directory, bench)
        self.port = free_ports(1)[0]
        threads = min(4, max(1, len(os.sched_getaffinity(0)) - 1))
        self.commands = [[*peer_command("memcached"), "-l", HOST, "-p", str(self.port),
                          "-m", "1024", "-t", str(threads), "-u", getpass.getuser()]]

    def endpoints(self):
        return f"{HOST}:{self.port}"

    def serves(self):
        return accepts(self.port)


class Etcd(System):
    def __init__(self, directory, bench, nodes=3):
        super().__init__("etcd", directory, bench)
        ports = free_ports(2 * nodes)
        self.client, peer = ports[:nodes], ports[nodes:]
        cluster = ",".join(f"n{i}=http://{HOST}:{port}" for i, port in enumerate(peer))
        self.commands = [[*peer_command("etcd"), f"--name=n{i}",
                          f"--data-dir={directory / f'etcd-data{i}'}",
                          f"--listen-client-urls=http://{HOST}:{self.client[i]}",
                          f"--advertise-client-urls=http://{HOST}:{self.client[i]}",
                          f"--listen-peer-urls=http://{HOST}:{peer[i]}",
                          f"--initial-advertise-peer-urls=http://{HOST}:{peer[i]}",
                          f"--initial-cluster={cluster}", "--initial-cluster-state=new",
                          "--quota-backend-bytes=8589934592"] for i in range(nodes)]

    def endpoints(self):
        # kvbench finds only kvd's leader by itself.
        return f"{HOST}:{self.client[self.leader()]}"

    def etcdctl(self, *arguments, index=None):
        ports = self.client if index is None else [self.client[index]]
        endpoints = ",".join(f"{HOST}:{port}" for port in ports)
        return subprocess.run(["etcdctl", "--endpoints", endpoints, *arguments], text=True,
                              capture_output=True, env={**os.environ, "ETCDCTL_API": "3"})

    def serves(self):
        return self.etcdctl("endpoint", "health").returncode == 0

    def leader(self):
        for i in range(len(self.client)):
            answer = self.etcdctl("endpoint", "status", "-w", "json", index=i)
            if answer.returncode == 0:
                status = json.loads(answer.stdout)[0]["Status"]
                if status["leader"] == status["header"]["member_id"]:
                    return i
        raise SystemExit("etcd has no leader")


class Redis(System):
    """One redis or valkey server. If durable, it syncs each write."""

    def __init__(self, directory, bench, name="redis", is_durable=True):
        super().__init__(name, directory, bench, "redis")
        self.port = free_ports(1)[0]
        data = directory / f"{name}-data"
        data.mkdir()
        program = peer_command(f"{name}-server")
        self.commands = [[*program, "--port", str(self.port), "--bind", HOST, "--dir", str(data),
                          "--appendonly", "yes" if is_durable else "no", "--appendfsync", "always",
                          "--save", ""]]

    def endpoints(self):
        return f"{HOST}:{self.port}"

    def serves(self):
        return accepts(self.port)


class ValkeyWithReplicas(System):
    """A primary and two replicas. If durable, a write counts once two of them have synced it.
    Otherwise they have their default settings."""

    def __init__(self, directory, bench, is_durable):
        name, target = ("waitaof", "redis-waitaof") if is_durable else ("default", "redis")
        super().__init__(f"valkey-{name}", directory, bench, target)
        self.ports = free_ports(3)
        settings = ["--appendonly", "yes", "--appendfsync", "always", "--save", ""]
        self.commands = []
        for i, port in enumerate(self.ports):
            data = directory / f"valkey-data{i}"
            data.mkdir()
            # The primary sends its first copy as soon as both replicas have asked for it.
            role = ["--replicaof", HOST, str(self.ports[0])] if i else \
                ["--repl-diskless-sync-max-replicas", "2"]
            self.commands.append([*peer_command("valkey-server"), "--port", str(port),
                                  "--bind", HOST, "--dir", str(data), *role,
                                  *(settings if is_durable else [])])

    def endpoints(self):
        return f"{HOST}:{self.ports[0]}"

    def serves(self):
        """Both replicas receive writes. That can begin a second after their link is up."""
        count = redis_cli(self.ports[0], "incr", "probes")
        return bool(count) and all(redis_cli(port, "get", "probes") == count
                                   for port in self.ports[1:])
