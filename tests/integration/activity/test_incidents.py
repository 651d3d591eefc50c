"""Six incidents, each made by a real client beside a normal load. One command of kvctl names the
cause or the client. docs/operations/troubleshooting.md relies on that."""

import contextlib
import itertools
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pymemcache
import pytest
import redis

from activity import PHASES, rows, screen, table
from etcdctl import Etcdctl
from kvcluster import HOST, MIB, PATIENCE_S, STEADY_LEADER, WITH_REDIS, wait_for_count, wait_until
from slow_cluster import SlowCluster

OPTIONS = [WITH_REDIS, STEADY_LEADER]
pytestmark = pytest.mark.cluster(fresh=True, options=OPTIONS)


def connect(node, name):
    return redis.Redis(HOST, node.ports["redis"], client_name=name, socket_timeout=PATIENCE_S)


@contextlib.contextmanager
def repeating(step, pause_s):
    """Calls step(0), step(1) and so on in a thread. A failure of it fails the test."""
    has_begun, ends = threading.Event(), threading.Event()

    def repeat():
        for number in itertools.count():
            step(number)
            has_begun.set()
            if ends.wait(pause_s):
                return

    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(repeat)
        try:
            wait_until(lambda: has_begun.is_set() or running.done(), "the load begins")
            yield
        finally:
            ends.set()
        running.result()


@pytest.fixture(autouse=True)
def normal_load(cluster):
    """A client at each node, with up to 200 reads and writes a second."""
    def visit(client):
        def step(number):
            client.set(f"session:{number % 1000}", "x" * 100)
            client.get(f"product:{number % 1000}")

        return step

    with contextlib.ExitStack() as stack:
        for node in cluster.nodes.values():
            stack.enter_context(repeating(visit(stack.enter_context(connect(node, "shop"))), 0.01))
        yield


def timed_us(call):
    began = time.monotonic()
    call()
    return (time.monotonic() - began) * 1e6


def check_phases(row, measured_us):
    assert sum(map(row.get, PHASES)) == row["total_us"], row
    assert row["total_us"] == pytest.approx(measured_us, rel=0.1), row


def test_a_huge_etcd_range(cluster):
    leader, follower = cluster.leader(), cluster.followers()[0]
    with connect(leader, "filler") as filler:
        for first in range(0, 300000, 2000):
            filler.mset({f"/pods/{number:06}": "x" * 100 for number in range(first, first + 2000)})
    assert len(Etcdctl([follower.ports["client"]])("get --prefix /pods/")) > 30e6

    row = rows(cluster.endpoints(), "slowlog")[0]
    assert (row["protocol"], row["command"], row["node"]) == ("etcd", "Range", follower.number), row
    assert (row["kind"], row["key"], row["is_cause"]) == ("prefix", "/pods/", True), row
    assert row["reply_bytes"] > 30e6 and "grpc-go" in row["name"], row
    assert sum(map(row.get, PHASES)) == row["total_us"]


def test_a_hot_memcached_key(cluster):
    address = HOST, cluster.followers()[0].ports["client"]
    with contextlib.closing(pymemcache.Client(address, default_noreply=False)) as cache:
        cache.set("front-page", "x" * 1000)
        hits = []
        with repeating(lambda _: hits.append(cache.get("front-page")), 0):
            wait_for_count(hits.__len__, 1000, "the key is read")
            row = table(screen(cluster.endpoints(), "hotkeys"))[0]
    assert row["KEY"] == "memcached/front-page", row
    assert float(row["READS/S"]) > float(row["WRITES/S"]) + float(row["ERROR"].lstrip("±")), row


@pytest.mark.parametrize("is_at_leader", [True, False])
def test_a_slow_script(cluster, is_at_leader):
    node = cluster.leader() if is_at_leader else cluster.followers()[0]
    assert cluster.kvctl("config", "set", "script-steps", 2000000000).returncode == 0
    with connect(node, "report") as client:
        script = client.script_load("for i = 1, 6e7 do end return redis.call('INCR', KEYS[1])")
        measured_us = timed_us(lambda: client.evalsha(script, 1, "report:runs"))

    row = rows(cluster.endpoints(), "slowlog")[0]
    assert (row["command"].split()[0], row["key"], row["name"]) == (
        "EVALSHA", "report:runs", "report"), row
    assert row["is_cause"] and max(PHASES, key=row.get) == "apply_us", row
    check_phases(row, measured_us)


def test_a_subscriber_that_does_not_read(cluster):
    with (connect(cluster.followers()[0], "mailer") as client, client.pubsub() as subscriber,
          connect(cluster.leader(), "publisher") as publisher):
        subscriber.subscribe("orders")
        assert subscriber.get_message(timeout=PATIENCE_S)["type"] == "subscribe"
        # The buffers of the kernel take the first megabytes.
        for _ in range(128):
            publisher.publish("orders", "x" * (MIB // 16))

        def first_row():
            row = table(screen(cluster.endpoints(), "clients"))[0]
            return row["WAITS"] == "unread" and row

        row = wait_until(first_row, "the first client does not read")
    assert (row["NAME"], row["PROTO"]) == ("mailer", "redis"), row


def test_a_leak_of_connections(cluster):
    with contextlib.ExitStack() as leaked:
        for node in 150 * [*cluster.nodes.values()]:
            client = connect(node, "checkout")
            leaked.callback(client.connection_pool.disconnect)
            client.get("cart:1")
        last = screen(cluster.endpoints(), "clients")[-1]
    assert last.startswith("kvctl clients: 450 of 4") and f'"checkout" at {HOST}' in last, last


@pytest.mark.cluster(fresh=True, kind=SlowCluster, options=OPTIONS)
def test_a_slow_disk(cluster):
    nodes = cluster.leader(), cluster.followers()[0]
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(connect(node, "orders")) for node in nodes]
        assert all(client.ping() for client in clients)
        cluster.set_volumes(latency_ms=400)
        measured_us = [timed_us(lambda: client.set("order:1", "x")) for client in clients]
        shown = table(screen(cluster.endpoints(), "slowlog"))[0]
        cluster.set_volumes(latency_ms=0)

    assert "disk" in shown["WHERE"], shown
    for node, us in zip(nodes, measured_us):
        found = rows(cluster.endpoints(), "slowlog", "--name=orders", "--node", node.number)
        row, = (row for row in found if row["command"] == "SET")
        assert not row["is_cause"] and row["disk_us"] > 300000, row
        check_phases(row, us)
