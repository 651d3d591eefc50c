"""Scripts of the sizes that programs bring run with the default settings; endless ones end."""

import pytest
import redis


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
