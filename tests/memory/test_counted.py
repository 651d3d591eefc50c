"""Counted memory is real memory (counted.py): each case on a state machine, and a seeded share on
nodes. test_counted_all.py has the rest."""

import pathlib
import re

import chance
import counted
import counted_cases
import pytest
from counted_cases import CASES, SHAPES, Case, KvdCase, RedisCase
from kvcluster import ROOT, kv

pytestmark = counted.SKIP

# Their cases run, and are refused. MIGRATE does not exist, and FUNCTION RESTORE is a library_load.
REFUSED_OF_REDIS = {"function|restore", "migrate"}
# These need a shard, a session, a user or a restore.
REFUSED_OF_KVD = {"link_publish", "move_step", "move_write", "shard_set", "restored", "role_delete",
                  "user_delete", "session_cancel", "session_close", "session_renew"}


def rows(path: str, pattern: str) -> set[str]:
    found = set(re.findall(pattern, (ROOT / path).read_text(), re.M))
    assert len(found) > 20
    return found


def test_each_write_of_the_tables_has_a_case_that_is_admitted() -> None:
    redis = rows("proto/redis/table.h", r'^ +X\("([^"]+)", -?\d+, "[\w-]+",[\s\\]+[^,]*\bWRITE\b')
    own = rows("proto/commands.h", r"^ +X\((\w+), \w+, (?:WRITE|TXN)")
    admitted = set()
    with counted.Probe() as probe:
        assert probe.fill(counted_cases.FILL, 8, SHAPES["short"])
        for case in CASES:
            if probe.attempt(case.request(8, SHAPES["short"])).code == kv.OK:
                words = re.split(r"[ (]", str(case))
                admitted |= {(type(case), words[0]), (type(case), "|".join(words[:2]))}
    assert {name for name in redis if (RedisCase, name) not in admitted} == REFUSED_OF_REDIS
    assert {name for name in own if (KvdCase, name) not in admitted} == REFUSED_OF_KVD


@pytest.mark.parametrize("shape", SHAPES)
def test_a_state_machine(shape: str) -> None:
    """Long names show most faults, so they get all cases."""
    share = CASES if shape == "names" else chance.seeded().sample(CASES, len(CASES) // 6)
    counted.check_on_a_machine(share, SHAPES[shape])


def one_of(pattern: str) -> Case:
    return chance.seeded().choice([case for case in counted.writes()
                                   if case.keys() and re.search(pattern, str(case))])


def test_nodes_with_packed_data(tmp_path: pathlib.Path) -> None:
    counted.check_on_nodes(tmp_path, one_of("^.unionstore .*@"), layouts=[True], share=1 / 8)


def test_nodes_with_large_requests(tmp_path: pathlib.Path) -> None:
    counted.check_on_nodes(tmp_path, one_of("<"), layouts=[False], share=1 / 32)
