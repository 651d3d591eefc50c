"""tests/bench/cloud at a tiny size, and its floor. Nothing is timed."""

import contextlib
import importlib
import signal
import subprocess
import sys

import pytest

import newest
import volumes
from kvcluster import BUILD, HOST, PATIENCE_S, ROOT, suspend, wait_until
from ports import free_ports
from resp import Resp, ask, encode

sys.path.append(str(ROOT / "tests" / "bench"))
pages, rig = map(importlib.import_module, ("report.pages", "rig"))


def test_each_part_gives_its_table(tmp_path):
    if reason := volumes.reason_to_skip():
        pytest.skip(reason)
    newest.program("valkey-server")
    options = ("--systems kvd floor --cases apart --rates 100 --connections 4 --clients 1 "
               "--runs 1 --seconds 1 --samples 5")
    report = subprocess.check_output([ROOT / "tests/bench/cloud", "--build", BUILD, "--folder",
                                      tmp_path, *options.split()], text=True)
    figures = {key[1:3]: cell for key, cell in pages.figures_of(report).items()}
    for system in "kvd", "floor":
        assert float(figures[f"{system}, 100 puts/s", "p50 / limit"].replace(",", "")) > 0
        assert figures[f"{system}, 1 client", "rate"].endswith("/s")
    assert figures["put", "kvd"].endswith("/s") and figures["get", "kvd"].endswith("/s")
    assert sum(column == "disk writes for each" for _, column in figures) == 5
    assert not list(tmp_path.iterdir())


def test_the_floor_answers_only_what_a_majority_has_logged(tmp_path):
    program, ports = tmp_path / "floor_server", free_ports(3)
    volumes.run("cc", "-std=c23", ROOT / "tests/bench/programs/floor_server.c", "-o", program)
    with contextlib.ExitStack() as stack:
        def start(name, port, *followers):
            words = [program, tmp_path / name, 4, port, *followers]
            process = stack.enter_context(subprocess.Popen(list(map(str, words))))
            stack.callback(process.kill)
            wait_until(lambda: rig.accepts(port), f"{name} listens")
            return process

        def has_logged(name, value):
            with open(tmp_path / name, "rb") as file:
                return value in file.read(1 << 20)

        first, second = start("first", ports[1]), start("second", ports[2])
        start("leader", *ports)
        client = stack.enter_context(Resp((HOST, ports[0]), PATIENCE_S))
        assert ask(client, [("SET", i, "v") for i in range(3000)]) == [b"+OK\r\n"] * 3000
        suspend(first)
        suspend(second)
        client.send(encode("SET", "k", "needs a follower"))
        wait_until(lambda: has_logged("leader", b"needs a follower"), "the leader logs")
        assert client.call("PING").startswith(b"-ERR")  # it passes the SET, which waits
        first.send_signal(signal.SIGCONT)
        assert client.read() == b"+OK\r\n"
        assert has_logged("first", b"needs a follower")
