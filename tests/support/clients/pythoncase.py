"""Makes the Python client of this tree importable, here and in the programs that a test starts."""

import sys

from kvcluster import ROOT

PROJECT = ROOT / "client" / "python"

sys.path.insert(0, str(PROJECT))

import kvd  # noqa: E402

__all__ = ["PROJECT", "ROOT", "kvd"]
