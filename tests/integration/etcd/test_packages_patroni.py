"""Patroni keeps two PostgreSQL servers on a kvd of three nodes, through the JSON gateway."""

import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile

import pytest
from gatewayapi import Gateway, b64
from kvcluster import HOST, Cluster, kv, wait_until
from ports import free_ports
from users import ROOT_PASSWORD, cluster_with_users, ok

NOBODY = 65534
POSTGRES = max(pathlib.Path("/usr/lib/postgresql").glob("*/bin/initdb"), default=None)
TTL_S = 20  # the least that Patroni takes
PATIENCE_S = 6 * TTL_S

pytestmark = pytest.mark.skipif(
    not POSTGRES or not shutil.which("patroni"), reason="deploy/deps --patroni installs Patroni"
)


class Member:
    """A Patroni with its PostgreSQL, which refuses to run as root."""

    def __init__(self, directory, name, etcd3):
        self.name = name
        self.data = directory / name
        self.log = directory / f"{name}.log"
        self.port, self.api_port = free_ports(2)
        address, api = f"{HOST}:{self.port}", f"{HOST}:{self.api_port}"
        config = {
            "scope": "db",
            "name": name,
            "restapi": {"listen": api, "connect_address": api},
            "etcd3": etcd3,
            "bootstrap": {
                "dcs": {"ttl": TTL_S, "loop_wait": 1, "retry_timeout": 8},
                "initdb": ["no-sync", {"auth": "trust"}],
            },
            "postgresql": {
                "listen": address,
                "connect_address": address,
                "data_dir": str(self.data),
                "bin_dir": str(POSTGRES.parent),
                "pgpass": str(directory / f"{name}.pgpass"),
                "authentication": {
                    "superuser": {"username": "postgres"},
                    "replication": {"username": "postgres"},
                },
                "parameters": {"unix_socket_directories": str(directory), "fsync": "off"},
            },
            "watchdog": {"mode": "off"},
        }
        (directory / f"{name}.yml").write_text(json.dumps(config))
        user = {"user": NOBODY, "group": NOBODY, "extra_groups": []} if os.getuid() == 0 else {}
        with open(self.log, "w") as log:
            self.process = subprocess.Popen(
                ["patroni", f"{name}.yml"],
                cwd=directory,
                env={"PATH": "/usr/bin:/bin", "HOME": str(directory)},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                **user,
            )

    def sql(self, statement):
        """Returns the output, or None after an error."""
        command = [POSTGRES.parent / "psql", "-XqAt", "-h", HOST, "-p", str(self.port)]
        result = subprocess.run(
            [*command, "-U", "postgres", "-c", statement], capture_output=True, text=True
        )
        return result.stdout.strip() if result.returncode == 0 else None

    def wait_for(self, statement, result):
        def is_there():
            assert self.process.poll() is None, self.log.read_text()
            return self.sql(statement) == result

        wait_until(is_there, f"{statement} gives {result}: see {self.log}", PATIENCE_S)

    def kill(self):
        """Ends both at once, as a loss of the machine would."""
        self.process.kill()
        self.process.wait()
        pid_file = self.data / "postmaster.pid"
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            os.kill(int(pid_file.read_text().split()[0]), signal.SIGQUIT)
            wait_until(lambda: not pid_file.exists(), "PostgreSQL ends")


@pytest.fixture
def start_member():
    """The folder of pytest is closed to other users."""
    with tempfile.TemporaryDirectory(prefix="kvd-patroni-") as name:
        directory = pathlib.Path(name)
        if os.getuid() == 0:
            os.chown(directory, NOBODY, NOBODY)
        members = []

        def start(*arguments):
            members.append(Member(directory, *arguments))
            return members[-1]

        yield start
        for member in members:
            member.kill()
            print(member.log.read_text()[-6000:])


def ask(node, path, body):
    """As root, if users are on."""
    with node.connect(Gateway) as gateway:
        login = {"name": "root", "password": ROOT_PASSWORD.decode()}
        token = gateway.ask("/v3/auth/authenticate", login).body.get("token")
        return gateway.call(path, body, authorization=token)


def leader_key(node):
    return ask(node, "kv/range", {"key": b64("/service/db/leader")})["kvs"][0]


@pytest.mark.parametrize("has_users", [False, True], ids=["open", "users"])
def test_the_primary_outlives_the_leader_of_kvd_and_is_replaced_when_it_dies(
    tmp_path, start_member, has_users
):
    with cluster_with_users(tmp_path) if has_users else Cluster(tmp_path) as cluster:
        etcd3 = {"hosts": cluster.endpoints()}
        if has_users:
            etcd3.update(username="root", password=ROOT_PASSWORD.decode(), use_proxies=True)
        primary = start_member("a", etcd3)
        primary.wait_for("select pg_is_in_recovery()", "f")
        replica = start_member("b", etcd3)
        replica.wait_for("select pg_is_in_recovery()", "t")
        assert primary.sql("create table t as select 1") == ""
        held = leader_key(cluster.leader())
        assert held["value"] == b64("a")

        # Each node leads and is killed in turn, so Patroni also loses the node that it talks to.
        for leader in cluster.nodes.values():
            transfer = kv.LeaderTransfer(node_id=leader.number)
            ok(cluster.leader().admin().call(leader_transfer=transfer))
            assert cluster.leader() is leader
            leader.kill()
            clock = primary.sql("select now()")
            assert leader_key(cluster.leader()) == held
            leader.start()
            cluster.wait_serving()
        # Only renewals can have kept the lease for longer than its ttl.
        primary.wait_for(f"select now() > '{clock}'::timestamptz + '{TTL_S + 5}s'", "t")
        assert leader_key(cluster.leader()) == held
        assert primary.sql("insert into t values (2)") == ""
        assert "demot" not in primary.log.read_text().lower()
        replica.wait_for("select count(*) from t", "2")

        primary.kill()
        replica.wait_for("select pg_is_in_recovery()", "f")
        assert leader_key(cluster.leader())["value"] == b64("b")
        assert replica.sql("insert into t values (3); select count(*) from t") == "3"
