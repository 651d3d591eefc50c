"""awscli and the JavaScript SDK sign with the key that kvctl prints."""

import json

import pytest

from aws_clients import awscli, nodejs
from kvcluster import run_kvctl
from usagecase import PASSWORD, switch_on

pytestmark = pytest.mark.cluster(nodes=1)

SCRIPT = """
const { DynamoDB } = require('@aws-sdk/client-dynamodb');
const { NodeHttp2Handler } = require('@smithy/node-http-handler');

async function list(options) {
  const client = new DynamoDB({ endpoint: process.env.DYNAMODB_ENDPOINT, ...options });
  const outcome = await client.listTables({})
    .then((answer) => answer.TableNames, (error) => error.name);
  client.destroy();
  return outcome;
}

Promise.all([
  list({}),
  list({ requestHandler: new NodeHttp2Handler() }),
  list({ systemClockOffset: -3600000 }),
  list({ credentials: { accessKeyId: process.env.AWS_ACCESS_KEY_ID, secretAccessKey: 'wrong' } }),
]).then((outcomes) => console.log(JSON.stringify(outcomes)));
"""


@pytest.fixture(scope="module")
def keys(shared_cluster):
    node = shared_cluster.leader()
    switch_on(node, node.admin())
    result = run_kvctl(node.endpoint(), "--user", "root", "--password-file", "-",
                       "user", "access-key", stdin=PASSWORD.decode(), check=True)
    variables = dict(line.split("=") for line in result.stdout.splitlines())
    return variables["AWS_ACCESS_KEY_ID"], variables["AWS_SECRET_ACCESS_KEY"]


def test_awscli(node, keys):
    result = awscli(node.ports["client"], "list-tables", keys=keys)
    assert json.loads(result.stdout) == {"TableNames": []}
    assert "UnrecognizedClientException" in awscli(node.ports["client"], "list-tables").stderr


def test_the_javascript_sdk_also_over_http2_and_with_a_wrong_clock(node, keys, tmp_path):
    script = tmp_path / "list.js"
    script.write_text(SCRIPT)
    outcomes = json.loads(nodejs(node.ports["client"], script, keys=keys))
    assert outcomes == [[], [], [], "InvalidSignatureException"]
