// Keeps leases alive, many in one request. The rules E5 and E6 are in docs/internals/client.md.
'use strict';

const { KvError } = require('../errors');
const LIMITS = require('./limits');

const INTERVAL_MIN_MS = 50;
/** The deadline of a renewal allows for the time in which the cluster collects renewals. */
const ANSWER_MIN_MS = LIMITS.renewalLogMs + 100;

class Keeper {
  leases = new Set();
  #session;
  #sender;
  #failures = 0;
  #timerMs = Infinity;
  #cancelTimer = null;

  /** Uses the session's timers, and submits the renewals to `sender`. */
  constructor(session, sender = session) {
    this.#session = session;
    this.#sender = sender;
    session.onRestored = () => this.#endLocks();
  }

  /** A restore may have brought back an earlier holder. */
  #endLocks() {
    const error = new KvError('NOT_FOUND', 'the cluster was restored, which ends all locks');
    for (const lease of this.leases) if (lease.holdsLock) this.lose(lease, error);
  }

  /** Keeps a lease whose grant began at `sentMs`. Calls onState(state, error) on changes. */
  keep({ id, ttlMs, marginMs, sentMs }, onState) {
    const certainMs = ttlMs - marginMs;
    // One renewal may fail, and the answer to the next one may be late.
    const ms = Math.min(ttlMs / 3, (certainMs - LIMITS.renewalLogMs) / 2, LIMITS.renewalMaxMs);
    const intervalMs = Math.max(ms, INTERVAL_MIN_MS);
    const lease = { id, ttlMs, certainMs, intervalMs, onState, state: 'held' };
    this.leases.add(lease);
    this.#acknowledge(lease, sentMs);
    return lease;
  }

  lose(lease, error) {
    if (this.leases.delete(lease)) this.#set(lease, 'lost', error);
  }

  /** Returns the state by the clock: timers are late after the event loop was blocked. */
  stateOf(lease) {
    if (lease.state === 'held' && this.#session.now >= lease.untilMs) {
      const message = `no renewal of lease ${lease.id} was acknowledged in time`;
      this.#set(lease, 'in-doubt', new KvError('DEADLINE', message));
    }
    return lease.state;
  }

  #set(lease, state, error) {
    if (lease.state === state) return;
    lease.state = state;
    lease.onState(state, error);
  }

  #acknowledge(lease, sentMs) {
    const session = this.#session;
    lease.untilMs = sentMs + lease.certainMs;
    lease.dueMs = sentMs + lease.intervalMs * (1 - session.host.random() / 10);
    if (session.now < lease.untilMs) this.#set(lease, 'held');
    this.#arm(Math.min(lease.dueMs, lease.untilMs));
  }

  #arm(ms) {
    if (ms >= this.#timerMs) return;
    this.#cancelTimer?.();
    this.#timerMs = ms;
    this.#cancelTimer = this.#session.at(ms, () => this.#onTimer());
  }

  #onTimer() {
    const { now } = this.#session;
    const leases = [...this.leases];
    this.#timerMs = Infinity;
    if (leases.some((lease) => lease.dueMs <= now)) {
      const due = leases.filter((lease) => lease.dueMs <= now + lease.intervalMs / 4);
      while (due.length > 0) this.#renew(due.splice(0, LIMITS.renewals));
    }
    for (const lease of leases) {
      this.#arm(Math.min(lease.dueMs, this.stateOf(lease) === 'held' ? lease.untilMs : Infinity));
    }
  }

  #renew(leases) {
    const sentMs = this.#session.now;
    const thirdMs = Math.min(LIMITS.renewalMaxMs, ...leases.map((lease) => lease.ttlMs / 3));
    const onEnd = (error, reply) => this.#onRenewed(leases, sentMs, error, reply);
    for (const lease of leases) lease.dueMs = Infinity;
    this.#sender.submit(
      { leaseKeepAlive: { leaseIds: leases.map((lease) => lease.id) } },
      { internal: true, deadlineMs: Math.max(thirdMs, ANSWER_MIN_MS), onEnd },
    );
  }

  #onRenewed(leases, sentMs, error, reply) {
    const session = this.#session;
    const isGone = error?.code === 'NOT_FOUND' && leases.length === 1;
    // A refused connection, which has no reply, may pass.
    const isRefused = error?.code === 'UNAUTHENTICATED' || reply?.code === 'PERMISSION';
    this.#failures = error && !isGone ? this.#failures + 1 : 0;
    const againMs = session.now + session.backoff(this.#failures, LIMITS.renewAgainMs);
    for (const [i, lease] of leases.entries()) {
      const ttlMs = isGone ? 0n : reply?.leaseKeepAlive?.leases[i]?.ttlMs;
      if (!this.leases.has(lease)) continue;
      if (isRefused) this.lose(lease, error);
      else if (ttlMs === 0n)
        this.lose(lease, new KvError('NOT_FOUND', `lease ${lease.id} has expired or was revoked`));
      else if (ttlMs) this.#acknowledge(lease, sentMs);
      else this.#arm((lease.dueMs = againMs));
    }
  }
}

module.exports = { Keeper };
