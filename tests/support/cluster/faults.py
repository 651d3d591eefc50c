"""Faults of real processes that come by chance: nodes are killed, stopped and hung, and the leader is moved."""

import os
import signal
import threading
import time

from chance import seeded
from kvcluster import LONG, kv, select_pause

NODE_FAULTS = ["kill", "kill", "kill-leader", "terminate", "hang", "kill-all", "kill-two", "move",
               "mix", "mix"]
# The short form of the tests of streams, leases and locks. test_fault.py has all kinds.
FEW_FAULTS = ["kill-leader", "hang", "kill-all", "move"]


def fault_chance():
    return seeded("KV_FAULT_SEED")


def seconds(short, long):
    """Returns how long a test goes on: KV_FAULT_SECONDS, or as tests/run or --long want it."""
    return float(os.environ.get("KV_FAULT_SECONDS", long if LONG else short))


def draw(rng, kinds, long_s, short=None):
    """Yields kinds of faults. tests/run gets each of `short` once, by default each kind. With
    --long or KV_FAULT_SECONDS, further ones follow until that time is over."""
    end = time.monotonic() + seconds(0, long_s)
    once = list(short or dict.fromkeys(kinds))
    yield from rng.sample(once, len(once))
    while time.monotonic() < end:
        yield rng.choice(kinds)


def cause(cluster, rng, what):
    """Causes one of NODE_FAULTS, and ends it."""
    nodes = list(cluster.nodes.values())
    if what == "mix":
        mix(nodes, rng)
        return
    if what == "move":
        move_leader(cluster, rng)
        return
    victims = {"kill-all": nodes, "kill-two": rng.sample(nodes, 2), "kill-leader": None}.get(what, [rng.choice(nodes)])
    if victims is None:
        victims = [cluster.leader()]
    print(f"{what} {[node.number for node in victims]}")
    for node in victims:
        if what == "hang":
            node.signal(signal.SIGSTOP)
        elif what == "terminate":
            assert node.terminate() == 0
        else:
            node.kill()
    select_pause(rng.uniform(0.05, 1.2))
    for node in victims:
        if what == "hang":
            node.signal(signal.SIGCONT)
        else:
            node.start()
    select_pause(rng.uniform(0.05, 1.0))


def mix(nodes, rng):
    """Each of some nodes is killed or stopped at a moment of its own, and comes back at one of its own."""
    victims = rng.sample(nodes, rng.randrange(1, len(nodes) + 1))
    plans = [(node, rng.choice(["kill", "hang"]), rng.uniform(0, 0.5), rng.uniform(0.02, 1.2)) for node in victims]
    print("mix " + ", ".join(f"{what} {node.number} at {begin:.3f} for {length:.3f}" for node, what, begin, length in plans))

    def carry_out(node, what, begin, length):
        select_pause(begin)
        if what == "kill":
            node.kill()
        else:
            node.signal(signal.SIGSTOP)
        select_pause(length)
        if what == "kill":
            node.start()
        else:
            node.signal(signal.SIGCONT)

    threads = [threading.Thread(target=carry_out, args=plan) for plan in plans]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert all(node.is_running() for node in nodes)


def move_leader(cluster, rng):
    """To another node that is asked for; whether it takes place is the cluster's business."""
    leader = cluster.leader()
    target = rng.choice([node for node in cluster.nodes.values() if node is not leader])
    client = leader.client()
    reply = client.call(leader_transfer=kv.LeaderTransfer(node_id=target.number))
    print(f"move {leader.number} to {target.number}: {kv.Code.Name(reply.code)}")
    client.close()
    select_pause(rng.uniform(0.05, 0.5))
