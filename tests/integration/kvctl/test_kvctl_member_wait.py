"""`kvctl member wait` succeeds only after a majority has shown the members that it waits for."""

from joiners import Joiners, become, kvctl, start_founders
from kvcluster import HOST, wait_until
from kvctl_process import Staying


def waiting(node, folder, *words):
    return Staying(f"{HOST}:{node.client_port}", folder, "member", "wait", *words)


def says(wait, text):
    wait_until(lambda: text in wait.errors(), text)
    assert wait.process.poll() is None


def test_from_no_node_to_three(tmp_path):
    with Joiners(tmp_path) as nodes:
        first = nodes.new()
        assert kvctl([first], "member", "wait", "-t", "200ms")[0] == 3
        with waiting(first, tmp_path, "--voters", "3", "-t", "1h") as wait:
            says(wait, "waiting: ")
            first.start()
            says(wait, "voters is 1, not 3")
            nodes.new().join(first)
            become(first, "1 2s")
            assert kvctl([first], "member", "wait", "--voters", "1") == (0, "OK")
            with waiting(first, tmp_path) as for_all:
                says(for_all, "node 2 is a standby")
                nodes.new().join(first)
                assert (wait.wait(), for_all.wait(), wait.lines()) == (0, 0, ["OK"])
        assert kvctl([first], "member", "list")[1].count("voter") == 3


def test_a_replacement_and_a_lost_majority(tmp_path):
    with Joiners(tmp_path) as nodes:
        first, second, third = founders = [nodes.new() for _ in range(3)]
        start_founders(founders)
        assert kvctl(founders, "member", "wait")[0] == 0
        code, text = kvctl(founders, "member", "wait", "--removed", "3", "-t", "2s")
        assert code == 2 and text.endswith("node 3 is still a member")
        third.kill()
        with waiting(first, tmp_path, "--voters", "3") as wait:
            says(wait, "node 3 is unreachable")
            fourth = nodes.new().join(first, "--replaces=3")
            assert (kvctl(founders, "member", "wait", "--removed", "3")[0], wait.wait()) == (0, 0)
        second.kill()
        fourth.kill()
        assert kvctl([first], "member", "wait", "--removed=3", "--serializable", "-t", "1s")[0] == 3
        for option, value in ("--voters", "0"), ("--voters", "99"), ("--removed", "3,x"):
            code, text = kvctl([first], "member", "wait", option, value)
            assert code == 1 and option in text
