"""The sessions of all shards, and the reading of the map.

A session belongs to one cluster id for life. So its stamps reach no other shard.
"""

from __future__ import annotations

import contextlib
import dataclasses
import random
from collections.abc import Callable, Collection, Iterable
from functools import partial

from .. import kv_pb2 as pb
from ..core import limits
from ..core.call import LASTS, NEVER, OF_SESSION, Call
from ..core.link import ProtocolError, parse_address
from ..core.session import OnEnd, Options, Session
from ..errors import Error, client_closed, error_of
from . import slots
from .route import Lane, Route
from .division import Division

CHECK_FIRST_MS = 200  # most lost connections are replaced sooner, and need no new map
CHECK_MS = 1000  # between the reads of the map while a shard does not answer
OVERDUE_MS = 400  # a shard without an answer for so long may have lost its slots
OVERDUE_SHARE = 7 / 8  # of the client's limits: the rest is for the other shards
FRESH_MS = 10000  # no refusal announces a new home prefix, or the mode off
FREE_REDIRECTS = 2  # a move explains so many; later ones back off


def _addresses(shards: Iterable[pb.Shard]) -> list[str]:
    """Returns the client addresses, for each shard the leader's first."""
    found = []
    for shard in shards:
        for member in sorted(shard.members, key=lambda m: m.node_id != shard.leader_id):
            with contextlib.suppress(ValueError):
                found.append(parse_address(member.client_address))
    return found


def _is_overdue(session: Session) -> bool:
    since = session.now - OVERDUE_MS
    for call in session.calls if session.served_at <= since else ():
        if not (call.wire_id and (call.had_items or call.waits or call.name in LASTS)):
            return call.added_at <= since
    return False


class Cluster:
    """Takes requests as a session does. Without shards they go straight to the only session."""

    def __init__(self, options: Options) -> None:
        self.seed = Session(options)  # on the program's endpoints; also has the router's timers
        self.seed.observer = self
        self.sessions = [self.seed]  # the driver removes those that are closed
        self.is_sharded = False
        self.map: slots.Map | None = None
        self.why = "no shard has sent its map yet"  # the last read failed; "": it did not
        self.routes: dict[Route, None] = {}
        self.route_bytes = 0
        self.lanes: dict[int, Lane] = {}
        self.divisions: dict[Division, None] = {}
        self.reading: set[Session] = set()  # are asked for the map
        self._options = options
        self._plain: Session | None = self.seed  # gets requests while there is no map
        self._by_id: dict[int, Session] = {}
        self._sharded_id = 0
        self._first = 0  # the number of the shard that answered first
        self._scout: Session | None = None  # reads the map wherever it reaches a shard
        self._suspects: set[Session] = set()  # have failed since the last map
        self._surveyed = 0  # the number of the shard that was last asked because of trouble
        self._read_at = 0
        self._check_at = 0

    # The program's calls

    def submit(self, request: pb.Request, on_end: OnEnd, timeout: int) -> Call | Route:
        if not self.is_sharded and self._plain:
            return self._plain.submit(request, on_end, timeout)
        if self.seed.is_closing:
            raise client_closed()
        Session.check(request)
        route = Route(self, request, on_end, self.seed.now, self.seed.now + timeout)
        count, size = len(self.routes), self.route_bytes
        share = max((count + 1) / limits.REQUESTS_MAX, (size + route.size) / limits.BYTES_MAX)
        session = self.session_of(self.slot_of(request)) if share > OVERDUE_SHARE else None
        if share > 1 or (session and _is_overdue(session)):
            text = f"this client has {count} requests of {size} bytes in progress"
            raise error_of(pb.BUSY, f"{text}: wait for some answers")
        route.begin()
        return route

    def abort(self, handle: Call | Route, awaits_element: bool) -> None:
        """Cancels a call. With `awaits_element` a blocking pop gets its last answer first."""
        if isinstance(handle, Route):
            handle.abort(awaits_element)
        elif isinstance(handle.on_end, Route):
            handle.on_end.abort(awaits_element)
        else:
            for session in self.sessions:
                if handle in session.calls:
                    (session.stop if awaits_element else session.cancel)(handle)

    def shut_down(self, on_done: Callable[[], None]) -> None:
        left = {session for session in self.sessions if not session.is_closed}

        def on_shut(session: Session) -> None:
            left.remove(session)
            if not left:
                on_done()

        self.seed.is_closing = True
        for session in list(left):
            session.shut_down(partial(on_shut, session))

    def close(self) -> None:
        for session in self.sessions:
            session.close()
        for division in list(self.divisions):
            division.pump()

    def describe(self) -> str:
        lost = [s for s in self.sessions if s.calls and not s.router.current] or [self.seed]
        return "; ".join(session.router.describe() for session in lost)

    # Where requests go

    def slot_of(self, request: pb.Request) -> int:
        if self.map:
            return self.map.slot_of(request)
        return slots.UNKNOWN if self.is_sharded and slots.needs_map(request) else slots.NONE

    def session_of(self, slot: int) -> Session | None:
        """Returns None if the map does not tell."""
        if slot in (slots.UNKNOWN, slots.EVERY):
            return None
        if not self.map:
            return self._plain
        if slot != slots.NONE:
            return self.shard(self.map.owners[slot])
        return self.shard(self._first) or self.shard(slots.HOME_SHARD)

    def shard(self, number: int) -> Session | None:
        """Returns the session of a listed shard. It connects with its first call."""
        shard = self.map.shards.get(number) if self.map else None
        if shard and shard.cluster_id not in self._by_id:
            if not (addresses := _addresses([shard])):
                return None
            session = self._by_id[shard.cluster_id] = self._open(addresses)
            session.cluster_id = shard.cluster_id
            session.binding.make_firm()
        return self._by_id[shard.cluster_id] if shard else None

    def is_listed(self, session: Session) -> bool:
        shards = self.map.shards.values() if self.map else ()
        return not shards or any(shard.cluster_id == session.cluster_id for shard in shards)

    def _open(self, addresses: list[str]) -> Session:
        addresses = addresses[: limits.ENDPOINTS_MAX]
        options = dataclasses.replace(self._options, addresses=addresses, token=b"", stay=False)
        session = Session(options)
        session.now, session.observer = self.seed.now, self
        self.sessions.append(session)
        return session

    def redirect(self, session: Session, error: Error, count: int) -> int:
        """Learns from the count-th refusal of a request. Returns the time of its next try."""
        if error.reply is None:
            return 0
        if self.map and error.code == pb.MOVED:
            self.map.follow(error.hint)
        self.read_map(session)
        if count <= FREE_REDIRECTS:
            return 0
        return self.seed.now + self.seed.backoff(count - FREE_REDIRECTS)

    # What sessions report

    def _is_foreign(self, cluster_id: int, sharded_id: int) -> bool:
        """Shard 1 may get another id, by `shard off` and `shard init`."""
        if self.map and cluster_id == self.map.shards[slots.HOME_SHARD].cluster_id:
            return False
        return self._sharded_id not in (0, sharded_id)

    def check_hello(self, session: Session, hello: pb.HelloReply) -> None:
        # A node tells nothing to a client that lacks a login, and refuses its requests.
        if not self.is_sharded or not hello.node_id:
            return
        if hello.sharded_id and self._is_foreign(hello.cluster_id, hello.sharded_id):
            raise ProtocolError(
                f"it is shard {hello.shard} of another sharded cluster ({hello.sharded_id:016x}, "
                f"not {self._sharded_id:016x}): correct the endpoints"
            )
        if hello.cluster_id != session.cluster_id or not hello.cluster_id:
            if not hello.shard:
                raise ProtocolError("it is no shard of this cluster")
            if session.cluster_id:
                raise ProtocolError(f"it is shard {hello.shard}, with another cluster id")

    def on_hello(self, session: Session, hello: pb.HelloReply) -> None:
        if hello.leader_id:
            self._suspects.discard(session)
        if self.is_sharded and session is self.seed and not session.binding.is_firm:
            self._by_id = {session.cluster_id: session}
        if hello.shard_mode == pb.SHARDS_ON and not self.is_sharded:
            self._sharded_id, self._first = hello.sharded_id, hello.shard
            if hello.sharded_id and not hello.shard:
                self._plain = None
            self.on_sharded(session)

    def on_sharded(self, session: Session) -> None:
        """Begins to route, also the calls in progress."""
        if self.is_sharded or session.is_closing:
            return
        self.is_sharded = True
        self._by_id[session.cluster_id] = session
        if password := session.credentials.password:
            self._options.password = password.value
        session.router.share_endpoints()
        for call in list(session.calls):
            if not (call.endless or call.name in OF_SESSION or isinstance(call.on_end, Route)):
                request = pb.Request.FromString(call.body)
                Route(self, request, call.on_end, call.added_at, call.deadline).adopt(session, call)
        self.read_map(session)
        self._reconsider([session])

    def on_trouble(self, session: Session) -> None:
        """The shard may have other members, another cluster id, or fewer slots by now."""
        if self.is_sharded and session is not self._scout:
            self._suspects.add(session)
            self.check_soon()

    # The map

    def check_soon(self) -> None:
        if self._check not in self.seed.timers:
            self.seed.set_timer(self._check, max(self.seed.now + CHECK_FIRST_MS, self._check_at))

    def _check(self) -> None:
        if self.seed.is_closing or not self.is_sharded:
            return
        self._close_unlisted()
        self._suspects.update(filter(_is_overdue, self._by_id.values()))
        waits = any(lane.waiting for lane in self.lanes.values())
        if self._suspects or waits or any(division.left for division in self.divisions):
            self.read_map(self._choose_source())
            self._check_at = self.seed.now + CHECK_MS
        if self.routes or any(not call.had_items for s in self.sessions for call in s.calls):
            self.check_soon()

    def freshen(self) -> None:
        if self.map and not self.reading and self.seed.now >= self._read_at + FRESH_MS:
            self._read_at = self.seed.now
            self.read_map(self.shard(slots.HOME_SHARD))

    def _choose_source(self) -> Session:
        """Returns one shard after the other that has not failed, and then any address."""
        listed = self.map.shards.values() if self.map else ()
        last = self._surveyed if self.seed.now < self._check_at + CHECK_MS else 0
        sound = [s.number for s in listed if self._by_id.get(s.cluster_id) not in self._suspects]
        again = 0 if self.why else min(sound, default=0)
        self._surveyed = min((number for number in sound if number > last), default=again)
        if session := self.shard(self._surveyed):
            return session
        if not self._scout:
            members = _addresses(listed)
            addresses = random.sample(members, min(len(members), limits.ENDPOINTS_MAX // 2))
            addresses += self._options.addresses
            self._scout = self._open(random.sample(addresses, len(addresses)))
            self._scout.router.share_endpoints()
        return self._scout

    def read_map(self, session: Session | None, serializable: bool = True) -> Session:
        """Asks this shard, or any, and returns its session. Hints need no leader."""
        session = session or self._choose_source()
        if session not in self.reading:
            self.reading.add(session)
            request = pb.Request(shard_get=pb.ShardGet(), serializable=serializable)
            on_end = partial(self._on_map, session, serializable)
            session.submit_own(request, limits.DEADLINE_DEFAULT_MS, on_end)
        return session

    def _on_map(self, source: Session, may_be_old: bool, outcome: pb.Reply | Error) -> None:
        self.reading.discard(source)
        if self.seed.is_closing:
            return
        if isinstance(outcome, Error):
            self.why = f"the map of the shards was not read: {outcome.message}"
        elif self.map and not outcome.shard_get.self.leader_id:
            # RT5: a node that has just started has the state of its snapshot, or none.
            self.why = "the shard that answered has no leader"
        elif may_be_old and outcome.shard_get.mode != pb.SHARDS_ON:
            # A node that is behind says so, too.
            self.read_map(source, serializable=False)
            return
        else:
            self.why = self._take(source, outcome.shard_get)
        suspects: set[Session] = set()
        if not self.why:
            suspects, self._suspects = self._suspects, suspects
            for route in [route for route in self.routes if route.slot == slots.UNKNOWN]:
                route.enter(self.slot_of(route.request))
        elif source is not self._scout:
            self.on_trouble(source)
        if source is self._scout:
            self._scout = None
            source.close()
        self._reconsider(suspects)

    def _take(self, source: Session, state: pb.ShardState) -> str:
        """Returns why the state is of no use, or ""."""
        old, new = self.map, slots.Map(state)
        if state.mode != pb.SHARDS_ON and source is self.session_of(slots.HOME):
            self.is_sharded, self.map, self._plain, self._sharded_id = False, None, source, 0
            return ""
        if state.is_replaced:
            return "the shard that answered was replaced: stop its nodes, and use other endpoints"
        # The map of a backup would lead the clients of a copy to the original shards.
        if state.needs_repair:
            return "the shard that answered was restored: run kvctl shard repair"
        if state.mode != pb.SHARDS_ON or slots.HOME_SHARD not in new.shards:
            return "the cluster that answered is no shard yet: run kvctl shard init, or shard add"
        if self._is_foreign(source.cluster_id, state.sharded_id):
            return "the shard that answered belongs to another sharded cluster"
        doubted = {session.cluster_id for session in (source, *self._suspects)}
        if old and state.self.number != slots.HOME_SHARD:
            # RT4: only shard 1 takes another one off the list, or replaces one that answers.
            for number, shard in old.shards.items():
                answers = shard.cluster_id in self._by_id and shard.cluster_id not in doubted
                is_own = number == state.self.number or shard.cluster_id == state.self.cluster_id
                if not is_own and (answers or number not in new.shards):
                    new.shards[number] = shard
        if old:
            trusted = {n for n, shard in new.shards.items() if shard.cluster_id not in doubted}
            new.keep(old, trusted, state.self.number)
            if new.shards[slots.HOME_SHARD].cluster_id != old.shards[slots.HOME_SHARD].cluster_id:
                self.seed.on_restored()
        self.map, self._sharded_id, self._read_at = new, state.sharded_id, self.seed.now
        self.is_sharded = True
        self.seed.binding.make_firm()
        for shard in new.shards.values():
            session = self._by_id.get(shard.cluster_id)
            if session is self.seed:
                self._first = shard.number
            if session:
                session.router.set_members(_addresses([shard]))
        if old and old.shards.keys() - new.shards.keys():
            self.check_soon()
        return ""

    def _reconsider(self, suspects: Collection[Session]) -> None:
        """Takes back what waits at the wrong one of these sessions, and sends what can be sent."""
        for route in list(self.routes) if suspects else ():
            if route.session in suspects:
                route.withdraw()
        for lane in list(self.lanes.values()):
            lane.pump()
        for division in list(self.divisions):
            division.withdraw(suspects)
            division.pump()

    def _close_unlisted(self) -> None:
        """A write in doubt keeps its session, because only that shard knows its outcome (H8)."""
        for cluster_id, session in list(self._by_id.items()):
            is_used = session is self.seed or session.calls or session.timers
            if not is_used and not self.is_listed(session):
                del self._by_id[cluster_id]
                session.close()

    def set_timer(self, function: Callable[[], None], at: int = NEVER) -> None:
        self.seed.set_timer(function, at)
