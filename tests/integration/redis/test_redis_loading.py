"""While a node reads a large snapshot, clients of Redis get LOADING, and all others wait."""

import socket
import ssl
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from certs import Authority, client_context
from dynamo import Dynamo
from etcdctl import Etcdctl
from held_start import held_start, saved_cluster
from kvcluster import HOST, NO_THREADS, THREADS, kv, wait_until
from memcached import Memcached, item, store
from redis_server import redis_server
from resp import Resp, encode

LOADING = b"-LOADING Redis is loading the dataset in memory\r\n"
SHORT_START_S = 3
both_kinds_of_node = pytest.mark.parametrize("threads", [THREADS, NO_THREADS])


def address_of(node):
    return HOST, node.ports["redis"]


@both_kinds_of_node
def test_a_connection_gets_loading_and_then_its_data(tmp_path, threads):
    with saved_cluster(tmp_path, threads) as node:
        with held_start(node):
            client = Resp(address_of(node))
            assert client.call("PING") == LOADING
            assert b"\r\nloading:1\r\n" in client.call("INFO")
            assert client.call("HELLO", 3).startswith(b"%7")
            assert client.call("CLIENT", "SETNAME", "early") == b"+OK\r\n"
            assert client.call("SET", "k", "lost") == LOADING
            library = redis.Redis(*address_of(node), client_name="app")
            with pytest.raises(redis.BusyLoadingError):
                library.get("k")
            subscriber = Resp(address_of(node))
            subscriber.send(encode("SUBSCRIBE", "news"))
            assert node.http("/livez")[0] == 200
            assert node.http("/ready")[0] == 503
        assert subscriber.read() == b"*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n"
        assert client.call("GET", "k") == b"$5\r\nsaved\r\n"
        assert library.get("k") == b"saved"
        assert client.call("CLIENT", "GETNAME") == b"$5\r\nearly\r\n"
        assert b"\r\nloading:0\r\n" in client.call("INFO")


def test_the_same_commands_are_refused_as_by_redis(tmp_path):
    commands = [["PING"], ["GET", "k"], ["SET", "k", "v"], ["DBSIZE"], ["EVAL", "return 1", 0],
                ["SCAN", 0], ["INFO"], ["HELLO"], ["SELECT", 1], ["ECHO", "a"], ["CLIENT", "ID"],
                ["CLIENT", "SETNAME", "a"], ["NONSENSE"], ["QUIT"]]
    slowly = ("--enable-debug-command", "yes", "--rdbcompression", "no", "--key-load-delay",
              "20000", "--loading-process-events-interval-bytes", "1024")
    with redis_server(tmp_path, options=slowly) as path, Resp(path) as twin, Resp(path) as loader:
        for i in range(3000):
            loader.call("SET", i, "v" * 1000)
        loader.send(encode("DEBUG", "RELOAD"))
        wait_until(lambda: twin.call("PING") == LOADING, "Redis loads")
        refused = [twin.call(*words) == LOADING for words in commands]
    with saved_cluster(tmp_path) as node, held_start(node), Resp(address_of(node)) as client:
        assert [client.call(*words) == LOADING for words in commands] == refused


@both_kinds_of_node
def test_a_login_waits_and_a_stranger_learns_nothing(tmp_path, threads):
    ca = Authority(tmp_path)
    with saved_cluster(tmp_path, threads, "--tls=allow", *ca.node().options(),
                       password="pw") as node, ThreadPoolExecutor() as pool:
        with held_start(node):
            stranger = Resp(address_of(node))
            stranger.socket = client_context(ca).wrap_socket(stranger.socket,
                                                             server_hostname="localhost")
            stranger.file = stranger.socket.makefile("rb")
            assert stranger.call("GET", "k") == LOADING
            stranger.send(encode("INFO"))
            user = redis.Redis(*address_of(node), username="root", password="pw", ssl=True,
                               ssl_ca_certs=ca.cert, ssl_cert_reqs=ssl.CERT_REQUIRED)
            value = pool.submit(user.get, "k")
            wait_until(lambda: user.connection_pool._in_use_connections, "redis-py connects")
            assert node.redis().call("PING") == LOADING
        assert value.result() == b"saved"
        assert stranger.read().startswith(b"-NOAUTH")


def test_users_count_also_if_only_the_snapshot_knows_them(tmp_path):
    with saved_cluster(tmp_path, password="pw") as node:
        (node.directory / "users-on").unlink()
        with held_start(node):
            client = Resp(address_of(node))
            assert client.call("SELECT", 0) == b"+OK\r\n"
            client.send(encode("CONFIG", "GET", "*") + encode("GET", "k"))
        assert [client.read()[:7], client.read()[:7]] == [b"-NOAUTH"] * 2


def test_a_short_start_answers_nothing_early(tmp_path):
    with saved_cluster(tmp_path) as node:
        began = time.monotonic()
        with held_start(node):
            client = Resp(address_of(node))
            client.send(encode("GET", "k"))
        # A busy host may make any start long.
        assert client.read() == b"$5\r\nsaved\r\n" or time.monotonic() - began >= SHORT_START_S


@both_kinds_of_node
def test_the_other_protocols_wait_through_a_long_start(tmp_path, threads):
    with saved_cluster(tmp_path, threads) as node, ThreadPoolExecutor() as pool:
        port = node.ports["client"]
        with held_start(node):
            cache = Memcached(socket.create_connection((HOST, port)))
            cache.send(store(b"m", b"v") + b"get m\r\n")
            native = pool.submit(node.put, b"n")
            etcd = pool.submit(Etcdctl([port]), "put e 1")
            tables = pool.submit(Dynamo(port).ask, "ListTables")
            assert Resp(address_of(node)).call("PING") == LOADING
        assert [cache.read(), cache.read()] == [b"STORED\r\n", item(b"m", b"v")]
        assert native.result().code == kv.OK
        assert etcd.result() == "OK\n"
        assert tables.result().status == 200


def test_a_node_that_loads_ends_at_a_signal(tmp_path, monkeypatch):
    # A start ends at once, so it joins none of its threads.
    monkeypatch.setenv("TSAN_OPTIONS", "report_thread_leaks=0", prepend=" ")
    with saved_cluster(tmp_path, NO_THREADS) as node, held_start(node):
        assert Resp(address_of(node)).call("PING") == LOADING
        assert node.terminate() == 0
