"""Expressions beside a naive evaluator and beside legacy parameters; numbers beside decimal."""

from decimal import Context, Decimal

import pytest

import expression_model
import legacy_cases
from dynamo import VALIDATION, item, typed, values
from dynamo_cases import action, change, no_write
from kvcluster import LONG
from legacy_cases import compared, filled, passing

EXACT = Context(prec=400)
EDGES = [Decimal(sign + text) for sign in "+-"
         for text in ["0", "1", "1e-130", "1." + "0" * 36 + "1e-130",
                      "9" * 38, "9" * 38 + "e88", "1e88"]]


@pytest.mark.parametrize("check", expression_model.CHECKS)
def test_random_expressions_agree_with_the_naive_evaluator(db, r, check):
    check(db, r, 20000 if LONG else 1000)


def test_actions_read_the_old_item_and_its_positions(db):
    table = db.create()
    table.put(p="p", a="a", b="b", c=[0, 1, 2, 3])
    table.call("UpdateItem", Key=item(p="p"),
               UpdateExpression="REMOVE c[0], c[2], c[4] "
                                "SET a = b, b = a, c[9] = a, c[7] = b, c[3] = c[0]")
    assert table.get(p="p") == item(p="p", a="b", b="a", c=[1, 0, "b", "a"])


@pytest.mark.parametrize("check", legacy_cases.CHECKS)
def test_legacy_parameters_agree_with_expressions(db, check):
    check(db)


def test_legacy_rules_that_dynalite_lacks(db):
    table, items = filled(db)
    either = {"a": compared("EQ", 2), "s": compared("EQ", 0)}
    assert table.items(ScanFilter=either, ConditionalOperator="OR") == items[:2]
    assert passing(table, items, Expected=either, ConditionalOperator="OR") == items[:2]
    assert passing(table, items, Expected={"a": {"Exists": True, "Value": typed(1)}}) == items[:1]
    assert passing(table, items, Expected={"a": compared("NOT_CONTAINS", "a")}) == table.items(
        FilterExpression="attribute_exists(a) AND NOT contains(a, :v)",
        ExpressionAttributeValues=values(v="a"))
    table.call("UpdateItem", Key=item(p="new", s=0), AttributeUpdates={"a": {"Action": "DELETE"}})
    assert table.get(p="new", s=0) is None


def test_an_update_that_only_removes_creates_no_item(db):
    table, key = db.create(), item(p="absent")
    with no_write(db):
        for update in ({"UpdateExpression": "REMOVE holder"}, change("DELETE a :v", v={1}),
                       change("REMOVE b.x, c[0] DELETE a :v", v={1})):
            assert table.call("UpdateItem", Key=key, ReturnValues="ALL_NEW", **update) == {}
            db.call("TransactWriteItems",
                    TransactItems=[action("Update", table, Key=key, **update)])
    for p, update in {"none": {}, "empty": {"AttributeUpdates": {}},
                      "set": change("REMOVE a SET b = :v", v=1),
                      "add": change("REMOVE b ADD a :v", v=1)}.items():
        table.call("UpdateItem", Key=item(p=p), **update)
        assert table.get(p=p)
    table.call("UpdateItem", Key=item(p="set"), UpdateExpression="REMOVE b")
    assert table.get(p="set") == item(p="set")


def normal(number):
    return format(number.normalize(EXACT), "f") if number else "0"


def fits(number):
    number = number.normalize(EXACT)
    return len(number.as_tuple().digits) <= 38 and -130 <= number.adjusted() <= 125


def random_number(r, exponent):
    alphabet = r.choice(["0123456789", "09", "9"])
    digits = "".join(r.choices(alphabet, k=r.choice([0, 1, 2, 20, 36, 37])))
    exponent = max(-130, min(125, exponent + r.randint(-2, 2)))
    return Decimal(f"{r.choice('+-')}{r.choice('159')}.{digits}e{exponent}")


def test_sums_are_exact_or_refused(db, r):
    table = db.create()
    pairs = [(random_number(r, near), random_number(r, near))
             for near in [-130, -20, 0, 37, 125] * 60]
    for a, b in pairs + [(a, b) for a in EDGES for b in EDGES]:
        sign, exact = r.choice([("+", EXACT.add(a, b)), ("-", EXACT.subtract(a, b))])
        answer = table.ask("UpdateItem", Key=item(p="p"), UpdateExpression=f"SET n = :a {sign} :b",
                           ExpressionAttributeValues=values(a=a, b=b), ReturnValues="UPDATED_NEW")
        got = answer.error or answer.body["Attributes"]["n"]["N"]
        assert got == (normal(exact) if fits(exact) else VALIDATION), (a, sign, b)


def test_keys_and_sets_have_the_order_of_numbers(db, r):
    table = db.create(p="S", s="N")
    numbers = list({*EDGES, *(random_number(r, near) for near in [*range(-130, 126), *[0] * 300])})
    ascending = [normal(number) for number in sorted(numbers)]
    table.fill(item(p="p", s=number) for number in numbers)
    for first in [0, ascending.index("0"), *r.sample(range(len(numbers)), 10)]:
        found = table.items("Query", KeyConditionExpression="p = :p AND s >= :s",
                            ExpressionAttributeValues=values(p="p", s=Decimal(ascending[first])))
        assert [one["s"]["N"] for one in found] == ascending[first:]
    table.call("PutItem", Item={**item(p="set", s=0), "all": {"NS": list(map(str, numbers))}})
    assert table.get(p="set", s=0)["all"]["NS"] == ascending


def test_spellings_of_numbers(db):
    table = db.create(p="N")
    for text in ["1e3", "+001000.0", "-0.0", "0e999", ".5", "5.", "12.5E-3", f"{10**500}e-500"]:
        table.call("PutItem", Item={"p": {"N": text}, "text": typed(text)})
        number = normal(Decimal(text))
        assert table.get(p=Decimal(number)) == {"p": {"N": number}, "text": typed(text)}
    for text in ["", ".", "-", "e1", "1e", "1e+", "+-1", " 1", "1 ", "1.2.3", "0x1", "NaN", "Inf"]:
        table.refuses(VALIDATION, "PutItem", f"numeric value: {text}",
                      Item={**item(p=1), "price": {"N": text}})
    for text, naming in [("1e126", "overflow"), ("9e-131", "underflow"), ("1" * 39, "38"),
                         ("1e" + "9" * 30, "overflow"), ("1e-" + "9" * 30, "underflow")]:
        table.refuses(VALIDATION, "PutItem", naming, Item={**item(p=1), "price": {"N": text}})
