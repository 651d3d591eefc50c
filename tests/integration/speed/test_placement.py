"""A single node on two processors keeps its log worker beside the core while syncs are full."""

import os
import pathlib

import pytest

from kvcluster import WITH_REDIS, wait_until
from resp import ask


@pytest.mark.cluster(nodes=1, options=[WITH_REDIS], fresh=True)
def test_the_log_worker_follows_the_core_under_many_writes(node):
    two = set(sorted(os.sched_getaffinity(0))[:2])
    if len(two) < 2:
        pytest.skip("needs two processors")
    os.sched_setaffinity(node.process.pid, two)
    threads = pathlib.Path(f"/proc/{node.process.pid}/task").iterdir()
    worker, = (int(thread.name) for thread in threads if (thread / "comm").read_text() == "log\n")

    with node.redis() as client:
        def processors_after(n_writes):
            assert set(ask(client, [("SET", "key", "value")] * n_writes)) == {b"+OK\r\n"}
            return os.sched_getaffinity(worker)

        wait_until(lambda: len(processors_after(36)) == 1, "the worker is bound")
        wait_until(lambda: processors_after(1) == two, "the worker is free again")
