"""A password or stored access key that goes ends all that it has opened, and nothing else."""

import contextlib

import pytest
from botocore.exceptions import ClientError

from aws_clients import boto
from etcdapi import Etcd, grpc, pb
from kvcluster import PATIENCE_S, STEADY_LEADER, STREAM_ITEM, WITH_REDIS, kv, wait_until
from kvctl_process import Staying
from memcached import END, STORED, Memcached, store
from pythoncase import kvd
from resp import decode, encode, say
from rotation import access_key_in, replace_file
from shards import Shards
from shards_kvctl import ok, turn_users_on
from tls_clients import dial
from users import who

pytestmark = pytest.mark.cluster(options=[WITH_REDIS, STEADY_LEADER], fresh=True)

OK = b"+OK\r\n"
NOAUTH = b"-NOAUTH Authentication required.\r\n"


def error_of_key(node, key):
    """Returns None if the key works."""
    try:
        boto(node.ports["client"], key, retries={"max_attempts": 0}).list_tables()
    except ClientError as error:
        return error.response["Error"]["Code"]
    return None


class Opened:
    """All that a password can open at a node."""

    def __init__(self, node, password):
        self.node, self.password = node, password
        self.native, self.watcher = (node.user("shop", password.encode()) for _ in range(2))
        self.token = self.native.hello.login.token
        self.watcher.send_request(watch=kv.Watch(range=kv.KeyRange(start=b"k"), credit=1 << 20))
        assert self.watcher.receive(STREAM_ITEM).code == kv.OK
        self.key = access_key_in(ok(node.cluster, "--user=shop", "--password-file=-", "user",
                                    "access-key", stdin=password))

        self.redis, self.subscriber, self.popper = clients = [node.redis() for _ in range(3)]
        assert [client.call("AUTH", "shop", password) for client in clients] == [OK] * 3
        assert say(self.subscriber, "SUBSCRIBE news").startswith(b"*3")
        self.popper.send(encode("BLPOP", "jobs", 0))

        self.memcached = Memcached(dial(node.ports["client"]))
        assert self.memcached.call(store(b"auth", b"shop " + password.encode())) == STORED

        self.etcd = node.connect(Etcd)
        self.etcd.metadata["token"] = self.etcd.Authenticate(name="shop", password=password).token
        self.stream = self.etcd.stream("Watch")
        self.stream.send(create_request=pb.WatchCreateRequest(key=b"k"))
        assert self.stream.receive().created

    def check_open(self):
        assert who(self.native) == who(self.node.client(login=kv.Login(token=self.token))) == "shop"
        assert self.watcher.receive(STREAM_ITEM).code == kv.OK
        assert error_of_key(self.node, self.key) is None
        assert say(self.redis, "GET k") == b"$1\r\nv\r\n"
        assert decode(self.subscriber.read()) == [b"message", b"news", b"hello"]
        assert decode(self.popper.read()) == [b"jobs", b"job"]
        assert self.memcached.call(b"get k\r\n") == END
        assert self.etcd.Range(key=b"k").count == 1
        with self.stream:
            assert self.stream.receive().events[0].kv.value == b"v"

    def check_ended(self):
        assert self.watcher.receive(STREAM_ITEM).code == kv.UNAUTHENTICATED
        assert who(self.native) == "UNAUTHENTICATED"
        for login in kv.Login(token=self.token), kv.Login(user="shop",
                                                          password=self.password.encode()):
            assert self.node.client(login=login).hello.code == kv.UNAUTHENTICATED
        assert error_of_key(self.node, self.key) == "UnrecognizedClientException"
        self.redis.send(encode("GET", "k"))
        for client in self.redis, self.subscriber, self.popper:
            assert (client.read(), client.read()) == (NOAUTH, b"")
        assert self.memcached.call(b"get k\r\n").startswith(b"SERVER_ERROR this login has ended")
        with pytest.raises(grpc.RpcError, match="invalid auth token"):
            self.etcd.Range(key=b"k")
        with self.stream:
            assert self.stream.receive().canceled


@pytest.fixture
def root(cluster, tmp_path):
    turn_users_on(cluster, tmp_path / "root.password")
    with kvd.Client(cluster.endpoints(), user="root", password="secret",
                    timeout=PATIENCE_S) as root:
        rights = [kvd.right(kvd.prefix(""), read=True, write=True, topics=topics)
                  for topics in (False, True)]
        root.user_set("shop", password="old", grant=rights)
        yield root


@pytest.mark.parametrize("change", [{"remove_password": "old"}, {"password": "new"}])
def test_a_removed_password_ends_only_what_it_has_opened(cluster, root, change):
    node = cluster.followers()[0]
    old = Opened(node, "old")
    root.user_set("shop", add_password="new")
    new = Opened(node, "new")
    wait_until(lambda: b"blocked_clients:2" in say(new.redis, "INFO clients"), "the pops wait")

    assert root.user_set("shop", **change) is None
    root.put("k", "v")
    root.publish("news", "hello")
    root.list_push("jobs", "job")
    new.check_open()
    old.check_ended()


def test_a_stored_key_of_a_trial_works_with_users_on(cluster, node, tmp_path):
    path = tmp_path / "root.password"
    path.write_text("secret")
    login = "--user=root", f"--password-file={path}"
    ok(cluster, "user", "add", "root", "--role=root", "--new-password-file", path)
    ok(cluster, "user", "add", "shop", "--new-password-file", path)
    ok(cluster, "auth", "trial")
    key = access_key_in(ok(cluster, *login, "user", "access-key", "add", "shop"))
    assert error_of_key(node, key) is None
    ok(cluster, *login, "auth", "on")
    assert error_of_key(node, key) is None
    ok(cluster, *login, "user", "access-key", "delete", "shop", key[0])
    assert error_of_key(node, key) == "UnrecognizedClientException"


def test_python_adds_and_removes_a_key(node, root):
    key = "A" * 20, "s" * 40
    root.user_set("shop", add_access_key=key)
    assert error_of_key(node, key) is None
    root.user_set("shop", remove_access_key=key[0])
    assert error_of_key(node, key) == "UnrecognizedClientException"


def test_python_keeps_its_password_if_the_function_fails(cluster, root, caplog):
    passwords = iter(["old"])
    with kvd.Client(cluster.endpoints(), user="shop", password=lambda: next(passwords)) as shop:
        assert shop.who_am_i().user.name == "shop"
    assert "failed with StopIteration" in caplog.text


def test_running_commands_of_kvctl_follow_the_password_file(tmp_path):
    path = tmp_path / "root.password"
    with Shards(tmp_path, 2) as shards, contextlib.ExitStack() as stack:
        login = turn_users_on(shards, path)
        _, watch, elect = commands = [
            stack.enter_context(Staying(shards.endpoints(), tmp_path, *login, *words.split()))
            for words in ("shard controller", "watch home/k --rev 1", "elect home/boss me")]
        ok(shards, *login, "put", "home/k", "before")
        wait_until(lambda: "before" in str(watch.lines()) and elect.lines(), "the commands run")
        leader = ok(shards, *login, "range", "--prefix", "home/boss/")

        ok(shards, *login, "user", "passwd", "--add", "--new-password-file=-", stdin="new")
        replace_file(path, "new")
        ok(shards, *login, "user", "passwd", "--new-password-file", path)

        ok(shards, *login, "put", "home/k", "after")
        wait_until(lambda: "after" in str(watch.lines()), "the watch goes on")
        shards.begin_move([7], 2)
        wait_until(lambda: shards[1].state().states[7] == kv.SLOT_AWAY, "the controller works")
        assert ok(shards, *login, "range", "--prefix", "home/boss/") == leader
        for command in commands:
            assert command.process.poll() is None and "refused" not in command.errors()
