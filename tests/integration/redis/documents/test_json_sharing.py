"""Redis clients edit the configuration that kvctl and etcd's clients write and watch."""

import concurrent.futures
import json
import random
import string
import threading

import pytest

import busy_cache
from etcdapi import Etcd
from kvcluster import MIB, WITH_REDIS, kv, wait_for_count, wait_until
from kvctl_process import Staying, run
from resp import ask, decode, say

OK = b"+OK\r\n"
pytestmark = pytest.mark.cluster(nodes=1, fresh=True, options=[WITH_REDIS])
PADDINGS = {b"app/small": 0, b"app/paged": 20000}
# The same length twice, a longer text, a shorter one, and the same length again.
PORTS = [5433, 5434, 15432, 80, 81]


def config(key, port):
    return b'{"note":"%b","db":{"port":%d}}' % (b"x" * PADDINGS[key], port)


def set_port(node, key, port):
    """Returns the new KeyValue."""
    with node.redis() as client:
        assert client.call("JSON.SET", key, "$.db.port", port) == OK
    return node.get(key).get.kv


def churn(node, keys):
    """Writes twice the budget of short history."""
    with node.redis() as client:
        for i in range(32 * MIB // 100000):
            assert client.call("SET", f"cache/{i % keys}", "v" * 100000) == OK


def test_etcd_watchers_get_the_whole_document_with_its_lease(node):
    with node.connect(Etcd) as etcd:
        lease = etcd.LeaseGrant(TTL=600).ID
        for key in PADDINGS:
            etcd.Put(key=key, value=config(key, 5432), lease=lease)
            with etcd.stream("Watch") as watch:
                watch.send(create_request={"key": key, "prev_kv": True})
                assert watch.receive().created
                for before, port in zip([5432, *PORTS], PORTS):
                    set_port(node, key, port)
                    [event] = watch.receive().events
                    assert (event.kv.value, event.kv.lease) == (config(key, port), lease)
                    assert event.prev_kv.value == config(key, before)
        etcd.LeaseRevoke(ID=lease)
    assert [node.get(key).code for key in PADDINGS] == [kv.NOT_FOUND] * 2


def test_a_template_follows_edits_and_the_ttl_stays(node, tmp_path):
    template, output = tmp_path / "template", tmp_path / "output"
    for key in PADDINGS:
        indented = json.dumps(json.loads(config(key, 5432)), indent=2)
        run(node.endpoint(), "put", key.decode(), indented, "--ttl", "1h")
        expires_at_ms = node.get(key).get.kv.expires_at_ms
        template.write_bytes(b'{{ key "%b" }}' % key)
        with Staying(node.endpoint(), tmp_path, "render", str(template), str(output), "--watch"):
            wait_until(lambda: output.exists() and output.read_text() == indented, "the first text")
            for port in PORTS:
                assert set_port(node, key, port).expires_at_ms == expires_at_ms > 0
                wait_until(lambda: output.read_bytes() == config(key, port), f"port {port}")


def make_busy(node, prefix):
    """A quiet range would keep the history of short writes, too."""
    chance = random.Random(1)
    keys = [prefix + "".join(chance.choices(string.ascii_lowercase, k=5)) for _ in range(1000)]
    busy_cache.overwrite(node, keys, 64 * MIB)


def test_edits_keep_the_long_history(node):
    versions = []
    with node.redis() as client:
        for key in PADDINGS:
            node.put(key, config(key, 5432))
            versions += [node.get(key).get.kv, *(set_port(node, key, port) for port in PORTS)]
            for commands in ([["MULTI"], ["JSON.MSET", key, "$.db.port", 82], ["EXEC"]],
                             [["EVAL", "redis.call('JSON.SET', KEYS[1], 'db.port', 83)", 1, key]]):
                ask(client, commands)
                versions.append(node.get(key).get.kv)
            assert versions[-1].value == config(key, 83)
            assert client.call("JSON.DEL", key) == b":1\r\n"
        say(client, 'JSON.SET app/state $ {"db":{}}')
    short, last = (set_port(node, b"app/state", port).mod_revision for port in (1, 2))
    make_busy(node, "app/")
    wait_until(lambda: node.ask_status().oldest_revision > last, "short history is cut")
    assert node.get(b"app/state", at_revision=short).code == kv.COMPACTED
    for version in versions:
        reply = node.get(version.key, at_revision=version.mod_revision)
        assert reply.code == kv.OK, (version.key, version.version, reply.message)
        assert reply.get.kv.value == version.value


def test_edited_configuration_is_not_evicted(node):
    with node.redis() as client:
        assert say(client, "CONFIG SET maxmemory 16mb maxmemory-policy allkeys-lru") == OK
        for key in PADDINGS:
            node.put(key, config(key, 5432))
            set_port(node, key, 5433)
            set_port(node, key, 5434)
        assert say(client, "JSON.SET session $ {}") == OK
    churn(node, keys=1000)
    assert node.get(b"session").code == kv.NOT_FOUND
    for key in PADDINGS:
        assert node.get(key).get.kv.value == config(key, 5434)


@pytest.mark.cluster(fresh=True, options=[WITH_REDIS])
def test_increments_are_exact_through_the_death_of_the_leader(cluster, node):
    key, results, stop = b"app/paged", [], threading.Event()

    def increment(follower):
        with follower.redis() as client:
            while not stop.is_set() and len(results) < 100000:
                replies = ask(client, [["JSON.NUMINCRBY", key, ".db.port", 1]] * 10)
                results.extend([int(decode(reply)) for reply in replies])

    node.put(key, config(key, 0))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writers = [pool.submit(increment, follower) for follower in cluster.followers()]
        try:
            wait_for_count(lambda: len(results), 200, "increments")
            node.kill()
            wait_for_count(lambda: len(results), len(results) + 200, "increments go on")
        finally:
            stop.set()
            for writer in writers:
                writer.result()
    assert sorted(results) == list(range(1, len(results) + 1))
    cluster.heal()
    for one in cluster.nodes.values():
        wait_until(lambda: one.get(key, serializable=True).get.kv.value
                   == config(key, len(results)), "each node has the sum")
