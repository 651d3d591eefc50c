"""Saves, loses and replaces shards of one node."""

import pathlib
import re
import shutil
import subprocess

from kvcluster import KVD
from shards import Shard
from shards_kvctl import objects


def kvd(*words):
    return subprocess.run([KVD, *map(str, words)], capture_output=True, text=True)


def save(shards, folder, *options):
    return pathlib.Path(objects(shards, "snapshot", "save", folder, *options)[0]["set"])


def options_after(restore):
    return [*re.search(r"--node-id \d+", restore.stdout)[0].split(), "--members="]


def replace(shards, number, *backup, elsewhere=False):
    """Starts the shard again of a backup, or empty. Elsewhere, the former one goes on running."""
    if elsewhere:
        shards[number] = shards.stack.push(Shard(shards[number].directory / "elsewhere", 1))
        shards[number].directory.mkdir()
    else:
        shards[number].nodes[1].kill()
        shutil.rmtree(shards[number].nodes[1].directory)
    shard = shards[number]
    shard.options = ["--sharded"]
    if backup:
        result = kvd("restore", *backup, "--data-dir", shard.nodes[1].directory)
        assert result.returncode == 0, result.stderr
        shard.options = options_after(result)
    shard.heal()
    assert not backup or ("shard repair" in result.stdout) == shard.state().needs_repair


def repair(shards):
    return ["shard", "repair", *(shard.endpoints() for shard in shards.values())]
