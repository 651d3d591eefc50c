"""A client of redis takes the death of a leader for a pause: what it sent without waiting is done
once and in order, and no answer is an error."""

import signal
import threading
from pathlib import Path

import pytest

from kvcluster import HOST, WITH_REDIS, Cluster, kv, wait_until
from resp import Resp, decode, encode

ROUNDS = 4
PIPELINE = 20
pytestmark = pytest.mark.cluster(fresh=True, options=[WITH_REDIS])


class Counter(threading.Thread):
    """Adds one to its own key and to a common one, in pipelines, until it is told to stop. Every
    other client reads its key between the two."""

    def __init__(self, port: int, number: int) -> None:
        super().__init__()
        self.port = port
        self.key = f"own:{number}"
        self.reads = number % 2 == 1
        self.count = 0
        self.is_over = threading.Event()
        self.wrong: str | None = None

    def run(self) -> None:
        read = encode("GET", self.key) if self.reads else b""
        pipeline = (encode("INCR", self.key) + read + encode("INCR", "common")) * PIPELINE
        with Resp((HOST, self.port), timeout_s=60) as client:
            while not self.is_over.is_set() and not self.wrong:
                client.send(pipeline)
                for _ in range(PIPELINE):
                    self.count += 1
                    own = decode(client.read())
                    seen = decode(client.read()) if self.reads else b"%d" % self.count
                    common = client.read()
                    if (own, seen, common[:1]) != (self.count, b"%d" % self.count, b":"):
                        self.wrong = self.wrong or f"{self.count}: {own!r}, {seen!r}, {common!r}"


def test_counters_count_once(cluster: Cluster) -> None:
    home = cluster.followers()[0]
    counters = [Counter(home.ports["redis"], i) for i in range(4)]
    for counter in counters:
        counter.start()
    try:
        for _ in range(ROUNDS):
            before = [counter.count for counter in counters]
            leader = cluster.leader()
            if leader is home:
                home.client().call(leader_transfer=kv.LeaderTransfer())
            else:
                leader.kill()
            wait_until(lambda: all(c.count > n + 5 * PIPELINE or c.wrong
                                   for c, n in zip(counters, before)), "clients go on")
            if not leader.is_running():
                leader.start()
                wait_until(leader.serves, "the node is back")
    finally:
        for counter in counters:
            counter.is_over.set()
        for counter in counters:
            counter.join(60)
    assert [counter.wrong for counter in counters] == [None] * len(counters)
    with Resp((HOST, home.ports["redis"])) as client:
        total = sum(counter.count for counter in counters)
        assert client.call("GET", "common") == b"$%d\r\n%d\r\n" % (len(str(total)), total)


def test_a_blocking_pop_without_a_quorum_may_be_repeated(cluster: Cluster) -> None:
    home = cluster.followers()[0]
    others = [node for node in cluster.nodes.values() if node is not home]
    for node in others:
        node.signal(signal.SIGSTOP)
    with Resp((HOST, home.ports["redis"]), timeout_s=60) as client:
        answer = client.call("BLPOP", "q", "1")
        assert answer.startswith(b"-NOREPLICAS ") and b"no session was opened" in answer
        for node in others:
            node.signal(signal.SIGCONT)
        cluster.wait_serving()
        assert client.call("RPUSH", "q", "a") == b":1\r\n"
        assert decode(client.call("BLPOP", "q", "1")) == [b"q", b"a"]


def test_a_blocking_pop_names_the_limit_of_sessions(tmp_path: Path) -> None:
    with Cluster(tmp_path, nodes=1, options=[WITH_REDIS]) as alone:
        node = alone.nodes[1]
        native = node.client()
        assert native.call(config_set=kv.ConfigSet(name="session-limit", value=1)).code == kv.OK
        session = native.call(session_open=kv.SessionOpen()).session_open.session_id
        with Resp((HOST, node.ports["redis"])) as client:
            assert client.call("RPUSH", "q", "a") == b":1\r\n"
            for words in ["BLPOP", "q", "1"], ["XREAD", "BLOCK", "1", "STREAMS", "s", "$"]:
                answer = client.call(*words)
                assert answer.startswith(b"-NOREPLICAS ") and b"setting session-limit" in answer
            assert native.call(session_close=kv.SessionClose(session_id=session)).code == kv.OK
            assert decode(client.call("BLPOP", "q", "1")) == [b"q", b"a"]
