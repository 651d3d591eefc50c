"""A client of memcached's text protocol that shows the bytes, and Debian's memcached."""

import getpass
import shutil
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from kvcluster import wait_until
from redis_server import accepts

STORED = b"STORED\r\n"
END = b"END\r\n"


def store(key: bytes, value: bytes, verb: bytes = b"set", flags: int = 0, ttl: int = 0,
          more: bytes = b"") -> bytes:
    return b"%s %s %d %d %d%s\r\n%s\r\n" % (verb, key, flags, ttl, len(value), more, value)


def item(key: bytes, value: bytes, flags: int = 0) -> bytes:
    return b"VALUE %s %d %d\r\n%s\r\n" % (key, flags, len(value), value)


def memcached_tool(address: object, *words: str) -> bytes:
    """Returns the standard output. address: HOST:PORT, or the path of a socket."""
    command = ["/usr/share/memcached/scripts/memcached-tool", str(address), *words]
    return subprocess.run(command, capture_output=True, check=True, timeout=60).stdout


class Memcached:
    def __init__(self, connection: socket.socket) -> None:
        self.socket = connection
        self.socket.settimeout(60)
        self.file = connection.makefile("rb")

    def __enter__(self) -> "Memcached":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.file.close()
        self.socket.close()

    def send(self, data: bytes) -> None:
        self.socket.sendall(data)

    def read(self) -> bytes:
        """One line, with the value that it announces."""
        line = self.file.readline()
        if not line:
            raise ConnectionError("the server has closed the connection")
        if line.startswith((b"VALUE ", b"VA ")):
            line += self.file.read(int(line.split()[3 if line.startswith(b"VALUE") else 1]) + 2)
        return line

    def call(self, command: bytes) -> bytes:
        """The first line of the answer."""
        self.send(command)
        return self.read()

    def talk(self, commands: bytes) -> bytes:
        """All that the commands are answered with."""
        self.send(commands + b"mn\r\n")
        return b"".join(iter(self.read, b"MN\r\n"))

    def stats(self, kind: bytes = b"") -> dict[str, str]:
        lines = self.talk(b"stats %s\r\n" % kind).decode().splitlines()
        assert lines.pop() == "END"
        return {line.split()[1]: line.split()[2] for line in lines}


@contextmanager
def memcached_server(folder: Path, *options: str) -> Iterator[Memcached]:
    """Gives a client of it."""
    if not shutil.which("memcached"):
        raise AssertionError("memcached is missing: deploy/deps --test installs it")
    path = folder / "memcached.sock"
    process = subprocess.Popen(["memcached", "-s", path, "-u", getpass.getuser(), "-t", "1",
                                *options], stdin=subprocess.DEVNULL)
    try:
        wait_until(lambda: accepts(path), "memcached accepts")
        connection = socket.socket(socket.AF_UNIX)
        connection.connect(str(path))
        with Memcached(connection) as client:
            yield client
    finally:
        process.kill()
        process.wait()
