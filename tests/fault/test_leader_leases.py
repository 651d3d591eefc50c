"""Leader leases on real nodes. KV_FAULT_SEED replays the choice of faults."""

import contextlib
import os
import signal
import subprocess
import time

import pytest

import namespaces
from faults import NODE_FAULTS, cause, draw, fault_chance
from kvcluster import KVD, PATIENCE_S, REPLY, Cluster, kv, wait_until
from load import Load

REASON = namespaces.reason_to_skip()
PROMISE_S = 0.25


def switch(cluster, value):
    setting = kv.ConfigSet(name="leader-leases", value=value)
    assert cluster.leader().call(config_set=setting).code == kv.OK


def holders(cluster):
    return [node for node in cluster.nodes.values() if node.metrics()["kvd_raft_leader_lease"]]


def holder(cluster):
    return wait_until(lambda: holders(cluster), "a node holds the lease")[0]


def marks(cluster):
    return sum((node.directory / "promises").exists() for node in cluster.nodes.values())


def test_reads_need_no_round_while_the_setting_is_on(tmp_path):
    with Cluster(tmp_path) as cluster:
        leader = cluster.leader()
        assert leader.put(b"key").code == kv.OK

        def rounds_of_reads():
            before = leader.metrics()["kvd_raft_confirm_rounds_total"]
            with contextlib.closing(leader.client()) as client:
                assert all(client.get(b"key").code == kv.OK for _ in range(1000))
            return leader.metrics()["kvd_raft_confirm_rounds_total"] - before

        assert not holders(cluster) and marks(cluster) == 0
        switch(cluster, 1)
        leader = holder(cluster)
        assert rounds_of_reads() < 500  # renewals
        switch(cluster, 0)
        wait_until(lambda: not holders(cluster) and marks(cluster) == 0, "the promises end")
        leader = cluster.leader()
        assert rounds_of_reads() >= 500


def test_a_leader_that_wakes_up_serves_no_old_value(tmp_path):
    with Cluster(tmp_path) as cluster:
        switch(cluster, 1)
        assert cluster.leader().put(b"key", b"old").code == kv.OK
        old = holder(cluster)
        other = next(node for node in cluster.nodes.values() if node is not old)
        with contextlib.closing(old.client()) as client:
            old.signal(signal.SIGSTOP)
            wait_until(lambda: other.put(b"key", b"new", deadline_ms=200).code == kv.OK,
                       "a new leader writes")
            client.send_request(get=kv.Get(key=b"key"))
            old.signal(signal.SIGCONT)
            assert client.receive(REPLY).get.kv.value == b"new"


def test_the_history_is_linearizable_while_nodes_stop_and_die(tmp_path):
    rng = fault_chance()
    with Cluster(tmp_path) as cluster:
        switch(cluster, 1)
        load = Load(cluster)
        holder(cluster)
        for what in draw(rng, NODE_FAULTS, 120, ["kill-leader", "kill-two", "move", "mix"]):
            cause(cluster, rng, what)
        load.end(tmp_path)
        holder(cluster)


@pytest.mark.skipif(REASON is not None, reason=str(REASON))
def test_the_history_is_linearizable_while_the_holder_is_stopped_and_cut_off(tmp_path):
    with namespaces.NamespaceCluster(tmp_path) as cluster:
        switch(cluster, 1)
        load = Load(cluster)
        for what in draw(fault_chance(), ["cut", "stop", "cut and stop"], 120):
            old = holder(cluster)
            other = next(node for node in cluster.nodes.values() if node is not old)
            if "stop" in what:
                old.signal(signal.SIGSTOP)
            if "cut" in what:
                old.cut()
            wait_until(lambda: other.get(b"key0", deadline_ms=200).code in (kv.OK, kv.NOT_FOUND),
                       "another node leads")
            old.signal(signal.SIGCONT)
            if "cut" in what:
                assert old.get(b"key0", deadline_ms=300).code in (kv.DEADLINE, kv.NO_LEADER)
                old.mend()
            cluster.wait_serving()
            load.goes_on()
        load.end(tmp_path)


def recover_at_a_terminal(directory):
    """Returns the time of the consent. The steps before it can take longer than a promise lasts."""
    keyboard, terminal = os.openpty()
    with open(keyboard, "wb", buffering=0) as keys, open(terminal, "rb") as stdin:
        with subprocess.Popen([KVD, "recover", "--data-dir", directory, "--force-new-cluster"],
                              stdin=stdin, stdout=subprocess.PIPE, bufsize=0) as recovery:
            shown = b""
            while not shown.endswith(b"to continue: "):
                shown += (part := recovery.stdout.read(4096))
                assert part, shown
            consented = time.time()
            keys.write(b"test\n")
            assert recovery.wait(PATIENCE_S) == 0
    return consented


def test_a_recovery_outwaits_the_lease_of_the_old_leader(tmp_path):
    with Cluster(tmp_path, nodes=5) as cluster:
        switch(cluster, 1)
        wait_until(lambda: marks(cluster) == 5, "all nodes may promise")
        old = holder(cluster)
        others = [node for node in cluster.nodes.values() if node is not old]
        for node in others:
            node.kill()
        directory = others[0].directory
        began = recover_at_a_terminal(directory)
        assert old.get(b"key", deadline_ms=100).code in (kv.DEADLINE, kv.NO_LEADER)
        (lost,) = directory.glob("lost-*")
        assert (lost / "promises").stat().st_ctime > began + PROMISE_S - 0.01  # a coarse clock
