"""Nodes on volumes that hang: who leads, which requests go on, and what names the disk."""

import contextlib
import json
import re
import signal
import socket
import subprocess
import time

import grpc
import pytest

from dynamo import Dynamo
from etcdapi import Etcd
from kvcluster import HOST, MIB, PATIENCE_S, STREAM_ITEM, WITH_REDIS, kv, select_pause, wait_until
from memcached import STORED, Memcached, store
from programs import LibkvLoad, Program, compiled
from pythoncase import kvd
from slow_cluster import SlowCluster

STALL_S = 1
# More entries than a leader sends to a follower that stores none.
BEYOND_WINDOW = 40


@pytest.fixture(scope="module")
def volumes_cluster(tmp_path_factory):
    with SlowCluster(tmp_path_factory.mktemp("stalls"), options=[WITH_REDIS]) as cluster:
        yield cluster


@pytest.fixture
def cluster(volumes_cluster):
    yield volumes_cluster
    volumes_cluster.set_volumes(hangs=False)
    volumes_cluster.heal()
    for node in volumes_cluster.nodes.values():
        wait_until(lambda: not stall_warnings(node), "the warnings end")


def stall_warnings(node):
    warnings = node.ask_status().warnings
    return [text for text in warnings if "stalled" in text or "can commit" in text]


def said(node, pattern):
    return len(re.findall(pattern, node.log.read_text()))


def handovers(cluster):
    return sum(said(node, "hand_over_for_stall") for node in cluster.nodes.values())


def write(node, count=BEYOND_WINDOW):
    with contextlib.closing(node.client()) as client:
        for number in range(count):
            assert client.put(b"k", b"%d" % number).code == kv.OK


def wait_state(node, state):
    wait_until(lambda: node.ask_status().state == state, f"node {node.number} is {state}")


def wait_stalled(node):
    wait_until(lambda: node.metrics()["kvd_disk_stalled"], f"node {node.number} notices")


def wait_for_disk_wait(node, seconds):
    wait_until(lambda: node.metrics()["kvd_disk_wait_seconds"] > seconds, "the node waits on")


def test_a_leader_hands_over_and_no_client_loses_anything(cluster):
    leader = cluster.leader()
    endpoints = ",".join(node.endpoint() for node in [leader, *cluster.followers()])
    with (Program(compiled("libkv_leases"), endpoints, 50, 4000) as held,
          LibkvLoad(cluster, 4) as load, kvd.Client(endpoints, timeout=PATIENCE_S) as client,
          client.watch("watched") as events):
        held.says("ready")
        with leader.volume.hanging():
            wait_state(leader, "disk-stalled")
            successor = cluster.leader()
            assert leader.ask_status().leader_id == successor.number != leader.number
            load.goes_on(5000)
            wait_for_disk_wait(leader, 5)  # longer than the leases
            assert successor.put(b"watched").code == kv.OK
            assert next(iter(events)).entry.value == b"x"
            load.finish()
            result = held.result()
            assert (result["lost"], result["expired"], result["torn"]) == (0, 0, 0), result
    assert said(leader, rf"disk_stalled directory={leader.directory} ")
    wait_state(leader, "serving")
    assert leader.get(b"watched").code == kv.OK and said(leader, "disk_works")


def test_an_idle_leader_hands_over_after_one_write(cluster):
    leader = cluster.leader()
    with leader.volume.hanging():
        write(leader, 1)
        wait_until(lambda: cluster.leader() is not leader, "another node leads")


def test_a_follower_is_named_everywhere(cluster):
    leader, (follower, _) = cluster.leader(), cluster.followers()
    named = f"the disk of node {follower.number} is stalled"
    with follower.volume.hanging():
        write(leader)
        wait_state(follower, "disk-stalled")
        for page in "/ready", "/health":
            code, text = follower.http(page)
            assert code == 503 and "disk-stalled" in text
        assert follower.http("/livez")[0] == 200
        assert follower.metrics()["kvd_disk_wait_seconds"] >= STALL_S
        assert stall_warnings(leader) == [f"{named}; writes commit without it"]

        warnings = follower.kvctl("status").stderr
        assert f"{named}: check the volume of {follower.directory}" in warnings
        failed = follower.kvctl("health")
        assert failed.returncode == 3 and named in failed.stderr
        healthy = leader.kvctl("health", "--writes")
        assert (healthy.returncode, healthy.stdout) == (0, f"{leader.endpoint()}: healthy\n")
        assert named in healthy.stderr
        [answer] = json.loads(leader.kvctl("health", "-o", "json").stdout)["nodes"]
        assert answer["healthy"] and answer["warnings"] == stall_warnings(leader)

        refused = leader.call(leader_transfer=kv.LeaderTransfer(node_id=follower.number))
        assert refused.code == kv.NOT_FOUND and "working disk" in refused.message


def test_a_follower_forwards_writes_and_sends_readers_away(cluster):
    leader, (follower, _) = cluster.leader(), cluster.followers()
    etcd = follower.connect(Etcd)
    with (contextlib.closing(follower.client()) as watcher, follower.redis() as writer,
          follower.redis() as reader, follower.redis() as subscriber, etcd.stream("Watch") as watch,
          contextlib.closing(follower.connect(Dynamo)) as db):
        watcher.send_request(watch=kv.Watch(range=kv.KeyRange(start=b"quiet"), credit=MIB))
        assert not watcher.receive(STREAM_ITEM).end
        assert subscriber.call("SUBSCRIBE", "news").startswith(b"*3")
        watch.send(create_request={"key": b"quiet"})
        assert watch.receive().created
        lease = etcd.LeaseGrant(TTL=60).ID
        with follower.volume.hanging():
            write(leader)
            wait_state(follower, "disk-stalled")

            for refusal in follower.get(b"k"), watcher.receive(STREAM_ITEM):
                assert refusal.code == kv.NO_LEADER and "is stalled" in refusal.message
                assert refusal.hint.leader_address == leader.endpoint()
            assert follower.get(b"k", serializable=True).code == kv.OK
            assert follower.put(b"k").code == kv.OK

            assert writer.call("SET", "lock", "mine", "PX", 60000) == b"+OK\r\n"
            assert reader.call("GET", "lock").startswith(b"-") and reader.read() == b""
            assert subscriber.file.read()[:1] in (b"", b"-")
            assert writer.call("PEXPIRE", "lock", 60000) == b":1\r\n"
            with pytest.raises(grpc.RpcError) as error:
                watch.receive()
            assert error.value.code() == grpc.StatusCode.UNAVAILABLE
            with etcd.stream("LeaseKeepAlive") as renewals:
                renewals.send(ID=lease)
                assert renewals.receive().TTL == 60
            assert db.ask("ListTables").status >= 500


def test_a_follower_sends_readers_of_memcached_away(cluster):
    leader, (follower, _) = cluster.leader(), cluster.followers()
    with (Memcached(socket.create_connection((HOST, follower.ports["client"]))) as cache,
          follower.volume.hanging()):
        write(leader)
        wait_state(follower, "disk-stalled")
        assert cache.call(store(b"cached", b"1")) == STORED
        assert cache.call(b"get cached\r\n").startswith(b"SERVER_ERROR ")
        assert cache.file.read() == b""


def test_etcdctl_keeps_its_watch_through_a_stall_of_its_only_node(cluster):
    leader, (follower, _) = cluster.leader(), cluster.followers()
    first = leader.put(b"kept", b"before").revision
    command = ["timeout", str(PATIENCE_S), "etcdctl", f"--endpoints={follower.endpoint()}",
               "watch", f"--rev={first}", "kept"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as watch:
        try:
            assert [watch.stdout.readline() for _ in range(3)][2] == "before\n"
            accepted = follower.metrics()["kvd_connections_accepted_total"]
            with follower.volume.hanging() as began:
                write(leader)
                wait_state(follower, "disk-stalled")
                assert leader.put(b"kept", b"during").code == kv.OK
                wait_for_disk_wait(follower, 2 * STALL_S)
                accepted = follower.metrics()["kvd_connections_accepted_total"] - accepted
                assert accepted < 100 * (time.monotonic() - began)
            assert [watch.stdout.readline() for _ in range(3)][2] == "during\n"
        finally:
            watch.terminate()


def test_the_leader_makes_the_backup_of_a_stalled_follower(cluster, tmp_path):
    leader, (follower, _) = cluster.leader(), cluster.followers()
    with follower.volume.hanging():
        write(leader, 1)
        wait_stalled(follower)
        saved = follower.kvctl("snapshot", "save", tmp_path / "backup", f"--timeout={PATIENCE_S}s")
        assert saved.returncode == 0, saved.stderr


def test_slow_disks_are_the_reason_for_slow_writes(cluster):
    leader = cluster.leader()

    def is_warned():
        write(leader, 1)
        return any("entries commit slowly" in text for text in leader.ask_status().warnings)

    cluster.set_volumes(latency_ms=500)
    try:
        wait_until(is_warned, "a warning")
    finally:
        cluster.set_volumes(latency_ms=0)
    assert leader.delayed_s("log") > 2


def test_late_syncs_still_commit_writes(cluster):
    leader = cluster.leader()
    with LibkvLoad(cluster, 2) as load:
        cluster.set_volumes(latency_ms=1500 * STALL_S)
        try:
            wait_until(lambda: any(text.endswith("; writes commit slowly")
                                   for text in stall_warnings(leader)), "it says so")
            assert leader.kvctl("health", "--writes").returncode == 0
        finally:
            cluster.set_volumes(latency_ms=0)
        load.finish(appends_min=0)


@pytest.mark.parametrize("with_leader", [True, False])
def test_reads_go_on_while_two_disks_hang(cluster, with_leader):
    leader, followers = cluster.leader(), cluster.followers()
    first, second = (leader, followers[0]) if with_leader else followers
    before = handovers(cluster)
    assert leader.put(b"expiring", ttl_ms=1000).code == kv.OK
    with first.volume.hanging(), second.volume.hanging():
        assert leader.put(b"k", deadline_ms=200).code == kv.DEADLINE
        wait_for_disk_wait(second, 2 * STALL_S)
        for node in cluster.nodes.values():
            wait_until(lambda: "no write can commit" in node.kvctl("status").stderr, "it says so")
            # Its expiry cannot be logged.
            assert node.get(b"expiring").code in (kv.OK, kv.NOT_FOUND)
        health = cluster.kvctl("health")
        assert health.returncode == 0 and f"node {second.number} is stalled" in health.stderr
        health = cluster.kvctl("health", "--writes")
        assert health.returncode == 3 and health.stdout.count("no write can commit") == 3
        assert handovers(cluster) == before


def test_disks_that_hang_and_return_together_cause_no_handover(cluster):
    before = handovers(cluster)
    with LibkvLoad(cluster, 2) as load:
        cluster.set_volumes(hangs=True)
        for node in cluster.nodes.values():
            wait_for_disk_wait(node, 2 * STALL_S)
        cluster.set_volumes(hangs=False)
        load.goes_on()
        load.finish(appends_min=0)
    assert handovers(cluster) == before


def test_a_paused_process_has_no_stalled_disk(cluster):
    leader, (follower, _) = cluster.leader(), cluster.followers()
    before = said(follower, "disk_stalled")
    with follower.volume.hanging():
        write(leader, 1)
        wait_until(lambda: follower.metrics()["kvd_disk_wait_seconds"], "a sync is in progress")
        follower.signal(signal.SIGSTOP)
    select_pause(2 * STALL_S)  # the length of the pause
    follower.signal(signal.SIGCONT)
    write(leader)
    assert follower.get(b"k").code == kv.OK
    assert said(follower, "disk_stalled") == before


def test_sigterm_closes_the_ports_and_ends_when_the_disk_returns(cluster):
    leader = cluster.leader()
    with leader.volume.hanging():
        write(leader, 1)
        wait_stalled(leader)
        leader.signal(signal.SIGTERM)
        wait_until(lambda: said(leader, "stop_waits_for_disk"), "the node waits for its disk")
        with pytest.raises(ConnectionRefusedError):
            leader.client()
        write(cluster.leader())
    assert leader.process.wait(PATIENCE_S) == 0


def test_the_core_runs_on_a_frozen_file_system(cluster):
    """There even a store into a mapped file waits."""
    leader = cluster.leader()
    subprocess.run(["fsfreeze", "--freeze", leader.volume.path], check=True)
    try:
        write(leader, 1)
        wait_state(leader, "disk-stalled")
    finally:
        subprocess.run(["fsfreeze", "--unfreeze", leader.volume.path], check=True)


def test_a_user_logs_in_at_a_stalled_node(tmp_path):
    (tmp_path / "password").write_text("a long password")
    login = {"name": "root", "password": b"a long password"}
    with SlowCluster(tmp_path, options=[f"--root-password-file={tmp_path}/password"]) as cluster:
        leader = cluster.leader()
        with contextlib.closing(leader.user(**login)) as client, leader.volume.hanging():
            assert client.put(b"k", b"1").code == kv.OK
            wait_until(lambda: client.call(status=kv.Status()).status.state == "disk-stalled",
                       "the leader hands over")
            with contextlib.closing(leader.user(**login)) as later:
                assert later.hello.code == later.put(b"k", b"2").code == kv.OK
