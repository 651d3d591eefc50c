"""The audit log of real nodes: its lines, its file, and what it must never hold."""

import contextlib
import os
import re
import select
import signal
import stat
import struct
import subprocess

import pytest
from certs import Authority, client_context
from kvcluster import (CANCEL, HELLO, HOST, PATIENCE_S, REPLY, REQUEST, STREAM_ITEM, WITH_REDIS,
                       Cluster, Node, basic, kv, wait_until)
from resp import Resp
from tls_clients import Frames
from usagecase import PASSWORD, done, grants, log_in, sample, set_quota, set_user, switch_on

VALUE = b"value-of-a-key"
FIELD = r' (\w+)=("[^"]*"|[^" ]+)'
LINE = re.compile(
    rf"\d{{4}}-\d\d-\d\dT[\d:]{{8}}\.\d{{3}}Z (?:info|warn) audit (\w+)((?:{FIELD})*)"
)


def parse(line):
    match = LINE.fullmatch(line)
    assert match, line
    fields = re.findall(FIELD, match[2])
    assert len(fields) == len(dict(fields)), line
    return {"event": match[1], **{name: value.strip('"') for name, value in fields}}


def lines_of(text, **wanted):
    """The whole lines that have these fields."""
    lines = [parse(line) for line in text.split("\n")[:-1]]
    return [line for line in lines if wanted.items() <= line.items()]


class AuditedNode(Node):
    @property
    def audit(self):
        return self.cluster.directory / f"audit{self.number}"

    def command(self, *options):
        return super().command(f"--audit-log={self.audit}", WITH_REDIS, *options)

    def lines(self, **wanted):
        return lines_of(self.audit.read_text(), **wanted)

    def line(self, **wanted):
        """Waits for the first line with these fields."""
        return wait_until(lambda: self.audit.exists() and self.lines(**wanted), wanted)[0]


class AuditedCluster(Cluster):
    node_class = AuditedNode


@pytest.fixture(scope="module", name="cluster")
def fixture_cluster(tmp_path_factory):
    """The user ci is an ordinary one, and the user seen is audited."""
    with AuditedCluster(tmp_path_factory.mktemp("audit")) as cluster:
        leader = cluster.leader()
        admin = leader.admin()
        done(admin.call(role_set=kv.RoleSet(name="audited", audit=True)))
        set_user(admin, "ci", password=PASSWORD, grants=grants(b"ci/"))
        set_user(admin, "seen", password=PASSWORD, grants=grants(b"s/"), add_roles=["audited"])
        switch_on(leader, admin)
        yield cluster
    for node in cluster.nodes.values():
        for text in node.audit.read_bytes(), node.log.read_bytes():
            assert not re.search(b"|".join([VALUE, PASSWORD, b"argon2"]), text)


@pytest.fixture(name="node")
def fixture_node(cluster):
    """A follower, which gets the answers to writes packed from the leader."""
    return cluster.followers()[0]


# ---------------------------------------------------------------- lines


def test_a_cancelled_change_is_not_recorded_as_done(node):
    """The node answers OK to a request that is cancelled before its rights are checked."""
    request = kv.Request(id=1, user_delete=kv.UserDelete(name="cancelled"))
    frames = [(REQUEST, request.SerializeToString()), (CANCEL, kv.Cancel(id=1).SerializeToString())]
    with contextlib.closing(log_in(node, "ci")) as client:
        client.socket.sendall(
            b"".join(struct.pack("<IBBH", len(body), kind, 0, 0) + body for kind, body in frames)
        )
        client.receive(REPLY)
    line = node.line(command="user_delete", name="cancelled")
    assert line["code"] in ("OUTCOME_UNKNOWN", "PERMISSION")


def test_logins(node):
    port = log_in(node, "ci").socket.getsockname()[1]
    node.line(event="login", user="ci", code="OK", method="password", address=HOST, port=str(port))
    node.admin()
    node.line(event="login", user="local administrator", code="OK", method="admin_key")
    assert node.http("/status", basic("ci", PASSWORD))[0] == 200
    node.line(event="login", user="ci", protocol="http", code="OK")

    # A client may type its password as its name, and need not wait for the refusal.
    hasty = node.client()
    hasty.send_request(login=kv.Login(user=PASSWORD.decode(), password=b"ci"))
    assert node.user("ci", PASSWORD + b"?").hello.code == kv.UNAUTHENTICATED
    hasty.close()
    node.line(event="login", user="ci", code="UNAUTHENTICATED")
    node.line(event="login", user="unknown user")


def test_refusals_of_the_leader_and_of_the_node(cluster, node):
    client = log_in(node, "ci")
    done(client.put(b"ci/allowed", VALUE))
    reply = client.put(b"prod/db", VALUE)
    line = node.line(event="refused", user="ci", code="PERMISSION", command="put", key="prod/db")
    assert line["revision"] == str(reply.revision)
    assert line["reason"] == reply.message.replace('"', r"\x22")

    client.call(count=kv.Count(range=kv.KeyRange(start=b"a", end=b"b")))
    node.line(event="refused", command="count", start="a", end="b")
    client.call(user_set=kv.UserSet(name="root", password=PASSWORD))
    node.line(event="refused", user="ci", command="user_set", name="root")
    everything = kv.KeyRange(start=b"prod/", special=kv.KeyRange.PREFIX)
    client.send_request(watch=kv.Watch(range=everything, credit=1000))
    node.line(event="refused", user="ci", command="watch", prefix="prod/")
    node.client().put(b"ci/a", VALUE)
    node.line(event="refused", user="no login", code="UNAUTHENTICATED", key="ci/a")
    node.client().call(count=kv.Count())
    node.line(event="refused", user="no login", command="count")
    assert node.http("/metrics")[0] == 401
    node.line(event="refused", protocol="http", code="UNAUTHENTICATED")

    assert node.lines(key="ci/allowed") == []
    assert cluster.leader().lines(key="prod/db") == []


def test_refusals_by_quotas_and_rates(node):
    admin = node.admin()
    set_quota(admin, b"ci/few/", bytes=1)
    set_quota(admin, b"ci/slow/", requests_per_s=1)
    client = log_in(node, "ci")
    assert client.put(b"ci/few/a", VALUE).code == kv.QUOTA
    node.line(event="refused", code="QUOTA", key="ci/few/a")
    done(client.call(txn=kv.Txn(then=[kv.Request(exists=kv.Exists(keys=[b"ci/slow/a"]))] * 1000)))
    assert client.get(b"ci/slow/a").code == kv.BUSY
    assert "ci/slow/" in node.line(event="refused", code="BUSY", command="get")["reason"]


def test_a_watch_that_loses_its_right(node):
    admin = node.admin()
    set_user(admin, "former", password=PASSWORD, grants=grants(b"f/"))
    client = log_in(node, "former")
    client.send_request(watch=kv.Watch(range=kv.KeyRange(start=b"f/a"), credit=1000))
    done(client.receive(STREAM_ITEM))
    set_user(admin, "former", grants=kv.GrantChange(clear_keys=True))
    node.line(event="refused", user="former", code="PERMISSION", command="watch", key="f/a")


def test_equal_refusals_and_polls_are_counted(node):
    def repeat(client, wanted, **request):
        for _ in range(300):
            client.send_request(**request)
        for _ in range(300):
            client.receive(REPLY)
        wait_until(lambda: sum(int(one["count"]) for one in node.lines(**wanted)) == 300, wanted)
        assert len(node.lines(**wanted)) <= PATIENCE_S

    repeat(log_in(node, "ci"), {"key": "again"}, get=kv.Get(key=b"again"))
    repeat(node.admin(), {"command": "usage_report"}, usage_report=kv.UsageReport())


def test_no_key_forges_a_line_or_a_field(node):
    key = b'x" user=root\n2001-01-01T00:00:00.000Z info audit \\\xff' + b"y" * 100
    log_in(node, "ci").get(key)
    line = node.line(event="refused", key_bytes=str(len(key)))
    assert line["user"] == "ci"
    assert line["key"].encode().decode("unicode_escape").encode("latin-1") == key[:64]


def test_privileged_requests_say_what_changed(node):
    root = log_in(node, "root")
    set_user(
        root, "new", password=PASSWORD, enabled=False, add_roles=["audited"], grants=grants(b"n/")
    )
    change = {"user": "root", "command": "user_set", "name": "new", "code": "OK"}
    node.line(**change, password="new", enabled="false", add_role="audited")
    node.line(**change, part="2", grant="read,write", prefix="n/")
    node.line(**change, part="3", grant="read,write", topic_prefix="n/")
    set_quota(root, b"n/", keys=7)
    node.line(command="quota_set", prefix="n/", keys="7")
    root.call(config_set=kv.ConfigSet(name="data-limit", value=0))
    node.line(command="config_set", name="data-limit", value="0")
    root.call(user_delete=kv.UserDelete(name="absent"))
    node.line(event="request", command="user_delete", name="absent", code="NOT_FOUND")
    done(root.call(auth_set=kv.AuthSet(mode=kv.AUTH_ON)))
    node.line(command="auth_set", mode="AUTH_ON")
    root.send_request(backup=kv.Backup(credit=1 << 20))
    node.line(user="root", command="backup", code="OK")


def test_an_audited_user_has_a_line_for_each_key(node):
    client = log_in(node, "seen")
    revision = done(client.put(b"s/a", VALUE)).revision
    node.line(event="request", user="seen", command="put", key="s/a", revision=str(revision))
    put = kv.Request(put=kv.Put(key=b"s/c", value=VALUE))
    done(client.call(txn=kv.Txn(then=[kv.Request(exists=kv.Exists(keys=[b"s/b"])), put])))
    node.line(command="txn", operation="exists", key="s/b", access="read")
    node.line(command="txn", operation="put", key="s/c", access="write", part="2")
    done(client.call(exists=kv.Exists(keys=[b"s/%d" % i for i in range(300)])))
    node.line(command="exists", key="s/255", more_parts="44")
    client.send_request(subscribe=kv.Subscribe(topic=b"s/news", credit=1000))
    node.line(event="request", command="subscribe", topic="s/news", code="OK")


def test_the_redis_port(node):
    with Resp((HOST, node.ports["redis"])) as client:
        assert client.call("GET", "s/r").startswith(b"-NOAUTH")
        node.line(event="refused", protocol="redis", user="no login", code="UNAUTHENTICATED")
        assert client.call("AUTH", "seen", PASSWORD) == b"+OK\r\n"
        node.line(event="login", protocol="redis", user="seen", code="OK")
        assert client.call("SET", "s/r", VALUE) == b"+OK\r\n"
        node.line(event="request", protocol="redis", user="seen", command="put", key="s/r")
        assert client.call("SET", "prod/r", VALUE).startswith(b"-NOPERM")
        node.line(event="refused", protocol="redis", code="PERMISSION", key="prod/r")


# ---------------------------------------------------------------- the file


def test_sighup_opens_the_path_again(node):
    rotated = node.audit.rename(node.audit.with_suffix(".1"))
    node.signal(signal.SIGHUP)
    wait_until(node.audit.exists, "a new file")
    log_in(node, "ci").get(b"rotated")
    node.line(key="rotated")
    assert lines_of(rotated.read_text(), key="rotated") == []
    assert {stat.S_IMODE(path.stat().st_mode) for path in (rotated, node.audit)} == {0o600}


@contextlib.contextmanager
def audited_default(cluster):
    """Yields the node, and a client without a login whose requests are audited."""
    with cluster:
        node = cluster.nodes[1]
        client = node.client()
        done(client.call(role_set=kv.RoleSet(name="audited", audit=True)))
        set_user(client, "default", add_roles=["audited"])
        yield node, client


def test_a_blocked_fifo_stalls_nothing_and_lost_lines_are_counted(tmp_path):
    os.mkfifo(tmp_path / "audit1")
    with audited_default(AuditedCluster(tmp_path, nodes=1)) as (node, client):
        reader = os.open(node.audit, os.O_RDONLY | os.O_NONBLOCK)
        for _ in range(60):
            done(client.call(exists=kv.Exists(keys=[b"\xff" * 64] * 256)))
        done(client.call(user_delete=kv.UserDelete(name="default")))
        lost = sample(node.http("/metrics")[1], "kvd_audit_lost_total")
        # A read before kvd has opened the FIFO would see its end.
        assert select.select([reader], [], [], 30)[0]
        os.set_blocking(reader, True)
        text = ""
        with open(reader, encoding="ascii") as fifo:
            while "command=user_delete" not in (line := fifo.readline()):
                assert line
                text += line
        lines = lines_of(text + line)
        assert sum(int(one.get("lost", 0)) for one in lines) == lost > 0
        assert sum(one.get("command") == "exists" for one in lines) + lost == 60 * 256
        done(client.call(role_delete=kv.RoleDelete(name="audited")))
        assert node.terminate() == 0


def test_lines_wait_while_the_disk_is_full_and_are_written_at_the_end(tmp_path):
    (tmp_path / "audit1").symlink_to("/dev/full")
    with audited_default(AuditedCluster(tmp_path, nodes=1)) as (node, client):
        done(client.put(b"while-full", VALUE))
        wait_until(lambda: "audit_log_not_written" in node.log.read_text(), "the log says so")
        node.audit.unlink()
        node.audit.write_text("half a li")
        node.signal(signal.SIGHUP)
        wait_until(lambda: "audit_log_written_again" in node.log.read_text(), "the file works")
        for _ in range(5):
            done(client.call(usage_report=kv.UsageReport()))
        client.close()
        assert node.terminate() == 0
    half, text = node.audit.read_text().split("\n", 1)
    assert half == "half a li" and lines_of(text, key="while-full")
    assert sum(int(line["count"]) for line in lines_of(text, command="usage_report")) == 5


def test_a_certificate_is_one_login(tmp_path):
    ca = Authority(tmp_path / "certs")
    options = ["--tls=allow", f"--tls-ca={ca.cert}", *ca.node().options()]
    with AuditedCluster(tmp_path, nodes=1, options=options) as cluster:
        node = cluster.nodes[1]
        set_user(node.client(), "ci", by_certificate=True)
        client = Frames(node, client_context(ca, ca.user("ci")))
        client.send(HELLO, kv.Hello(protocol_version=1))
        assert client.receive().login.user == "ci"
        done(client.put(b"a", VALUE))
        client.close()
        assert node.terminate() == 0
    logins = node.lines(event="login")
    assert [(one["user"], one["method"], one["count"]) for one in logins] == [
        ("ci", "certificate", "1")
    ]


def test_a_path_that_cannot_be_opened_stops_the_start(tmp_path):
    command = Cluster(tmp_path, nodes=1).nodes[1].command(f"--audit-log={tmp_path}/absent/audit")
    result = subprocess.run(
        command, capture_output=True, text=True, timeout=PATIENCE_S, check=False
    )
    assert result.returncode == 1
    assert f"cannot open audit-log {tmp_path}/absent/audit: No such file" in result.stderr


def test_without_a_file_lines_are_in_the_log_from_the_first_user_on(tmp_path):
    with Cluster(tmp_path, nodes=1) as cluster:
        node = cluster.nodes[1]
        client = node.admin()
        set_quota(client, b"", bytes=1)
        assert client.put(b"a", VALUE).code == kv.QUOTA
        set_user(client, "first")
        wait_until(lambda: " audit " in node.log.read_text(), "a line")
        lines = [parse(line) for line in node.log.read_text().splitlines() if " audit " in line]
        assert [line["command"] for line in lines] == ["user_set"]
