// Requests over all slots, or for all shards, whose replies are merged into one. The merged reply
// has the revision 0, because no revision spans shards.
'use strict';

const LIMITS = require('../core/limits');
const { KvError } = require('../errors');
const { commandOf, decode, encode } = require('../protocol');
const { Division, isOutage, late, slotIn, withdraw } = require('./division');
const { ALL, HOME_SHARD, OF_SCRIPTS, SLOTS, withSlots } = require('./slots');

const SPARE_KEYS = 32; // beyond a shard's share of a page, since keys do not spread evenly

const bytesOf = ({ key, value }) => LIMITS.entryBytes + key.length + value.length;
const countOf = (slots) => slots.toString(2).replace(/0+/g, '').length;

/** Keeps the keys up to the nearer cursor. The cursor is a key, so it suits every shard. */
function mergePage({ countOnly, descending, limit }, merged, page) {
  merged.total += page.total;
  merged.count += page.count;
  if (limit && merged.count > limit) merged.count = limit;
  if (countOnly) return;
  const order = (a, b) => (descending ? Buffer.compare(b, a) : Buffer.compare(a, b));
  const kvs = [...merged.kvs, ...page.kvs].sort((a, b) => order(a.key, b.key));
  let [cursor] = [merged, page].flatMap((one) => (one.more ? [one.cursor] : [])).sort(order);
  let [count, bytes] = [0, 0];
  for (const kv of kvs) {
    if (cursor && order(kv.key, cursor) > 0) break;
    bytes += bytesOf(kv);
    if (count > 0 && (count === Number(limit) || bytes > LIMITS.frameBytes)) {
      cursor = kvs[count - 1].key;
      break;
    }
    count++;
  }
  Object.assign(merged, { kvs: kvs.slice(0, count), count: BigInt(count) });
  if (cursor) Object.assign(merged, { more: true, cursor });
}

class Gather extends Division {
  #command;
  #deadlineMs;
  #onEnd;
  #reply;
  #error = null;
  #hasWritten = false; // or may have
  #asksForShares; // of the limit of a range
  #weight = 0; // the slots of the shards that had a random key
  #asked = new Set();
  #cancelDeadline;

  constructor(cluster, message, deadlineMs, onEnd) {
    super(cluster, message);
    this.#command = commandOf(message);
    this.#deadlineMs = deadlineMs;
    this.#onEnd = onEnd;
    this.#asksForShares = Boolean(message.range?.limit) && !message.range.countOnly;
    this.#reply = decode('Reply', encode('Reply', { [this.#command]: {} }));
    this.#cancelDeadline = cluster.seed.at(
      deadlineMs,
      () => this.pump(),
      (closed) => this.fail(closed),
    );
    // No redirect would tell of a shard that the map lacks.
    if (this.#isForAll) [this.left, this.source] = [0n, cluster.readMap(cluster.shard(HOME_SHARD))];
    cluster.freshen();
    this.#sendParts();
  }

  get #isForAll() {
    return OF_SCRIPTS.includes(this.#command);
  }

  pump() {
    const { cluster, last } = this;
    if (!cluster.divisions.has(this)) return;
    const isLate = cluster.seed.now >= this.#deadlineMs;
    if (!this.#error && !isLate && !cluster.seed.isClosed) this.#sendParts();
    // The parts have the same deadline, and better words for it.
    if (this.parts.size > 0) return;
    if (this.#error || (!this.left && this.isDue())) return this.#finish();
    const highest = this.left ? this.left.toString(2).length - 1 : -1;
    if (isLate) this.fail(late(cluster, last ? slotIn(last) : highest, last));
  }

  #nextParts() {
    if (this.#isForAll) return this.divide(ALL, true).filter((p) => !this.#asked.has(p.session));
    const isTooLate = this.last && this.#deadlineMs - this.cluster.seed.now <= LIMITS.lastTryMs;
    if (!this.left || !this.isDue() || isTooLate) return [];
    if (!this.message.delete?.limit) return this.divide(this.left);
    return this.parts.size > 0 ? [] : this.divide(this.left).slice(0, 1);
  }

  #sendParts() {
    const { message } = this;
    for (const part of this.#nextParts()) {
      const fields = withSlots(message, part.slots);
      if (this.#asksForShares) {
        const share = (fields.limit * BigInt(countOf(part.slots))) / BigInt(SLOTS);
        if (fields.limit - share > SPARE_KEYS) fields.limit = share + BigInt(SPARE_KEYS);
      }
      if (message.delete?.limit) fields.limit -= this.#reply.delete.deleted;
      const onEnd = (error, reply) => this.#onPart(part, error, reply);
      const options = { deadlineMs: this.#deadlineMs - part.session.now, onEnd };
      this.left &= ~part.slots;
      this.parts.add(part);
      this.#asked.add(part.session);
      try {
        part.request = part.session.submit({ ...message, [this.#command]: fields }, options);
      } catch (error) {
        this.cluster.seed.at(0, () => onEnd(error), onEnd);
      }
    }
    if (this.left) this.cluster.checkSoon();
  }

  takeBack({ request }) {
    if (request) withdraw(this.cluster, request);
  }

  #onPart(part, error, reply) {
    this.parts.delete(part);
    if (!error) {
      this.#merge(part, reply[this.#command]);
      if (this.#asksForShares && this.parts.size === 0 && !this.left) this.#fillPage();
    } else if (error.code !== 'MOVED') {
      if (isOutage(error) && !this.#error) this.cluster.onTrouble(part.session);
      if (part.request?.isRead) return this.fail(error);
      this.#error ??= error;
      this.#hasWritten ||= error.class === 'unknown';
    } else if (this.#isForAll) {
      this.#asked.delete(part.session);
    } else {
      this.putBack(part, error);
    }
    this.pump();
  }

  /** Begins a second round at the cursor, if the shares have left the page short. */
  #fillPage() {
    const page = this.#reply.range;
    if (!page.more || page.count >= this.message.range.limit) return;
    if (page.kvs.reduce((sum, kv) => sum + bytesOf(kv), 0) >= LIMITS.frameBytes / 2) return;
    Object.assign(this.message.range, { cursor: page.cursor, withTotal: false });
    Object.assign(page, { more: false, cursor: Buffer.alloc(0) });
    [this.#asksForShares, this.left] = [false, ALL];
  }

  #merge(part, result) {
    const { message } = this;
    const merged = this.#reply[this.#command];
    if (!result) {
      this.#error ??= new KvError('INTERNAL', 'a shard has answered without a result');
    } else if (message.range) {
      mergePage(message.range, merged, result);
    } else if (message.count) {
      merged.count += result.count;
    } else if (message.delete) {
      merged.deleted += result.deleted;
      merged.previous = merged.previous.concat(result.previous);
      this.#hasWritten ||= result.deleted > 0n;
      if (message.delete.limit && merged.deleted >= message.delete.limit) this.left = 0n;
    } else if (message.keyRandom) {
      const weight = result.elements.length > 0 ? countOf(part.slots) : 0;
      this.#weight += weight;
      if (part.session.host.random() * this.#weight < weight) Object.assign(merged, result);
    } else if (message.scriptExists) {
      merged.present = result.present.map((isHere, i) => isHere && merged.present[i] !== false);
    } else {
      this.#hasWritten = true;
      if (message.scriptLoad || result.count > merged.count) Object.assign(merged, result);
    }
  }

  fail(error) {
    this.#error ??= error;
    for (const { session, request } of [...this.parts]) if (request) session.cancel(request);
    this.pump();
  }

  #finish() {
    let error = this.#error;
    this.retire();
    this.#cancelDeadline();
    if (error && this.#hasWritten && error.class !== 'unknown') {
      const text = `only some shards have done it: repeat it; ${error.code}: ${error.message}`;
      error = new KvError('OUTCOME_UNKNOWN', text, error.reply);
    }
    this.#onEnd(error, this.#reply);
  }
}

module.exports = { Gather };
