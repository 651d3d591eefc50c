"""kvd-backup and kvd-offsite with age, rclone and a local S3 server: docs/operations/offsite.md."""

import contextlib
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import time

import pytest
import yaml
from backups import Restored, restore, with_cluster_id
from kvcluster import HOST, KVCTL, KVD, MIB, PATIENCE_S, ROOT, Cluster, kv, wait_until
from kvctl_process import Staying
from monitoring import PROMTOOL, RULES
from s3 import S3, age_key
from shard_backups import repair, replace
from shards import Shards
from shards_kvctl import KEYS, content, fill, ok

pytestmark = pytest.mark.cluster(nodes=1)
PAGE = (ROOT / "docs/operations/offsite.md").read_text()
KEYGEN, CONF, RESTORE, PUSH = re.findall(r"^```\w+\n(.*?)^```$", PAGE, re.M | re.S)
SECRET = os.urandom(32)
OLD, NEW = "main-1-20260101T000000Z.snap", "main-1-20260102T000000Z.snap"
FETCH = "KVD_BACKUP_IDENTITY=key kvd-offsite fetch fetched"


class Host:
    def __init__(self, folder, s3):
        self.folder, self.backups, self.fetched = folder, folder / "backups", folder / "fetched"
        self.s3 = s3
        self.backups.mkdir()
        self.variables = {
            **s3.variables,
            "PATH": f"{os.path.dirname(KVD)}:{os.path.dirname(KVCTL)}:{ROOT}/deploy:/usr/bin:/bin",
            "STATE_DIRECTORY": str(self.backups),
            "KVD_BACKUP_RECIPIENTS": age_key(folder / "key"),
        }

    def run(self, commands, code=0, **variables):
        """Returns both outputs. Paths of the manual become those of this test."""
        for path, own in (("/usr/libexec/", ""), ("/etc/kvd", "."),
                          ("/var/lib/kvd-backup", "backups")):
            commands = commands.replace(path, own)
        result = subprocess.run(["bash", "-ec", commands], env=self.variables | variables,
                                cwd=self.folder, stdin=subprocess.DEVNULL, capture_output=True,
                                text=True, timeout=3 * PATIENCE_S)
        assert result.returncode == code, result
        return result.stdout + result.stderr

    def back_up(self, cluster, code=0, **variables):
        return self.run("kvd-backup", code, KVCTL_ENDPOINTS=cluster.endpoints(), **variables)


@pytest.fixture
def s3(tmp_path):
    with S3(tmp_path) as s3:
        yield s3


@pytest.fixture
def host(tmp_path, s3):
    return Host(tmp_path, s3)


def test_the_drill_of_the_manual(host, s3, tmp_path):
    conf = CONF.replace("age1...", re.search(r"age1\w+", host.run(KEYGEN))[0])
    conf, n = re.subn(r"https://\S+", s3.variables["RCLONE_CONFIG_STORE_ENDPOINT"], conf)
    assert n == 1
    (tmp_path / "backup.conf").write_text(conf)
    host.variables = {name: value for name, value in host.variables.items() if name not in conf}
    with Cluster(tmp_path, nodes=1) as lost:
        assert lost.leader().put(b"k", SECRET).code == kv.OK
        host.run("set -a; . ./backup.conf; kvd-backup", KVCTL_ENDPOINTS=lost.endpoints())
        cluster_id = lost.leader().ask_status().cluster_id
    (plain,), (copy,) = host.backups.glob("*.snap"), s3.objects().values()
    assert SECRET in plain.read_bytes() and SECRET not in copy.read_bytes()
    shutil.rmtree(host.backups)
    shutil.rmtree(lost.nodes[1].directory)

    said = host.run(with_cluster_id(RESTORE, cluster_id))
    assert f"{plain.name}: {copy.stat().st_size} bytes\n" in said
    assert (host.fetched / plain.name).stat().st_mode & 0o077 == 0
    cluster = Cluster(tmp_path, nodes=1)
    node = cluster.nodes[1] = Restored(cluster, 1)
    node.directory, node.node_id = tmp_path / "restored", re.search(r"--node-id (\d+)", said)[1]
    with cluster:
        assert SECRET in node.get(b"k").SerializeToString()


def test_the_drill_with_shards(host, s3, tmp_path):
    with Shards(tmp_path) as shards:
        def reported():
            return [int(ok(one, "config", "get", "last-backup")) > 0 for one in shards.values()]

        fill(shards)
        host.back_up(shards[1], 1, RCLONE_CONFIG_STORE_SECRET_ACCESS_KEY="wrong")
        assert reported() == [False, False]
        copied = re.findall(r"copied (.*)/(.*)\.age", host.back_up(shards[2]))
        assert reported() == [True, True]
        assert [file for _, file in copied] == ["shard-1.snap", "shard-2.snap", "manifest"] * 2
        # As if the upload of the newer set had been interrupted.
        (s3.prefix / copied[0][0] / "manifest.age").unlink()
        shutil.rmtree(host.backups)
        name, cluster_id = copied[-1][0], shards[1].leader().ask_status().cluster_id
        assert re.fullmatch(rf"fetched {name}\nkvd-offsite: {name} is of cluster {cluster_id}, "
                            r"[1-9]\d* keys\n", host.run(FETCH))
        for number in 1, 2:
            replace(shards, number, host.fetched, "--shard", number)
        ok(shards, *repair(shards))
        assert content(shards) == KEYS


def test_a_log_is_copied_in_parts(host, s3, cluster, tmp_path):
    with Staying(cluster.endpoints(), tmp_path, "snapshot", "follow", host.backups):
        log = wait_until(lambda: next(host.backups.glob("*.log"), None), "a log")
        for key in b"before the hourly backup", b"after it":
            revision = cluster.leader().put(key).revision
            wait_until(lambda: f" to {revision}," in host.run("kvctl snapshot list backups"), key)
            host.run(PUSH) if s3.objects() else host.back_up(cluster)
    first, second = (path for name, path in s3.objects().items() if ".log." in name)
    assert json.loads(host.run("kvd-offsite list -o json"))["backups"][0]["has_log"]
    assert ".log.0-" in first.name and ".log.0-" not in second.name
    host.run(FETCH)
    with restore(tmp_path / "new", host.fetched) as restored:
        assert restored.leader().get(b"after it").code == kv.OK

    first.unlink()  # it has expired
    assert "lacks a part" in host.run(f"{FETCH}2 {log.stem}.snap", 1)
    host.run(f"{PUSH} {FETCH}2 {log.stem}.snap")
    assert (tmp_path / "fetched2" / log.name).read_bytes() == log.read_bytes()


def lose_and_begin_empty(host, tmp_path, options=(), has_labels=True):
    """Copies two backups of a cluster, and then, from a new host, two of an empty one.
    Returns the id and the last backup of each."""
    found, saved_s = [], 0
    for number, n_keys in enumerate((150, 0)):
        (tmp_path / str(number)).mkdir()
        with Cluster(tmp_path / str(number), nodes=1, options=options) as cluster:
            for first in 0, n_keys:
                for key in range(first, first + n_keys):
                    assert cluster.leader().put(b"%d" % key, SECRET).code == kv.OK
                wait_until(lambda: time.time() > saved_s + 2, "a later name")
                said = host.back_up(cluster)
            saved_s, is_alarming = time.time(), has_labels and n_keys == 0
            assert ("unrelated clusters" in said) == is_alarming
            reported = cluster.leader().metrics()["kvd_unrelated_backup_age_seconds"]
            assert (reported < 3600) == is_alarming
            found += cluster.leader().ask_status().cluster_id, max(host.backups.glob("*.snap")).name
        for path in host.backups.glob("*.snap"):
            path.unlink()
        if not has_labels:
            shutil.rmtree(host.s3.prefix / "labels")
    return found


def test_a_fetch_refuses_the_empty_cluster(host, tmp_path):
    lost_id, lost, empty_id, empty = lose_and_begin_empty(host, tmp_path)
    listed = json.loads(host.run("kvd-offsite list -o json 2>/dev/null"))["backups"]
    assert [(int(each["cluster_id"]), each["keys"]) for each in listed] == [
        (lost_id, 150), (lost_id, 300), (empty_id, 0), (empty_id, 0)]
    assert re.fullmatch(r"(\S+: \d+ bytes\n){4}", host.run("kvd-offsite list 2>/dev/null"))
    on_terminal = host.run("script -qec 'kvd-offsite list 2>/dev/null' /dev/null")
    assert re.search(rf"{lost}: \d+ bytes, cluster {lost_id}, 300 keys", on_terminal)

    assert f"cluster {lost_id}, 300 keys, backups until {lost}\n" in host.run(FETCH, 2)
    assert "no label of cluster 7" in host.run(f"{FETCH} 7", 1)
    assert not list(host.fetched.iterdir())
    assert f"{lost} is of cluster {lost_id}, 300 keys\n" in host.run(f"{FETCH} {lost_id}")
    assert os.listdir(host.fetched) == [lost]
    for named in empty_id, empty:
        assert f"{empty} is of cluster {empty_id}, 0 keys\n" in host.run(f"{FETCH}2 {named}")


def test_a_fetch_finds_the_lost_cluster_without_labels(host, tmp_path):
    """As releases before 0.13.0 copy."""
    lost_id, lost, _, _ = lose_and_begin_empty(host, tmp_path, has_labels=False)
    assert json.loads(host.run("kvd-offsite list -o json"))["backups"][0]["keys"] is None
    assert f"cluster {lost_id}, 300 keys, backups until {lost}\n" in host.run(FETCH, 2)
    assert not list(host.fetched.iterdir())
    assert f"{lost} is of cluster {lost_id}, 300 keys\n" in host.run(f"{FETCH} {lost}")


def test_a_fetch_tells_two_clusters_with_one_id_apart(host, tmp_path):
    _, lost, _, _ = lose_and_begin_empty(host, tmp_path, options=["--cluster-id=7"])
    for named in "", 7:
        assert f"under a hundredth of the keys of {lost}" in host.run(f"{FETCH} {named}", 2)


def assert_alert(node, folder, fires):
    """Gives the rules the age that the node exports, and lets two hours pass."""
    age = re.search(r"^kvd_backup_age_seconds (\S+)$", node.http("/metrics")[1], re.M)[1]
    (folder / "alert.yml").write_text(yaml.safe_dump({"rule_files": [str(RULES)], "tests": [{
        "interval": "1m",
        "input_series": [{"series": 'kvd_backup_age_seconds{job="kvd"}',
                          "values": f"{age}+60x121"}],
        "promql_expr_test": [{"expr": 'count(ALERTS{alertname="KvdNoBackup",alertstate="firing"})',
                              "eval_time": "121m",
                              "exp_samples": [{"labels": "{}", "value": 1}] if fires else []}]}]}))
    subprocess.run([PROMTOOL, "test", "rules", folder / "alert.yml"], check=True)


def test_failed_copies_raise_the_alert_and_are_caught_up(host, s3, cluster, node, tmp_path):
    ok(cluster, "config", "set", "last-backup", str(int(time.time()) - 24 * 3600))
    s3.stop()
    assert "cannot list" in host.back_up(cluster, 1)
    s3.start("--read-only")
    assert "cannot copy" in host.back_up(cluster, 1)
    host.back_up(cluster, 7, KVD_BACKUP_COPY="exit 7", KVD_BACKUP_REMOTE="",
                 KVD_BACKUP_RECIPIENTS="")
    with Staying(cluster.endpoints(), tmp_path, "snapshot", "follow", tmp_path,
                 "--no-report") as follow:
        follow.wait_lines(1)
    assert_alert(node, tmp_path, fires=True)

    s3.stop()
    s3.start()
    copied = re.findall(r"copied (.*)", host.run("kvd-backup", KVCTL_LOCAL=str(node.directory)))
    assert len(copied) == 4 and copied[::-1] == list(s3.objects())
    assert_alert(node, tmp_path, fires=False)


def test_a_silent_endpoint_does_not_delay_the_next_backup(host, cluster, tmp_path):
    """The test shortens rclone's timeout, and counts how often a run waits for it."""
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/rclone").write_text(
        '#!/bin/sh\necho "$RCLONE_TIMEOUT" >"$0.timeout"\n'
        'RCLONE_TIMEOUT=100ms exec /usr/bin/rclone "$@"\n')
    (tmp_path / "bin/rclone").chmod(0o755)
    del host.variables["RCLONE_RETRIES"], host.variables["RCLONE_LOW_LEVEL_RETRIES"]
    with socket.create_server((HOST, 0), backlog=128) as silent:
        said = host.back_up(
            cluster, 1, PATH=f"{tmp_path}/bin:{host.variables['PATH']}",
            RCLONE_CONFIG_STORE_ENDPOINT="http://%s:%d" % silent.getsockname())
        silent.setblocking(False)
        n_waits = 0
        with contextlib.suppress(BlockingIOError):
            while True:
                silent.accept()[0].close()
                n_waits += 1
    assert "timeout" in said and len(list(host.backups.glob("*.snap"))) == 1
    assert 0 < n_waits * int((tmp_path / "bin/rclone.timeout").read_text().rstrip("s\n")) <= 300


def test_no_plain_text_leaves_by_mistake(host, s3, cluster, tmp_path):
    public, private = host.variables["KVD_BACKUP_RECIPIENTS"], host.run("tail -n 1 key").strip()
    mistakes = [{"KVD_BACKUP_RECIPIENTS": keys}
                for keys in ("", " ", public[:-1], private, f"{public}\nnone")]
    mistakes += [{"KVD_BACKUP_REMOTE": remote} for remote in ("", "bucket")]
    mistakes += [{"KVD_BACKUP_COPY": "touch ../left"}]
    for mistake in mistakes:
        assert private not in host.back_up(cluster, 1, **mistake)
    assert not s3.objects() and not (tmp_path / "left").exists()
    assert len(list(host.backups.glob("*.snap"))) == len(mistakes)


def test_a_reinstalled_host_only_adds(host, s3):
    (host.backups / OLD).write_bytes(SECRET)
    host.run(PUSH, KVD_BACKUP_RECIPIENTS="none")
    (host.backups / OLD).rename(host.backups / NEW)
    assert host.run(PUSH + PUSH) == f"copied {NEW}.age\n"
    assert list(s3.objects()) == [OLD, f"{NEW}.age"]
    assert "is encrypted" in host.run("kvd-offsite fetch fetched", 1)
    host.run(f"kvd-offsite fetch fetched {OLD}")
    assert (host.fetched / OLD).read_bytes() == SECRET


def test_a_fetch_gives_the_backup_or_nothing(host, s3, tmp_path):
    assert "no complete backup" in host.run(FETCH, 1)
    (host.backups / NEW).write_bytes(SECRET * 10_000)
    others = [age_key(tmp_path / name) for name in ("first", "second")]
    host.variables["KVD_BACKUP_RECIPIENTS"] = " ".join(others)
    host.run(PUSH)
    assert "no identity matched" in host.run(FETCH, 1)
    (tmp_path / "second").rename(tmp_path / "key")
    os.truncate(s3.prefix / f"{NEW}.age", 200_000)
    assert "cannot decrypt" in host.run(FETCH, 1)
    (s3.prefix / "main-1-20991231T000000Z.snap.age").touch()
    assert "in the future" in host.run(FETCH, 1)
    assert not list(host.fetched.iterdir())
    host.run(f"{PUSH} {FETCH} {NEW}")
    assert (host.fetched / NEW).read_bytes() == SECRET * 10_000


def test_an_interrupted_copy_is_no_backup(host, s3, tmp_path):
    (host.backups / NEW).write_bytes(os.urandom(4 * MIB))
    assert "cannot prepare" in host.run(f"ulimit -f 1024; {PUSH}", 1)  # as on a full disk
    assert not s3.objects()
    with subprocess.Popen(["kvd-offsite", "push", host.backups], start_new_session=True,
                          env=host.variables | {"RCLONE_BWLIMIT": "100k"}) as push:
        try:
            wait_until(s3.objects, "the server receives the first bytes")
        finally:
            os.killpg(push.pid, signal.SIGKILL)
    wait_until(lambda: not s3.objects(), "the server drops them")
    host.run(PUSH + FETCH)
    assert (host.fetched / NEW).read_bytes() == (host.backups / NEW).read_bytes()
    assert os.listdir(host.backups) == [NEW]


def test_files_from_windows(host, s3, tmp_path):
    (host.backups / NEW).write_bytes(SECRET)
    remote = host.variables["KVD_BACKUP_REMOTE"] + "\r"
    assert "KVD_BACKUP_REMOTE has a carriage return" in host.run(PUSH, 1, KVD_BACKUP_REMOTE=remote)
    host.run(PUSH)
    key = (tmp_path / "key").read_text()
    for encoding in "utf-8-sig", "utf-16":
        (tmp_path / "key").write_text(key, encoding, newline="\r\n")
        host.run(f"{FETCH}/{encoding}")
        assert (host.fetched / encoding / NEW).read_bytes() == SECRET


def test_a_wrong_place_is_named(host):
    assert "check its bucket and path" in host.run("kvd-offsite list", 1)
    for name in OLD, NEW:
        (host.backups / name).write_bytes(SECRET)
    assert "newer" not in host.run(f"{PUSH} {FETCH} {NEW}")
    assert f"also has the newer {NEW}" in host.run(f"{FETCH} {OLD}")
