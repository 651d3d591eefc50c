"""A throwaway node for the tests of a program. testing.sh starts it, and cleans up after it."""

from __future__ import annotations

import atexit
import os
import subprocess
from collections.abc import Iterable
from pathlib import Path
from typing import Self

_running: set[Node] = set()


class Node:
    """A cluster of one node, on free ports of 127.0.0.1 and in a temporary folder.

    The node serves when the constructor returns. `program` is by default the kvd on PATH, and
    `args` are further flags of it. Raises RuntimeError if kvd is missing or does not start.
    """

    def __init__(
        self, *, program: str | os.PathLike[str] = "kvd", args: Iterable[str] = ()
    ) -> None:
        if isinstance(args, str):
            raise TypeError("args is a list, also of one element")
        self._supervisor = subprocess.Popen(
            ["/bin/sh", Path(__file__).with_suffix(".sh"), program, *args],
            bufsize=0,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            # KVD_CONFIG or KVD_JOIN would connect the node to a real cluster.
            env={name: value for name, value in os.environ.items() if not name.startswith("KVD_")},
            # The supervisor must outlive a signal to the process group of the tests.
            start_new_session=True,
        )
        _running.add(self)
        assert self._supervisor.stdout
        with self._supervisor.stdout as output:
            report = os.fsdecode(output.read())
        if not report.startswith("client="):
            self.stop()
            raise RuntimeError(f"cannot start a test node: {report.strip()}")
        ports, _, folder = report.partition("\n")
        port = dict(word.split("=") for word in ports.split())
        self.endpoint = f"127.0.0.1:{port['client']}"
        """For kvd.Client, and for clients of Memcached."""
        self.redis_url = f"redis://127.0.0.1:{port['redis']}"
        self.etcd_url = f"http://{self.endpoint}"
        self.http_url = f"http://127.0.0.1:{port['http']}"
        """Of the console and the metrics."""
        self.folder = Path(folder)
        """Has the node's data, and its log in the file `log`."""

    def stop(self) -> None:
        """Ends the node and deletes its folder. The end of this process does so too."""
        assert self._supervisor.stdin
        self._supervisor.stdin.close()
        self._supervisor.wait()
        _running.discard(self)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.stop()


@atexit.register
def _stop_all() -> None:
    for node in list(_running):
        node.stop()


def _forget_all() -> None:
    """Closes a forked child's copies of the pipes, which would keep the nodes alive."""
    while _running:
        supervisor = _running.pop()._supervisor
        assert supervisor.stdin
        supervisor.stdin.close()
        supervisor.returncode = 0


os.register_at_fork(after_in_child=_forget_all)
