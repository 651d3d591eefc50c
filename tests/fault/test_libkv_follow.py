"""Watches, subscriptions and a held lease of libkv while nodes end, die and hang: nothing is missed, nothing comes twice."""

import signal

import pytest

from programs import LibkvLoad, compiled

FOLLOWERS = 16
pytestmark = pytest.mark.cluster(fresh=True)


class Follow(LibkvLoad):
    def __init__(self, cluster):
        # A gap would be right after some seconds without a connection: here it would hide a loss.
        assert cluster.kvctl("config", "set", "topic-messages", "1000000").returncode == 0
        super().__init__(cluster, FOLLOWERS, "topics", program=compiled("libkv_follow"))
        self.says("ready")

    def finish(self):
        result = self.result()
        assert result["failed"] == 0 and result["writes"] > 500, result
        assert [result[name] for name in ("missing", "disorder", "torn", "ended")] == [0] * 4, result
        # The cluster is never away for as long as the lease lives.
        assert result["lost"] == 0 and result["leased"] and result["revoked"], result
        return result


def test_leaders_and_followers_that_die(cluster):
    with Follow(cluster) as follow:
        for find in [cluster.leader, lambda: cluster.followers()[0]] * 2:
            find().kill()
            follow.goes_on()
            cluster.heal()
        follow.finish()


def test_terms(cluster):
    with Follow(cluster) as follow:
        for _ in range(3):
            assert cluster.leader().terminate() == 0
            follow.goes_on()
            cluster.heal()
        assert follow.finish()["doubts"] == 0


def test_leader_that_hangs(cluster):
    with Follow(cluster) as follow:
        cluster.leader().signal(signal.SIGSTOP)
        follow.goes_on()
        follow.finish()
