// Locks and elections, by "The protocol of the keys" in docs/guide/coordination.md. The rules Q1 to
// Q3 and Q6 are in docs/internals/client.md.
'use strict';

const { sleep } = require('./abort');
const LIMITS = require('./core/limits');
const { KvError, checkInteger, checkOptions, invalid } = require('./errors');
const { compare } = require('./keys');
const { Lease } = require('./lease');
const { toBytes } = require('./protocol');

/** The letter of each mode's entries, and the letters of the entries that it waits for. */
const MODES = {
  exclusive: { letter: 'x', awaited: 'xr' },
  shared: { letter: 'r', awaited: 'x' },
  permit: { letter: 's', awaited: 's' },
};
/** An aborted caller waits so long for its entry to be removed. Otherwise its lease expires. */
const GIVE_UP_MS = 500;

function prefixOf(name) {
  const bytes = toBytes(name, 'the name');
  checkInteger('the length of the name', bytes.length, 1, LIMITS.lockNameBytes);
  return Buffer.concat([bytes, Buffer.from('/')]);
}

/** Tells whether the key is an entry with one of the letters. That of an etcd client has an x. */
function hasLetter({ key, leaseId }, prefix, letters) {
  const name = key.toString('latin1', prefix.length);
  if (leaseId && name === leaseId.toString(16)) return letters.includes('x');
  return /^.-[0-9a-f]{16}$/.test(name) && letters.includes(name[0]);
}

/** Returns the entries with one of the letters, oldest first, and the revision of the read. */
async function readQueue(client, prefix, letters, options) {
  const queue = { entries: [] };
  for await (const { kvs, revision } of client.pages({ prefix }, options)) {
    queue.entries.push(...kvs.filter((entry) => hasLetter(entry, prefix, letters)));
    queue.revision = revision;
  }
  queue.entries.sort((a, b) => Number(a.createRevision - b.createRevision));
  return queue;
}

/** Resolves at the first event after `revision`. */
async function nextEvent(client, keys, revision, options) {
  const all = {
    startRevision: revision + 1n,
    keysOnly: true,
    requireLeaderMs: LIMITS.waitLeaderMs,
  };
  const events = (await client.watch(keys, { ...all, ...options }))[Symbol.asyncIterator]();
  await events.next();
  await events.return();
}

/** Waits a moment after an error that may pass, and throws any other. */
async function endure(client, error, signal) {
  const mayPass =
    error instanceof KvError &&
    (error.code === 'COMPACTED' || !['never', 'fatal'].includes(error.class));
  if (!mayPass || client.isClosed) throw error;
  await sleep(LIMITS.retryMs[1], signal);
}

class Lock {
  #client;

  /** Resolves to the lock, or to null if it is taken and `wait` is false. */
  static async acquire(client, name, options, wait) {
    checkOptions(options, ['mode', 'permits', 'value', 'ttlMs', 'marginMs', 'signal']);
    const { mode = 'exclusive', permits, value = '', signal } = options;
    if (!Object.hasOwn(MODES, mode))
      throw invalid(`mode must be one of ${Object.keys(MODES).join(', ')}`);
    if ((mode === 'permit') !== (permits !== undefined))
      throw invalid('the mode "permit" and the option permits go together');
    checkInteger('permits', permits, 1, LIMITS.permits);
    const prefix = prefixOf(name);
    const lease = await client.lease({ ttlMs: options.ttlMs, marginMs: options.marginMs, signal });
    const id = lease.id.toString(16).padStart(16, '0');
    const key = Buffer.concat([prefix, Buffer.from(`${MODES[mode].letter}-${id}`)]);
    try {
      const put = await client.put(key, value, { leaseId: lease.id, ifAbsent: true, signal });
      const lock = new Lock(client, key, put.revision, lease);
      const place = { prefix, ...MODES[mode], permits, wait };
      const ended = signal ? AbortSignal.any([signal, lease.lost]) : lease.lost;
      if (await lock.#awaitTurn(place, ended)) {
        Lease.holdLock(lease);
        lock.#guardEntry().catch((error) => lease.abandon(error));
        return lock;
      }
    } catch (error) {
      await lease.revoke({ deadlineMs: GIVE_UP_MS }).catch(() => {});
      throw signal?.aborted ? signal.reason : error;
    }
    await lease.revoke();
    return null;
  }

  constructor(client, key, token, lease) {
    this.#client = client;
    Object.assign(this, { key, token, lease });
  }

  async #awaitTurn({ prefix, letter, awaited, permits, wait }, signal) {
    const client = this.#client;
    for (;;) {
      try {
        const options = { keysOnly: true, maxCreateRevision: this.token, signal };
        const { entries, revision } = await readQueue(client, prefix, letter + awaited, options);
        const isOwn = (entry) => entry.createRevision === this.token && entry.key.equals(this.key);
        if (!entries.some(isOwn)) throw this.#deleted();
        const before = entries.filter((e) => !isOwn(e) && hasLetter(e, prefix, awaited));
        if (before.length < (permits ?? 1)) {
          if (this.state === 'held') return true;
          await sleep(LIMITS.retryMs[1], signal);
        } else if (wait) {
          const keys = permits ? { prefix } : before.at(-1).key;
          await nextEvent(client, keys, revision, {
            kinds: ['EVENT_DELETE', 'EVENT_EXPIRE'],
            signal,
          });
        } else {
          return false;
        }
      } catch (error) {
        if (!wait) throw error;
        await endure(client, error, signal);
      }
    }
  }

  #deleted() {
    return new KvError('NOT_FOUND', `the entry ${this.key} has expired or was deleted`);
  }

  /** Rejects when the entry is gone or cannot be read, or the lease is lost. */
  async #guardEntry() {
    const { key, lease } = this;
    const client = this.#client;
    const signal = lease.lost;
    const [firstMs, longestMs] = LIMITS.entryReadMs;
    await sleep(LIMITS.entryWatchMs, signal);
    for (let pauseMs = firstMs; ; ) {
      let entry;
      try {
        const { kvs, revision } = await client.commands.range(
          { range: { start: key }, keysOnly: true },
          { signal },
        );
        entry = kvs[0] ?? null;
        if (entry?.createRevision !== this.token) break;
        // An entry without its lease would outlive the holder.
        if (entry.leaseId !== lease.id)
          await client.commands.expire({ key, leaseId: lease.id }, { signal });
        await nextEvent(client, key, revision, { signal });
        pauseMs = firstMs;
      } catch (error) {
        if (entry === undefined && error.reply?.code === 'PERMISSION') throw error;
        await sleep(pauseMs, signal);
        pauseMs = Math.min(2 * pauseMs, longestMs);
      }
    }
    throw this.#deleted();
  }

  get state() {
    return this.lease.state;
  }

  get signal() {
    return this.lease.signal;
  }

  get guard() {
    return compare(this.key, 'createRevision', '==', this.token);
  }

  async proclaim(value, options) {
    const then = [{ put: { key: this.key, value, keep: true } }];
    const { succeeded } = await this.#client.txn({ compares: [this.guard], then }, options);
    if (!succeeded)
      throw new KvError('CONDITION_FAILED', `${this.key} does not hold the lock any more`);
  }

  release(options) {
    return this.lease.revoke(options);
  }
}

class Election {
  #client;
  #name;
  #prefix;

  constructor(client, name) {
    this.#client = client;
    this.#name = name;
    this.#prefix = prefixOf(name);
  }

  campaign(value, options = {}) {
    return Lock.acquire(this.#client, this.#name, { ...options, value, mode: 'exclusive' }, true);
  }

  async #read(options) {
    const { entries, revision } = await readQueue(this.#client, this.#prefix, 'x', options);
    const [first] = entries;
    return {
      revision,
      leader: first ? { key: first.key, value: first.value, token: first.createRevision } : null,
    };
  }

  async leader(options) {
    return (await this.#read(options)).leader;
  }

  async *observe({ signal } = {}) {
    const isSame = (a, b) => a === b || (a && b && a.token === b.token && a.value.equals(b.value));
    let last;
    for (;;) {
      try {
        const { leader, revision } = await this.#read({ signal });
        if (!isSame(leader, last)) yield (last = leader);
        await nextEvent(this.#client, { prefix: this.#prefix }, revision, { signal });
      } catch (error) {
        await endure(this.#client, error, signal);
      }
    }
  }
}

module.exports = { Election, Lock };
