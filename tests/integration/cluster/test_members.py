"""Members come and go, as an operator does it: kvd --join, kvctl member."""

import signal

import pytest
from kvcluster import HOST, free_ports, suspend, wait_until

from joiners import become, kvctl, members, put, start_founders


def test_one_becomes_three_and_a_dead_one_is_replaced(joiner):
    first, second, third, fourth = joiner(), joiner(), joiner(), joiner()
    first.start()
    put([first], "a")
    second.join(first)
    become(first, "1 2s")
    third.join(second)
    become(first, "1 2 3")
    first.kill()
    put([second, third], "b")
    fourth.join(third, "--replaces=1")
    become(second, "2 3 4")
    put([fourth], "c")
    # The one that was replaced hears it, and says so at each further start.
    assert "was removed from the cluster" in first.start().ends_with(7)
    assert "start it with an empty directory and --join" in first.start().ends_with(4)
    # The others know each other without their first options.
    for each in (second, third, fourth):
        each.kill()
    for each in (second, third, fourth):
        each.join(first)
    put([second], "d")
    assert kvctl([fourth], "get", "a") == (0, "1")


def test_members_are_removed_and_promoted(joiner):
    first, second, third = joiner(), joiner(), joiner()
    first.start()
    put([first], "a")
    second.join(first)
    become(first, "1 2s")
    code, text = kvctl([first], "member", "remove", "1")
    assert code == 2 and "node 1 is the only voter: add the node that takes its place first" in text
    wait_until(
        lambda: "both nodes are needed to write" in kvctl([second], "member", "promote", "2")[1],
        "it has all")
    assert kvctl([second], "member", "promote", "2", "--yes") == (0, "OK")
    third.join(first)
    become(first, "1 2 3")
    code, text = kvctl([first, second, third], "member", "remove", "1")
    assert code == 2 and "the loss of one more node stops all writes; --yes does it" in text
    assert kvctl([first, second, third], "member", "remove", "1", "--yes") == (0, "OK")
    assert "was removed from the cluster" in first.ends_with(7)
    become(second, "2 3")
    put([second, third], "b")


def test_a_member_moves(joiner):
    first, second = joiner(), joiner()
    first.start()
    put([first], "a")
    second.join(first)
    become(first, "1 2s")
    second.kill()
    second.peer_port = free_ports(1)[0]
    second.peer = f"{HOST}:{second.peer_port}"
    second.join(first)
    wait_until(
        lambda: second.peer in kvctl([first], "member", "list")[1], "its new address is in the log")
    put([second], "b")


def start_all(founders, joiners):
    """Each node has the present addresses in its options."""
    members = ",".join(f"{i}={each.peer}" for i, each in enumerate(founders, 1))
    for i, each in enumerate(founders, 1):
        each.start(f"--peer-address={each.peer}", f"--node-id={i}", f"--members={members}")
    for each in joiners:
        others = ",".join(other.peer for other in founders + joiners if other is not each)
        each.start(f"--peer-address={each.peer}", f"--join={others}")


@pytest.mark.parametrize("n_founders, n_joiners", [(3, 0), (3, 2)])
def test_all_peer_addresses_change(joiner, n_founders, n_joiners):
    nodes = [joiner() for _ in range(n_founders + n_joiners)]
    founders, joiners = nodes[:n_founders], nodes[n_founders:]
    start_all(founders, joiners)
    for each in nodes:
        become(each, " ".join(str(i + 1) for i in range(len(nodes))))
    put(nodes, "before")
    for each, port in zip(nodes, free_ports(len(nodes))):
        each.kill()
        each.peer = f"{HOST}:{port}"
    start_all(founders, joiners)
    put(nodes, "after")

    def knows_all(member):
        listed = kvctl([member], "member", "list")[1]
        return all(f"peer {each.peer}," in listed for each in nodes) and "unreachable" not in listed

    for each in nodes:
        wait_until(lambda: knows_all(each), "the new addresses are in the log")
        assert kvctl([each], "get", "before") == (0, "1")


def replace(old, new, present):
    """The new node has the address of the old one, which is dead."""
    member_id = members(present).split()[0]
    old.kill()
    new.peer = old.peer
    new.join(present, f"--replaces={member_id}")
    wait_until(lambda: member_id not in members(present).split(), f"{member_id} is removed")


def test_a_removed_node_that_knows_nobody_hears_it(joiner):
    """While it was away all members that it knew were replaced."""
    first = [joiner() for _ in range(3)]
    listed_members = start_founders(first)
    put(first, "a")
    later = [joiner() for _ in range(3)]
    replace(first[0], later[0], first[1])
    become(first[1], "2 3 4")
    replace(first[1], later[1], first[2])
    become(first[2], "3 4 5")
    replace(first[2], later[2], later[0])
    become(later[0], "4 5 6")
    # Its own place is taken; the new nodes are where the others were.
    first[0].peer = f"{HOST}:{free_ports(1)[0]}"
    first[0].start("--node-id=1", listed_members)
    assert "node 1 was removed from the cluster" in first[0].ends_with(7)
    # This one knows addresses alone at which nobody is.
    for each in later[1:]:
        each.kill()
    nowhere = f"{HOST}:{free_ports(1)[0]}"
    second = first[1]
    second.peer = nowhere
    second.join(later[0])
    assert "node 2 was removed from the cluster" in second.ends_with(7)


def test_a_member_may_keep_join(joiner):
    first, second = joiner(), joiner()
    first.start()
    put([first], "a")
    second.join(first)
    become(second, "1 2s")
    for each in (first, second):
        each.kill()
    # Nobody answers yet.
    second.join(first)
    wait_until(lambda: members(second) == "1 2s", "it has started")
    first.join(second)
    put([first, second], "b")


def test_a_node_joins_by_a_member_that_is_starting(joiner):
    """For a second the member asks a silent node for its cluster. Meanwhile it adds nobody."""
    first, second, third = joiner(), joiner(), joiner()
    first.start()
    put([first], "a")
    second.join(first)
    become(second, "1 2s")
    suspend(first.process)
    second.kill()
    # The new node asks five times a second, so it meets each phase of the member's start.
    third.join(second)
    wait_until(lambda: "does not answer" in third.log.read_text(), "the new node asks")
    second.join(first)
    wait_until(lambda: members(second) == "1 2s", "the member has started")
    assert third.process.poll() is None, third.log.read_text()
    first.process.send_signal(signal.SIGCONT)
    wait_until(lambda: "joined node=3" in third.log.read_text(), "the new node is a member")
