"""deploy/etcd starts kvd with the flags of etcd's documentation."""

import contextlib
import hashlib
import http.client
import json
import pathlib
import resource
import shlex
import socket
import subprocess

import grpc
import pytest

from certs import Authority
from etcd_releases import of_debian
from etcdapi import ETCD, Etcd
from etcdctl import Etcdctl
from etcdscript import ENVIRONMENT, SCRIPT, add, found, members_in, wait_for_names
from gatewayapi import Gateway
from kvcluster import HOST, KVCTL, KVD, PATIENCE_S, Client, wait_until
from ports import free_ports

beside_etcd = pytest.mark.parametrize("program", [SCRIPT, ETCD], ids=["kvd", "etcd"])


def test_a_cluster_is_founded_grows_and_shrinks(tmp_path):
    with members_in(tmp_path, 4) as (*first, new):
        initial = ",".join(f"{member.name}={member.peer_url}" for member in first)
        for member in first:
            member.start(
                f"--name {member.name} --initial-advertise-peer-urls {member.peer_url} "
                f"--initial-cluster-token etcd-cluster-1 --initial-cluster {initial} "
                "--initial-cluster-state new --snapshot-count=10000 --enable-pprof"
            )
        for member in first:
            member.wait_ready()
        etcdctl = Etcdctl([member.port for member in first])
        etcdctl("put a 1")
        ids = {}
        for member in first:
            digest = hashlib.sha1(f"{member.peer_url}etcd-cluster-1".encode()).digest()
            ids[int.from_bytes(digest[:8], "big") & (2**63 - 1)] = member
        assert {m["ID"]: m["name"] for m in etcdctl.json("member list")["members"]} == {
            number: member.name for number, member in ids.items()
        }

        # The new member is started with the variables that etcdctl prints.
        added = etcdctl(f"member add {new.name} --learner --peer-urls={new.peer_url}")
        new_id = added.split()[1]
        new.start("", **dict(word.split("=", 1) for word in shlex.split(added) if "ETCD_" in word))
        new.wait_ready()
        assert Etcdctl([new.port])("get a") == "a\n1\n"
        with Etcd(new.port) as api:
            status = api.Status()
            assert (status.header.member_id, status.isLearner) == (int(new_id, 16), True)

            # The leader hands over before it is removed, and the change follows the leadership.
            wait_until(lambda: etcdctl.run(f"member promote {new_id}").returncode == 0, "in sync")
            leader_id = api.Status().leader
            assert len(api.MemberRemove(ID=leader_id).members) == 3
        assert ids.pop(leader_id).process.wait(PATIENCE_S) == 7
        number, member = ids.popitem()
        assert "removed from cluster" in etcdctl.at(member.port)(f"member remove {number:x}")
        assert member.process.wait(PATIENCE_S) == 7

        # The script has become kvd, and later starts need no --initial-* flags.
        new.process.terminate()
        assert new.process.wait(PATIENCE_S) == 0
        new.start(f"--name {new.name}")
        new.wait_ready()


@beside_etcd
def test_all_members_know_each_name(tmp_path, program):
    with members_in(tmp_path, 4, program=program) as members:
        *first, new = members
        found(first)
        variables = add(new, first[0])
        names = {member.peer_url: member.name for member in first}
        wait_for_names(first, names | {new.peer_url: ""})
        new.start("", **variables)
        new.wait_ready()
        wait_for_names(members, names | {new.peer_url: new.name})

        # A start with another name renames the member.
        new.stop()
        new.start(f"--name m1 --data-dir {new.name}.etcd")
        new.wait_ready()
        wait_for_names(members, names | {new.peer_url: "m1"})


def test_the_name_of_a_stopped_member_is_in_the_log_and_in_snapshots(tmp_path):
    def kvctl(member, *words):
        command = [KVCTL, "--local", tmp_path / f"{member.name}.etcd", *words]
        return subprocess.run(command, check=True, capture_output=True, text=True).stdout

    def is_logged(member):
        command = [KVD, "inspect", "wal", tmp_path / f"{first.name}.etcd"]
        return f"name={member.name}" in subprocess.run(command, capture_output=True).stdout.decode()

    with members_in(tmp_path, 3) as members:
        first, stopped, late = members
        names = {member.peer_url: member.name for member in members}
        found([first])
        stopped.start_in([first, stopped], "existing")
        wait_until(lambda: is_logged(stopped), "the log has the name")
        stopped.stop()
        for has_snapshot in (False, True):
            if has_snapshot:
                kvctl(first, "snapshot", "take")
            first.stop()
            first.start(f"--name {first.name}")
            first.wait_ready()
            assert first.names()[stopped.peer_url] == stopped.name
        late.start_in([first, late], "existing")
        late.wait_ready()
        wait_for_names([first, late], names)


@beside_etcd
def test_a_started_member_need_not_be_in_the_initial_cluster(tmp_path, program):
    with members_in(tmp_path, 1, program=program) as (member,):
        found([member])
        member.stop()
        member.start_in([member], "new", f"--name renamed --data-dir {member.name}.etcd")
        member.wait_ready()
        wait_for_names([member], {member.peer_url: "renamed"})


def test_a_watch_with_a_login_outlasts_restarts_of_the_leader(tmp_path):
    """etcd's client 3.5 logs in for each new stream, and ends its watches if that fails."""
    etcdctl = of_debian("trixie", "etcd-client", "etcdctl")
    with members_in(tmp_path, 3) as members, contextlib.ExitStack() as stack:
        found(members)
        for words in ["user add root:pw", "user grant-role root root", "auth enable"]:
            Etcdctl([members[0].port])(words)
        root = Etcdctl([member.port for member in members], "--user=root:pw")
        outputs = [tmp_path / f"{member.name}.watch" for member in members]
        for member, output in zip(members, outputs):
            watch = subprocess.Popen(
                [etcdctl, f"--endpoints={member.url}", "--user=root:pw",
                 f"--dial-timeout={PATIENCE_S}s", "watch", "--rev=1", "a"],
                stdout=stack.enter_context(output.open("w")), stderr=subprocess.STDOUT)
            stack.enter_context(watch)
            stack.callback(watch.kill)

        def all_see(value):
            texts = [output.read_text() for output in outputs]
            assert not any("canceled" in text for text in texts), texts
            return all(f"\n{value}\n" in text for text in texts)

        for turn in range(4):
            root(f"put a {turn}")
            wait_until(lambda: all_see(turn), "each watch has the event")
            statuses = [each["Status"] for each in root.json("endpoint status")]
            leader = next(member for member, status in zip(members, statuses)
                          if status["header"]["member_id"] == status["leader"])
            leader.stop()
            leader.start_in(members, "new")
            leader.wait_ready()


def test_a_recovered_member_starts_with_its_flags(tmp_path):
    with members_in(tmp_path, 2) as members:
        found(members)
        survivor = members[0]
        Etcdctl([survivor.port])("put a 1")
        for member in members:
            member.stop()
        words = f"recover --data-dir {survivor.name}.etcd --force-new-cluster --yes-lose etcd"
        subprocess.run([KVD, *words.split()], cwd=tmp_path, check=True, capture_output=True)
        survivor.start_in(members, "new")
        survivor.wait_ready()
        assert Etcdctl([survivor.port])("get a") == "a\n1\n"
        wait_for_names([survivor], {survivor.peer_url: survivor.name})


def test_the_advice_for_the_directory_of_etcd_moves_the_cluster(tmp_path):
    with members_in(tmp_path, 3, program=ETCD) as members:
        first, *others = members
        found([first])
        Etcdctl([first.port])("put a 1")
        key = Etcdctl([first.port]).json("get a")["kvs"]
        first.stop()

        old = f"{first.name}.etcd"
        advice = f"kvd restore {old}/member/snap/db --data-dir NEW"
        for program, code in ((SCRIPT, 1), (KVD, 4)):
            done = run(tmp_path, f"--data-dir {old}", program)
            assert done.returncode == code and f"`{advice}`" in done.stderr
            assert [path.name for path in (tmp_path / old).iterdir()] == ["member"]
        done = run(tmp_path, advice.removeprefix("kvd"), KVD)
        assert done.returncode == 0, done.stderr

        for member in members:
            member.program = SCRIPT
        # In etcd each member restores the snapshot. Here each would be a cluster.
        others[0].start_in(members, "new", "--data-dir NEW")
        assert others[0].process.wait(PATIENCE_S) == 1
        assert f"restore only at {first.name}" in others[0].log.read_text()
        first.start_in(members, "new", "--data-dir NEW --quota-backend-bytes 100000000")
        for member in others:
            member.start_in(members, "existing")
        for member in members:
            member.wait_ready()
            assert Etcdctl([member.port]).json("get a")["kvs"] == key
        assert "config set data-limit" in first.log.read_text()
        names = {member.peer_url: member.name for member in members}
        wait_for_names(members, names)
        first.stop()
        first.start(f"--name {first.name} --data-dir NEW")
        first.wait_ready()
        wait_for_names(members, names)


@beside_etcd
def test_a_file_replaces_flags_and_variables(tmp_path, program):
    ca = Authority(tmp_path / "certs")
    node, app = ca.node(), ca.issue("app")
    *metrics_ports, unused_port, other_peer_port = free_ports(4)
    with members_in(tmp_path, 1, "https", program) as (member,):
        (tmp_path / "etcd.yml").write_text(
            f"""\
# Keys as in etcd's sample file, and as RKE2 writes them.
name: 'from the file'
data-dir: data
wal-dir:
listen-client-urls: {member.url}
advertise-client-urls: "{member.url}"
listen-peer-urls: https://{HOST}:{other_peer_port},{member.peer_url}
initial-advertise-peer-urls: {member.peer_url}
initial-cluster: from the file={member.peer_url}
listen-metrics-urls: {",".join(f"http://{HOST}:{port}" for port in metrics_ports)}
experimental-watch-progress-notify-interval: 5000000000
proxy: 'off'
force-new-cluster: no
log-outputs: [stderr]
socket-options: {{reuse-address: true}}
colour: red
auto-tls: true
client-transport-security: &tls
  cert-file: {node.cert}
  key-file: {node.key}
  client-cert-auth: true
  trusted-ca-file: {ca.cert}
  auto-tls: false
  allowed-cn:
peer-transport-security: *tls
"""
        )
        member.run(
            f"--config-file etcd.yml --name flag --listen-client-urls http://{HOST}:{unused_port}",
            ETCD_MAX_REQUEST_BYTES="1",
        )
        member.wait_ready()
        options = f"--cacert={ca.cert}", f"--cert={app.cert}", f"--key={app.key}"
        etcdctl = Etcdctl([member.port], *options, scheme="https")
        assert etcdctl("put a 1") == "OK\n"
        assert f"from the file, {member.peer_url}, {member.url}," in etcdctl("member list")
        credentials = grpc.ssl_channel_credentials(pathlib.Path(ca.cert).read_bytes())
        with Etcd(member.port, credentials) as without_certificate:
            assert without_certificate.error("Put", key=b"a")[0] == 14
        for port in metrics_ports:
            with Gateway(port) as plain:
                assert "etcd_server_has_leader 1" in plain.get("/metrics").body
        assert (tmp_path / "data").is_dir()
        if program == SCRIPT:
            assert "the unknown key colour of --config-file" in member.log.read_text()
            command = pathlib.Path(f"/proc/{member.process.pid}/cmdline").read_text().split("\0")
            assert "--etcd-progress-interval=5000ms" in command
            assert f"--peer-listen={member.peer_url.removeprefix('https://')}" in command


@pytest.mark.parametrize(
    "text, message",
    [
        ("name: a\n\tdata-dir: b\n", "etcd.yml line 2: "),
        ("- name\n", 'etcd.yml line 1: expected lines of "key: value"'),
        ("name: a\nlog-outputs: [[a]]\n", "etcd.yml line 2: expected one value"),
        ('name: "a\\0"\n', "a value has a zero byte"),
        (f"a: &a {'x' * 9000}\nb: [{'*a,' * 200}]\n", "the values are too long"),
        ("peer-transport-security:\n  allowed-cn: [a, b]\n", "--peer-cert-allowed-cn is not"),
        ("client-transport-security: {auto-tls: yes}\n", "--auto-tls is not supported"),
    ],
    ids=["tab", "list", "nested", "zero", "aliases", "allowed-cn", "auto-tls"],
)
def test_a_wrong_file_starts_nothing(tmp_path, text, message):
    (tmp_path / "etcd.yml").write_text(text)
    done = run(tmp_path, "--config-file etcd.yml")
    assert done.returncode == 1 and message in done.stderr
    assert [path.name for path in tmp_path.iterdir()] == ["etcd.yml"]


@beside_etcd
@pytest.mark.parametrize("limit", [10_000, 4 << 20])
def test_max_request_bytes_bounds_each_write(tmp_path, program, limit):
    too_large = (3, "etcdserver: request is too large")

    def puts(size):
        return [{"request_put": {"key": key, "value": bytes(size)}} for key in (b"a", b"b")]

    with members_in(tmp_path, 1, program=program) as (member,):
        found([member], ETCD_MAX_REQUEST_BYTES=str(limit))
        with Etcd(member.port) as api:
            api.Put(key=b"a", value=bytes(limit - 100))
            assert api.error("Put", key=b"a", value=bytes(limit)) == too_large
            assert api.error("Campaign", name=b"e", value=bytes(limit))[1] == too_large[1]
            leader = api.Campaign(name=b"e").leader
            assert api.error("Proclaim", leader=leader, value=bytes(limit))[1] == too_large[1]
            assert api.Txn(success=puts(limit // 2 - 100)).succeeded
            assert api.error("Txn", success=puts(limit // 2)) == too_large
            compare = {"key": b"a", "target": "VALUE", "value": bytes(limit)}
            assert not api.Txn(compare=[compare]).succeeded


def test_5000_connections_are_served(tmp_path):
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    with members_in(tmp_path, 1) as (member,), contextlib.ExitStack() as stack:
        found([member])
        connections = []

        def ask(connection):
            connection.sendall(b"GET /version HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
            response = http.client.HTTPResponse(connection)
            response.begin()
            assert response.status == 200 and b"etcdserver" in response.read()

        for _ in range(5000):
            connection = socket.create_connection((HOST, member.port), PATIENCE_S)
            connections.append(stack.enter_context(connection))
            ask(connection)
        for connection in connections[::50]:
            ask(connection)


def test_tls_and_logins_by_certificate(tmp_path):
    ca = Authority(tmp_path / "certs")
    node = ca.node()
    [metrics_port] = free_ports(1)

    with members_in(tmp_path, 1, "https") as (member,):

        def client(name):
            leaf = ca.issue(name)
            options = [f"--cert={leaf.cert}", f"--key={leaf.key}"]
            return Etcdctl([member.port], f"--cacert={ca.cert}", *options, scheme="https")

        member.start(
            f"--initial-advertise-peer-urls {member.peer_url} --client-cert-auth "
            f"--trusted-ca-file={ca.cert} --cert-file={node.cert} --key-file={node.key} "
            f"--peer-client-cert-auth --peer-trusted-ca-file={ca.cert} "
            f"--peer-cert-file={node.cert} --peer-key-file={node.key} "
            f"--listen-metrics-urls=http://{HOST}:{metrics_port}"
        )
        member.wait_ready()
        with Gateway(metrics_port) as plain:
            assert plain.metrics()["etcd_server_has_leader"] == 1
            assert "wants TLS" in plain.get("/status").body
        root = client("root")
        assert root("member list").endswith(f"default, {member.peer_url}, {member.url}, false\n")
        # Not by etcdctl, which tries again until its timeout.
        credentials = grpc.ssl_channel_credentials(pathlib.Path(ca.cert).read_bytes())
        with Etcd(member.port, credentials) as without_certificate:
            assert without_certificate.error("Put", key=b"a")[0] == 14
        with pytest.raises(AssertionError, match="this port wants TLS"):
            Client(member.port)
        root("user add root --no-password")
        root("user add app --no-password")
        root("auth enable")
        assert root("put a 1") == "OK\n"
        assert client("app").error("get a") == "etcdserver: permission denied"


def test_the_log_is_json_only_on_request(tmp_path):
    with members_in(tmp_path, 1) as (member,):
        flags = f"--initial-advertise-peer-urls {member.peer_url} --enable-v2"
        member.start(f"{flags} --log-format json")
        member.wait_ready()
        member.process.terminate()
        assert member.process.wait(PATIENCE_S) == 0
        lines = [json.loads(line) for line in member.log.read_text().splitlines()
                 if "ASan doesn't fully support makecontext" not in line]
        assert "--enable-v2 has no effect" in lines[0]["message"]
        assert "serving" in [line["event"] for line in lines]

        member.start(flags)
        member.wait_ready()
        assert "\nready to serve client requests\n" in member.log.read_text()
        assert " info kvd listening " in member.log.read_text()


def run(folder, flags, program=SCRIPT):
    return subprocess.run(
        [program, *flags.split()],
        cwd=folder,
        env=ENVIRONMENT,
        capture_output=True,
        text=True,
        timeout=PATIENCE_S,
    )


def test_version(tmp_path):
    assert run(tmp_path, "--version").stdout.startswith("etcd Version: 3.5.33\nkvd Version: ")


@pytest.mark.parametrize(
    "flags, message",
    [
        ("--data-dri x", "unknown flag --data-dri"),
        ("--peer-cert-allowed-cn etcd", "--peer-cert-allowed-cn is not supported"),
        ("--listen-client-urls 127.0.0.1:1", "is not http://HOST:PORT"),
        ("--listen-client-urls https://[::1]:1,http://[::1]:2", "either http or https"),
        ("--listen-client-urls https://127.0.0.1:1", "needs --cert-file"),
        ("--initial-cluster a=http://127.0.0.1:1", "no member with the --name default"),
        ("--initial-cluster-state existing", "no other member to join"),
        ("--data-dir old", "old has the data of etcd"),
        ("--max-request-bytes 1MB", "'1MB' is not a number of bytes"),
        ("--config-file none.yml", "cannot read the configuration file none.yml"),
    ],
)
def test_wrong_flags_start_nothing(tmp_path, flags, message):
    (tmp_path / "old" / "member").mkdir(parents=True)
    done = run(tmp_path, flags)
    assert done.returncode == 1 and message in done.stderr
    assert sorted(path.name for path in tmp_path.rglob("*")) == ["member", "old"]
