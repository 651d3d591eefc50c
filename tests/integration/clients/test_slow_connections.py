"""A node whose hello takes longer than a client's first attempt to connect may."""

import contextlib

import pytest

from kvcluster import HOST, PATIENCE_S, run_kvctl
from ports import free_ports
from pythoncase import kvd
from relay import DelayingRelay

from kvd.core import limits

pytestmark = pytest.mark.cluster(nodes=1)
DELAY_S = 0.55 * limits.CONNECT_TIMEOUT_MS / 1000  # in each direction


def by_kvctl(endpoint, revision):
    return run_kvctl(endpoint, "-t", f"{PATIENCE_S}s", "watch", "key", "--rev", revision,
                     "--count", 1).stdout.encode()


def by_python(endpoint, _):
    with kvd.Client(endpoint, timeout=PATIENCE_S) as client:
        return client.get("key")


@pytest.mark.parametrize("read", [by_kvctl, by_python])
def test_a_later_attempt_succeeds(node, read):
    revision = node.put(b"key", b"distant").revision
    port = free_ports(1)[0]
    with contextlib.closing(DelayingRelay(port, node.ports["client"], DELAY_S)):
        assert b"distant" in read(f"{HOST}:{port}", revision)
