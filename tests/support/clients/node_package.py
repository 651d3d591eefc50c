"""Prepares client/node outside of the tree."""

import os
import shutil
import subprocess
from pathlib import Path

from kvcluster import ROOT

NPM_INSTALL = ["npm", "install", "--no-audit", "--no-fund", "--prefer-offline"]
TYPESCRIPT = ["typescript@5.6.3", "@types/node@18.19.50"]
TSC = "node_modules/.bin/tsc --strict --noEmit --module node16 --target es2022 --lib es2022".split()


def run(command: list, folder: Path, **environment: str) -> str:
    result = subprocess.run(command, cwd=folder, env={**os.environ, **environment},
                            capture_output=True, text=True, timeout=200)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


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
