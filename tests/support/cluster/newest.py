"""The newest releases of kvd's peers, from conda-forge. They are installed once, below build/."""

import fcntl
import shutil
import subprocess
from pathlib import Path

import pytest

from kvcluster import ROOT

VERSIONS = {"redis-server": "8.8", "valkey-server": "9.1", "kubernetes-server": "1.34",
            "kubernetes-client": "1.34", "kubernetes-helm": "4.2", "opentofu": "1.11",
            "terraform-provider-aws": "6.46", "rclone": "1.73"}


def program(package: str, name: str = "", version: str = "") -> Path:
    """Returns a program of the package, by default the one of its name. Skips the test on a host
    without micromamba."""
    version = version or VERSIONS[package]
    folder = ROOT / "build" / "newest"
    prefix = folder / f"{package}-{version}"
    folder.mkdir(parents=True, exist_ok=True)
    with open(folder / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (prefix / "complete").exists():
            if not shutil.which("micromamba"):
                pytest.skip(f"{package} {version} comes from conda-forge: micromamba is missing")
            shutil.rmtree(prefix, ignore_errors=True)
            subprocess.run(["micromamba", "create", "--yes", "--quiet", "--prefix", prefix,
                            "--override-channels", "--channel", "conda-forge",
                            f"{package}={version}"], check=True, stdin=subprocess.DEVNULL)
            (prefix / "complete").touch()
    return prefix / "bin" / (name or package)
