"""The mark of a document: what shows it, what keeps it, and what ignores it."""

import json

import pytest

import backups
import kvctl_process
from console_api import api
from kvcluster import HOST, KVD, WITH_REDIS
from rdb import JSON_MARK
from redis_content import run
from resp import Resp, decode, say

OPTIONS = [WITH_REDIS, "--console-edit"]
pytestmark = pytest.mark.cluster(nodes=1, options=OPTIONS)
DOCUMENT, STRING = b"+ReJSON-RL\r\n", b"+string\r\n"
TEXTS = {b"d/small": b'{"a":"\xc3\xa9"}', b"d/number": b"5", b"d/large": b'"%b"' % (b"x" * 900_000)}


@pytest.fixture
def kvd(node):
    with node.redis() as kvd:
        run(kvd, [("FLUSHALL",)])
        yield kvd


@pytest.fixture
def kvctl(node):
    return lambda *words, **options: kvctl_process.run(node.endpoint(), *words, **options)


def assert_documents(node):
    for key, text in TEXTS.items():
        stored = node.client().get(key).get.kv
        assert (stored.flags, stored.value == text) == (JSON_MARK, True), key


def test_type_and_scan_show_the_mark(kvd):
    run(kvd, [("JSON.SET", "a", "$", "{}"), ("SET", "b", "{}")])
    for start in [], ["EVAL", "return redis.call(unpack(ARGV))", 0]:
        assert [kvd.call(*start, "TYPE", key) for key in "ab"] == [DOCUMENT, STRING]
        for name, key in ("ReJSON-RL", b"a"), ("rejson-rl", b"a"), ("string", b"b"):
            assert decode(kvd.call(*start, "SCAN", 0, "TYPE", name)) == [b"0", [key]]
    run(kvd, [("SET", "a", "{}"), ("JSON.SET", "b", "$.x", 1)])
    assert [kvd.call("TYPE", key) for key in "ab"] == [STRING, DOCUMENT]


def test_the_module_is_named(kvd):
    modules = [[b"name", b"ReJSON", b"ver", 80000, b"path", b"", b"args", []]]
    assert decode(say(kvd, "MODULE LIST")) == modules
    assert b"# Modules\r\nmodule:name=ReJSON,ver=80000," in say(kvd, "INFO modules")
    names = decode(say(kvd, "COMMAND LIST FILTERBY MODULE ReJSON"))
    assert b"json.set" in names and b"set" not in names
    assert decode(say(kvd, "HELLO"))[-1] == []  # as in the releases


def test_other_modules_are_named_as_missing(kvd):
    for name, feature in {"FT._LIST": "search", "bf.add": "Bloom", "CF.ADD": "cuckoo",
                          "TopK.add": "sketches", "TS.ADD": "time", "VSIM": "vector"}.items():
        error = kvd.call(name, "k").decode()
        assert error.startswith(f"-ERR unknown command '{name}', kvd has no {feature}")
        assert decode(kvd.call("COMMAND", "INFO", name)) == [None]
        assert b"Unknown Redis command" in kvd.call("EVAL", f"redis.call('{name}')", 0)
    for name in "FT", "FTP.GET", "VADDS", ".", "":
        assert b"with args beginning with: 'k'" in kvd.call(name, "k")


def test_commands_on_keys_keep_the_mark(node, kvd):
    for key, text in TEXTS.items():
        run(kvd, [("JSON.SET", "a", "$", text), ("EXPIRE", "a", 900), ("COPY", "a", "b", "DB", 1),
                  ("SELECT", 1), ("MOVE", "b", 0), ("SELECT", 0), ("PERSIST", "b"),
                  ("GETEX", "b", "EX", 900), ("RENAME", "b", key)])
    assert_documents(node)


def test_backups_and_exports_keep_the_mark(node, kvd, kvctl, tmp_path):
    run(kvd, [("JSON.SET", key, "$", text) for key, text in TEXTS.items()])
    backups.save(node.endpoint(), tmp_path / "backup")
    with backups.restore(tmp_path / "restored", tmp_path / "backup") as restored:
        assert_documents(restored.leader())
    exports = [(form, kvctl("export", "d/", form))
               for form in ("--format=yaml", "--format=json", "--lines")]
    for form, text in *exports, ("--lines", backups.run(KVD, "export", tmp_path / "backup")[0]):
        run(kvd, [("FLUSHALL",)])
        kvctl("import", form, "-", stdin=text)
        assert_documents(node)


def test_the_mark_is_no_change_of_a_configuration(node, kvd, kvctl, tmp_path):
    def revision():
        return node.client().get(b"app/db").get.kv.mod_revision

    def apply(port):
        kvctl("import", "-", stdin=json.dumps({"app/db": f'{{"port":{port}}}'}))

    apply(1)
    first = revision()
    run(kvd, [("JSON.SET", "app/db", "$.port", 2)])
    edited = revision()
    apply(2)
    kvctl("import", "-", stdin=kvctl("export", "app/"))
    assert revision() == edited
    assert kvctl("get", "app/db").strip() == '{"port":2}'
    assert kvctl("run", "--prefix", "app/", "--cache", tmp_path / "cache", "--",
                 "printenv", "DB") == '{"port":2}\n'
    assert "$flags" not in (tmp_path / "cache").read_text()
    for to, text, kind in (first, b'{"port":1}', STRING), (edited, b'{"port":2}', DOCUMENT):
        kvctl("rollback", "app/", "--to", to)
        assert (decode(say(kvd, "JSON.GET app/db")), say(kvd, "TYPE app/db")) == (text, kind)
    assert api(node, "edit", body=b'{ "port": 3 }', key=b"app/db", revision=revision()).code == 200
    assert (decode(say(kvd, "JSON.GET app/db .port")), say(kvd, "TYPE app/db")) == (b"3", DOCUMENT)


def test_memcached_sees_an_ordinary_item(node, kvd):
    run(kvd, [("JSON.SET", "memcached/k", "$", "[1]")])
    with Resp((HOST, node.cluster.client_ports[node.number])) as cache:
        def expect(line, *answers):
            cache.send(line + b"\r\n")
            assert tuple(cache.file.readline().strip() for _ in answers) == answers

        expect(b"get k", b"VALUE k 0 3", b"[1]", b"END")
        expect(b"mg k f T900", b"HD f0")
        assert say(kvd, "TYPE memcached/k") == DOCUMENT
        expect(b"mg k R1000", b"HD W")
        expect(b"mg k R1000", b"HD Z")
        expect(b"set k 7 0 3\r\n[2]", b"STORED")
        run(kvd, [("JSON.SET", "memcached/k", "$[0]", 3)])
        expect(b"get k", b"VALUE k 7 3", b"[3]", b"END")
