"""What the commands of stream keys take and return."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Generic, NamedTuple

from . import kv_pb2 as pb
from .decoding import Decode, S, as_bytes

ID_PART_MAX = 2**64 - 1


class XId(NamedTuple):
    """The id of an entry of a stream key. Ids compare as their entries are ordered."""

    ms: int
    sequence: int

    def __str__(self) -> str:
        return f"{self.ms}-{self.sequence}"

    @classmethod
    def of(cls, message: pb.StreamId) -> XId:
        return cls(message.ms, message.sequence)

    def neighbour(self, step: int) -> XId:
        """Returns the id so many places after this one."""
        return XId(*divmod(self.ms * 2**64 + self.sequence + step, 2**64))


IdLike = XId | str | int
"""An id, its text, or a number of milliseconds."""


def to_id(value: IdLike, sequence: int = 0) -> pb.StreamId:
    """`sequence` is that of an id that has none."""
    parts = str(value).split("-")
    if len(parts) > 2 or not all(part.isascii() and part.isdigit() for part in parts):
        raise ValueError(f"{value!r} is no id of an entry: write one such as '1700000000000-0'")
    return pb.StreamId(ms=int(parts[0]), sequence=int(parts[1]) if parts[1:] else sequence)


@dataclass(frozen=True, slots=True)
class XEntry(Generic[S]):
    """An entry of a stream key."""

    key: S
    id: XId
    pairs: list[tuple[S, S]]  # in the order given; a name may repeat
    deleted: bool  # it is pending, but not in the stream any more: no pairs

    @property
    def fields(self) -> dict[S, S]:
        return dict(self.pairs)

    @classmethod
    def of(cls, entry: pb.StreamEntry, key: bytes, decode: Decode[S] = as_bytes) -> XEntry[S]:
        words = list(map(decode, entry.pairs))
        pairs = list(zip(words[::2], words[1::2]))
        return cls(decode(key), XId.of(entry.id), pairs, entry.deleted)


@dataclass(frozen=True, slots=True)
class Delivery(Generic[S]):
    """An entry that was delivered to a consumer, and is not acknowledged."""

    id: XId
    consumer: S
    idle: float  # seconds since the last delivery
    deliveries: int

    @classmethod
    def of(
        cls, pending: pb.StreamPending, now_ms: int, decode: Decode[S] = as_bytes
    ) -> Delivery[S]:
        idle = max(now_ms - pending.delivered_ms, 0) / 1000
        return cls(XId.of(pending.id), decode(pending.consumer), idle, pending.deliveries)


@dataclass(frozen=True)
class Claimed(Generic[S]):
    """What a claim has given to its consumer."""

    entries: list[XEntry[S]]
    deleted: list[XId]  # were pending, but not in the stream any more
    next: XId | None  # `start` of the next xautoclaim; None: it has reached the end
