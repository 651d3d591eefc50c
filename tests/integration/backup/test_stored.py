"""Directories, backups and conversations of the releases (tests/fixtures/COMMIT): all that was
stored is read, what was asked then gets the answer of then, and no number of the protocols has
another meaning."""

import difflib
import itertools
import json
import re
import shutil
import socket
import struct
import subprocess
import sys
import time

import pytest

import released
from kvcluster import (HELLO_REPLY, HOST, KVCTL, KVD, PATIENCE_S, REPLY, REQUEST, ROOT, STREAM_ITEM,
                       Cluster, kv, wait_until)
from resp import decode
from shards import Shards
from wrong_clocks import WrongCluster

sys.path += [str(released.FIXTURES / release.commit) for release in released.ALL]
import conversation  # noqa: E402
import peers  # noqa: E402

OPTIONS = ["--wal-segment-size=20MiB"]
STREAMS = ("watch", "subscribe")
# The first release has no other ports, no users and no backups.
LATER = released.ALL[1:]
WITH_SHARDS = released.ALL[2:]


def of(*releases):
    return pytest.mark.parametrize("release", releases, indirect=True, ids=released.name_of)


@pytest.fixture(scope="module")
def release(request):
    return request.param


@pytest.fixture(scope="module")
def stored(release, tmp_path_factory):
    return released.unpack(tmp_path_factory.mktemp("released"), release)


@pytest.fixture(scope="module")
def then(stored):
    return released.Messages(stored / "kv.proto")


def cluster_on(directory, *stored_nodes, options=()):
    """Their members had other ports: the options say where they are now."""
    cluster = Cluster(directory, nodes=len(stored_nodes), options=[*OPTIONS, *options])
    for node, path in zip(cluster.nodes.values(), stored_nodes):
        shutil.copytree(path, node.directory, copy_function=copy_sparse)
    return cluster


def copy_sparse(source, target):
    subprocess.run(["cp", "--sparse=always", "--preserve=mode", source, target], check=True)


def inspect_log(directory):
    return subprocess.run(
        [KVD, "inspect", "wal", directory], check=True, capture_output=True, text=True
    ).stdout


# ---------------------------------------------------------------- clients


# What is left of a time depends on when it is asked; texts may be said better.
LEFT = (
    "HashField.ttl_ms",
    "TtlResult.remaining_ms",
    "TtlResult.until_ms",
    "LeaseInfoResult.remaining_ms",
    "LimiterResult.retry_after_ms",
    "StreamInfoResult.now_ms",
    "GroupPendingResult.now_ms",
)
TEXTS = (
    "Reply.message",
    "Reply.hint",
    "StreamItem.message",
    "StreamItem.hint",
    "StreamItem.more_fragments",
    "ConfigEntry.help",
)


def without_the_moment(message, left=LEFT):
    for field, value in message.ListFields():
        name = f"{message.DESCRIPTOR.name}.{field.name}"
        if name in TEXTS:
            message.ClearField(field.name)
        elif name in left:
            setattr(message, field.name, 1)
        elif field.cpp_type == field.CPPTYPE_MESSAGE:
            for part in value if field.label == field.LABEL_REPEATED else [value]:
                without_the_moment(part, left)
    return message


def is_right(then, now):
    if then.DESCRIPTOR.name == "Reply" and then.WhichOneof("result") == "config_list":
        # The leader sets the epoch by its clock.
        kept = [entry for entry in then.config_list.entries if entry.name != "epoch"]
        return all(entry in now.config_list.entries for entry in kept)
    if then.code == 1:  # INVALID: nothing was done, at whichever revision
        return now.code == 1
    return then == now


def explain(request, was, now):
    """Fails with the lines that differ."""
    lines = difflib.unified_diff(
        str(was).splitlines(), str(now).splitlines(), "then", "now", lineterm=""
    )
    raise AssertionError(
        f"{str(request)[:2000]}\n" + "\n".join(line[:500] for line in itertools.islice(lines, 60))
    )


class Frames:
    """A connection that sends frames as they were recorded, and reads as a program of then does."""

    def __init__(self, port, then):
        self.then = then
        self.socket = socket.create_connection((HOST, port), timeout=PATIENCE_S)
        self.stream = self.socket.makefile("rb")

    def send(self, kind, body):
        self.socket.sendall(struct.pack("<IBBH", len(body), kind, 0, 0) + body)

    def receive(self, expected):
        size, kind, _flags, _zero = struct.unpack("<IBBH", self.stream.read(8))
        assert kind == expected
        message_class = {HELLO_REPLY: "HelloReply", REPLY: "Reply", STREAM_ITEM: "StreamItem"}[kind]
        return released.read_as_then(getattr(self.then, message_class), self.stream.read(size))

    def receive_stream(self, told):
        """All items until so many revisions were told, as one."""
        whole = self.receive(STREAM_ITEM)
        while not whole.end and max(whole.watch.revision, whole.topic.revision) < told:
            whole.MergeFrom(self.receive(STREAM_ITEM))
        return whole

    def close(self):
        self.stream.close()
        self.socket.close()


def check_hello(then, client, line):
    client.send(line["kind"], bytes.fromhex(line["sent"]))
    was, now = then.HelloReply.FromString(bytes.fromhex(line["answer"])), client.receive(
        HELLO_REPLY
    )
    for name in ("code", "protocol_version", "cluster_id", "lz4", "limits"):
        assert getattr(now, name) == getattr(was, name), name


def check_answers(then, node, path, left=LEFT):
    """Sends what was sent, and compares what comes; gives (command, code) of all."""
    client = node.connect(Frames, then)
    hello, *lines = [json.loads(line) for line in path.read_text().splitlines()]
    check_hello(then, client, hello)
    assert len(lines) > 100
    seen = set()
    for line in lines:
        body, was = bytes.fromhex(line["sent"]), bytes.fromhex(line["answer"])
        request = then.Request.FromString(body)
        command = request.WhichOneof("command")
        client.send(REQUEST, body)
        if command in STREAMS:
            was = then.StreamItem.FromString(was)
            now = client.receive_stream(max(was.watch.revision, was.topic.revision))
        else:
            was, now = then.Reply.FromString(was), client.receive(REPLY)
        was, now = without_the_moment(was, left), without_the_moment(now, left)
        assert is_right(was, now) or explain(request, was, now)
        seen.add((command, was.code))
    client.close()
    return seen


@of(*released.ALL)
def test_a_single_node(then, stored, tmp_path):
    """Two snapshots, a log behind them whose end is torn; what sessions were answered is there for
    a retry."""
    assert "torn write" in inspect_log(stored / "one")
    with cluster_on(tmp_path, stored / "one") as cluster:
        node = cluster.nodes[1]
        seen = check_answers(then, node, stored / "one.read")
        assert {
            ("append", 0),
            ("append", 3),
            ("watch", 0),
            ("subscribe", 0),
            ("key_history", 0),
            ("lease_info", 0),
        } <= seen
        of_the_writes = ["KeyValue.expires_at_ms", "KeyVersion.unix_ms"]
        seen = check_answers(then, node, stored / "one.written", [*LEFT, *of_the_writes])
        assert len(seen) > 50
        assert "snapshot_refused" not in node.log.read_text()
        assert node.terminate() == 0
        # What it writes now is sound, and is read again.
        assert "torn write" not in inspect_log(node.directory)
        node.start()
        cluster.wait_serving()


@of(released.FIRST)
def test_three_nodes(then, stored, tmp_path):
    """One of them lags; all come to the same."""
    with cluster_on(tmp_path, *[stored / f"three{i}" for i in (1, 2, 3)]) as cluster:
        for node in [cluster.leader(), *cluster.followers()]:
            check_answers(then, node, stored / "three.read")
            assert "snapshot_refused" not in node.log.read_text()


# ---------------------------------------------------------------- the other ports, and kvctl


def check_conversation(node, path, user=None, allowed=()):
    """Asks what was asked. allowed: the questions whose answers may differ."""
    lines = [json.loads(line) for line in path.read_text().splitlines()]
    assert len(lines) > 15
    with conversation.Conversation(node, user) as talk:
        for question, was in lines:
            now = conversation.as_then(talk.ask(question), was)
            assert now == was or question in allowed, f"{question}\nwas {was!r}\nis  {now!r}"


@of(*LATER)
@pytest.mark.parametrize("is_upgraded", [False, True], ids=["as-stored", "upgraded"])
def test_each_port_answers_as_then(release, stored, tmp_path, is_upgraded):
    with cluster_on(tmp_path, stored / "one", options=conversation.OPTIONS) as cluster:
        node = cluster.nodes[1]
        status = node.ask_status()
        assert status.active_machine_version == release.machine_version
        assert "kvd_pops_waiting 2\n" in node.http("/metrics")[1]
        if is_upgraded:
            reply = node.client().call(cluster_upgrade=kv.ClusterUpgrade())
            assert reply.cluster_upgrade.machine_version == status.machine_version
        # Until then the status says what the rise waits for.
        allowed = () if is_upgraded else ("~kvctl status", "~kvctl status --json", "~http /status")
        check_conversation(node, stored / "one.asked", allowed=allowed)


@of(*released.ALL[3:])
@pytest.mark.parametrize("is_upgraded", [False, True], ids=["as-stored", "upgraded"])
def test_the_streams_of_tables(stored, tmp_path, is_upgraded):
    """The node's clock shows the time of the recording, because streams drop old records."""
    cluster = WrongCluster(tmp_path, nodes=1, options=conversation.OPTIONS)
    node = cluster.nodes[1]
    node.set_clock(wall_s=int((stored / "tables.time").read_text()) + 60 - int(time.time()))
    shutil.copytree(stored / "tables", node.directory, copy_function=copy_sparse)
    with cluster:
        if is_upgraded:
            assert node.call(cluster_upgrade=kv.ClusterUpgrade()).code == kv.OK
        check_conversation(node, stored / "tables.asked")


@of(released.TENTH)
def test_the_upgrade_lists_the_settings_that_differ(stored, tmp_path):
    with cluster_on(tmp_path, stored / "one", options=conversation.OPTIONS) as cluster:
        done = cluster.kvctl("cluster", "upgrade")
        assert done.returncode == 0 and done.stdout.count("\n") == 1
        new = dict(re.findall(r"^  (\S+) .*; new: (\w+)$", done.stderr, re.MULTILINE))
        assert {"key-limit", "value-limit", "work-limit", "ttl-max"} <= set(new)
        assert (new["short-history"], new["stream-eviction"]) == ("auto", "on")
        with cluster.nodes[1].redis() as redis:
            assert b"(setting ttl-max)" in redis.call("SET", "k", "v", "EX", 2147483647)
            for setting in new.items():
                assert cluster.kvctl("config", "set", *setting).returncode == 0
            assert redis.call("SET", "k", "v", "EX", 2147483647) == b"+OK\r\n"
        assert cluster.kvctl("cluster", "upgrade").stderr == ""


@pytest.mark.cluster(nodes=1, fresh=True)
def test_no_setting_of_a_new_cluster_differs(node):
    assert node.kvctl("config", "set", "data-limit", "8GiB").returncode == 0
    assert node.kvctl("cluster", "upgrade").stderr == ""
    assert node.kvctl("config", "set", "cache-prefix", "").returncode == 0
    assert "cache-prefix" in node.kvctl("cluster", "upgrade").stderr


@of(*LATER)
def test_changed_members_and_users(stored, tmp_path):
    """Node 4 has replaced node 3, and node 2 lacks the entry that turns users on."""
    with conversation.members(tmp_path) as cluster:
        del cluster.nodes[3]
        for number, node in cluster.nodes.items():
            shutil.copytree(stored / f"three{number}", node.directory, copy_function=copy_sparse)
            node.start()
        cluster.wait_serving()
        for node in cluster.nodes.values():
            client = node.user("root", conversation.PASSWORD.encode())
            assert client.get(b"late").code == kv.OK
            members = client.call(member_list=kv.MemberList()).member_list.members
            assert {(member.node_id, member.role) for member in members} == {
                (number, "voter") for number in (1, 2, 4)}
            check_conversation(node, stored / "three.asked", "root")


def test_an_answer_may_only_gain_fields():
    was = [0, {"keys": [{"name": "a"}]}]
    assert conversation.as_then([0, {"keys": [{"name": "a", "new": 1}], "more": 2}], was) == was
    for now in ([2, was[1]], [0, {}], [0, {"keys": [{"name": "b"}]}], [0, {"keys": []}], [*was, 1]):
        assert conversation.as_then(now, was) != was


# ---------------------------------------------------------------- backups


def keys_in(lines):
    """Of an export: all but its first line, which has the revision, and the times that are left."""
    found = re.sub(r'("\$(ttl_ms|limiter)": ?)\d+', r"\g<1>1", lines).splitlines()[1:]
    assert len(found) > 40
    return [json.loads(line) for line in found]


def output_of(*command):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def exported(cluster):
    return keys_in(output_of(KVCTL, "-e", cluster.endpoints(), "export", "--lines"))


@of(*LATER)
def test_a_backup(stored, tmp_path):
    offline = output_of(KVD, "export", stored / "saved")
    assert keys_in(offline) == keys_in((stored / "offline.lines").read_text())
    with conversation.restored(tmp_path / "restored", stored / "saved") as cluster:
        assert exported(cluster) == keys_in((stored / "saved.lines").read_text())
        check_conversation(cluster.nodes[1], stored / "restored.asked")


@of(*LATER)
def test_a_list_counts_the_keys_of_a_backup(stored, tmp_path):
    (path,) = (stored / "followed").glob("*.snap")
    (tmp_path / path.name).symlink_to(path)
    (listed,) = json.loads(output_of(KVCTL, "snapshot", "list", tmp_path, "-o", "json"))["backups"]
    assert listed["keys"] > 0
    assert f", {listed['keys']} keys of " in output_of(KVD, "inspect", "snapshot", path, "--load")


@of(*LATER)
@pytest.mark.parametrize("to", ["revision", "time", "end"])
def test_a_copy_of_the_log(stored, tmp_path, to):
    """The backup `saved` was made at that revision and time, in the middle of the copy."""
    saved = json.loads((stored / "saved.json").read_text())
    options = [] if to == "end" else ["--to", str(saved[to])]
    was = stored / ("followed.lines" if to == "end" else "saved.lines")
    with conversation.restored(tmp_path / "restored", stored / "followed", *options) as cluster:
        assert exported(cluster) == keys_in(was.read_text())


@of(*LATER)
def test_an_export(stored, tmp_path):
    with Cluster(tmp_path, nodes=1) as cluster:
        output_of(KVCTL, "-e", cluster.endpoints(), "import", "--lines", stored / "followed.lines")
        assert exported(cluster) == keys_in((stored / "imported.lines").read_text())


# ---------------------------------------------------------------- shards


def check_shards(home, stored):
    """A backup set also has the lock of its own save. The last line of an export counts it."""
    keys = [line for line in exported(home)[:-1] if not line["key"].startswith("home/shards/")]
    assert keys == keys_in((stored / "shards.lines").read_text())[:-1]
    check_conversation(home.nodes[1], stored / "shards.asked")


def check_links(shards):
    """The stored secret still links the shards, so a plain message crosses them."""
    one, two = (shard.nodes[1] for shard in shards.values())
    for node in one, two:
        wait_until(lambda: all(link.is_reached for link in node.links()), "the links work")
    with one.redis() as publisher, two.redis() as subscriber:
        for channel in shards.key_on(1), shards.key_on(2):
            subscriber.call("SUBSCRIBE", channel)
            assert publisher.call("PUBLISH", channel, "crossed").startswith(b":")
            assert decode(subscriber.read())[1:] == [channel.encode(), b"crossed"]


@of(*WITH_SHARDS)
def test_two_shards(release, stored, tmp_path):
    """Slots move before the activation of the new machine version, and back after it."""
    shards = Shards(tmp_path, joined=False)
    for number, shard in shards.items():
        shutil.copytree(stored / f"shard{number}", shard.nodes[1].directory,
                        copy_function=copy_sparse)
    with shards:
        shards.tell()  # the nodes had other ports
        if release != released.ELEVENTH:
            check_links(shards)
        shards.move(range(12000, 16384), 1)
        for shard in shards.values():
            shard.must(cluster_upgrade=kv.ClusterUpgrade())
        shards.move(range(12000, 16384), 2)
        check_shards(shards[1], stored)


@of(*WITH_SHARDS)
def test_a_backup_set(stored, tmp_path):
    one, two = (conversation.restored(tmp_path / n, stored / "sets", "--shard", n) for n in "12")
    with one, two:
        output_of(KVCTL, "-e", one.endpoints(), "shard", "repair", one.endpoints(), two.endpoints())
        check_shards(one, stored)


# ---------------------------------------------------------------- peers


def read_message(then, messages, data):
    """What is in front of the bulk, and the bulk: of a Reply the code. Some fields speak of the
    machine, not of the cluster."""
    (size,) = struct.unpack_from("<I", data)
    message = released.read_as_then(messages.PeerMessage, data[4 : 4 + size])
    body = getattr(message, message.WhichOneof("body"))
    for field in ("features", "capacity"):
        if field in body.DESCRIPTOR.fields_by_name:
            body.ClearField(field)
    bulk = data[4 + size :]
    if message.WhichOneof("body") == "forward_reply":
        del message.forward_reply.sizes[:]
        bulk = then.Reply.FromString(bulk).code
    return message, bulk


@of(released.FIRST)
def test_what_peers_say(then, stored, tmp_path):
    """Votes, entries, reads, forwarded commands, pieces of a snapshot: node 1 hears the frames of
    two nodes of then."""
    messages = released.Messages(stored / "peer.proto")
    others = [peers.Peer(number, messages) for number in (2, 3)]
    cluster = cluster_on(tmp_path, stored / "three1", options=["--election-timeout=60s"])
    cluster.members += "".join(f",{other.number}={HOST}:{other.port}" for other in others)
    node = cluster.nodes[1]
    node.start()
    try:
        hello, *lines = [json.loads(line) for line in (stored / "peers").read_text().splitlines()]
        was = messages.PeerHelloReply.FromString(bytes.fromhex(hello["answer"]))
        now = messages.PeerHelloReply.FromString(
            others[0].connect(node.ports["peer"], bytes.fromhex(hello["sent"]))
        )
        assert (
            (now.accepted, now.cluster_id, now.node_id)
            == (was.accepted, was.cluster_id, was.node_id)
            == (True, was.cluster_id, 1)
        ), now
        assert all(other.is_dialed.wait(PATIENCE_S) for other in others)
        for line in lines:
            was, was_bulk = read_message(then, messages, bytes.fromhex(line["answer"]))
            now, now_bulk = read_message(
                then, messages, others[0].ask(bytes.fromhex(line["sent"]), line["kind"])
            )
            assert now == was, f"{line['kind']} was\n{was}\nand is\n{now}"
            assert now_bulk == was_bulk
    finally:
        for other in others:
            other.close()
        node.kill()


# ---------------------------------------------------------------- numbers


def walk(messages, prefix=""):
    """{name: (number, type, label)} of all fields and enum values."""
    found = {}
    for message in messages.message_type:
        path = f"{prefix}{message.name}."
        for field in message.field:
            found[path + field.name] = (field.number, field.type, field.label, field.type_name)
        found.update(walk_enums(message.enum_type, path))
        found.update(
            walk(type("Nested", (), {"message_type": message.nested_type, "enum_type": []}), path)
        )
    found.update(walk_enums(messages.enum_type, prefix))
    return found


def walk_enums(enums, prefix):
    return {
        f"{prefix}{enum.name}.{value.name}": value.number for enum in enums for value in enum.value
    }


@of(*released.ALL)
@pytest.mark.parametrize("name", ["kv.proto", "peer.proto"])
def test_no_number_name_or_type_has_changed(stored, tmp_path, name):
    was = walk(released.read_proto(stored / name))
    shutil.copy(ROOT / "proto" / name, tmp_path)
    now = walk(released.read_proto(tmp_path / name))
    assert len(was) > 80
    assert {key: (value, now.get(key)) for key, value in was.items() if now.get(key) != value} == {}
