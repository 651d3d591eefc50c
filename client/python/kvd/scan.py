"""Results that are read page by page."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from .commands.base import Op, Pages

if TYPE_CHECKING:
    from .client import BaseAsyncClient

T = TypeVar("T")
PAGE_ITEMS = 1000  # bounds the work of a loop that ends early


class AsyncScan(Generic[T]):
    """Iterates once over a result. Keys and collections are read at one revision.

    A page is a request of its own, so a scan survives the loss of a node. It raises Compacted if
    its revision is compacted meanwhile. A range over several shards' slots has the revision 0.
    """

    def __init__(self, client: BaseAsyncClient[Any], pages: Pages[T]) -> None:
        if pages.limit is not None and pages.limit < 0:
            raise ValueError(f"a limit of {pages.limit}: it must not be negative")
        self._client = client
        self._pages = pages
        self._left = pages.limit
        self._has_more = True
        self.revision = 0
        """The revision that is read, known after the first page. Watch from the next one."""

    async def _next_page(self) -> list[T] | None:
        if not self._has_more or self._left == 0:
            return None
        request = self._pages.request
        name = request.WhichOneof("command")
        command = getattr(request, name)
        command.limit = min(self._left or PAGE_ITEMS, PAGE_ITEMS)
        reply = await self._client._run(Op(request, lambda reply: reply))
        result = getattr(reply, name)
        if not self.revision:
            self.revision = getattr(command, "at_revision", 0) or (
                result.revision if name == "range" else reply.revision
            )
            if hasattr(command, "at_revision"):
                command.at_revision = self.revision
        items = list(self._pages.items(result))
        if self._left is not None:
            self._left -= len(items)
        self._has_more = self._pages.has_more(command, result)
        if self._has_more:
            self._pages.advance(command, result)
        return items

    async def __aiter__(self) -> AsyncIterator[T]:
        while (page := await self._next_page()) is not None:
            for item in page:
                yield item

    async def all(self) -> list[T]:
        """Returns all items as a list."""
        return [item async for item in self]
