"""What operators and their tools ask a node through the port of redis."""

import re
import shutil
import socket
import subprocess
import time
from contextlib import ExitStack, suppress
from urllib.request import urlopen

import pytest
import redis

from kvcluster import HOST, WITH_REDIS, Cluster, wait_until
from resp import Resp, ask, decode, encode, say


@pytest.fixture(params=[0, 2], ids=["core", "threads"])
def node(request, tmp_path):
    options = [WITH_REDIS, f"--net-threads={request.param}"]
    with Cluster(tmp_path, nodes=1, options=options) as cluster:
        yield cluster.leader()


def tool(node):
    return redis.Redis(HOST, node.ports["redis"])


def raw(node):
    return Resp((HOST, node.ports["redis"]))


def test_a_name_that_ends_with_zeros_is_no_command(node):
    with raw(node) as client:
        for name in "save\0", "save\0\0\0":
            assert client.call(name).startswith(b"-ERR unknown command 'save'")


def test_an_unblocked_pop_takes_nothing(node):
    with raw(node) as worker, tool(node) as admin:
        number = decode(worker.call("CLIENT", "ID"))
        assert not admin.client_unblock(number)
        for error, answer in ((True, b"-UNBLOCKED client"), (False, b"*-1")):
            worker.send(encode("BLPOP", "jobs", 0) + encode("PING"))
            wait_until(lambda: admin.client_unblock(number, error), "the pop waits")
            assert worker.read().startswith(answer)
            assert worker.read() == b"+PONG\r\n"
        admin.rpush("jobs", "a")
        assert decode(worker.call("BLPOP", "jobs", 0)) == [b"jobs", b"a"]


def test_a_pause_holds_commands_until_its_end(node):
    with raw(node) as writer, tool(node) as admin:
        admin.client_pause(600000, all=False)
        writer.send(encode("SET", "k", 1) + encode("GET", "k"))
        wait_until(lambda: "set" in [c["cmd"] for c in admin.client_list()], "the write is read")
        node.client().put(b"later", b"")
        assert admin.get("k") is None
        admin.client_unpause()
        assert writer.read() + writer.read() == b"+OK\r\n$1\r\n1\r\n"
        began = time.monotonic()
        admin.client_pause(100)
        assert admin.get("k") == b"1"
        assert time.monotonic() - began >= 0.1


@pytest.mark.parametrize("server", ["kvd", "redis"])
def test_a_pause_of_writes_holds_what_redis_holds(node, server, request):
    address = request.getfixturevalue("redis") if server == "redis" else (HOST, node.ports["redis"])
    reading, writing = "#!lua flags=allow-stale,no-writes\nreturn 1", "#!lua\nreturn 1 -- no-writes"
    library = """#!lua name=pause
        local function one() return 1 end
        redis.register_function{function_name='reading', callback=one, flags={'no-writes'}}
        redis.register_function('writing', one)"""
    with Resp(address) as admin, ExitStack() as stack:
        def runs(text, function):
            sha = decode(admin.call("SCRIPT", "LOAD", text))
            return [["EVAL", text, 0], ["EVALSHA", sha, 0], ["FCALL", function, 0]]

        admin.call("FUNCTION", "LOAD", "REPLACE", library)
        say(admin, "CLIENT PAUSE 600000 WRITE")
        reads = [*runs(reading, "READING"), ["EVAL_RO", "return 1", 0]]
        assert ask(admin, reads) == [b":1\r\n"] * 4
        assert decode(ask(admin, [["MULTI"], *reads, ["EXEC"]])[-1]) == [1] * 4
        assert decode(say(admin, "XREAD BLOCK 1 STREAMS none $")) is None
        held = [[words] for words in (*runs(writing, "writing"), ["PUBLISH", 1, 1], ["PFCOUNT", 1])]
        held += [[["MULTI"], *reads, ["DEL", 1], ["EXEC"]], [reads[0], ["GET", 1], ["DEL", 1]]]
        clients = [stack.enter_context(Resp(address)) for _ in held]
        for client, commands in zip(clients, held):
            client.send(b"".join(encode(*words) for words in commands))
        wait_until(lambda: b"blocked_clients:7" in say(admin, "INFO clients"), "all are held")
        say(admin, "CLIENT UNPAUSE")
        for client, commands in zip(clients, held):
            assert all(client.read()[:1] != b"-" for _ in commands)


def test_a_pause_begins_after_its_transaction(node):
    with raw(node) as writer, tool(node) as admin:
        for line in "MULTI", "INCR n", "CLIENT PAUSE 600000 WRITE", "INCR n":
            say(writer, line)
        assert decode(writer.call("EXEC")) == [1, b"OK", 2]
        writer.send(encode("INCR", "n"))
        wait_until(lambda: admin.info()["blocked_clients"] == 1, "the write is held")
        assert admin.info()["paused_actions"] == "write"
        admin.client_unpause()
        assert decode(writer.read()) == 3
        assert (admin.info()["blocked_clients"], admin.info()["paused_actions"]) == (0, "none")


def test_a_pause_does_not_hold_its_own_transaction_of_many_slices(node):
    with raw(node) as writer, tool(node) as admin:
        ask(writer, [["MULTI"], ["CLIENT", "PAUSE", 600000, "WRITE"], *[["INCR", "n"]] * 20000])
        assert decode(writer.call("EXEC"))[-1] == 20000
        admin.client_unpause()


def test_the_tracking_table_keeps_its_newest_keys(node):
    keys = [b"%d" % i for i in range(16000)]
    with raw(node) as first, raw(node) as second, tool(node) as admin:
        for reader in first, second:
            ask(reader, [["HELLO", 3], ["CLIENT", "TRACKING", "ON"], ["EXISTS", *keys]])
        admin.config_set("tracking-table-max-keys", 2)
        for reader in first, second:
            assert [decode(reader.read())[1][0] for _ in keys[:-2]] == keys[:-2]
        assert say(first, "EXISTS new") == b":0\r\n"
        assert decode(first.read()) == decode(second.read()) == [b"invalidate", [keys[-2]]]
        assert admin.info()["tracking_total_keys"] == 2


def test_a_full_store_applies_no_part_of_a_transaction(node):
    def codes(*lines):
        return b" ".join(each.split()[0] for each in ask(client, [line.split() for line in lines]))

    with raw(node) as client, tool(node) as admin:
        admin.mset({"a": 1, "b": 1, "large": "x" * 600_000})
        admin.config_set("maxmemory", "1mb")
        grow = "COPY large new"
        assert codes("MULTI", "DEL a", grow, "EXEC") == b"+OK +QUEUED +QUEUED -OOM"
        assert codes("EXISTS a", "INCR b", grow, "EXISTS new") == b":1 :2 -OOM :0"
        assert codes("MULTI", "DEL a", "SET c 1") == b"+OK +QUEUED +QUEUED"
        admin.config_set("maxmemory", "100kb")
        assert say(client, "EXEC").startswith(b"-EXECABORT Transaction discarded because of: OOM")
        assert codes("MULTI", "DEL a", "SET c 1", "EXEC") == b"+OK +QUEUED -OOM -EXECABORT"
        assert codes("MULTI", "DEL b", "EXEC", "EXISTS a b c") == b"+OK +QUEUED *1 :1"
        assert codes("DEL large", "MULTI", "SET c 1", "EXEC") == b":1 +OK +QUEUED *1"


def test_one_wrong_value_changes_no_setting(node):
    with raw(node) as client:
        before = say(client, "CONFIG GET *")
        for wrong, error in (("proto-max-bulk-len 100gb", b"value-limit"),
                             ("maxmemory-clients 101%", b"percentage"),
                             ("tracking-table-max-keys -1", b"negative")):
            assert error in say(client, f"CONFIG SET slowlog-max-len 5 maxmemory 9mb {wrong}")
            assert say(client, "CONFIG GET *") == before
        assert say(client, "CONFIG SET maxmemory-clients 100% hz 5 hz 5") == b"+OK\r\n"


def test_help_is_a_listed_subcommand(node):
    with raw(node) as client:
        names = decode(say(client, "COMMAND LIST FILTERBY PATTERN x*help"))
        assert names == [b"xgroup|help", b"xinfo|help"]
        assert [row[0] for row in decode(client.call("COMMAND", "INFO", *names))] == names
        assert decode(say(client, "COMMAND INFO get|help |help")) == [None, None]
        assert b"groups" in decode(say(client, "XINFO HELP ignored"))


def test_hits_and_databases_are_counted_as_in_redis(node, request):
    def counts(client):
        return re.findall(rb"keyspace_\w+:\d+|db\d+:keys=\d+,expires=\d+", client.call("INFO"))

    with raw(node) as ours, Resp(request.getfixturevalue("redis")) as theirs:
        for lines in ("FLUSHALL,GET x,CONFIG RESETSTAT", "SET s v EX 99,HSET h f v,RPUSH l a",
                      "GET s", "GET x", "MGET s x y", "HGET h x", "HGETALL x", "EXISTS s x",
                      "LRANGE l 0 -1", "SISMEMBER x a", "ZSCORE x a", "STRLEN s", "INCR n",
                      "MULTI,HSET h g v,GET s,GET x,EXEC", "EVAL redis.call('get','x') 0",
                      "MOVE s 3", "SELECT 3,SET t v,EXPIRE t 99", "PERSIST s", "FLUSHDB"):
            for line in re.split(",(?=[A-Z])", lines):
                assert say(ours, line) == say(theirs, line)
            assert counts(ours) == counts(theirs), lines


def test_expiring_fields_are_counted_apart_from_keys(node):
    with raw(node) as client, tool(node) as admin:
        say(client, "HSET h a 1 b 2")
        say(client, "HEXPIRE h 999 FIELDS 1 a")
        volatile = "keys_with_volatile_items"
        assert [admin.info()["db0"][name] for name in ("expires", volatile)] == [0, 1]
        say(client, "HPEXPIRE h 1 FIELDS 1 a")
        wait_until(lambda: admin.info()["expired_subkeys"] == 1, "the field expires")
        assert admin.info()["expired_keys"] == admin.info()["db0"][volatile] == 0


def test_the_dashboard_of_redis_exporter_has_data(node):
    program = shutil.which("prometheus-redis-exporter") or pytest.skip("it is not installed")
    with tool(node) as client, socket.create_server((HOST, 0)) as spare:
        port = spare.getsockname()[1]
        client.set("k", 1, ex=999)
        client.mget("k", "x", "y")

    def scrape():
        with suppress(OSError), urlopen(f"http://{HOST}:{port}/metrics") as page:
            return dict(re.findall(r"^redis_(\S+) (\S+)$", page.read().decode(), re.M))

    with subprocess.Popen([program, f"-redis.addr={HOST}:{node.ports['redis']}",
                           f"-web.listen-address={HOST}:{port}"]) as exporter:
        try:
            series = wait_until(scrape, "the exporter answers")
        finally:
            exporter.kill()
    exact = {"up": 1, "keyspace_hits_total": 1, "keyspace_misses_total": 2, "blocked_clients": 0,
             'db_keys{db="db0"}': 1, 'db_keys_expiring{db="db0"}': 1, "evicted_keys_total": 0,
             "expired_keys_total": 0, 'commands_total{cmd="mget"}': 1}
    assert {name: float(series[name]) for name in exact} == exact
    for name in ("connected_clients", "memory_used_bytes", "memory_used_rss_bytes",
                 "mem_fragmentation_ratio", "net_input_bytes_total", "net_output_bytes_total",
                 'commands_duration_seconds_total{cmd="set"}',
                 'latency_percentiles_usec{cmd="set",quantile="99"}'):
        assert float(series[name]) > 0


def test_the_slow_log_shortens_commands_and_has_a_length(node):
    with raw(node) as client:
        say(client, "CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 2")
        client.call("ECHO", "x" * 200)
        client.call("DEL", *"w" * 39)
        client.call("AUTH", "default", "secret")
        assert [entry[3] for entry in decode(say(client, "SLOWLOG GET"))] == [
            [b"DEL", *[b"w"] * 30, b"... (9 more arguments)"],
            [b"ECHO", b"x" * 128 + b"... (72 more bytes)"]]
        assert b"negative" in say(client, "CONFIG SET slowlog-max-len -1")


def test_large_commands_are_logged(node):
    with raw(node) as client:
        client.call("SET", "k", "v" * 2000000)
        size = len(client.call("GET", "k"))
        for log, expected in ("large-request", (2000004, b"SET")), ("large-reply", (size, b"GET")):
            [entry] = decode(client.call("COMMANDLOG", "GET", -1, log))
            assert (entry[2], entry[3][0]) == expected
            client.call("COMMANDLOG", "RESET", log)
            assert decode(client.call("COMMANDLOG", "LEN", log)) == 0
        assert b"large-reply" in say(client, "COMMANDLOG LEN other")


def test_commands_and_errors_are_counted(node):
    with raw(node) as client, tool(node) as admin:
        client.call("INCR")
        admin.config_resetstat()
        for line in ("INCR n", "INCR", "LPOP n", "NONE", "MULTI", "INCR n", "EXEC", "PEXPIRE n 1"):
            client.call(*line.split())
        counts = {name: (row["calls"], row["rejected_calls"], row["failed_calls"])
                  for name, row in admin.info("commandstats").items()}
        assert (counts["cmdstat_incr"], counts["cmdstat_lpop"]) == ((2, 1, 0), (1, 0, 1))
        assert decode(client.call("INFO", "errorstats")).splitlines()[1:] == \
            [b"errorstat_ERR:count=2", b"errorstat_WRONGTYPE:count=1"]
        name, (_, calls, _, buckets) = decode(client.call("LATENCY", "HISTOGRAM", "incr"))
        assert (name, calls, buckets[-1]) == (b"incr", 2, 2)
        wait_until(lambda: admin.info()["expired_keys"] == 1, "the key expires")


def test_slow_commands_are_latency_events(node):
    with raw(node) as client:
        client.call("SET", "k", "x" * 11000)  # LCS takes 2 ms at least
        assert decode(client.call("LATENCY", "LATEST")) == []
        client.call("CONFIG", "SET", "latency-monitor-threshold", 1)
        assert decode(client.call("LCS", "k", "k", "LEN")) == 11000
        [[event, at, ms, longest]] = decode(client.call("LATENCY", "LATEST"))
        assert event == b"command" and ms == longest >= 1
        assert decode(client.call("LATENCY", "HISTORY", "command")) == [[at, ms]]
        assert b" %d ms ####" % ms in client.call("LATENCY", "GRAPH", "command")
        assert [decode(client.call("LATENCY", "RESET")) for _ in range(2)] == [1, 0]


def test_saves_take_snapshots(node):
    with tool(node) as admin:
        for number, save in enumerate((admin.save, admin.bgsave, admin.bgrewriteaof), 1):
            admin.incr("n")
            assert save()
            wait_until(lambda: f"snapshots_taken_total {number}\n" in node.http("/metrics")[1],
                       "the snapshot is written")


def test_keys_are_found_by_slot(node):
    with raw(node) as client:
        client.call("MSET", "{a}1", 1, "{a}2", 1, "b", 1)
        slot = decode(client.call("CLUSTER", "KEYSLOT", "a"))
        assert decode(client.call("CLUSTER", "COUNTKEYSINSLOT", slot)) == 2
        assert decode(client.call("CLUSTER", "GETKEYSINSLOT", slot, 1)) == [b"{a}1"]
        assert client.call("CLUSTER", "COUNTKEYSINSLOT", 16384) == b"-ERR Invalid slot\r\n"


def test_a_node_names_the_others(tmp_path):
    with Cluster(tmp_path, options=[WITH_REDIS]) as cluster:
        home, others = cluster.leader(), cluster.followers()
        ports = {other.ports["redis"] for other in others}
        with tool(home) as admin, raw(home) as client:
            wait_until(lambda: {s["port"] for s in admin.sentinel_sentinels("any")
                                if not s["is_sdown"]} == ports, "the others are named")
            [[_, _, master, *replicas]] = decode(client.call("CLUSTER", "SLOTS"))
            assert {replica[1] for replica in replicas} == ports
            assert decode(client.call("CLUSTER", "REPLICAS", master[2])) == \
                decode(client.call("CLUSTER", "NODES")).splitlines()[1:]
            assert client.call("FAILOVER", "TO", HOST, others[1].ports["redis"]) == b"+OK\r\n"
            assert cluster.leader() is others[1]
            assert b"server is a replica" in client.call("FAILOVER")
            for other in others:
                other.kill()
            wait_until(lambda: admin.sentinel_get_master_addr_by_name("any") is None,
                       "a node without a majority names no master")
            assert admin.sentinel_masters()["mymaster"]["is_sdown"]


def test_the_leader_is_the_master_and_a_change_is_published(tmp_path):
    with Cluster(tmp_path, options=[WITH_REDIS]) as cluster:
        leader, home = cluster.leader(), cluster.followers()[0]
        former = leader.ports["redis"]
        with tool(home) as admin, raw(home) as client:
            wait_until(lambda: admin.sentinel_get_master_addr_by_name("shop")[1] == former,
                       "the leader is named")
            assert {replica["port"] for replica in admin.sentinel_slaves("shop")} == \
                {node.ports["redis"] for node in cluster.followers()}
            assert {(replica["master-host"], replica["master-port"])
                    for replica in admin.sentinel_slaves("shop")} == {(HOST, former)}
            assert decode(client.call("CLUSTER", "SLOTS"))[0][2][1] == former
            assert b" myself,slave " in client.call("CLUSTER", "NODES")
            name, infos = decode(client.call("SENTINEL", "INFO-CACHE", "shop"))
            assert (name, len(infos)) == (b"shop", 3)
            assert b"tcp_port:%d\r\nrole:master" % former in infos[0][1]
            client.call("SUBSCRIBE", "+switch-master")
            leader.kill()
            messages = [decode(client.read()) for _ in range(3)]
            change = f"{HOST} {former} {HOST} {cluster.leader().ports['redis']}"
            assert messages == [[b"message", b"+switch-master", f"{name} {change}".encode()]
                                for name in ("mymaster", "test", "shop")]


def test_a_change_between_the_question_and_the_subscription_is_published(tmp_path):
    """Jedis asks for the master once, and then relies on the channel."""
    with Cluster(tmp_path, options=[WITH_REDIS]) as cluster:
        leader, home = cluster.leader(), cluster.followers()[0]
        former = leader.ports["redis"]

        def master(client):
            reply = decode(client.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"))
            return reply and int(reply[1])

        with raw(home) as client, raw(home) as other:
            wait_until(lambda: master(client) == former, "the leader is named")
            leader.kill()
            port = cluster.leader().ports["redis"]
            wait_until(lambda: master(other) == port, "another is named")
            client.call("SUBSCRIBE", "+switch-master")
            change = decode(client.read())[2].decode()
            assert change == f"mymaster {HOST} {former} {HOST} {port}"


def test_only_lettuce_gets_a_change_of_the_master_by_a_pattern(tmp_path):
    with Cluster(tmp_path, options=[WITH_REDIS]) as cluster:
        leader, home = cluster.leader(), cluster.followers()[0]
        with raw(home) as lettuce, raw(home) as other, raw(home) as publisher:
            lettuce.call("CLIENT", "SETINFO", "lib-name", "Lettuce")
            for client in other, lettuce:
                client.call("PSUBSCRIBE", "*")
            leader.kill()
            *head, change = decode(lettuce.read())
            assert head == [b"pmessage", b"*", b"+switch-master"]
            assert change.startswith(b"mymaster ")
            publisher.call("PUBLISH", "news", "hello")
            assert decode(other.read())[2:] == [b"news", b"hello"]


def test_a_monitor_sees_each_command_once(node):
    def seen():
        line = monitor.read()
        return re.fullmatch(rb"\+\d+\.\d{6} \[(\d) 127.0.0.1:\d+\] (.*)\r\n", line).groups()

    with raw(node) as monitor, raw(node) as client:
        assert monitor.call("MONITOR") == b"+OK\r\n"
        commands = [("SET", "k", b'a"\n\xff'), ("GET", "k"), ("INCR", "n"), ("CONFIG", "GET", "x"),
                    ("SELECT", 1), ("AUTH", "default", "secret"), ("SET", "k", b"\0" * 100000)]
        client.send(b"".join(encode(*words) for words in commands))
        assert [seen() for _ in range(5)] == [
            (b"0", rb'"SET" "k" "a\"\n\xff"'), (b"0", b'"GET" "k"'), (b"0", b'"INCR" "n"'),
            (b"0", b'"SELECT" "1"'), (b"1", b'"AUTH" "(redacted)" "(redacted)"')]
        assert re.fullmatch(rb'"SET" "k" "(\\x00){900,1100}\.\.\."', seen()[1])
        assert monitor.call("RESET") == b"+RESET\r\n"
        assert monitor.call("PING") + monitor.call("PING") == b"+PONG\r\n" * 2


def test_commands_tell_their_keys_and_categories(node):
    with raw(node) as client:
        assert decode(client.call("COMMAND", "GETKEYSANDFLAGS", "MGET", "a", "b")) == \
            [[key, [b"RO", b"access"]] for key in (b"a", b"b")]
        assert decode(client.call("COMMAND", "GETKEYSANDFLAGS", "INCR", "a")) == \
            [[b"a", [b"RW", b"access", b"update"]]]
        assert decode(say(client, "COMMAND GETKEYS MSETEX 2 a 1 b 2 EX 9")) == [b"a", b"b"]
        assert b"Invalid arguments" in say(client, "COMMAND GETKEYS MSETEX 2 a 1")
        assert decode(client.call("COMMAND", "LIST", "FILTERBY", "ACLCAT", "transaction")) == \
            [b"discard", b"exec", b"multi", b"unwatch", b"watch"]
        assert decode(client.call("COMMAND", "LIST", "FILTERBY", "MODULE", "any")) == []


def test_a_node_names_its_given_address(tmp_path):
    options = [WITH_REDIS, "--redis-address=[::1]:6379"]
    with Cluster(tmp_path, nodes=1, options=options) as cluster, tool(cluster.leader()) as admin:
        assert admin.sentinel_get_master_addr_by_name("any") == (b"::1", 6379)
