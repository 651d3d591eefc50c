"""Counted memory is real memory (counted.py): all cases in all shapes, and each write on nodes."""

import pathlib

import counted
import pytest
from counted_cases import CASES, SHAPES, Case

pytestmark = counted.SKIP


@pytest.mark.parametrize("shape", SHAPES)
def test_a_state_machine(shape: str) -> None:
    counted.check_on_a_machine(CASES, SHAPES[shape])


@pytest.mark.parametrize("case", counted.writes(), ids=str)
def test_nodes(tmp_path: pathlib.Path, case: Case) -> None:
    counted.check_on_nodes(tmp_path, case)
