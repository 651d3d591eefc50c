// What the methods of all data types share.
'use strict';

const LIMITS = require('../core/limits');
const { checkInteger, checkOptions, invalid } = require('../errors');
const { kv } = require('../schema');

const CALL_OPTIONS = ['signal', 'deadlineMs', 'serializable', 'repeatable'];

function checkCall(options) {
  checkOptions(options, CALL_OPTIONS);
  checkInteger('deadlineMs', options.deadlineMs, 1, LIMITS.deadlineMaxMs);
}

/** Runs a command. Options other than those of a call are further fields of the command. */
function run(client, name, fields, { signal, deadlineMs, serializable, repeatable, ...more } = {}) {
  const call = { signal, deadlineMs, serializable, repeatable };
  return client.commands[name]({ ...more, ...fields }, call);
}

const counted = async (...command) => Number((await run(...command)).count);

/** Refuses an undefined field, which the protocol would take as 0 or as empty. */
function required(owner, fields) {
  const missing = Object.keys(fields).find((name) => fields[name] === undefined);
  if (missing) throw invalid(`${owner} needs ${missing}`);
  return fields;
}

/** Refuses 0, which the protocol takes as a count of 1, or as no limit. */
function positive(name, value) {
  checkInteger(name, value, 1, Number.MAX_SAFE_INTEGER);
  return value;
}

/** Refuses the empty key, which would turn the command into a read. */
function storeOf(key) {
  if (key.length === 0) throw invalid('the key to store the result in is empty');
  return key;
}

const afterCursor = ({ more, cursor }) => more && { cursor };

/**
 * Yields the items of a read page by page, at one revision if the command can read the past.
 * `next(page, request)` returns the fields that change for the next page, or nothing at the end.
 */
async function* scan(client, name, fields, { limit, ...options }, { items, next = afterCursor }) {
  const request = { ...fields };
  const readsThePast = 'atRevision' in kv.Request.fields[name].resolvedType.fields;
  for (let left = positive('limit', limit) ?? Infinity; left > 0; ) {
    request.limit = Math.min(left, LIMITS.pageKeys);
    const page = await run(client, name, request, options);
    const found = items(page);
    const changes = next(page, request);
    left = changes ? left - found.length : 0;
    Object.assign(request, changes);
    if (readsThePast) options.atRevision ||= page.revision;
    yield* found;
  }
}

/** Returns a handler of rejections that makes a result of one code. */
const instead = (code, result) => (error) => {
  if (error.code === code) return result;
  throw error;
};
const nullIfAbsent = instead('NOT_FOUND', null);

const listOf = (values) => (Array.isArray(values) ? values : [values]);

function pairsOf(object) {
  const pairs = object[Symbol.iterator] ? [...object] : Object.entries(object);
  if (typeof object === 'object' && pairs.every(Array.isArray)) return pairs;
  throw invalid('pass names with their values as an object, a Map or an array of pairs');
}

const optionalValues = ({ present, values }) => values.map((v, i) => (present[i] ? v : null));

/** Makes an argument of a result, in which an absent message is null. */
function inputOf(result) {
  if (Array.isArray(result)) return result.map(inputOf);
  if (result === null) return undefined;
  if (typeof result !== 'object' || result instanceof Uint8Array) return result;
  return Object.fromEntries(Object.entries(result).map(([name, value]) => [name, inputOf(value)]));
}

module.exports = {
  checkCall,
  counted,
  inputOf,
  instead,
  listOf,
  nullIfAbsent,
  optionalValues,
  pairsOf,
  positive,
  required,
  run,
  scan,
  storeOf,
};
