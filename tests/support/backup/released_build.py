"""The programs of a release, built once from the repository's history and kept in
build/released."""

import fcntl
import os
import shutil
import subprocess

import pytest

import released
from kvcluster import ROOT, WITH_REDIS, Cluster, Node, kv, wait_until

FOLDER = ROOT / "build" / "released"
LOAD = ROOT / "tests" / "integration" / "backup" / "released_load.c"
# Each costs a build. tests/run sets the variable for --ci, --long and --label released.
WANTED = released.ALL if os.environ.get("KV_ALL_RELEASES") else [released.FIRST]
# An optimized build would take longer than the tests.
QUICKLY = ["-DCMAKE_INTERPROCEDURAL_OPTIMIZATION=OFF", "-DCMAKE_C_FLAGS_RELWITHDEBINFO=-DNDEBUG"]
# A release does not change to suit a later compiler, so Debian's builds it.
COMPILER = "/usr/bin/gcc"


def kvd_of(release):
    return FOLDER / release.commit / "bin" / "kvd"


def kvctl_of(release):
    return kvd_of(release).with_name("kvctl")


class NodeThen(Node):
    """Runs the program of then."""

    def command(self, *options):
        return [str(kvd_of(self.cluster.release)), *super().command(*options)[1:]]


class ClusterThen(Cluster):
    node_class = NodeThen

    def __init__(self, release, *arguments, **options):
        super().__init__(*arguments, **options)
        self.release = release


class MixedNode(Node):
    """Of then, or of now."""

    is_then = True

    def command(self, *options):
        command = super().command(*options)
        if self.is_then:
            command[0] = str(kvd_of(self.cluster.release))
        has_redis = not self.is_then or self.cluster.release != released.FIRST
        return [*command, WITH_REDIS] if has_redis else command


class MixedCluster(ClusterThen):
    node_class = MixedNode

    def replace(self, node, is_then):
        """Ends it as an upgrade does, and starts the other program on what it stored."""
        assert node.terminate() == 0
        node.is_then = is_then
        node.start()
        wait_until(node.serves, f"node {node.number} serves\n{node.last_words()}")


def cannot(release, why):
    """Only a compiler newer than that of Debian 12 may be the reason."""
    version = subprocess.run([COMPILER, "-dumpversion"], capture_output=True, check=True)
    is_newer = int(version.stdout.decode().split(".")[0]) > 12
    stop = pytest.skip if is_newer else pytest.fail
    stop(f"commit {release.commit}, built by this compiler: {why}")


def take_source(commit, directory, *paths):
    archive = subprocess.run(["git", "archive", commit, *paths], cwd=ROOT, capture_output=True)
    if archive.returncode != 0:
        pytest.skip(
            f"commit {commit} is not in this clone: 'git fetch --unshallow' brings it, then the "
            f"upgrade from it is tested ({archive.stderr.decode().strip()})"
        )
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True)
    subprocess.run(["tar", "-x"], cwd=directory, input=archive.stdout, check=True)


def build(release):
    """Server, kvctl and library, as if they were installed."""
    folder = FOLDER / release.commit
    source = folder / "source"
    take_source(release.commit, source)
    for command in (
        ["cmake", "--preset", "release", f"-DCMAKE_C_COMPILER={COMPILER}", *QUICKLY],
        ["cmake", "--build", "build/release", "--", "--quiet", "kvd", "kvctl", "kv_shared"],
    ):
        done = subprocess.run(command, cwd=source, capture_output=True, text=True, errors="replace")
        if done.returncode != 0:
            cannot(release, f"{command}: {(done.stdout + done.stderr)[-3000:]}")
    for name in ("bin", "lib", "include"):
        (folder / name).mkdir(exist_ok=True)
    shutil.copytree(source / "client/include/kv", folder / "include/kv", dirs_exist_ok=True)
    for header in ("client/include/kv/status.h", "proto/kv.pb-c.h"):
        shutil.copy(source / "build/release" / header, folder / "include/kv")
    library = source / "build/release/client/libkv.so"
    shutil.copy(library, folder / "lib" / library.readlink())
    shutil.copy(source / "build/release/server/kvd", kvd_of(release))
    shutil.copy(source / "build/release/client/kvctl", kvctl_of(release))
    shutil.rmtree(source)


def check(release, directory):
    """gcc 14 makes a program of the first release that ends at the first write."""
    with ClusterThen(release, directory, nodes=1) as cluster:
        node = cluster.nodes[1]
        try:
            assert node.client().put(b"key", b"value").code == kv.OK
        except (AssertionError, EOFError, OSError):
            node.process.wait()
            node.process = None
            cannot(release, "its kvd ends at the first write")


def build_once(release):
    """Returns the folder of the release's programs."""
    folder = FOLDER / release.commit
    folder.mkdir(parents=True, exist_ok=True)
    with open(folder / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not kvctl_of(release).exists():
            build(release)
    return folder


def programs(release, directory):
    """Path of the load, linked with the libkv of then; there is a server of then, too."""
    folder = build_once(release)
    check(release, directory)
    load = directory / "load"
    flags = ["-std=c11", "-O2", "-Wall", "-Wextra", "-D_POSIX_C_SOURCE=200809L"]
    library = [*(folder / "lib").iterdir(), f"-Wl,-rpath,{folder}/lib", "-lpthread"]
    subprocess.run(["cc", *flags, LOAD, "-o", load, f"-I{folder}/include", *library], check=True)
    return load
