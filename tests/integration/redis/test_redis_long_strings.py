"""Strings that edits have paged: against redis-server, and at 512 MiB through every API."""

import json
import socket
from contextlib import closing

import pytest

from backups import run
from etcdapi import Etcd
from kvcluster import HOST, KVCTL, KVD, MIB, STREAM_ITEM, WITH_REDIS, kv, wait_until
from memcached import Memcached, item, store
from redis_server import version_of
from resp import Resp, ask, decode

pytestmark = pytest.mark.cluster(options=[WITH_REDIS])
changes_settings = pytest.mark.cluster(options=[WITH_REDIS], fresh=True)

LONGEST = 512 * MIB
EVERYTHING = kv.KeyRange(special=kv.KeyRange.ALL)


@pytest.fixture
def client(cluster):
    with cluster.followers()[0].redis() as connected:
        wait_until(lambda: connected.call("SETBIT", "k", 8 * LONGEST - 1, 0) == b":0\r\n",
                   "the cluster has its settings")
        connected.call("FLUSHALL")
        yield connected


def any_command(r, operators):
    key, other, third = r.choices("abc", k=3)
    offset, end = (r.randrange(1, 20) * 512 + r.randrange(-3, 3) for _ in range(2))
    bit = 8 * offset + r.randrange(8)
    value = r.choice([b"\0", b"\xff", r.randbytes(2)]) * r.choice([1, 5, 1500])
    return r.choice([
        ["SETBIT", key, bit, r.randrange(2)], ["SETRANGE", key, offset, value],
        ["APPEND", key, value],
        ["BITFIELD", key, "INCRBY", "i64", bit, -7, "SET", "u9", 8 * end, 0, "GET", "u63", bit - 9],
        ["BITOP", r.choice(operators), key, other, third], ["BITOP", "NOT", key, other],
        ["BITCOUNT", key, bit, 8 * end, "BIT"], ["BITPOS", key, r.randrange(2), offset],
        ["GETRANGE", key, offset, end], ["GETBIT", key, bit], ["STRLEN", key], ["MGET", key, other],
        ["GETEX", key, "EX", 900], ["COPY", key, other, "REPLACE"], ["RENAME", key, other],
        ["SORT", "names", "BY", "nosort", "GET", "*"],
        ["EVAL", "return redis.call('get', KEYS[1])", 1, key],
        r.choice([["GETDEL", key], ["SET", key, value * 4, "GET"]]),
        ["PFADD", "h" + key, *(r.randbytes(4) for _ in range(r.choice([1, 1, 9, 900])))],
        ["PFMERGE", "h" + key, "h" + other], ["PFCOUNT", "h" + key, "h" + other],
    ])


def test_answers_are_those_of_redis(client, any_redis, r):
    with Resp(any_redis) as theirs:
        operators = ["AND", "OR", "XOR"]
        operators += ["ONE", "DIFF", "DIFF1", "ANDOR"] if version_of(theirs) >= (8, 2) else []
        commands = [["FLUSHALL"], ["RPUSH", "names", *"abc"]]
        commands += [any_command(r, operators) for _ in range(3000)]
        commands += [["GET", "h" + key] for key in "abc"]
        for first in range(0, len(commands), 20):
            some = commands[first:first + 20]
            for words, a, b in zip(some, ask(theirs, some), ask(client, some)):
                assert a == b, words[:4]


def test_a_paged_string_is_read_as_its_flat_twin(client):
    value = bytes(9000) + b"12"
    ask(client, [["SET", "flat", value], ["SETRANGE", "paged", 9000, "12"], ["SET", "few", "132"]])
    assert decode(client.call("MEMORY", "USAGE", "paged")) < 700
    for name, *rest in (["DIGEST"], ["DUMP"], ["LCS", "few"], ["INCR"], ["INCRBYFLOAT", 1],
                        ["PFADD", "x"], ["SET", "v", "IFEQ", value[:-1]],
                        ["SET", "v", "IFEQ", value]):
        assert client.call(name, "paged", *rest) == client.call(name, "flat", *rest), name


def test_the_longest_string(client):
    last = 8 * LONGEST - 1
    for words, wanted in [
        (["SETBIT", "a", last, 1], 0), (["SETRANGE", "b", LONGEST // 2, "\x03"], LONGEST // 2 + 1),
        (["BITOP", "OR", "c", "a", "b"], LONGEST), (["COPY", "c", "d"], 1), (["BITCOUNT", "d"], 3),
        (["BITPOS", "a", 1], last), (["GETRANGE", "d", -2, -1], b"\0\1"),
        (["STRLEN", "d"], LONGEST), (["OBJECT", "ENCODING", "d"], b"raw"),
    ]:
        assert decode(client.call(*words)) == wanted, words
    assert b"exceeds maximum allowed size" in client.call("APPEND", "d", "x")
    for name, *rest in ["GETDEL"], ["GETEX", "EX", 9], ["DUMP"], ["SET", "v", "GET"]:
        assert b"in pieces, with GETRANGE" in client.call(name, "d", *rest), name
    assert 500 < decode(client.call("MEMORY", "USAGE", "d")) < 800
    client.call("SETRANGE", "e", 20 * MIB, "x")
    assert decode(client.call("GET", "e")).index(b"x") == 20 * MIB


def test_ranges_and_watches_pass_a_long_string(client, node):
    def shown(pairs):
        return [(one.key, len(one.value), one.value[-1:], one.elements) for one in pairs]

    whole, long, small = (b"a", 8 * MIB, b"x", 0), (b"a", 0, b"", 8 * MIB + 1), (b"b", 1, b"v", 0)
    with closing(node.client()) as watcher:
        watcher.send_request(watch=kv.Watch(range=EVERYTHING, credit=1 << 30))
        watcher.receive(STREAM_ITEM)
        for words in ["SETRANGE", "a", 8 * MIB - 1, "x"], ["APPEND", "a", "y"], ["SET", "b", "v"]:
            client.call(*words)
        seen = []
        while len(seen) < 3:
            seen += [event.kv for event in watcher.receive(STREAM_ITEM).watch.events]
    assert shown(seen) == [whole, long, small]
    assert shown(node.call(range=kv.Range(range=EVERYTHING)).range.kvs) == [long, small]
    assert "(string of 8388609 bytes)" in run(KVCTL, "-e", node.endpoint(), "range", "--all")[0]
    with node.connect(Etcd) as etcd:
        assert [one.value for one in etcd.Range(key=b"a", range_end=b"c").kvs] == [b"", b"v"]
        assert len(etcd.Range(key=b"a", revision=seen[0].mod_revision).kvs[0].value) == 8 * MIB
        assert etcd.Put(key=b"a", prev_kv=True).prev_kv.mod_revision == seen[1].mod_revision


def test_items_of_memcached_keep_their_flags_and_limit(client, node):
    with Memcached(socket.create_connection((HOST, node.ports["client"]))) as cache:
        cache.call(store(b"k", b"m" * 9000, flags=7))
        for verb in b"append", b"prepend", b"append":
            assert cache.call(store(b"k", verb[:1], verb)) == b"STORED\r\n"
        assert cache.talk(b"get k\r\n") == item(b"k", b"p" + b"m" * 9000 + b"aa", 7) + b"END\r\n"
        assert cache.call(store(b"k", bytes(8 * MIB - 1), b"append")) == b"NOT_STORED\r\n"


def test_exports_and_backups_leave_out_the_holes(cluster, client, r, tmp_path):
    def ctl(*words):
        return run(KVCTL, "-e", cluster.endpoints(), *words)[0]

    def content():
        return [client.call(name, key) for key in ("a", "b") for name in ("STRLEN", "DIGEST")]

    ask(client, [["SETBIT", "a", r.randrange(8 * LONGEST), 1] for _ in range(5000)])
    ask(client, [["SETBIT", "a", 8 * LONGEST - 1, 0], ["EXPIRE", "a", 900], ["SET", "c", "v"],
                 ["SETRANGE", "b", 9 * MIB, r.randbytes(MIB + 9)]])
    wanted, backup, file = content(), tmp_path / "backup", tmp_path / "export"
    ctl("snapshot", "save", backup)
    for text, options in [(ctl("export"), []), (ctl("export", "--lines"), ["--lines"]),
                          (run(KVD, "export", backup)[0], ["--lines"])]:
        assert len(text) < 2 * MIB
        file.write_text(text)
        ask(client, [["DEL", "a", "c"], ["SETRANGE", "b", 99 * MIB, "other"]])
        ctl("import", *options, file)
        assert content() == wanted and decode(client.call("TTL", "a")) > 0
        assert decode(client.call("GET", "c")) == b"v"
    assert "0 created, 0 changed" in ctl("import", "--lines", file)


@pytest.mark.parametrize("pieces", [{"0": "ab", "1": "c"}, {LONGEST: "x"}, {"-1": "x"}, {"5": ""}])
def test_wrong_pieces_are_refused(cluster, tmp_path, pieces):
    (tmp_path / "a.json").write_text(json.dumps({"k": {"$pieces": pieces}}))
    done = cluster.kvctl("import", str(tmp_path / "a.json"))
    assert done.returncode != 0 and "piece" in done.stderr.partition("a.json")[2]


def configure(cluster, *words):
    run(KVCTL, "-e", cluster.endpoints(), "config", "set", *words)


@changes_settings
def test_an_edited_string_is_read_within_the_same_work_limit(cluster, client, node):
    configure(cluster, "work-limit", "1000")
    value = b"v" * (2 * MIB)
    ask(client, [["SET", "k", value[:-1]], ["APPEND", "k", "v"]])
    answers = ask(client, [["MULTI"], ["GET", "k"], ["SADD", "s", "a"], ["EXEC"]])
    assert decode(answers[-1]) == [value, 1]
    with node.connect(Etcd) as etcd:
        same = {"key": b"k", "target": "VALUE", "value": value}
        assert etcd.Txn(compare=[same], success=[{"request_put": {"key": b"done"}}]).succeeded


@changes_settings
def test_the_pages_that_one_command_reads_are_bounded(cluster, client, node):
    ask(client, [["SETRANGE", f"k{i}", 4 * MIB, "x"] for i in range(1100)])
    configure(cluster, "work-limit", "10000")
    with node.connect(Etcd) as etcd, pytest.raises(Exception, match="work-limit"):
        etcd.Txn(compare=[{"key": b"k", "range_end": b"l", "target": "VALUE", "result": "LESS",
                           "value": b"v" * (4 * MIB)}])


@changes_settings
def test_a_full_store_takes_an_edit_in_place(cluster, client):
    for key in "abc":
        assert client.call("SET", key, b"v" * (6 * MIB)) == b"+OK\r\n"
    configure(cluster, "data-limit", "16MiB")
    assert client.call("APPEND", "a", "x").startswith(b"-OOM")
    assert decode(client.call("SETRANGE", "a", 5, "x")) == 6 * MIB
    assert decode(client.call("SETBIT", "b", 0, 1)) == 0
    assert decode(client.call("GETRANGE", "a", 4, 6)) == b"vxv"


@changes_settings
def test_a_full_quota_takes_an_edit_in_place(client, node):
    client.call("SET", "k", b"v" * MIB)
    size = decode(client.call("MEMORY", "USAGE", "k"))
    node.call(quota_set=kv.QuotaSet(quota=kv.Quota(prefix=b"k", bytes=size)))
    assert decode(client.call("SETRANGE", "k", 5, "x")) == MIB
    assert decode(client.call("MEMORY", "USAGE", "k")) == size
    assert b"quota" in client.call("APPEND", "k", "x")
