"""Which cluster a session belongs to. It follows a successor of it, and refuses all others.

The rules are CL1 to CL7 of docs/internals/client.md.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from .. import kv_pb2 as pb
from .link import Link, ProtocolError, State

if TYPE_CHECKING:
    from .session import Session

LINEAGE_MASK = 0xFFFFFFFF  # the bits of a cluster id that a restore keeps
SHARDS_VERSION = 11  # of the machine: an older node is no shard


@dataclass
class Binding:
    """Until a node has served the session, it may still change to another shard (CL6)."""

    is_firm: bool = False
    is_leaderless: bool = False  # the last hello named no leader
    sharded_id: int = 0
    hold_until: int = 0  # calls wait so long for the hellos of the other endpoints
    greet_at: int = 0  # all given endpoints are connected again; 0: they never were
    has_found_nothing: bool = False  # a read has found no key, or a stream no event
    has_data: bool = False  # a read or a stream has had data, or a write was done

    def has_nothing_to_lose(self) -> bool:
        """Tells whether the session may change to a restored cluster of any lineage (CL7)."""
        return self.has_found_nothing and not self.has_data

    def make_firm(self) -> None:
        self.is_firm, self.is_leaderless = True, False

    def note(self, hello: pb.HelloReply) -> None:
        is_plain = hello.leader_id != 0 and hello.shard_mode != pb.SHARDS_ON
        self.is_firm |= is_plain or hello.machine_version < SHARDS_VERSION
        self.is_leaderless = not self.is_firm and not hello.leader_id
        self.sharded_id = hello.sharded_id


def prefer_shard(session: Session, hello: pb.HelloReply) -> None:
    """Changes to the shard of this hello, if it has a leader and the session's cluster has none."""
    binding = session.binding
    if binding.is_firm or (session.router.current and not binding.is_leaderless):
        return
    serves = hello.shard_mode == pb.SHARDS_ON and hello.shard and hello.leader_id
    is_other = session.cluster_id not in (0, hello.cluster_id)
    if serves and is_other and binding.sharded_id in (0, hello.sharded_id):
        session.cluster_id, session.known_revision = hello.cluster_id, -1
        _leave(session, "the client left a shard without a leader")


def check_hello(session: Session, link: Link, hello: pb.HelloReply) -> None:
    """Raises ProtocolError for a node of a cluster that the session must not use."""
    theirs = hello.cluster_id
    ours = session.cluster_id or theirs
    if not theirs and not (ours and hello.node_id):
        return  # The first node bootstraps, or the client lacks a login and gets no answers.
    if not theirs:
        raise ProtocolError(f"it is bootstrapping a new cluster, this client uses {ours:016x}")
    if theirs != ours:
        is_related = not (theirs ^ ours) & LINEAGE_MASK
        if (is_related or session.binding.has_nothing_to_lose()) and hello.restored_revision < 0:
            raise ProtocolError("it has not loaded its state yet")
        if not is_related or hello.restored_revision <= max(session.known_revision, 0):
            link.is_foreign = True
            link.restored_id = theirs if not is_related and hello.restored_revision > 0 else 0
            relation = "another cluster than this client's"
            if is_related:
                relation = "which a restore has replaced by"
            raise ProtocolError(f"it belongs to cluster {theirs:016x}, {relation} {ours:016x}")
        session.on_restored()
        _leave(session, "the cluster was restored")
    session.binding.note(hello)
    session.cluster_id = theirs
    session.known_revision = max(session.known_revision, hello.restored_revision)


def _leave(session: Session, why: str) -> None:
    for link in list(session.router.links):
        if link.state in (State.READY, State.DRAINING):
            session.router.lose(link, why)
        link.node_id = 0  # The next cluster may give the same id to another node.
    for call in list(session.calls):
        if call.in_doubt:
            session.fail(call, pb.OUTCOME_UNKNOWN, f"{why} before the answer")


def ask(session: Session, link: Link) -> None:
    """Notes that a node has served a call, and asks it for what its hello could not tell."""
    session.served_at = session.now
    session.binding.make_firm()
    if session.known_revision < 0 and link.node_id:
        link.ask(pb.Request(id=session.new_id(), status=pb.Status()))


def learn(session: Session, status: pb.StatusResult) -> None:
    session.cluster_id = session.cluster_id or status.cluster_id
    if session.known_revision < 0 and status.state == "serving":
        session.known_revision = status.revision


def note_answer(session: Session, answer: pb.Reply | pb.StreamItem) -> None:
    """Notes whether an answer gives the program data of the cluster (CL7)."""
    binding = session.binding
    if binding.has_data or answer.code not in (pb.OK, pb.NOT_FOUND):
        return
    kind = answer.WhichOneof("result" if isinstance(answer, pb.Reply) else "item")
    if kind == "config_get" and answer.code == pb.OK:
        return
    if kind == "range":
        binding.has_data = bool(answer.range.kvs or answer.range.count)
    elif isinstance(answer, pb.StreamItem):
        binding.has_data = bool(kind == "backup" or answer.watch.events or answer.topic.messages)
    else:
        binding.has_data = answer.code == pb.OK
    binding.has_found_nothing |= not binding.has_data


def describe_foreign(session: Session) -> str:
    """Returns the address and error of an endpoint of another cluster, or ""."""
    links = session.router.links
    return next((f"{link.address}: {link.error}" for link in links if link.is_foreign), "")


def _find_replacement(session: Session) -> int:
    """Returns the id of the restored cluster that the session may change to (CL7), or 0."""
    links = session.router.links
    if not session.binding.has_nothing_to_lose() or not all(
        link.has_failed and (link.learned or link.is_foreign or link.failures > 1) for link in links
    ):
        return 0
    ids = (link.restored_id for link in links if link.is_foreign and not link.learned)
    return next(filter(None, ids), 0)


def end_foreign_streams(session: Session) -> None:
    """Ends watches and subscriptions if other clusters answer at all given endpoints.

    A session without data then changes to a restored one (CL7).
    """
    router = session.router
    if router.current:
        return
    replacement = _find_replacement(session)
    if not replacement and not all(
        link.has_failed and (link.learned or link.is_foreign) for link in router.links
    ):
        return
    router.forget_refusals()
    advice = "restart this program to use it"
    if replacement:
        session.cluster_id, session.known_revision = replacement, -1
        _leave(session, "a restored cluster replaced the client's")
        advice = "this client now uses it"
    why = f"another cluster answers at all endpoints ({advice})"
    for call in list(session.calls):
        if call.endless and not call.wire_id:
            session.fail(call, pb.COMPACTED, f"{why}: {describe_foreign(session)}")
