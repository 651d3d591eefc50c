// The installed package against a real cluster. test_packages_node.py runs this.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { Client, KvError, ScriptError, compare } from 'kvd';

const { ENDPOINTS, PASSWORD, CA, OTHER_CA, CERT, KEY } = process.env;
const tls = { ca: readFileSync(CA) };

function connect(t, options = { user: 'root', password: PASSWORD, tls }) {
  const client = new Client(ENDPOINTS, { deadlineMs: 30000, ...options });
  t.after(() => client.close());
  return client;
}

async function take(iterable, count = Infinity) {
  const values = [];
  for await (const value of iterable) if (values.push(value) === count) break;
  return values;
}

const aborted = (signal) => signal.aborted || once(signal, 'abort');

test('keys, types and errors', async (t) => {
  const client = connect(t);
  const bytes = Buffer.from([0, 255, 128]);
  const { revision } = await client.put(bytes, 'grüß', { ifModRevision: 0 });
  assert.equal(String(await client.get(bytes)), 'grüß');
  assert.equal((await client.getEntry(bytes)).modRevision, revision);
  await assert.rejects(client.put(bytes, '', { ifModRevision: 0 }), { code: 'CONDITION_FAILED' });
  await assert.rejects(
    client.hashGet(bytes, 'f'),
    (e) => e instanceof KvError && e.class === 'never',
  );
  assert.equal(await client.delete(bytes), 1);
  assert.equal(await client.get(bytes), null);
  assert.equal(await client.counterAdd('n', 2n ** 63n - 2n), 2n ** 63n - 2n);
  assert.equal(await client.counterAdd('n'), 2n ** 63n - 1n);
  await assert.rejects(client.counterAdd('n'), { code: 'OVERFLOW' });
  assert.equal(await client.hashSet('h', { a: '1', b: '' }), 2);
  assert.deepEqual(
    [await client.hashGet('h', 'b'), await client.hashGet('h', 'c')],
    [Buffer.of(), null],
  );
  await client.commands.zsetAdd({ key: 'z', members: [{ member: 'm', score: -Infinity }] });
  assert.deepEqual((await client.commands.zsetScore({ key: 'z', members: ['m'] })).scores, [
    -Infinity,
  ]);
});

test('scripts', async (t) => {
  const client = connect(t);
  const add = "return {redis.call('incrby', KEYS[1], ARGV[1]), {map = {a = {ok = 'OK'}}}, false}";
  assert.deepEqual(await client.script(add, { keys: ['sum'], args: [-2] }), [
    -2n,
    [[Buffer.from('a'), 'OK']],
    null,
  ]);
  await assert.rejects(client.script(add, { keys: ['sum'], args: [2], readOnly: true }), ScriptError);
  await assert.rejects(client.script({ function: 'none' }), { code: 'NOT_FOUND' });
  const { elements } = await client.commands.scriptLoad({ text: 'return ARGV[1]' });
  assert.equal(String(await client.script({ sha1: elements[0] }, { args: ['x'] })), 'x');
});

test('transactions', async (t) => {
  const client = connect(t);
  const txn = {
    compares: [compare('t', 'exists', '==', false)],
    then: [{ put: { key: 't', value: 'first' } }],
    otherwise: [{ get: { key: 't' } }],
  };
  assert.equal((await client.txn(txn)).succeeded, true);
  assert.equal(String((await client.txn(txn)).replies[0].get.kv.value), 'first');
});

test('a range is read at one revision', async (t) => {
  const client = connect(t);
  const keys = Array.from({ length: 2500 }, (_, i) => `r/${String(i).padStart(4, '0')}`);
  await Promise.all(keys.map((key) => client.put(key, 'v')));
  const last = await take(client.range({ prefix: 'r/' }, { descending: true, limit: 1001 }));
  assert.deepEqual(
    last.map(({ key }) => String(key)),
    keys.slice(-1001).reverse(),
  );
  const seen = [];
  for await (const { key } of client.range({ prefix: 'r/' })) {
    if (seen.push(String(key)) === 1) assert.equal(await client.delete({ prefix: 'r/' }), 2500);
  }
  assert.deepEqual(seen, keys);
});

test('a slow reader of a watch misses nothing, and a backup is whole', async (t) => {
  const client = connect(t);
  const watch = await client.watch('big', { queueBytes: 1000 });
  for (let i = 0; i < 30; i++) await client.put('big', Buffer.alloc(100000, i));
  assert.deepEqual(
    (await take(watch, 30)).map(({ kv }) => kv.value[0]),
    [...Array(30).keys()],
  );
  const pieces = (await take(client.stream({ backup: {} }))).map((item) => item.backup);
  assert.equal(BigInt(Buffer.concat(pieces.map(({ data }) => data)).length), pieces[0].total);
});

test('topics', async (t) => {
  const client = connect(t);
  await client.publish('news.a', 'old');
  const subscription = await client.subscribe('news.*', { pattern: true, last: 1 });
  await client.publish('news.b', 'new');
  assert.deepEqual(
    (await take(subscription, 2)).map(({ payload }) => String(payload)),
    ['old', 'new'],
  );
});

test('blocking pops, aborts and close', async (t) => {
  const client = connect(t);
  assert.equal(await client.listPop('q', { blockMs: 50 }), null);
  const controller = new AbortController();
  const { signal } = controller;
  const watch = await client.watch('quiet', { signal });
  const ends = [client.listPop('q', { blockMs: 60000, signal }), take(watch)];
  await client.put('after the pop', '');
  controller.abort();
  const [pop, events] = await Promise.allSettled(ends);
  // On a slow machine the cluster may need more than a second to confirm the end of the wait.
  assert.ok(pop.reason === signal.reason || pop.reason.code === 'OUTCOME_UNKNOWN');
  assert.equal(events.reason, signal.reason);
  const popped = client.listPop('jobs', { blockMs: 60000 });
  await client.listPush('jobs', ['a', 'b']);
  assert.equal(String(await popped), 'a');
  const reading = assert.rejects(take(await client.watch('quiet')), { code: 'CLOSED' });
  await client.close();
  await reading;
});

test('stream keys and their groups', async (t) => {
  const client = connect(t);
  const ids = (entries) => entries.map(({ id }) => id);
  assert.equal(await client.xgroupCreate('s', 'g', { createStream: true }), true);
  assert.equal(await client.xgroupCreate('s', 'g'), false);
  assert.deepEqual(await client.xreadgroup('g', 'ada', 's', { blockMs: 20 }), []);
  await assert.rejects(client.xreadgroup('h', 'ada', 's', { blockMs: 20 }), { code: 'NOT_FOUND' });
  const waiting = client.xreadgroup('g', 'ada', 's', { blockMs: 60000 });
  assert.equal(await client.xadd('s', { a: 'b' }, { id: 1 }), '1-0');
  const [{ key, fields }] = await waiting;
  assert.equal(`${key} ${fields}`, 's a,b');
  const adds = Array.from({ length: 1500 }, () => client.xadd('s', [['n', '']]));
  const added = await Promise.all(adds);
  const newest = [];
  for await (const { id } of client.xrange('s', { min: 2, descending: true })) newest.push(id);
  assert.deepEqual([...newest].sort(), added.sort());
  assert.deepEqual(ids(await client.xread({ s: newest[1] })), [newest[0]]);
  const { entries, next } = await client.xautoclaim('s', 'g', 'bob');
  assert.deepEqual([ids(entries), next], [['1-0'], null]);
  assert.deepEqual(ids(await client.xreadgroup('g', 'bob', ['s'], { pendingAfter: 0 })), ['1-0']);
  assert.equal(await client.xack('s', 'g', '1-0'), 1);
  await assert.rejects(client.xack('s', 'g', 'x'), { code: 'INVALID' });
  await client.delete('s');
});

test('a lease outlives its ttl, and notices its end', async (t) => {
  const client = connect(t);
  const lease = await client.lease({ ttlMs: 3000 });
  const watch = await client.watch('clock', { kinds: ['EVENT_EXPIRE'] });
  await client.put('leased', '', { leaseId: lease.id });
  await client.put('clock', '', { ttlMs: 3200 });
  await take(watch, 1);
  assert.equal(await client.count('leased'), 1);
  await client.commands.leaseRevoke({ leaseId: lease.id });
  await aborted(lease.lost);
  assert.equal(lease.state, 'lost');
});

test('locks', async (t) => {
  const client = connect(t);
  const readers = [
    await client.lock('l', { mode: 'shared' }),
    await client.lock('l', { mode: 'shared' }),
  ];
  assert.equal(await client.tryLock('l'), null);
  await assert.rejects(client.lock('l', { signal: AbortSignal.timeout(100) }), {
    name: 'TimeoutError',
  });
  const waiting = client.lock('l');
  for (const reader of readers) await reader.release();
  const writer = await waiting;
  assert.ok(writer.token > readers[1].token);
  assert.equal(await client.tryLock('l', { mode: 'shared' }), null);
  await client.delete(writer.key);
  await aborted(writer.signal);
  assert.equal((await client.txn({ compares: [writer.guard] })).succeeded, false);
  const permit = () => client.tryLock('s', { mode: 'permit', permits: 2 });
  assert.deepEqual([await permit(), await permit(), await permit()].map(Boolean), [
    true,
    true,
    false,
  ]);
});

test('elections', async (t) => {
  const election = connect(t).election('e');
  const observer = election.observe();
  const next = async () => (await observer.next()).value?.value.toString();
  assert.equal(await next(), undefined);
  const first = await election.campaign('one');
  const second = election.campaign('two');
  assert.equal(await next(), 'one');
  await first.proclaim('uno');
  assert.equal(await next(), 'uno');
  await first.release();
  assert.equal((await second).token, (await election.leader()).token);
  assert.equal(await next(), 'two');
  await assert.rejects(first.proclaim('late'), { code: 'CONDITION_FAILED' });
});

test('TLS and logins', async (t) => {
  const root = connect(t);
  const refusal = (options) =>
    connect(t, options)
      .get('k')
      .then(assert.fail, (e) => `${e.code}: ${e.message}`);
  assert.match(await refusal({}), /^PERMISSION: .*TLS/);
  assert.match(
    await refusal({ tls: { ca: readFileSync(OTHER_CA) } }),
    /^PERMISSION: .*certificate/,
  );
  assert.match(
    await refusal({ tls: { ...tls, servername: 'other.test' } }),
    /^PERMISSION: .*other.test/,
  );
  assert.match(await refusal({ tls }), /^UNAUTHENTICATED/);
  assert.match(await refusal({ tls, user: 'root', password: 'wrong' }), /^UNAUTHENTICATED/);
  await root.commands.userSet({ name: 'alice', byCertificate: true, password: 'old' });
  const byCertificate = connect(t, {
    tls: () => ({ ...tls, cert: readFileSync(CERT), key: readFileSync(KEY) }),
  });
  assert.equal((await byCertificate.commands.whoAmI()).user.name, 'alice');
  const alice = connect(t, { tls, user: 'alice', password: 'old' });
  await alice.commands.userSet({ name: 'alice', password: 'new' });
  await root.commands.userSet({ name: 'alice', logout: true });
  await assert.rejects(alice.get('k'), { code: 'PERMISSION' });
});
