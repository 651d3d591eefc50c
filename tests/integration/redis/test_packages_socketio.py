"""socket.io with its adapters for redis: no message between two servers is lost, repeated or out of
order while leaders are killed."""

import shutil
import subprocess
from pathlib import Path

from kvcluster import HOST, WITH_REDIS, Cluster, kv, wait_until
from node_package import link_modules
from redis_failovers import run_through_balancer
from resp import Resp, decode

PROGRAM = Path(__file__).with_name("socketio")
KILLS = 3


def test_servers_at_different_nodes_chat_while_leaders_die(tmp_path):
    project = shutil.copytree(PROGRAM, tmp_path / "project")
    link_modules(PROGRAM, project)
    with Cluster(tmp_path, options=[WITH_REDIS]) as cluster:
        victim, homes = cluster.leader(), cluster.followers()
        first, second = (str(node.ports["redis"]) for node in homes)
        ports = {"plain": [first, second], "sharded": [first, second], "together": [first, first]}
        programs = [subprocess.Popen(["node", "chat.js", name, *two], cwd=project)
                    for name, two in ports.items()]

        def rounds():
            assert [program.poll() for program in programs] == [None] * len(programs)
            return [int(n or 0) for n in decode(client.call("MGET", *ports))]

        def wait_for_rounds():
            before = rounds()
            wait_until(lambda: all(a > b + 2 for a, b in zip(rounds(), before)), "all go on", 60)

        def victim_leads():
            leader = cluster.leader()
            if leader is not victim:
                leader.client().call(leader_transfer=kv.LeaderTransfer(node_id=victim.number))
            return leader is victim

        try:
            with Resp((HOST, int(first)), timeout_s=60) as client:
                for _ in range(KILLS):
                    wait_until(victim_leads, "the third node leads")
                    wait_for_rounds()
                    victim.kill()
                    wait_for_rounds()
                    victim.start()
                    wait_until(victim.serves, "the node is back")
                client.call("SET", "stop", 1)
            assert [program.wait(60) for program in programs] == [0] * len(programs)
        finally:
            for program in programs:
                program.kill()
                program.wait()


def test_servers_behind_a_balancer_chat_while_leaders_die(tmp_path):
    link_modules(PROGRAM, tmp_path)
    run_through_balancer(tmp_path, ["node", PROGRAM / "chat.js"], ["plain", "sharded"])
