// The host of the core on Node's event loop: sockets, TLS and one timer.
'use strict';

const net = require('node:net');
const tls = require('node:tls');
const { Session } = require('./core/session');
const { invalid } = require('./errors');

class Driver {
  #tls;
  #sockets = new Map();
  #isChanged = false;
  #timer;
  #timerMs = Infinity;

  /** Checks the option tls, and returns the options of the constructor. */
  static prepare(options) {
    const given = options.tls === true ? {} : options.tls;
    const current = !given || typeof given === 'function' ? given : () => given;
    let secure;
    try {
      if (current) secure = current();
      if (secure) tls.createSecureContext(secure);
    } catch (error) {
      throw invalid(`the option tls cannot be used: ${error.message}`);
    }
    return { ...options, tls: current, hasCertificate: Boolean(secure?.cert ?? secure?.pfx) };
  }

  constructor(endpoints, options) {
    this.#tls = options.tls;
    this.session = new Session(this, endpoints, options);
  }

  now() {
    return performance.now();
  }

  random() {
    return Math.random();
  }

  /** Steers once for all changes of this tick, so that their requests share a write. */
  changed() {
    if (this.#isChanged) return;
    this.#isChanged = true;
    process.nextTick(() => {
      this.#isChanged = false;
      this.session.steer();
      for (const socket of this.#sockets.values()) if (socket.writableCorked) socket.uncork();
      this.#arm();
    });
  }

  #arm() {
    const { wakeMs } = this.session;
    if (wakeMs === this.#timerMs) return;
    clearTimeout(this.#timer);
    this.#timerMs = wakeMs;
    if (wakeMs === Infinity) return;
    const fire = () => {
      this.#timerMs = NaN;
      if (!this.session.isClosed) this.session.onTimer();
    };
    // Sockets are read before setImmediate, so no node looks silent after a blocked event loop.
    this.#timer = setTimeout(() => setImmediate(fire), Math.max(Math.ceil(wakeMs - this.now()), 1));
  }

  #dial({ host, port }) {
    // Tries each address of a name, also if the program has changed that default.
    const target = { host, port, autoSelectFamily: true };
    if (!this.#tls) return net.connect(target);
    const servername = net.isIP(host) ? undefined : host;
    try {
      return tls.connect({ servername, ...this.#tls(), ...target, ALPNProtocols: ['kvd/1'] });
    } catch (error) {
      return new net.Socket().destroy(error);
    }
  }

  connect(endpoint) {
    const socket = this.#dial(endpoint).setNoDelay(true);
    const on = (event, fn) =>
      socket.on(event, (value) => this.#sockets.get(endpoint) === socket && fn(value));
    this.#sockets.set(endpoint, socket);
    on(this.#tls ? 'secureConnect' : 'connect', () => endpoint.onConnected());
    on('data', (bytes) => endpoint.onBytes(bytes));
    on('close', () => endpoint.onClosed('the node closed the connection'));
    on('error', (error) => {
      // With TLS 1.3 a node refuses a client's certificate after the handshake.
      const isRefused =
        socket.authorizationError ||
        /^ERR_SSL_|SSL routines/.test(`${error.code} ${error.message}`);
      const reason = error.reason ?? (error.message || error.code);
      if (isRefused && endpoint.isOpening) endpoint.refuse('PERMISSION', `TLS: ${reason}`);
      else endpoint.onClosed(reason);
    });
  }

  write(endpoint, bytes) {
    const socket = this.#sockets.get(endpoint);
    if (!socket.writableCorked) socket.cork();
    socket.write(bytes);
    this.changed();
  }

  backlog(endpoint) {
    return this.#sockets.get(endpoint).writableLength;
  }

  disconnect(endpoint) {
    this.#sockets.get(endpoint).destroy();
    this.#sockets.delete(endpoint);
    this.changed();
  }
}

module.exports = { Driver };
