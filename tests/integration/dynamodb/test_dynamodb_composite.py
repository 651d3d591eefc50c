"""Global indexes whose keys have several attributes."""

import operator
import random
from decimal import Decimal

import pytest

from chance import seeds
from dynamo import VALIDATION, definitions, index, item, new_name, schema, typed
from dynamo_cases import change, drop_index, no_write, refusals, stored, unordered, where

# Some are the beginnings of others, or have the bytes that end or escape an attribute in a key.
VALUES = {
    "S": ["\0", "\0\1", "a", "a\0", "a\0\1", "a\0\1a", "a\1", "aa", "\uffff", "😀"],
    "B": [b"\0", b"\0\0", b"\0\1", b"\0\xff", b"\1", b"\1\0\1", b"\xff", b"\xff\0", b"\xff\xff"],
    "N": [Decimal(text) for text in "-100 -10.01 -10 -9 0 0.1 1 1.01 9 10".split()]}
# By their legacy names: the expression, and its meaning.
RELATIONS = {
    "EQ": ("{0} = :{0}0", operator.eq), "LT": ("{0} < :{0}0", operator.lt),
    "LE": ("{0} <= :{0}0", operator.le), "GT": (":{0}0 < {0}", operator.gt),
    "GE": ("{0} >= :{0}0", operator.ge),
    "BETWEEN": ("{0} BETWEEN :{0}0 AND :{0}1", lambda value, low, high: low <= value <= high),
    "BEGINS_WITH": ("begins_with({0}, :{0}0)", lambda value, start: value.startswith(start))}
WHOLE = dict(p="p", a="a", b="a", w="a", x="a", y=1)


def with_index(partition, sort, **types):
    """Returns the members of a CreateTable with the index `multi`. Attributes are letters."""
    types = dict.fromkeys(f"p{partition}{sort}", "S") | types
    return {"AttributeDefinitions": definitions(**types),
            "GlobalSecondaryIndexes": [index("multi", list(partition), list(sort))]}


def as_update(members):
    return {"AttributeDefinitions": members["AttributeDefinitions"],
            "GlobalSecondaryIndexUpdates": [{"Create": members["GlobalSecondaryIndexes"][0]}]}


@pytest.fixture(scope="module")
def table(db):
    return db.create(with_index("ab", "wxy", y="N"))


class Model:
    """A table with random items, and what its index must return."""

    def __init__(self, db, chance, partition, sort):
        self.chance, self.partition, self.sort = chance, partition, sort
        self.types = {name: chance.choice("SNB") for name in partition + sort}
        self.choices = {name: chance.sample(VALUES[kind], 2 if name in partition else 4)
                        for name, kind in self.types.items()}
        self.rows = {}
        for p in map(str, range(150)):
            self.rows[p] = self.new_row(p)
        self.table = db.create()
        self.table.fill(item(**row) for row in self.rows.values())

    def new_row(self, p):
        """Most values are the first choice, so that rows share long beginnings of their keys."""
        return {"p": p} | {
            name: choices[0] if self.chance.random() < 0.5 else self.chance.choice(choices)
            for name, choices in self.choices.items() if self.chance.random() < 0.97}

    def write(self):
        p, name = self.chance.choice(list(self.rows)), self.chance.choice(list(self.types))
        verb = self.chance.choice(["put", "set", "set", "remove", "delete"])
        if verb == "put":
            self.rows[p] = self.new_row(p)
            self.table.put(**self.rows[p])
        elif verb == "set":
            self.rows[p][name] = value = self.chance.choice(self.choices[name])
            self.table.call("UpdateItem", Key=item(p=p), **change(f"SET {name} = :v", v=value))
        elif verb == "remove":
            self.rows[p].pop(name, None)
            self.table.call("UpdateItem", Key=item(p=p), UpdateExpression=f"REMOVE {name}")
        else:
            del self.rows[p]
            self.table.call("DeleteItem", Key=item(p=p))

    def indexed(self):
        return [row for row in self.rows.values() if self.types.keys() <= row.keys()]

    def new_terms(self):
        """Returns a key condition, as a list of (attribute, relation, values)."""
        row = self.chance.choice(self.indexed())
        names = self.partition + self.sort[:self.chance.randint(0, len(self.sort))]
        terms = [(name, "EQ", [row[name]]) for name in names]
        if names[-1] in self.sort:
            kind = self.types[names[-1]]
            relation = self.chance.choice(list(RELATIONS)[:-1 if kind == "N" else None])
            bounds = self.chance.choices(VALUES[kind], k=2 if relation == "BETWEEN" else 1)
            terms[-1] = names[-1], relation, sorted(bounds)
        return self.chance.sample(terms, len(terms))

    def check_query(self):
        terms, forward = self.new_terms(), self.chance.random() < 0.5
        request = self.chance.choice([
            where(" AND ".join(RELATIONS[relation][0].format(name) for name, relation, _ in terms),
                  **{f"{name}{i}": one
                     for name, _, bounds in terms for i, one in enumerate(bounds)}),
            {"KeyConditions": {
                name: {"ComparisonOperator": relation, "AttributeValueList": typed(bounds)["L"]}
                for name, relation, bounds in terms}}])
        found = self.table.items("Query", IndexName="multi", ScanIndexForward=forward,
                                 Limit=self.chance.choice([None, 7, 20]), **request)
        assert unordered(found) == unordered(
            item(**row) for row in self.indexed()
            if all(RELATIONS[relation][1](row[name], *bounds) for name, relation, bounds in terms)
        ), terms
        keys = [[self.rows[one["p"]["S"]][name] for name in self.sort] for one in found]
        assert keys == sorted(keys, reverse=not forward), terms


@pytest.mark.parametrize("seed", seeds(1, 10))
@pytest.mark.parametrize("sort", ["", "w", "wx", "wxyz"])
@pytest.mark.parametrize("partition", ["a", "ab", "abcd"])
def test_against_a_model(db, partition, sort, seed):
    model = Model(db, random.Random(f"{seed}{partition}{sort}"), partition, sort)
    table = model.table
    table.call("UpdateTable", **as_update(with_index(partition, sort, **model.types)))
    for _ in range(10):
        model.write()
    table.wait_active()
    for _ in range(10 + 20 * len(sort)):
        model.write()
        model.check_query()
    parts = [table.items(IndexName="multi", Segment=i, TotalSegments=3, Limit=17) for i in range(3)]
    assert unordered(sum(parts, [])) == unordered(item(**row) for row in model.indexed())
    [shown] = table.describe()["GlobalSecondaryIndexes"]
    assert shown["KeySchema"] == schema(list(partition), list(sort))
    assert shown["ItemCount"] == len(model.indexed())


def test_attributes_of_a_partition_key_stay_apart(db):
    table = db.create(with_index("ab", ""))
    pairs = [("a", "bc"), ("ab", "c"), ("bc", "a"), ("a", "b"), ("a\0\1b", "c"), ("a", "b\0\1c")]
    table.fill(item(p=str(i), a=a, b=b) for i, (a, b) in enumerate(pairs))
    for i, (a, b) in enumerate(pairs):
        found = table.items("Query", IndexName="multi", **where("a = :a AND b = :b", a=a, b=b))
        assert found == [item(p=str(i), a=a, b=b)]


@pytest.mark.parametrize("name", "abc")
def test_each_attribute_spreads_the_items_over_segments(db, name):
    table = db.create(with_index("abc", ""))
    table.fill(item(**dict(p=str(i), a="a", b="b", c="c") | {name: str(i)}) for i in range(50))
    assert all(table.items(IndexName="multi", Segment=i, TotalSegments=4) for i in range(4))


@pytest.mark.parametrize("projection, shown", [("KEYS_ONLY", ""), (["u"], "u"), ("ALL", "uv")])
def test_projections_and_the_last_key(db, projection, shown):
    keys = dict.fromkeys("psabcdwxyz", "S")
    table = db.create({"AttributeDefinitions": definitions(**keys), "GlobalSecondaryIndexes": [
        index("multi", list("abcd"), list("wxyz"), projection=projection)]}, p="S", s="S")
    table.put(**keys, u=1, v=1)
    page = table.call("Scan", IndexName="multi", Limit=1)
    assert page["Items"] == [item(**keys, **dict.fromkeys(shown, 1))]
    assert page["LastEvaluatedKey"] == item(**keys)


@refusals(
    ("at e: a HASH key", with_index("abcde", "")), ("at z: a RANGE key", with_index("a", "vwxyz")),
    ("KeySchema", with_index("abcd", "vwxyz")), ("at w: the HASH key", with_index("", "wx")),
    ("same name a", with_index("aba", "")), ("same name b", with_index("ab", "wb")),
    ("x is not in", with_index("a", "wx") | {"AttributeDefinitions": definitions(
        p="S", a="S", w="S")}),
    ("at b: the HASH key", with_index("ab", "w") | {"GlobalSecondaryIndexes": [
        index("multi") | {"KeySchema": schema("a", "w") + schema("b")}]}))
def test_wrong_schemas(db, naming, wrong):
    table = db.create()
    with no_write(db):
        table.refuses(VALIDATION, "UpdateTable", naming, **as_update(wrong))
        db.refuses(VALIDATION, "CreateTable", naming, TableName=new_name(), KeySchema=schema("p"),
                   BillingMode="PAY_PER_REQUEST", **wrong)


@pytest.mark.parametrize("keys", [(["p", "a"], "s"), ("p", ["s", "a"])])
def test_tables_and_local_indexes_have_simple_keys(db, unchanged, keys):
    for wrong in ({"KeySchema": schema(*keys)},
                  {"KeySchema": schema("p", "s"), "LocalSecondaryIndexes": [index("one", *keys)]}):
        db.refuses(VALIDATION, "CreateTable", "KeySchema at a", TableName=new_name(), **wrong,
                   BillingMode="PAY_PER_REQUEST",
                   AttributeDefinitions=definitions(p="S", s="S", a="S"))


def within(condition, **named):
    return where(f"a = :v AND b = :v {condition}", v="a", **named)


@refusals(
    ("element: b", where("a = :v", v="a")), ("element: a", where("b = :v AND w = :v", v="a")),
    ("key b needs =", where("a = :v AND b >= :v", v="a")),
    ("key a needs =", where("begins_with(a, :v) AND b = :v", v="a")),
    *[("w needs an equality, because the later x", within(f"{first} AND x > :v"))
      for first in ("", "AND w > :v", "AND begins_with(w, :v)", "AND w BETWEEN :v AND :v")],
    ("x needs an equality", within("AND w = :v AND y = :n", n=1)),
    ("attribute: w", within("AND w > :v AND w < :v")), ("p is not", within("AND p = :v")),
    ("b must have type S", where("a = :v AND b = :n", v="a", n=1)),
    ("y must have type N", within("AND w = :v AND x = :v AND begins_with(y, :v)")),
    ("empty", within("AND w = :e AND x = :v", e="")),
    ("2048 together", where("a = :v AND b = :v", v="a" * 1025)),
    ("1024 together", within("AND w = :v AND x BETWEEN :v AND :z", z="z" * 1024)),
    *[(f"key attribute {name}", within("") | {"FilterExpression": f"{name} = :v"})
      for name in "by"],
    *[("starting key", within("AND w = :v") | {"ExclusiveStartKey": item(**key)}) for key in (
        *({name: WHOLE[name] for name in WHOLE if name != left_out} for left_out in "pby"),
        WHOLE | {"other": 1}, WHOLE | {"b": "b"}, WHOLE | {"w": "aa"})])
def test_wrong_queries(table, naming, wrong):
    table.refuses(VALIDATION, "Query", naming, IndexName="multi", **wrong)


@refusals(("Index Key b Expected: S", {"b": 1}), ("Index Key y Expected: N", {"y": None}),
          ("empty", {"x": ""}), ("2048 together", {"b": "b" * 2048}),
          ("1024 together", {"x": "x" * 1022}))
def test_values_that_do_not_fit(db, naming, wrong):
    """A new index leaves such an item out, and then refuses to write one."""
    table = db.create()
    table.fill([item(**WHOLE), item(**WHOLE | wrong | {"p": "old"})])
    table.call("UpdateTable", **as_update(with_index("ab", "wxy", y="N")))
    table.wait_active()
    [name] = wrong
    with no_write(db):
        table.refuses(VALIDATION, "PutItem", naming, Item=item(**WHOLE | wrong))
        table.refuses(VALIDATION, "UpdateItem", naming, Key=item(p="p"),
                      **change(f"SET {name} = :{name}", **wrong))
    table.call("UpdateItem", Key=item(p="old"), **change("SET n = :n", n=1))
    assert table.items(IndexName="multi") == [item(**WHOLE)]
    table.call("UpdateTable", **drop_index("multi"))
    assert table.describe()["AttributeDefinitions"] == definitions(p="S")
    table.put(**WHOLE | wrong)


def test_the_largest_definition_with_the_longest_keys(db):
    def names(role, number, count=4):
        return [f"{role}{number}.{i}".ljust(255, "\1") for i in range(count)]

    sizes = {name: size for i in range(20) for role, size in (("h", 512), ("r", 256))
             for name in names(role, i)} | dict.fromkeys(["p", "s", *names("l", 0, 5)], 1024)
    table = db.create({
        "TableName": new_name().ljust(255, "x"),
        "Tags": [{"Key": str(i).ljust(128, "\1"), "Value": "\1" * 256} for i in range(50)],
        "AttributeDefinitions": definitions(**dict.fromkeys(sizes, "S")),
        "GlobalSecondaryIndexes": [
            index(f"{i:0255}", names("h", i), names("r", i), projection=names("n", i, 5))
            for i in range(20)],
        "LocalSecondaryIndexes": [index(f"by-{i}", "p", name)
                                  for i, name in enumerate(names("l", 0, 5))]}, p="S", s="S")
    items = [item(**{name: "v" * size for name, size in sizes.items()} | {"s": s}) for s in "ab"]
    table.fill(items)
    assert len(stored(table, "x")) == 2 * 25
    assert len(table.items("Query", IndexName=f"{19:0255}", Limit=1, KeyConditions={
        name: {"ComparisonOperator": "EQ", "AttributeValueList": [items[0][name]]}
        for name in names("h", 19) + names("r", 19)})) == 2
