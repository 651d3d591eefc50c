"""Three nodes look like one Redis: counts of subscribers, CLIENT and WATCH."""

import signal
import threading
from contextlib import ExitStack

import pytest

from kvcluster import WITH_REDIS, Cluster, kv, wait_until
from resp import ask, decode, encode, say

pytestmark = pytest.mark.cluster(options=[WITH_REDIS, "--redis-wide"])
OK = b"+OK\r\n"
NAMES = {b"name%d" % i for i in range(300)}


@pytest.fixture
def connect():
    with ExitStack() as stack:
        yield lambda node: stack.enter_context(node.redis())


@pytest.fixture
def clients(cluster, connect):
    """One for each node, the leader's first."""
    clients = [connect(node) for node in [cluster.leader(), *cluster.followers()]]
    assert say(clients[0], "FLUSHALL") == OK
    wait_until(lambda: value(clients[0], "PUBSUB", "CHANNELS") == []
               and value(clients[0], "PUBSUB", "NUMPAT") == 0, "earlier subscribers have gone")
    return clients


def value(client, *words):
    return decode(client.call(*words))


def in_script(client, *words):
    return value(client, "EVAL", "return redis.call(unpack(ARGV))", 0, *words)


def set_wide(cluster, is_wide):
    setting = kv.ConfigSet(name="redis-wide", value=is_wide)
    assert cluster.leader().call(config_set=setting).code == kv.OK
    wait_until(lambda: (len(run_ids(cluster)) == 1) == is_wide, "all nodes have the setting")


def run_ids(cluster):
    found = set()
    for node in cluster.nodes.values():
        with node.redis() as client:
            found |= {line for line in client.call("INFO").split() if line.startswith(b"run_id")}
    return found


# ---------------------------------------------------------------- counts


@pytest.mark.parametrize("call", [value, in_script])
def test_counts_are_those_of_all_nodes(cluster, clients, connect, call):
    subscribers = [connect(node) for node in cluster.nodes.values()]
    for i, subscriber in enumerate(subscribers):
        ask(subscriber, [("SUBSCRIBE", "all"), ("SUBSCRIBE", f"only{i}"), ("SSUBSCRIBE", "shard")])
    ask(subscribers[0], [("PSUBSCRIBE", "only*"), ("PSUBSCRIBE", "[a-b]ll")])
    ask(subscribers[1], [("PSUBSCRIBE", "only*")])
    for client in clients:
        assert call(client, "PUBSUB", "NUMSUB", "all", "only1", "none") == [
            b"all", 3, b"only1", 1, b"none", 0]
        assert call(client, "PUBSUB", "NUMPAT") == 2
        assert sorted(call(client, "PUBSUB", "CHANNELS")) == [b"all", b"only0", b"only1", b"only2"]
        assert sorted(call(client, "PUBSUB", "CHANNELS", "on*[12]")) == [b"only1", b"only2"]
        assert call(client, "PUBSUB", "SHARDCHANNELS") == [b"shard"]
        assert call(client, "PUBSUB", "SHARDNUMSUB", "shard", "all") == [b"shard", 3, b"all", 0]
        assert [call(client, "PUBLISH", name, "x") for name in ("all", "only2", "only", "shard")
                ] == [4, 3, 2, 0]
        assert call(client, "SPUBLISH", "shard", "x") == 3


def test_a_script_counts_no_subscriber_of_other_channels(clients):
    ask(clients[1], [("SUBSCRIBE", f"channel{i}") for i in range(30)])
    assert {in_script(clients[0], "PUBLISH", f"other{i}", "x") for i in range(200)} == {0}


def test_a_change_counts_once_it_is_answered(clients):
    for i in range(60):
        subscriber, publisher = clients[i % 3], clients[(i + 1 + i // 30) % 3]
        assert value(subscriber, "SUBSCRIBE", "c") == [b"subscribe", b"c", 1]
        assert value(publisher, "PUBLISH", "c", i) == 1
        assert decode(subscriber.read()) == [b"message", b"c", b"%d" % i]
        assert value(subscriber, "UNSUBSCRIBE") == [b"unsubscribe", b"c", 0]
        assert value(publisher, "PUBLISH", "c", i) == 0


def test_a_pipeline_sees_its_own_subscriptions(clients):
    clients[1].call("HELLO", 3)
    answers = ask(clients[1], [("SUBSCRIBE", "c"), ("PUBSUB", "NUMSUB", "c"),
                               ("UNSUBSCRIBE", "c"), ("PUBLISH", "c", "x")])
    assert answers[1].endswith(b":1\r\n") and answers[3] == b":0\r\n"


@pytest.mark.parametrize("which", [0, 1], ids=["leader", "follower"])
def test_a_count_does_not_see_a_later_change_of_its_pipeline(clients, which):
    clients[which].call("HELLO", 3)
    count = ("PUBSUB", "NUMSUB", "c")
    answers = ask(clients[which], [("SUBSCRIBE", "c"), count, ("UNSUBSCRIBE", "c"), count] * 500)
    assert [decode(answer)[1] for answer in answers[1::2]] == [1, 0] * 500


def test_reset_follows_the_earlier_commands_of_its_pipeline(clients):
    commands = [("HELLO", 3), ("SUBSCRIBE", "c"), ("PUBSUB", "NUMSUB", "c"), ("RESET",)]
    answers = ask(clients[0], commands * 500)
    assert {decode(answer)[1] for answer in answers[2::4]} == {1}
    ask(clients[0], commands[:2])
    clients[0].send(encode("PUBLISH", "c", "x") + encode("RESET"))
    assert set(iter(clients[0].read, b"+RESET\r\n")) == {
        b":1\r\n", b">3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\nx\r\n"}


def test_messages_lie_between_the_two_answers(clients):
    is_over = threading.Event()

    def publish():
        while not is_over.is_set():
            ask(clients[0], [("PUBLISH", "a", "x"), ("PUBLISH", "b", "x")] * 10)

    publisher = threading.Thread(target=publish)
    publisher.start()
    try:
        for i in range(100):
            subscribed = set()
            clients[1].send(encode("SUBSCRIBE", "a", "b") + encode("UNSUBSCRIBE") * (i % 2))
            while (event := decode(clients[1].read()))[::2] != [b"unsubscribe", 0]:
                assert (event[1] in subscribed) == (event[0] != b"subscribe"), event
                subscribed ^= {event[1]} if event[0] != b"message" else set()
                if event[::2] == [b"subscribe", 2] and i % 2 == 0:
                    clients[1].send(encode("UNSUBSCRIBE"))
    finally:
        is_over.set()
        publisher.join()


def test_the_subscribers_of_a_dead_member_stop_counting(cluster, clients):
    victim = cluster.followers()[0]
    say(clients[1], "SUBSCRIBE c")
    say(clients[2], "SUBSCRIBE c")
    victim.signal(signal.SIGSTOP)
    assert value(clients[0], "PUBSUB", "NUMSUB", "c") == [b"c", 2]
    wait_until(lambda: value(clients[0], "PUBSUB", "NUMSUB", "c") == [b"c", 1], "one has gone", 20)
    victim.signal(signal.SIGCONT)
    wait_until(lambda: value(clients[0], "PUBSUB", "NUMSUB", "c") == [b"c", 2], "it is back")
    victim.kill()
    victim.start()
    wait_until(lambda: value(clients[0], "PUBSUB", "NUMSUB", "c") == [b"c", 1], "it has reset")


def test_a_replay_gets_the_same_counts(cluster, clients):
    store = "for i = 1, 3 do redis.call('RPUSH', 'n', redis.call('PUBLISH', 'c' .. i, 'x')) end"
    ask(clients[1], [("SUBSCRIBE", "c1"), ("PSUBSCRIBE", "c[12]")])
    victim = cluster.followers()[1]
    assert victim.call(snapshot_now=kv.SnapshotNow()).code == kv.OK
    clients[0].call("EVAL", store, 0)
    victim.kill()
    victim.start()
    wait_until(victim.serves, "it is back")
    with victim.redis() as client:
        assert value(client, "LRANGE", "n", 0, -1) == [b"2", b"1", b"0"]


def test_a_user_counts_only_its_own_channels(tmp_path):
    (tmp_path / "password").write_text("a long password")
    options = [WITH_REDIS, "--redis-wide", f"--root-password-file={tmp_path / 'password'}"]
    node = Cluster(tmp_path, nodes=1, options=options).nodes[1]
    node.start()
    try:
        with node.redis() as root, node.redis() as ada:
            assert root.call("AUTH", "root", "a long password") == OK
            assert say(root, "ACL SETUSER ada on >pw &own* +@all") == say(ada, "AUTH ada pw") == OK
            ask(root, [("SUBSCRIBE", "own"), ("SUBSCRIBE", "secret")])
            for call in value, in_script:
                assert call(ada, "PUBSUB", "CHANNELS") == [b"own"]
                assert call(ada, "PUBSUB", "NUMSUB", "own", "secret") == [b"own", 1, b"secret", 0]
            assert say(ada, "CLIENT LIST").startswith(b"-NOPERM")
    finally:
        node.terminate()


def test_only_nodes_report_subscribers(node):
    assert node.call(subscribers_set=kv.SubscribersSet(node_id=1, stamp=1)).code == kv.INVALID


def test_without_the_setting_only_scripts_count_all_nodes(cluster, clients):
    set_wide(cluster, False)
    try:
        say(clients[1], "SUBSCRIBE c")
        assert len(run_ids(cluster)) == 3
        assert value(clients[0], "PUBLISH", "c", "x") == 0
        assert value(clients[0], "PUBSUB", "CHANNELS") == []
        assert value(clients[0], "CLIENT", "LIST", "TYPE", "pubsub") == b""
        assert in_script(clients[0], "PUBLISH", "c", "x") == 1
    finally:
        set_wide(cluster, True)


# ---------------------------------------------------------------- clients


def test_clients_of_all_nodes_are_listed_unblocked_and_killed(cluster, clients, connect):
    workers = [connect(node) for node in cluster.nodes.values()]
    ids = [value(worker, "CLIENT", "ID") for worker in workers]
    assert [each % 4096 for each in ids] == list(cluster.nodes)
    for worker in workers:
        say(worker, "CLIENT SETNAME worker")
        worker.send(encode("BLPOP", "nothing", 0))
    for client in clients:
        lines = value(client, "CLIENT", "LIST", "NAME", "worker").splitlines()
        assert sorted(int(line.split()[0][3:]) for line in lines) == sorted(ids)
    for worker, each in zip(workers, ids):
        wait_until(lambda: value(clients[1], "CLIENT", "UNBLOCK", each) == 1, "it was blocked")
        assert worker.read() == b"*-1\r\n"
    address = b"%s:%d" % (workers[0].socket.getsockname()[0].encode(),
                          workers[0].socket.getsockname()[1])
    assert clients[2].call("CLIENT", "KILL", address) == OK
    assert say(clients[1], "CLIENT KILL NAME worker") == b":2\r\n"
    assert [worker.read() for worker in workers] == [b""] * 3
    assert clients[2].call("CLIENT", "KILL", address) == b"-ERR No such client\r\n"
    assert say(clients[0], "CLIENT KILL TYPE sundry").startswith(b"-ERR Unknown client type")


def test_a_silent_member_is_left_out_of_the_list_and_fails_a_kill(cluster, clients):
    ids = [value(client, "CLIENT", "ID") for client in clients]
    cluster.followers()[0].signal(signal.SIGSTOP)
    clients[2].send(encode("CLIENT", "KILL", "ID", ids[1]))
    assert len(value(clients[0], "CLIENT", "LIST", "ID", *ids).splitlines()) == 2
    assert clients[2].read().startswith(b"-ERR a member of the cluster has not answered")


def test_stackexchange_redis_learns_no_other_address(clients):
    """It would spread its commands over the nodes, and lose their order."""
    assert say(clients[0], "CLIENT SETINFO lib-name SE.Redis") == OK
    for part in "NODES", "SLOTS":
        assert clients[0].call("CLUSTER", part).startswith(b"-ERR This instance has cluster supp")
        assert not clients[1].call("CLUSTER", part).startswith(b"-")


# ---------------------------------------------------------------- watch


@pytest.mark.parametrize("before, between, commits", [
    ([], ["SET k 1", "DEL k"], False),
    ([], ["RPUSH k 1", "LPOP k"], False),
    ([], ["SET k 1", "RENAME k other"], False),
    ([], ["SET k 1", "FLUSHALL"], False),
    ([], ["SET k 1"], False),
    ([], ["DEL k", "SET other 1", "DEL other", "FLUSHALL"], True),
    (["SET k 1", "DEL k"], ["SET other 1"], True),
])
def test_watch_sees_a_key_that_came_and_went(clients, before, between, commits):
    for watcher, writer in zip(clients, clients[1:] + clients[:1]):
        ask(writer, [line.split() for line in ["DEL k", *before]])
        assert say(watcher, "WATCH k") == OK
        ask(writer, [line.split() for line in between])
        answer = ask(watcher, [("MULTI",), ("SET", "done", 1), ("EXEC",)])[2]
        assert answer == (b"*1\r\n+OK\r\n" if commits else b"*-1\r\n")


def test_a_deletion_that_history_has_lost_aborts_nothing(node, clients):
    assert say(clients[1], "WATCH k") == OK
    ask(clients[0], [("SET", "k", 1), ("DEL", "k")])
    assert node.call(compact=kv.Compact(revision=node.put(b"other").revision)).code == kv.OK
    assert ask(clients[1], [("MULTI",), ("SET", "done", 1), ("EXEC",)])[2] == b"*1\r\n+OK\r\n"


# ---------------------------------------------------------------- readonly


def test_a_node_that_has_not_caught_up_is_loading(cluster, clients, connect):
    victim, other = cluster.followers()
    leader = cluster.leader()
    victim.kill()
    assert say(clients[0], "SET missed 1") == OK
    for node in leader, other:
        node.signal(signal.SIGSTOP)
    victim.start()
    client = connect(victim)
    assert say(client, "READONLY") == OK
    assert say(client, "GET missed").startswith(b"-LOADING ")
    for node in leader, other:
        node.signal(signal.SIGCONT)
    answers = set()
    wait_until(lambda: answers.add(say(client, "GET missed")[:8]) or b"$1\r\n1\r\n" in answers,
               "it has caught up")
    assert answers <= {b"-LOADING", b"$1\r\n1\r\n"}
    for node in leader, other:
        node.signal(signal.SIGSTOP)
    wait_until(lambda: not victim.serves(), "it has no leader")
    assert say(client, "GET missed") == b"$1\r\n1\r\n"
