"""Watches and subscriptions that resume at any node, without a gap or a duplicate.

The rules are E1 to E4 of docs/internals/client.md.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Protocol

from .. import kv_pb2 as pb
from ..errors import CLOSED, Busy, Error, Retry, error_of, retry_of
from . import limits, lineage
from .call import NEVER, Call
from .session import Session

LIVED_MS = 1000  # a stream that lasted so long is resumed at once
ENTRY_BYTES = 200  # what an event or message takes in memory, beyond its bytes


@dataclass
class Piece:
    """Events or messages. Everything up to `revision` was delivered with them."""

    entries: list[Any]
    revision: int
    fragment: bool = False  # more of the last entry's revision follows
    gap: tuple[int, int] | None = None

    def __post_init__(self) -> None:
        self.size = ENTRY_BYTES + sum(ENTRY_BYTES + entry.ByteSize() for entry in self.entries)


class Reader(Protocol):
    def on_started(self, revision: int) -> None:
        """The first item has come. Everything after the revision will be delivered."""

    def on_piece(self, piece: Piece) -> None:
        """Events, messages or a gap have come."""

    def on_progress(self, revision: int, is_wanted: bool) -> None:
        """Nothing has happened up to the revision."""

    def on_trouble(self, error: Error, goes_on: bool) -> None:
        """The cluster has no leader, or the stream has ended."""


def _disorder(text: str) -> Error:
    return error_of(pb.INTERNAL, f"the node's stream is not in order: {text}")


class Follow:
    """Follows a copy of the request. `bound` limits the held part of an incomplete revision."""

    def __init__(self, session: Session, request: pb.Request, reader: Reader, bound: int) -> None:
        self._session = session
        self._reader = reader
        self._request = pb.Request()
        self._request.CopyFrom(request)
        self._name = request.WhichOneof("command")
        self._is_topic = self._name == "subscribe"
        self._bound = limits.MESSAGES_BYTES_MAX if self._is_topic else bound
        self._command = command = getattr(self._request, self._name)
        self._progress = command.progress_ms
        # Progress keeps the position ahead of compaction.
        command.progress_ms = min(command.progress_ms or limits.PROGRESS_MS, limits.PROGRESS_MS)
        command.credit = limits.STREAM_CREDIT_BYTES
        self.base: int = command.start_revision - 1  # all up to here was delivered; -1: unknown
        self._call: Call | None = None
        self._is_paused = False
        self._has_ended = False
        self._ever_begun = False
        self._begun_at: int | None = None
        self._failures = 0
        self._why = "no answer yet"
        self._told_at = session.now
        self._newest = 0  # revision of the last entry on this connection
        self._held: list[Piece] = []  # of the incomplete revision
        self._held_bytes = 0
        self._open_revision = 0  # that revision
        self._handed = 0  # entries of it that were delivered, because they exceeded the bound
        self._skip = 0  # of those, still to come again
        self._submit()
        self._begin_outage()

    def close(self) -> None:
        self._has_ended = True
        self._held = []
        self._session.set_timer(self._resume, NEVER)
        self._session.set_timer(self._on_no_leader, NEVER)
        if self._call:
            self._session.cancel(self._call)

    def pause(self, is_paused: bool) -> None:
        self._is_paused = is_paused
        if self._call:
            self._session.pause(self._call, is_paused)

    def _fail(self, error: Error) -> None:
        self.close()
        self._reader.on_trouble(error, False)

    # Asking, and asking again

    def _submit(self) -> None:
        self._newest, self._skip = 0, self._handed
        if self.base >= 0:
            self._command.start_revision = self.base + 1
            if self._is_topic:
                self._command.last = 0
        self._call = self._session.submit(self._request, self._on_end, on_item=self._on_item)
        self._call.is_paused = self._is_paused

    def _resume(self) -> None:
        try:
            self._submit()
        except Busy:
            self._session.set_timer(self._resume, self._session.now + limits.RECONNECT_MAX_MS)
        except Error as error:
            self._fail(error)

    def _begin_outage(self) -> None:
        if patience := self._command.require_leader_ms:
            self._session.set_timer(self._on_no_leader, self._session.now + patience)

    def _on_no_leader(self) -> None:
        patience = self._command.require_leader_ms
        why = lineage.describe_foreign(self._session) or self._why
        text = f"no node with a leader was reached for {patience} ms: {why}"
        self._reader.on_trouble(error_of(pb.NO_LEADER, text), True)

    def _on_end(self, outcome: pb.Reply | Error) -> None:
        session = self._session
        self._call = None
        if self._has_ended:
            return
        error = outcome if isinstance(outcome, Error) else error_of(CLOSED, "the node ended it")
        retry = retry_of(error.code)
        is_final = retry is Retry.NEVER or (
            not self._ever_begun and (retry is Retry.FATAL or error.code == pb.BUSY)
        )
        if is_final or session.is_closing:
            self._fail(error)
            return
        self._why, self._held, self._held_bytes = error.message, [], 0
        self._failures += 1
        if self._begun_at is not None:
            if session.now - self._begun_at >= LIVED_MS:
                self._failures = 0
            self._begun_at = None
            self._begin_outage()
        if self._failures <= 1:
            self._resume()
        else:
            wait = session.backoff(self._failures, limits.RECONNECT_MIN_MS, limits.RECONNECT_MAX_MS)
            session.set_timer(self._resume, session.now + wait)

    # Items

    def _on_item(self, item: pb.StreamItem) -> None:
        try:
            self._take(item)
        except Error as error:
            self._fail(error)

    def _take(self, item: pb.StreamItem) -> None:
        if item.WhichOneof("item") != ("topic" if self._is_topic else "watch"):
            raise _disorder("an item is of another stream")
        entries: list[Any]
        if self._is_topic:
            entries, upto = list(item.topic.messages), item.topic.revision
            revisions = [message.revision for message in entries]
        else:
            entries, upto = list(item.watch.events), item.watch.revision
            revisions = [event.kv.mod_revision for event in entries]
        gap = (item.topic.gap_from, item.topic.gap_to) if item.topic.gap_from else None
        if self._begun_at is None:
            self._begin(revisions, upto, gap is not None)
        self._check(revisions, upto, item.more_fragments)
        if gap and gap[1] >= self._open_revision:
            self._skip = 0
        first = self._count_repeated(revisions, upto)
        complete = sum(revision <= upto for revision in revisions)
        is_quiet = not (entries or gap or self._held or self._handed)
        self._take_complete(Piece(entries[first:complete], upto, gap=gap))
        if rest := entries[max(first, complete) :]:
            self._take_fragment(Piece(rest, upto, fragment=True), revisions[-1])
        if is_quiet:
            is_wanted = 0 < self._progress <= self._session.now - self._told_at
            if is_wanted:
                self._told_at = self._session.now
            self._reader.on_progress(upto, is_wanted)

    def _begin(self, revisions: list[int], upto: int, has_gap: bool) -> None:
        self._begun_at = self._session.now
        self._session.set_timer(self._on_no_leader, NEVER)
        if self.base < 0:
            self.base = revisions[0] - 1 if revisions else upto
        elif not revisions and upto > self.base and not has_gap:
            raise _disorder(f"it begins after revision {upto}, not after {self.base}")
        if not self._ever_begun:
            self._ever_begun = True
            self._reader.on_started(self.base)

    def _check(self, revisions: list[int], upto: int, is_fragment: bool) -> None:
        """Raises an error for what would be a loss or a duplicate (E3)."""
        if upto < self.base:
            raise _disorder(f"it goes back from revision {self.base} to {upto}")
        newest = max(self._newest, self.base + 1)
        for i, revision in enumerate(revisions):
            if revision < newest:
                raise _disorder(f"revision {revision} comes after {newest}")
            if upto < newest < revision and (i or self._newest):
                raise _disorder(f"revisions {newest} and {revision} are both incomplete")
            newest = revision
        if is_fragment != (bool(revisions) and newest > upto):
            raise _disorder(f"revision {newest} is both complete and incomplete")
        if revisions:
            self._newest = newest

    def _count_repeated(self, revisions: list[int], upto: int) -> int:
        """Counts the first entries that were delivered before the stream was lost."""
        if not self._skip:
            return 0
        count = min(self._skip, revisions.count(self._open_revision))
        self._skip -= count
        if self._skip and (count < len(revisions) or upto >= self._open_revision):
            raise _disorder(f"revision {self._open_revision} has fewer events than before")
        return count

    def _take_complete(self, piece: Piece) -> None:
        self.base = piece.revision
        has_news = bool(piece.entries or piece.gap)
        if self._open_revision <= piece.revision:
            if self._held and not has_news:
                self._held[-1].revision, self._held[-1].fragment = piece.revision, False
            elif self._handed:
                has_news = True  # An empty piece says that the revision is complete.
            self._handed = 0
            self._deliver_held()
        if has_news:
            self._deliver(piece)

    def _take_fragment(self, piece: Piece, revision: int) -> None:
        self._held.append(piece)
        self._held_bytes += piece.size
        self._open_revision = revision
        if self._handed or self._held_bytes > self._bound:
            self._handed += sum(len(held.entries) for held in self._held)
            self._deliver_held()

    def _deliver_held(self) -> None:
        held, self._held, self._held_bytes = self._held, [], 0
        for piece in held:
            self._deliver(piece)

    def _deliver(self, piece: Piece) -> None:
        self._told_at = self._session.now
        self._reader.on_piece(piece)
