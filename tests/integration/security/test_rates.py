"""Rates, shares and watches of users and prefixes, on a real node with two network threads.

Time is only an upper bound here: no more requests pass than the elapsed time allows."""

import math
import re
import shutil
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from kvcluster import (CANCEL, HOST, REPLY, STREAM_ITEM, WITH_REDIS, Cluster, basic, kv,
                       select_pause, wait_until)
from resp import Resp, encode
from usagecase import PASSWORD, done, grants, log_in, sample, set_quota, set_user, switch_on

OPTIONS = ("--net-threads=2", WITH_REDIS)


@pytest.fixture(scope="module", name="node")
def fixture_node(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("rates"), nodes=1, options=OPTIONS) as cluster:
        node = cluster.nodes[1]
        switch_on(node, node.admin())
        yield node


@pytest.fixture(name="admin")
def fixture_admin(node):
    return node.admin()


@pytest.fixture(name="new_user")
def fixture_new_user(node, admin):
    """Makes a user with rights to its own name as a prefix, and logs it in."""

    def make(name, *prefixes, **limits):
        rights = grants(name.encode() + b"/", *prefixes)
        set_user(admin, name, password=PASSWORD, grants=rights, **limits)
        return log_in(node, name)

    return make


def flood(client, n, **request):
    for _ in range(n):
        client.send_request(**request)
    return [client.receive(REPLY) for _ in range(n)]


def admitted(replies):
    return sum(reply.code != kv.BUSY for reply in replies)


def most(rate, began):
    """One second's burst, and what the time since then allows."""
    return rate + math.floor(rate * (time.monotonic() - began))


def look(key):
    return kv.Request(exists=kv.Exists(keys=[key]))


def run_into_debt(client, key):
    """A transaction of 1000 operations passes a full bucket, and leaves it empty for minutes."""
    done(client.call(txn=kv.Txn(then=[look(key)] * 1000)))


def usage(admin, kind, name):
    report = done(admin.call(usage_report=kv.UsageReport())).usage_report
    return next(row for row in getattr(report, kind) if row.name == name)


def metrics(node):
    code, page = node.http("/metrics", basic("root", PASSWORD))
    assert code == 200
    return page


# ---------------------------------------------------------------- users


def test_all_connections_of_a_user_share_one_rate(node, admin, new_user):
    clients = [new_user("ci", requests_per_s=20)] + [log_in(node, "ci") for _ in range(7)]
    began = time.monotonic()
    replies = [reply for one in clients for reply in flood(one, 100, get=kv.Get(key=b"ci/a"))]
    assert 20 <= admitted(replies) <= most(20, began)

    refusal = next(reply for reply in replies if reply.code == kv.BUSY)
    wait_ms = refusal.hint.retry_after_ms
    assert 0 < wait_ms <= 51
    assert (
        refusal.message == f"user ci may send 20 requests a second to this node: wait {wait_ms} ms"
    )
    assert (refusal.hint.limit, refusal.hint.limit_value) == ("user-requests-per-s", 20)

    row = usage(admin, "users", b"ci")
    assert (row.requests, row.rate_limited) == (admitted(replies), 800 - admitted(replies))
    assert sample(metrics(node), 'kvd_rate_limited_total{user="ci"}') == row.rate_limited


def test_a_request_passes_after_the_wait_that_its_refusal_names(new_user):
    client = new_user("patient", requests_per_s=10)
    replies = flood(client, 500, get=kv.Get(key=b"patient/a"))
    select_pause(max(reply.hint.retry_after_ms for reply in replies) / 1000)
    assert client.get(b"patient/a").code != kv.BUSY


def test_a_debt_survives_other_changes_and_ends_with_a_new_limit(admin, new_user):
    client = new_user("debtor", requests_per_s=1)
    run_into_debt(client, b"debtor/a")
    assert client.get(b"debtor/a").hint.retry_after_ms > 900_000
    set_user(admin, "debtor", watches=5)
    set_quota(admin, b"elsewhere/", keys=1)
    assert client.get(b"debtor/a").code == kv.BUSY
    set_user(admin, "debtor", requests_per_s=2)
    done(client.put(b"debtor/a", b"1"))


def test_the_bytes_of_an_answer_are_booked_afterwards(admin, new_user):
    client = new_user("bulky", bytes_per_s=1000)
    done(admin.put(b"bulky/a", b"x" * 500_000))
    done(client.get(b"bulky/a"))
    refusal = client.get(b"bulky/a")
    assert (refusal.code, refusal.hint.limit) == (kv.BUSY, "user-bytes-per-s")
    assert usage(admin, "users", b"bulky").bytes > 500_000


def test_leases_and_sessions_are_renewed_in_debt(admin, new_user):
    client = new_user("holder")
    lease = done(client.call(lease_grant=kv.LeaseGrant(ttl_ms=60_000))).lease_grant.lease_id
    session = done(client.call(session_open=kv.SessionOpen())).session_open.session_id
    set_user(admin, "holder", requests_per_s=1)
    run_into_debt(client, b"holder/a")
    assert client.call(lease_grant=kv.LeaseGrant(ttl_ms=60_000)).code == kv.BUSY
    done(client.call(lease_keep_alive=kv.LeaseKeepAlive(lease_ids=[lease])))
    done(client.call(session_renew=kv.SessionRenew(session_id=session)))
    done(client.call(lease_revoke=kv.LeaseRevoke(lease_id=lease)))
    done(client.call(session_close=kv.SessionClose(session_id=session)))


def test_root_can_lift_its_own_limit(new_user):
    client = new_user("boss", add_roles=["root"], requests_per_s=1)
    run_into_debt(client, b"boss/a")
    assert client.get(b"boss/a").code == kv.BUSY
    set_user(client, "boss", requests_per_s=0)
    done(client.put(b"boss/a", b"1"))


def test_watches_and_subscriptions_count_together(node, new_user):
    first = new_user("watcher", watches=2)
    second = log_in(node, "watcher")
    watch = kv.Watch(range=kv.KeyRange(start=b"watcher/a"), credit=10_000)

    def first_item(client, **request):
        client.send_request(**request)
        return client.receive(STREAM_ITEM)

    done(first_item(first, watch=watch))
    topic = done(first_item(second, subscribe=kv.Subscribe(topic=b"watcher/news", credit=10_000)))
    refusal = first_item(log_in(node, "watcher"), watch=watch)
    assert (refusal.code, refusal.end, refusal.hint.limit) == (kv.QUOTA, True, "user-watches")

    second.send(CANCEL, kv.Cancel(id=topic.id))
    assert second.receive(STREAM_ITEM).end
    done(first_item(log_in(node, "watcher"), watch=watch))


def test_a_user_leaves_room_for_the_requests_of_others(node, new_user):
    """Pops that wait keep their bytes. 112 MiB of the node's 256 are a user's share."""
    client, modest = new_user("hog"), new_user("modest")
    lease = done(client.call(lease_grant=kv.LeaseGrant(ttl_ms=60_000))).lease_grant.lease_id
    session = done(client.call(session_open=kv.SessionOpen())).session_open.session_id
    pop = kv.ListPop(keys=[b"hog/%04000d" % i for i in range(60)], block_ms=60_000)
    fit = (112 << 20) // pop.ByteSize()
    for i in range(fit + 1):
        stamp = kv.SessionStamp(session_id=session, sequence=i + 1)
        client.send_request(list_pop=pop, session=stamp, deadline_ms=pop.block_ms)
    refusal = client.receive(REPLY)
    assert (refusal.code, refusal.hint.limit) == (kv.BUSY, "user-waiting-bytes")

    again = log_in(node, "hog")
    assert again.put(b"hog/a", b"x" * 800_000).code == kv.BUSY
    # It is applied after the pops, which takes a sanitizer longer than the default deadline.
    done(modest.put(b"modest/a", b"x" * 800_000, deadline_ms=pop.block_ms))
    done(again.call(lease_keep_alive=kv.LeaseKeepAlive(lease_ids=[lease])))
    client.close()
    wait_until(lambda: again.put(b"hog/a", b"x" * 800_000).code == kv.OK, "the share is free")


# ---------------------------------------------------------------- prefixes


def test_nested_prefixes_and_ranges_count(admin, new_user):
    client = new_user("nest", b"out/")
    set_quota(admin, b"out/", requests_per_s=2000)
    set_quota(admin, b"out/in/", requests_per_s=1)
    run_into_debt(client, b"out/in/a")
    replies = flood(client, 200, txn=kv.Txn(then=[look(b"out/a"), look(b"out/in/a")]))
    assert admitted(replies) == 0
    assert replies[0].message.startswith('"out/in/" may get 1 requests a second on this node: wait')
    done(client.put(b"out/a", b"1"))
    assert usage(admin, "prefixes", b"out/").requests == 1001
    assert usage(admin, "prefixes", b"out/in/").rate_limited == 200

    def count(start, end):
        return client.call(count=kv.Count(range=kv.KeyRange(start=start, end=end))).code

    assert count(b"out/a", b"out/z") == kv.BUSY
    assert count(b"out/a", b"out/in/") == kv.OK
    assert admin.get(b"out/in/a").code != kv.BUSY


def test_a_user_without_a_right_cannot_use_up_a_prefix(admin, new_user):
    owner = new_user("owner")
    outsider = new_user("outsider")
    set_quota(admin, b"owner/", requests_per_s=1)
    assert outsider.call(txn=kv.Txn(then=[look(b"owner/a")] * 1000)).code == kv.PERMISSION
    hidden = kv.KeyRange(start=b"owner/", special=kv.KeyRange.PREFIX)
    scan = kv.Request(range=kv.Range(range=hidden, permitted_only=True))
    done(outsider.call(txn=kv.Txn(then=[scan] * 1000)))
    done(owner.put(b"owner/a", b"1"))
    assert usage(admin, "users", b"outsider").refused == 1


def test_metrics_of_quotas(node, admin, new_user):
    odd = b'm/"\\\n\xff'
    client = new_user("m")
    set_quota(admin, odd, keys=1)
    for last in b"1", b"2":
        set_quota(admin, b"m/" + b"\x01" * 100 + last, bytes=1000)
    before = sample(metrics(node), 'kvd_access_refused_total{code="QUOTA"}')
    done(client.put(odd + b"1", b""))
    assert client.put(odd + b"2", b"").code == kv.QUOTA

    page = metrics(node)
    label = r'prefix="m/\\x22\\x5c\\x0a\\xff"'
    assert sample(page, f'kvd_quota_used{{{label},what="keys"}}') == 1
    assert sample(page, f'kvd_quota_limit{{{label},what="keys"}}') == 1
    assert sample(page, f"kvd_quota_refused_total{{{label}}}") == 1
    assert sample(page, 'kvd_access_refused_total{code="QUOTA"}') == before + 1
    assert sample(page, 'kvd_auth_mode{mode="on"}') == 1
    assert sample(page, 'kvd_logins_total{result="ok"}') >= 2
    assert usage(admin, "prefixes", odd).refused == 1
    series = re.findall(r"^(kvd_.*) \S+$", page, re.MULTILINE)
    assert len(series) == len(set(series))
    if shutil.which("promtool"):
        subprocess.run(["promtool", "check", "metrics"], input=page, text=True, check=True)


def test_the_fullest_quota_is_among_the_100_that_are_shown(node, admin):
    for i in range(120):
        admin.send_request(quota_set=kv.QuotaSet(quota=kv.Quota(prefix=b"z%03d/" % i, keys=2)))
    for _ in range(120):
        done(admin.receive(REPLY))
    done(admin.put(b"z119/a", b""))
    prefixes = set(re.findall(r'^kvd_quota_used{prefix="(.*)",', metrics(node), re.MULTILINE))
    assert len(prefixes) == 100 and "z119/" in prefixes


# ---------------------------------------------------------------- the Redis port


@pytest.fixture(name="redis")
def fixture_redis(node, admin):
    """Connects as the user `default`."""
    set_user(admin, "default", grants=grants(b"r/"))
    yield lambda: Resp((HOST, node.ports["redis"]))
    done(admin.call(user_delete=kv.UserDelete(name="default")))


def test_redis_commands_wait_for_permits_and_keep_their_order(admin, redis):
    set_user(admin, "default", requests_per_s=200)

    def count_up(key):
        with redis() as client:
            client.send((encode("INCR", key) + encode("GET", key)) * 40)
            return [client.read() for _ in range(80)]

    began = time.monotonic()
    with ThreadPoolExecutor(4) as pool:
        answers = list(pool.map(count_up, [f"r/{i}" for i in range(4)]))
    assert 320 <= most(200, began)
    expected = [one for i in range(1, 41) for one in (b":%d\r\n" % i, encode(i)[4:])]
    assert answers == [expected] * 4
    assert usage(admin, "users", b"default").requests == 320


def test_a_waiting_redis_command_goes_when_the_limit_is_lifted(admin, redis):
    set_quota(admin, b"r/slow/", requests_per_s=1)
    with redis() as client, redis() as other:
        client.send(encode("MULTI") + encode("GET", "r/slow/a") * 1000 + encode("EXEC"))
        assert [client.read() for _ in range(1002)][-1].startswith(b"*1000")
        client.send(encode("SET", "r/slow/a", "1") + encode("PING"))
        wait_until(lambda: usage(admin, "prefixes", b"r/slow/").rate_limited, "the command waits")
        assert other.call("SET", "r/fast", "1") == b"+OK\r\n"
        assert admin.call(exists=kv.Exists(keys=[b"r/slow/a"])).exists.count == 0
        set_quota(admin, b"r/slow/", keys=10)
        assert (client.read(), client.read()) == (b"+OK\r\n", b"+PONG\r\n")


def test_redis_subscriptions_beyond_the_limit_are_refused(admin, redis):
    set_user(admin, "default", watches=1)
    with redis() as client:
        assert client.call("SUBSCRIBE", "r/one", "r/two").endswith(b"r/one\r\n:1\r\n")
        assert re.match(rb"-(OOM|ERR) .*may have 1 watches and subscriptions", client.read())
