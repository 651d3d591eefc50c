// A watch or subscription that resumes at any node, without a gap or a duplicate. The rules E1 to
// E4 are in docs/internals/client.md.
'use strict';

const { KvError } = require('../errors');
const LIMITS = require('./limits');
const lineage = require('./lineage');

/** A stream that lived so long is resumed at once. */
const LIVED_MS = 1000;

const revisionOf = (entry) => entry.revision ?? entry.kv?.modRevision ?? 0n;
const disorder = (what) => new KvError('INTERNAL', `the node's stream is out of order: ${what}`);

class Follow {
  #session;
  #command;
  #fields;
  #listener;
  #bound;
  #base = null; // everything up to this revision was delivered; null: not known yet
  #newest = 0n; // the revision of the last entry of this try
  #held = []; // batches of an incomplete revision
  #heldBytes = 0;
  #partRevision = 0n; // that revision
  #handed = 0; // its entries that were delivered, because they exceeded the bound
  #skip = 0; // those of them that this try has yet to repeat
  #request = null;
  #begunMs = null; // of this try
  #hasEverBegun = false;
  #deliveredMs;
  #failures = 0;
  #lastReason = 'no answer yet';
  #isPaused = false;
  #isEnded = false;
  #cancelRetry = null;
  #cancelAlarm = null;

  /**
   * `command` is "watch" or "subscribe", and `fields` is its message. The listener has
   * onStart(revision), onBatch(batch), onProgress(revision), onTrouble(error) and onEnd(error).
   */
  constructor(session, command, fields, queueBytes, listener) {
    this.#session = session;
    this.#command = command;
    this.#fields = fields;
    this.#listener = listener;
    this.#bound = command === 'watch' ? queueBytes : LIMITS.messagesBytes;
    this.#deliveredMs = session.now;
    // The submission checks the fields.
    this.#submit();
    if (fields.startRevision > 0) this.#base = BigInt(fields.startRevision) - 1n;
    this.#setAlarm();
  }

  get position() {
    return this.#base ?? 0n;
  }

  pause(isPaused) {
    this.#isPaused = isPaused;
    if (this.#request) this.#session.hold(this.#request, isPaused);
  }

  close() {
    this.#isEnded = true;
    this.#held = [];
    this.#cancelRetry?.();
    this.#cancelAlarm?.();
    if (this.#request) this.#session.cancel(this.#request);
  }

  #fail(error) {
    this.close();
    this.#listener.onEnd(error);
  }

  #submit() {
    // Progress keeps the position so recent that it is not compacted.
    const progressMs = Math.min(this.#fields.progressMs || Infinity, LIMITS.progressMs);
    const fields = { ...this.#fields, progressMs, credit: LIMITS.creditBytes };
    if (this.#base !== null) {
      fields.startRevision = this.#base + 1n;
      delete fields.last;
    }
    this.#newest = 0n;
    this.#skip = this.#handed;
    const onItem = (item, size) => this.#onItem(item, size);
    const onEnd = (error) =>
      this.#onEnd(error ?? new KvError('CLOSED', 'the node ended the stream'));
    this.#request = this.#session.submit({ [this.#command]: fields }, { onItem, onEnd });
    this.#request.isHeld = this.#isPaused;
  }

  #resume() {
    try {
      this.#submit();
    } catch (error) {
      this.#onEnd(error);
    }
  }

  #setAlarm() {
    const ms = this.#fields.requireLeaderMs;
    if (!ms) return;
    this.#cancelAlarm = this.#session.at(this.#session.now + ms, () => {
      const why = lineage.describeForeign(this.#session) ?? this.#lastReason;
      const message = `no node with a leader was reached for ${ms} ms: ${why}`;
      this.#listener.onTrouble(new KvError('NO_LEADER', message));
    });
  }

  #onEnd(error) {
    const session = this.#session;
    if (this.#isEnded) return;
    this.#request = null;
    this.#held = [];
    this.#heldBytes = 0;
    this.#lastReason = error.message;
    const isRefused = !this.#hasEverBegun && (error.class === 'fatal' || error.code === 'BUSY');
    if (error.class === 'never' || isRefused || session.isClosed) return this.#fail(error);
    const hasBegun = this.#begunMs !== null;
    this.#failures = hasBegun && session.now - this.#begunMs >= LIVED_MS ? 0 : this.#failures + 1;
    this.#begunMs = null;
    if (hasBegun) this.#setAlarm();
    if (this.#failures <= 1) return this.#resume();
    const atMs = session.now + session.backoff(this.#failures, LIMITS.reconnectMs);
    this.#cancelRetry = session.at(
      atMs,
      () => this.#resume(),
      (closed) => this.#fail(closed),
    );
  }

  #onItem(item, size) {
    const body = this.#command === 'watch' ? item.watch : item.topic;
    if (!body) return this.#fail(disorder('an item of another kind'));
    const entries = body.events ?? body.messages;
    const gap = body.gapFrom ? { from: body.gapFrom, to: body.gapTo } : null;
    const view = { entries, gap, size, revision: body.revision, isFragment: item.moreFragments };
    const error =
      (this.#begunMs === null && this.#begin(view)) || this.#check(view) || this.#take(view);
    if (error) this.#fail(error);
  }

  #begin({ entries, revision, gap }) {
    this.#begunMs = this.#session.now;
    this.#cancelAlarm?.();
    if (this.#base === null) {
      this.#base = entries.length > 0 ? revisionOf(entries[0]) - 1n : revision;
    } else if (entries.length === 0 && revision > this.#base && !gap) {
      return disorder(`it begins after revision ${revision} instead of ${this.#base}`);
    }
    if (!this.#hasEverBegun) this.#listener.onStart(this.#base);
    this.#hasEverBegun = true;
    return null;
  }

  /** Returns an error if the item would mean a loss or a duplicate (E3). */
  #check({ entries, revision, isFragment }) {
    let newest = this.#newest > this.#base ? this.#newest : this.#base + 1n;
    if (revision < this.#base) return disorder(`revision ${revision} after ${this.#base}`);
    for (const [i, entry] of entries.entries()) {
      const next = revisionOf(entry);
      if (next < newest) return disorder(`revision ${next} after ${newest}`);
      if (newest > revision && next > newest && (i > 0 || this.#newest > 0n)) {
        return disorder(`revisions ${newest} and ${next} are both incomplete`);
      }
      newest = next;
    }
    if (isFragment !== (entries.length > 0 && newest > revision)) {
      return disorder(`revision ${newest} is both complete and incomplete`);
    }
    if (entries.length > 0) this.#newest = newest;
    return null;
  }

  #take({ entries, revision, gap, size }) {
    let first = 0;
    if (gap?.to >= this.#partRevision) this.#skip = 0;
    while (this.#skip > 0 && entries[first] && revisionOf(entries[first]) === this.#partRevision) {
      this.#skip--;
      first++;
    }
    if (this.#skip > 0 && (first < entries.length || revision >= this.#partRevision)) {
      return disorder(`revision ${this.#partRevision} has fewer events than were delivered`);
    }
    const fresh = entries.slice(first);
    const batchOf = (isFragment) => {
      const part = fresh.filter((entry) => revisionOf(entry) > revision === isFragment);
      const bytes =
        LIMITS.entryBytes + part.length * (LIMITS.entryBytes + size / (entries.length || 1));
      return { entries: part, revision, isFragment, gap: isFragment ? null : gap, bytes };
    };
    const isQuiet = entries.length === 0 && !gap && this.#held.length === 0 && this.#handed === 0;
    this.#base = revision;
    this.#takeComplete(batchOf(false));
    this.#takeFragment(batchOf(true));
    const { progressMs } = this.#fields;
    if (isQuiet && progressMs && this.#session.now - this.#deliveredMs >= progressMs) {
      this.#deliveredMs = this.#session.now;
      this.#listener.onProgress(revision);
    }
    return null;
  }

  #takeComplete(batch) {
    const isEmpty = batch.entries.length === 0 && !batch.gap;
    const completesPart =
      (this.#held.length > 0 || this.#handed > 0) && this.#partRevision <= batch.revision;
    if (isEmpty && !completesPart) return;
    if (isEmpty && this.#held.length > 0) {
      Object.assign(this.#held.at(-1), { revision: batch.revision, isFragment: false });
    } else {
      this.#held.push(batch);
    }
    this.#handed = 0;
    this.#deliver();
  }

  /** Holds back the entries of an incomplete revision, up to the bound (E2). */
  #takeFragment(batch) {
    if (batch.entries.length === 0) return;
    this.#partRevision = revisionOf(batch.entries[0]);
    this.#held.push(batch);
    this.#heldBytes += batch.bytes;
    if (this.#handed === 0 && this.#heldBytes <= this.#bound) return;
    for (const { entries } of this.#held) this.#handed += entries.length;
    this.#deliver();
  }

  #deliver() {
    this.#heldBytes = 0;
    this.#deliveredMs = this.#session.now;
    for (const batch of this.#held.splice(0)) this.#listener.onBatch(batch);
  }
}

module.exports = { Follow };
