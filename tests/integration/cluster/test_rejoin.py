"""Nodes with --rejoin lose their directories and start with unchanged options, under peer TLS.
The tests share one cluster, and each begins where the one before has ended."""

import contextlib
import pathlib
import shutil

import joiners
import pytest
from kvcluster import HOST, free_ports, kv, wait_until
from peer_tls import TlsCluster, TlsNode


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    founded = TlsCluster(tmp_path_factory.mktemp("cluster"), options=["--rejoin"])
    founded.leaves = {number: founded.ca.node(None) for number in founded.nodes}
    with founded:
        founded.put(b"color", b"blue")
        yield founded


def members(node):
    """Ids, with an s after a standby's."""
    with contextlib.closing(node.client()) as client:
        listed = client.call(member_list=kv.MemberList()).member_list.members
    return " ".join(f"{each.node_id}{'s' if each.role == 'standby' else ''}" for each in listed)


def become(node, wanted):
    wait_until(lambda: members(node) == wanted, f"the members are {wanted}")


def lose(node):
    node.kill()
    shutil.rmtree(node.directory)
    node.log.write_text("")


def wait_logged(node, text):
    wait_until(lambda: node.has_logged(text) or not node.is_running(), f"the log has {text}")
    assert node.is_running(), node.last_words()


def wait_member(node, node_id):
    wait_logged(node, f"joined node={node_id}")
    wait_logged(node, "kvd serving")
    assert node.ask_status().node_id == node_id
    wait_until(lambda: node.has_value(b"color", b"blue"), "it has the data")


def twin_of(node, name):
    """A second process with the options of a node, and an empty directory."""
    twin = TlsNode(node.cluster, node.number)
    twin.directory = node.cluster.directory / name
    twin.log = twin.directory.with_suffix(".log")
    twin.ports_file = twin.directory.with_suffix(".ports")
    return twin


def test_without_the_option_an_empty_directory_is_refused(cluster):
    twin = twin_of(cluster.nodes[3], "refused")
    twin.start("--rejoin=false", f"--peer-listen={HOST}:0", f"--client-listen={HOST}:0",
               wait=False)
    try:
        wait_until(lambda: not twin.is_running(), "it ends")
    finally:
        twin.kill()
    assert twin.process.returncode == 4 and twin.has_logged("--replaces 3")
    assert not (twin.directory / "joining").exists()


def test_a_member_that_answers_is_not_replaced(cluster):
    twin = twin_of(cluster.nodes[3], "twin")
    peer, client = free_ports(2)
    cluster.wait_replicated(cluster.nodes[3])
    twin.start(f"--peer-listen={HOST}:{peer}", f"--client-listen={HOST}:{client}", wait=False)
    try:
        wait_until(lambda: twin.has_logged("node 3 still answers") or twin.has_logged("joined"),
                   "it has asked")
        assert members(cluster.leader()) == "1 2 3"
    finally:
        twin.kill()


def test_a_lost_member_is_replaced_under_a_new_id(cluster):
    first, _, third = cluster.nodes.values()
    lose(third)
    third.start(wait=False)
    wait_member(third, 4)
    become(first, "1 2 4")
    # deploy/healthy finds the process by its name.
    assert pathlib.Path(f"/proc/{third.process.pid}/comm").read_text() == "kvd\n"


def test_without_a_majority_it_waits_and_founds_nothing(cluster):
    first, second, third = cluster.nodes.values()
    first.kill()
    third.kill()
    lose(second)
    second.start()
    assert second.ask_status().cluster_id == 0
    # The new id is in the directory. This node knows nothing about the first members.
    third.start()
    assert third.ask_status().node_id == 4
    wait_logged(second, "join waits")
    assert not (second.directory / "meta").exists()
    # A restart continues the join.
    second.kill()
    second.start(wait=False)
    first.start()
    wait_member(second, 5)


def test_the_same_node_is_lost_again_during_its_replacement(cluster):
    first, second, _ = cluster.nodes.values()
    lose(second)
    second.start(wait=False)
    wait_member(second, 6)
    become(first, "1 4 6")
    first.kill()
    cluster.wait_replicated(second)


def test_members_may_name_the_nodes_that_joined(tmp_path):
    with joiners.Joiners(tmp_path) as nodes:
        first = nodes.new().start()
        second = nodes.new().join(first)
        joiners.become(first, "1 2s")
        third = nodes.new().join(first)
        for node in second, third:
            joiners.become(node, "1 2 3")
        lose(first)
        first.start("--rejoin", f"--members=1={first.peer},2={second.peer},3={third.peer}")
        joiners.become(second, "2 3 4")
