"""What the tests of `kvctl apply` share."""

import contextlib
import json
import os

from kvcluster import kv, run_kvctl

KEY_ID = "SHOP0000000000000001"
NEXT_KEY_ID = "SHOP0000000000000002"
# Each secret of these tests has this word, and no output may have it.
MARK = "s3cr3t"
NAMES = "root", "root2", "one", "two", "three", "key", "key2"
SECRETS = {name: f"{MARK}-{name}".ljust(40, "x") for name in NAMES}


def secrets(*names):
    return [{"env": f"SECRET_{name}"} for name in names]


def key(name, id=KEY_ID):
    return {"id": id, "secret": secrets(name)[0]}


ROOT = {"roles": ["root"], "passwords": secrets("root")}


class Applier:
    """Runs kvctl at a cluster or at shards, with the options in `login`."""

    def __init__(self, where, folder):
        self.where = where
        self.folder = folder
        self.file = folder / "cluster.yaml"
        self.env = {**os.environ, **{f"SECRET_{name}": text for name, text in SECRETS.items()}}
        self.login = []

    def log_in(self, user="root", secret="root"):
        (self.folder / "login").write_text(SECRETS[secret])
        self.login = [f"--user={user}", f"--password-file={self.folder / 'login'}"]

    def kvctl(self, *words, code=0, stdin=""):
        result = run_kvctl(self.where.endpoints(), *self.login, *words, stdin=stdin, env=self.env)
        assert result.returncode == code, result
        assert MARK not in result.stdout + result.stderr
        return result

    def write(self, document):
        self.file.write_text(document if isinstance(document, str) else json.dumps(document))
        return self.file

    def apply(self, document, *words):
        """Returns the changes."""
        report = json.loads(self.kvctl("apply", self.write(document), "--json", *words).stdout)
        assert report["complete"]
        return report["changes"]

    def refuses(self, document, *words):
        """Returns the message."""
        before = self.log_ends()
        result = self.kvctl("apply", self.write(document), *words, code=1)
        assert (result.stdout, self.log_ends()) == ("", before)
        return result.stderr

    def is_applied(self, document, *words):
        """Tells whether another run reports no change and writes nothing."""
        before = self.log_ends()
        return self.apply(document, *words) == [] and self.log_ends() == before

    def state(self):
        return json.loads(self.kvctl("apply", "--print", "--json").stdout)

    def clusters(self):
        return list(self.where.values()) if isinstance(self.where, dict) else [self.where]

    def log_ends(self):
        return [cluster.leader().ask_status().last_index for cluster in self.clusters()]

    def logs_in(self, user, secret):
        """Tells whether the password works at each cluster."""
        for cluster in self.clusters():
            client = cluster.leader().user(user, SECRETS[secret].encode())
            with contextlib.closing(client):
                if client.hello.code != kv.OK:
                    return False
        return True


def summary(changes):
    return [f"{change['action']} {change['kind']} {change['name']}" for change in changes]
