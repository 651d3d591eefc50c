"""The client for Node.js has the version of the project."""

import json
import os
import pathlib

ROOT = pathlib.Path(os.environ.get("KVD_SOURCE_DIR", pathlib.Path(__file__).parents[2]))


def test_version() -> None:
    version = json.loads((ROOT / "client/node/package.json").read_text())["version"]
    assert f"project(kvd VERSION {version} " in (ROOT / "CMakeLists.txt").read_text(), \
        "give client/node/package.json the version of CMakeLists.txt"


def test_the_manifest_for_installs_from_git_describes_the_same_package() -> None:
    package = json.loads((ROOT / "client/node/package.json").read_text())
    equal = "name", "version", "license", "engines", "dependencies"
    wanted = {key: package[key] for key in equal}
    wanted |= {key: f"client/node/{package[key]}" for key in ("main", "types")}
    wanted["files"] = [f"client/node/{folder}" for folder in package["files"]]
    root = json.loads((ROOT / "package.json").read_text())
    assert {key: root[key] for key in wanted} == wanted, "change package.json at the root too"
