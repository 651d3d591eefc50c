// The client as programs see it. index.d.ts describes each method.
'use strict';

const { onAbort } = require('./abort');
const { Keeper } = require('./core/keeper');
const LIMITS = require('./core/limits');
const { Driver } = require('./driver');
const { KvError, checkInteger, checkOptions, invalid } = require('./errors');
const { isKey, rangeOf } = require('./keys');
const { Lease } = require('./lease');
const { Election, Lock } = require('./lock');
const { commandOf } = require('./protocol');
const { COMMANDS } = require('./schema');
const { argumentOf, resultOf } = require('./scripts');
const { Stream, streamItems } = require('./streams');
const xstreams = require('./xstreams');

const CALL_OPTIONS = ['signal', 'deadlineMs', 'serializable', 'repeatable'];

const isStream = (name) => ['SUBSCRIPTION', 'NODE_STREAM'].includes(COMMANDS[name]?.effect);
const listOf = (values) => (Array.isArray(values) ? values : [values]);

function checkCall(options) {
  checkOptions(options, CALL_OPTIONS);
  checkInteger('deadlineMs', options.deadlineMs, 1, LIMITS.deadlineMaxMs);
}

function nullIfAbsent(error) {
  if (error.code === 'NOT_FOUND') return null;
  throw error;
}

class Client {
  #session;
  #keeper;
  #closed = null;

  constructor(endpoints, options = {}) {
    checkOptions(options, ['user', 'password', 'tls', 'name', 'deadlineMs', 'sessions']);
    this.#session = new Driver(endpoints, options).session;
    this.#keeper = new Keeper(this.#session);
    this.commands = {};
    for (const name of Object.keys(COMMANDS).filter((command) => !isStream(command))) {
      this.commands[name] = async (fields = {}, callOptions = {}) => {
        const reply = await this.call({ [name]: fields }, callOptions);
        return { revision: reply.revision, ...reply[name] };
      };
    }
  }

  get isClosed() {
    return this.#closed !== null;
  }

  get #open() {
    if (this.isClosed) throw new KvError('CLOSED', 'the client is closed');
    return this.#session;
  }

  call(request, options = {}) {
    return new Promise((resolve, reject) => {
      checkCall(options);
      const { signal, deadlineMs, serializable = request.serializable, repeatable } = options;
      const command = commandOf(request);
      if (isStream(command) || request.range?.stream)
        throw invalid(`${command} is a stream: use watch, subscribe or stream`);
      if (request.id !== undefined || request.deadlineMs !== undefined) {
        throw invalid('the client sets id and deadlineMs of a request: use the option deadlineMs');
      }
      signal?.throwIfAborted();
      const onEnd = (error, reply) => {
        forgetSignal();
        if (!error) resolve(reply);
        else reject(signal?.aborted && error.code === 'CLOSED' ? signal.reason : error);
      };
      const submitted = this.#open.submit(
        { ...request, serializable },
        { deadlineMs, repeatable, onEnd },
      );
      const forgetSignal = onAbort(signal, () => this.#session.stop(submitted));
    });
  }

  /** Runs a command. Options other than those of a call are further fields of the command. */
  #run(name, fields, { signal, deadlineMs, serializable, repeatable, ...more } = {}) {
    return this.commands[name](
      { ...more, ...fields },
      { signal, deadlineMs, serializable, repeatable },
    );
  }

  async get(key, options) {
    return (await this.getEntry(key, options))?.value ?? null;
  }

  getEntry(key, options) {
    return this.#run('get', { key }, options).then(({ kv }) => kv, nullIfAbsent);
  }

  async put(key, value, options) {
    if (value === undefined) throw invalid('put needs a value');
    return this.#run('put', { key, value }, options);
  }

  async delete(keys, options) {
    const fields =
      isKey(keys) || Array.isArray(keys) ? { keys: listOf(keys) } : { ranges: [rangeOf(keys)] };
    return Number((await this.#run('delete', fields, options)).deleted);
  }

  async count(keys, options) {
    return Number((await this.#run('count', { range: rangeOf(keys) }, options)).count);
  }

  async counterAdd(key, delta = 1, options = {}) {
    return (await this.#run('counterAdd', { key, delta }, options)).value;
  }

  counterGet(key, options) {
    return this.#run('counterGet', { key }, options).then(({ value }) => value, nullIfAbsent);
  }

  async hashSet(key, values, options) {
    const pairs = values[Symbol.iterator] ? [...values] : Object.entries(values);
    const fields = pairs.map(([name, value]) => ({ name, value }));
    return Number((await this.#run('hashSet', { key, fields }, options)).count);
  }

  async hashGet(key, field, options) {
    const { present, values } = await this.#run('hashGet', { key, fields: [field] }, options);
    return present[0] ? values[0] : null;
  }

  async listPush(key, elements, options) {
    return Number(
      (
        await this.#run(
          'listPush',
          { key, elements: listOf(elements) },
          { end: 'LIST_RIGHT', ...options },
        )
      ).count,
    );
  }

  listPop(key, options) {
    return this.#run('listPop', { key, count: 1 }, options).then(
      ({ elements }) => elements[0] ?? null,
      nullIfAbsent,
    );
  }

  async xadd(key, fields, { id, maxLength, minId, approximate, ...options } = {}) {
    const add = {
      key,
      pairs: xstreams.pairsOf(fields).flat(),
      id: id === undefined ? undefined : xstreams.toId(id),
      trim: xstreams.retentionOf({ maxLength, minId, approximate }),
    };
    const result = await this.#run('streamAdd', add, options);
    return result.id && xstreams.textOfId(result.id);
  }

  async *xrange(key, { min = 0, max, limit, ...options } = {}) {
    checkInteger('limit', limit, 1, Number.MAX_SAFE_INTEGER);
    const bounds = { min: xstreams.toId(min) };
    if (max !== undefined) bounds.max = xstreams.toId(max, xstreams.ID_PART_MAX);
    for (let left = limit ?? Infinity; left > 0; ) {
      const asked = Math.min(left, LIMITS.pageKeys);
      const page = await this.#run('streamRange', { key, ...bounds, limit: asked }, options);
      for (const entry of page.entries) yield xstreams.entryOf(entry, Buffer.from(key));
      const next = xstreams.neighbour(page.entries.at(-1)?.id, options.descending ? -1n : 1n);
      left = next && (page.more || page.entries.length === asked) ? left - page.entries.length : 0;
      bounds[options.descending ? 'max' : 'min'] = next;
      options.atRevision ||= page.revision;
    }
  }

  async xread(after, options) {
    const places = xstreams.pairsOf(after);
    const fields = {
      keys: places.map(([key]) => key),
      positions: places.map(([, id]) => xstreams.positionOf(id)),
    };
    return xstreams.entriesOfRead(this.#run('streamRead', fields, options));
  }

  async xgroupCreate(key, group, { after = 0, ...options } = {}) {
    const start = after === '$' ? { atEnd: true } : { lastId: xstreams.toId(after) };
    try {
      await this.#run('groupSet', { key, group, action: 'GROUP_CREATE', ...start }, options);
      return true;
    } catch (error) {
      if (error.code === 'EXISTS') return false;
      throw error;
    }
  }

  async xreadgroup(group, consumer, keys, { pendingAfter = '$', ...options } = {}) {
    const positions = listOf(keys).map(() => xstreams.positionOf(pendingAfter));
    const fields = { keys: listOf(keys), positions, group, consumer };
    return xstreams.entriesOfRead(this.#run('groupRead', fields, options));
  }

  async xack(key, group, ids, options) {
    const fields = { key, group, ids: listOf(ids).map((id) => xstreams.toId(id)) };
    return Number((await this.#run('groupAck', fields, options)).count);
  }

  async xautoclaim(key, group, consumer, { start = 0, limit = 100, ...options } = {}) {
    checkInteger('limit', limit, 1, Number.MAX_SAFE_INTEGER);
    const fields = { key, group, consumer, start: xstreams.toId(start), scan: limit };
    const result = await this.#run('groupClaim', fields, options);
    const next = xstreams.textOfId(result.next);
    return {
      entries: result.entries.map((entry) => xstreams.entryOf(entry, Buffer.from(key))),
      deleted: result.deleted.map(xstreams.textOfId),
      next: next === '0-0' ? null : next,
    };
  }

  async publish(topic, payload, options) {
    return (await this.#run('publish', { topic, payload }, options)).revision;
  }

  txn(txn, options) {
    return this.commands.txn(txn, options);
  }

  async script(source, { keys = [], args = [], readOnly = false, ...options } = {}) {
    checkCall(options);
    const isText = isKey(source);
    if (!isText) checkOptions(source, ['sha1', 'function']);
    const fields = { ...(isText ? { text: source } : source), keys, arguments: args.map(argumentOf) };
    return resultOf(await this.#run(readOnly ? 'scriptRead' : 'script', fields, options));
  }

  // Each page is a read of its own at the revision of the first, so it can be repeated anywhere.
  async *pages(keys, { limit, ...options } = {}) {
    checkInteger('limit', limit, 1, Number.MAX_SAFE_INTEGER);
    const fields = { range: rangeOf(keys) };
    for (let left = limit ?? Infinity; left > 0; ) {
      const page = await this.#run(
        'range',
        { ...fields, limit: Math.min(left, LIMITS.pageKeys) },
        options,
      );
      Object.assign(fields, { cursor: page.cursor, atRevision: page.revision });
      left = page.more ? left - page.kvs.length : 0;
      yield page;
    }
  }

  async *range(keys, options) {
    for await (const { kvs } of this.pages(keys, options)) yield* kvs;
  }

  async watch(keys, options) {
    return Stream.open(this.#open, 'watch', { ...options, range: rangeOf(keys) });
  }

  async subscribe(topic, options) {
    return Stream.open(this.#open, 'subscribe', { ...options, topic });
  }

  async *stream(request, options = {}) {
    checkCall(options);
    checkOptions(request, ['range', 'backup', 'backupResume']);
    const command = commandOf(request);
    yield* streamItems(this.#open, command, request[command], options);
  }

  async lease(options = {}) {
    checkOptions(options, ['ttlMs', 'marginMs', 'signal']);
    const lease = await Lease.grant(this, this.#keeper, options);
    if (this.isClosed) lease.abandon();
    return lease;
  }

  lock(name, options = {}) {
    return Lock.acquire(this, name, options, true);
  }

  tryLock(name, options = {}) {
    return Lock.acquire(this, name, options, false);
  }

  async withLock(name, fn, options) {
    const lock = await this.lock(name, options);
    try {
      return await fn(lock);
    } finally {
      // A failed release must not hide what `fn` did. The lease expires then.
      await lock.release().catch(() => {});
    }
  }

  election(name) {
    return new Election(this, name);
  }

  close() {
    this.#closed ??= new Promise((resolve) => {
      const error = new KvError('CLOSED', 'the client was closed');
      for (const lease of this.#keeper.leases) this.#keeper.lose(lease, error);
      this.#session.once.close(resolve);
    }).then(() => this.#session.close());
    return this.#closed;
  }
}

module.exports = { Client };
