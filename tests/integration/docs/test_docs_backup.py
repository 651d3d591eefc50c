"""The commands of docs/operations/backup.md, typed in as they stand."""

import os
import pathlib
import re
import subprocess

from backups import with_cluster_id
from kvcluster import KVCTL, KVD, PATIENCE_S, ROOT, Cluster, kv

BLOCK = re.compile(r"^```sh\n(.*?)^```$", re.MULTILINE | re.DOTALL)
# The page starts something that stays.
ENDS = "trap 'kill $(jobs -p); wait' EXIT\n"
PAGE = ROOT / "docs" / "operations" / "backup.md"


def test_each_command(tmp_path):
    blocks = BLOCK.findall(PAGE.read_text())
    commands = "".join(blocks)
    for word in "snapshot follow", "snapshot save", "kvd restore", "kvd recover", "import --lines":
        assert word in commands
    programs = tmp_path / "bin"
    programs.mkdir()
    for program in KVCTL, KVD:
        (programs / pathlib.Path(program).name).symlink_to(program)
    with Cluster(tmp_path) as cluster:
        client = cluster.leader().client()
        assert client.put(b"a", b"1").code == kv.OK
        client.close()
        commands = with_cluster_id(commands, cluster.leader().ask_status().cluster_id)
        environment = {
            **os.environ,
            "PATH": f"{programs}:{os.environ['PATH']}",
            "KVCTL_ENDPOINTS": cluster.endpoints(),
        }
        result = subprocess.run(
            ["bash", "-ec", ENDS + commands],
            cwd=tmp_path,
            env=environment,
            capture_output=True,
            text=True,
            timeout=3 * PATIENCE_S,
            stdin=subprocess.DEVNULL,
        )
    assert result.returncode == 0, result
    assert ".snap: revision " in result.stdout
    assert "1 keys of " in result.stdout
    assert "kvd --node-id 4 --data-dir restored" in result.stdout
    assert "node 4 of cluster" in result.stdout
    assert "1 keys: 0 created, 0 changed" in result.stdout
