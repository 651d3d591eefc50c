"""The Helm chart and the plain manifests, with a real API server and its controllers."""

import itertools
import json
import re
import shutil
import subprocess

import namespaces
import pytest
import released_build
import yaml
from helm_chart import (COMMON_VALUES, IMAGE, LOCAL, PASSWORD, QUICKLY, Release, released_chart,
                        render, specs, templates)
from control_plane import CHART, ControlPlane, Namespace
from kubelet import Kubelet
from kvcluster import KVCTL, LONG, ROOT
from monitoring import PROMTOOL
from released import ELEVENTH, TENTH, TWELFTH, name_of
from s3 import S3, age_key

MANIFESTS = ROOT / "deploy" / "kubernetes"
APPLY = ("apply", "--validate=strict", "--warnings-as-errors")
SECURE = "tls.secret=tls,rootPasswordSecret=root"
CERTIFICATES = "tls.requireClientCert=true,tls.clientSecret=client"
PLATFORM = (
    r"commonLabels.team=shop,commonLabels.app\.kubernetes\.io/part-of=mall,podLabels.tier=data,"
    "service.type=LoadBalancer,service.annotations.scope=internal,serviceAccount.create=true,"
    "resources.limits.cpu=3,podSecurityContext.runAsUser=2000,podSecurityContext.fsGroup=3000,"
    "extraVolumes[0].name=audit,extraVolumes[0].emptyDir.sizeLimit=1Gi,"
    "extraVolumeMounts[0].name=audit,extraVolumeMounts[0].mountPath=/audit")
NUMBERS = itertools.count()
long = pytest.mark.skipif(not LONG, reason="only with tests/run --long")


@pytest.fixture(scope="module")
def plane(tmp_path_factory):
    with ControlPlane(tmp_path_factory.mktemp("kubernetes")).running() as running:
        yield running


@pytest.fixture
def namespace(plane):
    return Namespace(plane, f"orders{next(NUMBERS)}")


# ---------------------------------------------------------------- objects

EVERYTHING = (
    "replicas=5,tls.certManager.enabled=true,rootPasswordSecret=root,backup.claim=backups,"
    f"backup.noHistory=true,sentinel=true,{PLATFORM},tls.requireClientCert=true,settings.voters=3,"
    "backup.remote=store:b,backup.recipients={none},backup.rcloneSecret=s3,"
    "monitoring.podMonitor=true,monitoring.prometheusRule=true,monitoring.loginSecret=login,"
    "monitoring.labels.release=stack,networkPolicy.enabled=true,"
    "networkPolicy.monitoring[0].namespaceSelector.matchLabels.team=ops,spread.zones=required,"
    "spread.hosts=required,storage.className=fast,image.pullSecrets={registry},cpu=2,"
    "nodeSelector.disk=ssd,tolerations[0].operator=Exists,podAnnotations.a=b,"
    "priorityClassName=system-cluster-critical,options.max-connections=1000000")
VARIANTS = {
    "one": ("replicas=1,rootPasswordSecret=root,openshift=true", "ConfigMap StatefulSet"),
    "secret": ("tls.secret=tls,tls.mode=allow,monitoring.podMonitor=true",
               "ConfigMap StatefulSet PodMonitor"),
    "issuer": ("tls.certManager.enabled=true,tls.certManager.issuerRef.name=ca,"
               "tls.certManager.dnsNames={*.example}", "ConfigMap StatefulSet Certificate"),
    "restore": (f"restore.claim=backups,backup.claim=backups,{SECURE},{PLATFORM}",
                "PersistentVolumeClaim ServiceAccount"),
    "everything-with-the-longest-of-names": (
        EVERYTHING,
        "ConfigMap StatefulSet Certificate Issuer CronJob PodMonitor PrometheusRule NetworkPolicy "
        "ServiceAccount"),
    "shards-and-all-with-longest-of-names": (
        f"{EVERYTHING},shards=3",
        "ConfigMap StatefulSet Certificate Issuer CronJob PodMonitor PrometheusRule NetworkPolicy "
        "ServiceAccount Deployment"),
}


def test_the_chart_has_the_version_of_the_project():
    version = re.search(r"project\(kvd VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
    assert chart["version"] == chart["appVersion"] == version


def test_the_schema_has_each_setting_that_kvd_does_not_maintain():
    table = (ROOT / "server/machine/state/settings.c").read_text()
    maintained = "last-backup epoch data-room memory-room etcd-value-limit history-share".split()
    maintained += ["last-standby", "last-unrelated-backup"]
    schema = json.loads((CHART / "values.schema.json").read_text())
    names = schema["properties"]["settings"]["propertyNames"]["enum"]
    assert sorted(names + maintained) == sorted(re.findall(r'^    {"([-a-z]+)",', table, re.M))


def test_the_plain_manifests_are_current(plane):
    assert plane.run(MANIFESTS / "generate") == (MANIFESTS / "kvd.yaml").read_text()


def test_the_package_has_the_alerts(namespace, tmp_path):
    namespace.helm("lint", "--strict", CHART, IMAGE, f"--set={EVERYTHING}")
    namespace.helm("package", CHART, f"--destination={tmp_path}")
    objects = render(namespace, EVERYTHING, chart=next(tmp_path.glob("kvd-*.tgz")))
    rules = yaml.safe_load((ROOT / "deploy/prometheus/kvd.rules.yml").read_text())
    (packaged,) = specs(objects, "PrometheusRule")
    pairs = zip(packaged["groups"][0]["rules"], rules["groups"][0]["rules"], strict=True)
    assert [ours["alert"] for ours, theirs in pairs if ours != theirs] == ["KvdNoNodes"]


@pytest.mark.parametrize("scope, others", [("true", ["kvd/gone/kvd"]), ("own", [])])
def test_a_shard_whose_pods_never_ran_raises_an_alert(namespace, tmp_path, scope, others):
    values = f"shards=2,monitoring.podMonitor=true,monitoring.prometheusRule={scope}"
    (rules,) = specs(render(namespace, values), "PrometheusRule")
    job = f"kvd/{namespace.name}/kvd"
    (tmp_path / "rules").write_text(json.dumps(rules))
    (tmp_path / "test").write_text(json.dumps({"rule_files": ["rules"], "tests": [{
        "interval": "1m",
        "input_series": [{"series": f'up{{job="{job}"}}', "values": "1x10"},
                         {"series": 'up{job="kvd/gone/kvd"}', "values": "1 stale"}],
        "promql_expr_test": [{
            "expr": 'count by (job) (ALERTS{alertname="KvdNoNodes", alertstate="firing"})',
            "eval_time": "10m",
            "exp_samples": [{"labels": f'{{job="{each}"}}', "value": 1}
                            for each in (f"{job}-s2", *others)]}]}]}))
    namespace.plane.run(PROMTOOL, "test", "rules", tmp_path / "test")


def check_platform_values(objects):
    assert all(each["metadata"]["labels"]["team"] == "shop" for each in objects)
    for pod in templates(objects):
        (container,) = pod["spec"]["containers"]
        assert pod["metadata"]["labels"].items() >= {("team", "shop"), ("tier", "data")}
        assert pod["spec"]["serviceAccountName"]
        assert pod["spec"]["securityContext"]["runAsUser"] == 2000
        assert container["resources"]["limits"]["cpu"] == 3
        assert {"name": "audit", "mountPath": "/audit"} in container["volumeMounts"]
        assert ("'path': 'tls.key'" in str(pod)) == (container["name"] == "kvd")


@pytest.mark.parametrize("name", VARIANTS)
def test_a_variant_is_accepted_and_its_pods_are_restricted(namespace, name):
    values, kinds = VARIANTS[name]
    objects = render(namespace, values, name)
    assert {each["kind"] for each in objects} == {"Service", "PodDisruptionBudget", "Job",
                                                  *kinds.split()}
    namespace.kubectl(*APPLY, "--dry-run=server", "-f-", input="".join(map(json.dumps, objects)))
    if PLATFORM in values:
        check_platform_values(objects)
    for each in objects:
        if each["kind"] == "ServiceAccount":
            namespace.plane.create(f"{namespace.path}/serviceaccounts", each)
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

    assert [policy["podSelector"]["matchLabels"].items() <= labels.items()
            for labels in (node, hook, backup)] == [True, False, False]
    assert 4701 in ports_for(node)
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
    ("tls.secret=tls,tls.requireClientCert=true", "set tls.clientSecret"),
    (f"tls.secret=tls,tls.mode=allow,{CERTIFICATES}", "tls.mode=require"),
    ("service.type=LoadBalancer", "would open all data"),
    ("resources.limits.cpu=0.4", "which is 500m"),
    ("resources.limits.memory=2Gi", "the values memory and cpu"),
    (r"podLabels.app\.kubernetes\.io/name=kvd", "the Services select nodes"),
    ("extraVolumes[0].name=data", "choose another name"),
    ("extraVolumeMounts[0].name=audit", "add it to extraVolumes"),
    ("settings.history=1h", "history-age"),
    ("backup.remote=store:b,backup.rcloneSecret=s3", "needs backup.recipients"),
    (f"backup.claim=b,backup.recipients={{age1{'q' * 58}}}", "only the copies are encrypted"),
    ("restore.remote=store:b", "needs backup.rcloneSecret"),
])
def test_wrong_values_are_refused(plane, values, complaint):
    assert complaint in plane.run("helm", "template", CHART, IMAGE, f"--set={values}", fails=True)


@pytest.mark.parametrize("shards", [0, 2])
@pytest.mark.parametrize("former", [ELEVENTH, TWELFTH], ids=name_of)
def test_each_released_chart_upgrades_to_the_common_values(namespace, tmp_path, former, shards):
    """The API server refuses a change of a selector, of a claim's template and of a Job's pod."""
    def upgrade(*words, **keywords):
        return namespace.helm("upgrade", "kvd", CHART, "--reuse-values", "--no-hooks", QUICKLY,
                              *words, **keywords)

    def read(kinds, *path):
        objects = json.loads(namespace.kubectl("get", kinds, "-ojson"))["items"]
        return [[each["metadata"]["uid"], *map(each["spec"].get, path)] for each in objects]

    def fixed():
        return read("statefulsets,deployments,services,poddisruptionbudgets,networkpolicies",
                    "selector", "podSelector", "volumeClaimTemplates")

    namespace.helm("install", "kvd", released_chart(former, tmp_path), IMAGE, QUICKLY,
                   f"--set=shards={shards},backup.claim=b,networkPolicy.enabled=true,{SECURE}",
                   *["--set=settings.voters=3"] * (former == TWELFTH))
    before = fixed()
    for value in "fullnameOverride=store", "nameOverride=store":
        assert "set fullnameOverride=kvd," in upgrade(f"--set={value}", fails=True)
    upgrade()
    assert fixed() == before
    assert "by an empty one" in upgrade("--set=fullnameOverride=store", fails=True)
    upgrade(f"--values={COMMON_VALUES}", "--set=fullnameOverride=kvd")
    assert fixed() == before
    assert [(port["port"], port["targetPort"]) for port in namespace.get("services/kvd")["spec"][
        "ports"]] == [(2379, "client"), (6379, "redis"), (4702, 4702)]
    namespace.helm("rollback", "kvd", "1", "--no-hooks")
    assert fixed() == before


def test_the_api_server_accepts_the_common_values(namespace):
    for values in "shards=2,backup.claim=b", "restore.claim=b":
        text = namespace.helm("template", "kvd", CHART, IMAGE, f"--values={COMMON_VALUES}",
                              f"--set={SECURE},networkPolicy.enabled=true,{values}")
        namespace.kubectl(*APPLY, "--dry-run=server", "-f-", input=text)


def test_an_upgrade_replaces_the_text_of_the_document(namespace):
    """Helm would merge a map with its former entries."""
    words = "kvd", CHART, IMAGE, "--no-hooks", QUICKLY
    namespace.helm("install", *words, "--set=apply.document=users: {b: {}}")
    for values in "apply.document=users: {a: {}}", "backup.keep=5":
        namespace.helm("upgrade", *words, "--reuse-values", f"--set={values}")
        assert namespace.config_map("kvd-apply") == {"document.yaml": "users: {a: {}}"}


def test_a_parent_chart_gets_a_second_cluster(namespace, tmp_path):
    shutil.copytree(CHART, tmp_path / "charts/kvd")
    names = ["cache", "locks"]
    for count in 1, 2:
        (tmp_path / "Chart.yaml").write_text(json.dumps({
            "apiVersion": "v2", "name": "shop", "version": "1.0.0",
            "dependencies": [{"name": "kvd", "version": "*", "alias": name}
                             for name in names[:count]]}))
        namespace.helm("upgrade", "--install", "shop", tmp_path, "--no-hooks", QUICKLY, *(
            f"--set={name}.nameOverride={name},{name}.image.repository=kvd" for name in names))
    assert namespace.get("services/shop-cache") and namespace.get("services/shop-locks")


# ---------------------------------------------------------------- pods


@pytest.fixture
def release(namespace, tmp_path):
    if reason := namespaces.reason_to_skip():
        pytest.skip(reason)
    with Kubelet(namespace, tmp_path) as kubelet:
        yield Release(kubelet)


@pytest.fixture
def s3(tmp_path):
    with S3(tmp_path) as server:
        yield server


def offsite_values(release, s3):
    """Makes the Secrets. Returns the values that copy backups to the server, and restore them."""
    variables = dict(s3.variables)
    remote = variables.pop("KVD_BACKUP_REMOTE")
    release.kubelet.forwarded.append(s3.address)
    identity = release.kubelet.folder / "identity"
    recipient = age_key(identity)
    release.namespace.create("secrets", "s3", stringData=variables)
    release.namespace.create("secrets", "age", stringData={"identity": identity.read_text()})
    return (f"backup.remote={remote},backup.recipients={{{recipient}}},backup.rcloneSecret=s3",
            f"restore.remote={remote},restore.identitySecret=age,backup.rcloneSecret=s3")


def check_clients(release, is_secure):
    client, host = release.kubelet.client, release.service
    scheme = "https" if is_secure else "http"
    redis = ["redis-cli", "-h", host, "-p", "4703"]
    login = [*release.tls, "--user", f"root:{PASSWORD}"] if is_secure else []
    if is_secure:
        redis += ["--tls", *release.tls]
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
    release.back_up()
    release.kvctl("put", "step/999", "after the backup")
    assert "needs a new release" in release.upgrade("restore.claim=backups", fails=True)
    release.uninstall()
    assert "of a larger cluster" in release.install("replicas=1", fails=True)
    assert "the former cluster" in release.install("restore.claim=backups", fails=True)
    release.namespace.kubectl("delete", "pvc", "-lapp.kubernetes.io/name=kvd")
    release.install(f"{values},restore.claim=backups")
    release.wait_for_jobs()
    release.upgrade("restore.claim=,restore.path=")
    release.settle(3)


def check_one_redis_with_sentinel_port(release):
    def ask(host, port, *words):
        return release.kubelet.client("redis-cli", "-h", host, "-p", port, *words)

    infos = [ask(pod.address, "4703", "info", "server") for pod in release.nodes()]
    assert len({re.search(r"run_id:(\w+)", info)[1] for info in infos}) == 1
    assert "redis_mode:sentinel" in ask(release.service, "26379", "info", "server")
    master = ask(release.service, "26379", "sentinel", "get-master-addr-by-name", "mymaster")
    assert ask(*master.split(), "set", "color", "blue") == "OK\n"


@pytest.mark.parametrize("is_secure", [True, pytest.param(False, marks=long)])
def test_a_cluster_grows_shrinks_and_is_restored(release, is_secure):
    secure = f"rootPasswordSecret=root,{CERTIFICATES},tls.secret=chain,tls.caKey=tls.crt"
    values = "backup.claim=backups," + (secure if is_secure else "tls.secret=")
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

    release.install("replicas=3,sentinel=true")
    release.settle(3)
    check_one_redis_with_sentinel_port(release)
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


@pytest.mark.parametrize("source", ["claim", pytest.param("remote", marks=long)])
def test_shards_grow_shrink_and_are_restored(release, request, source):
    values = (f"replicas=1,shards=2,backup.claim=backups,{SECURE},{CERTIFICATES},openshift=true,"
              "settings.data-limit=100MiB,tls.secret=chain,tls.caSecret=tls")
    restore = "restore.claim=backups"
    if source == "remote":
        copy, restore = offsite_values(release, request.getfixturevalue("s3"))
        values += f",{copy}"
    keys = [f"key{n}" for n in range(10)]
    redis = ["redis-cli", "-c", "-h", f"kvd-shards.{release.namespace.name}.svc", "-p", "4703",
             "--tls", *release.tls, "--user", "root", "--pass", PASSWORD]

    def check(shards):
        release.wait_for_jobs()
        release.wait(lambda: len(release.nodes()) == shards, f"{shards} pods")
        assert [release.kubelet.client(*redis, "get", key).strip() for key in keys] == keys
        assert f"cluster_size:{shards}" in release.kubelet.client(*redis, "cluster", "info")
        listed = release.kvctl("shard", "list", "--json")
        assert '"broken_links":[],"linked":true' in listed

    release.install(values)
    release.wait_for_jobs()
    for key in keys:
        release.kvctl("put", key, key)
    release.upgrade("shards=3")
    check(3)
    assert release.setting("data-limit", "--shard=3") == str(100 << 20)
    assert all(pod.user["runAsUser"] == 1000680000 for pod in release.kubelet.history)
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
    release.back_up()
    release.uninstall()
    assert "of a further shard" in release.install(values, fails=True)
    release.namespace.kubectl("delete", "pvc", "-lapp.kubernetes.io/name")
    notes = release.install(f"{values},{restore}")
    release.wait_for_jobs()
    release.upgrade(re.search(r"--set (.*)", notes)[1])
    release.wait(lambda: [pod.is_ready for pod in release.nodes()] == [True] * 2, "both are ready")
    release.kvctl(*re.search(r"kvctl (shard repair .*)", notes)[1].split())
    check(2)


@pytest.mark.parametrize("shards", [2, pytest.param(0, marks=long)])
def test_the_hook_applies_the_document_of_the_manual(release, tmp_path, shards):
    def check_login(password, fails=False):
        (tmp_path / "password").write_text(password)
        for shard in [[f"--shard={n + 1}"] for n in range(shards)] or [[]]:
            said = release.kubelet.client(
                KVCTL, "--endpoints=kvd-0.kvd-peers:4700", f"--ca={release.ca.cert}", "--user=shop",
                f"--password-file={tmp_path}/password", "--timeout=60s", *shard,
                "config", "get", "voters", fails=fails)
            assert ("UNAUTHENTICATED" in said) == fails

    manual = (ROOT / "docs/operations/kubernetes.md").read_text()
    (tmp_path / "values").write_text(re.search(r"```yaml\n(apply:.*?)```", manual, re.S)[1])
    release.namespace.create("secrets", "shop", stringData={"password": "the first one"})
    release.namespace.create("secrets", "next", stringData={"SHOP_NEXT": "the second one"})
    release.install(f"replicas=1,shards={shards},{SECURE}", f"--values={tmp_path}/values")
    check_login("the first one")
    nodes = release.nodes()
    release.upgrade("apply.envSecrets={next},apply.prune=true",
                    "--set-literal=apply.document=users: {root: {roles: [root]}, "
                    "shop: {passwords: [{env: SHOP_NEXT}]}}")
    check_login("the second one")
    check_login("the first one", fails=True)
    release.upgrade("apply.document=rolls: []", fails=True)
    assert "rolls" in release.last("kvd-apply").log.read_text()
    release.namespace.helm("rollback", "kvd", "1")
    check_login("the first one")
    assert release.nodes() == nodes


@long
def test_a_release_becomes_shard_1(release):
    release.install("replicas=1")
    release.settle(1)
    for step in "init", "on":
        release.upgrade("shards=2", fails=True)
        assert "init, report and on first" in release.last("kvd-prepare").log.read_text()
        release.kvctl("shard", step)
    release.upgrade("shards=2")
    release.wait_for_jobs()
    assert release.kvctl("get", release.written[0], ordinal=1) == "done\n"


def lose_all_but_the_key(release, s3, restore):
    def backup_age_s():
        return float(re.search(r"^kvd_backup_age_seconds (.*)", release.scrape(), re.M)[1])

    s3.stop()
    assert "rclone cannot" in release.back_up(fails=True)
    assert backup_age_s() == float("inf")  # which raises KvdNoBackup
    s3.start()
    release.back_up()
    release.wait(lambda: backup_age_s() < 3600, "the copy counts")
    assert {path.read_bytes()[:14] for path in s3.objects().values()} == {b"age-encryption"}
    release.uninstall()
    release.namespace.kubectl("delete", "pvc", "--all")
    release.namespace.create("secrets", "new", stringData={"password": "the former one is lost"})
    notes = release.install(f"replicas=1,rootPasswordSecret=new,{restore}")
    release.wait_for_jobs()
    release.upgrade(re.search(r"--set (.*)", notes)[1])
    release.wait(lambda: any(pod.is_ready for pod in release.nodes()), "the node is ready")
    release.kvctl(LOCAL, "user", "set", "root", "--new-password-file=/run/kvd/password")
    release.settle(1)


def test_a_release_of_the_former_chart_gets_the_new_values(release, s3, tmp_path):
    size = 3 if LONG else 1
    release.install(f"replicas={size},{SECURE},monitoring.podMonitor=true,"
                    "monitoring.loginSecret=root", chart=released_chart(ELEVENTH, tmp_path))
    release.settle(size)
    with release.replacing(*range(size)):
        release.upgrade("backup.claim=backups")  # all newer values are absent
    assert "has no ca.crt" in release.upgrade("tls.secret=chain", fails=True)
    assert "also change" in release.upgrade("podSecurityContext.runAsUser=2000", fails=True)

    copy, restore = offsite_values(release, s3)
    former = release.nodes()
    with release.replacing(*range(size)):
        release.upgrade(f"{PLATFORM},{CERTIFICATES},{copy},backup.claim=,preStopSleepSeconds=0,"
                        "tls.secret=chain,tls.caConfigMap=trust,tls.caKey=bundle.pem,"
                        "options.audit-log=/audit/log,settings.cache-prefix=-a $$b/",
                        "--set-json=settings.lease-limit=2000000")
    assert all(pod.was_ready_after_pre_stop and pod.exit_codes == [0] for pod in former)
    assert release.nodes()[0].exec("stat", "-c%u:%g", "/audit/log").stdout == "2000:3000\n"
    assert release.namespace.get("services/kvd")["spec"]["type"] == "LoadBalancer"
    assert "certificate" in release.kubelet.client(
        KVCTL, f"--endpoints={release.service}:4700", f"--ca={release.ca.cert}", "get", "a",
        fails=True)
    release.wait_for_jobs()
    assert release.setting("cache-prefix") == "-a $$b/"
    assert release.setting("lease-limit") == "2000000"
    lose_all_but_the_key(release, s3, restore)


def test_the_chart_runs_the_image_of_its_first_release(release):
    """--reuse-values keeps a former image.tag."""
    if ELEVENTH not in released_build.WANTED:
        pytest.skip("only with all releases")
    image = release.kubelet.image
    shutil.copytree(released_build.build_once(ELEVENTH) / "bin", image / "usr/bin",
                    dirs_exist_ok=True)
    (image / "usr/libexec/kvd-offsite").unlink()
    (image / "usr/libexec/kvd-backup").write_bytes(subprocess.check_output(
        ["git", "show", f"{ELEVENTH.commit}:deploy/kvd-backup"], cwd=ROOT))
    release.install("replicas=1,shards=2,image.tag=0.11.0,backup.claim=backups,sentinel=true,"
                    f"settings.data-limit=100MiB,{SECURE},{CERTIFICATES}")
    release.wait_for_jobs()
    controllers = [pod for pod in release.kubelet.history if "controller" in pod.name]

    def has_started(pod):
        assert not pod.exit_codes, pod.log.read_text()
        return "shard 2: node 1 leads" in pod.log.read_text()

    assert len(controllers) == 2
    release.wait(lambda: all(map(has_started, controllers)), "the controllers know shard 2")
    assert release.setting("data-limit", "--shard=2") == str(100 << 20)
    release.back_up()
    release.upgrade("backup.noHistory=true")
    assert "change image.tag" in release.back_up(fails=True)


def apply_released(release, folder):
    folder.mkdir()
    for name in "kvd.yaml", "kustomization.yaml":
        (folder / name).write_bytes(subprocess.check_output(
            ["git", "show", f"{TENTH.commit}:deploy/kubernetes/{name}"], cwd=ROOT))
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
    with release.replacing(0, 1, 2):
        release.upgrade(CERTIFICATES)
    release.upgrade("tls.requireClientCert=false,tls.clientSecret=", fails=True)
    assert "tls.clientSecret names none" in release.last("kvd-prepare").log.read_text()
    with release.replacing(0, 1, 2):
        release.upgrade("tls.requireClientCert=false")


@long
def test_a_refused_setting_fails_its_job_and_restarts_no_node(release):
    # Here the certificates name a user, and the cluster has none.
    release.install(f"replicas=1,tls.secret=tls,{CERTIFICATES},"
                    "settings.history-age=99d,settings.voters=3")
    job = release.last("kvd-settings")
    assert job.exit_codes == [1] and "not applied: settings.history-age\n" in job.log.read_text()
    nodes = release.nodes()
    release.upgrade("settings.history-age=9s,settings.voters=null")
    release.wait_for_jobs()
    assert release.setting("history-age") == "9000" and release.setting("voters") == "3"
    assert release.nodes() == nodes


@long
def test_an_image_that_cannot_copy_reports_no_backup(release, s3):
    (release.kubelet.image / "usr/libexec/kvd-offsite").unlink()
    release.install(f"replicas=1,{offsite_values(release, s3)[0]}")
    assert "change image.tag" in release.back_up(fails=True)


@long
@pytest.mark.parametrize("source", ["claim", "remote"])
def test_a_failed_restore_begins_no_empty_cluster(release, s3, source):
    restore = offsite_values(release, s3)[1] if source == "remote" else "restore.claim=backups"
    release.install(f"replicas=1,{restore},restore.path=missing.snap")
    assert "missing.snap" in release.last("kvd-restore").log.read_text()
    assert "has not succeeded" in release.upgrade(f"restore.{source}=,restore.path=", fails=True)
    release.namespace.kubectl("delete", "job/kvd-restore")
    release.upgrade(f"restore.{source}=,restore.path=")
    assert "has not finished" in release.last("kvd-0").log.read_text()
    release.namespace.helm("rollback", "kvd", "1", fails=True)
    assert "only restores" in release.last("kvd-prepare").log.read_text()
