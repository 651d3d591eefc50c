"""The console's page in headless Chromium."""

import re
import signal

import pytest
from browser import Browser, is_installed
from console_api import wire
from kvcluster import HOST, kv, wait_until
from shards import Shards, slot_of
from users import add_user, cluster_with_users, ok

pytestmark = [
    pytest.mark.skipif(not is_installed(), reason="needs Chromium: deploy/deps --browser"),
    pytest.mark.cluster(options=["--console-edit"]),
]

MARKUP = b"<img src=x onerror=alert(1)><b>bold"


@pytest.fixture(scope="module")
def chromium():
    with Browser() as browser:
        yield browser


@pytest.fixture
def browser(chromium):
    chromium.look(1200, 900)
    yield chromium
    assert chromium.errors() == []


def url_of(node, path, host=HOST):
    return f"http://{host}:{node.ports['http']}{path}"


def put_all(node, keys):
    pairs = [kv.StringPair(key=key, value=b"v") for key in keys]
    ok(node.client().call(put_many=kv.PutMany(pairs=pairs)))


def show_keys(browser, node, prefix):
    browser.open(url_of(node, "/console/#keys"))
    browser.wait_for("#verdict", "voters")  # it moves the buttons
    browser.enter("#keys-prefix", prefix)


def show_key(browser, node, key):
    browser.open(url_of(node, f"/console/#keys?search={key}&key={key}"))
    browser.wait_for("#detail", "Versions")
    # In a narrow window these two move the buttons.
    browser.wait_for("#verdict", "voters")
    browser.wait_for("#tree", key)


def value_of(node, key):
    return node.client().get(key).get.kv.value


def call(browser, module, function, *arguments):
    script = """const [module, name, values] = arguments;
                return import(`/console/${module}.js`).then(it => it[name](...values))"""
    return browser.run(script, module, function, arguments)


def watch(browser, url, prefix):
    browser.open(url + "#watch")
    browser.enter("#watch-prefix", prefix)
    browser.wait_for("#watch-state", "Watching")


def test_charts_and_prefixes_follow_the_load(browser, node):
    client = node.client()
    browser.open(url_of(node, "/"))
    browser.wait_for("#members", "leader")
    assert [row.split("\t")[1] for row in browser.texts("#members tr")].count("follower") == 2

    def shows_load():
        ok(client.put(b"busy/a", b"1"))
        n_lines = len(browser.texts("path:not(.area)"))
        text = " ".join(browser.texts("figcaption, #prefixes"))
        pattern = r"requests [1-9].*revisions [1-9].*median [\d.]+ m?s.*p99 \d.*busy/"
        return n_lines >= 4 and re.search(pattern, text, re.S)

    wait_until(shows_load, "the load is shown")
    totals = r"Memory.*iB of .*iB.*Disk.*iB of .*iB.*Last backup\snever"
    assert re.search(totals, browser.texts("#totals")[0], re.S)
    loaded = browser.run("return performance.getEntriesByType('resource').map(entry => entry.name)")
    assert loaded and all(url.startswith(url_of(node, "/console/")) for url in loaded)


def test_the_tree_has_each_key_once(browser, node):
    names = [f"k{i:03}" for i in range(130)]
    put_all(node, [b"t/big/%d" % i for i in range(500)] + [b"t/big0", b"t/\xff\xfe:a"])
    put_all(node, [b"t/" + name.encode() for name in names])
    show_keys(browser, node, "t/")
    browser.click("Show more")
    expected = ["big/", "big0", *names, "\\xff\\xfe:"]
    wait_until(lambda: browser.texts("#tree .data") == expected, "the whole level")
    browser.click("\\xff\\xfe:")
    browser.click("a")
    browser.wait_for("#detail h2", "t/\\xff\\xfe:a")
    browser.enter("#keys-prefix", "t/\\xff")
    # The folder of the chosen key opens by itself.
    wait_until(lambda: browser.texts("#tree .data") == ["\\xfe:", "a"], "a prefix of bytes")


def test_the_tree_pages_through_the_longest_keys(browser, node):
    names = [f"{i:03}" for i in range(102)]
    names[99] = names[99].ljust(32776 - len("long/"), "k")
    put_all(node, [b"long/" + name.encode() for name in names])
    show_keys(browser, node, "long/")
    browser.click("Show more")
    wait_until(lambda: browser.texts("#tree .data") == names, "the whole level")


def test_each_type_shows_its_value(browser, node):
    client = node.client()
    ok(client.put(b"v/text", "größe".encode(), ttl_ms=10 * 3600_000))
    ok(client.put(b"v/empty", b""))
    ok(client.put(b"v/binary", b"\x00\xffAB"))
    ok(client.put(b"v/huge", "€".encode() * 300_000))
    ok(client.call(counter_set=kv.CounterSet(key=b"v/counter", value=2**63 - 1)))
    field = kv.HashField(name=b"f", value=b"x")
    ok(client.call(hash_set=kv.HashSet(key=b"v/hash", fields=[field])))
    ok(client.call(list_push=kv.ListPush(key=b"v/list", elements=[b"e"] * 1500)))
    ok(client.call(set_add=kv.SetAdd(key=b"v/set", members=[b"member"])))
    member = kv.ZSetMember(member=b"m", score=1.5)
    ok(client.call(zset_add=kv.ZSetAdd(key=b"v/zset", members=[member])))
    add = kv.StreamAdd(key=b"v/stream", id=kv.StreamId(ms=7), pairs=[b"a", b"1", b"b", b"2"])
    ok(client.call(stream_add=add))
    ok(client.call(group_set=kv.GroupSet(key=b"v/stream", group=b"packers")))
    show_keys(browser, node, "v/")
    for name, *texts in [
        ("text", "größe", "Expires in"),
        ("empty", "0 B"),
        ("binary", "00 ff 41 42"),
        ("huge", "€€€", "The first 16 KiB of 879 KiB."),
        ("counter", "9223372036854775807"),
        ("hash", "f\tx"),
        ("list", "The first 100 of 1,500."),
        ("set", "member"),
        ("zset", "m\t1.5"),
        ("stream", "packers\t0-0\t1\t0\t0", "7-0\ta = 1, b = 2"),
    ]:
        browser.click(name)
        for text in texts:
            browser.wait_for("#detail", text)


def test_a_pattern_finds_keys_and_the_address_links_to_them(browser, node):
    for start in range(0, 11000, 1000):
        put_all(node, [b"s:%05d" % i for i in range(start, start + 1000)])
    put_all(node, [b"s:\xff*&#+ %2F\\0777"])
    odd = "s:\\xff*&#+ %2F\\x5c0777"
    show_keys(browser, node, "s:*0777")
    browser.wait_for("#keys-state", "3 of 11,001 examined keys match.")
    browser.click(odd)
    browser.open(browser.run("return location.href"))
    browser.wait_for("#detail", "string")
    browser.wait_for("#tree [aria-current=true]", odd)
    assert browser.texts("#tree .data, #detail h2") == ["s:00777", "s:10777", odd, odd]
    browser.enter("#keys-prefix", "s:\\xff\\x2a*")
    browser.wait_for("#keys-state", "1 of 1 examined")
    browser.enter("#keys-prefix", "s:*55")
    browser.click("Show more")
    browser.wait_for("#keys-state", "110 of 11,001")


def test_json_is_formatted_without_a_change_of_its_tokens(browser, node):
    text = r'{"2":9007199254740993123,"1":[1.10,1e999,{ }],"1":"a\",{\u00e4"}'
    ok(node.client().put(b"json", text.encode()))
    show_key(browser, node, "json")
    assert browser.texts("#detail pre")[0].split("\n") == [
        "{", '  "2": 9007199254740993123,', '  "1": [', "    1.10,", "    1e999,", "    {}", "  ],",
        r'  "1": "a\",{\u00e4"', "}"]
    browser.click("As stored")
    assert browser.texts("#detail pre") == [text]
    for other in "[" * 60000 + "]" * 60000, '{"a":1', "12":
        assert call(browser, "json", "formatJson", other) is None


def test_each_past_version_is_a_difference(browser, node):
    for i in range(8):
        ok(node.client().put(b"past", b'{"a":%d,"same":0,"z":%d}' % (i, i)))
    show_key(browser, node, "past")
    browser.click("Older versions")
    browser.wait_for("#detail", "created")
    assert browser.texts("del") == [
        line for i in range(6, -1, -1) for line in (f'-   "a": {i},', f'-   "z": {i}')]
    assert browser.texts("ins")[:2] == ['+   "a": 7,', '+   "z": 7']
    assert re.fullmatch(r"created, 20\d\d-\d\d-\d\dT[\d:.]+Z", browser.texts(".version .quiet")[-1])
    for old, new in ("abcabba", "cbabac"), ("", "a"), ("aa", "a"), ("ab" * 1100, "bc" * 1100 + "d"):
        lines = call(browser, "versions", "diff", list(old), list(new))
        sides = ["".join(line for mark, line in lines if mark != other) for other in "+-"]
        assert sides == [old, new]


@pytest.mark.parametrize("old, added", [
    ("\ufeff\ngröße \\x41\n".encode(), b"\nX"),
    (b"a\r\nb\r\n", b"\r\nX"),
    (b"a\r\nb\nc\r\\x0a", b"\nX"),
    (bytes(range(256)), b"\nX"),
    (b'{"n":9007199254740993123}', b"\nX"),
    (b"long line " * 13000, b"\nX"),
], ids=["text", "crlf", "mixed", "binary", "json", "long"])
def test_an_edit_keeps_each_other_byte(browser, node, old, added):
    ok(node.client().put(b"edited", old))
    show_key(browser, node, "edited")
    browser.click("Edit")
    browser.append("textarea", "\nX")
    browser.click("Save")
    browser.wait_for("#detail pre", "X")
    assert value_of(node, b"edited") == old + added


def test_a_value_that_is_cut_cannot_be_edited(browser, node):
    ok(node.client().put(b"cut", b"x" * ((128 << 10) + 1)))
    show_key(browser, node, "cut")
    assert browser.texts("#detail button:disabled") == ["Edit"]


@pytest.mark.parametrize("width", [1200, 360])
def test_a_concurrent_change_is_shown_and_stays(browser, node, width):
    client = node.client()
    browser.look(width, 800)
    ok(client.put(b"raced", b"first"))
    show_key(browser, node, "raced")
    for begin, finish, theirs in ("Edit", "Save", "second"), ("Delete", "Delete this key", "third"):
        browser.click(begin)
        ok(client.put(b"raced", theirs.encode()))
        browser.click(finish)
        browser.wait_for(".outcome ins", theirs)
        assert value_of(node, b"raced") == theirs.encode()
        assert browser.run("return document.documentElement.scrollWidth") <= width
        browser.click("Cancel")
        browser.wait_for("#detail pre", theirs)
    browser.click("Delete")
    browser.click("Delete this key")
    browser.wait_for("#detail", "does not exist")
    assert client.get(b"raced").code == kv.NOT_FOUND
    assert browser.texts("del")[0] == "- third"


def test_a_watch_shows_changes_and_names_its_gaps(browser, node):
    client = node.client()
    watch(browser, url_of(node, "/console/"), "w/")
    for key in b"w/1", b"other", b"w/2":
        ok(client.put(key, b"new"))
    ok(client.call(delete=kv.Delete(keys=[b"w/1"])))
    browser.wait_for("#events", "delete")
    assert [row.split("\t")[1:] for row in browser.texts("#events tr")] == [
        ["delete", "w/1", ""], ["put", "w/2", "new"], ["put", "w/1", "new"]]
    put_all(node, [b"w/many/%d" % i for i in range(150)])
    browser.wait_for("#events", "50 more changes")
    browser.click("Stop")
    browser.wait_for("#watch-state", "Stopped")


def test_keys_and_values_never_become_markup(browser, node):
    watch(browser, url_of(node, "/console/"), "<")
    ok(node.client().put(MARKUP, MARKUP))
    browser.wait_for("#events", MARKUP.decode())
    browser.click("Keys")
    # The hidden watch has a link with the same text.
    browser.wait_for("#tree", MARKUP.decode())
    browser.click(MARKUP.decode())
    browser.wait_for("#detail pre", MARKUP.decode())
    assert browser.texts("img, b") == []
    with pytest.raises(AssertionError, match="TrustedHTML"):
        browser.run("document.body.innerHTML = '<b></b>'")
    browser.errors()


def test_a_narrow_window_does_not_scroll_sideways(browser, node):
    put_all(node, [b"n" * 500])
    browser.look(360, 700, "dark")
    fits = "return document.documentElement.scrollWidth <= 360"
    browser.open(url_of(node, "/console/"))
    browser.wait_for("#members", "leader")
    assert browser.run(fits)
    browser.click("Keys")
    browser.click("n" * 500)
    browser.wait_for("#detail", "string")
    assert browser.run(fits)


def test_another_site_gets_nothing(browser, node):
    browser.open(url_of(node, "/console/", "site.test"))
    browser.wait_for("body", "answers only to localhost")
    # A page of that site without a policy of its own.
    browser.open(url_of(node, "/livez", "site.test"))
    script = """return fetch(arguments[0], {headers: {"Kvd-Console": "1"}})
                    .then(answer => answer.status, () => 0)"""
    assert browser.run(script, "/console/api/keys") == 403
    assert browser.run(script, url_of(node, "/console/api/keys")) == 0
    revision = ok(node.client().put(b"site", b"old")).revision
    path = f"/console/api/edit?key={wire(b'site')}&revision={revision}"
    script = """const [url, mode] = arguments, headers = {"Kvd-Console": "1"};
                return fetch(url, {method: "POST", body: "new", headers, mode})
                    .then(answer => answer.status, () => 0)"""
    assert browser.run(script, path, "cors") == 403
    assert [browser.run(script, url_of(node, path), mode) for mode in ("cors", "no-cors")] == [0, 0]
    assert value_of(node, b"site") == b"old"
    # Only a page of the same origin could see whether its frame has loaded.
    browser.open(url_of(node, "/livez"))
    script = """const frame = Object.assign(document.createElement("iframe"), {src: arguments[0]});
                document.body.append(frame);
                return new Promise(done => frame.onload = () => done(!!frame.contentDocument))"""
    assert [browser.run(script, path) for path in ("/livez", "/console/")] == [True, False]
    browser.errors()


def test_a_user_sees_its_keys_until_the_right_is_revoked(browser, tmp_path):
    with cluster_with_users(tmp_path, 1) as cluster:
        node = cluster.nodes[1]
        admin = node.admin()
        add_user(admin, "ann", password=b"password-of-ann")
        for key in b"ann/a", b"secret":
            ok(admin.put(key, b"1"))
        watch(browser, url_of(node, "/console/", f"ann:password-of-ann@{HOST}"), "ann/")
        browser.wait_for("#node", "user ann")
        browser.click("Keys")
        wait_until(lambda: browser.texts("#tree .data") == ["ann/"], "the permitted keys")
        browser.click("ann/")
        browser.click("a")
        browser.wait_for("#detail", "--console-edit")
        assert browser.texts("#detail button:disabled") == ["Edit", "Delete"]
        browser.click("Cluster")
        browser.wait_for("#prefixes-note", "needs the right to read all keys")
        ok(admin.call(user_set=kv.UserSet(name="ann", grants=kv.GrantChange(clear_keys=True))))
        browser.wait_for("#watch-state", "The watch has ended")


def test_the_verdict_counts_the_voters_that_can_store(browser, node):
    up = {"role": "voter", "reachable": True}
    down = {**up, "reachable": False}
    browser.open(url_of(node, "/console/"))
    for status, members, headline in [
        ({}, [up], "One failure stops writes"),
        ({}, [up] * 4, "Healthy: writes continue if any one node fails"),
        ({}, [up] * 5, "Healthy: writes continue if any 2 nodes fail"),
        ({}, [up] * 4 + [down], "Degraded: writes still continue if any one node fails"),
        ({}, [up, up, down, {**up, "role": "standby"}], "One more failure"),
        ({}, [up, up, {**up, "report": {"state": "starting"}}], "One more failure"),
        ({}, [up, down, {**up, "report": {"state": "no-space"}}], "No quorum"),
        ({}, [up, up, {**down, "lag": 0}], "Healthy"),
        ({"warnings": ["the disk of node 3 is stalled"]}, [up, up, {**up, "node_id": "3"}],
         "One more failure"),
        ({"warnings": ["the disk of node 3 is stalled"]}, [up, down, {**up, "node_id": "3"}],
         "No quorum"),
        ({"leader_id": "0"}, [up] * 3, "No leader"),
        ({"warnings": ["the store is full, and refuses"]}, [up] * 3, "The store is full"),
    ]:
        status = {"leader_id": "1", "warnings": [], **status}
        assert call(browser, "verdict", "verdictOf", status, members)[1].startswith(headline)


def test_the_verdict_follows_the_loss_of_nodes(browser, cluster):
    """The last test of this cluster: it kills nodes."""
    leader = cluster.leader()
    node, other = cluster.followers()
    browser.open(url_of(node, "/console/"))
    browser.wait_for("main > p:first-of-type", "writes continue if any one node fails")
    other.signal(signal.SIGSTOP)
    ok(node.client().put(b"lag", b"1"))
    wait_until(lambda: re.search(r"silent\t[1-9]|down", browser.texts("#members")[0]), "a lag")
    browser.wait_for("#verdict", f"One more failure stops writes\nNode {other.number}")
    other.kill()
    leader.kill()
    browser.wait_for("#verdict", "No quorum")
    node.kill()
    browser.wait_for("#verdict", "the node does not answer")


def test_shards_and_a_move_are_shown(browser, tmp_path):
    with Shards(tmp_path, 2) as shards:
        node, here, there = shards[1].leader(), shards.key_on(1), shards.key_on(2)
        ok(node.put(here.encode()))
        move = shards.begin_move([slot_of(here)], 2)
        shards.tell()
        browser.open(url_of(node, "/console/"))
        browser.wait_for("#moves", "Moving 1 slot from shard 1 to shard 2: 0 of 1 keys.")
        assert [row.split("\t")[:5] for row in browser.texts("#shards tr")] == [
            ["1 here", shards[1].endpoints(), "1 of 1", "8,192", "1"],
            ["2", shards[2].endpoints(), "1 of 1", "8,192", "0"]]
        browser.click("Keys")
        browser.wait_for("#keys-scope", "slots that shard 1 serves")
        browser.wait_for("#tree", here)
        browser.enter("#keys-prefix", there)
        browser.wait_for("#tree", f"Slot {slot_of(there)} is on shard 2")
        watch(browser, url_of(node, "/console/"), "")
        move.finish()
        wait_until(lambda: ok(node.put(b"home/a")) and "home/a" in browser.texts("#events")[0],
                   "the watch goes on")
        browser.open(url_of(node, f"/console/#keys?key={here}"))
        browser.wait_for("#detail", "is on shard 2")
