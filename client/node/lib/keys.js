// Ranges of keys, and the compares of transactions.
'use strict';

const { checkOptions, invalid } = require('./errors');

const COMPARISONS = {
  '==': 'COMPARE_EQUAL',
  '!=': 'COMPARE_NOT_EQUAL',
  '<': 'COMPARE_LESS',
  '<=': 'COMPARE_LESS_EQUAL',
  '>': 'COMPARE_GREATER',
  '>=': 'COMPARE_GREATER_EQUAL',
};

const isKey = (keys) => typeof keys === 'string' || keys instanceof Uint8Array;

/** Returns the KeyRange of a key, of { prefix }, or of { start, end }. */
function rangeOf(keys) {
  if (isKey(keys)) return { start: keys };
  checkOptions(keys, ['prefix', 'start', 'end']);
  // An undefined prefix or end must not widen the range, least of all that of a deletion.
  const form = Object.keys(keys).sort().join();
  if (Object.values(keys).every(isKey)) {
    if (form === 'prefix') return { start: keys.prefix, special: 'PREFIX' };
    if (form === 'start') return { start: keys.start, special: 'FROM_KEY' };
    if (form === 'end,start' && keys.end.length > 0) return { ...keys };
  }
  throw invalid('a range is a key, { prefix }, { start } or { start, end } with a nonempty end');
}

/** Returns a Compare of kv.proto, such as compare('a', 'version', '>', 3). */
function compare(keys, operand, comparison, value) {
  if (!Object.hasOwn(COMPARISONS, comparison)) {
    throw invalid(
      `a comparison is one of ${Object.keys(COMPARISONS).join(' ')}, not ${comparison}`,
    );
  }
  return { range: rangeOf(keys), comparison: COMPARISONS[comparison], [operand]: value };
}

module.exports = { compare, isKey, rangeOf };
