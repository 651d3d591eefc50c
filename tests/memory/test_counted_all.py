"""Counted memory is real memory (counted.py): all cases in all shapes, and each write on nodes."""

import concurrent.futures
import os
import pathlib
from collections.abc import Callable

import counted
import pytest
from counted_cases import CASES, SHAPES, Case
from kvcluster import MIB
from resp import encode

pytestmark = counted.SKIP


@pytest.mark.parametrize("shape", SHAPES)
def test_a_state_machine(shape: str) -> None:
    counted.check_on_a_machine(CASES, SHAPES[shape])


def test_large_writes_pause() -> None:
    counted.check_pauses(counted.writes(), 900_000, SHAPES["short"])


@pytest.mark.parametrize("case", counted.writes(), ids=str)
def test_nodes(tmp_path: pathlib.Path, case: Case) -> None:
    counted.check_on_nodes(tmp_path, case)


def long_value(size: int) -> bytes:
    return encode("set", "long", os.urandom(size))


def long_transaction(size: int) -> bytes:
    sets = (encode("set", i, os.urandom(280)) for i in range(size // 300))
    return encode("multi") + b"".join(sets) + encode("exec")


@pytest.mark.parametrize("write", [long_value, long_transaction])
def test_writes_that_span_entries(tmp_path: pathlib.Path, write: Callable[[int], bytes]) -> None:
    """A node makes their pieces, so the search runs on nodes. Each refused size is a case, too."""
    def is_stored(size: int) -> bool:
        request = "r", write(size)
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            list(pool.map(counted.send, [follower] * 3, [request] * 3))
        counted.send(leader, request)
        counted.wait_applied(cluster)
        print(size // MIB, [node.peak_bytes() // MIB for node in cluster.nodes.values()])
        with leader.redis() as client:
            return client.call("dbsize") != b":0\r\n"

    with counted.nodes_in(tmp_path) as cluster:
        leader, follower = cluster.leader(), cluster.followers()[0]
        term = leader.metrics()["kvd_raft_term"]
        assert any(is_stored(size * MIB) for size in (256, 160, 112, 80, 56, 40, 28, 20))
        assert [node.metrics()["kvd_raft_term"] for node in cluster.nodes.values()] == [term] * 3
