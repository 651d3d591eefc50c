"""The hosts that the commands of the manual name, on loopback."""

import os
import pathlib
import re
import subprocess

from kvcluster import HOST, KVCTL, KVD, PATIENCE_S, free_ports, wait_until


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
        return re.sub(r"(\w+\d)\.example:(470[01])",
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
                cwd=self.folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def type_in(self, text, host=""):
        result = subprocess.run(
            ["bash", "-ec", self.translate(text, host)], env=self.environment(), cwd=self.folder,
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
