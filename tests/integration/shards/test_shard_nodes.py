"""A node on its way to being a shard: the option `sharded`, the trial, and copies of users."""

import contextlib
import time

import pytest

from etcdctl import Etcdctl
from kvcluster import Cluster, kv
from resp import ask
from shards import HOMES, Shard, Shards, slot_of
from users import ROOT_PASSWORD, cluster_with_users, ok

pytestmark = pytest.mark.cluster(kind=Shard, nodes=1, fresh=True)
INIT = kv.HomePrefixes(prefixes=HOMES)


def change(node, **fields):
    with contextlib.closing(node.admin()) as client:
        ok(client.call(shard_set=kv.ShardSet(sharded_id=7, shard=1, **fields)))


def test_no_key_is_served_from_the_first_moment(tmp_path):
    cluster = Cluster(tmp_path, 2, ["--sharded"])
    with contextlib.ExitStack() as stack:
        stack.push(cluster)
        cluster.nodes[1].start()
        client = stack.enter_context(contextlib.closing(cluster.nodes[1].client()))
        client.send_request(put=kv.Put(key=b"k"))
        client.send_request(get=kv.Get(key=b"k"), serializable=True)
        client.send_request(
            watch=kv.Watch(range=kv.KeyRange(start=b"k"), start_revision=1, credit=9))
        cluster.nodes[2].start()
        assert {client.receive().code for _ in range(3)} <= {kv.MOVED, kv.NO_LEADER}
        cluster.wait_serving()
        assert "kvctl shard init" in client.put(b"k", b"v").message
        assert cluster.nodes[1].http("/health")[0] == 200
        change(cluster.nodes[1], init=INIT)
        ok(client.put(b"k", b"v"))


def test_the_option_leaves_an_existing_cluster_alone(cluster, node):
    node.kill()
    node.start("--sharded")
    cluster.wait_serving()
    ok(node.put(b"k"))
    assert cluster.state().mode == kv.SHARDS_OFF
    assert [name for name in node.metrics() if "shard" in name or "moved" in name.lower()] == []
    assert node.call(user_list=kv.UserList(with_verifiers=True)).code == kv.INVALID


@pytest.mark.cluster(kind=Shard, nodes=2, fresh=True, options=["--net-threads=2"])
def test_each_node_describes_its_shard(cluster, node):
    change(node, init=INIT)
    members = [kv.ShardMember(node_id=each.number, client_address=each.endpoint(),
                              redis_address=each.redis_address, reachable=True)
               for each in cluster.nodes.values()]
    for each in cluster.nodes.values():
        state = ok(each.call(shard_get=kv.ShardGet())).shard_get
        with contextlib.closing(each.client()) as client:
            hello, status = client.hello, client.call(status=kv.Status()).status
        assert (hello.shard_mode, hello.shard, hello.sharded_id) == (kv.SHARDS_TRIAL, 1, 7)
        assert (status.shard_mode, status.shard) == (kv.SHARDS_TRIAL, 1)
        assert [state.self] == list(state.map.shards) == [kv.Shard(
            number=1, cluster_id=status.cluster_id, leader_id=node.number, members=members)]


def test_the_trial_reports_what_the_mode_on_refuses(cluster, node):
    def report():
        rows = cluster.must(shard_report=kv.ShardReport(reset=True)).shard_report.refusals
        return {(row.reason, row.command, row.example, row.other, row.count) for row in rows}

    etcdctl = Etcdctl([node.ports["client"]])
    etcdctl(f"put leased 1 --lease={etcdctl('lease grant 100').split()[1]}")
    with contextlib.closing(node.client()) as watcher, node.redis() as redis:
        keys = kv.KeyRange(start=b"app/", special=kv.KeyRange.PREFIX)
        watcher.send_request(watch=kv.Watch(range=keys, credit=1000))
        ok(watcher.receive())
        change(node, init=INIT)
        for words in "put /registry/a 1", "put /registry/b 1", "put home/a 1", "endpoint health":
            etcdctl(words)
        ask(redis, [("SET", "a", 1), ("GET", "b"), ("SET", "c", 1), ("EXISTS", "a", "b")])
        of_state = ("leased-keys", "", b"leased", b"", 1)
        assert report() == {of_state, ("range", "watch", b"app/", b"", 1),
                            ("client", "", b"test", b"", 1), ("slots", "exists", b"a", b"b", 1),
                            ("port", "put", b"/registry/b", b"", 2)}
        assert report() == {of_state}
        etcdctl("del leased")
        change(node, mode=kv.SHARDS_ON)
        assert watcher.receive().code == kv.SPREAD


def test_only_root_copies_verifiers_and_only_those_of_kvd(tmp_path):
    def give(client, verifier):
        return client.call(user_set=kv.UserSet(name="copy", verifier=verifier)).code

    audit = tmp_path / "audit.log"
    with cluster_with_users(tmp_path, 1, ["--sharded", f"--audit-log={audit}"]) as cluster:
        node = cluster.leader()
        with contextlib.closing(node.user("root", ROOT_PASSWORD)) as root:
            user, = ok(root.call(user_list=kv.UserList(with_verifiers=True))).user_list.users
            assert ok(root.call(user_list=kv.UserList())).user_list.users[0].verifier == ""
            own = user.verifier
            for bad in own.replace("t=2", "t=9"), own.replace("p=1", "p=16"), own[:-1], own + "$":
                assert give(root, bad) == kv.INVALID
            assert give(root, own) == kv.OK
        with contextlib.closing(node.user("copy", ROOT_PASSWORD)) as copy:
            ok(copy.hello)
            assert give(copy, own) == kv.INVALID
            assert copy.call(user_list=kv.UserList(with_verifiers=True)).code == kv.PERMISSION
        node.terminate()
        assert "with_verifiers=true" in audit.read_text()
        assert own[-20:] not in audit.read_text() + node.last_words()


def test_the_audit_log_has_each_change_and_counts_hints_and_pieces(tmp_path):
    audit = tmp_path / "audit.log"
    with Shards(tmp_path, serving=1, options=[f"--audit-log={audit}"]) as shards:
        move = shards.begin_move([slot_of("a")], 2)
        began = time.monotonic()
        for _ in range(20):
            shards.tell()
            move.copy()
        took_s = time.monotonic() - began
        move.finish()
        for shard in shards.values():
            shard.leader().terminate()
    text = audit.read_text()
    for words in ['shard=1 change=init home="home/"', "mode=SHARDS_ON", "change=add number=2",
                  "step=begin slots=1", f"source=1 target=2 move={move.id.number} step=takeover"]:
        assert words in text
    # Each shard writes one line a second for equal events.
    assert text.count("command=move_write") < 10 + took_s
    assert text.count("command=shard_set") - text.count("change=") < 20 + 2 * took_s
