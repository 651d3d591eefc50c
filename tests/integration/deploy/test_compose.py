"""The image, the compose files and the pods of deploy/kubernetes, with a docker daemon that this test starts and ends.

KVD_TEST_DOCKER_DATA names a directory that keeps the images and the build cache for the next run."""

import gzip
import json
import os
import pathlib
import re
import shutil
import socket
import subprocess
import tarfile
import tempfile
import time
import urllib.parse
import urllib.request

import pytest

import examplecase
from debian import LOCAL_CAS, micromamba, own_mirror
from ended import SANITIZE
from etcdctl import Etcdctl
from kvcluster import KVCTL, LONG, ROOT, run_kvctl
from pods import Pods

PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
IMAGE = "debian:trixie-slim"
MICROMAMBA_IMAGE = "mambaorg/micromamba:2"


def wait_for(what, condition, timeout_s=60):
    deadline = time.monotonic() + timeout_s
    while True:
        result = condition()
        if result:
            return result
        assert time.monotonic() < deadline, f"no {what} after {timeout_s} s"
        time.sleep(0.1)


class FirewallSaved:
    """What a daemon adds to the packet filter stays after it ends: this takes out what was not there."""

    def __init__(self):
        self.before = {table: self.rules(table) for table in ("filter", "nat")}
        self.had_bridge = pathlib.Path("/sys/class/net/docker0").exists()
        self.forward = pathlib.Path("/proc/sys/net/ipv4/ip_forward").read_text()

    @staticmethod
    def rules(table):
        return subprocess.run(["iptables-save", "-t", table], env={"PATH": PATH}, capture_output=True,
                              text=True).stdout.splitlines()

    @staticmethod
    def iptables(table, *arguments):
        subprocess.run(["iptables", "-t", table, *arguments], env={"PATH": PATH}, check=True)

    def restore(self):
        for table, before in self.before.items():
            after = self.rules(table)
            added = [line for line in after if line.startswith("-A ") and line not in before]
            chains = {line.split()[0][1:] for line in after if line.startswith(":")}
            chains -= {line.split()[0][1:] for line in before if line.startswith(":")}
            chains = {chain for chain in chains if chain.startswith("DOCKER")}
            for line in added:
                words = line.split()
                if words[1] not in chains and re.search(r"DOCKER|docker0|br-[0-9a-f]{12}|172\.\d+\.0\.0/16", line):
                    self.iptables(table, "-D", *words[1:])
            for chain in chains:
                self.iptables(table, "-F", chain)
            for chain in chains:
                self.iptables(table, "-X", chain)
        if not any(line.startswith(":FORWARD DROP") for line in self.before["filter"]):
            self.iptables("filter", "-P", "FORWARD", "ACCEPT")
        if not self.had_bridge and pathlib.Path("/sys/class/net/docker0").exists():
            subprocess.run(["ip", "link", "delete", "docker0"], env={"PATH": PATH}, check=True)
        pathlib.Path("/proc/sys/net/ipv4/ip_forward").write_text(self.forward)


def other_daemon_runs():
    for comm in pathlib.Path("/proc").glob("[0-9]*/comm"):
        try:
            if comm.read_text().strip() == "dockerd":
                return True
        except OSError:
            continue
    return False


@pytest.fixture(scope="module")
def docker():
    """Runs a command against the daemon: docker("ps"). Skips where there can be no daemon."""
    for program in ("dockerd", "docker", "docker-compose", "mmdebstrap", "iptables-save", "ip"):
        if not shutil.which(program, path=PATH):
            pytest.skip(f"{program} is not installed: deploy/deps --docker")
    if os.geteuid() != 0:
        pytest.skip("starting a docker daemon needs root")
    if other_daemon_runs():
        pytest.skip("another docker daemon runs here, and two would share one bridge")
    firewall = FirewallSaved()
    directory = pathlib.Path(tempfile.mkdtemp(prefix="kvd-docker-"))
    address = f"unix://{directory}/docker.sock"
    environment = {"PATH": PATH, "HOME": str(directory), "DOCKER_HOST": address, "DOCKER_BUILDKIT": "1",
                   "COMPOSE_DOCKER_CLI_BUILD": "1"}
    log = open(directory / "log", "w")
    data = os.environ.get("KVD_TEST_DOCKER_DATA", directory / "data")
    daemon = subprocess.Popen(
        ["/usr/sbin/dockerd", "-H", address, "--data-root", data, "--exec-root", directory / "exec",
         "--pidfile", directory / "dockerd.pid", "--mtu", "1400"],
        stdout=log, stderr=log, env={**os.environ, "PATH": PATH})

    def run(*command, check=True, **keywords):
        keywords.setdefault("env", environment)
        result = subprocess.run(command, capture_output=True, text=True, **keywords)
        assert not check or result.returncode == 0, f"{command}: {result.stdout}{result.stderr}"
        return result

    try:
        deadline = time.monotonic() + 30
        while run("docker", "info", check=False).returncode != 0:
            if daemon.poll() is not None or time.monotonic() > deadline:
                pytest.skip("dockerd does not start here: " + (directory / "log").read_text()[-500:])
            time.sleep(0.1)
        run.environment = environment
        yield run
    finally:
        daemon.terminate()
        try:
            daemon.wait(timeout=60)
        except subprocess.TimeoutExpired:
            daemon.kill()
            daemon.wait()
        log.close()
        firewall.restore()
        shutil.rmtree(directory, ignore_errors=True)


def make_base_image(docker):
    """Like the published one, it has no manuals and no translations, and dpkg does not sync."""
    if docker("docker", "image", "inspect", IMAGE, check=False).returncode == 0:
        return
    with tempfile.NamedTemporaryFile() as file:
        with tarfile.open(file.name, "w", dereference=True) as archive:
            archive.add(micromamba(), "bin/micromamba")
        docker("docker", "import", file.name, MICROMAMBA_IMAGE)
    mirror = own_mirror()
    slim = " ".join(f"--dpkgopt='path-exclude=/usr/share/{name}/*'" for name in ("doc", "info", "locale", "man"))
    slim += " --dpkgopt='path-include=/usr/share/doc/*/copyright'"
    slim += f" --customize-hook='copy-in {LOCAL_CAS} {os.path.dirname(LOCAL_CAS)}'"
    if not mirror:
        pytest.skip("this machine has no Debian mirror to make the base image from")
    make = subprocess.run(
        f"set -o pipefail; mmdebstrap --quiet --variant=minbase --dpkgopt=force-unsafe-io {slim} trixie - {mirror} |"
        f" docker import -c 'CMD [\"bash\"]' - {IMAGE}",
        shell=True, executable="/bin/bash", env=docker.environment, capture_output=True, text=True)
    if make.returncode != 0:
        pytest.skip("the base image cannot be made: " + make.stderr[-500:])


def free_ports(count):
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [s.getsockname()[1] for s in sockets]
    for s in sockets:
        s.close()
    return ports


class Compose:
    NODES = ("node1", "node2", "node3")

    def __init__(self, docker):
        self.docker = docker
        self.files = []  # after the first one
        ports = free_ports(10)
        self.ports, self.http_ports, redis_ports, self.prometheus_port = ports[:3], ports[3:6], ports[6:9], ports[9]
        self.environment = {**docker.environment, "DEBIAN_MIRROR": own_mirror() or "",
                            "KVD_PROMETHEUS_PORT": str(self.prometheus_port)}
        for i, (port, http_port) in enumerate(zip(self.ports, self.http_ports), 1):
            self.environment[f"KVD_PORT_{i}"] = str(port)
            self.environment[f"KVD_HTTP_PORT_{i}"] = str(http_port)
            self.environment[f"KVD_REDIS_PORT_{i}"] = str(redis_ports[i - 1])
        self.redis_addresses = {f"KVD_REDIS_ADDRESS_{i}": f"127.0.0.1:{port}" for i, port in enumerate(redis_ports, 1)}

    def __call__(self, *arguments, check=True):
        return self.docker("docker-compose", "-p", "kvdtest", "-f", str(ROOT / "deploy" / "docker-compose.yml"),
                           *self.files, *arguments, env=self.environment, check=check)

    def kvctl(self, node, *arguments, check=True):
        return self.docker("docker", "exec", self.container(node), "kvctl", *arguments, check=check)

    def container(self, node):
        """Asks docker: each start of docker-compose costs half a second."""
        return self.docker("docker", "ps", "-q", "-a", "--filter=label=com.docker.compose.project=kvdtest",
                           f"--filter=label=com.docker.compose.service={node}").stdout.strip()

    def inspect(self, node):
        return json.loads(self.docker("docker", "inspect", self.container(node)).stdout)[0]

    def address(self, node):
        return next(iter(self.inspect(node)["NetworkSettings"]["Networks"].values()))["IPAddress"]

    def healthy(self, *nodes):
        """Runs the image's check now: docker runs it only every five seconds."""
        return all(self.docker("docker", "exec", self.container(node), "/usr/local/lib/kvd/healthy",
                               check=False).returncode == 0 for node in nodes)

    def endpoints(self, first):
        """For programs of this machine."""
        ports = dict(zip(self.NODES, self.ports))
        return ",".join(f"127.0.0.1:{port}" for port in [ports.pop(first), *ports.values()])

    def kill(self, node):
        """It stays dead until it is started."""
        self.docker("docker", "update", "--restart=no", self.container(node))
        self.docker("docker", "kill", self.container(node))

    def start(self, node):
        self.docker("docker", "start", self.container(node))

    def leader(self, through):
        """The host name of the leader as one node sees it, or None."""
        result = self.kvctl(through, "--output", "json", "status", check=False)
        if result.returncode != 0:
            return None
        match = re.search(r"node([123]):4700", json.dumps(json.loads(result.stdout)))
        return match and f"node{match.group(1)}"


@pytest.fixture(scope="module")
def compose(docker):
    make_base_image(docker)
    compose = Compose(docker)
    # Optimization would take longer than all these tests.
    compose("build", *([] if LONG else ["--build-arg", "DEB_BUILD_OPTIONS=noopt"]), "node1")
    try:
        compose("up", "-d", "--no-build")
        wait_for("healthy nodes", lambda: compose.healthy(*compose.NODES), 90)
        yield compose
    finally:
        compose("down", "-v", "--remove-orphans", check=False)


def test_image_runs_as_an_ordinary_user(compose):
    config = compose.inspect("node1")["Config"]
    assert config["User"] == "10001:10001"
    assert config["StopSignal"] == "SIGTERM"
    assert compose("exec", "-T", "node1", "id", "-u").stdout.strip() == "10001"


def test_image_has_the_packages_and_is_small(compose, tmp_path):
    assert compose("exec", "-T", "node1", "dpkg-query", "-S", "/usr/bin/kvd").stdout == "kvd: /usr/bin/kvd\n"
    compose.docker("docker", "save", "-o", tmp_path / "image.tar", "kvd")
    size = len(gzip.compress((tmp_path / "image.tar").read_bytes(), compresslevel=6))
    (tmp_path / "image.tar").unlink()
    print(f"the image has {size / 1e6:.1f} MB with gzip")
    assert size < 80e6


def test_docker_finds_the_nodes_healthy(compose):
    for node in compose.NODES:
        wait_for("health", lambda: compose.inspect(node)["State"]["Health"]["Status"] == "healthy")


def test_write_through_one_read_through_another(compose):
    compose.kvctl("node1", "put", "color", "blue")
    for node in compose.NODES:
        assert "blue" in compose.kvctl(node, "get", "color").stdout


def test_published_port_reaches_a_node(compose):
    for port in compose.ports:
        result = run_kvctl(f"127.0.0.1:{port}", "get", "color")
        assert result.returncode == 0 and "blue" in result.stdout, result.stderr


def test_the_first_commands_of_the_readme(compose):
    redis = ["redis-cli", "-p", compose.environment["KVD_REDIS_PORT_1"]]
    assert subprocess.check_output([*redis, "set", "greeting", "hello"]) == b"OK\n"
    assert Etcdctl(compose.ports[:1])("get greeting") == "greeting\nhello\n"
    assert type_in(compose, "kvctl get greeting") == "hello\n"


def test_kvctl_reads_a_pipe_but_not_what_is_typed_ahead(compose, tmp_path):
    keyboard, terminal = os.openpty()
    with open(keyboard, "wb", buffering=0) as typed, open(terminal) as stdin:
        typed.write(b"ahead\n")
        output = type_in(compose, 'kvctl count --prefix a; read -t 1 line; printf $line | kvctl put line -; kvctl get line',
                         cwd=tmp_path, stdin=stdin)
    assert output.endswith("ahead\n")


def test_a_sentinel_client_of_the_host_gets_a_published_port(compose):
    compose.environment.update(compose.redis_addresses)
    compose("up", "-d", "--no-build")
    wait_for("healthy nodes", lambda: compose.healthy(*compose.NODES), 90)
    master = subprocess.check_output(["redis-cli", "-p", compose.environment["KVD_REDIS_PORT_1"], "sentinel",
                                      "get-master-addr-by-name", "mymaster"], text=True)
    assert ":".join(master.split()) in compose.redis_addresses.values()


@pytest.fixture
def published(compose):
    """The published client addresses, which the nodes advertise during the test."""
    def restart_with(environment):
        compose.environment = environment
        compose("up", "-d", "--no-build")
        wait_for("healthy nodes", lambda: compose.healthy(*compose.NODES), 90)

    usual = compose.environment
    addresses = {f"KVD_CLIENT_ADDRESS_{i}": f"127.0.0.1:{port}"
                 for i, port in enumerate(compose.ports, 1)}
    restart_with({**usual, **addresses})
    yield addresses.values()
    restart_with(usual)


def test_an_etcd_client_of_the_host_reaches_the_members_of_the_list(compose, published):
    """With --cluster, etcdctl replaces its endpoints by those of the member list."""
    etcdctl = Etcdctl(compose.ports[:1])
    wait_for("all addresses", lambda: all(f"//{address}" in etcdctl("member list")
                                          for address in published))
    statuses = etcdctl.json("endpoint status --cluster")
    assert sorted(each["Status"]["header"]["member_id"] for each in statuses) == [1, 2, 3]


def test_metrics_are_published(compose):
    for port in compose.http_ports:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=30) as answer:
            assert b"\nkvd_serving 1\n" in answer.read()


def test_the_console_opens_but_not_under_the_name_of_another_site(compose):
    def keys(host):
        url = f"http://127.0.0.1:{compose.http_ports[0]}/console/api/keys"
        request = urllib.request.Request(url, headers={"Kvd-Console": "1", "Host": host})
        with urllib.request.urlopen(request, timeout=30) as answer:
            return json.load(answer)

    assert keys("localhost")["code"] == "OK"
    with pytest.raises(OSError, match="403"):
        keys("site.test")


def test_the_profile_monitoring_scrapes_the_nodes(compose, tmp_path):
    """Debian's Prometheus takes the place of the published image, with the same user and entry point."""
    if not shutil.which("prometheus", path=PATH):
        pytest.skip("prometheus is not installed: deploy/deps --test")
    services = compose("--profile", "monitoring", "config").stdout
    shutil.copy(shutil.which("prometheus", path=PATH), tmp_path)
    (tmp_path / "Dockerfile").write_text(f"FROM {IMAGE}\nCOPY prometheus /bin/\nRUN install -d -o nobody /prometheus\n"
                                         'USER nobody\nENTRYPOINT ["/bin/prometheus"]\n')
    compose.docker("docker", "build", "-t", re.search(r"image: (prom/\S+)", services)[1], tmp_path)
    mounted = re.findall(r"^\s*- (/\S+?):/etc/\S+:ro$", services, re.M)
    assert len(mounted) == 5 and all(os.path.isfile(path) for path in mounted)

    def ask(path):
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{compose.prometheus_port}/api/v1/{path}", timeout=30) as answer:
                return json.load(answer)["data"]
        except OSError:
            return {}

    compose("--profile", "monitoring", "up", "-d", "--no-build", "prometheus")
    try:
        query = "query?" + urllib.parse.urlencode({"query": 'kvd_serving{job="kvd"} == 1'})
        wait_for("metrics of three nodes", lambda: len(ask(query).get("result", [])) == 3)
        assert "KvdNoLeader" in json.dumps(ask("rules"))
    finally:
        compose("--profile", "monitoring", "rm", "-s", "-f", "prometheus")


def test_ports_are_published_on_loopback_alone(compose):
    for node in compose.NODES:
        published = [place for places in compose.inspect(node)["NetworkSettings"]["Ports"].values() for place in places or []]
        assert len(published) == 3 and {place["HostIp"] for place in published} == {"127.0.0.1"}


@pytest.fixture
def container(compose):
    """Starts a container of the image with docker's options and then kvd's own: container([...], [...])."""
    started = []

    def start(options, arguments=()):
        started.append(compose.docker("docker", "run", "-d", *options, "kvd", *arguments).stdout.strip())
        return started[-1]

    yield start
    compose.docker("docker", "rm", "-f", *started)


@pytest.mark.parametrize("how", ["variables", "flags"])
def test_image_listens_and_stores_where_it_is_told(compose, container, how):
    told = {"client-listen": "0.0.0.0:5000", "peer-listen": "127.0.0.1:5001", "data-dir": "/tmp/elsewhere"}
    if how == "flags":
        name = container([], [f"--{option}={value}" for option, value in told.items()])
    else:
        name = container([word for option, value in told.items()
                          for word in ("-e", f"KVD_{option.upper().replace('-', '_')}={value}")])

    def runs(*command):
        return compose.docker("docker", "exec", name, *command, check=False).returncode == 0

    wait_for("health at another port", lambda: runs("/usr/local/lib/kvd/healthy"))
    assert runs("kvctl", "--endpoints", "127.0.0.1:5000", "put", "color", "blue")
    assert runs("test", "-e", "/tmp/elsewhere/meta") and not runs("test", "-e", "/var/lib/kvd/meta")


def test_leader_is_killed_and_comes_back(compose):
    leader = wait_for("leader", lambda: compose.leader("node1"))
    others = [node for node in compose.NODES if node != leader]
    compose.kill(leader)
    wait_for("write without the former leader",
             lambda: compose.kvctl(others[0], "put", "color", "green", check=False).returncode == 0)
    assert "green" in compose.kvctl(others[1], "get", "color").stdout
    compose.start(leader)
    wait_for(f"healthy {leader}", lambda: compose.healthy(leader))
    assert "green" in compose.kvctl(leader, "get", "color").stdout


@pytest.fixture(scope="module")
def programs(tmp_path_factory):
    if SANITIZE:
        pytest.skip("a plain program cannot load a sanitized library")
    return examplecase.Programs(tmp_path_factory.mktemp("programs"))


@pytest.mark.parametrize("act", [examplecase.share_configuration, examplecase.chat, examplecase.elect],
                         ids=lambda act: act.__name__)
def test_examples_while_the_leader_is_killed(compose, programs, act):
    """The programs know the nodes by published ports; the names that the nodes have for each other lead nowhere here."""
    killed = []

    def kill_leader():
        killed.append(wait_for("leader", lambda: compose.leader("node1")))
        compose.kill(killed[0])

    try:
        # The leader first: who takes the first endpoint loses it.
        act(programs, compose.endpoints(wait_for("leader", lambda: compose.leader("node1"))), kill_leader)
        assert len(killed) == 1
    finally:
        for node in killed:
            compose.start(node)
            wait_for("healthy nodes", lambda: compose.healthy(*compose.NODES))


def test_container_with_another_address_rejoins(compose):
    node = "node2"
    before = compose.address(node)
    network = next(iter(compose.inspect(node)["NetworkSettings"]["Networks"]))
    compose("rm", "-s", "-f", node)
    # somebody else takes the address that became free
    squatter = compose.docker("docker", "run", "-d", "--network", network, "--ip", before, IMAGE, "sleep", "600",
                              check=False)
    if squatter.returncode != 0:  # only networks with a subnet of their own take --ip
        squatter = compose.docker("docker", "run", "-d", "--network", network, IMAGE, "sleep", "600")
    try:
        compose.kvctl("node1", "put", "color", "red")
        compose("up", "-d", "--no-build", "--no-deps", node)
        assert compose.address(node) != before
        wait_for(f"healthy {node}", lambda: compose.healthy(node))
        assert "red" in compose.kvctl(node, "get", "color").stdout
        # and the others reach it at its new address: with node3 gone it is needed for a majority
        compose("stop", "node3")
        wait_for("write with two nodes", lambda: compose.kvctl("node1", "put", "color", "white", check=False).returncode == 0)
        assert "white" in compose.kvctl(node, "get", "color").stdout
    finally:
        compose.docker("docker", "rm", "-f", squatter.stdout.strip())
        compose("start", "node3", check=False)


def test_stop_is_clean(compose):
    compose("stop", "node1")
    assert compose.inspect("node1")["State"]["ExitCode"] == 0


BLOCK = re.compile(r"^```sh\n(.*?)^```$", re.MULTILINE | re.DOTALL)


def block_of(page, words):
    """The commands of a page that have these words."""
    text = (ROOT / "docs" / "operations" / page).read_text()
    return next(block for block in BLOCK.findall(text) if words in block)


def type_in(compose, text, cwd=ROOT, stdin=subprocess.DEVNULL):
    """Only the project is another."""
    environment = {**compose.environment, "COMPOSE_PROJECT_NAME": "kvdtest", "PATH": f"{ROOT}/deploy/docker:{PATH}"}
    return compose.docker("bash", "-ec", text.replace("deploy_", "kvdtest_"), cwd=cwd, stdin=stdin,
                          env=environment).stdout


def voters(compose, through):
    listed = compose.kvctl(through, "member", "list", check=False).stdout
    return "standby" not in listed and re.findall(r"^node (\d+):.*\bvoter\b", listed, re.M)


def test_a_container_with_an_empty_volume_rejoins(compose):
    compose("up", "-d", "--no-build")
    wait_for("healthy nodes", lambda: compose.healthy(*compose.NODES))
    compose.kvctl("node1", "put", "color", "blue")
    try:
        type_in(compose, block_of("containers.md", "volume rm"))
        wait_for("another voter", lambda: voters(compose, "node1") == ["1", "2", "4"])
        assert "blue" in compose.kvctl("node3", "get", "color").stdout
        wait_for("healthy node3", lambda: compose.healthy("node3"))
        assert compose.inspect("node3")["RestartCount"] == 0
    finally:
        compose("down", "-v", check=False)


def test_a_backup_of_the_host_is_restored(compose, tmp_path):
    """After the end of the cluster before."""
    (tmp_path / "deploy").symlink_to(ROOT / "deploy")
    backup, restore = tmp_path / "backup.snap", block_of("containers.md", "kvd restore")
    try:
        compose("up", "-d", "--no-build")
        wait_for("healthy nodes", lambda: compose.healthy(*compose.NODES))
        compose.kvctl("node1", "put", "color", "blue")
        type_in(compose, block_of("containers.md", "snapshot save"), cwd=tmp_path)
        assert backup.stat().st_uid == os.getuid()
        for folder in "/tmp", "..", "/var/lib/kvd":  # they would go with the container
            with pytest.raises(AssertionError, match="(?i)read-only file system"):
                type_in(compose, f"kvctl snapshot save {folder}/lost.snap", cwd=tmp_path)
        assert "blue" in type_in(compose, "kvctl watch color --rev 1 --count 1 --exec cat")
        compose.kvctl("node1", "put", "color", "red")

        sound = backup.read_bytes()
        backup.write_bytes(sound[:-1])
        with pytest.raises(AssertionError):
            type_in(compose, restore, cwd=tmp_path)
        assert compose.kvctl("node3", "get", "color").stdout == "red\n"

        backup.write_bytes(sound)
        type_in(compose, restore, cwd=tmp_path)
        wait_for("three new voters", lambda: voters(compose, "node1") == ["4", "5", "6"])
        assert compose.kvctl("node3", "get", "color").stdout == "blue\n"
    finally:
        compose("down", "-v", check=False)


def test_one_container_becomes_three(compose, tmp_path):
    """After the end of the cluster before."""
    try:
        compose.files = ["-f", str(tmp_path / "grown.yml")]
        type_in(compose, block_of("members.md", "grown.yml").replace("deploy/grown.yml", compose.files[1]))
        wait_for("three voters", lambda: voters(compose, "node1") == ["1", "2", "3"])
        compose.kvctl("node3", "put", "color", "blue")
        compose.kill("node1")
        wait_for("write without the first",
                 lambda: compose.kvctl("node2", "put", "color", "red", check=False).returncode == 0)
    finally:
        compose("down", "-v", check=False)
        compose.files = []


def test_the_service_certs_gives_the_nodes_tls(compose, tmp_path):
    """After the end of the cluster before."""
    compose.files = ["-f", str(ROOT / "deploy" / "docker-compose.tls.yml")]
    try:
        compose("up", "-d", "--no-build")
        wait_for("healthy nodes", lambda: compose.healthy(*compose.NODES), 90)
        assert "ca.key" not in compose("exec", "-T", "node1", "ls", "/etc/kvd/tls").stdout
        ca = tmp_path / "ca.pem"
        ca.write_text(compose("exec", "-T", "node1", "cat", "/etc/kvd/tls/ca.pem").stdout)
        put = [KVCTL, "--endpoints", compose.endpoints("node1"), "put", "color", "blue"]
        assert subprocess.run([*put, "--ca", ca], capture_output=True).returncode == 0
        assert "TLS" in subprocess.run(put, capture_output=True, text=True).stderr
        compose("rm", "-s", "-f", "node3")
        compose.docker("docker", "volume", "rm", "kvdtest_node3")
        compose("up", "-d", "--no-build", "--no-deps", "node3")
        wait_for("a node that rejoins with its certificate", lambda: compose.healthy("node3"))
    finally:
        compose("down", "-v", check=False)
        compose.files = []


def test_the_pods_of_the_stateful_set(compose, tmp_path):
    with Pods(compose.docker, tmp_path) as pods:
        pods.start(0)
        wait_for("a live pod", lambda: pods.passes(0, "startupProbe"))
        assert pods.passes(0, "livenessProbe") and not pods.passes(0, "readinessProbe")
        pods.start(1)
        pods.start(2)
        wait_for("ready pods", lambda: all(pods.passes(i, "readinessProbe") for i in range(3)))
        assert pods.kvctl(1, "--endpoints", "kvd-0.kvd-peers.orders.svc:4700", "put", "color", "blue").returncode == 0

        pods.delete(0, with_volume=True)
        pods.start(0)
        wait_for("another voter", lambda: re.findall(r"^node (\d+):.*\bvoter\b", pods.kvctl(1, "member", "list").stdout,
                                                     re.M) == ["2", "3", "4"])
        assert pods.passes(0, "readinessProbe") and "blue" in pods.kvctl(0, "get", "color").stdout

        pods.delete(1)
        pods.delete(2)
        wait_for("a pod that is not ready", lambda: not pods.passes(0, "readinessProbe"))
        assert pods.passes(0, "livenessProbe")
