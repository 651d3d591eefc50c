"""kvctl for users of redis-cli and etcdctl: their words, prefixes, tables, pipes and questions."""

import fcntl
import json
import os
import pty
import shlex
import socket
import struct
import subprocess
import termios
import unicodedata

import pytest

from kvcluster import KVCTL, PATIENCE_S
from terminal import Terminal

KEYS = {"user/1": "ann", "user/2": "bob", "user/2/name": "Bob", "users": "2", "-x": "dash"}
USERS = "user/1\tann\nuser/2\tbob\nuser/2/name\tBob\n"


@pytest.fixture
def kvctl(endpoints):
    def call(line, code=0, stdin="", **variables):
        environment = {**os.environ, "COLUMNS": "", "KVCTL_ENDPOINTS": endpoints, **variables}
        result = subprocess.run([KVCTL, *shlex.split(line)], input=stdin, capture_output=True,
                                encoding="utf-8", timeout=PATIENCE_S, env=environment)
        assert result.returncode == code, result
        return result.stdout if code == 0 else result.stdout + result.stderr
    pairs = " ".join(f"{key} {value}" for key, value in KEYS.items())
    call("shell", stdin=f"del --all\nmset -- {pairs}\n")
    return call


def test_version(kvctl):
    assert kvctl("--version -e nowhere:1") == kvctl("version")
    assert "put has no option --version" in kvctl("put k v --version", code=1)


def test_aliases(kvctl):
    assert kvctl("DBSIZE") == "5\n"
    kvctl("setnx user/1 eve", code=2)
    kvctl("mv user/1 moved")
    assert kvctl("get moved") == "ann\n" and kvctl("rm moved users") == "2\n"
    kvctl("zadd z 1 a 2 b 3 c")
    assert kvctl("ZREVRANGEBYSCORE z 3 2 WITHSCORES") == "c\t3\nb\t2\n"
    assert kvctl("endpoint health") == kvctl("ping") == kvctl("health")
    assert json.loads(kvctl("get user/2 -w json"))["value"] == "bob"
    assert "Alias: setnx is put --if-absent\n" in kvctl("help set")


def test_set_takes_the_options_of_redis(kvctl):
    kvctl("SET k v NX EX 7200")
    assert 3600000 < int(kvctl("ttl k -o value")) <= 7200000
    kvctl("set k w nx", code=2)
    assert kvctl("set k w xx keepttl get").endswith("\nv\n")
    assert int(kvctl("ttl k -o value")) > 3600000
    for words in ("put k x nx", "set k x ex", "set k x ex 0", "set k x ex 1 px 1", "set k x y",
                  "set k x ex 9223372036854775807"):
        assert "usage: kvctl put KEY VALUE" in kvctl(words, code=1)
    assert kvctl("get k") == "w\n"


@pytest.mark.parametrize("write, read", [
    ("put k v --ttl 36500d", "ttl k"),
    ("set k v ex 3153600000", "ttl k"),
    ("expire users 36500d", "ttl users"),
    ("hset h f v --ttl 36500d", "httl h f"),
])
def test_ttl_of_a_century(kvctl, write, read):
    kvctl(write)
    assert round(int(kvctl(f"{read} -o value")) / 86_400_000) == 36500


def test_only_the_cluster_bounds_a_ttl(kvctl):
    kvctl(f"put k v --ttl {2**63 - 1}ms")
    assert int(kvctl("ttl k -o value")) > 2**62
    assert "below 2^63 ms" in kvctl(f"put k v --ttl {2**63}ms", code=1)
    assert kvctl("lock n --ttl 9000000000s -- echo held") == "held\n"
    assert "OUT_OF_BOUNDS" in kvctl("lease grant 9000000001s", code=1)
    assert "OUT_OF_BOUNDS" in kvctl("lock n --ttl 9000000001s -- true", code=1)


def test_hints(kvctl):
    for words, hint in {
        "FLUSHALL": "del --all",
        "setex k 5 v": "--ttl",
        "member add n": "kvd --join",
        "-h localhost get k": "--endpoints HOST:PORT",
        "-p 4700 get k": "--endpoints HOST:PORT",
        "get k --print-value-only": "--output value",
        "scan 17": "its only cursor is 0",
    }.items():
        assert hint in kvctl(words, code=1), words
    assert "hunter2" not in kvctl("-a hunter2 get k", code=1) + kvctl("login hunter2", code=1)
    assert kvctl("count") == "5\n"


def test_patterns(kvctl):
    assert kvctl("keys") == kvctl("keys *") == kvctl("scan") == kvctl("ls")
    assert kvctl("keys user/?") == kvctl("SCAN 0 MATCH user/[0-9] COUNT 1") == "user/1\nuser/2\n"
    assert kvctl("keys user") == "" and kvctl("keys user/[^1]") == "user/2\n"
    # The limit counts matches, not the keys that are read.
    assert kvctl("keys *2* --limit 1") == "user/2\n"
    assert json.loads(kvctl("keys *name --json"))["count"] == 1
    kvctl("import - --format json", stdin='{"a\\u0000z": "", "a*z": ""}')
    assert kvctl("keys a?z") == "a\\x00z\na*z\n" and kvctl(r"keys 'a\*z'") == "a*z\n"


def test_get(kvctl):
    assert kvctl("get user/1") == "ann\n"
    assert kvctl("get user/1 none users") == "user/1\tann\nnone\t(nil)\nusers\t2\n"
    assert kvctl("get --from user/2 --to users --desc --limit 1") == "user/2/name\tBob\n"
    assert "bob" in kvctl("txn", stdin="get user/1 user/2\n")


def test_one_grammar_of_prefixes(kvctl):
    kvctl("publish user/t m")
    for command in ("get", "range", "ls", "count", "export", "topics", "watch --rev 1 --count 3"):
        forms = ("--prefix user/", "--prefix=user/", "user/ --prefix", "--prefix -t 1m user/")
        outputs = {kvctl(f"{command} {form}") for form in forms}
        assert len(outputs) == 1 and outputs != {""} and "users" not in outputs.pop(), command
        assert "a value is missing" in kvctl(f"{command} --prefix", code=1)
    assert kvctl("get user/ --prefix") == USERS
    assert kvctl("get --prefix --keys-only user/2") == "user/2\nuser/2/name\n"


def test_deletion_by_prefix_takes_no_guess(kvctl):
    for words in ("del '' --prefix", "del user/ --prefix users", "del user/ users --prefix",
                  "del user/ --prefix --all", "del user/ --prefix --prefix=users"):
        kvctl(words, code=1)
    # The next word is the prefix whenever the line is right that way.
    assert kvctl("del --prefix --all") == "0\n" and kvctl("del --prefix -x") == "1\n"
    assert kvctl("del user/ --prefix --atomic") == "3\n" and kvctl("ls") == "users\n"


def width(line):
    return sum(2 if unicodedata.east_asian_width(letter) == "W" else 1 for letter in line)


def test_table_aligns_and_cuts(kvctl):
    kvctl(f"mset 東京 {'界' * 50} tab 'a\tb'")
    assert kvctl("-o table get 東京 tab none", COLUMNS="22", LC_ALL="C") == (
        "KEY   VALUE\n"
        "東京  界界界界界界界…\n"
        "tab   a\\tb\n"
        "none  (nil)\n")
    assert "界" * 50 in kvctl("-o table range")
    assert kvctl("-o table ls user/").split("\n")[0].split() == ["KEY", "TYPE", "REVISION"]
    assert kvctl("-o table ls none") == "" and kvctl("-o table ls --count-only") == "7\n"
    assert kvctl("-o table get user/1") == "ann\n"
    assert kvctl("-o table shell", stdin="exists users\n") == "KEY    EXISTS\nusers  yes\n"
    for columns in (1, 20, 60):
        lines = kvctl("-o table range", COLUMNS=str(columns)).splitlines()
        assert len(lines) == 8 and max(map(width, lines)) <= columns


def test_tables_of_the_cluster(kvctl, endpoints):
    kvctl("shell", stdin="quota set q/ --keys 9\npublish t m\nrole add r\n"
                         "role grant r read a/ --prefix\nrole grant r write b\n"
                         "user add u --no-password --certificate --role r\n")
    for command, titles, cells in (
        ("status", "ENDPOINT NODE ROLE", f"{endpoints} 1 leader"),
        ("health", "ENDPOINT HEALTH", f"{endpoints} healthy"),
        ("member list", "NODE ROLE STATE", "1 voter leader"),
        ("config list", "NAME VALUE UNIT", "value-limit 8388608 bytes"),
        ("quota list", "PREFIX KEYS", "q/ 0 of 9"),
        ("topics t", "TOPIC MESSAGES", "t 1"),
        ("user list", "USER LOGIN", "u certificate r"),
        ("role list r", "ROLE OPERATE AUDIT GRANTS", "r no no read --prefix a/ write b"),
    ):
        table = " ".join(kvctl(f"{command} -o table").split())
        assert table.startswith(titles) and cells in table, table


def test_table_fits_the_terminal(kvctl, endpoints):
    kvctl(f"put long {'x' * 200}")
    screen, terminal = pty.openpty()
    fcntl.ioctl(terminal, termios.TIOCSWINSZ, struct.pack("4H", 24, 50, 0, 0))
    subprocess.run([KVCTL, "-e", endpoints, "-o", "table", "get", "long", "users"], stdout=terminal,
                   env={**os.environ, "COLUMNS": ""}, timeout=PATIENCE_S, check=True)
    os.close(terminal)
    with open(screen, encoding="utf-8") as lines:
        assert [len(lines.readline()) - 1 for _ in range(3)] == [12, 50, 8]


def test_table_of_several_pages(kvctl):
    kvctl("mset " + " ".join(f"p/{i:04} v" for i in range(2000)) + " p/the-longest-key v")
    lines = kvctl("-o table ls p/").splitlines()
    assert [i for i, line in enumerate(lines) if line.startswith("KEY")] == [0, 2001]
    assert len(lines) == 2003


@pytest.mark.parametrize("kind", ["pipe", "socket"])
def test_closed_pipe_is_silent(kvctl, endpoints, kind):
    kvctl("put large -", stdin="x" * 100000)
    kvctl("publish t m")
    for words in ("help", "get large", "range", "-o table range", "export", "export --lines",
                  "watch --all --rev 1", "subscribe t --last 1"):
        reader, writer = os.pipe() if kind == "pipe" else (s.detach() for s in socket.socketpair())
        os.close(reader)
        result = subprocess.run([KVCTL, "-e", endpoints, *words.split()], stdout=writer,
                                stderr=subprocess.PIPE, timeout=PATIENCE_S)
        os.close(writer)
        assert (result.returncode, result.stderr) == (6, b""), words


def test_full_disk_is_reported(kvctl, endpoints):
    with open("/dev/full", "w") as full:
        result = subprocess.run([KVCTL, "-e", endpoints, "-o", "table", "range"], stdout=full,
                                stderr=subprocess.PIPE, timeout=PATIENCE_S)
    assert (result.returncode, result.stderr) == (6, b"kvctl: cannot write the output\n")


def test_del_all_asks_on_a_terminal(kvctl, endpoints, tmp_path):
    with Terminal(endpoints, tmp_path) as terminal:
        terminal.shows("READY> ")
        for answer, code, left in (("\n", 2, 5), ("yes?\n", 2, 5), ("\x04", 2, 5), ("y\n", 0, 0)):
            terminal.type("kvctl del --all; echo code $?")
            assert "[y/N]" in terminal.shows(r"\[y/N\] |code \d")
            terminal.press(answer)
            terminal.shows(f"code {code}\nREADY> ")
            assert kvctl("count") == f"{left}\n"
        for words in ("--all --yes", "--all </dev/null", "--all >/dev/null", "--all & wait $!",
                      "--prefix k"):
            kvctl("put k v")
            terminal.type(f"kvctl del {words}; echo code $?")
            terminal.shows("code 0\nREADY> ")
            assert kvctl("count") == "0\n"


def test_a_program_that_is_taken_as_an_argument(endpoints):
    for line, code, taken in (("elect e -- sleep 8", 127, '"sleep" was taken as VALUE'),
                              ("elect e sleep 8", 127, '"sleep" was taken as VALUE'),
                              ("elect e -- env true", 0, '"env" was taken as VALUE'),
                              ("lock -- sleep 8", 127, '"sleep" was taken as NAME'),
                              ("elect e me -- 8", 127, ""), ("lock -- name true", 0, "")):
        result = subprocess.run([KVCTL, "-e", endpoints, *line.split()], capture_output=True,
                                text=True, timeout=PATIENCE_S)
        assert (result.returncode, result.stdout) == (code, "")
        assert taken in result.stderr and result.stderr.count("taken") == bool(taken)
