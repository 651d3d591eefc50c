"""Real processes under load while nodes are killed, stopped and hung: no acknowledged write is missing, no read goes back in
time, and the history of all commands is linearizable. KV_FAULT_SEED replays the choice of faults, KV_FAULT_SECONDS says
how long; in tests/run --long two minutes."""

import pytest

from faults import NODE_FAULTS, cause, draw, fault_chance
from kvcluster import NO_THREADS, THREADS, Cluster
from load import Load


@pytest.mark.parametrize("threads", [THREADS, NO_THREADS])
def test_nothing_acknowledged_is_lost_and_no_read_goes_back(tmp_path, threads):
    rng = fault_chance()
    with Cluster(tmp_path, options=[threads]) as cluster:
        load = Load(cluster)
        for what in draw(rng, NODE_FAULTS, 120):
            cause(cluster, rng, what)
        load.end(tmp_path)
