"""The seeds of random tests. They are fixed, so that tests/run gives the same result each time.

KV_SEED=n replays one seed, and KV_FAULT_SEED=n one choice of faults. KV_SEEDS=n runs 1 to n where a
test has several seeds. tests/run --long draws a new seed where a test has one.
"""

import os
import random

from kvcluster import LONG

USUAL = random.randrange(1 << 30) if LONG else 1


def seed_of(variable):
    return int(os.environ.get(variable, USUAL))


def seeded(variable="KV_SEED"):
    """Returns a source of chance, and prints how to replay it."""
    print(f"{variable}={seed_of(variable)}")
    return random.Random(seed_of(variable))


def seeds(short, long):
    if "KV_SEED" in os.environ:
        return [seed_of("KV_SEED")]
    return range(1, 1 + int(os.environ.get("KV_SEEDS", long if LONG else short)))
