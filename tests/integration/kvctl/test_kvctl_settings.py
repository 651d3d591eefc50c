"""kvctl config: names of values, the list of all settings, and the effects of a change."""

import json
import re

import pytest

from configcase import ctl
from kvcluster import ROOT, Cluster

EFFECT = re.compile(r"also changed (\S+) from \S+ to \S+: .*`kvctl config (set \S+ \S+)`")
KEPT_BY_THE_LEADER = {"epoch", "memory-room", "data-room"}


@pytest.fixture
def config(tmp_path):
    def run(line, code=0):
        result = ctl(cluster.endpoints(), "config", *line.split())
        assert result[0] == code, result
        return result[1:]

    with Cluster(tmp_path, nodes=1) as cluster:
        # A new cluster has its settings before its first write.
        cluster.kvctl("put", "first", "x")
        yield run


def values(config):
    return {setting["name"]: setting["value"]
            for setting in json.loads(config("list --all --json")[0])
            if setting["name"] not in KEPT_BY_THE_LEADER}


def test_values_have_names(config):
    for name, text, number in [("leader-leases", "on", 1), ("leader-leases", "OFF", 0),
                               ("redis-wide", "on", 1), ("short-history", "off", 0),
                               ("short-history", "on", 1), ("short-history", "auto", 2),
                               ("maxmemory-policy", "allkeys-lru", 1),
                               ("maxmemory-policy", "volatile-ttl", 7),
                               ("maxmemory-policy", "noeviction", 0),
                               ("etcd-value-limit", "2MiB", 2**21)]:
        output = config(f"set {name} {text}")[0]
        assert config(f"get {name}")[0] == f"{number}\n"
        assert output.split("\n")[1] == config(f"set {name} {number}")[0].split("\n")[1]
        assert output.split("\n")[1].startswith(f"{name}: {number} ")


def test_a_wrong_name_gets_the_right_ones(config):
    before = values(config)
    assert 'must be off, on, or a number, not "auto"' in config("set leader-leases auto", 1)[1]
    assert "volatile-ttl, or a number" in config("set maxmemory-policy lru", 1)[1]
    assert "must be a whole number" in config("set voters on", 1)[1]
    assert values(config) == before


def test_all_lists_every_setting(config):
    source = (ROOT / "server" / "machine" / "state" / "settings.c").read_text()
    listed, every = config("list")[0], config("list --all")[0]
    assert "short-history" not in listed and every.startswith(listed)
    assert (sorted(line.split()[0] for line in every.splitlines())
            == sorted(re.findall(r'^    \{"([\w-]+)",', source, re.MULTILINE)))


@pytest.mark.parametrize("name, value, moved", [
    ("history-bytes", "256MiB", {"history-share", "short-history"}),
    ("value-limit", "8MiB", {"etcd-value-limit"}),
    ("data-limit", "64GiB", {"history-bytes"}),
    ("history-age", "1h", set()),
])
def test_a_change_names_its_effects_and_the_way_back(config, name, value, moved):
    config("set data-limit 1GiB")
    before = values(config)
    output, errors = config(f"set {name} {value}")
    after = values(config)
    effects = dict(EFFECT.findall(errors))
    assert output.count("\n") == 2
    assert effects.keys() == moved == {key for key in after if after[key] != before[key]} - {name}
    assert not EFFECT.search(config(f"set {name} {value}")[1])
    for line in effects.values():
        config(line)
    assert values(config) == (before if moved else after)
