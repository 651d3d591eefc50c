"""The log on real file systems: each has its own rules for direct writes."""

import contextlib
import pathlib
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from durable_writes import DurableWrites, overlapped_syncs, segments, wait_for_overlap, write_modes
from kvcluster import KVD, MIB, ROOT, Cluster, Node, kv, wait_for_count, wait_until
from slow_cluster import SlowCluster, new_volume
from volumes import run

LATENCY_MS = 2
# Together they fill more than a segment. The odd sizes end within a sector.
LARGE = (MIB + 1001, 4 * MIB + 77, 300000, 6 * MIB + 513, 2 * MIB, 5 * MIB + 4095, 3 * MIB + 9)
MODES = {"ext4": "direct", "xfs": "direct", "btrfs": "direct", "overlay": "direct",
         "tmpfs": "buffered"}


@contextlib.contextmanager
def mounted(kind, folder):
    """Yields a folder on such a file system. All but tmpfs are on a slow volume."""
    volume = new_volume(folder / "volume", latency_ms=LATENCY_MS,
                        file_system=kind if kind in ("xfs", "btrfs") else "ext4")
    with contextlib.ExitStack() as stack:
        if kind != "tmpfs":
            stack.enter_context(volume)
        path, options = volume.path, "size=1g"
        if kind == "overlay":
            layers = {name: volume.path / name for name in ("lowerdir", "upperdir", "workdir")}
            for layer in layers.values():
                layer.mkdir()
            options = ",".join(f"{name}={layer}" for name, layer in layers.items())
        if kind in ("overlay", "tmpfs"):
            path = folder / kind
            path.mkdir()
            run("mount", "-t", kind, "-o", options, kind, path)
            stack.callback(run, "umount", "--lazy", path)
        assert run("findmnt", "--noheadings", "--output=FSTYPE", path) == kind
        yield path


def put_large(node, writes):
    def put(size):
        with contextlib.closing(node.client()) as client:
            wait_until(lambda: writes.put(client, size), f"a put of {size} bytes succeeds")

    with ThreadPoolExecutor(3) as pool:
        list(pool.map(put, LARGE))


def write_catch_up_and_kill(cluster, mode, r):
    """The third node reads what it has missed from the log of a node that keeps writing."""
    writes, leader = DurableWrites(r), cluster.leader()
    laggard = next(node for node in cluster.nodes.values() if node is not leader)
    laggard.kill()
    before = segments(leader)
    with writes.load(leader):
        if mode == "direct":
            wait_for_overlap(leader)
        put_large(leader, writes)
        wait_until(lambda: segments(leader) - before, "the log has a new segment")
        laggard.start()
        wait_until(laggard.serves, "the follower serves")
        writes.check(laggard)
        assert "snapshot_installed" not in laggard.log.read_text()
        assert mode == "direct" or overlapped_syncs(leader) == 0
        writes.wait_for_more(20)
        for node in cluster.nodes.values():
            node.process.kill()
    for node in cluster.nodes.values():
        node.process.wait()
        run(KVD, "inspect", "wal", node.directory)
    cluster.heal()
    for node in cluster.nodes.values():
        writes.check(node)
        assert write_modes(node) == [mode] * (3 if node is laggard else 2)


def new_cluster(folder, path, kind=Cluster):
    cluster = kind(folder)
    for number, node in cluster.nodes.items():
        node.directory = path / f"data{number}"
    return cluster


@pytest.mark.parametrize("kind", MODES)
def test_acknowledged_writes_are_in_the_log(kind, tmp_path, r):
    with mounted(kind, tmp_path) as path, new_cluster(tmp_path, path) as cluster:
        write_catch_up_and_kill(cluster, MODES[kind], r)


class NodeWithoutAio(Node):
    def command(self, *options):
        return [self.cluster.directory / "refuse_aio", *super().command(*options)]


class ClusterWithoutAio(Cluster):
    node_class = NodeWithoutAio


def test_the_log_needs_neither_aio_nor_io_uring(tmp_path, r):
    subprocess.run(["cc", "-std=c23", ROOT / "tests/support/volumes/refuse_aio.c", "-o",
                    tmp_path / "refuse_aio"], check=True)
    with mounted("ext4", tmp_path) as path, \
            new_cluster(tmp_path, path, ClusterWithoutAio) as cluster:
        for node in cluster.nodes.values():
            assert "Seccomp:\t2" in pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
        write_catch_up_and_kill(cluster, "direct", r)


def test_a_frozen_file_system_does_not_stop_the_node(tmp_path, r):
    with SlowCluster(tmp_path, nodes=1, latency_ms=LATENCY_MS) as cluster:
        node, writes = cluster.nodes[1], DurableWrites(r)
        with writes.load(node):
            writes.wait_for_more(1)
            wait_for_overlap(node)
            with node.volume.frozen():
                wait_until(lambda: node.metrics()["kvd_disk_stalled"], "the node notices")
                assert node.http("/livez")[0] == 200
                assert node.get(next(iter(dict(writes.revisions))), serializable=True).code == kv.OK
            writes.wait_for_more(20)
            node.kill()
        cluster.heal()
        writes.check(node)


def test_padding_counts_toward_the_next_snapshot(tmp_path, r):
    """Each overlapped sync begins a block of 4 KiB, however small its writes are."""
    with SlowCluster(tmp_path, nodes=1, options=["--snapshot-log-size=1MiB"],
                     latency_ms=LATENCY_MS) as cluster:
        node, writes = cluster.nodes[1], DurableWrites(r)
        with writes.load(node, sizes=[1]):
            wait_for_count(lambda: overlapped_syncs(node), 300, "syncs of the log overlap")
        wait_until(lambda: "snapshot_taken" in node.log.read_text(), "a snapshot is taken")
