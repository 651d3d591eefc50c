"""The cases of etcd: each method that works on keys, and each operation at each place of a Txn."""

import functools
from collections.abc import Callable, Iterator

import etcdapi
import grpc
from kvcluster import MIB

from whole.judge import LOWERED, Answer, Case

LEASE = 7
COUNT = 120
SOME = {"key": b"k", "range_end": b"l"}
BIG = b"v" * 70_000
OPERATIONS = {"Range": "request_range", "Put": "request_put",
              "DeleteRange": "request_delete_range", "Txn": "request_txn"}
VICTIM = {"request_delete_range": {"key": b"victim"}}
ALL = {"request_delete_range": SOME}
PLACES: dict[str, Callable[[dict], dict]] = {
    "first in Txn": lambda operation: {"success": [operation, VICTIM]},
    "last in Txn": lambda operation: {"success": [VICTIM, operation]},
    "before a deletion of its keys": lambda operation: {"success": [operation, ALL]},
    "in a nested Txn": lambda operation: {
        "compare": [{"key": b"absent", "result": "GREATER"}],
        "failure": [VICTIM, {"request_txn": {"success": [operation]}}],
    },
}
CALLS = [
    ("Range", SOME),
    ("Range", {**SOME, "limit": COUNT - 1}),
    ("Range", {**SOME, "limit": 3}),
    ("Range", {**SOME, "keys_only": True}),
    ("Range", {**SOME, "count_only": True}),
    ("Range", {**SOME, "min_mod_revision": 1, "limit": COUNT}),
    ("Range", {**SOME, "sort_target": "VALUE", "sort_order": "DESCEND"}),
    ("Range", {**SOME, "sort_target": "VALUE", "limit": COUNT - 1}),
    ("Range", {"key": b"large"}),
    ("Range", {"key": b"x" * 5000}),
    ("Put", {"key": b"new", "value": BIG}),
    ("Put", {"key": b"large", "value": b"v", "prev_kv": True}),
    ("Put", {"key": b"x" * 5000}),
    ("DeleteRange", SOME),
    ("DeleteRange", {**SOME, "prev_kv": True}),
    ("DeleteRange", {"key": b"large", "prev_kv": True}),
    ("Txn", {"success": [{"request_put": {"key": b"n%d" % i}} for i in range(COUNT)]}),
    ("Txn", {"success": [{"request_range": {"key": b"k%d" % i}} for i in range(COUNT)]}),
    ("Txn", {"compare": [{**SOME, "result": "GREATER"}]}),
    ("LeaseRevoke", {"ID": LEASE}),
    ("LeaseTimeToLive", {"ID": LEASE, "keys": True}),
    ("Lock", {"name": b"x" * 5000, "lease": LEASE}),
    ("Unlock", {"key": b"x" * 5000}),
    ("Campaign", {"name": b"e", "lease": LEASE, "value": BIG}),
    ("Proclaim", {"leader": {"name": b"k", "key": b"k0", "lease": LEASE}, "value": BIG}),
    ("Resign", {"leader": {"name": b"k", "key": b"x" * 5000, "lease": LEASE}}),
]
# The methods of the services of keys, leases, locks and elections that change no key.
OTHERS = "RangeStream Compact LeaseGrant LeaseKeepAlive LeaseLeases Leader Observe".split()
# They differ between two correct servers.
NOT_COMPARED = {"header", "create_revision", "mod_revision", "version", "rev", "TTL"}


def content_of(message) -> list:
    found = []
    for field, value in message.ListFields():
        values = list(value) if field.label == field.LABEL_REPEATED else [value]
        if field.name not in NOT_COMPARED:
            found.append((field.name, [content_of(one) for one in values]
                          if field.message_type else sorted(values)))
    return found


def send(client: etcdapi.Etcd, method: str, fields: dict) -> Answer:
    try:
        return Answer(content_of(getattr(client, method)(**fields)), False)
    except grpc.RpcError as error:
        assert error.code() not in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)
        return Answer(error.code(), True)


def fill(client: etcdapi.Etcd, value_bytes: int = 600) -> None:
    client.DeleteRange(key=b"\0", range_end=b"\0")
    if client.LeaseTimeToLive(ID=LEASE).TTL < 0:
        client.LeaseGrant(ID=LEASE, TTL=100_000)
    puts = [{"key": b"k%d" % i, "value": b"%0*d" % (value_bytes, i), "lease": LEASE}
            for i in range(COUNT)]
    puts += [{"key": b"victim"}, {"key": b"large", "value": BIG}]
    together = MIB // value_bytes
    for at in range(0, len(puts), together):
        client.Txn(success=[{"request_put": put} for put in puts[at : at + together]])


def cases_of(ours, theirs, limit: str, call: tuple[str, dict], restore=fill) -> Iterator[Case]:
    def ask_peer(method: str, fields: dict) -> list[Answer]:
        answer = send(theirs, method, fields)
        restore(theirs)
        return [answer]

    method, fields = call
    sent = {"alone": call}
    if method in OPERATIONS:
        sent |= {at: ("Txn", around({OPERATIONS[method]: fields})) for at, around in PLACES.items()}
    for place, request in sent.items():
        name = f"{method} {fields!r:.80}"
        yield Case(name, limit, place, functools.partial(send, ours, *request),
                   functools.partial(restore, ours), functools.partial(ask_peer, *request),
                   (method, id(fields), place) if limit in LOWERED else None)


def lowered(ours: etcdapi.Etcd, theirs: etcdapi.Etcd) -> Iterator[Case]:
    services = "etcdserverpb.KV", "etcdserverpb.Lease", "v3lockpb.Lock", "v3electionpb.Election"
    methods = {method for service in services for method in etcdapi.SERVICES[service].split()}
    assert {method for method, _ in CALLS} | set(OTHERS) == methods
    assert set(etcdapi.pb.RequestOp.DESCRIPTOR.fields_by_name) == set(OPERATIONS.values())
    for client in ours, theirs:
        fill(client)
    for limit in LOWERED:
        for call in CALLS:
            yield from cases_of(ours, theirs, limit, call)


def fixed(ours: etcdapi.Etcd, theirs: etcdapi.Etcd) -> Iterator[Case]:
    deep: dict = {"success": [VICTIM]}
    for _ in range(4):
        deep = {"success": [{"request_txn": deep}]}
    for client in ours, theirs:
        fill(client)
    reads = [{"request_range": {"key": b"%d" % i}} for i in range(4097)]
    for limit, call in [
        ("key", ("Put", {"key": b"x" * 32777})),
        ("value", ("Put", {"key": b"large", "value": b"v" * (2 * MIB)})),
        ("operations", ("Txn", deep)),
        ("operations", ("Txn", {"success": reads})),
    ]:
        yield from cases_of(ours, theirs, limit, call)


def large(ours: etcdapi.Etcd, theirs: etcdapi.Etcd) -> Iterator[Case]:
    def fill_many(client: etcdapi.Etcd) -> None:
        fill(client)
        for at in range(0, 101_000, 1000):
            client.Txn(success=[{"request_put": {"key": b"k%d." % (at + i)}} for i in range(1000)])

    fill_large = functools.partial(fill, value_bytes=150_000)
    puts = [{"request_put": {"key": b"n%d" % i, "value": b"v" * MIB}} for i in range(17)]
    for limit, call, restore in [
        ("request", ("Txn", {"success": puts}), fill),
        ("response", ("Range", SOME), fill_large),
        ("response", ("DeleteRange", {**SOME, "prev_kv": True}), fill_large),
        ("keys", ("Range", {**SOME, "keys_only": True}), fill_many),
    ]:
        for client in ours, theirs:
            restore(client)
        yield from cases_of(ours, theirs, limit, call, restore)
