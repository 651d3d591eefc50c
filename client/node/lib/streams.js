// Streams as async iterators. A full queue withholds credit, so a slow reader needs no more memory.
'use strict';

const { onAbort } = require('./abort');
const LIMITS = require('./core/limits');
const { KvError, checkInteger, invalid } = require('./errors');
const { decode } = require('./protocol');
const { Streams } = require('./shards/streams');

/** Passes values from the core to readers. Calls pause(true) above the bound, until half of it. */
class Queue {
  #values = [];
  #bytes = 0;
  #readers = [];
  #isEnded = false;
  #error;

  constructor(bound, pause) {
    Object.assign(this, { bound, pause });
  }

  #wake() {
    for (const resolve of this.#readers.splice(0)) resolve();
  }

  push(value, bytes) {
    this.#values.push({ value, bytes });
    this.#bytes += bytes;
    if (this.#bytes > this.bound) this.pause(true);
    this.#wake();
  }

  /** Readers get the queued values, and then the error, if there is one. */
  end(error) {
    if (!this.#isEnded) this.#error = error;
    this.#isEnded = true;
    this.#wake();
  }

  /** As end, but drops the queued values. */
  abort(error) {
    this.#values = [];
    this.end(error);
  }

  async *[Symbol.asyncIterator]() {
    while (this.#values.length > 0 || !this.#isEnded) {
      if (this.#values.length === 0) {
        await new Promise((resolve) => this.#readers.push(resolve));
        continue;
      }
      const { value, bytes } = this.#values.shift();
      this.#bytes -= bytes;
      if (this.#bytes <= this.bound / 2) this.pause(false);
      yield value;
    }
    if (this.#error) throw this.#error;
  }
}

/** A watch or subscription. */
class Stream {
  #follow;
  #queue;
  #forgetSignal;
  #onGap;
  #isClosed = false;

  /** Resolves when a node has said where the stream begins. */
  static open(cluster, command, options) {
    return new Promise((resolve, reject) => new Stream(cluster, command, options, resolve, reject));
  }

  constructor(cluster, command, options, resolve, reject) {
    const { signal, queueBytes = LIMITS.queueBytes, onTrouble, onGap, ...fields } = options;
    checkInteger('queueBytes', queueBytes, 1, LIMITS.queueBytesMax);
    checkInteger('progressMs', fields.progressMs, 100, LIMITS.deadlineMaxMs);
    checkInteger('requireLeaderMs', fields.requireLeaderMs, 100, LIMITS.deadlineMaxMs);
    if (fields.startRevision && fields.last) throw invalid('set startRevision or last, not both');
    signal?.throwIfAborted();
    const queue = new Queue(queueBytes, (isPaused) => this.#follow.pause(isPaused));
    const onBatch = ({ bytes, ...batch }) => queue.push(batch, bytes);
    const onEnd = (error) => {
      this.#follow.close();
      this.#forgetSignal();
      queue.end(error);
      reject(error);
    };
    this.#queue = queue;
    this.#onGap = onGap;
    this.#follow = new Streams(cluster, command, fields, queueBytes, {
      onBatch,
      onEnd,
      onStart: (revision) => resolve(Object.assign(this, { revision })),
      onProgress: (revision) =>
        onBatch({ entries: [], revision, isFragment: false, gap: null, bytes: LIMITS.entryBytes }),
      // The program's code never runs inside the core.
      onTrouble: (error) => (onTrouble ? queueMicrotask(() => onTrouble(error)) : onEnd(error)),
    });
    this.#forgetSignal = onAbort(signal, () => {
      queue.abort(signal.reason);
      onEnd(signal.reason);
    });
  }

  /** Yields batches. `revision` of the stream moves on when the reader asks for the next one. */
  async *batches() {
    try {
      for await (const batch of this.#queue) {
        yield batch;
        this.revision = batch.revision;
      }
    } finally {
      this.close();
    }
  }

  async *[Symbol.asyncIterator]() {
    for await (const { entries, gap } of this.batches()) {
      if (gap && !this.#onGap) {
        throw new KvError(
          'COMPACTED',
          `messages of revisions ${gap.from} to ${gap.to} may be lost: set onGap to continue`,
        );
      }
      if (gap) this.#onGap(gap);
      for (const entry of entries) {
        if (this.#isClosed) return;
        yield entry;
      }
    }
  }

  close() {
    this.#isClosed = true;
    this.#follow.close();
    this.#forgetSignal();
    this.#queue.abort();
  }
}

/** Yields the StreamItems of a request that does not resume. */
async function* streamItems(cluster, command, fields, { signal, deadlineMs, serializable }) {
  signal?.throwIfAborted();
  const queue = new Queue(LIMITS.queueBytes, (isPaused) => cluster.hold(request, isPaused));
  const all = {
    ...fields,
    credit: LIMITS.creditBytes,
    ...(command === 'range' && { stream: true }),
  };
  const request = cluster.submit(
    { serializable, [command]: all },
    {
      deadlineMs,
      onItem: (item, size) => queue.push(item, size),
      onEnd: (error) => queue.end(error),
    },
  );
  const forgetSignal = onAbort(signal, () => {
    queue.abort(signal.reason);
    cluster.cancel(request);
  });
  try {
    yield* queue;
  } finally {
    forgetSignal();
    cluster.cancel(request);
  }
}

/** Yields the same for a range over all slots of a sharded cluster. Each item is a page. */
async function* pageItems(client, { limit, stream, credit, ...fields }, options) {
  const blank = decode('StreamItem', Buffer.alloc(0));
  for (let left = Number(limit) || Infinity; left > 0; ) {
    const page = { ...fields, limit: Math.min(left, LIMITS.pageKeys) };
    const { range } = await client.call({ range: page }, options);
    fields.cursor = range.cursor;
    left = range.more ? left - range.kvs.length : 0;
    yield { ...blank, end: left === 0, range };
  }
}

module.exports = { Stream, pageItems, streamItems };
