"""kvctl snapshot save when connections break, when it is interrupted, and when its disk is full."""

import os
import signal
import socket
import subprocess
import threading

import pytest

from backups import run, save
from kvcluster import HOST, KVCTL, KVD, MIB, PATIENCE_S, kv, wait_until

pytestmark = pytest.mark.cluster(nodes=1)


class Relay:
    """Passes each connection on to a node, and ends it after so many bytes of answers."""

    def __init__(self, port, bytes_each, stalls=False):
        self.target = port
        self.bytes_each = bytes_each
        self.stalls = stalls
        self.connections = 0
        self.received = 0
        self.open = []
        self.listener = socket.create_server((HOST, 0))
        self.address = f"{HOST}:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            try:
                client, _ = self.listener.accept()
            except OSError:
                return
            self.connections += 1
            node = socket.create_connection((HOST, self.target))
            self.open += [client, node]
            threading.Thread(target=self.copy, args=(client, node, None), daemon=True).start()
            answers = (node, client, self.bytes_each)
            threading.Thread(target=self.copy, args=answers, daemon=True).start()

    def change(self, data):
        return data

    def copy(self, source, target, left):
        try:
            while left is None or left > 0:
                data = source.recv(65536 if left is None else min(left, 65536))
                if not data:
                    break
                target.sendall(self.change(data))
                if left is not None:
                    left -= len(data)
                    self.received += len(data)
        except OSError:
            pass
        if not self.stalls:
            for end in source, target:
                end.close()

    def close(self):
        for end in [self.listener, *self.open]:
            end.close()


@pytest.fixture(scope="module", autouse=True)
def keys(shared_cluster):
    """20 MiB that do not compress."""
    for number in range(40):
        assert shared_cluster.nodes[1].put(b"key-%02d" % number, os.urandom(MIB // 2)).code == kv.OK


def test_it_goes_on_where_it_stopped(cluster, tmp_path):
    relay = Relay(cluster.nodes[1].ports["client"], 6 * MIB)
    path = tmp_path / "b.snap"
    save(relay.address, path)
    relay.close()
    size = path.stat().st_size
    assert size > 20 * MIB and relay.connections >= 4
    # Nothing is sent twice but what was under way.
    assert relay.received < size + relay.connections * 5 * MIB
    assert ", 40 keys of " in run(KVD, "inspect", "snapshot", path, "--load")[0]
    assert os.listdir(tmp_path) == ["b.snap"]


def test_one_without_history_is_not_resumed_from_a_file(cluster, tmp_path):
    """The node has a file with history of the same index, and so with the same head."""
    save(cluster.endpoints(), tmp_path / "whole.snap", "--serializable")
    relay = Relay(cluster.nodes[1].ports["client"], 6 * MIB)
    result = subprocess.run([KVCTL, "-e", relay.address, "snapshot", "save", "-", "--no-history"],
                            capture_output=True, timeout=PATIENCE_S)
    relay.close()
    assert result.returncode != 0 and 0 < len(result.stdout) <= 6 * MIB
    assert b"another piece" not in result.stderr


class OlderNode(Relay):
    """Gives Backup.without_history a number that the node does not know."""

    def change(self, data):
        if data.endswith(flag := kv.Backup(without_history=True).SerializeToString()):
            return data.removesuffix(flag) + b"\x78\x01"
        return data


def test_a_node_that_ignores_no_history_saves_nothing(cluster, tmp_path):
    relay = OlderNode(cluster.nodes[1].ports["client"], None)
    _, error = save(relay.address, tmp_path / "b.snap", "--no-history", code=4)
    relay.close()
    assert "cannot leave history out" in error and os.listdir(tmp_path) == []


def test_an_interrupted_one_leaves_nothing(cluster, tmp_path):
    relay = Relay(cluster.nodes[1].ports["client"], 6 * MIB, stalls=True)
    words = [KVCTL, "-e", relay.address, "snapshot", "save", tmp_path / "b.snap"]
    process = subprocess.Popen(words, stdin=subprocess.DEVNULL)
    wait_until(lambda: relay.received >= 6 * MIB, "it has begun")
    assert len(os.listdir(tmp_path)) == 1
    process.send_signal(signal.SIGINT)
    assert process.wait(PATIENCE_S) != 0
    relay.close()
    assert os.listdir(tmp_path) == []


def test_a_full_disk(cluster, tmp_path):
    folder = tmp_path / "small"
    folder.mkdir()
    mount = ["mount", "-t", "tmpfs", "-o", "size=5m", "none", folder]
    if subprocess.run(mount, capture_output=True).returncode != 0:
        pytest.skip("it needs the right to mount")
    try:
        _, error = save(cluster.endpoints(), folder / "b.snap", code=6)
        assert "No space left on device" in error and str(folder) in error
        assert os.listdir(folder) == []
    finally:
        subprocess.run(["umount", folder], check=True)
