"""The throwaway node that the packages for Python and Node.js start for a user's tests."""

import contextlib
import json
import os
import signal
import subprocess
import sys
import urllib.request
from pathlib import Path

import pytest
import redis
from kvcluster import KVD, PATIENCE_S, ROOT, wait_until
from node_package import checkout, run
from pythoncase import PROJECT, kvd

from kvd.testing import Node

# Each starts three nodes at once with the given options, and stops them if it reads "stop".
PYTHON = """
import json, sys, concurrent.futures, kvd.testing
with concurrent.futures.ThreadPoolExecutor() as pool:
    nodes = list(pool.map(lambda _: kvd.testing.Node(**json.loads(sys.argv[1])), range(3)))
print(json.dumps([[n.endpoint, n.redis_url, n.etcd_url, n.http_url] for n in nodes]), flush=True)
for node in nodes if sys.stdin.read() == "stop" else []:
    assert node.folder.exists()
    node.stop()
    assert not node.folder.exists()
    node.stop()
print("done")
"""
JAVASCRIPT = """
const start = () => require('./').startTestNode(JSON.parse(process.argv[1]));
Promise.all([start(), start(), start()]).then(async (nodes) => {
  console.log(JSON.stringify(nodes.map((n) => [n.endpoint, n.redisUrl, n.etcdUrl, n.httpUrl])));
  for (const node of fs.readFileSync(0, 'utf8') === 'stop' ? nodes : []) {
    assert(fs.existsSync(node.folder));
    await node.stop();
    assert(!fs.existsSync(node.folder));
    await node.stop();
  }
  console.log('done');
});
"""


@pytest.fixture(scope="module", params=["python", "node"])
def language(request, tmp_path_factory):
    if request.param == "python":
        return [sys.executable, "-B", "-c", PYTHON], PROJECT
    return ["node", "-e", JAVASCRIPT], checkout(tmp_path_factory.mktemp("tree"))


def processes_with(folder: Path) -> list[Path]:
    found = []
    for path in Path("/proc").glob("[0-9]*/environ"):
        with contextlib.suppress(OSError):
            if bytes(folder) in path.with_name("cmdline").read_bytes():
                found.append(path)
            elif bytes(folder) in path.read_bytes():
                found.append(path)
    return found


@pytest.fixture
def folder(tmp_path):
    """The temporary folder of a program, which must leave no file and no process."""
    folder = tmp_path / "with a blank"
    folder.mkdir()
    yield folder
    wait_until(lambda: not processes_with(folder), "all processes have ended")
    assert list(folder.iterdir()) == []


@pytest.fixture
def start(language, folder):
    command, package = language
    environment = {**os.environ, "TMPDIR": str(folder), "KVD_CONFIG": str(folder / "absent.yaml"),
                   "PATH": f"{Path(KVD).parent}:{os.environ['PATH']}"}
    return lambda **options: subprocess.Popen(
        [*command, json.dumps(options)], cwd=package, env=environment, start_new_session=True,
        text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)


def test_parallel_nodes_serve_each_protocol_with_data_of_their_own(start):
    with start() as program:
        for endpoint, redis_url, etcd_url, http_url in json.loads(program.stdout.readline()):
            with redis.Redis.from_url(redis_url) as other:
                assert other.set("k", endpoint, nx=True)
            with kvd.TextClient(endpoint, timeout=PATIENCE_S) as client:
                assert client.get("k") == endpoint
            etcdctl = ["etcdctl", "--endpoints", etcd_url, f"--command-timeout={PATIENCE_S}s"]
            assert run([*etcdctl, "get", "k"], ROOT).split() == ["k", endpoint]
            assert etcd_url in run([*etcdctl, "member", "list"], ROOT)
            assert urllib.request.urlopen(f"{http_url}/ready").status == 200
        assert program.communicate("stop", PATIENCE_S)[0] == "done\n"


def test_a_program_that_stops_no_node_still_exits(start):
    with start() as program:
        assert program.communicate("", PATIENCE_S)[0].endswith("done\n")


@pytest.mark.parametrize("when", ["starting", "serving"])
def test_a_killed_process_group_leaves_nothing(start, folder, when):
    with start() as program:
        if when == "serving":
            assert program.stdout.readline() and len(processes_with(folder)) >= 7
        wait_until(lambda: list(folder.iterdir()), "a node has its folder")
        os.killpg(program.pid, signal.SIGKILL)


@pytest.mark.parametrize("options, reason", [
    ({"program": "no-kvd"}, "no-kvd was not found: install the server kvd"),
    ({"args": ["--max-connections", "many"]}, "kvd has exited:\nkvd: flag --max-connections"),
])
def test_a_node_that_cannot_start_says_why(start, options, reason):
    with start(**options) as program:
        assert f"cannot start a test node: {reason}" in program.communicate("", PATIENCE_S)[1]


def test_a_forked_child_neither_stops_nor_keeps_the_node():
    node = Node(program=KVD)
    if (child := os.fork()) == 0:
        os.kill(os.getpid(), signal.SIGSTOP)
        os._exit(1)
    try:
        assert os.WIFSTOPPED(os.waitpid(child, os.WUNTRACED)[1])
        with node, kvd.Client(node.endpoint, timeout=PATIENCE_S) as client:
            assert client.counter_add("n") == 1
        assert not node.folder.exists()
    finally:
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)


def test_both_packages_have_the_same_supervisor():
    ours, theirs = PROJECT / "kvd/testing.sh", ROOT / "client/node/lib/testing.sh"
    assert ours.read_text() == theirs.read_text()
