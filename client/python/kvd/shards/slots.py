"""The slot of a request, and the map of slots to shards.

The first name of a request chooses its shard, which checks the others (proto/shards/route.c).
"""

from __future__ import annotations

import binascii
import os.path
from collections.abc import Collection, Iterator, Sequence

from .. import kv_pb2 as pb

SLOTS = 16384
HOME = SLOTS
HOME_SHARD = 1
ALL = (1 << SLOTS + 1) - 1
"""A set of slots is an integer with a bit for each."""

# In the place of a slot:
NONE = -1  # the request names no key
EVERY = -2  # each shard gets a part
UNKNOWN = -3  # the map must come first

OF_SCRIPTS = frozenset(["script_load", "script_exists", "script_flush"])
OF_HOME = ("lease_", "topic_list", "database_swap")
WITHOUT_SLOT = ("cache_use", "link_")  # commands that only nodes send


def ranges_of(request: pb.Request) -> Sequence[pb.KeyRange]:
    name = request.WhichOneof("command")
    if name in ("range", "count", "digest", "watch"):
        return [getattr(request, name).range]
    if name == "key_random" or (name == "delete" and not request.delete.keys):
        return list(getattr(request, name).ranges)
    return ()


def with_slots(request: pb.Request, slots: int) -> pb.Request:
    """Returns a copy whose ranges have only the keys of these slots."""
    part = pb.Request()
    part.CopyFrom(request)
    for keys in ranges_of(part):
        keys.slots = slots.to_bytes((slots.bit_length() + 7) // 8, "little")
    return part


def is_pinned(request: pb.Request) -> bool:
    """Tells whether the program has made the request for one shard, by its own stamp or slots."""
    return request.HasField("session") or any(r.slots or r.served_slots for r in ranges_of(request))


def is_divisible(request: pb.Request) -> bool:
    """Tells whether several shards can answer for the request's ranges. No revision spans them."""
    if not ranges_of(request) or request.HasField("digest") or request.range.order_by:
        return False
    return not (
        request.range.at_revision or request.count.at_revision or request.watch.start_revision
    )


def _names_of(request: pb.Request) -> Iterator[bytes]:
    command = getattr(request, request.WhichOneof("command"))
    yield from getattr(command, "keys", ())
    if key := getattr(command, "key", b"") or getattr(command, "topic", b""):
        yield key
    yield from (pair.key for pair in request.put_many.pairs)
    yield from (compare.range.start for compare in request.txn.compares)
    yield from (keys.start for keys in ranges_of(request))


def _tag(name: bytes) -> bytes:
    tag, closed, _ = name.partition(b"{")[2].partition(b"}")
    return tag if closed else b""


def _shared_prefix(keys: pb.KeyRange) -> bytes:
    """Returns the bytes with which every key of the range begins."""
    if keys.special != pb.KeyRange.NONE:
        return keys.start if keys.special == pb.KeyRange.PREFIX else b""
    start, end = keys.start, keys.end
    size = len(os.path.commonprefix([start, end]))
    if size == len(end) - 1 and size < len(start) and start[size] + 1 == end[size]:
        size = len(start) - len(start[size + 1 :].lstrip(b"\xff"))
    return start[:size]


class Map:
    """What the client believes. A wrong entry costs a redirect."""

    def __init__(self, state: pb.ShardState) -> None:
        self.homes = tuple(state.home_prefixes)
        self.shards = {
            shard.number: shard
            for shard in state.map.shards
            if state.self.number or shard.cluster_id != state.self.cluster_id
        }
        self.owners = bytearray(state.map.owners[:SLOTS].ljust(SLOTS, b"\0"))
        self.owners.append(HOME_SHARD)
        self._sets: dict[int, int] = {}

    def keep(self, old: Map, trusted: Collection[int], source: int) -> None:
        """Keeps the slots of the trusted shards, unless the source of this map claims them.

        A shard knows only its own slots for certain. Two stale maps would undo each other.
        """
        if old.owners == self.owners:
            self._sets = old._sets
            return
        for slot, owner in enumerate(old.owners):
            if owner in trusted and self.owners[slot] != source:
                self.owners[slot] = owner

    def follow(self, hint: pb.Hint) -> None:
        if hint.slot < SLOTS and hint.shard in self.shards:
            self.owners[hint.slot] = hint.shard
            self._sets = {}

    def slots_of(self, number: int) -> int:
        if number not in self._sets:
            digits = (b"0" * number + b"1").ljust(256, b"0")
            self._sets[number] = int(self.owners.translate(digits)[::-1], 2)
        return self._sets[number]

    def _has_one_slot(self, keys: pb.KeyRange) -> bool:
        if keys.special == pb.KeyRange.NONE and keys.end in (b"", keys.start + b"\0"):
            return True
        prefix = _shared_prefix(keys)
        return prefix.startswith(self.homes) or bool(_tag(prefix))

    def slot_of(self, request: pb.Request) -> int:
        """Returns a slot, NONE or EVERY. A request that will be refused gets any slot."""
        command = request.WhichOneof("command")
        if request.HasField("session"):
            return NONE
        if is_pinned(request):
            listed = int.from_bytes(ranges_of(request)[0].slots, "little") & ALL
            return (listed & -listed).bit_length() - 1 if listed else NONE
        if command in OF_SCRIPTS:
            return EVERY
        if not all(map(self._has_one_slot, ranges_of(request))) and is_divisible(request):
            return EVERY
        return self._first_slot(request)

    def _first_slot(self, request: pb.Request) -> int:
        name = request.WhichOneof("command")
        if name is None or name.startswith(WITHOUT_SLOT):
            return NONE
        command = getattr(request, name)
        if name.startswith(OF_HOME) or (name in ("script", "script_read") and command.database):
            return HOME
        if name == "txn" and not command.compares:
            found = map(self._first_slot, (*command.then, *command.otherwise))
            return next((slot for slot in found if slot != NONE), NONE)
        first = next(_names_of(request), None)
        if first is None:
            return NONE
        if first.startswith(self.homes):
            return HOME
        return binascii.crc_hqx(_tag(first) or first, 0) % SLOTS


def needs_map(request: pb.Request) -> bool:
    return _BLANK.slot_of(request) != NONE


_BLANK = Map(pb.ShardState())
