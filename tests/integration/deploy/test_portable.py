"""The portable archive of this build. test_packages_portable.py has those that users get."""

import csv
import os
import pathlib
import re
import signal
import socket

import pytest

import systemd_239
from ended import SANITIZE
from foreign import Foreign, obstacle
from kvcluster import BUILD, HOST, PATIENCE_S, ROOT, free_ports, wait_until
from projects import run


@pytest.fixture(scope="module")
def host(tmp_path_factory):
    if SANITIZE or obstacle():
        pytest.skip(obstacle() or "a sanitizer's library must be the first one")
    folder = tmp_path_factory.mktemp("archive")
    run(ROOT / "deploy/portable/pack", BUILD, run("dpkg", "--print-architecture").strip(), folder)
    return Foreign(tmp_path_factory.mktemp("root"), *folder.iterdir())


class TestAnyArchitecture:
    def test_the_readme_and_a_moved_folder(self, host):
        commands = "".join(re.findall(r"^    .*\n", (host.folder / "README").read_text(), re.M))
        printed = host.run(f"""
            cp -a "$FOLDER" first; cd first
            {commands}
            cd ..; mv first 'the $econd'
            eval "$(the*/bin/kvd-up | grep '^  export')"
            kvctl get greeting
            kvd-down --purge
            test ! -e 'the $econd/run'""")
        assert printed.count("\nhello\n") == printed.count("node 3 ended") == 2

    def test_busybox_unpacks_it_as_the_manual_says(self, host):
        texts = [(ROOT / name).read_text()
                 for name in ("docs/operations/packages.md", "deploy/unsupported")]
        commands = re.findall(r"\btar -[^`\n]*", "".join(texts))
        assert len(commands) == 3
        for command in commands:
            assert "kvctl" in host.run(f"""
                mkdir build
                ln -s /tmp/kvd.tar.gz FILE
                ln -s /tmp/kvd.tar.gz build/kvd-1-linux-any.tar.gz
                {command}
                find . -path '*/bin/*'""").replace("/", " ").split()

    def test_shards_with_tls_and_a_taken_port(self, host):
        printed = host.run("""
            eval "$(kvd-up --tls --shards 2 --nodes 1 --data 'new/../my data/' | grep '^  ')"
            kvd-up --data other 2>&1 || kvd-up --data /bin 2>&1 || kvd-down --data 'my data'""")
        for words in ("hello\n", "port 4700, which node 1 needs, is taken", "another with --data",
                      "controller ended", "node 2 ended"):
            assert words in printed

    def test_host_names_the_cas_of_the_system_and_a_lost_disk(self, host):
        """A node that rejoins starts its own program again."""
        printed = host.run("""
            start() {
                kvd --node-id=$1 --data-dir=node$1 --rejoin=true --http-listen= --redis-listen= \\
                    --members=1=node1.test:4711,2=node2.test:4721,3=node3.test:4731 \\
                    --client-listen=127.0.0.1:47${1}0 --client-address=node$1.test:47${1}0 \\
                    --peer-listen=127.0.0.1:47${1}1 --tls=require --peer-tls=require \\
                    --tls-ca=ca.pem --tls-cert=node-node$1.test.pem \\
                    --tls-key=node-node$1.test.key 2>>node$1.log &
            }
            kvctl cert ca
            for id in 1 2 3; do kvctl cert node node$id.test; start $id; done
            export KVCTL_ENDPOINTS=node3.test:4730
            until_true "kvctl --ca ca.pem health"
            SSL_CERT_FILE=ca.pem kvctl -t 60s --tls put greeting hello
            kvctl -t 60s --tls get greeting 2>&1 | grep -q certificate && echo untrusted
            for store in /etc/ssl/certs/ca-certificates.crt \\
                /etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem; do
                mkdir -p ${store%/*}; cp ca.pem $store
                kvctl -t 60s --tls get greeting
                rm $store
            done
            kill -9 $!; wait $! || rm -r node3
            start 3
            until_true "kvctl --ca ca.pem health"
            kvctl -t 60s --ca ca.pem get greeting
            grep -c 'kvd rejoining' node3.log""")
        assert printed.split()[-5:] == ["untrusted", "hello", "hello", "hello", "1"]

    def test_each_library_has_its_version_and_terms(self, host):
        licenses = host.folder / "licenses"
        lines = (licenses / "libraries.tsv").read_text().splitlines()
        rows = list(csv.DictReader(lines, delimiter="\t"))
        shared = {path.name for path in host.folder.glob("lib/kvd/*.so.*")}
        static = re.findall(r"find_library\(\w+ (\S+)",
                            (ROOT / "cmake/KvDependencies.cmake").read_text())
        assert {row["file"] for row in rows} == {*shared, *static}
        for row in rows:
            terms = (licenses / row["package"]).read_text()
            assert row["version"][0].isdigit() and "copyright" in terms.lower()
            for name in re.findall(r"common-licenses/[\w.-]*\w", terms):
                assert (licenses / name).exists()

    def test_the_units_start_files_of_the_archive(self, host):
        units = "".join(path.read_text() for path in host.folder.glob("lib/systemd/system/*"))
        programs = re.findall(r"^ExecStart=(\S+)", units, re.M)
        assert "/opt/kvd/bin/kvd" in programs
        for program in programs:
            assert (host.folder / pathlib.Path(program).relative_to("/opt/kvd")).exists()


def test_processes_have_their_names_and_children_inherit_nothing(host):
    printed = host.run("""
        kvd-up --nodes 1 --data . >up.log
        cat /proc/$(pidof kvd)/comm
        kvctl lock job -- sh -c 'cat /proc/$PPID/comm'
        sh -c env >outer
        kvctl lock job -- env | grep -vxFf outer | grep -vE '^(KV_|SHLVL=|_=)' || echo same""")
    assert printed.split() == ["kvd", "kvctl", "same"]


def test_the_shell_takes_utf8_on_a_host_without_locales(host):
    keyboard, terminal = os.openpty()
    os.write(keyboard, "put city Zürich\nexit\n".encode())
    printed = host.run("""
        kvd-up --nodes 1 --data . >up.log
        kvctl shell >&0
        kvctl get city""", stdin=terminal)
    os.close(keyboard)
    os.close(terminal)
    assert printed == "Zürich\n"


@pytest.fixture
def units(host, tmp_path):
    """The archive's services by name, with /etc/kvd in tmp_path. That has a node's file."""
    client, peer = free_ports(2)
    (tmp_path / "kvd.yaml").write_text(
        f"data-dir: {tmp_path}/data\nclient-listen: {HOST}:{client}\npeer-listen: {HOST}:{peer}\n"
        "http-listen: ''\nredis-listen: ''\nnet-threads: 2\nwal-segment-size: 20MiB\n")
    for name in "backup.conf", "shard-controller.conf", "standby.conf":
        (tmp_path / name).write_text(f"KVCTL_ENDPOINTS=localhost:{client}\n"
                                     f"KVD_BACKUP_DIR={tmp_path}\n")
    (tmp_path / "standby").mkdir()
    places = {"/opt/kvd": host.folder, "/etc/kvd": tmp_path,
              "/var/lib/kvd-standby": tmp_path / "standby"}
    return {path.name: systemd_239.Unit(path, places, tmp_path / f"{path.name}.log")
            for path in host.folder.glob("lib/systemd/system/*")}


def test_systemd_239_ignores_only_further_restrictions(units):
    for name, unit in units.items():
        assert set(unit.lines) - systemd_239.KNOWN["directives"] <= {
            "ProtectClock", "ProtectHostname", "ProtectKernelLogs", "ProtectProc",
            "RestrictSUIDSGID"}, name
        assert unit.lines.get("Type") != ["exec"], name
        if "SystemCallFilter" in unit.lines:
            assert unit.lines.get("SystemCallErrorNumber") == ["ENOSYS"], name


def test_the_units_run_under_the_system_calls_of_systemd_239(host, units, tmp_path):
    def kvctl(*words):
        return run(host.folder / "bin/kvctl", f"--local={tmp_path}/data", "--timeout=60s", *words)

    def wait_for(unit, process, text):
        wait_until(lambda: process.poll() is not None or text in unit.log.read_text(), text)
        assert process.poll() is None, unit.log.read_text()

    node, controller, backup, standby = (
        units[f"kvd{name}.service"] for name in ("", "-shard-controller", "-backup", "-standby"))
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(tmp_path / "notify"))
        manager.settimeout(PATIENCE_S)
        with node.running(NOTIFY_SOCKET=manager.getsockname()) as process:
            wait_for(node, process, "leader")
            while b"READY=1" not in manager.recv(4096):
                pass
            process.send_signal(signal.SIGHUP)
            with standby.running() as other:
                wait_until(lambda: other.poll() is not None or list(tmp_path.glob("standby/*.log")),
                           "the standby follows")
                assert other.poll() is None, standby.log.read_text()
            for words in "put greeting hello", "snapshot take", "shard init", "shard on":
                kvctl(*words.split())
            with controller.running() as other:
                wait_for(controller, other, "shard 1: node 1 leads")
            with backup.running() as other:
                assert other.wait(PATIENCE_S) == 0 and list(tmp_path.glob("*.snap"))
            process.terminate()
            assert process.wait(PATIENCE_S) == 0
    node.log.unlink()
    with node.running() as process:
        wait_for(node, process, "leader")
        assert kvctl("get", "greeting") == "hello\n"


@pytest.mark.parametrize("errors", [[], ["EPERM"]])
def test_a_node_needs_enosys_under_systemd_239(units, errors):
    """glibc tries rseq and clone3, and falls back to clone only after ENOSYS."""
    units["kvd.service"].lines["SystemCallErrorNumber"] = errors
    with units["kvd.service"].running() as process:
        code = process.wait(PATIENCE_S)
    assert code != 0 and (code == -signal.SIGSYS) == (not errors)
