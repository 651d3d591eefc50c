"""One script of calls runs against etcd and kvd, and both give the same answers.

Both stores are new and get the same writes, so even their revisions are equal. KV_ETCD_BIN names
another etcd. KV_SEED=n replays one seed, and KV_SEEDS=n runs 1 to n. The functions named
`differs_*` are all accepted differences.
"""

import random

import grpc
from chance import seeds
import pytest
from google.protobuf import text_format

from etcdapi import Etcd, error_of, etcd_server, pb, types_of
from etcdctl import Etcdctl
from kvcluster import Cluster

# At most 12: etcd's sort leaves equal keys in their order only in such short lists.
KEYS = [b"a", b"a\0", b"a/1", b"a/2", b"a0", b"b", b"b/1", b"c", b"\0", b"\xff", b"\xff\xff"]
VALUES = [b"", b"0", b"1", b"10", b"x", b"\xff\0"]
LEASES = [1, 2, -3, 2**63 - 1]
CALLS = 300
EVERYTHING = {"key": b"\0", "range_end": b"\0"}
STATE_ERRORS = ("key not found", "lease not found", "has been compacted", "is a future revision")


def comparable(response):
    """Removes what depends on the server's identity, the clock, or an unspecified order."""
    if response.HasField("header"):
        header = response.header
        header.cluster_id, header.member_id = bool(header.cluster_id), bool(header.member_id)
        header.raft_term = bool(header.raft_term)
    if isinstance(response, pb.LeaseTimeToLiveResponse):
        response.keys.sort()
        response.TTL = (
            response.grantedTTL if 0 <= response.TTL <= response.grantedTTL else response.TTL
        )
    if isinstance(response, pb.LeaseLeasesResponse):
        response.leases.sort(key=lambda lease: lease.ID)
    return response


def outcome(client, method, request):
    try:
        return comparable(client.call(method, request))
    except grpc.RpcError as error:
        return error_of(error)


def differs_in_first_error(method, theirs, ours):
    """Releases of etcd look for the faults of a request in different orders."""
    return method in ("Put", "Txn") and all(
        isinstance(each, tuple) and each[1].endswith(STATE_ERRORS) for each in (theirs, ours)
    )


class Pair:
    def __init__(self, etcd, kvd):
        self.etcd, self.kvd = etcd, kvd
        self.version = tuple(int(part) for part in etcd.Status().version.split(".")[:2])
        self.revision = 1
        self.compacted = 0

    def call(self, method, request, has_one_fault=True):
        theirs, ours = outcome(self.etcd, method, request), outcome(self.kvd, method, request)
        if has_one_fault or not differs_in_first_error(method, theirs, ours):
            assert (
                ours == theirs
            ), f"{method} {text_format.MessageToString(request, as_one_line=True)[:2000]}"
        if not isinstance(theirs, tuple):
            self.revision = max(self.revision, theirs.header.revision)
            self.compacted = request.revision if method == "Compact" else self.compacted
        return ours

    def run(self, script):
        """Each line is a method and its request as text. NOW stands for the newest revision."""
        for line in filter(None, map(str.strip, script.replace("\\\n", "").splitlines())):
            method, _, text = line.partition(" ")
            for name, offset in ("NOW+1", 1), ("NOW-1", -1), ("NOW", 0):
                text = text.replace(name, str(self.revision + offset))
            self.call(method, text_format.Parse(text, types_of(method)[0]()))

    def clear(self):
        self.call("DeleteRange", pb.DeleteRangeRequest(**EVERYTHING))
        for lease in self.call("LeaseLeases", pb.LeaseLeasesRequest()).leases:
            self.call("LeaseRevoke", pb.LeaseRevokeRequest(ID=lease.ID))


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    folder = tmp_path_factory.mktemp("compare")
    with etcd_server(folder, "--max-txn-ops", "4096") as port, Cluster(folder, nodes=1) as cluster:
        with Etcd(port) as etcd, cluster.nodes[1].connect(Etcd) as kvd:
            yield Pair(etcd, kvd)


@pytest.fixture
def pair(servers):
    servers.clear()
    return servers


SCRIPTS = {
    "ranges": r"""
        Range key: "a"
        Range
        Put
        DeleteRange range_end: "z"
        Put key: "c" value: "1"
        Put key: "a" value: "3" prev_kv: true
        Put key: "b" value: "2"
        Put key: "a" value: "4" prev_kv: true
        Range key: "\0" range_end: "\0"
        Range key: "b" range_end: "\0" keys_only: true
        Range key: "b" range_end: "b"
        Range key: "c" range_end: "a"
        Range key: "a" limit: 1 serializable: true
        Range key: "a" range_end: "z" limit: 2
        Range key: "a" range_end: "z" limit: 3
        Range key: "a" range_end: "z" limit: -1
        Range key: "a" range_end: "z" limit: 9223372036854775806
        Range key: "a" range_end: "z" limit: 1 count_only: true min_mod_revision: NOW
        Range key: "a" range_end: "z" limit: 1 sort_target: CREATE
        Range key: "a" range_end: "z" limit: 1 sort_target: CREATE sort_order: ASCEND
        Range key: "a" range_end: "z" sort_target: VALUE sort_order: DESCEND keys_only: true
        Range key: "a" range_end: "z" min_mod_revision: NOW max_mod_revision: NOW-1
        Range key: "a" range_end: "z" min_create_revision: -1 max_mod_revision: -1
        Range key: "a" min_mod_revision: NOW+1
        Range key: "a" revision: NOW-1
        Range key: "a" revision: NOW+1
        Range key: "a" revision: -7
        DeleteRange key: "x"
        DeleteRange key: "c" range_end: "a"
        DeleteRange key: "b" range_end: "\0" prev_kv: true
        Range key: "a" range_end: "z" revision: NOW-1 limit: 1
        """,
    "puts": r"""
        LeaseGrant ID: 1 TTL: 600
        Put key: "a" ignore_value: true
        Put key: "a" ignore_lease: true
        Put key: "a" value: "1" ignore_value: true
        Put key: "a" lease: 1 ignore_lease: true
        Put key: "a" lease: 2
        Put key: "a" lease: 1 ignore_value: true
        Put key: "a" value: "1" lease: 1
        Put key: "a" lease: 2 ignore_value: true
        Put key: "a" value: "2" ignore_lease: true prev_kv: true
        Put key: "a" ignore_value: true ignore_lease: true prev_kv: true
        Put key: "a" ignore_value: true prev_kv: true
        Range key: "a"
        """,
    "transactions": r"""
        Txn
        Txn compare {}
        Txn success {}
        Txn failure { request_txn { success { request_put {} } } }
        Txn compare { key: "a" target: CREATE } success { request_range { key: "a" } } \
            success { request_put { key: "a" value: "1" } } success { request_range { key: "a" } }
        Txn compare { key: "a" target: MOD mod_revision: NOW-1 } \
            failure { request_range { key: "a" } }
        Txn compare { key: "a" target: VERSION value: "1" result: GREATER }
        Txn compare { key: "x" target: VALUE result: NOT_EQUAL value: "1" }
        Txn compare { key: "x" range_end: "z" target: VERSION result: GREATER }
        Txn compare { key: "x" range_end: "z" target: VERSION }
        Txn success { request_put { key: "n" } } \
            success { request_txn { compare { key: "n" version: 1 } \
            failure { request_range { key: "n" } } } }
        Txn success { request_put { key: "a" } } success { request_put { key: "a" } }
        Txn failure { request_put { key: "a" } } failure { request_delete_range { key: "a" } }
        Txn success { request_delete_range { key: "a" range_end: "c" } } \
            success { request_put { key: "b" } }
        Txn success { request_delete_range { key: "a" range_end: "b" } } \
            success { request_put { key: "b" } }
        Txn success { request_delete_range { key: "b" } } \
            success { request_delete_range { key: "b" } }
        Txn success { request_delete_range { key: "a" range_end: "\0" } } \
            success { request_put { key: "n" } }
        Txn success { request_put { key: "a" } } failure { request_put { key: "a" } }
        Txn success { request_txn { success { request_put { key: "a" } } \
            failure { request_put { key: "a" } } } }
        Txn success { request_txn { success { request_put { key: "a" } } \
            failure { request_delete_range { key: "a" } } } }
        Txn success { request_txn { failure { request_put { key: "a" } } } } \
            success { request_put { key: "a" } }
        Txn success { request_txn { success { request_put { key: "a" } } } } \
            success { request_txn { failure { request_put { key: "a" } } } }
        Txn success { request_put { key: "y" } } success { request_put { key: "z" lease: 9 } }
        Txn success { request_put { key: "y" } } \
            success { request_put { key: "z" ignore_value: true } }
        Txn success { request_put { key: "y" } } \
            success { request_range { key: "y" revision: NOW+1 } }
        Txn success { request_put { key: "a" value: "new" } } \
            success { request_range { key: "a" revision: NOW } }
        Range key: "\0" range_end: "\0"
        """,
    "compaction": r"""
        Put key: "a" value: "1"
        Put key: "a" value: "2"
        Compact revision: NOW+1
        Compact revision: NOW-1
        Compact revision: NOW-1
        Compact revision: 1
        Compact revision: -1
        Compact
        Range key: "a" revision: NOW-1
        Compact revision: NOW physical: true
        Range key: "a" revision: NOW-1
        Range key: "a" revision: NOW-1 count_only: true
        Txn success { request_range { key: "a" revision: NOW-1 } }
        Range key: "a" revision: NOW
        """,
    "leases": r"""
        LeaseGrant ID: 1 TTL: 600
        LeaseGrant ID: 1 TTL: 700
        LeaseGrant ID: -2 TTL: 9000000000
        LeaseGrant ID: 3 TTL: 9000000001
        Put key: "b" lease: 1
        Put key: "a" lease: 1
        Put key: "c" lease: -2
        LeaseTimeToLive ID: 1
        LeaseTimeToLive ID: 1 keys: true
        LeaseTimeToLive ID: 3 keys: true
        LeaseLeases
        LeaseRevoke ID: 1
        LeaseRevoke ID: 1
        LeaseRevoke
        Range key: "a" range_end: "z"
        """,
}


@pytest.mark.parametrize("name", SCRIPTS)
def test_fixed_calls(pair, name):
    pair.run(SCRIPTS[name])


def test_a_short_lease_is_raised_to_the_minimum(pair):
    for lease, ttl in enumerate((-5, 0, 1), 100):
        assert pair.call("LeaseGrant", pb.LeaseGrantRequest(ID=lease, TTL=ttl)).TTL == 2
        for client in pair.etcd, pair.kvd:
            outcome(client, "LeaseRevoke", pb.LeaseRevokeRequest(ID=lease))  # It may have expired.


def test_renewals(pair):
    pair.run("LeaseGrant ID: 1 TTL: 600")

    def renew(client):
        with client.stream("LeaseKeepAlive") as stream:
            for lease in 1, 2, 0, 1:
                stream.send(ID=lease)
            stream.half_close()
            return [(response.ID, response.TTL) for response in iter(stream.receive, None)]

    assert renew(pair.kvd) == renew(pair.etcd) == [(1, 600), (2, 0), (0, 0), (1, 600)]


def test_sizes(pair):
    read = pb.RequestOp(request_range={"key": b"a"})
    assert len(pair.call("Txn", pb.TxnRequest(success=[read] * 4096)).responses) == 4096
    pair.call("Txn", pb.TxnRequest(failure=[read] * 4097))
    pair.call(
        "Txn",
        pb.TxnRequest(
            compare=[{"key": b"a"}] * 4096, success=[{"request_txn": {"success": [read]}}]
        ),
    )
    assert pair.call("Put", pb.PutRequest(key=b"a", value=bytes(1_500_000))).header.revision
    assert pair.call("Put", pb.PutRequest(key=b"a", value=bytes(1_600_000))) == (
        3,
        "etcdserver: request is too large",
    )


def test_an_unknown_sort_option(pair):
    # etcd checks it from release 3.6 on.
    for request in pb.RangeRequest(key=b"a", sort_order=3), pb.RangeRequest(
        key=b"a", sort_target=5
    ):
        answer = (
            pair.call("Range", request)
            if pair.version >= (3, 6)
            else outcome(pair.kvd, "Range", request)
        )
        assert answer == (3, "etcdserver: invalid sort option")


class Dice(random.Random):
    """Draws requests over few keys, so that they meet."""

    def __init__(self, seed, pair):
        super().__init__(seed)
        self.pair = pair

    def rarely(self, value, usual=0, chance=0.15):
        return value if self.random() < chance else usual

    def revision(self):
        return self.pair.revision + self.randint(-12, 1)

    def past(self):
        return self.rarely(max(1, self.revision()))

    def keys(self, chance, endless=True):
        ends = [key for key in KEYS if endless or key != b"\0"] + [b"d"] * 4 + [b"\0"] * 4 * endless
        return {"key": self.choice(KEYS), "range_end": self.rarely(self.choice(ends), b"", chance)}

    def range(self):
        filters = {
            f"{end}_{kind}_revision": self.rarely(self.revision(), chance=0.08)
            for end in ("min", "max")
            for kind in ("mod", "create")
        }
        return pb.RangeRequest(
            **self.keys(0.85),
            **filters,
            limit=self.rarely(self.randint(1, 5), chance=0.5),
            revision=self.past(),
            sort_order=self.randrange(3),
            sort_target=self.randrange(5),
            keys_only=self.rarely(1),
            count_only=self.rarely(1),
            serializable=self.rarely(1),
        )

    def put(self):
        ignore_value, ignore_lease = self.rarely(1, chance=0.08), self.rarely(1, chance=0.08)
        return pb.PutRequest(
            key=self.choice(KEYS),
            value=b"" if ignore_value else self.choice(VALUES),
            lease=0 if ignore_lease else self.rarely(self.choice(LEASES)),
            prev_kv=self.randrange(2),
            ignore_value=ignore_value,
            ignore_lease=ignore_lease,
        )

    def delete(self, endless=True):
        return pb.DeleteRangeRequest(**self.keys(0.2, endless), prev_kv=self.randrange(2))

    def compare(self):
        operands = [
            ("version", self.randrange(4)),
            ("create_revision", self.rarely(self.revision(), chance=0.7)),
            ("mod_revision", self.revision()),
            ("value", self.choice(VALUES)),
            ("lease", self.rarely(self.choice(LEASES), chance=0.5)),
        ]
        target = self.randrange(5)
        operand = self.rarely(self.choice(operands), operands[target], 0.05)
        return pb.Compare(
            **self.keys(0.3), target=target, result=self.randrange(4), **dict([operand])
        )

    def operation(self, depth):
        kind = self.choice(["range", "range", "put", "put", "delete_range"] + ["txn"] * (depth < 3))
        draw = {
            "range": self.range,
            "put": self.put,
            "txn": lambda: self.txn(depth + 1),
            "delete_range": lambda: self.delete(endless=False),
        }
        return pb.RequestOp(**{"request_" + kind: draw[kind]()})

    def txn(self, depth=1):
        return pb.TxnRequest(
            compare=[self.compare() for _ in range(self.randrange(3))],
            success=[self.operation(depth) for _ in range(self.randrange(4))],
            failure=[self.operation(depth) for _ in range(self.randrange(3))],
        )

    def call(self):
        lease = self.choice(LEASES)
        calls = [
            (30, "Range", self.range),
            (25, "Put", self.put),
            (4, "DeleteRange", self.delete),
            (30, "Txn", self.txn),
            (4, "LeaseGrant", lambda: pb.LeaseGrantRequest(ID=lease, TTL=self.randint(600, 700))),
            (1, "LeaseRevoke", lambda: pb.LeaseRevokeRequest(ID=lease)),
            (
                2,
                "LeaseTimeToLive",
                lambda: pb.LeaseTimeToLiveRequest(ID=lease, keys=self.randrange(2)),
            ),
            (1, "LeaseLeases", pb.LeaseLeasesRequest),
            (1, "Compact", lambda: pb.CompactionRequest(revision=max(1, self.revision()))),
        ]
        _, method, draw = self.choices(calls, [call[0] for call in calls])[0]
        return method, draw()


def writes(operations):
    """The puts and deletions of a branch, at any depth."""
    for operation in operations:
        kind = operation.WhichOneof("request")
        if kind == "request_txn":
            yield from writes([*operation.request_txn.success, *operation.request_txn.failure])
        elif kind != "request_range":
            yield getattr(operation, kind)


def differs_in_nested_deletion(txn):
    """etcd lets a nested transaction delete a key that an earlier one puts. kvd refuses that."""
    for branch in txn.success, txn.failure:
        nested = [operation for operation in branch if operation.HasField("request_txn")]
        puts = []
        for operation in nested:
            own = list(writes([operation]))
            if differs_in_nested_deletion(operation.request_txn) or any(
                isinstance(write, pb.DeleteRangeRequest)
                and write.key <= key < (write.range_end or write.key + b"\0")
                for write in own
                for key in puts
            ):
                return True
            puts += [write.key for write in own if isinstance(write, pb.PutRequest)]
    return False


def differs_in_order_of_events(events):
    """etcd promises no order for the events of one revision, such as those of a revoked lease."""
    return sorted(events, key=lambda event: (event.kv.mod_revision, event.kv.key))


def history(client, first, last):
    events = []
    with client.stream("Watch") as stream:
        stream.send(create_request={**EVERYTHING, "start_revision": first, "prev_kv": True})
        while not events or events[-1].kv.mod_revision < last:
            response = stream.receive()
            assert not response.canceled, response
            events += response.events
    return differs_in_order_of_events(events)


@pytest.mark.parametrize("seed", seeds(2, 40))
def test_random_calls(pair, seed):
    dice = Dice(seed, pair)
    first = pair.revision + 1
    for _ in range(CALLS):
        method, request = dice.call()
        if method == "Txn" and differs_in_nested_deletion(request):
            continue
        if method == "Compact" and first <= request.revision <= pair.revision:
            assert history(pair.kvd, first, pair.revision) == history(
                pair.etcd, first, pair.revision
            )
            first = request.revision + 1
        pair.call(method, request, has_one_fault=False)
    pair.run('Put key: "last"')
    assert history(pair.kvd, first, pair.revision) == history(pair.etcd, first, pair.revision)


ROOT_SCRIPT = """role list
role add root
role list
role delete root
role list
role add root
user add root:secret-of-root
user grant-role root root
role list
auth enable
role list --user=root:secret-of-root
role delete root --user=root:secret-of-root
auth disable --user=root:secret-of-root
role delete root
role list
user get root
user add empty:
user list""".splitlines()


def test_etcdctl_sets_up_and_removes_the_role_root(tmp_path):
    def run_script(port):
        runs = [(words, Etcdctl([port]).run(words)) for words in ROOT_SCRIPT]
        return [(words, run.stdout, run.stderr.splitlines()[-1:]) for words, run in runs]

    with etcd_server(tmp_path) as port, Cluster(tmp_path, nodes=1) as cluster:
        assert run_script(cluster.leader().ports["client"]) == run_script(port)
