"""Pipelines that alternate reads and writes: one commit, and the answers of single commands."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from kvcluster import WITH_REDIS, Cluster, Node, kv, wait_until
from resp import Resp, Value, decode, encode


@pytest.fixture(params=[0, 2], ids=["core", "threads"])
def cluster(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Cluster]:
    options = [WITH_REDIS, f"--net-threads={request.param}"]
    with Cluster(tmp_path, options=options) as cluster:
        yield cluster


def ask(client: Resp, *lines: str) -> list[Value]:
    client.send(b"".join(encode(*line.split()) for line in lines))
    return [decode(client.read()) for _ in lines]


def revision(node: Node) -> int:
    return node.client().get(b"none").revision


def wait_for_groups(node: Node, client: Resp) -> None:
    """The threads of a new node learn the version of the cluster a moment after it serves."""
    def is_grouped() -> bool:
        before = revision(node)
        ask(client, *["INCR probe", "GET probe"] * 4)
        return revision(node) - before < 4

    wait_until(is_grouped, "commands are grouped")


def test_a_mixed_pipeline_is_one_transaction(cluster: Cluster) -> None:
    for node in cluster.leader(), cluster.followers()[0]:
        with node.redis() as client:
            wait_for_groups(node, client)
            ask(client, "DEL n", "CONFIG RESETSTAT")
            before = revision(node)
            answers = ask(client, *["INCR n", "GET n", "GET none", "LLEN n"] * 20)
            assert revision(node) - before == 2
            assert answers[0::4] == list(range(1, 21))
            assert answers[1::4] == [b"%d" % n for n in range(1, 21)]
            assert answers[2::4] == [None] * 20
            assert {answer[:9] for answer in answers[3::4]} == {b"WRONGTYPE"}
            stats = client.call("INFO", "commandstats")
            assert re.search(rb"cmdstat_get:calls=40,.*failed_calls=0", stats)
            assert re.search(rb"cmdstat_llen:calls=20,.*failed_calls=20", stats)


def test_other_commands_keep_their_place(cluster: Cluster) -> None:
    node = cluster.followers()[0]
    with node.redis() as client:
        wait_for_groups(node, client)
        pair = ["INCR n", "GET n"]
        answers = ask(client, *pair * 2, "SELECT 1", *pair * 2, "INCRBY n x", *pair,
                      "GET " + "k" * 50000, *pair, "MULTI", *pair, "EXEC")
        assert answers[:9] == [1, b"1", 2, b"2", b"OK", 1, b"1", 2, b"2"]
        assert answers[9].startswith(b"ERR value") and answers[12].startswith(b"ERR")
        assert answers[10:12] + answers[13:15] == [3, b"3", 4, b"4"]
        assert answers[-1] == [5, b"5"]
        client.send(encode("INCR", "n") + encode("GET", "n") + encode("INCR", "n") + b"*2\r\n$3")
        assert [decode(client.read()) for _ in range(3)] == [6, b"6", 7]
        client.send(b"\r\nGET\r\n$1\r\nn\r\n")
        assert decode(client.read()) == b"7"


def test_a_group_above_a_limit_goes_one_by_one(cluster: Cluster) -> None:
    node, value = cluster.followers()[0], b"v" * (1 << 20)
    with node.redis() as client:
        wait_for_groups(node, client)
        client.call("SET", "large", value)
        answers = ask(client, *["INCR a", "GET large", "GET a"] * 40)
        assert answers == [each for n in range(1, 41) for each in (n, value, b"%d" % n)]
    limit = kv.ConfigSet(name="work-limit", value=100)
    assert cluster.leader().client().call(config_set=limit).code == kv.OK
    with node.redis() as client:
        answers = ask(client, *["INCR b", "GET b"] * 300)
        assert answers == [each for n in range(1, 301) for each in (n, b"%d" % n)]


def test_a_pop_of_the_pipeline_does_not_pass_a_waiting_one(cluster: Cluster) -> None:
    node = cluster.leader()
    with node.redis() as client, node.redis() as worker:
        wait_for_groups(node, client)
        worker.send(encode("BLPOP", "jobs", 0))
        wait_until(lambda: re.search(r"^kvd_pops_waiting 1$", node.http("/metrics")[1], re.M),
                   "the pop waits")
        answers = ask(client, "SET k 1", "GET k", "RPUSH jobs a", "GET k", "LPOP jobs")
        assert answers == [b"OK", b"1", 1, b"1", None]
        assert decode(worker.read()) == [b"jobs", b"a"]


def test_forwarded_answers_of_all_sizes_keep_their_order(cluster: Cluster) -> None:
    """A reply's size decides where a follower renders it: below 16 KiB, below 64 KiB, or above."""
    sizes = [1, 100_000, 2, *range(16_300, 16_400, 10), 3, 60_000, 4]
    values = [chr(ord("a") + i) * size for i, size in enumerate(sizes)]
    with cluster.followers()[0].redis() as client:
        former = None
        lines, expected = [], []
        for value in values:
            # The reply for EXEC is short, whatever the size of its answer.
            lines += [f"GETSET k {value}", "MULTI", "DEL none", f"ECHO {value}", "EXEC"]
            expected += [former, b"OK", b"QUEUED", b"QUEUED", [0, value.encode()]]
            former = value.encode()
        assert ask(client, *lines) == expected
