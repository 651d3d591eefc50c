"""Watches and subscriptions as the program reads them: a bounded queue behind an iterator."""

from __future__ import annotations

import asyncio
import contextlib
from collections import deque
from collections.abc import Callable
from typing import Generic, Self, TypeVar

from . import kv_pb2 as pb
from .commands.base import Feed
from .core.follow import Piece
from .driver import Driver
from .errors import CLOSED, Error, MessagesLost, error_of
from .shards.streams import Streams
from .values import Batch, Duration, to_seconds

T = TypeVar("T")


class Signal:
    """Lets tasks wait until a predicate is true. Callbacks of the core notify it."""

    def __init__(self) -> None:
        self._event = asyncio.Event()

    def notify(self) -> None:
        self._event.set()

    async def wait_for(self, predicate: Callable[[], object], timeout: Duration | None) -> bool:
        if not predicate():
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(None if timeout is None else to_seconds(timeout)):
                    while not predicate():
                        self._event.clear()
                        await self._event.wait()
        return bool(predicate())


class _Queue:
    """Takes what the core delivers. Above its bound the node gets no more credit."""

    def __init__(self, driver: Driver, request: pb.Request, bound: int) -> None:
        self.driver = driver
        self.bound = bound
        self.signal = Signal()
        self.entries: deque[Piece | Error] = deque()
        self.bytes = 0
        self.started_after: int | None = None
        self.error: Error | None = None  # that has ended the stream
        self.follow = Streams(driver.enter(), request, self, bound)
        self.position = 0  # everything up to here is in `entries`, or was taken

    def on_started(self, revision: int) -> None:
        self.started_after = self.position = revision
        self.signal.notify()

    def on_piece(self, piece: Piece) -> None:
        self.entries.append(piece)
        self.position = piece.revision
        self.bytes += piece.size
        if self.bytes > self.bound:
            self.follow.pause(True)
        self.signal.notify()

    def on_progress(self, revision: int, is_wanted: bool) -> None:
        self.position = revision
        if is_wanted and not self.entries:
            self.on_piece(Piece([], revision))

    def on_trouble(self, error: Error, goes_on: bool) -> None:
        if not goes_on:
            self.error = error
        elif not (self.entries and isinstance(self.entries[-1], Error)):
            self.entries.append(error)
        self.signal.notify()

    def take(self) -> Piece:
        entry = self.entries.popleft() if self.entries else self.error
        assert entry is not None
        if isinstance(entry, Error):
            raise entry
        self.bytes -= entry.size
        if self.bytes <= self.bound // 2 < self.bytes + entry.size:
            self.driver.enter()
            self.follow.pause(False)
        return entry


class AsyncStream(Generic[T]):
    """Events or messages in the order of their revisions, each once, whichever node serves them.

    Use it with `async with`, or call `open` and `close`. A cancelled read loses nothing. A slow
    reader delays only its own stream, until its revision is compacted: then a read raises
    Compacted.
    """

    def __init__(self, driver: Driver, feed: Feed[T], timeout: int) -> None:
        self._driver = driver
        self._feed = feed
        self._timeout = timeout
        self._queue: _Queue | None = None
        self._rest: deque[T] = deque()  # of the batch that `next` has begun
        self._begun: Batch[T] = Batch([], 0)
        self._revision = 0
        self._is_closed = False

    def _start(self) -> _Queue:
        if self._queue is None:
            self._queue = _Queue(self._driver, self._feed.request, self._feed.queue_bytes)
        return self._queue

    async def open(self) -> Self:
        """Waits until a node has started the stream. Every later change is then delivered."""
        if self._is_closed:
            raise RuntimeError("the stream is closed")
        queue = self._start()
        try:
            await queue.signal.wait_for(
                lambda: queue.started_after is not None or queue.error or self._is_closed,
                self._timeout / 1000,
            )
            if queue.started_after is None:
                why = self._driver.cluster.describe()
                raise queue.error or error_of(CLOSED, f"no node started the stream in time: {why}")
        except BaseException:
            self.close()
            raise
        self._revision = max(self._revision, queue.started_after)
        return self

    def close(self) -> None:
        """Ends the stream, and with it the loops that read it."""
        self._revision, self._is_closed = self.revision, True
        self._rest.clear()
        if self._queue:
            self._driver.enter()
            self._queue.follow.close()
            self._queue.signal.notify()

    @property
    def revision(self) -> int:
        """Everything up to this revision was read. A new stream continues at the next one."""
        queue = self._queue
        if queue and not (queue.entries or self._rest or self._is_closed):
            return queue.position
        return self._revision

    async def next_batch(self, timeout: Duration | None = None) -> Batch[T] | None:
        """Returns the next whole revisions; None after the timeout, or if the stream is closed."""
        if self._rest:
            batch = Batch(list(self._rest), self._begun.revision, self._begun.fragment)
            self._rest.clear()
        else:
            if self._is_closed:
                return None
            queue = self._start()
            is_ready = await queue.signal.wait_for(
                lambda: queue.entries or queue.error or self._is_closed, timeout
            )
            if not is_ready or self._is_closed:
                return None
            piece = queue.take()
            items = [self._feed.decode(entry) for entry in piece.entries]
            batch = Batch(items, piece.revision, piece.fragment, piece.gap)
        self._revision = batch.revision
        return batch

    async def next(self, timeout: Duration | None = None) -> T | None:
        """Returns the next item; None after the timeout, or if the stream is closed.

        A gap in a topic raises MessagesLost. The next read continues after the gap.
        """
        clock = self._driver.loop.time
        until = None if timeout is None else clock() + to_seconds(timeout)
        while not self._rest:
            before = self._revision
            batch = await self.next_batch(None if until is None else max(until - clock(), 0))
            if batch is None:
                return None
            if batch.items:
                self._begun, self._revision = batch, before
                self._rest.extend(batch.items)
            if batch.gap:
                text = "messages of revisions {} to {} may be missing".format(*batch.gap)
                raise MessagesLost(pb.COMPACTED, text)
        item = self._rest.popleft()
        if not self._rest:
            self._revision = self._begun.revision
        return item

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> T:
        item = await self.next()
        if item is None:
            raise StopAsyncIteration
        return item

    async def __aenter__(self) -> Self:
        return await self.open()

    async def __aexit__(self, *exception: object) -> None:
        self.close()
