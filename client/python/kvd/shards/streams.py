"""A watch or subscription at the shards of its slots. Each part resumes at its own revision."""

from __future__ import annotations

from collections.abc import Collection
from typing import TYPE_CHECKING

from .. import kv_pb2 as pb
from ..core.follow import Follow, Piece, Reader
from ..core.session import Session
from ..errors import Error, client_closed, error_of
from . import slots
from .division import WITHDRAWN, Part, Division

if TYPE_CHECKING:
    from .cluster import Cluster


class Streams(Division):
    """Looks like one Follow. Over all slots it tells the revision 0 to its reader."""

    def __init__(self, cluster: Cluster, request: pb.Request, reader: Reader, bound: int) -> None:
        super().__init__(cluster, request)
        self.reader = reader
        self.is_divided = False
        self.started: set[Part] = set()
        self._bound = bound
        self._is_paused = False
        self._was_spread = False
        try:
            self._follow()
        except Error:
            self.close()
            raise

    def close(self) -> None:
        self.retire()
        while self.parts:
            self._drop(self.parts[-1])

    def _drop(self, part: Part) -> None:
        self.parts.remove(part)
        if part.follow:
            part.follow.close()

    def pause(self, is_paused: bool) -> None:
        self._is_paused = is_paused
        for part in self.parts:
            if part.follow:
                part.follow.pause(is_paused)

    def _fail(self, error: Error) -> None:
        self.close()
        self.reader.on_trouble(error, False)

    def pump(self) -> None:
        try:
            if self.left:
                self._follow()
        except Error as error:
            self._fail(error)

    def _follow(self) -> None:
        cluster = self.cluster
        if cluster.seed.is_closing:
            raise client_closed()
        for part in self._next_parts() if self.is_due() else ():
            request = slots.with_slots(self.request, part.slots if self.is_divided else 0)
            part.follow = Follow(part.session, request, _PartReader(self, part), self._bound)
            part.follow.pause(self._is_paused)
            self.parts.append(part)
            self.left &= ~part.slots if self.is_divided else 0
        if cluster.is_sharded or self.left:
            cluster.check_soon()

    def _next_parts(self) -> list[Part]:
        slot = self.cluster.slot_of(self.request)
        if slot == slots.EVERY and not self.is_divided:
            self.is_divided, self.left = True, slots.ALL
        if self.is_divided:
            return self.divide(self.left)
        if self.last and self.last.code == pb.MOVED and self.cluster.map:
            slot = min(self.last.hint.slot, slots.HOME)
        session = self.cluster.session_of(slot)
        return [Part(session, 1 << slot if slot >= 0 else 0)] if session else []

    def withdraw(self, suspects: Collection[Session]) -> None:
        # A part without slots is from the time before the client knew of shards.
        for part in [part for part in self.parts if part.session in suspects and not part.slots]:
            slot = self.cluster.slot_of(self.request)
            if part not in self.started:
                self.take_back(part)
            elif slot != slots.UNKNOWN:
                part.slots = 1 << slot if slot >= 0 else slots.ALL
        super().withdraw(suspects)

    def take_back(self, part: Part) -> None:
        self.on_end(part, error_of(pb.MOVED, WITHDRAWN))

    def on_end(self, part: Part, error: Error) -> None:
        if part not in self.parts:
            return
        self._drop(part)
        if error.code not in (pb.MOVED, pb.SPREAD):
            return self._fail(error)
        self.put_back(part, error)
        if part in self.started:
            text = f"history does not follow a slot to its shard: read again ({error.message})"
            return self._fail(error_of(pb.COMPACTED, text, error.reply))
        if error.code == pb.SPREAD:
            # The mode or the home prefixes may have changed.
            if self._was_spread or not slots.is_divisible(self.request):
                return self._fail(error)
            self._was_spread = True
        self.left = self.left or slots.ALL
        self.pump()


class _PartReader:
    def __init__(self, whole: Streams, part: Part) -> None:
        self._whole = whole
        self._part = part

    def on_started(self, revision: int) -> None:
        whole = self._whole
        whole.started.add(self._part)
        if not whole.left and len(whole.started) == len(whole.parts):
            whole.reader.on_started(0 if whole.is_divided else revision)

    def on_piece(self, piece: Piece) -> None:
        if self._whole.is_divided:
            piece.revision = 0
        self._whole.reader.on_piece(piece)

    def on_progress(self, revision: int, is_wanted: bool) -> None:
        whole = self._whole
        if self._part in whole.parts[:1]:
            whole.reader.on_progress(0 if whole.is_divided else revision, is_wanted)

    def on_trouble(self, error: Error, goes_on: bool) -> None:
        if goes_on:
            self._whole.reader.on_trouble(error, True)
        else:
            self._whole.on_end(self._part, error)
