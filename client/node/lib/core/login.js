// Logins: which secret a connection presents, and what follows a refusal.
//
// A password costs the node a hash, and a wrong one a second. So a token goes first, one password
// is in progress at a time, and a refused password is not sent again for a while.
//
// endpoint.login is the state of one connection:
//   isNeeded           no request is sent before a login; while greeting: the hello is not sent yet
//   presented, isSlow  the secret in progress, and whether it is a password
//   wireId             of the Login in progress
//   serial             drawn when the node accepted the login
//   failures, retryMs  the backoff of a busy node
'use strict';

const { classOf, invalid } = require('../errors');
const { toBytes } = require('../protocol');
const { textOf } = require('./answers');
const LIMITS = require('./limits');

class Login {
  barredMs = 0; // no password is sent before
  why = null; // the password was refused
  #user;
  #hasCertificate;
  #serial = 0; // orders secrets and accepted logins
  #password = null;
  #newPassword = null; // of a change that may have been done, or the program's
  #readPassword;
  #token = null;
  #changes = new Set(); // requests that change the password, and were sent
  #refusals = 0;

  constructor(session, { user, password, readPassword, hasCertificate }) {
    this.session = session;
    this.#hasCertificate = hasCertificate;
    if (user === undefined && password === undefined) return;
    if (!user || typeof user !== 'string' || !password?.length) {
      throw invalid('a login needs both a user and a password');
    }
    this.#user = user;
    this.#readPassword = readPassword;
    this.#password = this.#secret(toBytes(password, 'password'));
  }

  #secret(bytes) {
    return { bytes: Buffer.from(bytes), serial: ++this.#serial };
  }

  /**
   * Asks the program for its password, and returns it if it is new. After a refusal of that one the
   * former password has its turn first, so that the tries end.
   */
  #readNewPassword() {
    if (this.#changes.size > 0 || this.#newPassword?.isRefused) return null;
    const given = this.#readPassword?.();
    if (!given || this.#password.bytes.equals(given)) return null;
    if (!this.#newPassword?.bytes.equals(given)) this.#newPassword = this.#secret(given);
    return this.#newPassword;
  }

  /** Returns the secret of the next login, or null. */
  #choose(takesToken = true) {
    const { now } = this.session;
    if (now >= this.#token?.expiresMs) this.#token = null;
    if (this.#token && takesToken) return this.#token;
    if (now < this.barredMs) return null;
    return this.#newPassword && !this.#newPassword.isRefused ? this.#newPassword : this.#password;
  }

  get password() {
    return this.#password.bytes;
  }

  get isBarred() {
    return Boolean(this.#user) && !this.#choose();
  }

  /** Another connection would have to log in with the password. */
  get needsPassword() {
    return Boolean(this.#user) && (!this.#token || this.session.now >= this.#token.expiresMs);
  }

  #bar() {
    if (this.#newPassword) this.#newPassword.isRefused = false;
    this.barredMs = this.session.now + this.session.backoff(++this.#refusals, LIMITS.barredMs);
  }

  // Sending

  /** Returns the Login message, or null while another connection's password may bring a token. */
  #present(endpoint, chosen) {
    const { session } = this;
    const isSlow = chosen !== this.#token;
    const isHashing = (e) => e.login.isSlow && !session.isDue(e.overtakeMs);
    if (isSlow && session.router.endpoints.some(isHashing)) return null;
    const secret = (isSlow && this.#readNewPassword()) || chosen;
    Object.assign(endpoint.login, { presented: secret, isSlow });
    endpoint.sinceMs = session.now;
    session.wakeAt(endpoint.overtakeMs);
    return isSlow ? { user: this.#user, password: secret.bytes } : { token: secret.bytes };
  }

  #ask(endpoint, login) {
    if (login) endpoint.login.wireId = endpoint.ask({ login, deadlineMs: LIMITS.loginTimeoutMs });
  }

  /** Sends the hellos that are due. */
  greet() {
    for (const endpoint of this.session.router.endpoints) {
      if (endpoint.state !== 'greeting' || !endpoint.login.isNeeded) continue;
      const secret = this.#choose(!endpoint.isShared && !this.session.binding.isLeaderless);
      if (this.#user && !secret) {
        endpoint.lose('the password was refused');
        continue;
      }
      const login = secret ? this.#present(endpoint, secret) : undefined;
      if (login === null) continue;
      endpoint.login.isNeeded = false;
      endpoint.sendHello(login);
    }
  }

  /** Logs the current connection in again, or renews the token, if requests wait. */
  pump() {
    const { session } = this;
    const endpoint = session.router.current;
    if (!endpoint || session.queue.size === 0 || endpoint.login.wireId) return;
    if (!endpoint.login.isNeeded) {
      if (!this.#token || session.now < this.#token.renewMs || this.#changes.size > 0) return;
      this.#token.renewMs = Infinity;
      const { bytes } = this.#readNewPassword() ?? this.#password;
      this.#ask(endpoint, { user: this.#user, password: bytes });
    } else if (!this.#user) {
      // A certificate logs in by the handshake, so it needs a new connection.
      if ([...endpoint.sent].every((r) => r.isPatient)) endpoint.reconnect('its login has ended');
    } else if (session.isDue(endpoint.login.retryMs ?? 0)) {
      const secret = this.#choose();
      if (secret) this.#ask(endpoint, this.#present(endpoint, secret));
    }
  }

  // Answers

  #keepToken(result) {
    if (!result?.token.length || result.user !== this.#user) return;
    const { now } = this.session;
    const ttlMs = Number(result.tokenTtlMs);
    this.#token = {
      ...this.#secret(result.token),
      expiresMs: now + ttlMs,
      renewMs: now + ttlMs / 2,
    };
  }

  onAccepted(endpoint, result) {
    const { presented } = endpoint.login;
    if (presented === this.#newPassword) [this.#password, this.#newPassword] = [presented, null];
    if (presented === this.#password) {
      this.#refusals = 0;
      if (this.#changes.size === 0) this.#newPassword = null;
      if (this.#newPassword) this.#newPassword.isRefused = false;
    }
    this.#keepToken(result);
    endpoint.login = { serial: ++this.#serial };
  }

  /** Notes that the secret in progress was refused. Tells whether another one is worth a try. */
  onRefused(endpoint, reason) {
    const { presented } = endpoint.login;
    if (!presented) return false;
    if (presented === this.#token) {
      this.#token = null;
    } else if (presented === this.#newPassword) {
      presented.isRefused = true;
    } else if (
      presented === this.#password &&
      (this.#newPassword ? this.#newPassword.isRefused : !this.#readNewPassword())
    ) {
      const message = `the login of user ${this.#user} at ${endpoint.address} was ${reason}`;
      this.why = { code: 'UNAUTHENTICATED', message };
      this.#bar();
      return false;
    }
    return true;
  }

  /** Takes the reply to the connection's Login. */
  onReply(endpoint, reply) {
    const { session } = this;
    const link = endpoint.login;
    link.wireId = undefined;
    if (!link.isNeeded) return this.#keepToken(reply.login);
    if (reply.code === 'OK') return this.onAccepted(endpoint, reply.login);
    const reason = `refused: ${textOf(reply)}`;
    endpoint.error = `the login was ${reason}`;
    link.failures = (link.failures ?? 0) + 1;
    if (classOf(reply.code) === 'never') this.onRefused(endpoint, reason);
    else link.retryMs = session.now + session.backoff(link.failures, LIMITS.reconnectMs);
    Object.assign(link, { presented: undefined, isSlow: false });
  }

  /** Notes an UNAUTHENTICATED. Tells whether the request gets another try, after a login. */
  isWorthRetrying(request) {
    const { endpoint, loginSerial } = request;
    const canLogIn = this.#user || (this.#hasCertificate && this.session.now >= this.barredMs);
    if (request.command === 'login' || !canLogIn) return false;
    // An answer to a request of an earlier login says nothing about the present login.
    if (loginSerial === endpoint.login.serial && !endpoint.login.isNeeded) {
      endpoint.login = { serial: loginSerial, isNeeded: true };
      if (this.#token?.serial < loginSerial) this.#token = null;
    }
    request.refusedSerial ||= this.#serial;
    if (loginSerial <= request.refusedSerial) return true;
    if (!this.#user) {
      endpoint.login.isNeeded = false;
      this.#bar();
    }
    return false;
  }

  // Changes of the user's own password

  newPasswordIn({ userSet }) {
    const isOwn = this.#user && userSet?.name === this.#user && userSet.password?.length;
    return isOwn && !userSet.dryRun ? Buffer.from(userSet.password) : null;
  }

  /** A change may end the login before its answer arrives, so it counts once it is sent. */
  onSend(request) {
    if (!request.newPassword || this.#changes.has(request)) return;
    this.#changes.add(request);
    this.#newPassword = this.#secret(request.newPassword);
  }

  onEnd(request, error) {
    if (!this.#changes.delete(request)) return;
    if (!error && !this.#password.bytes.equals(request.newPassword)) {
      this.#password = this.#secret(request.newPassword);
      this.#token = null;
      this.barredMs = 0;
      for (const e of this.session.router.endpoints) {
        if (e.state === 'ready' && !e.login.isNeeded)
          e.login = { serial: e.login.serial, isNeeded: true };
      }
    }
    if (error?.class !== 'unknown' && this.#newPassword?.bytes.equals(request.newPassword)) {
      this.#newPassword = null;
    }
  }
}

/** Returns the options of a Login for the option `password`, which may be a function. */
function passwordOptions(password) {
  if (typeof password !== 'function') return { password };
  const read = () => {
    const given = password();
    if (!given?.length) throw invalid('the function password must return a string or a Buffer');
    return toBytes(given, 'password');
  };
  const readPassword = () => {
    try {
      return read();
    } catch (error) {
      // The message of the error may have the password.
      const cause = error?.code ?? error?.name;
      process.emitWarning(`the function password failed with ${cause}; the former password stays`);
      return null;
    }
  };
  return { password: read(), readPassword };
}

module.exports = { Login, passwordOptions };
