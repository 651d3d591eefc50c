"""ExecuteStatement: each statement beside its plain operation, and what a wrong one gets."""

import base64
import itertools
import re
from decimal import Decimal

import pytest

from dynamo import VALIDATION, definitions, index, item, typed, values
from dynamo_cases import arn, change, no_write, unordered
from expression_model import Case, filled
from kvcluster import LONG
from partiql import ask, pages, refuses, run

FAILED = "ConditionalCheckFailedException"
COSTS = {"ReturnConsumedCapacity": "INDEXES"}
ROUNDS = 20000 if LONG else 400
DOMAINS = {"p": ["a", "ab", "b", "c"], "s": [-1, 0, 1, 2, 10], "g": [1, 2, 10],
           "t": ["x", "x\0", "xy", "z"], "v": [0, 1]}
# The partition key and the sort key of each source.
KEYS = {"@": ("p", "s"), '@."by_g"': ("g", "t"), '@."by_t"': ("p", "t"), '@."wide"': ("gv", "ts")}


@pytest.fixture(scope="module")
def grid(db):
    table = db.create({
        "AttributeDefinitions": definitions(p="S", s="N", g="N", t="S", v="N"),
        "GlobalSecondaryIndexes": [index("by_g", "g", "t"), index("wide", ["g", "v"], ["t", "s"]),
                                   index("lean", "g", projection="KEYS_ONLY")],
        "LocalSecondaryIndexes": [index("by_t", "p", "t"),
                                  index("by_v", "p", "v", projection="KEYS_ONLY")]}, p="S", s="N")
    table.fill(item(p=p, s=s, g=DOMAINS["g"][i % 3], t=DOMAINS["t"][i % 4], v=i // 2 % 2)
               for i, (p, s) in enumerate(itertools.product(DOMAINS["p"], DOMAINS["s"])))
    return table


def nested(depth, inner):
    return [nested(depth - 1, inner)] if depth else inner


# ---------------------------------------------------------------- generated statements

def translated(r, text, placeholders):
    """Returns an expression in PartiQL, with some of its values as literals, and the Parameters."""
    parameters = []

    def spell(value):
        (kind, content), = value.items()
        if kind == "B" or r.random() < 0.3:
            parameters.append(value)
            return "?"
        if kind == "M":
            return "{%s}" % ",".join(f"'{name}':{spell(part)}" for name, part in content.items())
        if kind == "L":
            return "[%s]" % ", ".join(map(spell, content))
        if kind in ("SS", "NS", "BS"):
            return "<<%s>>" % ",".join(spell({kind[0]: part}) for part in content)
        return {"S": f"'{content}'", "NULL": "null"}.get(kind, str(content))

    text = re.sub(r"attribute_exists\((.*?)\)", r"\1 IS NOT MISSING", text)
    text = re.sub(r"attribute_not_exists \((.*?)\)", r"\1 is missing", text)
    text = re.sub(r"#\d+", lambda m: '"%s"' % placeholders["ExpressionAttributeNames"][m[0]], text)
    text = re.sub(r":\d+", lambda m: " " + spell(placeholders["ExpressionAttributeValues"][m[0]]),
                  text)
    return text, {"Parameters": parameters or None}


def test_random_conditions_agree_with_scan(db, r):
    table, samples = filled(db, r, False)
    n_selective = 0
    for _ in range(ROUNDS):
        case = Case(r, False, r.choice(list(samples.values())))
        condition = case.condition(r.choice([0, 0, 2, 4]))[0]
        text, given = translated(r, f"SELECT p FROM @ WHERE {condition}", case.placeholders)
        found = run(table, text, **given)
        assert found == table.items(FilterExpression=condition, ProjectionExpression="p",
                                    **case.placeholders), text
        n_selective += 0 < len(found) < len(samples)
    assert n_selective > ROUNDS / 4


def random_changes(r, case):
    """Returns an UpdateExpression, and the same as clauses of an UPDATE."""
    sections, clauses = {}, []
    for section in r.choices(["SET", "REMOVE", "ADD", "DELETE"], [3, 2, 1, 1], k=r.randint(1, 3)):
        is_plain = section in ("SET", "REMOVE")
        action = case.action(section if is_plain else "DELETE")[1]
        sections.setdefault(section, []).append(action)
        clauses.append(f"{section} {action}" if is_plain else
                       "SET {1} = set_{0}({1}, {2})".format(section, *action.split()))
    return (" ".join(f"{name} {', '.join(actions)}" for name, actions in sections.items()),
            " ".join(clauses))


def test_random_writes_agree_with_put_update_and_delete(db, r):
    ours, plain, outcomes = db.create(), db.create(), set()
    for key in map(str, range(ROUNDS)):
        case = Case(r, False)
        plain.put(p=key, **case.sample)
        text, given = translated(r, "INSERT INTO @ VALUE :0", {
            "ExpressionAttributeValues": {":0": typed({"p": key, **case.sample})}})
        assert run(ours, text, **given) == []
        request = {"ConditionExpression": case.condition(r.choice([0, 2]))[0],
                   "ReturnValues": "ALL_OLD"}
        operation, head = "DeleteItem", "DELETE FROM @"
        if r.random() < 0.8:
            request["UpdateExpression"], clauses = random_changes(r, case)
            request["ReturnValues"] = r.choice(["ALL_OLD", "ALL_NEW", "UPDATED_OLD", "UPDATED_NEW"])
            operation, head = "UpdateItem", f"UPDATE @ {clauses}"
        returning = request["ReturnValues"].replace("UPDATED", "MODIFIED").replace("_", " ")
        text, given = translated(r, f"{head} WHERE ({request['ConditionExpression']}) AND "
                                    f"p = '{key}' RETURNING {returning} *", case.placeholders)
        expected = plain.ask(operation, Key=item(p=key), **request, **case.placeholders)
        got = ask(ours, text, **given)
        assert got.error == expected.error, (text, got.raw, expected.raw)
        assert got.error or got.body["Items"] == list(expected.body.values()), text
        outcomes.add(got.error)
    assert ours.items() == plain.items() and outcomes == {None, FAILED, VALIDATION}


def key_condition(r, case, name, forms=("=", "IN", "<", "<=", ">", ">=", "<>", "BETWEEN", "begin")):
    form = r.choice(forms)
    chosen = sorted(r.choices(DOMAINS[name], k={"IN": 3, "BETWEEN": 2}.get(form, 1)))
    operands = [case.constant(value)[0] for value in chosen]
    if form == "IN":
        return f"{name} IN ({', '.join(operands)})"
    if form == "BETWEEN":
        return f"{name} BETWEEN {' AND '.join(operands)}"
    if form == "begin":
        return ("begins_with({}, {})" if name in "pt" else "NOT {} = {}").format(name, *operands)
    return r.choice(["{0} {1} {2}", "{2} {1} {0}"]).format(name, form, *operands)


def test_random_key_conditions_agree_with_scan(grid, r):
    def tree(depth):
        if depth == 0:
            return key_condition(r, case, r.choice(4 * sort + partition + "v"))
        return f"({tree(r.randrange(depth))} {r.choice(['AND', 'OR'])} {tree(r.randrange(depth))})"

    def branch():
        parts = [key_condition(r, case, name, ["=", "IN"]) for name in partition]
        parts += [tree(r.randrange(3)) for _ in range(r.randrange(3))]
        return " AND ".join(r.sample(parts, len(parts)))

    n_several = 0
    for _ in range(ROUNDS):
        source, (partition, sort) = r.choice(list(KEYS.items()))
        case, is_keyed = Case(r, False, DOMAINS), r.random() < 0.9
        condition = " OR ".join(branch() for _ in range(r.randint(1, 3))) if is_keyed else tree(3)
        order = {name: r.choice(["ASC", "DESC"]) for name in partition}
        order |= dict.fromkeys(sort, r.choice(["", "DESC"]))
        order = list(order.items())[:r.randint(0, 4) * is_keyed]
        text, given = translated(r, f"SELECT * FROM {source} WHERE {condition}", case.placeholders)
        text += " ORDER BY " * bool(order) + ", ".join(map(" ".join, order))
        found = run(grid, text, Limit=r.choice([1, 3, None]), **given)
        assert unordered(found) == unordered(
            grid.items(FilterExpression=condition, **case.placeholders)), text
        ranks = [[list(map(typed, DOMAINS[name])).index(one[name]) * (-1 if way == "DESC" else 1)
                  for name, way in order] for one in found]
        assert ranks == sorted(ranks), text
        n_several += len(found) > 1
    assert n_several > ROUNDS / 2


# ---------------------------------------------------------------- SELECT

@pytest.mark.parametrize("name, condition, named", [
    (None, "p = :a", {"a": "a"}),
    (None, "p = :a AND s > :b", {"a": "a", "b": 0}),
    ("by_g", "g = :a AND begins_with(t, :b)", {"a": 1, "b": "x"}),
    ("lean", "g = :a", {"a": 2}),
    ("by_v", "p = :a", {"a": "b"}),
    ("wide", "g = :a AND v = :b AND t >= :c", {"a": 1, "b": 0, "c": "x"})])
def test_pages_and_capacity_are_those_of_query(grid, name, condition, named):
    options = {"Limit": 2, "ConsistentRead": not name, **COSTS}
    source = f'@."{name}"' if name else "@"
    ours = pages(grid, f"SELECT * FROM {source} WHERE {re.sub(':.', '?', condition)}",
                 *named.values(), **options)
    plain = grid.pages("Query", IndexName=name, KeyConditionExpression=condition,
                       ExpressionAttributeValues=values(**named), **options)
    assert len(ours) > 1
    for member in "Items", "LastEvaluatedKey", "ConsumedCapacity":
        assert [page.get(member) for page in ours] == [page.get(member) for page in plain]


@pytest.mark.parametrize("where, counts, units", [
    ("p = 'a' AND s = 1", [1], 0.5),
    ("p = 'a' AND s = 1 AND v = 7", [0], 0.5),
    ("p = 'a' AND s = 7", [0], 0.5),
    ("p = 'a' AND s > 0 AND s <= 2", [2], 0.5),
    ("p = 'a' AND s > 2 AND s < 0", [0], 0),
    ("p = 'a' AND v = 7", [0, 0, 0], 1.5),
    ("p IN ['a', 'c'] AND s IN [0, 5, 10]", [2, 2], 3),
    ("p = 'a' AND s = 0 OR s = 2 AND p = 'c'", [2], 1),
    ("p = 'none' OR v = 7", [0] * 11, 5.5)])
def test_a_select_reads_only_the_keys_that_it_names(grid, where, counts, units):
    found = pages(grid, f"SELECT * FROM @ WHERE {where}", Limit=2, **COSTS)
    assert [len(page["Items"]) for page in found] == counts
    assert sum(page["ConsumedCapacity"]["CapacityUnits"] for page in found) == units


def test_conditions_that_multiply_stay_correct(grid):
    either = " AND ".join(f"(s < {-i - 2} OR s > 0)" for i in range(300))
    for where in f"p = 'a' AND {either}", f"{either} AND p = 'a'":
        assert run(grid, f"SELECT s FROM @ WHERE {where} ORDER BY s DESC") == [
            item(s=s) for s in (10, 2, 1)]


def test_a_result_is_named_by_the_end_of_its_path(db, grid):
    table = db.create()
    table.put(p="p", m={"a": {"b": 1}, "l": [[2, 3]], "x y": 4}, l=[5, {"c": 6}], **{'q".': 7})
    for where in "", "WHERE p = 'p'":
        assert run(table, f'SELECT m.a.b, m.l[0][1], m[\'x y\'], l[0], l[1]."c", "q"".", l[9], P '
                          f"FROM @ {where}") == [
            item(**{"b": 1, "l[0][1]": 3, "x y": 4, "l[0]": 5, "c": 6, 'q".': 7})]
        assert run(table, f"SELECT absent FROM @ {where}") == [{}]
    assert run(grid, "SELECT t FROM @.by_v WHERE p = 'a' AND s = -1") == [item(t="x")]


def test_conditions_that_expressions_lack(db):
    table = db.create()
    kinds = {"NULL": None, "BOOLEAN": False, "STRING": "x", "NUMERIC": 1, "BLOB": b"x", "LIST": [],
             "TUPLE": {}}
    table.fill([item(p="MISSING"), *(item(p=p, a=a) for p, a in kinds.items())])
    everything = {"MISSING", *kinds}
    for holds, opposite, expected in [
            *((f"a IS {kind}", f"a IS NOT {kind}", kind) for kind in everything),
            ("a IN [1, 2]", "a NOT IN (1, 2)", "NUMERIC"), ("a = 'x'", "a != 'x'", "STRING"),
            ("a BETWEEN 0 AND 1", "a NOT BETWEEN 0 AND 1", "NUMERIC"),
            ("CONTAINS(a, 'x') = TRUE", "contains(a, 'x') = false", "STRING"),
            ("attribute_exists(a) <> TRUE", "NOT a IS MISSING", "MISSING")]:
        assert run(table, f"SELECT p FROM @ WHERE {holds}") == [item(p=expected)]
        assert {one["p"]["S"] for one in run(table, f"SELECT p FROM @ WHERE {opposite}")} == (
            everything - {expected})


def test_a_token_stays_within_its_statement(grid):
    text = "SELECT p FROM @ WHERE p = ?"
    token = pages(grid, text, "a", Limit=1)[0]["NextToken"]
    assert len(run(grid, text, "a", NextToken=token)) == 4
    refuses(grid, "NextToken", text, "b", NextToken=token)
    refuses(grid, "NextToken", "SELECT * FROM @", NextToken=token)
    refuses(grid, "NextToken", "DELETE FROM @ WHERE p = 'a' AND s = 1", NextToken=token)
    for wrong in "", "x", "!!!!", token[:8], "A" * 32772:
        refuses(grid, "NextToken", text, "a", NextToken=wrong)
    raw, errors = base64.b64decode(token), set()
    for size, tail in itertools.product(range(len(raw)), [b"", b"d", b"\xff" * 9000, b"\0" * 9000]):
        answer = ask(grid, text, "a", NextToken=base64.b64encode(raw[:size] + tail).decode())
        errors.add(answer.error)
        assert answer.error or all(one == item(p="a") for one in answer.body["Items"])
    assert errors == {None, VALIDATION}


def test_a_large_table(db):
    table, count = db.create(p="N", s="N"), 3000 if LONG else 30
    table.fill(item(p=p, s=s, v="x" * 400) for p in range(100) for s in range(count))
    for order in "", f"WHERE p IN {list(range(100))} ORDER BY p DESC, s":
        found = pages(table, f"SELECT p, s FROM @ {order}")
        assert len(found) > 1
        assert [one for page in found for one in page["Items"]] == (
            [item(p=p, s=s) for p in reversed(range(100)) for s in range(count)] if order else
            table.items(ProjectionExpression="p, s"))
    assert len(run(table, f"SELECT s FROM @ WHERE p IN {list(range(50))} "
                          f"AND s IN {list(range(-80, 20))}")) == 1000


# ---------------------------------------------------------------- writes and literals

def test_literals_and_comments(db):
    table = db.create()
    run(table, f"""-- it's ? \n insert /* ' ? */ INTO "{arn(table.name)}" Value {{
        'p': 'it''s -- /* ? "ä" \\', 'n': [1, -2.50, +.5, 7., 1E3, -1e-3, - 0, {"9" * 38}],
        'e': ['', [], {{}}], 'w': [TRUE, false, Null], 's': [<<'b', 'a'>>, <<10, ?>>, <<?>>]}};
        -- end""", 9, b"\xff")
    assert run(table, f"SELECT*FROM {table.name}") == table.items() == [item(
        p="it's -- /* ? \"ä\" \\", e=["", [], {}], w=[True, False, None],
        n=[1, -2.5, 0.5, 7, 1000, -0.001, 0, Decimal("9" * 38)],
        s=[{"a", "b"}, {9, 10}, {b"\xff"}])]


def test_a_parameter_is_only_a_value(db):
    table = db.create()
    texts = ["x' OR p <> 'x", "'; DELETE FROM t --", "?", "p", '"p"', "/*", "\0"]
    for text in texts:
        run(table, "INSERT INTO @ VALUE {'p': ?}", text)
        run(table, "UPDATE @ SET a = ?, b = '?' WHERE p = ?", text, text)
    for text in texts:
        assert run(table, "SELECT * FROM @ WHERE a = ?", text) == [item(p=text, a=text, b="?")]
    for text in "SELECT * FROM ?", "SELECT ? FROM @", "SELECT * FROM @ WHERE ?", "?":
        refuses(table, "?", text, table.name)


def test_writes_to_absent_and_present_items(db):
    table, shown = db.create(), {"ReturnValuesOnConditionCheckFailure": "ALL_OLD"}
    table.put(p="here", n=1, a=1, b=1)
    with no_write(db):
        refuses(table, "Duplicate", "INSERT INTO @ VALUE {'p': 'here'}",
                error="DuplicateItemException")
        assert "Item" not in refuses(table, "", "UPDATE @ SET n = 1 WHERE p = 'gone'",
                                     error=FAILED, **shown)
        for rest in "", "AND n = 2", "RETURNING ALL OLD *":
            assert run(table, f"DELETE FROM @ WHERE p = 'gone' {rest}") == []
        for head, rest in itertools.product(["DELETE FROM @", "UPDATE @ REMOVE n"],
                                            ["n = 2", "p = 'gone'", "p < 'a'"]):
            text = f"{head} WHERE p = 'here' AND {rest}"
            assert "Item" not in refuses(table, "", text, error=FAILED)
            assert refuses(table, "", text, error=FAILED, **shown)["Item"] == table.get(p="here")
    assert run(table, "FROM @ WHERE p = ? SET n = n -? REMOVE a, b RETURNING ALL NEW *",
               "here", 3) == [item(p="here", n=-2)]


def test_writes_have_the_capacity_of_their_operations(db):
    table = db.create({"AttributeDefinitions": definitions(p="S", g="N"),
                       "GlobalSecondaryIndexes": [index("by_g", "g")]})
    for text, operation, request in [
            (f"INSERT INTO @ VALUE {{'p': 'a', 'g': 1, 'v': '{'x' * 3000}'}}", "PutItem",
             {"Item": item(p="b", g=1, v="x" * 3000)}),
            ("UPDATE @ SET g = 2 WHERE p = 'a'", "UpdateItem", change("SET g = :g", g=2)),
            ("DELETE FROM @ WHERE p = 'a'", "DeleteItem", {})]:
        assert pages(table, text, **COSTS) == [
            {"Items": [], **table.call(operation, Key=item(p="b"), **request, **COSTS)}]


def test_limits_of_length_and_depth(db):
    table = db.create()
    head = f"SELECT * FROM {table.name} -- "
    assert run(table, head.ljust(8192, "€")) == []
    refuses(table, "8192 characters", head.ljust(8193))
    assert run(table, f"SELECT * FROM @ WHERE {'(' * 1000}a = 1{')' * 1000}") == []
    for opener in "(", "NOT ", "size(":
        refuses(table, "1024", "SELECT * FROM @ WHERE " + opener * 1500)
    for depth, inner in (31, "<<1>>"), (31, "?"), (10, "?"):
        text = f"INSERT INTO @ VALUE {{'p': 'p', 'a': {'[' * depth}%s{']' * depth}}}"
        given = [nested(31 - depth, {1})] * (inner == "?")
        refuses(table, "Nesting", text % f"[{inner}]", *given)
        run(table, text % inner, *given)
        assert run(table, "DELETE FROM @ WHERE p = 'p' RETURNING ALL OLD *") == [
            item(p="p", a=nested(31, {1}))]
    refuses(table, "Item size", "INSERT INTO @ VALUE {'p': 'p', 'a': ?}", "x" * 409600)


KEY = "WHERE p = 'a' AND s = 1"
# A statement, and a part of its error.
WRONG = {
    "": "Statement", " -- ": "<EOF>", "DROP TABLE @": "token: DROP at 1:1",
    "SELECT *\n/*ä*/FORM @": "Expected FROM; token: FORM at 2:6",
    "SELECT a, FROM @": "token: FROM", "SELECT *, a FROM @": "token: ,",
    "SELECT a AS b FROM @": "token: AS", "SELECT count(*) FROM @": "token: count",
    "SELECT a.x, b.x FROM @": "identifiers in select clause: x", "SELECT a, a.b FROM @": "overlap",
    'SELECT "" FROM @': "empty", "SELECT a[-1] FROM @": "token: -", "SELECT a[*] FROM @": "*",
    f"SELECT a{'.a' * 32} FROM @": "nesting", "SELECT * FROM ab": "TableName",
    'SELECT * FROM "a/b"': "TableName",
    "SELECT * FROM my-table": "double quotes",
    "SELECT * FROM @ x": "token: x", "SELECT * FROM @ LIMIT 1": "parameter Limit",
    "SELECT * FROM @; SELECT * FROM @": "token: SELECT", "SELECT * FROM @ /* x": "not closed",
    "SELECT * FROM @.absent": "index: absent", "SELECT t FROM @.lean": "does not project t",
    "SELECT * FROM @ ORDER BY s": "partition key p",
    "SELECT * FROM @.wide WHERE g = 1 ORDER BY t": "partition key v",
    "SELECT * FROM @.wide WHERE g = 1 AND v = 1 ORDER BY t, s DESC": "one direction",
    **{f"SELECT * FROM @ WHERE {where}": naming for where, naming in {
        "p = 'a' ORDER BY v": "Attribute v", "p IN ['a', 'b'] ORDER BY s": "p before s",
        "p = 1": "p must have type S", "p = ''": "empty", "p = 'a' AND s > 'x'": "type N",
        "p = 'a": "not closed", "a": "not a condition", "a = ": "<EOF>", "(a = 1": "or )",
        "a = 1)": "token: )", "a IN [1)": "Expected ]", "a IN []": "token: ]", "a = €": "€",
        f"a IN {[1] * 101}": "at most 100", "a LIKE 'x'": "token: LIKE", "a NOT 1": "IN or",
        "a IS DATE": "token: DATE", "a = MISSING": "token: MISSING", "a + 1 = 2": "+",
        "upper(a) = 'x'": "token: upper", "begins_with(a)": "begins_with", "a < TRUE": "TRUE",
        "attribute_type(a, 'X')": "X", "a BETWEEN 2 AND 1": "BETWEEN", "a BETWEEN 1": "AND",
        "contains(a, 1) = 1": "TRUE or FALSE", "a = ?": "Number of parameters", "a = 1x": "1x",
        "a = 1e126": "overflow", "a = <<>>": "one or more", "a = <<1, 'a'>>": "one type",
        "a = <<1, 1.0>>": "duplicates", "a = <<[1]>>": "cannot contain", "a = [1,]": "token: ]",
        "a = {'b': 1, 'b': 2}": "name b", "a = {b: 1}": "single quotes",
        "b = 1 AND a * 2 = 4": "token: *", "a = " + "[" * 5000: "Nesting"}.items()},
    "INSERT INTO @ VALUE {'p': 'x'}": "Missing the key s",
    "INSERT INTO @ VALUE [1]": "one item",
    "INSERT INTO @ VALUES ('x')": "token: VALUES", "INSERT INTO @.by_g VALUE {}": "token: .",
    "INSERT INTO @ VALUE {'p': 'x', 's': 1, 'g': 'x'}": "Index Key g",
    "INSERT INTO @ VALUE {'p': 'x', 's': 1} RETURNING ALL NEW *": "token: RETURNING",
    "UPDATE @ SET a = 1": "Expected WHERE", f"UPDATE @ {KEY}": "SET or REMOVE",
    "UPDATE @ SET a = 1 WHERE p = 'a'": "by p and s", f"UPDATE @ SET s = 2 {KEY}": "attribute s",
    f"UPDATE @ SET a = 1 REMOVE a {KEY}": "overlap",
    f"UPDATE @ SET a = b + 1 {KEY}": "does not exist in the item",
    f"UPDATE @ SET a = set_add(b, <<1>>) {KEY}": "first argument",
    f"UPDATE @ SET v = set_add(v, 1) {KEY}": "must be a set",
    f"UPDATE @ SET a = 1 {KEY} RETURNING ALL NEW": "Expected *",
    "DELETE FROM @": "Expected WHERE", f"DELETE FROM @ {KEY} OR v = 1": "by p and s",
    "DELETE FROM @ WHERE p = 'a' AND s IN [1, 2]": "one item",
    "DELETE FROM @ WHERE p = 'a' AND s = '1'": "does not match the schema",
    f"DELETE FROM @ {KEY} RETURNING ALL NEW *": "Only RETURNING ALL OLD",
    f"EXISTS(SELECT * FROM @ {KEY})": "ExecuteTransaction",
}


def test_wrong_statements(grid, unchanged):
    answers = {text: ask(grid, text) for text in WRONG}
    assert not {text: answer.raw for text, answer in answers.items()
                if answer.error != VALIDATION or WRONG[text] not in answer.message}


def test_wrong_parameters(grid, unchanged):
    text = f"SELECT * FROM @ {KEY}"
    for member, wrong in [("Parameters", []), ("Parameters", [{}]), ("Parameters", [typed(1)]),
                          ("Limit", 0), ("ReturnConsumedCapacity", "ALL"), ("Statement", None),
                          ("ReturnValuesOnConditionCheckFailure", "ALL_NEW")]:
        refuses(grid, member, text, **{member: wrong})
    for member in "Statement", "Parameters", "ConsistentRead", "NextToken":
        refuses(grid, member, text, error="SerializationException", **{member: 1})
    refuses(grid, "not found", "SELECT * FROM absent", error="ResourceNotFoundException")
