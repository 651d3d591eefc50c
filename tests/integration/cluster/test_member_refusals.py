"""What an operator may not do with the members: the answer says why and what to do, and nothing has
changed."""

import shutil

import pytest
from joiners import become, kvctl, members, put, start_founders
from kvcluster import HOST, free_ports, wait_until


def files(directory):
    return {path: path.stat().st_size for path in directory.rglob("*") if path.is_file()}


def listed(nodes):
    """The members, without what changes by itself."""
    lines = kvctl(nodes, "member", "list")[1].splitlines()
    return [line.replace(", unreachable", "").replace(", leader", "") for line in lines]


@pytest.fixture
def pair(joiner):
    """Node 1 leads, node 2 is a standby."""
    first, second = joiner(), joiner()
    first.start()
    put([first], "a")
    second.join(first)
    become(second, "1 2s")
    wait_until(lambda: first.peer in listed([first])[0], "its address is in the log")
    return first, second


def test_a_new_node_is_refused(pair, joiner):
    first, second = pair
    second.kill()
    before = listed([first])
    new = joiner()
    for text, *options in (
            ("the new node is of a cluster of another name: give it --cluster test, and "
             "--cluster-id if the members have one", "--cluster=other"),
            ("node 7 is not a member: start the new node without --replaces", "--replaces=7"),
            ("a node that never votes cannot take the place of node 1: leave out --stay or "
             "--replaces", "--replaces=1", "--stay"),
            (f"{second.peer} is node 2's; --replaces 2 takes its place",
             f"--peer-address={second.peer}"),
            ("members and join exclude each other: a node is one of the first members, or joins "
             "them", f"--members=1={first.peer}")):
        assert new.join(first, *options).ends_with(1) == f"kvd: {text}"
        assert listed([first]) == before
    # It can, once it asks for the right thing.
    new.join(first)
    become(first, "1 2s 3s")


def test_a_directory_of_another_cluster_is_refused(pair, joiner):
    first, second = pair
    other, joined = joiner(), joiner()
    other.start()
    put([other], "b")
    joined.join(other)
    become(joined, "1 2s")
    for number, old in enumerate((other, joined), 1):
        old.kill()
        before = files(old.directory)
        text = old.join(first).ends_with(4)
        assert text.startswith(f"kvd: {old.directory} belongs to node {number} of cluster ")
        assert f", but {first.peer} is of cluster " in text
        advice = ": choose an empty --data-dir to join that one, or leave out --join"
        assert text.endswith(advice)
        assert files(old.directory) == before
    assert members(first) == "1 2s"
    # A first member could be of any cluster when nobody answers.
    first.kill()
    second.kill()
    assert other.join(first).ends_with(4) == (
        f"kvd: {other.directory} belongs to node 1, a first member of its cluster, and no node "
        "answers at the addresses of --join: start it without --join, or choose an empty "
        "--data-dir")
    other.start()
    put([other], "c")


def test_a_removed_directory_is_refused(pair):
    first, second = pair
    assert kvctl([first], "member", "remove", "2") == (0, "OK")
    assert "node 2 was removed from the cluster" in second.ends_with(7)
    before = files(second.directory)
    for start in (lambda: second.join(first), lambda: second.start("--node-id=2")):
        text = start().ends_with(4)
        assert text.startswith("kvd: node 2 was removed on 20")
        assert text.endswith("; start it with an empty directory and --join")
        assert files(second.directory) == before
    assert members(first) == "1"
    shutil.rmtree(second.directory)
    second.join(first)
    become(first, "1 3s")


def test_an_id_that_is_taken_is_refused(joiner):
    """An empty directory with the id and the address of a member."""
    first = [joiner() for _ in range(3)]
    listed_members = start_founders(first)
    put(first, "a")
    third = first[2]
    third.kill()
    third.directory = third.directory.with_name("empty")
    third.start("--node-id=3", listed_members)
    assert third.ends_with(4) == (
        f'kvd: the data directory {third.directory} is empty, but cluster "test" has a node 3: '
        "what it acknowledged is gone with its files. Start it with --join HOST:PORT --replaces 3")
    assert members(first[0]) == "1 2 3"
    # As it says.
    shutil.rmtree(third.directory)
    third.join(first[0], "--replaces=3")
    become(first[0], "1 2 4")


def test_a_change_is_refused(pair, joiner):
    first, second = pair
    third = joiner()

    def refuses(words, code, text):
        before = listed([first, second])
        name = "member " + words.split()[0]
        prefix = f"kvctl: {name}: " if code == 1 else f"kvctl {name}: "
        answer = kvctl([first, second, third], "member", *words.split())
        assert answer == (code, prefix + text)
        assert listed([first, second]) == before

    refuses("remove 1 --yes", 2, "CONDITION_FAILED: node 1 is the only voter: add the node that "
            "takes its place first")
    refuses("remove 9", 2, "NOT_FOUND: node 9 is not a member")
    refuses("promote 9", 2, "NOT_FOUND: node 9 is not a member")
    refuses("remove 0", 1, 'NODE must be the id of a member, a number above zero, not "0"')
    refuses("update 1 there", 4, 'INVALID: "there" is not an address that other nodes can connect '
            "to: use HOST:PORT or [IPV6]:PORT")
    refuses(f"update 1 {second.peer}", 2, f"EXISTS: {second.peer} is node 2's address")
    elsewhere = f"{HOST}:{free_ports(1)[0]}"
    refuses(f"update 2 {elsewhere}", 2, f"CONDITION_FAILED: node 2 says that it is at "
            f"{second.peer}: start it with --peer-address {elsewhere} instead")
    refuses("promote 2", 2, "CONDITION_FAILED: then both nodes are needed to write, until there is "
            "a third; --yes does it")
    third.join(first)
    become(first, "1 2 3")
    refuses("remove 2", 2, "CONDITION_FAILED: after this the loss of one more node stops all "
            "writes; --yes does it")
    third.kill()
    wait_until(lambda: "unreachable" in kvctl([first], "member", "list")[1], "it is missed")
    refuses("remove 2 --yes", 2, "CONDITION_FAILED: of the 2 voters left node 3 does not answer: "
            "nothing could be written any more. Bring it back, or add a node first")
    put([first, second], "b")


def test_one_replacement_at_a_time(pair, joiner):
    """The first new node gets no data, since nobody is at the address that it gives."""
    first, second = pair
    third, fourth, fifth = joiner(), joiner(), joiner()
    third.join(first)
    become(first, "1 2 3")
    fourth.join(first, "--replaces=3", f"--peer-address={HOST}:{free_ports(1)[0]}")
    become(first, "1 2 3 4s")
    text = "members are being changed: node 4 replaces node 3, "
    fifth.join(first, "--replaces=2")
    wait_until(lambda: text in fifth.log.read_text(), "it waits, and says why")
    words = ["member", "remove", "2", "--yes", "--timeout", "1s"]
    code, answer = kvctl([first, second, third], *words)
    assert code == 3 and text in answer
    assert members(first) == "1 2 3 4s"
    # The removal of the new node ends its replacement.
    assert kvctl([first, second, third], "member", "remove", "4") == (0, "OK")
    become(first, "1 3 5")
