"""The man pages say what the help says, and man prints them without a warning."""

import os
import re
import subprocess

import pytest

from kvcluster import BUILD, KVCTL, KVD, ROOT

MAN = ROOT / "docs" / "man"
PAGES = ("kvctl.1", "kvd.8", "kvd.yaml.5", "kvd-etcd.8")


def output_of(*command):
    result = subprocess.run(command, capture_output=True, encoding="utf-8", timeout=60,
                            env={**os.environ, "LC_ALL": "C.UTF-8", "MANWIDTH": "80"})
    assert (result.returncode, result.stderr) == (0, "")
    return result.stdout


@pytest.fixture(scope="module")
def pages():
    """The text of each page, on one line."""
    return {name: " ".join(output_of("man", "--warnings=w", "-l", MAN / name).split())
            for name in PAGES}


def test_pages_are_up_to_date(tmp_path):
    output_of(MAN / "generate", BUILD, "--into", tmp_path)
    stale = [name for name in PAGES if (tmp_path / name).read_text() != (MAN / name).read_text()]
    assert stale == [], f"run docs/man/generate {BUILD}"


def test_each_command_and_option_is_there(pages):
    summaries = re.findall(r"(?m)^  [a-z]\S*(?: \S+)? {2,}(.*)$", output_of(KVCTL, "help"))
    assert len(summaries) > 100
    assert [text for text in summaries if text[1:] not in pages["kvctl.1"]] == []
    options = re.findall(r"(?m)^  --(\S+) .*\n +\(default", output_of(KVD, "--help"))
    assert len(options) > 30
    for name in options:
        assert f" --{name} VALUE " in pages["kvd.8"] and f" {name} " in pages["kvd.yaml.5"]


def test_examples_can_be_copied(pages):
    assert "--exec 'ssh ${KV_ENDPOINT%:*} sudo systemctl restart kvd'" in pages["kvctl.1"]
    assert r'double quotes allow \n \t \\ \" \xNN' in pages["kvctl.1"]
