"""The commands that list keys, and the tools that use them, beside memcached."""

import re
import socket
import subprocess
import time

import pytest

from kvcluster import HOST, kv, wait_until
from memcached import END, STORED, Memcached, item, memcached_server, memcached_tool, store
from usagecase import done

pytestmark = pytest.mark.cluster(nodes=1)
METADUMP = b"lru_crawler metadump all\r\n"
EXPIRY = int(time.time()) + 86400
ITEMS = [store(b"plain", b"v"), store(b"empty", b"", flags=2**32 - 1), store(b"k" * 250, b"long"),
         store(b"a/b:c%20d~e.f_g-h=\xc3\xa4\x7f", b"two\r\nlines", flags=7, ttl=EXPIRY),
         store(b"large", bytes(range(256)) * 2000, ttl=EXPIRY + 1), store(b"gone", b"v", ttl=-1)]
BINARY_KEY = b"ms YSBiAA== 1 b\r\nv\r\n"


def address(node):
    return f"{HOST}:{node.ports['client']}"


def connect(node):
    return Memcached(socket.create_connection((HOST, node.ports["client"])))


def listed(client, command):
    """Returns the lines with their ends, up to the last one. memcached takes no pipeline here."""
    client.send(command)
    return list(iter(client.read, END))


@pytest.fixture
def client(node):
    with connect(node) as client:
        assert client.talk(b"flush_all\r\n") == b"OK\r\n"
        yield client


@pytest.fixture
def reference(tmp_path):
    """Serves one dump. Its maintainer would keep the crawler busy."""
    with memcached_server(tmp_path, "-o", "no_lru_maintainer") as client:
        yield client


def test_a_metadump_has_the_keys_and_times_of_memcached(client, reference):
    def fields(server, classes):
        pattern = rb"key=(\S+) exp=(-?\d+) la=\d+ cas=\d+ fetch=no cls=\d+ size=\d+( flags=\d+)?\n"
        lines = listed(server, b"lru_crawler metadump %s\r\n" % classes)
        return sorted(re.fullmatch(pattern, line).group(1, 2) for line in lines)

    for server in client, reference:
        server.talk(b"".join(ITEMS) + BINARY_KEY)
    for classes in b"0", b"256", b"x", b"1,x":
        command = b"lru_crawler metadump %s\r\n" % classes
        assert client.call(command) == reference.call(command)
    expected = fields(reference, b"hash")
    assert len(expected) == 6
    for classes in b"all", b"hash", b"1", b"3,1,63":
        assert fields(client, classes) == expected
    assert fields(client, b"2,3") == []


def test_the_lines_of_a_dump_name_items(client):
    client.talk(b"".join(ITEMS) + BINARY_KEY)
    *gets, end = client.talk(b"lru_crawler mgdump all\r\n").split(b"\r\n")[:-1]
    assert end == b"EN" and len(gets) == 6 and b"mg YSBiAA== b" in gets
    shown = [re.search(rb" cas=(\d+) .* flags=(\d+)", line).groups()
             for line in listed(client, METADUMP)]
    assert [client.call(get + b" c f\r\n") for get in gets] == [
        b"HD c%s f%s\r\n" % pair for pair in shown]


def test_a_cachedump_has_the_sizes(node, client):
    client.talk(store(b"a", b"abc", ttl=EXPIRY) + store(b"b", b"") + BINARY_KEY)
    admin = node.admin()
    done(admin.call(counter_add=kv.CounterAdd(key=b"memcached/count", delta=-1234)))
    done(admin.call(set_add=kv.SetAdd(key=b"memcached/a-set", members=[b"m"])))
    for key in b"memcached/", b"memcached/" + b"k" * 251, b"memcached0":
        done(admin.put(key, b"no item"))
    lines = [b"ITEM a [3 b; %d s]\r\n" % EXPIRY, b"ITEM b [0 b; 0 s]\r\n",
             b"ITEM count [5 b; 0 s]\r\n"]
    assert listed(client, b"stats cachedump 1 0\r\n") == lines
    assert listed(client, b"stats cachedump 1 2\r\n") == lines[:2]
    wait_until(lambda: "items:1:number" in client.stats(b"items"), "tools find the class")
    keys = subprocess.check_output(["memcdump", f"--servers={address(node)}"], timeout=60)
    assert keys.split() == [b"a", b"b", b"count"]


def test_a_dump_of_memcached_tool_loads_again(node, client, reference, tmp_path):
    def dump(at):
        return sorted(re.split(rb"(?m)^(?=add )", memcached_tool(at, "dump")))

    for server in client, reference:
        server.talk(b"".join(ITEMS))
    commands = dump(address(node))
    assert commands == dump(tmp_path / "memcached.sock")
    assert client.talk(b"flush_all\r\n" + b"".join(commands)) == b"OK\r\n" + STORED * 5
    assert dump(address(node)) == commands


@pytest.mark.parametrize("words, shown", [
    ("keys", b"key=plain exp=-1"), ("keys 1", b"key=a%2Fb"), ("dump 1", b"two\r\nlines"),
    ("display", b"Item_Size"), ("stats", b"curr_items"), ("settings", b"maxbytes"),
    ("sizes", b"Count")])
def test_each_mode_of_memcached_tool_ends(node, client, words, shown):
    client.talk(b"".join(ITEMS))
    assert shown in memcached_tool(address(node), *words.split())


def fill(client, count, size=1):
    keys = [b"%0*d" % (size, i) for i in range(count)]
    client.talk(b"".join(store(key, b"", more=b" noreply") for key in keys))
    return sorted(keys)


def test_a_dump_in_pieces_keeps_its_place_in_a_pipeline(node, client):
    keys = fill(client, 3 * 1024)
    with connect(node) as other:
        other.send(store(b"z", b"v") + b"get z\r\nlru_crawler mgdump all\r\ndelete z\r\n")
        other.socket.shutdown(socket.SHUT_WR)
        lines = b"".join(b"mg %s\r\n" % key for key in [*keys, b"z"])
        assert other.file.read() == (
            STORED + item(b"z", b"v") + END + lines + b"EN\r\nDELETED\r\n")
    assert len(listed(client, b"stats cachedump 1 2000\r\n")) == 2000


def test_a_dump_waits_for_its_reader(node, client):
    """The lines exceed the buffers of the sockets, so the node reads the last key only later."""
    def sent_bytes():
        return int(client.stats()["bytes_written"])

    keys = fill(client, 40000, size=250)
    with connect(node) as slow:
        before = sent_bytes()
        slow.send(METADUMP)
        wait_until(lambda: sent_bytes() > before + 1000000, "the dump has begun")
        for _ in range(100):
            assert client.call(store(b"last", b"")) == STORED
        assert client.call(store(b"late", b"")) == STORED
        found = [line.split()[0] for line in iter(slow.read, END)]
    assert found == [b"key=" + key for key in [*keys, b"last", b"late"]]


def test_a_piece_may_end_at_the_longest_key(node, client):
    """Other protocols have longer keys than Memcached."""
    client.talk(store(b"a", b"") + store(b"c", b""))
    longest = b"memcached/b".ljust(32776, b"\xff")
    done(node.admin().put(longest, b"no item"))
    assert listed(client, b"stats cachedump 1 2\r\n") == [
        b"ITEM a [0 b; 0 s]\r\n", b"ITEM c [0 b; 0 s]\r\n"]
    assert client.talk(b"flush_all\r\nget a c\r\n") == b"OK\r\n" + END
