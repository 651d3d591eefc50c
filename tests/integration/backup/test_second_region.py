"""The commands of docs/operations/standby.md: a failover to west, and the way back to east."""

import json
import re
import shutil

import pytest
from backups import with_cluster_id
from example_hosts import Hosts
from kvcluster import ROOT, wait_until

PAGE = (ROOT / "docs/operations/standby.md").read_text()
STANDBY, RESTORE, START, EXPORT, REPLACE = re.findall(r"^```sh\n(.*?)^```$", PAGE, re.M | re.S)
EAST = "east1", "east2", "east3"


@pytest.fixture
def hosts(tmp_path, monkeypatch):
    monkeypatch.setenv("KVD_WAL_SEGMENT_SIZE", "20MiB")
    hosts = Hosts(tmp_path)
    yield hosts
    for host in hosts.processes:
        hosts.kill(host)


def start_standby(hosts):
    """Returns when a new write has reached the standby's log."""
    prepare, follow = STANDBY.split("\n", 1)
    hosts.type_in(prepare)
    folder = hosts.folder / "standby"
    former = set(folder.glob("*.log"))
    hosts.start("follow", follow)
    (log,) = wait_until(lambda: set(folder.glob("*.log")) - former, "the standby has a backup")
    hosts.type_in("kvctl put copied from-east")
    wait_until(lambda: b"from-east" in log.read_bytes(), "the standby has the write")


def restore_standby(hosts, host):
    newest = json.loads(hosts.type_in("kvctl snapshot list standby -o json"))["backups"][-1]
    return hosts.type_in(with_cluster_id(RESTORE, newest["cluster_id"]), host)


def fencing_token(hosts):
    return int(hosts.type_in("kvctl lock job -- printenv KV_FENCING_TOKEN"))


def test_failover_and_failback(hosts, tmp_path):
    members = ",".join(f"{host[-1]}={host}.example:4701" for host in EAST)
    for host in EAST:
        options = f"--node-id {host[-1]} --members {members}"
        hosts.start(host, START.replace("west1", host).replace("--node-id 4", options))
    hosts.become(1, 2, 3)
    start_standby(hosts)

    # East still accepts writes after the standby has lost it.
    hosts.kill("follow")
    hosts.type_in("kvctl put late only-in-east; kvctl -e east1.example:4700 get late")
    token = fencing_token(hosts)
    for host in EAST:
        hosts.kill(host)

    assert "--node-id 4 " in restore_standby(hosts, "west1")
    hosts.start("west1", START)
    hosts.become(4)
    for host in "west2", "west3":
        hosts.start(host, REPLACE.replace("east1", host).replace("--replaces 4", ""))
    hosts.type_in("kvctl member wait --voters 3; kvctl put new from-west")
    assert fencing_token(hosts) > token

    hosts.type_in(EXPORT, "east1")
    assert "only-in-east" in (tmp_path / "east.lines").read_text()
    for member, host in enumerate(EAST, 4):
        shutil.rmtree(tmp_path / host)
        command = REPLACE.replace("east1", host).replace("--replaces 4", f"--replaces {member}")
        hosts.start(host, command if host == "east1" else command.replace("west1", "east1"))
        hosts.type_in(f"kvctl member wait --removed {member}")
    hosts.become(7, 8, 9)
    keys = hosts.type_in("kvctl export --lines")
    assert "from-east" in keys and "from-west" in keys and "only-in-east" not in keys

    start_standby(hosts)
    hosts.kill("follow")
    restore_standby(hosts, "again")
    assert "from-west" in hosts.type_in("kvd export again")
