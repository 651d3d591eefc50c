"""Cursors while a cluster has nodes of a release, and across its upgrade."""

import itertools

import released
import released_build
from kvcluster import WITH_REDIS, wait_until
from resp import ask, decode

NAMES = sorted(b"name%d" % i for i in range(100))
STEP = ("EVAL", "return redis.call(unpack(ARGV))", 0)


def step(node, *words):
    with node.redis() as client:
        return decode(client.call(*words))


def test_walks_continue_through_an_upgrade(tmp_path):
    release = released.ALL[-1]
    released_build.build_once(release)
    with released_build.MixedCluster(release, tmp_path, options=[WITH_REDIS]) as cluster:
        new, old = cluster.nodes[1], cluster.nodes[2]
        cluster.replace(new, is_then=False)
        cluster.wait_serving()
        with old.redis() as client:
            ask(client, [("SET", name, 1) for name in NAMES])
        walks = {(): [b"0", []], STEP: [b"0", []]}

        def advance(nodes):
            for node, (way, walk) in itertools.product(nodes, walks.items()):
                walk[0], page = step(node, *way, "SCAN", walk[0])
                walk[1] += page

        advance([new, old, new, old, new])
        for node in old, cluster.nodes[3]:
            cluster.replace(node, is_then=False)
            cluster.wait_serving()
        result = cluster.kvctl("cluster", "upgrade")
        assert result.returncode == 0, result.stderr
        for node in new, old:
            wait_until(lambda: step(node, *STEP, "SCAN", 1234)[1] == NAMES[:10], "the upgrade")
        advance([old, new, old, new, old])
        assert list(walks.values()) == [[b"0", NAMES]] * 2
