"""The search for the successor of a silent leader.

A question has two steps. A node answers a linearizable read only when a leader has a quorum, so
the read waits out an election. The node's status then names that leader. Calls move only if it is
another one than their node had.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from .. import kv_pb2 as pb
from ..errors import CLOSED
from . import limits
from .call import LASTS, NEVER
from .link import Link, State

if TYPE_CHECKING:
    from .session import Session

# client/lib/core/session_search.c has the reasons.
OVERDUE_MS = 200
PAUSE_MAX_MS = 3200
CALM_MS = 1000
KEEP_MS = 10000


def _overdue_at(link: Link) -> int:
    """Returns the time from which the link's leader is suspect."""
    if link.state is not State.READY or not link.leader_id:
        return NEVER
    since = link.probed_at if link.leads and link.probed_at > link.heard_at else NEVER
    for call in link.sent:
        if call.sent_at >= since:
            break
        if not call.waits and call.name not in LASTS:
            delay = limits.RENEWAL_LOG_MS if call.name == "lease_keep_alive" else 0
            since = min(since, call.sent_at + delay)
    # The bytes of a follower say nothing about the writes that it has forwarded.
    return (max(since, link.heard_at) if link.leads else since) + OVERDUE_MS


def _can_be_asked(link: Link) -> bool:
    return link.state is State.READY and not link.stalled and not link.question_id


class Search:
    def __init__(self, session: Session) -> None:
        self.session = session
        self._pause = 0
        self._next_at = 0  # no question is asked before

    def on_timer(self, link: Link) -> None:
        session = self.session
        if not session.is_due(max(_overdue_at(link), self._next_at)):
            return
        is_first = not self._pause or session.now >= self._next_at + CALM_MS
        self._pause = OVERDUE_MS if is_first else min(2 * self._pause, PAUSE_MAX_MS)
        self._next_at = session.now + self._pause
        session.wake(self._next_at)
        asked = self._find_other(link) if link.leads else link
        if asked:
            asked.kept_until = session.now + KEEP_MS
            self.ask(asked)

    def _find_other(self, leader: Link) -> Link | None:
        router = self.session.router
        for link in router.links:
            if link.node_id != leader.node_id and _can_be_asked(link):
                return link
        # A suspicion is not worth the hash of a password for each client.
        return None if self.session.credentials.need_password() else router.connect_next()

    def ask(self, link: Link) -> None:
        """Sends the question, if the search has chosen the link and it is ready."""
        if _can_be_asked(link) and self.session.now < link.kept_until:
            link.question_id = self.session.new_id()
            link.ask(pb.Request(id=link.question_id, config_list=pb.ConfigList()))

    def on_reply(self, link: Link, reply: pb.Reply) -> None:
        """Takes a reply that no call waits for."""
        if reply.id == link.question_id != 0:
            link.question_id = 0
            if reply.HasField("config_list"):
                link.question_id = self.session.new_id()
                link.ask(pb.Request(id=link.question_id, status=pb.Status()))
            elif reply.status.leader_id:
                self._on_leader(link, reply.status)
        listed = (member.node_id for member in reply.member_list.members if member.leader)
        leader_id = next(listed, reply.status.leader_id)
        # An overdue write may be with the former leader: a question must still find the change.
        if leader_id and self.session.now < _overdue_at(link):
            link.leader_id = leader_id

    def _on_leader(self, asked: Link, status: pb.StatusResult) -> None:
        session = self.session
        for link in list(session.router.links):
            is_suspect = (link is asked or link.leads) and session.now >= _overdue_at(link)
            if not is_suspect or link.leader_id == status.leader_id:
                continue
            for call in list(link.sent):
                # A follower takes its blocking pops to the new leader itself.
                if call.repeatable and call.name not in LASTS and (link.leads or not call.waits):
                    session.recall(call, "the leader has changed")
            if link is not asked:
                self._leave_leader(link)
            link.leader_id = status.leader_id
            self._pause = self._next_at = 0
            if not session.stay:
                session.router.hint(status.leader_id, status.leader_address)

    def _leave_leader(self, link: Link) -> None:
        link.stalled = True
        while link.streams:
            stream = link.streams.first()
            self.session.send_cancel(stream)
            self.session.fail(stream, CLOSED, f"{link.address} is silent, and another node leads")
