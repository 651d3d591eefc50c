"""A request that is divided among shards. Each slot is in one part, or is left for a later one."""

from __future__ import annotations

import abc
from collections.abc import Collection
from dataclasses import dataclass
from typing import TYPE_CHECKING

from .. import kv_pb2 as pb
from ..core.call import Call
from ..core.follow import Follow
from ..core.session import Session
from ..errors import CLOSED, Error, error_of
from . import slots

if TYPE_CHECKING:
    from .cluster import Cluster

WITHDRAWN = "the map names another shard"


def withdraw(cluster: Cluster, session: Session, call: Call) -> None:
    """Ends a call that has done nothing, with a MOVED that has no reply."""
    if call.without_effect and (cluster.map or not call.wire_id):
        session.send_cancel(call)
        session.fail(call, pb.MOVED, WITHDRAWN)


def is_outage(error: Error) -> bool:
    is_silent = error.code == pb.DEADLINE and error.reply is None
    return is_silent or error.code in (CLOSED, pb.NO_LEADER, pb.NOT_MEMBER, pb.OUTCOME_UNKNOWN)


def late(cluster: Cluster, slot: int, last: Error | None) -> Error:
    """Returns the error of a request that no shard has taken."""
    if slot < 0:
        return error_of(CLOSED, f"not sent before the timeout: {cluster.why or 'no shard answers'}")
    text = f"no shard served slot {slot} before the timeout: see kvctl shard list"
    if last:
        return error_of(pb.MOVED, f"{text}; last answer: {last.message}", last.reply)
    return error_of(pb.MOVED, text)


@dataclass(eq=False)
class Part:
    session: Session
    slots: int
    call: Call | None = None
    follow: Follow | None = None


class Division(abc.ABC):
    def __init__(self, cluster: Cluster, request: pb.Request) -> None:
        self.cluster = cluster
        self.request = request
        self.parts: list[Part] = []
        self.left = slots.ALL
        self.last: Error | None = None  # the newest redirect
        self.source: Session | None = None  # whose map is awaited
        self._redirects = 0
        self._retry_at = 0
        cluster.divisions[self] = None

    @abc.abstractmethod
    def pump(self) -> None:
        """Sends the slots that are left."""

    @abc.abstractmethod
    def take_back(self, part: Part) -> None:
        """Ends a part whose slots belong to another shard, if that is safe."""

    def is_due(self) -> bool:
        if self.cluster.seed.now < self._retry_at:
            self.cluster.set_timer(self.pump, self._retry_at)
            return False
        if self.source not in self.cluster.reading:
            self.source = None
        return self.source is None

    def divide(self, wanted: int, with_empty: bool = False) -> list[Part]:
        """Returns a part for each known owner of these slots."""
        cluster, parts = self.cluster, []
        if not cluster.map:
            plain = None if cluster.is_sharded else cluster.session_of(slots.NONE)
            return [Part(plain, wanted)] if plain and wanted else []
        for number in cluster.map.shards:
            share = wanted & cluster.map.slots_of(number)
            if (share or with_empty) and (session := cluster.shard(number)):
                parts.append(Part(session, share))
        return parts

    def put_back(self, part: Part, error: Error) -> None:
        self.left |= part.slots
        if error.reply is not None:
            self.last, self.source, self._redirects = error, part.session, self._redirects + 1
            self._retry_at = self.cluster.redirect(part.session, error, self._redirects)

    def withdraw(self, suspects: Collection[Session]) -> None:
        for part in [part for part in self.parts if part.session in suspects]:
            owners = {owner.session for owner in self.divide(part.slots)}
            if owners - {part.session} or not self.cluster.is_listed(part.session):
                self.take_back(part)

    def retire(self) -> None:
        self.cluster.divisions.pop(self, None)
        self.cluster.set_timer(self.pump)
        self.left = 0
