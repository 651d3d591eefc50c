"""Users on the Redis port: logins, ACL, and what a user may see. Texts are compared with redis."""

import hashlib
import itertools
import os
import random
import re
import shutil
import subprocess

import pytest
import redis

import ended
import redis_bits
import redis_commands
import redis_types
from certs import client_context
from kvcluster import HOST, WITH_REDIS, Cluster, kv, wait_until
from redis_server import redis_server, version_of
from resp import Resp, decode, encode, say
from tls_clients import Redis
from users import memory_of

OK = b"+OK\r\n"
NOAUTH = b"-NOAUTH Authentication required.\r\n"
NO_KEY = b"-NOPERM this user has no permissions to access one of the keys used as arguments\r\n"
NO_CHANNEL = NO_KEY.replace(b"keys", b"channels")
OPEN = {"auth", "hello", "quit", "reset"}
# What a user without grants and roles may run. All other commands must be refused.
OF_EVERY_USER = OPEN | set("""
    acl|cat acl|genpass acl|whoami asking client|getname client|getredir client|id client|info
    client|no-evict client|no-touch client|reply client|setinfo client|setname client|tracking
    client|caching pubsub|channels pubsub|numpat pubsub|numsub pubsub|shardchannels
    pubsub|shardnumsub sunsubscribe migrate client|capa
    client|trackinginfo cluster|count-failure-reports cluster|countkeysinslot cluster|getkeysinslot
    cluster|info cluster|keyslot cluster|links cluster|myid cluster|myshardid cluster|nodes
    cluster|replicas cluster|shards cluster|slaves cluster|slots command|count command|docs
    command|getkeys command|getkeysandflags command|info command|list config|get dbsize discard
    eval eval_ro evalsha evalsha_ro fcall fcall_ro function|dump function|kill function|list
    function|stats script|debug script|exists script|kill script|load
    echo exec info keys lastsave latency|doctor latency|graph latency|histogram latency|history
    latency|latest lolwut memory|doctor memory|malloc-stats memory|stats module|list multi ping
    punsubscribe randomkey readonly readwrite replconf role scan select sentinel|ckquorum
    sentinel|get-master-addr-by-name sentinel|info-cache sentinel|master sentinel|masters
    sentinel|myid sentinel|replicas sentinel|sentinels sentinel|slaves time unsubscribe
    unwatch wait waitaof""".split())
OF_OPERATORS = set("""
    bgrewriteaof bgsave client|kill client|list client|pause client|unblock client|unpause
    config|resetstat config|rewrite config|set failover latency|reset memory|purge replicaof save
    script|flush shutdown slaveof psync
    slowlog|len slowlog|reset commandlog|len commandlog|reset""".split())
# Valid words, where a "1" in each place is not.
WORDS = {
    "blmove": "a b left left 1", "blmpop": "1 1 a left", "bzmpop": "1 1 a min", "copy": "a b",
    "lmove": "a b left left", "lmpop": "1 a left", "zmpop": "1 a min", "linsert": "a before b c",
    "zlexcount": "a - +", "zrangebylex": "a - +", "zrevrangebylex": "a + -",
    "xread": "streams a 0", "xreadgroup": "group g c streams a >", "xtrim": "a maxlen 1",
    "zremrangebylex": "a - +", "client|pause": "0", "failover": "abort",
    "bitop": "and a b", "geosearch": "a frommember b byradius 1 m",
    "geosearchstore": "a b frommember c byradius 1 m",
    **dict.fromkeys(["georadius", "georadius_ro"], "a 1 1 1 m"),
    **dict.fromkeys(["georadiusbymember", "georadiusbymember_ro"], "a b 1 m"),
    **dict.fromkeys(["hexpire", "hexpireat", "hpexpire", "hpexpireat"], "a 9 fields 1 f"),
    **dict.fromkeys(["hexpiretime", "hpexpiretime", "httl", "hpttl", "hpersist"], "a fields 1 f"),
    "hgetdel": "a fields 1 f", "hgetex": "a fields 1 f", "hsetex": "a fields 1 f v",
    "cl.throttle": "a 1 1 1", "msetex": "1 a v", "xackdel": "a g ids 1 1", "xdelex": "a ids 1 1",
}
names = (f"user{i}" for i in itertools.count())


def set_mode(node, mode):
    assert node.admin().call(auth_set=kv.AuthSet(mode=mode)).code == kv.OK


def add_root(node):
    root = kv.UserSet(name="root", password=b"root-secret", add_roles=["root"])
    assert node.admin().call(user_set=root).code == kv.OK


@pytest.fixture(scope="module")
def node(tmp_path_factory, ca):
    options = [WITH_REDIS, "--net-threads=2", "--tls=allow", f"--tls-ca={ca.cert}",
               *ca.node().options()]
    with Cluster(tmp_path_factory.mktemp("kvd"), nodes=1, options=options) as cluster:
        node = cluster.leader()
        add_root(node)
        set_mode(node, kv.AUTH_ON)
        yield node


@pytest.fixture(scope="module")
def reference(tmp_path_factory):
    with redis_server(tmp_path_factory.mktemp("redis")) as path:
        with Resp(path) as client:
            assert say(client, "ACL SETUSER root on >root-secret ~* &* +@all") == OK
            assert say(client, "ACL SETUSER default off") == OK
        yield path


def address(node):
    return HOST, node.ports["redis"]


def log_in(where, name, password=None):
    client = Resp(where)
    assert client.call("AUTH", name, password or f"{name}-secret") == OK
    return client


@pytest.fixture
def root(node):
    with log_in(address(node), "root") as client:
        assert say(client, "FLUSHALL") == OK
        yield client


@pytest.fixture
def user(node, root):
    """Makes a user of these modifiers. Returns a connection of it, with its `name`."""

    def make(modifiers):
        name = next(names)
        assert say(root, f"ACL SETUSER {name} on >{name}-secret {modifiers}") == OK
        client = log_in(address(node), name)
        client.name = name
        return client

    return make


def rows(root):
    """Name and valid words of each command that the server has."""
    for command in decode(say(root, "COMMAND")):
        for name, arity, *_ in command[9] or [command]:
            words = name.decode().split("|")
            rest = WORDS.get(name.decode(), "1 " * (abs(arity) - len(words)))
            yield name.decode(), words + rest.split()


def test_a_stranger_can_only_log_in(node, root):
    before = node.ask_status().commit_index
    with Resp(address(node)) as stranger:
        for name, words in rows(root):
            if name not in OPEN:
                assert stranger.call(*words).endswith(NOAUTH[1:]), name
        assert say(stranger, "CLIENT HELP") == say(stranger, "COMMAND") == NOAUTH
    assert node.ask_status().commit_index == before


def test_a_user_without_rights_reaches_no_key_and_no_client(root, user):
    client = user("+@all")
    for name, words in rows(root):
        if name not in OF_EVERY_USER:
            assert client.call(*words).startswith(b"-NOPERM"), name
    assert say(client, "MONITOR").endswith(b"'monitor' command: it needs the role root\r\n")


def test_a_user_without_commands_runs_none(root, user):
    client = user("~* &* +role:root")
    for name, words in rows(root):
        if name not in OPEN:
            refusal = f"NOPERM this user has no permissions to run the '{name}' command\r\n"
            assert client.call(*words).endswith(refusal.encode())


def test_an_operator_sees_no_words_and_no_users(node, root, user):
    assert node.admin().call(role_set=kv.RoleSet(name="ops", operate=True)).code == kv.OK
    client = user("+@all +role:ops")

    def is_audited(line):
        return re.search(f'user="?{client.name}\\b.*{re.escape(line)}', node.log.read_text())

    def refusal_has_its_line():
        """Other tests may have used up this second's lines for refusals."""
        assert say(client, "MONITOR").startswith(b"-NOPERM")
        return is_audited("code=PERMISSION command=monitor")

    wait_until(refusal_has_its_line, "the audit log has the refusal")
    for name, words in rows(root):
        if name not in OF_EVERY_USER and not name.startswith("cluster|"):
            assert client.call(*words).startswith(b"-NOPERM") != (name in OF_OPERATORS), name
    wait_until(lambda: is_audited("code=OK command=client|kill"), "the audit log has the kill")


SCRIPT = """
    root ACL SETUSER u on >p ~a* %R~r* %W~w* ~one ~\\*x &news* +@all -@dangerous -append -client|id
    u GET a | u FOO a | u GET | u HELLO | u HELLO 3 | u HELLO 4 | u MULTI | u EXEC | u RESET
    u AUTH u wrong | u AUTH u p q | u AUTH u p | u ACL WHOAMI | u SET a 1 | u GET a | u SET b 1
    u GET r | u SET r 1 | u SET w 1 | u GET w | u SET w 2 GET | u INCR w | u SET one 1
    u SET one2 1 | u SET *x 1 | u SET yx 1 | u MGET a b | u APPEND a 1 | u CLIENT ID | u KEYS *
    u CLIENT GETNAME | u FLUSHALL | u INFO | u CONFIG GET x | u RENAME a w1 | u RENAME w1 a
    u SELECT 15 | u SET a 2 | u SET b 2 | u MOVE a 3 | u GET r | u SET r 1 | u SELECT 0
    u PUBLISH news 1 | u PUBLISH other 1 | u SUBSCRIBE news other | u PSUBSCRIBE n* | u BLPOP b 1
    u MULTI | u SET a 3 | u APPEND a 1 | u EXEC | u GET a | u WATCH b
    root ACL DRYRUN u GET a | root ACL DRYRUN u SET r 1 | root ACL DRYRUN u APPEND a 1
    root ACL DRYRUN u PUBLISH x 1 | root ACL DRYRUN u SUBSCRIBE news x | root ACL DRYRUN x GET a
    root ACL DRYRUN u FOO | root ACL DRYRUN u SET a | root ACL DRYRUN u CONFIG GET a
    root ACL DRYRUN u SELECT 1 | root ACL DRYRUN u WATCH a | root ACL DRYRUN u EXEC
    root ACL SETUSER u >p -get | u GET a | root ACL SETUSER u +get resetkeys ~b | u GET a | u GET b
    root ACL SETUSER u -exec | u MULTI | u EXEC | u DISCARD | u RESET | u GET b
    root ACL SETUSER n | root ACL GETUSER n | root ACL GETUSER x | root ACL DELUSER n x u
    root ACL SETUSER n allkeys &c* allcommands | root ACL GETUSER n | root ACL DELUSER default
    root ACL SETUSER n resetkeys ~a* %R~b %W~c* resetkeys %R~* | root ACL GETUSER n
    root ACL CAT x | root ACL CAT a b | root ACL GENPASS 0 | root ACL GENPASS 1 2
    root ACL LOG x | root ACL LOG 1 2 | root ACL LOG RESET | root ACL LOG"""


def test_answers_are_those_of_redis(node, root, reference):
    def play(where):
        clients = {"root": log_in(where, "root"), "u": Resp(where)}
        steps = [step.split() for line in SCRIPT.splitlines() for step in line.split(" | ")]
        return [(step, clients[step[0]].call(*step[1:])) for step in steps if step]

    # The reasons of refusals are those of redis 7.0. Redis 7.2 has reworded them.
    reason = re.compile(rb"(NOAUTH|NOPERM) [^\r]*|\$\d+\r\n[^\r]* (has no permissions) [^\r]*")
    is_reworded = version_of(log_in(reference, "root")) >= (7, 2)
    for (step, ours), (_, theirs) in zip(play(address(node)), play(reference)):
        if is_reworded:
            ours, theirs = (reason.sub(rb"\1\2", answer) for answer in (ours, theirs))
            # It also shows a flag that kvd does not have.
            theirs = theirs.replace(encode("off", "sanitize-payload"), encode("off"))
        assert ours == theirs, step


@pytest.mark.parametrize("start", [b"*11\r\n", b"*2\r\n$4\r\nAUTH\r\n$16385\r\n"])
def test_a_stranger_sends_only_small_commands(node, reference, start):
    with Resp(address(node)) as ours, Resp(reference) as theirs:
        ours.send(start)
        theirs.send(start)
        assert (ours.read(), ours.read()) == (theirs.read(), b"")


def test_categories_are_those_of_redis(root, reference):
    theirs = log_in(reference, "root")
    both = {name.encode() for name, _ in rows(root)} & set(decode(say(theirs, "COMMAND LIST")))
    categories = decode(say(theirs, "ACL CAT"))
    assert decode(say(root, "ACL CAT")) == [*categories, b"json"]
    for category in categories:
        ours, others = (set(decode(c.call("ACL", "CAT", category))) & both for c in (root, theirs))
        # In redis 7.0 and in kvd, these two are not in @blocking.
        assert ours == others - ({b"wait", b"waitaof"} if category == b"blocking" else set()), \
            category


def test_commands_need_the_rights_that_redis_needs(root, reference):
    """kvd is stricter where a command tells whether a key is there, or how large it is."""
    theirs = log_in(reference, "root")
    for client in root, theirs:
        assert say(client, "ACL SETUSER reader reset %R~* +@all") == OK
        assert say(client, "ACL SETUSER writer reset %W~* +@all") == OK
    r = random.Random(1)
    kinds = [k for k in redis_commands.ALL + redis_types.ALL if k is not redis_commands.connection]
    kinds += redis_bits.ALL
    tries = [(name, *r.choice(kinds)(r)) for name in ("reader", "writer") for _ in range(2000)]
    for client in root, theirs:
        client.send(b"".join(encode("ACL", "DRYRUN", *words) for words in tries))
    answers = [(words, root.read(), theirs.read()) for words in tries]
    stricter = {f"{words[0]}:{words[1]}".lower() for words, ours, others in answers
                if ours != OK and others == OK}
    assert "writer:exists" in stricter
    stricter -= {"reader:pfmerge", "writer:pfmerge"}  # without a source, redis checks no key
    assert stricter <= {"reader:flushdb", "reader:flushall"} | {f"writer:{name}" for name in """
        exists hexists hlen hstrlen linsert llen lset object scard sismember strlen touch type zadd
        zcard""".split()}


@pytest.mark.parametrize("modifiers, reason", [
    ("~a*b", "a prefix"), ("~a?", "a prefix"), ("&[ab]", "a prefix"), ("(~a", "no selectors"),
    ("nopass", "only the user default"), (">hunter2 >hunter3 >hunter4", "two passwords"),
    ("hunter2", "Syntax error"), ("#hunter2", "64 characters"), ("<hunter2", "does not exist"),
    ("+nothing", "Unknown command"), ("+get|a", "Unknown command"), ("allkeys ~a", "after the *"),
    (" ".join(f"~{i}" for i in range(17)), "into a role"), ("+role:nothing", "no role nothing"),
    ("~\xff*", "other databases"), ("~\xff\xffkvd\0d\1a", "other databases")])
def test_a_refused_modifier_changes_nothing(root, modifiers, reason):
    answer = root.call("ACL", "SETUSER", "unmade", "on", *modifiers.encode("latin-1").split())
    assert answer.startswith(b"-ERR") and reason.encode() in answer and b"hunter" not in answer
    assert say(root, "ACL GETUSER unmade") == b"$-1\r\n"


def test_a_password_is_changed_in_one_command(node, root, user):
    client = user("~* +@all")
    old, new = f"{client.name}-secret", hashlib.sha256(b"new").hexdigest()
    assert b"two passwords" in say(root, f"ACL SETUSER {client.name} >new >newer")
    assert b"modifier 2: The password you" in say(root, f"ACL SETUSER {client.name} >new <wrong")
    assert say(root, f"ACL SETUSER {client.name} >{old}") == OK
    assert say(client, "GET a") == b"$-1\r\n"
    assert say(root, f"ACL SETUSER {client.name} #{new} <{old}") == OK
    assert say(root, "ACL WHOAMI") == b"$4\r\nroot\r\n"
    with client:
        assert say(client, "GET a") == NOAUTH and client.read() == b""
    wait_until(lambda: f"user={client.name} ".encode() not in say(root, "CLIENT LIST"),
               "the connection is gone")
    other = Resp(address(node))
    assert say(other, f"HELLO 3 AUTH {client.name} new SETNAME me").startswith(b"%7")
    assert f"user={client.name} redir=-1 resp=3".encode() in say(root, "CLIENT LIST")
    assert say(root, f"CLIENT KILL USER {client.name}") == b":1\r\n"


def test_default_is_open_only_by_nopass(node, root):
    with Resp(address(node)) as client:
        assert b"add 'nopass'" in say(root, "ACL SETUSER default on ~d* +@all")
        assert say(root, "ACL SETUSER default on nopass ~d* +@all") == OK
        assert (say(client, "SET d 1"), say(client, "SET e 1")) == (OK, NO_KEY)
        assert say(client, "AUTH root root-secret") == say(client, "AUTH default any") == OK
        assert say(client, "SET e 1") == NO_KEY
        assert b"add 'nopass'" in say(root, "ACL SETUSER default resetpass")
        assert say(root, "ACL SETUSER default >pw") == OK
        assert say(client, "GET d") == NOAUTH
        assert say(client, "AUTH pw") == say(client, "SET d 2") == OK
        assert say(root, "ACL SETUSER default reset") == OK
        assert say(client, "GET d") == NOAUTH
    assert b"ACL SETUSER" in say(root, "CONFIG SET requirepass x")


def test_lists_show_what_kvctl_has_granted(node, root, user):
    client = user("~a* %R~b &c* +get cert")
    grants = [kv.Grant(range=kv.KeyRange(start=b"p", special=kv.KeyRange.PREFIX), read=True),
              kv.Grant(range=kv.KeyRange(start=b"q", end=b"s"), read=True, write=True)]
    admin = node.admin()
    assert admin.call(user_set=kv.UserSet(name=client.name, grants={"grant": grants})).code == kv.OK
    for i in range(300):  # more than a page
        admin.send_request(user_set=kv.UserSet(name=f"many{i}"))
    assert all(admin.receive().code == kv.OK for _ in range(300))
    line = f"user {client.name} on cert #(hidden) ~a* %R~b db0:%R~p* ~[q,s) &c* -@all +get"
    assert line.encode() in decode(say(root, "ACL LIST"))
    listed = [user.name.encode() for user in admin.call(user_list=kv.UserList()).user_list.users]
    assert decode(say(root, "ACL USERS")) == listed


def test_names_and_counts_are_those_that_the_user_may_read(root, user):
    client = user("~m* %W~z* +@all")
    for database in 0, 5:
        assert say(root, f"SELECT {database}") == say(client, f"SELECT {database}") == OK
        assert say(client, "RANDOMKEY") == b"$-1\r\n"
        assert say(root, "MSET a 1 m1 1 m2 1 z 1") == OK
        assert decode(say(client, "KEYS *")) == decode(say(client, "SCAN 0"))[1] == [b"m1", b"m2"]
        assert say(client, "DBSIZE") == b":2\r\n"
        assert {decode(say(client, "RANDOMKEY")) for _ in range(20)} <= {b"m1", b"m2"}
    assert say(root, "INFO keyspace").count(b":keys=4,") == 2
    assert b"keys=" not in say(client, "INFO keyspace")
    assert decode(say(client, "MEMORY STATS"))[3] == 0


def test_a_cursor_is_of_one_user(root, user):
    client = user("~m* +@all")
    assert say(root, "MSET m1 1 m2 1 m3 1") == OK
    cursor = decode(say(root, "SCAN 0 COUNT 2"))[0]
    assert decode(root.call("SCAN", cursor))[1] == [b"m3"]
    assert decode(client.call("SCAN", cursor))[1] == [b"m1", b"m2", b"m3"]


def test_a_forbidden_command_of_a_pipeline_fails_alone(root, user):
    client = user("~a +@all -strlen")
    lines = ["INCR a", "GET a", "SET b 1", "INCR a", "STRLEN a", "GET a", "GET b"] * 20
    client.send(b"".join(encode(*line.split()) for line in lines))
    for i in range(1, 40, 2):
        answers = [client.read() for _ in range(7)]
        assert [decode(answers[k]) for k in (0, 1, 3, 5)] == [i, b"%d" % i, i + 1, b"%d" % (i + 1)]
        assert answers[2] == answers[6] == NO_KEY and b"'strlen' command" in answers[4]
    with redis.Redis(*root.socket.getpeername(), username="root", password="root-secret") as tool:
        log = {(e["reason"], e["object"]): e["count"] for e in tool.acl_log()
               if e["username"] == client.name}
    assert log == {("key", "b"): 40, ("command", "strlen"): 20}


def test_a_transaction_with_a_forbidden_key_does_nothing(root, user):
    client = user("~a +@all")
    for line in "MULTI", "SET a 1", "SET b 1":
        say(client, line)
    assert say(client, "EXEC").startswith(b"-EXECABORT Transaction discarded because of: NOPERM")
    for line in "MULTI", "SET a 1", "AUTH root root-secret":
        say(client, line)
    assert say(client, "EXEC").startswith(b"-EXECABORT")
    assert say(root, "DBSIZE") == b":0\r\n"


def test_a_full_quota_is_oom(node, root):
    quota = kv.Quota(prefix=b"q:", keys=1)
    assert node.admin().call(quota_set=kv.QuotaSet(quota=quota)).code == kv.OK
    root.send(b"".join(encode(*line.split()) for line in ("GET q:1", "SET q:1 1", "GET q:1") * 2
                       + ("SET q:2 1", "GET q:1", "DEL q:1")))
    answers = [root.read() for _ in range(9)]
    assert answers[6].startswith(b'-OOM "q:"') and answers[7:] == [b"$1\r\n1\r\n", b":1\r\n"]


@pytest.mark.parametrize("command, change, error", [
    ("SUBSCRIBE c", "resetchannels", NO_CHANNEL), ("PSUBSCRIBE c*", "off", NOAUTH),
    ("BLPOP a 0", "resetkeys", NO_KEY), ("BLPOP a 0", "-blpop", b"'blpop' command\r\n"),
    ("XREAD BLOCK 0 STREAMS a 0", "resetkeys", NO_KEY),
    ("BLPOP a 0", "off", NOAUTH), ("MONITOR", "resetroles", b"it needs the role root\r\n")])
def test_what_lasts_ends_with_its_right(root, user, command, change, error):
    client = user("~a &c* +@all" + " +role:root" * (command == "MONITOR"))
    client.send(encode(*command.split()))
    if command.startswith(("BLPOP", "XREAD")):
        wait_until(lambda: b"blocked_clients:1" in say(root, "INFO clients"), "the pop waits")
    else:
        assert client.read()[:1] in b"+*"
    assert say(root, f"ACL SETUSER {client.name} {change}") == OK
    assert say(root, "PUBLISH c unseen")[:1] == b":"
    assert client.read().endswith(error) and client.read() == b""
    assert say(root, "RPUSH a 1") == say(root, "LLEN a") == b":1\r\n"


def test_no_push_names_what_the_user_may_not_read(node, root, user):
    assert say(root, "CONFIG SET notify-keyspace-events E$") == OK
    listener, tracker = user("~mine* &__key* +@all"), user("~mine* &c +@all")
    say(listener, "PSUBSCRIBE __key*")
    say(tracker, "HELLO 3")
    assert b"does not exist" in tracker.call(
        "CLIENT", "TRACKING", "ON", "REDIRECT", decode(say(root, "CLIENT ID")))
    assert say(tracker, "CLIENT TRACKING ON BCAST") == OK
    assert say(tracker, "DBSIZE") == b":0\r\n"
    assert say(root, "MSET secret 1 mine 2") == OK
    assert decode(listener.read())[-1] == b"mine"
    assert tracker.read().endswith(encode("mine"))
    # The tracker may have cached a key whose changes it no longer learns.
    assert say(root, f"ACL SETUSER {tracker.name} resetkeys") == say(root, "SET mine 3") == OK
    assert tracker.read() == b">2\r\n$10\r\ninvalidate\r\n_\r\n"
    assert decode(listener.read())[-1] == b"mine"
    say(listener, "SUBSCRIBE __keyspace@0__:secret")
    assert say(tracker, "PUBSUB CHANNELS") == b"*0\r\n"
    assert say(tracker, "PUBSUB NUMSUB __keyspace@0__:secret").endswith(b":0\r\n")
    assert b"secret" in say(root, "PUBSUB CHANNELS")
    assert root.call("CONFIG", "SET", "notify-keyspace-events", "") == OK


def test_no_password_is_shown_or_kept(node, root, user):
    assert say(root, "CONFIG SET slowlog-log-slower-than 0") == OK
    monitor = log_in(address(node), "root")
    assert say(monitor, "MONITOR") == OK
    client = log_in(address(node), "root")
    secret = "xyzzy" * 8
    lines = ["GET a", "SET a 1", "GET a",  # a group, which reads the next command ahead
             f"ACL SETUSER hidden on >{secret} +@all", f"ACL SETUSR hidden >{secret}",
             f"CONFIG SET requirepass {secret}", f"CONFIG ST requirepass {secret}",
             f"HELLO 2 AUTH root a {secret}", f"AUTH hidden {secret}",
             f"HELLO 2 AUTH hidden {secret}", f"AUTH {secret} {secret}", "ECHO end"]
    client.send(b"".join(encode(*line.split()) for line in lines))
    shown = [client.read() for _ in lines]
    while b'"end"' not in shown[-1]:
        shown.append(monitor.read())
    shown += [say(root, line) for line in ("SLOWLOG GET -1", "ACL LOG", "ACL LIST")]
    assert b"xyzzy" not in b"".join(shown) + node.log.read_bytes()
    assert say(root, "CONFIG SET slowlog-log-slower-than 10000") == OK
    assert not any(b"xyzzy" in path.read_bytes() for path in node.directory.rglob("*")
                   if path.is_file())
    # Only root may read the memory of a node, and a sanitizer maps terabytes.
    if os.geteuid() == 0 and not ended.SANITIZE:
        assert not any(b"xyzzy" in piece for piece in memory_of(node.process))


def test_a_certificate_logs_in(node, root, ca):
    assert say(root, "ACL SETUSER carol on ~c* +@all") == OK
    client = Redis(node, client_context(ca, ca.user("carol")))
    assert say(client, "GET c") == NOAUTH
    assert say(root, "ACL SETUSER carol cert") == say(client, "SET c 1") == OK
    assert say(client, "AUTH root root-secret") == say(client, "SET d 1") == OK
    assert say(client, "RESET") == b"+RESET\r\n"
    assert (say(client, "ACL WHOAMI"), say(client, "GET d")) == (b"$5\r\ncarol\r\n", NO_KEY)


def test_redis_cli_logs_in(node, root, ca):
    def cli(*options):
        command = [shutil.which("redis-cli"), "-h", HOST, "-p", str(node.ports["redis"]),
                   "--no-auth-warning", *options, "acl", "whoami"]
        return subprocess.run(command, capture_output=True, timeout=60).stdout.strip()

    leaf = ca.user("dora")
    assert say(root, "ACL SETUSER dora on cert +@all") == OK
    assert cli().startswith(b"NOAUTH")
    assert cli("--user", "root", "--pass", "root-secret", "-3") == b"root"
    assert cli("--tls", "--cacert", ca.cert, "--user", "root", "--pass", "root-secret") == b"root"
    assert cli("--tls", "--cacert", ca.cert, "--cert", leaf.cert, "--key", leaf.key) == b"dora"


def test_users_that_are_not_on_say_so(node, root, user):
    client = user("~a +get")
    try:
        set_mode(node, kv.AUTH_TRIAL)
        assert say(root, f"ACL SETUSER {client.name} -get").startswith(b"+OK, but not enforced")
        assert b"not-enforced" in say(root, f"ACL GETUSER {client.name}")
        assert say(client, "SET b 1") == OK and b"$3\r\nset\r\n" in say(root, "ACL LOG 1")
        set_mode(node, kv.AUTH_OFF)
        assert b"kvctl auth trial" in say(root, f"ACL SETUSER {client.name} +get")
        assert say(log_in(address(node), client.name), "SET b 1") == OK
    finally:
        set_mode(node, kv.AUTH_ON)


def test_a_flush_that_loses_its_right_says_that_keys_are_deleted(node, root, user):
    n_keys = 30_000
    for first in range(0, n_keys, 500):
        assert root.call("MSET", *[first + i // 2 for i in range(1000)]) == OK
    admin = node.admin()
    settings = admin.call(config_list=kv.ConfigList()).config_list.entries
    work_limit = next(each.value for each in settings if each.name == "work-limit")
    assert admin.call(config_set=kv.ConfigSet(name="work-limit", value=1000)).code == kv.OK
    with user("~* +@all") as client:
        # The rate applies to each piece, so the flush is far from its end when the right goes.
        slow = kv.UserSet(name=client.name, requests_per_s=4)
        assert admin.call(user_set=slow).code == kv.OK
        client.send(encode("FLUSHALL"))
        wait_until(lambda: decode(say(root, "DBSIZE")) < n_keys, "a piece is deleted")
        assert say(root, f"ACL SETUSER {client.name} resetkeys") == OK
        answer = client.read()
    restored = kv.ConfigSet(name="work-limit", value=work_limit)
    assert admin.call(config_set=restored).code == kv.OK
    assert answer.startswith(b"-ERR the flush has stopped, and a part of the keys is deleted: ")
    assert b"may not write" in answer and decode(say(root, "DBSIZE")) > 0
