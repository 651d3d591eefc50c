"""Users of the Redis port on three nodes, where writes have sessions and sessions have owners."""

import threading

import pytest
import redis

from kvcluster import HOST, WITH_REDIS, kv, wait_until
from resp import Resp, encode

OK = b"+OK\r\n"
EVERYTHING = kv.GrantChange(
    grant=[kv.Grant(range=kv.KeyRange(special=kv.KeyRange.ALL), read=True, write=True)])
pytestmark = pytest.mark.cluster(options=[WITH_REDIS])


def administer(node, **request):
    reply = node.admin().call(**request)
    assert reply.code == kv.OK, reply.message


@pytest.fixture(scope="module", autouse=True)
def users(shared_cluster):
    leader = shared_cluster.leader()
    administer(leader, user_set=kv.UserSet(name="root", password=b"pw", add_roles=["root"]))
    for name in "ada", "bob":
        administer(leader, user_set=kv.UserSet(name=name, password=b"pw", grants=EVERYTHING))


class Counter(threading.Thread):
    """Adds one to its key in pipelines, which have these other commands among the additions."""

    def __init__(self, node, key, others):
        super().__init__()
        self.port, self.key, self.others = node.ports["redis"], key, others
        self.count, self.wrong, self.is_over = 0, None, False

    def run(self):
        commands = [c for other in self.others for c in [other] + [("INCR", self.key)] * 10]
        with Resp((HOST, self.port), timeout_s=60) as client:
            while not self.is_over and not self.wrong:
                client.send(b"".join(encode(*command) for command in commands))
                for command in commands:
                    self.count += command[0] == "INCR"
                    answer = client.read()
                    if answer[:1] != b"+" and answer != b":%d\r\n" % self.count:
                        self.wrong = self.wrong or (command, self.count, answer)


def test_writes_go_on_while_users_and_the_mode_change(cluster):
    leader, home = cluster.leader(), cluster.followers()[0]
    logins = [("AUTH", "ada", "pw"), ("AUTH", "bob", "pw"), ("RESET",)]
    counters = [Counter(home, f"n{i}", others)
                for i, others in enumerate([[("PING",)], [("PING",)], logins, logins[::-1]])]
    default = {"user_set": kv.UserSet(name="default", grants=EVERYTHING)}
    no_default = {"user_delete": kv.UserDelete(name="default")}
    on, trial = ({"auth_set": kv.AuthSet(mode=mode)} for mode in (kv.AUTH_ON, kv.AUTH_TRIAL))
    for counter in counters:
        counter.start()
    try:
        for change in default, on, trial, no_default, default, on:
            administer(leader, **change)
            before = [counter.count for counter in counters]
            wait_until(lambda: all(c.count > n + 60 or c.wrong for c, n in zip(counters, before)),
                       "the clients go on")
    finally:
        for counter in counters:
            counter.is_over = True
        for counter in counters:
            counter.join(60)
    assert [counter.wrong for counter in counters] == [None] * len(counters)
    administer(leader, user_delete=kv.UserDelete(name="default"))


def test_a_follower_goes_by_a_change_when_it_answers(cluster):
    administer(cluster.leader(), auth_set=kv.AuthSet(mode=kv.AUTH_ON))
    where = HOST, cluster.followers()[0].ports["redis"]
    with Resp(where) as root, Resp(where) as client:
        assert root.call("AUTH", "root", "pw") == client.call("AUTH", "bob", "pw") == OK
        for _ in range(10):
            assert root.call("ACL", "SETUSER", "bob", "-ping") == OK
            assert client.call("PING").startswith(b"-NOPERM")
            assert root.call("ACL", "SETUSER", "bob", "+ping") == OK
            assert client.call("PING") == b"+PONG\r\n"


def test_a_password_holds_through_a_failover(cluster):
    administer(cluster.leader(), auth_set=kv.AuthSet(mode=kv.AUTH_ON))
    login = {"username": "ada", "password": "pw", "socket_timeout": 60}
    sentinel = redis.Sentinel([(HOST, node.ports["redis"]) for node in cluster.nodes.values()],
                              sentinel_kwargs=login)
    leader = cluster.leader()
    staying = redis.Redis(HOST, cluster.followers()[0].ports["redis"], **login)
    moving = sentinel.master_for("mymaster", **login)
    assert (staying.incr("k"), moving.incr("k")) == (1, 2)
    leader.kill()
    assert staying.incr("k") == 3

    def read():
        try:
            return moving.get("k")
        except redis.ConnectionError:
            return None

    assert wait_until(read, "the client finds the new leader") == b"3"
    leader.start()
    with Resp((HOST, leader.ports["redis"])) as early:
        answer = early.call("AUTH", "ada", "pw")
        assert answer == OK or answer.startswith((b"-LOADING", b"-MASTERDOWN")), answer


def test_a_node_that_has_not_read_its_users_is_loading(cluster):
    administer(cluster.leader(), auth_set=kv.AuthSet(mode=kv.AUTH_ON))
    for node in cluster.nodes.values():
        node.kill()
    node.start()
    with Resp((HOST, node.ports["redis"])) as stranger:
        for words in ["MONITOR"], ["GET", "k"], ["AUTH", "ada", "pw"]:
            assert stranger.call(*words).startswith(b"-LOADING")
