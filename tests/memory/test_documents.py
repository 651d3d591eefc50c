"""JSON commands on a node with little memory. The largest documents work, and a command that would
multiply its time or memory is refused. capped.Cluster checks that the node stays in its limit."""

import json

import pytest

import capped
from ended import SANITIZE
from kvcluster import MIB
from resp import ask

pytestmark = pytest.mark.skipif(bool(SANITIZE), reason="a sanitizer has its own memory")

OK = b"+OK\r\n"
LONG = json.dumps("x" * MIB)
DOCUMENTS = {
    "deep": "[" * 120 + LONG + "]" * 120,
    "nest": "[" * 120 + "]" * 120,
    "many": json.dumps(list(range(50000))),
}
REFUSED = [
    (b"128 levels at line 1 column 129", "SET", "many", "$", "[" * 4 * MIB),
    (b"128 levels", "ARRAPPEND", "nest", "$..*", "[" * 9 + "]" * 9),
    (b"32 levels", "GET", "nest", "$" + "[?@" * 10000),
    (b"256 KiB", "GET", "nest", "$" + ".a" * MIB),
    (b"same values too many times", "GET", "nest", "$" + "..*" * 20),
    (b"same values too many times", "DEL", "nest", "$" + "[0,0,0,0]" * 30),
    (b"document too many times", "DEL", "nest", "$" + "..[?@" * 20 + ".a" + "]" * 20),
    (b"document too many times", "SET", "many", "$[?(@ > $[*] && @ < $[*])]", 1),
    (b"document too many times", "GET", "many", *[f"$[-{i}]" for i in range(1, 9999)]),
    (b"maximum allowed size", "SET", "many", "$[*]", LONG),
    (b"maximum allowed size", "ARRAPPEND", "nest", "$..*", LONG),
    (b"maximum allowed size", "MERGE", "many", "$[*]", '{"a":%s}' % LONG),
    (b"result is too large", "GET", "deep", "$..*"),
    (b"result is too large", "ARRPOP", "deep", "$..*"),
    (b"result is too large", "GET", "many", "INDENT", " " * MIB),
]


@pytest.fixture
def client(tmp_path):
    with capped.Cluster(tmp_path, 384 * MIB, nodes=1) as cluster:
        with cluster.nodes[1].redis() as client:
            yield client


def test_a_command_that_multiplies_is_refused_and_changes_nothing(client):
    assert {client.call("JSON.SET", key, "$", text) for key, text in DOCUMENTS.items()} == {OK}
    before = client.call("MGET", *DOCUMENTS)
    for reason, name, *words in REFUSED:
        answer = client.call("JSON." + name, *words)[:200]
        assert answer.startswith(b"-ERR") and reason in answer, (name, words[1][:40], answer)
    endless = "redis.call('JSON.DEL', 'nest') while true do redis.call('JSON.TYPE', 'deep') end"
    assert b"script-steps" in client.call("EVAL", endless, 0)
    assert client.call("MGET", *DOCUMENTS) == before


def test_the_largest_document_is_edited_and_read(client):
    members = {f"k{i}": i % 10 for i in range(690000)}
    assert client.call("JSON.SET", "d", "$", json.dumps(members)) == OK
    assert client.call("JSON.NUMINCRBY", "d", ".k689990", 5) == b"$1\r\n5\r\n"
    assert client.call("JSON.OBJLEN", "d") == b":690000\r\n"
    assert client.call("JSON.DEL", "d", "$[?(@ == 7)]") == b":69000\r\n"
    members = {name: n for name, n in members.items() if n != 7} | {"k689990": 5}
    is_equal = json.loads(client.call("JSON.GET", "d").split()[1]) == members
    assert is_equal


def test_a_transaction_holds_its_results_and_not_the_documents(client):
    assert client.call("JSON.SET", "d", "$", '{"text":%s,"n":1000}' % LONG) == OK
    pair = [("JSON.NUMINCRBY", "d", "n", 1), ("JSON.GET", "d", "n")]
    answers = ask(client, [("MULTI",), *pair * 300, ("EXEC",)])[-1]
    assert answers == b"*600\r\n" + b"".join(b"$4\r\n%d\r\n" % n * 2 for n in range(1001, 1301))
