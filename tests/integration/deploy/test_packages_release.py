"""deploy/release in a clone of HEAD. Each artifact is then used as the manual says."""

import os
import re
import shutil
import subprocess
import sys

import pytest

import newest
from debian import own_mirror
from foreign import Foreign
from kvcluster import ROOT
from test_compose import docker, make_base_image  # noqa: F401
from test_portable import TestAnyArchitecture  # noqa: F401

VERSION = re.search(r"project\(kvd VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]


def output(*command, **options):
    return subprocess.check_output(command, text=True, **options)


@pytest.fixture(scope="module")
def environment(docker, tmp_path_factory):  # noqa: F811
    """Has the daemon's own client, and otherwise the programs of the PATH."""
    make_base_image(docker)
    first = tmp_path_factory.mktemp("bin")
    (first / "docker").symlink_to(shutil.which("docker", path=docker.environment["PATH"]))
    helm = newest.program("kubernetes-helm", "helm")
    return {**os.environ, "DOCKER_HOST": docker.environment["DOCKER_HOST"],
            "DEBIAN_MIRROR": own_mirror(), "KUBECONFIG": os.devnull,
            "PATH": f"{first}:{os.environ['PATH']}:{helm.parent}"}


def clone_to(folder):
    output("git", "clone", "--quiet", ROOT, folder / "a clone")
    return folder / "a clone"


@pytest.fixture(scope="module")
def made(environment, tmp_path_factory):
    clone = clone_to(tmp_path_factory.mktemp("release"))
    (clone / "client/python/kvd/stray.py").touch()
    printed = output(clone / "deploy/release", env=environment).splitlines()
    folder = clone / f"build/kvd-{VERSION}"
    assert sorted(printed) == sorted(map(str, folder.iterdir()))
    return folder


def test_each_artifact_has_the_version_and_a_checksum(made):
    checked = output("sha256sum", "--check", "SHA256SUMS", cwd=made).splitlines()
    assert len(checked) == len(list(made.iterdir())) - 1 == 10
    assert all(VERSION in line for line in checked)


def test_debian_package(made, tmp_path):
    output("dpkg-deb", "--extract", *made.glob("kvd_*.deb"), tmp_path)
    assert VERSION in output(tmp_path / "usr/bin/kvd", "--version")
    assert (tmp_path / "usr/share/doc/kvd/source/proto/kv.proto").exists()


@pytest.fixture(scope="module")
def host(made, tmp_path_factory):
    return Foreign(tmp_path_factory.mktemp("root"), *made.glob("*-linux-*"))


def test_the_lgpl_libraries_have_their_source(made, host):
    listed = output("tar", "-t", "-f", made / f"kvd-{VERSION}-library-sources.tar")
    table = (host.folder / "licenses/libraries.tsv").read_text()
    versions = dict(re.findall(r"(\S+)=(\S+)", table))
    for name in ("glibc", "systemd", "raft"):
        assert f"/{name}_{versions[name]}.dsc" in listed and re.search(rf"/{name}_.*orig", listed)


def test_image(made, environment):
    output("docker", "rmi", f"kvd:{VERSION}", env=environment)
    output("docker", "load", "-i", *made.glob("kvd-image-*"), env=environment)
    assert VERSION in output("docker", "run", "--rm", "--pull=never", f"kvd:{VERSION}", "--version",
                             env=environment)


def test_chart(made, environment):
    text = output("helm", "template", "kvd", made / f"kvd-chart-{VERSION}.tgz", "--set",
                  "image.repository=kvd,monitoring.prometheusRule=true", env=environment)
    assert f"kvd:{VERSION}" in text and "KvdNoLeader" in text


def test_wheel(made, tmp_path):
    output(sys.executable, "-m", "pip", "install", "--no-index", "--no-deps", "--target", tmp_path,
           *made.glob("*.whl"))
    assert VERSION in output(sys.executable, "-c", "import kvd; print(kvd.__version__)",
                             cwd=tmp_path)
    assert not (tmp_path / "kvd/stray.py").exists()


def test_npm_package(made, tmp_path):
    (tmp_path / "package.json").write_text("{}")
    output("npm", "install", "--no-audit", made / f"kvd-npm-{VERSION}.tgz", cwd=tmp_path)
    assert output("node", "-p", "typeof require('kvd').Client", cwd=tmp_path) == "function\n"


def test_a_changed_tree_and_another_version_leave_nothing(environment, tmp_path):
    def refusal():
        done = subprocess.run([clone / "deploy/release", "--output", tmp_path / "out"],
                              env=environment, capture_output=True, text=True)
        assert done.returncode == 1 and list(tmp_path.iterdir()) == [clone]
        return done.stderr

    clone = clone_to(tmp_path)
    (clone / "client/python/kvd/version.py").write_text('__version__ = "0.0.1"\n')
    assert "commit or stash" in refusal()
    output("git", "-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "-am", "x",
           cwd=clone)
    assert "the wheel failed" in refusal()
