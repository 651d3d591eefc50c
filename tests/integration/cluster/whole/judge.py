"""Sends a case under a limit, and judges the answer and the store."""

import collections
import contextlib
import dataclasses
from collections.abc import Callable, Iterable, Iterator, Set
from typing import Any, NamedTuple

from kvcluster import Node, kv

CHANNEL = "news"
# What a full store or a quota still has room for: a small write, but no large one.
ROOM_BYTES = 2000
LOWERED_SETTINGS = {
    "reply-limit": 64 << 10,
    "work-limit": 100,
    "value-limit": 1 << 10,
    "key-limit": 4096,
    "ttl-max": 60_000,
    "script-steps": 20_000,
}
# Under this one the peer's answer is the only right one.
NO_LIMIT = "no limit"
LOWERED = [NO_LIMIT, *LOWERED_SETTINGS, "data-limit", "quota of bytes", "quota of keys"]


@dataclasses.dataclass
class Answer:
    content: Any  # without what differs between two correct servers
    has_error: bool
    shown: object = dataclasses.field(default=None, compare=False)  # in place of the content


class Case(NamedTuple):
    name: str
    limit: str  # one of LOWERED, or the name of a fixed limit that the request exceeds
    place: str
    send: Callable[[], Answer]  # to kvd
    restore: Callable[[], None]  # kvd's keys
    peer: Callable[[], list[Answer]] | None = None  # gives the answers that are right
    key: Any = None  # cases with the same key have the same right answers; None: no other has


class Judge:
    """A case passes if it gets the peer's answer, or an error and nothing has changed.

    Without a peer, kvd's own answer with the default settings stands for the peer's. Where a fixed
    limit has no peer either, any answer without an error does."""

    def __init__(self, node: Node) -> None:
        self.node, self.cluster = node, node.cluster
        self.client = self.node.client()
        self.publisher, self.subscriber = self.node.redis(), self.node.redis()
        self.subscriber.call("subscribe", CHANNEL)
        self.term = self.status().term
        self.right_answers: dict[Any, list[Answer]] = {}
        self.faults: list[str] = []
        self.sent: collections.Counter[str] = collections.Counter()
        self.refused: collections.Counter[str] = collections.Counter()

    def close(self) -> None:
        with self.publisher, self.subscriber:
            self.client.close()

    def ask(self, **fields: object) -> kv.Reply:
        reply = self.client.call(deadline_ms=60000, **fields)
        assert reply.code == kv.OK, reply.message
        return reply

    def status(self) -> kv.StatusResult:
        return self.ask(status={}).status

    def digest(self) -> tuple[int, kv.LibraryListResult]:
        keys = self.ask(digest={"range": {"special": "ALL"}}).digest.hash
        return keys, self.ask(library_list={}).library_list

    def take_messages(self) -> list[bytes]:
        self.publisher.call("publish", CHANNEL, "end")
        last = b"*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$3\r\nend\r\n"
        return list(iter(self.subscriber.read, last))

    def configure(self, name: str, value: int) -> None:
        self.ask(config_set={"name": name, "value": value})

    @contextlib.contextmanager
    def lowered(self, limit: str, room_bytes: int = ROOM_BYTES) -> Iterator[None]:
        if limit.startswith("quota"):
            self.ask(quota_set={"quota": {"keys": 1 << 40}})
            (use,) = self.ask(quota_list={}).quota_list.quotas
            most = {"bytes": use.bytes + room_bytes} if "bytes" in limit else {"keys": 1}
            self.ask(quota_set={"quota": most})
            yield
            self.ask(quota_set={"quota": {}, "remove": True})
        elif limit in LOWERED_SETTINGS or limit == "data-limit":
            usual = self.ask(config_get={"name": limit}).config_get.entry.value
            status = self.status()
            live_bytes = status.used_bytes - status.history_bytes
            value = LOWERED_SETTINGS.get(limit, live_bytes + room_bytes)
            self.configure(limit, value)
            yield
            self.configure(limit, usual)
        else:
            yield

    def attempt(self, case: Case, limit: str) -> tuple[Answer, list[str]]:
        """Returns the answer, and what has changed."""
        before = self.digest()
        with self.lowered(limit):
            answer = case.send()
        changes = ["the store has changed"] * (self.digest() != before)
        if changes:
            case.restore()
        return answer, changes + ["a message is published"] * bool(self.take_messages())

    def right_answers_of(self, case: Case) -> list[Answer]:
        if case.key in self.right_answers:
            return self.right_answers[case.key]
        answers = case.peer() if case.peer else [self.attempt(case, NO_LIMIT)[0]]
        if case.key is not None:
            self.right_answers[case.key] = answers
        return answers

    def is_right(self, case: Case, answer: Answer) -> bool:
        if case.peer or case.limit in LOWERED:
            return answer in self.right_answers_of(case)
        return not answer.has_error

    def run(self, cases: Iterable[Case]) -> None:
        for case in cases:
            answer, changes = self.attempt(case, case.limit)
            self.sent[case.limit] += 1
            if answer.has_error and not changes and case.limit != NO_LIMIT:
                self.refused[case.limit] += 1
            elif not self.is_right(case, answer):
                self.faults.append(
                    f"{case.name} | {case.limit} | {case.place}: "
                    f"{', '.join(changes) or 'no error'}; {answer.shown or answer.content!r:.200}"
                )

    def conclude(self, sent: Set[str] = frozenset(), refused: Set[str] = frozenset()) -> None:
        """Each limit of `sent` must have had a case, and each of `refused` a refusal."""
        print(f"{self.sent.total()} cases, {self.refused.total()} of them refused")
        assert not self.faults, f"{len(self.faults)} faults:\n" + "\n".join(self.faults)
        assert not sent - set(self.sent), f"no case of {sent - set(self.sent)}"
        assert not refused - set(self.refused), f"no refusal for {refused - set(self.refused)}"
        assert {node.ask_status().term for node in self.cluster.nodes.values()} == {self.term}
