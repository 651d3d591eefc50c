"""Whether keys and values are returned as bytes or as str."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable
from typing import Any, Generic, TypeVar

if sys.version_info >= (3, 13):
    S = TypeVar("S", bound=bytes | str, default=bytes)
else:
    S = TypeVar("S", bound=bytes | str)

Decode = Callable[[bytes], S]

# A strict decoder would lose an element that a pop has already taken, and would end a watch at
# another program's binary key. This one cannot fail, and `to_bytes` reverses it (PEP 383).
ERRORS = "surrogateescape"


def as_bytes(value: bytes) -> Any:
    return value


def as_text(value: bytes) -> str:
    return value.decode(errors=ERRORS)


class Returns(Generic[S]):
    """The base of classes whose results have keys and values of the type S."""

    _decode: Decode[S] = staticmethod(as_bytes)

    def _all(self, values: Iterable[bytes]) -> list[S]:
        return list(map(self._decode, values))

    def _first(self, values: Iterable[bytes]) -> S | None:
        return next(map(self._decode, values), None)

    def _optional(self, result: Any) -> list[S | None]:
        """Reads a result with the fields `present` and `values`."""
        pairs = zip(result.present, result.values)
        return [self._decode(value) if present else None for present, value in pairs]
