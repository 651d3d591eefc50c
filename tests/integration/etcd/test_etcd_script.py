"""deploy/etcd starts kvd with the flags of etcd's documentation."""

import contextlib
import hashlib
import json
import os
import pathlib
import shlex
import subprocess

import grpc
import pytest

import ended
from certs import Authority
from etcdapi import Etcd
from etcdctl import Etcdctl
from gatewayapi import Gateway
from kvcluster import HOST, KVCTL, KVD, PATIENCE_S, ROOT, Client, wait_until
from ports import free_ports

SCRIPT = ROOT / "deploy" / "etcd"
ENVIRONMENT = {"PATH": os.environ["PATH"], "KVD_BIN": KVD, "KVCTL_BIN": KVCTL} | {
    name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")
}


class Member:
    def __init__(self, folder, name, scheme):
        self.folder, self.name, self.log = folder, name, folder / f"{name}.log"
        self.port, peer_port = free_ports(2)
        self.url, self.peer_url = (f"{scheme}://{HOST}:{port}" for port in (self.port, peer_port))
        self.process = None

    def start(self, flags, **variables):
        urls = f"--listen-peer-urls {self.peer_url} --listen-client-urls={self.url}"
        with open(self.log, "w") as log:
            self.process = subprocess.Popen(
                [SCRIPT, *f"{urls} --advertise-client-urls {self.url} {flags}".split()],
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


@contextlib.contextmanager
def members_in(folder, count, scheme="http"):
    members = [Member(folder, f"infra{i}", scheme) for i in range(count)]
    try:
        yield members
    finally:
        started = [member for member in members if member.process]
        ended.end_all([member.process for member in started])
        for member in started:
            ended.judge(member.process, member.log)


def test_a_cluster_is_founded_grows_and_shrinks(tmp_path):
    with members_in(tmp_path, 4) as (*first, new):
        initial = ",".join(f"{member.name}={member.peer_url}" for member in first)
        for member in first:
            member.start(
                f"--name {member.name} --initial-advertise-peer-urls {member.peer_url} "
                f"--initial-cluster-token etcd-cluster-1 --initial-cluster {initial} "
                "--initial-cluster-state new --snapshot-count=10000 --enable-pprof"
            )
        for member in first:
            member.wait_ready()
        etcdctl = Etcdctl([member.port for member in first])
        etcdctl("put a 1")
        ids = {}
        for member in first:
            digest = hashlib.sha1(f"{member.peer_url}etcd-cluster-1".encode()).digest()
            ids[int.from_bytes(digest[:8], "big") & (2**63 - 1)] = member
        assert {m["ID"]: m["name"] for m in etcdctl.json("member list")["members"]} == {
            number: member.name for number, member in ids.items()
        }

        # The new member is started with the variables that etcdctl prints.
        added = etcdctl(f"member add {new.name} --learner --peer-urls={new.peer_url}")
        new_id = added.split()[1]
        new.start("", **dict(word.split("=", 1) for word in shlex.split(added) if "ETCD_" in word))
        new.wait_ready()
        assert Etcdctl([new.port])("get a") == "a\n1\n"
        with Etcd(new.port) as api:
            status = api.Status()
            assert (status.header.member_id, status.isLearner) == (int(new_id, 16), True)

            # The leader hands over before it is removed, and the change follows the leadership.
            wait_until(lambda: etcdctl.run(f"member promote {new_id}").returncode == 0, "in sync")
            leader_id = api.Status().leader
            assert len(api.MemberRemove(ID=leader_id).members) == 3
        assert ids.pop(leader_id).process.wait(PATIENCE_S) == 7
        number, member = ids.popitem()
        assert "removed from cluster" in etcdctl.at(member.port)(f"member remove {number:x}")
        assert member.process.wait(PATIENCE_S) == 7

        # The script has become kvd, and later starts need no --initial-* flags.
        new.process.terminate()
        assert new.process.wait(PATIENCE_S) == 0
        new.start(f"--name {new.name}")
        new.wait_ready()


def test_tls_and_logins_by_certificate(tmp_path):
    ca = Authority(tmp_path / "certs")
    node = ca.node()
    [metrics_port] = free_ports(1)

    with members_in(tmp_path, 1, "https") as (member,):

        def client(name):
            leaf = ca.issue(name)
            options = [f"--cert={leaf.cert}", f"--key={leaf.key}"]
            return Etcdctl([member.port], f"--cacert={ca.cert}", *options, scheme="https")

        member.start(
            f"--initial-advertise-peer-urls {member.peer_url} --client-cert-auth "
            f"--trusted-ca-file={ca.cert} --cert-file={node.cert} --key-file={node.key} "
            f"--peer-client-cert-auth --peer-trusted-ca-file={ca.cert} "
            f"--peer-cert-file={node.cert} --peer-key-file={node.key} "
            f"--listen-metrics-urls=http://{HOST}:{metrics_port}"
        )
        member.wait_ready()
        with Gateway(metrics_port) as plain:
            assert plain.metrics()["etcd_server_has_leader"] == 1
            assert "wants TLS" in plain.get("/status").body
        root = client("root")
        assert root("member list").endswith(f"default, {member.peer_url}, {member.url}, false\n")
        # Not by etcdctl, which tries again until its timeout.
        credentials = grpc.ssl_channel_credentials(pathlib.Path(ca.cert).read_bytes())
        with Etcd(member.port, credentials) as without_certificate:
            assert without_certificate.error("Put", key=b"a")[0] == 14
        with pytest.raises(AssertionError, match="this port wants TLS"):
            Client(member.port)
        root("user add root --no-password")
        root("user add app --no-password")
        root("auth enable")
        assert root("put a 1") == "OK\n"
        assert client("app").error("get a") == "etcdserver: permission denied"


def test_the_log_is_json_only_on_request(tmp_path):
    with members_in(tmp_path, 1) as (member,):
        flags = f"--initial-advertise-peer-urls {member.peer_url} --enable-v2"
        member.start(f"{flags} --log-format json")
        member.wait_ready()
        member.process.terminate()
        assert member.process.wait(PATIENCE_S) == 0
        lines = [json.loads(line) for line in member.log.read_text().splitlines()]
        assert "--enable-v2 has no effect" in lines[0]["message"]
        assert "serving" in [line["event"] for line in lines]

        member.start(flags)
        member.wait_ready()
        assert "\nready to serve client requests\n" in member.log.read_text()
        assert " info kvd listening " in member.log.read_text()


def run(folder, flags):
    return subprocess.run(
        [SCRIPT, *flags.split()],
        cwd=folder,
        env=ENVIRONMENT,
        capture_output=True,
        text=True,
        timeout=PATIENCE_S,
    )


def test_version(tmp_path):
    assert run(tmp_path, "--version").stdout.startswith("etcd Version: 3.5.33\nkvd Version: ")


@pytest.mark.parametrize(
    "flags, message",
    [
        ("--data-dri x", "unknown flag --data-dri"),
        ("--peer-cert-allowed-cn etcd", "--peer-cert-allowed-cn is not supported"),
        ("--listen-client-urls 127.0.0.1:1", "is not http://HOST:PORT"),
        ("--listen-client-urls https://[::1]:1,http://[::1]:2", "either http or https"),
        ("--listen-client-urls https://127.0.0.1:1", "needs --cert-file"),
        ("--initial-cluster a=http://127.0.0.1:1", "no member with the --name default"),
        ("--initial-cluster-state existing", "no other member to join"),
        ("--data-dir old", "old has the data of etcd"),
    ],
)
def test_wrong_flags_start_nothing(tmp_path, flags, message):
    (tmp_path / "old" / "member").mkdir(parents=True)
    done = run(tmp_path, flags)
    assert done.returncode == 1 and message in done.stderr
    assert sorted(path.name for path in tmp_path.rglob("*")) == ["member", "old"]
