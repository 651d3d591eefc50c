"""A sharded cluster with its clients, and the procedures of the manual for it."""

import random
import re
import shutil
import zlib

import steps
from backups import run
from hosts import Hosts
from kvcluster import KVD
from kvctl_process import Staying
from ledgers import LOST, SAVED
from life import Life
from services import APP, Counter, sharded_services
from shards import SLOTS, slot_of
from shards_kvctl import objects

# One client of each router, and a lock and a watch on shard 1.
FEW_SERVICES = {"libkv-counter", "python-counter", "node-counter", "redis-cluster", "libkv-lock",
                "libkv-watch"}


class ShardedLife(Life):
    """`hosts` is shard 1. The short form has shards of one node, few clients and little data."""

    def __init__(self, folder, chance, is_long):
        super().__init__(folder, chance)
        self.is_long = is_long
        self.shards = {}
        self.n_founded = 0

    def begin(self, release, node_package):
        self.hosts = self.shards[1] = self.found(release)
        self.hosts.operate("shard", "init", "--home", APP, "--home", "etcd-writer/")
        self.connect()
        self.fill()
        grow(self, release)
        endpoints = ",".join(shard.endpoints() for shard in self.clusters())
        self.enter_context(Staying(endpoints, self.folder, "shard", "controller"))
        self.services = [service for service in sharded_services(self, node_package)
                         if self.is_long or service.name in FEW_SERVICES]
        self.change_setting()
        self.start_services()

    def found(self, release=None):
        """Starts an empty cluster at new addresses."""
        self.n_founded += 1
        folder = self.folder / f"cluster{self.n_founded}"
        folder.mkdir()
        return self.enter_context(
            Hosts(folder, release, 3 if self.is_long else 1, ["--sharded"], self.folder / "certs"))

    def clusters(self):
        return list(self.shards.values())

    def fill(self):
        self.fill_schedule(random.Random(0))
        self.write_blobs(b"blobs/%d" % n for n in range(2000 if self.is_long else 100))

    def write_blobs(self, keys):
        for key in keys:
            value = self.chance.randbytes(8192)
            self.client.put(key, value)
            self.checksums[key] = zlib.crc32(value)

    def owners(self):
        return {slot: shard["shard"] for shard in objects(self.hosts, "shard", "list")[0]["shards"]
                for first, last in shard["ranges"] for slot in range(first, last + 1)}


def upgrade(life):
    """operations/shards.md#when-something-fails"""
    for shard in life.clusters():
        steps.restart_with_this_build(life, shard)
        shard.operate("cluster", "upgrade")
        life.settle()
    life.start_services()


def grow(life, release=None):
    """operations/shards.md#grow-and-shrink"""
    shard = life.found(release)
    life.shards[objects(life.hosts, "shard", "add", shard.endpoints())[0]["shard"]] = shard
    life.hosts.operate("shard", "rebalance")


def shrink(life):
    """operations/shards.md#grow-and-shrink"""
    number = min(set(life.shards) - {1})
    life.hosts.operate("shard", "remove", number, "--grace=1s")
    life.shards.pop(number).retire()


def lose_shard(life, number, meanwhile=None):
    """Saves a set, moves slots to the shard, and loses it. One counter is on a healthy shard."""
    value, is_saved = life.values[-1], number in life.shards
    life.mark(SAVED)
    saved = objects(life.hosts, "snapshot", "save", life.folder)[0]["set"]
    if meanwhile:
        meanwhile(life)
    spared, *hit = life.chance.sample([one for one in life.running if isinstance(one, Counter)], 3)
    first = life.chance.randrange(SLOTS - 2000)
    slots = [f"{first}-{first + 2000}", slot_of("schedule"), *(slot_of(one.name) for one in hit)]
    life.hosts.operate("shard", "move", ",".join(map(str, slots)), "--to", number)
    healthy = min(set(life.shards) - {number})
    life.hosts.operate("shard", "move", slot_of(spared.name), "--to", healthy)
    owners = life.owners()
    life.write_blobs(key for key in list(life.checksums)[-50:] if owners[slot_of(key)] != number)
    life.advance()

    for host in life.shards[number]:
        host.lose()
    for service in life.running:
        if service in hit or service.is_spread or (number == 1 and service is not spared):
            service.ledger.mark(LOST)
    life.wait_working(services=[spared])
    if is_saved:
        restore(life.shards[number], saved, number)
    else:
        life.shards[number].retire()
        life.shards[number] = life.found()
    life.hosts.operate("shard", "repair", "--from", saved,
                       *(f"{n}={shard.endpoints()}" for n, shard in life.shards.items()))
    shutil.rmtree(saved)
    assert life.owners() == owners
    if number == 1:
        life.values.append(value)
    life.client.close()
    life.connect()


def restore(shard, saved, number):
    first, *others = shard
    instructions, _ = run(KVD, "restore", saved, "--shard", number, "--data-dir", first.directory)
    first.membership = ["--node-id=" + re.search(r"--node-id (\d+)", instructions)[1]]
    first.start()
    for host in others:
        host.join(first)
    shard.operate("member", "wait", "--voters", len(shard.nodes))


def lose_new_shard(life):
    """operations/backup.md#slots-that-have-moved-since-the-set"""
    lose_shard(life, len(life.shards) + 1, grow)


def lose_shard_1(life):
    """operations/backup.md#restore-shards"""
    lose_shard(life, 1)


def lose_last_shard(life):
    """operations/backup.md#restore-shards"""
    lose_shard(life, max(life.shards))


def choose_steps(life):
    if not life.is_long:
        return [lose_new_shard, shrink, lose_shard_1]
    later = [grow, shrink, lose_shard_1, lose_last_shard, steps.replace_member]
    life.chance.shuffle(later)
    return [upgrade, lose_new_shard, *later]
