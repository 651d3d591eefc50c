"""A request on its way from shard to shard, and the order among the requests of a slot.

H8: a session repeats a write until it has an answer. The write goes to another shard only after
MOVED, or if no try of it can have been done.
"""

from __future__ import annotations

import bisect
import itertools
from collections import deque
from functools import partial
from typing import TYPE_CHECKING

from .. import kv_pb2 as pb
from ..core import limits
from ..core.call import MAY_WAIT, Call
from ..core.session import OnEnd, Session
from ..errors import CLOSED, Error, client_closed, error_of
from . import slots
from .gather import Gather
from .division import is_outage, late, withdraw

if TYPE_CHECKING:
    from .cluster import Cluster

_serials = itertools.count()


class Lane:
    """The requests of one slot. They are at one shard at a time, so none overtakes another.

    After MOVED the first one goes alone: a shard that is about to take the slot over could refuse
    it, and accept the second.
    """

    def __init__(self, cluster: Cluster, slot: int) -> None:
        self.cluster = cluster
        self.slot = slot
        self.waiting: deque[Route] = deque()  # in the order of submission
        self.sent: set[Route] = set()  # without blocking pops, which may wait for a later push
        self.session: Session | None = None  # of those
        self.is_probing = False
        self.retry_at = 0

    def pump(self) -> None:
        cluster = self.cluster
        while self.waiting and not cluster.seed.is_closing:
            if self.slot == slots.EVERY:
                self.waiting.popleft().divide()
                continue
            session = cluster.session_of(self.slot)
            if self.sent and (self.is_probing or session is not self.session):
                return
            if session is None:
                return cluster.check_soon()
            if cluster.seed.now < self.retry_at:
                return cluster.set_timer(self.pump, self.retry_at)
            self.waiting.popleft().send(session)
        if not self.sent and cluster.lanes.get(self.slot) is self:
            del cluster.lanes[self.slot]


class Route:
    """A request of the program. It is called with the outcome of each of its calls."""

    lane: Lane | None = None
    slot = slots.UNKNOWN
    session: Session | None = None
    call: Call | None = None  # at that session
    gather: Gather | None = None
    is_waiting = False  # in its lane
    is_aborted = False
    was_spread = False
    redirects = 0
    last: Error | None = None  # why it is not done yet

    def __init__(
        self, cluster: Cluster, request: pb.Request, on_end: OnEnd, since: int, deadline: int
    ) -> None:
        self.cluster = cluster
        self.request = request
        self.on_end = on_end
        self.since = since
        self.deadline = deadline
        self.size: int = request.ByteSize()
        self.serial = next(_serials)

    def begin(self) -> None:
        self.cluster.routes[self] = None
        self.cluster.route_bytes += self.size
        self.cluster.check_soon()
        self.enter(self.cluster.slot_of(self.request)).pump()

    def adopt(self, session: Session, call: Call) -> None:
        """Begins with a call from the time before the client knew of shards."""
        self.session, self.call, self.is_aborted, call.on_end = session, call, call.is_stopped, self
        self.begin()

    def enter(self, slot: int) -> Lane:
        self._leave()
        lane = self.cluster.lanes.get(slot) or Lane(self.cluster, slot)
        self.slot, self.lane, self.cluster.lanes[slot] = slot, lane, lane
        if self.call is None:
            self.is_waiting = True
            if lane.waiting and self.serial < lane.waiting[-1].serial:
                bisect.insort(lane.waiting, self, key=lambda route: route.serial)
            else:
                lane.waiting.append(self)
            lane.is_probing |= self.redirects > 0
            self.cluster.set_timer(self._expire, self.deadline)
        elif not self.call.waits:
            lane.sent.add(self)
            lane.session = self.session
        return lane

    def _leave(self) -> None:
        if self.lane:
            self.lane.sent.discard(self)
            if self.is_waiting:
                self.lane.waiting.remove(self)
        self.is_waiting = False

    def send(self, session: Session) -> None:
        now, request = self.cluster.seed.now, self.request
        self.is_waiting = False
        # A try that cannot be answered in time would make a known outcome unknown.
        if self.redirects and self.deadline - now <= limits.LAST_TRY_MS:
            return
        name = request.WhichOneof("command")
        if name in MAY_WAIT and (block_ms := getattr(request, name).block_ms):
            getattr(request, name).block_ms = max(block_ms - (now - self.since), 1)
            self.since = now
        try:
            self.call = session.submit(request, self, self.deadline - now)
        except Error as error:
            return self.cluster.set_timer(partial(self._end, error), now)
        self.session = session
        self.cluster.set_timer(self._expire)
        self.enter(self.slot)

    def divide(self) -> None:
        self.is_waiting = False
        self.cluster.set_timer(self._expire)
        self.gather = Gather(self.cluster, self.request, self._end, self.deadline)

    def withdraw(self) -> None:
        if self.call and self.session:
            if self.slot == slots.EVERY or self.session is not self.cluster.session_of(self.slot):
                withdraw(self.cluster, self.session, self.call)

    def abort(self, awaits_element: bool) -> None:
        self.is_aborted = True
        if self.call and self.session:
            (self.session.stop if awaits_element else self.session.cancel)(self.call)
        elif self.gather:
            self.gather.fail(error_of(CLOSED, "cancelled"))
        else:
            self._end(error_of(CLOSED, "cancelled"))

    def __call__(self, outcome: pb.Reply | Error) -> None:
        session, lane = self.session, self.lane
        assert session and lane
        self.session = self.call = None
        if isinstance(outcome, Error) and (slot := self._next_slot(outcome)) is not None:
            if outcome.reply is not None:
                self.last, self.redirects = outcome, self.redirects + 1
            retry_at = self.cluster.redirect(session, outcome, self.redirects)
            next_lane = self.enter(slot)
            next_lane.retry_at = max(next_lane.retry_at, retry_at)
            next_lane.pump()
            lane.pump()
            return
        if isinstance(outcome, Error) and is_outage(outcome) and not self.is_aborted:
            self.cluster.on_trouble(session)
        if lane.sent == {self} and not (lane.waiting and lane.waiting[0].serial < self.serial):
            lane.is_probing = False
        self._end(outcome)

    def _next_slot(self, error: Error) -> int | None:
        """Returns where the request goes on, or None if the error ends it."""
        if self.is_aborted or self.cluster.seed.is_closing:
            return None
        if error.code == pb.MOVED and error.reply is None:
            return self.slot
        if error.code not in (pb.MOVED, pb.SPREAD) or slots.is_pinned(self.request):
            return None
        if error.code == pb.MOVED:
            return min(error.hint.slot, slots.HOME) if self.cluster.map else slots.UNKNOWN
        # The mode or the home prefixes may have changed.
        was_spread, self.was_spread = self.was_spread, True
        return slots.UNKNOWN if slots.is_divisible(self.request) and not was_spread else None

    def _expire(self) -> None:
        is_closing = self.cluster.seed.is_closing
        self._end(client_closed() if is_closing else late(self.cluster, self.slot, self.last))

    def _end(self, outcome: pb.Reply | Error) -> None:
        if self not in self.cluster.routes:
            return
        del self.cluster.routes[self]
        self.cluster.route_bytes -= self.size
        self.cluster.set_timer(self._expire)
        self._leave()
        if self.lane:
            self.lane.pump()
        self.on_end(outcome)
