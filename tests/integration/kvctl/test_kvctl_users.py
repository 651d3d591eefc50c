"""docs/operations/users.md and quotas.md on a real cluster with TLS. The first test types in the
commands of the pages; the others use the cluster that it leaves, with users on."""

import json
import os
import re
import shlex
import subprocess

import pytest

from certs import Authority
from kvcluster import KVCTL, PATIENCE_S, ROOT, Cluster, wait_until
from kvctl_process import Staying
from terminal import Terminal

BLOCK = re.compile(r"^```(sh|text)\n(.*?)^```$", re.MULTILINE | re.DOTALL)
SECRET = "c0rrect horse"


def blocks_of(page):
    return BLOCK.findall((ROOT / "docs" / "operations" / page).read_text())


def without_measures(text):
    return re.sub(r"\d+ s ago|\d+ of 67108864 bytes", "", text)


class Site:
    """The cluster, and the directory in which its operator works."""

    def __init__(self, folder, cluster, ca):
        self.folder = folder
        self.cluster = cluster
        self.ca = ca
        self.variables = {"KVCTL_ENDPOINTS": cluster.endpoints(), "KVCTL_CA": ca.cert}
        self.password = folder / "password"
        self.password.write_text(f"{SECRET}\n")

    def terminal(self, *command):
        variables = [f"KVCTL_CA={self.ca.cert}", f"KVCTL_HISTORY={self.folder}/history"]
        return Terminal(self.cluster.endpoints(), self.folder, "env", *variables, *command)

    def login(self, user):
        password = str(self.password)
        return {**self.variables, "KVCTL_USER": user, "KVCTL_PASSWORD_FILE": password}

    def run(self, user, line, code=0, stdin=""):
        """Runs kvctl as this user, or without a login. Returns its output and its errors."""
        result = subprocess.run(
            [KVCTL, *shlex.split(line)], input=stdin, capture_output=True, text=True,
            env={**os.environ, **self.login(user)}, cwd=self.folder, timeout=2 * PATIENCE_S,
            start_new_session=True)
        assert result.returncode == code, result
        return result.stdout, result.stderr

    def script(self, user, *lines):
        return self.run(user, "-t 30s shell", stdin="\n".join(lines))[0]

    def add_user(self, name, *grants, options=""):
        self.script("root", f"user add {name} --new-password-file password {options}",
                    *(f"user grant {name} {grant}" for grant in grants))

    def type_in(self, script):
        """Answers each prompt for a password. Returns the screen without the prompts."""
        script = script.replace("/var/lib/kvd", str(self.cluster.followers()[0].directory))
        screen = ""
        with self.terminal("bash", "-ec", f"trap 'echo END $?; read' EXIT\n{script}") as terminal:
            while not re.search(r"END \d+\n$", screen):
                screen += terminal.shows(r"assword of \w+: |END \d+\n")
                terminal.press(f"{SECRET}\n" if screen.endswith(": ") else "")
        assert screen.endswith("END 0\n") and SECRET not in screen, screen
        return re.sub(r".*assword of \w+: \n", "", screen)


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("users")
    ca = Authority(folder / "tls")
    # With `allow` the test's own clients need no TLS.
    options = ["--tls=allow", *ca.node().options(), "--tls-ca", ca.cert]
    with Cluster(folder, options=options) as cluster:
        leader = cluster.leader()
        # From the first page on a client without a login is not told who leads.
        cluster.followers = lambda: [node for node in cluster.nodes.values() if node is not leader]
        site = Site(folder, cluster, ca)
        blocks = blocks_of("users.md") + blocks_of("quotas.md")
        site.screen = site.type_in("".join(text for kind, text in blocks if kind == "sh"))
        site.shown = [text for kind, text in blocks if kind == "text"]
        site.run("root", "auth on")
        yield site


def test_the_pages_show_what_kvctl_prints(site):
    for text in site.shown:
        assert without_measures(text) in without_measures(site.screen)
    for text in "nothing would have been refused\n", "OK\non\nuser shop: password", "put: QUOTA: ":
        assert text in site.screen


def test_refusals_say_what_to_do(site):
    site.add_user("few")
    assert "UNAUTHENTICATED: log in first" in site.run("", "get k", code=4)[1]
    assert "log in first" in site.run("", "health", code=4)[0]
    assert site.run("", "auth status")[0] == "on\n"
    assert 'PERMISSION: user few may not read "k": kvctl whoami' in site.run("few", "get k", 4)[1]
    assert "role root" in site.run("few", "auth report", code=4)[1]
    assert "role root" in site.run("few", "snapshot save refused.snap", code=4)[1]
    assert "operate" in site.run("few", "snapshot take", code=4)[0]
    assert "no other user has role root" in site.run("root", "user delete root", code=2)[1]
    errors = site.run("few", "--password-file - shell", code=4, stdin=f"{SECRET} \nget k\n")[1]
    assert errors.count("wrong name or password") == 1 and "has a space or tab" in errors
    # The password of the variables is not tried for another user.
    assert "no terminal" in site.run("few", "--user root whoami", code=1)[1]


def test_a_login_is_enough_to_look_at_the_cluster(site):
    site.add_user("viewer")
    output = site.script("viewer", "status", "health", "member list", "config get value-limit",
                         "lease grant 5s", "top --count 2 --interval 200ms")
    assert output.count(", auth on, certificate expires 20") == 3 == output.count(": healthy")
    assert "not counted: the user may not read all keys" in output and "users:" not in output


def test_an_operator_needs_no_key(site):
    site.add_user("ops", options="--role operators")
    site.script("ops", "config set history-age 1h", "snapshot take", "cluster upgrade", "compact 2",
                "quota set ops/ --keys 1", "quota delete ops/")
    seen = json.loads(site.run("ops", "top --count 1 --interval 1ms --json")[0])
    assert seen["users"][0]["user"] == "ops"
    assert '"kvd/hold-upgrade"' in site.run("ops", "cluster upgrade --hold", code=4)[1]


def test_listings_show_the_permitted_part(site):
    site.add_user("part", "read --prefix t/a/ --prefix t/empty/")
    site.script("root", "mset t/a/1 x t/a/2 x t/b/1 x")
    output, errors = site.run("part", "ls")
    assert output == "t/a/1\nt/a/2\n" and "only the keys that the user may read" in errors
    assert site.run("part", "ls t/a/") == (output, "")
    for command in "range", "count", "ls --count-only":
        seen = json.loads(site.run("part", f"{command} --prefix t/ --json")[0])
        assert seen["count"] == 2 and seen["partial"]
    for command in "ls t/b/", "count --prefix t/b/", "export t/", "del --prefix t/":
        output, errors = site.run("part", command, code=4)
        assert output == "" and "PERMISSION" in errors


def test_leases_of_others_are_left_out(site):
    site.add_user("tenant", "write seat")
    own = site.run("tenant", "lease grant 1m")[0].strip()
    site.run("root", "lease grant 1m")
    site.run("tenant", f"put seat x --lease {own}")
    output, errors = site.run("tenant", "lease list")
    assert output == f"{own}\n" and "other users are left out" in errors
    seen = json.loads(site.run("tenant", f"lease info {own} --json")[0])
    assert seen["keys"] == [] and seen["partial"]


def test_locks_elections_and_flags_need_what_the_page_says(site):
    site.add_user("tools", "readwrite --prefix job/ --prefix vote/", "readwrite flags/beta")
    site.add_user("onlooker", "read --prefix vote/ --prefix flags/")
    output = site.run("tools", "lock job -- env")[0]
    assert "KV_FENCING_TOKEN" in output and SECRET not in output
    assert "PERMISSION" in site.run("tools", "lock other -- true", code=4)[1]
    site.script("tools", "flag on beta", "flag rollout beta 100")
    site.script("onlooker", "flag list", "flag check beta --for ada")
    with Staying(site.cluster.endpoints(), site.folder, "elect", "vote", "me",
                 env=site.login("tools")) as leader:
        leader.wait_lines(1)
        assert "me" in site.run("onlooker", "elect vote --observe --count 1")[0]
        site.run("tools", "lock vote --try -- true", code=2)


def test_configuration_needs_what_the_page_says(site):
    site.add_user("writer", "readwrite --prefix app/ --prefix db/")
    site.add_user("reader", "read --prefix app/ --prefix db/")
    # More keys than render has watches, and the two prefixes have nothing in common.
    keys = [f"app/k{i}" for i in range(40)] + ["db/host"]
    (site.folder / "in.json").write_text(json.dumps(dict.fromkeys(keys, "1")))
    (site.folder / "tmpl").write_text("".join(f'{{{{ key "{key}" }}}}' for key in keys) + "\n")
    revision = json.loads(site.run("writer", "import in.json --json")[0])["revision"]
    site.script("writer", "import in.json --prefix app/ --delete-missing", "put app/k0 2 --ttl 1h",
                "export app/", f"rollback app/ --to {revision}")
    assert site.run("reader", "run --prefix app/ -- printenv K0")[0] == "1\n"
    with Staying(site.cluster.endpoints(), site.folder, "render", site.folder / "tmpl", "-",
                 "--watch", "--debounce=1ms", env=site.login("reader")) as render:
        render.wait_lines(1)
        site.run("writer", "put db/host 2")
        assert render.wait_lines(2)[1].endswith("12")
        site.run("root", "user set reader --clear-grants")
        assert render.wait() == 4 and "PERMISSION" in render.errors()


def test_every_connection_has_the_certificate(site):
    """No plain connection could be this user."""
    site.run("root", "user add robot --certificate --role root")
    robot = site.ca.user("robot")
    options = f"--cert {robot.cert} --key {robot.key} --server-name localhost"
    assert site.run("", f"{options} whoami -o value")[0] == "robot\n"
    assert "needs a NAME" in site.run("", f"{options} user passwd", code=1)[1]
    assert site.run("", f"{options} snapshot save all.snap")[1] == ""
    site.run("", f"{options} auth report")
    assert "does not answer" not in site.run("", f"{options} top --count 1 --interval 1ms")[0]
    # All nodes have answered when the first command runs.
    assert "exit code 1" in site.run("", f"{options} cluster restart --exec false", code=6)[1]
    with Staying(site.cluster.endpoints(), site.folder, *options.split(), "snapshot", "follow",
                 site.folder, env=site.variables) as follow:
        wait_until(lambda: list(site.folder.glob("main-*.log")), "the copy of the log begins")
        site.run("root", "user delete robot")
        assert follow.wait() == 4
    assert "other" in site.run("root", "--server-name other whoami", code=4)[1]


def test_local_reaches_one_node(site):
    local = f"--local {site.cluster.followers()[0].directory}"
    assert site.run("nobody", f"{local} whoami")[0].startswith("administrator of the node")
    for command in "status", "health":
        assert site.run("", f"{local} {command}")[0].count("\n") == 1
    seen = json.loads(site.run("", f"{local} top --count 1 --interval 1ms --json")[0])
    assert ["role" in node for node in seen["nodes"]] == [True]
    assert site.run("", f"{local} auth report", code=3)[1].count("reaches only one node") == 2
    assert site.run("", f"{local} snapshot save local.snap")[1] == ""
    assert "admin.key" in site.run("", f"--local {site.folder} status", code=1)[1]


def test_standard_input_has_the_passwords_and_then_the_value(site):
    site.add_user("piped", "readwrite p")
    site.run("piped", "--password-file - user passwd --new-password-file -",
             stdin=f"{SECRET}\nnew\n")
    site.run("piped", "--password-file - put p -", stdin="new\r\nvalue\n")
    assert site.run("root", "get p -o value")[0] == "value\n"


def test_the_shell_keeps_no_password(site):
    site.add_user("ada", "readwrite --prefix ada/")
    site.script("root", "mset ada/notes 1 adam/secret 1")
    with site.terminal("kvctl", "--user", "ada", "shell") as terminal:
        def enter(line, expected):
            # The prompt names no node if the status took more than 500 ms.
            terminal.shows(r"kvd(:\d)? \(.*\)> ")
            terminal.press(f"{line}\n")
            terminal.shows(expected)

        terminal.shows("Password of ada: ")
        terminal.press(f"{SECRET}\n")
        enter("user add bob hunter2", "usage: ")
        enter("AUTH hunter2", "unknown command")
        enter("user passwd", "New password of ada: ")
        terminal.press("hunter2\n")
        terminal.shows("Repeat the new password of ada: ")
        terminal.press("hunter2\n")
        terminal.shows("OK")
        enter("get ada/notes", r"\n1\n")  # a completion does not wait for the new login
        enter("get a\t", r"\n1\n")
    assert (site.folder / "history").read_text() == "get ada/notes\nget ada/notes \n"


def test_usage_shows_only_readable_keys(site):
    site.add_user("sized", "read --prefix sized/own/", "write --prefix sized/other/")
    site.script("root", "put sized/own/a 1", "put sized/other/b 2")
    for prefix, is_partial in ("", True), ("sized/", True), ("sized/own/", False):
        output, errors = site.run("sized", f"usage {prefix} --json")
        usage = json.loads(output)
        assert [row["key"] for row in usage["largest_keys"]] == ["sized/own/a"]
        assert usage["keys"] == 1 and "other" not in output
        assert usage.get("partial", False) == ("may read" in errors) == is_partial
    assert site.run("sized", "usage sized/other/", code=4)[0] == ""
    assert "log in first" in site.run("", "usage", code=4)[1]


def test_member_wait_needs_only_a_login(site):
    site.add_user("waiter")
    assert site.run("waiter", "member wait")[0] == "OK\n"
    assert "waiting" not in site.run("", "member wait", code=4)[1]
