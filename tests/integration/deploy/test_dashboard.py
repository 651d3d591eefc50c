"""The dashboard for Grafana has the structure that Grafana's documentation of the JSON model asks
for. test_alerts.py asks a real Prometheus for its expressions."""

import copy
import itertools
import json
import re

import pytest
from monitoring import DASHBOARD, expressions_of

GRID_WIDTH = 24


def overlap(one, other):
    return all(
        one[start] < other[start] + other[size] and other[start] < one[start] + one[size]
        for start, size in (("x", "w"), ("y", "h"))
    )


def complaints(dashboard):
    """What Grafana would refuse, or show wrongly."""
    found = []
    panels = dashboard["panels"]
    places = [panel["gridPos"] for panel in panels]
    if dashboard["id"] is not None or not 8 <= len(dashboard["uid"]) <= 40:
        found.append("id or uid")
    if len({panel["id"] for panel in panels}) != len(panels):
        found.append("panels share an id")
    if any(place["x"] < 0 or place["x"] + place["w"] > GRID_WIDTH for place in places):
        found.append("a panel leaves the grid")
    if any(overlap(*pair) for pair in itertools.combinations(places, 2)):
        found.append("panels overlap")
    for panel in panels:
        references = [target["refId"] for target in panel["targets"]]
        if not references or len(set(references)) != len(references):
            found.append(f"queries of {panel['title']}")
        if panel["type"] not in ("stat", "timeseries"):
            found.append(f"type of {panel['title']}")
    known = {variable["name"] for variable in dashboard["templating"]["list"]}
    used = set(re.findall(r"\$\{?([a-z]\w*)", json.dumps(dashboard)))
    if used != known:
        found.append(f"variables: {used ^ known}")
    if not all(re.search(r'job=("\$job|~"\$shards)"', each) for each in expressions_of(dashboard)):
        found.append("an expression looks at all clusters")
    return found


def test_grafana_can_take_the_dashboard():
    assert complaints(json.loads(DASHBOARD.read_text())) == []


def change(dashboard, *path, to):
    for step in path[:-1]:
        dashboard = dashboard[step]
    dashboard[path[-1]] = to


@pytest.mark.parametrize(
    "path, to, word",
    [
        (("uid",), "kvd", "uid"),
        (("panels", 0, "id"), 2, "share"),
        (("panels", 0, "gridPos", "w"), 25, "leaves"),
        (("panels", 0, "gridPos", "h"), 5, "overlap"),
        (("panels", 0, "targets"), [], "queries"),
        (("panels", 0, "type"), "graph", "type"),
        (("templating", "list"), [], "variables"),
        (("panels", 0, "targets", 0, "expr"), "kvd_leader", "all clusters"),
    ],
)
def test_mistakes_are_found(path, to, word):
    dashboard = copy.deepcopy(json.loads(DASHBOARD.read_text()))
    change(dashboard, *path, to=to)
    assert any(word in complaint for complaint in complaints(dashboard))
