"""docs/reference/settings.md has each setting with the default and the range that kvd reports."""

import json
import re

import pytest

from kvcluster import ROOT, Cluster
from kvctl_process import run

PAGE = (ROOT / "docs" / "reference" / "settings.md").read_text()
ROW = re.compile(r"^\| `([\w-]+)` \| (\w+) \| (\w+) \| (\w+) \|", re.MULTILINE)
UNITS = {"bytes": {"KiB": 2**10, "MiB": 2**20, "GiB": 2**30, "TiB": 2**40},
         "ms": {"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000, "d": 86_400_000}}


@pytest.fixture(scope="module")
def settings(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("kvd"), nodes=1) as cluster:
        cluster.leader()
        # A new cluster has its settings before its first write.
        run(cluster.endpoints(), "put", "first", "x")
        listed = json.loads(run(cluster.endpoints(), "-o", "json", "config", "list"))
    return {setting["name"]: setting for setting in listed}


def number(cell, unit):
    digits, suffix = re.fullmatch(r"(\d+)(\D*)", cell).groups()
    return int(digits) * (UNITS[unit][suffix] if suffix else 1)


def is_true(row, setting):
    """The default "auto" stands for a value that the first leader has set."""
    default, low, high = row
    unit = setting["unit"]
    if (number(low, unit), number(high, unit)) != (setting["min"], setting["max"]):
        return False
    if default == "auto":
        return setting["value"] != setting["default"]
    return number(default, unit) == setting["default"] == setting["value"]


def wrong_settings(page, settings):
    rows = {name: row for name, *row in ROW.findall(page)}
    return sorted(name for name in rows.keys() | settings.keys()
                  if name not in rows or name not in settings
                  or not is_true(rows[name], settings[name]))


def test_page_has_each_setting(settings):
    assert wrong_settings(PAGE, settings) == []


def test_page_has_each_unlisted_setting(settings):
    source = (ROOT / "server" / "machine" / "state" / "settings.c").read_text()
    known = set(re.findall(r'^    \{"([\w-]+)",', source, re.MULTILINE))
    section = PAGE.split("## Unlisted settings")[1].split("\n## ")[0]
    cells = re.findall(r"^\| (`.*?) \|", section, re.MULTILINE)
    assert set(re.findall(r"[\w-]+", " ".join(cells))) == known - settings.keys()


@pytest.mark.parametrize("old, new, wrong", [
    ("`voters` | 5 |", "`voters` | 3 |", ["voters"]),
    ("`voters` | 5 |", "`voters` | auto |", ["voters"]),
    ("| 1KiB | 8MiB |", "| 1KiB | 8GiB |", ["value-limit"]),
    ("| `voters` |", "| `electors` |", ["electors", "voters"]),
])
def test_wrong_row_is_found(settings, old, new, wrong):
    assert wrong_settings(PAGE.replace(old, new), settings) == wrong
