"""The core of the client for Node.js, in simulated time."""

import re
from pathlib import Path

import pytest
from kvcluster import ROOT
from node_package import checkout, run


@pytest.fixture(scope="module")
def source(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return checkout(tmp_path_factory.mktemp("tree"))


def test_scenarios(source: Path) -> None:
    texts = [path.read_text() for path in (ROOT / "tests/scenarios").glob("*.txt")
             if path.name != "shards.txt"]
    titles = re.findall(r"^scenario .*", "".join(texts), re.M)
    report = run(["node", "test/scenarios.js"], source)
    assert titles and [title for title in titles if title not in report] == []


def test_core(source: Path) -> None:
    run(["node", "test/core.js"], source)
