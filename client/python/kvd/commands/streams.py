"""Watches and subscriptions."""

from __future__ import annotations

from collections.abc import Iterable

from .. import kv_pb2 as pb
from ..core import limits
from ..decoding import Returns, S
from ..values import (
    Bytes,
    Duration,
    Event,
    EventKind,
    KeyRange,
    Message,
    Type,
    to_bytes,
    to_ms,
    to_range,
)
from .base import Feed, Pages, at_most_one, paged, streamed


def _check(start_revision: int, queue_bytes: int, *times: Duration | None) -> None:
    if start_revision < 0:
        raise ValueError(f"start_revision is {start_revision}: it must be positive, or 0 for now")
    if not 0 < queue_bytes <= limits.QUEUE_BYTES_MAX:
        raise ValueError(f"queue_bytes is {queue_bytes}: want 1 to {limits.QUEUE_BYTES_MAX}")
    if any(0 < to_ms(time) < limits.PROGRESS_MIN_MS for time in times):
        raise ValueError(f"progress and require_leader are at least {limits.PROGRESS_MIN_MS} ms")


class StreamCommands(Returns[S]):
    @streamed
    def watch(
        self,
        keys: Bytes | KeyRange,
        *,
        start_revision: int = 0,
        kinds: Iterable[EventKind] = (),
        types: Iterable[Type] = (),
        with_previous: bool = False,
        keys_only: bool = False,
        progress: Duration | None = None,
        require_leader: Duration | None = None,
        queue_bytes: int = limits.QUEUE_BYTES,
    ) -> Feed[Event[S]]:
        """Follows the changes of a key or range, from `start_revision` or from now on.

        With `progress` an empty batch comes when nothing else came for that time. With
        `require_leader` a read raises NoLeader after that time without one; the watch continues.
        """
        _check(start_revision, queue_bytes, progress, require_leader)
        watch = pb.Watch(
            range=to_range(keys),
            start_revision=start_revision,
            kinds=[f"EVENT_{kind.name}" for kind in kinds],
            types=[f"TYPE_{kind.name}" for kind in types],
            with_previous=with_previous,
            keys_only=keys_only,
            progress_ms=to_ms(progress),
            require_leader_ms=to_ms(require_leader),
        )
        return Feed(pb.Request(watch=watch), lambda one: Event.of(one, self._decode), queue_bytes)

    @streamed
    def subscribe(
        self,
        topic: Bytes,
        *,
        pattern: bool = False,
        start_revision: int = 0,
        last: int = 0,
        progress: Duration | None = None,
        require_leader: Duration | None = None,
        queue_bytes: int = limits.QUEUE_BYTES,
    ) -> Feed[Message[S]]:
        """Follows a topic, or all topics that match a glob. Other options are those of `watch`.

        It begins at `start_revision`, with the `last` so many messages, or now.
        """
        _check(start_revision, queue_bytes, progress, require_leader)
        at_most_one(start_revision=start_revision or None, last=last or None)
        subscribe = pb.Subscribe(
            topic=to_bytes(topic),
            pattern=pattern,
            start_revision=start_revision,
            last=last,
            progress_ms=to_ms(progress),
            require_leader_ms=to_ms(require_leader),
        )
        return Feed(
            pb.Request(subscribe=subscribe),
            lambda one: Message(self._decode(one.topic), self._decode(one.payload), one.revision),
            queue_bytes,
        )

    @paged
    def topic_list(self, prefix: Bytes = b"", *, limit: int | None = None) -> Pages[pb.TopicInfo]:
        """Iterates over the topics that have messages."""

        def advance(read: pb.TopicList, result: pb.TopicListResult) -> None:
            read.cursor = result.topics[-1].topic

        request = pb.Request(topic_list=pb.TopicList(prefix=to_bytes(prefix)))
        return Pages(request, lambda result: result.topics, advance, limit)
