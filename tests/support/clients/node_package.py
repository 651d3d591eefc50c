"""Prepares client/node outside of the tree."""

import os
import shutil
import subprocess
from pathlib import Path

from kvcluster import ROOT

NPM_INSTALL = ["npm", "install", "--no-audit", "--no-fund", "--prefer-offline"]


def run(command: list, folder: Path, **environment: str) -> str:
    result = subprocess.run(command, cwd=folder, env={**os.environ, **environment},
                            capture_output=True, text=True, timeout=200)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


def checkout(tree: Path) -> Path:
    """Returns a copy of client/node after `npm install`."""
    for folder in ("client/node", "proto", "tests/scenarios"):
        shutil.copytree(ROOT / folder, tree / folder,
                        ignore=shutil.ignore_patterns("node_modules", "generated", "*.tgz"))
    shutil.copy(ROOT / "LICENSE", tree)
    run(NPM_INSTALL, tree / "client/node")
    return tree / "client/node"
