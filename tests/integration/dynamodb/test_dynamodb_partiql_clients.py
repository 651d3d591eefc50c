"""PartiQL through boto3, awscli and the JavaScript SDK."""

import json
from decimal import Decimal
from pathlib import Path

import pytest

import aws_clients
from dynamo import item


@pytest.fixture
def table(db):
    return db.create(p="S", s="N")


def test_boto3(db, table):
    client = aws_clients.boto(db.port, resource=True).meta.client
    info = {"rating": Decimal("4.5"), "tags": {"x"}}
    inserts = [{"Statement": f"INSERT INTO \"{table.name}\" VALUE {{'p': ?, 's': ?, 'info': ?}}",
                "Parameters": ["Zürich", s, info]} for s in range(3)]
    client.execute_transaction(TransactStatements=inserts[:2])
    with pytest.raises(client.exceptions.DuplicateItemException):
        client.execute_statement(**inserts[0])
    assert ["Error" in one for one in client.batch_execute_statement(
        Statements=inserts)["Responses"]] == [True, True, False]
    assert client.execute_statement(Statement=f'SELECT info FROM "{table.name}" WHERE p = ?',
                                    Parameters=["Zürich"])["Items"] == [{"info": info}] * 3


def test_awscli(db, table):
    table.put(p="a", s=1, n=1)
    result = aws_clients.awscli(
        db.port, "execute-statement", "--parameters", '[{"S": "a"}]', "--statement",
        f"UPDATE {table.name} SET n = n + 1 WHERE p = ? AND s = 1 RETURNING MODIFIED NEW *")
    assert json.loads(result.stdout) == {"Items": [item(n=2)]}, result.stderr


def test_javascript(db, table):
    program = Path(__file__).with_name("programs") / "partiql.js"
    assert aws_clients.nodejs(db.port, program, table.name) == "done\n"
