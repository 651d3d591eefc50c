"""The requests of dynamo.py over HTTP/2."""

from dynamo import Answer
from http2 import END_STREAM, data

PIECE_BYTES = 256 * 1024  # the node keeps at least twice as much of a stream's window open


def post(connection, request):
    """Sends a request of Dynamo.encode() on a stream of an Http2. Returns the Answer."""
    head, _, body = request.partition(b"\r\n\r\n")
    lines = (line.split(": ", 1) for line in head.decode().split("\r\n")[1:])
    fields = {name.lower(): value for name, value in lines}
    stream = connection.begin("/", fields={":authority": fields.pop("host"), **fields})
    for at in range(0, len(body), PIECE_BYTES):
        connection.send(data(stream, body[at:at + PIECE_BYTES]))
        connection.sync()
    connection.send(data(stream, b"", END_STREAM))
    answer = connection.end_of(stream)
    return Answer(int(answer.fields[":status"]), answer.fields, bytes(answer.body))
