"""Requests over all slots, or for all shards, whose replies are merged into one.

The merged reply has the revision 0, because no revision spans shards.
"""

from __future__ import annotations

import copy
import random
from functools import partial
from typing import TYPE_CHECKING

from .. import kv_pb2 as pb
from ..core import limits
from ..core.session import OnEnd, Session
from ..errors import Error, OutcomeUnknown, client_closed, error_of
from . import slots
from .division import Part, Division, is_outage, late, withdraw

if TYPE_CHECKING:
    from .cluster import Cluster

SPARE_KEYS = 32  # beyond a shard's share of a page, since keys do not spread evenly


def merge_page(read: pb.Range, merged: pb.RangeResult, page: pb.RangeResult) -> pb.RangeResult:
    """Returns the keys up to the nearer cursor. The cursor is a key, so it suits every shard."""
    result = pb.RangeResult(count=merged.count + page.count, total=merged.total + page.total)
    if read.count_only:
        result.count = min(result.count, read.limit or result.count)
        return result
    cursors = [one.cursor for one in (merged, page) if one.more]
    cursor = (max if read.descending else min)(cursors, default=b"")
    kvs = sorted([*merged.kvs, *page.kvs], key=lambda kv: kv.key, reverse=read.descending)
    count = size = 0
    for kv in kvs:
        if cursor and (kv.key < cursor if read.descending else kv.key > cursor):
            break
        size += kv.ByteSize()
        if count and (count == read.limit or size > limits.REPLY_FRAME_BYTES_MAX):
            cursor = kvs[count - 1].key
            break
        count += 1
    result.kvs.extend(kvs[:count])
    result.count, result.more, result.cursor = count, bool(cursor), cursor
    return result


class Gather(Division):
    def __init__(self, cluster: Cluster, request: pb.Request, on_end: OnEnd, deadline: int) -> None:
        super().__init__(cluster, request)
        self._name: str = request.WhichOneof("command")
        self._on_end = on_end
        self._deadline = deadline
        self._reply = pb.Reply()
        self._error: Error | None = None
        self._has_written = False  # or may have
        self._asks_for_shares = not request.range.count_only  # of the limit of a range
        self._weight = 0  # the slots of the shards that had a random key
        self._asked: set[Session] = set()
        cluster.set_timer(self._expire, deadline)
        if self._name in slots.OF_SCRIPTS:
            # No redirect would tell of a shard that the map lacks.
            self.left, self.source = 0, cluster.read_map(cluster.shard(slots.HOME_SHARD))
        cluster.freshen()
        self.pump()

    def pump(self) -> None:
        cluster = self.cluster
        if self not in cluster.divisions:
            return
        is_due = self.is_due()
        if not (self._error or cluster.seed.is_closing):
            for part in self._next_parts(is_due):
                self._send(part)
        if self.parts:
            return
        if self._error or (is_due and not self.left):
            self._finish()
        elif cluster.seed.is_closing or cluster.seed.now >= self._deadline:
            self._expire()
        else:
            cluster.check_soon()

    def _next_parts(self, is_due: bool) -> list[Part]:
        cluster = self.cluster
        if self._name in slots.OF_SCRIPTS:
            parts = self.divide(slots.ALL, with_empty=True)
            return [part for part in parts if part.session not in self._asked]
        if not is_due or (self.last and self._deadline - cluster.seed.now <= limits.LAST_TRY_MS):
            return []
        if self.request.delete.limit:
            return [] if self.parts else self.divide(self.left)[:1]
        return self.divide(self.left)

    def _send(self, part: Part) -> None:
        request = slots.with_slots(self.request, part.slots)
        if self._asks_for_shares and (limit := request.range.limit):
            share = limit * part.slots.bit_count() // slots.SLOTS
            request.range.limit = min(limit, share + SPARE_KEYS)
        if request.delete.limit:
            request.delete.limit -= self._reply.delete.deleted
        self.left &= ~part.slots
        self.parts.append(part)
        self._asked.add(part.session)
        now, on_end = self.cluster.seed.now, partial(self._on_part, part)
        try:
            part.call = part.session.submit(request, on_end, self._deadline - now)
        except Error as error:
            self.cluster.set_timer(partial(on_end, error), now)

    def take_back(self, part: Part) -> None:
        if part.call:
            withdraw(self.cluster, part.session, part.call)

    def _on_part(self, part: Part, outcome: pb.Reply | Error) -> None:
        self.parts.remove(part)
        if not isinstance(outcome, Error):
            self._merge(part, outcome)
            if self._asks_for_shares and not (self.parts or self.left):
                self._fill_page()
        elif outcome.code != pb.MOVED:
            self._has_written |= isinstance(outcome, OutcomeUnknown)
            if is_outage(outcome) and not self._error:
                self.cluster.on_trouble(part.session)
            self._error = self._error or outcome
            if part.call and part.call.read:
                self.fail(outcome)
        elif self._name in slots.OF_SCRIPTS:
            self._asked.discard(part.session)
        else:
            self.put_back(part, outcome)
        self.pump()

    def _fill_page(self) -> None:
        """Begins a second round at the cursor, if the shares have left the page short."""
        page = self._reply.range
        is_short = page.more and page.count < self.request.range.limit
        if is_short and page.ByteSize() < limits.REPLY_FRAME_BYTES_MAX // 2:
            self.request = copy.deepcopy(self.request)
            self.request.range.cursor, self.request.range.with_total = page.cursor, False
            page.more, self._asks_for_shares, self.left = False, False, slots.ALL

    def _merge(self, part: Part, reply: pb.Reply) -> None:
        name = self._name
        merged, result = getattr(self._reply, name), getattr(reply, name)
        merged.SetInParent()
        if name == "range":
            self._reply = pb.Reply(range=merge_page(self.request.range, merged, result))
        elif name == "count":
            merged.count += result.count
        elif name == "delete":
            merged.deleted += result.deleted
            merged.previous.extend(result.previous)
            self._has_written |= result.deleted > 0
            if merged.deleted >= self.request.delete.limit > 0:
                self.left = 0
        elif name == "key_random":
            weight = part.slots.bit_count() if result.elements else 0
            self._weight += weight
            if random.random() * self._weight < weight:
                merged.CopyFrom(result)
        elif name == "script_exists":
            merged.present[:] = list(map(min, merged.present or result.present, result.present))
        else:
            self._has_written = True
            if name == "script_load" or result.count > merged.count:
                merged.CopyFrom(result)

    def fail(self, error: Error) -> None:
        self._error = self._error or error
        for part in list(self.parts):
            if part.call:
                part.session.cancel(part.call)
        self.pump()

    def _expire(self) -> None:
        """The parts have the same deadline, and better words for it."""
        if self.cluster.seed.is_closing:
            self.fail(client_closed())
        elif not self.parts:
            slot = self.last.hint.slot if self.last else self.left.bit_length() - 1
            self.fail(late(self.cluster, slot, self.last))

    def _finish(self) -> None:
        self.retire()
        self.cluster.set_timer(self._expire)
        error = self._error
        if error and self._has_written and not isinstance(error, OutcomeUnknown):
            text = f"only some shards have done it: repeat it; {error}"
            error = error_of(pb.OUTCOME_UNKNOWN, text, error.reply)
        self._on_end(error or self._reply)
