"""Users and files: root-password-file, admin.key, the offline commands, and secrets."""

import base64
import hashlib
import hmac
import re
import struct
import subprocess

import ended
from backups import Restored, restore, run
import pytest
from certs import Authority, client_context
from kvcluster import HELLO, HELLO_REPLY, KVCTL, KVD, REPLY, REQUEST, Cluster, basic, kv
from ports import free_ports
from tls_clients import Frames, Refused, serving
from users import ROOT_PASSWORD, add_user, cluster_with_users, memory_of, ok, who

VERIFIER = b"$argon2id$"
PASSWORDS = {
    name: b"password-of-%s-%s" % (name.encode(), hashlib.md5(name.encode()).hexdigest().encode())
    for name in ("ada", "digest", "hidden", "refused", "stranger", "web", "compressed")
}


def check_config(*options):
    return subprocess.run([KVD, "--check-config", *options], capture_output=True, text=True)


@pytest.mark.parametrize("content", [None, b"", b"\r\n", b"two\nlines", b"x" * 1025])
def test_a_bad_password_file_is_named(tmp_path, content):
    path = tmp_path / "password"
    if content is not None:
        path.write_bytes(content)
    for check in ["--check-config"], []:
        _, error = run(
            KVD, *check, f"--root-password-file={path}", f"--data-dir={tmp_path}/data", code=1
        )
        assert f"root-password-file {path}" in error
        assert (
            "No such file" if content is None else "one line: a password of 1 to 1024 bytes"
        ) in error
    assert not (tmp_path / "data").exists()


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_password_file_means_the_same_to_kvd_and_kvctl(tmp_path, encoding):
    content = "thé and cake\r\n\r\n".encode(encoding)
    with cluster_with_users(tmp_path, nodes=1, password_file=content) as cluster:
        ok(cluster.nodes[1].user("root", "thé and cake".encode()).put(b"k", b"v"))
        words = ["-e", cluster.endpoints(), "--user=root", "--password-file=-", "put", "k", "-"]
        line = "thé and cake\r\n".encode(encoding)
        subprocess.run([KVCTL, *words], input=line + b"rest", check=True)
        assert ok(cluster.nodes[1].admin().get(b"k")).get.kv.value == b"rest"


def test_a_blank_after_the_password_is_a_warning(tmp_path):
    (tmp_path / "password").write_bytes(b"secret \n")
    result = check_config(f"--root-password-file={tmp_path}/password")
    assert result.returncode == 0 and "root_password_has_blanks" in result.stderr


def test_listening_beyond_loopback_without_users_is_a_warning(tmp_path):
    (tmp_path / "password").write_bytes(b"x" * 1024 + b"\r\n")
    assert "need no login" in check_config("--client-listen=:4700").stderr
    assert "need no login" not in check_config().stderr
    with_root = check_config("--client-listen=:4700", f"--root-password-file={tmp_path}/password")
    assert with_root.returncode == 0 and "need no login" not in with_root.stderr


def test_an_existing_cluster_gets_its_users_by_commands(tmp_path):
    with Cluster(tmp_path, nodes=1) as cluster:
        node = cluster.nodes[1]
        ok(node.client().put(b"k", b"v"))
        key = node.admin_key()
        assert set(key) == {"address", "secret"}
        node.kill()
        (tmp_path / "password").write_bytes(ROOT_PASSWORD)
        node.start(f"--root-password-file={tmp_path}/password")
        cluster.wait_serving()
        assert node.admin_key()["secret"] != key["secret"]
        client = node.client()
        assert not ok(client.call(user_list=kv.UserList())).user_list.users

        ok(client.call(user_set=kv.UserSet(name="root", password=b"pw", add_roles=["root"])))
        assert client.call(auth_set=kv.AuthSet(mode=kv.AUTH_ON)).code == kv.PERMISSION
        root = node.user("root", b"pw")
        assert root.hello.login.token == b""
        ok(root.call(auth_set=kv.AuthSet(mode=kv.AUTH_ON)))
        assert client.get(b"k").code == kv.UNAUTHENTICATED
        ok(root.get(b"k"))

        node.kill()
        (tmp_path / "password").unlink()
        node.start(f"--root-password-file={tmp_path}/password")
        cluster.wait_serving()
        assert "root_password_file_missing" in node.log.read_text()
        client = node.client()
        assert client.get(b"k").code == kv.UNAUTHENTICATED
        ok(node.admin().call(auth_set=kv.AuthSet(mode=kv.AUTH_OFF)))
        ok(client.get(b"k"))
        assert not (node.directory / "users-on").exists()


def test_the_administrator_needs_no_certificate(tmp_path):
    ca = Authority(tmp_path / "certs")
    options = [
        "--tls=require",
        "--tls-client-cert=require",
        *ca.node().options(),
        "--tls-ca",
        ca.cert,
    ]
    with serving(cluster_with_users(tmp_path, 1), *options) as node:
        assert "fingerprint" not in node.admin_key()
        admin = node.admin()
        add_user(admin, "ada", password=b"pw")
        assert "wants TLS" in admin.call(login=kv.Login(user="ada", password=b"pw")).message
        for login in None, kv.Login(user="ada", password=b"pw"):
            plain = Frames(node)
            plain.send(HELLO, kv.Hello(protocol_version=1, login=login))
            with pytest.raises(Refused, match="wants TLS"):
                plain.answer()
            plain.close()
        secure = Frames(node, client_context(ca, ca.user("any")))
        secure.send(HELLO, kv.Hello(protocol_version=1, login=kv.Login(user="ada", password=b"pw")))
        assert secure.receive(HELLO_REPLY).login.user == "ada"
        secure.close()
        admin.close()


def test_no_node_joins_without_tls_while_users_are_on(tmp_path):
    with cluster_with_users(tmp_path, 1) as cluster:
        ok(cluster.nodes[1].admin().put(b"k", b"v"))
        result = subprocess.run(
            [
                KVD,
                f"--join=127.0.0.1:{cluster.peer_ports[1]}",
                "--cluster=test",
                f"--data-dir={tmp_path}/new",
                "--client-listen=127.0.0.1:0",
                f"--peer-listen=127.0.0.1:{free_ports(1)[0]}",
                "--http-listen=127.0.0.1:0",
                "--redis-listen=127.0.0.1:0",
            ],
            capture_output=True,
            text=True,
            timeout=20,
        )
        assert (
            result.returncode != 0 and "joins only with a certificate" in result.stderr
        ), result.stderr


# ---- secrets


def send_raw(client, body, flags=0):
    client.socket.sendall(struct.pack("<IBBH", len(body), REQUEST, flags, 0) + body)
    return client.receive(REPLY)


def as_lz4(body):
    """One run of literals."""
    assert 15 <= len(body) < 15 + 255
    return struct.pack("<I", len(body)) + bytes([0xF0, len(body) - 15]) + body


def user_set(name, **fields):
    return kv.Request(id=99, user_set=kv.UserSet(name=name, **fields))


@pytest.fixture(scope="module")
def used(tmp_path_factory):
    """Returns a node that has seen secrets in every way, these, and the open connections."""
    with cluster_with_users(
        tmp_path_factory.mktemp("secrets"), 1, ["--log-level=debug", "--wal-segment-size=20MiB"]
    ) as cluster:
        node = cluster.nodes[1]
        root = node.user("root", ROOT_PASSWORD)
        for name in "ada", "web":
            add_user(root, name, password=PASSWORDS[name])
        digest = hashlib.sha256(PASSWORDS["digest"]).digest()
        add_user(root, "digest", password_sha256=digest)
        ok(root.call(snapshot_now=kv.SnapshotNow()))
        ok(
            root.call(
                hash_set=kv.HashSet(key=b"ada/hash", fields=[{"name": b"f", "value": b"in-a-hash"}])
            )
        )
        ada, later, stranger = node.user("ada", PASSWORDS["ada"]), node.client(), node.client()
        ok(ada.put(b"ada/k", b"in-a-string"))
        ok(later.call(login=kv.Login(user="digest", password=PASSWORDS["digest"])))
        assert (
            ada.call(user_set=kv.UserSet(name="root", password=PASSWORDS["refused"])).code
            == kv.PERMISSION
        )
        assert (
            stranger.call(user_set=kv.UserSet(name="root", password=PASSWORDS["stranger"])).code
            == kv.UNAUTHENTICATED
        )
        packing = node.user("root", ROOT_PASSWORD, lz4=True)
        ok(
            send_raw(
                packing,
                as_lz4(
                    user_set("compressed", password=PASSWORDS["compressed"]).SerializeToString()
                ),
                1,
            )
        )
        # Of a oneof the last field counts.
        both = (
            kv.UserSet(name="hidden", password=PASSWORDS["hidden"]).SerializeToString()
            + b"\x20\x01"
        )
        ok(send_raw(root, user_set("").SerializeToString()[:-1] + bytes([len(both)]) + both))
        assert node.http("/metrics", basic("web", PASSWORDS["web"]))[0] == 200
        secrets = [
            ROOT_PASSWORD,
            digest,
            basic("web", PASSWORDS["web"]).encode(),
            *PASSWORDS.values(),
        ]
        yield node, secrets, [root, ada, later, stranger, packing]


def found(secrets, data):
    return [secret for secret in secrets if secret in data]


@pytest.mark.skipif(bool(ended.SANITIZE), reason="a sanitizer maps terabytes")
def test_no_password_stays_in_memory(used):
    node, secrets, _ = used
    try:
        pieces = list(memory_of(node.process))
    except PermissionError:
        pytest.skip("only root may read the memory of a node")
    assert any(b"in-a-string" in piece for piece in pieces)
    # The decoder drops a field that a later one replaces, so the node never sees that password.
    assert {secret for piece in pieces for secret in found(secrets, piece)} <= {PASSWORDS["hidden"]}


def token_secret_of(node):
    """From the AuthSet in the log."""
    log = b"".join(path.read_bytes() for path in (node.directory / "wal").iterdir())
    before = kv.AuthSet(mode=kv.AUTH_ON, token_secret=bytes(32)).SerializeToString()[:-32]
    return log[log.index(before) + len(before) :][:32]


def test_a_token_expires(used):
    node, _, (_, ada, *_) = used
    identity, expires_ms = struct.unpack(">QQ", bytes.fromhex(ada.hello.login.token.decode())[:16])
    for earlier_ms, code in (1, kv.OK), (expires_ms, kv.UNAUTHENTICATED):
        signed = struct.pack(">QQ", identity, expires_ms - earlier_ms)
        token = (signed + hmac.digest(token_secret_of(node), signed, "sha256")).hex().encode()
        assert node.client(login=kv.Login(token=token)).hello.code == code


def test_no_secret_is_in_files_pages_and_answers(used):
    node, secrets, (root, ada, *_) = used
    key = node.admin_key()["secret"]
    secrets = [
        *secrets,
        ada.hello.login.token,
        root.hello.login.token,
        key.encode(),
        bytes.fromhex(key),
    ]
    token_secret = token_secret_of(node)
    with_verifiers = set()
    for path in node.directory.rglob("*"):
        if path.is_file() and path.name != "admin.key":
            assert found(secrets, path.read_bytes()) == [], path
            with_verifiers |= {path.parent.name} if VERIFIER in path.read_bytes() else set()
    assert {"wal"} <= with_verifiers <= {"wal", "snap"}

    told = [
        node.log.read_text(),
        run(KVD, "inspect", "wal", node.directory)[0],
        run(KVD, "inspect", "snapshot", node.directory)[0],
    ]
    told += [node.http(page, basic("root", ROOT_PASSWORD))[1] for page in ("/metrics", "/status")]
    told = [text.encode() for text in told]
    told += [
        ok(root.call(**{name: {}})).SerializeToString()
        for name in ("user_list", "who_am_i", "status", "config_list")
    ]
    assert (
        found([*secrets, VERIFIER, token_secret, token_secret.hex().encode()], b"\n".join(told))
        == []
    )


def assert_has_users(cluster):
    with cluster:
        node = cluster.nodes[1]
        assert who(node.client()) == "UNAUTHENTICATED"
        assert node.user("ada", PASSWORDS["ada"]).get(b"ada/k").get.kv.value == b"in-a-string"
        node.kill()


def test_export_and_restore_work_with_users_on(used, tmp_path):
    node, secrets, (root, *_) = used
    ok(root.call(snapshot_now=kv.SnapshotNow()))
    node.kill()
    backup = max((node.directory / "snap").iterdir())
    for source in backup, node.directory:
        lines = run(KVD, "export", source)[0].encode()
        for value in b"in-a-string", b"in-a-hash":
            assert value in lines or base64.b64encode(value) in lines
        assert found([*secrets, VERIFIER], lines) == []

    assert_has_users(restore(tmp_path / "restored", backup))


def test_a_restarted_node_shows_no_state_from_before_the_users(tmp_path):
    with Cluster(tmp_path, nodes=2, options=["--wal-segment-size=20MiB"]) as cluster:
        node = cluster.leader()
        admin = node.admin()
        ok(admin.put(b"ada/k", b"in-a-string"))
        ok(admin.call(snapshot_now=kv.SnapshotNow()))
        add_user(admin, "ada", password=PASSWORDS["ada"], add_roles=["root"])
        ok(admin.call(auth_set=kv.AuthSet(mode=kv.AUTH_ON)))
        for each in cluster.nodes.values():
            each.kill()
        node.start()
        assert node.admin().get(b"ada/k", serializable=True).get.kv.value == b"in-a-string"
        stranger = node.client()
        assert stranger.hello.cluster_id == 0
        assert stranger.get(b"ada/k", serializable=True).code == kv.NO_LEADER
        assert node.http("/status")[0] == node.http("/status", "Bearer of-before")[0] == 503
        node.kill()

    out, _ = run(
        KVD, "recover", "--data-dir", node.directory, "--force-new-cluster", "--yes-lose", "test"
    )
    assert found([PASSWORDS["ada"], VERIFIER], out.encode()) == []
    alone = Cluster(tmp_path, nodes=1)
    alone.nodes[1] = Restored(alone, 1)
    alone.nodes[1].directory = node.directory
    alone.nodes[1].node_id = int(re.search(r"--node-id (\d+)", out)[1])
    assert_has_users(alone)
