"""Each planted fault of tests/break applies to the sources as they are."""

import os
import pathlib
import re
import subprocess

ROOT = pathlib.Path(os.environ.get("KVD_SOURCE_DIR", pathlib.Path(__file__).parents[2]))


def applies(patch: pathlib.Path) -> bool:
    return subprocess.run(["git", "apply", "--check", patch], cwd=ROOT).returncode == 0


def test_each_patch_applies() -> None:
    patches = sorted((ROOT / "tests" / "break").rglob("*.patch"))
    assert len(patches) > 100
    assert [patch.name for patch in patches if not applies(patch)] == [], \
        "write these again: docs/internals/testing.md, Planted faults"


def test_a_stale_patch_is_seen(tmp_path: pathlib.Path) -> None:
    text = (ROOT / "tests" / "break" / "raft" / "applied-twice.patch").read_text()
    (tmp_path / "stale.patch").write_text(text.replace("\n-    r->", "\n-    other->"))
    assert not applies(tmp_path / "stale.patch")


def test_each_patch_names_tests_that_exist():
    files = {"ctest": "{}/**/{}.c", "pytest": "{}/**/test_{}.py"}
    missing = [
        f"{patch.name}: {kind} {folder}/{name}"
        for patch in sorted((ROOT / "tests" / "break").rglob("*.patch"))
        for kind, folder, name in re.findall(r"^Found-by: (ctest|pytest) (\w+)/(\w+)",
                                             patch.read_text(), re.MULTILINE)
        if not any((ROOT / "tests").glob(files[kind].format(folder, name)))
    ]
    assert not missing
