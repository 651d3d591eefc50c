"""Ports for nodes, which must know them before they start and keep them through restarts.

Tests run side by side, so each process claims whole blocks of ports. The blocks are below the range
that the system hands out by itself.
"""

import random
import socket

BLOCK = 100
BASES = range(10000, 31000, BLOCK)
claims: list[socket.socket] = []
unused: list[int] = []


def is_free(port: int) -> bool:
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def free_base(blocks: int = 1) -> int:
    """The first port of free blocks in a row. The last port of each is the claim, until this
    process ends."""
    for base in random.SystemRandom().sample(BASES, len(BASES)):
        try:
            for n in range(1, blocks + 1):
                claims.append(socket.create_server(("127.0.0.1", base + n * BLOCK - 1)))
        except OSError:
            continue
        if all(is_free(port) for port in range(base, base + blocks * BLOCK) if (port + 1) % BLOCK):
            return base
    raise AssertionError("all blocks of ports are taken")


def free_ports(count: int) -> list[int]:
    while len(unused) < count:
        base = free_base()
        unused.extend(range(base, base + BLOCK - 1))
    return [unused.pop(0) for _ in range(count)]
