"""A node with peer-tls: allow works with nodes of the first release, which know no TLS."""

import released
import released_build
from peer_tls import TlsCluster


def test_allow_falls_back_for_the_first_release(tmp_path):
    (tmp_path / "programs").mkdir()
    released_build.programs(released.FIRST, tmp_path / "programs")
    with released_build.ClusterThen(released.FIRST, tmp_path) as then:
        upgraded = TlsCluster(tmp_path, mode="allow")
        upgraded.members, upgraded.peer_ports = then.members, then.peer_ports
        assert then.nodes[1].terminate() == 0
        new = then.nodes[1] = upgraded.nodes[1]
        new.start()
        then.wait_serving()
        # Without node 2, each write needs both versions.
        assert then.nodes[2].terminate() == 0
        upgraded.nodes = then.nodes
        upgraded.wait_replicated(new)
        assert new.has_logged("without_tls peer=3")
