"""Random JSON commands get the model's replies, and leave the model's text."""

import collections
import json
import random

import pytest

import chance
import json_model as model
from resp import Resp, ask, parts

NAMES = [*model.READS, *model.EDITS, *"GET MGET SET MSET MERGE DEL FORGET CLEAR".split()]


def draw_path(r, name, root):
    """Prefers a path with a match of a type that the command takes."""
    types = {**model.READS, **model.EDITS}.get(name, [model.TYPES])[0]
    for _ in range(r.choice([1, 6, 6])):
        path = model.draw_path(r, root)
        if any(type(model.at(root, place)) in types for place in path.places):
            break
    return path


def draw_arguments(r, name, root):
    values = [model.draw_value(r, r.randrange(3)) for _ in range(r.randint(1, 2))]
    indexes = [r.randint(-4, 4), r.randint(-4, 4)]
    if name == "GET":
        return [model.draw_path(r, root) for _ in range(r.randrange(3))]
    if name == "ARRINDEX":
        return [model.at(root, r.choice(list(model.within(root, ())))), *indexes[:r.randrange(3)]]
    return {"SET": [values[0], *r.choice([[], [b"NX"], [b"XX"]])], "MSET": values[:1],
            "MERGE": [r.choice([values[0], {"a": None, "b": values[0], "c": {"a": None}}])],
            "NUMINCRBY": [r.choice(model.NUMBERS)], "NUMMULTBY": [r.choice(model.NUMBERS)],
            "STRAPPEND": [r.choice(model.STRINGS)], "ARRAPPEND": values,
            "ARRINSERT": [indexes[0] // 2, *values], "ARRPOP": indexes[:r.randrange(2)],
            "ARRTRIM": indexes}.get(name, [])


def spell(r, argument):
    if isinstance(argument, model.Path):
        return argument.text
    if isinstance(argument, bytes):
        return argument
    return r.choice([model.compact, json.dumps])(argument)


def agrees(reply, wanted, protocol):
    if isinstance(wanted, model.Refused):
        return reply.startswith(b"-") and str(wanted).encode() in reply
    if isinstance(wanted, list):
        head, items = parts(reply)
        return head == b"*%d" % len(wanted) and all(
            agrees(*pair, protocol) for pair in zip(items, wanted))
    if isinstance(wanted, float):
        return (reply.startswith(b"," if protocol == 3 else b"$")
                and float(reply[1:].split()[-1]) == wanted)
    if isinstance(wanted, str):
        return reply.decode() in (f"+{wanted}\r\n", f"${model.size(wanted)}\r\n{wanted}\r\n")
    if wanted is None:
        return reply == (b"_\r\n" if protocol == 3 else b"$-1\r\n")
    return reply == b":%d\r\n" % wanted


def draw_steps(r, protocol, changes):
    """Yields the commands for one document, each with its reply."""
    root = model.draw_value(r, 3)
    if r.random() < 0.15:  # a document in pages
        root = {"a": root, "text": "x" * r.randrange(4000, 9000), "b": model.draw_value(r, 2)}
    document = model.Document(root, protocol)
    yield ["JSON.SET", "doc", "$", spell(r, root)], "OK"
    for name in r.choices(NAMES, k=8):
        before = document.root
        arguments = [draw_path(r, name, before), *draw_arguments(r, name, before)]
        try:
            wanted = document.run(name, *arguments)
        except model.Refused as error:
            wanted = error
        changes[name] += document.root != before
        yield [*f"JSON.{name} doc".split(), *(spell(r, one) for one in arguments)], wanted
        if document.root is model.ABSENT:
            yield ["EXISTS", "doc"], 0
            return
        yield ["GET", "doc"], model.compact(document.root)
    yield (["JSON.GET", "doc", "INDENT", "\t", "NEWLINE", "\n", "SPACE", " "],
           json.dumps(document.root, indent="\t", ensure_ascii=False))


def compare(address, seed, protocol):
    r, changes = random.Random(seed), collections.Counter()
    with Resp(address) as client:
        client.call("HELLO", protocol)
        for _ in range(300):
            commands, wanted = zip(*draw_steps(r, protocol, changes))
            for i, reply in enumerate(ask(client, commands)):
                assert agrees(reply, wanted[i], protocol), (
                    f"{commands[:i + 1]}\ngives {reply}\nnot {wanted[i]!r}")
    assert set(+changes) == set(NAMES) - {*model.READS, "GET", "MGET"}


@pytest.mark.parametrize("protocol", [2, 3])
@pytest.mark.parametrize("seed", chance.seeds(1, 10))
def test_random_commands_agree_with_the_model(kvd, seed, protocol):
    compare(kvd, 2 * seed + protocol, protocol)


def test_a_wrong_model_is_noticed(kvd, monkeypatch):
    monkeypatch.setattr(model, "merged", lambda value, patch: patch)
    with pytest.raises(AssertionError, match="JSON.MERGE"):
        compare(kvd, 1, 2)
