"""Clients from before 0.11.0 never take a string above 8 MiB for an empty one."""

import subprocess
import sys
from contextlib import closing

import pytest

import released
import released_build
from backups import run
from kvcluster import HELLO, ROOT, STREAM_ITEM, WITH_REDIS, Client, kv
from resp import ask, decode

pytestmark = pytest.mark.cluster(options=[WITH_REDIS])

KEY, LENGTH = b"app/seen", 10_000_001
APP = kv.KeyRange(start=b"app/", special=kv.KeyRange.PREFIX)
NAMES = kv.Request(range=kv.Range(range=APP, keys_only=True))
VALUES = kv.Request(range=kv.Range(range=APP))
SAID = '"app/seen" is a string above 8 MiB'


class OldClient(Client):
    """Greets as the libkv of 0.10.0 does."""

    def send(self, kind, message, *rest):
        if kind == HELLO:
            message.client_name = "libkv"
        super().send(kind, message, *rest)


@pytest.fixture
def redis(node):
    with node.redis() as redis:
        ask(redis, [["FLUSHALL"], ["SET", "app/empty", ""], ["SADD", "app/set", "a"]])
        assert decode(redis.call("SETBIT", KEY, 80_000_000, 1)) == 0
        yield redis


@pytest.fixture
def old(cluster, redis):
    with closing(cluster.followers()[0].connect(OldClient)) as client:
        yield client


@pytest.mark.parametrize("code, fields", [
    (kv.TOO_LARGE, dict(range=VALUES.range)),
    (kv.TOO_LARGE, dict(key_history=kv.KeyHistory(key=KEY))),
    (kv.TOO_LARGE, dict(txn=kv.Txn(then=[NAMES, kv.Request(txn=kv.Txn(then=[VALUES]))]))),
    (kv.TOO_LARGE, dict(put=kv.Put(key=KEY, if_absent=True, return_previous=True))),
    (kv.OUTCOME_UNKNOWN, dict(put=kv.Put(key=KEY, return_previous=True))),
    (kv.OUTCOME_UNKNOWN, dict(delete=kv.Delete(keys=[KEY], return_previous=True))),
])
def test_a_reply_without_the_value_is_an_error(old, redis, code, fields):
    reply = old.call(**fields)
    assert reply.code == code and SAID in reply.message
    assert decode(redis.call("STRLEN", KEY)) == (LENGTH if code == kv.TOO_LARGE else 0)


def test_other_replies_stay(old):
    assert len(old.call(range=NAMES.range).range.kvs) == 3
    assert old.call(txn=kv.Txn(then=[NAMES], otherwise=[VALUES])).txn.succeeded
    assert len(old.get(KEY).get.kv.value) == LENGTH
    assert old.call(delete=kv.Delete(keys=[KEY])).code == kv.OK
    assert len(old.call(range=VALUES.range).range.kvs) == 2


@pytest.mark.parametrize("words", [["APPEND", KEY, "x"], ["DEL", KEY]], ids=["value", "previous"])
def test_a_watch_ends_at_the_string(old, redis, words):
    old.send_request(watch=kv.Watch(range=APP, with_previous=True, credit=1 << 20))
    old.receive(STREAM_ITEM)
    redis.call("SET", "app/empty", "")
    assert len(old.receive(STREAM_ITEM).watch.events) == 1
    ask(redis, [words, ["SET", "app/later", "v"]])
    item = old.receive(STREAM_ITEM)
    assert item.end and item.code == kv.TOO_LARGE and SAID in item.message
    assert old.get(b"app/later").code == kv.OK  # no item follows the end


@pytest.mark.parametrize("release", released_build.WANTED, ids=released.name_of)
def test_the_kvctl_of_a_release(release, redis, node):
    kvctl = released_build.build_once(release) / "bin/kvctl", "-e", node.endpoint()
    is_old = release.machine_version < released.ELEVENTH.machine_version
    revision = node.get(b"app/empty").revision
    lines = ["range --prefix app/", "export app/", "history app/seen",
             f"watch app/seen --rev {revision} --count 1"]
    for line in lines + ([] if release == released.FIRST else ["export --lines"]):
        assert (SAID in run(*kvctl, *line.split(), code=4 if is_old else 0)[1]) == is_old
    redis.call("SET", KEY, "short")
    run(*kvctl, "rollback", "app/", "--to", revision, code=4 if is_old else 0)
    assert decode(redis.call("STRLEN", KEY)) == (len("short") if is_old else LENGTH)


def test_the_python_package_of_a_release(redis, node, tmp_path):
    package = tmp_path / "package.zip"
    subprocess.run(["git", "archive", "-o", package, f"{released.TENTH.commit}:client/python"],
                   cwd=ROOT, check=True)
    program = f"import kvd; list(kvd.Client('{node.endpoint()}').range(kvd.prefix('app/')))"
    assert SAID in run(sys.executable, "-c", program, env={"PYTHONPATH": package}, code=1)[1]
