// A host for the core in simulated time, with servers that a test plays.
'use strict';

const assert = require('node:assert/strict');
const { Session } = require('../lib/core/session');
const { FrameReader, frame } = require('../lib/protocol');
const { Cluster } = require('../lib/shards/cluster');

const WAIT_MS = 4000;
const STEP_MS = 20;

class Server {
  isCalled = false;
  inbox = []; // frames that the client has sent
  taken = []; // requests without an answer

  constructor(play, endpoint, nodeId) {
    Object.assign(this, { play, endpoint, nodeId });
  }

  send(name, message) {
    if (this.endpoint.state === 'idle') return;
    this.endpoint.onBytes(frame(name, message));
    this.play.settle();
  }

  /** Ends the client's attempt to connect, by an event of the endpoint. */
  pickUp(event = (endpoint) => endpoint.onConnected()) {
    assert.ok(this.isCalled, 'the client is not connecting');
    Object.assign(this, { isCalled: false, inbox: [], taken: [] });
    event(this.endpoint);
    this.play.settle();
  }

  takeHello() {
    assert.equal(this.inbox[0]?.name, 'Hello');
    return this.inbox.shift().message;
  }

  /** Returns the next request, if there is one. By default probes are passed over. */
  takeRequest(takesProbes = false) {
    while (this.inbox.length > 0) {
      const { name, message } = this.inbox.shift();
      if (name === 'Request' && (takesProbes || !message.status)) return message;
    }
    return undefined;
  }

  /** Waits for the next request, and accepts a connection for it. */
  asked(withinMs = WAIT_MS, takesProbes = false) {
    for (let ms = 0; ms <= withinMs; ms += STEP_MS) {
      if (this.isCalled) {
        this.pickUp();
        this.takeHello();
        this.send('HelloReply', { clusterId: 99, nodeId: this.nodeId });
      }
      const request = this.takeRequest(takesProbes);
      if (request) return request;
      this.play.pass(STEP_MS);
    }
    return assert.fail('nothing was asked');
  }
}

class Play {
  #ms = 1000;
  #isChanged = false;

  /** `chance` is the result of every random draw, from 0 to 1. */
  constructor(endpoints, options, chance = 0.5) {
    this.random = () => chance;
    this.cluster = new Cluster((...given) => new Session(this, ...given), endpoints, options);
    this.session = this.cluster.seed;
    this.servers = this.session.router.endpoints.map((e, i) => new Server(this, e, i + 1));
  }

  /** A learned address has no server, so it never answers. */
  #serverOf(endpoint) {
    return this.servers.find((server) => server.endpoint === endpoint) ?? {};
  }

  now = () => this.#ms;
  backlog = () => 0;
  changed = () => (this.#isChanged = true);
  connect = (endpoint) => (this.#serverOf(endpoint).isCalled = true);
  disconnect = (endpoint) => (this.#serverOf(endpoint).isCalled = false);
  write = (endpoint, bytes) =>
    this.#serverOf(endpoint).inbox.push(...new FrameReader().read(bytes));

  settle() {
    while (this.#isChanged) {
      this.#isChanged = false;
      this.session.steer();
    }
  }

  pass(ms) {
    const untilMs = this.#ms + ms;
    while (this.session.wakeMs <= untilMs) {
      this.#ms = Math.max(this.session.wakeMs, this.#ms + 1e-6);
      this.session.onTimer();
      this.settle();
    }
    this.#ms = Math.max(this.#ms, untilMs);
  }

  /** Submits a request. `codes` of the result gets the code of each end. */
  submit(message, options) {
    const codes = [];
    const onEnd = (error) => codes.push(error?.code ?? 'OK');
    const request = this.session.submit(message, { ...options, onEnd });
    this.settle();
    return { codes, request };
  }
}

module.exports = { Play, STEP_MS, WAIT_MS };
