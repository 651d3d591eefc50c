"""Passwords and access keys change under real clients, on three nodes and on shards.

The programs of this folder run other projects' clients. They read PASSWORD and ACCESS_KEY once.
They write to ENDPOINT and REDIS_PORT, as clients of Redis Cluster if SHARDED is not empty. For each
request they print "CLIENT acknowledged" or "CLIENT failed WHY".

kvd's own clients are those of tests/lifecycle. They read a file, and are never restarted."""

import contextlib
import pathlib
import subprocess
import sys

import pytest

import aws_clients
import ended
import node_package
from dynamo import Dynamo
from kvcluster import BUILD, KVCTL, ROOT, STEADY_LEADER, WITH_REDIS, Cluster, wait_until
from languages import GoPath
from rotation import access_key_in, replace_file
from shards import Shards
from shards_kvctl import ok, turn_users_on

HERE = pathlib.Path(__file__).parent
LIBRARIES = ROOT / "tests/lifecycle/clients"
OLD, NEW = "the-old-password", "the-new-password"
USERS = "shop", "default"
SETTING = "home/config/setting"
OK = b"+OK\r\n"


class Program:
    """words: the beginnings of the lines that show its progress."""

    def __init__(self, folder, command, environment, *words):
        self.words, self.out, self.err = words, folder / "out", folder / "err"
        folder.mkdir()
        with open(self.out, "w") as out, open(self.err, "w") as err:
            self.process = subprocess.Popen(list(map(str, command)), env=environment, cwd=folder,
                                            stdin=subprocess.DEVNULL, stdout=out, stderr=err)

    def close(self):
        ended.end_all([self.process])
        ended.judge(self.process, self.err)

    def lines(self, beginning=""):
        return [line for line in self.out.read_text().split("\n")[:-1]
                if line.startswith(beginning)]

    def counts(self):
        assert self.process.poll() is None, f"{self.lines()[-3:]} {self.err.read_text()}"
        return [len(self.lines(word)) for word in self.words]

    def troubles(self):
        """Returns the lines that are no success. A second `read` or `acquired` is a new start."""
        lines = self.lines()
        lines = lines[1:] if lines[0].startswith(("read", "acquired")) else lines
        return [line for line in lines if not line.startswith(self.words)]


class Site(contextlib.ExitStack):
    """A cluster or its shards, with users on."""

    def __init__(self, folder, is_sharded, commands):
        super().__init__()
        self.folder, self.is_sharded, self.commands = folder, is_sharded, commands
        self.password_file = folder / "shop.password"
        self.n_programs = self.n_settings = 0

    def begin(self):
        if self.is_sharded:
            self.clusters = [*self.enter_context(Shards(self.folder, 2)).values()]
        else:
            options = [WITH_REDIS, STEADY_LEADER]
            self.clusters = [self.enter_context(Cluster(self.folder, options=options))]
        self.home = self.clusters[0]
        self.node = [*self.home.followers(), self.home.leader()][0]
        self.node.connect(Dynamo).create({"TableName": "orders"}, id="S")
        self.login = turn_users_on(self.home, self.folder / "root.password")
        self.operate("put", SETTING, 0)
        self.set_users("reset", "on", f">{OLD}", "~*", "&*", "+@all")
        replace_file(self.password_file, OLD)

    def operate(self, *words, stdin=""):
        return ok(self.home, *self.login, *words, stdin=stdin)

    def set_users(self, *modifiers):
        """As with Redis Cluster, each shard gets the command."""
        for cluster in self.clusters:
            with cluster.leader().redis() as root:
                assert root.call("AUTH", "root", "secret") == OK
                for user in USERS:
                    assert root.call("ACL", "SETUSER", user, *modifiers) == OK

    def passwd(self, password, *options):
        for user in USERS:
            self.operate("user", "passwd", user, *options, "--new-password-file=-", stdin=password)

    def add_key(self):
        return access_key_in(self.operate("user", "access-key", "add", "shop"))

    def start(self, command, *words, **variables):
        self.n_programs += 1
        environment = aws_clients.environment(self.node.ports["client"]) | variables
        program = Program(self.folder / f"program{self.n_programs}", command, environment, *words)
        self.callback(program.close)
        # Interpreters that all start at once would starve the nodes of a small host.
        wait_until(lambda: program.counts() and program.lines(), f"{command} starts")
        return program

    def start_foreign(self, password, key):
        return [self.start(command, *(f"{name} acknowledged" for name in names.split()),
                           PASSWORD=password, ACCESS_KEY=" ".join(key),
                           ENDPOINT=self.node.endpoint(), SHARDED="yes" * self.is_sharded,
                           REDIS_PORT=str(self.node.ports["redis"]))
                for names, command in self.commands["foreign"].items()]

    def start_own(self):
        login = {"KVCTL_ENDPOINTS": self.home.endpoints(), "KVCTL_USER": "shop",
                 "KVCTL_PASSWORD_FILE": str(self.password_file)}
        programs = [
            self.start([KVCTL, "lock", "home/lock", "--", "sh", "-c",
                        "while echo holds; do sleep 0.1; done"], "holds", **login),
            self.start([KVCTL, "run", "--prefix", "home/config/", "--", "sh", "-c",
                        "echo value $SETTING; exec sleep infinity"], "value", **login)]
        for name, command in self.commands["own"].items():
            # The tags put the counters of a library on both shards.
            for role, key, word in [("count", f"{{a}}{name}", "acknowledged"),
                                    ("count", f"{{b}}{name}", "acknowledged"),
                                    ("watch", SETTING, "event"), ("hold", f"home/{name}", "holds")]:
                programs.append(self.start([*command, role, key], word, **login))
        return programs

    def wait_working(self, programs):
        """Each client has finished a request that began after this call."""
        for _ in range(2):
            before = [program.counts() for program in programs]
            self.n_settings += 1
            self.operate("put", SETTING, self.n_settings)
            for program, counts in zip(programs, before):
                wait_until(lambda: all(map(int.__lt__, counts, program.counts())),
                           f"{program.words} in {program.out}")

    def check(self, programs):
        self.wait_working(programs)
        assert [line for program in programs for line in program.troubles()] == []


@pytest.fixture(scope="module")
def commands(tmp_path_factory):
    folder = tmp_path_factory.mktemp("programs")
    go = GoPath(folder)
    go.copy(HERE, "clients")
    go.install("clients")
    modules = node_package.pinned_modules(HERE / "package.json")
    python = [sys.executable, "-B"]
    return {"foreign": {"ioredis node-redis memjs": ["env", f"NODE_PATH={modules}", "node",
                                                     HERE / "clients.js"],
                        "redis-py boto3": [*python, HERE / "clients.py"],
                        "go-redis etcd": [go.folder / "clients"]},
            "own": {"libkv": [BUILD / "tests/kv_lifecycle_client"],
                    "python": [*python, LIBRARIES / "library.py"],
                    "node": ["node", LIBRARIES / "library.js",
                             node_package.checkout(folder / "tree")]}}


@pytest.fixture(params=["nodes", "shards"])
def site(request, tmp_path, commands):
    with Site(tmp_path, request.param == "shards", commands) as site:
        site.begin()
        yield site


def test_a_rotation_fails_no_request(site):
    old_key = site.add_key()
    own, former = site.start_own(), site.start_foreign(OLD, old_key)
    site.check(own + former)

    site.set_users("reset", "on", f">{OLD}", "~*", "&*", "+@all")
    for user in USERS:
        site.operate("user", "set", user, "--new-password-file=-", stdin=OLD)
    site.check(own + former)

    site.passwd(NEW, "--add")
    new_key = site.add_key()
    replace_file(site.password_file, NEW)
    restarted = site.start_foreign(NEW, new_key)
    site.check(own + former + restarted)

    site.passwd(OLD, "--remove")
    site.operate("user", "access-key", "delete", "shop", old_key[0])
    for program in former:
        for word in program.words:
            wait_until(lambda: program.lines(word.replace("acknowledged", "failed")),
                       f"the end of {word}")
    stopped = [program.counts() for program in former]
    site.check(own + restarted)
    assert [program.counts() for program in former] == stopped

    site.set_users(">third")
    site.set_users("<third")
    site.check(own + restarted)

    # Other projects' clients may fail a request now, but they log in again.
    for user in USERS:
        site.operate("user", "logout", user)
    site.wait_working(restarted)
    site.check(own)
