"""Renders the Helm chart, and drives a release whose pods a Kubelet runs."""

import contextlib
import itertools
import json
import pathlib
import re
import subprocess

import yaml
from certs import CLIENT, Authority
from control_plane import CHART, PATIENCE_S
from kvcluster import ROOT, wait_until

IMAGE = "--set=image.repository=kvd"
PASSWORD = "a $word of 'root'"
# Unlike a password, this login costs no CPU time.
LOCAL = "--local=/var/lib/kvd/data"
STEPS = itertools.count()
# The API server validates the objects too, at a fraction of the cost.
QUICKLY = "--disable-openapi-validation"
COMMON_VALUES = ROOT / "tests/integration/deploy/common_values.yaml"


def render(namespace, values, name="kvd", chart=CHART):
    text = namespace.helm("template", name, chart, IMAGE, f"--set={values}")
    return [each for each in yaml.load_all(text, yaml.CSafeLoader) if each]


def specs(objects, kind):
    return [each["spec"] for each in objects if each["kind"] == kind]


def templates(objects):
    jobs = [each["jobTemplate"]["spec"] for each in specs(objects, "CronJob")]
    rest = [each for kind in ("StatefulSet", "Deployment", "Job") for each in specs(objects, kind)]
    return [each["template"] for each in rest + jobs]


def released_chart(release, folder):
    archive = subprocess.check_output(["git", "archive", release.commit, "deploy"], cwd=ROOT)
    subprocess.run(["tar", "-x"], input=archive, cwd=folder, check=True)
    return folder / "deploy/helm/kvd"


class Release:
    """The release "kvd", with these objects at hand.

    Secrets: "root"; "tls" for nodes; "chain", the same without ca.crt; "client".
    The ConfigMap "trust" has the CA as bundle.pem. The claim "backups" is empty.
    """

    def __init__(self, kubelet):
        self.kubelet, self.namespace = kubelet, kubelet.namespace
        self.service = f"kvd.{self.namespace.name}.svc"
        self.written = []
        self.ca = Authority(kubelet.folder)
        self.issue_certificates()
        self.namespace.create("secrets", "root",
                              stringData={"username": "root", "password": PASSWORD})
        self.namespace.create("persistentvolumeclaims", "backups", spec={
            "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}})

    def issue_certificates(self):
        """They have the names that the chart would ask of cert-manager."""
        node, client, _ = specs(render(self.namespace, "tls.certManager.enabled=true,shards=3,"
                                       "tls.requireClientCert=true"), "Certificate")
        issuer = Authority(self.kubelet.folder, "issuer", parent=self.ca)
        node = issuer.node(hosts=node["dnsNames"])
        client = issuer.issue(client["commonName"], uris=client["uris"], usages=[CLIENT])
        ca = pathlib.Path(self.ca.cert).read_text()
        for name, leaf in ("tls", node), ("chain", node), ("client", client):
            self.namespace.create("secrets", name, stringData={
                "tls.crt": pathlib.Path(leaf.cert).read_text(),
                "tls.key": pathlib.Path(leaf.key).read_text(),
                **({"ca.crt": ca} if name == "tls" else {})})
        self.namespace.create("configmaps", "trust", data={"bundle.pem": ca})
        # For curl, etcdctl and redis-cli.
        self.tls = ["--cacert", self.ca.cert, "--cert", client.cert, "--key", client.key]

    def install(self, values, *words, chart=CHART, **keywords):
        if chart == CHART:
            values += ",preStopSleepSeconds=0"
        return self.namespace.helm("install", "kvd", chart, IMAGE, f"--set={values}", QUICKLY,
                                   "--set=options.wal-segment-size=20MiB", *words, **keywords)

    def upgrade(self, values, *words, **keywords):
        return self.namespace.helm("upgrade", "kvd", CHART, "--reuse-values", f"--set={values}",
                                   QUICKLY, *words, **keywords)

    def uninstall(self):
        self.namespace.helm("uninstall", "kvd")
        self.wait(lambda: not self.nodes(), "the pods have ended")

    def wait(self, condition, what):
        return wait_until(condition, f"{what}: see {self.kubelet.folder}", PATIENCE_S)

    def nodes(self):
        return [pod for _, pod in sorted(self.kubelet.pods.items()) if pod.ports]

    def last(self, name):
        """The newest pod whose name begins so, when its container has ended once."""
        def find():
            pods = [pod for pod in self.kubelet.history if pod.name.startswith(name)]
            return pods and pods[-1].exit_codes and pods[-1]

        return self.wait(find, f"{name} has ended")

    def wait_for_jobs(self):
        self.namespace.kubectl("wait", "--for=condition=complete", f"--timeout={PATIENCE_S}s",
                               "jobs", "-lapp.kubernetes.io/name")

    def back_up(self, fails=False):
        """Runs the CronJob's pod once, and returns its log."""
        name = f"backup{next(STEPS)}"
        pod = self.spec_of("batch", "cronjobs/kvd-backup")["jobTemplate"]["spec"]["template"]
        pod["metadata"]["name"] = name
        self.namespace.plane.create(f"{self.namespace.path}/pods", pod)
        ended = self.last(name)
        assert (ended.exit_codes != [0]) == fails, ended.log.read_text()
        return ended.log.read_text()

    def spec_of(self, group, path):
        url = f"/apis/{group}/v1/namespaces/{self.namespace.name}/{path}"
        return json.loads(self.namespace.plane.call("GET", url)[1])["spec"]

    def scrape(self):
        """Returns the metrics, with the certificates and the login that the PodMonitor names."""
        def read(secret=None, configMap=None):
            if secret:
                return self.namespace.secret(secret["name"])[secret["key"]]
            return self.namespace.config_map(configMap["name"])[configMap["key"]]

        (target,) = self.spec_of("monitoring.coreos.com", "podmonitors/kvd")["podMetricsEndpoints"]
        tls, login = target["tlsConfig"], target["basicAuth"]
        ca, identity = self.kubelet.folder / "scrape-ca", self.kubelet.folder / "scrape-identity"
        ca.write_text(read(**tls["ca"]))
        identity.write_text(read(**tls["cert"]) + read(tls["keySecret"]))
        return self.kubelet.client(
            "curl", "-fsS", "--cacert", ca, "--cert", identity,
            "--user", f"{read(login['username'])}:{read(login['password'])}",
            f"{target['scheme']}://{tls['serverName']}:4702{target['path']}")

    def kvctl(self, *words, ordinal=0):
        result = self.nodes()[ordinal].exec("kvctl", "--timeout=60s", *words)
        assert result.returncode == 0, result.stderr
        return result.stdout

    def setting(self, *words):
        return self.kvctl("config", "get", "--output=value", *words).strip()

    def settle(self, size, without=()):
        """Waits until exactly the pods are the voters. Each has all writes, and one more works."""
        def is_settled():
            nodes = self.nodes()
            if len(nodes) != size or any(pod in without or not pod.is_ready for pod in nodes):
                return False
            members = json.loads(self.kvctl(LOCAL, "member", "list", "--json"))
            return sorted((each["peer_address"], each["role"], each["reachable"])
                          for each in members) == [(f"{pod.name}.kvd-peers:4701", "voter", True)
                                                   for pod in nodes]

        self.wait(is_settled, f"{size} voters")
        self.written.append(f"step/{next(STEPS):03}")
        self.kvctl("put", self.written[-1], "done")
        for ordinal in range(size):
            listed = self.kvctl(LOCAL, "range", "--prefix=step/", ordinal=ordinal)
            assert re.findall(r"step/\d+", listed) == self.written

    @contextlib.contextmanager
    def replacing(self, *ordinals):
        """The block causes new pods in the place of these."""
        nodes = self.nodes()
        yield
        self.settle(len(nodes), without=[nodes[ordinal] for ordinal in ordinals])

    def lose_volume(self, ordinal):
        with self.replacing(ordinal):
            # A claim is protected only for a pod that has a host, so it goes first here.
            self.namespace.kubectl("delete", f"pvc/data-kvd-{ordinal}")
            self.namespace.kubectl("delete", "--wait=false", f"pod/kvd-{ordinal}")

    def lose_host(self, name):
        self.kubelet.pending.add(name)
        self.namespace.kubectl("delete", "--wait=false", f"pod/{name}")
        self.wait(lambda: name not in self.kubelet.pods, f"{name} has ended")

    def restart_all(self):
        with self.replacing(*range(len(self.nodes()))):
            self.namespace.kubectl("delete", "--wait=false", "pods", "-lapp.kubernetes.io/name=kvd")
