"""The releases of etcd that can be installed. Each is installed once, below build/."""

import fcntl
import shutil
import subprocess

import pytest

import newest
from debian import own_mirror
from etcdapi import ETCD
from kvcluster import ROOT


def of_debian(suite, package="etcd-server", program="etcd"):
    """Unpacks a program of another Debian. It needs no library that this one lacks."""
    folder = ROOT / "build" / "newest" / f"{program}-{suite}"
    (folder / "lists" / "partial").mkdir(parents=True, exist_ok=True)
    with open(folder.parent / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / "complete").exists():
            mirror = own_mirror() or pytest.skip("this machine has no Debian mirror")
            keyring = "/usr/share/keyrings/debian-archive-keyring.gpg"
            (folder / "sources.list").write_text(f"deb [signed-by={keyring}] {mirror} {suite} main")
            apt = ["apt-get", "-qq", f"-oDir::Etc::SourceList={folder}/sources.list",
                   "-oDir::Etc::SourceParts=-", f"-oDir::State::Lists={folder}/lists",
                   f"-oDir::Cache={folder}/lists", "-oDir::State::Status=/dev/null"]
            subprocess.run([*apt, "update"], check=True)
            subprocess.run([*apt, "download", package], check=True, cwd=folder)
            subprocess.run(["dpkg-deb", "-x", max(folder.glob("*.deb")), folder], check=True)
            shutil.rmtree(folder / "lists")
            (folder / "complete").touch()
    return folder / "usr" / "bin" / program


# Each returns the server's program.
RELEASES = {"installed": lambda: ETCD,
            "conda-forge": lambda: newest.program("etcd", version="3.4.16"),
            "trixie": lambda: of_debian("trixie")}
