"""Real clients of redis work unchanged while leaders are killed. Each program of redis_clients/
checks its own answers, and counts its rounds in the key of its name."""

import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

from kvcluster import HOST, Cluster, kv, wait_until
from redis.sentinel import Sentinel
from resp import Resp, decode

PROGRAMS = Path(__file__).with_name("redis_clients")
KILLS = 3


def run_through_failovers(folder: Path, command: list, names: list[str]) -> None:
    with Cluster(folder, options=[f"--redis-listen={HOST}:0"]) as cluster:
        home = cluster.followers()[0]
        port = home.ports["redis"]
        environment = {**os.environ, "NODE_PATH": str(folder / "node_modules")}
        programs = {name: subprocess.Popen([*command, name, str(port)], env=environment,
                                           start_new_session=True)
                    for name in names}

        def rounds() -> list[int]:
            assert [name for name in names if programs[name].poll() is not None] == []
            return [int(n or 0) for n in decode(client.call("MGET", *names))]

        def wait_for_rounds() -> None:
            before = rounds()
            wait_until(lambda: all(a > b + 1 for a, b in zip(rounds(), before)), "all go on", 60)

        try:
            with Resp((HOST, port), timeout_s=60) as client:
                for _ in range(KILLS):
                    wait_for_rounds()
                    if cluster.leader() is home:
                        home.client().call(leader_transfer=kv.LeaderTransfer())
                    leader = cluster.leader()
                    assert leader is not home
                    leader.kill()
                    wait_for_rounds()
                    leader.start()
                    wait_until(leader.serves, "the node is back")
                client.call("SET", "stop", 1)
            assert [name for name in names if programs[name].wait(60) != 0] == []
        finally:
            for program in programs.values():
                if program.poll() is None:
                    os.killpg(program.pid, signal.SIGKILL)
                program.wait()


def test_clients_of_debian(tmp_path: Path) -> None:
    names = ["redis-py", "redis-py-sentinel", "redis-cli", "hiredis", "django", "django-q"]
    run_through_failovers(tmp_path, [sys.executable, PROGRAMS / "python_clients.py"], names)


def test_clients_of_npm(tmp_path: Path) -> None:
    shutil.copy(PROGRAMS / "package.json", tmp_path)
    subprocess.run(["npm", "install", "--ignore-scripts", "--no-audit", "--no-fund"],
                   cwd=tmp_path, check=True)
    run_through_failovers(tmp_path, ["node", PROGRAMS / "node_clients.js"],
                          ["node-redis", "ioredis", "ioredis-cluster", "ioredis-sentinel"])


def test_a_client_of_sentinels_outlives_its_node(tmp_path: Path) -> None:
    with Cluster(tmp_path, options=[f"--redis-listen={HOST}:0"]) as cluster:
        nodes = [cluster.leader(), *cluster.followers()]
        sentinel = Sentinel([(HOST, node.ports["redis"]) for node in nodes])
        client = sentinel.master_for("mymaster")
        assert client.incr("n") == 1
        nodes[0].kill()
        wait_until(lambda: sentinel.discover_master("mymaster")[1] != nodes[0].ports["redis"],
                   "another master is named")
        assert client.incr("n") == 2
