"""kvctl cluster restart: a cluster under load is restarted node by node, and no client notices."""

import json
import os
import re
import subprocess

import pytest
from fakeserver import FakeServer
from kvcluster import HOST, KVCTL, PATIENCE_S, ROOT, Cluster, kv, run_kvctl
from programs import LibkvLoad


@pytest.fixture
def load(cluster):
    with LibkvLoad(cluster) as load:
        yield load


def start_kvctl(cluster, *options, environment=None):
    return subprocess.Popen(
        [KVCTL, "--endpoints", cluster.endpoints(), "cluster", "restart", *options],
        env={**os.environ, **(environment or {})},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )


def restart(cluster, number):
    node = cluster.nodes[number]
    assert node.terminate() == 0
    node.start()


def test_an_operator_restarts_what_kvctl_names(load, cluster):
    leader = cluster.leader()
    kvctl = start_kvctl(cluster, "-o", "json")
    actions = []
    for line in kvctl.stdout:
        said = json.loads(line)
        actions.append((said["action"], said["node_id"]))
        if said["action"] == "restart":
            # A second node may not be stopped before this one is back.
            assert actions.count(("restart", said["node_id"])) == 1
            restart(cluster, said["node_id"])
            load.goes_on()
    assert kvctl.wait(PATIENCE_S) == 0, kvctl.stderr.read()
    load.goes_on()
    load.finish()
    restarted = [number for action, number in actions if action == "restarted"]
    assert sorted(restarted) == [1, 2, 3]
    assert restarted[-1] == leader.number
    assert restarted == [number for action, number in actions if action == "restart"]


def test_a_command_restarts_the_nodes(load, cluster, tmp_path):
    asked, done = tmp_path / "asked", tmp_path / "done"
    os.mkfifo(asked)
    os.mkfifo(done)
    command = f'echo "$KV_NODE $KV_ENDPOINT" >{asked}; read x <{done}'
    kvctl = start_kvctl(cluster, "--exec", command)
    for _ in cluster.nodes:
        number, endpoint = asked.read_text().split()
        assert endpoint.endswith(f":{cluster.client_ports[int(number)]}")
        restart(cluster, int(number))
        done.write_text("done\n")
    output, errors = kvctl.communicate(timeout=PATIENCE_S)
    assert kvctl.returncode == 0, errors
    assert output.endswith("all 3 nodes have restarted\n")
    load.goes_on()
    load.finish()


def systemd_command():
    """As the manual has it."""
    page = (ROOT / "docs" / "operations" / "upgrade.md").read_text()
    row = r"^\| under systemd \| `kvctl cluster restart --exec '(.*)'` \|$"
    return re.search(row, page, re.MULTILINE)[1]


def test_the_command_for_systemd(load, cluster, tmp_path):
    """With programs that stand for ssh, sudo and systemctl; the last one does what a unit of type
    notify does: it returns when the node is there again."""
    asked, done = tmp_path / "asked", tmp_path / "done"
    programs = {
        # ssh joins its arguments, and a shell of the other host splits them again.
        "ssh": f'[ "$1" = {HOST} ] || exit 255\nshift\nexec sh -c "$*"',
        "sudo": 'exec "$@"',
        "systemctl": f'echo "$KV_NODE $*" >{asked}\nread code <{done}\nexit "$code"',
    }
    for name, text in programs.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
    os.mkfifo(asked)
    os.mkfifo(done)
    path = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    kvctl = start_kvctl(cluster, "--exec", systemd_command(), environment=path)
    for _ in cluster.nodes:
        number, *words = asked.read_text().split()
        assert words == ["restart", "kvd"]
        restart(cluster, int(number))
        done.write_text("0\n")
    output, errors = kvctl.communicate(timeout=PATIENCE_S)
    assert (kvctl.returncode, errors) == (0, "")
    assert output.endswith("all 3 nodes have restarted\n")
    load.goes_on()
    load.finish()
    # systemctl fails when the unit does: the other nodes are left alone.
    kvctl = start_kvctl(cluster, "--exec", systemd_command(), environment=path)
    asked.read_text()
    done.write_text("1\n")
    _, errors = kvctl.communicate(timeout=PATIENCE_S)
    assert kvctl.returncode == 6
    assert "ended with exit code 1: no other node is restarted" in errors


def refusal(cluster, *options):
    kvctl = start_kvctl(cluster, *options)
    output, errors = kvctl.communicate(timeout=PATIENCE_S)
    assert output == ""
    return kvctl.returncode, errors


def test_no_node_is_restarted_while_one_is_missing(cluster, tmp_path):
    missing = cluster.followers()[0]
    missing.kill()
    touched = tmp_path / "touched"
    code, errors = refusal(cluster, "--exec", f"touch {touched}")
    assert code == 2
    assert f"node {missing.number} does not answer: start it" in errors
    assert not touched.exists()


def refusal_of_a_fake(members, state="serving", options=()):
    """The server is node 1."""
    members = kv.MemberListResult(members=members)
    status = kv.StatusResult(node_id=1, leader_id=1, role="leader", state=state, commit_index=100)
    with FakeServer(lambda _: kv.Reply(member_list=members), status) as server:
        kvctl = run_kvctl(f"127.0.0.1:{server.port}", "cluster", "restart", *options)
    assert (kvctl.returncode, kvctl.stdout) == (2, "")
    return kvctl.stderr


def test_standbys_do_not_make_a_restart_safe():
    standbys = [kv.Member(node_id=i, client_address="127.0.0.1:1", role="standby") for i in (2, 3)]
    errors = refusal_of_a_fake([kv.Member(node_id=1, role="voter"), *standbys])
    assert "a cluster with 1 voter does not serve while one restarts" in errors


@pytest.mark.parametrize(
    "state, others, word",
    [
        ("starting", [], "node 1 does not serve (starting): wait, or see its log. Restart no"),
        ("corrupt", [], "node 1 does not serve (corrupt)"),
        ("serving", [kv.Member(node_id=2)], "node 2 is not connected: start it"),
    ],
)
def test_no_node_is_restarted_while_one_lacks_data(state, others, word):
    assert word in refusal_of_a_fake([kv.Member(node_id=1), *others], state, ["--yes"])


def test_a_node_that_serves_may_still_lack_entries():
    follower = kv.StatusResult(node_id=2, leader_id=1, role="follower", state="serving")
    with FakeServer(lambda _: None, follower) as server:
        address = f"127.0.0.1:{server.port}"
        members = [
            kv.Member(node_id=1, match_index=100),
            kv.Member(node_id=2, client_address=address, match_index=99),
        ]
        errors = refusal_of_a_fake(members, options=["--yes"])
    assert "node 2 lacks entries of the log: wait. Restart no other node before" in errors


def test_a_failing_command_ends_it(cluster):
    kvctl = start_kvctl(cluster, "--exec", "exit 3")
    output, errors = kvctl.communicate(timeout=PATIENCE_S)
    assert kvctl.returncode == 6
    assert output.count("\n") == 1
    assert "ended with exit code 3: no other node is restarted" in errors


def test_a_command_that_restarts_nothing_is_found_out(cluster):
    kvctl = start_kvctl(cluster, "--exec", "true", "--timeout", "500ms")
    _, errors = kvctl.communicate(timeout=PATIENCE_S)
    assert kvctl.returncode == 2
    assert "has not been restarted in time" in errors


def test_a_single_node_needs_a_yes(tmp_path):
    with Cluster(tmp_path, nodes=1) as cluster:
        code, errors = refusal(cluster)
        assert code == 2 and "--yes" in errors
        kvctl = start_kvctl(cluster, "--yes", "-o", "value")
        assert kvctl.stdout.readline() == "1\n"
        restart(cluster, 1)
        assert kvctl.wait(PATIENCE_S) == 0, kvctl.stderr.read()
