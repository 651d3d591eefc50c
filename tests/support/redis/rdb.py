"""Values as redis 5 and 6, valkey and modules write them, and the installed redis does not."""

import base64
import struct

JSON_MARK = 0x6A3D91C000000000  # the flags that a document has in kvd


def _remainder(crc: int) -> int:
    for _ in range(8):
        crc = crc >> 1 ^ (0x95AC9329AC4BC9B5 if crc & 1 else 0)
    return crc


_REMAINDERS = [_remainder(byte) for byte in range(256)]


def crc64(data: bytes) -> int:
    crc = 0
    for byte in data:
        crc = crc >> 8 ^ _REMAINDERS[(crc ^ byte) & 0xFF]
    return crc


def payload(value: bytes, version: int = 9) -> bytes:
    """A value is the byte of its type, and its content."""
    body = value + struct.pack("<H", version)
    return body + struct.pack("<Q", crc64(body))


def length(number: int) -> bytes:
    if number < 1 << 14:
        return bytes([number]) if number < 64 else struct.pack(">H", 0x4000 | number)
    return (
        b"\x80" + struct.pack(">I", number)
        if number < 1 << 32
        else b"\x81" + struct.pack(">Q", number)
    )


def string(data: bytes) -> bytes:
    return length(len(data)) + data


def repeated(byte: bytes, runs: int) -> bytes:
    """A string in LZF: the byte, and 264 more for each run."""
    stored = b"\0" + byte + b"\xe0\xff\0" * runs
    return b"\xc3" + length(len(stored)) + length(1 + 264 * runs) + stored


def module_id(name: str, encoding: int) -> bytes:
    letters = base64.urlsafe_b64decode(name + "AAA")[:8]
    return length(int.from_bytes(letters, "big") | encoding)


def document(text: bytes, encoding: int = 3) -> bytes:
    return b"\7" + module_id("ReJSON-RL", encoding) + b"\5" + string(text) + b"\0"


def record(key: bytes, value: bytes) -> bytes:
    return value[:1] + string(key) + value[1:]


def file(*records: bytes, magic: bytes = b"REDIS0009", has_checksum: bool = True) -> bytes:
    body = magic + b"".join(records) + b"\xff"
    return body + struct.pack("<Q", crc64(body) if has_checksum else 0)


def _zipped(item: bytes | int) -> bytes:
    if isinstance(item, bytes):
        return string(item)
    if 0 <= item <= 12:
        return bytes([0xF1 + item])
    head, size = next(
        form
        for form in ((0xFE, 1), (0xC0, 2), (0xF0, 3), (0xD0, 4), (0xE0, 8))
        if abs(item) < 1 << 8 * form[1] - 1
    )
    return bytes([head]) + item.to_bytes(size, "little", signed=True)


def ziplist(*items: bytes | int) -> bytes:
    body, entry = b"", b""
    for item in items:
        before = (
            bytes([len(entry)]) if len(entry) < 254 else b"\xfe" + struct.pack("<I", len(entry))
        )
        entry = before + _zipped(item)
        body += entry
    return string(
        struct.pack("<IIH", len(body) + 11, len(body) + 10 - len(entry), len(items))
        + body
        + b"\xff"
    )


def listpack(*items: bytes | int) -> bytes:
    """Of short strings and any numbers."""
    entries = [
        bytes([0x80 | len(item)]) + item
        if isinstance(item, bytes)
        else b"\xf4" + struct.pack("<q", item)
        for item in items
    ]
    body = b"".join(entry + bytes([len(entry)]) for entry in entries)
    return string(struct.pack("<IH", len(body) + 7, len(items)) + body + b"\xff")


def _id(ms: int, sequence: int) -> bytes:
    return struct.pack(">QQ", ms, sequence)


NUMBERS = (0, 12, 13, -100, 30_000, -8_000_000, 2_000_000_000, -(2**62))
# Three entries, of which the second is deleted; a group whose consumer has the first.
STREAM_1 = (
    b"\x0f\1"
    + string(_id(5, 1))
    + listpack(
        2, 1, 1, b"f", 0, 2, 0, 0, b"a", 4, 3, 0, 1, b"b", 4, 0, 1, -1, 2, b"x", 1, b"y", b"", 8
    )
    + b"\2\6\0"
    + b"\1"
    + string(b"g")
    + b"\5\1"
    + b"\1"
    + _id(5, 1)
    + struct.pack("<Q", 1000)
    + b"\3"
    + b"\1"
    + string(b"c")
    + struct.pack("<Q", 2000)
    + b"\1"
    + _id(5, 1)
)
OLD_VALUES = {
    b"ziplist list": b"\x0a" + ziplist(b"", b"x" * 300, *NUMBERS, b"y" * 17_000, b"z"),
    b"quicklist": b"\x0e\2" + ziplist(b"a", 1) + ziplist(b"b"),
    b"ziplist hash": b"\x0d" + ziplist(b"a", 1, 2, b"b"),
    b"ziplist zset": b"\x0c" + ziplist(b"low", b"-inf", 7, 1, b"m", b"2.5"),
    b"text zset": b"\x03\3"
    + string(b"a")
    + string(b"0.1")
    + string(b"b")
    + b"\xfe"
    + string(b"c")
    + b"\xff",
    b"stream 1": STREAM_1,
}
# A string, a number and a double.
MODULE_DATA = (
    module_id("vectorset", 0) + b"\5" + string(b"{}") + b"\2\7" + b"\4" + bytes(8) + b"\0"
)
# What a module keeps with a key: one class, with a number.
KEY_METADATA = b"\xf3\1" + b"\1abc" + b"\2\7\0"
# Without entries. The first has an idempotent producer, the second a released pending entry too.
_PRODUCERS = b"\5\5\1\1p\1\1i\5\1\1\0"
_EMPTIED = b"\0" + b"\0\5\1\0\0\5\1\1"
STREAM_4 = b"\x1a" + _EMPTIED + b"\0" + _PRODUCERS
STREAM_5 = (
    b"\x1b" + _EMPTIED + b"\1\1g\5\1\1\1" + _id(5, 1) + bytes(9) + b"\0\1" + _id(5, 1) + _PRODUCERS
)
ARRAY = b"\x1c\2\1\1" + b"\0\3\1x" + b"\1\1" + bytes(8)


def expiring_hashes(until_ms: int) -> list[tuple[bytes, int]]:
    """Values with their versions. The field a expires, and b does not."""
    return [
        (b"\x16\2" + length(until_ms) + b"\1a\1x" + b"\0\1b\1y", 12),
        (b"\x17" + listpack(b"a", b"x", until_ms, b"b", b"y", 0), 12),
        (b"\x18" + struct.pack("<Q", until_ms - 5) + b"\2" + b"\6\1a\1x" + b"\0\1b\1y", 12),
        (b"\x19" + struct.pack("<Q", until_ms) + listpack(b"a", b"x", until_ms, b"b", b"y", 0), 12),
        (b"\x16\2\1a\1x" + struct.pack("<q", until_ms) + b"\1b\1y" + struct.pack("<q", -1), 80),
    ]
