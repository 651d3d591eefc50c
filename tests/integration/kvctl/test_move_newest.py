"""kvctl import and RESTORE from the newest Redis and Valkey, at the largest sizes, and from a cache
that is in service."""

import os
import socketserver
import threading
from contextlib import contextmanager

import pytest

import newest
import rdb
from ended import SANITIZE
from importer import Importer
from kvcluster import HOST, KEPT_BYTES, MIB, WITH_REDIS, Cluster, kv, wait_until
from redis_content import assert_equal, copy_keys, fill, parse, redis_on_port, run
from resp import Resp, decode

pytestmark = pytest.mark.cluster(nodes=1, options=[WITH_REDIS, "--memory-limit=2GiB"])
each_server = pytest.mark.parametrize("package", ["redis-server", "valkey-server"])
each_way = pytest.mark.parametrize("way", ["live", "file"])


class Source(Resp):
    """A connection to a server, which knows the options that import from it."""

    def __init__(self, port, folder):
        super().__init__((HOST, port))
        self.port, self.folder = port, folder

    def options(self, way="live"):
        if way == "live":
            return "--from-redis", f"{HOST}:{self.port}"
        run(self, [("SAVE",)])
        return "--from-rdb", self.folder / "dump.rdb"


@pytest.fixture
def package():
    return "redis-server"


@pytest.fixture
def source(package, tmp_path):
    with redis_on_port(tmp_path, program=newest.program(package)) as port:
        with Source(port, tmp_path) as source:
            yield source


@pytest.fixture
def kvd(node):
    with node.redis() as kvd:
        run(kvd, [("FLUSHALL",)])
        yield kvd


@pytest.fixture
def move(cluster, tmp_path):
    return Importer(cluster, tmp_path)


# ---------------------------------------------------------------- formats


@each_server
@pytest.mark.parametrize("way", ["live", "file", "restore"])
def test_all_types_arrive(source, kvd, move, way):
    fill(source, large=2200)
    if way == "restore":
        copy_keys(source, kvd)
    else:
        assert move(*source.options(way))[1] == ""
    assert_equal(source, kvd)


@each_way
def test_released_entries_stay_pending_and_can_be_claimed(source, kvd, move, way):
    ids = run(source, [("XADD", "s", "IDMP", f"p{i % 3}", i, "*", "n", i) for i in range(3000)])
    for group, consumer in ("g", "worker"), ("h", ""):
        run(source, [
            ("XGROUP", "CREATE", "s", group, 0),
            ("XREADGROUP", "GROUP", group, consumer, "STREAMS", "s", ">"),
            ("XNACK", "s", group, "FAIL", "IDS", 2500, *ids[500:]),
            ("XNACK", "s", group, "FATAL", "IDS", 1, ids[7]),
        ])
    move(*source.options(way))

    def pending_and_claimed(server, group):
        pending, claimed = run(server, [
            ("XPENDING", "s", group, "-", "+", 3000),
            ("XAUTOCLAIM", "s", group, "other", 3_600_000, 0, "COUNT", 3000, "JUSTID"),
        ])
        assert claimed[1] == [ids[7], *ids[500:]]
        return [(entry, consumer, deliveries) for entry, consumer, _, deliveries in pending]

    for group in "gh":
        assert pending_and_claimed(kvd, group) == pending_and_claimed(source, group)


def test_streams_of_redis_8_6_and_metadata_are_read_as_redis_reads_them(source, kvd):
    for server in source, kvd:
        run(server, [
            ("RESTORE", "s", 0, rdb.payload(rdb.STREAM_4, 13)),
            ("RESTORE", "k", 0, rdb.payload(rdb.KEY_METADATA + b"\0\1v", 13)),
        ])
    assert_equal(source, kvd)


@each_way
def test_a_key_of_a_type_that_kvd_lacks_is_refused_alone(source, kvd, move, way):
    run(source, [
        ("ARSET", "array", 100_000, "short", "long" * 50, -70_000, 3.5),
        ("ARINSERT", "with cursor", "a", "b"),
        ("VADD", "vectors", "VALUES", 2, 1, 1, "a"),
        *(("SET", i, i) for i in range(50)),
    ])
    output, errors = move(*source.options(way), code=4)
    assert output == "53 keys: 50 created, 0 changed, 0 deleted, 3 refused\n"
    assert '"array" is not imported: it is an array' in errors and "vectorset" in errors
    assert b"no arrays" in kvd.call("RESTORE", "a", 0, decode(source.call("DUMP", "array")))
    run(source, [("DEL", "array", "with cursor", "vectors")])
    assert_equal(source, kvd)


@pytest.mark.parametrize("magic, form", [(b"REDIS0015", 2), (b"VALKEY081", 4)])
def test_a_newer_file_gets_a_warning(kvd, move, tmp_path, magic, form):
    until_ms = 4_000_000_000_000
    value, _ = rdb.expiring_hashes(until_ms)[form]
    (tmp_path / "newer").write_bytes(rdb.file(rdb.record(b"h", value), magic=magic))
    errors = move("--from-rdb", tmp_path / "newer")[1]
    assert errors.count(f"RDB version {int(magic[-3:])}, which is newer") == 1
    assert run(kvd, [("HPEXPIRETIME", "h", "FIELDS", 2, "a", "b")]) == [[until_ms, -1]]


def with_unknown(record, magic=b"REDIS0015", **options):
    """Gives a file in whose database 2 the record follows 3,000 of 3,002 keys."""
    return rdb.file(
        rdb.record(b"first", b"\0\1v"),
        b"\xfe\2\xfb" + rdb.length(3002) + b"\0",
        *(rdb.record(b"%d" % i, b"\0\1v") for i in range(3000)),
        record,
        rdb.record(b"after", b"\0\1v"),
        magic=magic,
        **options,
    )


# The value looks like a record.
NEW_KEY = rdb.record(b"new", b"\x63" + rdb.record(b"first", b"\0\5wrong"))


@pytest.mark.parametrize("way", ["file", "pipe"])
def test_the_keys_before_an_unknown_type_arrive(kvd, move, tmp_path, way):
    path = tmp_path / "newer"
    # The checksum then lies in two of the blocks that kvctl reads.
    padding = bytes(128 * 1024 + 4 - len(with_unknown(NEW_KEY)))
    for data, what in (
        (with_unknown(NEW_KEY + padding), 'type 99 of the key "new"'),
        (with_unknown(NEW_KEY, b"VALKEY081", has_checksum=False), 'type 99 of the key "new"'),
        (with_unknown(b"\xf0" + NEW_KEY) + b"5e" * 20, "type 240 of a record"),
    ):
        path.write_bytes(data)
        output, errors = move("--from-rdb", path if way == "file" else "-", stdin=data, code=6)
        assert output == "3001 keys: 3001 created, 0 changed, 0 deleted\n"
        assert f"{what} is unknown, so 2 keys of database 2 and any later" in errors
        assert "--from-redis" in errors
        assert run(kvd, [("SELECT", 0), ("GET", "first")])[1] == b"v"
        assert run(kvd, [("SELECT", 2), ("DBSIZE",), ("FLUSHALL",)])[1] == 3000


def test_damage_is_not_taken_for_a_new_type(kvd, move, tmp_path):
    whole = with_unknown(NEW_KEY)
    for data, error in (
        (whole.replace(b"2999", b"9999"), "checksum"),
        (whole.replace(b"after", b"later"), "checksum"),
        (whole[:-1], "checksum"),
        (whole + b"*2\r\n$3\r\nDEL\r\n$5\r\nfirst\r\n", "checksum"),
        (with_unknown(NEW_KEY, has_checksum=False)[:-1], "checksum"),
        (with_unknown(NEW_KEY, b"REDIS0014", has_checksum=False), "unknown in version 14"),
    ):
        (tmp_path / "bad").write_bytes(data)
        output, errors = move("--from-rdb", tmp_path / "bad", code=6)
        assert output == "" and error in errors and "nothing was changed" in errors
    assert kvd.call("DBSIZE") == b":0\r\n"


@contextmanager
def as_newer_version(source):
    """Gives the port of a proxy in whose payloads the version is 15, and arrays are of type 99."""

    class Proxy(socketserver.StreamRequestHandler):
        def handle(self):
            while self.rfile.peek(1):
                words = parse(self.rfile)
                answer = source.call(*words)
                if words[0] == b"DUMP":
                    payload = rdb.payload(decode(answer)[:-10].replace(b"\x1c", b"\x63"), 15)
                    answer = b"$%d\r\n%b\r\n" % (len(payload), payload)
                self.wfile.write(answer)

    with socketserver.TCPServer((HOST, 0), Proxy) as server:
        threading.Thread(target=server.handle_request, daemon=True).start()
        yield server.server_address[1]


def test_a_newer_server_gets_a_warning(source, kvd, move):
    run(source, [("MSET", "a", 1, "b", 2), ("ARSET", "new", 0, "x")])
    with as_newer_version(source) as port:
        errors = move("--from-redis", f"{HOST}:{port}", code=4)[1]
    assert errors.count("RDB version 15") == 1 and '"new" is not' in errors and "type 99" in errors
    assert run(kvd, [("MGET", "a", "b", "new")]) == [[b"1", b"2", None]]


# ---------------------------------------------------------------- sizes


@each_way
def test_the_largest_keys_names_and_times_arrive(source, kvd, move, way):
    first, second = os.urandom(8 * MIB), b"x" * (8 * MIB)
    for database in 15, 0:
        run(source, [("SELECT", database), ("SET", "", database), ("SET", "k" * 32768, first)])
    run(source, [
        ("ZADD", "z" * 32768, 1, first, 2, "short"),
        ("SADD", "set", second, "short"),
        ("RPUSH", "list", first, second),
        ("HSET", "hash", first, "v"),
        ("HSET", "other hash", "f", second),
        ("HPEXPIREAT", "hash", 2**46 - 1, "FIELDS", 1, first),
        ("SET", "68 years", 1, "EX", 2**31 - 1),
        ("SET", "latest", 1, "PXAT", 2**63 - 1),
        ("HSET", "beyond a request", first, second),
    ])
    output, errors = move(*source.options(way), code=4)
    assert output.endswith(" 1 refused\n") and '"beyond a request" is not imported' in errors
    run(source, [("DEL", "beyond a request")])
    assert_equal(source, kvd, (0, 15))


def test_a_later_pass_deletes_the_empty_and_the_longest_key(source, kvd, move):
    run(source, [("MSET", "", 1, "k" * 32768, 1, "stays", 1)])
    move(*source.options())
    run(source, [("DEL", "", "k" * 32768)])
    assert '- ""\n' in move(*source.options())[0]
    assert run(kvd, [("KEYS", "*")]) == [[b"stays"]]


# ---------------------------------------------------------------- caches


@each_server
def test_an_import_is_no_use_of_a_key(source, kvd, move):
    run(source, [("RESTORE", "k", 0, rdb.payload(b"\0\1v"), "IDLETIME", 5000)])
    move(*source.options())
    assert decode(kvd.call("GET", "k")) == b"v"
    assert decode(source.call("OBJECT", "IDLETIME", "k")) > 4000


def test_the_idle_timeout_of_the_source_costs_no_pass(source, kvd, move):
    with move.following(*source.options(), "--enable-notifications") as process:
        process.wait_lines(1)
        run(source, [("CONFIG", "SET", "timeout", 2)])
        assert source.read() == b"", "this connection times out, and was used after the pass"
        with Resp((HOST, source.port)) as writer:
            writer.call("SET", "k", 1)
        wait_until(lambda: kvd.call("EXISTS", "k") == b":1\r\n", "the change follows")
        assert "another pass" not in process.errors()


@pytest.mark.parametrize("policy", ["allkeys-lru", "volatile-ttl"])
def test_a_cache_larger_than_the_memory_is_evicted_by_policy(source, tmp_path, policy):
    n_keys = 1000 if SANITIZE == "thread" else 3000
    limit_bytes = (4096 if SANITIZE else 256) * MIB
    for database in 0, 1:
        script = "for i = 1, ARGV[1] do redis.call('set', i, ARGV[2], 'ex', 9000) end"
        run(source, [("SELECT", database), ("EVAL", script, 0, n_keys // 2, "x" * 100_000)])
    run(source, [("SELECT", 2), ("RPUSH", "in pieces", *["y" * 1000] * 5000),
                 ("EXPIRE", "in pieces", 10_000)])
    options = [WITH_REDIS, f"--memory-limit={limit_bytes // MIB}MiB"]
    with Cluster(tmp_path, nodes=1, options=options) as small, small.leader().redis() as kvd:
        node = small.leader()
        assert node.put(b"of another protocol", ttl_ms=1_000_000).code == kv.OK
        run(kvd, [("CONFIG", "SET", "maxmemory", "32mb", "maxmemory-policy", policy)])
        assert f" {n_keys + 1} created" in Importer(small, tmp_path)(*source.options())[0]
        assert n_keys - 336 < node.ask_status().evictions < n_keys - 100
        assert node.memory_bytes() < limit_bytes + KEPT_BYTES
        assert run(kvd, [("SELECT", 2), ("LLEN", "in pieces")])[1] == 5000
        run(kvd, [("SET", i, "z" * MIB, "EX", 20_000) for i in range(60)])
        assert kvd.call("EXISTS", "in pieces") == b":0\r\n"
        assert node.get(b"of another protocol").code == kv.OK
