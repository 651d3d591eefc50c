// Bitmaps and HyperLogLogs. Both are strings, in the formats of Redis.
'use strict';

const { checkOptions, invalid } = require('../errors');
const { counted, listOf, required, run } = require('./base');

function fieldOf(field) {
  checkOptions(field, ['offset', 'width', 'signed', 'set', 'add', 'overflow']);
  const { offset, width, signed, set, add, overflow } = field;
  required('a bit field', { offset, width });
  if (set !== undefined && add !== undefined) throw invalid('a bit field has set or add, not both');
  const read = { offset, width, isSigned: signed, overflow };
  if (set !== undefined) return { ...read, action: 'BIT_SET', value: set };
  return add === undefined ? read : { ...read, action: 'BIT_ADD', value: add };
}

const fieldsOf = (fields) => listOf(fields).map(fieldOf);

const methods = {
  async bitSet(key, offset, bit, options = {}) {
    if (typeof bit !== 'boolean') throw invalid(`a bit is true or false, not a ${typeof bit}`);
    return (await this.bits(key, { offset, width: 1, set: Number(bit) }, options))[0] === 1n;
  },

  async bitGet(key, offset, options = {}) {
    return (await this.bitsGet(key, { offset, width: 1 }, options))[0] === 1n;
  },

  async bits(key, fields, options = {}) {
    const { numbers, done } = await run(this, 'bits', { key, fields: fieldsOf(fields) }, options);
    return numbers.map((number, i) => (done[i] ? number : null));
  },

  async bitsGet(key, fields, options = {}) {
    return (await run(this, 'bitsGet', { key, fields: fieldsOf(fields) }, options)).numbers;
  },

  bitCount(key, { last = -1, ...options } = {}) {
    return counted(this, 'bitCount', { key, last }, options);
  },

  async bitFind(key, bit, { last, ...options } = {}) {
    const fields = { key, bit, last: last ?? -1, pastEnd: last === undefined };
    const { value } = await run(this, 'bitFind', fields, options);
    return value < 0n ? null : Number(value);
  },

  bitCombine(operation, store, keys, options = {}) {
    return counted(this, 'bitCombine', { operation, store, keys: listOf(keys) }, options);
  },

  async hllAdd(key, elements, options = {}) {
    return (await run(this, 'hllAdd', { key, elements: listOf(elements) }, options)).done;
  },

  hllCount(keys, options = {}) {
    return counted(this, 'hllCount', { keys: listOf(keys) }, options);
  },

  async hllMerge(key, sources, options = {}) {
    await run(this, 'hllMerge', { key, sources: listOf(sources) }, options);
  },
};

module.exports = { methods };
