"""Documents in payloads, RDB files and imports. The installed Redis lacks the JSON module, so the
bytes are compared with the format."""

import contextlib
import json
import socketserver
import subprocess
import threading

import pytest

import backups
import rdb
from importer import Importer
from kvcluster import HOST, KVD, WITH_REDIS, Cluster, wait_until
from redis_content import parse, redis_on_port, run
from resp import Resp, decode, say

pytestmark = pytest.mark.cluster(nodes=1, options=[WITH_REDIS])
DOCUMENT = b"+ReJSON-RL\r\n"
LARGE = json.dumps(list(range(12_000)), separators=(",", ":")).encode()
VALID = [b'{"a":[1.50,null,"\xc3\xa9\\u0000"]}', b"7", b'""', b"[" * 128 + b"]" * 128,
         b"[-1.7976931348623157e308,1E+308,1e-999]", LARGE]
INVALID = [b"", b"{", b"1 2", b'"\xff"', b'"\\ud800"', b"[" * 129 + b"]" * 129, b"1.8e308",
           b"1" * 310, b"0e999", b"1e" + b"9" * 30]


@pytest.fixture
def kvd(node):
    with node.redis() as kvd:
        run(kvd, [("FLUSHALL",), ("CONFIG", "SET", "rdb-target", "any")])
        yield kvd


def test_a_payload_has_the_type_of_the_module(kvd):
    copy = "return redis.call('restore', 'c', 0, redis.call('dump', 'b'), 'replace')"
    for text in VALID:
        payload = rdb.payload(rdb.document(text))
        run(kvd, [("JSON.SET", "a", "$", text), ("RESTORE", "b", 900_000, payload, "REPLACE"),
                  ("EVAL", copy, 2, "b", "c")])
        for key in "abc":
            assert run(kvd, [("DUMP", key), ("JSON.GET", key)]) == [payload, text]
        assert decode(say(kvd, "TTL b")) > 0


def test_an_invalid_document_is_dumped_as_a_string_and_is_not_restored(node, kvd):
    for text in INVALID:
        node.client().put(b"k", text, flags=rdb.JSON_MARK)
        assert decode(say(kvd, "DUMP k")) == rdb.payload(b"\0" + rdb.string(text))
    good = rdb.document(b"{}")
    cut = (good[:size] for size in range(1, len(good)))
    for value in *map(rdb.document, INVALID), *cut, good + b"\0", good[:-1] + b"\2\1\0":
        assert kvd.call("RESTORE", "new", 0, rdb.payload(value)) == b"-ERR Bad data format\r\n"
    assert b"encoding 4" in kvd.call("RESTORE", "new", 0, rdb.payload(rdb.document(b"\1", 4), 14))
    assert say(kvd, "EXISTS new") == b":0\r\n"


def test_a_file_is_imported_but_for_unreadable_documents(cluster, kvd, tmp_path):
    values = {
        b"binary": rdb.document(b"\1", 4),
        b"invalid": rdb.document(b"{"),
        b"huge": rdb.document(b"")[:-2] + rdb.repeated(b"1", 40_000) + b"\0",
        b"integer": rdb.document(b"")[:-2] + b"\xc0\7\0",
        b"large": rdb.document(LARGE),
    }
    no_indexes = b"\xf7" + rdb.module_id("ft_index0", 24) + b"\2\1" + b"\2\0" + b"\0"
    (tmp_path / "rdb").write_bytes(rdb.file(no_indexes, *map(rdb.record, values, values.values())))
    output, errors = Importer(cluster, tmp_path)("--from-rdb", tmp_path / "rdb", code=4)
    assert output == "5 keys: 2 created, 0 changed, 0 deleted, 3 refused\n"
    for reason in "--from-redis", "not valid JSON", "10560001 bytes":
        assert reason in errors
    assert run(kvd, [("JSON.GET", "integer"), ("JSON.GET", "large")]) == [b"7", LARGE]
    assert say(kvd, "TYPE integer") == say(kvd, "TYPE large") == DOCUMENT


@pytest.mark.parametrize("target", ["any", "any+json", "valkey+json"])
def test_a_file_has_documents_only_for_a_target_with_the_module(node, kvd, tmp_path, target):
    run(kvd, [("JSON.SET", "flat", "$", "{}"), ("JSON.SET", "paged", "$", LARGE),
              ("JSON.ARRAPPEND", "paged", "$", 1), ("COPY", "paged", "spoiled"),
              ("APPEND", "spoiled", "x"), ("SET", "plain", "{}"),
              ("CONFIG", "SET", "rdb-target", target)])
    backups.run("redis-cli", "-p", node.ports["redis"], "--rdb", tmp_path / "dump.rdb")
    backups.save(node.endpoint(), tmp_path / "backup")
    export = subprocess.run([KVD, "export", tmp_path / "backup", "--rdb-target", target],
                            capture_output=True, check=True)
    assert export.stdout == (tmp_path / "dump.rdb").read_bytes()
    for key in b"flat", b"paged", b"plain", b"spoiled":
        text = decode(kvd.call("GET", key))
        is_document = "json" in target and key in (b"flat", b"paged")
        value = rdb.document(text) if is_document else b"\0" + rdb.string(text)
        assert rdb.record(key, value) in export.stdout
    if target != "any":
        assert export.stderr == b""
        return
    assert b"+json (3)" in export.stderr and b"Memcached" not in export.stderr
    with redis_on_port(tmp_path) as port, Resp((HOST, port)) as redis:
        wait_until(lambda: decode(say(redis, "GET flat")) == b"{}", "the file is loaded")


@contextlib.contextmanager
def with_encoding(node, encoding):
    """The address of a proxy to the node, which gives each document's DUMP this encoding."""
    class Proxy(socketserver.StreamRequestHandler):
        disable_nagle_algorithm = True

        def handle(self):
            with node.redis() as source, contextlib.suppress(OSError):
                while self.rfile.peek(1):
                    words = parse(self.rfile)
                    answer = source.call(*words)
                    if encoding != 3 and rdb.module_id("ReJSON-RL", 3) in answer:
                        payload = rdb.payload(rdb.document(b"\1", encoding), 14)
                        answer = b"$%d\r\n%b\r\n" % (len(payload), payload)
                    self.wfile.write(answer)
                    while words[0] == b"PSUBSCRIBE" and (answer := source.read()):
                        self.wfile.write(answer)

    with socketserver.ThreadingTCPServer((HOST, 0), Proxy) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        try:
            yield "%s:%d" % server.server_address
        finally:
            server.shutdown()


@pytest.mark.parametrize("encoding", [3, 4])
def test_a_live_import_copies_follows_and_verifies(cluster, kvd, tmp_path, encoding):
    def content(client):
        reads = [(name, key) for key in "abcd" for name in ("DUMP", "PEXPIRETIME")]
        return run(client, [("SELECT", 3), *reads, ("SELECT", 0), *reads])

    move = Importer(cluster, tmp_path)
    with Cluster(tmp_path, nodes=1, options=[WITH_REDIS]) as other:
        with other.leader().redis() as source, with_encoding(other.leader(), encoding) as address:
            for database in 3, 0:
                run(source, [("SELECT", database), ("JSON.SET", "a", "$", f"[{database}]"),
                             ("SET", "b", "{}"), ("JSON.SET", "c", "$", LARGE),
                             ("EXPIRE", "c", 900)])
            with move.following("--from-redis", address, "--enable-notifications") as process:
                process.wait_lines(1)
                assert content(kvd) == content(source)
                run(source, [("JSON.DEL", "c"), ("JSON.SET", "d", "$", 1), ("SELECT", 3),
                             ("JSON.ARRAPPEND", "a", "$", 1)])
                wait_until(lambda: content(kvd) == content(source), "the changes arrive")
                process.end()
            move("--from-redis", address)
            run(source, [("JSON.SET", "a", "$[0]", 5)])
            assert "6 keys: 0 created, 1 changed, 0 deleted" in move("--from-redis", address)[0]
            assert content(kvd) == content(source)
