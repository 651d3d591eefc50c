"""`kvctl usage` against the sizes of single keys, and against the bytes that a quota counts."""

import collections
import json
import subprocess
import threading

import pytest

from kvcluster import KVCTL, PATIENCE_S, Client, kv, wait_until
from kvctl_process import run


@pytest.fixture(autouse=True)
def empty(endpoints):
    run(endpoints, "del", "--all")


def usage(endpoints, *words):
    return json.loads(run(endpoints, "usage", "--json", *words))


def prefixes(report):
    return {row["prefix"]: row["keys"] for row in report["largest_prefixes"]}


def test_each_type_has_its_size(endpoints):
    assert run(endpoints, "usage") == "0 B in 0 keys\n"
    many = " ".join(map(str, range(4000)))
    run(endpoints, "quota", "set", "t/", "--keys", "100")
    run(endpoints, "pipe", stdin=f"put t/a x\nincr t/b\nhset t/c {many}\nrpush t/d {many}\n"
        f"sadd t/e 1 2\nzadd t/f {many}\nxadd t/g f v\nlimit t/h --rate 1/h\n")
    report = usage(endpoints)
    sizes = {f"t/{name}": int(run(endpoints, "size", f"t/{name}")) for name in "abcdefgh"}
    assert [(row["key"], row["bytes"]) for row in report["largest_keys"]] == \
        sorted(sizes.items(), key=lambda item: -item[1])
    assert {row["type"]: row["bytes"] for row in report["types"]} == \
        {run(endpoints, "type", key).strip(): size for key, size in sizes.items()}
    assert [row["elements"] for row in report["largest_keys"] if row["key"] == "t/d"] == [4000]
    assert f" {report['bytes']} bytes" in run(endpoints, "quota", "list")


def test_sums_are_exact_across_pages(endpoints, r):
    values = {f"p{r.randrange(300)}:{i}": "x" * r.randrange(1, 200) for i in range(5000)}
    run(endpoints, "pipe", stdin="".join(f"put {key} {value}\n" for key, value in values.items()))
    key, value = next(iter(values.items()))
    overhead = int(run(endpoints, "size", key)) - len(key + value)
    sums = collections.Counter()
    for key, value in sorted(values.items()):
        sums[key.split(":")[0] + ":"] += overhead + len(key + value)
    report = usage(endpoints, "--limit", "25")
    assert (report["keys"], report["bytes"]) == (5000, sum(sums.values()))
    assert [(row["prefix"], row["bytes"]) for row in report["largest_prefixes"]] == \
        sums.most_common(25)
    before = run(endpoints, "-o", "value", "config", "set", "work-limit", "100").strip()
    limited = usage(endpoints, "--limit", "25")
    run(endpoints, "config", "set", "work-limit", before)
    assert limited == report


def test_names(endpoints, server):
    for key in (b"/reg/pods/a", b"/reg/pods/b", b"/reg/x", b"plain", b"a\x1b\t\n.b",
                b"\xff\xffkvd\0d\3cart:1"):
        Client(server.client_port).put(key, b"x")
    assert prefixes(usage(endpoints, "/")) == {"/reg/": 3}
    assert prefixes(usage(endpoints, "--prefix", "/reg/")) == {"/reg/pods/": 2}
    text = run(endpoints, "usage")
    for row in "3  /reg/\n", "1  (db 3) cart:\n", "1  a\\x1b\\t\\n.\n", "string  plain\n":
        assert row in text
    for limit in "0", "1001":
        run(endpoints, "usage", "--limit", limit, code=1)


def test_keys_are_deleted_meanwhile(endpoints, server):
    Client(server.client_port).put(b"kept/a", b"x")
    done = threading.Event()

    def churn():
        client = Client(server.client_port)
        while not done.is_set():
            client.put(b"gone/a", b"x")
            client.call(delete=kv.Delete(keys=[b"gone/a"]))

    thread = threading.Thread(target=churn)
    thread.start()
    try:
        wait_until(lambda: usage(endpoints)["keys"] == 2, "the writer runs")
        assert all(prefixes(usage(endpoints))["kept/"] == 1 for _ in range(30))
    finally:
        done.set()
        thread.join()


@pytest.mark.cluster(nodes=1, fresh=True)
def test_the_local_administrator_spends_no_rate(node):
    run(node.endpoint(), "pipe", stdin="".join(f"put slow/{i} x\n" for i in range(600)))
    run(node.endpoint(), "quota", "set", "slow/", "--requests-per-s", "1")
    text = subprocess.check_output([KVCTL, "--local", node.directory, "usage"], timeout=PATIENCE_S)
    assert b" in 600 keys" in text and node.get(b"slow/0").code == kv.OK
