"""Leases that are kept alive. The rules are E5 and E6 of docs/internals/client.md."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from .. import kv_pb2 as pb
from ..errors import Error, client_closed, error_of
from . import limits
from .call import NEVER
from .session import OnEnd, Session

RENEWALS_PER_TTL = 3
INTERVAL_MIN_MS = 50
ANSWER_MIN_MS = limits.RENEWAL_LOG_MS + 100
AGAIN_MIN_MS = 20
AGAIN_MAX_MS = 500


class Kept:
    """A lease. `on_change` is called after each acknowledged renewal, and when it is lost."""

    def __init__(self, lease_id: int, ttl: int, asked_at: int, on_change: Callable[[], None]):
        self.id = lease_id
        self.ttl = ttl
        self.on_change = on_change
        self.certain = ttl - ttl // 4  # for so long after an acknowledged renewal was submitted
        self.certain_until = asked_at + self.certain
        # One renewal may fail, and the next be answered as late as the cluster collects them.
        half = (self.certain - limits.RENEWAL_LOG_MS) // 2
        interval = min(ttl // RENEWALS_PER_TTL, half, limits.RENEWAL_MAX_MS)
        self.interval = max(interval, INTERVAL_MIN_MS)
        self.due_at = asked_at + self.interval  # NEVER while a renewal is in progress
        self.holds_lock = False
        self.lost: Error | None = None


class Keeper:
    def __init__(self, session: Session, submit: Callable[[pb.Request, OnEnd, int], object]):
        self._session = session  # for its timers
        self._submit = submit
        self._leases: set[Kept] = set()
        self._failures = 0
        session.on_restored = self._end_locks

    def keep(self, kept: Kept) -> None:
        if self._session.is_closing:
            raise client_closed()
        if len(self._leases) >= limits.LEASES_MAX:
            raise error_of(pb.BUSY, f"this client keeps {limits.LEASES_MAX} leases alive already")
        self._leases.add(kept)
        self._arm(kept.due_at)

    def lose(self, kept: Kept, why: Error) -> None:
        """Stops the renewals for good."""
        self._leases.discard(kept)
        if kept.lost is None:
            kept.lost = why
            kept.on_change()

    def close(self) -> None:
        for kept in list(self._leases):
            self.lose(kept, client_closed())

    def _end_locks(self) -> None:
        """A restore may have brought back an earlier holder."""
        why = error_of(pb.NOT_FOUND, "the cluster was restored, which ends all locks")
        for kept in [kept for kept in self._leases if kept.holds_lock]:
            self.lose(kept, why)

    def _arm(self, at: int) -> None:
        session = self._session
        session.set_timer(self._renew, min(at, session.timers.get(self._renew, NEVER)))

    def _renew(self) -> None:
        """Renews the leases that are due, together with those that soon are."""
        session = self._session
        due = [kept for kept in self._leases if kept.due_at <= session.now + kept.interval // 4]
        for first in range(0, len(due), limits.RENEWALS_MAX):
            batch = due[first : first + limits.RENEWALS_MAX]
            for kept in batch:
                kept.due_at = NEVER
            third = min(kept.ttl for kept in batch) // RENEWALS_PER_TTL
            timeout = max(min(third, limits.DEADLINE_DEFAULT_MS), ANSWER_MIN_MS)
            command = pb.LeaseKeepAlive(lease_ids=[kept.id for kept in batch])
            on_end = partial(self._on_renewed, batch, session.now)
            try:
                self._submit(pb.Request(lease_keep_alive=command), on_end, timeout)
            except Error as error:
                on_end(error)
        self._arm(min((kept.due_at for kept in self._leases), default=NEVER))

    def _on_renewed(self, batch: list[Kept], asked_at: int, outcome: pb.Reply | Error) -> None:
        session = self._session
        ttls: list[int] = []
        if not isinstance(outcome, Error):
            ttls = [lease.ttl_ms for lease in outcome.lease_keep_alive.leases]
        elif outcome.code == pb.NOT_FOUND:
            ttls = [0]
        elif outcome.code == pb.UNAUTHENTICATED or (
            outcome.code == pb.PERMISSION and outcome.reply is not None
        ):
            for kept in batch:
                self.lose(kept, outcome)
        is_answered = len(ttls) == len(batch)
        self._failures = 0 if is_answered else self._failures + 1
        again_at = session.now + session.backoff(self._failures, AGAIN_MIN_MS, AGAIN_MAX_MS)
        for i, kept in enumerate(batch):
            if kept.lost:
                continue
            if not is_answered:
                kept.due_at = again_at
            elif ttls[i] == 0:
                self.lose(kept, error_of(pb.NOT_FOUND, f"lease {kept.id} has ended"))
                continue
            else:
                jitter = session.backoff(1, kept.interval // 10, kept.interval // 10)
                kept.due_at = max(asked_at + kept.interval - jitter, session.now + INTERVAL_MIN_MS)
                kept.certain_until = asked_at + kept.certain
                kept.on_change()
            self._arm(kept.due_at)
