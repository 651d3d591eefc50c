"""The commands of docs/guide/migration.md and of the way back, with the test's addresses."""

import contextlib
import os
import pathlib
import re
import subprocess

import pytest

import newest
from etcdapi import Etcd, etcd_server
from kvcluster import HOST, KVCTL, KVD, MIB, PATIENCE_S, ROOT, WITH_REDIS, kv, wait_until
from ports import free_ports
from redis_content import assert_equal, listens, run
from resp import Resp, say
from users import ok

BLOCK = re.compile(r"^ *```sh\n(.*?)^ *```$", re.MULTILINE | re.DOTALL)
PAGE = ROOT / "docs" / "guide" / "migration.md"
pytestmark = pytest.mark.cluster(nodes=1, fresh=True, options=[WITH_REDIS])


def blocks_of(heading, addresses, page=PAGE):
    section = page.read_text().split(f"# {heading}\n")[1].split("\n## ")[0]
    for placeholder, address in addresses.items():
        section = section.replace(placeholder, address)
    return [block.strip() for block in BLOCK.findall(section)]


class Shell:
    def __init__(self, node, folder):
        programs = ":".join(str(pathlib.Path(program).parent) for program in (KVCTL, KVD))
        environment = {**os.environ, "PATH": f"{programs}:{os.environ['PATH']}",
                       "KVCTL_ENDPOINTS": node.endpoint()}
        self.options = {"cwd": folder, "env": environment, "stdin": subprocess.DEVNULL}

    def run(self, commands, check=True):
        return subprocess.run(["bash", "-ec", commands], capture_output=True, text=True,
                              check=check, timeout=PATIENCE_S, **self.options)

    @contextlib.contextmanager
    def running(self, command):
        with subprocess.Popen(["bash", "-c", f"exec {command}"], **self.options) as process:
            try:
                yield
            finally:
                process.kill()


def test_back_to_redis(node, tmp_path):
    shell, file = Shell(node, tmp_path), tmp_path / "dump.rdb"
    from_node, from_backup = blocks_of(
        "Back to Redis", {"-h KVD -p 6379": f"-h {HOST} -p {node.ports['redis']}"})
    target, download, start = from_node.splitlines()
    (port,) = free_ports(1)
    with node.redis() as kvd:
        run(kvd, [("SET", "string", 1, "EX", 1000), ("HSET", "hash", "a", 1)])
        run(kvd, [("HEXPIRE", "hash", 1000, "FIELDS", 1, "a")])
        shell.run(f"{target}\n{download}")
        start = start.replace("redis-server", str(newest.program("redis-server")))
        with shell.running(f"{start} --bind {HOST} --port {port}"):
            wait_until(lambda: listens(port), "Redis listens")
            with Resp((HOST, port)) as redis:
                wait_until(lambda: say(redis, "PING") == b"+PONG\r\n", "the file is loaded")
                assert_equal(redis, kvd)
                asked = "HPEXPIRETIME hash FIELDS 1 a"
                assert say(redis, asked) == say(kvd, asked) != b"*1\r\n:-1\r\n"
    shell.run(f"{target.replace('target redis', 'target valkey')}\n{download}")
    assert file.read_bytes().startswith(b"VALKEY080")
    shell.run(from_backup)
    assert file.read_bytes().startswith(b"REDIS0012")


def test_from_a_snapshot_of_etcd(node, tmp_path):
    with etcd_server(tmp_path) as port, Etcd(port) as etcd:
        etcd.Put(key=b"key", value=b"value")
        [commands] = blocks_of("From a snapshot of etcd", {"OLD:2379": f"{HOST}:{port}"})
        shell = Shell(node, tmp_path)
        assert "kvd --node-id 1 --data-dir data" in shell.run(commands).stdout
    assert "1 keys of 8 bytes" in shell.run("kvd inspect snapshot data/snap/* --load").stdout


def test_back_to_etcd(node, tmp_path):
    shell = Shell(node, tmp_path)
    with etcd_server(tmp_path) as port, Etcd(port) as etcd, node.connect(Etcd) as kvd:
        check, mirror, compare = blocks_of(
            "Back to etcd", {"KVD:4700": node.endpoint(), "ETCD:2379": f"{HOST}:{port}"},
            ROOT / "docs" / "operations" / "back-to-etcd.md")
        lease = kvd.LeaseGrant(TTL=600).ID
        kvd.Put(key=b"lock", value=b"mine", lease=lease)
        kvd.Put(key=b"app/\xff", value=b"\0\xff")
        kvd.Put(key=b"json", value=b'{"$hash": 1}')
        ok(node.call(put=kv.Put(key=b"odd/flags", flags=1)))
        ok(node.call(counter_add=kv.CounterAdd(key=b"odd/counter", delta=1)))
        with node.redis() as redis:
            run(redis, [("HSET", "odd/hash", 1, 1), ("RPUSH", "odd/list", 1),
                        ("SADD", "odd/set", 1), ("ZADD", "odd/zset", 1, 1),
                        ("XADD", "odd/stream", "*", 1, 1),
                        ("SET", "odd/ttl", 1, "EX", 600), ("CL.THROTTLE", "odd/limiter", 1, 1, 600),
                        ("CONFIG", "SET", "proto-max-bulk-len", "8mb"),
                        ("SETRANGE", "odd/long", 9 * MIB, 1)])
        listed = shell.run(check).stdout
        assert len(re.findall('"key":"odd/', listed)) == listed.count('"key"') == 10
        assert f"{lease:016x}" in listed
        kvd.DeleteRange(key=b"odd/", range_end=b"odd0")
        assert shell.run(compare, check=False).returncode != 0
        with shell.running(mirror):
            wait_until(lambda: etcd.Range(key=b"lock").kvs, "the keys are copied")
            kvd.Put(key=b"later", value=b"1")
            kvd.LeaseRevoke(ID=lease)
            wait_until(lambda: shell.run(compare, check=False).returncode == 0, "both are equal")
        assert [(pair.key, pair.value) for pair in etcd.Range(key=b"\0", range_end=b"\0").kvs] == [
            (b"app/\xff", b"\0\xff"), (b"json", b'{"$hash": 1}'), (b"later", b"1")]
