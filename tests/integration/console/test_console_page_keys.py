"""The console in Chromium: new keys, the elements of collections, and their pages."""

import random
import urllib.parse

import pytest
from console_data import FILL, fill
from kvcluster import kv, wait_until
from test_console_page import MARKUP, browser, chromium, url_of  # noqa: F401
from test_console_page import pytestmark as page_marks
from users import ok

pytestmark = [page_marks[0], pytest.mark.cluster(nodes=1, options=["--console-edit"])]

BINARY = bytes(range(256))
WIDTHS = pytest.mark.parametrize("width", [1200, 360])


@pytest.fixture
def page(browser, node):  # noqa: F811
    return Page(browser, node)


class Page:
    """The view Keys."""

    def __init__(self, chrome, node):
        self.browser, self.node = chrome, node

    def show(self, key, width=1200):
        self.browser.look(width, 800)
        name = urllib.parse.quote(key)
        self.browser.open(url_of(self.node, f"/console/#keys?search={name}&key={name}"))
        # In a narrow window the first two move the buttons.
        self.browser.wait_for("#verdict", "One failure")
        self.browser.wait_for("#tree", key)
        self.browser.wait_for("#elements", "")

    def rows(self):
        return self.browser.run("""return [...document.querySelectorAll("#elements tbody tr")].map(
            row => [...row.querySelectorAll(".data")].map(cell => cell.textContent))""")

    def after(self, action):
        """Waits until the action has caused a new drawing of the key."""
        self.browser.run("document.querySelector('#detail h2').id = 'old'")
        action()
        wait_until(lambda: not self.browser.texts("#old"), "the key is drawn again")

    def go(self, text):
        self.after(lambda: self.browser.click(text))

    def begin(self, index, text):
        """Opens the form of a row."""
        which = "first" if text == "Edit" else "last"
        self.browser.press(f"#elements tr:nth-child({index + 1}) button:{which}-child")
        self.browser.wait_for(".form", text)

    def type(self, **fields):
        for name, text in fields.items():
            self.browser.fill(f"#detail [name={name}]", text)

    def fits(self):
        return self.browser.run("return document.documentElement.scrollWidth <= innerWidth")

    def content(self, key):
        return ok(self.node.call(dump=kv.Dump(key=key.encode()))).dump


def hash_of(content):
    return {field.name: field.value for field in content.fields}


def set_fields(node, key, fields, **more):
    fields = [kv.HashField(name=name, value=value, **more) for name, value in fields.items()]
    ok(node.call(hash_set=kv.HashSet(key=key, fields=fields)))


def push(node, key, elements):
    ok(node.call(list_push=kv.ListPush(key=key, end=kv.LIST_RIGHT, elements=elements)))


# ---------------------------------------------------------------- changes


@WIDTHS
def test_a_key_of_each_type_is_created(page, width):
    page.browser.look(width, 800)
    page.browser.open(url_of(page.node, f"/console/#keys?search=new{width}/"))
    page.browser.wait_for("#verdict", "One failure")
    page.browser.wait_for("#tree", "No key begins")
    for kind, fields, is_right in [
        ("string", {"Value": "größe\n"}, lambda it: it.value == "größe\n".encode()),
        ("json", {"Value": '{"a": 1}'}, lambda it: it.is_json and it.value == b'{"a":1}'),
        ("counter", {"Value": "-7"}, lambda it: it.value == b"-7"),
        ("hash", {"Field": "f\\xff", "Value": "v"}, lambda it: hash_of(it) == {b"f\xff": b"v"}),
        ("list", {"Element": "e"}, lambda it: (it.type, it.elements) == (kv.TYPE_LIST, [b"e"])),
        ("set", {"Member": "m"}, lambda it: (it.type, it.elements) == (kv.TYPE_SET, [b"m"])),
        ("zset", {"Member": "m", "Score": "1.5"}, lambda it: it.members[0].score == 1.5),
        ("stream", {"Field": "f", "Value": "v"},
         lambda it: it.stream.entries[0].pairs == [b"f", b"v"]),
    ]:
        page.browser.click("New key")
        page.browser.append("[name=Key]", kind)
        page.browser.choose(kind)
        page.type(**fields)
        assert page.fits()
        page.browser.click("Create")
        page.browser.wait_for("#detail h2", f"new{width}/{kind}")
        page.browser.wait_for("#tree [aria-current=true]", kind)
        assert is_right(page.content(f"new{width}/{kind}"))
    page.browser.click("New key")
    page.browser.append("[name=Key]", "set")
    page.type(Value="draft")
    page.browser.click("Create")
    page.browser.wait_for(".outcome", "This key exists already")
    assert page.content(f"new{width}/set").elements == [b"m"]
    page.browser.append("[name=Key]", "2")
    page.go("Create")
    assert page.content(f"new{width}/set2").value == b"draft"


@WIDTHS
def test_fields_are_added_edited_and_deleted(page, width):
    key = f"hash{width}"
    old = {b"\x00\xff" * 300: BINARY * 100, MARKUP: MARKUP, b"crlf": b"a\r\nb"}
    set_fields(page.node, key.encode(), old, ttl_ms=3600_000)
    page.show(key, width)
    for index in 0, 2:
        page.begin(index, "Edit")
        assert page.fits()
        page.browser.append("textarea", "\nX")
        page.go("Save")
    new = {**old, b"\x00\xff" * 300: BINARY * 100 + b"\nX", b"crlf": b"a\r\nb\r\nX"}
    assert hash_of(page.content(key)) == new
    assert all(field.until_ms for field in page.content(key).fields)
    assert page.browser.texts("img, b") == []
    page.browser.click("Add field")
    page.type(Field="crlf", Value="other")
    page.browser.click("Save")
    page.browser.wait_for(".outcome", "exists already")
    page.type(Field="z")
    page.go("Save")
    page.begin(0, "Delete")
    page.go("Delete this field")
    assert hash_of(page.content(key)) == {MARKUP: MARKUP, b"crlf": new[b"crlf"], b"z": b"other"}
    page.browser.click("Delete key")
    page.go("Delete this key")
    page.browser.wait_for("#detail", "does not exist")


def test_a_list_changes_only_at_the_chosen_index(page):
    push(page.node, b"list", [b"same", b"a", b"same", BINARY * 9, b"same", b"b", b"same"])
    page.show("list")
    page.begin(3, "Edit")
    page.browser.append("textarea", "X")
    page.go("Save")
    for index in 4, 2:
        page.begin(index, "Delete")
        page.go("Delete this element")
    for action in "Append", "Prepend":
        page.browser.click("Add element")
        page.type(Element=action)
        page.go(action)
    assert page.content("list").elements == [
        b"Prepend", b"same", b"a", BINARY * 9 + b"X", b"b", b"same", b"Append"]


def test_members_are_added_edited_and_deleted(page):
    ok(page.node.call(set_add=kv.SetAdd(key=b"set", members=[BINARY])))
    ok(page.node.call(expire=kv.Expire(key=b"set", ttl_ms=3600_000)))
    page.show("set")
    page.begin(0, "Edit")
    page.browser.click("Save")
    page.browser.wait_for(".outcome", "exists already")
    page.browser.append("[name=Member]", "X")
    page.go("Save")
    assert page.content("set").elements == [BINARY + b"X"]
    assert ok(page.node.call(ttl=kv.Ttl(key=b"set"))).ttl.remaining_ms > 0
    page.browser.click("Add member")
    page.type(Member="m")
    page.go("Save")
    page.begin(0, "Delete")
    page.go("Delete this member")
    assert page.content("set").elements == [b"m"]

    members = [kv.ZSetMember(member=BINARY, score=0.1), kv.ZSetMember(member=b"m", score=2)]
    ok(page.node.call(zset_add=kv.ZSetAdd(key=b"zset", members=members)))
    page.show("zset")
    page.browser.click("Add member")
    for score, refusal in ("x", "a score is"), ("3", "exists"):
        page.type(Member="m", Score=score)
        page.browser.click("Save")
        page.browser.wait_for(".outcome", refusal)
    page.type(Member="n")
    page.go("Save")
    page.begin(0, "Edit")
    page.type(Score="inf")
    page.go("Save")
    page.begin(0, "Delete")
    page.go("Delete this member")
    assert [(it.member, it.score) for it in page.content("zset").members] == [
        (b"n", 3), (BINARY, float("inf"))]


def test_entries_are_added_and_deleted(page):
    entry_id = kv.StreamId(ms=2**63 + 1, sequence=2**64 - 9)
    ok(page.node.call(stream_add=kv.StreamAdd(key=b"stream", id=entry_id, pairs=[b"f", b"v"])))
    page.show("stream")
    page.browser.click("Add entry")
    page.type(Field="a", Value="1")
    for _ in range(2):
        page.browser.click("Another field")
    page.browser.fill(".form .pair + .pair input", "b")
    page.go("Save")
    page.begin(1, "Delete")
    page.go("Delete this entry")
    assert [it.pairs for it in page.content("stream").stream.entries] == [[b"a", b"1", b"b", b""]]


def test_an_element_that_is_cut_cannot_be_edited(page):
    old = {b"large": b"v" * ((64 << 10) + 1), b"n" * 1025: b"v"}
    set_fields(page.node, b"cut", old)
    page.show("cut")
    assert [row[0][-11:] for row in page.rows()] == ["large", "… (1.0 KiB)"]
    assert page.browser.texts("#elements button:disabled") == ["Edit", "Delete"]
    page.browser.click("Edit")
    page.browser.wait_for(".form", "too large to edit")
    assert page.browser.texts("textarea") == []


@WIDTHS
def test_a_draft_outlasts_a_concurrent_change(page, width):
    key = f"raced{width}"
    push(page.node, key.encode(), [b"a", b"b"])
    page.show(key, width)

    def refuses():
        page.browser.click("Save")
        page.browser.wait_for(".outcome", "The key has changed since it was shown")
        assert page.fits()
        page.go("Reload and keep the draft")
        assert page.browser.run("return document.querySelector('textarea').value") == "mine"

    page.begin(1, "Edit")
    page.type(Element="mine")
    push(page.node, key.encode(), [b"c"])
    refuses()
    assert page.content(key).elements == [b"a", b"b", b"c"]
    page.go("Save")
    assert page.content(key).elements == [b"a", b"mine", b"c"]

    # After these changes the index names another element, or none.
    page.begin(0, "Edit")
    page.type(Element="mine")
    for count in 1, 2:
        ok(page.node.call(list_pop=kv.ListPop(key=key.encode(), count=count)))
        refuses()
        page.browser.wait_for(".outcome", "no longer the same")
    assert page.node.call(exists=kv.Exists(keys=[key.encode()])).exists.count == 0


def test_a_deletion_is_refused_after_a_concurrent_change(page):
    push(page.node, b"shifted", [b"a", b"b", b"c"])
    page.show("shifted")
    page.begin(0, "Delete")
    ok(page.node.call(list_pop=kv.ListPop(key=b"shifted")))
    page.browser.click("Delete this element")
    page.browser.wait_for(".outcome", "The key has changed")
    page.go("Cancel")
    assert page.rows() == [["0", "b"], ["1", "c"]]


# ---------------------------------------------------------------- pages


def numbers_of(page, kind):
    column = 1 if kind in ("list", "stream") else 0
    return [int(row[column].rpartition(":")[2]) for row in page.rows()]


@pytest.mark.parametrize("kind", FILL)
def test_pages_from_either_end_have_each_element_once(page, kind):
    fill(page.node, kind, f"paged-{kind}".encode(), 350)
    expected = sorted(range(350), reverse=kind == "stream")
    page.show(f"paged-{kind}", 360)
    seen = numbers_of(page, kind)
    assert page.browser.texts(".pager :disabled") == ["First", "Previous"] and page.fits()
    for _ in range(3):
        page.go("Next")
        seen += numbers_of(page, kind)
    assert seen == expected and page.browser.texts(".pager :disabled") == ["Next", "Last"]
    page.go("First")
    page.go("Last")
    for end in 350, 250, 150:
        assert numbers_of(page, kind) == expected[end - 100:end]
        page.go("Previous")
    assert numbers_of(page, kind) == expected[:100]
    for text in "Last", "Previous", "Next":
        page.go(text)
    assert numbers_of(page, kind) == expected[250:]


def test_a_search_backward_finds_any_names(page):
    """It reads each page of names that are binary, nested, or alike for a long time."""
    chance = random.Random(1)
    names = {b"", *(b"\0" * i for i in range(300)), *(b"\xff" * i for i in range(300))}
    names |= {chance.randbytes(chance.randrange(1, 9)) for _ in range(600)}
    names |= {b"p" * 1000 + b"%d" % i for i in range(600)}
    ok(page.node.call(set_add=kv.SetAdd(key=b"odd", members=names)))
    page.show("odd")
    found = page.browser.run("""return (async () => {
        const {readPage, LAST} = await import("/console/pages.js");
        const {fromWire} = await import("/console/show.js");
        const pages = [];
        for (let place = LAST; place;) {
            const page = await readPage({key: btoa("odd"), type: "TYPE_SET"}, place);
            pages.push(page.rows.map(row => [...fromWire(row.name)].map(c => c.charCodeAt(0))));
            place = page.previous;
        }
        return pages;
    })()""")
    names = sorted(names)
    expected = [names[end - 100:end] for end in range(len(names), 100, -100)] + [names[:100]]
    assert [[bytes(name) for name in rows] for rows in found] == expected


@pytest.mark.parametrize("kind", FILL)
def test_a_page_costs_no_more_in_a_large_collection(page, kind):
    """The node refuses a request that looks at a twentieth of the elements. The page's requests
    and their bytes are counted."""
    fill(page.node, kind, f"large-{kind}".encode(), 100_000)
    page.show(f"large-{kind}")
    expected = sorted(range(100_000), reverse=kind == "stream")
    limit = ok(page.node.call(config_set=kv.ConfigSet(name="work-limit", value=5000)))
    try:
        for text, start in ("Last", 99_900), ("Previous", 99_800), ("First", 0), ("Next", 100):
            page.browser.run("performance.clearResourceTimings()")
            page.go(text)
            assert numbers_of(page, kind) == expected[start:start + 100]
            sizes = page.browser.run("""return performance.getEntriesByType("resource")
                .filter(({name}) => name.includes("key=")).map(entry => entry.decodedBodySize)""")
            assert 2 <= len(sizes) <= 20 and sum(sizes) < 100_000
    finally:
        previous = limit.config_set.previous
        ok(page.node.call(config_set=kv.ConfigSet(name="work-limit", value=previous)))
