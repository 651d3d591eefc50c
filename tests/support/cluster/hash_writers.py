"""Redis clients that keep the slots busy which a rebalance moves first."""

import concurrent.futures
import itertools
import threading
import time

from resp import encode
from shards import SLOTS, slot_of

CONNECTIONS = 16
FIELDS = 1000


class HashWriters:
    """Each connection rewrites all fields of its own hash, until it gets MOVED. Together they send
    `rate` HSETs a second, or with None as many as they can. The keys sort first, so a move has to
    carry every change."""

    def __init__(self, nodes, rate=None, pipeline=1):
        names = (f"!hash{n}" for n in itertools.count())
        late = (name for name in names if slot_of(name) >= SLOTS // 2)
        self.writes = dict.fromkeys(itertools.islice(late, CONNECTIONS), 0)  # acknowledged
        self.rate, self.pipeline = rate, pipeline
        self.ends = threading.Event()
        self.pool = concurrent.futures.ThreadPoolExecutor(CONNECTIONS)
        self.workers = [self.pool.submit(self.work, key, node)
                        for key, node in zip(self.writes, itertools.cycle(nodes))]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.ends.set()
        self.pool.shutdown()
        for worker in self.workers:
            worker.result()

    def count(self):
        return sum(self.writes.values())

    def work(self, key, node):
        """Each value is the number of its write."""
        mark = b"#" * 8
        template = encode("HSET", key, *(word for n in range(FIELDS) for word in (n, mark)))
        due = time.monotonic()
        with node.redis() as client:
            while not self.ends.wait(due - time.monotonic()):
                client.send(b"".join(template.replace(mark, b"%08d" % (self.writes[key] + n + 1))
                                     for n in range(self.pipeline)))
                for _ in range(self.pipeline):
                    answer = client.read()
                    if answer.startswith(b"-MOVED"):
                        return
                    assert answer.startswith(b":"), answer
                    self.writes[key] += 1
                if self.rate:
                    due = max(due + CONNECTIONS * self.pipeline / self.rate, time.monotonic())
