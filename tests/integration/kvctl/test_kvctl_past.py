"""The notice of a history that is cut, and the deadlines of keys after a rollback."""

import json

import pytest

from configcase import ctl
from kvcluster import WITH_REDIS, Cluster, wait_until
from resp import decode, say

CUT = "kvctl history: older versions may be missing"
HOUR_MS = 3600 * 1000


class Store:
    def __init__(self, cluster, redis):
        self.cluster, self.connection = cluster, redis

    def kvctl(self, line, stdin=""):
        code, output, errors = ctl(self.cluster.endpoints(), *line.split(), stdin=stdin)
        assert code == 0, errors
        return output, errors

    def redis(self, *lines):
        """Returns the last answer."""
        answers = [say(self.connection, line) for line in lines]
        assert not [answer for answer in answers if answer.startswith(b"-")]
        return decode(answers[-1])

    def revision(self):
        return json.loads(self.kvctl("put mark x --json")[0])["revision"]

    def deadlines(self, keys):
        """In cluster time, which no correction of the clock moves."""
        pairs = self.kvctl("range --prefix app/ --keys-only --json")[0]
        found = {pair["key"]: pair.get("expires_at_ms") for pair in json.loads(pairs)["kvs"]}
        assert found.keys() == set(keys)
        return found


@pytest.fixture
def store(tmp_path):
    with Cluster(tmp_path, nodes=1, options=[WITH_REDIS]) as cluster:
        with cluster.leader().redis() as redis:
            yield Store(cluster, redis)


def test_a_cut_history_says_so(store):
    store.redis("SET gone 1", "DEL gone", "SET k 1", "SET k 2")
    assert store.kvctl("history k")[1] == ""
    assert "oldest_revision" not in store.kvctl("history k --json")[0]
    floor = store.revision()
    store.kvctl(f"compact {floor}")
    store.redis("SET k 3")
    output, errors = store.kvctl("history k")
    assert [line.split("\t")[1:] for line in output.splitlines()] == [
        ["2", "string", "2"], ["3", "string", "3"]]
    assert errors.startswith(CUT) and errors.endswith(f"can be read is {floor}\n")
    assert store.kvctl("history gone") == ("", errors)
    assert store.kvctl("history k --limit 1")[1] == store.kvctl("history k --desc")[1] == errors
    assert store.kvctl("shell", stdin="history k\nhistory k\n") == (output * 2, errors * 2)
    assert store.kvctl("txn", stdin="then\nhistory k\n")[1] == errors
    assert json.loads(store.kvctl("history k --json")[0])["oldest_revision"] == floor
    # These answers are whole.
    assert store.kvctl("history k --desc --limit 1")[1] == ""
    assert store.kvctl(f"history k --from-rev {floor}")[1] == ""


def test_an_expired_key_returns_only_without_keep_ttl(store):
    store.redis("SET app/w x PX 2000", "SET app/reused x PX 2000", "HSET app/h a 1 b 2",
                "HSET app/empty a 1", "HPEXPIRE app/h 2000 FIELDS 1 a",
                "HPEXPIRE app/empty 2000 FIELDS 1 a")
    then = store.revision()
    wait_until(lambda: store.redis("EXISTS app/w app/empty") == 0, "the keys expire")
    store.redis("SET app/reused y", "DEL app/h")
    output, errors = store.kvctl(f"rollback app/ --to {then} --keep-ttl")
    assert output.startswith("1 created, 0 changed, 1 deleted") and "do not come back: 3" in errors
    assert store.redis("KEYS app/*") == [b"app/h"] and store.redis("HKEYS app/h") == [b"b"]
    store.redis("SET app/reused y")
    errors = store.kvctl(f"rollback app/ --to {then}")[1]
    assert "come back without it: 4;" in errors and "--keep-ttl" in errors
    assert store.redis("TTL app/w") == -1 and store.redis("HTTL app/h FIELDS 1 a") == [-1]


def test_keep_ttl_restores_each_deadline(store):
    keys = [f"app/{name}" for name in "deleted changed retyped longer endless same plain".split()]
    store.redis(*(f"SET {key} old PX {HOUR_MS + i}" for i, key in enumerate(keys[:-1])),
                "SET app/plain old")
    before, then = store.deadlines(keys), store.revision()
    assert len(set(before.values())) == len(keys)
    store.redis("DEL app/deleted app/retyped", "SET app/changed new", "RPUSH app/retyped a",
                "EXPIRE app/retyped 600", "EXPIRE app/longer 99999", "PERSIST app/endless",
                "EXPIRE app/plain 600")
    output, errors = store.kvctl(f"rollback app/ --to {then} --keep-ttl --diff")
    assert "1 created, 5 changed, 0 deleted" in output and errors == ""
    assert "~ app/longer: (its deadline)\n" in output
    assert store.deadlines(keys) == before
    assert store.redis("MGET " + " ".join(keys)) == [b"old"] * len(keys)
    assert store.kvctl(f"rollback app/ --to {then} --keep-ttl")[0] == "nothing to change\n"


def test_keep_ttl_restores_the_deadlines_of_fields(store):
    store.redis("HSET app/h deleted 1 endless 1 plain 1",
                "HEXPIRE app/h 3600 FIELDS 2 deleted endless")
    then = store.revision()
    store.redis("HDEL app/h deleted", "HPERSIST app/h FIELDS 1 endless",
                "HEXPIRE app/h 600 FIELDS 1 plain")
    store.kvctl(f"rollback app/h --to {then} --keep-ttl")
    deleted, endless, plain = store.redis("HTTL app/h FIELDS 3 deleted endless plain")
    assert 3000 < deleted <= 3600 and 3000 < endless <= 3600 and plain == -1


def test_keep_ttl_holds_for_a_rollback_in_pieces(store):
    keys = ["app/deleted", "app/endless"]
    for key in keys:
        store.redis(*[f"RPUSH {key} {'x' * 2**19}"] * 40, f"PEXPIRE {key} {HOUR_MS}")
    before, then = store.deadlines(keys), store.revision()
    store.redis("DEL app/deleted", "PERSIST app/endless")
    assert "transactions" in store.kvctl(f"rollback app/ --to {then} --keep-ttl")[0]
    assert store.deadlines(keys) == before
    assert [store.redis(f"LLEN {key}") for key in keys] == [40, 40]
