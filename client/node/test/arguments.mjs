// The arguments of the typed calls, and their pages. test_node_calls.py runs this.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Client, ranks, scores, startTestNode } from 'kvd';
import { UNCHECKED } from 'kvd/client/node/lib/commands/index.js';
import { all } from './print.mjs';

const REQUIRED = JSON.parse(process.env.REQUIRED);
const node = await startTestNode({ program: process.env.SERVER });

function connect(t) {
  const client = new Client(node.endpoint, { deadlineMs: 60000 });
  t.after(() => client.close());
  return client;
}

test('the methods and their required arguments are those of Python', async (t) => {
  const client = connect(t);
  const names = Object.getOwnPropertyNames(Object.getPrototypeOf(Client.prototype));
  const further = names.filter((name) => !Object.hasOwn(REQUIRED, name));
  assert.deepEqual(further, ['constructor', 'getEntry', 'pages', 'topicList']);
  for (const [name, count] of Object.entries(REQUIRED)) {
    assert.equal(client[name].length, count, name);
    for (let given = 0; given < count && !UNCHECKED.has(name); given++) {
      const call = client[name](...Array(given).fill('k'));
      const message = `argument ${given + 1} of ${name} is required, but it is undefined`;
      await assert.rejects(call.next?.() ?? call, { code: 'INVALID', message });
    }
  }
});

test('a mistake is refused, and changes nothing', async (t) => {
  const c = connect(t);
  const mistakes = [
    [() => c.put('k'), /needs a value/],
    [() => c.get(), /key/],
    [() => c.setAdd('k', 'a', 'b'), /as one array/],
    [() => c.hashExpire('k', 'f', 5000), /an object of options/],
    [() => c.expire('k'), /needs the option ttlMs/],
    [() => c.xtrim('k'), /needs the option maxLength/],
    [() => c.limiterAcquire('k'), /needs the option rate/],
    [() => c.limiterAcquire('k', { rate: 1, period: 5 }), /period is unknown/],
    [() => c.setPop('k', { count: 0 }), /count must be/],
    [() => c.putMany({ k: undefined }), /needs value/],
    [() => c.putMany(['k1', 'v1']), /array of pairs/],
    [() => c.zsetAdd('k', { a: undefined }), /needs score/],
    [() => c.zsetRemoveRange('k', {}), /a range is/],
    [() => c.zsetRemoveRange('k', scores(0)), /needs max/],
    [() => c.zsetRemoveRange('k', ranks(0)), /needs last/],
    [() => c.geoAdd('k', { a: { longitude: 1, lat: 2 } }), /needs latitude/],
    [() => c.geoSearch('k', 'a', 500), /needs radius/],
    [() => c.bits('k', { width: 1, set: 1 }), /needs offset/],
    [() => c.sortStore('', 'k'), /is empty/],
    [() => c.restore('k', Buffer.of(255)), /not those of a dump/],
  ];
  for (const [call, message] of mistakes) {
    await assert.rejects(async () => call(), { code: 'INVALID', message });
  }
  assert.equal(await c.exists('k'), 0);
});

test('loose calls that 0.10 took still work', async (t) => {
  const client = connect(t);
  assert.deepEqual(await Promise.all(['a', 'b'].map(client.get, client)), [null, null]);
  assert.ok((await client.publish('ping')) > 0n);
  assert.equal(await client.xadd('flat', ['name', 'value'], { id: 1 }), '1-0');
  assert.equal(await client.xgroupCreate('flat', 'group'), true);
  assert.equal((await client.xreadgroup('group', undefined, 'flat')).length, 1);
});

test('long results come in pages, those of a collection at one revision', async (t) => {
  const client = connect(t);
  const names = Array.from({ length: 1100 }, (_, i) => String(1000 + i));
  await client.setAdd('s', names);
  const members = client.setMembers('s');
  await members.next();
  await client.delete('s');
  assert.deepEqual((await all(members)).map(String), names.slice(1));
  await Promise.all(
    names.flatMap((name) => [client.put('v', name), client.publish(`t${name}`, '')]),
  );
  assert.equal((await all(client.topicList({ prefix: 't' }))).length, names.length);
  const versions = await all(client.keyHistory('v'));
  assert.equal(versions.length, names.length);
  assert.deepEqual(await all(client.keyHistory('v', { descending: true })), versions.reverse());
  const [{ unixMs, kv }] = versions;
  assert.ok((await client.revisionAt(new Date(Number(unixMs) + 60_000))) >= kv.modRevision);
});
