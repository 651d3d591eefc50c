"""Real clients of redis work unchanged while leaders are killed. Each program of redis_clients/
checks its own answers, and counts its rounds in the key of its name."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from certs import Authority
from held_start import held_start, saved_cluster
from kvcluster import HOST, PATIENCE_S, WITH_REDIS, Cluster, wait_until
from node_package import link_modules
from redis.sentinel import Sentinel
from redis_failovers import run_through_balancer, run_through_failovers

PROGRAMS = Path(__file__).with_name("redis_clients")


def test_clients_of_debian(tmp_path: Path) -> None:
    names = ["redis-py", "redis-py-sentinel", "redis-cli", "hiredis", "django", "django-q"]
    run_through_failovers(tmp_path, [sys.executable, PROGRAMS / "python_clients.py"], names)


def test_clients_of_debian_behind_a_balancer(tmp_path: Path) -> None:
    names = ["redis-py", "redis-py-sentinel", "redis-cli", "hiredis", "django"]
    run_through_balancer(tmp_path, [sys.executable, PROGRAMS / "python_clients.py"], names)


def test_clients_of_npm(tmp_path: Path) -> None:
    link_modules(PROGRAMS, tmp_path)
    run_through_failovers(tmp_path, ["node", PROGRAMS / "node_clients.js"],
                          ["node-redis", "ioredis", "ioredis-cluster", "ioredis-sentinel"])


def test_clients_of_npm_behind_a_balancer(tmp_path: Path) -> None:
    link_modules(PROGRAMS, tmp_path)
    run_through_balancer(tmp_path, ["node", PROGRAMS / "node_clients.js"],
                         ["node-redis-balanced", "ioredis-balanced"])


@pytest.mark.parametrize("password", [None, "pw"])
def test_ioredis_waits_for_a_node_that_loads(tmp_path: Path, password: str | None) -> None:
    link_modules(PROGRAMS, tmp_path)
    ca = Authority(tmp_path)
    with saved_cluster(tmp_path, "--tls=allow", *ca.node().options(), password=password) as node:
        with held_start(node):
            assert node.redis().call("PING").startswith(b"-LOADING")
            client = subprocess.Popen(
                ["node", PROGRAMS / "loading.js", str(node.ports["redis"]),
                 *([ca.cert, password] if password else [])],
                env={**os.environ, "NODE_PATH": str(tmp_path / "node_modules")},
                stdout=subprocess.PIPE, text=True)
            assert client.stdout.readline() == "connected\n"
            if not password:
                assert client.stdout.readline() == "loading\n"
        assert client.communicate(timeout=PATIENCE_S)[0] == "saved\n"


def test_node_redis_outlives_its_first_sentinel_port(tmp_path: Path) -> None:
    link_modules(PROGRAMS, tmp_path)
    with Cluster(tmp_path, options=[WITH_REDIS, f"--sentinel-listen={HOST}:0"]) as cluster:
        nodes = [cluster.leader(), *cluster.followers()]
        with subprocess.Popen(
                ["timeout", str(PATIENCE_S), "node", PROGRAMS / "sentinels.js",
                 *(str(node.ports["sentinel"]) for node in nodes)],
                env={**os.environ, "NODE_PATH": str(tmp_path / "node_modules")},
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
            print("n", file=client.stdin, flush=True)
            assert client.stdout.readline() == "1\n"
            nodes[0].kill()
            cluster.leader()
            assert client.communicate("n\n")[0] == "2\n"


def test_a_client_of_sentinels_outlives_its_node(tmp_path: Path) -> None:
    with Cluster(tmp_path, options=[WITH_REDIS]) as cluster:
        nodes = [cluster.leader(), *cluster.followers()]
        sentinel = Sentinel([(HOST, node.ports["redis"]) for node in nodes])
        client = sentinel.master_for("mymaster")
        assert client.incr("n") == 1
        nodes[0].kill()
        wait_until(lambda: sentinel.discover_master("mymaster")[1] != nodes[0].ports["redis"],
                   "another master is named")
        assert client.incr("n") == 2
