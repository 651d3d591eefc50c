"""What kvctl reads of files that people have, and what it makes of files of any size."""

import json
import os
import pty
import re
import signal
import subprocess
import time

import pytest
import yaml
from configcase import ctl, run
from fakeserver import FakeServer
from kvcluster import HOST, KVCTL, kv, suspend, wait_until

pytestmark = pytest.mark.cluster(nodes=1)


def exported(types, prefix):
    return json.loads(run(types, "export", prefix, "--format", "json")[1])


# ---------------------------------------------------------------- values as they were written

FILES = {
    "service.env": ("# service\nDB_HOST=db.example\nDB_PASSWORD=\"a b\"\nexport DEBUG=true\n",
                    {"DB_HOST": "db.example", "DB_PASSWORD": "a b", "DEBUG": "true"}),
    "f.ini": ("[db]\nhost = x ; y\n", {"db/host": "x"}),
    "f.toml": ("[api]\nversion = 1.10\n", {"api/version": "1.10"}),
    "f.properties": ("db.host=x\\\n  y\n", {"db.host": "xy"}),
    "f.json": ("{\"price\": 19.90, \"level\": 1.0}", {"price": "19.90", "level": "1.0"}),
    "two.yaml": ("default: &default {pool: 5}\n---\ndev: {x: 1}\n",
                 {"default/pool": "5", "dev/x": "1"}),
    "merge.yaml": ("default: &default {pool: 5}\ndev:\n  <<: *default\n",
                   {"default/pool": "5", "dev/pool": "5"}),
    "consul.json": ("[{\"key\": \"a/b\", \"flags\": 0, \"value\": \"MQ==\"}]", {"a/b": "1"}),
    "etcd.json": ('{"header": {"cluster_id": 1}, "kvs": [{"key": "Zm9v", "value": "YmFy"}]}',
                  {"foo": "bar"}),
}


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("name", FILES)
def test_files(types, tmp_path, name, encoding):
    text, keys = FILES[name]
    prefix = types.key("f/")
    (tmp_path / name).write_text(text.replace("\n", "\r\n"), encoding=encoding, newline="")
    code, _, errors = run(types, "import", tmp_path / name, "--into", prefix)
    assert (code, errors) == (0, "")
    assert exported(types, prefix) == {f"{prefix}{key}": value for key, value in keys.items()}


def test_transactions_as_written(types, tmp_path):
    key = types.key("price")
    script = {"then": [["put", key, 19.90], ["put", f"{key}2", 0.1]]}
    text = json.dumps(script).replace("19.9", "19.90")
    (tmp_path / "t.json").write_text(text, encoding="utf-8-sig")
    assert run(types, "txn", tmp_path / "t.json")[0] == 0
    assert types.ctl("get", key) == "19.90\n"
    script = {"if": [["value", f"{key}2", "=", 0.1]], "then": [["put", key, True]]}
    assert run(types, "txn", stdin=json.dumps(script))[0] == 0
    assert types.ctl("get", key) == "true\n"
    # Quotes within a word, and commands as redis-cli's scripts have them.
    text = f"\ufeffSET {key} {{\"debug\":true}}\r\nHSET {key}h a 'C:\\temp\\new'\r\n"
    assert run(types, "txn", stdin=text)[0] == 0
    assert types.ctl("get", key) == "{\"debug\":true}\n"
    assert types.json("hget", f"{key}h", "a")["value"] == "C:\\temp\\new"


def test_shell_commands_from_an_editor(types):
    key = types.key("k")
    text = f"\ufeffput {key} 1.10\r\nget {key}\r\n"
    assert run(types, "shell", stdin=text)[1].endswith("\n1.10\n")


def feed(types, content, *words):
    result = subprocess.run([KVCTL, "-e", types.cluster.endpoints(), *words], input=content,
                            capture_output=True, timeout=60)
    return result.returncode, result.stdout.decode(), result.stderr.decode()


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be"])
@pytest.mark.parametrize("command, verb", [("shell", "rpush"), ("pipe", "RPUSH")])
def test_commands_in_utf16(types, command, verb, encoding):
    key, word = types.key("list"), "\u010a\U0001f642" * 100
    line = f"{verb} {key} {word}\r\n"
    # More than one read takes.
    assert feed(types, ("\ufeff" + line * 300).encode(encoding), command)[0] == 0
    assert exported(types, key) == {key: {"$list": [word] * 300}}
    for corrupt in "\ud83d", "\ude42" + line:
        text = f"\ufeff{line}{corrupt}".encode(encoding, "surrogatepass")
        code, _, errors = feed(types, text, command)
        assert code == 1 and "UTF-16 text is corrupt" in errors and "from line 2 on" in errors
    assert types.ctl("llen", key) == "302\n"


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_scripts_from_an_editor(types, encoding):
    assert feed(types, "return 'é'\r\n".encode(encoding), "eval", "-") == (0, "é\n", "")
    library = "#!lua name=saved\r\nredis.register_function('saved', function() return 'é' end)\r\n"
    assert feed(types, library.encode(encoding), "function", "load", "--replace", "-")[0] == 0
    assert types.ctl("fcall", "saved") == "é\n"


def test_yaml_is_read_by_others_as_it_was_meant(types):
    texts = ["=", "<<", "~", "Null", "yEs", "N", "off", ".inf", ".NaN", "1e3", "0o7", "1_0", "1:30",
             "2001-12-14", ":name", "!a", "&a", "*a", "? a", "- a", "---", "a: b", "a #b", "%a", ""]
    prefix = types.key("")
    for text in texts:
        types.ctl("hset", prefix + "hash", "--", text, text)
    types.ctl("zadd", prefix + "zset", "1e20", "a", "1e-7", "b", "1.5e300", "c", "2", "d")
    text = types.ctl("export", prefix)
    assert '":name": ":name"' in text
    assert yaml.safe_load(text) == exported(types, prefix) == {
        prefix + "hash": {"$hash": {text: text for text in texts}},
        prefix + "zset": {"$zset": {"a": 1e20, "b": 1e-7, "c": 1.5e300, "d": 2}},
    }
    assert types.ctl("import", "-", "--dry-run", stdin=text) == "nothing to change\n"


def test_control_characters_reach_no_terminal(types, tmp_path):
    odd = "\x1b[31m\x7f\x9b\u202e\u2066"
    key, prefix = types.key(odd), types.key("")
    types.ctl("put", key, odd)
    (tmp_path / "bad.json").write_text(json.dumps({"visits": {"$counter": odd + "\nsecond"}}))
    (tmp_path / "txn").write_text(f"then\nget {key}\nincr {key}\n")
    (tmp_path / "template").write_text(f'{{{{ key "{key}-absent" }}}}')
    for words in (["ls", prefix], ["get", key], ["-o", "table", "range", "--prefix", prefix],
                  ["-o", "json", "get", key], ["export", prefix], ["export", "--lines", prefix],
                  ["import", tmp_path / "bad.json"], ["txn", "--each-alone", tmp_path / "txn"],
                  ["render", tmp_path / "template", "-"], ["incrby", key, odd],
                  ["eval", f"error('{odd}')"]):
        text = "".join(run(types, *words)[1:])
        assert "[31m" in text and not set(text) & (set(odd) - set("[31m")), (words, text)
    assert run(types, "import", tmp_path / "bad.json")[2].count("\n") == 1
    # Programs read the same values as ever.
    assert types.json("get", key)["value"] == types.ctl("-o", "value", "get", key) == odd
    assert yaml.safe_load(types.ctl("export", prefix)) == exported(types, prefix) == {key: odd}
    types.ctl("import", "-", "--lists", "json", stdin=json.dumps({key: ["\u202e"]}))
    assert types.ctl("-o", "value", "get", key) == '["\u202e"]'


def test_all_mistakes_at_once(types, tmp_path):
    (tmp_path / "f.yaml").write_text("a: null\nb: !include x\nc: {$counter: x}\n")
    code, output, errors = run(types, "import", tmp_path / "f.yaml")
    assert code == 1 and output == ""
    assert re.findall("line ([0-9]+)", errors) == ["1", "2", "3"]


def test_template_mark_is_not_copied(types, tmp_path):
    key = types.key("host")
    types.ctl("put", key, "x")
    text = f"{{\"host\": {{{{ key \"{key}\" | json }}}}}}\r\n"
    (tmp_path / "t").write_text(text, encoding="utf-8-sig", newline="")
    assert run(types, "render", tmp_path / "t", tmp_path / "out")[0] == 0
    assert (tmp_path / "out").read_bytes() == b"{\"host\": \"x\"}\r\n"
    # Another encoding is that of the file to be made: told, and copied.
    (tmp_path / "t").write_bytes(b"Z\xfcrich\n")
    code, _, errors = run(types, "render", tmp_path / "t", tmp_path / "out")
    assert code == 0 and "t line 1: the byte 0xFC is not UTF-8" in errors
    assert (tmp_path / "out").read_bytes() == b"Z\xfcrich\n"


# ---------------------------------------------------------------- what is not there deletes nothing

@pytest.mark.parametrize("text", ["", "# later\n", "---\n", "{}", "other: x\n", "app_: x\n"])
def test_a_file_without_the_prefix_deletes_nothing(types, tmp_path, text):
    prefix = types.key("app/")
    types.ctl("put", f"{prefix}x", "1")
    before = types.revision()
    (tmp_path / "f.yaml").write_text(text)
    words = ["import", tmp_path / "f.yaml", "--prefix", prefix]
    code, output, errors = run(types, *words, "--delete-missing")
    assert code == 1 and output == ""
    assert f"f.yaml has no key below {prefix}: nothing was deleted" in errors
    assert types.revision() == before
    # Without --delete-missing it is told as well.
    code, output, errors = run(types, *words)
    assert (code, output) == (0, "nothing to change\n") and f"has no key below {prefix}" in errors
    if text != "other: x\n" and text != "app_: x\n":
        code, _, errors = run(types, "import", tmp_path / "f.yaml", "--all", "--delete-missing")
        assert code == 1 and "has no key: nothing was deleted" in errors


def test_an_empty_word_deletes_nothing(types, tmp_path):
    """A script's variable that is not set: kvctl del --prefix "$PREFIX"."""
    types.ctl("put", types.key("k"), "v")
    before = types.revision()
    (tmp_path / "f.yaml").write_text(f"{types.key('other')}: x\n")
    for words in (["del", "--prefix", ""], ["del", "--from", ""],
                  ["del", "--from", "a", "--to", ""],
                  ["rollback", "--prefix", "", "--to", "1"], ["rollback", "", "--to", "1"],
                  ["import", tmp_path / "f.yaml", "--delete-missing", "--prefix", ""],
                  ["import", tmp_path / "f.yaml", "--delete-missing", "--into", ""]):
        code, output, errors = run(types, *words)
        assert (code, output) == (1, "") and "--all" in errors, words
    code, _, errors = run(types, "txn", stdin="del --prefix ''\n")
    assert code == 1 and "--all" in errors
    assert types.revision() == before


def test_a_path_has_its_slash(types, tmp_path):
    prefix = types.key("")
    for key in ("app/x", "apple/key", "app_y", "app:z"):
        types.ctl("put", f"{prefix}{key}", key)
    app = f"{prefix}app"
    assert exported(types, app) == exported(types, f"{app}/") == {f"{app}/x": "app/x"}
    assert exported(types, f"{app}_") == {f"{app}_y": "app_y"}
    assert exported(types, f"{app}:") == {f"{app}:z": "app:z"}
    # The key of that name, when there is nothing below.
    assert exported(types, f"{app}/x") == {f"{app}/x": "app/x"}
    code, output, _ = run(types, "run", "--prefix", app, "--", "env")
    assert code == 0 and "\nX=app/x\n" in output and "LE_KEY" not in output
    (tmp_path / "t").write_text(f"{{{{ range prefix \"{app}\" }}}}{{{{ .name }}}};{{{{ end }}}}")
    assert run(types, "render", tmp_path / "t", "-")[1] == "x;"
    revision = types.revision()
    text = f"{app}/y: 1\n{prefix}apple: x\n"
    assert run(types, "import", "-", "--prefix", app, "--delete-missing", stdin=text)[0] == 0
    there = [f"{prefix}{key}" for key in ("app/y", "app:z", "app_y", "apple/key")]
    assert sorted(exported(types, prefix)) == there
    assert run(types, "rollback", app, "--to", revision)[0] == 0
    assert exported(types, app) == {f"{app}/x": "app/x"}


# ---------------------------------------------------------------- files of any size

def test_large_files_go_in_by_pieces(types, tmp_path):
    prefix = types.key("many/")
    keys = {f"{prefix}{i:04}": str(i) for i in range(5000)}
    # Each larger than a piece.
    keys |= {
        f"{prefix}hash": {"$hash": {f"f{i}": "v" * 900 for i in range(2500)}},
        f"{prefix}list": {"$list": [f"{i:04}" * 100 for i in range(6000)]},
        f"{prefix}set": {"$set": sorted(f"{i:04}" * 100 for i in range(3000))},
        f"{prefix}zset": {"$zset": {f"{i:04}" * 100: i for i in range(3000)}},
    }
    file = tmp_path / "f.json"
    file.write_text(json.dumps(keys))
    code, output, errors = run(types, "import", file, "--prefix", prefix, "--delete-missing")
    assert (code, errors) == (0, "") and output.startswith("5004 created, 0 changed, 0 deleted, ")
    assert int(re.search("in ([0-9]+) transactions", output)[1]) > 5
    assert exported(types, prefix) == keys
    # Into what is there: other elements, fewer, and an export of YAML.
    keys = {key: value for key, value in keys.items() if not key.endswith("7")}
    keys[f"{prefix}hash"]["$hash"] = {f"f{i}": "w" * 900 for i in range(1000, 4000)}
    keys[f"{prefix}list"]["$list"] = [f"{i:04}" * 100 for i in range(5, 6005)]
    keys[f"{prefix}set"]["$set"] = sorted(f"{i:04}" * 100 for i in range(2900, 6000))
    keys[f"{prefix}zset"] = "text"
    file.write_text(json.dumps(keys))
    assert run(types, "import", file, "--prefix", prefix, "--delete-missing")[0] == 0
    assert exported(types, prefix) == keys
    (tmp_path / "f.yaml").write_text(run(types, "export", prefix)[1])
    assert run(types, "import", tmp_path / "f.yaml")[1:] == ("nothing to change\n", "")


def test_an_import_that_stops_says_where(types, tmp_path):
    """ctrl-C on a terminal, which shows the progress; the same command applies the rest."""
    prefix = types.key("stop/")
    file = tmp_path / "f.json"
    file.write_text(json.dumps({f"{prefix}{i:06}": "v" * 1000 for i in range(30000)}))
    main, terminal = pty.openpty()
    command = [KVCTL, "-e", types.cluster.endpoints(), "import", str(file)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=terminal) as process:
        os.close(terminal)
        told = ""

        def tells(text):
            nonlocal told
            try:
                told += os.read(main, 4096).decode()
            except OSError:  # its end
                pass
            return text in told

        first = f"{prefix}000000".encode()
        wait_until(lambda: types.call(exists=kv.Exists(keys=[first])).count, "the first piece")
        suspend(process)
        start = time.monotonic()
        wait_until(lambda: time.monotonic() > start + 1, "the second after which it is shown")
        process.send_signal(signal.SIGCONT)
        wait_until(lambda: tells("of 30000 keys applied"), "progress")
        process.send_signal(signal.SIGINT)
        wait_until(lambda: tells("the same command applies the rest"), "where it stands")
        assert process.wait(60) == 130
    os.close(main)
    numbers = re.search("([0-9]+) of ([0-9]+) keys are applied, up to revision", told)
    done, total = map(int, numbers.groups())
    assert 0 < done < total == 30000
    there = int(types.ctl("count", "--prefix", prefix))
    assert done <= there < total
    code, output, _ = run(types, "import", file)
    assert code == 0 and output.startswith(f"{total - there} created, 0 changed, 0 deleted")


def test_a_deletion_that_is_interrupted_counts(types):
    """It prints how many keys are gone, and the same command applies the rest."""
    prefix = types.key("gone/")
    there = 150000
    types.ctl("config", "set", "work-limit", "100000")
    for start in range(0, there, 1000):
        keys = [f"{prefix}{i:06}".encode() for i in range(start, start + 1000)]
        types.call(txn=kv.Txn(then=[kv.Request(put=kv.Put(key=key, value=b"v")) for key in keys]))
    command = [KVCTL, "-e", types.cluster.endpoints(), "del", "--prefix", prefix]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdout=pipe, stderr=pipe, text=True) as process:
        second = f"{prefix}001000".encode()
        wait_until(
            lambda: not types.call(exists=kv.Exists(keys=[second])).count, "the second piece")
        process.send_signal(signal.SIGINT)
        output, errors = process.communicate(timeout=60)
    assert process.returncode == 130, errors
    left = int(types.ctl("count", "--prefix", prefix))
    # The outcome of the piece that was on its way is not known.
    assert 0 < left and int(output) <= there - left <= int(output) + 1000, errors
    assert int(types.ctl("del", "--prefix", prefix)) == left


def test_a_large_import_meets_a_change(types, tmp_path):
    """Somebody else changes a key of a later piece: it is named, and what was done is told."""
    prefix = types.key("met/")
    file = tmp_path / "f.yaml"
    file.write_text("".join(f"{prefix}{i:05}: {'v' * 300}\n" for i in range(20000)))
    command = [KVCTL, "-e", types.cluster.endpoints(), "import", str(file)]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdout=pipe, stderr=pipe, text=True) as process:
        first = f"{prefix}00000".encode()
        wait_until(lambda: types.call(exists=kv.Exists(keys=[first])).count, "the first piece")
        suspend(process)
        types.call(put=kv.Put(key=f"{prefix}19999".encode(), value=b"mine"))
        process.send_signal(signal.SIGCONT)
        output, errors = process.communicate(timeout=60)
    assert process.returncode == 5 and output == ""
    assert f"first, nothing more was applied:\n  {prefix}19999\n" in errors
    assert "keys are applied, up to revision" in errors
    assert run(types, "import", file)[0] == 0


def test_a_rollback_of_many_keys(types):
    """Flat names have no longer prefix that would make it smaller."""
    prefix = types.key("back/")
    for text in ("a", "b"):
        file = "".join(f"{prefix}{i:04}: {text}\n" for i in range(5000))
        assert run(types, "import", "-", stdin=file)[0] == 0
        if text == "a":
            revision = types.revision()
    code, _, errors = run(types, "rollback", prefix, "--to", revision, "--atomic")
    assert code == 4 and "the transaction has 5000 keys, the limit is 4096\n" in errors
    code, output, _ = run(types, "rollback", prefix, "--to", revision)
    assert code == 0 and output.startswith("0 created, 5000 changed, 0 deleted, ")
    assert set(exported(types, prefix).values()) == {"a"}


def test_an_export_outlives_the_history():
    """Collections are read after the keys; when their revision is gone, as they are now."""
    asked = []

    def pair(key, revision, kind, **content):
        return kv.KeyValue(key=key, type=kind, mod_revision=revision, version=1, **content)

    def read(request, at_revision):
        if request.WhichOneof("command") == "range":
            found = {b"hash": [pair(b"hash", 8, kv.TYPE_HASH, elements=1)],
                     b"list": [pair(b"list", 9, kv.TYPE_STRING, value=b"now a text")]}
            pairs = found.get(request.range.range.start, [])
            return kv.Reply(range=kv.RangeResult(kvs=pairs, revision=at_revision))
        fields = [kv.HashField(name=b"a", value=b"new")]
        return kv.Reply(hash_scan=kv.HashFieldsResult(fields=fields))

    def answer(request):
        command = request.WhichOneof("command")
        if command == "config_get":
            return kv.Reply(revision=9, config_get=kv.ConfigGetResult())
        if command == "range":
            keys = [pair(b"gone", 3, kv.TYPE_SET, elements=1),
                    pair(b"hash", 3, kv.TYPE_HASH, elements=2),
                    pair(b"list", 3, kv.TYPE_LIST, elements=5),
                    pair(b"text", 3, kv.TYPE_STRING, value=b"x")]
            return kv.Reply(revision=5, range=kv.RangeResult(kvs=keys, count=4, revision=5))
        operations = request.txn.then if command == "txn" else [request]
        (at_revision,) = {getattr(one, one.WhichOneof("command")).at_revision for one in operations}
        asked.append(at_revision)
        if at_revision == 5:
            return kv.Reply(code=kv.COMPACTED, message="5 is compacted")
        replies = [read(one, at_revision) for one in operations]
        if command != "txn":
            return replies[0]
        return kv.Reply(revision=9, txn=kv.TxnResult(succeeded=True, replies=replies))

    with FakeServer(answer) as server:
        code, output, errors = ctl(f"{HOST}:{server.port}", "export")
        assert (code, output) == (0, "hash:\n  $hash:\n    a: new\nlist: now a text\ntext: x\n")
        assert ("revision 5 was compacted while the keys were read: "
                "some of them are of later revisions") in errors
        assert asked == [5, 9, 9]
        # One moment is one moment.
        code, output, errors = ctl(f"{HOST}:{server.port}", "export", "--at", "5")
        assert code == 4 and output == "" and "COMPACTED" in errors
