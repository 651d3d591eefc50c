"""On a terminal, kvctl prints the keys of databases and tables by name. Programs get the bytes."""

import json
import re
from decimal import Context, Decimal

import pytest
import redis

import aws_clients
from dynamo import definitions, schema
from kvctl_process import run
from kvd_process import Kvd
from terminal import Terminal

CART = r"\xff\xffkvd\x00d\x01cart:1"
NUMBERS = ["0", "1", "-1", "10", "99", "100", "0.05", "-12.5", "1" + "0" * 125,
           "0." + "0" * 127 + "1", "-" + "9" * 38]


def on_screen(endpoints, folder, line):
    script = f"unset COLUMNS; stty cols 300 rows 50; {line}; echo END $?; read x"
    with Terminal(endpoints, folder, "sh", "-c", script) as terminal:
        return terminal.shows(r"END \d+\r?\n").rpartition("END ")[0].replace("\r", "")


def create(port, name, types, **more):
    return aws_clients.boto(port, resource=True).create_table(
        TableName=name, BillingMode="PAY_PER_REQUEST", KeySchema=schema("p", "s"),
        AttributeDefinitions=definitions(**types), **more)


@pytest.fixture
def screen(endpoints, tmp_path):
    return lambda line: on_screen(endpoints, tmp_path, line)


@pytest.fixture(autouse=True)
def cart(kvd):
    db = redis.Redis(*kvd, db=1)
    db.flushall()
    db.set("cart:1", "x")
    return db


@pytest.fixture
def orders(server, cart):
    index = {"IndexName": "by-city", "KeySchema": schema("city", "s"),
             "Projection": {"ProjectionType": "ALL"}}
    table = create(server.client_port, "my.orders", dict(p="S", s="N", city="S"),
                   GlobalSecondaryIndexes=[index],
                   StreamSpecification={"StreamEnabled": True, "StreamViewType": "NEW_IMAGE"})
    table.put_item(Item={"p": "ann", "s": 42, "city": "Zürich"})
    return table


def test_a_listing(screen, orders):
    rows = dict(line.split("\t") for line in screen("kvctl range").splitlines())
    rows = {re.sub(r"\d{4}-\S+", "LABEL", name): value for name, value in rows.items()}
    item = '[table my.orders] item "ann", 42'
    assert list(rows) == [
        "[table my.orders] definition", item, "[table my.orders] stream LABEL head",
        "[table my.orders] stream LABEL records", '[table my.orders] index 0 "Zürich", 42',
        "[db 1] cart:1"]
    assert json.loads(rows[item]) == {"p": {"S": "ann"}, "s": {"N": "42"}, "city": {"S": "Zürich"}}
    assert rows['[table my.orders] index 0 "Zürich", 42'] == item
    for line in "ls -o table", "keys '*'", "usage":
        text = screen(f"kvctl {line}")
        assert item in text and "[db 1] cart:1" in text, line


def test_programs_get_the_stored_keys(endpoints, screen):
    assert run(endpoints, "ls") == CART + "\n"
    assert screen("kvctl ls -o text") == screen("kvctl ls | cat") == CART + "\n"
    assert screen("kvctl ls --json") == screen("kvctl ls -o json") == run(endpoints, "ls", "--json")
    assert CART in run(endpoints, "ls", "-o", "table")
    assert "(db 1) cart:1" in screen("kvctl usage -o text")


def test_each_number_and_binary(server, screen):
    table = create(server.client_port, "values", dict(p="B", s="N"))
    for number in NUMBERS:
        table.put_item(Item={"p": b"\0\xff", "s": Decimal(number).normalize(Context(prec=38))})
    assert screen("kvctl ls dynamodb/values/i").splitlines() == \
        [f"[table values] item 0x00ff, {number}" for number in sorted(NUMBERS, key=Decimal)]


def test_tables_below_another_prefix(tmp_path):
    with Kvd(tmp_path, "--dynamodb-prefix", "apps/tables/") as server:
        server.wait_serving()
        create(server.client_port, "users", dict(p="S", s="S")).put_item(Item={"p": "a", "s": "b"})
        assert on_screen(server.endpoint, tmp_path, "kvctl ls") == \
            'apps/tables/users/d\n[table users] item "a", "b"\n'


def test_names_stay_text(endpoints, screen, cart):
    cart.set("\x1b[2J\n", "x")
    cart.set("dynamodb/orders/d", "x")
    run(endpoints, "put", "[db 1] cart:1", "plain")
    assert screen("kvctl ls").splitlines() == \
        [r"\[db 1] cart:1", r"[db 1] \x1b[2J\n", "[db 1] cart:1", "[db 1] dynamodb/orders/d"]
    assert screen("kvctl --db 1 ls").splitlines() == [r"\x1b[2J\n", "cart:1", "dynamodb/orders/d"]


def test_other_commands(endpoints, screen, cart):
    lease = run(endpoints, "-o", "value", "lease", "grant", "1h").strip()
    put = run(endpoints, "--db", 1, "put", "cart:1", "y", "--lease", lease, "--json")
    revision = json.loads(put)["revision"]
    assert screen(f"kvctl watch --all --rev {revision} --count 1") == \
        f"{revision}\tput\t[db 1] cart:1\ty\n"
    assert screen("kvctl randomkey") == "[db 1] cart:1\n"
    assert "   [db 1] cart:1\n" in screen(r"printf 'then\nrandomkey\n' | kvctl txn")
    assert screen(f"kvctl lease info {lease}").endswith("\n[db 1] cart:1\n")
    cart.set("new", "x")
    assert "- [db 1] new: x" in screen(f"kvctl rollback --all --to {revision} --dry-run --diff")


def test_grants(endpoints, screen, cart):
    run(endpoints, "auth", "trial")
    cart.execute_command("ACL", "SETUSER", "ada", "on", ">secret", "~cart:*")
    run(endpoints, "auth", "off")
    assert "--prefix [db 1] cart:" in screen("kvctl user list")
    assert "[db" not in run(endpoints, "user", "list")


def test_top(endpoints, tmp_path, cart, orders):
    with Terminal(endpoints, tmp_path, "kvctl", "top", "--interval", "200ms") as top:
        seen = ""
        for serial in range(100):
            seen += top.shows("busiest prefixes")
            if "[db 1] cart: " in seen and "[table my.orders] " in seen:
                return
            cart.set("cart:1", serial)
            orders.put_item(Item={"p": "bob", "s": serial})
    pytest.fail(seen)
