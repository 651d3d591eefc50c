// node node_clients.js NAME PORT: rounds until the key "stop" exists. See ../test_redis_clients.py.
const assert = require("assert");

const [name, port] = [process.argv[2], Number(process.argv[3])];
const host = "127.0.0.1";
const key = (word) => `{${name}}:${word}`;

async function ioredis(client) {
  for (let n = 1; !(await client.exists("stop")); n++) {
    await client.hset(key("hash"), { n });
    assert.deepEqual(await client.hgetall(key("hash")), { n: `${n}` });
    const answers = await client.multi().rpush(key("list"), n).incr(key("count")).exec();
    assert.deepEqual(answers, [[null, 1], [null, n]]);
    assert.deepEqual(await client.blpop(key("list"), 5), [key("list"), `${n}`]);
    assert.equal(await client.incr(name), n);
  }
  client.disconnect();
}

// The connection ends with each leader. ioredis repeats what was not answered; nothing is lost.
async function atTheMaster(client) {
  client.on("error", () => {});
  for (let last = 0; !(await client.exists("stop")); ) {
    await client.hset(key("hash"), { last });
    assert.deepEqual(await client.hgetall(key("hash")), { last: `${last}` });
    const count = await client.incr(name);
    assert(count > last);
    last = count;
  }
  client.disconnect();
}

async function redis() {
  const client = await require("redis").createClient({ socket: { host, port } }).connect();
  for (let n = 1; !(await client.exists("stop")); n++) {
    assert.equal(await client.zIncrBy(key("board"), 0.5, "a"), n / 2);
    const answers = await client.multi().set(key("k"), n, { EX: 600 }).get(key("k")).exec();
    assert.deepEqual(answers, ["OK", `${n}`]);
    assert.equal(await client.incr(name), n);
  }
  await client.quit();
}

// Behind a balancer the connection ends with its node. ioredis then repeats what was not answered,
// and node-redis rejects it. A transaction is whole, and counts twice only after such a loss.
async function balanced(client, transaction) {
  const MOST_LOSSES = 6;
  let losses = 0;
  client.on("error", () => {});
  client.on("reconnecting", () => assert(++losses <= MOST_LOSSES));
  for (let last = 0, lossesAtLast = 0, failures = 0; ; ) {
    try {
      if (await client.exists("stop")) break;
      const before = losses;
      const [count, length] = await transaction();
      assert.equal(count, length);
      assert(count > last && count <= last + 1 + losses - lossesAtLast);
      [last, lossesAtLast] = [count, before];
      assert.equal(await client.get(key("count")), `${count}`);
      await client.incr(name);
    } catch (error) {
      const isLoss = /aborted due to connection close|Socket closed|ECONNRESET|EPIPE/;
      if (!isLoss.test(error.message) || ++failures > MOST_LOSSES) throw error;
    }
  }
  assert(losses > 0);
  client.disconnect();
}

function balancedIoredis(client) {
  const multi = () => client.multi().incr(key("count")).rpush(key("list"), "x");
  return balanced(client, async () => (await multi().exec()).map(([, answer]) => answer));
}

async function balancedRedis() {
  const client = await require("redis").createClient({ socket: { host, port } }).connect();
  return balanced(client, () => client.multi().incr(key("count")).rPush(key("list"), "x").exec());
}

const Redis = require("ioredis");
const programs = {
  "node-redis": redis,
  "ioredis": () => ioredis(new Redis(port, host)),
  "node-redis-balanced": balancedRedis,
  "ioredis-balanced": () => balancedIoredis(new Redis(port, host)),
  "ioredis-cluster": () => atTheMaster(new Redis.Cluster([{ host, port }])),
  "ioredis-sentinel": () => atTheMaster(new Redis({ sentinels: [{ host, port }], name: "shop" })),
};
programs[name]();
