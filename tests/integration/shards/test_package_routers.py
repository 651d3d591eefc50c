"""The routers of the packages for Python and Node.js, against real shards."""

import contextlib
import itertools
import re
import socket
import subprocess
import threading

import pytest
from kvcluster import HOST, KVD, PATIENCE_S, Cluster, kv, wait_until
from node_package import checkout
from remote import Failed, NodeRemote, PythonRemote, node_process, reply_of
from shards import HOMES, SLOTS, Shards, slot_of, slot_set
from users import ROOT_PASSWORD, cluster_with_users

SHORT_S = 0.5  # the timeout of calls that cannot succeed
UPPER_HALF = range(SLOTS // 2, SLOTS)
serials = itertools.count()


@pytest.fixture(scope="module")
def node_js(tmp_path_factory):
    with node_process(checkout(tmp_path_factory.mktemp("tree"))) as process:
        yield process


@pytest.fixture(params=["python", "node"])
def connect(request):
    def connect(endpoints, timeout=PATIENCE_S, **options):
        options |= {"endpoints": endpoints, "timeout": timeout}
        if request.param == "python":
            remote = PythonRemote(**options)
        else:
            remote = NodeRemote(request.getfixturevalue("node_js"), **options)
        request.addfinalizer(remote.close)
        return remote

    return connect


@pytest.fixture(scope="module")
def three(tmp_path_factory):
    with Shards(tmp_path_factory.mktemp("shards"), 3) as shards:
        yield shards


@pytest.fixture
def shards(three):
    three.heal()
    return three


@pytest.fixture
def client(connect, shards):
    return connect(shards[2].endpoints())


@pytest.fixture
def folder():
    return f"test{next(serials)}/"


class Service:
    """One address whose connections reach these nodes in turn. It keeps what clients send."""

    def __init__(self, *nodes):
        self.nodes = itertools.cycle(nodes)
        self.listener = socket.create_server((HOST, 0))
        self.address = f"{HOST}:{self.listener.getsockname()[1]}"
        self.sockets, self.sent = [], []
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            for node in self.nodes:
                near, _ = self.listener.accept()
                far = socket.create_connection((HOST, node.ports["client"]))
                self.sockets += [near, far]
                self.sent.append(bytearray())
                for ends in (near, far, self.sent[-1]), (far, near, None):
                    threading.Thread(target=self.relay, args=ends, daemon=True).start()

    def relay(self, source, sink, kept):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                if kept is not None:
                    kept += data
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    def messages(self, wanted, message):
        for data in map(bytes, self.sent):
            while data:
                end = 8 + int.from_bytes(data[:4], "little")
                yield from [message.FromString(data[8:end])] if data[4] == wanted else []
                data = data[end:]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for one in self.listener, *self.sockets:
            with one, contextlib.suppress(OSError):
                one.shutdown(socket.SHUT_RDWR)


def fails(pattern):
    return pytest.raises(Failed, match=f"^(?:{pattern})")


def under(prefix):
    return kv.KeyRange(start=prefix.encode(), special=kv.KeyRange.PREFIX)


def begin_add(client, key):
    return client.begin(counter_add=kv.CounterAdd(key=key.encode(), delta=1))


def add(client, *keys):
    return [reply_of(call).counter_add.value for call in [begin_add(client, key) for key in keys]]


def error_of(client, key):
    """On a busy machine a short timeout may come before the first answer."""
    return str(client.begin(get=kv.Get(key=key.encode())).exception(PATIENCE_S))


def count(client, prefix):
    return client.call(count=kv.Count(range=under(prefix))).count.count


def one_on_each(shards, prefix):
    owners = shards.owners()
    keys = {owners[slot_of(key)]: key for key in (f"{prefix}{n}" for n in range(1000))}
    return [keys[number] for number in shards]


def metric(shards, name):
    return sum(float(shard.leader().metrics().get(name, 0)) for shard in shards)


def push(client, key):
    client.call(list_push=kv.ListPush(key=key.encode(), elements=[b"job"]))


def test_a_fresh_map_needs_no_redirect(client, shards, folder):
    assert shards[1].call(get=kv.Get(key=shards.key_on(2).encode())).code == kv.MOVED
    moved = wait_until(lambda: metric(shards.values(), "kvd_moved_total"), "MOVED is counted")
    names = [folder + name for name in ("{a}b", "{}{a}", "a{", "}{b}", "{{c}}", "é")]
    keys = [*one_on_each(shards, folder), f"home/{folder}", *names]
    assert add(client, *keys) == [1] * len(keys)
    for key in map(str.encode, keys):
        get = kv.Request(get_many=kv.GetMany(keys=[key]))
        client.call(put_many=kv.PutMany(pairs=[kv.StringPair(key=key, value=b"v")]))
        assert client.call(txn=kv.Txn(then=[get])).txn.succeeded
        assert client.call(range=kv.Range(range=kv.KeyRange(start=key))).range.revision > 0
    tagged = kv.KeyRange(start=folder.encode() + b"{a}", end=folder.encode() + b"{a~")
    assert client.call(range=kv.Range(range=tagged)).range.revision > 0
    assert [client.do("try_lock", f"home/{folder}lock") for _ in range(2)] == [True, False]
    topic = client.do("subscribe", f"home/{folder}*")
    client.call(publish=kv.Publish(topic=f"home/{folder}news".encode(), payload=b"hello"))
    assert client.do("take", topic, 1) == ["hello"]
    assert client.call(status=kv.Status()).status.shard == 2
    assert metric(shards.values(), "kvd_moved_total") == moved


def test_what_needs_one_slot_is_refused(client, folder):
    for fields in [
        {"get_many": kv.GetMany(keys=[b"a", b"b"])},
        {"range": kv.Range(range=under(folder), at_revision=1)},
        {"range": kv.Range(range=under(folder), order_by=kv.ORDER_MOD)},
        {"digest": kv.Digest(range=under(folder))},
        {"delete": kv.Delete(ranges=[under("{a}"), under("{b}")])},
        {"delete": kv.Delete(keys=[b"a"], ranges=[under(folder)])},
    ]:
        with fails("SPREAD: .*tag"):
            client.call(**fields)
    for order in ("watch", folder, 1), ("subscribe", "news*"), ("try_lock", "lock"):
        with fails("SPREAD: .*home"):
            client.do(*order)


def test_scripts_are_on_all_shards(client, shards, folder):
    text = b"return redis.call('incr', ARGV[1])"
    sha1, = client.call(script_load=kv.ScriptLoad(text=text)).script_load.elements
    for key in map(str.encode, one_on_each(shards, folder)):
        for n, declared in enumerate(([key], []), 1):
            script = kv.Script(sha1=sha1, keys=declared, arguments=[key])
            assert client.call(script=script).script.values[0].integer == n
    exists = {"script_exists": kv.ScriptExists(sha1s=[sha1])}
    assert client.call(**exists).script_exists.present == [True]
    shards[3].must(script_flush=kv.ScriptFlush())
    assert client.call(**exists).script_exists.present == [False]
    assert client.call(script_flush=kv.ScriptFlush()).script_flush.count == 1
    assert shards[1].must(**exists).script_exists.present == [False]


def test_ranges_have_each_key_once_through_a_move(client, shards, folder):
    tagged = [f"{folder}100{{{folder}}}{n:04}" for n in range(1200)]
    keys = [f"{folder}{n:03}" for n in range(200)]
    add(client, *keys)
    client.call(put_many=kv.PutMany(pairs=[kv.StringPair(key=key.encode()) for key in tagged]))
    keys = sorted(keys + tagged)
    scan = client.do("scan", folder, {})
    begun = client.do("take", scan, 1)
    move = shards.begin_move([slot_of(folder)], shards.owners()[slot_of(folder)] % 3 + 1)
    move.copy()
    assert count(client, folder) == len(keys)
    move.fence()
    rest = client.start("take", scan, 9999)
    move.finish()
    assert begun + rest.result(PATIENCE_S) == keys
    shards.tell()

    last = client.do("scan", folder, {"descending": True, "limit": 1111})
    assert client.do("take", last, 9999) == keys[::-1][:1111]
    assert client.do("take", client.do("stream", folder), 9999) == keys
    page = client.call(range=kv.Range(range=under(folder), limit=3, with_total=True)).range
    assert (page.count, page.more, page.total, page.revision) == (3, True, len(keys), 0)
    for key in keys[:5]:
        drawn = client.call(key_random=kv.KeyRandom(ranges=[under(key)]))
        assert drawn.key_random.elements == [key.encode()]
    for limit, deleted in (1350, 1350), (0, 50), (0, 0):
        delete = kv.Delete(ranges=[under(folder)], limit=limit)
        assert client.call(delete=delete).delete.deleted == deleted


def test_a_watch_resumes_at_each_shard_and_ends_with_a_move(client, shards, folder):
    keys = one_on_each(shards, folder)
    watch = client.do("watch", folder, 0)
    add(client, *keys)
    shards[3].leader().kill()
    add(client, keys[0])
    shards.heal()
    add(client, keys[2])
    assert sorted(client.do("take", watch, 5)) == sorted([*keys, keys[0], keys[2]])
    shards.move([slot_of(keys[0])], 3)
    with fails("COMPACTED"):
        client.do("take", watch, 1)
    for key, prefix in (keys[1], folder), (f"{{{keys[2]}}}", f"{{{keys[2]}}}"):
        shards.move([slot_of(key)], 1)
        watch = client.do("watch", prefix, 0)
        add(client, key)
        assert client.do("take", watch, 1) == [key]


def test_pops_wait_again_at_the_target(client, shards, folder):
    key = shards.key_on(1, folder)
    cancelled, served = (client.start("pop", key, 2 * PATIENCE_S) for _ in range(2))
    add(client, f"{{{key}}}after")
    brief = client.start("pop", key, SHORT_S)
    shards.move([slot_of(key)], 3)
    with fails("NOT_FOUND"):
        brief.result(PATIENCE_S)
    client.do("cancel", cancelled.id)
    with fails("CANCELLED"):
        cancelled.result(PATIENCE_S)
    push(client, key)
    assert served.result(PATIENCE_S) == "job"


def test_requests_for_a_slot_without_an_owner_end(connect, client, shards, folder):
    key = shards.key_on(1, folder)
    move = shards.begin_move([slot_of(key)], 3)
    move.fence()
    move.step(move.target, refuse=True)
    get = kv.Get(key=key.encode())
    closed = [client.begin(get=get), client.begin(count=kv.Count(range=under(folder))),
              client.start("watch", folder, 0)]
    cancelled = client.begin(get=get)
    hasty, words = connect(shards.endpoints(), SHORT_S), f"no shard served slot {slot_of(key)} "
    wait_until(lambda: error_of(hasty, key).startswith(f"MOVED: {words}"), words)
    client.do("cancel", cancelled.id)
    client.do("close")
    move.cancel()
    codes = [str(call.exception(PATIENCE_S)).split(":")[0] for call in (cancelled, *closed)]
    assert codes == ["CANCELLED", "CLOSED", "CLOSED", "CLOSED"]


def test_counters_stay_exact_through_moves_and_a_killed_leader(connect, tmp_path):
    keys = [f"counter{n}" for n in range(40)]
    with Shards(tmp_path, 2, nodes=3) as shards:
        client = connect(",".join(shard.endpoints() for shard in shards.values()))
        calls = []
        for target in 1, 2:
            move = shards.begin_move(UPPER_HALF, target)
            kill = [shards[2].leader().kill] if target == 1 else []
            for step in move.copy, move.fence, *kill, move.finish:
                calls += [begin_add(client, key) for key in keys * 2]
                reply_of(calls[0])
                step()
        sums = [reply_of(call).counter_add.value for call in calls]
        for first in range(len(keys)):
            assert sorted(sums[first::len(keys)]) == list(range(1, 15))
        assert add(client, *keys) == [15] * len(keys)


def test_clients_live_through_growing_and_shrinking(connect, tmp_path):
    keys = [f"key{n}" for n in range(20)]
    with Shards(tmp_path, 2, joined=False) as shards:
        writer, counter, watcher = (connect(shards.endpoints()) for _ in range(3))
        add(writer, *keys)
        assert count(counter, "key") == count(watcher, "key") == 20
        shards.join()
        watch = watcher.do("watch", "key", 0)
        assert add(writer, *keys) == [2] * 20 and count(counter, "key") == 20
        assert sorted(watcher.do("take", watch, 20)) == sorted(keys)

        second = connect(shards[2].endpoints())
        assert count(second, "key") == 20
        shards.move(UPPER_HALF, 1)
        named = {"sharded_id": shards[1].state().sharded_id}
        shards[1].must(shard_set=kv.ShardSet(**named, shard=1, remove=2))
        shards[2].must(shard_set=kv.ShardSet(**named, shard=2, leave=True))
        assert connect(shards[2].endpoints()).call(status=kv.Status()).status.shard == 1
        shards[2].leader().kill()
        assert second.call(status=kv.Status()).status.shard == 1
        assert count(counter, "key") == 20 and add(writer, *keys) == [3] * 20
        shards[1].must(shard_set=kv.ShardSet(**named, shard=1, mode=kv.SHARDS_OFF))
        assert count(second, "key") == 20 and add(second, *keys) == [4] * 20


def test_a_cluster_gets_requests_only_as_the_shard_of_the_map(connect, shards, tmp_path, folder):
    new = Shards(tmp_path / "new", 1, options=["--sharded"], joined=False)
    with new, Shards(tmp_path, 2) as others:
        with Service(new[1].leader(), new[1].leader(), shards[3].leader()) as service:
            assert add(connect(service.address), *one_on_each(shards, folder)) == [1, 1, 1]

        key, state = others.key_on(2, folder), others[1].state()
        named = {"sharded_id": state.sharded_id}
        right = state.map.shards[1].members[0].client_address

        def name_shard_2(address):
            state.map.shards[1].members[0].client_address = address
            others[1].must(shard_set=kv.ShardSet(**named, shard=1, hints=state.map))

        name_shard_2(shards[2].endpoints())
        client = connect(others.endpoints())
        waiting = begin_add(client, key)
        hasty = connect(others.endpoints(), SHORT_S)
        wait_until(lambda: "shard 2 of another sharded" in error_of(hasty, key), "the refusal")
        name_shard_2(right)
        assert reply_of(waiting).counter_add.value == 1

        watch = client.do("watch", folder, 0)
        others[2].leader().kill()
        for change in {"join": kv.HomePrefixes(prefixes=HOMES)}, {"repair": slot_set(UPPER_HALF)}:
            new[1].must(shard_set=kv.ShardSet(**named, shard=2, **change))
        others[1].must(shard_set=kv.ShardSet(**named, shard=1, replace=new[1].state().self))
        with fails("COMPACTED"):
            client.do("take", watch, 1)
        assert add(client, key) == [1]


def test_each_shard_has_its_own_login(connect, tmp_path, ca):
    options = [*cluster_with_users(tmp_path, 1).options, "--tls=allow", *ca.node(1).options()]
    login = {"user": "root", "password": ROOT_PASSWORD.decode()}
    with Shards(tmp_path, 2, options=options) as shards:
        keys = one_on_each(shards, "key")
        assert add(connect(shards.endpoints(), ca=str(ca.cert), **login), *keys) == [1, 1]
        with fails("UNAUTHENTICATED"):
            add(connect(shards.endpoints()), keys[1])
        with Service(shards[1].leader(), *[shards[2].leader()] * 99) as service:
            client = connect(service.address, **login)
            assert add(client, *keys) == [2, 2]
            service.sent.clear()
            shards[1].leader().kill()
            waiting = begin_add(client, keys[0])
            wait_until(lambda: len(service.sent) > 1, "the client has reached the other shard")
            shards.heal()
            assert reply_of(waiting).counter_add.value == 3
        assert {(h.routes, h.login.token) for h in service.messages(4, kv.Hello)} == {(True, b"")}
        assert not any(request.HasField("session") for request in service.messages(1, kv.Request))


def test_the_client_of_a_restored_copy_leaves_the_originals_alone(connect, shards, tmp_path):
    key, copy, saved = shards.key_on(2, "copy").encode(), Cluster(tmp_path, 1), tmp_path / "1.snap"
    assert shards.kvctl("snapshot", "save", saved, "--shard=1").returncode == 0
    said = subprocess.check_output([KVD, "restore", saved, "--data-dir", copy.nodes[1].directory])
    copy.options = [*re.search(r"--node-id \d+", said.decode())[0].split(), "--members="]
    with copy, fails(".*shard repair"):
        connect(copy.endpoints(), SHORT_S).call(put=kv.Put(key=key))
    assert shards[2].leader().get(key).code == kv.NOT_FOUND
