"""Pops and deletes of absent keys skip the log."""

import contextlib
import signal

import pytest

from kvcluster import WITH_REDIS, kv, wait_until
from resp import ask, say

POLLS = {"LPOP q": b"$-1", "RPOP q 2": b"*-1", "SPOP q": b"$-1", "ZPOPMIN q": b"*0",
         "DEL q r": b":0", "UNLINK q": b":0", "GETDEL q": b"$-1", "RPOPLPUSH q r": b"$-1",
         "LMPOP 2 q r LEFT": b"*-1"}


@pytest.mark.cluster(nodes=1, options=[WITH_REDIS], fresh=True)
def test_redis_workers_of_one_node(node):
    with node.redis() as client:
        assert say(client, "SET other 1") == b"+OK\r\n"
        index = node.ask_status().last_index
        answers = ask(client, [poll.split() for poll in POLLS] * 100)
        assert [answer.strip() for answer in answers] == list(POLLS.values()) * 100
        assert node.ask_status().last_index == index

        pop, push = ["LPOP", "q"], ["RPUSH", "q", "a"]
        for _ in range(20):
            answers = ask(client, [pop, push, pop, pop])
            assert answers == [b"$-1\r\n", b":1\r\n", b"$1\r\na\r\n", b"$-1\r\n"]

        assert ask(client, [push, ["PEXPIRE", "q", 1]]) == [b":1\r\n"] * 2
        wait_until(lambda: say(client, "SPOP q") == b"$-1\r\n", "the list has expired")


@pytest.mark.cluster(fresh=True)
def test_a_leader_needs_a_quorum_but_no_entry(cluster, node):
    pop = kv.ListPop(key=b"q")
    followers = cluster.followers()
    with contextlib.closing(node.client()) as client:
        assert client.put(b"other", b"").code == kv.OK
        index = node.ask_status().last_index
        assert client.call(list_pop=pop).code == kv.OK
        assert node.ask_status().last_index == index

        try:
            for follower in followers:
                follower.signal(signal.SIGSTOP)
            assert client.call(list_pop=pop, deadline_ms=200).code == kv.NO_LEADER
        finally:
            for follower in followers:
                follower.signal(signal.SIGCONT)
