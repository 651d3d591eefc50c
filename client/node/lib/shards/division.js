// A request that is divided among shards. Each slot is in one part, or is left for a later one.
'use strict';

const { KvError } = require('../errors');
const { ALL, HOME, NONE } = require('./slots');

/** Returns a MOVED without a reply: the client itself takes a request back. */
const withdrawn = () => new KvError('MOVED', 'the map names another shard');

/** Ends a request that has done nothing. */
function withdraw({ map }, request) {
  if (!request.isWithoutEffect || request.hadItems || (request.isSent && !map)) return;
  if (request.isSent) request.endpoint.abandon(request);
  request.session.end(request, withdrawn());
}

const slotIn = (moved) => Math.min(moved.hint?.slot ?? 0, HOME);

const isOutage = ({ code }) =>
  ['CLOSED', 'DEADLINE', 'NO_LEADER', 'NOT_MEMBER', 'OUTCOME_UNKNOWN'].includes(code);

function interrupted({ message, reply }) {
  const text = `history does not follow a slot to its shard: read again (${message})`;
  return new KvError('COMPACTED', text, reply);
}

/** Returns the error of a request that no shard has taken. It may be sent again. */
function late({ why }, slot, last) {
  if (slot < 0)
    return new KvError('CLOSED', `not sent before the deadline: ${why || 'no shard answers'}`);
  const answer = last ? `; last answer: ${last.message}` : '';
  const text = `no shard served slot ${slot} before the deadline: see kvctl shard list${answer}`;
  return Object.assign(new KvError('MOVED', text, last?.reply), { class: 'later' });
}

/**
 * A part is { session, slots }. A subclass has pump(), which sends the slots that are left, and
 * takeBack(part), which ends a part whose slots belong to another shard, if that is safe.
 */
class Division {
  parts = new Set();
  left = ALL;
  last = null; // the newest redirect
  source = null; // the session whose map is awaited
  #redirects = 0;
  #retryMs = 0;
  #cancelTimer = null;

  constructor(cluster, message) {
    Object.assign(this, { cluster, message });
    cluster.divisions.add(this);
  }

  isDue() {
    const { seed, reading } = this.cluster;
    this.#cancelTimer?.();
    if (seed.now < this.#retryMs && !seed.isClosed) {
      this.#cancelTimer = seed.at(this.#retryMs, () => this.pump());
      return false;
    }
    if (!reading.has(this.source)) this.source = null;
    return this.source === null;
  }

  /** Returns a part for each known owner of these slots. */
  divide(wanted, withEmpty = false) {
    const { cluster } = this;
    if (!cluster.map) {
      const session = !cluster.isSharded && cluster.sessionOf(NONE);
      return session && wanted ? [{ session, slots: wanted }] : [];
    }
    return [...cluster.map.shards.keys()].flatMap((number) => {
      const slots = wanted & cluster.map.slotsOf(number);
      const session = (slots || withEmpty) && cluster.shard(number);
      return session ? [{ session, slots }] : [];
    });
  }

  putBack({ session, slots }, error) {
    this.left |= slots;
    if (!error.reply) return;
    [this.last, this.source] = [error, session];
    this.#retryMs = this.cluster.redirect(session, error, ++this.#redirects);
  }

  withdraw(suspects) {
    for (const part of [...this.parts].filter(({ session }) => suspects.has(session))) {
      const hasMoved = this.divide(part.slots).some((owner) => owner.session !== part.session);
      if (hasMoved || !this.cluster.isListed(part.session)) this.takeBack(part);
    }
  }

  retire() {
    this.cluster.divisions.delete(this);
    this.#cancelTimer?.();
    this.left = 0n;
  }
}

module.exports = { Division, interrupted, isOutage, late, slotIn, withdraw, withdrawn };
