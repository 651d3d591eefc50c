"""What the server answers at its edges, to a client that has nothing but protobuf."""

import pytest

from kvcluster import CREDIT, MIB, PATIENCE_S, STREAM_ITEM, Client, kv

pytestmark = pytest.mark.also_without_threads
ALL = kv.KeyRange(special=kv.KeyRange.ALL)


@pytest.fixture
def client(server):
    client = Client(server.client_port)
    yield client
    client.close()


def test_a_stream_sends_all_that_its_credit_allows(client):
    """Also beyond the 16 MiB that a range sends without a look at whether its reader keeps up."""
    for number in range(20):
        assert client.put(b"large/%d" % number, bytes(MIB)).code == kv.OK
    large = kv.KeyRange(start=b"large/", special=kv.KeyRange.PREFIX)
    first = client.send_request(range=kv.Range(range=large, stream=True, credit=1 << 40))
    items = [client.receive(STREAM_ITEM)]
    while not items[-1].end:
        items.append(client.receive(STREAM_ITEM))
    assert items[-1].code == kv.OK and {item.id for item in items} == {first}
    assert sum(len(item.range.kvs) for item in items) == 20
    # The same, granted behind the request.
    second = client.send_request(range=kv.Range(range=large, stream=True, credit=1))
    client.send(CREDIT, kv.Credit(id=second, bytes=(1 << 64) - 1))
    items = [client.receive(STREAM_ITEM)]
    while not items[-1].end:
        items.append(client.receive(STREAM_ITEM))
    assert sum(len(item.range.kvs) for item in items) == 20


def test_a_refusal_tells_the_revision_of_now(client):
    """It comes from a network thread, which does not ask the core."""
    for number in range(100):
        revision = client.put(b"k", b"%d" % number).revision
        reply = client.put(b"", b"no key")
        assert reply.code == kv.INVALID and reply.revision == revision


def test_a_client_parks_no_waits(server, client):
    """Nodes do so, of clients that have left. Else one client could end the waits of all others."""
    waiter = Client(server.client_port)
    session = waiter.call(session_open=kv.SessionOpen(ttl_ms=60000)).session_open.session_id
    stamp = kv.SessionStamp(session_id=session, sequence=1)
    waiter.send_request(session=stamp, list_pop=kv.ListPop(key=b"parked", block_ms=60000))
    reply = client.call(session_park=kv.SessionPark(all=True))
    assert reply.code == kv.INVALID and "session_cancel" in reply.message
    assert client.call(list_push=kv.ListPush(key=b"parked", elements=[b"x"])).code == kv.OK
    assert waiter.receive().code == kv.OK
    waiter.close()


def test_what_is_cut_is_cut_between_characters(client):
    """Its message would not be UTF-8, and the whole reply could not be read."""
    for before in ("", "x", "xx", "xxx"):
        for name in (before + "\u00e4" * 40, before + "\u20ac" * 40, before + "\U0001f600" * 40):
            reply = client.call(config_set=kv.ConfigSet(name=name, value=1))
            assert reply.code == kv.NOT_FOUND and f'"{name[:15]}' in reply.message


def put_many(client, prefix, numbers):
    for first in range(0, len(numbers), 4000):
        puts = [kv.Request(put=kv.Put(key=b"%s%07d" % (prefix, number), value=b"v"))
                for number in numbers[first:first + 4000]]
        assert client.call(txn=kv.Txn(then=puts)).code == kv.OK


def test_keys_of_the_past_are_counted_however_many(client):
    """The work limit bounds what a command does at once; a count goes on in pieces."""
    put_many(client, b"many/", range(24000))
    many = kv.KeyRange(start=b"many/", special=kv.KeyRange.PREFIX)
    limit = client.call(config_set=kv.ConfigSet(name="work-limit", value=10000))
    assert limit.code == kv.OK
    try:
        past = client.put(b"many/x", b"v").revision
        assert client.put(b"many/y", b"v").code == kv.OK
        assert client.call(count=kv.Count(range=many, at_revision=past)).count.count == 24001
        assert client.call(count=kv.Count(range=many)).count.count == 24002
        reply = client.call(range=kv.Range(range=many, count_only=True, max_mod_revision=past))
        assert (reply.range.count, reply.range.more) == (24001, False)
        reply = client.call(
            range=kv.Range(range=many, count_only=True, at_revision=past, limit=20000))
        assert reply.range.count == 20000
        page = kv.Range(range=many, at_revision=past, limit=1, with_total=True)
        assert client.call(range=page).range.total == 24001
        # After many changes a total is too much work, unless it is the count of the pieces.
        put_many(client, b"many/later/", range(4000))
        assert client.call(config_set=kv.ConfigSet(name="work-limit", value=100)).code == kv.OK
        assert client.call(range=page).code == kv.TOO_LARGE
        page.count_only = True
        assert client.call(range=page).code == kv.TOO_LARGE
        page.limit = 0
        assert client.call(range=page).range.total == 24001
    finally:
        client.call(config_set=kv.ConfigSet(name="work-limit", value=limit.config_set.previous))


@pytest.mark.parametrize("history_bytes", [1 << 28, 0])
def test_a_count_in_pieces_is_of_one_revision(client, history_bytes):
    """That of its answer, whatever is written between its pieces, also where no history is kept."""
    prefix = b"moving-%d/" % history_bytes
    put_many(client, prefix, range(24000))
    moving = kv.KeyRange(start=prefix, special=kv.KeyRange.PREFIX)
    limit = client.call(config_set=kv.ConfigSet(name="work-limit", value=10000))
    history = client.call(config_set=kv.ConfigSet(name="history-bytes", value=history_bytes))
    assert limit.code == history.code == kv.OK
    try:
        first = client.put(prefix + b"first", b"v").revision
        counts, replies, deadline_ms = set(), {}, PATIENCE_S * 1000
        for number in range(200):
            client.send_request(put=kv.Put(key=prefix + b"%d" % number, value=b"v"),
                                deadline_ms=deadline_ms)
            if number % 10 == 0:
                counts.add(client.send_request(
                    range=kv.Range(range=moving, count_only=True, min_mod_revision=1),
                    deadline_ms=deadline_ms))
        for _ in range(200 + len(counts)):
            reply = client.receive()
            replies[reply.id] = reply
        assert {replies[number].code for number in counts} == {kv.OK}
        counted = [(replies[number].revision, replies[number].range.count) for number in counts]
        assert counted == [(revision, 24001 + revision - first) for revision, _ in counted]
    finally:
        client.call(
            config_set=kv.ConfigSet(name="history-bytes", value=history.config_set.previous))
        client.call(config_set=kv.ConfigSet(name="work-limit", value=limit.config_set.previous))


def test_some_versions_of_many(client):
    limit = client.call(config_set=kv.ConfigSet(name="work-limit", value=1000))
    assert limit.code == kv.OK
    try:
        for number in range(1100):
            client.send_request(put=kv.Put(key=b"busy", value=b"%d" % number))
        for number in range(1100):
            assert client.receive().code == kv.OK
        reply = client.call(key_history=kv.KeyHistory(key=b"busy", limit=3, descending=True))
        assert reply.code == kv.OK, reply
        values = [version.kv.value for version in reply.key_history.versions]
        assert values == [b"1099", b"1098", b"1097"]
        assert reply.key_history.more
        # The oldest first are behind all others, too.
        reply = client.call(key_history=kv.KeyHistory(key=b"busy", limit=3))
        assert reply.code == kv.OK, reply
        assert [version.kv.value for version in reply.key_history.versions] == [b"0", b"1", b"2"]
        assert reply.key_history.more
        # Those of long ago lie behind all newer ones.
        oldest = client.call(key_history=kv.KeyHistory(key=b"busy", limit=1, descending=True,
                                                       to_revision=reply.revision - 1090))
        assert [version.kv.value for version in oldest.key_history.versions] == [b"9"]
    finally:
        client.call(config_set=kv.ConfigSet(name="work-limit", value=limit.config_set.previous))
