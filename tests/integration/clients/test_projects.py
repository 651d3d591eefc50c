"""An installation under a prefix that the system does not search, and projects that use it.

test_packages_source.py has the projects that compile libkv themselves.
"""

import json
import re
import subprocess

import pytest

import projects
from ended import SANITIZE
from kvcluster import BUILD, ROOT
from projects import VERSION, check_visit, needs_shared_libkv, run

pytestmark = pytest.mark.skipif(bool(SANITIZE),
                                reason="a plain program cannot load a sanitized library")


@pytest.fixture(scope="module")
def installation(tmp_path_factory):
    """The prefix, which was given as a relative path, and what the installation printed."""
    folder = tmp_path_factory.mktemp("installation")
    return folder / "opt", run("cmake", "--install", BUILD, "--prefix", "opt", cwd=folder)


@pytest.fixture(scope="module")
def prefix(installation):
    return installation[0]


def pkg_config(prefix, *options):
    (file,) = prefix.rglob("libkv.pc")
    return run("pkg-config", *options, "libkv", PKG_CONFIG_PATH=file.parent).split()


def test_pkg_config_after_the_printed_commands(installation, cluster, tmp_path):
    project = projects.copy("pkg-config", tmp_path)
    exports = "\n".join(re.findall(r"^ +(export .*)$", installation[1], re.MULTILINE))
    output = run("sh", "-ec", f"{exports}\nmake -s\n"
                 "command -v kvctl", cwd=project)
    assert output == f"{installation[0]}/bin/kvctl\n"
    for name, shared in (("visits", True), ("visits-static", False)):
        assert needs_shared_libkv(project / name) == shared
        check_visit(project / name, cluster)


def test_find_package_in_a_prefix_that_was_moved(prefix, cluster, tmp_path):
    moved = tmp_path / "moved"
    project = projects.copy("find-package", tmp_path)
    prefix.rename(moved)
    try:
        run("cmake", "-G", "Ninja", "-B", "build", f"-DCMAKE_PREFIX_PATH={moved}", cwd=project)
        run("cmake", "--build", "build", cwd=project)
        for name, shared in (("visits", True), ("visits-static", False)):
            assert needs_shared_libkv(project / "build" / name) == shared
            check_visit(project / "build" / name, cluster)
    finally:
        moved.rename(prefix)


def test_find_package_refuses_an_older_release(prefix, tmp_path):
    (tmp_path / "CMakeLists.txt").write_text(
        "cmake_minimum_required(VERSION 3.25)\nproject(p C)\nfind_package(kvd 1000 REQUIRED)\n")
    result = subprocess.run(["cmake", "-G", "Ninja", "-B", "b", f"-DCMAKE_PREFIX_PATH={prefix}"],
                            cwd=tmp_path, capture_output=True, text=True)
    assert result.returncode != 0 and f"version: {VERSION}" in result.stderr


def test_all_versions_are_that_of_the_project(prefix):
    assert pkg_config(prefix, "--modversion") == [VERSION]
    assert VERSION in run(prefix / "bin" / "kvd", "--version").split()
    releases = re.findall(r'"(\d+\.\d+)\.\d+"', (ROOT / "server/machine/state/state.c").read_text())
    assert releases[-1] == VERSION.rpartition(".")[0]


def test_the_archive_needs_only_what_pkg_config_names(prefix, tmp_path):
    (archive,) = prefix.rglob("libkv.a")
    libraries = [flag for flag in pkg_config(prefix, "--static", "--libs") if flag != "-lkv"]
    run("cc", "-shared", "-o", tmp_path / "all.so", "-Wl,--no-undefined,--whole-archive", archive,
        "-Wl,--no-whole-archive", *libraries)
    names = re.findall(r"^\w+ [A-Z] (\S+)$", run("nm", "--defined-only", archive), re.MULTILINE)
    assert "kv_put" in names and [name for name in names if not name.startswith("kv_")] == []


def test_each_function_has_its_c_name_in_cplusplus(prefix, tmp_path):
    (library,) = prefix.rglob("libkv.so")
    headers = sorted((prefix / "include" / "kv").iterdir())
    words = set(re.findall(r"\b(kv_\w+)\(", "".join(header.read_text() for header in headers)))
    names = sorted(words & set(re.findall(r" T (\w+)", run("nm", "--dynamic", library))))
    assert "kv_status_name" in names and "kv_put" in names
    source = [f"#include <kv/{header.name}>" for header in headers]
    source += [f"auto address_of_{name} = &{name};" for name in names] + ["int main() {}\n"]
    (tmp_path / "all.cpp").write_text("\n".join(source))
    run("c++", "-std=c++11", "-Wall", "-Wextra", "-Wpedantic", "-Werror", "all.cpp",
        *pkg_config(prefix, "--cflags", "--libs"), cwd=tmp_path)


def test_units_name_the_prefix_of_the_installation(prefix):
    for name, program in (("kvd", "bin/kvd"), ("kvd-backup", "libexec/kvd-backup")):
        unit = (prefix / "lib/systemd/system" / f"{name}.service").read_text()
        assert re.search(r"^ExecStart=(\S+)", unit, re.MULTILINE)[1] == f"{prefix}/{program}"
        user = re.search(r"^User=(.*)$", unit, re.MULTILINE)[1]
        assert f"\nu {user} " in (prefix / "lib/sysusers.d/kvd.conf").read_text()


def test_usr_needs_no_rpath(tmp_path):
    run("cmake", "--install", BUILD, "--prefix", "/usr", "--component", "libkv-dev",
        DESTDIR=tmp_path)
    assert pkg_config(tmp_path, "--variable=prefix") == ["/usr"]
    assert "rpath" not in " ".join(pkg_config(tmp_path, "--libs"))


def test_a_parent_project_keeps_its_own_choices(tmp_path):
    project = projects.copy("add-subdirectory", tmp_path)
    (project / "kvd").symlink_to(ROOT)
    run("cmake", "-G", "Ninja", "-B", "build", "-DBUILD_TESTING=ON", cwd=project,
        **projects.only_modules_of_libkv(tmp_path))
    build = project / "build"
    cache = (build / "CMakeCache.txt").read_text()
    assert "\nCMAKE_BUILD_TYPE:STRING=\n" in cache and "CMAKE_INSTALL_LIBDIR" not in cache
    assert not (build / "compile_commands.json").exists()
    assert not list(build.rglob("CTestTestfile.cmake"))
    commands = run("ninja", "-t", "commands", "all", cwd=build)
    assert "client/lib/core/session.c" in commands
    for foreign in (" -Wall", "-flto", "kvd/server/", "kvd/raft/", "kvctl", "kvd/tests/"):
        assert foreign not in commands
    (own,) = [entry["command"] for entry in json.loads(run("ninja", "-t", "compdb", cwd=build))
              if entry["file"].endswith("visits.cpp")]
    assert "_POSIX_C_SOURCE" not in own and "-fno-" not in own
    run("cmake", "--install", build, "--prefix", tmp_path / "prefix")
    assert not (tmp_path / "prefix").exists()
