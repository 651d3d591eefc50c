"""A feature that is rolled out step by step, and checked in a local copy of the flags.

An id gets the same answer as from libkv and kvctl. That needs XXH3 (Debian: python3-xxhash).
"""

import re
import sys

import xxhash

import kvd


def is_on(flags: dict[bytes, bytes], name: str, user: str) -> bool:
    match = re.fullmatch(rb"on(?: (\d+(?:\.\d\d?)?)%)?", flags.get(f"flags/{name}".encode(), b""))
    hundredths = round(float(match[1] or 100) * 100) if match else 0
    return xxhash.xxh3_64_intdigest(f"{name}\0{user}".encode()) % 10000 < hundredths <= 10000


with kvd.Client(sys.argv[1]) as client:
    scan = client.range(kvd.prefix("flags/"))
    flags = {entry.key: entry.value for entry in scan}
    before: set[int] = set()
    with client.watch(kvd.prefix("flags/"), start_revision=scan.revision + 1) as changes:
        for value in "on 20%", "on 50%", "off 50%":
            # An operator does this with `kvctl flag`. A service reads the changes in a thread.
            revision = client.put("flags/new-checkout", value)
            while changes.revision < revision:
                event = next(changes)
                flags[event.key] = event.value
            now = {i for i in range(1000) if is_on(flags, "new-checkout", f"user-{i}")}
            print(f"{value}: {len(now)} of 1000 users have it, {len(before - now)} lost it")
            before = now
