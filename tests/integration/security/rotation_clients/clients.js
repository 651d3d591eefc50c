// ioredis, node-redis and memjs. test_rotation_clients.py describes the variables and the output.
'use strict';

const { setTimeout: sleep } = require('node:timers/promises');
const Redis = require('ioredis');
const memjs = require('memjs');
const redis = require('redis');

const PACE_MS = 10;
const { PASSWORD: password, REDIS_PORT, SHARDED, ENDPOINT } = process.env;
const login = { username: 'shop', password };
const socket = { host: '127.0.0.1', port: Number(REDIS_PORT) };
const ignore = () => {}; // errors of connections; those of requests reach their callers

async function repeat(name, write) {
  for (let i = 0; ; i++) {
    try {
      await write(`${name}:${i % 16}`);
      console.log(name, 'acknowledged');
    } catch (error) {
      console.log(name, 'failed', error.message);
    }
    await sleep(PACE_MS);
  }
}

async function main() {
  const io = SHARDED
    ? new Redis.Cluster([socket], { redisOptions: login })
    : new Redis({ ...socket, ...login });
  io.on('error', ignore);
  repeat('ioredis', (key) => io.incr(key));

  const openCache = () => memjs.Client.create(ENDPOINT, { ...login, retries: 1, timeout: 30,
    conntimeout: 30, logger: { log: ignore } });
  let cache = openCache();
  // As docs/guide/memcached.md says: memjs never ends a call on a connection that a server closes.
  repeat('memjs', (key) => cache.set(key, 'value', {}).catch((error) => {
    cache.close();
    cache = openCache();
    throw error;
  }));

  const client = SHARDED
    ? redis.createCluster({ rootNodes: [{ socket }], defaults: login })
    : redis.createClient({ socket, ...login });
  await client.on('error', ignore).connect();
  repeat('node-redis', (key) => client.incr(key));
}

main();
