"""peer-tls goes from off over allow to require by rolling restarts, and no client notices."""

from peer_tls import TlsCluster
from programs import LibkvLoad


def test_a_cluster_under_load_changes_over_without_a_failed_request(tmp_path):
    with TlsCluster(tmp_path, mode="off") as cluster, LibkvLoad(cluster) as load:
        for cluster.mode in ("allow", "require"):
            for each in cluster.nodes.values():
                assert each.terminate() == 0
                each.start()
                cluster.wait_replicated(*cluster.nodes.values())
                cluster.wait_serving()
                load.goes_on(200)
        load.finish()
        assert cluster.nodes[1].has_logged("without_tls peer=3")
