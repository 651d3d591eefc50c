// node subscribers.js PORT: subscribes in each way of ioredis and node-redis, and prints what the
// program gets. Each line of the input is published to all channels.
const readline = require("readline");
const { Cluster } = require("ioredis");
const { createCluster } = require("redis");

const seed = { host: "127.0.0.1", port: Number(process.argv[2]) };
const patience = { maxRedirections: 100, slotsRefreshTimeout: 30000 };
const print = (name) => (what) => console.log(`${name}: ${what.message ?? what}`);

async function ioredis(command, channel) {
  const got = print(`ioredis ${command} ${channel}`);
  const client = new Cluster([seed], { shardedSubscribers: true, ...patience });
  client.on("message", (_, text) => got(text)).on("smessage", (_, text) => got(text));
  await new Promise((resolve) => client.once("ready", resolve));
  await client[command](channel).catch(got);
}

async function nodeRedis(command, channel) {
  const got = print(`node-redis ${command} ${channel}`);
  const client = createCluster({ rootNodes: [{ socket: seed }] });
  await client.on("error", got).on("node-error", got).connect();
  await client[command](channel, (text) => got(text)).catch(got);
}

async function main() {
  const first = new Cluster([seed], patience);
  const second = await createCluster({ rootNodes: [{ socket: seed }] }).connect();
  for (const channel of ["b", "home/b"]) {
    await Promise.all([ioredis("subscribe", channel), ioredis("ssubscribe", channel)]);
  }
  await Promise.all([nodeRedis("subscribe", "b"), nodeRedis("sSubscribe", "b")]);
  console.log("subscribed");
  for await (const line of readline.createInterface({ input: process.stdin })) {
    await Promise.all([first.publish("b", line), first.publish("home/b", line),
                       first.spublish("b", line), second.sPublish("b", line)]);
  }
  process.exit(0);
}

main();
