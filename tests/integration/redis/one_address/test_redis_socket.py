"""The Unix socket of redis-listen."""

import socket
import stat
import subprocess
import tempfile
from pathlib import Path

import pytest

from kvcluster import HOST, WITH_REDIS, Cluster
from resp import Resp, decode, say


@pytest.fixture
def path():
    """A short one: a socket's path has at most 107 bytes."""
    with tempfile.TemporaryDirectory() as folder:
        yield Path(folder) / "redis.sock"


def refusal(tmp_path, *options):
    command = Cluster(tmp_path, nodes=1, options=options).nodes[1].command()
    ended = subprocess.run(command, capture_output=True, text=True, timeout=60)
    assert ended.returncode != 0
    return ended.stderr


@pytest.mark.parametrize("threads", [0, 3])
def test_clients_use_the_socket_and_the_port(tmp_path, path, threads):
    options = [f"--redis-listen={HOST}:0,{path}", f"--net-threads={threads}"]
    with Cluster(tmp_path, nodes=1, options=options) as cluster:
        node = cluster.leader()
        assert stat.S_IMODE(path.stat().st_mode) == 0o600
        for n in range(1, 21):
            assert subprocess.check_output(["redis-cli", "-s", path, "INCR", "n"]) == b"%d\n" % n
        with Resp(str(path)) as local, node.redis() as remote:
            assert say(remote, "GET n") == b"$2\r\n20\r\n"
            assert f" addr={path}:0 laddr={path}:0 ".encode() in say(local, "CLIENT INFO")
            assert decode(say(local, "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster")) == [
                HOST.encode(), b"%d" % node.ports["redis"]]
        node.kill()
        node.start()
        with Resp(str(path)) as local:
            assert say(local, "GET n") == b"$2\r\n20\r\n"
        assert node.terminate() == 0
        assert not path.exists()


@pytest.mark.parametrize("access, mode", [("group", 0o660), ("all", 0o666)])
def test_the_socket_alone_with_wider_access(tmp_path, path, access, mode):
    options = [f"--redis-listen={path}", f"--redis-socket-access={access}"]
    with Cluster(tmp_path, nodes=1, options=options) as cluster, Resp(str(path)) as client:
        assert cluster.leader().ports["redis"] == 0
        assert stat.S_IMODE(path.stat().st_mode) == mode
        assert say(client, "SET a 1") == b"+OK\r\n"


def test_the_socket_needs_a_login_but_no_tls(tmp_path, path, ca):
    own = ca.issue("node", hosts=[HOST])
    (tmp_path / "password").write_text("a long password")
    options = [f"--redis-listen={path}", "--tls=require", f"--tls-cert={own.cert}",
               f"--tls-key={own.key}", f"--root-password-file={tmp_path / 'password'}"]
    node = Cluster(tmp_path, nodes=1, options=options).nodes[1]
    node.start()
    try:
        with Resp(str(path)) as client:
            assert client.call("AUTH", "root", "a long password") == b"+OK\r\n"
            assert say(client, "SET a 1") == b"+OK\r\n"
        with Resp(str(path)) as client:
            assert say(client, "GET a").startswith(b"-NOAUTH")
    finally:
        node.terminate()


def test_what_is_at_the_path_stays(tmp_path, path):
    path.write_text("data")
    assert "is no socket" in refusal(tmp_path, f"--redis-listen={path}")
    assert path.read_text() == "data"
    path.unlink()
    with socket.socket(socket.AF_UNIX) as other:
        other.bind(str(path))
        other.listen()
        assert "another process has this socket" in refusal(tmp_path, f"--redis-listen={path}")
        assert path.exists()


@pytest.mark.parametrize("options, message", [
    (["--redis-listen=/no/such/folder/redis.sock"], "its directory does not exist"),
    (["--redis-listen=run/redis.sock"], "one absolute path"),
    (["--redis-listen=/a,/b"], "one absolute path"),
    (["--redis-listen=/" + "x" * 107], "choose a shorter one"),
    ([WITH_REDIS, "--redis-socket-access=777"], "owner, group or all"),
    (["--redis-listen=/a", f"--sentinel-listen={HOST}:0"], "needs an address in redis-listen"),
])
def test_bad_options(tmp_path, options, message):
    assert message in refusal(tmp_path, *options)
