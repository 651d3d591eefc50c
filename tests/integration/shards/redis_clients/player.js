// node player.js ioredis|node-redis|glide|socket.io: see tests/support/redis/cluster_players.py.
const { once } = require("events");
const http = require("http");
const readline = require("readline");

const host = "127.0.0.1";
const password = process.env.REDISCLI_AUTH;
const SCRIPT = "return redis.call('publish', ARGV[1], ARGV[2])";
const ignore = () => {}; // errors of connections; those of requests reach their callers

function openNodeRedis(seeds) {
  const rootNodes = seeds.map((socket) => ({ socket }));
  return require("redis").createCluster({ rootNodes, defaults: { password } }).on("error", ignore).connect();
}

const libraries = {
  async ioredis(seeds, hear) {
    const client = new (require("ioredis").Cluster)(seeds, { redisOptions: { password } }).on("error", ignore);
    client.on("message", hear).on("pmessage", (_, channel, text) => hear(channel, text));
    return {
      incr: (key) => client.incr(key),
      publish: (channel, text) => client.publish(channel, text),
      script: (key, ...words) => client.eval(SCRIPT, 1, key, ...words),
      subscribe: (...channels) => client.subscribe(...channels),
      psubscribe: (pattern) => client.psubscribe(pattern),
      close: () => client.disconnect(),
    };
  },

  async "node-redis"(seeds, hear) {
    const client = await openNodeRedis(seeds);
    const listener = (text, channel) => hear(channel, text);
    return {
      incr: (key) => client.incr(key),
      publish: (channel, text) => client.publish(channel, text),
      script: (key, ...words) => client.eval(SCRIPT, { keys: [key], arguments: words }),
      subscribe: (...channels) => client.subscribe(channels, listener),
      psubscribe: (pattern) => client.pSubscribe(pattern, listener),
      close: () => client.destroy(),
    };
  },

  async glide(addresses, hear) {
    const { ClusterScanCursor, GlideClusterClient, Logger } = require("@valkey/valkey-glide");
    Logger.init("off");
    // The default of 250 ms needs an idle host.
    const patience = process.env.KV_IDLE_HOST ? {} : { requestTimeout: 10000 };
    const credentials = password && { password };
    const client = await GlideClusterClient.createClient({ addresses, credentials, ...patience });
    const listen = () => void client.getPubSubMessage().then(({ channel, message }) => {
      hear(channel, message);
      listen();
    });
    let cursor = new ClusterScanCursor();
    return {
      incr: (key) => client.incr(key),
      publish: (channel, text) => client.publish(text, channel),
      script: (key, ...words) => client.customCommand(["EVAL", SCRIPT, "1", key, ...words]),
      subscribe: (...channels) => client.subscribe(channels, 0).then(listen),
      psubscribe: (pattern) => client.psubscribe([pattern], 0).then(listen),
      close: () => client.close(),
      async scan() {
        let keys;
        [cursor, keys] = await client.scan(cursor, { count: 100 });
        return [cursor.isFinished() ? "end" : "more", ...keys].join(" ");
      },
    };
  },

  // A server with the default adapter, and one browser. A channel is a room.
  async "socket.io"(seeds, hear) {
    const [publisher, subscriber] = [await openNodeRedis(seeds), await openNodeRedis(seeds)];
    const adapter = require("@socket.io/redis-adapter").createAdapter(publisher, subscriber);
    const web = http.createServer().listen(0, host);
    const server = new (require("socket.io").Server)(web, { adapter });
    await once(web, "listening");
    require("socket.io-client").io(`http://${host}:${web.address().port}`).on("said", hear);
    const [socket] = await once(server, "connection");
    await subscriber.subscribe("ready", ignore); // is answered after the adapter's subscriptions
    return {
      publish: (room, text) => server.to(room).emit("said", room, text),
      subscribe: (...rooms) => socket.join(rooms),
      sockets: async () => (await server.fetchSockets()).length,
    };
  },
};

const clients = new Map();

async function run(name, verb, ...words) {
  if (verb !== "open") return clients.get(name)[verb](...words);
  const seeds = words.map((port) => ({ host, port: Number(port) }));
  const hear = (channel, text) => console.log(`${name} heard ${channel} ${text}`);
  clients.set(name, await libraries[process.argv[2]](seeds, hear));
}

readline.createInterface({ input: process.stdin }).on("close", process.exit).on("line", (line) => {
  const [id, ...words] = line.split(" ");
  run(...words).then((result) => console.log(`${id} ok ${result}`),
                     (error) => console.log(`${id} error ${JSON.stringify(String(error))}`));
});
