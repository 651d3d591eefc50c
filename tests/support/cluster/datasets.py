"""Seven kinds of data as Redis commands, for measurements of memory."""

import random
import socket
import threading
from typing import Callable, NamedTuple

SESSION = (b'{"user":%07d,"token":"%016x","seen":%010d,"role":"user","theme":"dark",'
           b'"ok":true}')


class Typical:
    """Numbered names, small numbers, and values of JSON with a random token."""

    def __init__(self):
        self.random = random.Random(1)

    def name(self, form, number):
        return form % number

    def value(self, number):
        return SESSION % (number, self.random.getrandbits(64), 1700000000 + number // 100)

    def number(self, small):
        return b"%d" % small


class Random(Typical):
    """Random bytes of the same sizes, and random numbers of 48 bits."""

    def name(self, form, number):
        return self.random.randbytes(len(form % number))

    def value(self, number):
        return self.random.randbytes(100)

    def number(self, small):
        return b"%d" % self.random.getrandbits(48)


def hash_item(data, i):
    words = [data.name(b"user:%011d", i)]
    for field in range(10):
        words += data.name(b"field%d", field), data.name(b"v%07d", i * 10 + field)
    return words


def stream_item(data, i):
    return (data.name(b"sensor", ()), data.name(b"%d", 1000 + i % 1000),
            data.name(b"reading", ()), data.name(b"2%.2f", i * 7919 % 997 / 100))


class Row(NamedTuple):
    title: str
    items: int
    command: bytes
    item: Callable  # returns the words that follow the command
    is_variadic: bool = False


ROWS = {
    "counters": Row("2 M counters, keys of 16 bytes", 2000000, b"INCRBY",
                    lambda data, i: (data.name(b"counter:%08d", i), data.number(1 + i % 1000))),
    "expiring": Row("1 M values of 100 bytes with an expiry", 1000000, b"SETEX",
                    lambda data, i: (data.name(b"session:%012d", i), b"86400", data.value(i))),
    "hashes": Row("300,000 hashes of 10 short fields", 300000, b"HSET", hash_item),
    "list": Row("a list of 2 M elements of 100 bytes", 2000000, b"RPUSH list",
                lambda data, i: (data.value(i),), True),
    "zset": Row("a sorted set of 2 M short members", 2000000, b"ZADD zset",
                lambda data, i: (data.number(i * 7919 % 1000003), data.name(b"member:%07d", i)),
                True),
    "set": Row("a set of 2 M short members", 2000000, b"SADD set",
               lambda data, i: (data.name(b"member:%07d", i),), True),
    "stream": Row("a stream of 1 M entries of two fields", 1000000, b"XADD stream *", stream_item),
}


def commands(row, data, items, per_command=100):
    """Returns the commands that add so many items, as RESP."""
    step, head = per_command if row.is_variadic else 1, row.command.split()
    packed = bytearray()
    for first in range(0, items, step):
        words = head.copy()
        for i in range(first, min(first + step, items)):
            words += row.item(data, i)
        packed += b"*%d\r\n" % len(words)
        for word in words:
            packed += b"$%d\r\n%b\r\n" % (len(word), word)
    return packed


def send(address, packed):
    """Sends the commands in one pipeline. Returns the lines of all errors."""
    replies = bytearray()
    with socket.create_connection(address, timeout=120) as connection:
        writer = threading.Thread(target=connection.sendall, args=[packed + b"PING\r\n"])
        writer.start()
        while not replies.endswith(b"+PONG\r\n"):
            if not (part := connection.recv(1 << 20)):
                raise ConnectionError(f"closed after {bytes(replies[-200:])}")
            replies += part
        writer.join()
    return [rest.partition(b"\r")[0] for rest in (b"\n" + replies).split(b"\n-")[1:]]
