// node queues.js NAME PORT: rounds of BullMQ until the key "stop" exists. See
// ../test_packages_scripts.py.
const assert = require("assert");
const { FlowProducer, Queue, QueueEvents, Worker } = require("bullmq");
const Redis = require("ioredis");

const [name, port] = [process.argv[2], Number(process.argv[3])];
const host = "127.0.0.1";
const DELAY_MS = 50;
const BULK = 20;

// With sentinels or a balancer, connections end with a leader, and ioredis repeats what was not
// answered. A job can then run again, as with redis. Otherwise each job runs once for each attempt.
const isExact = name === "bullmq";
const isBalanced = name === "bullmq-balanced";
const connection = isExact || isBalanced ? { host, port }
                                         : { sentinels: [{ host, port }], name: "shop" };
const stalls = isExact ? { lockDuration: 600000 }
                       : { lockDuration: 2000, stalledInterval: 1000, maxStalledCount: 1000 };

const runs = new Map();
const completions = new Map();
const count = (map, id) => map.set(id, (map.get(id) ?? 0) + 1);

async function work(job) {
  count(runs, job.id);
  if (job.attemptsMade < (job.data.failures ?? 0)) throw new Error("on purpose");
  if (job.name === "delayed") assert(Date.now() >= job.timestamp + DELAY_MS);
  if (job.name === "parent") {
    return Object.values(await job.getChildrenValues()).reduce((a, b) => a + b);
  }
  await job.updateProgress(50);
  return 2 * job.data.n;
}

function watched(part) {
  return part.on("error", (error) => {
    if (isExact) throw error;
  });
}

const queue = watched(new Queue(name, { connection }));
const flows = watched(new FlowProducer({ connection }));
const events = watched(new QueueEvents(name, { connection, lastEventId: "0-0" }));
const workers = [1, 2].map(() =>
  watched(new Worker(name, work, { connection, concurrency: 4, ...stalls })));
events.on("completed", ({ jobId }) => count(completions, jobId)).setMaxListeners(0);
queue.setMaxListeners(0);

// ioredis does not repeat a pipeline or transaction that has a part of its replies. The jobs have
// ids, so the program can add them again.
function repeated(add) {
  return add().catch((error) => {
    if (isExact || error.name !== "AbortError") throw error;
    return repeated(add);
  });
}

// Returns how often each job of the round must have run.
async function round(n) {
  const id = (word) => ({ jobId: `${word}-${n}` });
  const plain = (word) => ({ name: "plain", queueName: name, data: { n }, opts: id(word) });
  const children = ["a", "b", "c"].map(plain);
  const retry = { attempts: 3, backoff: { type: "fixed", delay: 10 } };
  const bulk = Array.from({ length: BULK }, (_, i) => plain(`bulk${i}`));
  const jobs = [
    ...(await repeated(() => queue.addBulk(bulk))),
    await queue.add("plain", { n }, id("bulk0")),
    await queue.add("urgent", { n }, { ...id("urgent"), priority: 1 }),
    await queue.add("delayed", { n }, { ...id("delayed"), delay: DELAY_MS }),
    await queue.add("retried", { n, failures: 2 }, { ...id("retried"), ...retry }),
  ];
  const parent = { name: "parent", queueName: name, opts: id("parent"), children };
  const flow = await repeated(() => flows.add(parent));
  const results = await Promise.all([flow.job, ...jobs].map((j) => j.waitUntilFinished(events)));
  assert.deepEqual(results, [6 * n, ...jobs.map(() => 2 * n)]);
  return [flow.job, ...flow.children.map((child) => child.job), ...jobs].map((job) =>
    [job.id, 1 + (job.data?.failures ?? 0)]);
}

async function main() {
  const plain = new Redis(port, host);
  if (isBalanced) watched(plain);
  const expected = new Map();
  for (let n = 1; !(await plain.exists("stop")); n++) {
    for (const [id, times] of await round(n)) expected.set(id, times);
    if (isBalanced) await plain.set(name, n);
    else assert.equal(await plain.incr(name), n);
  }
  while (completions.size < expected.size) {
    await new Promise((resolve) => events.once("completed", resolve));
  }
  const counts = await queue.getJobCounts("completed", "failed", "wait", "active", "delayed");
  assert.deepEqual(counts, { completed: expected.size, failed: 0, wait: 0, active: 0, delayed: 0 });
  if (isExact) {
    assert.deepEqual(runs, expected);
    assert.deepEqual(new Set(completions.values()), new Set([1]));
  }
  await Promise.all([...workers, events, flows].map((part) => part.close()));
  await queue.obliterate();
  assert.deepEqual(await plain.keys(`bull:${name}:*`), []);
  await queue.close();
  plain.disconnect();
}

main();
