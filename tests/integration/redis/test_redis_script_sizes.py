"""Scripts of the sizes that programs bring run with the default settings; endless ones end."""

import pytest
import redis

from ended import SANITIZE
from kvcluster import HOST, WITH_REDIS, Cluster


@pytest.fixture
def client(kvd):
    with redis.Redis(*kvd) as connected:
        connected.flushall()
        yield connected


@pytest.mark.parametrize("body", ["", "redis.call('incr', 'n')", "redis.pcall('lpop', 'n')"])
def test_an_endless_script_ends_at_its_own_setting(client, body):
    with pytest.raises(redis.ResponseError, match="bytes.*script-steps is 20000000"):
        client.eval(f"redis.call('set', 'n', 0) while true do {body} end", 0)
    assert client.get("n") is None


def test_a_call_takes_as_many_words_as_unpack_gives(client):
    assert client.eval("return redis.call('rpush', 'l', unpack(ARGV))", 0, *range(7995)) == 7995


def test_a_loop_builds_a_long_string(client):
    expected = "".join(f"user:{i}," for i in range(1, 4001))
    text = "local s = '' for i = 1, 4000 do s = s .. 'user:' .. i .. ',' end return s == ARGV[1]"
    assert client.eval(text, 0, expected) == 1


def test_server_is_another_name_of_redis(client):
    client.function_load("#!lua name=shop\n"
                         "server.register_function('f', function() return server.call('ping') end)")
    assert client.fcall("f", 0) == b"PONG"
    assert client.eval("return server == redis", 0) == 1
    client.function_delete("shop")


def test_a_library_may_quote_its_name(client):
    assert client.function_load('#!lua name="q"\nredis.register_function("g", pairs)') == b"q"
    client.function_delete("q")


def test_the_clock_of_a_script_is_repeatable(client):
    text = "local n = 0 while os.clock() < 0.1 do n = n + 1 end return n"
    assert client.eval(text, 0) == client.eval(text, 0) > 10000


def test_a_script_looks_often_at_a_queue_of_large_jobs(client):
    client.zadd("z", {f"{i:70000}": i for i in range(200)})
    text = "for i = 1, 2000 do redis.call('zcard', 'z') redis.call('zscore', 'z', ARGV[1]) end"
    assert client.eval(text + " return #redis.call('zrange', 'z', 0, -1)", 0, f"{1:70000}") == 200


@pytest.mark.skipif(SANITIZE == "thread", reason="with tsan a loop outlasts its session")
def test_loops_of_large_calls_end_under_the_same_leader(tmp_path):
    with Cluster(tmp_path, options=[WITH_REDIS]) as cluster:
        leader = cluster.leader()
        term = leader.metrics()["kvd_raft_term"]
        with redis.Redis(HOST, leader.ports["redis"]) as client:
            client.rpush("l", *range(100000))
            client.sadd("s", *[f"{i:1000000}" for i in range(4)])
            for call, limit in ("lpos l x", "work-limit"), ("sintercard 2 s s", "script-steps"):
                with pytest.raises(redis.ResponseError, match=limit):
                    client.eval("while true do redis.call(unpack(ARGV)) end", 0, *call.split())
        assert leader.metrics()["kvd_raft_term"] == term
