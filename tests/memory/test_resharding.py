"""From one shard to four and back to two, under a memory limit and under load, while leaders and
the mover are killed. tests/run --long does it with five million keys."""

import binascii
import collections
import concurrent.futures
import contextlib
import random
import re
import threading
import time

import capped
import shards
from kvcluster import LONG, MIB, kv, wait_for_count, wait_until
from kvctl_process import Staying
from pythoncase import kvd
from resp import encode

KEYS = 5_000_000 if LONG else 50_000
ELEMENTS = KEYS // 25  # of each large collection
MOVES_S = 900
BATCH = 2000

# The commands that make a key, those that read it, and the answer to these. # is its number.
KINDS = [
    ("SET k# value#", "GET k#", "$12 value#"),
    ("SET k# # EX 99999", "GET k#; TTL k#", "$7 # :ttl"),
    ("INCRBY k# 1#", "GET k#", "$8 1#"),
    ("HSET k# a # b 1", "HMGET k# a b", "*2 $7 # $1 1"),
    ("RPUSH k# a #", "LRANGE k# 0 -1", "*2 $1 a $7 #"),
    ("SADD k# m#", "SMEMBERS k#", "*1 $8 m#"),
    ("ZADD k# 1# m", "ZRANGE k# 0 -1 WITHSCORES", "*2 $1 m $8 1#"),
] * 14 + [
    ("HSET k# a #; HEXPIRE k# 99999 FIELDS 1 a", "HGET k# a; HTTL k# FIELDS 1 a",
     "$7 # *1 :ttl"),
    ("XADD k# 1-1 f #; XGROUP CREATE k# g 0; XREADGROUP GROUP g c STREAMS k# >",
     "XRANGE k# - +; XPENDING k# g",
     "*1 *2 $3 1-1 *2 $1 f $7 # *4 :1 $3 1-1 $3 1-1 *1 *2 $1 c $1 1"),
    ("PFADD k# #", "PFCOUNT k#", ":1"),
    ("SETBIT k# 1# 1", "BITPOS k# 1", ":1#"),
    ("GEOADD k# 13 52 #", "GEOSEARCH k# FROMLONLAT 13 52 BYRADIUS 1 m", "*1 $7 #"),
]
LARGE = {"RPUSH @ #": "LRANGE @ 0 -1", "HSET @ # v#": "HGETALL @", "SADD @ #": "SMEMBERS @",
         "ZADD @ 1# #": "ZRANGE @ 0 -1 WITHSCORES", "XADD @ 1#-0 f v": "XRANGE @ - +"}
MARK = b"#######"
LIMITERS = [f"limiter{n}" for n in range(50)]


def commands(text):
    return b"".join(encode(*each.encode().replace(b"#", MARK).split()) for each in text.split(";"))


def for_each(templates, numbers):
    return b"".join(templates[n % len(templates)].replace(MARK, b"%07d" % n) for n in numbers)


def ask(client, requests):
    client.send(requests + encode("PING"))
    answers = bytearray()
    while not answers.endswith(b"+PONG\r\n"):
        piece = client.file.read1(MIB)
        assert piece, "the node has closed the connection"
        answers += piece
    return bytes(answers.removesuffix(b"+PONG\r\n"))


def batches(numbers):
    return (numbers[first:first + BATCH] for first in range(0, len(numbers), BATCH))


def large_key(write):
    """In the last slots, which move first."""
    names = (f"{write.split()[0]}{n}" for n in range(1000))
    return next(name for name in names if shards.slot_of(name) > 12500)


def fill(cluster):
    jobs = [([commands(write) for write, _, _ in KINDS], KEYS)]
    jobs += [([commands(write.replace("@", large_key(write)))], ELEMENTS) for write in LARGE]
    with cluster[1].leader().redis() as client:
        for templates, count in jobs:
            for numbers in batches(range(count)):
                answers = b"\n" + ask(client, for_each(templates, numbers))
                assert b"\n-" not in answers, answers[answers.index(b"\n-"):][:300]


def read_large(cluster):
    owners = cluster.owners()
    for write, read in LARGE.items():
        key = large_key(write)
        with cluster[owners[shards.slot_of(key)]].leader().redis() as client:
            answer = ask(client, commands(read.replace("@", key)))
        assert len(answer) > ELEMENTS * len(MARK), answer[:300]
        yield binascii.crc32(answer)


def check_keys(cluster):
    owners, numbers_of = cluster.owners(), collections.defaultdict(list)
    reads = [commands(read) for _, read, _ in KINDS]
    wanted = [f"{answer} ".replace(" ", "\r\n").encode().replace(b"#", MARK)
              for _, _, answer in KINDS]
    for n in range(KEYS):
        numbers_of[owners[binascii.crc_hqx(b"k%07d" % n, 0) % shards.SLOTS]].append(n)
    for shard, all_numbers in numbers_of.items():
        with cluster[shard].leader().redis() as client:
            for numbers in batches(all_numbers):
                answers = ask(client, for_each(reads, numbers))
                assert re.sub(rb":9\d{4}\r", b":ttl\r", answers) == for_each(wanted, numbers)


# ---------------------------------------------------------------- load

# Each type as a counter: a write adds 1 and returns the sum, and a read returns it.
COUNTERS = [
    (lambda client, key: client.counter_add(key, 1), lambda client, key: client.counter_get(key)),
    (lambda client, key: client.append(key, "x"), lambda client, key: client.strlen(key)),
    (lambda client, key: client.list_push(key, "x" * 99), lambda client, key: client.list_len(key)),
    (lambda client, key: client.hash_add(key, "f"), lambda client, key: client.hash_get(key, "f")),
    (lambda client, key: client.zset_increment(key, "m"),
     lambda client, key: client.zset_score(key, "m")),
]
HOT_KEYS = 100
Call = collections.namedtuple("Call", "value is_read began ended")


def is_linearizable(calls):
    """The values allow one order only. No call may end before one with an earlier place begins."""
    value = latest_begin = 0
    for call in sorted(calls):
        value += not call.is_read
        latest_begin = max(latest_begin, call.began)
        if call.value != value or call.ended < latest_begin:
            return False
    return True


def test_the_checker_finds_lost_doubled_and_stale_values():
    first = Call(1, False, 1, 3)
    assert is_linearizable([first, Call(0, True, 2, 9), Call(2, False, 2, 4), Call(2, True, 5, 6)])
    for second in Call(1, False, 4, 5), Call(3, False, 4, 5), Call(0, True, 4, 5):
        assert not is_linearizable([first, second])


class Load:
    """Clients that share all hot keys. No call may fail."""

    def __init__(self, endpoints):
        self.endpoints = endpoints
        self.calls = [[] for _ in range(HOT_KEYS)]
        self.ends = threading.Event()

    def call(self, client, n, is_read):
        began = time.monotonic()
        value = COUNTERS[n % len(COUNTERS)][is_read](client, f"hot{n}")
        self.calls[n].append(Call(int(value or 0), is_read, began, time.monotonic()))

    def work(self, seed):
        choice = random.Random(seed)
        with kvd.Client(self.endpoints, timeout=120) as client:
            while not self.ends.is_set():
                self.call(client, choice.randrange(HOT_KEYS), choice.random() < 0.4)
            for n in range(HOT_KEYS):
                self.call(client, n, is_read=True)

    @contextlib.contextmanager
    def running(self):
        self.ends.clear()
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            workers = [pool.submit(self.work, seed) for seed in range(4)]
            try:
                wait_for_count(lambda: sum(any(not call.is_read for call in calls)
                                           for calls in self.calls), HOT_KEYS, "all keys are there")
                yield
            finally:
                self.ends.set()
            for worker in workers:
                worker.result()
        assert [n for n, calls in enumerate(self.calls) if not is_linearizable(calls)] == []


# ---------------------------------------------------------------- moves


class CappedNode(shards.ShardNode, capped.Node):
    pass


class CappedShard(shards.Shard, capped.Cluster):
    node_class = CappedNode

    def __init__(self, directory, nodes, options):
        super().__init__(directory, (1536 if LONG else 256) * MIB, nodes, options)


class CappedShards(shards.Shards):
    shard_class = CappedShard


def wait_for_nodes(shard):
    for node in shard.nodes.values():
        wait_until(node.ports_file.exists, "a node has loaded its data", MOVES_S)
        node.read_ports()
        wait_until(node.serves, "a node serves", MOVES_S)


def with_kills(cluster, victims, *words):
    """Runs the command once for each victim, which dies when a move has copied keys. Then it runs
    the command to its end. Returns those that died."""
    def copying():
        states = (shard.state().self for shard in cluster.values())
        return next((own for own in states if own.move_keys and own.move_target == own.number), 0)

    def start():
        return Staying(cluster.endpoints(), cluster.directory, "shard", *words)

    killed = []
    with contextlib.ExitStack() as stack:
        mover = stack.enter_context(start())
        for victim in victims:
            move = wait_until(lambda: copying() or mover.process.poll() is not None, "a move",
                              MOVES_S)
            if move is True:
                break
            killed.append(victim)
            if victim == "mover":
                mover.process.kill()
                mover = stack.enter_context(start())
            else:
                shard = cluster[getattr(move, f"move_{victim}")]
                wait_for_nodes(shard)
                leader = shard.leader()
                leader.kill()
                leader.start(wait=False)
        assert mover.process.wait(MOVES_S) == 0, mover.errors()
        print(*words, killed, *mover.lines(), sep="\n")
    for shard in cluster.values():
        wait_for_nodes(shard)
    return killed


def take_token(client, key):
    return client.limiter_acquire(key, rate=1, period=99999, burst=1).allowed


def test_nothing_is_lost_or_doubled(tmp_path):
    with CappedShards(tmp_path, 4, nodes=3, serving=1) as cluster:
        cluster.controller()
        client = cluster.stack.enter_context(kvd.Client(cluster.endpoints(), timeout=120))
        load = Load(cluster.endpoints())
        fill(cluster)
        large = list(read_large(cluster))
        assert all(take_token(client, key) for key in LIMITERS)

        def check(n_shards):
            assert collections.Counter(cluster.owners()) == {
                n + 1: shards.SLOTS // n_shards for n in range(n_shards)}
            check_keys(cluster)
            assert list(read_large(cluster)) == large
            assert not any(take_token(client, key) for key in LIMITERS)
            wait_until(lambda: not any(shard.state().hidden_keys for shard in cluster.values()),
                       "the sources have deleted their copies", MOVES_S)
            held = sum(shard.must(status=kv.Status()).status.keys for shard in cluster.values())
            assert held == KEYS + len(LARGE) + len(LIMITERS) + HOT_KEYS

        with load.running():
            killed = with_kills(cluster, ["source", "mover", "target"], "rebalance")
        check(4)
        with load.running():
            for number, *victims in ("4", "target", "source"), ("3", "mover", "target", "source"):
                killed += with_kills(cluster, victims, "remove", number, "--grace=2s")
        check(2)
        # A small move may end between two looks.
        assert len(set(killed)) >= (3 if LONG else 1)
        nodes = [node for shard in cluster.values() for node in shard.nodes.values()]
        print(sum(map(len, load.calls)), "calls; MiB:", [n.peak_bytes() // MIB for n in nodes])
