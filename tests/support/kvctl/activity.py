"""kvctl's views of the clients, as a program and as a person sees them."""

import json
import re
import shlex

from kvcluster import run_kvctl
from terminal import Terminal

PHASES = ["rate_limit_us", "queue_us", "disk_us", "quorum_us", "apply_us", "reply_us"]


def objects(result):
    return [json.loads(line) for line in result.stdout.split("\n")[:-1]]


def rows(endpoints, *words, code=0):
    """Returns the objects of the JSON output."""
    result = run_kvctl(endpoints, "-o", "json", *words)
    assert result.returncode == code, result
    return objects(result)


def screen(endpoints, *words, code=0, width=120):
    """Returns the lines that a terminal shows of both outputs."""
    line = shlex.join(["kvctl", *map(str, words)])
    script = f"unset COLUMNS; stty cols {width} rows 50; {line}; echo END $?; read x"
    with Terminal(endpoints, "/", "sh", "-c", script) as terminal:
        text, _, end = terminal.shows(r"(?m)^END \d+\r?\n").rpartition("END ")
    assert int(end) == code, text
    # A read can end between the two characters of a line end.
    return text.replace("\r\n", "\n").split("\n")[:-1]


def cells(line):
    return re.split("  +", line)


def table(lines):
    """Returns the rows of the first table, each by its titles."""
    titles, *rest = (line for line in lines if not line.startswith("kvctl "))
    return [dict(zip(cells(titles), cells(line))) for line in rest[:[*rest, ""].index("")]]
