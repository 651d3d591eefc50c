"""The Python programs of docs/guide/examples that end say what their twins in C say.

test_packages_python.py runs those that keep running.
"""

import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from examplecase import EXAMPLES, OUTPUT
from kvcluster import PATIENCE_S, Cluster
from pythoncase import PROJECT

# Each warning is an error, but for those that Debian 13's protobuf causes when it is imported.
WARNINGS = ["-Werror", "-Wignore:Type google.protobuf", "-Wignore:datetime.datetime.utcfrom"]


def run(name, endpoints):
    return subprocess.run(
        [sys.executable, "-B", *WARNINGS, EXAMPLES / f"{name}.py", endpoints],
        capture_output=True,
        text=True,
        timeout=2 * PATIENCE_S,
        env={"PYTHONPATH": str(PROJECT)},
    )


@pytest.fixture(scope="module")
def results(tmp_path_factory):
    """The others run while session_store waits for its expiries."""
    with Cluster(tmp_path_factory.mktemp("cluster"), nodes=1) as cluster:
        with ThreadPoolExecutor(2) as pool:
            yield {name: pool.submit(run, name, cluster.endpoints()) for name in OUTPUT}


def test_every_example_exists_in_both_languages():
    without_twin = {"config_watch", "load_dynamodb_export"}
    in_python = {path.stem for path in EXAMPLES.glob("*.py")} - without_twin
    assert in_python == {path.stem for path in EXAMPLES.glob("*.c")}


@pytest.mark.parametrize("name", OUTPUT)
def test_runs(results, name):
    if name == "feature_flags":
        pytest.importorskip("xxhash", reason="python3-xxhash is missing: deploy/deps --test")
    result = results[name].result()
    assert (result.returncode, result.stdout, result.stderr) == (0, OUTPUT[name], "")
