"""Requests to the console's endpoints, as its page sends them."""

import base64
import contextlib
import http.client
import json
import types

from kvcluster import HOST, PATIENCE_S

FROM_PAGE = {"Kvd-Console": "1"}


def wire(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def parts(*items):
    """Returns the body that has these parts."""
    return b"".join(len(item).to_bytes(4, "little") + item for item in items)


def send(node, path, headers=(), host=HOST, method="GET", body=None):
    connection = http.client.HTTPConnection(host, node.ports["http"], timeout=PATIENCE_S)
    connection.request(method, path, body, dict(headers))
    return connection


def receive(connection):
    with contextlib.closing(connection):
        answer = connection.getresponse()
        text = answer.read().decode()
    is_json = answer.headers["Content-Type"] == "application/json"
    return types.SimpleNamespace(
        code=answer.status, headers=answer.headers, text=text, json=is_json and json.loads(text)
    )


def get(node, path, headers=(), **options):
    return receive(send(node, path, headers, **options))


def begin(node, name, headers=(), body=None, **parameters):
    query = "&".join(f"{k}={wire(v) if isinstance(v, bytes) else v}" for k, v in parameters.items())
    return send(node, f"/console/api/{name}?{query}", {**FROM_PAGE, **dict(headers)},
                method="GET" if body is None else "POST", body=body)


def api(node, name, headers=(), **parameters):
    return receive(begin(node, name, headers, **parameters))
