"""Nodes that advertise addresses which their clients cannot reach, as containers do."""

import pytest

from kvcluster import HOST, PATIENCE_S, STEADY_LEADER, Cluster, Node, run_kvctl
from ports import free_ports
from pythoncase import kvd


class HiddenNode(Node):
    def command(self, *options):
        return super().command(f"--client-address={HOST}:{free_ports(1)[0]}", *options)


class HiddenCluster(Cluster):
    node_class = HiddenNode


pytestmark = pytest.mark.cluster(kind=HiddenCluster, options=[STEADY_LEADER])


def by_kvctl(endpoints, node_id):
    done = run_kvctl(endpoints, "--timeout", f"{PATIENCE_S}s", "leader", "transfer", node_id)
    assert done.returncode == 0, done


def by_python(endpoints, node_id):
    with kvd.Client(endpoints, timeout=PATIENCE_S) as client:
        client.call(kvd.kv_pb2.Request(leader_transfer={"node_id": node_id}))


@pytest.mark.parametrize("transfer", [by_kvctl, by_python])
def test_a_client_finds_the_leader_among_its_endpoints(cluster, transfer):
    first, second = cluster.followers()
    down = f"{HOST}:{free_ports(1)[0]}"
    endpoints = [first.endpoint(), down, second.endpoint(), cluster.leader().endpoint()]
    transfer(",".join(endpoints), second.number)
    assert cluster.leader() is second
