"""An API server on loopback validates deploy/kubernetes. test_compose.py runs the pods."""

import json
import os
import secrets
import shutil
import subprocess

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec
from kvcluster import HOST, ROOT, free_ports, wait_until

MANIFESTS = ROOT / "deploy" / "kubernetes"


@pytest.fixture(scope="module")
def kubectl(tmp_path_factory):
    """Runs kubectl in a namespace that warns about pods outside of the standard "restricted"."""
    for program in "etcd", "kube-apiserver", "kubectl":
        if not shutil.which(program):
            pytest.skip(f"{program} is not installed")
    folder = tmp_path_factory.mktemp("kubernetes")
    client, peer, api = (f"{HOST}:{port}" for port in free_ports(3))
    token, key = secrets.token_hex(), folder / "accounts.key"
    (folder / "tokens").write_text(f"{token},test,test,system:masters\n")
    key.write_bytes(ec.generate_private_key(ec.SECP256R1()).private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.TraditionalOpenSSL,
        serialization.NoEncryption()))
    commands = [
        ["etcd", f"--data-dir={folder}/etcd", f"--listen-client-urls=http://{client}",
         f"--advertise-client-urls=http://{client}", f"--listen-peer-urls=http://{peer}"],
        ["kube-apiserver", f"--etcd-servers=http://{client}", f"--bind-address={HOST}",
         f"--advertise-address={HOST}", f"--secure-port={api.split(':')[1]}",
         "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.0.0.0/24",
         f"--cert-dir={folder}", f"--token-auth-file={folder}/tokens", "--authorization-mode=RBAC",
         f"--service-account-issuer=https://{api}", f"--service-account-key-file={key}",
         f"--service-account-signing-key-file={key}"],
    ]

    def run(*words, **keywords):
        return subprocess.run(
            ["kubectl", f"--server=https://{api}", f"--token={token}", "--namespace=orders",
             f"--certificate-authority={folder}/apiserver.crt", *words],
            env={"PATH": os.environ["PATH"], "HOME": str(folder)}, capture_output=True, text=True,
            **keywords)

    with open(folder / "log", "w") as log:
        servers = [subprocess.Popen(command, stdout=log, stderr=log) for command in commands]
    try:
        wait_until(lambda: run("get", "--raw=/readyz").returncode == 0,
                   f"the API server is ready: see {folder}/log", 120)
        run("create", "namespace", "orders", check=True)
        run("label", "namespace", "orders", "pod-security.kubernetes.io/warn=restricted",
            check=True)
        yield run
    finally:
        for server in servers:
            server.kill()
            server.wait()


STRICTLY = ("apply", "--validate=strict", "--warnings-as-errors")


def test_the_manifests_are_accepted_and_belong_together(kubectl):
    applied = kubectl(*STRICTLY, "-k", MANIFESTS)
    assert applied.returncode == 0, applied.stderr
    got = kubectl("get", "-o=json", "sts/kvd", "service/kvd-peers", "service/kvd", "pdb/kvd")
    stateful, peers, clients, budget = (each["spec"] for each in json.loads(got.stdout)["items"])
    labels = stateful["template"]["metadata"]["labels"]
    assert peers["selector"] == clients["selector"] == budget["selector"]["matchLabels"] == labels
    assert stateful["serviceName"] == "kvd-peers" and peers["publishNotReadyAddresses"]
    ports = {port["name"] for port in stateful["template"]["spec"]["containers"][0]["ports"]}
    assert {port["targetPort"] for port in peers["ports"] + clients["ports"]} == ports


@pytest.mark.parametrize("right, wrong, complaint", [
    ("podManagementPolicy", "podManagement", "unknown field"),
    ("runAsNonRoot: true", "runAsNonRoot: false", "restricted"),
])
def test_a_wrong_manifest_is_refused(kubectl, right, wrong, complaint):
    text = (MANIFESTS / "kvd.yaml").read_text().replace(right, wrong)
    applied = kubectl(*STRICTLY, "--dry-run=server", "-f", "-", input=text)
    assert applied.returncode != 0 and complaint in applied.stderr
