"""Prepares client/node outside of the tree."""

import fcntl
import hashlib
import os
import shutil
import subprocess
from pathlib import Path

from kvcluster import ROOT

NPM_INSTALL = ["npm", "install", "--no-audit", "--no-fund", "--prefer-offline"]
TYPESCRIPT = ["typescript@7.1.2", "@types/node@26.6.13"]
TSC = "node_modules/.bin/tsc --strict --noEmit --module node20 --target esnext --lib esnext".split()


def run(command: list, folder: Path, **environment: str) -> str:
    result = subprocess.run(command, cwd=folder, env={**os.environ, **environment},
                            capture_output=True, text=True, timeout=200)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


def pinned_modules(pins: Path) -> Path:
    """Returns the folder with the packages of a package.json, installed once below build/."""
    folder = ROOT / "build" / "npm" / hashlib.sha256(pins.read_bytes()).hexdigest()[:12]
    folder.mkdir(parents=True, exist_ok=True)
    with open(folder / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / "complete").exists():
            shutil.copy(pins, folder)
            subprocess.run([*NPM_INSTALL, "--ignore-scripts"], cwd=folder, check=True)
            (folder / "complete").touch()
    return folder / "node_modules"


def link_modules(project: Path, folder: Path) -> None:
    """Gives the folder the packages of the project's package.json."""
    (folder / "node_modules").symlink_to(pinned_modules(project / "package.json"))


def copy_sources(tree: Path) -> None:
    for folder in ("client/node", "proto", "tests/scenarios"):
        shutil.copytree(ROOT / folder, tree / folder,
                        ignore=shutil.ignore_patterns("node_modules", "generated", "*.tgz"))
    for name in "LICENSE", "README.md", "package.json", ".gitignore":
        shutil.copy(ROOT / name, tree)


def checkout(tree: Path) -> Path:
    """Returns a copy of client/node after `npm install`."""
    copy_sources(tree)
    run(NPM_INSTALL, tree / "client/node")
    return tree / "client/node"
