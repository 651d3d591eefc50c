"""The two servers on which real programs must have the same result."""

from collections.abc import Iterator

import pytest

from balancer import BalancedCluster
from kvcluster import HOST, STEADY_LEADER
from ports import free_ports
from redis_server import redis_server
from resp import Resp


@pytest.fixture(scope="module", params=["redis", "kvd"])
def shared_port(request: pytest.FixtureRequest,
                tmp_path_factory: pytest.TempPathFactory) -> Iterator[int]:
    folder = tmp_path_factory.mktemp(request.param)
    if request.param == "redis":
        [port] = free_ports(1)
        with redis_server(folder, port=port):
            yield port
    else:
        with BalancedCluster(folder, ["--memory-limit=4GiB", STEADY_LEADER]) as cluster:
            yield cluster.port


@pytest.fixture
def port(shared_port: int) -> int:
    """The port of redis-server, then of HAProxy over three nodes. Neither has keys."""
    with Resp((HOST, shared_port)) as client:
        assert client.call("FLUSHALL") == b"+OK\r\n"
    return shared_port
