"""etcd's command line client, run as its users run it."""

import json
import os
import shutil
import subprocess

from kvcluster import HOST, PATIENCE_S

# Another etcdctl to try, such as a newer release.
ETCDCTL = os.environ.get("KV_ETCDCTL_BIN", "etcdctl")


class Etcdctl:
    """etcdctl("put a 1") returns the output of a command that must succeed."""

    def __init__(self, ports, *options, scheme="http"):
        assert shutil.which(ETCDCTL), "etcdctl is missing: deploy/deps --test installs it"
        self.ports, self.options, self.scheme = ports, options, scheme

    def at(self, *ports):
        return Etcdctl(ports, *self.options, scheme=self.scheme)

    def using(self, *options):
        return Etcdctl(self.ports, *self.options, *options, scheme=self.scheme)

    def run(self, words, stdin=""):
        endpoints = ",".join(f"{self.scheme}://{HOST}:{port}" for port in self.ports)
        command = [
            ETCDCTL,
            f"--endpoints={endpoints}",
            f"--dial-timeout={PATIENCE_S}s",
            f"--command-timeout={PATIENCE_S}s",
            *self.options,
            *words.split(),
        ]
        return subprocess.run(
            command,
            input=stdin,
            capture_output=True,
            text=True,
            env={"PATH": os.environ["PATH"]},
            timeout=3 * PATIENCE_S,
        )

    def __call__(self, words, stdin=""):
        done = self.run(words, stdin)
        assert done.returncode == 0, f"etcdctl {words}: {done.stdout}{done.stderr}"
        return done.stdout

    def json(self, words):
        return json.loads(self(f"{words} --write-out=json"))

    def error(self, words):
        """The last line of a command that must fail, without "Error: "."""
        done = self.run(words)
        assert done.returncode != 0, f"etcdctl {words} did not fail: {done.stdout}"
        return done.stderr.strip().splitlines()[-1].removeprefix("Error: ")
