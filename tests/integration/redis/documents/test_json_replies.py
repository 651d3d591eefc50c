"""The exact replies of the JSON commands to bad input, numbers and absent keys."""

import pytest

from resp import Resp, decode, say

TEXT = b'{"n":1,"max":9223372036854775807,"s":"x","a":[1,2],"e":[]}'
NO_KEY = b"ERR could not perform this operation on a key that doesn't exist"


@pytest.fixture
def client(kvd):
    with Resp(kvd) as client:
        assert client.call("JSON.SET", "doc", "$", TEXT) == b"+OK\r\n"
        yield client


def refusal(client, *words):
    reply = client.call(*words)
    assert reply.startswith(b"-") and decode(client.call("GET", "doc")) == TEXT
    return decode(reply).decode()


@pytest.mark.parametrize("text, error", [
    ("", "expected value at line 1 column 1"),
    ("[1,]", "expected value at line 1 column 4"),
    ("NaN", "expected value at line 1 column 1"),
    ('{\n  "a" 1}', "expected `:` at line 2 column 7"),
    ("{a:1}", "key must be a string at line 1 column 2"),
    ("[1 2]", "expected `,` or a closing bracket at line 1 column 4"),
    ("{} x", "trailing characters at line 1 column 4"),
    ('"a\tb"', "control character in a string at line 1 column 3"),
    (r'"a\x"', "invalid escape at line 1 column 3"),
    (r'"\ud800"', "invalid escape at line 1 column 2"),
    (b'"a\xff"', "invalid UTF-8 at line 1 column 3"),
    ("[1e999]", "number out of range at line 1 column 2"),
])
def test_invalid_json_has_a_position(client, text, error):
    for name in "SET", "MSET", "MERGE", "ARRAPPEND", "ARRINDEX":
        assert refusal(client, f"JSON.{name}", "doc", "$.a", text) == f"ERR {error}"


@pytest.mark.parametrize("path, error", [
    ("$.", "3: expected a name, `*` or `[`"),
    ("a[0", "4: expected `,` or `]`"),
    ("$[a]", "3: expected a quoted name, an index, a slice, `*` or `?`"),
    ("$['a", "3: no closing quote for the string"),
    ("$.a[::0]", "7: expected a positive step"),
    ("$[99999999999999999999]", "3: expected an integer of 64 bits"),
    ("$.a@b", "4: expected `.` or `[`; write a name with such a character as ['name']"),
    ("$[?(@=1)]", "6: expected a comparison, `&&`, `||` or `)`"),
    ("$[?(@ =~ 'x')]", "7: regular expressions (`=~`) are not supported"),
    ("$[?length(@)>1]",
     "4: functions such as length(), count(), match() and search() are not supported"),
])
def test_an_invalid_path_has_a_position(client, path, error):
    for name in "JSON.GET", "JSON.MGET", "JSON.DEL":
        assert refusal(client, name, "doc", path) == f"ERR invalid path at position {error}"


@pytest.mark.parametrize("line, error", [
    ("NUMINCRBY doc $.* 1", "numeric overflow: an integer has 64 bits"),
    ("NUMMULTBY doc $.* 1e308", "result is not a number: it exceeds a double"),
    ("NUMINCRBY doc $.n true", "bad input number"),
    ("ARRINSERT doc $.* 1 0", "index out of bounds"),
    ("SET doc $.a[2] 0", "array index out of range"),
    ("SET doc $ 0 NX XX", "syntax error"),
    ("MSET doc $.n 2 absent $.n 2", "new objects must be created at the root"),
    ("GET doc FORMAT EXPAND $", "FORMAT argument is not supported on RESP2"),
    ("ARRPOP doc FORMAT $.a 0", "wrong reply format"),
    ("GET doc .b", "Path '$.b' does not exist"),
    ("TOGGLE doc n", "Path '$.n' does not exist or not a bool"),
])
def test_a_refused_command_changes_nothing(client, line, error):
    assert refusal(client, *f"JSON.{line}".split()) == f"ERR {error}"


@pytest.mark.parametrize("before, name, operand, after", [
    ("0.1", "INCR", "0.2", b"0.30000000000000004"),
    ("1.5", "INCR", "1.5", b"3.0"),
    ("1", "INCR", "1e2", b"101.0"),
    ("9007199254740992", "INCR", "1", b"9007199254740993"),
    ("-9223372036854775807", "INCR", "-1", b"-9223372036854775808"),
    ("0", "MULT", "-1.5", b"-0.0"),
    ("1e300", "MULT", "2", b"2e+300"),
    ("5e-324", "MULT", "0.25", b"0.0"),
])
def test_arithmetic_keeps_the_text_of_other_numbers(client, before, name, operand, after):
    others = "1.10,1E2,-0,123456789012345678901234567890"
    say(client, f"JSON.SET doc $ [{before},{others}]")
    assert decode(say(client, f"JSON.NUM{name}BY doc [0] {operand}")) == after
    assert decode(say(client, "JSON.GET doc")) == b"[%b,%b]" % (after, others.encode())


def test_the_last_of_duplicate_names_wins(client):
    say(client, r'JSON.SET doc $ {"a":1,"b":{"c":1,"c":2},"\u0061":3}')
    assert decode(say(client, "GET doc")) == b'{"a":3,"b":{"c":2}}'


@pytest.mark.parametrize("name, of_legacy, of_root", [
    ("GET", None, None), ("TYPE", None, None), ("RESP", None, None), ("DEL", 0, 0),
    ("MGET", [None], [None]), ("DEBUG MEMORY", 0, []), ("STRLEN", None, NO_KEY),
    ("ARRLEN", None, NO_KEY), ("OBJKEYS", None, NO_KEY), ("TOGGLE", NO_KEY, NO_KEY),
])
def test_an_absent_key(client, name, of_legacy, of_root):
    assert decode(say(client, f"JSON.{name} absent .")) == of_legacy
    assert decode(say(client, f"JSON.{name} absent $")) == of_root


def test_other_values_are_of_the_wrong_type(client):
    say(client, "HSET hash a 1")
    say(client, "JSON.SET spoiled $ {}")
    say(client, "APPEND spoiled x")
    assert refusal(client, "JSON.SET", "hash", "$", "1").startswith("WRONGTYPE")
    assert refusal(client, "JSON.GET", "spoiled") == (
        "WRONGTYPE the key holds a string that is not JSON: trailing characters at line 1 column 3")
    assert decode(say(client, "JSON.MGET hash doc spoiled $.n")) == [None, b"[1]", None]


def test_words_that_redis_ignores(client):
    assert decode(say(client, "JSON.GET doc $.n FORMAT EXPAND")) == b"[1]"
    assert decode(say(client, "JSON.ARRPOP doc .a first")) == b"2"


def test_a_counter_is_a_document(client):
    say(client, "INCRBY counter 5")
    assert decode(say(client, "JSON.NUMINCRBY counter . 1")) == b"6"
    assert decode(say(client, "INCR counter")) == 7


def test_resp3_expands_values(client):
    say(client, "HELLO 3")
    say(client, 'JSON.SET doc $ {"a":[true,1.5,null]}')
    assert say(client, "JSON.GET doc FORMAT EXPAND $").split() == (
        b"*1 *1 %1 $1 a *3 #t ,1.5 _".split())
