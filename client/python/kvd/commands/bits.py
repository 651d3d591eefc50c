"""Commands for bitmaps and HyperLogLogs. Both are strings, in the formats of redis."""

from __future__ import annotations

from typing import Literal

from .. import kv_pb2 as pb
from ..values import Bytes, to_bytes
from .base import Op, all_bytes, at_most_one, command, counted, done

Overflow = Literal["wrap", "saturate", "fail"]
Operator = Literal["and", "or", "xor", "not"]


def bit_field(
    offset: int,
    width: int,
    *,
    signed: bool = False,
    set: int | None = None,
    add: int | None = None,
    overflow: Overflow = "wrap",
) -> pb.BitField:
    """Names an integer in a bitmap, and what `bits` does with it. By default it is only read."""
    at_most_one(set=set, add=add)
    return pb.BitField(
        offset=offset,
        width=width,
        is_signed=signed,
        action="BIT_SET" if set is not None else "BIT_GET" if add is None else "BIT_ADD",
        value=set or add or 0,
        overflow=f"BIT_{overflow.upper()}",
    )


def _numbers(reply: pb.Reply) -> list[int | None]:
    return [n if is_done else None for n, is_done in zip(reply.bits.numbers, reply.bits.done)]


class BitCommands:
    @command
    def bit_set(self, key: Bytes, offset: int, bit: bool = True) -> Op[bool]:
        """Sets a bit, and returns the former one. Bit 0 is the highest bit of the first byte."""
        bits = pb.Bits(key=to_bytes(key), fields=[bit_field(offset, 1, set=1 if bit else 0)])
        return Op(pb.Request(bits=bits), lambda reply: reply.bits.numbers[0] == 1)

    @command
    def bit_get(self, key: Bytes, offset: int, *, revision: int = 0) -> Op[bool]:
        """Returns a bit. Bits after the end of the string are False."""
        get = pb.BitsGet(key=to_bytes(key), fields=[bit_field(offset, 1)], at_revision=revision)
        return Op(pb.Request(bits_get=get), lambda reply: reply.bits_get.numbers[0] == 1)

    @command
    def bits(self, key: Bytes, *fields: pb.BitField) -> Op[list[int | None]]:
        """Does the actions of `kvd.bit_field` in order, as one change.

        `set` gives the former number, `add` the new one, and an overflow that fails gives None.
        """
        return Op(pb.Request(bits=pb.Bits(key=to_bytes(key), fields=fields)), _numbers)

    @command
    def bits_get(self, key: Bytes, *fields: pb.BitField, revision: int = 0) -> Op[list[int]]:
        """Returns the numbers in these fields."""
        get = pb.BitsGet(key=to_bytes(key), fields=fields, at_revision=revision)
        return Op(pb.Request(bits_get=get), lambda reply: list(reply.bits_get.numbers))

    @command
    def bit_count(
        self,
        key: Bytes,
        first: int = 0,
        last: int = -1,
        *,
        in_bits: bool = False,
        revision: int = 0,
    ) -> Op[int]:
        """Counts the bits that are 1, from byte `first` to byte `last`, both included."""
        count = pb.BitCount(
            key=to_bytes(key), first=first, last=last, in_bits=in_bits, at_revision=revision
        )
        return counted(pb.Request(bit_count=count))

    @command
    def bit_find(
        self,
        key: Bytes,
        bit: bool,
        first: int = 0,
        last: int | None = None,
        *,
        in_bits: bool = False,
        revision: int = 0,
    ) -> Op[int | None]:
        """Returns the offset of the first such bit. Without `last`, zeros follow the string."""
        find = pb.BitFind(
            key=to_bytes(key), bit=bit, first=first, in_bits=in_bits, at_revision=revision
        )
        find.last, find.past_end = (-1, True) if last is None else (last, False)
        return Op(
            pb.Request(bit_find=find),
            lambda reply: None if reply.bit_find.value < 0 else reply.bit_find.value,
        )

    @command
    def bit_combine(self, operator: Operator, store: Bytes, *keys: Bytes) -> Op[int]:
        """Replaces the key `store` with the bitwise combination, and returns its length."""
        combine = pb.BitCombine(
            operation=f"BIT_{operator.upper()}", store=to_bytes(store), keys=all_bytes(keys)
        )
        return counted(pb.Request(bit_combine=combine))


class HllCommands:
    @command
    def hll_add(self, key: Bytes, *elements: Bytes) -> Op[bool]:
        """Adds elements to a HyperLogLog, and tells whether the key has changed."""
        add = pb.HllAdd(key=to_bytes(key), elements=all_bytes(elements))
        return Op(pb.Request(hll_add=add), lambda reply: reply.hll_add.done)

    @command
    def hll_count(self, *keys: Bytes, revision: int = 0) -> Op[int]:
        """Estimates the number of different elements in all keys, within about 1 %."""
        count = pb.HllCount(keys=all_bytes(keys), at_revision=revision)
        return counted(pb.Request(hll_count=count))

    @command
    def hll_merge(self, key: Bytes, *sources: Bytes) -> Op[None]:
        """Adds the elements of the sources to `key`."""
        merge = pb.HllMerge(key=to_bytes(key), sources=all_bytes(sources))
        return done(pb.Request(hll_merge=merge))
