"""After the loss of all volumes the nodes begin empty, and their backups are the newest."""

import json
import math
import re
import shutil
import struct
import subprocess
import time
from contextlib import closing, contextmanager
from types import SimpleNamespace

import pytest
from backups import restore, run, save
from checksums import crc32c
from kvcluster import KVCTL, KVD, PATIENCE_S, ROOT, Cluster, kv, wait_until
from kvctl_process import Staying
from shards import Shards
from shards_kvctl import KEYS, fill

UNRELATED = "kvd_unrelated_backup_age_seconds"


@contextmanager
def founded(directory, options=()):
    directory.mkdir()
    with Cluster(directory, nodes=1, options=options) as cluster:
        yield cluster


def write(cluster, n_keys, size=1):
    with closing(cluster.leader().client()) as client:
        for key in range(n_keys):
            assert client.put(b"%d" % key, bytes(size)).code == kv.OK


def wait_for_a_later_name(folder):
    last = max((re.search(r"\d+T\d+", path.name)[0] for path in folder.glob("*Z*")), default="")
    wait_until(lambda: time.strftime("%Y%m%dT%H%M%S", time.gmtime()) > last, "the next second")


def back_up(cluster, folder, *options):
    wait_for_a_later_name(folder)
    out, error = save(cluster.endpoints(), folder, "-o", "json", *options)
    said = json.loads(out)
    return SimpleNamespace(name=(said.get("file") or said["set"]).split("/")[-1], error=error,
                           id=cluster.leader().ask_status().cluster_id,
                           is_reported=cluster.leader().metrics()[UNRELATED] < math.inf)


def restored(path, *options, code=0):
    """Returns standard error."""
    directory = path.parent / "restored"
    shutil.rmtree(directory, ignore_errors=True)
    out, error = run(KVD, "restore", path, *options, "--data-dir", directory, code=code)
    assert directory.exists() == (code == 0) and (code == 0 or out == "")
    return error


def state_of(backup, n_keys):
    return f"kvd restore: restored the state of cluster {backup.id}, {n_keys} keys\n"


def listed(folder):
    return json.loads(run(KVCTL, "snapshot", "list", folder, "-o", "json")[0])


def list_on_terminal(folder):
    command = f"{KVCTL} snapshot list {folder} 2>/dev/null"
    return subprocess.run(["script", "-qec", command, "/dev/null"], stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, check=True, timeout=PATIENCE_S).stdout


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "backups").mkdir()
    return tmp_path / "backups"


@pytest.fixture(scope="module")
def loss(tmp_path_factory):
    """A cluster of 300 keys in several blocks, then a new one with 2 keys, and later with 3."""
    directory = tmp_path_factory.mktemp("loss")
    loss = SimpleNamespace(folder=directory / "backups")
    loss.folder.mkdir()
    with founded(directory / "lost") as cluster:
        write(cluster, 300, 10_000)
        loss.lost = back_up(cluster, loss.folder, "--keep", 1)
    with founded(directory / "new") as cluster:
        write(cluster, 2)
        loss.empty = back_up(cluster, loss.folder, "--keep", 1, "--no-report")
        assert cluster.leader().metrics()[f'kvd_cluster_info{{cluster_id="{loss.empty.id}"}}'] == 1
        write(cluster, 3)
        loss.grown = back_up(cluster, loss.folder)
    loss.later = shutil.move(loss.folder / loss.grown.name, directory)
    return loss


@pytest.fixture
def copy(loss, tmp_path):
    return shutil.copytree(loss.folder, tmp_path / "copy")


def test_a_backup_beside_an_unrelated_cluster_warns(loss):
    assert (loss.lost.error, loss.lost.is_reported) == ("", False)
    assert f"  cluster {loss.lost.id}, 300 keys, 1 backup until {loss.lost.name}\n" \
        in loss.empty.error
    assert loss.empty.is_reported


def test_lists_show_cluster_and_keys(loss):
    assert [(int(each["cluster_id"]), each["keys"]) for each in listed(loss.folder)["backups"]] \
        == [(loss.lost.id, 300), (loss.empty.id, 2)]
    assert f"{loss.lost.name}: cluster {loss.lost.id}, 300 keys, revision " \
        in list_on_terminal(loss.folder)
    out, error = run(KVCTL, "snapshot", "list", loss.folder)
    assert out.startswith(f"{loss.lost.name}: revision ") and "keys" not in out
    assert f"cluster {loss.lost.id}, 300 keys" in error


def test_under_a_hundredth_is_refused(loss, copy):
    for options in [], ["--to", "2099-01-01T00:00:00Z"]:
        error = restored(copy, *options, code=2)
        assert f"cluster {loss.lost.id}, 300 keys, 1 backup until {loss.lost.name}\n" in error
        assert f"cluster {loss.empty.id}, 2 keys, 1 backup until {loss.empty.name}\n" in error
    revision = listed(copy)["backups"][0]["last_revision"]
    assert restored(copy, "--to", revision).endswith(state_of(loss.lost, 300))
    shutil.copy(loss.later, copy)
    error = restored(copy)
    assert "unrelated" in error and error.endswith(state_of(loss.grown, 3))


def test_what_is_named_is_taken(loss, copy):
    for backup, n_keys in (loss.lost, 300), (loss.empty, 2):
        assert restored(copy / backup.name) == state_of(backup, n_keys)
        for text in backup.id, f"{backup.id:016x}":
            assert restored(copy, "--cluster-id", text) == state_of(backup, n_keys)
    for text in "ID", "", "0":
        assert f"cluster {loss.lost.id}, 300 keys" in restored(copy, "--cluster-id", text, code=2)
    assert "needs a folder" in restored(copy / loss.lost.name, "--cluster-id", 7, code=1)


def test_a_restored_cluster_is_the_same(loss, copy, tmp_path):
    (copy / loss.empty.name).unlink()
    with restore(tmp_path / "successor", copy) as cluster:
        assert cluster.kvctl("del", "--all").returncode == 0
        successor = back_up(cluster, copy, "--keep", 1)
    assert "unrelated" not in successor.error and not successor.is_reported
    wait_for_a_later_name(copy)  # a log's first index follows from the second of its restore
    assert restored(copy) == state_of(successor, 0)
    error = restored(copy, "--cluster-id", loss.lost.id)
    assert f"has the newer backup {successor.name}" in error
    assert error.endswith(state_of(loss.lost, 300))


def test_keep_spares_a_damaged_backup_of_another_cluster(loss, copy, tmp_path):
    damaged = copy / loss.lost.name
    damaged.write_bytes(damaged.read_bytes()[:1000])
    with founded(tmp_path / "third") as cluster:
        back_up(cluster, copy, "--keep", 1)
    assert damaged.exists()


def test_an_empty_cluster_with_the_same_id(tmp_path, folder):
    backups = []
    for n_keys in 5, 0:
        with founded(tmp_path / str(n_keys), ["--cluster-id=7"]) as cluster:
            write(cluster, n_keys)
            backups.append(back_up(cluster, folder, "--keep", 1))
    assert backups[1].is_reported
    for options in [], ["--cluster-id", 7]:
        assert f"the keys of {backups[0].name}" in restored(folder, *options, code=2)


def drop_counts(log):
    """Makes a log as release 0.12.0 writes it: fields 103 and 104 end each piece."""
    crc = struct.unpack_from("<I", log.with_suffix(".snap").read_bytes(), 60)[0]
    rest, data = log.read_bytes(), b""
    while rest:
        end = 24 + struct.unpack_from("<I", rest, 16)[0]
        body = re.sub(rb"(?s)(\xb8\x06.)?\xc0\x06\x01\Z", b"", rest[24:end])
        head = rest[:16] + struct.pack("<I", len(body))
        crc = crc32c(head + body, crc)
        data, rest = data + head + struct.pack("<I", crc) + body, rest[end:]
    log.write_bytes(data)


def test_keys_that_are_only_in_the_log(tmp_path, folder):
    with founded(tmp_path / "lost") as cluster:
        with Staying(cluster.endpoints(), tmp_path, "snapshot", "follow", folder) as follow:
            follow.wait_lines(1)
            write(cluster, 5)
            wait_until(lambda: listed(folder)["backups"][0]["keys"] == 5, "the keys are copied")
    wait_for_a_later_name(folder)
    with founded(tmp_path / "new") as cluster:
        with Staying(cluster.endpoints(), tmp_path, "snapshot", "follow", folder):
            wait_until(lambda: cluster.leader().metrics()[UNRELATED] < math.inf, "follow reports")
    assert ", 5 keys, " in restored(folder, code=2)
    drop_counts(min(folder.glob("*.log")))
    assert ", 0 keys before the log, " in list_on_terminal(folder)
    assert ", 5 keys, " in restored(folder, code=2)


def test_sets_of_shards(tmp_path, folder):
    sets = []
    for name in "lost", "new":
        (tmp_path / name).mkdir()
        with Shards(tmp_path / name) as shards:
            if not sets:
                fill(shards)
            sets.append(back_up(shards[1], folder, "--keep", 1))
    lost, empty = sets
    assert (lost.is_reported, empty.is_reported) == (False, True)
    first, second = listed(folder)["sets"]
    assert int(first["cluster_id"]) == lost.id and first["keys"] - second["keys"] == len(KEYS)
    assert f"bytes, cluster {lost.id}, {first['keys']} keys" in list_on_terminal(folder)
    assert f"the keys of {lost.name}" in restored(folder, "--shard", 2, code=2)
    assert f"cluster {empty.id}, " in restored(folder / empty.name, "--shard", 1)

    # Shards that begin empty are single clusters until `shard init`.
    with founded(tmp_path / "single") as cluster:
        back_up(cluster, folder)
    assert f"the keys of {lost.name}" in restored(folder, code=2)
    assert f"cluster {lost.id}, " in restored(folder, "--cluster-id", lost.id, "--shard", 1)


def test_the_cluster_knows_how_far_its_standby_is(tmp_path, folder):
    unit = (ROOT / "deploy/kvd-standby.service.in").read_text()
    words = re.search(r"^ExecStart=\S+ (.*)", unit, re.M)[1].split()
    words[words.index("/var/lib/kvd-standby")] = folder
    with founded(tmp_path / "east") as cluster:
        def lag():
            return cluster.leader().metrics()["kvd_standby_lag_seconds"]

        with Staying(cluster.endpoints(), tmp_path, "snapshot", "follow", folder) as other:
            other.wait_lines(1)
            write(cluster, 1)
            wait_until(lambda: listed(folder)["backups"][0]["keys"] == 1, "the key is copied")
        assert lag() == math.inf
        with Staying(cluster.endpoints(), tmp_path, *words) as standby:
            wait_until(lambda: lag() < PATIENCE_S, "the standby reports")
            standby.process.terminate()
            assert f"SuccessExitStatus={standby.wait()}\n" in unit and standby.errors() == ""
        last = lag()
        wait_until(lambda: lag() > last, "the lag grows without the standby")
        assert cluster.kvctl(*map(str, words), "--serializable").returncode == 1
