"""Channels: subscribers get what redis gives them, byte by byte, from every node."""

from pathlib import Path

import pytest

from chance import seeded
from kvcluster import HOST, STREAM_ITEM, WITH_REDIS, Cluster, kv, wait_until
from resp import Resp, decode, encode

Address = tuple[str, int] | str
pytestmark = pytest.mark.cluster(options=[WITH_REDIS])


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
        redis: str, cluster: Cluster, protocol: int) -> None:
    ports = [node.ports["redis"] for node in cluster.nodes.values()]
    expected = play(redis, redis, protocol)
    assert play((HOST, ports[0]), (HOST, ports[0]), protocol) == expected
    assert play((HOST, ports[1]), (HOST, ports[2]), protocol) == expected


@pytest.mark.parametrize("pattern", [b"[^a]", b"[!a]", b"[c-a]", b"[]", b"[^]", b"[ab", b"[\\]^]",
                                     b"\\", b"\\[", b"[a-]", b"?"])
def test_patterns_are_those_of_redis(
        redis: str, cluster: Cluster, pattern: bytes) -> None:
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
        assert one.call("SUBSCRIBE", "x" * 65537).startswith(b"-ERR")
        assert one.call("PING") == b"+PONG\r\n"


@pytest.mark.parametrize("protocol", [2, 3])
def test_random_commands_give_the_messages_of_redis(
        redis: str, cluster: Cluster, protocol: int) -> None:
    names = ["", "a", "ab", "b\0", "long" * 2000]

    def heard(address: Address) -> list[bytes]:
        r = seeded()
        answers = []
        with Resp(address) as one, Resp(address) as two:
            for client in (one, two):
                client.call("HELLO", protocol)
            two.call("SUBSCRIBE", "end")
            for _ in range(60):
                kind = r.choice(["", "P", "S"])
                # The order of two patterns that match is not defined.
                some = r.sample(["x", "a*", "[^a]?"] if kind == "P" else names, 2)
                two.send(encode(kind + r.choice(["SUBSCRIBE", "UNSUBSCRIBE"]), *some))
                answers += [two.read(), two.read()]
                commands = [[r.choice(["PUBLISH", "SPUBLISH"]), r.choice(names), i]
                            for i in range(4)]
                if r.random() < 0.3:
                    commands = [["MULTI"], *commands, ["EXEC"]]
                commands += [["PUBSUB", r.choice(["NUMSUB", "SHARDNUMSUB"]), *some],
                             ["PUBSUB", r.choice(["CHANNELS", "SHARDCHANNELS"]), "a?"],
                             ["PUBSUB", "NUMPAT"], ["PUBLISH", "end", "."]]
                one.send(b"".join(encode(*words) for words in commands))
                answers += [one.read() for _ in commands]
                while not answers[-1].endswith(b"end\r\n$1\r\n.\r\n"):
                    answers.append(two.read())
            return answers

    def here(address: Address) -> list[bytes]:
        with Resp(address) as client:
            wait_until(lambda: client.call("PUBSUB", "CHANNELS") + client.call("PUBSUB", "NUMPAT")
                       == b"*0\r\n:0\r\n", "the subscribers of other tests have gone")
        return heard(address)

    assert here((HOST, cluster.nodes[2].ports["redis"])) == here(redis)


def test_channels_make_topics_up_to_half_of_the_limit(cluster: Cluster) -> None:
    node = cluster.leader()
    client = node.client()

    def configure(name: str, value: int) -> None:
        assert client.call(config_set=kv.ConfigSet(name=name, value=value)).code == kv.OK

    def topics() -> list[bytes]:
        return [t.topic for t in client.call(topic_list=kv.TopicList()).topic_list.topics]

    with Resp((HOST, node.ports["redis"])) as one:
        one.call("PUBLISH", "kept", "x")
    before = topics()
    assert b"kept" in before
    configure("topic-limit", 2 * len(before) + 4)
    configure("transient-channels", 1)
    channels = [f"socket:{i}" for i in range(1500)]
    with Resp((HOST, node.ports["redis"])) as one, Resp((HOST, node.ports["redis"])) as two:
        two.send(encode("SUBSCRIBE", *channels) + encode("PING"))
        assert [decode(two.read()) for _ in range(1501)][-1] == [b"pong", b""]
        native = cluster.followers()[0].client()
        native.send_request(subscribe=kv.Subscribe(topic=b"socket:7", credit=1 << 20))
        native.receive(STREAM_ITEM)
        one.send(b"".join(encode("PUBLISH", name, "x") for name in channels))
        assert {one.read() for _ in channels} == {b":1\r\n"}
        assert [decode(two.read())[1] for _ in channels] == [name.encode() for name in channels]
        assert native.receive(STREAM_ITEM).topic.messages[0].payload == b"x"
        assert topics() == before
        client.call(publish=kv.Publish(topic=b"socket:1", payload=b"native"))
        assert decode(two.read()) == [b"message", b"socket:1", b"native"]
        configure("transient-channels", 0)
        for name in channels[2:4]:
            assert one.call("PUBLISH", name, "x") == b":1\r\n"
        assert set(topics()) - set(before) == {b"socket:1", b"socket:2"}
        assert client.call(publish=kv.Publish(topic=b"own", payload=b"x")).code == kv.OK


def test_too_much_matching_closes_only_subscribers_of_patterns(cluster: Cluster) -> None:
    address = (HOST, cluster.nodes[3].ports["redis"])
    with Resp(address) as one, Resp(address) as patterns, Resp(address) as plain:
        name = b"x" * 65536
        plain.call("SUBSCRIBE", name)
        patterns.send(encode("PSUBSCRIBE", *(f"*{i}" + "?" * 200 for i in range(1025))))
        assert [patterns.read() for _ in range(1025)][-1].endswith(b":1025\r\n")
        one.call("PUBLISH", name, "m")
        assert patterns.read() == b""
        assert decode(plain.read()) == [b"message", name, b"m"]


def test_a_subscriber_that_does_not_read_is_closed(tmp_path: Path) -> None:
    with Cluster(tmp_path, nodes=1, options=[WITH_REDIS]) as alone:
        address = (HOST, alone.leader().ports["redis"])
        with Resp(address) as one, Resp(address) as slow:
            slow.call("SUBSCRIBE", "c")
            n = 0
            while one.call("PUBLISH", "c", b"%04d" % n * 250000) == b":1\r\n":
                n += 1
                assert n < 100
            assert n > 30
            heard = slow.file.read()
            sent = (encode("message", "c", b"%04d" % i * 250000) for i in range(n))
            assert heard and b"".join(sent).startswith(heard)


def test_a_script_learns_of_subscribers_at_other_nodes(tmp_path):
    def publish(node, channel):
        with Resp((HOST, node.ports["redis"])) as client:
            text = "local n = redis.call('publish', ARGV[1], '') redis.call('append', 'all', n)"
            results.append(decode(client.call("EVAL", text + " return n", 0, channel)))
        return results[-1]

    results = []
    with Cluster(tmp_path, options=[WITH_REDIS]) as cluster:
        leader, (home, other) = cluster.leader(), cluster.followers()
        with Resp((HOST, home.ports["redis"])) as listener:
            for verb, name, channel in ("SUBSCRIBE", "a", "a"), ("PSUBSCRIBE", "news.*", "news.1"):
                assert publish(leader, channel) == 0
                listener.send(encode(verb, name))
                while decode(listener.read())[0] == b"message":
                    pass
                assert [publish(node, channel) for node in (leader, home, other)] == [1, 1, 1]
            leader.kill()
            assert (publish(other, "a"), publish(other, "b")) == (1, 0)
        wait_until(lambda: publish(other, "a") == 0, "the subscriber has gone")
        leader.start()
        cluster.wait_serving()
        for node in leader, home, other:
            with Resp((HOST, node.ports["redis"])) as client:
                assert decode(client.call("GET", "all")).decode() == "".join(map(str, results))


def test_a_change_of_subscriptions_follows_the_earlier_messages(redis, cluster):
    def talk(address):
        with Resp(address) as client:
            client.call("HELLO", 3)
            client.send(20 * (encode("PUBLISH", "own", "early") + encode("SUBSCRIBE", "own") +
                              encode("PUBLISH", "own", "heard") + encode("UNSUBSCRIBE", "own")))
            answers = [client.read() for _ in range(20 * 5)]
            return [answer for answer in answers if answer[:1] == b">"]

    assert talk((HOST, cluster.leader().ports["redis"])) == talk(redis)


@pytest.mark.parametrize("count", [200, 1000])
def test_no_message_comes_between_the_confirmations_of_a_command(cluster, count):
    names = [f"busy{n}" for n in range(count)]
    with cluster.leader().redis() as publisher:
        for node in 5 * list(cluster.nodes.values()):
            with node.redis() as client:
                publisher.send(1500 * encode("PUBLISH", names[0], "text"))
                client.send(encode("SUBSCRIBE", *names))
                assert {decode(client.read())[0] for _ in names} == {b"subscribe"}
                publisher.send(encode("PUBLISH", names[0], "text"))
                assert decode(client.read())[0] == b"message"
            assert {publisher.read()[:1] for _ in range(1501)} == {b":"}
