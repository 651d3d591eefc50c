"""Producers, a reader and the consumers of a group use a stream through the redis port while
leaders are killed. Every acknowledged entry is there once, and is delivered once or pending."""

import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from kvcluster import HOST, WITH_REDIS, Cluster, kv, wait_until
from resp import Resp, decode, encode

KILLS = 2
PIPELINE = 8
LAST = b"last"


class Run:
    """Each method runs in a thread of its own, and fails at an answer that is an error."""

    def __init__(self, port: int) -> None:
        self.address = (HOST, port)
        self.is_over = threading.Event()
        self.added: dict[bytes, bytes] = {}  # by id
        self.followed: list[bytes] = []
        self.delivered: list[bytes] = []
        self.left_pending: list[bytes] = []

    def progress(self) -> list[int]:
        return [len(self.added), len(self.followed), len(self.delivered)]

    def produce(self, name: str) -> None:
        with Resp(self.address, timeout_s=60) as client:
            n = 0
            while not self.is_over.is_set():
                values = [b"%s:%d" % (name.encode(), n + i) for i in range(PIPELINE)]
                n += PIPELINE
                client.send(b"".join(encode("XADD", "s", "*", "v", value) for value in values))
                for value in values:
                    answer = client.read()
                    assert answer[:1] == b"$", answer
                    self.added[decode(answer)] = value

    def follow(self) -> None:
        with Resp(self.address, timeout_s=60) as client:
            while True:
                after = self.followed[-1] if self.followed else 0
                [[_, entries]] = decode(client.call("XREAD", "BLOCK", 0, "STREAMS", "s", after))
                self.followed += [one for one, pairs in entries if pairs[1] != LAST]
                if entries[-1][1][1] == LAST:
                    return

    def consume(self, name: str, acknowledges: bool) -> None:
        read = ["XREADGROUP", "GROUP", "g", name, "COUNT", 16, "BLOCK", 0, "STREAMS", "s", "end"]
        with Resp(self.address, timeout_s=60) as client:
            while True:
                answer = client.call(*read, ">", ">")
                if answer.startswith(b"-NOGROUP No such key 'end'"):
                    return
                [[_, entries]] = decode(answer)
                ids = [one for one, _ in entries]
                if acknowledges:
                    assert decode(client.call("XACK", "s", "g", *ids)) == len(ids)
                else:
                    self.left_pending += ids
                self.delivered += ids


def kill_leaders(cluster: Cluster, home, wait_for_progress) -> None:
    for _ in range(KILLS):
        wait_for_progress()
        while cluster.leader() is home:
            home.client().call(leader_transfer=kv.LeaderTransfer())
        leader = cluster.leader()
        leader.kill()
        wait_for_progress()
        leader.start()
        wait_until(leader.serves, "the node is back")


def test_entries_outlive_leaders(tmp_path: Path) -> None:
    with ThreadPoolExecutor(7) as pool, \
            Cluster(tmp_path, options=[WITH_REDIS]) as cluster:
        home = cluster.followers()[0]
        run = Run(home.ports["redis"])
        with Resp(run.address, timeout_s=60) as boss, Resp(run.address, timeout_s=60) as sleeper:
            for key in "s", "end", "quiet":
                assert boss.call("XGROUP", "CREATE", key, "g", 0, "MKSTREAM") == b"+OK\r\n"
            # This read waits through all elections.
            sleeper.send(encode("XREAD", "BLOCK", 0, "STREAMS", "quiet", "$"))
            producers = [pool.submit(run.produce, name) for name in ("a", "b")]
            readers = [pool.submit(run.follow), pool.submit(run.consume, "ada", True),
                       pool.submit(run.consume, "bob", False)]

            def has_reached(counts: list[int]) -> bool:
                for thread in producers + readers:
                    assert not thread.done() or not thread.exception(), thread.result()
                return all(now >= count for now, count in zip(run.progress(), counts))

            def wait_for_progress() -> None:
                counts = [n + 10 * PIPELINE for n in run.progress()]
                wait_until(lambda: has_reached(counts), "all clients go on")

            try:
                kill_leaders(cluster, home, wait_for_progress)
            finally:
                run.is_over.set()
            for producer in producers:
                producer.result()
            wait_until(lambda: has_reached([len(run.added)] * 3), "all entries are read")

            entries = decode(boss.call("XREVRANGE", "s", "+", "-"))[::-1]
            assert {one: pairs[1] for one, pairs in entries} == run.added
            assert len(set(run.added.values())) == len(entries)
            assert run.followed == [one for one, _ in entries]
            assert sorted(run.delivered) == sorted(run.added)
            pending = decode(boss.call("XPENDING", "s", "g", "-", "+", len(entries)))
            assert [(one[0], one[1], one[3]) for one in pending] == \
                [(one, b"bob", 1) for one in run.left_pending]

            assert boss.call("DEL", "end") == b":1\r\n"
            for consumer in readers[1:]:
                consumer.result()
            assert boss.call("XADD", "s", "*", "v", LAST)[:1] == b"$"
            readers[0].result()
            assert boss.call("XADD", "quiet", 1, "a", "b") == b"$3\r\n1-0\r\n"
            assert decode(sleeper.read()) == [[b"quiet", [[b"1-0", [b"a", b"b"]]]]]
