"""The commands of kv.proto. Each is written once, as a function that describes a request.

The decorators of base.py make a method of it for Client, AsyncClient and transactions.
"""

from ..decoding import S
from .admin import AdminCommands
from .bits import BitCommands, HllCommands
from .collections import HashCommands, ListCommands, SetCommands
from .geo import GeoCommands
from .keys import KeyCommands, NumberCommands, StringCommands
from .scripts import ScriptCommands
from .sort import SortCommands
from .streams import StreamCommands
from .xstreams import XGroupCommands, XStreamCommands
from .zsets import ZSetCommands


class DataCommands(
    StringCommands[S],
    KeyCommands[S],
    NumberCommands,
    HashCommands[S],
    ListCommands[S],
    SetCommands[S],
    ZSetCommands[S],
    BitCommands,
    HllCommands,
    GeoCommands[S],
    XStreamCommands[S],
    XGroupCommands[S],
    SortCommands[S],
    ScriptCommands[S],
):
    """The commands that a transaction may contain."""


__all__ = ["AdminCommands", "DataCommands", "StreamCommands"]
