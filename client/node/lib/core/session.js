// The core of the client, without I/O: requests from their submission to their end.
//
// The host supplies the outside: now(), random(), connect(endpoint), write(endpoint, bytes),
// backlog(endpoint), disconnect(endpoint) and changed(). None of them may call back at once. After
// changed() the host calls steer(), and at `wakeMs` it calls onTimer(). Events of a connection go
// to its endpoint.
'use strict';

const { KvError, checkInteger, invalid } = require('../errors');
const { commandOf, encode, isRepeatable } = require('../protocol');
const { COMMANDS } = require('../schema');
const LIMITS = require('./limits');
const lineage = require('./lineage');
const { Login } = require('./login');
const { Once } = require('./once');
const { Router } = require('./router');
const { Search } = require('./search');

const MAYBE = 'it may or may not have been done';

class Request {
  session = null; // that has taken it
  route = null; // in a sharded cluster
  set = null; // where it is: session.queue, session.waiting, once.unstamped, or an endpoint's
  endpoint = null; // of the last try
  wireId = 0n; // new for each try, so that a late answer is ignored
  sentMs = 0;
  retryMs = 0;
  failures = 0;
  stalls = 0; // tries that silence has ended; each doubles the next wait
  last = null; // { code, message }: why the last try failed
  maybeDone = false; // a try had no clear answer
  hadItems = false;
  isStopped = false;
  isHeld = false; // its credit is withheld
  creditOwed = 0;
  sessionId = 0n;
  sequence = 0; // 0: no stamp
  loginSerial = 0; // of the connection at the last try
  refusedSerial = 0; // of the login at its first UNAUTHENTICATED; a lost try or an item clears it

  constructor(message, { repeatable, internal, onItem, onEnd }) {
    this.body = encode('Request', message);
    this.command = commandOf(message);
    if (!this.command) throw invalid('the request has no command');
    const { effect, flags } = COMMANDS[this.command];
    const isHarmless = Boolean(internal) || isRepeatable(message);
    this.isRead = isHarmless && !flags.includes('OF_LEADER');
    this.mayRepeat = isHarmless || Boolean(repeatable);
    this.wantsStamp = !isHarmless && !message.session && !flags.includes('OF_SESSION');
    this.isEndless = effect === 'SUBSCRIPTION';
    this.lasts = flags.includes('LASTS');
    this.blockMs = Number(message[this.command].blockMs ?? 0);
    this.onItem = onItem;
    this.onEnd = onEnd;
  }

  get isSent() {
    return this.wireId !== 0n;
  }

  /** No deadline ends it soon, so its silence says nothing about the node. */
  get isPatient() {
    return this.isEndless || this.blockMs > 0;
  }

  get isRepeatable() {
    return this.mayRepeat || this.sequence !== 0;
  }

  /** It is a write, and an earlier try may have been done. */
  get isInDoubt() {
    return this.maybeDone && !this.isRead;
  }

  get isWithoutEffect() {
    return this.isRead || (!this.isSent && !this.maybeDone);
  }

  moveTo(set) {
    this.endpoint?.byId.delete(this.wireId);
    this.wireId = 0n;
    this.set?.delete(this);
    this.set = set?.add(this);
  }

  /** Records a failed try. A write in doubt stays so, whatever this try says. */
  note(code, reason) {
    this.failures++;
    const message = `${this.endpoint.address}: ${reason}`;
    this.last = { code: this.isInDoubt ? 'OUTCOME_UNKNOWN' : code, message };
  }
}

class Session {
  requests = new Set();
  queue = new Set(); // wait for a connection
  waiting = new Set(); // back off
  wakeMs = Infinity;
  isClosed = false;
  servedMs = 0;
  binding = new lineage.Binding();
  observer = null; // the router of shards
  onRestored = null;
  #timers = new Set();
  #bytes = 0;

  constructor(host, endpoints, options) {
    checkInteger('deadlineMs', options.deadlineMs, 1, LIMITS.deadlineMaxMs);
    this.host = host;
    this.name = options.name ?? 'kvd for Node.js';
    if (typeof this.name !== 'string' || Buffer.byteLength(this.name) > 255) {
      throw invalid('name must be a string of at most 255 bytes');
    }
    this.deadlineMs = options.deadlineMs ?? LIMITS.deadlineMs;
    this.router = new Router(this, endpoints);
    this.search = new Search(this);
    this.login = new Login(this, options);
    this.once = new Once(this, options.sessions ?? true);
  }

  get now() {
    return this.host.now();
  }

  get isIdle() {
    return this.requests.size === 0 && this.#timers.size === 0;
  }

  /** Asks for onTimer at this time, or earlier. */
  wakeAt(ms) {
    this.wakeMs = Math.min(this.wakeMs, ms);
  }

  /** Tells whether the time has come. If not, onTimer is called when it has. */
  isDue(ms) {
    if (this.now >= ms) return true;
    this.wakeAt(ms);
    return false;
  }

  /** Calls `fn` at this time, or `onClose` before. Returns a function that cancels the call. */
  at(ms, fn, onClose) {
    const timer = { ms, fn, onClose };
    this.#timers.add(timer);
    this.wakeAt(ms);
    this.host.changed();
    return () => this.#timers.delete(timer);
  }

  /** Returns between half and all of a delay that doubles with each failure. */
  backoff(failures, [minMs, maxMs]) {
    const ms = Math.min(minMs * 2 ** Math.max(failures - 1, 0), maxMs);
    return (ms * (1 + this.host.random())) / 2;
  }

  /** Queues a request. options.onEnd(error, reply) is called once, never from inside. */
  submit(message, options) {
    return this.add(this.prepare(message, options, this.requests.size, this.#bytes));
  }

  /** Checks and packs a request, beside `count` others of so many `bytes`. */
  prepare(message, options, count, bytes) {
    if (this.isClosed) throw new KvError('CLOSED', 'the client is closed');
    const request = new Request(message, options);
    const size = request.body.length;
    if (size + LIMITS.fieldsBytes > LIMITS.frameBytes) {
      throw new KvError(
        'TOO_LARGE',
        `a request of ${size} bytes; the limit is ${LIMITS.frameBytes}`,
      );
    }
    const isFull = count >= LIMITS.requests || bytes + size > LIMITS.requestBytes;
    // The core's own requests are few, and the others may be waiting for them.
    if (isFull && !options.internal) {
      throw new KvError('BUSY', `${count} requests of ${bytes} bytes are in progress: await some`);
    }
    const ms = options.deadlineMs ?? this.deadlineMs + request.blockMs;
    if (ms > LIMITS.deadlineMaxMs) {
      throw invalid(`a request may take ${LIMITS.deadlineMaxMs} ms with its blockMs, not ${ms}`);
    }
    request.sinceMs = this.now;
    request.deadlineMs = request.isEndless ? Infinity : request.sinceMs + ms;
    request.newPassword = this.login.newPasswordIn(message);
    return request;
  }

  add(request) {
    request.session = this;
    request.moveTo(request.wantsStamp && this.once.isOn ? this.once.unstamped : this.queue);
    this.requests.add(request);
    this.#bytes += request.body.length;
    this.wakeAt(request.deadlineMs);
    this.host.changed();
    return request;
  }

  end(request, error, reply) {
    if (!this.requests.delete(request)) return;
    this.#bytes -= request.body.length;
    request.moveTo(null);
    this.once.onEnd(request);
    this.login.onEnd(request, error);
    this.host.changed();
    request.onEnd(error, reply);
  }

  fail(request, code, message) {
    this.end(request, new KvError(code, message));
  }

  /** Ends a request with CLOSED if it had no effect, else with OUTCOME_UNKNOWN. */
  cancel(request, why = 'the request was aborted') {
    if (!this.requests.has(request)) return;
    const isSure = request.isWithoutEffect;
    this.once.giveUp(request);
    if (request.isSent) request.endpoint.abandon(request);
    this.fail(request, isSure ? 'CLOSED' : 'OUTCOME_UNKNOWN', isSure ? why : `${why}: ${MAYBE}`);
  }

  /** As cancel, but a blocking pop waits for its answer, which may hold an element. */
  stop(request) {
    if (!request.blockMs || request.sequence === 0 || request.isWithoutEffect) {
      this.cancel(request);
    } else if (this.requests.has(request) && !request.isStopped) {
      request.isStopped = true;
      request.deadlineMs = Math.min(request.deadlineMs, this.now + LIMITS.stopMs);
      this.wakeAt(request.deadlineMs);
      this.once.giveUp(request);
      this.host.changed();
    }
  }

  /** Withholds the credit of a stream, or returns it. */
  hold(request, isHeld) {
    request.isHeld = isHeld;
    if (request.isSent) request.endpoint.sendCredit(request);
  }

  /** Tries a request again: at once, or after `waitMs`. */
  again(request, code, reason, waitMs = 0) {
    request.note(code, reason);
    request.retryMs = this.now + waitMs;
    // A try that cannot be answered in time would turn "nothing was done" into "unknown".
    // The more tries were refused, the less one more is worth that risk.
    const leftMs = request.deadlineMs - request.retryMs;
    const neededMs = this.now - request.sentMs + (request.failures - 1) * LIMITS.retryMs[0];
    const isTooLate = leftMs <= Math.min(LIMITS.lastTryMs, neededMs) && !request.maybeDone;
    if (isTooLate) request.retryMs = request.deadlineMs;
    request.moveTo(this.isDue(request.retryMs) ? this.queue : this.waiting);
  }

  /** Ends the requests that wait for a connection. */
  failUnsent({ code, message }) {
    for (const request of [...this.requests].filter((r) => !r.isSent)) {
      if (!request.isInDoubt) this.fail(request, code, message);
      else this.fail(request, 'OUTCOME_UNKNOWN', `an earlier try may have been done; ${message}`);
    }
  }

  #expire(request) {
    const { endpoint, last } = request;
    if (request.isStopped) return this.cancel(request);
    this.once.giveUp(request);
    if (request.isSent) {
      endpoint.abandon(request);
      this.router.turnAway(endpoint);
      const effect = request.isRead ? '' : `: ${MAYBE}`;
      const earlier = last ? `; last answer of ${last.message}` : '';
      this.fail(
        request,
        'DEADLINE',
        `${endpoint.address} did not answer before the deadline${effect}${earlier}`,
      );
    } else if (last) {
      this.fail(request, last.code, `not done before the deadline; last answer of ${last.message}`);
    } else if (request.set === this.once.unstamped && this.once.why) {
      const { code, message } = this.once.why;
      this.fail(request, code, `no session was opened before the deadline: ${message}`);
    } else {
      this.fail(
        request,
        'CLOSED',
        `no endpoint answered before the deadline: ${this.router.describe()}`,
      );
    }
  }

  onTimer() {
    this.wakeMs = Infinity;
    this.once.onTimer();
    for (const endpoint of this.router.endpoints) {
      endpoint.onTimer();
      this.search.onTimer(endpoint);
    }
    for (const request of [...this.requests]) {
      if (this.isDue(request.deadlineMs)) this.#expire(request);
      else if (request.set === this.waiting && this.isDue(request.retryMs))
        request.moveTo(this.queue);
    }
    for (const timer of [...this.#timers]) {
      if (this.isDue(timer.ms) && this.#timers.delete(timer)) timer.fn();
    }
    this.host.changed();
  }

  /** Chooses a node, makes connections, and sends the requests that wait. */
  steer() {
    if (this.isClosed) return;
    this.router.choose();
    this.login.greet();
    if (this.requests.size > 0) this.router.endRefused();
    if (this.requests.size > 0) lineage.endForeignStreams(this);
    if (this.requests.size > 0) this.router.connect();
    this.once.pump();
    this.login.pump();
    this.router.send();
    this.router.closeIdle();
  }

  close() {
    this.isClosed = true;
    for (const request of [...this.requests]) this.cancel(request, 'the client was closed');
    for (const timer of this.#timers)
      timer.onClose?.(new KvError('CLOSED', 'the client was closed'));
    this.#timers.clear();
    this.wakeMs = Infinity;
    for (const endpoint of this.router.endpoints) endpoint.reset();
    this.host.changed();
  }
}

module.exports = { Request, Session };
