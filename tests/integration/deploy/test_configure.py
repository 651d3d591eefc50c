"""Configuring refuses any libraft but the one that kvd was written for, and says why."""

import os
import re
import subprocess

import pytest

from kvcluster import KVD, ROOT


def configure(tmp_path, raft_version):
    (tmp_path / "raft.pc").write_text(f"Name: raft\nDescription: fake\nVersion: {raft_version}\nLibs: -lraft\n")
    return subprocess.run(["cmake", "-S", ROOT, "-B", tmp_path / "build", "-G", "Ninja"], capture_output=True, text=True,
                          env={**os.environ, "PKG_CONFIG_PATH": str(tmp_path)})


@pytest.mark.parametrize("version", ["0.15.0", "0.22.0"])
def test_old_libraft_is_refused(tmp_path, version):
    result = configure(tmp_path, version)
    message = " ".join(result.stderr.split())
    assert result.returncode != 0
    assert f"libraft {version} is too old" in message
    assert "acknowledged writes" in message and "deploy/deps" in message


@pytest.mark.parametrize("version", ["0.22.2", "0.23.0", "1.0"])
def test_newer_libraft_is_refused(tmp_path, version):
    """Its soname may be the same, and what it frees another's."""
    result = configure(tmp_path, version)
    message = " ".join(result.stderr.split())
    assert result.returncode != 0
    assert f"libraft {version} is too new" in message and "deploy/deps" in message


def test_libraft_is_part_of_the_program():
    program = KVD
    libraries = subprocess.run(["ldd", program], capture_output=True, text=True, check=True).stdout
    assert "libuv" in libraries and "libraft" not in libraries


def test_right_libraft_is_taken(tmp_path):
    result = configure(tmp_path, "0.22.1")
    assert result.returncode == 0, result.stderr


def unused(dependencies, lists):
    """Names of what is looked for and that nothing links."""
    names = re.findall(r"^ *pkg_check_modules\((\w+) .*IMPORTED_TARGET", dependencies, re.MULTILINE)
    assert names
    return [name for name in names if f"PkgConfig::{name}" not in lists]


def test_nothing_is_wanted_that_nothing_links():
    dependencies = (ROOT / "cmake" / "KvDependencies.cmake").read_text()
    folders = ["common", "tls", "proto", "raft", "server", "client", "tests"]
    lists = "".join(path.read_text() for folder in folders for path in (ROOT / folder).rglob("CMakeLists.txt"))
    assert unused(dependencies, lists) == []
    assert unused(dependencies + "pkg_check_modules(NOTHING IMPORTED_TARGET nothing)\n", lists) == ["NOTHING"]
