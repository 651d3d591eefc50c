"""WAIT and WAITAOF count the members that have stored the connection's writes."""

import signal

import pytest

from kvcluster import STEADY_LEADER, WITH_REDIS, wait_until
from resp import ask, decode, say

pytestmark = pytest.mark.cluster(options=[WITH_REDIS, STEADY_LEADER])


def after_a_write(client, line):
    return decode(ask(client, [["INCR", "n"], line.split()])[1])


def test_each_node_counts_two_replicas(cluster):
    for node in cluster.nodes.values():
        with node.redis() as client:
            wait_until(lambda: after_a_write(client, "WAIT 2 0") == 2, "all are connected")
            for _ in range(20):
                assert after_a_write(client, "WAIT 2 0") == 2
                assert after_a_write(client, "WAITAOF 1 2 5000") == [1, 2]
            assert after_a_write(client, "WAIT 9 0") == decode(say(client, "WAIT 2 0")) == 2
            assert after_a_write(client, "WAIT 1 0") == 1
            assert decode(ask(client, [["MULTI"], ["WAIT", 2, 0], ["EXEC"]])[2]) == [1]


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGSTOP])
def test_a_member_without_the_write_does_not_count(cluster, number):
    lost, follower = cluster.followers()
    with cluster.leader().redis() as one, follower.redis() as other:
        for client in one, other:
            wait_until(lambda: after_a_write(client, "WAIT 2 0") == 2, "all are connected")
        lost.signal(number)
        if number == signal.SIGKILL:
            lost.process.wait()
        # A second for each of these would exceed the time of the test.
        for client in one, other:
            answers = ask(client, [["INCR", "n"], ["WAIT", 2, 0]] * 200)
            assert set(answers[1::2]) == {b":1\r\n"}
        cluster.heal()
        for client in one, other:
            wait_until(lambda: after_a_write(client, "WAIT 2 0") == 2, "it counts again")
