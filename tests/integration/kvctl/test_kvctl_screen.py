"""Help, status and top fit a terminal. A pipe gets what scripts rely on."""

import re

import pytest

from kvctl_process import run
from terminal import Terminal

COMMAND = re.compile(r"(?m)^  ([a-z]\S*(?: \S+)?)  ")


@pytest.fixture
def screen(endpoints, tmp_path):
    def show(line, code=0, width=80):
        script = f"unset COLUMNS; stty cols {width} rows 24; {line}; echo END $?; read x"
        with Terminal(endpoints, tmp_path, "sh", "-c", script) as terminal:
            text, _, end = terminal.shows(r"END \d+\r?\n").rpartition("END ")
        assert int(end) == code, text
        text = re.sub(r"\033\[[?\d]*[a-zA-Z]|\r", "", text)
        # An example stays one line, so that it can be copied.
        rows = [row for row in text.split("\n") if not row.startswith(("Example", "{"))]
        assert [row for row in rows if len(row) > width] == []
        return text

    return show


def test_one_screen_leads_to_every_command(screen):
    first = screen("kvctl help")
    assert first == screen("kvctl", code=1) == screen("kvctl --help")
    assert first.count("\n") < 24
    groups = first.split("Groups:")[1].split("\n\n")[0].split()
    listed = screen("; ".join(f"kvctl help {group}" for group in groups))
    piped = run("", "help")
    assert COMMAND.findall(listed) == COMMAND.findall(piped)
    assert screen("kvctl help --all").split() == piped.split()
    assert piped.endswith(run("", "help", "options"))
    assert screen("kvctl 2>/dev/null | cat") == ""
    assert "member wait" in screen("kvctl help member")


def test_the_help_of_a_command_is_wrapped(screen):
    for name in "import", "lock", "render", "txn":
        text, piped = screen(f"kvctl help {name}"), run("", "help", name)
        assert text.split("Options:")[0].split() == piped.split("Options:")[0].split()
    assert "\n  then\n  incrby account:1 -100\n" in text


def test_search():
    for word, first in {"Backups": "snapshot save", "mutex": "lock", "dbsize": "count",
                        "fencing": "lock", "--dry-run": "import"}.items():
        assert COMMAND.findall(run("", "help", "--search", word))[0] == first
    assert "--tls" in run("", "help", "--search", "tls")
    assert run("", "help", "--search", "banana", code=2) == ""
    run("", "help", "put", "--all", code=1)


def test_status(screen, endpoints):
    run(endpoints, "put", "k", "-", stdin="x" * 3 * 2**20)
    text = screen("kvctl status 2>/dev/null")
    assert text.startswith(f"{endpoints}: node 1, leader, serving\n")
    assert re.search(r"\n  data +3.0 MiB of .*, 1 key, revision 2\n  memory +[\d.]+ .iB", text)
    assert "1 key" in screen("kvctl status 2>/dev/null", width=45)
    for line in run(endpoints, "status"), screen("kvctl status -o text 2>/dev/null", width=500):
        assert line.count("\n") == 1 and ", revision 2, 1 keys, applied " in line


@pytest.mark.parametrize("line", ["kvctl -o text {}", "echo {} | kvctl -o text shell",
                                  "echo {} -o text | kvctl shell"])
def test_an_explicit_text_is_that_of_a_pipe(screen, endpoints, line):
    run(endpoints, "put", "versioned", "one")
    piped = run(endpoints, "history", "versioned")
    assert screen(line.format("history versioned") + " 2>/dev/null") == piped
    assert screen(line.format("status") + " 2>/dev/null", width=500).count("\n") == 1


@pytest.mark.parametrize("width, n_columns", [(50, 6), (80, 8), (120, 11)])
def test_top_keeps_the_rates(screen, width, n_columns):
    text = screen("kvctl top --count 1 --interval 100ms", width=width)
    titles, row = re.search(r"(?m)^(.* role .*)\n(.*)", text).groups()
    assert titles.split()[-4:] == ["req/s", "median", "p99", "lag"]
    assert len(titles.split()) == len(row.split()) == n_columns and len(row) < width
    assert "changes/s" in text and "sessions" in text
