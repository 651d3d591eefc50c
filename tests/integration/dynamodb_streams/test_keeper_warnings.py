"""What each node says about tables whose settings promise more than the cluster does."""

import os
import re
import time

import pytest

from dynamo import Dynamo, item
from dynamo_cases import set_ttl
from dynamo_streams import with_stream
from kvcluster import HOST, STEADY_LEADER, Cluster, kv, wait_until
from troubles import logged, shown

pytestmark = pytest.mark.cluster(options=[STEADY_LEADER, f"--redis-listen={HOST}:0"])

PROTECTED = {"DeletionProtectionEnabled": True}


def wait_warning(cluster, kind, text):
    """Waits until each node has the warning with this text in it. None: until none has it."""
    def has(node):
        return text in shown(node).get(kind, "") if text else kind not in shown(node)

    wait_until(lambda: all(map(has, cluster.nodes.values())), f"the warning {kind} is {text}")


def test_deletion_protection_needs_a_protected_prefix(cluster, node):
    db = node.connect(Dynamo)
    kept, lost = (db.create({"TableName": name, **PROTECTED}) for name in ("kept", "lost"))
    kept.put(p="a")
    wait_warning(cluster, "table-unprotected", "table kept (among others) has")
    advice = shown(node)["table-unprotected"].partition("run kvctl ")[2].split()
    assert node.kvctl(*advice).returncode == 0
    assert node.kvctl("protect", "dynamodb/lost/d").returncode == 0
    wait_warning(cluster, "table-unprotected", "table lost has")
    assert node.kvctl("unprotect", "dynamodb/lost/d").returncode == 0
    with node.redis() as redis:
        assert redis.call("FLUSHALL") == b"+OK\r\n"
    assert kept.items() == [item(p="a")]
    lost.refuses("ResourceNotFoundException", "DescribeTable")
    wait_warning(cluster, "table-unprotected", None)
    assert logged(node)[-1] == ("warning_ended", "table-unprotected")


def test_recovery_needs_a_recent_backup(cluster, node, tmp_path):
    def ask(enabled):
        table.call("UpdateContinuousBackups",
                   PointInTimeRecoverySpecification={"PointInTimeRecoveryEnabled": enabled})

    table = node.connect(Dynamo).create()
    ask(True)
    wait_warning(cluster, "table-without-backup", table.name)
    assert node.kvctl("snapshot", "save", str(tmp_path / "backup")).returncode == 0
    wait_warning(cluster, "table-without-backup", None)
    old = kv.ConfigSet(name="last-backup", value=int(time.time()) - 26 * 3600)
    assert node.call(config_set=old).code == kv.OK
    wait_warning(cluster, "table-without-backup", table.name)
    ask(False)
    wait_warning(cluster, "table-without-backup", None)


def test_encryption_is_logged_once_and_clients_see_no_round(cluster, node):
    def named():
        return re.findall(r"not_encrypted table=(\w+).*kvd encrypts no files", node.log.read_text())

    def counts():
        return {name: value for name, value in node.metrics().items()
                if re.match(r"kvd_(reads|requests|commands_proposed|dynamodb)_", name)}

    db, names = node.connect(Dynamo), []
    for _ in range(2):
        table = db.create({"SSESpecification": {"Enabled": True}, **with_stream()})
        set_ttl(table, True)
        names.append(table.name)
        before = counts()
        wait_until(lambda: table.name in named(), "the node logs the table")
        assert before and counts() == before
    assert named() == names


def test_streams_that_would_fill_the_store(tmp_path):
    def write():
        busy.put(p="a", v=os.urandom(1000))
        return "streams-fill-store" in shown(node)

    with Cluster(tmp_path, nodes=1) as cluster:
        node = cluster.leader()
        assert node.kvctl("config", "set", "data-limit", "16MiB").returncode == 0
        quiet, busy = (node.connect(Dynamo).create(with_stream()) for _ in range(2))
        quiet.put(p="a")
        wait_until(write, "the node warns")
        assert list(shown(node)) == ["streams-fill-store"]
        wait_warning(cluster, "streams-fill-store", f"table {busy.name} has the largest")
        assert node.kvctl("config", "set", "data-limit", "512MiB").returncode == 0
        wait_warning(cluster, "streams-fill-store", None)
