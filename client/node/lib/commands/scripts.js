// Scripts: their arguments, and their results as values of JavaScript.
'use strict';

const { checkOptions } = require('../errors');
const { isKey } = require('../keys');
const { checkCall, counted, listOf, nullIfAbsent, run } = require('./base');

/** An error that a script has raised or returned. The script's earlier writes stay. */
class ScriptError extends Error {}
ScriptError.prototype.name = 'ScriptError';

const isNumber = (value) => typeof value === 'number' || typeof value === 'bigint';
const argumentOf = (value) => (isNumber(value) ? String(value) : value);

function valueOf({ kind, integer, text, number }, take) {
  switch (kind) {
    case 'SCRIPT_NIL':
      return null;
    case 'SCRIPT_INTEGER':
      return integer;
    case 'SCRIPT_BOOLEAN':
      return integer !== 0n;
    case 'SCRIPT_DOUBLE':
      return number;
    case 'SCRIPT_STATUS':
      return text.toString();
    case 'SCRIPT_ERROR':
      return new ScriptError(text.toString());
    case 'SCRIPT_ARRAY':
    case 'SCRIPT_SET':
      return Array.from({ length: Number(integer) }, take);
    case 'SCRIPT_MAP':
      return Array.from({ length: Number(integer) }, () => [take(), take()]);
    case 'SCRIPT_VERBATIM':
      return text.subarray('txt:'.length);
    default:
      return text;
  }
}

/** Read from the end, the elements of each value are on top of a stack. */
function resultOf({ values }) {
  const stack = [];
  for (const value of [...values].reverse()) stack.push(valueOf(value, () => stack.pop()));
  if (stack[0] instanceof ScriptError) throw stack[0];
  return stack[0];
}

const methods = {
  async script(source, { keys = [], args = [], readOnly = false, ...options } = {}) {
    checkCall(options);
    const isText = isKey(source);
    if (!isText) checkOptions(source, ['sha1', 'function']);
    const fields = {
      ...(isText ? { text: source } : source),
      keys,
      arguments: args.map(argumentOf),
    };
    return resultOf(await run(this, readOnly ? 'scriptRead' : 'script', fields, options));
  },

  async scriptLoad(text, options = {}) {
    return String((await run(this, 'scriptLoad', { text }, options)).elements[0]);
  },

  async scriptExists(sha1, options = {}) {
    return (await run(this, 'scriptExists', { sha1s: [sha1] }, options)).present[0];
  },

  scriptFlush(options = {}) {
    return counted(this, 'scriptFlush', {}, options);
  },

  async libraryLoad(texts, options = {}) {
    return (await run(this, 'libraryLoad', { texts: listOf(texts) }, options)).elements;
  },

  async libraryDelete(name, options = {}) {
    return (await run(this, 'libraryDelete', { name }, options).catch(nullIfAbsent)) !== null;
  },

  libraryFlush(options = {}) {
    return counted(this, 'libraryDelete', { all: true }, options);
  },

  async libraryList(options = {}) {
    return (await run(this, 'libraryList', {}, options)).libraries;
  },
};

module.exports = { methods, ScriptError };
