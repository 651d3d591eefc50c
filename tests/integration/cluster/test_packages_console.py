"""The console's page in headless Chromium."""

import re

import pytest
from browser import Browser, is_installed
from kvcluster import HOST, kv, wait_until
from users import add_user, cluster_with_users, ok

pytestmark = pytest.mark.skipif(not is_installed(), reason="needs Chromium: deploy/deps --browser")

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
    browser.enter("#keys-prefix", prefix)


def watch(browser, url, prefix):
    browser.open(url + "#watch")
    browser.enter("#watch-prefix", prefix)
    browser.wait_for("#watch-state", "Watching")


def test_charts_and_prefixes_follow_the_load(browser, node):
    client = node.client()
    browser.open(url_of(node, "/"))
    browser.wait_for("#members", "leader")
    assert [row.split("\t")[2] for row in browser.texts("#members tr")].count("follower") == 2

    def shows_load():
        ok(client.put(b"busy/a", b"1"))
        n_lines = len(browser.texts("path[d*=L]"))
        text = " ".join(browser.texts("figcaption, #prefixes"))
        pattern = r"per second [1-9].*median < [\d.]+ ms.*p99 <.*busy/"
        return n_lines == 3 and re.search(pattern, text, re.S)

    wait_until(shows_load, "the load is shown")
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
    wait_until(lambda: browser.texts("#tree .data") == ["\\xfe:"], "a prefix of bytes")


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
        browser.click("Cluster")
        browser.wait_for("#prefixes-note", "needs the right to read all keys")
        ok(admin.call(user_set=kv.UserSet(name="ann", grants=kv.GrantChange(clear_keys=True))))
        browser.wait_for("#watch-state", "The watch has ended")


def test_lost_nodes_are_shown(browser, cluster, node):
    """The last test of this cluster: it kills nodes."""
    browser.open(url_of(node, "/console/"))
    cluster.followers()[0].kill()
    ok(node.client().put(b"lag", b"1"))
    wait_until(lambda: re.search(r"down\t[1-9]", browser.texts("#members")[0]), "a member with lag")
    node.kill()
    browser.wait_for("#problem", "the node does not answer")
