"""The client for Node.js has the version of the project."""

import json
import os
import pathlib

ROOT = pathlib.Path(os.environ.get("KVD_SOURCE_DIR", pathlib.Path(__file__).parents[2]))


def test_version() -> None:
    version = json.loads((ROOT / "client/node/package.json").read_text())["version"]
    assert f"project(kvd VERSION {version} " in (ROOT / "CMakeLists.txt").read_text(), \
        "give client/node/package.json the version of CMakeLists.txt"
