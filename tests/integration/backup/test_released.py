"""Three nodes go from a release to this one and back, node by node, under a load through the
libkv of then: no request fails, each write is done once, and no member is called corrupt."""

import contextlib
import json
import os
import subprocess

import pytest

import released
import released_build
from console_api import api
from ended import SANITIZE
from kvcluster import HOST, KVD, PATIENCE_S, free_ports, kv, wait_for_count, wait_until
from programs import LibkvLoad
from resp import decode

pytestmark = pytest.mark.skipif(
    bool(SANITIZE), reason="the programs of then have no sanitizer"
)
THREADS = 8
COMPARED_ENTRIES = 4096
OPTIONS = ["--wal-segment-size=20MiB", "--snapshot-log-size=1MiB"]
NEW_TYPES = ["XADD log * a b", "XGROUP CREATE log g 0", "XLEN log", "XREAD BLOCK 0 STREAMS log 0",
             "XREADGROUP GROUP g c BLOCK 0 STREAMS log >", "SETBIT bits 1 1", "BITCOUNT bits",
             "PFADD seen a", "GEORADIUS places 1 2 3 m"]
SCRIPT = """local t = {}
for i = 1, 300 do t['k' .. i] = i t[-i] = tonumber(i .. 'e-310') t[1 - i] = nil end
redis.call('publish', 'channel', 'message')
return redis.call('rpush', KEYS[1], cjson.encode(t), collectgarbage('count'), math.random(1e9))"""


class MixedCluster(released_build.MixedCluster):
    def lead_by(self, node):
        """Asks until it does: under load a leader of then needs some tries."""

        def leads():
            leader = self.leader()
            if leader is not node:
                leader.call(leader_transfer=kv.LeaderTransfer(node_id=node.number), deadline_ms=500)
            return leader is node

        wait_until(leads, f"node {node.number} leads")

    def compare(self):
        """Goes on until the members have compared their states, which they do at such entries."""
        applied = self.leader().ask_status().applied_index
        index = (applied // COMPARED_ENTRIES + 1) * COMPARED_ENTRIES
        for node in self.nodes.values():
            wait_for_count(lambda: node.ask_status().applied_index, index + 1, "the node applies")
        self.is_sound()

    def is_sound(self):
        """All have applied the same, and nobody calls a member corrupt."""
        for node in self.nodes.values():
            if node.is_running():
                assert node.ask_status().state == "serving", node.last_words()
                said = node.log.read_text()
                assert "corrupt" not in said and "differs" not in said, said[-3000:]


@pytest.fixture(params=released_build.WANTED, ids=released.name_of)
def release(request):
    return request.param


@pytest.fixture
def load_program(release, tmp_path_factory):
    return released_build.programs(release, tmp_path_factory.mktemp("then"))


@pytest.fixture
def cluster(release, load_program, tmp_path):
    with MixedCluster(release, tmp_path, options=OPTIONS) as started:
        yield started


class LoadThen(LibkvLoad):
    """released_load.c, with the libkv of the release."""

    def __init__(self, program, cluster):
        super().__init__(cluster, THREADS, program=program)

    def finish(self):
        result = self.result()
        assert result["requests"] > 1000 and result["failures"] == result["wrong"] == 0, result


def use_what_came_later(cluster):
    """Through each node, whatever it runs. A script stores what it sees, and all compare that."""
    for node in cluster.nodes.values():
        with node.redis() as client:
            assert client.call("EVAL", SCRIPT, 1, "observed").startswith(b":")
            assert b"work-limit" in client.call("EVAL", "while true do end", 0)
            client.call("XGROUP", "CREATE", "log", "g", 0, "MKSTREAM")
            entry = decode(client.call("XADD", "log", "*", "a", "b"))
            assert entry in client.call("XREADGROUP", "GROUP", "g", "c", "STREAMS", "log", ">")


def test_up_and_back_and_up(load_program, cluster):
    assert cluster.kvctl("config", "set", "work-limit", "20000").returncode == 0  # ends a script
    with LoadThen(load_program, cluster) as load:
        for is_then in (False, True, False):
            for node in cluster.nodes.values():
                cluster.replace(node, is_then)
                load.goes_on()
                cluster.lead_by(node)
                load.goes_on()
                if cluster.release != released.FIRST:
                    use_what_came_later(cluster)
                if node.number == 2:
                    cluster.compare()
            cluster.is_sound()
        load.finish()


def test_check_config_prints_a_newer_option_only_when_it_is_set(tmp_path):
    def lines(program, *options):
        return subprocess.check_output([program, "--check-config", *options], cwd=tmp_path,
                                       text=True).splitlines()

    if released.TENTH not in released_build.WANTED:
        pytest.skip("only with all releases")
    then = lines(released_build.build_once(released.TENTH) / "bin/kvd")
    then[then.index('protocols: "kvd,etcd,memcached"')] = 'protocols: "kvd,etcd,memcached,dynamodb"'
    assert lines(KVD) == lines(KVD, "--etcd-metrics=off") == then
    assert set(lines(KVD, "--console-edit")) == {*then, "console-edit: true"}
    for release in released.ALL[2:]:
        assert lines(released_build.build_once(release) / "bin/kvd") == then


@pytest.mark.parametrize("release", released_build.WANTED[:2], ids=released.name_of)
def test_the_console_counts_beside_nodes_of_then(cluster):
    """Nodes before 0.11.0 send no reports."""
    node = cluster.followers()[0]
    cluster.replace(node, is_then=False)
    client = cluster.leader().client()

    def counts_revisions():
        assert client.put(b"k", b"v").code == kv.OK
        return any(step[1] > 0 and not step[4] for step in api(node, "history").json["steps"])

    wait_until(counts_revisions, "a step with revisions that is marked as incomplete")
    for member in api(node, "members").json["nodes"]:
        is_new = int(member["node_id"]) == node.number
        assert member["can_report"] == ("report" in member) == is_new and not member["is_silent"]
    assert not any("message_refused" in it.log.read_text() for it in cluster.nodes.values())


def write_until_the_log_begins_behind(cluster, index):
    """On all nodes that run: values that no compressor makes less of push it on."""
    client = cluster.leader().client()
    client.call(config_set=kv.ConfigSet(name="history-bytes", value=1 << 20))
    wals = [node.directory / "wal" for node in cluster.nodes.values() if node.is_running()]

    def begins_behind(wal):
        return min(int(path.name[:16], 16) for path in wal.iterdir() if "-" in path.name) > index

    def write_more():
        for number in range(10):
            value = os.urandom(500_000)
            assert client.put(b"large/%d" % number, value, deadline_ms=20000).code == kv.OK
        return all(begins_behind(wal) for wal in wals)

    wait_until(write_more, "the log begins behind it", 2 * PATIENCE_S)
    client.close()


def test_a_laggard_of_then_fetches_a_snapshot_of_now(load_program, cluster):
    with LoadThen(load_program, cluster) as load:
        laggard, *others = cluster.followers()[:1] + [cluster.leader(), cluster.followers()[1]]
        laggard.kill()
        behind = cluster.leader().ask_status().last_index
        for node in others:
            cluster.replace(node, False)
        leader = cluster.leader()
        assert not leader.is_then
        write_until_the_log_begins_behind(cluster, behind)
        laggard.start()
        # The kvd of then says that it serves before it has caught up.
        wait_until(lambda: "snapshot_installed" in laggard.log.read_text(), "it has the snapshot")
        load.goes_on()
        cluster.lead_by(laggard)
        load.goes_on()
        cluster.is_sound()
        load.finish()


def kvctl(node, *words):
    """Exit code and what was said."""
    done = node.kvctl(*words)
    return done.returncode, done.stdout + done.stderr


def upgrade(node):
    """Raises the machine's version."""
    return kvctl(node, "cluster", "upgrade")


def publish_as_before(node, topic):
    """PUBLISH reaches subscribers of redis, and its message is kept for those of kvctl."""
    with node.redis() as one, node.redis() as two:
        two.call("SUBSCRIBE", topic)
        assert one.call("PUBLISH", topic, "kept") == b":1\r\n"
        assert decode(two.read())[2] == b"kept"
        assert "kept" in kvctl(node, "subscribe", topic, "--last", "1", "--count", "1")[1]
        return one.call("SPUBLISH", topic, "x") + one.call(
            "CONFIG", "SET", "notify-keyspace-events", "KEA")


def new_types_of_redis(node):
    """Returns the answers to NEW_TYPES."""
    with node.redis() as client:
        return b"".join(client.call(*line.split()) for line in NEW_TYPES)


def check_refusals(node, last):
    """A command that the member of the first release does not know is refused by the others."""
    code, said = kvctl(node, "hkeys", "none")
    assert code == 4 and f"kvd 0.3.0 or newer: node {last.number} does not" in said, said
    assert publish_as_before(node, "before").count(b"kvd 0.10.0 or newer") == 2
    assert new_types_of_redis(node).count(b"kvd 0.10.0 or newer") == len(NEW_TYPES)


def test_the_rise(load_program, cluster):
    """Only when no member of then is left, not even one that is down; then there is no way back."""
    with LoadThen(load_program, cluster) as load:
        last, *others = cluster.followers()[:1] + [cluster.leader(), cluster.followers()[1]]
        for node in others:
            cluster.replace(node, False)
        if cluster.release == released.FIRST:
            code, said = upgrade(last)
            assert code == 2 and "a node runs an older kvd" in said, said
        cluster.lead_by(others[0])
        code, said = upgrade(others[0])
        assert code == 2 and f"node {last.number}" in said, said
        if cluster.release == released.FIRST:
            check_refusals(others[0], last)
        last.kill()
        code, said = upgrade(others[0])
        assert code == 2 and f"node {last.number}" in said, said
        last.start()
        wait_until(last.serves, "the member of then is back")
        cluster.replace(last, False)
        code, said = upgrade(others[0])
        assert code == 0, said
        load.goes_on()
        assert publish_as_before(others[0], "after") == b":0\r\n+OK\r\n"
        assert b"-ERR" not in new_types_of_redis(others[0])
        for node in cluster.nodes.values():
            status = node.ask_status()
            assert status.active_machine_version == status.machine_version, status
            assert status.machine_version > cluster.release.machine_version
            assert kvctl(node, "hkeys", "none") == (0, "")
            cluster.lead_by(node)
            load.goes_on()
        follower = cluster.followers()[0]
        assert follower.terminate() == 0
        follower.is_then = True
        follower.start(wait=False)
        assert follower.process.wait(PATIENCE_S) != 0
        follower.process = None
        follower.is_then = False
        follower.start()
        wait_until(follower.serves, f"it goes on\n{follower.last_words()}")
        load.goes_on()
        cluster.is_sound()
        load.finish()


@contextlib.contextmanager
def joined(cluster, number, lost):
    """A node of now for the place of the lost one, as long as it is needed."""
    client, peer = (f"{HOST}:{port}" for port in free_ports(2))
    member = cluster.peer_ports[next(i for i in cluster.nodes if i != lost)]
    log = cluster.directory / f"{number}.log"
    with open(log, "wb") as said:
        process = subprocess.Popen(
            [KVD, "--cluster=test", f"--data-dir={cluster.directory / str(number)}-new",
             f"--join={HOST}:{member}", f"--replaces={lost}", f"--client-listen={client}",
             f"--peer-listen={peer}", "--http-listen="],
            stdout=said, stderr=said)  # fmt: skip
    try:
        yield process, log
    finally:
        process.kill()
        process.wait()


def voters(node):
    members = json.loads(kvctl(node, "member", "list", "--json")[1])
    return sorted(member["node_id"] for member in members if member["role"] == "voter")


@pytest.mark.parametrize("release", [released.FIRST], ids=released.name_of)
def test_a_lost_member(load_program, cluster):
    """The first release knows no change of members. The others go on without the lost one, and
    another node takes its place."""
    with LoadThen(load_program, cluster) as load:
        lost, *others = cluster.followers()[:1] + [cluster.leader(), cluster.followers()[1]]
        for node in others:
            cluster.replace(node, False)
        cluster.lead_by(others[0])
        way = f"`kvctl cluster upgrade --without {lost.number}`"
        code, said = kvctl(others[0], "cluster", "upgrade", "--without", str(lost.number))
        assert code == 2 and f"node {lost.number} is connected, and not lost" in said, said
        lost.kill()
        wait_until(lambda: way in kvctl(others[0], "status")[1], "the status names the way")
        code, said = kvctl(others[0], "member", "remove", str(lost.number))
        assert code == 2 and way in said, said
        with joined(cluster, 4, lost.number) as (process, log):
            assert process.wait(PATIENCE_S) != 0
            assert way in log.read_text()
        code, said = kvctl(others[0], "cluster", "upgrade", "--without", str(lost.number))
        assert code == 0, said
        load.goes_on()
        # It comes back with its old program after all, and changes nothing.
        lost.start(wait=False)
        assert lost.process.wait(PATIENCE_S) != 0
        lost.process = None
        load.goes_on()
        with joined(cluster, 4, lost.number):
            wanted = sorted([node.number for node in others] + [4])
            wait_until(lambda: voters(others[0]) == wanted, "the new node has its place")
            load.goes_on()
            load.finish()
