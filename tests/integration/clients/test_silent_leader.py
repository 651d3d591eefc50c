"""Each client finds the successor of a stopped leader. The scenarios check the times."""

import contextlib
import signal
import sys

from kvcluster import KVCTL, PATIENCE_S, ROOT, Cluster, wait_for_count
from node_package import checkout
from programs import Program
from pythoncase import kvd

from kvd.core import limits

PYTHON = [sys.executable, "-B", ROOT / "tests/support/clients/gaps.py"]
LINES = 50


def test_writes_and_watches_move_and_nothing_is_done_twice(tmp_path, tmp_path_factory):
    node = checkout(tmp_path_factory.mktemp("tree")) / "test/gaps.mjs"
    with Cluster(tmp_path) as cluster, contextlib.ExitStack() as stack:
        def start(*command):
            return stack.enter_context(Program(*command))

        def count(key):
            return observer.counter_get(key) or 0

        def all_advance():
            wanted = {key: count(key) + LINES for key in ["kvctl", *programs]}
            script.process.stdin.write("incr kvctl\n" * LINES)
            script.process.stdin.flush()
            for key in wanted:
                wait_for_count(lambda key=key: count(key), wanted[key], f"{key} counts")

        # A watch begins at the first endpoint, so that is the leader.
        addresses = [member.endpoint() for member in (cluster.leader(), *cluster.followers())]
        endpoints, follower = ",".join(addresses), addresses[1]
        observer = stack.enter_context(kvd.Client(follower, stay=True, timeout=PATIENCE_S))
        programs = {
            "python": start(*PYTHON, endpoints),
            "stay": start(*PYTHON, follower, "stay"),
            "node": start("node", node, endpoints),
        }
        # A script stamps its writes itself. Its deadline is too far away to help.
        script = start(KVCTL, "-e", endpoints, "-t", "600s", "shell")
        all_advance()
        cluster.leader().signal(signal.SIGSTOP)
        all_advance()
        assert count("kvctl") == 2 * LINES
        for program in programs.values():
            assert program.result()["watch_gap_ms"] < limits.IDLE_MS + limits.PROBE_MS
