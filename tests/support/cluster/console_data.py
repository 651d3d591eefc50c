"""Large collections for the console's tests. Element i is `element:` and i in 8 digits."""

from kvcluster import kv

BATCH = 5000


def name_of(i):
    return b"element:%08d" % i


def entries(key, numbers):
    last = kv.StreamId(ms=numbers[-1] + 1)
    content = kv.StreamContent(last_id=last, entries_added=last.ms, entries=[
        kv.StreamEntry(id=kv.StreamId(ms=i + 1), pairs=[b"f", name_of(i)]) for i in numbers])
    return {"stream_load": kv.StreamLoad(key=key, content=content)}


FILL = {
    "hash": lambda key, numbers: {"hash_set": kv.HashSet(key=key, fields=[
        kv.HashField(name=name_of(i), value=b"v") for i in numbers])},
    "list": lambda key, numbers: {"list_push": kv.ListPush(
        key=key, end=kv.LIST_RIGHT, elements=map(name_of, numbers))},
    "set": lambda key, numbers: {"set_add": kv.SetAdd(key=key, members=map(name_of, numbers))},
    "zset": lambda key, numbers: {"zset_add": kv.ZSetAdd(key=key, members=[
        kv.ZSetMember(member=name_of(i), score=i) for i in numbers])},
    "stream": entries,
}


def fill(node, kind, key, count):
    client = node.client()
    for start in range(0, count, BATCH):
        numbers = range(start, min(start + BATCH, count))
        reply = client.call(deadline_ms=30_000, **FILL[kind](key, numbers))
        assert reply.code == kv.OK, reply.message
