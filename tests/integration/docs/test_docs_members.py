"""The commands of docs/operations/members.md, typed in as they stand: only hosts, ports and data
directories are those of this test."""

import re

import pytest
from example_hosts import Hosts
from kvcluster import ROOT, wait_until

BLOCK = re.compile(r"^```sh\n(.*?)^```$", re.MULTILINE | re.DOTALL)
PAGE = ROOT / "docs" / "operations" / "members.md"


def block(words):
    """The one that has these words."""
    found = [text for text in BLOCK.findall(PAGE.read_text()) if words in text]
    assert len(found) == 1, words
    return found[0]


@pytest.fixture
def hosts(tmp_path):
    found = Hosts(tmp_path)
    yield found
    for host in found.processes:
        found.kill(host)


def test_from_one_to_three_to_five(hosts):
    """Then the third is lost, and replaced."""
    first = block("--peer-address node1.example")
    add = block("--peer-address node2.example")
    replace = block("--replaces 3 ")
    hosts.start("node1", first)
    hosts.become(1)
    hosts.type_in("kvctl put color blue")
    for last in 3, 5:
        for number in last - 1, last:
            host = f"node{number}"
            hosts.start(host, add.replace("node2", host))
            wait_until(lambda: f"node {number}:" in hosts.type_in("kvctl member list"), host)
        hosts.become(*range(1, last + 1))
    hosts.type_in(block("member update"))
    hosts.kill("node3")
    hosts.start("node6", replace)
    hosts.type_in(block("member wait"))
    hosts.become(1, 2, 4, 5, 6)
    # It is gone already.
    hosts.type_in(block("member remove"))
    assert hosts.type_in("kvctl get color").strip() == "blue"
