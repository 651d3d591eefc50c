// node chat.js plain|sharded PORT PORT: two socket.io servers, each with one client, and each at one
// of the two ports, or both at a balancer's PORT. They chat until the key "stop" exists.
// See ../test_packages_socketio.py.
const assert = require("assert");
const { EventEmitter, once } = require("events");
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
  return { publisher, subscriber, server, client, heard };
}

// Sends ten numbers from n on. Returns them, and the side that is to hear them.
function say(sides, n) {
  const [from, to] = n % 20 ? sides : [...sides].reverse();
  const sent = Array.from({ length: 10 }, (_, i) => n + i);
  // The namespace and the room have a channel each.
  const targets = [from.server.except(from.client.id), from.server.to("room").except(from.client.id)];
  sent.forEach((number) => targets[number % 2].emit("said", number));
  return [sent, to];
}

// Behind a balancer a connection ends with its node, and messages of that round can be lost, as
// with redis. All other rounds are complete, and no message is repeated or out of order.
async function balanced() {
  const sides = [await start(ports[0]), await start(ports[0])];
  const store = sides[0].publisher;
  const connections = sides.flatMap((side) => [side.publisher, side.subscriber]);
  const changes = new EventEmitter();
  let losses = 0;
  const unlessLost = (error) => assert.match(error.message, /Socket closed|ECONNRESET|EPIPE/);
  process.on("unhandledRejection", unlessLost); // the adapter does not wait for PUBLISH
  for (const connection of connections) {
    connection.on("error", (error) => {
      unlessLost(error);
      assert(++losses <= 6 * connections.length);
      changes.emit("change");
    });
    connection.on("ready", () => changes.emit("change"));
  }
  for (const side of sides) {
    let last = -1;
    side.client.on("said", (number) => {
      assert(number > last);
      last = number;
      changes.emit("change");
    });
  }
  for (let n = 0; !(await store.exists("stop").catch(unlessLost)); n += 10) {
    while (!connections.every((each) => each.isReady)) await once(changes, "change");
    const before = losses;
    const [sent, to] = say(sides, n);
    while (losses === before && to.heard.at(-1) !== sent.at(-1)) await once(changes, "change");
    const heard = to.heard.splice(0).filter((number) => number >= n);
    if (losses !== before) continue;
    assert.deepEqual(heard, sent);
    await store.incr(name).catch(unlessLost);
  }
  assert(losses >= connections.length);
  assert.equal((await sides[0].server.fetchSockets()).length, 2);
  process.exit(0);
}

async function main() {
  const sides = [await start(ports[0]), await start(ports[1])];
  const store = sides[0].publisher;
  for (let n = 0; !(await store.exists("stop")); n += 10) {
    const [sent, to] = say(sides, n);
    while (to.heard.length < sent.length) await once(to.client, "said");
    assert.deepEqual(to.heard.splice(0), sent);
    await store.incr(name);
  }
  // The adapter asks as many servers as PUBSUB NUMSUB counts, which are those of one node.
  const sockets = await sides[0].server.fetchSockets();
  assert.equal(sockets.length, ports[0] === ports[1] ? 2 : 1);
  process.exit(0);
}

(process.env.BALANCED ? balanced : main)().catch((error) => {
  console.error(error);
  process.exit(1);
});
