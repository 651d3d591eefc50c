"""Makes the modules of tests/support importable by their names, also in child processes."""

import os
import pathlib
import sys

TESTS = pathlib.Path(__file__).parent
FOLDERS = [str(path) for top in ("support", "integration") for path in (TESTS / top).glob("*/")]
sys.path[:0] = FOLDERS
os.environ["PYTHONPATH"] = os.pathsep.join([*FOLDERS, *filter(None, [os.getenv("PYTHONPATH")])])
