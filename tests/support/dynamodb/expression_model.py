"""Random items and expressions, with a naive evaluator, and the checks of a server against it.

A random expression is a pair: its text, and a function that computes its result from an item of
Python's values. So the evaluator needs no parser, and shares no method with kvd's.

`tame` leaves out the cases that dynalite answers otherwise than Amazon's reference: empty strings,
false, the order of UTF-8 where UTF-16 has another, comparisons of lists, of maps and of two paths,
several actions in one update, and a value that is copied into itself.
"""

import copy
import itertools
import operator

from dynamo import VALIDATION, item, typed

ABSENT = object()
ORDERED = ["S", "N", "B"]
SETS = ["SS", "NS", "BS"]
FLAT = [*ORDERED, *SETS, "BOOL", "NULL"]
TYPES = [*FLAT, "L", "M"]
NAMES = ["a", "b", "ab", "c.d"]
ORDERS = {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}


class Refused(Exception):
    pass


def require(condition):
    if not condition:
        raise Refused


def unordered(json):
    """Returns typed JSON in which the order of a set's elements does not matter."""
    if isinstance(json, dict):
        return {name: sorted(part) if name in SETS else unordered(part)
                for name, part in json.items()}
    return [unordered(part) for part in json] if isinstance(json, list) else json


# ---------------------------------------------------------------- the evaluator

def kind(value):
    return None if value is ABSENT else next(iter(typed(value)))


def children(value):
    if isinstance(value, list):
        return dict(enumerate(value))
    return value if isinstance(value, dict) else {}


def lookup(value, path):
    for step in path:
        value = children(value).get(step, ABSENT)
    return value


def equal(a, b):
    return ABSENT not in (a, b) and typed(a) == typed(b)


def ordered(sign, a, b):
    return kind(a) == kind(b) in ORDERED and ORDERS[sign](a, b)


def contains(whole, part):
    if isinstance(whole, (list, set)):
        return any(equal(element, part) for element in whole)
    return kind(whole) == kind(part) in ("S", "B") and part in whole


def size(value):
    if isinstance(value, str):
        return len(value.encode("utf-16-le")) // 2
    return len(value) if isinstance(value, (bytes, set, list, dict)) else ABSENT


def combine(function, kinds, a, b):
    require(kind(a) == kind(b) in kinds)
    return function(a, b)


def assigned(_old, value):
    require(value is not ABSENT)
    return value


def added(old, value):
    function = operator.or_ if isinstance(value, set) else operator.add
    return value if old is ABSENT else combine(function, TYPES, old, value)


def deleted(old, value):
    return old if old is ABSENT else combine(operator.sub, SETS, old, value) or ABSENT


def require_disjoint(paths):
    for one, other in itertools.combinations(paths, 2):
        forks = [(a, b) for a, b in zip(one, other) if a != b]
        require(forks and kind(forks[0][0]) == kind(forks[0][1]))


def projected(value, paths):
    if () in paths:
        return value
    parts = {step: projected(child, [path[1:] for path in paths if path[0] == step])
             for step, child in children(value).items()}
    kept = {step: part for step, part in parts.items() if part is not ABSENT}
    return (list(kept.values()) if isinstance(value, list) else kept) or ABSENT


def updated(old, changes):
    """changes: the new value of each path, or ABSENT."""
    new = copy.deepcopy(old)
    for path in sorted(changes):
        require(kind(lookup(old, path[:-1])) == ("L" if isinstance(path[-1], int) else "M"))
        parent = lookup(new, path[:-1])
        if changes[path] is ABSENT:
            continue
        if isinstance(parent, list) and lookup(old, path) is ABSENT:
            parent.append(changes[path])
        else:
            parent[path[-1]] = changes[path]
    for path in sorted(changes, reverse=True):
        if changes[path] is ABSENT and lookup(old, path) is not ABSENT:
            del lookup(new, path[:-1])[path[-1]]
    return new


# ---------------------------------------------------------------- random requests

def all_paths(value):
    return [(step, *rest) for step, child in children(value).items()
            for rest in [(), *all_paths(child)]]


def applied(form, function, *operands):
    texts, functions = zip(*operands)
    return form.format(*texts), lambda one: function(*(each(one) for each in functions))


class Case:
    """One request. Its paths and values mostly fit `sample`, which is a random item by default."""

    def __init__(self, r, tame, sample=None):
        self.r, self.tame, self.placeholders = r, tame, {}
        self.sample = sample or {name: self.value() for name in r.sample(NAMES, 3)}

    def value(self, kinds=(*TYPES, "N", "L", "L", "M"), depth=0):
        r, chosen = self.r, self.r.choice(kinds)
        if chosen in SETS:
            return {self.value([chosen[0]]) for _ in range(r.randint(1, 4))}
        if chosen in ("L", "M"):
            names = r.sample(NAMES, r.randint(0, 4 - depth))
            members = {name: self.value(depth=depth + 1) for name in names}
            return members if chosen == "M" else list(members.values())
        letters = "aab\0\U0001f600" + ("" if self.tame else "\uffee")
        text = "".join(r.choices(letters, k=r.randint(self.tame, 2)))
        return {"S": text, "B": text.encode(), "N": r.choice([-10, -2, 0, 1, 2, 3, 10]),
                "BOOL": self.tame or r.random() < 0.5, "NULL": None}[chosen]

    def like(self, value, kinds):
        """Returns a value of these kinds that is often equal or similar to the given one."""
        if kind(value) not in kinds or self.r.random() < 0.1:
            return self.value(kinds)
        return self.r.choice([value, self.value([kind(value)])])

    def path(self, kinds=TYPES):
        paths = all_paths(self.sample)
        fitting = [path for path in paths if kind(lookup(self.sample, path)) in kinds]
        if fitting and self.r.random() < 0.75:
            return self.r.choice(fitting)
        parent = self.r.choice(paths)[:self.r.choice([-1] * 7 + [None])]
        is_list = kind(lookup(self.sample, parent)) == "L"
        return (*parent, self.r.randrange(7) if is_list else self.r.choice(NAMES))

    def define(self, parameter, sign, meaning):
        known = self.placeholders.setdefault(parameter, {})
        name = f"{sign}{len(known)}"
        known[name] = meaning
        return name

    def constant(self, value):
        return self.define("ExpressionAttributeValues", ":", typed(value)), lambda _: value

    def attribute(self, path):
        def spell(step):
            if isinstance(step, int):
                return f"[{step}]"
            if step.isalpha():
                return "." + step
            return "." + self.define("ExpressionAttributeNames", "#", step)

        return "".join(map(spell, path))[1:], lambda one: lookup(one, path)

    def predicate(self):
        r, left = self.r, self.attribute(self.path())
        comparable = FLAT if self.tame else TYPES

        def other(kinds, near=None):
            if not self.tame and r.random() < 0.2:
                return self.attribute(self.path(kinds))
            return self.constant(self.like(near or left[1](self.sample), kinds))

        form = r.choice(["=", "<>", *ORDERS, "BETWEEN", "IN",
                         "exists", "type", "begins", "contains"])
        if form == "exists":
            return r.choice([applied("attribute_exists({})", lambda a: a is not ABSENT, left),
                             applied("attribute_not_exists ({})", lambda a: a is ABSENT, left)])
        if form == "type":
            name = self.constant(kind(self.like(left[1](self.sample), TYPES)))
            return applied("attribute_type({}, {})", lambda a, b: kind(a) == b, left, name)
        if form == "begins":
            return applied("begins_with({},{})", lambda a, b: kind(a) == kind(b) in ("S", "B")
                           and a.startswith(b), left, other(["S", "B"]))
        if form == "contains":
            whole = left[1](self.sample)
            part = max(whole) if isinstance(whole, set) else children(whole).get(0)
            return applied("contains({}, {})", contains,
                           left, other(ORDERED if self.tame else TYPES, part))
        if r.random() < 0.25:
            left = applied("size({})", size, left)
        if form == "BETWEEN":
            bound = self.like(left[1](self.sample), ORDERED)
            return applied("{} between {} AND {}", lambda a, b, c: ordered(">=", a, b) and a <= c,
                           left, *map(self.constant, sorted([bound, self.value([kind(bound)])])))
        if form == "IN":
            return applied("{} IN ({}, {})", lambda a, b, c: equal(a, b) or equal(a, c),
                           left, other(comparable), other(comparable))
        if form in ORDERS:
            return applied("{}" + form + "{}", lambda a, b: ordered(form, a, b),
                           left, other(ORDERED))
        return applied("{} " + form + " {}", lambda a, b: equal(a, b) == (form == "="),
                       left, other(comparable))

    def condition(self, depth, binding=0):
        """Has only the parentheses that an operand of this binding needs."""
        if depth == 0:
            return self.predicate()
        own, form, function = self.r.choice([(0, "{} OR {}", operator.or_),
                                             (1, "{} and {}", operator.and_),
                                             (2, "Not {}", operator.not_)])
        operands = [self.condition(self.r.randrange(depth), own + (own == 2))
                    for _ in range(form.count("{}"))]
        return applied(f"({form})" if own < binding else form, function, *operands)

    def term(self, kinds):
        form = self.r.choice(["value", "value", "path", "default"])
        if form == "value":
            return self.constant(self.value(kinds))
        if form == "path":
            return self.attribute(self.path(kinds))
        return applied("if_not_exists({}, {})", lambda a, b: b if a is ABSENT else a,
                       self.attribute(self.path(kinds)), self.term(kinds))

    def formula(self):
        if self.r.random() < 0.6:
            return self.term(TYPES)
        form, function, kinds = self.r.choice([("{} + {}", operator.add, ["N"]),
                                               ("{}-{}", operator.sub, ["N"]),
                                               ("list_append({}, {})", operator.add, ["L"])])
        return applied(form, lambda a, b: combine(function, kinds, a, b),
                       self.term(kinds), self.term(kinds))

    def action(self, section):
        """Returns the path, the text, and the function that gives the path's new value."""
        kinds = {"ADD": ["N", *SETS], "DELETE": SETS}.get(section, TYPES)
        path = self.path(kinds)
        target = self.attribute(path)
        if section == "REMOVE":
            return path, target[0], lambda _: ABSENT
        if section == "SET":
            value = self.constant(self.value()) if self.tame and len(path) > 1 else self.formula()
            return path, *applied("{} = {}", assigned, target, value)
        value = self.constant(self.like(lookup(self.sample, path), kinds))
        return path, *applied("{} {}", added if section == "ADD" else deleted, target, value)

    def update(self):
        """Returns the text, the paths, and their functions."""
        sections = {}
        count = 1 if self.tame else self.r.randint(1, 4)
        for section in self.r.choices(["SET", "REMOVE", "ADD", "DELETE"], [3, 2, 1, 1], k=count):
            sections.setdefault(section, []).append(self.action(section))
        paths, _, functions = zip(*itertools.chain(*sections.values()))
        return " ".join(f"{section} " + ", ".join(text for _, text, _ in actions)
                        for section, actions in sections.items()), paths, functions


# ---------------------------------------------------------------- checks

def assert_item(got, expected, *context):
    assert unordered(got) == unordered({} if expected is ABSENT else item(**expected)), context


def filled(db, r, tame):
    """Returns a table, and its random items by their keys."""
    table, samples = db.create(), {str(key): Case(r, tame).sample for key in range(25)}
    table.fill(item(p=key, **sample) for key, sample in samples.items())
    return table, samples


def check_conditions(db, r, count, tame=False):
    table, samples = filled(db, r, tame)
    n_selective = 0
    for _ in range(count):
        case = Case(r, tame, r.choice(list(samples.values())))
        text, holds = case.condition(r.choice([0, 0, 2, 4]))
        found = table.items(FilterExpression=text, ProjectionExpression="p", **case.placeholders)
        wrong = {one["p"]["S"] for one in found} ^ {key for key in samples if holds(samples[key])}
        assert not wrong, (text, case.placeholders, samples[min(wrong)])
        n_selective += 0 < len(found) < len(samples)
    assert n_selective > count / 3


def check_projections(db, r, count, tame=False):
    table, samples = filled(db, r, tame)
    for key in r.choices(list(samples), k=count):
        case = Case(r, tame, samples[key])
        paths = [case.path() for _ in range(r.randint(1, 4))]
        text = ", ".join(case.attribute(path)[0] for path in paths)
        request = dict(Key=item(p=key), ProjectionExpression=text, **case.placeholders)
        try:
            require_disjoint(paths)
        except Refused:
            table.refuses(VALIDATION, "GetItem", "Two document paths", **request)
            continue
        got = table.call("GetItem", **request)["Item"]
        assert_item(got, projected(case.sample, paths), request, case.sample)


def check_updates(db, r, count, tame=False):
    table, cases = db.create(), {str(key): Case(r, tame) for key in range(count)}
    table.fill(item(p=key, **case.sample) for key, case in cases.items())
    n_changed = 0
    for key, case in cases.items():
        old = new = {"p": key, **case.sample}
        text, paths, functions = case.update()
        returns = r.choice(["UPDATED_OLD", "UPDATED_NEW"])
        answer = table.ask("UpdateItem", Key=item(p=key), UpdateExpression=text,
                           ReturnValues=returns, **case.placeholders)
        context = text, case.placeholders, old, answer.raw
        try:
            require_disjoint(paths)
            new = updated(old, {path: function(old) for path, function in zip(paths, functions)})
        except Refused:
            assert answer.error == VALIDATION, context
        else:
            assert answer.error is None, context
            shown = projected(old if returns == "UPDATED_OLD" else new, paths)
            assert_item(answer.body.get("Attributes", {}), shown, *context)
        assert_item(table.get(p=key), new, *context)
        n_changed += new != old
    assert n_changed > count / 4


CHECKS = [check_conditions, check_projections, check_updates]
