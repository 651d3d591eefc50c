"""The fields of CLIENT INFO and INFO, and the filters of CLIENT LIST and CLIENT KILL."""

import re
from contextlib import ExitStack
from itertools import product

import redis

import newest
from redis_server import redis_server
from resp import Resp, decode, say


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
                "FLAGS N": b"ab", "FLAGS P": b"", f"NOT-ID {ids[1]}": b"a",
                f"IP {kvd[0]}": b"ab", f"LADDR {kvd[0]}:{kvd[1]}": b"ab"}.items():
            listed = a.call("CLIENT", "LIST", "ID", *ids, *words.split())
            assert listed[:1] == b"$", words
            # Two network threads may take up the two connections in either order.
            assert b"".join(sorted(re.findall(rb" name=(.)", listed))) == names, words
        for words in ("NAME b DB", "NAME b DB 99", "NOT-IDLE 1", "MAXAGE 0", "FLAGS ?", "ID x"):
            assert a.call("CLIENT", "KILL", *words.split()).startswith(b"-ERR"), words
        assert a.call("CLIENT", "KILL", "ID", *ids) == b":1\r\n"


def test_filters_are_those_of_valkey(kvd, tmp_path):
    setups = ["SELECT 3", "MULTI", "READONLY", "SUBSCRIBE c", "CLIENT TRACKING on BCAST",
              "CLIENT SETINFO LIB-NAME lib", "CLIENT SETINFO LIB-VER 1", "CLIENT CAPA redirect x"]
    filters = [negation + each for negation in ("", "NOT-") for each in (
        "ID {0} {1}", "ID {2}", "NAME n0", "NAME n1", "DB 3", "DB 0", "TYPE pubsub", "TYPE normal",
        "TYPE other", "FLAGS P", "FLAGS x", "FLAGS r", "FLAGS tB", "FLAGS ?", "LIB-NAME lib",
        "LIB-VER 1", "CAPA r", "CAPA x", "USER default", "USER other", "DB 99", "SKIPME maybe")]

    def selections(address):
        with ExitStack() as stack:
            admin, *clients = [stack.enter_context(Resp(address)) for _ in range(len(setups) + 1)]
            ids = [decode(say(client, "CLIENT ID")) for client in clients]
            for i, client in enumerate(clients):
                say(client, f"CLIENT SETNAME n{i}")
                say(client, setups[i])
            for line in map(" ".join, product(filters, filters)):
                answer = say(admin, "CLIENT LIST " + line.format(*ids))
                found = re.findall(rb" name=(n\d) .* cmd=(\S+)", answer)
                error = re.sub(rb"NOT-| in the .*", b"", answer)  # Valkey names the negated filter
                yield line, error if answer[:1] == b"-" else sorted(found)
            yield say(admin, "CLIENT KILL ID {} ID {} {} NOT-DB 3".format(*ids))

    with redis_server(tmp_path, newest.program("valkey-server")) as valkey:
        assert list(selections(kvd)) == list(selections(valkey))


def test_the_announced_version_has_no_command_that_kvd_lacks(kvd, tmp_path):
    def pairs(flat):
        return dict(zip(flat[::2], flat[1::2]))

    def since(commands):
        for name, docs in pairs(commands).items():
            docs = pairs(docs)
            if b"module" not in docs and not name.endswith(b"|help"):
                yield name, [int(number) for number in docs[b"since"].split(b".")]
                yield from since(docs.get(b"subcommands", []))

    with (redis_server(tmp_path, newest.program("redis-server")) as path, Resp(path) as theirs,
          Resp(kvd) as ours):
        version = pairs(decode(ours.call("HELLO")))[b"version"]
        assert decode(ours.call("EVAL", "return redis.REDIS_VERSION", 0)) == version
        promised = {name for name, first in since(decode(say(theirs, "COMMAND DOCS")))
                    if first <= [int(number) for number in version.split(b".")]}
        assert promised - set(decode(say(ours, "COMMAND LIST"))) == {
            b"module|load", b"module|loadex", b"module|unload", b"pfdebug", b"pfselftest"}
