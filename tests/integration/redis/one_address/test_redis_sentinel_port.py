"""The Sentinel port, and the answers by which StackExchange.Redis chooses its server.

The handshakes are those of its version 3.1.31."""

from contextlib import ExitStack

import pytest

from kvcluster import HOST, WITH_REDIS, Cluster, Node, kv, wait_until
from ports import free_ports
from resp import Resp, ask, decode, say

pytestmark = pytest.mark.cluster(options=[WITH_REDIS, f"--sentinel-listen={HOST}:0"])
OK = b"+OK\r\n"
AT_SENTINEL = ["SENTINEL MASTERS", "INFO replication", "INFO server", "PING"]
AT_SERVER = [
    "CLIENT SETNAME host(SE.Redis-v3.1.31)", "CLIENT SETINFO lib-name SE.Redis",
    "CLIENT SETINFO lib-ver 3.1.31", "CLIENT ID", "CONFIG GET replica-read-only",
    "CONFIG GET databases", "SENTINEL MASTERS", "INFO replication", "INFO server",
    "CLUSTER NODES", "GET __Booksleeve_TieBreak", "ECHO tracer"]
FIND_MASTER = "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"


@pytest.fixture
def connect():
    with ExitStack() as stack:
        yield lambda node, port: stack.enter_context(Resp((HOST, node.ports[port])))


@pytest.fixture
def with_users(node, connect):
    """Turns users on. The user app has no role, and no command of the category admin."""
    def administer(**request):
        assert node.admin().call(**request).code == kv.OK

    administer(user_set=kv.UserSet(name="root", password=b"pw", add_roles=["root"]))
    administer(auth_set=kv.AuthSet(mode=kv.AUTH_ON))
    root = connect(node, "redis")
    assert say(root, "AUTH root pw") == OK
    assert say(root, "ACL SETUSER app on >pw ~* &* +@all -@admin") == OK
    yield
    administer(auth_set=kv.AuthSet(mode=kv.AUTH_OFF))


def shake_hands(client, lines):
    """Returns the answer to each line of one pipeline."""
    return dict(zip(lines, ask(client, [line.split() for line in lines])))


def refused(answers):
    return {line for line, answer in answers.items() if answer.startswith(b"-")}


def address_of(node):
    return [HOST.encode(), b"%d" % node.ports["redis"]]


@pytest.mark.parametrize("protocol", [2, 3])
def test_each_node_is_a_sentinel_that_names_the_leader(cluster, connect, protocol):
    for node in cluster.nodes.values():
        client = connect(node, "sentinel")
        assert b"mode\r\n$8\r\nsentinel\r\n" in client.call("HELLO", protocol)
        assert b"ReJSON" not in client.call("HELLO") + client.call("INFO")
        answers = shake_hands(client, AT_SENTINEL)
        assert not refused(answers)
        assert b"redis_mode:sentinel" in answers["INFO server"].split()
        assert b"role:" not in answers["INFO replication"]
        assert decode(say(client, "ROLE")) == [b"sentinel", [b"mymaster", b"test"]]
        wait_until(lambda: decode(say(client, FIND_MASTER)) == address_of(cluster.leader()),
                   "the node names the leader")


def sentinels_of(client):
    """The host, the port and the flags of each listed Sentinel."""
    return sorted((fields[3].decode(), int(fields[5]), fields[9])
                  for fields in decode(say(client, "SENTINEL SENTINELS mymaster")))


def test_the_other_sentinel_ports_are_listed(cluster, connect):
    def expect(node, down=None):
        client = connect(node, "sentinel")
        wait_until(lambda: sentinels_of(client) == sorted(
            (HOST, each.ports["sentinel"], b"sentinel" + b",s_down,disconnected" * (each is down))
            for each in cluster.nodes.values() if each is not node), "the others are listed")

    for node in cluster.nodes.values():
        expect(node)
    lost, node = cluster.followers()
    lost.kill()
    expect(node, down=lost)
    lost.start()
    expect(node)


@pytest.mark.parametrize("shares_address", [False, True])
def test_one_address_is_one_sentinel(tmp_path, shares_address):
    """The nodes have equal ports at different hosts, as behind a load balancer."""
    redis, sentinel = free_ports(2)

    class OwnHost(Node):
        def command(self, *options):
            host = f"127.0.0.{self.number + 1}"
            name = "kv.example.com" if shares_address else f"node{self.number}"
            return super().command(f"--redis-listen={host}:{redis}",
                                   f"--sentinel-listen={host}:{sentinel}",
                                   f"--redis-address={name}:{redis}", *options)

    class OwnHosts(Cluster):
        node_class = OwnHost

    with OwnHosts(tmp_path, 2), Resp(("127.0.0.2", sentinel)) as client:
        wait_until(lambda: decode(say(client, "SENTINEL REPLICAS mymaster")),
                   "the other node is known")
        assert [fields[:2] for fields in sentinels_of(client)] == (
            [] if shares_address else [("node2", sentinel)])


def test_no_sentinel_port_is_guessed_behind_a_translated_address(tmp_path, connect):
    with Cluster(tmp_path, 2, [WITH_REDIS, f"--sentinel-listen={HOST}:0",
                               "--redis-address=kv.example.com:6379"]) as cluster:
        assert sentinels_of(connect(cluster.leader(), "sentinel")) == []


@pytest.mark.parametrize("protocol", [2, 3])
def test_the_leader_is_a_standalone_master(node, connect, protocol):
    client = connect(node, "redis")
    hello = client.call("HELLO", protocol).split()
    assert b"standalone" in hello and b"master" in hello
    answers = shake_hands(client, AT_SERVER)
    assert not refused(answers)
    assert answers["CONFIG GET databases"].endswith(b"databases\r\n$2\r\n16\r\n")
    assert b"redis_mode:standalone" in answers["INFO server"].split()
    assert b"role:master" in answers["INFO replication"].split()
    assert say(client, "ROLE").startswith(b"*3\r\n$6\r\nmaster\r\n")


def test_only_this_client_sees_followers_as_replicas(cluster, connect):
    """With several masters it would spread its commands, and lose their order."""
    for node in cluster.followers():
        answers = shake_hands(connect(node, "redis"), AT_SERVER)
        assert b"role:slave" in answers["INFO replication"].split()
        assert b"role:master" in say(connect(node, "redis"), "INFO replication").split()
    sentinel = connect(cluster.leader(), "sentinel")
    ports = sorted(address_of(node)[1] for node in cluster.followers())
    wait_until(lambda: ports == sorted(
        fields[5] for fields in decode(say(sentinel, "SENTINEL REPLICAS mymaster"))),
        "the followers are listed")


@pytest.mark.parametrize("line", [
    "SET refused 1", "GET refused", "PUBLISH +switch-master x",
    "EVAL redis.call('SET','refused',1) 0", "FLUSHALL", "KEYS *"])
def test_the_sentinel_port_refuses_data_commands(node, connect, line):
    client = connect(node, "sentinel")
    answer = say(client, line)
    assert answer.startswith(b"-ERR unknown command") and b"redis-listen" in answer
    assert say(client, "PING") == b"+PONG\r\n"
    assert say(connect(node, "redis"), "EXISTS refused") == b":0\r\n"


def test_a_user_without_admin_finds_the_master(node, connect, with_users):
    client = connect(node, "sentinel")
    assert say(client, FIND_MASTER).startswith(b"-NOAUTH")
    assert not refused(shake_hands(client, [
        "AUTH app pw", "HELLO 2", *AT_SENTINEL, "SENTINEL REPLICAS mymaster",
        "SENTINEL SENTINELS mymaster"]))
    assert decode(say(client, FIND_MASTER)) == address_of(node)
    for line in "FAILOVER", "CLIENT LIST", "CONFIG GET maxmemory":
        assert say(client, line).startswith(b"-NOPERM")
    assert decode(say(client, "SUBSCRIBE +switch-master"))[0] == b"subscribe"


def test_a_user_without_admin_learns_that_this_is_no_redis_cluster(node, connect, with_users):
    client = connect(node, "redis")
    assert say(client, "CONFIG GET databases").startswith(b"-NOAUTH")
    answers = shake_hands(client, ["AUTH app pw", "HELLO 2", *AT_SERVER])
    assert refused(answers) == {"CONFIG GET replica-read-only", "SENTINEL MASTERS"}
    assert decode(answers["CONFIG GET databases"]) == [b"databases", b"16"]
    for line in "CONFIG GET databases maxmemory", "CONFIG GET data*", FIND_MASTER:
        assert say(client, line).startswith(b"-NOPERM")


@pytest.mark.parametrize("protocol", [2, 3])
def test_a_killed_leader_is_followed_by_switch_master(cluster, connect, protocol):
    former, followers = cluster.leader(), cluster.followers()
    subscribers = [connect(node, "sentinel") for node in followers]
    for subscriber in subscribers:
        wait_until(lambda: decode(say(subscriber, FIND_MASTER)) == address_of(former),
                   "the node names the leader")
        subscriber.call("HELLO", protocol)
        assert b"subscribe" in say(subscriber, "SUBSCRIBE +switch-master").split()
    former.kill()
    leader = cluster.leader()
    for node, subscriber in zip(followers, subscribers):
        message = subscriber.read()
        assert message[:1] == (b">" if protocol == 3 else b"*")
        kind, channel, text = decode(message)
        assert (kind, channel) == (b"message", b"+switch-master")
        assert text.split() == [b"mymaster", *address_of(former), *address_of(leader)]
        # The client ignores the new address of the message, and asks again.
        assert decode(say(connect(node, "sentinel"), FIND_MASTER)) == address_of(leader)


def test_without_the_option_there_is_no_sentinel_port(tmp_path):
    with Cluster(tmp_path, 1, [WITH_REDIS]) as cluster:
        ports = cluster.leader().ports
        assert "redis" in ports and "sentinel" not in ports
