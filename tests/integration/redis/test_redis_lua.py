"""The libraries inside a script give the results and errors that they give in redis-server.
The calls are random (support/redis/lua_calls.py). KV_SEED=n replays one run."""

import os
import platform
import random
from collections.abc import Callable, Iterator

import pytest

import lua_calls
from chance import seeded
from resp import Resp, decode

CHUNKS = 100  # in one script
SCRIPTS = 6 * int(os.environ.get("KV_SEEDS", 1))
Both = tuple[Resp, Resp]

pytestmark = pytest.mark.skipif(platform.machine() != "x86_64",
                                reason="kvd rounds and converts numbers as redis does on x86-64")


@pytest.fixture(scope="module")
def both(redis: str, kvd: tuple[str, int]) -> Iterator[Both]:
    with Resp(redis) as theirs, Resp(kvd) as ours:
        yield theirs, ours


def compare(both: Both, chunks: list[str]) -> None:
    theirs, ours = (decode(side.call("EVAL", lua_calls.DRIVER, 0, *chunks)) for side in both)
    assert isinstance(theirs, list) and isinstance(ours, list)
    for chunk, expected, result in zip(chunks, theirs, ours, strict=True):
        assert result == expected, chunk


@pytest.mark.parametrize("subject", lua_calls.SUBJECTS)
def test_random_calls(both: Both, subject: Callable[[random.Random], str]) -> None:
    r = seeded()
    for _ in range(SCRIPTS):
        compare(both, [subject(r) for _ in range(CHUNKS)])


def test_rare_calls(both: Both) -> None:
    compare(both, lua_calls.FIXED)
