"""The Python client with TLS, users, roles and quotas, against one real node."""

import pytest

from certs import Authority
from kvcluster import PATIENCE_S, Cluster
from pythoncase import kvd
from tls_clients import serving

from kvd import scan


@pytest.fixture(scope="module")
def connect(tmp_path_factory, ca):
    cluster = Cluster(tmp_path_factory.mktemp("cluster"), nodes=1)

    def connect(endpoints=cluster.endpoints(), **options):
        options = {"tls": kvd.tls_context(ca.cert), "timeout": PATIENCE_S, **options}
        return kvd.Client(endpoints, **options)

    with serving(cluster, "--tls=require", "--tls-ca", ca.cert, *ca.node(1).options()):
        with connect() as client:
            client.user_set("admin", password="secret", add_roles="root")
        with connect(user="admin", password="secret") as client:
            client.auth_set("on")
        yield connect


@pytest.fixture(scope="module")
def admin(connect):
    with connect(user="admin", password="secret") as client:
        yield client


def test_rights_of_a_role(connect, admin, monkeypatch):
    monkeypatch.setattr(scan, "PAGE_ITEMS", 1)
    admin.role_set("app", grant=[kvd.right(kvd.prefix("app/"), read=True, write=True)])
    admin.role_set("empty")
    admin.user_set("ada", password="first", add_roles=["app"])
    assert [role.name for role in admin.role_list()] == ["app", "empty"]
    assert {"ada", "admin"} <= {user.name for user in admin.user_list()}
    with connect(user="ada", password="first") as ada:
        ada.put("app/k", "v")
        pytest.raises(kvd.PermissionDenied, ada.get, "other")
        with connect(token=ada.token) as by_token:
            assert by_token.who_am_i().user.name == "ada"
        with ada.watch("app/k") as watch:
            ada.user_set("ada", password="second")
            assert ada.put("app/k", "w") == next(watch).revision
        admin.role_delete("app")
        pytest.raises(kvd.PermissionDenied, ada.get, "app/k")
    assert b"ada" in [usage.name for usage in admin.usage_report().users]
    assert not admin.auth_report().refusals
    admin.user_delete("ada")
    pytest.raises(kvd.NotFound, list, admin.user_list("ada"))


def test_protected_prefixes(admin):
    admin.protect("app/")
    assert admin.protect_list() == [b"app/"]
    admin.unprotect("app/")
    pytest.raises(kvd.NotFound, admin.unprotect, "app/")


def test_quotas(admin, monkeypatch):
    monkeypatch.setattr(scan, "PAGE_ITEMS", 1)
    admin.quota_set("q/", keys=1)
    admin.quota_set("r/", bytes=1000)
    admin.put("q/1", "v")
    pytest.raises(kvd.QuotaExceeded, admin.put, "q/2", "v")
    assert [(use.quota.prefix, use.keys) for use in admin.quota_list()] == [(b"q/", 1), (b"r/", 0)]
    admin.quota_delete("q/")
    admin.put("q/2", "v")


def test_a_certificate_logs_in(connect, admin, ca):
    admin.user_set("bob", by_certificate=True)
    leaf = ca.user("bob")
    with connect(tls=kvd.tls_context(ca.cert, leaf.cert, leaf.key)) as bob:
        assert bob.who_am_i().user.name == "bob"


def test_refusals_end_a_call_and_say_why(connect, tmp_path):
    other = Authority(tmp_path, "other")
    for options, error, text in [
        ({}, kvd.Unauthenticated, "log"),
        ({"user": "admin", "password": "wr0ng"}, kvd.Unauthenticated, "user admin"),
        ({"token": b"forged"}, kvd.Unauthenticated, "refused"),
        ({"tls": None}, kvd.PermissionDenied, "TLS"),
        ({"tls": kvd.tls_context(other.cert)}, kvd.PermissionDenied, "not trusted"),
    ]:
        with connect(**options) as client, pytest.raises(error, match=text) as raised:
            client.put("k", "v")
        assert "wr0ng" not in str(raised.value)


def test_the_name_in_the_certificate_must_match(tmp_path, ca):
    cluster = Cluster(tmp_path, nodes=1)
    leaf = ca.node(1, hosts=["kvd.example"], file="elsewhere")
    with serving(cluster, "--tls=require", *leaf.options()):
        with kvd.Client(cluster.endpoints(), tls=kvd.tls_context(ca.cert), timeout=30) as client:
            with pytest.raises(kvd.PermissionDenied, match="mismatch"):
                client.get("k")
