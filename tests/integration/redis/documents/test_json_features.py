"""Documents in transactions, scripts, notifications and shards, and under users and quotas."""

import contextlib

import pytest

from kvcluster import WITH_REDIS
from resp import ask, decode, say
from shards import Shards, slot_of
from usagecase import PASSWORD, set_quota, switch_on

OK = b"+OK\r\n"
pytestmark = pytest.mark.cluster(nodes=1, options=[WITH_REDIS])


@pytest.fixture
def client(node):
    with node.redis() as client:
        say(client, "DEL doc")
        assert say(client, 'JSON.SET doc $ {"n":1,"a":[],"s":"","b":true}') == OK
        yield client


def transact(client, *lines):
    return decode(ask(client, [line.split() for line in ("MULTI", *lines, "EXEC")])[-1])


def test_a_transaction_reads_its_edits_and_continues_after_errors(client):
    assert transact(client, "JSON.NUMINCRBY doc $.n 1", "JSON.MSET doc $.n 9 doc $.a [1,]",
                    "JSON.MSET doc $.a [7] new $ {}", "JSON.MGET doc absent new $.n",
                    "JSON.ARRPOP doc .a", "JSON.GET doc $[0", "JSON.GET doc .n .a") == [
        b"[2]", b"ERR expected value at line 1 column 4", b"OK", [b"[2]", None, b"[]"], b"7",
        b"ERR invalid path at position 4: expected `,` or `]`", b'{".n":2,".a":[]}']


@pytest.mark.parametrize("line, aborts", [
    ("JSON.SET doc $.n 2", True), ("JSON.DEL doc $.*", True), ("JSON.DEL doc $.absent", False),
    ("JSON.SET doc $.n 2 NX", False), ("JSON.ARRPOP doc $.a", False)])
def test_watch_notices_only_changes(node, client, line, aborts):
    say(client, "WATCH doc")
    with node.redis() as other:
        say(other, line)
    assert transact(client, "JSON.TOGGLE doc $.b") == (None if aborts else [[0]])


def test_scripts_read_and_edit(client):
    script = """
        redis.call('JSON.ARRAPPEND', KEYS[1], '$.a', cjson.encode({id = 7}))
        local failed = redis.pcall('JSON.MSET', KEYS[1], '$.n', 9, KEYS[1], '$.a', '[1,]')
        local text = redis.call('JSON.MGET', KEYS[1], 'absent', '.')[1]
        redis.setresp(3)
        return {cjson.decode(text).a[1].id, failed.err,
                redis.call('JSON.NUMINCRBY', KEYS[1], '$.n', 1)}"""
    assert decode(client.call("EVAL", script, 1, "doc")) == [
        7, b"ERR expected value at line 1 column 4", [2]]
    script = "return redis.call(ARGV[1], KEYS[1], '$.n')"
    assert b"Write commands are not allowed" in client.call("EVAL_RO", script, 1, "doc", "JSON.DEL")
    assert decode(client.call("EVAL_RO", script, 1, "doc", "JSON.GET")) == b"[2]"


@pytest.mark.parametrize("read", ["GET doc", "MGET absent doc", "ARRLEN doc", "DEBUG MEMORY doc"])
def test_an_edit_invalidates_a_tracked_read(node, client, read):
    with node.redis() as reader:
        say(reader, "HELLO 3")
        assert say(reader, "CLIENT TRACKING ON") == OK
        say(reader, f"JSON.{read} $.a")
        say(client, "JSON.ARRAPPEND doc $.a 1")
        assert reader.read().split() == b">2 $10 invalidate *1 $3 doc".split()


def test_each_change_has_one_keyspace_event(node, client):
    edits = ["set doc $.n 2", "mset doc $.n 3", 'merge doc $ {"m":1}', "numincrby doc $.n 1",
             "nummultby doc $.n 2", "toggle doc $.b", 'strappend doc $.s "x"',
             "arrappend doc $.a 1 2", "arrinsert doc $.a 0 3", "arrpop doc $.a",
             "arrtrim doc $.a 0 0", "clear doc $.a", "del doc $.m", "del doc", "set doc $ 1"]
    assert say(client, "CONFIG SET notify-keyspace-events Kdg$") == OK
    with node.redis() as listener:
        say(listener, "SUBSCRIBE __keyspace@0__:doc")
        for line in edits:
            say(client, "json.toggle doc $.n")  # changes nothing
            say(client, f"json.{line}")
            assert decode(listener.read())[2].decode() == f"json.{line.split()[0]}"


@pytest.mark.parametrize("lines", [
    ["JSON.SET doc $.n 2", "SETRANGE doc 0 ["],
    ["SET doc [[", "JSON.SET other $ 1"],
    ["JSON.MSET doc $.n 2 doc $ [", "SET doc [["],
])
def test_a_transaction_checks_each_text_that_it_has_not_just_edited(client, lines):
    assert transact(client, *lines, "JSON.GET doc $..a")[-1].startswith(b"WRONGTYPE")


def test_a_script_edits_a_document_of_100_kb_2000_times(client):
    assert client.call("JSON.SET", "doc", "$.a", str([12345] * 17000)) == OK
    loop = "for i = 1, 2000 do redis.call('JSON.NUMINCRBY', 'doc', '$.n', 1) end"
    assert client.call("EVAL", loop, 0) == b"$-1\r\n"
    assert decode(say(client, "JSON.GET doc n")) == b"2001"


def test_a_quota_stops_growth_and_allows_deletion(node, client):
    say(client, f'JSON.SET q/1 $ {{"s":"{"x" * 500}","a":[1,2,3],"n":1}}')
    with contextlib.closing(node.admin()) as admin:
        set_quota(admin, b"q/", keys=1, bytes=2000)
        before = say(client, "GET q/1")
        for line in ("SET q/2 $ 1", "MSET q/1 $.n 2 q/2 $ 1", f'SET q/1 $.a[*] "{"x" * 700}"'):
            assert b"quota" in say(client, f"JSON.{line}"), line
            assert say(client, "GET q/1") == before
        set_quota(admin, b"q/", bytes=10)
    for line, reply in ("ARRPOP q/1 .a", b"3"), ("CLEAR q/1 .a", 1), ("DEL q/1 .s", 1):
        assert decode(say(client, f"JSON.{line}")) == reply


@pytest.mark.cluster(nodes=1, fresh=True, options=[WITH_REDIS])
def test_grants_and_the_category(node, client):
    assert say(client, "JSON.MSET r $ [1] w $ [1] own $ [1]") == OK
    with contextlib.closing(node.admin()) as admin:
        switch_on(node, admin)
    with node.redis() as root, node.redis() as user:
        assert root.call("AUTH", "root", PASSWORD) == OK
        assert say(root, "ACL SETUSER app on >secret ~own %R~r %W~w +@json") == OK
        assert say(user, "AUTH app secret") == OK
        for line in ("GET own", "JSON.GET doc", "JSON.DEBUG MEMORY doc", "JSON.MGET own doc $",
                     "JSON.DEL r", "JSON.MSET own $ 2 r $ 2", "JSON.GET w", "JSON.ARRPOP w",
                     "JSON.DEL w $[?(@==1)]"):
            assert say(user, line).startswith(b"-NOPERM"), line
        assert say(user, "JSON.ARRAPPEND own . 2") == b":2\r\n"
        assert decode(say(user, "JSON.MGET own r .")) == [b"[1,2]", b"[1]"]
        assert say(root, "ACL SETUSER plain on >secret ~* +@all -@json") == OK
        assert say(user, "AUTH plain secret") == OK
        assert say(user, "JSON.GET own").startswith(b"-NOPERM")
        assert decode(say(user, "GET own")) == b"[1,2]"


def test_documents_move_with_their_slot(tmp_path):
    keys = ["{a}small", "{a}paged"]
    with (Shards(tmp_path, 2, serving=1) as shards, shards[1].leader().redis() as source,
          shards[2].leader().redis() as target):
        def increment(client):
            return [decode(say(client, f"JSON.NUMINCRBY {key} [1] 1")) for key in keys]

        assert say(source, f'JSON.MSET {keys[0]} $ ["",0] {keys[1]} $ ["{"x" * 20000}",0]') == OK
        assert increment(source) == [b"1", b"1"]
        move = shards.begin_move([slot_of(b"a")], 2)
        move.copy()
        assert increment(source) == [b"2", b"2"]
        move.finish()
        for line in "GET {a}small", "DEBUG MEMORY {a}small", "DEL {a}small", "MGET {a}small $":
            assert say(source, f"JSON.{line}").startswith(b"-MOVED %d " % slot_of(b"a"))
        assert [target.call("TYPE", key) for key in keys] == [b"+ReJSON-RL\r\n"] * 2
        assert increment(target) == [b"3", b"3"]
        assert say(target, "JSON.MSET {a}small $ 1 b $ 1").startswith(b"-CROSSSLOT")
        assert decode(target.call("JSON.MGET", *keys, "[1]")) == [b"3", b"3"]
