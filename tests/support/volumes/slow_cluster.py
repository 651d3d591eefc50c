"""A cluster whose nodes have a slow volume each: `node.volume`. Their logs are not on it."""

import contextlib

import pytest

import volumes
from kvcluster import Cluster


def new_volume(path, **settings):
    """Returns a volume for a `with` block. Skips the test if the host can make none."""
    if reason := volumes.reason_to_skip():
        pytest.skip(reason)
    return volumes.Volume(path, **settings)


class SlowCluster(Cluster):
    def __init__(self, directory, nodes=3, options=(), latency_ms=0):
        super().__init__(directory, nodes, options)
        self.latency_ms = latency_ms
        for number, node in self.nodes.items():
            node.volume = new_volume(self.directory / f"volume{number}")
            node.directory = node.volume.path / "data"

    def __enter__(self):
        with contextlib.ExitStack() as undo:
            for node in self.nodes.values():
                undo.enter_context(node.volume)
            undo.callback(self.end_nodes)
            super().__enter__()
            self.set_volumes(latency_ms=self.latency_ms)
            self.undo = undo.pop_all()
        return self

    def __exit__(self, *_):
        self.undo.close()

    def set_volumes(self, **settings):
        for node in self.nodes.values():
            node.volume.set(**settings)

    def end_nodes(self):
        # A process that waits for its disk cannot end.
        self.set_volumes(latency_ms=0, bytes_per_s=0, hangs=False)
        super().__exit__()
