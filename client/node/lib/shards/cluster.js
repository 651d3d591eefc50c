// The router of a sharded cluster (docs/internals/shards/routers.md): the sessions of all shards,
// and the reading of the map. Like the core it has no I/O.
//
// A session belongs to one cluster id for life. So its stamps reach no other shard.
'use strict';

const { parseAddress } = require('../core/endpoint');
const LIMITS = require('../core/limits');
const { KvError } = require('../errors');
const { COMMANDS } = require('../schema');
const { Route } = require('./route');
const { HOME, HOME_SHARD, NONE, SlotMap, UNKNOWN, needsMap } = require('./slots');

const CHECK_FIRST_MS = 200; // most lost connections are replaced sooner, and need no new map
const CHECK_MS = 1000; // between the reads of the map while a shard does not answer
const OVERDUE_MS = 400; // a shard without an answer for so long may have lost its slots
const OVERDUE_SHARE = 7 / 8; // of the client's limits: the rest is for the other shards
const FRESH_MS = 10000; // no refusal announces a new home prefix, or the mode off
const FREE_REDIRECTS = 2; // a move explains so many; later ones back off

/** Returns the client addresses of a shard, the leader's first. */
function addressesOf({ members, leaderId }) {
  return [...members]
    .sort((a, b) => (b.nodeId === leaderId) - (a.nodeId === leaderId))
    .flatMap((member) => parseAddress(member.clientAddress)?.address ?? []);
}

const idOf = (session) => session.router.clusterId;

function isOverdue({ now, requests, servedMs }) {
  const mayBeSilent = (r) => r.isSent && (r.hadItems || r.blockMs || r.lasts);
  const sinceMs = now - OVERDUE_MS;
  for (const request of servedMs <= sinceMs ? requests : []) {
    if (!mayBeSilent(request)) return request.sinceMs <= sinceMs;
  }
  return false;
}

/** Takes requests as a session does. Without shards they go straight to the only session. */
class Cluster {
  sessions = new Set();
  isSharded = false;
  map = null;
  why = 'no shard has sent its map yet'; // the last read failed; '': it did not
  routes = new Set();
  routeBytes = 0;
  lanes = new Map();
  divisions = new Set();
  reading = new Set(); // sessions that are asked for the map
  #newSession;
  #endpoints;
  #options;
  #plain; // gets requests while there is no map
  #byId = new Map();
  #shardedId = 0n;
  #first = 0; // the number of the shard that answered first
  #scout = null; // reads the map wherever it reaches a shard
  #suspects = new Set(); // have failed since the last map
  #surveyed = 0; // the number of the shard that was last asked because of trouble
  #readMs = 0;
  #checkMs = 0;
  #willCheck = false;

  /** `newSession(endpoints, options)` returns a session on a host of its own. */
  constructor(newSession, endpoints, options) {
    this.#newSession = newSession;
    this.#options = options;
    /** On the program's endpoints. It also has the router's timers. */
    this.seed = this.#plain = this.#open(endpoints);
    this.#endpoints = this.seed.router.endpoints.map((e) => e.address);
  }

  // The program's requests

  submit(message, options) {
    if (!this.isSharded) return this.#plain.submit(message, options);
    const request = this.seed.prepare(message, options, this.routes.size, this.routeBytes);
    const slot = this.slotOf(message);
    const { size } = this.routes;
    const share = Math.max(size / LIMITS.requests, this.routeBytes / LIMITS.requestBytes);
    const session = share >= OVERDUE_SHARE && this.sessionOf(slot);
    if (session && isOverdue(session)) {
      throw new KvError('BUSY', `${size} requests are in progress, and the shard does not answer`);
    }
    new Route(this, request).begin(slot);
    return request;
  }

  cancel(request) {
    if (request.route) request.route.abort('cancel');
    else request.session.cancel(request);
  }

  stop(request) {
    if (request.route) request.route.abort('stop');
    else request.session.stop(request);
  }

  hold(request, isHeld) {
    this.seed.hold(request.route?.request ?? request, isHeld);
  }

  close() {
    for (const session of this.sessions) session.close();
    for (const division of this.divisions) division.pump();
  }

  // Where requests go

  slotOf(message) {
    if (this.map) return this.map.slotOf(message);
    return this.isSharded && needsMap(message) ? UNKNOWN : NONE;
  }

  /** Returns null if the map does not tell. */
  sessionOf(slot) {
    if (slot === UNKNOWN) return null;
    if (!this.map) return this.#plain;
    if (slot !== NONE) return this.shard(this.map.owners[slot]);
    return this.shard(this.#first) ?? this.shard(HOME_SHARD);
  }

  /** Returns the session of a listed shard. It connects with its first request. */
  shard(number) {
    const shard = this.map?.shards.get(number);
    if (shard && !this.#byId.has(shard.clusterId)) {
      const addresses = addressesOf(shard).slice(0, LIMITS.endpoints);
      if (addresses.length === 0) return null;
      const session = this.#open(addresses);
      session.router.clusterId = shard.clusterId;
      session.binding.makeFirm();
      this.#byId.set(shard.clusterId, session);
    }
    return shard ? this.#byId.get(shard.clusterId) : null;
  }

  get #listed() {
    return [...(this.map?.shards.values() ?? [])];
  }

  isListed(session) {
    return !this.map || this.#listed.some((shard) => shard.clusterId === idOf(session));
  }

  #open(endpoints) {
    const session = this.#newSession(endpoints, this.#options);
    session.observer = this;
    this.sessions.add(session);
    return session;
  }

  #drop(session) {
    this.sessions.delete(session);
    session.close();
  }

  /** Learns from the count-th refusal of a request. Returns the time of its next try. */
  redirect(session, error, count) {
    if (!error.reply) return 0;
    if (error.code === 'MOVED' && error.hint) this.map?.follow(error.hint);
    this.readMap(session);
    if (count <= FREE_REDIRECTS) return 0;
    return this.seed.now + this.seed.backoff(count - FREE_REDIRECTS, LIMITS.retryMs);
  }

  // What sessions report

  /** Shard 1 may get another id, by `shard off` and `shard init`. */
  #isForeign(clusterId, shardedId) {
    if (clusterId === this.map?.shards.get(HOME_SHARD).clusterId) return false;
    return this.#shardedId !== 0n && this.#shardedId !== shardedId;
  }

  /** Returns why the session must not use this node, or null. */
  checkHello(session, { nodeId, clusterId, shard, shardedId }) {
    // A node tells nothing to a client that lacks a login, and refuses its requests.
    if (!this.isSharded || !nodeId) return null;
    if (shardedId && this.#isForeign(clusterId, shardedId)) {
      return `it is shard ${shard} of another sharded cluster: correct the endpoints`;
    }
    if (clusterId && clusterId === idOf(session)) return null;
    if (!shard) return 'it is no shard of this cluster';
    return idOf(session) ? `it is shard ${shard}, with another cluster id` : null;
  }

  /** A connection is ready, and has got no request yet. */
  onHello(session, { leaderId, shardMode, shard, shardedId }) {
    if (leaderId) this.#suspects.delete(session);
    if (this.isSharded && session === this.seed && !session.binding.isFirm) {
      this.#byId = new Map([[idOf(session), session]]);
    }
    if (shardMode !== 'SHARDS_ON' || this.isSharded) return;
    [this.#shardedId, this.#first] = [shardedId, shard];
    if (shardedId && !shard) this.#plain = null;
    this.onSharded(session);
  }

  /** Begins to route, also the requests in progress. */
  onSharded(session) {
    if (this.isSharded) return;
    this.isSharded = true;
    this.#byId.set(idOf(session), session);
    this.#options.password &&= session.login.password;
    session.router.shareEndpoints();
    for (const request of [...session.requests]) {
      const isOwn = COMMANDS[request.command].flags.includes('OF_SESSION');
      if (isOwn || request.isEndless || request.route) continue;
      const route = new Route(this, request);
      route.begin(this.slotOf(route.message));
    }
    this.readMap(session);
    this.#reconsider(new Set([session]));
  }

  /** The shard may have other members, another cluster id, or fewer slots by now. */
  onTrouble(session) {
    if (!this.isSharded || session === this.#scout) return;
    this.#suspects.add(session);
    this.checkSoon();
  }

  // The map

  checkSoon() {
    if (this.#willCheck || this.seed.isClosed) return;
    this.#willCheck = true;
    this.seed.at(Math.max(this.seed.now + CHECK_FIRST_MS, this.#checkMs), () => this.#check());
  }

  #check() {
    this.#willCheck = false;
    if (!this.isSharded) return;
    this.#closeUnlisted();
    for (const session of this.#byId.values()) if (isOverdue(session)) this.#suspects.add(session);
    const waits = [...this.lanes.values()].some((lane) => lane.waiting.length > 0);
    if (this.#suspects.size > 0 || waits || [...this.divisions].some((d) => d.left)) {
      this.readMap(this.#chooseSource());
      this.#checkMs = this.seed.now + CHECK_MS;
    }
    const awaitsAnswer = ({ requests }) => [...requests].some((request) => !request.hadItems);
    if (this.routes.size > 0 || [...this.sessions].some(awaitsAnswer)) this.checkSoon();
  }

  freshen() {
    if (!this.map || this.reading.size > 0 || this.seed.now < this.#readMs + FRESH_MS) return;
    this.#readMs = this.seed.now;
    this.readMap(this.shard(HOME_SHARD));
  }

  #sample(values, count) {
    const left = [...values];
    const draw = () => left.splice(Math.floor(this.seed.host.random() * left.length), 1)[0];
    return Array.from({ length: Math.min(count, left.length) }, draw);
  }

  /** Returns one shard after the other that has not failed, and then any address. */
  #chooseSource() {
    const last = this.seed.now < this.#checkMs + CHECK_MS ? this.#surveyed : 0;
    const sound = this.#listed
      .filter((shard) => !this.#suspects.has(this.#byId.get(shard.clusterId)))
      .map((shard) => shard.number)
      .sort((a, b) => a - b);
    this.#surveyed = sound.find((number) => number > last) ?? (this.why ? 0 : (sound[0] ?? 0));
    const session = this.shard(this.#surveyed);
    if (!session && !this.#scout) {
      const members = this.#sample(this.#listed.flatMap(addressesOf), LIMITS.endpoints / 2);
      this.#scout = this.#open(this.#sample([...members, ...this.#endpoints], LIMITS.endpoints));
      this.#scout.router.shareEndpoints();
    }
    return session ?? this.#scout;
  }

  /** Asks this shard, or any, and returns its session. Hints need no leader. */
  readMap(session, serializable = true) {
    session ??= this.#chooseSource();
    if (this.reading.has(session)) return session;
    this.reading.add(session);
    const onEnd = (error, reply) => this.#onMap(session, serializable, error, reply);
    const options = { internal: true, deadlineMs: LIMITS.deadlineMs, onEnd };
    session.submit({ shardGet: {}, serializable }, options);
    return session;
  }

  #onMap(source, mayBeOld, error, reply) {
    let suspects = new Set();
    this.reading.delete(source);
    if (this.seed.isClosed) return;
    if (error) {
      this.why = `the map of the shards was not read: ${error.message}`;
    } else if (this.map && !reply.shardGet?.self?.leaderId) {
      // RT5: a node that has just started has the state of its snapshot, or none.
      this.why = 'the shard that answered has no leader';
    } else if (mayBeOld && reply.shardGet?.mode !== 'SHARDS_ON') {
      // A node that is behind says so, too.
      return this.readMap(source, false);
    } else {
      this.why = this.#take(source, reply.shardGet ?? {});
    }
    if (this.why) {
      this.onTrouble(source);
    } else {
      [suspects, this.#suspects] = [this.#suspects, suspects];
      for (const route of this.routes) {
        if (route.slot === UNKNOWN) route.enter(this.slotOf(route.message));
      }
    }
    if (source === this.#scout) {
      this.#scout = null;
      this.#drop(source);
    }
    this.#reconsider(suspects);
  }

  /** Returns why the state is of no use, or ''. */
  #take(source, state) {
    const [old, map] = [this.map, new SlotMap(state)];
    if (state.mode !== 'SHARDS_ON' && source === this.sessionOf(HOME)) {
      [this.isSharded, this.map, this.#plain, this.#shardedId] = [false, null, source, 0n];
      return '';
    }
    if (state.isReplaced) return 'the shard that answered was replaced: stop its nodes, and use other endpoints';
    // The map of a backup would lead the clients of a copy to the original shards.
    if (state.needsRepair) return 'the shard that answered was restored: run kvctl shard repair';
    if (state.mode !== 'SHARDS_ON' || !map.shards.has(HOME_SHARD)) {
      return 'the cluster that answered is no shard yet: run kvctl shard init, or shard add';
    }
    if (this.#isForeign(idOf(source), state.shardedId)) {
      return 'the shard that answered belongs to another sharded cluster';
    }
    [this.isSharded, this.map, this.#shardedId] = [true, map, state.shardedId];
    this.#readMs = this.seed.now;
    this.seed.binding.makeFirm();
    const doubted = [source, ...this.#suspects].map(idOf);
    // RT4: only shard 1 takes another one off the list, or replaces one that answers.
    for (const [number, shard] of old && state.self.number !== HOME_SHARD ? old.shards : []) {
      const answers = this.#byId.has(shard.clusterId) && !doubted.includes(shard.clusterId);
      const isOwn = number === state.self.number || shard.clusterId === state.self.clusterId;
      if (!isOwn && (answers || !map.shards.has(number))) map.shards.set(number, shard);
    }
    const trusted = this.#listed.filter((shard) => !doubted.includes(shard.clusterId));
    if (old) map.keep(old, new Set(trusted.map((shard) => shard.number)), state.self?.number);
    if (old && old.shards.get(HOME_SHARD).clusterId !== map.shards.get(HOME_SHARD).clusterId) {
      this.seed.onRestored?.();
    }
    for (const shard of this.#listed) {
      const session = this.#byId.get(shard.clusterId);
      if (session === this.seed) this.#first = shard.number;
      session?.router.setMembers(addressesOf(shard));
    }
    if (old && [...old.shards.keys()].some((number) => !map.shards.has(number))) this.checkSoon();
    return '';
  }

  /** Takes back what waits at the wrong one of these sessions, and sends what can be sent. */
  #reconsider(suspects) {
    for (const route of suspects.size > 0 ? [...this.routes] : []) {
      if (suspects.has(route.request.session)) route.withdraw();
    }
    for (const lane of [...this.lanes.values()]) lane.pump();
    for (const division of [...this.divisions]) {
      division.withdraw(suspects);
      division.pump();
    }
  }

  /** A write in doubt keeps its session, because only that shard knows its outcome (H8). */
  #closeUnlisted() {
    for (const [clusterId, session] of this.#byId) {
      if (session === this.seed || !session.isIdle || this.isListed(session)) continue;
      this.#byId.delete(clusterId);
      this.#drop(session);
    }
  }
}

module.exports = { Cluster };
