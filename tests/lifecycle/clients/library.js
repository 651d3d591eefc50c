// library.js PACKAGE count|watch|hold KEY: a client of the Node.js package. ledgers.py has its
// output.
'use strict';

const fs = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');

const PACE_MS = 250;
const [folder, role, key] = process.argv.slice(2);
const { Client } = require(folder);

const { KVCTL_ENDPOINTS: endpoints, KVCTL_CA: ca, KVCTL_USER: user } = process.env;
const password = () => fs.readFileSync(process.env.KVCTL_PASSWORD_FILE, 'utf8').trim();
const client = new Client(endpoints, {
  ...(ca && { tls: { ca: fs.readFileSync(ca) } }),
  ...(user && { user, password }),
});
const note = (...words) => fs.writeSync(1, `${words.join(' ')}\n`);

async function count() {
  note('acknowledged', await client.counterAdd(key));
}

async function watch() {
  const { kvs, revision } = await client.commands.range({ range: { start: key } });
  note('read', revision, kvs[0].version, kvs[0].value);
  for await (const { kv } of await client.watch(key, { startRevision: revision + 1n })) {
    note('event', kv.modRevision, kv.version, kv.value);
  }
}

async function hold() {
  const lock = await client.lock(key);
  note('acquired', lock.token);
  while (lock.state !== 'lost' && !fs.existsSync('release')) {
    note(lock.state === 'held' ? 'holds' : 'doubts', lock.token);
    await sleep(PACE_MS);
  }
  note(lock.state === 'lost' ? 'lost' : 'releases', lock.token);
  fs.rmSync('release', { force: true });
  await lock.release();
}

async function main() {
  for (;;) {
    try {
      await { count, watch, hold }[role]();
    } catch (error) {
      const mayPass = ['later', 'elsewhere', 'unknown'].includes(error.class);
      if (!mayPass && error.code !== 'COMPACTED') throw error;
      note(error.class === 'unknown' ? 'unknown' : 'refused', error.code, error.message);
    }
    await sleep(PACE_MS);
  }
}

main();
