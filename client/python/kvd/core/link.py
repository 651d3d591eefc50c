"""An endpoint, its connection, and the frames on it."""

from __future__ import annotations

import enum
import re
import struct
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from .. import kv_pb2 as pb
from . import limits
from .call import Calls

HEADER = struct.Struct("<IBBH")
REQUEST, REPLY, STREAM_ITEM, HELLO, HELLO_REPLY, GOODBYE, CANCEL, CREDIT = range(1, 9)
PORT_DEFAULT = 4700
_ADDRESS = re.compile(r"(\[[0-9A-Za-z:.%]+\]|[\w.-]{1,253})(?::(\d{1,5}))?", re.ASCII)


class ProtocolError(Exception):
    """The server's bytes are not what the protocol allows."""


def parse_address(text: str) -> str:
    """Returns HOST:PORT."""
    match = _ADDRESS.fullmatch(text.strip())
    port = int(match[2] or PORT_DEFAULT) if match else 0
    if not match or not 0 < port < 65536:
        raise ValueError(
            f"endpoint {text!r}: want host, host:port or [IPv6 address]:port, "
            "the port from 1 to 65535"
        )
    return f"{match[1]}:{port}"


def parse_endpoints(endpoints: str | Iterable[str]) -> list[str]:
    parts = endpoints.split(",") if isinstance(endpoints, str) else endpoints
    addresses = [parse_address(part) for part in parts if part.strip()]
    if not 0 < len(addresses) <= limits.ENDPOINTS_MAX:
        raise ValueError(f"{len(addresses)} endpoints: want 1 to {limits.ENDPOINTS_MAX}")
    return addresses


class State(enum.Enum):
    IDLE = enum.auto()
    CONNECTING = enum.auto()
    GREETING = enum.auto()  # connected, and without an answer to the hello
    READY = enum.auto()
    DRAINING = enum.auto()  # answers still come, nothing new is sent


@dataclass
class LinkLogin:
    """The login of one connection. Serials are drawn from Credentials.serial."""

    serial: int = 0  # drawn when the node accepted the hello or the login
    is_needed: bool = False  # no request is sent before it; while greeting: the hello is due
    is_slow: bool = False  # in progress with a password
    presented: int = 0  # serial of the secret in progress
    wire_id: int = 0  # of the Login in progress
    failures: int = 0
    retry_at: int = 0


class Link:
    """An endpoint. The driver reads `address` and clears the two `wanted` flags."""

    def __init__(self, address: str, learned: bool = False) -> None:
        self.address = address
        self.learned = learned  # from a hint or the list of members; may be forgotten
        self.is_spare = False  # tried only when the others are away
        self.is_shared = False  # may lead to another shard, which must not see the token
        self.is_foreign = False  # another cluster has answered its last connection
        self.restored_id = 0  # with is_foreign: that cluster, if it is restored and unrelated
        self.timed_out = False  # an attempt to connect timed out, and none has succeeded since
        self.connect_wanted = False
        self.close_wanted = False
        self.node_id = 0
        self.leader_id = 0  # as the node named it last
        self.failures = 0
        self.error = ""  # why it failed last
        self.has_failed = False
        self.refusal = 0  # the code of that failure, if another try does not cure it
        self.since = 0  # of the state, or of the login in progress
        self.heard_at = 0
        self.retry_at = 0
        self.shunned_until = 0
        self.members_at: int | None = None  # when the node is asked for the members next
        self.requests_max = limits.CONNECTION_REQUESTS_MAX
        self.sent = Calls()
        self.streams = Calls()  # endless calls that have begun
        self.out_bytes = 0  # ever written
        self.taken_bytes = 0  # ever taken by the driver
        self.reset()

    def reset(self) -> None:
        self.state = State.IDLE
        self.stalled = False  # silent for too long with requests in progress
        self.abandoned = 0  # requests in progress at the node that no call waits for
        self.probed_at = 0
        self.question_id = 0  # of the search's request in progress
        self.kept_until = 0  # the search keeps the connection open
        self.asked_at: int | None = None  # of the first request since the last byte came
        self.login = LinkLogin()
        self.input = bytearray()
        self.output = bytearray()

    @property
    def leads(self) -> bool:
        return self.leader_id == self.node_id

    @property
    def is_connecting(self) -> bool:
        return self.state in (State.CONNECTING, State.GREETING)

    @property
    def overtake_at(self) -> int:
        """The time from which another connection may overtake this one."""
        return self.since + (limits.LOGIN_MS if self.login.is_slow else limits.TRY_NEXT_MS)

    def write(self, kind: int, body: bytes, more: bytes = b"") -> None:
        size = len(body) + len(more)
        self.output += HEADER.pack(size, kind, 0, 0) + body
        self.output += more
        self.out_bytes += HEADER.size + size

    def ask(self, request: pb.Request) -> None:
        """Sends a request that no call waits for."""
        self.abandoned += 1
        self.write(REQUEST, request.SerializeToString())

    def take_output(self) -> bytearray:
        """Returns the bytes to send. From now on they count as sent."""
        output, self.output = self.output, bytearray()
        self.taken_bytes = self.out_bytes
        return output

    def frames(self, data: bytes) -> Iterator[tuple[int, bytes]]:
        """Yields kind and body of each frame that the data completes."""
        self.input += data
        while len(self.input) >= HEADER.size:
            size, kind, flags, zero = HEADER.unpack_from(self.input)
            if flags or zero or size > limits.REPLY_FRAME_BYTES_MAX:
                raise ProtocolError("its bytes are no frames of kvd: check the port")
            end = HEADER.size + size
            if len(self.input) < end:
                return
            body = bytes(self.input[HEADER.size : end])
            del self.input[:end]
            yield kind, body
