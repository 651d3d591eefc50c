"""Commands for places: members of a sorted set whose scores are positions on the earth."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Generic, NamedTuple

from .. import kv_pb2 as pb
from ..decoding import Returns, S
from ..values import Bytes, to_bytes
from .base import Op, all_bytes, command, positive
from .collections import to_store

Position = tuple[float, float]
"""Longitude and latitude, in degrees."""

Area = float | tuple[float, float]
"""The radius of a circle, or the width and height of a box, in meters."""


class Place(NamedTuple, Generic[S]):
    member: S
    longitude: float
    latitude: float
    distance: float  # in meters


def _search(
    key: Bytes, center: Position | Bytes, area: Area, limit: int | None, descending: bool
) -> pb.GeoSearch:
    search = pb.GeoSearch(
        key=to_bytes(key),
        order="GEO_FARTHEST" if descending else "GEO_NEAREST",
        limit=0 if limit is None else positive(limit),
    )
    if isinstance(center, tuple):
        search.longitude, search.latitude = center
    else:
        search.from_member = to_bytes(center)
    if isinstance(area, tuple):
        search.in_box = True
        search.width, search.height = area
    else:
        search.radius = area
    return search


class GeoCommands(Returns[S]):
    def _places(self, result: pb.GeoResult) -> list[Place[S]]:
        return [
            Place(self._decode(one.member), one.longitude, one.latitude, one.distance)
            for one in result.places
        ]

    @command
    def geo_add(
        self,
        key: Bytes,
        places: Mapping[str, Position] | Mapping[bytes, Position],
        *,
        if_absent: bool = False,
        if_present: bool = False,
    ) -> Op[int]:
        """Adds or moves members to (longitude, latitude), and returns how many are new."""
        add = pb.GeoAdd(key=to_bytes(key), if_absent=if_absent, if_present=if_present)
        for member, (longitude, latitude) in places.items():
            add.places.add(member=to_bytes(member), longitude=longitude, latitude=latitude)
        return Op(pb.Request(geo_add=add), lambda reply: reply.geo_add.added)

    @command
    def geo_get(self, key: Bytes, *members: Bytes, revision: int = 0) -> Op[list[Place[S]]]:
        """Returns the members that are there, with their distances from the first of them."""
        get = pb.GeoGet(key=to_bytes(key), members=all_bytes(members), at_revision=revision)
        return Op(pb.Request(geo_get=get), lambda reply: self._places(reply.geo_get))

    @command
    def geo_search(
        self,
        key: Bytes,
        center: Position | Bytes,
        area: Area,
        *,
        limit: int | None = None,
        descending: bool = False,
        any: bool = False,
    ) -> Op[list[Place[S]]]:
        """Returns the places in an area around a position or a member, nearest first.

        With `any` the search stops at `limit` places. Raises NotFound for a missing member.
        """
        search = _search(key, center, area, limit, descending)
        search.any = any
        return Op(pb.Request(geo_search=search), lambda reply: self._places(reply.geo_search))

    @command
    def geo_search_store(
        self,
        store: Bytes,
        key: Bytes,
        center: Position | Bytes,
        area: Area,
        *,
        limit: int | None = None,
        descending: bool = False,
        distances: bool = False,
    ) -> Op[int]:
        """Replaces the key `store` with the result of geo_search, and returns its size.

        With `distances` the scores are distances, and no positions.
        """
        search = _search(key, center, area, limit, descending)
        search.store, search.store_distances = to_store(store), distances
        return Op(pb.Request(geo_search=search), lambda reply: reply.geo_search.stored)
