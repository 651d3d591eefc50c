"""DUMP and RESTORE beside redis-server, and kvctl import from redis, RDB files and etcd."""

import itertools
import json
import random
import signal
import struct
import threading
from contextlib import contextmanager

import pytest

import rdb
from certs import Authority
from etcdapi import Etcd, etcd_server
from importer import Importer
from kvcluster import HOST, PATIENCE_S, WITH_REDIS, Cluster, kv, suspend, wait_until
from kvctl_process import Staying
from ports import free_ports
from redis_content import (LATER_S, LIBRARY, assert_equal, content, copy_keys, fill, redis_on_port,
                           run)
from resp import Resp, decode, encode

OK = b"+OK\r\n"
LARGE = 2200  # elements: more than one piece
HASHES = rdb.expiring_hashes(1000 * LATER_S)
ALL = {"key": b"\0", "range_end": b"\0"}
pytestmark = pytest.mark.cluster(nodes=1, options=[WITH_REDIS])


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("redis")


@pytest.fixture(scope="module")
def port(folder):
    with redis_on_port(folder) as port:
        yield port


@pytest.fixture
def redis(port):
    with Resp((HOST, port)) as redis:
        run(redis, [("FLUSHALL",), ("FUNCTION", "FLUSH")])
        yield redis


@pytest.fixture
def kvd(cluster):
    with Resp((HOST, cluster.nodes[1].ports["redis"]), timeout_s=PATIENCE_S) as kvd:
        run(kvd, [("FLUSHALL",), ("FUNCTION", "FLUSH")])
        yield kvd


@pytest.fixture
def small_values(cluster):
    assert cluster.kvctl("config", "set", "value-limit", "1536KiB").returncode == 0
    yield
    cluster.kvctl("config", "set", "value-limit", "8MiB")


@pytest.fixture
def move(cluster, tmp_path):
    return Importer(cluster, tmp_path)


# ---------------------------------------------------------------- DUMP and RESTORE


def test_payloads_go_both_ways(redis, kvd):
    fill(redis, large=600)
    copy_keys(redis, kvd)
    assert_equal(redis, kvd)
    run(redis, [("FLUSHALL",), ("CONFIG", "SET", "sanitize-dump-payload", "yes")])
    copy_keys(kvd, redis)
    assert_equal(redis, kvd)
    # Backwards redis follows other numbers of a listpack.
    for key in "stream", "large stream", "stream edges":
        assert redis.call("XREVRANGE", key, "+", "-") == kvd.call("XREVRANGE", key, "+", "-")


def test_older_encodings_are_read_as_redis_reads_them(redis, kvd):
    for server in redis, kvd:
        run(
            server,
            [("RESTORE", key, 0, rdb.payload(value)) for key, value in rdb.OLD_VALUES.items()],
        )
    assert_equal(redis, kvd)


@pytest.mark.parametrize("value, version", HASHES, ids=range(len(HASHES)))
def test_fields_keep_their_expiry(kvd, value, version):
    assert kvd.call("RESTORE", "h", 0, rdb.payload(value, version)) == OK
    assert kvd.call("RESTORE-ASKING", "copy", 0, decode(kvd.call("DUMP", "h"))) == OK
    expected = [b"hash", -1, {b"a": b"x", b"b": b"y"}, [1000 * LATER_S, -1]]
    assert content(kvd, with_fields=True) == {b"h": expected, b"copy": expected}


def test_a_listpack_of_valkey_has_a_shorter_size_after_an_entry(kvd):
    entries = b"\xf0" + struct.pack("<I", 16378) + b"y" * 16378 + b"\x7f\xff" + b"\7\1"
    value = b"\x12\1\2" + rdb.string(struct.pack("<IH", len(entries) + 7, 2) + entries + b"\xff")
    assert kvd.call("RESTORE", "l", 0, rdb.payload(value, 80)) == OK
    assert decode(kvd.call("LRANGE", "l", 0, -1)) == [b"y" * 16378, b"7"]


def test_restore_answers_as_redis_does(redis, kvd):
    good, short = rdb.payload(b"\1\1\1a"), rdb.payload(b"\1\2\1a\x3f")
    payloads = good, short, good[:-1] + b"x", b"", rdb.payload(b"\0\0", 99), rdb.payload(b"\2\0")
    options = (
        "",
        "REPLACE",
        "ABSTTL",
        "absttl replace",
        "IDLETIME 5 idletime 6",
        "FREQ 255",
        "FREQ 256",
        "IDLETIME -1",
        "IDLETIME x",
        "IDLETIME 1 FREQ 1",
        "FREQ 1 IDLETIME 1",
        "FREQ",
        "other",
    )
    commands = [("SELECT", 5), ("HELLO", 3), ("DUMP", "k")]
    for key, time_ms, payload, words in itertools.product(
        "kt", (0, 10**9, -1, "x"), payloads, options
    ):
        if payload is good or words in options[:2]:
            commands += [
                ("DEL", "k"),
                ("SET", "t", 1),
                ("RESTORE", key, time_ms, payload, *words.split()),
                ("TYPE", key),
            ]
    commands += [
        ("MULTI",),
        ("RESTORE", "m", 0, good),
        ("RESTORE", "m", 0, good),
        ("RESTORE", "n", 0, short),
        ("EXEC",),
        ("EVAL", "return redis.call('RESTORE', 's', 0, redis.call('DUMP', 'm'))", 0),
        ("LRANGE", "s", 0, -1),
    ]
    for server in redis, kvd:
        server.send(b"".join(encode(*command) for command in commands))
    for command in commands:
        expected, found = redis.read(), kvd.read()
        assert found == expected or command[0] == "HELLO", command


def test_a_payload_that_kvd_cannot_hold_changes_nothing(small_values, kvd):
    megabyte = rdb.repeated(b"x", 4000)
    kvd.call("SET", "k", "before")
    for value, error in (
        (b"\7" + rdb.MODULE_DATA, b"vectorset"),
        (b"\x63", b"type 99"),
        (b"\2\2\1a" + rdb.repeated(b"x", 8000), b"a member has 2112001 bytes"),
        (b"\x12\1\2" + rdb.repeated(b"x", 1), b"Bad data format"),
    ):
        assert error in kvd.call("RESTORE", "k", 0, rdb.payload(value), "REPLACE")
    assert decode(kvd.call("GET", "k")) == b"before"
    # Each fits an entry of the log, and all together exceed what a transaction may compress.
    large = rdb.payload(b"\1\x09" + megabyte * 9)
    run(kvd, [("MULTI",), *[("RESTORE", "k", 0, large, "REPLACE")] * 8])
    assert kvd.call("EXEC") == b"*8\r\n" + b"+OK\r\n" * 8
    assert kvd.call("LLEN", "k") == b":9\r\n"


def test_the_decoding_of_payloads_counts_against_limits(kvd):
    """Each payload has 90 KB, expands to 8 MB, and then turns out to be corrupt."""
    payload = rdb.payload(b"\0" + rdb.repeated(b"x", 30_000) + b"rest")
    run(kvd, [("MULTI",), *[("RESTORE", "k", 0, payload, "REPLACE")] * 20])
    answers = kvd.call("EXEC").splitlines()
    assert answers[1] == b"-ERR Bad data format" and b"transaction" in answers[-1]
    # The connection yields after each of them, also if no answer is sent.
    smaller = rdb.payload(b"\0" + rdb.repeated(b"x", 100) + b"rest")
    five = encode("RESTORE", "k", 0, smaller, "REPLACE") * 5
    kvd.send(encode("CLIENT", "REPLY", "OFF") + five + encode("CLIENT", "REPLY", "ON") + five)
    assert [kvd.read() for _ in range(6)] == [OK] + [b"-ERR Bad data format\r\n"] * 5
    script = "for i = 1, 100 do redis.pcall('RESTORE', 'k', 0, ARGV[1], 'REPLACE') end"
    assert b"script-steps" in kvd.call("EVAL", script, 0, payload)


def test_a_restore_that_fails_changes_nothing(cluster, kvd):
    def restore(content, **options):
        command = kv.Restore(key=b"k", content=kv.Content(**content), **options)
        return cluster.nodes[1].client().call(restore=command).code

    fields = [kv.FieldContent(name=b"%d" % i) for i in range(200)]
    elements = {"type": kv.TYPE_LIST, "elements": [b"a"]}
    assert restore(elements, ttl_ms=10**9) == restore(elements, continues=True) == kv.OK
    before = content(kvd)
    assert before[b"k"][1] > 0 and before[b"k"][2] == [b"a", b"a"]
    assert restore({"type": kv.TYPE_HASH, "fields": fields}, continues=True) == kv.WRONG_TYPE
    fields.append(kv.FieldContent(until_ms=2**64 - 1))
    assert restore({"type": kv.TYPE_HASH, "fields": fields}) == kv.OUT_OF_BOUNDS
    for kind in kv.TYPE_NONE, kv.TYPE_STRING, kv.TYPE_HASH, kv.TYPE_STREAM, kv.TYPE_LIMITER:
        assert restore({**elements, "type": kind}) == kv.INVALID
    assert restore({"type": kv.TYPE_SET}) == kv.INVALID
    assert content(kvd) == before
    assert restore({"type": kv.TYPE_HASH, "fields": [kv.FieldContent(until_ms=1)]}) == kv.OK
    assert content(kvd) == {}


# ---------------------------------------------------------------- RDB files


def test_a_file_of_redis_is_imported(redis, kvd, move, folder):
    fill(redis, LARGE)
    run(
        redis,
        [
            ("FUNCTION", "LOAD", LIBRARY),
            ("SELECT", 15),
            ("SET", "last", 1),
            ("CONFIG", "SET", "maxmemory-policy", "allkeys-lfu"),
            ("SAVE",),
        ],
    )
    counts = json.loads(move("--from-rdb", folder / "dump.rdb", "-o", "json")[0])
    assert_equal(redis, kvd, (0, 15))
    assert counts["keys"] == counts["created"] == decode(redis.call("DBSIZE")) + 1
    assert kvd.call("FCALL", "moved", 0) == b":7\r\n"


def test_a_corrupt_file_is_named_and_changes_nothing(redis, kvd, move, folder, tmp_path):
    run(redis, [("SET", "a", "first"), ("SET", "b", "second"), ("SAVE",)])
    whole = (folder / "dump.rdb").read_bytes()
    path = tmp_path / "bad.rdb"
    for data, error in (
        (whole[:-12], f"offset {len(whole) - 12}: the data is truncated"),
        (whole.replace(b"first", b"worst"), f"offset {len(whole)}: the checksum"),
        (b"*1\r\n$4\r\nPING\r\n", "no RDB file"),
        (whole + encode("DEL", "a"), "append-only file"),
        (b"REDIS0050\x63\2k\x1b", 'type 99 of the key "k\\x1b" is unknown'),
        (b"REDIS0050\xf0", "type 240 of a record is unknown"),
        (b"VALKEY081\x17\1k", "type 23 of the key"),
        (b"VALKEY080\xf3", "a slot was migrating"),
    ):
        path.write_bytes(data)
        errors = move("--from-rdb", path, code=6)[1]
        assert "bad.rdb: " in errors and error in errors and "nothing was changed" in errors
    assert kvd.call("DBSIZE") == b":0\r\n"
    # In a pipe, redis-cli --rdb leaves the mark that ends the transfer.
    assert (
        move("--from-rdb", "-", "--match", "[^a]", stdin=whole + b"5e" * 20)[0]
        == "1 keys: 1 created, 0 changed, 0 deleted\n"
    )


def test_what_kvd_cannot_hold_is_named_and_the_rest_is_imported(small_values, kvd, move):
    late_member = (
        b"\2" + rdb.length(LARGE + 1) + b"".join(rdb.string(b"%d" % i) for i in range(LARGE))
    )
    values = {
        b"k" * 32777: b"\0\0",
        b"": b"\0\0",
        b"module": b"\7" + rdb.MODULE_DATA,
        b"huge": b"\0" + rdb.repeated(b"x", 40_000),
        b"over the limit": b"\0" + rdb.repeated(b"x", 8000),
        b"half": late_member + rdb.repeated(b"x", 8000),
        b"good": b"\0\1v",
    }
    data = rdb.file(
        b"\xf7" + rdb.MODULE_DATA,
        b"\xfc" + bytes(8) + rdb.record(b"expired", b"\0\0"),
        *itertools.starmap(rdb.record, values.items()),
        b"\xfe\x10",
        rdb.record(b"far", b"\0\0"),
        magic=b"VALKEY080",
        has_checksum=False,
    )
    kvd.call("SET", "over the limit", "of another client")
    output, errors = move("--from-rdb", "-", stdin=data, code=4)
    assert output == "9 keys: 2 created, 0 changed, 0 deleted, 1 expired, 7 refused\n"
    for name in (
        'kkk"...',
        '"module"',
        '"vectorset"',
        '"huge"',
        '"over the limit"',
        '"half"',
        "database 16",
    ):
        assert name in errors
    assert sorted(decode(kvd.call("KEYS", "*"))) == [b"", b"good", b"over the limit"]


# ---------------------------------------------------------------- a running redis


@contextmanager
def writing(port):
    """Changes keys of two databases, as fast as redis answers."""
    stops = threading.Event()

    def write():
        with Resp((HOST, port)) as server:
            for i in itertools.takewhile(lambda _: not stops.wait(0.002), itertools.count()):
                run(
                    server,
                    [
                        ("SELECT", i % 2 * 3),
                        ("INCR", f"n{i % 50}"),
                        ("DEL", f"n{i * 7 % 50}"),
                        ("RPUSH", "queue", i),
                        ("LTRIM", "queue", -20, -1),
                        ("PEXPIRE", "queue", 10**9 + i),
                    ],
                )

    writer = threading.Thread(target=write)
    writer.start()
    try:
        yield
    finally:
        stops.set()
        writer.join()


def test_an_import_under_writes_is_killed_resumed_and_ends_equal(redis, kvd, move, port):
    source = "--from-redis", f"{HOST}:{port}"
    fill(redis, LARGE)
    run(redis, [("FUNCTION", "LOAD", LIBRARY), ("CONFIG", "SET", "notify-keyspace-events", "AK")])
    with writing(port):
        with move.following(*source) as first:
            wait_until(lambda: kvd.call("DBSIZE") != b":0\r\n", "the first key arrives")
            first.end(signal.SIGKILL)
        run(redis, [("DEL", "large list", "large set", "lzf")])
        with move.following(*source) as second:
            second.wait_lines(1)
            run(redis, [("SET", "news", 1), ("DEL", "list")])
            wait_until(
                lambda: run(kvd, [("EXISTS", "news"), ("EXISTS", "list")]) == [1, 0],
                "changes follow",
            )
            assert "another import uses the journal" in move(*source, code=6)[1]
            assert second.end() == 128 + signal.SIGINT
    move(*source)
    assert_equal(redis, kvd, (0, 3))
    assert kvd.call("FCALL", "moved", 0) == b":7\r\n"


def test_a_later_pass_reports_differences_and_deletes_only_its_own(redis, kvd, move, port):
    source = "--from-redis", f"{HOST}:{port}", "--match", "app:*"
    run(
        redis,
        [("SET", key, 1) for key in "app:same app:new app:gone app:lost app:taken other".split()],
    )
    run(kvd, [("SET", "app:foreign", 2), ("SET", "other", 2)])
    output, errors = move(*source)
    assert output == "5 keys: 5 created, 0 changed, 0 deleted\n" and "has 2 keys" in errors
    run(redis, [("SET", "app:new", 3), ("DEL", "app:gone", "app:taken")])
    run(kvd, [("DEL", "app:lost"), ("SET", "app:taken", 2)])
    output, errors = move(*source, code=2)
    assert sorted(output.splitlines()) == [
        '- "app:gone"',
        "3 keys: 0 created, 2 changed, 1 deleted, 1 kept",
        '~ "app:lost"',
        '~ "app:new"',
    ]
    assert '"app:taken" is not deleted' in errors
    expected = {
        b"app:same": b"1",
        b"app:new": b"3",
        b"app:lost": b"1",
        b"app:taken": b"2",
        b"app:foreign": b"2",
        b"other": b"2",
    }
    redis.call("FLUSHALL")
    assert "nothing was deleted" in move(*source, code=2)[1]
    assert {key: row[2] for key, row in content(kvd).items()} == expected


def test_a_journal_that_is_ahead_of_the_cluster_is_not_trusted(redis, kvd, move, port, tmp_path):
    """As after a cluster was made again with the same id: its revisions begin again."""
    journal = tmp_path / "journal"
    source = "--from-redis", f"{HOST}:{port}", "--journal", journal
    run(redis, [("MSET", "stays", 1, "goes", 1)])
    move(*source)
    data = journal.read_bytes()
    records = [data[at : at + 24] + struct.pack("<q", 2**40) for at in range(32, len(data), 32)]
    journal.write_bytes(data[:32] + b"".join(records))
    run(kvd, [("MSET", "stays", 2, "goes", 2)])
    run(redis, [("DEL", "goes")])
    assert '"goes" is not deleted' in move(*source, code=2)[1]
    assert run(kvd, [("MGET", "stays", "goes")]) == [[b"1", b"2"]]


def test_a_source_without_the_current_data_is_refused(kvd, move, tmp_path):
    (absent,) = free_ports(1)
    with redis_on_port(tmp_path) as port, Resp((HOST, port)) as replica:
        run(replica, [("SET", "stale", 1), ("REPLICAOF", HOST, absent)])
        assert "replica without" in move("--from-redis", f"{HOST}:{port}", code=3)[1]
    assert kvd.call("DBSIZE") == b":0\r\n"
    (tmp_path / "sentinel.conf").touch()
    with redis_on_port(tmp_path, "--sentinel", file="sentinel.conf") as port:
        assert "Sentinel" in move("--from-redis", f"{HOST}:{port}", code=4)[1]


def test_an_error_of_the_source_does_not_show_the_password(move, tmp_path):
    with redis_on_port(tmp_path, "--rename-command", "AUTH", "") as port:
        source = "--from-redis", f"{HOST}:{port}", "--source-password-file", "-"
        errors = move(*source, stdin=b"secret", code=4)[1]
    assert "unknown command" in errors and "secret" not in errors


def test_the_setting_of_the_source_changes_only_on_request(redis, kvd, move, port):
    def flags():
        return decode(redis.call("CONFIG", "GET", "notify-keyspace-events"))[1]

    source = "--from-redis", f"{HOST}:{port}"
    run(redis, [("CONFIG", "SET", "notify-keyspace-events", "x")])
    assert "--enable-notifications" in move(*source, "--follow", code=2)[1] and flags() == b"x"
    with move.following(*source, "--enable-notifications") as process:
        process.wait_lines(1)
        redis.call("SET", "k", 1)
        wait_until(lambda: kvd.call("EXISTS", "k") == b":1\r\n", "the change follows")
        process.end(signal.SIGTERM)
    assert flags() == b"x"


def test_login_and_tls_at_an_older_redis(kvd, move, tmp_path):
    ca = Authority(tmp_path)
    server, client = ca.node(), ca.user("mover")
    (tls_port,) = free_ports(1)
    with redis_on_port(
        tmp_path,
        "--tls-port",
        str(tls_port),
        "--tls-cert-file",
        server.cert,
        "--tls-key-file",
        server.key,
        "--tls-ca-cert-file",
        ca.cert,
        "--rename-command",
        "PEXPIRETIME",
        "",
        "--rename-command",
        "FUNCTION",
        "",
    ) as port, Resp((HOST, port)) as redis:
        run(
            redis,
            [
                ("SET", "k", "v", "EX", 5000),
                ("CONFIG", "SET", "requirepass", "other"),
                (
                    "ACL",
                    "SETUSER",
                    "mover",
                    "on",
                    ">secret",
                    "%R~*",
                    "+@read",
                    "+@connection",
                    "+info",
                    "+time",
                ),
            ],
        )
        tls = "--from-redis", f"{HOST}:{tls_port}", *client.options("source")
        login = "--source-ca", ca.cert, "--source-user", "mover", "--source-password-file", "-"
        assert "--source-password-file" in move("--from-redis", f"{HOST}:{port}", code=4)[1]
        # An alert of TLS may arrive before the connection ends.
        assert "--source-tls" in move(*tls[:2], code=(3, 4))[1]
        assert "certificate" in move(*tls, code=4)[1]
        assert "WRONGPASS" in move(*tls, *login, stdin=b"wrong\n", code=4)[1]
        move(*tls, *login, stdin=b"secret\n")
    assert 4000 < decode(kvd.call("TTL", "k")) <= 5001
    assert "secret" not in move("--from-redis", f"redis://:secret@{HOST}:{port}", code=1)[1]


# ---------------------------------------------------------------- long strings


def assert_same_string(redis, kvd, key):
    size = decode(redis.call("STRLEN", key))
    for command in ("STRLEN", key), ("PEXPIRETIME", key), ("BITCOUNT", key):
        assert kvd.call(*command) == redis.call(*command)
    for part in (0, 12_000_000), (size - 300_000, -1):
        is_same = kvd.call("GETRANGE", key, *part) == redis.call("GETRANGE", key, *part)
        assert is_same, (key, part)


@pytest.mark.parametrize("way", ["--from-redis", "--from-rdb", "RESTORE"])
def test_long_strings_arrive(redis, kvd, move, port, folder, way):
    run(redis, [("SETBIT", "sparse", 10**8 if way == "RESTORE" else 6 * 10**8, 1),
                ("EXPIREAT", "sparse", LATER_S), ("SETBIT", "zeros", 8 * 9 * 2**20 - 1, 0),
                ("SET", "dense", random.Random(1).randbytes(2**23 + 1))])
    run(kvd, [("HSET", "sparse", "a", "b"), ("SET", "zeros", "old", "EX", 1000)])
    keys = "sparse", "zeros", "dense"
    if way == "RESTORE":
        run(kvd, [("RESTORE", key, 1000 * LATER_S * (key == "sparse"),
                   decode(redis.call("DUMP", key)), "ABSTTL", "REPLACE") for key in keys])
    elif way == "--from-rdb":
        redis.call("SAVE")
        assert "3 created" in move(way, folder / "dump.rdb")[0]
    else:
        assert "3 created" in move(way, f"{HOST}:{port}")[0]
        assert "0 created, 0 changed" in move(way, f"{HOST}:{port}")[0]
    for key in keys:
        assert_same_string(redis, kvd, key)


def test_a_refused_long_string_changes_nothing(small_values, redis, kvd, move, port):
    redis.call("SETBIT", "b", 10**8, 1)
    kvd.call("SET", "b", "before")
    output, errors = move("--from-redis", f"{HOST}:{port}", code=4)
    assert output.endswith(" 1 refused\n") and "value-limit" in errors
    assert kvd.call("RESTORE", "b", 0, decode(redis.call("DUMP", "b")), "REPLACE")[:4] == b"-ERR"
    assert decode(kvd.call("GET", "b")) == b"before"


# ---------------------------------------------------------------- etcd


def pairs(client):
    return [(pair.key, pair.value, pair.lease) for pair in client.Range(**ALL).kvs]


def test_keys_and_leases_of_etcd_are_copied_and_followed(cluster, kvd, move, tmp_path):
    fast = "--heartbeat-interval=10", "--election-timeout=100", "--bcrypt-cost=4"
    with etcd_server(tmp_path, *fast) as port, Etcd(port) as old, cluster.nodes[1].connect(
        Etcd
    ) as new:
        source = "--from-etcd", f"{HOST}:{port}"
        for lease in 7, 2**62:
            old.LeaseGrant(ID=lease, TTL=1000)
        for i in range(40):
            old.Put(key=b"app/\xff%d" % i, value=bytes(i), lease=7 * (i % 2))
        old.Put(key=b"\0", value=bytes(1_000_000))
        with move.following(*source) as process:
            process.wait_lines(1)
            assert pairs(new) == pairs(old)
            old.Put(key=b"later", value=b"1", lease=old.LeaseGrant(TTL=500).ID)
            old.DeleteRange(key=b"\0")
            wait_until(lambda: pairs(new) == pairs(old), "the changes follow")
            process.end(signal.SIGKILL)
        assert [new.LeaseTimeToLive(ID=lease).grantedTTL for lease in (7, 2**62)] == [1000, 1000]
        old.LeaseRevoke(ID=7)
        old.Compact(revision=old.Put(key=b"k" * 40_000).header.revision)
        old.UserAdd(name="root", password="secret")
        old.RoleAdd(name="root")
        old.UserGrantRole(user="root", role="root")
        expected = [pair for pair in pairs(old) if len(pair[0]) < 5000]
        old.AuthEnable()
        login = "--source-user", "root", "--source-password-file", "-"
        assert "user name is empty" in move(*source, code=4)[1]
        output, _ = move(*source, *login, stdin=b"secret", code=4)
        assert output.endswith(" 1 refused\n") and pairs(new) == expected
        assert move(*source, *login, "--prefix", "la", stdin=b"secret")[0].startswith(
            "1 keys: 1 created"
        )


def test_a_lease_keeps_its_remaining_time_until_it_is_renewed(cluster, kvd, move, tmp_path):
    """The source is a kvd, whose lease can begin with little time left."""

    def remaining_s():
        return (
            cluster.nodes[1]
            .client()
            .call(lease_info=kv.LeaseInfo(lease_id=9))
            .lease_info.remaining_ms
            / 1000
        )

    with Cluster(tmp_path, nodes=1) as other:
        call = other.nodes[1].client().call
        call(lease_grant=kv.LeaseGrant(lease_id=9, ttl_ms=9_000_000, remaining_ms=500_000))
        move("--from-etcd", other.endpoints())
        assert 0 < remaining_s() <= 501
        call(lease_keep_alive=kv.LeaseKeepAlive(lease_ids=[9]))
        move("--from-etcd", other.endpoints())
        assert remaining_s() > 8000

        # The lease ends in the cluster after a pass has found its keys intact.
        for key in b"a", b"b":
            call(put=kv.Put(key=key, lease_id=9))
        move("--from-etcd", other.endpoints())
        kvd.call("SET", "foreign", 1)
        words = *move.words, "--from-etcd", other.endpoints()
        suspend(other.nodes[1].process)
        with Staying(move.endpoints, tmp_path, *words, env=move.env) as last:
            try:
                wait_until(lambda: "has 1 keys" in last.errors(), "the pass has listed the keys")
                cluster.nodes[1].client().call(lease_revoke=kv.LeaseRevoke(lease_id=9))
            finally:
                other.nodes[1].process.send_signal(signal.SIGCONT)
            assert last.wait() == 0
        assert kvd.call("EXISTS", "a", "b") == b":2\r\n"
