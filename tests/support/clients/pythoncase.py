"""Makes the Python client of this tree importable, here and in the programs that a test starts."""

import os
import pathlib
import sys

ROOT = pathlib.Path(os.environ.get("KVD_SOURCE_DIR", pathlib.Path(__file__).parents[3]))
PROJECT = ROOT / "client" / "python"

sys.path.insert(0, str(PROJECT))

import kvd  # noqa: E402

__all__ = ["PROJECT", "ROOT", "kvd"]
