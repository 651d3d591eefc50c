"""Builds the examples in Go and Java, and hides their differences from the tests."""

import os
import pathlib
import re
import shutil
import subprocess

import pytest

from examplecase import EXAMPLES
from kvcluster import HOST, ROOT, kv, wait_until
from resp import ask, decode

DEBIAN_GOPATH = pathlib.Path("/usr/share/gocode")
# Debian 12 has etcd 3.4, whose packages have other paths.
PATHS_OF_3_4 = {"etcd/client/v3": "etcd/clientv3", "etcd/api/v3/": "etcd/etcdserver/api/"}


def redis_addresses(nodes):
    return ",".join(f"{HOST}:{node.ports['redis']}" for node in nodes)


class GoPath:
    """Builds programs into the folder, with Debian's libraries."""

    def __init__(self, folder):
        self.folder = folder

    def copy(self, source, name):
        target = shutil.copytree(source, self.folder / "src" / name)
        # With this file, Go resolves the "/v3" of an import in GOPATH too.
        (target / "go.mod").write_text(f"module {name}\ngo 1.19\n")
        if (DEBIAN_GOPATH / "src/go.etcd.io/etcd/clientv3").exists():
            for path in target.glob("*.go"):
                for new, old in PATHS_OF_3_4.items():
                    path.write_text(path.read_text().replace(new, old))
        return target

    def install(self, *packages):
        subprocess.run(["go", "install", "-ldflags=-s -w", *packages], check=True,
                       env={**os.environ, "GO111MODULE": "off", "GOBIN": str(self.folder),
                            "GOPATH": f"{self.folder}:{DEBIAN_GOPATH}"})


class Go(GoPath):
    def __init__(self, folder):
        super().__init__(folder)
        self.copy(EXAMPLES / "go", "demo")
        player = self.copy(ROOT / "tests/integration/clients/go", "player")
        # Debian 12's package protoc-gen-go conflicts with that of etcd's sources.
        self.install("google.golang.org/protobuf/cmd/protoc-gen-go")
        subprocess.run(["protoc", f"--plugin={folder}/protoc-gen-go",
                        f"--proto_path=kvd={ROOT}/proto", "--go_out=.", "kvd/kv.proto"],
                       cwd=player, check=True)
        self.install("demo", "player")
        self.demo, self.player = [folder / "demo"], [folder / "player"]

    def addresses(self, nodes):
        return ",".join(node.endpoint() for node in nodes)

    def change(self, node, values):
        """Sets a and b to each value, in one transaction each."""
        for value in values:
            puts = [kv.Request(put=kv.Put(key=key, value=b"%d" % value))
                    for key in (b"config/a", b"config/b")]
            assert node.call(txn=kv.Txn(then=puts)).code == kv.OK

    def line(self, value):
        return f"map[config/a:{value} config/b:{value}]"

    def forget_changes(self, node):
        assert node.call(compact=kv.Compact(revision=node.put(b"other").revision)).code == kv.OK

    def watched_node(self, cluster):
        return wait_until(lambda: [node for node in cluster.nodes.values()
                                   if node.ask_status().watches], "the watch begins")[0]


class Java:
    def __init__(self, folder):
        jars = os.environ.get("KV_JEDIS_CLASSPATH")
        if not jars:
            pytest.skip("Debian has no Jedis: set KV_JEDIS_CLASSPATH (docs/internals/testing.md)")
        subprocess.run(["javac", "-Xlint:deprecation", "-Werror", "-cp", jars, "-d", folder,
                        *(EXAMPLES / "java").rglob("*.java")], check=True)
        self.demo = ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{folder}:{jars}", "Demo"]

    def addresses(self, nodes):
        return redis_addresses(nodes)

    def change(self, node, values):
        with node.redis() as client:
            for value in values:
                fields = ["a", value, "b", value]
                replies = ask(client, [["MULTI"], ["HSET", "settings", *fields],
                                       ["XADD", "settings:changes", "0-*", *fields], ["EXEC"]])
                assert decode(replies[-1])[1].startswith(b"0-")

    def line(self, value):
        return f"{{a={value}, b={value}}}"

    def forget_changes(self, node):
        with node.redis() as client:
            assert decode(client.call("XTRIM", "settings:changes", "MAXLEN", 1)) > 0

    def watched_node(self, cluster):
        return cluster.leader()

    @staticmethod
    def scripts():
        source = (EXAMPLES / "java/src/main/java/FencedLock.java").read_text()
        return dict(re.findall(r'(\w+) = """(.*?)"""', source, re.DOTALL))
