"""The Debian that tests make roots and images of, by this machine's own mirror."""

import contextlib
import os
import pathlib
import re
import shutil
import subprocess

import pytest

from kvcluster import ROOT

PROGRAMS = ("mmdebstrap", "unshare", "chroot", "ip", "tar", "git")
# This machine may reach conda-forge through a proxy that one of these has signed.
LOCAL_CAS = "/usr/local/share/ca-certificates"

# Mounts and processes of its own, which are gone when the script ends.
ENTER = """
root=$1
shift
mount --bind "$root" "$root"  # tests make namespaces there: / has to be a mount
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
mount --rbind /sys "$root/sys"
exec chroot "$root" /usr/bin/env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root \\
    LANG=C.UTF-8 DEBIAN_FRONTEND=noninteractive sh -euc "cd /src; $1"
"""


def own_mirror():
    """The mirror that this machine's packages come from, as deploy/deps finds it, or None."""
    output = subprocess.run(
        [ROOT / "deploy" / "deps", "--print-backports"], capture_output=True, text=True
    ).stdout
    match = re.search(r"^URIs:\s*(\S+)", output, re.MULTILINE)
    return match.group(1) if match else None


def micromamba():
    return shutil.which("micromamba") or pytest.skip("micromamba is missing")


def own_suite():
    release = pathlib.Path("/etc/os-release").read_text()
    return re.search(r'^VERSION_CODENAME="?(\w+)', release, re.MULTILINE)[1]


class Root:
    def __init__(self, folder):
        self.folder = folder

    def run(self, script, with_network=False):
        """Returns what the script printed; fails with its last lines if it fails."""
        network = [] if with_network else ["--net"]
        loopback = "" if with_network else "ip link set lo up"
        result = subprocess.run(
            ["unshare", "--mount", "--pid", "--fork", "--kill-child", *network]
            + ["bash", "-ec", loopback + ENTER, "enter", self.folder, script],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        assert result.returncode == 0, result.stdout[-8000:]
        return result.stdout

    def install_toolchain(self, options=""):
        shutil.copy(micromamba(), self.folder / "usr/local/bin")
        shutil.copytree(LOCAL_CAS, self.folder / LOCAL_CAS.lstrip("/"), dirs_exist_ok=True)
        self.run(f"update-ca-certificates; deploy/toolchain {options}", with_network=True)

    def copy_sources(self):
        command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
        names = subprocess.run(command, cwd=ROOT, check=True, capture_output=True, text=True).stdout
        there = "\0".join(name for name in names.split("\0") if name and (ROOT / name).is_file())
        with subprocess.Popen(["tar", "-c", "--null", "-T", "-"], cwd=ROOT, stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE) as pack:
            unpack = subprocess.Popen(["tar", "-x", "-C", self.folder / "src"], stdin=pack.stdout)
            pack.stdin.write(there.encode())
            pack.stdin.close()
            assert unpack.wait() == 0
        assert pack.returncode == 0


@contextlib.contextmanager
def new_root(folder, suite):
    """Makes a minimal root with an empty /src, and deletes it. Skips the test where it cannot."""
    for program in PROGRAMS:
        if not shutil.which(program):
            pytest.skip(f"{program} is not installed: deploy/deps --test --docker")
    if os.geteuid() != 0:
        pytest.skip("a root of another Debian needs root")
    mirror = own_mirror()
    if not mirror:
        pytest.skip("this machine has no Debian mirror to make the root from")
    try:
        command = ["mmdebstrap", "--quiet", "--variant=minbase", "--include=ca-certificates",
                   "--dpkgopt=force-unsafe-io"]
        made = subprocess.run([*command, suite, folder, mirror], capture_output=True, text=True)
        if made.returncode != 0:
            pytest.skip(f"no root of {suite} can be made: {made.stderr[-500:]}")
        shutil.copy("/etc/hosts", folder / "etc" / "hosts")
        (folder / "src").mkdir()
        yield Root(folder)
    finally:
        subprocess.run(["rm", "-rf", "--one-file-system", folder], check=True)
