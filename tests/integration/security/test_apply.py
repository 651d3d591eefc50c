"""kvctl apply at one cluster."""

import concurrent.futures
import contextlib
import json
import os
import re
import signal
import subprocess

import pytest

import kvcluster
from applycase import KEY_ID, MARK, NEXT_KEY_ID, ROOT, SECRETS, Applier, key, secrets, summary
from kvcluster import KVCTL, wait_until
from kvctl_process import Staying
from users import ok, who

pytestmark = pytest.mark.cluster(nodes=1, fresh=True)


@pytest.fixture
def a(cluster, tmp_path):
    return Applier(cluster, tmp_path)


@pytest.fixture
def secured(a):
    """Users are on, and kvctl logs in as root."""
    a.apply({"users": {"root": ROOT}})
    a.log_in()
    a.kvctl("auth", "on")
    return a


def prefix(text, right="readwrite"):
    return {"right": right, "prefix": text}


def test_the_example_of_the_manual(a, node):
    page = (kvcluster.ROOT / "docs/operations/apply.md").read_text()
    text, script = re.findall(r"^```\w+\n(.*?)^```", page, re.MULTILINE | re.DOTALL)
    a.write(text)
    for name, secret in ("root.password", "root"), ("shop.password", "one"), ("shop.key", "key"):
        (a.folder / name).write_text(SECRETS[secret] + "\n")
    a.env.update(SHOP_NEXT=SECRETS["two"], KVCTL_ENDPOINTS=a.where.endpoints(),
                 PATH=os.path.dirname(KVCTL) + os.pathsep + os.environ["PATH"])
    done = subprocess.run(["sh", "-ec", script], cwd=a.folder, env=a.env, text=True,
                          capture_output=True)
    assert (done.returncode, done.stderr) == (0, "")
    assert "dry run: 7 to create, 1 to change, 0 to delete\n" in done.stdout
    assert "7 created, 1 changed, 0 deleted\n" in done.stdout
    assert """create user shop
    + role shop
    + requests_per_s 5000
    + bytes_per_s 10485760
    + redis_rules +@all -flushall
    + password
    + password
    + access key SHOP0000000000000001
""" in done.stdout
    a.log_in()
    assert a.is_applied(text, "--prune")
    assert a.kvctl("apply", a.file).stdout == "nothing to change\n"
    assert a.logs_in("shop", "one") and a.logs_in("shop", "two")
    assert "  read --topics prices\n" in a.kvctl("role", "list", "shop").stdout
    assert MARK not in done.stdout + node.log.read_text()


EVERYTHING = {
    "settings": {"cache-prefix": "cache: ", "data-limit": "8GiB", "history-age": "90s",
                 "maxmemory-policy": "allkeys-lru", "redis-wide": "on", "topic-limit": 7},
    "quotas": [{"all": True, "keys": 2 ** 64 - 1},
               {"prefix": "a\x1b[2J\n", "bytes": 5, "leased_keys": 6, "requests_per_s": 7}],
    "protected": [{"all": True}, {"prefix": "true"}, {"prefix": {"$base64": "/wA="}}],
    "roles": {"$r:#": {"operate": True, "audit": True, "grants": [
        {"right": "read", "all": True}, {"right": "write", "key": "10"},
        {"right": "read", "from": "m"}, {"right": "read", "to": "c"},
        {"right": "readwrite", "topics": True, "from": "d", "to": "e"},
        prefix({"$base64": "/wA="})]}},
    "users": {"default": {"passwords": []},
              "null": {"roles": ["$r:#"], "certificate": True, "enabled": False,
                       "grants": [prefix("é/")], "redis_rules": "-@all +get",
                       "limits": {"requests_per_s": 1, "bytes_per_s": 2, "leases": 3,
                                  "watches": 4, "work": 50000, "work_per_s": 6}}},
}


def test_print_gives_the_file_back(a):
    before = a.log_ends()
    planned = a.apply(EVERYTHING, "--dry-run")
    assert "\x1b" not in a.kvctl("apply", a.file, "--dry-run").stdout
    assert a.log_ends() == before
    assert a.apply(EVERYTHING) == planned
    assert a.state() == EVERYTHING
    printed = a.kvctl("apply", "--print").stdout
    assert "\x1b" not in printed
    assert a.is_applied(printed, "--prune")
    assert a.kvctl("apply", "-", stdin=printed).stdout == "nothing to change\n"


def test_an_entry_is_complete_but_for_its_secrets(secured):
    a = secured
    a.apply({"users": {"u": {"passwords": secrets("one"), "access_keys": [key("key")],
                             "grants": [prefix("a/")], "limits": {"work": 50000}}}})
    assert a.apply({"users": {"u": {}}}) == [
        {"action": "change", "kind": "user", "name": "u", "added": [],
         "removed": ["grant readwrite --prefix a/", "work 50000"]}]
    assert a.logs_in("u", "one")
    assert a.is_applied(a.state(), "--prune")
    change, = a.apply({"users": {"u": {"passwords": [], "access_keys": []}}})
    assert change["removed"] == ["password", f"access key {KEY_ID}"]


def test_order_and_repeats_make_no_difference(a):
    a.apply({"roles": {"r": {"grants": [prefix("b"), prefix("a")]}, "s": {}},
             "users": {"u": {"roles": ["s", "r"], "passwords": secrets("one", "two")}}})
    assert a.is_applied(
        {"roles": {"r": {"grants": [prefix("a", "read"), prefix("b"), prefix("a", "write")]}},
         "users": {"u": {"roles": ["r", "s", "r"], "passwords": secrets("two", "one", "two")}}})


def test_a_rotation_ends_only_the_logins_of_the_removed_password(secured, node):
    a = secured

    def change_to(passwords, keys):
        document = {"users": {"u": {"passwords": secrets(*passwords), "access_keys": keys}}}
        planned = a.apply(document, "--dry-run")
        change, = a.apply(document)
        assert planned == [change] and a.is_applied(document)
        return change["removed"], change["added"]

    change_to(["one"], [key("key")])
    old = node.user("u", SECRETS["one"].encode())
    assert change_to(["one", "two"], [key("key"), key("key2", NEXT_KEY_ID)]) == (
        [], ["password", f"access key {NEXT_KEY_ID}"])
    new = node.user("u", SECRETS["two"].encode())
    assert who(old) == "u"
    assert change_to(["two"], [key("key2", NEXT_KEY_ID)]) == (
        ["password", f"access key {KEY_ID}"], [])
    assert change_to(["two"], [key("key", NEXT_KEY_ID)]) == ([], ["new secret of an access key"])
    assert (who(old), who(new)) == ("UNAUTHENTICATED", "u")
    assert change_to(["three"], [key("key", NEXT_KEY_ID)]) == (["password"], ["password"])


def test_a_right_that_moves_fails_no_request(secured, node):
    def placed(role, other):
        return {"roles": {role: {"grants": [prefix("u/")]}, other: {"grants": [prefix("x/")]}},
                "users": {"root": ROOT, "u": {"roles": [role], "passwords": secrets("one")}}}

    secured.apply(placed("a", "b"))
    with (contextlib.closing(node.user("u", SECRETS["one"].encode())) as client,
          concurrent.futures.ThreadPoolExecutor() as pool):
        moves = pool.submit(lambda: [secured.apply(placed(*roles), "--prune")
                                     for roles in ("ba", "ab", "bc", "ab")])
        while not moves.done():
            ok(client.put(b"u/key", b"value"))
    assert summary(moves.result()[-1]) == [
        "create role a", "change user u", "change role b", "delete role c"]
    assert secured.state()["roles"] == placed("a", "b")["roles"]


def test_settings_that_move_each_other_end_as_the_file_says(a):
    document = {"settings": {"data-limit": "64GiB", "history-bytes": "256MiB",
                             "short-history": "auto", "value-limit": "1MiB"}}
    assert "also changed history-share" in a.kvctl("apply", a.write(document)).stderr
    assert a.is_applied(document)
    assert a.is_applied(a.state())
    assert a.kvctl("config", "get", "history-bytes").stdout == f"{256 << 20}\n"


def test_prune_deletes_only_in_the_sections_of_the_file(a):
    a.apply({"users": {name: {} for name in "abcd"}, "roles": {"r": {}}, "protected": ["p"],
             "quotas": [{"prefix": "q", "keys": 1}], "settings": {"topic-limit": 7}})
    settings = a.state()["settings"]
    assert a.is_applied({"users": {"a": {}}})
    assert "would delete 3 of the 4" in a.refuses({"users": {"a": {}}}, "--prune")
    assert len(a.apply({"users": {"a": {}}}, "--prune", "--dry-run")) == 3
    assert summary(a.apply({"users": {"a": {}, "b": {}}}, "--prune")) == [
        "delete user c", "delete user d"]
    empty = {"users": {}, "roles": {}, "quotas": [], "protected": [], "settings": {}}
    assert len(a.apply(empty, "--prune", "--yes")) == 5
    assert a.state() == {**empty, "settings": settings}


@pytest.mark.parametrize("mode", ["trial", "on"])
def test_the_last_root_stays(secured, mode):
    a = secured
    a.kvctl("auth", mode)
    for users in ({}, {"root": {}}, {"root": {**ROOT, "enabled": False}},
                  {"root": {**ROOT, "passwords": []}}, {"other": {"roles": ["root"]}},
                  {"root": {**ROOT, "passwords": [], "certificate": True}}):
        assert "no user with the role root could log in" in a.refuses({"users": users}, "--prune")


@pytest.mark.parametrize("root", [None, {"passwords": secrets("root2")},
                                  {**ROOT, "enabled": False}])
def test_it_finishes_though_it_ends_its_own_login(secured, root):
    a = secured
    a.apply({"users": {"zz": {}}, "roles": {"old": {}}})
    document = {"roles": {}, "users": {"second": {"roles": ["root"], "passwords": secrets("two")},
                                       "third": {}, **({"root": root} if root else {})}}
    assert summary(a.apply(document, "--prune", "--yes"))[-1].endswith("user root")
    a.log_in("second", "two")
    assert a.is_applied(document, "--prune")


def test_the_same_command_works_after_its_own_password_has_changed(secured):
    document = {"users": {"root": {**ROOT, "passwords": secrets("root2")}}}
    assert summary(secured.apply(document)) == ["change user root"]
    assert secured.is_applied(document)
    assert "logged in with one of the file" in secured.kvctl("apply", secured.file).stderr


def test_a_wrong_login_changes_nothing_while_users_are_off(a):
    a.apply({"users": {"root": ROOT}})
    a.log_in("root", "one")
    a.write({"users": {"root": {**ROOT, "passwords": secrets("two")}}})
    assert "UNAUTHENTICATED" in a.kvctl("apply", a.file, code=4).stderr
    assert a.logs_in("root", "root")


def test_a_root_without_a_password_gets_its_first_one(a):
    a.apply({"users": {"root": {"roles": ["root"]}}})
    a.log_in()
    document = {"users": {"root": {**ROOT, "access_keys": [key("key")]}}}
    a.apply(document)
    assert a.logs_in("root", "root") and a.is_applied(document)


def test_it_warns_when_default_loses_its_password(secured):
    secured.apply({"users": {"default": {"passwords": secrets("one")}}})
    file = secured.write({"users": {"default": {"passwords": []}}})
    for words, warns in (["--dry-run"], True), ([], True), ([], False):
        assert ("without a login" in secured.kvctl("apply", file, *words).stderr) == warns


def test_an_operator_applies_quotas_and_the_administrator_keys(secured, node):
    a = secured
    document = {"roles": {"ops": {"operate": True}}, "users": {
        "op": {"roles": ["ops"], "passwords": secrets("one"), "access_keys": [key("key")]}}}
    subprocess.run([KVCTL, "--local", node.directory, "apply", a.write(document)], env=a.env,
                   check=True, capture_output=True)
    assert a.is_applied(document)
    taken = {"users": {"u": {"access_keys": [key("key")]}}}
    assert "user op has the access key" in a.refuses(taken)
    a.log_in("op", "one")
    assert summary(a.apply({"quotas": [{"prefix": "q", "keys": 1}]})) == ["create quota q"]
    assert "PERMISSION" in a.kvctl("apply", a.write(document), code=4).stderr


def test_lists_of_several_pages(a):
    names = [f"{n:0128}" for n in range(1000)]
    document = {"settings": {"reply-limit": "64KiB"}, "roles": {name: {} for name in names},
                "users": {name: {"roles": [name]} for name in names},
                "quotas": [{"prefix": name, "keys": 1} for name in names]}
    assert len(a.apply(document)) == 3001
    assert a.is_applied(document, "--prune")
    a.apply({"users": {}, "roles": {}, "quotas": []}, "--prune", "--yes")
    assert a.kvctl("user", "list").stdout == ""


def test_an_interrupted_run_is_run_again(a, node):
    document = {"users": {f"u{n}": {"passwords": secrets("one")} for n in range(60)}}
    before = a.log_ends()
    with Staying(node.endpoint(), a.folder, "apply", a.write(document), env=a.env) as run:
        wait_until(lambda: a.log_ends() != before, "the first user is written")
        assert run.end() in (128 + signal.SIGINT, -signal.SIGINT)
        assert "applied only in part" in run.errors()
    assert 0 < len(a.apply(document)) < 60
    assert a.is_applied(document)


USER = "users:\n  u:\n    "
MISTAKES = [
    ("", 0, "the file is empty"),
    ("# nothing\n{}\n", 0, "the file is empty"),
    ("users:\n", 1, "users has no value"),
    ("users:\n  u:\n", 2, "a user has no value"),
    ('{"users": {"u": {}', 1, "the end of the file"),
    ("users: {}\n---\nroles: {}\n", 3, "a second document"),
    ("roles: {}\nuser:\n  u: {}\n", 2, "did you mean users?"),
    ("users: {}\nusers: {}\n", 2, "users appears twice: first on line 1"),
    ("users:\n  u:\n    roles: []\n  u: {}\n", 4, "appears twice in users: first on line 2"),
    ('users:\n  "a\\e b": {}\n', 2, "name is not allowed"),
    ('users:\n  "a\\0b": {}\n', 2, "a zero byte"),
    ("users:\n  default: {}\n", 2, "a new user default needs passwords"),
    ("roles:\n  root: {}\n", 2, "built in"),
    (USER + "roles: [nobody]\n", 3, "the role nobody, which does not exist"),
    (USER + "roles: root\n", 3, "must be a list"),
    (USER + "enabled: perhaps\n", 3, "true or false"),
    (USER + "limits: {leases: -1}\n", 3, "a whole number"),
    (USER + "limits: {work: 5}\n", 2, "a user's work is 0, or"),
    (USER + "redis_rules: +nosuch\n", 3, "names no command"),
    (USER + f"redis_rules: +get >{MARK}\n", 3, "begins with + or -"),
    (USER + "grants: [{right: read, prefix: ''}]\n", 3, "for all keys write all: true"),
    (USER + "grants: [{right: read}]\n", 3, "exactly one of"),
    (USER + "grants: [{key: k}]\n", 3, "needs right"),
    (USER + "grants: [read --all]\n", 3, "write a grant as"),
    (USER + f"grants: {[prefix(str(n)) for n in range(257)]}\n", 3, "more than 256 grants"),
    (USER + f"password: {MARK}\n", 3, "did you mean passwords?"),
    (f"users: {{u: {{password:{MARK}}}}}\n", 1, ""),
    (USER + f"passwords: {MARK}\n", 3, "{file: PATH}"),
    (USER + f"passwords: [{MARK}]\n", 3, "never written here"),
    (USER + f"passwords: [{{{MARK}: 1}}]\n", 3, "never written here"),
    (USER + f"passwords: [*{MARK}]\n", 3, "alias"),
    (USER + f"passwords:\n    - !{MARK}\n", 4, "unknown tag"),
    (f'{{"users": {{"u": {{"passwords": [{MARK}]}}}}}}', 1, "not a JSON value"),
    (USER + f"passwords: [{{file: {MARK}}}]\n", 3, "No such file"),
    (USER + f"passwords: [{{env: {MARK}}}]\n", 3, "is not set"),
    (USER + "passwords: [{file: cluster.yaml}]\n", 3, "more than one line"),
    (USER + f"passwords: {secrets('one', 'two', 'three')}\n", 3, "at most 2 passwords"),
    (USER + f"access_keys: [{{id: {KEY_ID}, secret: {MARK}}}]\n", 3, "never written here"),
    (USER + f"access_keys: [{key('key', 'short')}]\n", 2, "20"),
    (USER + f"access_keys: [{key('key')}]\n", 2, "need a login with the role root"),
    ("quotas:\n- {keys: 1}\n", 2, "either prefix"),
    ("quotas:\n- {prefix: q, byte: 1}\n", 2, "did you mean bytes?"),
    (f"quotas: {[{'prefix': str(n)} for n in range(1025)]}\n", 1, "exceeds the limit"),
    ("protected:\n- cache:\n", 2, "quote one that ends with a colon"),
    (f"protected: [{'p' * 1025}]\n", 1, "the limit is 1024"),
    ("settings:\n  topic-limit: 7\n  history-ag: 1h\n", 3, "did you mean history-age?"),
    ("settings:\n  history-age: 3600\n", 2, "needs a unit"),
    ("settings:\n  history-age: soon\n", 2, "must be 500ms"),
    ("settings:\n  value-limit: 1\n", 2, "is 1024 to"),
    ("settings:\n  voters: 4\n", 2, "odd"),
    ("settings:\n  epoch: 1\n", 2, "kvd manages"),
    ("settings:\n  history-share: 4\n  history-bytes: 1GiB\n", 2, "remove one"),
]


def test_a_mistake_names_its_line_and_changes_nothing(a):
    for text, line, words in MISTAKES:
        start = f"kvctl apply: {a.file}{f' line {line}' if line else ''}: "
        lines = a.refuses(text, "--prune").splitlines()
        assert any(each.startswith(start) and words in each for each in lines), (text[:99], lines)
    a.apply({"roles": {"r": {}}, "users": {"u": {"roles": ["r"]}}})
    assert "which --prune would delete" in a.refuses({"roles": {}}, "--prune")
    for words in [], [a.file, "--print"], ["--print", "--prune"], [a.file, "--db=1"]:
        a.kvctl("apply", *words, code=1)
    assert "No such file" in a.kvctl("apply", a.folder / "absent", code=6).stderr


def test_files_as_people_save_them(a):
    text = "users:\n  u:\n    passwords: [{file: é.txt}]\n    grants: [{right: read, key: é}]\n"
    (a.folder / "é.txt").write_text(SECRETS["one"])
    a.apply(text)
    assert a.logs_in("u", "one")
    as_json = json.dumps(a.state(), indent="\t", ensure_ascii=False)
    for encoding in "utf-8-sig", "utf-16":
        (a.folder / "é.txt").write_text(SECRETS["one"] + "\r\n", encoding)
        for each in text, as_json:
            a.file.write_text(each.replace("\n", "\r\n"), encoding)
            assert a.kvctl("apply", a.file).stdout == "nothing to change\n"
