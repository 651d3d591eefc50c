"""The pods of deploy/kubernetes/kvd.yaml as containers, started as a kubelet would."""

import json
import os
import re
import urllib.request
import uuid

from kvcluster import ROOT

NAMESPACE = "orders"
NETWORK = "kvdtest-pods"


def expand(text, variables):
    """Like Kubernetes: $$ is $, and $(NAME) stays if there is no such variable."""
    return re.sub(r"\$\$|\$\(([^)]*)\)",
                  lambda each: "$" if each[0] == "$$" else variables.get(each[1], each[0]), text)


def environment(container, metadata, config_map, secret=None):
    """The variables of a container. config_map(name) and secret(name) return the data, or {}."""
    variables = {}
    for each in container.get("envFrom", []):
        read, kind = (secret, "secretRef") if "secretRef" in each else (config_map, "configMapRef")
        for key, value in read(each[kind]["name"]).items():
            variables[each.get("prefix", "") + key] = value
    for each in container.get("env", []):
        source = each.get("valueFrom", {})
        if field := source.get("fieldRef"):
            value = metadata[field["fieldPath"].removeprefix("metadata.")]
        elif entry := source.get("configMapKeyRef"):
            value = config_map(entry["name"])[entry["key"]]
        else:
            value = expand(each.get("value", ""), variables)
        variables[each["name"]] = value
    return variables


class Pods:
    def __init__(self, docker, folder):
        import yaml  # docker-compose brings it, and tests without containers do not need it

        objects = list(yaml.safe_load_all((ROOT / "deploy/kubernetes/kvd.yaml").read_text()))
        self.maps = {each["metadata"]["name"]: each["data"] for each in objects if "data" in each}
        self.set = next(each for each in objects if each["kind"] == "StatefulSet")
        self.pod = self.set["spec"]["template"]["spec"]
        (self.container,) = self.pod["containers"]
        self.docker = docker
        self.folder = folder
        self.volumes = {}
        self.n_volumes = 0

    def __enter__(self):
        self.docker("docker", "network", "create", NETWORK)
        return self

    def __exit__(self, *_):
        for ordinal in range(self.set["spec"]["replicas"]):
            self.delete(ordinal)
        self.docker("docker", "network", "rm", NETWORK)

    def name(self, ordinal):
        return f"{self.set['metadata']['name']}-{ordinal}"

    def volume(self, ordinal):
        """A new volume belongs to root, and to the group fsGroup."""
        if ordinal not in self.volumes:
            self.n_volumes += 1
            path = self.volumes[ordinal] = self.folder / f"volume{self.n_volumes}"
            (path / "lost+found").mkdir(parents=True)
            os.chown(path, 0, self.pod["securityContext"]["fsGroup"])
            path.chmod(0o2775)
        return self.volumes[ordinal]

    def start(self, ordinal):
        metadata = {"name": self.name(ordinal), "namespace": NAMESPACE, "uid": str(uuid.uuid4())}
        variables = environment(self.container, metadata, self.maps.get)
        user, limits = self.pod["securityContext"], self.container["securityContext"]
        host = f"{self.name(ordinal)}.{self.set['spec']['serviceName']}"
        program, *arguments = (expand(word, variables) for word in self.container["command"])
        self.docker(
            "docker", "run", "-d", "--no-healthcheck", f"--name={self.name(ordinal)}",
            f"--network={NETWORK}",
            f"--network-alias={host}", f"--network-alias={host}.{NAMESPACE}.svc",
            f"--user={user['runAsUser']}:{user['runAsGroup']}",
            f"--read-only={limits['readOnlyRootFilesystem']}",
            f"--security-opt=no-new-privileges={not limits['allowPrivilegeEscalation']}",
            *(f"--cap-drop={name}" for name in limits["capabilities"]["drop"]),
            *(f"--env={name}={value}" for name, value in variables.items()),
            f"--volume={self.volume(ordinal)}:{self.container['volumeMounts'][0]['mountPath']}",
            f"--entrypoint={program}", self.container["image"], *arguments)

    def delete(self, ordinal, with_volume=False):
        self.docker("docker", "rm", "-f", self.name(ordinal), check=False)
        if with_volume:
            del self.volumes[ordinal]

    def run(self, ordinal, *command):
        return self.docker("docker", "exec", self.name(ordinal), *command, check=False)

    def kvctl(self, ordinal, *arguments):
        return self.run(ordinal, "kvctl", *arguments)

    def passes(self, ordinal, kind):
        """Runs a probe once."""
        probe = self.container[kind]
        if "exec" in probe:
            return self.run(ordinal, *probe["exec"]["command"]).returncode == 0
        (state,) = json.loads(self.docker("docker", "inspect", self.name(ordinal)).stdout)
        assert state["State"]["Running"], self.docker("docker", "logs", self.name(ordinal)).stderr
        address = state["NetworkSettings"]["Networks"][NETWORK]["IPAddress"]
        port = next(each["containerPort"] for each in self.container["ports"]
                    if each["name"] == probe["httpGet"]["port"])
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with direct.open(f"http://{address}:{port}{probe['httpGet']['path']}", timeout=30):
                return True
        except OSError:
            return False
