"""The examples of JSON documents in the guide, with the addresses of the test."""

import os
import re
import subprocess

import pytest

from kvcluster import KVCTL, ROOT, WITH_REDIS

pytestmark = pytest.mark.cluster(nodes=1, options=[WITH_REDIS])


def output_of(page, node, cluster):
    text = (ROOT / "docs" / "guide" / page).read_text()
    blocks = re.findall(r"^```sh\n(.*?)^```$", text, re.M | re.S)
    commands = "".join(block for block in blocks if "JSON.SET" in block)
    return subprocess.check_output(
        ["bash", "-ec", commands.replace("4703", str(node.ports["redis"]))], text=True, timeout=60,
        env={**os.environ, "KVCTL_ENDPOINTS": cluster.endpoints(),
             "PATH": f"{os.path.dirname(KVCTL)}:{os.environ['PATH']}"})


def test_the_first_document(node, cluster):
    assert output_of("json.md", node, cluster).split() == [
        "OK", "2", "[5]", "[5,2]", '{"items":[{"name":"tea","count":5},{"name":"jam","count":2}]}']


def test_a_field_of_the_configuration(node, cluster):
    output = output_of("service-configuration.md", node, cluster)
    _, history = output.split('\n{"db":{"host":"db.example","port":5433}}\n')
    assert sorted(re.findall(r"port\W+(\d+)", history)) == ["5432", "5433"]
