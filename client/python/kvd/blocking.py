"""The blocking client: an AsyncClient on a thread of its own, which also renews the leases."""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import copy
import os
import ssl
import threading
import weakref
from collections.abc import Callable, Coroutine, Iterable, Iterator
from typing import Any, Generic, Self, TypeVar

from .client import ENDPOINT_DEFAULT, TIMEOUT_DEFAULT, BaseAsyncClient, Commands
from .commands.base import Feed, Op, Pages
from .decoding import S, as_text
from .errors import ClientClosed, client_closed
from .lease import AsyncLease, LeaseState
from .lock import TTL_DEFAULT, AsyncElection, AsyncLock
from .scan import AsyncScan
from .stream import AsyncStream
from .txn import Condition
from .values import Batch, Bytes, Duration, Leader

T = TypeVar("T")


def _serve(loop: asyncio.AbstractEventLoop, client: BaseAsyncClient[Any]) -> None:
    """Runs the loop until it is stopped, and then until all calls have ended."""
    with asyncio.Runner(loop_factory=lambda: loop) as runner:
        runner.get_loop().run_forever()
        loop.run_until_complete(client.close())
        if tasks := asyncio.all_tasks(loop):
            loop.run_until_complete(asyncio.wait(tasks))


class _Worker:
    """The thread. It ends with `close`, or when no object uses it any more."""

    def __init__(self, client: BaseAsyncClient[Any]) -> None:
        self._pid = os.getpid()
        self._mutex = threading.Lock()
        self._loop = loop = asyncio.new_event_loop()
        self._stop = weakref.finalize(self, loop.call_soon_threadsafe, loop.stop)
        self._stop.atexit = False
        self._thread = threading.Thread(target=_serve, args=(loop, client), name="kvd", daemon=True)
        self._thread.start()

    def start(self, coroutine: Coroutine[Any, Any, T]) -> concurrent.futures.Future[T]:
        if self._pid != os.getpid():
            coroutine.close()
            raise RuntimeError("a Client does not survive fork: make a new one in this process")
        with self._mutex:
            if not self._stop.alive:
                coroutine.close()
                raise client_closed()
            return asyncio.run_coroutine_threadsafe(coroutine, self._loop)

    def run(self, coroutine: Coroutine[Any, Any, T], undo: Callable[[], Any] | None = None) -> T:
        """Waits for the result. KeyboardInterrupt cancels the coroutine, and starts `undo()`."""
        future = self.start(coroutine)
        try:
            return future.result()
        except BaseException as error:
            if not future.done() or future.exception() is not error:
                future.cancel()
                if undo:
                    with contextlib.suppress(ClientClosed):
                        self.start(undo())
            raise

    def close(self) -> None:
        if self._pid == os.getpid():
            with self._mutex:
                self._stop()
            self._thread.join()


class Scan(Generic[T]):
    """Iterates once over a result. See AsyncScan."""

    def __init__(self, worker: _Worker, inner: AsyncScan[T]) -> None:
        self._worker = worker
        self._inner = inner

    @property
    def revision(self) -> int:
        """The revision that is read, known after the first page. Watch from the next one."""
        return self._inner.revision

    def __iter__(self) -> Iterator[T]:
        while (page := self._worker.run(self._inner._next_page())) is not None:
            yield from page


class Stream(Generic[T]):
    """A watch or subscription that has started. See AsyncStream."""

    def __init__(self, worker: _Worker, inner: AsyncStream[T]) -> None:
        self._worker = worker
        self._inner = inner
        worker.run(inner.open(), inner.__aexit__)

    @property
    def revision(self) -> int:
        """Everything up to this revision was read. A new stream continues at the next one."""

        async def read() -> int:
            return self._inner.revision

        try:
            return self._worker.run(read())
        except ClientClosed:
            return self._inner.revision

    def next(self, timeout: Duration | None = None) -> T | None:
        """Returns the next item; None after the timeout, or if the stream is closed."""
        return self._worker.run(self._inner.next(timeout))

    def next_batch(self, timeout: Duration | None = None) -> Batch[T] | None:
        """Returns the next whole revisions; None after the timeout, or if the stream is closed."""
        return self._worker.run(self._inner.next_batch(timeout))

    def close(self) -> None:
        """Ends the stream, and with it the loops that read it in other threads."""
        with contextlib.suppress(ClientClosed):
            self._worker.run(self._inner.__aexit__())

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> T:
        item = self.next()
        if item is None:
            raise StopIteration
        return item

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


class Lease:
    """A lease that is granted, and renewed until it is revoked. See AsyncLease."""

    def __init__(self, worker: _Worker, inner: AsyncLease) -> None:
        self._worker = worker
        self._inner = inner
        worker.run(inner.grant(), inner.revoke)

    @property
    def id(self) -> int:
        return self._inner.id

    @property
    def state(self) -> LeaseState:
        return self._inner.state

    def wait(
        self, seen: LeaseState = LeaseState.HELD, timeout: Duration | None = None
    ) -> LeaseState:
        """Waits until the state differs from `seen`, or until the timeout. Returns the state."""
        return self._worker.run(self._inner.wait(seen, timeout))

    def revoke(self) -> bool:
        """Ends the lease. Returns False if it had ended, or is left to expire for lack of nodes."""
        try:
            return self._worker.run(self._inner.revoke())
        except ClientClosed:
            return False

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.revoke()


class Lock(Generic[S]):
    """A place in the queue of a lock. Each holder needs its own. See AsyncLock."""

    def __init__(self, worker: _Worker, inner: AsyncLock[S]) -> None:
        self._worker = worker
        self._inner = inner

    @property
    def key(self) -> S:
        """The entry in the queue."""
        return self._inner.key

    @property
    def token(self) -> int:
        """The fencing token: greater than those of all earlier holders."""
        return self._inner.token

    @property
    def guard(self) -> Condition:
        """The condition of a transaction that this holder still has the lock."""
        return self._inner.guard

    @property
    def state(self) -> LeaseState:
        return self._inner.state

    def wait(
        self, seen: LeaseState = LeaseState.HELD, timeout: Duration | None = None
    ) -> LeaseState:
        """Waits until the state differs from `seen`, or until the timeout. Returns the state."""
        return self._worker.run(self._inner.wait(seen, timeout))

    def acquire(self, timeout: Duration | None = None) -> bool:
        """Waits for the lock, by default without an end. With the timeout 0 it tries once."""
        return self._worker.run(self._inner.acquire(timeout), self._inner.release)

    def release(self) -> bool:
        """Releases the lock. Returns False if it was lost before, or was not held."""
        return self._worker.run(self._inner.release())

    def __enter__(self) -> Self:
        self._worker.run(self._inner.__aenter__(), self._inner.release)
        return self

    def __exit__(self, kind: type[BaseException] | None, *exception: object) -> None:
        self._worker.run(self._inner.__aexit__(kind))


class Election(Lock[S]):
    """An exclusive lock whose holder leads, and tells others a value. `acquire` campaigns."""

    _inner: AsyncElection[S]

    def proclaim(self, value: Bytes) -> None:
        """Changes the leader's value. Raises LockLost if this candidate does not lead."""
        self._worker.run(self._inner.proclaim(value))

    def leader(self) -> Leader[S] | None:
        """Returns the candidate that leads now, or None."""
        return self._worker.run(self._inner.leader())

    def observe(self) -> Iterator[Leader[S] | None]:
        """Yields the leader, or None, now and after each change. It may skip short terms."""
        leaders = self._inner.observe()

        async def step() -> Leader[S] | None:
            return await anext(leaders)

        while True:
            yield self._worker.run(step())


class BaseClient(Commands[S]):
    """The base of Client and TextClient."""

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
        self._inner: BaseAsyncClient[S] = BaseAsyncClient(
            endpoints,
            timeout=timeout,
            tls=tls,
            user=user,
            password=password,
            token=token,
            name=name,
            exactly_once=exactly_once,
            session_ttl=session_ttl,
            stay=stay,
        )
        self._inner._decode = self._decode
        self._worker = _Worker(self._inner)

    def with_options(
        self, *, timeout: Duration | None = None, serializable: bool | None = None
    ) -> Self:
        """Returns a view that shares the connections. See AsyncClient.with_options."""
        view = copy.copy(self)
        view._inner = self._inner.with_options(timeout=timeout, serializable=serializable)
        return view

    @property
    def token(self) -> bytes | None:
        """The token of the login, which other clients can use until it expires."""
        return self._inner.token

    def lease(self, ttl: Duration) -> Lease:
        """Grants a lease, and keeps it alive."""
        return Lease(self._worker, self._inner.lease(ttl))

    def lock(
        self,
        name: Bytes,
        *,
        shared: bool = False,
        permits: int | None = None,
        value: Bytes = b"",
        ttl: Duration = TTL_DEFAULT,
        timeout: Duration | None = None,
    ) -> Lock[S]:
        """Makes a lock: exclusive, `shared` with other readers, or one of so many `permits`.

        Others wait `ttl` for a holder that has crashed. `timeout` is that of a `with` statement.
        """
        inner = self._inner.lock(
            name, shared=shared, permits=permits, value=value, ttl=ttl, timeout=timeout
        )
        return Lock(self._worker, inner)

    def election(
        self,
        name: Bytes,
        value: Bytes = b"",
        *,
        ttl: Duration = TTL_DEFAULT,
        timeout: Duration | None = None,
    ) -> Election[S]:
        """Makes a candidate with this value, or an observer."""
        return Election(self._worker, self._inner.election(name, value, ttl=ttl, timeout=timeout))

    def close(self) -> None:
        """Ends all calls and streams. Leases and locks that are still held expire."""
        self._worker.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def _run(self, op: Op[T]) -> T:
        return self._worker.run(self._inner._run(op))

    def _scan(self, pages: Pages[T]) -> Scan[T]:
        return Scan(self._worker, self._inner._scan(pages))

    def _follow(self, feed: Feed[T]) -> Stream[T]:
        return Stream(self._worker, self._inner._follow(feed))


class Client(BaseClient[bytes]):
    """A client of a cluster, for any number of threads. The options are those of AsyncClient."""


class TextClient(BaseClient[str]):
    """A Client that returns keys and values as str. Dumps and messages of kv.proto keep bytes.

    A byte that is not UTF-8 becomes a surrogate, as in os.fsdecode, and is sent as that byte again.
    """

    _decode = staticmethod(as_text)
