"""`kvd restore` and `kvd inspect` read the snapshots and data directories of real etcds."""

import contextlib
import json
import random
import re
import shutil
import signal
import subprocess
import urllib.request

import pytest

from etcd_releases import RELEASES
from etcd_restore import all_keys, kvd, refusal, restored, save
from etcdapi import Etcd, etcd_server, prefix_end
from etcdctl import ETCDCTL, Etcdctl
from kvcluster import HOST, KVCTL, MIB, PATIENCE_S, kv, wait_until

FAST = "--heartbeat-interval=10", "--election-timeout=100", "--bcrypt-cost=4"


@pytest.fixture(params=RELEASES)
def etcd(request, tmp_path):
    """Returns a function that runs this release on tmp_path/etcd."""
    program = RELEASES[request.param]()
    return lambda *options, **how: etcd_server(tmp_path, *FAST, *options, program=program, **how)


def fill(client):
    """Writes a history with leases, deletions and a compaction. Returns the TTLs by lease."""
    ttls = {client.LeaseGrant(ID=number, TTL=ttl).ID: ttl
            for number, ttl in [(0, 600), (-5, 900), (7, 9_000_000_000)]}
    draw = random.Random(1)
    for turn in range(40):
        client.Txn(success=[{"request_put": {
            "key": b"key/%d" % number, "value": draw.randbytes(draw.choice([0, 9, 200, 5000])),
            "lease": draw.choice([0, 0, *ttls])}} for number in draw.sample(range(1500), 100)])
        prefix = b"key/%d" % draw.randrange(10, 150)
        revision = client.DeleteRange(key=prefix, range_end=prefix_end(prefix)).header.revision
        if turn == 20:
            client.Compact(revision=revision, physical=True)
    for key in b"\0", b"\xff\xff\xff", b"k" * 32768, b"digits":
        client.Put(key=key, value=b"42")
    client.Put(key=b"large", value=draw.randbytes(MIB))
    return ttls


def leases_of(client):
    found = (client.LeaseTimeToLive(ID=each.ID, keys=True) for each in client.LeaseLeases().leases)
    return {lease.ID: (lease.grantedTTL, sorted(lease.keys)) for lease in found}


def cluster_version(port):
    """A new etcd may serve requests for some seconds before it has one."""
    with urllib.request.urlopen(f"http://{HOST}:{port}/version", timeout=PATIENCE_S) as answer:
        return json.load(answer)["etcdcluster"]


def test_keys_and_leases_equal_those_of_etcd(etcd, tmp_path):
    with etcd() as port, Etcd(port) as old:
        fill(old)
        version = old.Status().version[:3]
        wait_until(lambda: cluster_version(port).startswith(version), "etcd stores its version")
        snapshot, keys, leases = save(port, tmp_path), all_keys(old), leases_of(old)
        later = [old.Put(key=b"later").header.revision for _ in range(3)]
    description = kvd("inspect", "snapshot", snapshot).stdout
    assert f"a snapshot of etcd {version}, its SHA-256 matches" in description
    assert f"revision {later[0] - 1}," in description and f"keys: {len(keys)} of" in description
    with restored(snapshot, tmp_path) as node, node.connect(Etcd) as new:
        assert node.restore.stderr == "" and node.restore.stdout.startswith(description)
        assert all_keys(new) == keys and leases_of(new) == leases
        for revision in keys[5].mod_revision, later[-1]:
            assert "compacted" in new.error("Range", key=b"later", revision=revision)[1]
            with new.stream("Watch") as watch:
                watch.send(create_request={"key": b"later", "start_revision": revision + 1})
                assert watch.receive().created and watch.receive().compact_revision > later[-1]
        # A client that has read a key from etcd can still update it.
        key = keys[5]
        done = new.Txn(compare=[{"key": key.key, "target": "MOD",
                                 "mod_revision": key.mod_revision}],
                       success=[{"request_put": {"key": key.key}}])
        assert done.succeeded and 10**9 < done.header.revision < 10**14
        [now] = new.Range(key=key.key).kvs
        assert (now.create_revision, now.version) == (key.create_revision, key.version + 1)
        new.LeaseRevoke(ID=-5)
        assert leases[-5][1] and not set(leases[-5][1]) & {each.key for each in all_keys(new)}


def test_users_get_their_passwords_by_the_named_command(etcd, tmp_path):
    with etcd() as port:
        old = Etcdctl([port])
        for line in ["role add root", "role add app", "role add all", "put app/a 1",
                     "role grant-permission app readwrite --prefix app/",
                     "role grant-permission app read one", "role grant-permission app write b d",
                     "role grant-permission app read --from-key x",
                     "user add root:old", "user add app:old", "user add default:old",
                     "user grant-role root root", "user grant-role app app",
                     "user grant-role default root"]:
            old(line)
        with Etcd(port) as client:
            client.RoleGrantPermission(name="all", perm={"key": b"\0", "range_end": b"\0"})
        questions = "role list", "role get app", "role get all", "user get app", "user get root"
        answers = [old(question) for question in questions]
        old("auth enable")
        snapshot = save(port, tmp_path, "--user=root:old")
    with restored(snapshot, tmp_path) as node, node.connect(Etcd) as nobody:
        assert 'user "default" is skipped' in node.restore.stderr
        assert "user name is empty" in nobody.error("Range", key=b"app/a")[1]
        for name in "root", "app", "default":
            for password in "old", "":
                assert "authenticat" in nobody.error("Authenticate", name=name,
                                                     password=password)[1]
        *command, name = re.search(r"^    kvctl (.*)", node.restore.stdout, re.M)[1].split()
        (tmp_path / "password").write_text("new")
        for user in name, "app":
            subprocess.run([KVCTL, *command, user, "--new-password-file", tmp_path / "password"],
                           check=True, timeout=PATIENCE_S)
        with contextlib.closing(node.admin()) as admin:
            assert all(user.by_certificate
                       for user in admin.call(user_list=kv.UserList()).user_list.users)
        root = Etcdctl([node.ports["client"]], "--user=root:new")
        assert [root(question) for question in questions] == answers
        assert root("user list") == "app\nroot\n"
        app = Etcdctl([node.ports["client"]], "--user=app:new")
        assert app("get app/a") == "app/a\n1\n" and app("put c 1") == "OK\n"
        assert "permission denied" in app.error("put one 1")


def test_a_snapshot_without_its_checksum_is_cut(etcd, tmp_path):
    with etcd() as port:
        snapshot = save(port, tmp_path)
    snapshot.write_bytes(snapshot.read_bytes()[:-32])
    assert "a snapshot without its SHA-256" in refusal(snapshot, tmp_path, 5)
    assert "has no checksum" in kvd("inspect", "snapshot", snapshot.rename(tmp_path / "db")).stderr


def test_a_stopped_member_is_restored(etcd, tmp_path):
    with etcd(ends_by=signal.SIGTERM) as port, Etcd(port) as old:
        fill(old)
        assert "etcd is running" in refusal(tmp_path / "etcd", tmp_path, 3)
        # etcd 3.4 stores these without a new consistent index.
        old.Compact(revision=old.Status().header.revision, physical=True)
        old.LeaseGrant(TTL=700)
        keys, leases = all_keys(old), leases_of(old)
    paths = "etcd", "etcd/member/", "etcd/member/snap", "etcd/member/snap/db"
    for path in paths:
        done = kvd("inspect", "snapshot", tmp_path / path)
        [warning] = done.stderr.splitlines()
        assert f"keys: {len(keys)} of" in done.stdout and "has no checksum" in warning
    with restored(tmp_path / "etcd", tmp_path) as node, node.connect(Etcd) as new:
        assert "has no checksum" in node.restore.stderr
        assert all_keys(new) == keys and leases_of(new) == leases


def test_a_killed_member_with_a_newer_log_is_refused(etcd, tmp_path):
    with etcd(ends_by=signal.SIGTERM) as port, Etcd(port) as old:
        old.Put(key=b"stored")
    with etcd("--backend-batch-interval=1h") as port, Etcd(port) as old:
        old.Put(key=b"only in the log")
    error = refusal(tmp_path / "etcd", tmp_path, 2)
    assert "log has changes" in error and "etcdctl snapshot save" in error
    shutil.copy(tmp_path / "etcd/member/snap/db", tmp_path)
    with restored(tmp_path / "db", tmp_path) as node, node.connect(Etcd) as new:
        assert "last writes may be missing" in node.restore.stderr
        assert [each.key for each in all_keys(new)] == [b"stored"]


def test_a_directory_that_etcd_has_restored_is_read_and_its_leases_expire(tmp_path):
    with etcd_server(tmp_path, *FAST) as port, Etcd(port) as old:
        old.Put(key=b"stays")
        lease = old.LeaseGrant(TTL=3).ID
        old.Put(key=b"leased", lease=lease)
        snapshot = save(port, tmp_path)
    subprocess.run([ETCDCTL, "snapshot", "restore", snapshot, "--data-dir", tmp_path / "again"],
                   check=True)
    with restored(tmp_path / "again", tmp_path) as node, node.connect(Etcd) as new:
        wait_until(lambda: [each.key for each in all_keys(new)] == [b"stays"], "the lease expires")


def test_large_values_stay_writable(tmp_path):
    with etcd_server(tmp_path, *FAST, "--max-request-bytes=10000000") as port, Etcd(port) as old:
        old.Put(key=b"large", value=bytes(8 * MIB))
        old.Put(key=b"larger", value=bytes(8 * MIB + 1))
        old.Put(key=b"long" * 20000)
        error = refusal(save(port, tmp_path), tmp_path, 2)
        assert "no value above 8 MiB" in error and '2, such as "larger"' in error
        old.DeleteRange(key=b"larger", range_end=b"m")
        snapshot, keys = save(port, tmp_path), all_keys(old)
    with restored(snapshot, tmp_path) as node, node.connect(Etcd) as new:
        assert "may write up to 8 MiB" in node.restore.stderr and all_keys(new) == keys
        new.Put(key=b"large", value=b"x" * 8 * MIB)
