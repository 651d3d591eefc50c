"""Final answers of nodes: a call ends with them, or is tried again, there or elsewhere."""

from __future__ import annotations

from typing import TYPE_CHECKING

from .. import kv_pb2 as pb
from ..errors import CLOSED, Retry, Timeout, error_of, retry_of, text_of
from . import limits
from .call import LASTS, Call
from .link import Link

if TYPE_CHECKING:
    from .session import Session

TRIES_BEFORE_TURNING = 3


def on_answer(session: Session, link: Link, call: Call, reply: pb.Reply) -> None:
    code = reply.code
    has_others = code == pb.CORRUPT and session.router.shun(link)
    retry = Retry.NEVER if call.had_items else retry_of(code)
    if retry in (Retry.LATER, Retry.ELSEWHERE):
        is_settled = _try_later(session, link, call, reply)
    elif retry is Retry.UNKNOWN:
        is_settled = _on_unknown(session, link, call, reply)
    elif retry is Retry.FATAL and has_others:
        session.again(call, code, text_of(reply), wait=False)
        is_settled = True
    else:
        is_settled = code != pb.OK and _on_refusal(session, link, call, reply)
        if not is_settled:
            session.once.on_answered(call)
    if not is_settled:
        _end(session, call, reply)


def _end(session: Session, call: Call, reply: pb.Reply) -> None:
    if reply.code != pb.OK:
        where = "" if retry_of(reply.code) is Retry.NEVER else f" (answered by {call.address})"
        session.end(call, error_of(reply.code, text_of(reply) + where, reply, call.read))
    elif call.sequence and reply.message and not reply.WhichOneof("result"):
        # The write was done, but its answer was too large to be kept.
        session.end(call, error_of(pb.OUTCOME_UNKNOWN, reply.message, reply))
    else:
        session.end(call, reply)


# The functions below return True if the call continues, or has ended with another code.


def _try_later(session: Session, link: Link, call: Call, reply: pb.Reply) -> bool:
    code, text = reply.code, text_of(reply)
    if code == pb.BUSY and reply.hint.retry_after_ms:
        session.again(call, code, text, after=reply.hint.retry_after_ms)
    elif code in (pb.BUSY, pb.NO_SPACE):
        if call.endless or call.name in LASTS:
            return False
        session.again(call, code, text)
    else:
        at_once = _turn(session, link, call, reply) or code == pb.SHUTTING_DOWN
        session.again(call, code, text, wait=not at_once or call.failures >= TRIES_BEFORE_TURNING)
        if code == pb.SHUTTING_DOWN:
            session.router.drain(link)
    return True


def _has_failed(hinted: Link, call: Call, hint: pb.Hint) -> bool:
    """Tells whether the leader's address leads nowhere from here, as that of a container does."""
    is_unconfirmed = hinted.node_id != hint.leader_id and call.failures >= TRIES_BEFORE_TURNING
    return is_unconfirmed or (hinted.learned and hinted.failures > 0)


def _turn(session: Session, link: Link, call: Call, reply: pb.Reply) -> bool:
    """Chooses the next node. Returns whether it is worth a try at once."""
    router = session.router
    if reply.hint.leader_address:
        router.hint(reply.hint.leader_id, reply.hint.leader_address)
        if router.want and router.want is not link:
            if reply.code == pb.NOT_LEADER and _has_failed(router.want, call, reply.hint):
                # The leader may still be one of the given endpoints: each try wants the next.
                given = [other for other in router.links if not other.learned]
                if (other := given[call.failures % len(given)]) is not link:
                    router.want = other
            router.hold_until = session.now + limits.TRY_NEXT_MS
            return True
    has_failed_often = call.failures % (TRIES_BEFORE_TURNING + 1) == TRIES_BEFORE_TURNING
    if retry_of(reply.code) is Retry.ELSEWHERE or has_failed_often:
        router.turn_away(link)
    return False


def _on_unknown(session: Session, link: Link, call: Call, reply: pb.Reply) -> bool:
    if reply.code == pb.SESSION_EXPIRED:
        if not call.sequence:
            return False
        session.once.on_expired(call)
    elif reply.code == pb.DEADLINE:
        # A node's own deadline is later than this, so the cluster has ended the wait.
        is_early = call.deadline - session.now > 2 * limits.LAST_TRY_MS
        if not (call.waits and is_early):
            session.router.turn_away(link)
            return False
        session.end(call, Timeout(reply.code, text_of(reply), reply))
    elif call.repeatable:
        call.maybe_done = True
        session.again(call, reply.code, text_of(reply))
    else:
        return False
    return True


def _on_refusal(session: Session, link: Link, call: Call, reply: pb.Reply) -> bool:
    code, text = reply.code, text_of(reply)
    if code == pb.UNAUTHENTICATED and session.credentials.log_in_again(link, call):
        if call.had_items:
            session.fail(call, CLOSED, f"the stream from {link.address} was interrupted: {text}")
        else:
            session.again(call, code, text, wait=False)
        return True
    if code in (pb.MOVED, pb.SPREAD) and session.observer:
        session.observer.on_sharded(session)
    # These refusals come before the node looks at the stamp, so they do not cover earlier tries.
    is_early = code in (pb.UNAUTHENTICATED, pb.UNSUPPORTED, pb.CORRUPT) or (
        code in (pb.PERMISSION, pb.QUOTA, pb.MOVED, pb.SPREAD)
        and (not call.sequence or call.name == "user_set")
    )
    if is_early and call.in_doubt:
        session.once.give_up(call)
        session.fail(
            call, pb.OUTCOME_UNKNOWN, f"an earlier try had no answer; {link.address}: {text}"
        )
        return True
    return False
