"""A folder of backups: `kvctl snapshot list` says what `kvd restore` does, and no restore gives
another state than the one that was asked for."""

import datetime
import gzip
import json
import re
import shutil
import signal
import struct
import time
from contextlib import closing
from types import SimpleNamespace

import pytest
from backups import Restored, run, save
from checksums import crc32c
from kvcluster import KVCTL, KVD, Cluster, kv, suspend, wait_until
from kvctl_process import Staying
from wrong_clocks import WrongCluster

UTC = datetime.timezone.utc
DAY_S = 86400


def text_of(time_s, zone=UTC):
    return datetime.datetime.fromtimestamp(time_s, zone).isoformat(timespec="milliseconds")


def seconds_of(text):
    return datetime.datetime.fromisoformat(text.replace("Z", "+00:00")).timestamp()


def a_moment():
    """A time that is further from the writes around it than the cluster's clock may drift."""
    then = time.time() + 0.25
    wait_until(lambda: time.time() > then + 0.25, "half a second")
    return then


def listed(folder, code=0):
    return json.loads(run(KVCTL, "snapshot", "list", folder, "-o", "json", code=code)[0])


def saved(cluster, folder, *options):
    out, error = save(cluster.endpoints(), folder, "-o", "json", *options)
    return folder / json.loads(out)["file"], error


def wait_copied(folder, revision):
    def has_it():
        ends = [(b["last_revision"], b["last_revision_exact"]) for b in listed(folder)["backups"]]
        return (revision, True) in ends

    wait_until(has_it, f"revision {revision} is copied")


class Restores:
    def __init__(self, tmp_path):
        self.directory = tmp_path / "restored"
        self.warnings = ""

    def run(self, folder, to, code):
        shutil.rmtree(self.directory, ignore_errors=True)
        options = [] if to is None else ["--to", to]
        words = ["restore", folder, *options, "--data-dir", self.directory]
        out, said = run(KVD, *words, code=code)
        self.warnings, n = re.subn(r"kvd restore: restored the state of .*\n", "", said)
        assert n == (code == 0)
        return out

    def revision(self, folder, to=None):
        return int(re.search(r": revision (\d+)\n", self.run(folder, to, 0))[1])

    def refusal(self, folder, to=None, code=2):
        assert self.run(folder, to, code) == "" and not self.directory.exists()
        return self.warnings


@pytest.fixture
def restores(tmp_path):
    return Restores(tmp_path)


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "backups").mkdir()
    return tmp_path / "backups"


@pytest.fixture(scope="module")
def past(tmp_path_factory):
    """A backup with its log, another backup within that log, a gap, and a last backup."""
    directory = tmp_path_factory.mktemp("past")
    past = SimpleNamespace(folder=directory / "backups")
    past.folder.mkdir()
    with Cluster(directory, nodes=1) as cluster:
        client = cluster.leader().client()
        past.first = client.put(b"k", b"first").revision
        with Staying(cluster.endpoints(), directory, "snapshot", "follow", past.folder) as follow:
            follow.wait_lines(1)
            (past.log,) = past.folder.glob("*.log")
            wait_copied(past.folder, client.put(b"k", b"second").revision)
            past.within, _ = saved(cluster, past.folder)
            suspend(follow.process)
            past.good = client.put(b"k", b"good").revision
            past.good_s = a_moment()
            past.bad = client.put(b"k", b"bad").revision
            follow.process.send_signal(signal.SIGCONT)
            wait_copied(past.folder, past.bad)
            wait_copied(past.folder, client.put(b"k", b"copied").revision)
            assert follow.end() == 130
        past.lost = client.put(b"k", b"lost").revision
        past.lost_s = a_moment()
        past.last = client.put(b"k", b"last").revision
        past.newest, _ = saved(cluster, past.folder)
        client.close()
    return past


@pytest.fixture
def copy(past, tmp_path):
    return shutil.copytree(past.folder, tmp_path / "copy")


def test_the_list_is_what_can_be_restored(past, restores):
    told = listed(past.folder)
    ranges = [(b["first_revision"], b["last_revision"]) for b in told["backups"]]
    assert ranges == [(past.first, past.lost - 1), (past.first + 1,) * 2, (past.last,) * 2]
    (gap,) = told["gaps"]
    assert (gap["first_revision"], gap["last_revision"]) == (past.lost, past.lost)
    assert seconds_of(gap["after"]) < past.lost_s < seconds_of(gap["before"])
    text, _ = run(KVCTL, "snapshot", "list", past.folder)
    assert f"gap: revision {past.lost}, after {gap['after']} and before {gap['before']}\n" in text
    for revision in range(past.first, past.last + 2):
        if any(first <= revision <= last for first, last in ranges):
            assert restores.revision(past.folder, revision) == revision
            assert restores.warnings == ""
        else:
            assert restores.refusal(past.folder, revision).startswith(text)
    assert restores.revision(past.folder, gap["after"]) == past.lost - 1
    assert restores.revision(past.folder, gap["before"]) == past.last
    for time_s in seconds_of(gap["after"]) + 0.002, seconds_of(gap["before"]) - 0.002:
        assert "is in a gap" in restores.refusal(past.folder, text_of(time_s))


def test_changes_have_the_date_of_the_cluster(past, restores):
    """Not the time at which they were copied."""
    assert restores.revision(past.folder, text_of(past.good_s)) == past.good
    assert restores.warnings == ""


def test_forms_of_a_time(past, restores):
    time_s = round(past.lost_s, 2) + 0.0005
    utc = text_of(time_s).removesuffix("+00:00")
    east = text_of(time_s, datetime.timezone(datetime.timedelta(hours=5, minutes=30)))
    west = text_of(time_s, datetime.timezone(datetime.timedelta(hours=-8)))
    forms = [f"{utc}Z", f"{utc}123456z".replace("T", "t"), utc.replace("T", " ") + " UTC"]
    forms += [east, east.replace("+05:30", " +0530"), west[:-3], west.replace(".", ",")]
    for form in [*forms, utc, f"{utc[:-1]}+00:00", re.sub("[-:]", "", utc) + "Z"]:
        assert f"lacks the state at {utc}Z" in restores.refusal(past.folder, form), form
    assert restores.revision(past.folder, text_of(past.good_s)[:-6]) == past.good
    assert re.search(r"no zone, and was taken as UTC.* is of \d{4}-\S+Z", restores.warnings)
    for form in "2026-02-30T00:00:00Z", f"{utc}+25:00", f"{utc} CET", "2026-12-24", "0", "":
        assert "--to must be" in restores.refusal(past.folder, form, code=1), form
    assert "as old as that" in restores.refusal(past.folder, "1970-01-01T00:00:00Z")


def test_a_time_after_the_end_gets_a_warning(past, restores):
    assert restores.revision(past.folder, text_of(time.time() + 3600)) == past.last
    end = listed(past.folder)["backups"][-1]["last_time"]
    assert "is after the end" in restores.warnings and end in restores.warnings


def test_the_newest_state_is_not_in_the_last_name(past, copy, restores):
    (copy / past.within.name).rename(copy / "main-1-20991231T000000Z.snap")
    assert restores.revision(copy) == past.last
    (copy / past.newest.name).unlink()
    assert restores.revision(copy) == past.lost - 1


def pieces_of(log):
    data = log.read_bytes()
    while data:
        end = 24 + struct.unpack_from("<I", data, 16)[0]
        yield data[:24], data[24:end]
        data = data[end:]


def test_a_log_without_revisions(past, copy, restores):
    """As releases before 0.11.0 write it."""
    log = copy / past.log.name
    crc = struct.unpack_from("<I", log.with_suffix(".snap").read_bytes(), 60)[0]
    data = b""
    for head, body in pieces_of(log):
        result = kv.LogReadResult.FromString(body)
        result.DiscardUnknownFields()
        body = result.SerializeToString()
        head = head[:16] + struct.pack("<I", len(body))
        if result.entries:
            crc = crc32c(head + body, crc)
            data += head + struct.pack("<I", crc) + body
    log.write_bytes(data)
    assert not listed(copy)["backups"][0]["last_revision_exact"]
    assert restores.revision(copy, past.lost - 1) == past.lost - 1
    assert restores.revision(copy, text_of(past.good_s)) == past.good
    assert f"gap: revision {past.lost}, " in restores.refusal(copy, past.lost)


def test_a_damaged_log_is_no_end(past, copy, restores):
    (copy / past.newest.name).unlink()
    log = copy / past.log.name
    log.write_bytes(log.read_bytes().replace(b"good", b"goof"))
    assert "is damaged at offset" in listed(copy)["backups"][0]["log_error"]
    for to in None, past.bad, text_of(past.good_s):
        assert "is damaged at offset" in restores.refusal(copy, to, code=5)
    assert restores.revision(copy, past.first + 1) == past.first + 1


def test_a_damaged_backup_is_passed_only_for_the_same_state(past, copy, restores):
    for name in past.within.name, past.newest.name:
        (copy / name).write_bytes((copy / name).read_bytes()[:-1])
    assert [b["file"] for b in listed(copy)["unusable"]] == [past.within.name, past.newest.name]
    assert restores.revision(copy, past.first + 1) == past.first + 1
    assert "it was cut" in restores.refusal(copy, code=5)


@pytest.mark.parametrize("what", ["newest", "log"])
def test_a_compressed_file_is_not_overlooked(past, copy, restores, what):
    path = copy / getattr(past, what).name
    path.with_name(path.name + ".gz").write_bytes(gzip.compress(path.read_bytes()))
    path.unlink()
    assert "gzip -d" in restores.refusal(copy, code=5)
    assert "gzip -d" in run(KVCTL, "snapshot", "list", copy)[0]


def test_a_folder_without_backups(folder, restores):
    assert listed(folder, code=2) == {"backups": [], "gaps": [], "unusable": []}
    assert "has no backup" in restores.refusal(folder)
    assert "cannot list" in run(KVCTL, "snapshot", "list", folder / "none", code=6)[1]
    assert not (folder / "none").exists()


def test_each_revision_of_one_entry(tmp_path, folder, restores):
    """A push and the two pops that wait for it."""
    with Cluster(tmp_path, nodes=1) as cluster:
        endpoints = cluster.endpoints()
        with Staying(endpoints, tmp_path, "snapshot", "follow", folder) as follow:
            follow.wait_lines(1)
            with (
                Staying(endpoints, tmp_path, "blpop", "queue", "5m") as first,
                Staying(endpoints, tmp_path, "blpop", "queue", "5m") as second,
            ):
                log = wait_until(lambda: list(folder.glob("*.log")), "the log is there")[0]
                wait_until(lambda: log.read_bytes().count(b"queue") >= 2, "both wait")
                before = cluster.nodes[1].ask_status().revision
                run(KVCTL, "-e", endpoints, "rpush", "queue", "a", "b", "c")
                assert first.wait() == second.wait() == 0
            wait_copied(folder, before + 3)
    for n_popped, rest in enumerate(['["a","b","c"]', '["b","c"]']):
        assert restores.revision(folder, before + 1 + n_popped) == before + 1 + n_popped
        assert rest in run(KVD, "export", restores.directory)[0]


def test_the_clock_of_the_cluster(tmp_path, folder, restores):
    """It counts, whatever that of kvctl says. Once it is set back, a time may name two states."""
    with WrongCluster(tmp_path, nodes=1) as cluster:
        node = cluster.nodes[1]
        client = node.client()

        def set_clock(wall_s):
            def has_epoch():
                epoch = client.call(config_get=kv.ConfigGet(name="epoch")).config_get.entry.value
                return abs(epoch / 1000 - time.time() - wall_s) < 1000

            node.set_clock(wall_s=wall_s)
            wait_until(lambda: client.put(b"tick", b"") and has_epoch(), "the leader sets it")

        set_clock(-2 * DAY_S)
        with Staying(cluster.endpoints(), tmp_path, "snapshot", "follow", folder) as follow:
            follow.wait_lines(1)
            good = client.put(b"k", b"good").revision
            good_s = a_moment() - 2 * DAY_S
            wait_copied(folder, client.put(b"k", b"bad").revision)
            assert seconds_of(listed(folder)["backups"][0]["last_time"]) < time.time() - DAY_S
            set_clock(DAY_S)
            set_clock(0)
            wait_copied(folder, client.put(b"k", b"last").revision)
        client.close()
    assert restores.revision(folder, text_of(good_s)) == good
    assert "was set back" in restores.refusal(folder, text_of(time.time() + 3600))
    assert "ambiguous_from" in listed(folder)["backups"][0]


def test_keep_deletes_only_what_the_new_backup_replaces(past, tmp_path, folder):
    def names():
        return {path.name for path in folder.iterdir()}

    with Cluster(tmp_path, nodes=1) as cluster:
        first, _ = saved(cluster, folder)
        first.rename(folder / "main-1-20991231T000000Z.snap")  # by a wrong clock
        new, error = saved(cluster, folder, "--keep", 1)
        assert names() == {new.name} and error == ""
        # Of another cluster, or perhaps newer.
        spared = {"main-1-20260101T000000Z.snap", "main-1-20991231T000000Z.snap"}
        shutil.copy(past.newest, folder / min(spared))
        (folder / max(spared)).write_text("damaged")
        # A damaged file does not count as one of the two, and no name is used twice.
        new = new.rename(folder / "main-1-20260102T000000Z.snap")
        (folder / "main-1-20260103T000000Z.snap").write_text("damaged")
        newer, error = saved(cluster, folder, "--keep", 2)
        assert names() == {new.name, newer.name, *spared} and "leaves 2 files alone" in error
        assert len({newer, *(saved(cluster, folder)[0] for _ in range(3))}) == 4


@pytest.mark.parametrize("how", ["restored", "founded again"])
def test_follow_goes_on_with_the_next_cluster(tmp_path, folder, restores, how):
    with Cluster(tmp_path, nodes=1) as cluster:
        node = cluster.nodes[1]
        words = ["snapshot", "follow", folder, "--keep", "1", "--timeout", "1s"]
        with Staying(cluster.endpoints(), tmp_path, *words) as follow:
            follow.wait_lines(1)
            with closing(node.client()) as client:
                lost = [client.put(b"k", b"lost").revision for _ in range(20)][-1]
            wait_copied(folder, lost)
            before, _ = saved(cluster, folder)
            suspend(follow.process)
            node.kill()
            shutil.rmtree(node.directory)
            if how == "restored":
                node = cluster.nodes[1] = Restored(cluster, 1)
                run(KVD, "restore", before, "--data-dir", node.directory)
                node.node_id = 2
            node.start()
            cluster.wait_serving()
            follow.process.send_signal(signal.SIGCONT)
            follow.wait_lines(2)
            with closing(node.client()) as other:
                revision = other.put(b"k", b"new").revision
            wait_copied(folder, revision)
    assert restores.revision(folder) == revision
    assert ("several clusters" in restores.warnings) == (how == "founded again")
    assert restores.revision(folder, lost) == lost
    assert [gap["other_cluster"] for gap in listed(folder)["gaps"]] == [True]


def test_follow_notices_that_its_files_are_gone(tmp_path, folder, restores):
    with Cluster(tmp_path, nodes=1) as cluster:
        with Staying(cluster.endpoints(), tmp_path, "snapshot", "follow", folder) as follow:
            follow.wait_lines(1)
            wait_until(lambda: list(folder.glob("*.log")), "the log is there")
            saved(cluster, folder, "--keep", 1)
            follow.wait_lines(2)
            with closing(cluster.nodes[1].client()) as client:
                revision = client.put(b"k", b"v").revision
            wait_copied(folder, revision)
            assert "was deleted; it saves a new backup" in follow.errors()
    assert restores.revision(folder) == revision
