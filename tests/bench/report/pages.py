"""Copies figures from the reports of tests/bench/all into the pages of the manual.

A comment `<!-- bench PART -->` stands above each measured table. The table chooses its figures: a
cell gets the one that has the same row title and column title in the part's report. A figure that
no report has becomes MISSING, so none of an earlier commit stays.
"""

import json
import re
import textwrap

import curves
import rig
from report import overview

PAGES = [rig.PAGE, rig.ROOT / "README.md", rig.ROOT / "docs/operations/benchmarks.md",
         rig.ROOT / "docs/operations/sizing.md", rig.ROOT / "docs/operations/cache.md"]
POINTS = rig.PAGE.with_suffix(".json")
MISSING = "@@"
TABLE = r"(?:^\|.*\n)+"


def cells(table):
    """Yields each row as a dict. A cell's key has the table's first title, the row's title, the
    column's title, and the number of earlier columns with that title."""
    head, _, *rows = ([cell.strip() for cell in line.split("|")[1:-1]]
                      for line in table.splitlines())
    for row in rows:
        yield {(head[0], row[0], title, head[:i].count(title)): cell
               for i, (title, cell) in enumerate(zip(head, row))}


def figures_of(report):
    return {key: cell for table in re.findall(TABLE, report, re.M) for row in cells(table)
            for key, cell in row.items()}


def first_table(reports):
    return overview.table({key[:3]: cell
                           for key, cell in figures_of("\n".join(reports.values())).items()})


def origin_of(reports):
    """Returns the first line of the latest report. Exits unless all have the same commit."""
    lines = {part: report.splitlines()[0] for part, report in reports.items()}
    commits = {part: re.search(r"commit ([\w-]+)", line)[1] for part, line in lines.items()}
    if len(set(commits.values())) != 1:
        raise SystemExit(f"the pages need reports of one commit; measure again: {commits}")
    return max(lines.values())


def fill(text, reports):
    """Returns the text of a page with the figures and the origin of the reports."""
    def fill_table(found):
        part, table = found.groups()
        figures = figures_of(first_table(reports) if part == "overview" else reports.get(part, ""))
        lines = found[0].splitlines()[:3]
        for row in cells(table):
            title, *keys = row
            filled = [row[title], *(figures.get(key, MISSING) for key in keys)]
            lines.append(f"| {' | '.join(filled)} |")
        return "\n".join(lines) + "\n"

    text = re.sub(r"(?<=<!-- origin -->\n)(.+\n)+",
                  textwrap.fill(origin_of(reports), 100, break_on_hyphens=False) + "\n", text)
    return re.sub(rf"<!-- bench (\S+) -->\n({TABLE})", fill_table, text, flags=re.M)


def write(reports):
    """Writes the pages and their charts. Returns a line for each row that lacks a figure."""
    for page in PAGES:
        page.write_text(fill(page.read_text(), reports))
    missing = [f"{page.relative_to(rig.ROOT)}: {line}" for page in PAGES
               for line in page.read_text().splitlines() if MISSING in line]
    if not (found := re.search(r'^{"points".*', reports.get("curves", ""), re.M)):
        return [*missing, "docs/charts: the part curves has no points"]
    recorded = {"origin": origin_of(reports), "curves": json.loads(found[0])}
    POINTS.write_text(json.dumps(recorded, indent=1) + "\n")
    for name, points in recorded["curves"]["points"].items():
        (rig.PAGE.parent / "charts" / f"{name}.svg").write_text(curves.draw(name, points))
    return missing
