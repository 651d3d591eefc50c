"""The measured tables of the manual, and the code that fills them. Nothing is measured."""

import importlib
import json
import re
import sys

import pytest

from kvcluster import ROOT

sys.path.append(str(ROOT / "tests" / "bench"))
overview, pages = map(importlib.import_module, ("report.overview", "report.pages"))

REPORT = """Measured at commit 1234abcd.

| load | kvd | p99 | etcd | p99 |
|---|---|---|---|---|
| put | 1 | 2 | 3 | 4 |
| get | 5 | 6 | 7 | 8 |
"""
PAGE = """<!-- origin -->
{}

<!-- bench native -->
| load | p99 | p99 |
|---|--:|--:|
| get | {} | {} |
| watch | {} | {} |
"""


def measured(path):
    tables = re.findall(rf"<!-- bench \S+ -->\n({pages.TABLE})", (ROOT / path).read_text(), re.M)
    return pages.figures_of("\n".join(tables))


def test_all_figures_are_of_one_commit():
    text = " ".join(page.read_text() for page in pages.PAGES)
    commit = re.search(r"commit (\w{8}),", json.loads(pages.POINTS.read_text())["origin"])[1]
    assert set(re.findall(r"\b[0-9a-f]{7,40}\b(?:-dirty)?", text)) == {commit}
    assert pages.MISSING not in text


def test_the_readme_quotes_the_first_table():
    first = re.search(pages.TABLE, (ROOT / "docs/benchmarks.md").read_text(), re.M)[0]
    assert list(dict.fromkeys(key[1] for key in pages.figures_of(first))) == [
        title for group, rows in overview.GROUPS.items()
        for title in (group, *(row.title for row in rows))]
    assert first in (ROOT / "README.md").read_text()
    manual = measured("docs/benchmarks.md") | measured("docs/operations/benchmarks.md")
    assert measured("README.md").items() <= manual.items()


def test_the_first_table_compares_with_the_best_peer_in_each_direction():
    report = """| values of 1 KB | hits, % | CPU µs |
|---|---|---|
| kvd, LFU | 60.0 | 20.0 |
| Valkey, LFU | 75.0 | 16.0 |
| Memcached | 50.0 | 10.0 |
"""
    assert [line for line in pages.first_table({"cache": report}).splitlines()[2:]
            if "**" not in line] == [
        "| hits, values of 1 KB | higher | 60.0 % | Valkey | 75.0 % | 0.80 |",
        "| CPU time for a request | lower | 20.0 µs | Memcached | 10.0 µs | 2.00 |"]


def test_a_table_takes_its_cells_from_the_report_and_keeps_no_old_one():
    filled = pages.fill(PAGE.format("Earlier.", 9, 9, 9, 9), {"native": REPORT})
    assert filled == PAGE.format(REPORT.splitlines()[0], 6, 8, pages.MISSING, pages.MISSING)


def test_reports_of_two_commits_are_refused():
    with pytest.raises(SystemExit, match="one commit"):
        pages.fill(PAGE, {"native": REPORT, "etcd": REPORT.replace("1234", "5678")})
