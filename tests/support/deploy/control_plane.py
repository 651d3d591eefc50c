"""A Kubernetes API server and its controllers on loopback, with helm and kubectl for them."""

import base64
import contextlib
import http.client
import json
import secrets
import socket
import ssl
import subprocess
import threading

import newest
from certs import Authority
from kvcluster import HOST, ROOT, Cluster, free_ports, wait_until

CHART = ROOT / "deploy" / "helm" / "kvd"
PATIENCE_S = 120
CONTROLLERS = "statefulset,deployment,replicaset,job,garbagecollector,pvc-protection,disruption"
CUSTOM_KINDS = {"Certificate": "cert-manager.io", "Issuer": "cert-manager.io",
                "PodMonitor": "monitoring.coreos.com", "PrometheusRule": "monitoring.coreos.com"}


def definition(kind, group):
    """A CustomResourceDefinition that takes any spec."""
    plural = kind.lower() + "s"
    spec = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    schema = {"type": "object", "required": ["spec"], "properties": {"spec": spec}}
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
    return {"metadata": {"name": f"{plural}.{group}"},
            "spec": {"group": group, "scope": "Namespaced", "versions": [version],
                     "names": {"kind": kind, "plural": plural}}}


class ControlPlane:
    def __init__(self, folder):
        self.folder = folder
        self.ca = Authority(folder)
        self.leaf = self.ca.node()
        self.context = ssl.create_default_context(cafile=self.ca.cert)
        self.token = secrets.token_hex()
        [self.port] = free_ports(1)
        self.config = folder / "kubeconfig"
        self.config.touch(0o600)
        self.config.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": f"https://{HOST}:{self.port}",
                                                      "certificate-authority": self.ca.cert}}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
        helm = newest.program("kubernetes-helm", "helm")
        kubectl = newest.program("kubernetes-client", "kubectl")
        # Nothing of the caller's environment: it may name a real cluster.
        self.environment = {"PATH": f"{helm.parent}:{kubectl.parent}:/usr/bin:/bin",
                            "HOME": str(folder), "KUBECONFIG": str(self.config),
                            "GOGC": "off"}  # saves CPU time in these short programs

    @contextlib.contextmanager
    def server(self, name, *options):
        with open(self.folder / f"{name}.log", "w") as log, subprocess.Popen(
                [newest.program("kubernetes-server", name), *options], env={},
                stdin=subprocess.DEVNULL, stdout=log, stderr=log) as process:
            try:
                yield
            finally:
                process.kill()

    @contextlib.contextmanager
    def api_server(self, store_address):
        leaf, tokens = self.leaf, self.folder / "tokens"
        tokens.write_text(f"{self.token},test,test,system:masters\n")
        with self.server(
                "kube-apiserver", f"--etcd-servers=http://{store_address}",
                f"--bind-address={HOST}", f"--advertise-address={HOST}",
                f"--secure-port={self.port}", "--endpoint-reconciler-type=none",
                f"--tls-cert-file={leaf.cert}", f"--tls-private-key-file={leaf.key}",
                f"--token-auth-file={tokens}", "--service-cluster-ip-range=10.0.0.0/24",
                "--service-account-issuer=https://kvd.invalid",
                f"--service-account-key-file={leaf.cert}",
                f"--service-account-signing-key-file={leaf.key}"):
            wait_until(self.is_ready, f"the API server is ready: see {self.folder}", PATIENCE_S)
            yield

    def controller_manager(self):
        return self.server("kube-controller-manager", f"--kubeconfig={self.config}",
                           f"--controllers={CONTROLLERS}", "--secure-port=0",
                           "--leader-elect=false")

    @contextlib.contextmanager
    def running(self):
        with Cluster(self.folder, nodes=1) as store, self.api_server(store.endpoints()):
            for kind, group in CUSTOM_KINDS.items():
                self.create("/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
                            definition(kind, group))
                wait_until(lambda: self.call("GET", f"/apis/{group}/v1/{kind.lower()}s")[0] == 200,
                           f"{kind} is served", PATIENCE_S)
            with self.controller_manager():
                yield self

    def is_ready(self):
        with contextlib.suppress(OSError):
            return self.call("GET", "/readyz")[0] == 200

    @contextlib.contextmanager
    def request(self, method, path, body=None):
        kind = "merge-patch+json" if method == "PATCH" else "json"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": f"application/{kind}"}
        with contextlib.closing(http.client.HTTPSConnection(
                HOST, self.port, context=self.context, timeout=PATIENCE_S)) as connection:
            connection.request(method, path, body and json.dumps(body), headers)
            yield connection

    def call(self, method, path, body=None):
        """Returns the status and the text of the answer."""
        with self.request(method, path, body) as connection:
            response = connection.getresponse()
            return response.status, response.read().decode()

    def create(self, path, body):
        status, text = self.call("POST", path, body)
        assert status == 201, text

    def run(self, *command, input="", fails=False):
        """Returns the output, or the error of a command that must fail."""
        result = subprocess.run(command, env=self.environment, input=input, capture_output=True,
                                text=True, timeout=2 * PATIENCE_S)
        assert (result.returncode != 0) == fails, result.stderr or result.stdout
        return result.stderr if fails else result.stdout


class Namespace:
    """A new namespace that enforces the Pod Security Standard "restricted"."""

    def __init__(self, plane, name):
        self.plane, self.name = plane, name
        self.path = f"/api/v1/namespaces/{name}"
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        plane.create("/api/v1/namespaces", {"metadata": {"name": name, "labels": labels}})
        self.create("serviceaccounts", "default")

    def create(self, resource, name, **fields):
        self.plane.create(f"{self.path}/{resource}", {"metadata": {"name": name}, **fields})

    def get(self, path):
        """An object or a list of the core API; {} if there is none."""
        status, text = self.plane.call("GET", f"{self.path}/{path}")
        assert status in (200, 404), text
        return json.loads(text) if status == 200 else {}

    def config_map(self, name):
        return self.get(f"configmaps/{name}").get("data", {})

    def secret(self, name):
        data = self.get(f"secrets/{name}").get("data", {})
        return {key: base64.b64decode(value).decode() for key, value in data.items()}

    @contextlib.contextmanager
    def watching(self, resource):
        """Yields the objects by name. A thread keeps them current."""
        def follow():
            with contextlib.suppress(OSError, http.client.HTTPException, json.JSONDecodeError):
                for event in map(json.loads, response):
                    name = event["object"]["metadata"]["name"]
                    if event["type"] == "DELETED":
                        del objects[name]
                    else:
                        objects[name] = event["object"]

        objects = {}
        with self.plane.request("GET", f"{self.path}/{resource}?watch&resourceVersion=0") as sent:
            response = sent.getresponse()
            assert response.status == 200
            sent.sock.settimeout(None)
            thread = threading.Thread(target=follow)
            thread.start()
            try:
                yield objects
            finally:
                sent.sock.shutdown(socket.SHUT_RDWR)
                thread.join()

    def kubectl(self, *words, **keywords):
        return self.plane.run("kubectl", f"--namespace={self.name}", *words, **keywords)

    def helm(self, *words, **keywords):
        return self.plane.run("helm", f"--namespace={self.name}", *words, **keywords)
