"""What one client can do to a node with little memory. capped.Cluster checks at its end that each
node is alive and has stayed within its limit."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import signal
import socket
import subprocess
import time

import pytest

import capped
import kvcluster
from ended import SANITIZE
from kvcluster import HOST, LONG, MIB, STEADY_LEADER, kv, wait_until
from memcached import STORED, Memcached, item, store
from resp import ask, encode

pytestmark = [
    pytest.mark.cluster(kind=capped.Cluster, limit_bytes=256 * MIB, nodes=1, fresh=True),
    pytest.mark.skipif(bool(SANITIZE), reason="a sanitizer has its own memory"),
]


def fill(client, make_command):
    """Sends commands until one is refused. Returns how many were taken, and that answer."""
    for first in range(0, 100000, 10):
        for n, answer in enumerate(ask(client, [make_command(first + i) for i in range(10)])):
            if answer.startswith(b"-"):
                return first + n, answer
    raise AssertionError("the store never gets full")


def test_a_script_that_publishes_too_much_is_refused(tmp_path):
    script = ("redis.call('set','a',1) local s=string.rep('x',1e6) "
              "for i=1,500 do redis.call('publish','c',s) end")
    with capped.Cluster(tmp_path, 256 * MIB) as cluster, cluster.leader().redis() as client:
        assert client.call("EVAL", script, 0).startswith(b"-")
        for node in cluster.nodes.values():
            with node.redis() as other:
                assert other.call("GET", "a") == b"$-1\r\n"


def test_a_cache_lives_when_its_values_change_size(tmp_path):
    with capped.Cluster(tmp_path, 384 * MIB, nodes=1) as cluster:
        node = cluster.nodes[1]
        with Memcached(socket.create_connection((HOST, node.ports["client"]))) as client:
            for size in (1000, 3000, 300, 100000) if LONG else (3000, 100000):
                value, n = b"v" * size, 2 * MIB // size
                for batch in range(80):
                    keys = [b"%x" % hash((size, batch, i)) for i in range(n)]
                    assert client.talk(b"".join(store(key, value) for key in keys)) == STORED * n
                assert client.call(b"get %s\r\n" % keys[-1]) == item(keys[-1], value)
                assert client.read() == b"END\r\n"
        wait_until(lambda: node.part_bytes("slack") < 24 * MIB, "the slack is given back")
        assert node.metrics()["kvd_used_bytes"] > 100 * MIB


def test_keys_of_a_full_store_are_answered_or_refused(node):
    with node.redis() as client:
        n, refusal = fill(client, lambda i: (
            "MSET", *(word for k in range(1000) for word in (f"{i}:{k}", "v" * 64))))
        assert refusal.startswith(b"-OOM") and n > 500, node.last_words()
        assert client.call("KEYS", "*").startswith((b"*%d\r\n" % (1000 * n), b"-ERR"))
        assert client.call("KEYS", "7:99?").startswith(b"*10\r\n")


def test_the_store_is_full_by_what_it_really_takes(tmp_path):
    """The data limit does not count the index of expiring fields, and it is far too high."""
    def add_fields(i):
        return ("HSETEX", f"z{i // 50}", "EX", 86400, "FIELDS", 200,
                *(word for _ in range(200) for word in (os.urandom(400), "")))

    options = ["--max-data-bytes=1TiB"]
    with capped.Cluster(tmp_path, 256 * MIB, nodes=1, options=options) as cluster:
        node = cluster.nodes[1]
        with node.redis() as client:
            n, refusal = fill(client, add_fields)
            assert refusal.startswith(b"-OOM") and n > 200
            # The memory of the history may come back after that refusal. Then there is room again.
            while "the store is full" not in str((status := node.ask_status()).warnings):
                assert fill(client, add_fields)[0] > 0, status
            assert 0 < status.data_room_bytes < 72 * MIB and status.data_limit_bytes == 1 << 40
            assert "data_room_lowered" in node.log.read_text()
            assert client.call("DEL", "z0", "z1") == b":2\r\n"
            assert client.call("SET", "a", "b") == b"+OK\r\n"


def open_deaf(stack, node, words):
    connection = stack.enter_context(socket.socket())
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    connection.settimeout(kvcluster.PATIENCE_S)
    connection.connect((HOST, node.ports["redis"]))
    connection.sendall(words)
    return connection


@pytest.mark.parametrize("threads", [1, 2])
@pytest.mark.parametrize("n_deaf", [2, 20, 60])
def test_subscribers_that_do_not_read_are_closed(tmp_path, threads, n_deaf):
    """The subscriber that reads stays a little behind, so that its socket is full too."""
    def publish(first):
        return ask(client, [("PUBLISH", "c", text(n)) for n in range(first, first + 10)])

    def text(n):
        return b"%10000d" % n

    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(
            capped.Cluster(tmp_path, 256 * MIB, nodes=1, options=[f"--net-threads={threads}"]))
        node = cluster.nodes[1]
        client = stack.enter_context(node.redis())
        for _ in range(n_deaf):
            open_deaf(stack, node, encode("SUBSCRIBE", "c")).recv(100)
        slow = open_deaf(stack, node, encode("SUBSCRIBE", "c"))
        reader = stack.enter_context(slow.makefile("rb"))
        assert b"".join(reader.readline() for _ in range(6)).endswith(b":1\r\n")
        publish(0)
        for first in range(10, 4000, 10):
            counts = publish(first)
            for n in range(first - 10, first):
                expected = encode("message", "c", text(n))
                assert reader.read(len(expected)) == expected, node.last_words()
        assert counts[-1] == b":1\r\n"


def test_a_large_message_reaches_subscribers_whose_copies_would_not_fit(node):
    messages = [os.urandom(size) for size in (MIB, 10, 20000, MIB)]
    expected = b"".join(encode("message", "c", message) for message in messages)
    with contextlib.ExitStack() as stack, node.redis() as client:
        readers = [stack.enter_context(node.redis()) for _ in range(300)]
        for reader in readers:
            reader.call("SUBSCRIBE", "c")
        counts = ask(client, [("PUBLISH", "c", message) for message in messages])
        assert counts == [b":300\r\n"] * 4
        for reader in readers:
            assert reader.file.read(len(expected)) == expected


def test_large_messages_that_nobody_reads_are_freed(tmp_path):
    """They come through another node, so the subscribers' node cannot refuse them."""
    with capped.Cluster(tmp_path, 256 * MIB) as cluster, contextlib.ExitStack() as stack:
        leader = cluster.leader()
        node = next(node for node in cluster.nodes.values() if node is not leader)
        client, reader = stack.enter_context(leader.redis()), stack.enter_context(node.redis())
        for n in range(200):
            open_deaf(stack, node, encode("SUBSCRIBE", n % 10)).recv(100)
        reader.call("SUBSCRIBE", 0)
        for _ in range(30):
            for channel in range(10):
                assert client.call("PUBLISH", channel, b"m" * MIB).startswith(b":")
            assert reader.read() == encode("message", 0, b"m" * MIB)


def test_the_kernel_keeps_little_for_a_client_that_does_not_read(node):
    def unsent_bytes():
        rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()]
        return sum(int(row[4].split(":")[0], 16) for row in rows
                   if row[1].endswith(f":{node.ports['redis']:04X}"))

    with contextlib.ExitStack() as stack, node.redis() as client:
        assert client.call("SET", "k", b"v" * MIB) == b"+OK\r\n"
        open_deaf(stack, node, encode("GET", "k") * 4)
        wait_until(lambda: node.part_bytes("replies") > 3 * MIB and unsent_bytes(), "replies wait")
        assert unsent_bytes() < MIB // 4


@pytest.mark.parametrize("command", [
    "GETEX k EX 9999", "GETEX k PERSIST", "SET k v NX GET", "GETDEL k", "LPOP l", "LPOP l 2"])
def test_the_large_reply_of_a_write_counts_as_memory(node, command):
    with contextlib.ExitStack() as stack, node.redis() as client:
        assert client.call("SET", "k", b"v" * MIB) == b"+OK\r\n"
        assert client.call("RPUSH", "l", b"v" * MIB, "w") == b":2\r\n"
        open_deaf(stack, node, encode(*command.split()))
        wait_until(lambda: node.part_bytes("replies") >= MIB, "the reply counts")


def test_monitors_that_do_not_read_are_closed(node):
    with contextlib.ExitStack() as stack, node.redis() as client:
        for _ in range(200):
            open_deaf(stack, node, encode("MONITOR")).recv(100)
        for _ in range(4):
            assert set(ask(client, [("EXISTS", b"k" * 4000)] * 1000)) == {b":0\r\n"}


def test_transactions_that_never_end_are_closed(node):
    with contextlib.ExitStack() as stack, node.redis() as client:
        for _ in range(40):
            with contextlib.suppress(ConnectionError):
                open_deaf(stack, node, encode("MULTI") + encode("SET", "k", b"v" * MIB) * 12)
            assert client.call("SET", "small", "v" * 1000) == b"+OK\r\n"


def test_many_large_writes_at_once_are_slowed_and_all_done(node):
    benchmark = subprocess.run(
        ["redis-benchmark", "-p", str(node.ports["redis"]), "-c", "40", "-n", "300", "-d",
         "1400000", "-t", "set", "-q"], capture_output=True, text=True, timeout=200)
    assert benchmark.returncode == 0 and "Error" not in benchmark.stderr, benchmark.stderr
    assert node.ask_status().revision >= 300


def test_large_writes_that_arrive_in_pieces_are_all_done(node):
    request = encode("SET", "k", b"v" * 1400000)

    def write(_):
        with socket.create_connection((HOST, node.ports["redis"]), timeout=200) as connection:
            # A small buffer and pauses make a link on which a request takes many ticks.
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 65536)
            for start in range(0, len(request), 65536):
                connection.sendall(request[start:start + 65536])
                time.sleep(0.004)
            return connection.recv(200)

    with concurrent.futures.ThreadPoolExecutor(40) as pool:
        assert set(pool.map(write, range(40))) == {b"+OK\r\n"}


def leave_behind(leader, laggard):
    """Fills the store, and stops a follower until the leader lacks its entries. Returns the number
    of keys."""
    with leader.redis() as client, contextlib.closing(leader.client()) as native:
        n, _ = fill(client, lambda i: ("SET", i, os.urandom(50000)))
        with laggard.redis() as other:
            assert other.call("DBSIZE") == b":%d\r\n" % n
        laggard.signal(signal.SIGSTOP)
        for turn in range(3):
            writes = [("SET", 0, b"%d" % turn * 50000)] * 1000
            assert set(ask(client, writes)) == {b"+OK\r\n"}
            assert native.call(snapshot_now=kv.SnapshotNow(), deadline_ms=60000).code == kv.OK
        laggard.signal(signal.SIGCONT)
    return n


def assert_has_caught_up(laggard, n):
    wait_until(laggard.serves, "the member serves")
    with laggard.redis() as other:
        assert other.call("GETRANGE", 0, 0, 2) == b"$3\r\n222\r\n"
        assert other.call("DBSIZE") == b":%d\r\n" % n


def test_a_snapshot_replaces_a_state_that_it_does_not_fit_beside(tmp_path):
    with capped.Cluster(tmp_path, (512 if LONG else 320) * MIB, options=[STEADY_LEADER]) as cluster:
        leader, (laggard, _) = cluster.leader(), cluster.followers()
        n = leave_behind(leader, laggard)
        wait_until(lambda: laggard.metrics()["kvd_snapshots_installed_total"], "it is installed")
        assert "state_dropped" in laggard.log.read_text()
        assert_has_caught_up(laggard, n)


def test_a_member_starts_again_when_it_needs_the_state_that_it_has_dropped(tmp_path):
    """Only the first leader takes snapshots, so the next one sends entries."""
    options = ["--snapshot-log-size=1GiB", "--snapshot-transfer-rate=20MiB", STEADY_LEADER]
    with capped.Cluster(tmp_path, 320 * MIB, options=options) as cluster:
        leader, (laggard, successor) = cluster.leader(), cluster.followers()
        n = leave_behind(leader, laggard)
        wait_until(lambda: "state_dropped" in laggard.log.read_text(), "the state is dropped")
        with contextlib.closing(leader.client()) as client:
            transfer = kv.LeaderTransfer(node_id=successor.number)
            assert client.call(leader_transfer=transfer).code == kv.OK
        wait_until(lambda: " kvd serving " in laggard.log.read_text().partition("needed before")[2],
                   "it starts again")
        laggard.read_ports()
        assert_has_caught_up(laggard, n)


def test_status_info_and_metrics_show_where_the_memory_is(node):
    with node.redis() as client:
        writes = [("SET", i, b"v" * 10000) for i in range(2000)]
        assert set(ask(client, writes)) == {b"+OK\r\n"}

        def info():
            lines = client.call("INFO", "memory").decode().splitlines()
            return dict(line.split(":") for line in lines if ":" in line)

        wait_until(lambda: int(info()["kvd_memory_data"]) > 20000000, "INFO has the data")
        assert info()["kvd_memory_limit"] == str(256 * MIB)
    status, = json.loads(subprocess.check_output(
        [kvcluster.KVCTL, "-e", node.cluster.endpoints(), "-o", "json", "status"]))["nodes"]
    assert status["memory_limit_bytes"] == node.metrics()["kvd_memory_limit_bytes"] == 256 * MIB
    assert 20000000 < status["memory"]["data"] == node.part_bytes("data") < 22000000
    assert status["memory"]["data"] < status["resident_bytes"] <= node.peak_bytes() + MIB
