"""Locks and elections, by the protocol of docs/guide/coordination.md.

The rules are Q1 to Q3 and Q6 of docs/internals/client.md.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncGenerator
from typing import TYPE_CHECKING, Generic, Self

from . import kv_pb2 as pb
from .core import limits
from .decoding import S
from .errors import (
    Compacted,
    Error,
    LockLost,
    LockTimeout,
    NotFound,
    OutcomeUnknown,
    Unavailable,
    error_of,
)
from .lease import AsyncLease, LeaseState
from .txn import Condition, Transaction, when
from .values import (
    Bytes,
    Duration,
    Entry,
    EventKind,
    KeyRange,
    Leader,
    prefix,
    to_bytes,
    to_seconds,
)

if TYPE_CHECKING:
    from .client import BaseAsyncClient

NAME_BYTES_MAX = 4077  # a key has 4096, of which an entry takes 19
PERMITS_MAX = 4096
TTL_DEFAULT = 10
WATCH_AFTER = 0.2  # most locks are released before their entry is worth a watch
LEADER_PATIENCE = 2  # a node without a leader for so long knows nothing new
PAUSE = 0.1  # after an error that passes

EXCLUSIVE, SHARED, PERMIT = b"x", b"r", b"s"
_AWAITED = {EXCLUSIVE: (EXCLUSIVE, SHARED), SHARED: (EXCLUSIVE,), PERMIT: (PERMIT,)}
_ENTRY = re.compile(rb"([xrs])-[0-9a-f]{16}")
_PASSING = (Unavailable, OutcomeUnknown, Compacted)


def _folder_of(name: Bytes) -> bytes:
    packed = to_bytes(name)
    if not 0 < len(packed) <= NAME_BYTES_MAX:
        raise ValueError(f"a lock's name has 1 to {NAME_BYTES_MAX} bytes, not {len(packed)}")
    return packed + b"/"


def _kind_of(entry: Entry[bytes], folder: bytes) -> bytes | None:
    if entry.lease_id and entry.key == b"%s%x" % (folder, entry.lease_id):
        return EXCLUSIVE  # of an etcd client
    match = _ENTRY.fullmatch(entry.key, len(folder))
    return match[1] if match else None


class AsyncLock(Generic[S]):
    """A place in the queue of a lock, shared with all other clients. Each holder needs its own.

    `async with` raises LockTimeout if the lock is not acquired in time, and at its end LockLost
    if the lock was lost meanwhile.
    """

    def __init__(
        self,
        client: BaseAsyncClient[S],
        name: Bytes,
        value: Bytes,
        ttl: Duration,
        timeout: Duration | None,
        shared: bool = False,
        permits: int | None = None,
    ) -> None:
        if permits is not None and (shared or not 0 < permits <= PERMITS_MAX):
            raise ValueError(f"a semaphore has 1 to {PERMITS_MAX} permits, and is not shared")
        # A stale read could show an empty queue.
        self._client = client._with_bytes().with_options(serializable=False)
        self._decode = client._decode
        self._folder = _folder_of(name)
        self._value = to_bytes(value)
        self._ttl = ttl
        self._timeout = timeout
        self._kind = PERMIT if permits else SHARED if shared else EXCLUSIVE
        self._permits = permits or 1
        self._lease = AsyncLease(self._client, ttl)
        self._is_busy = False
        self._guardian: asyncio.Task[None] | None = None
        self.key: S = self._decode(b"")
        """The entry in the queue."""
        self.token = 0
        """The fencing token: greater than those of all earlier holders."""

    @property
    def _key(self) -> bytes:
        return to_bytes(self.key)

    @property
    def state(self) -> LeaseState:
        return self._lease.state if self._guardian else LeaseState.LOST

    async def wait(
        self, seen: LeaseState = LeaseState.HELD, timeout: Duration | None = None
    ) -> LeaseState:
        """Waits until the state differs from `seen`, or until the timeout. Returns the state."""
        if self._guardian:
            await self._lease.wait(seen, timeout)
        return self.state

    @property
    def guard(self) -> Condition:
        """The condition of a transaction that this holder still has the lock."""
        if not self.token:
            raise RuntimeError("the lock was never acquired")
        return when(self._key).create_revision == self.token

    async def acquire(self, timeout: Duration | None = None) -> bool:
        """Waits for the lock, by default without an end. With the timeout 0 it tries once."""
        if self._is_busy:
            raise RuntimeError("this lock object is in use: each holder needs its own")
        seconds = None if timeout is None else to_seconds(timeout)
        self._is_busy = True
        try:
            async with asyncio.timeout(seconds or None):
                while (is_ours := await self._queue_up(waits=seconds != 0)) is None:
                    await asyncio.sleep(PAUSE)
        except TimeoutError:
            is_ours = False
        finally:
            self._is_busy = False
        if is_ours:
            self._is_busy = True
            self._guardian = guardian = asyncio.create_task(self._guard_entry(self._lease))
            self._lease._hold_lock(guardian.cancel)
        return bool(is_ours)

    async def _queue_up(self, waits: bool) -> bool | None:
        """Takes one place in the queue. Returns None if the place was lost."""
        lease = AsyncLease(self._client, self._ttl)
        is_ours: bool | None = None
        try:
            await lease.grant()
            key = b"%s%s-%016x" % (self._folder, self._kind, lease.id)
            token = await self._client.put(key, self._value, lease=lease, if_absent=True)
            is_ours = await self._await_turn(lease, key, token, waits)
        except (*_PASSING, NotFound):
            if not waits:
                raise
        finally:
            if not is_ours and lease._kept:
                revoked = lease._end()
        if is_ours:
            self._lease, self.key, self.token = lease, self._decode(key), token
        elif is_ours is False:
            await revoked
        return is_ours

    async def _await_turn(
        self, lease: AsyncLease, key: bytes, token: int, waits: bool
    ) -> bool | None:
        queue, awaited = prefix(self._folder), _AWAITED[self._kind]
        while True:
            try:
                scan = self._client.range(queue, keys_only=True, max_create_revision=token)
                entries = {entry.key: entry async for entry in scan}
                own = entries.pop(key, None)
                if not own or own.create_revision != token or lease.state is LeaseState.LOST:
                    return None
                ahead = [e for e in entries.values() if _kind_of(e, self._folder) in awaited]
                if len(ahead) < self._permits:
                    if lease.state is LeaseState.HELD:
                        return True
                    await lease.wait(LeaseState.IN_DOUBT, PAUSE)
                elif not waits:
                    return False
                else:
                    last = max(ahead, key=lambda entry: entry.create_revision).key
                    watched: bytes | KeyRange = queue if self._kind == PERMIT else last
                    await self._await_end(lease, watched, scan.revision)
            except _PASSING:
                if not waits:
                    raise
                await asyncio.sleep(PAUSE)

    async def _await_end(self, lease: AsyncLease, keys: bytes | KeyRange, revision: int) -> None:
        """Waits until one of the keys, or the lease, ends."""
        async with self._client.watch(
            keys,
            start_revision=revision + 1,
            kinds=(EventKind.DELETE, EventKind.EXPIRE),
            keys_only=True,
            require_leader=LEADER_PATIENCE,
        ) as watch:
            lease._on_lost = watch.close
            if lease.state is not LeaseState.LOST:
                await watch.next()

    async def _guard_entry(self, lease: AsyncLease) -> None:
        """Loses the lock when its entry is deleted, or cannot be read any more."""
        await asyncio.sleep(WATCH_AFTER)
        revision, failures = self.token, 0
        why = error_of(pb.NOT_FOUND, f"the entry {self._key!r} was deleted")
        while True:
            try:
                if failures:
                    revision = await self._read_entry()
                if revision:
                    await self._watch_entry(lease, revision)
                break
            except Error as error:
                if failures and error.code == pb.PERMISSION and error.reply is not None:
                    why = error
                    break
                failures += 1
            session = self._client._driver.session
            pause = session.backoff(failures, limits.RETRY_MAX_MS, limits.ENTRY_READ_MS)
            await asyncio.sleep(pause / 1000)
        lease._lose(why)

    async def _read_entry(self) -> int:
        """Returns a revision at which the entry exists, or 0."""
        scan = self._client.range(prefix(self._key), keys_only=True)
        tokens = {entry.key: entry.create_revision async for entry in scan}
        return scan.revision if tokens.get(self._key) == self.token else 0

    async def _watch_entry(self, lease: AsyncLease, revision: int) -> None:
        """Returns when the entry is gone."""
        client = self._client
        async with client.watch(self._key, start_revision=revision + 1, keys_only=True) as watch:
            async for event in watch:
                if event.kind is not EventKind.PUT or event.entry.create_revision != self.token:
                    return
                if event.entry.lease_id != lease.id:
                    # An entry without its lease would outlive a holder that crashes.
                    attach = pb.Expire(key=self._key, lease_id=lease.id)
                    client._driver.send_aside(pb.Request(expire=attach), client._timeout)

    async def release(self) -> bool:
        """Releases the lock. Returns False if it was lost before, or was not held.

        If the cluster does not answer, the lock ends with its lease.
        """
        if self._guardian is None:
            return False
        state = self._lease.state
        self._guardian, self._is_busy = None, False
        outcome = await self._lease._end()
        if not isinstance(outcome, Error):
            return state is not LeaseState.LOST and outcome.lease_revoke.count > 0
        return state is LeaseState.HELD and not isinstance(outcome, NotFound)

    async def __aenter__(self) -> Self:
        if not await self.acquire(self._timeout):
            raise LockTimeout(pb.DEADLINE, f"{self._folder[:-1]!r} was not acquired in time")
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *exception: object) -> None:
        was_held = self._guardian is not None
        if not await self.release() and was_held and kind is None:
            raise LockLost(pb.NOT_FOUND, f"{self._folder[:-1]!r} may have had another holder")


class AsyncElection(AsyncLock[S]):
    """An exclusive lock whose holder leads, and tells others a value. `acquire` campaigns."""

    async def proclaim(self, value: Bytes) -> None:
        """Changes the leader's value. Raises LockLost if this candidate does not lead."""
        txn = Transaction(self.guard)
        txn.then.put(self._key, value, keep_expiry=True)
        if not await self._client.commit(txn):
            raise LockLost(pb.CONDITION_FAILED, "this candidate does not lead any more")

    async def _read_leader(self) -> tuple[Leader[S] | None, int]:
        scan = self._client.range(prefix(self._folder))
        candidates = [
            Leader(self._decode(entry.key), self._decode(entry.value), entry.create_revision)
            async for entry in scan
            if _kind_of(entry, self._folder) == EXCLUSIVE
        ]
        candidates.sort(key=lambda leader: leader.token)
        return next(iter(candidates), None), scan.revision

    async def leader(self) -> Leader[S] | None:
        """Returns the candidate that leads now, or None."""
        return (await self._read_leader())[0]

    async def observe(self) -> AsyncGenerator[Leader[S] | None, None]:
        """Yields the leader, or None, now and after each change. It may skip short terms."""
        told: list[Leader[S] | None] = []
        while True:
            try:
                leader, revision = await self._read_leader()
                if told != [leader]:
                    told = [leader]
                    yield leader
                async with self._client.watch(
                    prefix(self._folder),
                    start_revision=revision + 1,
                    keys_only=True,
                    require_leader=LEADER_PATIENCE,
                ) as watch:
                    await watch.next()
            except _PASSING:
                await asyncio.sleep(PAUSE)
