"""The way back: RDB files from redis-cli --rdb and from kvd export, loaded by Redis and Valkey."""

import contextlib
import itertools
import json
import re
import signal
import subprocess
import threading

import pytest

import backups
import newest
import released
import troubles
from importer import Importer
from kvcluster import HOST, KVD, MIB, PATIENCE_S, WITH_REDIS, Cluster, kv, run_kvctl, wait_until
from redis_content import (LATER_S, LIBRARY, assert_equal, content, fill, pairs, redis_on_port, run,
                           stream)
from resp import Resp, ask, decode, say
from shards import Shards, slot_of
from users import ROOT_PASSWORD, cluster_with_users, ok

OPTIONS = [WITH_REDIS, "--memory-limit=1GiB"]
pytestmark = pytest.mark.cluster(nodes=1, options=OPTIONS)
OK = b"+OK\r\n"
MARK_BYTES = 40
# More than sockets and the connection's room for answers hold.
SPARSE_BYTES = 100 * MIB


def program_of(package, name=""):
    return name or "redis-server" if package == "debian" else newest.program(package, name)


def download(node, folder, *options, program="redis-cli", option="--rdb", code=0):
    """Writes dump.rdb, and returns standard error."""
    return backups.run(program, "-p", node.ports["redis"], *options, option, folder / "dump.rdb",
                       code=code)[1]


def export(source, folder, *options):
    """The same from a backup."""
    with open(folder / "dump.rdb", "wb") as file:
        return subprocess.run([KVD, "export", source, *options], stdout=file, check=True, text=True,
                              stderr=subprocess.PIPE, timeout=PATIENCE_S).stderr


@contextlib.contextmanager
def loaded(folder, package="debian"):
    """A connection to a server that has loaded dump.rdb, with its strictest checks."""
    options = "--sanitize-dump-payload", "yes", "--logfile", "loader.log"
    with redis_on_port(folder, *options, program=program_of(package)) as port:
        with Resp((HOST, port)) as server:
            wait_until(lambda: say(server, "PING") == b"+PONG\r\n", "the file is loaded")
            yield server


def begin(client):
    """Asks for a file as redis-cli does, and returns the mark."""
    assert say(client, "REPLCONF capa eof") == say(client, "REPLCONF rdb-only 1") == OK
    client.send(b"SYNC\r\n")
    return re.fullmatch(rb"\$EOF:([0-9a-f]{40})\r\n", client.file.readline())[1]


def receive(client, mark):
    """Returns the file, or None if the connection ends before it does."""
    data = bytearray()
    with contextlib.suppress(ConnectionResetError):
        while piece := client.file.read1(MIB):
            data += piece
            if data.endswith(mark):
                return data[:-MARK_BYTES]
    return None


def add_sparse_string(client):
    run(client, [("CONFIG", "SET", "proto-max-bulk-len", "8mb"),
                 ("SETRANGE", "a sparse string", SPARSE_BYTES, "end")])


class Log:
    """The lines of a node from now on."""

    def __init__(self, node):
        self.node, self.start = node, node.log.stat().st_size

    def text(self):
        return self.node.log.read_bytes()[self.start:].decode()

    def wait_for(self, pattern):
        return wait_until(lambda: re.search(pattern, self.text()), f"the log has {pattern}")


@pytest.fixture
def kvd(node):
    with node.redis() as kvd:
        everything = kv.KeyRange(special=kv.KeyRange.ALL)
        ok(node.call(delete=kv.Delete(ranges=[everything])))
        run(kvd, [("FUNCTION", "FLUSH"), ("CONFIG", "SET", "rdb-target", "any")])
        yield kvd


# ---------------------------------------------------------------- content


def active_times(server, key):
    groups = pairs(run(server, [("XINFO", "STREAM", key, "FULL")])[0])[b"groups"]
    return [pairs(consumer)[b"active-time"]
            for group in groups for consumer in pairs(group)[b"consumers"]]


@pytest.mark.parametrize("package, target", [
    ("debian", "older"), ("redis-server", "any"), ("valkey-server", "any"),
    ("redis-server", "redis"), ("valkey-server", "valkey")])
def test_all_types_go_to_kvd_and_back(cluster, node, kvd, tmp_path, package, target):
    (tmp_path / "source").mkdir()
    cli = program_of(package, "valkey-cli" if package == "valkey-server" else "redis-cli")
    with redis_on_port(tmp_path / "source", program=program_of(package)) as port, \
            Resp((HOST, port)) as source:
        fill(source, large=2200)
        if package != "debian":
            run(source, [("HEXPIREAT", "large hash", LATER_S + 7, "FIELDS", 1, "name4"),
                         ("HEXPIREAT", "large hash", LATER_S, "FIELDS", 1, "name8")])
        run(source, [("XADD", "stream edges", "*", "f", "y" * 2_097_146)])
        run(source, [("FUNCTION", "LOAD", LIBRARY), ("SET", "", "no name"), ("SELECT", 15),
                     ("SET", "", "in 15"), ("GEOADD", "places", 13, 52, "here"), ("SELECT", 1),
                     ("SETBIT", "bits", 3_000_000, 1), ("SELECT", 0),
                     ("SET", b"\xff\xff\xff", "after the other databases")])
        run(kvd, [("CONFIG", "SET", "proto-max-bulk-len", "8mb")])
        Importer(cluster, tmp_path)("--from-redis", f"{HOST}:{port}")
        log = Log(node)
        run(kvd, [("CONFIG", "SET", "rdb-target", target)])
        download(node, tmp_path, program=cli)
        log.wait_for("rdb_sent")
        if target == "any":
            log.wait_for(r'rdb_left_out .*"TTLs of hash fields \(3\).*rdb-target')
            run(source, [("HPERSIST", "hash", "FIELDS", 1, "a"),
                         ("HPERSIST", "large hash", "FIELDS", 2, "name4", "name8")])
        with loaded(tmp_path, package) as back:
            assert_equal(source, back, databases=(0, 1, 15))
            assert run(back, [("FCALL", "moved", 0), ("PFCOUNT", "hll")]) == [7, 2]
            if target in ("redis", "valkey"):
                assert active_times(back, "stream") == active_times(source, "stream")
    from_port = (tmp_path / "dump.rdb").read_bytes()
    backups.save(cluster.endpoints(), tmp_path / "backup")
    error = export(tmp_path / "backup", tmp_path, "--rdb-target", target)
    assert (tmp_path / "dump.rdb").read_bytes() == from_port
    assert ("TTLs of hash fields (3)" in error) == (target == "any")
    assert ("16378 or 2097146 bytes (2)" in error) == (target != "older")


def test_values_that_take_many_pieces(cluster, node, kvd, tmp_path):
    names = [f"{i:040}" for i in range(20_000)]
    add_sparse_string(kvd)
    run(kvd, [("DEL", "a sparse string"), ("SETRANGE", "paged", 9 * MIB, "end"),
              ("SETRANGE", "paged", 32_760, "across a step"), ("SET", "flat", b"abc" * MIB),
              ("EXPIREAT", "flat", LATER_S), ("RPUSH", "list", *names, b"x" * 2 * MIB, *names),
              ("RPUSH", "empty elements", *[""] * 40_000), ("SADD", "set", *names),
              *stream("stream", 20_000), ("XTRIM", "stream", "MAXLEN", 19_000),
              ("XGROUP", "DESTROY", "stream", "idle"),
              ("XADD", "stream", "*", "large", b"y" * 3 * MIB)])
    download(node, tmp_path)
    with loaded(tmp_path) as back:
        assert_equal(back, kvd)
    # kvd reads its own file.
    wanted = content(kvd)
    run(kvd, [("FLUSHALL",)])
    Importer(cluster, tmp_path)("--from-rdb", tmp_path / "dump.rdb")
    assert content(kvd) == wanted


@pytest.mark.parametrize("package", ["debian", "redis-server", "valkey-server"])
def test_what_cannot_be_carried_is_reported(cluster, node, kvd, tmp_path, package):
    lease = ok(node.call(lease_grant=kv.LeaseGrant(ttl_ms=600_000))).lease_grant.lease_id
    ok(node.call(put=kv.Put(key=b"leased", value=b"1", lease_id=lease)))
    ok(node.call(put=kv.Put(key=b"flagged", value=b"2", flags=5)))
    ok(node.call(counter_add=kv.CounterAdd(key=b"counter", delta=-3)))
    for key in b"\xff\xffkvd\0d\x10k", b"\xff\xffkvd\0d\0k", b"\xff\xffkvd\0x":
        ok(node.put(key))
    run(kvd, [("CL.THROTTLE", "limiter", 1, 1, 600), ("HSET", "hash", "a", 1, "b", 2),
              ("HEXPIRE", "hash", 600, "FIELDS", 1, "a"),
              ("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM"),
              ("XGROUP", "CREATECONSUMER", "s", "g", "never active")])
    lacks = ("TTLs of hash fields (1); active times of stream consumers (1); leases of keys, which "
             "get the remaining time as their TTL (1); Memcached flags of keys (1); rate limiters "
             "(1); keys of no database (3)")
    log = Log(node)
    download(node, tmp_path)
    log.wait_for(re.escape(f'what="{lacks}"'))
    assert lacks in backups.run("redis-check-rdb", tmp_path / "dump.rdb")[0]
    with loaded(tmp_path, package) as back:
        assert run(back, [("DBSIZE",), ("MGET", "leased", "flagged", "counter")]) == [
            5, [b"1", b"2", b"-3"]]
        assert say(back, "PEXPIRETIME leased") == say(kvd, "PEXPIRETIME leased")
    assert lacks in (tmp_path / "loader.log").read_text()
    backups.save(cluster.endpoints(), tmp_path / "backup")
    assert f"kvd export: left out {lacks}" in export(tmp_path / "backup", tmp_path, "--rdb")


# The top of a library that kvd loads, and the targets that load it too.
BODIES = {
    "plain": ("local v, s = redis.REDIS_VERSION, ('a'):upper()", "any older redis valkey"),
    "cjson": ("local encode = cjson.encode", ""),
    "pairs": ("for _ in pairs({}) do end", ""),
    "call": ("local call = redis.call", ""),
    "absent": ("local x = redis.absent", ""),
    "number": ("redis.register_function(1, function() end)", ""),
    "server": ("local api = server", "valkey"),
    "log": ("redis.log(redis.LOG_DEBUG, 'x')", "older redis"),
    "zero": ("local zero = '\0'", "redis"),
}


def libraries(server):
    return {fields[1].decode() for fields in decode(say(server, "FUNCTION LIST"))}


@pytest.mark.parametrize("target, package", [
    ("any", "debian"), ("any", "valkey-server"), ("older", "debian"), ("redis", "redis-server"),
    ("valkey", "valkey-server")])
def test_a_library_that_the_target_refuses_is_left_out(cluster, node, kvd, tmp_path, target,
                                                       package):
    run(kvd, [("SET", "key", 1), ("CONFIG", "SET", "rdb-target", target)] + [
        ("FUNCTION", "LOAD", f"#!lua name={name}\n{body}\n"
         f"redis.register_function('f_{name}', function() return cjson.encode(7) end)")
        for name, (body, _) in BODIES.items()])
    kept = {name for name, (_, targets) in BODIES.items() if target in targets.split()}
    lacking = sorted(set(BODIES) - kept)
    lacks = f"libraries that the target would refuse ({len(lacking)}: {', '.join(lacking)})"
    log = Log(node)
    download(node, tmp_path)
    log.wait_for(re.escape(lacks))
    assert "lacks function libraries" in troubles.shown(node)["export-incomplete"]
    payload = decode(say(kvd, "FUNCTION DUMP"))
    with loaded(tmp_path, package) as back:
        assert run(back, [("GET", "key"), ("FCALL", "f_plain", 0)]) == [b"1", b"7"]
        assert libraries(back) == kept
        if target != "any":
            assert back.call("FUNCTION", "RESTORE", payload, "FLUSH") == OK
            assert libraries(back) == kept
    backups.save(cluster.endpoints(), tmp_path / "backup")
    assert lacks in export(tmp_path / "backup", tmp_path, "--rdb-target", target)
    # Without a target the payload may be for kvd.
    assert kvd.call("FUNCTION", "RESTORE", payload, "FLUSH") == OK
    assert libraries(kvd) == (set(BODIES) if target == "any" else kept)


def test_the_status_warns_of_a_file_without_ttls_of_fields(node, kvd, tmp_path):
    run(kvd, [("HSET", "private", "a", 1), ("HEXPIRE", "private", 600, "FIELDS", 1, "a")])
    download(node, tmp_path)
    download(node, tmp_path, option="--functions-rdb")
    status = run_kvctl(node.endpoint(), "status")
    assert status.returncode == 0 and "TTL" not in status.stdout
    assert "lacks the TTLs of hash fields" in status.stderr and "private" not in status.stderr
    assert say(kvd, "CONFIG SET rdb-target redis") == OK
    download(node, tmp_path)
    wait_until(lambda: "export-incomplete" not in troubles.shown(node), "the warning ends")


def test_only_functions(node, kvd, tmp_path):
    run(kvd, [("FUNCTION", "LOAD", LIBRARY), ("SET", "key", 1)])
    download(node, tmp_path, option="--functions-rdb")
    with loaded(tmp_path) as back:
        assert run(back, [("FCALL", "moved", 0), ("DBSIZE",)]) == [7, 0]


def test_a_shard_gives_the_keys_of_its_slots(tmp_path):
    with Shards(tmp_path, options=[WITH_REDIS]) as shards:
        for number, key in (1, b"{b}"), (1, b"{c}"), (2, b"{a}"):
            shards[number].must(put=kv.Put(key=key, value=b"1"))
        move = shards.begin_move([slot_of("b")], 2)
        move.copy()

        def keys_of(number):
            download(shards[number].leader(), tmp_path)
            with loaded(tmp_path) as back:
                return sorted(content(back))

        assert (keys_of(1), keys_of(2)) == ([b"{b}", b"{c}"], [b"{a}"])
        move.fence()
        assert keys_of(1) == [b"{c}"]
        assert "keys of fenced slots" in (tmp_path / "loader.log").read_text()
        move.finish()
        assert (keys_of(1), keys_of(2)) == ([b"{c}"], [b"{a}", b"{b}"])


# ---------------------------------------------------------------- consistency


@pytest.mark.also_without_threads
@pytest.mark.cluster(fresh=True, options=OPTIONS)
def test_a_follower_gives_one_state_among_writes(cluster, tmp_path):
    """Each transaction changes keys on both sides of the string at which the transfer waits."""
    leader, (follower, other) = cluster.leader(), cluster.followers()
    acknowledged, stop = [0], threading.Event()

    def write():
        with leader.redis() as client:
            for n in itertools.count(1):
                run(client, [("MULTI",), ("SET", "a", n), ("RPUSH", "list", n), ("SET", f"n{n}", 1),
                             ("DEL", f"n{n - 1}"), ("ZADD", "z", n, "member"), ("EXEC",)])
                acknowledged[0] = n
                if stop.is_set():
                    return

    with leader.redis() as client:
        add_sparse_string(client)
    writer = threading.Thread(target=write)
    writer.start()
    with follower.redis() as client:
        try:
            wait_until(lambda: acknowledged[0] > 300, "the list is large")
            assert say(client, "READONLY") == OK
            before = acknowledged[0]
            mark = begin(client)
            after = acknowledged[0] + 1
            wait_until(lambda: acknowledged[0] > after + 100, "writes go on")
        finally:
            stop.set()
            writer.join()
        assert "rdb_sent" not in follower.log.read_text()
        leader.kill()
        other.kill()
        (tmp_path / "dump.rdb").write_bytes(receive(client, mark))
    with loaded(tmp_path) as back:
        n = int(decode(say(back, "GET a")))
        assert before <= n <= after
        found = run(back, [("KEYS", "n*"), ("LRANGE", "list", 0, -1), ("ZSCORE", "z", "member")])
        assert found == [[b"n%d" % n], [b"%d" % i for i in range(1, n + 1)], b"%d" % n]
        assert run(back, [("GETRANGE", "a sparse string", SPARSE_BYTES - 1, -1)]) == [b"\0end"]


@pytest.mark.cluster(fresh=True, options=[*OPTIONS, "--election-timeout=200ms"])
def test_no_file_begins_without_a_majority(cluster, tmp_path):
    follower, other = cluster.followers()
    cluster.leader().kill()
    other.kill()
    assert "SYNC with master failed: -" in download(follower, tmp_path, code=1)
    assert not (tmp_path / "dump.rdb").exists()


# ---------------------------------------------------------------- transfers that end early


def pinned_bytes(node):
    return node.metrics()["kvd_unreclaimed_bytes"]


@pytest.mark.also_without_threads
def test_a_client_that_goes_away_frees_the_view(node, kvd):
    add_sparse_string(kvd)
    log = Log(node)
    with node.redis() as client:
        begin(client)
        run(kvd, [("SET", "key", 1)])
        wait_until(lambda: pinned_bytes(node) > 0, "the view keeps what was replaced")
    log.wait_for('rdb_failed .*"the connection has ended"')
    wait_until(lambda: pinned_bytes(node) == 0, "the view is closed")


@pytest.mark.cluster(nodes=1, fresh=True, options=[WITH_REDIS, "--memory-limit=256MiB"])
def test_a_client_that_reads_nothing_holds_little(node, kvd):
    run(kvd, [("CONFIG", "SET", "proto-max-bulk-len", "8mb"), ("SETRANGE", "s", 500 * MIB, "end")])
    log = Log(node)
    with node.redis() as client:
        mark = begin(client)
        wait_until(lambda: "rdb_failed" in log.text(), "the node gives up", 2 * PATIENCE_S)
        assert int(log.wait_for(r"client_too_slow bytes=(\d+)")[1]) < 33 * MIB
        assert receive(client, mark) is None


@pytest.mark.cluster(nodes=1, fresh=True, options=[WITH_REDIS, "--memory-limit=4GiB"])
def test_a_dropped_view_ends_the_transfer(node, kvd):
    add_sparse_string(kvd)
    ok(node.call(config_set=kv.ConfigSet(name="history-bytes", value=MIB)))
    log = Log(node)
    with node.redis() as client:
        mark = begin(client)
        most = 0
        for n in range(200):
            run(kvd, [("SET", "key", b"%8d" % n * (MIB // 2))])
            client.file.read(MIB // 8)  # or the node would close the connection
            most = max(most, pinned_bytes(node))
            if pinned_bytes(node) < most / 2:
                break
        assert receive(client, mark) is None
    log.wait_for("rdb_failed .*dropped the view")


def test_no_server_loads_a_part_of_a_file(node, kvd, tmp_path):
    add_sparse_string(kvd)
    with open(tmp_path / "dump.rdb", "wb") as file, subprocess.Popen(
            ["redis-cli", "-p", str(node.ports["redis"]), "--rdb", "-"], stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL) as cli:
        file.write(cli.stdout.read(100))
        assert say(kvd, "CLIENT KILL TYPE normal") != b":0\r\n"
        file.write(cli.stdout.read())
    assert cli.returncode == 1
    backups.run("redis-check-rdb", tmp_path / "dump.rdb", code=1)


@pytest.mark.cluster(nodes=1, fresh=True, options=OPTIONS)
def test_a_node_stops_during_a_transfer(node, kvd):
    add_sparse_string(kvd)
    with node.redis() as client:
        mark = begin(client)
        node.signal(signal.SIGTERM)
        assert node.process.wait(PATIENCE_S) == 0
        assert receive(client, mark) is None


# ---------------------------------------------------------------- who gets a file


def test_it_needs_the_right_to_read_all_keys(tmp_path):
    with cluster_with_users(tmp_path, nodes=1, options=OPTIONS) as cluster:
        node = cluster.leader()
        with node.redis() as root:
            assert root.call("AUTH", "root", ROOT_PASSWORD) == OK

            def try_with(rules, code):
                assert say(root, f"ACL SETUSER u reset on >secret {rules}") == OK
                return download(node, tmp_path, "--user", "u", "--pass", "secret", code=code)

            assert "failed: -NOAUTH" in download(node, tmp_path, code=1)
            for rules in "+@all ~a*", "+@all %W~*", "~* +@all -@dangerous":
                assert "failed: -NOPERM" in try_with(rules, 1)
                assert "no permissions" in say(root, "ACL DRYRUN u SYNC").decode()
            try_with("%R~* +sync +replconf", 0)
            wait_until(lambda: re.search(r"user=.?u\b.*code=OK command=sync", node.log.read_text()),
                       "the audit log has the transfer")
            add_sparse_string(root)
            for loss in "resetkeys ~a*", "-sync", "off":
                assert say(root, "ACL SETUSER u on %R~* +sync") == OK
                log = Log(node)
                with node.redis() as client:
                    assert say(client, "AUTH u secret") == OK
                    mark = begin(client)
                    assert say(root, f"ACL SETUSER u {loss}") == OK
                    assert receive(client, mark) is None
                log.wait_for("rdb_failed")
            # Scripts get the answer of the releases.
            assert say(root, "ACL SETUSER u on ~* +@all") == OK
            with node.redis() as client:
                assert say(client, "AUTH u secret") == OK
                for command in "sync", "replconf":
                    script = f"return redis.acl_check_cmd('{command}')"
                    assert client.call("EVAL", script, 0) == b"$-1\r\n"


@pytest.mark.parametrize("package", ["debian", "redis-server", "valkey-server"])
def test_a_replica_is_refused(node, kvd, tmp_path, package):
    run(kvd, [("SET", "key", 1)])
    with loaded(tmp_path, package) as replica:
        run(replica, [("REPLICAOF", HOST, node.ports["redis"])])
        wait_until(lambda: "SYNC only gives an RDB file" in (tmp_path / "loader.log").read_text(),
                   "the replica logs the refusal")
        assert b"master_link_status:down" in say(replica, "INFO replication")
        assert say(replica, "DBSIZE") == b":0\r\n"


def test_a_file_needs_the_connection_for_itself(node, kvd):
    refusal = b"-ERR kvd replicates by itself"
    assert say(kvd, "SYNC").startswith(refusal)
    assert say(kvd, "REPLCONF capa") == b"-ERR syntax error\r\n"
    assert say(kvd, "REPLCONF rdb-only 1 ack 0").startswith(refusal)
    assert say(kvd, "REPLCONF capa eof") == OK
    assert say(kvd, "SYNC").startswith(refusal)
    assert say(kvd, "REPLCONF rdb-only 1") == OK
    assert say(kvd, "PSYNC ? -1").startswith(refusal)
    assert ask(kvd, [("SET", "key", 1), ("SYNC",)])[1].startswith(refusal)
    assert ask(kvd, [("MULTI",), ("SYNC",), ("EXEC",)])[2].startswith(b"-EXECABORT")
    assert b"must be any, older, redis or valkey" in say(kvd, "CONFIG SET rdb-target etcd")
    # The connection goes on after a file.
    for _ in range(2):
        assert receive(kvd, begin(kvd)).startswith(b"REDIS0010")
        assert say(kvd, "GET key") == b"$1\r\n1\r\n"


def test_an_invalidation_waits_for_the_end_of_the_file(node, kvd):
    add_sparse_string(kvd)
    with node.redis() as client:
        ask(client, [("HELLO", 3), ("CLIENT", "TRACKING", "ON"), ("GET", "key")])
        mark = begin(client)
        run(kvd, [("SET", "key", 1)])
        data = bytearray()
        while not data.endswith(b"key\r\n"):
            data += client.file.read1(MIB)
        assert data.endswith(mark + b">2\r\n$10\r\ninvalidate\r\n*1\r\n$3\r\nkey\r\n")


# ---------------------------------------------------------------- kvd export


def test_export_of_a_stopped_node_and_bad_input(tmp_path):
    with Cluster(tmp_path, nodes=1, options=[WITH_REDIS]) as cluster:
        node = cluster.leader()
        with node.redis() as client:
            run(client, [("MSET", "a", 1, "b1", 2, "b2", 3, "c", 4), ("FUNCTION", "LOAD", LIBRARY)])
        backups.save(cluster.endpoints(), tmp_path / "backup")
        assert backups.run(KVD, "export", node.directory, "--rdb", code=3)[0] == ""
        assert node.terminate() == 0
    assert export(node.directory, tmp_path, "--rdb", "--prefix", "b") == ""
    with loaded(tmp_path) as back:
        assert sorted(content(back)) == [b"b1", b"b2"]
        assert run(back, [("FUNCTION", "LIST")]) == [[]]
    backup = tmp_path / "backup"
    for words in ["--rdb-target", "etcd"], ["--rdb-target"], ["--rdb", "dump.rdb"]:
        out, error = backups.run(KVD, "export", backup, *words, code=1)
        assert out == "" and error.startswith("Usage")
    with open("/dev/full", "wb") as full:
        result = subprocess.run([KVD, "export", backup, "--rdb"], stdout=full, text=True,
                                stderr=subprocess.PIPE)
    assert (result.returncode, result.stderr) == (2, "kvd export: cannot write the output\n")
    backup.write_bytes(backup.read_bytes()[:-20])
    assert backups.run(KVD, "export", backup, "--rdb", code=5)[0] == ""


@pytest.mark.parametrize("release", released.ALL, ids=released.name_of)
def test_export_of_what_a_release_has_stored(tmp_path, release):
    """The first release knows no Unix time, so its TTLs count from the export."""
    directory = released.unpack(tmp_path, release) / "one"
    lines = [json.loads(line) for line in backups.run(KVD, "export", directory)[0].splitlines()]
    keys = [line for line in lines if "key" in line and '"$limiter"' not in json.dumps(line)]
    export(directory, tmp_path, "--rdb")
    checked = backups.run("redis-check-rdb", tmp_path / "dump.rdb")[0]
    assert f"[info] {sum(not line.get('more') for line in keys)} keys read" in checked
    if release == released.FIRST:
        assert "[info] 0 already expired" in checked and "[info] 0 expires" not in checked
