"""deploy/deps: where it takes the backports suite from, and what it says to wrong usage."""

import os
import shutil
import subprocess

import pytest

from kvcluster import ROOT

DEPS = ROOT / "deploy" / "deps"


def print_backports(etc):
    return subprocess.run([DEPS, "--print-backports"], env={**os.environ, "KVD_DEPS_ETC": str(etc)},
                          capture_output=True, text=True)


@pytest.fixture
def etc(tmp_path):
    (tmp_path / "apt" / "sources.list.d").mkdir(parents=True)
    (tmp_path / "os-release").write_text('ID=debian\nVERSION_CODENAME=bookworm\n')
    return tmp_path


def stanza(result):
    assert result.returncode == 0, result.stderr
    return [line for line in result.stdout.splitlines() if not line.startswith("#")]


def test_deb822(etc):
    (etc / "apt/sources.list.d/debian.sources").write_text("""\
Types: deb
URIs: http://security.example/debian-security
Suites: bookworm-security
Components: main

# the release itself
Types: deb deb-src
URIs: http://mirror.example/debian
# a comment inside
Suites: bookworm bookworm-updates
Components: main contrib
Signed-By: /usr/share/keyrings/a.gpg
""")
    assert stanza(print_backports(etc)) == [
        "Types: deb", "URIs: http://mirror.example/debian", "Suites: bookworm-backports", "Components: main",
        "Signed-By: /usr/share/keyrings/a.gpg"]


def test_deb822_inline_key_and_case(etc):
    (etc / "apt/sources.list.d/debian.sources").write_text("""\
types: deb
uris: https://mirror.example/debian
suites: bookworm
components: main
architectures: amd64
signed-by:
 -----BEGIN PGP PUBLIC KEY BLOCK-----
 .
 abc=
 -----END PGP PUBLIC KEY BLOCK-----
""")
    lines = stanza(print_backports(etc))
    assert lines[-5:] == ["Signed-By:", " -----BEGIN PGP PUBLIC KEY BLOCK-----", " .", " abc=",
                          " -----END PGP PUBLIC KEY BLOCK-----"]
    assert "Architectures: amd64" in lines


def test_one_line(etc):
    (etc / "apt/sources.list").write_text("""\
# deb http://commented.example/debian bookworm main
deb-src http://source.example/debian bookworm main
deb http://security.example/debian-security bookworm-security main
deb [ arch=amd64,arm64 signed-by=/usr/share/keyrings/a.gpg ] http://mirror.example/debian bookworm contrib main # x
deb http://later.example/debian bookworm main
""")
    assert stanza(print_backports(etc)) == [
        "Types: deb", "URIs: http://mirror.example/debian", "Suites: bookworm-backports", "Components: main",
        "Architectures: amd64 arm64", "Signed-By: /usr/share/keyrings/a.gpg"]


def test_one_line_without_options_in_a_list_file(etc):
    (etc / "apt/sources.list.d/own.list").write_text("deb\thttp://mirror.example/debian  bookworm\tmain\n")
    assert "URIs: http://mirror.example/debian" in stanza(print_backports(etc))


def test_disabled_cdrom_and_foreign_files_are_passed_over(etc):
    sources = etc / "apt/sources.list.d"
    (etc / "apt/sources.list").write_text("deb cdrom:[Debian 12]/ bookworm main\n")
    (sources / "a.sources").write_text(
        "Enabled: no\nTypes: deb\nURIs: http://off.example/debian\nSuites: bookworm\nComponents: main\n")
    (sources / "b.sources").write_text(
        "Types: deb\nURIs: http://third.example/x\nSuites: bookworm\nComponents: tool\n")
    (sources / "c.sources.disabled").write_text(
        "Types: deb\nURIs: http://off.example/debian\nSuites: bookworm\nComponents: main\n")
    (sources / "d.sources").write_text(
        "Types: deb\nURIs: http://mirror.example/debian\nSuites: bookworm\nComponents: main\n")
    assert "URIs: http://mirror.example/debian" in stanza(print_backports(etc))


def test_own_file_is_not_its_own_source(etc):
    (etc / "apt/sources.list.d/kvd-backports.sources").write_text(
        "Types: deb\nURIs: http://stale.example/debian\nSuites: bookworm\nComponents: main\n")
    (etc / "apt/sources.list").write_text("deb http://mirror.example/debian bookworm main\n")
    assert "URIs: http://mirror.example/debian" in stanza(print_backports(etc))


def test_codename_comes_from_os_release(etc):
    (etc / "os-release").write_text('VERSION_CODENAME="trixie"\n')
    (etc / "apt/sources.list").write_text("deb http://mirror.example/debian trixie main\n")
    assert "Suites: trixie-backports" in stanza(print_backports(etc))


def test_no_mirror_is_an_error(etc):
    result = print_backports(etc)
    assert result.returncode == 1 and "no sources files" in result.stderr
    (etc / "apt/sources.list").write_text("deb http://mirror.example/debian bookworm-security main\n")
    result = print_backports(etc)
    assert result.returncode == 1 and "bookworm" in result.stderr and result.stdout == ""


# Stand-ins for the programs of other systems. None: it is missing.
SYSTEMS = {
    "ubuntu": {"apt-get": 'echo "$*" >"$HOME/changed"', "dpkg-query": "exit 1",
               "apt-cache": "echo 'libraft-dev | 0.11.3-1 | jammy/universe'"},
    "fedora": {},
    "alpine": {"bash": None},
    "mac": {"uname": "echo Darwin", "readlink": "exit 1"},
}


@pytest.mark.parametrize("system", SYSTEMS)
@pytest.mark.parametrize("script", ["deploy/up", "deploy/deps", "tests/run"])
def test_another_system_stays_as_it_is_and_learns_what_works(etc, system, script):
    (etc / "os-release").write_text("ID=ubuntu\nVERSION_CODENAME=jammy\n")
    (etc / "apt/sources.list").write_text("deb http://mirror.example/ubuntu jammy main\n")
    for folder in ("bin", "deploy", "tests"):
        (etc / folder).mkdir()
    for name in (script, "deploy/deps", "deploy/nodes.sh", "deploy/unsupported"):
        shutil.copy(ROOT / name, etc / name)
    usual = {name: f'exec {shutil.which(name)} "$@"' for name in
             "awk bash cat dirname grep id mkdir mktemp readlink sed sort tee tr uname".split()}
    for name, text in {**usual, **SYSTEMS[system]}.items():
        if text:
            (etc / "bin" / name).write_text(f"#!/bin/sh\n{text}\n")
            (etc / "bin" / name).chmod(0o755)
    before = set(etc.rglob("*"))
    result = subprocess.run([script], cwd=etc, capture_output=True, text=True,
                            env={"PATH": etc / "bin", "HOME": etc, "KVD_DEPS_ETC": etc})
    assert result.returncode == 1 and set(etc.rglob("*")) == before
    assert "docker compose -f deploy/docker-compose.yml up" in result.stderr
    assert ("deploy/portable/Dockerfile" in result.stderr) == (system != "mac")


@pytest.mark.parametrize("gcc, cmake, node, lacks", [
    ("16", "4.4.0", "v26.0.0", None), ("17.1", "4.10.1", "v100.1", None),
    ("12.2.0", "4.3.4", "v26.1", "GCC 16, CMake 4.4"), ("16", "5.0", "v24.9", "Node.js 26")])
def test_an_old_toolchain_is_named(tmp_path, gcc, cmake, node, lacks):
    for name, text in ("cc", gcc), ("cmake", f"cmake version {cmake}"), ("node", node):
        (tmp_path / name).write_text(f"#!/bin/sh\necho {text}\n")
        (tmp_path / name).chmod(0o755)
    result = subprocess.run([ROOT / "deploy/toolchain", "--check", "--test"], capture_output=True, text=True,
                            env={"PATH": f"{tmp_path}:/usr/bin:/bin"})
    assert result.returncode == (1 if lacks else 0)
    assert f"the PATH lacks {lacks}: " in result.stderr if lacks else not result.stderr


def test_autocrlf_leaves_the_scripts_alone(tmp_path):
    if not (ROOT / ".git").exists():
        pytest.skip("this tree is no clone")
    subprocess.run(["git", "-c", "core.autocrlf=true", "checkout-index", f"--prefix={tmp_path}/",
                    "deploy/deps"], cwd=ROOT, check=True)
    assert "ninja-build" in subprocess.check_output([tmp_path / "deploy/deps", "--list"], text=True)


def test_unknown_option_is_an_error():
    result = subprocess.run([DEPS, "--tset"], capture_output=True, text=True)
    assert result.returncode == 1 and "--tset" in result.stderr


def test_list_names_libraft_and_the_group():
    output = subprocess.run([DEPS, "--list", "--bench"], capture_output=True, text=True, check=True).stdout.split()
    assert "libraft-dev" in output and "ninja-build" in output and "etcd-server" in output and "docker.io" not in output


def test_what_runs_needs_no_libraft():
    output = subprocess.run([DEPS, "--list", "--runtime"], capture_output=True, text=True, check=True).stdout
    assert "libuv" in output and "libraft" not in output
