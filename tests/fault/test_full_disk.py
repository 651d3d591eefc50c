"""Small disks that fill up: what grows is refused, all else goes on, and it clears by itself."""

import os
import re
import signal
import subprocess

import pytest

from kvcluster import MIB, PATIENCE_S, WITH_REDIS, Cluster, kv, wait_until
from shards import Shards

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="mounting a small disk needs root")

SEGMENT = 20 * MIB  # the reserve, too
# What is left to a node: less than its reserve, or less than half of it.
SHORT, FULL = 15 * MIB, 4 * MIB


class Disk:
    def __init__(self, path, megabytes):
        self.path = path
        self.filler = path / "filler"
        path.mkdir(exist_ok=True)
        mount = subprocess.run(self.mount_command(megabytes), capture_output=True)
        if mount.returncode != 0:
            pytest.skip("this machine lets nobody mount")

    def mount_command(self, megabytes):
        return ["mount", "-t", "tmpfs", "-o", f"size={megabytes}m", "tmpfs", str(self.path)]

    def free(self):
        return os.statvfs(self.path).f_bavail * os.statvfs(self.path).f_frsize

    def fill(self, leave_bytes):
        """In steps: the node itself takes room for its log meanwhile."""
        with open(self.filler, "ab") as file:
            while (free := self.free()) > leave_bytes:
                size = os.fstat(file.fileno()).st_size
                try:
                    os.posix_fallocate(file.fileno(), size, min(MIB, free - leave_bytes))
                except OSError:
                    return

    def clear(self):
        self.filler.unlink()

    def unmount(self):
        subprocess.run(["umount", "-l", str(self.path)], check=True)


class CopyingDisk(Disk):
    """btrfs: what is overwritten goes to new blocks, unless a file says otherwise."""

    def fill(self, leave_bytes):
        """To the last block, which free() does not count."""
        super().fill(leave_bytes)
        piece = MIB
        with open(self.filler, "ab", buffering=0) as file:
            while piece >= 4096:
                try:
                    os.posix_fallocate(file.fileno(), os.fstat(file.fileno()).st_size, piece)
                except OSError:
                    piece //= 2

    def mount_command(self, megabytes):
        image = self.path.with_suffix(".img")
        with open(image, "wb") as file:
            file.truncate(megabytes * MIB)
        subprocess.run(["mkfs.btrfs", "-q", str(image)], check=True, capture_output=True)
        return ["mount", "-o", "loop,commit=1", str(image), str(self.path)]


@pytest.fixture
def disks(tmp_path):
    """Makes a cluster whose nodes have a disk each."""
    made = []

    def make(nodes, megabytes, options=(), kind=Disk):
        (tmp_path / "cluster").mkdir()
        cluster = Cluster(tmp_path / "cluster", nodes=nodes, options=options)
        for number, node in cluster.nodes.items():
            node.disk = kind(tmp_path / f"disk{number}", megabytes)
            made.append(node.disk)
            node.directory = node.disk.path / "data"
        return cluster

    yield make
    for disk in made:
        disk.unmount()


def becomes(node, expected):
    wait_until(lambda: node.ask_status().state == expected, f"node {node.number} is {expected}")


def delete(node, key):
    return node.call(delete=kv.Delete(keys=[key]), deadline_ms=3000)


def fill_state(node, count, size=100_000):
    client = node.client()
    values = {b"key%d" % i: os.urandom(size) for i in range(count)}
    for key, value in values.items():
        assert client.put(key, value).code == kv.OK
    client.close()
    return values


def check_state(node, values):
    client = node.client()
    for key, value in values.items():
        # The node may first have to apply all that it has missed.
        reply = client.get(key, deadline_ms=PATIENCE_S * 1000)
        assert reply.code == kv.OK, (key, reply)
        assert reply.get.kv.value == value
    client.close()


def take_snapshot(cluster):
    """By kvctl, which must not succeed; what it says."""
    result = cluster.kvctl("snapshot", "take")
    assert result.returncode == 3
    return result.stdout + result.stderr


def said(node, pattern):
    return re.search(pattern, node.log.read_text())


# ---------------------------------------------------------------- one node


def test_a_full_disk_refuses_growth_and_clears_by_itself(disks):
    with disks(1, 160, [WITH_REDIS]) as cluster:
        node = cluster.nodes[1]
        client = node.client()
        assert client.put(b"key", b"value").code == kv.OK
        node.disk.fill(SHORT)
        reply = wait_until(lambda: (r := client.put(b"key2", b"x")).code != kv.OK and r, "writes are refused")
        assert reply.code == kv.NO_SPACE and "disk of node 1" in reply.message and str(node.directory) in reply.message
        with node.redis() as program:
            assert program.call("SET", "key2", "x").startswith(
                b"-OOM command not allowed when used memory > 'maxmemory'. "
                b"A disk is full: the disk of node 1")
        assert client.call(status=kv.Status()).status.state == "no-space"
        wait_until(lambda: node.delayed_s("disk-full"), "the metric names the reason")
        assert client.get(b"key").get.kv.value == b"value"
        assert client.call(delete=kv.Delete(keys=[b"key"])).code == kv.OK
        node.disk.clear()
        wait_until(lambda: client.put(b"key3", b"x").code == kv.OK, "writes go on when there is room")


@pytest.mark.parametrize("nodes", [1, 3])
def test_deletes_make_room_on_a_disk_that_the_store_has_filled(disks, nodes):
    """With no command besides: the log and history, which still have what was deleted, give way."""
    with disks(nodes, 260) as cluster:
        client = cluster.nodes[1].client()

        def ask(**request):
            """Its leader may hand over to one that has more room."""
            return wait_until(lambda: (r := client.call(**request)).code in (kv.OK, kv.NO_SPACE) and r, "an answer")

        def put(number):
            return ask(put=kv.Put(key=b"key%d" % number, value=os.urandom(100_000))).code == kv.OK

        for _ in range(2):
            # The snapshot without what was deleted needs room too, until the log and the one before are gone.
            for number in range(100):
                wait_until(lambda: put(number), "there is room for much")
            while put(number):
                number += 1
            everything = kv.Delete(ranges=[kv.KeyRange(special=kv.KeyRange.ALL)])
            wait_until(lambda: ask(delete=everything).code == kv.OK, "it is deleted")
            wait_until(lambda: ask(put=kv.Put(key=b"new", value=b"x")).code == kv.OK, "writes go on")
        assert any(said(node, "history_cut") for node in cluster.nodes.values())


@pytest.mark.parametrize("small", [[1], [2, 3]], ids=["leader", "followers"])
def test_history_is_cut_before_a_write_is_refused(disks, small):
    """The data is 100 KB. Its history alone would outgrow the disk."""
    with disks(max(small), 300) as cluster:
        if 1 not in small:
            roomy = cluster.nodes[1].disk.path
            subprocess.run(["mount", "-o", "remount,size=2g", roomy], check=True)
            assert cluster.kvctl("leader", "transfer", "1").returncode == 0
        client = cluster.nodes[1].client()
        for _ in range(3000):
            reply = client.put(b"job", os.urandom(100_000))
            assert reply.code == kv.OK, reply
        assert client.get(b"job", at_revision=reply.revision - 1).code == kv.OK
        client.close()
        assert said(cluster.nodes[1], "history_cut .* near the reserve")
        assert not any(said(node, "disk_is_short") for node in cluster.nodes.values())


@pytest.mark.parametrize("left", [50 * MIB, SHORT], ids=["tight", "short"])
def test_short_history_goes_before_that_of_configuration(disks, left):
    with disks(1, 200, [WITH_REDIS]) as cluster:
        node = cluster.nodes[1]
        assert cluster.kvctl("config", "set", "short-history", "1").returncode == 0
        first, second = (node.put(b"app/mode", value).revision for value in (b"old", b"new"))
        with node.redis() as program:
            for _ in range(60):
                assert program.call("SET", "job", os.urandom(100_000)) == b"+OK\r\n"
        node.disk.fill(left)
        wait_until(lambda: node.ask_status().oldest_revision > second + 1, "history is cut")
        assert said(node, "history_cut .* class=short") and not said(node, "class=long")
        client = node.client()
        assert client.get(b"app/mode", at_revision=first).get.kv.value == b"old"
        client.close()


def test_a_full_disk_that_copies_on_write(disks):
    """Each delete overwrites zeros of the log: with a copy it would need a block, and there is none."""
    with disks(1, 600, kind=CopyingDisk) as cluster:
        node = cluster.nodes[1]
        values = fill_state(node, 20)
        wait_until((node.directory / "wal" / "spare").exists, "the log has all its room")
        node.disk.fill(0)
        becomes(node, "no-space")
        for key in list(values)[:10]:
            assert delete(node, key).code == kv.OK
            del values[key]
        check_state(node, values)
        assert not said(node, "copies_on_write")
        node.disk.clear()
        wait_until(lambda: node.put(b"more").code == kv.OK, "writes go on when there is room")


def test_no_room_for_a_snapshot(disks):
    with disks(1, 200, ["--snapshot-log-size=1GiB"]) as cluster:
        node = cluster.nodes[1]
        values = fill_state(node, 300)
        node.disk.fill(SEGMENT + 5 * MIB)
        # kvctl does not wait for room: it says what, where, and what to do.
        text = take_snapshot(cluster)
        assert re.search(f"no snapshot was taken: cannot \\w+ {node.directory}/snap/\\S+: No space left on device: make "
                         "room there, then take it again", text), text
        # It is not tried at once again.
        client = node.client()
        reply = client.call(snapshot_now=kv.SnapshotNow())
        assert reply.code == kv.BUSY and "the last try has failed just now" in reply.message
        client.close()
        assert list((node.directory / "snap").iterdir()) == []
        # Due by the size of the log it is tried again and again, also after a kill in between.
        node.kill()
        node.start("--snapshot-log-size=1MiB")
        wait_until(lambda: said(node, r'snapshot_failed index=\d+ error="[^"]*snap/[^"]*No space left'), "it says so")
        check_state(node, values)
        node.kill()
        node.start("--snapshot-log-size=1MiB")
        check_state(node, values)
        node.disk.clear()
        wait_until(lambda: node.ask_status().snapshot_index > 0, "it is taken by itself")
        node.kill()
        node.start()
        check_state(node, values)


# ---------------------------------------------------------------- a cluster


def test_a_full_follower(disks):
    with disks(3, 160) as cluster:
        assert cluster.leader().put(b"before").code == kv.OK
        follower = cluster.followers()[0]
        follower.disk.fill(FULL)
        becomes(follower, "no-space")
        wait_until(lambda: not follower.serves(), "it is not healthy")
        assert said(follower, r"disk_is_full directory=\S+ free_bytes=\d+ reserve_bytes=20971520")
        had = follower.ask_status().last_index
        for number in range(50):
            assert cluster.leader().put(b"key%d" % number).code == kv.OK
        assert follower.ask_status().last_index == had
        assert follower.get(b"before", serializable=True).code == kv.OK
        # It has no say in an election among those with room, nor is it in their way.
        leader = cluster.leader()
        assert leader is not follower
        follower.disk.clear()
        wait_until(follower.serves, "it serves when there is room")
        assert follower.get(b"key49").get.kv.value == b"x"


def test_a_follower_full_for_so_long_that_the_log_is_gone(disks):
    with disks(3, 200, ["--snapshot-log-size=1MiB"]) as cluster:
        follower = cluster.followers()[0]
        assert cluster.kvctl("config", "set", "history-bytes", "0").returncode == 0
        follower.disk.fill(FULL)
        becomes(follower, "no-space")
        for _ in range(10):
            values = fill_state(cluster.leader(), 50)
        wait_until(lambda: cluster.leader().ask_status().snapshot_index > 300, "the leader has snapshots")
        assert follower.is_running() and not said(follower, "snapshot_fetch ")
        follower.disk.clear()
        wait_until(lambda: follower.get(b"key0").code == kv.OK, "it serves when there is room")
        check_state(follower, values)


def test_a_full_leader(disks):
    with disks(3, 160) as cluster:
        leader = cluster.leader()
        assert leader.put(b"before").code == kv.OK
        leader.disk.fill(SHORT)
        wait_until(lambda: leader.ask_status().role == "follower", "it hands over")
        assert said(leader, r"hand_over_for_room to=\d")
        other = cluster.leader()
        assert other is not leader and other.put(b"after").code == kv.OK
        # It still has half of its reserve, and takes entries.
        assert leader.ask_status().state == "no-space"
        assert leader.get(b"after").code == kv.OK
        assert leader.put(b"forwarded").code == kv.OK
        leader.disk.fill(FULL)
        wait_until(lambda: said(leader, "disk_is_full"), "it is full")
        assert other.put(b"more").code == kv.OK
        leader.disk.clear()
        wait_until(leader.serves, "it serves when there is room")
        assert leader.get(b"more").code == kv.OK


def test_a_full_majority(disks):
    with disks(3, 160) as cluster:
        for key in (b"first", b"second", b"third"):
            assert cluster.leader().put(key).code == kv.OK
        leader = cluster.leader()
        full = [node for node in cluster.nodes.values() if node is not leader]
        for node in full:
            node.disk.fill(SHORT)
            becomes(node, "no-space")
        reply = wait_until(lambda: (r := leader.put(b"new")).code != kv.OK and r, "growth is refused")
        assert reply.code == kv.NO_SPACE, reply
        assert delete(leader, b"first").code == kv.OK
        for node in full:
            node.disk.fill(FULL)
            wait_until(lambda n=node: said(n, "disk_is_full"), "it is full")
        # One that was proposed before the leader heard of it waits for its deadline.
        wait_until(lambda: delete(leader, b"second").code == kv.NO_SPACE, "all writes are refused")
        assert leader.get(b"third").code == kv.OK
        assert leader.ask_status().role == "leader" and leader.ask_status().state == "no-space"
        for node in full:
            assert node.get(b"third", serializable=True).code == kv.OK
        full[0].disk.clear()
        wait_until(lambda: cluster.leader().put(b"new").code == kv.OK, "a majority has room again")
        full[1].disk.clear()
        cluster.wait_serving()
        for node in cluster.nodes.values():
            assert node.get(b"new").code == kv.OK


# ---------------------------------------------------------------- fetching a snapshot


@pytest.fixture
def laggard(disks):
    """A cluster with a follower that is down and needs a snapshot of 30 MB. Its fetch takes a
    second or more."""
    with disks(3, 260, ["--snapshot-log-size=1MiB", "--snapshot-transfer-rate=16MiB"]) as cluster:
        assert cluster.kvctl("config", "set", "history-bytes", "0").returncode == 0
        follower = cluster.followers()[0]
        follower.kill()
        first_logs = {p for n in cluster.nodes.values() for p in (n.directory / "wal").glob("0*1-*1")}
        assert len(first_logs) == 3

        def more():
            cluster.values = fill_state(cluster.leader(), 300)
            return all(not path.exists() for path in first_logs if follower.directory not in path.parents)

        wait_until(more, "the log is gone")
        yield cluster, follower


def test_no_room_for_a_snapshot_that_is_offered(laggard):
    cluster, follower = laggard
    follower.disk.fill(SEGMENT + 5 * MIB)
    follower.start()
    wait_until(lambda: said(follower, r'snapshot_not_fetched index=\d+ from=\d error="no room in \S+ for a snapshot of \d+'
                                      r' bytes: \d+ are free" next="tried again'), "it says so")
    assert follower.is_running() and cluster.leader().put(b"more").code == kv.OK
    follower.disk.clear()
    wait_until(lambda: follower.ask_status().snapshot_index > 0, "it is fetched by itself")
    check_state(follower, cluster.values)


def test_a_disk_that_fills_up_in_the_middle_of_a_fetch(laggard):
    cluster, follower = laggard
    follower.start()
    wait_until(lambda: list((follower.directory / "snap").glob("*.part")), "the fetch begins")
    follower.signal(signal.SIGSTOP)
    assert list((follower.directory / "snap").glob("*.part")), "it was stopped too late"
    follower.disk.fill(0)
    follower.signal(signal.SIGCONT)
    wait_until(lambda: said(follower, r'snapshot_not_fetched .* error="[^"]*No space left'), "it says so")
    follower.disk.fill(FULL)
    assert cluster.leader().put(b"more").code == kv.OK
    follower.kill()
    follower.start()
    assert follower.get(b"key1", serializable=True).code in (kv.NOT_FOUND, kv.OK)
    follower.disk.clear()
    wait_until(lambda: follower.ask_status().snapshot_index > 0, "it is fetched by itself")
    check_state(follower, cluster.values)
    assert follower.get(b"more").code == kv.OK


# ---------------------------------------------------------------- shards


def test_a_target_with_a_full_disk_leaves_the_slots_at_their_source(tmp_path, request):
    shards, disk = Shards(tmp_path, serving=1), Disk(tmp_path / "disk", 160)
    request.addfinalizer(disk.unmount)
    source, target = shards[1].nodes[1], shards[2].nodes[1]
    target.directory = disk.path / "data"
    with shards:
        values = fill_state(source, 30)
        disk.fill(0)
        becomes(target, "no-space")
        move = "shard", "move", "0-16383", "--to=2"
        result = shards.kvctl(*move)
        assert result.returncode == 3 and re.search("shard 2.*disk", result.stderr), result
        check_state(source, values)
        assert not shards[1].state().HasField("move")
        disk.clear()
        wait_until(lambda: target.put(b"key").code == kv.MOVED, "it has room")
        assert shards.kvctl(*move).returncode == 0
        check_state(target, values)
