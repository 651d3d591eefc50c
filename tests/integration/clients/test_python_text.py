"""The clients of Python that return str."""

import asyncio
import dataclasses

import pytest
from google.protobuf.message import Message
from kvcluster import KVD, PATIENCE_S
from pythoncase import kvd
from typed_calls import PYTHON, results_of

from kvd.testing import Node


@pytest.fixture
def node():
    with Node(program=KVD) as node:
        yield node


@pytest.fixture
def client(node):
    with kvd.TextClient(node.endpoint, timeout=PATIENCE_S) as client:
        yield client


def strings_in(value) -> list:
    if isinstance(value, (str, bytes)):
        return [value]
    if dataclasses.is_dataclass(value):
        value = [getattr(value, field.name) for field in dataclasses.fields(value)]
    if isinstance(value, dict):
        value = list(value.items())
    if isinstance(value, Message) or not hasattr(value, "__len__"):
        return []
    return [string for part in value for string in strings_in(part)]


def results_and_events(client) -> list:
    with client.watch(kvd.prefix(""), with_previous=True) as watch:
        results = results_of(client)
        last = client.put("last", "")
        events = [next(watch)]
        while events[-1].revision < last:
            events.append(next(watch))
    return [*results, events]


def test_every_call_and_event_has_the_text_of_the_bytes(client):
    with Node(program=KVD) as other, kvd.Client(other.endpoint, timeout=PATIENCE_S) as binary:
        rows = zip([*PYTHON, "watch"], results_and_events(client), results_and_events(binary))
    for call, text, raw in rows:
        wanted = [string.decode(errors="surrogateescape") for string in strings_in(raw)]
        assert strings_in(text) == wanted, call


def test_bytes_that_are_no_utf8_return_unchanged(node, client):
    raw = bytes(range(256)) + b"\xed\xb2\x80"
    client.list_push("jobs", raw)
    text = client.list_pop("jobs")
    assert text[0x7F:0x81] == "\x7f\udc80"
    client.put(text, text)
    with kvd.Client(node.endpoint, timeout=PATIENCE_S) as binary:
        assert binary.get(raw) == raw


def test_the_class_of_a_transaction_decides_on_its_results(client):
    client.set_add("s", "é")
    outer, inner = kvd.TextTransaction(), kvd.Transaction()
    text, raw = outer.then.set_members("s"), inner.then.set_members("s")
    outer.then.commit(inner)
    assert client.commit(outer) and (text.value, raw.value) == (["é"], ["é".encode()])


def test_leases_and_elections(client):
    with client.lease(600) as lease:
        client.put("é", "", lease=lease)
        assert list(client.with_options(serializable=True).lease_keys(lease)) == ["é"]
    with client.election("é", "ü", ttl=600) as election:
        assert election.key.startswith("é/") and not client.lock("é").acquire(0)
        assert next(election.observe()) == kvd.Leader(election.key, "ü", election.token)


def test_asyncio(node):
    async def main():
        async with kvd.AsyncTextClient(node.endpoint, timeout=PATIENCE_S) as client:
            async with client.subscribe("é") as messages:
                revision = await client.publish("é", "ü")
                assert await messages.next() == kvd.Message("é", "ü", revision)

    asyncio.run(main())


def test_an_annotation_of_the_released_package_still_evaluates():
    assert kvd.Popped[kvd.Scored] == kvd.Popped[kvd.Scored, bytes]
