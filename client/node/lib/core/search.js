// The search for the successor of a silent leader.
//
// A question has two steps. A node answers a linearizable read only when a leader has a quorum, so
// the read waits out an election. The node's status then names that leader. Requests move only if
// it is another one than their node had.
'use strict';

const { decode } = require('../protocol');
const LIMITS = require('./limits');

// client/lib/core/session_search.c has the reasons.
const OVERDUE_MS = 200;
const PAUSE_MAX_MS = 3200;
const CALM_MS = 1000;
const KEEP_MS = 10000;

const ANSWER_TYPES = ['ConfigListResult', 'ConfigEntry', 'StatusResult', 'MemoryPart'];

const leads = (e) => e.leaderId === e.nodeId;
const canBeAsked = (e) => e.state === 'ready' && !e.isStalled && !e.questionId;

/** Returns the time from which the endpoint's leader is suspect. */
function overdueMs(endpoint) {
  const { heardMs, probedMs } = endpoint;
  if (endpoint.state !== 'ready' || !endpoint.leaderId) return Infinity;
  let sinceMs = leads(endpoint) && probedMs > heardMs ? probedMs : Infinity;
  for (const request of endpoint.sent) {
    if (request.sentMs >= sinceMs) break;
    if (request.blockMs > 0 || request.lasts || request.hadItems) continue;
    const delayMs = request.command === 'leaseKeepAlive' ? LIMITS.renewalLogMs : 0;
    sinceMs = Math.min(sinceMs, request.sentMs + delayMs);
  }
  // The bytes of a follower say nothing about the writes that it has forwarded.
  return (leads(endpoint) ? Math.max(sinceMs, heardMs) : sinceMs) + OVERDUE_MS;
}

class Search {
  #pauseMs = 0;
  #nextMs = -Infinity; // no question is asked before

  constructor(session) {
    this.session = session;
  }

  onTimer(endpoint) {
    const { session } = this;
    if (!session.isDue(Math.max(overdueMs(endpoint), this.#nextMs))) return;
    const isFirst = session.now >= this.#nextMs + CALM_MS;
    this.#pauseMs = isFirst ? OVERDUE_MS : Math.min(2 * this.#pauseMs, PAUSE_MAX_MS);
    this.#nextMs = session.now + this.#pauseMs;
    session.wakeAt(this.#nextMs);
    const asked = leads(endpoint) ? this.#findOther(endpoint) : endpoint;
    if (!asked) return;
    asked.keptMs = session.now + KEEP_MS;
    this.ask(asked);
  }

  #findOther(leader) {
    const { router, login } = this.session;
    const other = router.endpoints.find((e) => e.nodeId !== leader.nodeId && canBeAsked(e));
    // A suspicion is not worth the hash of a password for each client.
    return other ?? (login.needsPassword ? undefined : router.connectNext());
  }

  /** Sends the question, if the search has chosen the endpoint and it is ready. */
  ask(endpoint) {
    if (canBeAsked(endpoint) && this.session.now < endpoint.keptMs) {
      endpoint.questionId = endpoint.ask({ configList: {} });
      // protobufjs compiles a type at its first use. Those 40 ms pass during the election.
      for (const name of ANSWER_TYPES) decode(name, Buffer.alloc(0));
    }
  }

  /** Takes a reply that no request waits for. */
  onReply(endpoint, { id, configList, status, memberList }) {
    if (id === endpoint.questionId) {
      endpoint.questionId = configList ? endpoint.ask({ status: {} }) : null;
      if (status?.leaderId) this.#onLeader(endpoint, status);
    }
    const leaderId = status?.leaderId ?? memberList?.members.find((m) => m.leader)?.nodeId;
    // An overdue write may be with the former leader: a question must still find the change.
    if (leaderId && this.session.now < overdueMs(endpoint)) endpoint.leaderId = leaderId;
  }

  #onLeader(asked, status) {
    const { session } = this;
    for (const endpoint of session.router.endpoints) {
      if (endpoint !== asked && !leads(endpoint)) continue;
      if (endpoint.leaderId === status.leaderId || session.now < overdueMs(endpoint)) continue;
      for (const request of endpoint.sent) {
        if (!request.isRepeatable || request.hadItems || request.lasts) continue;
        // A follower takes its blocking pops to the new leader itself.
        if (leads(endpoint) || !request.blockMs) endpoint.recall(request, 'the leader has changed');
      }
      if (endpoint !== asked) this.#leaveLeader(endpoint);
      endpoint.leaderId = status.leaderId;
      this.#nextMs = -Infinity;
      session.router.hint(status);
    }
  }

  #leaveLeader(endpoint) {
    endpoint.isStalled = true;
    for (const stream of endpoint.streams) {
      endpoint.abandon(stream);
      this.session.fail(stream, 'CLOSED', `${endpoint.address} is silent, and another node leads`);
    }
  }
}

module.exports = { OVERDUE_MS, Search };
