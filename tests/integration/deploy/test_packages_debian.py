"""The packages of deploy/package, in new Debian roots that this test makes and deletes."""

import pathlib
import re
import shutil
import subprocess

import pytest

from debian import ROOT, new_root, own_suite
from projects import PROJECTS, VERSION, run

INSTALL = "apt-get install -q -y --no-install-recommends"

FUNCTIONS = """
until_true() { timeout 120 sh -c "until $1; do sleep 0.1; done" >/dev/null 2>&1; }
as_kvd="setpriv --reuid=kvd --regid=kvd --clear-groups"

# Starts the node as its unit does.
start_service() {
    $as_kvd $(sed -n 's/^ExecStart=//p' /usr/lib/systemd/system/kvd.service) 2>>/tmp/kvd.log &
    service=$!
    until_true "kvctl health" || { cat /tmp/kvd.log; false; }
}

start_node() {
    kvd --node-id=$1 --members=1=127.0.0.1:4711,2=127.0.0.1:4721,3=127.0.0.1:4731 \\
        --data-dir=/tmp/node$1 --client-listen=127.0.0.1:47${1}0 --peer-listen=127.0.0.1:47${1}1 \\
        --http-listen= --redis-listen= 2>>/tmp/node$1.log &
    echo $! >/tmp/node$1.pid
}

start_cluster() {
    for node in 1 2 3; do start_node $node; done
    export KVCTL_ENDPOINTS=127.0.0.1:4710,127.0.0.1:4720,127.0.0.1:4730
    until_true "kvctl health" || { cat /tmp/node?.log; false; }
}
set -x
"""

MAIN_JOB = """
rm -rf /tmp/node?
start_cluster
kvctl -t 60s put greeting hello
leader=$(kvctl -t 60s member list | sed -n 's/^node \\([0-9]*\\):.*leader$/\\1/p')
kill -9 $(cat /tmp/node$leader.pid)
wait $(cat /tmp/node$leader.pid) || true
test $(kvctl -t 60s get greeting) = hello
kvctl -t 60s put user/3 carol
start_node $leader
until_true "kvctl --endpoints 127.0.0.1:47${leader}0 health"
test $(kvctl -t 60s --endpoints 127.0.0.1:47${leader}0 get user/3) = carol
"""

# A root has no running systemd. This stand-in records the calls, and reports every unit as active.
FAKE_SYSTEMD = """
mkdir -p /run/systemd/system
printf '#!/bin/sh\\necho "$*" >>/tmp/systemctl.log\\n' >/usr/bin/systemctl
chmod +x /usr/bin/systemctl
"""


def build(folder, *options):
    """Returns the packages by their names without a number: kvd, libkv and libkv-dev."""
    output = run(ROOT / "deploy" / "package", "--no-install", "--output", folder, *options)
    paths = [pathlib.Path(line) for line in output.splitlines() if line.endswith(".deb")]
    return {re.sub(r"\d*_.*", "", path.name): path for path in paths}


def field(package, name):
    return run("dpkg-deb", "--field", package, name).strip()


def bring(root, packages):
    """Copies the packages into the root, and returns their paths there."""
    return {name: "/src/" + pathlib.Path(shutil.copy(path, root.folder / "src")).name
            for name, path in packages.items()}


@pytest.fixture(scope="module")
def packages(tmp_path_factory):
    return build(tmp_path_factory.mktemp("packages"))


@pytest.fixture(scope="module")
def root(tmp_path_factory, packages):
    """With the package kvd and its dependencies."""
    with new_root(tmp_path_factory.mktemp("roots") / "root", own_suite()) as root:
        root.run(f"apt-get update -q; {INSTALL} {bring(root, packages)['kvd']}", with_network=True)
        yield root


@pytest.mark.parametrize("words, complaint", [
    (["--arch", "vax"], "--arch vax: want amd64 or arm64"),
    (["--revision", "1 2"], "--revision 1 2: want a digit"),
    (["--output"], "--output needs a value"),
])
def test_wrong_usage(words, complaint):
    result = subprocess.run([ROOT / "deploy" / "package", *words], capture_output=True, text=True)
    assert result.returncode == 2 and complaint in result.stderr


def test_names_and_versions(packages):
    assert set(packages) == {"kvd", "libkv", "libkv-dev"}
    assert {field(package, "Version") for package in packages.values()} == {f"{VERSION}-1"}
    number = field(packages["libkv"], "Package").removeprefix("libkv")
    assert f"/libkv.so.{number} -> " in run("dpkg-deb", "--contents", packages["libkv"])
    depends = field(packages["kvd"], "Depends")
    assert "libuv1" in depends and "libraft" not in depends


def test_files_are_where_debian_looks_for_them(packages):
    names = run("dpkg-deb", "--contents", packages["kvd"]).split()
    for name in ("man/man1/kvctl.1.gz", "man/man5/kvd.yaml.5.gz", "man/man8/kvd.8.gz",
                 "bash-completion/completions/kvctl", "zsh/vendor-completions/_kvctl",
                 "fish/vendor_completions.d/kvctl.fish"):
        assert f"./usr/share/{name}" in names


def test_lintian_finds_no_error(packages):
    if not shutil.which("lintian"):
        pytest.skip("lintian is not installed")
    run("lintian", "--allow-root", "--fail-on", "error", *packages.values())


def test_the_installation_starts_nothing(root):
    assert root.run("stat -c '%U:%G %a' /var/lib/kvd; ls -A /var/lib/kvd") == "kvd:kvd 700\n"
    assert not list((root.folder / "etc").rglob("kvd.service"))


def test_main_job(root):
    root.run(FUNCTIONS + MAIN_JOB)


def test_projects_build_with_libkv_dev(root, packages):
    there = bring(root, packages)
    root.run(f"{INSTALL} {there['libkv']} {there['libkv-dev']} g++ make cmake", with_network=True)
    shutil.copytree(PROJECTS, root.folder / "src" / "projects")
    output = root.run(FUNCTIONS + """
        cd projects
        make -C pkg-config
        cmake -S find-package -B find-package/build
        cmake --build find-package/build
        rm -rf /tmp/node?
        start_cluster
        for program in pkg-config/visits find-package/build/visits; do
            $program $KVCTL_ENDPOINTS
            $program-static $KVCTL_ENDPOINTS
        done""")
    assert re.findall(r"^visit (\d)$", output, re.MULTILINE) == ["1", "2", "3", "4"]


def test_upgrade_removal_and_purge_keep_the_data(root, packages, tmp_path):
    first = bring(root, packages)["kvd"]
    second = bring(root, build(tmp_path, "--revision", "2"))["kvd"]
    output = root.run(FUNCTIONS + FAKE_SYSTEMD + f"""
        echo 'log-level: warn' >>/etc/kvd/kvd.yaml
        enabled=/etc/systemd/system/multi-user.target.wants/kvd.service
        mkdir -p $(dirname $enabled)
        ln -s /usr/lib/systemd/system/kvd.service $enabled
        start_service
        kvctl put greeting hello

        dpkg --install {second}
        test $(dpkg-query -W -f '${{Version}}' kvd) = {VERSION}-2
        test "$(grep -Ew 'stop|start|restart|enable' /tmp/systemctl.log)" \\
            = 'try-restart kvd-shard-controller.service'
        test -L $enabled
        kvctl put during upgrade
        kill $service; wait $service
        start_service
        test $(kvctl get greeting) = hello
        kill $service; wait $service

        dpkg --remove kvd
        grep 'stop.* kvd.service' /tmp/systemctl.log
        test ! -e /usr/bin/kvd
        grep -x 'log-level: warn' /etc/kvd/kvd.yaml
        dpkg --purge kvd
        test ! -e /etc/kvd
        test ! -L $enabled

        dpkg --install {first}
        start_service
        test $(kvctl get greeting) = hello
        test $(kvctl get during) = upgrade""")
    assert "kvctl cluster restart" in output and "/var/lib/kvd is kept" in output


def test_arm64_runs_the_main_job(tmp_path):
    if run("dpkg", "--print-architecture") != "amd64\n":
        pytest.skip("this test cross-compiles on amd64")
    packages = build(tmp_path, "--arch", "arm64")
    assert [field(package, "Architecture") for package in packages.values()] == ["arm64"] * 3
    assert "/aarch64-linux-gnu/libkv.a" in run("dpkg-deb", "--contents", packages["libkv-dev"])
    # Unpacked, and not installed: systemd-sysusers for arm64 does not run here.
    libraries = re.findall(r"\blib[\w.+-]+", field(packages["kvd"], "Depends"))
    with new_root(tmp_path / "root", own_suite()) as root:
        root.run(f"""
            dpkg --add-architecture arm64
            apt-get update -q
            {INSTALL} qemu-user {' '.join(f'{name}:arm64' for name in libraries)}
            dpkg-deb --extract {bring(root, packages)['kvd']} /arm64
            for name in kvd kvctl; do
                printf '#!/bin/sh\\nexec qemu-aarch64 /arm64"$0" "$@"\\n' >/usr/bin/$name
                chmod +x /usr/bin/$name
            done""", with_network=True)
        root.run(FUNCTIONS + MAIN_JOB)
