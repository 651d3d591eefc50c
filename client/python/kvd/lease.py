"""Leases that keep themselves alive."""

from __future__ import annotations

import asyncio
import enum
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Self

from . import kv_pb2 as pb
from .core.keeper import Kept
from .driver import now_ms
from .errors import Error, error_of
from .stream import Signal
from .values import Duration, to_ms

if TYPE_CHECKING:
    from .client import BaseAsyncClient


class LeaseState(enum.Enum):
    HELD = "held"
    IN_DOUBT = "in doubt"  # no renewal was acknowledged in time; it may be held again
    LOST = "lost"  # for good; also before the grant and after the release


class AsyncLease:
    """A lease that is renewed until it is revoked. Its keys end with it.

    Use it with `async with`, or call `grant` and `revoke`.
    """

    def __init__(self, client: BaseAsyncClient[Any], ttl: Duration) -> None:
        self._client = client
        self._ttl = to_ms(ttl)
        self._kept: Kept | None = None
        self._signal = Signal()
        self._on_lost: Callable[[], object] = lambda: None

    async def grant(self) -> Self:
        """Creates the lease, and starts to renew it."""
        if self._kept:
            raise RuntimeError("this lease was granted already: make a new one")
        driver, asked_at = self._client._driver, now_ms()
        lease_id = await self._client.lease_grant(self._ttl / 1000)
        kept = Kept(lease_id, self._ttl, asked_at, self._on_change)
        driver.enter()
        driver.keeper.keep(kept)
        self._kept = kept
        return self

    def _on_change(self) -> None:
        self._signal.notify()
        if self.state is LeaseState.LOST:
            self._on_lost()

    def _hold_lock(self, on_lost: Callable[[], object]) -> None:
        self._on_lost = on_lost
        if self._kept:
            self._kept.holds_lock = True

    def _lose(self, why: Error) -> None:
        if self._kept:
            self._client._driver.keeper.lose(self._kept, why)

    def _end(self) -> asyncio.Future[pb.Reply | Error]:
        """Stops the renewals, and revokes the lease even if the caller is cancelled."""
        self._lose(error_of(pb.NOT_FOUND, f"lease {self.id} was revoked"))
        request = pb.Request(lease_revoke=pb.LeaseRevoke(lease_id=self.id))
        return self._client._driver.send_aside(request, self._client._timeout)

    async def revoke(self) -> bool:
        """Ends the lease. Returns False if it had ended, or is left to expire for lack of nodes."""
        return self._kept is not None and not isinstance(await self._end(), Error)

    @property
    def id(self) -> int:
        if self._kept is None:
            raise RuntimeError("this lease is not granted yet")
        return self._kept.id

    @property
    def state(self) -> LeaseState:
        """HELD until a quarter of the TTL before the earliest time at which it can expire."""
        kept = self._kept
        if kept is None or kept.lost:
            return LeaseState.LOST
        return LeaseState.HELD if now_ms() < kept.certain_until else LeaseState.IN_DOUBT

    async def wait(
        self, seen: LeaseState = LeaseState.HELD, timeout: Duration | None = None
    ) -> LeaseState:
        """Waits until the state differs from `seen`, or until the timeout. Returns the state."""
        until = None if timeout is None else now_ms() + (to_ms(timeout) if timeout else 0)
        while self.state is seen and self._kept and not self._kept.lost:
            # Doubt comes with time alone.
            ends = [self._kept.certain_until] if seen is LeaseState.HELD else []
            if until is not None:
                if now_ms() >= until:
                    break
                ends.append(until)
            pause = max(min(ends) - now_ms(), 1) / 1000 if ends else None
            await self._signal.wait_for(lambda: self.state is not seen, pause)
        return self.state

    async def __aenter__(self) -> Self:
        return await self.grant()

    async def __aexit__(self, *exception: object) -> None:
        await self.revoke()
