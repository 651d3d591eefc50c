"""The examples of docs/guide/go.md and java.md, on three nodes of which one fails."""

import contextlib
import itertools
import re
import signal
import subprocess

import pytest

from examplecase import EXAMPLES, Program
from kvcluster import KVCTL, PATIENCE_S, WITH_REDIS, kv, suspend, wait_until
from languages import Go, Java, redis_addresses
from resp import decode

pytestmark = pytest.mark.cluster(options=[WITH_REDIS], fresh=True)
one_node = pytest.mark.cluster(nodes=1, options=[WITH_REDIS], fresh=True)


@pytest.fixture(scope="module")
def go(tmp_path_factory):
    return Go(tmp_path_factory.mktemp("go"))


@pytest.fixture(scope="module")
def java(tmp_path_factory):
    return Java(tmp_path_factory.mktemp("java"))


@pytest.fixture(params=["go", "java"])
def language(request):
    return request.getfixturevalue(request.param)


@pytest.fixture
def start(tmp_path):
    numbers = itertools.count()
    with contextlib.ExitStack() as stack:
        yield lambda *words: stack.enter_context(Program(words, tmp_path, next(numbers)))


def output(*words):
    return subprocess.check_output(words, text=True, timeout=PATIENCE_S).split()


def keys(node, prefix):
    span = kv.KeyRange(start=prefix, special=kv.KeyRange.PREFIX)
    return node.call(range=kv.Range(range=span)).range.kvs


def tokens(worker, verb):
    return [int(line.split()[1]) for line in worker.lines() if line.startswith(verb)]


def reports(node):
    """Returns each value that last-report has had, the oldest first."""
    values, revision = [], 0
    while (reply := node.get(b"last-report", at_revision=revision)).code == kv.OK:
        values.insert(0, int(reply.get.kv.value))
        revision = reply.get.kv.mod_revision - 1
    return values


def take_turns(workers):
    for worker, count in [(worker, len(tokens(worker, "wrote"))) for worker in workers]:
        worker.wait(lambda _: len(tokens(worker, "wrote")) > count, "the worker writes")


def admit(limiter, user):
    count = len(limiter.lines())
    limiter.say(user)
    return limiter.wait(lambda lines: lines[count:], "the limiter answers")[0].split()[0]


def wait_for_line(program, line):
    program.wait(lambda lines: line in lines, line)


def start_watcher(language, cluster, start):
    language.change(cluster.leader(), [0])
    watcher = start(*language.demo, "config", language.addresses(cluster.nodes.values()))
    wait_for_line(watcher, language.line(0))
    return watcher


@pytest.mark.parametrize("name", ["go", "java"])
def test_the_page_shows_the_code_of_the_example(name):
    def flat(text):
        return "\n".join(line.strip() for line in text.splitlines())

    files = [path for kind in (name, "xml") for path in (EXAMPLES / name).rglob(f"*.{kind}")]
    page = (EXAMPLES.parent / f"{name}.md").read_text()
    blocks = re.findall(rf"```(?:{name}|xml)\n(.*?)```", page, re.DOTALL)
    assert blocks
    for block in blocks:
        assert any(flat(block) in flat(path.read_text()) for path in files), block


@pytest.mark.parametrize("language, role, fault", [
    ("go", "leader", "killed"), ("go", "follower", "killed"), ("go", "leader", "silent"),
    ("java", "leader", "killed"), ("java", "leader", "silent")], indirect=["language"])
def test_the_node_of_the_clients_fails(language, cluster, start, role, fault):
    watcher = start_watcher(language, cluster, start)
    victim = language.watched_node(cluster)
    nodes = sorted(cluster.nodes.values(), key=lambda node: node is not victim)
    leader = victim if role == "leader" else nodes[1]
    cluster.leader().call(leader_transfer=kv.LeaderTransfer(node_id=leader.number))
    wait_until(lambda: cluster.leader() is leader, "the leader moves")
    workers = [start(*language.demo, "lock", language.addresses(nodes)) for _ in range(2)]
    limiter = start(*language.demo, "limit", redis_addresses(nodes))
    assert [admit(limiter, "ada") for _ in range(4)] == ["allowed"] * 4
    take_turns(workers)
    language.change(leader, range(1, 20))

    if fault == "killed":
        victim.kill()
    else:
        victim.signal(signal.SIGSTOP)
    language.change(cluster.leader(), range(20, 40))

    wait_until(lambda: admit(limiter, "bob") == "allowed", "the limiter finds another node")
    assert [admit(limiter, "ada") for _ in range(7)] == ["allowed"] * 6 + ["denied"]
    wait_for_line(watcher, language.line(39))
    assert watcher.lines() == [language.line(value) for value in range(40)]
    take_turns(workers)
    acknowledged = [token for worker in workers for token in tokens(worker, "wrote")]
    stored = reports(cluster.leader())
    assert stored == sorted(stored)
    assert len(set(acknowledged) & set(stored)) == len(acknowledged)


def test_a_watcher_that_is_behind_the_history_reads_again(language, cluster, start):
    watcher = start_watcher(language, cluster, start)
    victim = language.watched_node(cluster)
    suspend(watcher.process)
    victim.kill()
    language.change(cluster.leader(), [1, 2, 3])
    language.forget_changes(cluster.leader())
    for node in set(cluster.nodes.values()) - {victim}:
        assert node.get(b"absent").code == kv.NOT_FOUND  # a read waits until the node has caught up
    watcher.process.send_signal(signal.SIGCONT)
    wait_for_line(watcher, language.line(3))
    language.change(cluster.leader(), [4])
    wait_for_line(watcher, language.line(4))
    assert watcher.lines() == [language.line(value) for value in (0, 3, 4)]
    assert re.search("compacted|trimmed", watcher.err.read_text())


def test_go_resumes_a_watch_whose_node_has_no_leader(go, cluster, start):
    watcher = start_watcher(go, cluster, start)
    survivor = go.watched_node(cluster)
    for node in set(cluster.nodes.values()) - {survivor}:
        node.kill()
    wait_until(lambda: survivor.ask_status().watches == 0, "the node ends the watch")
    cluster.heal()
    assert cluster.kvctl("del", "config/a").returncode == 0
    wait_for_line(watcher, "map[config/b:0]")
    assert watcher.lines() == [go.line(0), "map[config/b:0]"]


@one_node
def test_a_worker_that_has_lost_its_lock_writes_nothing(language, node, start):
    worker = start(*language.demo, "lock", language.addresses([node]))

    def take_lock_away(_):
        for entry in keys(node, b"report"):
            if entry.key != b"report:token":
                node.kvctl("del", entry.key.decode())
        return set(tokens(worker, "locked")[:-1]) - set(tokens(worker, "wrote"))

    lost = worker.wait(take_lock_away, "the worker loses a lock during its work")
    take_turns([worker])
    assert "the lock is lost" in worker.err.read_text()
    assert lost.isdisjoint(reports(node))


@one_node
@pytest.mark.parametrize("verb", ["lock", "elect"])
def test_go_and_kvctl_wait_in_one_queue(go, node, start, verb):
    kvctl = [KVCTL, "-e", node.endpoint(), verb, "job"]
    value = ["kvctl"] if verb == "elect" else []
    commands = {"go": [*go.player, verb, node.endpoint(), "job"],
                "kvctl": [*kvctl, *value, "--", "sh", "-c", "echo holds; read line"]}
    queue = []
    for name in ["go", "kvctl"] * 2:
        queue.append((name, start(*commands[name])))
        wait_until(lambda: len(keys(node, b"job/")) == len(queue), f"{name} joins the queue")
    while queue:
        name, holder = queue.pop(0)
        wait_for_line(holder, "holds")
        if verb == "elect":
            assert output(*go.player, "leader", node.endpoint(), "job") == [name]
            assert name in output(*kvctl, "--observe", "--count", "1")
        else:
            assert node.kvctl("lock", "job", "--try", "--", "true").returncode == 2
        assert not any(waiter.lines() for _, waiter in queue)
        holder.say("")
        assert holder.process.wait(PATIENCE_S) == 0


@one_node
def test_go_code_from_kv_proto_talks_to_a_node(go, node):
    said = output(*go.player, "put", node.endpoint(), "greeting")
    stored = node.get(b"greeting").get.kv
    assert (said, stored.value) == (["OK", str(stored.mod_revision)], b"go")


@one_node
def test_java_changes_a_setting(java, node, start):
    watcher = start(*java.demo, "config", redis_addresses([node]))
    wait_for_line(watcher, "{}")
    output(*java.demo, "set", redis_addresses([node]), "color", "blue")
    wait_for_line(watcher, "{color=blue}")
    wait_for_line(start(*java.demo, "config", redis_addresses([node])), "{color=blue}")


@one_node
def test_the_scripts_of_the_java_lock_are_safe_to_repeat(node):
    scripts = Java.scripts()
    with node.redis() as client:
        def twice(script, *words):
            return [decode(client.call("EVAL", scripts[script], *words)) for _ in range(2)]

        assert twice("ACQUIRE", 2, "lock", "token", "ada", 600000) == [1, 2]
        assert twice("ACQUIRE", 2, "lock", "token", "bob", 600000) == [0, 0]
        assert twice("RELEASE", 1, "lock", "ada") == [1, 0]
        assert twice("ACQUIRE", 2, "lock", "token", "bob", 600000) == [3, 4]
        assert twice("RELEASE", 1, "lock", "ada") == [0, 0]
        assert twice("SET", 2, "lock", "data", "bob", "new") == [1, 1]
        assert twice("SET", 2, "lock", "data", "ada", "old") == [0, 0]
    assert node.get(b"data").get.kv.value == b"new"
