"""docs/guide/examples/load_dynamodb_export.py. The test of the guide runs it as a program."""

import gzip
import runpy
import sys

import pytest

import aws_clients
import s3_export
from dynamo import Dynamo, item
from examplecase import EXAMPLES

SCRIPT = EXAMPLES / "load_dynamodb_export.py"
load, Failure = map(runpy.run_path(str(SCRIPT)).get, ("load", "Failure"))
GOOD = b'{"Item": {"p": {"N": "1"}}}\n'
pytestmark = pytest.mark.cluster(nodes=1)


@pytest.fixture(scope="module")
def client(shared_cluster):
    return aws_clients.boto(shared_cluster.leader().ports["client"])


@pytest.fixture
def table(node):
    return node.connect(Dynamo).create(p="N")


def test_two_loads_give_the_exported_items(client, table, tmp_path):
    items = [item(p=i, B=b"\0\xff", BS={b"a", b"b"}, deep=[{"B": b""}, None, True, {"a"}, {1}],
                  text="a\u2028\n\U0001f600", exact=10**38 - 1) for i in range(60)]
    folder = s3_export.write(tmp_path, items[:51], [], items[51:])
    for path in tmp_path, folder / "manifest-summary.json":
        load(client, table.name, [path])
        assert sorted(table.items(), key=lambda one: int(one["p"]["N"])) == items


def test_a_data_file_that_an_editor_has_saved(client, table, tmp_path):
    (tmp_path / "a.json.gz").write_bytes(b"\xef\xbb\xbf" + GOOD.strip() + b"\r\n\r\n")
    load(client, table.name, [tmp_path / "a.json.gz"])
    assert table.items() == [item(p=1)]


@pytest.mark.parametrize("name, old, new, message", [
    ("manifest-summary.json", b"DYNAMODB_JSON", b"ION", "outputFormat is ION; make a full export"),
    ("manifest-summary.json", b"FULL", b"INCREMENTAL", "INCREMENTAL_EXPORT; make a full export"),
    ("manifest-summary.json", b": 2", b": 3", "manifest-files.json: 2 items, but .* 3; copy"),
    ("manifest-files.json", b"md5", b"sha", "manifest-files.json:1: .*md5Checksum"),
    ("manifest-files.json", b"1.json", b"2.json", "No such file.*2.json.gz"),
    ("data/1.json.gz", b"\x8b", b"", "1.json.gz: its MD5 checksum")])
def test_a_bad_export_writes_nothing(client, table, tmp_path, name, old, new, message):
    path = s3_export.write(tmp_path, [item(p=1)], [item(p=2)]) / name
    path.write_bytes(path.read_bytes().replace(old, new))
    with pytest.raises((Failure, FileNotFoundError), match=message):
        load(client, table.name, [tmp_path])
    assert table.items() == []


BAD_SECOND_LINES = {
    "bad JSON": GOOD + b'{"Item":',
    "too deep": GOOD + b"[" * 100000,
    "too long": GOOD + b"x" * (9 << 20),
    "no JSON object": GOOD + b"[]",
    "not UTF-8": GOOD + b'"\xe9"',
    "Amazon Ion": GOOD + b"$ion_1_0 {Item:{p:2.}}",
    "full export": GOOD + b'{"Keys": {}, "NewImage": {}}',
    "not base64": GOOD + b'{"Item": {"b": {"B": "?"}}}',
    "Item.p": GOOD + b'{"Item": {"p": 2}}',
    "ValidationException": GOOD + b'{"Item": {"p": {"S": "2"}}}',
    "bad gzip": gzip.compress(GOOD)[:-4]}


@pytest.mark.parametrize("message", BAD_SECOND_LINES)
def test_a_bad_line_is_named(client, table, tmp_path, message):
    (tmp_path / "data").write_bytes(BAD_SECOND_LINES[message])
    with pytest.raises(Failure, match=f"/data:2: .*{message}"):
        load(client, table.name, [tmp_path / "data"])


def test_a_wrong_table_or_folder(client, table, tmp_path):
    for bucket in "ab":
        s3_export.write(tmp_path / bucket, [item(p=1, s=1), item(p=1, s=2)])
    for name, folder, message in (("absent", "a", "no table absent; create it"),
                                  (table.name, "a", "2 items were written, but .* has 1"),
                                  (table.name, "", "name the folder of one")):
        with pytest.raises(Failure, match=message):
            load(client, name, [tmp_path / folder])


def test_the_endpoint_is_required(node):
    """Without any argument, so that the script has nothing to send if this rule breaks."""
    result = aws_clients.run(node.ports["client"], sys.executable, SCRIPT)
    assert result.returncode == 2 and "required: --endpoint-url" in result.stderr
