"""A node of 0.12.0 takes no notes: REDIRECT to it is refused, and WAIT does not wait for it."""

import pytest

import released
import released_build
from kvcluster import WITH_REDIS, wait_until
from resp import ask, decode, say


@pytest.mark.skipif(released.TWELFTH not in released_build.WANTED, reason="needs KV_ALL_RELEASES")
def test_new_nodes_beside_an_old_one(tmp_path):
    released_build.build_once(released.TWELFTH)
    with released_build.MixedCluster(released.TWELFTH, tmp_path, options=[WITH_REDIS]) as cluster:
        old, here, there = cluster.leader(), *cluster.followers()
        for node in here, there:
            cluster.replace(node, is_then=False)
        with old.redis() as writer, here.redis() as source, there.redis() as target:
            def redirect(client):
                return source.call("CLIENT", "TRACKING", "ON", "BCAST", "REDIRECT",
                                   decode(say(client, "CLIENT ID")))

            assert b"older than 0.13.0" in redirect(writer)
            say(target, "HELLO 3")
            wait_until(lambda: redirect(target) == b"+OK\r\n", "the new nodes are connected")
            say(writer, "SET k 1")
            assert decode(target.read()) == [b"invalidate", [b"k"]]
            assert set(ask(source, [["INCR", "n"], ["WAIT", 2, 0]] * 100)[1::2]) == {b":1\r\n"}
