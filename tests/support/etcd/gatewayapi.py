"""A client of etcd's JSON gateway that shows the bytes of HTTP/1.1, and the metrics of a page."""

import base64
import collections
import json
import socket

from kvcluster import HOST, PATIENCE_S

Answer = collections.namedtuple("Answer", "code fields body")


def b64(data):
    return base64.b64encode(data.encode() if isinstance(data, str) else data).decode()


def request(path, body=b"", method="POST", **fields):
    """The bytes of a request. body: bytes, or a value for JSON. A field with None is left out."""
    body = body if isinstance(body, bytes) else json.dumps(body).encode()
    fields = {"host": HOST, "content_length": len(body), **fields}
    lines = [
        f"{name.replace('_', '-')}: {value}\r\n"
        for name, value in fields.items()
        if value is not None
    ]
    return f"{method} {path} HTTP/1.1\r\n{''.join(lines)}\r\n".encode() + body


class Gateway:
    """One connection."""

    def __init__(self, port):
        self.socket = socket.create_connection((HOST, port), timeout=PATIENCE_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.file = self.socket.makefile("rb")
        self.send = self.socket.sendall

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.file.close()
        self.socket.close()

    def head(self):
        """Returns the status code and the fields."""
        code = int(self.file.readline().split()[1])
        lines = (line.decode().split(":", 1) for line in iter(self.file.readline, b"\r\n"))
        return code, {name.lower(): value.strip() for name, value in lines}

    def raw_chunk(self):
        data = self.file.read(int(self.file.readline(), 16))
        while (line := self.file.readline()) != b"\r\n":
            assert line and not data, "only the last chunk has a trailer"
        return data

    def chunk(self):
        """Returns the object that is the next chunk."""
        return json.loads(self.raw_chunk())

    def answer(self):
        """The body is a list for a stream, an object for other JSON, or else text."""
        code, fields = self.head()
        if fields.get("transfer-encoding") == "chunked":
            chunks = list(iter(self.raw_chunk, b""))
        else:
            chunks = [self.file.read(int(fields["content-length"]))]
        text = b"".join(chunks).decode()
        if text.startswith(('{"result":', '{"error":{')):
            return Answer(code, fields, [json.loads(chunk) for chunk in chunks])
        return Answer(code, fields, json.loads(text) if text.startswith("{") else text)

    def ask(self, *arguments, **fields):
        self.send(request(*arguments, **fields))
        return self.answer()

    def get(self, path, **fields):
        return self.ask(path, method="GET", **fields)

    def call(self, path, body=b"", **fields):
        """Returns the body of an answer that must be OK."""
        answer = self.ask(f"/v3/{path}", body, **fields)
        assert answer.code == 200, answer
        return answer.body

    def watch(self, key, **fields):
        """Begins a watch, and returns its first result."""
        self.send(request("/v3/watch", {"create_request": {"key": b64(key), **fields}}))
        assert self.head()[0] == 200
        return self.chunk()["result"]

    def is_closed(self):
        try:
            return self.file.read(1) == b""
        except ConnectionResetError:
            return True

    def metrics(self, **fields):
        lines = self.get("/metrics", **fields).body.splitlines()
        samples = (line.rsplit(" ", 1) for line in lines if not line.startswith("#"))
        return {name: float(value) for name, value in samples}
