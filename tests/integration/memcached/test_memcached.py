"""Clients of memcached on one node: answers beside memcached's, real clients, bad input, flushes,
eviction and users."""

import math
import os
import random
import re
import socket
import subprocess
import time

import pymemcache
import pytest

from certs import client_context
from chance import seeds
from ended import SANITIZE
from kvcluster import HOST, MIB, Cluster, kv, wait_until
from memcached import END, STORED, Memcached, item, memcached_server, store
from memcached_binary import DENIED, NO_MEMORY, OK, TEMPORARY, Binary, Op, packet, put, sasl
from memcached_commands import Pipeline
from tls_clients import dial, read_to_end
from usagecase import PASSWORD, done, grants, set_quota, set_user, switch_on
from users import memory_of

BAD_FORMAT = b"CLIENT_ERROR bad command line format\r\n"
TOO_LARGE = b"SERVER_ERROR object too large for cache\r\n"
UNAUTHENTICATED = b"CLIENT_ERROR unauthenticated\r\n"
pytestmark = pytest.mark.cluster(nodes=1)


def connect(node, context=None):
    return Memcached(dial(node.ports["client"], context))


def set_setting(node, name, value):
    done(node.admin().call(config_set=kv.ConfigSet(name=name, value=value)))


@pytest.fixture
def client(node):
    with connect(node) as client:
        assert client.talk(b"flush_all\r\n") == b"OK\r\n"
        yield client


@pytest.fixture(scope="module")
def reference(tmp_path_factory):
    with memcached_server(tmp_path_factory.mktemp("mc")) as client:
        yield client


@pytest.mark.parametrize("seed", seeds(3, 60))
def test_random_pipelines_are_answered_as_by_memcached(client, reference, seed):
    draw = random.Random(seed)
    for server in client, reference:
        # No item has the cas id 1 afterwards.
        server.talk(store(b"first", b"") * 2 + b"flush_all\r\n")
    for _ in range(60):
        pipeline = Pipeline(draw)
        assert pipeline.run(client) == pipeline.run(reference), str([
            command[:80] for command in pipeline.commands])


def test_the_settings_name_the_features_as_memcached_does(client, reference):
    found, expected = client.stats(b"settings"), reference.stats(b"settings")
    assert found.keys() <= expected.keys()
    for name in "binding_protocol", "cas_enabled", "flush_enabled":
        assert found[name] == expected[name]


LONG = b"k" * 251
WRONG = [
    b"\r\n", b" \r\n", b"GET a\r\n", b"get\r\n", b"gets \r\n", b"gat\r\n", b"gat 1\r\n",
    b"gat x a\r\n", b"get a %s\r\n" % LONG, b"get  a   b \r\n", b"get a\n", b"set a 0 0\r\n",
    b"set a 0 0 1 2 3\r\n", b"set a x 0 1\r\nv\r\n", b"set a 0 x 1\r\nv\r\n", b"set a 0 0 -1\r\n",
    b"set a 0 0 x noreply\r\n", b"set a 0 0 2147483647\r\n", b"set %s 0 0 1\r\nv\r\n" % LONG,
    b"set a 0 0 1\r\nvalue\r\n", b"set a 0 0 3\r\nv\r\n\r\n", b"set a 0 0 1 other\r\nv\r\n",
    b"set a +1 +0 +1\r\nv\r\nget a\r\n", b"cas a 0 0 1\r\nv\r\n", b"cas a 0 0 1 x\r\nv\r\n",
    b"delete\r\n", b"delete a 1\r\n", b"delete a 0 x\r\n", b"delete a 0 noreply\r\n",
    b"delete noreply\r\n", b"delete %s\r\n" % LONG, b"incr a\r\n", b"incr a x\r\n",
    b"incr a -1\r\n", b"mx a\r\n",
    b"incr a 18446744073709551616\r\n", b"touch a\r\n", b"touch a x\r\n", b"flush_all x\r\n",
    b"flush_all 0 noreply\r\n", b"flush_all 1 2 3\r\n", b"verbosity\r\n", b"verbosity x\r\n",
    b"stats nothing\r\n", b"mg\r\n", b"mg %s\r\n" % LONG, b"mg a !\r\n", b"mg a \xff\r\n",
    b"mg a Tx\r\n", b"mg a Nx Jx\r\n", b"mg a Dx\r\n", b"mg a Fx\r\n", b"mg a Mxx\r\n",
    b"mg a b\r\n", b"mg a O%s\r\n" % (b"o" * 31), b"mg a O%s\r\n" % (b"o" * 32),
    b"mg a%s\r\n" % (b" v" * 18), b"mg a Ppath Lpath\r\n", b"ms a\r\n", b"ms a x\r\n",
    b"ms a 1 !\r\nv\r\n", b"ms a 1 MX\r\nv\r\n", b"ms a 1 q\r\nvalue\r\n", b"md a !\r\n",
    b"md a Tx\r\n", b"ma a MX\r\n", b"ma a Dx\r\n", b"me\r\n", b"me absent\r\n",
    b"lru_crawler\r\n", b"lru_crawler metadump\r\n", b"lru_crawler other all\r\n",
    b"stats cachedump 1\r\n", b"stats cachedump x 0\r\n", b"stats cachedump 64 0\r\n",
    b"stats cachedump 63 0\r\n", b"stats detail dump\r\n", b"stats extstore\r\n",
    b"set n 0 0 1\r\n5\r\nma n C4611686018427387904 k\r\nma n C4611686018427387904 N0\r\n",
]


def test_wrong_commands_get_the_errors_of_memcached(client, reference):
    reference.talk(b"flush_all\r\n")
    assert [(text, client.talk(text)) for text in WRONG] == [
        (text, reference.talk(text)) for text in WRONG]


def test_memccapable_accepts_both_protocols(node):
    port = str(node.ports["client"])
    run = subprocess.run(["memccapable", "-t", "60", "-h", HOST, "-p", port],
                         capture_output=True, text=True)
    assert run.returncode == 0 and run.stdout.count("[pass]") == 54, run.stdout + run.stderr


def test_pymemcache(node, client):
    cache = pymemcache.Client((HOST, node.ports["client"]), serde=pymemcache.serde.pickle_serde)
    cache.set("user", {"name": "Ada"}, expire=60)
    cache.set_many({f"n{i}": i for i in range(3000)})
    assert cache.get_many([f"n{i}" for i in range(3001)]) == {f"n{i}": i for i in range(3000)}
    value, cas = cache.gets("user")
    assert value == {"name": "Ada"}
    assert [cache.cas("user", name, cas) for name in ("Grace", "Edsger")] == [True, False]
    assert (cache.incr("n7", 5), cache.decr("n7", 100), cache.incr("absent", 1)) == (12, 0, None)
    assert cache.version() == b"1.6.18"
    assert cache.stats()[b"get_hits"] >= 3000
    cache.flush_all()
    assert cache.get("user") is None
    cache.close()


def test_items_are_keys_below_the_prefix(node, client):
    own = node.client()
    done(own.put(b"memcached/theirs", b"1"))
    done(own.call(set_add=kv.SetAdd(key=b"memcached/set", members=[b"a"])))
    assert client.talk(store(b"mine", b"2", flags=5) + b"get theirs set\r\nmg set v N9\r\n") == (
        STORED + item(b"theirs", b"1") + END + b"EN\r\n")
    mine = done(own.get(b"memcached/mine")).get.kv
    assert (mine.value, mine.flags) == (b"2", 5)
    assert client.talk(b"mg mine c\r\n") == b"HD c%d\r\n" % mine.mod_revision


def test_the_cas_id_of_an_answer_is_the_items(client):
    client.talk(store(b"k", b"1"))
    for command in (b"gats 100 k", b"mg k c T200", b"mg k c R300", b"ma k c", b"ma k c D0",
                    b"ms k 1 c\r\n1", b"ms k 0 c MA\r\n"):
        client.talk(store(b"other", b""))
        cas = re.search(rb" c?(\d+)( W)?\r\n", client.talk(command + b"\r\n"))[1]
        assert client.talk(b"ma k C%s\r\n" % cas) == b"HD\r\n", command


def test_times_are_relative_absolute_or_cut_to_the_limit(client):
    now = int(time.time())
    for ttl, left in (100, 100), (now + 5000, 5000), (2**31, 2**31 - now), (2**62, 2**32 - 1):
        answer = client.talk(store(b"k", b"v", ttl=ttl) + b"mg k t\r\n")
        assert left - 90 < int(answer.removeprefix(STORED + b"HD t")) <= left + 1
    assert client.talk(store(b"k", b"v", ttl=now - 100) + b"get k\r\n") == STORED + END


def test_one_of_many_clients_wins_an_item(node, client):
    others = [connect(node) for _ in range(8)]
    for prepare in b"", store(b"k", b"") + b"md k I\r\n":
        client.talk(prepare)
        for other in others:
            other.send(b"mg k N30\r\n")
        assert sorted(other.read().split()[-1] == b"W" for other in others) == [False] * 7 + [True]
    for other in others:
        other.close()


def test_a_claim_does_not_wait_for_the_large_reads_after_it(client):
    value = b"v" * MIB
    client.talk(store(b"large", value) + store(b"k", b"") + b"md k I\r\n")
    assert client.talk(b"mg k\r\n" + b"get large\r\n" * 40) == (
        b"HD X W\r\n" + (item(b"large", value) + END) * 40)
    assert client.talk(b"get%s\r\n" % (b" large" * 20)) == item(b"large", value) * 20 + END


def test_a_value_above_the_limit_is_skipped_and_the_old_one_deleted(client):
    limit = int(client.stats(b"settings")["item_size_max"])
    large = b"mn\r\n" * (limit // 4) + b"x"
    assert client.talk(store(b"k", b"old") + store(b"k", large, b"add") + b"get k\r\n") == (
        STORED + TOO_LARGE + item(b"k", b"old") + END)
    assert client.talk(store(b"k", large) + b"get k\r\n") == TOO_LARGE + END
    assert client.talk(store(b"k", large[:-1]) + store(b"k", b"x", b"append") + b"mg k s\r\n") == (
        STORED + b"NOT_STORED\r\nHD s%d\r\n" % limit)


@pytest.mark.parametrize("line", [b"set " + b"k" * 20000, b"get " + b"k " * 7 * MIB],
                         ids=["set", "get"])
def test_a_line_without_an_end_ends_the_connection(node, line):
    with connect(node) as client:
        client.send(store(b"k", b"v") + line)
        assert client.file.read() == STORED + b"CLIENT_ERROR line too long\r\n"


def test_half_a_command_does_nothing(node, client):
    with connect(node) as other:
        other.send(store(b"whole", b"v", more=b" noreply") + store(b"half", b"value")[:-1])
    wait_until(lambda: client.talk(b"mg whole\r\n") == b"HD\r\n", "the whole command is done")
    assert client.talk(b"get half\r\n") == END


def test_quit_comes_after_the_answers(node):
    with connect(node) as client:
        client.send(store(b"k", b"v") + b"get k\r\nquit\r\ndelete k\r\n")
        assert client.file.read() == STORED + item(b"k", b"v") + END


def test_a_client_that_has_sent_all_gets_its_answers(node):
    with connect(node) as client:
        client.send(store(b"k", b"1") + b"incr k 1\r\nget k")
        client.socket.shutdown(socket.SHUT_WR)
        assert client.file.read() == STORED + b"2\r\n"


def test_a_client_that_never_reads_is_not_read(node, client):
    client.talk(store(b"large", b"v" * MIB))
    before = node.memory_bytes()
    with connect(node) as deaf:
        deaf.socket.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
        deaf.socket.setblocking(False)
        with pytest.raises(BlockingIOError):
            for _ in range(10000):
                deaf.socket.send(b"get large\r\n" * 1000)
        for _ in range(20):
            assert client.talk(store(b"k", b"v")) == STORED
        assert node.memory_bytes() - before < 200 * MIB


def test_a_get_of_very_many_keys_or_large_values(client):
    keys = b" ".join(b"%0100d" % i for i in range(100000))
    value = b"v" * MIB
    client.talk(store(b"large", value))
    assert client.talk(b"get %s large\r\n" % keys) == item(b"large", value) + END
    assert client.talk(b"get%s\r\n" % (b" large" * 100)).count(b"VALUE") == 100


NEIGHBOURS = [b"config", b"memcached", b"memcached.", b"memcached0", b"zone"]


@pytest.mark.parametrize("delay", [b"", b" 1000"])
def test_flush_all_touches_only_the_prefix(node, client, delay):
    own = node.client()
    before = [done(own.put(key, b"v")).revision for key in NEIGHBOURS]
    client.talk(b"".join(store(b"k%d" % i, b"v", more=b" noreply") for i in range(300)) +
                store(b"short", b"v", ttl=500))
    set_setting(node, "work-limit", 200)
    try:
        # The connection's thread learns the setting a moment later.
        wait_until(lambda: client.talk(b"flush_all%s\r\n" % delay) == b"OK\r\n", "it is flushed")
    finally:
        set_setting(node, "work-limit", 100000)
    assert [done(own.get(key)).get.kv.mod_revision for key in NEIGHBOURS] == before
    times = client.talk(b"".join(b"mg k%d t q\r\n" % i for i in range(300)) + b"mg short t q\r\n")
    left = [math.ceil(int(line.removeprefix(b"HD t")) / 500) * 500 for line in times.splitlines()]
    assert left == ([1000] * 300 + [500] if delay else [])


def test_stats_count_the_commands(client):
    assert client.talk(b"stats reset\r\n") == b"RESET\r\n"
    client.talk(store(b"k", b"1") + b"get k x y\r\nincr k 1\r\ndelete x\r\n" +
                store(b"k", b"", b"cas", more=b" 1"))
    wanted = {"cmd_get": "3", "get_hits": "1", "get_misses": "2", "cmd_set": "2", "incr_hits": "1",
              "delete_misses": "1", "cas_badval": "1", "cas_hits": "0"}
    assert {name: value for name, value in client.stats().items() if name in wanted} == wanted


def test_a_full_cache_takes_sets_and_keeps_what_is_read(tmp_path):
    value = b"v" * 8000
    hot = [b"hot%d" % i for i in range(10)]
    with Cluster(tmp_path, nodes=1) as cluster, connect(cluster.leader()) as client:
        node = cluster.leader()
        wait_until(lambda: client.stats(b"settings")["evictions"] == "on", "the cache evicts")
        set_setting(node, "data-limit", 4 * MIB)
        done(node.client().put(b"config", value))
        client.talk(b"".join(store(key, value) for key in hot))
        for first in range(0, 2000, 20):
            sets = b"".join(store(b"cold%d" % i, value) for i in range(first, first + 20))
            assert client.talk(sets) == STORED * 20
            assert client.talk(b"get %s\r\n" % b" ".join(hot)).count(b"VALUE") == len(hot)
        assert client.talk(b"mg cold0\r\nmg cold1999\r\n") == b"EN\r\nHD\r\n"
        done(node.client().get(b"config"))
        wait_until(lambda: int(client.stats()["evictions"]) > 1000, "stats show the evictions")


# ---------------------------------------------------------------- users


@pytest.fixture(scope="module")
def guarded(tmp_path_factory, ca):
    options = ["--net-threads=2", "--tls=allow", f"--tls-ca={ca.cert}", *ca.node().options(),
               "--memcached-prefix=c/"]
    with Cluster(tmp_path_factory.mktemp("users"), nodes=1, options=options) as cluster:
        node = cluster.leader()
        admin = node.admin()
        done(admin.put(b"c/secret", b"hidden"))
        set_user(admin, "app", password=PASSWORD, by_certificate=True, grants=grants(b"c/app:"))
        switch_on(node, admin)
        yield node


def log_in(node, name, password=PASSWORD):
    client = connect(node)
    assert client.call(store(b"auth", name + b" " + password)) == STORED
    return client


def audited(node, pattern):
    wait_until(lambda: re.search(pattern, node.log.read_text()), f"the audit log has {pattern}")


def test_without_a_login_nothing_is_served(guarded):
    commands = [b"get secret\r\n", b"mg secret v\r\n", b"stats\r\n", b"version\r\n", b"mn\r\n",
                b"flush_all\r\n", b"delete secret\r\n", b"nothing\r\n", store(b"k", b"v", b"add"),
                store(b"k", b"v" * MIB)]
    with connect(guarded) as client:
        assert [client.call(command) for command in commands] == [UNAUTHENTICATED] * len(commands)
        assert client.call(store(b"k", b"app")) == (
            b"CLIENT_ERROR bad authentication token format\r\n")
        assert client.call(store(b"k", b"app wrong")) == b"CLIENT_ERROR authentication failure\r\n"
        assert client.call(b"get " + b"k " * 10000) == b"CLIENT_ERROR line too long\r\n"
    audited(guarded, "protocol=memcached.*code=UNAUTHENTICATED")


def test_a_flood_of_a_stranger_ends_its_connection(guarded):
    with connect(guarded) as client:
        client.send(b"mn\n" + b"\n" * 50000)
        answers = client.file.read()
    assert answers.count(UNAUTHENTICATED) < 50000 and b"SERVER_ERROR log in first" in answers


def test_a_password_is_not_kept(guarded):
    password = b"with spaces " + os.urandom(12).hex().encode()
    set_user(guarded.admin(), "brief", password=password)
    with log_in(guarded, b"brief", password) as client:
        assert client.talk(b"") == b""
        if not SANITIZE:
            assert not any(password in part for part in memory_of(guarded.process))


def test_rights_apply_to_each_command_of_a_pipeline(guarded):
    with log_in(guarded, b"app") as client:
        commands = [store(b"app:k", b"1"), b"mg app:k v\r\n", b"get secret\r\n",
                    store(b"secret", b""), b"incr app:k 1\r\n",
                    b"get app:k%s\r\n" % (b" secret" * 2000), b"flush_all\r\n",
                    b"flush_all 9\r\n", b"stats reset\r\n", b"mg app:k v\r\n"]
        denied = b"CLIENT_ERROR access denied"
        assert [line.split(b":")[0] for line in client.talk(b"".join(commands)).splitlines()] == [
            b"STORED", b"VA 1", b"1", denied, denied, b"2", *[denied] * 4, b"VA 1", b"2"]
    audited(guarded, 'user="?app.*protocol=memcached.*code=PERMISSION')


def test_a_certificate_logs_in(guarded, ca):
    with connect(guarded, client_context(ca, ca.user("app"))) as client:
        assert client.talk(store(b"app:t", b"app x") + b"get app:t\r\n") == (
            STORED + item(b"app:t", b"app x") + END)
    with connect(guarded, client_context(ca, ca.user("unknown"))) as client:
        assert client.call(b"get app:t\r\n") == UNAUTHENTICATED


def test_a_login_that_has_ended_ends_the_connection(guarded):
    admin = guarded.admin()
    set_user(admin, "gone", password=PASSWORD, grants=grants(b"c/"))
    with log_in(guarded, b"gone") as client:
        set_user(admin, "gone", logout=True)
        assert client.call(store(b"k", b"gone " + PASSWORD)).startswith(b"SERVER_ERROR this login")
        read_to_end(client.socket)


def test_a_dump_has_only_the_keys_that_the_user_may_read(guarded):
    with log_in(guarded, b"app") as client:
        client.talk(store(b"app:listed", b""))
        for command in b"lru_crawler metadump all", b"lru_crawler mgdump 1", b"stats cachedump 1 0":
            lines = client.talk(command + b"\r\n").splitlines()[:-1]
            assert any(b"listed" in line for line in lines)
            assert all(re.match(rb"(key=|mg |ITEM )app(:|%3A)", line) for line in lines)
    with connect(guarded) as stranger:
        stranger.send(b"lru_crawler metadump all\r\n")
        assert stranger.file.read() == UNAUTHENTICATED


@pytest.mark.parametrize("rate", [{"requests_per_s": 1}, {"bytes_per_s": 50000}])
def test_a_rate_delays_the_pieces_of_a_dump(guarded, rate):
    """The last key is written after the dump has begun, and before its last piece is read."""
    name = next(iter(rate))
    prefix = f"app:{name}:".encode()
    set_user(guarded.admin(), name, password=PASSWORD, grants=grants(b"c/" + prefix), **rate)
    with log_in(guarded, name.encode()) as slow, log_in(guarded, b"app") as client:
        client.talk(b"".join(store(prefix + b"%d" % i, b"", more=b" noreply") for i in range(4000)))
        assert slow.call(b"lru_crawler mgdump all\r\n").startswith(b"mg app:")
        for _ in range(20):
            assert client.call(store(b"app:other", b"")) == STORED
        assert client.call(store(prefix + b"last", b"")) == STORED
        assert list(iter(slow.read, b"EN\r\n"))[3999:] == [b"mg %slast\r\n" % prefix]


def test_a_rate_delays_and_a_quota_refuses(guarded):
    admin = guarded.admin()
    set_user(admin, "slow", password=PASSWORD, grants=grants(b"c/"), requests_per_s=1)
    set_quota(admin, b"c/app:q", bytes=1000)
    with log_in(guarded, b"slow") as slow, log_in(guarded, b"app") as client:
        slow.send(b"".join(store(b"app:r%d" % i, b"v") for i in range(500)))
        assert [slow.read(), slow.read()] == [STORED] * 2
        assert client.talk(b"mg app:r499\r\n") == b"EN\r\n"
        assert client.talk(store(b"app:q", b"") + store(b"app:q", b"v" * 1000)) == (
            STORED + b"SERVER_ERROR out of memory storing object\r\n")


# ---------------------------------------------------------------- users of the binary protocol


def log_in_by_sasl(node, name, password=PASSWORD, context=None):
    client = Binary(dial(node.ports["client"], context))
    assert client.call(sasl(name, password)).value == b"Authenticated"
    return client


def test_a_binary_stranger_may_only_log_in(guarded):
    wrong = [sasl(b"app", b"wrong"), sasl(b"app", PASSWORD, acts_as=b"root"),
             packet(Op.SASL_AUTH, b"PLAIN"), packet(Op.SASL_AUTH, b"CRAM-MD5")]
    with Binary(dial(guarded.ports["client"])) as client:
        assert client.call(packet(Op.VERSION)).value == b"1.6.18"
        assert client.call(packet(Op.SASL_LIST)).value == b"PLAIN"
        assert [client.call(command).status for command in wrong] == [DENIED] * len(wrong)
        assert client.statuses(sasl(b"app", PASSWORD) + put(b"app:b", b"")) == [OK, OK]
    # The node does not wait for the large bodies.
    for command in (packet(Op.GETQ, b"secret"), packet(Op.STAT), packet(0xff),
                    put(b"k", bytes(MIB), Op.REPLACE), sasl(b"app", bytes(MIB))):
        with Binary(dial(guarded.ports["client"])) as client:
            assert client.statuses(command[:100]) == [DENIED, None]
    audited(guarded, "protocol=memcached code=UNAUTHENTICATED command=replace")


def test_binary_commands_meet_rights_rates_and_quotas(guarded):
    admin = guarded.admin()
    set_user(admin, "paced", password=PASSWORD, grants=grants(b"c/"), requests_per_s=1)
    set_quota(admin, b"c/app:full", bytes=1000)
    denied = [packet(Op.GET, b"secret"), put(b"secret", b"", Op.SETQ), packet(Op.FLUSHQ),
              packet(Op.TOUCH, b"secret", extras=bytes(4)), packet(Op.STAT, b"reset")]
    with log_in_by_sasl(guarded, b"paced") as slow, log_in_by_sasl(guarded, b"app") as client:
        assert client.statuses(put(b"app:b", b"").join(denied)) == [DENIED, OK] * 4 + [DENIED]
        assert client.statuses(put(b"app:full", bytes(1000), Op.SETQ)) == [NO_MEMORY]
        slow.send(b"".join(put(b"app:p%d" % i, b"v") for i in range(500)))
        assert slow.read().status == OK
        assert client.talk(packet(Op.GETQ, b"app:p499")) == []


@pytest.mark.parametrize("before", [0, 50])
def test_no_value_follows_the_error_of_a_quiet_get(guarded, before):
    """Dalli would return it for the key of its next get."""
    hit, denied = packet(Op.GETKQ, b"app:b"), packet(Op.GETKQ, b"secret")
    with log_in_by_sasl(guarded, b"app") as client:
        commands = put(b"app:b", bytes(MIB), Op.SETQ) + hit * before + (denied + hit) * 20
        assert client.statuses(commands) == [OK] * before + [DENIED, None]


def test_binary_logins_within_tls(guarded, ca):
    admin = guarded.admin()
    password = os.urandom(12).hex().encode()
    set_user(admin, "sealed", password=password, grants=grants(b"c/"))
    context = client_context(ca, ca.user("app"))
    with Binary(dial(guarded.ports["client"], context)) as client:
        assert client.statuses(put(b"app:b", b"") + packet(Op.GET, b"secret")) == [OK, DENIED]
    with log_in_by_sasl(guarded, b"sealed", password, context) as client:
        assert client.call(packet(Op.GET, b"secret")).value == b"hidden"
        if not SANITIZE:
            assert not any(password in part for part in memory_of(guarded.process))
        set_user(admin, "sealed", logout=True)
        ended = client.call(packet(Op.GETK, b"secret", opaque=5))
        assert ended[:3] == (Op.GETK, TEMPORARY, 5) and b"login has ended" in ended.value
        read_to_end(client.socket)
