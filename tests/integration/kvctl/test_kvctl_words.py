"""What kvctl makes of its words and of the answers, against a server that the test plays."""

import json
import os

import pytest
from google.protobuf import text_format

from fakeserver import FakeServer
from kvcluster import HOST, kv, run_kvctl


def run(reply, *words, stdin="", code=0):
    """Request that was sent (text, one line; None: none), and what was printed."""
    with FakeServer(lambda request: kv.Reply.FromString(reply.SerializeToString())) as server:
        result = run_kvctl(f"{HOST}:{server.port}", *words, stdin=stdin,
                           env={**os.environ, "KVCTL_HISTORY": ""})
    assert result.returncode == code, (words, result)
    if not server.requests:
        return None, result.stdout, result.stderr
    request = server.requests[0]
    request.id = request.deadline_ms = 0
    request.ClearField("session")
    return text_format.MessageToString(request, as_one_line=True), result.stdout, result.stderr


def canonical(text):
    """As this version of protobuf writes it."""
    return text_format.MessageToString(text_format.Parse(text, kv.Request()), as_one_line=True)


def reply(**result):
    return kv.Reply(revision=7, **result)


COUNT = kv.CountResult(count=3)
NUMBER = kv.CounterResult(value=-4)
NUMBERS = kv.NumbersResult(numbers=[1, -2])
DONE = kv.DoneResult(done=True)
TWO = kv.ElementsResult(elements=[b"a", b"(nil)"])
NOTHING = kv.ElementsResult()
PRESENT = kv.PresentResult(present=[True, False])
FIELDS = kv.HashFieldsResult(fields=[kv.HashField(name=b"a", value=b"x\ty"), kv.HashField(name=b"b\xff")])
MEMBERS = kv.ZSetMembersResult(members=[kv.ZSetMember(member=b"p", score=0.1),
                                        kv.ZSetMember(member=b"q", score=float("inf"))])
STORED = kv.ElementsResult(stored=3)
ZSTORED = kv.ZSetMembersResult(stored=3)

TREE = kv.ScriptResult(values=[
    kv.ScriptValue(kind=kv.SCRIPT_ARRAY, integer=4), kv.ScriptValue(kind=kv.SCRIPT_INTEGER, integer=1),
    kv.ScriptValue(kind=kv.SCRIPT_MAP, integer=1), kv.ScriptValue(kind=kv.SCRIPT_STRING, text=b"a"),
    kv.ScriptValue(kind=kv.SCRIPT_DOUBLE, number=0.5), kv.ScriptValue(kind=kv.SCRIPT_MAP), kv.ScriptValue()])
RAISED = kv.ScriptResult(values=[kv.ScriptValue(kind=kv.SCRIPT_ERROR, text=b"ERR no")], raised=True)
LIBRARIES = kv.LibraryListResult(libraries=[kv.Library(name=b"shop", text=b"one\ntwo", functions=[
    kv.LibraryFunction(name=b"f", description=b"reads", flags=[b"no-writes", b"allow-oom"])])])
BIT = kv.BitsResult(numbers=[1], done=[True])
PLACES = kv.GeoResult(places=[kv.GeoPlace(member=b"p", longitude=1.5, latitude=-2),
                              kv.GeoPlace(member=b"q", distance=2500)])

LEASE = kv.LeaseResult(lease_id=7, ttl_ms=30000)
RENEWED = kv.LeaseKeepAliveResult(leases=[LEASE, kv.LeaseResult(lease_id=9)])
LEASE_INFO = kv.LeaseInfoResult(lease_id=7, ttl_ms=30000, remaining_ms=1234, keys=[b"a", b"b\n"], key_count=2)
LEASES = kv.LeaseListResult(lease_ids=[3, 7])
TOPICS = kv.TopicListResult(topics=[kv.TopicInfo(topic=b"chat", messages=2, bytes=9, subscribers=1, newest_revision=5)])

PAIR = kv.KeyValue(key=b"k", value=b"v", type=kv.TYPE_STRING, mod_revision=5, version=2)

SHOP = kv.Grant(range=kv.KeyRange(start=b"shop/", special=kv.KeyRange.PREFIX), read=True, write=True)
NEWS = kv.Grant(range=kv.KeyRange(start=b"a b"), topics=True, read=True)
ROLE = kv.Role(name="r", grants=[SHOP], operate=True, audit=True)
USER = kv.User(name="u", enabled=True, has_password=True, roles=["r", "root"], grants=[NEWS],
               limits=kv.UserLimits(requests_per_s=5, bytes_per_s=2048))
USER_TEXT = "user u: password, roles r,root, 5 requests/s, 2KiB/s\n  read --topics 'a b'\n"
ROLE_TEXT = "role r: operate, audit\n  readwrite --prefix shop/\n"
USE = kv.QuotaUse(quota=kv.Quota(prefix=b"ci/", keys=9, requests_per_s=5), keys=2, bytes=70, refused=1, counting=True)

# Words, the request that they are, the reply, what is printed, exit code. Each command has one: tests/layers/test_commands.py.
XID = kv.StreamId(ms=5, sequence=1)
XENTRY = kv.StreamEntry(id=XID, pairs=[b"a", b"1", b"b", b"x\ty"])
XENTRIES = kv.StreamEntries(key=b"k", entries=[XENTRY, kv.StreamEntry(id=XID, deleted=True)])
XLINES = "5-1\ta=1\tb=x\\ty\n5-1\t(deleted)\n"
CLAIMED = kv.GroupClaimResult(entries=[XENTRY], deleted=[XID], next=XID)
XINFO = kv.StreamInfoResult(length=2, last_id=XID, entries_added=3, group_count=1, now_ms=9, groups=[kv.StreamGroup(
    name=b"g", lag=-1, pending_count=4, consumer_count=1, consumers=[kv.StreamConsumer(name=b"c", seen_ms=2)])])

CASES = [
    ("get k --at 4", 'get { key: "k" at_revision: 4 }', reply(get=kv.GetResult(kv=PAIR)), "v\n", 0),
    ("mget k j --at 4", 'get_many { keys: "k" keys: "j" at_revision: 4 }',
     reply(get_many=kv.HashGetResult(present=[True, False], values=[b"v", b""])), "k\tv\nj\t(nil)\n", 0),
    ("mset k v j w", 'put_many { pairs { key: "k" value: "v" } pairs { key: "j" value: "w" } }', reply(put_many=COUNT),
     "3\n", 0),
    ("mset --nx k v", 'put_many { pairs { key: "k" value: "v" } if_absent: true }', reply(put_many=COUNT), "3\n", 0),
    ("append k v", 'append { key: "k" value: "v" }', reply(append=kv.AppendResult(length=3)), "3\n", 0),
    ("getset k w", 'getset { key: "k" value: "w" }', reply(getset=kv.GetResult(kv=PAIR)), "v\n", 0),
    ("getdel k", 'getdel { key: "k" }', reply(getdel=kv.GetResult(kv=PAIR)), "v\n", 0),
    ("strlen k", 'strlen { key: "k" }', reply(strlen=kv.StrLenResult(length=3)), "3\n", 0),
    ("getrange k 0 -1", 'get_range { key: "k" last: -1 }', reply(get_range=kv.GetRangeResult(value=b"v")), "v\n", 0),
    ("setrange k 2 v", 'set_range { key: "k" offset: 2 value: "v" }', reply(set_range=kv.AppendResult(length=3)), "3\n", 0),
    ("del k j", 'delete { keys: "k" keys: "j" }', reply(delete=kv.DeleteResult(deleted=2)), "2\n", 0),
    ("exists k j", 'exists { keys: "k" keys: "j" }', reply(exists=kv.ExistsResult(present=[True, False])), "k\tyes\nj\tno\n", 2),
    ("count --prefix k", 'count { range { start: "k" special: PREFIX } }', reply(count=COUNT), "3\n", 0),
    ("put k v --ttl 2h", 'put { key: "k" value: "v" ttl_ms: 7200000 }', reply(put=kv.PutResult(version=1)),
     "OK, revision 7\n", 0),
    ("put k v --lease 7", 'put { key: "k" value: "v" lease_id: 7 }', reply(put=kv.PutResult(version=1)), "OK, revision 7\n", 0),
    ("put k v --keep", 'put { key: "k" value: "v" keep: true }', reply(put=kv.PutResult(version=1)), "OK, revision 7\n", 0),
    ("hset k a 1 --ttl 500ms", 'hash_set { key: "k" fields { name: "a" value: "1" ttl_ms: 500 } }', reply(hash_set=COUNT),
     "3\n", 0),
    ("incr k --ttl 1d", 'counter_add { key: "k" delta: 1 ttl_ms: 86400000 }', reply(counter_add=NUMBER), "-4\n", 0),
    ("expire k 5s", 'expire { key: "k" ttl_ms: 5000 }', reply(expire=DONE), "OK\n", 0),
    ("expire k 5s --nx --gt", 'expire { key: "k" ttl_ms: 5000 if_endless: true if_later: true }', reply(expire=DONE), "OK\n", 0),
    ("expire k 5s --xx --lt", 'expire { key: "k" ttl_ms: 5000 if_ending: true if_earlier: true }', reply(expire=DONE), "OK\n", 0),
    ("getex k 5s", 'expire { key: "k" ttl_ms: 5000 return_value: true }', reply(expire=kv.DoneResult(done=True, kv=PAIR)),
     "v\n", 0),
    ("getex k", 'expire { key: "k" persist: true return_value: true }', reply(expire=kv.DoneResult(done=True, kv=PAIR)),
     "v\n", 0),
    ("put k v --only-string", 'put { key: "k" value: "v" only_string: true }', reply(put=kv.PutResult(version=1)),
     "OK, revision 7\n", 0),
    ("expire k --lease 7", 'expire { key: "k" lease_id: 7 }', reply(expire=DONE), "OK\n", 0),
    ("persist k", 'persist { key: "k" }', reply(persist=DONE), "OK\n", 0),
    ("ttl k", 'ttl { key: "k" }', reply(ttl=kv.TtlResult(remaining_ms=4120)), "4120ms\n", 0),
    ("ttl k", 'ttl { key: "k" }', reply(ttl=kv.TtlResult(remaining_ms=120000, lease_id=7)), "2m, lease 7\n", 0),
    ("ttl k", 'ttl { key: "k" }', reply(ttl=kv.TtlResult(remaining_ms=-1)), "(none)\n", 0),
    ("-o value ttl k", 'ttl { key: "k" }', reply(ttl=kv.TtlResult(remaining_ms=5000)), "5000\n", 0),
    ("lease grant 30s", 'lease_grant { ttl_ms: 30000 }', reply(lease_grant=LEASE), "7\n", 0),
    ("lease grant 30s --id 7", 'lease_grant { lease_id: 7 ttl_ms: 30000 }', reply(lease_grant=LEASE), "7\n", 0),
    ("lease grant 30s --json", 'lease_grant { ttl_ms: 30000 }', reply(lease_grant=LEASE),
     '{"lease_id":7,"ttl_ms":30000}\n', 0),
    ("lease revoke 7", 'lease_revoke { lease_id: 7 }', reply(lease_revoke=COUNT), "3\n", 0),
    ("lease keepalive 7 9", 'lease_keep_alive { lease_ids: 7 lease_ids: 9 }', reply(lease_keep_alive=RENEWED),
     "7\t30s\n9\t(ended)\n", 2),
    ("lease info 7", 'lease_info { lease_id: 7 with_keys: true }', reply(lease_info=LEASE_INFO),
     "lease 7, ttl 30s, remaining 1234ms, 2 keys\na\nb\\n\n", 0),
    ("lease list 2 --limit 2", 'lease_list { after_id: 2 limit: 2 }', reply(lease_list=LEASES), "3\n7\n", 0),
    ("publish t hello", 'publish { topic: "t" payload: "hello" }', reply(publish=kv.PublishResult(revision=7)),
     "OK, revision 7\n", 0),
    ("topics c", 'topic_list { prefix: "c" }', reply(topic_list=TOPICS),
     "chat\t2 messages, 9 bytes, 1 subscribers here, newest at revision 5\n", 0),
    ("incr k", 'counter_add { key: "k" delta: 1 }', reply(counter_add=NUMBER), "-4\n", 0),
    ("decr k --min 0 --max -1 --initial 5", 'counter_add { key: "k" delta: -1 min { } max { value: -1 } initial: 5 }',
     reply(counter_add=NUMBER), "-4\n", 0),
    ("incrby k -9223372036854775808", 'counter_add { key: "k" delta: -9223372036854775808 }', reply(counter_add=NUMBER),
     "-4\n", 0),
    ("decrby k 2", 'counter_add { key: "k" delta: -2 }', reply(counter_add=NUMBER), "-4\n", 0),
    ("counter k --at-revision 3", 'counter_get { key: "k" at_revision: 3 }', reply(counter_get=NUMBER), "-4\n", 0),
    ("counter k -4", 'counter_set { key: "k" value: -4 }', reply(counter_set=NUMBER), "-4\n", 0),
    ("limit k --rate 100/s --burst 20", 'limiter_acquire { key: "k" rate: 100 period_ms: 1000 burst: 20 n: 1 }',
     reply(limiter_acquire=kv.LimiterResult(allowed=True, remaining=19)), "allowed, 19 remaining\n", 0),
    ("limit k --rate 3/2h --permits 2", 'limiter_acquire { key: "k" rate: 3 period_ms: 7200000 burst: 3 n: 2 }',
     reply(limiter_acquire=kv.LimiterResult(retry_after_ms=40)), "refused, 0 remaining, retry after 40 ms\n", 2),
    ("hset k a 1 b 2", 'hash_set { key: "k" fields { name: "a" value: "1" } fields { name: "b" value: "2" } }',
     reply(hash_set=COUNT), "3\n", 0),
    ("hset --nx k a 1", 'hash_set { key: "k" fields { name: "a" value: "1" } if_absent: true }', reply(hash_set=COUNT),
     "3\n", 0),
    ("hget k a", 'hash_get { key: "k" fields: "a" }', reply(hash_get=kv.HashGetResult(present=[True], values=[b"(nil)"])),
     "\\(nil)\n", 0),
    ("hget k a", 'hash_get { key: "k" fields: "a" }', reply(hash_get=kv.HashGetResult(present=[False], values=[b""])),
     "(nil)\n", 2),
    ("hmget k a b --rev 4", 'hash_get { key: "k" fields: "a" fields: "b" at_revision: 4 }',
     reply(hash_get=kv.HashGetResult(present=[True, False], values=[b"x", b""])), "a\tx\nb\t(nil)\n", 0),
    ("hgetall k", 'hash_get_all { key: "k" }', reply(hash_get_all=FIELDS), "a\tx\\ty\nb\\xff\t\n", 0),
    ("hscan k --cursor 6162 --limit 2", 'hash_scan { key: "k" cursor: "ab" limit: 2 }', reply(hash_scan=FIELDS),
     "a\tx\\ty\nb\\xff\t\n", 0),
    ("hkeys k --limit 2 --at 5", 'hash_names { key: "k" limit: 2 at_revision: 5 }', reply(hash_names=TWO),
     "a\n\\(nil)\n", 0),
    ("hdel k a b", 'hash_delete { key: "k" fields: "a" fields: "b" }', reply(hash_delete=COUNT), "3\n", 0),
    ("hexists k a b", 'hash_exists { key: "k" fields: "a" fields: "b" }', reply(hash_exists=PRESENT), "a\tyes\nb\tno\n", 2),
    ("hlen k --at 2", 'hash_len { key: "k" at_revision: 2 }', reply(hash_len=COUNT), "3\n", 0),
    ("hincrby k a -1", 'hash_add { key: "k" field: "a" delta: -1 }', reply(hash_add=NUMBER), "-4\n", 0),
    ("lpush k a b", 'list_push { key: "k" elements: "a" elements: "b" }', reply(list_push=COUNT), "3\n", 0),
    ("rpush --xx k a", 'list_push { key: "k" end: LIST_RIGHT elements: "a" if_present: true }', reply(list_push=COUNT),
     "3\n", 0),
    ("lpop k", 'list_pop { key: "k" }', reply(list_pop=TWO), "a\n", 0),
    ("lpop k", 'list_pop { key: "k" }', reply(list_pop=NOTHING), "(nil)\n", 2),
    ("rpop k 2", 'list_pop { key: "k" end: LIST_RIGHT count: 2 }', reply(list_pop=TWO), "a\n\\(nil)\n", 0),
    ("blpop k 2", 'list_pop { key: "k" block_ms: 2000 }', reply(list_pop=TWO), "a\n", 0),
    ("blpop k j 2", 'list_pop { block_ms: 2000 keys: "k" keys: "j" }',
     reply(list_pop=kv.ElementsResult(elements=[b"a"], key=b"j")), "j\ta\n", 0),
    ("brpop k 500ms", 'list_pop { key: "k" end: LIST_RIGHT block_ms: 500 }', kv.Reply(code=kv.DEADLINE, message="none came"),
     "(nil)\n", 2),
    ("lrange k 0 -1", 'list_range { key: "k" last: -1 }', reply(list_range=TWO), "a\n\\(nil)\n", 0),
    ("lrange k 0 -1", 'list_range { key: "k" last: -1 }', reply(list_range=NOTHING), "", 0),
    ("lindex k -1", 'list_index { key: "k" index: -1 }', reply(list_index=TWO), "a\n", 0),
    ("lset k 1 x", 'list_set { key: "k" index: 1 element: "x" }', reply(list_set=DONE), "OK\n", 0),
    ("llen k", 'list_len { key: "k" }', reply(list_len=COUNT), "3\n", 0),
    ("linsert k after p e", 'list_insert { key: "k" pivot: "p" element: "e" after: true }', reply(list_insert=COUNT),
     "3\n", 0),
    ("lrem k -2 e", 'list_remove { key: "k" element: "e" count: -2 }', reply(list_remove=COUNT), "3\n", 0),
    ("ltrim k 1 -2", 'list_trim { key: "k" first: 1 last: -2 }', reply(list_trim=COUNT), "3\n", 0),
    ("lmove a b right left", 'list_move { key: "a" from: LIST_RIGHT to: "b" }', reply(list_move=TWO), "a\n", 0),
    ("sadd k a b", 'set_add { key: "k" members: "a" members: "b" }', reply(set_add=COUNT), "3\n", 0),
    ("srem k a", 'set_remove { key: "k" members: "a" }', reply(set_remove=COUNT), "3\n", 0),
    ("sismember k a", 'set_has { key: "k" members: "a" }', reply(set_has=kv.PresentResult(present=[True])), "yes\n", 0),
    ("smismember k a b", 'set_has { key: "k" members: "a" members: "b" }', reply(set_has=PRESENT), "a\tyes\nb\tno\n", 2),
    ("smembers k --limit 2", 'set_members { key: "k" limit: 2 }', reply(set_members=TWO), "a\n\\(nil)\n", 0),
    ("scard k", 'set_len { key: "k" }', reply(set_len=COUNT), "3\n", 0),
    ("spop k", 'set_pop { key: "k" }', reply(set_pop=TWO), "a\n", 0),
    ("srandmember k 2", 'set_random { key: "k" count: 2 }', reply(set_random=TWO), "a\n\\(nil)\n", 0),
    ("sunion a b", 'set_combine { keys: "a" keys: "b" }', reply(set_combine=TWO), "a\n\\(nil)\n", 0),
    ("sinter a b", 'set_combine { combination: COMBINE_INTERSECTION keys: "a" keys: "b" }', reply(set_combine=NOTHING),
     "", 0),
    ("sdiffstore d a b", 'set_combine { combination: COMBINE_DIFFERENCE keys: "a" keys: "b" store: "d" }',
     reply(set_combine=STORED), "3\n", 0),
    ("zadd k 1.5 a -inf b", 'zset_add { key: "k" members { member: "a" score: 1.5 } members { member: "b" score: -inf } }',
     reply(zset_add=kv.ZSetAddResult(added=1, changed=2)), "1\n", 0),
    ("zadd --xx --gt --ch k 1 a", 'zset_add { key: "k" members { member: "a" score: 1 } if_present: true if_greater: true }',
     reply(zset_add=kv.ZSetAddResult(changed=2)), "2\n", 0),
    ("zadd k --incr -.5 a", 'zset_add { key: "k" members { member: "a" score: -0.5 } increment: true }',
     reply(zset_add=kv.ZSetAddResult(changed=1, score=0.1)), "0.1\n", 0),
    ("zadd k --nx --incr 1 a", 'zset_add { key: "k" members { member: "a" score: 1 } if_absent: true increment: true }',
     reply(zset_add=kv.ZSetAddResult()), "(nil)\n", 2),
    ("zrem k a", 'zset_remove { key: "k" members: "a" }', reply(zset_remove=COUNT), "3\n", 0),
    ("zscore k a", 'zset_score { key: "k" members: "a" }', reply(zset_score=kv.ZSetScoreResult(present=[True], scores=[2.5])),
     "2.5\n", 0),
    ("zmscore k a b", 'zset_score { key: "k" members: "a" members: "b" }',
     reply(zset_score=kv.ZSetScoreResult(present=[True, False], scores=[1e300, 0])), "a\t1e+300\nb\t(nil)\n", 0),
    ("zrank k a --rev", 'zset_rank { key: "k" member: "a" descending: true }',
     reply(zset_rank=kv.ZSetRankResult(rank=4, score=2)), "4\n", 0),
    ("zrange k 0 2 --rev --scores", 'zset_range { key: "k" span { ranks { last: 2 } } descending: true }',
     reply(zset_range=MEMBERS), "p\t0.1\nq\tinf\n", 0),
    ("zrange k (1 inf --by-score --offset 1 --limit 2",
     'zset_range { key: "k" span { scores { min { score: 1 exclusive: true } max { score: inf } } } offset: 1 limit: 2 }',
     reply(zset_range=MEMBERS), "p\nq\n", 0),
    ("zrange k 9 1 --by-score --rev", 'zset_range { key: "k" span { scores { min { score: 1 } max { score: 9 } } } '
     'descending: true }', reply(zset_range=MEMBERS), "p\nq\n", 0),
    ("zrange k [a (b --by-lex", 'zset_range { key: "k" span { members { start: "a" end: "b" } } }',
     reply(zset_range=MEMBERS), "p\nq\n", 0),
    ("zrange k (a [b --by-lex", 'zset_range { key: "k" span { members { start: "a\\000" end: "b\\000" } } }',
     reply(zset_range=MEMBERS), "p\nq\n", 0),
    ("zremrange k - (b --by-lex", 'zset_remove_range { key: "k" span { members { start: "\\000" end: "b" } } }',
     reply(zset_remove_range=COUNT), "3\n", 0),
    ("zrange k - + --by-lex", 'zset_range { key: "k" span { members { special: ALL } } }', reply(zset_range=MEMBERS),
     "p\nq\n", 0),
    ("zcount k -inf 3", 'zset_count { key: "k" span { scores { min { score: -inf } max { score: 3 } } } }',
     reply(zset_count=COUNT), "3\n", 0),
    ("zcard k", 'zset_count { key: "k" span { ranks { last: -1 } } }', reply(zset_count=COUNT), "3\n", 0),
    ("zpopmax k 2", 'zset_pop { key: "k" greatest: true count: 2 }', reply(zset_pop=MEMBERS), "p\t0.1\nq\tinf\n", 0),
    ("zpopmin k", 'zset_pop { key: "k" }', reply(zset_pop=MEMBERS), "p\t0.1\nq\tinf\n", 0),
    ("zremrange k 0 -3", 'zset_remove_range { key: "k" span { ranks { last: -3 } } }', reply(zset_remove_range=COUNT),
     "3\n", 0),
    ("zunion a b --weights 1,2.5 --aggregate max --scores",
     'zset_combine { keys: "a" keys: "b" weights: 1 weights: 2.5 aggregate: AGGREGATE_MAX }', reply(zset_combine=MEMBERS),
     "p\t0.1\nq\tinf\n", 0),
    ("zinterstore d a b", 'zset_combine { combination: COMBINE_INTERSECTION keys: "a" keys: "b" store: "d" }',
     reply(zset_combine=ZSTORED), "3\n", 0),
    ("zdiff a b", 'zset_combine { combination: COMBINE_DIFFERENCE keys: "a" keys: "b" }', reply(zset_combine=MEMBERS),
     "p\nq\n", 0),
    ("sort k # n:* --by w:* --alpha --desc --offset 1 --limit 2",
     'sort { key: "k" get: "#" get: "n:*" by: "w:*" alpha: true descending: true offset: 1 limit: 2 }',
     reply(sort=kv.SortResult(present=[True, False], values=[b"a", b""])), "a\t(nil)\n", 0),
    ("sort k --by none --store d", 'sort { key: "k" by: "none" unsorted: true store: "d" }',
     reply(sort=kv.SortResult(stored=3)), "3\n", 0),
    ("eval lua 1 k a b", 'script { text: "lua" keys: "k" arguments: "a" arguments: "b" }',
     reply(script=TREE), "1\na\t0.5\n\n(nil)\n", 0),
    ("evalsha s --read-only", 'script_read { sha1: "s" }',
     reply(script_read=kv.ScriptResult(values=[kv.ScriptValue()])), "(nil)\n", 2),
    ("fcall f 0 a", 'script { function: "f" arguments: "a" }', reply(script=RAISED), "", 4),
    ("script load lua", 'script_load { text: "lua" }', reply(script_load=TWO), "a\n", 0),
    ("script exists a b", 'script_exists { sha1s: "a" sha1s: "b" }', reply(script_exists=PRESENT),
     "a\tyes\nb\tno\n", 2),
    ("script flush", "script_flush { }", reply(script_flush=COUNT), "3\n", 0),
    ("function load --replace a b", 'library_load { texts: "a" texts: "b" replace: true }',
     reply(library_load=TWO), "a\n\\(nil)\n", 0),
    ("function list s*", 'library_list { pattern: "s*" }', reply(library_list=LIBRARIES),
     "shop\tf\tno-writes,allow-oom\treads\n", 0),
    ("function list --with-code", "library_list { with_text: true }", reply(library_list=LIBRARIES),
     "one\\ntwo\n", 0),
    ("function delete a", 'library_delete { name: "a" }', reply(library_delete=COUNT), "OK\n", 0),
    ("function flush", "library_delete { all: true }", reply(library_delete=COUNT), "3\n", 0),
    ("type k --at 3", 'type { key: "k" at_revision: 3 }', reply(type=kv.TypeResult(type=kv.TYPE_ZSET)), "zset\n", 0),
    ("rename a b --nx", 'rename { key: "a" to: "b" if_absent: true }', reply(rename=DONE), "OK\n", 0),
    ("copy a b", 'copy { key: "a" to: "b" }', reply(copy=DONE), "OK\n", 0),
    ("copy a b --keep", 'copy { key: "a" to: "b" keep_life: true }', reply(copy=DONE), "OK\n", 0),
    ("whoami", 'who_am_i { }', reply(who_am_i=kv.WhoAmIResult(mode=kv.AUTH_ON, user=USER, roles=[ROLE])),
     f"{USER_TEXT}role root: may do everything\n{ROLE_TEXT}auth on\n", 0),
    ("auth status", 'who_am_i { }', reply(who_am_i=kv.WhoAmIResult(mode=kv.AUTH_TRIAL)), "trial\n", 0),
    ("auth off", 'auth_set { }', reply(), "OK\n", 0),
    ("auth trial", 'auth_set { mode: AUTH_TRIAL }', reply(), "OK\n", 0),
    ("auth on", 'auth_set { mode: AUTH_ON }', reply(), "OK\n", 0),
    ("user add u --certificate --role a,b --role c --bytes-per-s 1KiB",
     'user_set { name: "u" if_absent: true by_certificate: true add_roles: ["a", "b", "c"] bytes_per_s: 1024 }',
     reply(), "OK\n", 0),
    ("user add default --no-password --disable",
     'user_set { name: "default" if_absent: true no_password: true enabled: false }', reply(), "OK\n", 0),
    ("user set u --enable --no-certificate --remove-role a --requests-per-s 0 --leases 2 --watches 3",
     'user_set { name: "u" if_present: true enabled: true by_certificate: false remove_roles: "a" requests_per_s: 0 '
     'leases: 2 watches: 3 }', reply(), "OK\n", 0),
    ("user set u --clear-roles --clear-grants",
     'user_set { name: "u" if_present: true clear_roles: true grants { clear_keys: true clear_topics: true } }',
     reply(), "OK\n", 0),
    ("user logout u", 'user_set { name: "u" if_present: true logout: true }', reply(), "OK\n", 0),
    ("user grant u read k j", 'user_set { name: "u" if_present: true grants { grant { range { start: "k" } read: true } '
     'grant { range { start: "j" } read: true } } }', reply(), "OK\n", 0),
    ("user revoke u write --all --topics", 'user_set { name: "u" if_present: true grants { '
     'revoke { range { special: ALL } topics: true write: true } } }', reply(), "OK\n", 0),
    ("user delete u", 'user_delete { name: "u" }', reply(), "OK\n", 0),
    ("user list u", 'user_list { name: "u" }', reply(user_list=kv.UserListResult(users=[USER])), USER_TEXT, 0),
    ("role add r --operate", 'role_set { name: "r" if_absent: true operate: true }', reply(), "OK\n", 0),
    ("role set r --no-operate --audit", 'role_set { name: "r" if_present: true operate: false audit: true }', reply(),
     "OK\n", 0),
    ("role grant r write --prefix a --prefix b", 'role_set { name: "r" if_present: true grants { '
     'grant { range { start: "a" special: PREFIX } write: true } grant { range { start: "b" special: PREFIX } write: true } '
     '} }', reply(), "OK\n", 0),
    ("role revoke r readwrite --from a --to b", 'role_set { name: "r" if_present: true grants { '
     'revoke { range { start: "a" end: "b" } read: true write: true } } }', reply(), "OK\n", 0),
    ("role delete r", 'role_delete { name: "r" }', reply(), "OK\n", 0),
    ("role list", 'role_list { }', reply(role_list=kv.RoleListResult(roles=[ROLE])), ROLE_TEXT, 0),
    ("protect app/", 'protect { prefix: "app/" }', reply(), "OK\n", 0),
    ("unprotect --all", 'protect { remove: true }', reply(), "OK\n", 0),
    ("protected", 'protect_list { }', reply(protect_list=kv.ElementsResult(elements=[b"a/"])),
     "a/\n", 0),
    ("quota delete ci/", 'quota_set { quota { prefix: "ci/" } remove: true }', reply(), "OK\n", 0),
    ("quota list c", 'quota_list { from: "c" }', reply(quota_list=kv.QuotaListResult(quotas=[USE])),
     "ci/\t2 of 9 keys, 70 bytes, 0 leased keys, at most 5 requests/s, 1 refused, still counting\n", 0),
    ("dump k", 'dump { key: "k" }', reply(dump=kv.Content(type=kv.TYPE_STRING, value=b"hi")), "CAESAmhp\n", 0),
    ("restore k CAESAmhp --nx --ttl 2s",
     'restore { key: "k" content { type: TYPE_STRING value: "hi" } if_absent: true ttl_ms: 2000 }',
     reply(restore=kv.DoneResult(done=True)), "OK\n", 0),
    ("size k", 'key_size { key: "k" }', reply(key_size=COUNT), "3\n", 0),
    ("randomkey --prefix a", 'key_random { ranges { start: "a" special: PREFIX } }', reply(key_random=TWO), "a\n", 0),
    ("incrbyfloat k -0.5", 'decimal_add { key: "k" delta: "-0.5" }', reply(decimal_add=TWO), "a\n", 0),
    ("hincrbyfloat k f 1", 'decimal_add { key: "k" delta: "1" field: "f" }', reply(decimal_add=TWO), "a\n", 0),
    ("hrandfield k 2 --repeats", 'hash_random { key: "k" count: 2 repeats: true }', reply(hash_random=FIELDS),
     "a\tx\\ty\nb\\xff\t\n", 0),
    ("expire k --until 9", 'expire { key: "k" until_ms: 9 }', reply(expire=DONE), "OK\n", 0),
    ("hexpire k 1s a b --gt", 'hash_expire { key: "k" fields: "a" fields: "b" ttl_ms: 1000 if_later: true }',
     reply(hash_expire=NUMBERS), "1\n-2\n", 0),
    ("hpersist k a b", 'hash_expire { key: "k" fields: "a" fields: "b" }', reply(hash_expire=NUMBERS), "1\n-2\n", 0),
    ("httl k a b", 'hash_ttl { key: "k" fields: "a" fields: "b" }', reply(hash_ttl=NUMBERS), "1\n-2\n", 0),
    ("zrandmember k", 'zset_random { key: "k" }', reply(zset_random=kv.ZSetMembersResult(members=MEMBERS.members[:1])),
     "p\n", 0),
    ("zrange k 0 1 --store t", 'zset_range { key: "k" span { ranks { last: 1 } } store: "t" }',
     reply(zset_range=ZSTORED), "3\n", 0),
    ("bzpopmax a b 1s", 'zset_pop { greatest: true keys: "a" keys: "b" block_ms: 1000 }',
     reply(zset_pop=kv.ZSetMembersResult(key=b"b", members=MEMBERS.members[:1])), "b\tp\t0.1\n", 0),
    ("blmove a b left left 1s", 'list_move { key: "a" to: "b" block_ms: 1000 }', reply(list_move=TWO), "a\n", 0),
    ("touch a b", 'touch { keys: "a" keys: "b" }', reply(touch=COUNT), "3\n", 0),
    ("history k --desc --limit 2 --from-rev 3", 'key_history { key: "k" from_revision: 3 limit: 2 descending: true }',
     reply(key_history=kv.KeyHistoryResult(versions=[
         kv.KeyVersion(kv=kv.KeyValue(key=b"k", mod_revision=6), deleted=True),
         kv.KeyVersion(kv=kv.KeyValue(key=b"k", value=b"v", type=1, mod_revision=5, version=2))])),
     "6\t(deleted)\n5\t2\tstring\tv\n", 0),
    ("digest --prefix p --at 5", 'digest { range { start: "p" special: PREFIX } at_revision: 5 }',
     reply(digest=kv.DigestResult(hash=0xABC, keys=2, revision=5)), "0000000000000abc\t2\t5\n", 0),
    ("ls --sort-by created --desc --limit 1",
     "range { range { special: ALL } limit: 1 descending: true keys_only: true order_by: ORDER_CREATE }",
     reply(range=kv.RangeResult(kvs=[kv.KeyValue(key=b"k")], revision=7)), "k\n", 0),
    ("setbit k 7 1", 'bits { key: "k" fields { offset: 7 action: BIT_SET value: 1 } }', reply(bits=BIT), "1\n", 0),
    ("getbit k 7 --at 4", 'bits_get { key: "k" fields { offset: 7 } at_revision: 4 }', reply(bits_get=BIT), "1\n", 0),
    ("bitfield k GET u4 #2 overflow fail incrby i64 1 -3",
     'bits { key: "k" fields { offset: 8 width: 4 } '
     'fields { offset: 1 width: 64 is_signed: true action: BIT_ADD value: -3 overflow: BIT_FAIL } }',
     reply(bits=kv.BitsResult(numbers=[-5, 0], done=[True, False])), "-5\n(nil)\n", 2),
    ("bitcount k 1 -2 BIT", 'bit_count { key: "k" first: 1 last: -2 in_bits: true }', reply(bit_count=COUNT), "3\n", 0),
    ("bitpos k 0", 'bit_find { key: "k" last: -1 past_end: true }', reply(bit_find=kv.CounterResult(value=-1)), "-1\n", 2),
    ("bitop xor t a b", 'bit_combine { operation: BIT_XOR keys: "a" keys: "b" store: "t" }', reply(bit_combine=COUNT), "3\n", 0),
    ("pfadd k a", 'hll_add { key: "k" elements: "a" }', reply(hll_add=DONE), "1\n", 0),
    ("pfcount k j", 'hll_count { keys: "k" keys: "j" }', reply(hll_count=COUNT), "3\n", 0),
    ("pfmerge k j", 'hll_merge { key: "k" sources: "j" }', reply(hll_merge=DONE), "OK\n", 0),
    ("geoadd k -1.5 2 p --nx", 'geo_add { key: "k" places { member: "p" longitude: -1.5 latitude: 2 } if_absent: true }',
     reply(geo_add=kv.ZSetAddResult(added=1)), "1\n", 0),
    ("geopos k p x q", 'geo_get { key: "k" members: ["p", "x", "q"] }', reply(geo_get=PLACES),
     "p\t1.500000\t-2.000000\nq\t0.000000\t0.000000\n", 2),
    ("geodist k p q km", 'geo_get { key: "k" members: ["p", "q"] }', reply(geo_get=PLACES), "2.5000\n", 0),
    ("geosearch k 1 2 --radius 2.5km --limit 2",
     'geo_search { key: "k" longitude: 1 latitude: 2 radius: 2.5 unit_m: 1000 order: GEO_NEAREST limit: 2 }',
     reply(geo_search=PLACES), "p\t1.500000\t-2.000000\t0.0000\nq\t0.000000\t0.000000\t2500.0000\n", 0),
    ("geosearch k p --box 4x3m --desc --store t --distances",
     'geo_search { key: "k" from_member: "p" in_box: true width: 4 height: 3 unit_m: 1 order: GEO_FARTHEST store: "t" '
     'store_distances: true }', reply(geo_search=kv.GeoResult(stored=3)), "3\n", 0),
    ("xadd k a 1 --maxlen 0", 'stream_add { key: "k" pairs: "a" pairs: "1" trim { max_length: 0 } }',
     reply(stream_add=kv.StreamAddResult(id=XID)), "5-1\n", 0),
    ("xadd k 5-* a 1 --xx",
     'stream_add { key: "k" pairs: "a" pairs: "1" id { ms: 5 } next_sequence: true if_present: true }',
     reply(stream_add=kv.StreamAddResult()), "(nil)\n", 2),
    ("xtrim k --minid 5-1", 'stream_trim { key: "k" trim { min_id { ms: 5 sequence: 1 } } }',
     reply(stream_trim=COUNT), "3\n", 0),
    ("xdel k 1 2", 'stream_delete { key: "k" ids { ms: 1 } ids { ms: 2 } }', reply(stream_delete=COUNT), "3\n", 0),
    ("xlen k --at 4", 'stream_len { key: "k" at_revision: 4 }', reply(stream_len=COUNT), "3\n", 0),
    ("xsetid k 9", 'stream_set { key: "k" last_id { ms: 9 } }', reply(stream_set=DONE), "OK\n", 0),
    ("xrange k - 5 --desc", 'stream_range { key: "k" max { ms: 5 sequence: 18446744073709551615 } descending: true }',
     reply(stream_range=XENTRIES), XLINES, 0),
    ("xread k --after 3", 'stream_read { keys: "k" positions { id { ms: 3 } } }',
     reply(stream_read=kv.StreamReadResult()), "(nil)\n", 2),
    ("xgroup create k g $ --create", 'group_set { key: "k" group: "g" at_end: true create_stream: true }',
     reply(group_set=DONE), "OK\n", 0),
    ("xgroup destroy k g", 'group_set { key: "k" group: "g" action: GROUP_DESTROY }', reply(group_set=kv.DoneResult()),
     "(nil)\n", 2),
    ("xgroup delconsumer k g c", 'group_consumer { key: "k" group: "g" consumer: "c" remove: true }',
     reply(group_consumer=COUNT), "3\n", 0),
    ("xreadgroup k g c --pending", 'group_read { keys: "k" positions { } group: "g" consumer: "c" }',
     reply(group_read=kv.StreamReadResult(streams=[XENTRIES])), XLINES, 0),
    ("xack k g 1", 'group_ack { key: "k" group: "g" ids { ms: 1 } }', reply(group_ack=COUNT), "3\n", 0),
    ("xclaim k g c 1 --idle 1m", 'group_claim { key: "k" group: "g" consumer: "c" min_idle_ms: 60000 ids { ms: 1 } }',
     reply(group_claim=CLAIMED), XLINES, 0),
    ("xautoclaim k g c 4", 'group_claim { key: "k" group: "g" consumer: "c" scan: 100 start { ms: 4 } }',
     reply(group_claim=CLAIMED), XLINES, 0),
    ("xpending k g --consumer c", 'group_pending { key: "k" group: "g" consumer: "c" }',
     reply(group_pending=kv.GroupPendingResult(now_ms=9, next=XID, pending=[
         kv.StreamPending(id=XID, consumer=b"c", delivered_ms=2, deliveries=3)] * 2)), "5-1\tc\t7\t3\n" * 2, 0),
    ("xinfo stream k", 'stream_info { key: "k" }', reply(stream_info=XINFO), "2\t0-0\t5-1\t3\t1\n", 0),
    ("xinfo groups k", 'stream_info { key: "k" detail: INFO_GROUPS }', reply(stream_info=XINFO),
     "g\t0-0\t?\t4\t1\n", 0),
    ("xinfo consumers k g", 'stream_info { key: "k" detail: INFO_CONSUMERS group: "g" }', reply(stream_info=XINFO),
     "c\t0\t7\n", 0),
    ("compact 44", "compact { revision: 44 }", reply(compact=kv.CompactResult(oldest_revision=44)), "44\n", 0),
]


@pytest.mark.parametrize("words,request_text,answer,printed,code", CASES, ids=[case[0] for case in CASES])
def test_words(words, request_text, answer, printed, code):
    request, output, _ = run(answer, *words.split(" "), code=code)
    assert request == canonical(request_text)
    assert output == printed
    # The same answer as JSON is JSON.
    _, output, _ = run(answer, "-o", "json", *words.split(" "), code=code)
    json.loads(output)


WRONG = {
    "incrby k x": "incrby: N must be a whole number between -2^63 and 2^63-1, not \"x\"",
    "incrby k 9223372036854775808": "N must be a whole number",
    "decrby k -9223372036854775808": "N cannot be -2^63",
    "counter k 3 --at 2": "the past cannot be changed",
    "incr k --min x": "--min must be a whole number",
    "setbit k -1 1": "OFFSET must be a bit from 0",
    "setbit k 1 2": "BIT must be 0 or 1",
    "bitfield k get u64 0": "TYPE must be u1 to u63",
    "bitfield k set u8 0": "need TYPE OFFSET N",
    "bitfield k overflow": "overflow is wrap, sat or fail",
    "bitop nand t a": "the operator must be",
    "geoadd k 1 2 a 3": "each place needs",
    "geosearch k p": "either --radius or --box",
    "geosearch k p --radius 5": "with the unit m, km",
    "geosearch k p --box 5": "4x2.5km",
    "limit k": "limit needs --rate",
    "limit k --rate 100": "100/s",
    "limit k --rate 100/y": "100/s",
    "limit k --rate x/s": "100/s",
    "hset k a 1 b": "hset needs a value after each field",
    "mset k v j": "mset needs a value after each key",
    "hscan k --cursor 6": "--cursor must be",
    "hscan k --cursor xy": "--cursor must be",
    "xadd k a 1 b": "a FIELD lacks its VALUE",
    "xadd k a 1 --maxlen 1 --minid 1": "not both",
    "xtrim k": "needs --maxlen N or --minid ID",
    "xack k g 1-x": "ID must be an id",
    "xread k --block 11m": "at most 10m",
    "xread k --follow --block 1s": "without --block",
    "xreadgroup k g c --pending --block 1s": "does not wait",
    "lpop k 0": "COUNT must be a whole number above zero",
    "blpop k 0": "at most 10m",
    "blpop k 11m": "at most 10m",
    "linsert k around p e": "before or after",
    "lmove a b left middle": "left or right",
    "lrange k a b": "FIRST must be a whole number",
    "zadd k x a": "SCORE must be a number",
    "zadd k nan a": "SCORE must be a number",
    "zadd k 1e999 a 1e-400 b": "SCORE must be a number of about 1e-308 to 1e308, inf or -inf, not \"1e999\"",
    "zadd k 1e-400 a": "SCORE must be a number",
    "zrange k 0 1e999 --by-score": "1.5",
    "zadd k 0x1 a": "SCORE must be a number",
    "zadd k 1 a 2": "a member after each score",
    "zadd --nx --gt k 1 a": "one of --nx, --gt and --lt",
    "zadd --incr k 1 a 2 b": "one score and member",
    "zrange k a b --by-lex": "[a, (a to exclude it",
    "zrange k 1 x --by-score": "(1.5 to exclude it",
    "zrange k 0 1 --by-score --by-lex": "one of --by-score and --by-lex",
    "zunion a b --weights 1": "for each of the 2 keys",
    "zunion a b --weights 1,2,3": "for each of the 2 keys",
    "zunion a --aggregate avg": "sum, min or max",
    "put k v --ttl 5s --keep": "one of --ttl, --until, --lease and --keep",
    "put k v --ttl 5": "--ttl must be a time such as 500ms, 90s, 5m, 1h30m or 2d, above zero and below 2^63 ms, not \"5\"",
    "put k -v": "Write -- before a key or value that begins with a dash",
    "put k v --ttl 0s": "--ttl must be a time",
    "put k v --ttl -5s": "--ttl must be a time",
    "expire k -1s": "TIME must be 500ms",
    "expire k": "expire needs KEY TIME",
    "expire k 5s --lease 1": "expire needs KEY TIME",
    "expire k 5": "TIME must be 500ms",
    "lease grant 0s": "TIME must be 500ms",
    "range --sort-by size": "--sort-by takes key, version, created, modified or value",
    "lease grant 5s --id 0": "--id must be a number other than 0",
    "lease revoke 0": "must be a number other than 0",
    "sort k DESC": "a PATTERN has a * or is #",
    "eval lua 2 k": "NUMKEYS says how many of the 1 words",
    "compact x": "REVISION must be a whole number",
    "hget k": "usage: kvctl hget KEY FIELD",
    "get k --scores": "get has no option --scores",
}


@pytest.mark.parametrize("words", WRONG)
def test_wrong_words(words):
    request, output, errors = run(kv.Reply(), *words.split(" "), code=1)
    assert request is None and output == ""
    assert WRONG[words] in errors


def test_help_writes_nothing_and_tells_how_a_dash_is_given():
    for words in (["put", "k", "-h"], ["put", "k", "v", "--help"], ["-h"]):
        request, output, errors = run(kv.Reply(), *words)
        assert request is None and errors == ""
        assert "kvctl put KEY -- -VALUE" in output and "TIME is 500ms, 90s" in output


TIMES = {"90s": 90000, "1h30m": 5400000, "1.5h": 5400000, "5min": 300000, "2d": 172800000, "5 min": 300000}


@pytest.mark.parametrize("text", TIMES)
def test_times(text):
    request, _, _ = run(reply(expire=DONE), "expire", "k", text)
    assert f"ttl_ms: {TIMES[text]}" in request
    request, _, _ = run(reply(put=kv.PutResult()), "put", "k", "v", "--ttl", text)
    assert f"ttl_ms: {TIMES[text]}" in request


PAST = {"10m": "revision_at { ago_ms: 600000 }", "2026-12-24": "revision_at { unix_ms: 1798070400000 }",
        "2026-12-24 17:15": "revision_at { unix_ms: 1798132500000 }",
        "2026-12-24T18:15:00.250+01:00": "revision_at { unix_ms: 1798132500250 }"}


@pytest.mark.parametrize("text", PAST)
def test_a_past_time_is_read_at_its_revision(text):
    replies = {"type": reply(type=kv.TypeResult()), "revision_at": reply(revision_at=kv.RevisionAtResult(revision=7)),
               "strlen": reply(strlen=kv.StrLenResult(length=3))}
    with FakeServer(lambda request: replies[request.WhichOneof("command")]) as server:
        assert run_kvctl(f"{HOST}:{server.port}", "strlen", "k", "--at", text).stdout == "3\n"
    assert server.requests[-2].revision_at == text_format.Parse(PAST[text], kv.Request()).revision_at
    assert server.requests[-1].strlen.at_revision == 7


@pytest.mark.parametrize("text", ["0s", "10x", "2026-02-30", "1970-01-01", "2026-12-24T17", "9" * 200])
def test_a_wrong_past_time(text):
    request, _, errors = run(kv.Reply(), "get", "k", "--at", text, code=1)
    assert request is None and "--at must be a revision, a time ago such as 10m, or a date" in errors


def test_a_cluster_without_times_names_both_ways_on():
    errors = run(kv.Reply(code=kv.UNSUPPORTED, message="unknown"), "rollback", "k", "--to", "10m", code=4)[2]
    assert "kvctl history KEY" in errors and "kvctl cluster upgrade" in errors


def test_the_result_of_a_script():
    assert json.loads(run(reply(script=TREE), "-o", "json", "eval", "lua")[1])["result"] == [1, [["a", 0.5]], [], None]
    assert run(reply(script=TREE), "-o", "table", "eval", "lua")[1].split() == ["RESULT", "1", "a", "0.5", "(nil)"]
    assert "ERR no" in run(reply(script=RAISED), "eval", "-", stdin="lua", code=4)[2]


def test_words_in_any_case():
    request, output, _ = run(reply(zset_combine=MEMBERS), "-o", "JSON", "zunion", "a", "b", "--aggregate", "MAX")
    assert "aggregate: AGGREGATE_MAX" in request and json.loads(output)["members"]
    request, _, _ = run(reply(list_insert=COUNT), "linsert", "l", "BEFORE", "b", "x")
    assert "after" not in request
    request, _, _ = run(reply(txn=kv.TxnResult(succeeded=True)), "txn", stdin="IF Type k = STRING\nTHEN\nBEGIN\nEND\n")
    assert "TYPE_STRING" in request


def test_error_of_the_server():
    _, output, errors = run(kv.Reply(code=kv.WRONG_TYPE, message="k holds a list"), "hget", "k", "a", code=4)
    assert output == "" and errors == "kvctl hget: WRONG_TYPE: k holds a list\n"
    _, _, errors = run(kv.Reply(code=kv.OUTCOME_UNKNOWN, message="lost"), "incr", "k", code=5)
    assert "OUTCOME_UNKNOWN" in errors
    # Without an answer a write may have been done, a read has done nothing.
    for words, exit_code in {"hset k a 1": 5, "hlen k": 3, "sunionstore d a": 5, "sunion a": 3, "txn": 5, "counter k": 3,
                             "counter k 5": 5}.items():
        run(kv.Reply(code=kv.DEADLINE, message="late"), *words.split(" "), code=exit_code)
    # Fewer answers than questions.
    run(reply(hash_get=kv.HashGetResult()), "hget", "k", "a", code=4)
    run(reply(), "hlen", "k", code=4)


def test_access_key():
    def ask(*words, code=0, **result):
        return run(reply(login=kv.LoginResult(**result)), "--user", "u", "--password-file", "-", *words,
                   "user", "access-key", stdin="p\n", code=code)

    key = {"access_key_id": "ID", "secret_access_key": b"SECRET"}
    assert ask(**key) == ('login { user: "u" password: "p" access_key: true }',
                          "AWS_ACCESS_KEY_ID=ID\nAWS_SECRET_ACCESS_KEY=SECRET\n", "")
    assert ask("-o", "value", **key)[1] == "ID\tSECRET\n"
    assert json.loads(ask("-o", "json", **key)[1]) == {"access_key_id": "ID", "secret_access_key": "SECRET"}
    assert "too old for access keys" in ask(token=b"t", code=4)[2]
    assert "auth on" in ask(code=2)[2]
    assert "--user NAME" in run(reply(), "user", "access-key", code=1)[2]


def test_more_is_told():
    elements = kv.ElementsResult(elements=[b"a"], more=True, cursor=b"\x00z")
    _, output, errors = run(reply(set_members=elements), "smembers", "k")
    assert output == "a\n" and "--cursor 007a" in errors
    _, output, _ = run(reply(set_members=elements), "-o", "json", "smembers", "k")
    assert json.loads(output) == {"elements": [{"element": "a"}], "more": True, "cursor": "007a", "revision": 7}


def test_a_range_that_outlives_the_history_goes_on_after_its_last_key():
    def page(revision, *keys, more=False):
        return kv.Reply(revision=revision, range=kv.RangeResult(
            kvs=[kv.KeyValue(key=key, value=b"v", type=1) for key in keys], count=len(keys), revision=revision,
            more=more, cursor=keys[-1] if more else b""))

    def ask(*words):
        answers = [page(5, b"a", b"b", more=True), kv.Reply(code=kv.COMPACTED, message="5 is compacted"),
                   page(9, b"c", more=True), page(11, b"d")]
        with FakeServer(lambda request: answers[len(server.requests) - 1]) as server:
            result = run_kvctl(f"{HOST}:{server.port}", *words)
        return result, [(request.range.at_revision, request.range.cursor) for request in server.requests]

    result, asked = ask("ls")
    assert result.returncode == 0 and result.stdout == "a\nb\nc\nd\n"
    assert result.stderr == "kvctl ls: revision 5 was compacted while the keys were read: the rest is of later revisions\n"
    assert asked == [(0, b""), (5, b"b"), (0, b"b"), (0, b"c")]
    # A watch from the first revision on misses nothing.
    assert json.loads(ask("-o", "json", "range")[0].stdout)["revision"] == 5
    result, asked = ask("ls", "--at", "5")
    assert result.returncode == 4 and "COMPACTED" in result.stderr and len(asked) == 2


def test_json_of_scores():
    _, output, _ = run(reply(zset_range=MEMBERS), "-o", "json", "zrange", "k", "0", "-1")
    assert json.loads(output) == {"members": [{"member": "p", "score": 0.1}, {"member": "q", "score": "inf"}], "revision": 7}


# ---------------------------------------------------------------- transactions

TRANSFER = """\
# from 1 to 2
if counter account:1 >= 100
if absent "frozen 1"
then
  incrby account:1 -100
  begin
    if type account:2 = counter
    incrby account:2 100
  end
else
  hget refused "why\\tnot"
"""
TRANSFER_JSON = {
    "if": [["counter", "account:1", ">=", 100], ["absent", "frozen 1"]],
    "then": [["incrby", "account:1", -100],
             {"if": [["type", "account:2", "=", "counter"]], "then": [["incrby", "account:2", "100"]]}],
    "else": [["hget", "refused", "why\tnot"]],
}
TRANSFER_REQUEST = (
    'txn { compares { range { start: "account:1" } comparison: COMPARE_GREATER_EQUAL counter: 100 } '
    'compares { range { start: "frozen 1" } comparison: COMPARE_NOT_EQUAL exists: true } '
    'then { counter_add { key: "account:1" delta: -100 } } '
    'then { txn { compares { range { start: "account:2" } type: TYPE_COUNTER } '
    'then { counter_add { key: "account:2" delta: 100 } } } } '
    'otherwise { hash_get { key: "refused" fields: "why\\tnot" } } }')
INNER = kv.Reply(txn=kv.TxnResult(succeeded=True, replies=[kv.Reply(counter_add=kv.CounterResult(value=100))]))
DONE_TXN = reply(txn=kv.TxnResult(succeeded=True, replies=[kv.Reply(counter_add=kv.CounterResult(value=0)), INNER]))
ELSE_TXN = reply(txn=kv.TxnResult(replies=[kv.Reply(hash_get=kv.HashGetResult(present=[True], values=[b"a\nb"]))]))


def test_txn(tmp_path):
    request, output, _ = run(DONE_TXN, "txn", stdin=TRANSFER)
    assert request == canonical(TRANSFER_REQUEST)
    assert output == "then, revision 7\n1) incrby account:1 -100\n   0\n2) txn\n   then\n   1) incrby account:2 100\n      100\n"
    (tmp_path / "file").write_text(TRANSFER)
    request, output, _ = run(ELSE_TXN, "txn", str(tmp_path / "file"), code=2)
    assert request == canonical(TRANSFER_REQUEST)
    assert output == 'else, revision 7\n1) hget refused "why\\tnot"\n   a\\nb\n'


def test_txn_json():
    request, output, _ = run(DONE_TXN, "-o", "json", "txn", stdin=json.dumps(TRANSFER_JSON))
    assert request == canonical(TRANSFER_REQUEST)
    assert json.loads(output) == {"succeeded": True, "revision": 7, "replies": [
        {"value": 0}, {"succeeded": True, "replies": [{"value": 100}]}]}
    _, output, _ = run(ELSE_TXN, "-o", "value", "txn", stdin=TRANSFER, code=2)
    assert output == "a\nb"


COMPARES = {
    "value k = v": 'range { start: "k" } value: "v"',
    "version --prefix p/ > 3": 'range { start: "p/" special: PREFIX } comparison: COMPARE_GREATER version: 3',
    "created --from a --to b != 4": 'range { start: "a" end: "b" } comparison: COMPARE_NOT_EQUAL create_revision: 4',
    "modified --all <= 5": 'range { special: ALL } comparison: COMPARE_LESS_EQUAL mod_revision: 5',
    "lease --from a = 6": 'range { start: "a" special: FROM_KEY } lease_id: 6',
    "exists -- --all": 'range { start: "--all" } exists: true',
    "field k f < x": 'range { start: "k" } comparison: COMPARE_LESS hash_field { field: "f" value: "x" }',
    "member k m": 'range { start: "k" } set_member: "m"',
    "not-member k m": 'range { start: "k" } comparison: COMPARE_NOT_EQUAL set_member: "m"',
    "score k m >= -inf": 'range { start: "k" } comparison: COMPARE_GREATER_EQUAL zset_score { member: "m" score: -inf }',
}


@pytest.mark.parametrize("compare", COMPARES)
def test_compares(compare):
    request, _, _ = run(reply(txn=kv.TxnResult(succeeded=True)), "txn", stdin=f"if {compare}\n")
    assert request == canonical("txn { compares { " + COMPARES[compare] + " } }")


WRONG_TXN = {
    "if\n": "line 1: unknown compare \"\"",
    "\nif versoin k = 1\n": "line 2: unknown compare \"versoin\", did you mean \"version\"?",
    "if version k = x\n": "\"x\" cannot be compared: if version KEY OP N",
    "if version k ~ 1\n": "OP must be one of",
    "if version k 1\n": "usage: if version KEY OP N",
    "if exists k = 1\n": "usage: if exists KEY",
    "if type k = thing\n": "cannot be compared",
    "get k\nif exists k\n": "line 2: compares (if) come before",
    "then now\n": "on a line of its own",
    "else\nthen\n": "then is misplaced",
    "then\nthen\n": "then is misplaced",
    "gte k\n": "did you mean \"get\"",
    "status\n": "status cannot be part of a transaction",
    "put k -\n": "cannot read a value from standard input",
    "get k -o json\n": "are for the whole transaction",
    "get 'k\n": "line 1: the closing ' is missing",
    "get \"\\q\"\n": "is not an escape",
    "get \"\\x00\"\n": "zero byte",
    "put k C:\\temp\n": "\\t must be quoted",
    "put k {\"a\":\"b c\"}\n": "put quotes around the whole value",
    "gte k\nget k\nputt k v\n": "line 3: unknown command",
    "end\n": "end without begin",
    "begin\nget k\n": "end of an inner transaction is missing",
    "begin\nbegin\nbegin\nbegin\n": "line 4: transactions can be nested 4 deep",
    "incrby k x\n": "N must be a whole number",
    "{\"then\": [[\"get\"]]}": "usage: kvctl get KEY",
    "{\"than\": []}": "if, then and else, not \"than\"",
    "{\"then\": [[null]]}": "a word must be a string or a number",
    "{\"then\": [7]}": "array of words",
    "{\"then\": [[\"put\", \"k\", \"\\u0000\"]]}": "zero byte",
    "{\"then\": [], \"then\": []}": "then appears twice",
    "{\"then\": [[\"get\", \"k\"]": "not JSON",
    "{\"if\": [[\"exists\", \"k\"], [\"nothing\"]]}": "compare or operation 2",
}


@pytest.mark.parametrize("text", WRONG_TXN)
def test_wrong_txn(text):
    request, output, errors = run(kv.Reply(), "txn", stdin=text, code=1)
    assert request is None and output == ""
    assert WRONG_TXN[text] in errors


def test_txn_failed_operation():
    failed = kv.Reply(code=kv.WRONG_TYPE, message="k holds a list", hint=kv.Hint(operation=1))
    _, output, errors = run(failed, "txn", stdin="get a\nincr k\n", code=4)
    assert output == "" and "WRONG_TYPE: k holds a list" in errors and "operation 2 failed" in errors


def test_file_that_is_not_there():
    _, _, errors = run(kv.Reply(), "txn", "/no/such", code=6)
    assert "/no/such" in errors


# ---------------------------------------------------------------- shell without a terminal


def test_plain_shell():
    script = "incr k\n\n# nothing\nhelp incr\nincr k -o json\nexit\nincr never\n"
    _, output, errors = run(reply(counter_add=NUMBER), "shell", stdin=script)
    assert output.startswith("-4\nUsage: kvctl incr KEY") and output.endswith('{"value":-4,"revision":7}\n')
    assert errors == ""


def test_plain_shell_failures():
    script = "hget k a\nincr\n'open\nshell\n-e a:1 incr k\ntxn\nput k -\nhelp incr\n"
    _, _, errors = run(reply(hash_get=kv.HashGetResult(present=[False], values=[b""])), "shell", stdin=script, code=1)
    for text in ("usage: kvctl incr", "closing '", "already a shell", "--endpoints is an option of the shell", "needs a FILE",
                 "cannot read a value from standard input"):
        assert text in errors
    # The last failure decides, whatever went well after it.
    run(reply(hash_get=kv.HashGetResult(present=[False], values=[b""])), "shell", stdin="incr\nhget k a\nhelp\n", code=2)
    _, output, _ = run(reply(counter_add=NUMBER), "-o", "json", "shell", stdin="incr k")
    assert json.loads(output)["value"] == -4
