"""Which endpoint to use, and what happens when a connection is lost, closing or silent."""

from __future__ import annotations

from typing import TYPE_CHECKING

from .. import kv_pb2 as pb
from ..errors import CLOSED
from . import limits
from .call import LASTS
from .link import Link, State, parse_address

if TYPE_CHECKING:
    from .session import Session


class Router:
    def __init__(self, session: Session, addresses: list[str]) -> None:
        self.session = session
        self.links = [Link(address) for address in addresses]
        self.current: Link | None = None  # where requests go
        self.want: Link | None = None  # where they should go: the leader
        self.hold_until = 0  # nothing is sent to `current` before, while `want` connects
        self.next_try = 0

    def describe(self) -> str:
        """Returns "address: reason; address: reason"."""
        return "; ".join(
            f"{link.address}: "
            + (link.error or ("not tried" if link.state is State.IDLE else "no answer yet"))
            for link in self.links
            if link.error or not link.is_spare
        )

    def _from(self, index: int) -> list[Link]:
        return self.links[index:] + self.links[:index]

    def _is_shunned(self, link: Link) -> bool:
        return self.session.now < link.shunned_until

    def _are_all_shunned(self) -> bool:
        return all(map(self._is_shunned, self.links))

    def is_usable(self, link: Link | None) -> bool:
        if link is None or link.state is not State.READY:
            return False
        return not link.stalled and not self._is_shunned(link)

    # Connections that end

    def _leave(self, link: Link, reason: str) -> None:
        link.error = reason
        link.failures += 1
        if self.current is link:
            self.current = None
        if self.want is link:
            self.want = None
        self.next_try = self.links.index(link) + 1

    def lose(self, link: Link, reason: str) -> None:
        """Closes the connection. Its calls are queued again where that is safe, or end."""
        session = self.session
        self._leave(link, reason)
        link.connect_wanted, link.close_wanted = False, True
        link.has_failed, link.refusal = True, 0
        if link.is_shared:
            link.node_id = 0
        link.retry_at = session.now + session.backoff(
            link.failures, limits.RECONNECT_MIN_MS, limits.RECONNECT_MAX_MS
        )
        lost = f"the connection to {link.address} was lost: {reason}"
        while link.streams:
            session.fail(link.streams.first(), CLOSED, lost)
        while link.sent:
            call = next(reversed(link.sent))
            was_sent = call.out_end <= link.taken_bytes
            if was_sent and not call.repeatable:
                session.fail(call, pb.OUTCOME_UNKNOWN, lost)
                continue
            call.maybe_done |= was_sent
            call.refused_serial = 0
            call.note(pb.OUTCOME_UNKNOWN if call.in_doubt else CLOSED, reason)
            session.put(call, session.queue)
            session.queue.move_to_end(call, last=False)
        link.reset()
        if session.observer and session.calls and not self.is_usable(self.current):
            session.observer.on_trouble(session)

    def drain(self, link: Link, reason: str = "it is shutting down") -> None:
        """Sends nothing new there. A node that closes still answers."""
        if link.state is State.READY:
            link.state = State.DRAINING
            link.retry_at = self.session.now + limits.RECONNECT_MAX_MS
            self._leave(link, reason)

    def reconnect(self, link: Link, reason: str) -> None:
        """Closes the connection, and makes the next one at once."""
        want = self.want
        self.lose(link, reason)
        link.failures, link.has_failed, link.retry_at = 0, False, self.session.now
        self.next_try, self.want = self.links.index(link), want
        self.session.changed = True

    def refuse(self, link: Link, code: int, reason: str) -> None:
        """Closes a connection that the node, or its certificate, does not allow."""
        if code == pb.UNAUTHENTICATED and self.session.credentials.refused(link, reason):
            self.reconnect(link, reason)
        else:
            self.lose(link, reason)
            link.refusal = code

    def forget_refusals(self) -> None:
        for link in self.links:
            link.refusal, link.has_failed = 0, False

    def do_all_refuse(self) -> bool:
        """A learned address may lead nowhere from here, so any failure of it counts."""
        return self.current is None and all(
            link.has_failed if link.learned else link.refusal for link in self.links
        )

    # Where to go

    def _learn(self, text: str) -> Link | None:
        try:
            address = parse_address(text)
        except ValueError:
            return None
        for link in self.links:
            if link.address == address:
                return link
        if len(self.links) >= limits.ENDPOINTS_MAX:
            for link in self.links:
                is_unused = link.state is State.IDLE and not link.close_wanted
                if link.learned and is_unused and link is not self.want:
                    self.links.remove(link)
                    break
            else:
                return None
        self.links.append(Link(address, learned=True))
        return self.links[-1]

    def learn_members(self, result: pb.MemberListResult) -> None:
        for member in result.members:
            if all(link.node_id != member.node_id for link in self.links):
                link = self._learn(member.client_address)
                if link and link.learned and not link.node_id:
                    link.is_spare, link.node_id = True, member.node_id

    def share_endpoints(self) -> None:
        """Notes that the program's endpoints may lead to any shard."""
        for link in self.links:
            link.is_shared = not link.learned

    def set_members(self, addresses: list[str]) -> None:
        """Prefers the addresses that the map of the shards has for this one."""
        new = dict.fromkeys(addresses[: limits.ENDPOINTS_MAX])
        for link in list(self.links) if new else ():
            is_unused = link.state is State.IDLE and not link.close_wanted and link is not self.want
            link.is_spare = link.address not in addresses
            if not link.is_spare:
                link.is_shared = link.learned = False
                new.pop(link.address, None)
            elif is_unused and link.has_failed and not link.is_shared and not self.session.stay:
                self.links.remove(link)
        if not self.session.stay:
            self.links += map(Link, list(new)[: 2 * limits.ENDPOINTS_MAX - len(self.links)])
        self.session.changed = True

    def hint(self, leader_id: int, address: str) -> None:
        """Wants the node that is named as the leader."""
        known = [link for link in self.links if leader_id and link.node_id == leader_id]
        link = min(known, key=lambda link: link.failures) if known else self._learn(address)
        if link and link.state is not State.DRAINING and not self._is_shunned(link):
            self.want = None if link is self.current else link

    def turn_away(self, link: Link) -> None:
        """Wants the next endpoint. Of many calls that say so only the first turns."""
        is_free = not self.want or self.want is link or self._is_late(self.want)
        if self.current is link and is_free:
            others = self._from(self.links.index(link))[1:]
            self.want = next((other for other in others if not self._is_shunned(other)), self.want)
            if self.want and not link.stalled and self._is_only_kept(self.want):
                # A new hello sends the client back if its node still leads.
                self.reconnect(self.want, "")

    def _is_late(self, link: Link) -> bool:
        """Tells whether an attempt to connect is past the short limit. Others are then used."""
        usual_end = link.since + limits.CONNECT_TIMEOUT_MS
        return link.is_connecting and link.timed_out and self.session.is_due(usual_end)

    def awaits_connection(self) -> bool:
        return any(link.is_connecting and not self._is_late(link) for link in self.links)

    def _is_only_kept(self, link: Link) -> bool:
        is_used = link is self.current or link.question_id or link.sent or link.streams
        return self.is_usable(link) and self.session.now < link.kept_until and not is_used

    def shun(self, link: Link) -> bool:
        """Avoids a corrupt node for a while. Returns whether another one is left."""
        link.shunned_until = self.session.now + limits.SHUN_MS
        link.error = "its data is corrupt"
        if self.want is link:
            self.want = None
        return not self._are_all_shunned()

    def choose(self) -> None:
        if self.is_usable(self.want):
            self.current, self.want = self.want, None
        if self.is_usable(self.current):
            return
        # A silent node is better than none. So is a shunned one, if all are shunned.
        all_shunned = self._are_all_shunned()
        ready = [
            link
            for link in self.links
            if link.state is State.READY and (all_shunned or not self._is_shunned(link))
        ]
        usable = [link for link in ready if self.is_usable(link)]
        if usable:
            self.current = usable[0]
        elif self.current not in ready:
            self.current = ready[-1] if ready else None

    def _connect(self, link: Link) -> None:
        link.reset()
        link.state, link.connect_wanted, link.since = State.CONNECTING, True, self.session.now
        link.is_foreign = False
        self.session.wake(link.overtake_at)
        self.next_try = self.links.index(link) + 1

    def _connect_any(self) -> None:
        session = self.session
        for link in self.links:
            if link.is_connecting and session.now < link.overtake_at:
                session.wake(link.overtake_at)
                return
        self.connect_next()

    def connect_next(self) -> Link | None:
        """Connects to the next idle endpoint that may be tried now, and returns it."""
        session = self.session
        takes_shunned = self.current is None and self._are_all_shunned()
        for link in sorted(self._from(self.next_try), key=lambda link: link.is_spare):
            if link.state is not State.IDLE:
                continue
            at = link.retry_at if takes_shunned else max(link.retry_at, link.shunned_until)
            if at <= session.now:
                self._connect(link)
                return link
            session.wake(at)
        return None

    def connect_more(self) -> None:
        want = self.want
        if want and want.state is State.IDLE and want.retry_at <= self.session.now:
            self._connect(want)
        elif want and want.state in (State.IDLE, State.DRAINING):
            self.want = None
        if not self.is_usable(self.current):
            self._connect_any()
        if self.session.binding.is_leaderless:
            self._connect_given()

    def _connect_given(self) -> None:
        """Looks for a shard with a leader at all given endpoints (CL6)."""
        session, binding = self.session, self.session.binding
        if not binding.greet_at:
            halfway = (session.now + session.calls.first().deadline) // 2
            binding.hold_until = min(session.now + limits.STALL_MS, halfway)
        if session.now >= binding.greet_at:
            binding.greet_at = session.now + limits.STALL_MS
            for link in self.links:
                if not link.learned and link.state is State.IDLE and link.retry_at <= session.now:
                    self._connect(link)
        session.wake(binding.greet_at)

    def close_unused(self) -> None:
        for link in self.links:
            if link is self.current or link is self.want or link.sent or link.streams:
                continue
            if self.is_usable(link) and not self.session.is_due(link.kept_until):
                continue
            if link.state in (State.READY, State.DRAINING):
                link.reset()
                link.close_wanted = True
                if self.current is None:
                    self.session.wake(link.retry_at)

    # Silence

    def on_timer(self, link: Link) -> None:
        if link.is_connecting:
            self._check_connecting(link)
        elif not self.session.credentials.on_timer(link):
            # A blocking pop or a snapshot is silent for minutes, which says nothing about its node.
            slow = [call.waits or call.name in LASTS for call in link.sent]
            if link.streams or any(slow) or any(call.endless for call in link.sent):
                self._probe(link)
            if not (slow and all(slow)):
                self._check_stall(link)

    def _check_connecting(self, link: Link) -> None:
        hashes = link.login.is_slow or link.login.is_needed
        limit = limits.SLOW_CONNECT_TIMEOUT_MS if link.timed_out else limits.CONNECT_TIMEOUT_MS
        if not self.session.is_due(link.since + (limits.LOGIN_TIMEOUT_MS if hashes else limit)):
            return
        link.timed_out = True
        if link.state is State.CONNECTING:
            self.lose(link, "timed out while connecting")
        else:
            self.lose(link, "connected, but no answer to the hello")

    def _probe(self, link: Link) -> None:
        """Asks a silent node for its status, and loses it if it stays silent."""
        session = self.session
        if not session.is_due(link.heard_at + limits.IDLE_MS):
            return
        if link.probed_at <= link.heard_at:
            link.probed_at = session.now
            link.ask(pb.Request(id=session.new_id(), status=pb.Status()))
        if session.is_due(link.probed_at + limits.PROBE_MS):
            self.lose(link, "it is silent")

    def _check_stall(self, link: Link) -> None:
        session = self.session
        asked_at = link.asked_at
        if asked_at is None and link.sent:
            asked_at = link.sent.first().sent_at
        if asked_at is None or len(self.links) < 2:
            return
        if not session.is_due(max(asked_at, link.heard_at) + limits.STALL_MS):
            return
        link.stalled = True
        self.turn_away(link)
        for call in list(link.sent):
            may_move = (call.read or call.sequence) and call.name not in LASTS
            # With a fixed wait, a call that is slow at all nodes would never end.
            wait = limits.STALL_MS << min(call.stalls, limits.STALL_DOUBLINGS_MAX)
            if may_move and session.is_due(call.sent_at + wait):
                call.stalls += 1
                session.recall(call, "no answer in time")
        session.wake(session.now + limits.STALL_MS)
