"""Programs from npm have the same result on redis-server and on three nodes behind HAProxy."""

import json
from pathlib import Path

import pytest

from node_package import pinned_modules, run

HERE = Path(__file__).parent


@pytest.mark.parametrize("name, project, result", [
    ("fetchSockets", "socketio", [3, 3, 3]),
    # One more pattern is of the main namespace.
    ("namespaces", "socketio", {"heard": ["/tenant0", "/tenant1099"], "patterns": 1101}),
    ("getWorkers", "redis_scripted", [6, 6, 6]),
], ids=["fetchSockets", "namespaces", "getWorkers"])
def test_a_node_program(port, name, project, result):
    modules = pinned_modules(HERE.parent / project / "package.json")
    printed = run(["node", "node_programs.js", name, str(port)], HERE / "programs",
                  NODE_PATH=str(modules))
    assert json.loads(printed) == result
