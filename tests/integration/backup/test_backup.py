"""Backups of real clusters: saved by kvctl, restored by kvd, and refused when they are bad."""

import gzip
import json
import os
import re
import subprocess

import pytest

import released
from backups import Restored, restore, run, save
from checksums import crc32c
from kvcluster import KVCTL, KVD, PATIENCE_S, Cluster, kv, wait_until
from peer_tls import TlsCluster, TlsNode
from resp import Resp, decode


@pytest.fixture(scope="module")
def backup(tmp_path_factory):
    """The backup of three nodes with every kind of thing, and what was told to their clients."""
    folder = tmp_path_factory.mktemp("lost")
    told = {}
    with Cluster(folder) as cluster:
        client = cluster.leader().client()
        for number in range(500):
            assert client.put(b"key-%03d" % number, os.urandom(2000)).code == kv.OK
        assert client.put(b"a", b"before").code == kv.OK
        told["lease"] = client.call(lease_grant=kv.LeaseGrant(ttl_ms=60000)).lease_grant.lease_id
        told["session"] = client.call(session_open=kv.SessionOpen()).session_open.session_id
        assert client.call(publish=kv.Publish(topic=b"news", payload=b"old")).code == kv.OK
        follower = cluster.followers()[0]
        out, _ = save(f"127.0.0.1:{follower.ports['client']}", folder / "b.snap")
        told["out"] = out
        # All this is lost.
        told["revision"] = client.put(b"a", b"after").revision
        grant = client.call(lease_grant=kv.LeaseGrant(ttl_ms=60000)).lease_grant
        told["lost_lease"] = grant.lease_id
        told["lost_session"] = client.call(session_open=kv.SessionOpen()).session_open.session_id
        told["cluster"] = client.hello.cluster_id
        client.close()
    return folder / "b.snap", told


def test_a_backup_is_whole_and_private(backup):
    path, told = backup
    assert path.stat().st_mode & 0o777 == 0o600
    assert f"{path.stat().st_size} bytes" in told["out"]
    out, _ = run(KVD, "inspect", "snapshot", path, "--load")
    assert re.search(r"sound\n  loaded: revision \d+, 501 keys of ", out)
    assert run(KVD, "inspect", "snapshot", "--load", path)[0] == out


def test_a_restored_cluster_contradicts_nothing(backup, tmp_path):
    path, told = backup
    with restore(tmp_path / "new", path) as cluster:
        node = cluster.nodes[1]
        assert node.node_id == 4
        client = node.client()
        assert client.hello.cluster_id != told["cluster"]
        assert client.get(b"a").get.kv.value == b"before"
        # Revisions, leases and sessions are none of those that the lost cluster gave.
        assert client.get(b"a", at_revision=told["revision"]).code == kv.COMPACTED
        assert client.put(b"a", b"new").revision > told["revision"] + 10**12
        grant = client.call(lease_grant=kv.LeaseGrant(ttl_ms=60000)).lease_grant
        assert grant.lease_id > told["lost_lease"]
        for session in told["session"], told["lost_session"]:
            stamp = kv.SessionStamp(session_id=session, sequence=1)
            reply = client.call(put=kv.Put(key=b"a", value=b"x"), session=stamp)
            assert reply.code == kv.SESSION_EXPIRED
        opened = client.call(session_open=kv.SessionOpen()).session_open
        assert opened.session_id > told["lost_session"]
        # A lease from before the backup goes on.
        info = client.call(lease_info=kv.LeaseInfo(lease_id=told["lease"]))
        assert info.code == kv.OK
        client.close()
        # All of it is there after another start.
        assert node.terminate() == 0
        node.start()
        cluster.wait_serving()
        client = node.client()
        assert client.get(b"a").get.kv.value == b"new"
        client.close()


def test_scripts_survive_a_failover_a_restart_and_a_restore(tmp_path):
    count = "return redis.call('rpush', 'draws', math.random(1e9) .. redis.call('time')[2])"
    library = f"#!lua name=lib\nredis.register_function('count', function() {count} end)"
    options = ["--redis-listen=127.0.0.1:0"]
    draws = []

    def check(node):
        """Runs both, and finds the draws that other nodes or an earlier process have made."""
        with Resp(("127.0.0.1", node.ports["redis"])) as client:
            assert decode(client.call("EVALSHA", sha1, 0)) == len(draws) + 1
            assert decode(client.call("FCALL", "count", 0)) == len(draws) + 2
            found = decode(client.call("LRANGE", "draws", 0, -1))
        assert found[:-2] == draws
        draws[:] = found

    with Cluster(tmp_path, options=options) as cluster:
        first = cluster.leader()
        with Resp(("127.0.0.1", first.ports["redis"])) as client:
            sha1 = decode(client.call("SCRIPT", "LOAD", count))
            assert decode(client.call("FUNCTION", "LOAD", library)) == b"lib"
        check(first)
        first.kill()
        check(cluster.leader())
        first.start()
        cluster.wait_serving()
        check(first)
        # This backup has what the restarted node has computed from its log.
        save(f"127.0.0.1:{first.ports['client']}", tmp_path / "b.snap")
    restored = restore(tmp_path / "new", tmp_path / "b.snap")
    restored.options = options
    with restored:
        check(restored.nodes[1])


def test_a_certificate_with_the_former_id_gets_a_warning(backup, tmp_path):
    class RestoredTls(Restored, TlsNode):
        node_id = 4

    def warnings():
        return [text for text in node.ask_status().warnings if "id of another node" in text]

    cluster = TlsCluster(tmp_path, nodes=1)
    node = cluster.nodes[1] = RestoredTls(cluster, 1)
    run(KVD, "restore", backup[0], "--data-dir", node.directory)
    with cluster:
        assert len(warnings()) == 1 and node.has_logged("without --node-id")
        assert node.terminate() == 0
        cluster.leaves[1] = cluster.ca.node(4)
        node.start()
        cluster.wait_serving()
        assert warnings() == []


def test_clients_cannot_restore(tmp_path):
    with Cluster(tmp_path, nodes=1) as cluster:
        client = cluster.leader().client()
        status = client.call(status=kv.Status()).status
        command = kv.Restored(now_us=1 << 50, boundary=status.last_index)
        reply = client.call(restored=command)
        assert reply.code == kv.INVALID and "kvd restore" in reply.message
        client.close()


@pytest.mark.parametrize("what", ["cut", "changed", "newer", "text", "missing"])
def test_a_bad_backup_is_refused(backup, tmp_path, what):
    data = bytearray(backup[0].read_bytes())
    path = tmp_path / "bad.snap"
    if what == "cut":
        del data[-1000:]
    elif what == "changed":
        data[len(data) // 2] ^= 1
    elif what == "newer":
        data[8] = 99
        data[60:64] = crc32c(bytes(data[:60])).to_bytes(4, "little")
    elif what == "text":
        data = b"a: 1\n" * 100
    if what != "missing":
        path.write_bytes(data)
    advice = ". Nothing was restored: use another backup"
    code, text = {
        "cut": (5, "it was cut" + advice),
        "changed": (5, "the checksum of a block is wrong" + advice),
        "newer": (4, "is of format 99, this server knows up to 1: upgrade the server"),
        "text": (5, "it does not begin as a snapshot does" + advice),
        "missing": (2, "No such file or directory"),
    }[what]
    _, error = run(KVD, "restore", path, "--data-dir", tmp_path / "new", code=code)
    assert str(path) in error and error.endswith(text + "\n")
    # The directory is as good as new.
    run(KVD, "restore", backup[0], "--data-dir", tmp_path / "new")


@pytest.mark.parametrize(
    "data, way",
    [
        (gzip.compress(b"kvdsnap1"), "gzip -d"),
        (b"\x28\xb5\x2f\xfd", "zstd -d"),
        (bytes(257) + b"ustar", "tar -xf"),
        (b"REDIS0011", "--from-rdb"),
        (b'{"version":1,"revision":5}\n', "import --lines"),
    ],
    ids=["gzip", "zstd", "tar", "redis", "export"],
)
def test_another_format_is_named(tmp_path, data, way):
    path = tmp_path / "backup"
    path.write_bytes(data + bytes(100))
    for words in ["restore", "--data-dir", tmp_path / "new"], ["export"], ["inspect", "snapshot"]:
        _, error = run(KVD, *words, path, code=5)
        assert way in error and "damaged" not in error and "another backup" not in error


def test_a_directory_with_data_is_refused(backup, tmp_path):
    with Cluster(tmp_path, nodes=1) as cluster:
        node = cluster.nodes[1]
        _, error = run(KVD, "restore", backup[0], "--data-dir", node.directory, code=3)
        assert "in use by process" in error
        assert node.terminate() == 0
        before = sorted(node.directory.rglob("*"))
        _, error = run(KVD, "restore", backup[0], "--data-dir", node.directory, code=2)
        assert "is not empty" in error and "give another directory" in error
        assert sorted(node.directory.rglob("*")) == before
        node.start()
        cluster.wait_serving()


def test_an_export_changes_no_file(tmp_path):
    def files():
        return {path: (path.stat().st_mtime_ns, path.stat().st_mode) for path in data.rglob("*")}

    with Cluster(tmp_path, nodes=1) as cluster:
        data = cluster.nodes[1].directory
        run(KVCTL, "-e", cluster.endpoints(), "put", "a", "1")
        assert "in use by process" in run(KVD, "export", data, code=3)[1]
        cluster.nodes[1].kill()
    assert '"key":"a"' in run(KVD, "export", data)[0]
    # A start would mend both.
    (data / "snap").mkdir(exist_ok=True)
    with max((data / "wal").glob("0*")).open("r+b") as segment:
        segment.seek(len(segment.read().rstrip(b"\0")) + 100)
        segment.write(b"torn")
    (data / "snap" / f"{9:016x}-{1:016x}.tmp").write_text("unfinished")
    before = files()
    out, error = run(KVD, "export", data)
    assert '"key":"a"' in out and error == "" and files() == before
    unshare = ["unshare", "--map-root-user", "--mount", "sh", "-ec"]
    mount = 'mount --bind "$0" "$0"; mount -o remount,bind,ro "$0"; '
    if subprocess.run([*unshare, mount, data], capture_output=True).returncode != 0:
        pytest.skip("this host allows no mount namespace")
    assert run(*unshare, mount + '"$1" export "$0"', data, KVD) == (out, "")


def test_an_interrupted_restore_is_no_empty_node(backup, tmp_path):
    folder = tmp_path / "new"
    run(KVD, "restore", backup[0], "--data-dir", folder)
    (folder / "restoring").write_text("\n")
    words = ["--data-dir", folder, "--node-id=4", "--client-listen=127.0.0.1:0"]
    words += ["--peer-listen=127.0.0.1:0", "--http-listen="]
    _, error = run(KVD, *words, code=4)
    assert "interrupted" in error and "kvd restore" in error
    run(KVD, "restore", backup[0], "--data-dir", folder)


def test_backups_of_a_directory(tmp_path):
    folder = tmp_path / "backups"
    folder.mkdir()
    for day in range(1, 6):
        (folder / f"main-1-2026010{day}T000000Z.snap").write_text("old")
    (folder / "main-1-notes.snap").write_text("mine")
    with Cluster(tmp_path, nodes=1) as cluster:
        out, _ = save(cluster.endpoints(), folder, "--keep", 3, "-o", "json")
        told = json.loads(out)
        names = sorted(path.name for path in folder.iterdir())
        assert names == [
            "main-1-20260104T000000Z.snap",
            "main-1-20260105T000000Z.snap",
            os.path.basename(told["file"]),
            "main-1-notes.snap",
        ]
        run(KVD, "inspect", "snapshot", told["file"], "--load")
        # A missing directory is no file name, and nothing else is touched.
        _, error = save(cluster.endpoints(), tmp_path / "none" / "x.snap", code=6)
        assert "none" in error
        save(cluster.endpoints(), tmp_path / "x.snap", "--keep", 3, code=1)


def test_without_a_majority(tmp_path):
    with Cluster(tmp_path) as cluster:
        leader = cluster.leader()
        client = leader.client()
        assert client.put(b"a", b"1").code == kv.OK
        client.close()
        survivor, other = cluster.followers()
        client = survivor.client()
        wait_until(lambda: client.get(b"a", serializable=True).code == kv.OK, "the survivor has it")
        client.close()
        leader.kill()
        other.kill()
        endpoint = f"127.0.0.1:{survivor.ports['client']}"
        path = tmp_path / "b.snap"
        _, error = save(endpoint, path, "--timeout", "1s", code=3)
        assert "leader" in error and not path.exists()
        save(endpoint, path, "--serializable")
        out, _ = run(KVD, "inspect", "snapshot", path, "--load")
        assert ", 1 keys of " in out
        for node in leader, other:
            node.start()
        cluster.wait_serving()


def test_to_a_pipe(backup, tmp_path):
    with restore(tmp_path / "new", backup[0]) as cluster:
        with open(tmp_path / "out", "wb") as out:
            words = [KVCTL, "-e", cluster.endpoints(), "snapshot", "save", "-"]
            subprocess.run(words, stdout=out, check=True, timeout=PATIENCE_S)
        run(KVD, "inspect", "snapshot", tmp_path / "out", "--load")


@pytest.fixture(scope="module")
def stored(tmp_path_factory):
    """What the first release has written."""
    return released.unpack(tmp_path_factory.mktemp("released"))


@pytest.mark.parametrize("name", ["one", "three1"])
def test_a_snapshot_of_the_first_release(stored, tmp_path, name):
    """Its keys are there, with their values, also after another start."""
    for path in sorted((stored / name / "snap").iterdir()):
        lines = run(KVD, "export", path)[0].splitlines()
        with restore(tmp_path / path.name, path) as cluster:
            node = cluster.nodes[1]
            words = ["-e", cluster.endpoints(), "export", "--lines"]
            assert without_time(run(KVCTL, *words)[0]) == without_time("\n".join(lines))
            node.kill()
            node.start()
            cluster.wait_serving()
            assert without_time(run(KVCTL, *words)[0]) == without_time("\n".join(lines))


def without_time(text):
    """Keys with what does not end: other times are shorter at the second look."""
    lines = [json.loads(line) for line in text.splitlines()]
    assert lines[-1]["keys"] == len(lines) - 2
    return {line["key"]: plain(line["value"]) for line in lines[1:-1] if "ttl_ms" not in str(line)}


def plain(value):
    """kvctl writes a text alone where kvd writes {"$string": text}."""
    if isinstance(value, dict) and "$limiter" in value:
        # The time until it is full passes while the node runs. It is near a whole hour.
        return {"$limiter": round(value["$limiter"] / 3_600_000)}
    return value.get("$string", value) if isinstance(value, dict) else value


def test_a_node_of_the_first_release_is_exported(stored):
    """With what came after its older snapshot."""
    older = min((stored / "one" / "snap").iterdir())
    lines = run(KVD, "export", stored / "one")[0].splitlines()
    of_snapshot = run(KVD, "export", older)[0].splitlines()
    assert json.loads(lines[0])["revision"] > json.loads(of_snapshot[0])["revision"]
    out, _ = run(KVD, "recover", "--data-dir", stored / "three1")
    assert out.count("member ") == 3
