"""Logins on the client and HTTP ports of three nodes that began with root-password-file."""

import collections
import contextlib
import hashlib
import select
import signal
import socket
import struct
import time
import types

import pytest
from certs import Authority, client_context
from kvcluster import (
    GOODBYE,
    HELLO,
    HELLO_REPLY,
    HOST,
    PATIENCE_S,
    REPLY,
    REQUEST,
    Client,
    basic,
    kv,
    wait_until,
)
from tls_clients import Frames, Http
from users import ROOT_PASSWORD, add_user, cluster_with_users, ok, who

WRONG = "wrong name or password"
LOG_IN = "log in first: this cluster has users (kvctl --user NAME)"
ENDED = "this login has ended: log in again"


@pytest.fixture(scope="module")
def rig(tmp_path_factory):
    directory = tmp_path_factory.mktemp("login")
    ca = Authority(directory / "certs")
    options = [
        "--net-threads=2",
        "--wal-segment-size=20MiB",
        "--tls=allow",
        *ca.node().options(),
        "--tls-ca",
        ca.cert,
    ]
    # As an editor on Windows writes it.
    with cluster_with_users(
        directory, 3, options, b"\xef\xbb\xbf" + ROOT_PASSWORD + b"\r\n"
    ) as cluster:
        leader = cluster.leader()
        node, other = [each for each in cluster.nodes.values() if each is not leader]
        root = leader.user("root", ROOT_PASSWORD)
        ok(root.hello)
        yield types.SimpleNamespace(
            cluster=cluster, leader=leader, node=node, other=other, root=root, ca=ca
        )


class Trying(Client):
    """Has sent its hello, and not waited for the reply."""

    def __init__(self, node, source=HOST, **login):
        self.socket = socket.create_connection(
            (HOST, node.ports["client"]), PATIENCE_S, (source, 0)
        )
        self.last_id = 0
        self.send(HELLO, kv.Hello(protocol_version=1, login=kv.Login(**login)))

    def outcome(self):
        reply = self.receive()
        return kv.Code.Name(reply.code), reply.message


@contextlib.contextmanager
def stopped(node):
    node.signal(signal.SIGSTOP)
    try:
        yield
    finally:
        node.signal(signal.SIGCONT)


def by_token(node, token):
    return node.client(login=kv.Login(token=token))


def by_certificate(rig, leaf, **login):
    client = Frames(rig.node, client_context(rig.ca, leaf))
    client.send(HELLO, kv.Hello(protocol_version=1, login=kv.Login(**login) if login else None))
    client.hello = client.receive(HELLO_REPLY)
    return client


def change(rig, name, **fields):
    """Returns when rig.node has applied the change."""
    ok(rig.root.call(user_set=kv.UserSet(name=name, **fields)))
    assert who(rig.node.admin()) == ""


def fields(message):
    return {field.name for field, _ in message.ListFields()}


def log_of(node):
    return b"".join(path.read_bytes() for path in (node.directory / "wal").iterdir())


# ---- strangers


def test_each_node_begins_with_users_on(rig):
    for node in rig.cluster.nodes.values():
        me = ok(node.user("root", ROOT_PASSWORD).call(who_am_i=kv.WhoAmI())).who_am_i
        assert me.mode == kv.AUTH_ON and list(me.user.roles) == ["root"]


def test_a_hello_tells_a_stranger_nothing(rig):
    assert fields(rig.node.client().hello) == {"protocol_version", "limits"}
    known = rig.node.user("root", ROOT_PASSWORD).hello
    assert {"cluster_id", "node_id", "leader_address", "server_version", "login"} <= fields(known)
    assert rig.node.client().hello.limits.reply_bytes > known.limits.reply_bytes


def test_every_command_needs_a_login(rig):
    ids = 0x5EED5EED << 7
    mark = kv.Request(id=ids).SerializeToString()
    commands = [field.name for field in kv.Request.DESCRIPTOR.oneofs_by_name["command"].fields]
    requests = [kv.Request(**{name: {}}) for name in commands if name != "login"]
    requests += [
        kv.Request(),
        kv.Request(put=kv.Put(key=b"k")),
        kv.Request(put=kv.Put(key=b"k", value=bytes(2 << 20))),
        kv.Request(get=kv.Get(key=b"k"), serializable=True),
        kv.Request(identity=1, put=kv.Put(key=b"k")),
        kv.Request(user_set=kv.UserSet(name="root", password=b"mine")),
    ]
    for node in rig.leader, rig.node:
        stranger = node.client()
        for request in requests:
            request.id = ids
            stranger.send(REQUEST, request)
            answer = stranger.receive()
            assert (answer.code, answer.message) == (
                kv.UNAUTHENTICATED,
                LOG_IN,
            ), request.WhichOneof("command")
            assert fields(answer) <= {"id", "code", "message", "hint", "end"} and not fields(
                answer.hint
            )
    last = kv.Request(id=ids, put=kv.Put(key=b"of-root"))
    rig.root.send(REQUEST, last)
    ok(rig.root.receive(REPLY))
    wait_until(
        lambda: last.SerializeToString() in log_of(rig.leader), "the write of root is in the log"
    )
    assert log_of(rig.leader).count(mark) == 1


def test_an_identity_cannot_be_forged(rig):
    add_user(rig.root, "forger", password=b"pw")
    put = kv.Put(key=b"not-mine")
    as_administrator, as_nobody = b"\x28\x01", b"\x28\x00"
    for node in rig.leader, rig.node:
        client = node.user("forger", b"pw")
        assert client.call(identity=1, put=put).code == kv.INVALID
        assert client.call(txn=kv.Txn(then=[kv.Request(identity=1, put=put)])).code == kv.INVALID
        for fields_sent, code in (as_nobody + as_administrator, kv.INVALID), (
            as_administrator + as_nobody,
            kv.PERMISSION,
        ):
            body = fields_sent + kv.Request(id=9, put=put).SerializeToString()
            client.socket.sendall(struct.pack("<IBBH", len(body), REQUEST, 0, 0) + body)
            assert client.receive(REPLY).code == code
        ok(client.put(b"forger/k", b"v"))
    for node in rig.cluster.nodes.values():
        assert node.admin().get(b"not-mine").code == kv.NOT_FOUND
        assert node.admin().get(b"forger/k").get.kv.version == 2


def test_the_user_default_stands_for_clients_without_a_login(rig):
    client = rig.node.client()
    add_user(rig.root, "default")
    try:
        change(rig, "default")
        assert who(client) == "default"
        ok(client.put(b"default/k", b"v"))
        assert client.put(b"k", b"v").code == kv.PERMISSION
    finally:
        change(rig, "default", enabled=False)
    assert who(client) == "UNAUTHENTICATED"


# ---- passwords


def test_wrong_logins_get_one_late_answer(rig):
    add_user(rig.root, "ada", password=b"right")
    add_user(rig.root, "disabled", password=b"right", enabled=False)
    add_user(rig.root, "passwordless")
    client = rig.node.user("ada", b"right")
    began = time.monotonic()
    tries = [
        Trying(rig.node, user=name, password=password)
        for name, password in (
            ("ada", b"wrong"),
            ("ada", hashlib.sha256(b"right").digest()),
            ("unknown", b"right"),
            ("", b"right"),
            ("disabled", b"right"),
            ("passwordless", b"right"),
            ("root", b"right"),
        )
    ]
    client.send_request(login=kv.Login(user="root", password=b"wrong"))
    client.send_request(who_am_i=kv.WhoAmI())
    select.select([each.socket for each in tries], [], [], PATIENCE_S)
    assert time.monotonic() - began > 0.9
    for each in tries:
        assert each.outcome() == ("UNAUTHENTICATED", WRONG)
        assert each.socket.recv(1) == b""
    assert client.receive(REPLY).message == WRONG
    assert client.receive(REPLY).who_am_i.user.name == "ada"


@pytest.mark.parametrize("fields, code", [({"logout": True}, "OK"),
                                          ({"no_password": True}, "UNAUTHENTICATED")])
def test_a_change_during_the_hash_refuses_only_a_password_that_is_gone(rig, fields, code):
    name = f"during-{code}"
    add_user(rig.root, name, password=b"right")
    guesses = [Trying(rig.leader, user=name, password=b"%d" % i) for i in range(40)]
    right = Trying(rig.leader, user=name, password=b"right")
    ok(rig.root.call(who_am_i=kv.WhoAmI()))
    ok(rig.root.call(user_set=kv.UserSet(name=name, **fields)))
    outcome = right.outcome()[0]
    # On a slow disk the hash may end before the change.
    assert outcome == code or (outcome, who(right)) == ("OK", "UNAUTHENTICATED")
    assert {guess.outcome()[0] for guess in guesses} == {"UNAUTHENTICATED"}


@pytest.mark.parametrize(
    "login",
    [
        {},
        {"user": "root"},
        {"password": b"p", "token": b"t"},
        {"password": bytes(1025)},
        {"user": "u" * 129, "password": b"p"},
    ],
)
def test_a_malformed_login_is_invalid(rig, login):
    assert Trying(rig.node, **login).outcome()[0] == "INVALID"
    client = rig.node.client()
    assert client.call(login=kv.Login(**login)).code == kv.INVALID
    assert who(client) == "UNAUTHENTICATED"


def test_a_login_counts_for_the_requests_after_it(rig):
    add_user(rig.root, "bob", password_sha256=hashlib.sha256(b"pw").digest())
    client = rig.node.client()
    client.send_request(who_am_i=kv.WhoAmI())
    client.send_request(login=kv.Login(user="bob", password=b"pw"))
    client.send_request(who_am_i=kv.WhoAmI())
    before, login, after = (client.receive(REPLY) for _ in range(3))
    assert (before.code, login.login.user, after.who_am_i.user.name) == (
        kv.UNAUTHENTICATED,
        "bob",
        "bob",
    )


def test_a_follower_knows_a_user_that_was_just_enabled(rig):
    add_user(rig.root, "new", password=b"pw", enabled=False)
    with stopped(rig.node):
        ok(rig.root.call(user_set=kv.UserSet(name="new", enabled=True)))
        trying = Trying(rig.node, user="new", password=b"pw")
    assert trying.outcome() == ("OK", "")


def test_a_new_password_ends_logins_and_tokens(rig):
    add_user(rig.root, "eve", password=b"old")
    client = rig.node.user("eve", b"old")
    token = client.hello.login.token
    assert 0 < client.hello.login.token_ttl_ms <= 3600000
    elsewhere = by_token(rig.other, token)
    assert who(elsewhere) == "eve" and elsewhere.hello.login.token == token
    assert client.call(user_set=kv.UserSet(name="root", password=b"mine")).code == kv.PERMISSION
    ok(client.call(user_set=kv.UserSet(name="eve", password=b"new")))
    old = Trying(rig.node, user="eve", password=b"old")
    for each in client, elsewhere:
        assert each.put(b"eve/k", b"v").message == ENDED
    assert by_token(rig.other, token).hello.message == ENDED
    ok(client.call(login=kv.Login(user="eve", password=b"new")))
    ok(client.put(b"eve/k", b"v"))
    assert old.outcome() == ("UNAUTHENTICATED", WRONG)


def test_a_token_cannot_be_changed_and_ends_with_the_secret(rig):
    add_user(rig.root, "tom", password=b"pw")
    token = rig.node.user("tom", b"pw").hello.login.token
    for forged in (
        rig.root.hello.login.token[:32] + token[32:],
        token[:16] + b"7" + token[17:],
        token[:-1],
        token + b"0",
    ):
        assert by_token(rig.node, forged).hello.code == kv.UNAUTHENTICATED
    ok(by_token(rig.node, token).hello)
    ok(rig.root.call(auth_set=kv.AuthSet(mode=kv.AUTH_ON)))
    assert by_token(rig.node, token).hello.code == kv.UNAUTHENTICATED
    ok(by_token(rig.other, rig.node.user("tom", b"pw").hello.login.token).hello)


def test_a_client_chooses_no_verifier_and_no_secret(rig):
    assert rig.root.call(user_set=kv.UserSet(name="v", verifier="$argon2id$")).code == kv.INVALID
    assert (
        rig.root.call(auth_set=kv.AuthSet(mode=kv.AUTH_ON, token_secret=bytes(32))).code
        == kv.INVALID
    )


def test_requests_after_a_new_password_keep_their_order(rig):
    first = rig.root.send_request(user_set=kv.UserSet(name="brief", password=b"pw"))
    rig.root.send_request(user_delete=kv.UserDelete(name="brief"))
    assert [ok(rig.root.receive(REPLY)).id for _ in range(2)] == [first, first + 1]


def test_guessing_keeps_nobody_out(rig):
    add_user(rig.root, "known", password=b"pw")
    add_user(rig.root, "first-time", password=b"pw")
    token = rig.node.user("known", b"pw").hello.login.token
    with stopped(rig.node):
        guesses = [Trying(rig.node, user="known", password=b"%d" % number) for number in range(70)]
        others = [
            Trying(rig.node, user="known", password=b"pw"),
            Trying(rig.node, token=token),
            Trying(rig.node, "127.0.0.2", user="first-time", password=b"pw"),
        ]
    assert [each.outcome()[0] for each in others] == ["OK"] * 3
    assert collections.Counter(each.outcome()[0] for each in guesses) == {
        "UNAUTHENTICATED": 64,
        "BUSY": 6,
    }


@pytest.mark.parametrize("name", ["rotated", "never-added"])
def test_clients_that_repeat_a_wrong_password_take_no_place(rig, name):
    add_user(rig.root, f"beside-{name}", password=b"pw")
    if name == "rotated":
        add_user(rig.root, name, password=b"new")
    assert Trying(rig.node, user=name, password=b"old").outcome() == ("UNAUTHENTICATED", WRONG)
    with stopped(rig.node):
        stale = [Trying(rig.node, user=name, password=b"old") for _ in range(200)]
        other = Trying(rig.node, user=f"beside-{name}", password=b"pw")
        began = time.monotonic()
    select.select([each.socket for each in stale], [], [], PATIENCE_S)
    assert time.monotonic() - began > 0.9
    assert other.outcome()[0] == "OK"
    assert {each.outcome() for each in stale} == {("UNAUTHENTICATED", WRONG)}


def test_a_refused_password_works_as_soon_as_it_is_right(rig):
    def outcome():
        return Trying(rig.node, user="late", password=b"pw").outcome()[0]

    assert outcome() == "UNAUTHENTICATED"
    add_user(rig.root, "late", password=b"other")
    assert outcome() == "UNAUTHENTICATED"
    ok(rig.root.call(user_set=kv.UserSet(name="late", password=b"pw", enabled=False)))
    assert outcome() == "UNAUTHENTICATED"
    ok(rig.root.call(user_set=kv.UserSet(name="late", enabled=True)))
    assert outcome() == "OK"


# ---- certificates and admin.key


def test_a_certificate_logs_in_only_a_user_that_is_marked(rig):
    assert who(by_certificate(rig, rig.ca.issue("root"))) == "UNAUTHENTICATED"
    leaf = rig.ca.user("cy")
    add_user(rig.root, "cy", by_certificate=True)
    client = by_certificate(rig, leaf)
    assert (client.hello.login.user, client.hello.login.token) == ("cy", b"")
    ok(client.put(b"cy/k", b"v"))
    change(rig, "cy", logout=True)
    assert who(client) == "cy"

    add_user(rig.root, "di", password=b"pw")
    as_other = by_certificate(rig, leaf, user="di", password=b"pw")
    assert who(as_other) == "di"
    change(rig, "di", logout=True)
    assert who(as_other) == "UNAUTHENTICATED"
    assert by_certificate(rig, leaf, token=b"wrong").hello.code == kv.UNAUTHENTICATED

    change(rig, "cy", by_certificate=False)
    assert who(client) == "UNAUTHENTICATED"


def test_a_certificate_that_is_no_login_is_told_why(rig):
    add_user(rig.root, "typist", password=b"pw")
    add_user(rig.root, "retired", by_certificate=True)
    change(rig, "retired", enabled=False)
    for uris, name, why in [
        ([], "web-7", 'names "web-7", but no user has this name'),
        ([], "a\u202eb", 'names "a???b", but no user has this name'),
        (["kvd://user/typist"], "x", 'names "typist", but this user may not log in by certificate'),
        ([], "retired", 'names "retired", but this user is disabled'),
        (["kvd://user/a", "kvd://user/b"], "x", "names no user"),
    ]:
        leaf = rig.ca.issue(name, uris=uris, file="no-login")
        reply = by_certificate(rig, leaf).get(b"k")
        assert reply.code == kv.UNAUTHENTICATED
        assert reply.message.startswith(f"log in first: the client's certificate {why}")
        page = Http(rig.node, client_context(rig.ca, leaf)).get("/status")
        assert page == (401, reply.message + "\n")


def test_admin_key_is_for_one_node(rig):
    key = rig.node.admin_key()
    assert (rig.node.directory / "admin.key").stat().st_mode & 0o777 == 0o600
    assert key["address"] == f"{HOST}:{rig.node.ports['client']}"
    admin = rig.node.admin()
    assert admin.hello.HasField("login") and not fields(admin.hello.login)
    assert admin.call(who_am_i=kv.WhoAmI()).who_am_i.administrator
    add_user(admin, "by-admin")
    secret = bytes.fromhex(key["secret"])
    for node, wrong in (rig.other, secret), (rig.node, secret[:-1]), (rig.node, secret + b"\0"):
        assert node.client(login=kv.Login(admin_key=wrong)).hello.code == kv.UNAUTHENTICATED


def test_admin_key_names_the_reloaded_certificate(rig):
    before = rig.node.admin_key()
    renewed = rig.ca.node()
    rig.node.signal(signal.SIGHUP)
    wait_until(
        lambda: rig.node.admin_key() == {**before, "fingerprint": renewed.fingerprint.hex()},
        "a new fingerprint",
    )


# ---- HTTP


def test_pages_need_a_login_and_probes_do_not(rig):
    password = b"with:colon" + bytes(range(256))
    add_user(rig.root, "scraper", password=password, by_certificate=True)
    bearer = "Bearer " + rig.node.user("scraper", password).hello.login.token.decode()
    for page in "/livez", "/ready":
        assert rig.node.http(page)[0] == rig.node.http(page, "Basic ?")[0] == 200
    for page in "/health", "/status", "/metrics":
        for good in basic("scraper", password), bearer, bearer.replace("Bearer", "bearer "):
            assert rig.node.http(page, good)[0] == 200
        for bad in (
            None,
            "Basic",
            "Basic ?",
            "Basic " + "QUFB" * 500,
            "Basic QUFB",
            "Digest x",
            bearer + "0",
        ):
            code, text = rig.node.http(page, bad)
            assert code == 401 and "log in" in text
    assert rig.node.http("/metrics", basic("scraper", b"wrong")) == (401, WRONG + "\n")
    assert Http(rig.node, client_context(rig.ca, rig.ca.user("scraper"))).get("/metrics")[0] == 200
    assert Http(rig.node, client_context(rig.ca, rig.ca.issue("root"))).get("/metrics")[0] == 401


def test_an_http_login_counts_for_one_request(rig):
    with Http(rig.node).socket as connection:
        connection.sendall(
            "GET /health HTTP/1.1\r\nHost: a\r\n"
            f"Authorization: {basic('root', ROOT_PASSWORD)}\r\n\r\n"
            "GET /health HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n".encode()
        )
        _, first, second = connection.makefile("rb").read().split(b"HTTP/1.1 ")
    assert first.startswith(b"200") and second.startswith(b"401 Unauthorized")
    assert b'\r\nWWW-Authenticate: Basic realm="kvd"' in second


# ---- the last tests stop nodes


def test_a_goodbye_tells_a_stranger_no_address(rig):
    stranger, admin = rig.other.client(), rig.other.admin()
    rig.other.process.terminate()
    assert stranger.receive(GOODBYE).leader_address == ""
    assert admin.receive(GOODBYE).leader_address != ""
    stranger.close()
    admin.close()
    assert rig.other.process.wait(PATIENCE_S) == 0
    assert not (rig.other.directory / "admin.key").exists()


def test_a_node_without_a_leader_goes_by_its_own_state(rig):
    add_user(rig.root, "lone", password=b"pw")
    ok(rig.root.put(b"lone/k", b"v"))
    ok(rig.node.admin().get(b"lone/k"))
    for node in rig.leader, rig.other:
        node.kill()
    wait_until(lambda: rig.node.ask_status().state == "no-leader", "the node has no leader")
    unknown = Trying(rig.node, user="made-elsewhere", password=b"pw")
    assert rig.node.user("lone", b"pw").get(b"lone/k", serializable=True).get.kv.value == b"v"
    assert rig.node.http("/ready") == (503, "not ready\n")
    assert unknown.outcome()[0] == "NO_LEADER"
