"""A client that sends single frames of HTTP/2, also wrong ones, and reads only when asked."""

import collections
import contextlib
import struct
import urllib.parse

import hpack

from etcdapi import PATHS, types_of
from tls_clients import dial

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, RST_STREAM, SETTINGS = 0, 1, 3, 4
PING, GOAWAY, WINDOW_UPDATE, CONTINUATION = 6, 7, 8, 9
END_STREAM, ACK, END_HEADERS = 1, 1, 4
PROTOCOL_ERROR, FLOW_CONTROL_ERROR, FRAME_SIZE_ERROR = 1, 3, 6
CANCEL, COMPRESSION_ERROR, ENHANCE_YOUR_CALM = 8, 9, 11
FRAME_BYTES_MAX, WINDOW_MAX = 16384, 2**31 - 1


def frame(kind, flags=0, stream=0, payload=b""):
    return struct.pack(">IBI", len(payload) << 8 | kind, flags, stream) + payload


def number_frame(kind, stream, number):
    return frame(kind, 0, stream, struct.pack(">I", number))


def framed(payload, flag=0):
    """A message of gRPC."""
    return struct.pack(">BI", flag, len(payload)) + payload


def request(method, **fields):
    return framed(types_of(method)[0](**fields).SerializeToString())


def data(stream, payload, flags=0):
    pieces = [
        payload[at : at + FRAME_BYTES_MAX] for at in range(0, len(payload), FRAME_BYTES_MAX)
    ] or [b""]
    return b"".join(frame(DATA, 0, stream, piece) for piece in pieces[:-1]) + frame(
        DATA, flags, stream, pieces[-1]
    )


def head_block(method, fields=()):
    """Uses no dynamic table, so it fits every connection. Leaves out fields that are None."""
    every = {
        ":method": "POST",
        ":scheme": "http",
        ":path": PATHS.get(method, method),
        "content-type": "application/grpc",
        **dict(fields),
    }
    return hpack.Encoder().encode(
        [
            hpack.NeverIndexedHeaderTuple(name, value)
            for name, value in every.items()
            if value is not None
        ],
        huffman=False,
    )


class Received:
    """What has come on one stream."""

    def __init__(self):
        self.fields = {}
        self.body = bytearray()
        self.reset = None
        self.is_ended = False

    def messages(self, kind):
        found, at = [], 0
        while at < len(self.body):
            end = at + 5 + int.from_bytes(self.body[at + 1 : at + 5], "big")
            found.append(kind.FromString(bytes(self.body[at + 5 : end])))
            at = end
        return found


class Http2:
    """`window` is that of each stream; the window of the connection is as large as can be."""

    def __init__(self, port, window=WINDOW_MAX, greets=True, **options):
        self.socket = dial(port, **options)
        self.file = self.socket.makefile("rb")
        self.decoder = hpack.Decoder()
        self.streams = collections.defaultdict(Received)
        self.goaway = None
        self.pongs = 0
        self.last_id = -1
        if greets:
            self.send(
                PREFACE
                + frame(SETTINGS, payload=struct.pack(">HI", 4, window))
                + number_frame(WINDOW_UPDATE, 0, WINDOW_MAX - 65535)
            )
            # The node's larger windows count from here on.
            self.send(frame(SETTINGS, ACK))

    def send(self, frames):
        self.socket.sendall(frames)

    def next_id(self):
        self.last_id += 2
        return self.last_id

    def begin_many(self, count, method, body=None, fields=(), flags=END_STREAM):
        """Opens equal streams in one write. `flags` are those of the body's last frame."""
        streams, head = [self.next_id() for _ in range(count)], head_block(method, fields)
        self.send(
            b"".join(
                frame(HEADERS, END_HEADERS, stream, head)
                + (b"" if body is None else data(stream, body, flags))
                for stream in streams
            )
        )
        return streams

    def begin(self, *arguments, **options):
        return self.begin_many(1, *arguments, **options)[0]

    def read(self):
        """Takes one frame. False: the connection has ended."""
        header = self.file.read(9)
        if not header:
            return False
        word, flags, stream = struct.unpack(">IBI", header)
        kind, payload = word & 255, self.file.read(word >> 8)
        if kind == DATA:
            self.streams[stream].body += payload
        elif kind == HEADERS:
            self.streams[stream].fields.update(self.decoder.decode(payload))
        elif kind == RST_STREAM:
            self.streams[stream].reset = int.from_bytes(payload, "big")
        elif kind == GOAWAY:
            self.goaway = int.from_bytes(payload[4:8], "big"), payload[8:].decode()
        self.pongs += kind == PING
        if kind == RST_STREAM or (kind in (DATA, HEADERS) and flags & END_STREAM):
            self.streams[stream].is_ended = True
        return True

    def read_until(self, condition):
        while not condition():
            assert self.read(), f"the connection has ended: {self.goaway}"

    def sync(self):
        """Returns when the node has read all that was sent."""
        pongs = self.pongs
        self.send(frame(PING, payload=bytes(8)))
        self.read_until(lambda: self.pongs > pongs)

    def end_of(self, stream):
        self.read_until(lambda: self.streams[stream].is_ended)
        return self.streams[stream]

    def status(self, stream):
        """The code and the text of gRPC."""
        fields = self.end_of(stream).fields
        return int(fields["grpc-status"]), urllib.parse.unquote(fields.get("grpc-message", ""))

    def call(self, method, fields=(), **request_fields):
        return self.status(self.begin(method, request(method, **request_fields), fields))

    def last_word(self):
        """Waits for the end of the connection. Returns the code and the text of its GOAWAY."""
        with contextlib.suppress(ConnectionResetError):
            while self.read():
                pass
        return self.goaway

    def close(self):
        self.file.close()
        self.socket.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()
