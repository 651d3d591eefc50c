"""The fields of CLIENT INFO and INFO, and the filters of CLIENT LIST and CLIENT KILL."""

import re

import redis

from resp import Resp


def test_client_info_counts_the_buffers(kvd):
    with redis.Redis(*kvd) as client, Resp(kvd) as other:
        info = client.client_info()
        assert info["laddr"] == f"{kvd[0]}:{kvd[1]}" and info["tot-mem"] > info["qbuf"] > 0
        for words in (["CLIENT", "SETNAME", "q"], ["MULTI"], ["SET", "k", "v" * 9000], ["PING"]):
            other.call(*words)
        [queuing] = [each for each in client.client_list() if each["name"] == "q"]
        assert 9000 < int(queuing["multi-mem"]) < 10000


def test_info_counts_errors_channels_and_cpu(kvd):
    with redis.Redis(*kvd) as client, Resp(kvd) as other:
        before = client.info()
        other.call("GET")
        other.call("SUBSCRIBE", "counted")
        after = client.info()
    for name in ("total_error_replies", "pubsub_channels", "pubsub_clients"):
        assert after[name] == before[name] + 1
    assert sum(after[name] - before[name] for name in ("used_cpu_sys", "used_cpu_user")) > 0


def test_filters_select_clients(kvd):
    with Resp(kvd) as a, Resp(kvd) as b:
        a.call("CLIENT", "SETNAME", "a")
        b.call("CLIENT", "SETNAME", "b")
        b.call("CLIENT", "SETINFO", "LIB-NAME", "lib")
        b.call("SELECT", 3)
        ids = [int(each.call("CLIENT", "ID")[1:]) for each in (a, b)]
        for words, names in {
                "NAME a": b"a", "NOT-NAME a": b"b", "DB 3": b"b", "DB 3 NAME a": b"",
                "LIB-NAME lib": b"b", "SKIPME yes": b"b", "MAXAGE 999": b"", "IDLE 999": b"",
                "FLAGS N": b"ba", "FLAGS P": b"", f"NOT-ID {ids[1]}": b"a",
                f"IP {kvd[0]}": b"ba", f"LADDR {kvd[0]}:{kvd[1]}": b"ba"}.items():
            listed = a.call("CLIENT", "LIST", "ID", *ids, *words.split())
            assert listed[:1] == b"$", words
            assert b"".join(re.findall(rb" name=(.)", listed)) == names, words
        for words in ("NAME b DB", "NAME b DB 99", "NOT-IDLE 1", "MAXAGE 0", "FLAGS ?", "ID x"):
            assert a.call("CLIENT", "KILL", *words.split()).startswith(b"-ERR"), words
        assert a.call("CLIENT", "KILL", "ID", *ids) == b":1\r\n"
