"""Each invariant and guard that code or docs cite is defined once in docs/internals."""

import collections
import os
import pathlib
import re

ROOT = pathlib.Path(os.environ.get("KVD_SOURCE_DIR", pathlib.Path(__file__).parents[2]))

DEFINITION = re.compile(r"^- \*\*(?:Guard (\d+)|([A-Z]\d+))\*\*", re.MULTILINE)
GUARD = re.compile(r"\bguard[ -]0*(\d+)\b", re.IGNORECASE)
INVARIANT = re.compile(r"\b[ACEFKLMQRSTW]\d{1,2}\b")
COMMENT = re.compile(r"/\*.*?\*/", re.DOTALL)
LANGUAGES = ("C11", "C23")


def defined(root):
    """How often each number is defined."""
    pages = sorted((root / "docs" / "internals").rglob("*.md"))
    return collections.Counter(guard or invariant for page in pages
                               for guard, invariant in DEFINITION.findall(page.read_text()))


def cited(root):
    """(number, file) of each citation: of invariants in comments and pages, of guards anywhere."""
    for top in ("common", "tls", "proto", "raft", "server", "client", "tests", "docs"):
        for path in sorted((root / top).rglob("*")):
            if path.suffix not in (".c", ".h", ".md", ".patch", ".txt") or not path.is_file():
                continue
            text = path.read_text(errors="replace")
            name = path.relative_to(root).as_posix()
            prose = " ".join(COMMENT.findall(text)) if path.suffix in (".c", ".h") else text
            for number in GUARD.findall(text) + GUARD.findall(path.stem):
                yield number, name
            if path.suffix in (".c", ".h", ".md"):
                for number in INVARIANT.findall(prose):
                    if number not in LANGUAGES:
                        yield number, name


def check(root):
    numbers = defined(root)
    complaints = [f"{number} is defined {n} times" for number, n in numbers.items() if n > 1]
    return complaints + sorted({f"{name}: {number} is not defined in docs/internals"
                                for number, name in cited(root) if number not in numbers})


def test_each_citation_is_defined():
    assert len(defined(ROOT)) > 50
    assert check(ROOT) == []


def test_unknown_and_doubled_numbers_are_found(tmp_path):
    pages = tmp_path / "docs" / "internals"
    pages.mkdir(parents=True)
    (pages / "a.md").write_text("- **M1** One.\n- **M2** Two.\n- **Guard 3** Three.\n")
    (pages / "b.md").write_text("- **M2** Two again.\n")
    (tmp_path / "raft").mkdir()
    (tmp_path / "raft" / "a.c").write_text(
        '/* M1, C11, guard 3 */\nint M7;\n/* Keeps\n * M8. */\nf("guard-4-late");\n')
    assert check(tmp_path) == ["M2 is defined 2 times",
                               "raft/a.c: 4 is not defined in docs/internals",
                               "raft/a.c: M8 is not defined in docs/internals"]
