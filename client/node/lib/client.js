// The client as programs see it. index.d.ts describes each method.
'use strict';

const { onAbort } = require('./abort');
const { DataCommands } = require('./commands');
const { checkCall } = require('./commands/base');
const { Keeper } = require('./core/keeper');
const { Driver } = require('./driver');
const { KvError, checkOptions, invalid } = require('./errors');
const { rangeOf } = require('./keys');
const { Lease } = require('./lease');
const { Election, Lock } = require('./lock');
const { commandOf } = require('./protocol');
const { COMMANDS } = require('./schema');
const { Stream, streamItems } = require('./streams');

const isStream = (name) => ['SUBSCRIPTION', 'NODE_STREAM'].includes(COMMANDS[name]?.effect);

class Client extends DataCommands {
  #session;
  #keeper;
  #closed = null;

  constructor(endpoints, options = {}) {
    super();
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

  txn(txn, options) {
    return this.commands.txn(txn, options);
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
