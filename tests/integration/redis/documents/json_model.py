"""The JSON commands on Python's lists and dicts, and random input for them.

A place is the tuple of names and indexes that leads to a value. A path is drawn as a text together
with the function that finds its places, so the model has no parser."""

import dataclasses
import functools
import json
import operator

NAMES = ["a", "b", "c", "é", 'q"\\', "x.y],", ""]
NUMBERS = [0, 1, 2, -3, 100, 1.5, -2.5, 2.0]
STRINGS = ["", "a", "b", "\n\x01", '"}],\\', "é😀"]
SCALARS = [None, *[True, False] * 2, *NUMBERS, *STRINGS]
TYPES = {dict: "object", list: "array", str: "string", bool: "boolean", int: "integer",
         float: "number", type(None): "null"}
ORDERS = {"==": operator.eq, "<": operator.lt, "<=": operator.le, ">": operator.gt,
          ">=": operator.ge}
NUMBER = (int, float)


class Refused(Exception):
    """The command gets an error that contains this text."""


def compact(value):
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False)


def draw_value(r, depth):
    if depth == 0 or r.random() < 0.4 / depth:
        return r.choice(SCALARS)
    items = [draw_value(r, depth - 1) for _ in range(r.randrange(5))]
    return items if r.random() < 0.5 else {draw_name(r): item for item in items}


def draw_name(r):
    return r.choice(NAMES[:r.choice([3, len(NAMES)])])


def at(root, place):
    return functools.reduce(operator.getitem, place, root)


def steps(value):
    return range(len(value)) if type(value) is list else list(value) if type(value) is dict else []


def within(root, place):
    yield place
    for step in steps(at(root, place)):
        yield from within(root, (*place, step))


def from_end(index, array):
    return index if index >= 0 else max(0, len(array) + index)


def same(a, b):
    if type(a) is type(b) and type(a) in (list, dict):
        return a == b and all(same(a[step], b[step]) for step in steps(a))
    return type(a) is type(b) and a == b


def compares(a, sign, b):
    if type(a) in (list, dict):
        return sign == "==" and same(a, b)
    if a is None and b is None:
        return "=" in sign
    return (type(a) is type(b) or {type(a), type(b)} == set(NUMBER)) and ORDERS[sign](a, b)


def draw_term(r, depth):
    start = r.choice("@@@$")
    text, find = draw_segments(r, r.randrange(2), depth)
    return start + text, lambda root, place: [
        at(root, found) for found in find(root, place if start == "@" else ())]


def draw_filter(r, depth):
    if depth > 0 and r.random() < 0.3:
        texts, tests = zip(*(draw_filter(r, depth - 1) for _ in range(3)))
        form, join = r.choice([("{} || {} && {}", lambda a, b, c: a or b and c),
                               ("{}&&{}||{}", lambda a, b, c: a and b or c),
                               ("({} || {}) && {}", lambda a, b, c: (a or b) and c)])
        return f"({form.format(*texts)})", lambda *item: join(*(test(*item) for test in tests))
    text, left = draw_term(r, depth)
    if r.random() < 0.2:
        return text, left
    sign, scalar = r.choice([*ORDERS, "!="]), r.choice(SCALARS)
    other, right = r.choice([draw_term(r, 0), (compact(scalar), lambda *_: [scalar])])
    return f"{text} {sign} {other}", lambda *item: (sign == "!=") != any(
        compares(a, sign.replace("!", "="), b) for a in left(*item) for b in right(*item))


def by_step(step):
    def select(root, place):
        value = at(root, place)
        wanted = from_end(step, steps(value)) if type(step) is int else step
        return [wanted] if wanted in steps(value) else []

    return compact(step), select


def draw_selector(r, depth):
    kind = r.randrange(6 if depth > 0 else 4)
    if kind == 0:
        return by_step(r.choice([draw_name(r), r.randrange(-4, 4)]))
    if kind == 1:
        ends = [r.choice([None, r.randrange(low, 4)]) for low in (-4, -4, 1)]
        return ":".join("" if end is None else str(end) for end in ends), lambda *item: (
            steps(at(*item))[slice(*ends)] if type(at(*item)) is list else [])
    if kind < 4:
        return "*", lambda *item: steps(at(*item))
    text, test = draw_filter(r, depth - 1)
    return r.choice(["?{}", "?({})"]).format(text), lambda root, place: [
        step for step in steps(at(root, place)) if test(root, (*place, step))]


def join_segments(r, segments):
    """A segment is a pair: whether it descends, and its selectors."""
    def find(root, start=()):
        places = [start]
        for descends, union in segments:
            if descends:
                places = [inner for place in places for inner in within(root, place)]
            places = [(*place, step) for place in places for _, select in union
                      for step in select(root, place)]
        return places

    def spell(descends, union):
        text = ",".join(text for text, _ in union)
        name = text.strip('"')
        if name == "*" or name.isalpha():
            return r.choice(["." * (1 + descends) + name,
                             ".." * descends + "[" + text.replace('"', "'") + "]"])
        return ".." * descends + f"[{text}]"

    return "".join(spell(*segment) for segment in segments), find


def draw_segments(r, count, depth):
    """None of them names a single place."""
    segments = []
    for _ in range(count):
        union = [draw_selector(r, depth) for _ in range(r.choice([1, 1, 2]))]
        is_single = len(union) == 1 and not set(union[0][0]) & set("*:?")
        segments.append((is_single or r.random() < 0.4, union))
    return join_segments(r, segments)


@dataclasses.dataclass
class Path:
    text: str
    places: list
    static: tuple | None  # the place that it names, if it has only names and indexes

    @property
    def is_legacy(self):
        return not self.text.startswith("$")


def draw_path(r, root):
    static = None
    if r.random() < 0.35:
        static = r.choice(list(within(root, ())))
        static += r.choice([(), (), (), (draw_name(r),), (r.randrange(-5, 5),)])
        text, find = join_segments(r, [(False, [by_step(step)]) for step in static])
    else:
        text, find = draw_segments(r, r.choice([1, 1, 2]), 2)
    legacy = text[1:] if text[1:2].isalpha() and r.random() < 0.5 else text or "."
    return Path(legacy if r.random() < 0.3 else "$" + text, find(root), static)


def merged(value, patch):
    """RFC 7396."""
    if type(patch) is not dict:
        return patch
    result = dict(value) if type(value) is dict else {}
    for name, part in patch.items():
        if part is None:
            result.pop(name, None)
        else:
            result[name] = merged(result.get(name), part)
    return result


def as_resp(value):
    if type(value) is dict:
        return ["{", *(as_resp(part) for member in value.items() for part in member)]
    if type(value) is list:
        return ["[", *map(as_resp, value)]
    return compact(value) if type(value) is bool else value


def index_of(array, value, start=0, stop=0):
    start = min(from_end(start, array), len(array) - 1)
    return next((i for i in steps(array)[start:stop or None] if same(array[i], value)), -1)


def inserted(array, index, *values):
    if abs(index) > len(array):
        raise Refused("index out of bounds")
    return [*array[:index], *values, *array[index:]]


def pop(array, index=-1):
    """Returns the rest, and the text of the element."""
    rest = list(array)
    return rest, compact(rest.pop(min(from_end(index, rest), len(rest) - 1))) if rest else None


def size(text):
    return len(text.encode())


# The types that a command takes, and its result for one value.
READS = {
    "TYPE": (TYPES, lambda value: TYPES[type(value)]),
    "RESP": (TYPES, as_resp),
    "DEBUG MEMORY": (TYPES, lambda value: size(compact(value))),
    "STRLEN": ([str], size),
    "ARRLEN": ([list], len),
    "ARRINDEX": ([list], index_of),
    "OBJLEN": ([dict], len),
    "OBJKEYS": ([dict], list),
}
# The types, the new value, and the result for the new value.
EDITS = {
    "TOGGLE": ([bool], operator.not_, int),
    "NUMINCRBY": (NUMBER, operator.add, operator.pos),
    "NUMMULTBY": (NUMBER, operator.mul, operator.pos),
    "STRAPPEND": ([str], operator.add, size),
    "ARRAPPEND": ([list], lambda array, *values: [*array, *values], len),
    "ARRINSERT": ([list], inserted, len),
    "ARRTRIM": ([list], lambda array, start, stop: array[start:from_end(stop, array) + 1], len),
    "ARRPOP": ([list], lambda *arguments: pop(*arguments)[0], None),
}
ABSENT = object()


def rebuilt(value, places, change, place=()):
    """Changes each of the places once, and inner ones first."""
    if type(value) in (list, dict):
        items = {step: rebuilt(value[step], places, change, (*place, step))
                 for step in steps(value)}
        items = {step: item for step, item in items.items() if item is not ABSENT}
        value = items if type(value) is dict else list(items.values())
    return change(value) if place in places else value


def count_outermost(places):
    return sum(all(place[:n] not in places for n in range(len(place))) for place in set(places))


class Document:
    def __init__(self, root, protocol):
        self.root, self.protocol = root, protocol

    def run(self, name, path, *arguments):
        """Returns the reply, or raises Refused."""
        if name in READS:
            reply = self.read(name, path, arguments)
            return [reply] if name == "TYPE" and self.protocol == 3 else reply
        if name in EDITS:
            return self.edit(name, path, arguments)
        return getattr(self, {"DEL": "forget"}.get(name, name.lower()))(path, *arguments)

    def values(self, path):
        return [at(self.root, place) for place in path.places]

    def change(self, places, change):
        self.root = rebuilt(self.root, set(places), change)

    def read(self, name, path, arguments):
        types, result = READS[name]
        values = self.values(path)
        results = [result(value, *arguments) if type(value) in types else None for value in values]
        if not path.is_legacy:
            return results
        if not values and name in ("TYPE", "OBJLEN", "OBJKEYS"):
            return None
        if not values or type(values[0]) not in types:
            raises_type = values and name in ("STRLEN", "OBJLEN", "ARRINDEX")
            raise Refused("WRONGTYPE" if raises_type else "does not exist")
        return results[0]

    def edit(self, name, path, arguments):
        types, change, result = EDITS[name]
        places = [place for place in path.places if type(at(self.root, place)) in types]
        of = {place: result(change(at(self.root, place), *arguments)) if result
              else pop(at(self.root, place), *arguments)[1] for place in places}
        results = [of.get(place) for place in path.places]
        self.change(places, lambda value: change(value, *arguments))
        if types is NUMBER and self.protocol == 3:
            return results
        if path.is_legacy and not places:
            raise Refused("does not exist")
        reply = of[places[-1]] if path.is_legacy else results
        if name == "TOGGLE" and path.is_legacy:
            return compact(bool(reply))
        return compact(reply) if types is NUMBER else reply

    def get(self, *paths):
        found = {path.text: self.values(path) for path in paths}
        if all(path.is_legacy for path in paths):
            if not all(found.values()):
                raise Refused("does not exist")
            found = {text: values[0] for text, values in found.items()}
        return compact(found if len(paths) > 1 else found[paths[0].text])

    def mget(self, path):
        return [self.get(path) if path.places or not path.is_legacy else None]

    def set(self, path, value, condition=None):
        if path.places and condition != b"NX":
            self.change(path.places, lambda _: value)
            return "OK"
        if condition != b"XX" and path.static is None:
            raise Refused("wrong static path")
        if condition == b"XX" or path.places:
            return None
        parent, name = path.static[:-1], path.static[-1]
        if type(name) is int:
            raise Refused("array index out of range")
        if type(at(self.root, parent)) is not dict:
            return None
        self.change([parent], lambda members: {**members, name: value})
        return "OK"

    def mset(self, path, value):
        self.set(path, value)
        return "OK"

    def merge(self, path, patch):
        """Each value gets only the first part of the patch that reaches it."""
        parts = {}

        def assign(place, part):
            value = at(self.root, place)
            if place in parts:
                return
            parts[place] = part
            if type(value) is dict and type(part) is dict:
                inner = [name for name in value if part.get(name) is not None]
                parts[place] = {name: part[name] for name in part if name not in inner}
                for name in inner:
                    assign((*place, name), part[name])

        for place in path.places:
            assign(place, patch)
        for place in sorted(parts, key=len, reverse=True):
            self.change([place], functools.partial(merged, patch=parts[place]))
        return "OK" if path.places else self.set(path, patch)

    def forget(self, path):
        self.change(path.places, lambda _: ABSENT)
        if path.places and not self.root:
            self.root = ABSENT
        return count_outermost(path.places)

    def clear(self, path):
        places = [place for place, value in zip(path.places, self.values(path))
                  if value and type(value) in (list, dict, *NUMBER)]
        self.change(places, lambda value: 0 if type(value) in NUMBER else type(value)())
        return count_outermost(places)
