"""Tab in bash, zsh and fish, each on a terminal; and the words that kvctl lists for them."""

import os
import re
import shutil
import socket
import subprocess

import pytest

from kvcluster import KVCTL, PATIENCE_S, ROOT
from kvctl_process import run
from kvd_process import Kvd
from terminal import Terminal

HOSTILE = "odd $(touch x)`touch x`;'\"\\!*"
KEYS = ["user/1/name", "user/1/mail", "job:mail:1", HOSTILE, "edge'", "esc\x1b[2J", "esc\nfiles",
        *(f"many/a{i:03}" for i in range(300)), "many/z", *(f"wide/a/{i}" for i in range(300)),
        "wide/b", "wide/c/d"]


@pytest.fixture(scope="module")
def endpoints(endpoints):
    run(endpoints, "mset", *(word for key in KEYS for word in (key, "v")))
    return endpoints


def offers(line, **variables):
    result = subprocess.run([KVCTL, "__complete", "zsh", f"kvctl {line}"], capture_output=True,
                            text=True, timeout=PATIENCE_S, env={**os.environ, **variables})
    assert (result.returncode, result.stderr) == (0, "")
    *words, kind = (line.split("\t")[0] for line in result.stdout.splitlines())
    return words if kind == "words" else kind


def test_all_commands_and_options_are_offered():
    commands = re.findall(r"^  ([a-z][\w-]*)", run("", "help"), re.MULTILINE)
    assert sorted(offers("")) == sorted(set(commands))
    topics = offers("help ")
    assert set(topics) > {*commands, "hashes"} and len(topics) == len(set(topics))
    assert offers("help --sea") == ["--search"]
    for command in ("put", "import", "lock", "ls"):
        options = re.findall(r"^  (?:-.,|   ) (--\S+)", run("", "help", command), re.MULTILINE)
        assert sorted(offers(f"{command} --")) == sorted(options)


def test_words_by_their_place():
    for line, expected in {
        "config s": ["set"],
        "--user root -e host:1 user pa": ["passwd"],
        "role grant r read": ["read", "readwrite"],
        "lmove a b left r": ["right"],
        "quota set p --le": ["--leased-keys"],
        "set --if-a": ["--if-absent"],
        # The same name has a value in one command, and none in another.
        "watch --rev --": [],
        "zrange --rev --sc": ["--scores"],
        "export --format ": ["yaml", "json"],
        "import --format t": ["toml"],
        "get --output=ta": ["--output=table"],
        "import ": "files",
        "--local ": "directories",
        "lock l -- ": "programs",
    }.items():
        assert offers(line) == expected, line


def test_keys(endpoints):
    def keys(line):
        return offers(line, KVCTL_ENDPOINTS=endpoints)
    for line in ("get us", "ls us", "mset a b us", "count --prefix us"):
        assert keys(line) == ["user/"], line
    assert keys("put k us") == keys("mset a b c us") == keys("get esc") == []
    assert keys("get wide/") == ["wide/a/", "wide/b", "wide/c/"]
    assert keys("watch --prefix=job:") == ["--prefix=job:mail:"]
    # Not all, but the last: else the shell would insert the a of the others.
    many = keys("get many/")
    assert len(many) < 300 and many[-1] == "many/z"
    assert offers(f"get -e {endpoints} us", KVCTL_ENDPOINTS="nowhere") == ["user/"]


def test_a_silent_node_offers_nothing():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        assert offers(f"-e 127.0.0.1:{listener.getsockname()[1]} get u") == []


def test_no_password_is_asked_for(endpoints, tmp_path):
    with Terminal(endpoints, tmp_path) as terminal:
        for login in ("--user u", "--user u --password-file -",
                      "--user u --password-file /dev/tty"):
            terminal.shows("READY> ")
            terminal.type(f"kvctl __complete zsh 'kvctl {login} get u'")
            assert terminal.shows("words\n|assword") == "words\n"


def test_a_user_gets_the_keys_that_it_may_read(tmp_path):
    (tmp_path / "password").write_text("a long password\n")
    with Kvd(tmp_path) as server:
        endpoints = f"127.0.0.1:{server.client_port}"
        run(endpoints, "shell", stdin=f"""
            mset app/k v secret/k v
            user add root --role root --new-password-file {tmp_path}/password
            user add u --new-password-file {tmp_path}/password
            user grant u read --prefix app/
        """)
        login = ("--password-file", f"{tmp_path}/password", "--user")
        run(endpoints, *login, "root", "auth", "on")
        # Tab does not wait long. The node hashes a password at the first login only.
        run(endpoints, *login, "u", "whoami")
        assert offers(f"-e {endpoints} {' '.join(login)} u get ") == ["app/"]
        assert offers(f"-e {endpoints} get ") == []


# Each shell completes with kvctl; the wrapper then prints the words instead of running them.
SHELLS = {
    "bash": (["bash", "--norc", "--noprofile", "-i"],
             "unset HISTFILE; source completion; complete -F _kvctl ./kvctl"),
    "zsh": (["zsh", "-f", "-i"],
            "cp completion _kvctl; fpath=($PWD $fpath); autoload -U compinit; compinit -u -D"),
    "fish": (["env", "XDG_CONFIG_HOME=.", "XDG_DATA_HOME=.", "fish", "--no-config", "-P", "-i"],
             "set fish_autosuggestion_enabled 0; source completion"),
}
WRAPPER = f"""#!/bin/sh
[ "$1" != __complete ] || exec {KVCTL} "$@"
printf '<%s>' "$@"
echo ' ran'
"""
TYPED = {
    "hgeta\tk": ["hgetall", "k"],
    "member li\t--outp\tta\t": ["member", "list", "--output", "table"],
    "get us\t\tn\t--js\t": ["get", "user/1/name", "--json"],
    "get job\t\t\t": ["get", "job:mail:1"],
    "del --prefix=us\t": ["del", "--prefix=user/"],
    "get od\t": ["get", HOSTILE],
    "get odd\\ \t": ["get", HOSTILE],
    "get 'od\t": ["get", HOSTILE],
    'get "od\t': ["get", HOSTILE],
    "get 'edg\t": ["get", "edge'"],
    "get 'edge\t": ["get", "edge'"],
    "import sett\t": ["import", "settings.yaml"],
    "put k @sett\t": ["put", "k", "@settings.yaml"],
    "lock l -- sha256s\t": ["lock", "l", "--", "sha256sum"],
}


@pytest.mark.parametrize("shell", SHELLS)
def test_tab(shell, endpoints, tmp_path):
    command, setup = SHELLS[shell]
    shutil.copy(ROOT / "client" / "kvctl" / f"completion.{shell}", tmp_path / "completion")
    (tmp_path / "settings.yaml").touch()
    (tmp_path / "kvctl").write_text(WRAPPER)
    (tmp_path / "kvctl").chmod(0o755)
    with Terminal(endpoints, tmp_path, *command) as terminal:
        terminal.press(f"{setup}; ./kvctl set up\n")
        terminal.shows("<set><up> ran\n")
        for typed, words in TYPED.items():
            terminal.press(f"./kvctl {typed}\n")
            screen = terminal.shows(" ran\n")
            assert screen.endswith("".join(f"<{word}>" for word in words) + " ran\n"), typed
    assert not (tmp_path / "x").exists()
