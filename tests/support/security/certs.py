"""Certificates, keys and revocation lists for tests, as PEM files in a directory.

    ca = Authority(tmp_path)
    node = ca.node(1)                       # localhost, 127.0.0.1, ::1, kvd://node/1
    alice = ca.user("alice", ends_in=20)    # seconds from now
    ca.revoke(alice)                        # rewrites ca.crl
    options = ["--tls", "require", *node.options(), "--tls-ca", ca.cert, "--tls-crl", ca.crl]
    context = client_context(ca, alice)

All paths are strings. A file is replaced in one step, so a name that is issued again renews it.
"""

import dataclasses
import datetime
import hashlib
import ipaddress
import os
import pathlib
import ssl
import time

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

DAY = 86400
LOCAL = ("localhost", "127.0.0.1", "::1")
SERVER, CLIENT = ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH
PEM = serialization.Encoding.PEM


def _moment(seconds_from_now):
    return datetime.datetime.fromtimestamp(
        int(time.time() + seconds_from_now), datetime.timezone.utc
    )


def _name(text):
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, text)])


def _host(text):
    try:
        return x509.IPAddress(ipaddress.ip_address(text))
    except ValueError:
        return x509.DNSName(text)


def _write(path, data):
    new = pathlib.Path(f"{path}.new")
    new.write_bytes(data)
    os.replace(new, path)
    return str(path)


def _key_bytes(key, passphrase=None):
    encryption = (
        serialization.BestAvailableEncryption(passphrase)
        if passphrase
        else serialization.NoEncryption()
    )
    return key.private_bytes(PEM, serialization.PrivateFormat.PKCS8, encryption)


def _builder(name, key, issuer_name, issuer_key, begins_in, ends_in, serial=None):
    return (
        x509.CertificateBuilder()
        .subject_name(_name(name))
        .issuer_name(_name(issuer_name))
        .public_key(key.public_key())
        .serial_number(serial or x509.random_serial_number())
        .not_valid_before(_moment(begins_in))
        .not_valid_after(_moment(ends_in))
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), False)
        .add_extension(
            x509.AuthorityKeyIdentifier.from_issuer_public_key(issuer_key.public_key()), False
        )
    )


@dataclasses.dataclass
class Leaf:
    cert: str  # with the intermediate CAs
    key: str
    x509: x509.Certificate

    def options(self, prefix="tls"):
        return [f"--{prefix}-cert", self.cert, f"--{prefix}-key", self.key]

    @property
    def ends_at(self):
        """Seconds since 1970."""
        return self.x509.not_valid_after.replace(tzinfo=datetime.timezone.utc).timestamp()

    @property
    def fingerprint(self):
        return hashlib.sha256(self.x509.public_bytes(serialization.Encoding.DER)).digest()


class Authority:
    """A CA with the files `cert` and `crl`. With a parent it is an intermediate one."""

    def __init__(
        self,
        directory,
        name="ca",
        parent=None,
        begins_in=-30 * DAY,
        ends_in=3650 * DAY,
        private_key=None,
    ):
        self.directory = pathlib.Path(directory)
        self.directory.mkdir(parents=True, exist_ok=True)
        self.name = name
        self.private_key = private_key or ec.generate_private_key(ec.SECP256R1())
        issuer = parent or self
        usage = x509.KeyUsage(
            digital_signature=False,
            content_commitment=False,
            key_encipherment=False,
            data_encipherment=False,
            key_agreement=False,
            key_cert_sign=True,
            crl_sign=True,
            encipher_only=False,
            decipher_only=False,
        )
        self.x509 = (
            _builder(name, self.private_key, issuer.name, issuer.private_key, begins_in, ends_in)
            .add_extension(x509.BasicConstraints(ca=True, path_length=None), True)
            .add_extension(usage, True)
            .sign(issuer.private_key, hashes.SHA256())
        )
        self.chain = self.x509.public_bytes(PEM) + parent.chain if parent else b""
        self.cert = _write(self.directory / f"{name}.crt", self.x509.public_bytes(PEM))
        self.revoked = []
        self.crl = self.revoke()

    ends_at = Leaf.ends_at

    def issue(
        self,
        name,
        hosts=(),
        uris=(),
        *,
        file=None,
        begins_in=None,
        ends_in=90 * DAY,
        usages=(SERVER, CLIENT),
        self_signed=False,
        passphrase=None,
        serial=None,
    ):
        """A certificate with the common name `name`, in FILE.crt and FILE.key."""
        key = ec.generate_private_key(ec.SECP256R1())
        issuer_name, issuer_key = (name, key) if self_signed else (self.name, self.private_key)
        if begins_in is None:
            begins_in = -5 if ends_in > 0 else ends_in - DAY
        builder = (
            _builder(name, key, issuer_name, issuer_key, begins_in, ends_in, serial)
            .add_extension(x509.BasicConstraints(ca=False, path_length=None), True)
            .add_extension(x509.ExtendedKeyUsage(list(usages)), False)
        )
        names = [_host(host) for host in hosts] + [
            x509.UniformResourceIdentifier(uri) for uri in uris
        ]
        if names:
            builder = builder.add_extension(x509.SubjectAlternativeName(names), False)
        cert = builder.sign(issuer_key, hashes.SHA256())
        stem = self.directory / (file or name)
        return Leaf(
            _write(f"{stem}.crt", cert.public_bytes(PEM) + (b"" if self_signed else self.chain)),
            _write(f"{stem}.key", _key_bytes(key, passphrase)),
            cert,
        )

    def node(self, node_id=None, hosts=LOCAL, **options):
        """For a node; without an id it has no URI kvd://node/ID."""
        uris = [f"kvd://node/{node_id}"] if node_id else []
        return self.issue(f"node{node_id or ''}", hosts, uris, **options)

    def user(self, name, **options):
        return self.issue(name, uris=[f"kvd://user/{name}"], **{"usages": [CLIENT], **options})

    def revoke(self, *certificates, ends_in=30 * DAY):
        """Adds leaves or intermediate CAs to the list, writes it again, and returns its path."""
        self.revoked += certificates
        pem = self.list_of(self.revoked, ends_in=ends_in)
        return _write(self.directory / f"{self.name}.crl", pem)

    def list_of(self, certificates, *extensions, ends_in=30 * DAY):
        """Returns a CRL as PEM."""
        begin = _moment(min(ends_in, 0) - DAY)
        builder = (
            x509.CertificateRevocationListBuilder()
            .issuer_name(_name(self.name))
            .last_update(begin)
            .next_update(_moment(ends_in))
        )
        for extension in extensions:
            builder = builder.add_extension(extension, not isinstance(extension, x509.CRLNumber))
        for each in certificates:
            builder = builder.add_revoked_certificate(
                x509.RevokedCertificateBuilder()
                .serial_number(each.x509.serial_number)
                .revocation_date(begin)
                .build()
            )
        return builder.sign(self.private_key, hashes.SHA256()).public_bytes(PEM)


def client_context(ca, leaf=None, version=None):
    """A context of Python's ssl that trusts the CA. version: the only one that it speaks."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(ca.cert)
    if leaf:
        context.load_cert_chain(leaf.cert, leaf.key)
    if version:
        context.minimum_version = context.maximum_version = version
    return context
