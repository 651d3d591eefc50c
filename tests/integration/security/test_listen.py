"""Where kvd listens, by what its options say."""

import os
import re
import signal
import socket
import struct
import subprocess

import pytest

from etcdapi import Etcd
from kvcluster import KVCTL
from kvd_process import Kvd
from ports import free_ports


def answers(host, port):
    try:
        socket.create_connection((host, port), timeout=10).close()
        return True
    except OSError:
        return False


def has_ipv6():
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
        return True
    except OSError:
        return False


@pytest.mark.parametrize("address, hosts", [
    (":0", ["127.0.0.1", "::1"]),
    ("*:0", ["127.0.0.1", "::1"]),
    ("[::]:0", ["127.0.0.1", "::1"]),
    ("0.0.0.0:0", ["127.0.0.1"]),
    ("localhost:0", ["127.0.0.1"]),
])
def test_a_listener_takes_the_addresses_that_it_names(tmp_path, address, hosts):
    options = [f"--{name}-listen={address}" for name in ("client", "peer", "http", "redis")]
    with Kvd(tmp_path, *options) as server:
        ports = re.findall(r"\d+", (tmp_path / "ports").read_text())
        assert len(ports) == 4
        for host in hosts if has_ipv6() else ["127.0.0.1"]:
            for port in ports:
                assert answers(host, int(port)), (host, port)
            assert subprocess.run([KVCTL, "-e", f"[{host}]:{server.client_port}" if ":" in host else
                                   f"localhost:{server.client_port}", "count"]).returncode == 0


def test_a_client_that_resets_before_the_accept_is_not_logged_as_outside(tmp_path):
    with Kvd(tmp_path, "--net-threads=1", "--redis-listen=127.0.0.1:0") as server:
        server.wait_serving()
        server.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, server.process.pid, os.WSTOPPED)
        with socket.create_connection(("127.0.0.1", server.redis_port)) as connection:
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            connection.sendall(b"*1\r\n$4\r\nPING\r\n")
        server.process.send_signal(signal.SIGCONT)
        server.wait_serving()
        server.process.terminate()
        assert server.process.wait() == 0
    assert "outside of open-to" not in (tmp_path / "log").read_text()


def test_each_address_of_clients_speaks_the_protocols_that_are_named(tmp_path):
    ports = free_ports(2)
    addresses = ",".join(f"127.0.0.1:{port}" for port in ports)
    with Kvd(tmp_path, f"--client-listen={addresses}", "--protocols=kvd,etcd", "--net-threads=2"):
        for port in ports:
            assert subprocess.run([KVCTL, "-e", f"127.0.0.1:{port}", "count"]).returncode == 0
            with Etcd(port) as etcd:
                assert etcd.MemberList().members[0].clientURLs == [f"http://127.0.0.1:{ports[0]}"]
            with socket.create_connection(("127.0.0.1", port), timeout=30) as connection:
                connection.sendall(b"set a 0 0 1\r\n1\r\n")
                assert b"the option protocols lacks it" in connection.makefile("rb").read()
