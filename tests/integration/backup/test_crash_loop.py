"""Nodes with far less memory than their data limit assumes die at one command, again at each start.
The ways out are more memory, and kvd recover --leave-out."""

import contextlib
import json
import os
import pathlib
import re
import signal
import struct
import threading

import pytest

from backups import Restored, run
from ended import SANITIZE
from kvcluster import KVD, MIB, PATIENCE_S, REPLY, REQUEST, Cluster, Node, kv, wait_until

OPTIONS = ["--max-data-bytes=1GiB"]
LARGE_KEYS = 60
OUT_OF_MEMORY = 6
LOOP = re.compile(r" error kvd crash_loop entry=(\d+) command=(\d+) deaths=(\d+) advice=\"(.*)\"")
FORCE = ["--force-new-cluster", "--yes-lose", "test"]

without_sanitizer = pytest.mark.skipif(bool(SANITIZE), reason="a sanitizer needs memory of its own")


class SmallNode(Node):
    """It is started through the words of `limit`."""

    limit = ()

    def command(self, *options):
        return [*self.limit, *super().command(*options)]

    def loops(self):
        return LOOP.findall(self.log.read_text())


class SmallCluster(Cluster):
    node_class = SmallNode


def data_limit(size):
    return ["prlimit", f"--data={size}"]


def room_for_half(node):
    """A limit under which a node starts, and has no room for a large command."""
    status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
    return data_limit((int(re.search(r"VmData:\s+(\d+)", status)[1]) << 10) + LARGE_KEYS // 2 * MIB)


@contextlib.contextmanager
def cgroup(size):
    """The words that start a program in a new child of this process's memory cgroup."""
    lines = pathlib.Path("/proc/self/cgroup").read_text().splitlines()
    own = dict(line.split(":", 2)[1:] for line in lines)
    if "memory" in own:
        parent = f"/sys/fs/cgroup/memory{own['memory']}"
        limits = {"memory.limit_in_bytes": size, "memory.swappiness": 0}
    else:
        parent = f"/sys/fs/cgroup{own.get('', '')}"
        limits = {"memory.max": size, "memory.swap.max": 0}
    group = pathlib.Path(parent) / f"kvd-crash-loop-{os.getpid()}"
    with contextlib.ExitStack() as stack:
        try:
            group.mkdir()
            stack.callback(group.rmdir)
            for name, value in limits.items():
                with open(group / name, "r+") as file:
                    file.write(str(value))
        except OSError as error:
            pytest.skip(f"no memory cgroup can be made: {error}")
        yield ["sh", "-c", 'echo $$ >"$0" && exec "$@"', str(group / "cgroup.procs")]


def large(prefix):
    """A command that makes 60 MB. No leader can foresee that, so it shares an entry with others."""
    keys = [b"%s/%d" % (prefix, number) for number in range(LARGE_KEYS)]
    text = b"local v = ('x'):rep(1e6) for _, key in ipairs(KEYS) do redis.call('set', key, v) end"
    return kv.Request(script=kv.Script(text=text, keys=keys))


def put(key):
    return kv.Request(put=kv.Put(key=key, value=b"1"))


def write_together(node, *requests):
    """Sends the requests in one piece, so that a follower forwards them for one entry."""
    frames = b""
    for number, request in enumerate(requests):
        request.id = 1 + number
        request.deadline_ms = PATIENCE_S * 1000
        body = request.SerializeToString()
        frames += struct.pack("<IBBH", len(body), REQUEST, 0, 0) + body
    with contextlib.closing(node.client()) as client:
        client.socket.sendall(frames)
        assert [client.receive(REPLY).code for _ in requests] == [kv.OK] * len(requests)


def count_keys(node):
    everything = kv.KeyRange(special=kv.KeyRange.ALL)
    with contextlib.closing(node.client()) as client:
        request = {"count": kv.Count(range=everything), "deadline_ms": PATIENCE_S * 1000}
        return client.call(**request).count.count


def recover(node, *words, code=0, limit=()):
    return run(*limit, KVD, "recover", "--data-dir", node.directory, *words, code=code)


@without_sanitizer
@pytest.mark.parametrize("is_killed", [False, True], ids=["allocation fails", "kernel kills"])
def test_more_memory_loses_nothing(tmp_path, is_killed):
    with contextlib.ExitStack() as stack:
        limit = stack.enter_context(cgroup(48 * MIB)) if is_killed else None
        cluster = stack.enter_context(SmallCluster(tmp_path, options=OPTIONS))
        small, other = cluster.followers()
        small.limit = limit or room_for_half(small)
        small.kill()
        write_together(other, put(b"before"), large(b"large"), put(b"after"))
        for told in 0, 0, 1:
            small.start(wait=False)
            code = small.process.wait(PATIENCE_S)
            assert code == (-signal.SIGKILL if is_killed else OUT_OF_MEMORY)
            assert len(small.loops()) == told
        entry, command, deaths, advice = small.loops()[0]
        assert deaths == "2"
        assert advice.index("more memory") < advice.index(f"--leave-out {entry}.{command}")
        _, error = recover(small, *FORCE, f"--leave-out={entry}.{command}", code=2)
        assert "answers at" in error and "more memory" in error

        small.limit = ()
        small.start()
        cluster.wait_serving()
        assert count_keys(small) == LARGE_KEYS + 2
        small.kill()
        small.start()
        assert [loop[2] for loop in small.loops()] == ["2", "3"]


@without_sanitizer
@pytest.mark.parametrize("source", ["log", "snapshot"])
def test_a_start_with_more_data_than_memory_names_the_remedy(tmp_path, source):
    """As under the compose file, which had no memory limit in 0.10.0."""
    options = [*OPTIONS, "--snapshot-log-size=1GiB"]
    with cgroup(128 * MIB) as limit, SmallCluster(tmp_path, 1, options) as cluster:
        node = cluster.nodes[1]
        for number in range(144):
            assert node.put(b"%d" % number, os.urandom(MIB)).code == kv.OK
        if source == "snapshot":
            assert node.kvctl("snapshot", "take").returncode == 0
        node.kill()
        assert "KVD_MEMORY" not in node.log.read_text()
        node.limit = limit
        node.start(wait=False)
        assert node.process.wait(PATIENCE_S) == -signal.SIGKILL
        assert re.search("data_outgrows_memory .*KVD_MEMORY", node.last_words())
        node.limit = ()
        cluster.heal()
        assert count_keys(node) == 144


def restart_until_a_loop_is_told(cluster):
    """As a service manager does. Returns the node that tells it."""

    def find():
        for node in cluster.nodes.values():
            if not node.is_running():
                node.start(wait=False)
        return next((node for node in cluster.nodes.values() if node.loops()), None)

    node = wait_until(find, "a node tells of its crash loop", 2 * PATIENCE_S)
    for each in cluster.nodes.values():
        each.kill()
    return node


@without_sanitizer
def test_the_last_resort_leaves_out_only_the_named_commands(tmp_path):
    with SmallCluster(tmp_path, options=OPTIONS) as cluster:
        follower = cluster.followers()[0]
        limit = room_for_half(follower)
        write_together(follower, put(b"before"), large(b"large"), put(b"after"))
        write_together(follower, large(b"again"))
        write_together(follower, put(b"later"))
        for node in cluster.nodes.values():
            assert count_keys(node) == 2 * LARGE_KEYS + 3
        for node in cluster.nodes.values():
            node.kill()
            node.limit = limit
        node = restart_until_a_loop_is_told(cluster)
    entry, command, _, advice = node.loops()[0]
    assert command == "2"
    first = f"--leave-out={entry}.2"
    assert f"kvd recover --data-dir {node.directory} --force-new-cluster --leave-out" in advice

    for wrong in entry, f"{entry}.0", f"{entry}.2x", "-1.2", f"{entry}.4294967298", "9" * 30 + ".2":
        assert "Usage" in recover(node, *FORCE, f"--leave-out={wrong}", code=1)[1]
    assert f"no command {entry}.4" in recover(node, *FORCE, f"--leave-out={entry}.4", code=2)[1]
    assert f"Command {entry}.2 will be left out: script, " in recover(node, first)[0]
    assert "nothing was changed" in recover(node, "--force-new-cluster", first, code=1)[1]

    # The recovery itself dies at the second large command, and the next one names that.
    small = data_limit(LARGE_KEYS * 9 // 10 * MIB)
    recover(node, *FORCE, first, limit=small, code=OUT_OF_MEMORY)
    assert not list(node.directory.glob("lost-*"))
    second = re.search(r"died while it applied command (\d+\.1) ", recover(node)[1])[1]
    out, _ = recover(node, *FORCE, first, f"--leave-out={second}", limit=small)
    assert out.count("will be left out") == 2
    (report,) = node.directory.glob(f"lost-*/left-out-{entry}.2.json")
    assert len(json.loads(report.read_text())["script"]["keys"]) == LARGE_KEYS

    alone = Cluster(tmp_path / "alone", nodes=1)
    alone.directory.mkdir()
    new = alone.nodes[1] = Restored(alone, 1)
    new.node_id = 4
    new.directory = node.directory
    with alone, contextlib.closing(new.client()) as client:
        assert count_keys(new) == 3
        for key in b"before", b"after", b"later":
            assert client.get(key).get.kv.value == b"1"
    assert "crash_loop" not in new.log.read_text()


def test_kills_under_load_are_no_crash_loop(tmp_path):
    def load(node, answered):
        with contextlib.suppress(OSError, EOFError), contextlib.closing(node.client()) as client:
            while True:
                for number in range(100):
                    client.send_request(put=kv.Put(key=b"%d" % number, value=b"x"))
                for _ in range(100):
                    client.receive(REPLY)
                answered.release()

    with SmallCluster(tmp_path, nodes=1) as cluster:
        node = cluster.nodes[1]
        for _ in range(6):
            answered = threading.Semaphore(0)
            writer = threading.Thread(target=load, args=(node, answered))
            writer.start()
            is_loaded = all(answered.acquire(timeout=PATIENCE_S) for _ in range(3))
            node.kill()
            writer.join()
            assert is_loaded
            node.start()
            cluster.wait_serving()
        assert node.loops() == []


def test_a_node_serves_whatever_happens_to_the_mark(tmp_path):
    with SmallCluster(tmp_path, nodes=1) as cluster:
        node = cluster.nodes[1]
        mark = node.directory / "applying"
        # The next store into the mapping faults, as on a full or read-only file system.
        os.truncate(mark, 0)
        write_together(node, put(b"a"))
        node.kill()
        mark.write_bytes(b"\xff" * 100)
        node.start()
        node.kill()
        mark.unlink()
        mark.mkdir()
        node.start()
        write_together(node, put(b"b"))
        assert count_keys(node) == 2 and node.loops() == []
        assert node.log.read_text().count("deaths_not_counted") == 1
