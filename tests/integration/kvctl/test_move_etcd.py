"""What kvctl import does for the clients of an etcd: revisions, users, and a kvd as the source."""

import base64
import json

import pytest

from certs import Authority
from configcase import ctl
from etcdapi import Etcd, etcd_server
from importer import Importer
from kvcluster import HOST, Cluster, kv, wait_until

FAST = "--heartbeat-interval=10", "--election-timeout=100", "--bcrypt-cost=4"
NOT_RAISED = "the revision is not raised"


@pytest.fixture
def old(tmp_path):
    with etcd_server(tmp_path, *FAST) as port, Etcd(port) as client:
        client.words = "--from-etcd", f"{HOST}:{port}"
        yield client


@pytest.fixture
def empty(tmp_path):
    with Cluster(tmp_path, nodes=1) as cluster:
        cluster.kvctl("protect", "k")
        cluster.kvctl("protect", "followed")
        yield cluster


@pytest.fixture
def new(empty):
    with empty.nodes[1].connect(Etcd) as client:
        yield client


@pytest.fixture
def move(empty, tmp_path):
    return Importer(empty, tmp_path)


def advance(client):
    """Writes the key k several times, and returns the last revision."""
    return [client.Put(key=b"k", value=b"%d" % i) for i in range(20)][-1].header.revision


def assert_above(new, revision):
    assert new.Range(key=b"k").kvs[0].mod_revision > revision
    assert "compacted" in new.error("Range", key=b"k", revision=revision)[1]
    with new.stream("Watch") as watch:
        watch.send(create_request={"key": b"k", "start_revision": revision + 1})
        assert watch.receive().created and watch.receive().compact_revision > revision


def enable_users(cluster, folder):
    """Returns the login of a user with all rights but those of root."""
    (folder / "password").write_text("secret")
    for line in ("role add app --operate", "role grant app readwrite --all",
                 "user add app --role app --new-password-file -",
                 "user add root --role root --new-password-file -",
                 "auth on --user root --password-file -"):
        code, _, errors = ctl(cluster.endpoints(), *line.split(), stdin="secret")
        assert code == 0, errors
    return "--user", "app", "--password-file", folder / "password"


def test_an_empty_cluster_stays_above_a_source_that_moves_on(old, new, move):
    advance(old)
    with move.following(*old.words) as process:
        process.wait_lines(1)
        old.Put(key=b"followed")
        wait_until(lambda: new.Range(key=b"followed").kvs, "the change follows")
    revision = advance(old)
    assert move(*old.words)[1] == ""
    assert_above(new, revision)


def test_a_cluster_with_keys_needs_the_flag(old, new, move):
    revision = advance(old)
    own = new.Put(key=b"own").header.revision
    words = *old.words, "--prefix", "k"
    assert f"{NOT_RAISED} above the source's {revision}" in move(*words)[1]
    assert new.Range(key=b"own", revision=own).header.revision < revision
    with new.stream("Watch") as watch:
        watch.send(create_request={"key": b"k"})
        assert watch.receive().created
        assert move(*words, "--raise-revision")[1] == ""
        response = watch.receive()
        assert response.events or response.compact_revision
    assert_above(new, revision)
    assert move(*words, "--raise-revision") == ("1 keys: 0 created, 0 changed, 0 deleted\n", "")


def test_an_import_suggests_protection(old, empty, move):
    for key in b"/vault/core/a", b"/vault/core/audit", b"/vault/sys/b":
        old.Put(key=key)
    assert move(*old.words)[1].endswith("run kvctl protect /vault/\n")
    empty.kvctl("protect", "/vault/")
    assert move(*old.words)[1] == ""
    old.Put(key=b"memcached/host")
    assert "a full store evicts" in move(*old.words)[1]


def test_only_root_raises_the_revision(old, empty, move, tmp_path):
    advance(old)
    login = enable_users(empty, tmp_path)
    assert "the role root" in move(*old.words, *login, "--raise-revision", code=4)[1]
    output, errors = move(*old.words, *login)
    assert "1 created" in output and NOT_RAISED in errors and "the role root" in errors


def test_an_export_of_etcdctl_raises_the_revision(new, move):
    def export(revision):
        pairs = [{"key": base64.b64encode(key).decode(), "lease": 255} for key in (b"k", b"l/ff")]
        header = {"cluster_id": 1, "revision": revision}
        return json.dumps({"header": header, "kvs": pairs}).encode()

    move("-", "--dry-run", stdin=export(3083))
    assert new.Range(key=b"k").header.revision == 1
    assert "left out 1 key with a lease" in move("-", stdin=export(3083))[1]
    assert_above(new, 3083)
    assert NOT_RAISED in move("-", stdin=export(2**40))[1]
    move("-", "--raise-revision", stdin=export(2**40))
    assert new.Range(key=b"k").header.revision > 2**40
    assert "at most" in move("-", "--raise-revision", stdin=export(2**63 - 1), code=4)[1]
    assert "needs --from-etcd" in move("-", "--raise-revision", stdin=b"a: b", code=1)[1]


def test_the_first_revision_stays_the_empty_store(empty, new, move):
    export = {"header": {"cluster_id": 1, "revision": 3083},
              "kvs": [{"key": base64.b64encode(b"k").decode(), "value": "dg=="}]}
    move("-", stdin=json.dumps(export).encode())
    revision = new.Range(key=b"k").kvs[0].mod_revision
    assert_above(new, 3083)
    with new.stream("Watch") as watch:
        watch.send(create_request={"key": b"k", "start_revision": 1})
        assert watch.receive().created and watch.receive().events[0].kv.mod_revision == revision

    def kvctl(line):
        return ctl(empty.endpoints(), *line.split())

    assert kvctl("snapshot take")[0] == 0
    empty.nodes[1].kill()
    empty.nodes[1].start()
    empty.wait_serving()
    for start in 1, 2:
        code, output, errors = kvctl(f"watch --all --rev {start} --count 1 --json")
        assert code == 0 and str(revision) in output, errors
    for line in "watch --all --rev 3 --count 1", "get k --at 2", f"get k --at {revision - 2}":
        assert "COMPACTED" in kvctl(line)[2]
    assert kvctl("range --all --at 1") == (0, "", "")
    assert kvctl("count --all --at 1") == (0, "0\n", "")
    assert kvctl("digest --all --at 1")[0] == kvctl("sort k --at 1")[0] == 0
    assert kvctl("history k") == (0, f"{revision}\t1\tstring\tv\n", "")
    assert kvctl("rollback k --to 1")[1].startswith("0 created, 0 changed, 1 deleted")
    assert kvctl(f"compact {revision + 1}")[0] == 0
    for line in "watch --all --rev 1 --count 1", "get k --at 1":
        assert "COMPACTED" in kvctl(line)[2]


def test_missing_users_and_roles_are_named(old, empty, move, tmp_path):
    for name in "app", "root", "shop":
        old.UserAdd(name=name, password="secret")
        old.RoleAdd(name=name)
        old.UserGrantRole(user=name, role=name)
    old.RoleGrantPermission(name="shop", perm={"key": b"k", "range_end": b"l"})
    old.AuthEnable()

    def errors_of(user, *words):
        login = "--source-user", user, "--source-password-file", "-"
        return move(*old.words, "--prefix", "k", *login, *words, stdin=b"secret")[1]

    errors = errors_of("root")
    assert 'user add: "app" "root" "shop"\n' in errors and 'role add: "app" "shop"\n' in errors
    assert "needs no login" in errors
    errors = errors_of("shop")
    assert "cannot be listed" in errors and "needs no login" in errors
    errors = errors_of("root", "--user", "root", *enable_users(empty, tmp_path)[2:])
    assert errors.count('add: "shop"\n') == errors.count("\n") == 2


def test_keys_of_a_kvd_are_copied_whole_or_refused(empty, new, move, tmp_path_factory):
    def pairs():
        return {pair.key: pair.value for pair in new.Range(key=b"\0", range_end=b"\0").kvs}

    folder = tmp_path_factory.mktemp("source")
    ca = Authority(folder)
    with Cluster(folder, nodes=1, options=["--tls=allow", *ca.node().options()]) as source:
        words = "--from-etcd", source.endpoints()
        for line in ("hset h a b", "put t v --ttl 1h", "setbit b 100000000 1", "incr n", "put s v"):
            assert source.kvctl(*line.split()).returncode == 0
        source.nodes[1].client().call(put=kv.Put(key=b"f", flags=5))
        output, errors = move(*words, code=4)
        assert output.endswith(" 4 refused\n") and pairs() == {b"n": b"1", b"s": b"v"}
        for key, part in ("h", "hash"), ("t", "TTL"), ("b", "long string"), ("f", "flags"):
            assert f"\"{key}\" is not imported: etcd's API does not show its {part}\n" in errors
        with move.following(*words) as process:
            process.wait_lines(1)
            source.kvctl("expire", "s", "1h")
            wait_until(lambda: pairs() == {b"n": b"1"}, "the copy without a TTL is deleted")
            # The import is killed next. Its journal has the deletion once a later round begins.
            source.kvctl("incr", "n")
            wait_until(lambda: pairs() == {b"n": b"2"}, "the next change follows")

        assert f"kvctl -e {source.endpoints()} export --lines | kvctl -e 127.0.0.1:" in errors
        move("--lines", "-", stdin=ctl(source.endpoints(), "export", "--lines")[1].encode())
        password = enable_users(source, folder)[-1]
        login = "--source-user", "app", "--source-password-file", password, "--source-ca", ca.cert
        assert move(*words, *login, code=4)[0].endswith(" 5 refused\n")
        assert ctl(empty.endpoints(), "hget", "h", "a")[1] == "b\n"
