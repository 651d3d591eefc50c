"""The usual flows of boto3, and the requests with which Terraform locks its state."""

import concurrent.futures
from decimal import Decimal

import pytest
from boto3.dynamodb.conditions import Attr, Key
from boto3.dynamodb.types import Binary

import aws_clients
from dynamo import Dynamo, Table, definitions, index, item, new_name, schema

OFTEN = {"Delay": 0.02, "MaxAttempts": 1500}


@pytest.fixture(scope="module")
def resource(shared_cluster):
    return aws_clients.boto(shared_cluster.followers()[0].ports["client"], resource=True)


@pytest.fixture
def table(resource):
    table = resource.create_table(TableName=new_name(), BillingMode="PAY_PER_REQUEST",
                                  KeySchema=schema("shop", "serial"),
                                  AttributeDefinitions=definitions(shop="S", serial="N"))
    table.wait_until_exists(WaiterConfig=OFTEN)
    with table.batch_writer() as batch:
        for serial in range(60):
            batch.put_item({"shop": f"s{serial % 2}", "serial": serial, "price": serial % 10})
    return table


def serials(table, operation, **request):
    pages = table.meta.client.get_paginator(operation).paginate(
        TableName=table.name, PaginationConfig={"PageSize": 4}, **request)
    return [one["serial"] for page in pages for one in page["Items"]]


def test_an_item_keeps_its_types_through_a_conditional_update(table):
    key = {"shop": "Zürich", "serial": 1}
    order = {**key, "price": Decimal("0.1"), "seal": Binary(b"\0\xff"), "sizes": {1, 2},
             "lines": [{"gift": True, "note": None}, ""]}
    table.put_item(Item=order)
    assert table.get_item(Key=key)["Item"] == order
    update = dict(Key=key, UpdateExpression="ADD price :more", ReturnValues="ALL_NEW",
                  ExpressionAttributeValues={":more": Decimal("0.2")},
                  ConditionExpression=Attr("lines[0].gift").eq(True) & ~Attr("price").gt(
                      Decimal("0.1")))
    assert table.update_item(**update)["Attributes"] == {**order, "price": Decimal("0.3")}
    with pytest.raises(table.meta.client.exceptions.ConditionalCheckFailedException):
        table.update_item(**update)


def test_paginators(table):
    early = Key("shop").eq("s1") & Key("serial").lt(30)
    assert serials(table, "query", ScanIndexForward=False, FilterExpression=Attr("price").eq(9),
                   KeyConditionExpression=early) == [29, 19, 9]
    segments = [serials(table, "scan", Segment=i, TotalSegments=3) for i in range(3)]
    assert sorted(sum(segments, [])) == list(range(60))


def test_a_table_gets_an_index_and_is_deleted(node, resource, table):
    table.update(AttributeDefinitions=definitions(price="N", serial="N"),
                 GlobalSecondaryIndexUpdates=[{"Create": index("prices", "price", "serial")}])
    Table(node.connect(Dynamo), table.name).wait_active()
    with table.batch_writer() as batch:
        batch.delete_item({"shop": "s1", "serial": 13})
    assert serials(table, "query", IndexName="prices",
                   KeyConditionExpression=Key("price").eq(3)) == [3, 23, 33, 43, 53]
    table.reload()
    assert table.item_count == 59 and table in resource.tables.page_size(1)
    table.delete()
    table.wait_until_not_exists(WaiterConfig=OFTEN)
    assert table not in resource.tables.all()


def test_one_run_of_terraform_gets_the_lock(cluster, node):
    name = node.connect(Dynamo).create(LockID="S").name
    clients = [aws_clients.boto(each.ports["client"]) for each in cluster.nodes.values()]
    key = item(LockID="bucket/prod/terraform.tfstate")

    def lock(run):
        """Returns the run that holds the lock."""
        client = clients[run % len(clients)]
        try:
            client.put_item(TableName=name, Item=key | item(Info=str(run)),
                            ConditionExpression="attribute_not_exists(LockID)")
            return run
        except client.exceptions.ConditionalCheckFailedException:
            return int(client.get_item(TableName=name, Key=key, ConsistentRead=True,
                                       ProjectionExpression="LockID, Info")["Item"]["Info"]["S"])

    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        for runs in (range(first, first + 6) for first in range(0, 30, 6)):
            holders = set(pool.map(lock, runs))
            assert len(holders) == 1 and holders <= set(runs)
            clients[0].delete_item(TableName=name, Key=key)
