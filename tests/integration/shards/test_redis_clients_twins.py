"""Client libraries run the same scenarios on shards and, with KV_LONG, on a real Redis Cluster."""

import contextlib
import itertools
import os
from concurrent.futures import ThreadPoolExecutor, wait

import pytest
from cluster_players import Player
from cluster_twins import KvdTwin, RedisTwin, answer
from kvcluster import HOST, wait_until
from resp import Resp, ask

LONG = bool(os.environ.get("KV_LONG"))
LIBRARIES = ["redis-py", "ioredis", "node-redis", "glide"] + LONG * ["newest redis-py"]
# A new client of these libraries needs the master of that shard, also on Redis Cluster.
NEED_MASTER = {"middle": ["node-redis"], "first": ["node-redis", "redis-py"]}


@pytest.fixture
def stack():
    with contextlib.ExitStack() as stack:
        yield stack


@pytest.fixture(params=[KvdTwin] + LONG * [RedisTwin])
def twin(request, tmp_path, stack):
    return request.param(tmp_path, stack)


@pytest.fixture
def start(tmp_path, stack):
    return lambda library: stack.enter_context(contextlib.closing(Player(library, tmp_path)))


def ports(*nodes):
    return [node.ports["redis"] for node in nodes]


def tag_on(master):
    tags = (f"{{{n}}}" for n in itertools.count())
    return next(tag for tag in tags if answer(master, f"exists {tag}") == 0)


def outages(master, replicas, witness):
    """Takes a shard through its troubles. Yields the name of each, and its nodes that run."""
    for replica in replicas:
        replica.kill()
    wait_until(lambda: answer(witness, "cluster nodes").count(b"slave,fail") >= 2, "replicas fail")
    yield "no quorum", [master]
    master.kill()
    wait_until(lambda: b"master,fail" in answer(witness, "cluster nodes"), "the master fails")
    yield "down", []
    replicas[0].start()
    yield "a replica starts", replicas[:1]
    replicas[0].kill()
    master.start()
    # Redis refuses all keys for 2 s.
    wait_until(lambda: answer(master, f"get {tag_on(witness)}").startswith(b"MOVED"), "a redirect")
    yield "the master starts", [master]


@pytest.mark.parametrize("place", ["middle"] + LONG * ["first"])
@pytest.mark.parametrize("login", ["password"] + LONG * ["none"])
def test_requests_for_healthy_shards_outlast_an_outage(twin, start, place, login, monkeypatch):
    def count(player, client):
        assert {player.call(client, "incr", f"{tag}{next(numbers)}") for tag in tags} == {"1"}

    def go_on(player):
        """Requests for the victim make the client read the map again."""
        lost = None
        for _ in range(30):
            if not lost or lost.done():
                lost = player.send("old", "incr", lost_tag)
            wait([lost], timeout=0.05)
            count(player, "old")

    def connect(player, seeds):
        player.call("new", "open", *ports(*seeds))
        count(player, "new")
        player.call("new", "close")

    twin.grow()
    if login == "password":
        monkeypatch.setenv("REDISCLI_AUTH", twin.require_password())
    victim = twin.SHARD_OF_SLOT_0 if place == "first" else 2
    master, *replicas = twin.nodes(victim)
    healthy = [twin.nodes(number)[0] for number in (1, 2, 3) if number != victim]
    everyone = [master, *replicas, *healthy]
    lost_tag, *tags = map(tag_on, [master, *healthy])
    players, numbers = list(map(start, LIBRARIES)), itertools.count()
    for player in players:
        player.call("old", "open", *ports(*everyone))
        player.call("old", "incr", lost_tag)

    for outage, running in outages(master, replicas, healthy[0]):
        print(outage)
        with ThreadPoolExecutor(len(players)) as pool:
            list(pool.map(go_on, players))
        for player in players:
            if master in running or player.library not in NEED_MASTER[place]:
                for seeds in [running or everyone] + LONG * [healthy[:1]]:
                    connect(player, seeds)


def test_subscribers_get_each_message_through_a_rebalance(twin, start):
    def channels(player):
        return [f"news{players.index(player)}.{n}" for n in range(10)]

    def talk(player, n):
        """A script publishes on a channel of any slot."""
        is_plain = player.library == "socket.io"
        for i, channel in enumerate(channels(player)):
            verb = ["publish"] if is_plain or (n + i) % 2 else ["script", f"key{n}"]
            player.call("publisher", *verb, channel, n)
        for client in ["channels"] if is_plain else ["channels", "pattern"]:
            expected = [f"{channel} {n}" for channel in channels(player)]
            assert player.hear(client, 10) == expected, (player.library, client)

    def all_talk():
        list(pool.map(talk, players, itertools.repeat(next(rounds))))

    players, rounds = list(map(start, [*LIBRARIES, "go-redis", "socket.io"])), itertools.count()
    first, second = twin.nodes(1), twin.nodes(2)
    for player in players:
        player.call("publisher", "open", *ports(first[0]))
        player.call("channels", "open", *ports(second[0]))
        player.call("channels", "subscribe", *channels(player))
        if player.library != "socket.io":
            player.call("pattern", "open", *ports(first[1]))
            player.call("pattern", "psubscribe", channels(player)[0][:-1] + "*")
    with ThreadPoolExecutor(len(players) + 1) as pool:
        all_talk()
        growth = pool.submit(twin.grow)
        while wait([growth], timeout=0.1).not_done:
            all_talk()
        growth.result()
        for _ in range(2):
            all_talk()
    assert players[-1].call("publisher", "sockets") == "2"


def test_the_cluster_scan_of_glide_finds_keys_that_move(twin, start):
    """Slots move to the shard that is being scanned, with keys before its cursor."""
    keys = {f"key{n}" for n in range(3000)}
    for port in ports(twin.nodes(1)[0], twin.nodes(2)[0]):
        with Resp((HOST, port)) as client:
            ask(client, [["set", key, 1] for key in keys])
    glide, found, state = start("glide"), set(), "more"
    glide.call("scanner", "open", port)
    for page in itertools.takewhile(lambda _: state == "more", itertools.count()):
        if page == 5:
            twin.give_back(500)
        state, *names = glide.call("scanner", "scan").split()
        found.update(names)
    assert page > 5 and len(keys - found) == 0
