"""The package for Node.js, installed from a git URL: its typed calls are those of Python."""

import dataclasses
import inspect
import json
import re
import shutil
from decimal import Decimal
from pathlib import Path

import pytest
from google.protobuf.message import Message
from kvcluster import KVD, PATIENCE_S, ROOT
from node_package import NPM_INSTALL, TSC, TYPESCRIPT, copy_sources, run
from pythoncase import PROJECT, kvd
from released import ELEVENTH, TENTH, TWELFTH
from typed_calls import CONSTANTS, JAVASCRIPT, PYTHON, camel_case, results_of

from kvd.commands import DataCommands
from kvd.testing import Node

METHODS = [name for name in dir(DataCommands) if not name.startswith("_")]
FORMS_OF_SCRIPT = {"function", "script_by_sha1"}
# Required arguments beyond those of Python. JavaScript has no default before `options`, and 0.10
# took a publish without a payload.
MORE_REQUIRED = {"bit_set": 1, "hash_add": 1, "zset_increment": 1, "publish": -1}

PROGRAM = f"""
import * as kvd from 'kvd';
import {{ all, print }} from './print.mjs';
const {{ {", ".join(CONSTANTS)} }} = {json.dumps(CONSTANTS)};
const node = await kvd.startTestNode({{ program: {KVD!r} }});
const c = new kvd.Client(node.endpoint, {{ deadlineMs: {PATIENCE_S * 1000} }});
""" + "".join(f"await print({call});\n" for call in JAVASCRIPT) + "await c.close();\n"


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder that has installed the package, with no program but those of Node.js and git."""
    tree, folder, path = map(tmp_path_factory.mktemp, ("tree", "project", "bin"))
    copy_sources(tree)
    for words in "init -q", "add .", "-c user.name=test -c user.email=test@test commit -qm.":
        run(["git", *words.split()], tree)
    # git's own scripts need the last four.
    for name in "node", "npm", "git", "sh", "sed", "basename", "uname":
        (path / name).symlink_to(shutil.which(name))
    (folder / "package.json").write_text("{}")
    run([*NPM_INSTALL, f"git+file://{tree}", *TYPESCRIPT], folder, PATH=str(path))
    for name in "print.mjs", "arguments.mjs":
        shutil.copy(ROOT / "client/node/test" / name, folder)
    return folder


def required_arguments() -> dict[str, int]:
    """Counts them by Python's signatures. An array stands for *keys; *get of sort is an option."""
    counts = {}
    for name in set(METHODS) - FORMS_OF_SCRIPT:
        parameters = inspect.signature(getattr(DataCommands, name)).parameters.values()
        required = {p.name for p in parameters if p.default is p.empty and p.kind != p.KEYWORD_ONLY}
        counts[camel_case(name)] = len(required - {"self", "get"}) + MORE_REQUIRED.get(name, 0)
    return counts


def in_javascript(value):
    """Returns a result of Python as print.mjs prints its twin."""
    match value:
        case bytes():
            return f"Buffer {value.hex()}"
        case kvd.XId() | Decimal():
            return str(value)
        case kvd.Type():
            return f"TYPE_{value.name}"
        case kvd.Version():
            fields = {"kv": value.entry}
        case kvd.XEntry():
            fields = {"key": value.key, "id": value.id, "fields": value.pairs}
        case Message():
            fields = {field.name: content for field, content in value.ListFields()}
        case kvd.Scored() | kvd.Place():
            fields = value._asdict()
        case _ if dataclasses.is_dataclass(value):
            fields = {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
        case None | int() | float() | str():
            return value
        case _:
            return list(map(in_javascript, value.items() if isinstance(value, dict) else value))
    is_time = re.compile("idle|retry_after|.*_ms").fullmatch
    return {camel_case(name): in_javascript(v) for name, v in fields.items() if not is_time(name)}


def contains(got, wanted) -> bool:
    """An object of JavaScript may have further fields."""
    if isinstance(wanted, dict):
        return all(contains(got[name], wanted[name]) for name in wanted)
    if isinstance(wanted, list):
        return len(got) == len(wanted) and all(map(contains, got, wanted))
    return got == wanted and isinstance(got, bool) == isinstance(wanted, bool)


def test_each_call_has_the_result_that_it_has_in_python(project: Path) -> None:
    assert [name for name in METHODS if f"c.{name}(" not in "".join(PYTHON)] == []
    assert [name for name in required_arguments() if f"c.{name}(" not in PROGRAM] == []
    (project / "calls.mjs").write_text(PROGRAM)
    printed = map(json.loads, run(["node", "calls.mjs"], project).splitlines())
    with Node(program=KVD) as node, kvd.Client(node.endpoint, timeout=PATIENCE_S) as client:
        results = map(in_javascript, results_of(client))
    rows = zip(JAVASCRIPT, printed, results, strict=True)
    assert [row for row in rows if not contains(*row[1:])] == []


def test_arguments_are_checked_at_run_time(project: Path) -> None:
    run(["node", "arguments.mjs"], project, SERVER=KVD, REQUIRED=json.dumps(required_arguments()))


def test_typescript_accepts_new_and_released_programs_and_refuses_mistakes(project: Path) -> None:
    mistakes = [f"c.{name}({'any, ' * (n - 1)})" for name, n in required_arguments().items() if n]
    mistakes += ["c.limiterAcquire('k', {})", "c.expire('k', {})", "c.xtrim('k', {})",
                 "c.publish('t')", "c.setAdd('k', 'a', 'b')", "c.zsetAdd('k', { a: '1' })",
                 "c.zsetRemoveRange('k', {})", "(await c.zsetRank('k', 'a')) + 1"]
    refused = "".join(f"// @ts-expect-error\n{mistake};\n" for mistake in mistakes)
    (project / "calls.mts").write_text(f"{PROGRAM}declare const any: any;\n{refused}")
    commits = TENTH.commit, ELEVENTH.commit, TWELFTH.commit
    for commit in commits:
        guide = run(["git", "show", f"{commit}:docs/guide/node.md"], ROOT)
        old = run(["git", "show", f"{commit}:client/node/lib/index.d.ts"], ROOT)
        (project / f"node_modules/kvd/client/node/lib/{commit}.d.ts").write_text(old)
        (project / f"{commit}.mts").write_text(
            "".join(re.findall(r"```js\n(.*?)```", guide, re.S))
            + f"import type * as old from 'kvd/client/node/lib/{commit}.js';\n"
            + "const released: old.Client = client;\n")
    run([*TSC, "--allowJs", "calls.mts", *(f"{commit}.mts" for commit in commits)], project)


def test_packed_readmes_have_no_links_to_files(project: Path) -> None:
    for package in project / "node_modules/kvd", ROOT / "client/node", PROJECT:
        assert re.findall(r"\]\((?!#).*?\)", (package / "README.md").read_text()) == []
