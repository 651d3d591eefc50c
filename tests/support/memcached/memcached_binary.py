"""A client of memcached's binary protocol that shows every field."""

import enum
import struct
from typing import NamedTuple

from memcached import Memcached

HEADER = struct.Struct(">BBHBBHIIQ")
LAST_OPAQUE = 0xFFFFFFFF

Op = enum.IntEnum(
    "Op",
    "GET SET ADD REPLACE DELETE INCR DECR QUIT FLUSH GETQ NOOP VERSION GETK GETKQ APPEND PREPEND "
    "STAT SETQ ADDQ REPLACEQ DELETEQ INCRQ DECRQ QUITQ FLUSHQ APPENDQ PREPENDQ VERBOSITY TOUCH GAT "
    "GATQ UNUSED SASL_LIST SASL_AUTH SASL_STEP GATK GATKQ",
    start=0,
)
OK, NOT_FOUND, TOO_LARGE, DENIED, NO_MEMORY, TEMPORARY = 0, 1, 3, 0x20, 0x82, 0x86


class Response(NamedTuple):
    opcode: int
    status: int
    opaque: int
    cas: int
    extras: bytes
    key: bytes
    value: bytes


def packet(opcode, key=b"", value=b"", extras=b"", *, cas=0, opaque=0) -> bytes:
    body = extras + key + value
    return HEADER.pack(0x80, opcode, len(key), len(extras), 0, 0, len(body), opaque, cas) + body


def put(key, value, opcode=Op.SET, flags=0, ttl=0) -> bytes:
    return packet(opcode, key, value, struct.pack(">II", flags, ttl))


def sasl(name, password, acts_as=b"") -> bytes:
    return packet(Op.SASL_AUTH, b"PLAIN", b"\0".join([acts_as, name, password]))


class Binary(Memcached):
    def read(self) -> Response | None:
        """None: the server has closed the connection."""
        if not (header := self.file.read(HEADER.size)):
            return None
        magic, opcode, key, extras, data_type, status, size, opaque, cas = HEADER.unpack(header)
        assert (magic, data_type) == (0x81, 0)
        parts = [self.file.read(part) for part in (extras, key, size - extras - key)]
        return Response(opcode, status, opaque, cas, *parts)

    def talk(self, commands: bytes) -> list[Response | None]:
        """All responses to the commands. The last is None if the connection has ended."""
        self.send(commands + packet(Op.NOOP, opaque=LAST_OPAQUE))
        responses = []
        while (response := self.read()) and response.opaque != LAST_OPAQUE:
            responses.append(response)
        return responses if response else [*responses, None]

    def statuses(self, commands: bytes) -> list[int | None]:
        return [response and response.status for response in self.talk(commands)]

    def stats(self, kind: bytes = b"") -> dict[str, str]:
        *rows, end = self.talk(packet(Op.STAT, kind))
        assert end == Response(Op.STAT, OK, 0, 0, b"", b"", b"")
        return {row.key.decode(): row.value.decode() for row in rows}
