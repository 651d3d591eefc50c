"""Kubernetes moves from etcd to kvd as docs/guide/migration.md says. Its controllers stay up."""

import contextlib

import pytest

from control_plane import PATIENCE_S, ControlPlane, Namespace
from etcd_releases import RELEASES
from etcd_restore import all_keys, restored, save
from etcdapi import Etcd, etcd_server
from importer import Importer
from kvcluster import HOST, Cluster, wait_until


def deploy(space, name):
    """Creates a Deployment, and returns the ids of its pods."""
    labels = {"app": name}
    rights = {"runAsNonRoot": True, "allowPrivilegeEscalation": False,
              "capabilities": {"drop": ["ALL"]}, "seccompProfile": {"type": "RuntimeDefault"}}
    pod = {"containers": [{"name": name, "image": "kvd.invalid/app", "securityContext": rights}]}
    space.plane.create(f"/apis/apps/v1/namespaces/{space.name}/deployments", {
        "metadata": {"name": name},
        "spec": {"replicas": 2, "selector": {"matchLabels": labels},
                 "template": {"metadata": {"labels": labels}, "spec": pod}}})
    wait_until(lambda: len(pods_of(space, name)) == 2, f"{name} has its pods", PATIENCE_S)
    return pods_of(space, name)


def pods_of(space, name):
    return {pod["metadata"]["uid"] for pod in space.get(f"pods?labelSelector=app={name}")["items"]}


def test_a_deployment_gets_its_pods_after_the_cutover(tmp_path):
    plane = ControlPlane(tmp_path)
    with contextlib.ExitStack() as staying:
        store = staying.enter_context(Cluster(tmp_path, nodes=1))
        move = Importer(store, tmp_path)
        with etcd_server(tmp_path) as port, Etcd(port) as old:
            source = "--from-etcd", f"{HOST}:{port}"
            # An etcd in use has far more revisions than keys.
            for _ in range(1000):
                old.Put(key=b"compact_rev_key", value=b"0")
            with move.following(*source) as process, plane.api_server(f"{HOST}:{port}"):
                process.wait_lines(1)
                staying.enter_context(plane.controller_manager())
                space = Namespace(plane, "shop")
                before = deploy(space, "before")
            advice, = move(*source)[1].splitlines()
            assert "kvctl protect" in advice
        with plane.api_server(store.endpoints()):
            deploy(space, "after")
            assert pods_of(space, "before") == before


@pytest.mark.parametrize("release", RELEASES)
def test_a_deployment_gets_its_pods_after_the_restore_of_a_snapshot(tmp_path, release):
    plane = ControlPlane(tmp_path)
    with contextlib.ExitStack() as staying:
        with etcd_server(tmp_path, program=RELEASES[release]()) as port, Etcd(port) as old:
            with plane.api_server(f"{HOST}:{port}"):
                staying.enter_context(plane.controller_manager())
                space = Namespace(plane, "shop")
                before = deploy(space, "before")
            snapshot, keys = save(port, tmp_path), all_keys(old)
        assert sum(key.key.startswith(b"/registry/pods/shop/") for key in keys) == 2
        node = staying.enter_context(restored(snapshot, tmp_path))
        with node.connect(Etcd) as new:
            assert all_keys(new) == keys
        with plane.api_server(node.endpoint()):
            deploy(space, "after")
            assert pods_of(space, "before") == before
