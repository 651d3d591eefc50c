"""A server of Redis or Valkey, which kvd's answers are compared with."""

import re
import shutil
import socket
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from resp import Resp


def accepts(path: Path) -> bool:
    """The file of a socket exists before its server listens."""
    with socket.socket(socket.AF_UNIX) as probe:
        return probe.connect_ex(str(path)) == 0


@contextmanager
def redis_server(folder: Path, program: str | Path = "redis-server",
                 port: int = 0, options: tuple[str, ...] = ()) -> Iterator[str]:
    """Gives the path of its socket. The default program is Debian's; newest.py has others.
    With a port it also listens on loopback."""
    if not shutil.which(program):
        raise AssertionError("redis-server is missing: deploy/deps --test installs it")
    path = folder / "redis.sock"
    process = subprocess.Popen(
        [program, "--bind", "127.0.0.1", "--port", str(port), "--unixsocket", path,
         "--save", "", "--appendonly", "no", *options],
        cwd=folder, stdout=subprocess.DEVNULL, stdin=subprocess.DEVNULL)
    try:
        deadline = time.monotonic() + 20
        while not accepts(path):
            assert time.monotonic() < deadline and process.poll() is None, "no redis-server"
            time.sleep(0.01)
        yield str(path)
    finally:
        process.terminate()
        process.wait(10)


def version_of(server: Resp) -> tuple[int, int]:
    """Debian 12 has redis 7.0, and Debian 13 has 8.0."""
    found = re.search(rb"redis_version:(\d+)\.(\d+)", server.call("INFO", "server"))
    assert found
    return int(found[1]), int(found[2])
