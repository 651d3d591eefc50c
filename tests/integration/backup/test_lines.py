"""Export and import by lines: what comes back is what was there, and a cut file is known."""

import gzip
import json
import os

import pytest

from backups import run
from kvcluster import KVCTL, KVD, PATIENCE_S, WITH_REDIS, Cluster, kv

pytestmark = pytest.mark.cluster(nodes=1, options=[WITH_REDIS])


@pytest.fixture
def ctl(cluster):
    """kvctl on an empty store."""

    def call(*words, **options):
        return run(KVCTL, "-e", cluster.endpoints(), *words, **options)

    call("config", "set", "value-limit", "8MiB")
    call("-t", f"{PATIENCE_S}s", "del", "--all")
    yield call


def fill(cluster):
    client = cluster.leader().client(timeout_s=60)
    puts = {
        b"text": "grüße\n\"quoted\"".encode(),
        b"bytes": bytes(range(256)),
        b"$dollar": b"x",
        b"\xff\xfe": b"binary name",
        b"large text": "ü".encode() * 1_500_000,
        b"large bytes": os.urandom(2_500_000),
        b"empty": b"",
        b"a/b/c": b"path",
    }
    for key, value in puts.items():
        assert client.put(key, value).code == kv.OK
    assert client.call(counter_add=kv.CounterAdd(key=b"counter", delta=-5)).code == kv.OK
    fields = [kv.HashField(name=b"f%05d" % i, value=b"v" * 300) for i in range(6000)]
    assert client.call(hash_set=kv.HashSet(key=b"hash", fields=fields)).code == kv.OK
    elements = [b"%d" % i + b"." * 300 for i in range(6000)]
    assert client.call(list_push=kv.ListPush(key=b"list", elements=elements, end=1)).code == kv.OK
    assert client.call(set_add=kv.SetAdd(key=b"set", members=[b"a", b"\x00"])).code == kv.OK
    members = [kv.ZSetMember(member=b"m%d" % i, score=i / 3) for i in range(10)]
    assert client.call(zset_add=kv.ZSetAdd(key=b"zset", members=members)).code == kv.OK
    client.close()


def test_there_and_back(cluster, ctl, tmp_path):
    fill(cluster)
    whole = ctl("export", "--format", "json")[0]
    lines = ctl("export", "--lines")[0]
    parsed = [json.loads(line) for line in lines.splitlines()]
    assert parsed[0]["version"] == 1 and parsed[-1] == {"keys": 13}
    assert max(map(len, lines.splitlines())) < 3 << 20
    assert sum("more" in line for line in parsed) >= 5
    path = tmp_path / "all.lines"
    path.write_text(lines)
    ctl("del", "--all")
    assert ctl("import", "--lines", path)[0] == "13 keys: 13 created, 0 changed\n"
    assert ctl("export", "--format", "json")[0] == whole
    # The same once more, as after a failure.
    assert ctl("import", "--lines", path)[0] == "13 keys: 0 created, 0 changed\n"


def test_rate_limiters_stay_as_full_as_they_are(cluster, ctl, tmp_path):
    """With their state alone: the parameters come with each call."""
    limits = {
        "hour": (("--rate", "60/1h", "--burst", "60"), 45),
        "months": (("--rate", "1/30d", "--burst", "3"), 3),  # longer than the longest period
    }
    for key, (rate, taken) in limits.items():
        ctl("limit", key, *rate, "--permits", taken)
    client = cluster.leader().client()
    lease = client.call(lease_grant=kv.LeaseGrant(ttl_ms=60000)).lease_grant.lease_id
    ctl("limit", "leased", "--rate", "1/1h")
    assert client.call(expire=kv.Expire(key=b"leased", lease_id=lease)).code == kv.OK
    lines, errors = ctl("export", "--lines")
    assert "left out 1 rate limiters of leases" in errors
    found = {line["key"]: line["value"] for line in map(json.loads, lines.splitlines()[1:-1])}
    assert found.keys() == limits.keys()
    assert 44 * 60000 < found["hour"]["$limiter"] <= 45 * 60000
    path = tmp_path / "limits.lines"
    path.write_text(lines)
    ctl("del", "--all")
    assert ctl("import", "--lines", path)[0] == "2 keys: 2 created, 0 changed\n"
    assert ctl("import", "--lines", path)[0] == "2 keys: 0 created, 0 changed\n"
    # One more than is left; a minute for each permit is enough for this test to go on.
    assert "refused" in ctl("limit", "hour", *limits["hour"][0], "--permits", 17, code=2)[0]
    assert "allowed, 0 remaining" in ctl("limit", "hour", *limits["hour"][0], "--permits", 15)[0]
    assert "refused" in ctl("limit", "months", *limits["months"][0], code=2)[0]
    # The same of a backup, without a node.
    ctl("snapshot", "save", tmp_path / "b.snap")
    offline = run(KVD, "export", tmp_path / "b.snap")[0].splitlines()
    assert [json.loads(line)["key"] for line in offline[1:-1]] == ["hour", "months"]
    assert json.loads(offline[2])["value"]["$limiter"] > 80 * 86400000
    # Other files know no limiters.
    (tmp_path / "a.json").write_text('{"a": {"$limiter": 5}}')
    assert "is not a type" in ctl("import", tmp_path / "a.json", code=1)[1]


@pytest.mark.parametrize("kind", ["string", "list"])
def test_a_key_that_an_import_has_left_incomplete_is_named(ctl, cluster, tmp_path, kind):
    path = tmp_path / "large.lines"
    with cluster.leader().redis() as client:
        for _ in range(20):
            client.call("APPEND" if kind == "string" else "RPUSH", "from/k", os.urandom(1 << 20))
    path.write_text(ctl("export", "--lines")[0])
    words = "import", "--lines", "--if-absent", "--move", "from/=to/", path
    ctl("quota", "set", "to/", "--bytes", "5MiB")
    assert 'the key "to/k" may be incomplete: delete it first' in ctl(*words, code=5)[1]
    ctl("quota", "delete", "to/")
    assert 'kept "to/k", which is shorter than in the file' in ctl(*words)[1]
    ctl("del", "to/k")
    assert ctl(*words) == ("1 keys: 1 created, 0 changed\n", "")
    assert ctl(*words) == ("1 keys: 0 created, 0 changed\n", "")


def test_many_keys_and_options(ctl, tmp_path):
    path = tmp_path / "many.lines"
    keys = [{"key": f"app/{i}", "value": "v" * 100} for i in range(30000)]
    rows = [{"version": 1, "revision": 5}, *keys, {"keys": 30000}]
    path.write_text("\n".join(map(json.dumps, rows)) + "\n")
    ctl("put", "new/7", "mine")
    out, _ = ctl("import", "--lines", "--if-absent", "--move", "app/=new/", path)
    assert out == "30000 keys: 29999 created, 0 changed\n"
    assert ctl("get", "new/7")[0] == "mine\n"
    assert ctl("count", "--prefix", "app/")[0] == "0\n"
    out, _ = ctl("export", "--lines", "new/")
    assert json.loads(out.splitlines()[-1]) == {"keys": 30000}


@pytest.mark.parametrize(
    "text, why",
    [
        ('{"version":1}\n{"key":"a","value":"b"}\n', "last line must be"),
        ('{"version":1}\n{"key":"a","value":"b"}\n{"keys":2}\n', "keys are missing"),
        ('{"version":3}\n{"keys":0}\n', "newer kvctl"),
        ('{"a":"b"}\n{"keys":0}\n', "without --lines"),
        ('{"version":1}\n{"key":"a"}\n{"keys":1}\n', "expected"),
        ('{"version":1}\nnonsense\n{"keys":1}\n', "not a JSON object"),
        (
            '{"version":1}\n{"key":"a","value":"b","more":true}\n'
            '{"key":"c","value":"b"}\n{"keys":1}\n',
            "does not continue",
        ),
        ('{"version":1}\n{"key":"a","value":"b"}\n{"key":"a","value":"c"}\n{"keys":2}\n', "twice"),
        ('{"version":1}\n{"key":"a","value":{"$later":3}}\n{"keys":1}\n', "is not a type"),
        ('{"version":1}\n{"key":"a","value":{"$hash":3}}\n{"keys":1}\n', "$hash"),
    ],
)
def test_a_bad_file_changes_nothing(ctl, tmp_path, text, why):
    path = tmp_path / "bad.lines"
    path.write_text(text)
    _, error = ctl("import", "--lines", path, code=1)
    assert why in error
    assert ctl("count", "--all")[0] == "0\n"


@pytest.mark.parametrize("mark", ["\ufeff", ""])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_as_powershell_and_editors_save_it(ctl, tmp_path, encoding, mark):
    value = "\u010a\u0a05\u0100\u0a0a\U0001f642"  # in UTF-16 these have the byte of a newline
    text = f'{mark}{{"version":1}}\r\n\r\n{{"key":"a","value":"{value}"}}\r\n{{"keys":1}}\r\n\r\n'
    path = tmp_path / "saved.lines"
    path.write_bytes(text.encode(encoding))
    assert ctl("import", "--lines", path)[0] == "1 keys: 1 created, 0 changed\n"
    assert ctl("get", "a")[0] == value + "\n"
    path.write_bytes(text.partition('{"keys"')[0].encode(encoding))
    assert "not a complete output" in ctl("import", "--lines", path, code=1)[1]


@pytest.mark.parametrize("encoding, why", [("utf-16", "corrupt"), ("utf-8", "not UTF-8")])
def test_a_wrong_character_is_named(ctl, tmp_path, encoding, why):
    text = '{"version":1}\n{"key":"a","value":"\ud83d"}\n{"keys":1}\n'
    (tmp_path / "f").write_bytes(text.encode(encoding, "surrogatepass"))
    error = ctl("import", "--lines", tmp_path / "f", code=1)[1]
    assert "line 2: this" in error and why in error


def test_a_wrong_value_is_named_by_its_line(ctl, tmp_path):
    (tmp_path / "f").write_text('{"version":1}\n{"key":"a","value":"1"}\n\n'
                                '{"key":"z","value":{"$zset":{"m":"n/a"}}}\n{"keys":2}\n')
    assert "line 4: a score must be" in ctl("import", "--lines", tmp_path / "f", code=1)[1]


def test_a_compressed_file_is_named(ctl, tmp_path):
    (tmp_path / "f").write_bytes(gzip.compress(b'{"version":1}\n{"keys":0}\n'))
    assert "is compressed: unpack it" in ctl("import", "--lines", tmp_path / "f", code=1)[1]


def test_wrong_options(ctl, tmp_path):
    assert "--if-absent and --move" in ctl("import", "--lines", "--diff", "x", code=1)[1]
    assert "A=B" in ctl("import", "--lines", "--move", "a", "x", code=1)[1]
    assert "no such file" in ctl("import", "--lines", tmp_path / "x", code=6)[1].lower()


def test_of_a_backup_and_of_a_stopped_node(cluster, ctl, tmp_path):
    fill(cluster)
    whole = ctl("export", "--format", "json")[0]
    backup = tmp_path / "all.snap"
    ctl("snapshot", "save", backup)
    _, error = run(KVD, "export", cluster.nodes[1].directory, code=3)
    assert "in use" in error
    (tmp_path / "all.lines").write_text(run(KVD, "export", backup)[0])
    ctl("del", "--all")
    assert ctl("import", "--lines", tmp_path / "all.lines")[0] == "13 keys: 13 created, 0 changed\n"
    assert ctl("export", "--format", "json")[0] == whole
    assert run(KVD, "export", backup, "--prefix", "large")[0].splitlines()[-1] == '{"keys":2}'
    run(KVD, "export", code=1)
    run(KVD, "export", tmp_path / "none", code=2)


def test_the_export_of_a_backup_escapes_control_characters(ctl, tmp_path):
    odd = "\x1b\x7f\x9b\u202e"
    ctl("put", odd, odd + "é")
    ctl("snapshot", "save", tmp_path / "b.snap")
    line = run(KVD, "export", tmp_path / "b.snap")[0].splitlines()[1]
    assert not set(line) & set(odd)
    assert json.loads(line) == {"key": odd, "value": {"$string": odd + "é"}}


def test_the_directory_of_a_stopped_node(tmp_path):
    with Cluster(tmp_path, nodes=1) as other:
        client = other.leader().client()
        for number in range(50):
            assert client.put(b"key-%02d" % number, b"%d" % number).code == kv.OK
        client.close()
        assert other.nodes[1].terminate() == 0
        lines = run(KVD, "export", other.nodes[1].directory)[0].splitlines()
        assert json.loads(lines[8]) == {"key": "key-07", "value": {"$string": "7"}}
        assert lines[-1] == '{"keys":50}'
        other.nodes[1].start()
        other.wait_serving()


def test_streams_of_a_backup(cluster, ctl, tmp_path):
    """The entries fill several lines, and the pending entries of a group several pieces."""
    client = cluster.leader().client(timeout_s=60)
    ids = [kv.StreamId(ms=i, sequence=2**64 - 1) for i in range(1, 1501)]
    group = kv.StreamGroup(
        name=b"\xff",
        last_id=ids[-1],
        entries_read=-1,
        consumers=[kv.StreamConsumer(name=b"", seen_ms=7, active_ms=-1)],
        pending=[kv.StreamPending(id=one, delivered_ms=5, deliveries=3) for one in ids],
    )
    content = kv.StreamContent(
        last_id=kv.StreamId(ms=2000),
        max_deleted_id=kv.StreamId(ms=1999),
        entries_added=1600,
        entries=[kv.StreamEntry(id=one, pairs=[b"\x00", b"v" * 700]) for one in ids],
        groups=[kv.StreamGroup(name=b"idle", last_id=ids[0], entries_read=1), group],
    )
    nothing = kv.StreamContent(last_id=ids[0], max_deleted_id=ids[0], entries_added=1)
    streams = {b"full": content, b"empty": nothing}
    for key, one in streams.items():
        assert client.call(stream_load=kv.StreamLoad(key=key, content=one)).code == kv.OK
    ctl("snapshot", "save", tmp_path / "all.snap")
    (tmp_path / "all.lines").write_text(run(KVD, "export", tmp_path / "all.snap")[0])
    ctl("del", "--all")
    ctl("import", "--lines", tmp_path / "all.lines")
    for key, one in streams.items():
        assert client.call(stream_dump=kv.StreamDump(key=key)).stream_dump.content == one
    client.close()
