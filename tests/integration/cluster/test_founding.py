"""The first start of a cluster, and members whose files are gone: real processes."""

import shutil

import pytest

from kvcluster import PATIENCE_S, Cluster, kv, wait_until

EXIT_WRONG_DATA = 4


@pytest.fixture
def three(tmp_path):
    cluster = Cluster(tmp_path)
    try:
        yield cluster
    finally:
        for node in cluster.nodes.values():
            if node.is_running():
                node.kill()


def local_value(node, key):
    """As this node has it."""
    return node.client().get(key, serializable=True).get.kv.value


def says(node, path, *words):
    """The page is an error that names all of this."""
    code, text = node.http(path)
    return code == 503 and all(word in text for word in words)


def start_all(cluster):
    for node in cluster.nodes.values():
        node.start()
    cluster.wait_serving()


def lose_files(node):
    if node.is_running():
        node.kill()
    shutil.rmtree(node.directory)


def expect_refusal(node):
    assert node.process.wait(PATIENCE_S) == EXIT_WRONG_DATA
    words = node.last_words()
    for word in (f"{node.directory} is empty", 'cluster "test"', f"has a node {node.number}:",
                 f"--join HOST:PORT --replaces {node.number}"):
        assert word in words, words


def test_a_first_start_names_whom_it_waits_for(three):
    first, second, third = three.nodes.values()
    address = {number: f"127.0.0.1:{port}" for number, port in three.peer_ports.items()}
    first.start()
    both = f"node 2 ({address[2]}), node 3 ({address[3]})"
    wait_until(lambda: says(first, "/ready", both), "it waits for two")
    assert says(first, "/health", both)
    status = first.ask_status()
    assert status.cluster_id == 0 and status.state == f"founding, waits for {both}"
    answer = first.client().put(b"key", b"value", deadline_ms=PATIENCE_S * 1000)
    assert answer.code == kv.NO_LEADER and both in answer.message
    second.start()
    wait_until(lambda: says(first, "/ready", "waits for node 3"), "it waits for one")
    assert f'waits_for="node 3 ({address[3]})"' in first.last_words()
    third.start()
    three.wait_serving()
    ids = {node.ask_status().cluster_id for node in three.nodes.values()}
    assert len(ids) == 1 and 0 not in ids
    assert three.leader().client().put(b"key", b"value").code == kv.OK


def test_a_member_with_another_list_is_named(three):
    first, second, third = three.nodes.values()
    members = three.members
    three.members += ",4=127.0.0.1:1"
    third.start()
    three.members = members
    first.start()
    second.start()
    for node in (first, second):
        wait_until(
            lambda node=node: says(node, "/ready", "node 3", "it was started with other members"),
            "it says so")
    assert third.terminate() == 0
    third.start()
    three.wait_serving()


def test_a_node_that_waits_ends_when_it_is_told_to(three):
    three.nodes[1].start()
    assert three.nodes[1].terminate() == 0
    start_all(three)


def test_two_members_without_their_files_found_no_second_history(three):
    first, second, third = three.nodes.values()
    start_all(three)
    assert three.leader().client().put(b"key", b"999").code == kv.OK
    wait_until(lambda: local_value(first, b"key") == b"999", "node 1 has it")
    written = first.ask_status().last_index
    first.kill()
    lose_files(second)
    lose_files(third)
    second.start()
    third.start()
    for node in (second, third):
        wait_until(lambda node=node: says(node, "/ready", "waits for node 1"), "it waits")
        assert node.client().put(b"key", b"0", deadline_ms=500).code == kv.NO_LEADER
    first.start()
    expect_refusal(second)
    expect_refusal(third)
    assert first.ask_status().last_index >= written


def test_one_member_without_its_files_is_refused_and_the_others_serve(three):
    start_all(three)
    lost = three.followers()[0]
    lose_files(lost)
    assert three.leader().client().put(b"key", b"value").code == kv.OK
    lost.start(wait=False)
    expect_refusal(lost)
    lost.start(wait=False)
    expect_refusal(lost)
    assert three.leader().client().put(b"key", b"more").code == kv.OK


def test_an_older_copy_of_the_files_ends_the_member(three):
    """Guard 25: it acknowledged more than the copy has."""
    start_all(three)
    leader = three.leader()
    node = three.followers()[0]
    assert node.terminate() == 0
    copy = three.directory / "copy"
    shutil.copytree(node.directory, copy)
    node.start()
    wait_until(node.serves, "it serves")
    client = leader.client()
    for i in range(20):
        assert client.put(b"key%d" % i, b"value").code == kv.OK
    wait_until(lambda: local_value(node, b"key19") == b"value", "it has all")
    node.kill()
    shutil.rmtree(node.directory)
    copy.rename(node.directory)
    assert three.leader() is leader
    node.start(wait=False)
    assert node.process.wait(PATIENCE_S) == 5
    assert "had acknowledged entries up to" in node.last_words()
    assert "Replace a member" in leader.last_words()
