// replicas.js ARN PORT...: two consumers each rebuild a table from its stream. Prints "ready", and
// when the stream has closed, both tables.
const assert = require('assert');
const { setTimeout: pause } = require('timers/promises');
const { DynamoDBStreams } = require('@aws-sdk/client-dynamodb-streams');
const DynamoDBStream = require('dynamodb-stream');
const readable = require('dynamodb-streams-readable');

const POLL_MS = 50;
const [arn, ...ports] = process.argv.slice(2);

// Each try goes to the next node, as behind a load balancer.
function connect() {
  const client = new DynamoDBStreams({ endpoint: process.env.DYNAMODB_ENDPOINT, maxAttempts: 20 });
  let tries = 0;
  client.middlewareStack.add((next) => (args) => {
    args.request.port = Number(ports[tries++ % ports.length]);
    return next(args);
  }, { step: 'deserialize' });
  return client;
}

function apply(table, keys, before, after) {
  assert.deepStrictEqual(before, table.get(keys.p.N));
  if (after) {
    table.set(keys.p.N, after);
  } else {
    table.delete(keys.p.N);
  }
}

async function byEvents() {
  const table = new Map();
  const stream = new DynamoDBStream(connect(), arn, (item) => item);
  let isOpen = true;
  stream.on('insert record', (after, keys) => apply(table, keys, undefined, after));
  stream.on('modify record', (after, before, keys) => apply(table, keys, before, after));
  stream.on('remove record', (before, keys) => apply(table, keys, before, undefined));
  stream.on('remove shards', () => { isOpen = false; });
  await stream.fetchStreamState();
  console.log('ready');
  while (isOpen) {
    await pause(POLL_MS);
    await stream.fetchStreamRecords();
  }
  return [...table.values()];
}

async function byPages() {
  const table = new Map();
  for await (const page of readable(connect(), arn, { readInterval: POLL_MS })) {
    for (const { dynamodb } of page) {
      apply(table, dynamodb.Keys, dynamodb.OldImage, dynamodb.NewImage);
    }
  }
  return [...table.values()];
}

Promise.all([byEvents(), byPages()]).then((tables) => console.log(JSON.stringify(tables)));
