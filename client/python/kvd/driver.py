"""Puts the core on an asyncio loop: sockets, TLS and one timer."""

from __future__ import annotations

import asyncio
import contextlib
import os
import ssl
import time
from typing import Any, cast

from . import kv_pb2 as pb
from .commands.base import Op
from .core import limits
from .core.call import NEVER
from .core.keeper import Keeper
from .core.link import Link
from .core.session import Options, Session
from .dial import dial
from .errors import Error
from .shards.cluster import Cluster

Path = str | os.PathLike[str]


def tls_context(
    ca: Path | None = None, cert: Path | None = None, key: Path | None = None
) -> ssl.SSLContext:
    """Makes a context that trusts the CA, or the system's CAs. `cert` and `key` log in."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.hostname_checks_common_name = False
    if ca is None:
        context.load_default_certs()
    else:
        context.load_verify_locations(ca)
    if cert is not None:
        context.load_cert_chain(cert, key)
    elif key is not None:
        raise ValueError("a private key needs its certificate: pass cert, too")
    return context


def now_ms() -> int:
    return time.monotonic_ns() // 1_000_000


class _Connection(asyncio.Protocol):
    def __init__(self, driver: Driver, session: Session, link: Link) -> None:
        self.driver = driver
        self.session = session
        self.link = link
        self.transport: asyncio.Transport | None = None
        self.is_full = False
        self.is_dropped = False
        self.task = driver.loop.create_task(self._connect())

    async def _connect(self) -> None:
        host, _, port = self.link.address.rpartition(":")
        try:
            host, tls = host.strip("[]"), self.driver.tls
            connected = await dial(host, int(port))
            await self.driver.loop.create_connection(
                lambda: self, sock=connected, ssl=tls, server_hostname=host if tls else None
            )
        except (OSError, UnicodeError) as error:
            self.connection_lost(error)

    def _enter(self) -> Session:
        self.driver.enter()
        self.session.changed = True
        return self.session

    def drop(self) -> None:
        self.is_dropped = True
        self.task.cancel()
        if self.transport:
            self.transport.abort()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)
        if self.is_dropped:
            self.transport.abort()
        else:
            self._enter().on_connected(self.link)

    def data_received(self, data: bytes) -> None:
        if not self.is_dropped:
            self._enter().on_bytes(self.link, data)

    def connection_lost(self, error: Exception | None) -> None:
        if self.is_dropped:
            return
        self.is_dropped = True
        session = self._enter()
        if isinstance(error, ssl.SSLCertVerificationError):
            session.on_refused(self.link, f"its certificate is not trusted: {error.verify_message}")
        elif isinstance(error, ssl.SSLError) and "ALERT" in (getattr(error, "reason", "") or ""):
            advice = "check that the port has TLS, and this client's certificate"
            session.on_refused(self.link, f"it refused TLS ({error.reason}): {advice}")
        else:
            session.on_closed(self.link, str(error or "") or "closed by the node")

    def pause_writing(self) -> None:
        self.is_full = True

    def resume_writing(self) -> None:
        self.is_full = False
        self._enter()


class Driver:
    def __init__(self, options: Options, tls: ssl.SSLContext | None) -> None:
        self.tls = tls
        self.cluster = Cluster(options)
        self.session = self.cluster.seed
        self.keeper = Keeper(self.session, self.cluster.submit)
        self._loop: asyncio.AbstractEventLoop | None = None
        self._connections: dict[Link, _Connection] = {}
        self._is_scheduled = False
        self._timer: asyncio.TimerHandle | None = None
        self._timer_at = NEVER
        self._errands: set[asyncio.Future[None]] = set()  # clean-ups that `close` waits for
        self._is_closing = False

    @property
    def loop(self) -> asyncio.AbstractEventLoop:
        running = asyncio.get_running_loop()
        if self._loop is None:
            self._loop = running
        elif self._loop is not running:
            raise RuntimeError("an AsyncClient belongs to the event loop of its first call")
        return running

    def enter(self) -> Cluster:
        """Returns the cluster for inputs. Its outputs are handled later in this turn of the loop.

        So the requests of many tasks share one write.
        """
        loop = self.loop
        self._set_time()
        if not self._is_scheduled:
            self._is_scheduled = True
            loop.call_soon(self._flush)
        return self.cluster

    def _set_time(self) -> None:
        now = now_ms()
        for session in self.cluster.sessions:
            session.now = now

    def _flush(self) -> None:
        sessions = self.cluster.sessions
        self._is_scheduled = False
        if self.session.is_closed:
            return
        self._set_time()
        # The callbacks of one session give work to others.
        due = [s for s in sessions if s.changed or s.now >= s.wake_at]
        while due:
            for session in due:
                self._advance(session)
            due = [s for s in sessions if s.changed]
        wake_at = min([session.wake_at for session in sessions])
        if wake_at < self._timer_at:
            if self._timer:
                self._timer.cancel()
            self._timer_at = wake_at
            self._timer = self.loop.call_later((wake_at - self.session.now) / 1000, self._wake)

    def _advance(self, session: Session) -> None:
        session.advance()
        if session.is_closed:
            self.cluster.sessions.remove(session)
            for link in self._connections.keys() & session.router.links:
                self._connections.pop(link).drop()
            return
        for link in session.router.links:
            if link.close_wanted and link in self._connections:
                self._connections.pop(link).drop()
            if link.connect_wanted:
                self._connections[link] = _Connection(self, session, link)
            link.close_wanted = link.connect_wanted = False
            connection = self._connections.get(link)
            if link.output and connection and connection.transport and not connection.is_full:
                connection.transport.write(link.take_output())

    def _wake(self) -> None:
        self._timer_at = NEVER
        self.enter()

    async def send(self, op: Op[Any], timeout: int) -> pb.Reply | Error:
        """Sends a request until it ends. Cancelling the task cancels the request."""
        future: asyncio.Future[pb.Reply | Error] = self.loop.create_future()
        errand: asyncio.Future[None] | None = None
        has_ended = False

        def undo(outcome: pb.Reply | Error) -> None:
            if op.undo and not isinstance(outcome, Error) and op.decode(outcome) is not None:
                self.send_aside(op.undo(outcome), limits.DEADLINE_DEFAULT_MS)

        def on_end(outcome: pb.Reply | Error) -> None:
            nonlocal has_ended
            if not future.cancelled():
                future.set_result(outcome)
                return
            has_ended = True
            undo(outcome)
            if errand:
                errand.set_result(None)

        call = self.enter().submit(op.request, on_end, timeout)
        try:
            return await future
        except asyncio.CancelledError:
            if not future.cancelled():
                undo(future.result())
            elif not has_ended:
                errand = self._new_errand()
                self.enter().abort(call, awaits_element=op.undo is not None)
            raise

    def _new_errand(self) -> asyncio.Future[None]:
        errand: asyncio.Future[None] = self.loop.create_future()
        self._errands.add(errand)
        errand.add_done_callback(self._errands.discard)
        return errand

    def send_aside(self, request: pb.Request, timeout: int) -> asyncio.Future[pb.Reply | Error]:
        """Sends a request that continues even if its caller is cancelled."""
        future: asyncio.Future[pb.Reply | Error] = self.loop.create_future()
        errand = self._new_errand()

        def on_end(outcome: pb.Reply | Error) -> None:
            errand.set_result(None)
            if not future.cancelled():
                future.set_result(outcome)

        try:
            self.enter().submit(request, on_end, timeout)
        except Error as error:
            on_end(error)
        return future

    async def close(self) -> None:
        """Waits a moment for clean-ups and for the end of the session, then ends everything."""
        if self._is_closing:
            return
        self._is_closing = True
        try:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(2 * limits.STOP_MS / 1000):
                    while self._errands:
                        await asyncio.wait(self._errands)
                    errand = self._new_errand()
                    self.enter().shut_down(lambda: errand.set_result(None))
                    await asyncio.wait([errand])
        finally:
            self.keeper.close()
            self.cluster.close()
            if self._timer:
                self._timer.cancel()
            while self._connections:
                self._connections.popitem()[1].drop()
        await asyncio.sleep(0)  # Transports close their sockets in the next turn.
