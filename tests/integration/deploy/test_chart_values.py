"""What the Helm chart renders for the values that it shares with other charts, and for apply."""

import pytest
import yaml
from control_plane import CHART, ControlPlane
from helm_chart import COMMON_VALUES, IMAGE, specs, templates

FILE = f"--values={COMMON_VALUES}"
VALUES = yaml.safe_load(COMMON_VALUES.read_text())
SECURE = "--set=tls.certManager.enabled=true,rootPasswordSecret=root"
REMOTE = "--set=backup.remote=s:b,backup.recipients={none},backup.rcloneSecret=s3"


@pytest.fixture(scope="module")
def helm(tmp_path_factory):
    """Runs helm template, which needs no server."""
    plane = ControlPlane(tmp_path_factory.mktemp("helm"))
    return lambda *words, **keywords: plane.run("helm", "template", "shop", CHART, IMAGE, *words,
                                                **keywords)


def load(text):
    return [each for each in yaml.load_all(text, yaml.CSafeLoader) if each]


def find(objects, kind, name):
    (found,) = (each for each in objects
                if (each["kind"], each["metadata"]["name"]) == (kind, name))
    return found


@pytest.fixture(scope="module")
def objects(helm):
    return load(helm(FILE, SECURE, REMOTE, "--set=shards=2,networkPolicy.enabled=true",
                     "--set=serviceAccount.create=true,monitoring.prometheusRule=true",
                     "--set=service.nodePorts.redis=30079"))


@pytest.fixture(scope="module")
def pods(helm, objects):
    """The template of each kind of pod, by the name of its first container."""
    others = [each for values in ("settings.voters=3", "restore.remote=s:b")
              for each in load(helm(FILE, SECURE, REMOTE, f"--set={values}"))]
    found = {pod["spec"]["containers"][0]["name"]: pod for pod in templates(objects + others)}
    assert sorted(found) == "apply backup controller kvd prepare rebalance restore settings".split()
    return found


@pytest.mark.parametrize("values, name", [
    ("nameOverride=", "shop-kvd"), ("nameOverride=cache", "shop-cache"),
    ("nameOverride=hop", "shop"), ("nameOverride=cache,fullnameOverride=store", "store")])
def test_the_names(helm, values, name):
    text = helm(SECURE, REMOTE, f"--set=shards=2,{values}")
    assert specs(load(text), "StatefulSet")[1]["serviceName"] == f"{name}-s2-peers"
    assert ("shop-kvd" in text) == (name == "shop-kvd")


def test_objects_have_the_standard_labels_and_the_annotations(objects):
    for each in objects:
        metadata = each["metadata"]
        if metadata["name"] not in ("shop-map", "shop-text"):
            assert metadata["labels"]["app.kubernetes.io/instance"] == "shop"
            assert metadata["labels"]["helm.sh/chart"].startswith("kvd-")
            is_service = (each["kind"], metadata["name"]) == ("Service", "store")
            assert metadata["annotations"]["owner"] == ("edge" if is_service else "shop")
            assert ("reload" in metadata["annotations"]) == (each["kind"] in ("StatefulSet",
                                                                              "Deployment"))
    assert find(objects, "Service", "store-s2-peers")["metadata"]["annotations"]["peers"] == "yes"
    assert find(objects, "ConfigMap", "shop-map") and find(objects, "ConfigMap", "shop-text")
    assert "store.default.svc.corp.example" in specs(objects, "Certificate")[0]["dnsNames"]


def test_pods_have_the_standard_labels_and_services_select_only_nodes(objects, pods):
    for name, pod in pods.items():
        labels = pod["metadata"]["labels"]
        component = {"kvd": "node", "controller": "controller"}.get(name, "job")
        assert labels == {f"app.kubernetes.io/{key}": value for key, value in {
            "name": "store" if name == "kvd" else f"store-{component}", "instance": "shop",
            "version": "13", "component": component, "part-of": "store",
            "managed-by": "Helm"}.items()}
        assert any(service["selector"].items() <= labels.items()
                   for service in specs(objects, "Service")) == (name == "kvd")


@pytest.mark.parametrize("tag, version", [("1.2@sha256:00", "1.2"),
                                          ("_a" + 60 * "b" + "-c", "a" + 60 * "b")])
def test_any_tag_gives_a_valid_label_and_the_users_labels_win(helm, tag, version):
    node, _ = templates(load(helm(f"--set=image.tag={tag}",
                                  r"--set=commonLabels.app\.kubernetes\.io/instance=mine")))
    assert node["metadata"]["labels"].items() >= {("app.kubernetes.io/version", version),
                                                  ("app.kubernetes.io/instance", "mine")}


def test_each_pod_gets_the_values_for_all_pods(pods):
    for name, pod in pods.items():
        spec, container = pod["spec"], pod["spec"]["containers"][0]
        for field in "schedulerName", "runtimeClassName", "hostAliases", "dnsPolicy", "dnsConfig":
            assert spec[field] == VALUES[field]
        assert spec["affinity"]["nodeAffinity"] == VALUES["affinity"]["nodeAffinity"]
        assert spec["imagePullSecrets"] == [{"name": "first"}, {"name": "second"}]
        assert container["image"] == f"mirror.example:5000/kvd:13@{VALUES['image']['digest']}"
        assert container["securityContext"] == {
            "allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]},
            "readOnlyRootFilesystem": False, "runAsNonRoot": True, "runAsUser": 10001}
        variables = [{"name": "LARGE", "value": "10000000"}, *VALUES["extraEnv"],
                     *VALUES["extraEnvVars"]]
        sources = [(each.get("secretRef") or each["configMapRef"])["name"]
                   for each in container["envFrom"]]
        if name == "prepare":
            assert sources == ["store-cluster"] and variables[0] not in container["env"]
        else:
            own = {"backup": ["s3"], "restore": ["s3"], "apply": ["next"]}.get(name, [])
            assert sources == ["proxy", "plain", "hidden", *own]
            assert container["env"][-3:] == variables


def test_only_nodes_get_further_containers_and_rules_about_other_pods(pods):
    for name, pod in pods.items():
        spec = pod["spec"]
        if name != "kvd":
            assert len(spec["containers"]) == 1 and "initContainers" not in spec
            assert list(spec["affinity"]) == ["nodeAffinity"] and "hall" not in str(spec)
    spec = pods["kvd"]["spec"]
    node, *sidecars = spec["containers"]
    assert sidecars == VALUES["extraContainers"] + VALUES["sidecars"]
    assert spec["initContainers"] == VALUES["initContainers"] + VALUES["extraInitContainers"]
    assert spec["terminationGracePeriodSeconds"] == 90
    assert (node["livenessProbe"]["failureThreshold"], node["livenessProbe"]["periodSeconds"],
            node["readinessProbe"]["successThreshold"]) == (12, 10, 1)


def test_each_shard_spreads_by_its_own_selector(helm, objects):
    for shard in specs(objects, "StatefulSet"):
        spec = shard["template"]["spec"]
        own = {"labelSelector": shard["selector"]}
        assert spec["topologySpreadConstraints"] == [VALUES["topologySpreadConstraints"][0] | own]
        assert spec["affinity"]["podAntiAffinity"] == VALUES["affinity"]["podAntiAffinity"] | {
            "requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": "rack"} | own]}
    node = templates(load(helm(FILE, SECURE, "--set=affinity.podAntiAffinity=null")))[0]
    assert "kubernetes.io/hostname" in str(node["spec"]["affinity"]["podAntiAffinity"])


def test_the_ports_of_the_services(objects, pods):
    ports = [{"name": "client", "port": 2379, "targetPort": "client"},
             {"name": "redis", "port": 6379, "targetPort": "redis"}]
    assert find(objects, "Service", "store-shards")["spec"]["ports"] == ports
    assert find(objects, "Service", "store")["spec"]["ports"] == [
        ports[0], ports[1] | {"nodePort": 30079}, *VALUES["service"]["extraPorts"]]
    assert pods["controller"]["spec"]["containers"][0]["env"][0] == {
        "name": "KVCTL_ENDPOINTS", "value": "store:2379,store-shards:2379"}
    for policy in specs(objects, "NetworkPolicy"):
        assert policy["ingress"][-1:] == VALUES["networkPolicy"]["extraIngress"]


def test_the_hook_gets_the_document_its_secrets_and_the_login(objects, pods):
    text = find(objects, "ConfigMap", "store-apply")["data"]["document.yaml"]
    assert yaml.safe_load(text) == VALUES["apply"]["document"] and "2000000" in text
    assert find(objects, "Job", "store-apply")["metadata"]["annotations"]["helm.sh/hook"] == (
        "post-install,post-upgrade,post-rollback")
    (container,) = pods["apply"]["spec"]["containers"]
    assert container["args"] == ["/run/kvd-apply/document.yaml", "--prune", "--yes"]
    assert {each["name"] for each in container["env"]} >= {"KVCTL_CA", "KVCTL_PASSWORD_FILE"}
    assert [name for name, pod in pods.items() if "/run/secrets/shop" in str(pod)] == ["apply"]


def test_a_document_may_be_a_file_and_a_null_deletes_an_entry(helm, tmp_path):
    def document(*words):
        return find(load(helm(*words)), "ConfigMap", "shop-kvd-apply")["data"]["document.yaml"]

    text = "# lines keep their numbers\n\nsettings: {leader-leases: on, cache-prefix: '$(A){{'}\n"
    (tmp_path / "file").write_text(text)
    assert document(f"--set-file=apply.document={tmp_path}/file") == text
    assert yaml.safe_load(document('--set-json=apply.document={"users":{"a":{},"b":null}}')) == {
        "users": {"a": {}}}


@pytest.mark.parametrize("path, words", [
    ("", ["/backups"]), ("1.snap", ["/backups/1.snap"]),
    ("9007199254740993", ["/backups", "--cluster-id=9007199254740993"])])
def test_a_restore_names_a_file_or_a_cluster(helm, path, words):
    job = find(load(helm("--set=restore.claim=b", f"--set-string=restore.path={path}")),
               "Job", "shop-kvd-restore")
    assert job["spec"]["template"]["spec"]["containers"][0]["args"] == words


def test_a_release_that_restores_applies_nothing(helm):
    assert "-apply" not in helm(FILE, SECURE, "--set=restore.claim=backups")


@pytest.mark.parametrize("values, complaint", [
    ("fullnameOverride: 1st", "must begin with a letter"),
    (f"fullnameOverride: {'a' * 41}", "at most 40 characters"),
    ("persistence: {size: 1Gi}", "set storage"),
    ("image: {tag: a@sha256:0, digest: 'sha256:%s'}" % ("0" * 64), "image.tag has a digest"),
    ("extraEnv: {TZ: UTC}", "extraEnv"),
    ("extraEnv: [{name: A, value: 1}]", "extraEnv/0/value"),
    ("extraEnv: [{name: KVD_DATA_DIR, value: /tmp}]", "KVD_DATA_DIR is managed by the chart"),
    ("env: {KVD_OPEN_TO: any}", "set options.open-to"),
    ("env: {A: b}\nextraEnvVars: [{name: A}]", "variable A twice"),
    ("sidecars: [{name: kvd, image: a}]", 'two containers "kvd"'),
    ("initContainers: [{name: a}]", "image"),
    ("initContainers: [{name: a, image: a, volumeMounts: [{name: b}]}]", "add it to extraVolumes"),
    ("affinity: {podAntiAfinity: {}}", "podAntiAfinity"),
    ("affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: []}}\n"
     "spread: {hosts: required}", "replaces spread.hosts"),
    ("topologySpreadConstraints: [{topologyKey: a}]", "maxSkew"),
    ("topologySpreadConstraints: [{topologyKey: a, maxSkew: 1, whenUnsatisfiable: DoNotSchedule}]\n"
     "spread: {zones: required}", "replaces spread.zones"),
    ("securityContext: {runAsUser: 1000}", "move runAsUser to podSecurityContext"),
    ("terminationGracePeriodSeconds: 5", "above preStopSleepSeconds"),
    ("livenessProbe: {successThreshold: 2}", "successThreshold"),
    ("readinessProbe: {enabled: false}", "readinessProbe/enabled"),
    ("service: {port: 6379}", "service.ports.redis"),
    ("service: {ports: {valkey: 6379}}", "'client', 'redis', 'sentinel'"),
    ("service: {ports: {redis: 65536}}", "ports/redis"),
    ("service: {ports: {redis: 4700}}", "client and redis are both 4700"),
    ("service: {extraPorts: [{name: redis, port: 1}]}", 'two ports "redis"'),
    ("service: {nodePorts: {redis: 30079}}", "needs service.type"),
    ("service: {externalIPs: [192.0.2.1]}", "would open all data"),
    ("apply: {prune: true}", "need apply.document"),
    ("apply: {prune: true, document: 'users: {}'}\nreplicas: 1\nrootPasswordSecret: a",
     "would delete the chart's login"),
    ("apply: {document: {user: {}}}", "'users', 'roles'"),
    ("apply: {document: {users: {a: {passwords: [hunter2]}}}}", "users/a/passwords/0"),
    ("apply: {document: 'settings: {voters: 3}'}\nsettings: {voters: 5}",
     "two Jobs would set voters"),
    ("apply: {document: 'settings: [3]'}", None),
    ("apply: {document: '{ not YAML'}", None),
])
def test_wrong_values_are_refused(helm, values, complaint):
    """None: the chart takes the values. kvctl finds the errors in the text of a document."""
    said = helm("--values=-", input=values, fails=complaint is not None)
    assert (complaint or "kind: StatefulSet") in said and "hunter2" not in said


def test_the_user_can_set_no_variable_of_the_chart(helm, pods):
    names = {each["name"] for name, pod in pods.items() if name != "prepare"
             for each in pod["spec"]["containers"][0]["env"][:-3]}
    for name in names:
        assert name in helm(f"--set=env.{name}=a", fails=True)
