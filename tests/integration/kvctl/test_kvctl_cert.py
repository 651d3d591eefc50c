"""kvctl cert: its files, as the program openssl reads them."""

import datetime
import json
import subprocess

import pytest
from kvcluster import KVCTL


def cert(folder, *words, code=0):
    result = subprocess.run([KVCTL, "cert", *map(str, words), "--dir", folder],
                            capture_output=True, text=True)
    assert result.returncode == code, result.stderr
    return result.stdout if code == 0 else result.stderr


def verify(folder, name, *options):
    """Returns what openssl has against a certificate; "" if it is valid."""
    result = subprocess.run(["openssl", "verify", "-x509_strict", "-CAfile", folder / "ca.pem",
                             "-crl_check", "-CRLfile", folder / "crl.pem", *options, folder / name],
                            capture_output=True, text=True)
    return "" if result.returncode == 0 else result.stdout + result.stderr


def text_of(path):
    return subprocess.check_output(["openssl", "x509", "-noout", "-text", "-in", path], text=True)


def days_left(output):
    expires = datetime.datetime.strptime(json.loads(output)["expires"], "%Y-%m-%dT%H:%M:%S%z")
    left = expires - datetime.datetime.now(datetime.timezone.utc)
    return round(left / datetime.timedelta(days=1))


@pytest.fixture
def ca(tmp_path):
    assert days_left(cert(tmp_path / "certs", "ca", "-o", "json")) == 3650
    return tmp_path / "certs"


def test_a_node_gets_its_names_and_its_id(ca):
    names = ("n1.example", "192.0.2.1", "::1")
    assert days_left(cert(ca, "node", *names, "--node-id", 7, "-o", "json")) == 365
    assert verify(ca, "node-7.pem", "-purpose", "sslserver", "-verify_hostname", "n1.example") == ""
    assert verify(ca, "node-7.pem", "-purpose", "sslclient", "-verify_ip", "::1") == ""
    assert "mismatch" in verify(ca, "node-7.pem", "-verify_ip", "192.0.2.2")
    assert "URI:kvd://node/7" in text_of(ca / "node-7.pem")
    assert "P-256" in text_of(ca / "node-7.pem")
    assert {path.stat().st_mode & 0o777 for path in ca.glob("*.key")} == {0o600}
    cert(ca, "node", "n2.example")
    assert "URI:" not in text_of(ca / "node-n2.example.pem")


def test_a_user_cannot_serve(ca):
    assert days_left(cert(ca, "user", "ci", "-o", "json")) == 90
    assert "URI:kvd://user/ci" in text_of(ca / "user-ci.pem")
    assert verify(ca, "user-ci.pem", "-purpose", "sslclient") == ""
    assert "purpose" in verify(ca, "user-ci.pem", "-purpose", "sslserver")


def test_no_certificate_outlives_its_ca(ca):
    assert days_left(cert(ca, "user", "ci", "--days", 9999, "-o", "json")) == 3650


def test_a_key_is_replaced_only_on_request(ca):
    cert(ca, "user", "ci")
    before = {path: path.read_bytes() for path in ca.iterdir()}
    assert "--yes" in cert(ca, "user", "ci", code=2)
    assert "another --dir" in cert(ca, "ca", code=2)
    cert(ca, "ca", "--yes", code=1)
    assert before == {path: path.read_bytes() for path in ca.iterdir()}
    cert(ca, "user", "ci", "--yes")
    assert (ca / "user-ci.key").read_bytes() != before[ca / "user-ci.key"]


def test_the_list_keeps_what_was_revoked(ca):
    for name in "abc":
        cert(ca, "user", name)
    for name in "aba":
        cert(ca, "revoke", ca / f"user-{name}.pem")
    assert ["revoked" in verify(ca, f"user-{name}.pem") for name in "abc"] == [True, True, False]
    assert verify(ca, "user-c.pem") == ""


def test_bad_input_changes_nothing(ca, tmp_path):
    other = tmp_path / "other"
    cert(other, "ca")
    cert(other, "user", "ci")
    before = {path: path.read_bytes() for path in ca.iterdir()}
    for words, code, advice in [
        (["node", "n1.example:4701"], 1, "without a port"),
        (["node", "a,URI:kvd://node/1"], 1, "no host name"),
        (["node", "n1", "--node-id", 0], 1, "above zero"),
        (["user", "../ci"], 1, "no user name"),
        (["user", "ci", "--days", 0], 1, "1 to 36500"),
        (["revoke", other / "user-ci.pem"], 1, "another CA"),
        (["revoke", other / "user-ci.key"], 1, "no PEM certificate"),
        (["revoke", ca / "ca.pem"], 1, "cannot revoke itself"),
        (["revoke", ca / "absent.pem"], 6, "absent.pem"),
    ]:
        assert advice in cert(ca, *words, code=code)
    assert before == {path: path.read_bytes() for path in ca.iterdir()}
    assert "kvctl cert ca first" in cert(tmp_path / "absent", "user", "ci", code=6)
    (other / "ca.key").write_bytes(before[ca / "ca.key"])
    assert "not that of its certificate" in cert(other, "user", "ops", code=1)
