"""Programs of libkv send a node more than it can serve (crowd.c). The rules of the refusals are
tested in unit/server/net/net_overload_test.c."""

import contextlib
import json
import os
import signal
import subprocess
import time

import pytest
from certs import Authority
from kvcluster import (BUILD, HOST, LONG, PATIENCE_S, STEADY_LEADER, Cluster, kv, wait_for_count,
                       wait_until)

CROWD = os.environ.get("KV_CROWD_BIN", str(BUILD / "tests/kv_crowd"))
# Above the least backlog of an overload, and below the core's limit, which also answers BUSY.
CLIENTS, DEPTH = 48, 1024
REFUSALS_MIN = (CLIENTS if LONG else 8) * DEPTH + 1


def refusals(node):
    return node.metrics().get('kvd_replies_total{code="BUSY"}', 0)


def hold_back_until_refused(node):
    """Stops the other nodes, for less than an election timeout. Then requests pile up also on a
    host that gives the crowd less CPU time than the cluster."""
    others = [other for other in node.cluster.nodes.values() if other is not node]
    before, end = refusals(node), time.monotonic() + 1
    for other in others:
        other.signal(signal.SIGSTOP)
    wait_until(lambda: refusals(node) > before or time.monotonic() > end, "a second passes")
    for other in others:
        other.signal(signal.SIGCONT)


@contextlib.contextmanager
def crowd_at(node, *ca):
    command = [CROWD, f"{HOST}:{node.ports['client']}", "add", str(CLIENTS), str(DEPTH), *ca]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as crowd:
        try:
            yield crowd
        finally:
            crowd.kill()


@pytest.mark.parametrize("role, tls", [("leader", False), ("follower", True)])
def test_refused_writes_are_repeated_and_done_once(tmp_path, role, tls):
    ca = Authority(tmp_path / "certs")
    with Cluster(tmp_path, options=[STEADY_LEADER, "--tls=allow", *ca.node().options()]) as cluster:
        node = cluster.leader() if role == "leader" else cluster.followers()[0]
        with crowd_at(node, *[ca.cert] * tls) as crowd, contextlib.closing(node.client()) as modest:

            def refused():
                assert crowd.poll() is None
                hold_back_until_refused(node)
                assert modest.put(b"modest", b"1", deadline_ms=PATIENCE_S * 1000).code == kv.OK
                return refusals(node)

            wait_for_count(refused, REFUSALS_MIN, "the node refuses the crowd")
            wait_until(lambda: refused() and node.delayed_s("overload"), "the metric names it")
            output, _ = crowd.communicate(timeout=2 * PATIENCE_S)
            assert crowd.returncode == 0
            counters = [modest.call(counter_get=kv.CounterGet(key=b"crowd/%d" % i))
                        for i in range(CLIENTS)]
        acknowledged = json.loads(output.splitlines()[-1])
        assert [reply.counter_get.value for reply in counters] == acknowledged
