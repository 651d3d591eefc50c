"""The commands of docs/operations/members.md, typed in as they stand: only hosts, ports and data
directories are those of this test."""

import os
import pathlib
import re
import subprocess

import pytest
from kvcluster import HOST, KVCTL, KVD, PATIENCE_S, ROOT, free_ports, wait_until

BLOCK = re.compile(r"^```sh\n(.*?)^```$", re.MULTILINE | re.DOTALL)
PAGE = ROOT / "docs" / "operations" / "members.md"


def block(words):
    """The one that has these words."""
    found = [text for text in BLOCK.findall(PAGE.read_text()) if words in text]
    assert len(found) == 1, words
    return found[0]


class Hosts:
    """node1.example and so on: each has ports of its own here, and a directory for /var/lib/kvd."""

    def __init__(self, folder):
        self.folder = folder
        programs = folder / "bin"
        programs.mkdir()
        for program in KVCTL, KVD:
            (programs / pathlib.Path(program).name).symlink_to(program)
        self.path = f"{programs}:{os.environ['PATH']}"
        self.ports = {}
        self.processes = {}

    def port(self, host, usual):
        if host not in self.ports:
            self.ports[host] = dict(zip(("4700", "4701"), free_ports(2)))
        return self.ports[host][usual]

    def translate(self, text, host):
        text = text.replace("0.0.0.0", f"{host}.example")
        text = text.replace("/var/lib/kvd", str(self.folder / host))
        return re.sub(r"(node\d)\.example:(470[01])",
                      lambda name: f"{HOST}:{self.port(name[1], name[2])}", text)

    def environment(self):
        endpoints = ",".join(f"{HOST}:{ports['4700']}" for ports in self.ports.values())
        return {**os.environ, "PATH": self.path, "KVCTL_ENDPOINTS": endpoints,
                "KVD_HTTP_LISTEN": ""}

    def start(self, host, text):
        """In a terminal of this host, where it stays."""
        with open(self.folder / f"{host}.log", "ab") as log:
            self.processes[host] = subprocess.Popen(
                ["bash", "-c", f"exec {self.translate(text, host)}"], env=self.environment(),
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def type_in(self, text):
        result = subprocess.run(
            ["bash", "-ec", self.translate(text, "")], env=self.environment(),
            capture_output=True, text=True, timeout=PATIENCE_S)
        assert result.returncode == 0, result
        return result.stdout

    def kill(self, host):
        self.processes[host].kill()
        self.processes[host].wait()

    def become(self, *voters):
        def lists_them():
            listed = subprocess.run(["kvctl", "member", "list"], env=self.environment(),
                                    capture_output=True, text=True).stdout
            return re.findall(r"^node (\d+):.*\bvoter\b", listed, re.M) == [*map(str, voters)] \
                and "standby" not in listed

        wait_until(lists_them, f"the voters are {voters}")


@pytest.fixture
def hosts(tmp_path):
    found = Hosts(tmp_path)
    yield found
    for host in found.processes:
        found.kill(host)


def test_from_one_to_three_to_five(hosts):
    """Then the third is lost, and replaced."""
    first = block("--peer-address node1.example")
    add = block("--peer-address node2.example")
    replace = block("--replaces 3 ")
    hosts.start("node1", first)
    hosts.become(1)
    hosts.type_in("kvctl put color blue")
    for last in 3, 5:
        for number in last - 1, last:
            host = f"node{number}"
            hosts.start(host, add.replace("node2", host))
            wait_until(lambda: f"node {number}:" in hosts.type_in("kvctl member list"), host)
        hosts.become(*range(1, last + 1))
    hosts.type_in(block("member update"))
    hosts.kill("node3")
    hosts.start("node6", replace)
    hosts.type_in(block("member wait"))
    hosts.become(1, 2, 4, 5, 6)
    # It is gone already.
    hosts.type_in(block("member remove"))
    assert hosts.type_in("kvctl get color").strip() == "blue"
