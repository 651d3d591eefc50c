// One node: the state of its connection, and the frames that travel on it.
'use strict';

const { FrameReader, frame } = require('../protocol');
const { onAnswer, textOf } = require('./answers');
const LIMITS = require('./limits');
const lineage = require('./lineage');
const { OVERDUE_MS } = require('./search');

const PROTOCOL_VERSION = 1;
const DEFAULT_PORT = 4700;
/** The first machine version whose members can change. */
const MEMBERS_VERSION = 5n;

/** Returns { host, port, address }, or undefined if the text is no address. */
function parseAddress(text) {
  const [, name, digits] = /^([\w.-]{1,255}|\[[\w:.%]+\])(?::(\d{1,5}))?$/.exec(text) ?? [];
  const port = Number(digits ?? DEFAULT_PORT);
  if (!name || port < 1 || port > 65535) return undefined;
  return { host: name.replace(/[[\]]/g, ''), port, address: `${name}:${port}` };
}

class Endpoint {
  state = 'idle'; // then connecting, greeting, ready, and draining: only answers still come
  isSpare = false; // a member that the program did not name
  isShared = false; // may lead to another shard, which must not see the token
  isForeign = false; // another cluster has answered its last connection
  restoredId = 0n; // with isForeign: that cluster, if it is restored and unrelated
  nodeId = 0n;
  leaderId = 0n; // as the node named it last
  error = ''; // why it failed last
  refusal = null; // the code of that failure, if another try does not cure it
  hasFailed = false;
  timedOut = false; // an attempt to connect timed out, and none has succeeded since
  failures = 0;
  retryMs = 0;
  shunnedMs = 0;
  sinceMs = 0; // start of the connection, or of the login in progress
  heardMs = 0;
  requestsMax = LIMITS.connectionRequests;
  byId = new Map(); // the requests of `sent` and `streams`
  sent = new Set();
  streams = new Set(); // endless requests after their first item
  #lastId = 0n;
  #membersMs = Infinity;
  #reader;
  #askedMs; // of the first request since the last byte came

  constructor(session, address, isLearned) {
    Object.assign(this, address, { session, isLearned });
    this.reset();
  }

  get isOpening() {
    return this.state === 'connecting' || this.state === 'greeting';
  }

  /** Whether an attempt to connect is past the short limit. Other nodes are then used. */
  get isLate() {
    return this.isOpening && this.timedOut && this.session.isDue(this.sinceMs + LIMITS.connectMs);
  }

  get isOpen() {
    return this.state === 'ready' || this.state === 'draining';
  }

  get isShunned() {
    return this.session.now < this.shunnedMs;
  }

  get isUsable() {
    return this.state === 'ready' && !this.isStalled && !this.isShunned;
  }

  /** The time from which another connection may overtake this one. */
  get overtakeMs() {
    return this.sinceMs + (this.login.isSlow ? LIMITS.loginMs : LIMITS.tryNextMs);
  }

  reset() {
    if (this.state !== 'idle') this.session.host.disconnect(this);
    this.state = 'idle';
    this.isStalled = false;
    this.abandoned = 0; // requests in progress at the node that are not in byId
    this.login = {}; // see login.js
    this.#reader = new FrameReader();
    this.#askedMs = Infinity;
    this.probedMs = -Infinity;
    this.questionId = null; // of the search's request in progress
    this.keptMs = 0; // until then the search keeps the connection open
  }

  open() {
    this.state = 'connecting';
    this.isForeign = false;
    this.sinceMs = this.session.now;
    this.session.wakeAt(this.overtakeMs);
    this.session.host.connect(this);
  }

  /** Closes the connection. Its requests are sent again where that is safe, and end otherwise. */
  lose(reason) {
    const { session } = this;
    const lost = `the connection to ${this.address} was lost (${reason})`;
    Object.assign(this, { error: reason, hasFailed: true, refusal: null });
    this.retryMs = session.now + session.backoff(++this.failures, LIMITS.reconnectMs);
    session.router.leave(this);
    this.reset();
    const later = [...session.queue];
    for (const request of this.sent) {
      if (request.isRepeatable && !request.hadItems) {
        request.maybeDone = true;
        request.refusedSerial = 0;
        request.note('CLOSED', reason);
        request.moveTo(session.queue);
      } else {
        session.fail(request, 'OUTCOME_UNKNOWN', `${lost} before the end of its answer`);
      }
    }
    for (const request of later) if (request.set === session.queue) request.moveTo(session.queue);
    for (const request of this.streams) session.fail(request, 'CLOSED', lost);
    if (this.isShared) this.nodeId = 0n;
    if (session.requests.size > 0 && !session.router.current?.isUsable)
      session.observer?.onTrouble(session);
    session.host.changed();
  }

  /** Closes the connection, and makes the next one at once. */
  reconnect(reason) {
    const { router } = this.session;
    const { want } = router;
    this.lose(reason);
    Object.assign(this, { failures: 0, hasFailed: false, retryMs: this.session.now });
    Object.assign(router, { want, nextTry: router.endpoints.indexOf(this) });
  }

  /** Closes a connection for a reason that another try does not cure. */
  refuse(code, reason) {
    if (code === 'UNAUTHENTICATED' && this.session.login.onRefused(this, reason)) {
      this.reconnect(reason);
    } else {
      this.lose(reason);
      this.refusal = code;
    }
  }

  drain() {
    if (this.state !== 'ready') return;
    this.state = 'draining';
    this.error = 'it is shutting down';
    this.failures++;
    this.retryMs = this.session.now + LIMITS.reconnectMs[1];
    this.session.router.leave(this);
  }

  // Sending

  #write(name, message, rest) {
    if (this.state !== 'idle') this.session.host.write(this, frame(name, message, rest));
  }

  sendHello(login) {
    this.#write('Hello', {
      protocolVersion: PROTOCOL_VERSION,
      clientName: this.session.name,
      login,
      routes: true,
    });
  }

  /** Sends a request of the connection itself, which is never repeated. Returns its id. */
  ask(message) {
    this.abandoned++;
    this.#write('Request', { id: ++this.#lastId, ...message });
    return this.#lastId;
  }

  send(request) {
    const { session } = this;
    const { now } = session;
    const fields = { id: ++this.#lastId, session: session.once.stampOf(request) };
    if (!request.isEndless) {
      // The node gives up a little earlier than the client, so that its reason arrives.
      const leftMs = request.deadlineMs - now;
      const ms = Math.floor(leftMs - Math.min(leftMs / 10, LIMITS.lastTryMs));
      fields.deadlineMs = Math.max(ms, 1);
      this.#askedMs = Math.min(this.#askedMs, now);
    }
    this.#write('Request', fields, request.body);
    request.moveTo(this.sent);
    request.endpoint = this;
    request.wireId = fields.id;
    request.sentMs = now;
    request.creditOwed = 0;
    request.loginSerial = this.login.serial;
    this.byId.set(fields.id, request);
    session.login.onSend(request);
    session.wakeAt(now + OVERDUE_MS);
    if (now >= this.#membersMs) {
      this.#membersMs = now + LIMITS.membersMs;
      this.ask({ memberList: {} });
    }
  }

  abandon(request) {
    this.abandoned++;
    this.#write('Cancel', { id: request.wireId });
  }

  /** Cancels a sent request at the node, and queues it again. */
  recall(request, reason) {
    this.abandon(request);
    request.maybeDone = true;
    request.refusedSerial = 0;
    this.session.again(request, 'CLOSED', reason);
  }

  sendCredit(request) {
    if (request.isHeld || request.creditOwed < LIMITS.creditBytes / 4) return;
    this.#write('Credit', { id: request.wireId, bytes: request.creditOwed });
    request.creditOwed = 0;
  }

  // Events of the host

  onConnected() {
    this.state = 'greeting';
    this.login.isNeeded = true;
    this.session.host.changed();
  }

  onClosed(reason) {
    this.lose(this.state === 'draining' ? this.error : reason);
  }

  onBytes(bytes) {
    const reader = this.#reader;
    let frames;
    this.heardMs = this.session.now;
    this.#askedMs = Infinity;
    this.isStalled = false;
    this.session.host.changed();
    try {
      frames = reader.read(bytes);
    } catch (error) {
      return this.lose(`malformed answer: ${error.message}`);
    }
    for (const { name, message, size } of frames) {
      if (this.#reader !== reader) return;
      const isGreeting = this.state === 'greeting';
      if (isGreeting && name === 'HelloReply' && message.code === 'OK') this.#onHello(message);
      else if (isGreeting && (name === 'HelloReply' || name === 'Goodbye')) this.#onDenial(message);
      else if (name === 'Goodbye') this.#onGoodbye(message);
      else if (!isGreeting && name === 'Reply') this.#onReply(message);
      else if (!isGreeting && name === 'StreamItem') this.#onItem(message, size);
      else this.lose(`it sent an unexpected ${name}`);
    }
  }

  #onDenial(denial) {
    const reason = `refused: ${textOf(denial)}`;
    const code =
      denial.code === 'INVALID' && this.login.presented ? 'UNAUTHENTICATED' : denial.code;
    if (code === 'PERMISSION' || code === 'UNAUTHENTICATED') this.refuse(code, reason);
    else this.lose(reason);
  }

  #onHello(hello) {
    const { router, login, search, observer, now } = this.session;
    lineage.preferShard(this.session, hello);
    const objection =
      observer?.checkHello(this.session, hello) ?? lineage.checkHello(this.session, this, hello);
    if (objection) return this.lose(objection);
    login.onAccepted(this, hello.login);
    router.forgetRefusals();
    Object.assign(this, { state: 'ready', failures: 0, error: '', nodeId: hello.nodeId });
    this.timedOut = false;
    this.leaderId = hello.leaderId;
    this.requestsMax = Math.min(
      Number(hello.limits?.connectionRequests) || Infinity,
      LIMITS.connectionRequests,
    );
    this.#membersMs =
      hello.machineVersion >= MEMBERS_VERSION ? now + LIMITS.membersFirstMs : Infinity;
    if (hello.leaderId && hello.leaderId !== hello.nodeId) router.hint(hello);
    search.ask(this);
    observer?.onHello(this.session, hello);
  }

  #onGoodbye(goodbye) {
    this.drain();
    // The node stays, and wants a new certificate.
    if (goodbye.code === 'UNAUTHENTICATED') this.retryMs = this.session.now;
    this.error = `it is closing: ${textOf(goodbye)}`;
    this.session.router.hint(goodbye);
  }

  #onUnwanted(isFinal) {
    if (this.abandoned === 0) this.lose('it answered a request that was not made');
    else if (isFinal) this.abandoned--;
  }

  #onReply(reply) {
    const request = this.byId.get(reply.id);
    if (reply.status) lineage.learn(this.session, reply.status);
    else if (request && reply.code !== 'NO_LEADER') lineage.ask(this.session, this);
    if (request && !reply.status) lineage.noteAnswer(this.session, reply);
    if (request) return onAnswer(this.session, request, reply);
    if (reply.memberList) this.session.router.learnMembers(reply.memberList.members);
    if (reply.id === this.login.wireId) this.session.login.onReply(this, reply);
    this.session.search.onReply(this, reply);
    this.#onUnwanted(true);
  }

  #onItem(item, size) {
    const request = this.byId.get(item.id);
    if (request && !request.onItem) return this.lose('it sent a stream instead of a reply');
    if (request && item.code === 'OK' && (item.watch || item.topic || item.range || item.backup)) {
      lineage.ask(this.session, this);
      lineage.noteAnswer(this.session, item);
      request.hadItems = true;
      request.refusedSerial = 0;
      if (request.isEndless && this.sent.delete(request)) request.set = this.streams.add(request);
      request.onItem(item, size);
    }
    // onItem may have cancelled the request.
    if (!this.byId.has(item.id)) return this.#onUnwanted(item.end);
    if (item.end) return onAnswer(this.session, request, item);
    request.creditOwed += size;
    this.sendCredit(request);
  }

  // Silence

  onTimer() {
    const { session, login } = this;
    if (this.isOpening) {
      const connectMs = this.timedOut ? LIMITS.slowConnectMs : LIMITS.connectMs;
      const limitMs = login.isSlow || login.isNeeded ? LIMITS.loginTimeoutMs : connectMs;
      if (!session.isDue(this.sinceMs + limitMs)) return;
      this.timedOut = true;
      return this.lose(
        this.state === 'connecting' ? 'timed out while connecting' : 'no answer to the hello',
      );
    }
    if (login.isNeeded && login.wireId) {
      if (session.isDue(this.sinceMs + LIMITS.loginTimeoutMs))
        return this.lose('no answer to the login');
      if (!session.isDue(this.sinceMs + LIMITS.loginMs)) return;
      this.isStalled = true;
    }
    if (this.streams.size > 0 || [...this.sent].some((r) => r.isPatient || r.lasts)) this.#probe();
    if (this.isOpen && session.router.endpoints.length > 1) this.#checkStall();
  }

  #probe() {
    const { session } = this;
    if (!session.isDue(this.heardMs + LIMITS.idleMs)) return;
    if (this.probedMs <= this.heardMs) {
      this.probedMs = session.now;
      this.ask({ status: {} });
    }
    if (session.isDue(this.probedMs + LIMITS.probeMs)) this.lose('it is silent');
  }

  /** Moves the requests of a silent node to another one, where that is safe. */
  #checkStall() {
    const { session } = this;
    const sent = [...this.sent];
    if (sent.length > 0 && sent.every((r) => r.blockMs > 0 || r.lasts)) return;
    const sinceMs = Math.min(this.#askedMs, sent[0]?.sentMs ?? Infinity);
    if (!session.isDue(Math.max(sinceMs, this.heardMs) + LIMITS.stallMs)) return;
    this.isStalled = true;
    session.router.turnAway(this);
    session.wakeAt(session.now + LIMITS.stallMs);
    for (const request of sent) {
      const isSafe = (request.isRead || request.sequence !== 0) && !request.hadItems;
      // With a fixed wait, a request that is slow at all nodes would never end.
      const waitMs = LIMITS.stallMs << Math.min(request.stalls, LIMITS.stallDoublingsMax);
      if (!isSafe || request.lasts || !session.isDue(request.sentMs + waitMs)) continue;
      request.stalls++;
      this.recall(request, 'no answer in time');
    }
  }
}

module.exports = { Endpoint, parseAddress };
