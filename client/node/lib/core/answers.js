// Final answers of nodes: a request ends with one, or is tried again, there or elsewhere.
'use strict';

const { KvError, classOf } = require('../errors');
const LIMITS = require('./limits');

const TRIES_BEFORE_TURNING = 3;

const textOf = (reply) => reply.message || String(reply.code);
const backoffOf = (session, request) => session.backoff(request.failures + 1, LIMITS.retryMs);

function endWith(session, request, reply) {
  const { code, message } = reply;
  let error = null;
  if (code !== 'OK') {
    const by = classOf(code) === 'never' ? '' : ` (answered by ${request.endpoint.address})`;
    error = new KvError(code, textOf(reply) + by, reply);
  } else if (request.sequence !== 0 && message && !reply[request.command]) {
    // The write was done, but the cluster has not kept its result.
    error = new KvError('OUTCOME_UNKNOWN', message, reply);
  }
  session.end(request, error, reply);
}

/** Ends a request whose node did nothing, and cannot know whether an earlier try was done. */
function endUnheard(session, request, reply) {
  if (!request.isInDoubt) return endWith(session, request, reply);
  session.once.giveUp(request);
  const why = `${request.endpoint.address}: ${textOf(reply)}`;
  session.fail(request, 'OUTCOME_UNKNOWN', `an earlier try may have been done; ${why}`);
}

function onUnauthenticated(session, request, reply) {
  if (!session.login.isWorthRetrying(request)) return endUnheard(session, request, reply);
  if (!request.hadItems) return session.again(request, reply.code, textOf(reply));
  const code = request.isEndless ? 'CLOSED' : 'OUTCOME_UNKNOWN';
  session.fail(request, code, `the stream was interrupted: ${textOf(reply)}`);
}

/**
 * The leader's address may lead nowhere from here, as that of a container does. The leader may
 * still be one of the given endpoints, so each further try wants the next of them.
 */
function replaceFailedHint(router, { endpoint, failures }, { leaderId }) {
  const hinted = router.want;
  const isUnconfirmed = hinted.nodeId !== leaderId && failures >= TRIES_BEFORE_TURNING;
  if (!isUnconfirmed && !(hinted.isLearned && hinted.failures > 0)) return;
  const given = router.endpoints.filter((e) => !e.isLearned);
  if (given[failures % given.length] !== endpoint) router.want = given[failures % given.length];
}

/** Handles the classes "later" and "elsewhere". */
function tryLater(session, request, reply) {
  const { code, hint } = reply;
  const { endpoint, failures } = request;
  const { router } = session;
  let waitMs = backoffOf(session, request);
  if (code === 'BUSY' && hint?.retryAfterMs) {
    // The backoff is jitter here, and takes at most half of the remaining time.
    const rateMs = Math.min(Number(hint.retryAfterMs), LIMITS.deadlineMaxMs);
    const leftMs = Math.max(request.deadlineMs - session.now - rateMs, 0);
    waitMs = rateMs + Math.min(waitMs, leftMs / 2);
  } else if (code === 'BUSY' || code === 'NO_SPACE') {
    if (request.isEndless || request.lasts) return endWith(session, request, reply);
  } else {
    if (hint?.leaderAddress) router.hint(hint);
    const isRedirected = hint?.leaderAddress && router.want && router.want !== endpoint;
    const isTired = failures % (TRIES_BEFORE_TURNING + 1) === TRIES_BEFORE_TURNING;
    if (isRedirected && code === 'NOT_LEADER') replaceFailedHint(router, request, hint);
    if (isRedirected) router.holdMs = session.now + LIMITS.tryNextMs;
    else if (isTired || classOf(code) === 'elsewhere') router.turnAway(endpoint);
    if ((isRedirected || code === 'SHUTTING_DOWN') && failures < TRIES_BEFORE_TURNING) waitMs = 0;
  }
  session.again(request, code, textOf(reply), waitMs);
  if (code === 'SHUTTING_DOWN') endpoint.drain();
}

/** Handles the class "unknown". */
function onUnknown(session, request, reply) {
  if (reply.code === 'SESSION_EXPIRED') {
    if (request.sequence !== 0) return session.once.onExpired(request);
  } else if (reply.code === 'DEADLINE') {
    if (request.isStopped) return session.fail(request, 'CLOSED', 'the request was aborted');
    // The node's own deadline comes later than this. So the wait has ended without an element.
    if (request.blockMs > 0 && session.now < request.deadlineMs - 2 * LIMITS.lastTryMs) {
      return session.end(request, new KvError('NOT_FOUND', textOf(reply), reply), reply);
    }
    session.router.turnAway(request.endpoint);
  } else if (request.isRepeatable) {
    request.maybeDone = true;
    return session.again(request, reply.code, textOf(reply), backoffOf(session, request));
  }
  endWith(session, request, reply);
}

function onAnswer(session, request, reply) {
  const { code } = reply;
  const hasOthers = code === 'CORRUPT' && session.router.shun(request.endpoint);
  if (code === 'UNAUTHENTICATED') return onUnauthenticated(session, request, reply);
  if (code === 'MOVED' || code === 'SPREAD') session.observer?.onSharded(session);
  if (request.hadItems) return endWith(session, request, reply);
  if (hasOthers) return session.again(request, code, textOf(reply));
  if (['later', 'elsewhere'].includes(classOf(code))) return tryLater(session, request, reply);
  if (classOf(code) === 'unknown') return onUnknown(session, request, reply);
  // With a stamp, a try that was done would get its first answer again. But a node refuses a new
  // password before the log sees the stamp.
  const isBlind = request.sequence === 0 || request.command === 'userSet';
  const isDenied = isBlind && ['PERMISSION', 'QUOTA', 'MOVED', 'SPREAD'].includes(code);
  if (isDenied || code === 'CORRUPT' || code === 'UNSUPPORTED')
    return endUnheard(session, request, reply);
  session.once.onAnswered(request);
  endWith(session, request, reply);
}

module.exports = { onAnswer, textOf };
