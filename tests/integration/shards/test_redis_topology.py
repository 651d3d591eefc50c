"""What the Redis port says of the shards while one of them fails, and of ASK in pipelines."""

import json
import re
import time

import pytest
from kvcluster import HOST, wait_until
from redis.cluster import ClusterNode, RedisCluster
from resp import ask, decode, say
from shards import Shards, slot_of
from shards_kvctl import ok, turn_users_on

NO_MAP = b"LOADING this node has no map of the slots"


def answer(node, line):
    with node.redis() as client:
        return decode(say(client, line))


def fields(node, line="cluster info"):
    return dict(re.findall(r"(\w+):(\S+)", answer(node, line).decode()))


def masters(node):
    return [(first, last, master[1]) for first, last, master, *_ in answer(node, "cluster slots")]


def saved_map(node):
    file = node.directory / "shard-map"
    return file.read_bytes() if file.exists() else b""


def kill(shard):
    for node in shard.nodes.values():
        node.kill()


def test_a_shard_fails_and_starts_again(tmp_path):
    with Shards(tmp_path, 2, nodes=3) as shards:
        shards.controller()
        healthy, node = shards[1].leader(), shards[2].leader()
        moved = f"MOVED {slot_of('b')} {healthy.redis_address}".encode()
        halves = [(0, 8191, healthy.ports["redis"]), (8192, 16383, node.ports["redis"])]
        wait_until(lambda: masters(node) == masters(healthy) == halves, "the hints are fresh")

        for follower in shards[2].followers():
            follower.kill()
        for asked, state in (healthy, "ok"), (node, "fail"):
            wait_until(lambda: fields(asked)["cluster_slots_fail"] == "8192", "the slots fail")
            assert fields(asked)["cluster_slots_ok"] == "8192"
            assert fields(asked)["cluster_state"] == state
        assert answer(node, "incr b") == moved

        node.kill()
        lines = [line.split() for line in answer(healthy, "cluster nodes").splitlines()]
        assert [line[2] for line in lines[3:]] == [b"master,fail", b"slave,fail", b"slave,fail"]
        assert lines[3][7:] == [b"disconnected", b"8192-16383"]
        assert [{member[-1] for member in shard[3]} for shard in answer(healthy, "cluster shards")
                ] == [{b"online"}, {b"fail"}]
        assert answer(healthy, "incr b") == 1

        node.start()
        assert masters(node) == masters(healthy) == halves
        assert answer(node, "get b") == answer(node, "incr b") == moved
        assert {("cluster_enabled", "1"), ("loading", "0")} <= fields(node, "info").items()

        node.kill()
        (node.directory / "shard-map").write_bytes(saved_map(node).replace(b"flags/", b"flogs/"))
        node.start("--sharded=true")
        assert answer(node, "cluster slots").startswith(NO_MAP)
        assert answer(node, "cluster nodes").endswith(b"connected\n")
        seeds = [ClusterNode(HOST, seed.ports["redis"]) for seed in (node, healthy)]
        with RedisCluster(startup_nodes=seeds) as client:
            assert client.incr("b") == 2

        shards.heal()
        wait_until(lambda: fields(healthy)["cluster_slots_ok"] == "16384", "the slots are back")
        wait_until(lambda: b"flags/" in saved_map(node), "the node saves its map")


def test_a_starting_node_without_shards_has_all_slots(tmp_path):
    with Shards(tmp_path, 1, nodes=3) as shards:
        node = shards[1].leader()
        wait_until(lambda: saved_map(node), "the node saves its map")
        ok(shards, "shard", "off")
        wait_until(lambda: not saved_map(node), "the node deletes its map")
        kill(shards[1])
        node.start()
        assert masters(node) == [(0, 16383, node.ports["redis"])]
        assert {("cluster_enabled", "0"), ("loading", "1")} <= fields(node, "info").items()
        assert "cluster_my_epoch" not in fields(node)


@pytest.mark.cluster(kind=Shards, fresh=True)
def test_the_epoch_rises_with_each_move_and_outlives_a_restart(cluster):
    def epochs():
        return [int(fields(shard.leader())["cluster_my_epoch"]) for shard in cluster.values()]

    seen = [epochs()]
    for target in 2, 1:
        cluster.move([0], target)
        seen.append(epochs())
    assert all(first < second < third for first, second, third in zip(*seen))
    kill(cluster[2])
    cluster.heal()
    wait_until(lambda: epochs() == seen[-1], "the epoch is the same")


def test_home_names_in_pipelines_are_reported(tmp_path):
    def redirects():
        report = json.loads(ok(shards, "--json", "shard", "report"))
        assert report["refusals"] == []
        return {row["example"]: row["count"] for row in report["redirects"]}

    def warnings(number):
        return [text for text in shards[number].leader().ask_status().warnings if "ASK" in text]

    def send(number):
        with shards[number].leader().redis() as client:
            say(client, "get flags/alone")
            ask(client, [["set", f"flags/{n}", n] for n in range(20)] + [["get", "a"], ["nothing"]])
            for line in "multi", "incr home/n", "exec":
                say(client, line)

    def send_tagged():
        with shards[1].leader().redis() as client:
            assert set(ask(client, [["del", "flags/{configs}/a"]] * 9)) == {b":0\r\n"}

    expected = {"set flags/": 20, "incr home/": 1}
    with Shards(tmp_path, 3, joined=False) as shards:
        ok(shards, "shard", "init")
        send_tagged()
        send(1)
        wait_until(lambda: redirects() == expected, "the trial has counted")
        result = shards.kvctl("shard", "report", "--reset")
        assert result.stdout == "nothing would have been refused\n"
        assert "{configs}" in result.stderr and "count 20" in result.stderr

        ok(shards, "shard", "on")
        for number in 2, 3:
            ok(shards, "shard", "add", shards[number].endpoints())
            ok(shards, "shard", "rebalance")
        assert shards.owners()[slot_of("{configs}")] == 1
        send(1)
        send(3)
        wait_until(lambda: redirects() == expected, "shard 3 has counted")
        assert [len(warnings(number)) for number in shards] == [0, 0, 1]
        assert re.search("such as set .* kvctl shard report$", warnings(3)[0])
        ok(shards, "shard", "report", "--reset")
        assert not warnings(3)


def test_a_node_without_its_users_and_a_quorum_keeps_no_client_waiting(tmp_path):
    def refuses_at_once():
        began = time.monotonic()
        assert answer(node, "auth root secret").startswith(b"LOADING")
        return time.monotonic() - began < 0.5

    with Shards(tmp_path, 2, nodes=2) as shards:
        node = shards[2].leader()
        turn_users_on(shards, tmp_path / "password")
        wait_until(lambda: saved_map(node) and (node.directory / "users-on").exists(), "its files")
        kill(shards[2])
        (node.directory / "users-on").write_text("1000000\n")  # later than any snapshot
        node.start()
        wait_until(refuses_at_once, "the node has stopped waiting for a leader")


def test_a_node_starts_with_its_last_users_without_a_quorum(tmp_path):
    def wait_snapshots(count):
        wait_until(lambda: node.log.read_text().count("snapshot_taken") == count, "a snapshot")

    with Shards(tmp_path, 2, nodes=2) as shards:
        node, file, began = shards[2].leader(), tmp_path / "password", time.monotonic()
        login = turn_users_on(shards, file)
        wait_snapshots(1)
        ok(shards, *login, "user", "add", "bob", "--new-password-file", file)
        wait_snapshots(2)
        assert time.monotonic() - began >= 10
        kill(shards[2])
        node.start()
        wait_until(lambda: answer(node, "auth bob secret") == b"OK", "the snapshot is loaded")
        assert answer(node, "auth bob wrong") != b"OK"
