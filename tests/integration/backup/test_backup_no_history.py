"""`kvctl snapshot save --no-history`: the file has the present state, and no former value."""

import os

import pytest

from backups import restore, run, save
from kvcluster import KVCTL, KVD, WITH_REDIS, Cluster, kv
from resp import decode

LARGE = [word for number in range(200) for word in (f"field{number}", "x")]
# What writes a secret (None), and what removes it.
WAYS = {
    "deleted": (["SET", None], ["DEL"]),
    "replaced": (["SET", None], ["SET", "new"]),
    "expired": (["SET", None], ["PEXPIREAT", 1]),
    "popped": (["RPUSH", None, "stays"], ["LPOP"]),
    "small hash": (["HSET", "secret", None, "stays", 1], ["HDEL", "secret"]),
    "large hash": (["HSET", "secret", None, *LARGE], ["HSET", "secret", "new"]),
    "dropped hash": (["HSET", "secret", None, *LARGE], ["DEL"]),
    "member": (["ZADD", 1, None, 2, "stays"], ["ZPOPMIN"]),
    "entry": (["XADD", "1-1", "secret", None], ["XDEL", "1-1"]),
}


def new_secret():
    """Compression leaves random bytes as they are."""
    return os.urandom(48)


def found_in(path, secrets):
    data = path.read_bytes()
    return {name for name, secret in secrets.items() if secret[16:32] in data}


def write_and_remove_secrets(node):
    """Returns them by name, and a revision at which the key `config` has its secret."""
    secrets = {name: new_secret() for name in (*WAYS, "config", "answer")}
    with node.redis() as client:
        for name, steps in WAYS.items():
            for command, *words in steps:
                words = [secrets[name] if word is None else word for word in words]
                assert not client.call(command, name, *words).startswith(b"-")
    client = node.client()
    revision = client.put(b"config", secrets["config"]).revision
    assert client.put(b"config", b"present").code == kv.OK
    # A session keeps the answer of its last write.
    push = kv.ListPush(key=b"jobs", elements=[secrets["answer"]])
    assert client.call(list_push=push).code == kv.OK
    session = client.call(session_open=kv.SessionOpen()).session_open.session_id
    stamp = kv.SessionStamp(session_id=session, sequence=1)
    assert client.call(list_pop=kv.ListPop(keys=[b"jobs"]), session=stamp).code == kv.OK
    client.close()
    return secrets, revision


@pytest.mark.parametrize("saver", ["leader", "follower"])
def test_it_has_no_former_value_and_restores_the_present(tmp_path, saver):
    whole, present = tmp_path / "whole.snap", tmp_path / "present.snap"
    with Cluster(tmp_path, options=[WITH_REDIS]) as cluster:
        secrets, revision = write_and_remove_secrets(cluster.leader())
        node = cluster.leader() if saver == "leader" else cluster.followers()[0]
        save(node.endpoint(), whole)
        save(node.endpoint(), present, "--no-history")
        assert found_in(whole, secrets) == set(secrets)
        assert found_in(present, secrets) == set()
        client = node.client()
        assert client.get(b"config", at_revision=revision).get.kv.value == secrets["config"]
        client.close()
    assert "sound\n  loaded: " in run(KVD, "inspect", "snapshot", present, "--load")[0]
    lines = run(KVD, "export", whole)[0]
    assert run(KVD, "export", present)[0] == lines and "present" in lines
    restored = restore(tmp_path / "new", present)
    restored.options = [WITH_REDIS]
    with restored:
        node = restored.nodes[1]
        assert run(KVCTL, "-e", node.endpoint(), "get", "config")[0].strip() == "present"
        with node.redis() as client:
            assert decode(client.call("HLEN", "large hash")) == 201
            assert decode(client.call("RPUSH", "popped", "more")) == 2
