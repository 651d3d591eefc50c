"""The cases of Memcached: each command of the text protocol, alone and in a pipeline."""

import functools
import re
from collections.abc import Iterator

from kvcluster import MIB, ROOT
from memcached import Memcached, store

from whole.judge import LOWERED, Answer, Case

COUNT = 150
BIG = b"v" * 70_000
# Each 1,024 keys are a request of their own, as in a pipeline. The first ones are absent.
KEYS = b" ".join([b"a"] * 1024 + [b"k%d" % i for i in range(COUNT)])
COMMANDS = [
    *(store(b"large", BIG, verb) for verb in (b"set", b"replace", b"append", b"prepend")),
    store(b"new", BIG, b"add"),
    store(b"large", BIG, b"cas", more=b" 1"),
    b"ms large %d\r\n%b\r\n" % (len(BIG), BIG),
    *(b"%b %b\r\n" % (verb, keys) for verb in (b"get", b"gets", b"gat 1000", b"gats 1000")
      for keys in (b"large", KEYS[2048:], KEYS)),
    b"mg large v\r\n", b"mg large v T1000\r\n", b"mg new v N1000\r\n", b"touch large 1000\r\n",
    b"incr n 1\r\n", b"decr n 1\r\n", b"ma n v\r\n", b"ma new N1000 v\r\n",
    b"delete large\r\n", b"md large\r\n", b"flush_all\r\n",
]
# These name no item, or show what the server keeps about one.
OTHERS = {"mn", "me", "lru_crawler", "version", "stats", "verbosity", "quit"}
ERROR = re.compile(rb"^(SERVER_|CLIENT_)?ERROR", re.M)


def send(client: Memcached, commands: bytes) -> Answer:
    answer = re.sub(rb"(?m)^(VALUE \S+ \d+ \d+) \d+", rb"\1", client.talk(commands))
    errors = len(ERROR.findall(answer))
    return Answer((errors, len(answer), hash(answer)), errors > 0)


def fill(client: Memcached, value: bytes = b"v" * 600) -> None:
    items = [store(b"k%d" % i, value) for i in range(COUNT)]
    client.talk(b"".join([b"delete new\r\n", store(b"large", BIG), store(b"n", b"9"), *items]))


def cases_of(ours, theirs, limit: str, command: bytes, restore=fill) -> Iterator[Case]:
    def ask_peer(sent: bytes) -> list[Answer]:
        """Memcached has a limit for values too. A refused set deletes the item there."""
        if limit == "value-limit":
            sent = sent.replace(b" %d" % len(BIG), b" %d" % (2 * MIB)).replace(BIG, b"v" * 2 * MIB)
        answer = send(theirs, sent)
        restore(theirs)
        return [answer]

    reads = command.startswith(b"get") or command == b"mg large v\r\n"
    last = command.split()[1 if command.startswith(b"mg") else -1]
    pipeline = b"delete absent\r\nget absent\r\n" + command + b"delete %b\r\n" % last * reads
    for place, sent in ("alone", command), ("pipeline", pipeline):
        yield Case(f"{command[:30]!r} ({len(command)})", limit, place,
                   functools.partial(send, ours, sent), functools.partial(restore, ours),
                   functools.partial(ask_peer, sent), (sent, limit == "value-limit"))


def lowered(ours: Memcached, theirs: Memcached) -> Iterator[Case]:
    table = (ROOT / "server/api/memcached/commands/read.c").read_text()
    rows = set(re.findall(r'^ +\{(?:ROW|STORE)\("(\w+)"', table, re.M))
    assert {command.split()[0].decode() for command in COMMANDS} | OTHERS == rows
    for client in ours, theirs:
        fill(client)
    for limit in LOWERED:
        for command in COMMANDS:
            yield from cases_of(ours, theirs, limit, command)


def fixed(ours: Memcached, theirs: Memcached) -> Iterator[Case]:
    yield from cases_of(ours, theirs, "key", b"touch %b 1000\r\n" % (b"k" * 251))
    yield from cases_of(ours, theirs, "value", store(b"large", b"v" * (8 * MIB + 1), b"replace"))


def large(ours: Memcached, theirs: Memcached) -> Iterator[Case]:
    fill_large = functools.partial(fill, value=b"v" * 140_000)
    for client in ours, theirs:
        fill_large(client)
    yield from cases_of(ours, theirs, "get", b"get%b\r\n" % (b" k0" * 1000), fill_large)
    yield from cases_of(ours, theirs, "gat", b"gat 1000 %b\r\n" % KEYS[2048:], fill_large)
