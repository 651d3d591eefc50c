"""OpenTofu and the AWS provider manage programs/table.tf, with the guide's provider block."""

import http.server
import json
import re
import shutil
import signal
import subprocess
import threading
from pathlib import Path

import pytest

import aws_clients
import newest
from dynamo import Dynamo, Table, item
from kvcluster import HOST, LONG, ROOT

pytestmark = pytest.mark.cluster(nodes=1, options=["--dynamodb-strict"], fresh=True)
KEY = "arn:aws:kms:us-east-1:111122223333:key/orders"


@pytest.fixture
def elsewhere():
    """Yields a URL on loopback for each request that is not for kvd. Checks that none comes."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def parse_request(self):
            super().parse_request()
            strays.append((self.requestline, self.headers["X-Amz-Target"]))
            self.send_error(403)
            return False

    strays = []
    with http.server.HTTPServer((HOST, 0), Handler) as server:
        threading.Thread(target=server.serve_forever).start()
        yield aws_clients.url(server.server_port)
        server.shutdown()
    assert strays == []


class Tofu:
    def __init__(self, folder, environment):
        self.folder, self.environment, self.variables = folder, environment, {}
        self.program = newest.program("opentofu", "tofu")

    def run(self, *words, code=0):
        result = subprocess.run([self.program, *words], cwd=self.folder, env=self.environment,
                                stdin=subprocess.DEVNULL, capture_output=True, text=True,
                                timeout=400)
        assert result.returncode == code, result.stdout + result.stderr
        return result.stdout + result.stderr

    def plans_nothing(self):
        self.run("plan", "-detailed-exitcode")

    def apply(self, **changes):
        self.variables.update(changes)
        (self.folder / "terraform.tfvars.json").write_text(json.dumps(self.variables))
        assert " 0 destroyed" in self.run("apply", "-auto-approve")
        self.plans_nothing()


@pytest.fixture
def tofu(node, tmp_path_factory, elsewhere):
    """One process of the provider serves all commands, since each start takes seconds. So
    OpenTofu needs no `init` and no registry."""
    package = newest.program("terraform-provider-aws").parents[1]
    folder = tmp_path_factory.mktemp("tofu")
    page = (ROOT / "docs/guide/dynamodb.md").read_text()
    block = re.search(r"^```hcl\n(.*?)^```$", page, re.MULTILINE | re.DOTALL)[1]
    (folder / "provider.tf").write_text(block.replace(":4700", f":{node.ports['client']}"))
    shutil.copy(Path(__file__).with_name("programs") / "table.tf", folder)
    environment = {
        **{name: value for name, value in aws_clients.environment(elsewhere).items()
           if name.startswith("AWS_")},
        "HOME": str(folder), "CHECKPOINT_DISABLE": "1", "TF_CLI_ARGS": "-no-color -input=false",
        "HTTP_PROXY": elsewhere, "HTTPS_PROXY": elsewhere, "NO_PROXY": HOST, "GOGC": "400"}
    with subprocess.Popen([next(package.glob("plugins/**/terraform-provider-aws*")), "-debug"],
                          env=environment, text=True, stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as provider:
        try:
            address = next(line for line in provider.stdout if "PROVIDERS='" in line).split("'")[1]
            yield Tofu(folder, {**environment, "TF_REATTACH_PROVIDERS":
                                address.replace("registry.terraform.io/", "")})
        finally:
            provider.send_signal(signal.SIGINT)


def change_import_and_destroy(tofu, table):
    table.put(customer="ada", id="1")
    tofu.apply(key=KEY, days=7, view="KEYS_ONLY", tags={"owner": "ada"},
               indexes={"by-state": {"hash": ["state"], "range": []},
                        "by-shop": {"hash": ["shop", "city"], "range": ["day"]}})
    assert table.describe()["SSEDescription"]["KMSMasterKeyArn"] == KEY

    (tofu.folder / "terraform.tfstate").unlink()
    for name in "orders", "sessions":
        tofu.run("import", f"aws_dynamodb_table.{name}", name)
    tofu.plans_nothing()

    assert "deletion protection" in tofu.run("destroy", "-auto-approve",
                                             "-target=aws_dynamodb_table.orders", code=1)
    tofu.apply(on=False, protected=False, key=None, days=None, units=5)
    assert "SSEDescription" not in table.describe()
    tofu.apply(on=True, units=7)
    assert table.items() == [item(customer="ada", id="1")]
    tofu.run("destroy", "-auto-approve")
    assert table.db.call("ListTables")["TableNames"] == []


def test_the_plan_after_an_apply_is_empty(node, tofu):
    tofu.apply()
    table = Table(node.connect(Dynamo), "orders")
    assert {"SSEDescription", "LatestStreamArn", "GlobalSecondaryIndexes"} <= set(table.describe())
    if LONG:
        change_import_and_destroy(tofu, table)
