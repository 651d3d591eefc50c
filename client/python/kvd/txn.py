"""Transactions: conditions, and two branches of commands of which one runs at one revision."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

from . import kv_pb2 as pb
from .commands import DataCommands
from .commands.base import Op, Pages, command
from .decoding import Decode, Returns, S, as_bytes, as_text
from .errors import Error, error_of, text_of
from .values import Bytes, KeyRange, Type, to_bytes, to_range

T = TypeVar("T")


@dataclass(frozen=True)
class Condition:
    """A comparison that the cluster evaluates. `when` makes them."""

    compare: pb.Compare

    def __bool__(self) -> bool:
        raise TypeError("a condition has no truth value here: pass each one to Transaction(...)")


class Operand(Generic[T]):
    """A property of keys. Comparing it gives a Condition."""

    def __init__(self, keys: pb.KeyRange, fields: Callable[[T], dict[str, Any]]) -> None:
        self._keys = keys
        self._fields = fields

    def _compare(self, comparison: pb.Comparison, other: T) -> Condition:
        fields = self._fields(other)
        if None in fields.values():
            raise TypeError("a key is not compared with None: use exists() or absent()")
        return Condition(pb.Compare(range=self._keys, comparison=comparison, **fields))

    def __eq__(self, other: T) -> Condition:  # type: ignore[override]
        return self._compare(pb.COMPARE_EQUAL, other)

    def __ne__(self, other: T) -> Condition:  # type: ignore[override]
        return self._compare(pb.COMPARE_NOT_EQUAL, other)

    def __lt__(self, other: T) -> Condition:
        return self._compare(pb.COMPARE_LESS, other)

    def __le__(self, other: T) -> Condition:
        return self._compare(pb.COMPARE_LESS_EQUAL, other)

    def __gt__(self, other: T) -> Condition:
        return self._compare(pb.COMPARE_GREATER, other)

    def __ge__(self, other: T) -> Condition:
        return self._compare(pb.COMPARE_GREATER_EQUAL, other)


class when:
    """The properties of a key, or of each key of a range: `when("stock").counter >= 1`.

    An absent key has version, revisions and lease 0. Other comparisons with it are false.
    """

    def __init__(self, keys: Bytes | KeyRange) -> None:
        self._keys = to_range(keys)
        self.value: Operand[Bytes] = Operand(self._keys, lambda value: {"value": to_bytes(value)})
        self.type: Operand[Type] = Operand(self._keys, lambda kind: {"type": kind})
        self.counter = self._number("counter")
        self.version = self._number("version")
        self.create_revision = self._number("create_revision")
        self.mod_revision = self._number("mod_revision")
        self.lease_id = self._number("lease_id")

    def _number(self, name: str) -> Operand[int]:
        return Operand(self._keys, lambda number: {name: number})

    def exists(self) -> Condition:
        return Condition(pb.Compare(range=self._keys, exists=True))

    def absent(self) -> Condition:
        return Condition(pb.Compare(range=self._keys, exists=False))

    def field(self, name: Bytes) -> Operand[Bytes]:
        """The value of a field of a hash."""
        field, operand = to_bytes(name), pb.Compare.FieldValue
        return Operand(
            self._keys, lambda value: {"hash_field": operand(field=field, value=to_bytes(value))}
        )

    def score(self, member: Bytes) -> Operand[float]:
        """The score of a member of a sorted set."""
        name, operand = to_bytes(member), pb.Compare.MemberScore
        return Operand(self._keys, lambda score: {"zset_score": operand(member=name, score=score)})

    def has(self, member: Bytes) -> Condition:
        """The key is a set with this member."""
        return Condition(pb.Compare(range=self._keys, set_member=to_bytes(member)))

    def lacks(self, member: Bytes) -> Condition:
        """The key is a set without this member."""
        compare = pb.Compare(range=self._keys, set_member=to_bytes(member))
        compare.comparison = pb.COMPARE_NOT_EQUAL
        return Condition(compare)


class Pending(Generic[T]):
    """The result of a command in a transaction."""

    def __init__(self, op: Op[T]) -> None:
        self._op = op
        self._outcome: pb.Reply | Error | None = None

    @property
    def value(self) -> T:
        """The result, after the commit. With `each_alone` it raises the command's own error."""
        if self._outcome is None:
            raise RuntimeError("this command has not run: its branch was not committed or taken")
        return self._op.result(self._outcome)


@dataclass(frozen=True)
class Committed:
    """The result of a transaction. It is true if the conditions were true."""

    succeeded: bool
    revision: int

    def __bool__(self) -> bool:
        return self.succeeded


class BaseTransaction(Returns[S]):
    """The base of Transaction and TextTransaction."""

    def __init__(self, *conditions: Condition, each_alone: bool = False) -> None:
        if not all(isinstance(condition, Condition) for condition in conditions):
            raise TypeError("a transaction takes conditions such as kvd.when(key).exists()")
        self._compares = [condition.compare for condition in conditions]
        self._each_alone = each_alone
        self.then = Branch(self._decode)
        self.otherwise = Branch(self._decode)


class Transaction(BaseTransaction[bytes]):
    """Runs the commands of `then` if all conditions are true, and else those of `otherwise`.

    A command that fails aborts the whole, also a `get` of an absent key. With `each_alone` only
    that command is taken back.
    """


class TextTransaction(BaseTransaction[str]):
    """A Transaction whose commands return keys and values as str."""

    _decode = staticmethod(as_text)


class TransactionCommands:
    @command
    def commit(self, txn: BaseTransaction[Any]) -> Op[Committed]:
        """Runs a transaction. In a branch of another one it nests."""
        then, otherwise = list(txn.then._pending), list(txn.otherwise._pending)

        def decode(reply: pb.Reply) -> Committed:
            for pending in then + otherwise:
                pending._outcome = None
            for pending, own in zip(then if reply.txn.succeeded else otherwise, reply.txn.replies):
                pending._outcome = error_of(own.code, text_of(own), own) if own.code else own
                if own.HasField("txn"):
                    pending._op.decode(own)
            return Committed(reply.txn.succeeded, reply.revision)

        packed = pb.Txn(
            compares=txn._compares,
            then=[pending._op.request for pending in then],
            otherwise=[pending._op.request for pending in otherwise],
            each_alone=txn._each_alone,
        )
        return Op(pb.Request(txn=packed), decode)


class Branch(DataCommands[S], TransactionCommands):
    """Collects commands. Each returns a Pending instead of its result."""

    def __init__(self, decode: Decode[S] = as_bytes) -> None:
        self._decode = decode
        self._pending: list[Pending[Any]] = []

    def _run(self, op: Op[T]) -> Pending[T]:
        if op.block:
            raise ValueError("a pop in a transaction cannot block")
        self._pending.append(Pending(op))
        return self._pending[-1]

    def _scan(self, pages: Pages[T]) -> Pending[list[T]]:
        name = pages.request.WhichOneof("command")
        getattr(pages.request, name).limit = pages.limit or 0

        def decode(reply: pb.Reply) -> list[T]:
            result = getattr(reply, name)
            items = list(pages.items(result))[: pages.limit]
            if pages.has_more(getattr(pages.request, name), result) and len(items) != pages.limit:
                text = f"the transaction was done, but its {name} does not fit one reply"
                raise error_of(pb.TOO_LARGE, text)
            return items

        return self._run(Op(pages.request, decode))
