"""Descriptions of requests, and the decorators that make methods of them.

The result type of such a method depends on its object: T for Client, a coroutine for AsyncClient,
and Pending[T] for a branch of a transaction. Overloads of `__get__` say so to type checkers.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Coroutine, Iterable, Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Concatenate, Generic, ParamSpec, Protocol, TypeVar, overload

from .. import kv_pb2 as pb
from ..errors import Error
from ..values import Bytes, to_bytes

if TYPE_CHECKING:
    from ..blocking import BaseClient, Scan, Stream
    from ..client import BaseAsyncClient
    from ..scan import AsyncScan
    from ..stream import AsyncStream
    from ..txn import Branch, Pending

P = ParamSpec("P")
T = TypeVar("T")


class HasId(Protocol):
    @property
    def id(self) -> int:
        """The id of the lease."""


LeaseId = int | HasId
"""A lease, or its id."""


def to_lease_id(lease: LeaseId) -> int:
    return lease if isinstance(lease, int) else lease.id


def all_bytes(values: Iterable[Bytes]) -> list[bytes]:
    return [to_bytes(value) for value in values]


def positive(count: int) -> int:
    """Refuses the count 0, which the protocol takes as 1."""
    if count < 1:
        raise ValueError(f"a count of {count}: it must be 1 or more")
    return count


def at_most_one(**options: object) -> None:
    """Refuses options of which protobuf would silently keep only the last."""
    given = [name for name, value in options.items() if value is not None and value is not False]
    if len(given) > 1:
        raise ValueError(f"{' and '.join(given)} exclude each other: pass one of them")


@dataclass
class Op(Generic[T]):
    """A request, and how its reply becomes a result."""

    request: pb.Request
    decode: Callable[[pb.Reply], T]
    instead: Mapping[int, T] = field(default_factory=dict)  # results of codes that are no errors
    block: float = 0  # seconds that a pop waits; `instead` has its result for DEADLINE
    undo: Callable[[pb.Reply], pb.Request] | None = None  # returns what a cancelled pop has taken

    def result(self, outcome: pb.Reply | Error) -> T:
        if not isinstance(outcome, Error):
            return self.decode(outcome)
        if outcome.code in self.instead and outcome.code != pb.DEADLINE:
            return self.instead[outcome.code]
        raise outcome


def done(request: pb.Request) -> Op[None]:
    """Describes a command without a result."""
    return Op(request, lambda reply: None)


def counted(request: pb.Request) -> Op[int]:
    """Describes a command that answers with a CountResult."""
    name = request.WhichOneof("command")
    return Op(request, lambda reply: getattr(reply, name).count)


def says_more(command: Any, result: Any) -> bool:
    return bool(result.more)


@dataclass
class Pages(Generic[T]):
    """A read whose command has a `limit`, and whose result says if there is `more`."""

    request: pb.Request
    items: Callable[[Any], Iterable[T]]  # of a result
    advance: Callable[[Any, Any], None]  # makes the command ask for the page after the result
    limit: int | None = None
    has_more: Callable[[Any, Any], bool] = says_more  # takes the command and its result


def after_cursor(command: Any, result: Any) -> None:
    command.cursor = result.cursor


@dataclass
class Feed(Generic[T]):
    """A watch or subscription."""

    request: pb.Request
    decode: Callable[[Any], T]
    queue_bytes: int


class _Method:
    """Passes the description to the object's method with the name `runner`."""

    runner: str

    def __init__(self, describe: Callable[..., Any]) -> None:
        runner = self.runner

        @functools.wraps(describe)
        def method(owner: Any, /, *args: Any, **kwargs: Any) -> Any:
            return getattr(owner, runner)(describe(owner, *args, **kwargs))

        self._method: Any = method

    def _bind(self, owner: object) -> Any:
        return self._method if owner is None else self._method.__get__(owner)


class command(_Method, Generic[P, T]):
    """A command with one reply."""

    runner = "_run"

    def __init__(self, describe: Callable[Concatenate[Any, P], Op[T]]) -> None:
        super().__init__(describe)

    @overload
    def __get__(self, owner: BaseClient[Any], kind: Any) -> Callable[P, T]:
        ...

    @overload
    def __get__(
        self, owner: BaseAsyncClient[Any], kind: Any
    ) -> Callable[P, Coroutine[Any, Any, T]]:
        ...

    @overload
    def __get__(self, owner: Branch[Any], kind: Any) -> Callable[P, Pending[T]]:
        ...

    def __get__(self, owner: object, kind: Any = None) -> Any:
        return self._bind(owner)


class paged(_Method, Generic[P, T]):
    """A command whose result is read page by page."""

    runner = "_scan"

    def __init__(self, describe: Callable[Concatenate[Any, P], Pages[T]]) -> None:
        super().__init__(describe)

    @overload
    def __get__(self, owner: BaseClient[Any], kind: Any) -> Callable[P, Scan[T]]:
        ...

    @overload
    def __get__(self, owner: BaseAsyncClient[Any], kind: Any) -> Callable[P, AsyncScan[T]]:
        ...

    @overload
    def __get__(self, owner: Branch[Any], kind: Any) -> Callable[P, Pending[list[T]]]:
        ...

    def __get__(self, owner: object, kind: Any = None) -> Any:
        return self._bind(owner)


class streamed(_Method, Generic[P, T]):
    """A command whose result has no end."""

    runner = "_follow"

    def __init__(self, describe: Callable[Concatenate[Any, P], Feed[T]]) -> None:
        super().__init__(describe)

    @overload
    def __get__(self, owner: BaseClient[Any], kind: Any) -> Callable[P, Stream[T]]:
        ...

    @overload
    def __get__(self, owner: BaseAsyncClient[Any], kind: Any) -> Callable[P, AsyncStream[T]]:
        ...

    def __get__(self, owner: object, kind: Any = None) -> Any:
        return self._bind(owner)
