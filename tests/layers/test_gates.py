"""A version gate has a name in proto/gates.h. The gates of released versions keep their numbers."""

import os
import pathlib
import re

import pytest

ROOT = pathlib.Path(os.environ.get("KVD_SOURCE_DIR", pathlib.Path(__file__).parents[2]))
COMPARISON = r"version\w*(?:\([^()]*\))?\s*(?:[<>]=?|[=!]=)\s*"
ARGUMENT = r"(?:kv_redis_is_before|kv_machine_has)\([^(),]*,\s*"
CONSTANT = r"(?<!#define KV_MACHINE)_VERSION\s*=?\s*"
GATE = re.compile(rf"(?:{COMPARISON}|{ARGUMENT}|{CONSTANT})(\d\d?)u?\b")
LAST_VERSION_WITH_NUMBERS = 12
# Lower this count when a gate gets a name.
OLD_GATES = 136


def numbers_in(source):
    return [int(number) for number in GATE.findall(source)]


def test_a_new_gate_has_a_name():
    found = [(path.relative_to(ROOT).as_posix(), number)
             for top in ("proto", "server") for path in (ROOT / top).rglob("*.[ch]")
             for number in numbers_in(path.read_text())]
    assert [gate for gate in found if gate[1] > LAST_VERSION_WITH_NUMBERS] == []
    assert len(found) <= OLD_GATES, "name the new gate in enum kv_since (proto/gates.h)"


@pytest.mark.parametrize("source, numbers", [
    ("if (kv_machine_version(machine) >= 13)", [13]),
    ("settings->version < 13 ? a : b", [13]),
    ("kv_redis_is_before(call, 13)", [13]),
    ("kv_machine_has(machine, 13)", [13]),
    ("enum { COPIES_VERSION = 13 };", [13]),
    ("#define KV_MACHINE_VERSION 13u", []),
    ("kv_machine_has(machine, KV_SINCE_WHOLE_MULTI)", []),
])
def test_a_bare_number_is_found(source, numbers):
    assert numbers_in(source) == numbers
