"""Watch, Lock and Election of etcd's API: etcd's answers, and etcdctl through failures."""

import contextlib
import os
import signal
import subprocess

import grpc
import pytest

import kvctl_process
from etcdapi import Etcd, error_of, etcd_server, pb, prefix_end
from etcdctl import ETCDCTL
from kvcluster import HOST, PATIENCE_S, Cluster, kv, wait_until
from users import ROOT_PASSWORD, add_user, cluster_with_users, ok

NOPUT, NODELETE = pb.WatchCreateRequest.NOPUT, pb.WatchCreateRequest.NODELETE
UNKNOWN, NOT_FOUND = 2, 5
pytestmark = [pytest.mark.cluster(options=["--etcd-progress-interval=100ms"]),
              pytest.mark.also_without_threads]


@pytest.fixture(scope="module")
def etcd_port(tmp_path_factory, variant_options):
    """A new etcd for each new cluster."""
    quick = "--heartbeat-interval=10", "--election-timeout=100"
    with etcd_server(tmp_path_factory.mktemp("etcd"), *quick) as port:
        yield port


@pytest.fixture
def client(cluster):
    with Etcd(cluster.leader().ports["client"]) as connected:
        yield connected


def below(prefix):
    return {"key": prefix, "range_end": prefix_end(prefix)}


def put_of(key):
    return pb.RequestOp(request_put=pb.PutRequest(key=key, value=b"v"))


def create(stream, **fields):
    stream.send(create_request=pb.WatchCreateRequest(**fields))
    return stream.receive()


def keys_below(client, prefix):
    return [each.key for each in client.Range(**below(prefix)).kvs]


def wait_queue(client, name, length):
    wait_until(lambda: len(keys_below(client, name + b"/")) == length, f"{length} in {name}")


# ---------------------------------------------------------------- beside etcd


class Script:
    """Notes what one server answers. Revisions count from the script's start."""

    def __init__(self, client):
        self.client = client
        self.base = client.Put(key=b"start").header.revision
        self.notes = []

    def relative(self, message):
        for field, value in message.ListFields():
            if field.name in ("cluster_id", "member_id", "raft_term"):
                message.ClearField(field.name)
            elif field.name == "rev" or field.name.endswith("revision"):
                setattr(message, field.name, value - self.base + 1000)
            elif field.message_type:
                for part in value if field.label == field.LABEL_REPEATED else [value]:
                    self.relative(part)
        return message

    def note(self, message):
        copy = type(message)()
        copy.CopyFrom(message)
        self.notes.append(self.relative(copy))
        return message

    def note_events(self, stream, counts):
        """Reads so many events of each watch id. Their grouping is not promised."""
        events = {watch_id: [] for watch_id in counts}
        while any(len(events[watch_id]) < count for watch_id, count in counts.items()):
            response = stream.receive()
            assert response.events and not response.canceled, response
            assert response.header.revision >= response.events[-1].kv.mod_revision
            events[response.watch_id] += [self.relative(event) for event in response.events]
        self.notes.append(events)

    def note_error(self, method, **fields):
        """Notes the text alone: etcd gives all errors of locks and elections the code UNKNOWN."""
        self.notes.append(self.client.error(method, **fields)[1])


def ids_and_refusals(script):
    with script.client.stream("Watch") as stream:
        for watch_id in (0, 2, 0, 0, 2, -7):
            script.note(create(stream, key=b"id", watch_id=watch_id))
        script.note(create(stream, key=b"b", range_end=b"a"))
        script.note(create(stream, key=b"b", range_end=b"b"))
        stream.send()
        stream.send(cancel_request=pb.WatchCancelRequest(watch_id=99))
        stream.send(cancel_request=pb.WatchCancelRequest(watch_id=2))
        script.note(stream.receive())
        # Requests that do not wait for their answers.
        for watch_id in range(40, 20, -1):
            stream.send(create_request=pb.WatchCreateRequest(key=b"other", watch_id=watch_id))
        for _ in range(20):
            script.note(stream.receive())
        script.note(create(stream, key=b"id", watch_id=2))
        stream.half_close()
        script.client.Put(key=b"id", value=b"1")
        script.note_events(stream, {0: 1, 1: 1, 2: 1, 3: 1, -7: 1})


def filters_and_previous_values(script):
    client = script.client
    with client.stream("Watch") as stream:
        create(stream, **below(b"f/"), prev_kv=True)
        create(stream, **below(b"f/"), filters=[NOPUT])
        create(stream, **below(b"f/"), filters=[NODELETE, NODELETE])
        create(stream, **below(b"f/"), filters=[NOPUT, NODELETE])
        create(stream, key=b"", range_end=b"\0")
        create(stream, key=b"f/b", range_end=b"\0")
        create(stream, key=b"f/a", start_revision=script.base + 2)
        client.LeaseGrant(ID=5, TTL=600)
        client.Put(key=b"f/a", value=b"1")
        client.Txn(success=[put_of(b"f/b"), put_of(b"f/a")])
        client.Put(key=b"f/c", lease=5)
        client.LeaseRevoke(ID=5)
        client.DeleteRange(**below(b"f/"))
        script.note_events(stream, {0: 7, 1: 3, 2: 4, 4: 7, 5: 4, 6: 2})
        create(stream, **below(b"f/"), start_revision=script.base + 1, prev_kv=True)
        script.note_events(stream, {7: 7})


def lost_history(script):
    client = script.client
    revisions = [client.Put(key=b"lost", value=b"%d" % i).header.revision for i in range(3)]
    client.Compact(revision=revisions[1])
    with client.stream("Watch") as stream:
        script.note(create(stream, key=b"lost", start_revision=revisions[0]))
        create(stream, key=b"lost", start_revision=script.note(stream.receive()).compact_revision)
        script.note_events(stream, {1: 2})


def progress_request(script):
    with script.client.stream("Watch") as stream:
        create(stream, key=b"quiet")
        script.client.Put(key=b"elsewhere")
        stream.send(progress_request=pb.WatchProgressRequest())
        script.note(stream.receive())


def large_revision(script):
    keys = [b"large/%d" % i for i in range(5)]
    for key in keys:
        script.client.Put(key=key, value=bytes(700_000))
    with script.client.stream("Watch") as whole, script.client.stream("Watch") as split:
        create(whole, **below(b"large/"), prev_kv=True)
        create(split, **below(b"large/"), prev_kv=True, fragment=True)
        script.client.DeleteRange(**below(b"large/"))
        for stream in (whole, split, split, split):
            response = stream.receive()
            sizes = [(each.kv.key, len(each.prev_kv.value)) for each in response.events]
            script.notes.append((response.fragment, sizes))


def locks(script):
    client = script.client
    for lease in (0xA1, 0xB2, -0xC3, 0xD4):
        client.LeaseGrant(ID=lease, TTL=600)
    script.note_error("Lock", name=b"lock", lease=77)
    first = script.note(client.Lock(name=b"lock", lease=0xA1))
    waiting = []
    for lease in (0xB2, 0xD4, -0xC3):
        waiting.append(client.begin("Lock", name=b"lock", lease=lease))
        wait_queue(client, b"lock", 1 + len(waiting))
    script.note(client.Range(**below(b"lock/")))
    waiting[1].cancel()
    wait_queue(client, b"lock", 3)
    script.note(client.Unlock(key=first.key))
    script.note(waiting[0].result())
    assert not waiting[2].done()
    client.LeaseRevoke(ID=0xB2)
    script.note(waiting[2].result())
    script.note(client.Unlock(key=b"lock/absent"))
    script.note_error("Unlock")


def elections(script):
    client = script.client
    for lease in (0xE1, 0xE2):
        client.LeaseGrant(ID=lease, TTL=600)
    script.note_error("Leader", name=b"vote")
    script.note_error("Proclaim", value=b"x")
    script.note_error("Resign")
    first = script.note(client.Campaign(name=b"vote", lease=0xE1, value=b"one")).leader
    observed = client.Observe(name=b"vote")
    script.note(next(observed))
    second = client.begin("Campaign", name=b"vote", lease=0xE2, value=b"two")
    wait_queue(client, b"vote", 2)
    script.note(client.Proclaim(leader=first, value=b"one again"))
    script.note(next(observed))
    script.note(client.Leader(name=b"vote"))
    script.note(client.Resign(leader=first))
    script.note(second.result())
    script.note(next(observed))
    script.note_error("Proclaim", leader=first, value=b"late")
    script.note(client.Resign(leader=first))
    client.Resign(leader=second.result().leader)
    script.note(client.Campaign(name=b"vote", lease=0xE1, value=b"three"))
    script.note(next(observed))
    observed.cancel()


@pytest.mark.parametrize("play", [ids_and_refusals, filters_and_previous_values, lost_history,
                                  progress_request, large_revision, locks, elections])
def test_same_answers_as_etcd(client, etcd_port, play):
    with Etcd(etcd_port) as etcd:
        theirs, ours = Script(etcd), Script(client)
        play(theirs)
        play(ours)
    assert ours.notes == theirs.notes


# ---------------------------------------------------------------- kvd alone


def test_progress_follows_the_events_of_watches_that_catch_up(client):
    first = client.Put(key=b"behind", value=b"").header.revision
    last = [client.Put(key=b"behind", value=bytes(100_000)) for _ in range(20)][-1].header.revision
    with client.stream("Watch") as stream:
        for _ in range(3):
            stream.send(create_request=pb.WatchCreateRequest(key=b"behind", start_revision=first))
        stream.send(progress_request=pb.WatchProgressRequest())
        events = 0
        while (response := stream.receive()).watch_id != -1:
            events += len(response.events)
        assert (events, response.header.revision) == (3 * 21, last)


def test_progress_notify_and_bad_requests(client):
    with client.stream("Watch") as stream:
        for fields, reason in [({"key": b"k", "start_revision": -1}, "has been compacted"),
                               ({"key": b"k", "watch_id": -1}, "choose another"),
                               ({"key": bytes(50000)}, "50000")]:
            refusal = create(stream, **fields)
            assert (refusal.watch_id, refusal.created, refusal.canceled) == (-1, True, True)
            assert reason in refusal.cancel_reason
        watch_id = create(stream, key=b"silent", progress_notify=True).watch_id
        revision = client.Put(key=b"elsewhere").header.revision
        while (response := stream.receive()).header.revision < revision:
            pass
        assert (response.watch_id, len(response.events)) == (watch_id, 0)
        stream.send(cancel_request=pb.WatchCancelRequest(watch_id=watch_id))
        stream.half_close()
        assert list(iter(stream.receive, None))[-1].canceled


def test_a_lock_without_a_lease_and_one_whose_lease_is_revoked(client):
    held = client.Lock(name=b"own").key
    lease = client.Range(key=held).kvs[0].lease
    assert held == b"own/%x" % lease and client.LeaseTimeToLive(ID=lease).grantedTTL == 60
    client.LeaseGrant(ID=9, TTL=600)
    waiting = client.begin("Lock", name=b"own", lease=9)
    wait_queue(client, b"own", 2)
    client.LeaseRevoke(ID=9)
    client.Unlock(key=held)
    assert error_of(waiting.exception()) == (UNKNOWN, "mutex: session is expired")
    assert client.error("Lock", name=b"own", lease=9)[0] == NOT_FOUND


def test_a_lost_connection_takes_its_contenders_out_of_the_queue(cluster, client):
    held = client.Lock(name=b"gone").key
    client.LeaseGrant(ID=10, TTL=600)
    with Etcd(cluster.followers()[0].ports["client"]) as other:
        waiting = [other.begin("Lock", name=b"gone", lease=10),
                   other.begin("Campaign", name=b"gone")]
        wait_queue(client, b"gone", 1 + len(waiting))
    wait_until(lambda: keys_below(client, b"gone/") == [held], "the waiters have left")


def age_history(root):
    """Returns the oldest revision. The setting makes a log entry, with which time passes."""
    ok(root.call(config_set=kv.ConfigSet(name="history-age", value=100)))
    return root.call(status=kv.Status()).status.oldest_revision


def test_rights_and_the_age_of_the_history(tmp_path):
    with cluster_with_users(tmp_path, nodes=1) as alone:
        node = alone.nodes[1]
        root = node.user("root", ROOT_PASSWORD)
        add_user(root, "app", password=b"app-password")
        with Etcd(node.ports["client"]) as app:
            app.metadata["token"] = app.Authenticate(name="app", password="app-password").token
            app.Put(key=b"app/k", value=b"1")
            revision = app.Put(key=b"app/k", value=b"2").header.revision
            wait_until(lambda: age_history(root) == revision, "the history has aged")
            with app.stream("Watch") as stream:
                denied = "rpc error: code = PermissionDenied desc = etcdserver: permission denied"
                assert create(stream, key=b"other").cancel_reason == denied
                watch_id = create(stream, key=b"app/k", start_revision=revision).watch_id
                assert [event.kv.value for event in stream.receive().events] == [b"2"]
                keys = kv.KeyRange(start=b"app/", special=kv.KeyRange.PREFIX)
                change = kv.GrantChange(revoke=[kv.Grant(range=keys, read=True)])
                ok(root.call(user_set=kv.UserSet(name="app", grants=change)))
                ok(root.put(b"app/k", b"secret"))
                end = stream.receive()
                assert (end.watch_id, end.canceled, end.cancel_reason) == (watch_id, True, denied)
                assert not end.events
        root.close()


# ---------------------------------------------------------------- etcdctl


class Staying:
    """An etcdctl that runs until the end of its block."""

    def __init__(self, nodes, output, words):
        endpoints = ",".join(f"{HOST}:{node.ports['client']}" for node in nodes)
        self.output = output
        with open(output, "w") as file:
            self.process = subprocess.Popen(
                [ETCDCTL, f"--endpoints={endpoints}", f"--dial-timeout={PATIENCE_S}s",
                 *words.split()],
                stdin=subprocess.DEVNULL, stdout=file, env={"PATH": os.environ["PATH"]})

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def lines(self, count=0):
        """The complete lines, once there are at least so many."""
        wait_until(lambda: self.output.read_text().count("\n") >= count, f"{count} lines")
        return self.output.read_text().split("\n")[:-1]

    def interrupt(self):
        self.process.send_signal(signal.SIGINT)
        assert self.process.wait(PATIENCE_S) == 0


def test_etcdctl_lock_shares_its_queue_with_the_service(cluster, client, tmp_path):
    nodes = cluster.nodes.values()
    with Staying(nodes, tmp_path / "first", "lock job") as first:
        assert first.lines(1)[0].startswith("job/")
        second = client.begin("Lock", name=b"job")
        wait_queue(client, b"job", 2)
        with Staying(nodes, tmp_path / "third", "lock job echo done") as third:
            wait_queue(client, b"job", 3)
            assert not second.done()
            first.interrupt()
            key = second.result().key
            assert third.lines() == []
            client.Unlock(key=key)
            assert third.process.wait(PATIENCE_S) == 0 and third.lines() == ["done"]
    assert keys_below(client, b"job/") == []


def test_etcdctl_elect_shares_its_queue_with_the_service(cluster, client, tmp_path):
    nodes = cluster.nodes.values()
    with Staying(nodes, tmp_path / "first", "elect chief anna") as first:
        assert first.lines(2)[1] == "anna" and client.Leader(name=b"chief").kv.value == b"anna"
        with Staying(nodes, tmp_path / "listener", "elect --listen chief") as listener:
            assert listener.lines(2) == first.lines()
            second = client.begin("Campaign", name=b"chief", value=b"ben")
            wait_queue(client, b"chief", 2)
            first.interrupt()
            assert listener.lines(4)[2:] == [second.result().leader.key.decode(), "ben"]


def put_until_acknowledged(nodes, number):
    """The put creates its key, so a repetition after an unknown outcome makes no second event."""
    key = b"through/%03d" % number
    port = nodes[number % len(nodes)].ports["client"]
    absent = pb.Compare(key=key, target=pb.Compare.CREATE, create_revision=0)

    def is_acknowledged():
        with contextlib.suppress(grpc.RpcError), Etcd(port) as writer:
            return writer.Txn(compare=[absent], success=[put_of(key)])

    wait_until(is_acknowledged, f"{key} is written")


def test_etcdctl_watch_sees_each_event_once_through_failures(cluster, client, tmp_path):
    start = client.Put(key=b"start").header.revision
    nodes = list(cluster.nodes.values())
    written = 0

    def write(count):
        nonlocal written
        for number in range(written, written + count):
            put_until_acknowledged([node for node in nodes if node.is_running()], number)
        written += count

    with Staying(nodes, tmp_path / "watch", f"watch --prefix through/ --rev {start}") as watch:
        for choose in (cluster.leader, lambda: node_with_watch(nodes)):
            write(10)
            watch.lines(3 * (written - 9))
            victim = choose()
            victim.kill()
            write(10)
            victim.start()
            cluster.wait_serving()
        kvctl_process.run(cluster.endpoints(), "put", "through/last", "v")
        keys = [f"through/{number:03d}" for number in range(written)] + ["through/last"]
        assert watch.lines(3 * len(keys)) == [line for key in keys for line in ("PUT", key, "v")]


def outlive_history(node):
    """Other keys come and go, and all of that gets older than history-age."""
    own = node.client()
    for n in range(50):
        ok(own.put(b"/app/sessions/%d" % n, b""))
        last = ok(own.call(delete=kv.Delete(keys=[b"/app/sessions/%d" % n]))).revision

    def set_age(ms):
        ok(own.call(config_set=kv.ConfigSet(name="history-age", value=ms)))

    def is_compacted():
        set_age(1)  # each entry of the log trims the history
        return own.call(get=kv.Get(key=b"any", at_revision=last - 1)).code == kv.COMPACTED

    wait_until(is_compacted, "the history has expired")
    set_age(3600_000)


@pytest.mark.parametrize("words", ["watch /app/cfg/new", "watch --prefix /app/cfg/"])
def test_an_idle_watch_outlives_the_history_and_its_node(tmp_path, words):
    with Cluster(tmp_path, nodes=1) as cluster:
        node = cluster.leader()
        for key in (b"/app/cfg/old", b"other"):
            ok(node.client().put(key, b""))
        with Staying([node], tmp_path / "watch", words) as watch:
            node_with_watch([node])
            outlive_history(node)
            node.kill()
            node.start()
            cluster.wait_serving()
            ok(node.client().put(b"/app/cfg/new", b"v"))
            assert watch.lines(3) == ["PUT", "/app/cfg/new", "v"]


def test_a_watch_before_the_history_misses_nothing_or_is_compacted(tmp_path):
    with Cluster(tmp_path, nodes=1) as cluster, Etcd(cluster.leader().ports["client"]) as client:
        def first_response(**fields):
            with client.stream("Watch") as stream:
                assert create(stream, start_revision=start, **fields).created
                return stream.receive()

        for prefix, count in ((b"large/", 19_000), (b"too-large/", 21_000)):
            for n in range(0, count, 1000):
                client.Txn(success=[put_of(prefix + b"%d" % i) for i in range(n, n + 1000)])
        client.Put(key=b"deleted/a")
        start = client.Put(key=b"first/a").header.revision
        client.Put(key=b"changed/a")
        client.DeleteRange(key=b"deleted/a")
        outlive_history(cluster.leader())
        last = client.Put(key=b"large/1").header.revision

        assert first_response(**below(b"first/")).events[0].kv.mod_revision == start
        assert first_response(**below(b"large/")).events[0].kv.mod_revision == last
        for prefix in (b"changed/", b"deleted/", b"/app/", b"too-large/"):
            assert first_response(**below(prefix)).compact_revision > start, prefix
        client.Compact(revision=last)
        assert first_response(**below(b"large/")).compact_revision == last


def node_with_watch(nodes):
    def find():
        watched = [node for node in nodes if node.ask_status().watches > 0]
        return watched[0] if len(watched) == 1 else None

    return wait_until(find, "one node has the watch")


def test_a_watch_that_requires_a_leader_begins_during_an_election(cluster, client):
    """clientv3 reconnects at that moment, and would give its watches up after a refusal."""
    revision = client.Put(key=b"vote").header.revision
    survivor, stopped = cluster.leader(), cluster.followers()
    for node in stopped:
        node.kill()
    wait_until(lambda: survivor.ask_status().leader_id == 0, "no node leads")
    with Etcd(survivor.ports["client"], metadata={"hasleader": "true"}) as wanting:
        assert wanting.error("Range", key=b"vote", serializable=True)[1] == "etcdserver: no leader"
        with wanting.stream("Watch") as stream:
            assert create(stream, key=b"vote", start_revision=revision).created
    for node in stopped:
        node.start()
    cluster.wait_serving()


def test_a_watch_waits_until_a_restarted_node_knows_the_machine_version(cluster, client):
    """The node applies its log only when a leader has told it the commit index."""
    revision = client.Put(key=b"restart").header.revision
    first, *others = cluster.nodes.values()
    for node in (first, *others):
        node.kill()
    first.start()
    with Etcd(first.ports["client"]) as early, early.stream("Watch") as stream:
        stream.send(create_request=pb.WatchCreateRequest(key=b"restart", start_revision=revision))
        wait_until(lambda: first.ask_status().watches == 1, "the node has the watch")
        for node in others:
            node.start()
        assert not stream.receive().canceled
        assert stream.receive().events[0].kv.mod_revision == revision
    cluster.wait_serving()
