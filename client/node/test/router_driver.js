// Drives the router by the orders of tests/support/clients/router_drivers.py.
'use strict';

const readline = require('node:readline');
const { inputOf } = require('../lib/commands/base');
const LIMITS = require('../lib/core/limits');
const { Session } = require('../lib/core/session');
const { decodeInput, encode } = require('../lib/protocol');
const { Cluster } = require('../lib/shards/cluster');
const { EVERY, NONE } = require('../lib/shards/slots');
const { Streams } = require('../lib/shards/streams');

const lines = [];
const links = [];
const calls = [];
const changed = new Set();
let cluster;
let nowMs = 0;

const say = (...words) => lines.push(words.join(' '));
const requestOf = (hex) => decodeInput('Request', Buffer.from(hex, 'hex'));

function newSession(random, ...given) {
  const session = new Session(
    {
      random,
      now: () => nowMs,
      backlog: () => 0,
      changed: () => changed.add(session),
      connect: (endpoint) => say('connect', links.push(endpoint) - 1, endpoint.address),
      disconnect: (endpoint) => say('disconnect', links.lastIndexOf(endpoint), endpoint.address),
      write: (endpoint, bytes) => say('write', links.lastIndexOf(endpoint), bytes.toString('hex')),
    },
    ...given,
  );
  return session;
}

const ORDERS = {
  open(endpoints, sessions, seed) {
    let state = Number(seed) + 1;
    const random = () => (state = (state * 48271) % 0x7fffffff) / 0x7fffffff;
    const options = { user: 'ci', password: 'sesame', sessions: sessions === '1' };
    links.length = 0;
    cluster = new Cluster((...given) => newSession(random, ...given), endpoints, options);
  },
  close: () => cluster?.close(),
  call(number, deadlineMs, hex) {
    function onEnd(error, reply) {
      if (error) say('end', number, error.code, error.message);
      else say('end', number, 'OK', encode('Reply', inputOf(reply)).toString('hex'));
    }
    calls[number] = cluster.submit(requestOf(hex), { deadlineMs: Number(deadlineMs), onEnd });
  },
  flood(hex) {
    const request = requestOf(hex);
    try {
      for (;;) cluster.submit(request, { onEnd() {} });
    } catch (error) {
      if (error.code !== 'BUSY') throw error;
    }
  },
  cancel: (number) => cluster.cancel(calls[number]),
  watch: (start) =>
    new Streams(cluster, 'watch', { range: { start, special: 'PREFIX' } }, LIMITS.queueBytes, {
      onStart: (revision) => say('heard', `<${revision}>`),
      onBatch: ({ entries }) => entries.forEach(({ kv }) => say('heard', kv.key)),
      onProgress() {},
      onTrouble: ({ code }) => say('heard', `?${code}`),
      onEnd: ({ code }) => say('heard', `!${code}`),
    }),
  slot(hex) {
    const slot = cluster.slotOf(requestOf(hex));
    say('slot', { [NONE]: 'none', [EVERY]: 'every' }[slot] ?? slot);
  },
  connected: (link) => links[link].onConnected(),
  received: (link, hex) => links[link].onBytes(Buffer.from(hex, 'hex')),
  lost: (link) => links[link].onClosed('reset'),
  time: (ms) => (nowMs = Number(ms)),
};

readline.createInterface({ input: process.stdin }).on('line', (line) => {
  const [order, ...words] = line.split(' ');
  ORDERS[order](...words);
  const sessions = cluster?.sessions ?? [];
  for (const session of sessions) if (session.wakeMs <= nowMs) session.onTimer();
  for (const session of changed) {
    changed.delete(session);
    session.steer();
  }
  say('wake', Math.ceil(Math.min(2 ** 50, ...[...sessions].map(({ wakeMs }) => wakeMs))));
  console.log(lines.splice(0).join('\n'));
});
