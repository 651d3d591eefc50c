"""deploy/kvd-backup, which the timer starts: it saves, checks once a day, copies what is good."""

import os
import re
import socket
import subprocess

import pytest
from kvcluster import HOST, KVCTL, KVD, PATIENCE_S, ROOT, kv

pytestmark = pytest.mark.cluster(nodes=1)
SAMPLES = re.findall(r"KVD_BACKUP_COPY='(.*)'", (ROOT / "deploy" / "backup.conf").read_text())


@pytest.fixture(scope="module", autouse=True)
def key(shared_cluster):
    assert shared_cluster.leader().put(b"k", b"v").code == kv.OK


class Host:
    """With both programs in its path, as the service has them, and the variables of backup.conf."""

    def __init__(self, folder, cluster):
        self.backups = folder / "backups"
        self.bin = folder / "bin"
        self.backups.mkdir()
        self.bin.mkdir()
        (self.bin / "kvctl").symlink_to(KVCTL)
        self.checks_with(f'echo checked >>{folder / "checks"}; exec {KVD} "$@"')
        self.checks = folder / "checks"
        self.variables = {
            "PATH": f"{self.bin}:/usr/bin:/bin",
            "KVCTL_ENDPOINTS": cluster.endpoints(),
            "STATE_DIRECTORY": str(self.backups),
        }

    def checks_with(self, command):
        (self.bin / "kvd").write_text(f"#!/bin/sh\n{command}\n")
        (self.bin / "kvd").chmod(0o755)

    def run(self, **variables):
        return subprocess.run(
            [ROOT / "deploy" / "kvd-backup"],
            env={**self.variables, **variables},
            capture_output=True,
            text=True,
            timeout=PATIENCE_S,
        )

    def names(self):
        return sorted(path.name for path in self.backups.glob("*.snap"))


@pytest.fixture
def host(tmp_path, cluster):
    return Host(tmp_path, cluster)


def test_it_saves_and_copies_each_time_and_checks_once_a_day(host, tmp_path):
    copies = tmp_path / "copies"
    copies.mkdir()
    former = [f"main-1-2026010{day}T000000Z.snap" for day in range(1, 5)]
    for name in former:
        (host.backups / name).touch()
    variables = {"KVD_BACKUP_KEEP": "3", "KVD_BACKUP_COPY": f'cp "$KVD_BACKUP" {copies}/'}
    result = host.run(**variables)
    assert result.returncode == 0, result.stderr
    *old, new = host.names()
    assert old == former[-2:]
    assert re.fullmatch(r"main-1-\d{8}T\d{6}Z\.snap", new)
    assert (copies / new).read_bytes() == (host.backups / new).read_bytes()
    assert host.run(**variables).returncode == 0
    assert host.checks.read_text() == "checked\n"
    # A day later.
    os.utime(host.backups / "checked", (0, 0))
    assert host.run(**variables).returncode == 0
    assert host.checks.read_text() == "checked\n" * 2


@pytest.mark.parametrize("sample", SAMPLES, ids=lambda sample: sample.split()[0])
def test_a_sample_keeps_the_copies_that_this_host_lacks(host, tmp_path, sample):
    """As after a reinstallation. The backup sets of shards are folders, and must stay apart."""
    copies = tmp_path / "copies"
    former, manifests = "main-1-20260101T000000Z.snap", ["first/manifest", "second/manifest"]
    for path in copies / former, *(host.backups / name for name in manifests):
        path.parent.mkdir()
        path.write_text("kept")
    command, destination = sample.rsplit(" ", 1)
    assert ":" in destination and ":" not in command
    result = host.run(KVD_BACKUP_COPY=f"{command} {copies}/", HOME=str(tmp_path))
    assert result.returncode == 0, result.stderr
    (new,) = host.names()
    assert (copies / new).read_bytes() == (host.backups / new).read_bytes()
    assert [(copies / name).read_text() for name in (former, *manifests)] == ["kept"] * 3


def test_a_variable_leaves_history_out(host, cluster):
    secret = os.urandom(32)
    middle = secret[8:24]  # a match of lz4 may take a byte at either end
    for value in secret, b"v":
        assert cluster.leader().put(b"k", value).code == kv.OK
    for word in "no", "yes":
        result = host.run(KVD_BACKUP_NO_HISTORY=word, KVD_BACKUP_COPY=f'cp "$KVD_BACKUP" {word}')
        assert result.returncode == 0, result.stderr
        assert (middle in (host.backups / word).read_bytes()) == (word == "no")
    result = host.run(KVD_BACKUP_NO_HISTORY="true")
    assert result.returncode == 1 and "must be yes or no" in result.stderr


def test_a_clock_that_was_ahead(host, tmp_path):
    """The new backup is checked and copied, though another name and check seem later."""
    assert host.run().returncode == 0
    (host.backups / host.names()[0]).rename(host.backups / "main-1-20991231T000000Z.snap")
    os.utime(host.backups / "checked", (2**32, 2**32))
    result = host.run(KVD_BACKUP_COPY='echo "copies $KVD_BACKUP"')
    assert result.returncode == 0, result.stderr
    assert f"copies {host.names()[0]}\n" in result.stdout
    assert host.checks.read_text() == "checked\n" * 2


def test_what_cannot_be_restored_is_not_copied(host, tmp_path):
    host.checks_with("exit 5")
    copied = tmp_path / "copied"
    for _ in range(2):  # it is not taken for checked the next time
        result = host.run(KVD_BACKUP_COPY=f"touch {copied}")
        assert result.returncode == 5
    assert not copied.exists()


def test_a_failure_is_told_to_systemd(host):
    assert host.run(KVD_BACKUP_COPY="exit 7").returncode == 7
    with socket.socket() as closed:  # a port of this test that refuses connections
        closed.bind((HOST, 0))
        endpoint = f"{HOST}:{closed.getsockname()[1]}"
        assert host.run(KVCTL_ENDPOINTS=endpoint).returncode not in (0, 7)
    assert host.run(STATE_DIRECTORY="/nowhere").returncode != 0
