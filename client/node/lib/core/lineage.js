// Which cluster a session belongs to. It follows a successor of that cluster, and refuses all
// others. The rules CL1 to CL5 are in docs/internals/client.md.
'use strict';

/** The bits of a cluster id that a restore keeps. */
const LINEAGE_MASK = 0xffffffffn;
const WAS_RESTORED = 'the cluster was restored';

const hex = (id) => id.toString(16).padStart(16, '0');

/** Returns why the session must not use the cluster of this node, or null. */
function checkHello(session, endpoint, { clusterId, nodeId, restoredRevision }) {
  const { router } = session;
  const ours = router.clusterId || clusterId;
  // The first node bootstraps, or the client lacks a login and gets no answers.
  if (!clusterId && !(ours && nodeId)) return null;
  if (!clusterId) return `it is bootstrapping a new cluster, this client uses ${hex(ours)}`;
  if (clusterId !== ours) {
    const isRelated = ((clusterId ^ ours) & LINEAGE_MASK) === 0n;
    if (isRelated && restoredRevision < 0n) return 'it has not loaded its state yet';
    if (!isRelated || !restoredRevision || restoredRevision <= router.knownRevision) {
      endpoint.isForeign = true;
      const relation = isRelated
        ? 'which a restore has replaced by'
        : "another cluster than this client's";
      return `it belongs to cluster ${hex(clusterId)}, ${relation} ${hex(ours)}`;
    }
    leavePredecessor(session);
  }
  router.clusterId = clusterId;
  if (restoredRevision > router.knownRevision) router.knownRevision = restoredRevision;
  return null;
}

function leavePredecessor(session) {
  session.onRestored?.();
  for (const endpoint of session.router.endpoints) {
    if (endpoint.isOpen) endpoint.lose(WAS_RESTORED);
    endpoint.nodeId = 0n; // The successor may give the same id to another node.
  }
  const why = `${WAS_RESTORED} before the answer: it may or may not have been done`;
  for (const request of [...session.requests]) {
    if (request.isInDoubt) session.fail(request, 'OUTCOME_UNKNOWN', why);
  }
}

/** Asks a node that has served a request for what its hello could not tell. */
function ask({ router }, endpoint) {
  if (router.knownRevision < 0n && endpoint.nodeId) endpoint.ask({ status: {} });
}

function learn({ router }, { clusterId, state, revision }) {
  router.clusterId ||= clusterId;
  if (router.knownRevision < 0n && state === 'serving') router.knownRevision = revision;
}

/** Returns the address and error of an endpoint of another cluster, if there is one. */
function describeForeign({ router }) {
  const foreign = router.endpoints.find((e) => e.isForeign);
  return foreign && `${foreign.address}: ${foreign.error}`;
}

/** Ends watches and subscriptions if other clusters answer at all given endpoints. */
function endForeignStreams(session) {
  const { router } = session;
  const isUseless = (e) => e.hasFailed && (e.isLearned || e.isForeign);
  if (router.current || !router.endpoints.every(isUseless)) return;
  router.forgetRefusals();
  const why = 'another cluster answers at all endpoints (restart this program to use it)';
  for (const request of [...session.requests].filter((r) => r.isEndless && !r.isSent)) {
    session.fail(request, 'COMPACTED', `${why}: ${describeForeign(session)}`);
  }
}

module.exports = { ask, checkHello, describeForeign, endForeignStreams, learn };
