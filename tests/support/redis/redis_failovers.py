"""Runs programs that use the Redis port while leaders are killed."""

import os
import signal
import subprocess
from pathlib import Path

from kvcluster import HOST, WITH_REDIS, Cluster, kv, wait_until
from resp import Resp, decode

KILLS = 3


def run_through_failovers(folder: Path, command: list, names: list[str]) -> None:
    with Cluster(folder, options=[WITH_REDIS]) as cluster:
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
