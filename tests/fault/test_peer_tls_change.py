"""peer-tls goes from off over allow to require by rolling restarts, and no client notices."""

from peer_tls import TlsCluster
from programs import compile_program
from test_libkv_failover import Load


def test_a_cluster_under_load_changes_over_without_a_failed_request(tmp_path):
    program = compile_program("libkv_load", tmp_path)
    with TlsCluster(tmp_path, mode="off") as cluster:
        load = Load(program, cluster)
        for cluster.mode in ("allow", "require"):
            for each in cluster.nodes.values():
                assert each.terminate() == 0
                each.start()
                cluster.wait_replicated(*cluster.nodes.values())
                cluster.wait_serving()
                load.wait_progress(200)
        load.finish()
        assert cluster.nodes[1].has_logged("without_tls peer=3")
