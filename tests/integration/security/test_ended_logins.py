"""What a connection gets after its login has ended, and what one user must not get from another."""

import itertools

import pytest

from dynamo import Dynamo
from kvcluster import HOST, STEADY_LEADER, WITH_REDIS, basic, kv, wait_until
from memcached import STORED, Memcached, store
from resp import ask, decode, encode, say
from tls_clients import dial
from troubles import console_status
from usagecase import PASSWORD, done, grants, log_in, set_user, switch_on

pytestmark = pytest.mark.cluster(options=[WITH_REDIS, STEADY_LEADER])

OK = b"+OK\r\n"
NOAUTH = b"-NOAUTH Authentication required.\r\n"
CLOSED = b""
SWITCH = "+switch-master"
TABLE = "payroll"
names = (f"user{i}" for i in itertools.count())


@pytest.fixture(scope="module")
def admin(shared_cluster):
    node = shared_cluster.leader()
    node.connect(Dynamo).create({"TableName": TABLE, "DeletionProtectionEnabled": True})
    admin = node.admin()
    switch_on(node, admin)
    return admin


@pytest.fixture
def name(admin):
    """A user that may use all keys and channels."""
    name = next(names)
    set_user(admin, name, password=PASSWORD, grants=grants(b""))
    return name


def redis(node, name):
    client = node.redis()
    assert client.call("AUTH", name, PASSWORD) == OK
    return client


def rest_of(client):
    return list(iter(client.read, CLOSED))


@pytest.mark.parametrize("change", [{"logout": True}, {"password": b"new"}, {"enabled": False}])
@pytest.mark.parametrize("command", ["GET a", "PING", "HELLO 3", "SUBSCRIBE c", "MULTI"])
def test_noauth_closes_the_connection(node, admin, name, change, command):
    with redis(node, name) as client:
        set_user(admin, name, **change)
        client.send(encode(*command.split()) + encode("SET", name, 1))
        [answer] = rest_of(client)
    assert answer.startswith(b"-NOAUTH")
    assert admin.get(name.encode()).code == kv.NOT_FOUND


def test_a_login_keeps_the_connection(node, admin, name):
    with redis(node, name) as client:
        set_user(admin, name, password=b"new")
        wrong, *others = ask(client, [["AUTH", name, PASSWORD], ["AUTH", name, "new"], ["PING"]])
        assert wrong.startswith(b"-WRONGPASS") and others == [OK, b"+PONG\r\n"]


def test_a_client_without_a_login_stays(node, name):
    with node.redis() as client:
        assert ask(client, [["PING"], ["GET", "a"]]) == [NOAUTH, NOAUTH]
        assert client.call("AUTH", name, PASSWORD) == OK


def test_each_applied_write_of_a_pipeline_gets_its_reply(node, admin, name):
    with redis(node, name) as client:
        set_user(admin, name, requests_per_s=50)
        client.send(encode("INCR", name) * 1000)
        assert client.read() == b":1\r\n"
        set_user(admin, name, logout=True)
        answers = [b":1\r\n", *rest_of(client)]
    applied = answers.index(NOAUTH)
    assert answers[:applied] == [b":%d\r\n" % (i + 1) for i in range(applied)]
    assert set(answers[applied:]) == {NOAUTH}
    with redis(node, "root") as root:
        assert int(decode(root.call("GET", name))) == applied


def test_a_command_that_waited_for_its_rate_closes_the_connection(node, admin, name):
    with redis(node, name) as client:
        set_user(admin, name, bytes_per_s=1000)
        client.send(encode("SET", name, bytes(10_000)) * 2)
        assert client.read() == OK
        set_user(admin, name, logout=True)
        assert rest_of(client) == [NOAUTH]


@pytest.mark.parametrize("command", ["EXEC", "INCR b"])
def test_a_transaction_is_not_applied(node, admin, name, command):
    with redis(node, name) as client:
        assert ask(client, [["MULTI"], ["SET", name, 1]]) == [OK, b"+QUEUED\r\n"]
        set_user(admin, name, logout=True)
        assert say(client, command).endswith(NOAUTH[1:]) and client.read() == CLOSED
    assert admin.get(name.encode()).code == kv.NOT_FOUND


@pytest.mark.parametrize("command", ["BLPOP none 0", "SUBSCRIBE c", "MONITOR"])
@pytest.mark.parametrize("is_deleted", [False, True])
def test_what_lasts_gets_noauth_and_is_closed(node, admin, name, command, is_deleted):
    set_user(admin, name, add_roles=["root"])
    with redis(node, "root") as root, redis(node, name) as client:
        client.send(encode(*command.split()))
        if command.startswith("BLPOP"):
            wait_until(lambda: b"blocked_clients:1" in say(root, "INFO clients"), "the pop waits")
        else:
            assert client.read()[:1] in (b"+", b"*")
        ending = {"user_delete": kv.UserDelete(name=name)} if is_deleted else {
            "user_set": kv.UserSet(name=name, logout=True)}
        done(admin.call(**ending))
        assert rest_of(client) == [NOAUTH]


def test_a_deleted_user_loses_its_connections_at_each_node(cluster, node, name):
    clients = [redis(each, name) for each in cluster.nodes.values()]
    with redis(node, "root") as root, node.redis() as stranger:
        assert root.call("ACL", "DELUSER", name) == b":1\r\n"
        assert root.call("CLIENT", "KILL", "USER", name).startswith(b":")
        assert [client.read() for client in clients] == [CLOSED] * 3
        assert say(stranger, "PING") == NOAUTH


def test_client_kill_finds_the_connections_of_a_former_password(node, admin, name):
    with redis(node, name) as client, redis(node, "root") as root:
        set_user(admin, name, password=b"new")
        # A refused login makes the connection look at its user.
        assert client.call("AUTH", name, PASSWORD).startswith(b"-WRONGPASS")
        assert root.call("CLIENT", "KILL", "USER", name) == b":1\r\n"
        assert client.read() == CLOSED


def test_memcached_closes_after_a_command_that_waited(node, admin, name):
    with Memcached(dial(node.ports["client"])) as client:
        assert client.call(store(b"auth", name.encode() + b" " + PASSWORD)) == STORED
        set_user(admin, name, bytes_per_s=1000)
        client.send(store(b"k", bytes(10_000)) * 2)
        assert client.read() == STORED
        set_user(admin, name, logout=True)
        [error] = client.file.read().splitlines()
    assert b"_ERROR" in error


def test_only_kvd_announces_a_failover(cluster, node, name):
    false = f"mymaster {HOST} 1 {HOST} 2"
    clients = [redis(each, "root") for each in cluster.nodes.values()]
    for client, command in zip(clients, [f"SUBSCRIBE {SWITCH}", f"PSUBSCRIBE {SWITCH}",
                                         "PSUBSCRIBE +*"]):
        assert say(client, command).startswith(b"*3")
        assert say(client, "SUBSCRIBE news").startswith(b"*3")
    with redis(node, name) as publisher:
        script = "return redis.call('publish', ARGV[1], ARGV[2])"
        assert publisher.call("PUBLISH", SWITCH, false).startswith(b":")
        assert publisher.call("EVAL", script, 0, SWITCH, false).startswith(b":")
        message = kv.Publish(topic=SWITCH.encode(), payload=false.encode())
        done(log_in(node, name).call(publish=message))
        assert publisher.call("PUBLISH", "news", "end").startswith(b":")
    assert [decode(client.read())[-1] for client in clients] == [b"end"] * 3


@pytest.mark.parametrize("fields, sees_name", [
    ({}, False), ({"grants": grants(b"dynamodb/other/")}, False),
    ({"grants": grants(f"dynamodb/{TABLE}/".encode())}, True),
    ({"add_roles": ["operators"]}, True), ({"add_roles": ["root"]}, True)])
def test_a_warning_names_no_foreign_table(node, admin, fields, sees_name):
    name = next(names)
    done(admin.call(role_set=kv.RoleSet(name="operators", operate=True)))
    set_user(admin, name, password=PASSWORD, **fields)
    wait_until(lambda: TABLE in str(node.ask_status().warnings), "the administrator is warned")
    [warning] = done(log_in(node, name).call(status=kv.Status())).status.warnings
    assert "has deletion protection" in warning and (TABLE in warning) == sees_name
    assert (TABLE in console_status(node, Authorization=basic(name, PASSWORD))) == sees_name
    code, metrics = node.http("/metrics", basic(name, PASSWORD))
    assert code == 200 and TABLE not in metrics
