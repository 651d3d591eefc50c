// Exactly-once writes. The first write opens a session in the cluster. Each write carries a stamp
// of it, and may therefore be sent again whenever its outcome is unknown.
//
// A write that has ended is acknowledged, also after a timeout. The cluster refuses a late try.
'use strict';

const LIMITS = require('./limits');

const RENEWALS_PER_TTL = 3;

class Once {
  unstamped = new Set(); // wait for a session, or for room in its window
  #id = 0n; // 0: no session is open
  #opening = null;
  #isRenewing = false;
  #intervalMs = 0;
  #heardMs = 0;
  #lastSequence = 0;
  #acknowledged = 0;
  #finished = new Set(); // sequences above #acknowledged
  #stamped = new Set(); // requests in progress, also those of earlier sessions
  #failure = null;
  #failures = 0;
  #openMs = 0;

  constructor(session, isOn) {
    this.session = session;
    this.isOn = isOn;
  }

  /** The reason why no session is open, if one is known. */
  get why() {
    return this.#opening?.last ?? this.#failure;
  }

  stampOf({ sessionId, sequence }) {
    return sequence === 0
      ? undefined
      : { sessionId, sequence, acknowledgedThrough: this.#acknowledged };
  }

  #isCurrent(request) {
    return request.sequence !== 0 && request.sessionId === this.#id;
  }

  #submit(message, deadlineMs, onEnd = () => {}) {
    return this.session.submit(message, {
      internal: true,
      deadlineMs: Math.min(deadlineMs, LIMITS.deadlineMaxMs),
      onEnd,
    });
  }

  #onOpened(error, reply) {
    const { session } = this;
    this.#opening = null;
    // A session that may have been opened is no reason to doubt a write that was never sent.
    this.#failure = error?.class === 'unknown' ? { code: 'CLOSED', message: error.message } : error;
    if (!error && reply.sessionOpen) {
      this.#id = reply.sessionOpen.sessionId;
      this.#intervalMs = Number(reply.sessionOpen.ttlMs) / RENEWALS_PER_TTL;
      this.#heardMs = session.now;
      this.#lastSequence = this.#acknowledged = this.#failures = 0;
      this.#finished.clear();
    } else if (reply?.code === 'UNSUPPORTED') {
      this.isOn = false;
      for (const request of this.unstamped) request.moveTo(session.queue);
    } else if (reply && ['never', 'fatal'].includes(error?.class)) {
      const message = `nothing was done, because no session was opened: ${error.message}`;
      for (const request of [...this.unstamped]) session.fail(request, error.code, message);
    } else {
      this.#openMs = session.now + session.backoff(++this.#failures, LIMITS.retryMs);
    }
  }

  /** Opens a session if writes wait for one, and stamps as many as its window allows. */
  pump() {
    const { session } = this;
    for (const request of this.#stamped) {
      // The set is in the order of stamping, so requests of earlier sessions come first.
      if (this.#isCurrent(request)) break;
      if (request.set === session.queue) this.#dropStamp(request);
    }
    if (!this.#id) {
      const [first] = this.unstamped;
      const leftMs = first?.deadlineMs - session.now;
      if (leftMs > 0 && !this.#opening && session.isDue(this.#openMs)) {
        this.#opening = this.#submit({ sessionOpen: {} }, leftMs, (...end) =>
          this.#onOpened(...end),
        );
      }
      return;
    }
    for (const request of this.unstamped) {
      if (this.#lastSequence - this.#acknowledged >= LIMITS.sessionWindow) break;
      request.sessionId = this.#id;
      request.sequence = ++this.#lastSequence;
      request.moveTo(session.queue);
      this.#stamped.add(request);
    }
    if (!this.#isRenewing) session.wakeAt(this.#heardMs + this.#intervalMs);
  }

  /** Renews an idle session. */
  onTimer() {
    const sessionId = this.#id;
    if (!sessionId || this.#isRenewing || !this.session.isDue(this.#heardMs + this.#intervalMs))
      return;
    this.#isRenewing = true;
    this.#submit({ sessionRenew: { sessionId } }, this.#intervalMs, (error) => {
      this.#isRenewing = false;
      if (sessionId !== this.#id) return;
      if (!error) this.#heardMs = this.session.now;
      else if (this.#stamped.size === 0 || error.class !== 'later') this.#id = 0n;
    });
  }

  /** Moves a write of an expired session to the next one, unless a try of it may have been done. */
  #dropStamp(request) {
    if (request.maybeDone) {
      const message = 'its session expired before a retry was answered: it may have been done';
      return this.session.fail(request, 'OUTCOME_UNKNOWN', message);
    }
    this.#stamped.delete(request);
    request.sequence = 0;
    request.moveTo(this.unstamped);
  }

  onExpired(request) {
    if (this.#isCurrent(request)) this.#id = 0n;
    this.#dropStamp(request);
  }

  onAnswered(request) {
    if (this.#isCurrent(request)) this.#heardMs = this.session.now;
  }

  onEnd(request) {
    this.#stamped.delete(request);
    if (!this.#isCurrent(request)) return;
    this.#finished.add(request.sequence);
    while (this.#finished.delete(this.#acknowledged + 1)) this.#acknowledged++;
  }

  /** Ends the wait of a blocking pop in the cluster, which would otherwise lose an element. */
  giveUp(request) {
    const { blockMs, sessionId, sequence } = request;
    if (
      blockMs > 0 &&
      !request.isWithoutEffect &&
      this.#isCurrent(request) &&
      !this.session.isClosed
    ) {
      this.#submit({ sessionCancel: { sessionId, sequence } }, LIMITS.deadlineMs);
    }
  }

  /** Closes the session if a node is at hand, and calls `onEnd` afterwards. */
  close(onEnd) {
    const { current } = this.session.router;
    if (!this.#id || !current || current.login.isNeeded) onEnd();
    else this.#submit({ sessionClose: { sessionId: this.#id } }, LIMITS.stopMs, onEnd);
  }
}

module.exports = { Once };
