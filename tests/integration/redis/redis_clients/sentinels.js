// node-redis 5.8 replaces its list of Sentinels by what the first one names.
// Arguments: the Sentinel ports. Increments a key for each line of its input, and prints the result.
const { createSentinel } = require("redis5");
const readline = require("node:readline");

async function main() {
  const sentinelRootNodes = process.argv.slice(2).map(port => ({ host: "127.0.0.1", port: Number(port) }));
  const client = createSentinel({ name: "shop", sentinelRootNodes }).on("error", () => {});

  await client.connect();
  for await (const key of readline.createInterface({ input: process.stdin })) {
    console.log(await client.incr(key));
  }
  process.exit(0);
}

main();
