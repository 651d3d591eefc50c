"""For the Python programs that redis_failovers.py runs.

Behind a balancer a killed node takes its connections with it, and a command without an answer may
or may not have run. At a surviving node no connection may end, so there nothing is repeated and
all counts are exact.
"""

import os
from collections.abc import Callable, Iterator
from typing import TypeVar

import redis

IS_BALANCED = "BALANCED" in os.environ
# Three kills, and up to four commands in flight at each.
MOST_LOSSES = 12
Result = TypeVar("Result")
losses: list[Exception] = []


def note_loss(error: Exception) -> None:
    losses.append(error)
    if not IS_BALANCED or len(losses) > MOST_LOSSES:
        raise error


def answered(action: Callable[[], Result]) -> Result:
    """Repeats the action if its connection has ended. An error that the server sends is raised."""
    while True:
        try:
            return action()
        except redis.BusyLoadingError:
            raise
        except redis.ConnectionError as error:
            note_loss(error)


class Counter:
    """Checks that no answered increment is lost, and that only an unanswered one counts twice."""

    def __init__(self) -> None:
        self.value = 0

    def add(self, increment: Callable[[], int]) -> None:
        before = len(losses)
        value = answered(increment)
        assert 1 <= value - self.value <= 1 + len(losses) - before, (self.value, value)
        self.value = value


def rounds_of(client: redis.Redis, name: str) -> Iterator[int]:
    """Counts the finished rounds in the key `name`, until the key "stop" exists."""
    counter = Counter()
    n = 0
    while not answered(lambda: client.exists("stop")):
        n += 1
        yield n
        counter.add(lambda: client.incr(name))
