// node node_programs.js NAME PORT: prints the result of a program, as JSON. See
// ../test_packages_programs.py.
const { once } = require("events");
const http = require("http");

const [name, port] = [process.argv[2], Number(process.argv[3])];
const host = "127.0.0.1";
const times = (n, make) => Array.from({ length: n }, (_, i) => make(i));

// Three servers of socket.io. Their subscribers connect in a row, so a balancer spreads them.
async function startServers(namespaces) {
  const { createAdapter } = require("@socket.io/redis-adapter");
  const { createClient } = require("redis");
  const { Server } = require("socket.io");
  const connections = [];
  while (connections.length < 6) {
    connections.push(await createClient({ socket: { host, port } }).connect());
  }
  return Promise.all(times(3, async (i) => {
    const [publisher, subscriber] = [connections[i], connections[3 + i]];
    const web = http.createServer().listen(0, host);
    const server = new Server(web, { adapter: createAdapter(publisher, subscriber) });
    await once(web, "listening");
    subscriber.setMaxListeners(0);
    publisher.setMaxListeners(0);
    namespaces.forEach((namespace) => server.of(namespace));
    await subscriber.ping(); // after the answers to its subscriptions
    return { server, publisher, url: `http://${host}:${web.address().port}` };
  }));
}

async function connect(url) {
  const client = require("socket.io-client").io(url, { transports: ["websocket"], forceNew: true });
  await once(client, "connect");
  return client;
}

async function fetchSockets() {
  const sides = await startServers([]);
  await Promise.all(sides.map(({ url }) => connect(url)));
  return Promise.all(sides.map(async ({ server }) => (await server.fetchSockets()).length));
}

// The adapter subscribes to one pattern for each namespace.
async function namespaces() {
  const names = times(1100, (i) => `/tenant${i}`);
  const [from, to] = await startServers(names);
  const heard = [];
  for (const namespace of [names[0], names.at(-1)]) {
    const said = once(await connect(to.url + namespace), "said");
    from.server.of(namespace).emit("said", namespace);
    heard.push(...(await said));
  }
  return { heard, patterns: await from.publisher.pubSubNumPat() };
}

async function getWorkers() {
  const { Queue, Worker } = require("bullmq");
  const connection = { host, port };
  const workers = times(6, () => new Worker("jobs", async () => {}, { connection }));
  // A worker that has found the queue empty has named its connection.
  await Promise.all(workers.map((worker) => once(worker, "drained")));
  const counts = [];
  while (counts.length < 3) {
    counts.push((await new Queue("jobs", { connection }).getWorkers()).length);
  }
  return counts;
}

({ fetchSockets, namespaces, getWorkers })[name]().then((result) => {
  console.log(JSON.stringify(result));
  process.exit(0);
});
