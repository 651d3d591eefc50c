"""Commands for sorted sets."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import Literal

from .. import kv_pb2 as pb
from ..decoding import Returns, S
from ..values import Bytes, Duration, KeyRange, Popped, Scored, to_bytes, to_range, to_scored
from .base import Op, Pages, all_bytes, command, counted, paged, positive
from .collections import Combination, pop_op, to_combination, to_store

Aggregate = Literal["sum", "min", "max"]


def ranks(first: int = 0, last: int = -1) -> pb.ZSetSpan:
    """Names the members from rank `first` to `last`, both included. -1 is the last member."""
    return pb.ZSetSpan(ranks=pb.ZSetSpan.Ranks(first=first, last=last))


def scores(
    min: float = -math.inf,
    max: float = math.inf,
    *,
    exclude_min: bool = False,
    exclude_max: bool = False,
) -> pb.ZSetSpan:
    """Names the members with a score from `min` to `max`."""
    least = pb.ScoreBound(score=min, exclusive=exclude_min)
    greatest = pb.ScoreBound(score=max, exclusive=exclude_max)
    return pb.ZSetSpan(scores=pb.ZSetSpan.Scores(min=least, max=greatest))


def _span(span: pb.ZSetSpan | KeyRange | None) -> pb.ZSetSpan:
    if isinstance(span, KeyRange):
        return pb.ZSetSpan(members=to_range(span))
    return ranks() if span is None else span


def _combine(
    how: Combination, keys: Sequence[Bytes], weights: Sequence[float], aggregate: Aggregate
) -> pb.ZSetCombine:
    return pb.ZSetCombine(
        combination=to_combination(how),
        keys=all_bytes(keys),
        weights=weights,
        aggregate=f"AGGREGATE_{aggregate.upper()}",
    )


class ZSetCommands(Returns[S]):
    """A `span` is kvd.ranks(...), kvd.scores(...), or a range of members' names. None is all."""

    def _scored(self, result: pb.ZSetMembersResult) -> list[Scored[S]]:
        return to_scored(result, self._decode)

    @command
    def zset_add(
        self,
        key: Bytes,
        members: Mapping[str, float] | Mapping[bytes, float],
        *,
        if_absent: bool = False,
        if_present: bool = False,
        if_greater: bool = False,
        if_less: bool = False,
    ) -> Op[int]:
        """Sets the scores of members, and counts those that are new or have changed."""
        add = pb.ZSetAdd(
            key=to_bytes(key),
            members=[pb.ZSetMember(member=to_bytes(m), score=s) for m, s in members.items()],
            if_absent=if_absent,
            if_present=if_present,
            if_greater=if_greater,
            if_less=if_less,
        )
        return Op(pb.Request(zset_add=add), lambda reply: reply.zset_add.changed)

    @command
    def zset_increment(self, key: Bytes, member: Bytes, delta: float = 1) -> Op[float]:
        """Adds to the score of a member, and returns the sum."""
        scored = pb.ZSetMember(member=to_bytes(member), score=delta)
        add = pb.ZSetAdd(key=to_bytes(key), members=[scored], increment=True)
        return Op(pb.Request(zset_add=add), lambda reply: reply.zset_add.score)

    @command
    def zset_remove(self, key: Bytes, *members: Bytes) -> Op[int]:
        """Removes members, and counts those that existed."""
        remove = pb.ZSetRemove(key=to_bytes(key), members=all_bytes(members))
        return counted(pb.Request(zset_remove=remove))

    @command
    def zset_score(self, key: Bytes, member: Bytes, *, revision: int = 0) -> Op[float | None]:
        """Returns the score of a member, or None."""
        ask = pb.ZSetScore(key=to_bytes(key), members=[to_bytes(member)], at_revision=revision)
        return Op(
            pb.Request(zset_score=ask),
            lambda reply: reply.zset_score.scores[0] if reply.zset_score.present[0] else None,
        )

    @command
    def zset_rank(
        self, key: Bytes, member: Bytes, *, descending: bool = False, revision: int = 0
    ) -> Op[int | None]:
        """Returns the rank of a member, counted from 0, or None."""
        ask = pb.ZSetRank(
            key=to_bytes(key), member=to_bytes(member), descending=descending, at_revision=revision
        )
        return Op(pb.Request(zset_rank=ask), lambda r: r.zset_rank.rank, {pb.NOT_FOUND: None})

    @paged
    def zset_range(
        self,
        key: Bytes,
        span: pb.ZSetSpan | KeyRange | None = None,
        *,
        descending: bool = False,
        offset: int = 0,
        limit: int | None = None,
        revision: int = 0,
    ) -> Pages[Scored[S]]:
        """Iterates over the members of a span with their scores."""

        def advance(read: pb.ZSetRange, result: pb.ZSetMembersResult) -> None:
            read.offset += len(result.members)

        first = pb.ZSetRange(
            key=to_bytes(key),
            span=_span(span),
            descending=descending,
            offset=offset,
            at_revision=revision,
        )
        return Pages(pb.Request(zset_range=first), self._scored, advance, limit)

    @command
    def zset_range_store(
        self,
        store: Bytes,
        key: Bytes,
        span: pb.ZSetSpan | KeyRange | None = None,
        *,
        descending: bool = False,
        offset: int = 0,
        limit: int | None = None,
    ) -> Op[int]:
        """Replaces the key `store` with the result of zset_range, and counts its members."""
        copy = pb.ZSetRange(
            key=to_bytes(key),
            span=_span(span),
            descending=descending,
            offset=offset,
            limit=0 if limit is None else positive(limit),
            store=to_store(store),
        )
        return Op(pb.Request(zset_range=copy), lambda reply: reply.zset_range.stored)

    @command
    def zset_count(
        self, key: Bytes, span: pb.ZSetSpan | KeyRange | None = None, *, revision: int = 0
    ) -> Op[int]:
        """Counts the members of a span."""
        count = pb.ZSetCount(key=to_bytes(key), span=_span(span), at_revision=revision)
        return counted(pb.Request(zset_count=count))

    @command
    def zset_pop(
        self, *keys: Bytes, count: int = 1, greatest: bool = False, block: Duration = 0
    ) -> Op[Popped[Scored[S], S] | None]:
        """Takes up to `count` members of the first sorted set that has any, or returns None."""

        def popped(reply: pb.Reply) -> Popped[Scored[S], S] | None:
            items = self._scored(reply.zset_pop)
            return Popped(self._decode(reply.zset_pop.key), items) if items else None

        def add_back(reply: pb.Reply) -> pb.Request:
            result = reply.zset_pop
            add = pb.ZSetAdd(key=result.key, members=result.members, if_absent=True)
            return pb.Request(zset_add=add)

        pop = pb.ZSetPop(keys=all_bytes(keys), count=positive(count), greatest=greatest)
        return pop_op(pb.Request(zset_pop=pop), popped, block, add_back)

    @command
    def zset_remove_range(self, key: Bytes, span: pb.ZSetSpan | KeyRange) -> Op[int]:
        """Removes the members of a span, and counts them."""
        remove = pb.ZSetRemoveRange(key=to_bytes(key), span=_span(span))
        return counted(pb.Request(zset_remove_range=remove))

    @command
    def zset_random(
        self, key: Bytes, count: int = 1, *, repeats: bool = False
    ) -> Op[list[Scored[S]]]:
        """Returns up to `count` random members with their scores."""
        draw = pb.ZSetRandom(key=to_bytes(key), count=positive(count), repeats=repeats)
        return Op(pb.Request(zset_random=draw), lambda reply: self._scored(reply.zset_random))

    @command
    def zset_combine(
        self,
        how: Combination,
        *keys: Bytes,
        weights: Sequence[float] = (),
        aggregate: Aggregate = "sum",
        revision: int = 0,
    ) -> Op[list[Scored[S]]]:
        """Returns the union, intersection or difference of sorted sets."""
        combine = _combine(how, keys, weights, aggregate)
        combine.at_revision = revision
        return Op(pb.Request(zset_combine=combine), lambda reply: self._scored(reply.zset_combine))

    @command
    def zset_combine_store(
        self,
        store: Bytes,
        how: Combination,
        *keys: Bytes,
        weights: Sequence[float] = (),
        aggregate: Aggregate = "sum",
    ) -> Op[int]:
        """Replaces the key `store` with the result of zset_combine, and counts its members."""
        combine = _combine(how, keys, weights, aggregate)
        combine.store = to_store(store)
        return Op(pb.Request(zset_combine=combine), lambda reply: reply.zset_combine.stored)
