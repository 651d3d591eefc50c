"""A node of 0.11.0 cannot apply an edit. So JSON begins when the upgrade is complete."""

import pytest

import rdb
import released
import released_build
from importer import Importer
from kvcluster import WITH_REDIS, Node, wait_until
from resp import decode, say

VALUE = rdb.document(b"[1]")
CALLS = [("JSON.SET", "k", "$", 1), ("JSON.GET", "k"), ("JSON.MSET", "k", "$", 1, "l", "$", 2),
         ("JSON.MGET", "k", "l", "$"), ("RESTORE", "r", 0, rdb.payload(VALUE))]
OF_MARK = [("TYPE", "marked"), ("DUMP", "marked"), ("SCAN", 0, "TYPE", "string")]


def renew(node):
    assert node.terminate() == 0
    node.__class__ = Node
    node.cluster.heal()


def answers(node):
    """The leader runs the scripts."""
    with node.redis() as client:
        return [client.call(*words) for words in [
            ("MODULE", "LIST"), *OF_MARK,
            *(("EVAL", "return redis.pcall(unpack(ARGV))", 0, *call) for call in CALLS + OF_MARK)]]


@pytest.mark.skipif(released.ELEVENTH not in released_build.WANTED, reason="needs KV_ALL_RELEASES")
def test_json_begins_after_the_upgrade(tmp_path):
    released_build.build_once(released.ELEVENTH)
    with released_build.ClusterThen(released.ELEVENTH, tmp_path, options=[WITH_REDIS]) as cluster:
        old = cluster.leader()
        old.client().put(b"marked", b"{}", flags=rdb.JSON_MARK)
        before = answers(old)
        for node in cluster.followers():
            renew(node)
        assert old.terminate() == 0
        new = cluster.leader()
        move, file = Importer(cluster, tmp_path), rdb.file(rdb.record(b"imported", VALUE))
        assert answers(new) == before
        assert "version 12" in move("--from-rdb", "-", stdin=file, code=4)[1]
        with new.redis() as client:
            for call in CALLS:
                why = b"version 12" if call[0] == "RESTORE" else b"all members run kvd 0.12.0"
                assert why in client.call(*call), call

            old.__class__ = Node
            cluster.heal()
            assert cluster.kvctl("cluster", "upgrade").returncode == 0
            wait_until(lambda: decode(say(client, "MODULE LIST")), "version 12 is active")
            assert [decode(client.call(*call)) for call in CALLS] == [
                b"OK", b"1", b"OK", [b"[1]", b"[2]"], b"OK"]
            move("--from-rdb", "-", stdin=file)
            assert say(client, "TYPE imported") == say(client, "TYPE marked") == b"+ReJSON-RL\r\n"
