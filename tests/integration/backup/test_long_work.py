"""Work that grows with the data lasts as long as it makes progress, and shows it.

With KV_LONG a slow volume makes each work take over 15 minutes. The short forms move the clock of
the program that could give up. Only the snapshots are on that volume, so the log syncs quickly."""

import contextlib
import os
import re
import shutil
import socket
import struct
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from backups import Restored, run, save
from joiners import Joiners, kvctl, members, start_founders
from kvcluster import (CREDIT, HOST, KVCTL, KVD, LONG, MIB, PATIENCE_S, ROOT, STREAM_ITEM,
                       WITH_REDIS, Client, Cluster, kv, wait_until)
from ports import free_base
from resp import Resp
from slow_cluster import new_volume
from terminal import Terminal
from wrong_clocks import WrongCluster

DATA_MIB = 96 if LONG else 40
WORK_S = 15 * 60
RATE = DATA_MIB * MIB // (WORK_S + 30) if LONG else 4 * MIB
BAR = r"\[[# ]{16}\] "


def fill(client):
    for number in range(2 * DATA_MIB):
        assert client.put(b"key-%d" % number, os.urandom(MIB // 2)).code == kv.OK


def assert_whole(path):
    assert f", {2 * DATA_MIB} keys of " in run(KVD, "inspect", "snapshot", path, "--load")[0]


def keep_snapshots_on(volume, directory):
    (volume.path / "snap").mkdir()
    directory.mkdir(exist_ok=True)
    (directory / "snap").symlink_to(volume.path / "snap")


def evict(path):
    """Makes the next read of the file go to its volume."""
    with open(path) as file:
        os.fsync(file.fileno())
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


@contextlib.contextmanager
def throttled(volume):
    """In the long form, the block must take the whole time."""
    began = time.monotonic()
    volume.set(bytes_per_s=RATE)
    try:
        yield
    finally:
        volume.set(bytes_per_s=0)
    assert not LONG or time.monotonic() - began > WORK_S


class Screen(Terminal):
    patience_s = 4 * PATIENCE_S  # kvd restore shows nothing new during a read

    def __init__(self, endpoints, folder, *command):
        """The screen ends with the exit code."""
        words = ["sh", "-c", '"$@"; echo "exit $?"; sleep 600', "sh", *map(str, command)]
        super().__init__(endpoints, folder, *words)

    def advances(self, what, n_steps, after_step=lambda: None):
        """Waits until the number before `what` has risen so often."""
        done = 0
        for _ in range(n_steps):
            while (shown := self.number(what)) <= done:
                pass
            done = shown
            after_step()

    def number(self, what):
        pattern = rf"(\d+) of \d+ {what}|exit \d+\n"
        found = re.search(pattern, text := self.shows(pattern))
        assert found[1], text[-1000:]
        return int(found[1])


@pytest.fixture
def volume(tmp_path):
    with new_volume(tmp_path / "volume") as volume:
        yield volume


@pytest.fixture
def node(tmp_path, volume):
    """Has data, and no snapshot of it."""
    cluster = WrongCluster(tmp_path, nodes=1, options=[WITH_REDIS])
    keep_snapshots_on(volume, cluster.nodes[1].directory)
    with cluster:
        fill(cluster.nodes[1].client())
        # The log has made a snapshot due.
        wait_until(lambda: not cluster.nodes[1].ask_status().HasField("snapshot_progress"), "rest")
        cluster.nodes[1].put(b"key-0")
        yield cluster.nodes[1]


def test_a_snapshot_takes_its_time_for_all_clients(node, volume, tmp_path):
    def command(*words):
        return pool.submit(subprocess.run, words, capture_output=True, text=True,
                           stdin=subprocess.DEVNULL, timeout=2 * WORK_S)

    endpoint = node.endpoint()
    redis = Resp((HOST, node.ports["redis"]), 2 * WORK_S)
    with ThreadPoolExecutor() as pool, contextlib.ExitStack() as stack:
        with throttled(volume):
            screen = stack.enter_context(Screen(endpoint, tmp_path, KVCTL, "snapshot", "save", "a"))
            others = [
                command(KVCTL, "-e", endpoint, "snapshot", "save", tmp_path / "b", "-t", "1h"),
                command(KVCTL, "-e", endpoint, "snapshot", "take"),
                command("etcdctl", "--endpoints", endpoint, "snapshot", "save", tmp_path / "c")]
            saved = pool.submit(redis.call, "SAVE")
            screen.shows(BAR + r"\d+ of \d+ MiB written by node 1 \(\d+ %\)")
            screen.advances("MiB written", 4, lambda: node.set_clock(ahead_s=0 if LONG else 5 * 60))
            if LONG:
                screen.advances("MiB saved", 2)
        assert re.search(r"a: \d+ bytes, state at index \d+\nexit 0", screen.shows(r"exit \d+"))
        assert saved.result() == b"+OK\r\n"
        for result in (other.result() for other in others):
            assert result.returncode == 0, result
            assert result.args[0] != KVCTL or result.stderr == ""
    for name in "abc":
        assert_whole(tmp_path / name)


def test_a_hanging_disk_ends_the_wait(node, volume, tmp_path):
    def snapshot(*words):
        screen = stack.enter_context(Screen(node.endpoint(), tmp_path, KVCTL, "snapshot", *words))
        screen.shows("MiB written by node 1")
        return screen

    with contextlib.ExitStack() as stack:
        with volume.hanging():
            patient = snapshot("save", "patient", "--timeout", "1h")
            screens = {"snapshot": snapshot("take"), "backup": snapshot("save", "a")}
            assert "deadline" in save(node.endpoint(), tmp_path / "a", "-t", "500ms", code=3)[1]
            if not LONG:
                node.set_clock(ahead_s=11 * 60)
            for what, screen in screens.items():
                said = screen.shows(r"exit \d+")
                assert f"{what} of node 1 has made no progress for 10 minutes: check the" in said
                assert said.endswith("exit 3")
                assert not LONG or "no progress for 1m" in said
        assert patient.shows(r"exit \d+").endswith("exit 0")
    assert not (tmp_path / "a").exists()
    assert_whole(tmp_path / "patient")


def test_a_backup_lasts_while_its_client_reads(tmp_path):
    """One without history cannot be resumed."""
    with WrongCluster(tmp_path, nodes=1) as cluster:
        node = cluster.nodes[1]
        fill(client := node.client())
        id = client.send_request(backup=kv.Backup(credit=1, without_history=True),
                                 deadline_ms=2**32 - 1)
        for _ in range(4):
            assert client.receive(STREAM_ITEM).backup.data
            node.set_clock(ahead_s=4 * 60)
            node.ask_status()
            client.send(CREDIT, kv.Credit(id=id, bytes=1))
        assert client.receive(STREAM_ITEM).backup.data

        def ends():
            node.set_clock(ahead_s=11 * 60)
            client.socket.settimeout(0.2)
            with contextlib.suppress(TimeoutError):
                return client.receive(STREAM_ITEM)

        item = wait_until(ends, "the backup ends")
        assert item.code == kv.DEADLINE and item.message.endswith("the client does not read it")


class Clock:
    """The clock of a program that is started with `prefix`."""

    def __init__(self, folder):
        self.path, self.ahead_s = folder / "clock", 0
        self.path.touch()
        self.jump(0)
        self.prefix = ["env", f"LD_PRELOAD={WrongCluster(folder).program}",
                       f"KV_WRONG_CLOCK={self.path}"]

    def jump(self, seconds):
        self.ahead_s += seconds
        with open(self.path, "r+b") as file:
            file.write(struct.pack("=qqq", 0, self.ahead_s * 10**9, 1000))


@pytest.fixture
def replacement(tmp_path, volume):
    """Returns a follower of a cluster that has lost node 3, a function that starts the new node,
    and the clock and the screen of a `kvctl member wait` at that follower."""
    with Joiners(tmp_path) as nodes:
        founders = [nodes.new() for _ in range(3)]
        start_founders(founders)
        assert kvctl(founders, "member", "wait")[0] == 0
        founders.pop().kill()
        wait_until(lambda: kvctl(founders, "put", "k", "1")[0] == 0, "a leader")
        fill(Client(founders[0].client_port))
        # The log is kept back to the older of two snapshots.
        for _ in range(2):
            assert kvctl(founders, "put", "k", "1")[0] == 0
            assert kvctl(founders, "snapshot", "take")[0] == 0
        follower = next(each for each in founders if "follower" in kvctl([each], "status")[1])
        new, clock = nodes.new(), Clock(tmp_path)
        keep_snapshots_on(volume, new.directory)
        with Screen(f"{HOST}:{follower.client_port}", tmp_path, *clock.prefix, KVCTL,
                    "member", "wait", "--voters", "3") as screen:
            yield follower, lambda: new.join(follower, "--replaces=3"), clock, screen


def test_a_replacement_takes_its_time(replacement, volume):
    follower, join, clock, screen = replacement
    with throttled(volume):
        new = join()
        screen.shows(BAR + r"\d+ of \d+ MiB fetched by node 4")
        screen.advances("MiB fetched", 4, lambda: clock.jump(0 if LONG else 2 * 60))
        if LONG:
            screen.advances("MiB loaded", 2)
    assert screen.shows(r"exit \d+\n").endswith("OK\nexit 0\n")
    assert members(follower) == "1 2 4"
    assert Client(new.client_port).get(b"key-7", serializable=True).code == kv.OK
    log = new.log.read_text()
    assert log.count(" snapshot_fetch ") == 1
    assert not LONG or re.search(r'starting status="\d+ of \d+ MiB of a snapshot fetched', log)


def test_a_replacement_on_a_hanging_disk_ends_the_wait(replacement, volume):
    _, join, clock, screen = replacement
    volume.set(bytes_per_s=4 * MIB)
    join()
    screen.shows(r" [1-9]\d* of \d+ MiB fetched by node 4")
    with volume.hanging():
        while not LONG and "no progress" not in screen.shows(r"fetched by node 4.*\x1b"):
            clock.jump(15)
        clock.jump(0 if LONG else 5 * 60)
        said = screen.shows(r"exit \d+")
    volume.set(bytes_per_s=0)
    assert re.search(r"no progress for 5 minutes after \d+ of \d+ MiB fetched by node 4: ", said)
    # The jump may end a request.
    assert said.endswith("exit 2") or (not LONG and said.endswith("exit 3"))


@pytest.fixture
def backup(tmp_path, volume):
    with Cluster(tmp_path, nodes=1) as cluster:
        fill(cluster.nodes[1].client())
        save(cluster.endpoints(), volume.path / "backup")
    evict(volume.path / "backup")
    return volume.path / "backup"


def test_a_restore_takes_its_time(backup, volume, tmp_path):
    with contextlib.ExitStack() as stack:
        with throttled(volume):
            screen = stack.enter_context(
                Screen("", tmp_path, KVD, "restore", backup, "--data-dir", tmp_path / "data"))
            screen.advances("MiB", 2)
            if LONG:
                screen.shows(f"{DATA_MIB - 1} of")
        said = screen.shows(r"exit \d+\n")
    assert said.endswith("exit 0\n")
    cluster = Cluster(tmp_path, nodes=1)
    node = cluster.nodes[1] = Restored(cluster, 1)
    node.directory, node.node_id = tmp_path / "data", re.search(r"--node-id (\d+)", said)[1]
    with cluster:
        assert node.ask_status().keys == 2 * DATA_MIB


def test_a_start_takes_its_time(node, volume, tmp_path, monkeypatch):
    """systemd gets requests for more time, and the probes of the chart pass."""
    assert node.kvctl("snapshot", "take").returncode == 0
    http = node.ports["http"]
    node.terminate()
    for path in (volume.path / "snap").iterdir():
        evict(path)
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(tmp_path / "notify"))
        manager.settimeout(60)  # what a request asks for
        monkeypatch.setenv("NOTIFY_SOCKET", str(tmp_path / "notify"))
        with throttled(volume):
            node.start(f"--http-listen={HOST}:{http}", wait=False)
            assert b"EXTEND_TIMEOUT_USEC=60000000" in manager.recv(4096)
            assert node.http("/livez")[0] == 200
            while LONG and b"READY=1" not in manager.recv(4096):
                assert node.http("/livez")[0] == 200
        wait_until(node.serves, "it serves")
    assert 'starting status="reading the data directory' in node.log.read_text()
    assert node.ask_status().keys == 2 * DATA_MIB


def test_up_waits_for_a_start(volume, tmp_path):
    """As in the portable archive, which builds nothing. The script gets a shorter patience."""
    for name in "bin", "lib/kvd":
        (tmp_path / name).mkdir(parents=True)
    for program in KVD, KVCTL:
        (tmp_path / "bin" / os.path.basename(program)).symlink_to(program)
    for name in "up", "down", "nodes.sh":
        shutil.copy(ROOT / "deploy" / name, tmp_path / "bin")
    script = (ROOT / "deploy/up").read_text()
    (tmp_path / "bin/impatient").write_text(script.replace("WAIT_S=30", "WAIT_S=12"))
    port, data = free_base(), ["--data", tmp_path / "run"]
    down = [tmp_path / "bin/down", *data]
    try:
        run(tmp_path / "bin/up", *data, "--nodes", 1, "--port", port)
        fill(Client(port))
        run(KVCTL, "-e", f"{HOST}:{port}", "snapshot", "take")
        run(*down)
        shutil.move(snapshots := tmp_path / "run/node1/data/snap", volume.path)
        snapshots.symlink_to(volume.path / "snap")
        for path in snapshots.iterdir():
            evict(path)
        volume.set(bytes_per_s=DATA_MIB * MIB // 14)
        assert "node 1 is still starting" in run("sh", tmp_path / "bin/impatient", *data)[1]
    finally:
        volume.set(bytes_per_s=0)
        run(*down)
