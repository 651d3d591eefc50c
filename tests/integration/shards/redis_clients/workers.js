// node workers.js PORT: rounds of BullMQ and of ioredis until the input ends. Prints a line for each.
const assert = require("assert");
const { Queue, Worker } = require("bullmq");
const { Cluster, Redis } = require("ioredis");

const seed = { host: "127.0.0.1", port: Number(process.argv[2]) };
const patience = { maxRedirections: 1000, retryDelayOnMoved: 10, slotsRefreshTimeout: 30000 };
const connect = () => new Cluster([seed], patience);
const TAGS = [..."abcdef"];
let runs = true;
process.stdin.resume().on("end", () => (runs = false));

// ioredis drops the promise of ASKING. Its rejection at a dead node would end the process.
const asking = Redis.prototype.asking;
Redis.prototype.asking = function () {
  return asking.call(this).catch((error) => assert.equal(error.message, "Connection is closed."));
};

// ioredis repeats the commands of a connection that has ended. Only those may be done twice.
async function lists() {
  const client = connect();
  const repeated = new Set();
  const handleError = client.handleError;
  let n = 0;
  client.handleError = (error, ...rest) => {
    if (error.message === "Connection is closed.") repeated.add(String(n));
    handleError.call(client, error, ...rest);
  };
  // It leaves an unanswered EXEC to the program. It also repeats an ASK to a dead node without a
  // pause, until maxRedirections. That transaction has done nothing.
  const inMulti = (key) => client.multi().rpush(key, n).llen(key).exec().catch((error) => {
    if (!(/^EXECABORT /.test(error.message) && /^ASK /.test(error.previousErrors[0].message))) {
      assert.equal(error.name, "AbortError", error);
      repeated.add(String(n));
    }
    return inMulti(key);
  });
  // The tag 06S has slot 0, so that key gets ASK from the start.
  const keys = [...TAGS.map((tag) => `list{${tag}}`), "home/{a}", "home/{b}", "home/{06S}"];
  for (; runs; n++) {
    await Promise.all(keys.map((key) => (n % 2 ? client.rpush(key, n) : inMulti(key))));
    console.log("ioredis");
  }
  for (const key of keys) {
    const all = await client.lrange(key, 0, -1);
    const once = all.filter((item, i) => !repeated.has(item) || all.indexOf(item) === i);
    assert.deepEqual(once.map(Number), [...Array(n).keys()], key);
  }
}

// A job that was fetched over a connection that has ended returns to the queue as stalled.
async function jobs(tag) {
  const options = { connection: connect(), prefix: `{${tag}}` };
  const stalls = { lockDuration: 8000, stalledInterval: 500, maxStalledCount: 100 };
  const queue = new Queue("jobs", options).on("error", console.error);
  const done = [];
  new Worker("jobs", async (job) => void done.push(job.data), { ...options, ...stalls })
    .on("error", console.error);
  const drain = async (...states) => {
    while (await queue.getJobCountByTypes(...states)) await new Promise((go) => setTimeout(go, 10));
  };
  let n = 0;
  while (runs) {
    for (const delay of [0, 0, 20]) await queue.add("job", ++n, { jobId: `job${n}`, delay });
    await drain("wait", "delayed");
    console.log(`bullmq-${tag}`);
  }
  await drain("wait", "delayed", "active");
  assert.deepEqual(await queue.getJobCounts("completed", "failed"), { completed: n, failed: 0 });
  assert.deepEqual(done.sort((a, b) => a - b), Array.from({ length: n }, (_, i) => i + 1));
}

Promise.all([lists(), jobs("a"), jobs("b")]).then(() => process.exit(0));
