"""The routers of libkv, Python and Node.js play tests/scenarios/shards.txt, and compare slots."""

import os
import re

import pytest
from kvcluster import BUILD, ROOT
from node_package import checkout
from played_shards import Scene, pb
from router_drivers import PythonDriver, process_driver
from shards import slot_set

LIBRARIES = ["libkv", "python", "node"]
SEEDS = range(20 if os.environ.get("KV_LONG") else 1)


@pytest.fixture(scope="module")
def drivers(tmp_path_factory):
    script = checkout(tmp_path_factory.mktemp("tree")) / "test/router_driver.js"
    with process_driver(f"{BUILD}/tests/kv_router_driver") as libkv:
        with process_driver("node", script) as node:
            yield {"libkv": libkv, "python": PythonDriver(), "node": node}


def scenarios():
    found = []
    lines = (ROOT / "tests/scenarios/shards.txt").read_text().splitlines()
    for number, line in enumerate(lines, 1):
        if line.startswith("scenario "):
            found.append((line.removeprefix("scenario "), []))
        elif line and not line.startswith("#"):
            found[-1][1].append((number, line))
    for title, steps in found:
        faults = re.search(r"\{(.*)\}", title)
        for fault in faults[1].split(", ") if faults else [""]:
            yield pytest.param([(number, line.replace("{}", fault)) for number, line in steps],
                               id=re.sub(r"\{.*\}", fault, title))


def play(scene, steps):
    for number, line in steps:
        try:
            scene.play(line)
        except AssertionError as error:
            raise AssertionError(f"line {number}, seed {scene.seed}: {line}: {error}") from error


@pytest.mark.parametrize("steps", scenarios())
@pytest.mark.parametrize("library", LIBRARIES)
def test_scenario(drivers, library, steps):
    for seed in SEEDS:
        play(Scene(library, drivers[library], seed), steps)


@pytest.mark.parametrize("text", [
    "add b; result OK value=2", "add b; result none", "add b; result MOVED", "add b; A got b",
    "add b; B got nothing", "watch k; hears <1>", "range; keys k 1; result OK count=0"])
def test_a_wrong_scenario_fails_at_its_last_step(text):
    steps = list(enumerate(text.split("; "), 1))
    with pytest.raises(AssertionError, match=f"^line {len(steps)},"):
        play(Scene("python", PythonDriver()), steps)


def fill(message, name_of, depth=3):
    """Gives each field of bytes a name, also in nested messages."""
    message.SetInParent()
    for field in message.DESCRIPTOR.fields:
        value, is_list = getattr(message, field.name), field.label == field.LABEL_REPEATED
        if field.type == field.TYPE_BYTES and field.name not in ("slots", "end"):
            name = name_of(field.name).encode()
            value.append(name) if is_list else setattr(message, field.name, name)
        elif field.message_type is pb.Request.DESCRIPTOR and is_list:
            fill(value.add().get, name_of)
        elif field.message_type and depth:
            fill(value.add() if is_list else value, name_of, depth - 1)


def requests_of_each_row():
    rows = re.findall(r"^ +X\((\w+),", (ROOT / "proto/commands.h").read_text(), re.M)
    assert set(rows) == {f.name for f in pb.Request.DESCRIPTOR.oneofs_by_name["command"].fields}
    for row in rows:
        for pattern in "%s", "{tag}%s", "home/%s":
            request = pb.Request()
            fill(getattr(request, row), pattern.__mod__)
            yield request


def special_requests():
    names = [b"", b"k", b"{a}b", b"{}{a}", b"a{", b"}{b}", b"{{c}}", b"home", b"home/{a}", b"\xff",
             b"{a}*", b"home/*"]
    ranges = [{"start": name, "special": special}
              for name in names for special in pb.KeyRange.Special.values()]
    ranges += [{"start": start, "end": end} for start, end in [
        (b"a", b"a\0"), (b"a", b"b"), (b"{a}", b"{a~"), (b"{a}1", b"{a}2"), (b"{a}", b"{b}"),
        (b"home/", b"home0"), (b"home/\xff", b"home0"), (b"home/", b"home1")]]
    ranges += [{"special": "ALL", "slots": slot_set([9000, 9001])},
               {"special": "ALL", "served_slots": True}]
    for name in names[1:]:
        yield pb.Request(get={"key": name})
        yield pb.Request(publish={"topic": name, "transient": True})
        yield pb.Request(subscribe={"topic": name, "pattern": b"*" in name})
    for keys in ranges:
        yield pb.Request(range={"range": keys})
        yield pb.Request(delete={"ranges": [keys]})
    yield pb.Request(script={"text": b"return 1"})
    yield pb.Request(script={"keys": [b"k"], "database": 1})
    yield pb.Request(database_swap={"first": 1, "second": 2})
    yield pb.Request(list_pop={"keys": [b"k"]})
    yield pb.Request(txn={"otherwise": [{"txn": {"then": [{"get": {"key": b"k"}}]}}]})
    yield pb.Request(txn={"then": [{"lease_revoke": {"lease_id": 1}}]})
    yield pb.Request(put={"key": b"k"}, session={"session_id": 1, "sequence": 1})


def test_all_routers_find_the_same_slot(drivers):
    """libkv has the server's code for that. A request that all shards refuse may go to any."""
    for library, driver in drivers.items():
        play(Scene(library, driver), enumerate(["get a", "result OK"]))
    differences, unchecked = [], {r.WhichOneof("command") for r in requests_of_each_row()}
    for request in *requests_of_each_row(), *special_requests():
        name, packed = request.WhichOneof("command"), request.SerializeToString().hex()
        found = [drivers[library]("slot", packed)[0].split()[1] for library in LIBRARIES]
        if found[0] != "refused":
            unchecked.discard(name)
            wanted = ["none", "every", "every"] if name == "script_exists" else [found[0]] * 3
            differences += [f"{' '.join(str(request).split()):.200}: {found}"] * (found != wanted)
    assert not differences, "\n".join(differences)
    assert not unchecked
