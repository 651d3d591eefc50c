"""A connection that speaks the protocol of redis and gives answers as they came, byte by byte."""

import socket


def encode(*words: bytes | str | int) -> bytes:
    texts = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    bulks = [b"$%d\r\n%b\r\n" % (len(text), text) for text in texts]
    return b"*%d\r\n" % len(texts) + b"".join(bulks)


class Resp:
    def __init__(self, address: tuple[str, int] | str, timeout_s: float = 20) -> None:
        self.socket = socket.socket(socket.AF_UNIX if isinstance(address, str) else socket.AF_INET)
        self.socket.settimeout(timeout_s)
        self.socket.connect(address)
        self.file = self.socket.makefile("rb")

    def __enter__(self) -> "Resp":
        return self

    def __exit__(self, *_: object) -> None:
        self.file.close()
        self.socket.close()

    def send(self, data: bytes) -> None:
        self.socket.sendall(data)

    def call(self, *words: bytes | str | int) -> bytes:
        self.send(encode(*words))
        return self.read()

    def read(self) -> bytes:
        """One whole answer; b"" at the end of the connection."""
        line = self.file.readline()
        if line and not line.endswith(b"\n"):
            raise EOFError(f"the connection has ended within a line: {line[:80]!r}")
        kind, rest = line[:1], line[1:-2]
        if kind in (b"$", b"=") and rest != b"-1":
            return line + self.file.read(int(rest) + 2)
        elements = {b"*": 1, b"~": 1, b">": 1, b"%": 2}.get(kind, 0)
        if elements == 0 or rest == b"-1":
            return line
        return line + b"".join(self.read() for _ in range(int(rest) * elements))


def ask(client: Resp, pipeline: list) -> list[bytes]:
    """Sends all commands before it reads their answers."""
    client.send(b"".join(encode(*words) for words in pipeline))
    return [client.read() for _ in pipeline]


def say(client: Resp, line: str) -> bytes:
    return client.call(*line.split())


def parts(answer: bytes) -> tuple[bytes, list[bytes]]:
    """The first line of an answer, and the answers of which it consists."""
    line, rest = answer.split(b"\r\n", 1)
    if line[:1] not in (b"*", b"~", b">", b"%") or line[1:] == b"-1":
        return answer, []
    elements = []
    while rest:
        size = _size(rest)
        elements.append(rest[:size])
        rest = rest[size:]
    return line, elements


def _size(answer: bytes) -> int:
    """Of the first answer here."""
    size = answer.index(b"\r\n") + 2
    kind, text = answer[:1], answer[1:size - 2]
    if kind in (b"$", b"=") and text != b"-1":
        return size + int(text) + 2
    elements = {b"*": 1, b"~": 1, b">": 1, b"%": 2}.get(kind, 0)
    for _ in range(int(text) * elements if elements and text != b"-1" else 0):
        size += _size(answer[size:])
    return size


Value = bytes | int | None | list["Value"]


def decode(answer: bytes) -> Value:
    """A whole answer of RESP2: texts and errors are bytes."""
    value, rest = _decode(answer)
    assert rest == b"", rest
    return value


def _decode(answer: bytes) -> tuple[Value, bytes]:
    line, rest = answer.split(b"\r\n", 1)
    kind, text = line[:1], line[1:]
    if kind in (b"+", b"-"):
        return text, rest
    number = int(text)
    if kind == b":":
        return number, rest
    if number < 0:
        return None, rest
    if kind == b"$":
        return rest[:number], rest[number + 2:]
    values: list[Value] = []
    for _ in range(number):
        value, rest = _decode(rest)
        values.append(value)
    return values, rest
