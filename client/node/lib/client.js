// The client as programs see it. index.d.ts describes each method.
'use strict';

const { onAbort } = require('./abort');
const { DataCommands } = require('./commands');
const { checkCall } = require('./commands/base');
const { Keeper } = require('./core/keeper');
const { passwordOptions } = require('./core/login');
const { Driver } = require('./driver');
const { KvError, checkOptions, invalid } = require('./errors');
const { rangeOf } = require('./keys');
const { Lease } = require('./lease');
const { Election, Lock } = require('./lock');
const { commandOf } = require('./protocol');
const { COMMANDS } = require('./schema');
const { Cluster } = require('./shards/cluster');
const { Stream, pageItems, streamItems } = require('./streams');

const isStream = (name) => ['SUBSCRIPTION', 'NODE_STREAM'].includes(COMMANDS[name]?.effect);

class Client extends DataCommands {
  #cluster;
  #keeper;
  #closed = null;

  constructor(endpoints, options = {}) {
    super();
    checkOptions(options, ['user', 'password', 'tls', 'name', 'deadlineMs', 'sessions']);
    const newSession = (...given) => new Driver(...given).session;
    const prepared = { ...Driver.prepare(options), ...passwordOptions(options.password) };
    this.#cluster = new Cluster(newSession, endpoints, prepared);
    this.#keeper = new Keeper(this.#cluster.seed, this.#cluster);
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
    return this.#cluster;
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
      const forgetSignal = onAbort(signal, () => this.#cluster.stop(submitted));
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
    try {
      yield* streamItems(this.#open, command, request[command], options);
    } catch (error) {
      if (error?.code !== 'SPREAD') throw error;
      yield* pageItems(this, request.range, options);
    }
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
      const closed = (session) => new Promise((done) => session.once.close(done));
      resolve(Promise.all([...this.#cluster.sessions].map(closed)));
    }).then(() => this.#cluster.close());
    return this.#closed;
  }
}

module.exports = { Client };
