"""The Redis port of a sharded cluster, byte by byte."""

import contextlib
import re

import pytest
from kvcluster import kv, wait_until
from redis_cases import CASES
from resp import ask, decode, encode, say
from shards import HOMES, SLOTS, Shards, slot_of
from shards_kvctl import ok

pytestmark = pytest.mark.cluster(kind=Shards)

# The names b, c and f are on shard 1; a and d are on shard 2.
OK, QUEUED = b"+OK\r\n", b"+QUEUED\r\n"
CROSSSLOT = b"-CROSSSLOT Keys in request don't hash to the same slot: "
ABORTED = b"-EXECABORT Transaction discarded because of previous errors.\r\n"


def redirect(shard, name, word="MOVED"):
    return f"-{word} {slot_of(name)} {shard.leader().redis_address}\r\n".encode()


def pipe(client, lines):
    return ask(client, [line.split() for line in lines.split(";")])


@contextlib.contextmanager
def emptied(shard):
    with shard.leader().redis() as client:
        wait_until(lambda: say(client, "flushall") == OK, "the moved keys are deleted")
        yield client


@pytest.fixture
def one(cluster):
    with emptied(cluster[1]) as client:
        yield client


@pytest.fixture
def two(cluster):
    with emptied(cluster[2]) as client:
        yield client


@pytest.fixture
def move(cluster, one, two):
    """Of the slot of b to shard 2. The test ends it, and the slot returns afterwards."""
    move = cluster.begin_move([slot_of("b")], 2)
    yield move
    if move.is_taken:
        cluster.move([slot_of("b")], 1)
    else:
        move.cancel()


def small_cases(client):
    """Yields the words of each command of the table, and the positions of its keys."""
    assert say(client, "set b 1") == OK
    sha = decode(client.call("script", "load", "return 1"))
    payload = client.call("dump", "b").split(b"\r\n", 1)[1][:-2]
    known = {"COUNT": "2", "SHA": sha, "SCRIPT": "return 1", "PAYLOAD": payload, "1e4000": "1"}
    for line in CASES:
        line = re.sub("<(.*?)>", lambda m: ",".join(m[1].replace("#", n) for n in "12"), line)
        words = [known.get(word, word) for word in re.split("[ ,]", line.lstrip("!"))]
        keys = decode(client.call("command", "getkeys", *words))
        names = [key.decode() for key in keys] if isinstance(keys, list) else []
        if words[0] in ("publish", "subscribe", "psubscribe"):
            names = words[1:2 if words[0] == "publish" else None]
        if words[0] != "sunsubscribe":
            yield words, [i for i, word in enumerate(words) if word in names or word == "k*"]


def test_each_command_goes_by_its_keys(cluster, one):
    nodes = {number: shard.leader() for number, shard in cluster.items()}
    moved = redirect(cluster[2], "a")

    def answer(number, words, keys, first, others=None):
        words = [(others if others and i != keys[0] else first) + word if i in keys else word
                 for i, word in enumerate(words)]
        with nodes[number].redis() as client:
            if re.match("b[lrz]", words[0]):
                client.call(*["zadd" if words[0][1] == "z" else "rpush", words[keys[0]], 1, "m"])
            return client.call(*words)

    for words, keys in small_cases(one):
        served = answer(2, words, keys, "{a}")
        if words[0] in ("move", "swapdb"):
            assert served.startswith(CROSSSLOT + b"databases 1 to 15 are in the home slot")
            continue
        assert served and not re.match(b"-(MOVED|ASK|CLUSTERDOWN|.* slot )", served), words
        assert not served.startswith(CROSSSLOT), words
        if keys:
            assert answer(1, words, keys, "{a}") == moved, words
            assert answer(2, words, keys, "home/").startswith(b"-ASK "), words
        if len(keys) > 1:
            assert answer(1, words, keys, "{b}", "{c}").startswith(CROSSSLOT), words


def test_a_command_of_several_slots_does_nothing(one):
    many = [word for i in range(10000) for word in (f"{{b}}{i}", "v")]
    for words in ["b", "v"], many:
        answer = one.call("mset", *words, "c", "v")
        assert answer.startswith(CROSSSLOT) and b"slot %d: give" % slot_of("c") in answer
    assert say(one, "sort b by weight:*").startswith(CROSSSLOT)
    assert say(one, "dbsize") == b":0\r\n"


def test_home_names_and_databases_are_on_shard_1(cluster, one, two):
    assert say(two, "set home/a 1") == redirect(cluster[1], "home/a", "ASK")
    assert pipe(one, "asking; mset home/a 1 home/b 2; move home/a 1; select 1; mset a 1 b 2;"
                     "dbsize; swapdb 1 2; dbsize") == [
        OK, OK, b":1\r\n", OK, OK, b":3\r\n", OK, b":0\r\n"]
    assert say(one, "copy b b db 0").startswith(CROSSSLOT)
    assert say(two, "select 1").startswith(b"-ERR databases 1 to 15 are on shard 1")
    assert pipe(two, "select 0; asking; get b") == [OK, OK, redirect(cluster[1], "b")]


def test_a_transaction_has_one_slot(cluster, one):
    moved = redirect(cluster[2], "a")
    assert pipe(one, "multi; set a 1; set b 1; exec") == [OK, moved, QUEUED, ABORTED]
    assert pipe(one, "multi; publish a 1; exec") == [OK, QUEUED, moved]
    assert pipe(one, "multi; set b 1; set c 1; exec")[3].startswith(CROSSSLOT)
    assert pipe(one, "watch b; multi; set a 1; exec")[3].startswith(CROSSSLOT)
    for line in "mget b c", "flushall":
        _, refusal, end = pipe(one, f"multi; {line}; exec")
        assert refusal.startswith(CROSSSLOT) and end == ABORTED
    assert decode(pipe(one, "multi; incr b; incr {b}x; keys {b}*; exec")[4]) == [1, 1, [b"{b}x"]]
    assert decode(pipe(one, "multi; select 1; incr a; exec")[3]) == [b"OK", 1]


def test_the_commands_of_a_pipeline_fail_alone(cluster, one):
    answers = pipe(one, ";".join(["incr b; get a; incr c; exists b; incr a"] * 100))
    moved = redirect(cluster[2], "a")
    assert answers == [answer for n in range(1, 101)
                       for answer in (b":%d\r\n" % n, moved, b":%d\r\n" % n, b":1\r\n", moved)]


def test_a_script_that_has_written_is_not_redirected(cluster, one):
    assert one.call("eval", "return redis.call('incr', 'a')", 0) == redirect(cluster[2], "a")
    for call in "call('get', 'a')", "pcall('get', 'a')", "call('dbsize')":
        answer = one.call("eval", f"redis.call('incr', 'b') return redis.{call}", 0)
        assert answer.startswith(CROSSSLOT) and re.search(b"same {tag}|outside of MULTI", answer)
    assert decode(say(one, "get b")) == b"3"


def test_a_move_between_multi_and_exec(cluster, one, two, move):
    with cluster[1].leader().redis() as watcher:
        assert pipe(one, "multi; incr b") == [OK, QUEUED]
        assert say(watcher, "watch b") == OK
        move.finish()
        assert say(one, "exec") == redirect(cluster[2], "b")
        assert pipe(watcher, "multi; incr b; exec") == [OK, QUEUED, b"*-1\r\n"]
    assert say(two, "exists b") == b":0\r\n"


def test_a_pipeline_keeps_its_order_across_a_move(cluster, one, two, move):
    commands = [words for i in range(600) for words in (["rpush", "b", i], ["llen", "b"])]
    answers = ask(one, commands[:400])
    move.copy()
    one.send(b"".join(encode(*words) for words in commands[400:800]))
    move.fence()
    answers += [one.read() for _ in range(400)] + ask(one, commands[800:])
    done = answers.index(redirect(cluster[2], "b"))
    assert set(answers[done:]) == {answers[done]}
    two.send(b"".join(encode(*words) for words in commands[done:]))
    move.finish()
    answers[done:] = [two.read() for _ in commands[done:]]
    assert [decode(answer) for answer in answers] == [1 + i // 2 for i in range(1200)]
    assert decode(say(two, "lrange b 0 -1")) == [b"%d" % i for i in range(600)]


@pytest.mark.parametrize("line", ["blpop b 0", "xread block 0 streams b $"])
def test_a_blocked_client_is_redirected(cluster, one, move, line):
    with cluster[1].leader().redis() as waiter:
        waiter.send(encode(*line.split()))
        wait_until(lambda: b"blocked_clients:1" in say(one, "info clients"), "the client waits")
        move.finish()
        assert waiter.read() == redirect(cluster[2], "b")


def test_all_keys_are_those_of_the_served_slots(one, two, move):
    def check(client, keys):
        of_slot = [key for key in keys if slot_of(key) == slot_of("b")]
        assert decode(say(client, "keys *")) == keys
        assert decode(say(client, "scan 0")) == [b"0", keys]
        assert decode(say(client, "keys {b}*")) == of_slot[1:2]
        assert decode(say(client, "dbsize")) == len(keys)
        assert b"db0:keys=%d," % len(keys) in say(client, "info keyspace")
        assert {decode(answer) for answer in ask(client, [["randomkey"]] * 20)} <= set(keys)
        assert decode(client.call("cluster", "countkeysinslot", slot_of("b"))) == len(of_slot)
        for n in 0, 1, 9:
            assert decode(client.call("cluster", "getkeysinslot", slot_of("b"), n)) == of_slot[:n]

    last = b"\xff\xff\xff{b}"
    assert one.call("mset", "b", 1, "{b}x", 1, last, 1) == OK
    assert pipe(one, "set c 1; select 1; set b 1; select 0") + pipe(two, "set a 1") == [OK] * 5
    move.copy()
    check(one, [b"b", b"c", b"{b}x", last])
    check(two, [b"a"])
    assert say(one, "flushall").startswith(b"-TRYAGAIN shard 1 ")
    assert say(two, "flushdb").startswith(b"-TRYAGAIN shard 2 ")
    move.fence()
    check(one, [b"c"])
    move.finish()
    check(two, [b"a", b"b", b"{b}x", last])


def test_a_subscription_is_refused_as_a_whole(cluster, one):
    assert pipe(one, "subscribe a {a}x; ping") == [redirect(cluster[2], "a"), b"+PONG\r\n"]
    assert say(one, "psubscribe news.*").startswith(CROSSSLOT)
    for shard in cluster.values():
        with shard.leader().redis() as client:
            answers = pipe(client, "psubscribe __key*__:*; subscribe __keyspace@0__:a;"
                                   "subscribe __redis__:invalidate; subscribe +switch-master")
            assert [decode(answer)[2] for answer in answers] == [1, 2, 3, 4]


def test_subscribers_and_caches_learn_of_a_move(cluster, one, two, move):
    node = cluster[1].leader()
    with node.redis() as plain, node.redis() as sharded, node.redis() as cache:
        assert decode(say(plain, "subscribe b"))[2] == 1
        assert decode(pipe(sharded, "ssubscribe b; ssubscribe c")[1])[2] == 2
        assert pipe(cache, "hello 3; client tracking on; get b")[1:] == [OK, b"_\r\n"]
        move.copy()
        move.fence()
        two.send(encode("ssubscribe", "b"))
        move.finish()
        assert decode(two.read()) == [b"ssubscribe", b"b", 1]
        assert plain.read() == b""
        assert cache.read() == b">2\r\n$10\r\ninvalidate\r\n_\r\n"
        assert decode(sharded.read()) == [b"sunsubscribe", b"b", 1]
        assert say(one, "spublish c m") == b":1\r\n"
        assert decode(sharded.read()) == [b"smessage", b"c", b"m"]


def test_a_cancelled_move_redirects_a_held_subscriber(cluster, two, move):
    two.send(encode("ssubscribe", "b"))
    with cluster[2].leader().redis() as other:
        wait_until(lambda: decode(say(other, "pubsub shardchannels")), "the node has the command")
    move.step(move.target, refuse=True)
    assert two.read() == redirect(cluster[1], "b")


def test_all_nodes_describe_the_same_cluster(cluster, one, two, move):
    move.finish()
    b = slot_of("b")
    ids = [decode(say(client, "cluster myid")) for client in (one, two)]
    assert ids[0] != ids[1] and say(one, "cluster myshardid") != say(two, "cluster myshardid")
    for own, client in enumerate((one, two)):
        runs = decode(say(client, "cluster slots"))
        assert [(first, last, ids.index(node[2])) for first, last, node in runs] == [
            (0, b - 1, 0), (b, b, 1), (b + 1, 8191, 0), (8192, 16383, 1)]
        assert [shard[1] for shard in decode(say(client, "cluster shards"))] == [
            [0, b - 1, b + 1, 8191], [b, b, 8192, 16383]]
        lines = decode(say(client, "cluster nodes")).splitlines()
        assert [line.split()[0] for line in lines] == ids
        assert [b"myself" in line for line in lines] == [own == 0, own == 1]
        assert lines[1].endswith(b"master - 0 0 2 connected %d 8192-16383" % b)
        assert {b"cluster_state:ok", b"cluster_size:2"} <= set(say(client, "cluster info").split())
    assert b"kvctl shard" in say(one, "cluster setslot 1 stable")


def test_the_followers_of_a_shard_are_replicas(tmp_path):
    def roles(node):
        with node.redis() as client:
            info = dict(re.findall(rb"(\w+):(\S+)", say(client, "info replication")))
            hello, role = decode(say(client, "hello")), decode(say(client, "role"))
        if role[0] == b"master":
            return [info[b"role"], hello[hello.index(b"role") + 1]]
        return [info[b"role"], hello[hello.index(b"role") + 1], *role[:4],
                *(info.get(b"master_" + name) for name in (b"host", b"port", b"link_status"))]

    def all_follow(leader):
        host, port = leader.redis_address.encode().split(b":")
        replica = [b"slave", b"replica", b"slave", host, int(port), b"connected", host, port, b"up"]
        return all(roles(node) == ([b"master", b"master"] if node is leader else replica)
                   for node in shards[1].nodes.values() if node.is_running())

    with Shards(tmp_path, 1, nodes=3) as shards:
        wait_until(lambda: all_follow(shards[1].leader()), "the followers are replicas")
        shards[1].leader().kill()
        wait_until(lambda: all_follow(shards[1].leader()), "the roles follow the election")


def test_redirects_follow_the_hints(cluster, one, request):
    def tell(*members, owners=cluster.owners()):
        state, other = cluster[1].state(), cluster[2].state().self
        other = kv.Shard(number=2, cluster_id=other.cluster_id, leader_id=3, members=[
            kv.ShardMember(node_id=i, redis_address=address, reachable=reachable)
            for i, (address, reachable) in enumerate(members, 1)])
        hints = kv.ShardMap(owners=owners, shards=[state.self, other])
        cluster[1].must(shard_set=kv.ShardSet(sharded_id=state.sharded_id, shard=1, hints=hints))
        return decode(say(one, "get a")).decode()

    request.addfinalizer(cluster.tell)
    assert tell(("x:1", False), ("y:2", True), ("[::1]:3", True)) == f"MOVED {slot_of('a')} ::1:3"
    nodes = decode(say(one, "cluster slots"))[1][2:]
    assert [node[1] for node in nodes] == [3, 2]
    replicas = decode(one.call("cluster", "replicas", nodes[0][2]))
    assert sorted(line.split()[2] for line in replicas) == [b"slave", b"slave,fail"]
    assert tell(("x:1", False), ("y:2", True), ("z:3", False)).endswith(" y:2")
    assert re.match("CLUSTERDOWN .* on shard 2.* set redis-address", tell(("", True)))
    assert b"cluster_state:fail" in say(one, "cluster info")
    assert len(decode(say(one, "cluster slots"))) == 1
    assert re.match(f"CLUSTERDOWN .*slot {slot_of('a')}", tell(owners=bytes(SLOTS)))


def test_a_trial_announces_a_cluster_and_refuses_nothing(tmp_path):
    with Shards(tmp_path, 1, joined=False) as shards, shards[1].leader().redis() as client:
        assert b"cluster_enabled:0" in say(client, "info")
        init = kv.HomePrefixes(prefixes=HOMES)
        shards[1].must(shard_set=kv.ShardSet(sharded_id=7, shard=1, init=init))
        assert {b"cluster_enabled:1", b"redis_mode:cluster"} <= set(say(client, "info").split())
        assert b"cluster" in decode(say(client, "hello"))
        assert decode(say(client, "config get cluster-enabled"))[1] == b"yes"
        answers = pipe(client, "multi; mset a 1 b 2; exec; keys *; dbsize; flushall; subscribe a b")
        assert not any(answer.startswith(b"-") for answer in answers)
        report = shards[1].must(shard_report=kv.ShardReport()).shard_report
        assert {(row.reason, row.example) for row in report.refusals} == {
            ("slots", b"a"), ("client", b"Redis: SUBSCRIBE of several slots")}


def test_a_cluster_without_slots_says_what_to_do(tmp_path):
    with Shards(tmp_path, 1, options=["--sharded=true"], joined=False) as shards:
        with shards[1].leader().redis() as client:
            for line in "get a", "set home/a 1", "subscribe a":
                assert re.match(b"-CLUSTERDOWN .*kvctl shard init", say(client, line))
            assert say(client, "cluster slots").startswith(b"-LOADING this node has no map")


def test_a_flush_leaves_the_protected_keys_of_each_shard(cluster, one, two):
    ok(cluster, "protect", "app/")
    try:
        for client, tag in (one, "{b}"), (two, "{a}"):
            assert pipe(client, f"mset a{tag} 1 app/{tag} 1 z{tag} 1; flushall") == [OK, OK]
            assert decode(say(client, "keys *")) == [f"app/{tag}".encode()]
    finally:
        ok(cluster, "unprotect", "app/")


def test_a_gradual_flush_empties_only_its_shard(cluster, one, two):
    for first in range(0, 60000, 1000):
        names = [f"{{b}}{i}" for i in range(first, first + 1000)]
        assert one.call("mset", *(word for name in names for word in (name, 1))) == OK
    assert say(two, "set a 1") == OK
    flush = kv.Delete(ranges=[kv.KeyRange(start=b"{b}", end=b"{b~")], gradual=True)
    assert cluster[1].must(delete=flush).delete.in_progress
    assert say(one, "incr {b}59999") == b":1\r\n"
    cluster.move([slot_of("b")], 2)
    try:
        assert decode(say(one, "keys *")) == []
        assert sorted(decode(say(two, "keys *"))) == [b"a", b"{b}59999"]
    finally:
        cluster.move([slot_of("b")], 1)
