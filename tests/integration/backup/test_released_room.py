"""An upgrade takes no room and no command away. A release fills a store or answers its largest
commands, and this build must then do the same on the release's directory."""

import contextlib
import itertools
import lzma
import tarfile

import pytest

import backups
import capped
import released
import released_build
from ended import SANITIZE
from kvcluster import MIB, WITH_REDIS, Cluster, kv

SCHEDULE = released.FIXTURES / released.TENTH.commit / "schedule"
SCHEDULE_CLUSTER_ID = 2238758573108401797
BEFORE_11 = [release for release in released_build.WANTED if release.machine_version < 11]
needs_plain_memory = pytest.mark.skipif(bool(SANITIZE), reason="a sanitizer has its own memory")


def configure(node, name, value):
    assert node.call(config_set=kv.ConfigSet(name=name, value=value)).code == kv.OK


@contextlib.contextmanager
def node_of(release, directory, data_limit, options=()):
    released_build.build_once(release)
    with released_build.ClusterThen(release, directory, nodes=1, options=options) as cluster:
        node = cluster.leader()
        configure(node, "data-limit", data_limit)
        yield node


def upgrade(cluster):
    node = cluster.leader()
    reply = node.call(cluster_upgrade=kv.ClusterUpgrade())
    assert reply.code == kv.OK, reply.message
    assert reply.cluster_upgrade.machine_version == node.ask_status().machine_version
    return node


# ---------------------------------------------------------------- room


def add_member(i, size=1000):
    return {"zset_add": kv.ZSetAdd(key=b"schedule", members=[{"member": b"%*d" % (size, i)}])}


WRITES = {
    "long members": add_member,
    "long expiring keys": lambda i: {"put": kv.Put(key=b"%1000d" % i, ttl_ms=3600000)},
    "short keys": lambda i: {"put": kv.Put(key=b"%d" % i, value=bytes(100))},
    "appended strings": lambda i: {"append": kv.Append(key=b"%d" % (i // 16), value=b"x" * 900)},
}


def fill(node, write, first=0):
    """Returns the number of the first write that finds the store full."""
    with contextlib.closing(node.client()) as client:
        for start in itertools.count(first, 100):
            for i in range(start, start + 100):
                client.send_request(**write(i))
            codes = [client.receive().code for _ in range(100)]
            assert set(codes) <= {kv.OK, kv.NO_SPACE}
            if kv.NO_SPACE in codes:
                return start + codes.index(kv.NO_SPACE)


def capacities(node):
    """Leaves the store full of long members."""
    everything = kv.Delete(ranges=[kv.KeyRange(special=kv.KeyRange.ALL)])
    found = {}
    for name, write in reversed(WRITES.items()):
        assert node.call(delete=everything).code == kv.OK
        found[name] = fill(node, write)
    return found


@pytest.mark.parametrize("release", released_build.WANTED, ids=released.name_of)
def test_a_store_holds_as_much_as_before(release, tmp_path):
    with node_of(release, tmp_path, MIB // 2) as node:
        before = capacities(node)
    with Cluster(tmp_path, nodes=1) as cluster:
        node = upgrade(cluster)
        assert node.ask_status().used_bytes <= node.ask_status().data_limit_bytes == MIB // 2
        after = capacities(node)
    assert all(after[name] >= before[name] > 100 for name in WRITES), (before, after)


@pytest.mark.parametrize("source", ["directory", "backup"])
def test_a_half_full_store_keeps_its_cache_and_its_room(source, tmp_path):
    if source == "directory":
        with tarfile.open(f"{SCHEDULE}.tar.xz") as archive:
            archive.extractall(tmp_path)
        (tmp_path / "data").rename(tmp_path / "node1")
        cluster = Cluster(tmp_path, nodes=1, options=[f"--cluster-id={SCHEDULE_CLUSTER_ID}"])
    else:
        with lzma.open(f"{SCHEDULE}.snap.xz") as backup:
            (tmp_path / "backup").write_bytes(backup.read())
        cluster = backups.restore(tmp_path / "restored", tmp_path / "backup")
    with cluster:
        node = upgrade(cluster)
        assert node.put(b"a").code == kv.OK
        status = node.ask_status()
        assert (status.keys, status.data_limit_bytes) == (502, 16 * MIB)
        assert fill(node, lambda i: add_member(i, 10000)) * 10000 > 0.42 * 16 * MIB


@needs_plain_memory
@pytest.mark.parametrize("release", BEFORE_11, ids=released.name_of)
def test_the_activation_waits_for_memory(release, tmp_path):
    with node_of(release, tmp_path, 100 * MIB) as node:
        assert node.put(b"0", bytes(MIB)).code == kv.OK
        for i in range(1, 70):
            assert node.call(copy=kv.Copy(key=b"0", to=b"%d" % i)).code == kv.OK
    with Cluster(tmp_path, nodes=1, options=["--memory-limit=224MiB"]) as cluster:
        node = cluster.leader()
        reply = node.call(cluster_upgrade=kv.ClusterUpgrade())
        assert reply.code == kv.CONDITION_FAILED
        assert "stays at machine version 10: the data has 70 MiB" in reply.message
        assert "add memory" in node.ask_status().upgrade_waits
        assert node.put(b"more", bytes(MIB)).code == kv.OK
    with Cluster(tmp_path, nodes=1, options=["--memory-limit=512MiB"]) as cluster:
        assert upgrade(cluster).put(b"yet more", bytes(MIB)).code == kv.OK


# ---------------------------------------------------------------- commands


def script(text):
    return "EVAL", "local s = ('x'):rep(1e6) " + text + " return 1", 0


@needs_plain_memory
@pytest.mark.parametrize("release", BEFORE_11, ids=released.name_of)
def test_a_transaction_writes_64_mib_under_a_low_data_limit(release, tmp_path):
    def write(node):
        copy = kv.Request(copy=kv.Copy(key=b"a", to=b"b"))
        delete = kv.Request(delete=kv.Delete(keys=[b"b"]))
        return node.call(txn=kv.Txn(then=[copy, delete] * 63), deadline_ms=60000).code

    with node_of(release, tmp_path, 16 * MIB) as node:
        assert node.put(b"a", bytes(MIB)).code == write(node) == kv.OK
    with capped.Cluster(tmp_path, 512 * MIB, nodes=1) as cluster:
        assert write(upgrade(cluster)) == kv.OK


# Near the limits of each release, with the data-limit of a node of 512 MiB. 0.10.0 takes more
# fields and loaded scripts than these, which are well beyond the limits of 0.11.0.
LARGEST = {
    released.TENTH: {"increments": 30000, "megabytes": 66, "heap": 55, "loaded": 20,
                     "fields": 700000},
    released.ELEVENTH: {"increments": 8000, "megabytes": 16, "heap": 25, "loaded": 8,
                        "fields": 200000},
}
LARGEST[released.TWELFTH] = LARGEST[released.TENTH]


def run_largest(node, sizes):
    pairs = [word for i in range(100) for word in (f"field-{i:06}", 1000)]
    commands = [
        ("HSET", "small", *pairs),
        script("for i = 1, %(increments)d do redis.call('hincrby', 'small', 'n', 1) end" % sizes),
        script("for i = 1, %(megabytes)d do redis.call('set', 'k', s) end" % sizes),
        script("for i = 1, %(megabytes)d do redis.call('publish', 'c', s) end" % sizes),
        script("local t = {} for i = 1, %(heap)d do t[i] = s .. i end" % sizes),
        *(("SCRIPT", "LOAD", f"--{i:1000000}") for i in range(sizes["loaded"])),
        ("SCRIPT", "FLUSH"),
    ]
    with node.redis() as redis:
        for words in commands:
            answer = redis.call(*words)
            assert not answer.startswith(b"-"), (words[1][:100], answer)
        redis.send(b"HGETALL large\r\n")
        assert redis.read()[:200].startswith(b"*%d\r\n" % (2 * sizes["fields"]))


@needs_plain_memory
@pytest.mark.parametrize("release", LARGEST, ids=released.name_of)
def test_the_largest_redis_commands_are_answered(release, tmp_path):
    if release not in released_build.WANTED:
        pytest.skip("tests/run --label released builds this release")
    sizes = LARGEST[release]
    with node_of(release, tmp_path, 230 * MIB, [WITH_REDIS]) as node, node.redis() as redis:
        for first in range(0, sizes["fields"], 20000):
            pairs = (word for i in range(first, first + 20000) for word in (i, "v"))
            assert redis.call("HSET", "large", *pairs) == b":20000\r\n"
        run_largest(node, sizes)
    with capped.Cluster(tmp_path, 512 * MIB, nodes=1) as cluster:
        run_largest(upgrade(cluster), sizes)
