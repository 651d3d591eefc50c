"""A new cluster has a data limit, of --max-data-bytes or by the memory; at it, what grows is refused and all else goes on."""

from kvcluster import Cluster, kv

LIMIT = 1 << 20
VALUE = b"x" * 10000


def limit_of(node):
    return node.client().call(config_get=kv.ConfigGet(name="data-limit")).config_get.entry.value


def fill(client, prefix):
    """Puts until one is refused; the number of puts, and the refusal."""
    for i in range(1000):
        reply = client.put(b"%b%d" % (prefix, i), VALUE)
        if reply.code != kv.OK:
            return i, reply
    raise AssertionError("nothing was refused")


def test_limit_of_a_new_cluster(tmp_path):
    with Cluster(tmp_path, options=[f"--max-data-bytes={LIMIT}B"]) as cluster:
        client = cluster.nodes[2].client()
        n, reply = fill(client, b"k")
        assert 90 < n < 110
        assert reply.code == kv.NO_SPACE and reply.hint.limit == "data-limit" and reply.hint.limit_value == LIMIT
        # Reads, smaller values and deletions go on, and then there is room again.
        assert client.call(get=kv.Get(key=b"k0")).code == kv.OK
        assert client.put(b"k0", b"small").code == kv.OK
        everything = kv.KeyRange(special=kv.KeyRange.ALL)
        assert client.call(delete=kv.Delete(ranges=[everything])).delete.deleted == n
        assert client.put(b"after", VALUE).code == kv.OK
        assert {limit_of(node) for node in cluster.nodes.values()} == {LIMIT}


def test_a_script_cannot_publish_more_than_a_node_holds(tmp_path):
    text = b"local s = string.rep('x', 1e6) for i = 1, 500 do redis.call('publish', 'c', s) end"
    with Cluster(tmp_path, options=["--max-data-bytes=85MiB", "--memory-limit=312MiB"]) as cluster:
        client = cluster.nodes[1].client()
        revision = client.put(b"before", VALUE).revision
        reply = client.call(script=kv.Script(text=text))
        assert reply.code == kv.TOO_LARGE and reply.hint.limit == "written-bytes"
        assert reply.hint.limit_value == 64 << 20
        for node in cluster.nodes.values():
            assert node.client().call(get=kv.Get(key=b"before")).revision == revision


def test_flag_is_for_new_clusters_alone(tmp_path):
    with Cluster(tmp_path, options=[f"--max-data-bytes={LIMIT}B"]) as cluster:
        client = cluster.nodes[1].client()
        assert client.call(config_set=kv.ConfigSet(name="data-limit", value=5 * LIMIT)).code == kv.OK
        for node in cluster.nodes.values():
            node.terminate()
        for node in cluster.nodes.values():
            node.start()
        cluster.wait_serving()
        assert cluster.nodes[1].client().put(b"key", VALUE).code == kv.OK
        assert {limit_of(node) for node in cluster.nodes.values()} == {5 * LIMIT}


def test_the_memory_gives_the_limit_by_default(tmp_path):
    """The tests' own memory, whatever it is. common_available_test has small groups."""
    with open("/proc/meminfo") as file:
        total = int(next(line for line in file if line.startswith("MemTotal:")).split()[1]) << 10
    with Cluster(tmp_path) as cluster:
        assert cluster.nodes[1].client().put(b"key", VALUE).code == kv.OK
        limits = {limit_of(node) for node in cluster.nodes.values()}
        assert len(limits) == 1 and 64 << 20 <= limits.pop() <= max(64 << 20, total * 7 // 10)


def test_a_client_cannot_make_use_of_it(tmp_path):
    with Cluster(tmp_path, nodes=1, options=["--max-data-bytes=0B"]) as cluster:
        client = cluster.nodes[1].client()
        assert client.put(b"first", b"entry").code == kv.OK
        assert client.call(config_set=kv.ConfigSet(name="data-limit", value=LIMIT, at_bootstrap=True)).code == kv.OK
        assert limit_of(cluster.nodes[1]) == 0
