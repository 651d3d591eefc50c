"""Commands that sort the elements of a list, set or sorted set."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal

from .. import kv_pb2 as pb
from ..decoding import Returns, S
from ..values import Bytes, to_bytes
from .base import Op, all_bytes, command, positive
from .collections import to_store

Order = Literal["numbers", "bytes", "none"]


def _sort(
    key: Bytes, get: Iterable[Bytes], by: Bytes, order: Order, offset: int, limit: int | None
) -> pb.Sort:
    if order not in ("numbers", "bytes", "none"):
        raise ValueError(f"the order {order!r}: it must be 'numbers', 'bytes' or 'none'")
    return pb.Sort(
        key=to_bytes(key),
        get=all_bytes(get),
        by=to_bytes(by),
        alpha=order == "bytes",
        unsorted=order == "none",
        offset=offset,
        limit=0 if limit is None else positive(limit),
    )


class SortCommands(Returns[S]):
    @command
    def sort(
        self,
        key: Bytes,
        *get: Bytes,
        by: Bytes = b"",
        order: Order = "numbers",
        descending: bool = False,
        offset: int = 0,
        limit: int | None = None,
        revision: int = 0,
    ) -> Op[list[S | None]]:
        """Returns the elements in order, or for each of them the values of the patterns `get`.

        The element replaces the `*` of a pattern: "name:*" is a string, "user:*->age" a field of a
        hash, and "#" the element itself. `by` is the pattern of the weights. Raises NotANumber.
        """
        sort = _sort(key, get, by, order, offset, limit)
        sort.descending, sort.at_revision = descending, revision
        return Op(pb.Request(sort=sort), lambda reply: self._optional(reply.sort))

    @command
    def sort_store(
        self,
        store: Bytes,
        key: Bytes,
        *get: Bytes,
        by: Bytes = b"",
        order: Order = "numbers",
        descending: bool = False,
        offset: int = 0,
        limit: int | None = None,
    ) -> Op[int]:
        """Replaces the key `store` with the result of sort as a list, and returns its length."""
        sort = _sort(key, get, by, order, offset, limit)
        sort.descending, sort.store = descending, to_store(store)
        return Op(pb.Request(sort=sort), lambda reply: reply.sort.stored)
