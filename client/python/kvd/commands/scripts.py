"""Commands for Lua scripts and libraries of functions (docs/guide/scripts.md)."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

from .. import kv_pb2 as pb
from ..decoding import Decode, Returns, S
from ..errors import ScriptError
from ..values import Bytes, to_bytes
from .base import Op, all_bytes, command, counted

Argument = Bytes | int | float
"""An element of ARGV. A number is sent as its digits."""


def _scalar(value: pb.ScriptValue, decode: Decode[S]) -> Any:
    match value.kind:
        case pb.SCRIPT_NIL:
            return None
        case pb.SCRIPT_INTEGER:
            return value.integer
        case pb.SCRIPT_BOOLEAN:
            return bool(value.integer)
        case pb.SCRIPT_DOUBLE:
            return value.number
        case pb.SCRIPT_STATUS:
            return value.text.decode(errors="replace")
        case pb.SCRIPT_ERROR:
            return ScriptError(pb.OK, value.text.decode(errors="replace"))
        case pb.SCRIPT_VERBATIM:
            return decode(value.text[len("txt:"):])
    return decode(value.text)


def _map(elements: list[Any]) -> Any:
    pairs = list(zip(elements[::2], elements[1::2]))
    return pairs if any(isinstance(key, (list, dict)) for key, _ in pairs) else dict(pairs)


def _result(values: Sequence[pb.ScriptValue], decode: Decode[S]) -> Any:
    """Read from the end, the elements of each value are on top of a stack."""
    stack: list[Any] = []
    for value in reversed(values):
        if value.kind == pb.SCRIPT_MAP:
            stack.append(_map([stack.pop() for _ in range(2 * value.integer)]))
        elif value.kind in (pb.SCRIPT_ARRAY, pb.SCRIPT_SET):
            stack.append([stack.pop() for _ in range(value.integer)])
        else:
            stack.append(_scalar(value, decode))
    if isinstance(stack[0], ScriptError):
        raise stack[0]
    return stack[0]


def _run(
    script: pb.Script,
    keys: Iterable[Bytes],
    args: Iterable[Argument],
    read_only: bool,
    decode: Decode[S],
) -> Op[Any]:
    if isinstance(keys, (str, bytes)) or isinstance(args, (str, bytes)):
        raise TypeError("keys and args are lists, also of one element")
    script.keys.extend(all_bytes(keys))
    script.arguments.extend(
        to_bytes(str(arg) if isinstance(arg, (int, float)) else arg) for arg in args
    )
    if read_only:
        return Op(pb.Request(script_read=script), lambda r: _result(r.script_read.values, decode))
    return Op(pb.Request(script=script), lambda r: _result(r.script.values, decode))


class ScriptCommands(Returns[S]):
    @command
    def script(
        self,
        text: Bytes,
        keys: Iterable[Bytes] = (),
        args: Iterable[Argument] = (),
        *,
        read_only: bool = False,
    ) -> Op[Any]:
        """Runs a Lua script as one command, and returns its result.

        A string is like a value, a status such as "OK" a str, an array or set a list, a map a dict.
        Raises ScriptError for an error of the script, whose earlier writes stay. After Invalid (no
        Lua) and TooLarge (stopped at a limit) nothing has changed. With `read_only` it is a read.
        """
        return _run(pb.Script(text=to_bytes(text)), keys, args, read_only, self._decode)

    @command
    def script_by_sha1(
        self,
        sha1: Bytes,
        keys: Iterable[Bytes] = (),
        args: Iterable[Argument] = (),
        *,
        read_only: bool = False,
    ) -> Op[Any]:
        """As script, of a stored one. Raises NotFound."""
        return _run(pb.Script(sha1=to_bytes(sha1)), keys, args, read_only, self._decode)

    @command
    def function(
        self,
        name: Bytes,
        keys: Iterable[Bytes] = (),
        args: Iterable[Argument] = (),
        *,
        read_only: bool = False,
    ) -> Op[Any]:
        """As script, of a library's function. Raises NotFound."""
        return _run(pb.Script(function=to_bytes(name)), keys, args, read_only, self._decode)

    @command
    def script_load(self, text: Bytes) -> Op[str]:
        """Stores a script, and returns its SHA1. Raises Invalid."""
        request = pb.Request(script_load=pb.ScriptLoad(text=to_bytes(text)))
        return Op(request, lambda reply: reply.script_load.elements[0].decode())

    @command
    def script_exists(self, sha1: Bytes) -> Op[bool]:
        """Tells whether the script is stored."""
        request = pb.Request(script_exists=pb.ScriptExists(sha1s=[to_bytes(sha1)]))
        return Op(request, lambda reply: reply.script_exists.present[0])

    @command
    def script_flush(self) -> Op[int]:
        """Deletes all stored scripts, and counts them. Libraries stay."""
        return counted(pb.Request(script_flush=pb.ScriptFlush()))

    @command
    def library_load(
        self, *texts: Bytes, replace: bool = False, flush: bool = False
    ) -> Op[list[S]]:
        """Stores libraries, all or none, and returns their names. Raises Invalid and Exists.

        With `flush` all other libraries are deleted.
        """
        load = pb.LibraryLoad(texts=all_bytes(texts), replace=replace, flush=flush)
        return Op(pb.Request(library_load=load), lambda r: self._all(r.library_load.elements))

    @command
    def library_delete(self, name: Bytes) -> Op[bool]:
        """Deletes a library, and tells whether it existed."""
        request = pb.Request(library_delete=pb.LibraryDelete(name=to_bytes(name)))
        return Op(request, lambda reply: True, {pb.NOT_FOUND: False})

    @command
    def library_flush(self) -> Op[int]:
        """Deletes all libraries, and counts them."""
        return counted(pb.Request(library_delete=pb.LibraryDelete(all=True)))

    @command
    def library_list(
        self, pattern: Bytes = b"", *, with_text: bool = False
    ) -> Op[list[pb.Library]]:
        """Returns the libraries whose names match a pattern such as "shop*"; by default all."""
        ask = pb.LibraryList(pattern=to_bytes(pattern), with_text=with_text)
        return Op(pb.Request(library_list=ask), lambda reply: list(reply.library_list.libraries))
