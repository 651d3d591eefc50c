"""docs/guide/redis.md names each parameter that CONFIG SET accepts without an effect."""

import fnmatch
import re

import redis

from kvcluster import ROOT

SOURCE = (ROOT / "proto/redis/admin/config.c").read_text()
KINDS = dict(re.findall(r'\{"([a-z0-9-]+)",\s+"[^"]*",\s+([A-Z_]+)\}', SOURCE))
PAGE = (ROOT / "docs/guide/redis.md").read_text()


def in_row(beginning):
    [row] = re.findall(rf"^\| {beginning}.*", PAGE.split("## CONFIG SET\n")[1], re.MULTILINE)
    return set(re.findall(r"`(.+?)`", row))


def of_kinds(*kinds):
    return {name for name, kind in KINDS.items() if kind in kinds}


def test_the_guide_has_the_lists_of_the_code():
    remembered = re.search(r"/\* Remembered by the node, without effect.*?\*/(.*?)\n    /\*",
                           SOURCE, re.DOTALL)[1]
    ignored = of_kinds(*re.findall(r"([A-Z_]+),", remembered))
    fixed = of_kinds("FIXED", "PASSWORD", "CONNECTIONS", "PORT")
    assert in_row("none, though the answer is OK") == ignored
    assert in_row("none; all values but one") == fixed
    effective = {name for pattern in in_row("on the cluster or the node")
                 for name in fnmatch.filter(KINDS, pattern)}
    assert effective == set(KINDS) - ignored - fixed


def test_a_node_has_just_these_parameters(kvd):
    with redis.Redis(*kvd) as client:
        values = client.config_get("*")
        assert set(values) == set(KINDS)
        for name in in_row("none, though the answer is OK") | in_row("none; all values but one"):
            assert client.config_set(name, values[name]), name
