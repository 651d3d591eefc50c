"""A program may link libkv and the machine, and include the headers of both."""

import os
import pathlib
import subprocess
from typing import Iterable

ROOT = pathlib.Path(os.environ.get("KVD_SOURCE_DIR", pathlib.Path(__file__).parents[2]))
BUILD = pathlib.Path(os.environ.get("KVD_BUILD_DIR", ROOT / "build" / "dev"))

ARCHIVES = [BUILD / "client" / "libkv.a", BUILD / "server" / "libkvmachine.a"]


def complaints_of(command: list) -> str:
    result = subprocess.run([str(word) for word in command], capture_output=True, text=True)
    return result.stderr if result.returncode != 0 else ""


def link(archives: Iterable[pathlib.Path], folder: pathlib.Path) -> str:
    """Every object of the archives in one, with what the linker complains of."""
    return complaints_of(["ld", "-r", "--whole-archive", *archives, "-o", folder / "both.o"])


def include(headers: Iterable[pathlib.Path], folder: pathlib.Path) -> str:
    """All headers in one source, with what the compiler complains of."""
    source = folder / "both.c"
    source.write_text("".join(f'#include "{header}"\n' for header in headers))
    places = [ROOT, ROOT / "client" / "include", BUILD / "client" / "include", BUILD]
    # C23 allows a second definition of a struct, if it is equal.
    command = ["gcc", "-std=c11", "-D_POSIX_C_SOURCE=200809L", "-fsyntax-only", source]
    lua = subprocess.check_output(["pkg-config", "--cflags", "lua5.1"], text=True).split()
    return complaints_of(command + lua + [f"-I{place}" for place in places])


def test_functions_stand_once(tmp_path):
    assert link(ARCHIVES, tmp_path) == ""


def test_types_stand_once(tmp_path):
    headers = sorted((ROOT / "client" / "include" / "kv").glob("*.h"))
    headers += sorted((ROOT / "server" / "machine").rglob("*.h"))
    assert len(headers) > 40
    assert include(headers, tmp_path) == ""


def test_a_function_that_stands_twice_is_found(tmp_path):
    archives = []
    for name in ("a", "b"):
        (tmp_path / f"{name}.c").write_text("int kv_twice(void) { return 0; }\n")
        subprocess.run(["gcc", "-c", f"{name}.c"], cwd=tmp_path, check=True)
        subprocess.run(["ar", "rc", f"{name}.a", f"{name}.o"], cwd=tmp_path, check=True)
        archives.append(tmp_path / f"{name}.a")
    assert "kv_twice" in link(archives, tmp_path)


def test_a_type_that_stands_twice_is_found(tmp_path):
    headers = [tmp_path / "a.h", tmp_path / "b.h"]
    for header in headers:
        header.write_text("struct kv_twice {\n    int i;\n};\n")
    assert "kv_twice" in include(headers, tmp_path)
