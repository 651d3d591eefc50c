"""The codes of kv.proto, and an exception for each class of them."""

from __future__ import annotations

import enum
from typing import Any

from . import kv_pb2 as pb

CLOSED = -1
"""The code of errors that no server sent: no node was reached, or the client was closed."""


class Retry(enum.Enum):
    """The class of a code: what a client may do after it."""

    NEVER = enum.auto()
    LATER = enum.auto()
    ELSEWHERE = enum.auto()
    UNKNOWN = enum.auto()
    FATAL = enum.auto()


def retry_of(code: int) -> Retry:
    """Classifies a code by its tens, so also the codes of later servers."""
    if code == CLOSED:
        return Retry.LATER
    if code < 20:
        return Retry.NEVER
    return {2: Retry.LATER, 3: Retry.ELSEWHERE, 4: Retry.UNKNOWN}.get(code // 10, Retry.FATAL)


def name_of(code: int) -> str:
    """Returns the name in kv.proto, or the number of a code that has none."""
    if code in pb.Code.values():
        return str(pb.Code.Name(code))
    return "CLOSED" if code == CLOSED else str(code)


class Error(Exception):
    """The base of all errors of kvd. `reply` is the server's answer, if there was one."""

    def __init__(self, code: int, message: str, reply: pb.Reply | None = None) -> None:
        super().__init__(code, message)
        self.code = code
        self.message = message
        self.reply = reply

    @property
    def name(self) -> str:
        """The name of the code, such as "NOT_FOUND"."""
        return name_of(self.code)

    @property
    def hint(self) -> pb.Hint:
        """Details such as `oldest_revision`, `limit` and the `operation` of a transaction."""
        return pb.Hint() if self.reply is None else self.reply.hint

    def __str__(self) -> str:
        return f"{self.name}: {self.message}"

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), self.args


class Refused(Error):
    """Nothing was done, and the same request would fail again."""


class ScriptError(Error):
    """A script has raised or returned an error. Its earlier writes stay, so the code is OK."""

    def __str__(self) -> str:
        return self.message


class Unavailable(Error):
    """Nothing was done before the timeout. The request may be sent again."""


class OutcomeUnknown(Error):
    """A write may or may not have been done. Read its key before you repeat it."""

    def __str__(self) -> str:
        return f"the write may or may not have been done ({super().__str__()})"


class NodeFault(Error):
    """An operator must look at the node. After CORRUPT nothing was done."""


class Invalid(Refused):
    """The request is malformed."""


class Unsupported(Refused):
    """The cluster runs a version without this command."""


class WrongType(Refused):
    """The key holds another type."""


class NotFound(Refused):
    """The key, lease, user or role does not exist."""


class Exists(Refused):
    """The key, lease, user or role exists already."""


class ConditionFailed(Refused):
    """A condition of the request is not met."""


class OutOfBounds(Refused):
    """A number or index is outside of its bounds."""


class Overflow(Refused):
    """The sum does not fit."""


class TooLarge(Refused):
    """The request, or its work or answer, exceeds `hint.limit`."""


class Compacted(Refused):
    """The revision is older than `hint.oldest_revision`."""


class FutureRevision(Refused):
    """The revision is newer than `hint.newest_revision`."""


class PermissionDenied(Refused):
    """The user lacks a right, or TLS was refused."""


class Unauthenticated(Refused):
    """The login is missing or wrong."""


class NotANumber(Refused):
    """The key or field does not hold a number."""


class QuotaExceeded(Refused):
    """The write would exceed a quota."""


class Spread(Refused):
    """The request needs one slot of a sharded cluster. Use a {tag} or a home prefix."""


class Moved(Unavailable):
    """No shard served the request's slot before the timeout."""


class Busy(Unavailable):
    """A limit or rate of the node, or of this client, was reached."""


class NoSpace(Unavailable):
    """The data limit was reached, or the disk is full."""


class NoLeader(Unavailable):
    """The cluster has no leader."""


class Unreachable(Unavailable):
    """No node could be reached."""


class Timeout(Unavailable):
    """A read was sent and not answered."""


class ClientClosed(Error):
    """The client was closed, and nothing was done."""


class LockTimeout(Error):
    """A `with` statement did not get its lock in time."""


class LockLost(Error):
    """The lock was lost while it was held, so another client may have held it, too."""


class MessagesLost(Error):
    """Retention has dropped messages before they were read. The subscription continues."""


_BY_CODE: dict[int, type[Error]] = {
    CLOSED: Unreachable,
    pb.INVALID: Invalid,
    pb.UNSUPPORTED: Unsupported,
    pb.WRONG_TYPE: WrongType,
    pb.NOT_FOUND: NotFound,
    pb.EXISTS: Exists,
    pb.CONDITION_FAILED: ConditionFailed,
    pb.OUT_OF_BOUNDS: OutOfBounds,
    pb.OVERFLOW: Overflow,
    pb.TOO_LARGE: TooLarge,
    pb.COMPACTED: Compacted,
    pb.FUTURE_REVISION: FutureRevision,
    pb.PERMISSION: PermissionDenied,
    pb.UNAUTHENTICATED: Unauthenticated,
    pb.NOT_A_NUMBER: NotANumber,
    pb.QUOTA: QuotaExceeded,
    pb.MOVED: Moved,
    pb.SPREAD: Spread,
    pb.BUSY: Busy,
    pb.NO_SPACE: NoSpace,
    pb.NO_LEADER: NoLeader,
}
_BY_RETRY: dict[Retry, type[Error]] = {
    Retry.NEVER: Refused,
    Retry.LATER: Unavailable,
    Retry.ELSEWHERE: Unavailable,
    Retry.UNKNOWN: OutcomeUnknown,
    Retry.FATAL: NodeFault,
}


def error_of(code: int, message: str, reply: pb.Reply | None = None, read: bool = False) -> Error:
    """Makes the exception of a code. The outcome of a read is never unknown."""
    kind = _BY_CODE.get(code) or _BY_RETRY[retry_of(code)]
    if read and kind is OutcomeUnknown:
        kind = Timeout
    return kind(code, message, reply)


def text_of(reply: pb.Reply) -> str:
    """Returns the server's words, or the name of the code."""
    return reply.message or name_of(reply.code)


def client_closed() -> ClientClosed:
    return ClientClosed(CLOSED, "the client is closed")
