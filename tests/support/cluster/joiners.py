"""Nodes that join a cluster with kvd --join, and what kvctl says about its members."""

import subprocess

import ended
from kvcluster import (HOST, KVD, PATIENCE_S, SMALL_SEGMENTS, Client, for_any_host, kv, run_kvctl,
                       wait_until)
from ports import free_ports


class Joiner:
    """A node that is started with --join, or alone."""

    def __init__(self, folder, name):
        self.directory = folder / name
        self.log = folder / f"{name}.log"
        self.client_port, self.peer_port = free_ports(2)
        self.peer = f"{HOST}:{self.peer_port}"
        self.process = None

    def start(self, *options):
        command = [KVD, SMALL_SEGMENTS, "--cluster=test", f"--data-dir={self.directory}",
                   f"--peer-listen={self.peer}", f"--client-listen={HOST}:{self.client_port}",
                   "--http-listen=", *options]
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(
                for_any_host(command), stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return self

    def join(self, member, *options):
        return self.start(f"--join={member.peer}", *options)

    def ends_with(self, code):
        assert self.process.wait(PATIENCE_S) == code, self.log.read_text()
        return self.log.read_text().strip().splitlines()[-1]

    def kill(self):
        self.process.kill()
        self.process.wait()


class Joiners:
    """Makes nodes, and ends them with the block."""

    def __init__(self, folder):
        self.folder = folder
        self.nodes = []

    def new(self, name=None):
        self.nodes.append(Joiner(self.folder, name or f"n{len(self.nodes) + 1}"))
        return self.nodes[-1]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        started = [node for node in self.nodes if node.process]
        ended.end_all([node.process for node in started])
        for node in started:
            if node.process.returncode not in (1, 4, 7):
                ended.judge(node.process, node.log)


def kvctl(nodes, *words):
    result = run_kvctl(",".join(f"{HOST}:{node.client_port}" for node in nodes), *words)
    return result.returncode, (result.stdout + result.stderr).strip()


def members(node):
    """Ids, with an s behind a standby's; None: it does not answer."""
    try:
        reply = Client(node.client_port).call(member_list=kv.MemberList())
    except OSError:
        return None
    listed = reply.member_list.members
    return " ".join(f"{each.node_id}{'s' if each.role == 'standby' else ''}" for each in listed)


def become(node, wanted):
    wait_until(lambda: members(node) == wanted, f"the members are {wanted}")


def put(nodes, key):
    wait_until(lambda: kvctl(nodes, "put", key, "1")[0] == 0, f"{key} is written")


def start_founders(nodes):
    """Starts them as the members of a new cluster. Returns the option that lists them."""
    option = "--members=" + ",".join(f"{i}={node.peer}" for i, node in enumerate(nodes, 1))
    for i, node in enumerate(nodes, 1):
        node.start(f"--node-id={i}", option)
    return option
