"""The clients of the cluster. Each is a process that starts once, and prints its ledger.

To add a client, write its program, choose or derive its class, and name it in common_services().
"""

import contextlib
import json
import os
import pathlib
import subprocess
import sys

import ended
import ledgers
import released
from dynamo import Dynamo, Table
from dynamo_streams import with_stream
from kvcluster import BUILD, KVCTL, PATIENCE_S
from pythoncase import kvd

PROGRAMS = pathlib.Path(__file__).parent / "clients"
# The rollback takes this prefix. It has the configuration and the locks.
APP = "app/"
CONFIG = APP + "config/"
SETTING = CONFIG + "setting"
AFTER_TWELFTH = released.Release("0.13.0", None, released.TWELFTH.machine_version + 1)


class Service:
    """since: the first release with the client's API."""

    progress = None  # the entry that the client repeats while it works
    process = None
    is_spread = False  # its keys lie on all shards

    def __init__(self, life, name, *command, since=released.FIRST):
        self.life, self.name, self.command, self.since = life, name, command, since
        self.folder = life.folder / name
        self.errors = self.folder / "errors"
        self.folder.mkdir()

    def start(self, environment):
        self.prepare()
        self.ledger = ledgers.Ledger(self.folder / "ledger")
        with open(self.ledger.path, "a") as ledger, open(self.errors, "w") as errors:
            self.process = subprocess.Popen(
                [*map(str, self.command)], cwd=self.folder, env={**os.environ, **environment},
                stdin=subprocess.DEVNULL, stdout=ledger, stderr=errors)

    def stop(self):
        """Sends SIGTERM, which kvctl passes on to its command."""
        self.process.terminate()
        try:
            self.process.wait(PATIENCE_S)
        finally:
            self.process.kill()
        ended.judge(self.process, self.errors)

    def works(self, progress_before):
        """Tells whether a request has begun and succeeded since that count of `progress`."""
        if self.process.poll() is not None:
            assert self.may_have_ended(), f"exit code {self.process.returncode} of {self}"
            return True
        if self.progress and self.ledger.count(self.progress) < progress_before + 2:
            return False
        return self.is_current()

    def __str__(self):
        lines = [line for path in (self.ledger.path, self.errors)
                 for line in path.read_text().splitlines()[-4:]]
        return "\n    ".join([f"{self.name}:", *lines])

    def prepare(self):
        """Does what an operator does before the client's start."""

    def may_have_ended(self):
        """Tells whether the client had a reason to end, and has named it."""
        return False

    def is_current(self):
        """Tells whether the client's view agrees with the cluster."""
        return True

    def check(self):
        """Checks the whole ledger."""
        raise NotImplementedError


class Configured(Service):
    def is_current(self):
        return self.ledger.last("value") == self.life.values[-1]

    def check(self):
        ledgers.check_values(self.ledger.entries(), self.life.values)


class Rendered(Configured):
    def prepare(self):
        (self.folder / "template").write_text(f'value {{{{ key "{SETTING}" }}}}\n')


class Watcher(Service):
    def is_current(self):
        return self.ledger.last("read", "event") == self.life.values[-1]

    def check(self):
        ledgers.check_watch(self.ledger.entries())


class Counter(Service):
    progress = "acknowledged"

    def check(self):
        ledgers.check_counter(self.ledger.entries())


def lock_of(name):
    return f"{APP}locks/{name}"


class Holder(Service):
    progress = "holds"

    def is_current(self):
        queue = self.life.client.range(kvd.prefix(lock_of(self.name) + "/"))
        tokens = [str(entry.create_revision) for entry in queue if entry.lease_id]
        return tokens == [self.ledger.last("holds")]

    def check(self):
        ledgers.check_lock(self.ledger.entries())


class LibraryHolder(Holder):
    released_token = None

    def acquire_again(self):
        """Makes the client release its lock, and acquire it with a new lease."""
        self.released_token = self.ledger.last("holds")
        (self.folder / "release").touch()

    def is_current(self):
        return self.ledger.last("holds") != self.released_token and super().is_current()


class KvctlHolder(Holder):
    def may_have_ended(self):
        return (self.ledger.count(ledgers.LOST) and self.process.returncode == 3
                and "the command is ended" in self.errors.read_text())


class Renewer(Service):
    progress = "renewed"

    def check(self):
        ledgers.check_lock(self.ledger.entries())


class Writer(Service):
    """Stores numbered items, by default as keys below its name."""

    progress = "acknowledged"
    is_cache = False

    def stored(self):
        return [entry.value for entry in self.life.client.range(kvd.prefix(self.name + "/"))]

    def check(self):
        entries = self.ledger.entries()
        ledgers.check_items(entries, [*map(int, self.stored())], self.is_cache)


class SpreadWriter(Writer):
    is_spread = True


class DocumentWriter(Writer):
    def prepare(self):
        self.life.client.put(self.name, '{"items": []}')

    def stored(self):
        [entry] = self.life.client.range(kvd.prefix(self.name))
        return json.loads(entry.value)["items"]


class Cache(Writer):
    is_cache = True

    def prepare(self):
        self.life.hosts.operate("config", "set", "cache-prefix", self.name + "/")


class Queue(Writer):
    progress = "finished"

    def stored(self):
        txn = kvd.Transaction()
        lists = [txn.then.list_range(f"{self.name}/{name}") for name in ("jobs", "working", "done")]
        self.life.client.commit(txn)
        return [job for jobs in lists for job in jobs.value]


class TableWriter(Writer):
    def connect(self):
        return contextlib.closing(self.life.hosts.leader().connect(Dynamo))

    def prepare(self):
        with self.connect() as db:
            db.create({"TableName": self.name}, id="N")

    def stored(self):
        with self.connect() as db:
            return [item["id"]["N"] for item in Table(db, self.name).items()]


class StreamConsumer(TableWriter):
    """Writes a table, and reads its stream at another node."""

    progress = "record"

    def prepare(self):
        with self.connect() as db:
            db.create({"TableName": self.name, **with_stream()}, id="N")

    def check(self):
        super().check()
        ledgers.check_records(self.ledger.entries(), [*map(int, self.stored())])


def of_api(life, kind, name, since, key=None):
    return kind(life, name, sys.executable, "-B", PROGRAMS / "apis.py", name, key or name,
                since=since)


def common_services(life, node_package):
    yield Configured(life, "kvctl-run", KVCTL, "run", "--prefix", CONFIG, "--cache", "cache.json",
                     "--", "sh", "-c", "echo value $SETTING; exec sleep infinity")
    yield Rendered(life, "kvctl-render", KVCTL, "render", "template", "rendered", "--watch",
                   "--exec", "cat rendered >>ledger")
    yield KvctlHolder(life, "kvctl-lock", KVCTL, "lock", lock_of("kvctl-lock"), "--", "sh", "-c",
                      "while echo holds $KV_FENCING_TOKEN; do sleep 0.25; done")

    libraries = {"libkv": [BUILD / "tests" / "kv_lifecycle_client"],
                 "python": [sys.executable, "-B", PROGRAMS / "library.py"],
                 "node": ["node", PROGRAMS / "library.js", node_package]}
    for name, program in libraries.items():
        yield LibraryHolder(life, f"{name}-lock", *program, "hold", lock_of(f"{name}-lock"))
        yield Watcher(life, f"{name}-watch", *program, "watch", SETTING)
        yield Counter(life, f"{name}-counter", *program, "count", f"{name}-counter")

    yield of_api(life, Watcher, "etcd-watch", released.TENTH, SETTING)
    yield of_api(life, Writer, "etcd-writer", released.TENTH)
    yield of_api(life, TableWriter, "dynamodb-writer", released.ELEVENTH)
    yield of_api(life, StreamConsumer, "dynamodb-consumer", released.TWELFTH)


def all_services(life, node_package):
    yield from common_services(life, node_package)
    yield of_api(life, Queue, "redis-queue", released.TENTH)
    yield of_api(life, Cache, "redis-cache", released.TENTH)
    yield of_api(life, DocumentWriter, "redis-json", released.TWELFTH)
    yield Renewer(life, "python-leases", sys.executable, "-B", PROGRAMS / "library.py", "renew", "",
                  since=AFTER_TWELFTH)


def sharded_services(life, node_package):
    yield from common_services(life, node_package)
    yield of_api(life, SpreadWriter, "redis-cluster", released.ELEVENTH)
