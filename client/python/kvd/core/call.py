"""A request from its submission to its end, and what its command allows."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable
from typing import TYPE_CHECKING

from .. import kv_pb2 as pb
from ..errors import Error

if TYPE_CHECKING:
    from .link import Link

NEVER = 1 << 62
"""A time that is not reached."""

# The columns of proto/commands.h; a test compares them.
OF_LEADER = frozenset(
    """leader_transfer cluster_upgrade upgrade_without member_add member_remove member_promote
    member_update""".split()
)
REPEATABLE = OF_LEADER | frozenset(
    """get strlen get_range get_many exists count range type ttl key_size key_random config_list
    config_get status member_list counter_get hash_get hash_get_all hash_exists hash_len hash_scan
    hash_names hash_random hash_ttl list_range list_index list_len set_has set_members set_len
    set_random zset_score zset_rank zset_count zset_random key_history lease_keep_alive lease_info
    lease_list watch subscribe topic_list backup backup_resume log_read snapshot_now login who_am_i
    subscribers json_read
    user_list role_list quota_list protect_list digest dump auth_report usage_report activity
    bits_get bit_count bit_find hll_count geo_get script_read script_exists library_list
    stream_len stream_range stream_info stream_dump group_pending revision_at
    shard_get shard_set shard_report move_step move_read move_write link_read link_hello
    link_report""".split()
)
WRITE_IF_WAITS = frozenset(["stream_read"])
WRITE_IF_STORED = frozenset("sort set_combine zset_range zset_combine geo_search".split())
OF_SESSION = frozenset(
    "session_open session_renew session_close session_cancel session_park".split()
)
LASTS = frozenset("backup backup_resume snapshot_now".split())
MAY_WAIT = frozenset("list_pop list_move zset_pop stream_read group_read".split())


def is_repeatable(request: pb.Request) -> bool:
    """Tells whether the request may be sent again without the stamp of a session."""
    name = request.WhichOneof("command")
    if name == "txn":
        return all(map(is_repeatable, [*request.txn.then, *request.txn.otherwise]))
    if name in WRITE_IF_STORED:
        return not getattr(request, name).store
    if name in WRITE_IF_WAITS:
        return not getattr(request, name).block_ms
    return name in REPEATABLE or request.user_set.dry_run


class Call:
    """A request in progress. It is in exactly one list until it ends."""

    # Defaults, which most calls never change.
    place: Calls | None = None
    link: Link | None = None  # of the last send
    wire_id = 0  # new with every send; 0: no answer is awaited
    added_at = 0
    deadline = NEVER
    retry_at = 0
    sent_at = 0
    out_end = 0  # Link.out_bytes after its frame
    failures = 0
    stalls = 0  # tries that silence has ended; each doubles the next wait
    last: tuple[int, str] | None = None  # why it is not done yet
    maybe_done = False  # a try had no clear answer
    is_stopped = False
    had_items = False
    is_paused = False  # its credit is withheld
    credit_owed = 0
    session_id = 0
    sequence = 0  # 0: no stamp
    login_serial = 0  # of the connection at the last send
    # Credentials.serial at its first UNAUTHENTICATED; a lost try or an item clears it.
    refused_serial = 0
    new_password = b""  # that it gives to the client's own user
    is_changing = False  # it was sent with such a password

    def __init__(
        self,
        request: pb.Request,
        on_end: Callable[[pb.Reply | Error], None],
        on_item: Callable[[pb.StreamItem], None] | None,
    ) -> None:
        self.name: str = request.WhichOneof("command")
        self.body: bytes = request.SerializeToString()
        self.on_end = on_end
        self.on_item = on_item
        self.endless = on_item is not None
        self.may_repeat = is_repeatable(request)
        self.read = self.may_repeat and self.name not in OF_LEADER
        self.needs_stamp = not (
            self.may_repeat or self.name in OF_SESSION or request.HasField("session")
        )
        self.waits = self.name in MAY_WAIT and getattr(request, self.name).block_ms > 0

    @property
    def repeatable(self) -> bool:
        return self.may_repeat or self.needs_stamp

    @property
    def in_doubt(self) -> bool:
        """True if an earlier try may have changed the store."""
        return self.maybe_done and not self.read

    @property
    def without_effect(self) -> bool:
        return self.read or not (self.wire_id or self.maybe_done)

    @property
    def address(self) -> str:
        return self.link.address if self.link else "no node"

    def move(self, place: Calls | None) -> None:
        """Takes the call from its list to the end of another."""
        if self.place is not None:
            del self.place[self]
        self.place = place
        if place is not None:
            place[self] = None

    def note(self, code: int, reason: str) -> None:
        """Remembers why the last try failed."""
        self.failures += 1
        self.last = code, f"{self.address}: {reason}"


class Calls(OrderedDict[Call, None]):
    """A list of calls, of which any is removed in constant time."""

    def first(self) -> Call:
        return next(iter(self))
