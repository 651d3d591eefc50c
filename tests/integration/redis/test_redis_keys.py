"""Commands of redis whose answers cannot be compared with those of Debian 12's redis-server."""

import time
from collections.abc import Iterator

import pytest

from kvcluster import HOST, WITH_REDIS, Cluster, kv, wait_until
from resp import Resp, decode, encode

OK = b"+OK\r\n"
pytestmark = pytest.mark.cluster(fresh=True, options=[WITH_REDIS])


@pytest.fixture
def client(cluster: Cluster) -> Iterator[Resp]:
    with Resp((HOST, cluster.followers()[0].ports["redis"]), timeout_s=60) as client:
        yield client


def test_fields_expire(client: Resp) -> None:
    def ask(line: str) -> object:
        return decode(client.call(*line.split()))

    later = int(time.time()) + 1000
    ask("HSET h a 1 b 2 c 3")
    assert ask(f"HEXPIREAT h {later} FIELDS 2 a none") == [1, -2]
    assert ask("HEXPIRETIME h FIELDS 3 a b none") == [later, -1, -2]
    assert ask("COPY h copy") == 1 and ask("HPEXPIRETIME copy FIELDS 1 a") == [1000 * later]
    assert ask("HEXPIRE h 500 NX FIELDS 2 a b") == [0, 1]
    assert ask("HTTL h FIELDS 1 b") in [[s] for s in range(480, 501)]
    assert ask("HPERSIST h FIELDS 2 b c") == [1, -1]
    assert ask("HEXPIRE h 0 FIELDS 1 c") == [2]
    assert ask("HPEXPIRE h 1 LT FIELDS 1 a") == [1]
    wait_until(lambda: ask("HKEYS h") == [b"b"], "the field expires")
    for wrong in ("-1 FIELDS 1 b", "0 FIELDS 2 b", "0 NX FIELDS 1", "0 x FIELDS 1 b", "0 x 1 b"):
        assert client.call("HEXPIRE", "h", *wrong.split()).startswith(b"-ERR")
    assert ask("HTTL h FIELDS 1 b") == [-1]


def test_points_in_time_outlive_the_leader(cluster: Cluster, client: Resp) -> None:
    assert client.call("SET", "k", 1, "EXAT", int(time.time()) + 1000) == OK
    cluster.leader().kill()
    assert client.call("SET", "past", 1, "EXAT", int(time.time()) - 30) == OK
    assert client.call("EXISTS", "past") == b":0\r\n"
    assert decode(client.call("TTL", "k")) in range(970, 1002)


def test_both_protocols_have_one_value(cluster: Cluster, client: Resp) -> None:
    call = cluster.leader().client().call
    client.call("HINCRBYFLOAT", "h", "f", "0.1")
    client.call("ZADD", "z", 2, "m")
    added = call(decimal_add=kv.DecimalAdd(key=b"h", field=b"f", delta=b"0.2"))
    assert added.decimal_add.elements == [b"0.3"]
    assert call(hash_random=kv.HashRandom(key=b"h")).hash_random.fields[0].value == b"0.3"
    assert call(zset_random=kv.ZSetRandom(key=b"z")).zset_random.members[0].score == 2
    call(hash_expire=kv.HashExpire(key=b"h", fields=[b"f"], ttl_ms=10**6))
    until = call(hash_ttl=kv.HashTtl(key=b"h", fields=[b"f"], until=True)).hash_ttl.numbers
    assert decode(client.call("HPEXPIRETIME", "h", "FIELDS", 1, "f")) == list(until)
    drawn = call(key_random=kv.KeyRandom(ranges=[kv.KeyRange(start=b"i", end=b"zz")]))
    assert drawn.key_random.elements == [b"z"]
    client.call("RPUSH", "l", *["x" * 100] * 1000)
    size = call(key_size=kv.KeySize(key=b"l")).key_size.count
    assert 100_000 < size < 300_000 and decode(client.call("MEMORY", "USAGE", "l")) == size


def test_random_keys_are_of_the_database(client: Resp) -> None:
    client.call("SET", "other", 1)
    client.call("SELECT", 2)
    assert client.call("RANDOMKEY") == b"$-1\r\n"
    client.call("MSET", "a", 1, "b", 1, "c", 1)
    assert {decode(client.call("RANDOMKEY")) for _ in range(200)} == {b"a", b"b", b"c"}


def test_a_flush_above_the_work_limit(cluster: Cluster, client: Resp) -> None:
    limit = kv.ConfigSet(name="work-limit", value=1000)
    assert cluster.leader().client().call(config_set=limit).code == kv.OK
    for first in range(0, 5000, 500):
        assert client.call("MSET", *[first + i // 2 for i in range(1000)]) == OK
    client.send(encode("DBSIZE") + encode("FLUSHDB") + encode("SET", "z", 1) + encode("DBSIZE"))
    assert [client.read() for _ in range(4)] == [b":5000\r\n", OK, OK, b":1\r\n"]


def test_a_killed_client_is_closed(cluster: Cluster, client: Resp) -> None:
    with Resp((HOST, cluster.followers()[0].ports["redis"])) as other:
        number = other.call("CLIENT", "ID")[1:-2]
        other.send(encode("BLPOP", "jobs", 0))
        wait_until(lambda: b"blocked_clients:1" in client.call("INFO"), "the pop waits")
        assert client.call("CLIENT", "KILL", "ID", number, "x", 1) == b"-ERR syntax error\r\n"
        assert client.call("CLIENT", "KILL", "ID", number) == b":1\r\n"
        assert other.read() == b""
    assert client.call("CLIENT", "KILL", "TYPE", "normal") == b":0\r\n"


def test_a_readonly_client_has_transactions(client: Resp) -> None:
    client.send(encode("READONLY") + encode("MULTI") + encode("GET", "k") + encode("EXEC"))
    assert [client.read() for _ in range(4)][-1] == b"*1\r\n$-1\r\n"


def test_bad_words_are_refused(client: Resp) -> None:
    client.call("SADD", "s", "a")
    assert client.call("SRANDMEMBER", "s", -2**63).startswith(b"-ERR")


def test_answers_can_be_turned_off(client: Resp) -> None:
    client.call("SET", "large", "x" * 500_000)
    client.send(b"CLIENT REPLY OFF\nINCR n\nGET large\nNOSUCH\nCLIENT REPLY ON\n")
    assert client.read() == OK
    client.send(b"CLIENT REPLY SKIP\nINCR n\nINCR n\n")
    assert client.read() == b":3\r\n"


def test_reset_ends_subscriptions(client: Resp) -> None:
    client.call("SUBSCRIBE", "news")
    assert client.call("RESET") == b"+RESET\r\n"
    assert client.call("PUBLISH", "news", "x") == b":0\r\n"
