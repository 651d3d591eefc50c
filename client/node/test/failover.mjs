// Counts, watches and takes a lock until its input ends, while leaders are killed.
import assert from 'node:assert/strict';
import { Client } from 'kvd';

const client = new Client(process.argv[2], { deadlineMs: 60000 });
const watch = await client.watch('count');
const counts = [];
let isOver = false;
process.stdin.on('end', () => (isOver = true)).resume();

async function count() {
  while (!isOver) counts.push(await client.counterAdd('count'));
}

// kvctl runs the same steps under the same lock. A second holder would make the put fail.
async function hold() {
  while (!isOver) {
    const work = async ({ token }) => {
      await client.put('inside', 'node', { ifAbsent: true });
      await client.listPush('holders', `node ${token}`);
      await client.delete('inside');
    };
    await client.withLock('shared', work, { ttlMs: 60000 });
  }
}

async function follow() {
  const values = [];
  for await (const { kind, kv } of watch) {
    if (kind === 'EVENT_DELETE') break;
    values.push(kv.counter);
  }
  return values;
}

const followed = follow();
await Promise.all([hold(), ...Array.from({ length: 16 }, count)]);
const expected = counts.map((_, i) => BigInt(i + 1));
assert.deepEqual(
  counts.sort((a, b) => Number(a - b)),
  expected,
);
assert.equal(await client.counterGet('count'), expected.at(-1));
await client.delete('count');
assert.deepEqual(await followed, expected);
await client.close();
