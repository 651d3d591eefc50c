"""Tells from pairs of measurements whether two builds differ by more than noise.

The ratio is the estimate of Hodges and Lehmann, on the logarithms of the pairs' ratios. The
interval is that of Wilcoxon's signed-rank test. Both need no normal distribution, and a single
disturbed run moves them little.
"""

import itertools
import math
import statistics
from typing import NamedTuple

CONFIDENCE = 0.99
# With fewer pairs, even all of one sign are too likely.
PAIRS_MIN = 8
# Two processes of one program differ by this much, for as long as they run.
DIFFERENCE_MIN = 1.03


class Ratio(NamedTuple):
    """New to old, with its confidence interval."""

    middle: float
    low: float
    high: float

    def verdict(self, more_is_faster):
        if self.low > 1 and self.middle > DIFFERENCE_MIN:
            return "faster" if more_is_faster else "slower"
        if self.high < 1 and self.middle < 1 / DIFFERENCE_MIN:
            return "slower" if more_is_faster else "faster"
        return "within noise"


def critical_sum(n_pairs):
    """Returns the greatest sum of ranks that equal builds reach too rarely."""
    ways = [1] + [0] * (n_pairs * (n_pairs + 1) // 2)
    for rank in range(1, n_pairs + 1):
        ways = [same + lower for same, lower in zip(ways, [0] * rank + ways)]
    rare = 2**n_pairs * (1 - CONFIDENCE) / 2
    return sum(total <= rare for total in itertools.accumulate(ways)) - 1


def ratio(old, new):
    """Compares two lists of positive figures; those with the same index are a pair."""
    if len(old) != len(new) or len(old) < PAIRS_MIN:
        raise ValueError(f"an interval needs {PAIRS_MIN} pairs")
    logs = [math.log(after / before) for before, after in zip(old, new)]
    means = sorted((a + b) / 2 for a, b in itertools.combinations_with_replacement(logs, 2))
    cut = critical_sum(len(logs))
    return Ratio(*map(math.exp, (statistics.median(means), means[cut], means[-1 - cut])))
