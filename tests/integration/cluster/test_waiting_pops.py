"""Pops that wait, through kvctl on real processes: served in their order, at the other nodes, and when the leader is killed
while they wait; but only while who waits is there."""

import re
import signal
import subprocess

import pytest

from kvcluster import KVCTL, PATIENCE_S, Cluster, kv, wait_until

pytestmark = pytest.mark.cluster(fresh=True)


def start(cluster, *words, endpoints=None):
    return subprocess.Popen([KVCTL, *words, "--endpoints", endpoints or cluster.endpoints()], stdout=subprocess.PIPE,
                            stderr=subprocess.PIPE, text=True)


def waiting(cluster):
    """How many pops wait, those of clients that have gone among them."""
    return int(re.search(r"^kvd_pops_waiting (\d+)$", cluster.leader().http("/metrics")[1], re.M)[1])


def wait_for_waiting(cluster, count):
    wait_until(lambda: waiting(cluster) == count, f"{count} pops wait")


def ended(process):
    output, errors = process.communicate(timeout=PATIENCE_S)
    return output, process.returncode, errors


def push(cluster, key, *elements):
    output, code, errors = ended(start(cluster, "rpush", key, *elements))
    assert code == 0, errors
    return output


def test_an_element_goes_to_who_waits(cluster):
    waiting = start(cluster, "blpop", "jobs", "60s")
    wait_until(lambda: push(cluster, "jobs", "one") and waiting.poll() is not None, "the pop's end")
    assert ended(waiting)[:2] == ("one\n", 0)


def test_none_came(cluster):
    output, code, errors = ended(start(cluster, "brpop", "nothing", "300ms"))
    assert (output, code) == ("(nil)\n", 2), errors


def test_a_killed_leader_loses_no_waiter_and_no_element(cluster):
    waiting = [start(cluster, "blpop", "jobs", "100s") for _ in range(6)]
    push(cluster, "other", "x")
    cluster.leader().kill()
    elements = {f"job-{i}" for i in range(12)}
    for element in sorted(elements):
        push(cluster, "jobs", element)
    taken = [ended(process) for process in waiting]
    assert [code for _, code, _ in taken] == [0] * 6, taken
    got = [output.strip() for output, _, _ in taken]
    left = ended(start(cluster, "lrange", "jobs", "0", "-1"))[0].split()
    # Each once: the pushes are exactly-once, too.
    assert sorted(got + left) == sorted(elements)


def test_a_pop_that_waits_needs_a_session(cluster):
    client = cluster.nodes[1].client()
    reply = client.call(list_pop=kv.ListPop(key=b"jobs", block_ms=1000))
    assert reply.code == kv.INVALID and "session" in reply.message
    client.close()


@pytest.mark.parametrize("nodes", [1, 3])
def test_who_has_gone_takes_nothing(tmp_path, nodes):
    """However it went, and whichever node it had asked."""
    with Cluster(tmp_path, nodes=nodes) as cluster:
        for how in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGKILL):
            wait_for_waiting(cluster, 0)
            going = {f"{how.name}-{port}": start(cluster, "blpop", f"{how.name}-{port}", "60s", endpoints=f"127.0.0.1:{port}")
                     for port in cluster.client_ports.values()}
            wait_for_waiting(cluster, nodes)
            for process in going.values():
                process.send_signal(how)
            for key, process in going.items():
                assert ended(process)[:2] == ("", -how if how == signal.SIGKILL else 128 + how)
                push(cluster, key, "a")
                assert ended(start(cluster, "llen", key))[0] == "1\n", key


def open_pop(node, session, sequence):
    """A connection on which a pop waits."""
    client = node.client()
    client.send_request(session=kv.SessionStamp(session_id=session, sequence=sequence),
                        list_pop=kv.ListPop(key=b"jobs", block_ms=60000), deadline_ms=5000)
    return client


def test_the_same_stamp_waits_on(cluster):
    """At another node, in its former place, for what came meanwhile."""
    leader, (first, second) = cluster.leader(), cluster.followers()
    session = leader.client().call(session_open=kv.SessionOpen(ttl_ms=60000)).session_open.session_id
    gone = open_pop(first, session, 1)
    wait_for_waiting(cluster, 1)
    stays = open_pop(second, session, 2)
    wait_for_waiting(cluster, 2)
    gone.close()
    push(cluster, "jobs", "for-who-is-there")
    assert stays.receive().list_pop.elements == [b"for-who-is-there"]
    back = open_pop(second, session, 1)
    push(cluster, "jobs", "for-who-came-back")
    assert back.receive().list_pop.elements == [b"for-who-came-back"]
    # Asked once more, it is the same answer, and no other element.
    push(cluster, "jobs", "left")
    assert open_pop(first, session, 1).receive().list_pop.elements == [b"for-who-came-back"]
    assert ended(start(cluster, "lrange", "jobs", "0", "-1"))[0] == "left\n"


def test_leaders_are_killed_and_clients_too(cluster):
    """Each element is taken once, and by those that are there."""
    elements = [f"job-{i}" for i in range(12)]
    stay = [start(cluster, "blpop", "jobs", "100s") for _ in range(8)]
    go = [start(cluster, "blpop", "jobs", "100s") for _ in range(4)]
    wait_for_waiting(cluster, 12)
    for process in go:
        process.kill()
    for round_elements in (elements[:4], elements[4:8]):
        leader = cluster.leader()
        leader.kill()
        for element in round_elements:
            push(cluster, "jobs", element)
        leader.start()
        cluster.wait_serving()
    taken = [ended(process) for process in stay]
    assert [code for _, code, _ in taken] == [0] * 8, taken
    assert [ended(process)[1] for process in go] == [-signal.SIGKILL] * 4
    assert sorted(output.strip() for output, _, _ in taken) == elements[:8]
    push(cluster, "jobs", *elements[8:])
    assert ended(start(cluster, "lrange", "jobs", "0", "-1"))[0].split() == elements[8:]
