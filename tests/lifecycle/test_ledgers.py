"""Negative controls: each check accepts a correct ledger, and refuses it with one fault."""

import functools

import pytest

import ledgers

COUNTER = ledgers.check_counter, (
    "acknowledged 1, unknown why, acknowledged 3, refused why, acknowledged 4, SAVED, "
    "acknowledged 5, LOST, acknowledged 6, unknown why, acknowledged 5, acknowledged 6, SETTLED")
ITEMS = functools.partial(ledgers.check_items, stored=[1, 2, 8]), (
    "acknowledged 1, unknown 2, unknown 3, refused 4, SAVED, acknowledged 5, LOST, "
    "acknowledged 6, refused 7, acknowledged 8, EVICTED")
CACHE = functools.partial(ledgers.check_items, stored=[4], is_cache=True), (
    "acknowledged 1, EVICTED, acknowledged 2, refused 3, acknowledged 4")
RECORDS = functools.partial(ledgers.check_records, stored=[1, 4, 5]), (
    "acknowledged 1, record 1, refused 2, acknowledged 3, LOST, record 4, acknowledged 5")
WATCH = ledgers.check_watch, (
    "read 5 1 a, event 7 2 b, event 9 3 c, LOST, read 900 2 b, SETTLED")
VALUES = functools.partial(ledgers.check_values, written=["a", "b", "c", "b", "d"]), (
    "value a, value c, value b, value b, value d")
LOCK = ledgers.check_lock, "acquired 5, acquired 7, LOST, lost 7, acquired 900, SETTLED"


def entries(text):
    return [entry.split() for entry in text.split(", ")]


@pytest.mark.parametrize("correct, old, new, complaint", [
    (COUNTER, "1, unknown", "1, refused", "repeated: 1, then 3"),
    (COUNTER, "acknowledged 4", "acknowledged 5", "repeated: 3, then 5"),
    (COUNTER, "acknowledged 4", "acknowledged 3", "lost: 3, then 3"),
    (COUNTER, "LOST, ", "", "lost: 6, then 5"),
    (COUNTER, "LOST, acknowledged 6", "LOST, acknowledged 7", "repeated: 5, then 7"),
    (COUNTER, "why, acknowledged 5", "why, acknowledged 4", "lost: 4, then 4"),
    (COUNTER, "6, SETTLED", "5, SETTLED", "lost: 5, then 5"),
    (ITEMS, "unknown 3", "acknowledged 3", r"lost: \[3\]"),
    (ITEMS, "refused 7", "acknowledged 7", r"lost: \[7\]"),
    (ITEMS, "LOST, ", "", r"lost: \[5, 6\]"),
    (ITEMS, "unknown 2", "refused 2", r"stored: \[2\]"),
    (CACHE, "EVICTED, ", "", r"lost: \[1, 2\]"),
    (CACHE, "refused 3", "acknowledged 3", r"lost: \[3\]"),
    (RECORDS, "record 1, ", "", r"no record: \[1\]"),
    (RECORDS, "record 4", "record 1", "repeated"),
    (RECORDS, "record 4", "record 2", r"have a record: \[2\]"),
    (WATCH, "event 7 2 b, ", "", "lost after revision 5"),
    (WATCH, "event 9 3 c", "event 7 2 b", "repeated after revision 7"),
    (WATCH, "read 900 2 b", "event 900 4 d", "outlived"),
    (WATCH, "read 900", "read 7", "went back"),
    (VALUES, "value d", "value a", "'a' does not follow 'b'"),
    (VALUES, "value d", "value", "'' does not follow 'b'"),
    (LOCK, "acquired 900", "acquired 7", "not above 7"),
    (LOCK, "LOST, ", "", "token 7 was taken"),
    (LOCK, "SETTLED", "SETTLED, lost 900", "token 900 was taken"),
])
def test_a_fault_is_found(correct, old, new, complaint):
    check, text = correct
    check(entries(text))
    with pytest.raises(AssertionError, match=complaint):
        check(entries(text.replace(old, new)))


def test_a_repeated_item_is_found():
    with pytest.raises(AssertionError, match=r"repeated: \[1\]"):
        ledgers.check_items(entries("acknowledged 1"), [1, 1])
