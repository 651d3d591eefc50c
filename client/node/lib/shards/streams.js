// A watch or subscription at the shards of its slots. Each part resumes at its own revision.
'use strict';

const { Follow } = require('../core/follow');
const { KvError } = require('../errors');
const { encode } = require('../protocol');
const { Division, interrupted, slotIn, withdrawn } = require('./division');
const { ALL, EVERY, UNKNOWN, isDivisible, withSlots } = require('./slots');

/** Looks like one Follow. Over all slots it tells the revision 0 to its listener. */
class Streams extends Division {
  #command;
  #queueBytes;
  #listener;
  #isDivided = false;
  #isPaused = false;
  #wasSpread = false;

  constructor(cluster, command, fields, queueBytes, listener) {
    super(cluster, { [command]: fields });
    this.#command = command;
    this.#queueBytes = queueBytes;
    this.#listener = listener;
    try {
      if (cluster.isSharded) encode('Request', this.message);
      this.#follow();
    } catch (error) {
      this.close();
      throw error;
    }
  }

  close() {
    this.retire();
    for (const { follow } of this.parts) follow.close();
    this.parts.clear();
  }

  pause(isPaused) {
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    for (const { follow } of this.parts) follow.pause(isPaused);
  }

  #fail(error) {
    this.close();
    this.#listener.onEnd(error);
  }

  pump() {
    try {
      if (this.left) this.#follow();
    } catch (error) {
      this.#fail(error);
    }
  }

  #follow() {
    const { cluster, message } = this;
    if (cluster.seed.isClosed) throw new KvError('CLOSED', 'the client was closed');
    for (const part of this.isDue() ? this.#nextParts() : []) {
      const fields = this.#isDivided ? withSlots(message, part.slots) : message[this.#command];
      const listener = this.#listenerOf(part);
      part.follow = new Follow(part.session, this.#command, fields, this.#queueBytes, listener);
      part.follow.pause(this.#isPaused);
      this.parts.add(part);
      this.left &= this.#isDivided ? ~part.slots : 0n;
    }
    if (cluster.isSharded || this.left) cluster.checkSoon();
  }

  #nextParts() {
    const { cluster, last } = this;
    let slot = cluster.slotOf(this.message);
    if (slot === EVERY && !this.#isDivided) [this.#isDivided, this.left] = [true, ALL];
    if (this.#isDivided) return this.divide(this.left);
    if (last?.code === 'MOVED' && cluster.map) slot = slotIn(last);
    const session = cluster.sessionOf(slot);
    return session ? [{ session, slots: slot >= 0 ? 1n << BigInt(slot) : 0n }] : [];
  }

  #listenerOf(part) {
    const listener = this.#listener;
    const told = (revision) => (this.#isDivided ? 0n : revision);
    return {
      onStart: (revision) => {
        part.hasStarted = true;
        const haveAll = !this.left && [...this.parts].every((p) => p.hasStarted);
        if (haveAll) listener.onStart(told(revision));
      },
      onBatch: (batch) => listener.onBatch({ ...batch, revision: told(batch.revision) }),
      onProgress: (revision) => [...this.parts][0] === part && listener.onProgress(told(revision)),
      onTrouble: (error) => listener.onTrouble(error),
      onEnd: (error) => this.#onEnd(part, error),
    };
  }

  withdraw(suspects) {
    // A part without slots is from the time before the client knew of shards.
    for (const part of [...this.parts].filter((p) => suspects.has(p.session) && !p.slots)) {
      const slot = this.cluster.slotOf(this.message);
      if (!part.hasStarted) this.takeBack(part);
      else if (slot !== UNKNOWN) part.slots = slot >= 0 ? 1n << BigInt(slot) : ALL;
    }
    super.withdraw(suspects);
  }

  takeBack(part) {
    this.#onEnd(part, withdrawn());
  }

  #onEnd(part, error) {
    if (!this.parts.delete(part)) return;
    part.follow.close();
    if (!['MOVED', 'SPREAD'].includes(error.code)) return this.#fail(error);
    this.putBack(part, error);
    if (part.hasStarted) return this.#fail(interrupted(error));
    if (error.code === 'SPREAD') {
      // The mode or the home prefixes may have changed.
      if (this.#wasSpread || !isDivisible(this.message)) return this.#fail(error);
      this.#wasSpread = true;
    }
    this.left ||= ALL;
    this.pump();
  }
}

module.exports = { Streams };
