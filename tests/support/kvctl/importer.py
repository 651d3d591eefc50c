"""Runs kvctl import from a server or an RDB file."""

import subprocess
from contextlib import contextmanager

from kvcluster import KVCTL, PATIENCE_S
from kvctl_process import Staying


class Importer:
    """kvctl import, with journals of the test's own."""

    def __init__(self, cluster, folder):
        self.endpoints, self.folder = cluster.endpoints(), folder
        self.env = {"XDG_STATE_HOME": str(folder / "state")}
        self.words = ["import", "--timeout", f"{PATIENCE_S}s"]

    def __call__(self, *words, code=0, stdin=b""):
        """Returns the output and the errors."""
        done = subprocess.run(
            [KVCTL, "-e", self.endpoints, *self.words, *words],
            input=stdin,
            env=self.env,
            capture_output=True,
            timeout=3 * PATIENCE_S,
        )
        assert done.returncode in (code if isinstance(code, tuple) else (code,)), done
        return done.stdout.decode(), done.stderr.decode()

    @contextmanager
    def following(self, *words):
        with Staying(
            self.endpoints, self.folder, *self.words, "--follow", *words, env=self.env
        ) as process:
            yield process
