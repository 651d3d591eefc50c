"""Connects to a name that has several addresses.

asyncio's own `happy_eyeballs_delay` would do the same, but uvloop does not take that argument."""

from __future__ import annotations

import asyncio
import socket
from typing import Any

# An address that is silent for so long gets the next one beside it (RFC 8305, section 5).
NEXT_S = 0.25


async def _addresses(host: str, port: int) -> list[Any]:
    try:
        # A literal needs no thread for a look-up.
        return socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=socket.AI_NUMERICHOST)
    except socket.gaierror:
        return await asyncio.get_running_loop().getaddrinfo(host, port, type=socket.SOCK_STREAM)


async def _attempt(family: int, protocol: int, address: Any) -> socket.socket:
    connection = socket.socket(family, socket.SOCK_STREAM, protocol)
    try:
        connection.setblocking(False)
        await asyncio.get_running_loop().sock_connect(connection, address)
    except BaseException:
        connection.close()
        raise
    return connection


def _discard(attempt: asyncio.Task[socket.socket]) -> None:
    if not attempt.cancelled() and not attempt.exception():
        attempt.result().close()


async def dial(host: str, port: int) -> socket.socket:
    """Returns a socket to the first address that accepts, or raises the last OSError."""
    left = list(await _addresses(host, port))
    attempts: set[asyncio.Task[socket.socket]] = set()
    error = OSError(f"{host} has no address")
    try:
        while left or attempts:
            if left:
                family, _, protocol, _, address = left.pop(0)
                attempts.add(asyncio.create_task(_attempt(family, protocol, address)))
            ended, _ = await asyncio.wait(
                attempts, timeout=NEXT_S if left else None, return_when=asyncio.FIRST_COMPLETED
            )
            for attempt in ended:
                attempts.remove(attempt)
                try:
                    return attempt.result()
                except OSError as failure:
                    error = failure
        raise error
    finally:
        for attempt in attempts:
            attempt.cancel()
            attempt.add_done_callback(_discard)
