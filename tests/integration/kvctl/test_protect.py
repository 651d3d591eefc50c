"""Programs of several protocols in one store: protected prefixes, and floods of PUBLISH."""

import json

import pytest

from backups import restore, save
from configcase import ctl
from kvcluster import MIB, WITH_REDIS, kv, wait_until
from memcached import Memcached, store
from resp import ask, decode, encode, say
from tls_clients import dial

OK = b"+OK\r\n"
FLUSH = "return redis.call('flushall')"
pytestmark = pytest.mark.cluster(nodes=1, fresh=True, options=[WITH_REDIS])


def run(node, *words, code=0, stdin=""):
    """Returns the output and the errors of kvctl."""
    result = ctl(node.endpoint(), *words, stdin=stdin)
    assert result[0] == code, result
    return result[1:]


def test_prefixes_are_listed_and_removed(node):
    assert run(node, "protected") == ("", "")
    for words in ["app/"], ["app/"], ["--prefix", "list"], ["--all"]:
        assert run(node, "protect", *words) == ("OK\n", "")
    assert run(node, "protected")[0] == "(all keys)\napp/\nlist\n"
    run(node, "unprotect", "--all")
    assert json.loads(run(node, "protected", "--json")[0]) == [
        {"prefix": "app/"}, {"prefix": "list"}]
    assert "kvctl protected" in run(node, "unprotect", "app", code=2)[1]
    assert "kvctl protected" in run(node, "protect", "list", code=1)[1]
    assert "not empty" in run(node, "protect", "", code=1)[1]


def test_no_flush_of_redis_takes_protected_keys(node):
    run(node, "protect", "vault/")
    revision = node.put(b"vault/key").revision
    with node.redis() as client:
        for flush in (
            lambda: say(client, "FLUSHDB"),
            lambda: say(client, "FLUSHALL"),
            lambda: say(client, "SWAPDB 0 1"),
            lambda: ask(client, [["MULTI"], ["FLUSHDB"], ["EXEC"]]),
            lambda: client.call("EVAL", FLUSH, 0),
            lambda: node.call(script=kv.Script(text=FLUSH.encode())),
            lambda: run(node, "pipe", stdin="FLUSHDB\n"),
            lambda: run(node, "pipe", stdin="MULTI\nFLUSHALL\nEXEC\n"),
        ):
            ask(client, [["SELECT", 1], ["FLUSHDB"], ["SET", "vault/key", 1], ["SELECT", 0]])
            assert say(client, "MSET cart 1 zone 1") == OK
            flush()
            assert decode(say(client, "KEYS *")) == [b"vault/key"]
            assert node.get(b"vault/key").get.kv.mod_revision == revision
        run(node, "unprotect", "vault/")
        assert ask(client, [["FLUSHDB"], ["DBSIZE"]]) == [OK, b":0\r\n"]


@pytest.mark.parametrize("delay", [b"", b" 1000"])
def test_flush_all_leaves_protected_items(node, delay):
    run(node, "protect", "memcached/kept")
    with Memcached(dial(node.ports["client"], None)) as client:
        client.talk(store(b"kept", b"v") + store(b"other", b"v"))
        assert client.talk(b"flush_all%s\r\n" % delay) == b"OK\r\n"
        assert client.talk(b"mg kept t\r\n") == b"HD t-1\r\n"
        assert client.talk(b"mg other t\r\n") != b"HD t-1\r\n"


def test_a_backup_has_the_prefixes(node, tmp_path):
    run(node, "protect", "app/")
    save(node.endpoint(), tmp_path / "backup")
    with restore(tmp_path / "restored", tmp_path / "backup") as restored:
        assert run(restored.nodes[1], "protected")[0] == "app/\n"


def test_an_import_warns_of_keys_that_can_be_evicted(node):
    text = "app: {host: x}\nmemcached: {host: x}\n"
    errors = run(node, "import", "-", stdin=text)[1]
    assert "evicts" in errors and errors.endswith("run kvctl protect memcached/host\n")
    run(node, "protect", "memcached/host")
    assert run(node, "import", "-", stdin=text)[1] == ""


@pytest.mark.parametrize("policy", ["noeviction", "allkeys-lru"])
def test_publish_stops_no_write_and_evicts_no_key(node, policy):
    payload = b"m" * 20000
    with node.redis() as client, node.redis() as subscriber:
        assert client.call("CONFIG", "SET", "maxmemory", 4 * MIB, "maxmemory-policy", policy) == OK
        assert say(client, "SET kept 1") == OK
        answers = ask(client, [["PUBLISH", i % 50, payload] for i in range(500)])
        assert set(answers) == {b":0\r\n"}
        assert node.metrics()["kvd_topic_bytes"] > 3 * MIB
        assert set(ask(client, [["SET", i, payload] for i in range(150)])) == {OK}
        assert say(client, "DBSIZE") == b":151\r\n"

        ask(client, [["SET", i, payload] for i in range(150, 250)])
        subscriber.send(encode("SUBSCRIBE", "news"))
        subscriber.read()
        assert client.call("PUBLISH", "news", payload) == b":1\r\n"
        assert decode(subscriber.read()) == [b"message", b"news", payload]
        # A cache keeps messages in half of the room for history, which is an eighth here.
        most = MIB // 10 if policy == "noeviction" else 4 * MIB // 16 + 1
        wait_until(lambda: node.metrics()["kvd_topic_bytes"] < most, "the messages are gone")


def test_a_full_cache_retains_recent_messages(node):
    messages = [f"message {i:02}" for i in range(20)]
    with node.redis() as client:
        def write(numbers):
            assert set(ask(client, [["SET", i, b"v" * 100_000] for i in numbers])) == {OK}

        assert say(client, f"CONFIG SET maxmemory {64 * MIB} maxmemory-policy allkeys-lru") == OK
        write(range(800))
        ask(client, [["PUBLISH", "news", message] for message in messages])
        write(range(800, 1600))
        assert decode(say(client, "DBSIZE")) < 800
        assert node.metrics()["kvd_topic_bytes"] > 0
        printed = run(node, "subscribe", "news", "--last=20", "--count=20", "--output=value")[0]
        assert printed.splitlines() == messages

        ask(client, [["PUBLISH", i % 100, b"m" * 10_000] for i in range(1000)])
        write(range(1600, 1700))
        assert 4 * MIB - 11_000 < node.metrics()["kvd_topic_bytes"] <= 4 * MIB


def test_protected_keys_are_written_in_a_full_store(node):
    run(node, "protect", "app/")
    with node.redis() as client:
        assert say(client, f"CONFIG SET maxmemory {4 * MIB} maxmemory-policy noeviction") == OK
        for size in 20_000, 100, 1:
            answers = ask(client, [["SET", f"{size}:{i}", b"v" * size] for i in range(300)])
            assert answers[-1].startswith(b"-OOM")
        run(node, "put", "app/host", "db.example" * 1000)
        run(node, "put", "app/leader", "a", "--ttl=1h")
        lease = node.call(lease_grant=kv.LeaseGrant(ttl_ms=60_000))
        assert lease.code == kv.OK
        assert say(client, "SET other 1").startswith(b"-OOM")
        for key in "app/port", "100:0":
            assert ask(client, [["MULTI"], ["SET", key, b"w" * 100], ["EXEC"]]) == [
                OK, b"+QUEUED\r\n", b"*1\r\n" + OK]
        assert client.call("SET", "app/large", b"v" * MIB).startswith(b"-OOM")
