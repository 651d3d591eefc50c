"""Runs programs that use the Redis port while leaders are killed."""

import os
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import cast

from balancer import BalancedCluster
from kvcluster import HOST, WITH_REDIS, Cluster, Node, kv, wait_until
from resp import Resp, decode

KILLS = 3
Programs = dict[str, subprocess.Popen]


@contextmanager
def running(folder: Path, command: list, names: list[str], port: int,
            **variables: str) -> Iterator[Programs]:
    environment = {**os.environ, "NODE_PATH": str(folder / "node_modules"), **variables}
    programs = {name: subprocess.Popen([*command, name, str(port)], env=environment,
                                       start_new_session=True)
                for name in names}
    try:
        yield programs
    finally:
        for program in programs.values():
            if program.poll() is None:
                os.killpg(program.pid, signal.SIGKILL)
            program.wait()


def wait_for_rounds(client: Resp, programs: Programs) -> None:
    def rounds() -> list[int]:
        assert [name for name, program in programs.items() if program.poll() is not None] == []
        counts = cast(list[bytes | None], decode(client.call("MGET", *programs)))
        return [int(n or 0) for n in counts]

    before = rounds()
    wait_until(lambda: all(a > b + 1 for a, b in zip(rounds(), before)), "all go on", 60)


def stop(client: Resp, programs: Programs) -> None:
    client.call("SET", "stop", 1)
    assert [name for name, program in programs.items() if program.wait(60) != 0] == []


def run_through_failovers(folder: Path, command: list, names: list[str]) -> None:
    """The programs connect to a node that survives."""
    with Cluster(folder, options=[WITH_REDIS]) as cluster:
        home = cluster.followers()[0]
        port = home.ports["redis"]
        with running(folder, command, names, port) as programs, Resp((HOST, port), 60) as client:
            for _ in range(KILLS):
                wait_for_rounds(client, programs)
                if cluster.leader() is home:
                    home.client().call(leader_transfer=kv.LeaderTransfer())
                leader = cluster.leader()
                assert leader is not home
                leader.kill()
                wait_for_rounds(client, programs)
                leader.start()
                wait_until(leader.serves, "the node is back")
            stop(client, programs)


def make_leader(cluster: Cluster, node: Node) -> None:
    def leads() -> bool:
        leader = cluster.leader()
        if leader is not node:
            leader.call(leader_transfer=kv.LeaderTransfer(node_id=node.number))
        return leader is node

    wait_until(leads, f"node {node.number} leads")


def run_through_balancer(folder: Path, command: list, names: list[str]) -> None:
    """The programs connect to HAProxy, and have the variable BALANCED. Each node is killed once
    while it leads, so no connection survives."""
    with (BalancedCluster(folder) as cluster,
          running(folder, command, names, cluster.port, BALANCED="1") as programs):
        ended = 0
        for victim in [cluster.leader(), *cluster.followers()]:
            make_leader(cluster, victim)
            with cluster.followers()[0].redis() as client:
                wait_for_rounds(client, programs)
                ended += cluster.connections_at(victim)
                victim.kill()
                wait_for_rounds(client, programs)
            victim.start()
            wait_until(lambda: victim.serves() and cluster.is_in_use(victim), "the node is back")
        assert ended >= len(names)
        with cluster.leader().redis() as client:
            stop(client, programs)
