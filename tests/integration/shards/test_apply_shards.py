"""kvctl apply on shards, and the second passwords and access keys of `shard sync` and `add`."""

import concurrent.futures

import pytest

from applycase import NEXT_KEY_ID, ROOT, SECRETS, Applier, key, secrets, summary
from kvcluster import kv
from shards import Shards
from shards_kvctl import column
from users import who

SHOP = {"roles": ["shop"], "passwords": secrets("one", "two"), "access_keys": [key("key")]}
DOCUMENT = {"settings": {"topic-limit": 7}, "quotas": [{"prefix": "q", "keys": 1}],
            "protected": ["p"], "roles": {"shop": {"grants": [{"right": "read", "all": True}]}},
            "users": {"root": ROOT, "shop": SHOP}}


@pytest.fixture
def new(tmp_path):
    with Shards(tmp_path, 3) as shards:
        yield Applier(shards, tmp_path)


@pytest.fixture
def a(new):
    """The shards have root, and kvctl logs in."""
    new.apply({"users": {"root": ROOT}})
    new.log_in()
    return new


def secrets_at(shard):
    users = shard.must(user_list=kv.UserList(with_verifiers=True)).user_list.users
    return {user.name: ({password.verifier for password in user.passwords},
                        {(each.id, each.secret) for each in user.access_keys}) for user in users}


def differences(a):
    """Returns what `shard list` finds. Without any, the shards have the same secrets."""
    found = [kinds for kinds in column(a.where, "differs", *a.login) if kinds]
    assert found or all(secrets_at(each) == secrets_at(a.where[1]) for each in a.clusters())
    return found


def with_users(**users):
    return {**DOCUMENT, "users": {**DOCUMENT["users"], **users}}


def test_all_shards_match(new):
    a = new
    a.log_in()
    planned = a.apply(DOCUMENT, "--dry-run")
    assert sorted(a.apply(DOCUMENT), key=str) == sorted(planned, key=str)
    assert differences(a) == [] and a.is_applied(DOCUMENT) and a.is_applied(a.state(), "--prune")
    a.kvctl("auth", "on")
    clients = [shard.leader().user("shop", SECRETS["two"].encode()) for shard in a.clusters()]
    rotated = with_users(shop={**SHOP, "passwords": secrets("two", "three"),
                               "access_keys": [key("key2")]})
    planned = a.apply(rotated, "--dry-run")
    assert [change["shard"] for change in planned] == [1, 2, 3]
    assert a.apply(rotated) == planned
    assert differences(a) == [] and a.is_applied(rotated)
    assert [who(client) for client in clients] == ["shop"] * 3
    assert a.logs_in("shop", "three")


def test_a_shard_that_differs_is_mended(a):
    a.apply(DOCUMENT)
    a.apply({"users": {"root": ROOT}}, "--shard=2", "--prune")
    a.apply({"users": {"shop": {**SHOP, "passwords": secrets("three")}}}, "--shard=3")
    # An entry without secrets leaves those of shard 3, and copies those of shard 1 to shard 2.
    assert summary(a.apply(a.state())) == ["create user shop"]
    assert "shard 3 still differs" in a.kvctl("apply", a.file).stderr
    assert secrets_at(a.where[2]) == secrets_at(a.where[1]) != secrets_at(a.where[3])
    assert [change["shard"] for change in a.apply(DOCUMENT)] == [3]
    assert differences(a) == []


@pytest.mark.parametrize("root", [{**ROOT, "passwords": secrets("root2")},
                                  {"passwords": secrets("root2"), "enabled": False}])
def test_its_own_user_changes_on_all_shards(a, root):
    a.apply(DOCUMENT)
    a.kvctl("auth", "on")
    document = with_users(root=root, second={"roles": ["root"], "passwords": secrets("one")})
    a.apply(document)
    a.log_in("second", "one")
    assert differences(a) == [] and a.is_applied(document)


def test_its_own_password_was_changed_on_one_shard_only(a):
    a.apply(DOCUMENT)
    a.kvctl("auth", "on")
    document = with_users(root={**ROOT, "passwords": secrets("root2")})
    a.apply(document, "--shard=1")
    assert [change["shard"] for change in a.apply(document)] == [2, 3]
    a.log_in("root", "root2")
    assert differences(a) == []


def test_two_runs_at_once_converge(a):
    document = with_users(**{f"u{n}": {"passwords": secrets("one")} for n in range(20)})
    a.write(document)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda _: a.kvctl("apply", a.file), range(2)))
    assert differences(a) == [] and a.is_applied(document)


def test_a_shard_that_is_away_stops_it_before_any_change(a):
    a.where[3].leader().kill()
    a.kvctl("apply", a.write({"roles": {"r": {}}}), "--timeout=1s", code=3)
    assert a.kvctl("role", "list").stdout == ""


def test_sync_compares_and_copies_second_passwords_and_keys(a):
    a.apply(DOCUMENT)
    for changed in ({"passwords": secrets("one")}, {"access_keys": []},
                    {"access_keys": [key("key2")]}, {"access_keys": [key("key", NEXT_KEY_ID)]},
                    {"redis_rules": "-@all"}):
        a.apply({"users": {"shop": {**SHOP, **changed}}}, "--shard=2")
        assert differences(a) == [["users"]]
        a.kvctl("shard", "sync")
        assert differences(a) == [] and a.is_applied(DOCUMENT)
    a.apply({"users": {"shop": {**SHOP, "access_keys": []}}}, "--shard=2")
    a.login = []
    assert "login with the role root" in a.kvctl("shard", "sync", code=4).stderr


def test_a_new_shard_gets_second_passwords_and_keys(tmp_path):
    with Shards(tmp_path, 2, joined=False) as shards:
        a = Applier(shards[1], tmp_path)
        a.log_in()
        a.apply(DOCUMENT)
        a.kvctl("auth", "on")
        a.kvctl("shard", "init")
        a.kvctl("shard", "on")
        assert a.is_applied(DOCUMENT)
        a.kvctl("shard", "add", shards[2].endpoints())
        a.where = shards
        assert differences(a) == [] and a.is_applied(DOCUMENT)
