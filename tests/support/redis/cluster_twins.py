"""kvd's shards and a real Redis Cluster, with one interface. Each has three shards of three nodes.
The third shard gets its slots in grow()."""

import contextlib
import os
import subprocess

from kvcluster import HOST, wait_until
from ports import free_ports
from redis_content import listens
from resp import Resp, decode, say
from shards import Shards
from shards_kvctl import ok, turn_users_on


def answer(node, line):
    with Resp((HOST, node.ports["redis"])) as client:
        if password := os.getenv("REDISCLI_AUTH"):
            say(client, f"auth {password}")
        return decode(say(client, line))


class KvdTwin:
    SHARD_OF_SLOT_0 = 1

    def __init__(self, folder, stack: contextlib.ExitStack):
        self.shards = stack.enter_context(Shards(folder, 3, nodes=3, joined=False))
        ok(self.shards, "shard", "init")
        ok(self.shards, "shard", "on")
        self.grow(2)
        self.controller = self.shards.controller()

    def require_password(self):
        """Returns the password."""
        file = self.shards.directory / "password"
        self.controller.process.terminate()
        file.write_text("secret")
        ok(self.shards, "user", "add", "default", "--role=root", "--new-password-file", file)
        self.shards.controller(*turn_users_on(self.shards, file))
        for node in (node for number in (1, 2, 3) for node in self.nodes(number)):
            wait_until(lambda: "snapshot_taken" in node.log.read_text(), "the users are saved")
        return "secret"

    def grow(self, number=3):
        ok(self.shards, "shard", "add", self.shards[number].endpoints())
        ok(self.shards, "shard", "rebalance")

    def give_back(self, count):
        """Moves the first slots of shard 2 to shard 1."""
        ok(self.shards, "shard", "move", f"8192-{8191 + count}", "--to=1")

    def nodes(self, number):
        """The first is the master."""
        leader = self.shards[number].leader()
        return sorted(self.shards[number].nodes.values(), key=lambda node: node is not leader)


class RedisNode:
    def __init__(self, folder):
        self.ports = dict(zip(("redis", "bus"), free_ports(2)))
        self.folder = folder / str(self.ports["redis"])
        self.folder.mkdir()
        self.start()

    def start(self):
        password = os.getenv("REDISCLI_AUTH", "")
        options = {"bind": HOST, "port": self.ports["redis"], "cluster-port": self.ports["bus"],
                   "save": "", "logfile": "log", "repl-diskless-sync-delay": 0,
                   "repl-ping-replica-period": 1, "cluster-enabled": "yes",
                   "cluster-node-timeout": 3000, "cluster-allow-replica-migration": "no",
                   "cluster-replica-no-failover": "yes",
                   # By default, all shards stop when one fails.
                   "cluster-require-full-coverage": "no", "requirepass": password,
                   "masterauth": password}
        words = [word for name, value in options.items() for word in (f"--{name}", str(value))]
        self.process = subprocess.Popen(["redis-server", *words], cwd=self.folder)
        wait_until(lambda: listens(self.ports["redis"]), "redis-server listens")

    def kill(self):
        self.process.kill()
        self.process.wait()


class RedisTwin:
    SHARD_OF_SLOT_0 = 3  # after grow()

    def __init__(self, folder, stack: contextlib.ExitStack):
        self.all = []
        for epoch in range(1, 10):
            self.all.append(node := RedisNode(folder))
            stack.callback(node.kill)
            assert answer(node, f"cluster set-config-epoch {epoch}") == b"OK"
        for number, slots in (1, "0 8191"), (2, "8192 16383"):
            assert answer(self.nodes(number)[0], f"cluster addslotsrange {slots}") == b"OK"
        for node in self.all[1:]:
            answer(self.all[0], f"cluster meet {HOST} {node.ports['redis']} {node.ports['bus']}")
        for master, *replicas in map(self.nodes, (1, 2, 3)):
            line = "cluster replicate " + answer(master, "cluster myid").decode()
            for replica in replicas:
                wait_until(lambda: answer(replica, line) == b"OK", "the nodes have met")
        self.settle()

    def settle(self):
        def agree():
            maps = [[[*run[:3], *sorted(run[3:])] for run in answer(node, "cluster slots")]
                    for node in self.all]
            return (all(each == maps[0] for each in maps) and set(map(len, maps[0])) == {5} and
                    all(b"state:ok" in answer(node, "cluster info") and
                        answer(node, "cluster nodes").count(b"slave") == 6 for node in self.all))

        wait_until(agree, "the nodes agree")

    def require_password(self):
        for node in self.all:
            assert answer(node, "config set requirepass secret masterauth secret") == b"OK"
        return "secret"

    def manage(self, verb, *options):
        seed = f"{HOST}:{self.all[0].ports['redis']}"
        subprocess.run(["redis-cli", "--cluster", verb, seed, "--cluster-yes", *options],
                       check=True, stdout=subprocess.DEVNULL)
        self.settle()

    def grow(self):
        """Each slot takes several syncs, so the new shard gets a small share."""
        weight = answer(self.nodes(3)[0], "cluster myid") + b"=0.1"
        self.manage("rebalance", "--cluster-weight", weight, "--cluster-use-empty-masters")

    def give_back(self, count):
        target, source = (answer(self.nodes(number)[0], "cluster myid") for number in (1, 2))
        self.manage("reshard", "--cluster-from", source, "--cluster-to", target,
                    "--cluster-slots", str(count))

    def nodes(self, number):
        return self.all[3 * number - 3:3 * number]
