"""Stands in for the kubelet and the DNS of one namespace: runs its pods as processes. Needs root.

Each pod has a network namespace with a new address, its user, and a read-only root with few of the
image's programs. The name of a Service resolves to its pods. Probes run until they first pass, and
without their periods. Resources are not limited.
"""

import base64
import concurrent.futures
import contextlib
import http.client
import os
import shlex
import shutil
import subprocess
import threading

from control_plane import PATIENCE_S
from kvcluster import KVCTL, KVD, ROOT, wait_until
from namespaces import inside, run
from pods import environment, expand

# Of Debian's essential packages dash, coreutils, findutils, grep and sed.
PROGRAMS = "sh basename cat find grep mv rm sed seq sleep sync tail touch".split()
# The image has these defaults compiled in.
IMAGE_VARIABLES = {"PATH": "/usr/bin", "KVD_CLIENT_LISTEN": ":4700", "KVD_PEER_LISTEN": ":4701",
                   "KVD_HTTP_LISTEN": ":4702", "KVD_REDIS_LISTEN": ":4703"}
HOST_FOLDERS = [path for path in ("/lib", "/lib64", "/usr/lib") if os.path.exists(path)]
POLL_S = 0.1
RESTART_S = 0.3


def make_image(root):
    for path in ("/usr/bin", "/usr/libexec", "/etc", "/proc", "/dev", *HOST_FOLDERS):
        os.makedirs(f"{root}{path}")
    (root / "bin").symlink_to("usr/bin")
    for program in KVD, KVCTL, *map(shutil.which, PROGRAMS):
        shutil.copy(program, root / "usr/bin")
    shutil.copy(ROOT / "deploy/kvd-backup", root / "usr/libexec")
    (root / "dev/null").touch()
    (root / "etc/nsswitch.conf").write_text("hosts: files\n")


class Pod:
    def __init__(self, kubelet, manifest, number):
        self.kubelet, self.namespace = kubelet, kubelet.namespace
        self.metadata, self.spec = manifest["metadata"], manifest["spec"]
        (self.container,) = self.spec["containers"]
        self.ports = {port["name"]: port["containerPort"]
                      for port in self.container.get("ports", [])}
        self.name = self.metadata["name"]
        self.number = number
        self.network = f"{kubelet.bridge}-{number}"
        self.address = f"10.99.0.{number}"
        self.log = kubelet.folder / f"{number}-{self.name}.log"
        self.log.touch()
        self.deleted = threading.Event()
        self.is_ready = False
        self.exit_codes = []

    def volume(self, name):
        volume = next(each for each in self.spec["volumes"] if each["name"] == name)
        group = self.spec["securityContext"]["fsGroup"]
        if claim := volume.get("persistentVolumeClaim"):
            path = self.kubelet.claim(claim["claimName"])
            (path / "lost+found").mkdir(0o700, parents=True, exist_ok=True)
            os.chown(path, 0, group)
            path.chmod(0o2775)
            return path
        path = self.kubelet.folder / f"{self.number}-{name}"
        path.mkdir()
        for source in volume["projected"]["sources"] or []:
            data = self.namespace.get(f"secrets/{source['secret']['name']}")["data"]
            for item in source["secret"]["items"]:
                file = path / item["path"]
                file.write_bytes(base64.b64decode(data[item["key"]]))
                os.chown(file, 0, group)
                file.chmod(volume["projected"]["defaultMode"])
        return path

    def prepare(self):
        root, bridge, port = self.kubelet.image, self.kubelet.bridge, f"port{self.number}"
        run("ip", "-n", bridge, "link", "add", port, "type", "veth", "peer", "name", "eth0",
            "netns", self.network)
        run("ip", "-n", bridge, "link", "set", port, "master", "br0", "up")
        run("ip", "-n", self.network, "addr", "add", f"{self.address}/24", "dev", "eth0")
        for link in "lo", "eth0":
            run("ip", "-n", self.network, "link", "set", link, "up")
        mounts = [(root, "", "bind,ro"), ("/proc", "/proc", "rbind"),
                  ("/dev/null", "/dev/null", "bind"),
                  *((path, path, "bind,ro") for path in HOST_FOLDERS)]
        for each in self.container["volumeMounts"]:
            os.makedirs(f"{root}{each['mountPath']}", exist_ok=True)
            mounts.append((self.volume(each["name"]), each["mountPath"],
                           "bind,ro" if each.get("readOnly") else "bind"))
        self.mounts = "".join(shlex.join(["mount", "-o", mode, str(source), f"{root}{path}"]) + "\n"
                              for source, path, mode in mounts)

    def command(self, words):
        """ip netns exec also makes a mount namespace, which ends with the command."""
        user = self.spec["securityContext"]
        variables = {**IMAGE_VARIABLES, **self.variables}
        return ["ip", "netns", "exec", self.network, "sh", "-ec", self.mounts + 'exec "$@"', "sh",
                "setpriv", "--no-new-privs", "env", "-i", *map("=".join, variables.items()),
                shutil.which("chroot"), f"--userspec=+{user['runAsUser']}:+{user['runAsGroup']}",
                "--groups=", self.kubelet.image, *words]

    def exec(self, *words):
        return subprocess.run(self.command(words), stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, timeout=PATIENCE_S)

    def passes(self, kind):
        probe = self.container[kind]
        if "exec" in probe:
            return self.exec(*probe["exec"]["command"]).returncode == 0
        connection = http.client.HTTPConnection(self.address, self.ports[probe["httpGet"]["port"]],
                                                timeout=probe["timeoutSeconds"])
        with inside(self.kubelet.bridge), contextlib.closing(connection):
            with contextlib.suppress(OSError):
                connection.request("GET", probe["httpGet"]["path"])
                return connection.getresponse().status == 200

    def report(self, phase, is_ready=False):
        """The pod may be deleted by now. The uid keeps the status from its successor."""
        self.is_ready = is_ready
        status = {"phase": phase, "conditions": [{"type": "Ready", "status": str(is_ready)}]}
        self.namespace.plane.call("PATCH", f"{self.namespace.path}/pods/{self.name}/status",
                                  {"metadata": {"uid": self.metadata["uid"]}, "status": status})

    def run_container(self):
        self.variables = environment(
            self.container, self.metadata,
            lambda name: self.namespace.get(f"configmaps/{name}").get("data", {}))
        words = [expand(word, self.variables)
                 for word in self.container["command"] + self.container.get("args", [])]
        probes = [kind for kind in ("startupProbe", "livenessProbe", "readinessProbe")
                  if kind in self.container]
        with open(self.log, "a") as log:
            self.process = subprocess.Popen(self.command(words), stdin=subprocess.DEVNULL,
                                            stdout=log, stderr=log)
        try:
            while self.process.poll() is None and not self.deleted.wait(POLL_S):
                if probes and not self.is_ready and all(map(self.passes, probes)):
                    self.report("Running", is_ready=True)
            self.process.terminate()
            self.exit_codes.append(self.process.wait(self.spec["terminationGracePeriodSeconds"]))
        finally:
            self.process.kill()

    def live(self):
        run("ip", "netns", "add", self.network)
        try:
            self.prepare()
            self.run_container()
            while self.spec["restartPolicy"] == "Always" and not self.deleted.wait(RESTART_S):
                self.report("Running")
                self.run_container()
            self.report("Failed" if self.exit_codes[-1] else "Succeeded")
        finally:
            run("ip", "netns", "del", self.network)


class Kubelet:
    def __init__(self, namespace, folder):
        self.namespace, self.folder = namespace, folder
        self.image = folder / "image"
        self.bridge = f"kvd{os.getpid()}-{namespace.name}"
        self.pods = {}  # by name
        self.history = []  # all pods, in the order of their start
        self.pending = set()  # the names of pods that find no host
        self.ends = threading.Event()
        self.threads = concurrent.futures.ThreadPoolExecutor(32)

    def __enter__(self):
        make_image(self.image)
        run("ip", "netns", "add", self.bridge)
        # Without an address of its own, a bridge changes it as ports come and go.
        run("ip", "-n", self.bridge, "link", "add", "br0", "address", "02:00:00:00:00:01", "up",
            "type", "bridge")
        run("ip", "-n", self.bridge, "addr", "add", "10.99.0.254/24", "dev", "br0")
        self.loop = self.threads.submit(self.follow)
        return self

    def __exit__(self, *_):
        self.ends.set()
        concurrent.futures.wait([self.loop])
        for pod in self.history:
            pod.deleted.set()
        self.threads.shutdown()
        run("ip", "netns", "del", self.bridge)
        for future in self.loop, *(pod.life for pod in self.history):
            future.result()

    def claim(self, name):
        """The folder of a claim. A new claim of the same name has another one."""
        claim = wait_until(lambda: self.namespace.get(f"persistentvolumeclaims/{name}"), name)
        return self.folder / claim["metadata"]["uid"]

    def follow(self):
        while not self.ends.wait(POLL_S):
            listed = self.namespace.get("pods")["items"]
            uids = {each["metadata"]["uid"] for each in listed}
            for pod in self.pods.values():
                if pod.metadata["uid"] not in uids:
                    pod.deleted.set()
            pods = {name: pod for name, pod in self.pods.items()
                    if not (pod.deleted.is_set() and pod.life.done())}
            for each in listed:
                if (name := each["metadata"]["name"]) not in {*pods, *self.pending}:
                    pod = pods[name] = Pod(self, each, len(self.history) + 1)
                    pod.life = self.threads.submit(pod.live)
                    self.history.append(pod)
            self.pods = pods
            (self.image / "etc/hosts.new").write_text("".join(self.records()))
            (self.image / "etc/hosts.new").replace(self.image / "etc/hosts")

    def records(self):
        yield "127.0.0.1 localhost\n"
        for service in self.namespace.get("services")["items"]:
            name, spec = service["metadata"]["name"], service["spec"]
            for pod in self.pods.values():
                if (spec["selector"].items() <= pod.metadata["labels"].items()
                        and (pod.is_ready or spec.get("publishNotReadyAddresses"))):
                    # No proxy translates the ports here.
                    assert all(pod.ports[to["targetPort"]] == to["port"] for to in spec["ports"])
                    host = f"{pod.name}.{name}" if pod.spec["subdomain"] == name else name
                    yield f"{pod.address} {host} {host}.{self.namespace.name}.svc\n"

    def client(self, *words):
        """Runs a program of this host in the network of the pods, and returns its output."""
        script = 'mount --bind "$0" /etc/hosts && exec "$@"'
        hosts = self.folder / "hosts"
        hosts.write_text("".join(self.records()))
        result = subprocess.run(["ip", "netns", "exec", self.bridge, "sh", "-c", script, hosts,
                                 *words], env={"PATH": os.environ["PATH"]}, capture_output=True,
                                text=True, timeout=PATIENCE_S)
        assert result.returncode == 0, result.stderr
        return result.stdout
