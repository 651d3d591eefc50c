"""Redis, Memcached and DynamoDB programs beside configuration: their writes have a short history,
and the others keep theirs."""

import contextlib
import json
import subprocess

import pytest

import backups
import released
import released_build
from dynamo import Dynamo
from ended import SANITIZE
from etcdctl import Etcdctl
from kvcluster import HOST, MIB, WITH_REDIS, Cluster, kv, wait_until
from kvctl_process import Staying, run
from memcached import Memcached, store
from resp import ask, say
from shards import Shards
from shards_kvctl import ok
from tls_clients import dial

BUDGET = 16 * MIB
VALUE = "v" * 100000
pytestmark = pytest.mark.cluster(nodes=1, fresh=True, options=[WITH_REDIS])


def churn(node):
    """Replaces twice the budget of short history."""
    with node.redis() as redis:
        for i in range(2 * BUDGET // len(VALUE)):
            assert redis.call("SET", f"cache/{i % 3}", VALUE) == b"+OK\r\n"


def wait_for_cut(node):
    wait_until(lambda: node.ask_status().history_bytes < BUDGET + MIB, "short history is cut")


@contextlib.contextmanager
def full_speed(node, key):
    """Lets redis-benchmark replace values until the block ends, or 20 million times."""
    size = 2000 if SANITIZE == "thread" else 100  # larger values fill BUDGET sooner
    command = ["redis-benchmark", "-h", HOST, "-p", str(node.ports["redis"]), "-q", "-P", "16",
               "-c", "4", "-r", "100", "-n", "20000000", "set", key, "v" * size]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as load:
        try:
            wait_until(lambda: node.ask_status().oldest_revision > 1000, "history is cut")
            yield
        finally:
            load.kill()


def test_configuration_keeps_its_history_through_churn_flush_and_restart(node):
    etcdctl = Etcdctl([node.ports["client"]])
    good = node.put(b"app/host", b"good").revision
    etcdctl("put app/host bad")
    with node.redis() as redis:
        assert say(redis, "FLUSHDB") == b"+OK\r\n"
    # A range is quiet until its history exceeds a second budget.
    churn(node)
    churn(node)
    wait_for_cut(node)
    assert node.ask_status().oldest_revision > good + 2
    assert node.call(snapshot_now=kv.SnapshotNow()).code == kv.OK
    node.kill()
    node.start()
    node.cluster.wait_serving()

    assert etcdctl(f"get app/host --rev {good} --print-value-only") == "good\n"
    with Staying(node.endpoint(), node.directory.parent, "watch", "--prefix", "app/", "--json",
                 "--rev", str(good)) as watch:
        assert [json.loads(line)["revision"] for line in watch.wait_lines(3)] == [
            good, good + 1, good + 2]
    run(node.endpoint(), "rollback", "app/", "--to", str(good))
    assert node.get(b"app/host").get.kv.value == b"good"
    reply = node.get(b"cache/0", at_revision=good + 3)
    assert reply.code == kv.COMPACTED and "short-history" in reply.message
    assert reply.hint.oldest_revision == node.ask_status().oldest_revision
    result = node.kvctl("watch", "cache/0", "--rev", str(good))
    assert result.returncode == 4 and "short-history" in result.stderr
    # etcd's clients compact at revisions that only the long history has.
    etcdctl(f"compact {good + 1}")
    assert "compacted" in etcdctl.error(f"get app/host --rev {good}")


def test_memcached_and_dynamodb_writes_are_short(node):
    first = node.put(b"app/host").revision
    node.put(b"app/host")
    with Memcached(dial(node.ports["client"], None)) as memcached:
        for _ in range(2 * BUDGET // len(VALUE)):
            assert memcached.talk(store(b"item", VALUE.encode())) == b"STORED\r\n"
    wait_for_cut(node)
    with contextlib.closing(node.connect(Dynamo)) as db:
        table = db.create(p="S")
        for i in range(2 * BUDGET // len(VALUE)):
            table.put(p="item", n=i, text=VALUE)
        wait_for_cut(node)
        assert len(table.items()) == 1
    assert node.get(b"app/host", at_revision=first).code == kv.OK


def test_clients_cannot_hold_history(node):
    assert node.call(history_hold=kv.HistoryHold(revision=1)).code == kv.INVALID


def test_exports_and_watches_of_redis_keys_pass_beside_churn(node, tmp_path):
    with node.redis() as redis:
        ask(redis, [["SET", f"user/{i}", "v" * 1000] for i in range(5000)])
        with full_speed(node, "user/hot/__rand_int__"), contextlib.closing(node.client()) as client:
            page = kv.Range(range=kv.KeyRange(start=b"user/", special=kv.KeyRange.PREFIX), limit=1)
            revision = client.call(range=page).range.revision
            say(redis, "SET user/watched 1")
            # More than the budget and more than a second pass before the reader goes on.
            began = node.ask_status()
            churn(node)
            wait_until(lambda: (now := node.ask_status()).history_bytes > 2 * BUDGET
                       and now.cluster_time_ms > began.cluster_time_ms + 1500
                       or now.oldest_revision > revision, "the hold is needed")
            page.at_revision = revision
            assert client.call(range=page).code == kv.OK
            with Staying(node.endpoint(), tmp_path, "watch", "user/watched", "--rev",
                         str(revision)) as watch:
                watch.wait_lines(1)
            assert run(node.endpoint(), "export", "user/", "--lines").count("\n") >= 5101


def test_slots_move_beside_churn(tmp_path):
    with Shards(tmp_path, 2, serving=1) as shards:
        source = shards[1].leader()
        with source.redis() as redis:
            ask(redis, [["SET", f"{{b}}{i}", "v" * 1000] for i in range(5000)])
        with full_speed(source, "{c}__rand_int__"):
            ok(shards, "shard", "move", 3300, "--to", 2)
        assert shards[2].leader().ask_status().keys >= 5000


def test_a_chosen_size_says_that_it_ends_short_history(node):
    assert "short-history on" in node.kvctl("config", "set", "history-bytes", "1GiB").stderr
    run(node.endpoint(), "config", "set", "short-history", "1")
    assert node.kvctl("config", "set", "history-bytes", "2GiB").stderr == ""


def test_shards_agree_on_short_history(tmp_path):
    def mode(number):
        reply = shards[number].must(config_get=kv.ConfigGet(name="short-history"))
        return reply.config_get.entry.value

    with Shards(tmp_path, 2) as shards:
        # Another data limit gives another history-bytes, which shard 2 then gets as chosen.
        shards[1].must(config_set=kv.ConfigSet(name="data-limit", value=80000 * MIB))
        ok(shards, "shard", "sync")
        assert mode(1) == mode(2) == 2
        shards[1].must(config_set=kv.ConfigSet(name="short-history", value=0))
        ok(shards, "shard", "sync")
        assert mode(2) == 0


@pytest.mark.parametrize("release", released_build.WANTED[:3], ids=released.name_of)
def test_an_upgraded_cluster_keeps_one_history_until_it_is_told(release, tmp_path):
    """The releases before 0.12.0 have no short history."""
    released_build.build_once(release)
    with released_build.ClusterThen(release, tmp_path, nodes=1) as cluster:
        first = cluster.leader().put(b"app/host", b"old").revision
    with Cluster(tmp_path, nodes=1, options=[WITH_REDIS]) as cluster:
        node = cluster.leader()
        assert "short-history" in node.kvctl("cluster", "upgrade").stderr
        node.put(b"app/host", b"new")
        churn(node)
        assert node.ask_status().history_bytes > 1.9 * BUDGET
        assert node.get(b"cache/0", at_revision=first + 2).code == kv.OK
        backups.save(node.endpoint(), tmp_path / "backup")

        run(node.endpoint(), "config", "set", "short-history", "1")
        assert "short-history" not in node.kvctl("cluster", "upgrade").stderr
        # A range is quiet until its history exceeds a second budget.
        churn(node)
        churn(node)
        wait_until(lambda: node.ask_status().history_bytes < 3.2 * BUDGET, "short history is cut")
        assert node.get(b"app/host", at_revision=first).get.kv.value == b"old"
    with backups.restore(tmp_path / "restored", tmp_path / "backup") as cluster:
        assert run(cluster.endpoints(), "config", "get", "short-history") == "0\n"
