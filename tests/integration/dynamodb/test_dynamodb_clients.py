"""The usual flows of awscli, and of SDKs and libraries. Most of programs/ check their answers."""

import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

import aws_clients
import newest
import s3_export
from dynamo import Dynamo, Table, definitions, index, item
from kvcluster import KVCTL, ROOT, WITH_REDIS, kv
from languages import DEBIAN_GOPATH

PROGRAMS = Path(__file__).with_name("programs")


@pytest.fixture
def port(cluster):
    return cluster.followers()[0].ports["client"]


@pytest.mark.cluster(nodes=1, options=[WITH_REDIS], fresh=True)
def test_the_commands_of_the_guide(node, tmp_path):
    def blocks_of(name):
        page = (ROOT / "docs/guide" / name).read_text()
        return re.findall(r"^```sh\n(.*?)^```$", page, re.MULTILINE | re.DOTALL)

    first_table, *rest = blocks_of("dynamodb.md")
    commands = "".join([first_table, *blocks_of("dynamodb-streams.md"),
                        *blocks_of("dynamodb-partiql.md"), *rest])
    assert set(re.findall(r"\baws .*", commands)) == {
        f'aws {service} --endpoint-url http://127.0.0.1:4700 "$@"; }}'
        for service in ("dynamodb", "dynamodbstreams")}
    ports = {"4700": node.ports["client"], "4703": node.ports["redis"]}
    commands = re.sub("|".join(ports), lambda found: str(ports[found[0]]), commands)
    exported = item(customer="bob", id=2)
    s3_export.write(tmp_path, [exported]).rename(tmp_path / "export")
    (tmp_path / "docs").symlink_to(ROOT / "docs")

    result = aws_clients.run(node.ports["client"], "env", "-C", tmp_path,
                             f"PATH={Path(KVCTL).parent}:/usr/bin",
                             f"KVCTL_ENDPOINTS={node.endpoint()}", "bash", "-exc", commands)
    assert result.returncode == 0, result.stderr
    assert re.search(r'"ACTIVE".*"19\.9".*MODIFY\t19\.9\t25\n.*orders has 2 items'
                     r'.*"TableNames": \[\s*"orders".*\nOK\nNOPERM', result.stdout, re.DOTALL)
    assert "\n1\tpaid\n" in result.stdout
    with node.redis() as redis:
        redis.call("AUTH", "cache", (tmp_path / "cache.password").read_text().strip())
        for words in ["FLUSHDB"], ["SWAPDB", 0, 1], ["DEL", "dynamodb/orders/d"]:
            assert redis.call(*words).startswith(b"-NOPERM")

    assert node.admin().call(auth_set=kv.AuthSet(mode=kv.AUTH_OFF)).code == kv.OK
    orders = Table(node.connect(Dynamo), "orders")
    assert orders.get(customer="bob", id=2) == exported
    with node.redis() as redis:
        assert redis.call("FLUSHALL") == b"+OK\r\n"
        assert orders.get(customer="bob", id=2) == exported
        assert node.call(protect=kv.Protect(prefix=b"dynamodb/", remove=True)).code == kv.OK
        assert redis.call("FLUSHALL") == b"+OK\r\n"
    orders.refuses("ResourceNotFoundException", "Scan")


def test_awscli_joins_pages_and_names_errors(port):
    table = Dynamo(port).create(p="N")
    table.fill(item(p=number) for number in range(5))
    scan = aws_clients.awscli(port, "scan", "--table-name", table.name, "--page-size", "2",
                              "--query", "sort(Items[].p.N)")
    assert json.loads(scan.stdout) == list("01234"), scan.stderr
    refusal = aws_clients.awscli(port, "delete-table", "--table-name", "absent")
    assert refusal.returncode == 254 and "(ResourceNotFoundException)" in refusal.stderr


@pytest.mark.parametrize("name", ["sdk", "dynamoose"])
def test_javascript(port, name):
    assert aws_clients.nodejs(port, PROGRAMS / f"{name}.js") == "done\n"


def test_electrodb(port):
    settings = {"AttributeDefinitions": definitions(pk="S", sk="S", gpk="S", gsk="S", pier="S",
                                                    day="S", hour="N", id="S"),
                "GlobalSecondaryIndexes": [index("gsi", "gpk", "gsk"),
                                           index("times", ["pier", "day"], ["hour", "id"])]}
    table = Dynamo(port).create(settings, pk="S", sk="S")
    assert aws_clients.nodejs(port, PROGRAMS / "electrodb.js", table.name) == "done\n"


def test_go(port, tmp_path):
    source = shutil.copytree(PROGRAMS / "go", tmp_path / "src" / "events")
    (source / "go.mod").write_text("module events\ngo 1.19\n")
    # The SDK compiles faster without optimization and debug information.
    subprocess.run(["go", "build", "-gcflags=github.com/aws/...=-N -l -dwarf=false",
                    "-ldflags=-s -w"], cwd=source, check=True,
                   env=os.environ | {"GO111MODULE": "off", "GOPATH": f"{tmp_path}:{DEBIAN_GOPATH}"})
    table = Dynamo(port).create(Stream="S", Version="N")
    result = aws_clients.run(port, source / "events", table.name)
    assert result.stderr == ""
    assert result.stdout.splitlines() == ["2 exists", "None ConditionalCheckFailed",
                                          "[{cart 2 [0 2]} {cart 3 [0 3]}]", "[{cart 4 [0 4]}]"]


def test_pynamodb(port):
    python = newest.program("pynamodb", "python", "6.0")
    result = aws_clients.run(port, python, "-I", PROGRAMS / "pynamodb_models.py")
    assert result.stdout == "done\n", result.stderr
