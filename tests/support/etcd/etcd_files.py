"""Builds etcd's files without etcd: a database of bbolt, a snapshot, and a segment of the log."""

import hashlib
import struct

from checksums import crc32c

PAGE = 1024
BRANCH, LEAF, META = 1, 2, 4


def varint(number):
    number &= 2**64 - 1
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def message(*fields):
    """Packs pairs of a field's number and its integer or bytes."""
    return b"".join(varint(number << 3) + varint(value) if isinstance(value, int)
                    else varint(number << 3 | 2) + varint(len(value)) + value
                    for number, value in fields)


def revision(main, sub=0):
    return struct.pack(">QcQ", main, b"_", sub)


def put(main, key, value=b"v", create=None, version=1, lease=0):
    """Returns an item of the bucket "key"."""
    return revision(main), message((1, key), (2, create or main), (3, main), (4, version),
                                   (5, value), (6, lease))


def delete(main, key):
    return revision(main) + b"t", message((1, key))


def lease(number, ttl_s, remaining_s=0):
    return struct.pack(">q", number), message((1, number), (2, ttl_s), (3, remaining_s))


def role(name, *permissions):
    """A permission is its type, key and end."""
    return name, message((1, name), *((2, message(*enumerate(p, 1))) for p in permissions))


def user(name, *roles):
    return name, message((1, name), (2, b"$2a$04$hash"), *((3, each) for each in roles))


def node(kind, items, flags=0):
    """Returns the elements of a page, and their data."""
    elements, data = b"", b""
    for i, (key, value) in enumerate(items):
        at = 16 * (len(items) - i) + len(data)
        elements += (struct.pack("<IIII", flags, at, len(key), len(value)) if kind == LEAF
                     else struct.pack("<IIQ", at, len(key), value))
        data += key + value if kind == LEAF else key
    return elements + data


class Pages:
    """The pages after the two meta pages."""

    def __init__(self, size):
        self.size, self.data = size, bytearray()

    def next(self):
        return 2 + len(self.data) // self.size

    def add(self, kind, items, flags=0):
        number, body = self.next(), node(kind, items, flags)
        more = (16 + len(body) - 1) // self.size
        page = struct.pack("<QHHI", number, kind, len(items), more) + body
        self.data += page.ljust((1 + more) * self.size, b"\0")
        return number

    def bucket(self, items, width=4):
        """Returns the bucket's value. A bucket with few items is inline."""
        if len(items) <= width and sum(len(value) for _, value in items) < self.size // 4:
            return bytes(16) + struct.pack("<QHHI", 0, LEAF, len(items), 0) + node(LEAF, items)
        kind = LEAF
        while kind == LEAF or len(items) > 1:
            items = [(items[i][0], self.add(kind, items[i:i + width]))
                     for i in range(0, len(items), width)]
            kind = BRANCH
        return struct.pack("<QQ", items[0][1], 0)

    def file(self, buckets, form=2):
        """buckets: their values by name. The second meta page is the newer one."""
        root = self.add(LEAF, sorted(buckets.items()), flags=1)
        metas = b""
        for number in 0, 1:
            meta = struct.pack("<IIIIQQQQQ", 0xED0CDAED, form, self.size, 0, root * number, 0,
                               2**64 - 1, self.next(), 6 + number)
            fnv = 0xcbf29ce484222325
            for byte in meta:
                fnv = (fnv ^ byte) * 0x100000001b3 % 2**64
            page = struct.pack("<QHHI", number, META, 0, 0) + meta + struct.pack("<Q", fnv)
            metas += page.ljust(self.size, b"\0")
        return metas + self.data


def database(version=b"3.6.0", index=10, pages=None, form=2, **buckets):
    """Returns a member's db. A bucket is a list of items, its finished value, or None for none."""
    pages = pages or Pages(PAGE)
    meta = {b"consistent_index": struct.pack(">Q", index), b"term": struct.pack(">Q", 2)}
    if version >= b"3.6":
        meta[b"storageVersion"] = version
    meta.update(buckets.pop("meta", []))
    empty = "alarm auth authRoles authUsers key lease members members_removed".split()
    buckets = {**dict.fromkeys(empty, []), "cluster": [(b"clusterVersion", version)],
               "meta": meta.items(), **buckets}
    return pages.file({
        name.encode(): items if isinstance(items, bytes) else pages.bucket(sorted(items))
        for name, items in buckets.items() if items is not None}, form)


def snapshot(*arguments, **keywords):
    data = database(*arguments, **keywords)
    return data + hashlib.sha256(data).digest()


def entry(index, *request, kind=0):
    """Returns a record of the log. The request is fields of InternalRaftRequest."""
    return 2, message((1, kind), (2, 2), (3, index), (4, message(*request)))


def segment(*records, crc=0):
    """Returns a file of the log, which ends with allocated space. A record is a type and data."""
    data = b""
    for kind, content in [(4, b""), (1, message((1, 7), (2, 8))), *records]:
        crc = crc32c(content, crc)
        record = message((1, kind), (2, crc), (3, content))
        padding = -len(record) % 8
        frame = len(record) | (0x80 | padding) << 56 if padding else len(record)
        data += struct.pack("<Q", frame) + record + bytes(padding)
    return data + bytes(64)
