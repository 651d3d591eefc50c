"""What commands take and return."""

from __future__ import annotations

import enum
import math
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, Generic, NamedTuple, TypeVar

from . import kv_pb2 as pb
from .decoding import ERRORS, Decode, S, as_bytes
from .xvalues import XEntry, XId

T = TypeVar("T")

Bytes = bytes | bytearray | memoryview | str
"""A key or value. A str is sent as UTF-8."""

Duration = float | timedelta
"""Seconds, or a timedelta."""


def to_bytes(value: Bytes) -> bytes:
    if isinstance(value, str):
        return value.encode(errors=ERRORS)
    if isinstance(value, (bytes, bytearray, memoryview)):
        return bytes(value)
    raise TypeError(f"keys and values are str or bytes, not {type(value).__name__}")


def to_seconds(duration: Duration) -> float:
    seconds = duration.total_seconds() if isinstance(duration, timedelta) else duration
    if not seconds >= 0:
        raise ValueError(f"a duration of {seconds} s: it must not be negative")
    return seconds


def to_ms(duration: Duration | None) -> int:
    """Converts a duration, rounding up. Returns 0 for None, which the protocol takes as "none"."""
    if duration is None:
        return 0
    seconds = to_seconds(duration)
    if not 0 < seconds < math.inf:
        raise ValueError(f"a duration of {seconds} s: it must be finite and more than 0")
    return max(math.ceil(round(seconds * 1000, 3)), 1)


@dataclass(frozen=True)
class KeyRange:
    """Several keys, as `prefix` and `between` name them."""

    start: bytes
    end: bytes | None = None
    is_prefix: bool = False


def prefix(start: Bytes) -> KeyRange:
    """Names all keys that begin with these bytes. The empty prefix names all keys."""
    return KeyRange(to_bytes(start), is_prefix=True)


def between(start: Bytes, end: Bytes | None = None) -> KeyRange:
    """Names the keys from `start` up to, but without, `end`. None means to the last key."""
    if end is not None and not to_bytes(end):
        raise ValueError("the end of a range is not empty: pass None for a range without an end")
    return KeyRange(to_bytes(start), None if end is None else to_bytes(end))


def to_range(keys: Bytes | KeyRange) -> pb.KeyRange:
    if not isinstance(keys, KeyRange):
        return pb.KeyRange(start=to_bytes(keys))
    if keys.end is not None:
        return pb.KeyRange(start=keys.start, end=keys.end)
    is_prefix = keys.is_prefix or not keys.start
    return pb.KeyRange(start=keys.start, special="PREFIX" if is_prefix else "FROM_KEY")


class Type(enum.IntEnum):
    """What a key holds."""

    NONE = pb.TYPE_NONE
    STRING = pb.TYPE_STRING
    COUNTER = pb.TYPE_COUNTER
    HASH = pb.TYPE_HASH
    LIST = pb.TYPE_LIST
    SET = pb.TYPE_SET
    ZSET = pb.TYPE_ZSET
    LIMITER = pb.TYPE_LIMITER
    STREAM = pb.TYPE_STREAM


class EventKind(enum.IntEnum):
    PUT = pb.EVENT_PUT
    DELETE = pb.EVENT_DELETE
    EXPIRE = pb.EVENT_EXPIRE


@dataclass(frozen=True, slots=True)
class Entry(Generic[S]):
    """A key with its value and metadata. The value of a collection is empty."""

    key: S
    value: S
    type: Type
    create_revision: int
    mod_revision: int
    version: int
    lease_id: int
    expires_at_ms: int
    counter: int
    elements: int

    @classmethod
    def of(cls, kv: pb.KeyValue, decode: Decode[S] = as_bytes) -> Entry[S]:
        return cls(
            decode(kv.key),
            decode(kv.value),
            Type(kv.type),
            kv.create_revision,
            kv.mod_revision,
            kv.version,
            kv.lease_id,
            kv.expires_at_ms,
            kv.counter,
            kv.elements,
        )


class Version(NamedTuple, Generic[S]):
    """A change of a key. After a deletion `entry` is None."""

    revision: int
    entry: Entry[S] | None


class Scored(NamedTuple, Generic[S]):
    member: S
    score: float


def to_scored(result: pb.ZSetMembersResult | pb.Event, decode: Decode[S]) -> list[Scored[S]]:
    return [Scored(decode(member.member), member.score) for member in result.members]


@dataclass(frozen=True)
class Popped(Generic[T, S]):
    """What a pop has taken, and from which key."""

    key: S
    items: list[T]

    if not TYPE_CHECKING:

        def __class_getitem__(cls, types):
            """Accepts Popped[T] also before Python 3.13, where S has no default."""
            return super().__class_getitem__(types if isinstance(types, tuple) else (types, bytes))


@dataclass(frozen=True)
class Permit:
    """The answer of a rate limiter. It is true if the call is allowed."""

    allowed: bool
    remaining: int
    retry_after: float

    def __bool__(self) -> bool:
        return self.allowed


@dataclass(frozen=True, slots=True)
class Event(Generic[S]):
    """What one revision did to one key. Of a deleted key `entry` has only key and mod_revision."""

    kind: EventKind
    entry: Entry[S]
    previous: Entry[S] | None
    fields: dict[S, S]  # of a hash, that were set
    elements: list[S]  # of a list or set, that were added
    members: list[Scored[S]]  # of a sorted set, that are new or have a new score
    removed: list[S]
    replaced: bool  # no elements are named: read the collection at this revision
    added: Sequence[XEntry[S]] = ()  # to a stream key
    removed_ids: Sequence[XId] = ()  # of its entries that were deleted or trimmed

    @property
    def key(self) -> S:
        return self.entry.key

    @property
    def value(self) -> S:
        return self.entry.value

    @property
    def revision(self) -> int:
        return self.entry.mod_revision

    @classmethod
    def of(cls, event: pb.Event, decode: Decode[S] = as_bytes) -> Event[S]:
        return cls(
            EventKind(event.kind),
            Entry.of(event.kv, decode),
            Entry.of(event.previous, decode) if event.HasField("previous") else None,
            {decode(field.name): decode(field.value) for field in event.fields},
            list(map(decode, event.elements)),
            to_scored(event, decode),
            list(map(decode, event.removed)),
            event.replaced,
            tuple(XEntry.of(entry, event.kv.key, decode) for entry in event.entries),
            tuple(map(XId.of, event.removed_ids)),
        )


@dataclass(frozen=True, slots=True)
class Message(Generic[S]):
    topic: S
    payload: S
    revision: int


@dataclass(frozen=True)
class Batch(Generic[T]):
    """Events or messages of whole revisions. Everything up to `revision` has been delivered."""

    items: list[T]
    revision: int
    fragment: bool = False  # the next batch continues the revision of the last item
    gap: tuple[int, int] | None = None  # messages of these revisions may be missing


@dataclass(frozen=True)
class Leader(Generic[S]):
    """The candidate that leads an election."""

    key: S
    value: S
    token: int
