"""A real Kubernetes API server keeps its objects in three nodes of kvd, over mutual TLS."""

import base64
import contextlib
import http.client
import json
import os
import secrets
import ssl
import subprocess
import urllib.parse

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

import newest
from etcdapi import Etcd
from kvcluster import HOST, Cluster, wait_until
from ports import free_ports

PATIENCE_S = 300
MAPS = "/api/v1/namespaces/default/configmaps"
SECRETS = "/api/v1/namespaces/default/secrets"
SECRETS_MB = 500 if os.environ.get("KV_LONG") else 80


class ApiServer:
    def __init__(self, folder, cluster, ca):
        self.program = newest.program("kubernetes-server", "kube-apiserver")
        self.ca, self.leaf = ca, ca.user("kube-apiserver-etcd-client")
        self.folder = folder
        self.cluster = cluster
        [self.port] = free_ports(1)
        self.token = secrets.token_hex()
        self.process = None
        key = ec.generate_private_key(ec.SECP256R1())
        (folder / "accounts.key").write_bytes(
            key.private_bytes(
                serialization.Encoding.PEM,
                serialization.PrivateFormat.TraditionalOpenSSL,
                serialization.NoEncryption(),
            )
        )
        (folder / "tokens.csv").write_text(f"{self.token},admin,admin,system:masters\n")

    def start(self):
        folder = self.folder
        servers = ",".join(f"https://{each}" for each in self.cluster.endpoints().split(","))
        with open(folder / "apiserver.log", "a") as log:
            self.process = subprocess.Popen(
                [
                    self.program,
                    f"--etcd-servers={servers}",
                    f"--etcd-cafile={self.ca.cert}",
                    f"--etcd-certfile={self.leaf.cert}",
                    f"--etcd-keyfile={self.leaf.key}",
                    "--etcd-compaction-interval=3s",
                    f"--bind-address={HOST}",
                    f"--advertise-address={HOST}",
                    f"--secure-port={self.port}",
                    "--endpoint-reconciler-type=none",
                    f"--cert-dir={folder}",
                    f"--token-auth-file={folder}/tokens.csv",
                    "--authorization-mode=RBAC",
                    "--service-cluster-ip-range=10.0.0.0/24",
                    "--service-account-issuer=https://kvd.invalid",
                    f"--service-account-key-file={folder}/accounts.key",
                    f"--service-account-signing-key-file={folder}/accounts.key",
                ],
                env={},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
        wait_until(self.is_ready, "the API server is ready", PATIENCE_S)

    def stop(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def is_ready(self):
        assert self.process.poll() is None, (self.folder / "apiserver.log").read_text()[-3000:]
        with contextlib.suppress(OSError), self.open("GET", "/readyz") as response:
            return (
                response.status == 200 and self.call("GET", "/api/v1/namespaces/default")[0] == 200
            )

    @contextlib.contextmanager
    def open(self, method, path, body=None, **query):
        context = ssl.create_default_context(cafile=self.folder / "apiserver.crt")
        connection = http.client.HTTPSConnection(
            HOST, self.port, context=context, timeout=PATIENCE_S
        )
        with contextlib.closing(connection):
            connection.request(
                method,
                f"{path}?{urllib.parse.urlencode(query)}",
                body and json.dumps(body),
                {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"},
            )
            yield connection.getresponse()

    def call(self, method, path, body=None, **query):
        with self.open(method, path, body, **query) as response:
            return response.status, json.load(response)

    def succeed(self, method, path, body=None, **query):
        status, answer = self.call(method, path, body, **query)
        assert status in (200, 201), answer
        return answer

    def create(self, name, text=""):
        return self.succeed("POST", MAPS, {"metadata": {"name": name}, "data": {"text": text}})


@pytest.fixture(scope="module")
def api(tmp_path_factory, ca):
    folder = tmp_path_factory.mktemp("apiserver")
    # The test itself asks the nodes without TLS.
    tls = ["--tls=allow", "--tls-client-cert=require", f"--tls-ca={ca.cert}", *ca.node().options()]
    with Cluster(folder, options=tls) as cluster:
        server = ApiServer(folder, cluster, ca)
        try:
            server.start()
            yield server
        finally:
            server.stop()


def version_of(thing):
    return thing["metadata"]["resourceVersion"]


def names_of(listed):
    return [item["metadata"]["name"] for item in listed["items"]]


def test_objects_are_created_listed_in_pages_and_deleted(api):
    names = [f"page-{number:02}" for number in range(45)]
    for name in names:
        api.create(name)
    assert api.call("POST", MAPS, {"metadata": {"name": names[0]}})[0] == 409
    page = api.succeed("GET", MAPS, limit=20)
    listed = names_of(page)
    api.succeed("DELETE", f"{MAPS}/{names[-1]}")
    while "continue" in page["metadata"]:
        assert page["metadata"]["remainingItemCount"] == len(names) - len(listed)
        page = api.succeed("GET", MAPS, limit=20, **{"continue": page["metadata"]["continue"]})
        listed += names_of(page)
    assert listed == names
    api.succeed("DELETE", MAPS)
    assert names_of(api.succeed("GET", MAPS)) == []


def test_a_watch_sees_each_change_once(api):
    with api.open(
        "GET", MAPS, watch="true", resourceVersion=version_of(api.succeed("GET", MAPS))
    ) as events:
        created = api.create("watched", "x" * 1_000_000)
        updated = api.succeed("PUT", f"{MAPS}/watched", {**created, "data": {"text": "new"}})
        assert api.call("PUT", f"{MAPS}/watched", {**created, "data": {"text": "stale"}})[0] == 409
        api.succeed("DELETE", f"{MAPS}/watched")
        seen = [json.loads(events.readline()) for _ in range(3)]
    assert [event["type"] for event in seen] == ["ADDED", "MODIFIED", "DELETED"]
    assert [event["object"] for event in seen[:2]] == [created, updated]


def test_the_api_server_compacts(api):
    old = version_of(api.create("old"))
    api.succeed("DELETE", f"{MAPS}/old")
    with api.cluster.leader().connect(Etcd) as client:
        wait_until(
            lambda: api.cluster.leader().ask_status().oldest_revision > int(old),
            "a compaction",
            PATIENCE_S,
        )
        assert client.Range(key=b"compact_rev_key").kvs
    wait_until(
        lambda: api.call("GET", MAPS, resourceVersion=old, resourceVersionMatch="Exact")[0] == 410,
        "the old version is gone",
        PATIENCE_S,
    )


def test_objects_and_watches_survive_the_death_of_the_leader(api):
    before = api.create("before")
    with api.open("GET", MAPS, watch="true", resourceVersion=version_of(before)) as events:
        api.cluster.leader().kill()
        api.cluster.leader()
        # A try of unknown outcome may have created it.
        wait_until(
            lambda: api.call("POST", MAPS, {"metadata": {"name": "after"}})[0] in (201, 409),
            "a write",
            PATIENCE_S,
        )
        event = json.loads(events.readline())
    assert (event["type"], event["object"]["metadata"]["name"]) == ("ADDED", "after")
    assert api.succeed("GET", f"{MAPS}/before") == before


@contextlib.contextmanager
def busy_host():
    spin = ["bash", "-c", f"while ((SECONDS < {PATIENCE_S})); do :; done"]
    spinners = [subprocess.Popen(spin) for _ in os.sched_getaffinity(0)]
    try:
        yield
    finally:
        for spinner in spinners:
            spinner.kill()
            spinner.wait()


def test_many_secrets_are_listed_after_a_restart_on_a_busy_host(api):
    api.cluster.heal()
    data = {"blob": base64.b64encode(os.urandom(1_000_000)).decode()}
    names = [f"secret-{number:03}" for number in range(SECRETS_MB)]
    for name in names:
        api.succeed("POST", SECRETS, {"metadata": {"name": name}, "data": data})
    api.stop()
    with busy_host():
        api.start()
        listed = api.succeed("GET", SECRETS)
    assert names_of(listed) == names
    assert all(item["data"] == data for item in listed["items"])
