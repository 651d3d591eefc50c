"""Real clients of Redis Cluster on shards, also while slots move."""

import contextlib
import itertools
import logging
import os
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import redis
from kvcluster import HOST, PATIENCE_S, wait_until
from kvctl_process import Staying
from node_package import pinned_modules
from redis.cluster import RedisCluster
from resp import ask, decode
from shards import Shards, slot_of

PROGRAMS = Path(__file__).with_name("redis_clients")
pytestmark = pytest.mark.cluster(kind=Shards, count=3)
logging.getLogger("redis.cluster").disabled = True  # it logs each redirect with its stack


def port_of(shard):
    return shard.leader().ports["redis"]


def output(*words):
    return subprocess.run([str(word) for word in words], capture_output=True, text=True,
                          check=True, timeout=2 * PATIENCE_S).stdout


@contextlib.contextmanager
def nodejs(program, port, log):
    """Yields a function that sends lines, and returns all printed ones."""
    def talk(*lines):
        assert process.poll() is None
        process.stdin.write("".join(line + "\n" for line in lines).encode())
        return log.read_text().splitlines()

    environment = {**os.environ, "NODE_PATH": str(pinned_modules(PROGRAMS / "package.json"))}
    with open(log, "w") as out, subprocess.Popen(
            ["node", PROGRAMS / program, str(port)], stdin=subprocess.PIPE, stdout=out, bufsize=0,
            env=environment) as process:
        try:
            yield talk
            process.stdin.close()
            assert process.wait(2 * PATIENCE_S) == 0
        finally:
            process.kill()


def test_the_tools_of_redis(cluster):
    port = port_of(cluster[2])
    for key in "a", "b", "c", "home/a":
        assert output("redis-cli", "-c", "-h", HOST, "-p", port, "incr", key) == "1\n"
    assert "4 keys in 3 masters" in output("redis-cli", "--cluster", "info", f"{HOST}:{port}")
    check = output("redis-cli", "--cluster", "check", f"{HOST}:{port}")
    assert "All nodes agree" in check and "All 16384 slots covered" in check
    rates = output("redis-benchmark", "--cluster", "-h", HOST, "-p", port, "-q", "-n", 300,
                   "-c", 6, "-t", "set,get,mset")
    assert rates.count("requests per second") == 3


def test_redis_py(cluster):
    keys = [f"{prefix}{i}".encode() for prefix in ("key", "home/") for i in range(20)]
    with RedisCluster(HOST, port_of(cluster[3]), read_from_replicas=True) as client:
        assert client.flushall()
        pipeline = client.pipeline()
        for key in keys:
            pipeline.incr(key).get(key)
        assert pipeline.execute() == [1, b"1"] * len(keys)
        assert sorted(client.scan_iter(count=3)) == sorted(keys)
        assert client.dbsize(target_nodes=client.PRIMARIES) == len(keys)
        sha = client.script_load("return redis.call('incr', KEYS[1])")
        assert {client.evalsha(sha, 1, key) for key in keys} == {2}


def test_without_links_subscribers_of_redis_py_get_messages_or_an_error(cluster):
    def subscribe(command, node=None):
        subscriber = client.pubsub(node)
        subscriber.execute_command(command, "b")
        assert subscriber.parse_response()[2] == 1
        return subscriber

    with RedisCluster(HOST, port_of(cluster[1]), socket_timeout=PATIENCE_S) as client:
        with pytest.raises(redis.exceptions.MovedError):
            subscribe("SUBSCRIBE", client.get_node_from_key("a"))
        for target in 2, 1:
            client.get("b")  # learns the slot's shard
            plain, sharded = subscribe("SUBSCRIBE"), subscribe("SSUBSCRIBE")
            assert client.publish("b", "m") == 1
            owner = client.get_node_from_key("b")  # this version does not know SPUBLISH
            assert client.execute_command("SPUBLISH", "b", "m", target_nodes=owner) == 1
            assert plain.parse_response() == [b"message", b"b", b"m"]
            assert sharded.parse_response() == [b"smessage", b"b", b"m"]
            cluster.move([slot_of("b")], target)
            assert sharded.parse_response() == [b"sunsubscribe", b"b", 0]
            with pytest.raises(redis.ConnectionError):
                plain.parse_response()


@pytest.mark.parametrize("serving", [1, 2])
def test_without_links_subscribers_of_nodejs_get_messages_or_an_error(tmp_path, serving):
    """The channel moves to a shard that the clients do not know."""
    def wait_for(*starts, send=()):
        for start in starts:
            wait_until(lambda: any(line.startswith(start) for line in talk(*send)), start)

    followers = "ioredis ssubscribe b", "ioredis subscribe home/b", "node-redis sSubscribe b"
    with Shards(tmp_path, serving + 1, serving=serving) as shards:
        with nodejs("subscribers.js", port_of(shards[1]), tmp_path / "log") as talk:
            wait_for("subscribed", "ioredis subscribe b: ERR ioredis cannot follow",
                     "ioredis ssubscribe home/b: ERR ioredis cannot follow")
            talk("first")
            wait_for(*(f"{name}: first" for name in followers),
                     ("node-redis subscribe b: first", "node-redis subscribe b: MOVED")[:serving])
            shards.move([slot_of("b")], serving + 1)
            # As in Redis, a client misses the messages until it has subscribed again.
            wait_for(*(f"{name}: second" for name in followers), send=["second"])
            wait_for("node-redis subscribe b: MOVED")


def test_with_links_subscribers_of_nodejs_outlast_a_move(tmp_path):
    def wait_for(names, text, send=()):
        wait_until(lambda: {f"{name}: {text}" for name in names} <= set(talk(*send)), text)

    plain = "ioredis subscribe b", "ioredis subscribe home/b", "node-redis subscribe b"
    sharded = "ioredis ssubscribe b", "node-redis sSubscribe b"
    with Shards(tmp_path, 3, serving=2) as shards:
        shards.link()
        with nodejs("subscribers.js", port_of(shards[1]), tmp_path / "log") as talk:
            wait_until(lambda: "subscribed" in talk(), "the clients subscribe")
            talk("first")
            wait_for(plain + sharded, "first")
            shards.move([slot_of("b")], 3)
            talk("second")
            wait_for(plain, "second")
            assert len([line for line in talk() if line.startswith(plain)]) == 2 * len(plain)
            wait_for(sharded, "third", send=["third"])


class Lists:
    """Appends each number to some lists by redis-py. That repeats a command whose connection has
    ended, so only such a number may be there twice."""

    KEYS = "abcdef"

    def __init__(self, port):
        self.n, self.repeated, self.stop = 0, set(), threading.Event()
        self.client = RedisCluster(HOST, port, cluster_error_retry_attempts=100,
                                   dynamic_startup_nodes=False)

    def note_lost_answers(self, monkeypatch):
        def read(connection, *arguments, real=redis.Connection.read_response, **options):
            try:
                return real(connection, *arguments, **options)
            except redis.ConnectionError:
                self.repeated.add(self.n)
                raise

        monkeypatch.setattr(redis.Connection, "read_response", read)

    def run(self):
        while not self.stop.is_set():
            for key in self.KEYS:
                self.client.rpush(key, self.n)
            self.n += 1
        for key in self.KEYS:
            groups = itertools.groupby(map(int, self.client.lrange(key, 0, -1)))
            once = [i for n, same in groups for i in ([n] if n in self.repeated else same)]
            assert once == list(range(self.n)), key


def test_clients_run_through_a_rebalance(tmp_path, monkeypatch):
    def rounds():
        assert not writer.done(), writer.result()
        return [lists.n, *map(talk().count, ("ioredis", "bullmq-a", "bullmq-b"))]

    def wait_for_rounds():
        before = rounds()
        wait_until(lambda: all(now > then + 2 for now, then in zip(rounds(), before)), "all go on")

    with contextlib.ExitStack() as stack:
        shards = stack.enter_context(Shards(tmp_path, 2, nodes=3, serving=1))
        shards.move([0], 2)  # redis-py 4.3 raises IndexError when its only master has changed
        leader, seed = shards[1].leader(), shards[1].followers()[0]
        with leader.redis() as client:
            filled = ask(client, [["sadd", f"set{i}", *range(1000)] for i in range(100)])
            assert {decode(answer) for answer in filled} == {1000}
        talk = stack.enter_context(nodejs("workers.js", seed.ports["redis"], tmp_path / "log"))
        lists = Lists(seed.ports["redis"])
        lists.note_lost_answers(monkeypatch)
        writer = stack.enter_context(ThreadPoolExecutor()).submit(lists.run)
        stack.callback(lists.stop.set)
        shards.controller()
        wait_for_rounds()

        with Staying(shards.endpoints(), tmp_path, "shard", "rebalance") as mover:
            wait_until(lambda: (state := shards[2].state()).hidden_keys or state.self.keys,
                       "keys arrive")
            mover.process.kill()
            leader.kill()
        wait_for_rounds()
        result = shards.kvctl("shard", "rebalance")
        assert result.returncode == 0, result
        owners = shards.owners()
        assert {owners[slot_of(tag)] for tag in "ab"} == {1, 2}
        wait_for_rounds()

        lists.stop.set()
        writer.result()
        assert len(lists.repeated) <= 1
        assert {lists.client.scard(f"set{i}") for i in range(100)} == {1000}
