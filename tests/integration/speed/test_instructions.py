"""The release build needs no more instructions for a request than tests/bench/data records."""

import json
import subprocess

import pytest

from kvcluster import ROOT


@pytest.fixture(scope="module", autouse=True)
def release():
    subprocess.run(["cmake", "--preset", "release"], cwd=ROOT, check=True)
    subprocess.run(["cmake", "--build", "build/release", "--target", "kvd"], cwd=ROOT, check=True)


def check(*options):
    result = subprocess.run([ROOT / "tests/bench/instructions", "--check", *options],
                            capture_output=True, text=True)
    if result.returncode == 77:
        pytest.skip(result.stdout.strip())
    print(result.stdout, result.stderr)
    return result


def test_no_row_has_grown():
    assert check().returncode == 0


def test_a_grown_row_fails(tmp_path):
    recorded = json.loads((ROOT / "tests/bench/data/instructions.json").read_text())
    lower = {compiler: {"INCR": counts["INCR"] * 0.9} for compiler, counts in recorded.items()}
    (tmp_path / "counts").write_text(json.dumps(lower))
    result = check("--counts", tmp_path / "counts", "INCR")
    assert result.returncode == 1
    assert "more instructions than recorded: INCR" in result.stdout
