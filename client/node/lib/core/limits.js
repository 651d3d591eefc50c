// The limits of libkv. common/limits.h gives the reason for each. Times are milliseconds.
'use strict';

const MIB = 1 << 20;

module.exports = Object.freeze({
  frameBytes: 16 * MIB,
  fieldsBytes: 64, // of a frame, for id, deadline and stamp
  nestingDepth: 16,
  endpoints: 16,
  requests: 65536,
  requestBytes: 256 * MIB,
  connectionRequests: 1024,
  connectionBytes: 16 * MIB, // written and not yet taken by the kernel
  sessionWindow: 1024,
  deadlineMs: 5000,
  deadlineMaxMs: 600000,
  lastTryMs: 50,
  stopMs: 1000,
  connectMs: 2000,
  slowConnectMs: 10000,
  tryNextMs: 150,
  loginMs: 2000,
  loginTimeoutMs: 10000,
  stallMs: 1000,
  stallDoublingsMax: 4,
  shunMs: 5000,
  idleMs: 3000,
  probeMs: 3000,
  membersMs: 2000,
  membersFirstMs: 1000,
  progressMs: 10000,
  creditBytes: MIB,
  queueBytes: 4 * MIB,
  queueBytesMax: 256 * MIB,
  messagesBytes: 32 * MIB,
  entryBytes: 256, // the objects of one decoded event or message
  pageKeys: 1000, // of a range: decoding a page must not hold up the event loop
  leases: 100000,
  leaseTtlMs: 10000,
  lockNameBytes: 4077,
  permits: 4096,
  entryWatchMs: 200, // most locks are released sooner, and need no watch
  waitLeaderMs: 2000,
  renewals: 4096,
  renewalLogMs: 500,
  renewalMaxMs: 5000,
  // Backoffs: the first and the longest.
  retryMs: [5, 100],
  reconnectMs: [20, 1000],
  renewAgainMs: [20, 500],
  entryReadMs: [100, 10000],
  barredMs: [2000, 16000],
});
