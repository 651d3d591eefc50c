"""The guide's steps that bring a table back from an export, and that free its closed streams."""

import time

import pytest

from dynamo import Dynamo, item
from dynamo_cases import delete_table, set_ttl, stored
from dynamo_streams import WITHOUT_STREAM, Stream, changes, with_stream

pytestmark = pytest.mark.cluster(nodes=1)


def kvctl(node, *words):
    result = node.kvctl(*words)
    assert result.returncode == 0, result.stderr
    return result.stdout


def test_an_imported_table_gets_its_times_back(node, tmp_path):
    table, file = node.connect(Dynamo).create(), tmp_path / "lines"
    set_ttl(table, True)
    table.put(p="a", ends=int(time.time()) + 3600)
    ends_ms = stored(table, "i")[0].expires_at_ms
    lines = kvctl(node, "export", "--lines", f"dynamodb/{table.name}/")
    file.write_text(lines.replace('"$ttl_ms": ', '"$ttl_ms": 1'))  # as if exported hours ago
    delete_table(table)
    kvctl(node, "import", "--lines", file)
    assert stored(table, "i")[0].expires_at_ms > ends_ms + 3600_000
    set_ttl(table, False)
    set_ttl(table, True)
    assert stored(table, "i")[0].expires_at_ms == pytest.approx(ends_ms, abs=5000)


def test_an_imported_table_gets_a_new_stream(node, tmp_path):
    table, file = node.connect(Dynamo).create(with_stream()), tmp_path / "lines"
    table.put(p="kept")
    file.write_text(kvctl(node, "export", "--lines", f"dynamodb/{table.name}/"))
    table.put(p="lost")
    old = Stream.of(table)
    delete_table(table)
    kvctl(node, "import", "--lines", file)
    table.call("UpdateTable", **WITHOUT_STREAM)
    assert table.items() == [item(p="kept")] and old.describe()["StreamStatus"] == "DISABLED"
    kvctl(node, "del", "--prefix", f"dynamodb/{table.name}/s")
    old.refuses("ResourceNotFoundException", "DescribeStream", StreamArn=old.arn)
    table.call("UpdateTable", **with_stream())
    table.put(p="new")
    assert changes(Stream.of(table).records()) == [("INSERT", None, item(p="new"))]
