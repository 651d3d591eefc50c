"""The ledgers of the clients, and their checks.

A ledger is a file with one entry a line: a word, then its arguments. The client appends what the
cluster has answered. The test appends marks, which say what the client may lose:

    SAVED    everything above is in a backup, or on the node that will survive
    LOST     the cluster is gone, and with it any of the writes since SAVED
    EVICTED  the store was full, so a cache may lack everything above
    SETTLED  the step has ended, and all clients work again

A client has one request in progress. So its first entry after a mark may be older than the mark.
"""

import collections

SAVED, LOST, EVICTED, SETTLED = "SAVED", "LOST", "EVICTED", "SETTLED"


class Ledger:
    def __init__(self, path):
        self.path = path
        path.touch()

    def mark(self, word):
        with open(self.path, "a") as file:
            print(word, file=file)

    def entries(self):
        """Returns the words of each complete line."""
        return [line.split() for line in self.path.read_text().split("\n")[:-1] if line]

    def count(self, word):
        return sum(entry[0] == word for entry in self.entries())

    def last(self, *words):
        """Returns the last argument of the newest entry with one of the words, or None."""
        return next((entry[-1] for entry in reversed(self.entries()) if entry[0] in words), None)


def check_counter(entries):
    """Checks that each addition of 1 was applied once.

    Entries: `acknowledged SUM`, `refused WHY`, `unknown WHY`."""
    last = saved = unknown = 0
    chances_to_fall = 0
    for word, *arguments in entries:
        if word == SAVED:
            saved = last
        elif word == LOST:
            chances_to_fall = 2
        elif word == "unknown":
            unknown += 1
        elif word == "acknowledged":
            total = int(arguments[0])
            assert total <= last + unknown + 1, f"an addition was repeated: {last}, then {total}"
            least = saved if chances_to_fall else last
            assert total > least, f"an addition was lost: {least}, then {total}"
            chances_to_fall = max(chances_to_fall - 1, 0) if total > last else 0
            last, unknown = total, 0


def check_items(entries, stored, is_cache=False):
    """Checks that each acknowledged item is stored once, and that no refused item is.

    Entries: `acknowledged N`, `refused N WHY`, `unknown N WHY`, where N counts from 1.
    stored: the numbers in the cluster, read after the entries."""
    last = saved = 0
    outcomes, given_up = collections.defaultdict(set), set()
    for word, *arguments in entries:
        if word == SAVED:
            saved = last
        elif word == LOST:
            given_up.update(range(saved + 1, last + 2))
        elif word == EVICTED and is_cache:
            given_up.update(range(1, last + 2))
        elif word in ("acknowledged", "refused", "unknown"):
            last = int(arguments[0])
            outcomes[word].add(last)
    lost = outcomes["acknowledged"] - given_up - set(stored)
    assert not lost, f"acknowledged items were lost: {sorted(lost)}"
    applied = outcomes["refused"] & set(stored)
    assert not applied, f"refused items are stored: {sorted(applied)}"
    repeated = [number for number, count in collections.Counter(stored).items() if count > 1]
    assert not repeated, f"items were repeated: {repeated}"


def check_records(entries, stored):
    """Checks that a stream had one record for each stored item, and none for a refused item.

    Entries: those of check_items, and `record N`."""
    def numbers(word):
        return [int(entry[1]) for entry in entries if entry[0] == word]

    recorded = numbers("record")
    assert len(recorded) == len(set(recorded)), "a record was repeated"
    due = set(stored) & set(numbers("acknowledged")) & set(range(max(recorded, default=0)))
    assert due <= set(recorded), f"items have no record: {sorted(due - set(recorded))}"
    refused = set(recorded) & set(numbers("refused"))
    assert not refused, f"refused items have a record: {sorted(refused)}"


def check_watch(entries):
    """Checks that a watch of one key had each event once, and that it ended with its cluster.

    Entries: `read REVISION VERSION VALUE` begins a watch; `event REVISION VERSION VALUE`."""
    revision = version = 0
    must_read = False
    for word, *arguments in entries:
        if word == LOST:
            must_read = True
        elif word == SETTLED:
            assert not must_read, "the watch has outlived its cluster"
        elif word == "read":
            assert int(arguments[0]) >= revision, f"a read went back from revision {revision}"
            revision, version, must_read = int(arguments[0]), int(arguments[1]), False
        elif word == "event":
            assert int(arguments[0]) > revision, f"an event was repeated after revision {revision}"
            assert int(arguments[1]) == version + 1, f"an event was lost after revision {revision}"
            revision, version = int(arguments[0]), version + 1


def check_values(entries, written):
    """Checks that a service got only values of the list, in its order. Entries: `value VALUE`."""
    position = 0
    for word, *arguments in entries:
        if word == "value":
            value = " ".join(arguments)
            assert value in written[position:], f"{value!r} does not follow {written[position]!r}"
            position = written.index(value, position)


def check_lock(entries):
    """Checks that fencing tokens rise, and that a lock is lost only with its cluster.

    Entries: `acquired TOKEN`, `holds TOKEN`, `lost TOKEN`."""
    token, may_lose = 0, False
    for word, *arguments in entries:
        if word in (LOST, SETTLED):
            may_lose = word == LOST
        elif word == "acquired":
            assert int(arguments[0]) > token, f"the token {arguments[0]} is not above {token}"
            token = int(arguments[0])
        elif word == "lost":
            assert may_lose, f"the lock with the token {token} was taken from its holder"
