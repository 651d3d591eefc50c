"""Hosts with fixed addresses and a memory cap. Their programs, files and node ids change."""

import shutil
import subprocess

import capped
import released
import released_build
from backups import run
from kvcluster import HOST, KVCTL, KVD, MIB, free_ports

MEMORY_BYTES = 320 * MIB
# For releases without the option memory-limit. 0.10.0 gives this to three such nodes on one host.
DATA_LIMIT = "--max-data-bytes=64MiB"


class Host(capped.Node):
    def __init__(self, cluster, number):
        super().__init__(cluster, number)
        self.release = cluster.release  # None: this build
        self.membership = [f"--node-id={number}", f"--members={cluster.members}"]
        self.peer_address = f"{HOST}:{cluster.peer_ports[number]}"
        self.redis_port, = free_ports(1)
        self.name = f"host{cluster.peer_ports[number]}"
        self.certificate = cluster.certs / f"node-{self.name}.pem"

    def command(self, *options):
        omitted, added = ["--node-id", "--members", "--redis-listen"], [*self.membership]
        if self.release in (released.FIRST, released.TENTH):
            omitted.append("--memory-limit")
            added.append(DATA_LIMIT)
        if self.release != released.FIRST:
            added += [f"--redis-listen={HOST}:{self.redis_port}", *self.tls_options()]
        words = [word for word in super().command(*options) if word.split("=")[0] not in omitted]
        if self.release:
            words[words.index(KVD)] = str(released_build.kvd_of(self.release))
        return words + added

    def tls_options(self):
        """The first release has no TLS, so its nodes and clients need plain connections."""
        peer_tls = "allow" if self.cluster.release == released.FIRST else "require"
        return ["--tls=allow", f"--peer-tls={peer_tls}", f"--tls-cert={self.certificate}",
                f"--tls-key={self.certificate.with_suffix('.key')}", f"--tls-ca={self.cluster.ca}",
                f"--tls-crl={self.cluster.certs / 'crl.pem'}"]

    def issue_certificate(self):
        self.cluster.cert("node", self.name, HOST, "--yes")

    def lose(self):
        """Kills the node, and deletes its files."""
        self.kill()
        shutil.rmtree(self.directory)

    def join(self, member, *options):
        self.membership = [f"--join={member.peer_address}", *options]
        self.start()


class Hosts(capped.Cluster):
    node_class = Host

    def __init__(self, directory, release, nodes=3, options=(), certs=None):
        """certs: a folder that several clusters share."""
        self.release = release
        self.certs = certs or directory / "certs"
        self.ca = self.certs / "ca.pem"
        super().__init__(directory, MEMORY_BYTES, nodes, options)
        if not self.ca.exists():
            self.cert("ca")
        for host in self:
            host.issue_certificate()

    def __iter__(self):
        return iter(self.nodes.values())

    def __exit__(self, *failure):
        if self.nodes:
            super().__exit__(*failure)

    def retire(self):
        """Ends the nodes for good. Some may be lost already."""
        self.__exit__(ProcessLookupError)
        self.nodes.clear()

    def cert(self, *words):
        run(KVCTL, "cert", *words, "--dir", self.certs)

    def operate(self, *words):
        """Returns the output of a command of kvctl that must succeed."""
        return run(KVCTL, "-e", self.endpoints(), *words)[0]

    def restart_order(self):
        """Yields each host when `kvctl cluster restart` asks for its restart."""
        by_endpoint = {host.endpoint(): host for host in self}
        command = [KVCTL, "-e", self.endpoints(), "cluster", "restart",
                   "--exec", "echo $KV_ENDPOINT"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True) as kvctl:
            try:
                for line in kvctl.stdout:
                    print(line, end="")
                    if line.strip() in by_endpoint:
                        yield by_endpoint.pop(line.strip())
                assert kvctl.wait() == 0 and not by_endpoint
            finally:
                kvctl.kill()
