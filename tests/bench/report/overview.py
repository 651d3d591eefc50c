"""The first table of README.md and of the benchmarks. It repeats figures of other reports."""

import contextlib
import re
from typing import NamedTuple

import rig

HEAD = ["measure", "better is", "kvd", "peer", "its figure", "kvd / peer"]
HIGHER, LOWER = "higher", "lower"

# A cell by its table's first title, its row and its column.
Figures = dict[tuple[str, str, str], str]


class Row(NamedTuple):
    """A server's name replaces {} in `row` or `column`. Of several peers, the best one counts."""
    title: str
    better: str
    unit: str
    peers: list[str]
    row: str
    column: str = "{}"
    table: str = ""  # any
    nth: int = 0  # of the numbers in a cell


def on_volumes(peer: str) -> list[Row]:
    closed, opened = "64 clients, 1 ms apart", "1 ms apart"
    return [Row(f"put, 64 clients, beside {peer}", HIGHER, "/s", [peer], "put", table=closed),
            Row(f"p99 at 1,000 puts/s, beside {peer}", LOWER, " ms", [peer], "{}, 1,000 puts/s",
                "p50 / p99 ms", opened, nth=1),
            Row(f"get, 64 clients, beside {peer}", HIGHER, "/s", [peer], "get", table=closed)]


def of_cache(title: str, better: str, unit: str, column: str, size: str) -> Row:
    return Row(title, better, unit, ["Valkey", "Memcached"], "{}", column, f"values of {size}")


REDIS = ["Redis", "Valkey"]
GROUPS = {
    "**three nodes on cloud volumes**": [*on_volumes("etcd"), *on_volumes("Valkey")],
    "**one node on a local disk**": [
        Row("SET", HIGHER, "/s", REDIS, "SET -P 1"),
        Row("SET, pipelines of 16", HIGHER, "/s", REDIS, "SET -P 16"),
        Row("RPOP", HIGHER, "/s", REDIS, "RPOP -P 1"),
        Row("GET", HIGHER, "/s", REDIS, "GET -P 1"),
        Row("memory under churn, at its peak", LOWER, " MiB", ["Valkey"],
            "sessions: memory at 20,000 commands/s"),
        Row("memory under churn, at rest", LOWER, " MiB", ["Valkey"], "sessions: memory at rest")],
    "**a cache on one node**": [
        of_cache("hits, values of 100 B", HIGHER, " %", "hits, %", "100 B"),
        of_cache("hits, values of 1 KB", HIGHER, " %", "hits, %", "1 KB"),
        of_cache("items, values of 1 KB", HIGHER, " million", "items, millions", "1 KB"),
        of_cache("CPU time for a request", LOWER, " µs", "CPU µs", "1 KB"),
        Row("`memcaslap`: nine gets for each set", HIGHER, "/s", ["Memcached"], "memcaslap")],
}


def figure(figures: Figures, row: Row, server: str) -> str:
    """Returns the number as the report has it. Raises IndexError if it has none."""
    found = [cell for (table, title, column), cell in figures.items()
             if row.table in ("", table) and column == row.column.format(server)
             and title.removesuffix(", LFU") == row.row.format(server)]
    return str(re.findall(r"\d[\d,.]*", found[0])[row.nth])


def cells(figures: Figures, row: Row) -> list[str]:
    def value(server: str) -> float:
        return float(figure(figures, row, server).replace(",", ""))

    peer = (max if row.better == HIGHER else min)(row.peers, key=value)
    return [row.title, row.better, figure(figures, row, "kvd") + row.unit, peer,
            figure(figures, row, peer) + row.unit, f"{value('kvd') / value(peer):.2f}"]


def table(figures: Figures) -> str:
    """Leaves out the rows that lack a figure."""
    lines = []
    for group, rows in GROUPS.items():
        lines.append([group, *[""] * (len(HEAD) - 1)])
        for row in rows:
            with contextlib.suppress(IndexError):
                lines.append(cells(figures, row))
    return str(rig.table(HEAD, lines))
