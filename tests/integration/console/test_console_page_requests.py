"""The console in Chromium: clients, slow requests and hot keys."""

import contextlib
import re
import select
import signal

import pytest
from kvcluster import STEADY_LEADER, WITH_REDIS, kv, wait_until
from test_console_page import MARKUP, browser, chromium, url_of  # noqa: F401
from test_console_page import pytestmark as page_marks
from test_console_page_views import DB_1, cells, chrome  # noqa: F401
from users import ok

pytestmark = [page_marks[0],
              pytest.mark.cluster(options=["--console-edit", WITH_REDIS, STEADY_LEADER])]

MICROSECONDS = {"µs": 1, "ms": 1e3, "s": 1e6}


@pytest.fixture
def page(chrome, node):  # noqa: F811
    def visit(parameters):
        chrome.open(url_of(node, f"/console/#requests?{parameters}"))
        chrome.wait_for("#verdict", "voters")  # it moves the links

    chrome.visit = visit
    return chrome


@contextlib.contextmanager
def named_clients(nodes, name):
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(node.redis()) for node in nodes]
        for client in clients:
            client.call("CLIENT", "SETNAME", name)
        yield clients


def n_closed(clients):
    """A client that has sent nothing has only the end of its connection to read."""
    return len(select.select([client.socket for client in clients], [], [], 0)[0])


def test_clients_are_grouped_selected_and_closed(page, cluster):
    name = MARKUP.replace(b" ", b"/").decode() + "n" * 100
    with (named_clients(cluster.nodes.values(), name) as chosen,
          named_clients(cluster.nodes.values(), "other") as others):
        page.visit("protocol=redis")
        page.wait_for("#activity .pager", "6 connections.")
        page.choose("By host")
        page.wait_for("#activity .pager", "1 group of 6 connections.")
        page.choose("By user")
        page.wait_for("#activity tbody", "no login")
        page.choose("By name")
        page.wait_for("#activity .pager", "2 groups of 6 connections.")
        assert [row[1] for row in cells(page, "#activity tbody tr")] == ["3", "3"]
        page.click(name[:48] + "…")
        page.wait_for("#activity .pager", "3 connections.")
        page.click("Close")
        page.click("Close now")
        page.wait_for("#requests-form", "Closed 1 connection.")
        wait_until(lambda: n_closed(chosen) == 1, "one is closed")
        page.click("Close all selected")
        page.click("Close now")
        page.wait_for("#requests-form", "Closed 2 connections.")
        wait_until(lambda: n_closed(chosen) == 3, "all are closed")
        assert n_closed(others) == 0


def test_many_clients_come_in_pages(page, node):
    with named_clients([node] * 250, "many"):
        page.visit("name=many&order=age")
        for text, shown, count in [(None, "1 to 100", 100), ("Next", "101 to 200", 100),
                                   ("Last", "201 to 250", 50), ("Previous", "101 to 200", 100)]:
            if text:
                page.click(text)
            page.wait_for("#activity .pager", f"{shown} of 250 connections.")
            assert len(cells(page, "#activity tbody tr")) == count


def times_of(text):
    return [float(number) * MICROSECONDS[unit]
            for number, unit in re.findall(r"([\d.]+) (µs|ms|s)", text)]


def test_a_slow_request_shows_its_phases(page, node):
    with named_clients([node], "slow") as (client,):
        client.call("EVAL", "for i = 1, 5e6 do end return redis.call('SET', KEYS[1], 1)", 1, MARKUP)
    page.visit("view=slow&name=slow")
    page.wait_for(".slow tbody", "EVAL")
    request, who, total, phases = cells(page, ".slow tbody tr")[0]
    assert f"EVAL {MARKUP.decode()}" in request and "name slow" in who
    assert "own work" in total and "apply" in phases
    assert sum(times_of(phases)) == pytest.approx(times_of(total)[0], rel=0.1)
    widths = page.run("""return [...document.querySelector(".phases").children].map(
        bar => parseFloat(bar.style.width))""")
    assert len(widths) == len(times_of(phases)) and sum(widths) == pytest.approx(100, abs=1)


def test_a_hot_key_is_named_with_its_error(page, node):
    client = node.client()
    ok(client.put(DB_1 + b"hot:" + MARKUP, b"1"))
    page.visit("view=hot")

    def rows():
        for _ in range(200):
            client.send_request(get=kv.Get(key=DB_1 + b"hot:" + MARKUP))
        for _ in range(200):
            ok(client.receive())
        return {"[db 1] hot:*", f"[db 1] hot:{MARKUP.decode()}"} <= set(page.texts(".hot .data"))

    wait_until(rows, "the key and its prefix")
    assert re.fullmatch(r"[\d,.]+ ± [\d,.]+", cells(page, ".hot tbody tr")[0][2])
    page.wait_for("#activity", "two standard deviations")


def test_a_silent_member_is_named(page, cluster, node):
    silent = cluster.followers()[0]
    with named_clients([node], "kept"):
        page.visit("name=kept")
        page.wait_for("#activity .pager", "1 connection.")
        silent.signal(signal.SIGSTOP)
        try:
            page.run("document.querySelector('#requests-choices button').click()")
            page.wait_for("#activity .bad", f"Node {silent.number} is missing")
            page.wait_for("#activity tbody", "kept")
        finally:
            silent.signal(signal.SIGCONT)
