"""The short form of tests/memory/run."""

import pytest

import soak
from ended import SANITIZE
from kvcluster import LONG, MIB


@pytest.mark.skipif(bool(SANITIZE), reason="a sanitizer has its own memory")
def test_all_loads_at_once_fit_the_memory(tmp_path):
    most = soak.soak(tmp_path, 384 * MIB, seconds=15 if LONG else 0, seed=1, is_host_shared=True)
    assert most["kvd_snapshots_installed_total"] > 0
