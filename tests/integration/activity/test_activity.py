"""kvctl clients, slowlog, hotkeys and log-level at real nodes."""

import base64
import contextlib
import signal
import socket
import subprocess

import pytest

from activity import PHASES, objects, rows, screen, table
from etcdapi import Etcd
from kvcluster import (HELLO, HOST, KVCTL, PATIENCE_S, STEADY_LEADER, WITH_REDIS,
                       Client, kv, run_kvctl, wait_until)
from memcached import Memcached
from shards import Shards
from users import ROOT_PASSWORD, add_user, cluster_with_users, ok

pytestmark = pytest.mark.cluster(options=[WITH_REDIS, STEADY_LEADER])


def named(node, name):
    """Returns a connection to the Redis port."""
    client = node.redis()
    assert client.call("CLIENT", "SETNAME", name) == b"+OK\r\n"
    return client


def address_of(client):
    return "%s:%d" % client.socket.getsockname()


def places(found):
    return sorted((row["shard"], row["node"]) for row in found)


@contextlib.contextmanager
def recording_all(endpoints, *login):
    rows(endpoints, *login, "slowlog", "--threshold=0")
    yield
    rows(endpoints, *login, "slowlog", "--threshold=10ms")


def test_one_node_lists_the_clients_of_all_nodes_and_protocols(cluster):
    first, second, third = cluster.nodes.values()
    with (named(first, "web") as redis, contextlib.closing(second.client()) as native,
          Memcached(socket.create_connection((HOST, third.ports["client"]))) as memcached,
          Etcd(second.ports["client"]) as etcd):
        memcached.call(b"get k\r\n")
        etcd.Range(key=b"k")
        found = rows(third.endpoint(), "clients")
        by_address = {row["address"]: (row["node"], row["protocol"], row["name"]) for row in found}
        assert [by_address[address_of(client)] for client in (redis, native, memcached)] == [
            (1, "redis", "web"), (2, "kvd", "test"), (3, "memcached", "")]
        row, = rows(first.endpoint(), "clients", "--protocol=etcd")
        assert row["node"] == 2 and "grpc" in row["name"]
        row, = table(screen(third.endpoint(), "clients", "--address", address_of(redis)))
        assert (row["NAME"], f":{row['ID']}\r\n") == ("web", redis.call("CLIENT", "ID").decode())


def test_filters_groups_and_orders(cluster):
    endpoints = cluster.endpoints()
    with contextlib.ExitStack() as stack:
        oldest = stack.enter_context(named(cluster.nodes[3], "cron"))
        wait_until(lambda: rows(endpoints, "clients", "--name=cron")[0]["age_ms"] > 100, "it ages")
        for node in 2 * [*cluster.nodes.values()]:
            stack.enter_context(named(node, "pool"))
        of_redis = endpoints, "clients", "--protocol=redis"
        assert [(row["name"], row["connections"]) for row in rows(*of_redis, "--by=name")] == [
            ("pool", 6), ("cron", 1)]
        assert [(row["host"], row["connections"]) for row in rows(*of_redis, "--by=host")] == [
            (HOST, 7)]
        assert places(rows(*of_redis, "--node=2")) == [(0, 2), (0, 2)]
        assert len(rows(*of_redis, "--address", HOST)) == 7
        row, = rows(*of_redis, "--sort=age", "--limit=1")
        assert row["address"] == address_of(oldest)
    nothing = cluster.kvctl("clients", "--name=nobody")
    assert (nothing.returncode, nothing.stdout) == (0, "") and "no connection" in nothing.stderr
    assert "9" in cluster.kvctl("clients", "--node=9").stderr
    assert rows(endpoints, "clients", "--node=9", code=2) == []


def test_kill(cluster):
    with contextlib.ExitStack() as stack:
        chosen = [stack.enter_context(named(node, "old")) for node in cluster.nodes.values()]
        other = stack.enter_context(named(cluster.nodes[2], "new"))
        row, = rows(cluster.endpoints(), "clients", "--name=old", "--node=2")
        assert cluster.kvctl("clients", "--kill", "--node=2", "--id", row["id"]).stdout == "1\n"
        assert chosen[1].read() == b""
        assert rows(cluster.endpoints(), "clients", "--kill", "--name=old") == [{"closed": 2}]
        assert [client.read() for client in chosen] == [b""] * 3
        assert other.call("PING") == b"+PONG\r\n"
    assert rows(cluster.endpoints(), "clients", "--kill", "--name=old", code=2) == [{"closed": 0}]


def test_a_kill_that_matches_kvctl_itself_is_answered(cluster):
    with contextlib.closing(cluster.nodes[2].client()) as client:
        row, = rows(cluster.endpoints(), "clients", "--kill", "--protocol=kvd")
        assert row["closed"] >= 1
        with pytest.raises((EOFError, ConnectionError)):
            while True:
                client.receive()


def test_the_log_level_and_the_threshold_change_on_each_node(cluster):
    def each(name, *words):
        return [row[name] for row in rows(cluster.endpoints(), *words)]

    assert each("log_level", "log-level", "debug", "--node=2") == ["debug"]
    assert each("log_level", "log-level") == ["info", "debug", "info"]
    assert each("log_level", "log-level", "info") == ["info"] * 3
    assert each("slower_than_us", "slowlog", "--threshold=off") == [-1] * 3
    assert "is off on 3 of 3 nodes" in cluster.kvctl("slowlog").stderr
    assert table(screen(cluster.endpoints(), "slowlog", "--threshold=10ms"))[2] == {
        "NODE": "3", "LOG LEVEL": "info", "SLOWLOG THRESHOLD": "10ms"}
    with cluster.nodes[3].redis() as redis:
        assert b"\r\n10000\r\n" in redis.call("CONFIG", "GET", "slowlog-log-slower-than")


def test_slowlog_has_the_request_without_its_value(cluster):
    follower = cluster.followers()[0]
    with recording_all(cluster.endpoints()), named(follower, "writer") as redis:
        redis.call("SELECT", 1)
        redis.call("SET", "cart:1", "top-secret" * 100)
    words = "slowlog", "--name=writer"
    row, = (row for row in rows(cluster.endpoints(), *words) if row["command"] == "SET")
    assert (row["node"], row["protocol"]) == (follower.number, "redis")
    assert base64.b64decode(row["key_base64"]) == b"\xff\xffkvd\0d\x01cart:1"
    assert row["request_bytes"] >= 1000 and sum(map(row.get, PHASES)) == row["total_us"]
    assert "secret" not in cluster.kvctl("slowlog", "--limit=10000").stdout
    assert "[db 1] cart:1" in "".join(screen(cluster.endpoints(), *words, width=160))
    wait_until(lambda: "a longer --since" in cluster.kvctl(*words, "--since=1ms").stderr, "it ages")


def test_slowlog_names_a_rate_limit(cluster):
    assert cluster.kvctl("quota", "set", "limited/", "--requests-per-s=2").returncode == 0
    with named(cluster.leader(), "greedy") as redis:
        def is_named():
            redis.call("GET", "limited/key")
            lines = screen(cluster.endpoints(), "slowlog", "--name=greedy", "--limit=1")
            return "  rate-limit " in lines[-1]

        wait_until(is_named, "the request waits for its rate")


def test_any_bytes_of_a_client_stay_text(cluster):
    name, key = "\x1b]0;title\x07\n\u202e", b"\x1b[2J\xff\t\0" + b"k" * 2000
    node = cluster.leader()

    class Nasty(Client):
        def send(self, kind, message):
            if kind == HELLO:
                message.client_name = name
            super().send(kind, message)

    with recording_all(node.endpoint()), contextlib.closing(node.connect(Nasty)) as client:
        ok(client.put(key, b"x"))
        of_it = "--address", address_of(client)
        assert rows(node.endpoint(), "clients", *of_it)[0]["name"] == name
        row, = rows(node.endpoint(), "slowlog", *of_it)
        lines = [line for command in ("clients", "slowlog")
                 for line in screen(node.endpoint(), command, *of_it)]
    assert row["is_cut"] and key.startswith(base64.b64decode(row["key_base64"]))
    assert all(line.isprintable() and len(line) <= 120 for line in lines)
    assert r"\x1b]0;" in lines[1] and r"\x1b[2J" in lines[3] and "…" in lines[3]


@pytest.mark.parametrize("number", [signal.SIGSTOP, signal.SIGKILL])
def test_silent_members_are_named_and_no_leader_is_needed(cluster, number):
    leader = cluster.leader()
    left, lost = cluster.followers()
    with named(left, "left"):
        for node in leader, lost:
            node.kill() if number == signal.SIGKILL else node.signal(number)
        wait_until(lambda: left.ask_status().leader_id == 0, "the leader is missed")
        for command in "slowlog", "log-level", "clients":
            result = left.kvctl("--json", command)
            assert result.returncode == 3, result
            assert [f"node {node.number} is missing" in result.stderr
                    for node in (leader, lost, left)] == [True, True, False]
        assert "left" in [row["name"] for row in objects(result)]
        assert places(rows(cluster.endpoints(), "log-level", "--node", left.number)) == [
            (0, left.number)]


def test_rights(tmp_path):
    def login(name):
        return f"--user={name}", f"--password-file={tmp_path / 'root-password'}"

    with cluster_with_users(tmp_path) as cluster:
        endpoints, node = cluster.endpoints(), cluster.leader()
        root = node.user("root", ROOT_PASSWORD)
        ok(root.call(role_set=kv.RoleSet(name="operators", operate=True)))
        add_user(root, "ops", password=ROOT_PASSWORD, add_roles=["operators"])
        add_user(root, "app", password=ROOT_PASSWORD)
        for words in "clients", "slowlog", "hotkeys", "log-level off", "clients --kill --name=test":
            result = node.kvctl(*login("app"), *words.split())
            assert (result.returncode, result.stdout) == (4, "") and "operate" in result.stderr

        with recording_all(node.endpoint(), *login("ops")):
            ok(root.put(b"ops/open", b"x"))
            ok(root.put(b"app/secret", b"x"))

        def puts(endpoint, name):
            found = rows(endpoint, *login(name), "slowlog", "--of-user=root", "--sort=age")
            return {row["key"] for row in found if row["command"] == "put"}

        # The rights are those of the user, also in the part that another member adds.
        follower = cluster.followers()[0]
        for asked in node, follower:
            assert puts(asked.endpoint(), "ops") == {"ops/open", None}
        assert puts(endpoints, "root") == {"ops/open", "app/secret"}
        assert "(hidden)" in "".join(screen(endpoints, *login("ops"), "slowlog", "--of-user=root"))

        def hot(name):
            for _ in range(1000):
                ok(root.get(b"app/secret"))
            return rows(follower.endpoint(), *login(name), "hotkeys")

        assert wait_until(lambda: hot("root"), "the key is hot")[0]["key"] == "app/secret"
        assert {row["key"] for row in hot("ops")} <= {None, "ops/open", "ops/"}
        assert hot("ops")[0]["is_hidden"]

        local = subprocess.run([KVCTL, "--local", follower.directory, "--json", "clients",
                                "--by=user"], capture_output=True, text=True, timeout=PATIENCE_S)
        assert local.returncode == 0 and "root" in [row["user"] for row in objects(local)]
        root.close()


@pytest.fixture(scope="module")
def two_shards(tmp_path_factory):
    with Shards(tmp_path_factory.mktemp("shards"), 2) as shards:
        yield shards


@pytest.fixture
def shards(two_shards):
    two_shards.heal()
    return two_shards


def test_shards(shards):
    endpoint = shards[2].endpoints()
    with named(shards[1].leader(), "web"), named(shards[2].leader(), "web") as second:
        of_web = endpoint, "clients", "--name=web"
        assert places(rows(*of_web)) == places(rows(*of_web, "--node=1")) == [(1, 1), (2, 1)]
        assert places(rows(*of_web, "--shard=1")) == [(1, 1)]
        assert rows(*of_web, "--by=name")[0]["connections"] == 2
        assert {row["NODE"] for row in table(screen(*of_web))} == {"1/1", "2/1"}
        kill = "clients", "--kill", "--node=1", "--id", rows(*of_web, "--shard=2")[0]["id"]
        refused = run_kvctl(endpoint, *kill)
        assert refused.returncode == 1 and "add --shard" in refused.stderr
        assert rows(endpoint, *kill, "--shard=2") == [{"closed": 1}] and second.read() == b""
        assert places(rows(*of_web)) == [(1, 1)]
    assert [row["log_level"] for row in rows(endpoint, "log-level", "warn")] == ["warn"] * 2
    assert rows(endpoint, "clients", "--node=9", code=2) == []


@pytest.mark.parametrize("silent, number", [(1, signal.SIGSTOP), (2, signal.SIGKILL)])
def test_a_silent_shard_is_named(shards, silent, number):
    node = shards[silent].leader()
    node.kill() if number == signal.SIGKILL else node.signal(number)
    result = shards[3 - silent].kvctl("--json", "--timeout=2s", "log-level")
    assert result.returncode == 3 and f"log-level: shard {silent}: " in result.stderr
    assert places(objects(result)) == [(3 - silent, 1)]
