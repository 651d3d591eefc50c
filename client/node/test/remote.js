// Clients that tests/support/clients/remote.py directs: a line of JSON for each order and answer.
'use strict';

const fs = require('node:fs');
const readline = require('node:readline');
const { Client } = require('../lib');
const { inputOf } = require('../lib/commands/base');
const { decodeInput, encode } = require('../lib/protocol');

const clients = [];
const controllers = new Map();
const iterators = [];

const keep = (iterable) => iterators.push(iterable[Symbol.asyncIterator]()) - 1;

async function* streamed(client, prefix) {
  const range = { range: { start: prefix, special: 'PREFIX' } };
  for await (const item of client.stream({ range })) yield* item.range.kvs;
}

const ordersOf = (client) => ({
  open({ endpoints, timeout, ca, ...more }) {
    const tls = ca && { ca: fs.readFileSync(ca) };
    return clients.push(new Client(endpoints, { deadlineMs: timeout * 1000, tls, ...more })) - 1;
  },
  async call(hex, signal) {
    const reply = await client.call(decodeInput('Request', Buffer.from(hex, 'hex')), { signal });
    return encode('Reply', inputOf(reply)).toString('hex');
  },
  async pop(key, seconds, signal) {
    const fields = { key, blockMs: seconds * 1000 };
    return String((await client.commands.listPop(fields, { signal })).elements[0]);
  },
  cancel: (id) => controllers.get(id).abort({ code: 'CANCELLED' }),
  scan: (prefix, options) => keep(client.range({ prefix }, options)),
  stream: (prefix) => keep(streamed(client, prefix)),
  watch: async (prefix, startRevision) => keep(await client.watch({ prefix }, { startRevision })),
  subscribe: async (topic) => keep(await client.subscribe(topic, { pattern: topic.includes('*') })),
  async take(iterator, count) {
    const names = [];
    while (names.length < count) {
      const { value, done } = await iterators[iterator].next();
      if (done) break;
      names.push(String(value.payload ?? (value.kv ?? value).key));
    }
    return names;
  },
  try_lock: async (name) => (await client.tryLock(name)) !== null,
  close: () => client.close(),
});

readline
  .createInterface({ input: process.stdin })
  .on('close', () => clients.forEach((client) => client.close()))
  .on('line', async (line) => {
    const [client, id, order, values] = JSON.parse(line);
    controllers.set(id, new AbortController());
    try {
      const result = await ordersOf(clients[client])[order](...values, controllers.get(id).signal);
      console.log(JSON.stringify([id, null, result]));
    } catch (error) {
      const code = error.class === 'unknown' ? 'UNKNOWN' : error.code;
      console.log(JSON.stringify([id, `${code}: ${code ? error.message : error.stack}`, null]));
    }
  });
