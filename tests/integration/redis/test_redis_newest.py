"""Commands of Redis 8 and Valkey 9 answer as the newest servers do, byte by byte."""

import random
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from tempfile import TemporaryDirectory

import pytest

import newest
from resp import Resp, ask


@contextmanager
def server(package: str) -> Iterator[Resp]:
    with TemporaryDirectory() as folder, subprocess.Popen(
            [newest.program(package), "--port", "0", "--unixsocket", f"{folder}/s", "--save", ""],
            cwd=folder, stdout=subprocess.PIPE) as process:
        try:
            assert any(b"ready to accept" in line.lower() for line in process.stdout)
            with Resp(f"{folder}/s") as client:
                yield client
        finally:
            process.kill()


def draw(r: random.Random, package: str) -> list[str]:
    k, a, b = r.choice("kl"), r.choice("ab1"), r.choice("ab1")
    f, g = r.sample("fgh", 2)
    end = r.choice(["", "PX 900000", f"EXAT {int(time.time()) + 900}"])
    get = r.choice(["", "GET"])
    own = {
        "redis-server": [f"SET {k} {a} IFNE {b} {get}", f"DELEX {k}", f"DELEX {k} IFEQ {a}",
                         f"DELEX {k} IFNE {a}", f"HGETEX {k} FIELDS 1 {f} EX 0"],
        "valkey-server": [f"DELIFEQ {k} {a}", "ZSCAN z 0 NOSCORES"]}
    return r.choice([
        *own[package], f"DEL {k}", f"SET {k} {a} NX", f"GET {k}", f"SET {k} {a} IFEQ {b} {get}",
        f"HSETEX {k} {r.choice(['', 'FNX', 'FXX'])} {end} FIELDS 2 {f} {a} {g} {b}",
        f"HGETEX {k} {end or 'PERSIST'} FIELDS 2 {f} {g}", f"HGETDEL {k} FIELDS 2 {f} {g}",
        f"HPERSIST {k} FIELDS 1 {f}", f"HSCAN {k} 0 NOVALUES MATCH {f}",
        f"SCAN 0 TYPE STRING MATCH {k} COUNT 100", f"ZADD z {r.randrange(-2**61, 2**61)} m",
        "ZADD z 1798313088359550 m", "ZSCORE z m"]).split()


@pytest.mark.parametrize("protocol, database", [(2, 0), (3, 5)])
@pytest.mark.parametrize("package", ["redis-server", "valkey-server"])
def test_answers_are_those_of_the_newest(
        kvd: tuple[str, int], r: random.Random, package: str, protocol: int, database: int) -> None:
    with server(package) as theirs, Resp(kvd) as ours:
        for side in (theirs, ours):
            ask(side, [["HELLO", protocol], ["SELECT", database], ["FLUSHALL"]])
        for _ in range(100):
            commands = [draw(r, package) for _ in range(r.choice([1, 16]))]
            commands = [["MULTI"], *commands, ["EXEC"]] if r.random() < 0.2 else commands
            for words, a, b in zip(commands, ask(theirs, commands), ask(ours, commands)):
                assert a == b, (words, commands)
