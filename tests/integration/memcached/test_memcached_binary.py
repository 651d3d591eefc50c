"""The binary protocol beside memcached's. Its tests of users are in test_memcached.py."""

import itertools
import random
import socket
import struct

import pytest

from chance import seeds
from kvcluster import MIB
from memcached import END, Memcached, item, memcached_server, store
from memcached_binary import HEADER, NOT_FOUND, OK, TOO_LARGE, Binary, Op, packet, put
from tls_clients import dial

pytestmark = [pytest.mark.cluster(nodes=1), pytest.mark.also_without_threads]

STRINGS = [b"s", b"s" * 250, b"\0 \r\n\xff"]
# Memcached pads a number that has become shorter, so no get reads these.
NUMBERS = [b"n0", b"n1"]
GETS = [Op.GET, Op.GETQ, Op.GETK, Op.GETKQ]
TOUCHES = [Op.TOUCH, Op.GAT, Op.GATQ, Op.GATK, Op.GATKQ]
STORES = [Op.SET, Op.SETQ, Op.ADD, Op.ADDQ, Op.REPLACE, Op.REPLACEQ]
APPENDS = [Op.APPEND, Op.APPENDQ, Op.PREPEND, Op.PREPENDQ]
SUMS = [Op.INCR, Op.INCRQ, Op.DECR, Op.DECRQ]
WRONG_CAS = 2**62
PAST = 30 * 86400 + 1


@pytest.fixture
def client(node):
    with Binary(dial(node.ports["client"])) as client:
        # These first bytes are also those of a hello of kvd's own protocol.
        assert client.call(packet(Op.FLUSH, extras=bytes(4))).status == OK
        yield client


@pytest.fixture(scope="module")
def dial_reference(tmp_path_factory):
    with memcached_server(tmp_path_factory.mktemp("mc")) as first:

        def connect():
            connection = socket.socket(socket.AF_UNIX)
            connection.connect(first.socket.getpeername())
            return Binary(connection)

        yield connect


def masked(responses):
    """The cas ids are other numbers. All other bytes are compared."""
    return [each and each._replace(cas=each.cas != 0) for each in responses]


def draw_command(draw):
    """Returns opcode, key, value and extras."""
    string, number = draw.choice(STRINGS), draw.choice(NUMBERS)
    value = b"x" + draw.randbytes(draw.choice([0, 5, 5000]))
    ttl = struct.pack(">I", draw.choice([0, 10000, 2**31 - 1]))
    stored = draw.randbytes(4) + ttl
    amounts = struct.pack(">QQ", *draw.choices([0, 1, 7, 2**63, 2**64 - 1], k=2))
    opcodes, *rest = draw.choice(
        [
            (GETS, string),
            (TOUCHES, string, b"", ttl),
            (STORES, string, draw.choice([value, b""]), stored),
            (STORES, number, draw.choice([b"5", b"18446744073709551615", b"x"]), stored),
            (APPENDS, string, draw.choice([value, b""])),
            (SUMS, number, b"", amounts + draw.choice([ttl, b"\xff" * 4])),
            ([Op.DELETE, Op.DELETEQ], draw.choice([string, number])),
        ]
        * 5
        + [([Op.NOOP, Op.FLUSH, Op.FLUSHQ, Op.SASL_LIST, 0xFF], b"")]
    )
    return draw.choice(opcodes), *rest


def run_pipeline(server, seed):
    """The first command may have the cas id of its item."""
    draw = random.Random(seed)
    commands = [draw_command(draw) for _ in range(draw.choice([1, 1, 3, 10, 40]))]
    ids = [draw.choice([0, 0, 0, WRONG_CAS]) for _ in commands]
    if (key := commands[0][1]) and draw.random() < 0.7:
        ids[0] = server.call(packet(Op.GET, key)).cas
    packets = [packet(*command, cas=ids[i], opaque=i) for i, command in enumerate(commands)]
    return masked(server.talk(b"".join(packets)))


@pytest.mark.parametrize("seed", seeds(3, 60))
def test_random_pipelines_are_answered_as_by_memcached(client, dial_reference, seed):
    with dial_reference() as reference:
        reference.call(packet(Op.FLUSH))
        for name in (f"{seed}/{i}" for i in range(200)):
            assert run_pipeline(client, name) == run_pipeline(reference, name), name


def shapes():
    """Each opcode with each layout of a body, except where memcached loses its place."""
    for opcode, key, value, extras in itertools.product(
        [*Op, 0xFF], [b"", b"k", b"k" * 251], [b"", b"1"], [0, 4, 8, 20]
    ):
        skips_too_much = opcode in (Op.VERBOSITY, Op.UNUSED, 0xFF) and (key or extras)
        skips_too_little = opcode in (*TOUCHES, Op.STAT) and value
        is_own = opcode in (Op.STAT, Op.VERSION) and not (key or value or extras)
        if not (skips_too_much or skips_too_little or is_own):
            yield packet(opcode, key, value, bytes(extras), opaque=7)
    yield HEADER.pack(0x80, Op.SET, 3, 8, 0, 0, 10, 7, 0) + bytes(11)
    yield b"\x81" + packet(Op.NOOP)[1:]


def test_each_shape_of_a_packet_is_answered_as_by_memcached(node, client, dial_reference):
    with dial_reference() as reference:
        reference.call(packet(Op.FLUSH))
    for shape in shapes():
        with Binary(dial(node.ports["client"])) as ours, dial_reference() as theirs:
            assert ours.talk(b"") == theirs.talk(b"")
            assert masked(ours.talk(shape)) == masked(theirs.talk(shape)), shape


def test_both_protocols_have_the_same_items_and_statistics(node, client):
    with Memcached(dial(node.ports["client"])) as text:
        assert client.stats(b"reset") == client.stats(b"slabs") == {}
        cas = client.call(put(b"k", b"v", flags=7, ttl=1000)).cas
        assert text.talk(b"get k\r\nmg k c\r\n") == item(b"k", b"v", 7) + END + b"HD c%d\r\n" % cas
        text.talk(store(b"t", b"w", flags=9))
        assert client.call(packet(Op.GETK, b"t"))[-3:] == (b"\0\0\0\x09", b"t", b"w")
        assert client.stats().keys() == text.stats().keys()
        assert (client.stats()["get_hits"], client.stats()["cmd_set"]) == ("3", "2")
        assert client.stats(b"settings") == text.stats(b"settings")


def test_each_exptime_reaches_the_item(node, client):
    with Memcached(dial(node.ports["client"])) as text:
        for command, ttl in [
            (packet(Op.INCR, b"k", extras=struct.pack(">QQI", 1, 5, 5000)), 5000),
            (put(b"k", b"v", ttl=4000), 4000),
            (packet(Op.TOUCH, b"k", extras=struct.pack(">I", 3000)), 3000),
            (packet(Op.FLUSH, extras=struct.pack(">I", 2000)), 2000),
        ]:
            response = client.call(command)
            _, left, cas = text.talk(b"mg k t c\r\n").split()
            assert ttl - 90 < int(left[1:]) <= ttl + 1
            assert response.cas == (0 if response.opcode == Op.FLUSH else int(cas[1:]))
    assert client.statuses(put(b"k", b"v", ttl=PAST) + packet(Op.GET, b"k")) == [OK, NOT_FOUND]


def test_the_largest_value_is_served_and_a_larger_one_skipped(client):
    value = b"v" * int(client.stats(b"settings")["item_size_max"])
    get = packet(Op.GET, b"k")
    assert client.statuses(put(b"k", value) + put(b"k", value + b"x", Op.ADDQ)) == [OK, TOO_LARGE]
    assert client.call(get).value == value
    assert client.statuses(packet(Op.TOUCH, b"k", extras=bytes(4))) == [OK]
    assert client.statuses(put(b"k", bytes(30 * MIB), Op.SETQ) + get) == [TOO_LARGE, NOT_FOUND]
