// The JavaScript SDK, with its document client.
const assert = require('node:assert/strict');
const { DynamoDB, waitUntilTableExists, waitUntilTableNotExists } = require('@aws-sdk/client-dynamodb');
const { DynamoDBDocument, paginateQuery } = require('@aws-sdk/lib-dynamodb');

const client = new DynamoDB({ endpoint: new URL(process.env.DYNAMODB_ENDPOINT).href });
const documents = DynamoDBDocument.from(client);
const waiter = { client, minDelay: 0.05, maxDelay: 0.2, maxWaitTime: 30 };
const TableName = 'readings';

async function main() {
  const { TableDescription } = await client.createTable({
    TableName,
    BillingMode: 'PAY_PER_REQUEST',
    KeySchema: [{ AttributeName: 'sensor', KeyType: 'HASH' }, { AttributeName: 'tick', KeyType: 'RANGE' }],
    AttributeDefinitions: [
      { AttributeName: 'sensor', AttributeType: 'S' }, { AttributeName: 'tick', AttributeType: 'N' },
      { AttributeName: 'day', AttributeType: 'N' }, { AttributeName: 'level', AttributeType: 'N' }],
    GlobalSecondaryIndexes: [{
      IndexName: 'levels',
      KeySchema: Object.entries({ sensor: 'HASH', day: 'HASH', level: 'RANGE', tick: 'RANGE' })
        .map(([AttributeName, KeyType]) => ({ AttributeName, KeyType })),
      Projection: { ProjectionType: 'KEYS_ONLY' },
    }],
  });
  assert(Math.abs(TableDescription.CreationDateTime - Date.now()) < 600_000);
  await waitUntilTableExists(waiter, { TableName });

  const Key = { sensor: 'roof', tick: -0.5 };
  const Item = { ...Key, huge: 2n ** 100n, bytes: Uint8Array.of(0, 255), units: new Set(['°C', '🌡']),
    nested: { list: [null, true, ''] } };
  const create = { TableName, Item, ConditionExpression: 'attribute_not_exists(sensor)' };
  await documents.put(create);
  assert.deepEqual((await documents.get({ TableName, Key })).Item, Item);

  const puts = [10, 9, 100, 1].map((tick) => ({
    PutRequest: { Item: { sensor: 'roof', tick, day: 1, level: tick % 2 } } }));
  await documents.batchWrite({ RequestItems: { [TableName]: puts } });
  const pages = [];
  for await (const page of paginateQuery({ client: documents, pageSize: 2 }, {
    TableName, KeyConditionExpression: 'sensor = :s', ExpressionAttributeValues: { ':s': 'roof' },
  })) pages.push(page.Items.map((item) => item.tick));
  assert.deepEqual(pages, [[-0.5, 1], [9, 10], [100]]);
  const ticks = [];
  for await (const page of paginateQuery({ client: documents, pageSize: 3 }, {
    TableName, IndexName: 'levels', KeyConditionExpression: 'sensor = :s AND #d = :d',
    ExpressionAttributeNames: { '#d': 'day' }, ExpressionAttributeValues: { ':s': 'roof', ':d': 1 },
  })) ticks.push(...page.Items.map((item) => item.tick));
  assert.deepEqual(ticks, [10, 100, 1, 9]);

  const refusal = await documents.put({ ...create, ReturnValuesOnConditionCheckFailure: 'ALL_OLD' })
    .catch((error) => error);
  assert.equal(refusal.name, 'ConditionalCheckFailedException');
  assert.deepEqual(refusal.Item.tick, { N: '-0.5' });
  assert(refusal.$metadata.requestId);

  const total = { TableName, Key: { sensor: 'all', tick: 0 } };
  const Update = { ...total, UpdateExpression: 'ADD seen :n', ExpressionAttributeValues: { ':n': 1 } };
  const canceled = await documents.transactWrite({ TransactItems: [{ Update }, { Put: create }] })
    .catch((error) => error);
  assert.deepEqual(canceled.CancellationReasons.map((reason) => reason.Code), ['None', 'ConditionalCheckFailed']);
  await documents.transactWrite({ TransactItems: [{ Update }, { Delete: { TableName, Key } }] });
  const { Responses } = await documents.transactGet({ TransactItems: [{ Get: { TableName, Key } }, { Get: total }] });
  assert.deepEqual(Responses.map((response) => response.Item), [undefined, { ...total.Key, seen: 1 }]);

  await client.deleteTable({ TableName });
  await waitUntilTableNotExists(waiter, { TableName });
  console.log('done');
}

main();
