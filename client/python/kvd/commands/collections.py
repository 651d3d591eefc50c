"""Commands for hashes, lists and sets. An absent key is an empty collection."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from datetime import datetime
from typing import Literal, TypeVar

from .. import kv_pb2 as pb
from ..decoding import Returns, S
from ..values import Bytes, Duration, Popped, to_bytes, to_ms, to_seconds
from .base import (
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
)
from .keys import to_until_ms

T = TypeVar("T")
End = Literal["left", "right"]
Combination = Literal["union", "intersection", "difference"]


def _end(end: End) -> str:
    return f"LIST_{end.upper()}"


def to_combination(how: Combination) -> str:
    return f"COMBINE_{how.upper()}"


def to_store(key: Bytes) -> bytes:
    if not (store := to_bytes(key)):
        raise ValueError("the key to store the result in is empty")
    return store


def pop_op(
    request: pb.Request,
    decode: Callable[[pb.Reply], T | None],
    block: Duration,
    undo: Callable[[pb.Reply], pb.Request] | None,
) -> Op[T | None]:
    return Op(request, decode, {pb.DEADLINE: None, pb.NOT_FOUND: None}, to_seconds(block), undo)


def _push_back(pop: pb.ListPop) -> Callable[[pb.Reply], pb.Request]:
    return lambda reply: pb.Request(
        list_push=pb.ListPush(
            key=reply.list_pop.key or pop.key,
            end=pop.end,
            elements=reversed(reply.list_pop.elements),
        )
    )


class HashCommands(Returns[S]):
    def _pairs(self, result: pb.HashFieldsResult) -> list[tuple[S, S]]:
        return [(self._decode(field.name), self._decode(field.value)) for field in result.fields]

    @command
    def hash_set(
        self,
        key: Bytes,
        fields: Mapping[str, Bytes] | Mapping[bytes, Bytes],
        *,
        ttl: Duration | None = None,
        if_absent: bool = False,
    ) -> Op[int]:
        """Sets fields, and counts the new ones. `ttl` is that of these fields alone."""
        packed = [
            pb.HashField(name=to_bytes(name), value=to_bytes(value), ttl_ms=to_ms(ttl))
            for name, value in fields.items()
        ]
        change = pb.HashSet(key=to_bytes(key), fields=packed, if_absent=if_absent)
        return counted(pb.Request(hash_set=change))

    @command
    def hash_get(self, key: Bytes, field: Bytes, *, revision: int = 0) -> Op[S | None]:
        """Returns the value of a field, or None."""
        get = pb.HashGet(key=to_bytes(key), fields=[to_bytes(field)], at_revision=revision)
        return Op(pb.Request(hash_get=get), lambda reply: self._optional(reply.hash_get)[0])

    @command
    def hash_get_many(
        self, key: Bytes, *fields: Bytes, revision: int = 0
    ) -> Op[list[S | None]]:
        """Returns the value, or None, of each field."""
        get = pb.HashGet(key=to_bytes(key), fields=all_bytes(fields), at_revision=revision)
        return Op(pb.Request(hash_get=get), lambda reply: self._optional(reply.hash_get))

    @command
    def hash_get_all(self, key: Bytes, *, revision: int = 0) -> Op[dict[S, S]]:
        """Returns a hash that fits one reply. hash_scan reads larger ones."""
        request = pb.Request(hash_get_all=pb.HashGetAll(key=to_bytes(key), at_revision=revision))
        return Op(request, lambda reply: dict(self._pairs(reply.hash_get_all)))

    @command
    def hash_delete(self, key: Bytes, *fields: Bytes) -> Op[int]:
        """Deletes fields, and counts those that existed."""
        delete = pb.HashDelete(key=to_bytes(key), fields=all_bytes(fields))
        return counted(pb.Request(hash_delete=delete))

    @command
    def hash_exists(self, key: Bytes, field: Bytes, *, revision: int = 0) -> Op[bool]:
        """Tells whether a field exists."""
        ask = pb.HashExists(key=to_bytes(key), fields=[to_bytes(field)], at_revision=revision)
        return Op(pb.Request(hash_exists=ask), lambda reply: reply.hash_exists.present[0])

    @command
    def hash_len(self, key: Bytes, *, revision: int = 0) -> Op[int]:
        """Counts the fields."""
        return counted(pb.Request(hash_len=pb.HashLen(key=to_bytes(key), at_revision=revision)))

    @command
    def hash_add(self, key: Bytes, field: Bytes, delta: int = 1) -> Op[int]:
        """Adds to the number in a field, and returns the sum."""
        add = pb.HashAdd(key=to_bytes(key), field=to_bytes(field), delta=delta)
        return Op(pb.Request(hash_add=add), lambda reply: reply.hash_add.value)

    @paged
    def hash_scan(
        self, key: Bytes, *, limit: int | None = None, revision: int = 0
    ) -> Pages[tuple[S, S]]:
        """Iterates over names and values in the order of the names."""
        request = pb.Request(hash_scan=pb.HashScan(key=to_bytes(key), at_revision=revision))
        return Pages(request, self._pairs, after_cursor, limit)

    @paged
    def hash_names(
        self, key: Bytes, *, limit: int | None = None, revision: int = 0
    ) -> Pages[S]:
        """Iterates over the names in order."""
        request = pb.Request(hash_names=pb.HashNames(key=to_bytes(key), at_revision=revision))
        return Pages(request, lambda result: self._all(result.elements), after_cursor, limit)

    @command
    def hash_random(
        self, key: Bytes, count: int = 1, *, repeats: bool = False
    ) -> Op[list[tuple[S, S]]]:
        """Returns random fields with their values."""
        draw = pb.HashRandom(key=to_bytes(key), count=positive(count), repeats=repeats)
        return Op(pb.Request(hash_random=draw), lambda reply: self._pairs(reply.hash_random))

    @command
    def hash_expire(
        self,
        key: Bytes,
        *fields: Bytes,
        ttl: Duration | None = None,
        until: datetime | None = None,
        if_endless: bool = False,
        if_ending: bool = False,
        if_later: bool = False,
        if_earlier: bool = False,
    ) -> Op[list[bool]]:
        """Lets fields expire; without `ttl` and `until` never. Tells of each if it has changed."""
        at_most_one(ttl=ttl, until=until)
        expire = pb.HashExpire(
            key=to_bytes(key),
            fields=all_bytes(fields),
            ttl_ms=to_ms(ttl) or None,
            until_ms=to_until_ms(until),
            if_endless=if_endless,
            if_ending=if_ending,
            if_later=if_later,
            if_earlier=if_earlier,
        )
        return Op(pb.Request(hash_expire=expire), lambda r: [n > 0 for n in r.hash_expire.numbers])

    @command
    def hash_ttl(self, key: Bytes, *fields: Bytes) -> Op[dict[S, float | None]]:
        """Returns the seconds that each existing field has left; None if it does not expire."""
        names = all_bytes(fields)

        def seconds(reply: pb.Reply) -> dict[S, float | None]:
            pairs = zip(self._all(names), reply.hash_ttl.numbers)
            return {name: ms / 1000 if ms >= 0 else None for name, ms in pairs if ms != -2}

        return Op(pb.Request(hash_ttl=pb.HashTtl(key=to_bytes(key), fields=names)), seconds)


class ListCommands(Returns[S]):
    @command
    def list_push(
        self, key: Bytes, *elements: Bytes, end: End = "right", if_present: bool = False
    ) -> Op[int]:
        """Pushes elements one after the other, and returns the length."""
        push = pb.ListPush(
            key=to_bytes(key), end=_end(end), elements=all_bytes(elements), if_present=if_present
        )
        return counted(pb.Request(list_push=push))

    @command
    def list_pop(self, key: Bytes, *, end: End = "left", block: Duration = 0) -> Op[S | None]:
        """Takes an element, or returns None. It waits `block` seconds; math.inf has no end."""
        pop = pb.ListPop(key=to_bytes(key), end=_end(end))
        request = pb.Request(list_pop=pop)
        return pop_op(
            request, lambda r: self._first(r.list_pop.elements), block, _push_back(pop)
        )

    @command
    def list_pop_many(
        self, *keys: Bytes, count: int = 1, end: End = "left", block: Duration = 0
    ) -> Op[Popped[S, S] | None]:
        """Takes up to `count` elements of the first list that has any, or returns None."""

        def popped(reply: pb.Reply) -> Popped[S, S] | None:
            items = self._all(reply.list_pop.elements)
            return Popped(self._decode(reply.list_pop.key), items) if items else None

        pop = pb.ListPop(keys=all_bytes(keys), end=_end(end), count=positive(count))
        return pop_op(pb.Request(list_pop=pop), popped, block, _push_back(pop))

    @command
    def list_move(
        self,
        key: Bytes,
        to: Bytes,
        *,
        end: End = "left",
        to_end: End = "right",
        block: Duration = 0,
    ) -> Op[S | None]:
        """Moves an element to another list in one change, and returns it, or None."""
        move = pb.ListMove(key=to_bytes(key), to=to_bytes(to), to_end=_end(to_end))
        setattr(move, "from", pb.ListEnd.Value(_end(end)))
        request = pb.Request(list_move=move)
        return pop_op(request, lambda r: self._first(r.list_move.elements), block, None)

    @command
    def list_range(
        self, key: Bytes, first: int = 0, last: int = -1, *, revision: int = 0
    ) -> Op[list[S]]:
        """Returns the elements from `first` to `last`, both included. -1 is the last element."""
        read = pb.ListRange(key=to_bytes(key), first=first, last=last, at_revision=revision)
        return Op(pb.Request(list_range=read), lambda reply: self._all(reply.list_range.elements))

    @command
    def list_index(self, key: Bytes, index: int, *, revision: int = 0) -> Op[S]:
        """Returns an element. Raises OutOfBounds."""
        read = pb.ListIndex(key=to_bytes(key), index=index, at_revision=revision)
        return Op(pb.Request(list_index=read), lambda r: self._decode(r.list_index.elements[0]))

    @command
    def list_set(self, key: Bytes, index: int, element: Bytes) -> Op[None]:
        """Replaces an element. Raises OutOfBounds."""
        change = pb.ListSet(key=to_bytes(key), index=index, element=to_bytes(element))
        return done(pb.Request(list_set=change))

    @command
    def list_len(self, key: Bytes, *, revision: int = 0) -> Op[int]:
        """Counts the elements."""
        return counted(pb.Request(list_len=pb.ListLen(key=to_bytes(key), at_revision=revision)))

    @command
    def list_insert(
        self, key: Bytes, pivot: Bytes, element: Bytes, *, after: bool = False
    ) -> Op[int]:
        """Inserts before or after the first `pivot`, and returns the length. Raises NotFound."""
        insert = pb.ListInsert(
            key=to_bytes(key), pivot=to_bytes(pivot), element=to_bytes(element), after=after
        )
        return counted(pb.Request(list_insert=insert))

    @command
    def list_remove(self, key: Bytes, element: Bytes, count: int = 0) -> Op[int]:
        """Removes equal elements: all, the first `count`, or the last -`count`. Counts them."""
        remove = pb.ListRemove(key=to_bytes(key), element=to_bytes(element), count=count)
        return counted(pb.Request(list_remove=remove))

    @command
    def list_trim(self, key: Bytes, first: int, last: int) -> Op[int]:
        """Keeps only the elements from `first` to `last`, and returns the length."""
        return counted(pb.Request(list_trim=pb.ListTrim(key=to_bytes(key), first=first, last=last)))


class SetCommands(Returns[S]):
    @command
    def set_add(self, key: Bytes, *members: Bytes) -> Op[int]:
        """Adds members, and counts the new ones."""
        return counted(pb.Request(set_add=pb.SetAdd(key=to_bytes(key), members=all_bytes(members))))

    @command
    def set_remove(self, key: Bytes, *members: Bytes) -> Op[int]:
        """Removes members, and counts those that existed."""
        remove = pb.SetRemove(key=to_bytes(key), members=all_bytes(members))
        return counted(pb.Request(set_remove=remove))

    @command
    def set_has(self, key: Bytes, member: Bytes, *, revision: int = 0) -> Op[bool]:
        """Tells whether the set has the member."""
        ask = pb.SetHas(key=to_bytes(key), members=[to_bytes(member)], at_revision=revision)
        return Op(pb.Request(set_has=ask), lambda reply: reply.set_has.present[0])

    @paged
    def set_members(
        self, key: Bytes, *, limit: int | None = None, revision: int = 0
    ) -> Pages[S]:
        """Iterates over the members in order."""
        request = pb.Request(set_members=pb.SetMembers(key=to_bytes(key), at_revision=revision))
        return Pages(request, lambda result: self._all(result.elements), after_cursor, limit)

    @command
    def set_len(self, key: Bytes, *, revision: int = 0) -> Op[int]:
        """Counts the members."""
        return counted(pb.Request(set_len=pb.SetLen(key=to_bytes(key), at_revision=revision)))

    @command
    def set_pop(self, key: Bytes, count: int = 1) -> Op[list[S]]:
        """Takes up to `count` random members."""
        request = pb.Request(set_pop=pb.SetPop(key=to_bytes(key), count=positive(count)))
        return Op(request, lambda reply: self._all(reply.set_pop.elements))

    @command
    def set_random(self, key: Bytes, count: int = 1, *, repeats: bool = False) -> Op[list[S]]:
        """Returns up to `count` random members."""
        draw = pb.SetRandom(key=to_bytes(key), count=positive(count), repeats=repeats)
        return Op(pb.Request(set_random=draw), lambda reply: self._all(reply.set_random.elements))

    @command
    def set_combine(self, how: Combination, *keys: Bytes, revision: int = 0) -> Op[list[S]]:
        """Returns the union, intersection or difference of sets, in order."""
        combine = pb.SetCombine(
            combination=to_combination(how), keys=all_bytes(keys), at_revision=revision
        )
        return Op(pb.Request(set_combine=combine), lambda r: self._all(r.set_combine.elements))

    @command
    def set_combine_store(self, store: Bytes, how: Combination, *keys: Bytes) -> Op[int]:
        """Replaces the key `store` with the result of set_combine, and counts its members."""
        combine = pb.SetCombine(
            combination=to_combination(how), keys=all_bytes(keys), store=to_store(store)
        )
        return Op(pb.Request(set_combine=combine), lambda reply: reply.set_combine.stored)
