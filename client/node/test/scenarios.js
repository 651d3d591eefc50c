// Plays the files of tests/scenarios against the core. Their README.md has the language.
'use strict';

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { test } = require('node:test');
const { Follow } = require('../lib/core/follow');
const LIMITS = require('../lib/core/limits');
const { passwordOptions } = require('../lib/core/login');
const { commandOf } = require('../lib/protocol');
const { kv } = require('../lib/schema');
const { Play, STEP_MS, WAIT_MS } = require('./play');

const FOLDER = path.join(__dirname, '../../../tests/scenarios');
const ADDRESSES = [undefined, 'a:4700', 'b:4700', 'c:4700'];
const Code = kv.lookupEnum('Code');

/** Returns the name of a code, and teaches the encoder the number of a later one. */
function codeOf(word) {
  if (Code.valuesById[word]) return Code.valuesById[word];
  if (/^\d+$/.test(word)) Code.values[word] = Number(word);
  return word;
}

function secretOf(login) {
  if (!login) return 'nothing';
  if (String(login.token) === 'ticket' && login.password.length === 0) return 'token';
  assert.equal(login.user, 'ci');
  return { old: 'password', new: 'new-password' }[login.password];
}

function loginResult({ token = 1, ttl = 3600000 }) {
  return token ? { user: 'ci', token: 'ticket', tokenTtlMs: ttl } : { user: 'ci' };
}

function follow(scene, command, fields, { start, progress, leader, queue = LIMITS.queueBytes }) {
  const hear = (text) => (scene.heard += text);
  const wordOf = (e) => (e.kv ? `${e.kv.key}@${e.kv.modRevision}` : `${e.topic}@${e.revision}`);
  const all = { ...fields, startRevision: start, progressMs: progress, requireLeaderMs: leader };
  scene.heard = '';
  scene.follow = new Follow(scene.play.session, command, all, queue, {
    onStart: (revision) => hear(`<${revision}>`),
    onProgress: (revision) => hear(`(${revision})`),
    onTrouble: ({ code }) => hear(`?${code}`),
    onEnd: ({ code, hint }) =>
      hear(`!${code}${hint?.oldestRevision ? `:${hint.oldestRevision}` : ''}`),
    onBatch({ gap, entries, revision, isFragment }) {
      const words = [...(gap ? [`gap ${gap.from}-${gap.to}`] : []), ...entries.map(wordOf)];
      hear(`[${words.join(' ')}|${revision}${isFragment ? '+' : ''}]`);
    },
  });
}

function submit(scene, message, { deadline, repeatable }) {
  scene.results.push(scene.play.submit(message, { deadlineMs: deadline, repeatable }).codes);
}

// A step gets the scene or the server, its NAME=NUMBER options, and its other words.
const PROGRAM = {
  client(scene, { servers = 2, sessions, user, reads, certificate }) {
    scene.password = 'old';
    const password = reads ? () => scene.password : 'old';
    const login = user ? { user: 'ci', ...passwordOptions(password) } : {};
    const options = { ...login, sessions: Boolean(sessions), hasCertificate: Boolean(certificate) };
    scene.play = new Play(ADDRESSES.slice(1, servers + 1), options, scene.chance);
  },
  put: (scene, options) => submit(scene, { put: { key: 'k', value: 'v' } }, options),
  get: (scene, options) => submit(scene, { get: { key: 'k' } }, options),
  pop: (scene) => submit(scene, { listPop: { blockMs: 4000 } }, {}),
  renew: (scene) => submit(scene, { leaseKeepAlive: {} }, {}),
  snapshot: (scene, options) => submit(scene, { snapshotNow: {} }, options),
  passwd: (scene) => submit(scene, { userSet: { name: 'ci', password: 'new' } }, {}),
  rotates: (scene) => (scene.password = 'new'),
  result(scene, _, code) {
    if (code === 'none') return assert.deepEqual(scene.results[0], []);
    assert.deepEqual(scene.results.shift(), [codeOf(code)]);
  },
  watch: (scene, options) =>
    follow(scene, 'watch', { range: { start: 'k/', special: 'PREFIX' } }, options),
  subscribe: (scene, options) =>
    follow(scene, 'subscribe', { topic: 't*', pattern: true, last: options.last }, options),
  hears(scene, _, ...words) {
    assert.equal(scene.heard || 'nothing', words.join(' '));
    scene.heard = '';
  },
  position: (scene, _, revision) => assert.equal(scene.follow.position, BigInt(revision)),
  closes: (scene) => scene.follow.close(),
  passes: (scene, _, ms) => scene.play.pass(Number(ms)),
};

const SERVER = {
  asked(server, { within, ...options }, command, secret) {
    const request = server.asked(within, command === 'status');
    const stream = request.watch ?? request.subscribe;
    assert.equal(
      commandOf(request),
      command.replace(/_(.)/g, (_, c) => c.toUpperCase()),
    );
    if (request.login) assert.equal(secretOf(request.login), secret);
    const actual = {
      session: request.session?.sessionId,
      sequence: request.session?.sequence,
      acknowledged: request.session?.acknowledgedThrough,
      start: stream?.startRevision,
      last: stream?.last,
      progress: stream?.progressMs,
    };
    for (const name in options) assert.equal(Number(actual[name] ?? 0), options[name], name);
    if (stream)
      Object.assign(server, { streamId: request.id, isTopic: Boolean(request.subscribe) });
    else server.taken.push(request);
  },
  answers(server, options, code) {
    const { sequence, leader, after, newest, session = 1 } = options;
    const i = server.taken.findIndex((r) => !sequence || r.session?.sequence === BigInt(sequence));
    assert.ok(i >= 0, 'there is no such request');
    const [request] = server.taken.splice(newest ? -1 : i, 1);
    const reply = { id: request.id, code: codeOf(code) };
    if (leader || after) reply.hint = { leaderAddress: ADDRESSES[leader], retryAfterMs: after };
    if (code === 'OK' && request.login) reply.login = loginResult(options);
    if (code === 'OK' && request.sessionOpen)
      reply.sessionOpen = { sessionId: session, ttlMs: 60000 };
    if (code === 'OK' && request.configList) reply.configList = {};
    if (code === 'OK' && request.status) reply.status = { leaderId: leader };
    server.send('Reply', reply);
  },
  idle(server) {
    assert.notEqual(server.inbox[0]?.name, 'Hello');
    assert.equal(server.takeRequest(), undefined);
  },
  sends(server, options, upTo, ...words) {
    const value = Buffer.alloc(options.bytes ?? 0);
    const pairs = words.map((word) => word.split('@')).map(([name, at]) => [name, Number(at)]);
    const revision = parseInt(upTo);
    const item = { id: server.streamId, moreFragments: upTo.endsWith('+') };
    if (server.isTopic) {
      const messages = pairs.map(([topic, at]) => ({ topic, payload: value, revision: at }));
      item.topic = { revision, messages, gapFrom: options['gap-from'], gapTo: options['gap-to'] };
    } else {
      const events = pairs.map(([key, modRevision]) => ({ kv: { key, value, modRevision } }));
      item.watch = { revision, events };
    }
    server.send('StreamItem', item);
  },
  ends(server, { oldest, after }, code) {
    const hint = { oldestRevision: oldest, retryAfterMs: after };
    server.send('StreamItem', { id: server.streamId, end: true, code: codeOf(code), hint });
  },
  lost: (server) => server.endpoint.onClosed('reset'),
  leaves(server, { certificate, leader }) {
    const code = certificate ? 'UNAUTHENTICATED' : 'SHUTTING_DOWN';
    server.send('Goodbye', { code, leaderAddress: ADDRESSES[leader] });
  },
  refuses: (server) => server.pickUp((endpoint) => endpoint.onClosed('refused')),
  cancelled(server) {
    const cancels = server.inbox.splice(0).filter(({ name }) => name === 'Cancel');
    assert.deepEqual(
      cancels.map(({ message }) => message.id),
      [server.streamId],
    );
  },
  connects: (server) => server.pickUp(),
  greeted(server, { within = WAIT_MS }, secret) {
    for (let ms = 0; ms < within && !server.isCalled; ms += STEP_MS) server.play.pass(STEP_MS);
    server.play.pass(0);
    if (server.isCalled) server.pickUp();
    assert.equal(secretOf(server.takeHello().login), secret);
  },
  admits(server, options) {
    const { ids = 1, login = 1, leader, cluster = 99, copy = 0, restored } = options;
    const known = {
      clusterId: cluster + copy * 2 ** 32,
      restoredRevision: restored,
      nodeId: server.nodeId,
      leaderId: leader,
      leaderAddress: ADDRESSES[leader],
    };
    server.send('HelloReply', {
      ...(ids ? known : {}),
      login: login ? loginResult(options) : undefined,
    });
  },
  denies: (server, _, code) => server.send('HelloReply', { code: codeOf(code) }),
  distrusted: (server) => server.pickUp((endpoint) => endpoint.refuse('PERMISSION', 'expired')),
  uncalled: (server) => assert.equal(server.isCalled, false),
};

function step(scene, line) {
  const all = line.trim().split(/ +/);
  const pairs = all.filter((word) => word.includes('=')).map((word) => word.split('='));
  const options = Object.fromEntries(pairs.map(([name, value]) => [name, Number(value)]));
  const [first, ...words] = all.filter((word) => !word.includes('='));
  const server = scene.play.servers[['A', 'B', 'C'].indexOf(first)];
  if (server) SERVER[words[0]](server, options, ...words.slice(1));
  else PROGRAM[first](scene, options, ...words);
  scene.play.settle();
}

function play(steps, chance) {
  const scene = { chance, results: [] };
  PROGRAM.client(scene, {});
  for (const { place, line } of steps) {
    try {
      step(scene, line);
    } catch (error) {
      throw new Error(`${place}: ${line}: ${error.message}`, { cause: error });
    }
  }
}

for (const file of fs.readdirSync(FOLDER).filter((name) => name.endsWith('.txt'))) {
  if (file === 'shards.txt') continue;
  const scenarios = [];
  for (const [i, line] of fs.readFileSync(path.join(FOLDER, file), 'utf8').split('\n').entries()) {
    if (line.startsWith('scenario ')) scenarios.push({ title: line, steps: [] });
    else if (/^[^#\s]/.test(line)) scenarios.at(-1).steps.push({ place: `${file}:${i + 1}`, line });
  }
  // Each runs with the shortest, a medium and the longest backoffs.
  for (const { title, steps } of scenarios)
    test(title, () => [0, 0.5, 0.999].forEach((chance) => play(steps, chance)));
}
