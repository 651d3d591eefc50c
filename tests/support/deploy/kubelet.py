"""Stands in for the kubelet and the DNS of one namespace: runs its pods as processes. Needs root.

Each pod has a network namespace with a new address, its user, and a read-only root with few of the
image's programs. The name of a Service resolves to its pods. Probes run until they first pass, and
without their periods. Resources are not limited. A pod without a user gets one as on OpenShift.
"""

import concurrent.futures
import contextlib
import http.client
import os
import select
import shlex
import shutil
import socket
import subprocess
import threading

from control_plane import PATIENCE_S
from kvcluster import KVCTL, KVD, ROOT, wait_until
from namespaces import inside, run
from pods import environment, expand

# Of Debian's essential packages, and the two that the image adds.
PROGRAMS = """sh bash basename cat cut date dd dirname find flock grep mkdir mv readlink rm sed seq
              sleep sort stat sync tail touch age rclone""".split()
# The image has these defaults compiled in.
IMAGE_VARIABLES = {"PATH": "/usr/bin", "KVD_CLIENT_LISTEN": ":4700", "KVD_PEER_LISTEN": ":4701",
                   "KVD_HTTP_LISTEN": ":4702", "KVD_REDIS_LISTEN": ":4703"}
HOST_FOLDERS = [path for path in ("/lib", "/lib64", "/usr/lib") if os.path.exists(path)]
POLL_S = 0.1
PROBE_S = 0.25
RESTART_S = 0.5
OPENSHIFT_USER = {"runAsUser": 1000680000, "runAsGroup": 0, "fsGroup": 1000680000}


def make_image(root):
    for path in ("/usr/bin", "/usr/libexec", "/etc", "/proc", "/dev", *HOST_FOLDERS):
        os.makedirs(f"{root}{path}")
    (root / "bin").symlink_to("usr/bin")
    for program in KVD, KVCTL, *map(shutil.which, PROGRAMS):
        shutil.copy(program, root / "usr/bin")
    for script in "kvd-backup", "kvd-offsite":
        shutil.copy(ROOT / "deploy" / script, root / "usr/libexec")
    (root / "dev/fd").symlink_to("/proc/self/fd")
    (root / "dev/null").touch()
    (root / "etc/nsswitch.conf").write_text("hosts: files\n")


def give_to_group(volume, group):
    """As fsGroupChangePolicy OnRootMismatch does."""
    if volume.stat().st_gid != group:
        for path in volume, *volume.rglob("*"):
            os.chown(path, -1, group)
            path.chmod(path.stat().st_mode | (0o2770 if path.is_dir() else 0o660))


def relay(client, address):
    with contextlib.suppress(OSError), client, socket.create_connection(address) as server:
        other = {client: server, server: client}
        while data := (source := select.select(other, [], [])[0][0]).recv(1 << 16):
            other[source].sendall(data)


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
        self.was_ready_after_pre_stop = None
        self.user = {**OPENSHIFT_USER, **self.spec["securityContext"]}

    def volume(self, name):
        volume = next(each for each in self.spec["volumes"] if each["name"] == name)
        path = self.kubelet.folder / f"{self.number}-{name}"
        if claim := volume.get("persistentVolumeClaim"):
            path = self.kubelet.claim(claim["claimName"])
            (path / "lost+found").mkdir(0o700, parents=True, exist_ok=True)
        path.mkdir(exist_ok=True)
        give_to_group(path, self.user["fsGroup"])
        for each in volume.get("projected", {}).get("sources") or []:
            ((kind, source),) = each.items()
            read = self.namespace.secret if kind == "secret" else self.namespace.config_map
            data = read(source["name"])
            for item in source.get("items", [{"key": key, "path": key} for key in data]):
                if item["key"] in data or not source.get("optional"):
                    (path / item["path"]).write_text(data[item["key"]])
                    (path / item["path"]).chmod(volume["projected"]["defaultMode"])
        return path

    @contextlib.contextmanager
    def sandbox(self):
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
        script = "".join(shlex.join(["mount", "-o", mode, str(source), f"{root}{path}"]) + "\n"
                         for source, path, mode in mounts)
        # ip netns exec also makes a mount namespace, which ends with this process.
        with subprocess.Popen(
                ["ip", "netns", "exec", self.network, "sh", "-ec", script + "echo; exec cat"],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE) as self.holder:
            assert self.holder.stdout.readline()
            yield

    @contextlib.contextmanager
    def forwarding(self, address):
        """Makes a server on the host's loopback appear on that of the pod."""
        def accept():
            with contextlib.suppress(OSError):
                while True:
                    self.kubelet.threads.submit(relay, listener.accept()[0], address)

        with inside(self.network):
            listener = socket.create_server(address)
        with listener:
            self.kubelet.threads.submit(accept)
            try:
                yield
            finally:
                listener.shutdown(socket.SHUT_RDWR)

    def command(self, words):
        user, variables = self.user, {**IMAGE_VARIABLES, **self.variables}
        return ["nsenter", f"--target={self.holder.pid}", "--mount", "--net",
                "setpriv", "--no-new-privs", "env", "-i", *map("=".join, variables.items()),
                shutil.which("chroot"), f"--userspec=+{user['runAsUser']}:+{user['runAsGroup']}",
                f"--groups=+{user['fsGroup']}", self.kubelet.image, *words]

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

    def run_pre_stop(self):
        hook = self.container.get("lifecycle", {}).get("preStop")
        if hook and self.process.poll() is None and not self.kubelet.ends.is_set():
            self.exec(*hook["exec"]["command"]).check_returncode()
            self.was_ready_after_pre_stop = self.passes("readinessProbe")

    def run_container(self):
        self.variables = environment(self.container, self.metadata, self.namespace.config_map,
                                     self.namespace.secret)
        words = [expand(word, self.variables)
                 for word in self.container["command"] + self.container.get("args", [])]
        probes = [kind for kind in ("startupProbe", "livenessProbe", "readinessProbe")
                  if kind in self.container]
        with open(self.log, "a") as log:
            self.process = subprocess.Popen(self.command(words), stdin=subprocess.DEVNULL,
                                            stdout=log, stderr=log)
        try:
            while self.process.poll() is None and not self.deleted.wait(PROBE_S):
                if probes and not self.is_ready and all(map(self.passes, probes)):
                    self.report("Running", is_ready=True)
            self.run_pre_stop()
            self.process.terminate()
            self.exit_codes.append(self.process.wait(self.spec["terminationGracePeriodSeconds"]))
        finally:
            self.process.kill()

    def live(self):
        run("ip", "netns", "add", self.network)
        with contextlib.ExitStack() as stack:
            stack.callback(run, "ip", "netns", "del", self.network)
            stack.enter_context(self.sandbox())
            for address in self.kubelet.forwarded:
                stack.enter_context(self.forwarding(address))
            self.run_container()
            while self.spec["restartPolicy"] == "Always" and not self.deleted.wait(RESTART_S):
                self.report("Running")
                self.run_container()
            self.report("Failed" if self.exit_codes[-1] else "Succeeded")


class Kubelet:
    def __init__(self, namespace, folder):
        self.namespace, self.folder = namespace, folder
        self.image = folder / "image"
        self.bridge = f"kvd{os.getpid()}-{namespace.name}"
        self.pods = {}  # by name
        self.history = []  # all pods, in the order of their start
        self.pending = set()  # the names of pods that find no host
        self.forwarded = []  # addresses on the loopback of the host that new pods reach
        self.watches = contextlib.ExitStack()
        self.ends = threading.Event()
        self.threads = concurrent.futures.ThreadPoolExecutor(32)

    def __enter__(self):
        make_image(self.image)
        run("ip", "netns", "add", self.bridge)
        # Without an address of its own, a bridge changes it as ports come and go.
        run("ip", "-n", self.bridge, "link", "add", "br0", "address", "02:00:00:00:00:01", "up",
            "type", "bridge")
        run("ip", "-n", self.bridge, "addr", "add", "10.99.0.254/24", "dev", "br0")
        self.manifests = self.watches.enter_context(self.namespace.watching("pods"))
        self.services = self.watches.enter_context(self.namespace.watching("services"))
        self.loop = self.threads.submit(self.follow)
        return self

    def __exit__(self, *_):
        self.ends.set()
        concurrent.futures.wait([self.loop])
        for pod in self.history:
            pod.deleted.set()
        self.threads.shutdown()
        self.watches.close()
        run("ip", "netns", "del", self.bridge)
        for future in self.loop, *(pod.life for pod in self.history):
            future.result()

    def claim(self, name):
        """The folder of a claim. A new claim of the same name has another one."""
        claim = wait_until(lambda: self.namespace.get(f"persistentvolumeclaims/{name}"), name)
        return self.folder / claim["metadata"]["uid"]

    def follow(self):
        written = None
        while not self.ends.wait(POLL_S):
            listed = list(self.manifests.values())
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
            if (hosts := "".join(self.records())) != written:
                (self.image / "etc/hosts.new").write_text(written := hosts)
                (self.image / "etc/hosts.new").replace(self.image / "etc/hosts")

    def records(self):
        yield "127.0.0.1 localhost\n"
        for service in list(self.services.values()):
            name, spec = service["metadata"]["name"], service["spec"]
            for pod in self.pods.values():
                if (spec["selector"].items() <= pod.metadata["labels"].items()
                        and (pod.is_ready or spec.get("publishNotReadyAddresses"))):
                    # No proxy translates the ports here.
                    assert all(pod.ports[to["targetPort"]] == to["port"] for to in spec["ports"])
                    host = f"{pod.name}.{name}" if pod.spec["subdomain"] == name else name
                    yield f"{pod.address} {host} {host}.{self.namespace.name}.svc\n"

    def client(self, *words, fails=False):
        """Runs a program of this host in the network of the pods. Returns its output or error."""
        script = 'mount --bind "$0" /etc/hosts && exec "$@"'
        hosts = self.folder / "hosts"
        hosts.write_text("".join(self.records()))
        result = subprocess.run(["ip", "netns", "exec", self.bridge, "sh", "-c", script, hosts,
                                 *words], env={"PATH": os.environ["PATH"]}, capture_output=True,
                                text=True, timeout=PATIENCE_S)
        assert (result.returncode != 0) == fails, result.stderr
        return result.stderr if fails else result.stdout
