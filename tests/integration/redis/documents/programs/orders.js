// node orders.js URL: keeps orders as documents, with node-redis and with redis-om.
const assert = require("node:assert/strict");
const { createClient } = require("redis");
const { EntityId, Repository, Schema } = require("redis-om");

async function withNodeRedis(client) {
  const { json } = client;
  await json.set("order", "$", { buyer: "Zoë", lines: [{ price: 5 }], coupon: "x" });
  assert.equal(await json.set("order", "$", {}, { NX: true }), null);
  assert.deepEqual(await json.arrAppend("order", "$.lines", { price: 20 }), [2]);
  assert.deepEqual(await json.numIncrBy("order", "$.lines[?(@.price>9)].price", 0.5), [20.5]);
  assert.deepEqual(await json.arrPop("order", "$.lines", 0), [{ price: 5 }]);
  assert.deepEqual(
    await client.multi().json.merge("order", "$", { coupon: null }).json.get("order").exec(),
    ["OK", { buyer: "Zoë", lines: [{ price: 20.5 }] }],
  );
  assert.deepEqual(await json.mGet(["order", "absent"], "$.buyer"), [["Zoë"], null]);
}

async function withRedisOm(client) {
  const schema = new Schema("order", {
    city: { type: "string", path: "$.address.city" },
    placed: { type: "date" },
    tags: { type: "string[]" },
  });
  const orders = new Repository(schema, client);
  const saved = await orders.save({ address: { city: "Köln" }, placed: new Date(1e12), tags: [] });
  const id = saved[EntityId];
  await orders.expire(id, 600);
  saved.tags.push("paid");
  await orders.save(saved);
  assert.deepEqual(await orders.fetch(id), saved);
  assert.ok((await client.ttl(`order:${id}`)) > 0);
  await orders.remove(id);
  assert.deepEqual(Object.keys(await orders.fetch(id)), []);
}

async function main() {
  const client = await createClient({ url: process.argv[2] }).connect();
  await withNodeRedis(client);
  await withRedisOm(client);
  await client.quit();
}

main();
