"""The cases of kv.proto: each command that a transaction may have, and the limits of a cluster."""

import functools
import re
from collections.abc import Callable, Iterator

from kvcluster import ROOT, kv
from work import kvd_cases

from whole import of_redis
from whole.judge import CHANNEL, LOWERED, Answer, Case, Judge

DELETE = {"delete": {"ranges": [{"start": b"victim"}]}}
PUBLISH = {"publish": {"topic": CHANNEL.encode(), "payload": b"m"}}
PLACES: dict[str, Callable[[dict], dict]] = {
    "alone": lambda request: request,
    "first in Txn": lambda request: {"txn": {"then": [request, DELETE, PUBLISH]}},
    "last in Txn": lambda request: {"txn": {"then": [DELETE, PUBLISH, request]}},
    "in a nested Txn": lambda request: {"txn": {"then": [DELETE, {"txn": {"then": [request]}}]}},
}


def lengths_of(message) -> list[int] | None:
    """Returns the lengths of all lists. None: a list is a page, and its reply says so."""
    lengths = []
    for field, value in message.ListFields():
        if field.name in ("more", "next", "key_history"):  # the versions grow with each case
            return None
        values = list(value) if field.label == field.LABEL_REPEATED else [value]
        inner = [lengths_of(one) for one in values] if field.message_type else []
        if None in inner:
            return None
        lengths += [len(values)] * (field.label == field.LABEL_REPEATED) + sum(inner, [])
    return lengths


class Lengths(tuple):
    """Of a reply's lists. A page stands for any of them: its client asks for the rest."""

    def __eq__(self, other: object) -> bool:
        return None in (self[0], other[0]) or self[0] == other[0]


def send(judge: Judge, request: dict) -> Answer:
    reply = judge.client.call(deadline_ms=60000, **request)
    return Answer((reply.code, Lengths([lengths_of(reply)])), reply.code != kv.OK)


def shortened(value: object) -> object:
    """Returns the fields of a case of kvd_cases with sizes that only the lowered limits refuse."""
    if isinstance(value, dict):
        return {name: shortened(one) for name, one in value.items()}
    if isinstance(value, list):
        return [shortened(one) for one in value[: 2 * of_redis.COUNT]]
    if value == kvd_cases.BIG:
        return of_redis.SMALL_WORDS["BIG"]
    return 900 if value in (9000, 99000) else value


def lowered(judge: Judge, keys: of_redis.Server, is_drawn: Callable[[str], bool]) -> Iterator[Case]:
    table = (ROOT / "proto/commands.h").read_text().replace("\\\n", "")
    rows = set(re.findall(r"X\((\w+),[^)]*KV_IN_TXN", table))
    # each_alone is the caller's wish that an operation fails alone.
    cases = [
        (name, shortened(fields))
        for name, fields in kvd_cases.kvd(of_redis.COUNT)
        if name in rows and not {"stream", "each_alone"} & set(fields)
    ]
    assert len(rows) > 50 and {name for name, _ in cases} == rows
    for number, (name, fields) in enumerate(cases):
        is_wide = name in ("delete", "put_many", "database_swap") or "script" in name
        is_wide = is_wide or "library" in name
        named = [fields.get("key", b"list").decode(), "new", "stream", "victim"]
        restore = keys.fill if is_wide else functools.partial(keys.restore, (*set(named),))
        for limit in LOWERED:
            for place in (place for place in PLACES if is_drawn(name)):
                sender = functools.partial(send, judge, PLACES[place]({name: fields}))
                yield Case(f"{name} {list(fields)}", limit, place, sender, restore,
                           key=(number, place))


def nested(levels: int) -> dict:
    return {"txn": {"then": [DELETE, nested(levels - 1)]}} if levels else PUBLISH


def fixed(judge: Judge, keys: of_redis.Server) -> Iterator[Case]:
    yield Case("nesting", "nesting", "alone", functools.partial(send, judge, nested(5)), keys.fill)
    limiter = {"key": b"new", "rate": 1, "period_ms": 1, "burst": 1}
    for limit, request in [
        ("topic", {"publish": {"topic": b"t" * 4097}}),
        ("limiter", {"limiter_acquire": {**limiter, "rate": 1_000_000_001}}),
    ]:
        for place, around in PLACES.items():
            sender = functools.partial(send, judge, around(request))
            yield Case(limit, limit, place, sender, keys.fill)


def grants(count: int, prefix: bytes = b"") -> dict:
    ranges = [{"start": prefix + b"%d" % i, "special": "PREFIX"} for i in range(count)]
    return {"grant": [{"range": each, "read": True} for each in ranges]}


def each(count: int, name: str, fields: Callable[[int], dict]) -> list[dict]:
    return [{name: fields(i)} for i in range(count)]


def setting(name: str, value: int) -> dict:
    return {"config_set": {"name": name, "value": value}}


LISTS = "lease_list user_list role_list quota_list protect_list".split()


def lists_of(judge: Judge) -> list[object]:
    """Returns what a cluster stores beside keys."""
    lists = [getattr(judge.ask(**{name: {}}), name) for name in LISTS]
    status = judge.status()  # after the reads, for which the node has applied all writes
    return [status.sessions, status.topics, status.topic_messages, *lists]


def of_cluster() -> dict[str, list[dict]]:
    """For each limit: requests that reach it, and a last one that exceeds it."""
    user = {"name": "u", "no_password": True}
    roles = [f"r{i}" for i in range(33)]
    return {
        "leases": [setting("lease-limit", 1), *each(2, "lease_grant", lambda i: {"ttl_ms": 10**6})],
        "sessions": [setting("session-limit", 1), *each(2, "session_open", lambda i: {})],
        "topics": [
            setting("topic-limit", 1),
            *each(2, "publish", lambda i: {"topic": b"t%d" % i}),
        ],
        "roles": each(1001, "role_set", lambda i: {"name": f"r{i}"}),
        "roles of a user": [
            *each(33, "role_set", lambda i: {"name": roles[i]}),
            {"user_set": {**user, "grants": grants(1), "add_roles": roles}},
        ],
        "grants": [{"user_set": {**user, "grants": grants(257)}}],
        "name of a user": [{"user_set": {**user, "name": "u" * 129}}],
        "prefix of a grant": [{"user_set": {**user, "grants": grants(1, b"p" * 5000)}}],
        "users": each(10001, "user_set", lambda i: {**user, "name": f"u{i}"}),
        "quotas": each(1025, "quota_set", lambda i: {"quota": {"prefix": b"%d" % i, "keys": 9}}),
        "protected prefixes": each(1025, "protect", lambda i: {"prefix": b"%04d" % i}),
        "stored scripts": each(10001, "script_load", lambda i: {"text": b"return %d" % i}),
    }
