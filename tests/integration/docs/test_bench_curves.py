"""The scaling curves of tests/bench at a tiny size, and their charts. Nothing is timed."""

import importlib
import json
import pathlib
import re
import socket
import sys
import tempfile
import time
from xml.etree import ElementTree

import pytest

from kvcluster import HOST, KVBENCH, KVD, PATIENCE_S, ROOT, SMALL_SEGMENTS
from ports import free_ports
from relay import DelayingRelay

sys.path.append(str(ROOT / "tests" / "bench"))
chart, curves, rig = map(importlib.import_module, ("report.chart", "curves", "rig"))

RECORDED = json.loads(rig.PAGE.with_suffix(".json").read_text())["curves"]["points"]
SVG = "{http://www.w3.org/2000/svg}"


def words_of(svg):
    return [text.text for text in ElementTree.fromstring(svg).iter(f"{SVG}text")]


@pytest.mark.parametrize("name", curves.CURVES)
def test_a_curve_is_measured(name, tmp_path, monkeypatch):
    def kvd(_nodes):
        """One node starts without an election, and writes little."""
        node = rig.Kvd(pathlib.Path(tempfile.mkdtemp(dir=tmp_path)), KVBENCH, KVD, 1)
        node.commands[0] += [SMALL_SEGMENTS, "--redis-listen="]
        return node

    monkeypatch.setattr(curves, "KEYS", 20)
    bench = curves.Bench(kvd, ["--count=50", "--seconds=1", "--warmup=0"], quiet_s=0)
    points = curves.measure(bench, name, [3])
    assert {point["x"] for point in points} == {3}
    assert {(point["series"], *point) for point in points} == {
        (point["series"], *point) for point in RECORDED[name]}


def test_the_charts_show_the_recorded_points():
    for name in curves.CURVES:
        assert f"](charts/{name}.svg)" in rig.PAGE.read_text()
        drawn = curves.draw(name, RECORDED[name])
        assert (rig.PAGE.parent / "charts" / f"{name}.svg").read_text() == drawn


def test_axes_are_logarithmic():
    line = chart.Line("a", [(1, 0.1), (32, 10), (1024, 1000)])
    svg = chart.draw("a & b", "size", chart.size, [chart.Panel("time", chart.duration, [line])])
    assert words_of(svg) == ["a", "time", "size", "1 B", "32 B", "1 KiB",
                             "100 ns", "1 µs", "10 µs", "100 µs", "1 ms"]
    path = re.search(r'd="([^"]+)" fill="none"', svg)[1]
    assert [float(number) for number in re.findall(r"[\d.]+", path)] == [
        chart.LEFT, chart.BOTTOM, (chart.LEFT + chart.RIGHT) / 2, (chart.BOTTOM + chart.TOP) / 2,
        chart.RIGHT, chart.TOP]


def test_cpu_time_is_interpolated():
    samples = [(10, 1), (12, 2), (13, 6)]
    assert [curves.cpu_at(samples, moment) for moment in (10, 11, 12.5, 13)] == [1, 1.5, 4, 6]


def test_the_relay_holds_bytes_back_in_both_directions():
    port, = free_ports(1)
    with socket.create_server((HOST, 0)) as listener:
        relay = DelayingRelay(port, listener.getsockname()[1], 0.02)
        with socket.create_connection((HOST, port), PATIENCE_S) as near:
            with listener.accept()[0] as far:
                for source, sink in (near, far), (far, near):
                    due = time.monotonic() + 0.02
                    source.sendall(b"x")
                    assert sink.recv(1) == b"x"
                    # A busy machine can only make it later.
                    assert time.monotonic() >= due
            assert near.recv(1) == b""
        relay.close()
