"""kvd as a service: what an installation puts where, the unit that starts it, and what it tells systemd."""

import configparser
import os
import re
import shutil
import signal
import socket
import subprocess

import pytest

from ended import SANITIZE
from kvcluster import BUILD, HOST, KVD, PATIENCE_S, ROOT


class Installed:
    """What cmake --install put under a folder that stands for the root of the system."""

    def __init__(self, root):
        self.root = root
        environment = {**os.environ, "DESTDIR": str(root)}
        result = subprocess.run(["cmake", "--install", BUILD], capture_output=True, text=True, env=environment)
        assert result.returncode == 0, result.stderr
        cache = (BUILD / "CMakeCache.txt").read_text()
        self.prefix = re.search(r"^CMAKE_INSTALL_PREFIX:PATH=(.*)$", cache, re.MULTILINE).group(1)

    def at(self, path):
        return self.root / str(path).lstrip("/")

    def one(self, pattern):
        (path,) = self.at(self.prefix).glob(pattern)
        return path


@pytest.fixture(scope="module")
def installed(tmp_path_factory):
    return Installed(tmp_path_factory.mktemp("root"))


def exec_start(unit):
    return re.search(r"^ExecStart=(\S+) (.*)$", unit.read_text(), re.MULTILINE).groups()


def test_all_parts_are_there(installed):
    for program in ("kvd", "kvctl", "kvbench"):
        assert os.access(installed.one(f"bin/{program}"), os.X_OK)
        assert subprocess.run([installed.one(f"bin/{program}"), "--help"], capture_output=True).returncode == 0
    # Every public header, and those that are made.
    headers = {path.name for path in (ROOT / "client/include/kv").glob("*.h")} | {"status.h", "kv.pb-c.h"}
    assert headers == {path.name for path in installed.one("include/kv").iterdir()}
    assert installed.one("share/kvd/kv.proto").exists()
    assert "complete " in installed.one("share/bash-completion/completions/kvctl").read_text()
    for path in ("zsh/site-functions/_kvctl", "fish/vendor_completions.d/kvctl.fish", "man/man1/kvctl.1",
                 "man/man5/kvd.yaml.5", "man/man8/kvd.8", "man/man8/kvd-etcd.8"):
        assert installed.one(f"share/{path}").exists()
    assert os.access(installed.one("bin/kvd-etcd"), os.X_OK)
    assert installed.one("lib*/**/libkv.so").exists()
    sample = installed.one("share/doc/kvd/examples/kvd.yaml")
    result = subprocess.run([installed.one("bin/kvd"), f"--config={sample}", "--check-config"], capture_output=True)
    assert result.returncode == 0


def test_the_unit_starts_what_is_installed(installed):
    unit = installed.one("lib/systemd/system/kvd.service")
    program, arguments = exec_start(unit)
    assert installed.at(program) == installed.one("bin/kvd")
    assert arguments == "--config /etc/kvd/kvd.yaml"
    assert "@CMAKE" not in unit.read_text()
    # Codes of docs/operations/configuration.md that no restart mends.
    assert "\nRestartPreventExitStatus=1 4 5 7\n" in unit.read_text()


def test_the_unit_starts_again_until_the_address_is_there(installed, tmp_path):
    unit = configparser.ConfigParser(strict=False, interpolation=None)
    unit.read(installed.one("lib/systemd/system/kvd.service"))
    assert "time-sync.target" in unit["Unit"]["After"].split()
    assert (unit["Unit"]["StartLimitIntervalSec"], unit["Service"]["Restart"]) == ("0", "on-failure")
    for port in "client", "peer", "http":
        listen = {"client": f"{HOST}:0", "peer": f"{HOST}:0", "http": "", "redis": "", port: "203.0.113.77:0"}
        options = [f"--{name}-listen={address}" for name, address in listen.items()]
        result = subprocess.run([KVD, f"--data-dir={tmp_path / port}", *options], capture_output=True, text=True,
                                timeout=PATIENCE_S)
        assert "cannot listen" in result.stderr
        assert str(result.returncode) not in unit["Service"]["RestartPreventExitStatus"].split()


def test_the_timer_starts_a_backup_with_what_is_installed(installed):
    service = installed.one("lib/systemd/system/kvd-backup.service")
    program = re.search(r"^ExecStart=(\S+)$", service.read_text(), re.MULTILINE)[1]
    assert os.access(installed.at(program), os.X_OK)
    path = re.search(r"^Environment=PATH=([^:]+):", service.read_text(), re.MULTILINE)[1]
    assert installed.at(path) == installed.one("bin")
    assert "@" not in service.read_text()
    # A timer starts the service of its name.
    assert "OnCalendar=" in installed.one("lib/systemd/system/kvd-backup.timer").read_text()
    assert installed.one("share/doc/kvd/examples/backup.conf").exists()


UNITS = {"kvd.service": ("/bin/kvd ", "RestartSec"), "kvd-backup.service": ("/libexec/kvd-backup", "TimeoutStartSec"),
         "kvd-backup.timer": (None, "OnCalendar"), "kvd-shard-controller.service": ("/bin/kvctl ", "RestartSec"),
         "kvd-standby.service": ("/bin/kvctl ", "RestartSec")}


@pytest.mark.parametrize("name", UNITS)
def test_systemd_takes_the_unit(installed, tmp_path, name):
    if shutil.which("systemd-analyze") is None:
        pytest.skip("systemd-analyze is not here")
    units = installed.one("lib/systemd/system")

    def verify(change=lambda text: text):
        """All units, with the programs where they are now: systemd looks for them, and a timer for its service."""
        for unit in UNITS:
            text = re.sub(r"^ExecStart=(\S+)", lambda match: f"ExecStart={installed.at(match[1])}",
                          (units / unit).read_text(), flags=re.MULTILINE)
            (tmp_path / unit).write_text(change(text) if unit == name else text)
        return subprocess.run(["systemd-analyze", "verify", "--man=no", tmp_path / name], capture_output=True,
                              text=True)

    result = verify()
    assert result.returncode == 0 and str(tmp_path) not in result.stderr, result.stderr
    program, word = UNITS[name]
    if program:
        assert verify(lambda text: text.replace(program, "/bin/nothing ")).returncode != 0
    assert str(tmp_path) in verify(lambda text: text.replace(word, f"{word}onds")).stderr


def test_the_unit_confines_the_node(installed):
    if shutil.which("systemd-analyze") is None:
        pytest.skip("systemd-analyze is not here")
    # The threshold is the exposure in tenths; a unit without restrictions has 9.6.
    result = subprocess.run(["systemd-analyze", "security", "--offline=true", "--threshold=16",
                             installed.one("lib/systemd/system/kvd.service")], capture_output=True, text=True)
    assert result.returncode == 0, result.stdout + result.stderr


@pytest.mark.skipif(SANITIZE != "", reason="a plain program cannot load a sanitized library")
def test_a_program_finds_libkv_by_pkg_config(installed, tmp_path):
    pc_file = installed.one("lib*/**/pkgconfig/libkv.pc")
    flags = subprocess.run(["pkg-config", "--cflags", "--libs", "libkv"], check=True, capture_output=True, text=True,
                           env={**os.environ, "PKG_CONFIG_PATH": str(pc_file.parent),
                                "PKG_CONFIG_SYSROOT_DIR": str(installed.root)}).stdout.split()
    (tmp_path / "tiny.c").write_text("""#include <kv/client.h>
#include <stdio.h>
int main(void) { return puts(kv_status_name(KV_OK)) < 0; }
""")
    subprocess.run(["cc", "-std=c11", "-Wall", "-Wextra", "-Werror", "tiny.c", "-o", "tiny", *flags,
                    f"-Wl,-rpath,{pc_file.parent.parent}"], check=True, cwd=tmp_path)
    result = subprocess.run([tmp_path / "tiny"], check=True, capture_output=True, text=True)
    assert result.stdout == "OK\n"
    assert f"{installed.root}" in " ".join(flags)


class Manager:
    """Stands for systemd: starts kvd and hears what it says, as dictionaries."""

    def __init__(self, folder, *options):
        address = str(folder / "notify")
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(address)
        self.socket.settimeout(PATIENCE_S)
        self.process = subprocess.Popen([KVD, f"--data-dir={folder / 'data'}", f"--client-listen={HOST}:0",
                                         f"--peer-listen={HOST}:0", "--http-listen=", *options],
                                        stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                                        env={**os.environ, "NOTIFY_SOCKET": address})

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        self.socket.close()

    def hear(self):
        return dict(line.split("=", 1) for line in self.socket.recv(4096).decode().split("\n"))

    def hear_until(self, name):
        """All that was said up to the first message with that name, which is the last one."""
        heard = [self.hear()]
        while name not in heard[-1]:
            heard.append(self.hear())
        return heard


def test_systemd_is_told(tmp_path):
    with Manager(tmp_path) as manager:
        assert manager.hear_until("READY")[-1] == {"READY": "1", "STATUS": "serving as the leader"}
        manager.process.send_signal(signal.SIGTERM)
        heard = manager.hear_until("STOPPING")
        assert heard[-1] == {"STOPPING": "1"}
        assert manager.process.wait(PATIENCE_S) == 0
        # Each once: nothing more lies in the socket.
        assert not any("READY" in message for message in heard)
        manager.socket.setblocking(False)
        with pytest.raises(BlockingIOError):
            manager.hear()


def test_the_first_host_of_a_cluster_is_started_without_the_others(tmp_path):
    """systemctl start comes back, though hosts 2 and 3 are started only then."""
    members = f"1={HOST}:4701,2={HOST}:1,3={HOST}:2"
    with Manager(tmp_path, "--node-id=1", f"--members={members}") as manager:
        heard = manager.hear_until("READY")
        assert int(heard[0]["EXTEND_TIMEOUT_USEC"]) >= 10_000_000
        assert "2=" in heard[-1]["STATUS"] and "3=" in heard[-1]["STATUS"]
        assert manager.process.poll() is None


def test_systemd_hears_nothing_of_a_start_that_fails(tmp_path):
    address = str(tmp_path / "notify")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(address)
        manager.setblocking(False)
        result = subprocess.run([KVD, "--data-dir=/dev/null", f"--client-listen={HOST}:0",
                                 f"--peer-listen={HOST}:0", "--http-listen="], stdin=subprocess.DEVNULL,
                                capture_output=True, env={**os.environ, "NOTIFY_SOCKET": address})
        assert result.returncode == 2
        with pytest.raises(BlockingIOError):
            manager.recv(4096)
