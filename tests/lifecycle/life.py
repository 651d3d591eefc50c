"""A cluster with its data and its running clients, and what must hold after each step."""

import contextlib
import random
import time
import zlib

import ledgers
import released
from hosts import Hosts
from kvcluster import MIB, PATIENCE_S, select_pause, wait_until
from pythoncase import kvd
from services import SETTING, LibraryHolder, all_services

RECOVERY_S = 30
FULLNESS = 0.8
BLOB_BYTES = MIB // 2
# Machine versions count long members of a sorted set differently.
MEMBER_BYTES, MEMBERS, MEMBERS_PER_CALL = 1000, 6000, 250


def sure_limit(status):
    """Returns the data limit in force, less its uncertainty. The setting data-room follows the
    leader's memory, which grows by 2 MiB at a time, and may lag by 1/64."""
    room = status.data_room_bytes
    return room - 2 * MIB - room // 64 if room else status.data_limit_bytes


class Life(contextlib.ExitStack):
    def __init__(self, folder, chance):
        super().__init__()
        self.folder, self.chance = folder, chance
        self.values = []  # that SETTING has had, in order
        self.running = []
        self.checksums = {}  # of the data that no client writes

    def begin(self, release, node_package):
        self.hosts = self.enter_context(Hosts(self.folder, release))
        self.connect()
        self.services = list(all_services(self, node_package))
        self.fill()
        self.change_setting()
        self.start_services()

    def connect(self):
        """Opens the test's own client. Each cluster gets a new one, so that a library that cannot
        follow a restore fails in the services."""
        self.client = self.enter_context(kvd.Client(self.hosts.endpoints(), timeout=PATIENCE_S))

    def clusters(self):
        return [self.hosts]

    def status(self):
        return self.hosts.leader().ask_status()

    def fill_schedule(self, source):
        for first in range(0, MEMBERS, MEMBERS_PER_CALL):
            members = {source.randbytes(MEMBER_BYTES): first + i for i in range(MEMBERS_PER_CALL)}
            self.client.zset_add("schedule", members)
            self.checksums.update({score: zlib.crc32(name) for name, score in members.items()})

    def fill(self):
        source = random.Random(0)
        self.fill_schedule(source)
        self.fill_blobs(source)

    def fill_blobs(self, source):
        leader = self.hosts.leader()
        while (status := leader.ask_status()).used_bytes < FULLNESS * sure_limit(status):
            key, value = b"blobs/%d" % len(self.checksums), source.randbytes(BLOB_BYTES)
            self.client.put(key, value)
            self.checksums[key] = zlib.crc32(value)

    def delete_for_good(self, prefix):
        """Deletes keys with their history."""
        self.hosts.operate("del", "--prefix", prefix)
        self.checksums = {key: checksum for key, checksum in self.checksums.items()
                          if not (isinstance(key, bytes) and key.startswith(prefix.encode()))}
        self.change_setting()
        self.wait_working()
        self.hosts.operate("compact", self.client.entry(SETTING).mod_revision)

    def check_data(self):
        found = {each.score: zlib.crc32(each.member) for each in self.client.zset_range("schedule")}
        for entry in self.client.range(kvd.prefix("blobs/")):
            found[entry.key] = zlib.crc32(entry.value)
        assert found == self.checksums, "data that no client writes has changed"

    def start_services(self):
        """Starts the clients whose API exists now, with TLS if the nodes have it."""
        version = self.status().active_machine_version or released.FIRST.machine_version
        environment = {"KVCTL_ENDPOINTS": self.hosts.endpoints(),
                       "REDIS_PORTS": ",".join(str(host.redis_port) for host in self.hosts)}
        if version > released.FIRST.machine_version:
            # Without the second variable, redis-py reads the system's CAs for each connection.
            environment["KVCTL_CA"] = environment["SSL_CERT_FILE"] = str(self.hosts.ca)
        for service in self.services:
            if not service.process and service.since.machine_version <= version:
                service.start(environment)
                self.callback(service.stop)
                self.running.append(service)
                # Interpreters that all start at once would starve the nodes of a small host.
                wait_until(lambda: service.ledger.entries() or service.works(0), service)

    def mark(self, word):
        for service in self.running:
            service.ledger.mark(word)

    def change_setting(self):
        self.values.append(f"v{len(self.values):03}")
        self.client.put(SETTING, self.values[-1])

    def advance(self):
        """Gives each client something to lose: a new value, a new lock, or further writes."""
        self.change_setting()
        for service in self.running:
            if isinstance(service, LibraryHolder):
                service.acquire_again()
        self.wait_working()

    def wait_working(self, deadline=None, services=None):
        deadline = deadline or time.monotonic() + RECOVERY_S
        waiting = {service: service.ledger.count(service.progress)
                   for service in services or self.running}
        while waiting := {each: count for each, count in waiting.items() if not each.works(count)}:
            assert time.monotonic() < deadline, "\n".join(
                [f"stuck or stale after {RECOVERY_S} s, with the value {self.values[-1]}:",
                 *map(str, waiting)])
            select_pause(0.2)

    def settle(self):
        """Checks the end of a step. The first wait has no new value to wake a stale client."""
        deadline = time.monotonic() + RECOVERY_S
        self.wait_working(deadline)
        self.change_setting()
        self.wait_working(deadline)
        self.mark(ledgers.SETTLED)
        for service in self.running:
            try:
                service.check()
            except AssertionError as error:
                raise AssertionError(f"{service.ledger.path}: {error}") from None
        self.check_data()
        for hosts in self.clusters():
            hosts.wait_serving()
            for host in hosts:
                assert host.peak_bytes() <= hosts.limit_bytes, f"the memory of {host.directory}"
