"""Three nodes behind one address: HAProxy gives each new connection to the next Redis port."""

import csv
import os
import shutil
import socket
import subprocess
from collections.abc import Sequence
from pathlib import Path

from kvcluster import HOST, Cluster, Node, wait_until
from ports import free_ports
from redis_server import accepts

CONFIGURATION = """\
global
    maxconn 400
    stats socket unix@haproxy.sock

listen redis
    mode tcp
    bind {host}:{port}
    balance roundrobin
    timeout connect 2s
    # Subscribers and blocking pops are silent for long. Keepalives find dead peers.
    timeout client 24d
    timeout server 24d
    option tcpka
    # A connection that a node refuses goes to the next one.
    retries 3
    option redispatch 1
    option httpchk GET /ready
    default-server check inter 1s downinter 250ms fall 5 rise 1 on-marked-down shutdown-sessions
"""


def system_program(name: str) -> str:
    """Debian has servers in /usr/sbin, which is not in the PATH of each user."""
    path = shutil.which(name, path=os.environ["PATH"] + ":/usr/sbin")
    assert path, f"{name} is missing: deploy/deps --clients installs it"
    return path


class BalancedNode(Node):
    """Keeps its Redis port and its HTTP port through restarts."""

    def __init__(self, cluster: Cluster, number: int) -> None:
        super().__init__(cluster, number)
        self.redis_port, self.http_port = free_ports(2)

    def command(self, *options: str) -> list[str]:
        return super().command(f"--redis-listen={HOST}:{self.redis_port}",
                               f"--http-listen={HOST}:{self.http_port}", *options)


class BalancedCluster(Cluster):
    """Has the setting redis-wide. Clients of Redis connect to `port`."""

    node_class = BalancedNode

    def __init__(self, directory: Path, options: Sequence[str] = ()) -> None:
        super().__init__(directory, options=["--redis-wide", *options])
        [self.port] = free_ports(1)
        self.ports = {"redis": self.port}  # as a node has them
        self.haproxy: subprocess.Popen[bytes] | None = None

    def __enter__(self) -> "BalancedCluster":
        try:
            super().__enter__()
            self.start_haproxy()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        if self.haproxy:
            self.haproxy.kill()
            self.haproxy.wait()
        super().__exit__()

    def start_haproxy(self) -> None:
        servers = [f"    server node{number} {HOST}:{node.redis_port} port {node.http_port}\n"
                   for number, node in self.nodes.items()]
        (self.directory / "haproxy.cfg").write_text(
            CONFIGURATION.format(host=HOST, port=self.port) + "".join(servers))
        log = self.directory / "haproxy.log"
        with open(log, "ab") as file:
            process = self.haproxy = subprocess.Popen(
                [system_program("haproxy"), "-db", "-f", "haproxy.cfg"], cwd=self.directory,
                stdin=subprocess.DEVNULL, stdout=file, stderr=file)
        wait_until(lambda: accepts(self.directory / "haproxy.sock") or process.poll() is not None,
                   "HAProxy listens")
        assert process.poll() is None, log.read_text()
        # Until a node has passed a check, one failed check ends its connections, despite `fall 5`.
        wait_until(lambda: all(self.row_of(node)["status"] == "UP" for node in self.nodes.values()),
                   "each node has passed a check")

    def row_of(self, node: Node) -> dict[str, str]:
        """Returns HAProxy's statistics of the node."""
        with socket.socket(socket.AF_UNIX) as stats:
            stats.connect(str(self.directory / "haproxy.sock"))
            stats.sendall(b"show stat\n")
            with stats.makefile() as file:
                rows = list(csv.DictReader(file))
        return next(row for row in rows if row["svname"] == f"node{node.number}")

    def is_in_use(self, node: Node) -> bool:
        return self.row_of(node)["status"].startswith("UP")

    def connections_at(self, node: Node) -> int:
        return int(self.row_of(node)["scur"])
