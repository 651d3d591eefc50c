"""Stream keys in the Python client and in kvctl, and their page of the guide, against one node."""

import asyncio
import json
import math
import os
import re
import subprocess
import sys

import pytest

from kvcluster import KVCTL, KVD, PATIENCE_S, ROOT, run_kvctl, wait_until
from kvctl_process import Staying, run
from pythoncase import PROJECT, kvd

from kvd import XId, scan
from kvd import kv_pb2 as pb

PAGE = (ROOT / "docs" / "guide" / "streams.md").read_text()
LAST = XId(2**64 - 1, 2**64 - 1)
pytestmark = pytest.mark.cluster(nodes=1)


def blocks(language):
    return "".join(re.findall(rf"^```{language}\n(.*?)^```$", PAGE, re.MULTILINE | re.DOTALL))


@pytest.fixture
def client(cluster):
    with kvd.Client(cluster.endpoints(), timeout=PATIENCE_S) as client:
        client.delete(kvd.prefix(""))
        yield client


@pytest.fixture
def kvctl(cluster, client):
    return lambda line, **options: run(cluster.endpoints(), *line.split(), **options)


def ids(entries):
    return [entry.id.ms for entry in entries]


def dump(client, key):
    return list(client.xdump(key))


def make_busy_stream(client, key):
    """It has a hole, bytes that are no text, two groups, and a pending entry that is deleted."""
    for ms in range(1, 6):
        client.xadd(key, [("a", b"\xff%d" % ms), ("a", ""), ("$x", "007")], id=ms)
    client.xgroup_create(key, b"\0g")
    client.xgroup_create(key, "idle", after=None)
    client.xreadgroup(b"\0g", "ada", key, limit=2)
    client.xreadgroup(b"\0g", "", key, limit=1)
    client.xdel(key, 2)


# ---------------------------------------------------------------- Python


def test_entries(client, monkeypatch):
    monkeypatch.setattr(scan, "PAGE_ITEMS", 2)
    with client.watch("s") as watch:
        assert client.xadd("s", [("a", "1"), ("a", "2")], id="1-5") == XId(1, 5)
        [added] = next(iter(watch)).added
        assert client.xdel("s", added.id, 9) == 1
        assert next(iter(watch)).removed_ids == (XId(1, 5),)
    assert (added.pairs, added.fields) == ([(b"a", b"1"), (b"a", b"2")], {b"a": b"2"})
    for ms in range(2, 8):
        client.xadd("s", {"n": str(ms)}, id=ms, max_length=5)
    assert (client.xlen("s"), client.type_of("s")) == (5, kvd.Type.STREAM)
    assert ids(client.xrange("s")) == [3, 4, 5, 6, 7]
    assert ids(client.xrange("s", 4, 7, descending=True, limit=3)) == [7, 6, 5]
    assert ids(client.xread({"s": "5-0", "none": 0})) == [6, 7]
    assert client.xread({"s": None}, block=0.01) == [] and client.xtrim("s", min_id=5) == 2
    with pytest.raises(kvd.ConditionFailed):
        client.xadd("s", {"n": "old"}, id=7)
    with pytest.raises(ValueError, match="no id"):
        client.xdel("s", "-1")
    client.xsetid("s", XId(LAST.ms, LAST.sequence - 1))
    assert client.xadd("s", {"n": "last"}) == LAST
    assert ids(client.xrange("s")) == [5, 6, 7, LAST.ms]


def test_groups(client, monkeypatch):
    monkeypatch.setattr(scan, "PAGE_ITEMS", 2)
    make_busy_stream(client, "s")
    group = b"\0g"
    assert not client.xgroup_create("s", group)
    again = client.xreadgroup(group, "ada", "s", pending_after=0)
    assert [(entry.key, entry.deleted) for entry in again] == [(b"s", False), (b"s", True)]
    assert [(one.id.ms, one.consumer) for one in client.xpending("s", group)] == \
        [(1, b"ada"), (2, b"ada"), (3, b"")]
    assert ids(client.xpending("s", group, consumer="")) == [3]
    assert client.xclaim("s", group, "bob", 1, min_idle=3600).entries == []
    claimed = client.xautoclaim("s", group, "bob", min_idle=0, limit=2)
    assert (ids(claimed.entries), claimed.deleted, claimed.next) == ([1], [XId(2, 0)], XId(3, 0))
    assert client.xack("s", group, 1, 1, 4) == 1 and client.xgroup_delconsumer("s", group, "") == 1
    assert [one.name for one in client.xinfo("s", group).groups[0].consumers] == [b"ada", b"bob"]
    client.xgroup_setid("s", group, 4)
    assert ids(client.xreadgroup(group, "bob", "s", no_ack=True)) == [5]
    assert list(client.xpending("s", group)) == []
    assert client.xgroup_destroy("s", group) and not client.xgroup_destroy("s", group)
    with pytest.raises(kvd.NotFound):
        client.xreadgroup(group, "bob", "s", block=math.inf)


def test_reads_that_wait(cluster, client):
    async def main():
        async with kvd.AsyncClient(cluster.endpoints(), timeout=PATIENCE_S) as other:
            reads = [asyncio.create_task(other.xread({"s": 0}, block=math.inf)),
                     asyncio.create_task(other.xreadgroup("g", "c", "s", block=math.inf))]
            await other.xadd("s", {"a": "b"}, id=1)
            return await asyncio.wait_for(asyncio.gather(*reads), PATIENCE_S)

    client.xgroup_create("s", "g", create_stream=True)
    assert [ids(entries) for entries in asyncio.run(main())] == [[1], [1]]


def test_a_copy_in_pieces_is_exact(client, monkeypatch):
    monkeypatch.setattr(scan, "PAGE_ITEMS", 2)
    make_busy_stream(client, "s")
    client.put("copy", "text")
    pieces = dump(client, "s")
    for piece in pieces:
        client.xload("copy", piece, replace=piece is pieces[0])
    assert len(pieces) > 3 and dump(client, "copy") == pieces


# ---------------------------------------------------------------- kvctl


def test_the_guide(cluster, client, tmp_path):
    environment = {**os.environ, "PATH": f"{os.path.dirname(KVCTL)}:{os.environ['PATH']}",
                   "KVCTL_ENDPOINTS": cluster.endpoints(), "PYTHONPATH": str(PROJECT)}

    def output_of(*command):
        result = subprocess.run(command, cwd=tmp_path, env=environment, text=True,
                                capture_output=True, timeout=3 * PATIENCE_S)
        assert result.returncode == 0, result.stderr
        return result.stdout

    assert "\titem=lamp\tcount=1\n" in output_of("bash", "-exc", blocks("sh"))
    worker = f"endpoints = {cluster.endpoints()!r}\n{blocks('python')}"
    assert output_of(sys.executable, "-B", "-c", worker) == "3\n"
    assert [group.pending_count for group in client.xinfo("orders").groups] == [0, 0]
    (tmp_path / "own.yaml").write_text(blocks("yaml"))
    output_of("kvctl", "import", "own.yaml")
    [entry] = client.xreadgroup("packers", "ada", "orders")
    assert (entry.id, entry.fields) == (XId(1, 0), {b"item": b"book", b"count": b"2"})


def test_follow_and_watch(cluster, client, tmp_path):
    client.xadd("a", {"n": "1"}, id=1)
    first = client.entry("a").mod_revision

    def staying(line):
        return Staying(cluster.endpoints(), tmp_path, *line.split())

    with staying("xread a b --after 0 --follow") as all, staying(f"watch a --rev {first}") as watch:
        all.wait_lines(1)
        client.xadd("b", {"n": "x\ty"}, id=1)
        all.wait_lines(2)
        client.xadd("a", {"n": "3"}, id=3, max_length=1)
        assert all.wait_lines(3) == ["a\t1-0\tn=1", "b\t1-0\tn=x\\ty", "a\t3-0\tn=3"]
        assert watch.wait_lines(2)[1].endswith("\tput\ta\t(stream of 1) +3-0 n=3 -1-0")
        assert all.end() == 130
    with staying("xread a --follow --count 1 --json") as new:
        wait_until(lambda: client.xadd("a", {"n": "new"}) and new.lines(), "it prints a new entry")
        assert new.wait() == 0
        assert [json.loads(line)["fields"] for line in new.lines()] == \
            [[{"name": "n", "value": "new"}]]


@pytest.mark.parametrize("form", ["--format yaml", "--format json", "--lines"])
def test_export_and_import_keep_groups(client, kvctl, form):
    make_busy_stream(client, "s")
    client.xgroup_create("s-empty", "g", create_stream=True)
    before = [dump(client, key) for key in ("s", "s-empty")]
    text = kvctl(f"export {form}")
    client.delete("s-empty")
    client.xadd("s", {"later": ""})
    kvctl(f"import - {form}", stdin=text)
    assert [dump(client, key) for key in ("s", "s-empty")] == before
    revision = client.entry("s").mod_revision
    kvctl(f"import - {form}", stdin=text)
    assert client.entry("s").mod_revision == revision


def test_a_large_stream_goes_in_pages_and_pieces(client, kvctl):
    n = 12000
    entries = [pb.StreamEntry(id=pb.StreamId(ms=i + 1), pairs=[b"n", b"%100d" % i])
               for i in range(n)]
    client.xload("s", pb.StreamContent(last_id=entries[-1].id, entries_added=n, entries=entries))
    client.xgroup_create("s", "g")
    client.xreadgroup("g", "c", "s")
    before = dump(client, "s")
    client.config_set("work-limit", 10000)
    try:
        assert kvctl("xrange s --desc -o value").split() == [str(i) for i in range(n)][::-1]
        text = kvctl("export --lines")
    finally:
        client.config_set("work-limit", 100000)
    client.xack("s", "g", 1)
    kvctl("import - --lines", stdin=text)
    assert text.count('"more":true') > 1 and dump(client, "s") == before


@pytest.mark.parametrize("records, error", [
    ("[{id: x, pairs: [a, b]}]", "expected an id"), ("[{id: 1, pairs: [a]}]", "pairs must be"),
    ("[{id: 1}]", 'lacks "pairs"'), ("[{id: 1, pairs: [a, b], more: 1}]", "a member too many"),
    ("[{id: 1, pairs: [a, b]}, {id: 1, pairs: [a, c]}]", "two different records"),
    ("[{group: g, consumer: c, seen_ms: 1, active_ms: 1}]", "no record of its own"),
    ("[7]", "lacks"), ("{}", "must be a sequence")])
def test_a_wrong_file_changes_nothing(cluster, client, records, error):
    result = run_kvctl(cluster.endpoints(), "import", "-", "--format", "yaml",
                       stdin=f"a: 1\ns: !stream {records}\n")
    assert result.returncode == 1 and "line 2" in result.stderr and error in result.stderr
    assert client.count(kvd.prefix("")) == 0


def test_an_offline_export_is_imported(client, kvctl, tmp_path):
    make_busy_stream(client, "s")
    before = dump(client, "s")
    kvctl(f"snapshot save {tmp_path}/backup")
    text = subprocess.run([KVD, "export", tmp_path / "backup"], check=True, text=True,
                          capture_output=True).stdout
    client.delete("s")
    kvctl("import - --lines", stdin=text)
    assert dump(client, "s") == before
