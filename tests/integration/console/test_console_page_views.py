"""The console in Chromium: names of databases and tables, memory, leases and locks."""

import contextlib
import json
import subprocess

import pytest
from dynamo import Dynamo
from kvcluster import KVCTL, kv, wait_until
from shards import Shards
from test_console_page import MARKUP, browser, call, chromium, put_all, url_of, watch  # noqa: F401
from test_console_page import pytestmark as page_marks
from users import ok

pytestmark = [page_marks[0], pytest.mark.cluster(nodes=1, options=["--console-edit"], fresh=True)]

DB_1 = b"\xff\xffkvd\0d\1"
DB_10 = b"\xff\xffkvd\0d\n"


@pytest.fixture(params=[1200, 360])
def chrome(request, browser):  # noqa: F811
    browser.look(request.param, 800)
    yield browser
    assert browser.run("return document.documentElement.scrollWidth <= innerWidth")
    assert browser.texts("img, b") == []


def visit(chrome, node, view):
    chrome.open(url_of(node, f"/console/#{view}"))
    chrome.wait_for("#verdict", "One failure")  # it moves the links


def expect(chrome, selector, texts):
    wait_until(lambda: chrome.texts(selector) == texts, f"{texts} in {selector}")


def cells(chrome, selector):
    """Also those that a narrow window hides."""
    return chrome.run("""return [...document.querySelectorAll(arguments[0])].map(
        row => [...row.cells].map(cell => cell.textContent))""", selector)


# ---------------------------------------------------------------- names


def add_orders(node):
    """Returns the names of the table's keys. Many hashes of so many items have a separator."""
    with contextlib.closing(Dynamo(node.cluster.client_ports[node.number])) as db:
        table = db.create({"TableName": "orders"}, user="S", number="N")
        for i in range(60):
            table.put(user=f"ann/{i}", number=i)
    return {"definition", *(f'item "ann/{i}", {i}' for i in range(60))}


def test_databases_and_tables_appear_by_name(chrome, node):
    put_all(node, [b"plain", DB_1 + b"cart:1", DB_1 + b"cart:2", DB_10 + MARKUP])
    items = add_orders(node)
    visit(chrome, node, "keys")
    expect(chrome, "#tree .data", ["dynamodb/", "plain", "[db 1]", "[db 10]"])
    expect(chrome, "#keys-space option", ["All keys", "Database 1", "Database 10", "Table orders"])
    for text in "[db 1]", "cart:", "2":
        chrome.click(text)
    chrome.wait_for("#detail h2", "[db 1] cart:2")
    chrome.choose("Database 10")
    expect(chrome, "#tree .data", [MARKUP.decode()])
    chrome.choose("Table orders")
    wait_until(lambda: set(chrome.texts("#tree .data")) == items, "the items")
    chrome.enter("#keys-prefix", "*ann/42*")
    expect(chrome, "#tree .data", ['item "ann/42", 42'])
    chrome.click('item "ann/42", 42')
    chrome.open(chrome.run("return location.href"))
    chrome.wait_for("#detail h2", '[table orders] item "ann/42", 42')
    expect(chrome, "#keys-space :checked", ["Table orders"])
    chrome.wait_for("#verdict", "One failure")
    chrome.wait_for("#keys-state", "1 of 61")
    chrome.click("New key")
    chrome.wait_for("#keys-state", "with a DynamoDB client")
    assert "\\x" not in chrome.texts("main")[0]


def test_a_chosen_database_gets_the_new_key(chrome, node):
    put_all(node, [DB_1 + b"a"])
    watch(chrome, url_of(node, "/console/"), "")
    chrome.click("Keys")
    chrome.choose("Database 1")
    expect(chrome, "#tree .data", ["a"])
    chrome.click("New key")
    chrome.fill("[name=Key]", "b")
    chrome.click("Create")
    expect(chrome, "#tree .data", ["a", "b"])
    assert node.get(DB_1 + b"b").code == kv.OK
    chrome.click("Watch")
    chrome.wait_for("#events", "[db 1] b")
    chrome.click("Cluster")
    wait_until(lambda: node.put(DB_1 + b"c:1") and "[db 1] c:" in chrome.texts("#prefixes")[0],
               "the busiest prefix")


# ---------------------------------------------------------------- memory


def size_text(chrome, size):
    return call(chrome, "show", "sizeText", size)


def test_memory_is_summed_by_prefix_as_by_kvctl(chrome, node):
    put_all(node, [b"user:%d:name" % i for i in range(1200)])
    put_all(node, [b"user:7:" + MARKUP, b"user:7:" + b"k" * 30000, DB_1 + b"cart:1"])
    put_all(node, [b"small%d/a" % i for i in range(100)])
    ok(node.put(b"blob", bytes(1 << 20)))
    ok(node.put(DB_1 + b"cart:2", bytes(9000)))
    usage = json.loads(node.kvctl("usage", "-o", "json").stdout)
    visit(chrome, node, "memory")
    chrome.wait_for("#memory-state", f"{size_text(chrome, usage['bytes'])} in 1,305 keys.")
    rows = cells(chrome, "#memory-rows tr")
    assert [(row[0], row[4]) for row in rows[:3]] == [
        ("blob string", "1"), ("user:", "1,202"), ("[db 1]", "2")]
    assert rows[1][3] == size_text(chrome, usage["largest_prefixes"][0]["bytes"])
    assert (len(rows), rows[-1][0], rows[-1][4]) == (31, "others", "73")
    chrome.click("user:")
    chrome.wait_for("#memory-state", "1,202 keys.")
    chrome.click("7:")
    expect(chrome, "#memory-rows .data", ["k" * 120 + "…", MARKUP.decode(), "name"])
    assert chrome.texts("#memory-path") == ["All keys › user: › 7:"]
    chrome.run("for (const it of document.querySelectorAll('#memory-form button')) it.click()")
    chrome.wait_for("#memory-state", "Stopped after 0 B in 0 keys.")
    chrome.press("#memory-path a")
    chrome.wait_for("#memory-state", "1,305 keys.")
    for text, rows in ("[db 1]", ["cart:"]), ("cart:", ["2", "1"]):
        chrome.click(text)
        expect(chrome, "#memory-rows .data", rows)
    chrome.click("2")
    chrome.wait_for("#detail h2", "[db 1] cart:2")


def test_memory_covers_the_keys_of_a_shard(browser, tmp_path):  # noqa: F811
    with Shards(tmp_path, 2) as shards:
        node = shards[1].leader()
        stored = sum(node.put(b"k/%d" % i).code == kv.OK for i in range(40))
        browser.open(url_of(node, "/console/#memory"))
        browser.wait_for("#memory-state", f" in {stored} keys.")
        browser.wait_for("#memory-scope", "slots that shard 1 serves")


# ---------------------------------------------------------------- leases and locks


def enter_queue(node, key, lease_id, value=b""):
    ok(node.call(lease_grant=kv.LeaseGrant(lease_id=lease_id, ttl_ms=3600_000)))
    ok(node.put(key, value, lease_id=lease_id))


def states(chrome):
    return [row[:3] for row in cells(chrome, ".queue tbody tr")]


def test_locks_show_their_holders_and_waiters(chrome, node):
    words = [KVCTL, "-e", node.cluster.endpoints(), "lock", "--shared", "jobs"]
    with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as holder:
        try:
            token = holder.stdout.readline().split()[-1]
            enter_queue(node, b"jobs/r-%016x" % 900, 900, MARKUP)
            enter_queue(node, b"jobs/-1f", -31)
            enter_queue(node, b"jobs/r-%016x" % 800, 800, b"v" * 5000)
            enter_queue(node, b"jobs/42", 700)  # data: that is not its lease
            visit(chrome, node, "leases")
            chrome.wait_for("#locks h3", "jobs 2 holding, 2 waiting")
            first, *others = states(chrome)
            assert first[:2] == ["holds", "shared"] and first[2].endswith(f":{holder.pid}")
            assert cells(chrome, ".queue tbody tr")[0][3] == token
            assert others == [["holds", "shared", MARKUP.decode()], ["waits", "etcd", "–"],
                              ["waits", "shared", "v" * 256 + "… (4.9 KiB)"]]
        finally:
            holder.terminate()
    ok(node.call(lease_revoke=kv.LeaseRevoke(lease_id=900)))
    chrome.enter("#leases-search", "jobs")
    chrome.wait_for("#locks h3", "jobs 1 holding, 1 waiting")
    assert states(chrome)[0] == ["holds", "etcd", "–"]
    for mode, before, state in [("x", ["r"], "waits"), ("x", [None, "s"], "holds"),
                                ("etcd", [None], "waits"), ("s", ["x"], "holds"),
                                ("s", ["s"], "holds or waits")]:
        assert call(chrome, "leases", "stateOf", mode, before) == state


def test_leases_come_in_pages_with_their_keys(chrome, node):
    for i in range(1, 61):
        enter_queue(node, DB_1 + b"service/h%d" % i, i)
    for i in range(130):
        ok(node.put(b"many/%03d" % i + b"k" * 300, lease_id=55))
    visit(chrome, node, "leases")
    chrome.wait_for("#locks", "No lock belongs to these leases")
    rows = cells(chrome, "#leases tbody tr")
    assert len(rows) == 50 and rows[0] == ["1", "60 min", "59 min", "[db 1] service/h1"]
    chrome.click("Next leases")
    chrome.click("121 more")
    chrome.click("More keys")
    wait_until(lambda: len(chrome.texts("#leases div.data")) == 131, "all keys")
    chrome.click("[db 1] service/h55")
    chrome.wait_for("#detail", "Lease\n55")
    chrome.click("Leases")
    chrome.enter("#leases-search", "99")
    chrome.wait_for("#leases", "has ended, or never existed")
