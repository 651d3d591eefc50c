"""Real clients of redis work unchanged while leaders are killed. Each program of redis_clients/
checks its own answers, and counts its rounds in the key of its name."""

import sys
from pathlib import Path

from kvcluster import HOST, WITH_REDIS, Cluster, wait_until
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
