"""A name whose first address drops packets. Each test has its own network and hosts file."""

import re
import subprocess
import sys

import pytest
from kvcluster import HOST, KVBENCH, KVCTL, PATIENCE_S, WITH_REDIS, Cluster, Node, wait_until
from node_package import checkout
from pythoncase import PROJECT
from shards import Shard, ShardNode, Shards

NAME, SILENT, WORKING = "kvd.test", "127.0.0.2", "127.0.0.3"


def with_hosts(folder, *command):
    """Returns the command in a mount namespace of its own, in which the name has both addresses."""
    hosts = folder / "hosts"
    if not hosts.exists():
        hosts.write_text(f"{HOST} localhost\n{SILENT} {NAME}\n{WORKING} {NAME}\n")
    script = 'mount --bind "$0" /etc/hosts && exec "$@"'
    return ["unshare", "--mount", "sh", "-c", script, str(hosts), *map(str, command)]


def run(folder, *command, **options):
    done = subprocess.run(with_hosts(folder, *command), capture_output=True, text=True,
                          timeout=PATIENCE_S, **options)
    assert done.returncode == 0, done
    return done.stdout


def dropped_packets():
    listed = subprocess.check_output(["iptables", "-nvxL", "INPUT"], text=True)
    return int(listed.splitlines()[-1].split()[0])


@pytest.fixture(autouse=True)
def silent_address(namespace):
    subprocess.run(["iptables", "-A", "INPUT", "-d", SILENT, "-j", "DROP"], check=True)
    yield
    assert dropped_packets() > 0, "nothing has tried the silent address"


class NamedNode(Node):
    """Listens at all addresses of its network, and is known by the name."""

    def endpoint(self):
        return f"{NAME}:{self.cluster.client_ports[self.number]}"

    def command(self, *options):
        words = [re.sub(f"(--(client|peer|redis)-listen=){HOST}", r"\g<1>0.0.0.0", word)
                 for word in super().command(f"--client-address={self.endpoint()}", *options)]
        return with_hosts(self.cluster.directory, *words)


class NamedCluster(Cluster):
    node_class = NamedNode


@pytest.fixture
def node(silent_address, tmp_path):
    with NamedCluster(tmp_path, nodes=1, options=[WITH_REDIS]) as cluster:
        cluster.leader().put(b"k", b"found")
        yield cluster.leader()


def test_kvctl_and_libkv(node, tmp_path):
    assert run(tmp_path, KVCTL, "-e", node.endpoint(), "get", "k").strip() == "found"


def test_python(node, tmp_path):
    program = f"import kvd\nwith kvd.Client('{node.endpoint()}') as client: print(client.get('k'))"
    assert "found" in run(tmp_path, sys.executable, "-c", program, cwd=PROJECT)


def test_javascript(source, node, tmp_path):
    program = f"""const client = new (require('./').Client)('{node.endpoint()}');
                  client.get('k').then((value) => console.log(`${{value}}`))
                                 .finally(() => client.close());"""
    # A program may change this default.
    program = "net.setDefaultAutoSelectFamily(false);" + program
    assert "found" in run(tmp_path, "node", "-e", program, cwd=source)


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    """Its scope puts it before the test's network, which has no registry."""
    return checkout(tmp_path_factory.mktemp("tree"))


def test_kvbench(node, tmp_path):
    run(tmp_path, KVBENCH, "--endpoints", node.endpoint(), "--connections=1", "--seconds=1")


def test_the_source_of_an_import(node, tmp_path):
    (tmp_path / "target").mkdir()
    with Cluster(tmp_path / "target", nodes=1) as target:
        run(tmp_path, KVCTL, "-e", target.endpoints(), "import", "--from-etcd", node.endpoint())
        assert target.leader().get(b"k").get.kv.value == b"found"


def test_peers_and_a_node_that_joins(tmp_path):
    cluster = NamedCluster(tmp_path, nodes=3)
    cluster.members = ",".join(f"{i}={NAME}:{cluster.peer_ports[i]}" for i in (1, 2))
    joiner = cluster.nodes.pop(3)
    words = joiner.command(f"--join={NAME}:{cluster.peer_ports[1]}",
                           f"--peer-address={NAME}:{cluster.peer_ports[3]}")
    command = [word for word in words if not word.startswith(("--members", "--node-id"))]
    joiner.command = lambda: command
    with cluster:
        assert cluster.leader().put(b"k").revision > 0
        cluster.nodes[3] = joiner
        joiner.start()
        wait_until(lambda: joiner.serves() and joiner.get(b"k").get.kv.value, "it has the key")


class NamedShard(Shard):
    node_class = type("NamedShardNode", (NamedNode, ShardNode), {})


class NamedShards(Shards):
    shard_class = NamedShard


def test_links_between_shards(tmp_path):
    with NamedShards(tmp_path) as shards:
        shards.link()
        for shard in shards.values():
            assert [link.is_reached for link in shard.leader().links()] == [True, True]
