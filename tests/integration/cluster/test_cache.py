"""The cache of a real cluster, and what kvctl does with flags, lease ids and the prefix."""

import json
import subprocess

import pytest
from kvcluster import KVD, Cluster, kv, wait_until
from kvctl_process import run

LIMIT = 1 << 20
FLAGS = 2**64 - 2
pytestmark = pytest.mark.cluster(options=[f"--max-data-bytes={LIMIT}B"])


def kvctl(cluster, *words, **options):
    return run(cluster.endpoints(), *words, **options)


def test_kvctl_sets_the_prefix(cluster):
    assert kvctl(cluster, "config", "get", "cache-prefix") == "memcached/\n"
    assert kvctl(cluster, "config", "get", "value-limit") == "8388608\n"
    assert kvctl(cluster, "-o", "value", "config", "set", "cache-prefix", "") == "memcached/\n"
    assert kvctl(cluster, "-o", "json", "config", "get", "cache-prefix") == '{"value":""}\n'
    kvctl(cluster, "config", "set", "cache-prefix", "x" * 64, code=4)
    assert "memcached/" in kvctl(cluster, "config", "set", "cache-prefix", "memcached/")
    settings = json.loads(kvctl(cluster, "-o", "json", "config", "list"))
    assert [entry["text"] for entry in settings if "text" in entry] == ["memcached/"]


def test_a_lease_may_have_a_negative_id(cluster):
    assert kvctl(cluster, "lease", "grant", "100d", "--id", "-1") == "-1\n"
    kvctl(cluster, "put", "leased", "x", "--lease", "-1")
    assert json.loads(kvctl(cluster, "-o", "json", "lease", "info", "-1"))["key_count"] == 1
    assert kvctl(cluster, "lease", "list") == "-1\n"
    exported = kvctl(cluster, "export", "--format", "json")
    kvctl(cluster, "import", "-", "--format", "json", stdin=exported)
    kvctl(cluster, "lease", "revoke", "-1")
    kvctl(cluster, "get", "leased", code=2)


def test_exports_keep_flags(cluster, tmp_path):
    client = cluster.leader().client()
    assert client.put(b"flags/a", b"x", flags=FLAGS).code == kv.OK
    kvctl(cluster, "snapshot", "save", str(tmp_path / "backup"))
    command = [KVD, "export", tmp_path / "backup"]
    offline = subprocess.check_output(command, text=True)
    exports = [(kvctl(cluster, "export", "flags/", *form), form)
               for form in (["--lines"], ["--format", "json"], ["--format", "yaml"])]
    for text, form in [*exports, (offline, ["--lines"])]:
        kvctl(cluster, "put", "flags/a", "x", "--flags", "7")
        assert json.loads(kvctl(cluster, "-o", "json", "get", "flags/a"))["flags"] == 7
        kvctl(cluster, "import", "-", *form, stdin=text)
        assert client.get(b"flags/a").get.kv.flags == FLAGS


def test_a_full_cache_takes_sets_and_keeps_what_is_read(cluster):
    writer, reader = cluster.leader().client(), cluster.followers()[0].client()
    assert writer.put(b"config", b"x").code == writer.put(b"memcached/hot", b"x").code == kv.OK
    for i in range(250):
        assert writer.put(b"memcached/%d" % i, bytes(10000)).code == kv.OK
        assert reader.get(b"memcached/hot").code == kv.OK
    assert writer.put(b"config/large", bytes(LIMIT // 2)).code == kv.OK
    assert [writer.get(key).code for key in (b"config", b"memcached/0")] == [kv.OK, kv.NOT_FOUND]
    status = writer.call(status=kv.Status()).status
    assert status.cache_keys + status.evictions == 251 and status.used_bytes <= LIMIT
    metric = f"\nkvd_evictions_total {status.evictions}\n"
    wait_until(lambda: metric in cluster.leader().http("/metrics")[1], "the metric")


def test_a_cluster_that_begins_without_memcached_has_no_cache(tmp_path):
    with Cluster(tmp_path, nodes=1, options=["--protocols=kvd,etcd"]) as alone:
        assert kvctl(alone, "config", "get", "cache-prefix") == "\n"
