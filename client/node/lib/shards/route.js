// A request on its way from shard to shard, and the order among the requests of a slot.
//
// H8: a session repeats a write until it has an answer. The write goes to another shard only after
// MOVED, or if no try of it can have been done.
'use strict';

const LIMITS = require('../core/limits');
const { Request } = require('../core/session');
const { KvError } = require('../errors');
const { decodeInput } = require('../protocol');
const { interrupted, isOutage, late, slotIn, withdraw } = require('./division');
const { Gather } = require('./gather');
const { EVERY, UNKNOWN, isDivisible, isPinned } = require('./slots');

const aborted = () => new KvError('CLOSED', 'the request was aborted');

/**
 * The requests of one slot. They are at one shard at a time, so none overtakes another. After MOVED
 * the first one goes alone: a shard that is about to take the slot over could refuse it, and accept
 * the second.
 */
class Lane {
  waiting = []; // in the order of submission
  sent = new Set(); // without blocking pops and streams, which may wait for a later request
  session = null; // of those
  isProbing = false;
  retryMs = 0;
  #cancelTimer = null;

  constructor(cluster, slot) {
    Object.assign(this, { cluster, slot });
  }

  pump() {
    const { cluster, slot, sent, waiting } = this;
    this.#cancelTimer?.();
    while (waiting.length > 0 && !cluster.seed.isClosed) {
      if (slot === EVERY) {
        waiting.shift().divide();
        continue;
      }
      const session = cluster.sessionOf(slot);
      if (sent.size > 0 && (this.isProbing || session !== this.session)) return;
      if (!session) return cluster.checkSoon();
      if (cluster.seed.now < this.retryMs) {
        this.#cancelTimer = cluster.seed.at(this.retryMs, () => this.pump());
        return;
      }
      waiting.shift().send(session);
    }
    if (sent.size === 0 && cluster.lanes.get(slot) === this) cluster.lanes.delete(slot);
  }
}

class Route {
  static #count = 0;
  serial = Route.#count++;
  slot = UNKNOWN;
  request; // the try at a session, or the next one, which has no session yet
  #cluster;
  #first;
  #onEnd;
  #lane = null;
  #gather = null;
  #isWaiting = false; // in its lane
  #isAborted;
  #wasSpread = false;
  #redirects = 0;
  #last = null; // why it is not done yet
  #cancelTimer = null;

  /** Takes a new request, or one from the time before the client knew of shards. */
  constructor(cluster, request) {
    this.#cluster = cluster;
    this.#first = this.request = request;
    this.#onEnd = request.onEnd;
    this.#isAborted = request.isStopped;
    request.route = this;
    request.onEnd = (error, reply) => this.#onAnswer(error, reply);
  }

  /** The program may have changed its own objects since. */
  get message() {
    return decodeInput('Request', this.#first.body);
  }

  begin(slot) {
    this.#cluster.routes.add(this);
    this.#cluster.routeBytes += this.#first.body.length;
    this.#cluster.checkSoon();
    this.enter(slot).pump();
  }

  enter(slot) {
    const { lanes, seed } = this.#cluster;
    const { session, deadlineMs, blockMs, onItem } = this.request;
    const lane = lanes.get(slot) ?? new Lane(this.#cluster, slot);
    this.#leave();
    [this.slot, this.#lane] = [slot, lane];
    lanes.set(slot, lane);
    if (!session) {
      const expire = () => this.#end(late(this.#cluster, slot, this.#last));
      lane.waiting.splice(lane.waiting.findLastIndex((r) => r.serial < this.serial) + 1, 0, this);
      lane.isProbing ||= this.#redirects > 0;
      this.#isWaiting = true;
      this.#cancelTimer = seed.at(deadlineMs, expire, (closed) => this.#end(closed));
    } else if (!blockMs && !onItem) {
      lane.sent.add(this);
      lane.session = session;
    }
    return lane;
  }

  #leave() {
    this.#cancelTimer?.();
    this.#lane?.sent.delete(this);
    if (this.#isWaiting) this.#lane.waiting.splice(this.#lane.waiting.indexOf(this), 1);
    this.#isWaiting = false;
  }

  /** Makes the next try: without a stamp, and with the rest of a pop's time. */
  #renew() {
    const { message } = this;
    const { command, blockMs, sinceMs, deadlineMs, newPassword, mayRepeat, onItem, onEnd } =
      this.#first;
    const waitedMs = Math.floor(this.#cluster.seed.now - sinceMs);
    if (blockMs) message[command].blockMs = Math.max(blockMs - waitedMs, 1);
    this.request = new Request(message, { repeatable: mayRepeat, onItem, onEnd });
    Object.assign(this.request, { sinceMs, deadlineMs, newPassword, route: this });
  }

  send(session) {
    this.#isWaiting = false;
    // A try that cannot be answered in time would turn "nothing was done" into "unknown".
    if (this.#redirects > 0 && this.request.deadlineMs - session.now <= LIMITS.lastTryMs) return;
    if (this.request.blockMs) this.#renew();
    session.add(this.request);
    this.enter(this.slot);
  }

  divide() {
    const onEnd = (error, reply) => this.#end(error, reply);
    this.#isWaiting = false;
    this.#cancelTimer();
    this.#gather = new Gather(this.#cluster, this.message, this.request.deadlineMs, onEnd);
  }

  withdraw() {
    const isWrong = this.request.session !== this.#cluster.sessionOf(this.slot);
    if (isWrong) withdraw(this.#cluster, this.request);
  }

  /** `how` names the method of the session: "cancel" or "stop". */
  abort(how) {
    this.#isAborted = true;
    if (this.request.session) this.request.session[how](this.request);
    else if (this.#gather) this.#gather.fail(aborted());
    else this.#end(aborted());
  }

  #onAnswer(error, reply) {
    const { session, hadItems } = this.request;
    const lane = this.#lane;
    const slot = error ? this.#nextSlot(error) : null;
    if (hadItems && (slot !== null || error?.code === 'SPREAD'))
      return this.#end(interrupted(error));
    if (slot === null) {
      if (error && isOutage(error) && !this.#isAborted) this.#cluster.onTrouble(session);
      const isFirst = lane.sent.size === 1 && !(lane.waiting[0]?.serial < this.serial);
      if (isFirst && lane.sent.has(this)) lane.isProbing = false;
      return this.#end(error, reply);
    }
    if (this.#isAborted) return this.#end(aborted());
    if (error.reply) [this.#last, this.#redirects] = [error, this.#redirects + 1];
    const retryMs = this.#cluster.redirect(session, error, this.#redirects);
    this.#renew();
    const next = this.enter(slot);
    next.retryMs = Math.max(next.retryMs, retryMs);
    next.pump();
    lane.pump();
  }

  /** Returns where the request goes on, or null if the error ends it. */
  #nextSlot(error) {
    if (error.code === 'MOVED' && !error.reply) return this.slot;
    if (!['MOVED', 'SPREAD'].includes(error.code) || isPinned(this.message)) return null;
    if (error.code === 'MOVED') return this.#cluster.map ? slotIn(error) : UNKNOWN;
    // The mode or the home prefixes may have changed.
    if (this.#wasSpread || !isDivisible(this.message)) return null;
    this.#wasSpread = true;
    return UNKNOWN;
  }

  #end(error, reply) {
    if (!this.#cluster.routes.delete(this)) return;
    this.#cluster.routeBytes -= this.#first.body.length;
    this.#leave();
    this.#lane.pump();
    this.#onEnd(error, reply);
  }
}

module.exports = { Route };
