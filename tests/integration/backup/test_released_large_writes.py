"""Beside a node of 0.12.0 no write spans log entries. After the upgrade it does."""

import os

import released
import released_build
from kvcluster import MIB, wait_until
from resp import ask, say


def test_a_large_write_waits_for_the_upgrade(tmp_path):
    released_build.build_once(released.TWELFTH)
    writes = [("SET", i, os.urandom(MIB)) for i in range(20)]
    transaction = [("MULTI",), *writes, ("EXEC",)]
    with released_build.MixedCluster(released.TWELFTH, tmp_path,
                                     options=["--memory-limit=4GiB"]) as cluster:
        new, *others = cluster.nodes.values()
        cluster.replace(new, is_then=False)
        with new.redis() as client:
            wait_until(lambda: say(client, "SET small 1") == b"+OK\r\n", "the node takes writes")
            assert b"too large for one write" in ask(client, transaction)[-1]
            assert client.call("SET", "long", os.urandom(10 * MIB)).startswith(b"-ERR")
            assert say(client, "DBSIZE") == b":1\r\n"

            for node in others:
                cluster.replace(node, is_then=False)
            wait_until(lambda: cluster.kvctl("cluster", "upgrade").returncode == 0,
                       "each member is connected")
            wait_until(lambda: new.ask_status().active_machine_version >= 13, "the new version")
            assert say(client, "SET small 2") == b"+OK\r\n"
            assert ask(client, transaction)[-1] == b"*20\r\n" + b"+OK\r\n" * 20
            assert client.call("SET", "long", os.urandom(10 * MIB)) == b"+OK\r\n"
            assert say(client, "DBSIZE") == b":22\r\n"
