"""The client of kvd, a replicated, strongly consistent key-value store.

    with kvd.Client("10.0.0.1,10.0.0.2,10.0.0.3") as client:
        client.put("greeting", "hello")
        print(client.get("greeting"))

AsyncClient has the same methods for asyncio. TextClient and AsyncTextClient return str instead of
bytes. kvd.testing starts a node for tests. docs/guide/python.md is the manual.
"""

from .blocking import Client, Election, Lease, Lock, Scan, Stream, TextClient
from .client import AsyncClient, AsyncTextClient
from .commands.admin import right
from .commands.bits import bit_field
from .commands.geo import Place
from .commands.zsets import ranks, scores
from .driver import tls_context
from .errors import (
    Busy,
    ClientClosed,
    Compacted,
    ConditionFailed,
    Error,
    Exists,
    FutureRevision,
    Invalid,
    LockLost,
    LockTimeout,
    MessagesLost,
    NoLeader,
    NoSpace,
    NodeFault,
    NotANumber,
    NotFound,
    OutOfBounds,
    OutcomeUnknown,
    Overflow,
    PermissionDenied,
    QuotaExceeded,
    Refused,
    ScriptError,
    Timeout,
    TooLarge,
    Unauthenticated,
    Unavailable,
    Unreachable,
    Unsupported,
    WrongType,
)
from .lease import AsyncLease, LeaseState
from .lock import AsyncElection, AsyncLock
from .scan import AsyncScan
from .stream import AsyncStream
from .txn import Branch, Committed, Condition, Pending, TextTransaction, Transaction, when
from .values import (
    Batch,
    Bytes,
    Duration,
    Entry,
    Event,
    EventKind,
    KeyRange,
    Leader,
    Message,
    Permit,
    Popped,
    Scored,
    Type,
    Version,
    between,
    prefix,
)
from .version import __version__
from .xvalues import Claimed, Delivery, XEntry, XId

__all__ = [
    "AsyncClient",
    "AsyncElection",
    "AsyncLease",
    "AsyncLock",
    "AsyncScan",
    "AsyncStream",
    "AsyncTextClient",
    "Batch",
    "Branch",
    "Busy",
    "Bytes",
    "Claimed",
    "Client",
    "ClientClosed",
    "Committed",
    "Compacted",
    "Condition",
    "ConditionFailed",
    "Delivery",
    "Duration",
    "Election",
    "Entry",
    "Error",
    "Event",
    "EventKind",
    "Exists",
    "FutureRevision",
    "Invalid",
    "KeyRange",
    "Leader",
    "Lease",
    "LeaseState",
    "Lock",
    "LockLost",
    "LockTimeout",
    "Message",
    "MessagesLost",
    "NoLeader",
    "NoSpace",
    "NodeFault",
    "NotANumber",
    "NotFound",
    "OutOfBounds",
    "OutcomeUnknown",
    "Overflow",
    "Pending",
    "PermissionDenied",
    "Permit",
    "Place",
    "Popped",
    "QuotaExceeded",
    "Refused",
    "Scan",
    "Scored",
    "ScriptError",
    "Stream",
    "TextClient",
    "TextTransaction",
    "Timeout",
    "TooLarge",
    "Transaction",
    "Type",
    "Unauthenticated",
    "Unavailable",
    "Unreachable",
    "Unsupported",
    "Version",
    "WrongType",
    "XEntry",
    "XId",
    "__version__",
    "between",
    "bit_field",
    "prefix",
    "ranks",
    "right",
    "scores",
    "tls_context",
    "when",
]
