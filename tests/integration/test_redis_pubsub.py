"""Channels: subscribers get what redis gives them, byte by byte, from every node."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from kvcluster import HOST, Cluster
from resp import Resp, encode
from test_redis import redis  # noqa: F401 (a fixture)

Address = tuple[str, int] | str


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    directory: Path = tmp_path_factory.mktemp("kvd")
    with Cluster(directory, options=[f"--redis-listen={HOST}:0"]) as cluster:
        yield cluster


def play(publisher: Address, subscriber: Address, protocol: int) -> list[bytes]:
    """A conversation; each side's answers in order."""
    heard: list[bytes] = []
    with Resp(publisher) as one, Resp(subscriber) as two:
        heard.append(two.call("HELLO", protocol)[:1])
        two.send(encode("SUBSCRIBE", "a", "b", "a") + encode("PSUBSCRIBE", "a*", "[x]?"))
        heard += [two.read() for _ in range(5)]
        for channel, text in (("a", "1"), ("b", ""), ("none", "2"), ("x\r\n", "3"), ("xy", "4")):
            heard.append(one.call("PUBLISH", channel, text)[:1])
        heard.append(b"".join(sorted(two.read() for _ in range(4))))
        heard += [two.call("PING"), two.call("PING", "x")]
        if protocol == 2:
            heard.append(two.call("GET", "a"))
        heard += [two.call("UNSUBSCRIBE", "a"), two.call("UNSUBSCRIBE", "none")]
        two.send(encode("PUNSUBSCRIBE"))
        for _ in range(2):  # in no order
            assert b"punsubscribe" in two.read()
        one.call("PUBLISH", "a", "not heard")
        one.call("PUBLISH", "b", "heard")
        heard += [two.read(), two.call("UNSUBSCRIBE"), two.call("UNSUBSCRIBE")]
        heard.append(two.call("GET", "none"))
    return heard


@pytest.mark.parametrize("protocol", [2, 3])
def test_subscribers_hear_what_redis_tells(
        redis: str, cluster: Cluster, protocol: int) -> None:  # noqa: F811
    ports = [node.ports["redis"] for node in cluster.nodes.values()]
    expected = play(redis, redis, protocol)
    assert play((HOST, ports[0]), (HOST, ports[0]), protocol) == expected
    assert play((HOST, ports[1]), (HOST, ports[2]), protocol) == expected


@pytest.mark.parametrize("pattern", [b"[^a]", b"[!a]", b"[c-a]", b"[]", b"[^]", b"[ab", b"[\\]^]",
                                     b"\\", b"\\[", b"[a-]", b"?"])
def test_patterns_are_those_of_redis(
        redis: str, cluster: Cluster, pattern: bytes) -> None:  # noqa: F811
    def heard(address: Address) -> list[bytes]:
        with Resp(address) as one, Resp(address) as two:
            assert two.call("PSUBSCRIBE", b"p" + pattern).startswith(b"*3")
            channels = [b"p%c" % byte for byte in b"abcd!^[]-\\"]
            told = [channel for channel in channels
                    if one.call("PUBLISH", channel, "") == b":1\r\n"]
            messages = [two.read() for _ in told]
            assert b"punsubscribe" in two.call("PUNSUBSCRIBE")
            return messages

    assert heard((HOST, cluster.nodes[1].ports["redis"])) == heard(redis)


def test_publish_counts_who_hears_it_here(cluster: Cluster) -> None:
    address = (HOST, cluster.nodes[1].ports["redis"])
    with Resp(address) as one, Resp(address) as two:
        assert one.call("PUBLISH", "count", "") == b":0\r\n"
        two.call("SUBSCRIBE", "count")
        two.call("PSUBSCRIBE", "c*")
        assert one.call("PUBLISH", "count", "") == b":2\r\n"
        assert one.call("SUBSCRIBE", "x" * 5000).startswith(b"-ERR")
        assert one.call("PING") == b"+PONG\r\n"
