"""CLIENT TRACKING with a REDIRECT to a connection of another node."""

import signal
from contextlib import ExitStack

import pytest

from kvcluster import STEADY_LEADER, WITH_REDIS, kv
from resp import ask, decode, say

pytestmark = pytest.mark.cluster(options=[WITH_REDIS, STEADY_LEADER, "--redis-wide"])
OK = b"+OK\r\n"
NO_TARGET = b"-ERR The client ID you want redirect to does not exist"
ALL = b">2\r\n$10\r\ninvalidate\r\n_\r\n"


@pytest.fixture
def connect():
    with ExitStack() as stack:
        def make(node, *lines):
            client = stack.enter_context(node.redis())
            for line in lines:
                assert say(client, line)[:1] != b"-", line
            return client
        yield make


@pytest.fixture
def writer(cluster, connect):
    return connect(cluster.leader(), "FLUSHALL")


@pytest.fixture
def pair(cluster, connect, writer):
    """Makes a tracking connection at the first follower, and its target at the second."""
    def make(options="", at=None):
        here, there = at or cluster.followers()
        target = connect(there, "HELLO 3")
        return connect(here, "HELLO 3", "DBSIZE", f"{redirect(target)} {options}"), target
    return make


def redirect(target):
    return f"CLIENT TRACKING ON REDIRECT {decode(say(target, 'CLIENT ID'))}"


def names(target):
    kind, keys = decode(target.read())
    assert kind == b"invalidate"
    return keys


@pytest.mark.parametrize("here, there", [(0, 1), (1, 0), (1, 2)])
def test_a_subscriber_gets_invalidations(cluster, connect, writer, here, there):
    nodes = [cluster.leader(), *cluster.followers()]
    target, source = connect(nodes[there]), connect(nodes[here], "DBSIZE")
    line = redirect(target)
    say(target, "SUBSCRIBE __redis__:invalidate")
    assert ask(source, [line.split(), ["GET", "k"], ["CLIENT", "GETREDIR"]]) == [
        OK, b"$-1\r\n", f":{line.split()[-1]}\r\n".encode()]
    for change, keys in ("MSET unread 1 k 1", [b"k"]), ("FLUSHALL", None):
        assert say(writer, change) == OK
        assert decode(target.read()) == [b"message", b"__redis__:invalidate", keys]


@pytest.mark.parametrize("options, lines", [
    ("BCAST PREFIX b", []),
    ("OPTIN", ["GET a", "CLIENT CACHING YES", "GET b"]),
    ("OPTOUT", ["CLIENT CACHING NO", "GET a", "GET b"]),
    ("NOLOOP", ["GET a", "SET a own", "GET b"])])
def test_the_modes_hold(pair, writer, options, lines):
    source, target = pair(options)
    for line in lines:
        assert say(source, line)[:1] not in b"->"
    assert say(writer, "SET a 1") == say(writer, "SET b 1") == OK
    assert names(target) == [b"b"]


def test_many_invalidations_keep_their_order(pair, writer):
    source, target = pair("BCAST")
    keys = [b"%05d" % i + b"k" * 200 for i in range(10_000)]
    assert writer.call("MSET", *(word for key in keys for word in (key, 1))) == OK
    heard = []
    while len(heard) < len(keys):
        heard += names(target)
    assert heard == keys and say(source, "PING") == b"+PONG\r\n"


def test_a_refused_command_changes_nothing(cluster, connect, pair, writer):
    source, target = pair()
    other = connect(cluster.leader(), "HELLO 3")
    absent = decode(say(other, "CLIENT ID")) + (1 << 40)
    for number in absent, 4095, 0, -1:
        assert say(source, f"CLIENT TRACKING ON REDIRECT {number}") == NO_TARGET + b"\r\n"
    assert say(source, redirect(other) + " BCAST").startswith(b"-ERR You can't switch BCAST")
    assert b"outside of MULTI" in ask(source, [["MULTI"], redirect(other).split(), ["EXEC"]])[2]
    say(source, "GET k")
    say(writer, "SET k 1")
    assert names(target) == [b"k"] and say(other, "PING") == b"+PONG\r\n"


def test_a_new_target_takes_over(cluster, connect, pair, writer):
    source, former = pair()
    target = connect(cluster.leader(), "HELLO 3")
    say(source, "GET k")
    assert say(source, redirect(target)) == OK
    say(writer, "SET k 1")
    assert names(target) == [b"k"] and say(former, "PING") == b"+PONG\r\n"


@pytest.mark.parametrize("there", [0, 1])
def test_the_end_of_the_source_invalidates_all(cluster, pair, there):
    nodes = cluster.followers()
    source, target = pair(at=(nodes[0], nodes[there]))
    assert say(source, "QUIT") == OK
    assert target.read() == ALL and say(target, "PING") == b"+PONG\r\n"


def test_the_end_of_the_target_breaks_the_redirect(pair, writer):
    source, target = pair("BCAST")
    number = decode(say(target, "CLIENT ID"))
    assert say(target, "QUIT") == OK
    # The source's node learns of the end a moment later.
    while (answer := say(source, "SET k 1") + say(source, "PING")) == OK + b"+PONG\r\n":
        pass
    assert b"tracking-redir-broken\r\n:%d\r\n" % number in answer


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGTERM, signal.SIGSTOP])
def test_the_loss_of_a_node_ends_the_other_connection(cluster, connect, pair, writer, number):
    """With SIGSTOP the other pair is idle for as long as the silence takes to notice."""
    lost, other = cluster.followers()
    _, healthy = pair("BCAST", at=(other, cluster.leader()))
    _, target = pair(at=(lost, other))
    source, _ = pair(at=(other, lost))
    lost.signal(number)
    answers = list(iter(target.read, b""))
    assert answers and set(answers) == {ALL}
    if number != signal.SIGTERM:  # which may close the target in order
        assert list(iter(source.read, b"")) == [ALL]
    if number != signal.SIGSTOP:
        lost.process.wait()
    say(writer, "SET k 1")
    assert names(healthy) == [b"k"]


def test_no_other_user_gets_names(cluster, connect, writer):
    def administer(**request):
        assert cluster.leader().admin().call(**request).code == kv.OK

    here, there = cluster.followers()
    administer(user_set=kv.UserSet(name="root", password=b"pw", add_roles=["root"]))
    administer(auth_set=kv.AuthSet(mode=kv.AUTH_ON))
    try:
        root = connect(cluster.leader(), "AUTH root pw", "ACL SETUSER app on >pw ~app* +@all")
        source = connect(here, "HELLO 3 AUTH root pw")
        target = connect(there, "HELLO 3 AUTH app pw")
        assert say(source, redirect(target)) == NO_TARGET + b"\r\n"
        assert say(target, "AUTH root pw") == say(source, redirect(target) + " BCAST") == OK
        assert say(target, "AUTH app pw") == say(root, "SET secret 1") == OK
        assert list(iter(target.read, b"")) == [ALL]
    finally:
        administer(auth_set=kv.AuthSet(mode=kv.AUTH_OFF))
