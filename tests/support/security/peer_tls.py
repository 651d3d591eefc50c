"""A cluster with TLS between its nodes. Its clients are plain."""

import contextlib
import os

from certs import Authority
from kvcluster import HOST, Cluster, Node, kv, wait_until


def tls_options(ca, leaf, mode="require"):
    return [f"--peer-tls={mode}", *leaf.options("peer-tls"),
            "--peer-tls-ca", ca.cert, "--peer-tls-crl", ca.crl]


class TlsNode(Node):
    def command(self, *options):
        cluster = self.cluster
        tls = tls_options(cluster.ca, cluster.leaves[self.number], cluster.mode)
        return super().command(*tls, *options)

    @property
    def peer(self):
        return f"{HOST}:{self.ports['peer']}"

    def has_logged(self, text):
        return text in self.log.read_text()

    def has_value(self, key, value):
        with contextlib.closing(self.client()) as client:
            return client.get(key, serializable=True).get.kv.value == value


class TlsCluster(Cluster):
    node_class = TlsNode

    def __init__(self, directory, mode="require", **options):
        super().__init__(directory, **options)
        self.mode = mode
        self.ca = Authority(directory / "certs")
        self.leaves = {number: self.ca.node(number) for number in self.nodes}

    def put(self, key, value):
        def put():
            with contextlib.closing(self.leader().client()) as client:
                return client.put(key, value).code == kv.OK

        wait_until(put, f"{key} is written")

    def wait_replicated(self, *nodes):
        value = os.urandom(8)
        self.put(b"mark", value)
        for each in nodes:
            wait_until(lambda: each.has_value(b"mark", value),
                       f"node {each.number} has it\n{each.last_words()}")
