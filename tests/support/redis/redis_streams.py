"""Random commands for streams, as in redis_types.py, and what may differ in their answers."""

import random

from redis_types import Words, odd
from resp import decode, parts

MAX = 2**64 - 1
GROUPS = ["g", "h", ""]
CONSUMERS = ["ada", "bob", ""]
NO_IDS = ["x", "1-", "-1", "1-1-1", "", "1-*", f"{MAX + 1}", f"1-{MAX + 1}", "(", "(-", "1.5"]


class Streams:
    """Draws commands whose ids lie near those that were added last, so that commands meet.

    No command takes an id from the clock, or depends on an idle time.
    """

    def __init__(self, r: random.Random) -> None:
        self.r = r
        self.top = 1

    def key(self) -> str:
        return self.r.choice(["s:0"] * 12 + ["s:1"] * 5 + ["s:\r\n", "none", "fixed:list"])

    def group(self) -> str:
        return self.r.choice(GROUPS + ["g"] * 4)

    def consumer(self) -> str:
        return self.r.choice(CONSUMERS)

    def id(self) -> str:
        ms = max(self.top - self.r.choice([0, 0, 1, 1, 2, 3, 5, 8, 30]), 0)
        return self.r.choice([f"{ms}", f"{ms}-0", f"{ms}-0", f"{ms}-1", f"0{ms}-00"])

    def ids(self) -> list[str]:
        return [self.id() for _ in range(self.r.randint(1, 4))]

    def bound(self, end: str) -> str | int:
        usual = [end, end, self.id(), "(" + self.id()]
        return odd(self.r, usual, [*NO_IDS, "-", "+", "(0-0", f"({MAX}-{MAX}", f"({MAX}", "(0"])

    def maybe(self, *words: str | int) -> Words:
        return list(words) if self.r.random() < 0.35 else []

    def trim(self) -> Words:
        """`~` only where neither server has 100 entries to delete."""
        r = self.r
        return r.choice([
            ["MAXLEN", *self.maybe("="), odd(r, [20, 10, 5], [0, -1, "x"])],
            ["minid", *self.maybe("="), odd(r, [max(self.top - 10, 0)], ["x", "-", self.top + 1])],
            ["MAXLEN", "~", 1000, *self.maybe("LIMIT", odd(r, [0, 5], [-1, "x"]))],
            r.choice([["LIMIT", 0], ["LIMIT", 1], ["MAXLEN", 9, "LIMIT", 1], ["MAXLEN", "~"],
                      ["MAXLEN", 9, "MINID", 1], ["MAXLEN"]])])

    def add(self) -> list[Words]:
        r = self.r
        self.top += r.choice([0, 1, 1])
        new = odd(r, [self.top, f"{self.top}-1", f"{self.top}-*"], ["0", "0-*", "x", "-*", "1-1-*"])
        pairs = r.choices(["a", "", "x y", "\r\n", "7"], k=r.choice([2, 2, 2, 2, 4, 6, 3]))
        trim = self.trim() if r.random() < 0.15 else []
        return [["XADD", self.key(), *self.maybe("NOMKSTREAM"), *trim, new, *pairs]]

    def change(self) -> list[Words]:
        r, k = self.r, self.key()
        return [r.choice([
            ["XTRIM", k, *self.trim(), *r.choice([[], [], [], ["x"]])],
            ["XDEL", k, *self.ids()],
            ["XSETID", k, odd(r, [f"{self.top}-5"], ["x", "$"]),
             *self.maybe("ENTRIESADDED", odd(r, [5000], [0, -1, "x"])),
             *self.maybe("MAXDELETEDID", odd(r, [self.id()], [self.top + 9, "x"])),
             *r.choice([[], [], [], ["x"]])],
            r.choice([["TYPE", k], ["XLEN", k], ["OBJECT", "ENCODING", k.replace("fixed", "s")],
                      ["DEL", "s:1"], ["COPY", "s:0", "s:1", "REPLACE"]])])]

    def read(self) -> list[Words]:
        r = self.r
        count = self.maybe("COUNT", odd(r, [1, 2, 100], [0, -1, "x"]))
        keys = list(dict.fromkeys(self.key() for _ in range(r.randint(1, 3))))
        after = [odd(r, [self.id(), "0", "$"], [">", "x", "-"]) for _ in keys]
        return [r.choice([
            ["XRANGE", self.key(), self.bound("-"), self.bound("+"), *count],
            ["XREVRANGE", self.key(), self.bound("+"), self.bound("-"), *count,
             *r.choice([[], [], [], ["COUNT"]])],
            ["XREAD", *count, *self.maybe("BLOCK", odd(r, [1], [-1, "x"])),
             *r.choice([[]] * 9 + [["NOACK"], ["GROUP", "g", "c"], ["x"]]),
             "STREAMS", *keys, *after, *r.choice([[]] * 9 + [["odd"]])],
            ["XINFO", "STREAM", self.key(),
             *r.choice([[], ["FULL"], ["full", *count], ["FULL", "x"], ["x"]])]])]

    def groups(self) -> list[Words]:
        """Consumers are made with their group: redis 7.0 makes them later than 7.2 and kvd do."""
        r, k, g = self.r, self.key(), self.group()
        after = odd(r, [0, 0, "$", self.id()], ["x", "-"])
        read = self.maybe("ENTRIESREAD", odd(r, [0, 1], [-1, -2, "x"]))
        wrong = r.choice([[]] * 9 + [["x"]])
        consumers: list[Words] = [["XGROUP", "CREATECONSUMER", k, g, one] for one in CONSUMERS]
        create = ["XGROUP", "create", k.replace("none", "s:1"), g, after, *self.maybe("MKSTREAM")]
        return r.choice([
            [[*create, *read, *wrong], *[[*one[:2], create[2], *one[3:]] for one in consumers]],
            [[*create, *read, *wrong], *[[*one[:2], create[2], *one[3:]] for one in consumers]],
            [["XGROUP", "SETID", k, g, after, *read, *wrong]],
            [["XGROUP", "DELCONSUMER", k, g, self.consumer()], *consumers],
            [["XGROUP", r.choice(["DESTROY", "x"]), k, r.choice(GROUPS)]]])

    def deliver(self) -> list[Words]:
        r = self.r
        keys = list(dict.fromkeys(self.key() for _ in range(r.choice([1, 1, 2]))))
        after = [odd(r, [">", ">", ">", "0", self.id()], ["$", "x"]) for _ in keys]
        return [["XREADGROUP", "GROUP", self.group(), self.consumer(),
                 *self.maybe("COUNT", r.choice([0, 1, 2])), *r.choice([[]] * 5 + [["NOACK"]]),
                 *r.choice([[]] * 5 + [["BLOCK", 1]]), "STREAMS", *keys, *after]]

    def claim(self) -> list[Words]:
        r = self.r
        words = [self.key(), self.group(), self.consumer(), odd(r, [0], [-5, 10**13, "x"])]
        return [r.choice([
            ["XACK", *words[:2], *self.ids()],
            ["XCLAIM", *words, *self.ids(), *self.maybe("FORCE"), *self.maybe("JUSTID"),
             *self.maybe("RETRYCOUNT", odd(r, [0, 7], [-1, "x"])),
             *self.maybe(r.choice(["IDLE", "TIME"]), odd(r, [5000], [-1, "x"])),
             *r.choice([[]] * 6 + [["LASTID", self.id()], ["x"], ["IDLE"]])],
            ["XAUTOCLAIM", *words, self.bound("-"), *self.maybe("JUSTID"),
             *self.maybe("COUNT", odd(r, [1, 2], [0, "x", 2**62])),
             *r.choice([[]] * 9 + [["x"]])]])]

    def look(self) -> list[Words]:
        r, k, g = self.r, self.key(), self.group()
        idle = self.maybe("IDLE", odd(r, [0, 10**13], [-1, "x"]))
        return [r.choice([
            ["XPENDING", k, g],
            ["XPENDING", k, g, *idle, self.bound("-"), self.bound("+"),
             *r.choice([[1], [100], [100], [0], ["x"], []]), *self.maybe(self.consumer())],
            ["XINFO", "GROUPS", k],
            ["XINFO", "CONSUMERS", k, g]])]

    def draw(self) -> list[Words]:
        kinds = [self.add] * 3 + [self.deliver, self.claim] * 2
        return self.r.choice([*kinds, self.change, self.read, self.groups, self.look])()


# ---------------------------------------------------------------- what differs

# Times, and the shape of redis's memory.
NOT_COMPARED = {b"idle", b"inactive", b"seen-time", b"active-time", b"radix-tree-keys",
                b"radix-tree-nodes"}
SINCE_7_2 = {b"inactive", b"active-time"}
# After deletions each version has its own rules. test_redis_newest.py tests those of kvd.
ESTIMATES = {b"lag", b"entries-read"}


def without_time(pending: bytes) -> object:
    """A pending entry has its time before the number of deliveries."""
    head, elements = parts(pending)
    return head, elements[:-2], elements[-2][:1], elements[-1]


def of_info(answer: bytes, version: tuple[int, int]) -> object:
    head, elements = parts(answer)
    if not elements or elements[0] not in (b"$4\r\nname\r\n", b"$6\r\nlength\r\n"):
        return head, [of_info(element, version) for element in elements]
    pairs = []
    for name, value in zip(map(decode, elements[::2]), elements[1::2]):
        if name in SINCE_7_2 and version < (7, 2):
            continue
        if name in NOT_COMPARED:
            pairs.append((name, value[:1]))
        elif name in ESTIMATES:
            pairs.append((name, None))
        elif name == b"pending" and value[:1] == b"*":
            pairs.append((name, [without_time(one) for one in parts(value)[1]]))
        else:
            pairs.append((name, of_info(value, version) if name in (b"groups", b"consumers")
                          else value))
    return head[:1], pairs


def comparable(words: Words, answer: bytes, version: tuple[int, int]) -> object:
    """The answer without what depends on a clock, or on the version of redis."""
    if answer.startswith(b"-ERR Unbalanced"):
        return b"-ERR Unbalanced"  # 7.0, 7.2 and 8.0 each have their own words
    if words[0] == "XINFO":
        return of_info(answer, version)
    if words[0] == "XPENDING" and len(words) > 3 and answer[:1] == b"*":
        return [without_time(one) for one in parts(answer)[1]]
    return answer


def is_same(words: Words, theirs: bytes, ours: bytes, version: tuple[int, int]) -> bool:
    """Of two errors kvd tells the one in the words, redis sometimes that of the key."""
    of_key = (b"-WRONGTYPE", b"-NOGROUP", b"-ERR no such key", b"-ERR The XGROUP subcommand")
    return comparable(words, theirs, version) == comparable(words, ours, version) or \
        (theirs.startswith(of_key) and ours.startswith(b"-ERR") and not ours.startswith(of_key))
