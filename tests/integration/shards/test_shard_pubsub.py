"""Plain pub/sub at any node of linked shards."""

import concurrent.futures
import contextlib
import os
import shutil
import signal
import threading

import pytest
from kvcluster import kv, suspend, wait_until
from resp import ask, decode, encode, say
from shards import Move, Shards, slot_of
from shards_kvctl import ok, turn_users_on

MESSAGES = 100_000 if os.environ.get("KV_LONG") else 10_000
CHANNELS = [f"news{n}" for n in range(10)]


@contextlib.contextmanager
def linked(folder, count=3, **options):
    with Shards(folder, count, **options) as shards:
        shards.link()
        yield shards


@pytest.fixture(scope="module")
def shards(tmp_path_factory):
    with linked(tmp_path_factory.mktemp("shards")) as shards:
        yield shards


def nodes_of(shards):
    return [node for shard in shards.values() for node in shard.nodes.values()]


def subscribed(node, verb, *names, login=()):
    client = node.redis()
    assert not login or client.call("auth", *login) == b"+OK\r\n"
    client.send(encode(verb, *names))
    assert [decode(client.read())[1].decode() for _ in names] == list(names)
    return client


def hear(client):
    """Returns the next channel and payload, or None at the end of the connection."""
    with contextlib.suppress(ConnectionResetError, EOFError):
        answer = client.read()
        if answer.count(b"\r\n") == (9 if answer.startswith(b"*4") else 7):
            return tuple(answer.decode().split("\r\n")[-4::2])
    return None


def publish(node, messages):
    with node.redis() as client:
        answers = ask(client, [("publish", *message) for message in messages])
    assert [answer for answer in answers if answer[:1] != b":"] == []


@contextlib.contextmanager
def suspended(node):
    suspend(node.process)
    try:
        yield
    finally:
        node.signal(signal.SIGCONT)


def test_each_node_takes_each_name(shards):
    names = [*CHANNELS, "home/news"]
    for listener in nodes_of(shards):
        with subscribed(listener, "subscribe", *names) as plain, \
                subscribed(listener, "psubscribe", "*news*") as pattern:
            for number, shard in shards.items():
                messages = [(name, f"from {number}") for name in names]
                publish(shard.leader(), messages)
                for client in plain, pattern:
                    assert sorted(hear(client) for _ in names) == sorted(messages)
    assert "from 3" in ok(shards, "subscribe", "home/news", "--last=1", "--count=1")


def test_a_message_follows_the_earlier_writes_of_its_connection(shards):
    key, channel, node = shards.key_on(1), shards.key_on(2, "changed"), shards[1].leader()
    with subscribed(shards[2].leader(), "subscribe", channel) as subscriber, \
            node.redis() as writer, node.redis() as reader:
        writer.send(
            b"".join(encode("set", key, n) + encode("publish", channel, n) for n in range(50)))
        for n in range(50):
            assert hear(subscriber) == (channel, str(n))
            assert int(decode(reader.call("get", key))) >= n


def test_scripts_and_transactions_publish_to_any_channel(shards):
    names = shards.key_on(2, "event"), "home/event"
    key = shards.key_on(1)
    script = "for _, name in ipairs(ARGV) do redis.call('publish', name, 'script') end return 1"
    with subscribed(shards[3].leader(), "subscribe", *names) as subscriber, \
            shards[1].leader().redis() as client:
        assert client.call("eval", script, 1, key, *names) == b":1\r\n"
        messages = [("publish", name, "multi") for name in names]
        assert decode(ask(client, [["multi"], *messages, ["set", key, 1], ["exec"]])[-1]) == [
            0, 0, b"OK"]
        assert [hear(subscriber) for _ in range(4)] == [
            (n, text) for text in ("script", "multi") for n in names]
        moved = f"-MOVED {slot_of(names[0])} ".encode()
        assert client.call("eval", script, 0, *names).startswith(moved)
        assert ask(client, [["multi"], *messages, ["exec"]])[-1].startswith(moved)
    assert not shards[1].must(topic_list=kv.TopicList(prefix=b"home/event")).topic_list.topics


def test_sharded_channels_and_notifications_stay_on_their_shard(shards):
    name, notice = shards.key_on(2, "own"), "__keyevent@0__:set"
    with subscribed(shards[1].leader(), "subscribe", name, notice) as subscriber, \
            shards[1].leader().redis() as one, shards[2].leader().redis() as two:
        assert say(one, f"spublish {name} x").startswith(b"-MOVED")
        assert say(one, f"ssubscribe {name}").startswith(b"-MOVED")
        assert say(two, f"spublish {name} x") == b":0\r\n"
        publish(shards[2].leader(), [(notice, "x"), (name, "plain")])
        assert hear(subscriber) == (name, "plain")


def test_a_refused_message_fails_alone(shards):
    name = shards.key_on(3, "sized")
    ok(shards, "--shard=3", "config", "set", "value-limit", "4096")
    with shards[1].leader().redis() as client:
        first, large, last = ask(client, [("publish", name, "x" * size) for size in (1, 5000, 1)])
    assert first == last == b":0\r\n" and b"value-limit" in large


def test_a_late_node_keeps_the_order_through_moves(tmp_path):
    with linked(tmp_path) as shards:
        name, late = shards.key_on(1, "moving"), shards[3].leader()
        messages = [(name, str(n)) for n in range(900)]
        with subscribed(late, "subscribe", name) as subscriber:
            with suspended(late):
                for part, source in enumerate([1, 2, 1]):
                    publish(shards[1].leader(), messages[300 * part:][:300])
                    Move(shards, [slot_of(name)], source, 3 - source).finish()
            assert [hear(subscriber) for _ in messages] == messages


@pytest.mark.parametrize("end", [Move.finish, Move.cancel])
def test_a_message_waits_for_the_outcome_of_a_move(shards, end):
    name = shards.key_on(1, end.__name__)
    move = shards.begin_move([slot_of(name)], 2)
    with subscribed(shards[2].leader(), "subscribe", name) as subscriber, \
            shards[1].leader().redis() as client:
        move.copy()
        move.fence()
        client.send(b"".join(encode("publish", name, n) for n in range(20)))
        end(move)
        assert [(client.read(), hear(subscriber)) for _ in range(20)] == [
            (b":0\r\n", (name, str(n))) for n in range(20)]
    shards.tell()


def test_a_gap_ends_only_the_subscribers_of_its_shard(tmp_path):
    with linked(tmp_path) as shards:
        calm, missed, flood = shards.key_on(1), shards.key_on(2), shards.key_on(2, "flood")
        late = shards[3].leader()
        with subscribed(late, "subscribe", calm) as other, \
                subscribed(late, "subscribe", missed) as plain, \
                subscribed(late, "psubscribe", "*" + missed) as pattern:
            with suspended(late):
                for n in range(40):
                    publish(shards[2].leader(), [(missed, "x") if n == 3 else (flood, "x" * 2**20)])
            assert hear(plain) is hear(pattern) is None
            publish(late, [(calm, "still")])
            assert hear(other) == (calm, "still")
        assert late.metrics()["kvd_shard_feed_gaps_total"] == 1


def test_a_dead_shard_stops_only_its_channels(tmp_path):
    with linked(tmp_path) as shards:
        dead, alive, node = shards.key_on(2), shards.key_on(3), shards[1].leader()
        shards[2].leader().kill()
        with subscribed(node, "subscribe", dead, alive) as subscriber, node.redis() as client:
            client.send(encode("publish", dead, "never"))
            publish(node, [(alive, "flows")])
            assert hear(subscriber) == (alive, "flows")
            assert client.read().startswith(b"-MOVED")
            with suspended(node):
                shards[2].heal()
                publish(shards[2].leader(), [(dead, "before the feed")])
            assert hear(subscriber) == (dead, "before the feed")


def test_a_source_that_dies_after_a_move_ends_late_subscribers(tmp_path):
    with linked(tmp_path) as shards:
        name, other, late = shards.key_on(2), shards.key_on(2, "other"), shards[3].leader()
        with subscribed(late, "subscribe", name) as subscriber:
            with suspended(late):
                # The first message ends the open read.
                for channel in other, other, name:
                    publish(shards[2].leader(), [(channel, "missed")])
                Move(shards, [slot_of(name)], 2, 1).finish()
                shards[2].leader().kill()
                publish(shards[1].leader(), [(name, "later")])
            assert hear(subscriber) is None


def test_the_messages_of_a_shard_that_is_founded_again_arrive(tmp_path):
    with linked(tmp_path, 2, options=["--sharded"]) as shards:
        name, node, lost = shards.key_on(2), shards[1].leader(), shards[2].leader()
        with subscribed(node, "subscribe", name) as subscriber, \
                subscribed(node, "subscribe", "home/calm") as other:
            publish(lost, [(name, "old")] * 50)
            assert [hear(subscriber) for _ in range(50)] == [(name, "old")] * 50
            lost.kill()
            shutil.rmtree(lost.directory)
            shards[2].heal()
            ok(shards, "shard", "repair", shards[1].endpoints(), shards[2].endpoints(),
               "--give=8192-16383=2")
            assert hear(subscriber) is None
            publish(node, [("home/calm", "still")])
            assert hear(other) == ("home/calm", "still")
        with subscribed(node, "subscribe", name) as subscriber:
            publish(node, [(name, "new")])
            assert hear(subscriber) == (name, "new")


def test_a_linked_trial_has_no_objection_to_plain_pubsub(tmp_path):
    with Shards(tmp_path, 1, joined=False) as shards:
        node = shards[1].leader()
        ok(shards, "shard", "init")
        ok(shards, "shard", "link")
        with subscribed(node, "subscribe", *CHANNELS) as plain, \
                subscribed(node, "psubscribe", "news*") as pattern:
            assert not shards[1].must(shard_report=kv.ShardReport()).shard_report.refusals
            ok(shards, "shard", "on")
            publish(node, [("news1", "on")])
            assert hear(plain) == hear(pattern) == ("news1", "on")


def test_a_user_needs_a_grant_for_the_channels_of_other_shards(tmp_path):
    with linked(tmp_path, 2) as shards:
        granted, secret = shards.key_on(2, "open"), shards.key_on(2, "secret")
        root, node = turn_users_on(shards, tmp_path / "password"), shards[1].leader()
        ok(shards, *root, "role", "add", "talker")
        ok(shards, *root, "role", "grant", "talker", "readwrite", "--topics", "--prefix=open")
        ok(shards, *root, "user", "add", "ann", "--role=talker",
           "--new-password-file", tmp_path / "password")
        with subscribed(node, "psubscribe", "open*", login=("ann", "secret")) as subscriber, \
                node.redis() as ann:
            assert say(ann, "auth ann secret") == b"+OK\r\n"
            for line in f"publish {secret} x", f"subscribe {secret}", "psubscribe *":
                assert say(ann, line).startswith(b"-NOPERM")
            assert say(ann, f"publish {granted} hello") == b":1\r\n"
            assert hear(subscriber) == (granted, "hello")
            ok(shards, *root, "role", "revoke", "talker", "readwrite", "--topics", "--prefix=open")
            assert subscriber.read().startswith(b"-NOPERM")


class Traffic:
    """A publisher at each of some nodes, and a subscriber at every node."""

    def __init__(self, shards, publishers):
        self.may_end = threading.Event()
        self.confirmed, self.errors = [], []
        self.publishers = publishers
        clients = [subscribed(node, "subscribe", *CHANNELS) for node in nodes_of(shards)]
        self.pool = concurrent.futures.ThreadPoolExecutor(len(clients) + len(publishers))
        self.heard = [self.pool.submit(self.listen, client) for client in clients]
        self.sent = [self.pool.submit(self.talk, *each) for each in enumerate(publishers)]

    def talk(self, publisher, node):
        with node.redis() as client:
            for first in range(0, 10**7, 50):
                if self.may_end.is_set() and len(self.confirmed) >= MESSAGES:
                    return
                # Runs of one channel meet a fence in the node's own log. Mixed ones are relayed.
                run = 50 if first % 100 else 1
                messages = [(CHANNELS[(n // run + n // 500) % 10], f"{publisher} {n}")
                            for n in range(first, first + 50)]
                answers = ask(client, [("publish", *each) for each in messages])
                for message, answer in zip(messages, answers):
                    if answer[:1] == b":":
                        self.confirmed.append(message)
                    else:
                        self.errors.append(answer)

    def listen(self, client):
        heard, ends = [], 0
        with client:
            while ends < len(CHANNELS) and (message := hear(client)):
                if message[1] == "end":
                    ends += 1
                else:
                    heard.append(message)
        return heard, ends == len(CHANNELS)

    def flow(self):
        wanted = len(self.confirmed) + 500
        wait_until(lambda: len(self.confirmed) >= wanted, "messages flow")

    def check(self):
        """Returns how many subscribers are still connected."""
        for each in self.sent:
            each.result()
        publish(self.publishers[0], [(name, "end") for name in CHANNELS])
        confirmed, wanted = set(self.confirmed), by_sender(self.confirmed)
        for heard, is_connected in (each.result() for each in self.heard):
            assert len(set(heard)) == len(heard)
            got = by_sender(message for message in heard if message in confirmed)
            for sender, texts in wanted.items():
                its = got.get(sender, [])
                assert its == (texts if is_connected else texts[:len(its)]), sender
        return sum(each.result()[1] for each in self.heard)


def by_sender(messages):
    lists = {}
    for name, text in messages:
        lists.setdefault((name, text.split()[0]), []).append(text)
    return lists


def test_all_nodes_get_all_messages_through_a_rebalance(tmp_path):
    with linked(tmp_path, nodes=3, serving=1) as shards:
        traffic = Traffic(
            shards, [shards[1].leader(), shards[1].followers()[0], shards[2].followers()[0]])
        try:
            for weights in [], ["--weight=1=4"], ["--weight=3=4"]:
                traffic.flow()
                ok(shards, "shard", "rebalance", *weights)
            traffic.flow()
        finally:
            traffic.may_end.set()
        assert traffic.check() == 9
        assert traffic.errors == []


def test_no_subscriber_misses_a_message_silently_when_leaders_die(tmp_path):
    with linked(tmp_path, 2, nodes=3) as shards:
        leaders = [shard.leader() for shard in shards.values()]
        traffic = Traffic(shards, [shard.followers()[0] for shard in shards.values()])
        try:
            for leader in leaders:
                traffic.flow()
                leader.kill()
            traffic.flow()
        finally:
            traffic.may_end.set()
        assert traffic.check() == 4
        assert {error.split()[0] for error in traffic.errors} <= {b"-UNCERTAIN", b"-MOVED"}
