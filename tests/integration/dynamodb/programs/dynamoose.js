// Dynamoose makes a table, uses it, and adds an index for a later schema.
const assert = require('node:assert/strict');
const dynamoose = require('dynamoose');

dynamoose.aws.ddb.set(new dynamoose.aws.ddb.DynamoDB({ endpoint: new URL(process.env.DYNAMODB_ENDPOINT).href }));
const fields = { isbn: String, author: { type: String, index: true }, shelf: String, copies: Number,
  notes: { type: Array, schema: [String] } };
const isbns = (books) => Array.from(books, (book) => book.isbn).sort();

async function open(name, schema, options) {
  const model = dynamoose.model(name, schema);
  await new dynamoose.Table('books', [model], {
    initialize: false, waitForActive: { enabled: true, check: { frequency: 20, timeout: 30_000 } }, ...options,
  }).initialize();
  return model;
}

async function main() {
  const Book = await open('Book', fields, { tags: { team: 'library' } });
  const first = { isbn: '1', author: 'Woolf', shelf: 'A', copies: 1, notes: ['worn'] };
  await Book.create(first);
  await assert.rejects(Book.create(first), { name: 'ConditionalCheckFailedException' });
  await Book.batchPut([{ isbn: '2', author: 'Woolf', shelf: 'B' }, { isbn: '3', author: 'Kafka', shelf: 'A' }]);
  const updated = await Book.update({ isbn: '1' }, { $ADD: { copies: 2, notes: ['signed'] } });
  assert.deepEqual(updated.toJSON(), { ...first, copies: 3, notes: ['worn', 'signed'] });
  assert.deepEqual(isbns(await Book.query('author').eq('Woolf').limit(1).all().exec()), ['1', '2']);
  assert.deepEqual(isbns(await Book.scan('author').beginsWith('K').or().where('copies').gt(2).exec()), ['1', '3']);
  assert.equal((await Book.scan().count().exec()).count, 3);
  assert.deepEqual((await Book.batchGet(['3', '4'], { attributes: ['isbn'] })).toJSON(), [{ isbn: '3' }]);

  await dynamoose.transaction([Book.transaction.delete('3'), Book.transaction.update({ isbn: '2' }, { shelf: 'A' })]);
  assert.equal(await Book.get('3'), undefined);

  const Later = await open('Later', { ...fields, shelf: { type: String, index: true } },
    { update: true, expires: 3_600_000, tags: { owner: 'archive' } });
  assert.deepEqual(isbns(await Later.query('shelf').eq('A').exec()), ['1', '2']);
  const client = dynamoose.aws.ddb();
  const { Table } = await client.describeTable({ TableName: 'books' });
  const { Tags } = await client.listTagsOfResource({ ResourceArn: Table.TableArn });
  assert.deepEqual(Tags, [{ Key: 'owner', Value: 'archive' }]);
  const { TimeToLiveDescription } = await client.describeTimeToLive({ TableName: 'books' });
  assert.equal(TimeToLiveDescription.AttributeName, 'ttl');
  console.log('done');
}

main();
