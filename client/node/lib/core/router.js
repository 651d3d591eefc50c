// The choice of a node: which endpoint gets requests, and which connections are made.
'use strict';

const { invalid } = require('../errors');
const { Endpoint, parseAddress } = require('./endpoint');
const LIMITS = require('./limits');

class Router {
  current = null; // gets new requests
  want = null; // should get them: the leader, or the next one after trouble
  holdMs = 0; // nothing is sent to `current` before, while `want` connects
  nextTry = 0;
  clusterId = 0n;
  knownRevision = -1n; // a successor begins above it; -1: no node could tell yet

  constructor(session, endpoints) {
    const texts = typeof endpoints === 'string' ? endpoints.split(',') : endpoints;
    if (!Array.isArray(texts) || texts.length === 0 || texts.length > LIMITS.endpoints) {
      throw invalid(
        `name 1 to ${LIMITS.endpoints} endpoints, as "host:port,host:port" or an array`,
      );
    }
    this.session = session;
    this.endpoints = texts.map((text) => {
      const address = parseAddress(String(text).trim());
      if (address) return new Endpoint(session, address, false);
      throw invalid(`endpoint "${text}": want host, host:port or [IPv6 address]:port`);
    });
  }

  describe() {
    const reason = (e) => e.error || (e.state === 'idle' ? 'not tried' : 'no answer yet');
    const known = this.endpoints.filter((e) => !e.isSpare || e.error);
    return known.map((e) => `${e.address}: ${reason(e)}`).join('; ');
  }

  /** Returns all endpoints, beginning with the i-th. */
  #from(i) {
    return [...this.endpoints.slice(i), ...this.endpoints.slice(0, i)];
  }

  /** Sends nothing more to the endpoint, and tries the one after it next. */
  leave(endpoint) {
    if (this.current === endpoint) this.current = null;
    if (this.want === endpoint) this.want = null;
    this.nextTry = this.endpoints.indexOf(endpoint) + 1;
  }

  /** Returns the endpoint of an address that a node has named, if there is room for it. */
  #learn(text) {
    const address = parseAddress(text);
    const known = this.endpoints.find((e) => e.address === address?.address);
    if (known || !address) return known;
    let slot = this.endpoints.length;
    if (slot >= LIMITS.endpoints) {
      slot = this.endpoints.findLastIndex(
        (e) => e.isLearned && e.state === 'idle' && e !== this.want,
      );
    }
    if (slot >= 0) this.endpoints[slot] = new Endpoint(this.session, address, true);
    return this.endpoints[slot];
  }

  learnMembers(members) {
    for (const { nodeId, clientAddress } of members) {
      const found = !this.endpoints.some((e) => e.nodeId === nodeId) && this.#learn(clientAddress);
      if (found?.isLearned && !found.nodeId) Object.assign(found, { nodeId, isSpare: true });
    }
  }

  /** Notes that the program's endpoints may lead to any shard. */
  shareEndpoints() {
    for (const e of this.endpoints) e.isShared = !e.isLearned;
  }

  /** Prefers the addresses that the map of the shards has for this one. */
  setMembers(addresses) {
    if (addresses.length === 0) return;
    const fresh = new Set(addresses.slice(0, LIMITS.endpoints));
    for (const e of this.endpoints) {
      e.isSpare = !fresh.delete(e.address);
      if (!e.isSpare) e.isShared = e.isLearned = false;
    }
    const isGone = (e) =>
      e.isSpare && e.hasFailed && !e.isShared && e.state === 'idle' && e !== this.want;
    const added = [...fresh].map((text) => new Endpoint(this.session, parseAddress(text), false));
    const all = [...this.endpoints.filter((e) => !isGone(e)), ...added];
    this.endpoints = all.slice(0, 2 * LIMITS.endpoints);
    this.session.host.changed();
  }

  /** Prefers the leader that a node has named. */
  hint({ leaderId, leaderAddress }) {
    const known = this.endpoints.filter((e) => leaderId && e.nodeId === leaderId);
    const found = known.sort((a, b) => a.failures - b.failures)[0] ?? this.#learn(leaderAddress);
    if (found && found.state !== 'draining' && !found.isShunned) {
      this.want = found === this.current ? null : found;
    }
  }

  /** Prefers the next endpoint. Many requests may ask for that; only the first one turns. */
  turnAway(endpoint) {
    const next = this.#from(this.endpoints.indexOf(endpoint)).find(
      (e) => e !== endpoint && !e.isShunned,
    );
    const isFree = !this.want || this.want === endpoint || this.want.isLate;
    if (!next || this.current !== endpoint || !isFree) return;
    this.want = next;
    const isOnlyKept = this.session.now < next.keptMs && !next.questionId && next.byId.size === 0;
    // A new hello sends the client back if its node still leads.
    if (!endpoint.isStalled && next.isUsable && isOnlyKept) next.reconnect('');
  }

  /** Avoids a node with corrupt data for a while. Tells whether another one is left. */
  shun(endpoint) {
    endpoint.shunnedMs = this.session.now + LIMITS.shunMs;
    endpoint.error = 'its data is corrupt';
    if (this.want === endpoint) this.want = null;
    return !this.#areAllShunned();
  }

  #areAllShunned() {
    return this.endpoints.every((e) => e.isShunned);
  }

  choose() {
    if (this.want?.isUsable) [this.current, this.want] = [this.want, null];
    if (this.current?.isUsable) return;
    // A silent node is better than none. So is a shunned one, when all are.
    const isFallback = (e) => e?.state === 'ready' && (!e.isShunned || this.#areAllShunned());
    this.current =
      this.endpoints.find((e) => e.isUsable) ??
      [this.current, ...this.endpoints].find(isFallback) ??
      null;
  }

  forgetRefusals() {
    for (const e of this.endpoints) Object.assign(e, { refusal: null, hasFailed: false });
  }

  /** Ends the waiting requests if the password is refused, or every endpoint refuses the client. */
  endRefused() {
    const { login } = this.session;
    // A learned address may be unreachable from here, so any failure of it counts.
    const refuses = (e) => (e.isLearned ? e.hasFailed : e.refusal);
    let why;
    if ((!this.current || this.current.login.isNeeded) && login.isBarred) why = login.why;
    else if (this.current || !this.endpoints.every(refuses)) return;
    why ??= { code: this.endpoints.find((e) => !e.isLearned).refusal, message: this.describe() };
    this.forgetRefusals();
    this.session.failUnsent(why);
  }

  connect() {
    const { session, want } = this;
    if (session.login.isBarred) return session.wakeAt(session.login.barredMs);
    if (want?.state === 'idle' && want.retryMs <= session.now) this.#open(want);
    else if (want?.state === 'idle' || want?.state === 'draining') this.want = null;
    if (session.binding.isLeaderless) this.#connectGiven();
    if (this.current?.isUsable) return;
    if (this.endpoints.some((e) => e.isOpening && !session.isDue(e.overtakeMs))) return;
    this.connectNext();
  }

  /** Looks for a shard with a leader at all given endpoints (CL6). */
  #connectGiven() {
    const { binding, now, requests } = this.session;
    const [{ deadlineMs }] = requests;
    binding.holdMs ||= Math.min(now + LIMITS.stallMs, (now + deadlineMs) / 2);
    if (now >= binding.greetMs) {
      binding.greetMs = now + LIMITS.stallMs;
      for (const e of this.endpoints) {
        if (!e.isLearned && e.state === 'idle' && e.retryMs <= now) this.#open(e);
      }
    }
    this.session.wakeAt(binding.greetMs);
  }

  /** Connects to the next idle endpoint that may be tried now, and returns it. */
  connectNext() {
    const { session } = this;
    const acceptsShunned = !this.current && this.#areAllShunned();
    const next = this.#from(this.nextTry)
      .filter((e) => e.state === 'idle' && (acceptsShunned || !e.isShunned))
      .sort((a, b) => a.isSpare - b.isSpare)
      .find((e) => session.isDue(e.retryMs));
    if (next) this.#open(next);
    return next;
  }

  #open(endpoint) {
    endpoint.open();
    this.nextTry = this.endpoints.indexOf(endpoint) + 1;
  }

  send() {
    const { session, current } = this;
    if (!current || current.login.isNeeded) return;
    const { isLeaderless, holdMs } = session.binding;
    const wantsOther = !current.isUsable || (isLeaderless && !session.isDue(holdMs));
    if (wantsOther && this.endpoints.some((e) => e.isOpening && !e.isLate)) return;
    if (this.want && !session.isDue(this.holdMs)) return;
    for (const request of session.queue) {
      if (current.sent.size + current.abandoned >= current.requestsMax) return;
      if (session.now >= request.deadlineMs) return session.wakeAt(session.now);
      if (session.host.backlog(current) > LIMITS.connectionBytes) {
        return session.wakeAt(session.now + LIMITS.retryMs[0]);
      }
      current.send(request);
    }
  }

  closeIdle() {
    for (const e of this.endpoints) {
      if (!e.isOpen || e === this.current || e === this.want || e.byId.size > 0) continue;
      if (e.isUsable && !this.session.isDue(e.keptMs)) continue;
      e.reset();
      if (!this.current) this.session.wakeAt(e.retryMs);
    }
  }
}

module.exports = { Router };
