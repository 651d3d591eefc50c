"""etcdctl's commands, typed as its users type them, at a cluster of three nodes."""

import contextlib
import hashlib
import http.client
import re
import signal
import subprocess

import pytest

from etcdapi import Etcd, pb
from etcdctl import Etcdctl
from kvcluster import HOST, KVD, PATIENCE_S, Cluster, kv, wait_until
from ports import free_ports

SMALL_LOG = "--wal-segment-size=20MiB"
pytestmark = pytest.mark.cluster(options=[SMALL_LOG])


@pytest.fixture
def etcdctl(cluster):
    return Etcdctl(cluster.client_ports.values())


@pytest.fixture
def api(cluster):
    with Etcd(cluster.followers()[0].ports["client"]) as client:
        yield client


def test_keys(etcdctl):
    assert etcdctl("put app/a 1") == "OK\n"
    assert etcdctl("put app/a 2 --prev-kv") == "OK\napp/a\n1\n"
    script = 'value("app/a") = "2"\n\nput app/b won\n\nput app/b lost\n\n'
    assert etcdctl("txn", script) == "SUCCESS\n\nOK\n"
    assert etcdctl("get app/ --prefix") == "app/a\n2\napp/b\nwon\n"
    revision = etcdctl.json("get app/a")["header"]["revision"]
    assert etcdctl("del app/ --prefix") == "2\n"
    assert etcdctl(f"get app/b --rev={revision} --print-value-only") == "won\n"
    assert etcdctl(f"compaction {revision + 1}") == f"compacted revision {revision + 1}\n"
    assert etcdctl.error(f"get app/b --rev={revision}").endswith("revision has been compacted")


def test_a_value_that_is_kept_keeps_its_flags(cluster, etcdctl):
    """Clients of memcached note in the flags how the value is encoded."""
    with contextlib.closing(cluster.leader().client()) as client:
        assert client.put(b"encoded", b"v", flags=7).code == kv.OK
        etcdctl("put encoded --ignore-value")
        assert client.get(b"encoded").get.kv.flags == 7


def test_leases(etcdctl):
    lease = etcdctl("lease grant 600").split()[1]
    etcdctl(f"put held 1 --lease={lease}")
    assert "attached keys([held])" in etcdctl(f"lease timetolive {lease} --keys")
    assert "keepalived with TTL(600)" in etcdctl(f"lease keep-alive --once {lease}")
    assert etcdctl("lease list") == f"found 1 leases\n{lease}\n"
    assert etcdctl(f"lease revoke {lease}") == f"lease {lease} revoked\n"
    assert etcdctl("get held") == ""


def test_member_list_and_endpoints(cluster, etcdctl):
    assert etcdctl("member list").splitlines() == [
        f"{n}, started, node-{n}, http://{HOST}:{cluster.peer_ports[n]}, "
        f"http://{HOST}:{port}, false"
        for n, port in cluster.client_ports.items()
    ]
    one = etcdctl.at(cluster.client_ports[1])
    statuses = [row["Status"] for row in one.json("endpoint status --cluster")]
    assert [status["header"]["member_id"] for status in statuses] == [1, 2, 3]
    assert {status["leader"] for status in statuses} == {cluster.leader().number}
    assert {status["version"] for status in statuses} == {"3.5.33"}
    assert [row["health"] for row in one.json("endpoint health --cluster")] == [True] * 3
    assert etcdctl("alarm list") == etcdctl("alarm disarm") == ""
    assert etcdctl("defrag").count("Finished defragmenting") == 3


def test_hashes_are_equal_on_all_members_and_follow_the_keys(cluster, etcdctl, api):
    first = api.Put(key=b"hashed", value=b"1").header.revision
    second = api.Put(key=b"hashed", value=b"2").header.revision
    for node in cluster.nodes.values():
        wait_until(lambda: node.ask_status().revision >= second, "all have applied the puts")
    hashes = [
        {row["HashKV"]["hash"] for row in etcdctl.json(f"endpoint hashkv --rev={revision}")}
        for revision in (first, second)
    ]
    assert hashes[0] != hashes[1]
    assert hashes == [{api.HashKV(revision=first).hash}, {api.Hash().hash}]
    assert api.error("HashKV", revision=second + 100)[1].endswith("is a future revision")


def test_move_leader(cluster, etcdctl, api):
    target = cluster.followers()[0].number
    assert api.error("MoveLeader", targetID=target) == (9, "etcdserver: not leader")
    assert etcdctl.error("move-leader 9") == "etcdserver: bad leader transferee"
    assert "Leadership transferred" in etcdctl(f"move-leader {target}")
    assert cluster.leader().number == target


def test_a_saved_snapshot_is_a_backup(cluster, etcdctl, api, tmp_path):
    # More than two pieces that do not compress.
    values = [hashlib.shake_128(bytes([i])).digest(900_000) for i in range(3)]
    for i, value in enumerate(values):
        api.Put(key=b"large/%d" % i, value=value)
    file = tmp_path / "snapshot.db"
    etcdctl.at(cluster.client_ports[2])(f"snapshot save {file}")
    api.DeleteRange(key=b"large/", range_end=b"large0")
    saved = file.read_bytes()
    assert hashlib.sha256(saved[:-32]).digest() == saved[-32:]

    def restore(name):
        return subprocess.run([KVD, "restore", file, "--data-dir", tmp_path / name]).returncode

    assert subprocess.run([KVD, "inspect", "snapshot", file]).returncode == 0
    assert restore("node1") == 0
    with Cluster(tmp_path, nodes=1, options=[SMALL_LOG, "--node-id=4", "--members="]) as restored:
        with contextlib.closing(restored.nodes[1].client()) as client:
            assert [client.get(b"large/%d" % i).get.kv.value for i in range(3)] == values
    file.write_bytes(saved + b"\0" * 512)
    assert restore("longer") == 5


def test_members_change_through_a_follower(cluster, etcdctl, api):
    follower = etcdctl.at(cluster.followers()[0].ports["client"])
    first, second = (f"http://{HOST}:{port}" for port in free_ports(2))
    added = follower(f"member add new --learner --peer-urls={first}")
    number = re.search(r"Member +(\w+) added", added)[1]
    assert f"new={first}" in added and f"node-1=http://{HOST}:{cluster.peer_ports[1]}" in added
    assert follower("member list").splitlines()[3] == f"{number}, unstarted, , {first}, , true"
    assert follower.error(f"member add again --peer-urls={first}").endswith("URLs already exists")
    assert follower.error(f"member promote {number}").endswith("which is in sync with leader")
    assert follower.error("member promote 1").endswith("can only promote a learner member")
    follower(f"member update {number} --peer-urls={second}")
    assert api.MemberList(linearizable=True).members[3].peerURLs == [second]
    assert len(api.MemberRemove(ID=int(number, 16)).members) == 3
    assert follower.error(f"member remove {number}") == "etcdserver: member not found"
    for urls in [], [""], ["unix://a:1"], ["http://a"], ["http://a:1/b"], ["http://" + "a" * 999]:
        assert api.error("MemberAdd", peerURLs=urls)[1].endswith("given member URLs are invalid")


def test_health_and_refusals(api):
    assert api.Check().status == next(api.HealthWatch()).status == pb.HealthCheckResponse.SERVING
    assert api.error("Check", service="other") == (5, "unknown service")
    assert api.error("Downgrade", version="3.4")[0] == 12
    assert api.error("Alarm", action=pb.AlarmRequest.ACTIVATE, alarm=pb.NOSPACE)[0] == 12


def grants_of(cluster, role):
    with contextlib.closing(cluster.leader().admin()) as client:
        return list(client.call(role_list=kv.RoleList(name=role)).role_list.roles[0].grants)


def test_permissions_are_grants(cluster, etcdctl, api):
    etcdctl("role add shown")
    etcdctl("role grant-permission shown readwrite b/ --prefix")
    etcdctl("role grant-permission shown read b/ --prefix")
    assert grants_of(cluster, "shown") == [
        kv.Grant(range=kv.KeyRange(start=b"b/", special=kv.KeyRange.PREFIX), read=True)
    ]
    ranges = [(b"\0", b"\0"), (b"a", b""), (b"b/", b"b0"), (b"c", b"x"), (b"d", b"\0")]
    ranges.append((b"e\xff", b"f"))
    for key, end in reversed(ranges):
        perm = pb.Permission(permType=pb.Permission.WRITE, key=key, range_end=end)
        api.RoleGrantPermission(name="shown", perm=perm)
    assert [(p.permType, p.key, p.range_end) for p in api.RoleGet(role="shown").perm] == [
        (pb.Permission.WRITE, *each) for each in ranges
    ]
    for key, end in ranges:
        api.RoleRevokePermission(role="shown", key=key, range_end=end)
    assert grants_of(cluster, "shown") == []
    assert etcdctl("role delete shown") == "Role shown deleted\n"


def test_errors_of_users_and_roles(api):
    api.UserAdd(name="u", options=pb.UserAddOptions(no_password=True))
    api.RoleAdd(name="r")
    one, reverse = pb.Permission(key=b"a"), pb.Permission(key=b"b", range_end=b"a")
    for method, fields, text in [
        ("AuthEnable", {}, "root user does not exist"),
        ("Authenticate", dict(name="u", password="p"), "authentication is not enabled"),
        ("UserAdd", dict(name="u", password="p"), "user name already exists"),
        ("UserAdd", dict(password="p"), "user name is empty"),
        ("UserGet", {}, "user name not found"),
        ("UserGet", dict(name="x"), "user name not found"),
        ("UserDelete", dict(name="x"), "user name not found"),
        ("UserChangePassword", dict(name="x", password="p"), "user name not found"),
        ("UserGrantRole", dict(user="x", role="r"), "user name not found"),
        ("UserGrantRole", dict(user="u", role="x"), "role name not found"),
        ("UserRevokeRole", dict(name="u", role="r"), "role is not granted to the user"),
        ("RoleAdd", dict(name="r"), "role name already exists"),
        ("RoleAdd", {}, "role name is empty"),
        ("RoleGet", {}, "role name not found"),
        ("RoleDelete", dict(role="x"), "role name not found"),
        ("RoleGrantPermission", dict(name="x", perm=one), "role name not found"),
        ("RoleGrantPermission", dict(name="r"), "permission not given"),
        ("RoleGrantPermission", dict(name="r", perm=reverse), "invalid auth management"),
        ("RoleRevokePermission", dict(role="r", key=b"a"), "permission is not granted to the role"),
    ]:
        assert api.error(method, **fields)[1] == f"etcdserver: {text}", method
    # That user would be every client without a login.
    assert api.error("UserAdd", name="default", options=pb.UserAddOptions(no_password=True))[0] == 3
    api.UserDelete(name="u")
    api.RoleDelete(role="r")


def test_the_role_root_comes_and_goes(api):
    assert "root" not in api.RoleList().roles
    api.UserAdd(name="u", password="")
    api.RoleAdd(name="root")
    api.UserGrantRole(user="u", role="root")
    assert "root" in api.RoleList().roles
    api.RoleDelete(role="root")
    assert "root" not in api.RoleList().roles and not api.UserGet(name="u").roles
    api.UserDelete(name="u")


# The tests from here on have users on.


@pytest.fixture(scope="module")
def users(shared_cluster):
    etcdctl = Etcdctl(shared_cluster.client_ports.values())
    assert etcdctl("user add root:rootsecret") == "User root created\n"
    etcdctl("role add shop")
    etcdctl("role grant-permission shop readwrite shop/ --prefix")
    etcdctl("role grant-permission shop read price")
    etcdctl("user add shop --interactive=false", "shopsecret\n")
    etcdctl("user grant-role shop shop")
    # etcdctl creates and grants the role root when the server says that it is missing.
    assert etcdctl("auth enable") == "Authentication Enabled\n"
    for node in shared_cluster.nodes.values():
        wait_until(lambda: node.ask_status().auth_mode == kv.AUTH_ON, "all know that users are on")
    return etcdctl.using("--user=root:rootsecret"), etcdctl.using("--user=shop:shopsecret")


def log_in(api, name, password):
    api.metadata["token"] = api.Authenticate(name=name, password=password).token


def test_a_user_has_the_rights_of_its_roles(users, etcdctl, api):
    root, shop = users
    assert shop("put shop/open yes") == "OK\n"
    assert shop.error("put price 1") == "etcdserver: permission denied"
    assert etcdctl.error("get shop/open") == "etcdserver: user name is empty"
    assert shop("user get shop") == "User: shop\nRoles: shop\n"
    assert "[shop/, shop0) (prefix shop/)" in shop("role get shop")
    assert root("user list") == root("role list") == "root\nshop\n"
    assert root.error("role delete root") == "etcdserver: invalid auth management"
    assert root.error("user delete root") == "etcdserver: invalid auth management"
    assert api.error("Authenticate", name="shop", password="rootsecret") == (
        3,
        "etcdserver: authentication failed, invalid user ID or password",
    )
    assert api.Check().status == pb.HealthCheckResponse.SERVING


def test_only_root_administers(users, api):
    log_in(api, "shop", "shopsecret")
    everything = pb.Permission(permType=pb.Permission.READWRITE, key=b"\0", range_end=b"\0")
    for method, fields in [
        ("Range", dict(key=b"shop/", range_end=b"\0")),
        ("AuthEnable", {}),
        ("AuthDisable", {}),
        ("UserAdd", dict(name="x", password="p")),
        ("UserGet", dict(name="root")),
        ("UserList", {}),
        ("UserDelete", dict(name="root")),
        ("UserChangePassword", dict(name="root", password="p")),
        ("UserGrantRole", dict(user="shop", role="root")),
        ("UserRevokeRole", dict(name="root", role="root")),
        ("RoleAdd", dict(name="root")),
        ("RoleGet", dict(role="root")),
        ("RoleList", {}),
        ("RoleDelete", dict(role="shop")),
        ("RoleGrantPermission", dict(name="shop", perm=everything)),
        ("RoleRevokePermission", dict(role="shop", key=b"price")),
        ("MemberAdd", dict(peerURLs=[f"http://{HOST}:{free_ports(1)[0]}"])),
        ("MemberRemove", dict(ID=1)),
        ("MoveLeader", dict(targetID=1)),
        ("Snapshot", {}),
        ("HashKV", {}),
    ]:
        assert api.error(method, **fields) == (7, "etcdserver: permission denied"), method
    log_in(api, "root", "rootsecret")
    added = api.MemberAdd(peerURLs=[f"http://{HOST}:{free_ports(1)[0]}"], isLearner=True)
    api.MemberRemove(ID=added.member.ID)
    # The token stays valid.
    api.AuthEnable()
    assert api.AuthStatus().enabled


def test_a_change_applies_to_a_login_at_once(cluster, users, api):
    root, shop = users
    log_in(api, "shop", "shopsecret")
    api.Range(key=b"price")
    root("role revoke-permission shop price")
    assert api.error("Range", key=b"price")[0] == 7
    root("user passwd shop --interactive=false", "newsecret\n")
    assert api.error("Range", key=b"shop/open") == (16, "etcdserver: invalid auth token")
    # This follower gets the call with the dead token before it has applied "auth disable".
    late, other = cluster.followers()
    gateway = http.client.HTTPConnection(HOST, late.ports["client"], timeout=PATIENCE_S)
    gateway.request("GET", "/version")
    gateway.getresponse().read()
    late.signal(signal.SIGSTOP)
    try:
        root = Etcdctl([other.ports["client"]]).using("--user=root:rootsecret")
        assert root("auth disable") == "Authentication Disabled\n"
        gateway.request("POST", "/v3/kv/put", b'{"key": "cHJpY2U="}',
                        {"Authorization": api.metadata["token"]})
    finally:
        late.signal(signal.SIGCONT)
    with contextlib.closing(gateway), gateway.getresponse() as answer:
        assert answer.status == 200, answer.read()
    api.Put(key=b"price", value=b"1")
    for node in cluster.nodes.values():
        files = [node.log, *(path for path in node.directory.rglob("*") if path.is_file())]
        for path in files:
            with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
                assert not re.search(rb"(root|shop|new)secret", file.read(8 << 20)), path
