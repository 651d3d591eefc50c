"""Programs of libkv that stay connected while a cluster gets shards."""

import subprocess

import pytest

from asker import Asker
from kvcluster import KVCTL, PATIENCE_S, wait_until
from kvctl_process import run
from programs import compiled
from shards import Shards

pytestmark = pytest.mark.cluster(kind=Shards, joined=False, fresh=True)


def test_clients_go_on_when_the_cluster_gets_shards(cluster):
    lines = "".join(f"incr n{n % 20}\n" for n in range(200))
    with Asker(compiled("libkv_ask"), endpoints=cluster.endpoints()) as client, subprocess.Popen(
            [KVCTL, "-e", cluster.endpoints(), "shell"], stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, text=True, bufsize=1) as script:
        client.do("watch", "w/")
        script.stdin.write(lines)
        wait_until(lambda: cluster.kvctl("get", "n19").stdout == "10\n", "the lines are done")
        cluster.join()
        counted = script.communicate(lines, PATIENCE_S)[0].split()
        assert counted == [str(1 + n // 20) for n in range(400)]
        assert client.do("count", "n") == "20"
        assert client.ask("next").startswith("COMPACTED")
        client.do("lock", "home/lock")


def test_a_user_logs_in_at_each_shard(cluster):
    program = compiled("libkv_ask")
    cluster.join()
    keys = [cluster.key_on(number, "ann/") for number in cluster]
    run(cluster.endpoints(), "put", "ann/on", "on")
    for shard in cluster.values():
        with Asker(program, local_dir=shard.leader().directory) as admin:
            admin.do("root", "sesame")
            admin.do("user", "ann", "sesame", "ann/")
            admin.do("auth", "on")
    with Asker(program, endpoints=cluster[2].endpoints(), user="ann", password="sesame") as ann:
        ann.do("passwd", "ann", "only-at-shard-2")
        for key in keys:
            ann.do("put", key)
        assert ann.do("count", "ann/") == "3"
        ann.do("flags", "ann/")
    with Asker(program, endpoints=cluster.endpoints()) as stranger:
        assert stranger.ask("put", keys[1]).startswith("UNAUTHENTICATED")
