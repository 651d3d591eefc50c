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

const Redis = require("ioredis");
const programs = {
  "node-redis": redis,
  "ioredis": () => ioredis(new Redis(port, host)),
  "ioredis-cluster": () => atTheMaster(new Redis.Cluster([{ host, port }])),
  "ioredis-sentinel": () => atTheMaster(new Redis({ sentinels: [{ host, port }], name: "shop" })),
};
programs[name]();
