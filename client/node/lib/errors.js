// Errors with a code of kv.proto, and the class that says what a program may do next.
'use strict';

const { kv } = require('./schema');

const CLASSES_BY_TENS = ['never', 'never', 'later', 'elsewhere', 'unknown'];

/** Returns the class of a code. A code of a later server is a number, and is judged by its tens. */
function classOf(code) {
  if (code === 'OK') return 'ok';
  if (code === 'CLOSED') return 'later';
  return CLASSES_BY_TENS[Math.floor((kv.Code[code] ?? Number(code)) / 10)] ?? 'fatal';
}

class KvError extends Error {
  /** `reply` is the server's answer, if the error is one. */
  constructor(code, message, reply = null) {
    super(message);
    this.code = String(code);
    this.class = classOf(code);
    // Not enumerable: loggers pass errors to JSON.stringify, which refuses a bigint.
    Object.defineProperties(this, {
      reply: { value: reply },
      hint: { value: reply?.hint ?? null },
    });
  }
}
KvError.prototype.name = 'KvError';

const invalid = (message) => new KvError('INVALID', message);

/** Refuses an option that is not in `names`, so that a misspelled one is not ignored. */
function checkOptions(options, names) {
  if (typeof options !== 'object' || options === null) throw invalid('options must be an object');
  const unknown = Object.keys(options).find((name) => !names.includes(name));
  if (unknown) throw invalid(`unknown option ${unknown}; known: ${names.join(', ')}`);
}

/** Accepts undefined, or an integer from `min` to `max`. */
function checkInteger(name, value, min, max) {
  if (value !== undefined && !(Number.isInteger(value) && value >= min && value <= max)) {
    throw invalid(`${name} must be an integer from ${min} to ${max}, not ${value}`);
  }
}

module.exports = { KvError, checkInteger, checkOptions, classOf, invalid };
