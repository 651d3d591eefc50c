// node chat.js plain|sharded PORT PORT: two socket.io servers, each with one client, and each at one
// of the two ports. They chat until the key "stop" exists. See ../test_packages_socketio.py.
const assert = require("assert");
const { once } = require("events");
const http = require("http");
const { createAdapter, createShardedAdapter } = require("@socket.io/redis-adapter");
const { createClient } = require("redis");
const { Server } = require("socket.io");
const { io } = require("socket.io-client");

const [name, ...ports] = process.argv.slice(2);
const host = "127.0.0.1";

async function start(port) {
  const publisher = await createClient({ socket: { host, port: Number(port) } }).connect();
  const subscriber = await publisher.duplicate().connect();
  const adapter = (name === "sharded" ? createShardedAdapter : createAdapter)(
    publisher, subscriber, { key: name, channelPrefix: name });
  const web = http.createServer().listen(0, host);
  const server = new Server(web, { adapter });
  await once(web, "listening");
  const joined = once(server, "connection").then(([socket]) => socket.join("room"));
  const client = io(`http://${host}:${web.address().port}`, { transports: ["websocket"] });
  await joined;
  await subscriber.ping(); // after the answers to its subscriptions
  const heard = [];
  client.on("said", (n) => heard.push(n));
  return { publisher, server, client, heard };
}

async function main() {
  const sides = [await start(ports[0]), await start(ports[1])];
  const store = sides[0].publisher;
  for (let n = 0; !(await store.exists("stop")); n += 10) {
    const [from, to] = n % 20 ? sides : [...sides].reverse();
    const sent = Array.from({ length: 10 }, (_, i) => n + i);
    // The namespace and the room have a channel each.
    const targets = [from.server.except(from.client.id), from.server.to("room").except(from.client.id)];
    sent.forEach((number) => targets[number % 2].emit("said", number));
    while (to.heard.length < sent.length) await once(to.client, "said");
    assert.deepEqual(to.heard.splice(0), sent);
    await store.incr(name);
  }
  // The adapter asks as many servers as PUBSUB NUMSUB counts, which are those of one node.
  const sockets = await sides[0].server.fetchSockets();
  assert.equal(sockets.length, ports[0] === ports[1] ? 2 : 1);
  process.exit(0);
}

main();
