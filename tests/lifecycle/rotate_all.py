"""Users go on, and all credentials change. The commands are those of the manual.

The clients that run from the start have no login, so they are the user default meanwhile. A second
set of clients logs in as shop, and ends with the step."""

import contextlib
import os
import re
import secrets
import shutil
import subprocess

import aws_clients
from kvcluster import KVCTL, KVD, PATIENCE_S, ROOT, wait_until
from rotation import access_key_in, replace_file
from services import (CONFIG, SETTING, Configured, Counter, KvctlHolder, LibraryHolder,
                      Service, Watcher, lock_of)

PAGE = ROOT / "docs/operations/users.md"
USERS = "shop", "backup", "root"


class Follower(Service):
    def is_current(self):
        return any(self.folder.glob("*.snap"))

    def check(self):
        assert "UNAUTHENTICATED" not in self.errors.read_text()


class Operator:
    """Has a file with the present password of each user."""

    def __init__(self, life):
        self.life, self.folder = life, life.folder / "rotation"
        self.folder.mkdir()

    def file_of(self, user):
        return self.folder / f"{user}.password"

    def login_of(self, user):
        return {"KVCTL_ENDPOINTS": self.life.hosts.endpoints(), "KVCTL_CA": str(self.life.hosts.ca),
                "KVCTL_USER": user, "KVCTL_PASSWORD_FILE": str(self.file_of(user))}

    def attempt(self, command, **variables):
        path = f"{os.path.dirname(KVD)}:{os.path.dirname(KVCTL)}:{os.environ['PATH']}"
        return subprocess.run(["sh", "-ec", command], cwd=self.folder, text=True,
                              env=os.environ | {"PATH": path} | variables, capture_output=True,
                              stdin=subprocess.DEVNULL, timeout=2 * PATIENCE_S)

    def run(self, command, user="root", **variables):
        done = self.attempt(command, **self.login_of(user), **variables)
        assert done.returncode == 0, f"{command}: {done.stderr}"
        return done.stdout

    def run_timer(self):
        self.run(str(ROOT / "deploy/kvd-backup"), "backup", KVD_BACKUP_DIR=".", KVD_BACKUP_KEEP="1")

    def error_of(self, key):
        """Returns None if the access key works."""
        db = aws_clients.boto(self.life.hosts.leader().ports["client"], key)
        try:
            db.list_tables()
        except db.exceptions.ClientError as error:
            return error.response["Error"]["Code"]
        return None


def steps_of_manual(user):
    """Returns the commands of the section's two blocks, for this user."""
    section = PAGE.read_text().partition("\n## Rotate a password or key\n")[2].partition("\n## ")[0]
    return [block.replace("shop", user)
            for block in re.findall(r"^```sh\n(.*?)^```$", section, re.M | re.S)]


def turn_users_on(operator):
    for user in USERS:
        replace_file(operator.file_of(user), secrets.token_hex())
        operator.life.hosts.operate("user", "add", user, "--new-password-file",
                                    operator.file_of(user), *["--role=root"] * (user != "shop"))
    operator.run("kvctl user add default --no-password")
    for user in "shop", "default":
        operator.run(f"kvctl user grant {user} readwrite --all")
        operator.run(f"kvctl user grant {user} readwrite --topics --all")
    operator.run("kvctl auth on")


def turn_users_off(operator):
    operator.run("kvctl auth off")
    for user in "default", *USERS:
        operator.life.hosts.operate("user", "delete", user)


def clients_of(life):
    """Yields each client with its user."""
    yield Follower(life, "backup-follow", KVCTL, "snapshot", "follow", "."), "backup"
    yield Configured(life, "shop-run", KVCTL, "run", "--prefix", CONFIG, "--", "sh", "-c",
                     "echo value $SETTING; exec sleep infinity"), "shop"
    yield KvctlHolder(life, "shop-lock", KVCTL, "lock", lock_of("shop-lock"), "--", "sh", "-c",
                      "while echo holds $KV_FENCING_TOKEN; do sleep 0.25; done"), "shop"
    # Each library has one role here. tests/integration/security has all combinations.
    programs = {service.name: service.command[:-2] for service in life.services}
    yield LibraryHolder(life, "shop-libkv", *programs["libkv-lock"], "hold",
                        lock_of("shop-libkv")), "shop"
    yield Counter(life, "shop-python", *programs["python-counter"], "count", "shop-python"), "shop"
    yield Watcher(life, "shop-node", *programs["node-watch"], "watch", SETTING), "shop"


def rotate_password(operator, user, check):
    add, keep_only_new = steps_of_manual(user)
    shutil.copy(operator.file_of(user), operator.folder / "old")
    operator.run(add)
    check()
    replace_file(operator.file_of(user), (operator.folder / f"{user}.new").read_text().strip())
    operator.run(keep_only_new)
    check()
    login = operator.login_of(user) | {"KVCTL_PASSWORD_FILE": "old"}
    assert "UNAUTHENTICATED" in operator.attempt("kvctl whoami", **login).stderr


def rotate_key(operator):
    old, new = (access_key_in(operator.run("kvctl user access-key add shop"))
                for _ in range(2))
    assert operator.error_of(old) is None and operator.error_of(new) is None
    operator.run(f"kvctl user access-key delete shop {old[0]}")
    assert operator.error_of(old) == "UnrecognizedClientException"
    assert operator.error_of(new) is None


def rotate_credentials(life):
    """operations/users.md#rotate-a-password-or-key"""
    def check():
        life.change_setting()
        life.wait_working(services=clients)
        for client in clients:
            client.check()
            assert client.ledger.count("refused") + client.ledger.count("unknown") == 0, client

    operator, clients = Operator(life), []
    turn_users_on(operator)
    with contextlib.ExitStack() as stack:
        for client, user in clients_of(life):
            client.start(operator.login_of(user))
            stack.callback(client.stop)
            clients.append(client)
            wait_until(lambda: client.ledger.entries() or client.works(0), client)
        check()
        for user in USERS:
            rotate_password(operator, user, check)
        rotate_key(operator)
        operator.run_timer()
        check()
    turn_users_off(operator)
    for path in [*operator.folder.glob("*.snap"), *clients[0].folder.glob("*.snap")]:
        path.unlink()
