"""A follower behind a link of 100 Mbit/s, on which a message takes longer than two heartbeats."""

import contextlib
import random
import time

from kvcluster import HOST, PATIENCE_S, Cluster, kv, wait_until
from ports import free_ports
from relay import DelayingRelay

BYTES_PER_S = 12_000_000
VALUES, VALUE_BYTES = 20, 1_000_000


def test_a_follower_that_catches_up_gets_each_entry_once(tmp_path):
    values = random.Random(1)
    with Cluster(tmp_path) as cluster:
        follower = cluster.followers()[0]
        follower.kill()
        with contextlib.closing(cluster.leader().client()) as client:
            for i in range(VALUES):
                value = values.randbytes(VALUE_BYTES)
                assert client.put(b"%d" % i, value, deadline_ms=PATIENCE_S * 1000).code == kv.OK
        port = free_ports(1)[0]
        link = DelayingRelay(cluster.peer_ports[follower.number], port, 0, BYTES_PER_S)
        with contextlib.closing(link):
            began = time.monotonic()
            follower.start(f"--peer-listen={HOST}:{port}")
            with contextlib.closing(follower.client()) as client:
                wait_until(lambda: client.get(b"%d" % i, serializable=True).get.kv.value == value,
                           "the follower has the last value")
        print(f"{link.passed / 1e6:.0f} MB in {time.monotonic() - began:.1f} s")
        # A new leader or connection may repeat a window.
        assert VALUES * VALUE_BYTES <= link.passed < 2 * VALUES * VALUE_BYTES
