"""Commands for strings, numbers, and keys of any type. `revision` reads the past; 0 is now."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from datetime import datetime
from decimal import Decimal

from google.protobuf.message import DecodeError  # type: ignore

from .. import kv_pb2 as pb
from ..decoding import Decode, Returns, S
from ..values import (
    Bytes,
    Duration,
    Entry,
    KeyRange,
    Permit,
    Type,
    Version,
    to_bytes,
    to_ms,
    to_range,
)
from .base import (
    LeaseId,
    Op,
    Pages,
    after_cursor,
    all_bytes,
    at_most_one,
    command,
    counted,
    done,
    paged,
    positive,
    to_lease_id,
)


def to_until_ms(until: datetime | None) -> int | None:
    return None if until is None else round(until.timestamp() * 1000)


def _entries(result: pb.RangeResult, decode: Decode[S]) -> Iterator[Entry[S]]:
    return (Entry.of(kv, decode) for kv in result.kvs)


def _several(keys: KeyRange) -> pb.KeyRange:
    if not isinstance(keys, KeyRange):
        raise TypeError("name the keys with kvd.prefix(...) or kvd.between(...)")
    return to_range(keys)


class StringCommands(Returns[S]):
    @command
    def put(
        self,
        key: Bytes,
        value: Bytes,
        *,
        ttl: Duration | None = None,
        until: datetime | None = None,
        lease: LeaseId | None = None,
        keep_expiry: bool = False,
        if_absent: bool = False,
        if_present: bool = False,
        if_revision: int | None = None,
        if_value: Bytes | None = None,
    ) -> Op[int]:
        """Sets a key to a string, and returns the revision.

        A condition that is not met raises Exists, NotFound or ConditionFailed.
        """
        at_most_one(ttl=ttl, until=until, lease=lease, keep_expiry=keep_expiry)
        at_most_one(
            if_absent=if_absent, if_present=if_present, if_revision=if_revision, if_value=if_value
        )
        put = pb.Put(
            key=to_bytes(key),
            value=to_bytes(value),
            ttl_ms=to_ms(ttl) or None,
            until_ms=to_until_ms(until),
            lease_id=None if lease is None else to_lease_id(lease),
            keep=keep_expiry or None,
            if_absent=if_absent or None,
            if_present=if_present or None,
            if_mod_revision=if_revision,
            if_value=None if if_value is None else to_bytes(if_value),
        )
        return Op(pb.Request(put=put), lambda reply: reply.revision)

    @command
    def get(self, key: Bytes, *, revision: int = 0) -> Op[S | None]:
        """Returns the value, or None."""
        request = pb.Request(get=pb.Get(key=to_bytes(key), at_revision=revision))
        return Op(request, lambda reply: self._decode(reply.get.kv.value), {pb.NOT_FOUND: None})

    @command
    def entry(self, key: Bytes, *, revision: int = 0) -> Op[Entry[S] | None]:
        """Returns a key of any type with its metadata, or None."""
        request = pb.Request(range=pb.Range(range=to_range(to_bytes(key)), at_revision=revision))
        return Op(request, lambda r: next(_entries(r.range, self._decode), None))

    @command
    def get_many(self, *keys: Bytes, revision: int = 0) -> Op[list[S | None]]:
        """Returns the value, or None, of each key."""
        request = pb.Request(get_many=pb.GetMany(keys=all_bytes(keys), at_revision=revision))
        return Op(request, lambda reply: self._optional(reply.get_many))

    @command
    def put_many(
        self, pairs: Mapping[str, Bytes] | Mapping[bytes, Bytes], *, if_absent: bool = False
    ) -> Op[int]:
        """Sets all keys at one revision, and counts the new ones."""
        packed = [pb.StringPair(key=to_bytes(k), value=to_bytes(v)) for k, v in pairs.items()]
        return counted(pb.Request(put_many=pb.PutMany(pairs=packed, if_absent=if_absent)))

    @command
    def append(self, key: Bytes, value: Bytes) -> Op[int]:
        """Appends to a string, and returns its length."""
        request = pb.Request(append=pb.Append(key=to_bytes(key), value=to_bytes(value)))
        return Op(request, lambda reply: reply.append.length)

    @command
    def getset(self, key: Bytes, value: Bytes) -> Op[S | None]:
        """Sets a key, and returns its previous value or None."""
        request = pb.Request(getset=pb.GetSet(key=to_bytes(key), value=to_bytes(value)))
        return Op(
            request, lambda r: self._decode(r.getset.kv.value) if r.getset.HasField("kv") else None
        )

    @command
    def getdel(self, key: Bytes) -> Op[S | None]:
        """Deletes a key, and returns its value or None."""
        request = pb.Request(getdel=pb.GetDel(key=to_bytes(key)))
        return Op(request, lambda reply: self._decode(reply.getdel.kv.value), {pb.NOT_FOUND: None})

    @command
    def strlen(self, key: Bytes, *, revision: int = 0) -> Op[int]:
        """Returns the length of a string; 0 if it is absent."""
        request = pb.Request(strlen=pb.StrLen(key=to_bytes(key), at_revision=revision))
        return Op(request, lambda reply: reply.strlen.length)

    @command
    def get_range(self, key: Bytes, first: int, last: int, *, revision: int = 0) -> Op[S]:
        """Returns the bytes from `first` to `last`, both included. -1 is the last byte."""
        get = pb.GetRange(key=to_bytes(key), first=first, last=last, at_revision=revision)
        return Op(pb.Request(get_range=get), lambda reply: self._decode(reply.get_range.value))

    @command
    def set_range(self, key: Bytes, offset: int, value: Bytes) -> Op[int]:
        """Overwrites a string from the offset on, and returns its length."""
        change = pb.SetRange(key=to_bytes(key), offset=offset, value=to_bytes(value))
        return Op(pb.Request(set_range=change), lambda reply: reply.set_range.length)


class KeyCommands(Returns[S]):
    @command
    def delete(self, *keys: Bytes | KeyRange) -> Op[int]:
        """Deletes keys and ranges at one revision, and counts the keys."""
        delete = pb.Delete(
            keys=[to_bytes(key) for key in keys if not isinstance(key, KeyRange)],
            ranges=[to_range(key) for key in keys if isinstance(key, KeyRange)],
        )
        return Op(pb.Request(delete=delete), lambda reply: reply.delete.deleted)

    @command
    def exists(self, *keys: Bytes, revision: int = 0) -> Op[int]:
        """Counts the keys that exist."""
        return counted(pb.Request(exists=pb.Exists(keys=all_bytes(keys), at_revision=revision)))

    @command
    def count(self, keys: KeyRange, *, revision: int = 0, permitted_only: bool = False) -> Op[int]:
        """Counts the keys of a range."""
        count = pb.Count(range=_several(keys), at_revision=revision, permitted_only=permitted_only)
        return counted(pb.Request(count=count))

    @command
    def digest(self, keys: KeyRange, *, revision: int = 0) -> Op[pb.DigestResult]:
        """Returns a hash of the keys of a range, which is equal on all nodes. Needs kvd 0.10.0."""
        request = pb.Request(digest=pb.Digest(range=_several(keys), at_revision=revision))
        return Op(request, lambda reply: reply.digest)

    @paged
    def range(
        self,
        keys: KeyRange,
        *,
        limit: int | None = None,
        descending: bool = False,
        keys_only: bool = False,
        revision: int = 0,
        min_mod_revision: int = 0,
        max_mod_revision: int = 0,
        min_create_revision: int = 0,
        max_create_revision: int = 0,
        permitted_only: bool = False,
    ) -> Pages[Entry[S]]:
        """Iterates over the keys of a range in order, all at one revision."""
        read = pb.Range(
            range=_several(keys),
            descending=descending,
            keys_only=keys_only,
            at_revision=revision,
            min_mod_revision=min_mod_revision,
            max_mod_revision=max_mod_revision,
            min_create_revision=min_create_revision,
            max_create_revision=max_create_revision,
            permitted_only=permitted_only,
        )
        request = pb.Request(range=read)
        return Pages(request, lambda result: _entries(result, self._decode), after_cursor, limit)

    @command
    def type_of(self, key: Bytes, *, revision: int = 0) -> Op[Type]:
        """Returns the type of a key; Type.NONE if it is absent."""
        request = pb.Request(type=pb.TypeOf(key=to_bytes(key), at_revision=revision))
        return Op(request, lambda reply: Type(reply.type.type))

    @command
    def rename(self, key: Bytes, to: Bytes, *, if_absent: bool = False) -> Op[None]:
        """Renames a key. Raises NotFound, and with `if_absent` Exists."""
        rename = pb.Rename(key=to_bytes(key), to=to_bytes(to), if_absent=if_absent)
        return done(pb.Request(rename=rename))

    @command
    def copy(
        self, key: Bytes, to: Bytes, *, if_absent: bool = False, keep_expiry: bool = False
    ) -> Op[None]:
        """Copies a key. Raises NotFound, and with `if_absent` Exists."""
        copy = pb.Copy(
            key=to_bytes(key), to=to_bytes(to), if_absent=if_absent, keep_life=keep_expiry
        )
        return done(pb.Request(copy=copy))

    @command
    def touch(self, *keys: Bytes) -> Op[int]:
        """Raises the version and revision of the keys that exist, and counts them."""
        return counted(pb.Request(touch=pb.Touch(keys=all_bytes(keys))))

    @command
    def expire(
        self,
        key: Bytes,
        ttl: Duration | None = None,
        *,
        until: datetime | None = None,
        lease: LeaseId | None = None,
        if_endless: bool = False,
        if_ending: bool = False,
        if_later: bool = False,
        if_earlier: bool = False,
    ) -> Op[bool]:
        """Lets a key expire. Returns False if a condition is not met. Raises NotFound."""
        at_most_one(ttl=ttl, until=until, lease=lease)
        expire = pb.Expire(
            key=to_bytes(key),
            ttl_ms=to_ms(ttl) or None,
            until_ms=to_until_ms(until),
            lease_id=None if lease is None else to_lease_id(lease),
            if_endless=if_endless,
            if_ending=if_ending,
            if_later=if_later,
            if_earlier=if_earlier,
        )
        return Op(pb.Request(expire=expire), lambda reply: reply.expire.done)

    @command
    def persist(self, key: Bytes) -> Op[bool]:
        """Removes expiry and lease of a key, and tells whether it had one. Raises NotFound."""
        request = pb.Request(persist=pb.Persist(key=to_bytes(key)))
        return Op(request, lambda reply: reply.persist.done)

    @command
    def ttl(self, key: Bytes) -> Op[float | None]:
        """Returns the seconds until a key expires; None if it does not. Raises NotFound."""
        request = pb.Request(ttl=pb.Ttl(key=to_bytes(key)))
        return Op(request, lambda r: r.ttl.remaining_ms / 1000 if r.ttl.remaining_ms >= 0 else None)

    @command
    def dump(self, key: Bytes) -> Op[bytes]:
        """Returns what a key of any type holds, as bytes for `restore`. Raises NotFound."""
        request = pb.Request(dump=pb.Dump(key=to_bytes(key)))
        return Op(request, lambda reply: reply.dump.SerializeToString())

    @command
    def restore(
        self, key: Bytes, dump: bytes, *, ttl: Duration | None = None, if_absent: bool = False
    ) -> Op[None]:
        """Sets a key to the bytes of `dump`. Raises Exists with `if_absent`."""
        try:
            content = pb.Content.FromString(dump)
        except DecodeError:
            raise ValueError("the bytes are not those of a dump") from None
        restore = pb.Restore(
            key=to_bytes(key), content=content, if_absent=if_absent, ttl_ms=to_ms(ttl) or None
        )
        return done(pb.Request(restore=restore))

    @command
    def key_size(self, key: Bytes) -> Op[int]:
        """Returns the bytes that a key takes, with its overhead. Raises NotFound."""
        return counted(pb.Request(key_size=pb.KeySize(key=to_bytes(key))))

    @command
    def key_random(self, *ranges: KeyRange) -> Op[S | None]:
        """Returns a random key of the ranges, or None."""
        request = pb.Request(key_random=pb.KeyRandom(ranges=map(_several, ranges)))
        return Op(request, lambda reply: self._first(reply.key_random.elements))

    @paged
    def key_history(
        self,
        key: Bytes,
        *,
        from_revision: int = 0,
        to_revision: int = 0,
        descending: bool = False,
        limit: int | None = None,
    ) -> Pages[Version[S]]:
        """Iterates over the versions of a key that are still kept."""

        def versions(result: pb.KeyHistoryResult) -> list[Version[S]]:
            return [
                Version(v.kv.mod_revision, None if v.deleted else Entry.of(v.kv, self._decode))
                for v in result.versions
            ]

        def advance(read: pb.KeyHistory, result: pb.KeyHistoryResult) -> None:
            last = result.versions[-1].kv.mod_revision
            if descending:
                read.to_revision = last - 1
            else:
                read.from_revision = last + 1

        history = pb.KeyHistory(
            key=to_bytes(key),
            from_revision=from_revision,
            to_revision=to_revision,
            descending=descending,
        )
        return Pages(pb.Request(key_history=history), versions, advance, limit)

    @command
    def revision_at(self, when: datetime | Duration) -> Op[int]:
        """Returns the newest revision of a date, or of so long ago. Raises Compacted."""
        if not isinstance(when, datetime):
            read = pb.RevisionAt(ago_ms=to_ms(when))
        elif when.timestamp() >= 1:
            read = pb.RevisionAt(unix_ms=to_until_ms(when))
        else:
            raise ValueError(f"the date {when} is before any cluster")
        return Op(pb.Request(revision_at=read), lambda reply: reply.revision_at.revision)

    @command
    def publish(self, topic: Bytes, payload: Bytes) -> Op[int]:
        """Appends a message to a topic, and returns its revision."""
        request = pb.Request(publish=pb.Publish(topic=to_bytes(topic), payload=to_bytes(payload)))
        return Op(request, lambda reply: reply.publish.revision)


class NumberCommands:
    @command
    def counter_add(
        self,
        key: Bytes,
        delta: int = 1,
        *,
        min: int | None = None,
        max: int | None = None,
        initial: int = 0,
        ttl: Duration | None = None,
    ) -> Op[int]:
        """Adds to a counter, and returns the sum. Beyond `min` or `max` it raises OutOfBounds.

        `initial` and `ttl` apply if the key is absent.
        """
        add = pb.CounterAdd(
            key=to_bytes(key),
            delta=delta,
            min=None if min is None else pb.Int64Bound(value=min),
            max=None if max is None else pb.Int64Bound(value=max),
            initial=initial,
            ttl_ms=to_ms(ttl),
        )
        return Op(pb.Request(counter_add=add), lambda reply: reply.counter_add.value)

    @command
    def counter_get(self, key: Bytes, *, revision: int = 0) -> Op[int | None]:
        """Returns a counter, or None."""
        request = pb.Request(counter_get=pb.CounterGet(key=to_bytes(key), at_revision=revision))
        return Op(request, lambda reply: reply.counter_get.value, {pb.NOT_FOUND: None})

    @command
    def counter_set(self, key: Bytes, value: int) -> Op[None]:
        """Sets a counter."""
        return done(pb.Request(counter_set=pb.CounterSet(key=to_bytes(key), value=value)))

    @command
    def decimal_add(
        self, key: Bytes, delta: Decimal | float | str, *, field: Bytes | None = None
    ) -> Op[Decimal]:
        """Adds to the decimal number in a string, or in a field of a hash. Returns the sum."""
        add = pb.DecimalAdd(
            key=to_bytes(key),
            delta=str(delta).encode(),
            field=None if field is None else to_bytes(field),
        )
        return Op(
            pb.Request(decimal_add=add), lambda r: Decimal(r.decimal_add.elements[0].decode())
        )

    @command
    def limiter_acquire(
        self, key: Bytes, *, rate: int, period: Duration = 1, burst: int | None = None, n: int = 1
    ) -> Op[Permit]:
        """Asks for n of `rate` permits per period. At most `burst` (default: rate) come at once."""

        def permit(reply: pb.Reply) -> Permit:
            result = reply.limiter_acquire
            return Permit(result.allowed, result.remaining, result.retry_after_ms / 1000)

        acquire = pb.LimiterAcquire(
            key=to_bytes(key),
            rate=rate,
            period_ms=to_ms(period),
            burst=rate if burst is None else burst,
            n=positive(n),
        )
        return Op(pb.Request(limiter_acquire=acquire), permit)
