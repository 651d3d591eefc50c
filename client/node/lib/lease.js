// A lease that the client keeps alive.
'use strict';

const { EventEmitter } = require('node:events');
const { newController } = require('./abort');
const LIMITS = require('./core/limits');
const { KvError, checkInteger } = require('./errors');

class Lease extends EventEmitter {
  #client;
  #keeper;
  #kept;
  #certain = newController();
  #lost = newController();

  static async grant(client, keeper, { ttlMs = LIMITS.leaseTtlMs, marginMs, signal }) {
    checkInteger('ttlMs', ttlMs, 1, Number.MAX_SAFE_INTEGER);
    checkInteger('marginMs', marginMs, 1, Math.floor(ttlMs / 2));
    if (keeper.leases.size >= LIMITS.leases) {
      throw new KvError('BUSY', `the client keeps ${LIMITS.leases} leases alive: revoke some`);
    }
    const sentMs = performance.now();
    const { leaseId } = await client.commands.leaseGrant({ ttlMs }, { signal });
    return new Lease(client, keeper, {
      id: leaseId,
      ttlMs,
      marginMs: marginMs ?? ttlMs / 4,
      sentMs,
    });
  }

  /** Notes that the lease holds a lock, so that a restore of the cluster ends it. */
  static holdLock(lease) {
    lease.#kept.holdsLock = true;
  }

  constructor(client, keeper, grant) {
    super();
    this.id = grant.id;
    this.#client = client;
    this.#keeper = keeper;
    this.#kept = keeper.keep(grant, (state, error) => {
      if (state === 'held') this.#certain = newController();
      const certain = this.#certain;
      // The program's listeners never run inside the core.
      queueMicrotask(() => {
        if (state !== 'held') certain.abort(error);
        if (state === 'lost') this.#lost.abort(error);
        this.emit('state', state, error);
      });
    });
  }

  get state() {
    return this.#keeper.stateOf(this.#kept);
  }

  get signal() {
    return this.#certain.signal;
  }

  get lost() {
    return this.#lost.signal;
  }

  /** Stops the renewals. The cluster deletes the keys when the lease expires. */
  abandon(error = new KvError('CLOSED', `lease ${this.id} was given up`)) {
    this.#keeper.lose(this.#kept, error);
  }

  async revoke(options) {
    this.abandon();
    try {
      await this.#client.commands.leaseRevoke({ leaseId: this.id }, options);
    } catch (error) {
      if (error.code !== 'NOT_FOUND') throw error;
    }
  }
}

module.exports = { Lease };
