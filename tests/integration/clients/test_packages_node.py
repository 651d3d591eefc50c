"""The client for Node.js, installed from the tarball of `npm pack`, against clusters."""

import os
import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Event

import pytest
from certs import Authority
from kvcluster import KVCTL, KVD, ROOT, Cluster, kv, wait_until
from node_package import NPM_INSTALL, TSC, TYPESCRIPT, checkout, run
from tls_clients import serving
from users import ROOT_PASSWORD, cluster_with_users

KILLS = 3
GUIDE = "".join(re.findall(r"```js\n(.*?)```", (ROOT / "docs/guide/node.md").read_text(), re.S))


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """An empty folder that has installed the package."""
    source = checkout(tmp_path_factory.mktemp("tree"))
    folder = tmp_path_factory.mktemp("project")
    run(["npm", "pack"], source)
    run([*NPM_INSTALL, f"--prefix={folder}", "--ignore-scripts", *source.glob("kvd-*.tgz"),
         *TYPESCRIPT], folder)
    for program in source.glob("test/*.mjs"):
        shutil.copy(program, folder)
    return folder


def test_the_package_has_the_protocol_of_the_tree(project: Path) -> None:
    package = project / "node_modules/kvd"
    assert (package / "generated/kv.proto").read_text() == (ROOT / "proto/kv.proto").read_text()


def test_the_guide_prints_what_it_says(project: Path, tmp_path: Path) -> None:
    (project / "app.mjs").write_text(GUIDE)
    with Cluster(tmp_path) as cluster:
        printed = run(["node", "app.mjs"], project, KVD_ENDPOINTS=cluster.endpoints(),
                      PATH=f"{Path(KVD).parent}:{os.environ['PATH']}")
    assert printed.splitlines() == re.findall(r"; // (.*)", GUIDE)


def test_the_declarations_accept_the_guide_and_refuse_mistakes(project: Path) -> None:
    mistakes = ["client.put('k', 5)", "client.commands.hashLen({ name: 'h' })",
                "(await client.counterAdd('n')) + 1", "compare('k', 'exists', '==', 'yes')"]
    (project / "app.mts").write_text(
        GUIDE + "".join(f"// @ts-expect-error\n{mistake};\n" for mistake in mistakes))
    run([*TSC, "app.mts"], project)


def test_a_cluster_with_tls_and_users(project: Path, tmp_path: Path) -> None:
    ca, other = Authority(tmp_path), Authority(tmp_path, "other")
    alice = ca.user("alice")
    cluster = cluster_with_users(tmp_path, nodes=1)
    with serving(cluster, "--tls", "require", *ca.node().options(), "--tls-ca", ca.cert):
        run(["node", "cluster.mjs"], project, ENDPOINTS=cluster.endpoints(), CA=ca.cert,
            OTHER_CA=other.cert, CERT=alice.cert, KEY=alice.key, PASSWORD=ROOT_PASSWORD.decode())


def hold_with_kvctl(endpoints: str, is_over: Event) -> None:
    kvctl = f"{KVCTL} --endpoints {endpoints} --timeout 60s"
    # A write of kvctl ends with 5 if the leader dies before the reply. Only del is safe to repeat.
    work = f"""
        {kvctl} put inside kvctl --if-absent || [ $? = 5 ] || exit
        {kvctl} rpush holders "kvctl $KV_FENCING_TOKEN" || [ $? = 5 ] || exit
        until {kvctl} del inside; do [ $? = 5 ] || exit 1; done"""
    while not is_over.is_set():
        run([*kvctl.split(), "lock", "shared", "--ttl", "60s", "--", "sh", "-c", work], ROOT)


def holders_in(cluster: Cluster) -> list[list[bytes]]:
    """The program and the token of each turn. Empty while the cluster does not answer."""
    reply = cluster.leader().client().call(list_range=kv.ListRange(key=b"holders", last=-1))
    return [holder.split() for holder in reply.list_range.elements]


def test_counters_watches_and_locks_while_leaders_are_killed(project: Path, tmp_path: Path) -> None:
    is_over = Event()

    def wait_for_turns() -> None:
        before = len(wait_until(lambda: holders_in(cluster), "the lock is taken"))

        def have_turns() -> bool:
            assert program.poll() is None
            assert not holding.done(), holding.exception()
            return len({name for name, _ in holders_in(cluster)[before:]}) == 2

        wait_until(have_turns, "both programs have had the lock", 90)

    with Cluster(tmp_path) as cluster, ThreadPoolExecutor() as pool:
        program = subprocess.Popen(["node", "failover.mjs", cluster.endpoints()], cwd=project,
                                   stdin=subprocess.PIPE)
        holding = pool.submit(hold_with_kvctl, cluster.endpoints(), is_over)
        try:
            for _ in range(KILLS):
                wait_for_turns()
                leader = cluster.leader()
                leader.kill()
                wait_for_turns()
                leader.start()
                wait_until(leader.serves, "the node is back")
            program.communicate(timeout=90)
        finally:
            is_over.set()
            program.kill()
        holding.result()
        assert program.returncode == 0
        tokens = [int(token) for _, token in holders_in(cluster)]
        assert tokens and tokens == sorted(set(tokens))
