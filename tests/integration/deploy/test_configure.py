"""Configuring refuses any libraft but the one that kvd was written for, and says why."""

import os
import re
import subprocess

import pytest

from kvcluster import KVD, ROOT


@pytest.fixture(scope="module")
def configure(tmp_path_factory):
    """All runs share one folder, so CMake tries the compiler once."""
    folder = tmp_path_factory.mktemp("configure")

    def run(raft_version):
        (folder / "raft.pc").write_text(
            f"Name: raft\nDescription: fake\nVersion: {raft_version}\nLibs: -lraft\n")
        command = ["cmake", "-S", ROOT, "-B", folder / "build", "-G", "Ninja", "-U", "*RAFT*"]
        return subprocess.run(command, capture_output=True, text=True,
                              env={**os.environ, "PKG_CONFIG_PATH": str(folder)})

    return run


@pytest.mark.parametrize("version", ["0.15.0", "0.22.0"])
def test_old_libraft_is_refused(configure, version):
    result = configure(version)
    message = " ".join(result.stderr.split())
    assert result.returncode != 0
    assert f"libraft {version} is too old" in message
    assert "acknowledged writes" in message and "deploy/deps" in message


@pytest.mark.parametrize("version", ["0.22.2", "0.23.0", "1.0"])
def test_newer_libraft_is_refused(configure, version):
    """Its soname may be the same, and what it frees another's."""
    result = configure(version)
    message = " ".join(result.stderr.split())
    assert result.returncode != 0
    assert f"libraft {version} is too new" in message and "deploy/deps" in message


def test_an_old_compiler_is_refused(tmp_path):
    result = subprocess.run(["cmake", "-S", ROOT, "-B", tmp_path, "-G", "Ninja", "-DCMAKE_C_COMPILER=/usr/bin/gcc"],
                            capture_output=True, text=True)
    assert result.returncode != 0 and "kvd needs GCC 16" in " ".join(result.stderr.split())


def test_libraft_is_part_of_the_program():
    libraries = subprocess.run(["ldd", KVD], capture_output=True, text=True, check=True).stdout
    assert "libuv" in libraries and "libraft" not in libraries


def test_right_libraft_is_taken(configure):
    result = configure("0.22.1")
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
