// Which cluster a session belongs to. It follows a successor of that cluster, and refuses all
// others. The rules CL1 to CL7 are in docs/internals/client.md.
'use strict';

/** The bits of a cluster id that a restore keeps. */
const LINEAGE_MASK = 0xffffffffn;
const SHARDS_VERSION = 11; // of the machine: an older node is no shard

const hex = (id) => id.toString(16).padStart(16, '0');

/** Until a node has served the session, it may still change to another shard (CL6). */
class Binding {
  isFirm = false;
  isLeaderless = false; // the last hello named no leader
  shardedId = 0n;
  holdMs = 0; // requests wait so long for the hellos of the other endpoints
  greetMs = 0; // all given endpoints are connected again; 0: they never were
  hasFoundNothing = false; // a read has found no key, or a stream no event
  hasData = false; // a read or a stream has had data, or a write was done

  /** The session may change to a restored cluster of any lineage (CL7). */
  get hasNothingToLose() {
    return this.hasFoundNothing && !this.hasData;
  }

  makeFirm() {
    this.isFirm = true;
    this.isLeaderless = false;
  }

  note({ leaderId, machineVersion, shardMode, shardedId }) {
    if ((leaderId && shardMode !== 'SHARDS_ON') || machineVersion < SHARDS_VERSION) this.makeFirm();
    this.isLeaderless = !this.isFirm && !leaderId;
    this.shardedId = shardedId;
  }
}

/** Changes to the shard of this hello, if it has a leader and the session's cluster has none. */
function preferShard(session, { clusterId, leaderId, shard, shardMode, shardedId }) {
  const { binding, router } = session;
  if (binding.isFirm || (router.current && !binding.isLeaderless)) return;
  const serves = shardMode === 'SHARDS_ON' && shard && leaderId;
  const isOther = ![0n, clusterId].includes(router.clusterId);
  if (!serves || !isOther || ![0n, shardedId].includes(binding.shardedId)) return;
  Object.assign(router, { clusterId, knownRevision: -1n });
  leave(session, 'the client left a shard without a leader');
}

/** Returns why the session must not use the cluster of this node, or null. */
function checkHello(session, endpoint, hello) {
  const { clusterId, nodeId, restoredRevision } = hello;
  const { router } = session;
  const ours = router.clusterId || clusterId;
  // The first node bootstraps, or the client lacks a login and gets no answers.
  if (!clusterId && !(ours && nodeId)) return null;
  if (!clusterId) return `it is bootstrapping a new cluster, this client uses ${hex(ours)}`;
  if (clusterId !== ours) {
    const isRelated = ((clusterId ^ ours) & LINEAGE_MASK) === 0n;
    const mayFollow = isRelated || session.binding.hasNothingToLose;
    if (mayFollow && restoredRevision < 0n) return 'it has not loaded its state yet';
    if (!isRelated || !restoredRevision || restoredRevision <= router.knownRevision) {
      endpoint.isForeign = true;
      endpoint.restoredId = !isRelated && restoredRevision > 0n ? clusterId : 0n;
      const relation = isRelated
        ? 'which a restore has replaced by'
        : "another cluster than this client's";
      return `it belongs to cluster ${hex(clusterId)}, ${relation} ${hex(ours)}`;
    }
    session.onRestored?.();
    leave(session, 'the cluster was restored');
  }
  session.binding.note(hello);
  router.clusterId = clusterId;
  if (restoredRevision > router.knownRevision) router.knownRevision = restoredRevision;
  return null;
}

function leave(session, reason) {
  for (const endpoint of session.router.endpoints) {
    if (endpoint.isOpen) endpoint.lose(reason);
    endpoint.nodeId = 0n; // The next cluster may give the same id to another node.
  }
  const why = `${reason} before the answer: it may or may not have been done`;
  for (const request of [...session.requests]) {
    if (request.isInDoubt) session.fail(request, 'OUTCOME_UNKNOWN', why);
  }
}

/** Notes that a node has served a request, and asks it for what its hello could not tell. */
function ask(session, endpoint) {
  session.servedMs = endpoint.heardMs;
  session.binding.makeFirm();
  if (session.router.knownRevision < 0n && endpoint.nodeId) endpoint.ask({ status: {} });
}

function learn({ router }, { clusterId, state, revision }) {
  router.clusterId ||= clusterId;
  if (router.knownRevision < 0n && state === 'serving') router.knownRevision = revision;
}

/** Notes whether a reply or an item of a stream gives the program data of the cluster (CL7). */
function noteAnswer({ binding }, answer) {
  if (binding.hasData || answer.configGet || !['OK', 'NOT_FOUND'].includes(answer.code)) return;
  const found = answer.range?.kvs ?? answer.watch?.events ?? answer.topic?.messages;
  binding.hasData = found ? found.length > 0 || answer.range?.count > 0 : answer.code === 'OK';
  binding.hasFoundNothing ||= !binding.hasData;
}

/** Returns the address and error of an endpoint of another cluster, if there is one. */
function describeForeign({ router }) {
  const foreign = router.endpoints.find((e) => e.isForeign);
  return foreign && `${foreign.address}: ${foreign.error}`;
}

/**
 * Ends watches and subscriptions if other clusters answer at all given endpoints. A session without
 * data then changes to a restored one (CL7).
 */
function endForeignStreams(session) {
  const { binding, router } = session;
  const isUseless = (e) => e.hasFailed && (e.isLearned || e.isForeign);
  if (router.current) return;
  const restored =
    binding.hasNothingToLose &&
    router.endpoints.every((e) => isUseless(e) || (e.hasFailed && e.failures > 1)) &&
    router.endpoints.find((e) => e.isForeign && e.restoredId && !e.isLearned);
  if (!restored && !router.endpoints.every(isUseless)) return;
  router.forgetRefusals();
  let advice = 'restart this program to use it';
  if (restored) {
    Object.assign(router, { clusterId: restored.restoredId, knownRevision: -1n });
    leave(session, "a restored cluster replaced the client's");
    advice = 'this client now uses it';
  }
  const why = `another cluster answers at all endpoints (${advice})`;
  for (const request of [...session.requests].filter((r) => r.isEndless && !r.isSent)) {
    session.fail(request, 'COMPACTED', `${why}: ${describeForeign(session)}`);
  }
}

module.exports = {
  Binding,
  ask,
  checkHello,
  describeForeign,
  endForeignStreams,
  learn,
  noteAnswer,
  preferShard,
};
