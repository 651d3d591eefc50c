"""Other users of the machine get neither the files of a node nor its memory."""

import pathlib
import resource

import pytest
from kvd_process import Kvd


@pytest.mark.parametrize("wanted", [False, True])
def test_core_files_are_written_only_on_request(tmp_path, wanted):
    with Kvd(tmp_path, *(["--core-dumps=true"] if wanted else [])) as node:
        soft, hard = resource.prlimit(node.process.pid, resource.RLIMIT_CORE)
        mappings = int(pathlib.Path(f"/proc/{node.process.pid}/coredump_filter").read_text(), 16)
    assert (mappings != 0) == wanted
    # At exactly one byte the kernel also starts no handler.
    assert (soft == 1) == (not wanted and hard != 0)


def test_a_start_restricts_each_file_that_a_node_has_written(tmp_path):
    with Kvd(tmp_path):
        pass
    paths = [tmp_path / "data", *(tmp_path / "data").rglob("*")]
    for path in paths:
        assert path.stat().st_mode & 0o077 == 0, path
        path.chmod(0o750 if path.is_dir() else 0o640)
    (tmp_path / "ports").unlink()
    with Kvd(tmp_path):
        assert [path for path in paths if path.exists() and path.stat().st_mode & 0o077] == []
