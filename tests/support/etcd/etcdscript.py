"""Members that are started with etcd's flags: by deploy/etcd, or by etcd itself."""

import contextlib
import os
import shlex
import subprocess

import ended
from etcdapi import Etcd
from etcdctl import Etcdctl
from kvcluster import HOST, KVCTL, KVD, PATIENCE_S, ROOT, wait_until
from ports import free_ports

SCRIPT = ROOT / "deploy" / "etcd"
ENVIRONMENT = {"PATH": os.environ["PATH"], "KVD_BIN": KVD, "KVCTL_BIN": KVCTL} | {
    name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")
}


class Member:
    def __init__(self, folder, name, scheme, program):
        self.program = program
        self.folder, self.name, self.log = folder, name, folder / f"{name}.log"
        self.port, peer_port = free_ports(2)
        self.url, self.peer_url = (f"{scheme}://{HOST}:{port}" for port in (self.port, peer_port))
        self.process = None

    def start(self, flags, **variables):
        urls = f"--listen-peer-urls {self.peer_url} --listen-client-urls={self.url}"
        self.run(f"{urls} --advertise-client-urls {self.url} {flags}", **variables)

    def start_in(self, members, state, flags="", **variables):
        self.start(
            f"--name {self.name} --initial-advertise-peer-urls {self.peer_url} {flags} "
            f"--initial-cluster {initial_cluster(members)} --initial-cluster-state {state}",
            **variables,
        )

    def run(self, flags, **variables):
        """Starts the program with these flags alone."""
        with open(self.log, "w") as log:
            self.process = subprocess.Popen(
                [self.program, *flags.split()],
                cwd=self.folder,
                env=ENVIRONMENT | {"KVD_WAL_SEGMENT_SIZE": "20MiB"} | variables,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def wait_ready(self):
        def is_ready():
            assert self.process.poll() is None, self.log.read_text()
            return "ready to serve client requests" in self.log.read_text()

        wait_until(is_ready, f"{self.name} is ready")

    def stop(self):
        self.process.terminate()
        self.process.wait(PATIENCE_S)
        ended.judge(self.process, self.log)

    def names(self):
        with Etcd(self.port) as api:
            return {member.peerURLs[0]: member.name for member in api.MemberList().members}


@contextlib.contextmanager
def members_in(folder, count, scheme="http", program=SCRIPT):
    members = [Member(folder, f"infra{i}", scheme, program) for i in range(count)]
    try:
        yield members
    finally:
        started = [member for member in members if member.process]
        ended.end_all([member.process for member in started])
        for member in started:
            ended.judge(member.process, member.log)


def initial_cluster(members):
    return ",".join(f"{member.name}={member.peer_url}" for member in members)


def found(members, **variables):
    for member in members:
        member.start_in(members, "new", **variables)
    for member in members:
        member.wait_ready()


def add(member, through):
    """Returns the variables that etcdctl prints. etcd refuses until all members have been
    connected for five seconds."""
    words = f"member add {member.name} --peer-urls={member.peer_url}"

    def printed():
        done = Etcdctl([through.port]).run(words)
        assert done.returncode == 0 or "unhealthy cluster" in done.stderr, done.stderr
        return done.stdout

    added = wait_until(printed, f"{member.name} is added")
    return dict(word.split("=", 1) for word in shlex.split(added) if "ETCD_" in word)


def wait_for_names(asked, names):
    """names: of each member, by its peer URL."""
    for member in asked:
        wait_until(lambda: member.names() == names, f"{member.name} lists {names}")
