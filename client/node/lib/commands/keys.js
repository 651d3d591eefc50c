// Strings, numbers, topics, and keys of any type.
'use strict';

const LIMITS = require('../core/limits');
const { checkInteger, invalid } = require('../errors');
const { isKey, rangeOf } = require('../keys');
const { decode, encode } = require('../protocol');
const {
  counted,
  inputOf,
  listOf,
  nullIfAbsent,
  optionalValues,
  pairsOf,
  positive,
  required,
  run,
  scan,
} = require('./base');

function contentOf(dump) {
  if (!(dump instanceof Uint8Array)) throw invalid(`a dump is a Uint8Array, not a ${typeof dump}`);
  try {
    return inputOf(decode('Content', dump));
  } catch {
    throw invalid('the bytes are not those of a dump');
  }
}

const methods = {
  async get(key, options = {}) {
    return (await this.getEntry(key, options))?.value ?? null;
  },

  getEntry(key, options = {}) {
    return run(this, 'get', { key }, options).then(({ kv }) => kv, nullIfAbsent);
  },

  async put(key, value, options = {}) {
    if (value === undefined) throw invalid('put needs a value');
    return run(this, 'put', { key, value }, options);
  },

  getMany(keys, options = {}) {
    return run(this, 'getMany', { keys: listOf(keys) }, options).then(optionalValues);
  },

  putMany(values, options = {}) {
    const pairs = pairsOf(values).map(([key, value]) => required('putMany', { key, value }));
    return counted(this, 'putMany', { pairs }, options);
  },

  async append(key, value, options = {}) {
    return Number((await run(this, 'append', { key, value }, options)).length);
  },

  async getset(key, value, options = {}) {
    return (await run(this, 'getset', { key, value }, options)).kv?.value ?? null;
  },

  getdel(key, options = {}) {
    return run(this, 'getdel', { key }, options).then(({ kv }) => kv.value, nullIfAbsent);
  },

  async strlen(key, options = {}) {
    return Number((await run(this, 'strlen', { key }, options)).length);
  },

  async getRange(key, first, last, options = {}) {
    return (await run(this, 'getRange', { key, first, last }, options)).value;
  },

  async setRange(key, offset, value, options = {}) {
    return Number((await run(this, 'setRange', { key, offset, value }, options)).length);
  },

  async delete(keys, options = {}) {
    const fields =
      isKey(keys) || Array.isArray(keys) ? { keys: listOf(keys) } : { ranges: [rangeOf(keys)] };
    return Number((await run(this, 'delete', fields, options)).deleted);
  },

  async count(keys, options = {}) {
    return counted(this, 'count', { range: rangeOf(keys) }, options);
  },

  // Each page is a read of its own at the revision of the first, so it can be repeated anywhere.
  async *pages(keys, { limit, ...options } = {}) {
    checkInteger('limit', limit, 1, Number.MAX_SAFE_INTEGER);
    const fields = { range: rangeOf(keys) };
    for (let left = limit ?? Infinity; left > 0; ) {
      const page = await run(
        this,
        'range',
        { ...fields, limit: Math.min(left, LIMITS.pageKeys) },
        options,
      );
      Object.assign(fields, { cursor: page.cursor, atRevision: page.revision });
      left = page.more ? left - page.kvs.length : 0;
      yield page;
    }
  },

  async *range(keys, options = {}) {
    for await (const { kvs } of this.pages(keys, options)) yield* kvs;
  },

  async entry(key, options = {}) {
    return (await run(this, 'range', { range: { start: key } }, options)).kvs[0] ?? null;
  },

  exists(keys, options = {}) {
    return counted(this, 'exists', { keys: listOf(keys) }, options);
  },

  digest(keys, options = {}) {
    return run(this, 'digest', { range: rangeOf(keys) }, options);
  },

  async typeOf(key, options = {}) {
    return (await run(this, 'type', { key }, options)).type;
  },

  async rename(key, to, options = {}) {
    await run(this, 'rename', { key, to }, options);
  },

  async copy(key, to, options = {}) {
    await run(this, 'copy', { key, to }, options);
  },

  touch(keys, options = {}) {
    return counted(this, 'touch', { keys: listOf(keys) }, options);
  },

  async expire(key, options = {}) {
    if ((options.ttlMs ?? options.untilMs ?? options.leaseId) === undefined) {
      throw invalid('expire needs the option ttlMs, untilMs or leaseId');
    }
    return (await run(this, 'expire', { key }, options)).done;
  },

  async persist(key, options = {}) {
    return (await run(this, 'persist', { key }, options)).done;
  },

  async ttl(key, options = {}) {
    const { remainingMs } = await run(this, 'ttl', { key }, options);
    return remainingMs < 0n ? null : Number(remainingMs);
  },

  async dump(key, options = {}) {
    const { revision, ...content } = await run(this, 'dump', { key }, options);
    return encode('Content', inputOf(content));
  },

  async restore(key, dump, options = {}) {
    await run(this, 'restore', { key, content: contentOf(dump) }, options);
  },

  keySize(key, options = {}) {
    return counted(this, 'keySize', { key }, options);
  },

  async keyRandom(keys, options = {}) {
    const ranges = listOf(keys).map(rangeOf);
    return (await run(this, 'keyRandom', { ranges }, options)).elements[0] ?? null;
  },

  async *keyHistory(key, options = {}) {
    const next = ({ more, versions }) => {
      if (!more) return null;
      const last = versions.at(-1).kv.modRevision;
      return options.descending ? { toRevision: last - 1n } : { fromRevision: last + 1n };
    };
    yield* scan(this, 'keyHistory', { key }, options, { items: (page) => page.versions, next });
  },

  async revisionAt(when, options = {}) {
    const time = when instanceof Date ? { unixMs: Math.max(when.getTime(), 1) } : { agoMs: when };
    return (await run(this, 'revisionAt', time, options)).revision;
  },

  async publish(topic, payload = '', options = {}) {
    return (await run(this, 'publish', { topic, payload }, options)).revision;
  },

  async *topicList(options = {}) {
    const next = ({ more, topics }) => more && { cursor: topics.at(-1).topic };
    yield* scan(this, 'topicList', {}, options, { items: (page) => page.topics, next });
  },

  async counterAdd(key, delta = 1, options = {}) {
    return (await run(this, 'counterAdd', { key, delta }, options)).value;
  },

  counterGet(key, options = {}) {
    return run(this, 'counterGet', { key }, options).then(({ value }) => value, nullIfAbsent);
  },

  async counterSet(key, value, options = {}) {
    await run(this, 'counterSet', { key, value }, options);
  },

  async decimalAdd(key, delta, options = {}) {
    const { elements } = await run(this, 'decimalAdd', { key, delta: String(delta) }, options);
    return String(elements[0]);
  },

  async limiterAcquire(key, { rate, periodMs = 1000, burst = rate, n = 1, ...options } = {}) {
    if (rate === undefined) throw invalid('limiterAcquire needs the option rate');
    const fields = { key, rate, periodMs, burst, n: positive('n', n) };
    const { allowed, remaining, retryAfterMs } = await run(this, 'limiterAcquire', fields, options);
    return { allowed, remaining: Number(remaining), retryAfterMs: Number(retryAfterMs) };
  },
};

module.exports = { methods };
