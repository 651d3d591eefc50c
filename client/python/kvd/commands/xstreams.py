"""Commands for stream keys and their consumer groups. They have the names of redis's commands."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from .. import kv_pb2 as pb
from ..decoding import Decode, Returns, S
from ..values import Bytes, Duration, to_bytes, to_ms, to_seconds
from ..xvalues import ID_PART_MAX, Claimed, Delivery, IdLike, XEntry, XId, to_id
from .base import Op, Pages, after_cursor, at_most_one, command, counted, done, paged, positive

Fields = Mapping[str, Bytes] | Mapping[bytes, Bytes] | Iterable[tuple[Bytes, Bytes]]
Positions = Mapping[str, IdLike | None] | Mapping[bytes, IdLike | None]


def _retention(
    max_length: int | None, min_id: IdLike | None, approximate: bool
) -> pb.StreamRetention | None:
    at_most_one(max_length=max_length, min_id=min_id)
    if min_id is not None:
        return pb.StreamRetention(min_id=to_id(min_id), approximate=approximate)
    if max_length is not None:
        return pb.StreamRetention(max_length=max_length, approximate=approximate)
    return None


def _position(after: IdLike | None) -> pb.StreamPosition:
    if after is not None:
        return pb.StreamPosition(id=to_id(after))
    position = pb.StreamPosition()
    setattr(position, "from", pb.FROM_NEW)
    return position


def _limit(limit: int | None) -> int:
    return 0 if limit is None else positive(limit)


def _is_full(
    limit: int, page: Sequence[pb.StreamEntry | pb.StreamPending], descending: bool = False
) -> bool:
    """Tells whether a page has reached its limit, and another id can follow its last one."""
    if limit == 0 or len(page) < limit:
        return False
    return descending or XId.of(page[-1].id) != XId(ID_PART_MAX, ID_PART_MAX)


def _read(request: pb.Request, block: Duration, decode: Decode[S]) -> Op[list[XEntry[S]]]:
    def entries(reply: pb.Reply) -> list[XEntry[S]]:
        streams = getattr(reply, request.WhichOneof("command")).streams
        return [XEntry.of(entry, one.key, decode) for one in streams for entry in one.entries]

    return Op(request, entries, {pb.DEADLINE: []}, to_seconds(block))


def _claim(claim: pb.GroupClaim, min_idle: Duration, decode: Decode[S]) -> Op[Claimed[S]]:
    def claimed(reply: pb.Reply) -> Claimed[S]:
        result = reply.group_claim
        after = XId.of(result.next)
        return Claimed(
            [XEntry.of(entry, claim.key, decode) for entry in result.entries],
            [XId.of(one) for one in result.deleted],
            after if after != XId(0, 0) else None,
        )

    claim.min_idle_ms = to_ms(min_idle) if to_seconds(min_idle) else 0
    return Op(pb.Request(group_claim=claim), claimed)


def _set_group(key: Bytes, group: Bytes, action: str, after: IdLike | None) -> pb.GroupSet:
    last_id = None if after is None else to_id(after)
    return pb.GroupSet(
        key=to_bytes(key),
        group=to_bytes(group),
        action=action,
        last_id=last_id,
        at_end=after is None,
    )


class XStreamCommands(Returns[S]):
    """An id is an XId, its text, or a number of milliseconds."""

    @command
    def xadd(
        self,
        key: Bytes,
        fields: Fields,
        *,
        id: IdLike | None = None,
        max_length: int | None = None,
        min_id: IdLike | None = None,
        approximate: bool = False,
    ) -> Op[XId]:
        """Appends an entry, and returns its id. Then it trims as xtrim does.

        Raises ConditionFailed if `id` is not after the stream's last id.
        """
        pairs = fields.items() if isinstance(fields, Mapping) else fields
        add = pb.StreamAdd(
            key=to_bytes(key),
            pairs=[to_bytes(word) for pair in pairs for word in pair],
            id=None if id is None else to_id(id),
            trim=_retention(max_length, min_id, approximate),
        )
        return Op(pb.Request(stream_add=add), lambda reply: XId.of(reply.stream_add.id))

    @command
    def xtrim(
        self,
        key: Bytes,
        *,
        max_length: int | None = None,
        min_id: IdLike | None = None,
        approximate: bool = False,
    ) -> Op[int]:
        """Keeps the newest `max_length` entries, or those from `min_id` on. Counts the others."""
        trim = pb.StreamTrim(key=to_bytes(key), trim=_retention(max_length, min_id, approximate))
        return counted(pb.Request(stream_trim=trim))

    @command
    def xdel(self, key: Bytes, *ids: IdLike) -> Op[int]:
        """Deletes entries, and returns how many were there."""
        delete = pb.StreamDelete(key=to_bytes(key), ids=map(to_id, ids))
        return counted(pb.Request(stream_delete=delete))

    @command
    def xsetid(self, key: Bytes, last_id: IdLike) -> Op[None]:
        """Sets the id after which new entries come."""
        return done(pb.Request(stream_set=pb.StreamSet(key=to_bytes(key), last_id=to_id(last_id))))

    @command
    def xlen(self, key: Bytes, *, revision: int = 0) -> Op[int]:
        length = pb.StreamLen(key=to_bytes(key), at_revision=revision)
        return counted(pb.Request(stream_len=length))

    @paged
    def xrange(
        self,
        key: Bytes,
        min: IdLike = 0,
        max: IdLike | None = None,
        *,
        descending: bool = False,
        limit: int | None = None,
        revision: int = 0,
    ) -> Pages[XEntry[S]]:
        """Yields the entries from `min` to `max`, both included."""
        read = pb.StreamRange(
            key=to_bytes(key),
            min=to_id(min),
            max=None if max is None else to_id(max, ID_PART_MAX),
            descending=descending,
            at_revision=revision,
        )

        def has_more(read: pb.StreamRange, page: pb.StreamEntries) -> bool:
            return page.more or _is_full(read.limit, page.entries, descending)

        def advance(read: pb.StreamRange, page: pb.StreamEntries) -> None:
            after = XId.of(page.entries[-1].id).neighbour(-1 if descending else 1)
            (read.max if descending else read.min).CopyFrom(to_id(after))

        return Pages(
            pb.Request(stream_range=read),
            lambda page: (XEntry.of(entry, read.key, self._decode) for entry in page.entries),
            advance,
            limit,
            has_more,
        )

    @command
    def xread(
        self, after: Positions, *, limit: int | None = None, block: Duration = 0
    ) -> Op[list[XEntry[S]]]:
        """Returns the entries of each key after its id; None stands for the key's last id.

        It waits `block` seconds for one; math.inf has no end. A reader misses nothing if it
        goes on after the last id that it got.
        """
        read = pb.StreamRead(
            keys=[to_bytes(key) for key in after],
            positions=map(_position, after.values()),
            limit=_limit(limit),
        )
        return _read(pb.Request(stream_read=read), block, self._decode)

    @command
    def xinfo(self, key: Bytes, group: Bytes | None = None) -> Op[pb.StreamInfoResult]:
        """Describes a stream with its groups, or with one group and its consumers."""
        info = pb.StreamInfo(
            key=to_bytes(key),
            detail="INFO_GROUPS" if group is None else "INFO_CONSUMERS",
            group=to_bytes(group or b""),
        )
        return Op(pb.Request(stream_info=info), lambda reply: reply.stream_info)

    @paged
    def xdump(self, key: Bytes, *, revision: int = 0) -> Pages[pb.StreamContent]:
        """Yields a stream with its groups in pieces, which xload takes in this order."""
        dump = pb.StreamDump(key=to_bytes(key), at_revision=revision)
        return Pages(pb.Request(stream_dump=dump), lambda result: [result.content], after_cursor)

    @command
    def xload(self, key: Bytes, piece: pb.StreamContent, *, replace: bool = False) -> Op[int]:
        """Adds a piece of xdump, and returns the length. `replace` begins a new stream."""
        load = pb.StreamLoad(key=to_bytes(key), content=piece, replace=replace)
        return counted(pb.Request(stream_load=load))


class XGroupCommands(Returns[S]):
    """Commands raise NotFound if the key or the group does not exist."""

    @command
    def xgroup_create(
        self, key: Bytes, group: Bytes, *, after: IdLike | None = 0, create_stream: bool = False
    ) -> Op[bool]:
        """Creates a group for the entries after an id; None stands for the stream's last id.

        Returns False if the group exists.
        """
        create = _set_group(key, group, "GROUP_CREATE", after)
        create.create_stream = create_stream
        return Op(pb.Request(group_set=create), lambda reply: True, {pb.EXISTS: False})

    @command
    def xgroup_setid(self, key: Bytes, group: Bytes, after: IdLike | None) -> Op[None]:
        """Sets where the deliveries of a group go on."""
        return done(pb.Request(group_set=_set_group(key, group, "GROUP_MOVE", after)))

    @command
    def xgroup_destroy(self, key: Bytes, group: Bytes) -> Op[bool]:
        """Deletes a group with its consumers and pending entries. False: there is none."""
        destroy = pb.GroupSet(key=to_bytes(key), group=to_bytes(group), action="GROUP_DESTROY")
        return Op(pb.Request(group_set=destroy), lambda reply: reply.group_set.done)

    @command
    def xgroup_delconsumer(self, key: Bytes, group: Bytes, consumer: Bytes) -> Op[int]:
        """Deletes a consumer. Counts its pending entries, which are not delivered again."""
        delete = pb.GroupConsumer(
            key=to_bytes(key), group=to_bytes(group), consumer=to_bytes(consumer), remove=True
        )
        return counted(pb.Request(group_consumer=delete))

    @command
    def xreadgroup(
        self,
        group: Bytes,
        consumer: Bytes,
        *keys: Bytes,
        pending_after: IdLike | None = None,
        limit: int | None = None,
        no_ack: bool = False,
        block: Duration = 0,
    ) -> Op[list[XEntry[S]]]:
        """Takes entries that no consumer of the group has got. They are pending until xack.

        It waits `block` seconds for one; math.inf has no end. With `pending_after` it returns
        the consumer's pending entries after that id instead.
        """
        read = pb.GroupRead(
            keys=[to_bytes(key) for key in keys],
            positions=[_position(pending_after) for _ in keys],
            group=to_bytes(group),
            consumer=to_bytes(consumer),
            limit=_limit(limit),
            no_ack=no_ack,
        )
        request = pb.Request(group_read=read)
        return _read(request, block if pending_after is None else 0, self._decode)

    @command
    def xack(self, key: Bytes, group: Bytes, *ids: IdLike) -> Op[int]:
        """Acknowledges entries, and returns how many were pending."""
        ack = pb.GroupAck(key=to_bytes(key), group=to_bytes(group), ids=map(to_id, ids))
        return counted(pb.Request(group_ack=ack))

    @command
    def xclaim(
        self, key: Bytes, group: Bytes, consumer: Bytes, *ids: IdLike, min_idle: Duration = 0
    ) -> Op[Claimed[S]]:
        """Gives the consumer those of these pending entries that are idle for `min_idle`."""
        claim = pb.GroupClaim(
            key=to_bytes(key),
            group=to_bytes(group),
            consumer=to_bytes(consumer),
            ids=map(to_id, ids),
        )
        return _claim(claim, min_idle, self._decode)

    @command
    def xautoclaim(
        self,
        key: Bytes,
        group: Bytes,
        consumer: Bytes,
        *,
        min_idle: Duration,
        start: IdLike = 0,
        limit: int = 100,
    ) -> Op[Claimed[S]]:
        """Gives the consumer the first pending entries that are idle for `min_idle`."""
        claim = pb.GroupClaim(
            key=to_bytes(key),
            group=to_bytes(group),
            consumer=to_bytes(consumer),
            start=to_id(start),
            scan=positive(limit),
        )
        return _claim(claim, min_idle, self._decode)

    @paged
    def xpending(
        self,
        key: Bytes,
        group: Bytes,
        *,
        consumer: Bytes | None = None,
        min_idle: Duration = 0,
        limit: int | None = None,
    ) -> Pages[Delivery[S]]:
        """Yields the entries that are delivered and not acknowledged, by id."""
        read = pb.GroupPending(
            key=to_bytes(key),
            group=to_bytes(group),
            consumer=None if consumer is None else to_bytes(consumer),
            min_idle_ms=to_ms(min_idle) if to_seconds(min_idle) else 0,
        )

        def has_more(read: pb.GroupPending, page: pb.GroupPendingResult) -> bool:
            return page.HasField("next") or _is_full(read.limit, page.pending)

        def advance(read: pb.GroupPending, page: pb.GroupPendingResult) -> None:
            if page.HasField("next"):
                read.min.CopyFrom(page.next)
            else:
                read.min.CopyFrom(to_id(XId.of(page.pending[-1].id).neighbour(1)))

        return Pages(
            pb.Request(group_pending=read),
            lambda page: (Delivery.of(one, page.now_ms, self._decode) for one in page.pending),
            advance,
            limit,
            has_more,
        )
