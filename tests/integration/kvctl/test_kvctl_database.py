"""kvctl --db N works on exactly the keys that a client of Redis sees after SELECT N."""

import base64
import json
import os
import re
import subprocess

import pytest
import redis

from kvcluster import HOST, KVCTL, PATIENCE_S, WITH_REDIS, Client, run_kvctl
from kvctl_process import Staying, run
from kvd_process import Kvd
from shards import Shards
from terminal import Terminal

VARYING = r"revision \d+|_ms: \d+"
DATA_GROUPS = ("strings counters hashes lists sets sorted-sets streams consumers bitmaps places "
               "sorting keyspace expiry").split()
# The commands with several keys, with keys in their replies, or with patterns.
LINES = """mset a 1 b 2 w_x 2 w_y 1 o_x X o_y Y
mget a b none
rename a c
copy c d
exists c d none
touch c d
getset d 5
put d 6 --prev
del d b --prev
rpush l x y x
lmove l m left right
blpop none m 1s
sort l # o_* --by w_*
sort l --alpha --store sorted
sadd s1 1 2
sadd s2 2 3
sinter s1 s2
sunionstore s3 s1 s2
zadd z 1 a 2 b
zunionstore z2 z z
zrange z 0 -1 --store z3
bzpopmin none z2 1s
bitop or bits c w_x
pfadd h1 a
pfmerge h2 h1
pfcount h1 h2
geoadd g 13.4 52.5 berlin
geosearch g berlin --radius 5km --store near
xadd x 1-1 f v
xread x none --after 0
xgroup create x group 0
xreadgroup x group me
hset hash f v
incr n
expire n 1h
persist n
eval "return redis.call('set', KEYS[1], ARGV[1])" 1 lua yes
randomkey --prefix lu
range --prefix w_
ls --from s2
ls --to c
ls --from h --to m --desc
keys *_x
count
ls --sort-by value --prefix w_
del --prefix o_
export
"""


@pytest.fixture
def dbs(kvd):
    clients = [redis.Redis(*kvd, db=number) for number in range(16)]
    clients[0].flushall()
    return clients


def content(dbs):
    return {number: sorted(db.keys()) for number, db in enumerate(dbs) if db.dbsize()}


def keys(endpoints, *words):
    rows = json.loads(run(endpoints, "--json", *words))["kvs"]
    return [base64.b64decode(row["key_base64"]) if "key_base64" in row else row["key"].encode()
            for row in rows]


@pytest.mark.parametrize("number", [0, 1, 15])
@pytest.mark.parametrize("in_shell", [False, True])
def test_commands_answer_as_without_a_database(endpoints, dbs, number, in_shell):
    def play(*option):
        if in_shell:
            result = run_kvctl(endpoints, *option, "shell", stdin=LINES.replace(" # ", " '#' "))
            assert result.stderr == ""
            return re.sub(VARYING, "", result.stdout)
        lines = [[word.strip('"') for word in re.findall(r'"[^"]*"|\S+', line)]
                 for line in LINES.splitlines()]
        results = [run_kvctl(endpoints, *option, *words) for words in lines]
        assert [result for result in results if result.returncode not in (0, 2)] == []
        return [(result.returncode, re.sub(VARYING, "", result.stdout))
                for result in results]

    expected, names = play(), sorted(dbs[0].keys())
    dbs[0].flushall()
    others = {other: [b"c", b"w_z"] for other in {0, 2, 14} - {number}}
    for other in others:
        dbs[other].mset({"c": "other", "w_z": "other"})
    assert play("--db", number) == expected
    assert content(dbs) == {**others, number: names}
    assert dbs[number].get("lua") == b"yes"


def test_no_example_of_the_help_leaves_the_database(endpoints, dbs):
    names = re.findall(r"(?m)^  ([a-z]\S*(?: \S+)?)  ",
                       "".join(run("", "help", group) for group in DATA_GROUPS))
    names = [name for name in names
             if not re.fullmatch("lease .*|compact|txn|b[lrz].*|xread.*|restore", name)]
    assert len(names) > 100
    for name in names:
        example = re.search(r"(?m)^Example:\s+kvctl (.*)", run("", "help", *name.split()))[1]
        result = run_kvctl(endpoints, "--db", 3, "shell", stdin=example)
        assert "database" not in result.stderr, example
    assert list(content(dbs)) == [3]


def test_database_0_lies_around_the_others(endpoints, dbs):
    names = [b"a", b"\xff\xffkvc", b"", b"\xff\xffkvd\2", b"\xff\xff\xff"]
    dbs[0].mset(dict.fromkeys(names, "0"))
    dbs[1].mset({f"k{i}": "1" for i in range(50)})
    assert run(endpoints, "count") == "55\n"
    assert run(endpoints, "--db", 0, "count") == "5\n"
    assert keys(endpoints, "--db", 0, "ls") == names
    assert keys(endpoints, "--db", 0, "ls", "--desc") == names[::-1]
    assert keys(endpoints, "--db", 0, "ls", "--limit", 3) == names[:3]
    assert keys(endpoints, "--db", 0, "ls", "--sort-by", "version") == names
    assert keys(endpoints, "--db", 0, "ls", os.fsdecode(b"\xff\xffk")) == names[1:4]
    assert json.loads(run(endpoints, "--db", 0, "usage", "--json"))["keys"] == 5
    assert run(endpoints, "--db", 0, "get", "") == "0\n"
    assert "name a prefix" in run_kvctl(endpoints, "--db", 0, "digest").stderr
    assert run(endpoints, "--db", 0, "del", "--all") == "5\n"
    assert (dbs[0].dbsize(), dbs[1].dbsize()) == (0, 50)
    run(endpoints, "--db", 0, "randomkey", code=2)


@pytest.mark.parametrize("number", [0, 4])
def test_many_pages_and_a_large_deletion(endpoints, dbs, number):
    names = [f"k{i:05}".encode() for i in range(2500)]
    dbs[number].mset(dict.fromkeys(names, "v"))
    dbs[5].set("k", "stays")
    assert keys(endpoints, "--db", number, "ls") == names
    assert keys(endpoints, "--db", number, "ls", "--desc") == names[::-1]
    before = run(endpoints, "-o", "value", "config", "set", "work-limit", "1100").strip()
    deleted = run_kvctl(endpoints, "--db", number, "del", "--all")
    run(endpoints, "config", "set", "work-limit", before)
    assert (deleted.stdout, content(dbs)) == ("2500\n", {5: [b"k"]})


def test_swapdb_and_the_empty_key(endpoints, dbs):
    dbs[1].mset({"": "empty", "k": "v"})
    dbs[0].swapdb(1, 2)
    assert run(endpoints, "--db", 1, "range") == ""
    assert run(endpoints, "--db", 2, "range") == "\tempty\nk\tv\n"
    assert run(endpoints, "--db", 2, "get", "") == "empty\n"


def test_a_transaction_and_the_history(endpoints, dbs):
    dbs[0].set("k", "zero")
    dbs[2].set("k", "one")
    text = run(endpoints, "--db", 2, "txn", stdin="if value k = one\nthen\nput k two\nmget k\n")
    assert text.startswith("then") and "k\ttwo" in text
    assert (dbs[0].get("k"), dbs[2].get("k")) == (b"zero", b"two")
    versions = json.loads(run(endpoints, "--db", 2, "history", "k", "--json"))["versions"][-2:]
    assert [(row["key"], row["value"]) for row in versions] == [("k", "one"), ("k", "two")]
    run(endpoints, "--db", 2, "rollback", "--all", "--to", versions[0]["mod_revision"])
    assert (dbs[0].get("k"), dbs[2].get("k")) == (b"zero", b"one")


@pytest.mark.parametrize("number, words", [(0, ["--all"]), (1, ["--all"]), (1, ["k"]),
                                           (1, ["k", "--prefix"])])
def test_a_watch(endpoints, dbs, tmp_path, number, words):
    start = json.loads(run(endpoints, "put", "start", "x", "--json"))["revision"] + 1
    for value in "ab":
        for db in dbs[:3]:
            db.set("k", value)
    with Staying(endpoints, tmp_path, f"--db={number}", "watch", *words, "--rev", str(start),
                 "--prev", "--json", "--count", "2") as watch:
        assert watch.wait() == 0
        events = [json.loads(line) for line in watch.lines()]
    assert [(event["key"], event["revision"] - start) for event in events] == \
        [("k", number), ("k", number + 3)]
    assert events[1]["previous"]["key"] == events[1]["kv"]["key"] == "k"


@pytest.mark.parametrize("form", [[], ["--lines"]])
def test_export_and_import_copy_a_database(endpoints, dbs, form):
    dbs[0].set("zero", "0")
    dbs[1].set("cart:1", "x", ex=1000)
    dbs[1].hset("user", "name", "Ada")
    exported = run(endpoints, "--db", 1, "export", *form)
    run(endpoints, "--db", 2, "import", "-", *form, stdin=exported)
    assert content(dbs) == {0: [b"zero"], 1: [b"cart:1", b"user"], 2: [b"cart:1", b"user"]}
    assert dbs[2].hgetall("user") == {b"name": b"Ada"} and dbs[2].ttl("cart:1") > 0


@pytest.mark.parametrize("number", [0, 1])
def test_an_import_deletes_only_in_its_database(endpoints, dbs, number):
    for db in dbs[:3]:
        db.set("old", "x")
    run(endpoints, "--db", number, "import", "-", "--all", "--delete-missing", stdin="new: x\n")
    assert content(dbs) == {0: [b"old"], 1: [b"old"], 2: [b"old"], number: [b"new"]}


def test_a_compare_of_database_0_ignores_the_others(endpoints, dbs):
    def txn(compare):
        return run_kvctl(endpoints, "--db", 0, "txn", stdin=f"if {compare}\nthen\nget k\n")

    revision = json.loads(run(endpoints, "put", "k", "v", "--json"))["revision"]
    dbs[1].set("k", "later")
    assert txn(f"modified --all <= {revision}").returncode == 0
    dbs[0].set(b"\xff\xff\xff", "later")
    assert txn(f"modified --all <= {revision}").returncode == 2


def test_pipe_begins_in_the_database(endpoints, dbs):
    run(endpoints, "--db", 2, "pipe", stdin="SET a 1\nSELECT 3\nSET b 1\nRPUSH l x\nBLPOP l 1\n")
    run(endpoints, "--db", 4, "pipe", stdin="put c 1\nput d 1\n")
    assert content(dbs) == {2: [b"a"], 3: [b"b"], 4: [b"c", b"d"]}


def test_the_variable(endpoints, dbs):
    def kvctl(value, *words):
        return run_kvctl(endpoints, *words, env={**os.environ, "KVCTL_DB": value})

    for value, words in ("2", ["a"]), ("2", ["b", "--db", 3]), ("", ["c"]):
        assert kvctl(value, "put", *words, "v").returncode == 0
    assert content(dbs) == {0: [b"c"], 2: [b"a"], 3: [b"b"]}
    assert kvctl("2", "status").returncode == 0
    assert kvctl("2", "flag", "set", "f", "on").returncode == 1
    assert "KVCTL_DB must be" in kvctl("x", "get", "a").stderr


@pytest.mark.parametrize("value", ["16", "-1", "one", ""])
def test_a_wrong_number(endpoints, value):
    result = run_kvctl(endpoints, f"--db={value}", "get", "k")
    assert result.returncode == 1 and f'0 to 15, not "{value}"' in result.stderr


@pytest.mark.parametrize("line", [
    "status", "compact 1", "publish t m", "lease list", "lock l true", "flag set f on", "protect p",
    "quota set p --keys 1", "user grant u read --all", "run --prefix p true", "script flush",
    "import --from-rdb none.rdb"])
def test_other_commands_refuse(endpoints, dbs, line):
    result = run_kvctl(endpoints, "--db", 1, *line.split())
    assert (result.returncode, result.stdout) == (1, "") and "--db" in result.stderr
    assert content(dbs) == {}


def test_a_shell_keeps_its_database(endpoints, dbs):
    lines = "put a 1\nlease list\nflag set f on\nput b 1 --db 2\nmember list\nput c 1\nls\n"
    result = run_kvctl(endpoints, "--db", 1, "shell", stdin=lines)
    assert "cannot be confined" in result.stderr and "option of the shell" in result.stderr
    assert result.stderr.count("\n") == 2 and result.stdout.endswith("a\nc\n")
    assert content(dbs) == {1: [b"a", b"c"]}


def test_prompt_completion_and_confirmation(endpoints, dbs, tmp_path):
    dbs[0].set("cart:zero", "0")
    dbs[1].set("cart:one", "1")
    offers = subprocess.run([KVCTL, "__complete", "fish", f"kvctl -e {endpoints} --db 1 get cart:"],
                            text=True, capture_output=True, timeout=PATIENCE_S).stdout
    assert "cart:one" in offers and "zero" not in offers
    command = "env", "KVCTL_HISTORY=", "kvctl", "--db=1", "shell"
    with Terminal(endpoints, tmp_path, *command) as shell:
        shell.shows(r"\[db 1\]> ")
        shell.press("member list\n")
        shell.shows(r"ms\)(?s:.*)\[db 1\]> ")
        shell.press("get ca\t")
        shell.shows("one")
        shell.press("\n")
        shell.shows(r"ms\)(?s:.*)\[db 1\]> ")
        shell.press("del --all\n")
        shell.shows(r"all keys of database 1 .*\] ")
        shell.press("y\n")
        shell.shows(r"ms\)")
    assert content(dbs) == {0: [b"cart:zero"]}


def test_grants_apply_as_on_the_redis_port(tmp_path):
    (tmp_path / "password").write_text("secret")
    login = "--password-file", tmp_path / "password", "--user"
    with Kvd(tmp_path, WITH_REDIS) as server:
        server.wait_serving()
        db = redis.Redis(HOST, server.redis_port, db=1)
        run(server.endpoint, "auth", "trial")
        db.mset({"cart:1": "mine", "other": "hidden"})
        for user, rule in ("root", "+role:root"), ("ada", "~cart:*"), ("bob", "resetkeys"):
            db.execute_command("ACL", "SETUSER", user, "on", ">secret", rule, "+@all")
        run(server.endpoint, "user", "grant", "bob", "read", "--prefix", "cart:")
        run(server.endpoint, *login, "root", "auth", "on")
        assert run(server.endpoint, *login, "ada", "--db", 1, "range") == "cart:1\tmine\n"
        run(server.endpoint, *login, "ada", "--db", 1, "put", "cart:2", "x")
        for user, key in ("ada", "other"), ("bob", "cart:1"):
            with pytest.raises(redis.exceptions.NoPermissionError):
                redis.Redis(HOST, server.redis_port, 1, "secret", username=user).get(key)
            result = run_kvctl(server.endpoint, *login, user, "--db", 1, "get", key)
            assert result.returncode == 4 and f"[db 1] {key}" in result.stderr


def test_shards(tmp_path):
    with Shards(tmp_path, 2) as shards:
        where = shards[2].endpoints()
        far, near = shards.key_on(2), shards.key_on(1)
        for key in far, near:
            run(where, "put", key, "zero")
        run(where, "--db", 1, "mset", far, "1", near, "1")
        run(where, "--db", 1, "shell", stdin="".join(f"put k{i} v\n" for i in range(40)))
        home = Client(shards[1].leader().ports["client"])
        assert home.get(b"\xff\xffkvd\0d\1" + far.encode()).get.kv.value == b"1"
        run(where, "--db", 2, "import", "-", "--atomic", stdin=run(where, "--db", 1, "export"))
        revision = json.loads(run(where, "--db", 2, "put", far, "2", "--json"))["revision"] - 1
        assert run(where, "--db", 2, "get", far, "--at", revision) == "1\n"
        assert keys(where, "--db", 0, "ls") == sorted([far.encode(), near.encode()])
        assert json.loads(run(where, "--db", 0, "usage", "--json"))["keys"] == 2
        assert run(where, "--db", 0, "count") == run(where, "--db", 0, "del", "--all") == "2\n"
        assert run(where, "--db", 1, "del", "--all") == run(where, "count") == "42\n"
