"""The Helm chart and the plain manifests, with a real API server and its controllers."""

import contextlib
import itertools
import json
import pathlib
import re
import subprocess

import namespaces
import pytest
import yaml
from certs import Authority
from control_plane import CHART, PATIENCE_S, ControlPlane, Namespace
from kubelet import Kubelet
from kvcluster import KVCTL, LONG, ROOT, wait_until

MANIFESTS = ROOT / "deploy" / "kubernetes"
RELEASED = "1e0d0cec"
IMAGE = "--set=image.repository=kvd"
APPLY = ("apply", "--validate=strict", "--warnings-as-errors")
PASSWORD = "a $word of 'root'"
SECURE = "tls.secret=tls,rootPasswordSecret=root"
NUMBERS = itertools.count()
long = pytest.mark.skipif(not LONG, reason="only with tests/run --long")


@pytest.fixture(scope="module")
def plane(tmp_path_factory):
    with ControlPlane(tmp_path_factory.mktemp("kubernetes")).running() as running:
        yield running


@pytest.fixture
def namespace(plane):
    return Namespace(plane, f"orders{next(NUMBERS)}")


def render(namespace, values, name="kvd", chart=CHART):
    text = namespace.helm("template", name, chart, IMAGE, f"--set={values}")
    return [each for each in yaml.safe_load_all(text) if each]


def specs(objects, kind):
    return [each["spec"] for each in objects if each["kind"] == kind]


def templates(objects):
    jobs = [each["jobTemplate"]["spec"] for each in specs(objects, "CronJob")]
    rest = [each for kind in ("StatefulSet", "Deployment", "Job") for each in specs(objects, kind)]
    return [each["template"] for each in rest + jobs]


# ---------------------------------------------------------------- objects

EVERYTHING = (
    "replicas=5,tls.certManager.enabled=true,rootPasswordSecret=root,backup.claim=backups,"
    "backup.noHistory=true,sentinel=true,"
    "monitoring.podMonitor=true,monitoring.prometheusRule=true,monitoring.loginSecret=login,"
    "monitoring.labels.release=stack,networkPolicy.enabled=true,"
    "networkPolicy.monitoring[0].namespaceSelector.matchLabels.team=ops,spread.zones=required,"
    "spread.hosts=required,storage.className=fast,image.pullSecrets={registry},cpu=2,"
    "nodeSelector.disk=ssd,tolerations[0].operator=Exists,podAnnotations.a=b,"
    "priorityClassName=system-cluster-critical,options.max-connections=1000000")
VARIANTS = {
    "one": ("replicas=1,rootPasswordSecret=root", "ConfigMap StatefulSet"),
    "secret": ("tls.secret=tls,tls.mode=allow,monitoring.podMonitor=true",
               "ConfigMap StatefulSet PodMonitor"),
    "issuer": ("tls.certManager.enabled=true,tls.certManager.issuerRef.name=ca,"
               "tls.certManager.dnsNames={*.example}", "ConfigMap StatefulSet Certificate"),
    "restore": ("restore.claim=backups,backup.claim=backups", "PersistentVolumeClaim"),
    "everything-with-the-longest-of-names": (
        EVERYTHING,
        "ConfigMap StatefulSet Certificate Issuer CronJob PodMonitor PrometheusRule NetworkPolicy"),
    "shards-and-all-with-longest-of-names": (
        f"{EVERYTHING},shards=3",
        "ConfigMap StatefulSet Certificate Issuer CronJob PodMonitor PrometheusRule NetworkPolicy "
        "Deployment"),
}


def test_the_chart_has_the_version_of_the_project():
    version = re.search(r"project\(kvd VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
    assert chart["version"] == chart["appVersion"] == version


def test_the_plain_manifests_are_current(plane):
    assert plane.run(MANIFESTS / "generate") == (MANIFESTS / "kvd.yaml").read_text()


def test_the_package_has_the_alerts(namespace, tmp_path):
    namespace.helm("lint", "--strict", CHART, IMAGE, f"--set={EVERYTHING}")
    namespace.helm("package", CHART, f"--destination={tmp_path}")
    objects = render(namespace, EVERYTHING, chart=next(tmp_path.glob("kvd-*.tgz")))
    rules = yaml.safe_load((ROOT / "deploy/prometheus/kvd.rules.yml").read_text())
    assert specs(objects, "PrometheusRule") == [rules]


@pytest.mark.parametrize("name", VARIANTS)
def test_a_variant_is_accepted_and_its_pods_are_restricted(namespace, name):
    values, kinds = VARIANTS[name]
    objects = render(namespace, values, name)
    assert {each["kind"] for each in objects} == {"Service", "PodDisruptionBudget", "Job",
                                                  *kinds.split()}
    namespace.kubectl(*APPLY, "--dry-run=server", "-f-", input=yaml.safe_dump_all(objects))
    for number, pod in enumerate(templates(objects)):
        pod["metadata"]["name"] = f"pod{number}"
        (container,) = pod["spec"]["containers"]
        if container["name"] == "kvd":
            pod["spec"].setdefault("volumes", []).append(
                {"name": "data", "persistentVolumeClaim": {"claimName": "data"}})
        namespace.plane.create(f"{namespace.path}/pods", pod)
        del container["securityContext"]["capabilities"]
        status, text = namespace.plane.call("POST", f"{namespace.path}/pods", pod)
        assert status == 403 and "restricted" in text


def test_the_network_policy_without_clients_admits_only_nodes_and_jobs(namespace):
    objects = render(namespace,
                     "networkPolicy.enabled=true,networkPolicy.clients=null,backup.claim=b")
    (policy,) = specs(objects, "NetworkPolicy")
    node, hook, backup = (each["metadata"]["labels"] for each in templates(objects))
    assert all(rule["from"] for rule in policy["ingress"])

    def ports_for(labels):
        return {port["port"] for rule in policy["ingress"] for port in rule["ports"]
                for source in rule["from"]
                if source["podSelector"]["matchLabels"].items() <= labels.items()}

    assert policy["podSelector"]["matchLabels"] == node and 4701 in ports_for(node)
    assert ports_for(hook) == ports_for(backup) == {4700} and not ports_for({"app": "shop"})


@pytest.mark.parametrize("values, complaint", [
    ("replicas=2", "1, 3, 5"),
    ("shards=129", "128"),
    ("replicaCount=5", "replicaCount"),
    ("memory=512m", "memory"),
    ("memory=64Mi", "at least 128Mi"),
    ("backup.schedule=hourly", "schedule"),
    ("image.repository=", "no image is published"),
    ("image.repository=host:5000/kvd:1", "move it to image.tag"),
    ("tls.secret=a,tls.certManager.enabled=true", "exclude each other"),
    ("tls.certManager.issuerRef.name=ca", "tls.certManager.enabled=true"),
    ("rootPasswordSecret=root", "needs TLS"),
    (f"{SECURE},monitoring.podMonitor=true", "set monitoring.loginSecret"),
    ("networkPolicy.enabled=true,monitoring.podMonitor=true", "would block Prometheus"),
    ("restore.path=a.snap", "needs restore.claim"),
    ("options.data-dir=/tmp", "options.data-dir is managed by the chart"),
])
def test_wrong_values_are_refused(plane, values, complaint):
    assert complaint in plane.run("helm", "template", CHART, IMAGE, f"--set={values}", fails=True)


# ---------------------------------------------------------------- pods


class Release:
    """The release "kvd", with the Secrets "tls" and "root" and the claim "backups" at hand."""

    def __init__(self, kubelet):
        self.kubelet, self.namespace = kubelet, kubelet.namespace
        self.service = f"kvd.{self.namespace.name}.svc"
        self.written = []
        self.ca = Authority(kubelet.folder)
        # The names that the chart would ask of cert-manager.
        (wanted,) = specs(render(self.namespace, VARIANTS["issuer"][0] + ",shards=3"),
                          "Certificate")
        leaf = self.ca.node(hosts=wanted["dnsNames"])
        files = {"tls.crt": leaf.cert, "tls.key": leaf.key, "ca.crt": self.ca.cert}
        self.namespace.create("secrets", "tls", stringData={
            key: pathlib.Path(path).read_text() for key, path in files.items()})
        self.namespace.create("secrets", "root", stringData={"password": PASSWORD})
        self.namespace.create("persistentvolumeclaims", "backups", spec={
            "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}})

    def install(self, values, *words, **keywords):
        return self.namespace.helm("install", "kvd", CHART, IMAGE, f"--set={values}", *words,
                                   "--set=options.wal-segment-size=20MiB", **keywords)

    def upgrade(self, values, *words, **keywords):
        return self.namespace.helm("upgrade", "kvd", CHART, "--reuse-values", f"--set={values}",
                                   *words, **keywords)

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

    def kvctl(self, *words, ordinal=0):
        result = self.nodes()[ordinal].exec("kvctl", "--timeout=60s", *words)
        assert result.returncode == 0, result.stderr
        return result.stdout

    def settle(self, size, without=()):
        """Waits until exactly the pods are the voters. Each has all writes, and one more works."""
        def is_settled():
            nodes = self.nodes()
            if len(nodes) != size or any(pod in without or not pod.is_ready for pod in nodes):
                return False
            members = json.loads(self.kvctl("member", "list", "--json"))
            return sorted((each["peer_address"], each["role"], each["reachable"])
                          for each in members) == [(f"{pod.name}.kvd-peers:4701", "voter", True)
                                                   for pod in nodes]

        self.wait(is_settled, f"{size} voters")
        self.written.append(f"step/{next(NUMBERS):03}")
        self.kvctl("put", self.written[-1], "done")
        for ordinal in range(size):
            listed = self.kvctl("range", "--prefix=step/", ordinal=ordinal)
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


@pytest.fixture
def release(namespace, tmp_path):
    if reason := namespaces.reason_to_skip():
        pytest.skip(reason)
    with Kubelet(namespace, tmp_path) as kubelet:
        yield Release(kubelet)


def check_clients(release, is_secure):
    client, host, ca = release.kubelet.client, release.service, release.ca.cert
    scheme = "https" if is_secure else "http"
    redis = ["redis-cli", "-h", host, "-p", "4703"]
    login = ["--cacert", ca, "--user", f"root:{PASSWORD}"] if is_secure else []
    if is_secure:
        redis += ["--tls", "--cacert", ca]
        assert "NOAUTH" in client(*redis, "get", "color")
        redis += ["--user", "root", "--pass", PASSWORD]
    assert client(*redis, "set", "color", "blue") == "OK\n"
    master, port = client(*redis, "sentinel", "get-master-addr-by-name", "mymaster").split()
    assert master.endswith(".svc")
    assert client(*redis, "-h", master, "-p", port, "get", "color") == "blue\n"
    assert client("etcdctl", f"--endpoints={scheme}://{host}:4700", *login, "--dial-timeout=60s",
                  "--command-timeout=60s", "get", "color") == "color\nblue\n"
    assert "kvd_leader" in client("curl", "-fsS", *login, f"{scheme}://{host}:4702/metrics")
    # kubectl port-forward connects to localhost in the network of the pod.
    assert "kvd-0.kvd-peers" in client(
        "ip", "netns", "exec", release.nodes()[0].network, "curl", "-fsS", *login,
        "-HKvd-Console: 1", f"{scheme}://localhost:4702/console/api/members")


def back_up_and_restore(release, values):
    release.namespace.kubectl("create", "job", "now", "--from=cronjob/kvd-backup")
    backup = release.last("now")
    assert backup.exit_codes == [0], backup.log.read_text()
    release.kvctl("put", "step/999", "after the backup")
    assert "needs a new release" in release.upgrade("restore.claim=backups", fails=True)
    release.uninstall()
    assert "of a larger cluster" in release.install("replicas=1", fails=True)
    assert "the former cluster" in release.install("restore.claim=backups", fails=True)
    release.namespace.kubectl("delete", "pvc", "-lapp.kubernetes.io/name=kvd")
    release.install(f"{values},restore.claim=backups")
    release.namespace.kubectl("wait", "--for=condition=complete", f"--timeout={PATIENCE_S}s",
                              "job/kvd-restore")
    release.upgrade("restore.claim=,restore.path=")
    release.settle(3)


def test_a_new_cluster_is_one_redis_and_can_have_a_sentinel_port(release):
    def ask(host, port, *words):
        return release.kubelet.client("redis-cli", "-h", host, "-p", port, *words)

    release.install("replicas=3,sentinel=true")
    release.settle(3)
    infos = [ask(pod.address, "4703", "info", "server") for pod in release.nodes()]
    assert len({re.search(r"run_id:(\w+)", info)[1] for info in infos}) == 1
    assert "redis_mode:sentinel" in ask(release.service, "26379", "info", "server")
    master = ask(release.service, "26379", "sentinel", "get-master-addr-by-name", "mymaster")
    assert ask(*master.split(), "set", "color", "blue") == "OK\n"


@pytest.mark.parametrize("is_secure", [True, pytest.param(False, marks=long)])
def test_a_cluster_grows_shrinks_and_is_restored(release, is_secure):
    values = "backup.claim=backups," + (SECURE if is_secure else "tls.secret=")
    release.install(f"{values},replicas=1")
    release.settle(1)
    (first,) = release.nodes()
    for size in 3, 5:
        release.upgrade(f"replicas={size}")
        release.settle(size)
    release.kvctl("leader", "transfer", "5")
    release.namespace.helm("rollback", "kvd")
    release.settle(3)
    assert release.nodes()[0] is first and not first.exit_codes
    back_up_and_restore(release, values)
    check_clients(release, is_secure)
    if LONG:
        release.restart_all()
        release.lose_volume(0)
        # The new pods then find the volumes of removed nodes.
        for size in 1, 3:
            release.upgrade(f"replicas={size}")
            release.settle(size)


def test_an_upgrade_does_not_take_the_quorum(release):
    def lose_host(name):
        release.lose_host(name)
        release.wait(lambda: all("unreachable" in release.kvctl("member", "list", ordinal=ordinal)
                                 for ordinal in (0, 1)), "the others have noticed")

    def check_refusal(values):
        nodes = release.nodes()
        release.upgrade(values, fails=True)
        said = release.last("kvd-prepare").log.read_text()
        assert "would lose the quorum" in said and "forceRollout" in said
        release.kvctl("put", "color", "blue")
        assert release.nodes() == nodes

    release.install("replicas=3")
    release.settle(3)
    with release.replacing(0, 1, 2):
        lose_host("kvd-0")
        check_refusal("memory=2Gi")
        release.upgrade("backup.keep=5")  # restarts no node
        release.upgrade("memory=512Mi,forceRollout=no host has 1Gi")
        release.wait(lambda: "512Mi" in str(release.namespace.get("pods/kvd-0")), "a smaller kvd-0")
        release.kubelet.pending.clear()
    with release.replacing(1):
        lose_host("kvd-1")
        check_refusal("memory=2Gi")  # although Helm has kept forceRollout
        release.kubelet.pending.clear()
    # A bad upgrade stops at the last pod. Its rollback replaces that pod first.
    lose_host("kvd-2")
    release.namespace.helm("rollback", "kvd", "1")
    if LONG:
        # Without a quorum, and then without any node.
        for name, memory in ("kvd-1", "2Gi"), ("kvd-0", "3Gi"):
            release.lose_host(name)
            release.upgrade(f"memory={memory}")


def test_shards_grow_shrink_and_are_restored(release):
    values = f"replicas=1,shards=2,backup.claim=backups,{SECURE}"
    keys = [f"key{n}" for n in range(10)]
    redis = ["redis-cli", "-c", "-h", f"kvd-shards.{release.namespace.name}.svc", "-p", "4703",
             "--tls", "--cacert", release.ca.cert, "--user", "root", "--pass", PASSWORD]

    def wait_for_jobs():
        release.namespace.kubectl("wait", "--for=condition=complete", f"--timeout={PATIENCE_S}s",
                                  "jobs", "-lapp.kubernetes.io/name")

    def check(shards):
        wait_for_jobs()
        release.wait(lambda: len(release.nodes()) == shards, f"{shards} pods")
        assert [release.kubelet.client(*redis, "get", key).strip() for key in keys] == keys
        assert f"cluster_size:{shards}" in release.kubelet.client(*redis, "cluster", "info")
        listed = release.kvctl("shard", "list", "--json")
        assert '"broken_links":[],"linked":true' in listed

    release.install(values)
    wait_for_jobs()
    for key in keys:
        release.kvctl("put", key, key)
    release.upgrade("shards=3")
    check(3)
    controllers = [pod for pod in release.kubelet.history if "controller" in pod.name]
    assert len(controllers) == 2
    release.wait(lambda: all("shard 3: node 1 leads" in pod.log.read_text() for pod in controllers),
                 "the controllers know the new shard")
    release.upgrade("shards=2", fails=True)
    assert "kvctl shard remove first" in release.last("kvd-prepare").log.read_text()
    release.kvctl("shard", "remove", "3", "--grace=1ms")
    release.upgrade("shards=2")
    check(2)
    if not LONG:
        return
    release.namespace.kubectl("create", "job", "now", "--from=cronjob/kvd-backup")
    assert release.last("now").exit_codes == [0]
    release.uninstall()
    assert "of a further shard" in release.install(values, fails=True)
    release.namespace.kubectl("delete", "pvc", "-lapp.kubernetes.io/name")
    notes = release.install(f"{values},restore.claim=backups")
    wait_for_jobs()
    release.upgrade("restore.claim=,restore.path=")
    release.wait(lambda: [pod.is_ready for pod in release.nodes()] == [True] * 2, "both are ready")
    release.kvctl(*re.search(r"kvctl (shard repair .*)", notes)[1].split())
    check(2)


@long
def test_a_release_becomes_shard_1(release):
    release.install("replicas=1")
    release.settle(1)
    for step in "init", "on":
        release.upgrade("shards=2", fails=True)
        assert "init, report and on first" in release.last("kvd-prepare").log.read_text()
        release.kvctl("shard", step)
    release.upgrade("shards=2")
    release.namespace.kubectl("wait", "--for=condition=complete", f"--timeout={PATIENCE_S}s",
                              "jobs", "--all")
    assert release.kvctl("get", release.written[0], ordinal=1) == "done\n"


def apply_released(release, folder):
    folder.mkdir()
    for name in "kvd.yaml", "kustomization.yaml":
        (folder / name).write_bytes(subprocess.check_output(
            ["git", "show", f"{RELEASED}:deploy/kubernetes/{name}"], cwd=ROOT))
    release.namespace.kubectl(*APPLY, "-k", folder)
    release.settle(3)


def test_the_plain_manifests_update_the_released_ones(release, tmp_path):
    apply_released(release, tmp_path / "released")
    with release.replacing(0, 1, 2):
        release.namespace.kubectl(*APPLY, "-k", MANIFESTS)
    check_clients(release, is_secure=False)
    release.namespace.kubectl("scale", "statefulset/kvd", "--replicas=4")
    assert "not with kubectl scale" in release.last("kvd-3").log.read_text()


@long
def test_helm_takes_over_the_released_manifests(release, tmp_path):
    apply_released(release, tmp_path / "released")
    words = "--take-ownership", "--server-side=false"
    assert "with replicas=3" in release.install("replicas=1", *words, fails=True)
    with release.replacing(0, 1, 2):
        release.install("storage.size=10240Mi", *words)
    assert "must stay 10Gi" in release.upgrade("replicas=1,storage.size=1Ti", fails=True)
    assert "cannot change" in release.upgrade("storage.className=fast", fails=True)
    release.upgrade("replicas=5")
    release.settle(5)
    release.restart_all()


@long
def test_a_cluster_shrinks_only_onto_healthy_voters(release):
    release.install("replicas=5")
    release.settle(5)
    with release.replacing(1):
        release.lose_host("kvd-1")
        release.upgrade("replicas=3", fails=True)
        assert "must be a healthy voter" in release.last("kvd-prepare").log.read_text()
        release.kubelet.pending.clear()
    release.lose_host("kvd-1")
    release.upgrade("replicas=1")
    release.settle(1)
    release.restart_all()
    release.kubelet.pending.clear()
    release.upgrade("replicas=5")
    # That node learns of its removal only now.
    release.wait(lambda: any("delete the pod" in pod.log.read_text() for pod in release.nodes()),
                 "kvd-1 says what to do")
    release.namespace.kubectl("delete", "--wait=false", "pod/kvd-1")
    release.settle(5)


@long
def test_the_only_first_member_rejoins_its_grown_cluster(release):
    release.install("replicas=1")
    release.settle(1)
    # The ids then are those that first members would have.
    release.kubelet.pending.add("kvd-2")
    release.upgrade("replicas=3")
    release.wait(lambda: "node 2" in release.kvctl("member", "list"), "the second pod has joined")
    release.kubelet.pending.clear()
    release.settle(3)
    release.restart_all()
    release.lose_volume(0)
    release.upgrade("replicas=1")
    release.settle(1)
    release.restart_all()


@long
def test_a_running_cluster_gets_tls_and_users_step_by_step(release):
    release.install("replicas=3")
    release.settle(3)
    release.upgrade("tls.secret=tls", fails=True)
    assert "tls.mode=allow first" in release.last("kvd-prepare").log.read_text()
    for mode in "allow", "require":
        with release.replacing(0, 1, 2):
            release.upgrade(f"tls.secret=tls,tls.mode={mode}")
    release.upgrade(SECURE, fails=True)
    assert "kvctl auth on first" in release.last("kvd-prepare").log.read_text()
    password = release.kubelet.folder / "password"
    password.write_text(PASSWORD)
    kvctl = KVCTL, f"--endpoints={release.service}:4700", f"--ca={release.ca.cert}"
    release.kubelet.client(*kvctl, "user", "add", "root", "--role=root",
                           f"--new-password-file={password}")
    release.kubelet.client(*kvctl, "--user=root", f"--password-file={password}", "auth", "on")
    with release.replacing(0, 1, 2):
        release.upgrade(SECURE)
    check_clients(release, is_secure=True)


@long
def test_a_failed_restore_begins_no_empty_cluster(release):
    release.install("replicas=1,restore.claim=backups,restore.path=missing.snap")
    assert "missing.snap" in release.last("kvd-restore").log.read_text()
    assert "has not succeeded" in release.upgrade("restore.claim=,restore.path=", fails=True)
    release.namespace.kubectl("delete", "job/kvd-restore")
    release.upgrade("restore.claim=,restore.path=")
    assert "has not finished" in release.last("kvd-0").log.read_text()
    release.namespace.helm("rollback", "kvd", "1", fails=True)
    assert "only restores" in release.last("kvd-prepare").log.read_text()
