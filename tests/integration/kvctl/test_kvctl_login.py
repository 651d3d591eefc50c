"""kvctl's options for TLS and logins, its passwords, and its commands on users, roles and quotas,
where no real node is needed: bad input, prompts, pages, and reports of played nodes."""

import json
import os
import shlex
import subprocess
import termios

import pytest

from fakeserver import FakeServer
from kvcluster import HOST, KVCTL, PATIENCE_S, kv
from terminal import Terminal

SECRET = "c0rrect horse"


def call(server, *words, code=0, stdin=b"", **variables):
    """Runs kvctl without a terminal. Returns its output and its errors."""
    environment = {**os.environ, "KVCTL_ENDPOINTS": f"{HOST}:{server.port}", **variables}
    result = subprocess.run([KVCTL, *words], input=stdin, capture_output=True, env=environment,
                            timeout=PATIENCE_S, start_new_session=True)
    assert result.returncode == code, result
    assert SECRET.encode() not in result.stdout + result.stderr
    return result.stdout.decode(), result.stderr.decode()


@pytest.fixture
def server():
    with FakeServer(lambda request: kv.Reply()) as played:
        yield played


# ---------------------------------------------------------------- bad input

WRONG = {
    f"--password '{SECRET}' get k": "never an argument",
    f"user add u '--password={SECRET}'": "never an argument",
    f"user add u '{SECRET}'": "usage: kvctl user add NAME",
    f"auth '{SECRET}'": "there are: auth status",
    f"--user 'u:{SECRET}' get k": "not NAME:PASSWORD",
    "--user u get k": "no terminal to ask for the password of u: use --password-file",
    "user add u": "new password of u: use --new-password-file",
    "user add u --password-file f": "take --new-password-file",
    "--local '' auth off": "--local is empty",
    "--local d --user u status": "leave out --endpoints, --user",
    "--key f status": "private key of a --cert",
    "--ca /no/such status": "/no/such",
    "user set u": "needs an option",
    "user set u --enable --disable": "one of --enable and --disable",
    "user add u --no-password --new-password-file f": "one of --new-password-file and",
    "user set u --role ''": "--role must be names",
    f"user set u --role {'r' * 129}": "at most 128 characters",
    f"user set u --role {'r,' * 65}": "too many names",
    "user set u --bytes-per-s fast": "must be a size",
    "role set r --audit --no-audit": "one of --audit and --no-audit",
    "role grant r rw k": "read, write or readwrite",
    "role grant r read": "needs keys, or one of",
    "role grant r read k --prefix p": "needs keys, or one of",
    "role grant r read --prefix '' --prefix p": "for all keys use --all",
    "role grant r read --from ''": "for all keys use --all",
    f"role grant r read {'k ' * 257}": "at most 256 keys",
    "quota set ci/": "needs an option",
    "quota set --all": "needs an option",
    "quota set '' --keys 1": "not empty, or --all",
    "quota delete": "not empty, or --all",
    "quota set ci/ --keys -1": "--keys must be a whole number",
}


def test_wrong_words_send_nothing(server):
    for words, message in WRONG.items():
        assert message in call(server, *shlex.split(words), code=1)[1], words
    assert "true or false" in call(server, "status", code=1, KVCTL_TLS="maybe")[1]
    assert "both set" in call(server, "status", code=1, KVCTL_LOCAL="d", KVCTL_USER="u")[1]
    assert "of the shell itself" in call(server, "shell", stdin=b"get k --user u\n", code=1)[1]
    assert "whole transaction" in call(server, "txn", stdin=b"get k --user u\n", code=1)[1]
    assert "--password-file: No such" in call(server, "--user=u", "--password-file", SECRET,
                                              "status", code=6)[1]
    assert server.requests == []


def test_commands_without_a_cluster_ask_for_no_password(server):
    call(server, "version", KVCTL_USER="u")
    call(server, "get", "--help", KVCTL_USER="u")


# ---------------------------------------------------------------- passwords

def set_password(server, path, content, code=0):
    path.write_bytes(content)
    return call(server, "user", "passwd", "u", "--new-password-file", path, code=code)[1]


def test_password_files_as_editors_save_them(server, tmp_path):
    password = f"{SECRET}é"
    forms = [(end, encoding) for end in ("", "\n", "\r\n", "\n \n\t")
             for encoding in ("utf-8", "utf-8-sig", "utf-16")]
    for end, encoding in forms:
        set_password(server, tmp_path / "f", (password + end).encode(encoding))
    assert [r.user_set.password for r in server.requests] == [password.encode()] * len(forms)


def test_files_that_hold_no_password(server, tmp_path):
    secret = SECRET.encode()
    for content, message in {
        b"\n": "is empty",
        b"u\n" + secret: "more than one line",
        secret + b"\0x": "zero byte",
        secret + b" \r\n": "a space or tab",
        secret + b"\xe9": "not UTF-8",
        secret + "\u00a0".encode(): "no-break space",
        b"x" * 1025: "more than 1024 bytes",
        b"x" * 100000: "at most 1024 bytes",
    }.items():
        assert message in set_password(server, tmp_path / "f", content, code=1), content[:20]
    assert server.requests == []
    set_password(server, tmp_path / "f", b"x" * 1024 + b"\r\n")


def test_the_terminal_asks_twice_without_echo(server, tmp_path):
    def enter(terminal, first, second):
        terminal.type("kvctl user add u; echo code $?")
        terminal.shows("New password of u: ")
        terminal.press(f"{first}\n")
        screen = terminal.shows("Repeat the new password of u: ")
        terminal.press(f"{second}\n")
        return screen + terminal.shows(r"code \d+\n")

    with Terminal(f"{HOST}:{server.port}", tmp_path) as terminal:
        screen = enter(terminal, SECRET, "other")
        assert "differ" in screen and "code 1" in screen and server.requests == []
        screen += enter(terminal, SECRET, SECRET)
        assert screen.endswith("OK\ncode 0\n") and SECRET not in screen
    assert [request.user_set.password for request in server.requests] == [SECRET.encode()]


def test_ctrl_c_at_the_prompt_turns_the_echo_on_again(server, tmp_path):
    # Unlike an interactive shell, this one does not repair the terminal.
    script = "trap : INT; kvctl --user u status; echo code $?; read"
    with Terminal(f"{HOST}:{server.port}", tmp_path, "bash", "-c", script) as terminal:
        terminal.shows("Password of u: ")
        assert not termios.tcgetattr(terminal.fd)[3] & termios.ECHO
        terminal.press("\x03")
        terminal.shows("code 130")
        assert termios.tcgetattr(terminal.fd)[3] & termios.ECHO


# ---------------------------------------------------------------- lists

def test_lists_follow_their_pages():
    def answer(request):
        if request.HasField("quota_list"):
            start = getattr(request.quota_list, "from")
            rest = [kv.QuotaUse(quota=kv.Quota(prefix=prefix))
                    for prefix in (b"", b"a", b"a/", b"b") if prefix >= start]
            return kv.Reply(quota_list=kv.QuotaListResult(quotas=rest[:1], more=len(rest) > 1))
        command = request.WhichOneof("command")
        rest = [{"name": name} for name in "abc" if name > getattr(request, command).cursor]
        return kv.Reply(**{command: {f"{command[:4]}s": rest[:2], "more": len(rest) > 2}})

    with FakeServer(answer) as server:
        for kind in "user", "role":
            listed = json.loads(call(server, kind, "list", "--json")[0])
            assert [item["name"] for item in listed] == ["a", "b", "c"]
        listed = json.loads(call(server, "quota", "list", "--json")[0])
        assert [item["prefix"] for item in listed] == ["", "a", "a/", "b"]
        assert call(server, "quota", "list", "a", "-o", "value")[0] == "a\na/\n"


def test_quota_set_keeps_the_other_limits():
    former = kv.QuotaUse(quota=kv.Quota(prefix=b"ci/", keys=5, bytes=6, requests_per_s=7))
    with FakeServer(lambda _: kv.Reply(quota_list=kv.QuotaListResult(quotas=[former]))) as server:
        call(server, "quota", "set", "ci/", "--keys", "0", "--bytes", "1KiB")
        assert server.requests[-1].quota_set.quota == kv.Quota(prefix=b"ci/", bytes=1024,
                                                               requests_per_s=7)
        call(server, "quota", "set", "ci", "--leased-keys", "2")
        assert server.requests[-1].quota_set.quota == kv.Quota(prefix=b"ci", leased_keys=2)


def test_a_listed_grant_can_be_typed_again():
    ranges = [kv.KeyRange(start=key) for key in (b"-k", b"$(exit 9) `x` *", b"it's\\\n\xff\x1b")]
    ranges += [kv.KeyRange(start=b"--all", special=kv.KeyRange.PREFIX),
               kv.KeyRange(start=b"a b", special=kv.KeyRange.FROM_KEY),
               kv.KeyRange(start=b"#", end=b'"'), kv.KeyRange(start=b"\0", end=b"b"),
               kv.KeyRange(special=kv.KeyRange.ALL)]
    grants = [kv.Grant(range=keys, read=True, topics=i % 2) for i, keys in enumerate(ranges)]
    listed = kv.Reply(role_list=kv.RoleListResult(roles=[kv.Role(name="r", grants=grants)]))

    def revoked():
        found = [r.role_set.grants.revoke[0] for r in server.requests if r.HasField("role_set")]
        server.requests.clear()
        return found

    with FakeServer(lambda _: kv.Reply.FromString(listed.SerializeToString())) as server:
        lines = call(server, "role", "list")[0].splitlines()[1:]
        script = "\n".join(f"{KVCTL} -e {HOST}:{server.port} role revoke r {x}" for x in lines)
        subprocess.run(["bash", "-ec", script], check=True, capture_output=True)
        assert revoked() == grants
        lines = call(server, "shell", stdin=b"role list")[0].splitlines()[1:]
        call(server, "shell", stdin="\n".join(f"role revoke r {x}" for x in lines).encode())
        assert revoked() == grants


# ---------------------------------------------------------------- reports of all members

class Member(FakeServer):
    """A played node that lists `members`, and answers each other request with `reply()`."""

    def __init__(self, number, members, reply, version=9):
        super().__init__(None, kv.StatusResult(node_id=number, leader_id=1, role="leader",
                                               state="serving", active_machine_version=version))
        members.append(kv.Member(node_id=number, client_address=f"{HOST}:{self.port}"))
        self.answer = lambda request: (
            kv.Reply(member_list=kv.MemberListResult(members=members))
            if request.HasField("member_list") else reply(request))


def report_of(*rows):
    names = "user", "right", "example", "command", "count", "ago_ms"
    refusals = [kv.AuthRefusal(**dict(zip(names, row))) for row in rows]
    return lambda _: kv.Reply(auth_report=kv.AuthReportResult(refusals=refusals))


def test_the_report_merges_the_rows_of_all_members():
    members = []
    first = report_of(("u", "read", b"a/old", "get", 2, 9000), ("u", "root", b"", "backup", 1, 0),
                      ("u", "write", b"$(x)", "counter_add", 1, 0),
                      ("", "root", b"", "backup", 1, 0))
    second = report_of(("u", "read", b"a/new", "range", 3, 1000), ("u", "read", b"\0", "get", 1, 0),
                       ("u", "subscribe", b"news", "subscribe", 1, 0))
    with Member(1, members, first) as one, Member(2, members, second) as two:
        text = call(one, "auth", "report", "--reset")[0]
        assert "u lacks read: 5 requests, the last 1 s ago: range a/new\n" in text
        assert one.requests[-1].auth_report.reset and two.requests[-1].auth_report.reset
        assert call(one, "auth", "report", "-o", "value")[0].splitlines() == [
            "kvctl user set u --role root", "kvctl user grant u readwrite '$(x)'",
            "kvctl user grant u read --prefix a/",
            "kvctl user grant u read --topics --prefix news"]
        members.append(kv.Member(node_id=3))
        output, errors = call(one, "auth", "report", "--json", code=3)
        assert json.loads(output)["missing_nodes"] == [3] and "node 3 are missing" in errors


def usage_of(step):
    """Each report has `step` more requests than the one before."""
    counts = iter(range(1000, 2000, step))

    def reply(request):
        if not request.HasField("usage_report"):
            return kv.Reply(code=kv.PERMISSION)
        n = next(counts)
        users = [kv.Usage(name=b"busy", requests=2 * n), kv.Usage(name=b"idle", requests=5),
                 kv.Usage(name=b"slowed", requests=n, rate_limited=n)]
        return kv.Reply(usage_report=kv.UsageReportResult(
            users=users, prefixes=[kv.Usage(name=b"ci/", requests=n, refused=n)]))

    return reply


def test_top_sums_the_use_of_the_members_that_report_it():
    members = []
    with Member(1, members, usage_of(1)) as one, Member(2, members, usage_of(10)), \
            Member(3, members, usage_of(100), version=8):
        seen = json.loads(call(one, "top", "--count=1", "--interval=1ms", "--json")[0])
        assert [(row["user"], row["requests"], row["rate_limited"]) for row in seen["users"]] == [
            ("slowed", 11, 11), ("busy", 22, 0)]
        # Every node counts each write that a quota refuses.
        assert seen["quotas"] == [dict(prefix="ci/", requests=11, rate_limited=0, refused=10)]
        assert "\nusers: slowed " in call(one, "top", "--count=1", "--interval=1ms")[0]


def test_status_keeps_one_line_for_each_endpoint():
    status = kv.StatusResult(auth_mode=kv.AUTH_TRIAL, tls_expires_at_ms=86400000, warnings=["w"])
    with FakeServer(None, status) as server:
        output, errors = call(server, "status")
        assert output.endswith(", auth trial, certificate expires 1970-01-02T00:00:00Z\n")
        assert output.count("\n") == 1 and errors == f"{HOST}:{server.port}: warning: w\n"
        node = json.loads(call(server, "status", "--json")[0])["nodes"][0]
        assert (node["auth"], node["warnings"]) == ("trial", ["w"])
