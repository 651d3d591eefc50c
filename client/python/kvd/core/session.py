"""Calls from their submission to their end.

A driver sets `now`, gives inputs, and then calls `advance`. After that it carries out the wishes of
each link, sends its output, and arms a timer for `wake_at`. Callbacks may submit and cancel calls.
A call never ends inside its own submission.
"""

from __future__ import annotations

import random
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Protocol

from google.protobuf.message import DecodeError  # type: ignore

from .. import kv_pb2 as pb
from ..errors import CLOSED, Error, Retry, client_closed, error_of, name_of, retry_of
from . import answers, limits, lineage
from . import link as frames
from .call import NEVER, Call, Calls
from .link import Link, ProtocolError, State
from .login import Credentials
from .once import Once
from .router import Router
from .search import OVERDUE_MS, Search

OnEnd = Callable[["pb.Reply | Error"], None]


@dataclass
class Options:
    addresses: list[str]
    name: str = "python"
    stay: bool = False  # does not follow the leader, and asks for no members
    exactly_once: bool = True
    session_ttl: int = 0
    user: str = ""
    password: bytes = field(default=b"", repr=False)
    read_password: Callable[[], bytes | None] | None = None  # None from it: the password stays
    token: bytes = field(default=b"", repr=False)
    has_certificate: bool = False


class Observer(Protocol):
    """The router of shards, as its sessions see it."""

    def check_hello(self, session: Session, hello: pb.HelloReply) -> None:
        """Raises ProtocolError for a node that the session must not use."""

    def on_hello(self, session: Session, hello: pb.HelloReply) -> None:
        """A connection is ready, and has got no request yet."""

    def on_sharded(self, session: Session) -> None:
        """A call is about to end with MOVED or SPREAD."""

    def on_trouble(self, session: Session) -> None:
        """Calls wait, and a connection has failed."""


class _HelloRefused(Exception):
    """Another hello would get the same answer. The arguments are code and reason."""


class Session:
    def __init__(self, options: Options, seed: int | None = None) -> None:
        self.now = 0
        self.wake_at = NEVER
        self.changed = False  # `advance` must steer again
        self.is_closing = False  # the program's calls are refused
        self.is_closed = False
        self.stay = options.stay
        self.cluster_id = 0
        self.known_revision = -1  # a successor begins above it; -1: no node could tell yet
        self.binding = lineage.Binding()
        self.served_at = 0
        self.observer: Observer | None = None
        self.on_restored: Callable[[], None] = lambda: None
        self.calls = Calls()  # all that have not ended
        self.queue = Calls()  # wait for a connection
        self.waiting = Calls()  # back off
        self.timers: dict[Callable[[], None], int] = {}
        self.router = Router(self, options.addresses)
        self.search = Search(self)
        self.once = Once(self, options.exactly_once, options.session_ttl)
        self.credentials = Credentials(self, options)
        self._sent: dict[int, Call] = {}
        self._last_id = 0
        self._bytes = 0
        self._random = random.Random(seed)

    # Time

    def wake(self, at: int) -> None:
        if at < self.wake_at:
            self.wake_at = at

    def is_due(self, at: int) -> bool:
        """Tells whether the time has come. If not, the timer fires then."""
        if self.now < at:
            self.wake(at)
        return self.now >= at

    def set_timer(self, function: Callable[[], None], at: int) -> None:
        """Calls the function once at this time, instead of at its former one."""
        if at >= NEVER or self.is_closing:
            self.timers.pop(function, None)
        else:
            self.timers[function] = at
            self.wake(at)

    def backoff(
        self, failures: int, least: int = limits.RETRY_MIN_MS, most: int = limits.RETRY_MAX_MS
    ) -> int:
        """Doubles `least` per failure up to `most`, and draws between half and all of that."""
        ms = min(least << min(max(failures - 1, 0), 20), most)
        return self._random.randint((ms + 1) // 2, ms)

    def advance(self) -> None:
        """Runs the timers that are due, makes connections, and sends what waits."""
        if self.now >= self.wake_at and not self.is_closed:
            self._on_timer()
        self.changed = True
        while self.changed and not self.is_closed:
            self.changed = False
            self._steer()

    def _on_timer(self) -> None:
        self.wake_at = NEVER
        self.once.on_timer()
        for link in list(self.router.links):
            self.router.on_timer(link)
            self.search.on_timer(link)
        for call in list(self.calls):
            if call.place is None:
                continue
            if self.is_due(call.deadline):
                self._end_late(call)
            elif call.place is self.waiting and self.is_due(call.retry_at):
                self.put(call, self.queue)
        for function in list(self.timers):
            if self.is_due(self.timers.get(function, NEVER)):
                del self.timers[function]
                function()

    # Beginnings

    @staticmethod
    def check(request: pb.Request) -> None:
        if request.WhichOneof("command") is None or request.id or request.deadline_ms:
            raise ValueError("a request has a command, and neither an id nor a deadline")

    def submit(
        self,
        request: pb.Request,
        on_end: OnEnd,
        timeout: int = limits.DEADLINE_DEFAULT_MS,
        repeatable: bool = False,
        on_item: Callable[[pb.StreamItem], None] | None = None,
    ) -> Call:
        """Queues a request. With `on_item` it is a watch or subscription, without a deadline."""
        if self.is_closing:
            raise client_closed()
        self.check(request)
        call = Call(request, on_end, on_item)
        size = len(call.body)
        if size + limits.FIELDS_BYTES > limits.REQUEST_BYTES_MAX:
            raise error_of(
                pb.TOO_LARGE, f"a request of {size} bytes: at most {limits.REQUEST_BYTES_MAX}"
            )
        if len(self.calls) >= limits.REQUESTS_MAX or self._bytes + size > limits.BYTES_MAX:
            raise error_of(
                pb.BUSY,
                f"this client has {len(self.calls)} requests of {self._bytes} bytes in progress: "
                "wait for some answers",
            )
        call.may_repeat |= repeatable
        call.needs_stamp &= self.once.enabled
        if call.name == "user_set" and request.user_set.name == self.credentials.user != "":
            call.new_password = b"" if request.user_set.dry_run else request.user_set.password
        return self._add(call, NEVER if call.endless else self.now + timeout)

    def submit_own(
        self, request: pb.Request, timeout: int, on_end: OnEnd = lambda outcome: None
    ) -> Call:
        """Queues a request about the session itself, which does no harm if it is done twice."""
        call = Call(request, on_end, None)
        call.read = call.may_repeat = True
        return self._add(call, self.now + timeout)

    def _add(self, call: Call, deadline: int) -> Call:
        call.added_at, call.deadline = self.now, deadline
        self.calls[call] = None
        self._bytes += len(call.body)
        call.move(self.once.unstamped if call.needs_stamp else self.queue)
        self.wake(deadline)
        self.changed = True
        return call

    def new_id(self) -> int:
        self._last_id += 1
        return self._last_id

    # Further tries, and ends

    def put(self, call: Call, place: Calls | None) -> None:
        """Moves the call to another list. An answer to its last send is ignored from now on."""
        self._sent.pop(call.wire_id, None)
        call.wire_id = 0
        call.move(place)

    def again(self, call: Call, code: int, reason: str, wait: bool = True, after: int = 0) -> None:
        """Tries again: at once, after a backoff, or `after` the time that a rate demands."""
        call.note(pb.OUTCOME_UNKNOWN if call.in_doubt else code, reason)
        at = self.now + min(after, limits.DEADLINE_MAX_MS)
        if wait:
            pause = self.backoff(call.failures)
            at += min(pause, max(call.deadline - at, 0) // 2) if after else pause
        # A try that cannot be answered in time would make a known outcome unknown.
        # The more tries were refused, the less one more is worth that risk.
        left = max(call.deadline - at, 0)
        needed = self.now - call.sent_at + (call.failures - 1) * limits.RETRY_MIN_MS
        if left <= min(limits.LAST_TRY_MS, needed) and not call.maybe_done:
            at = call.deadline
        call.retry_at = at
        self.put(call, self.queue if self.is_due(at) else self.waiting)

    def recall(self, call: Call, reason: str) -> None:
        """Cancels a sent call at its node, and queues it again."""
        self.send_cancel(call)
        call.maybe_done |= not call.read
        call.refused_serial = 0
        self.again(call, CLOSED, reason, wait=False)

    def end(self, call: Call, outcome: pb.Reply | Error) -> None:
        if call.place is None:
            return
        self.put(call, None)
        del self.calls[call]
        self._bytes -= len(call.body)
        self.once.on_end(call)
        self.credentials.on_end(call, outcome)
        call.on_end(outcome)

    def fail(self, call: Call, code: int, message: str) -> None:
        self.end(call, error_of(code, message, read=call.read))

    def _end_late(self, call: Call) -> None:
        self.once.give_up(call)
        opening = self.once.opening
        no_session = opening.last if opening and opening.last else self.once.why
        if call.wire_id and call.link:
            self.send_cancel(call)
            self.router.turn_away(call.link)
            last = f"; last answer of {call.last[1]}" if call.last else ""
            self.fail(call, pb.DEADLINE, f"{call.address} did not answer before the timeout{last}")
        elif call.last:
            self.fail(call, call.last[0], f"not done before the timeout; {call.last[1]}")
        elif call.place is self.once.unstamped and no_session:
            # The outcome of opening a session says nothing about the write, which was not sent.
            code = CLOSED if retry_of(no_session[0]) is Retry.UNKNOWN else no_session[0]
            self.fail(call, code, f"no session was opened before the timeout: {no_session[1]}")
        else:
            self.fail(
                call, CLOSED, f"no endpoint answered before the timeout: {self.router.describe()}"
            )

    def cancel(self, call: Call) -> None:
        """Ends the call with what is known, and notifies the node."""
        if call.place is None:
            return
        code = CLOSED if call.without_effect else pb.OUTCOME_UNKNOWN
        self.changed = True
        self.send_cancel(call)
        self.once.give_up(call)
        self.fail(call, code, "cancelled")

    def stop(self, call: Call) -> None:
        """Cancels a blocking pop, but waits a moment for the cluster's last answer to it."""
        if not call.waits or not call.sequence or call.without_effect:
            self.cancel(call)
        elif call.place is not None and not call.is_stopped:
            call.is_stopped = True
            call.deadline = min(call.deadline, self.now + limits.STOP_MS)
            self.wake(call.deadline)
            self.once.give_up(call)

    def shut_down(self, on_done: Callable[[], None]) -> None:
        """Ends the program's calls, and then the session in the cluster."""
        self._end_all()
        self.once.close(on_done)

    def close(self) -> None:
        """Ends all calls at once. Nothing more is sent."""
        self.is_closed = self.changed = True
        self._end_all()

    def _end_all(self) -> None:
        self.is_closing = True
        for call in list(self.calls):
            self.send_cancel(call)
            if call.without_effect:
                self.end(call, client_closed())
            else:
                self.fail(call, pb.OUTCOME_UNKNOWN, "the client was closed before the answer")
        # Streams that wait to resume learn of the end from their timers.
        while self.timers:
            self.timers.popitem()[0]()

    def _end_refused(self) -> None:
        """Ends the calls that wait for a connection, if no connection can be had."""
        router, current = self.router, self.router.current
        if (current is None or current.login.is_needed) and self.credentials.is_barred():
            code, why = int(pb.UNAUTHENTICATED), self.credentials.why
        elif router.do_all_refuse():
            code = next(link.refusal for link in router.links if not link.learned)
            why = router.describe()
        else:
            return
        router.forget_refusals()
        for call in list(self.calls):
            if call.in_doubt and not call.wire_id:
                self.fail(call, pb.OUTCOME_UNKNOWN, f"an earlier try had no answer; {why}")
            elif not call.wire_id:
                self.fail(call, code, why)

    # Sending

    def _steer(self) -> None:
        router = self.router
        router.choose()
        self.credentials.greet()
        if self.calls:
            self._end_refused()
            lineage.end_foreign_streams(self)
        if self.calls and self.credentials.is_barred():
            self.wake(self.credentials.barred_until)
        elif self.calls:
            router.connect_more()
        self.once.pump()
        if router.current and self.queue:
            self.credentials.pump(router.current)
        if router.current and self.queue:
            self._send_queue(router.current)
        router.close_unused()

    def _send_queue(self, link: Link) -> None:
        router = self.router
        if link.login.is_needed or (router.want and not self.is_due(router.hold_until)):
            return
        if not router.is_usable(link) and router.awaits_connection():
            return
        if self.binding.is_leaderless and router.awaits_connection():
            if not self.is_due(self.binding.hold_until):
                return
        while self.queue and len(link.sent) + link.abandoned < link.requests_max:
            call = self.queue.first()
            if self.once.is_stale(call):
                self.once.on_expired(call)
            elif self.now >= call.deadline:
                self._end_late(call)
            elif len(link.output) + len(call.body) > limits.OUT_BYTES_MAX:
                self.wake(self.now + limits.RETRY_MIN_MS)
                break
            else:
                self._send(link, call)
        if link.members_at is not None and self.now >= link.members_at:
            link.members_at = self.now + limits.MEMBERS_MS
            link.ask(pb.Request(id=self.new_id(), member_list=pb.MemberList()))

    def _send(self, link: Link, call: Call) -> None:
        call.wire_id = self.new_id()
        head = pb.Request(id=call.wire_id, session=self.once.stamp(call))
        if not call.endless:
            # The node stops waiting a little earlier, so that its own words arrive.
            left = call.deadline - self.now
            head.deadline_ms = left - min(left // 10, limits.LAST_TRY_MS)
            if link.asked_at is None:
                link.asked_at = self.now
        # Protobuf merges messages that follow each other, so the body is packed only once.
        link.write(frames.REQUEST, head.SerializeToString(), call.body)
        call.move(link.sent)
        self._sent[call.wire_id] = call
        call.link, call.sent_at, call.out_end = link, self.now, link.out_bytes
        call.credit_owed, call.login_serial = 0, link.login.serial
        self.credentials.on_send(call)
        self.wake(self.now + OVERDUE_MS)

    def send_cancel(self, call: Call) -> None:
        if call.wire_id and call.link:
            self.changed = True
            call.link.abandoned += 1
            call.link.write(frames.CANCEL, pb.Cancel(id=call.wire_id).SerializeToString())

    def pause(self, call: Call, is_paused: bool) -> None:
        """Withholds, or returns, the credit that a stream has used."""
        call.is_paused = is_paused
        is_worth_a_frame = call.credit_owed >= limits.STREAM_CREDIT_BYTES // 4
        if not is_paused and is_worth_a_frame and call.wire_id and call.link:
            credit = pb.Credit(id=call.wire_id, bytes=call.credit_owed)
            call.credit_owed, self.changed = 0, True
            call.link.write(frames.CREDIT, credit.SerializeToString())

    # Inputs of the driver

    def on_connected(self, link: Link) -> None:
        if link.state is State.CONNECTING:
            link.state = State.GREETING
            link.login.is_needed = True

    def on_closed(self, link: Link, reason: str) -> None:
        """The connection failed, or was lost."""
        if link.state is not State.IDLE:
            self.router.lose(link, link.error if link.state is State.DRAINING else reason)

    def on_refused(self, link: Link, reason: str) -> None:
        """As on_closed, for a reason that another try does not cure, such as a bad certificate."""
        if link.state is not State.IDLE:
            self.router.refuse(link, pb.PERMISSION, reason)

    def on_bytes(self, link: Link, data: bytes) -> None:
        if link.state in (State.IDLE, State.CONNECTING):
            return
        link.heard_at, link.asked_at, link.stalled = self.now, None, False
        try:
            for kind, body in link.frames(data):
                self._on_frame(link, kind, body)
        except _HelloRefused as refusal:
            self.router.refuse(link, *refusal.args)
        except (ProtocolError, DecodeError) as error:
            self.router.lose(link, str(error))

    def _on_frame(self, link: Link, kind: int, body: bytes) -> None:
        is_greeting = link.state is State.GREETING
        if kind == frames.REPLY and not is_greeting:
            self._on_reply(link, pb.Reply.FromString(body))
        elif kind == frames.STREAM_ITEM and not is_greeting:
            self._on_item(link, pb.StreamItem.FromString(body), len(body))
        elif kind == frames.HELLO_REPLY and is_greeting:
            self._on_hello(link, pb.HelloReply.FromString(body))
        elif kind == frames.GOODBYE:
            goodbye = pb.Goodbye.FromString(body)
            if is_greeting:
                raise _refusal_of(link, goodbye.code, goodbye.message)
            self.router.drain(link, f"it is closing: {goodbye.message}")
            self.router.hint(0, goodbye.leader_address)
            if goodbye.code == pb.UNAUTHENTICATED:
                link.retry_at = self.now  # The node stays: it wants another certificate.
        else:
            raise ProtocolError(f"unexpected frame of kind {kind}")

    def _on_hello(self, link: Link, hello: pb.HelloReply) -> None:
        if hello.code != pb.OK:
            raise _refusal_of(link, hello.code, hello.message)
        if self.observer:
            lineage.prefer_shard(self, hello)
            self.observer.check_hello(self, hello)
        lineage.check_hello(self, link, hello)
        self.credentials.accepted(link, hello.login)
        self.router.forget_refusals()
        link.state, link.failures, link.error, link.node_id = State.READY, 0, "", hello.node_id
        link.leader_id, link.timed_out = hello.leader_id, False
        most = limits.CONNECTION_REQUESTS_MAX
        link.requests_max = min(hello.limits.connection_requests or most, most)
        has_members = not self.stay and hello.machine_version >= limits.MEMBERS_VERSION
        link.members_at = self.now + limits.MEMBERS_FIRST_MS if has_members else None
        if not self.stay and hello.leader_id not in (0, hello.node_id):
            self.router.hint(hello.leader_id, hello.leader_address)
        self.search.ask(link)
        if self.observer:
            self.observer.on_hello(self, hello)

    def _find(self, link: Link, wire_id: int, is_final: bool) -> Call | None:
        call = self._sent.get(wire_id)
        if call is not None and call.link is link:
            return call
        if not link.abandoned:
            raise ProtocolError("it answered a request that was not made")
        link.abandoned -= is_final
        return None

    def _on_reply(self, link: Link, reply: pb.Reply) -> None:
        call = self._find(link, reply.id, True)
        if reply.HasField("status"):
            lineage.learn(self, reply.status)
        elif call and reply.code != pb.NO_LEADER:
            lineage.ask(self, link)
            lineage.note_answer(self, reply)
        if call:
            answers.on_answer(self, link, call, reply)
        elif reply.id == link.login.wire_id != 0:
            self.credentials.on_reply(link, reply)
        else:
            self.search.on_reply(link, reply)
            if link.members_at is not None:
                self.router.learn_members(reply.member_list)

    def _on_item(self, link: Link, item: pb.StreamItem, size: int) -> None:
        call = self._find(link, item.id, item.end)
        if call is None:
            return
        if call.on_item is None:
            raise ProtocolError("a stream came where one answer was asked for")
        if item.code == pb.OK and item.WhichOneof("item"):
            lineage.ask(self, link)
            lineage.note_answer(self, item)
            if not call.had_items:
                # A quiet stream must not make its node look slow.
                call.had_items, call.refused_serial = True, 0
                call.move(link.streams)
                self.wake(self.now + limits.IDLE_MS)
            call.on_item(item)
        if call.wire_id != item.id:
            link.abandoned -= item.end  # The callback has cancelled it.
        elif item.end:
            reply = pb.Reply(code=item.code, message=item.message, hint=item.hint)
            answers.on_answer(self, link, call, reply)
        else:
            call.credit_owed += size
            self.pause(call, call.is_paused)


def _refusal_of(link: Link, code: int, message: str) -> Exception:
    reason = f"refused: {message or name_of(code)}"
    if code in (pb.PERMISSION, pb.UNAUTHENTICATED):
        return _HelloRefused(code, reason)
    if code == pb.INVALID and link.login.presented:
        return _HelloRefused(pb.UNAUTHENTICATED, reason)
    return ProtocolError(reason)
