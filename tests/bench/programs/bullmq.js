// node bullmq.js PORT JOBS: prints how many jobs per second BullMQ adds and processes, as JSON.
// tests/bench/redis runs it. The jobs do nothing, so the queue itself is measured.
const assert = require("assert");
const { Queue, Worker } = require("bullmq");

const [port, jobs] = process.argv.slice(2).map(Number);
const connection = { host: "127.0.0.1", port };
const CONCURRENCY = 100;
const BULK = 1000;

const times = (n, make) => Array.from({ length: n }, (_, i) => make(i));

async function rate(count, work) {
  const began = performance.now();
  await work(count);
  return (1000 * count) / (performance.now() - began);
}

async function add(queue, count) {
  let added = 0;
  await Promise.all(times(CONCURRENCY, async () => {
    while (added < count) await queue.add("job", { n: added++ });
  }));
}

async function addBulk(queue, count) {
  for (let added = 0; added < count; added += BULK) {
    await queue.addBulk(times(Math.min(BULK, count - added), (n) => ({ name: "job", data: { n } })));
  }
}

async function measure(count) {
  const queue = new Queue("bench", { connection });
  const options = { connection, concurrency: CONCURRENCY, autorun: false };
  const worker = new Worker("bench", async () => {}, options);
  await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);
  const rates = {
    add: await rate(count, (n) => add(queue, n)),
    addBulk: await rate(count, (n) => addBulk(queue, n)),
    process: await rate(2 * count, (left) => new Promise((resolve, reject) => {
      worker.on("completed", () => --left === 0 && resolve()).on("error", reject).run();
    })),
  };
  await worker.close();
  assert.equal(await queue.getCompletedCount(), 2 * count);
  await queue.obliterate();
  await queue.close();
  return rates;
}

// The first round loads the scripts, and lets Node compile its code.
measure(BULK).then(() => measure(jobs)).then((rates) => console.log(JSON.stringify(rates)));
