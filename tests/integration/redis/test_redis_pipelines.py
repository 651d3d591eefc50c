"""Clients of redis that send many commands before they read: large answers, in order, and none of
them is cut off."""

import pytest

from ended import SANITIZE
from kvcluster import MIB
from resp import Resp, encode

VALUE = b"v" * MIB
KEYS = 100_000


@pytest.fixture(scope="module")
def address(kvd: tuple[str, int]) -> tuple[str, int]:
    with Resp(kvd) as client:
        assert client.call("SET", "value", VALUE) == b"+OK\r\n"
    return kvd


def assert_is_value(client: Resp) -> None:
    answer = client.read()
    assert answer == b"$%d\r\n%b\r\n" % (MIB, VALUE), answer[:200]


def test_a_client_that_always_has_many_under_way(address: tuple[str, int]) -> None:
    """Reads that come later do not go before those that wait for their turn."""
    n = 50 if SANITIZE == "thread" else 200  # a slow node would miss the deadlines of the last ones
    with Resp(address) as client:
        client.send(encode("GET", "value") * n)
        for _ in range(n):
            assert_is_value(client)
            client.send(encode("GET", "value"))
        for _ in range(n):
            assert_is_value(client)


def test_large_answers_behind_a_long_read(address: tuple[str, int]) -> None:
    """The read of many keys takes long, and the others are done before it."""
    keys = [b"many:%06d" % i for i in range(KEYS)]
    with Resp(address) as client:
        for i in range(0, len(keys), 1000):
            client.send(b"".join(encode("SET", key, "") for key in keys[i : i + 1000]))
            assert {client.read() for _ in range(1000)} == {b"+OK\r\n"}
        client.send(encode("KEYS", "many:*") + encode("GET", "value") * 100)
        assert client.read() == b"*%d\r\n%b" % (
            len(keys), b"".join(b"$11\r\n%b\r\n" % key for key in keys))
        for _ in range(100):
            assert_is_value(client)
