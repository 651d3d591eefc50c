"""Leases of a cluster whose leader's clock is wrong. A ttl is counted by the monotonic clock of whoever leads: one that runs
three times as fast ends a lease in a third of the time and not before, others' clocks do not matter, and time does not jump
when the leadership goes elsewhere."""

import time

import pytest

from kvcluster import STREAM_ITEM, kv, wait_until
from wrong_clocks import WrongCluster

pytestmark = pytest.mark.cluster(kind=WrongCluster)
# How much longer than it must a machine that has much to do may take.
LATE_S = 8


@pytest.fixture(autouse=True)
def right_clocks(cluster):
    yield
    for node in cluster.nodes.values():
        node.set_clock()


class Lease:
    """Of its own key; how long it has lived for sure, and at most, when its end is told."""

    number = 0

    def __init__(self, node, ttl_ms):
        self.client = node.client()
        wait_until(lambda: self.grant_and_put(ttl_ms), "a key with a lease")

    def grant_and_put(self, ttl_ms):
        """After a jump of its clock, a node closes its peer connections as silent. A forwarded
        write then has an unknown outcome, so the next attempt takes a new lease and a new key."""
        Lease.number += 1
        self.key = b"clock/%d" % Lease.number
        self.asked = time.monotonic()
        reply = self.client.call(lease_grant=kv.LeaseGrant(ttl_ms=ttl_ms))
        self.granted = time.monotonic()
        if reply.code == kv.OK:
            reply = self.client.put(self.key, b"x", lease_id=reply.lease_grant.lease_id)
        assert reply.code in (kv.OK, kv.OUTCOME_UNKNOWN), reply
        self.revision = reply.revision
        return reply.code == kv.OK

    def is_there(self):
        return self.client.get(self.key).code == kv.OK

    def lived_s(self):
        """Waits for its end: (at least, at most)."""
        self.client.send_request(watch=kv.Watch(range=kv.KeyRange(start=self.key), start_revision=self.revision + 1,
                                                credit=1 << 16))
        while True:
            item = self.client.receive(STREAM_ITEM)
            assert not item.end, item
            for event in item.watch.events:
                assert event.kind == kv.EVENT_EXPIRE
                now = time.monotonic()
                self.client.close()
                return now - self.granted, now - self.asked


def test_a_fast_leader(cluster):
    leader = cluster.leader()
    leader.set_clock(rate=3)
    least, most = Lease(leader, 6000).lived_s()
    print(f"6 s took {least:.3f} s")
    assert most >= 2
    # It is that clock that counts.
    assert least < 6 if cluster.leader() is leader else least < 2 + LATE_S


def test_a_slow_leader(cluster):
    leader = cluster.leader()
    leader.set_clock(rate=0.5)
    least, most = Lease(leader, 1500).lived_s()
    print(f"1.5 s took {least:.3f} s")
    # While it leads; one that is much slower than the others may lose that.
    assert most >= (3 if cluster.leader() is leader else 1.5) and least < 3 + LATE_S


def test_wrong_followers(cluster):
    leader = cluster.leader()
    lease = Lease(leader, 2000)
    for node in cluster.nodes.values():
        if node is not leader:
            node.set_clock(rate=1.5, ahead_s=1000, wall_s=10**6)
    least, most = lease.lived_s()
    print(f"2 s took {least:.3f} s")
    assert most >= 2 / 1.5 if cluster.leader() is not leader else most >= 2


def test_a_clock_that_jumps(cluster):
    """By so much, the time of the lease passes; that of another one is not over."""
    leader = cluster.leader()
    short, long = Lease(leader, 100_000), Lease(leader, 300_000)
    leader.set_clock(ahead_s=150)
    least, _ = short.lived_s()
    assert least < 60 and long.is_there()


def test_leadership_that_moves_between_wrong_clocks(cluster):
    """Each counts its own time only: no lease gains or loses what their clocks differ by."""
    for number, node in cluster.nodes.items():
        node.set_clock(ahead_s=10_000 * number, wall_s=-10**6 * number)
    wait_until(lambda: all(node.serves() for node in cluster.nodes.values()), "all serve")
    first = cluster.leader()
    # The jumps of the clocks can cause an election at any moment, so the leader is asked for once.
    other = next(node for node in cluster.nodes.values() if node is not first)
    lease = Lease(other, 3000)
    long = Lease(other, 60_000)
    first.kill()
    least, most = lease.lived_s()
    print(f"3 s took {least:.3f} s over a change of leader")
    assert most >= 3 and least < 3 + LATE_S and long.is_there()
