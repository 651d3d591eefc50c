"""The Python client repeats some facts of the C tree. These tests hold each copy to its source."""

import re
import subprocess
import sys

import pytest
from pythoncase import PROJECT, ROOT, kvd

from kvd import errors
from kvd import kv_pb2 as pb
from kvd.core import call, limits

# Commands without a method, with the reason.
NOT_FOR_PROGRAMS = {
    "activity": "it is for kvctl and the console",
    "restored": "nodes alone send it",
    "session_park": "nodes alone send it",
    "cache_use": "nodes alone send it",
    "history_hold": "nodes alone send it",
    "stage": "nodes alone send it",
    "subscribers_set": "nodes alone send it",
    "subscribers": "it counts only clients of Redis",
    "database_swap": "only clients of Redis know databases",
    "json_read": "only clients of Redis know JSON paths",
    "json_edit": "only clients of Redis know JSON paths",
    "member_add": "kvd --join sends it, with the nonce of its directory",
    "backup": "kvctl snapshot",
    "backup_resume": "kvctl snapshot",
    "log_read": "kvctl snapshot follow",
    **dict.fromkeys("shard_set shard_report move_step move_read move_write".split(), "kvctl shard"),
    **dict.fromkeys("link_publish link_read link_hello link_report".split(), "links of shards"),
}


def test_generated_files_are_those_of_kv_proto(tmp_path):
    subprocess.run([PROJECT / "generate", tmp_path], check=True)
    for name in "kv_pb2.py", "kv_pb2.pyi":
        is_same = (tmp_path / name).read_text() == (PROJECT / "kvd" / name).read_text()
        assert is_same, f"{name} differs from proto/kv.proto: run client/python/generate"


@pytest.mark.parametrize("modules", ["kvd, kv_pb2", "kv_pb2, kvd"])
@pytest.mark.parametrize("other", ["mvccpb", "kv"])
def test_another_kv_proto_loads_beside_the_package(tmp_path, modules, other):
    """The package etcd3 has a kv.proto of mvccpb. A program may have ours, of any release."""
    (tmp_path / "kv.proto").write_text(
        f'syntax = "proto3"; package {other}; message KeyValue {{ bytes key = 1; }}'
    )
    subprocess.run(["protoc", "--python_out=.", "kv.proto"], cwd=tmp_path, check=True)
    program = f"""
import sys
sys.path.append({str(PROJECT)!r})
import pickle, {modules}
ours = kvd.kv_pb2.KeyValue(key=b"a")
assert ours.DESCRIPTOR.full_name == "kv.KeyValue" and pickle.loads(pickle.dumps(ours)) == ours
assert kv_pb2.KeyValue.FromString(ours.SerializeToString()).key == b"a"
"""
    subprocess.run([sys.executable, "-B", "-c", program], cwd=tmp_path, check=True)


def test_the_version_is_that_of_the_project():
    version = re.search(r"project\(kvd VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]
    assert kvd.__version__ == version, "change client/python/kvd/version.py"


def test_every_command_is_sent():
    sources = "".join(path.read_text() for path in (PROJECT / "kvd").rglob("*.py"))
    sent = set(re.findall(r"pb\.Request\((?:id=[^\n]*?, )?(\w+)=(?!self\.)", sources))
    commands = {field.name for field in pb.Request.DESCRIPTOR.oneofs_by_name["command"].fields}
    assert commands - sent - {"login"} == set(NOT_FOR_PROGRAMS), (
        "add a method to client/python/kvd/commands"
    )


def test_every_method_is_tested():
    tests = "".join(path.read_text() for path in ROOT.glob("tests/integration/*/test_python*.py"))
    methods = [name for name in dir(kvd.Client) if not name.startswith("_")]
    assert [name for name in methods if not re.search(rf"\.{name}\b", tests)] == []
    assert methods == [name for name in dir(kvd.AsyncClient) if not name.startswith("_")]


def test_commands_are_classified_as_in_libkv():
    text = (ROOT / "proto" / "commands.h").read_text()
    rows = re.findall(r"^ +X\((\w+), \w+, (\w+), ([^,]+), \w+\)", text, re.MULTILINE)
    assert len(rows) == len(pb.Request.DESCRIPTOR.oneofs_by_name["command"].fields)

    def having(*words):
        return {name for name, *row in rows if set(words) & set(re.findall(r"\w+", " ".join(row)))}

    reads = having("READ", "READ_OR_STREAM", "SUBSCRIPTION", "NODE_STREAM")
    assert call.REPEATABLE == reads | having("KV_REPEATABLE")
    assert call.WRITE_IF_STORED == having("WRITE_IF_STORED")
    assert call.WRITE_IF_WAITS == having("WRITE_IF_WAITS")
    assert call.OF_LEADER == having("KV_OF_LEADER")
    assert call.OF_SESSION == having("KV_OF_SESSION")
    assert call.LASTS == having("KV_LASTS")
    fields = pb.Request.DESCRIPTOR.oneofs_by_name["command"].fields
    assert call.MAY_WAIT == {f.name for f in fields if "block_ms" in f.message_type.fields_by_name}


def test_limits_are_those_of_libkv(tmp_path):
    header = (ROOT / "common" / "limits.h").read_text()
    lines = ['#include "common/limits.h"']
    for name, value in vars(limits).items():
        if name.isupper():
            macro = f"KV_CLIENT_{name}" if f"#define KV_CLIENT_{name} " in header else f"KV_{name}"
            lines.append(f'_Static_assert({macro} == {value}, "core/limits.py: {name}");')
    (tmp_path / "limits.c").write_text("\n".join(lines))
    subprocess.run(["cc", "-fsyntax-only", f"-I{ROOT}", tmp_path / "limits.c"], check=True)


def test_every_refusal_has_an_exception_of_its_own():
    kinds = [type(errors.error_of(code, "")) for code in pb.Code.values() if 0 < code < 20]
    assert len(set(kinds) - {kvd.Refused}) == len(kinds)
    assert all(kind.__name__ in kvd.__all__ for kind in kinds)
    for code in pb.OUTCOME_UNKNOWN, pb.DEADLINE, pb.SESSION_EXPIRED, 49:
        assert type(errors.error_of(code, "")) is kvd.OutcomeUnknown
        assert type(errors.error_of(code, "", read=True)) is kvd.Timeout
    assert not issubclass(kvd.OutcomeUnknown, (kvd.Unavailable, kvd.Refused))
