"""Every relative link in the documentation leads to a file, and to a heading if it names one.
Source files that are named without a link are there, too."""

import re
import subprocess

from kvcluster import ROOT
from manual import anchors

LINK = re.compile(r"\[[^\]]*\]\(([^)\s]+)\)")
SOURCE = re.compile(r"`([\w./-]+\.(?:c|h|py|patch|proto))`")
# protoc or the installation makes them.
MADE = {"kv.pb-c.h", "kv/kv.pb-c.h", "kv_pb2.py", "kv/status.h"}


def pages(root):
    return [*root.glob("*.md"), *root.glob("docs/**/*.md")]


def broken_links(root):
    broken = []
    for page in pages(root):
        for target in LINK.findall(page.read_text()):
            if "://" in target:
                continue
            path, _, anchor = target.partition("#")
            goal = page.parent / path if path else page
            if not goal.exists() or anchor and anchor not in anchors(goal):
                broken.append(f"{page.relative_to(root)}: {target}")
    return broken


def missing_sources(root):
    """A name may leave out the first folders of its path."""
    tops = "cmake", "common", "tls", "proto", "raft", "server", "client", "tests", "docs"
    paths = [f"/{path.relative_to(root).as_posix()}" for top in tops
             for path in (root / top).rglob("*.*")]
    return [f"{page.relative_to(root)}: {name}" for page in pages(root)
            for name in sorted(set(SOURCE.findall(page.read_text())) - MADE)
            if not any(path.endswith(f"/{name}") for path in paths)]


def test_links_lead_somewhere():
    assert (ROOT / "README.md").exists()
    assert broken_links(ROOT) == []


def test_links_lead_somewhere_in_the_debian_package(tmp_path):
    manual = tmp_path / "docs"
    subprocess.run(["cmake", f"-DDESTINATION={manual}", "-P", ROOT / "deploy/debian/docs.cmake"],
                   check=True)
    assert broken_links(tmp_path) == []
    assert "](../source/proto/kv.proto)" in (manual / "operations/upgrade.md").read_text()
    assert (manual / "guide/tour.md").read_text() == (ROOT / "docs/guide/tour.md").read_text()


def test_broken_link_is_found(tmp_path):
    (tmp_path / "docs").mkdir()
    (tmp_path / "docs" / "a.md").write_text(
        "# The `x`, or Y\n```sh\n# z\n```\n"
        "[b](b.md) [a](a.md#the-x-or-y) [web](https://example.org/x) [x](#the-x-or-y) [z](#z)")
    assert broken_links(tmp_path) == ["docs/a.md: b.md", "docs/a.md: #z"]


def test_named_sources_are_there():
    assert missing_sources(ROOT) == []


def test_missing_source_is_found(tmp_path):
    (tmp_path / "raft" / "wal").mkdir(parents=True)
    (tmp_path / "raft" / "wal" / "read.c").write_text("")
    (tmp_path / "a.md").write_text("`read.c`, `wal/read.c`, `raft/read.c`, `ead.c`, `kv.pb-c.h`")
    assert missing_sources(tmp_path) == ["a.md: ead.c", "a.md: raft/read.c"]
