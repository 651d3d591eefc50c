"""deploy/up and deploy/down as a newcomer uses them, with a directory and ports of their own."""

import os
import signal
import socket
import subprocess
import time

import pytest
from deployed import DOWN, KVCTL, UP, Cluster, ended, run
from dynamo import Dynamo


@pytest.fixture
def make_cluster(tmp_path):
    clusters = []

    def make(nodes, shards=1):
        cluster = Cluster(tmp_path / f"run{len(clusters)}", nodes, shards)
        clusters.append(cluster)
        return cluster

    yield make
    for cluster in clusters:
        cluster.down("--purge")


def kill_and_wait(pid):
    os.kill(pid, signal.SIGKILL)
    deadline = time.monotonic() + 10
    while not ended(pid):
        assert time.monotonic() < deadline
        time.sleep(0.01)


def test_three_nodes_from_start_to_purge(make_cluster):
    cluster = make_cluster(3)
    result = cluster.up()
    assert result.returncode == 0, result.stdout + result.stderr
    assert "export PATH=" in result.stdout and f"KVCTL_ENDPOINTS={cluster.endpoints}" in result.stdout
    pids = cluster.pids()
    cluster.kvctl("put", "greeting", "hello")
    assert "hello" in cluster.kvctl("get", "greeting")
    assert Dynamo(cluster.port).call("ListTables") == {"TableNames": []}

    # again: harmless
    result = cluster.up()
    assert result.returncode == 0 and "runs already" in result.stdout
    assert cluster.pids() == pids

    # a dead node: the others go on, and only it is started again
    kill_and_wait(pids[0])
    # A read waits for the next leader. A write that went to the dead one has an unknown outcome.
    assert "hello" in cluster.kvctl("get", "greeting")
    cluster.kvctl("put", "greeting", "still here")
    result = cluster.up()
    assert result.returncode == 0, result.stdout + result.stderr
    assert cluster.pids()[1:] == pids[1:] and cluster.pids()[0] != pids[0]
    assert "still here" in cluster.kvctl("get", "greeting", endpoints=f"127.0.0.1:{cluster.port}")

    # down keeps the data, up brings it back
    pids = cluster.pids()
    result = cluster.down()
    assert result.returncode == 0 and "killing" not in result.stdout, result.stdout
    assert all(ended(pid) for pid in pids)
    assert cluster.down().returncode == 0
    assert cluster.up().returncode == 0
    assert "still here" in cluster.kvctl("get", "greeting")

    assert cluster.down("--purge").returncode == 0
    assert not cluster.directory.exists()


@pytest.mark.parametrize("nodes, options", [(3, []), (1, ["--tls"])])
def test_shards_grow_restart_and_end(make_cluster, nodes, options):
    cluster = make_cluster(nodes, shards=3)
    ca = cluster.directory / "certs" / "ca.pem"
    redis = ["redis-cli", "-c", "-p", cluster.port + 3, *(options and ["--tls", "--cacert", ca])]
    keys = [f"key{n}" for n in range(12)]

    def up(*more):
        result = cluster.up(*options, *more)
        assert result.returncode == 0, result.stdout + result.stderr
        return int((cluster.directory / "controller" / "pid").read_text())

    controller = up("--shards", 2)
    assert [run(*redis, "set", key, key).stdout for key in keys] == ["OK\n"] * len(keys)
    assert up("--shards", 3) == controller
    assert "holds 3 shards" in cluster.up("--shards", 2).stderr
    assert cluster.down().returncode == 0 and ended(controller)
    up()
    assert [cluster.kvctl(*(options and ["--ca", ca]), "get", key) for key in keys] == keys
    listed = cluster.kvctl(*(options and ["--ca", ca]), "shard", "list", "--json")
    assert '"linked":true' in listed
    unrouted = [word for word in redis if word != "-c"]
    assert [run(*unrouted, "publish", key, "news").stdout for key in keys] == ["0\n"] * len(keys)
    counts = [int(run(*redis, "-p", cluster.port + 100 * n + 3, "dbsize").stdout) for n in range(3)]
    assert all(counts) and sum(counts) == len(keys)
    assert cluster.down("--purge").returncode == 0 and not cluster.directory.exists()


def test_one_node(make_cluster):
    cluster = make_cluster(1)
    result = cluster.up()
    assert result.returncode == 0, result.stdout + result.stderr
    cluster.kvctl("put", "a", "b")
    result = run(UP, "--no-install", "--data", cluster.directory, "--nodes", "3")
    assert result.returncode == 1 and "holds a cluster of 1" in result.stderr
    assert "holds a cluster without TLS" in cluster.up("--tls").stderr


def test_tls_works_as_it_is_printed(make_cluster):
    cluster = make_cluster(3)
    result = cluster.up("--tls")
    assert result.returncode == 0, result.stdout + result.stderr
    typed = "\n".join(line for line in result.stdout.splitlines() if line.startswith("  "))
    assert run("bash", "-ec", typed).stdout.split()[-1] == "hello"
    assert "TLS" in run(KVCTL, "--endpoints", cluster.endpoints, "get", "greeting").stderr

    # The directory remembers it.
    assert cluster.down("--node", 2).returncode == 0
    assert "KVCTL_CA=" in cluster.up().stdout
    assert cluster.down("--purge").returncode == 0
    assert not cluster.directory.exists()


@pytest.mark.parametrize("offset", [0, 11, 22])
def test_taken_port_is_named(make_cluster, offset):
    cluster = make_cluster(3)
    with socket.create_server(("127.0.0.1", cluster.port + offset)):
        result = cluster.up()
    assert result.returncode == 1
    assert f"port {cluster.port + offset}" in result.stderr and "is taken" in result.stderr
    assert not list(cluster.directory.glob("node*/pid"))


def test_down_leaves_a_foreign_process_alone(tmp_path):
    other = subprocess.Popen(["sleep", "600"])
    try:
        (tmp_path / "node1").mkdir()
        (tmp_path / "cluster").write_text("1 4700\n")
        (tmp_path / "node1" / "pid").write_text(f"{other.pid}\n")
        result = run(DOWN, "--data", tmp_path)
        assert result.returncode == 0 and "does not run" in result.stdout
        assert other.poll() is None
    finally:
        other.kill()
        other.wait()


@pytest.mark.parametrize("arguments, word", [
    (["--nodes", "2"], "want 1, 3 or 5"), (["--port", "x"], "want a number"), (["--port", "80"], "1024"),
    (["--frob"], "--frob"), (["--nodes"], "value")])
def test_wrong_usage(tmp_path, arguments, word):
    result = run(UP, "--data", tmp_path / "run", *arguments)
    assert result.returncode != 0 and word in result.stderr
    assert not (tmp_path / "run").exists()


def test_down_without_a_cluster(tmp_path):
    result = run(DOWN, "--data", tmp_path / "none")
    assert result.returncode == 0 and "no nodes" in result.stdout


def test_nodes_are_restarted_one_after_the_other(make_cluster):
    cluster = make_cluster(3)
    assert cluster.up().returncode == 0
    pids = cluster.pids()
    said = cluster.kvctl("cluster", "restart", "--exec",
                         f'"{DOWN}" --data "{cluster.directory}" --node "$KV_NODE" && '
                         f'"{UP}" --no-install --data "{cluster.directory}"')
    assert said.endswith("all 3 nodes have restarted")
    assert not set(pids) & set(cluster.pids())
    result = cluster.down("--node", "4")
    assert result.returncode != 0 and "want 1 to 3" in result.stderr
