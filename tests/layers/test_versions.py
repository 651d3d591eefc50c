"""What the released versions of the machine are made of: while such a version is active,
members of other releases must come to the same state. A limit, a default or the text of an
error is changed for later versions alone, and the old one stays in place.

Texts: in version 1 sessions keep the answers of writes for retries, errors too, and they are in the
state hash.
Limits and defaults: a log that is applied from its beginning meets today's.

    test_versions.py texts|limits ROOT    prints those of a tree
"""

import os
import pathlib
import re
import sys

import pytest

ROOT = pathlib.Path(os.environ.get("KVD_SOURCE_DIR", pathlib.Path(__file__).parents[2]))
FIXTURES = ROOT / "tests" / "fixtures"
FIRST = "a35bb3f"
COMMITS = [FIRST, "1e0d0cec", "7a33d8d1", "2c9bc3db"]

COMMENT = re.compile(r"/\*.*?\*/", re.S)
# What no client reads; among it the last words of a process, which leave no state behind.
OTHER = re.compile(r'#\s*include.*|(?:KV_REACHED|kv_assert_failed|kv_out_of_memory)\([^)]*\)|'
                   r'_Static_assert\((?:[^()]|\([^()]*\))*\)')
LITERAL = r'"(?:[^"\\]|\\.)*"'
TEXT = re.compile(rf'(?:{LITERAL}|PRI[a-z]\d+)(?:\s+(?:{LITERAL}|PRI[a-z]\d+))*')
DEFINITION = re.compile(r"#define (KV_\w+) ((?:.*\\\n)*.*)")
SETTING = re.compile(r'\{"([a-z-]+)",\s*offsetof\([^)]*\),\s*([^"]*),\s*"')
# A setting with a gate needs a later version (kv_settings_at, kv_settings_check).
GATED_SETTING = re.compile(r'\{"([a-z-]+)",\s*offsetof\([^}]*&\w+_gate\b')
# They bound memory and reads, which leave no trace in the state.
NO_STATE = {"KV_RECLAIM_PER_ENTRY", "KV_REPLY_MEMORY_BYTES_MAX", "KV_PROGRESS_MIN_MS",
            "KV_PROGRESS_MAX_MS", "KV_TOPIC_LOOKS_MAX", "KV_TOPIC_LAST_MAX", "KV_TOPIC_LIST_MAX"}


def sources_of_machine(root: pathlib.Path) -> dict[str, str]:
    """But for snapshots: their errors are for operators, and their limits for files."""
    machine = root / "server" / "machine"
    names = sorted(path.relative_to(machine).as_posix() for path in machine.rglob("*.[ch]"))
    names.append("../../common/text/quote.c")  # it cuts the names in the machine's errors
    return {name: COMMENT.sub("", (machine / name).read_text())
            for name in names if "snapshot" not in name}


def texts_of(source: str) -> set[str]:
    """Each text as one literal, with the macros of its numbers in between."""
    found = (" ".join(match.group().split()) for match in TEXT.finditer(OTHER.sub("", source)))
    return {re.sub(r'"\s*"', "", text) for text in found}


def texts(root: pathlib.Path) -> set[str]:
    found = (texts_of(source) for name, source in sources_of_machine(root).items()
             if name.endswith(".c"))
    return set().union(*found)


def limits(root: pathlib.Path) -> set[str]:
    """Limits that the machine names, and the default and bounds of each setting."""
    sources = sources_of_machine(root)
    named = set(re.findall(r"\bKV_\w+", "".join(sources.values()))) - NO_STATE
    defined = DEFINITION.findall(COMMENT.sub("", (root / "common" / "limits.h").read_text()))
    found = {f"{name} {' '.join(value.replace(chr(92), '').split())}"
             for name, value in defined if name in named}
    return found | {f"{name}: {' '.join(numbers.split())}"
                    for name, numbers in SETTING.findall("".join(sources.values()))}


def released(commit: str, name: str) -> set[str]:
    return set((FIXTURES / commit / name).read_text().splitlines())


# Of a field that is added to; today's function writes the same digits.
NUMBERS = {'"%" PRId64', '"%lld"'}
# Today's machine uses the limit under its first name.
SECOND_NAMES = {"KV_FLOOD_BYTES KV_COMMAND_WRITTEN_BYTES_MAX"}


def test_texts_stay():
    assert len(released(FIRST, "texts")) > 150
    assert released(FIRST, "texts") - texts(ROOT) - NUMBERS == set()


@pytest.mark.parametrize("commit", COMMITS)
def test_limits_and_defaults_stay(commit):
    assert len(released(commit, "limits")) > 70
    assert released(commit, "limits") - limits(ROOT) - SECOND_NAMES == set()


def test_a_new_setting_is_of_a_later_version():
    """Version 1 must refuse it, and snapshots must not have it."""
    gated = set(GATED_SETTING.findall("".join(sources_of_machine(ROOT).values())))
    assert "voters" in gated
    names = {line.split(":")[0] for line in limits(ROOT) if ":" in line}
    first = {line.split(":")[0] for line in released(FIRST, "limits") if ":" in line}
    assert names - gated == first, "a new setting: give it a gate in settings_table"


def test_a_changed_text_is_found():
    before = ('kv_error_set(e, KV_BUSY, "%zu pops\\" wait, " "or %" PRIu64\n   " do", n); '
              'KV_REACHED("x");')
    assert texts_of(before) == {'"%zu pops\\" wait, or %" PRIu64 " do"'}
    assert texts_of(before.replace("pops", "pop")) != texts_of(before)


if __name__ == "__main__":
    made = {"texts": texts, "limits": limits}[sys.argv[1]](pathlib.Path(sys.argv[2]))
    print("\n".join(sorted(made)))
