"""Directs tests/fault/libkv_ask.c, and runs nodes that may want TLS and a login."""

import contextlib
import os
import ssl
import subprocess
import tempfile

import ended
import kvcluster
from kvcluster import kv
from player import Player
from tls_clients import Frames

# Longer than a test waits: an error that comes only at the deadline fails the test.
DEADLINE_MS = 600000
ANY_CERTIFICATE = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
ANY_CERTIFICATE.check_hostname, ANY_CERTIFICATE.verify_mode = False, ssl.CERT_NONE


def arguments(options):
    return [f"{name}={value}" for name, value in {"deadline_ms": DEADLINE_MS, **options}.items()]


class Asker(Player):
    """`opened` is the answer of kv_client_open."""

    def __init__(self, program, **options):
        self.err = tempfile.NamedTemporaryFile()
        self.process = subprocess.Popen([program, *arguments(options)], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, stderr=self.err)
        os.set_blocking(self.process.stdout.fileno(), False)
        self.pending = b""
        self.opened = self.answer()

    def __exit__(self, *_):
        """The program closes its client in order, and may have ended already."""
        with self.err:
            self.process.stdin.close()
            try:
                self.process.wait(kvcluster.PATIENCE_S)
            finally:
                self.kill()
            ended.judge(self.process, self.err.name)

    def do(self, *words):
        """Returns the result of a call that must succeed."""
        status, _, result = self.ask(*words).partition(" ")
        assert status == "OK", f"{words}: {status} {result}"
        return result


class Node(kvcluster.Node):
    """Is asked by its admin.key, which needs neither a CA nor a user."""

    def admin(self, **options):
        key = self.admin_key()
        if "fingerprint" not in key:
            return super().admin(**options)
        client = Frames(self, ANY_CERTIFICATE)
        login = kv.Login(admin_key=bytes.fromhex(key["secret"]))
        client.send(kvcluster.HELLO, kv.Hello(protocol_version=1, login=login))
        client.hello = client.receive()
        return client

    def ask_status(self, **options):
        with contextlib.closing(self.admin(**options)) as client:
            if client.hello.code != kv.OK:
                raise ConnectionRefusedError(client.hello.message)
            return client.call(status=kv.Status()).status

    def serves(self):
        try:
            return self.is_running() and self.ask_status().state == "serving"
        except (OSError, EOFError):
            return False


class Cluster(kvcluster.Cluster):
    node_class = Node
