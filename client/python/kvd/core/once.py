"""Exactly-once writes: a session in the cluster, whose stamp each write carries.

A write that has ended is never sent again, so it is acknowledged even without an answer. The
cluster then refuses a try of it that is still in transit.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from .. import kv_pb2 as pb
from ..errors import Error, Retry, retry_of
from . import limits
from .call import Call, Calls

if TYPE_CHECKING:
    from .session import Session

RENEWALS_PER_TTL = 3


class Once:
    def __init__(self, session: Session, enabled: bool, ttl: int) -> None:
        self.session = session
        self.enabled = enabled
        self.ttl_wanted = ttl
        self.unstamped = Calls()  # wait for a session, or for room in its window
        self.id = 0  # 0: the next write opens a session
        self.opening: Call | None = None
        self.is_renewing = False
        self.ttl = 0
        self.heard_at = 0
        self.next_sequence = 1
        self.acknowledged = 0
        self.finished: set[int] = set()  # sequences above `acknowledged`
        self.why: tuple[int, str] | None = None  # the last try to open a session failed
        self.failures = 0
        self.open_at = 0

    def _is_current(self, call: Call) -> bool:
        return call.sequence != 0 and call.session_id == self.id

    def is_stale(self, call: Call) -> bool:
        return call.sequence != 0 and call.session_id != self.id

    def stamp(self, call: Call) -> pb.SessionStamp | None:
        if not call.sequence:
            return None
        return pb.SessionStamp(
            session_id=call.session_id,
            sequence=call.sequence,
            acknowledged_through=self.acknowledged,
        )

    def pump(self) -> None:
        """Opens a session if writes wait for one, and stamps as many as its window takes."""
        session = self.session
        if not self.id:
            if self.unstamped and not self.opening and session.is_due(self.open_at):
                self._open(self.unstamped.first().deadline - session.now)
            return
        while self.unstamped and self.next_sequence - self.acknowledged <= limits.SESSION_WINDOW:
            call = self.unstamped.first()
            call.session_id, call.sequence = self.id, self.next_sequence
            self.next_sequence += 1
            session.put(call, session.queue)
        if not self.is_renewing:
            session.wake(self.heard_at + self.ttl // RENEWALS_PER_TTL)

    def _open(self, timeout: int) -> None:
        if timeout > 0:
            request = pb.Request(session_open=pb.SessionOpen(ttl_ms=self.ttl_wanted))
            self.opening = self.session.submit_own(request, timeout, self._on_opened)

    def _on_opened(self, outcome: pb.Reply | Error) -> None:
        session = self.session
        self.opening = None
        if not isinstance(outcome, Error):
            self.id, self.ttl = outcome.session_open.session_id, outcome.session_open.ttl_ms
            self.heard_at = session.now
            self.next_sequence, self.acknowledged, self.finished = 1, 0, set()
            self.failures, self.open_at, self.why = 0, 0, None
            return
        self.why = outcome.code, outcome.message
        if outcome.reply is not None and outcome.code == pb.UNSUPPORTED:
            self.enabled = False
            for call in list(self.unstamped):
                call.needs_stamp = False
                session.put(call, session.queue)
        elif outcome.reply is not None and retry_of(outcome.code) in (Retry.NEVER, Retry.FATAL):
            for call in list(self.unstamped):
                session.fail(call, outcome.code, f"no session was opened: {outcome.message}")
        else:
            self.failures += 1
            self.open_at = session.now + session.backoff(self.failures)

    def on_timer(self) -> None:
        """Renews an idle session."""
        interval = self.ttl // RENEWALS_PER_TTL
        if not self.id or self.is_renewing or not self.session.is_due(self.heard_at + interval):
            return
        renewed = self.id

        def on_renewed(outcome: pb.Reply | Error) -> None:
            self.is_renewing = False
            if renewed != self.id:
                return
            has_writes = self.next_sequence - 1 > self.acknowledged
            if not isinstance(outcome, Error):
                self.heard_at = self.session.now
            elif not has_writes or retry_of(outcome.code) is not Retry.LATER:
                self.id = 0

        self.is_renewing = True
        request = pb.Request(session_renew=pb.SessionRenew(session_id=self.id))
        self.session.submit_own(request, interval, on_renewed)

    def close(self, on_done: Callable[[], None]) -> None:
        """Ends the session, so that the cluster does not keep it for its TTL."""
        link = self.session.router.current
        if self.id and link and not link.login.is_needed:
            request = pb.Request(session_close=pb.SessionClose(session_id=self.id))
            self.session.submit_own(request, limits.STOP_MS, lambda outcome: on_done())
            self.id = 0
        else:
            on_done()

    def on_end(self, call: Call) -> None:
        if self._is_current(call):
            self.finished.add(call.sequence)
            while self.acknowledged + 1 in self.finished:
                self.acknowledged += 1
                self.finished.remove(self.acknowledged)

    def on_answered(self, call: Call) -> None:
        if self._is_current(call):
            self.heard_at = self.session.now

    def on_expired(self, call: Call) -> None:
        """Gives the call a stamp of the next session, unless a try of it may have been done."""
        if self._is_current(call):
            self.id = 0
        if call.maybe_done:
            self.session.fail(
                call, pb.OUTCOME_UNKNOWN, "its session has expired before a retry was answered"
            )
        else:
            call.sequence = 0
            self.session.put(call, self.unstamped)
            self.session.changed = True

    def give_up(self, call: Call) -> None:
        """Ends the waiting of a blocking pop, whose element would reach no caller."""
        if call.waits and not call.without_effect and self._is_current(call):
            cancel = pb.SessionCancel(session_id=call.session_id, sequence=call.sequence)
            self.session.submit_own(pb.Request(session_cancel=cancel), limits.DEADLINE_DEFAULT_MS)
