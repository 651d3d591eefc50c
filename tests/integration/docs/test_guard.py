"""The statistics of tests/bench/guard, on figures with seeded noise."""

import collections
import importlib.util
import pathlib
import random

import pytest

PATH = pathlib.Path(__file__).resolve().parents[2] / "bench" / "paired.py"
spec = importlib.util.spec_from_file_location("paired", PATH)
paired = importlib.util.module_from_spec(spec)
spec.loader.exec_module(paired)


def ratios(factor):
    """200 comparisons. The host drifts by 30 %, a run varies by 5 %, and one run is disturbed."""
    for seed in range(200):
        draw = random.Random(seed)
        host = [draw.lognormvariate(10, 0.3) for _ in range(20)]
        old = [speed * draw.lognormvariate(0, 0.05) for speed in host]
        new = [speed * draw.lognormvariate(0, 0.05) * factor for speed in host]
        draw.choice([old, new])[0] /= 3
        yield paired.ratio(old, new)


def verdicts(factor, more_is_faster=True):
    return collections.Counter(ratio.verdict(more_is_faster) for ratio in ratios(factor))


def test_equal_builds_get_no_verdict():
    assert verdicts(1)["within noise"] >= 196


def test_a_tenth_is_found():
    assert verdicts(0.9)["slower"] >= 190
    assert verdicts(1 / 0.9)["faster"] >= 190
    assert verdicts(1 / 0.9, more_is_faster=False)["slower"] >= 190
    assert verdicts(0.9, more_is_faster=False)["faster"] >= 190


def test_the_interval_holds_the_true_ratio():
    assert sum(ratio.low <= 0.8 <= ratio.high for ratio in ratios(0.8)) >= 195


def test_a_steady_hundredth_is_no_difference():
    assert paired.ratio([100] * 20, [99] * 20).verdict(True) == "within noise"


def test_critical_sums_are_those_of_the_tables():
    assert [paired.critical_sum(n) for n in (7, 8, 10, 20, 30)] == [-1, 0, 3, 37, 109]


def test_too_few_pairs_are_refused():
    with pytest.raises(ValueError):
        paired.ratio([1] * 7, [2] * 7)
