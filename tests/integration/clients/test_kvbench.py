"""kvbench: each of its loads runs against three nodes and prints what its help promises. Nothing is timed."""

import base64
import json
import socket
import subprocess

import pytest

from kvcluster import HOST, KVBENCH, PATIENCE_S


def bench(cluster, *options, code=0):
    endpoints = ",".join(f"{HOST}:{node.ports['client']}" for node in cluster.nodes.values())
    result = subprocess.run([KVBENCH, f"--endpoints={endpoints}", "--connections=4", "--seconds=1", "--warmup=0", *options],
                            stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=10 * PATIENCE_S)
    assert result.returncode == code, result.stderr
    return result.stdout if code == 0 else result.stderr


def bench_json(cluster, *options):
    return json.loads(bench(cluster, "--json", *options))


@pytest.mark.parametrize("operation", ["put", "get", "mix", "counter-add", "hash-set", "zset-add", "zset-rank", "leaderboard",
                                       "limiter", "list-push", "list-pop", "list"])
def test_operation(cluster, operation):
    result = bench_json(cluster, f"--op={operation}", "--count=200", "--keys=50", "--pipeline=4", f"--prefix={operation}")
    assert result["operations"] == 200
    assert result["failed"] == 0
    assert 0 < result["p50_us"] <= result["p99_us"] <= result["max_us"]


def test_fill_puts_each_key_once(cluster):
    bench(cluster, "--op=put", "--sequential", "--count=300", "--keys=300", "--prefix=fill")
    client = next(iter(cluster.nodes.values())).client()
    keys = client.call(range={"range": {"start": b"fill", "special": "PREFIX"}}).range.kvs
    assert [kv.key for kv in keys] == [f"fill{i:012}".encode() for i in range(300)]
    assert {kv.version for kv in keys} == {1}


@pytest.mark.parametrize("replies, failed", [
    (b"+OK\r\n:1\r\n*2\r\n:1\r\n:2\r\n", 0),
    (b"+OK\r\n:1\r\n*2\r\n:1\r\n:0\r\n", 1),
    (b"+OK\r\n:1\r\n*2\r\n:0\r\n:1\r\n", 1),
    (b"+OK\r\n:1\r\n-ERR no log\r\n", 1),
    (b"-OOM full\r\n:1\r\n*2\r\n:1\r\n:1\r\n", 1),
])
def test_waitaof_goes_with_the_write_and_needs_two_syncs(replies, failed):
    with socket.create_server((HOST, 0)) as listener:
        listener.settimeout(PATIENCE_S)
        command = [KVBENCH, "--target=redis-waitaof", f"--endpoints={HOST}:{listener.getsockname()[1]}", "--json",
                   "--connections=1", "--count=2", "--value-size=0"]
        with subprocess.Popen(command, stdout=subprocess.PIPE) as load, listener.accept()[0] as server:
            server.settimeout(PATIENCE_S)
            with server.makefile("rb") as requests:
                for answer in replies, b"+OK\r\n:1\r\n*2\r\n:1\r\n:1\r\n":
                    lines = [requests.readline().strip() for _ in range(23)]
                    words = [line for line in lines if line[:1].isalnum()]
                    assert words[:1] + words[2:] == b"SET WAIT 1 5000 WAITAOF 1 1 5000".split()
                    server.sendall(answer)
            result = json.loads(load.communicate(timeout=PATIENCE_S)[0])
    assert (result["operations"], result["failed"]) == (2 - failed, failed)


def test_open_loop(cluster):
    assert bench_json(cluster, "--rate=500", "--count=100")["operations"] == 100


def test_open_loop_in_bursts_and_its_failures(cluster):
    options = ["--sequential", "--keys=3000", "--prefix=burst", "--rate=1000000", "--pipeline=64"]
    assert bench_json(cluster, *options, "--count=1001", "--value-size=200")["failed"] == 0
    client = next(iter(cluster.nodes.values())).client()
    assert len(client.call(get={"key": b"burst000000001000"}).get.kv.value) == 200
    result = bench_json(cluster, *options, "--count=3000", "--op=list-push")
    assert (result["operations"], result["failed"]) == (1999, 1001)
    assert result["sent_rate"] == pytest.approx(result["rate"] + result["failed_rate"], abs=1)
    assert 0 < result["failed_p50_us"] <= result["failed_p99_us"]


def test_writes_in_sessions(cluster):
    result = bench_json(cluster, "--session", "--op=counter-add", "--keys=1", "--prefix=once", "--count=2000", "--pipeline=16")
    assert (result["operations"], result["failed"]) == (2000, 0)
    client = next(iter(cluster.nodes.values())).client()
    assert client.call(counter_get={"key": b"once000000000000"}).counter_get.value == 2000


def test_text(cluster):
    assert "latency us p50" in bench(cluster, "--count=10")


def test_help_names_every_load():
    text = subprocess.run([KVBENCH, "--help"], capture_output=True, text=True, check=True).stdout
    for name in ("put", "watch", "subscribe", "watch-idle", "watch-catch-up", "lease-grant", "lease-renew", "--session"):
        assert f"  {name} " in text


@pytest.mark.parametrize("options, message", [
    (["--op=nothing"], 'unknown operation "nothing"'),
    (["--target=redis", "--op=watch"], 'redis has no streams for "watch"'),
    (["--target=redis", "--session"], "redis has no sessions"),
    (["--target=redis", "--op=lease-grant"], 'redis cannot be loaded with "lease-grant"'),
    (["--target=redis-waitaof", "--op=mix"], 'redis-waitaof cannot be loaded with "mix"'),
    (["--watchers=0"], '"0" is no number from 1 to'),
    (["--batch=5000"], '"5000" is no number from 1 to 4096'),
    (["--seconds=0"], '"0" is no number from 1 to 86400'),
    (["--seconds=5x"], '"5x" is no time from 1 to 86400 seconds: write 500ms, 90s, 5m'),
    (["--value-size=9M"], '"9M" is no size up to 8388608 bytes'),
    (["--endpoints=nowhere"], '"nowhere" is no endpoint: want host:port'),
    (["more"], 'unexpected argument "more"'),
])
def test_refused(cluster, options, message):
    assert message in bench(cluster, *options, code=1)


# ---------------------------------------------------------------- streams


@pytest.mark.parametrize("operation", ["watch", "subscribe"])
@pytest.mark.parametrize("options", [["--pipeline=8"], ["--rate=200", "--pipeline=64"], ["--spread", "--value-size=0"]])
def test_fan_out_tells_each_watcher_of_each_write(cluster, operation, options):
    result = bench_json(cluster, f"--op={operation}", "--watchers=30", *options)
    assert (result["watchers"], result["connections"], result["missing"]) == (30, 4, 0)
    assert result["writes"] > 0
    assert result["events"] >= 30 * (result["writes"] - 64)
    assert result["after_commit_p50_us"] <= result["p50_us"]


def test_idle_watchers_say_that_they_watch_and_go_when_stdin_ends(cluster):
    result = bench_json(cluster, "--op=watch-idle", "--watchers=3000", "--seconds=3600")
    assert (result["watchers"], result["connections"]) == (3000, 4)


def test_catch_up_reads_the_past_again(cluster):
    bench(cluster, "--op=put", "--sequential", "--count=3000", "--keys=3000", "--prefix=past", "--pipeline=16")
    result = bench_json(cluster, "--op=watch-catch-up", "--prefix=past", "--count=3000")
    assert result["events"] == 3000 * result["times"] > 0


def test_a_compacted_past_is_an_error(cluster):
    client = next(iter(cluster.nodes.values())).client()
    client.put(b"a", b"b")
    client.call(compact={"revision": client.put(b"a", b"c").revision})
    assert "COMPACTED" in bench(cluster, "--op=watch-catch-up", "--count=1", code=1)


def test_leases_are_granted_and_renewed(cluster):
    granted = bench_json(cluster, "--op=lease-grant", "--keys=500", "--count=500", "--sequential", "--ttl-ms=60000")
    assert (granted["operations"], granted["failed"]) == (500, 0)
    renewed = bench_json(cluster, "--op=lease-renew", "--keys=500", "--count=10", "--sequential", "--batch=100")
    assert (renewed["operations"], renewed["failed"]) == (10, 0)
    client = next(iter(cluster.nodes.values())).client()
    assert list(client.call(lease_list={"limit": 1000}).lease_list.lease_ids) == list(range(1, 501))


def test_keys_with_a_time(cluster):
    client = next(iter(cluster.nodes.values())).client()
    bench(cluster, "--op=put", "--sequential", "--count=20", "--keys=20", "--prefix=ttl", "--ttl-ms=3600000")
    assert 3000000 < client.call(ttl={"key": b"ttl000000000007"}).ttl.remaining_ms <= 3600000
    bench(cluster, "--op=put", "--sequential", "--count=20", "--keys=20", "--prefix=all", "--expire-in=7200")
    assert 3600000 < client.call(ttl={"key": b"all000000000007"}).ttl.remaining_ms <= 7201000


@pytest.mark.parametrize("operation", ["put", "get"])
def test_the_protocol_of_memcached(cluster, operation):
    result = bench_json(cluster, "--target=memcached", f"--op={operation}", "--count=200", "--keys=50", "--pipeline=4")
    assert (result["operations"], result["failed"]) == (200, 0)


def test_http_fills_the_blanks_and_counts_refusals(cluster, tmp_path):
    def load(body):
        request = tmp_path / "request"
        request.write_text("POST /v3/kv/put HTTP/1.1\r\nHost: kvd\r\n"
                           f"Content-Length: {len(body)}\r\n\r\n{body}")
        return bench_json(cluster, "--target=http", f"--request={request}", "--count=20",
                          "--sequential")["failed"]

    assert load('{"key": "http@@@@", "value": "~~~~~~~~"}') == 0
    node = cluster.leader()
    values = {node.get(base64.b64decode(f"http{i:04}")).get.kv.value for i in range(20)}
    assert [len(value) for value in values] == [6] * 20
    node.call(lease_grant={"lease_id": 770000, "ttl_ms": 600000})
    assert load('{"key": "http", "lease": "77@@@@"}') == 19
    assert "go together" in bench(cluster, "--target=http", code=1)
