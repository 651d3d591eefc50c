"""The pages and workflows that describe a release agree with the tests."""

import re
import subprocess

import yaml

import newest
import released
from kvcluster import ROOT

WORKFLOWS = ROOT / ".github" / "workflows"
RELEASES = {release.name for release in released.ALL}


def test_the_changelog_names_the_tested_releases():
    text = (ROOT / "CHANGELOG.md").read_text()
    assert set(re.findall(r"^## ([\d.]+)$", text, re.M)) == RELEASES


def test_the_readme_names_the_tested_releases():
    assert set(re.findall(r"(?<![\d.])0\.\d+\.\d+", (ROOT / "README.md").read_text())) == RELEASES


def test_actionlint_accepts_the_workflows():
    subprocess.run([newest.program("actionlint", version="1.7"), *WORKFLOWS.iterdir()], cwd=ROOT,
                   check=True)


def test_the_jobs_of_the_workflow_run_each_label_of_ci_once():
    labels = re.search(r"ctest_labels=\((.*)\)", (ROOT / "tests" / "run").read_text())[1].split()
    wanted = {*labels, "format", "lint"} - {"slow", "heavy", "roots", "packages"}
    job = yaml.safe_load((WORKFLOWS / "ci.yml").read_text())["jobs"]["ci"]
    named = [word for row in job["strategy"]["matrix"]["include"]
             for word in row["labels"].split()[1::2]]
    assert sorted(named) == sorted(wanted)


def test_the_nightly_workflow_runs_each_part():
    parts = re.search(r"all_parts=\((.*)\)", (ROOT / ".ci" / "nightly").read_text())[1].split()
    job = yaml.safe_load((WORKFLOWS / "nightly.yml").read_text())["jobs"]["nightly"]
    assert {part.split("=")[0] for part in job["strategy"]["matrix"]["part"]} == set(parts)


def test_the_manual_is_short():
    texts = {page: page.read_text() for page in ROOT.glob("docs/**/*.md")}
    assert [page for page, text in texts.items() if len(text.splitlines()) > 320] == []
    assert sum(len(text.split()) for text in texts.values()) <= 157000
