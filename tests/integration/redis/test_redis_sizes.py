"""The sizes that Redis programs bring, on a new cluster with default settings."""

from contextlib import closing

import pytest
import redis

from ended import SANITIZE
from kvcluster import HOST, STREAM_ITEM, WITH_REDIS, kv, wait_until
from resp import Resp, ask

pytestmark = pytest.mark.cluster(options=[WITH_REDIS, "--memory-limit=2GiB"])

KEY = b"k" * 32768
# Around the sizes at which the record, the index of scores and the cursor change their form.
NAMES = [b"x" * size for size in (65518, 65519, 65520, 65526, 65527, 65528, 70000, 8 << 20)]


def connect(node, database=0):
    return redis.Redis(HOST, node.ports["redis"], database, socket_timeout=60)


def setting(node, name):
    reply = node.call(config_get=kv.ConfigGet(name=name))
    assert reply.code == kv.OK, reply
    return reply.config_get.entry.value


@pytest.fixture
def client(cluster):
    node = cluster.followers()[0]
    wait_until(lambda: setting(node, "key-limit") > len(KEY), "the cluster has its settings")
    with connect(node) as client:
        client.flushall()
        yield client


def test_long_names_are_scanned_and_survive_a_snapshot(cluster, client):
    for name in NAMES:
        assert client.zadd(KEY, {name: 1}) == client.sadd("s", name) == 1
        assert client.hset("h", name, "v") == 1
        assert client.execute_command("HEXPIRE", "h", 1000, "FIELDS", 1, name) == [1]
    node = cluster.followers()[0]
    with connect(node) as other:
        assert other.hlen("h") == len(NAMES) and other.save()
    node.terminate()
    node.start()
    cluster.wait_serving()
    with connect(node) as other:
        for found in (
            other.zrange(KEY, 0, -1),
            [name for name, _ in other.zscan_iter(KEY, count=1)],
            other.sscan_iter("s", count=1),
            [name for name, _ in other.hscan_iter("h", count=1)],
        ):
            assert list(map(len, found)) == list(map(len, NAMES))
        assert other.zrem(KEY, NAMES[-1]) == other.hdel("h", NAMES[-1]) == 1


def test_pages_of_the_longest_members_fit_a_reply(client, node):
    for last in b"a", b"b":
        client.sadd("s", NAMES[-1][1:] + last)
    first = node.call(set_members=kv.SetMembers(key=b"s")).set_members
    second = node.call(set_members=kv.SetMembers(key=b"s", cursor=first.cursor)).set_members
    assert [name[-1:] for name in [*first.elements, *second.elements]] == [b"a", b"b"]
    assert first.more and not second.more


def test_two_of_the_longest_names_are_read_whole(client):
    for last in b"a", b"b":
        name = NAMES[-1][1:] + last
        assert client.sadd("s", name) == client.zadd("z", {name: 1}) == client.hset("h", name, 1)
    assert len(client.smembers("s")) == len(client.zrange("z", 0, -1)) == 2
    assert len(client.hgetall("h")) == len(client.hkeys("h")) == 2


def test_long_keys_and_names_are_exported_and_imported(cluster, client, tmp_path):
    client.zadd(KEY, {NAMES[-2]: 1})
    client.hset("h", NAMES[-2], "v")
    (tmp_path / "all").write_text(cluster.kvctl("export", "--lines").stdout)
    client.flushall()
    done = cluster.kvctl("import", "--lines", str(tmp_path / "all"))
    assert done.returncode == 0, done.stderr
    assert (client.zscore(KEY, NAMES[-2]), client.hget("h", NAMES[-2])) == (1, b"v")


def test_the_longest_key_and_value_fit_each_database(client, node):
    with connect(node, 15) as other:
        assert other.set(KEY, NAMES[-1], ex=100) and other.keys() == [KEY]
        with pytest.raises(redis.ResponseError, match="the limit is 32776"):
            other.set(KEY + b"k", "v")


def test_a_streamed_range_goes_on_after_the_longest_keys(client, node):
    keys = [KEY + b"%08d" % number for number in range(9)]
    client.mset(dict.fromkeys(keys, 1))
    everything = kv.KeyRange(special=kv.KeyRange.ALL)
    with closing(node.client()) as native:
        native.send_request(
            range=kv.Range(range=everything, cursor=keys[0], stream=True, credit=1 << 30))
        items = [native.receive(STREAM_ITEM)]
        while not items[-1].end:
            items.append(native.receive(STREAM_ITEM))
    assert len(items) > 1 and [one.key for item in items for one in item.range.kvs] == keys[1:]


def test_grants_and_quotas_keep_short_prefixes(client, node):
    grants = kv.GrantChange(grant=[kv.Grant(range=kv.KeyRange(start=KEY), read=True)])
    assert node.call(role_set=kv.RoleSet(name="r", grants=grants)).code == kv.TOO_LARGE
    assert node.call(quota_set=kv.QuotaSet(quota=kv.Quota(prefix=KEY))).code == kv.TOO_LARGE


def test_a_transaction_watches_and_sets_100000_keys(client):
    keys = [f"page:{number}" for number in range(10_000 if SANITIZE == "thread" else 100_000)]
    with client.pipeline() as pipeline:
        pipeline.watch(*keys)
        pipeline.multi()
        for key in keys:
            pipeline.set(key, 1)
        assert pipeline.execute() == [True] * len(keys)
        pipeline.watch(*keys)
        client.incr(keys[-1])
        pipeline.multi()
        with pytest.raises(redis.WatchError):
            pipeline.set("late", 1).execute()


def test_a_write_walks_five_million_elements(client):
    n = 500_000 if SANITIZE else 5_000_000  # a slow node would miss the deadlines of later reads
    for _ in range(n // 100_000):
        client.eval("local t = {} for i = 1, 1000 do t[i] = 'job' end "
                    "for i = 1, 100 do redis.call('rpush', KEYS[1], unpack(t)) end", 1, "l")
    client.rpush("l", "last")
    assert client.linsert("l", "before", "last", "x") == n + 2
    assert client.lrem("l", 0, "x") == 1


def test_history_follows_the_data_limit_until_it_is_set(cluster, client, node):
    assert setting(node, "history-age") == 24 * 3600 * 1000
    cluster.kvctl("config", "set", "data-limit", "8GiB")
    assert setting(node, "history-bytes") == 1 << 30
    cluster.kvctl("config", "set", "history-bytes", "1MiB")
    cluster.kvctl("config", "set", "data-limit", "4GiB")
    assert setting(node, "history-bytes") == 1 << 20


@pytest.mark.parametrize("database", [0, 3])
def test_the_empty_key_is_a_key(client, node, database):
    with connect(node, database) as other:
        assert other.rpush("", 2, 1) == other.sort("", store="") == 2
        assert (other.keys(), other.dbsize()) == ([b""], 1)
        assert other.eval("return redis.call('randomkey')", 0) == b""
        assert other.blpop([""], 1) == (b"", b"1")
        assert other.eval("return redis.call('llen', KEYS[1])", 1, "") == 1
        assert other.flushdb() and not other.exists("")


@pytest.mark.parametrize("n, size, limit", [(1, 20_000_000, b"the setting value-limit"),
                                            (1_100_000, 1, b"1048576 words")])
def test_a_command_that_is_too_large_fails_alone(client, node, n, size, limit):
    large = ["RPUSH", "l", *[b"*" * size] * n]
    with Resp((HOST, node.ports["redis"])) as raw:
        answers = ask(raw, [["INCR", "n"], large, ["MULTI"], large, ["EXEC"], ["INCR", "n"]])
    assert limit in answers[1] and answers[4].startswith(b"-EXECABORT")
    assert (answers[0], answers[5], client.exists("l")) == (b":1\r\n", b":2\r\n", 0)


def test_a_command_above_an_entry_stores_its_elements(client):
    elements = [b"%d" % i * 500_000 for i in range(10, 40)]
    assert client.rpush("l", *elements) == 30
    assert client.pipeline().rpush("l", *elements).execute() == [60]
    assert client.lrange("l", 0, -1) == elements * 2


def test_a_write_reads_a_large_collection_whole(client):
    n = 150_000
    client.sadd("s", *range(n))
    assert client.eval("return #redis.call('smembers', KEYS[1])", 1, "s") == n
    members, deleted = client.pipeline().smembers("s").delete("s").execute()
    assert (len(members), deleted) == (n, 1)


def test_a_retry_of_a_pop_gets_the_largest_element_after_a_restart(cluster, client):
    node = cluster.followers()[0]
    client.rpush("l", NAMES[-1], "next")
    session = node.call(session_open=kv.SessionOpen()).session_open.session_id
    pop = {"list_pop": kv.ListPop(keys=[b"l"]),
           "session": kv.SessionStamp(session_id=session, sequence=1)}
    assert node.call(**pop).code == kv.OK and client.llen("l") == 1 and client.save()
    node.terminate()
    node.start()
    cluster.wait_serving()
    assert list(map(len, node.call(**pop).list_pop.elements)) == [len(NAMES[-1])]


def test_the_search_for_a_long_cursor_is_work(client, node):
    client.sadd("s", *(b"m" * 100000 + b"%d" % i for i in range(10)))
    cursor = node.call(set_members=kv.SetMembers(key=b"s", limit=9)).set_members.cursor
    former = node.call(config_get=kv.ConfigGet(name="work-limit")).config_get.entry.value
    for limit, code in (500, kv.TOO_LARGE), (1000, kv.OK), (former, kv.OK):
        node.call(config_set=kv.ConfigSet(name="work-limit", value=limit))
        assert node.call(set_members=kv.SetMembers(key=b"s", cursor=cursor)).code == code
