"""Each member of a cluster is replaced, while a program writes and leaders die."""

import json
import os
import pathlib
import shutil
import signal
import subprocess
from typing import List, Optional, Set

import pytest
from deployed import Cluster, ended
from kvcluster import HOST, KVD, PATIENCE_S, free_ports, run_kvctl, wait_until
from programs import LibkvLoad


class Node:
    """A process of kvd that can be killed and started again as it was."""

    def __init__(self, command: List[str], log: pathlib.Path, pid: int = 0) -> None:
        self.command = command
        self.log = log
        self.pid = pid
        self.process: Optional[subprocess.Popen] = None

    def option(self, name: str) -> str:
        start = f"--{name}="
        return next(word[len(start):] for word in self.command if word.startswith(start))

    def start(self) -> None:
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(
                self.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.pid = self.process.pid

    def has_ended(self) -> bool:
        return ended(self.pid)

    def kill(self) -> None:
        os.kill(self.pid, signal.SIGKILL)
        wait_until(self.has_ended, "it has ended")


class Members:
    """The nodes that deploy/up started, and those that came for them."""

    def __init__(self, cluster: Cluster, folder: pathlib.Path) -> None:
        self.folder = folder
        self.nodes = {}
        self.last_id = cluster.nodes
        for number, pid in enumerate(cluster.pids(), 1):
            words = pathlib.Path(f"/proc/{pid}/cmdline").read_text().split("\0")[:-1]
            self.nodes[number] = Node(words, folder / f"{number}.log", pid)

    def endpoints(self) -> str:
        return ",".join(node.option("client-listen") for node in self.nodes.values())

    def list(self) -> List[dict]:
        """Empty: none answers now."""
        answer = run_kvctl(self.endpoints(), "member", "list", "--json")
        return json.loads(answer.stdout) if answer.returncode == 0 else []

    def voters(self) -> Set[int]:
        return {member["node_id"] for member in self.list() if member["role"] == "voter"}

    def leader(self) -> Optional[int]:
        return next((member["node_id"] for member in self.list() if member["leader"]), None)

    def lose(self, number: int) -> None:
        """Its machine is gone, with all files."""
        node = self.nodes.pop(number)
        node.kill()
        shutil.rmtree(node.option("data-dir"))

    def replace(self, number: int) -> None:
        """Starts a node for its place, and returns as soon as that one is a member."""
        new = self.last_id = self.last_id + 1
        client, peer = (f"{HOST}:{port}" for port in free_ports(2))
        member = next(iter(self.nodes.values())).option("peer-listen")
        command = [
            KVD, "--cluster=local", f"--data-dir={self.folder / str(new)}", f"--join={member}",
            f"--replaces={number}", f"--client-listen={client}", f"--peer-listen={peer}",
            "--http-listen="]
        node = Node(command, self.folder / f"{new}.log")
        node.start()
        wait_until(
            lambda: new in {member["node_id"] for member in self.list()}, f"node {new} is added")
        self.nodes[new] = node

    def stop(self) -> None:
        for node in self.nodes.values():
            if node.process:
                node.process.kill()
                node.process.wait()


@pytest.fixture
def members(tmp_path):
    cluster = Cluster(tmp_path / "run", 3)
    started = cluster.up()
    assert started.returncode == 0, started.stdout + started.stderr
    found = Members(cluster, tmp_path)
    yield found
    found.stop()
    cluster.down("--purge")


def test_each_member_is_replaced(members, tmp_path):
    """Two of them with their machines lost, one as it runs. Each time the leader is killed before
    the new node has all. No request fails, and no acknowledged write is lost."""
    # No majority is left until the leader has read its log again, which a busy host makes slow.
    load = LibkvLoad(members, 8, f"deadline_ms={PATIENCE_S * 1000}")
    for number in 1, 2, 3:
        if number != 2:
            members.lose(number)
        members.replace(number)
        leader = wait_until(members.leader, "another leads")
        members.nodes[leader].kill()
        members.nodes[leader].start()
        wanted = set(members.nodes) - {number}
        wait_until(lambda: members.voters() == wanted, f"the voters are {wanted}")
        if number == 2:
            replaced = members.nodes.pop(number)
            wait_until(replaced.has_ended, "the replaced node ends")
    load.finish(appends_min=100)
