"""A client of each port of a node, plain or by Python's ssl. Each has ask, last_word and close."""

import contextlib
import http.client
import re
import signal
import socket
import ssl

from kvcluster import GOODBYE, HELLO, HOST, PATIENCE_S, Client, kv, wait_until
from resp import Resp


class Refused(Exception):
    """The node has said why, in the client's protocol."""


def dial(port, context=None, session=None, host=HOST):
    """With a context, an end without close_notify raises SSLEOFError."""
    plain = socket.create_connection((host, port), timeout=PATIENCE_S, source_address=(host, 0))
    plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    if not context:
        return plain
    context.options &= ~ssl.OP_IGNORE_UNEXPECTED_EOF
    return context.wrap_socket(
        plain, server_hostname=host, session=session, suppress_ragged_eofs=False
    )


class Frames(Client):
    port = "client"

    def __init__(self, node, *arguments, **options):
        self.socket = dial(node.ports[self.port], *arguments, **options)
        self.last_id = 0
        self.hello = None

    def ask(self):
        """Returns if the node serves the connection."""
        if not self.hello:
            self.send(HELLO, kv.Hello(protocol_version=1, client_name="test"))
            self.hello = self.answer()
        self.send_request(get=kv.Get(key=b"absent"), serializable=True)
        self.answer()
        return self

    def answer(self):
        message = self.receive()
        if isinstance(message, kv.Goodbye) or getattr(message, "code", 0) in (
            kv.PERMISSION,
            kv.UNAUTHENTICATED,
        ):
            raise Refused(f"{kv.Code.Name(message.code)}: {message.message}")
        return message

    def last_word(self):
        """Waits until the node ends the connection."""
        goodbye = self.receive(GOODBYE)
        assert self.socket.recv(1) == b""
        return f"{kv.Code.Name(goodbye.code)}: {goodbye.message}"


class Redis(Resp):
    port = "redis"

    def __init__(self, node, *arguments, **options):
        self.socket = dial(node.ports[self.port], *arguments, **options)
        self.file = self.socket.makefile("rb")

    def ask(self):
        answer = self.call("PING")
        if answer != b"+PONG\r\n":
            raise Refused(answer.decode().strip())
        return self

    def last_word(self):
        return self.file.read().decode().strip()

    def close(self):
        self.__exit__()


class Http:
    port = "http"

    def __init__(self, node, *arguments, **options):
        self.socket = dial(node.ports[self.port], *arguments, **options)

    def get(self, path):
        self.socket.sendall(f"GET {path} HTTP/1.1\r\nHost: test\r\n\r\n".encode())
        return self.answer()

    def answer(self):
        answer = http.client.HTTPResponse(self.socket)
        answer.begin()
        return answer.status, answer.read().decode()

    def ask(self):
        code, text = self.get("/status")
        if code != 200:
            raise Refused(f"{code}: {text.strip()}")
        return self

    def last_word(self):
        return "%d: %s" % self.answer()

    def close(self):
        self.socket.close()


KINDS = (Frames, Redis, Http)


def alert_for(kind, node, context, session=None):
    """The alert that ends the handshake. With TLS 1.3 it comes with the first read."""
    try:
        with dial(node.ports[kind.port], context, session) as connection:
            said = connection.recv(1000)
    except ssl.SSLError as error:
        return error.reason or str(error)
    raise AssertionError(f"the handshake has succeeded: {said}")


@contextlib.contextmanager
def serving(cluster, *options):
    """Node 1 of a cluster of one. The log tells when it serves, since /health may need TLS."""
    node = cluster.nodes[1]
    try:
        node.log.write_text("")
        node.start("--redis-listen=127.0.0.1:0", *options)
        wait_until(lambda: "kvd serving" in node.log.read_text(), "the node serves")
        yield node
    finally:
        cluster.__exit__()


def reload(node):
    """Sends SIGHUP, and returns the line of the log that has the result."""

    def results():
        return re.findall(r".* tls (?:reloaded|reload_failed) for=clients .*", node.log.read_text())

    before = len(results())
    node.signal(signal.SIGHUP)
    return wait_until(lambda: results()[before:], "the files are read again")[0]


def metrics(node, context):
    """{name with labels: value}"""
    client = Http(node, context)
    code, text = client.get("/metrics")
    client.close()
    assert code == 200
    return {
        name: float(value) for name, value in re.findall(r"^(kvd_\S+) (\S+)$", text, re.MULTILINE)
    }


def client_hello(context):
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    try:
        context.wrap_bio(incoming, outgoing, server_hostname=HOST).do_handshake()
    except ssl.SSLWantReadError:
        pass
    return outgoing.read()


def read_to_end(connection):
    """Raises a timeout unless the node closes the connection."""
    try:
        while connection.recv(65536):
            pass
    except ConnectionResetError:
        pass
