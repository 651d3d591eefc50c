// Counts and watches the count until its input ends. Prints the longest gaps of both as JSON.
import assert from 'node:assert/strict';
import { Client } from '../lib/index.js';

const client = new Client(process.argv[2], { deadlineMs: 60000 });
const watch = await client.watch('node');
const answers = [];
const events = [];
let isOver = false;
process.stdin.on('end', () => (isOver = true)).resume();

const note = (times, count) => assert.equal(count, BigInt(times.push(performance.now())));
const gapOf = (times) => times.slice(1).reduce((gap, ms, i) => Math.max(gap, ms - times[i]), 0);

async function count() {
  while (!isOver) note(answers, await client.counterAdd('node'));
  await client.delete('node');
}

async function follow() {
  for await (const { kind, kv } of watch) {
    if (kind === 'EVENT_DELETE') break;
    note(events, kv.counter);
  }
}

await Promise.all([count(), follow()]);
await client.close();
assert.equal(events.length, answers.length);
console.log(JSON.stringify({ gap_ms: gapOf(answers), watch_gap_ms: gapOf(events) }));
