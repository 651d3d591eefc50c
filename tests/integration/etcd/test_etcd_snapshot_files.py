"""`kvd restore` with files that the test builds: those of etcd 3.6 and 3.7, and bad ones."""

import gzip
import random
import struct

import pytest

from etcd_files import (BRANCH, LEAF, PAGE, Pages, database, delete, entry, lease, message, put,
                        revision, role, segment, snapshot, user)
from etcd_restore import all_keys, kvd, refusal, restored
from etcdapi import Etcd
from kvcluster import Cluster

KEYS = [put(number, b"key%d" % number) for number in range(2, 40)]
SOUND = snapshot(key=KEYS)
PUT = 4, message((1, b"key"))


def written(folder, data):
    (folder / "file").write_bytes(data)
    return folder / "file"


def changed(data, at, new):
    return data[:at] + new + data[at + len(new):]


def with_branches(build):
    """Returns a db whose bucket "key" has the root page that the function returns."""
    pages = Pages(PAGE)
    return database(pages=pages, key=struct.pack("<QQ", build(pages), 0))


def shared_pages(pages):
    """2^40 ways lead to one empty leaf."""
    number = pages.add(LEAF, [])
    for _ in range(40):
        number = pages.add(BRANCH, [(b"a", number), (b"b", number)])
    return number


@pytest.mark.parametrize("version, page_bytes", [(b"3.6.0", 4096), (b"3.7.0", 65536)])
def test_what_newer_versions_store(tmp_path, version, page_bytes):
    changes = [
        delete(3, b"compacted"),  # an unfinished compaction has removed its put
        put(4, b"again"), delete(5, b"again"), put(6, b"again", b"2", lease=9),
        put(7, b"old", create=2, version=5), put(8, b"orphan", lease=10),
        (revision(5 * 10**13), b"")]  # of etcdutl's --bump-revision
    data = snapshot(version, pages=Pages(page_bytes), key=changes, lease=[lease(9, 600, 1)],
                    meta=[(b"scheduledCompactRev", revision(5 * 10**13 + 1)),
                          (b"finishedCompactRev", revision(2)), (b"confState", b"{}")],
                    alarm=[(message((1, 7), (2, 2)), b"")])
    with restored(written(tmp_path, data), tmp_path) as node, node.connect(Etcd) as new:
        assert f"etcd {version[:3].decode()}," in node.restore.stdout
        assert f"revision {5 * 10**13 + 1}," in node.restore.stdout
        assert '1, such as "orphan"' in node.restore.stderr and "CORRUPT" in node.restore.stderr
        assert [(each.key, each.value, each.create_revision, each.mod_revision, each.version,
                 each.lease) for each in all_keys(new)] == [
            (b"again", b"2", 6, 6, 1, 9), (b"old", b"v", 2, 7, 5, 0), (b"orphan", b"v", 8, 8, 1, 0)]
        assert new.LeaseTimeToLive(ID=9).TTL > 300
        assert 5 * 10**13 + 10**9 < new.Status().header.revision < 10**14


def test_the_settings_are_those_of_a_new_cluster(tmp_path, tmp_path_factory):
    def settings(node):
        lines = node.kvctl("config", "list").stdout.splitlines()
        of_the_node = "data-limit", "history-bytes", "cache-prefix", "epoch"
        return [line.split() for line in lines if not line.startswith(of_the_node)]

    with Cluster(tmp_path_factory.mktemp("new"), nodes=1) as new:
        new.nodes[1].put(b"key")
        with restored(written(tmp_path, snapshot()), tmp_path) as node:
            assert len(settings(node)) > 10 and settings(node) == settings(new.nodes[1])


def test_keys_that_change_after_the_index_is_packed(tmp_path):
    """Values are on both sides of the size up to which the index has them."""
    draw, live, changes = random.Random(1), {}, []
    for number in range(10**13, 10**13 + 60_000):
        key = b"%0100d" % draw.randrange(50_000)
        if key in live and number % 2:
            changes.append(delete(number, key))
            del live[key]
        else:
            live[key] = (draw.randbytes(draw.randrange(130)), draw.randint(1, number),
                         draw.randint(1, 10**6), draw.choice([0, 9]), number)
            changes.append(put(number, key, *live[key][:4]))
    data = snapshot(key=changes, lease=[lease(9, 600)])
    with restored(written(tmp_path, data), tmp_path) as node, node.connect(Etcd) as new:
        assert {each.key: (each.value, each.create_revision, each.version, each.lease,
                           each.mod_revision) for each in all_keys(new)} == live


def test_each_user_and_permission_that_is_lost_is_named(tmp_path):
    many = [b"r%d" % number for number in range(32)]
    roles = [role(b"a b"), role(b"wide", *((0, b"k%d" % n) for n in range(257)), (0, b"b", b"a")),
             *map(role, many)]
    users = [user(b"root", *many, b"root"), user(b"J\xc3\xb6rg\x1b"), user(b"a\0b"),
             user(b"app", b"a b", b"wide")]
    data = snapshot(authRoles=roles, authUsers=users, auth=[(b"authEnabled", b"\1")])
    errors = kvd("restore", written(tmp_path, data), "--data-dir", tmp_path / "new").stderr
    assert errors.isascii() and "\x1b" not in errors
    assert [line.split(": ")[2] for line in errors.splitlines()] == [
        'role "a b" is skipped', 'role "wide" lacks its permission for "k256"',
        'role "wide" lacks its permission for "b"', r'user "J\xc3\xb6rg\x1b" is skipped',
        r'user "a\x00b" is skipped', 'user "app" lacks its role "a b"',
        'user "root" lacks its role "r31"']


BAD = {
    "empty": (b"", 5, "cut"),
    "text": (b"a: 1\n" * 1000, 5, "does not begin as a snapshot does"),
    "gzip": (gzip.compress(SOUND), 5, "gzip -d"),
    "cut in the head": (SOUND[:50], 5, "it is cut off"),
    "cut at a page": (SOUND[:4 * PAGE], 5, "it is cut off: it has 4 of its"),
    "cut in the checksum": (SOUND[:-1], 5, "31 bytes follow its pages"),
    "a line more": (SOUND + b"\n", 5, "33 bytes follow its pages"),
    "altered value": (SOUND.replace(b"key17", b"key71"), 5, "SHA-256 does not match"),
    "altered checksum": (SOUND[:-4] + bytes(4), 5, "SHA-256 does not match"),
    "no first page": (changed(SOUND, 0, bytes(PAGE)), 5, "meta page 0 is damaged"),
    "second meta page": (changed(SOUND[:-32], PAGE + 64, b"\1"), 5, "meta page 1 is damaged"),
    "fewer elements": (changed(SOUND[:-32], 2 * PAGE + 10, b"\3"), 5, "page 2 is damaged"),
    "zeroed page": (changed(SOUND[:-32], 3 * PAGE, bytes(PAGE)), 5, "page 3 is damaged"),
    "cycle": (with_branches(lambda pages: pages.add(BRANCH, [(b"a", 2)])), 5, "cycle"),
    "shared pages": (with_branches(shared_pages), 5, "cycle"),
    "no such page": (with_branches(lambda pages: 2**60), 5, "does not exist"),
    "disorder": (with_branches(lambda pages: pages.add(LEAF, KEYS[1::-1])), 5, "out of order"),
    "other revision": (snapshot(key=[(revision(9), KEYS[0][1])]), 5, "revision 9 at byte"),
    "other lease": (snapshot(lease=[(bytes(8), lease(1, 5)[1])]), 5, "a lease at byte"),
    "no root": (snapshot(auth=[(b"authEnabled", b"\1")]), 5, "no user with the role root"),
    "another program": (database(key=None), 5, "without etcd's bucket"),
    "bbolt 3": (snapshot(form=3), 4, "bbolt's format 3"),
    "etcd 3.3": (snapshot(b"3.3.0"), 4, '"3.3.0", and kvd reads those of 3.4 to 3.7. Upgrade'),
    "etcd 3.8": (snapshot(b"3.8.0"), 4, '"3.8.0", and kvd reads those of 3.4 to 3.7. Use a newer'),
    "etcd 3.40": (snapshot(b"3.40.0"), 4, '"3.40.0"'),
    "storage 4.0": (snapshot(meta=[(b"storageVersion", b"4.0.0")]), 4, '"4.0.0"'),
}


@pytest.mark.parametrize("case", BAD)
def test_a_bad_file_is_refused_with_the_cause(tmp_path, case):
    data, code, cause = BAD[case]
    path = written(tmp_path, data)
    error = refusal(path, tmp_path, code)
    assert cause in error and str(path) in error
    kvd("inspect", "snapshot", path, code=code)


def test_an_empty_db_of_a_member_is_named(tmp_path):
    (tmp_path / "member" / "snap").mkdir(parents=True)
    (tmp_path / "member" / "snap" / "db").touch()
    assert "member/snap/db: it is cut off" in refusal(tmp_path, tmp_path, 5)


def test_other_commands_name_the_restore(tmp_path):
    path = written(tmp_path, SOUND)
    assert "a snapshot of etcd: `kvd restore`" in kvd("export", path, code=5).stderr
    kvd("restore", path, "--shard=1", "--data-dir", tmp_path / "new", code=1)


LONG = segment(entry(11, (3, b"x" * 2000)))
# The db has the entries up to 10, and the lease 5. The segments are listed by their first index.
LOGS = {
    "applied": ({0: segment(entry(10, PUT))}, 0, ""),
    "newer": ({0: segment(entry(10, PUT), entry(11), entry(12, PUT))}, 2, "from entry 12 on"),
    "harmless": ({0: segment(entry(11), entry(12, (7, b"")), entry(13, (1012, b"")),
                             entry(14, (1, 5), (2, b"PUT"), (4, b"v2")), entry(15, (1301, b"")),
                             entry(16, PUT, kind=1), entry(17, (8, message((2, 5)))),
                             entry(18, (9, message((1, 6)))))}, 0, ""),
    "grant": ({0: segment(entry(11, (8, message((2, 6)))))}, 2, "from entry 11 on"),
    "revoke": ({0: segment(entry(11, (9, message((1, 5)))))}, 2, "from entry 11 on"),
    "unknown request": ({0: segment(entry(11, (77, b"")))}, 2, "from entry 11 on"),
    "replaced": ({0: segment(entry(11), entry(12, PUT), entry(11))}, 0, ""),
    "next segment": ({0: b"unread", 9: segment(entry(11, PUT)), 12: b""}, 2, "entry 11"),
    "gap": ({12: segment()}, 2, "from entry 11 on"),
    "state of the leader": ({0: segment((5, message((1, 50))))}, 2, "from entry 11 on"),
    "torn": ({0: changed(LONG, 1024, bytes(512))}, 0, ""),
    "cut": ({0: LONG[:1000]}, 5, "is damaged"),
    "torn earlier": ({0: changed(LONG, 1024, bytes(512)), 12: b""}, 5, "is damaged"),
    "altered": ({0: changed(LONG, 1024, b"y")}, 5, "is damaged"),
    "elsewhere": ({}, 0, "log is not beside it"),
}


@pytest.mark.parametrize("case", LOGS)
def test_the_log_of_a_member(tmp_path, case):
    segments, code, text = LOGS[case]
    for name in "snap", "wal":
        (tmp_path / name).mkdir()
    (tmp_path / "snap" / "db").write_bytes(database(index=10, lease=[lease(5, 60)]))
    for sequence, (index, data) in enumerate(segments.items()):
        (tmp_path / "wal" / f"{sequence:016x}-{index:016x}.wal").write_bytes(data)
    lines = kvd("inspect", "snapshot", tmp_path, code=code).stderr.splitlines()
    assert len(lines) == 1 + bool(text) and text in lines[-1]
