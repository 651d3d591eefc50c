"""The programs of docs/guide/examples that end by themselves, run against a cluster of three."""

import subprocess

import pytest

from ended import SANITIZE
from examplecase import EXAMPLES, OUTPUT, STAYING, Programs

pytestmark = pytest.mark.skipif(bool(SANITIZE),
                                reason="a plain program cannot load a sanitized library")


@pytest.fixture(scope="module")
def programs(tmp_path_factory):
    return Programs(tmp_path_factory.mktemp("programs"))


def test_all_are_run():
    assert {path.stem for path in EXAMPLES.glob("*.c")} == set(OUTPUT) | STAYING


@pytest.mark.parametrize("name", OUTPUT)
def test_runs(cluster, programs, name):
    result = subprocess.run([programs.compile(name), cluster.endpoints()], capture_output=True, text=True, timeout=60)
    assert result.returncode == 0, result
    assert result.stdout == OUTPUT[name]
    assert result.stderr == ""
