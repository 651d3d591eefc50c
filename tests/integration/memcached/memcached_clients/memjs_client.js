// memjs_client.js ADDRESS. memjs reads a login from MEMCACHE_USERNAME and MEMCACHE_PASSWORD.
const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const memjs = require('memjs');

async function main() {
  const cache = memjs.Client.create(process.argv[2]);
  const get = async (key) => (await cache.get(key)).value;

  await cache.flush();
  assert.equal(await cache.add('user', 'Ada', { expires: 60 }), true);
  assert.equal(await cache.add('user', 'Grace', {}), false);
  assert.equal(await cache.append('user', '!'), true);
  assert.equal(await cache.touch('user', 600), true);
  assert.equal(String(await get('user')), 'Ada!');
  assert.equal(await cache.delete('user'), true);
  assert.equal(await get('user'), null);
  assert.equal((await cache.increment('n', 1, { initial: 10 })).value, 10);
  assert.equal((await cache.decrement('n', 3, {})).value, 7);

  const report = randomBytes(1000000);
  await cache.set('report', report, {});
  assert.ok(report.equals(await get('report')));

  const keys = Array.from({ length: 1000 }, (_, i) => `page:${i}`);
  await Promise.all(keys.map((key) => cache.set(key, key, {})));
  assert.deepEqual((await Promise.all(keys.map(get))).map(String), keys);
  cache.close();
}

// A promise that never settles would end the process without an error.
process.exitCode = 1;
main().then(() => {
  process.exitCode = 0;
});
