"""What /metrics tells of the members, the disk and the log: the alerts are made of it."""

import re

from kvcluster import kv, wait_until

SAMPLE = re.compile(r"^kvd_(\w+)(?:\{(.*)\})? (\S+)$", re.MULTILINE)


def metrics(node):
    """{(name, {label: value}): number}"""
    code, page = node.http("/metrics")
    assert code == 200
    return {
        (name, frozenset(re.findall(r'(\w+)="([^"]*)"', labels))): float(number)
        for name, labels, number in SAMPLE.findall(page)
    }


def of_members(found, name):
    """{node id: number}"""
    return {
        int(dict(labels)["node_id"]): number
        for (metric, labels), number in found.items()
        if metric == name
    }


def plain(found, name, **labels):
    return found[name, frozenset(labels.items())]


def test_each_node_tells_of_all_members(cluster):
    for node in cluster.nodes.values():
        wait_until(
            lambda node=node: of_members(metrics(node), "member_connected") == {1: 1, 2: 1, 3: 1},
            "all are connected",
        )
        found = metrics(node)
        roles = {dict(labels)["role"] for name, labels in found if name == "member_connected"}
        assert roles == {"voter"}
        known = plain(found, "machine_version")
        assert of_members(found, "member_machine_version") == {1: known, 2: known, 3: known}


def test_the_leader_alone_tells_who_lacks_what(cluster):
    leader = cluster.leader()
    for node in cluster.followers():
        assert of_members(metrics(node), "member_behind_entries") == {}
    nothing = {1: 0, 2: 0, 3: 0}
    wait_until(
        lambda: of_members(metrics(leader), "member_behind_entries") == nothing, "all have all"
    )
    assert of_members(metrics(leader), "member_behind_bytes") == nothing


def test_a_dead_member_falls_behind_and_catches_up(cluster):
    leader, dead = cluster.leader(), cluster.followers()[0]
    dead.kill()
    client = leader.client()
    for i in range(50):
        assert client.put(b"key%d" % i, bytes(10000)).code == kv.OK
    wait_until(
        lambda: of_members(metrics(leader), "member_connected")[dead.number] == 0, "it is away"
    )
    found = metrics(leader)
    # Each put waited for the one before. Bytes are exact to 64 KiB.
    assert 50 <= of_members(found, "member_behind_entries")[dead.number] < 1000
    assert 400000 <= of_members(found, "member_behind_bytes")[dead.number] < 2000000
    dead.start()
    wait_until(
        lambda: of_members(metrics(leader), "member_behind_entries")[dead.number] == 0,
        "it has caught up",
    )
    assert of_members(metrics(leader), "member_connected")[dead.number] == 1


def test_state_disk_and_syncs(cluster):
    node = cluster.leader()
    assert node.client().put(b"k", b"v").code == kv.OK
    found = wait_until(
        lambda: ("disk_free_bytes", frozenset()) in metrics(node) and metrics(node),
        "the disk was looked at",
    )
    assert plain(found, "state", state="serving") == 1
    assert sum(number for (name, _), number in found.items() if name == "state") == 1
    assert plain(found, "disk_free_bytes") > plain(found, "disk_reserve_bytes") > 0
    assert plain(found, "wal_sync_duration_seconds_count") > 0
    assert plain(found, "wal_sync_duration_seconds_bucket", le="+Inf") == plain(
        found, "wal_sync_duration_seconds_count"
    )
