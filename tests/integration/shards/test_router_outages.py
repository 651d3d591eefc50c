"""While one shard fails, the three libraries and kvctl use the other one without any error."""

import contextlib
import itertools
import os
import signal

import pytest
import released
import released_build
from asker import Asker
from kvcluster import PATIENCE_S, kv, run_kvctl, wait_until
from node_package import checkout
from programs import compiled
from remote import NodeRemote, PythonRemote, node_process
from shards import Shard, ShardNode, Shards
from users import ROOT_PASSWORD, cluster_with_users


class ReleasedNode(ShardNode):
    def command(self, *options):
        released_build.build_once(released.ELEVENTH)
        return [released_build.kvd_of(released.ELEVENTH), *super().command(*options)[1:]]


class ReleasedShard(Shard):
    node_class = ReleasedNode


class ReleasedShards(Shards):
    shard_class = ReleasedShard


CASES = [(Shards, 1, False), (Shards, 2, True)]
if os.environ.get("KV_LONG"):
    CASES = list(itertools.product([Shards, ReleasedShards], [1, 2], [False, True]))


@pytest.fixture(scope="module")
def node_js(tmp_path_factory):
    with node_process(checkout(tmp_path_factory.mktemp("tree"))) as process:
        yield process


@contextlib.contextmanager
def libraries(node_js, **options):
    with (Asker(compiled("libkv_ask"), deadline_ms=int(PATIENCE_S * 1000), **options) as libkv,
          contextlib.closing(PythonRemote(timeout=PATIENCE_S, **options)) as python,
          contextlib.closing(NodeRemote(node_js, timeout=PATIENCE_S, **options)) as node):
        yield libkv, python, node


def write_and_read(clients, key):
    libkv, *packages = clients
    assert libkv.do("echo", key, "10") == "same"
    for value, client in zip([b"python", b"node"], packages):
        client.call(put=kv.Put(key=key.encode(), value=value))
        assert client.call(get=kv.Get(key=key.encode())).get.kv.value == value


def outages(shard):
    """Takes a shard through its failures. Its first node is the one that stays."""
    first, *others = shard.nodes.values()
    for node in others:
        node.kill()
    yield "it loses its quorum"
    wait_until(lambda: first.ask_status().leader_id == 0, "the node misses its leader")
    yield "it has no leader"
    first.signal(signal.SIGSTOP)
    yield "it is silent"
    first.kill()
    yield "it is down"
    first.start()
    yield "one node is starting"


@pytest.mark.parametrize("kind, failing, has_users", CASES)
def test_no_request_for_the_other_shard_fails(node_js, tmp_path, kind, failing, has_users):
    options = cluster_with_users(tmp_path, 1).options if has_users else []
    login = {"user": "root", "password": ROOT_PASSWORD.decode()} if has_users else {}
    words = ["--user=root", f"--password-file={tmp_path}/root-password"] if has_users else []
    with kind(tmp_path, 2, nodes=3, options=options) as shards, contextlib.ExitStack() as stack:
        healthy = 3 - failing
        endpoints = f"{shards[failing].endpoints()},{shards[healthy].endpoints()}"
        key, unreachable = shards.key_on(healthy), shards.key_on(failing)

        def kvctl(*command):
            done = run_kvctl(endpoints, *words, *command)
            assert done.returncode == 0, done.stderr
            return done.stdout.strip()

        running = stack.enter_context(libraries(node_js, endpoints=endpoints, **login))
        write_and_read(running, unreachable)
        for outage in outages(shards[failing]):
            print(outage)
            for client in running[1:]:
                client.begin(get=kv.Get(key=unreachable.encode()))
            new = stack.enter_context(libraries(node_js, endpoints=endpoints, **login))
            write_and_read(new, key)
            write_and_read(running, key)
            kvctl("put", key, outage)
            assert kvctl("get", key, "--serializable") == outage
            assert kvctl("get", key, f"--shard={healthy}") == outage
        shards.heal()
        write_and_read(running, unreachable)
        write_and_read(new, unreachable)
