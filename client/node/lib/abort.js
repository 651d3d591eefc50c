// Helpers for AbortSignals.
'use strict';

const { setMaxListeners } = require('node:events');
const { setTimeout } = require('node:timers/promises');

/** Calls `fn` when the signal aborts, or now if it has. The result cancels the call. */
function onAbort(signal, fn) {
  if (signal?.aborted) fn();
  else signal?.addEventListener('abort', fn, { once: true });
  return () => signal?.removeEventListener('abort', fn);
}

/** Returns a controller whose signal may have a listener for each request. */
function newController() {
  const controller = new AbortController();
  setMaxListeners(0, controller.signal);
  return controller;
}

/** Resolves after `ms`, or rejects with the signal's reason. */
async function sleep(ms, signal) {
  await setTimeout(ms, undefined, { signal }).catch(() => signal.throwIfAborted());
}

module.exports = { newController, onAbort, sleep };
