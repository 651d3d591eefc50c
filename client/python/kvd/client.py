"""The client for asyncio."""

from __future__ import annotations

import copy
import functools
import logging
import ssl
import time
from collections.abc import Callable, Iterable
from typing import Self, TypeVar, cast

from . import kv_pb2 as pb
from .commands import AdminCommands, DataCommands, StreamCommands
from .commands.base import Feed, Op, Pages
from .core import limits
from .core.link import parse_endpoints
from .core.session import Options
from .decoding import S, as_bytes, as_text
from .driver import Driver
from .errors import Error, OutcomeUnknown
from .lease import AsyncLease
from .lock import TTL_DEFAULT, AsyncElection, AsyncLock
from .scan import AsyncScan
from .stream import AsyncStream
from .txn import TransactionCommands
from .values import Bytes, Duration, to_bytes, to_ms

T = TypeVar("T")
ENDPOINT_DEFAULT = "127.0.0.1:4700"
TIMEOUT_DEFAULT = limits.DEADLINE_DEFAULT_MS / 1000
BLOCK_MAX_MS = limits.DEADLINE_MAX_MS // 2  # of one request; a longer wait takes several


def _to_timeout(timeout: Duration) -> int:
    if not 0 < (ms := to_ms(timeout)) <= limits.DEADLINE_MAX_MS:
        raise ValueError(f"a timeout is more than 0 and at most {limits.DEADLINE_MAX_MS // 1000} s")
    return ms


def _check_login(user: str | None, password: Bytes | None) -> None:
    if (user is None) != (password is None):
        raise ValueError("pass both user and password, or neither")
    if user == "":
        raise ValueError("the name of the user is empty")
    if password is not None and not 0 < len(to_bytes(password)) <= limits.PASSWORD_BYTES_MAX:
        raise ValueError(f"a password has 1 to {limits.PASSWORD_BYTES_MAX} bytes")


def _read_again(user: str | None, read: Callable[[], Bytes]) -> bytes | None:
    try:
        password = to_bytes(read())
        _check_login(user, password)
    except Exception as error:
        # The text of the exception may have the password.
        logging.getLogger("kvd").warning(
            "the function for the password of %s failed with %s; the former password stays",
            user,
            type(error).__name__,
        )
        return None
    return password


class Commands(DataCommands[S], TransactionCommands, StreamCommands[S], AdminCommands[S]):
    """All commands of a client."""


class BaseAsyncClient(Commands[S]):
    """The base of AsyncClient and AsyncTextClient."""

    def __init__(
        self,
        endpoints: str | Iterable[str] = ENDPOINT_DEFAULT,
        *,
        timeout: Duration = TIMEOUT_DEFAULT,
        tls: ssl.SSLContext | None = None,
        user: str | None = None,
        password: Bytes | Callable[[], Bytes] | None = None,
        token: bytes | None = None,
        name: str = "python",
        exactly_once: bool = True,
        session_ttl: Duration | None = None,
        stay: bool = False,
    ) -> None:
        read_password = None
        if callable(password):
            read_password = functools.partial(_read_again, user, password)
            password = password()
        _check_login(user, password)
        if tls is not None and not isinstance(tls, ssl.SSLContext):
            raise TypeError("tls is an ssl.SSLContext, such as kvd.tls_context(...) makes")
        if len(name.encode()) > 255:
            raise ValueError("the name of a client has at most 255 bytes")
        options = Options(
            parse_endpoints(endpoints),
            name=name,
            stay=stay,
            exactly_once=exactly_once,
            session_ttl=to_ms(session_ttl),
            user=user or "",
            password=to_bytes(password or b""),
            read_password=read_password,
            token=to_bytes(token or b""),
            # A context does not tell whether it has a certificate.
            has_certificate=tls is not None and not token,
        )
        self._driver = Driver(options, tls)
        self._timeout = _to_timeout(timeout)
        self._serializable = False

    def with_options(
        self, *, timeout: Duration | None = None, serializable: bool | None = None
    ) -> Self:
        """Returns a view that shares the connections.

        A `serializable` read is answered from one node's state, which may be old.
        """
        view = copy.copy(self)
        if timeout is not None:
            view._timeout = _to_timeout(timeout)
        if serializable is not None:
            view._serializable = serializable
        return view

    @property
    def token(self) -> bytes | None:
        """The token of the login, which other clients can use until it expires."""
        secret = self._driver.session.credentials.token
        return secret.value if secret else None

    def lease(self, ttl: Duration) -> AsyncLease:
        """Makes a lease that is kept alive, for `async with`."""
        return AsyncLease(self, ttl)

    def lock(
        self,
        name: Bytes,
        *,
        shared: bool = False,
        permits: int | None = None,
        value: Bytes = b"",
        ttl: Duration = TTL_DEFAULT,
        timeout: Duration | None = None,
    ) -> AsyncLock[S]:
        """Makes a lock: exclusive, `shared` with other readers, or one of so many `permits`.

        Others wait `ttl` for a holder that has crashed. `timeout` is that of a `with` statement.
        """
        return AsyncLock(self, name, value, ttl, timeout, shared, permits)

    def election(
        self,
        name: Bytes,
        value: Bytes = b"",
        *,
        ttl: Duration = TTL_DEFAULT,
        timeout: Duration | None = None,
    ) -> AsyncElection[S]:
        """Makes a candidate with this value, or an observer."""
        return AsyncElection(self, name, value, ttl, timeout)

    async def close(self) -> None:
        """Ends all calls and streams. Leases and locks that are still held expire."""
        await self._driver.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()

    def _with_bytes(self) -> BaseAsyncClient[bytes]:
        view = cast("BaseAsyncClient[bytes]", copy.copy(self))
        view._decode = as_bytes
        return view

    async def _run(self, op: Op[T]) -> T:
        if op.block:
            return await self._block(op)
        op.request.serializable |= self._serializable
        return op.result(await self._driver.send(op, self._timeout))

    async def _block(self, op: Op[T]) -> T:
        command = getattr(op.request, op.request.WhichOneof("command"))
        until = time.monotonic() + op.block
        while True:
            left_ms = (until - time.monotonic()) * 1000
            command.block_ms = max(round(min(left_ms, BLOCK_MAX_MS)), 1)
            timeout = command.block_ms + min(self._timeout, BLOCK_MAX_MS)
            outcome = await self._driver.send(op, timeout)
            if not (isinstance(outcome, Error) and outcome.code == pb.DEADLINE):
                return op.result(outcome)
            if isinstance(outcome, OutcomeUnknown):
                raise outcome
            if left_ms <= BLOCK_MAX_MS:
                return op.instead[pb.DEADLINE]

    def _scan(self, pages: Pages[T]) -> AsyncScan[T]:
        return AsyncScan(self, pages)

    def _follow(self, feed: Feed[T]) -> AsyncStream[T]:
        return AsyncStream(self._driver, feed, self._timeout)


class AsyncClient(BaseAsyncClient[bytes]):
    """A client of a cluster, for the tasks of one event loop. It connects with its first call.

    endpoints: "host:port,host:port", or a list. The client learns the other members.
    timeout: of each call, with all its retries.
    tls: a context, such as kvd.tls_context(...) makes.
    user, password: the login. Later connections use a token, which the client renews.
        A function as `password` is called in the client's event loop before each login by password.
    token: the `token` of another client, instead of a password. It is not renewed.
    name: for the logs of the nodes.
    exactly_once: False saves the session; a write whose answer is lost raises OutcomeUnknown.
    session_ttl: for how long the client can be disconnected and still repeat its writes.
    stay: uses the named endpoints, even if another node leads.
    """


class AsyncTextClient(BaseAsyncClient[str]):
    """An AsyncClient that returns keys and values as str. See TextClient."""

    _decode = staticmethod(as_text)
