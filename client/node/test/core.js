// Rules of the core that the scenario files cannot express, and the checks of a program's input.
'use strict';

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { Client } = require('../lib');
const { Keeper } = require('../lib/core/keeper');
const LIMITS = require('../lib/core/limits');
const { KvError } = require('../lib/errors');
const { Lock } = require('../lib/lock');
const { FrameReader, frame } = require('../lib/protocol');
const { COMMANDS, kv } = require('../lib/schema');
const { Stream } = require('../lib/streams');
const { Play } = require('./play');

const GET = { get: { key: 'k' } };
const PUT = { put: { key: 'k', value: 'v' } };

function playWithSession(message) {
  const play = new Play('a', {});
  const [a] = play.servers;
  const submitted = play.submit(message);
  a.send('Reply', { id: a.asked().id, sessionOpen: { sessionId: 7, ttlMs: 60000 } });
  return { play, a, ...submitted };
}

test('the table has every command of kv.proto', () => {
  assert.deepEqual(Object.keys(COMMANDS).sort(), [...kv.Request.oneofs.command.oneof].sort());
});

test('frames are read wherever the bytes are split', () => {
  const numbers = [-(2n ** 63n), -1n, 2n ** 53n + 1n, 2n ** 63n - 1n];
  const bytes = Buffer.concat(numbers.map((value) => frame('Reply', { counterGet: { value } })));
  for (let size = 1; size <= bytes.length; size++) {
    const reader = new FrameReader();
    const frames = [];
    for (let i = 0; i < bytes.length; i += size)
      frames.push(...reader.read(bytes.subarray(i, i + size)));
    assert.deepEqual(
      frames.map(({ message }) => message.counterGet.value),
      numbers,
    );
  }
});

test('a node that breaks the protocol is left', () => {
  const oversized = Buffer.from([255, 255, 255, 255, 2, 0, 0, 0]);
  const truncated = Buffer.from([2, 0, 0, 0, 2, 0, 0, 0, 26, 9]);
  for (const bytes of [
    Buffer.from('HTTP/1.1 400\r\n'),
    oversized,
    truncated,
    frame('Reply', { id: 99 }),
  ]) {
    const play = new Play('a,b', {});
    const [a, b] = play.servers;
    play.submit(GET);
    a.asked();
    a.endpoint.onBytes(bytes);
    assert.equal(a.endpoint.state, 'idle');
    play.settle();
    assert.ok(b.asked().get);
  }
});

test('a node of another cluster gets no request', () => {
  const play = new Play('a,b', {});
  const [a, b] = play.servers;
  play.submit(GET);
  a.asked();
  a.endpoint.onClosed('reset');
  play.settle();
  b.pickUp();
  b.send('HelloReply', { clusterId: 100, nodeId: 2 });
  assert.equal(b.takeRequest(), undefined);
});

test('requests in progress, and stamps beyond the acknowledged one, are bounded', () => {
  const { play, a } = playWithSession(PUT);
  for (let i = 1; i < LIMITS.requests; i++) play.session.submit(PUT, { onEnd() {} });
  assert.throws(() => play.submit(PUT), { code: 'BUSY' });
  play.settle();
  const [first, second] = [a.asked(), a.asked()];
  assert.equal(a.inbox.splice(0).length, LIMITS.sessionWindow - 2);
  a.send('Reply', { id: second.id });
  assert.equal(a.takeRequest(), undefined);
  a.send('Reply', { id: first.id });
  assert.equal(a.asked().session.acknowledgedThrough, 2n);
});

test('an idle session is renewed', () => {
  const { play, a } = playWithSession(PUT);
  a.send('Reply', { id: a.asked().id });
  play.pass(20000);
  assert.equal(a.takeRequest().sessionRenew.sessionId, 7n);
});

test('an aborted pop returns the element that it has taken', () => {
  const { play, a, request, codes } = playWithSession({ listPop: { key: 'k', blockMs: 9000 } });
  const { id } = a.asked();
  play.session.stop(request);
  play.settle();
  assert.equal(a.asked().sessionCancel.sequence, 1n);
  a.send('Reply', { id, listPop: { elements: ['e'] } });
  assert.deepEqual(codes, ['OK']);
});

test('a full queue withholds credit until it is read', async () => {
  const play = new Play('a', {});
  const [a] = play.servers;
  const opened = Stream.open(play.cluster, 'watch', { range: { start: 'k' }, queueBytes: 1000 });
  play.settle();
  const { id } = a.asked();
  const kv = { modRevision: 5, value: Buffer.alloc(LIMITS.creditBytes) };
  a.send('StreamItem', { id, watch: { revision: 5, events: [{ kv }] } });
  assert.deepEqual(a.inbox, []);
  await (await opened).batches().next();
  assert.ok(a.inbox[0].message.bytes > LIMITS.creditBytes);
});

test('closing the client ends a watch that backs off', async () => {
  const play = new Play('a', {});
  const [a] = play.servers;
  const opened = Stream.open(play.cluster, 'watch', { range: { start: 'k' } });
  play.settle();
  for (const revision of [4, 4]) {
    const { id } = a.asked();
    a.send('StreamItem', { id, watch: { revision } });
    a.send('StreamItem', { id, end: true, code: 'NO_LEADER' });
  }
  assert.equal(play.session.requests.size, 0);
  play.session.close();
  await assert.rejects((await opened).batches().next(), { code: 'CLOSED' });
});

test('a lease is certain from the sending of a renewal on, not from its answer', () => {
  const play = new Play('a', {});
  const [a] = play.servers;
  const states = [];
  const grant = { id: 5n, ttlMs: 6000, marginMs: 1500, sentMs: play.now() };
  new Keeper(play.session).keep(grant, (state) => states.push(state));
  play.pass(1900);
  const { id } = a.asked();
  play.pass(1500);
  a.send('Reply', { id, leaseKeepAlive: { leases: [{ leaseId: 5, ttlMs: 6000 }] } });
  play.pass(2990);
  assert.deepEqual(states, []);
  play.pass(20);
  assert.deepEqual(states, ['in-doubt']);
});

test('wrong input is refused before anything is sent', async () => {
  const client = new Client('127.0.0.1:1');
  const loop = { txn: { then: [] } };
  loop.txn.then.push(loop);
  const cases = [
    [() => client.put('k', 5), /put.value must be a string or a Uint8Array/],
    [() => client.put('k'), /needs a value/],
    [() => client.put('k', 'v', { ttl: 5 }), /put.ttl is unknown/],
    [() => client.put('k', 'v', { ttlMs: 5, leaseId: 1 }), /both ttlMs and leaseId/],
    [() => client.put('k', 'v', { ttlMs: -1 }), /outside the range of uint64/],
    [() => client.counterAdd('k', 2 ** 53), /must be a bigint/],
    [() => client.counterAdd('k', 2n ** 63n), /outside the range of int64/],
    [() => client.listPop('k', { end: 'left' }), /one of LIST_LEFT, LIST_RIGHT/],
    [() => client.listPop('k', { blockMs: 600000 }), /may take 600000 ms/],
    [() => client.delete({ prefix: undefined }), /a range is/],
    [() => client.delete({ start: 'a', end: undefined }), /a range is/],
    [() => client.get('k', { deadlineMs: 0 }), /deadlineMs must be/],
    [() => client.call({}), /no command/],
    [() => client.call({ watch: {} }), /is a stream/],
    [() => client.call(loop), /nested too deeply/],
    [() => client.watch('k', { startRevision: 'now' }), /startRevision must be a bigint/],
    [() => client.lock(''), /length of the name/],
    [() => client.lock('l', { permits: 2 }), /go together/],
    [async () => new Client('a b'), /want host/],
    [async () => new Client('a', { user: 'u' }), /both a user and a password/],
    [async () => new Client('a', { ssl: true }), /unknown option ssl/],
    [async () => new Client('a', { tls: { cert: 'a/path.crt' } }), /tls cannot be used/],
  ];
  for (const [fn, message] of cases)
    await assert.rejects(fn, { code: 'INVALID', class: 'never', message });
  await assert.rejects(client.put('k', Buffer.alloc(LIMITS.frameBytes)), { code: 'TOO_LARGE' });
  await client.close();
  await assert.rejects(client.get('k'), { code: 'CLOSED' });
});

test('tryLock reports an outage after its entry was made, and revokes its lease', async () => {
  const steps = [];
  const lease = { id: 1n, state: 'held', revoke: async () => steps.push('revoke') };
  const client = {
    lease: async () => lease,
    put: async () => ({ revision: 5n }),
    pages() {
      assert.equal(steps.push('read'), 1, 'the queue is read again');
      throw new KvError('NO_LEADER', 'no leader');
    },
  };
  await assert.rejects(Lock.acquire(client, 'l', {}, false), { code: 'NO_LEADER' });
  assert.deepEqual(steps, ['read', 'revoke']);
});

test('a request for the leader tries the endpoints when its hint leads nowhere', () => {
  const play = new Play('a,b', {});
  const [a, b] = play.servers;
  const hint = { leaderId: 2, leaderAddress: 'hidden:4700' };
  play.submit({ leaderTransfer: {} });
  for (let tries = 0; tries < 5 && !b.isCalled; tries++) {
    a.send('Reply', { id: a.asked().id, code: 'NOT_LEADER', hint });
  }
  assert.ok(b.asked().leaderTransfer);
});

test('a restore ends the leases that hold locks, and no others', () => {
  const play = new Play('a,b', {});
  const [a, b] = play.servers;
  const keeper = new Keeper(play.session);
  const grant = { ttlMs: 60000, marginMs: 1000, sentMs: play.session.now };
  const [lock, other] = [1n, 2n].map((id) => keeper.keep({ id, ...grant }, () => {}));
  lock.holdsLock = true;
  play.submit(GET);
  a.asked();
  a.endpoint.onClosed('reset');
  play.settle();
  b.pickUp();
  b.send('HelloReply', { clusterId: 99 + 2 ** 32, nodeId: 4, restoredRevision: 1000 });
  assert.deepEqual([lock.state, other.state], ['lost', 'held']);
});
