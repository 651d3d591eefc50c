"""Thousands of Redis connections that pipeline large SETs. Needs only Python's own modules, so a
virtual machine of tests/memory/cgroup can run it."""

import collections
import os
import select
import socket
import struct
import time

KEYS = 100


def set_command(key, value):
    return b"*3\r\n$3\r\nSET\r\n$%d\r\n%b\r\n$%d\r\n%b\r\n" % (len(key), key, len(value), value)


def connect(address):
    connection = socket.socket()
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 32768)
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    connection.connect(address)
    connection.setblocking(False)
    return connection


def write(address, connections, replies, seconds, look, value_bytes=100000):
    """Sends SETs on all connections until so many replies have come, or for so many seconds. Calls
    look() several times a second. Returns how often each reply came; b"" is a closed connection."""
    value = os.urandom(value_bytes)
    commands = [memoryview(set_command(b"crowd:%d" % i, value)) for i in range(KEYS)]
    counts, end, looked = collections.Counter(), time.monotonic() + seconds, 0
    sockets, unsent, unread = {}, {}, collections.defaultdict(bytes)

    def serve(fd, events):
        if events != select.EPOLLOUT:
            if not (part := sockets[fd].recv(4096)):
                raise ConnectionError
            *lines, unread[fd] = (unread[fd] + part).split(b"\r\n")
            counts.update(lines)
        if events & select.EPOLLOUT:
            rest = unsent.get(fd) or commands[fd % KEYS]
            unsent[fd] = rest[sockets[fd].send(rest):]

    with select.epoll() as poll:
        try:
            for _ in range(connections):
                connection = connect(address)
                sockets[connection.fileno()] = connection
                poll.register(connection, select.EPOLLIN | select.EPOLLOUT)
            while counts.total() < replies and time.monotonic() < end and sockets:
                for fd, events in poll.poll(0.1, connections):
                    try:
                        serve(fd, events)
                    except ConnectionError:
                        counts[b""] += 1
                        sockets.pop(fd).close()
                if time.monotonic() >= looked + 0.2:
                    look()
                    looked = time.monotonic()
        finally:
            for connection in sockets.values():
                connection.close()
    return counts
