// A throwaway node for the tests of a program. testing.sh starts it, and cleans up after it.
'use strict';

const { spawn } = require('node:child_process');
const { once } = require('node:events');
const path = require('node:path');
const { text } = require('node:stream/consumers');
const { checkOptions, invalid } = require('./errors');

async function startTestNode(options = {}) {
  checkOptions(options, ['program', 'args']);
  const { program = 'kvd', args = [] } = options;
  if (!Array.isArray(args)) throw invalid('args must be an array');
  const supervisor = spawn('/bin/sh', [path.join(__dirname, 'testing.sh'), program, ...args], {
    stdio: ['pipe', 'pipe', 'ignore'],
    // KVD_CONFIG or KVD_JOIN would connect the node to a real cluster.
    env: Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^KVD_/.test(name))),
    // The supervisor must outlive a signal to the process group of the tests.
    detached: true,
  });
  await once(supervisor, 'spawn');
  const exited = once(supervisor, 'exit');
  const stop = async () => {
    supervisor.ref();
    supervisor.stdin.destroy();
    await exited;
  };

  const report = await text(supervisor.stdout);
  const [, ports, folder] = /^(client=.*?)\n(.*)/s.exec(report) ?? [];
  if (!ports) {
    await stop();
    throw new Error(`cannot start a test node: ${report.trim()}`);
  }
  supervisor.unref();
  supervisor.stdin.unref();
  const port = Object.fromEntries(ports.split(' ').map((word) => word.split('=')));
  return {
    endpoint: `127.0.0.1:${port.client}`,
    redisUrl: `redis://127.0.0.1:${port.redis}`,
    etcdUrl: `http://127.0.0.1:${port.client}`,
    httpUrl: `http://127.0.0.1:${port.http}`,
    folder,
    stop,
  };
}

module.exports = { startTestNode };
