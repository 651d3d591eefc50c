"""Random pipelines of memcached's commands, which kvd must answer with the same bytes as memcached.

The differences of docs/guide/memcached.md are avoided or masked:
- cas ids are other numbers, and kvd gives a new one for a touch or a win;
- memcached pads a number that has become shorter, so numbers are read by `incr` alone;
- memcached loses the T of an `ma` that makes its number longer, so `ma` has no T;
- memcached takes the marks X and Z off at an append, so marked items get none;
- the two clocks tick at other moments, so times are rounded.
"""

import base64
import random
import re
from collections.abc import Callable

from memcached import Memcached, store

STRINGS = [b"s0", b"s1", b"s" * 250]
MARKED = [b"m0", b"m1"]
NUMBERS = [b"n0", b"n1"]
BINARY = base64.b64encode(b"b \r\n\0\xff!")
CURRENT = b"<cas of %s>"
TTLS = [0, 0, 10000, 20000, 30000]
DELTAS = [0, 1, 7, 1000, 2**63, 2**64 - 1]


class Pipeline:
    def __init__(self, draw: random.Random) -> None:
        self.draw = draw
        self.touched: set[bytes] = set()
        kinds: list[Callable[[], bytes]] = [
            self.get, self.get, self.gat, self.set, self.set, self.append, self.cas, self.delete,
            self.touch, self.set_number, self.add, self.mg, self.mg, self.mg, self.ms, self.ms,
            self.md, self.ma, self.ma, self.binary, self.rare]
        self.commands = [draw.choice(kinds)() for _ in range(draw.choice([1, 3, 10, 40]))]

    def key(self, keys: list[bytes] = STRINGS + MARKED) -> bytes:
        return self.draw.choice(keys)

    def value(self) -> bytes:
        size = self.draw.choice([0, 1, 5, 5, 100, 100, 20000])
        return (b"v" + self.draw.randbytes(size))[:size].replace(b"<", b">")

    def ttl(self) -> int:
        return -1 if self.draw.random() < 0.05 else self.draw.choice(TTLS)

    def noreply(self) -> bytes:
        return self.draw.choice([b"", b"", b"", b" noreply"])

    def cas_id(self, key: bytes) -> bytes:
        """The id before the pipeline, an older one, or one that no item has yet."""
        current = [CURRENT % key] * 3 if key not in self.touched else []
        return self.draw.choice([*current, b"0", b"1", b"%d" % 2**62])

    def flags(self, *some: bytes) -> bytes:
        chosen = [flag for flag in (*some, b"k", b"q", b"Oopaque") if self.draw.random() < 0.35]
        self.draw.shuffle(chosen)
        return b"".join(b" " + flag for flag in chosen)

    def get(self) -> bytes:
        keys = [self.key() for _ in range(self.draw.choice([1, 1, 2, 30]))]
        return b"%s %s\r\n" % (self.draw.choice([b"get", b"gets"]), b" ".join(keys))

    def gat(self) -> bytes:
        keys = [self.key() for _ in range(self.draw.choice([1, 3]))]
        self.touched.update(keys)
        return b"%s %d %s\r\n" % (self.draw.choice([b"gat", b"gats"]), self.ttl(), b" ".join(keys))

    def set(self) -> bytes:
        verb = self.draw.choice([b"set", b"set", b"add", b"replace"])
        flags = self.draw.choice([0, 1, 2**32 - 1])
        return store(self.key(), self.value(), verb, flags, self.ttl(), self.noreply())

    def append(self) -> bytes:
        verb = self.draw.choice([b"append", b"prepend"])
        return store(self.key(STRINGS), self.value(), verb, 9, 9, self.noreply())

    def cas(self) -> bytes:
        key = self.key()
        more = b" " + self.cas_id(key) + self.noreply()
        return store(key, self.value(), b"cas", 3, self.ttl(), more)

    def delete(self) -> bytes:
        return b"delete %s%s\r\n" % (self.key(STRINGS + MARKED + NUMBERS), self.noreply())

    def touch(self) -> bytes:
        key = self.key(STRINGS + MARKED + NUMBERS)
        self.touched.add(key)
        return b"touch %s %d%s\r\n" % (key, self.ttl(), self.noreply())

    def set_number(self) -> bytes:
        number = self.draw.choice([b"0", b"007", b"12 ", b"%d" % (2**64 - 2), b"-1", b"x", b""])
        return store(self.key(NUMBERS), number, ttl=self.ttl())

    def add(self) -> bytes:
        verb, delta = self.draw.choice([b"incr", b"decr"]), self.draw.choice(DELTAS)
        return b"%s %s %d%s\r\n" % (verb, self.key(NUMBERS + [b"s0"]), delta, self.noreply())

    def mg(self) -> bytes:
        key = self.key()
        self.touched.add(key)
        wins = [b"N10000", b"R25000"] if key in MARKED else []
        touch = b"T%d" % self.draw.choice(TTLS)
        return b"mg %s%s\r\n" % (key, self.flags(b"v", b"c", b"f", b"s", b"t", b"u", touch, *wins))

    def ms(self) -> bytes:
        key, value = self.key(), self.value()
        mode = self.draw.choice(b"SER" if key in MARKED else b"SERAP")
        flags = self.flags(b"c", b"F77", b"T%d" % self.ttl(), b"M%c" % mode,
                           b"C" + self.cas_id(key), *[b"I"] * (key in MARKED))
        return b"ms %s %d%s\r\n%s\r\n" % (key, len(value), flags, value)

    def md(self) -> bytes:
        key = self.key()
        stale = b" I" if key in MARKED and self.draw.random() < 0.7 else b""
        flags = self.flags(b"C" + self.cas_id(key), b"T%d" % self.ttl())
        return b"md %s%s%s\r\n" % (key, stale, flags)

    def ma(self) -> bytes:
        key = self.key(NUMBERS)
        flags = self.flags(b"v", b"c", b"t", b"N10000", b"J41", b"D%d" % self.draw.choice(DELTAS),
                           b"M%c" % self.draw.choice(b"I+D-"))
        return b"ma %s%s\r\n" % (key, flags)

    def binary(self) -> bytes:
        return self.draw.choice([b"ms %s 2 b k\r\nab\r\n", b"mg %s k b v\r\n",
                                 b"md %s b k\r\n"]) % BINARY

    def rare(self) -> bytes:
        return self.draw.choice([b"flush_all\r\n", b"verbosity 0\r\n", b"nothing\r\n", b"\r\n",
                                 b"get\r\n", b"mg s0 v v\r\n", b"delete s0 0\r\n"])

    def run(self, client: Memcached) -> list[bytes]:
        """The lines of the answers, masked."""
        text = b"".join(self.commands)
        for key in STRINGS + MARKED:
            if CURRENT % key in text:
                found = client.talk(b"gets %s\r\n" % key).split(b"\r\n")[0].split()
                text = text.replace(CURRENT % key, found[4] if len(found) > 4 else b"1")
        client.send(text + b"mn\r\n")
        return [masked(answer) for answer in iter(client.read, b"MN\r\n")]


def masked(answer: bytes) -> bytes:
    line, _, value = answer.partition(b"\r\n")
    line = re.sub(rb"^(VALUE \S+ \d+ \d+) \d+$", rb"\1 CAS", line)
    line = re.sub(rb" c[1-9]\d*", b" cCAS", line)
    line = re.sub(rb" t(\d+)", lambda ttl: b" t%d" % round(int(ttl[1]), -4), line)
    return line + b"\r\n" + value
