"""The console's endpoints and kvctl top show all shards and a running move."""

import json
import re
import signal

import pytest
from console_api import api, wire
from kvcluster import kv, wait_until
from kvctl_process import Staying, run
from shards import Shards, slot_of
from terminal import Terminal

TOP = "top", "--count=1", "--interval=10ms"


@pytest.fixture(scope="module")
def keys():
    return {}


@pytest.fixture(scope="module")
def shards(tmp_path_factory, keys):
    """Each has a key. That of shard 1 has been copied to shard 2, which hides it."""
    with Shards(tmp_path_factory.mktemp("shards"), 4, options=["--console-edit"]) as shards:
        for number, shard in shards.items():
            keys[number] = shards.key_on(number).encode()
            shard.must(put=kv.Put(key=keys[number], value=b"v"))
        shards.begin_move([slot_of(keys[1])], 2).copy()
        shards.tell()
        yield shards


def test_the_console_has_the_map(shards):
    rows = api(shards[3].leader(), "shards").json["shards"]
    assert [(row["slots"], row["shard"]["keys"], row["shard"]["move_target"]) for row in rows] == [
        (4096, "1", 2), (4096, "1", 2), (4096, "1", 0), (4096, "1", 0)]


def test_the_console_has_the_keys_that_are_served_here(shards, keys):
    node, own = shards[2].leader(), [wire(keys[2])]
    assert [pair["key"] for pair in api(node, "keys").json["range"]["kvs"]] == own
    assert [pair["key"] for pair in api(node, "search", pattern=b"*e*").json["kvs"]] == own
    revision = node.put(keys[2]).revision
    events = api(node, "watch", revision=revision).json["watch"]["events"]
    assert [event["kv"]["key"] for event in events] == own
    assert api(node, "prefixes").code == 200
    for name, body in ("key", None), ("versions", None), ("edit", b"x"), ("delete", b""):
        answer = api(node, name, body=body, key=keys[3], revision=1)
        assert (answer.code, answer.json["hint"]["shard"]) == (421, 3)
        assert f"slot {slot_of(keys[3])} " in answer.json["message"]


def test_top_asks_each_shard(shards):
    seen = json.loads(run(shards.endpoints(), *TOP, "--json", "--shard=3"))
    assert [(row["leader"], row["slots"], row["keys"]) for row in seen["shards"]] == [
        (shard.endpoints(), 4096, 1) for shard in shards.values()]
    assert seen["shards"][1]["move"] == {"source": 1, "target": 2, "slots": 1, "keys": 1}
    assert (seen["shard"], seen["nodes"][0]["address"]) == (3, shards[3].endpoints())
    text = run(shards.endpoints(), *TOP)
    assert text.count("moving 1 slot from shard 1 to shard 2: 1 of 1 keys\n") == 1


def test_top_counts_the_prefixes_of_its_shard(shards, keys, tmp_path):
    with Staying(shards[3].endpoints(), tmp_path, "top", "--interval=50ms", "--json") as top:
        def prefixes():
            for number in 4, 3:
                shards[number].must(put=kv.Put(key=keys[number]))
            return {row["prefix"] for line in top.lines() for row in json.loads(line)["prefixes"]}

        assert wait_until(prefixes, "changes are counted") == {keys[3].decode()}


def test_a_low_screen_keeps_the_shards_in_trouble(shards, tmp_path):
    shards[4].leader().signal(signal.SIGSTOP)
    script = f"stty cols 80 rows 11; kvctl {' '.join(TOP)}; echo END $?; read x"
    with Terminal(shards.endpoints(), tmp_path, "sh", "-c", script) as terminal:
        text = terminal.shows(r"END 0")
    shards.heal()
    assert re.findall(r"\n {4}(\d) ", text) == ["1", "2", "4"]
    assert re.search("4 does not answer.*and 1 more.*3 of 4 shards answer.*moving", text, re.S)
