"""What a program sees through libkv while leaders end, die and hang."""

import signal

from programs import LibkvLoad


def test_term_fails_nothing(cluster):
    for _ in range(3):
        with LibkvLoad(cluster) as load:
            assert cluster.leader().terminate() == 0
            load.goes_on()
            load.finish()
        cluster.heal()


def test_kill_under_appends_does_each_once(cluster):
    with LibkvLoad(cluster) as load:
        for _ in range(3):
            cluster.leader().kill()
            load.goes_on()
            cluster.heal()
        load.finish()


def test_follower_that_dies(cluster):
    with LibkvLoad(cluster) as load:
        cluster.followers()[0].kill()
        load.goes_on()
        load.finish()


def test_leader_that_hangs(cluster):
    with LibkvLoad(cluster) as load:
        leader = cluster.leader()
        leader.signal(signal.SIGSTOP)
        load.goes_on()
        # Each call has succeeded before its deadline, and before that node continues.
        load.finish()
        assert leader.is_stopped()
