"""Two passwords and stored access keys, as kvctl, the Redis port and the nodes handle them."""

import hashlib
import json
import os
import subprocess

import pytest
from botocore.exceptions import ClientError

import ended
import released
import released_build
import shards_kvctl
from aws_clients import boto
from kvcluster import KVD, STEADY_LEADER, WITH_REDIS, Cluster, kv, run_kvctl, wait_until
from pythoncase import kvd
from shards import Shards
from users import ROOT_PASSWORD, add_user, cluster_with_users, memory_of, ok, who

OK = b"+OK\r\n"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with cluster_with_users(tmp_path_factory.mktemp("secrets"), 3, [WITH_REDIS]) as cluster:
        cluster.leader()
        yield cluster


@pytest.fixture
def root(cluster):
    return cluster.leader().user("root", ROOT_PASSWORD)


def file_of(tmp_path, password):
    path = tmp_path / password
    path.write_text(password + "\n")
    return f"--new-password-file={path}"


def as_root(cluster, *words, code=0):
    login = "--user=root", f"--password-file={cluster.directory / 'root-password'}"
    result = run_kvctl(cluster.endpoints(), *login, *words)
    assert result.returncode == code, result
    return result.stdout + result.stderr


def redis_root(node):
    client = node.redis()
    assert client.call("AUTH", "root", ROOT_PASSWORD) == OK
    return client


def key_of(output):
    return tuple(line.split("=")[1] for line in output.splitlines())


def test_the_same_password_at_any_node_ends_no_login(cluster, root):
    """A follower may not have applied the user yet when it hashes."""
    nodes = cluster.followers()
    roots = [node.user("root", ROOT_PASSWORD) for node in nodes]
    for number in range(5):
        name = f"same{number}"
        add_user(root, name, password=b"pw")
        again = kv.UserSet(name=name, password_sha256=hashlib.sha256(b"pw").digest())
        assert not ok(roots[number % 2].call(user_set=again)).user_set.changed
    client = nodes[0].user(name, b"pw")
    redis = redis_root(nodes[1])
    for _ in range(2):
        assert redis.call("ACL", "SETUSER", name, "reset", "on", ">pw", "~*", "+@all") == OK
    assert who(client) == name


def test_a_dry_run_writes_nothing(tmp_path):
    """The shared cluster has sessions of Redis clients, so it logs the time each second."""
    with cluster_with_users(tmp_path, 3, [STEADY_LEADER]) as cluster:
        root = cluster.leader().user("root", ROOT_PASSWORD)
        add_user(root, "dry", password=b"pw")
        index = ok(root.call(status=kv.Status())).status.commit_index
        both = [kv.Password(plain=b"pw"), kv.Password(plain=b"next")]
        change = kv.UserSet(name="dry", no_password=True, add_passwords=both, dry_run=True)
        result = ok(root.call(user_set=change)).user_set
        assert result == kv.UserSetResult(changed=True, passwords_added=1, passwords_kept=1)
        assert ok(root.call(status=kv.Status())).status.commit_index == index


def test_a_dry_run_in_python_keeps_the_own_password(cluster, root):
    add_user(root, "tool", password=b"pw", add_roles=["root"])
    with kvd.Client(cluster.endpoints(), user="tool", password="pw") as client:
        change = {"name": "tool", "password": b"other", "dry_run": True}
        assert client.call(kvd.kv_pb2.Request(user_set=change)).user_set.changed
        ok(root.call(user_set=kv.UserSet(name="tool", logout=True)))
        assert client.who_am_i().user.name == "tool"


def test_kvctl_rotates_a_password(cluster, root, tmp_path):
    node = cluster.followers()[0]
    add_user(root, "shop", password=b"old")
    old = node.user("shop", b"old")
    as_root(cluster, "user", "passwd", "shop", "--add", file_of(tmp_path, "new"))
    new = node.user("shop", b"new")
    assert (who(old), who(new)) == ("shop", "shop")
    assert "user shop: two passwords" in as_root(cluster, "user", "list", "shop")
    assert b"#(hidden) #(hidden)" in redis_root(node).call("ACL", "LIST")
    third = file_of(tmp_path, "third")
    assert "at most two" in as_root(cluster, "user", "passwd", "shop", "--add", third, code=4)
    assert "none of" in as_root(cluster, "user", "passwd", "shop", "--remove", third, code=2)

    as_root(cluster, "user", "passwd", "shop", file_of(tmp_path, "new"))
    assert (who(old), who(new)) == ("UNAUTHENTICATED", "shop")
    assert node.client(login=kv.Login(token=old.hello.login.token)).hello.code != kv.OK
    ok(node.client(login=kv.Login(token=new.hello.login.token)).hello)


def test_default_is_opened_only_by_name(cluster, root, tmp_path):
    node = cluster.leader()
    add_user(root, "default", password=b"pw")
    removal = "user", "passwd", "default", "--remove", file_of(tmp_path, "pw")
    assert "lets every client in" in as_root(cluster, *removal, code=2)
    assert who(node.client()) == "UNAUTHENTICATED"
    assert redis_root(node).call("ACL", "SETUSER", "default", "<pw", "nopass") == OK
    assert who(node.client()) == "default"
    as_root(cluster, "user", "delete", "default")


def test_a_client_sends_no_verifier_in_a_list(root):
    for field in "add_passwords", "remove_passwords":
        change = kv.UserSet(name="root", **{field: [kv.Password(plain=b"a"), {"verifier": "v"}]})
        assert root.call(user_set=change).code == kv.INVALID


@pytest.mark.skipif(bool(ended.SANITIZE), reason="a sanitizer maps terabytes")
def test_no_listed_password_stays_in_memory(cluster, root):
    node = cluster.leader()
    passwords = [os.urandom(16).hex().encode() for _ in range(7)]
    listed = [kv.Password(plain=password) for password in passwords]
    add_user(root, "listed", add_passwords=listed[:2])
    refused = kv.UserSet(name="listed", add_passwords=listed[2:5])
    assert root.call(user_set=refused).code == kv.TOO_LARGE
    words = b"<" + passwords[0], b">" + passwords[5]
    assert redis_root(node).call("ACL", "SETUSER", "listed", *words) == OK
    unknown = b"<" + passwords[6]
    assert b"does not exist" in redis_root(node).call("ACL", "SETUSER", "listed", unknown)
    try:
        pieces = list(memory_of(node.process))
    except PermissionError:
        pytest.skip("only root may read the memory of a node")
    assert [password for password in passwords if any(password in one for one in pieces)] == []


def test_a_stored_key_works_from_the_trial_on(tmp_path):
    audit = tmp_path / "audit"
    with Cluster(tmp_path, 1, [f"--audit-log={audit}"]) as cluster:
        node = cluster.leader()
        (tmp_path / "root-password").write_bytes(ROOT_PASSWORD)
        ok(node.call(user_set=kv.UserSet(name="root", password=ROOT_PASSWORD, add_roles=["root"])))
        ok(node.call(user_set=kv.UserSet(name="dynamodb")))
        add_user(node.client(), "dynamodb")
        assert cluster.kvctl("auth", "trial").returncode == 0
        refused = cluster.kvctl("user", "access-key", "add", "dynamodb")
        assert (refused.returncode, refused.stdout) == (4, "") and "--user root" in refused.stderr

        keys = [key_of(as_root(cluster, "user", "access-key", "add", "dynamodb")) for _ in range(2)]
        refused = cluster.kvctl("snapshot", "save", tmp_path / "backup")
        assert refused.returncode == 4 and "stored access keys" in refused.stderr
        as_root(cluster, "snapshot", "save", tmp_path / "backup")
        as_root(cluster, "auth", "on")
        as_root(cluster, "user", "logout", "dynamodb")
        as_root(cluster, "snapshot", "take")
        assert node.terminate() == 0
        node.start()
        wait_until(node.serves, "the node serves")
        first, second = (boto(node.ports["client"], keys=key) for key in keys)
        assert first.list_tables()["TableNames"] == second.list_tables()["TableNames"] == []

        listed = as_root(cluster, "--json", "user", "list", "dynamodb")
        assert json.loads(listed)[0]["access_keys"] == [keys[0][0], keys[1][0]]
        as_root(cluster, "user", "access-key", "delete", "dynamodb", keys[0][0])
        with pytest.raises(ClientError, match="UnrecognizedClientException"):
            first.list_tables()
        with pytest.raises(ClientError, match="InvalidSignatureException"):
            boto(node.ports["client"], keys=(keys[1][0], keys[0][1])).list_tables()
        second.list_tables()
        # A secret in the place of an id is not repeated.
        told = as_root(cluster, "user", "access-key", "delete", "dynamodb", keys[1][1], code=4)
    for what in "wal", "snapshot":
        told += subprocess.check_output([KVD, "inspect", what, node.directory], text=True)
    told += listed + audit.read_text() + node.log.read_text()
    assert f'add_access_key="{keys[0][0]}"' in told
    assert keys[0][1] not in told and keys[1][1] not in told


def test_shards_get_equal_secrets(tmp_path):
    def secrets_of(shard):
        client = shard.leader().user("root", b"secret")
        user, = ok(client.call(user_list={"name": "shop", "with_verifiers": True})).user_list.users
        keys = [(key.id, key.secret) for key in user.access_keys]
        return [password.verifier for password in user.passwords], keys

    with Shards(tmp_path) as shards:
        login = shards_kvctl.turn_users_on(shards, tmp_path / "password")
        shards_kvctl.ok(shards, *login, "user", "add", "shop", "--no-password")
        for password in "old", "new":
            shards_kvctl.ok(
                shards, *login, "user", "passwd", "shop", "--add", file_of(tmp_path, password)
            )
        key = key_of(shards_kvctl.ok(shards, *login, "user", "access-key", "add", "shop"))
        verifiers, keys = secrets_of(shards[1])
        assert (len(verifiers), keys) == (2, [key]) and secrets_of(shards[2]) == (verifiers, keys)

        # A user that may read no verifier changes its own passwords.
        own = "--user=shop", f"--password-file={tmp_path / 'old'}", "user", "passwd"
        shards_kvctl.ok(shards, *own, "--remove", file_of(tmp_path, "new"))
        shards_kvctl.ok(shards, *own, file_of(tmp_path, "newer"))
        assert secrets_of(shards[1]) == secrets_of(shards[2])
        ok(shards[1].leader().user("root", b"secret").call(auth_set={"mode": "AUTH_TRIAL"}))
        shown = ok(shards[1].leader().call(user_list={"name": "shop", "with_verifiers": True}))
        assert key[1] not in str(shown) and key[0] in str(shown)

        # Each shard has salted this password by itself.
        for shard in shards.values():
            add_user(shard.leader().admin(), "apart", password=b"same")
        clients = [shard.leader().user("apart", b"same") for shard in shards.values()]
        shards_kvctl.ok(shards, *login, "user", "set", "apart", file_of(tmp_path, "same"))
        assert [who(client) for client in clients] == ["apart", "apart"]


WITH_USERS = [release for release in released_build.WANTED if release != released.FIRST]


@pytest.mark.parametrize("release", WITH_USERS, ids=released.name_of)
def test_passwords_change_as_released_during_an_upgrade(release, tmp_path):
    released_build.build_once(release)
    (tmp_path / "root-password").write_bytes(ROOT_PASSWORD)
    options = [f"--root-password-file={tmp_path / 'root-password'}"]
    with released_build.MixedCluster(release, tmp_path, options=options) as cluster:
        add_user(cluster.leader().user("root", ROOT_PASSWORD), "u", password=b"a", by_certificate=1)
        node = cluster.followers()[0]
        cluster.replace(node, is_then=False)
        client, redis = node.user("u", b"a"), redis_root(node)
        for words in [">a"], ["resetpass", ">a"]:
            assert redis.call("ACL", "SETUSER", "u", *words) == OK
        assert who(client) == "u"
        assert redis.call("ACL", "SETUSER", "u", ">b").startswith(b"-ERR")
        assert b"does not exist" in redis.call("ACL", "SETUSER", "u", "<b")
        assert redis.call("ACL", "SETUSER", "u", "<a", ">b") == OK
        assert who(client) == "UNAUTHENTICATED"

        for other in cluster.nodes.values():
            if other.is_then:
                ok(other.user("u", b"b").hello)
                cluster.replace(other, is_then=False)
        client, redis = node.user("u", b"b"), redis_root(node)
        as_root(cluster, "cluster", "upgrade")
        assert redis.call("ACL", "SETUSER", "u", ">c") == OK
        later = node.user("u", b"c")
        assert who(client) == "u"
        assert redis.call("ACL", "SETUSER", "u", "<b") == OK
        assert (who(client), who(later)) == ("UNAUTHENTICATED", "u")
